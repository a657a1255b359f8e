//! Settings, public types and small helpers that all other parts of the consensus layer use.

pub mod api;
pub mod audit_queue;
mod backup_status;
pub mod blocking;
pub mod convert;
pub mod faults;
pub mod log_output;
pub mod monitoring;
pub mod options;
mod problems;
pub mod reads;
mod responder;
pub mod stats;
pub mod times;
pub mod types;
mod warnings;

pub use api::{
    Agreement, Changed, Consistency, DiskLevel, DiskSpace, Dispute, Initialized, Lineage, Member,
    MemberChange, MemberError, MemberStatus, NodeDigest, Progress, Role, Standing, Status,
    Transferred, WriteError, WriteStages, Written,
};
pub use backup_status::{BackupStatus, SharedBackupStatus};
pub use faults::{FaultAction, Faults, stops_for};
pub use monitoring::{FlushTimes, Line, ReportedProblems, Traffic};
pub use options::{Options, ScrubOptions, SnapshotOptions, SpaceOptions};
pub use problems::{Cause, Health, MemberState, Problem, Profile};
pub use reads::{Permit, Proofs, ReadError, ReadLevel, ReadQueue, ReadTerms, Request, Waiter};
pub(crate) use responder::{Completion, DirectResponder};
pub use stats::Counters;
pub use types::{Commands, Types};
pub(crate) use types::{
    LEAP_MAX, RaftEntry, RaftLeaderId, RaftLogId, RaftMembership, RaftMetrics, RaftSnapshotMeta,
    RaftStoredMembership, RaftVote, epoch, is_quorum, is_removed, next_id, upto,
};
pub use warnings::{LongRoundTrip, MemoryLimit, Warning, WrongClock};
