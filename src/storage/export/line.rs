//! Lines of the export. Each line is a JSON object that describes one command.

use std::collections::{BTreeMap, BTreeSet};

use quorate_machine::closes::{Boundary, CloseCommand};
use quorate_machine::disputes::DisputeCommand;
use quorate_machine::entry::Entry;
use quorate_machine::kinds;
use quorate_machine::postings::{Posting, PostingTerms};
use quorate_machine::reply::Existence;
use quorate_machine::{
    AccountRef, COPY_BUDGET, ChangeOf, Command, Expect, Fault, Freeze, KeyRecord, KvPutRecord,
    Memory, NO_MAXIMUM, Record, Refusal, Reply, Store, TransferResult, TransferStub, personal,
};
use serde::Serialize;
use serde_json::{Value, json};

use self::postings::EntryPostings;
use crate::{Kind, LogEntry, LogId};

mod postings;
#[cfg(test)]
mod tests;

/// A command that a node has applied. A batch of transfers has one line for each transfer.
///
/// The postings of a transaction with names, parts or force have their final ids and amounts, and one
/// that had nothing to move has no line. If they were refused, or if [`pair`] finds no records of
/// them, they have the requested amount and share.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Line {
    /// Log index of the entry that contains the command.
    pub index: u64,
    /// Term in which the entry was proposed.
    pub term: u64,
    /// Log time of the entry in nanoseconds since 1970, as text. It decides which holds have ended.
    pub time_ns: String,
    /// Position of the command in the log, as `<entry>.<command>`. If the command writes a key, this is also the modification
    /// index of the key.
    pub at: String,
    /// Id that identifies repetitions of the command: its idempotency key, or the transfer id if a transfer has no idempotency
    /// key. Absent for other commands without an idempotency key.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub op: Option<String>,
    /// Type of the command: `put`, `delete`, `ledger`, `account`, `transfer`, `hold`, `capture`, `void`, `refund`, `change`, `freeze` or
    /// `close`. All other commands have the type `other`, and their lines contain only their outcome.
    pub f: &'static str,
    /// The object that the command creates or changes: a key, or the id of a ledger, an account or a transfer.
    pub key: String,
    /// All other arguments of the command.
    #[serde(skip_serializing_if = "Value::is_null")]
    pub value: Value,
    /// Condition of a key-value write: `absent`, `present`, or the modification index that the key must have.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expect: Option<String>,
    /// Outcome of the command: true if it succeeded, and false if it was refused. A repeated
    /// command has the outcome of the first one. The field is absent if the outcome is unknown,
    /// because the journal of the state does not record every outcome. The outcome is unknown in
    /// two cases: a command without an idempotency key was meant to create a ledger or an account
    /// but created nothing, or a transfer in a failed linked chain has an id that was used before.
    /// Once a part of the journal is archived, it is unknown in more cases: see [`pair`].
    #[serde(skip_serializing_if = "Option::is_none")]
    pub result: Option<bool>,
    /// Reason why the command was refused, as an error code of the API. The field is absent if the journal does not show the
    /// reason.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub code: Option<&'static str>,
    /// True if the command was recognized as a repetition of an earlier command. `result` and `code` are then the outcome of the
    /// earlier command.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub dup: bool,
}

impl Line {
    /// Sets the outcome of the command. `refused` is the reason if the command was refused, and `None` if it succeeded.
    fn told(self, refused: Option<Refusal>) -> Line {
        Line {
            result: Some(refused.is_none()),
            code: refused.map(|refusal| refusal.code()),
            ..self
        }
    }

    /// Sets the outcome of an earlier command that this one repeats.
    fn repeated(self, refused: Option<Refusal>) -> Line {
        Line {
            dup: true,
            ..self.told(refused)
        }
    }
}

/// Function that returns the id of the account with a number.
pub(crate) type Name<'a> = dyn Fn(u64) -> Result<String, Fault> + 'a;

