// Written by generate.py.

use quorate::*;

#[rustfmt::skip]
fn uses() {
    { use quorate::client::{Amount, Answer, AsOf, Ask, Bytes, Client, Connector, Content, Error, Expiry, Key, KvRow, Level, ModIndex, Options, Page, Pool, Problem, Quantity, Read, Rejection, Repeat, Rows, SendError, Session, Time, Unavailable, Unknown, Written, accounts, answer, api, authority, books, cluster, events, http_body_util, hyper, kv, leases, ledgers, lock, refuse_password, request, save, serde_json, session, transactions, txn, url}; }
    { use quorate::client::accounts::{AccountQuery, AccountState, AccountStatus, AccountTerms, Freeze, Group, PastTrialBalance, PrefixSums}; }
    { use quorate::client::api::sums::{CodeSums, Group, LedgerClose, PrefixSums, Turnover}; }
    { use quorate::client::api::transfers::{BalancesAfter, BatchFate, LineKind, StatementLine, Summary}; }
    { use quorate::client::books::{CodeSums, LedgerClose, Turnover, TurnoverQuery}; }
    { use quorate::client::events::{Event, EventKind, Events}; }
    { use quorate::client::kv::{Condition, Delete, Deleted, KeyHistory, Put, Record, Stored, StoredReply, Tag, Value, escape_key, path, unescape_key}; }
    { use quorate::client::ledgers::{Account, Balance, BalancesAfter, Batch, BatchFate, BatchResult, BatchResults, Change, Ledger, Limits, LineKind, NewLedger, NewTransfer, POSTINGS_MAX, Range, StatementLine, Summary, Sums, TrialBalance}; }
    { use quorate::client::transactions::{Fee, NewPosting, Remainder, Role, Side, Split, TransactionState, TransactionTerms, TransferKind, TransferQuery, TransferState, TransferStatus}; }
    { fn is<T>(value: client::Read<T>) -> impl std::ops::Deref { value } }
    { fn is<T>(value: client::Written<T>) -> impl std::ops::Deref { value } }
    method!([<T: serde::de::DeserializeOwned>] [<T>] client::Rows<T> [] [async fn old_page(self: &mut Self, range: &client::ledgers::Range) -> Result<client::Read<client::Page<T>>, client::Error>] { Self::page(self, range).await });
    { fn fields(value: &client::AsOf) { if let client::AsOf::DatedBeforeIn { day: f0, time_zone: f1, .. } = value { let _: &String = f0; let _: &String = f1; } } }
    method!([] [] client::Time [] [fn old_start_of(day: &str, time_zone: &str) -> Result<client::Time, client::Error>] { Self::start_of(day, time_zone) });
    { fn is() where client::Time: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::fmt::Display {} }
    { fn is<K>(value: client::KvRow<K>) -> impl Send where K: Send { value } }
    { fn is<K>(value: client::KvRow<K>) -> impl Sync where K: Sync { value } }
    { fn is<K>(value: client::KvRow<K>) -> impl Unpin where K: Unpin { value } }
    { fn is<K>(value: client::KvRow<K>) -> impl std::panic::UnwindSafe where K: std::panic::UnwindSafe { value } }
    { fn is<K>(value: client::KvRow<K>) -> impl std::panic::RefUnwindSafe where K: std::panic::RefUnwindSafe { value } }
    { fn is<K: Clone>(value: client::KvRow<K>) -> impl Clone { value } }
    { fn is<K: std::fmt::Debug>(value: client::KvRow<K>) -> impl std::fmt::Debug { value } }
    { fn is<K: std::cmp::PartialEq>(value: client::KvRow<K>) -> impl std::cmp::PartialEq { value } }
    { fn is<K: std::cmp::Eq>(value: client::KvRow<K>) -> impl std::cmp::Eq { value } }
    { fn is<K>(value: client::KvRow<K>) -> impl serde::Serialize where K: serde::Serialize { value } }
    { fn is<'de, K>(value: client::KvRow<K>) -> impl serde::Deserialize<'de> where K: serde::Deserialize<'de> { value } }
    method!([] [] client::Client [] [async fn old_update_account(self: &Self, id: &str, change: &client::ledgers::Change) -> Result<client::Written<client::accounts::AccountState>, client::Error>] { Self::update_account(self, id, change).await });
    method!([] [] client::Client [] [async fn old_freeze_account(self: &Self, id: &str, sides: client::accounts::Freeze) -> Result<client::Written<client::accounts::AccountState>, client::Error>] { Self::freeze_account(self, id, sides).await });
    method!([] [] client::Client [] [async fn old_unfreeze_account(self: &Self, id: &str) -> Result<client::Written<client::accounts::AccountState>, client::Error>] { Self::unfreeze_account(self, id).await });
    method!([] [] client::Client [] [async fn old_account_state_at(self: &Self, id: &str, as_of: &client::AsOf) -> Result<Option<client::Read<client::accounts::AccountState>>, client::Error>] { Self::account_state_at(self, id, as_of).await });
    method!([] [] client::Client [] [async fn old_turnover(self: &Self, ledger: &str, query: &client::books::TurnoverQuery) -> Result<Option<client::Read<client::api::sums::Turnover>>, client::Error>] { Self::turnover(self, ledger, query).await });
    method!([] [] client::Client [] [async fn old_close_ledger(self: &Self, ledger: &str, before: &str, time_zone: Option<&str>) -> Result<client::Written<client::api::sums::LedgerClose>, client::Error>] { Self::close_ledger(self, ledger, before, time_zone).await });
    method!([] [] client::Client [] [async fn old_get_close(self: &Self, ledger: &str) -> Result<Option<client::Read<client::api::sums::LedgerClose>>, client::Error>] { Self::get_close(self, ledger).await });
    method!([] [] client::Client [] [fn old_with_escaped_keys(self: &Self) -> client::Client] { Self::with_escaped_keys(self) });
    method!([] [] client::Client [] [async fn old_post(self: &Self, terms: &client::transactions::TransactionTerms) -> Result<client::Written<client::answer::Created<client::transactions::TransactionState>>, client::Error>] { Self::post(self, terms).await });
    method!([] [] client::Client [] [async fn old_post_all(self: &Self, transactions: &[client::transactions::TransactionTerms]) -> Result<client::Written<client::ledgers::BatchResults>, client::Error>] { Self::post_all(self, transactions).await });
    method!([] [] client::Client [] [async fn old_transaction_state(self: &Self, id: &str) -> Result<Option<client::Read<client::transactions::TransactionState>>, client::Error>] { Self::transaction_state(self, id).await });
    method!([] [] client::Client [] [async fn old_transfer_state(self: &Self, id: &str) -> Result<Option<client::Read<client::transactions::TransferState>>, client::Error>] { Self::transfer_state(self, id).await });
    method!([] [] client::Client [] [async fn old_update_transaction(self: &Self, id: &str, change: &client::ledgers::Change) -> Result<client::Written<client::transactions::TransactionState>, client::Error>] { Self::update_transaction(self, id, change).await });
    method!([] [] client::Client [] [async fn old_update_transfer(self: &Self, id: &str, change: &client::ledgers::Change) -> Result<client::Written<client::transactions::TransferState>, client::Error>] { Self::update_transfer(self, id, change).await });
    method!([] [] client::Client [] [fn old_steps(self: &Self, id: &str) -> client::Rows<client::transactions::TransferState>] { Self::steps(self, id) });
    method!([] [] client::Client [] [fn old_transactions(self: &Self, query: &client::transactions::TransferQuery) -> client::Rows<client::transactions::TransactionState>] { Self::transactions(self, query) });
    method!([] [] client::Client [] [fn old_find_transfers(self: &Self, query: &client::transactions::TransferQuery) -> client::Rows<client::transactions::TransferState>] { Self::find_transfers(self, query) });
    { fn fields(value: &client::accounts::Freeze) { if let client::accounts::Freeze::Debits { .. } = value {  } } }
    { fn fields(value: &client::accounts::Freeze) { if let client::accounts::Freeze::Credits { .. } = value {  } } }
    { fn fields(value: &client::accounts::Freeze) { if let client::accounts::Freeze::Both { .. } = value {  } } }
    { fn fields(value: &client::accounts::Freeze) { if let client::accounts::Freeze::Other { .. } = value {  } } }
    { fn is() where client::accounts::Freeze: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &client::accounts::AccountStatus) { if let client::accounts::AccountStatus::Negative { .. } = value {  } } }
    { fn fields(value: &client::accounts::AccountStatus) { if let client::accounts::AccountStatus::Frozen { .. } = value {  } } }
    { fn fields(value: &client::accounts::AccountStatus) { if let client::accounts::AccountStatus::Closed { .. } = value {  } } }
    { fn is() where client::accounts::AccountStatus: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &client::accounts::AccountState) { if let client::accounts::AccountState { account: f0, metadata: f1, closed: f2, frozen: f3, debits_pending: f4, credits_pending: f5, available: f6, credit_limit: f7, spendable: f8, is_final: f9, .. } = value { let _: &client::api::ledgers::Account = f0; let _: &std::collections::BTreeMap<String, String> = f1; let _: &bool = f2; let _: &Option<client::accounts::Freeze> = f3; let _: &Option<u128> = f4; let _: &Option<u128> = f5; let _: &Option<String> = f6; let _: &Option<u128> = f7; let _: &Option<String> = f8; let _: &Option<bool> = f9; } } }
    { fn is() where client::accounts::AccountState: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::ops::Deref {} }
    { fn is() where client::accounts::PastTrialBalance: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::ops::Deref {} }
    method!([] [] client::accounts::AccountQuery [] [fn old_status(self: Self, status: client::accounts::AccountStatus) -> client::accounts::AccountQuery] { Self::status(self, status) });
    { fn is<T>(value: client::answer::Created<T>) -> impl std::ops::Deref { value } }
    { fn fields(value: &client::api::sums::Turnover) { if let client::api::sums::Turnover { sums: f0, codes: f1, .. } = value { let _: &client::accounts::PrefixSums = f0; let _: &Vec<client::api::sums::CodeSums> = f1; } } }
    { fn is<'de>(value: client::api::sums::Turnover) -> impl serde::Deserialize<'de> { value } }
    { fn is() where client::api::sums::Turnover: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &client::api::sums::CodeSums) { if let client::api::sums::CodeSums { code: f0, debits_posted: f1, credits_posted: f2, balance: f3, display: f4, .. } = value { let _: &u32 = f0; let _: &u128 = f1; let _: &u128 = f2; let _: &String = f3; let _: &String = f4; } } }
    { fn is<'de>(value: client::api::sums::CodeSums) -> impl serde::Deserialize<'de> { value } }
    { fn is() where client::api::sums::CodeSums: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &client::api::sums::LedgerClose) { if let client::api::sums::LedgerClose { ledger: f0, before: f1, time_zone: f2, complete: f3, .. } = value { let _: &String = f0; let _: &Option<String> = f1; let _: &String = f2; let _: &bool = f3; } } }
    { fn is<'de>(value: client::api::sums::LedgerClose) -> impl serde::Deserialize<'de> { value } }
    { fn is() where client::api::sums::LedgerClose: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + Default + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    method!([] [] client::api::transfers::StatementLine [] [fn old_kind(self: &Self) -> client::api::transfers::LineKind] { Self::kind(self) });
    { fn fields(value: &client::api::transfers::LineKind) { if let client::api::transfers::LineKind::Opening { .. } = value {  } } }
    { fn fields(value: &client::api::transfers::LineKind) { if let client::api::transfers::LineKind::Transfer { .. } = value {  } } }
    { fn fields(value: &client::api::transfers::LineKind) { if let client::api::transfers::LineKind::Closing { .. } = value {  } } }
    { fn fields(value: &client::api::transfers::LineKind) { if let client::api::transfers::LineKind::Other { .. } = value {  } } }
    { fn is() where client::api::transfers::LineKind: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &client::books::TurnoverQuery) { if let client::books::TurnoverQuery { .. } = value {  } } }
    method!([] [] client::books::TurnoverQuery [] [fn old_prefix(self: Self, prefix: &str) -> client::books::TurnoverQuery] { Self::prefix(self, prefix) });
    method!([] [] client::books::TurnoverQuery [] [fn old_depth(self: Self, levels: u8) -> client::books::TurnoverQuery] { Self::depth(self, levels) });
    method!([] [] client::books::TurnoverQuery [] [fn old_from(self: Self, time: impl std::convert::Into<client::Time>) -> client::books::TurnoverQuery] { Self::from(self, time) });
    method!([] [] client::books::TurnoverQuery [] [fn old_to(self: Self, time: impl std::convert::Into<client::Time>) -> client::books::TurnoverQuery] { Self::to(self, time) });
    method!([] [] client::books::TurnoverQuery [] [fn old_code(self: Self, code: u32) -> client::books::TurnoverQuery] { Self::code(self, code) });
    method!([] [] client::books::TurnoverQuery [] [fn old_time_zone(self: Self, name: &str) -> client::books::TurnoverQuery] { Self::time_zone(self, name) });
    method!([] [] client::books::TurnoverQuery [] [fn old_by_date(self: Self) -> client::books::TurnoverQuery] { Self::by_date(self) });
    { fn is() where client::books::TurnoverQuery: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + Default {} }
    { fn fields(value: &client::events::Event) { if let client::events::Event { id: f0, time: f1, author: f2, .. } = value { let _: &String = f0; let _: &Option<String> = f1; let _: &Option<String> = f2; } } }
    method!([] [] client::events::Event [] [fn old_kind(self: &Self) -> Result<client::events::EventKind, client::Error>] { Self::kind(self) });
    { fn fields(value: &client::events::EventKind) { if let client::events::EventKind::Put { 0: f0, .. } = value { let _: &client::api::kv::Record = f0; } } }
    { fn fields(value: &client::events::EventKind) { if let client::events::EventKind::Delete { key: f0, .. } = value { let _: &String = f0; } } }
    { fn fields(value: &client::events::EventKind) { if let client::events::EventKind::Ledger { 0: f0, .. } = value { let _: &client::api::ledgers::Ledger = f0; } } }
    { fn fields(value: &client::events::EventKind) { if let client::events::EventKind::Account { 0: f0, .. } = value { let _: &client::accounts::AccountState = f0; } } }
    { fn fields(value: &client::events::EventKind) { if let client::events::EventKind::AccountChanged { 0: f0, .. } = value { let _: &client::accounts::AccountState = f0; } } }
    { fn fields(value: &client::events::EventKind) { if let client::events::EventKind::Transfer { 0: f0, .. } = value { let _: &client::transactions::TransferState = f0; } } }
    { fn fields(value: &client::events::EventKind) { if let client::events::EventKind::Hold { 0: f0, .. } = value { let _: &client::transactions::TransferState = f0; } } }
    { fn fields(value: &client::events::EventKind) { if let client::events::EventKind::Capture { 0: f0, .. } = value { let _: &client::transactions::TransferState = f0; } } }
    { fn fields(value: &client::events::EventKind) { if let client::events::EventKind::Void { 0: f0, .. } = value { let _: &client::transactions::TransferState = f0; } } }
    { fn fields(value: &client::events::EventKind) { if let client::events::EventKind::Refund { 0: f0, .. } = value { let _: &client::transactions::TransferState = f0; } } }
    { fn fields(value: &client::events::EventKind) { if let client::events::EventKind::Expired { 0: f0, .. } = value { let _: &client::transactions::TransferState = f0; } } }
    { fn fields(value: &client::events::EventKind) { if let client::events::EventKind::TransferChanged { 0: f0, .. } = value { let _: &client::transactions::TransferState = f0; } } }
    { fn fields(value: &client::events::EventKind) { if let client::events::EventKind::Progress { index: f0, .. } = value { let _: &u64 = f0; } } }
    { fn fields(value: &client::events::EventKind) { if let client::events::EventKind::Other { .. } = value {  } } }
    { fn is() where client::events::EventKind: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug {} }
    method!([] [] client::events::Events [] [fn old_author(self: Self, name: &str) -> client::events::Events] { Self::author(self, name) });
    { fn old_escape_key(key: &[u8]) -> String { client::kv::escape_key(key) } }
    { fn old_unescape_key(text: &str) -> Option<Vec<u8>> { client::kv::unescape_key(text) } }
    { fn fields(value: &client::transactions::Fee) { if let client::transactions::Fee { .. } = value {  } } }
    method!([] [] client::transactions::Fee [] [fn old_to(account: &str) -> client::transactions::Fee] { Self::to(account) });
    method!([] [] client::transactions::Fee [] [fn old_amount(self: Self, amount: client::Amount) -> client::transactions::Fee] { Self::amount(self, amount) });
    method!([] [] client::transactions::Fee [] [fn old_share(self: Self, share: &str) -> client::transactions::Fee] { Self::share(self, share) });
    method!([] [] client::transactions::Fee [] [fn old_code(self: Self, code: u32) -> client::transactions::Fee] { Self::code(self, code) });
    method!([] [] client::transactions::Fee [] [fn old_remainder(self: Self, side: client::transactions::Remainder) -> client::transactions::Fee] { Self::remainder(self, side) });
    { fn is() where client::transactions::Fee: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + serde::Serialize {} }
    { fn fields(value: &client::transactions::Remainder) { if let client::transactions::Remainder::Payee {  } = value {  } } }
    { fn fields(value: &client::transactions::Remainder) { if let client::transactions::Remainder::Fee {  } = value {  } } }
    { fn is() where client::transactions::Remainder: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &client::transactions::Role) { if let client::transactions::Role::Fee { .. } = value {  } } }
    { fn fields(value: &client::transactions::Role) { if let client::transactions::Role::Split { .. } = value {  } } }
    { fn fields(value: &client::transactions::Role) { if let client::transactions::Role::Other { .. } = value {  } } }
    { fn is() where client::transactions::Role: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &client::transactions::Split) { if let client::transactions::Split { .. } = value {  } } }
    method!([] [] client::transactions::Split [] [fn old_to(account: &str) -> client::transactions::Split] { Self::to(account) });
    method!([] [] client::transactions::Split [] [fn old_amount(self: Self, amount: client::Amount) -> client::transactions::Split] { Self::amount(self, amount) });
    method!([] [] client::transactions::Split [] [fn old_share(self: Self, share: &str) -> client::transactions::Split] { Self::share(self, share) });
    method!([] [] client::transactions::Split [] [fn old_code(self: Self, code: u32) -> client::transactions::Split] { Self::code(self, code) });
    method!([] [] client::transactions::Split [] [fn old_name(self: Self, name: &str) -> client::transactions::Split] { Self::name(self, name) });
    { fn is() where client::transactions::Split: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + serde::Serialize {} }
    { fn fields(value: &client::transactions::TransferKind) { if let client::transactions::TransferKind::Hold { .. } = value {  } } }
    { fn fields(value: &client::transactions::TransferKind) { if let client::transactions::TransferKind::Capture { .. } = value {  } } }
    { fn fields(value: &client::transactions::TransferKind) { if let client::transactions::TransferKind::Void { .. } = value {  } } }
    { fn fields(value: &client::transactions::TransferKind) { if let client::transactions::TransferKind::Refund { .. } = value {  } } }
    { fn fields(value: &client::transactions::TransferKind) { if let client::transactions::TransferKind::Other { .. } = value {  } } }
    { fn is<'de>(value: client::transactions::TransferKind) -> impl serde::Deserialize<'de> { value } }
    { fn is() where client::transactions::TransferKind: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &client::transactions::TransferStatus) { if let client::transactions::TransferStatus::Posted { .. } = value {  } } }
    { fn fields(value: &client::transactions::TransferStatus) { if let client::transactions::TransferStatus::Refused { .. } = value {  } } }
    { fn fields(value: &client::transactions::TransferStatus) { if let client::transactions::TransferStatus::Held { .. } = value {  } } }
    { fn fields(value: &client::transactions::TransferStatus) { if let client::transactions::TransferStatus::Captured { .. } = value {  } } }
    { fn fields(value: &client::transactions::TransferStatus) { if let client::transactions::TransferStatus::Voided { .. } = value {  } } }
    { fn fields(value: &client::transactions::TransferStatus) { if let client::transactions::TransferStatus::Expired { .. } = value {  } } }
    { fn fields(value: &client::transactions::TransferStatus) { if let client::transactions::TransferStatus::Other { .. } = value {  } } }
    { fn is() where client::transactions::TransferStatus: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + std::fmt::Display {} }
    { fn fields(value: &client::transactions::NewPosting) { if let client::transactions::NewPosting { .. } = value {  } } }
    method!([] [] client::transactions::NewPosting [] [fn old_transfer(debit: &str, credit: &str, quantity: impl std::convert::Into<client::Quantity>) -> client::transactions::NewPosting] { Self::transfer(debit, credit, quantity) });
    method!([] [] client::transactions::NewPosting [] [fn old_hold(debit: &str, credit: &str, quantity: impl std::convert::Into<client::Quantity>) -> client::transactions::NewPosting] { Self::hold(debit, credit, quantity) });
    method!([] [] client::transactions::NewPosting [] [fn old_capture(of: &str) -> client::transactions::NewPosting] { Self::capture(of) });
    method!([] [] client::transactions::NewPosting [] [fn old_void(of: &str) -> client::transactions::NewPosting] { Self::void(of) });
    method!([] [] client::transactions::NewPosting [] [fn old_refund(of: &str) -> client::transactions::NewPosting] { Self::refund(of) });
    method!([] [] client::transactions::NewPosting [] [fn old_amount(self: Self, amount: client::Amount) -> client::transactions::NewPosting] { Self::amount(self, amount) });
    method!([] [] client::transactions::NewPosting [] [fn old_keep(self: Self) -> client::transactions::NewPosting] { Self::keep(self) });
    method!([] [] client::transactions::NewPosting [] [fn old_expires_in(self: Self, time: std::time::Duration) -> client::transactions::NewPosting] { Self::expires_in(self, time) });
    method!([] [] client::transactions::NewPosting [] [fn old_fee(self: Self, fee: client::transactions::Fee) -> client::transactions::NewPosting] { Self::fee(self, fee) });
    method!([] [] client::transactions::NewPosting [] [fn old_split(self: Self, split: client::transactions::Split) -> client::transactions::NewPosting] { Self::split(self, split) });
    method!([] [] client::transactions::NewPosting [] [fn old_name(self: Self, name: &str) -> client::transactions::NewPosting] { Self::name(self, name) });
    method!([] [] client::transactions::NewPosting [] [fn old_keep_fee(self: Self) -> client::transactions::NewPosting] { Self::keep_fee(self) });
    method!([] [] client::transactions::NewPosting [] [fn old_force(self: Self) -> client::transactions::NewPosting] { Self::force(self) });
    method!([] [] client::transactions::NewPosting [] [fn old_code(self: Self, code: u32) -> client::transactions::NewPosting] { Self::code(self, code) });
    { fn is() where client::transactions::NewPosting: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + serde::Serialize {} }
    { fn fields(value: &client::transactions::TransactionTerms) { if let client::transactions::TransactionTerms { .. } = value {  } } }
    method!([] [] client::transactions::TransactionTerms [] [fn old_new(id: &str, posting: client::transactions::NewPosting) -> client::transactions::TransactionTerms] { Self::new(id, posting) });
    method!([] [] client::transactions::TransactionTerms [] [fn old_and(self: Self, posting: client::transactions::NewPosting) -> client::transactions::TransactionTerms] { Self::and(self, posting) });
    method!([] [] client::transactions::TransactionTerms [] [fn old_metadata(self: Self, name: &str, value: &str) -> client::transactions::TransactionTerms] { Self::metadata(self, name, value) });
    method!([] [] client::transactions::TransactionTerms [] [fn old_ask(self: &Self) -> client::Ask] { Self::ask(self) });
    { fn is() where client::transactions::TransactionTerms: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + serde::Serialize {} }
    { fn fields(value: &client::transactions::TransactionState) { if let client::transactions::TransactionState { id: f0, postings: f1, .. } = value { let _: &String = f0; let _: &Vec<client::transactions::TransferState> = f1; } } }
    method!([] [] client::transactions::TransactionState [] [fn old_posting(self: &Self, name: &str) -> Option<&client::transactions::TransferState>] { Self::posting(self, name) });
    { fn is<'de>(value: client::transactions::TransactionState) -> impl serde::Deserialize<'de> { value } }
    { fn is() where client::transactions::TransactionState: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug {} }
    { fn fields(value: &client::transactions::TransferState) { if let client::transactions::TransferState { id: f0, kind: f1, of: f2, of_id: f3, name: f4, role: f5, part_of: f6, forced: f7, refusal: f8, ledger: f9, debit_account: f10, credit_account: f11, minor_units: f12, refunded: f13, refundable: f14, remaining: f15, code: f16, metadata: f17, created_at: f18, created_index: f19, author: f20, expires_at: f21, seq: f22, linked: f23, balances_after: f24, missing_file: f25, .. } = value { let _: &String = f0; let _: &Option<client::transactions::TransferKind> = f1; let _: &Option<String> = f2; let _: &Option<String> = f3; let _: &Option<String> = f4; let _: &Option<client::transactions::Role> = f5; let _: &Option<String> = f6; let _: &bool = f7; let _: &Option<String> = f8; let _: &Option<String> = f9; let _: &String = f10; let _: &String = f11; let _: &u128 = f12; let _: &Option<u128> = f13; let _: &Option<u128> = f14; let _: &Option<u128> = f15; let _: &u32 = f16; let _: &std::collections::BTreeMap<String, String> = f17; let _: &std::time::SystemTime = f18; let _: &u64 = f19; let _: &Option<String> = f20; let _: &Option<std::time::SystemTime> = f21; let _: &u32 = f22; let _: &bool = f23; let _: &Option<client::api::transfers::BalancesAfter> = f24; let _: &Option<String> = f25; } } }
    method!([] [] client::transactions::TransferState [] [fn old_status(self: &Self) -> client::transactions::TransferStatus] { Self::status(self) });
    { fn is<'de>(value: client::transactions::TransferState) -> impl serde::Deserialize<'de> { value } }
    { fn is() where client::transactions::TransferState: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug {} }
    { fn fields(value: &client::transactions::Side) { if let client::transactions::Side::Debit {  } = value {  } } }
    { fn fields(value: &client::transactions::Side) { if let client::transactions::Side::Credit {  } = value {  } } }
    { fn is() where client::transactions::Side: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &client::transactions::TransferQuery) { if let client::transactions::TransferQuery { .. } = value {  } } }
    method!([] [] client::transactions::TransferQuery [] [fn old_account(self: Self, id: &str) -> client::transactions::TransferQuery] { Self::account(self, id) });
    method!([] [] client::transactions::TransferQuery [] [fn old_side(self: Self, side: client::transactions::Side) -> client::transactions::TransferQuery] { Self::side(self, side) });
    method!([] [] client::transactions::TransferQuery [] [fn old_ledger(self: Self, id: &str) -> client::transactions::TransferQuery] { Self::ledger(self, id) });
    method!([] [] client::transactions::TransferQuery [] [fn old_metadata(self: Self, name: &str, value: &str) -> client::transactions::TransferQuery] { Self::metadata(self, name, value) });
    method!([] [] client::transactions::TransferQuery [] [fn old_code(self: Self, code: u32) -> client::transactions::TransferQuery] { Self::code(self, code) });
    method!([] [] client::transactions::TransferQuery [] [fn old_prefix(self: Self, prefix: &str) -> client::transactions::TransferQuery] { Self::prefix(self, prefix) });
    method!([] [] client::transactions::TransferQuery [] [fn old_kind(self: Self, kind: client::transactions::TransferKind) -> client::transactions::TransferQuery] { Self::kind(self, kind) });
    method!([] [] client::transactions::TransferQuery [] [fn old_ordinary(self: Self) -> client::transactions::TransferQuery] { Self::ordinary(self) });
    method!([] [] client::transactions::TransferQuery [] [fn old_status(self: Self, status: client::transactions::TransferStatus) -> client::transactions::TransferQuery] { Self::status(self, status) });
    method!([] [] client::transactions::TransferQuery [] [fn old_author(self: Self, name: &str) -> client::transactions::TransferQuery] { Self::author(self, name) });
    method!([] [] client::transactions::TransferQuery [] [fn old_forced(self: Self) -> client::transactions::TransferQuery] { Self::forced(self) });
    method!([] [] client::transactions::TransferQuery [] [fn old_inherit(self: Self) -> client::transactions::TransferQuery] { Self::inherit(self) });
    method!([] [] client::transactions::TransferQuery [] [fn old_time_zone(self: Self, name: &str) -> client::transactions::TransferQuery] { Self::time_zone(self, name) });
    method!([] [] client::transactions::TransferQuery [] [fn old_from(self: Self, time: impl std::convert::Into<client::Time>) -> client::transactions::TransferQuery] { Self::from(self, time) });
    method!([] [] client::transactions::TransferQuery [] [fn old_to(self: Self, time: impl std::convert::Into<client::Time>) -> client::transactions::TransferQuery] { Self::to(self, time) });
    method!([] [] client::transactions::TransferQuery [] [fn old_by_date(self: Self) -> client::transactions::TransferQuery] { Self::by_date(self) });
    method!([] [] client::transactions::TransferQuery [] [fn old_newest_first(self: Self) -> client::transactions::TransferQuery] { Self::newest_first(self) });
    method!([] [] client::transactions::TransferQuery [] [fn old_held(self: Self) -> client::transactions::TransferQuery] { Self::held(self) });
    method!([] [] client::transactions::TransferQuery [] [fn old_steps(self: Self) -> client::transactions::TransferQuery] { Self::steps(self) });
    method!([] [] client::transactions::TransferQuery [] [fn old_ask(self: &Self, level: client::Level) -> client::Ask] { Self::ask(self, level) });
    { fn is() where client::transactions::TransferQuery: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + Default {} }
}
