//! Replays the deals of the [marketplace](crate::market). The log gives their order and their
//! postings. The requests come from the history, so a node that expands one wrongly is found too.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::{Oracle, told};
use crate::checkers::Fact;
use crate::history::applied::REFUSED;
use crate::history::export::UNKNOWN_AMOUNT;
use crate::history::{Answer, Call, Operation};
use crate::market::Receipt;
use crate::market::model::Market;

/// Returns the first contradiction with the model, after which everything is suspect.
pub(crate) fn check(oracle: &Oracle<'_>) -> Result<(), Fact> {
    let history = oracle.history;
    let mut reads = Vec::from_iter(
        history
            .operations
            .iter()
            .filter(|read| matches!(read.answer(), Some(Answer::Figures(_)))),
    );
    reads.sort_by_key(|read| read.shows());
    let mut reads = reads.into_iter().peekable();
    let mut market = Market::default();
    let mut receipts = BTreeMap::<&str, Vec<_>>::new();
    for entry in &oracle.log {
        let Some(
            by @ Operation {
                call: Call::Deal(deal),
                ..
            },
        ) = oracle.operation(entry)
        else {
            continue;
        };
        while let Some(read) = reads.next_if(|read| read.shows() < Some(entry.index)) {
            check_report(&market, read)?;
        }
        let earlier = receipts.entry(&entry.op).or_default();
        let due = match earlier.first().cloned() {
            Some((_, first)) if entry.dup => first,
            _ => market.apply(deal),
        };
        if entry.result != as_logged(&due, &entry.result) {
            let what = format!(
                "log index {}: {}, the model says {} for {}",
                entry.index,
                told(entry),
                json!(due),
                by.told()
            );
            return Err(Fact::new(what).about([by]));
        }
        earlier.push((entry.index, due));
    }
    reads.try_for_each(|read| check_report(&market, read))?;
    for by in history.operations.iter().chain(&history.again) {
        let (Some(id), Some(Answer::Receipt(receipt))) = (by.id.as_deref(), by.answer()) else {
            continue;
        };
        let all = receipts.get(id).into_iter().flatten();
        let there = all.filter(|(index, _)| by.log_index.is_none_or(|named| named == *index));
        let due = Vec::from_iter(there.map(|(_, due)| due));
        if !due.contains(&receipt) {
            let what = format!(
                "{} was answered {}, the model says {}",
                by.told(),
                json!(receipt),
                json!(due)
            );
            return Err(Fact::new(what).about([by]));
        }
    }
    Ok(())
}

/// Returns `due` as the result of a log entry, without the amounts that `logged` lacks.
fn as_logged(due: &Receipt, logged: &Value) -> Value {
    let Ok(mut postings) = due.clone() else {
        return json!(REFUSED);
    };
    for (place, posting) in postings.iter_mut().enumerate() {
        if logged[place]["amount"] == UNKNOWN_AMOUNT {
            posting.amount = UNKNOWN_AMOUNT;
        }
    }
    json!(postings)
}

fn check_report(market: &Market, read: &Operation) -> Result<(), Fact> {
    let (Call::Report(report), Some(Answer::Figures(figures))) = (&read.call, read.answer()) else {
        return Ok(());
    };
    let due = market.sums(|date| report.includes(date));
    let what = if figures.sums != due {
        format!("has {:?}, the model says {due:?}", figures.sums)
    } else if figures.final_at.is_some() && !report.is_before(market.first_open_date()) {
        "is final, but has open days".to_owned()
    } else {
        return Ok(());
    };
    Err(Fact::new(format!("{} {what}", read.told())).about([read]))
}
