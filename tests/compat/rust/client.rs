// Written by generate.py.

use quorate::*;

#[rustfmt::skip]
fn uses() {
    { use quorate::client::{Answer, Ask, Client, Content, Error, Key, Level, Options, Page, Pool, Problem, Read, Rejection, Repeat, SendError, Session, Unavailable, Unknown, Written, answer, ask, authority, cluster, error, events, kv, ledgers, lock, members, refuse_password, request, save, session, transfers, url}; }
    { use quorate::client::answer::{Answer, Created, Error, Existence, Page, Problem, Read, Rejection, SearchPage, Unavailable, Unknown, Written}; }
    { use quorate::client::cluster::{Formation, Formed, Leader, Member, MembersChanged, Moved, NewMember, Terms, View, add_ask, add_replica_ask, demote_ask, init_ask, move_ask, move_member_ask, promote_ask, remove_ask, replace_ask, upgrade_ask, view_ask}; }
    { use quorate::client::events::{Event, Events}; }
    { use quorate::client::kv::{Condition, Delete, Deleted, Put, Record, Stored, Tag, Value, path}; }
    { use quorate::client::ledgers::{Account, AccountFilter, Balance, BalancesAfter, Batch, BatchFate, BatchResult, BatchResults, Change, DescribedAccount, Hold, Ledger, Limits, Moment, NewAccount, NewDescribedAccount, NewLedger, NewStep, NewTransaction, NewTransfer, Order, POSTINGS_MAX, PastAccount, Pending, Posting, Range, StatementLine, StepKind, Summary, Sums, Taken, Transaction, Transfer, TransferFilter, TrialBalance}; }
    { use quorate::client::lock::{Lock}; }
    { use quorate::client::request::{Ask, IDEMPOTENCY_KEY, Key, Repeat, new_key}; }
    { use quorate::client::save::{Download, backup_ask}; }
    { use quorate::client::session::{SESSION_HEADER, Session}; }
    { use quorate::client::ask::{Ask, IDEMPOTENCY_KEY, Key, Repeat, new_key}; }
    { use quorate::client::error::{Answer, Created, Error, Existence, Page, Problem, Read, Rejection, SearchPage, Unavailable, Unknown, Written}; }
    { use quorate::client::members::{Formation, Formed, Leader, Member, MembersChanged, Moved, NewMember, Terms, View, add_ask, add_replica_ask, demote_ask, init_ask, move_ask, move_member_ask, promote_ask, remove_ask, replace_ask, upgrade_ask, view_ask}; }
    { use quorate::client::transfers::{Account, AccountFilter, Balance, BalancesAfter, Batch, BatchFate, BatchResult, BatchResults, Change, DescribedAccount, Hold, Ledger, Limits, Moment, NewAccount, NewDescribedAccount, NewLedger, NewStep, NewTransaction, NewTransfer, Order, POSTINGS_MAX, PastAccount, Pending, Posting, Range, StatementLine, StepKind, Summary, Sums, Taken, Transaction, Transfer, TransferFilter, TrialBalance}; }
    { fn fields(value: &client::Answer) { if let client::Answer { status: f0, headers: f1, body: f2, asked: f3, attempts: f4 } = value { let _: &::http::StatusCode = f0; let _: &::http::HeaderMap = f1; let _: &::bytes::Bytes = f2; let _: &String = f3; let _: &u32 = f4; } } }
    method!([] [] client::Answer [] [fn old_header(self: &Self, name: &str) -> Option<&str>] { Self::header(self, name) });
    method!([] [] client::Answer [] [fn old_json(self: &Self) -> ::serde_json::Value] { Self::json(self) });
    method!([] [] client::Answer [] [fn old_text(self: &Self) -> String] { Self::text(self) });
    method!([] [] client::Answer [] [fn old_index(self: &Self) -> Option<u64>] { Self::index(self) });
    method!([] [] client::Answer [] [fn old_is_replayed(self: &Self) -> bool] { Self::is_replayed(self) });
    { fn is() where client::Answer: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug {} }
    { fn fields(value: &client::Error) { if let client::Error::Rejection { 0: f0 } = value { let _: &Box<client::Rejection> = f0; } } }
    { fn fields(value: &client::Error) { if let client::Error::Unavailable { 0: f0 } = value { let _: &Box<client::Unavailable> = f0; } } }
    { fn fields(value: &client::Error) { if let client::Error::Unknown { 0: f0 } = value { let _: &Box<client::Unknown> = f0; } } }
    { fn fields(value: &client::Error) { if let client::Error::Protocol { 0: f0 } = value { let _: &String = f0; } } }
    { fn fields(value: &client::Error) { if let client::Error::Invalid { 0: f0 } = value { let _: &String = f0; } } }
    method!([] [] client::Error [] [fn old_is_certain(self: &Self) -> bool] { Self::is_certain(self) });
    method!([] [] client::Error [] [fn old_problem(self: &Self) -> Option<&client::Problem>] { Self::problem(self) });
    method!([] [] client::Error [] [fn old_code(self: &Self) -> Option<&str>] { Self::code(self) });
    { fn is() where client::Error: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::error::Error + std::fmt::Display {} }
    { fn fields(value: &client::Problem) { if let client::Problem { status: f0, code: f1, detail: f2, outcome: f3, retryable: f4, request_id: f5, errors: f6, index: f7, check: f8, extra: f9 } = value { let _: &u16 = f0; let _: &String = f1; let _: &String = f2; let _: &String = f3; let _: &bool = f4; let _: &String = f5; let _: &Vec<::serde_json::Value> = f6; let _: &Option<u64> = f7; let _: &Option<String> = f8; let _: &::serde_json::Map<String, ::serde_json::Value> = f9; } } }
    { fn is<'de>(value: client::Problem) -> impl serde::Deserialize<'de> { value } }
    { fn is() where client::Problem: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + Default + std::fmt::Display {} }
    { fn fields<T>(value: &client::Read<T>) { if let client::Read { value: f0, index: f1, staleness: f2, requested: f3, effective: f4, served_by: f5 } = value { let _: &T = f0; let _: &u64 = f1; let _: &Option<String> = f2; let _: &Option<String> = f3; let _: &Option<String> = f4; let _: &Option<u64> = f5; } } }
    { fn is<T>(value: client::Read<T>) -> impl Send where T: Send { value } }
    { fn is<T>(value: client::Read<T>) -> impl Sync where T: Sync { value } }
    { fn is<T>(value: client::Read<T>) -> impl Unpin where T: Unpin { value } }
    { fn is<T>(value: client::Read<T>) -> impl std::panic::UnwindSafe where T: std::panic::UnwindSafe { value } }
    { fn is<T>(value: client::Read<T>) -> impl std::panic::RefUnwindSafe where T: std::panic::RefUnwindSafe { value } }
    { fn is<T: Clone>(value: client::Read<T>) -> impl Clone { value } }
    { fn is<T: std::fmt::Debug>(value: client::Read<T>) -> impl std::fmt::Debug { value } }
    { fn fields(value: &client::Rejection) { if let client::Rejection { problem: f0, attempts: f1 } = value { let _: &client::Problem = f0; let _: &u32 = f1; } } }
    { fn is() where client::Rejection: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::error::Error + std::fmt::Display {} }
    { fn fields(value: &client::Unavailable) { if let client::Unavailable { why: f0, problem: f1, attempts: f2 } = value { let _: &String = f0; let _: &Option<client::Problem> = f1; let _: &u32 = f2; } } }
    { fn is() where client::Unavailable: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::error::Error + std::fmt::Display {} }
    { fn fields(value: &client::Unknown) { if let client::Unknown { why: f0, idempotency_key: f1, check: f2, attempts: f3 } = value { let _: &String = f0; let _: &Option<String> = f1; let _: &Option<String> = f2; let _: &u32 = f3; } } }
    { fn is() where client::Unknown: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::error::Error + std::fmt::Display {} }
    { fn fields<T>(value: &client::Written<T>) { if let client::Written { value: f0, index: f1, replayed: f2, attempts: f3 } = value { let _: &T = f0; let _: &u64 = f1; let _: &bool = f2; let _: &u32 = f3; } } }
    method!([<T>] [<T>] client::Written<api::answer::Created<T>> [] [fn old_is_new(self: &Self) -> bool] { Self::is_new(self) });
    { fn is<T>(value: client::Written<T>) -> impl Send where T: Send { value } }
    { fn is<T>(value: client::Written<T>) -> impl Sync where T: Sync { value } }
    { fn is<T>(value: client::Written<T>) -> impl Unpin where T: Unpin { value } }
    { fn is<T>(value: client::Written<T>) -> impl std::panic::UnwindSafe where T: std::panic::UnwindSafe { value } }
    { fn is<T>(value: client::Written<T>) -> impl std::panic::RefUnwindSafe where T: std::panic::RefUnwindSafe { value } }
    { fn is<T: Clone>(value: client::Written<T>) -> impl Clone { value } }
    { fn is<T: std::fmt::Debug>(value: client::Written<T>) -> impl std::fmt::Debug { value } }
    { fn fields(value: &client::Content) { if let client::Content::Whole { 0: f0 } = value { let _: &::bytes::Bytes = f0; } } }
    { fn fields(value: &client::Content) { if let client::Content::Stream { 0: f0 } = value { let _: &hyper::body::Incoming = f0; } } }
    { fn is() where client::Content: Send + Sync + Unpin + std::fmt::Debug {} }
    { fn fields(value: &client::Pool) { if let client::Pool { .. } = value {  } } }
    method!([] [] client::Pool [] [fn old_new(connector: Option<tls::Connector>) -> client::Pool] { Self::new(connector) });
    method!([] [] client::Pool [] [async fn old_send(self: &Self, address: &str, request: ::http::Request<::http_body_util::Full<::bytes::Bytes>>, deadline: std::time::Instant) -> Result<::http::Response<::bytes::Bytes>, client::SendError>] { Self::send(self, address, request, deadline).await });
    method!([] [] client::Pool [] [async fn old_begin(self: &Self, address: &str, request: ::http::Request<::http_body_util::Full<::bytes::Bytes>>, deadline: std::time::Instant, streams: bool) -> Result<::http::Response<client::Content>, client::SendError>] { Self::begin(self, address, request, deadline, streams).await });
    { fn is() where client::Pool: Send + Sync + Unpin + std::fmt::Debug + Default {} }
    { fn fields(value: &client::SendError) { if let client::SendError::NotSent { 0: f0 } = value { let _: &String = f0; } } }
    { fn fields(value: &client::SendError) { if let client::SendError::NoAnswer { 0: f0 } = value { let _: &String = f0; } } }
    { fn is() where client::SendError: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::error::Error + std::fmt::Display {} }
    { fn old_authority(base_url: &str) -> Result<String, String> { client::authority(base_url) } }
    { fn old_refuse_password(text: &str) -> Result<(), String> { client::refuse_password(text) } }
    { fn old_url(address: &str) -> String { client::url(address) } }
    { fn fields(value: &client::Ask) { if let client::Ask { .. } = value {  } } }
    method!([] [] client::Ask [] [fn old_get(target: impl std::convert::Into<String>) -> client::Ask] { Self::get(target) });
    method!([] [] client::Ask [] [fn old_read(target: impl std::convert::Into<String>, level: client::Level) -> client::Ask] { Self::read(target, level) });
    method!([] [] client::Ask [] [fn old_post(target: impl std::convert::Into<String>, body: &impl serde::Serialize, repeat: client::Repeat) -> client::Ask] { Self::post(target, body, repeat) });
    method!([] [] client::Ask [] [fn old_patch(target: impl std::convert::Into<String>, body: &impl serde::Serialize, repeat: client::Repeat) -> client::Ask] { Self::patch(target, body, repeat) });
    method!([] [] client::Ask [] [fn old_put(target: impl std::convert::Into<String>, body: ::bytes::Bytes, repeat: client::Repeat) -> client::Ask] { Self::put(target, body, repeat) });
    method!([] [] client::Ask [] [fn old_delete(target: impl std::convert::Into<String>, repeat: client::Repeat) -> client::Ask] { Self::delete(target, repeat) });
    method!([] [] client::Ask [] [fn old_header(self: Self, name: &'static str, value: impl std::convert::Into<String>) -> client::Ask] { Self::header(self, name, value) });
    method!([] [] client::Ask [] [fn old_param(self: Self, name: &str, value: Option<&str>) -> client::Ask] { Self::param(self, name, value) });
    method!([] [] client::Ask [] [fn old_metadata(self: Self, pairs: &std::collections::BTreeMap<String, String>) -> client::Ask] { Self::metadata(self, pairs) });
    method!([] [] client::Ask [] [fn old_repeat(self: &Self) -> &client::Repeat] { Self::repeat(self) });
    method!([] [] client::Ask [] [fn old_is_read(self: &Self) -> bool] { Self::is_read(self) });
    method!([] [] client::Ask [] [fn old_curl(self: &Self, address: &str) -> String] { Self::curl(self, address) });
    { fn is() where client::Ask: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug {} }
    { fn fields(value: &client::Key) { if let client::Key::Given { 0: f0 } = value { let _: &String = f0; } } }
    { fn fields(value: &client::Key) { if let client::Key::Made { 0: f0 } = value { let _: &String = f0; } } }
    method!([] [] client::Key [] [fn old_make() -> client::Key] { Self::make() });
    method!([] [] client::Key [] [fn old_text(self: &Self) -> &str] { Self::text(self) });
    { fn is() where client::Key: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &client::Repeat) { if let client::Repeat::Read {  } = value {  } } }
    { fn fields(value: &client::Repeat) { if let client::Repeat::ById {  } = value {  } } }
    { fn fields(value: &client::Repeat) { if let client::Repeat::ByKey { 0: f0 } = value { let _: &client::Key = f0; } } }
    { fn fields(value: &client::Repeat) { if let client::Repeat::Never {  } = value {  } } }
    { fn is() where client::Repeat: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &client::Session) { if let client::Session { cluster: f0, epoch: f1, index: f2 } = value { let _: &u32 = f0; let _: &u64 = f1; let _: &u64 = f2; } } }
    { fn is() where client::Session: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + std::fmt::Display + std::str::FromStr {} }
    { fn fields(value: &client::Level) { if let client::Level::Leader {  } = value {  } } }
    { fn fields(value: &client::Level) { if let client::Level::Lease {  } = value {  } } }
    { fn fields(value: &client::Level) { if let client::Level::Follower {  } = value {  } } }
    method!([] [] client::Level [] [fn old_name(self: Self) -> &'static str] { Self::name(self) });
    { fn is() where client::Level: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + Default + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &client::Options) { if let client::Options { timeout: f0, attempt: f1, pause_first: f2, pause_max: f3, level: f4, follow_leader: f5, keys: f6 } = value { let _: &std::time::Duration = f0; let _: &std::time::Duration = f1; let _: &std::time::Duration = f2; let _: &std::time::Duration = f3; let _: &client::Level = f4; let _: &bool = f5; let _: &bool = f6; } } }
    { fn is() where client::Options: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + Default {} }
    { fn fields(value: &client::Client) { if let client::Client { .. } = value {  } } }
    method!([] [] client::Client [] [async fn old_ask(self: &Self, ask: &client::Ask) -> Result<client::Answer, client::Error>] { Self::ask(self, ask).await });
    method!([] [] client::Client [] [async fn old_ask_one(self: &Self, address: &str, ask: &client::Ask) -> Result<client::Answer, client::SendError>] { Self::ask_one(self, address, ask).await });
    method!([] [] client::Client [] [async fn old_init(self: &Self, members: &[client::cluster::NewMember]) -> Result<client::Written<client::cluster::Formation>, client::Error>] { Self::init(self, members).await });
    method!([] [] client::Client [] [async fn old_view(self: &Self) -> Result<client::Read<client::cluster::View>, client::Error>] { Self::view(self).await });
    method!([] [] client::Client [] [async fn old_move_leader(self: &Self, to: Option<u64>) -> Result<client::Written<client::cluster::Moved>, client::Error>] { Self::move_leader(self, to).await });
    method!([] [] client::Client [] [async fn old_add_member(self: &Self, member: &client::cluster::NewMember) -> Result<client::Written<client::cluster::MembersChanged>, client::Error>] { Self::add_member(self, member).await });
    method!([] [] client::Client [] [async fn old_add_replica(self: &Self, member: &client::cluster::NewMember) -> Result<client::Written<client::cluster::MembersChanged>, client::Error>] { Self::add_replica(self, member).await });
    method!([] [] client::Client [] [async fn old_move_member(self: &Self, member: &client::cluster::NewMember) -> Result<client::Written<client::cluster::MembersChanged>, client::Error>] { Self::move_member(self, member).await });
    method!([] [] client::Client [] [async fn old_promote_member(self: &Self, id: u64, terms: client::cluster::Terms) -> Result<client::Written<client::cluster::MembersChanged>, client::Error>] { Self::promote_member(self, id, terms).await });
    method!([] [] client::Client [] [async fn old_demote_member(self: &Self, id: u64, force: bool) -> Result<client::Written<client::cluster::MembersChanged>, client::Error>] { Self::demote_member(self, id, force).await });
    method!([] [] client::Client [] [async fn old_remove_member(self: &Self, id: u64, force: bool) -> Result<client::Written<client::cluster::MembersChanged>, client::Error>] { Self::remove_member(self, id, force).await });
    method!([] [] client::Client [] [async fn old_replace_member(self: &Self, old: u64, by: u64, terms: client::cluster::Terms) -> Result<client::Written<client::cluster::MembersChanged>, client::Error>] { Self::replace_member(self, old, by, terms).await });
    method!([] [] client::Client [] [fn old_watch(self: &Self, prefix: &str, since: Option<&str>) -> client::events::Events] { Self::watch(self, prefix, since) });
    method!([] [] client::Client [] [fn old_feed(self: &Self, ledger: Option<&str>, since: Option<&str>) -> client::events::Events] { Self::feed(self, ledger, since) });
    method!([] [] client::Client [] [async fn old_get(self: &Self, key: &str) -> Result<Option<client::Read<client::kv::Value>>, client::Error>] { Self::get(self, key).await });
    method!([] [] client::Client [] [async fn old_put(self: &Self, put: &client::kv::Put) -> Result<client::Written<client::kv::Stored>, client::Error>] { Self::put(self, put).await });
    method!([] [] client::Client [] [async fn old_put_for(self: &Self, put: &client::kv::Put, ttl: std::time::Duration) -> Result<client::Written<client::kv::Stored>, client::Error>] { Self::put_for(self, put, ttl).await });
    method!([] [] client::Client [] [async fn old_delete(self: &Self, delete: &client::kv::Delete) -> Result<client::Written<client::kv::Deleted>, client::Error>] { Self::delete(self, delete).await });
    method!([] [] client::Client [] [async fn old_keys(self: &Self, prefix: &str, range: &client::ledgers::Range) -> Result<client::Read<api::answer::Page<api::kv::Record>>, client::Error>] { Self::keys(self, prefix, range).await });
    method!([] [] client::Client [] [async fn old_create_ledger(self: &Self, new: &client::ledgers::NewLedger) -> Result<client::Written<api::answer::Created<api::ledgers::Ledger>>, client::Error>] { Self::create_ledger(self, new).await });
    method!([] [] client::Client [] [async fn old_ledger(self: &Self, id: &str) -> Result<Option<client::Read<api::ledgers::Ledger>>, client::Error>] { Self::ledger(self, id).await });
    method!([] [] client::Client [] [async fn old_ledgers(self: &Self, range: &client::ledgers::Range) -> Result<client::Read<api::answer::Page<api::ledgers::Ledger>>, client::Error>] { Self::ledgers(self, range).await });
    method!([] [] client::Client [] [async fn old_trial_balance(self: &Self, ledger: &str) -> Result<Option<client::Read<api::ledgers::TrialBalance>>, client::Error>] { Self::trial_balance(self, ledger).await });
    method!([] [] client::Client [] [async fn old_create_account(self: &Self, new: &client::ledgers::NewAccount) -> Result<client::Written<api::answer::Created<api::ledgers::Account>>, client::Error>] { Self::create_account(self, new).await });
    method!([] [] client::Client [] [async fn old_create_described_account(self: &Self, new: &client::ledgers::NewDescribedAccount) -> Result<client::Written<api::answer::Created<client::ledgers::DescribedAccount>>, client::Error>] { Self::create_described_account(self, new).await });
    method!([] [] client::Client [] [async fn old_described_account(self: &Self, id: &str) -> Result<Option<client::Read<client::ledgers::DescribedAccount>>, client::Error>] { Self::described_account(self, id).await });
    method!([] [] client::Client [] [async fn old_accounts_with(self: &Self, metadata: &std::collections::BTreeMap<String, String>, range: &client::ledgers::Range) -> Result<client::Read<api::answer::Page<client::ledgers::DescribedAccount>>, client::Error>] { Self::accounts_with(self, metadata, range).await });
    method!([] [] client::Client [] [async fn old_change_account(self: &Self, id: &str, change: &client::ledgers::Change) -> Result<client::Written<client::ledgers::DescribedAccount>, client::Error>] { Self::change_account(self, id, change).await });
    method!([] [] client::Client [] [async fn old_change_transfer(self: &Self, id: &str, change: &client::ledgers::Change) -> Result<client::Written<client::ledgers::Transfer>, client::Error>] { Self::change_transfer(self, id, change).await });
    method!([] [] client::Client [] [async fn old_account(self: &Self, id: &str) -> Result<Option<client::Read<api::ledgers::Account>>, client::Error>] { Self::account(self, id).await });
    method!([] [] client::Client [] [async fn old_account_at(self: &Self, id: &str, moment: &client::ledgers::Moment) -> Result<Option<client::Read<client::ledgers::PastAccount>>, client::Error>] { Self::account_at(self, id, moment).await });
    method!([] [] client::Client [] [async fn old_accounts(self: &Self, filter: &client::ledgers::AccountFilter, range: &client::ledgers::Range) -> Result<client::Read<api::answer::Page<api::ledgers::Account>>, client::Error>] { Self::accounts(self, filter, range).await });
    method!([] [] client::Client [] [async fn old_accounts_at(self: &Self, filter: &client::ledgers::AccountFilter, moment: &client::ledgers::Moment, range: &client::ledgers::Range) -> Result<client::Read<api::answer::Page<client::ledgers::PastAccount>>, client::Error>] { Self::accounts_at(self, filter, moment, range).await });
    method!([] [] client::Client [] [async fn old_statement(self: &Self, account: &str, from: Option<&str>, to: Option<&str>, range: &client::ledgers::Range) -> Result<Option<client::Read<api::answer::Page<api::transfers::StatementLine>>>, client::Error>] { Self::statement(self, account, from, to, range).await });
    method!([] [] client::Client [] [async fn old_transfer(self: &Self, new: &client::ledgers::NewTransfer) -> Result<client::Written<api::answer::Created<client::ledgers::Transfer>>, client::Error>] { Self::transfer(self, new).await });
    method!([] [] client::Client [] [async fn old_step(self: &Self, new: &client::ledgers::NewStep) -> Result<client::Written<api::answer::Created<client::ledgers::Taken>>, client::Error>] { Self::step(self, new).await });
    method!([] [] client::Client [] [async fn old_transaction(self: &Self, new: &client::ledgers::NewTransaction) -> Result<client::Written<api::answer::Created<client::ledgers::Transaction>>, client::Error>] { Self::transaction(self, new).await });
    method!([] [] client::Client [] [async fn old_transaction_by_id(self: &Self, id: &str) -> Result<Option<client::Read<client::ledgers::Transaction>>, client::Error>] { Self::transaction_by_id(self, id).await });
    method!([] [] client::Client [] [async fn old_pending(self: &Self, account: &str) -> Result<Option<client::Read<client::ledgers::Pending>>, client::Error>] { Self::pending(self, account).await });
    method!([] [] client::Client [] [async fn old_holds_of(self: &Self, account: &str, range: &client::ledgers::Range) -> Result<Option<client::Read<api::answer::Page<client::ledgers::Hold>>>, client::Error>] { Self::holds_of(self, account, range).await });
    method!([] [] client::Client [] [async fn old_transfer_batch(self: &Self, batch: &client::ledgers::Batch) -> Result<client::Written<client::ledgers::BatchResults>, client::Error>] { Self::transfer_batch(self, batch).await });
    method!([] [] client::Client [] [async fn old_transfer_by_id(self: &Self, id: &str) -> Result<Option<client::Read<client::ledgers::Transfer>>, client::Error>] { Self::transfer_by_id(self, id).await });
    method!([] [] client::Client [] [async fn old_transfers(self: &Self, filter: &client::ledgers::TransferFilter, order: client::ledgers::Order, range: &client::ledgers::Range) -> Result<client::Read<api::answer::SearchPage<client::ledgers::Transfer>>, client::Error>] { Self::transfers(self, filter, order, range).await });
    method!([] [] client::Client [] [async fn old_transfers_of(self: &Self, account: &str, order: client::ledgers::Order, range: &client::ledgers::Range) -> Result<Option<client::Read<api::answer::Page<client::ledgers::Transfer>>>, client::Error>] { Self::transfers_of(self, account, order, range).await });
    method!([] [] client::Client [] [async fn old_lock(self: &Self, name: &str, ttl: std::time::Duration) -> Result<client::lock::Lock, client::Error>] { Self::lock(self, name, ttl).await });
    method!([] [] client::Client [] [async fn old_campaign(self: &Self, name: &str, value: ::bytes::Bytes, ttl: std::time::Duration) -> Result<client::lock::Lock, client::Error>] { Self::campaign(self, name, value, ttl).await });
    method!([] [] client::Client [] [async fn old_holder(self: &Self, name: &str) -> Result<Option<api::kv::Record>, client::Error>] { Self::holder(self, name).await });
    method!([] [] client::Client [] [async fn old_backup(self: &Self) -> Result<client::save::Download, client::Error>] { Self::backup(self).await });
    method!([] [] client::Client [] [fn old_new<S: std::convert::AsRef<str>>(endpoints: &[S], options: client::Options) -> Result<client::Client, String>] { Self::new(endpoints, options) });
    method!([] [] client::Client [] [fn old_encrypted<S: std::convert::AsRef<str>>(endpoints: &[S], options: client::Options, connector: tls::Connector) -> Result<client::Client, String>] { Self::encrypted(endpoints, options, connector) });
    method!([] [] client::Client [] [fn old_with_token(self: &Self, token: &str) -> Result<client::Client, String>] { Self::with_token(self, token) });
    method!([] [] client::Client [] [fn old_with(self: &Self, options: client::Options) -> client::Client] { Self::with(self, options) });
    method!([] [] client::Client [] [fn old_at(self: &Self, level: client::Level) -> client::Client] { Self::at(self, level) });
    method!([] [] client::Client [] [fn old_session(self: &Self) -> Option<client::Session>] { Self::session(self) });
    method!([] [] client::Client [] [fn old_resume(self: &Self, session: client::Session)] { Self::resume(self, session) });
    method!([] [] client::Client [] [fn old_options(self: &Self) -> client::Options] { Self::options(self) });
    method!([] [] client::Client [] [fn old_endpoints(self: &Self) -> &[String]] { Self::endpoints(self) });
    { fn is() where client::Client: Send + Sync + Unpin + Clone + std::fmt::Debug {} }
    { fn fields(value: &client::cluster::NewMember) { if let client::cluster::NewMember { id: f0, peer_addr: f1, client_url: f2 } = value { let _: &u64 = f0; let _: &String = f1; let _: &String = f2; } } }
    { fn is() where client::cluster::NewMember: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn old_init_ask(members: &[client::cluster::NewMember]) -> client::Ask { client::cluster::init_ask(members) } }
    { fn old_view_ask() -> client::Ask { client::cluster::view_ask() } }
    { fn old_move_ask(to: Option<u64>) -> client::Ask { client::cluster::move_ask(to) } }
    { fn old_upgrade_ask() -> client::Ask { client::cluster::upgrade_ask() } }
    { fn fields(value: &client::cluster::Moved) { if let client::cluster::Moved { result: f0, leader: f1, term: f2 } = value { let _: &String = f0; let _: &u64 = f1; let _: &u64 = f2; } } }
    { fn is<'de>(value: client::cluster::Moved) -> impl serde::Deserialize<'de> { value } }
    { fn is() where client::cluster::Moved: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug {} }
    { fn fields(value: &client::cluster::View) { if let client::cluster::View { cluster_id: f0, epoch: f1, node: f2, role: f3, term: f4, leader: f5, members: f6, quorum: f7, changing: f8, next_node_id: f9, last_log_index: f10, commit_index: f11, applied_index: f12, quorum_ack_ms: f13, last_contact_ms: f14, recovered: f15, writes_refused: f16, fault: f17 } = value { let _: &Option<String> = f0; let _: &Option<u64> = f1; let _: &u64 = f2; let _: &String = f3; let _: &u64 = f4; let _: &Option<api::cluster::Leader> = f5; let _: &Vec<api::cluster::Member> = f6; let _: &u64 = f7; let _: &bool = f8; let _: &Option<u64> = f9; let _: &Option<u64> = f10; let _: &Option<u64> = f11; let _: &Option<u64> = f12; let _: &Option<u64> = f13; let _: &Option<u64> = f14; let _: &bool = f15; let _: &Option<String> = f16; let _: &Option<String> = f17; } } }
    { fn is<'de>(value: client::cluster::View) -> impl serde::Deserialize<'de> { value } }
    { fn is() where client::cluster::View: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug {} }
    { fn fields(value: &client::cluster::Formation) { if let client::cluster::Formation { result: f0, view: f1 } = value { let _: &api::cluster::Formed = f0; let _: &client::cluster::View = f1; } } }
    { fn is<'de>(value: client::cluster::Formation) -> impl serde::Deserialize<'de> { value } }
    { fn is() where client::cluster::Formation: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug {} }
    { fn old_add_ask(member: &client::cluster::NewMember) -> client::Ask { client::cluster::add_ask(member) } }
    { fn old_add_replica_ask(member: &client::cluster::NewMember) -> client::Ask { client::cluster::add_replica_ask(member) } }
    { fn old_move_member_ask(member: &client::cluster::NewMember) -> client::Ask { client::cluster::move_member_ask(member) } }
    { fn old_promote_ask(id: u64, terms: client::cluster::Terms) -> client::Ask { client::cluster::promote_ask(id, terms) } }
    { fn old_demote_ask(id: u64, force: bool) -> client::Ask { client::cluster::demote_ask(id, force) } }
    { fn old_remove_ask(id: u64, force: bool) -> client::Ask { client::cluster::remove_ask(id, force) } }
    { fn old_replace_ask(old: u64, by: u64, terms: client::cluster::Terms) -> client::Ask { client::cluster::replace_ask(old, by, terms) } }
    { fn fields(value: &client::cluster::Terms) { if let client::cluster::Terms { lag_max: f0, force: f1 } = value { let _: &Option<u32> = f0; let _: &bool = f1; } } }
    { fn is() where client::cluster::Terms: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + Default + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &client::cluster::MembersChanged) { if let client::cluster::MembersChanged { result: f0, membership_index: f1, view: f2 } = value { let _: &String = f0; let _: &Option<u64> = f1; let _: &client::cluster::View = f2; } } }
    { fn is<'de>(value: client::cluster::MembersChanged) -> impl serde::Deserialize<'de> { value } }
    { fn is() where client::cluster::MembersChanged: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug {} }
    { fn fields(value: &client::events::Event) { if let client::events::Event { id: f0, name: f1, data: f2, .. } = value { let _: &String = f0; let _: &String = f1; let _: &::serde_json::Value = f2; } } }
    method!([] [] client::events::Event [] [fn old_is_progress(self: &Self) -> bool] { Self::is_progress(self) });
    { fn is() where client::events::Event: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &client::events::Events) { if let client::events::Events { .. } = value {  } } }
    method!([] [] client::events::Events [] [async fn old_next(self: &mut Self) -> Result<client::events::Event, client::Error>] { Self::next(self).await });
    { fn is() where client::events::Events: Send + Sync + Unpin + std::fmt::Debug {} }
    { fn fields(value: &client::kv::Condition) { if let client::kv::Condition::Any {  } = value {  } } }
    { fn fields(value: &client::kv::Condition) { if let client::kv::Condition::Absent {  } = value {  } } }
    { fn fields(value: &client::kv::Condition) { if let client::kv::Condition::Present {  } = value {  } } }
    { fn fields(value: &client::kv::Condition) { if let client::kv::Condition::At { 0: f0 } = value { let _: &api::kv::Tag = f0; } } }
    { fn is() where client::kv::Condition: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + Default + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &client::kv::Put) { if let client::kv::Put { key: f0, value: f1, condition: f2, idempotency_key: f3 } = value { let _: &String = f0; let _: &::bytes::Bytes = f1; let _: &client::kv::Condition = f2; let _: &client::Key = f3; } } }
    method!([] [] client::kv::Put [] [fn old_new(key: impl std::convert::Into<String>, value: impl std::convert::Into<::bytes::Bytes>) -> client::kv::Put] { Self::new(key, value) });
    method!([] [] client::kv::Put [] [fn old_only_if(self: Self, condition: client::kv::Condition) -> client::kv::Put] { Self::only_if(self, condition) });
    method!([] [] client::kv::Put [] [fn old_ask(self: &Self) -> Result<client::Ask, client::Error>] { Self::ask(self) });
    { fn is() where client::kv::Put: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug {} }
    { fn fields(value: &client::kv::Delete) { if let client::kv::Delete { key: f0, condition: f1, idempotency_key: f2 } = value { let _: &String = f0; let _: &client::kv::Condition = f1; let _: &client::Key = f2; } } }
    method!([] [] client::kv::Delete [] [fn old_new(key: impl std::convert::Into<String>) -> client::kv::Delete] { Self::new(key) });
    method!([] [] client::kv::Delete [] [fn old_ask(self: &Self) -> Result<client::Ask, client::Error>] { Self::ask(self) });
    { fn is() where client::kv::Delete: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug {} }
    { fn fields(value: &client::kv::Value) { if let client::kv::Value { value: f0, tag: f1, version: f2 } = value { let _: &::bytes::Bytes = f0; let _: &api::kv::Tag = f1; let _: &u64 = f2; } } }
    { fn is() where client::kv::Value: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &client::kv::Stored) { if let client::kv::Stored { tag: f0, version: f1 } = value { let _: &api::kv::Tag = f0; let _: &u64 = f1; } } }
    { fn is<'de>(value: client::kv::Stored) -> impl serde::Deserialize<'de> { value } }
    { fn is() where client::kv::Stored: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug {} }
    { fn fields(value: &client::kv::Deleted) { if let client::kv::Deleted { was: f0 } = value { let _: &api::kv::Tag = f0; } } }
    { fn is<'de>(value: client::kv::Deleted) -> impl serde::Deserialize<'de> { value } }
    { fn is() where client::kv::Deleted: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug {} }
    { fn old_path(key: &str) -> Result<String, client::Error> { client::kv::path(key) } }
    let _: usize = client::ledgers::POSTINGS_MAX;
    { fn fields(value: &client::ledgers::NewLedger) { if let client::ledgers::NewLedger { id: f0, asset: f1, scale: f2 } = value { let _: &String = f0; let _: &String = f1; let _: &u8 = f2; } } }
    method!([] [] client::ledgers::NewLedger [] [fn old_ask(self: &Self) -> client::Ask] { Self::ask(self) });
    { fn is() where client::ledgers::NewLedger: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + serde::Serialize {} }
    { fn fields(value: &client::ledgers::NewAccount) { if let client::ledgers::NewAccount { id: f0, ledger: f1, code: f2, limits: f3 } = value { let _: &String = f0; let _: &String = f1; let _: &u32 = f2; let _: &api::ledgers::Limits = f3; } } }
    method!([] [] client::ledgers::NewAccount [] [fn old_ask(self: &Self) -> client::Ask] { Self::ask(self) });
    { fn is() where client::ledgers::NewAccount: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + serde::Serialize {} }
    { fn fields(value: &client::ledgers::NewDescribedAccount) { if let client::ledgers::NewDescribedAccount { account: f0, metadata: f1 } = value { let _: &client::ledgers::NewAccount = f0; let _: &std::collections::BTreeMap<String, String> = f1; } } }
    method!([] [] client::ledgers::NewDescribedAccount [] [fn old_ask(self: &Self) -> client::Ask] { Self::ask(self) });
    { fn is() where client::ledgers::NewDescribedAccount: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + serde::Serialize {} }
    { fn fields(value: &client::ledgers::DescribedAccount) { if let client::ledgers::DescribedAccount { account: f0, metadata: f1, closed: f2 } = value { let _: &api::ledgers::Account = f0; let _: &std::collections::BTreeMap<String, String> = f1; let _: &bool = f2; } } }
    { fn is<'de>(value: client::ledgers::DescribedAccount) -> impl serde::Deserialize<'de> { value } }
    { fn is() where client::ledgers::DescribedAccount: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug {} }
    { fn fields(value: &client::ledgers::Change) { if let client::ledgers::Change { metadata: f0, closed: f1 } = value { let _: &std::collections::BTreeMap<String, Option<String>> = f0; let _: &Option<bool> = f1; } } }
    method!([] [] client::ledgers::Change [] [fn old_ask(self: &Self, resource: &str, id: &str) -> client::Ask] { Self::ask(self, resource, id) });
    { fn is() where client::ledgers::Change: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + Default + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &client::ledgers::Range) { if let client::ledgers::Range { limit: f0, cursor: f1 } = value { let _: &Option<u32> = f0; let _: &Option<String> = f1; } } }
    { fn is() where client::ledgers::Range: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + Default {} }
    { fn fields(value: &client::ledgers::AccountFilter) { if let client::ledgers::AccountFilter { ledger: f0, prefix: f1 } = value { let _: &Option<String> = f0; let _: &Option<String> = f1; } } }
    { fn is() where client::ledgers::AccountFilter: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + Default {} }
    { fn fields(value: &client::ledgers::PastAccount) { if let client::ledgers::PastAccount { account: f0, is_final: f1 } = value { let _: &api::ledgers::Account = f0; let _: &bool = f1; } } }
    { fn is<'de>(value: client::ledgers::PastAccount) -> impl serde::Deserialize<'de> { value } }
    { fn is() where client::ledgers::PastAccount: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug {} }
    { fn fields(value: &client::ledgers::Moment) { if let client::ledgers::Moment::Before { 0: f0 } = value { let _: &String = f0; } } }
    { fn fields(value: &client::ledgers::Moment) { if let client::ledgers::Moment::After { 0: f0 } = value { let _: &u64 = f0; } } }
    method!([] [] client::ledgers::Moment [] [fn old_of(self: &Self, ask: client::Ask) -> client::Ask] { Self::of(self, ask) });
    { fn is(value: client::ledgers::Moment) -> impl std::convert::From<&'static str> { value } }
    { fn is() where client::ledgers::Moment: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &client::ledgers::NewTransfer) { if let client::ledgers::NewTransfer { id: f0, debit_account: f1, credit_account: f2, amount: f3, code: f4, linked: f5, metadata: f6 } = value { let _: &String = f0; let _: &String = f1; let _: &String = f2; let _: &u128 = f3; let _: &u32 = f4; let _: &bool = f5; let _: &std::collections::BTreeMap<String, String> = f6; } } }
    method!([] [] client::ledgers::NewTransfer [] [fn old_ask(self: &Self) -> client::Ask] { Self::ask(self) });
    { fn is<'de>(value: client::ledgers::NewTransfer) -> impl serde::Deserialize<'de> { value } }
    { fn is() where client::ledgers::NewTransfer: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &client::ledgers::NewStep) { if let client::ledgers::NewStep { id: f0, kind: f1, code: f2, metadata: f3 } = value { let _: &String = f0; let _: &client::ledgers::StepKind = f1; let _: &u32 = f2; let _: &std::collections::BTreeMap<String, String> = f3; } } }
    method!([] [] client::ledgers::NewStep [] [fn old_ask(self: &Self) -> client::Ask] { Self::ask(self) });
    { fn is() where client::ledgers::NewStep: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &client::ledgers::StepKind) { if let client::ledgers::StepKind::Hold { debit_account: f0, credit_account: f1, amount: f2, expires_in: f3 } = value { let _: &String = f0; let _: &String = f1; let _: &u128 = f2; let _: &Option<String> = f3; } } }
    { fn fields(value: &client::ledgers::StepKind) { if let client::ledgers::StepKind::Capture { of: f0, amount: f1, keep: f2 } = value { let _: &String = f0; let _: &Option<u128> = f1; let _: &bool = f2; } } }
    { fn fields(value: &client::ledgers::StepKind) { if let client::ledgers::StepKind::Void { of: f0 } = value { let _: &String = f0; } } }
    { fn fields(value: &client::ledgers::StepKind) { if let client::ledgers::StepKind::Refund { of: f0, amount: f1 } = value { let _: &String = f0; let _: &Option<u128> = f1; } } }
    { fn is() where client::ledgers::StepKind: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &client::ledgers::NewTransaction) { if let client::ledgers::NewTransaction { id: f0, metadata: f1, postings: f2 } = value { let _: &String = f0; let _: &std::collections::BTreeMap<String, String> = f1; let _: &Vec<client::ledgers::Posting> = f2; } } }
    method!([] [] client::ledgers::NewTransaction [] [fn old_ask(self: &Self) -> client::Ask] { Self::ask(self) });
    { fn is() where client::ledgers::NewTransaction: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &client::ledgers::Posting) { if let client::ledgers::Posting::Transfer { debit_account: f0, credit_account: f1, amount: f2, code: f3 } = value { let _: &String = f0; let _: &String = f1; let _: &u128 = f2; let _: &u32 = f3; } } }
    { fn fields(value: &client::ledgers::Posting) { if let client::ledgers::Posting::Step { kind: f0, code: f1 } = value { let _: &client::ledgers::StepKind = f0; let _: &u32 = f1; } } }
    { fn is() where client::ledgers::Posting: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &client::ledgers::Transaction) { if let client::ledgers::Transaction { id: f0, status: f1, metadata: f2, postings: f3, created_at: f4, created_index: f5 } = value { let _: &String = f0; let _: &String = f1; let _: &std::collections::BTreeMap<String, String> = f2; let _: &Vec<client::ledgers::Transfer> = f3; let _: &String = f4; let _: &u64 = f5; } } }
    { fn is<'de>(value: client::ledgers::Transaction) -> impl serde::Deserialize<'de> { value } }
    { fn is() where client::ledgers::Transaction: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug {} }
    { fn fields(value: &client::ledgers::Taken) { if let client::ledgers::Taken::Transaction { 0: f0 } = value { let _: &client::ledgers::Transaction = f0; } } }
    { fn fields(value: &client::ledgers::Taken) { if let client::ledgers::Taken::Transfer { 0: f0 } = value { let _: &client::ledgers::Transfer = f0; } } }
    { fn is<'de>(value: client::ledgers::Taken) -> impl serde::Deserialize<'de> { value } }
    { fn is() where client::ledgers::Taken: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug {} }
    { fn fields(value: &client::ledgers::Hold) { if let client::ledgers::Hold { transfer: f0, remaining: f1, expires_at: f2 } = value { let _: &client::ledgers::Transfer = f0; let _: &u128 = f1; let _: &Option<String> = f2; } } }
    { fn is<'de>(value: client::ledgers::Hold) -> impl serde::Deserialize<'de> { value } }
    { fn is() where client::ledgers::Hold: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug {} }
    { fn fields(value: &client::ledgers::Pending) { if let client::ledgers::Pending { debits_pending: f0, credits_pending: f1, available: f2 } = value { let _: &u128 = f0; let _: &u128 = f1; let _: &String = f2; } } }
    { fn is<'de>(value: client::ledgers::Pending) -> impl serde::Deserialize<'de> { value } }
    { fn is() where client::ledgers::Pending: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug {} }
    { fn fields(value: &client::ledgers::Transfer) { if let client::ledgers::Transfer { id: f0, status: f1, refusal: f2, ledger: f3, debit_account: f4, credit_account: f5, amount: f6, code: f7, linked: f8, metadata: f9, balances_after: f10, created_at: f11, created_index: f12, seq: f13 } = value { let _: &String = f0; let _: &String = f1; let _: &Option<String> = f2; let _: &Option<String> = f3; let _: &String = f4; let _: &String = f5; let _: &u128 = f6; let _: &u32 = f7; let _: &bool = f8; let _: &std::collections::BTreeMap<String, String> = f9; let _: &api::transfers::BalancesAfter = f10; let _: &String = f11; let _: &u64 = f12; let _: &u32 = f13; } } }
    method!([] [] client::ledgers::Transfer [] [fn old_is_archived(self: &Self) -> bool] { Self::is_archived(self) });
    { fn is<'de>(value: client::ledgers::Transfer) -> impl serde::Deserialize<'de> { value } }
    { fn is() where client::ledgers::Transfer: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug {} }
    { fn fields(value: &client::ledgers::Batch) { if let client::ledgers::Batch { transfers: f0, idempotency_key: f1 } = value { let _: &Vec<client::ledgers::NewTransfer> = f0; let _: &client::Key = f1; } } }
    method!([] [] client::ledgers::Batch [] [fn old_new(transfers: Vec<client::ledgers::NewTransfer>) -> client::ledgers::Batch] { Self::new(transfers) });
    method!([] [] client::ledgers::Batch [] [fn old_ask(self: &Self) -> Result<client::Ask, client::Error>] { Self::ask(self) });
    { fn is() where client::ledgers::Batch: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug {} }
    { fn fields(value: &client::ledgers::BatchResults) { if let client::ledgers::BatchResults { summary: f0, results: f1 } = value { let _: &api::transfers::Summary = f0; let _: &Vec<client::ledgers::BatchResult> = f1; } } }
    { fn is<'de>(value: client::ledgers::BatchResults) -> impl serde::Deserialize<'de> { value } }
    { fn is() where client::ledgers::BatchResults: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug {} }
    { fn fields(value: &client::ledgers::BatchResult) { if let client::ledgers::BatchResult { id: f0, result: f1, code: f2, detail: f3 } = value { let _: &String = f0; let _: &api::transfers::BatchFate = f1; let _: &Option<String> = f2; let _: &Option<String> = f3; } } }
    { fn is<'de>(value: client::ledgers::BatchResult) -> impl serde::Deserialize<'de> { value } }
    { fn is() where client::ledgers::BatchResult: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug {} }
    { fn fields(value: &client::ledgers::Order) { if let client::ledgers::Order::Ascending {  } = value {  } } }
    { fn fields(value: &client::ledgers::Order) { if let client::ledgers::Order::Descending {  } = value {  } } }
    method!([] [] client::ledgers::Order [] [fn old_name(self: Self) -> &'static str] { Self::name(self) });
    { fn is() where client::ledgers::Order: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + Default + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &client::ledgers::TransferFilter) { if let client::ledgers::TransferFilter { account: f0, ledger: f1, metadata: f2, from: f3, to: f4 } = value { let _: &Option<String> = f0; let _: &Option<String> = f1; let _: &std::collections::BTreeMap<String, String> = f2; let _: &Option<String> = f3; let _: &Option<String> = f4; } } }
    method!([] [] client::ledgers::TransferFilter [] [fn old_of(self: &Self, ask: client::Ask) -> client::Ask] { Self::of(self, ask) });
    { fn is() where client::ledgers::TransferFilter: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + Default {} }
    { fn fields(value: &client::lock::Lock) { if let client::lock::Lock { .. } = value {  } } }
    method!([] [] client::lock::Lock [] [fn old_key(self: &Self) -> String] { Self::key(self) });
    method!([] [] client::lock::Lock [] [fn old_revision(self: &Self) -> u64] { Self::revision(self) });
    method!([] [] client::lock::Lock [] [async fn old_acquire(self: &mut Self) -> Result<(), client::Error>] { Self::acquire(self).await });
    method!([] [] client::lock::Lock [] [async fn old_lost(self: &Self, margin: std::time::Duration)] { Self::lost(self, margin).await });
    method!([] [] client::lock::Lock [] [async fn old_release(self: Self) -> Result<(), client::Error>] { Self::release(self).await });
    { fn is() where client::lock::Lock: Send + Sync + Unpin + std::fmt::Debug {} }
    let _: &str = client::request::IDEMPOTENCY_KEY;
    { fn old_new_key() -> String { client::request::new_key() } }
    { fn fields(value: &client::save::Download) { if let client::save::Download { asked: f0, index: f1, len: f2, .. } = value { let _: &String = f0; let _: &Option<u64> = f1; let _: &Option<u64> = f2; } } }
    method!([] [] client::save::Download [] [async fn old_next(self: &mut Self) -> Result<Option<::bytes::Bytes>, client::Error>] { Self::next(self).await });
    { fn is() where client::save::Download: Send + Sync + Unpin + std::fmt::Debug {} }
    { fn old_backup_ask(level: client::Level) -> client::Ask { client::save::backup_ask(level) } }
    let _: &str = client::session::SESSION_HEADER;
}
