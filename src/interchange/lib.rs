//! Reads files with transfers, accounts or journals, in CSV or JSON Lines, and writes CSV.
//!
//! Spreadsheets, databases and old programs save the same table in many forms. The reader accepts every unambiguous
//! form. It rejects every ambiguous form, and reports the line, the value and a remedy. A single unreadable row makes
//! the reader reject the whole file, so that no caller posts a part of it by mistake.
//!
//! | step | file |
//! |---|---|
//! | bytes to text: byte-order marks, UTF-8, UTF-16, named encodings; packed files, such as workbooks, are refused | `text` |
//! | CSV text to records and columns | `table` |
//! | JSON Lines to objects | `json`, `object` |
//! | values to a [`Transfer`] or an [`Account`], for both formats | `row`, `transfer`, `accounts` |
//! | the date of a transfer | `dated` |
//! | the columns that an account leaves out | `dropped` |
//! | values to the rows of whole books | `books` |
//! | a file in memory; one of any size, piece by piece | `whole`; `stream` |
//! | postings of a journal to transfers | `journal` |
//! | amounts in minor or major units | `amount` |
//! | what is wrong with a file | `problem` |
//! | rules across rows: repeated ids, chains, the order of an export | `check` in this file |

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
mod whole;

use std::collections::HashMap;

pub use accounts::{WholeNumbers, read_accounts};
pub use amount::Amount;
pub use api::{Account, Format, Options, Transfer, metadata_json};
pub use dated::{Dated, keep_date};
pub use dropped::Dropped;
pub use problem::{Problem, Remedy, Unreadable};
pub use text::decode;
use text::format_of;
use whole::rows;

/// Reads all transfers of a file, and returns them in posting order. The column `amount` is in the unit of the asset.
///
/// # Errors
/// If any part of the file is wrong or ambiguous. Unless [`Options::major_units`] is set, [`Amount::minor`] refuses more.
pub fn read_transfers(bytes: &[u8], options: &Options<'_>) -> Result<Vec<Transfer>, Unreadable> {
    let major = Options {
        major_units: true,
        ..*options
    };
    let mut transfers = check(rows(bytes, &major, &mut Dropped::default())?)?;
    if options.major_units {
        return Ok(transfers);
    }
    // Some programs save minor units as 1250.0.
    let mut alone = transfers
        .iter()
        .filter(|row| row.amount.stands_alone())
        .peekable();
    if let Some(&first) = alone.peek()
        && alone.all(|row| row.amount.is_whole_float())
    {
        let detail = format!(
            "every amount ends in .0, so the unit is unclear: write \"{}0\", or call the column amount_minor",
            first.amount
        );
        let remedy = Some(Remedy::MajorUnits);
        return Err(Problem {
            remedy,
            ..Problem::new(first.line, detail)
        }
        .into());
    }
    for transfer in &mut transfers {
        transfer.amount.demand_point();
    }
    Ok(transfers)
}

/// Does the same as [`read_transfers`] for a file whose column `amount` is in minor units.
///
/// # Errors
/// If any part of the file is wrong or ambiguous.
pub fn read_transfers_in_minor_units(
    bytes: &[u8],
    options: &Options<'_>,
) -> Result<Vec<Transfer>, Unreadable> {
    let minor = Options {
        major_units: false,
        ..*options
    };
    check(rows(bytes, &minor, &mut Dropped::default())?)
}

/// Reads the postings of a journal, as `hledger print -x -O csv`, `ledger csv` or `bean-query -f csv` writes them. They write the amount 0
/// without a commodity. Such postings change nothing, and are left out.
///
/// # Errors
/// If any part of the file is wrong or ambiguous, or if a transaction lacks a posting.
pub fn read_postings(
    bytes: &[u8],
    options: &Options<'_>,
) -> Result<Vec<journal::Posting>, Unreadable> {
    let text = decode(bytes, options.encoding)?;
    let is_of_ledger = journal::ledger::is_report(&text);
    let mut postings = if is_of_ledger {
        journal::ledger::read(&text)?
    } else if journal::beancount::is_report(&text) {
        journal::beancount::read(&text)?
    } else {
        rows(bytes, options, &mut Dropped::default())?
    };
    if options.format.unwrap_or_else(|| format_of(&text)) == Format::Csv && !postings.is_empty() {
        table::check_end(&text, 1)?;
    }
    postings.retain(|posting| {
        let amount = &posting.amount;
        !posting.commodity.is_empty() || amount.minor(amount.places()) != Ok(0)
    });
    journal::whole::check(&postings, is_of_ledger)?;
    postings.iter_mut().for_each(journal::signs::apply);
    Ok(postings)
}

/// Returns true if a file has neither a row nor a heading.
pub fn is_blank(bytes: &[u8], options: &Options<'_>) -> bool {
    decode(bytes, options.encoding).is_ok_and(|text| table::is_blank(&text))
}

/// Sorts `transfers` into posting order, and checks that they do not contradict each other.
///
/// A file may list exported transfers with the newest first, or combine the exports of several accounts. Each exported
/// row contains its position in the log, so the original order can be restored.
pub fn check(mut transfers: Vec<Transfer>) -> Result<Vec<Transfer>, Unreadable> {
    let mut wrong = Unreadable::default();
    check_ids(&transfers, &mut wrong);
    if transfers.iter().all(|transfer| transfer.position.is_some()) {
        transfers.sort_by_key(|transfer| transfer.position);
        transfers
            .dedup_by(|second, first| second.position == first.position && second.id == first.id);
    }
    check_chains(&transfers, &mut wrong);
    wrong.unless(transfers)
}

/// Checks that each id has one row, because the ledger would post only the first. Only the exports of two accounts can both have a
/// transfer, which its position proves.
fn check_ids(transfers: &[Transfer], wrong: &mut Unreadable) {
    let mut first_by_id: HashMap<&str, &Transfer> = HashMap::new();
    for transfer in transfers {
        let id = transfer.id.as_str();
        let Some(first) = first_by_id.get(id) else {
            first_by_id.insert(id, transfer);
            continue;
        };
        let line = first.line;
        if **first
            != (Transfer {
                line,
                ..transfer.clone()
            })
        {
            let detail = format!("the id {id} stands in line {line} with other values");
            wrong.add(Problem::new(transfer.line, detail));
        } else if transfer.position.is_none() {
            let detail = format!(
                "the id {id} stands in line {line} too: give each payment its own id, or remove the row"
            );
            wrong.add(Problem::new(transfer.line, detail));
        }
    }
}

/// Checks that each linked transfer is followed by the next transfer of its chain.
fn check_chains(transfers: &[Transfer], wrong: &mut Unreadable) {
    for (place, transfer) in transfers.iter().enumerate().filter(|(_, t)| t.linked) {
        let id = &transfer.id;
        let detail = match transfers.get(place + 1) {
            None => format!("{id} is linked to the next transfer, but it is the last one"),
            Some(next) if !is_next(transfer, next) => format!(
                "{id} is linked to a transfer that the file lacks. Add the export of the other accounts, or set linked to false"
            ),
            Some(_) => continue,
        };
        wrong.add(Problem::new(transfer.line, detail));
    }
}

/// Returns true if `transfer` may be linked to `next`. In an export, `next` must be its successor in the log.
fn is_next(transfer: &Transfer, next: &Transfer) -> bool {
    match (transfer.position, next.position) {
        (Some((index, seq)), Some(next)) => {
            seq.checked_add(1).is_some_and(|seq| next == (index, seq))
        }
        _ => true,
    }
}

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
