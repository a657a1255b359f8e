// Written by generate.py.

use quorate::*;

#[rustfmt::skip]
fn uses() {
    { use quorate::machine::{ACCESS_KEY, ASSET_LEN_MAX, Account, AccountRecord, AccountRef, Answer, AnswerRecord, Archived, Attach, BATCH_LEN_MAX, Balance, COPIED_LEN_MAX, COUNTER_KEY, Change, ChangeOf, ChangeRecord, Changed, Command, Compare, Counter, Done, EndedRecord, Ending, Exceeded, Expect, Fault, ForgottenRecord, KEY_LEN_MAX, KeyCommand, KeyRange, KeyedCommand, KvDelete, KvMeta, KvPut, KvPutRecord, KvRow, LEASE_ROWS, Lease, Ledger, LedgerRecord, Left, Limits, METADATA_KEY_LEN_MAX, METADATA_LEN_MAX, METADATA_PAIRS_MAX, METADATA_VALUE_LEN_MAX, Memory, ModIndex, NewAccount, NewLedger, NewTransfer, OPS_MAX, OldAnswer, Op, Outcome, Past, Position, Record, Rejection, Relation, Replayed, Reply, Revisions, RowChange, SCALE_MAX, SmallRow, Step, StepRecord, Store, TTL_MAX, TXN_BYTES_MAX, TXN_KEYS_MAX, Target, TransferRecord, TransferResult, VALUE_LEN_MAX, WINDOW_KEY, Window, account_pair_key, agenda, apply, changed_pair_key, commands, cuts_after, digest, entry, hold_key, holds_key, id, idempotency, lease_key, lease_keys, left_key, memory, metadata, metadata_key, parse_changed_pair_key, parse_cut_key, parse_hold_key, parse_metadata, parse_pending, parse_revision, record, refusal, reply, revision_key, store}; }
    { use quorate::machine::commands::{ACCESS_KEY, ASSET_LEN_MAX, AccountRecord, AccountRef, Attach, BATCH_LEN_MAX, Balance, COPIED_LEN_MAX, COUNTER_KEY, Change, ChangeOf, ChangeRecord, Changed, Command, Compare, Counter, Done, EndedRecord, Ending, Expect, KEY_LEN_MAX, KeyCommand, KeyRange, KvDelete, KvMeta, KvPut, KvPutRecord, KvRow, LEASE_ROWS, Lease, LedgerRecord, Left, Limits, METADATA_KEY_LEN_MAX, METADATA_LEN_MAX, METADATA_PAIRS_MAX, METADATA_VALUE_LEN_MAX, ModIndex, NewAccount, NewLedger, NewTransfer, OPS_MAX, Op, Past, Relation, Revisions, SCALE_MAX, Step, StepRecord, TTL_MAX, TXN_BYTES_MAX, TXN_KEYS_MAX, Target, TransferRecord, VALUE_LEN_MAX, WINDOW_KEY, Window, account_pair_key, agenda, changed_pair_key, cuts_after, hold_key, holds_key, lease_key, lease_keys, left_key, metadata_key, parse_changed_pair_key, parse_cut_key, parse_hold_key, parse_metadata, parse_pending, parse_revision, refusal, revision_key}; }
    { use quorate::machine::commands::agenda::{Clock, GAP_MAX_NS, Item, STANDSTILL, Upcoming, next_due, now, parse_standstill}; }
    { use quorate::machine::commands::refusal::{AMOUNT_OVERFLOW, CHAIN_FAILED, CREDIT_ACCOUNT_CLOSED, CREDIT_ACCOUNT_NOT_FOUND, DEBIT_ACCOUNT_CLOSED, DEBIT_ACCOUNT_NOT_FOUND, EXCEEDS_CREDITS, EXCEEDS_DEBITS, LAST, name, number}; }
    { use quorate::machine::digest::{Chain, GENESIS}; }
    { use quorate::machine::entry::{ENTRY_LEN_MAX, Entry, FORMAT, HEADER_LEN, LEVEL, RULES, assemble, encode_command, switch, write_header}; }
    { use quorate::machine::id::{AccountNumber, FINGERPRINT_LEN, ID_LEN_MAX, KEY_LEN_MAX, LedgerNumber, POSTINGS_MAX, is_digits, is_key, is_posting, is_transfer, is_valid, named_transfer, names_transfer, parse, parse_transfer, posting}; }
    { use quorate::machine::idempotency::{AnswerRecord, FORGET_MIN, ForgottenRecord, KEYS_MAX, KeyedCommand, RETENTION_NS, fingerprint}; }
    { use quorate::machine::memory::{Memory}; }
    { use quorate::machine::metadata::{SEARCHED_LEN_MAX, pairs}; }
    { use quorate::machine::record::{Position, Record}; }
    { use quorate::machine::reply::{Exceeded, Existence, Rejection, Replayed, Reply, TransferResult, fields}; }
    { use quorate::machine::reply::fields::{AMOUNT, ASSET, CODE, CREDIT_ACCOUNT, DEBIT_ACCOUNT, EXPIRES_IN, KEEP, KIND, LEDGER, LIMITS, LINKED, METADATA, NAMES, OF, SCALE, names}; }
    { use quorate::machine::store::{Account, Answer, Archived, CLOSED, Fault, HAS_CHANGES, HAS_METADATA, HELD, Ledger, OldAnswer, RowChange, Side, SmallRow, Store, mark_key, mark_range, parse_mark, post, sides, unpost}; }
    { use quorate::machine::agenda::{Clock, GAP_MAX_NS, Item, STANDSTILL, Upcoming, next_due, now, parse_standstill}; }
    { use quorate::machine::refusal::{AMOUNT_OVERFLOW, CHAIN_FAILED, CREDIT_ACCOUNT_CLOSED, CREDIT_ACCOUNT_NOT_FOUND, DEBIT_ACCOUNT_CLOSED, DEBIT_ACCOUNT_NOT_FOUND, EXCEEDS_CREDITS, EXCEEDS_DEBITS, LAST, name, number}; }
    { fn fields(value: &machine::Outcome) { if let machine::Outcome { time_ns: f0, level: f1, replies: f2 } = value { let _: &u64 = f0; let _: &u8 = f1; let _: &Vec<machine::Reply> = f2; } } }
    { fn is() where machine::Outcome: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn old_apply<S: machine::Store>(bytes: &[u8], index: u64, last_time_ns: u64, store: &mut S) -> Result<machine::Outcome, machine::Fault> { machine::apply(bytes, index, last_time_ns, store) } }
    { fn fields<'a>(value: &machine::AnswerRecord<'a>) { if let machine::AnswerRecord { key: f0, fingerprint: f1, time_ns: f2, reply: f3 } = value { let _: &&'a str = f0; let _: &[u8; 32] = f1; let _: &u64 = f2; let _: &&'a [u8] = f3; } } }
    { fn is<'a>(value: machine::AnswerRecord<'a>) -> impl Send { value } }
    { fn is<'a>(value: machine::AnswerRecord<'a>) -> impl Sync { value } }
    { fn is<'a>(value: machine::AnswerRecord<'a>) -> impl Unpin { value } }
    { fn is<'a>(value: machine::AnswerRecord<'a>) -> impl std::panic::UnwindSafe { value } }
    { fn is<'a>(value: machine::AnswerRecord<'a>) -> impl std::panic::RefUnwindSafe { value } }
    { fn is<'a>(value: machine::AnswerRecord<'a>) -> impl Clone { value } }
    { fn is<'a>(value: machine::AnswerRecord<'a>) -> impl Copy { value } }
    { fn is<'a>(value: machine::AnswerRecord<'a>) -> impl std::fmt::Debug { value } }
    { fn is<'a>(value: machine::AnswerRecord<'a>) -> impl std::cmp::PartialEq { value } }
    { fn is<'a>(value: machine::AnswerRecord<'a>) -> impl std::cmp::Eq { value } }
    { fn fields<'a>(value: &machine::ForgottenRecord<'a>) { if let machine::ForgottenRecord { key: f0, at: f1 } = value { let _: &&'a str = f0; let _: &machine::Position = f1; } } }
    { fn is<'a>(value: machine::ForgottenRecord<'a>) -> impl Send { value } }
    { fn is<'a>(value: machine::ForgottenRecord<'a>) -> impl Sync { value } }
    { fn is<'a>(value: machine::ForgottenRecord<'a>) -> impl Unpin { value } }
    { fn is<'a>(value: machine::ForgottenRecord<'a>) -> impl std::panic::UnwindSafe { value } }
    { fn is<'a>(value: machine::ForgottenRecord<'a>) -> impl std::panic::RefUnwindSafe { value } }
    { fn is<'a>(value: machine::ForgottenRecord<'a>) -> impl Clone { value } }
    { fn is<'a>(value: machine::ForgottenRecord<'a>) -> impl Copy { value } }
    { fn is<'a>(value: machine::ForgottenRecord<'a>) -> impl std::fmt::Debug { value } }
    { fn is<'a>(value: machine::ForgottenRecord<'a>) -> impl std::cmp::PartialEq { value } }
    { fn is<'a>(value: machine::ForgottenRecord<'a>) -> impl std::cmp::Eq { value } }
    { fn fields<'a>(value: &machine::KeyedCommand<'a>) { if let machine::KeyedCommand { key: f0, fingerprint: f1, command: f2 } = value { let _: &&'a str = f0; let _: &[u8; 32] = f1; let _: &Box<machine::Command<'a>> = f2; } } }
    { fn is<'a>(value: machine::KeyedCommand<'a>) -> impl Send { value } }
    { fn is<'a>(value: machine::KeyedCommand<'a>) -> impl Sync { value } }
    { fn is<'a>(value: machine::KeyedCommand<'a>) -> impl Unpin { value } }
    { fn is<'a>(value: machine::KeyedCommand<'a>) -> impl std::panic::UnwindSafe { value } }
    { fn is<'a>(value: machine::KeyedCommand<'a>) -> impl std::panic::RefUnwindSafe { value } }
    { fn is<'a>(value: machine::KeyedCommand<'a>) -> impl Clone { value } }
    { fn is<'a>(value: machine::KeyedCommand<'a>) -> impl std::fmt::Debug { value } }
    { fn is<'a>(value: machine::KeyedCommand<'a>) -> impl std::cmp::PartialEq { value } }
    { fn is<'a>(value: machine::KeyedCommand<'a>) -> impl std::cmp::Eq { value } }
    { fn fields(value: &machine::Memory) { if let machine::Memory { .. } = value {  } } }
    method!([] [] machine::Memory [] [fn old_dump(self: &Self) -> String] { Self::dump(self) });
    method!([] [] machine::Memory [] [fn old_new() -> machine::Memory] { Self::new() });
    method!([] [] machine::Memory [] [fn old_without_old_values() -> machine::Memory] { Self::without_old_values() });
    method!([] [] machine::Memory [] [fn old_apply(self: &mut Self, index: u64, bytes: &[u8]) -> Result<machine::Outcome, machine::Fault>] { Self::apply(self, index, bytes) });
    method!([] [] machine::Memory [] [fn old_begin(self: &mut Self, index: u64)] { Self::begin(self, index) });
    method!([] [] machine::Memory [] [fn old_finish(self: &mut Self, time_ns: u64)] { Self::finish(self, time_ns) });
    method!([] [] machine::Memory [] [fn old_follow(self: &mut Self, index: u64, time_ns: u64, records: &[machine::Record<'_>]) -> Result<(), String>] { Self::follow(self, index, time_ns, records) });
    method!([] [] machine::Memory [] [fn old_applied(self: &Self) -> u64] { Self::applied(self) });
    method!([] [] machine::Memory [] [fn old_time_ns(self: &Self) -> u64] { Self::time_ns(self) });
    method!([] [] machine::Memory [] [fn old_digest(self: &Self) -> [u8; 32]] { Self::digest(self) });
    method!([] [] machine::Memory [] [fn old_account(self: &Self, number: machine::id::AccountNumber) -> Option<machine::Account>] { Self::account(self, number) });
    method!([] [] machine::Memory [] [fn old_value(self: &Self, key: &str) -> Option<(machine::KvMeta, &[u8])>] { Self::value(self, key) });
    method!([] [] machine::Memory [] [fn old_journal(self: &Self) -> impl std::iter::Iterator<Item = (machine::Position, &[u8])>] { Self::journal(self) });
    { fn is() where machine::Memory: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + Default + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &machine::Position) { if let machine::Position { index: f0, record: f1 } = value { let _: &u64 = f0; let _: &u32 = f1; } } }
    { fn is<'de>(value: machine::Position) -> impl serde::Deserialize<'de> { value } }
    { fn is() where machine::Position: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + std::cmp::PartialOrd + std::cmp::Ord + std::hash::Hash + serde::Serialize + std::fmt::Display {} }
    { fn fields<'a>(value: &machine::Record<'a>) { if let machine::Record::KvPut { 0: f0 } = value { let _: &machine::KvPutRecord<'a> = f0; } } }
    { fn fields<'a>(value: &machine::Record<'a>) { if let machine::Record::KvDeleted { key: f0, revision: f1, was: f2 } = value { let _: &&'a str = f0; let _: &u64 = f1; let _: &machine::ModIndex = f2; } } }
    { fn fields<'a>(value: &machine::Record<'a>) { if let machine::Record::KvWas { 0: f0 } = value { let _: &machine::KvPutRecord<'a> = f0; } } }
    { fn fields<'a>(value: &machine::Record<'a>) { if let machine::Record::Row { 0: f0, 1: f1 } = value { let _: &&'a [u8] = f0; let _: &Option<&'a [u8]> = f1; } } }
    { fn fields<'a>(value: &machine::Record<'a>) { if let machine::Record::LedgerCreated { 0: f0 } = value { let _: &machine::LedgerRecord<'a> = f0; } } }
    { fn fields<'a>(value: &machine::Record<'a>) { if let machine::Record::AccountCreated { 0: f0 } = value { let _: &machine::AccountRecord<'a> = f0; } } }
    { fn fields<'a>(value: &machine::Record<'a>) { if let machine::Record::Transfer { 0: f0 } = value { let _: &machine::TransferRecord<'a> = f0; } } }
    { fn fields<'a>(value: &machine::Record<'a>) { if let machine::Record::Step { 0: f0 } = value { let _: &machine::StepRecord<'a> = f0; } } }
    { fn fields<'a>(value: &machine::Record<'a>) { if let machine::Record::Ended { 0: f0 } = value { let _: &machine::EndedRecord = f0; } } }
    { fn fields<'a>(value: &machine::Record<'a>) { if let machine::Record::Changed { 0: f0 } = value { let _: &machine::ChangeRecord<'a> = f0; } } }
    { fn fields<'a>(value: &machine::Record<'a>) { if let machine::Record::Answered { 0: f0 } = value { let _: &machine::AnswerRecord<'a> = f0; } } }
    { fn fields<'a>(value: &machine::Record<'a>) { if let machine::Record::AnswerForgotten { 0: f0 } = value { let _: &machine::ForgottenRecord<'a> = f0; } } }
    { fn fields<'a>(value: &machine::Record<'a>) { if let machine::Record::StoodStill { total_ns: f0 } = value { let _: &u64 = f0; } } }
    { fn fields<'a>(value: &machine::Record<'a>) { if let machine::Record::Window { 0: f0 } = value { let _: &machine::Window = f0; } } }
    { fn fields<'a>(value: &machine::Record<'a>) { if let machine::Record::Cut { last: f0 } = value { let _: &u64 = f0; } } }
    method!([<'a>] [<'a>] machine::Record<'a> [] [fn old_encode(self: &Self, out: &mut Vec<u8>)] { Self::encode(self, out) });
    method!([<'a>] [<'a>] machine::Record<'a> [] [fn old_transfer(self: &Self) -> Option<&machine::TransferRecord<'a>>] { Self::transfer(self) });
    method!([<'a>] [<'a>] machine::Record<'a> [] [fn old_is_of_ledger(self: &Self) -> bool] { Self::is_of_ledger(self) });
    method!([<'a>] [<'a>] machine::Record<'a> [] [fn old_sides(self: &Self) -> Option<[machine::store::Side; 2]>] { Self::sides(self) });
    method!([<'a>] [<'a>] machine::Record<'a> [] [fn old_rows(self: &Self, at: machine::Position) -> Vec<machine::RowChange>] { Self::rows(self, at) });
    method!([<'a>] [<'a>] machine::Record<'a> [] [fn old_decode(bytes: &'a [u8]) -> Result<machine::Record<'a>, String>] { Self::decode(bytes) });
    { fn is<'a>(value: machine::Record<'a>) -> impl Send { value } }
    { fn is<'a>(value: machine::Record<'a>) -> impl Sync { value } }
    { fn is<'a>(value: machine::Record<'a>) -> impl Unpin { value } }
    { fn is<'a>(value: machine::Record<'a>) -> impl std::panic::UnwindSafe { value } }
    { fn is<'a>(value: machine::Record<'a>) -> impl std::panic::RefUnwindSafe { value } }
    { fn is<'a>(value: machine::Record<'a>) -> impl Clone { value } }
    { fn is<'a>(value: machine::Record<'a>) -> impl Copy { value } }
    { fn is<'a>(value: machine::Record<'a>) -> impl std::fmt::Debug { value } }
    { fn is<'a>(value: machine::Record<'a>) -> impl std::cmp::PartialEq { value } }
    { fn is<'a>(value: machine::Record<'a>) -> impl std::cmp::Eq { value } }
    { fn fields(value: &machine::Exceeded) { if let machine::Exceeded { is_debit: f0, balance: f1, pending: f2 } = value { let _: &bool = f0; let _: &machine::Balance = f1; let _: &u128 = f2; } } }
    { fn is() where machine::Exceeded: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &machine::Rejection) { if let machine::Rejection::KeyNotFound {  } = value {  } } }
    { fn fields(value: &machine::Rejection) { if let machine::Rejection::PreconditionFailed { current: f0 } = value { let _: &Option<machine::ModIndex> = f0; } } }
    { fn fields(value: &machine::Rejection) { if let machine::Rejection::LedgerNotFound {  } = value {  } } }
    { fn fields(value: &machine::Rejection) { if let machine::Rejection::ExistsWithDifferentFields { fields: f0 } = value { let _: &u16 = f0; } } }
    { fn fields(value: &machine::Rejection) { if let machine::Rejection::AmountMustNotBeZero {  } = value {  } } }
    { fn fields(value: &machine::Rejection) { if let machine::Rejection::AccountsMustDiffer {  } = value {  } } }
    { fn fields(value: &machine::Rejection) { if let machine::Rejection::DebitAccountNotFound {  } = value {  } } }
    { fn fields(value: &machine::Rejection) { if let machine::Rejection::CreditAccountNotFound {  } = value {  } } }
    { fn fields(value: &machine::Rejection) { if let machine::Rejection::LedgerMismatch {  } = value {  } } }
    { fn fields(value: &machine::Rejection) { if let machine::Rejection::AmountOverflow {  } = value {  } } }
    { fn fields(value: &machine::Rejection) { if let machine::Rejection::ExceedsCredits { balance: f0 } = value { let _: &machine::Balance = f0; } } }
    { fn fields(value: &machine::Rejection) { if let machine::Rejection::ExceedsDebits { balance: f0 } = value { let _: &machine::Balance = f0; } } }
    { fn fields(value: &machine::Rejection) { if let machine::Rejection::ChainOpen {  } = value {  } } }
    { fn fields(value: &machine::Rejection) { if let machine::Rejection::ChainFailed {  } = value {  } } }
    { fn fields(value: &machine::Rejection) { if let machine::Rejection::IdempotencyKeyReused { index: f0, time_ns: f1 } = value { let _: &u64 = f0; let _: &u64 = f1; } } }
    { fn fields(value: &machine::Rejection) { if let machine::Rejection::IdempotencyKeysFull {  } = value {  } } }
    { fn fields(value: &machine::Rejection) { if let machine::Rejection::ExceedsCreditsWithHolds { balance: f0, pending: f1 } = value { let _: &machine::Balance = f0; let _: &u128 = f1; } } }
    { fn fields(value: &machine::Rejection) { if let machine::Rejection::ExceedsDebitsWithHolds { balance: f0, pending: f1 } = value { let _: &machine::Balance = f0; let _: &u128 = f1; } } }
    { fn fields(value: &machine::Rejection) { if let machine::Rejection::WrongKind {  } = value {  } } }
    { fn fields(value: &machine::Rejection) { if let machine::Rejection::ExceedsRemaining { remaining: f0 } = value { let _: &u128 = f0; } } }
    { fn fields(value: &machine::Rejection) { if let machine::Rejection::HoldEnded { how: f0 } = value { let _: &machine::Ending = f0; } } }
    { fn fields(value: &machine::Rejection) { if let machine::Rejection::AccountClosed { is_debit: f0 } = value { let _: &bool = f0; } } }
    { fn fields(value: &machine::Rejection) { if let machine::Rejection::AccountNotFound {  } = value {  } } }
    { fn fields(value: &machine::Rejection) { if let machine::Rejection::TransferNotFound {  } = value {  } } }
    { fn fields(value: &machine::Rejection) { if let machine::Rejection::MetadataTooLarge {  } = value {  } } }
    { fn fields(value: &machine::Rejection) { if let machine::Rejection::LeaseNotFound {  } = value {  } } }
    { fn fields(value: &machine::Rejection) { if let machine::Rejection::LeaseExists {  } = value {  } } }
    { fn fields(value: &machine::Rejection) { if let machine::Rejection::DuplicateKey {  } = value {  } } }
    { fn fields(value: &machine::Rejection) { if let machine::Rejection::TxnTooLarge {  } = value {  } } }
    { fn fields(value: &machine::Rejection) { if let machine::Rejection::Compacted {  } = value {  } } }
    { fn fields(value: &machine::Rejection) { if let machine::Rejection::FutureRevision {  } = value {  } } }
    method!([] [] machine::Rejection [] [fn old_exceeded(self: &Self) -> Option<machine::Exceeded>] { Self::exceeded(self) });
    method!([] [] machine::Rejection [] [fn old_remembered_as(self: &Self) -> Option<u16>] { Self::remembered_as(self) });
    method!([] [] machine::Rejection [] [fn old_remembered_in(record: &machine::TransferRecord<'_>, pending: [machine::Balance; 2]) -> Option<machine::Rejection>] { Self::remembered_in(record, pending) });
    method!([] [] machine::Rejection [] [fn old_code(self: &Self) -> &'static str] { Self::code(self) });
    { fn is<'de>(value: machine::Rejection) -> impl serde::Deserialize<'de> { value } }
    { fn is() where machine::Rejection: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &machine::Replayed) { if let machine::Replayed { index: f0, reply: f1 } = value { let _: &u64 = f0; let _: &Box<machine::Reply> = f1; } } }
    { fn is() where machine::Replayed: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &machine::Reply) { if let machine::Reply::Rejected { 0: f0 } = value { let _: &machine::Rejection = f0; } } }
    { fn fields(value: &machine::Reply) { if let machine::Reply::KvPut { 0: f0 } = value { let _: &machine::KvMeta = f0; } } }
    { fn fields(value: &machine::Reply) { if let machine::Reply::KvDeleted { was: f0 } = value { let _: &machine::ModIndex = f0; } } }
    { fn fields(value: &machine::Reply) { if let machine::Reply::Ledger { existence: f0, totals: f1 } = value { let _: &machine::reply::Existence = f0; let _: &machine::Balance = f1; } } }
    { fn fields(value: &machine::Reply) { if let machine::Reply::Account { existence: f0, balance: f1 } = value { let _: &machine::reply::Existence = f0; let _: &machine::Balance = f1; } } }
    { fn fields(value: &machine::Reply) { if let machine::Reply::Transfers { 0: f0 } = value { let _: &Vec<machine::TransferResult> = f0; } } }
    { fn fields(value: &machine::Reply) { if let machine::Reply::Changed {  } = value {  } } }
    { fn fields(value: &machine::Reply) { if let machine::Reply::Keys { revision: f0, results: f1 } = value { let _: &u64 = f0; let _: &Vec<machine::Done> = f1; } } }
    { fn fields(value: &machine::Reply) { if let machine::Reply::Replayed { 0: f0 } = value { let _: &machine::Replayed = f0; } } }
    method!([] [] machine::Reply [] [fn old_to_bytes(self: &Self) -> Vec<u8>] { Self::to_bytes(self) });
    method!([] [] machine::Reply [] [fn old_from_bytes(bytes: &[u8]) -> Result<machine::Reply, String>] { Self::from_bytes(bytes) });
    { fn is<'de>(value: machine::Reply) -> impl serde::Deserialize<'de> { value } }
    { fn is() where machine::Reply: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &machine::TransferResult) { if let machine::TransferResult::Created { 0: f0 } = value { let _: &machine::Position = f0; } } }
    { fn fields(value: &machine::TransferResult) { if let machine::TransferResult::Exists { 0: f0 } = value { let _: &machine::Position = f0; } } }
    { fn fields(value: &machine::TransferResult) { if let machine::TransferResult::Refused { 0: f0 } = value { let _: &machine::Rejection = f0; } } }
    method!([] [] machine::TransferResult [] [fn old_position(self: &Self) -> Option<machine::Position>] { Self::position(self) });
    { fn is<'de>(value: machine::TransferResult) -> impl serde::Deserialize<'de> { value } }
    { fn is() where machine::TransferResult: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &machine::Account) { if let machine::Account { ledger: f0, code: f1, limits: f2, balance: f3, marks: f4 } = value { let _: &machine::id::LedgerNumber = f0; let _: &u32 = f1; let _: &machine::Limits = f2; let _: &machine::Balance = f3; let _: &u8 = f4; } } }
    method!([] [] machine::Account [] [fn old_set_mark(self: &mut Self, mark: u8, is_set: bool)] { Self::set_mark(self, mark, is_set) });
    { fn is() where machine::Account: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &machine::Answer) { if let machine::Answer { at: f0, time_ns: f1, fingerprint: f2 } = value { let _: &machine::Position = f0; let _: &u64 = f1; let _: &[u8; 32] = f2; } } }
    { fn is() where machine::Answer: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &machine::Archived) { if let machine::Archived { file: f0, hash: f1, times_ns: f2 } = value { let _: &String = f0; let _: &[u8; 32] = f1; let _: &[u64; 2] = f2; } } }
    { fn is(value: machine::Fault) -> impl std::convert::From<machine::Archived> { value } }
    { fn is() where machine::Archived: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &machine::Fault) { if let machine::Fault { what: f0, is_damage: f1, archived: f2 } = value { let _: &String = f0; let _: &bool = f1; let _: &Option<Box<machine::Archived>> = f2; } } }
    method!([] [] machine::Fault [] [fn old_new(what: impl std::convert::Into<String>) -> machine::Fault] { Self::new(what) });
    method!([] [] machine::Fault [] [fn old_damage(what: impl std::convert::Into<String>) -> machine::Fault] { Self::damage(what) });
    { fn is(value: storage::state::Unusable) -> impl std::convert::From<machine::Fault> { value } }
    { fn is(value: storage::OpenError) -> impl std::convert::From<machine::Fault> { value } }
    { fn is() where machine::Fault: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::error::Error + std::fmt::Display {} }
    { fn fields(value: &machine::Ledger) { if let machine::Ledger { scale: f0, debits: f1, credits: f2 } = value { let _: &u8 = f0; let _: &u128 = f1; let _: &u128 = f2; } } }
    { fn is() where machine::Ledger: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &machine::OldAnswer) { if let machine::OldAnswer { at: f0, time_ns: f1, key: f2 } = value { let _: &machine::Position = f0; let _: &u64 = f1; let _: &String = f2; } } }
    { fn is() where machine::OldAnswer: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { trait Old: machine::Store + Sized { fn old_ledger_count(self: &Self) -> machine::id::LedgerNumber { machine::Store::ledger_count(self) } } }
    { trait Old: machine::Store + Sized { fn old_ledger(self: &Self, number: machine::id::LedgerNumber) -> Option<machine::Ledger> { machine::Store::ledger(self, number) } } }
    { trait Old: machine::Store + Sized { fn old_ledger_asset(self: &Self, number: machine::id::LedgerNumber) -> Option<&str> { machine::Store::ledger_asset(self, number) } } }
    { trait Old: machine::Store + Sized { fn old_find_ledger(self: &Self, id: &str) -> Option<machine::id::LedgerNumber> { machine::Store::find_ledger(self, id) } } }
    { trait Old: machine::Store + Sized { fn old_account_count(self: &Self) -> machine::id::AccountNumber { machine::Store::account_count(self) } } }
    { trait Old: machine::Store + Sized { fn old_load_account(self: &Self, number: machine::id::AccountNumber) -> Result<Option<machine::Account>, machine::Fault> { machine::Store::load_account(self, number) } } }
    { trait Old: machine::Store + Sized { fn old_find_account(self: &mut Self, id: &str) -> Result<Option<machine::id::AccountNumber>, machine::Fault> { machine::Store::find_account(self, id) } } }
    { trait Old: machine::Store + Sized { fn old_account_id(self: &mut Self, number: machine::id::AccountNumber) -> Result<String, machine::Fault> { machine::Store::account_id(self, number) } } }
    { trait Old: machine::Store + Sized { fn old_expect(self: &mut Self, batch: &[machine::NewTransfer<'_>]) -> Result<(), machine::Fault> { machine::Store::expect(self, batch) } } }
    { trait Old: machine::Store + Sized { fn old_find_transfer(self: &mut Self, id: &str) -> Result<Option<machine::Position>, machine::Fault> { machine::Store::find_transfer(self, id) } } }
    { trait Old: machine::Store + Sized { fn old_record(self: &mut Self, at: machine::Position) -> Result<Vec<u8>, machine::Fault> { machine::Store::record(self, at) } } }
    { trait Old: machine::Store + Sized { fn old_past(self: &mut Self, at: machine::Position) -> Result<machine::Past, machine::Fault> { machine::Store::past(self, at) } } }
    { trait Old: machine::Store + Sized { fn old_kv(self: &mut Self, key: &str) -> Result<Option<machine::KvMeta>, machine::Fault> { machine::Store::kv(self, key) } } }
    { trait Old: machine::Store + Sized { fn old_kv_value(self: &mut Self, key: &str, len_max: usize) -> Result<Option<::bytes::Bytes>, machine::Fault> { machine::Store::kv_value(self, key, len_max) } } }
    { trait Old: machine::Store + Sized { fn old_kv_range(self: &mut Self, range: &machine::KeyRange, max: usize) -> Result<Vec<(String, machine::KvMeta)>, machine::Fault> { machine::Store::kv_range(self, range, max) } } }
    { trait Old: machine::Store + Sized { fn old_find_answer(self: &mut Self, key: &str) -> Result<Option<machine::Answer>, machine::Fault> { machine::Store::find_answer(self, key) } } }
    { trait Old: machine::Store + Sized { fn old_answer_count(self: &Self) -> u64 { machine::Store::answer_count(self) } } }
    { trait Old: machine::Store + Sized { fn old_oldest_answer_ns(self: &mut Self) -> Result<Option<u64>, machine::Fault> { machine::Store::oldest_answer_ns(self) } } }
    { trait Old: machine::Store + Sized { fn old_oldest_answers(self: &mut Self, until_ns: u64, max: u32) -> Result<Vec<machine::OldAnswer>, machine::Fault> { machine::Store::oldest_answers(self, until_ns, max) } } }
    { trait Old: machine::Store + Sized { fn old_row(self: &mut Self, key: &[u8]) -> Result<Option<Vec<u8>>, machine::Fault> { machine::Store::row(self, key) } } }
    { trait Old: machine::Store + Sized { fn old_rows(self: &mut Self, from: &[u8], to: &[u8], max: usize) -> Result<Vec<machine::SmallRow>, machine::Fault> { machine::Store::rows(self, from, to, max) } } }
    { trait Old: machine::Store + Sized { fn old_upcoming(self: &mut Self) -> &mut machine::commands::agenda::Upcoming { machine::Store::upcoming(self) } } }
    { trait Old: machine::Store + Sized { fn old_append(self: &mut Self, record: &machine::Record<'_>) -> Result<machine::Position, machine::Fault> { machine::Store::append(self, record) } } }
    { trait Old: machine::Store + Sized { fn old_set_row(self: &mut Self, a1: machine::RowChange) -> Result<(), machine::Fault> { machine::Store::set_row(self, a1) } } }
    { trait Old: machine::Store + Sized { fn old_mark(self: &Self) -> u32 { machine::Store::mark(self) } } }
    { trait Old: machine::Store + Sized { fn old_undo_to(self: &mut Self, mark: u32) -> Result<(), machine::Fault> { machine::Store::undo_to(self, mark) } } }
    { #[derive(Clone, Debug)] struct Own; impl machine::Store for Own { fn ledger_count(self: &Self) -> machine::id::LedgerNumber { loop {} } fn ledger(self: &Self, number: machine::id::LedgerNumber) -> Option<machine::Ledger> { loop {} } fn ledger_asset(self: &Self, number: machine::id::LedgerNumber) -> Option<&str> { loop {} } fn find_ledger(self: &Self, id: &str) -> Option<machine::id::LedgerNumber> { loop {} } fn account_count(self: &Self) -> machine::id::AccountNumber { loop {} } fn load_account(self: &Self, number: machine::id::AccountNumber) -> Result<Option<machine::Account>, machine::Fault> { loop {} } fn find_account(self: &mut Self, id: &str) -> Result<Option<machine::id::AccountNumber>, machine::Fault> { loop {} } fn account_id(self: &mut Self, number: machine::id::AccountNumber) -> Result<String, machine::Fault> { loop {} } fn find_transfer(self: &mut Self, id: &str) -> Result<Option<machine::Position>, machine::Fault> { loop {} } fn record(self: &mut Self, at: machine::Position) -> Result<Vec<u8>, machine::Fault> { loop {} } fn kv(self: &mut Self, key: &str) -> Result<Option<machine::KvMeta>, machine::Fault> { loop {} } fn kv_value(self: &mut Self, key: &str, len_max: usize) -> Result<Option<::bytes::Bytes>, machine::Fault> { loop {} } fn kv_range(self: &mut Self, range: &machine::KeyRange, max: usize) -> Result<Vec<(String, machine::KvMeta)>, machine::Fault> { loop {} } fn find_answer(self: &mut Self, key: &str) -> Result<Option<machine::Answer>, machine::Fault> { loop {} } fn answer_count(self: &Self) -> u64 { loop {} } fn oldest_answer_ns(self: &mut Self) -> Result<Option<u64>, machine::Fault> { loop {} } fn oldest_answers(self: &mut Self, until_ns: u64, max: u32) -> Result<Vec<machine::OldAnswer>, machine::Fault> { loop {} } fn row(self: &mut Self, key: &[u8]) -> Result<Option<Vec<u8>>, machine::Fault> { loop {} } fn rows(self: &mut Self, from: &[u8], to: &[u8], max: usize) -> Result<Vec<machine::SmallRow>, machine::Fault> { loop {} } fn upcoming(self: &mut Self) -> &mut machine::commands::agenda::Upcoming { loop {} } fn append(self: &mut Self, record: &machine::Record<'_>) -> Result<machine::Position, machine::Fault> { loop {} } fn mark(self: &Self) -> u32 { loop {} } fn undo_to(self: &mut Self, mark: u32) -> Result<(), machine::Fault> { loop {} } } }
    { fn fields<'a>(value: &machine::Command<'a>) { if let machine::Command::KvPut { 0: f0 } = value { let _: &machine::KvPut<'a> = f0; } } }
    { fn fields<'a>(value: &machine::Command<'a>) { if let machine::Command::KvDelete { 0: f0 } = value { let _: &machine::KvDelete<'a> = f0; } } }
    { fn fields<'a>(value: &machine::Command<'a>) { if let machine::Command::CreateLedger { 0: f0 } = value { let _: &machine::NewLedger<'a> = f0; } } }
    { fn fields<'a>(value: &machine::Command<'a>) { if let machine::Command::CreateAccount { 0: f0 } = value { let _: &machine::NewAccount<'a> = f0; } } }
    { fn fields<'a>(value: &machine::Command<'a>) { if let machine::Command::Transfers { 0: f0 } = value { let _: &Vec<machine::NewTransfer<'a>> = f0; } } }
    { fn fields<'a>(value: &machine::Command<'a>) { if let machine::Command::Change { 0: f0 } = value { let _: &machine::Change<'a> = f0; } } }
    { fn fields<'a>(value: &machine::Command<'a>) { if let machine::Command::Window { 0: f0 } = value { let _: &machine::Window = f0; } } }
    { fn fields<'a>(value: &machine::Command<'a>) { if let machine::Command::Cut { last: f0 } = value { let _: &u64 = f0; } } }
    { fn fields<'a>(value: &machine::Command<'a>) { if let machine::Command::Keys { 0: f0 } = value { let _: &machine::KeyCommand = f0; } } }
    { fn fields<'a>(value: &machine::Command<'a>) { if let machine::Command::Keyed { 0: f0 } = value { let _: &machine::KeyedCommand<'a> = f0; } } }
    method!([<'a>] [<'a>] machine::Command<'a> [] [fn old_level(self: &Self) -> u8] { Self::level(self) });
    method!([<'a>] [<'a>] machine::Command<'a> [] [fn old_only_deletes(self: &Self) -> bool] { Self::only_deletes(self) });
    method!([<'a>] [<'a>] machine::Command<'a> [] [fn old_resolved<E>(self: &Self, resolve: impl std::ops::FnOnce(&[machine::NewTransfer<'a>]) -> Result<Vec<machine::NewTransfer<'a>>, E>) -> Result<Option<machine::Command<'a>>, E>] { Self::resolved(self, resolve) });
    { fn is<'a>(value: machine::Command<'a>) -> impl Send { value } }
    { fn is<'a>(value: machine::Command<'a>) -> impl Sync { value } }
    { fn is<'a>(value: machine::Command<'a>) -> impl Unpin { value } }
    { fn is<'a>(value: machine::Command<'a>) -> impl std::panic::UnwindSafe { value } }
    { fn is<'a>(value: machine::Command<'a>) -> impl std::panic::RefUnwindSafe { value } }
    { fn is<'a>(value: machine::Command<'a>) -> impl Clone { value } }
    { fn is<'a>(value: machine::Command<'a>) -> impl std::fmt::Debug { value } }
    { fn is<'a>(value: machine::Command<'a>) -> impl std::cmp::PartialEq { value } }
    { fn is<'a>(value: machine::Command<'a>) -> impl std::cmp::Eq { value } }
    { fn fields<'a>(value: &machine::NewAccount<'a>) { if let machine::NewAccount { id: f0, ledger: f1, code: f2, limits: f3, metadata: f4 } = value { let _: &&'a str = f0; let _: &&'a str = f1; let _: &u32 = f2; let _: &machine::Limits = f3; let _: &&'a str = f4; } } }
    { fn is<'a>(value: machine::NewAccount<'a>) -> impl Send { value } }
    { fn is<'a>(value: machine::NewAccount<'a>) -> impl Sync { value } }
    { fn is<'a>(value: machine::NewAccount<'a>) -> impl Unpin { value } }
    { fn is<'a>(value: machine::NewAccount<'a>) -> impl std::panic::UnwindSafe { value } }
    { fn is<'a>(value: machine::NewAccount<'a>) -> impl std::panic::RefUnwindSafe { value } }
    { fn is<'a>(value: machine::NewAccount<'a>) -> impl Clone { value } }
    { fn is<'a>(value: machine::NewAccount<'a>) -> impl Copy { value } }
    { fn is<'a>(value: machine::NewAccount<'a>) -> impl std::fmt::Debug { value } }
    { fn is<'a>(value: machine::NewAccount<'a>) -> impl std::cmp::PartialEq { value } }
    { fn is<'a>(value: machine::NewAccount<'a>) -> impl std::cmp::Eq { value } }
    { fn fields(value: &machine::Limits) { if let machine::Limits { debits_must_not_exceed_credits: f0, credits_must_not_exceed_debits: f1 } = value { let _: &bool = f0; let _: &bool = f1; } } }
    method!([] [] machine::Limits [] [fn old_to_bits(self: Self) -> u8] { Self::to_bits(self) });
    method!([] [] machine::Limits [] [fn old_from_bits(bits: u8) -> Result<machine::Limits, String>] { Self::from_bits(bits) });
    { fn is() where machine::Limits: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + Default + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &machine::Balance) { if let machine::Balance { debits: f0, credits: f1 } = value { let _: &u128 = f0; let _: &u128 = f1; } } }
    { fn is(value: api::ledgers::Sums) -> impl std::convert::From<machine::Balance> { value } }
    { fn is<'de>(value: machine::Balance) -> impl serde::Deserialize<'de> { value } }
    { fn is() where machine::Balance: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + Default + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields<'a>(value: &machine::AccountRecord<'a>) { if let machine::AccountRecord { number: f0, id: f1, ledger: f2, code: f3, limits: f4 } = value { let _: &machine::id::AccountNumber = f0; let _: &&'a str = f1; let _: &machine::id::LedgerNumber = f2; let _: &u32 = f3; let _: &machine::Limits = f4; } } }
    { fn is<'a>(value: machine::AccountRecord<'a>) -> impl Send { value } }
    { fn is<'a>(value: machine::AccountRecord<'a>) -> impl Sync { value } }
    { fn is<'a>(value: machine::AccountRecord<'a>) -> impl Unpin { value } }
    { fn is<'a>(value: machine::AccountRecord<'a>) -> impl std::panic::UnwindSafe { value } }
    { fn is<'a>(value: machine::AccountRecord<'a>) -> impl std::panic::RefUnwindSafe { value } }
    { fn is<'a>(value: machine::AccountRecord<'a>) -> impl Clone { value } }
    { fn is<'a>(value: machine::AccountRecord<'a>) -> impl Copy { value } }
    { fn is<'a>(value: machine::AccountRecord<'a>) -> impl std::fmt::Debug { value } }
    { fn is<'a>(value: machine::AccountRecord<'a>) -> impl std::cmp::PartialEq { value } }
    { fn is<'a>(value: machine::AccountRecord<'a>) -> impl std::cmp::Eq { value } }
    { fn fields<'a>(value: &machine::Change<'a>) { if let machine::Change { of: f0, metadata: f1 } = value { let _: &machine::ChangeOf<'a> = f0; let _: &&'a str = f1; } } }
    { fn is<'a>(value: machine::Change<'a>) -> impl Send { value } }
    { fn is<'a>(value: machine::Change<'a>) -> impl Sync { value } }
    { fn is<'a>(value: machine::Change<'a>) -> impl Unpin { value } }
    { fn is<'a>(value: machine::Change<'a>) -> impl std::panic::UnwindSafe { value } }
    { fn is<'a>(value: machine::Change<'a>) -> impl std::panic::RefUnwindSafe { value } }
    { fn is<'a>(value: machine::Change<'a>) -> impl Clone { value } }
    { fn is<'a>(value: machine::Change<'a>) -> impl Copy { value } }
    { fn is<'a>(value: machine::Change<'a>) -> impl std::fmt::Debug { value } }
    { fn is<'a>(value: machine::Change<'a>) -> impl std::cmp::PartialEq { value } }
    { fn is<'a>(value: machine::Change<'a>) -> impl std::cmp::Eq { value } }
    { fn fields<'a>(value: &machine::ChangeOf<'a>) { if let machine::ChangeOf::Account { id: f0, closed: f1 } = value { let _: &&'a str = f0; let _: &Option<bool> = f1; } } }
    { fn fields<'a>(value: &machine::ChangeOf<'a>) { if let machine::ChangeOf::Transfer { id: f0, original: f1 } = value { let _: &&'a str = f0; let _: &&'a str = f1; } } }
    { fn is<'a>(value: machine::ChangeOf<'a>) -> impl Send { value } }
    { fn is<'a>(value: machine::ChangeOf<'a>) -> impl Sync { value } }
    { fn is<'a>(value: machine::ChangeOf<'a>) -> impl Unpin { value } }
    { fn is<'a>(value: machine::ChangeOf<'a>) -> impl std::panic::UnwindSafe { value } }
    { fn is<'a>(value: machine::ChangeOf<'a>) -> impl std::panic::RefUnwindSafe { value } }
    { fn is<'a>(value: machine::ChangeOf<'a>) -> impl Clone { value } }
    { fn is<'a>(value: machine::ChangeOf<'a>) -> impl Copy { value } }
    { fn is<'a>(value: machine::ChangeOf<'a>) -> impl std::fmt::Debug { value } }
    { fn is<'a>(value: machine::ChangeOf<'a>) -> impl std::cmp::PartialEq { value } }
    { fn is<'a>(value: machine::ChangeOf<'a>) -> impl std::cmp::Eq { value } }
    { fn fields<'a>(value: &machine::ChangeRecord<'a>) { if let machine::ChangeRecord { of: f0, old: f1, new: f2 } = value { let _: &machine::Changed<'a> = f0; let _: &&'a str = f1; let _: &&'a str = f2; } } }
    { fn is<'a>(value: machine::ChangeRecord<'a>) -> impl Send { value } }
    { fn is<'a>(value: machine::ChangeRecord<'a>) -> impl Sync { value } }
    { fn is<'a>(value: machine::ChangeRecord<'a>) -> impl Unpin { value } }
    { fn is<'a>(value: machine::ChangeRecord<'a>) -> impl std::panic::UnwindSafe { value } }
    { fn is<'a>(value: machine::ChangeRecord<'a>) -> impl std::panic::RefUnwindSafe { value } }
    { fn is<'a>(value: machine::ChangeRecord<'a>) -> impl Clone { value } }
    { fn is<'a>(value: machine::ChangeRecord<'a>) -> impl Copy { value } }
    { fn is<'a>(value: machine::ChangeRecord<'a>) -> impl std::fmt::Debug { value } }
    { fn is<'a>(value: machine::ChangeRecord<'a>) -> impl std::cmp::PartialEq { value } }
    { fn is<'a>(value: machine::ChangeRecord<'a>) -> impl std::cmp::Eq { value } }
    { fn fields<'a>(value: &machine::Changed<'a>) { if let machine::Changed::Account { number: f0, id: f1, is_closed: f2, is_new: f3 } = value { let _: &machine::id::AccountNumber = f0; let _: &&'a str = f1; let _: &bool = f2; let _: &bool = f3; } } }
    { fn fields<'a>(value: &machine::Changed<'a>) { if let machine::Changed::Transfer { at: f0, debit: f1 } = value { let _: &machine::Position = f0; let _: &machine::id::AccountNumber = f1; } } }
    { fn is<'a>(value: machine::Changed<'a>) -> impl Send { value } }
    { fn is<'a>(value: machine::Changed<'a>) -> impl Sync { value } }
    { fn is<'a>(value: machine::Changed<'a>) -> impl Unpin { value } }
    { fn is<'a>(value: machine::Changed<'a>) -> impl std::panic::UnwindSafe { value } }
    { fn is<'a>(value: machine::Changed<'a>) -> impl std::panic::RefUnwindSafe { value } }
    { fn is<'a>(value: machine::Changed<'a>) -> impl Clone { value } }
    { fn is<'a>(value: machine::Changed<'a>) -> impl Copy { value } }
    { fn is<'a>(value: machine::Changed<'a>) -> impl std::fmt::Debug { value } }
    { fn is<'a>(value: machine::Changed<'a>) -> impl std::cmp::PartialEq { value } }
    { fn is<'a>(value: machine::Changed<'a>) -> impl std::cmp::Eq { value } }
    { fn old_parse_metadata(row: Option<Vec<u8>>) -> Result<Option<String>, machine::Fault> { machine::parse_metadata(row) } }
    { fn old_metadata_key(at: machine::Position) -> Vec<u8> { machine::metadata_key(at) } }
    { fn old_account_pair_key(pair: &str, id: &str) -> Vec<u8> { machine::account_pair_key(pair, id) } }
    { fn old_changed_pair_key(pair: &str, at: machine::Position) -> Vec<u8> { machine::changed_pair_key(pair, at) } }
    { fn old_parse_changed_pair_key(key: &[u8]) -> Option<machine::Position> { machine::parse_changed_pair_key(key) } }
    let _: &[u8] = machine::WINDOW_KEY;
    { fn fields(value: &machine::Window) { if let machine::Window { age_ns: f0, entries: f1, bytes: f2 } = value { let _: &u64 = f0; let _: &u64 = f1; let _: &u64 = f2; } } }
    let _: u64 = <machine::Window>::FOREVER;
    method!([] [] machine::Window [] [fn old_of(row: Option<&[u8]>) -> Result<machine::Window, machine::Fault>] { Self::of(row) });
    { fn is() where machine::Window: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + Default {} }
    { fn old_cuts_after(index: u64) -> [Vec<u8>; 2] { machine::cuts_after(index) } }
    { fn old_parse_cut_key(key: &[u8]) -> Option<u64> { machine::parse_cut_key(key) } }
    { fn fields(value: &machine::Past) { if let machine::Past { id: f0, accounts: f1, missing: f2, amount: f3, code: f4, linked: f5, metadata: f6, refusal: f7, step: f8, all: f9, ends_ns: f10 } = value { let _: &Option<String> = f0; let _: &[machine::id::AccountNumber; 2] = f1; let _: &[String; 2] = f2; let _: &u128 = f3; let _: &u32 = f4; let _: &bool = f5; let _: &Option<[u8; 16]> = f6; let _: &Option<machine::Rejection> = f7; let _: &machine::Step = f8; let _: &bool = f9; let _: &u64 = f10; } } }
    method!([] [] machine::Past [] [fn old_of(record: &machine::Record<'_>) -> Option<machine::Past>] { Self::of(record) });
    method!([] [] machine::Past [] [fn old_decode(bytes: &[u8], at: machine::Position) -> Result<machine::Past, machine::Fault>] { Self::decode(bytes, at) });
    method!([] [] machine::Past [] [fn old_hash(metadata: &str) -> Option<[u8; 16]>] { Self::hash(metadata) });
    method!([] [] machine::Past [] [fn old_record(self: &Self) -> machine::Record<'_>] { Self::record(self) });
    method!([] [] machine::Past [] [fn old_is_posted(self: &Self) -> bool] { Self::is_posted(self) });
    method!([] [] machine::Past [] [fn old_may_be(self: &Self, id: &str) -> bool] { Self::may_be(self, id) });
    { fn is<'de>(value: machine::Past) -> impl serde::Deserialize<'de> { value } }
    { fn is() where machine::Past: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + Default + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    let _: usize = machine::KEY_LEN_MAX;
    let _: usize = machine::VALUE_LEN_MAX;
    let _: &str = machine::ACCESS_KEY;
    { fn fields<'a>(value: &machine::KvPut<'a>) { if let machine::KvPut { key: f0, value: f1, expect: f2 } = value { let _: &&'a str = f0; let _: &&'a [u8] = f1; let _: &machine::Expect = f2; } } }
    { fn is<'a>(value: machine::KvPut<'a>) -> impl Send { value } }
    { fn is<'a>(value: machine::KvPut<'a>) -> impl Sync { value } }
    { fn is<'a>(value: machine::KvPut<'a>) -> impl Unpin { value } }
    { fn is<'a>(value: machine::KvPut<'a>) -> impl std::panic::UnwindSafe { value } }
    { fn is<'a>(value: machine::KvPut<'a>) -> impl std::panic::RefUnwindSafe { value } }
    { fn is<'a>(value: machine::KvPut<'a>) -> impl Clone { value } }
    { fn is<'a>(value: machine::KvPut<'a>) -> impl Copy { value } }
    { fn is<'a>(value: machine::KvPut<'a>) -> impl std::fmt::Debug { value } }
    { fn is<'a>(value: machine::KvPut<'a>) -> impl std::cmp::PartialEq { value } }
    { fn is<'a>(value: machine::KvPut<'a>) -> impl std::cmp::Eq { value } }
    { fn fields<'a>(value: &machine::KvDelete<'a>) { if let machine::KvDelete { key: f0, expect: f1 } = value { let _: &&'a str = f0; let _: &machine::Expect = f1; } } }
    { fn is<'a>(value: machine::KvDelete<'a>) -> impl Send { value } }
    { fn is<'a>(value: machine::KvDelete<'a>) -> impl Sync { value } }
    { fn is<'a>(value: machine::KvDelete<'a>) -> impl Unpin { value } }
    { fn is<'a>(value: machine::KvDelete<'a>) -> impl std::panic::UnwindSafe { value } }
    { fn is<'a>(value: machine::KvDelete<'a>) -> impl std::panic::RefUnwindSafe { value } }
    { fn is<'a>(value: machine::KvDelete<'a>) -> impl Clone { value } }
    { fn is<'a>(value: machine::KvDelete<'a>) -> impl Copy { value } }
    { fn is<'a>(value: machine::KvDelete<'a>) -> impl std::fmt::Debug { value } }
    { fn is<'a>(value: machine::KvDelete<'a>) -> impl std::cmp::PartialEq { value } }
    { fn is<'a>(value: machine::KvDelete<'a>) -> impl std::cmp::Eq { value } }
    { fn fields(value: &machine::Expect) { if let machine::Expect::Any {  } = value {  } } }
    { fn fields(value: &machine::Expect) { if let machine::Expect::Absent {  } = value {  } } }
    { fn fields(value: &machine::Expect) { if let machine::Expect::Present {  } = value {  } } }
    { fn fields(value: &machine::Expect) { if let machine::Expect::At { 0: f0 } = value { let _: &machine::ModIndex = f0; } } }
    { fn is() where machine::Expect: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &machine::ModIndex) { if let machine::ModIndex { index: f0, command: f1 } = value { let _: &u64 = f0; let _: &u32 = f1; } } }
    method!([] [] machine::ModIndex [] [fn old_parse(text: &str) -> Option<machine::ModIndex>] { Self::parse(text) });
    { fn is<'de>(value: machine::ModIndex) -> impl serde::Deserialize<'de> { value } }
    { fn is() where machine::ModIndex: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + Default + std::cmp::PartialEq + std::cmp::Eq + std::cmp::PartialOrd + std::cmp::Ord + std::hash::Hash + serde::Serialize + std::fmt::Display {} }
    { fn fields(value: &machine::KvMeta) { if let machine::KvMeta { created: f0, modified: f1, version: f2, revisions: f3 } = value { let _: &machine::ModIndex = f0; let _: &machine::ModIndex = f1; let _: &u64 = f2; let _: &machine::Revisions = f3; } } }
    { fn is<'de>(value: machine::KvMeta) -> impl serde::Deserialize<'de> { value } }
    { fn is() where machine::KvMeta: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &machine::Revisions) { if let machine::Revisions { created: f0, modified: f1, lease: f2 } = value { let _: &u64 = f0; let _: &u64 = f1; let _: &u64 = f2; } } }
    { fn is<'de>(value: machine::Revisions) -> impl serde::Deserialize<'de> { value } }
    { fn is() where machine::Revisions: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize + Default {} }
    { fn fields(value: &machine::KvRow) { if let machine::KvRow { key: f0, value: f1, created: f2, modified: f3, version: f4, revisions: f5 } = value { let _: &String = f0; let _: &::bytes::Bytes = f1; let _: &machine::ModIndex = f2; let _: &machine::ModIndex = f3; let _: &u64 = f4; let _: &machine::Revisions = f5; } } }
    method!([] [] machine::KvRow [] [fn old_new(key: &str, meta: machine::KvMeta, value: ::bytes::Bytes) -> machine::KvRow] { Self::new(key, meta, value) });
    { fn is(value: api::kv::Record) -> impl std::convert::From<machine::KvRow> { value } }
    { fn is<'de>(value: machine::KvRow) -> impl serde::Deserialize<'de> { value } }
    { fn is() where machine::KvRow: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &machine::KeyRange) { if let machine::KeyRange { from: f0, to: f1 } = value { let _: &Vec<u8> = f0; let _: &Vec<u8> = f1; } } }
    method!([] [] machine::KeyRange [] [fn old_key(key: impl std::convert::AsRef<[u8]>) -> machine::KeyRange] { Self::key(key) });
    method!([] [] machine::KeyRange [] [fn old_prefix(prefix: &str) -> machine::KeyRange] { Self::prefix(prefix) });
    method!([] [] machine::KeyRange [] [fn old_after(self: Self, key: Option<&str>) -> machine::KeyRange] { Self::after(self, key) });
    method!([] [] machine::KeyRange [] [fn old_contains(self: &Self, key: &str) -> bool] { Self::contains(self, key) });
    method!([] [] machine::KeyRange [] [fn old_only(self: &Self) -> Option<&str>] { Self::only(self) });
    method!([] [] machine::KeyRange [] [fn old_start(self: &Self) -> &str] { Self::start(self) });
    method!([] [] machine::KeyRange [] [fn old_of<'m, V>(self: &Self, map: &'m std::collections::BTreeMap<String, V>) -> impl std::iter::Iterator<Item = (&'m String, &'m V)>] { Self::of(self, map) });
    { fn is<'de>(value: machine::KeyRange) -> impl serde::Deserialize<'de> { value } }
    { fn is() where machine::KeyRange: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields<'a>(value: &machine::KvPutRecord<'a>) { if let machine::KvPutRecord { key: f0, value: f1, meta: f2, was: f3 } = value { let _: &&'a str = f0; let _: &&'a [u8] = f1; let _: &machine::KvMeta = f2; let _: &machine::ModIndex = f3; } } }
    { fn is<'a>(value: machine::KvPutRecord<'a>) -> impl Send { value } }
    { fn is<'a>(value: machine::KvPutRecord<'a>) -> impl Sync { value } }
    { fn is<'a>(value: machine::KvPutRecord<'a>) -> impl Unpin { value } }
    { fn is<'a>(value: machine::KvPutRecord<'a>) -> impl std::panic::UnwindSafe { value } }
    { fn is<'a>(value: machine::KvPutRecord<'a>) -> impl std::panic::RefUnwindSafe { value } }
    { fn is<'a>(value: machine::KvPutRecord<'a>) -> impl Clone { value } }
    { fn is<'a>(value: machine::KvPutRecord<'a>) -> impl Copy { value } }
    { fn is<'a>(value: machine::KvPutRecord<'a>) -> impl std::fmt::Debug { value } }
    { fn is<'a>(value: machine::KvPutRecord<'a>) -> impl std::cmp::PartialEq { value } }
    { fn is<'a>(value: machine::KvPutRecord<'a>) -> impl std::cmp::Eq { value } }
    let _: [&[u8]; 3] = machine::LEASE_ROWS;
    let _: u64 = machine::TTL_MAX;
    { fn fields(value: &machine::Lease) { if let machine::Lease { ttl: f0, .. } = value { let _: &u64 = f0; } } }
    method!([] [] machine::Lease [] [fn old_of(row: Option<Vec<u8>>) -> Result<Option<machine::Lease>, machine::Fault>] { Self::of(row) });
    method!([] [] machine::Lease [] [fn old_is_alive(self: &Self) -> bool] { Self::is_alive(self) });
    method!([] [] machine::Lease [] [fn old_left(self: &Self, now_ns: u64) -> u64] { Self::left(self, now_ns) });
    { fn is<'de>(value: machine::Lease) -> impl serde::Deserialize<'de> { value } }
    { fn is() where machine::Lease: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn old_lease_key(id: u64) -> Vec<u8> { machine::lease_key(id) } }
    { fn old_lease_keys(id: u64) -> [Vec<u8>; 2] { machine::lease_keys(id) } }
    let _: usize = machine::ASSET_LEN_MAX;
    let _: u8 = machine::SCALE_MAX;
    { fn fields<'a>(value: &machine::NewLedger<'a>) { if let machine::NewLedger { id: f0, asset: f1, scale: f2 } = value { let _: &&'a str = f0; let _: &&'a str = f1; let _: &u8 = f2; } } }
    { fn is<'a>(value: machine::NewLedger<'a>) -> impl Send { value } }
    { fn is<'a>(value: machine::NewLedger<'a>) -> impl Sync { value } }
    { fn is<'a>(value: machine::NewLedger<'a>) -> impl Unpin { value } }
    { fn is<'a>(value: machine::NewLedger<'a>) -> impl std::panic::UnwindSafe { value } }
    { fn is<'a>(value: machine::NewLedger<'a>) -> impl std::panic::RefUnwindSafe { value } }
    { fn is<'a>(value: machine::NewLedger<'a>) -> impl Clone { value } }
    { fn is<'a>(value: machine::NewLedger<'a>) -> impl Copy { value } }
    { fn is<'a>(value: machine::NewLedger<'a>) -> impl std::fmt::Debug { value } }
    { fn is<'a>(value: machine::NewLedger<'a>) -> impl std::cmp::PartialEq { value } }
    { fn is<'a>(value: machine::NewLedger<'a>) -> impl std::cmp::Eq { value } }
    { fn fields<'a>(value: &machine::LedgerRecord<'a>) { if let machine::LedgerRecord { number: f0, id: f1, asset: f2, scale: f3 } = value { let _: &machine::id::LedgerNumber = f0; let _: &&'a str = f1; let _: &&'a str = f2; let _: &u8 = f3; } } }
    { fn is<'a>(value: machine::LedgerRecord<'a>) -> impl Send { value } }
    { fn is<'a>(value: machine::LedgerRecord<'a>) -> impl Sync { value } }
    { fn is<'a>(value: machine::LedgerRecord<'a>) -> impl Unpin { value } }
    { fn is<'a>(value: machine::LedgerRecord<'a>) -> impl std::panic::UnwindSafe { value } }
    { fn is<'a>(value: machine::LedgerRecord<'a>) -> impl std::panic::RefUnwindSafe { value } }
    { fn is<'a>(value: machine::LedgerRecord<'a>) -> impl Clone { value } }
    { fn is<'a>(value: machine::LedgerRecord<'a>) -> impl Copy { value } }
    { fn is<'a>(value: machine::LedgerRecord<'a>) -> impl std::fmt::Debug { value } }
    { fn is<'a>(value: machine::LedgerRecord<'a>) -> impl std::cmp::PartialEq { value } }
    { fn is<'a>(value: machine::LedgerRecord<'a>) -> impl std::cmp::Eq { value } }
    let _: &[u8] = machine::COUNTER_KEY;
    let _: usize = machine::COPIED_LEN_MAX;
    { fn fields(value: &machine::Counter) { if let machine::Counter { revision: f0, compacted: f1, oldest_index: f2, .. } = value { let _: &u64 = f0; let _: &u64 = f1; let _: &u64 = f2; } } }
    method!([] [] machine::Counter [] [fn old_of(row: Option<Vec<u8>>) -> Result<Option<machine::Counter>, machine::Fault>] { Self::of(row) });
    method!([] [] machine::Counter [] [fn old_check(self: &Self, revision: u64) -> Result<(), machine::Rejection>] { Self::check(self, revision) });
    { fn is<'de>(value: machine::Counter) -> impl serde::Deserialize<'de> { value } }
    { fn is() where machine::Counter: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + Default + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn old_revision_key(revision: u64) -> Vec<u8> { machine::revision_key(revision) } }
    { fn old_parse_revision(a0: &machine::SmallRow) -> Option<(u64, u64)> { machine::parse_revision(a0) } }
    { fn fields(value: &machine::Step) { if let machine::Step::Transfer {  } = value {  } } }
    { fn fields(value: &machine::Step) { if let machine::Step::Hold { lasts_ns: f0 } = value { let _: &u64 = f0; } } }
    { fn fields(value: &machine::Step) { if let machine::Step::Capture { of: f0, keep: f1 } = value { let _: &machine::Position = f0; let _: &bool = f1; } } }
    { fn fields(value: &machine::Step) { if let machine::Step::Void { of: f0 } = value { let _: &machine::Position = f0; } } }
    { fn fields(value: &machine::Step) { if let machine::Step::Refund { of: f0 } = value { let _: &machine::Position = f0; } } }
    method!([] [] machine::Step [] [fn old_name(self: &Self) -> Option<&'static str>] { Self::name(self) });
    method!([] [] machine::Step [] [fn old_of(self: &Self) -> Option<machine::Position>] { Self::of(self) });
    method!([] [] machine::Step [] [fn old_moves(self: &Self) -> bool] { Self::moves(self) });
    { fn is<'de>(value: machine::Step) -> impl serde::Deserialize<'de> { value } }
    { fn is() where machine::Step: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + Default + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &machine::Ending) { if let machine::Ending::Captured {  } = value {  } } }
    { fn fields(value: &machine::Ending) { if let machine::Ending::Voided {  } = value {  } } }
    { fn fields(value: &machine::Ending) { if let machine::Ending::Expired {  } = value {  } } }
    method!([] [] machine::Ending [] [fn old_name(self: Self) -> &'static str] { Self::name(self) });
    { fn is<'de>(value: machine::Ending) -> impl serde::Deserialize<'de> { value } }
    { fn is() where machine::Ending: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &machine::Left) { if let machine::Left { ended: f0, amount: f1 } = value { let _: &Option<machine::Ending> = f0; let _: &u128 = f1; } } }
    method!([] [] machine::Left [] [fn old_of(row: Option<&[u8]>, amount: u128) -> machine::Left] { Self::of(row, amount) });
    { fn is() where machine::Left: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields<'a>(value: &machine::StepRecord<'a>) { if let machine::StepRecord { transfer: f0, step: f1, all: f2, ends_ns: f3, left: f4, pending: f5 } = value { let _: &machine::TransferRecord<'a> = f0; let _: &machine::Step = f1; let _: &bool = f2; let _: &u64 = f3; let _: &u128 = f4; let _: &[machine::Balance; 2] = f5; } } }
    method!([<'a>] [<'a>] machine::StepRecord<'a> [] [fn old_sides(self: &Self) -> Option<[machine::store::Side; 2]>] { Self::sides(self) });
    method!([<'a>] [<'a>] machine::StepRecord<'a> [] [fn old_check(self: &Self, account: impl std::ops::Fn(machine::id::AccountNumber) -> Option<machine::Account>) -> Result<(), String>] { Self::check(self, account) });
    { fn is<'a>(value: machine::StepRecord<'a>) -> impl Send { value } }
    { fn is<'a>(value: machine::StepRecord<'a>) -> impl Sync { value } }
    { fn is<'a>(value: machine::StepRecord<'a>) -> impl Unpin { value } }
    { fn is<'a>(value: machine::StepRecord<'a>) -> impl std::panic::UnwindSafe { value } }
    { fn is<'a>(value: machine::StepRecord<'a>) -> impl std::panic::RefUnwindSafe { value } }
    { fn is<'a>(value: machine::StepRecord<'a>) -> impl Clone { value } }
    { fn is<'a>(value: machine::StepRecord<'a>) -> impl Copy { value } }
    { fn is<'a>(value: machine::StepRecord<'a>) -> impl std::fmt::Debug { value } }
    { fn is<'a>(value: machine::StepRecord<'a>) -> impl std::cmp::PartialEq { value } }
    { fn is<'a>(value: machine::StepRecord<'a>) -> impl std::cmp::Eq { value } }
    { fn fields(value: &machine::EndedRecord) { if let machine::EndedRecord { hold: f0, accounts: f1, ends_ns: f2, pending: f3 } = value { let _: &machine::Position = f0; let _: &[machine::id::AccountNumber; 2] = f1; let _: &u64 = f2; let _: &[machine::Balance; 2] = f3; } } }
    { fn is() where machine::EndedRecord: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn old_parse_pending(row: Option<&[u8]>) -> machine::Balance { machine::parse_pending(row) } }
    { fn old_left_key(at: machine::Position) -> Vec<u8> { machine::left_key(at) } }
    { fn old_holds_key(account: machine::id::AccountNumber) -> Vec<u8> { machine::holds_key(account) } }
    { fn old_hold_key(account: machine::id::AccountNumber, at: machine::Position) -> Vec<u8> { machine::hold_key(account, at) } }
    { fn old_parse_hold_key(key: &[u8]) -> Option<machine::Position> { machine::parse_hold_key(key) } }
    let _: usize = machine::BATCH_LEN_MAX;
    let _: usize = machine::METADATA_LEN_MAX;
    let _: usize = machine::METADATA_PAIRS_MAX;
    let _: usize = machine::METADATA_KEY_LEN_MAX;
    let _: usize = machine::METADATA_VALUE_LEN_MAX;
    { fn fields<'a>(value: &machine::AccountRef<'a>) { if let machine::AccountRef::Number { 0: f0 } = value { let _: &u64 = f0; } } }
    { fn fields<'a>(value: &machine::AccountRef<'a>) { if let machine::AccountRef::Id { 0: f0 } = value { let _: &&'a str = f0; } } }
    { fn is<'a>(value: machine::AccountRef<'a>) -> impl Send { value } }
    { fn is<'a>(value: machine::AccountRef<'a>) -> impl Sync { value } }
    { fn is<'a>(value: machine::AccountRef<'a>) -> impl Unpin { value } }
    { fn is<'a>(value: machine::AccountRef<'a>) -> impl std::panic::UnwindSafe { value } }
    { fn is<'a>(value: machine::AccountRef<'a>) -> impl std::panic::RefUnwindSafe { value } }
    { fn is<'a>(value: machine::AccountRef<'a>) -> impl Clone { value } }
    { fn is<'a>(value: machine::AccountRef<'a>) -> impl Copy { value } }
    { fn is<'a>(value: machine::AccountRef<'a>) -> impl std::fmt::Debug { value } }
    { fn is<'a>(value: machine::AccountRef<'a>) -> impl std::cmp::PartialEq { value } }
    { fn is<'a>(value: machine::AccountRef<'a>) -> impl std::cmp::Eq { value } }
    { fn fields<'a>(value: &machine::NewTransfer<'a>) { if let machine::NewTransfer { id: f0, debit: f1, credit: f2, amount: f3, code: f4, linked: f5, metadata: f6, step: f7 } = value { let _: &&'a str = f0; let _: &machine::AccountRef<'a> = f1; let _: &machine::AccountRef<'a> = f2; let _: &u128 = f3; let _: &u32 = f4; let _: &bool = f5; let _: &&'a str = f6; let _: &machine::Step = f7; } } }
    { fn is<'a>(value: machine::NewTransfer<'a>) -> impl Send { value } }
    { fn is<'a>(value: machine::NewTransfer<'a>) -> impl Sync { value } }
    { fn is<'a>(value: machine::NewTransfer<'a>) -> impl Unpin { value } }
    { fn is<'a>(value: machine::NewTransfer<'a>) -> impl std::panic::UnwindSafe { value } }
    { fn is<'a>(value: machine::NewTransfer<'a>) -> impl std::panic::RefUnwindSafe { value } }
    { fn is<'a>(value: machine::NewTransfer<'a>) -> impl Clone { value } }
    { fn is<'a>(value: machine::NewTransfer<'a>) -> impl Copy { value } }
    { fn is<'a>(value: machine::NewTransfer<'a>) -> impl std::fmt::Debug { value } }
    { fn is<'a>(value: machine::NewTransfer<'a>) -> impl std::cmp::PartialEq { value } }
    { fn is<'a>(value: machine::NewTransfer<'a>) -> impl std::cmp::Eq { value } }
    { fn fields<'a>(value: &machine::TransferRecord<'a>) { if let machine::TransferRecord { id: f0, debit: f1, credit: f2, debit_id: f3, credit_id: f4, amount: f5, code: f6, linked: f7, metadata: f8, refusal: f9, debit_after: f10, credit_after: f11 } = value { let _: &&'a str = f0; let _: &machine::id::AccountNumber = f1; let _: &machine::id::AccountNumber = f2; let _: &&'a str = f3; let _: &&'a str = f4; let _: &u128 = f5; let _: &u32 = f6; let _: &bool = f7; let _: &&'a str = f8; let _: &u16 = f9; let _: &machine::Balance = f10; let _: &machine::Balance = f11; } } }
    method!([<'a>] [<'a>] machine::TransferRecord<'a> [] [fn old_check(self: &Self, account: impl std::ops::Fn(machine::id::AccountNumber) -> Option<machine::Account>) -> Result<(), String>] { Self::check(self, account) });
    { fn is<'a>(value: machine::TransferRecord<'a>) -> impl Send { value } }
    { fn is<'a>(value: machine::TransferRecord<'a>) -> impl Sync { value } }
    { fn is<'a>(value: machine::TransferRecord<'a>) -> impl Unpin { value } }
    { fn is<'a>(value: machine::TransferRecord<'a>) -> impl std::panic::UnwindSafe { value } }
    { fn is<'a>(value: machine::TransferRecord<'a>) -> impl std::panic::RefUnwindSafe { value } }
    { fn is<'a>(value: machine::TransferRecord<'a>) -> impl Clone { value } }
    { fn is<'a>(value: machine::TransferRecord<'a>) -> impl Copy { value } }
    { fn is<'a>(value: machine::TransferRecord<'a>) -> impl std::fmt::Debug { value } }
    { fn is<'a>(value: machine::TransferRecord<'a>) -> impl std::cmp::PartialEq { value } }
    { fn is<'a>(value: machine::TransferRecord<'a>) -> impl std::cmp::Eq { value } }
    let _: usize = machine::OPS_MAX;
    let _: usize = machine::TXN_KEYS_MAX;
    let _: usize = machine::TXN_BYTES_MAX;
    { fn fields(value: &machine::KeyCommand) { if let machine::KeyCommand::Txn { 0: f0 } = value { let _: &Vec<machine::Op> = f0; } } }
    { fn fields(value: &machine::KeyCommand) { if let machine::KeyCommand::Grant { id: f0, ttl: f1 } = value { let _: &u64 = f0; let _: &u64 = f1; } } }
    { fn fields(value: &machine::KeyCommand) { if let machine::KeyCommand::Renew { 0: f0 } = value { let _: &u64 = f0; } } }
    { fn fields(value: &machine::KeyCommand) { if let machine::KeyCommand::Revoke { 0: f0 } = value { let _: &u64 = f0; } } }
    { fn fields(value: &machine::KeyCommand) { if let machine::KeyCommand::Compact { 0: f0 } = value { let _: &u64 = f0; } } }
    method!([] [] machine::KeyCommand [] [fn old_check(self: &Self) -> Result<(), String>] { Self::check(self) });
    method!([] [] machine::KeyCommand [] [fn old_ops(self: &Self) -> &[machine::Op]] { Self::ops(self) });
    { fn is<'de>(value: machine::KeyCommand) -> impl serde::Deserialize<'de> { value } }
    { fn is() where machine::KeyCommand: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &machine::Op) { if let machine::Op::If { 0: f0, 1: f1 } = value { let _: &Vec<machine::Compare> = f0; let _: &u32 = f1; } } }
    { fn fields(value: &machine::Op) { if let machine::Op::Skip { 0: f0 } = value { let _: &u32 = f0; } } }
    { fn fields(value: &machine::Op) { if let machine::Op::Put { key: f0, value: f1, lease: f2, previous: f3 } = value { let _: &String = f0; let _: &Option<::bytes::Bytes> = f1; let _: &machine::Attach = f2; let _: &bool = f3; } } }
    { fn fields(value: &machine::Op) { if let machine::Op::Delete { range: f0, previous: f1 } = value { let _: &machine::KeyRange = f0; let _: &bool = f1; } } }
    { fn fields(value: &machine::Op) { if let machine::Op::Get { range: f0, values: f1 } = value { let _: &machine::KeyRange = f0; let _: &bool = f1; } } }
    { fn fields(value: &machine::Op) { if let machine::Op::Recall { 0: f0 } = value { let _: &u64 = f0; } } }
    method!([] [] machine::Op [] [fn old_branch(conditions: Vec<machine::Compare>, success: Vec<machine::Op>, failure: Vec<machine::Op>) -> Vec<machine::Op>] { Self::branch(conditions, success, failure) });
    method!([] [] machine::Op [] [fn old_collide(ops: &[&machine::Op]) -> bool] { Self::collide(ops) });
    { fn is<'de>(value: machine::Op) -> impl serde::Deserialize<'de> { value } }
    { fn is() where machine::Op: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &machine::Attach) { if let machine::Attach::To { 0: f0 } = value { let _: &u64 = f0; } } }
    { fn fields(value: &machine::Attach) { if let machine::Attach::Keep {  } = value {  } } }
    { fn fields(value: &machine::Attach) { if let machine::Attach::Own { 0: f0 } = value { let _: &u64 = f0; } } }
    { fn is<'de>(value: machine::Attach) -> impl serde::Deserialize<'de> { value } }
    { fn is() where machine::Attach: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &machine::Compare) { if let machine::Compare { range: f0, relation: f1, target: f2 } = value { let _: &machine::KeyRange = f0; let _: &machine::Relation = f1; let _: &machine::Target = f2; } } }
    { fn is<'de>(value: machine::Compare) -> impl serde::Deserialize<'de> { value } }
    { fn is() where machine::Compare: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &machine::Relation) { if let machine::Relation::Equal {  } = value {  } } }
    { fn fields(value: &machine::Relation) { if let machine::Relation::Greater {  } = value {  } } }
    { fn fields(value: &machine::Relation) { if let machine::Relation::Less {  } = value {  } } }
    { fn fields(value: &machine::Relation) { if let machine::Relation::NotEqual {  } = value {  } } }
    { fn is<'de>(value: machine::Relation) -> impl serde::Deserialize<'de> { value } }
    { fn is() where machine::Relation: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &machine::Target) { if let machine::Target::Version { 0: f0 } = value { let _: &i64 = f0; } } }
    { fn fields(value: &machine::Target) { if let machine::Target::Created { 0: f0 } = value { let _: &i64 = f0; } } }
    { fn fields(value: &machine::Target) { if let machine::Target::Modified { 0: f0 } = value { let _: &i64 = f0; } } }
    { fn fields(value: &machine::Target) { if let machine::Target::Value { 0: f0 } = value { let _: &::bytes::Bytes = f0; } } }
    { fn fields(value: &machine::Target) { if let machine::Target::Lease { 0: f0 } = value { let _: &i64 = f0; } } }
    { fn fields(value: &machine::Target) { if let machine::Target::Index { 0: f0 } = value { let _: &machine::ModIndex = f0; } } }
    { fn is<'de>(value: machine::Target) -> impl serde::Deserialize<'de> { value } }
    { fn is() where machine::Target: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { fn fields(value: &machine::Done) { if let machine::Done::If { 0: f0 } = value { let _: &bool = f0; } } }
    { fn fields(value: &machine::Done) { if let machine::Done::Put { 0: f0, 1: f1 } = value { let _: &Box<machine::KvRow> = f0; let _: &Option<Box<machine::KvRow>> = f1; } } }
    { fn fields(value: &machine::Done) { if let machine::Done::Deleted { 0: f0, 1: f1 } = value { let _: &u64 = f0; let _: &Vec<machine::KvRow> = f1; } } }
    { fn fields(value: &machine::Done) { if let machine::Done::Got { 0: f0 } = value { let _: &Vec<machine::KvRow> = f0; } } }
    { fn fields(value: &machine::Done) { if let machine::Done::Lease { id: f0, ttl: f1 } = value { let _: &u64 = f0; let _: &u64 = f1; } } }
    { fn is<'de>(value: machine::Done) -> impl serde::Deserialize<'de> { value } }
    { fn is() where machine::Done: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    let _: u64 = machine::commands::agenda::GAP_MAX_NS;
    let _: &[u8] = machine::commands::agenda::STANDSTILL;
    { fn fields(value: &machine::commands::agenda::Clock) { if let machine::commands::agenda::Clock::Log {  } = value {  } } }
    { fn fields(value: &machine::commands::agenda::Clock) { if let machine::commands::agenda::Clock::Lease {  } = value {  } } }
    { fn is() where machine::commands::agenda::Clock: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields<'a>(value: &machine::commands::agenda::Item<'a>) { if let machine::commands::agenda::Item { clock: f0, due_ns: f1, kind: f2, object: f3 } = value { let _: &machine::commands::agenda::Clock = f0; let _: &u64 = f1; let _: &u8 = f2; let _: &&'a [u8] = f3; } } }
    method!([<'a>] [<'a>] machine::commands::agenda::Item<'a> [] [fn old_file(self: &Self) -> machine::RowChange] { Self::file(self) });
    method!([<'a>] [<'a>] machine::commands::agenda::Item<'a> [] [fn old_remove(self: &Self) -> machine::RowChange] { Self::remove(self) });
    { fn is<'a>(value: machine::commands::agenda::Item<'a>) -> impl Send { value } }
    { fn is<'a>(value: machine::commands::agenda::Item<'a>) -> impl Sync { value } }
    { fn is<'a>(value: machine::commands::agenda::Item<'a>) -> impl Unpin { value } }
    { fn is<'a>(value: machine::commands::agenda::Item<'a>) -> impl std::panic::UnwindSafe { value } }
    { fn is<'a>(value: machine::commands::agenda::Item<'a>) -> impl std::panic::RefUnwindSafe { value } }
    { fn is<'a>(value: machine::commands::agenda::Item<'a>) -> impl Clone { value } }
    { fn is<'a>(value: machine::commands::agenda::Item<'a>) -> impl Copy { value } }
    { fn is<'a>(value: machine::commands::agenda::Item<'a>) -> impl std::fmt::Debug { value } }
    { fn is<'a>(value: machine::commands::agenda::Item<'a>) -> impl std::cmp::PartialEq { value } }
    { fn is<'a>(value: machine::commands::agenda::Item<'a>) -> impl std::cmp::Eq { value } }
    { fn fields(value: &machine::commands::agenda::Upcoming) { if let machine::commands::agenda::Upcoming { .. } = value {  } } }
    method!([] [] machine::commands::agenda::Upcoming [] [fn old_unread() -> machine::commands::agenda::Upcoming] { Self::unread() });
    method!([] [] machine::commands::agenda::Upcoming [] [fn old_note(self: &mut Self, key: &[u8])] { Self::note(self, key) });
    { fn is() where machine::commands::agenda::Upcoming: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + Default + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn old_now<S: machine::Store>(store: &mut S, clock: machine::commands::agenda::Clock, time_ns: u64) -> Result<u64, machine::Fault> { machine::commands::agenda::now(store, clock, time_ns) } }
    { fn old_parse_standstill(row: Option<Vec<u8>>) -> u64 { machine::commands::agenda::parse_standstill(row) } }
    { fn old_next_due<S: machine::Store>(store: &mut S, last_time_ns: u64) -> Result<Option<u64>, machine::Fault> { machine::commands::agenda::next_due(store, last_time_ns) } }
    let _: u16 = machine::commands::refusal::DEBIT_ACCOUNT_NOT_FOUND;
    let _: u16 = machine::commands::refusal::CREDIT_ACCOUNT_NOT_FOUND;
    let _: u16 = machine::commands::refusal::AMOUNT_OVERFLOW;
    let _: u16 = machine::commands::refusal::EXCEEDS_CREDITS;
    let _: u16 = machine::commands::refusal::EXCEEDS_DEBITS;
    let _: u16 = machine::commands::refusal::CHAIN_FAILED;
    let _: u16 = machine::commands::refusal::DEBIT_ACCOUNT_CLOSED;
    let _: u16 = machine::commands::refusal::CREDIT_ACCOUNT_CLOSED;
    let _: u16 = machine::commands::refusal::LAST;
    { fn old_name(number: u16) -> Option<&'static str> { machine::commands::refusal::name(number) } }
    { fn old_number(name: &str) -> Option<u16> { machine::commands::refusal::number(name) } }
    let _: [u8; 32] = machine::digest::GENESIS;
    { fn fields(value: &machine::digest::Chain) { if let machine::digest::Chain { .. } = value {  } } }
    method!([] [] machine::digest::Chain [] [fn old_start(prev: &[u8; 32], index: u64, time_ns: u64) -> machine::digest::Chain] { Self::start(prev, index, time_ns) });
    method!([] [] machine::digest::Chain [] [fn old_record(self: &mut Self, bytes: &[u8])] { Self::record(self, bytes) });
    method!([] [] machine::digest::Chain [] [fn old_framed(self: &mut Self, records: &[u8])] { Self::framed(self, records) });
    method!([] [] machine::digest::Chain [] [fn old_finish(self: Self) -> [u8; 32]] { Self::finish(self) });
    { fn is() where machine::digest::Chain: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug {} }
    let _: u8 = machine::entry::FORMAT;
    let _: u8 = machine::entry::RULES;
    let _: u8 = machine::entry::LEVEL;
    let _: usize = machine::entry::ENTRY_LEN_MAX;
    let _: usize = machine::entry::HEADER_LEN;
    { fn old_encode_command(command: &machine::Command<'_>, out: &mut Vec<u8>) { machine::entry::encode_command(command, out) } }
    { fn old_write_header(entry: &mut [u8], count: u32, stamp_ns: u64) { machine::entry::write_header(entry, count, stamp_ns) } }
    { fn old_switch(level: u8) -> Vec<u8> { machine::entry::switch(level) } }
    { fn old_assemble(commands: &[machine::Command<'_>], stamp_ns: u64) -> Vec<u8> { machine::entry::assemble(commands, stamp_ns) } }
    { fn fields<'a>(value: &machine::entry::Entry<'a>) { if let machine::entry::Entry { stamp_ns: f0, level: f1, count: f2, .. } = value { let _: &u64 = f0; let _: &u8 = f1; let _: &u32 = f2; } } }
    method!([<'a>] [<'a>] machine::entry::Entry<'a> [] [fn old_parse(bytes: &'a [u8]) -> Result<machine::entry::Entry<'a>, String>] { Self::parse(bytes) });
    method!([<'a>] [<'a>] machine::entry::Entry<'a> [] [fn old_commands(self: &Self) -> impl std::iter::Iterator<Item = Result<machine::Command<'a>, String>>] { Self::commands(self) });
    { fn is<'a>(value: machine::entry::Entry<'a>) -> impl Send { value } }
    { fn is<'a>(value: machine::entry::Entry<'a>) -> impl Sync { value } }
    { fn is<'a>(value: machine::entry::Entry<'a>) -> impl Unpin { value } }
    { fn is<'a>(value: machine::entry::Entry<'a>) -> impl std::panic::UnwindSafe { value } }
    { fn is<'a>(value: machine::entry::Entry<'a>) -> impl std::panic::RefUnwindSafe { value } }
    { fn is<'a>(value: machine::entry::Entry<'a>) -> impl Clone { value } }
    { fn is<'a>(value: machine::entry::Entry<'a>) -> impl Copy { value } }
    { fn is<'a>(value: machine::entry::Entry<'a>) -> impl std::fmt::Debug { value } }
    let _: usize = machine::id::ID_LEN_MAX;
    { fn old_is_valid(id: &str) -> bool { machine::id::is_valid(id) } }
    { fn old_parse(bytes: &[u8]) -> Option<&str> { machine::id::parse(bytes) } }
    { fn old_posting(id: &str, number: usize) -> String { machine::id::posting(id, number) } }
    { fn old_is_posting(id: &str) -> bool { machine::id::is_posting(id) } }
    { fn old_is_transfer(id: &str) -> bool { machine::id::is_transfer(id) } }
    { fn old_names_transfer(name: &str) -> bool { machine::id::names_transfer(name) } }
    { fn old_named_transfer(name: &str) -> &str { machine::id::named_transfer(name) } }
    { fn old_parse_transfer(bytes: &[u8]) -> Option<&str> { machine::id::parse_transfer(bytes) } }
    { fn old_is_digits(text: &str) -> bool { machine::id::is_digits(text) } }
    let _: usize = machine::id::KEY_LEN_MAX;
    let _: usize = machine::id::FINGERPRINT_LEN;
    { fn old_is_key(key: &[u8]) -> bool { machine::id::is_key(key) } }
    let _: u64 = machine::idempotency::RETENTION_NS;
    let _: u64 = machine::idempotency::KEYS_MAX;
    let _: u32 = machine::idempotency::FORGET_MIN;
    { fn old_fingerprint(route: &str, command: &machine::Command<'_>) -> [u8; 32] { machine::idempotency::fingerprint(route, command) } }
    let _: usize = machine::metadata::SEARCHED_LEN_MAX;
    { fn old_pairs(metadata: &str) -> impl std::iter::Iterator<Item = &str> { machine::metadata::pairs(metadata) } }
    { fn fields(value: &machine::reply::Existence) { if let machine::reply::Existence::Created {  } = value {  } } }
    { fn fields(value: &machine::reply::Existence) { if let machine::reply::Existence::Existed {  } = value {  } } }
    { fn is<'de>(value: machine::reply::Existence) -> impl serde::Deserialize<'de> { value } }
    { fn is() where machine::reply::Existence: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    let _: [&str; 14] = machine::reply::fields::NAMES;
    let _: u16 = machine::reply::fields::ASSET;
    let _: u16 = machine::reply::fields::SCALE;
    let _: u16 = machine::reply::fields::LEDGER;
    let _: u16 = machine::reply::fields::CODE;
    let _: u16 = machine::reply::fields::LIMITS;
    let _: u16 = machine::reply::fields::DEBIT_ACCOUNT;
    let _: u16 = machine::reply::fields::CREDIT_ACCOUNT;
    let _: u16 = machine::reply::fields::AMOUNT;
    let _: u16 = machine::reply::fields::METADATA;
    let _: u16 = machine::reply::fields::LINKED;
    let _: u16 = machine::reply::fields::KIND;
    let _: u16 = machine::reply::fields::OF;
    let _: u16 = machine::reply::fields::KEEP;
    let _: u16 = machine::reply::fields::EXPIRES_IN;
    { fn old_names(bits: u16) -> impl std::iter::Iterator<Item = &'static str> { machine::reply::fields::names(bits) } }
    let _: u8 = machine::store::HELD;
    let _: u8 = machine::store::CLOSED;
    let _: u8 = machine::store::HAS_METADATA;
    let _: u8 = machine::store::HAS_CHANGES;
    { fn old_mark_key(mark: u8, account: machine::id::AccountNumber) -> Vec<u8> { machine::store::mark_key(mark, account) } }
    { fn old_mark_range() -> [&'static [u8]; 2] { machine::store::mark_range() } }
    { fn old_parse_mark(key: &[u8]) -> Option<(machine::id::AccountNumber, u8)> { machine::store::parse_mark(key) } }
    { fn fields(value: &machine::store::Side) { if let machine::store::Side { account: f0, before: f1, after: f2 } = value { let _: &machine::id::AccountNumber = f0; let _: &machine::Balance = f1; let _: &machine::Balance = f2; } } }
    { fn is() where machine::store::Side: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn old_sides(transfer: &machine::TransferRecord<'_>) -> Option<[machine::store::Side; 2]> { machine::store::sides(transfer) } }
    { fn old_post(side: &machine::store::Side, held: &mut machine::Balance, ledger: &mut machine::Ledger) { machine::store::post(side, held, ledger) } }
    { fn old_unpost(side: &machine::store::Side, held: &mut machine::Balance, ledger: &mut machine::Ledger) { machine::store::unpost(side, held, ledger) } }
}
