// Written by generate.py.

use quorate::*;

#[rustfmt::skip]
fn uses() {
    { use quorate::client::{Amount, Answer, AsOf, Ask, Bytes, Client, Connector, Content, Error, Expiry, Key, KvRow, Level, ModIndex, Options, Page, Pool, Problem, Quantity, Read, Rejection, Repeat, Rows, SendError, Session, Time, Unavailable, Unknown, Written, accounts, answer, api, ask, authority, cluster, error, events, http_body_util, hyper, kv, leases, ledgers, lock, members, payments, refuse_password, request, save, serde_json, session, transfers, txn, url}; }
    { use quorate::client::accounts::{AccountQuery, AccountState, AccountTerms, Group, PastTrialBalance, PrefixSums}; }
    { use quorate::client::api::{answer, batch, cluster, events, kv, ledgers, sums, tokens, transfers}; }
    { use quorate::client::api::answer::{Created, Existence, Page, SearchPage}; }
    { use quorate::client::api::batch::{BatchFate, Summary}; }
    { use quorate::client::api::cluster::{Formed, Joining, Leader, Member}; }
    { use quorate::client::api::events::{}; }
    { use quorate::client::api::kv::{OpResult, Record, Tag}; }
    { use quorate::client::api::ledgers::{Account, Balance, Ledger, Limits, Sums, TrialBalance}; }
    { use quorate::client::api::sums::{Group, PrefixSums}; }
    { use quorate::client::api::tokens::{NewToken, Token, Tokens}; }
    { use quorate::client::api::transfers::{BalancesAfter, BatchFate, StatementLine, Summary}; }
    { use quorate::client::kv::{Condition, Delete, Deleted, KeyHistory, Put, Record, Stored, StoredReply, Tag, Value, path}; }
    { use quorate::client::leases::{Lease}; }
    { use quorate::client::payments::{Fee, Movement, NewPayment, Payment, Remainder, TransferKind, TransferQuery, TransferState}; }
    { use quorate::client::txn::{OpResult, Operation, Txn, TxnResult}; }
    { fn fields(value: &client::Amount) { if let client::Amount { .. } = value {  } } }
    method!([] [] client::Amount [] [fn old_decimal(number: &impl std::fmt::Display) -> Result<client::Amount, client::Error>] { Self::decimal(number) });
    method!([] [] client::Amount [] [fn old_minor_units(count: u128) -> client::Amount] { Self::minor_units(count) });
    { fn is(value: client::Quantity) -> impl std::convert::From<client::Amount> { value } }
    { fn is() where client::Amount: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + serde::Serialize + std::str::FromStr {} }
    { fn fields(value: &client::Quantity) { if let client::Quantity::Exact { 0: f0, .. } = value { let _: &client::Amount = f0; } } }
    { fn fields(value: &client::Quantity) { if let client::Quantity::Available { .. } = value {  } } }
    { fn fields(value: &client::Quantity) { if let client::Quantity::AvailableUpTo { 0: f0, .. } = value { let _: &client::Amount = f0; } } }
    { fn is() where client::Quantity: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + serde::Serialize {} }
    { fn fields<T>(value: &client::Page<T>) { if let client::Page { data: f0, has_more: f1, next_cursor: f2, index: f3 } = value { let _: &Vec<T> = f0; let _: &bool = f1; let _: &Option<String> = f2; let _: &u64 = f3; } } }
    { fn is<T>(value: client::Page<T>) -> impl Send where T: Send { value } }
    { fn is<T>(value: client::Page<T>) -> impl Sync where T: Sync { value } }
    { fn is<T>(value: client::Page<T>) -> impl Unpin where T: Unpin { value } }
    { fn is<T>(value: client::Page<T>) -> impl std::panic::UnwindSafe where T: std::panic::UnwindSafe { value } }
    { fn is<T>(value: client::Page<T>) -> impl std::panic::RefUnwindSafe where T: std::panic::RefUnwindSafe { value } }
    { fn is<T: Clone>(value: client::Page<T>) -> impl Clone { value } }
    { fn is<T: std::fmt::Debug>(value: client::Page<T>) -> impl std::fmt::Debug { value } }
    { fn is<T>(value: client::Page<T>) -> impl serde::Serialize where T: serde::Serialize { value } }
    { fn is<'de, T>(value: client::Page<T>) -> impl serde::Deserialize<'de> where T: serde::Deserialize<'de> { value } }
    { fn is<T: ::utoipa::ToSchema>(value: client::Page<T>) -> impl ::utoipa::PartialSchema { value } }
    { fn is<T: ::utoipa::ToSchema>(value: client::Page<T>) -> impl ::utoipa::ToSchema { value } }
    method!([<T>] [<T>] client::Written<client::answer::Created<T>> [] [fn old_is_new(self: &Self) -> bool] { Self::is_new(self) });
    { fn fields<T>(value: &client::Rows<T>) { if let client::Rows { .. } = value {  } } }
    method!([<T: serde::de::DeserializeOwned>] [<T>] client::Rows<T> [] [fn old_limit(self: Self, count: usize) -> client::Rows<T>] { Self::limit(self, count) });
    method!([<T: serde::de::DeserializeOwned>] [<T>] client::Rows<T> [] [async fn old_next(self: &mut Self) -> Result<Option<T>, client::Error>] { Self::next(self).await });
    method!([<T: serde::de::DeserializeOwned>] [<T>] client::Rows<T> [] [async fn old_collect(self: Self) -> Result<Vec<T>, client::Error>] { Self::collect(self).await });
    method!([<T: serde::de::DeserializeOwned>] [<T>] client::Rows<T> [] [fn old_into_stream(self: Self) -> impl futures_util::Stream<Item = Result<T, client::Error>>] { Self::into_stream(self) });
    method!([<T: serde::de::DeserializeOwned>] [<T>] client::Rows<T> [] [fn old_complete_from(self: &Self) -> Option<&str>] { Self::complete_from(self) });
    { fn is<T>(value: client::Rows<T>) -> impl Send where T: Send { value } }
    { fn is<T>(value: client::Rows<T>) -> impl Sync where T: Sync { value } }
    { fn is<T>(value: client::Rows<T>) -> impl Unpin where T: Unpin { value } }
    { fn is<T: std::fmt::Debug>(value: client::Rows<T>) -> impl std::fmt::Debug { value } }
    method!([] [] client::Pool [] [fn old_new(connector: Option<client::Connector>) -> client::Pool] { Self::new(connector) });
    method!([] [] client::Ask [] [fn old_with_details(self: Self) -> client::Ask] { Self::with_details(self) });
    { fn fields(value: &client::AsOf) { if let client::AsOf::Now { .. } = value {  } } }
    { fn fields(value: &client::AsOf) { if let client::AsOf::Before { 0: f0, .. } = value { let _: &client::Time = f0; } } }
    { fn fields(value: &client::AsOf) { if let client::AsOf::Index { 0: f0, .. } = value { let _: &u64 = f0; } } }
    { fn fields(value: &client::AsOf) { if let client::AsOf::DatedBefore { 0: f0, .. } = value { let _: &String = f0; } } }
    method!([] [] client::AsOf [] [fn old_of(self: &Self, ask: client::Ask) -> client::Ask] { Self::of(self, ask) });
    { fn is() where client::AsOf: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + Default {} }
    { fn fields(value: &client::Time) { if let client::Time { .. } = value {  } } }
    { fn is(value: client::Time) -> impl std::convert::From<std::time::SystemTime> { value } }
    { fn is(value: client::Time) -> impl std::convert::From<&'static str> { value } }
    { fn is() where client::Time: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug {} }
    { fn is<'de>(value: client::KvRow) -> impl serde::Deserialize<'de> { value } }
    { fn is() where client::KvRow: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &client::ModIndex) { if let client::ModIndex { index: f0, command: f1 } = value { let _: &u64 = f0; let _: &u32 = f1; } } }
    method!([] [] client::ModIndex [] [fn old_parse(text: &str) -> Option<client::ModIndex>] { Self::parse(text) });
    { fn is<'de>(value: client::ModIndex) -> impl serde::Deserialize<'de> { value } }
    { fn is() where client::ModIndex: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + Default + std::cmp::PartialEq + std::cmp::Eq + std::cmp::PartialOrd + std::cmp::Ord + std::hash::Hash + serde::Serialize + std::fmt::Display {} }
    { fn fields(value: &client::Connector) { if let client::Connector { .. } = value {  } } }
    method!([] [] client::Connector [] [fn old_new(ca: Option<&std::path::Path>, cert: Option<&std::path::Path>) -> Result<client::Connector, String>] { Self::new(ca, cert) });
    method!([] [] client::Connector [] [fn old_expired(self: &Self) -> Option<client::Expiry>] { Self::expired(self) });
    method!([] [] client::Connector [] [async fn old_connect(self: &Self, stream: tokio::net::TcpStream, name: &str) -> std::io::Result<::tokio_rustls::TlsStream<tokio::net::TcpStream>>] { Self::connect(self, stream, name).await });
    { fn is() where client::Connector: Send + Sync + Unpin + Clone + std::fmt::Debug {} }
    { fn fields(value: &client::Expiry) { if let client::Expiry { .. } = value {  } } }
    method!([] [] client::Expiry [] [fn old_left(self: Self) -> std::time::Duration] { Self::left(self) });
    method!([] [] client::Expiry [] [fn old_has_passed(self: Self) -> bool] { Self::has_passed(self) });
    { fn is(value: client::Expiry) -> impl std::convert::From<tokio_rustls::rustls::pki_types::UnixTime> { value } }
    { fn is() where client::Expiry: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + std::cmp::PartialOrd + std::cmp::Ord + std::fmt::Display {} }
    method!([] [] client::Client [] [async fn old_open_account(self: &Self, terms: &client::accounts::AccountTerms) -> Result<client::Written<client::answer::Created<client::accounts::AccountState>>, client::Error>] { Self::open_account(self, terms).await });
    method!([] [] client::Client [] [async fn old_set_credit_limit(self: &Self, id: &str, limit: &client::Amount) -> Result<client::Written<client::accounts::AccountState>, client::Error>] { Self::set_credit_limit(self, id, limit).await });
    method!([] [] client::Client [] [async fn old_account_state(self: &Self, id: &str) -> Result<Option<client::Read<client::accounts::AccountState>>, client::Error>] { Self::account_state(self, id).await });
    method!([] [] client::Client [] [fn old_find_accounts(self: &Self, query: &client::accounts::AccountQuery) -> client::Rows<client::accounts::AccountState>] { Self::find_accounts(self, query) });
    method!([] [] client::Client [] [fn old_all_ledgers(self: &Self) -> client::Rows<client::api::ledgers::Ledger>] { Self::all_ledgers(self) });
    method!([] [] client::Client [] [fn old_statement_lines(self: &Self, account: &str, from: Option<client::Time>, to: Option<client::Time>) -> client::Rows<client::api::transfers::StatementLine>] { Self::statement_lines(self, account, from, to) });
    method!([] [] client::Client [] [async fn old_sums(self: &Self, ledger: &str, prefix: &str, depth: u8, as_of: &client::AsOf) -> Result<Option<client::Read<client::accounts::PrefixSums>>, client::Error>] { Self::sums(self, ledger, prefix, depth, as_of).await });
    method!([] [] client::Client [] [async fn old_trial_balance_at(self: &Self, ledger: &str, as_of: &client::AsOf) -> Result<Option<client::Read<client::accounts::PastTrialBalance>>, client::Error>] { Self::trial_balance_at(self, ledger, as_of).await });
    method!([] [] client::Client [] [async fn old_get_at(self: &Self, key: &str, index: u64) -> Result<Option<client::Read<client::kv::Value>>, client::Error>] { Self::get_at(self, key, index).await });
    method!([] [] client::Client [] [async fn old_keys(self: &Self, prefix: &str, range: &client::ledgers::Range) -> Result<client::Read<client::Page<client::api::kv::Record>>, client::Error>] { Self::keys(self, prefix, range).await });
    method!([] [] client::Client [] [fn old_all_keys(self: &Self, prefix: &str) -> client::Rows<client::api::kv::Record>] { Self::all_keys(self, prefix) });
    method!([] [] client::Client [] [async fn old_key_history(self: &Self, key: &str, limit: u32) -> Result<client::Read<client::kv::KeyHistory>, client::Error>] { Self::key_history(self, key, limit).await });
    method!([] [] client::Client [] [async fn old_raise_revision(self: &Self, at_least: u64) -> Result<u64, client::Error>] { Self::raise_revision(self, at_least).await });
    method!([] [] client::Client [] [async fn old_stored_reply(self: &Self, key: &str) -> Result<Option<client::Read<client::kv::StoredReply>>, client::Error>] { Self::stored_reply(self, key).await });
    method!([] [] client::Client [] [async fn old_create_lease(self: &Self, ttl: std::time::Duration) -> Result<client::Written<client::leases::Lease>, client::Error>] { Self::create_lease(self, ttl).await });
    method!([] [] client::Client [] [async fn old_put_with_lease(self: &Self, put: &client::kv::Put, lease: u64) -> Result<client::Written<client::kv::Stored>, client::Error>] { Self::put_with_lease(self, put, lease).await });
    method!([] [] client::Client [] [async fn old_lease(self: &Self, id: u64) -> Result<Option<client::Read<client::leases::Lease>>, client::Error>] { Self::lease(self, id).await });
    method!([] [] client::Client [] [async fn old_renew_lease(self: &Self, id: u64) -> Result<client::Written<client::leases::Lease>, client::Error>] { Self::renew_lease(self, id).await });
    method!([] [] client::Client [] [async fn old_revoke_lease(self: &Self, id: u64) -> Result<client::Written<client::leases::Lease>, client::Error>] { Self::revoke_lease(self, id).await });
    method!([] [] client::Client [] [async fn old_create_ledger(self: &Self, new: &client::ledgers::NewLedger) -> Result<client::Written<client::answer::Created<client::api::ledgers::Ledger>>, client::Error>] { Self::create_ledger(self, new).await });
    method!([] [] client::Client [] [async fn old_ledger(self: &Self, id: &str) -> Result<Option<client::Read<client::api::ledgers::Ledger>>, client::Error>] { Self::ledger(self, id).await });
    method!([] [] client::Client [] [async fn old_ledgers(self: &Self, range: &client::ledgers::Range) -> Result<client::Read<client::Page<client::api::ledgers::Ledger>>, client::Error>] { Self::ledgers(self, range).await });
    method!([] [] client::Client [] [async fn old_trial_balance(self: &Self, ledger: &str) -> Result<Option<client::Read<client::api::ledgers::TrialBalance>>, client::Error>] { Self::trial_balance(self, ledger).await });
    method!([] [] client::Client [] [async fn old_create_account(self: &Self, new: &client::ledgers::NewAccount) -> Result<client::Written<client::answer::Created<client::api::ledgers::Account>>, client::Error>] { Self::create_account(self, new).await });
    method!([] [] client::Client [] [async fn old_create_described_account(self: &Self, new: &client::ledgers::NewDescribedAccount) -> Result<client::Written<client::answer::Created<client::ledgers::DescribedAccount>>, client::Error>] { Self::create_described_account(self, new).await });
    method!([] [] client::Client [] [async fn old_accounts_with(self: &Self, metadata: &std::collections::BTreeMap<String, String>, range: &client::ledgers::Range) -> Result<client::Read<client::Page<client::ledgers::DescribedAccount>>, client::Error>] { Self::accounts_with(self, metadata, range).await });
    method!([] [] client::Client [] [async fn old_account(self: &Self, id: &str) -> Result<Option<client::Read<client::api::ledgers::Account>>, client::Error>] { Self::account(self, id).await });
    method!([] [] client::Client [] [async fn old_accounts(self: &Self, filter: &client::ledgers::AccountFilter, range: &client::ledgers::Range) -> Result<client::Read<client::Page<client::api::ledgers::Account>>, client::Error>] { Self::accounts(self, filter, range).await });
    method!([] [] client::Client [] [async fn old_accounts_at(self: &Self, filter: &client::ledgers::AccountFilter, moment: &client::ledgers::Moment, range: &client::ledgers::Range) -> Result<client::Read<client::Page<client::ledgers::PastAccount>>, client::Error>] { Self::accounts_at(self, filter, moment, range).await });
    method!([] [] client::Client [] [async fn old_statement(self: &Self, account: &str, from: Option<&str>, to: Option<&str>, range: &client::ledgers::Range) -> Result<Option<client::Read<client::Page<client::api::transfers::StatementLine>>>, client::Error>] { Self::statement(self, account, from, to, range).await });
    method!([] [] client::Client [] [async fn old_transfer(self: &Self, new: &client::ledgers::NewTransfer) -> Result<client::Written<client::answer::Created<client::ledgers::Transfer>>, client::Error>] { Self::transfer(self, new).await });
    method!([] [] client::Client [] [async fn old_step(self: &Self, new: &client::ledgers::NewStep) -> Result<client::Written<client::answer::Created<client::ledgers::Taken>>, client::Error>] { Self::step(self, new).await });
    method!([] [] client::Client [] [async fn old_transaction(self: &Self, new: &client::ledgers::NewTransaction) -> Result<client::Written<client::answer::Created<client::ledgers::Transaction>>, client::Error>] { Self::transaction(self, new).await });
    method!([] [] client::Client [] [async fn old_change_transaction(self: &Self, id: &str, change: &client::ledgers::Change) -> Result<client::Written<client::ledgers::Transaction>, client::Error>] { Self::change_transaction(self, id, change).await });
    method!([] [] client::Client [] [async fn old_holds_of(self: &Self, account: &str, range: &client::ledgers::Range) -> Result<Option<client::Read<client::Page<client::ledgers::Hold>>>, client::Error>] { Self::holds_of(self, account, range).await });
    method!([] [] client::Client [] [async fn old_transfers(self: &Self, filter: &client::ledgers::TransferFilter, order: client::ledgers::Order, range: &client::ledgers::Range) -> Result<client::Read<client::answer::SearchPage<client::ledgers::Transfer>>, client::Error>] { Self::transfers(self, filter, order, range).await });
    method!([] [] client::Client [] [async fn old_transfers_of(self: &Self, account: &str, order: client::ledgers::Order, range: &client::ledgers::Range) -> Result<Option<client::Read<client::Page<client::ledgers::Transfer>>>, client::Error>] { Self::transfers_of(self, account, order, range).await });
    method!([] [] client::Client [] [async fn old_holder(self: &Self, name: &str) -> Result<Option<client::api::kv::Record>, client::Error>] { Self::holder(self, name).await });
    method!([] [] client::Client [] [fn old_rows<T>(self: &Self, ask: client::Ask) -> client::Rows<T>] { Self::rows(self, ask) });
    method!([] [] client::Client [] [async fn old_pay(self: &Self, new: &client::payments::NewPayment) -> Result<client::Written<client::answer::Created<client::payments::Payment>>, client::Error>] { Self::pay(self, new).await });
    method!([] [] client::Client [] [async fn old_pay_all(self: &Self, payments: &[client::payments::NewPayment]) -> Result<client::Written<client::ledgers::BatchResults>, client::Error>] { Self::pay_all(self, payments).await });
    method!([] [] client::Client [] [async fn old_payment(self: &Self, id: &str) -> Result<Option<client::Read<client::payments::Payment>>, client::Error>] { Self::payment(self, id).await });
    method!([] [] client::Client [] [fn old_steps(self: &Self, id: &str) -> client::Rows<client::payments::TransferState>] { Self::steps(self, id) });
    method!([] [] client::Client [] [fn old_find_transfers(self: &Self, query: &client::payments::TransferQuery) -> client::Rows<client::payments::TransferState>] { Self::find_transfers(self, query) });
    method!([] [] client::Client [] [async fn old_txn(self: &Self, txn: &client::txn::Txn) -> Result<client::Written<client::txn::TxnResult>, client::Error>] { Self::txn(self, txn).await });
    method!([] [] client::Client [] [fn old_encrypted<S: std::convert::AsRef<str>>(endpoints: &[S], options: client::Options, connector: client::Connector) -> Result<client::Client, String>] { Self::encrypted(endpoints, options, connector) });
    { fn fields(value: &client::accounts::Group) { if let client::accounts::Group { prefix: f0, accounts: f1, debits_posted: f2, credits_posted: f3, balance: f4, display: f5, groups: f6 } = value { let _: &String = f0; let _: &u64 = f1; let _: &u128 = f2; let _: &u128 = f3; let _: &String = f4; let _: &String = f5; let _: &Vec<client::accounts::Group> = f6; } } }
    { fn is<'de>(value: client::accounts::Group) -> impl serde::Deserialize<'de> { value } }
    { fn is() where client::accounts::Group: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &client::accounts::PrefixSums) { if let client::accounts::PrefixSums { ledger: f0, asset: f1, scale: f2, is_final: f3, total: f4 } = value { let _: &String = f0; let _: &String = f1; let _: &u8 = f2; let _: &Option<bool> = f3; let _: &client::accounts::Group = f4; } } }
    { fn is<'de>(value: client::accounts::PrefixSums) -> impl serde::Deserialize<'de> { value } }
    { fn is() where client::accounts::PrefixSums: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &client::accounts::AccountTerms) { if let client::accounts::AccountTerms { .. } = value {  } } }
    method!([] [] client::accounts::AccountTerms [] [fn old_new(id: &str, ledger: &str) -> client::accounts::AccountTerms] { Self::new(id, ledger) });
    method!([] [] client::accounts::AccountTerms [] [fn old_ask(self: &Self) -> client::Ask] { Self::ask(self) });
    method!([] [] client::accounts::AccountTerms [] [fn old_limits(self: Self, limits: client::api::ledgers::Limits) -> client::accounts::AccountTerms] { Self::limits(self, limits) });
    method!([] [] client::accounts::AccountTerms [] [fn old_credit_limit(self: Self, amount: client::Amount) -> client::accounts::AccountTerms] { Self::credit_limit(self, amount) });
    method!([] [] client::accounts::AccountTerms [] [fn old_code(self: Self, code: u32) -> client::accounts::AccountTerms] { Self::code(self, code) });
    method!([] [] client::accounts::AccountTerms [] [fn old_metadata(self: Self, name: &str, value: &str) -> client::accounts::AccountTerms] { Self::metadata(self, name, value) });
    { fn is() where client::accounts::AccountTerms: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + serde::Serialize {} }
    { fn fields(value: &client::accounts::AccountState) { if let client::accounts::AccountState { account: f0, metadata: f1, closed: f2, debits_pending: f3, credits_pending: f4, available: f5, credit_limit: f6, spendable: f7, is_final: f8, .. } = value { let _: &client::api::ledgers::Account = f0; let _: &std::collections::BTreeMap<String, String> = f1; let _: &bool = f2; let _: &Option<u128> = f3; let _: &Option<u128> = f4; let _: &Option<String> = f5; let _: &Option<u128> = f6; let _: &Option<String> = f7; let _: &Option<bool> = f8; } } }
    { fn is<'de>(value: client::accounts::AccountState) -> impl serde::Deserialize<'de> { value } }
    { fn is() where client::accounts::AccountState: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug {} }
    { fn fields(value: &client::accounts::PastTrialBalance) { if let client::accounts::PastTrialBalance { trial: f0, is_final: f1, .. } = value { let _: &client::api::ledgers::TrialBalance = f0; let _: &bool = f1; } } }
    { fn is<'de>(value: client::accounts::PastTrialBalance) -> impl serde::Deserialize<'de> { value } }
    { fn is() where client::accounts::PastTrialBalance: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug {} }
    { fn fields(value: &client::accounts::AccountQuery) { if let client::accounts::AccountQuery { .. } = value {  } } }
    method!([] [] client::accounts::AccountQuery [] [fn old_ledger(self: Self, id: &str) -> client::accounts::AccountQuery] { Self::ledger(self, id) });
    method!([] [] client::accounts::AccountQuery [] [fn old_prefix(self: Self, prefix: &str) -> client::accounts::AccountQuery] { Self::prefix(self, prefix) });
    method!([] [] client::accounts::AccountQuery [] [fn old_code(self: Self, code: u32) -> client::accounts::AccountQuery] { Self::code(self, code) });
    method!([] [] client::accounts::AccountQuery [] [fn old_metadata(self: Self, name: &str, value: &str) -> client::accounts::AccountQuery] { Self::metadata(self, name, value) });
    method!([] [] client::accounts::AccountQuery [] [fn old_as_of(self: Self, as_of: client::AsOf) -> client::accounts::AccountQuery] { Self::as_of(self, as_of) });
    { fn is() where client::accounts::AccountQuery: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + Default {} }
    { fn fields<T>(value: &client::answer::Created<T>) { if let client::answer::Created { existence: f0, row: f1 } = value { let _: &client::answer::Existence = f0; let _: &T = f1; } } }
    { fn is<T>(value: client::answer::Created<T>) -> impl Send where T: Send { value } }
    { fn is<T>(value: client::answer::Created<T>) -> impl Sync where T: Sync { value } }
    { fn is<T>(value: client::answer::Created<T>) -> impl Unpin where T: Unpin { value } }
    { fn is<T>(value: client::answer::Created<T>) -> impl std::panic::UnwindSafe where T: std::panic::UnwindSafe { value } }
    { fn is<T>(value: client::answer::Created<T>) -> impl std::panic::RefUnwindSafe where T: std::panic::RefUnwindSafe { value } }
    { fn is<T: Clone>(value: client::answer::Created<T>) -> impl Clone { value } }
    { fn is<T: std::fmt::Debug>(value: client::answer::Created<T>) -> impl std::fmt::Debug { value } }
    { fn is<T>(value: client::answer::Created<T>) -> impl serde::Serialize where T: serde::Serialize { value } }
    { fn is<'de, T>(value: client::answer::Created<T>) -> impl serde::Deserialize<'de> where T: serde::Deserialize<'de> { value } }
    { fn is<T: ::utoipa::ToSchema>(value: client::answer::Created<T>) -> impl ::utoipa::PartialSchema { value } }
    { fn is<T: ::utoipa::ToSchema>(value: client::answer::Created<T>) -> impl ::utoipa::ToSchema { value } }
    { fn fields(value: &client::answer::Existence) { if let client::answer::Existence::Created {  } = value {  } } }
    { fn fields(value: &client::answer::Existence) { if let client::answer::Existence::Existed {  } = value {  } } }
    { fn is<'de>(value: client::answer::Existence) -> impl serde::Deserialize<'de> { value } }
    { fn is() where client::answer::Existence: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields<T>(value: &client::answer::SearchPage<T>) { if let client::answer::SearchPage { page: f0, complete_from: f1 } = value { let _: &client::Page<T> = f0; let _: &Option<String> = f1; } } }
    { fn is<T>(value: client::answer::SearchPage<T>) -> impl Send where T: Send { value } }
    { fn is<T>(value: client::answer::SearchPage<T>) -> impl Sync where T: Sync { value } }
    { fn is<T>(value: client::answer::SearchPage<T>) -> impl Unpin where T: Unpin { value } }
    { fn is<T>(value: client::answer::SearchPage<T>) -> impl std::panic::UnwindSafe where T: std::panic::UnwindSafe { value } }
    { fn is<T>(value: client::answer::SearchPage<T>) -> impl std::panic::RefUnwindSafe where T: std::panic::RefUnwindSafe { value } }
    { fn is<T: Clone>(value: client::answer::SearchPage<T>) -> impl Clone { value } }
    { fn is<T: std::fmt::Debug>(value: client::answer::SearchPage<T>) -> impl std::fmt::Debug { value } }
    { fn is<T>(value: client::answer::SearchPage<T>) -> impl serde::Serialize where T: serde::Serialize { value } }
    { fn is<'de, T>(value: client::answer::SearchPage<T>) -> impl serde::Deserialize<'de> where T: serde::Deserialize<'de> { value } }
    { fn is<T: ::utoipa::ToSchema>(value: client::answer::SearchPage<T>) -> impl ::utoipa::PartialSchema { value } }
    { fn is<T: ::utoipa::ToSchema>(value: client::answer::SearchPage<T>) -> impl ::utoipa::ToSchema { value } }
    { fn fields(value: &client::api::batch::Summary) { if let client::api::batch::Summary { created: f0, exists: f1, refused: f2 } = value { let _: &u64 = f0; let _: &u64 = f1; let _: &u64 = f2; } } }
    { fn is<'de>(value: client::api::batch::Summary) -> impl serde::Deserialize<'de> { value } }
    { fn is() where client::api::batch::Summary: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + Default + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &client::api::batch::BatchFate) { if let client::api::batch::BatchFate::Created {  } = value {  } } }
    { fn fields(value: &client::api::batch::BatchFate) { if let client::api::batch::BatchFate::Exists {  } = value {  } } }
    { fn fields(value: &client::api::batch::BatchFate) { if let client::api::batch::BatchFate::Refused {  } = value {  } } }
    { fn is<'de>(value: client::api::batch::BatchFate) -> impl serde::Deserialize<'de> { value } }
    { fn is() where client::api::batch::BatchFate: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &client::api::cluster::Leader) { if let client::api::cluster::Leader { id: f0, client_url: f1 } = value { let _: &u64 = f0; let _: &String = f1; } } }
    { fn is<'de>(value: client::api::cluster::Leader) -> impl serde::Deserialize<'de> { value } }
    { fn is() where client::api::cluster::Leader: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + serde::Serialize {} }
    { fn fields(value: &client::api::cluster::Member) { if let client::api::cluster::Member { id: f0, role: f1, peer_addr: f2, client_url: f3, matched_index: f4, lag_entries: f5, last_ack_ms: f6, snapshot_percent: f7 } = value { let _: &u64 = f0; let _: &String = f1; let _: &String = f2; let _: &String = f3; let _: &Option<u64> = f4; let _: &Option<u64> = f5; let _: &Option<u64> = f6; let _: &Option<u64> = f7; } } }
    { fn is<'de>(value: client::api::cluster::Member) -> impl serde::Deserialize<'de> { value } }
    { fn is() where client::api::cluster::Member: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + serde::Serialize {} }
    { fn fields(value: &client::api::cluster::Formed) { if let client::api::cluster::Formed::Now {  } = value {  } } }
    { fn fields(value: &client::api::cluster::Formed) { if let client::api::cluster::Formed::Before {  } = value {  } } }
    { fn is<'de>(value: client::api::cluster::Formed) -> impl serde::Deserialize<'de> { value } }
    { fn is() where client::api::cluster::Formed: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &client::api::cluster::Joining) { if let client::api::cluster::Joining { hosts: f0, peer_addr: f1, client_url: f2, waits_for: f3 } = value { let _: &Vec<String> = f0; let _: &String = f1; let _: &String = f2; let _: &String = f3; } } }
    { fn is<'de>(value: client::api::cluster::Joining) -> impl serde::Deserialize<'de> { value } }
    { fn is() where client::api::cluster::Joining: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &client::api::kv::Tag) { if let client::api::kv::Tag { .. } = value {  } } }
    { fn is<'de>(value: client::api::kv::Tag) -> impl serde::Deserialize<'de> { value } }
    { fn is(value: client::api::kv::Tag) -> impl std::convert::From<client::ModIndex> { value } }
    { fn is() where client::api::kv::Tag: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize + std::str::FromStr + std::fmt::Display {} }
    { fn fields(value: &client::api::kv::Record) { if let client::api::kv::Record { key: f0, create_index: f1, mod_index: f2, version: f3, .. } = value { let _: &String = f0; let _: &client::api::kv::Tag = f1; let _: &client::api::kv::Tag = f2; let _: &u64 = f3; } } }
    method!([] [] client::api::kv::Record [] [fn old_create_revision(self: &Self) -> u64] { Self::create_revision(self) });
    method!([] [] client::api::kv::Record [] [fn old_has_lease(self: &Self) -> bool] { Self::has_lease(self) });
    method!([] [] client::api::kv::Record [] [fn old_bytes(self: &Self) -> Option<::bytes::Bytes>] { Self::bytes(self) });
    { fn is<'de>(value: client::api::kv::Record) -> impl serde::Deserialize<'de> { value } }
    { fn is(value: client::api::kv::Record) -> impl std::convert::From<client::KvRow> { value } }
    { fn is() where client::api::kv::Record: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + serde::Serialize {} }
    { fn fields(value: &client::api::kv::OpResult) { if let client::api::kv::OpResult::ModIndex { 0: f0 } = value { let _: &String = f0; } } }
    { fn fields(value: &client::api::kv::OpResult) { if let client::api::kv::OpResult::Deleted { 0: f0 } = value { let _: &u64 = f0; } } }
    { fn fields(value: &client::api::kv::OpResult) { if let client::api::kv::OpResult::Keys { 0: f0 } = value { let _: &Vec<client::api::kv::Record> = f0; } } }
    { fn is<'de>(value: client::api::kv::OpResult) -> impl serde::Deserialize<'de> { value } }
    { fn is() where client::api::kv::OpResult: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + serde::Serialize {} }
    { fn fields(value: &client::api::ledgers::Sums) { if let client::api::ledgers::Sums { debits_posted: f0, credits_posted: f1 } = value { let _: &u128 = f0; let _: &u128 = f1; } } }
    { fn is<'de>(value: client::api::ledgers::Sums) -> impl serde::Deserialize<'de> { value } }
    { fn is() where client::api::ledgers::Sums: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + Default + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &client::api::ledgers::Ledger) { if let client::api::ledgers::Ledger { id: f0, asset: f1, scale: f2, totals: f3, created_at: f4, created_index: f5 } = value { let _: &String = f0; let _: &String = f1; let _: &u8 = f2; let _: &client::api::ledgers::Sums = f3; let _: &String = f4; let _: &u64 = f5; } } }
    { fn is<'de>(value: client::api::ledgers::Ledger) -> impl serde::Deserialize<'de> { value } }
    { fn is() where client::api::ledgers::Ledger: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + serde::Serialize {} }
    { fn fields(value: &client::api::ledgers::TrialBalance) { if let client::api::ledgers::TrialBalance { ledger: f0, asset: f1, scale: f2, accounts: f3, totals: f4, summed: f5, balanced: f6 } = value { let _: &String = f0; let _: &String = f1; let _: &u8 = f2; let _: &u64 = f3; let _: &client::api::ledgers::Sums = f4; let _: &client::api::ledgers::Sums = f5; let _: &bool = f6; } } }
    { fn is<'de>(value: client::api::ledgers::TrialBalance) -> impl serde::Deserialize<'de> { value } }
    { fn is() where client::api::ledgers::TrialBalance: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + serde::Serialize {} }
    { fn fields(value: &client::api::ledgers::Limits) { if let client::api::ledgers::Limits { debits_must_not_exceed_credits: f0, credits_must_not_exceed_debits: f1 } = value { let _: &bool = f0; let _: &bool = f1; } } }
    { fn is<'de>(value: client::api::ledgers::Limits) -> impl serde::Deserialize<'de> { value } }
    { fn is() where client::api::ledgers::Limits: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + Default + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &client::api::ledgers::Account) { if let client::api::ledgers::Account { id: f0, ledger: f1, code: f2, normal_side: f3, limits: f4, balance: f5, created_at: f6, created_index: f7 } = value { let _: &String = f0; let _: &String = f1; let _: &u32 = f2; let _: &String = f3; let _: &client::api::ledgers::Limits = f4; let _: &client::api::ledgers::Balance = f5; let _: &String = f6; let _: &u64 = f7; } } }
    { fn is<'de>(value: client::api::ledgers::Account) -> impl serde::Deserialize<'de> { value } }
    { fn is() where client::api::ledgers::Account: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + serde::Serialize {} }
    { fn fields(value: &client::api::ledgers::Balance) { if let client::api::ledgers::Balance { sums: f0, balance: f1, display: f2, asset: f3 } = value { let _: &client::api::ledgers::Sums = f0; let _: &String = f1; let _: &String = f2; let _: &String = f3; } } }
    { fn is<'de>(value: client::api::ledgers::Balance) -> impl serde::Deserialize<'de> { value } }
    { fn is() where client::api::ledgers::Balance: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + serde::Serialize {} }
    { fn fields(value: &client::api::tokens::Token) { if let client::api::tokens::Token { name: f0, scopes: f1, created_at: f2, expires_at: f3 } = value { let _: &String = f0; let _: &Vec<String> = f1; let _: &String = f2; let _: &Option<String> = f3; } } }
    { fn is<'de>(value: client::api::tokens::Token) -> impl serde::Deserialize<'de> { value } }
    { fn is() where client::api::tokens::Token: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + serde::Serialize {} }
    { fn fields(value: &client::api::tokens::Tokens) { if let client::api::tokens::Tokens { tokens: f0 } = value { let _: &Vec<client::api::tokens::Token> = f0; } } }
    { fn is<'de>(value: client::api::tokens::Tokens) -> impl serde::Deserialize<'de> { value } }
    { fn is() where client::api::tokens::Tokens: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + serde::Serialize {} }
    { fn fields(value: &client::api::tokens::NewToken) { if let client::api::tokens::NewToken { about: f0, secret: f1 } = value { let _: &client::api::tokens::Token = f0; let _: &String = f1; } } }
    { fn is<'de>(value: client::api::tokens::NewToken) -> impl serde::Deserialize<'de> { value } }
    { fn is() where client::api::tokens::NewToken: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + serde::Serialize {} }
    { fn fields(value: &client::api::transfers::BalancesAfter) { if let client::api::transfers::BalancesAfter { debit: f0, credit: f1 } = value { let _: &client::api::ledgers::Sums = f0; let _: &client::api::ledgers::Sums = f1; } } }
    { fn is<'de>(value: client::api::transfers::BalancesAfter) -> impl serde::Deserialize<'de> { value } }
    { fn is() where client::api::transfers::BalancesAfter: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + Default + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &client::api::transfers::StatementLine) { if let client::api::transfers::StatementLine { kind: f0, time: f1, date: f2, id: f3, other_account: f4, debit: f5, credit: f6, balance: f7, asset: f8, metadata: f9, is_final: f10 } = value { let _: &String = f0; let _: &Option<String> = f1; let _: &Option<String> = f2; let _: &Option<String> = f3; let _: &Option<String> = f4; let _: &Option<String> = f5; let _: &Option<String> = f6; let _: &String = f7; let _: &String = f8; let _: &Option<std::collections::BTreeMap<String, String>> = f9; let _: &Option<bool> = f10; } } }
    let _: [&str; 11] = <client::api::transfers::StatementLine>::NAMES;
    { fn is<'de>(value: client::api::transfers::StatementLine) -> impl serde::Deserialize<'de> { value } }
    { fn is() where client::api::transfers::StatementLine: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &client::cluster::View) { if let client::cluster::View { cluster_id: f0, epoch: f1, node: f2, role: f3, term: f4, leader: f5, members: f6, quorum: f7, changing: f8, next_node_id: f9, last_log_index: f10, commit_index: f11, applied_index: f12, quorum_ack_ms: f13, last_contact_ms: f14, recovered: f15, writes_refused: f16, fault: f17 } = value { let _: &Option<String> = f0; let _: &Option<u64> = f1; let _: &u64 = f2; let _: &String = f3; let _: &u64 = f4; let _: &Option<client::api::cluster::Leader> = f5; let _: &Vec<client::api::cluster::Member> = f6; let _: &u64 = f7; let _: &bool = f8; let _: &Option<u64> = f9; let _: &Option<u64> = f10; let _: &Option<u64> = f11; let _: &Option<u64> = f12; let _: &Option<u64> = f13; let _: &Option<u64> = f14; let _: &bool = f15; let _: &Option<String> = f16; let _: &Option<String> = f17; } } }
    { fn fields(value: &client::cluster::Formation) { if let client::cluster::Formation { result: f0, view: f1 } = value { let _: &client::api::cluster::Formed = f0; let _: &client::cluster::View = f1; } } }
    { fn fields(value: &client::events::Event) { if let client::events::Event { id: f0, name: f1, data: f2, time: f3, author: f4, .. } = value { let _: &String = f0; let _: &String = f1; let _: &::serde_json::Value = f2; let _: &Option<String> = f3; let _: &Option<String> = f4; } } }
    method!([] [] client::events::Events [] [fn old_within(self: Self, session: client::Session) -> client::events::Events] { Self::within(self, session) });
    { fn fields(value: &client::kv::Condition) { if let client::kv::Condition::At { 0: f0 } = value { let _: &client::api::kv::Tag = f0; } } }
    { fn fields(value: &client::kv::Value) { if let client::kv::Value { value: f0, tag: f1, version: f2 } = value { let _: &::bytes::Bytes = f0; let _: &client::api::kv::Tag = f1; let _: &u64 = f2; } } }
    { fn fields(value: &client::kv::Stored) { if let client::kv::Stored { tag: f0, version: f1 } = value { let _: &client::api::kv::Tag = f0; let _: &u64 = f1; } } }
    { fn fields(value: &client::kv::Deleted) { if let client::kv::Deleted { was: f0 } = value { let _: &client::api::kv::Tag = f0; } } }
    { fn fields(value: &client::kv::KeyHistory) { if let client::kv::KeyHistory { events: f0, since: f1, .. } = value { let _: &Vec<client::events::Event> = f0; let _: &String = f1; } } }
    { fn is<'de>(value: client::kv::KeyHistory) -> impl serde::Deserialize<'de> { value } }
    { fn is() where client::kv::KeyHistory: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug {} }
    { fn fields(value: &client::kv::StoredReply) { if let client::kv::StoredReply { written_index: f0, result: f1, .. } = value { let _: &u64 = f0; let _: &::serde_json::Value = f1; } } }
    { fn is<'de>(value: client::kv::StoredReply) -> impl serde::Deserialize<'de> { value } }
    { fn is() where client::kv::StoredReply: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug {} }
    { fn fields(value: &client::leases::Lease) { if let client::leases::Lease { id: f0, ttl: f1, left: f2, keys: f3, .. } = value { let _: &u64 = f0; let _: &std::time::Duration = f1; let _: &Option<std::time::Duration> = f2; let _: &Option<Vec<String>> = f3; } } }
    { fn is<'de>(value: client::leases::Lease) -> impl serde::Deserialize<'de> { value } }
    { fn is() where client::leases::Lease: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug {} }
    { fn fields(value: &client::ledgers::NewAccount) { if let client::ledgers::NewAccount { id: f0, ledger: f1, code: f2, limits: f3 } = value { let _: &String = f0; let _: &String = f1; let _: &u32 = f2; let _: &client::api::ledgers::Limits = f3; } } }
    { fn fields(value: &client::ledgers::DescribedAccount) { if let client::ledgers::DescribedAccount { account: f0, metadata: f1, closed: f2 } = value { let _: &client::api::ledgers::Account = f0; let _: &std::collections::BTreeMap<String, String> = f1; let _: &bool = f2; } } }
    { fn fields(value: &client::ledgers::PastAccount) { if let client::ledgers::PastAccount { account: f0, is_final: f1 } = value { let _: &client::api::ledgers::Account = f0; let _: &bool = f1; } } }
    { fn fields(value: &client::ledgers::Transfer) { if let client::ledgers::Transfer { id: f0, status: f1, refusal: f2, ledger: f3, debit_account: f4, credit_account: f5, amount: f6, code: f7, linked: f8, metadata: f9, balances_after: f10, created_at: f11, created_index: f12, seq: f13 } = value { let _: &String = f0; let _: &String = f1; let _: &Option<String> = f2; let _: &Option<String> = f3; let _: &String = f4; let _: &String = f5; let _: &u128 = f6; let _: &u32 = f7; let _: &bool = f8; let _: &std::collections::BTreeMap<String, String> = f9; let _: &client::api::transfers::BalancesAfter = f10; let _: &String = f11; let _: &u64 = f12; let _: &u32 = f13; } } }
    { fn fields(value: &client::ledgers::BatchResults) { if let client::ledgers::BatchResults { summary: f0, results: f1 } = value { let _: &client::api::batch::Summary = f0; let _: &Vec<client::ledgers::BatchResult> = f1; } } }
    { fn fields(value: &client::ledgers::BatchResult) { if let client::ledgers::BatchResult { id: f0, result: f1, code: f2, detail: f3 } = value { let _: &String = f0; let _: &client::api::batch::BatchFate = f1; let _: &Option<String> = f2; let _: &Option<String> = f3; } } }
    { fn fields(value: &client::payments::TransferKind) { if let client::payments::TransferKind::Hold { .. } = value {  } } }
    { fn fields(value: &client::payments::TransferKind) { if let client::payments::TransferKind::Capture { .. } = value {  } } }
    { fn fields(value: &client::payments::TransferKind) { if let client::payments::TransferKind::Void { .. } = value {  } } }
    { fn fields(value: &client::payments::TransferKind) { if let client::payments::TransferKind::Refund { .. } = value {  } } }
    { fn fields(value: &client::payments::TransferKind) { if let client::payments::TransferKind::Other { .. } = value {  } } }
    { fn is<'de>(value: client::payments::TransferKind) -> impl serde::Deserialize<'de> { value } }
    { fn is() where client::payments::TransferKind: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &client::payments::Movement) { if let client::payments::Movement { .. } = value {  } } }
    method!([] [] client::payments::Movement [] [fn old_transfer(debit: &str, credit: &str, quantity: impl std::convert::Into<client::Quantity>) -> client::payments::Movement] { Self::transfer(debit, credit, quantity) });
    method!([] [] client::payments::Movement [] [fn old_hold(debit: &str, credit: &str, quantity: impl std::convert::Into<client::Quantity>) -> client::payments::Movement] { Self::hold(debit, credit, quantity) });
    method!([] [] client::payments::Movement [] [fn old_capture(of: &str) -> client::payments::Movement] { Self::capture(of) });
    method!([] [] client::payments::Movement [] [fn old_void(of: &str) -> client::payments::Movement] { Self::void(of) });
    method!([] [] client::payments::Movement [] [fn old_refund(of: &str) -> client::payments::Movement] { Self::refund(of) });
    method!([] [] client::payments::Movement [] [fn old_amount(self: Self, amount: client::Amount) -> client::payments::Movement] { Self::amount(self, amount) });
    method!([] [] client::payments::Movement [] [fn old_keep(self: Self) -> client::payments::Movement] { Self::keep(self) });
    method!([] [] client::payments::Movement [] [fn old_expires_in(self: Self, time: std::time::Duration) -> client::payments::Movement] { Self::expires_in(self, time) });
    method!([] [] client::payments::Movement [] [fn old_fee(self: Self, fee: client::payments::Fee) -> client::payments::Movement] { Self::fee(self, fee) });
    method!([] [] client::payments::Movement [] [fn old_code(self: Self, code: u32) -> client::payments::Movement] { Self::code(self, code) });
    { fn is() where client::payments::Movement: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + serde::Serialize {} }
    { fn fields(value: &client::payments::Fee) { if let client::payments::Fee { .. } = value {  } } }
    method!([] [] client::payments::Fee [] [fn old_to(account: &str) -> client::payments::Fee] { Self::to(account) });
    method!([] [] client::payments::Fee [] [fn old_amount(self: Self, amount: client::Amount) -> client::payments::Fee] { Self::amount(self, amount) });
    method!([] [] client::payments::Fee [] [fn old_share(self: Self, share: &str) -> client::payments::Fee] { Self::share(self, share) });
    method!([] [] client::payments::Fee [] [fn old_remainder(self: Self, side: client::payments::Remainder) -> client::payments::Fee] { Self::remainder(self, side) });
    { fn is() where client::payments::Fee: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + serde::Serialize {} }
    { fn fields(value: &client::payments::Remainder) { if let client::payments::Remainder::Payee {  } = value {  } } }
    { fn fields(value: &client::payments::Remainder) { if let client::payments::Remainder::Fee {  } = value {  } } }
    { fn is() where client::payments::Remainder: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &client::payments::NewPayment) { if let client::payments::NewPayment { .. } = value {  } } }
    method!([] [] client::payments::NewPayment [] [fn old_new(id: &str, movement: client::payments::Movement) -> client::payments::NewPayment] { Self::new(id, movement) });
    method!([] [] client::payments::NewPayment [] [fn old_and(self: Self, movement: client::payments::Movement) -> client::payments::NewPayment] { Self::and(self, movement) });
    method!([] [] client::payments::NewPayment [] [fn old_metadata(self: Self, name: &str, value: &str) -> client::payments::NewPayment] { Self::metadata(self, name, value) });
    method!([] [] client::payments::NewPayment [] [fn old_ask(self: &Self) -> client::Ask] { Self::ask(self) });
    { fn is() where client::payments::NewPayment: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + serde::Serialize {} }
    { fn fields(value: &client::payments::Payment) { if let client::payments::Payment { postings: f0, .. } = value { let _: &Vec<client::payments::TransferState> = f0; } } }
    { fn is<'de>(value: client::payments::Payment) -> impl serde::Deserialize<'de> { value } }
    { fn is() where client::payments::Payment: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug {} }
    { fn fields(value: &client::payments::TransferState) { if let client::payments::TransferState { id: f0, kind: f1, of: f2, status: f3, refusal: f4, ledger: f5, debit_account: f6, credit_account: f7, minor_units: f8, refunded: f9, refundable: f10, remaining: f11, code: f12, metadata: f13, created_at: f14, created_index: f15, author: f16, expires_at: f17, .. } = value { let _: &String = f0; let _: &Option<client::payments::TransferKind> = f1; let _: &Option<String> = f2; let _: &String = f3; let _: &Option<String> = f4; let _: &Option<String> = f5; let _: &String = f6; let _: &String = f7; let _: &u128 = f8; let _: &Option<u128> = f9; let _: &Option<u128> = f10; let _: &Option<u128> = f11; let _: &u32 = f12; let _: &std::collections::BTreeMap<String, String> = f13; let _: &std::time::SystemTime = f14; let _: &u64 = f15; let _: &Option<String> = f16; let _: &Option<std::time::SystemTime> = f17; } } }
    { fn is<'de>(value: client::payments::TransferState) -> impl serde::Deserialize<'de> { value } }
    { fn is() where client::payments::TransferState: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug {} }
    { fn fields(value: &client::payments::TransferQuery) { if let client::payments::TransferQuery { .. } = value {  } } }
    method!([] [] client::payments::TransferQuery [] [fn old_account(self: Self, id: &str) -> client::payments::TransferQuery] { Self::account(self, id) });
    method!([] [] client::payments::TransferQuery [] [fn old_ledger(self: Self, id: &str) -> client::payments::TransferQuery] { Self::ledger(self, id) });
    method!([] [] client::payments::TransferQuery [] [fn old_metadata(self: Self, name: &str, value: &str) -> client::payments::TransferQuery] { Self::metadata(self, name, value) });
    method!([] [] client::payments::TransferQuery [] [fn old_code(self: Self, code: u32) -> client::payments::TransferQuery] { Self::code(self, code) });
    method!([] [] client::payments::TransferQuery [] [fn old_from(self: Self, time: impl std::convert::Into<client::Time>) -> client::payments::TransferQuery] { Self::from(self, time) });
    method!([] [] client::payments::TransferQuery [] [fn old_to(self: Self, time: impl std::convert::Into<client::Time>) -> client::payments::TransferQuery] { Self::to(self, time) });
    method!([] [] client::payments::TransferQuery [] [fn old_by_date(self: Self) -> client::payments::TransferQuery] { Self::by_date(self) });
    method!([] [] client::payments::TransferQuery [] [fn old_newest_first(self: Self) -> client::payments::TransferQuery] { Self::newest_first(self) });
    method!([] [] client::payments::TransferQuery [] [fn old_held(self: Self) -> client::payments::TransferQuery] { Self::held(self) });
    method!([] [] client::payments::TransferQuery [] [fn old_steps(self: Self) -> client::payments::TransferQuery] { Self::steps(self) });
    { fn is() where client::payments::TransferQuery: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + Default {} }
    { fn fields(value: &client::txn::Txn) { if let client::txn::Txn { .. } = value {  } } }
    method!([] [] client::txn::Txn [] [fn old_if_present(self: Self, key: &str) -> client::txn::Txn] { Self::if_present(self, key) });
    method!([] [] client::txn::Txn [] [fn old_if_absent(self: Self, key: &str) -> client::txn::Txn] { Self::if_absent(self, key) });
    method!([] [] client::txn::Txn [] [fn old_if_at(self: Self, key: &str, mod_index: client::api::kv::Tag) -> client::txn::Txn] { Self::if_at(self, key, mod_index) });
    method!([] [] client::txn::Txn [] [fn old_if_value(self: Self, key: &str, value: &[u8]) -> client::txn::Txn] { Self::if_value(self, key, value) });
    method!([] [] client::txn::Txn [] [fn old_then(self: Self, operation: client::txn::Operation) -> client::txn::Txn] { Self::then(self, operation) });
    method!([] [] client::txn::Txn [] [fn old_otherwise(self: Self, operation: client::txn::Operation) -> client::txn::Txn] { Self::otherwise(self, operation) });
    method!([] [] client::txn::Txn [] [fn old_idempotency_key(self: Self, key: client::Key) -> client::txn::Txn] { Self::idempotency_key(self, key) });
    { fn is() where client::txn::Txn: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + serde::Serialize + Default {} }
    { fn fields(value: &client::txn::Operation) { if let client::txn::Operation { .. } = value {  } } }
    method!([] [] client::txn::Operation [] [fn old_put(key: &str, value: &[u8]) -> client::txn::Operation] { Self::put(key, value) });
    method!([] [] client::txn::Operation [] [fn old_get(key: &str) -> client::txn::Operation] { Self::get(key) });
    method!([] [] client::txn::Operation [] [fn old_get_prefix(prefix: &str) -> client::txn::Operation] { Self::get_prefix(prefix) });
    method!([] [] client::txn::Operation [] [fn old_delete(key: &str) -> client::txn::Operation] { Self::delete(key) });
    method!([] [] client::txn::Operation [] [fn old_delete_prefix(prefix: &str) -> client::txn::Operation] { Self::delete_prefix(prefix) });
    method!([] [] client::txn::Operation [] [fn old_ttl(self: Self, ttl: std::time::Duration) -> client::txn::Operation] { Self::ttl(self, ttl) });
    method!([] [] client::txn::Operation [] [fn old_lease(self: Self, id: u64) -> client::txn::Operation] { Self::lease(self, id) });
    { fn is() where client::txn::Operation: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + serde::Serialize {} }
    { fn fields(value: &client::txn::TxnResult) { if let client::txn::TxnResult { succeeded: f0, results: f1, revision: f2, .. } = value { let _: &bool = f0; let _: &Vec<client::api::kv::OpResult> = f1; let _: &u64 = f2; } } }
    { fn is<'de>(value: client::txn::TxnResult) -> impl serde::Deserialize<'de> { value } }
    { fn is() where client::txn::TxnResult: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug {} }
}
