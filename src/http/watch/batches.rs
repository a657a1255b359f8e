//! Reads the changes after a log entry from the state.

use std::sync::OnceLock;

use quorate_client::api::ledgers::Ledger;
use quorate_machine::{Fault, KeyRange, Position, Step};
use quorate_storage::state::{AccountWithCredit, At, StateChange, TransferRow, View};
use serde_json::value::to_raw_value;

use crate::app::blocking;
use crate::core::{Code, Problem, Result};
use crate::ledger::ledgers::account_body;
use crate::ledger::transfer_row::transfer_body;
use crate::watch::hub::{Batch, Event, Subjects};

/// Reads the changes of these `keys`, or of all keys, after the entry at `after`.
pub async fn of_keys(view: View, after: u64, keys: Option<KeyRange>) -> Result<Batch> {
    let read = blocking(move || {
        let applied = view.index();
        let found = match &keys {
            Some(keys) => view.key_changes_in(keys, after)?,
            None => view.key_changes(after)?,
        };
        Ok(match found {
            Some(found) => Ok(Batch {
                keys,
                ..batch(&view, after, applied, found)?
            }),
            None => Err(view.history()?.floor),
        })
    });
    read.await?.map_err(|floor| {
        let detail = format!("this node has the changes of keys only after log index {floor}");
        let problem = Problem::new(Code::HistoryCompacted, detail);
        problem.with("oldest_index", floor.to_string()).into()
    })
}

/// Reads the changes of the ledgers in `subjects` after the entry at `after`.
pub async fn of_ledgers(view: View, after: u64, subjects: Subjects) -> Result<Batch> {
    blocking(move || {
        let applied = view.index();
        let found = view.changes_of_ledgers(after, subjects.as_ref())?;
        Ok(Batch {
            subjects,
            ..batch(&view, after, applied, found)?
        })
    })
    .await
}

fn batch(
    view: &View,
    after: u64,
    applied: u64,
    found: At<Vec<(Position, StateChange)>>,
) -> Result<Batch, Fault> {
    let mut events = Vec::with_capacity(found.value.len());
    for (at, mut change) in found.value {
        let mut credit_limit = None;
        // Events show the present state of an account, all from one read.
        if let StateChange::Account(row) | StateChange::AccountChanged(row) = &mut change
            && let Some(account) = view.account_with_credit(&row.id)?.value
        {
            (*row, credit_limit) = (account.row, account.credit_limit);
        }
        events.push(event_of(at, change, credit_limit));
    }
    Ok(Batch {
        after,
        last: found.index,
        has_more: found.index < applied,
        events,
        ..Batch::default()
    })
}

/// Returns the event for a change. `credit_limit` belongs to the changed account, if any.
pub fn event_of(at: Position, state_change: StateChange, credit_limit: Option<u128>) -> Event {
    let of_transfer = |name, row: TransferRow| {
        let ledger = row.ledger.clone().unwrap_or_default();
        (name, ledger, to_raw_value(&transfer_body(row)))
    };
    let (name, subject, data) = match state_change {
        StateChange::Key(change) => {
            return Event {
                at,
                name: if change.new.is_some() {
                    "put"
                } else {
                    "delete"
                },
                subject: change.key.clone(),
                data: OnceLock::new(),
                change: Some(Box::new(change)),
            };
        }
        StateChange::Ledger(row) => ("ledger", row.id.clone(), to_raw_value(&Ledger::from(row))),
        StateChange::Account(row) => (
            "account",
            row.ledger.clone(),
            to_raw_value(&account_body(AccountWithCredit { row, credit_limit })),
        ),
        StateChange::AccountChanged(row) => (
            "account_changed",
            row.ledger.clone(),
            to_raw_value(&account_body(AccountWithCredit { row, credit_limit })),
        ),
        StateChange::Transfer(row) => match row.step.as_ref().map(|step| step.step) {
            None | Some(Step::Transfer | Step::Sweep) => of_transfer("transfer", row),
            Some(Step::Hold { .. } | Step::SweepHold { .. }) => of_transfer("hold", row),
            Some(Step::Capture { .. }) => of_transfer("capture", row),
            Some(Step::Void { .. }) => of_transfer("void", row),
            Some(Step::Refund { .. }) => of_transfer("refund", row),
        },
        StateChange::TransferChanged(row) => of_transfer("transfer_changed", row),
        StateChange::Expired(row) => of_transfer("expired", row),
    };
    Event {
        at,
        name,
        subject,
        data: data.expect("our own types are JSON").into(),
        change: None,
    }
}