/// Returns the commands of `entry`, each with a line that has only its place and the log time `time_ns`.
fn commands(entry: &LogEntry, time_ns: u64) -> Result<Vec<(Command<'_>, Line)>, Fault> {
    let LogId { index, term, .. } = entry.id;
    let commands = Entry::parse(&entry.body).map_err(Fault::new)?.commands();
    let each = commands.zip(0..).map(|(command, position)| {
        let blank = Line {
            index,
            term,
            time_ns: time_ns.to_string(),
            at: format!("{index}.{position}"),
            ..Line::default()
        };
        Ok((command.map_err(Fault::new)?, blank))
    });
    each.collect()
}

/// Returns the idempotency key of a command, and the command without its wrappers.
fn unwrap<'a, 'c>(command: &'c Command<'a>) -> (Option<&'a str>, &'c Command<'a>) {
    match command {
        Command::Keyed(once) => (Some(once.key), command.unwrapped()),
        other => (None, other.unwrapped()),
    }
}

/// Takes the personal values out of the `lines` of `command`. The log has them until a purge, also after their erasure.
fn hide_values(command: &Command<'_>, lines: &mut [Line]) {
    match command {
        Command::Keyed(once) => hide_values(&once.command, lines),
        Command::Personal(_) => {
            let all = lines
                .iter_mut()
                .filter_map(|line| line.value.get_mut("metadata")?.as_object_mut());
            for (name, value) in all.flatten() {
                if personal::is_name(name) && !value.is_null() {
                    *value = json!("hidden");
                }
            }
        }
        _ => {}
    }
}

/// Returns the numbers by which the transfers in `entry` name accounts.
pub(crate) fn accounts(entry: &LogEntry) -> Result<Vec<u64>, Fault> {
    let mut numbers = Vec::new();
    if entry.kind != Kind::Commands {
        return Ok(numbers);
    }
    for (command, _) in commands(entry, 0)? {
        if let Some(batch) = postings::of(unwrap(&command).1) {
            let named = batch
                .iter()
                .flat_map(|new| [new.transfer.debit, new.transfer.credit]);
            numbers.extend(named.filter_map(|account| match account {
                AccountRef::Number(number) => Some(number),
                AccountRef::Id(_) => None,
            }));
        }
    }
    Ok(numbers)
}

/// Applies `entry` to `state`, and returns the lines for its commands.
pub(crate) fn apply(state: &mut Memory, entry: &LogEntry) -> Result<Vec<Line>, Fault> {
    let outcome = state.apply_in_term(entry.id.term, entry.id.index, &entry.body)?;
    replied(state, entry, outcome.time_ns, &outcome.replies)
}

/// Returns the lines for the commands of `entry`, which `state` has just applied with these `replies`.
pub(super) fn replied(
    state: &mut dyn Store,
    entry: &LogEntry,
    time_ns: u64,
    replies: &[Reply],
) -> Result<Vec<Line>, Fault> {
    let mut lines = EntryLines::new(Known::State(state));
    for ((command, blank), reply) in commands(entry, time_ns)?.iter().zip(replies) {
        lines.add(command, reply, blank)?;
    }
    Ok(lines.lines)
}

