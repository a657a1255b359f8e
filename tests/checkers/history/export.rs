//! Translates the output of `quorate log export` to the applied log that the checkers read.
//!
//! An unconditional put becomes a write. A conditional put becomes a compare-and-set that expects
//! the value of its tag. A put of `s1/12` adds 12 to the set `s1`. `ledger_entry` translates the
//! commands of the ledger. The setup before the history is left out.

use std::collections::BTreeMap;

use anyhow::Context as _;
use serde::Deserialize;
use serde_json::{Map, Value, json};

use crate::history::applied::{DONE, Entry, REFUSED, UNSAID};
use crate::history::books::{self, CREATED, EXISTS, STEPS, Write};
use crate::history::operation::DEAL;
use crate::market::Posting;

/// The key with the access list.
const ACCESS_KEY: &str = "\0quorate.access";

/// The prefix of operations before the history.
pub const SETUP: &str = "setup-";

/// Whether a key is that of a set.
pub fn is_set(key: &str) -> bool {
    key.starts_with('s')
}

/// A line of the export.
#[derive(Deserialize)]
pub struct Line {
    index: u64,
    term: u64,
    #[serde(default)]
    time_ns: String,
    at: String,
    op: Option<String>,
    f: String,
    key: String,
    #[serde(default)]
    value: Value,
    expect: Option<String>,
    result: Option<bool>,
    code: Option<String>,
    #[serde(default)]
    dup: bool,
    /// This is the first known use of its idempotency key.
    #[serde(skip)]
    is_first: bool,
}

/// The value that each tag of a key stands for.
pub type Tags<'a> = BTreeMap<(&'a str, &'a str), i64>;

/// The lines of an export, except those about the access list, which the harness writes before the history begins.
pub fn parse(export: &str) -> anyhow::Result<Vec<Line>> {
    let lines = export.lines().map(serde_json::from_str);
    let lines = lines.collect::<Result<Vec<Line>, _>>();
    let mut lines = lines.context("a line of the export")?;
    lines.retain(|line| line.key != ACCESS_KEY);
    Ok(lines)
}

/// Marks the first use of each idempotency key in the lines of all nodes. A transfer that already
/// exists at that point was created by another command, which its line does not show.
pub fn find_first<'a>(lines: impl IntoIterator<Item = &'a mut Line>) {
    let mut lines: Vec<&mut Line> = lines.into_iter().collect();
    let mut first: BTreeMap<String, (u64, u64)> = BTreeMap::new();
    for line in &lines {
        if let Some(op) = &line.op {
            let place = first.entry(op.clone()).or_insert_with(|| line.place());
            *place = (*place).min(line.place());
        }
    }
    for line in &mut lines {
        let key = line.op.as_ref();
        line.is_first = key.is_some_and(|op| first[op] == line.place());
    }
}

impl Line {
    fn time_ns(&self) -> u64 {
        self.time_ns.parse().unwrap_or_default()
    }

    /// Returns true if the line describes a transfer of any kind.
    fn is_transfer(&self) -> bool {
        self.f == "transfer" || STEPS.contains(&self.f.as_str())
    }

    /// Log index, and the number of the command in the entry.
    fn place(&self) -> (u64, u64) {
        let number = self.at.rsplit_once('.').and_then(|(_, n)| n.parse().ok());
        (self.index, number.unwrap_or_default())
    }
}

/// The lines of an applied log, from an export of all of it.
pub fn translate(export: &str) -> anyhow::Result<String> {
    let mut lines = parse(export)?;
    find_first(&mut lines);
    translate_piece(&lines, &tags(&lines)?)
}

/// Translates a piece of an export, with the tags of all pieces.
pub fn translate_piece(lines: &[Line], tags: &Tags<'_>) -> anyhow::Result<String> {
    let mut text = String::new();
    for command in lines.chunk_by(|one, next| one.at == next.at) {
        let command: Vec<&Line> = command.iter().collect();
        let line = command[0];
        let at = || format!("log index {}: {} {}", line.index, line.f, line.key);
        let entry = if let Some(op) = deal_name(line) {
            deal_entry(op, &command).map(Some)
        } else if is_of_books(&command) {
            ledger_entry(&command).map(Some)
        } else {
            entry(line, tags)
        };
        if let Some(entry) = entry.with_context(at)? {
            text.push_str(&serde_json::to_string(&entry)?);
            text.push('\n');
        }
    }
    Ok(text)
}

