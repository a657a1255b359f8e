// Written by generate.py.

use quorate::*;

#[rustfmt::skip]
fn uses() {
    { use quorate::storage::{Applied, Kind, LogEntry, LogId, OpenError, Pace, Vote, audit, backup, directory, export, histogram, identity, log, snapshot, state, watch}; }
    { use quorate::storage::audit::{Audit, AuditReport, verify}; }
    { use quorate::storage::backup::{Backup, BackupManifest, Content, LedgerSummary, Summary, check, head, read, unpack}; }
    { use quorate::storage::directory::{FreeSpace, found, free_space, holder, keep_private, make, make_in_ours, remove, sync}; }
    { use quorate::storage::export::{ExportPages, Exported, Line, export, page}; }
    { use quorate::storage::histogram::{BOUNDS_US, Counted, Histogram}; }
    { use quorate::storage::identity::{Boot, DataDir, FORMAT, Identity, Moved, OpenError, Recovered, Restoring, Starts}; }
    { use quorate::storage::log::{Done, Entries, Log, LogOptions, LogState, LogWriter, Report, disk, model, verify}; }
    { use quorate::storage::log::disk::{Disk, File, RealDisk}; }
    { use quorate::storage::log::model::{Hang, ModelDisk, SECTOR, Uncertain}; }
    { use quorate::storage::snapshot::{FileEntry, Missing, SnapshotManifest, SnapshotReport, Staging, check_inside, empty, is_over_log, is_removed, make, manifest, note_log, read, remove, state_dir, verify, verify_all}; }
    { use quorate::storage::state::{AccountRow, Applied, At, Happened, Happenings, History, KeyChange, KeyLog, KvPage, KvRow, LeaseRow, LedgerRow, LedgerSummary, Order, Pace, Part, Period, PeriodFiles, Query, Recalled, State, StateOptions, Stats, StepRow, StoredAnswer, Summary, TransferRow, TrialBalance, Unusable, VerifyReport, View, When}; }
    { use quorate::storage::watch::{Receiver, Sender, channel}; }
    { fn fields(value: &storage::LogId) { if let storage::LogId { term: f0, node: f1, index: f2 } = value { let _: &u64 = f0; let _: &u64 = f1; let _: &u64 = f2; } } }
    { fn is<'de>(value: storage::LogId) -> impl serde::Deserialize<'de> { value } }
    { fn is() where storage::LogId: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + Default + std::cmp::PartialEq + std::cmp::Eq + std::cmp::PartialOrd + std::cmp::Ord + std::hash::Hash + serde::Serialize {} }
    { fn fields(value: &storage::Vote) { if let storage::Vote { term: f0, node: f1, committed: f2 } = value { let _: &u64 = f0; let _: &u64 = f1; let _: &bool = f2; } } }
    { fn is<'de>(value: storage::Vote) -> impl serde::Deserialize<'de> { value } }
    { fn is() where storage::Vote: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + Default + std::cmp::PartialEq + std::cmp::Eq + std::cmp::PartialOrd + std::cmp::Ord + std::hash::Hash + serde::Serialize {} }
    { fn fields(value: &storage::Kind) { if let storage::Kind::Blank {  } = value {  } } }
    { fn fields(value: &storage::Kind) { if let storage::Kind::Commands {  } = value {  } } }
    { fn fields(value: &storage::Kind) { if let storage::Kind::Membership {  } = value {  } } }
    { fn is<'de>(value: storage::Kind) -> impl serde::Deserialize<'de> { value } }
    { fn is() where storage::Kind: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &storage::LogEntry) { if let storage::LogEntry { id: f0, kind: f1, body: f2 } = value { let _: &storage::LogId = f0; let _: &storage::Kind = f1; let _: &::bytes::Bytes = f2; } } }
    { fn is<'de>(value: storage::LogEntry) -> impl serde::Deserialize<'de> { value } }
    { fn is() where storage::LogEntry: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &storage::Applied) { if let storage::Applied { log_id: f0, membership: f1, time_ns: f2, digest: f3 } = value { let _: &Option<storage::LogId> = f0; let _: &Option<::bytes::Bytes> = f1; let _: &u64 = f2; let _: &[u8; 32] = f3; } } }
    { fn is() where storage::Applied: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + Default + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &storage::OpenError) { if let storage::OpenError { 0: f0 } = value { let _: &String = f0; } } }
    { fn is(value: storage::OpenError) -> impl std::convert::From<storage::state::Unusable> { value } }
    { fn is(value: storage::OpenError) -> impl std::convert::From<machine::Fault> { value } }
    { fn is() where storage::OpenError: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + std::error::Error + std::fmt::Display {} }
    { fn fields(value: &storage::audit::Audit) { if let storage::audit::Audit { .. } = value {  } } }
    method!([] [] storage::audit::Audit [] [fn old_of(dir: &std::path::Path) -> storage::audit::Audit] { Self::of(dir) });
    method!([] [] storage::audit::Audit [] [fn old_add(self: &Self, object: &str) -> std::io::Result<()>] { Self::add(self, object) });
    { fn is() where storage::audit::Audit: Send + Sync + Unpin + std::panic::UnwindSafe + std::fmt::Debug {} }
    { fn fields(value: &storage::audit::AuditReport) { if let storage::audit::AuditReport { lines: f0, problems: f1 } = value { let _: &u64 = f0; let _: &Vec<String> = f1; } } }
    { fn is() where storage::audit::AuditReport: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + Default + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn old_verify(dir: &std::path::Path) -> std::io::Result<storage::audit::AuditReport> { storage::audit::verify(dir) } }
    { fn fields(value: &storage::backup::LedgerSummary) { if let storage::backup::LedgerSummary { id: f0, asset: f1, scale: f2, accounts: f3, debits_posted: f4, credits_posted: f5 } = value { let _: &String = f0; let _: &String = f1; let _: &u8 = f2; let _: &u64 = f3; let _: &u128 = f4; let _: &u128 = f5; } } }
    { fn is<'de>(value: storage::backup::LedgerSummary) -> impl serde::Deserialize<'de> { value } }
    { fn is() where storage::backup::LedgerSummary: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &storage::backup::Summary) { if let storage::backup::Summary { accounts: f0, transfers: f1, refused: f2, keys: f3, idempotency_keys: f4, ledgers: f5 } = value { let _: &u64 = f0; let _: &u64 = f1; let _: &u64 = f2; let _: &u64 = f3; let _: &u64 = f4; let _: &Vec<storage::backup::LedgerSummary> = f5; } } }
    method!([] [] storage::backup::Summary [] [fn old_encode(self: &Self) -> Vec<u8>] { Self::encode(self) });
    method!([] [] storage::backup::Summary [] [fn old_decode(bytes: &[u8]) -> Result<storage::backup::Summary, String>] { Self::decode(bytes) });
    { fn is<'de>(value: storage::backup::Summary) -> impl serde::Deserialize<'de> { value } }
    { fn is() where storage::backup::Summary: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + Default + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &storage::backup::BackupManifest) { if let storage::backup::BackupManifest { cluster: f0, epoch: f1, applied: f2, summary: f3, files: f4 } = value { let _: &String = f0; let _: &u64 = f1; let _: &storage::Applied = f2; let _: &(u64, [u8; 32]) = f3; let _: &Vec<storage::snapshot::FileEntry> = f4; } } }
    method!([] [] storage::backup::BackupManifest [] [fn old_bytes(self: &Self) -> u64] { Self::bytes(self) });
    method!([] [] storage::backup::BackupManifest [] [fn old_index(self: &Self) -> u64] { Self::index(self) });
    method!([] [] storage::backup::BackupManifest [] [fn old_encode(self: &Self) -> String] { Self::encode(self) });
    method!([] [] storage::backup::BackupManifest [] [fn old_decode(bytes: &[u8]) -> Result<storage::backup::BackupManifest, String>] { Self::decode(bytes) });
    { fn is() where storage::backup::BackupManifest: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &storage::backup::Backup) { if let storage::backup::Backup { manifest: f0, summary: f1, .. } = value { let _: &storage::backup::BackupManifest = f0; let _: &storage::backup::Summary = f1; } } }
    method!([] [] storage::backup::Backup [] [fn old_of(dir: &std::path::Path, snapshot: &storage::snapshot::SnapshotManifest, cluster: String, epoch: u64) -> std::io::Result<storage::backup::Backup>] { Self::of(dir, snapshot, cluster, epoch) });
    method!([] [] storage::backup::Backup [] [fn old_size(self: &Self) -> u64] { Self::size(self) });
    method!([] [] storage::backup::Backup [] [fn old_write(self: &Self, out: impl std::io::Write) -> std::io::Result<()>] { Self::write(self, out) });
    { fn is() where storage::backup::Backup: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug {} }
    { fn fields<'a>(value: &storage::backup::Content<'a>) { if let storage::backup::Content::Head { 0: f0, 1: f1 } = value { let _: &&'a storage::backup::BackupManifest = f0; let _: &&'a storage::backup::Summary = f1; } } }
    { fn fields<'a>(value: &storage::backup::Content<'a>) { if let storage::backup::Content::File { 0: f0 } = value { let _: &&'a storage::snapshot::FileEntry = f0; } } }
    { fn fields<'a>(value: &storage::backup::Content<'a>) { if let storage::backup::Content::Piece { 0: f0 } = value { let _: &&'a [u8] = f0; } } }
    { fn fields<'a>(value: &storage::backup::Content<'a>) { if let storage::backup::Content::Whole {  } = value {  } } }
    { fn is<'a>(value: storage::backup::Content<'a>) -> impl Send { value } }
    { fn is<'a>(value: storage::backup::Content<'a>) -> impl Sync { value } }
    { fn is<'a>(value: storage::backup::Content<'a>) -> impl Unpin { value } }
    { fn is<'a>(value: storage::backup::Content<'a>) -> impl std::panic::UnwindSafe { value } }
    { fn is<'a>(value: storage::backup::Content<'a>) -> impl std::panic::RefUnwindSafe { value } }
    { fn is<'a>(value: storage::backup::Content<'a>) -> impl std::fmt::Debug { value } }
    { fn old_read(input: impl std::io::Read, each: impl std::ops::FnMut(storage::backup::Content<'_>) -> std::io::Result<()>) -> std::io::Result<(storage::backup::BackupManifest, storage::backup::Summary)> { storage::backup::read(input, each) } }
    { fn old_head(input: impl std::io::Read) -> std::io::Result<(storage::backup::BackupManifest, storage::backup::Summary)> { storage::backup::head(input) } }
    { fn old_unpack(input: impl std::io::Read, root: &std::path::Path) -> std::io::Result<(storage::backup::BackupManifest, storage::backup::Summary)> { storage::backup::unpack(input, root) } }
    { fn old_check(root: &std::path::Path, manifest: &storage::backup::BackupManifest, summary: &storage::backup::Summary) -> Result<Vec<String>, storage::OpenError> { storage::backup::check(root, manifest, summary) } }
    { fn old_make(path: &std::path::Path) -> std::io::Result<()> { storage::directory::make(path) } }
    { fn old_make_in_ours(path: &std::path::Path) -> std::io::Result<()> { storage::directory::make_in_ours(path) } }
    { fn old_sync(path: &std::path::Path) -> std::io::Result<()> { storage::directory::sync(path) } }
    { fn old_remove(path: &std::path::Path) -> std::io::Result<()> { storage::directory::remove(path) } }
    { fn old_found<T>(result: std::io::Result<T>) -> std::io::Result<Option<T>> { storage::directory::found(result) } }
    { fn old_holder(path: &std::path::Path) -> &std::path::Path { storage::directory::holder(path) } }
    { fn fields(value: &storage::directory::FreeSpace) { if let storage::directory::FreeSpace { bytes: f0, size: f1, files: f2 } = value { let _: &u64 = f0; let _: &u64 = f1; let _: &u64 = f2; } } }
    { fn is() where storage::directory::FreeSpace: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn old_free_space(dir: &std::path::Path) -> std::io::Result<storage::directory::FreeSpace> { storage::directory::free_space(dir) } }
    { fn old_keep_private(path: &std::path::Path) { storage::directory::keep_private(path) } }
    { fn fields(value: &storage::export::Line) { if let storage::export::Line { index: f0, term: f1, time_ns: f2, at: f3, op: f4, f: f5, key: f6, value: f7, expect: f8, result: f9, code: f10, dup: f11 } = value { let _: &u64 = f0; let _: &u64 = f1; let _: &String = f2; let _: &String = f3; let _: &Option<String> = f4; let _: &&'static str = f5; let _: &String = f6; let _: &::serde_json::Value = f7; let _: &Option<String> = f8; let _: &Option<bool> = f9; let _: &Option<&'static str> = f10; let _: &bool = f11; } } }
    { fn is() where storage::export::Line: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + Default + std::cmp::PartialEq + serde::Serialize {} }
    { fn fields(value: &storage::export::Exported) { if let storage::export::Exported { index: f0, digest: f1 } = value { let _: &u64 = f0; let _: &[u8; 32] = f1; } } }
    { fn is() where storage::export::Exported: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn old_export(dir: &storage::identity::DataDir, until: Option<u64>, each: impl std::ops::FnMut(&storage::export::Line) -> std::io::Result<()>) -> Result<storage::export::Exported, storage::OpenError> { storage::export::export(dir, until, each) } }
    { fn old_page(log: &storage::log::Log, state: &storage::state::State, from: u64, to: Option<u64>) -> Result<Vec<u8>, machine::Fault> { storage::export::page(log, state, from, to) } }
    { fn fields(value: &storage::export::ExportPages) { if let storage::export::ExportPages { .. } = value {  } } }
    method!([] [] storage::export::ExportPages [] [fn old_new(until: Option<u64>) -> storage::export::ExportPages] { Self::new(until) });
    method!([] [] storage::export::ExportPages [] [fn old_wanted(self: &Self) -> (u64, Option<u64>)] { Self::wanted(self) });
    method!([] [] storage::export::ExportPages [] [fn old_go_on(self: &mut Self)] { Self::go_on(self) });
    method!([] [] storage::export::ExportPages [] [fn old_first(self: &Self) -> Option<u64>] { Self::first(self) });
    method!([] [] storage::export::ExportPages [] [fn old_take(self: &mut Self, page: &[u8], each: impl std::ops::FnMut(&storage::export::Line) -> std::io::Result<()>) -> Result<Option<storage::export::Exported>, storage::OpenError>] { Self::take(self, page, each) });
    { fn is() where storage::export::ExportPages: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug {} }
    let _: [u64; 16] = storage::histogram::BOUNDS_US;
    { fn fields(value: &storage::histogram::Counted) { if let storage::histogram::Counted { up_to: f0, count: f1, sum: f2 } = value { let _: &[u64; 16] = f0; let _: &u64 = f1; let _: &std::time::Duration = f2; } } }
    { fn is() where storage::histogram::Counted: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + Default + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &storage::identity::Boot) { if let storage::identity::Boot { number: f0, nonce: f1 } = value { let _: &u64 = f0; let _: &u64 = f1; } } }
    { fn is() where storage::identity::Boot: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + Default + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &storage::identity::Moved) { if let storage::identity::Moved { id: f0, from: f1, peer_addr: f2, client_url: f3 } = value { let _: &u64 = f0; let _: &String = f1; let _: &String = f2; let _: &String = f3; } } }
    { fn is() where storage::identity::Moved: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &storage::identity::Restoring) { if let storage::identity::Restoring { .. } = value {  } } }
    method!([] [] storage::identity::Restoring [] [fn old_begin(path: &std::path::Path, node_id: u64) -> Result<storage::identity::Restoring, storage::OpenError>] { Self::begin(path, node_id) });
    method!([] [] storage::identity::Restoring [] [fn old_node_uuid(self: &Self) -> &str] { Self::node_uuid(self) });
    method!([] [] storage::identity::Restoring [] [fn old_log_dir(self: &Self) -> std::path::PathBuf] { Self::log_dir(self) });
    method!([] [] storage::identity::Restoring [] [fn old_state_dir(self: &Self) -> std::path::PathBuf] { Self::state_dir(self) });
    method!([] [] storage::identity::Restoring [] [fn old_finish(self: Self, from: &str, at: storage::LogId) -> Result<String, storage::OpenError>] { Self::finish(self, from, at) });
    { fn is() where storage::identity::Restoring: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::fmt::Debug {} }
    let _: u32 = storage::identity::FORMAT;
    { fn fields(value: &storage::identity::Identity) { if let storage::identity::Identity { cluster_id: f0, node_id: f1, node_uuid: f2, recovered: f3 } = value { let _: &Option<String> = f0; let _: &u64 = f1; let _: &String = f2; let _: &Option<storage::identity::Recovered> = f3; } } }
    { fn is<'de>(value: storage::identity::Identity) -> impl serde::Deserialize<'de> { value } }
    { fn is() where storage::identity::Identity: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &storage::identity::Recovered) { if let storage::identity::Recovered { from: f0, at: f1 } = value { let _: &String = f0; let _: &storage::LogId = f1; } } }
    { fn is<'de>(value: storage::identity::Recovered) -> impl serde::Deserialize<'de> { value } }
    { fn is() where storage::identity::Recovered: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &storage::identity::DataDir) { if let storage::identity::DataDir { .. } = value {  } } }
    method!([] [] storage::identity::DataDir [] [fn old_starts_heard(self: &Self) -> Result<storage::identity::Starts, String>] { Self::starts_heard(self) });
    method!([] [] storage::identity::DataDir [] [fn old_keep_starts(self: &Self, heard: &storage::identity::Starts) -> std::io::Result<()>] { Self::keep_starts(self, heard) });
    method!([] [] storage::identity::DataDir [] [fn old_moved(self: &Self) -> Vec<storage::identity::Moved>] { Self::moved(self) });
    method!([] [] storage::identity::DataDir [] [fn old_peer_addr(self: &Self, id: u64, recorded: &str) -> String] { Self::peer_addr(self, id, recorded) });
    method!([] [] storage::identity::DataDir [] [fn old_set_moved(self: &Self, moved: Vec<storage::identity::Moved>) -> std::io::Result<()>] { Self::set_moved(self, moved) });
    method!([] [] storage::identity::DataDir [] [fn old_open(path: &std::path::Path, node_id: u64) -> Result<storage::identity::DataDir, storage::OpenError>] { Self::open(path, node_id) });
    method!([] [] storage::identity::DataDir [] [fn old_inspect(path: &std::path::Path) -> Result<storage::identity::DataDir, storage::OpenError>] { Self::inspect(path) });
    method!([] [] storage::identity::DataDir [] [fn old_identity(self: &Self) -> storage::identity::Identity] { Self::identity(self) });
    method!([] [] storage::identity::DataDir [] [fn old_boot(self: &Self) -> storage::identity::Boot] { Self::boot(self) });
    method!([] [] storage::identity::DataDir [] [fn old_refuse(self: &Self, why: &str) -> Result<(), storage::OpenError>] { Self::refuse(self, why) });
    method!([] [] storage::identity::DataDir [] [fn old_is_joining(self: &Self) -> bool] { Self::is_joining(self) });
    method!([] [] storage::identity::DataDir [] [fn old_set_joining(self: &Self, joining: bool) -> std::io::Result<()>] { Self::set_joining(self, joining) });
    method!([] [] storage::identity::DataDir [] [fn old_audit(self: &Self, object: &str) -> std::io::Result<()>] { Self::audit(self, object) });
    method!([] [] storage::identity::DataDir [] [fn old_set_cluster_id(self: &Self, cluster_id: &str, replace: bool) -> Result<(), storage::OpenError>] { Self::set_cluster_id(self, cluster_id, replace) });
    method!([] [] storage::identity::DataDir [] [fn old_recover(self: &Self, at: storage::LogId) -> Result<String, storage::OpenError>] { Self::recover(self, at) });
    method!([] [] storage::identity::DataDir [] [fn old_path(self: &Self) -> &std::path::Path] { Self::path(self) });
    method!([] [] storage::identity::DataDir [] [fn old_log_dir(self: &Self) -> std::path::PathBuf] { Self::log_dir(self) });
    method!([] [] storage::identity::DataDir [] [fn old_state_dir(self: &Self) -> std::path::PathBuf] { Self::state_dir(self) });
    method!([] [] storage::identity::DataDir [] [fn old_snapshots_dir(self: &Self) -> std::path::PathBuf] { Self::snapshots_dir(self) });
    { fn is() where storage::identity::DataDir: Send + Sync + Unpin + std::panic::UnwindSafe + std::fmt::Debug {} }
    { fn fields(value: &storage::log::Entries) { if let storage::log::Entries { .. } = value {  } } }
    method!([] [] storage::log::Entries [] [fn old_open(dir: &std::path::Path) -> Result<storage::log::Entries, storage::OpenError>] { Self::open(dir) });
    method!([] [] storage::log::Entries [] [fn old_first(self: &Self) -> u64] { Self::first(self) });
    method!([] [] storage::log::Entries [] [fn old_end(self: &Self) -> u64] { Self::end(self) });
    method!([] [] storage::log::Entries [] [fn old_get(self: &Self, index: u64) -> std::io::Result<Option<storage::LogEntry>>] { Self::get(self, index) });
    { fn is() where storage::log::Entries: Send + Sync + Unpin + Default {} }
    { fn fields(value: &storage::log::Report) { if let storage::log::Report { node_uuid: f0, segments: f1, segment_bytes: f2, entries: f3, first: f4, state: f5, is_clean: f6, torn_bytes: f7 } = value { let _: &Option<String> = f0; let _: &u64 = f1; let _: &u64 = f2; let _: &u64 = f3; let _: &u64 = f4; let _: &storage::log::LogState = f5; let _: &bool = f6; let _: &u64 = f7; } } }
    { fn is() where storage::log::Report: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + Default + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn old_verify(dir: &std::path::Path) -> Result<storage::log::Report, storage::OpenError> { storage::log::verify(dir) } }
    { fn fields(value: &storage::log::LogOptions) { if let storage::log::LogOptions { segment_bytes: f0, cache_bytes: f1, witness_sync: f2 } = value { let _: &u64 = f0; let _: &u64 = f1; let _: &std::time::Duration = f2; } } }
    { fn is() where storage::log::LogOptions: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + Default {} }
    { fn fields(value: &storage::log::LogState) { if let storage::log::LogState { purged: f0, last: f1, vote: f2, committed: f3 } = value { let _: &Option<storage::LogId> = f0; let _: &Option<storage::LogId> = f1; let _: &Option<storage::Vote> = f2; let _: &Option<storage::LogId> = f3; } } }
    { fn is() where storage::log::LogState: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + Default + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields<D: storage::log::disk::Disk>(value: &storage::log::LogWriter<D>) { if let storage::log::LogWriter { .. } = value {  } } }
    method!([<D: storage::log::disk::Disk>] [<D>] storage::log::LogWriter<D> [] [fn old_step(self: &mut Self) -> std::io::Result<()>] { Self::step(self) });
    method!([<D: storage::log::disk::Disk>] [<D>] storage::log::LogWriter<D> [] [fn old_begin(self: &mut Self)] { Self::begin(self) });
    method!([<D: storage::log::disk::Disk>] [<D>] storage::log::LogWriter<D> [] [fn old_end(self: &mut Self) -> std::io::Result<()>] { Self::end(self) });
    method!([<D: storage::log::disk::Disk>] [<D>] storage::log::LogWriter<D> [] [fn old_tear(self: &mut Self) -> bool] { Self::tear(self) });
    method!([<D: storage::log::disk::Disk>] [<D>] storage::log::LogWriter<D> [] [fn old_is_due(self: &Self) -> bool] { Self::is_due(self) });
    method!([<D: storage::log::disk::Disk>] [<D>] storage::log::LogWriter<D> [] [fn old_is_witness_due(self: &Self) -> bool] { Self::is_witness_due(self) });
    method!([<D: storage::log::disk::Disk>] [<D>] storage::log::LogWriter<D> [] [fn old_sync_witness(self: &mut Self) -> std::io::Result<()>] { Self::sync_witness(self) });
    { fn fields(value: &storage::log::Log) { if let storage::log::Log { .. } = value {  } } }
    method!([] [] storage::log::Log [] [fn old_scrub(self: &Self, pace: &mut dyn std::ops::FnMut(u64) -> bool) -> std::io::Result<()>] { Self::scrub(self, pace) });
    method!([] [] storage::log::Log [] [fn old_append(self: &Self, entries: Vec<storage::LogEntry>, done: storage::log::Done)] { Self::append(self, entries, done) });
    method!([] [] storage::log::Log [] [fn old_save_vote(self: &Self, vote: storage::Vote, done: storage::log::Done)] { Self::save_vote(self, vote, done) });
    method!([] [] storage::log::Log [] [fn old_truncate_after(self: &Self, upto: Option<storage::LogId>)] { Self::truncate_after(self, upto) });
    method!([] [] storage::log::Log [] [fn old_purge(self: &Self, upto: storage::LogId)] { Self::purge(self, upto) });
    method!([] [] storage::log::Log [] [fn old_save_committed(self: &Self, committed: Option<storage::LogId>)] { Self::save_committed(self, committed) });
    method!([] [] storage::log::Log [] [fn old_flushed(self: &Self) -> tokio::sync::watch::Receiver<Option<storage::LogId>>] { Self::flushed(self) });
    method!([] [] storage::log::Log [] [fn old_raise_flushed(self: &Self, upto: storage::LogId)] { Self::raise_flushed(self, upto) });
    method!([] [] storage::log::Log [] [fn old_unflushed_bytes(self: &Self) -> u64] { Self::unflushed_bytes(self) });
    method!([] [] storage::log::Log [] [fn old_oldest_unflushed(self: &Self) -> std::time::Duration] { Self::oldest_unflushed(self) });
    method!([] [] storage::log::Log [] [fn old_failure(self: &Self) -> tokio::sync::watch::Receiver<Option<String>>] { Self::failure(self) });
    method!([] [] storage::log::Log [] [fn old_open(dir: &std::path::Path, node_uuid: &str, options: storage::log::LogOptions) -> Result<storage::log::Log, storage::OpenError>] { Self::open(dir, node_uuid, options) });
    method!([] [] storage::log::Log [] [fn old_start<D: storage::log::disk::Disk>(disk: D, node_uuid: &str, options: storage::log::LogOptions) -> Result<storage::log::Log, storage::OpenError>] { Self::start(disk, node_uuid, options) });
    method!([] [] storage::log::Log [] [fn old_with_writer<D: storage::log::disk::Disk>(disk: D, node_uuid: &str, options: storage::log::LogOptions) -> Result<(storage::log::Log, storage::log::LogWriter<D>), storage::OpenError>] { Self::with_writer(disk, node_uuid, options) });
    method!([] [] storage::log::Log [] [fn old_state(self: &Self) -> storage::log::LogState] { Self::state(self) });
    method!([] [] storage::log::Log [] [fn old_read(self: &Self, range: std::ops::Range<u64>, bytes_max: u64) -> std::io::Result<Vec<storage::LogEntry>>] { Self::read(self, range, bytes_max) });
    method!([] [] storage::log::Log [] [fn old_is_cached(self: &Self, range: std::ops::Range<u64>) -> bool] { Self::is_cached(self, range) });
    method!([] [] storage::log::Log [] [fn old_poisoned(self: &Self) -> Option<String>] { Self::poisoned(self) });
    method!([] [] storage::log::Log [] [fn old_writes(self: &Self) -> storage::histogram::Counted] { Self::writes(self) });
    method!([] [] storage::log::Log [] [fn old_disk_bytes(self: &Self) -> u64] { Self::disk_bytes(self) });
    method!([] [] storage::log::Log [] [fn old_bytes_from(self: &Self, index: u64) -> u64] { Self::bytes_from(self, index) });
    method!([] [] storage::log::Log [] [fn old_purgeable(self: &Self, keep: u64) -> Option<u64>] { Self::purgeable(self, keep) });
    method!([] [] storage::log::Log [] [fn old_close(self: &Self)] { Self::close(self) });
    { fn is() where storage::log::Log: Send + Sync + Unpin + Clone + std::fmt::Debug {} }
    { trait Old: storage::log::disk::Disk + Sized { fn old_create(self: &Self, name: &str) -> std::io::Result<std::sync::Arc<dyn storage::log::disk::File>> { storage::log::disk::Disk::create(self, name) } } }
    { trait Old: storage::log::disk::Disk + Sized { fn old_open(self: &Self, name: &str) -> std::io::Result<std::sync::Arc<dyn storage::log::disk::File>> { storage::log::disk::Disk::open(self, name) } } }
    { trait Old: storage::log::disk::Disk + Sized { fn old_open_to_write(self: &Self, name: &str) -> std::io::Result<std::sync::Arc<dyn storage::log::disk::File>> { storage::log::disk::Disk::open_to_write(self, name) } } }
    { trait Old: storage::log::disk::Disk + Sized { fn old_rename(self: &Self, from: &str, to: &str) -> std::io::Result<()> { storage::log::disk::Disk::rename(self, from, to) } } }
    { trait Old: storage::log::disk::Disk + Sized { fn old_remove(self: &Self, name: &str) -> std::io::Result<()> { storage::log::disk::Disk::remove(self, name) } } }
    { trait Old: storage::log::disk::Disk + Sized { fn old_list(self: &Self) -> std::io::Result<Vec<String>> { storage::log::disk::Disk::list(self) } } }
    { trait Old: storage::log::disk::Disk + Sized { fn old_sync_dir(self: &Self) -> std::io::Result<()> { storage::log::disk::Disk::sync_dir(self) } } }
    { #[derive(Clone, Debug)] struct Own; impl storage::log::disk::Disk for Own { fn create(self: &Self, name: &str) -> std::io::Result<std::sync::Arc<dyn storage::log::disk::File>> { loop {} } fn open(self: &Self, name: &str) -> std::io::Result<std::sync::Arc<dyn storage::log::disk::File>> { loop {} } fn open_to_write(self: &Self, name: &str) -> std::io::Result<std::sync::Arc<dyn storage::log::disk::File>> { loop {} } fn rename(self: &Self, from: &str, to: &str) -> std::io::Result<()> { loop {} } fn remove(self: &Self, name: &str) -> std::io::Result<()> { loop {} } fn list(self: &Self) -> std::io::Result<Vec<String>> { loop {} } fn sync_dir(self: &Self) -> std::io::Result<()> { loop {} } } }
    { trait Old: storage::log::disk::File + Sized { fn old_reserve(self: &Self, bytes: u64) -> std::io::Result<()> { storage::log::disk::File::reserve(self, bytes) } } }
    { trait Old: storage::log::disk::File + Sized { fn old_zero(self: &Self, from: u64, to: u64) -> std::io::Result<()> { storage::log::disk::File::zero(self, from, to) } } }
    { trait Old: storage::log::disk::File + Sized { fn old_write(self: &Self, offset: u64, parts: &[std::io::IoSlice<'_>]) -> std::io::Result<()> { storage::log::disk::File::write(self, offset, parts) } } }
    { trait Old: storage::log::disk::File + Sized { fn old_sync(self: &Self) -> std::io::Result<()> { storage::log::disk::File::sync(self) } } }
    { trait Old: storage::log::disk::File + Sized { fn old_read(self: &Self, offset: u64, buffer: &mut [u8]) -> std::io::Result<usize> { storage::log::disk::File::read(self, offset, buffer) } } }
    { trait Old: storage::log::disk::File + Sized { fn old_length(self: &Self) -> std::io::Result<u64> { storage::log::disk::File::length(self) } } }
    { #[derive(Clone, Debug)] struct Own; impl storage::log::disk::File for Own { fn reserve(self: &Self, bytes: u64) -> std::io::Result<()> { loop {} } fn zero(self: &Self, from: u64, to: u64) -> std::io::Result<()> { loop {} } fn write(self: &Self, offset: u64, parts: &[std::io::IoSlice<'_>]) -> std::io::Result<()> { loop {} } fn sync(self: &Self) -> std::io::Result<()> { loop {} } fn read(self: &Self, offset: u64, buffer: &mut [u8]) -> std::io::Result<usize> { loop {} } fn length(self: &Self) -> std::io::Result<u64> { loop {} } } }
    { fn fields(value: &storage::log::disk::RealDisk) { if let storage::log::disk::RealDisk { .. } = value {  } } }
    method!([] [] storage::log::disk::RealDisk [] [fn old_new(dir: impl std::convert::Into<std::path::PathBuf>) -> storage::log::disk::RealDisk] { Self::new(dir) });
    { fn is() where storage::log::disk::RealDisk: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug {} }
    let _: usize = storage::log::model::SECTOR;
    { fn fields(value: &storage::log::model::ModelDisk) { if let storage::log::model::ModelDisk { .. } = value {  } } }
    method!([] [] storage::log::model::ModelDisk [] [fn old_new() -> storage::log::model::ModelDisk] { Self::new() });
    method!([] [] storage::log::model::ModelDisk [] [fn old_hang(self: &Self) -> storage::log::model::Hang] { Self::hang(self) });
    method!([] [] storage::log::model::ModelDisk [] [fn old_cut_power(self: &Self) -> storage::log::model::ModelDisk] { Self::cut_power(self) });
    method!([] [] storage::log::model::ModelDisk [] [fn old_operations(self: &Self) -> u64] { Self::operations(self) });
    method!([] [] storage::log::model::ModelDisk [] [fn old_stop_at(self: &Self, operation: u64)] { Self::stop_at(self, operation) });
    method!([] [] storage::log::model::ModelDisk [] [fn old_fail_at(self: &Self, operation: u64)] { Self::fail_at(self, operation) });
    method!([] [] storage::log::model::ModelDisk [] [fn old_operations_after_failure(self: &Self) -> u64] { Self::operations_after_failure(self) });
    method!([] [] storage::log::model::ModelDisk [] [fn old_after_kill(self: &Self) -> storage::log::model::ModelDisk] { Self::after_kill(self) });
    method!([] [] storage::log::model::ModelDisk [] [fn old_uncertain(self: &Self) -> Vec<storage::log::model::Uncertain>] { Self::uncertain(self) });
    method!([] [] storage::log::model::ModelDisk [] [fn old_after_power_cut(self: &Self, uncertain: &[storage::log::model::Uncertain], outcomes: &[usize]) -> storage::log::model::ModelDisk] { Self::after_power_cut(self, uncertain, outcomes) });
    method!([] [] storage::log::model::ModelDisk [] [fn old_content(self: &Self, name: &str) -> Vec<u8>] { Self::content(self, name) });
    method!([] [] storage::log::model::ModelDisk [] [fn old_damage(self: &Self, name: &str, change: impl std::ops::FnOnce(&mut Vec<u8>))] { Self::damage(self, name, change) });
    method!([] [] storage::log::model::ModelDisk [] [fn old_replace(self: &Self, name: &str, content: Option<Vec<u8>>)] { Self::replace(self, name, content) });
    { fn is() where storage::log::model::ModelDisk: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + Default {} }
    { fn fields(value: &storage::log::model::Hang) { if let storage::log::model::Hang { .. } = value {  } } }
    { fn is() where storage::log::model::Hang: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::fmt::Debug {} }
    { fn fields(value: &storage::log::model::Uncertain) { if let storage::log::model::Uncertain { outcomes: f0, .. } = value { let _: &usize = f0; } } }
    { fn is() where storage::log::model::Uncertain: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &storage::snapshot::FileEntry) { if let storage::snapshot::FileEntry { name: f0, size: f1, hash: f2 } = value { let _: &String = f0; let _: &u64 = f1; let _: &[u8; 32] = f2; } } }
    method!([] [] storage::snapshot::FileEntry [] [fn old_is_period(self: &Self) -> bool] { Self::is_period(self) });
    { fn is() where storage::snapshot::FileEntry: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &storage::snapshot::Missing) { if let storage::snapshot::Missing { file: f0, offset: f1 } = value { let _: &usize = f0; let _: &u64 = f1; } } }
    { fn is() where storage::snapshot::Missing: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &storage::snapshot::Staging) { if let storage::snapshot::Staging { .. } = value {  } } }
    method!([] [] storage::snapshot::Staging [] [fn old_begin(dir: &std::path::Path, manifest: storage::snapshot::SnapshotManifest, own: Option<(&std::path::Path, &storage::snapshot::SnapshotManifest)>) -> std::io::Result<(storage::snapshot::Staging, Vec<storage::snapshot::Missing>)>] { Self::begin(dir, manifest, own) });
    method!([] [] storage::snapshot::Staging [] [fn old_manifest(self: &Self) -> &storage::snapshot::SnapshotManifest] { Self::manifest(self) });
    method!([] [] storage::snapshot::Staging [] [fn old_put(self: &mut Self, file: usize, offset: u64, bytes: &[u8]) -> std::io::Result<bool>] { Self::put(self, file, offset, bytes) });
    method!([] [] storage::snapshot::Staging [] [fn old_assemble(self: &Self, to: &std::path::Path) -> std::io::Result<()>] { Self::assemble(self, to) });
    method!([] [] storage::snapshot::Staging [] [fn old_clear(dir: &std::path::Path) -> std::io::Result<()>] { Self::clear(dir) });
    { fn is() where storage::snapshot::Staging: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::fmt::Debug {} }
    { fn fields(value: &storage::snapshot::SnapshotManifest) { if let storage::snapshot::SnapshotManifest { cluster: f0, applied: f1, files: f2 } = value { let _: &Option<String> = f0; let _: &storage::Applied = f1; let _: &Vec<storage::snapshot::FileEntry> = f2; } } }
    method!([] [] storage::snapshot::SnapshotManifest [] [fn old_stale_bytes(self: &Self, dir: &std::path::Path) -> u64] { Self::stale_bytes(self, dir) });
    method!([] [] storage::snapshot::SnapshotManifest [] [fn old_bytes(self: &Self) -> u64] { Self::bytes(self) });
    method!([] [] storage::snapshot::SnapshotManifest [] [fn old_find(self: &Self, name: &str) -> Option<&storage::snapshot::FileEntry>] { Self::find(self, name) });
    method!([] [] storage::snapshot::SnapshotManifest [] [fn old_encode(self: &Self) -> String] { Self::encode(self) });
    method!([] [] storage::snapshot::SnapshotManifest [] [fn old_decode(bytes: &[u8]) -> Result<storage::snapshot::SnapshotManifest, String>] { Self::decode(bytes) });
    { fn is() where storage::snapshot::SnapshotManifest: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn old_state_dir(dir: &std::path::Path) -> std::path::PathBuf { storage::snapshot::state_dir(dir) } }
    { fn old_make(checkpoint: impl std::ops::FnOnce(&std::path::Path) -> Result<storage::Applied, machine::Fault>, dir: &std::path::Path, cluster: Option<String>, known: Option<(&std::path::Path, &storage::snapshot::SnapshotManifest)>) -> std::io::Result<storage::snapshot::SnapshotManifest> { storage::snapshot::make(checkpoint, dir, cluster, known) } }
    { fn old_read(dir: &std::path::Path) -> std::io::Result<storage::snapshot::SnapshotManifest> { storage::snapshot::read(dir) } }
    { fn old_manifest(dir: &std::path::Path) -> std::io::Result<storage::snapshot::SnapshotManifest> { storage::snapshot::manifest(dir) } }
    { fn old_remove(dir: &std::path::Path) -> std::io::Result<()> { storage::snapshot::remove(dir) } }
    { fn old_is_removed(dir: &std::path::Path) -> bool { storage::snapshot::is_removed(dir) } }
    { fn old_empty(dir: &std::path::Path) -> std::io::Result<()> { storage::snapshot::empty(dir) } }
    { fn old_verify(dir: &std::path::Path, manifest: &storage::snapshot::SnapshotManifest) -> std::io::Result<()> { storage::snapshot::verify(dir, manifest) } }
    { fn fields(value: &storage::snapshot::SnapshotReport) { if let storage::snapshot::SnapshotReport { count: f0, bytes: f1, last: f2, problems: f3 } = value { let _: &u64 = f0; let _: &u64 = f1; let _: &Option<storage::LogId> = f2; let _: &Vec<String> = f3; } } }
    { fn is() where storage::snapshot::SnapshotReport: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + Default + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn old_verify_all(dir: &std::path::Path) -> std::io::Result<storage::snapshot::SnapshotReport> { storage::snapshot::verify_all(dir) } }
    { fn old_check_inside(dir: &std::path::Path, manifest: &storage::snapshot::SnapshotManifest) -> std::io::Result<()> { storage::snapshot::check_inside(dir, manifest) } }
    { fn old_note_log(dir: &std::path::Path, last: Option<storage::LogId>) -> std::io::Result<()> { storage::snapshot::note_log(dir, last) } }
    { fn old_is_over_log(dir: &std::path::Path, last: Option<storage::LogId>) -> bool { storage::snapshot::is_over_log(dir, last) } }
    { fn fields(value: &storage::state::StateOptions) { if let storage::state::StateOptions { seal_journal_bytes: f0, cache_bytes: f1, accounts_bytes: f2 } = value { let _: &u64 = f0; let _: &u64 = f1; let _: &u64 = f2; } } }
    { fn is() where storage::state::StateOptions: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + Default {} }
    { fn fields(value: &storage::state::Stats) { if let storage::state::Stats { entries: f0, transfers: f1, refused: f2, decide: f3, id_check: f4, digest: f5, encode: f6, write: f7, stall: f8, seals: f9, seal: f10, journal_bytes: f11, rolled_bytes: f12 } = value { let _: &u64 = f0; let _: &u64 = f1; let _: &u64 = f2; let _: &std::time::Duration = f3; let _: &std::time::Duration = f4; let _: &std::time::Duration = f5; let _: &std::time::Duration = f6; let _: &std::time::Duration = f7; let _: &std::time::Duration = f8; let _: &u64 = f9; let _: &std::time::Duration = f10; let _: &u64 = f11; let _: &u64 = f12; } } }
    { fn is() where storage::state::Stats: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + Default + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &storage::state::Unusable) { if let storage::state::Unusable::Damaged { 0: f0 } = value { let _: &String = f0; } } }
    { fn fields(value: &storage::state::Unusable) { if let storage::state::Unusable::Outvoted { 0: f0 } = value { let _: &String = f0; } } }
    { fn fields(value: &storage::state::Unusable) { if let storage::state::Unusable::Refused { 0: f0 } = value { let _: &storage::OpenError = f0; } } }
    { fn is(value: storage::state::Unusable) -> impl std::convert::From<machine::Fault> { value } }
    { fn is() where storage::state::Unusable: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &storage::state::State) { if let storage::state::State { .. } = value {  } } }
    method!([] [] storage::state::State [] [fn old_apply(self: &Self, entries: &[storage::LogEntry]) -> Result<Vec<Vec<machine::Reply>>, machine::Fault>] { Self::apply(self, entries) });
    method!([] [] storage::state::State [] [fn old_apply_in_memory(self: &Self, entries: &[storage::LogEntry]) -> Option<Result<Vec<Vec<machine::Reply>>, machine::Fault>>] { Self::apply_in_memory(self, entries) });
    method!([] [] storage::state::State [] [fn old_next_due(self: &Self) -> Result<Option<u64>, machine::Fault>] { Self::next_due(self) });
    method!([] [] storage::state::State [] [fn old_next_cut(self: &Self, now_ns: u64, pause_ns: u64, is_short: bool) -> Result<Option<u64>, machine::Fault>] { Self::next_cut(self, now_ns, pause_ns, is_short) });
    method!([] [] storage::state::State [] [fn old_close_next(self: &Self, goes_on: &(dyn std::ops::Fn() -> bool + Sync)) -> Result<bool, machine::Fault>] { Self::close_next(self, goes_on) });
    method!([] [] storage::state::State [] [fn old_dump(self: &Self) -> Result<String, machine::Fault>] { Self::dump(self) });
    method!([] [] storage::state::State [] [fn old_open(dir: &std::path::Path, options: storage::state::StateOptions) -> Result<storage::state::State, storage::OpenError>] { Self::open(dir, options) });
    method!([] [] storage::state::State [] [fn old_open_checked(dir: &std::path::Path, options: storage::state::StateOptions) -> Result<storage::state::State, storage::state::Unusable>] { Self::open_checked(dir, options) });
    method!([] [] storage::state::State [] [fn old_set_aside(dir: &std::path::Path, why: &str) -> std::io::Result<std::path::PathBuf>] { Self::set_aside(dir, why) });
    method!([] [] storage::state::State [] [fn old_aside(dir: &std::path::Path) -> std::io::Result<Vec<std::path::PathBuf>>] { Self::aside(dir) });
    method!([] [] storage::state::State [] [fn old_applied(self: &Self) -> storage::Applied] { Self::applied(self) });
    method!([] [] storage::state::State [] [fn old_fault(self: &Self) -> tokio::sync::watch::Receiver<Option<machine::Fault>>] { Self::fault(self) });
    method!([] [] storage::state::State [] [fn old_mark_damaged(self: &Self, how: &str)] { Self::mark_damaged(self, how) });
    method!([] [] storage::state::State [] [fn old_view(self: &Self) -> raft::View] { Self::view(self) });
    method!([] [] storage::state::State [] [fn old_flush(self: &Self) -> Result<Option<storage::LogId>, machine::Fault>] { Self::flush(self) });
    method!([] [] storage::state::State [] [fn old_look_in(self: &Self, folders: Vec<std::path::PathBuf>)] { Self::look_in(self, folders) });
    method!([] [] storage::state::State [] [fn old_level(self: &Self) -> u8] { Self::level(self) });
    method!([] [] storage::state::State [] [fn old_answers_held(self: &Self) -> Result<u64, machine::Fault>] { Self::answers_held(self) });
    method!([] [] storage::state::State [] [fn old_account_count(self: &Self) -> Result<u64, machine::Fault>] { Self::account_count(self) });
    method!([] [] storage::state::State [] [fn old_unbalanced(self: &Self) -> Result<u64, machine::Fault>] { Self::unbalanced(self) });
    method!([] [] storage::state::State [] [fn old_durable(self: &Self) -> Option<storage::LogId>] { Self::durable(self) });
    method!([] [] storage::state::State [] [fn old_stats(self: &Self) -> storage::state::Stats] { Self::stats(self) });
    method!([] [] storage::state::State [] [fn old_table_bytes(self: &Self) -> Result<Vec<(&'static str, u64)>, machine::Fault>] { Self::table_bytes(self) });
    method!([] [] storage::state::State [] [fn old_settle(self: &Self) -> Result<(), machine::Fault>] { Self::settle(self) });
    method!([] [] storage::state::State [] [fn old_seal(self: &Self) -> Result<(), machine::Fault>] { Self::seal(self) });
    method!([] [] storage::state::State [] [fn old_close(self: &Self) -> Result<Option<storage::LogId>, machine::Fault>] { Self::close(self) });
    method!([] [] storage::state::State [] [fn old_checkpoint(self: &Self, dir: &std::path::Path) -> Result<storage::Applied, machine::Fault>] { Self::checkpoint(self, dir) });
    method!([] [] storage::state::State [] [fn old_checkpoint_with(self: &Self, dir: &std::path::Path, files: raft::PeriodFiles) -> Result<storage::Applied, machine::Fault>] { Self::checkpoint_with(self, dir, files) });
    method!([] [] storage::state::State [] [fn old_inspect_checkpoint(dir: &std::path::Path) -> Result<storage::Applied, machine::Fault>] { Self::inspect_checkpoint(dir) });
    method!([] [] storage::state::State [] [fn old_count_checkpoint(dir: &std::path::Path) -> Result<(), machine::Fault>] { Self::count_checkpoint(dir) });
    method!([] [] storage::state::State [] [fn old_first_dir(root: &std::path::Path) -> std::path::PathBuf] { Self::first_dir(root) });
    method!([] [] storage::state::State [] [fn old_adopt(root: &std::path::Path) -> std::io::Result<()>] { Self::adopt(root) });
    method!([] [] storage::state::State [] [fn old_install(self: &Self, dir: &std::path::Path) -> Result<(), machine::Fault>] { Self::install(self, dir) });
    method!([] [] storage::state::State [] [fn old_summarize(dir: &std::path::Path) -> Result<storage::backup::Summary, machine::Fault>] { Self::summarize(dir) });
    method!([] [] storage::state::State [] [fn old_resolve<'a>(self: &Self, ids: impl std::iter::Iterator<Item = &'a str>) -> Result<Vec<Option<u64>>, machine::Fault>] { Self::resolve(self, ids) });
    method!([] [] storage::state::State [] [fn old_scrub(self: &Self, snapshot: Option<(&std::path::Path, &storage::snapshot::SnapshotManifest)>, pace: &mut storage::Pace<'_>) -> Result<Vec<String>, machine::Fault>] { Self::scrub(self, snapshot, pace) });
    method!([] [] storage::state::State [] [fn old_verify(dir: &std::path::Path) -> Result<storage::state::VerifyReport, storage::OpenError>] { Self::verify(dir) });
    method!([] [] storage::state::State [] [fn old_verify_with(dir: &std::path::Path, others: &[std::path::PathBuf]) -> Result<storage::state::VerifyReport, storage::OpenError>] { Self::verify_with(dir, others) });
    { fn is() where storage::state::State: Send + Sync + Unpin + Clone + std::fmt::Debug {} }
    { fn fields(value: &storage::state::VerifyReport) { if let storage::state::VerifyReport { applied: f0, digest: f1, entries: f2, records: f3, transfers: f4, refused: f5, accounts: f6, ledgers: f7, trial: f8, keys: f9, idempotency_keys: f10, seals: f11, floor: f12, periods: f13, missing: f14, problems: f15, problem_count: f16 } = value { let _: &Option<storage::LogId> = f0; let _: &[u8; 32] = f1; let _: &u64 = f2; let _: &u64 = f3; let _: &u64 = f4; let _: &u64 = f5; let _: &u64 = f6; let _: &u64 = f7; let _: &Vec<storage::backup::LedgerSummary> = f8; let _: &u64 = f9; let _: &u64 = f10; let _: &u64 = f11; let _: &u64 = f12; let _: &u64 = f13; let _: &Vec<String> = f14; let _: &Vec<String> = f15; let _: &u64 = f16; } } }
    method!([] [] storage::state::VerifyReport [] [fn old_is_ok(self: &Self) -> bool] { Self::is_ok(self) });
    method!([] [] storage::state::VerifyReport [] [fn old_summary(self: &Self) -> storage::backup::Summary] { Self::summary(self) });
    { fn is() where storage::state::VerifyReport: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + Default + std::cmp::PartialEq + std::cmp::Eq {} }
}
