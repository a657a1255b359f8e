//! Sends the transfers or the accounts of a file, and summarizes the results.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::future::ready;
use std::ops::Range;

use futures_util::{StreamExt as _, stream};
use quorate_client::answer::{Created, Existence};
use quorate_client::api::batch::{BatchResult, BatchResults};
use quorate_client::ledgers::{Batch, BatchFate, NewTransfer};
use quorate_client::{Ask, Client, Error, Repeat};
use serde::Serialize;
use serde_json::{Value, json};

use crate::cli::Global;
use crate::cli::format::{
    Column, Csv, Format, WithJson, cells_of, decode, fields, optional, show, tabulate,
};
use crate::cli::output::{Exit, Failure, Progress, Result, print};

/// Maximum size of a batch as JSON, in bytes. It is below the limit that a node has by default, which is 8 MiB.
const BATCH_BYTES_MAX: usize = 7 << 20;

/// The result of a transfer, a transaction or an account of a file.
pub type RowResult = WithJson<BatchResult<'static>>;

/// Sends transfers in batches, and collects their results.
pub struct Post<'a> {
    global: &'a Global,
    client: &'a Client,
    transfers: &'a [NewTransfer],
    batch_len_max: usize,
    batches: u64,
    /// The result of each transfer, once it is known.
    fates: Vec<Option<BatchFate>>,
    /// The results of refused transfers, by their index in `transfers`.
    refused: BTreeMap<usize, RowResult>,
    csv: Csv,
}

impl<'a> Post<'a> {
    /// Prepares to send `transfers` in batches of at most `batch_len_max` transfers.
    pub fn new(
        global: &'a Global,
        client: &'a Client,
        transfers: &'a [NewTransfer],
        batch_len_max: usize,
    ) -> Post<'a> {
        Post {
            global,
            client,
            transfers,
            batch_len_max,
            batches: 0,
            fates: vec![None; transfers.len()],
            refused: BTreeMap::new(),
            csv: Csv::default(),
        }
    }

    /// Sends all transfers in batches. `ends` contains the end of each batch, as an index into the transfers.
    pub async fn all(&mut self, ends: &[usize]) -> Result {
        let mut progress = Progress::new("posting", self.transfers.len() as u64);
        let mut start = 0;
        for &end in ends {
            let places: Vec<usize> = (start..end).collect();
            let sent = self
                .send(self.transfers[start..end].to_vec(), &places)
                .await;
            if let Err(failure) = sent {
                drop(progress);
                let which = format!(
                    "transfers {} to {end}, after {start} that are done",
                    start + 1
                );
                return Err(self.stop_early(failure.within(&which)));
            }
            start = end;
            progress.at(start as u64);
        }
        Ok(())
    }

    /// Retries the transfers that were refused in an earlier run. Each refused transfer gets a new id.
    ///
    /// The new ids are derived from the old ones. If the command is repeated, it therefore finds the transfers that
    /// were already posted under new ids, and posts nothing twice.
    pub async fn refused_again(&mut self) -> Result {
        let mut tries: BTreeMap<usize, u32> = BTreeMap::new();
        loop {
            let earlier = self
                .refused
                .iter()
                .filter(|(_, row)| row.value.refused_at.is_some());
            let earlier: Vec<usize> = earlier.map(|(place, _)| *place).collect();
            if earlier.is_empty() {
                return Ok(());
            }
            for place in &earlier {
                *tries.entry(*place).or_default() += 1;
            }
            let chains = earlier
                .iter()
                .flat_map(|place| chain(self.transfers, *place));
            let places: Vec<usize> = chains.collect::<BTreeSet<_>>().into_iter().collect();
            let renamed = |place: &usize| {
                let mut transfer = self.transfers[*place].clone();
                if let Some(count) = tries.get(place) {
                    transfer.id = format!("{}.retry-{count}", transfer.id);
                }
                transfer
            };
            let again: Vec<NewTransfer> = places.iter().map(renamed).collect();
            let ends = ends(&again, self.batch_len_max).map_err(Failure::usage)?;
            let mut start = 0;
            for end in ends {
                let places = &places[start..end];
                for place in places {
                    self.refused.remove(place);
                }
                let sent = self.send(again[start..end].to_vec(), places).await;
                sent.map_err(|failure| {
                    self.stop_early(failure.within("sending refused transfers again"))
                })?;
                start = end;
            }
        }
    }

    async fn send(&mut self, transfers: Vec<NewTransfer>, places: &[usize]) -> Result {
        let ask = Batch::new(transfers).ask()?;
        let answer = self.global.ask_of(self.client, &ask).await?;
        let Ok(BatchResults::<RowResult> { results, .. }) = decode(&answer) else {
            return Err(Failure::new(
                Exit::Unknown,
                "the answer to a batch has no results",
            ));
        };
        self.batches += 1;
        print(&lines(self.global.output, &mut self.csv, &results));
        for (place, row) in places.iter().zip(results) {
            self.fates[*place] = Some(row.value.result);
            if row.value.result == BatchFate::Refused {
                self.refused.insert(*place, row);
            }
        }
        Ok(())
    }

    /// Prints the results of the batches that were sent before the failed one. Returns the failure, with the exit code
    /// for a partly completed command.
    fn stop_early(&self, failure: Failure) -> Failure {
        if self.batches == 0 {
            return failure;
        }
        self.show();
        failure.after_a_part()
    }

    /// Prints the summary, and fails if any transfer was refused.
    pub fn end(self) -> Result {
        self.show();
        let count = self.refused.len();
        if count == 0 {
            return Ok(());
        }
        let mut message = format!("{count} of {} transfers were refused", self.transfers.len());
        if self
            .refused
            .values()
            .any(|row| row.value.refused_at.is_some())
        {
            message += ". Some were refused earlier, and their ids stay refused: --retry-refused sends them again under new ids";
        }
        Err(Failure::new(Exit::Refused, message))
    }

    fn show(&self) {
        let refused: Vec<_> = self.refused.values().collect();
        let count = |wanted| {
            self.fates
                .iter()
                .filter(|fate| **fate == Some(wanted))
                .count()
        };
        let summary = json!({ "batches": self.batches, "created": count(BatchFate::Created),
                              "exists": count(BatchFate::Exists), "refused": refused.len() });
        summarize(self.global.output, &summary, &refused);
    }
}