/// The value that each tag stands for, from lines of any nodes: a tag is given once.
pub fn tags<'a>(lines: impl IntoIterator<Item = &'a Line>) -> anyhow::Result<Tags<'a>> {
    let puts = lines.into_iter();
    let puts = puts.filter(|line| line.f == "put" && line.result == Some(true) && !line.dup);
    puts.map(|line| Ok(((line.key.as_str(), line.at.as_str()), number(&line.value)?)))
        .collect()
}

fn entry(line: &Line, tags: &Tags<'_>) -> anyhow::Result<Option<Entry>> {
    let op = line.op.clone().unwrap_or_default();
    if op.starts_with(SETUP) || ["ledger", "account", "close", "other"].contains(&line.f.as_str()) {
        return Ok(None);
    }
    let result = json!(line.result);
    // An unconditional write has no result. A refusal is kept, so that it contradicts the model.
    let done = match line.result {
        Some(true) => Value::Null,
        _ => result.clone(),
    };
    let (f, key, value, result) = match (line.f.as_str(), &line.expect) {
        ("transfer", _) => {
            let transfer = json!({
                "from": line.value["from"], "to": line.value["to"],
                "amount": number(&line.value["amount"])?,
            });
            ("transfer", None, transfer, result)
        }
        ("put", None) if is_set(&line.key) => {
            let (set, _) = line
                .key
                .split_once('/')
                .context("a set without an element")?;
            ("add", Some(set), json!(number(&line.value)?), done)
        }
        ("put", None) => (
            "write",
            Some(line.key.as_str()),
            json!(number(&line.value)?),
            done,
        ),
        ("put", Some(expect)) => {
            let key = line.key.as_str();
            let old = match expect.as_str() {
                "absent" => Value::Null,
                tag => json!(
                    tags.get(&(key, tag))
                        .context("a tag that nobody was given")?
                ),
            };
            ("cas", Some(key), json!([old, number(&line.value)?]), result)
        }
        (strange, _) => anyhow::bail!("nobody asks for a {strange}"),
    };
    Ok(Some(Entry {
        index: line.index,
        term: line.term,
        time_ns: line.time_ns(),
        op,
        f: f.to_owned(),
        key: key.map(str::to_owned),
        value,
        result,
        dup: line.dup,
    }))
}

fn number(value: &Value) -> anyhow::Result<i64> {
    let text = value
        .as_str()
        .with_context(|| format!("{value} is no text"))?;
    text.parse()
        .with_context(|| format!("{text:?} is no number"))
}

// Lines of an export that are about the books, as entries of an applied log: one command is one entry, whose lines share their
// place in the log.
//
// The `op` of a command is its idempotency key, or else the id of the first object that it creates.
// Clients choose names that keep both apart.

/// The prefix of operations on the ledger and of their transfers.
pub const BOOKS: &str = "q";

/// The code of a command whose key stands for another one.
const KEY_REUSED: &str = "idempotency_key_reused";

/// Whether lines that share their place are about the books; those of the bank, and what was there before the history began,
/// are not.
fn is_of_books(lines: &[&Line]) -> bool {
    let first = lines[0];
    let name = first.op.as_deref().unwrap_or(&first.key);
    (["ledger", "account", "change"].contains(&first.f.as_str()) || first.is_transfer())
        && name.starts_with(BOOKS)
}

