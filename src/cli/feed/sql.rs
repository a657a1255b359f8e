//! The statements for psql that copy the feed into PostgreSQL.
//!
//! This process cannot read the database. It therefore describes its feed as a [`Source`], and PostgreSQL compares that with the copy.

use quorate_client::api::events::EventBody;
use quorate_client::session::Session;
use quorate_client::{Client, Error};
use quorate_machine::position::Epoch;
use serde::Serialize;
use serde_json::json;
use serde_json::value::RawValue;

use super::old_data::{Clues, FACTS, WARNINGS, complete, guarded_claim, log_index};

/// Makes psql stop at the first error, because a later transaction would store its position and so hide the gap.
pub const PREAMBLE: &str = "\\set ON_ERROR_STOP on\nset client_encoding = 'UTF8';\nset standard_conforming_strings = on;\n";

/// Makes psql fail too, because a shell without `pipefail` reports only its exit code.
pub const FAILURE: &str = "do $$ begin raise 'quorate feed has failed'; end $$;\n";

/// `copy` is the cheapest way into PostgreSQL, but fails at a row that exists. The rows therefore pass through a temporary table. Each
/// transaction creates it if necessary, because a pool can give it another session than the one before it.
const BEFORE_ROWS: &str = "set local client_min_messages = warning;
create temporary table if not exists quorate_incoming (log_index bigint, seq bigint, event text, data jsonb, fact jsonb) on commit delete rows;
copy pg_temp.quorate_incoming from stdin;
";
const AFTER_ROWS: &str = "\\.
insert into quorate_events (:columns) select :columns from pg_temp.quorate_incoming on conflict (log_index, seq) :on_conflict;
";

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

    /// Returns the statements that store this source with the position, and prepare for each [`Portion`]. They add the columns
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

/// The events since the last position. They become one transaction, which thus has the changes of whole log entries.
#[derive(Debug, Default)]
pub struct Portion {
    /// In the text format of `copy`.
    rows: String,
}

impl Portion {
    /// Takes the next event. If that is a position, returns the transaction that stores it together with the events before it.
    pub fn add(&mut self, event: &EventBody) -> Option<String> {
        let (_, position) = Epoch::split(&event.id);
        let Some((index, seq)) = position.split_once('.') else {
            return Some(self.transaction(position));
        };
        let fact = Fact {
            time: event.time.as_deref(),
            author: event.author.as_deref(),
            changes: event.changes.as_deref(),
            unknown: &event.unknown,
        };
        let fact = serde_json::to_string(&fact).expect("its parts are JSON");
        for cell in [index, seq, &event.event, event.data.get()] {
            push_cell(&mut self.rows, cell);
            self.rows.push('\t');
        }
        push_cell(&mut self.rows, &fact);
        self.rows.push('\n');
        None
    }

    fn transaction(&mut self, position: &str) -> String {
        let (rows, position) = (std::mem::take(&mut self.rows), literal(position));
        let end = format!("update quorate_feed set position = {position};\ncommit;\n");
        if rows.is_empty() {
            return format!("begin;\n{end}");
        }
        format!("begin;\n{BEFORE_ROWS}{rows}{AFTER_ROWS}{end}")
    }
}

#[derive(Serialize)]
struct Fact<'a> {
    time: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    author: Option<&'a str>,
    changes: Option<&'a RawValue>,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    unknown: &'a [String],
}

fn literal(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}

/// Appends JSON, or a plain word, as a cell of `copy`. No text can then end its cell, its row or the data.
///
/// Replaces the character U+0000, which metadata can contain and PostgreSQL cannot store.
fn push_cell(rows: &mut String, mut text: &str) {
    let is_special = |byte| matches!(byte, b'\\' | b'\t' | b'\n' | b'\r');
    while let Some(place) = text.bytes().position(is_special) {
        rows.push_str(&text[..place]);
        let (written, len) = match &text.as_bytes()[place..] {
            // An escaped backslash is taken whole, because the text `u0000` can follow it.
            [b'\\', b'\\', ..] => (r"\\\\", 2),
            rest if rest.starts_with(br"\u0000") => ("\u{fffd}", 6),
            [b'\\', ..] => (r"\\", 1),
            // JSON has the others only as white space.
            _ => (" ", 1),
        };
        rows.push_str(written);
        text = &text[place + len..];
    }
    rows.push_str(text);
}
