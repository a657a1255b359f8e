//! The columns of a file of transfers, and the rules across its rows.

use std::collections::HashMap;

use quorate_machine::day::check_date;

use super::amount::Amount;
use super::api::{NamedUnit, Options, Transfer};
use super::dated::Dated;
use super::problem::{Problem, Unreadable};
use super::row::{Draft, Row, check_metadata, shown};
use super::stream::RowReader;

/// A row cannot become a step, because an export lacks a part of the request, such as whether a
/// capture keeps the rest. As an ordinary transfer, it would leave the money to be taken again.
const ONLY_TRANSFERS: &str = "a file contains only ordinary transfers, so send holds and steps as JSON, \
    or with `quorate transfer send|hold|adjust|capture|void|refund`, and likewise forced transfers. `quorate books import` moves old books whole";

impl Row for Transfer {
    const VALID: &'static str = "id, debit_account, credit_account, amount or amount_minor, code, linked, date, metadata.NAME";
    const FIELDS: &'static [&'static str] = &[
        "id",
        "debit_account",
        "credit_account",
        "amount",
        "amount_minor",
        "decimal_amount",
        "code",
        "linked",
        "metadata",
        "ledger",
        "status",
        "kind",
        "of",
        "of_id",
        "force",
        "forced",
        "reversal",
        "name",
        "role",
        "part_of",
        "chargeback",
        "change",
        "excess",
        "date",
        "created_at",
        "created_index",
        "seq",
    ];
    const NEEDED: &'static [&'static str] = &["id", "debit_account", "credit_account", "amount"];
    const EXPORTED: &'static [&'static str] = &[
        "result",
        "refusal",
        "index",
        "refunded",
        "refundable",
        "payout",
        "erasable",
        "dispute",
        "author",
        "keep",
        "remaining",
        "expires_at",
        "held_before",
        "held_after",
        "balances_after",
        "debit_debits_posted",
        "debit_credits_posted",
        "credit_debits_posted",
        "credit_credits_posted",
    ];
    const NEEDS_LINE_END: bool = false;

    fn stands_for(name: &'static str) -> &'static str {
        match name {
            "amount_minor" | "decimal_amount" => "amount",
            other => other,
        }
    }

    fn line_mut(&mut self) -> &mut usize {
        &mut self.line
    }

    fn set(draft: &mut Draft<'_, Transfer>, name: &'static str, text: &str) {
        match name {
            "id" => draft.row.id = draft.id(name, text),
            "debit_account" => draft.row.debit_account = draft.id(name, text),
            "credit_account" => draft.row.credit_account = draft.id(name, text),
            "ledger" => draft.row.ledger = Some(draft.id(name, text)),
            "code" => draft.row.code = draft.number(name, text).unwrap_or_default(),
            "linked" => draft.row.linked = draft.flag(name, text),
            "metadata" => draft.metadata(text),
            // Only transfers that were posted are accepted. The exports of other systems have statuses of their own, and only
            // the user knows which of them are final.
            "status" if text.eq_ignore_ascii_case("posted") => {}
            "status" => {
                let remedy = if text.eq_ignore_ascii_case("refused") {
                    "remove the row"
                } else {
                    "remove the rows that must not be posted, and then the status from all others"
                };
                draft.refuse(format!(
                    "status {} is not \"posted\": {remedy}",
                    shown(text)
                ));
            }
            "force" | "forced" | "reversal" | "excess" if text.eq_ignore_ascii_case("false") => {}
            _ => draft.defer(name, text),
        }
    }

    fn add_metadata(draft: &mut Draft<'_, Transfer>, name: &str, value: &str) {
        draft.accept(check_date(name, value));
        draft.add_pair(|row| &mut row.metadata, name, value);
    }

    fn check(draft: &mut Draft<'_, Transfer>) {
        let amounts = ["amount", "amount_minor", "decimal_amount"].map(|name| draft.deferred(name));
        let [date, created_at, index, seq] =
            ["date", "created_at", "created_index", "seq"].map(|name| draft.deferred(name));
        // The fields that are left belong to holds, steps and forced transfers.
        if let Some((name, text)) = draft.first_deferred() {
            draft.refuse(format!(
                "the row has {name} {}: {ONLY_TRANSFERS}",
                shown(&text)
            ));
        }
        let mut amount = amount(draft, amounts).unwrap_or_default();
        if draft.unit() == NamedUnit::Unnamed && amount.stands_alone() {
            draft.note_form("amount", &amount.to_string());
            amount.demand_point();
        }
        draft.row.amount = amount;
        let index = index.and_then(|text| draft.number("created_index", &text));
        draft.row.position = index.zip(seq.and_then(|text| draft.number("seq", &text)));
        let dated = Dated::read(date.as_deref(), created_at.as_deref(), &draft.row.metadata);
        draft.row.dated = draft.accept(dated).flatten();
        draft.accept(check_metadata(&draft.row.metadata));
    }
}

