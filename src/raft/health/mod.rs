//! Facts that a node collects about itself and its peers, such as clocks, free disk space, votes and process starts.

pub mod boot_history;
pub mod clocks;
pub mod condition;
pub mod contact;
pub mod context;
pub mod disk_space;
pub mod fitness;
pub mod forwarding;
pub mod gauges;
pub mod log_needs;
pub mod old_data;
pub mod overview;
pub mod promise;
pub mod round_trips;
pub mod vacancy;
pub mod vote_gate;
pub mod wipes;

pub use boot_history::BootHistory;
pub use clocks::{Clocks, LogClock, Now};
pub use condition::Condition;
pub use contact::{
    Ack, LastContact, QuorumAcks, Silence, Suspensions, leader, quorum_ack_age, role,
};
pub use context::{PeerContext, PeerHealth, Report};
pub use disk_space::Space;
pub use fitness::Fitness;
pub use log_needs::LogNeeds;
pub use vote_gate::Gate;
