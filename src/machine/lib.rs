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
pub mod commands;
pub mod dating;
pub mod day;
pub mod decimal;
pub mod digest;
mod effects;
pub mod entry;
pub mod escaped;
mod fault;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
pub mod id;
pub mod idempotency;
pub mod inline_bytes;
pub mod memory;
pub mod metadata;
pub mod mutants;
pub mod old_data;
pub mod position;
pub mod record;
pub mod reply;
mod reply_records;
pub mod row_write;
pub mod rows;
pub mod since;
pub mod store;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
pub mod text;
pub mod units;
pub mod zone;

pub use apply::{DecodedEntry, Outcome, apply, log_time};
pub use commands::*;
pub use idempotency::{ForgottenRecord, KeyedCommand, ReplyRecord};
pub use memory::Memory;
pub use record::{Position, Record};
pub use reply::{Exceeded, Permanence, Rejection, Replayed, Reply, TransferResult};
pub use store::{Account, AuxiliaryRow, Fault, Ledger, OldReply, RowChange, Store, StoredReply};