/// Prints `summary` and the refused rows, unless the format has a line for each row.
fn summarize(format: Format, summary: &Value, refused: &[&RowResult]) {
    match format {
        Format::Json => {
            let refused: Vec<_> = refused.iter().map(|row| &row.json).collect();
            show(format, &json!({ "summary": summary, "refused": refused }));
        }
        Format::Table => {
            print(&refusals(refused));
            print(&fields(summary));
        }
        Format::Jsonl | Format::Csv | Format::Spreadsheet => {}
    }
}

/// Returns a table of the refused transfers in `rows`, or an empty string if there are none.
pub fn refusals(rows: &[&RowResult]) -> String {
    let columns: &[Column<&RowResult>] = &[
        ("REFUSED", |row| row.value.id.to_string()),
        ("CODE", |row| optional(row.value.code.as_ref())),
        ("DETAIL", |row| optional(row.value.detail.as_ref())),
    ];
    if rows.is_empty() {
        String::new()
    } else {
        tabulate(columns, rows)
    }
}

/// Returns `results` as JSON Lines or CSV, with one line for each result. For other formats, returns an empty string.
pub fn lines(format: Format, csv: &mut Csv, results: &[RowResult]) -> String {
    match format {
        Format::Jsonl => results
            .iter()
            .map(|row| format!("{}\n", row.json))
            .collect(),
        Format::Csv | Format::Spreadsheet => results
            .iter()
            .map(|row| csv.row(&cells_of(CSV_COLUMNS, &row.value)))
            .collect(),
        Format::Table | Format::Json => String::new(),
    }
}

/// Columns of the results as CSV. They must not depend on the fields that the first result has.
const CSV_COLUMNS: &[Column<BatchResult<'static>>] = &[
    ("code", |row| optional(row.code.as_ref())),
    ("detail", |row| optional(row.detail.as_ref())),
    ("id", |row| row.id.to_string()),
    ("result", |row| optional(json!(row.result).as_str())),
];

/// Returns the indexes of all transfers that are linked with the transfer at `place`, including that transfer.
fn chain(transfers: &[NewTransfer], place: usize) -> Range<usize> {
    let before = transfers[..place]
        .iter()
        .rev()
        .take_while(|t| t.linked)
        .count();
    let after = transfers[place..].iter().take_while(|t| t.linked).count();
    place - before..place + after + 1
}

/// Divides `transfers` into batches of at most `max` transfers and [`BATCH_BYTES_MAX`] bytes. Returns the end of each
/// batch, as an index into `transfers`. Linked transfers stay in the same batch.
pub fn ends(transfers: &[NewTransfer], max: usize) -> Result<Vec<usize>, String> {
    let (mut ends, mut start, mut chain, mut bytes) = (Vec::new(), 0, 0, 0);
    let mut since_chain = 0;
    for (place, transfer) in transfers.iter().enumerate() {
        let size = serde_json::to_vec(transfer).map_or(0, |json| json.len() + 1);
        bytes += size;
        since_chain += size;
        if place - start + 1 > max || bytes > BATCH_BYTES_MAX {
            if chain == start {
                return Err(format!(
                    "the linked transfers from {:?} on do not fit into one batch",
                    transfers[chain].id
                ));
            }
            ends.push(chain);
            (start, bytes) = (chain, since_chain);
        }
        if !transfer.linked {
            (chain, since_chain) = (place + 1, 0);
        }
    }
    if start < transfers.len() {
        ends.push(transfers.len());
    }
    Ok(ends)
}

/// Maximum number of concurrent requests. The leader writes all accounts to its log together that arrive at the same time.
pub const AT_ONCE: usize = 256;

