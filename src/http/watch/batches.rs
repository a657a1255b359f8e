//! Reads the changes after a log entry from the state.

use std::sync::OnceLock;

use quorate_client::api::sums::{CloseEvent, DayTimes, DigestEvent, ZoneEvent};
use quorate_machine::calendar::rfc3339;
use quorate_machine::{KeyRange, Position};
use quorate_storage::state::{At, KeyChange, NewClose, NewDigest, ReadFault, Reading, StateChange};
use serde::Serialize;
use serde_json::value::{RawValue, to_raw_value};

use crate::core::{Code, Cost, Problem, ReadHandle, Result};
use crate::ledger::fact_body::{event_name, fact_bodies};
use crate::ledger::ledgers::{account_body, ledger_body};
use crate::ledger::transfer_row::Details;
use crate::watch::hub::{Batch, Event, EventFact, Subjects};

/// Reads the changes of these `keys`, or of all keys, after the entry at `after`.
pub async fn of_keys(reader: ReadHandle<'_>, after: u64, keys: Option<KeyRange>) -> Result<Batch> {
    let read = reader.read(Cost::Short, move |view| {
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
            None => Err(view.retention()?.floor),
        })
    });
    read.await?.map_err(|floor| {
        let detail = format!("this node has the changes of keys only after log index {floor}");
        let problem = Problem::new(Code::HistoryCompacted, detail);
        problem.with("oldest_index", floor.to_string()).into()
    })
}

/// Reads the changes of the ledgers in `subjects` after the entry at `after`.
pub async fn of_ledgers(reader: ReadHandle<'_>, after: u64, subjects: Subjects) -> Result<Batch> {
    reader
        .ledger(Cost::Short, move |reading| {
            Ok(batch(reading, after, &subjects)?)
        })
        .await
}

/// The data of all events has the state of `reading`.
fn batch(reading: &Reading<'_>, after: u64, subjects: &Subjects) -> Result<Batch, ReadFault> {
    let (found, closes) = reading.changes_of_ledgers(after, subjects.as_ref())?;
    // Transfers are completed together, because they share entries.
    let transfers = found.value.iter().filter_map(|(_, change)| match change {
        StateChange::Transfer(row)
        | StateChange::TransferChanged(row)
        | StateChange::Expired(row) => Some(row.clone()),
        _ => None,
    });
    let mut bodies = Details::OF_EVENTS
        .bodies(reading, transfers.collect())?
        .into_iter();
    // The objects of the events, each with the author that the filter compares.
    let mut objects = Vec::with_capacity(found.value.len() + closes.len());
    let (mut posted, mut others) = (Vec::new(), Vec::new());
    for (at, change) in found.value {
        let (data, author) = match &change {
            StateChange::Ledger(row) => (json(&ledger_body(reading, row.clone())?), None),
            StateChange::Account(row) | StateChange::AccountChanged(row) => {
                let account = reading.account(&row.id)?;
                let account = account.unwrap_or_else(|| row.clone().into());
                (json(&account_body(account)), None)
            }
            StateChange::Transfer(_)
            | StateChange::TransferChanged(_)
            | StateChange::Expired(_) => {
                let body = bodies.next().expect("each transfer has a body");
                (json(&body), body.author)
            }
            StateChange::Digest(new) => (digest_data(new), None),
        };
        objects.push((at, data, author));
        match change {
            StateChange::Transfer(row) => posted.push(row),
            _ => others.push(at),
        }
    }
    for close in closes {
        others.push(close.at);
        objects.push((close.at, close_data(close), None));
    }
    objects.sort_by_key(|(at, ..)| *at);
    let facts = reading.facts(posted, &others)?;
    let mut events = Vec::with_capacity(facts.len());
    for ((at, data, author), fact) in objects.into_iter().zip(&facts) {
        events.push(Event {
            at,
            name: event_name(fact),
            subject: fact.object.ledger.clone(),
            data: data.into(),
            change: None,
            author,
            fact: None,
        });
    }
    for (event, fact) in events.iter_mut().zip(fact_bodies(reading, facts)?) {
        event.fact = Some(Box::new(EventFact {
            changes: json(&fact.changes),
            time: fact.time,
            author: fact.author,
            unknown: fact.unknown,
        }));
    }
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
pub fn key_event(at: Position, change: KeyChange) -> Event {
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
        fact: None,
    }
}

fn close_data(close: NewClose) -> Box<RawValue> {
    let days = close.days.into_iter().map(|(day, times)| DayTimes {
        day: day.to_string(),
        from: rfc3339(times.start),
        to: rfc3339(times.end),
    });
    let (ledger, time_zone) = (close.ledger, close.zone.name().to_owned());
    let days = days.collect();
    match close.before.map(|day| day.to_string()) {
        None => json(&ZoneEvent {
            ledger,
            time_zone,
            days,
        }),
        Some(before) => json(&CloseEvent {
            ledger,
            before,
            time_zone,
            days,
        }),
    }
}

fn digest_data(new: &NewDigest) -> Box<RawValue> {
    json(&DigestEvent {
        ledger: new.ledger.clone(),
        before: new.before.to_string(),
        digest: hex::encode(new.sha256),
    })
}

fn json(value: &impl Serialize) -> Box<RawValue> {
    to_raw_value(value).expect("our own types are JSON")
}
