//! The statements for psql that copy the feed into PostgreSQL.
//!
//! This process cannot read the database. It therefore describes its feed as a [`Source`], and PostgreSQL compares that with the copy.

use quorate_client::api::events::{EventBody, EventPage, FeedObject};
use quorate_client::events::Event;
use quorate_client::ledgers::Range;
use quorate_client::session::Session;
use quorate_client::{Ask, Client, Error};
use quorate_machine::position::parse_event_id;
use serde::Serialize;
use serde_json::{Value, json};

/// Makes psql stop at the first error, because a later transaction would store its position and so hide the gap.
pub const PREAMBLE: &str = "\\set ON_ERROR_STOP on\nset client_encoding = 'UTF8';\nset standard_conforming_strings = on;\n";

/// Makes psql fail too, because a shell without `pipefail` reports only its exit code.
pub const FAILURE: &str = "do $$ begin raise 'quorate feed has failed'; end $$;\n";

const SCHEMA: &str = include_str!("schema.sql");
const WARNINGS: &str = include_str!("warnings.sql");
const CHECK: &str = include_str!("check.sql");
const CLAIM: &str = include_str!("claim.sql");
const FACTS: &str = include_str!("facts.sql");

/// Maximum number of pages that the search for the last change reads. It runs at each start.
const PAGES_MAX: usize = 12;
/// Each part of the log that this search reads is so many times as long as the part before.
const WIDENING: u64 = 8;

/// Returns the statements that create the tables, or bring existing ones up to date.
pub fn schema() -> String {
    format!("begin;\n{SCHEMA}commit;\n{WARNINGS}")
}

/// The lineage and the filter that the positions of a feed belong to.
#[derive(Debug, Serialize)]
pub struct Source {
    #[serde(skip)]
    pub session: Session,
    cluster: String,
    epoch: u64,
    ledger: Option<String>,
    /// The log index at which the feed begins, unless it begins at a time.
    since: Option<u64>,
    /// A log index at which the cluster had two ledgers. It reveals the filter of a copy that has only a position.
    second_ledger_index: Option<u64>,
    /// It reveals the lineage of such a copy, because no two lineages have a change with the same position and time.
    last_change: LastChange,
}

/// The last change before the beginning of a feed.
#[derive(Debug, Serialize)]
#[serde(rename_all = "snake_case")]
enum LastChange {
    Found(Change),
    Absent,
    Unknown,
}

/// The parts of an event that `check.sql` compares.
#[derive(Debug, Serialize)]
struct Change {
    id: String,
    event: String,
    data: Created,
}

#[derive(Debug, Serialize)]
struct Created {
    created_at: String,
}

impl Change {
    fn of(event: EventBody) -> Option<Change> {
        let object: FeedObject = serde_json::from_str(event.data.get()).ok()?;
        Some(Change {
            id: event.id,
            event: event.event.into_owned(),
            data: Created {
                created_at: object.created_at().to_owned(),
            },
        })
    }
}

impl Source {
    /// Asks the cluster about the feed of `ledger` that begins after `since`.
    pub async fn read(
        client: &Client,
        ledger: Option<&str>,
        since: Option<&str>,
    ) -> Result<Source, Error> {
        let ledgers = client
            .all_ledgers()
            .page(&Range {
                limit: Some(1000),
                cursor: None,
            })
            .await?;
        let session = client
            .session()
            .ok_or_else(|| Error::Protocol("it has no session".to_owned()))?;
        let mut created: Vec<_> = ledgers
            .value
            .data
            .iter()
            .map(|ledger| ledger.created_index)
            .collect();
        created.sort_unstable();
        let since = since.and_then(log_index);
        let last_change = match since {
            Some(index) if index <= ledgers.index => last_change(client, ledger, index).await?,
            _ => LastChange::Unknown,
        };
        Ok(Source {
            session,
            cluster: format!("{:08x}", session.cluster),
            epoch: session.epoch,
            ledger: ledger.map(str::to_owned),
            since,
            second_ledger_index: created.get(1).copied(),
            last_change,
        })
    }