/// Builds the request to create an account. Without idempotency keys, a large file cannot fill the space that the cluster has for them.
pub fn create_account(account: &impl Serialize) -> Ask {
    Ask::post("/v1/accounts", account, Repeat::ById)
}

/// The results of requests that each create one object.
#[derive(Default)]
pub struct Results {
    created: usize,
    exist: usize,
    refused: Vec<RowResult>,
    failure: Option<Error>,
    csv: Csv,
}

impl Results {
    /// Begins with `exist` objects that need no request, because they are known to exist.
    pub fn after(exist: usize) -> Results {
        Results {
            exist,
            ..Results::default()
        }
    }

    /// Sends `asks`, up to `at_once` at the same time, each with the id of its object. Calls `tell` for each result, in this order.
    pub async fn collect(
        &mut self,
        client: &Client,
        label: &'static str,
        at_once: usize,
        asks: impl ExactSizeIterator<Item = (String, Ask)>,
        tell: impl Fn(&RowResult, &mut Csv),
    ) {
        let (mut progress, mut done) = (Progress::new(label, asks.len() as u64), 0);
        let is_stopped = Cell::new(false);
        // After a failure, no further request begins, but the results of all running requests are collected.
        let mut results = stream::iter(asks)
            .take_while(|_| ready(!is_stopped.get()))
            .map(|(id, ask)| create(client, id, ask))
            .buffered(at_once);
        while let Some(result) = results.next().await {
            let row = match result {
                Ok(row) => RowResult::from(row),
                Err(error) => {
                    is_stopped.set(true);
                    // If the outcome of any request is unknown, the command must report that.
                    if self.failure.as_ref().is_none_or(Error::is_certain) {
                        self.failure = Some(error);
                    }
                    continue;
                }
            };
            tell(&row, &mut self.csv);
            match row.value.result {
                BatchFate::Created => self.created += 1,
                BatchFate::Exists => self.exist += 1,
                BatchFate::Refused => self.refused.push(row),
            }
            done += 1;
            progress.at(done);
        }
    }

    /// Returns true if all requests were successful.
    pub fn is_good(&self) -> bool {
        self.refused.is_empty() && self.failure.is_none()
    }

    /// Prints the summary, and fails if any request was refused or failed. `kind` is the kind of the objects.
    pub fn end(mut self, global: &Global, client: &Client, kind: &str) -> Result {
        let done = self.created + self.exist + self.refused.len();
        if let Some(error) = self.failure.take_if(|_| done == 0) {
            return Err(Failure::of(error, client));
        }
        let count = self.refused.len();
        let summary = json!({ "created": self.created, "exists": self.exist, "refused": count });
        let refused: Vec<_> = self.refused.iter().collect();
        summarize(global.output, &summary, &refused);
        match self.failure {
            Some(error) => Err(Failure::of(error, client).after_a_part()),
            None if count == 0 => Ok(()),
            None => {
                let message = format!("{count} of {done} {kind} were refused");
                Err(Failure::new(Exit::Refused, message))
            }
        }
    }
}

/// Creates the object `id`. Returns the result in the same form as that of a transfer in a batch. A refusal is a result, not an error.
async fn create(client: &Client, id: String, ask: Ask) -> Result<BatchResult<'static>, Error> {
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
        Err(error) => Err(error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn transfers(linked: &[bool]) -> Vec<NewTransfer> {
        let transfer = |(place, linked): (usize, &bool)| NewTransfer {
            id: place.to_string(),
            debit_account: "a".to_owned(),
            credit_account: "b".to_owned(),
            amount: 1,
            code: 0,
            linked: *linked,
            metadata: Default::default(),
        };
        linked.iter().enumerate().map(transfer).collect()
    }

    #[test]
    fn batches_are_full_but_no_chain_is_split() {
        let of = |linked: &[bool], max| ends(&transfers(linked), max);
        assert_eq!(of(&[], 2).unwrap(), [0; 0]);
        assert_eq!(of(&[false; 5], 2).unwrap(), [2, 4, 5]);
        assert_eq!(of(&[false, true, false, false], 2).unwrap(), [1, 3, 4]);
        assert_eq!(of(&[true, false, true, false], 2).unwrap(), [2, 4]);
        assert_eq!(
            of(&[false, true, true, false, false], 3).unwrap(),
            [1, 4, 5]
        );
        assert!(of(&[false, true, true, false], 2).is_err());
    }

    #[test]
    fn a_batch_is_bounded_in_bytes_too() {
        let mut heavy = transfers(&[false; 5]);
        for transfer in &mut heavy {
            let value = "x".repeat(BATCH_BYTES_MAX / 2 - 1000);
            transfer.metadata.insert("k".to_owned(), value);
        }
        assert_eq!(ends(&heavy, 100).unwrap(), [2, 4, 5]);
    }

    #[test]
    fn a_chain_is_found_from_each_of_its_members() {
        let transfers = transfers(&[false, true, true, false, false]);
        let chains = [0, 1, 2, 3, 4].map(|place| chain(&transfers, place));
        assert_eq!(chains, [0..1, 1..4, 1..4, 1..4, 4..5]);
    }
}
