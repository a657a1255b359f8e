//! The commands that follow changes: `quorate feed` and `quorate kv watch`.

use clap::Args;
use serde_json::{Value, json};

use super::Global;
use super::format::{Format, show};
use super::output::{Failure, Result, is_lost, note, print};
use crate::client::Error;
use crate::client::events::{Event, Events};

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
    if global.output == Format::Csv {
        return Err(Failure::usage(
            "changes have different fields, so they cannot be CSV: use -o jsonl",
        ));
    }
    let each = |event: Event| match global.output {
        _ if event.is_progress() => {}
        Format::Table => print(&format!(
            "{}  {}  {}\n",
            event.id,
            event.name,
            summary(&event.data)
        )),
        format => show(format, &json!(event)),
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
