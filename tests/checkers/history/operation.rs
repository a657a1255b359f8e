//! An operation: an invoke and its end, typed.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::books::{self, Fate, Look, Seen, Write};
use super::event::{Event, Level};
use super::reports::{Figures, Report};
use crate::market::{Deal, Receipt};

/// The name of [`Call::Deal`].
pub const DEAL: &str = "deal";

/// A move of money.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Transfer {
    /// The account that pays.
    pub from: String,
    /// The account that is paid.
    pub to: String,
    /// How much, in the smallest unit.
    pub amount: i64,
}

/// The request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Call {
    /// A register, all accounts of the bank, or a set: the answer tells which.
    Read,
    /// Sets a register. Values are unique per key. In the file: the value.
    Write(i64),
    /// Sets a register if it holds the first value; `None` is "absent". In the file: `[old, new]`.
    Cas(Option<i64>, i64),
    /// Moves money if the payer has it. In the file: `{"from", "to", "amount"}`.
    Transfer(Transfer),
    /// Puts an element into a set, once. In the file: the element.
    Add(i64),
    /// Writes to the books.
    Book(Write),
    /// Reads the books.
    Look(Look),
    /// Writes to the marketplace.
    Deal(Deal),
    /// Reads the marketplace.
    Report(Report),
}

impl Call {
    /// Returns the name in the field `f`.
    pub fn name(&self) -> &'static str {
        match self {
            Call::Read => "read",
            Call::Write(_) => "write",
            Call::Cas(..) => "cas",
            Call::Transfer(_) => "transfer",
            Call::Add(_) => "add",
            Call::Book(write) => write.name(),
            Call::Look(look) => look.name(),
            Call::Deal(_) => DEAL,
            Call::Report(_) => "report",
        }
    }

    /// Whether it goes through the log.
    pub fn is_write(&self) -> bool {
        !matches!(self, Call::Read | Call::Look(_) | Call::Report(_))
    }

    /// From `f` and `value` of an invoke or of a line of an applied log.
    pub fn parse(f: &str, value: &Value) -> Result<Call, String> {
        match f {
            "read" if value.is_null() => Ok(Call::Read),
            "read" => Err("the invoke of a read has a value".to_owned()),
            "write" => Ok(Call::Write(integer(value)?)),
            "cas" => match value.as_array().map(Vec::as_slice) {
                Some([old, new]) => Ok(Call::Cas(register(old)?, integer(new)?)),
                _ => Err(format!("a cas takes [old, new], not {value}")),
            },
            "transfer" => Transfer::deserialize(value)
                .map(Call::Transfer)
                .map_err(|e| format!("a transfer takes from, to and amount: {e}")),
            "add" => Ok(Call::Add(integer(value)?)),
            DEAL => typed(value).map(Call::Deal),
            "report" => typed(value).map(Call::Report),
            _ if books::is_write(f) => books::parse_write(f, value).map(Call::Book),
            _ if books::LOOKS.contains(&f) => books::parse_look(f, value).map(Call::Look),
            _ => Err(format!("unknown operation {f:?}")),
        }
    }

    /// The reverse of [`Call::parse`].
    pub fn value(&self) -> Value {
        match self {
            Call::Read => Value::Null,
            Call::Write(value) | Call::Add(value) => json!(value),
            Call::Cas(old, new) => json!([old, new]),
            Call::Transfer(transfer) => json!(transfer),
            Call::Book(write) => books::value(write),
            Call::Look(look) => books::value(look),
            Call::Deal(deal) => json!(deal),
            Call::Report(report) => json!(report),
        }
    }
}

/// The answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    /// A register's value; `None` is "absent", which is a value like others.
    Register(Option<i64>),
    /// Every account's balance.
    Balances(BTreeMap<String, i64>),
    /// A set's elements as they came, duplicates kept.
    Elements(Vec<i64>),
    /// A write without a condition was done.
    Done,
    /// A conditional write was applied, or refused by its condition.
    Applied(bool),
    /// The outcome of each part of a write to the ledger.
    Fates(Vec<Fate>),
    /// The answer to a read of the ledger.
    Seen(Box<Seen>),
    /// The outcome of a deal.
    Receipt(Receipt),
    /// The answer to a report.
    Figures(Figures),
}

