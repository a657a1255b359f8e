//! Reads the changes after a log entry from the state.

use std::sync::OnceLock;

use quorate_client::api::sums::{CloseEvent, DayTimes, ZoneEvent};
use quorate_machine::calendar::rfc3339;
use quorate_machine::{Fault, KeyRange, Position, since};
use quorate_storage::state::{AccountRow, At, ByteKeyChange, NewClose, Reading, StateChange, View};
use serde::Serialize;
use serde_json::value::to_raw_value;

use crate::app::blocking;
use crate::core::{Code, Problem, Result};
use crate::ledger::ledgers::{account_body, ledger_body};
use crate::ledger::transfer_row::Details;
use crate::watch::hub::{Batch, Event, Subjects};

/// Name of the event for a close.
pub const CLOSE: &str = "close";
/// Name of the event for the time zone that an existing ledger gets.
pub const TIME_ZONE: &str = "time_zone";

/// Reads the changes of these `keys`, or of all keys, after the entry at `after`.
pub async fn of_keys(view: View, after: u64, keys: Option<KeyRange>) -> Result<Batch> {
    let read = blocking(move || {
        let applied = view.index();
        let found = match &keys {
            Some(keys) => view.key_changes_in(keys, after)?,
            None => view.all_key_changes(after)?,
        };
        Ok(match found {
            Some(At { index, value }) => Ok(Batch {
                after,
                last: index,
                has_more: index < applied,
                events: Vec::from_iter(value.into_iter().map(|(at, change)| key_event(at, change))),
                keys,
                subjects: None,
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
    let read = move || view.read(None, |reading| batch(&view, reading, after, &subjects));
    Ok(blocking(read).await?.value)
}

/// All objects in the batch have the state of `reading`.
fn batch(
    view: &View,
    reading: &Reading<'_>,
    after: u64,
    subjects: &Subjects,
) -> Result<Batch, Fault> {
    let (found, closes) = reading.changes_of_ledgers(after, subjects.as_ref())?;
    // Transfers are completed together, because they share entries.
    let transfers = found.value.iter().filter_map(|(_, change)| match change {
        StateChange::Transfer(row)
        | StateChange::TransferChanged(row)
        | StateChange::Expired(row) => Some(row.clone()),
        _ => None,
    });
    // Earlier versions have no event for the change of a dispute, so its state could become stale unnoticed.
    let details = Details {
        disputes: reading.start_of_version(since::DISPUTES)?.is_some(),
        ..Details::OF_EVENTS
    };
    let mut bodies = details.bodies(reading, transfers.collect())?.into_iter();
    let mut events = Vec::with_capacity(found.value.len());
    for (at, change) in found.value {
        let mut of_transfer = |name| {
            let body = bodies.next().expect("each transfer has a body");
            let event = ledger_event(at, name, body.ledger.clone().unwrap_or_default(), &body);
            Event {
                author: body.author,
                ..event
            }
        };
        let of_account = |name, row: AccountRow| {
            let account = reading.account(&row.id)?.unwrap_or_else(|| row.into());
            Ok::<_, Fault>(ledger_event(
                at,
                name,
                account.row.ledger.clone(),
                &account_body(account),
            ))
        };
        events.push(match change {
            // The changes of the ledger have no keys.
            StateChange::Key(_) => continue,
            StateChange::Ledger(row) => {
                ledger_event(at, "ledger", row.id.clone(), &ledger_body(view, row)?)
            }
            StateChange::Account(row) => of_account("account", row)?,
            StateChange::AccountChanged(row) => of_account("account_changed", row)?,
            StateChange::Transfer(row) => of_transfer(row.kind().name()),
            StateChange::TransferChanged(_) => of_transfer("transfer_changed"),
            StateChange::Expired(_) => of_transfer("expired"),
        });
    }
    events.extend(closes.into_iter().map(close_event));
    events.sort_by_key(|event| event.at);
    Ok(Batch {
        after,
        last: found.index,
        has_more: found.index < reading.index(),
        subjects: subjects.clone(),
        events,
        ..Batch::default()
    })
}

/// Returns the event for the change of a key.
pub fn key_event(at: Position, change: ByteKeyChange) -> Event {
    Event {
        at,
        name: if change.new.is_some() {
            "put"
        } else {
            "delete"
        },
        subject: String::new(),
        data: OnceLock::new(),
        change: Some(Box::new(change)),
        author: None,
    }
}

fn close_event(close: NewClose) -> Event {
    let days = close.days.into_iter().map(|(day, times)| DayTimes {
        day: day.to_string(),
        from: rfc3339(times.start),
        to: rfc3339(times.end),
    });
    let (ledger, time_zone) = (close.ledger.clone(), close.zone.name().to_owned());
    let days = days.collect();
    let Some(before) = close.before.map(|day| day.to_string()) else {
        let data = ZoneEvent {
            ledger,
            time_zone,
            days,
        };
        return ledger_event(close.at, TIME_ZONE, close.ledger, &data);
    };
    let data = CloseEvent {
        ledger,
        before,
        time_zone,
        days,
    };
    ledger_event(close.at, CLOSE, close.ledger, &data)
}

fn ledger_event(
    at: Position,
    name: &'static str,
    ledger: String,
    object: &impl Serialize,
) -> Event {
    Event {
        at,
        name,
        subject: ledger,
        data: to_raw_value(object).expect("our own types are JSON").into(),
        change: None,
        author: None,
    }
}