/// Returns the lines for the commands of `entry` from its `records` alone. These show the outcome of every put, of every command that was
/// executed under an idempotency key, and of every other command that left a record, unless another command of the entry names the same
/// object. The outcome of all other commands, such as repetitions, is unknown.
///
/// If the entry has copied [`COPY_BUDGET`] bytes of old values, a refused conditional put gets no
/// reason: it may have been deferred although its condition held.
pub(crate) fn pair(
    entry: &LogEntry,
    time_ns: u64,
    records: &[Record<'_>],
    name: &Name<'_>,
) -> Result<Vec<Line>, Fault> {
    let mut stored_replies = BTreeMap::new();
    // The refusal in each record, by the type of its command and its object. A put is identified by its position instead.
    let mut recorded = BTreeMap::new();
    let mut copied = 0;
    for record in records {
        let (f, object) = match record {
            Record::Key(KeyRecord::Was(KvPutRecord { value, .. })) => {
                copied += value.len();
                continue;
            }
            Record::ReplyStored(stored) => {
                stored_replies.insert(stored.key, stored.reply);
                continue;
            }
            Record::Key(KeyRecord::Put(put)) => ("put", put.meta.modified.to_string()),
            Record::Key(KeyRecord::Deleted { key, .. }) => match str::from_utf8(key) {
                Ok(key) => ("delete", key.to_owned()),
                // Only a transaction removes such a key, and its outcome is not read from the records.
                Err(_) => continue,
            },
            Record::LedgerCreated(new) => ("ledger", new.id.to_owned()),
            Record::AccountCreated(new) => ("account", new.id.to_owned()),
            _ => match record.transfer() {
                Some(transfer) => ("transfer", transfer.id.to_owned()),
                None => continue,
            },
        };
        recorded.insert(
            (f, object),
            TransferStub::of_record(record).and_then(|stub| stub.refusal),
        );
    }
    let commands = commands(entry, time_ns)?;
    let posted = EntryPostings::new(
        records,
        commands.iter().map(|(command, _)| unwrap(command).1),
    )?;
    let mut lines = EntryLines::new(Known::Records(name, &posted));
    // Places of the lines whose commands have no idempotency key.
    let mut open = Vec::new();
    for (command, blank) in &commands {
        let (key, plain) = unwrap(command);
        if let Some(reply) = key.and_then(|key| stored_replies.remove(key)) {
            lines.add(
                command,
                &Reply::from_bytes(reply).map_err(Fault::new)?,
                blank,
            )?;
            continue;
        }
        let asked: Result<Vec<Line>, Fault> = match postings::of(plain) {
            Some(batch) => postings::chains(&batch)
                .flat_map(|chain| posted.postings(chain))
                .map(|new| lines.asked(&new, blank))
                .collect(),
            None => Ok(vec![described(plain, blank)]),
        };
        let mut asked = asked?;
        hide_values(command, &mut asked);
        for mut line in asked {
            open.extend(key.is_none().then_some(lines.lines.len()));
            line.op = key.map(str::to_owned).or(line.op);
            lines.lines.push(line);
        }
    }
    let object = |line: &Line| match line.f {
        "put" => ("put", line.at.clone()),
        f if kinds::Kind::NAMES.contains(&f) => ("transfer", line.key.clone()),
        f => (f, line.key.clone()),
    };
    let mut lines = lines.lines;
    let mut named: BTreeMap<_, u32> = BTreeMap::new();
    for line in &lines {
        *named.entry(object(line)).or_default() += 1;
    }
    for place in open {
        let (line, object) = (lines[place].clone(), object(&lines[place]));
        lines[place] = match recorded.get(&object).filter(|_| named[&object] == 1) {
            Some(refusal) => line.told(*refusal),
            None if line.f == "put" && line.expect.is_none() => line.told(Some(Refusal::Deferred)),
            None if line.f == "put" && copied >= COPY_BUDGET => Line {
                result: Some(false),
                ..line
            },
            None if line.f == "put" => {
                line.told(Some(Refusal::PreconditionFailed { current: None }))
            }
            None => line,
        };
    }
    Ok(lines)
}

/// The facts about earlier entries that an export has.
enum Known<'a> {
    /// The state after the entry.
    State(&'a mut dyn Store),
    /// Only the ids of accounts, and the records of the entry.
    Records(&'a Name<'a>, &'a EntryPostings<'a>),
}

/// The lines of an entry.
struct EntryLines<'a> {
    known: Known<'a>,
    /// Ids of the transfers that the commands so far have recorded.
    recorded: BTreeSet<String>,
    lines: Vec<Line>,
}

