//! 1,000 watches on 10 connections. Two of them follow all keys, and each other one follows one key.
//!
//! Versions of a key and revisions of the store have no gaps, so each watch can tell whether it has missed or repeated a change.

use std::cell::RefCell;
use std::collections::HashMap;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use etcd_client::{Client, GetOptions, WatchOptions, WatchResponse};
use futures_util::future::join_all;
use tokio::time::{Instant, sleep};

use crate::{RETRY, puts};

const CONNECTIONS: u32 = 10;
const WATCHES_EACH: u32 = 100;
const RATE: u32 = 2000;
const PREFIX: &str = "watched/";
/// Time for the watches to begin, and to get their last events.
const PATIENCE: Duration = Duration::from_secs(60);

struct Watch {
    /// The key, or `None` for all keys.
    key: Option<String>,
    revision: i64,
    version: i64,
}

#[derive(Default)]
struct Seen {
    watches: Vec<Watch>,
    created: usize,
    /// The revision of each event, and the time of its arrival.
    events: Vec<(i64, Instant)>,
    wrong: u64,
    resumed: u64,
}

fn key(number: u32) -> String {
    format!("{PREFIX}{:04}", number % (CONNECTIONS * WATCHES_EACH))
}

/// Writes for `length`. The reader of the first connection stops for `stall`. No other client may write meanwhile.
pub async fn run(endpoints: &[&str], length: Duration, stall: Duration) -> Result<()> {
    let mut clients = puts::connect(endpoints).await?;
    let (revision, versions) = versions(&mut clients[0]).await?;
    let watch = |number| Watch {
        key: (![0, WATCHES_EACH].contains(&number)).then(|| key(number)),
        revision,
        version: versions.get(&key(number)).copied().unwrap_or(0),
    };
    let seen = RefCell::new(Seen {
        watches: (0..CONNECTIONS * WATCHES_EACH).map(watch).collect(),
        ..Seen::default()
    });
    let read = async |connection: u32| {
        let mut stall = Some(stall).filter(|_| connection == 0);
        for endpoint in endpoints.iter().cycle().skip(connection as usize) {
            // A killed node ends the stream with an error, and the watches resume on the next node.
            let _ = follow(endpoint, connection * WATCHES_EACH, &mut stall, &seen).await;
            seen.borrow_mut().resumed += 1;
            sleep(RETRY).await;
        }
    };
    tokio::select! {
        _ = join_all((0..CONNECTIONS).map(read)) => unreachable!("readers do not end"),
        written = write(&mut clients, length, &seen) => written,
    }
}

/// Returns the present revision, and the version of each key.
async fn versions(client: &mut Client) -> Result<(i64, HashMap<String, i64>)> {
    let found = client.get(PREFIX, Some(GetOptions::new().with_prefix()));
    let found = found.await?;
    let rows = found.kvs().iter();
    let versions = rows.map(|row| Ok((row.key_str()?.to_owned(), row.version())));
    let revision = found.header().context("no header")?.revision();
    Ok((revision, versions.collect::<Result<_>>()?))
}

async fn follow(
    endpoint: &str,
    first: u32,
    stall: &mut Option<Duration>,
    seen: &RefCell<Seen>,
) -> Result<()> {
    let request = |number: u32| {
        let watch = &seen.borrow().watches[number as usize];
        let options = WatchOptions::new()
            .with_start_revision(watch.revision + 1)
            .with_watch_id(i64::from(number) + 1);
        match &watch.key {
            Some(key) => (key.clone(), Some(options)),
            None => (PREFIX.to_owned(), Some(options.with_prefix())),
        }
    };
    let mut client = Client::connect([endpoint], None).await?;
    let (key, options) = request(first);
    let mut stream = client.watch(key, options).await?;
    for (key, options) in (first + 1..first + WATCHES_EACH).map(request) {
        stream.watch(key, options).await?;
    }
    while let Some(message) = stream.message().await? {
        seen.borrow_mut().take(&message);
        if let Some(stall) = stall.take_if(|_| !message.events().is_empty()) {
            sleep(stall).await;
        }
    }
    Ok(())
}

impl Seen {
    fn take(&mut self, message: &WatchResponse) {
        self.created += usize::from(message.created());
        // The default retention of the journal is much longer than a run.
        self.wrong += u64::from(message.canceled());
        for row in message.events().iter().filter_map(|event| event.kv()) {
            let watch = &mut self.watches[message.watch_id() as usize - 1];
            let is_next = match &watch.key {
                Some(key) => row.key() == key.as_bytes() && row.version() == watch.version + 1,
                None => row.mod_revision() == watch.revision + 1,
            };
            self.wrong += u64::from(!is_next);
            (watch.revision, watch.version) = (row.mod_revision(), row.version());
            self.events.push((watch.revision, Instant::now()));
        }
    }
}

/// Returns whether `holds` has become true in time.
async fn wait_until(holds: impl Fn() -> bool) -> bool {
    let deadline = Instant::now() + PATIENCE;
    while !holds() && Instant::now() < deadline {
        sleep(RETRY).await;
    }
    holds()
}

async fn write(clients: &mut [Client], length: Duration, seen: &RefCell<Seen>) -> Result<()> {
    let count = seen.borrow().watches.len();
    let has_begun = wait_until(|| seen.borrow().created >= count).await;
    ensure!(has_begun, "the watches have not begun");
    let end = Instant::now() + length;
    let next = |number| (Instant::now() < end).then(|| key(number));
    let (puts, failed) = puts::send(clients, RATE, next).await;

    let (revision, versions) = versions(&mut clients[0]).await?;
    let is_behind = |watch: &&Watch| match &watch.key {
        Some(key) => watch.version < versions.get(key).copied().unwrap_or(0),
        None => watch.revision < revision,
    };
    let behind = || seen.borrow().watches.iter().filter(is_behind).count();
    wait_until(|| behind() == 0).await;

    let seen = seen.borrow();
    println!("puts_per_s {}", puts.len() as u64 / length.as_secs());
    println!("failed {failed}\nevents {}", seen.events.len());
    println!("wrong {}\nbehind {}", seen.wrong, behind());
    println!("resumed {}", seen.resumed);
    puts::print_times("put", puts.iter().map(|put| put.acknowledged - put.due));
    let acknowledged = puts.iter().map(|put| (put.revision, put.acknowledged));
    let acknowledged: HashMap<i64, Instant> = acknowledged.collect();
    let delay = |(revision, at): &(i64, Instant)| Some(*at - *acknowledged.get(revision)?);
    puts::print_times("event", seen.events.iter().filter_map(delay));
    Ok(())
}
