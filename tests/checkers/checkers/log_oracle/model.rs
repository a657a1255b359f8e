//! A model of the commands that is independent of the state machine.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use super::books::Books;
use crate::history::books::{self, Seen};
use crate::history::nemesis::Accounts;
use crate::history::{Answer, Call, Operation, Transfer};

/// Registers, a bank and sets, as simple as they can be.
#[derive(Clone, Debug, Default)]
pub(crate) struct Model {
    registers: BTreeMap<String, i64>,
    balances: BTreeMap<String, i64>,
    overdraft: BTreeSet<String>,
    sets: BTreeMap<String, BTreeSet<i64>>,
    /// Ledgers, accounts and their transfers.
    pub(crate) books: Books,
}

impl Model {
    /// Returns a model whose bank has these accounts.
    pub(crate) fn new(accounts: &Accounts) -> Model {
        Model {
            balances: accounts.balances.clone(),
            overdraft: accounts.overdraft.iter().cloned().collect(),
            ..Model::default()
        }
    }

    /// Applies a write to a register, a set or the bank. Returns the result in the form of the
    /// applied log.
    pub(crate) fn apply(&mut self, key: Option<&str>, call: &Call) -> Value {
        let key = key.unwrap_or_default();
        match call {
            Call::Read | Call::Look(_) | Call::Book(_) | Call::Deal(_) | Call::Report(_) => {
                Value::Null
            }
            Call::Write(value) => {
                self.registers.insert(key.to_owned(), *value);
                Value::Null
            }
            Call::Cas(old, new) => {
                let matches = self.registers.get(key) == old.as_ref();
                if matches {
                    self.registers.insert(key.to_owned(), *new);
                }
                json!(matches)
            }
            Call::Transfer(transfer) => json!(self.transfer(transfer)),
            Call::Add(element) => {
                self.sets
                    .entry(key.to_owned())
                    .or_default()
                    .insert(*element);
                Value::Null
            }
        }
    }

    /// Moves money if both accounts are there and the payer has it or may owe.
    fn transfer(&mut self, transfer: &Transfer) -> bool {
        let Transfer { from, to, amount } = transfer;
        let (Some(has), true) = (self.balances.get(from), self.balances.contains_key(to)) else {
            return false;
        };
        let may_pay = self.overdraft.contains(from) || has >= amount;
        if *amount <= 0 || from == to || !may_pay {
            return false;
        }
        for (account, change) in [(from, -amount), (to, *amount)] {
            if let Some(balance) = self.balances.get_mut(account) {
                *balance += change;
            }
        }
        true
    }

    /// Returns how the response to a read differs from this state, if it does. The next entry has
    /// the log time `until_ns`.
    pub(crate) fn contradicts(&self, read: &Operation, until_ns: u64) -> Option<String> {
        let key = read.key.as_deref().unwrap_or_default();
        match read.answer()? {
            Answer::Register(value) => {
                let held = self.registers.get(key).copied();
                (held != *value)
                    .then(|| format!("{key} = {}", crate::history::operation::shown(held)))
            }
            Answer::Balances(seen) => {
                let odd = |(name, held): &(&String, &i64)| seen.get(*name) != Some(*held);
                let missing = self
                    .balances
                    .iter()
                    .find(odd)
                    .map(|(name, held)| format!("{name} = {held}"));
                missing.or_else(|| {
                    (seen.len() != self.balances.len()).then(|| "fewer accounts".to_owned())
                })
            }
            Answer::Elements(seen) => {
                let nothing = BTreeSet::new();
                let held = self.sets.get(key).unwrap_or(&nothing);
                let seen_once: BTreeSet<i64> = seen.iter().copied().collect();
                let odd = held.symmetric_difference(&seen_once).next();
                match odd {
                    Some(element) if held.contains(element) => {
                        Some(format!("{element} is in the set"))
                    }
                    Some(element) => Some(format!("{element} is not in the set")),
                    None => (seen.len() != held.len()).then(|| "each element once".to_owned()),
                }
            }
            Answer::Seen(seen) => self.contradicts_look(read, seen, until_ns),
            Answer::Done
            | Answer::Applied(_)
            | Answer::Fates(_)
            | Answer::Receipt(_)
            | Answer::Figures(_) => None,
        }
    }

    fn contradicts_look(&self, read: &Operation, seen: &Seen, until_ns: u64) -> Option<String> {
        let (Call::Look(look), Some(index)) = (&read.call, read.shows()) else {
            return Some("nothing is to be seen".to_owned());
        };
        let there = self.books.look(look, index);
        if there == *seen {
            return None;
        }
        // Holds may have ended in entries without commands, of which the log has no lines.
        let mut later = Cow::Borrowed(&self.books);
        while let Some(ends_ns) = later.next_end().filter(|ends_ns| *ends_ns < until_ns) {
            later.to_mut().pass(ends_ns);
            if later.look(look, index) == *seen {
                return None;
            }
        }
        Some(difference("", &books::value(&there), &books::value(seen)))
    }
}

/// The maximum length of a value in a report.
const SHOWN_MAX: usize = 300;

/// The first difference between the state and an answer.
fn difference(path: &str, there: &Value, seen: &Value) -> String {
    let inner = match (there, seen) {
        (Value::Object(there), Value::Object(seen)) if there.keys().eq(seen.keys()) => {
            let mut pairs = there.iter().zip(seen.values());
            let odd = pairs.find(|((_, there), seen)| there != seen);
            odd.map(|((name, there), seen)| (name.clone(), there, seen))
        }
        (Value::Array(there), Value::Array(seen)) if there.len() == seen.len() => {
            let mut pairs = there.iter().zip(seen).enumerate();
            let odd = pairs.find(|(_, (there, seen))| there != seen);
            odd.map(|(at, (there, seen))| (at.to_string(), there, seen))
        }
        _ => None,
    };
    if let Some((name, there, seen)) = inner {
        return difference(&format!("{path}/{name}"), there, seen);
    }
    let shown = |value: &Value| {
        value
            .to_string()
            .chars()
            .take(SHOWN_MAX)
            .collect::<String>()
    };
    format!(
        "it is {}, not {} (at \"{path}\")",
        shown(there),
        shown(seen)
    )
}
