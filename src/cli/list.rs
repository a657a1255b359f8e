//! Prints lists of any length, one page at a time.

use std::io::IsTerminal as _;
use std::num::NonZeroU64;

use clap::Args;
use quorate_client::Ask;
use quorate_client::answer::Page;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::Global;
use super::format::{Cells, Column, Csv, Format, Table, WithJson, decode, footer};
use super::output::{Failure, Result, is_lost, note, print, remark};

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

/// The fields of a page that say what it lacks. Flattened into one type with the page, they would make `serde` copy each row.
#[derive(Deserialize)]
struct Lacks {
    complete_from: Option<String>,
    #[serde(default)]
    omitted: u64,
}

/// Prints the list that `ask` requests. A table has `columns`; the other formats have all fields.
pub async fn list<T: DeserializeOwned>(
    global: &Global,
    ask: &Ask,
    columns: &[Column<T>],
    length: Length,
) -> Result {
    let unchanged = async |row| Some(row);
    list_with(
        global,
        ask,
        columns,
        WithJson::cells,
        &[],
        length,
        unchanged,
    )
    .await?;
    Ok(())
}

/// Prints a list as [`list`] does, but replaces each row by the rows that `change` returns, and
/// prints their `cells` as CSV. `rare` names `columns` that only some rows fill. A table
/// leaves them out if it is certain that no row has them. Returns the log index of the last page.
pub async fn list_with<T: DeserializeOwned, R, I: IntoIterator<Item = WithJson<R>>>(
    global: &Global,
    ask: &Ask,
    columns: &[Column<R>],
    cells: fn(&WithJson<R>) -> Cells,
    rare: &[&str],
    length: Length,
    mut change: impl AsyncFnMut(WithJson<T>) -> I,
) -> Result<u64> {
    if global.output == Format::Spreadsheet {
        if length.limit.is_some() {
            return Err(Failure::usage(
                "-o spreadsheet prints the whole list, and takes no --limit",
            ));
        }
        return print_spreadsheet(global, ask).await;
    }
    let mut left = length.rows_max(std::io::stdout().is_terminal());
    let (mut table, mut csv) = (Table::default(), Csv::default());
    let mut shown: Option<Vec<Column<R>>> = None;
    let (mut separator, mut cursor, mut all_omitted) = ("{\"data\":[", None, 0_u64);
    let mut since = None;
    loop {
        let limit = left.min(PAGE_MAX).to_string();
        let asked = ask
            .clone()
            .param("limit", Some(&limit))
            .param("cursor", cursor.as_deref());
        let answer = global.ask(&asked).await?;
        let (
            Ok(page),
            Ok(Lacks {
                complete_from,
                omitted,
            }),
        ) = (decode::<Page<WithJson<T>>>(&answer), decode(&answer))
        else {
            return Err(Failure::refused(
                "the answer is not a list: is the node of another version?",
            ));
        };
        all_omitted += omitted;
        since = since.or(page.since);
        let mut rows = Vec::new();
        for row in page.data {
            let before = rows.len();
            rows.extend(change(row).await);
            left = left.saturating_sub(u64::from(rows.len() > before));
        }
        cursor = page.next_cursor;
        // The headings of a table wait for the first rows, which decide the widths of the columns.
        if rows.is_empty() && cursor.is_some() {
            continue;
        }
        let has_more = cursor.is_some() && left > 0;
        print(&match global.output {
            Format::Jsonl => rows.iter().map(|row| format!("{}\n", row.json)).collect(),
            Format::Csv | Format::Spreadsheet => {
                rows.iter().map(|row| csv.row(&cells(row))).collect()
            }
            Format::Json => {
                let mut text = String::new();
                for row in &rows {
                    text += &format!("{separator}{}", row.json);
                    separator = ",";
                }
                text
            }
            Format::Table => {
                let rows: Vec<_> = rows.into_iter().map(|row| row.value).collect();
                let is_needed = |(heading, cell): &Column<R>| {
                    has_more
                        || !rare.contains(heading)
                        || rows.iter().any(|row| !cell(row).is_empty())
                };
                let shown = shown
                    .get_or_insert_with(|| columns.iter().copied().filter(is_needed).collect());
                table.part(shown, &rows)
            }
        });
        let index = answer.index().unwrap_or(0);
        if is_lost() {
            return Ok(index);
        }
        if has_more {
            continue;
        }
        if global.output == Format::Json {
            // An empty list has no row before its end.
            let begin = if separator == "," { "" } else { separator };
            let end = ListEnd {
                omitted: NonZeroU64::new(all_omitted),
                since,
                ..decode(&answer)?
            };
            let rest = serde_json::to_string(&end).expect("the fields came from JSON");
            print(&format!("{begin}],{}\n", rest.trim_start_matches('{')));
        }
        if cursor.is_some() {
            remark("there are more rows: use --limit N or --all");
        }
        if let Some(time) = complete_from {
            note(&format!(
                "rows before the upgrade at {time} can be missing: `quorate feed` has all changes, and a list of an account finds all its transfers by metadata"
            ));
        }
        if all_omitted > 0 {
            note(&format!(
                "keys that are not UTF-8 are left out ({all_omitted}): --escaped shows them"
            ));
        }
        footer(&answer);
        return Ok(index);
    }
}

/// Prints the CSV for people that a node makes of the list `ask`. Returns its log index.
pub async fn print_spreadsheet(global: &Global, ask: &Ask) -> Result<u64> {
    let ask = ask.clone().param("layout", Some("spreadsheet"));
    let ask = ask.header("accept", "text/csv");
    let client = global.client()?;
    global.explain(&client.endpoints()[0], &ask);
    let file = global.patiently(&client, client.download(&ask)).await;
    let mut file = file.map_err(|error| Failure::of(error, &client))?;
    let incomplete = |error| Failure::from(error).after_a_part();
    // A piece can end inside a character, so only whole lines are printed. The file ends with one.
    let mut unprinted = Vec::new();
    while !is_lost()
        && let Some(piece) = file.next().await.map_err(incomplete)?
    {
        unprinted.extend_from_slice(&piece);
        if let Some(end) = unprinted.iter().rposition(|byte| *byte == b'\n') {
            print(&String::from_utf8_lossy(unprinted.drain(..=end).as_slice()));
        }
    }
    Ok(file.index.unwrap_or(0))
}

/// The fields that follow the rows of a list in JSON. Most are those of its last page.
#[derive(Deserialize, Serialize)]
struct ListEnd {
    #[serde(rename = "data", skip_serializing)]
    _rows: IgnoredAny,
    /// All other fields, also those that this version does not know.
    #[serde(flatten)]
    others: Map<String, Value>,
    /// The number of keys that all pages together leave out.
    #[serde(skip_serializing_if = "Option::is_none")]
    omitted: Option<NonZeroU64>,
    /// The position of the first page of keys. A watch from a later one would miss changes of the keys before it.
    #[serde(skip_serializing_if = "Option::is_none")]
    since: Option<String>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_terminal_has_a_limit_of_its_own() {
        let rows_max = |limit, all, is_terminal| Length { limit, all }.rows_max(is_terminal);
        assert_eq!(rows_max(None, false, true), 100);
        assert_eq!(rows_max(None, false, false), u64::MAX);
        assert_eq!(rows_max(None, true, true), u64::MAX);
        assert_eq!([true, false].map(|t| rows_max(Some(7), false, t)), [7, 7]);
    }
}
