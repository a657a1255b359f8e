//! Clients that send batches of transfers, each until it is answered. What is in a batch follows from its name, so nothing needs
//! to be remembered but how many batches each client sent.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use quorate_test_support::http::{LazyConnection, Lost, Request, Response};
use quorate_test_support::random::Random;
use serde_json::{Value, json};

use super::Finding;
use crate::nodes::Nodes;
use crate::roster::Roster;
use crate::world::lock;
use crate::{api, finish, post};

/// The number of accounts. They have no limits, so no transfer is refused.
const ACCOUNTS: u64 = 16;
/// How long a client waits for an answer.
const PATIENCE: Duration = Duration::from_secs(8);
/// How long a client goes on with one batch, at most.
const TENACITY: Duration = Duration::from_secs(120);
/// Between two attempts when nothing was done.
const PAUSE: Duration = Duration::from_millis(20);
/// Share of answered batches that are sent again at once, in percent.
const RESENT: u64 = 5;
/// The percentage of batches that are preceded by a chain whose last transfer is invalid. No
/// transfer of that chain may be posted.
const DOOMED: u64 = 5;

/// A transfer: debit, credit, amount.
type Transfer = (u64, u64, u64);

/// State that all clients share.
pub(super) struct Load {
    roster: Arc<Roster>,
    seed: u64,
    /// Transfers in a batch.
    batch: u64,
    think_ms: u64,
    stop: AtomicBool,
    acked: AtomicU64,
    doubts: AtomicU64,
    resent: AtomicU64,
    doomed: AtomicU64,
    no_room: AtomicU64,
    findings: Mutex<Vec<Finding>>,
}

/// The counts of the clients, over all clusters of a run.
#[derive(Default)]
pub(super) struct Tally {
    /// Acknowledged transfers.
    pub(super) acked: u64,
    doubts: u64,
    resent: u64,
    doomed: u64,
    no_room: u64,
}

impl Tally {
    /// Returns a summary for the report of a run whose batches have `batch` transfers.
    pub(super) fn told(&self, batch: u64) -> Value {
        let Tally { acked, doubts, .. } = self;
        json!({
            "acknowledged": acked, "unknown_attempts": doubts, "batches_sent_again": self.resent, "no_room": self.no_room,
            "batch": batch, "doomed_chains": self.doomed,
            "told": format!("{acked} transfers acknowledged in batches of {batch}, after {doubts} attempts of unknown outcome"),
        })
    }
}

/// The header of a forwarded request. The receiver does not forward it again.
const FORWARDED: &str = "quorate-forwarded";

/// The meaning of an answer for a batch.
enum Said {
    /// All transfers exist, and this many are new.
    Posted(u64),
    /// The batch was not applied, for this reason.
    NotApplied(String),
    /// The outcome is unknown.
    Unknown,
    /// No correct node sends this response.
    Absurd(String),
}

/// A request, and its expected result.
struct Batch {
    request: Request,
    /// The whole batch must be refused.
    is_doomed: bool,
}

/// A batch that was answered.
#[derive(Default)]
struct Answered {
    /// Transfers that the last attempt posted.
    created: u64,
    /// An earlier attempt had an unknown outcome.
    was_doubted: bool,
    /// The last answer that nothing was applied.
    denied: Option<String>,
}

/// Opens the ledger and its accounts.
pub(super) fn open(nodes: &Nodes) -> anyhow::Result<()> {
    let ledger = json!({"id": api::BANK, "asset": "USD", "scale": 2});
    post(nodes, "/v1/ledgers", &ledger.to_string())?;
    let mut last = 0;
    for number in 0..ACCOUNTS {
        let account = json!({"id": format!("v{number}"), "ledger": api::BANK, "code": 1});
        last = post(nodes, "/v1/accounts", &account.to_string())?;
    }
    finish::wait_applied(nodes, last)
}

/// Starts the clients; each gives how many batches it sent.
pub(super) fn start(load: &Arc<Load>, clients: u64) -> Vec<JoinHandle<u64>> {
    let client = |number: u64| {
        let load = Arc::clone(load);
        thread::spawn(move || load.run(number))
    };
    (0..clients).map(client).collect()
}

/// Stops the clients, and returns the number of acknowledged batches of each.
pub(super) fn end(load: &Load, clients: Vec<JoinHandle<u64>>) -> Vec<u64> {
    load.stop.store(true, Ordering::Relaxed);
    let ended = clients.into_iter().map(JoinHandle::join);
    ended
        .map(|sent| {
            sent.unwrap_or_else(|_| {
                load.found("failure", "a client panicked");
                0
            })
        })
        .collect()
}

