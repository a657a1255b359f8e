//! The deterministic state machine: the effect of every command on the ledgers and the key-value store.
//!
//! The same entry applied to the same state always gives the same state, replies and digest on every node. The code
//! here therefore reads no clock, draws no random number, iterates no hash map, does no I/O, does not await and uses no
//! floats. Every change is written as a [`Record`], and a node derives the whole state from these records (see
//! [`Store::append`]). A node therefore gets the same state whether it applies an entry for the first time, reads the
//! records again after a restart, or rebuilds the state from all records.
//!
//! Data flow: `raft` passes one decoded [`entry`] to [`apply()`]. Each of the [`commands`] is executed on a [`Store`],
//! unless [`idempotency`] finds that the command was executed before. The records go to the store, and [`apply()`]
//! returns one [`Reply`] per command.
//!
//! The layers, from the bottom: [`record`], the [`reply`] and the stub of a transfer, the [`store`], the [`commands`], and the
//! [`entry`] with what [`apply()`] does around its commands.
//!
//! The crate also has the text forms that node, client and command line share: [`decimal`]
//! amounts, numbers with [`units`], [`escaped`] keys, and the [`position`] of a record.

#![deny(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    clippy::wildcard_enum_match_arm
)]

pub mod access_row;
pub mod amount;
mod apply;
pub mod authors;
pub mod bound;
mod bytes;
pub mod calendar;
pub mod close_file;
pub mod commands;
pub mod dating;
pub mod day;
pub mod decimal;
pub mod digest;
pub mod entry;
pub mod erasure;
pub mod escaped;
mod expiry;
mod fault;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
pub mod hiding;
pub mod id;
pub mod idempotency;
pub mod inline_bytes;
mod key_range;
pub mod memory;
pub mod metadata;
pub mod mutants;
mod new_transfer;
pub mod old_data;
pub mod personal;
pub mod position;
pub mod record;
pub mod reply;
pub mod row_write;
pub mod rows;
pub mod since;
pub mod store;
mod stub;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
pub mod text;
pub mod units;
pub mod zone;

pub use apply::{DecodedEntry, Outcome, apply, log_time};
pub use commands::*;
pub use expiry::next_due;
pub use fault::Fault;
pub use key_range::{KeyRange, leading_text};
pub use memory::Memory;
pub use new_transfer::{AccountRef, BATCH_LEN_MAX, NewTransfer};
pub use position::Position;
pub use record::accounts::{
    Account, AccountRecord, Balance, CreditLimitRecord, original_limit_key,
};
pub use record::changes::*;
pub use record::holds::*;
pub use record::keys::*;
pub use record::ledgers::{Ledger, LedgerRecord};
pub use record::limits::{Limits, NormalSide};
pub use record::replies::{ForgottenRecord, ReplyRecord};
pub use record::retention::*;
pub use record::step::{Adjustment, Ending, Step};
pub use record::transfers::{
    METADATA_KEY_LEN_MAX, METADATA_LEN_MAX, METADATA_PAIRS_MAX, METADATA_VALUE_LEN_MAX,
    TransferRecord,
};
pub use record::{Record, hold_state, kinds, notes, refusal, timers};
pub use reply::{Done, Exceeded, Permanence, Refusal, Replayed, Reply, TransferResult};
pub use row_write::RowChange;
pub use store::{AuxiliaryRow, OldReply, Store, StoredReply};
pub use stub::{Referred, Sequel, TransferStub};
