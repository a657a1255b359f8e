//! The log replayed against the model: every result in it, and every read at the applied index that it named.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::checkers::Fact;
use crate::history::applied::{self, Entry};
use crate::history::books::{EXISTS, Fate, Sums, What};
use crate::history::nemesis::Accounts;
use crate::history::operation::DEAL;
use crate::history::{Answer, Call, Happening, Operation};

use super::model::Model;
use super::{Oracle, books};
use crate::checkers::log_oracle::told;

/// Replays the log; stops at the first result that the model does not give, since everything after is suspect.
pub(crate) fn check(oracle: &Oracle<'_>) -> Vec<Fact> {
    let mut model = Model::new(&accounts(oracle));
    // By the number of log entries that a read saw, the reads.
    let mut reads: BTreeMap<usize, Vec<&Operation>> = BTreeMap::new();
    let mut facts = Vec::new();
    for read in oracle
        .history
        .operations
        .iter()
        .filter(|operation| !operation.call.is_write())
    {
        let Some(applied) = read.shows() else {
            if read.answer().is_some() {
                let what = format!("{} does not say which index it saw", read.told());
                facts.push(Fact::new(what).about([read]));
            }
            continue;
        };
        let seen = oracle.log.partition_point(|entry| entry.index <= applied);
        reads.entry(seen).or_default().push(read);
    }
    look(oracle, &model, 0, &reads, &mut facts);
    let found = FoundAccount::all(oracle);
    let (mut fates, mut is_whole) = (Fates::new(), true);
    for (at, entry) in oracle.log.iter().enumerate() {
        model.books.pass(entry.time_ns);
        if entry.f != DEAL
            && let Ok(call) = Call::parse(&entry.f, &entry.value)
            && let Some(result) = contradiction(&mut model, &mut fates, entry, &call)
        {
            let fact = Fact::new(format!(
                "log index {}: {}, the model says {result}",
                entry.index,
                told(entry)
            ));
            facts.push(fact.about(oracle.operation(entry)));
            is_whole = false;
            break;
        }
        look(oracle, &model, at + 1, &reads, &mut facts);
        let shown = found.iter().filter(|account| account.seen == at + 1);
        facts.extend(shown.filter_map(|account| account.contradiction(&model)));
    }
    facts.extend(answers(oracle, &fates, is_whole));
    facts
}

/// An account that an opening has found. The response shows it as a read would: after all commands of the log entry, or
/// at a later index (see [`Fate::shown_at`]).
struct FoundAccount<'a> {
    opening: &'a Operation,
    id: &'a str,
    sums: &'a [Sums],
    /// The number of commands in the log up to that index.
    seen: usize,
}

impl<'a> FoundAccount<'a> {
    fn all(oracle: &Oracle<'a>) -> Vec<FoundAccount<'a>> {
        let operations = oracle
            .history
            .operations
            .iter()
            .chain(&oracle.history.again);
        let found = operations.filter_map(|opening| FoundAccount::of(oracle, opening));
        found.collect()
    }

    fn of(oracle: &Oracle<'a>, opening: &'a Operation) -> Option<FoundAccount<'a>> {
        let (Call::Book(write), Answer::Fates(fates)) = (&opening.call, opening.answer()?) else {
            return None;
        };
        let (What::Account(new), [fate]) = (&write.what, &fates[..]) else {
            return None;
        };
        let index = fate.shown_at.or(opening.log_index)?;
        (fate.result == EXISTS && !fate.sums.is_empty()).then(|| FoundAccount {
            opening,
            id: &new.id,
            sums: &fate.sums,
            seen: oracle.log.partition_point(|entry| entry.index <= index),
        })
    }

    fn contradiction(&self, model: &Model) -> Option<Fact> {
        let due = model.books.sums_of(self.id);
        (self.sums != due.as_slice()).then(|| {
            let (opening, sums, due) = (self.opening.told(), json!(self.sums), json!(due));
            let what = format!("{opening} shows {sums}, but at that index the account has {due}");
            Fact::new(what).about([self.opening])
        })
    }
}