impl<'a> EntryLines<'a> {
    fn new(known: Known<'a>) -> EntryLines<'a> {
        EntryLines {
            known,
            recorded: BTreeSet::new(),
            lines: Vec::new(),
        }
    }

    /// Adds the lines of a command. Some outcomes are left out if the command has no idempotency key: see
    /// [`Line::result`] and [`Line::code`].
    fn add(&mut self, wrapped: &Command<'_>, reply: &Reply, blank: &Line) -> Result<(), Fault> {
        let (key, command) = unwrap(wrapped);
        let (reply, is_replayed) = match reply {
            Reply::Replayed(before) => (&*before.reply, true),
            first => (first, false),
        };
        let from = self.lines.len();
        match (&postings::of(command), reply) {
            (Some(batch), Reply::Transfers(results)) => {
                let mut results = results.iter().copied();
                for chain in postings::chains(batch) {
                    let results = Vec::from_iter(results.by_ref().take(chain.len()));
                    self.chain(chain, &results, key.is_some(), blank)?;
                }
            }
            (Some(batch), Reply::Refused(refusal)) => {
                for new in batch {
                    let line = self.asked(new, blank)?;
                    self.lines.push(line.told(Some(*refusal)));
                }
            }
            _ => self.lines.push(told(command, reply, key.is_some(), blank)),
        }
        for line in &mut self.lines[from..] {
            line.op = key.map(str::to_owned).or(line.op.take());
            line.dup |= is_replayed;
        }
        hide_values(wrapped, &mut self.lines[from..]);
        Ok(())
    }

    /// Adds the lines of a linked chain or of a single transfer.
    fn chain(
        &mut self,
        chain: &[Posting<'_>],
        results: &[TransferResult],
        has_key: bool,
        blank: &Line,
    ) -> Result<(), Fault> {
        let is_refused = |result: &TransferResult| matches!(result, TransferResult::Refused(_));
        let has_failed = chain.len() > 1 && results.iter().any(is_refused);
        let has_terms = chain
            .iter()
            .any(|posting| posting.terms != PostingTerms::default());
        let remaining = postings::remaining(chain, |place| {
            results.get(place) == Some(&TransferResult::Skipped)
        });
        let results = results
            .iter()
            .filter(|result| **result != TransferResult::Skipped);
        for (mut posting, result) in remaining.into_iter().zip(results) {
            if has_terms && let Some(at) = result.position() {
                let amount = match &mut self.known {
                    Known::State(state) => Some(state.stub(at)?.amount),
                    Known::Records(_, recorded) => {
                        recorded.amounts.get(posting.transfer.id).copied()
                    }
                };
                postings::set_amount(&mut posting, amount);
            }
            self.transfer(&posting, result, has_key, has_failed, blank)?;
        }
        Ok(())
    }

    /// Adds the line of a transfer with the result `result`. `has_failed` is true if the transfer belongs to a linked chain
    /// that was not posted.
    fn transfer(
        &mut self,
        posting: &Posting<'_>,
        result: &TransferResult,
        has_key: bool,
        has_failed: bool,
        blank: &Line,
    ) -> Result<(), Fault> {
        let new = &posting.transfer;
        let before = match &mut self.known {
            Known::State(state) => state.find_transfer(new.id)?,
            // The command has an idempotency key, so its outcome does not depend on this.
            Known::Records(..) => None,
        };
        let is_known =
            before.is_some_and(|at| at.index < blank.index) || self.recorded.contains(new.id);
        let refusal = match result {
            TransferResult::Refused(why) => why.remembered_as(),
            TransferResult::Created(_) | TransferResult::Exists(_) | TransferResult::Skipped => {
                None
            }
        };
        if matches!(result, TransferResult::Created(_)) || refusal.is_some() {
            self.recorded.insert(new.id.to_owned());
        }
        let line = self.asked(posting, blank)?;
        self.lines.push(match *result {
            TransferResult::Created(_) => line.told(None),
            TransferResult::Exists(_) if has_key || !has_failed => line.repeated(None),
            TransferResult::Refused(why) if has_key || (refusal.is_some() && !is_known) => {
                line.told(Some(why))
            }
            _ if has_failed && is_known => line,
            TransferResult::Refused(why) if refusal.is_some() => line.repeated(Some(why)),
            _ => Line {
                result: Some(false),
                ..line
            },
        });
        Ok(())
    }

    /// Returns the line of a transfer, without its outcome.
    fn asked(&mut self, posting: &Posting<'_>, blank: &Line) -> Result<Line, Fault> {
        let new = &posting.transfer;
        let mut id = |account: AccountRef<'_>| match (account, &mut self.known) {
            (AccountRef::Id(id), _) => Ok(id.to_owned()),
            (AccountRef::Number(number), Known::State(state)) => state.account_id(number),
            (AccountRef::Number(number), Known::Records(name, _)) => name(number),
        };
        let mut value = json!({
            "from": id(new.debit)?,
            "to": id(new.credit)?,
            "amount": new.amount.to_string(),
            "code": new.code,
        });
        if new.step.is_sweep() {
            value["amount"] = json!("available");
            if new.amount != NO_MAXIMUM {
                value["max_amount"] = json!(new.amount.to_string());
            }
        }
        postings::describe(&posting.terms, &mut value);
        if new.linked {
            value["linked"] = json!(true);
        }
        match (new.step.of(), &mut self.known) {
            (Some(of), Known::State(state)) => value["of"] = json!(state.stub(of)?.id),
            (Some(of), Known::Records(..)) => value["of_position"] = json!(of.to_string()),
            (None, _) => {}
        }
        postings::describe_step(new, &mut value);
        if !new.metadata.is_empty() {
            value["metadata"] = metadata(new.metadata);
        }
        Ok(Line {
            f: new.step.name().unwrap_or("transfer"),
            op: Some(new.id.to_owned()),
            key: new.id.to_owned(),
            value,
            ..blank.clone()
        })
    }
}

/// Returns the line of a command that is not a batch of transfers, without its outcome.
fn described(command: &Command<'_>, blank: &Line) -> Line {
    let (f, key, value, expect) = match command {
        Command::KvPut(put) => ("put", put.key, text(put.value), Some(put.expect)),
        Command::KvDelete(delete) => ("delete", delete.key, Value::Null, Some(delete.expect)),
        Command::CreateLedger(new) | Command::CreateLedgerInZone { ledger: new, .. } => {
            let mut value = json!({ "asset": new.asset, "scale": new.scale });
            if let Command::CreateLedgerInZone { time_zone, .. } = command {
                value["time_zone"] = json!(time_zone);
            }
            ("ledger", new.id, value, None)
        }
        Command::CreateAccount(new) | Command::CreateAccountWithCredit { account: new, .. } => {
            let limits = new.limits.limit_bits();
            let mut value = json!({ "ledger": new.ledger, "code": new.code, "limits": limits });
            if new.limits.is_side_reversed {
                value["normal_side"] = json!(new.limits.normal_side());
            }
            if !new.metadata.is_empty() {
                value["metadata"] = metadata(new.metadata);
            }
            if let Command::CreateAccountWithCredit { credit_limit, .. } = command {
                value["credit_limit"] = json!(credit_limit.to_string());
            }
            ("account", new.id, value, None)
        }
        Command::Change(change) => {
            let (id, mut value) = match change.of {
                ChangeOf::Account { id, closed }
                | ChangeOf::CreditLimit { id, closed, .. }
                | ChangeOf::Limits { id, closed, .. } => {
                    (id, json!({ "of": "account", "closed": closed }))
                }
                ChangeOf::Transfer { id, .. } => (id, json!({ "of": "transfer" })),
            };
            if !change.metadata.is_empty() {
                value["metadata"] = metadata(change.metadata);
            }
            if let ChangeOf::Limits { limits, .. } = change.of {
                value["limits"] = json!(limits.limit_bits());
            }
            if let Some(credit_limit) = change.of.credit_limit() {
                value["credit_limit"] = json!(credit_limit.to_string());
            }
            ("change", id, value, None)
        }
        Command::Freeze(command) => {
            let frozen = command.freeze.map_or("none", Freeze::name);
            (
                "freeze",
                command.account.as_str(),
                json!({ "frozen": frozen }),
                None,
            )
        }
        Command::Close(step) => ("close", "", close_step(step), None),
        Command::Dispute(step) => ("dispute", "", dispute_step(step), None),
        Command::Keys(command) => ("keys", "", json!(command), None),
        Command::KeysFrom(request) => ("keys", "", json!(request.command), None),
        Command::SkipRevisions { to } => ("skip_revisions", "", json!(to.to_string()), None),
        Command::Backups(_) => ("backup_policy", "", Value::Null, None),
        _ => ("other", "", Value::Null, None),
    };
    Line {
        f,
        key: key.to_owned(),
        value,
        expect: expect.and_then(condition),
        ..blank.clone()
    }
}

/// Returns the line of a command that is not a batch of transfers.
fn told(command: &Command<'_>, reply: &Reply, has_key: bool, blank: &Line) -> Line {
    let line = described(command, blank);
    let f = line.f;
    let is_create = matches!(f, "ledger" | "account");
    match reply {
        Reply::Ledger {
            existence: Existence::Existed,
            ..
        }
        | Reply::Account {
            existence: Existence::Existed,
            ..
        } if !has_key => line,
        Reply::Refused(_) if is_create && !has_key => line,
        Reply::Refused(Refusal::PreconditionFailed { current: None })
            if f == "delete" && !has_key =>
        {
            line.told(Some(Refusal::KeyNotFound))
        }
        Reply::Refused(refusal) => line.told(Some(*refusal)),
        _ => line.told(None),
    }
}

fn close_step(step: &CloseCommand) -> Value {
    let begin = |ledger, boundary: &Boundary, time_zone| {
        json!({
            "step": "begin",
            "ledger_number": ledger,
            "before": boundary.before.to_string(),
            "time_zone": time_zone,
        })
    };
    match step {
        CloseCommand::Begin {
            ledger,
            boundary,
            time_zone,
        } => begin(ledger, boundary, time_zone),
        CloseCommand::BeginWithDays {
            ledger,
            boundary,
            time_zone,
            days,
        } => {
            let mut value = begin(ledger, boundary, time_zone);
            value["days"] = Value::from_iter(days.iter().map(|start| {
                json!({ "day": start.day.to_string(), "start_ns": start.start_ns.to_string() })
            }));
            value
        }
        CloseCommand::FixZone { ledger, time_zone } => {
            json!({ "step": "time_zone", "ledger_number": ledger, "time_zone": time_zone })
        }
        CloseCommand::Store(rows) => json!({ "step": "store", "rows": rows.len() }),
        CloseCommand::Complete { ledger, before, .. } => {
            json!({ "step": "complete", "ledger_number": ledger, "before": before.to_string() })
        }
        CloseCommand::Digest {
            ledger,
            before,
            file,
            ..
        } => json!({
            "step": "digest",
            "ledger_number": ledger,
            "before": before.to_string(),
            "digest": hex::encode(file.sha256),
        }),
    }
}

fn dispute_step(step: &DisputeCommand) -> Value {
    match step {
        DisputeCommand::Lose(transfers) => {
            let positions = Vec::from_iter(transfers.iter().map(ToString::to_string));
            json!({ "step": "lose", "positions": positions })
        }
        DisputeCommand::Recall(claims) => json!({ "step": "recall", "claims": claims.len() }),
    }
}

fn metadata(text: &str) -> Value {
    serde_json::from_str(text).unwrap_or_else(|_| json!(text))
}

/// Converts the value of a key to JSON. UTF-8 text becomes a string. A value that is not UTF-8 becomes an object that contains
/// the bytes in hexadecimal.
fn text(bytes: &[u8]) -> Value {
    match std::str::from_utf8(bytes) {
        Ok(text) => json!(text),
        Err(_) => json!({ "hex": hex::encode(bytes) }),
    }
}

/// Returns the text for [`Line::expect`], or `None` if there is no condition.
fn condition(expect: Expect) -> Option<String> {
    match expect {
        Expect::Any => None,
        Expect::Absent => Some("absent".to_owned()),
        Expect::Present => Some("present".to_owned()),
        Expect::At(at) => Some(at.to_string()),
    }
}
