// Written by generate.py.

use quorate::*;

#[rustfmt::skip]
fn uses() {
    { use quorate::raft::{AccountRow, Agreement, At, Backup, BackupError, CALL_LEN_MAX, Call, Changed, Client, Consistency, DiskLevel, DiskSpace, Dispute, Happened, Histogram, History, Initialized, JournalHistory, KeyChange, KvPage, KvRow, LEASE_READ_FRACTION, LeaseRow, LedgerRow, Member, MemberChange, MemberError, MemberStatus, Metrics, NodeDigest, Options, Order, Part, Peer, PeerError, Period, PeriodFiles, Permit, Progress, Query, ReadError, ReadLevel, ReadTerms, Remains, Restored, Role, SNAPSHOT_PATH, SNAPSHOT_PROTOCOL, STREAM_PATH, STREAM_PROTOCOL, ScrubOptions, SnapshotOptions, SpaceOptions, Standing, StateStore, Status, StepRow, StoredAnswer, TransferRow, Transferred, TrialBalance, VOTE_GATE_FACTOR, View, When, WriteError, WriteStages, Written, restore, rows, silence_max, start, types}; }
    { use quorate::raft::types::{Commands, Replies, Runtime, Types}; }
    { fn fields(value: &raft::Agreement) { if let raft::Agreement::Agrees {  } = value {  } } }
    { fn fields(value: &raft::Agreement) { if let raft::Agreement::Differs {  } = value {  } } }
    { fn fields(value: &raft::Agreement) { if let raft::Agreement::Disputed {  } = value {  } } }
    { fn fields(value: &raft::Agreement) { if let raft::Agreement::Unknown {  } = value {  } } }
    let _: [raft::Agreement; 4] = <raft::Agreement>::ALL;
    method!([] [] raft::Agreement [] [fn old_name(self: Self) -> &'static str] { Self::name(self) });
    { fn is() where raft::Agreement: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &raft::Changed) { if let raft::Changed::Now { 0: f0 } = value { let _: &u64 = f0; } } }
    { fn fields(value: &raft::Changed) { if let raft::Changed::Before {  } = value {  } } }
    { fn is() where raft::Changed: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &raft::Consistency) { if let raft::Consistency { at: f0, nodes: f1, disputed: f2 } = value { let _: &Option<std::time::Instant> = f0; let _: &std::collections::BTreeMap<u64, raft::NodeDigest> = f1; let _: &Option<raft::Dispute> = f2; } } }
    method!([] [] raft::Consistency [] [fn old_check(self: &Self) -> Result<(), String>] { Self::check(self) });
    { fn is() where raft::Consistency: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + Default + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &raft::DiskLevel) { if let raft::DiskLevel::Enough {  } = value {  } } }
    { fn fields(value: &raft::DiskLevel) { if let raft::DiskLevel::Low {  } = value {  } } }
    { fn fields(value: &raft::DiskLevel) { if let raft::DiskLevel::Full {  } = value {  } } }
    let _: [raft::DiskLevel; 3] = <raft::DiskLevel>::ALL;
    method!([] [] raft::DiskLevel [] [fn old_name(self: Self) -> &'static str] { Self::name(self) });
    { fn is() where raft::DiskLevel: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + Default + std::cmp::PartialEq + std::cmp::Eq + std::cmp::PartialOrd + std::cmp::Ord {} }
    { fn fields(value: &raft::DiskSpace) { if let raft::DiskSpace { free: f0, size: f1, room: f2 } = value { let _: &u64 = f0; let _: &u64 = f1; let _: &raft::DiskLevel = f2; } } }
    { fn is() where raft::DiskSpace: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + Default + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &raft::Dispute) { if let raft::Dispute { why: f0, from: f1 } = value { let _: &String = f0; let _: &u64 = f1; } } }
    { fn is() where raft::Dispute: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &raft::History) { if let raft::History { cluster: f0, epoch: f1 } = value { let _: &u32 = f0; let _: &u64 = f1; } } }
    { fn is() where raft::History: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &raft::Initialized) { if let raft::Initialized::Formed {  } = value {  } } }
    { fn fields(value: &raft::Initialized) { if let raft::Initialized::Already {  } = value {  } } }
    { fn is() where raft::Initialized: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &raft::Member) { if let raft::Member { peer_addr: f0, client_url: f1, uuid: f2, ids_upto: f3, leaving: f4, epoch: f5, replica: f6 } = value { let _: &String = f0; let _: &String = f1; let _: &String = f2; let _: &u64 = f3; let _: &bool = f4; let _: &u64 = f5; let _: &bool = f6; } } }
    method!([] [] raft::Member [] [fn old_is_reached_as(self: &Self, other: &raft::Member) -> bool] { Self::is_reached_as(self, other) });
    { fn is<'de>(value: raft::Member) -> impl serde::Deserialize<'de> { value } }
    { fn is() where raft::Member: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + Default + std::cmp::PartialEq + std::cmp::Eq + std::cmp::PartialOrd + std::cmp::Ord + serde::Serialize + std::fmt::Display {} }
    { fn fields(value: &raft::MemberChange) { if let raft::MemberChange::Add { id: f0, member: f1 } = value { let _: &u64 = f0; let _: &raft::Member = f1; } } }
    { fn fields(value: &raft::MemberChange) { if let raft::MemberChange::Move { id: f0, member: f1 } = value { let _: &u64 = f0; let _: &raft::Member = f1; } } }
    { fn fields(value: &raft::MemberChange) { if let raft::MemberChange::Promote { id: f0, lag_max: f1, force: f2 } = value { let _: &u64 = f0; let _: &Option<u64> = f1; let _: &bool = f2; } } }
    { fn fields(value: &raft::MemberChange) { if let raft::MemberChange::Demote { id: f0, force: f1 } = value { let _: &u64 = f0; let _: &bool = f1; } } }
    { fn fields(value: &raft::MemberChange) { if let raft::MemberChange::Remove { id: f0, force: f1 } = value { let _: &u64 = f0; let _: &bool = f1; } } }
    { fn fields(value: &raft::MemberChange) { if let raft::MemberChange::Replace { old: f0, new: f1, lag_max: f2, force: f3 } = value { let _: &u64 = f0; let _: &u64 = f1; let _: &Option<u64> = f2; let _: &bool = f3; } } }
    { fn is() where raft::MemberChange: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + std::fmt::Display {} }
    { fn fields(value: &raft::MemberError) { if let raft::MemberError::AlreadyInitialized { 0: f0 } = value { let _: &String = f0; } } }
    { fn fields(value: &raft::MemberError) { if let raft::MemberError::Invalid { 0: f0 } = value { let _: &String = f0; } } }
    { fn fields(value: &raft::MemberError) { if let raft::MemberError::Failed { 0: f0 } = value { let _: &String = f0; } } }
    { fn fields(value: &raft::MemberError) { if let raft::MemberError::NotLeader { 0: f0 } = value { let _: &Option<(u64, raft::Member)> = f0; } } }
    { fn fields(value: &raft::MemberError) { if let raft::MemberError::NoSuchMember { 0: f0 } = value { let _: &u64 = f0; } } }
    { fn fields(value: &raft::MemberError) { if let raft::MemberError::NoVoter { 0: f0 } = value { let _: &u64 = f0; } } }
    { fn fields(value: &raft::MemberError) { if let raft::MemberError::Replica { 0: f0 } = value { let _: &u64 = f0; } } }
    { fn fields(value: &raft::MemberError) { if let raft::MemberError::TooOld { 0: f0 } = value { let _: &String = f0; } } }
    { fn fields(value: &raft::MemberError) { if let raft::MemberError::Exists { 0: f0 } = value { let _: &String = f0; } } }
    { fn fields(value: &raft::MemberError) { if let raft::MemberError::IdUsed { 0: f0 } = value { let _: &String = f0; } } }
    { fn fields(value: &raft::MemberError) { if let raft::MemberError::LastVoter { 0: f0 } = value { let _: &u64 = f0; } } }
    { fn fields(value: &raft::MemberError) { if let raft::MemberError::InProgress { 0: f0 } = value { let _: &String = f0; } } }
    { fn fields(value: &raft::MemberError) { if let raft::MemberError::NotCaughtUp { 0: f0 } = value { let _: &String = f0; } } }
    { fn fields(value: &raft::MemberError) { if let raft::MemberError::QuorumLost { 0: f0 } = value { let _: &String = f0; } } }
    { fn fields(value: &raft::MemberError) { if let raft::MemberError::PeerUnreachable { 0: f0 } = value { let _: &String = f0; } } }
    { fn fields(value: &raft::MemberError) { if let raft::MemberError::PeerInOtherCluster { 0: f0 } = value { let _: &String = f0; } } }
    { fn fields(value: &raft::MemberError) { if let raft::MemberError::NoHeir { 0: f0 } = value { let _: &String = f0; } } }
    { fn fields(value: &raft::MemberError) { if let raft::MemberError::NotReady { 0: f0 } = value { let _: &String = f0; } } }
    { fn fields(value: &raft::MemberError) { if let raft::MemberError::Unknown { 0: f0 } = value { let _: &String = f0; } } }
    { fn is(value: raft::MemberError) -> impl std::convert::From<raft::ReadError> { value } }
    { fn is() where raft::MemberError: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::error::Error + std::fmt::Display {} }
    { fn fields(value: &raft::MemberStatus) { if let raft::MemberStatus { id: f0, member: f1, voter: f2, matched: f3, last_ack: f4, snapshot: f5, applied: f6, staleness: f7, round_trip: f8 } = value { let _: &u64 = f0; let _: &raft::Member = f1; let _: &bool = f2; let _: &Option<u64> = f3; let _: &Option<std::time::Duration> = f4; let _: &Option<raft::Progress> = f5; let _: &Option<u64> = f6; let _: &Option<std::time::Duration> = f7; let _: &Option<std::time::Duration> = f8; } } }
    method!([] [] raft::MemberStatus [] [fn old_role(self: &Self) -> &'static str] { Self::role(self) });
    { fn is() where raft::MemberStatus: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug {} }
    { fn fields(value: &raft::NodeDigest) { if let raft::NodeDigest { mark: f0, agreement: f1 } = value { let _: &Option<(u64, [u8; 32])> = f0; let _: &raft::Agreement = f1; } } }
    { fn is() where raft::NodeDigest: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &raft::Progress) { if let raft::Progress { peer: f0, done: f1, total: f2 } = value { let _: &u64 = f0; let _: &u64 = f1; let _: &u64 = f2; } } }
    { fn is() where raft::Progress: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &raft::Role) { if let raft::Role::Leader {  } = value {  } } }
    { fn fields(value: &raft::Role) { if let raft::Role::Follower {  } = value {  } } }
    { fn fields(value: &raft::Role) { if let raft::Role::Candidate {  } = value {  } } }
    { fn fields(value: &raft::Role) { if let raft::Role::Learner {  } = value {  } } }
    { fn fields(value: &raft::Role) { if let raft::Role::Stopped {  } = value {  } } }
    let _: [raft::Role; 5] = <raft::Role>::ALL;
    method!([] [] raft::Role [] [fn old_name(self: Self) -> &'static str] { Self::name(self) });
    { fn is() where raft::Role: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &raft::Standing) { if let raft::Standing { node: f0, role: f1, leader: f2, term: f3, committed_index: f4, history: f5 } = value { let _: &u64 = f0; let _: &raft::Role = f1; let _: &Option<(u64, String)> = f2; let _: &u64 = f3; let _: &Option<u64> = f4; let _: &Option<raft::History> = f5; } } }
    { fn is() where raft::Standing: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &raft::Status) { if let raft::Status { node: f0, cluster_id: f1, epoch: f2, role: f3, leader: f4, term: f5, last_log_index: f6, committed_index: f7, applied_index: f8, purged_index: f9, quorum_ack_age: f10, leading: f11, last_contact: f12, recovered: f13, members: f14, clock_disputes: f15, receiving: f16, changing: f17, next_id: f18, writes_refused: f19, upgrade: f20, removed: f21, fault: f22 } = value { let _: &u64 = f0; let _: &Option<String> = f1; let _: &u64 = f2; let _: &raft::Role = f3; let _: &Option<(u64, raft::Member)> = f4; let _: &u64 = f5; let _: &Option<u64> = f6; let _: &Option<u64> = f7; let _: &Option<u64> = f8; let _: &Option<u64> = f9; let _: &Option<std::time::Duration> = f10; let _: &Option<std::time::Duration> = f11; let _: &Option<std::time::Duration> = f12; let _: &bool = f13; let _: &Vec<raft::MemberStatus> = f14; let _: &u64 = f15; let _: &Option<raft::Progress> = f16; let _: &bool = f17; let _: &u64 = f18; let _: &Option<String> = f19; let _: &Option<String> = f20; let _: &Option<String> = f21; let _: &Option<String> = f22; } } }
    method!([] [] raft::Status [] [fn old_leader_missing(self: &Self, silence_max: std::time::Duration) -> Option<String>] { Self::leader_missing(self, silence_max) });
    method!([] [] raft::Status [] [fn old_replication_to(self: &Self, peer: &raft::MemberStatus, silence_max: std::time::Duration) -> Option<&'static str>] { Self::replication_to(self, peer, silence_max) });
    { fn is() where raft::Status: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug {} }
    { fn fields(value: &raft::Transferred) { if let raft::Transferred { leader: f0, term: f1, moved: f2 } = value { let _: &u64 = f0; let _: &u64 = f1; let _: &bool = f2; } } }
    { fn is() where raft::Transferred: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &raft::WriteError) { if let raft::WriteError::NotLeader { 0: f0 } = value { let _: &Option<(u64, raft::Member)> = f0; } } }
    { fn fields(value: &raft::WriteError) { if let raft::WriteError::Overloaded { limit: f0 } = value { let _: &String = f0; } } }
    { fn fields(value: &raft::WriteError) { if let raft::WriteError::Expired {  } = value {  } } }
    { fn fields(value: &raft::WriteError) { if let raft::WriteError::NotReady { 0: f0 } = value { let _: &String = f0; } } }
    { fn fields(value: &raft::WriteError) { if let raft::WriteError::NoRoom { 0: f0 } = value { let _: &String = f0; } } }
    { fn fields(value: &raft::WriteError) { if let raft::WriteError::UpgradePending { 0: f0 } = value { let _: &String = f0; } } }
    { fn fields(value: &raft::WriteError) { if let raft::WriteError::TooLarge { len: f0, max: f1 } = value { let _: &usize = f0; let _: &usize = f1; } } }
    { fn fields(value: &raft::WriteError) { if let raft::WriteError::Unknown { 0: f0 } = value { let _: &String = f0; } } }
    { fn is() where raft::WriteError: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::error::Error + std::fmt::Display {} }
    { fn fields(value: &raft::WriteStages) { if let raft::WriteStages { queue: f0, fsync: f1, replicate: f2, apply: f3 } = value { let _: &std::time::Duration = f0; let _: &std::time::Duration = f1; let _: &std::time::Duration = f2; let _: &std::time::Duration = f3; } } }
    { fn is() where raft::WriteStages: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + Default {} }
    { fn fields(value: &raft::Written) { if let raft::Written { log_id: f0, index: f1, replayed: f2, command: f3, reply: f4, stages: f5 } = value { let _: &storage::LogId = f0; let _: &u64 = f1; let _: &bool = f2; let _: &u32 = f3; let _: &machine::Reply = f4; let _: &raft::WriteStages = f5; } } }
    { fn is() where raft::Written: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug {} }
    { fn fields(value: &raft::Options) { if let raft::Options { heartbeat: f0, election_min: f1, election_max: f2, quorum_loss_probe: f3, batch_in_flight: f4, batch_commands_max: f5, batch_bytes_max: f6, queue_commands_max: f7, queue_bytes_max: f8, queue_wait_max: f9, unflushed_bytes_max: f10, flush_abort: f11, clock_tolerance: f12, tick: f13, cut_every: f14, history_dirs: f15, level: f16, snapshots: f17, space: f18, scrub: f19, laboratory: f20 } = value { let _: &std::time::Duration = f0; let _: &std::time::Duration = f1; let _: &std::time::Duration = f2; let _: &std::time::Duration = f3; let _: &usize = f4; let _: &usize = f5; let _: &usize = f6; let _: &usize = f7; let _: &usize = f8; let _: &std::time::Duration = f9; let _: &u64 = f10; let _: &std::time::Duration = f11; let _: &std::time::Duration = f12; let _: &std::time::Duration = f13; let _: &std::time::Duration = f14; let _: &Option<String> = f15; let _: &u8 = f16; let _: &raft::SnapshotOptions = f17; let _: &raft::SpaceOptions = f18; let _: &raft::ScrubOptions = f19; let _: &Option<laboratory::Laboratory> = f20; } } }
    method!([] [] raft::Options [] [fn old_check(self: &Self) -> ::anyhow::Result<()>] { Self::check(self) });
    { fn is() where raft::Options: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + Default {} }
    { fn fields(value: &raft::ScrubOptions) { if let raft::ScrubOptions { every: f0, rate: f1 } = value { let _: &std::time::Duration = f0; let _: &u64 = f1; } } }
    { fn is() where raft::ScrubOptions: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + Default {} }
    { fn fields(value: &raft::SnapshotOptions) { if let raft::SnapshotOptions { log_bytes: f0, every: f1, log_keep_bytes: f2, rate: f3, stall: f4 } = value { let _: &u64 = f0; let _: &std::time::Duration = f1; let _: &u64 = f2; let _: &u64 = f3; let _: &std::time::Duration = f4; } } }
    { fn is() where raft::SnapshotOptions: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + Default {} }
    { fn fields(value: &raft::SpaceOptions) { if let raft::SpaceOptions { low_bytes: f0, full_bytes: f1 } = value { let _: &u64 = f0; let _: &u64 = f1; } } }
    { fn is() where raft::SpaceOptions: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + Default {} }
    { fn fields(value: &raft::Permit) { if let raft::Permit { effective: f0, confirmed_at: f1, .. } = value { let _: &raft::ReadLevel = f0; let _: &Option<std::time::Instant> = f1; } } }
    method!([] [] raft::Permit [] [fn old_confirmed(self: Self) -> raft::Permit] { Self::confirmed(self) });
    method!([] [] raft::Permit [] [fn old_of_earlier_state(self: Self) -> raft::Permit] { Self::of_earlier_state(self) });
    method!([] [] raft::Permit [] [fn old_staleness(self: &Self, index: u64) -> Option<std::time::Duration>] { Self::staleness(self, index) });
    { fn is() where raft::Permit: Send + Sync + Unpin + Clone + std::fmt::Debug {} }
    { fn fields(value: &raft::ReadError) { if let raft::ReadError::NotLeader { 0: f0 } = value { let _: &Option<(u64, raft::Member)> = f0; } } }
    { fn fields(value: &raft::ReadError) { if let raft::ReadError::Timeout {  } = value {  } } }
    { fn fields(value: &raft::ReadError) { if let raft::ReadError::NotReady { 0: f0 } = value { let _: &String = f0; } } }
    { fn fields(value: &raft::ReadError) { if let raft::ReadError::TooOld { staleness: f0, leader: f1 } = value { let _: &Option<std::time::Duration> = f0; let _: &Option<(u64, raft::Member)> = f1; } } }
    { fn fields(value: &raft::ReadError) { if let raft::ReadError::IndexNotReached { wanted: f0, applied: f1, leader: f2 } = value { let _: &u64 = f0; let _: &u64 = f1; let _: &Option<(u64, raft::Member)> = f2; } } }
    { fn is() where raft::ReadError: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::error::Error + std::fmt::Display {} }
    { fn fields(value: &raft::ReadLevel) { if let raft::ReadLevel::Leader {  } = value {  } } }
    { fn fields(value: &raft::ReadLevel) { if let raft::ReadLevel::Lease {  } = value {  } } }
    { fn fields(value: &raft::ReadLevel) { if let raft::ReadLevel::Follower {  } = value {  } } }
    method!([] [] raft::ReadLevel [] [fn old_name(self: Self) -> &'static str] { Self::name(self) });
    { fn is() where raft::ReadLevel: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &raft::ReadTerms) { if let raft::ReadTerms { level: f0, local: f1, age_max: f2, index_min: f3, patience: f4, deadline: f5 } = value { let _: &raft::ReadLevel = f0; let _: &bool = f1; let _: &Option<std::time::Duration> = f2; let _: &u64 = f3; let _: &std::time::Instant = f4; let _: &std::time::Instant = f5; } } }
    { fn is() where raft::ReadTerms: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug {} }
    { fn fields(value: &raft::Metrics) { if let raft::Metrics { .. } = value {  } } }
    method!([] [] raft::Metrics [] [fn old_histogram<const N: usize, L: std::fmt::Display>(self: &mut Self, name: &str, help: &str, labels: [&str; N], rows: impl std::iter::IntoIterator<Item = ([L; N], storage::histogram::Counted)>)] { Self::histogram(self, name, help, labels, rows) });
    method!([] [] raft::Metrics [] [fn old_text(self: Self) -> String] { Self::text(self) });
    { fn is() where raft::Metrics: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::fmt::Debug + Default {} }
    { fn old_rows<const N: usize>(names: [&'static str; N], counters: &[std::sync::atomic::AtomicU64; N]) -> impl std::iter::Iterator<Item = ([&'static str; 1], u64)> { raft::rows(names, counters) } }
    let _: f64 = raft::LEASE_READ_FRACTION;
    let _: f64 = raft::VOTE_GATE_FACTOR;
    { fn old_silence_max(options: &raft::Options) -> std::time::Duration { raft::silence_max(options) } }
    { fn fields(value: &raft::Peer) { if let raft::Peer { .. } = value {  } } }
    method!([] [] raft::Peer [] [fn old_only_from(self: &Self, node: u64) -> raft::Peer] { Self::only_from(self, node) });
    method!([] [] raft::Peer [] [async fn old_call(self: &Self, call: raft::Call, body: ::bytes::Bytes) -> Result<::bytes::Bytes, raft::PeerError>] { Self::call(self, call, body).await });
    { fn is() where raft::Peer: Send + Sync + Unpin + Clone {} }
    { fn fields(value: &raft::PeerError) { if let raft::PeerError { 0: f0 } = value { let _: &String = f0; } } }
    { fn is() where raft::PeerError: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::error::Error + std::fmt::Display {} }
    { trait Old: raft::StateStore + Sized { fn old_applied(self: &Self) -> storage::Applied { raft::StateStore::applied(self) } } }
    { trait Old: raft::StateStore + Sized { fn old_level(self: &Self) -> u8 { raft::StateStore::level(self) } } }
    { trait Old: raft::StateStore + Sized { fn old_apply(self: &Self, entries: &[storage::LogEntry]) -> Result<Vec<Vec<machine::Reply>>, machine::Fault> { raft::StateStore::apply(self, entries) } } }
    { trait Old: raft::StateStore + Sized { fn old_apply_in_memory(self: &Self, entries: &[storage::LogEntry]) -> Option<Result<Vec<Vec<machine::Reply>>, machine::Fault>> { raft::StateStore::apply_in_memory(self, entries) } } }
    { trait Old: raft::StateStore + Sized { fn old_resolve(self: &Self, ids: &mut dyn std::iter::Iterator<Item = &str>) -> Result<Vec<Option<u64>>, machine::Fault> { raft::StateStore::resolve(self, ids) } } }
    { trait Old: raft::StateStore + Sized { fn old_next_due(self: &Self) -> Result<Option<u64>, machine::Fault> { raft::StateStore::next_due(self) } } }
    { trait Old: raft::StateStore + Sized { fn old_durable(self: &Self) -> Option<storage::LogId> { raft::StateStore::durable(self) } } }
    { trait Old: raft::StateStore + Sized { fn old_flush(self: &Self) -> Result<Option<storage::LogId>, machine::Fault> { raft::StateStore::flush(self) } } }
    { trait Old: raft::StateStore + Sized { fn old_checkpoint(self: &Self, dir: &std::path::Path) -> Result<storage::Applied, machine::Fault> { raft::StateStore::checkpoint(self, dir) } } }
    { trait Old: raft::StateStore + Sized { fn old_install(self: &Self, dir: &std::path::Path) -> Result<(), machine::Fault> { raft::StateStore::install(self, dir) } } }
    { trait Old: raft::StateStore + Sized { fn old_scrub(self: &Self, snapshot: Option<(&std::path::Path, &storage::snapshot::SnapshotManifest)>, pace: &mut storage::Pace<'_>) -> Result<Vec<String>, machine::Fault> { raft::StateStore::scrub(self, snapshot, pace) } } }
    { trait Old: raft::StateStore + Sized { fn old_fault(self: &Self) -> tokio::sync::watch::Receiver<Option<machine::Fault>> { raft::StateStore::fault(self) } } }
    { trait Old: raft::StateStore + Sized { fn old_mark_damaged(self: &Self, how: &str) { raft::StateStore::mark_damaged(self, how) } } }
    { trait Old: raft::StateStore + Sized { fn old_close(self: &Self) -> Result<Option<storage::LogId>, machine::Fault> { raft::StateStore::close(self) } } }
    { #[derive(Clone, Debug)] struct Own; impl raft::StateStore for Own { fn applied(self: &Self) -> storage::Applied { loop {} } fn level(self: &Self) -> u8 { loop {} } fn apply(self: &Self, entries: &[storage::LogEntry]) -> Result<Vec<Vec<machine::Reply>>, machine::Fault> { loop {} } fn apply_in_memory(self: &Self, entries: &[storage::LogEntry]) -> Option<Result<Vec<Vec<machine::Reply>>, machine::Fault>> { loop {} } fn resolve(self: &Self, ids: &mut dyn std::iter::Iterator<Item = &str>) -> Result<Vec<Option<u64>>, machine::Fault> { loop {} } fn next_due(self: &Self) -> Result<Option<u64>, machine::Fault> { loop {} } fn durable(self: &Self) -> Option<storage::LogId> { loop {} } fn flush(self: &Self) -> Result<Option<storage::LogId>, machine::Fault> { loop {} } fn checkpoint(self: &Self, dir: &std::path::Path) -> Result<storage::Applied, machine::Fault> { loop {} } fn install(self: &Self, dir: &std::path::Path) -> Result<(), machine::Fault> { loop {} } fn scrub(self: &Self, snapshot: Option<(&std::path::Path, &storage::snapshot::SnapshotManifest)>, pace: &mut storage::Pace<'_>) -> Result<Vec<String>, machine::Fault> { loop {} } fn fault(self: &Self) -> tokio::sync::watch::Receiver<Option<machine::Fault>> { loop {} } fn mark_damaged(self: &Self, how: &str) { loop {} } fn close(self: &Self) -> Result<Option<storage::LogId>, machine::Fault> { loop {} } } }
    let _: usize = raft::CALL_LEN_MAX;
    { fn fields(value: &raft::Call) { if let raft::Call::Hello {  } = value {  } } }
    { fn fields(value: &raft::Call) { if let raft::Call::Adopt {  } = value {  } } }
    { fn fields(value: &raft::Call) { if let raft::Call::Append {  } = value {  } } }
    { fn fields(value: &raft::Call) { if let raft::Call::Vote {  } = value {  } } }
    { fn fields(value: &raft::Call) { if let raft::Call::PreVote {  } = value {  } } }
    { fn fields(value: &raft::Call) { if let raft::Call::Transfer {  } = value {  } } }
    { fn fields(value: &raft::Call) { if let raft::Call::CanLead {  } = value {  } } }
    { fn fields(value: &raft::Call) { if let raft::Call::ReadIndex {  } = value {  } } }
    { fn fields(value: &raft::Call) { if let raft::Call::MembershipFormat {  } = value {  } } }
    { fn fields(value: &raft::Call) { if let raft::Call::Level {  } = value {  } } }
    { fn fields(value: &raft::Call) { if let raft::Call::Marks {  } = value {  } } }
    { fn fields(value: &raft::Call) { if let raft::Call::Fetch {  } = value {  } } }
    { fn fields(value: &raft::Call) { if let raft::Call::Snapshot {  } = value {  } } }
    let _: [raft::Call; 12] = <raft::Call>::ALL;
    method!([] [] raft::Call [] [fn old_path(self: Self) -> &'static str] { Self::path(self) });
    { fn is() where raft::Call: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    let _: &str = raft::SNAPSHOT_PATH;
    let _: &str = raft::SNAPSHOT_PROTOCOL;
    let _: &str = raft::STREAM_PATH;
    let _: &str = raft::STREAM_PROTOCOL;
    { fn fields(value: &raft::Backup) { if let raft::Backup { .. } = value {  } } }
    method!([] [] raft::Backup [] [fn old_index(self: &Self) -> u64] { Self::index(self) });
    method!([] [] raft::Backup [] [fn old_size(self: &Self) -> u64] { Self::size(self) });
    method!([] [] raft::Backup [] [fn old_write(self: Self, out: impl std::io::Write) -> std::io::Result<()>] { Self::write(self, out) });
    { fn is() where raft::Backup: Send + Sync + Unpin {} }
    { fn fields(value: &raft::BackupError) { if let raft::BackupError::Busy {  } = value {  } } }
    { fn fields(value: &raft::BackupError) { if let raft::BackupError::NotReady { 0: f0 } = value { let _: &String = f0; } } }
    { fn fields(value: &raft::BackupError) { if let raft::BackupError::NoRoom { 0: f0 } = value { let _: &String = f0; } } }
    { fn fields(value: &raft::BackupError) { if let raft::BackupError::Failed { 0: f0 } = value { let _: &String = f0; } } }
    { fn is() where raft::BackupError: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::error::Error + std::fmt::Display {} }
    { fn fields<S>(value: &raft::Client<S>) { if let raft::Client { .. } = value {  } } }
    method!([] [] raft::Client [] [async fn old_backup(self: &Self, files: raft::PeriodFiles) -> Result<raft::Backup, raft::BackupError>] { Self::backup(self, files).await });
    method!([<S: raft::StateStore + Clone>] [<S>] raft::Client<S> [] [fn old_write(self: &Self, command: &machine::Command<'_>, deadline: std::time::Instant) -> impl std::future::Future<Output = Result<raft::Written, raft::WriteError>> + Send] { Self::write(self, command, deadline) });
    method!([<S: raft::StateStore + Clone>] [<S>] raft::Client<S> [] [fn old_check_room(self: &Self, bytes: usize, deadline: std::time::Instant) -> Result<(), raft::WriteError>] { Self::check_room(self, bytes, deadline) });
    method!([<S: raft::StateStore + Clone>] [<S>] raft::Client<S> [] [async fn old_wait_for_turn(self: &Self, bytes: usize, deadline: std::time::Instant) -> Result<(), raft::WriteError>] { Self::wait_for_turn(self, bytes, deadline).await });
    method!([<S: raft::StateStore + Clone>] [<S>] raft::Client<S> [] [async fn old_read(self: &Self, level: raft::ReadLevel, deadline: std::time::Instant) -> Result<raft::Permit, raft::ReadError>] { Self::read(self, level, deadline).await });
    method!([<S: raft::StateStore + Clone>] [<S>] raft::Client<S> [] [async fn old_read_with(self: &Self, terms: &raft::ReadTerms) -> Result<raft::Permit, raft::ReadError>] { Self::read_with(self, terms).await });
    method!([<S: raft::StateStore + Clone>] [<S>] raft::Client<S> [] [fn old_is_new_leader(self: &Self) -> bool] { Self::is_new_leader(self) });
    method!([<S: raft::StateStore + Clone>] [<S>] raft::Client<S> [] [fn old_permit_any(self: &Self) -> raft::Permit] { Self::permit_any(self) });
    method!([<S: raft::StateStore + Clone>] [<S>] raft::Client<S> [] [async fn old_wait_applied(self: &Self, index: u64, deadline: std::time::Instant) -> bool] { Self::wait_applied(self, index, deadline).await });
    method!([<S: raft::StateStore + Clone>] [<S>] raft::Client<S> [] [async fn old_pass(self: &Self, time_ns: u64, deadline: std::time::Instant)] { Self::pass(self, time_ns, deadline).await });
    method!([<S: raft::StateStore + Clone>] [<S>] raft::Client<S> [] [async fn old_is_on_all_voters(self: &Self, index: u64, deadline: std::time::Instant) -> bool] { Self::is_on_all_voters(self, index, deadline).await });
    method!([<S: raft::StateStore + Clone>] [<S>] raft::Client<S> [] [fn old_consistency(self: &Self) -> raft::Consistency] { Self::consistency(self) });
    method!([<S: raft::StateStore + Clone>] [<S>] raft::Client<S> [] [fn old_status(self: &Self) -> raft::Status] { Self::status(self) });
    method!([<S: raft::StateStore + Clone>] [<S>] raft::Client<S> [] [fn old_standing(self: &Self) -> raft::Standing] { Self::standing(self) });
    method!([<S: raft::StateStore + Clone>] [<S>] raft::Client<S> [] [async fn old_initialize(self: &Self, members: std::collections::BTreeMap<u64, raft::Member>) -> Result<raft::Initialized, raft::MemberError>] { Self::initialize(self, members).await });
    method!([<S: raft::StateStore + Clone>] [<S>] raft::Client<S> [] [async fn old_hand_over(self: &Self, deadline: std::time::Instant) -> Result<(), raft::MemberError>] { Self::hand_over(self, deadline).await });
    method!([<S: raft::StateStore + Clone>] [<S>] raft::Client<S> [] [async fn old_transfer(self: &Self, to: Option<u64>, deadline: std::time::Instant) -> Result<raft::Transferred, raft::MemberError>] { Self::transfer(self, to, deadline).await });
    method!([<S: raft::StateStore + Clone>] [<S>] raft::Client<S> [] [async fn old_change_members(self: &Self, change: raft::MemberChange, deadline: std::time::Instant) -> Result<raft::Changed, raft::MemberError>] { Self::change_members(self, change, deadline).await });
    method!([<S: raft::StateStore + Clone>] [<S>] raft::Client<S> [] [async fn old_finish_upgrade(self: &Self, deadline: std::time::Instant) -> Result<u8, raft::MemberError>] { Self::finish_upgrade(self, deadline).await });
    method!([<S: raft::StateStore + Clone>] [<S>] raft::Client<S> [] [async fn old_shutdown(self: &Self, deadline: std::time::Instant) -> ::anyhow::Result<()>] { Self::shutdown(self, deadline).await });
    method!([] [] raft::Client [] [fn old_has_entries(self: &Self) -> bool] { Self::has_entries(self) });
    method!([] [] raft::Client [] [fn old_log_bytes_after(self: &Self, index: Option<u64>) -> u64] { Self::log_bytes_after(self, index) });
    method!([] [] raft::Client [] [fn old_view(self: &Self) -> raft::View] { Self::view(self) });
    method!([] [] raft::Client [] [async fn old_audit(self: &Self, object: String)] { Self::audit(self, object).await });
    method!([] [] raft::Client [] [fn old_applied_page(self: &Self, from: u64, to: Option<u64>) -> Result<Vec<u8>, machine::Fault>] { Self::applied_page(self, from, to) });
    method!([] [] raft::Client [] [fn old_metrics(self: &Self, silence_max: std::time::Duration, certificate_left: Option<std::time::Duration>) -> Result<raft::Metrics, machine::Fault>] { Self::metrics(self, silence_max, certificate_left) });
    { fn is<S>(value: raft::Client<S>) -> impl Send where S: Sync + Send { value } }
    { fn is<S>(value: raft::Client<S>) -> impl Sync where S: Sync + Send { value } }
    { fn is<S>(value: raft::Client<S>) -> impl Unpin { value } }
    { fn is<S>(value: raft::Client<S>) -> impl Clone { value } }
    { async fn old_restore(input: std::fs::File, dir: &std::path::Path, node: u64, me: raft::Member) -> ::anyhow::Result<node::Restored> { raft::restore(input, dir, node, me).await } }
    { async fn old_start(dir: std::sync::Arc<storage::identity::DataDir>, log: storage::log::LogOptions, state: storage::state::StateOptions, options: raft::Options, me: raft::Member, tls: Option<tls::NodeTls>, stage: &tokio::sync::watch::Sender<&'static str>) -> ::anyhow::Result<(raft::Client, raft::Peer)> { raft::start(dir, log, state, options, me, tls, stage).await } }
    { fn fields(value: &raft::Histogram) { if let raft::Histogram { .. } = value {  } } }
    method!([] [] raft::Histogram [] [fn old_record(self: &Self, duration: std::time::Duration)] { Self::record(self, duration) });
    method!([] [] raft::Histogram [] [fn old_read(self: &Self) -> storage::histogram::Counted] { Self::read(self) });
    { fn is() where raft::Histogram: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::fmt::Debug + Default {} }
    { fn fields(value: &raft::AccountRow) { if let raft::AccountRow { id: f0, ledger: f1, asset: f2, scale: f3, code: f4, limits: f5, balance: f6, pending: f7, metadata: f8, is_closed: f9, created: f10, created_ns: f11 } = value { let _: &String = f0; let _: &String = f1; let _: &String = f2; let _: &u8 = f3; let _: &u32 = f4; let _: &machine::Limits = f5; let _: &machine::Balance = f6; let _: &machine::Balance = f7; let _: &String = f8; let _: &bool = f9; let _: &machine::Position = f10; let _: &u64 = f11; } } }
    { fn is() where raft::AccountRow: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields<T>(value: &raft::At<T>) { if let raft::At { index: f0, value: f1 } = value { let _: &u64 = f0; let _: &T = f1; } } }
    { fn is<T>(value: raft::At<T>) -> impl Send where T: Send { value } }
    { fn is<T>(value: raft::At<T>) -> impl Sync where T: Sync { value } }
    { fn is<T>(value: raft::At<T>) -> impl Unpin where T: Unpin { value } }
    { fn is<T>(value: raft::At<T>) -> impl std::panic::UnwindSafe where T: std::panic::UnwindSafe { value } }
    { fn is<T>(value: raft::At<T>) -> impl std::panic::RefUnwindSafe where T: std::panic::RefUnwindSafe { value } }
    { fn is<T: Clone>(value: raft::At<T>) -> impl Clone { value } }
    { fn is<T: Copy>(value: raft::At<T>) -> impl Copy { value } }
    { fn is<T: std::fmt::Debug>(value: raft::At<T>) -> impl std::fmt::Debug { value } }
    { fn is<T: std::cmp::PartialEq>(value: raft::At<T>) -> impl std::cmp::PartialEq { value } }
    { fn is<T: std::cmp::Eq>(value: raft::At<T>) -> impl std::cmp::Eq { value } }
    { fn fields(value: &raft::Happened) { if let raft::Happened::Key { 0: f0 } = value { let _: &raft::KeyChange = f0; } } }
    { fn fields(value: &raft::Happened) { if let raft::Happened::Ledger { 0: f0 } = value { let _: &raft::LedgerRow = f0; } } }
    { fn fields(value: &raft::Happened) { if let raft::Happened::Account { 0: f0 } = value { let _: &raft::AccountRow = f0; } } }
    { fn fields(value: &raft::Happened) { if let raft::Happened::AccountChanged { 0: f0 } = value { let _: &raft::AccountRow = f0; } } }
    { fn fields(value: &raft::Happened) { if let raft::Happened::Transfer { 0: f0 } = value { let _: &raft::TransferRow = f0; } } }
    { fn fields(value: &raft::Happened) { if let raft::Happened::TransferChanged { 0: f0 } = value { let _: &raft::TransferRow = f0; } } }
    { fn fields(value: &raft::Happened) { if let raft::Happened::Expired { 0: f0 } = value { let _: &raft::TransferRow = f0; } } }
    { fn is() where raft::Happened: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &raft::JournalHistory) { if let raft::JournalHistory { index: f0, window: f1, floor: f2, floor_ns: f3, pending: f4, journal_bytes: f5 } = value { let _: &u64 = f0; let _: &machine::Window = f1; let _: &u64 = f2; let _: &u64 = f3; let _: &Option<u64> = f4; let _: &u64 = f5; } } }
    method!([] [] raft::JournalHistory [] [fn old_backlog_bytes(self: &Self) -> u64] { Self::backlog_bytes(self) });
    { fn is() where raft::JournalHistory: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &raft::KeyChange) { if let raft::KeyChange { key: f0, revision: f1, new: f2, .. } = value { let _: &String = f0; let _: &u64 = f1; let _: &Option<machine::KvRow> = f2; } } }
    method!([] [] raft::KeyChange [] [fn old_bytes(self: &Self) -> usize] { Self::bytes(self) });
    { fn is() where raft::KeyChange: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &raft::KvPage) { if let raft::KvPage { rows: f0, more: f1 } = value { let _: &Vec<machine::KvRow> = f0; let _: &bool = f1; } } }
    { fn is() where raft::KvPage: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + Default + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &raft::LeaseRow) { if let raft::LeaseRow { ttl: f0, left: f1, keys: f2 } = value { let _: &u64 = f0; let _: &u64 = f1; let _: &Vec<String> = f2; } } }
    { fn is() where raft::LeaseRow: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &raft::LedgerRow) { if let raft::LedgerRow { id: f0, asset: f1, scale: f2, created: f3, created_ns: f4, totals: f5 } = value { let _: &String = f0; let _: &String = f1; let _: &u8 = f2; let _: &machine::Position = f3; let _: &u64 = f4; let _: &machine::Balance = f5; } } }
    { fn is(value: api::ledgers::Ledger) -> impl std::convert::From<raft::LedgerRow> { value } }
    { fn is() where raft::LedgerRow: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &raft::Order) { if let raft::Order::Ascending {  } = value {  } } }
    { fn fields(value: &raft::Order) { if let raft::Order::Descending {  } = value {  } } }
    { fn is() where raft::Order: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields<T>(value: &raft::Part<T>) { if let raft::Part { rows: f0, more: f1, complete_ns: f2 } = value { let _: &Vec<T> = f0; let _: &Option<machine::Position> = f1; let _: &u64 = f2; } } }
    { fn is<T>(value: raft::Part<T>) -> impl Send where T: Send { value } }
    { fn is<T>(value: raft::Part<T>) -> impl Sync where T: Sync { value } }
    { fn is<T>(value: raft::Part<T>) -> impl Unpin where T: Unpin { value } }
    { fn is<T>(value: raft::Part<T>) -> impl std::panic::UnwindSafe where T: std::panic::UnwindSafe { value } }
    { fn is<T>(value: raft::Part<T>) -> impl std::panic::RefUnwindSafe where T: std::panic::RefUnwindSafe { value } }
    { fn is<T: std::fmt::Debug>(value: raft::Part<T>) -> impl std::fmt::Debug { value } }
    { fn fields(value: &raft::Period) { if let raft::Period { number: f0, after: f1, last: f2, times_ns: f3, transfers: f4, accounts: f5, ledgers: f6, bytes: f7, hash: f8 } = value { let _: &u32 = f0; let _: &u64 = f1; let _: &u64 = f2; let _: &[u64; 2] = f3; let _: &u64 = f4; let _: &u64 = f5; let _: &u32 = f6; let _: &u64 = f7; let _: &[u8; 32] = f8; } } }
    method!([] [] raft::Period [] [fn old_name(self: &Self) -> String] { Self::name(self) });
    method!([] [] raft::Period [] [fn old_archived(self: &Self) -> machine::Archived] { Self::archived(self) });
    { fn is<'de>(value: raft::Period) -> impl serde::Deserialize<'de> { value } }
    { fn is() where raft::Period: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + Default + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &raft::PeriodFiles) { if let raft::PeriodFiles::None {  } = value {  } } }
    { fn fields(value: &raft::PeriodFiles) { if let raft::PeriodFiles::Local {  } = value {  } } }
    { fn fields(value: &raft::PeriodFiles) { if let raft::PeriodFiles::Reachable {  } = value {  } } }
    { fn is() where raft::PeriodFiles: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields<'a>(value: &raft::Query<'a>) { if let raft::Query { account: f0, metadata: f1, order: f2, entries: f3 } = value { let _: &Option<&'a str> = f0; let _: &&'a str = f1; let _: &raft::Order = f2; let _: &std::ops::RangeInclusive<u64> = f3; } } }
    { fn is<'a>(value: raft::Query<'a>) -> impl Send { value } }
    { fn is<'a>(value: raft::Query<'a>) -> impl Sync { value } }
    { fn is<'a>(value: raft::Query<'a>) -> impl Unpin { value } }
    { fn is<'a>(value: raft::Query<'a>) -> impl std::panic::UnwindSafe { value } }
    { fn is<'a>(value: raft::Query<'a>) -> impl std::panic::RefUnwindSafe { value } }
    { fn is<'a>(value: raft::Query<'a>) -> impl Clone { value } }
    { fn is<'a>(value: raft::Query<'a>) -> impl std::fmt::Debug { value } }
    { fn fields(value: &raft::StepRow) { if let raft::StepRow { step: f0, of: f1, all: f2, ends_ns: f3, left: f4 } = value { let _: &machine::Step = f0; let _: &Option<String> = f1; let _: &bool = f2; let _: &u64 = f3; let _: &Option<machine::Left> = f4; } } }
    { fn is() where raft::StepRow: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &raft::StoredAnswer) { if let raft::StoredAnswer { index: f0, time_ns: f1, fingerprint: f2, reply: f3 } = value { let _: &u64 = f0; let _: &u64 = f1; let _: &[u8; 32] = f2; let _: &machine::Reply = f3; } } }
    { fn is() where raft::StoredAnswer: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &raft::TransferRow) { if let raft::TransferRow { id: f0, debit_account: f1, credit_account: f2, ledger: f3, amount: f4, code: f5, linked: f6, metadata: f7, is_changed: f8, index: f9, refusal: f10, debit_after: f11, credit_after: f12, position: f13, time_ns: f14, step: f15, archived: f16, lacks_metadata: f17 } = value { let _: &String = f0; let _: &String = f1; let _: &String = f2; let _: &Option<String> = f3; let _: &u128 = f4; let _: &u32 = f5; let _: &bool = f6; let _: &String = f7; let _: &bool = f8; let _: &u64 = f9; let _: &u16 = f10; let _: &machine::Balance = f11; let _: &machine::Balance = f12; let _: &machine::Position = f13; let _: &u64 = f14; let _: &Option<raft::StepRow> = f15; let _: &Option<Box<machine::Archived>> = f16; let _: &bool = f17; } } }
    method!([] [] raft::TransferRow [] [fn old_balance_of(self: &Self, account: &str) -> &machine::Balance] { Self::balance_of(self, account) });
    { fn is() where raft::TransferRow: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &raft::TrialBalance) { if let raft::TrialBalance { ledger: f0, summed: f1, accounts: f2 } = value { let _: &raft::LedgerRow = f0; let _: &machine::Balance = f1; let _: &u64 = f2; } } }
    { fn is(value: api::ledgers::TrialBalance) -> impl std::convert::From<raft::TrialBalance> { value } }
    { fn is() where raft::TrialBalance: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &raft::View) { if let raft::View { .. } = value {  } } }
    method!([] [] raft::View [] [fn old_history(self: &Self) -> Result<raft::JournalHistory, machine::Fault>] { Self::history(self) });
    method!([] [] raft::View [] [fn old_disk_bytes(self: &Self) -> Result<u64, machine::Fault>] { Self::disk_bytes(self) });
    method!([] [] raft::View [] [fn old_periods(self: &Self) -> Vec<raft::Period>] { Self::periods(self) });
    method!([] [] raft::View [] [fn old_period_path(self: &Self, period: &raft::Period) -> Option<std::path::PathBuf>] { Self::period_path(self, period) });
    method!([] [] raft::View [] [fn old_key_changes(self: &Self, index: u64) -> Result<Option<storage::state::Happenings>, machine::Fault>] { Self::key_changes(self, index) });
    method!([] [] raft::View [] [fn old_ledger_changes(self: &Self, index: u64) -> Result<storage::state::Happenings, machine::Fault>] { Self::ledger_changes(self, index) });
    method!([] [] raft::View [] [fn old_kv(self: &Self, key: &str) -> Result<raft::At<Option<machine::KvRow>>, machine::Fault>] { Self::kv(self, key) });
    method!([] [] raft::View [] [fn old_access(self: &Self) -> Result<Option<machine::ModIndex>, machine::Fault>] { Self::access(self) });
    method!([] [] raft::View [] [fn old_counter(self: &Self) -> Result<raft::At<Option<machine::Counter>>, machine::Fault>] { Self::counter(self) });
    method!([] [] raft::View [] [fn old_kv_list(self: &Self, range: &machine::KeyRange, when: raft::When, limit: usize, bytes_max: usize) -> storage::state::Recalled<raft::At<raft::KvPage>>] { Self::kv_list(self, range, when, limit, bytes_max) });
    method!([] [] raft::View [] [fn old_kv_scan(self: &Self, range: &machine::KeyRange, when: raft::When, each: &mut dyn std::ops::FnMut(machine::KvRow) -> bool) -> storage::state::Recalled<raft::At<Option<u64>>>] { Self::kv_scan(self, range, when, each) });
    method!([] [] raft::View [] [fn old_previous(self: &Self, change: &raft::KeyChange, oldest: u64) -> storage::state::Recalled<Option<machine::KvRow>>] { Self::previous(self, change, oldest) });
    method!([] [] raft::View [] [fn old_revision_start(self: &Self, revision: u64) -> Result<((u64, bool), Option<machine::Counter>), machine::Fault>] { Self::revision_start(self, revision) });
    method!([] [] raft::View [] [fn old_kv_log(self: &Self, key: &str, limit: usize, bytes_max: usize) -> Result<raft::At<storage::state::KeyLog>, machine::Fault>] { Self::kv_log(self, key, limit, bytes_max) });
    method!([] [] raft::View [] [fn old_lease(self: &Self, id: u64) -> Result<raft::At<Option<raft::LeaseRow>>, machine::Fault>] { Self::lease(self, id) });
    method!([] [] raft::View [] [fn old_leases(self: &Self) -> Result<Vec<u64>, machine::Fault>] { Self::leases(self) });
    method!([] [] raft::View [] [fn old_index(self: &Self) -> u64] { Self::index(self) });
    method!([] [] raft::View [] [fn old_ledger(self: &Self, id: &str) -> Result<raft::At<Option<raft::LedgerRow>>, machine::Fault>] { Self::ledger(self, id) });
    method!([] [] raft::View [] [fn old_ledgers(self: &Self, after: Option<&str>, limit: usize) -> Result<raft::At<Vec<raft::LedgerRow>>, machine::Fault>] { Self::ledgers(self, after, limit) });
    method!([] [] raft::View [] [fn old_account(self: &Self, id: &str) -> Result<raft::At<Option<raft::AccountRow>>, machine::Fault>] { Self::account(self, id) });
    method!([] [] raft::View [] [fn old_accounts(self: &Self, ledger: Option<&str>, prefix: &str, ids: Option<&std::collections::BTreeSet<String>>, after: Option<&str>, limit: usize) -> Result<raft::At<Vec<raft::AccountRow>>, machine::Fault>] { Self::accounts(self, ledger, prefix, ids, after, limit) });
    method!([] [] raft::View [] [fn old_accounts_with(self: &Self, pair: &str, prefix: &str, after: Option<&str>, limit: usize) -> Result<std::collections::BTreeSet<String>, machine::Fault>] { Self::accounts_with(self, pair, prefix, after, limit) });
    method!([] [] raft::View [] [fn old_trial_balance(self: &Self, ledger: &str) -> Result<raft::At<Option<raft::TrialBalance>>, machine::Fault>] { Self::trial_balance(self, ledger) });
    method!([] [] raft::View [] [fn old_answer(self: &Self, key: &str) -> Result<raft::At<Option<raft::StoredAnswer>>, machine::Fault>] { Self::answer(self, key) });
    method!([] [] raft::View [] [fn old_search(self: &Self, query: &raft::Query<'_>, after: Option<machine::Position>, limit: usize) -> Result<raft::At<Option<raft::Part>>, machine::Fault>] { Self::search(self, query, after, limit) });
    method!([] [] raft::View [] [fn old_transfer(self: &Self, id: &str) -> Result<raft::At<Option<raft::TransferRow>>, machine::Fault>] { Self::transfer(self, id) });
    method!([] [] raft::View [] [fn old_transfer_at(self: &Self, at: machine::Position, id: &str) -> Result<raft::At<raft::TransferRow>, machine::Fault>] { Self::transfer_at(self, at, id) });
    method!([] [] raft::View [] [fn old_transfers_at(self: &Self, positions: &[machine::Position]) -> Result<Vec<raft::TransferRow>, machine::Fault>] { Self::transfers_at(self, positions) });
    method!([] [] raft::View [] [fn old_transfers_of(self: &Self, account: &str, order: raft::Order, after: Option<machine::Position>, limit: usize) -> Result<raft::At<Option<Vec<raft::TransferRow>>>, machine::Fault>] { Self::transfers_of(self, account, order, after, limit) });
    method!([] [] raft::View [] [fn old_holds_of(self: &Self, account: &str, after: Option<machine::Position>, limit: usize) -> Result<raft::At<Option<Vec<raft::TransferRow>>>, machine::Fault>] { Self::holds_of(self, account, after, limit) });
    method!([] [] raft::View [] [fn old_entry_since(self: &Self, time_ns: u64) -> Result<raft::At<Option<u64>>, machine::Fault>] { Self::entry_since(self, time_ns) });
    method!([] [] raft::View [] [fn old_time_after(self: &Self, index: u64) -> Result<Option<u64>, machine::Fault>] { Self::time_after(self, index) });
    method!([] [] raft::View [] [fn old_entry_reaching(self: &Self, account: &str, reached: impl std::ops::Fn(&machine::Balance) -> bool) -> Result<Option<u64>, machine::Fault>] { Self::entry_reaching(self, account, reached) });
    method!([] [] raft::View [] [fn old_balance_at(self: &Self, account: &str, index: u64) -> Result<Option<machine::Balance>, machine::Fault>] { Self::balance_at(self, account, index) });
    { fn is() where raft::View: Send + Sync + Unpin + Clone + std::fmt::Debug {} }
    { fn fields(value: &raft::When) { if let raft::When::Now {  } = value {  } } }
    { fn fields(value: &raft::When) { if let raft::When::Index { 0: f0 } = value { let _: &u64 = f0; } } }
    { fn fields(value: &raft::When) { if let raft::When::Revision { 0: f0 } = value { let _: &u64 = f0; } } }
    { fn is() where raft::When: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &raft::types::Commands) { if let raft::types::Commands { 0: f0 } = value { let _: &::bytes::Bytes = f0; } } }
    { fn is<'de>(value: raft::types::Commands) -> impl serde::Deserialize<'de> { value } }
    { fn is() where raft::types::Commands: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize + std::fmt::Debug + std::fmt::Display {} }
    { fn fields(value: &raft::types::Types) { if let raft::types::Types {  } = value {  } } }
    { fn is() where raft::types::Types: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::fmt::Debug + Clone + Copy + Default + std::cmp::Eq + std::cmp::PartialEq + std::cmp::Ord + std::cmp::PartialOrd {} }
}
