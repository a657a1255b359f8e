//! The released paths below `quorate::machine`.

pub use self::commands::*;
#[doc(hidden)]
#[deprecated(note = "renamed to `quorate_machine::AuxiliaryRow`")]
pub use quorate_machine::AuxiliaryRow as SmallRow;
#[doc(hidden)]
#[deprecated(note = "renamed to `quorate_machine::OldReply`")]
pub use quorate_machine::OldReply as OldAnswer;
#[doc(hidden)]
#[deprecated(note = "renamed to `quorate_machine::ReplyRecord`")]
pub use quorate_machine::ReplyRecord as AnswerRecord;
#[doc(hidden)]
#[deprecated(note = "renamed to `quorate_machine::StoredReply`")]
pub use quorate_machine::StoredReply as Answer;
pub use quorate_machine::released::ReleasedRecord as Record;
pub use quorate_machine::{
    Account, Archived, Exceeded, Fault, ForgottenRecord, KeyedCommand, Ledger, Memory, Outcome,
    Position, Rejection, Replayed, Reply, RowChange, Store, TransferResult, apply,
};

pub mod commands {
    pub use quorate_machine::commands::{
        ACCESS_KEY, ASSET_LEN_MAX, AccountRecord, AccountRef, Attach, BATCH_LEN_MAX, Balance,
        COPIED_LEN_MAX, COUNTER_KEY, Change, ChangeOf, ChangeRecord, Changed, Command, Compare,
        Counter, Done, EndedRecord, Ending, Expect, KEY_LEN_MAX, KeyCommand, KeyRange, KvDelete,
        KvMeta, KvPut, KvPutRecord, KvRow, LEASE_ROWS, Lease, LedgerRecord, Left, Limits,
        METADATA_KEY_LEN_MAX, METADATA_LEN_MAX, METADATA_PAIRS_MAX, METADATA_VALUE_LEN_MAX,
        ModIndex, NewAccount, NewLedger, NewTransfer, OPS_MAX, Op, Past, Relation, Revisions,
        SCALE_MAX, Step, StepRecord, TTL_MAX, TXN_BYTES_MAX, TXN_KEYS_MAX, Target, TransferRecord,
        VALUE_LEN_MAX, WINDOW_KEY, Window, account_pair_key, changed_pair_key, cuts_after,
        hold_key, holds_key, lease_key, lease_keys, left_key, metadata_key, parse_changed_pair_key,
        parse_cut_key, parse_hold_key, parse_metadata, parse_pending, parse_revision, revision_key,
    };

    pub mod agenda {
        #[doc(hidden)]
        #[deprecated(note = "renamed to `quorate_machine::timers::Timer`")]
        pub use quorate_machine::commands::timers::Timer as Item;
        pub use quorate_machine::commands::timers::{
            Clock, GAP_MAX_NS, STANDSTILL, Upcoming, next_due, now, parse_standstill,
        };
    }

    pub mod refusal {
        pub use quorate_machine::commands::refusal::{
            AMOUNT_OVERFLOW, CHAIN_FAILED, CREDIT_ACCOUNT_CLOSED, CREDIT_ACCOUNT_NOT_FOUND,
            DEBIT_ACCOUNT_CLOSED, DEBIT_ACCOUNT_NOT_FOUND, EXCEEDS_CREDITS, EXCEEDS_DEBITS, LAST,
            name, number,
        };
    }
}

pub mod digest {
    pub use quorate_machine::digest::{Chain, GENESIS};
}

pub mod entry {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `quorate_machine::entry::CLUSTER_VERSION`")]
    pub use quorate_machine::entry::CLUSTER_VERSION as LEVEL;
    pub use quorate_machine::entry::{
        ENTRY_LEN_MAX, Entry, FORMAT, HEADER_LEN, RULES, assemble, encode_command, switch,
        write_header,
    };
}

pub mod id {
    pub use quorate_machine::id::{
        AccountNumber, FINGERPRINT_LEN, ID_LEN_MAX, KEY_LEN_MAX, LedgerNumber, POSTINGS_MAX,
        is_digits, is_key, is_posting, is_transfer, is_valid, named_transfer, names_transfer,
        parse, parse_transfer, posting,
    };
}

pub mod idempotency {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `quorate_machine::idempotency::ReplyRecord`")]
    pub use quorate_machine::idempotency::ReplyRecord as AnswerRecord;
    pub use quorate_machine::idempotency::{
        FORGET_MIN, ForgottenRecord, KEYS_MAX, KeyedCommand, RETENTION_NS, fingerprint,
    };
}

pub mod memory {
    pub use quorate_machine::memory::Memory;
}

pub mod metadata {
    pub use quorate_machine::metadata::{SEARCHED_LEN_MAX, pairs};
}

pub mod record {
    pub use quorate_machine::record::Position;
    pub use quorate_machine::released::ReleasedRecord as Record;
}

pub mod reply {
    pub use quorate_machine::reply::{
        Exceeded, Existence, Rejection, Replayed, Reply, TransferResult,
    };

    pub mod fields {
        pub use quorate_machine::reply::fields::{
            AMOUNT, ASSET, CODE, CREDIT_ACCOUNT, DEBIT_ACCOUNT, EXPIRES_IN, KEEP, KIND, LEDGER,
            LIMITS, LINKED, METADATA, NAMES, OF, SCALE, names,
        };
    }
}

pub mod store {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `quorate_machine::store::AuxiliaryRow`")]
    pub use quorate_machine::store::AuxiliaryRow as SmallRow;
    #[doc(hidden)]
    #[deprecated(note = "renamed to `quorate_machine::store::OldReply`")]
    pub use quorate_machine::store::OldReply as OldAnswer;
    #[doc(hidden)]
    #[deprecated(note = "renamed to `quorate_machine::store::StoredReply`")]
    pub use quorate_machine::store::StoredReply as Answer;
    pub use quorate_machine::store::{
        Account, Archived, CLOSED, Fault, HAS_CHANGES, HAS_METADATA, HELD, Ledger, RowChange, Side,
        Store, mark_key, mark_range, parse_mark, post, sides, unpost,
    };
}
