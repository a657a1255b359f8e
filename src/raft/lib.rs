//! The consensus layer. No other crate uses openraft. [`start()`] assembles a node, and returns its
//! [`RaftHandle`] for writes, reads and administration, and its [`Peer`] for requests of other nodes.
//!
//! Each folder in this table uses only the folders above it. The files beside the folders assemble these parts into a node.
//!
//! | folder | content |
//! |---|---|
//! | `core` | settings, public types, times, counters, and small helpers |
//! | `store` | log, state machine and snapshots, as openraft needs them |
//! | `wire` | encoding of the messages between nodes |
//! | `health` | facts about this node and its peers: clocks, disks, votes, contacts, progress |
//! | `network`, `peer` | requests to peers, and responses to their requests |
//! | `write`, `read` | the path of a write into the log; the barriers that permit reads |
//! | `members` | membership changes, the choice of the leader, early elections and upgrades |
//! | `maintenance`, `recovery` | background tasks of a running node; repair, restore and other steps before consensus starts |
//! | `sim` | whole clusters with simulated time, disks and network (feature `simulation`) |

mod backup;
mod backup_source;
mod core;
#[cfg(any(test, feature = "testing"))]
#[allow(clippy::unwrap_used, missing_docs, reason = "only tests use it")]
mod fixtures;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
mod handle;
mod health;
mod maintenance;
mod members;
mod metrics;
mod network;
mod peer;
mod read;
mod recovery;
mod start;
mod store;
mod wire;
mod write;

#[cfg(feature = "simulation")]
pub mod sim;

pub use core::BackupStatus;
pub use core::api::{
    Agreement, Changed, Consistency, DiskLevel, DiskSpace, Dispute, Initialized, Lineage, Member,
    MemberChange, MemberError, MemberStatus, NodeDigest, Progress, Role, Standing, Status,
    Transferred, WriteError, WriteStages, Written,
};
pub use core::blocking::run as run_blocking;
pub use core::log_output::LogOutput;
pub use core::options::{Options, ScrubOptions, SnapshotOptions, SpaceOptions};
pub use core::reads::{Permit, ReadError, ReadLevel, ReadTerms};
pub use core::times::{LEASE_READ_FRACTION, VOTE_GATE_FACTOR, silence_max};
pub use core::types;
pub use core::{Cause, Health, MemberState, MemoryLimit, Problem, Profile, Warning};
pub use health::forwarding::{ClientProbe, Delivery, ProbeError};

pub use wire::padding;

pub use peer::{Peer, PeerError};
pub use store::state_store::StateStore;
pub use wire::{
    CALL_LEN_MAX, Call, SNAPSHOT_PATH, SNAPSHOT_PROTOCOL, STREAM_PATH, STREAM_PROTOCOL,
};

pub use backup::{Backup, BackupError};
pub use backup_source::{BackupSnapshot, BackupSource};
pub use handle::{Consensus, RaftHandle, WithState, WithoutState};
pub use recovery::erasures::RestoredValues;
pub use recovery::recover::{Remains, finish_restore, restored_access, unpack_backup};
pub use start::start;

#[cfg(any(test, feature = "testing"))]
pub use network::{scenarios, testing};

#[cfg(test)]
mod tests;
