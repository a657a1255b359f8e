//! Clients that send transfers, each until it is acknowledged, and remember the acknowledged ones.

use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use serde_json::json;

use super::http::{Connection, Response};
use super::wait::{PATIENCE, POLL_INTERVAL, wait_for};

/// Outcome of a write, by its answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// It is done: created now, or found done.
    Done,
    /// It certainly did not happen and never will.
    NotApplied,
    /// It may happen, may have happened, or never will.
    Unknown,
}

/// The acknowledged transfers of one or several clients.
#[derive(Debug, Default)]
pub struct Book {
    /// Amount by id of every transfer acknowledged.
    pub acked: BTreeMap<String, u64>,
    /// The highest index acknowledged.
    pub last_index: u64,
}

impl Book {
    fn add(&mut self, other: Book) {
        self.acked.extend(other.acked);
        self.last_index = self.last_index.max(other.last_index);
    }

    /// Minor units moved by everything acknowledged.
    pub fn moved(&self) -> u64 {
        self.acked.values().sum()
    }
}

/// Running clients.
pub struct Load {
    stop: Arc<AtomicBool>,
    acknowledged: Arc<AtomicU64>,
    clients: Vec<JoinHandle<Book>>,
}

impl Load {
    /// Starts `clients` clients, each moving money from `debit` to `credit` one transfer at a time over all `nodes`.
    pub fn start(nodes: &[SocketAddr], clients: usize) -> Load {
        let stop = Arc::new(AtomicBool::new(false));
        let acknowledged = Arc::new(AtomicU64::new(0));
        let clients = (0..clients)
            .map(|number| {
                let client = Client {
                    number,
                    nodes: nodes.to_vec(),
                    at: number % nodes.len(),
                    connection: None,
                    parked: VecDeque::new(),
                    acknowledged: Arc::clone(&acknowledged),
                    book: Book::default(),
                };
                let stop = Arc::clone(&stop);
                thread::spawn(move || client.run(&stop))
            })
            .collect();
        Load {
            stop,
            acknowledged,
            clients,
        }
    }

    /// Transfers acknowledged so far.
    pub fn acknowledged(&self) -> u64 {
        self.acknowledged.load(Ordering::Relaxed)
    }

    /// Waits for `more` acknowledged transfers.
    pub fn go_on(&self, more: u64) {
        let enough = self.acknowledged() + more;
        wait_for("transfers to go on", PATIENCE, || {
            (self.acknowledged() >= enough).then_some(())
        });
    }

    /// Lets every client finish its transfer, and returns all acknowledged ones.
    pub fn finish(self) -> Book {
        self.stop.store(true, Ordering::Relaxed);
        let mut book = Book::default();
        for client in self.clients {
            book.add(client.join().expect("a client does not panic"));
        }
        book
    }
}

/// A transfer on its way.
struct Transfer {
    id: String,
    amount: u64,
    begun: Instant,
}

impl Transfer {
    fn body(&self) -> String {
        json!({
            "id": self.id, "debit_account": "debit", "credit_account": "credit",
            "amount": crate::cents(self.amount), "code": 1,
        })
        .to_string()
    }
}

/// The result of one attempt.
enum Attempt {
    /// An answer, and the index it names if the transfer is done.
    Answered(Verdict, u64),
    /// No connection: nothing was sent.
    NotSent,
    /// The connection broke after something was sent, so the outcome is unknown.
    Broken,
}

/// Between two transfers of a client: the books stay short enough to be compared line by line on every node.
const PACE: Duration = Duration::from_millis(3);

struct Client {
    number: usize,
    nodes: Vec<SocketAddr>,
    at: usize,
    connection: Option<Connection>,
    /// In doubt, to be sent again.
    parked: VecDeque<Transfer>,
    acknowledged: Arc<AtomicU64>,
    book: Book,
}

impl Client {
    fn run(mut self, stop: &AtomicBool) -> Book {
        for sequence in 0_u64.. {
            if stop.load(Ordering::Relaxed) {
                break;
            }
            self.send(Transfer {
                id: format!("t-{}-{sequence}", self.number),
                amount: 1 + sequence % 7,
                begun: Instant::now(),
            });
            thread::sleep(PACE);
        }
        while let Some(transfer) = self.parked.pop_front() {
            self.send(transfer);
        }
        self.book
    }

    /// Sends a transfer until it is done, or puts it aside if its outcome is unknown. It is sent again after others, when another
    /// node may lead.
    fn send(&mut self, transfer: Transfer) {
        loop {
            let waited = transfer.begun.elapsed();
            assert!(
                waited < PATIENCE,
                "{} found no taker for {waited:?}",
                transfer.id
            );
            match self.attempt(&transfer) {
                Attempt::Answered(Verdict::Done, index) => return self.done(transfer, index),
                Attempt::Answered(Verdict::Unknown, _) | Attempt::Broken => {
                    self.parked.push_back(transfer);
                    self.try_another_node();
                    return;
                }
                Attempt::Answered(Verdict::NotApplied, _) | Attempt::NotSent => {
                    self.try_another_node();
                }
            }
        }
    }

    fn done(&mut self, transfer: Transfer, index: u64) {
        self.acknowledged.fetch_add(1, Ordering::Relaxed);
        self.book.acked.insert(transfer.id, transfer.amount);
        self.book.last_index = self.book.last_index.max(index);
        if let Some(parked) = self.parked.pop_front() {
            self.send(parked);
        }
    }

    /// Drops the connection, which may be broken, and moves to the next node.
    fn try_another_node(&mut self) {
        self.at = (self.at + 1) % self.nodes.len();
        self.connection = None;
        thread::sleep(POLL_INTERVAL);
    }

    /// Makes one attempt at the current node.
    fn attempt(&mut self, transfer: &Transfer) -> Attempt {
        let body = transfer.body();
        let Some(connection) = self.connect() else {
            return Attempt::NotSent;
        };
        match connection.request("POST", "/v1/transfers?timeout=3s", body.as_bytes()) {
            Ok(answer) => Attempt::Answered(verdict(&answer), done_index(&answer)),
            Err(_) => Attempt::Broken,
        }
    }

    fn connect(&mut self) -> Option<&mut Connection> {
        if self.connection.is_none() {
            self.connection = Connection::open(self.nodes[self.at]).ok();
        }
        self.connection.as_mut()
    }
}

fn done_index(answer: &Response) -> u64 {
    if answer.status < 300 {
        answer.index()
    } else {
        0
    }
}

/// The outcome of a write, by its answer. A refusal by the ledger's rules would be a bug of the test.
pub fn verdict(answer: &Response) -> Verdict {
    match (answer.status, answer.field("outcome").as_str()) {
        (200 | 201, _) => Verdict::Done,
        (429 | 500..=599, "not_applied") => Verdict::NotApplied,
        (500..=599, _) => Verdict::Unknown,
        (status, _) => panic!("unexpected answer {status}: {}", answer.text()),
    }
}