/// The results of writes to the ledger, by name and log index; a retry may stand at the index of the original.
type Fates<'a> = BTreeMap<(&'a str, u64), Vec<Vec<Fate>>>;

/// Applies an entry. Returns the expected result if the entry has another one.
fn contradiction<'a>(
    model: &mut Model,
    fates: &mut Fates<'a>,
    entry: &'a Entry,
    call: &Call,
) -> Option<Value> {
    let Call::Book(write) = call else {
        // A recognised retry has no effect.
        let result = (!entry.dup).then(|| model.apply(entry.key.as_deref(), call))?;
        return (result != entry.result).then_some(result);
    };
    let due = model.books.apply(write, entry.index);
    let said = entry.result.as_array().map(Vec::as_slice);
    let said = said.unwrap_or_default();
    let is_so = said.len() == due.len()
        && said.iter().zip(&due).all(|(said, fate)| {
            let said = said.as_str();
            said.is_some_and(|said| applied::fits(said, fate))
        });
    let results: Value = due.iter().map(|fate| fate.result.clone()).collect();
    let at = (entry.op.as_str(), entry.index);
    fates.entry(at).or_default().push(due);
    (!is_so).then_some(results)
}

/// Compares every answer to a write to the ledger with its result at the index that it names.
fn answers(oracle: &Oracle<'_>, fates: &Fates<'_>, is_whole: bool) -> Vec<Fact> {
    let all = oracle
        .history
        .operations
        .iter()
        .chain(&oracle.history.again);
    let wrong = all.filter_map(|operation| {
        let Answer::Fates(answered) = operation.answer()? else {
            return None;
        };
        let index = operation.log_index.unwrap_or_default();
        let Some(due) = fates.get(&(operation.id.as_deref()?, index)) else {
            let what = || {
                format!(
                    "{}: nothing of it stands there in the log",
                    operation.told()
                )
            };
            return is_whole.then(|| Fact::new(what()).about([operation]));
        };
        // The sums of a found account have their own check.
        let is_found = FoundAccount::of(oracle, operation).is_some();
        let tells = |(answered, due): (&Fate, &Fate)| {
            books::tells(answered, due)
                && (is_found || answered.sums.is_empty() || answered.sums == due.sums)
        };
        let is_told =
            |due: &Vec<Fate>| answered.len() == due.len() && answered.iter().zip(due).all(tells);
        (!due.iter().any(is_told)).then(|| {
            let (answered, due) = (json!(answered), json!(due[0]));
            let what = format!(
                "{} was answered {answered}, the model says {due}",
                operation.told()
            );
            Fact::new(what).about([operation])
        })
    });
    wrong.collect()
}

/// The longest time from the last command to the end of a run, in nanoseconds.
const AFTER_LAST_NS: u64 = 60_000_000_000;

/// Checks the reads that saw the first `seen` entries.
fn look(
    oracle: &Oracle<'_>,
    model: &Model,
    seen: usize,
    reads: &BTreeMap<usize, Vec<&Operation>>,
    facts: &mut Vec<Fact>,
) {
    let last_ns = oracle.log.last().map_or(0, |last| last.time_ns);
    let next = oracle.log.get(seen);
    let until_ns = next.map_or(last_ns + AFTER_LAST_NS, |next| next.time_ns);
    for read in reads.get(&seen).into_iter().flatten() {
        if let Some(held) = model.contradicts(read, until_ns) {
            let last = seen.checked_sub(1).map(|at| told(oracle.log[at]));
            let last = last.unwrap_or_else(|| "nothing".to_owned());
            let what = format!(
                "{}, but at that index {held}; the last that it saw is {last}",
                read.told()
            );
            facts.push(Fact::new(what).about([*read]));
        }
    }
}

fn accounts(oracle: &Oracle<'_>) -> Accounts {
    let opened = oracle
        .history
        .moments
        .iter()
        .find_map(|moment| match &moment.what {
            Happening::Accounts(accounts) => Some(accounts.clone()),
            _ => None,
        });
    opened.unwrap_or_default()
}
