//! Sends the requests of an import, and reports their results.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::future::ready;

use futures_util::{StreamExt as _, stream};
use quorate_client::answer::{Created, Existence};
use quorate_client::api::batch::{BatchFate, BatchResult, Summary};
use quorate_client::{Ask, Client, Error, Repeat};
use serde::Serialize;
use serde_json::{Value, json};

use super::meter::Meter;
use super::scratch::Stored;
use crate::cli::Global;
use crate::cli::format::{
    Column, Csv, Format, WithJson, cells_of, decode, fields, optional, show, tabulate,
};
use crate::cli::output::{Exit, Failure, Result, print};

/// Maximum number of concurrent requests that each create one object. The leader writes those that arrive together as one log entry.
pub const CREATED_AT_ONCE: usize = 256;
/// Maximum number of other concurrent requests.
pub const AT_ONCE: usize = 32;

/// Calls `send` for up to `at_once` of the `items` at the same time, and passes the results to `take` in their order.
///
/// After a failure, no further request begins, but the results of the running ones are taken: they may have changed something.
pub async fn concurrently<T, R>(
    mut meter: Meter,
    at_once: usize,
    items: impl Iterator<Item = Stored<T>>,
    send: impl AsyncFn(T) -> Result<R>,
    mut take: impl FnMut(R),
) -> Result {
    let (is_stopped, send, mut end) = (Cell::new(false), &send, Ok(()));
    let mut results = stream::iter(items)
        .take_while(|_| ready(!is_stopped.get()))
        .map(|item| async move { send(item?).await })
        .buffered(at_once);
    while let Some(result) = results.next().await {
        match result {
            Ok(result) => take(result),
            // If the outcome of any request is unknown, the command must report that.
            Err(_)
                if end
                    .as_ref()
                    .is_err_and(|first: &Failure| first.exit() == Exit::Unknown) => {}
            Err(failure) => end = Err(failure),
        }
        is_stopped.set(end.is_err());
        meter.add(1);
    }
    end
}

/// Builds the request to create an account. Without idempotency keys, a large file cannot fill the space that the cluster has for them.
pub fn create_account(account: &impl Serialize) -> Ask {
    Ask::post("/v1/accounts", account, Repeat::ById)
}

/// The result of a transfer, a transaction or an account of a file.
pub type RowResult = WithJson<BatchResult<'static>>;

/// Columns of the results as CSV. They must not depend on the fields that the first result has.
const CSV_COLUMNS: &[Column<BatchResult<'static>>] = &[
    ("code", |row| optional(row.code.as_ref())),
    ("detail", |row| optional(row.detail.as_ref())),
    ("id", |row| row.id.to_string()),
    ("result", |row| optional(json!(row.result).as_str())),
];

/// The results of an import. JSON Lines and CSV have a line for each row, and the other formats list the refused rows at the end.
pub struct Results {
    pub format: Format,
    pub summary: Summary,
    /// The number of batches so far, if the rows are sent in batches.
    pub batches: Option<u64>,
    /// The refused rows that wait for the end, by their places in the file.
    refused: BTreeMap<u64, RowResult>,
    csv: Csv,
    lines: String,
}

impl Results {
    /// Begins with `exists` rows that need no request, because they are known to exist.
    pub fn new(format: Format, exists: u64) -> Results {
        Results {
            format,
            summary: Summary {
                exists,
                ..Summary::default()
            },
            batches: None,
            refused: BTreeMap::new(),
            csv: Csv::default(),
            lines: String::new(),
        }
    }

    /// Returns the number of rows with a result.
    pub fn count(&self) -> u64 {
        self.summary.created + self.summary.exists + self.summary.refused
    }

    fn count_of(&mut self, fate: BatchFate) -> &mut u64 {
        match fate {
            BatchFate::Created => &mut self.summary.created,
            BatchFate::Exists => &mut self.summary.exists,
            BatchFate::Refused => &mut self.summary.refused,
        }
    }

