//! The commands `quorate account history` and `quorate transfer history`, and the changes in a line of `quorate feed`.

use std::collections::{BTreeMap, BTreeSet};

use clap::Args;
use quorate_client::history::{Fact, FieldValues, HistoryOrder, ObjectChange};
use quorate_machine::decimal;
use serde::Serialize;
use serde_json::{Value, json};

use super::Global;
use super::format::{Cells, Column, Format, WithJson, seconds};
use super::list::{Length, list_with};
use super::output::{Failure, Result};

/// Stands for a value that the cluster has not recorded.
const UNKNOWN: &str = "(unknown)";

const COLUMNS: &[Column<Line>] = &[
    ("TIME", |line| seconds(&line.time)),
    ("AUTHOR", |line| line.author.clone()),
    ("EVENT", |line| line.event.clone()),
    ("ID", |line| line.id.clone()),
    ("FIELD", |line| line.difference.field.clone()),
    ("BEFORE", |line| line.difference.before.clone()),
    ("AFTER", |line| line.difference.after.clone()),
];

/// The options of a history.
#[derive(Debug, Args)]
pub struct HistoryOptions {
    /// Begin with the last change.
    #[arg(long)]
    newest_first: bool,
    #[command(flatten)]
    length: Length,
}

impl HistoryOptions {
    /// Prints the history of the object `id` in the collection `resource`.
    pub async fn print(self, global: &Global, resource: &str, id: &str) -> Result {
        if global.output == Format::Spreadsheet {
            return Err(Failure::usage("a history has no spreadsheet: use -o csv"));
        }
        let order = if self.newest_first {
            HistoryOrder::NewestFirst
        } else {
            HistoryOrder::OldestFirst
        };
        let ask = order.ask(resource, id, global.level());
        let rows = async |WithJson::<Fact> { value, json }| {
            if matches!(global.output, Format::Json | Format::Jsonl) {
                let value = Line::default();
                return vec![WithJson { value, json }];
            }
            Vec::from_iter(lines(&value).into_iter().map(WithJson::from))
        };
        list_with(global, &ask, COLUMNS, cells, &[], self.length, rows).await?;
        Ok(())
    }
}

/// One field of an event.
#[derive(Clone, Debug, Default, Serialize)]
struct Line {
    time: String,
    author: String,
    event: String,
    id: String,
    difference: Difference,
}

/// The texts of a field before and after a change. They are empty where it has no value.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Difference {
    pub field: String,
    pub before: String,
    pub after: String,
}

fn cells(WithJson { value: line, .. }: &WithJson<Line>) -> Cells {
    let cells = [
        ("time", &line.time),
        ("author", &line.author),
        ("event", &line.event),
        ("id", &line.id),
        ("field", &line.difference.field),
        ("before", &line.difference.before),
        ("after", &line.difference.after),
    ];
    Vec::from_iter(cells.map(|(name, text)| (name.to_owned(), text.clone())))
}

fn lines(fact: &Fact) -> Vec<Line> {
    let is_unknown = fact.unknown.iter().any(|name| name == "author");
    let author = fact.author.as_deref().or(is_unknown.then_some(UNKNOWN));
    let line = |id: Option<&str>, difference| Line {
        time: fact.time.clone(),
        author: author.unwrap_or_default().to_owned(),
        event: fact.kind.clone(),
        id: id.unwrap_or(UNKNOWN).to_owned(),
        difference,
    };
    let mut lines = Vec::new();
    for change in &fact.changes {
        let mut differences = differences(change, &fact.unknown);
        // A new account may have nothing but its id.
        differences.resize(differences.len().max(1), Difference::default());
        let id = change.id.as_deref();
        lines.extend(differences.into_iter().map(|each| line(id, each)));
    }
    if let Some(archived) = &fact.archived {
        let difference = Difference {
            after: format!("(in the missing file {})", archived.file),
            ..Difference::default()
        };
        lines.push(line(Some(""), difference));
    }
    lines
}

/// Returns the fields that `change` has set. Of a new object, these are the amount or the change, and its excess, credit limit, dispute and metadata.
pub fn differences(change: &ObjectChange, unknown: &[String]) -> Vec<Difference> {
    let texts = |values| texts(values, change.scale);
    let before = change.before.as_ref().map(texts).unwrap_or_default();
    let after = texts(&change.after);
    let is_shown = |field: &str| {
        let is_variable = ["credit_limit", "dispute"].contains(&field);
        // Beside a change, the amount only repeats its size.
        let is_amount = field == "amount" && change.after.change.is_none();
        change.before.is_some()
            || is_variable
            || is_amount
            || ["change", "excess"].contains(&field)
            || field.starts_with("metadata.")
    };
    let fields = BTreeSet::from_iter(before.keys().chain(after.keys()));
    let changed = fields
        .into_iter()
        .filter(|field| is_shown(field) && before.get(*field) != after.get(*field));
    let describe = |field: &String| {
        let is_unknown = unknown.contains(&format!("before.{field}"));
        let unknown = is_unknown.then(|| UNKNOWN.to_owned());
        Difference {
            field: field.clone(),
            before: before.get(field).cloned().or(unknown).unwrap_or_default(),
            after: after.get(field).cloned().unwrap_or_default(),
        }
    };
    changed.map(describe).collect()
}

/// Returns the text of each field, with decimal amounts and a field for each limit and each name of metadata.
fn texts(values: &FieldValues, scale: u8) -> BTreeMap<String, String> {
    let mut texts: BTreeMap<String, Value> =
        serde_json::from_value(json!(values)).unwrap_or_default();
    texts.remove("metadata");
    if let Some(Value::Object(limits)) = texts.remove("limits") {
        texts.extend(limits);
    }
    let amounts = [
        ("amount", values.amount),
        ("remaining", values.remaining),
        ("credit_limit", values.credit_limit),
    ];
    for (field, amount) in amounts {
        texts
            .extend(amount.map(|amount| (field.to_owned(), decimal::format(amount, scale).into())));
    }
    if let Some(change) = values.change {
        // A plus would make a spreadsheet take the cell for a formula.
        let sign = if change.is_negative { "-" } else { "" };
        let text = format!("{sign}{}", decimal::format(change.size, scale));
        texts.insert("change".to_owned(), text.into());
    }
    let plain = |(field, value): (String, Value)| match value {
        Value::String(text) => (field, text),
        other => (field, other.to_string()),
    };
    // In quotes, an empty value differs from none, and a spreadsheet takes no value for a formula.
    let quoted = |(name, value)| (format!("metadata.{name}"), json!(value).to_string());
    let pairs = values.metadata.iter().flatten().map(quoted);
    texts.into_iter().map(plain).chain(pairs).collect()
}
