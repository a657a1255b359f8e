//! Output formats: a table for people, the JSON of the API, one JSON value per line, and CSV.

use std::fmt::Write as _;
use std::num::NonZeroU64;

use clap::ValueEnum;
use quorate_client::api::transfers::{LAST_COLUMNS, TransferBody};
use quorate_client::{Answer, Error};
use quorate_interchange::record;
use quorate_machine::decimal;
use quorate_storage::state::LedgerSummary;
use serde::de::{DeserializeOwned, Error as _};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Value, json};

use super::output::{Result, print, print_for_people, remark, visible};

/// An output format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Format {
    /// For people; may change between versions.
    Table,
    /// The JSON of the API.
    Json,
    /// One JSON value per line.
    Jsonl,
    /// Comma-separated values with a heading (RFC 4180).
    Csv,
    /// CSV for people, with decimal amounts and a column for each name of metadata.
    Spreadsheet,
}

/// Maximum length of a table cell, in characters. The other formats print the whole value.
const CELL_MAX: usize = 60;

/// Prints one JSON value in the given format.
pub fn show(format: Format, value: &Value) {
    print(&text_of(format, value));
}

/// Prints `text` if the format is a table, and `value` otherwise.
pub fn tell(format: Format, text: &str, value: &Value) {
    match format {
        Format::Table => print_for_people(text),
        _ => show(format, value),
    }
}

/// Decodes the body of a response.
pub fn decode<T: DeserializeOwned>(answer: &Answer) -> Result<T> {
    serde_json::from_slice(&answer.body).map_err(|why| Error::Protocol(why.to_string()).into())
}

/// A row of a response, with the JSON that it was decoded from. The formats for programs print the
/// JSON, because a node of another version sends more or fewer fields than `T` has.
#[derive(Debug)]
pub struct WithJson<T> {
    pub value: T,
    pub json: Value,
}

impl<T> WithJson<T> {
    /// Returns the fields of the JSON that CSV has.
    pub fn cells(&self) -> Cells {
        csv_cells(&self.json)
    }
}

/// For a row that the command has calculated itself.
impl<T: Serialize> From<T> for WithJson<T> {
    fn from(value: T) -> WithJson<T> {
        let json = json!(value);
        WithJson { value, json }
    }
}

impl<'de, T: DeserializeOwned> Deserialize<'de> for WithJson<T> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<WithJson<T>, D::Error> {
        let json = Value::deserialize(from)?;
        let value = T::deserialize(&json).map_err(D::Error::custom)?;
        Ok(WithJson { value, json })
    }
}

/// Prints all fields of a response, also those that this version does not know.
pub fn print_body(format: Format, answer: &Answer) {
    match format {
        // The body is printed unchanged, so that the fields keep their order.
        Format::Json | Format::Jsonl => print(&format!("{}\n", answer.text().trim_end())),
        Format::Table | Format::Csv | Format::Spreadsheet => show(format, &answer.json()),
    }
}

/// Prints a response. If the format is a table, `text` describes the decoded body.
///
/// A body that is not a `T` is printed with all its fields, because a write that has succeeded must
/// not end as a failure.
pub fn print_record<T: DeserializeOwned>(
    format: Format,
    answer: &Answer,
    text: impl FnOnce(&T) -> String,
) {
    if format == Format::Table
        && let Ok(record) = decode(answer)
    {
        print_for_people(&text(&record));
    } else {
        print_body(format, answer);
    }
}

/// Returns one line for each label whose value is not empty. The values are aligned.
pub fn record_lines(lines: &[(&str, String)]) -> String {
    let present = lines.iter().filter(|(_, value)| !value.is_empty());
    let rows = present.map(|(label, value)| ((*label).to_owned(), value.clone()));
    labelled(&rows.collect::<Vec<_>>())
}

/// Returns `value` as text, which is empty for `None`.
pub fn optional(value: Option<impl ToString>) -> String {
    value.map_or_else(String::new, |value| value.to_string())
}

