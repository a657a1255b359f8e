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

mod accounts;
mod amount;
mod api;
#[expect(
    missing_docs,
    reason = "most fields are columns, which docs/reference/books.md describes"
)]
pub mod books;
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
pub use dated::{Dated, keep_date};
pub use problem::{Problem, Remedy, Unreadable};
pub use row::Row;
pub use stream::RowReader;
pub use text::decode;
pub use transfer::{check_links, read_transfers};

/// Returns one CSV record as defined by RFC 4180. Values are quoted where necessary, and the record ends with CRLF. A value that a
/// spreadsheet would run as a formula gets an apostrophe in front.
pub fn record<'a>(cells: impl IntoIterator<Item = &'a str>) -> String {
    let (mut record, mut quotes) = (csv::StringRecord::new(), csv::QuoteStyle::Necessary);
    for cell in cells {
        // Spreadsheets also split at these characters, and a formula could follow them. A cell with a quotation mark is quoted anyway.
        if cell.contains([';', '\t']) && !cell.contains('"') {
            quotes = csv::QuoteStyle::NonNumeric;
        }
        if needs_apostrophe(cell) {
            record.push_field(&format!("'{cell}"));
        } else {
            record.push_field(cell);
        }
    }
    let mut writer = csv::WriterBuilder::new()
        .terminator(csv::Terminator::CRLF)
        .quote_style(quotes)
        .from_writer(Vec::new());
    let written = writer.write_record(&record);
    written.expect("memory takes any record");
    let bytes = writer.into_inner().expect("memory is flushed");
    String::from_utf8(bytes).expect("made of texts")
}

/// Returns true if `cell` begins as a formula does, unless it is a negative number. A cell that begins with an apostrophe needs another
/// one, so that a program always gets the value back by removing the first.
fn needs_apostrophe(cell: &str) -> bool {
    let is_digits = |part: &str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit());
    if let Some(number) = cell.strip_prefix('-') {
        return !number.splitn(2, '.').all(is_digits);
    }
    let visible = cell.trim_start_matches(|c: char| c.is_whitespace() || c.is_control());
    visible.starts_with(['=', '+', '-', '@']) || cell.starts_with(['\'', '\t', '\r'])
}
