//! The commands that follow changes: `quorate feed`, `quorate kv watch` and `quorate kv log`.

mod old_data;
mod sql;

use std::io;
use std::process::Stdio;
use std::time::Duration;

use bytes::Bytes;
use clap::Args;
use quorate_client::api::events::{EventBody, FeedObject, KeyLog, KeyState};
use quorate_client::events::{Event, EventKind, Events};
use quorate_client::{Ask, Error};
use serde::Deserialize as _;
use serde_json::{Value, json};
use tokio::io::AsyncWriteExt as _;
use tokio::process::ChildStdin;

use super::Global;
use super::format::{Format, decode, show};
use super::history::{Difference, differences};
use super::output::{Failure, Result, is_lost, note, print, print_for_people, remark};
use super::program::{Occurrence, Supervisor, die_of};

/// Time that the command of a watch gets to end after a signal.
const GRACE: Duration = Duration::from_secs(5);

/// Print the changes of the ledger as they happen, or copy them into PostgreSQL.
#[derive(Debug, Args)]
#[command(after_help = "Examples:
  quorate feed --since 0 -o jsonl
  set -o pipefail
  quorate feed --schema | psql -X --quiet --set ON_ERROR_STOP=1
  quorate feed --sql --since \"$(psql -XAtc 'select position from quorate_feed')\" | psql -X --quiet

An id from before a restore is refused. Compare what you have received with the books, and begin at the
time up to which the restore is complete.
The statements of --sql fail if the tables were filled from another cluster, before a restore, or with another --ledger.")]
pub struct Feed {
    /// Only changes of this ledger.
    #[arg(long)]
    ledger: Option<String>,
    /// Only the transfers that the token with this name has posted. A copy in SQL needs all of them, and has the column `author`.
    #[arg(long, value_name = "NAME", conflicts_with_all = ["sql", "schema"])]
    author: Option<String>,
    /// Begin after this id of an event, or at this time. 0 stands for all changes [default: now].
    #[arg(long, value_name = "ID")]
    since: Option<String>,
    /// Print statements for psql that store each change once, together with the position of the feed.
    #[arg(long, requires = "since")]
    sql: bool,
    /// Print the statements that create or update the tables for --sql, and end.
    #[arg(long, conflicts_with_all = ["sql", "since", "ledger"])]
    schema: bool,
}

impl Feed {
    /// Runs the command.
    pub async fn run(self, global: &Global) -> Result {
        if self.schema {
            print(&sql::schema());
            return Ok(());
        }
        if self.sql {
            print(sql::PREAMBLE);
            return self.copy(global).await.inspect_err(|_| print(sql::FAILURE));
        }
        let mut events = global
            .client()?
            .feed(self.ledger.as_deref(), self.since.as_deref());
        if let Some(author) = &self.author {
            events = events.author(author);
        }
        list(global, events).await
    }

    async fn copy(&self, global: &Global) -> Result {
        let (client, ledger, since) = (
            global.client()?,
            self.ledger.as_deref(),
            self.since.as_deref(),
        );
        let source = sql::Source::read(&client, ledger, since).await;
        let source = source.map_err(|error| Failure::of(error, &client))?;
        print(&source.check());
        let events = client
            .feed(ledger, source.start.as_deref())
            .with_closes()
            .with_digests();
        let mut changes = Following::new(global, events.within(source.session));
        // A feed that the node refuses must not claim the tables.
        let mut claim = Some(source.claim());
        let mut portion = sql::Portion::default();
        while let Some(event) = changes.next_body().await? {
            if let Some(claim) = claim.take() {
                print(&claim);
            }
            if let Some(transaction) = portion.add(&event) {
                print(&transaction);
            }
        }
        Ok(())
    }
}

/// Prints one line for each change.
pub async fn list(global: &Global, events: Events) -> Result {
    refuse_csv(global)?;
    let mut changes = Following::new(global, events);
    while let Some(event) = changes.next().await? {
        if !event.is_progress() {
            line(global, &event);
        }
    }
    Ok(())
}

