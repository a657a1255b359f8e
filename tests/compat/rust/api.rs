// Written by generate.py.

use quorate::*;

#[rustfmt::skip]
fn uses() {
    { use quorate::api::{answer, cluster, faults, kv, ledgers, tokens, transfers}; }
    { use quorate::api::answer::{Created, Existence, Page, SearchPage}; }
    { use quorate::api::cluster::{Formed, Joining, Leader, Member}; }
    { use quorate::api::faults::{Faults, LinkState, NodeProcess, Preset, PresetInfo, ProcessState}; }
    { use quorate::api::kv::{Record, Tag}; }
    { use quorate::api::ledgers::{Account, Balance, Ledger, Limits, Sums, TrialBalance}; }
    { use quorate::api::tokens::{NewToken, Token, Tokens}; }
    { use quorate::api::transfers::{BalancesAfter, BatchFate, StatementLine, Summary}; }
    { fn fields(value: &api::answer::Existence) { if let api::answer::Existence::Created {  } = value {  } } }
    { fn fields(value: &api::answer::Existence) { if let api::answer::Existence::Existed {  } = value {  } } }
    { fn is<'de>(value: api::answer::Existence) -> impl serde::Deserialize<'de> { value } }
    { fn is() where api::answer::Existence: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields<T>(value: &api::answer::Created<T>) { if let api::answer::Created { existence: f0, row: f1 } = value { let _: &api::answer::Existence = f0; let _: &T = f1; } } }
    { fn is<T>(value: api::answer::Created<T>) -> impl Send where T: Send { value } }
    { fn is<T>(value: api::answer::Created<T>) -> impl Sync where T: Sync { value } }
    { fn is<T>(value: api::answer::Created<T>) -> impl Unpin where T: Unpin { value } }
    { fn is<T>(value: api::answer::Created<T>) -> impl std::panic::UnwindSafe where T: std::panic::UnwindSafe { value } }
    { fn is<T>(value: api::answer::Created<T>) -> impl std::panic::RefUnwindSafe where T: std::panic::RefUnwindSafe { value } }
    { fn is<T: Clone>(value: api::answer::Created<T>) -> impl Clone { value } }
    { fn is<T: std::fmt::Debug>(value: api::answer::Created<T>) -> impl std::fmt::Debug { value } }
    { fn is<T>(value: api::answer::Created<T>) -> impl serde::Serialize where T: serde::Serialize { value } }
    { fn is<'de, T>(value: api::answer::Created<T>) -> impl serde::Deserialize<'de> where T: serde::Deserialize<'de> { value } }
    { fn is<T: ::utoipa::ToSchema>(value: api::answer::Created<T>) -> impl ::utoipa::PartialSchema { value } }
    { fn is<T: ::utoipa::ToSchema>(value: api::answer::Created<T>) -> impl ::utoipa::ToSchema { value } }
    { fn fields<T>(value: &api::answer::Page<T>) { if let api::answer::Page { data: f0, has_more: f1, next_cursor: f2, index: f3 } = value { let _: &Vec<T> = f0; let _: &bool = f1; let _: &Option<String> = f2; let _: &u64 = f3; } } }
    { fn is<T>(value: api::answer::Page<T>) -> impl Send where T: Send { value } }
    { fn is<T>(value: api::answer::Page<T>) -> impl Sync where T: Sync { value } }
    { fn is<T>(value: api::answer::Page<T>) -> impl Unpin where T: Unpin { value } }
    { fn is<T>(value: api::answer::Page<T>) -> impl std::panic::UnwindSafe where T: std::panic::UnwindSafe { value } }
    { fn is<T>(value: api::answer::Page<T>) -> impl std::panic::RefUnwindSafe where T: std::panic::RefUnwindSafe { value } }
    { fn is<T: Clone>(value: api::answer::Page<T>) -> impl Clone { value } }
    { fn is<T: std::fmt::Debug>(value: api::answer::Page<T>) -> impl std::fmt::Debug { value } }
    { fn is<T>(value: api::answer::Page<T>) -> impl serde::Serialize where T: serde::Serialize { value } }
    { fn is<'de, T>(value: api::answer::Page<T>) -> impl serde::Deserialize<'de> where T: serde::Deserialize<'de> { value } }
    { fn is<T: ::utoipa::ToSchema>(value: api::answer::Page<T>) -> impl ::utoipa::PartialSchema { value } }
    { fn is<T: ::utoipa::ToSchema>(value: api::answer::Page<T>) -> impl ::utoipa::ToSchema { value } }
    { fn fields<T>(value: &api::answer::SearchPage<T>) { if let api::answer::SearchPage { page: f0, complete_from: f1 } = value { let _: &api::answer::Page<T> = f0; let _: &Option<String> = f1; } } }
    { fn is<T>(value: api::answer::SearchPage<T>) -> impl Send where T: Send { value } }
    { fn is<T>(value: api::answer::SearchPage<T>) -> impl Sync where T: Sync { value } }
    { fn is<T>(value: api::answer::SearchPage<T>) -> impl Unpin where T: Unpin { value } }
    { fn is<T>(value: api::answer::SearchPage<T>) -> impl std::panic::UnwindSafe where T: std::panic::UnwindSafe { value } }
    { fn is<T>(value: api::answer::SearchPage<T>) -> impl std::panic::RefUnwindSafe where T: std::panic::RefUnwindSafe { value } }
    { fn is<T: Clone>(value: api::answer::SearchPage<T>) -> impl Clone { value } }
    { fn is<T: std::fmt::Debug>(value: api::answer::SearchPage<T>) -> impl std::fmt::Debug { value } }
    { fn is<T>(value: api::answer::SearchPage<T>) -> impl serde::Serialize where T: serde::Serialize { value } }
    { fn is<'de, T>(value: api::answer::SearchPage<T>) -> impl serde::Deserialize<'de> where T: serde::Deserialize<'de> { value } }
    { fn is<T: ::utoipa::ToSchema>(value: api::answer::SearchPage<T>) -> impl ::utoipa::PartialSchema { value } }
    { fn is<T: ::utoipa::ToSchema>(value: api::answer::SearchPage<T>) -> impl ::utoipa::ToSchema { value } }
    { fn fields(value: &api::cluster::Leader) { if let api::cluster::Leader { id: f0, client_url: f1 } = value { let _: &u64 = f0; let _: &String = f1; } } }
    { fn is<'de>(value: api::cluster::Leader) -> impl serde::Deserialize<'de> { value } }
    { fn is() where api::cluster::Leader: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + serde::Serialize {} }
    { fn fields(value: &api::cluster::Member) { if let api::cluster::Member { id: f0, role: f1, peer_addr: f2, client_url: f3, matched_index: f4, lag_entries: f5, last_ack_ms: f6, snapshot_percent: f7 } = value { let _: &u64 = f0; let _: &String = f1; let _: &String = f2; let _: &String = f3; let _: &Option<u64> = f4; let _: &Option<u64> = f5; let _: &Option<u64> = f6; let _: &Option<u64> = f7; } } }
    { fn is<'de>(value: api::cluster::Member) -> impl serde::Deserialize<'de> { value } }
    { fn is() where api::cluster::Member: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + serde::Serialize {} }
    { fn fields(value: &api::cluster::Formed) { if let api::cluster::Formed::Now {  } = value {  } } }
    { fn fields(value: &api::cluster::Formed) { if let api::cluster::Formed::Before {  } = value {  } } }
    { fn is<'de>(value: api::cluster::Formed) -> impl serde::Deserialize<'de> { value } }
    { fn is() where api::cluster::Formed: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &api::cluster::Joining) { if let api::cluster::Joining { hosts: f0, peer_addr: f1, client_url: f2, waits_for: f3 } = value { let _: &Vec<String> = f0; let _: &String = f1; let _: &String = f2; let _: &String = f3; } } }
    { fn is<'de>(value: api::cluster::Joining) -> impl serde::Deserialize<'de> { value } }
    { fn is() where api::cluster::Joining: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &api::faults::Faults) { if let api::faults::Faults { links: f0, nodes: f1, preset: f2, presets: f3 } = value { let _: &Vec<api::faults::LinkState> = f0; let _: &Vec<api::faults::NodeProcess> = f1; let _: &Option<api::faults::Preset> = f2; let _: &Vec<api::faults::PresetInfo> = f3; } } }
    { fn is<'de>(value: api::faults::Faults) -> impl serde::Deserialize<'de> { value } }
    { fn is() where api::faults::Faults: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &api::faults::LinkState) { if let api::faults::LinkState { nodes: f0, delay_ms: f1, cut: f2 } = value { let _: &[u64; 2] = f0; let _: &u32 = f1; let _: &bool = f2; } } }
    { fn is<'de>(value: api::faults::LinkState) -> impl serde::Deserialize<'de> { value } }
    { fn is() where api::faults::LinkState: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &api::faults::NodeProcess) { if let api::faults::NodeProcess { id: f0, state: f1, process: f2 } = value { let _: &u64 = f0; let _: &api::faults::ProcessState = f1; let _: &Option<u32> = f2; } } }
    { fn is<'de>(value: api::faults::NodeProcess) -> impl serde::Deserialize<'de> { value } }
    { fn is() where api::faults::NodeProcess: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &api::faults::ProcessState) { if let api::faults::ProcessState::Running {  } = value {  } } }
    { fn fields(value: &api::faults::ProcessState) { if let api::faults::ProcessState::Paused {  } = value {  } } }
    { fn fields(value: &api::faults::ProcessState) { if let api::faults::ProcessState::Stopped {  } = value {  } } }
    { fn is<'de>(value: api::faults::ProcessState) -> impl serde::Deserialize<'de> { value } }
    { fn is() where api::faults::ProcessState: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &api::faults::Preset) { if let api::faults::Preset::IsolatedLeader {  } = value {  } } }
    { fn fields(value: &api::faults::Preset) { if let api::faults::Preset::SlowReplica {  } = value {  } } }
    { fn fields(value: &api::faults::Preset) { if let api::faults::Preset::ThreeRegions {  } = value {  } } }
    let _: [api::faults::Preset; 3] = <api::faults::Preset>::ALL;
    let _: &'static [&'static str] = <api::faults::Preset>::NAMES;
    method!([] [] api::faults::Preset [] [fn old_parse(name: &str) -> Option<api::faults::Preset>] { Self::parse(name) });
    method!([] [] api::faults::Preset [] [fn old_info(self: Self) -> api::faults::PresetInfo] { Self::info(self) });
    { fn is<'de>(value: api::faults::Preset) -> impl serde::Deserialize<'de> { value } }
    { fn is() where api::faults::Preset: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &api::faults::PresetInfo) { if let api::faults::PresetInfo { name: f0, description: f1 } = value { let _: &api::faults::Preset = f0; let _: &String = f1; } } }
    { fn is<'de>(value: api::faults::PresetInfo) -> impl serde::Deserialize<'de> { value } }
    { fn is() where api::faults::PresetInfo: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &api::kv::Tag) { if let api::kv::Tag { .. } = value {  } } }
    { fn is<'de>(value: api::kv::Tag) -> impl serde::Deserialize<'de> { value } }
    { fn is() where api::kv::Tag: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize + std::str::FromStr + std::fmt::Display {} }
    { fn fields(value: &api::kv::Record) { if let api::kv::Record { key: f0, create_index: f1, mod_index: f2, version: f3, .. } = value { let _: &String = f0; let _: &api::kv::Tag = f1; let _: &api::kv::Tag = f2; let _: &u64 = f3; } } }
    method!([] [] api::kv::Record [] [fn old_create_revision(self: &Self) -> u64] { Self::create_revision(self) });
    method!([] [] api::kv::Record [] [fn old_bytes(self: &Self) -> Option<::bytes::Bytes>] { Self::bytes(self) });
    { fn is<'de>(value: api::kv::Record) -> impl serde::Deserialize<'de> { value } }
    { fn is(value: api::kv::Record) -> impl std::convert::From<machine::KvRow> { value } }
    { fn is() where api::kv::Record: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + serde::Serialize {} }
    { fn fields(value: &api::ledgers::Sums) { if let api::ledgers::Sums { debits_posted: f0, credits_posted: f1 } = value { let _: &u128 = f0; let _: &u128 = f1; } } }
    { fn is<'de>(value: api::ledgers::Sums) -> impl serde::Deserialize<'de> { value } }
    { fn is(value: api::ledgers::Sums) -> impl std::convert::From<machine::Balance> { value } }
    { fn is() where api::ledgers::Sums: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + Default + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &api::ledgers::Ledger) { if let api::ledgers::Ledger { id: f0, asset: f1, scale: f2, totals: f3, created_at: f4, created_index: f5 } = value { let _: &String = f0; let _: &String = f1; let _: &u8 = f2; let _: &api::ledgers::Sums = f3; let _: &String = f4; let _: &u64 = f5; } } }
    { fn is<'de>(value: api::ledgers::Ledger) -> impl serde::Deserialize<'de> { value } }
    { fn is(value: api::ledgers::Ledger) -> impl std::convert::From<raft::LedgerRow> { value } }
    { fn is() where api::ledgers::Ledger: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + serde::Serialize {} }
    { fn fields(value: &api::ledgers::TrialBalance) { if let api::ledgers::TrialBalance { ledger: f0, asset: f1, scale: f2, accounts: f3, totals: f4, summed: f5, balanced: f6 } = value { let _: &String = f0; let _: &String = f1; let _: &u8 = f2; let _: &u64 = f3; let _: &api::ledgers::Sums = f4; let _: &api::ledgers::Sums = f5; let _: &bool = f6; } } }
    { fn is<'de>(value: api::ledgers::TrialBalance) -> impl serde::Deserialize<'de> { value } }
    { fn is(value: api::ledgers::TrialBalance) -> impl std::convert::From<raft::TrialBalance> { value } }
    { fn is() where api::ledgers::TrialBalance: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + serde::Serialize {} }
    { fn fields(value: &api::ledgers::Limits) { if let api::ledgers::Limits { debits_must_not_exceed_credits: f0, credits_must_not_exceed_debits: f1 } = value { let _: &bool = f0; let _: &bool = f1; } } }
    { fn is<'de>(value: api::ledgers::Limits) -> impl serde::Deserialize<'de> { value } }
    { fn is() where api::ledgers::Limits: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + Default + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &api::ledgers::Account) { if let api::ledgers::Account { id: f0, ledger: f1, code: f2, normal_side: f3, limits: f4, balance: f5, created_at: f6, created_index: f7 } = value { let _: &String = f0; let _: &String = f1; let _: &u32 = f2; let _: &String = f3; let _: &api::ledgers::Limits = f4; let _: &api::ledgers::Balance = f5; let _: &String = f6; let _: &u64 = f7; } } }
    { fn is<'de>(value: api::ledgers::Account) -> impl serde::Deserialize<'de> { value } }
    { fn is() where api::ledgers::Account: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + serde::Serialize {} }
    { fn fields(value: &api::ledgers::Balance) { if let api::ledgers::Balance { sums: f0, balance: f1, display: f2, asset: f3 } = value { let _: &api::ledgers::Sums = f0; let _: &String = f1; let _: &String = f2; let _: &String = f3; } } }
    { fn is<'de>(value: api::ledgers::Balance) -> impl serde::Deserialize<'de> { value } }
    { fn is() where api::ledgers::Balance: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + serde::Serialize {} }
    { fn fields(value: &api::tokens::Token) { if let api::tokens::Token { name: f0, scopes: f1, created_at: f2, expires_at: f3 } = value { let _: &String = f0; let _: &Vec<String> = f1; let _: &String = f2; let _: &Option<String> = f3; } } }
    { fn is<'de>(value: api::tokens::Token) -> impl serde::Deserialize<'de> { value } }
    { fn is() where api::tokens::Token: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + serde::Serialize {} }
    { fn fields(value: &api::tokens::Tokens) { if let api::tokens::Tokens { tokens: f0 } = value { let _: &Vec<api::tokens::Token> = f0; } } }
    { fn is<'de>(value: api::tokens::Tokens) -> impl serde::Deserialize<'de> { value } }
    { fn is() where api::tokens::Tokens: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + serde::Serialize {} }
    { fn fields(value: &api::tokens::NewToken) { if let api::tokens::NewToken { about: f0, secret: f1 } = value { let _: &api::tokens::Token = f0; let _: &String = f1; } } }
    { fn is<'de>(value: api::tokens::NewToken) -> impl serde::Deserialize<'de> { value } }
    { fn is() where api::tokens::NewToken: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + serde::Serialize {} }
    { fn fields(value: &api::transfers::BalancesAfter) { if let api::transfers::BalancesAfter { debit: f0, credit: f1 } = value { let _: &api::ledgers::Sums = f0; let _: &api::ledgers::Sums = f1; } } }
    { fn is<'de>(value: api::transfers::BalancesAfter) -> impl serde::Deserialize<'de> { value } }
    { fn is() where api::transfers::BalancesAfter: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + Default + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &api::transfers::StatementLine) { if let api::transfers::StatementLine { kind: f0, time: f1, date: f2, id: f3, other_account: f4, debit: f5, credit: f6, balance: f7, asset: f8, metadata: f9, is_final: f10 } = value { let _: &String = f0; let _: &Option<String> = f1; let _: &Option<String> = f2; let _: &Option<String> = f3; let _: &Option<String> = f4; let _: &Option<String> = f5; let _: &Option<String> = f6; let _: &String = f7; let _: &String = f8; let _: &Option<std::collections::BTreeMap<String, String>> = f9; let _: &Option<bool> = f10; } } }
    let _: [&str; 11] = <api::transfers::StatementLine>::NAMES;
    { fn is<'de>(value: api::transfers::StatementLine) -> impl serde::Deserialize<'de> { value } }
    { fn is() where api::transfers::StatementLine: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &api::transfers::Summary) { if let api::transfers::Summary { created: f0, exists: f1, refused: f2 } = value { let _: &u64 = f0; let _: &u64 = f1; let _: &u64 = f2; } } }
    { fn is<'de>(value: api::transfers::Summary) -> impl serde::Deserialize<'de> { value } }
    { fn is() where api::transfers::Summary: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + Default + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &api::transfers::BatchFate) { if let api::transfers::BatchFate::Created {  } = value {  } } }
    { fn fields(value: &api::transfers::BatchFate) { if let api::transfers::BatchFate::Exists {  } = value {  } } }
    { fn fields(value: &api::transfers::BatchFate) { if let api::transfers::BatchFate::Refused {  } = value {  } } }
    { fn is<'de>(value: api::transfers::BatchFate) -> impl serde::Deserialize<'de> { value } }
    { fn is() where api::transfers::BatchFate: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
}
