//! Output formats: a table for people, the JSON of the API, one JSON value per line, and CSV. Also prints single records and lists of
//! any length.

use std::fmt::Write as _;
use std::io::IsTerminal as _;
use std::num::NonZeroU64;

use clap::{Args, ValueEnum};
use quorate_client::{Answer, Ask, Error};
use quorate_interchange::record;
use quorate_server::decimal;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::Global;
use super::output::{Failure, Result, is_lost, note, print, remark};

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
        Format::Table => print(text),
        _ => show(format, value),
    }
}

/// Decodes the body of a response.
pub fn decode<T: DeserializeOwned>(answer: &Answer) -> Result<T> {
    serde_json::from_slice(&answer.body).map_err(|why| Error::Protocol(why.to_string()).into())
}

/// Prints all fields of a response, also those that this version does not know.
pub fn print_body(format: Format, answer: &Answer) {
    match format {
        // The body is printed unchanged, so that the fields keep their order.
        Format::Json | Format::Jsonl => print(&format!("{}\n", answer.text().trim_end())),
        Format::Table | Format::Csv => show(format, &answer.json()),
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
        print(&text(&record));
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
        Format::Csv => Csv::default().rows(std::slice::from_ref(value)),
    }
}

/// Returns one line for each field of `value`, with the name and the value of the field. Nested names are joined with
/// dots. Lists of records follow as tables.
pub fn fields(value: &Value) -> String {
    let (mut value, mut lists) = (value.clone(), Vec::new());
    take_lists(&mut value, &mut lists);
    let mut text = labelled(&flat(&value));
    for mut rows in lists {
        let mut columns = Vec::new();
        for row in &mut rows {
            if let Some(unit) = Unit::of(row) {
                unit.convert(row);
            }
            for (name, _) in flat(row) {
                let heading = name.replace('_', " ").to_uppercase();
                let column = (heading, format!("/{}", name.replace('.', "/")));
                if !columns.contains(&column) {
                    columns.push(column);
                }
            }
        }
        text.push('\n');
        text.push_str(&table_of(&columns, &rows));
    }
    text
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
        let _ = writeln!(text, "{name:width$}  {value}");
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
fn flat(value: &Value) -> Vec<(String, String)> {
    let mut rows = Vec::new();
    flatten("", value, &mut rows);
    rows
}

fn flatten(name: &str, value: &Value, rows: &mut Vec<(String, String)>) {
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

/// Formats `rows` as a table. `columns` contains the heading of each column and the JSON pointer to its values.
pub fn table_of<T: AsRef<str>>(columns: &[(T, T)], rows: &[Value]) -> String {
    Table::default().rows_of(columns, rows)
}

/// Returns `text` on one line, with control characters escaped. Text longer than [`CELL_MAX`] is shortened.
/// Empty text becomes `-`.
fn one_line(text: &str) -> String {
    if text.is_empty() {
        return "-".to_owned();
    }
    let visible = text.chars().flat_map(|c| match c.is_control() {
        true => c.escape_default().collect::<Vec<_>>(),
        false => vec![c],
    });
    let mut line: String = visible.take(CELL_MAX + 1).collect();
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

    /// Returns `rows` as lines. `columns` contains the heading of each column and the JSON pointer to its values. The
    /// first call also returns the headings.
    fn rows_of<T: AsRef<str>>(&mut self, columns: &[(T, T)], rows: &[Value]) -> String {
        let heading: Vec<_> = columns
            .iter()
            .map(|(heading, _)| heading.as_ref())
            .collect();
        let cells = rows.iter().map(|row| {
            let cells = columns.iter().map(|(_, pointer)| {
                let pointer = pointer.as_ref();
                let text = row.pointer(pointer).map(cell).unwrap_or_default();
                let text = match pointer.ends_with("_at") || pointer == "/time" {
                    true => seconds(&text),
                    false => text,
                };
                if text.is_empty() {
                    "-".to_owned()
                } else {
                    one_line(&text)
                }
            });
            cells.collect()
        });
        self.rows(&heading, &cells.collect::<Vec<_>>())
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

/// Converts JSON values to CSV.
#[derive(Debug, Default)]
pub struct Csv {
    /// Names of the columns. If there are none, the first row determines them for all later rows.
    columns: Vec<String>,
    is_begun: bool,
}

impl Csv {
    /// Creates a table with these `columns`.
    pub fn of(columns: &[&str]) -> Csv {
        Csv {
            columns: columns.iter().map(|name| (*name).to_owned()).collect(),
            is_begun: false,
        }
    }

    /// Returns `rows` as lines of CSV. The first call that gets a row also returns the header row.
    pub fn rows(&mut self, rows: &[Value]) -> String {
        let mut text = String::new();
        for row in rows {
            let flat = flat(row);
            if !self.is_begun {
                if self.columns.is_empty() {
                    self.columns = flat.iter().map(|(name, _)| name.clone()).collect();
                }
                text.push_str(&csv_line(self.columns.iter().map(String::as_str)));
                self.is_begun = true;
            }
            let cell = |name: &String| {
                let found = flat.iter().find(|(known, _)| known == name);
                found.map_or("", |(_, value)| value)
            };
            text.push_str(&csv_line(self.columns.iter().map(cell)));
        }
        text
    }
}

fn csv_line<'a>(cells: impl Iterator<Item = &'a str>) -> String {
    let line = record(cells);
    format!("{}\n", line.strip_suffix("\r\n").unwrap_or(&line))
}

/// The lines that are printed for a record, each with a label and the JSON pointer of its value. If the list is empty,
/// all fields are printed in the order of the API.
pub type Lines = &'static [(&'static str, &'static str)];

/// Lines that are printed for a ledger.
pub const LEDGER: Lines = &[
    ("ledger", "/id"),
    ("asset", "/asset"),
    ("scale", "/scale"),
    ("debits", "/totals/debits_posted"),
    ("credits", "/totals/credits_posted"),
    ("created", "/created_at"),
];
/// Lines that are printed after a ledger was created.
pub const NEW_LEDGER: Lines = &[
    ("ledger", "/id"),
    ("result", "/result"),
    ("asset", "/asset"),
    ("scale", "/scale"),
];
/// Lines that are printed after an account was created.
pub const NEW_ACCOUNT: Lines = &[
    ("account", "/id"),
    ("result", "/result"),
    ("ledger", "/ledger"),
    ("limit", "/limits"),
    ("code", "/code"),
    ("metadata", "/metadata"),
];
/// Lines that are printed for an account.
pub const ACCOUNT: Lines = &[
    ("account", "/id"),
    ("ledger", "/ledger"),
    ("balance", "/balance/display"),
    ("debits", "/balance/debits_posted"),
    ("credits", "/balance/credits_posted"),
    ("held", "/debits_pending"),
    ("awaited", "/credits_pending"),
    ("available", "/available"),
    ("limit", "/limits"),
    ("code", "/code"),
    ("metadata", "/metadata"),
    ("closed", "/closed"),
    ("created", "/created_at"),
    ("final", "/final"),
];
/// Lines that are printed after a transfer was sent.
pub const SENT: Lines = &[
    ("transfer", "/id"),
    ("result", "/result"),
    ("kind", "/kind"),
    ("of", "/of"),
    ("amount", "/amount"),
    ("debit", "/debit_account"),
    ("credit", "/credit_account"),
];
/// Lines that are printed for a transaction, before its postings.
pub const POSTED: Lines = &[
    ("transaction", "/id"),
    ("result", "/result"),
    ("status", "/status"),
    ("metadata", "/metadata"),
    ("created", "/created_at"),
];
/// Lines that are printed for a transfer.
pub const TRANSFER: Lines = &[
    ("transfer", "/id"),
    ("status", "/status"),
    ("refusal", "/refusal"),
    ("kind", "/kind"),
    ("of", "/of"),
    ("amount", "/amount"),
    ("held", "/remaining"),
    ("expires", "/expires_at"),
    ("debit", "/debit_account"),
    ("credit", "/credit_account"),
    ("ledger", "/ledger"),
    ("code", "/code"),
    ("metadata", "/metadata"),
    ("created", "/created_at"),
    ("index", "/created_index"),
];
/// Lines that are printed for a trial balance.
pub const TRIAL_BALANCE: Lines = &[
    ("ledger", "/ledger"),
    ("balanced", "/balanced"),
    ("accounts", "/accounts"),
    ("debits", "/totals/debits_posted"),
    ("credits", "/totals/credits_posted"),
    ("debits of all accounts", "/summed/debits_posted"),
    ("credits of all accounts", "/summed/credits_posted"),
];
/// Lines that are printed after a key was written.
pub const STORED: Lines = &[("mod_index", "/mod_index"), ("writes", "/version")];

/// JSON pointers to the fields of an account that are shown only if it has holds.
const HOLDS: [&str; 3] = ["/debits_pending", "/credits_pending", "/available"];

/// JSON pointers to all fields that contain an amount in minor units.
const AMOUNTS: [&str; 15] = [
    "/amount",
    "/remaining",
    "/debits_pending",
    "/credits_pending",
    "/available",
    "/new_debits",
    "/new_credits",
    "/debits_posted",
    "/credits_posted",
    "/balance/debits_posted",
    "/balance/credits_posted",
    "/totals/debits_posted",
    "/totals/credits_posted",
    "/summed/debits_posted",
    "/summed/credits_posted",
];

/// The unit of the amounts in a ledger: its asset, and the number of decimal places.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unit {
    scale: u8,
    asset: String,
}

/// Formats a change in minor units as a decimal number, such as `-12.50`.
pub fn signed(change: i128, scale: u8) -> String {
    let sign = if change < 0 { "-" } else { "" };
    format!("{sign}{}", decimal(change.unsigned_abs(), scale))
}

impl Unit {
    /// Formats an amount in minor units as a decimal number with its asset, such as `12.50 USD`.
    pub fn text(&self, minor: u128) -> String {
        format!("{} {}", decimal(minor, self.scale), self.asset)
    }

    /// Returns the unit of the amounts in `record`, which can be a ledger, a trial balance or an account. Returns
    /// `None` for a transfer, because a transfer does not name its unit.
    pub fn of(record: &Value) -> Option<Unit> {
        let balance = &record["balance"];
        let scale = match balance["display"].as_str() {
            Some(display) => display.split_once('.').map_or(0, |(_, end)| end.len()),
            None => usize::try_from(record["scale"].as_u64()?).ok()?,
        };
        let asset = balance["asset"].as_str().or(record["asset"].as_str())?;
        Some(Unit {
            scale: u8::try_from(scale).ok()?,
            asset: asset.to_owned(),
        })
    }

    /// Converts an amount such as `12.50` to minor units.
    pub fn minor(&self, amount: &str) -> Result<u128, String> {
        let (whole, places) = amount.split_once('.').unwrap_or((amount, ""));
        let scale = usize::from(self.scale);
        // More decimal places may be meant as thousands: 12.500 is twelve and a half thousand in many countries.
        if places.len() > scale {
            return Err(format!(
                "{amount} has {} decimal places, but {} has {scale}",
                places.len(),
                self.asset
            ));
        }
        format!("{whole}{places:0<scale$}")
            .parse()
            .map_err(|_| format!("{amount} is above 2^128 - 1 minor units"))
    }

    /// Converts the amounts in `record` from minor units to decimal numbers, for example 1250 to 12.50.
    pub fn convert(&self, record: &mut Value) {
        for pointer in AMOUNTS {
            let amount = record.pointer_mut(pointer);
            let minor = amount.as_deref().and_then(|amount| {
                let text = amount.as_str()?;
                let digits = text.strip_prefix('-');
                let sign = if digits.is_some() { "-" } else { "" };
                Some((sign, digits.unwrap_or(text).parse().ok()?))
            });
            if let (Some(amount), Some((sign, minor))) = (amount, minor) {
                *amount = format!("{sign}{}", decimal(minor, self.scale)).into();
            }
        }
    }
}

/// Writes the unit behind each amount of `transfer`, as in `12.50 USD`. Without `unit`, the amounts are called minor units.
pub fn name_unit(transfer: &mut Value, unit: Option<&Unit>) {
    for name in ["amount", "remaining"] {
        if let Some(minor) = transfer[name].as_str().and_then(|text| text.parse().ok()) {
            transfer[name] = match unit {
                Some(unit) => unit.text(minor).into(),
                None => format!("{minor} minor units").into(),
            };
        }
    }
}

/// Formats `record` as text, with one line for each element of `lines`. Empty values and the number 0 are left out.
/// Without `unit`, amounts are in minor units.
pub fn text(record: &Value, lines: Lines, unit: Option<&Unit>) -> String {
    if lines.is_empty() {
        return fields(record);
    }
    let mut record = record.clone();
    if let Some(unit) = unit {
        unit.convert(&mut record);
    }
    // Most accounts have no holds.
    let holds = ["/debits_pending", "/credits_pending"].map(|pointer| record.pointer(pointer));
    let has_holds = holds.into_iter().flatten().any(|held| {
        let held = held.as_str().unwrap_or_default();
        held.bytes().any(|digit| (b'1'..=b'9').contains(&digit))
    });
    let value = |pointer: &str| {
        if HOLDS.contains(&pointer) && !has_holds {
            return None;
        }
        let text = match record.pointer(pointer)? {
            Value::String(text) if pointer.ends_with("_at") => seconds(text),
            Value::String(text) => text.clone(),
            Value::Object(members) if pointer == "/limits" => limits(members),
            Value::Object(members) => pairs(members),
            Value::Number(number) if number.as_u64() == Some(0) => String::new(),
            Value::Null => String::new(),
            Value::Bool(false) if pointer == "/closed" => String::new(),
            other => other.to_string(),
        };
        let is_amount = AMOUNTS.contains(&pointer) || pointer == "/balance/display";
        match (is_amount, unit) {
            (true, Some(unit)) => Some(format!("{text} {}", unit.asset)),
            (true, None) => Some(format!("{text} minor units")),
            (false, _) => Some(text).filter(|text| !text.is_empty()),
        }
    };
    let rows = lines.iter().filter_map(|(label, pointer)| {
        let value = value(pointer)?;
        Some(((*label).to_owned(), value))
    });
    labelled(&rows.collect::<Vec<_>>())
}

/// Returns the names of the limits that apply, separated by commas.
fn limits(limits: &serde_json::Map<String, Value>) -> String {
    let names = limits.iter().filter(|(_, applies)| **applies == true);
    let names: Vec<_> = names.map(|(name, _)| name.replace('_', " ")).collect();
    names.join(", ")
}

fn pairs(members: &serde_json::Map<String, Value>) -> String {
    let pair = |(name, value): (&String, &Value)| match value.as_str() {
        Some(text) => format!("{name}={text}"),
        None => format!("{name}={value}"),
    };
    members.iter().map(pair).collect::<Vec<_>>().join(" ")
}

/// Maximum number of rows that one request asks for.
const PAGE_MAX: u64 = 1000;
/// Maximum number of rows on a terminal if the user does not set a limit.
const TERMINAL_MAX: u64 = 100;

/// The length of a list.
#[derive(Clone, Copy, Debug, Args)]
pub struct Length {
    /// Maximum number of rows [default: 100 on a terminal, all in a file or pipe].
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..))]
    limit: Option<u64>,
    /// Print all rows.
    #[arg(long, conflicts_with = "limit")]
    all: bool,
}