/// Prints one line for each change in the answer to `ask`.
pub async fn key_log(global: &Global, ask: &Ask) -> Result {
    refuse_csv(global)?;
    let log: KeyLog = decode(&global.ask(ask).await?)?;
    for event in log.events {
        line(global, &event.into());
    }
    remark(&format!("changes after position {}", log.since));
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

fn line(global: &Global, event: &Event) {
    let Event { id, name, data, .. } = event;
    match global.output {
        Format::Table => {
            let mut cells = vec![id.clone(), name.clone(), summary(data)];
            cells.extend(event.time.clone());
            cells.extend(
                event
                    .author
                    .as_ref()
                    .map(|name| format!("by {}", json!(name))),
            );
            cells.extend(replaced_values(event));
            print_for_people(&format!("{}\n", cells.join("  ")));
        }
        format => show(format, &json!(event)),
    }
}

/// Describes each value that an event has replaced. A name of metadata can contain line ends, so the field is in JSON.
fn replaced_values(event: &Event) -> Vec<String> {
    let changes = event.changes().ok().flatten().unwrap_or_default();
    let changes = changes.iter().filter(|change| change.before.is_some());
    let describe = |difference: Difference| {
        let [before, after] = [&difference.before, &difference.after]
            .map(|text| if text.is_empty() { "-" } else { text });
        format!("{}: {before} -> {after}", json!(difference.field))
    };
    let differences = changes.flat_map(|change| differences(change, &event.unknown));
    differences.map(describe).collect()
}

/// Runs the shell `command` for each change of a key, one at a time. A failure of the command does not end the watch. A signal
/// ends both.
pub async fn exec(global: &Global, events: Events, command: &str) -> Result {
    let mut supervisor = Supervisor::new()?.in_foreground();
    let mut changes = Following::new(global, events);
    let signal = loop {
        let event = tokio::select! {
            biased;
            signal = supervisor.signal() => break signal,
            event = changes.next() => event?,
        };
        let Some(event) = event else {
            return Ok(());
        };
        if event.is_progress() {
            continue;
        }
        match run_for(&event, command, &mut supervisor).await {
            Ok(Occurrence::Signal(signal)) => break signal,
            Ok(Occurrence::Ended(status)) if status.success() => {}
            Ok(Occurrence::Ended(status)) => note(&format!(
                "the command for {} has ended with {status}",
                event.id
            )),
            Err(error) => note(&format!("cannot run the command for {}: {error}", event.id)),
        }
    };
    supervisor.end(signal, GRACE).await;
    die_of(signal)
}

/// Runs the shell `command` for one event. Returns when it has ended, or when a signal arrives.
async fn run_for(
    event: &Event,
    command: &str,
    supervisor: &mut Supervisor,
) -> io::Result<Occurrence> {
    let (value, key) = match event.kind() {
        Ok(EventKind::Put(record)) => (record.bytes().unwrap_or_default(), record.key),
        Ok(EventKind::Delete { key, .. }) => (Bytes::new(), key),
        _ => (Bytes::new(), String::new()),
    };
    let input = supervisor.start("/bin/sh".as_ref(), |shell| {
        shell
            .args(["-c", command])
            .stdin(Stdio::piped())
            .env("QUORATE_EVENT", &event.name)
            .env("QUORATE_KEY", &key);
    })?;
    let input = input.expect("it is piped");
    // The command need not read the value. The task outlives this call, so that a signal does not cut the value short.
    tokio::spawn(async move { ChildStdin::from_std(input)?.write_all(&value).await });
    Ok(supervisor.next().await)
}

/// Returns the fields of an object that people look for first. They are in JSON, because keys and values can contain line ends.
fn summary(data: &Value) -> String {
    let quoted = |fields: &[&str]| {
        let fields = fields.iter().map(|field| json!(field).to_string());
        fields.collect::<Vec<_>>().join("  ")
    };
    if let Ok(state) = KeyState::deserialize(data) {
        return match state {
            KeyState::Written(record) => quoted(&[&record.key, record.encoded()]),
            KeyState::Removed { key } => quoted(&[&key]),
        };
    }
    match FeedObject::deserialize(data) {
        Ok(FeedObject::Transfer(transfer)) => quoted(&[
            &transfer.id,
            &transfer.debit_account,
            &transfer.credit_account,
            &transfer.amount.to_string(),
        ]),
        Ok(FeedObject::Account(account)) => quoted(&[&account.id]),
        Ok(FeedObject::Ledger(ledger)) => quoted(&[&ledger.id]),
        // A newer node can have further kinds of events.
        Err(_) => String::new(),
    }
}

/// The events of a command. Once a node has answered, an outage of the cluster is no reason to end.
struct Following<'a> {
    global: &'a Global,
    events: Events,
    has_begun: bool,
}

impl<'a> Following<'a> {
    fn new(global: &'a Global, events: Events) -> Following<'a> {
        Following {
            global,
            events,
            has_begun: false,
        }
    }

    /// Waits for the next event. Returns `None` if the output is closed.
    async fn next(&mut self) -> Result<Option<Event>> {
        Ok(self.next_body().await?.map(Event::from))
    }

    /// Does the same as [`Following::next`], but leaves the objects of the event as text.
    async fn next_body(&mut self) -> Result<Option<EventBody>> {
        while !is_lost() {
            match self.events.next_body().await {
                Ok(event) => {
                    self.has_begun = true;
                    return Ok(Some(event));
                }
                Err(error @ Error::Unavailable(_)) if self.has_begun => {
                    note(&format!("trying again: {error}"))
                }
                Err(error) => return Err(Failure::of(error, &self.global.client()?)),
            }
        }
        Ok(None)
    }
}