impl Answer {
    /// From `f`, `value` and `result` of an ok.
    pub fn parse(call: &Call, value: &Value, result: Option<bool>) -> Result<Answer, String> {
        match call {
            Call::Read => match value {
                Value::Object(_) => BTreeMap::deserialize(value)
                    .map(Answer::Balances)
                    .map_err(|e| format!("balances are whole numbers: {e}")),
                Value::Array(list) => list
                    .iter()
                    .map(integer)
                    .collect::<Result<_, _>>()
                    .map(Answer::Elements),
                _ => register(value).map(Answer::Register),
            },
            Call::Write(_) | Call::Add(_) => Ok(Answer::Done),
            Call::Cas(..) | Call::Transfer(_) => result
                .map(Answer::Applied)
                .ok_or_else(|| format!("an answered {} has no result", call.name())),
            Call::Book(write) => books::parse_fates(write, value).map(Answer::Fates),
            Call::Look(look) => Ok(Answer::Seen(Box::new(Seen::parse(look, value)?))),
            Call::Deal(_) => typed(value).map(Answer::Receipt),
            Call::Report(_) => typed(value).map(Answer::Figures),
        }
    }

    /// The `value` of an ok.
    pub fn value(&self) -> Value {
        match self {
            Answer::Register(value) => json!(value),
            Answer::Balances(balances) => json!(balances),
            Answer::Elements(elements) => json!(elements),
            Answer::Done | Answer::Applied(_) => Value::Null,
            Answer::Fates(fates) => books::value(fates),
            Answer::Seen(seen) => books::value(seen),
            Answer::Receipt(receipt) => json!(receipt),
            Answer::Figures(figures) => json!(figures),
        }
    }
}

/// How an operation ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// It happened.
    Ok(Answer),
    /// It never happens.
    Fail,
    /// It may have happened, or may yet.
    Info,
}

impl Outcome {
    /// Returns the name in the field `type`.
    pub fn name(&self) -> &'static str {
        match self {
            Outcome::Ok(_) => "ok",
            Outcome::Fail => "fail",
            Outcome::Info => "info",
        }
    }
}

/// A place in the history.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Point {
    /// Line; the order of events.
    pub index: u64,
    /// Nanoseconds since the start.
    pub time: u64,
}

/// An invoke and its end.
#[derive(Clone, Debug)]
pub struct Operation {
    /// The client.
    pub process: i64,
    /// The register or the set.
    pub key: Option<String>,
    /// The request.
    pub call: Call,
    /// How it ended; an operation that the history ends in is [`Outcome::Info`].
    pub outcome: Outcome,
    /// The invoke.
    pub invoked: Point,
    /// The end, if the history has one.
    pub ended: Option<Point>,
    /// The level asked for.
    pub level: Option<Level>,
    /// The level reached.
    pub reached: Option<Level>,
    /// The node that answered.
    pub node: Option<u64>,
    /// The idempotency key.
    pub id: Option<String>,
    /// Where it was applied, by its answer.
    pub log_index: Option<u64>,
    /// The applied index that it saw, by its answer.
    pub applied: Option<u64>,
    /// The index it demanded to see.
    pub min_index: Option<u64>,
    /// The age it would accept, in nanoseconds.
    pub max_staleness: Option<u64>,
    /// The age that the node proved, in nanoseconds.
    pub staleness: Option<u64>,
    /// Log times that its answer tells, by log index.
    pub times: BTreeSet<(u64, String)>,
}

impl Operation {
    /// An operation that has begun.
    pub fn begun(event: &Event) -> Result<Operation, String> {
        Ok(Operation {
            process: event.process,
            key: event.key.clone(),
            call: Call::parse(&event.f, &event.value)?,
            outcome: Outcome::Info,
            invoked: Point {
                index: event.index,
                time: event.time,
            },
            ended: None,
            level: event.level,
            reached: None,
            node: event.node,
            id: event.op.clone(),
            log_index: None,
            applied: None,
            min_index: event.min_index,
            max_staleness: event.max_staleness,
            staleness: None,
            times: BTreeSet::new(),
        })
    }

