//! Reads files with transfers, accounts or journals, in CSV or JSON Lines, and writes CSV.
//!
//! Spreadsheets, databases and old programs save the same table in many forms. The reader accepts every unambiguous
//! form. It rejects every ambiguous form, and reports the line, the value and a remedy. A single unreadable row makes
//! the reader reject the whole file, so that no caller posts a part of it by mistake.
//!
//! | step | file |
//! |---|---|
//! | a file of any size, piece by piece | `stream` |
//! | bytes to text | `text` |
//! | CSV text to records and columns | `table` |
//! | JSON Lines to objects | `json`, `object` |
//! | values to a [`Transfer`] or an [`Account`], for both formats | `row`, `transfer`, `accounts` |
//! | days and times | `dated` |
//! | the columns that an account leaves out | `dropped` |
//! | values to the rows of whole books | `books` |
//! | postings of a journal to transfers | `journal` |
//! | amounts in minor or major units | `amount` |
//! | what is wrong with a file | `problem` |
//! | values to CSV text | `csv_text` |

mod accounts;
mod amount;
mod api;
#[expect(
    missing_docs,
    reason = "most fields are columns, which docs/reference/books.md describes"
)]
pub mod books;
mod csv_text;
mod dated;
mod dropped;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
pub mod journal;
mod json;
mod object;
mod problem;
mod row;
mod stream;
mod table;
#[cfg(test)]
mod tests;
mod text;
mod transfer;

pub use amount::Amount;
pub use api::{Account, Format, NamedUnit, Options, Transfer, metadata_json, metadata_len};
pub use csv_text::{CsvText, record};
pub use dated::{Dated, keep_date};
pub use problem::{Problem, Remedy, Unreadable};
pub use row::Row;
pub use stream::RowReader;
pub use text::decode;
pub use transfer::{check_links, read_transfers};
