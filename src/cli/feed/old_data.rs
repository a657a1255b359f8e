//! Continues the copies in PostgreSQL that older releases have filled. They are the data of users.
//!
//! | a copy that was filled by | lacks | handled by |
//! |---|---|---|
//! | 0.1.3 or earlier | the cluster, the epoch and the ledger of its position | `tables.sql`, `position.sql`, [`Clues`] |
//! | 0.1.5 or earlier | the dates of transfers | `warnings.sql` |
//! | 0.1.6 or earlier | the column `fact`, and the state of disputes | `tables.sql`, `facts.sql`, `warnings.sql`, `dispute.sql` |
//! | 0.1.7 or earlier | the normal sides and the adjustments in its views | [`guarded_claim`] |
//!
//! No folder of `tests/formats` has a copy. `tests/postgres/check.py` proves these rules with the tables of `released.sql` and
//! `released-views.sql`, and with the views of `released-0.1.7.sql`.

use quorate_client::api::events::{EventBody, EventPage, FeedObject};
use quorate_client::ledgers::Range;
use quorate_client::{Ask, Client, Error};
use quorate_machine::position::{Epoch, parse_event_id};
use serde::Serialize;

pub const WARNINGS: &str = include_str!("old_data/warnings.sql");
pub const FACTS: &str = include_str!("old_data/facts.sql");

/// The parts that belong inside other statements, by their file names.
const PARTS: [(&str, &str); 3] = [
    ("tables.sql", include_str!("old_data/tables.sql")),
    ("dispute.sql", include_str!("old_data/dispute.sql")),
    ("position.sql", include_str!("old_data/position.sql")),
];

/// Maximum number of pages that the search for the last change reads. It runs at each start.
const PAGES_MAX: usize = 12;
/// Each part of the log that this search reads is so many times as long as the part before.
const WIDENING: u64 = 8;

/// Replaces each line `-- include old_data/NAME` of `sql` by that part.
pub fn complete(sql: &str) -> String {
    PARTS.iter().fold(sql.to_owned(), |sql, (name, part)| {
        sql.replace(&format!("-- include old_data/{name}\n"), part)
    })
}

/// Returns statements that run `schema` if the tables or views lack columns, and then `claim`. A role that may not change the tables gets a
/// warning, and its feed goes on without these columns.
pub fn guarded_claim(schema: &str, claim: &str) -> String {
    format!(
        "begin\n\
         if not exists (select from pg_attribute where attrelid = 'quorate_events'::regclass and attname = 'fact')\n\
         or not (select to_jsonb(quorate_feed) ? 'cluster' from quorate_feed)\n\
         or (select not bool_or(attname = 'held_after') from pg_attribute where attrelid = to_regclass('quorate_postings'))\n\
         or (select not bool_or(attname = 'normal_side') from pg_attribute where attrelid = to_regclass('quorate_balances')) then\n{schema}end if;\n\
         exception when insufficient_privilege then\n\
         raise warning 'the owner of the tables must run quorate feed --schema to bring them up to date: %', sqlerrm;\n\
         end;\n\
         if (select to_jsonb(quorate_feed) ? 'cluster' from quorate_feed) then\n{claim}end if;\n"
    )
}

/// What `position.sql` compares with a copy that has only a position.
#[derive(Debug, Serialize)]
pub struct Clues {
    /// A log index at which the cluster had two ledgers. It reveals the filter of the copy.
    second_ledger_index: Option<u64>,
    /// It reveals the lineage of the copy, because no two lineages have a change with the same position and time.
    last_change: LastChange,
}

impl Clues {
    /// Asks the cluster about the feed of `ledger` that begins after the log index `since` of the present `epoch`.
    pub async fn read(
        client: &Client,
        ledger: Option<&str>,
        epoch: Epoch,
        since: Option<u64>,
    ) -> Result<Clues, Error> {
        let first = Range {
            limit: Some(1000),
            cursor: None,
        };
        let ledgers = client.all_ledgers().page(&first).await?;
        let mut created = Vec::from_iter(ledgers.data.iter().map(|ledger| ledger.created_index));
        created.sort_unstable();
        let last_change = match since {
            Some(index) if index <= ledgers.index => {
                last_change(client, ledger, epoch, index).await?
            }
            _ => LastChange::Unknown,
        };
        Ok(Clues {
            second_ledger_index: created.get(1).copied(),
            last_change,
        })
    }
}

/// The last change before the beginning of a feed.
#[derive(Debug, Serialize)]
#[serde(rename_all = "snake_case")]
enum LastChange {
    Found(Change),
    Absent,
    Unknown,
}

/// The parts of an event that `position.sql` compares.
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
            id: Epoch::split(&event.id).1.to_owned(),
            event: event.event.into_owned(),
            data: Created {
                created_at: object.created_at().to_owned(),
            },
        })
    }
}

/// Returns the log index in the id of an event.
pub fn log_index(id: &str) -> Option<u64> {
    Some(parse_event_id(Epoch::split(id).1).ok()?.index)
}

/// Searches backwards for the last change up to the log index `end`. The feed itself can only be read forwards.
async fn last_change(
    client: &Client,
    ledger: Option<&str>,
    epoch: Epoch,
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
                .ask(&feed.clone().param("since", Some(&format!("{epoch}{at}"))))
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
