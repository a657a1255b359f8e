//! The released paths below `quorate::raft`.

pub use quorate_raft::{
    Agreement, Backup, BackupError, CALL_LEN_MAX, Call, Changed, Client, Consistency, DiskLevel,
    DiskSpace, Dispute, History, Initialized, LEASE_READ_FRACTION, Member, MemberChange,
    MemberError, MemberStatus, Metrics, NodeDigest, Options, Peer, PeerError, Permit, Progress,
    ReadError, ReadLevel, ReadTerms, Remains, Restored, Role, SNAPSHOT_PATH, SNAPSHOT_PROTOCOL,
    STREAM_PATH, STREAM_PROTOCOL, ScrubOptions, SnapshotOptions, SpaceOptions, Standing,
    StateStore, Status, Transferred, VOTE_GATE_FACTOR, WriteError, WriteStages, Written, restore,
    rows, silence_max, start,
};
pub use quorate_storage::histogram::Histogram;
pub use quorate_storage::state::{
    AccountRow, At, Happened, History as JournalHistory, KeyChange, KvPage, KvRow, LeaseRow,
    LedgerRow, Order, Part, Period, PeriodFiles, Query, StepRow, StoredAnswer, TransferRow,
    TrialBalance, View, When,
};

pub mod types {
    pub use quorate_raft::types::{Commands, Replies, Runtime, Types};
}