impl Load {
    /// A load on these nodes, past the network between them.
    pub(super) fn new(nodes: &Nodes, seed: u64, batch: u64, think_ms: u64) -> Load {
        Load {
            roster: nodes.roster(),
            seed,
            batch,
            think_ms,
            stop: AtomicBool::new(false),
            acked: AtomicU64::new(0),
            doubts: AtomicU64::new(0),
            resent: AtomicU64::new(0),
            doomed: AtomicU64::new(0),
            no_room: AtomicU64::new(0),
            findings: Mutex::default(),
        }
    }

    /// Transfers acknowledged so far.
    pub(super) fn acked(&self) -> u64 {
        self.acked.load(Ordering::Relaxed)
    }

    /// Returns how often a node reported a full disk.
    pub(super) fn no_room(&self) -> u64 {
        self.no_room.load(Ordering::Relaxed)
    }

    /// The findings of the clients.
    pub(super) fn findings(&self) -> Vec<Finding> {
        lock(&self.findings).clone()
    }

    fn found(&self, kind: &'static str, what: impl Into<String>) {
        lock(&self.findings).push(Finding::new(kind, what));
    }

    /// Adds the counts of these clients to `tally`.
    pub(super) fn add_to(&self, tally: &mut Tally) {
        tally.acked += self.acked();
        tally.doubts += self.doubts.load(Ordering::Relaxed);
        tally.resent += self.resent.load(Ordering::Relaxed);
        tally.doomed += self.doomed.load(Ordering::Relaxed);
        tally.no_room += self.no_room();
    }

    /// The transfers of a batch.
    fn transfers(&self, client: u64, number: u64) -> impl Iterator<Item = Transfer> {
        let mut random = Random::new(self.seed ^ (client << 48) ^ (number << 16));
        (0..self.batch).map(move |_| {
            let debit = random.below(ACCOUNTS);
            let credit = (debit + 1 + random.below(ACCOUNTS - 1)) % ACCOUNTS;
            (debit, credit, random.between(1, 1000))
        })
    }

    /// The debits and credits of all batches together, by account.
    pub(super) fn sums(&self, sent: &[u64]) -> BTreeMap<String, (u128, u128)> {
        let account = |number: u64| (format!("v{number}"), (0, 0));
        let mut sums: BTreeMap<String, (u128, u128)> = (0..ACCOUNTS).map(account).collect();
        let batches = (0..)
            .zip(sent)
            .flat_map(|(client, count)| (0..*count).map(move |n| (client, n)));
        for (debit, credit, amount) in batches.flat_map(|(client, n)| self.transfers(client, n)) {
            let amount = u128::from(amount);
            sums.entry(format!("v{debit}")).or_default().0 += amount;
            sums.entry(format!("v{credit}")).or_default().1 += amount;
        }
        sums
    }

    /// Returns a batch of a client. A doomed batch has the same transfers with other ids in one
    /// chain, and its last transfer debits and credits the same account.
    fn request(&self, client: u64, number: u64, is_doomed: bool) -> Batch {
        let mut body = String::from("{\"transfers\":[");
        for ((debit, credit, amount), at) in self.transfers(client, number).zip(0..) {
            let comma = if at > 0 { "," } else { "" };
            let is_last = at + 1 == self.batch;
            let name = if is_doomed { "doomed-" } else { "" };
            let credit = if is_doomed && is_last { debit } else { credit };
            let linked = is_doomed && !is_last;
            // Writing to a text does not fail.
            let _ = write!(
                body,
                "{comma}{{\"id\":\"{name}{client}-{number}-{at}\",\"debit_account\":\"v{debit}\",\
                 \"credit_account\":\"v{credit}\",\"amount_minor\":\"{amount}\",\"code\":1,\"linked\":{linked}}}"
            );
        }
        body.push_str("]}");
        let request = Request {
            method: "POST",
            path: "/v1/transfers/batch?timeout=5s&on_refusal=result".to_owned(),
            body,
            headers: if is_direct(client) {
                vec![(FORWARDED, "1".to_owned())]
            } else {
                Vec::new()
            },
        };
        Batch { request, is_doomed }
    }

