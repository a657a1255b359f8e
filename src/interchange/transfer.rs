//! The columns of a file of transfers.

use std::collections::BTreeMap;

use quorate_machine::day::check_date;

use super::amount::Amount;
use super::api::Transfer;
use super::dated::Dated;
use super::row::{Draft, Row, check_metadata, shown};

/// A row cannot become a step, because an export lacks a part of the request, such as whether a
/// capture keeps the rest. As an ordinary transfer, it would leave the money to be taken again.
const ONLY_TRANSFERS: &str = "a file contains only ordinary transfers, so send holds and steps as JSON, \
    or with `quorate transfer send|hold|capture|void|refund`, and likewise forced transfers. `quorate books import` moves old books whole";

/// The fields that no ordinary transfer has.
const OF_STEPS: [&str; 10] = [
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
];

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
        "dispute",
        "author",
        "keep",
        "remaining",
        "expires_at",
        "balances_after",
        "debit_debits_posted",
        "debit_credits_posted",
        "credit_debits_posted",
        "credit_credits_posted",
    ];

    fn stands_for(name: &'static str) -> &'static str {
        match name {
            "amount_minor" | "decimal_amount" => "amount",
            other => other,
        }
    }

    fn new(line: usize) -> Transfer {
        Transfer {
            line,
            id: String::new(),
            debit_account: String::new(),
            credit_account: String::new(),
            amount: Amount::Minor(0),
            code: 0,
            linked: false,
            metadata: BTreeMap::new(),
            ledger: None,
            dated: None,
            position: None,
        }
    }

    fn set(draft: &mut Draft<'_, Transfer>, name: &'static str, text: &str) {
        match name {
            "id" => draft.row.id = draft.id(name, text),
            "debit_account" => draft.row.debit_account = draft.id(name, text),
            "credit_account" => draft.row.credit_account = draft.id(name, text),
            "ledger" => draft.row.ledger = Some(draft.id(name, text)),
            "amount" | "amount_minor" | "decimal_amount" | "date" | "created_at"
            | "created_index" | "seq" => {
                draft.defer(name, text);
            }
            "code" => draft.row.code = draft.number(name, text).unwrap_or_default(),
            "linked" => draft.row.linked = draft.flag(name, text),
            "metadata" => draft.metadata(text),
            // Only transfers that were posted are accepted. The exports of other systems have statuses of their own, and only
            // the user knows which of them are final.
            "status" if !text.eq_ignore_ascii_case("posted") => {
                let remedy = match text.eq_ignore_ascii_case("refused") {
                    true => "remove the row",
                    false => {
                        "remove the rows that must not be posted, and then the status from all others"
                    }
                };
                draft.refuse(format!(
                    "status {} is not \"posted\": {remedy}",
                    shown(text)
                ));
            }
            "force" | "forced" | "reversal" if text.eq_ignore_ascii_case("false") => {}
            name if OF_STEPS.contains(&name) => draft.defer(name, text),
            _ => {}
        }
    }

    fn add_metadata(draft: &mut Draft<'_, Transfer>, name: &str, value: &str) {
        if let Err(why) = check_date(name, value) {
            draft.refuse(why);
        }
        draft.add_pair(|row| &mut row.metadata, name, value);
    }

    fn check(draft: &mut Draft<'_, Transfer>) {
        if let Some((name, text)) = OF_STEPS
            .iter()
            .find_map(|name| Some((name, draft.deferred(name)?)))
        {
            draft.refuse(format!(
                "the row has {name} {}: {ONLY_TRANSFERS}",
                shown(&text)
            ));
        }
        draft.row.amount = amount(draft).unwrap_or(Amount::Minor(0));
        let index = draft
            .deferred("created_index")
            .and_then(|text| draft.number("created_index", &text));
        let seq = draft
            .deferred("seq")
            .and_then(|text| draft.number("seq", &text));
        draft.row.position = index.zip(seq);
        let [date, created_at] = ["date", "created_at"].map(|name| draft.deferred(name));
        match Dated::read(date.as_deref(), created_at.as_deref(), &draft.row.metadata) {
            Ok(dated) => draft.row.dated = dated,
            Err(why) => draft.refuse(why),
        }
        if let Err(why) = check_metadata(&draft.row.metadata) {
            draft.refuse(why);
        }
    }
}

/// Reads the amount from the columns that can have it.
fn amount(draft: &mut Draft<'_, Transfer>) -> Option<Amount> {
    let [plain, minor, decimal] =
        ["amount", "amount_minor", "decimal_amount"].map(|name| draft.deferred(name));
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