/// Translates the lines of one command.
fn ledger_entry(lines: &[&Line]) -> anyhow::Result<Entry> {
    let first = lines[0];
    let is_transfer = first.is_transfer();
    let key = match is_transfer {
        true => first.op.as_ref().filter(|op| **op != first.key),
        false => first.op.as_ref(),
    };
    let is_reused = first.code.as_deref() == Some(KEY_REUSED);
    let op = key.filter(|_| !is_reused).unwrap_or(&first.key);
    let is_known = key.is_none() || !first.is_first;
    let dup = is_known && lines.iter().all(|line| line.dup);
    let mut value = Map::new();
    if let Some(key) = key {
        value.insert("under".to_owned(), json!(key));
    }
    let parts: Vec<Value> = lines
        .iter()
        .map(|line| part(line))
        .collect::<Result<_, _>>()?;
    match first.f.as_str() {
        "ledger" | "account" => value.insert(first.f.clone(), parts[0].clone()),
        // The workloads change nothing but credit limits.
        "change" => value.insert("credit".to_owned(), parts[0].clone()),
        _ => value.insert("transfers".to_owned(), parts.into()),
    };
    let write = Write::deserialize(Value::from(value)).context("a write")?;
    let said = lines.iter().map(|line| said(line, key.is_some(), dup));
    Ok(Entry {
        index: first.index,
        term: first.term,
        time_ns: first.time_ns(),
        op: op.clone(),
        f: write.name().to_owned(),
        key: None,
        value: books::value(&write),
        result: said.map(Value::from).collect(),
        dup,
    })
}

/// The request with its id.
fn part(line: &Line) -> anyhow::Result<Value> {
    let mut fields = line.value.as_object().context("no object")?.clone();
    fields.insert("id".to_owned(), json!(line.key));
    if line.is_transfer() && line.f != "transfer" {
        fields.insert("kind".to_owned(), json!(line.f));
    }
    let is_spendable = line.value["amount"] == "spendable";
    if is_spendable || line.value["amount"] == "available" {
        let maximum = fields.remove("max_amount").unwrap_or_else(|| json!("0"));
        fields.insert("amount".to_owned(), maximum);
        fields.insert("sweep".to_owned(), json!(true));
        fields.insert("spendable".to_owned(), json!(is_spendable));
    }
    Ok(fields.into())
}

/// The result of one part.
fn said(line: &Line, has_key: bool, is_retry: bool) -> String {
    let is_transfer = line.is_transfer();
    let said = match (line.result, &line.code) {
        (None, _) => UNSAID,
        (Some(false), Some(code)) => code,
        (Some(false), None) => REFUSED,
        // The export shows neither the stored reply nor whether a ledger or an account already
        // existed.
        (Some(true), _) if has_key && (is_retry || !is_transfer) => DONE,
        (Some(true), _) if line.dup => EXISTS,
        (Some(true), _) => CREATED,
    };
    said.to_owned()
}

/// The prefix of the names of deals in the marketplace.
pub const DEALS: &str = "deal-";

/// The amount of a sweep in a deal. The log has only its maximum.
pub const UNKNOWN_AMOUNT: i64 = -1;

/// Returns the name of the deal that begins with `line`, if there is one.
fn deal_name(line: &Line) -> Option<String> {
    if line.f == "close" && line.value["step"] == "begin" {
        return Some(format!("{DEALS}{}", line.value["before"].as_str()?));
    }
    line.op.clone().filter(|op| op.starts_with(DEALS))
}

/// Translates the lines of the deal `op`.
fn deal_entry(op: String, lines: &[&Line]) -> anyhow::Result<Entry> {
    let posting = |line: &&Line| -> anyhow::Result<Posting> {
        let value = &line.value;
        Ok(Posting {
            id: line.key.clone(),
            kind: serde_json::from_value(json!(line.f))?,
            accounts: [
                String::deserialize(&value["from"])?,
                String::deserialize(&value["to"])?,
            ],
            amount: if matches!(
                value["amount"].as_str(),
                Some("available" | "spendable" | "owed")
            ) {
                UNKNOWN_AMOUNT
            } else {
                number(&value["amount"])?
            },
            name: Option::deserialize(&value["name"])?,
            role: Option::deserialize(&value["role"])?,
            forced: value["force"] == true,
            reversal: value["reversal"] == true,
            code: u32::deserialize(&value["code"])?,
        })
    };
    let accepted = lines.iter().filter(|line| line.result == Some(true));
    let result = if accepted.clone().next().is_some() {
        let postings = accepted.filter(|line| line.is_transfer()).map(posting);
        json!(postings.collect::<Result<Vec<_>, _>>()?)
    } else {
        json!(REFUSED)
    };
    let first = lines[0];
    Ok(Entry {
        index: first.index,
        term: first.term,
        time_ns: first.time_ns(),
        op,
        f: DEAL.to_owned(),
        key: None,
        value: Value::Null,
        result,
        // The model must find out by itself that a transaction is a repetition.
        dup: first.dup && !first.is_transfer(),
    })
}