impl Length {
    /// All rows.
    pub const ALL: Length = Length {
        limit: None,
        all: true,
    };

    /// Returns the maximum number of rows. A file must not end early without notice, so only a terminal has a default
    /// limit.
    fn rows_max(self, is_terminal: bool) -> u64 {
        match self.limit {
            Some(limit) => limit,
            None if is_terminal && !self.all => TERMINAL_MAX,
            None => u64::MAX,
        }
    }
}

/// Prints the list that `ask` requests. `columns` contains the heading and the JSON pointer of each table column. A
/// table shows amounts in `unit`. If `unit` is absent, it shows them in the unit of each row.
pub async fn list(
    global: &Global,
    ask: &Ask,
    columns: &[(&str, &str)],
    amount: Length,
    unit: Option<&Unit>,
) -> Result {
    let printed = list_with(global, ask, columns, Csv::default(), amount, unit, Some);
    printed.await.map(drop)
}

/// Prints a list as [`list`] does, but writes CSV with the columns of `csv`, and replaces each row by the rows that `change` returns.
/// Returns the log index of the last page.
pub async fn list_with<R: IntoIterator<Item = Value>>(
    global: &Global,
    ask: &Ask,
    columns: &[(&str, &str)],
    mut csv: Csv,
    amount: Length,
    unit: Option<&Unit>,
    mut change: impl FnMut(Value) -> R,
) -> Result<u64> {
    let mut left = amount.rows_max(std::io::stdout().is_terminal());
    let mut table = Table::default();
    let (mut separator, mut cursor) = ("{\"data\":[", None);
    loop {
        let limit = left.min(PAGE_MAX).to_string();
        let asked = ask
            .clone()
            .param("limit", Some(&limit))
            .param("cursor", cursor.as_deref());
        let answer = global.ask(&asked).await?;
        let mut page = answer.json();
        let data = page.as_object_mut().and_then(|page| page.remove("data"));
        let Some(Value::Array(rows)) = data else {
            return Err(Failure::refused(
                "the answer is not a list: is the node of another version?",
            ));
        };
        let mut rows: Vec<Value> = rows.into_iter().flat_map(&mut change).collect();
        cursor = page["next_cursor"].as_str().map(str::to_owned);
        // The headings of a table wait for the first rows, which decide the widths of the columns.
        if rows.is_empty() && cursor.is_some() {
            continue;
        }
        left = left.saturating_sub(rows.len() as u64);
        print(&match global.output {
            Format::Jsonl => rows.iter().map(|row| format!("{row}\n")).collect(),
            Format::Csv => csv.rows(&rows),
            Format::Json => {
                let mut text = String::new();
                for row in &rows {
                    text += &format!("{separator}{row}");
                    separator = ",";
                }
                text
            }
            Format::Table => {
                for row in &mut rows {
                    if let Some(unit) = unit.cloned().or_else(|| Unit::of(row)) {
                        unit.convert(row);
                    } else if row["debit_account"].is_string() {
                        // The transfers can belong to several ledgers.
                        let unit = global.unit(row).await;
                        name_unit(row, unit.as_ref());
                    }
                }
                table.rows_of(columns, &rows)
            }
        });
        let index = answer.index().unwrap_or(0);
        if is_lost() {
            return Ok(index);
        }
        if cursor.is_some() && left > 0 {
            continue;
        }
        if global.output == Format::Json {
            // An empty list has no row before its end.
            let begin = if separator == "," { "" } else { separator };
            let rest = page.to_string();
            print(&format!("{begin}],{}\n", rest.trim_start_matches('{')));
        }
        if cursor.is_some() {
            remark("there are more rows: use --limit N or --all");
        }
        if let Some(time) = page["complete_from"].as_str() {
            note(&format!(
                "older transfers than {time} are missing: only a list of an account finds them by metadata"
            ));
        }
        footer(&answer);
        return Ok(index);
    }
}

/// Prints which node answered, and the consistency level, the log index and the age of its data. Does nothing if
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