    /// The answer, if it is known.
    pub fn answer(&self) -> Option<&Answer> {
        match &self.outcome {
            Outcome::Ok(answer) => Some(answer),
            Outcome::Fail | Outcome::Info => None,
        }
    }

    /// The line after which it was certainly over, if it is known to have happened.
    pub fn returned(&self) -> Option<u64> {
        self.answer().and(self.ended).map(|point| point.index)
    }

    /// Whether this was over before `other` began.
    pub fn precedes(&self, other: &Operation) -> bool {
        self.returned().is_some_and(|end| end < other.invoked.index)
    }

    /// The log index of the state that it shows: the applied one, or the past one that it names.
    pub fn shows(&self) -> Option<u64> {
        match (&self.call, self.answer()) {
            (Call::Look(Look::ShowPast(past)), _) => Some(past.index),
            (_, Some(Answer::Figures(figures))) => figures.final_at.or(self.applied),
            _ => self.applied,
        }
    }

    /// How long it took, in nanoseconds, if it ended.
    pub fn latency(&self) -> Option<u64> {
        self.ended.map(|end| end.time - self.invoked.time)
    }

    /// Short and exact, for facts: `write of 7 to k [ok from n2 at 1.204 s, history index 12-15, log 9]`.
    pub fn told(&self) -> String {
        let key = self.key.as_deref().unwrap_or("all");
        let what = match (&self.call, self.answer()) {
            (Call::Read, Some(Answer::Register(value))) => {
                format!("read of {key} = {}", shown(*value))
            }
            (Call::Read, _) => format!("read of {key}"),
            (Call::Write(value), _) => format!("write of {value} to {key}"),
            (Call::Cas(old, new), answer) => {
                let refused = if answer == Some(&Answer::Applied(false)) {
                    ", refused"
                } else {
                    ""
                };
                format!("cas of {key} from {} to {new}{refused}", shown(*old))
            }
            (Call::Transfer(t), _) => {
                format!("transfer of {} from {} to {}", t.amount, t.from, t.to)
            }
            (Call::Add(element), _) => format!("add of {element} to {key}"),
            (Call::Book(write), _) => write.told(),
            (Call::Look(look), _) => look.told(),
            (call @ (Call::Deal(_) | Call::Report(_)), _) => {
                format!("{} {}", call.name(), call.value())
            }
        };
        let level = self
            .level
            .map(|level| format!("{level} "))
            .unwrap_or_default();
        let end = self
            .ended
            .map_or(String::from("?"), |end| end.index.to_string());
        let place = match (self.log_index, self.applied) {
            (Some(index), _) => format!(", log {index}"),
            (None, Some(index)) => format!(", applied {index}"),
            (None, None) => String::new(),
        };
        let outcome = self.outcome.name();
        let node = self.node.map(|node| format!(" from n{node}"));
        let time = self.ended.unwrap_or(self.invoked).time as f64 / 1e9;
        format!(
            "{level}{what} [{outcome}{} at {time:.3} s, history index {}-{end}{place}]",
            node.unwrap_or_default(),
            self.invoked.index
        )
    }
}

/// Formats the value of a register for reports.
pub fn shown(value: Option<i64>) -> String {
    value.map_or_else(|| "absent".to_owned(), |value| value.to_string())
}

fn typed<'a, T: Deserialize<'a>>(value: &'a Value) -> Result<T, String> {
    T::deserialize(value).map_err(|e| e.to_string())
}

fn integer(value: &Value) -> Result<i64, String> {
    value
        .as_i64()
        .ok_or_else(|| format!("{value} is not a whole number"))
}

fn register(value: &Value) -> Result<Option<i64>, String> {
    if value.is_null() {
        Ok(None)
    } else {
        integer(value).map(Some)
    }
}
