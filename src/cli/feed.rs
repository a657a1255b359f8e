//! The commands that follow changes: `quorate feed`, `quorate kv watch` and `quorate kv log`.

use std::io::Write as _;
use std::process::{Command, Stdio};

use clap::Args;
use serde_json::{Value, json};

use super::Global;
use super::format::{Format, show};
use super::output::{Failure, Result, is_lost, note, print, remark};
use crate::client::events::{Event, Events};
use crate::client::kv::Record;
use crate::client::{Ask, Error};

/// Makes psql stop at the first error, because a later transaction would store its position and so hide the gap.
const PREAMBLE: &str = "\\set ON_ERROR_STOP on\nset client_encoding = 'UTF8';\nset standard_conforming_strings = on;\n";

const SCHEMA: &str = "\
create table if not exists quorate_events (
  log_index bigint, seq bigint, event text not null, data jsonb not null, primary key (log_index, seq));
create table if not exists quorate_feed (position bigint not null);
insert into quorate_feed select 0 where not exists (select from quorate_feed);
create or replace view quorate_transfers as
  select log_index, seq, event, data->>'id' as id, data->>'ledger' as ledger, data->>'debit_account' as debit_account,
    data->>'credit_account' as credit_account, (data->>'amount')::numeric as amount, (data->>'code')::bigint as code,
    (data->>'created_at')::timestamptz as created_at, data->'metadata' as metadata
  from quorate_events where event in ('transfer', 'capture', 'refund');
";

/// Print the changes of the ledger as they happen, or copy them into PostgreSQL.
#[derive(Debug, Args)]
#[command(after_help = "Examples:
  quorate feed --since 0 -o jsonl
  quorate feed --schema | psql
  quorate feed --sql --since \"$(psql -Atc 'select position from quorate_feed')\" | psql --quiet")]
pub struct Feed {
    /// Only changes of this ledger.
    #[arg(long)]
    ledger: Option<String>,
    /// Begin after this id of an event or log index, or at this time. 0 stands for all changes [default: now].
    #[arg(long, value_name = "ID")]
    since: Option<String>,
    /// Print statements for psql that store each change once, together with the position of the feed.
    #[arg(long, requires = "since")]
    sql: bool,
    /// Print the statements that create the tables for --sql, and end.
    #[arg(long, conflicts_with_all = ["sql", "since", "ledger"])]
    schema: bool,
}

impl Feed {
    /// Runs the command.
    pub async fn run(self, global: &Global) -> Result {
        if self.schema {
            print(SCHEMA);
            return Ok(());
        }
        let events = global
            .client()?
            .feed(self.ledger.as_deref(), self.since.as_deref());
        if !self.sql {
            return list(global, events).await;
        }
        print(PREAMBLE);
        let mut is_open = false;
        follow(global, events, |event| {
            print(&statements(event, &mut is_open))
        })
        .await
    }
}

/// Prints one line for each change.
pub async fn list(global: &Global, events: Events) -> Result {
    refuse_csv(global)?;
    let each = |event: Event| {
        if !event.is_progress() {
            line(global, &json!(event));
        }
    };
    follow(global, events, each).await
}

/// Prints one line for each change in the answer to `ask`.
pub async fn history(global: &Global, ask: &Ask) -> Result {
    refuse_csv(global)?;
    let log: Value = serde_json::from_slice(&global.ask(ask).await?.body).unwrap_or_default();
    for event in log["events"].as_array().into_iter().flatten() {
        line(global, event);
    }
    remark(&format!(
        "changes after log index {}",
        log["since"].as_str().unwrap_or_default()
    ));
    Ok(())
}

fn refuse_csv(global: &Global) -> Result {
    match global.output {
        Format::Csv => Err(Failure::usage(
            "changes have different fields, so they cannot be CSV: use -o jsonl",
        )),
        _ => Ok(()),
    }
}

fn line(global: &Global, event: &Value) {
    let [id, name] = ["id", "event"].map(|field| event[field].as_str().unwrap_or_default());
    match global.output {
        Format::Table => print(&format!("{id}  {name}  {}\n", summary(&event["data"]))),
        format => show(format, event),
    }
}

/// Runs the shell `command` for each change of a key, one at a time. A failure of the command does not end the watch.
pub async fn exec(global: &Global, events: Events, command: &str) -> Result {
    let run = |event: &Event| {
        let record = serde_json::from_value::<Record>(event.data.clone()).ok();
        let mut shell = Command::new("/bin/sh");
        shell
            .args(["-c", command])
            .stdin(Stdio::piped())
            .env("QUORATE_EVENT", &event.name);
        let mut child = shell
            .env(
                "QUORATE_KEY",
                event.data["key"].as_str().unwrap_or_default(),
            )
            .spawn()?;
        if let (Some(mut input), Some(value)) =
            (child.stdin.take(), record.and_then(|record| record.bytes()))
        {
            // The command need not read the value.
            let _ = input.write_all(&value);
        }
        child.wait()
    };
    let each = |event: Event| match (!event.is_progress()).then(|| run(&event)) {
        Some(Ok(status)) if !status.success() => note(&format!(
            "the command for {} has ended with {status}",
            event.id
        )),
        Some(Err(error)) => note(&format!("cannot run the command for {}: {error}", event.id)),
        _ => {}
    };
    follow(global, events, each).await
}

/// Returns the fields of an object that people look for first. They are in JSON, because keys and values can contain line ends.
fn summary(data: &Value) -> String {
    let names = [
        "key",
        "value",
        "id",
        "debit_account",
        "credit_account",
        "amount",
    ];
    let fields = names.iter().filter_map(|name| data.get(name));
    fields.map(Value::to_string).collect::<Vec<_>>().join("  ")
}

/// Calls `each` for every event until the output is closed. Once a node has answered, an outage of the cluster is no reason to end.
async fn follow(global: &Global, mut events: Events, mut each: impl FnMut(Event)) -> Result {
    let mut has_begun = false;
    while !is_lost() {
        match events.next().await {
            Ok(event) => each(event),
            Err(error @ Error::Unavailable(_)) if has_begun => {
                note(&format!("trying again: {error}"))
            }
            Err(error) => return Err(Failure::of(error, &global.client()?)),
        }
        has_begun = true;
    }
    Ok(())
}

/// Returns the SQL for an event. `is_open` says whether a transaction is in progress. A transaction has the changes of whole log entries.
fn statements(event: Event, is_open: &mut bool) -> String {
    let was_open = std::mem::replace(is_open, !event.is_progress());
    let begin = if was_open { "" } else { "begin;\n" };
    let Some((index, seq)) = event.id.split_once('.') else {
        return format!(
            "{begin}update quorate_feed set position = {};\ncommit;\n",
            literal(&event.id)
        );
    };
    let values = [
        index,
        seq,
        &event.name,
        &without_nul(event.data).to_string(),
    ]
    .map(literal);
    format!(
        "{begin}insert into quorate_events values ({}) on conflict do nothing;\n",
        values.join(", ")
    )
}

fn literal(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}

/// Replaces the character U+0000, which metadata can contain and PostgreSQL cannot store.
fn without_nul(value: Value) -> Value {
    let clean = |text: String| text.replace('\0', "\u{fffd}");
    match value {
        Value::String(text) => clean(text).into(),
        Value::Object(fields) => {
            let fields = fields.into_iter();
            Value::Object(
                fields
                    .map(|(name, value)| (clean(name), without_nul(value)))
                    .collect(),
            )
        }
        other => other,
    }
}