/// Returns `number` as text, which is empty for 0.
pub fn nonzero(number: impl Into<u64>) -> String {
    optional(NonZeroU64::new(number.into()))
}

/// A column of a table: its heading, and the function that returns its cell in a row.
pub type Column<T> = (&'static str, fn(&T) -> String);

/// Formats `rows` as a table. An empty cell becomes `-`, and a long one is shortened.
pub fn tabulate<T>(columns: &[Column<T>], rows: &[T]) -> String {
    Table::default().part(columns, rows)
}

/// Returns one JSON value as text in the given format.
pub fn text_of(format: Format, value: &Value) -> String {
    match format {
        Format::Json | Format::Jsonl => format!("{value}\n"),
        Format::Table => fields(value),
        Format::Csv | Format::Spreadsheet => Csv::default().rows(std::slice::from_ref(value)),
    }
}

/// Returns one line for each field of `value`, with the name and the value of the field. Nested names are joined with
/// dots. Lists of records follow as tables.
pub fn fields(value: &Value) -> String {
    let (mut value, mut lists) = (value.clone(), Vec::new());
    take_lists(&mut value, &mut lists);
    let mut text = labelled(&flat(&value));
    for rows in lists {
        text.push('\n');
        text.push_str(&table_of_fields(rows));
    }
    text
}

/// Formats records of any type as a table, with a column for each field.
fn table_of_fields(rows: Vec<Value>) -> String {
    let rows: Vec<_> = rows.into_iter().map(in_major_units).collect();
    let mut names = Vec::new();
    for (name, _) in rows.iter().flat_map(flat) {
        if !names.contains(&name) {
            names.push(name);
        }
    }
    let field = |row: &Value, name: &str| {
        let value = row.pointer(&format!("/{}", name.replace('.', "/")));
        let text = optional(value.map(cell));
        let is_time = name.ends_with("_at") || name == "time";
        one_line(&if is_time { seconds(&text) } else { text })
    };
    let cells = |row| names.iter().map(|name| field(row, name)).collect();
    let cells: Vec<_> = rows.iter().map(cells).collect();
    let heading = |name: &String| name.replace('_', " ").to_uppercase();
    let headings: Vec<_> = names.iter().map(heading).collect();
    table(&Vec::from_iter(headings.iter().map(String::as_str)), &cells)
}

/// Converts the sums of a ledger in the report on a state to decimal numbers. Returns any other
/// record unchanged.
fn in_major_units(row: Value) -> Value {
    let Ok(LedgerSummary {
        id,
        asset,
        scale,
        accounts,
        debits_posted,
        credits_posted,
    }) = LedgerSummary::deserialize(&row)
    else {
        return row;
    };
    json!({
        "id": id, "asset": asset, "scale": scale, "accounts": accounts,
        "debits_posted": decimal::format(debits_posted, scale),
        "credits_posted": decimal::format(credits_posted, scale),
    })
}

/// Moves all lists of records out of `value`.
fn take_lists(value: &mut Value, lists: &mut Vec<Vec<Value>>) {
    let Value::Object(members) = value else {
        return;
    };
    members.retain(|_, member| match member {
        Value::Array(rows) if rows.first().is_some_and(Value::is_object) => {
            lists.push(std::mem::take(rows));
            false
        }
        _ => {
            take_lists(member, lists);
            true
        }
    });
}

/// Returns one line for each pair of a label and a value. The values are aligned.
pub fn labelled(rows: &[(String, String)]) -> String {
    let width = rows.iter().map(|(name, _)| name.len()).max().unwrap_or(0);
    rows.iter().fold(String::new(), |mut text, (name, value)| {
        let value = if value.is_empty() { "-" } else { value };
        text.extend(visible(&format!("{name:width$}  {value}")));
        text.push('\n');
        text
    })
}

/// Removes the fraction of a second from a timestamp of the API.
pub fn seconds(time: &str) -> String {
    match (time.split_once('.'), time.ends_with('Z')) {
        (Some((seconds, _)), true) => format!("{seconds}Z"),
        _ => time.to_owned(),
    }
}

/// Returns the names and values of all fields in `value`. Nested names are joined with dots, and `null` becomes an
/// empty string. The object `metadata` is returned as one value, because users choose the names in it.
fn flat(value: &Value) -> Cells {
    let mut rows = Vec::new();
    flatten("", value, &mut rows);
    rows
}

/// The columns of a transfer before [`LAST_COLUMNS`].
const TRANSFER_COLUMNS: [&str; 18] = [
    "amount",
    "balances_after.credit.credits_posted",
    "balances_after.credit.debits_posted",
    "balances_after.debit.credits_posted",
    "balances_after.debit.debits_posted",
    "code",
    "created_at",
    "created_index",
    "credit_account",
    "debit_account",
    "id",
    "index",
    "ledger",
    "linked",
    "metadata",
    "result",
    "seq",
    "status",
];
/// Fields that a response has for all its rows or for none.
const OF_RESPONSE: [&str; 2] = ["index", "result"];

/// Returns the cells of `value` in CSV. Fields that only some rows have come last and are never left out, so that the columns do not
/// depend on the rows. The others are sorted by name.
fn csv_cells(value: &Value) -> Cells {
    let mut cells = flat(value);
    // This list has no fixed length, so it would change the columns.
    cells.retain(|(name, _)| !name.starts_with("erasable."));
    let mut take = |name: &str| {
        let place = cells.iter().position(|(known, _)| known == name);
        (name.to_owned(), place.map(|place| cells.remove(place).1))
    };
    if value.get("debit_account").is_some()
        && let Ok(transfer) = TransferBody::deserialize(value)
    {
        let first = TRANSFER_COLUMNS.into_iter().map(take);
        let first = first.filter(|(name, cell)| cell.is_some() || !OF_RESPONSE.contains(&&**name));
        let first = first.map(|(name, cell)| (name, cell.unwrap_or_default()));
        return first.chain(cells_of(LAST_COLUMNS, &transfer)).collect();
    }
    let optional: &[&str] = if value.get("limits").is_some() {
        &["frozen", "credit_limit", "spendable"]
    } else if value.get("scale").is_some() {
        &["time_zone"]
    } else {
        &[]
    };
    let last = optional.iter().map(|name| take(name));
    let last = Vec::from_iter(last.map(|(name, cell)| (name, cell.unwrap_or_default())));
    [cells, last].concat()
}

fn flatten(name: &str, value: &Value, rows: &mut Cells) {
    let join = |inner: &str| match name {
        "" => inner.to_owned(),
        _ => format!("{name}.{inner}"),
    };
    match value {
        Value::Object(_) if name == "metadata" => rows.push((name.to_owned(), value.to_string())),
        Value::Object(members) => {
            for (inner, value) in members {
                flatten(&join(inner), value, rows);
            }
        }
        Value::Array(items) => {
            for (place, value) in items.iter().enumerate() {
                flatten(&join(&place.to_string()), value, rows);
            }
        }
        other => rows.push((name.to_owned(), cell(other))),
    }
}

/// Converts a JSON value that is neither an object nor an array to text.
fn cell(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}

/// Returns `text` on one line, with control characters escaped. Text longer than [`CELL_MAX`] is shortened.
/// Empty text becomes `-`.
fn one_line(text: &str) -> String {
    if text.is_empty() {
        return "-".to_owned();
    }
    let mut line: String = visible(text).take(CELL_MAX + 1).collect();
    if line.chars().count() > CELL_MAX {
        line = line.chars().take(CELL_MAX - 3).collect::<String>() + "...";
    }
    line
}

/// Formats `rows` as a table under `heading`.
pub fn table(heading: &[&str], rows: &[Vec<String>]) -> String {
    Table::default().rows(heading, rows)
}

/// A table that is printed in parts, so that a long list needs little memory. Each column is as wide as its longest cell
/// so far.
#[derive(Debug, Default)]
pub struct Table {
    widths: Vec<usize>,
}

impl Table {
    /// Returns `rows` as lines. The first call also returns the headings.
    pub fn part<T>(&mut self, columns: &[Column<T>], rows: &[T]) -> String {
        let heading: Vec<_> = columns.iter().map(|(heading, _)| *heading).collect();
        let cells = |row| columns.iter().map(|(_, of)| one_line(&of(row))).collect();
        self.rows(&heading, &rows.iter().map(cells).collect::<Vec<_>>())
    }

    fn rows(&mut self, heading: &[&str], rows: &[Vec<String>]) -> String {
        let is_first = self.widths.is_empty();
        if is_first {
            self.widths = heading.iter().map(|name| name.len()).collect();
        }
        for row in rows {
            for (width, cell) in self.widths.iter_mut().zip(row) {
                *width = cell.chars().count().max(*width);
            }
        }
        let line = |cells: &mut dyn Iterator<Item = &str>| {
            let mut text = String::new();
            for (cell, width) in cells.zip(&self.widths) {
                let _ = write!(text, "{cell:width$}  ");
            }
            format!("{}\n", text.trim_end())
        };
        let mut text = match is_first {
            true => line(&mut heading.iter().copied()),
            false => String::new(),
        };
        for row in rows {
            text.push_str(&line(&mut row.iter().map(String::as_str)));
        }
        text
    }
}

/// The cells of one row, each after the name of its column.
pub type Cells = Vec<(String, String)>;

/// Returns the cells of `row` for CSV. Their names are the headings of `columns` in lower case.
pub fn cells_of<T>(columns: &[Column<T>], row: &T) -> Cells {
    let cells = columns
        .iter()
        .map(|(name, of)| (name.to_lowercase(), of(row)));
    cells.collect()
}

/// Formats rows as CSV.
#[derive(Debug, Default)]
pub struct Csv {
    /// Names of the columns. The first row determines them for all later rows.
    columns: Option<Vec<String>>,
}

impl Csv {
    /// Returns the fields of `rows` as lines, as [`Csv::row`] does.
    pub fn rows(&mut self, rows: &[Value]) -> String {
        rows.iter().map(|row| self.row(&csv_cells(row))).collect()
    }

    /// Returns one line. The first call also returns the header row.
    pub fn row(&mut self, cells: &[(String, String)]) -> String {
        let mut header = String::new();
        let columns = self.columns.get_or_insert_with(|| {
            let names = cells.iter().map(|(name, _)| name);
            header = csv_line(names.clone().map(String::as_str));
            names.cloned().collect()
        });
        let cell = |(place, name): (usize, &String)| {
            // Most rows have the fields of the first one, in the same order.
            let mut candidates = cells.get(place).into_iter().chain(cells);
            let found = candidates.find(|(known, _)| known == name);
            found.map_or("", |(_, value)| value)
        };
        header + &csv_line(columns.iter().enumerate().map(cell))
    }
}

fn csv_line<'a>(cells: impl Iterator<Item = &'a str>) -> String {
    let line = record(cells);
    format!("{}\n", line.strip_suffix("\r\n").unwrap_or(&line))
}

/// Prints which node answered, and the read level, the log index and the age of its data. Does nothing if
/// standard output is not a terminal.
pub fn footer(answer: &Answer) {
    let header = |name: &str| answer.header(name).unwrap_or("?");
    let mut line = format!(
        "read from n{2} at level {1}, as of log index {0}",
        header("quorate-index"),
        header("consistency-effective"),
        header("quorate-served-by"),
    );
    if let Some(age) = answer.header("quorate-staleness") {
        line += &match age {
            "unknown" => ", which may be old".to_owned(),
            "0ms" => String::new(),
            age => format!(", at most {age} old"),
        };
    }
    remark(&line);
}

#[cfg(test)]
mod tests;
