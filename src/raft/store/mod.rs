//! Implements the storage that openraft needs: log, state machine and snapshots.

mod backlog;
pub mod digest_marks;
pub mod flush_gate;
pub mod log_store;
pub mod snapshots;
pub mod state_machine;
pub mod state_store;

pub use digest_marks::{Mark, Marks};
pub use flush_gate::FlushGate;
pub use log_store::LogStore;
pub use snapshots::transfers::{Receiving, Sending};
pub use snapshots::{RaftSnapshot, SnapshotData, SnapshotDir, Snapshots, meta_of};
pub use state_machine::{Raft, StateMachine};
pub use state_store::StateStore;
