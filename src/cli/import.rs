//! The importer, with three readers: `batch` for transfers and accounts, `journal` for plain-text accounting, and `books` for whole books.
//!
//! Nothing in a ledger can be deleted, and a refusal can use up an id. Each reader therefore checks its whole file before it sends
//! anything, and reports each problem with its line. All go through the same stages:
//!
//! | stage | file |
//! |---|---|
//! | read the file piece by piece | `input` |
//! | find the accounts and transactions that the cluster has | `cluster`, `posted` |
//! | let the state machine show what the others would do | `rehearsal`, and `preview` for a dry run |
//! | send them, and report | `send` |
//!
//! Between the stages, the rows wait in `scratch`, so that the memory does not grow with the file.

mod batch;
mod books;
mod cluster;
mod dates;
mod input;
mod journal;
mod meter;
mod new_accounts;
mod posted;
mod preview;
mod rehearsal;
mod scratch;
mod selection;
mod send;

pub use batch::Import;
pub use books::{ACCOUNTS, CREDIT, DEBIT, ImportBooks, LEDGERS, TRANSFERS};
pub use cluster::{Pages, whole_list};
pub use journal::{ImportJournal, name_of};
pub use meter::Meter;
pub use new_accounts::CreateAll;
pub use posted::{Posted, check_whole, date_of, set_date};
pub use scratch::DiskMap;
pub use selection::Selection;