/// Reads the amount from the columns that can have it.
fn amount(
    draft: &mut Draft<'_, Transfer>,
    [plain, minor, decimal]: [Option<String>; 3],
) -> Option<Amount> {
    match (plain, minor, decimal) {
        (None, None, None) => None,
        (Some(_), Some(_), _) => {
            draft.refuse("the row has both amount and amount_minor: remove one");
            None
        }
        (Some(text), None, None) => draft.amount("amount", &text),
        (None, Some(text), None) => draft.amount_in("amount_minor", &text, false),
        (plain, minor, Some(text)) => {
            let mut amount = draft.amount_in("decimal_amount", &text, true)?;
            // A list prints the minor units too.
            if let Some(twin) = plain.or(minor) {
                match Amount::parse(&twin, false) {
                    Ok(Amount::Minor(units)) => amount.set_twin(units),
                    _ => draft.refuse(format!(
                        "beside decimal_amount, amount {} must be the same in minor units: keep only one of the two columns",
                        shown(&twin)
                    )),
                }
            }
            Some(amount)
        }
    }
}

impl Transfer {
    /// Checks a row whose id stands in `first_line` too. The ledger would post only the first one. Only the exports of two accounts can
    /// both have a transfer, which its position proves.
    ///
    /// # Errors
    /// Unless the rows have the same values, as `is_same` says, and a position.
    pub fn check_repetition(&self, first_line: usize, is_same: bool) -> Result<(), String> {
        let how = match (is_same, self.position) {
            (true, Some(_)) => return Ok(()),
            (true, None) => "too: give each payment its own id, or remove the row",
            (false, _) => "with other values",
        };
        Err(format!(
            "the id {} stands in line {first_line} {how}",
            self.id
        ))
    }

    /// Checks that the account `id`, which belongs to the ledger `own`, fits the ledger that the row names.
    ///
    /// # Errors
    /// If the amount would be posted in another asset.
    pub fn check_ledger(&self, id: &str, own: &str) -> Result<(), String> {
        match &self.ledger {
            Some(named) if named != own => Err(format!(
                "the account {id} belongs to the ledger {own}, not {named}"
            )),
            _ => Ok(()),
        }
    }

    /// Returns true if both rows have the same transfer of a log. A file may list exported transfers with the newest first, or combine
    /// the exports of several accounts. If all its rows have a position, they are posted in that order, and each transfer once.
    pub fn is_copy_of(&self, other: &Transfer) -> bool {
        self.position == other.position && self.id == other.id
    }
}

/// Checks that each linked transfer in `rows` is followed by the next one of its chain. In an export, that is its successor in the log.
pub fn check_links(rows: &[Transfer], wrong: &mut Unreadable) {
    for (place, row) in rows.iter().enumerate().filter(|(_, row)| row.linked) {
        let successor = row
            .position
            .map(|(index, seq)| Some((index, seq.checked_add(1)?)));
        let to = match rows.get(place + 1).map(|next| next.position) {
            None => "the next transfer, but it is the last one",
            Some(next @ Some(_)) if successor.is_some_and(|successor| successor != next) => {
                "a transfer that the file lacks. Add the export of the other accounts, or set linked to false"
            }
            Some(_) => continue,
        };
        wrong.add(Problem::new(
            row.line,
            format!("{} is linked to {to}", row.id),
        ));
    }
}

/// Reads all transfers of a file that is in memory, and returns them in posting order.
///
/// # Errors
/// If any part of the file is wrong or ambiguous. Unless the `options` name the unit, [`Amount::minor`] refuses more.
pub fn read_transfers(bytes: &[u8], options: &Options<'_>) -> Result<Vec<Transfer>, Unreadable> {
    const IN_MEMORY: &str = "memory can be read";
    let mut reader = RowReader::new(bytes, *options).expect(IN_MEMORY);
    let mut rows: Vec<Transfer> = Vec::new();
    while let Some(mut next) = reader.next_rows().expect(IN_MEMORY) {
        rows.append(&mut next);
    }
    reader.finish()?;
    let (mut firsts, mut wrong) = (HashMap::new(), Unreadable::default());
    for row in &rows {
        let first = *firsts.entry(&row.id).or_insert(row);
        if !std::ptr::eq(first, row) {
            let line = first.line;
            let is_same = *first
                == Transfer {
                    line,
                    ..row.clone()
                };
            wrong.note(row.line, row.check_repetition(line, is_same));
        }
    }
    if rows.iter().all(|row| row.position.is_some()) {
        rows.sort_by_key(|row| row.position);
        rows.dedup_by(|second, first| second.is_copy_of(first));
    }
    check_links(&rows, &mut wrong);
    wrong.unless(rows)
}