    fn run(&self, client: u64) -> u64 {
        let mut random = Random::new(self.seed.wrapping_add(client + 1));
        let mut connections = Connections::default();
        let mut number = 0;
        while !self.stop.load(Ordering::Relaxed) {
            if random.percent(DOOMED) {
                self.doomed.fetch_add(1, Ordering::Relaxed);
                let doomed = self.request(client, number, true);
                if self
                    .insist(&doomed, &mut connections, &mut random)
                    .is_none()
                {
                    let what = format!("doomed batch {client}-{number} was not answered");
                    self.found("failure", what);
                }
            }
            let request = self.request(client, number, false);
            let Some(Answered {
                created,
                was_doubted,
                denied,
            }) = self.insist(&request, &mut connections, &mut random)
            else {
                self.found(
                    "failure",
                    format!("batch {client}-{number} was not answered within {TENACITY:?}"),
                );
                break;
            };
            // The ids are new. But a forwarding node retries at the next leader, where all of them
            // may exist already.
            let was_forwarded = !is_direct(client) && created == 0;
            if created < self.batch && !was_doubted && !was_forwarded {
                let before = self.batch - created;
                self.found(
                    "doubled",
                    format!(
                        "{before} transfers of the new batch {client}-{number} existed; what was said before: {denied:?}"
                    ),
                );
            }
            self.acked.fetch_add(self.batch, Ordering::Relaxed);
            number += 1;
            thread::sleep(Duration::from_millis(random.below(2 * self.think_ms + 1)));
            if random.percent(RESENT) {
                self.resent.fetch_add(1, Ordering::Relaxed);
                self.again(
                    &request,
                    &format!("{client}-{}", number - 1),
                    &mut connections,
                    &mut random,
                );
            }
        }
        number
    }

    /// Sends a batch until it is answered.
    fn insist(
        &self,
        request: &Batch,
        connections: &mut Connections,
        random: &mut Random,
    ) -> Option<Answered> {
        let start = Instant::now();
        let mut answered = Answered::default();
        while start.elapsed() < TENACITY {
            match self.attempt(request, connections, random) {
                Said::Posted(created) => {
                    answered.created = created;
                    return Some(answered);
                }
                Said::NotApplied(why) => {
                    answered.denied = Some(why);
                    thread::sleep(PAUSE);
                }
                Said::Unknown => {
                    answered.was_doubted = true;
                    self.doubts.fetch_add(1, Ordering::Relaxed);
                }
                Said::Absurd(what) => {
                    self.found("books", what);
                    answered.created = self.batch;
                    return Some(answered);
                }
            }
        }
        None
    }

    /// Sends a batch that was acknowledged once more: all of it must be there.
    fn again(
        &self,
        request: &Batch,
        name: &str,
        connections: &mut Connections,
        random: &mut Random,
    ) {
        match self.insist(request, connections, random) {
            Some(Answered { created: 0, .. }) => {}
            // If an attempt with an unknown outcome has posted the batch again, it was lost as
            // well.
            Some(Answered { created, .. }) => self.found(
                "lost",
                format!("{created} transfers of batch {name} were acknowledged, and were posted anew when sent again"),
            ),
            None => self.found("failure", format!("batch {name}, sent again, was not answered")),
        }
    }

    /// Sends every batch of a client once more, until something is found wrong. If the nodes have ended, each further batch would
    /// wait for [`TENACITY`].
    pub(super) fn all_again(&self, client: u64, sent: u64) {
        let mut random = Random::new(self.seed);
        let mut connections = Connections::default();
        for number in (0..sent).take_while(|_| self.findings().is_empty()) {
            let request = self.request(client, number, false);
            self.again(
                &request,
                &format!("{client}-{number}"),
                &mut connections,
                &mut random,
            );
        }
    }

    fn attempt(&self, request: &Batch, connections: &mut Connections, random: &mut Random) -> Said {
        let (_, addr) = *random.pick(&self.roster.present());
        let connection = connections.0.entry(addr).or_default();
        match connection.ask(addr, &request.request, PATIENCE) {
            Ok(response) => {
                let no_room = u64::from(response.status == 507);
                self.no_room.fetch_add(no_room, Ordering::Relaxed);
                said(&response, self.batch, request.is_doomed)
            }
            Err(Lost::NotSent(why)) => Said::NotApplied(why),
            Err(Lost::Unknown(_)) => Said::Unknown,
        }
    }
}

/// Returns true for every second client, whose requests must not be forwarded.
fn is_direct(client: u64) -> bool {
    client % 2 == 1
}

/// A connection to each node.
#[derive(Default)]
pub(super) struct Connections(BTreeMap<SocketAddr, LazyConnection>);

fn said(response: &Response, batch: u64, is_doomed: bool) -> Said {
    let summary = &response.json()["summary"];
    let count = |name: &str| summary[name].as_u64().unwrap_or(0);
    match response.status {
        200 if !is_doomed && count("created") + count("exists") == batch => {
            Said::Posted(count("created"))
        }
        207 if is_doomed && count("refused") == batch => Said::Posted(0),
        408 | 429 | 500..=599 => match response.field("outcome").as_str() {
            "not_applied" => {
                let text: String = response.text().chars().take(300).collect();
                Said::NotApplied(format!("{} {text}", response.status))
            }
            _ => Said::Unknown,
        },
        status => {
            let text: String = response.text().chars().take(300).collect();
            Said::Absurd(format!("a batch of {batch} was answered {status} {text}"))
        }
    }
}