    /// Counts the `fate` of the row at `place`. Most rows are not shown, so `row` is called only for the others.
    pub fn add(&mut self, place: u64, fate: BatchFate, row: impl FnOnce() -> RowResult) {
        *self.count_of(fate) += 1;
        match self.format {
            Format::Jsonl => self.lines += &format!("{}\n", row().json),
            Format::Csv | Format::Spreadsheet => {
                self.lines += &self.csv.row(&cells_of(CSV_COLUMNS, &row().value))
            }
            Format::Table | Format::Json if fate == BatchFate::Refused => {
                drop(self.refused.insert(place, row()))
            }
            Format::Table | Format::Json => {}
        }
    }

    /// Takes back the `fate` of the row at `place`, which was sent again.
    pub fn withdraw(&mut self, place: u64, fate: BatchFate) {
        *self.count_of(fate) -= 1;
        self.refused.remove(&place);
    }

    /// Prints the lines of the rows that were added since the last call.
    pub fn print_lines(&mut self) {
        if !self.lines.is_empty() {
            print(&std::mem::take(&mut self.lines));
        }
    }

    /// Sends requests that each create the object with its id. Calls `tell` after each result.
    pub async fn create_all(
        &mut self,
        global: &Global,
        meter: Meter,
        at_once: usize,
        asks: impl Iterator<Item = Stored<(String, Ask)>>,
        tell: fn(&mut Results),
    ) -> Result {
        let client = global.client()?;
        let send = async |(id, ask)| create(&client, id, ask).await;
        concurrently(meter.without_log(), at_once, asks, send, |row| {
            self.add(self.count(), row.result, || row.into());
            tell(self);
        })
        .await
    }

    /// Returns the refused rows as JSON.
    pub fn refusals(&self) -> Vec<&Value> {
        self.refused.values().map(|row| &row.json).collect()
    }

    /// Returns a table of the refused rows, or an empty string if there are none.
    pub fn table_of_refusals(&self) -> String {
        if self.refused.is_empty() {
            return String::new();
        }
        let columns: &[Column<&RowResult>] = &[
            ("REFUSED", |row| row.value.id.to_string()),
            ("CODE", |row| optional(row.value.code.as_ref())),
            ("DETAIL", |row| optional(row.value.detail.as_ref())),
        ];
        tabulate(columns, &Vec::from_iter(self.refused.values()))
    }

    /// Prints the summary, and fails if a row was refused or if they were not all `sent`. `kind` is the kind of the rows, and
    /// `advice` ends the message about refusals.
    pub fn end(self, sent: Result, kind: &str, advice: &str) -> Result {
        if self.count() == 0 {
            sent.clone()?;
        }
        let mut summary = json!(self.summary);
        if let Some(batches) = self.batches {
            summary["batches"] = json!(batches);
        }
        match self.format {
            Format::Json => show(
                self.format,
                &json!({ "summary": summary, "refused": self.refusals() }),
            ),
            Format::Table => print(&(self.table_of_refusals() + &fields(&summary))),
            Format::Jsonl | Format::Csv | Format::Spreadsheet => {}
        }
        sent.map_err(Failure::after_a_part)?;
        match self.summary.refused {
            0 => Ok(()),
            count => Err(Failure::new(
                Exit::Refused,
                format!("{count} of {} {kind} were refused{advice}", self.count()),
            )),
        }
    }
}

/// Creates the object `id`. Returns the result in the same form as that of a transfer in a batch. A refusal is a result, not an error.
async fn create(client: &Client, id: String, ask: Ask) -> Result<BatchResult<'static>> {
    match client.ask(&ask).await {
        Ok(answer) => {
            let result = match decode::<Created<()>>(&answer).map(|created| created.existence) {
                Ok(Existence::Created) => BatchFate::Created,
                Ok(Existence::Existed) => BatchFate::Exists,
                Err(_) => BatchFate::Refused,
            };
            Ok(BatchResult::new(id, result))
        }
        Err(Error::Rejection(rejection)) if matches!(rejection.problem.status, 409 | 422) => {
            Ok(BatchResult {
                code: Some(rejection.problem.code.into()),
                detail: Some(rejection.problem.detail),
                ..BatchResult::new(id, BatchFate::Refused)
            })
        }
        Err(error) => Err(Failure::of(error, client)),
    }
}
