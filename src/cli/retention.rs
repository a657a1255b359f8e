//! The commands for the retention of the journal: `quorate history` and `quorate period`.

use clap::Subcommand;
use quorate_client::api::retention::{PeriodFile, PeriodsBody, RetentionBody};
use quorate_client::request::{Ask, Repeat};
use serde::Serialize;
use serde_json::{Value, json};

use super::Global;
use super::format::{
    Column, Csv, Format, decode, footer, nonzero, optional, print_record, record_lines, seconds,
    show, tabulate,
};
use super::output::{Result, print};

const PATH: &str = "/v1/history";

const PERIOD_COLUMNS: &[Column<PeriodFile>] = &[
    ("FILE", |period| period.file.clone()),
    ("TRANSFERS", |period| period.transfers.to_string()),
    ("BYTES", |period| period.bytes.to_string()),
    ("HASH", |period| period.hash.clone()),
    ("FOUND AT", |period| optional(period.path.as_ref())),
];

/// The body of a request that sets the retention.
#[derive(Serialize)]
struct NewRetention {
    age: String,
    entries: u64,
    bytes: String,
}

fn retention_text(retention: &RetentionBody) -> String {
    let archived_at = retention.closed_at.as_deref().map(seconds);
    record_lines(&[
        ("age", retention.age.clone()),
        ("entries", nonzero(retention.entries)),
        ("bytes", retention.bytes.clone()),
        ("closed up to index", retention.closed_index.to_string()),
        ("closed up to time", optional(archived_at)),
        ("journal bytes", retention.journal_bytes.to_string()),
    ])
}

/// Show or set how long nodes keep old values of keys, and when old transfers move to files.
#[derive(Debug, Subcommand)]
pub enum History {
    /// Show the limits of the journal, the store of recent changes, and up to where its entries have left it.
    #[command(after_help = "Example:\n  quorate history show")]
    Show,
    /// Change the limits of the journal for the whole cluster. An entry stays in the journal while it is within all three limits.
    #[command(
        arg_required_else_help = true,
        after_help = "Examples:
  quorate history set --age 1h
  quorate history set --age forever

Limits that are not named stay as they are. A higher limit brings no entry back that has already left the journal.

Entries leave the journal in groups. The cluster waits until the journal is twice as large as a limit allows, or 256 MiB larger. It also waits
for at least 10,000 entries or 64 KiB beyond the limit, or until an entry is too old by the setting cut_every (1 hour)."
    )]
    Set {
        /// Maximum age of an entry, such as 24h or 7d. With `forever`, no entry leaves the journal.
        #[arg(long, value_name = "TIME")]
        age: Option<String>,
        /// Maximum number of later log entries.
        #[arg(long, value_name = "N")]
        entries: Option<u32>,
        /// Maximum size of the entries that stay in the journal, such as 1GiB.
        #[arg(long, value_name = "SIZE")]
        bytes: Option<String>,
    },
}

impl History {
    /// Runs the command.
    pub async fn run(self, global: &Global) -> Result {
        let History::Set {
            age,
            entries,
            bytes,
        } = self
        else {
            let answer = global.ask(&global.read(PATH)).await?;
            print_record(global.output, &answer, retention_text);
            footer(&answer);
            return Ok(());
        };
        // A read at another level could bring back an old limit.
        let before: RetentionBody = decode(&global.ask(&Ask::get(PATH)).await?)?;
        let limits = NewRetention {
            age: age.unwrap_or(before.age),
            entries: entries.map_or(before.entries, u64::from),
            bytes: bytes.unwrap_or(before.bytes),
        };
        let ask = Ask::put(PATH, json!(limits).to_string().into(), Repeat::Never)
            .header("content-type", "application/json");
        print_record(global.output, &global.ask(&ask).await?, retention_text);
        Ok(())
    }
}

/// List the period files, to which a node moves old transfers.
#[derive(Debug, Subcommand)]
pub enum Period {
    /// List the period files of the first endpoint that answers, and where that node has found them.
    #[command(after_help = "Example:\n  quorate period list --endpoint http://127.0.0.1:7002")]
    List,
}

impl Period {
    /// Runs the command.
    pub async fn run(self, global: &Global) -> Result {
        let Period::List = self;
        let answer = global.ask(&Ask::get("/v1/periods")).await?;
        let rows = || decode(&answer).map(|body: PeriodsBody<Value>| body.periods);
        match global.output {
            Format::Table => {
                let body: PeriodsBody = decode(&answer)?;
                print(&tabulate(PERIOD_COLUMNS, &body.periods));
            }
            Format::Csv | Format::Spreadsheet => print(&Csv::default().rows(&rows()?)),
            Format::Jsonl => rows()?.iter().for_each(|row| show(Format::Jsonl, row)),
            Format::Json => show(Format::Json, &Value::Array(rows()?)),
        }
        Ok(())
    }
}
