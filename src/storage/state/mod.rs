//! Database of the state machine. It stores a journal of all changes and derives all other data from the journal.
//!
//! Applying a log entry adds records of its results to the *journal*. New accounts and changed keys
//! are written to their tables in the same batch as these records, which can contain the results of
//! several entries. Balances, holds and recent transfers are kept in memory. From time to time, a
//! background task called an *index flush* writes them to further tables. These tables contain
//! transfer ids, transfer lists of accounts and metadata, pages of balances and holds, and filters over the
//! transfer ids. The index flush also records the last log entry that these tables include. When a
//! database is opened, the changes after that entry are derived from the journal, by the same code
//! that applies entries. The journal has retention limits: its old part is *archived*, which moves
//! the ledger records to period files. The command `quorate verify` derives the tables from these
//! files and the journal, and compares the result with the stored tables.
//!
//! [`State::apply`] runs the state machine on the data in memory, and writes the results to the tables in batches. [`View`] reads
//! the state: it looks for recent data in memory first, and then for older data in the tables.
//!
//! Each module imports only from those above it in this table, with two exceptions: `core` holds
//! the catalog of `archive`, and `write` adds [`State::apply`] to the handle.
//!
//! | module | content |
//! |---|---|
//! | `span` | the transfers that a report adds up |
//! | `db` | RocksDB: tables, layout of rows and of the journal, checksums, and marks of damage |
//! | `memory` | the live state: balances, recent transfers, caches and filters |
//! | `options`, `stats`, `read_fault` | settings, statistics, and the errors of reads |
//! | `core`, `lookup`, `hold_lookup`, `id_lookup`, `stubs` | the database with the live state, and look-ups of rows, holds, transfer ids and earlier transfers |
//! | `write` | applying entries, and index flushes |
//! | `archive` | moving the old part of the journal to period files |
//! | `load` | restoring the live state when a database is opened |
//! | `engine` | the core with its flusher and its archiver; the order of all locks |
//! | `handle` | [`State`]: opening, checkpoints, and installing a snapshot |
//! | `read` | [`View`], [`Reading`] and all their reads |
//! | `wipe` | the removal of erased values from the files of the state |
//! | `verify` | checks, and access to the journal for tools |
//! | `scaled` | a shrunken state for benchmarks |

mod archive;
mod core;
mod db;
mod engine;
#[cfg(feature = "fuzzing")]
pub(crate) mod fuzzing;
mod handle;
mod hold_lookup;
mod id_lookup;
mod load;
mod lookup;
mod memory;
mod options;
mod read;
mod read_fault;
pub mod scaled;
mod span;
mod stats;
mod stubs;
#[cfg(test)]
mod tests;
mod verify;
mod wipe;
mod write;

pub use archive::archiver::NextArchiving;
pub use archive::archiver::RetentionStatus;
pub use archive::periods::{Period, PeriodFiles};
pub use db::dirs::Unusable;
pub use db::wipe::Wiped;
pub use handle::State;
pub use memory::closes::Closes;
pub use options::StateOptions;
pub use read::events::changes::{NewClose, NewDigest, StateChange, StateChanges};
pub use read::events::facts::{Effect, Fact, HoldEffect, NewPosting, Object};
pub use read::events::history::{HistoryPage, HistoryQuery};
pub use read::journal::provenance::{Known, Provenance};
pub use read::keys::history::{KeyChanges, KeyLog};
pub use read::keys::links::{KeyChange, Recalled};
pub use read::keys::present::{FoundLease, LeaseRow, Revised};
pub use read::keys::ranges::{CountedKeys, When};
pub use read::ledger::accounts::ListedAccount;
pub use read::ledger::holds::SimpleHold;
pub use read::ledger::steps::PaymentSteps;
pub use read::lists::accounts::{AccountPage, AccountQuery, Standing};
pub use read::lists::by_date::DatePlace;
pub use read::lists::part::{ListScope, Part};
pub use read::lists::query::{Dates, Listed, TransferQuery};
pub use read::lists::scan::{TransferScan, Visibility};
pub use read::lists::sides::Side;
pub use read::reading::Reading;
pub use read::sums::balances::BalanceReader;
pub use read::sums::close_file::CloseFile;
pub use read::sums::closes::{ClosePlace, ClosedPart};
pub use read::sums::selection::CODES_MAX;
pub use read::{AccountRow, AccountWithCredit, At, Order, ReplyRow, StepRow, TransferRow, View};
pub use read_fault::{Archived, ReadFault};
pub use span::Span;
pub use stats::Stats;
pub use verify::VerifyReport;
pub use verify::journal_reader::{LedgerSummary, Summary};
pub use verify::scratch::Scratch;
pub use wipe::StateWipe;

pub use crate::{Applied, Pace};
pub use quorate_machine::rows::{LedgerRow, TrialBalance};

pub(crate) use db::meta::Floor;
pub(crate) use verify::journal_reader::{
    Journal, JournalReader, JournalRow, Journaled, journal_index,
};
