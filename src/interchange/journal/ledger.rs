//! Reads the output of `ledger csv`. It has no heading, writes a quote as `\"`, and does not show where a transaction ends.

use std::collections::BTreeMap;
use std::io;

use super::posting::{ID, OPENING, Posting, date, real};
use crate::stream::RowReader;

/// Returns true if the first `line` of a file is a row of `ledger csv`.
pub fn is_report(line: &str) -> bool {
    cells(line).is_some_and(|[day, ..]| date(&day).is_some())
}

/// The transaction whose end has not come yet. It ends where the date, the code or the payee changes, or where its postings add up to zero.
#[derive(Default)]
pub struct OpenTransaction {
    number: u64,
    postings: Vec<Posting>,
    sums: Sums,
}

impl OpenTransaction {
    /// Returns the postings of the next whole transactions, or `None` at the end.
    pub fn next_postings(&mut self, rows: &mut RowReader<'_>) -> io::Result<Option<Vec<Posting>>> {
        rows.next_with(true, |piece, _, found, whole| {
            let mut next_line = piece.line;
            for (line, row) in (piece.line..).zip(piece.text.lines()) {
                next_line = line + 1;
                if !row.trim().is_empty()
                    && let Some(next) = found.wrong.note(line, posting(line, row))
                {
                    if !self
                        .postings
                        .last()
                        .is_none_or(|last| continues(last, &next, &self.sums))
                    {
                        self.end(whole);
                    }
                    self.sums.add(&next);
                    self.postings.push(next);
                }
            }
            if piece.is_last && !self.postings.is_empty() {
                self.end(whole);
            }
            Some(piece.rest("", next_line))
        })
    }

    /// Moves the postings to `whole`, and begins the next transaction.
    fn end(&mut self, whole: &mut Vec<Posting>) {
        let comment = shared_comment(&self.postings);
        for mut posting in self.postings.drain(..) {
            posting.transaction = self.number;
            posting.head.comment.clone_from(&comment);
            let marked = std::mem::take(&mut posting.account);
            posting.set_account(&marked);
            whole.push(posting);
        }
        (self.number, self.sums) = (self.number + 1, Sums::default());
    }
}

/// Returns the values of a row. A CSV parser cannot read them, because ledger does not escape the backslash itself.
fn cells(row: &str) -> Option<[String; 8]> {
    let inner = row.trim().strip_prefix('"')?.strip_suffix('"')?;
    let mut cells: Vec<String> = Vec::new();
    let mut rest = inner;
    while let Some(mut end) = rest.find("\",\"") {
        // A value that ends with a quote and a comma looks like a separator, right before the real one.
        if rest[..end].ends_with('\\') && rest[end + 2..].starts_with("\",\"") {
            end += 2;
        }
        cells.push(rest[..end].replace("\\\"", "\""));
        rest = &rest[end + 3..];
    }
    cells.push(rest.replace("\\\"", "\""));
    cells.try_into().ok()
}

fn posting(line: usize, row: &str) -> Result<Posting, String> {
    let [date, code, payee, account, commodity, amount, _status, note] =
        cells(row).ok_or("the row does not have the 8 quoted values that `ledger csv` writes")?;
    let mut posting = Posting {
        line,
        account,
        ..Posting::default()
    };
    posting.set_date(&date)?;
    posting.set_amount(&amount)?;
    posting.commodity = commodity.trim_matches('"').to_owned();
    posting.head.code = code;
    posting.head.comment = note;
    if payee != "<Unspecified payee>" {
        posting.head.description = payee;
    }
    Ok(posting)
}

/// Returns true if `next` belongs to the transaction of `last`, whose postings so far have the `sums`.
fn continues(last: &Posting, next: &Posting, sums: &Sums) -> bool {
    let (a, b) = (&last.head, &next.head);
    let is_same = (&a.date, &a.code, &a.description) == (&b.date, &b.code, &b.description);
    // Automatic postings follow those that balance, and are usually virtual.
    let is_virtual = real(&next.account) != next.account;
    let is_exported =
        a.comment == b.comment && [ID, OPENING].iter().any(|tag| a.comment.contains(tag));
    is_same && (is_virtual || is_exported || !sums.is_balanced())
}

/// The sum of the real postings in each commodity.
#[derive(Default)]
struct Sums(BTreeMap<String, u128>);

impl Sums {
    /// Decimal places of the sums. An amount that does not fit can move the end of a transaction, which changes no balance.
    const SCALE: u8 = 18;

    fn add(&mut self, posting: &Posting) {
        if real(&posting.account) != posting.account {
            return;
        }
        let size = posting.amount.minor(Sums::SCALE).unwrap_or(1);
        let sum = self.0.entry(posting.commodity.clone()).or_default();
        *sum = if posting.is_negative {
            sum.wrapping_sub(size)
        } else {
            sum.wrapping_add(size)
        };
    }

    fn is_balanced(&self) -> bool {
        !self.0.is_empty() && self.0.values().all(|sum| *sum == 0)
    }
}

/// Returns the comment of a transaction. ledger appends it to the comment of each posting.
fn shared_comment(postings: &[Posting]) -> String {
    let first = &postings[0].head.comment;
    let starts = std::iter::once(0).chain(first.match_indices(' ').map(|(place, _)| place));
    let is_shared = |end: &&str| {
        postings
            .iter()
            .all(|posting| posting.head.comment.ends_with(end))
    };
    let shared = starts.map(|start| &first[start..]).find(is_shared);
    let lines: Vec<&str> = shared
        .unwrap_or_default()
        .split("\\n")
        .map(str::trim)
        .collect();
    lines.join("\n").trim().to_owned()
}
