//! The commands for the old part of the journal: `quorate history` and `quorate period`.

use clap::Subcommand;
use quorate_client::request::{Ask, Repeat};
use serde_json::{Value, json};

use super::Global;
use super::format::{Csv, Format, Lines, show, table_of};
use super::output::{Result, print};

const PATH: &str = "/v1/history";

const LINES: Lines = &[
    ("age", "/age"),
    ("entries", "/entries"),
    ("bytes", "/bytes"),
    ("closed up to index", "/closed_index"),
    ("closed up to time", "/closed_at"),
    ("journal bytes", "/journal_bytes"),
];

/// Show or set how long the journal keeps old values of keys, and transfers before they move to period files.
#[derive(Debug, Subcommand)]
pub enum History {
    /// Show the window of the journal, and how far it is closed.
    #[command(after_help = "Example:\n  quorate history show")]
    Show,
    /// Change the window for the whole cluster. An entry stays in the journal while it is within all three limits.
    #[command(
        arg_required_else_help = true,
        after_help = "Examples:
  quorate history set --age 1h
  quorate history set --age forever

Limits that are not named stay as they are. A larger window brings nothing back that was already closed.

Entries leave the journal in groups. A cut waits until the journal is twice as large as a limit allows, or 256 MiB larger. It also waits
for at least 10,000 entries or 64 KiB outside the window, or until an entry is too old by the setting cut_every (1 hour)."
    )]
    Set {
        /// Maximum age of an entry, such as 24h or 7d. With `forever`, nothing is closed.
        #[arg(long, value_name = "TIME")]
        age: Option<String>,
        /// Maximum number of later log entries.
        #[arg(long, value_name = "N")]
        entries: Option<u32>,
        /// Maximum size of the later part of the journal, such as 1GiB.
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
            return global.show(&global.read(PATH), LINES).await.map(drop);
        };
        // A read at another level could bring back an old limit.
        let before = global.ask(&Ask::get(PATH)).await?.json();
        let limit =
            |name: &str, given: Option<Value>| given.unwrap_or_else(|| before[name].clone());
        let window = json!({
            "age": limit("age", age.map(Value::from)),
            "entries": limit("entries", entries.map(Value::from)),
            "bytes": limit("bytes", bytes.map(Value::from)),
        });
        let ask = Ask::put(PATH, window.to_string().into(), Repeat::Never);
        global
            .write(&ask.header("content-type", "application/json"), LINES)
            .await
    }
}

/// List the files with the transfers that have left the journal.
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
        let listed = global.ask(&Ask::get("/v1/periods")).await?.json();
        let periods = &listed["periods"];
        let columns = [
            ("FILE", "/file"),
            ("TRANSFERS", "/transfers"),
            ("BYTES", "/bytes"),
            ("HASH", "/hash"),
            ("FOUND AT", "/path"),
        ];
        match (global.output, periods.as_array()) {
            (Format::Table, Some(rows)) => print(&table_of(&columns, rows)),
            (Format::Csv, Some(rows)) => print(&Csv::default().rows(rows)),
            (Format::Jsonl, Some(rows)) => rows.iter().for_each(|row| show(Format::Jsonl, row)),
            (format, _) => show(format, periods),
        }
        Ok(())
    }
}
