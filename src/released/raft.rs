//! The released paths below `quorate::raft`.

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

#[doc(hidden)]
#[deprecated(note = "renamed to `quorate_raft::Lineage`")]
pub use quorate_raft::Lineage as History;
#[doc(hidden)]
#[deprecated(note = "renamed to `quorate_raft::RaftHandle`")]
pub use quorate_raft::RaftHandle as Client;
pub use quorate_raft::{
    Agreement, Backup, BackupError, CALL_LEN_MAX, Call, Changed, Consistency, DiskLevel, DiskSpace,
    Dispute, Initialized, LEASE_READ_FRACTION, Member, MemberChange, MemberError, MemberStatus,
    NodeDigest, Options, Peer, PeerError, Permit, Progress, ReadError, ReadLevel, ReadTerms,
    Remains, Restored, Role, SNAPSHOT_PATH, SNAPSHOT_PROTOCOL, STREAM_PATH, STREAM_PROTOCOL,
    ScrubOptions, SnapshotOptions, SpaceOptions, Standing, StateStore, Status, Transferred,
    VOTE_GATE_FACTOR, WriteError, WriteStages, Written, restore, silence_max, start,
};
pub use quorate_storage::histogram::Histogram;
pub use quorate_storage::metrics::Metrics;
#[doc(hidden)]
#[deprecated(note = "renamed to `quorate_storage::state::ReplyRow`")]
pub use quorate_storage::state::ReplyRow as StoredAnswer;
#[doc(hidden)]
#[deprecated(note = "renamed to `quorate_storage::state::Retention`")]
pub use quorate_storage::state::Retention as JournalHistory;
#[doc(hidden)]
#[deprecated(note = "renamed to `quorate_storage::state::StateChange`")]
pub use quorate_storage::state::StateChange as Happened;
pub use quorate_storage::state::{
    AccountRow, At, KeyChange, KvPage, KvRow, LeaseRow, LedgerRow, Order, Part, Period,
    PeriodFiles, Query, StepRow, TransferRow, TrialBalance, View, When,
};

/// Returns a row for each of `counters`. The elements of `names` are the values of their label.
pub fn rows<const N: usize>(
    names: [&'static str; N],
    counters: &[AtomicU64; N],
) -> impl Iterator<Item = ([&'static str; 1], u64)> {
    let counts = counters.iter().map(|counter| counter.load(Relaxed));
    names.map(|name| [name]).into_iter().zip(counts)
}

pub mod types {
    pub use quorate_raft::types::{Commands, Replies, Runtime, Types};
}