    /// Returns a statement that fails unless this feed continues the copy.
    pub fn check(&self) -> String {
        self.block(CHECK)
    }

    /// Returns the statements that store this source with the position, and prepare for [`statements`]. They add the columns
    /// that are missing.
    pub fn claim(&self) -> String {
        let claim = self.block(&format!(
            "begin\n\
             if not exists (select from pg_attribute where attrelid = 'quorate_events'::regclass and attname = 'fact')\n\
             or not (select to_jsonb(quorate_feed) ? 'cluster' from quorate_feed) then\n{SCHEMA}end if;\n\
             exception when insufficient_privilege then\n\
             raise warning 'the owner of the tables must run quorate feed --schema to bring them up to date: %', sqlerrm;\n\
             end;\n\
             if (select to_jsonb(quorate_feed) ? 'cluster' from quorate_feed) then\n{CLAIM}end if;\n"
        ));
        claim + FACTS
    }

    fn block(&self, body: &str) -> String {
        // Dollar signs in an argument must not end the block.
        let source = literal(&json!(self).to_string().replace('$', "\\u0024"));
        format!("do $$ declare source jsonb := {source};\nbegin\n{body}end $$;\n")
    }
}

/// Returns the log index in the id of an event.
fn log_index(id: &str) -> Option<u64> {
    Some(parse_event_id(id).ok()?.index)
}

/// Searches backwards for the last change up to the log index `end`. The feed itself can only be read forwards.
async fn last_change(
    client: &Client,
    ledger: Option<&str>,
    mut end: u64,
) -> Result<LastChange, Error> {
    let feed = Ask::read("/v1/feed", client.options().level).param("ledger", ledger);
    let unreadable = || Error::Protocol("it is not a page of the feed".to_owned());
    let (mut width, mut pages) = (1_u64, 0);
    while end > 0 {
        let start = end.saturating_sub(width);
        let (mut at, mut last) = (start, None);
        while at < end {
            if pages == PAGES_MAX {
                return Ok(LastChange::Unknown);
            }
            pages += 1;
            let answer = match client
                .ask(&feed.clone().param("since", Some(&at.to_string())))
                .await
            {
                Err(error) if error.code() == Some("history_archived") => {
                    return Ok(LastChange::Unknown);
                }
                answer => answer?,
            };
            let page: EventPage = serde_json::from_slice(&answer.body).map_err(|_| unreadable())?;
            at = log_index(&page.since).ok_or_else(unreadable)?;
            let is_early_enough =
                |event: &EventBody| log_index(&event.id).is_some_and(|index| index <= end);
            last = page.events.into_iter().rfind(is_early_enough).or(last);
        }
        if let Some(event) = last {
            return Ok(LastChange::Found(Change::of(event).ok_or_else(unreadable)?));
        }
        (end, width) = (start, width * WIDENING);
    }
    Ok(LastChange::Absent)
}

/// Returns the SQL for an event. `is_open` says whether a transaction is in progress. A transaction has the changes of whole log entries.
pub fn statements(event: Event, is_open: &mut bool) -> String {
    let was_open = std::mem::replace(is_open, !event.is_progress());
    let begin = if was_open { "" } else { "begin;\n" };
    let Some((index, seq)) = event.id.split_once('.') else {
        return format!(
            "{begin}update quorate_feed set position = {};\ncommit;\n",
            literal(&event.id)
        );
    };
    let fact = event.time.map(|time| Fact {
        time,
        author: event.author,
        changes: event.changes,
        unknown: event.unknown,
    });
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
    /// An older node sends none.
    #[serde(skip_serializing_if = "Option::is_none")]
    fact: Option<Fact>,
}

#[derive(Serialize)]
struct Fact {
    time: String,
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
