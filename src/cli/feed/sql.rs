//! The statements for psql that copy the feed into PostgreSQL.
//!
//! This process cannot read the database. It therefore describes its feed as a [`Source`], and PostgreSQL compares that with the copy.

use quorate_client::events::Event;
use quorate_client::session::Session;
use quorate_client::{Client, Error};
use quorate_machine::position::Epoch;
use serde::Serialize;
use serde_json::{Value, json};

use super::old_data::{Clues, FACTS, WARNINGS, complete, guarded_claim, log_index};

/// Makes psql stop at the first error, because a later transaction would store its position and so hide the gap.
pub const PREAMBLE: &str = "\\set ON_ERROR_STOP on\nset client_encoding = 'UTF8';\nset standard_conforming_strings = on;\n";

/// Makes psql fail too, because a shell without `pipefail` reports only its exit code.
pub const FAILURE: &str = "do $$ begin raise 'quorate feed has failed'; end $$;\n";

const SCHEMA: &str = include_str!("schema.sql");
const CHECK: &str = include_str!("check.sql");
const CLAIM: &str = include_str!("claim.sql");

/// Returns the statements that create the tables, or bring existing ones up to date.
pub fn schema() -> String {
    format!("begin;\n{}commit;\n{WARNINGS}", complete(SCHEMA))
}

/// The lineage and the filter that the positions of a feed belong to.
#[derive(Debug, Serialize)]
pub struct Source {
    #[serde(skip)]
    pub session: Session,
    /// The parameter `since` of the feed.
    #[serde(skip)]
    pub start: Option<String>,
    cluster: String,
    epoch: u64,
    ledger: Option<String>,
    /// The log index at which the feed begins, unless it begins at a time.
    since: Option<u64>,
    #[serde(flatten)]
    clues: Clues,
}

impl Source {
    /// Asks the cluster about the feed of `ledger` that begins after `since`.
    pub async fn read(
        client: &Client,
        ledger: Option<&str>,
        since: Option<&str>,
    ) -> Result<Source, Error> {
        // This read also begins the session.
        let epoch = client.feed_epoch().await?;
        let start = since.map(|since| match (Epoch::split(since).0, log_index(since)) {
            // The table has the position apart from its lineage, which `check` compares.
            (Epoch::Unnamed, Some(_)) => format!("{epoch}{since}"),
            _ => since.to_owned(),
        });
        let since = since.and_then(log_index);
        let clues = Clues::read(client, ledger, epoch, since).await?;
        let session = client
            .session()
            .ok_or_else(|| Error::Protocol("it has no session".to_owned()))?;
        Ok(Source {
            session,
            start,
            cluster: format!("{:08x}", session.cluster),
            epoch: session.epoch,
            ledger: ledger.map(str::to_owned),
            since,
            clues,
        })
    }

    /// Returns a statement that fails unless this feed continues the copy.
    pub fn check(&self) -> String {
        self.block(&complete(CHECK))
    }

    /// Returns the statements that store this source with the position, and prepare for [`statements`]. They add the columns
    /// that are missing.
    pub fn claim(&self) -> String {
        self.block(&guarded_claim(&complete(SCHEMA), CLAIM)) + FACTS
    }

    fn block(&self, body: &str) -> String {
        // Dollar signs in an argument must not end the block.
        let source = literal(&json!(self).to_string().replace('$', "\\u0024"));
        format!("do $$ declare source jsonb := {source};\nbegin\n{body}end $$;\n")
    }
}

/// Returns the SQL for an event. `is_open` says whether a transaction is in progress. A transaction has the changes of whole log entries.
pub fn statements(event: Event, is_open: &mut bool) -> String {
    let was_open = std::mem::replace(is_open, !event.is_progress());
    let begin = if was_open { "" } else { "begin;\n" };
    let (_, position) = Epoch::split(&event.id);
    let Some((index, seq)) = position.split_once('.') else {
        return format!(
            "{begin}update quorate_feed set position = {};\ncommit;\n",
            literal(position)
        );
    };
    let fact = Fact {
        time: event.time,
        author: event.author,
        changes: event.changes,
        unknown: event.unknown,
    };
    let row = json!(Row {
        log_index: index,
        seq,
        event: event.name,
        data: event.data,
        fact,
    });
    // Unlike a list of values, this also fits a table that lacks the last column.
    format!(
        "{begin}insert into quorate_events select * from jsonb_populate_record(null::quorate_events, {}) \
         on conflict (log_index, seq) :on_conflict;\n",
        literal(&without_nul(row).to_string())
    )
}

/// A row of `quorate_events`.
#[derive(Serialize)]
struct Row<'a> {
    log_index: &'a str,
    seq: &'a str,
    event: String,
    data: Value,
    fact: Fact,
}

#[derive(Serialize)]
struct Fact {
    time: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    author: Option<String>,
    changes: Value,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    unknown: Vec<String>,
}

fn literal(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}

/// Replaces the character U+0000, which metadata can contain and PostgreSQL cannot store.
fn without_nul(value: Value) -> Value {
    let clean = |text: String| text.replace('\0', "\u{fffd}");
    match value {
        Value::String(text) => clean(text).into(),
        Value::Array(items) => items.into_iter().map(without_nul).collect(),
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
