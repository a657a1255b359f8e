//! Reads the output of `ledger csv`. It has no heading, writes a quote as `\"`, and does not show where a transaction ends.

use std::collections::BTreeMap;

use super::{ID, OPENING, Posting, date, real};
use crate::problem::{Problem, Unreadable};
use crate::row::Row as _;

/// Returns true if `text` begins like the output of `ledger csv`.
pub fn is_report(text: &str) -> bool {
    let first = text.trim_start().lines().next().and_then(cells);
    first.is_some_and(|[day, ..]| date(&day).is_some())
}

/// Reads the postings. A transaction ends where the date, the code or the payee changes, or where its postings add up to zero.
pub fn read(text: &str) -> Result<Vec<Posting>, Unreadable> {
    let (mut postings, mut wrong) = (Vec::<Posting>::new(), Unreadable::default());
    let mut sums = Sums::default();
    for (line, row) in (1..)
        .zip(text.lines())
        .filter(|(_, row)| !row.trim().is_empty())
    {
        let mut posting = match posting(line, row) {
            Ok(posting) => posting,
            Err(why) => {
                wrong.add(Problem::new(line, why));
                continue;
            }
        };
        if let Some(last) = postings.last() {
            posting.transaction = last.transaction;
            if !continues(last, &posting, &sums) {
                posting.transaction += 1;
                sums = Sums::default();
            }
        }
        sums.add(&posting);
        postings.push(posting);
    }
    for postings in postings.chunk_by_mut(|a, b| a.transaction == b.transaction) {
        let comment = shared_comment(postings);
        for posting in postings {
            posting.head.comment.clone_from(&comment);
            let marked = std::mem::take(&mut posting.account);
            posting.set_account(&marked);
        }
    }
    wrong.unless(postings)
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
    let mut posting = Posting::new(line);
    posting.set_date(&date)?;
    posting.set_amount(&amount)?;
    posting.account = account;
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
