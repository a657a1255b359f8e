//! The client library against real nodes behind proxies that lose what passes, while leaders are killed and frozen: each
//! write has its effect once or not at all, and the client said which.

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use quorate_client::kv::{Condition, Put, Stored};
use quorate_client::transactions::{NewPosting, TransactionTerms};
use quorate_client::{Amount, Client, Error, Options, Written};
use quorate_test_support::cluster::{Cluster, PATIENCE};
use quorate_test_support::endpoint::{Endpoint, member};
use quorate_test_support::http::Connection;
use quorate_test_support::random;
use quorate_test_support::wait::wait_for;
use serde_json::Value;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::{Builder, Handle, Runtime};

use crate::write_until_done;

/// Logical writes, all workers together.
const WRITES: u64 = 10_000;
/// Callers at once.
const WORKERS: u64 = 16;
/// How many workers increment one counter.
const SHARE: u64 = 4;
/// One call in so many has hardly any time. No divisor of the period in which kinds of writes alternate, so that each kind
/// meets it.
const HASTY: u64 = 7;

/// The results that a worker was told.
#[derive(Debug, Default)]
struct Tally {
    calls: u64,
    retried: u64,
    replayed: u64,
    rejected: u64,
    unavailable: u64,
    unknown: u64,
    /// The amount of every posted transfer by id, according to the client.
    posted: BTreeMap<String, u128>,
    /// How often each counter was incremented.
    increments: BTreeMap<String, u64>,
    /// The highest index heard of.
    last_index: u64,
}

impl Tally {
    /// Adds the results of another worker.
    fn add(&mut self, other: Tally) {
        self.calls += other.calls;
        self.retried += other.retried;
        self.replayed += other.replayed;
        self.rejected += other.rejected;
        self.unavailable += other.unavailable;
        self.unknown += other.unknown;
        self.posted.extend(other.posted);
        self.last_index = self.last_index.max(other.last_index);
        for (counter, count) in other.increments {
            *self.increments.entry(counter).or_default() += count;
        }
    }
}

/// A caller of the library.
struct Worker {
    number: u64,
    patient: Client,
    hasty: Client,
    progress: Arc<AtomicU64>,
    tally: Tally,
}

impl Worker {
    /// Worker number `number`, which asks at `urls`.
    fn new(urls: &[String], number: u64, progress: Arc<AtomicU64>) -> Worker {
        let options = Options {
            timeout: PATIENCE,
            attempt: Duration::from_millis(400),
            pause_max: Duration::from_millis(200),
            ..Options::default()
        };
        let mut endpoints = urls.to_vec();
        endpoints.rotate_left(usize::try_from(number).expect("few") % urls.len());
        let patient = Client::new(&endpoints, options).expect("endpoints");
        let timeout = Duration::from_millis(60);
        let hasty = patient.with(Options { timeout, ..options });
        Worker {
            number,
            patient,
            hasty,
            progress,
            tally: Tally::default(),
        }
    }

    /// Makes its share of the writes.
    fn run(mut self) -> Tally {
        let runtime = Builder::new_current_thread()
            .enable_all()
            .build()
            .expect("a runtime");
        runtime.block_on(async {
            for sequence in 0..WRITES / WORKERS {
                match sequence % 10 {
                    0..7 => self.transfer(sequence).await,
                    _ => self.increment().await,
                }
                self.progress.fetch_add(1, Ordering::Relaxed);
            }
        });
        self.tally
    }

    /// Makes one logical write. An unknown outcome is resolved by sending the same again, as often as it takes.
    async fn settled<T>(
        &mut self,
        call: impl AsyncFn(&Client) -> Result<Written<T>, Error>,
    ) -> Result<Written<T>, Error> {
        self.tally.calls += 1;
        let first = match self.tally.calls % HASTY {
            0 => &self.hasty,
            _ => &self.patient,
        };
        let mut told = call(first).await;
        while let Err(Error::Unknown(_)) = told {
            self.tally.unknown += 1;
            told = call(&self.patient).await;
        }
        match &told {
            Ok(written) => {
                self.tally.retried += u64::from(written.attempts > 1);
                self.tally.replayed += u64::from(written.replayed);
                self.tally.last_index = self.tally.last_index.max(written.index);
            }
            Err(Error::Rejection(_)) => self.tally.rejected += 1,
            Err(Error::Unavailable(_)) => self.tally.unavailable += 1,
            Err(error) => panic!("{error}"),
        }
        told
    }

    /// Moves money. One transfer in ten is from an account without money.
    async fn transfer(&mut self, sequence: u64) {
        let poor = sequence.is_multiple_of(20);
        let id = format!("t-{}-{sequence}", self.number);
        let from = if poor { "poor" } else { "debit" };
        let amount = u128::from(1 + sequence % 7);
        let new = new_transfer(&id, from, amount);
        let told = self
            .settled(async |client: &Client| client.post(&new).await)
            .await;
        match told {
            Ok(written) => {
                assert!(!poor, "{id} was posted from nothing");
                assert_eq!(written.postings[0].minor_units, amount);
                self.tally.posted.insert(id, amount);
            }
            Err(Error::Rejection(why)) => {
                assert!(poor, "{id}: {why}");
                assert_eq!(why.problem.code, "exceeds_credits");
            }
            Err(_) => {}
        }
    }

    /// Increments a counter that others increment too, if it has not changed.
    async fn increment(&mut self) {
        let key = format!("counter-{}", self.number / SHARE);
        let read = self.patient.get(&key).await.expect("a read in time");
        let value = read.expect("it was made before").value;
        let count: u64 = std::str::from_utf8(&value.value)
            .expect("digits")
            .parse()
            .expect("digits");
        let put = Put::new(&key, (count + 1).to_string()).only_if(Condition::At(value.tag));
        let told: Result<Written<Stored>, Error> = self
            .settled(async |client: &Client| client.put(&put).await)
            .await;
        match told {
            Ok(_) => *self.tally.increments.entry(key).or_default() += 1,
            Err(Error::Rejection(why)) => assert_eq!(why.problem.code, "precondition_failed"),
            Err(_) => {}
        }
    }
}

/// A transfer to the account that everything is credited to.
fn new_transfer(id: &str, from: &str, amount: u128) -> TransactionTerms {
    let posting = NewPosting::transfer(from, "credit", Amount::minor_units(amount));
    TransactionTerms::new(id, posting.code(1))
}

/// How often a leader is killed or frozen.
const ROUNDS: u64 = 6;

/// Nodes behind proxies, and the threads those run on.
struct Lossy {
    cluster: Cluster,
    proxies: Vec<Proxy>,
    _runtime: Runtime,
}

impl Lossy {
    /// Three nodes that know each other, for clients and for forwarding, by their proxies only.
    fn start(seed: u64) -> Lossy {
        let runtime = Builder::new_multi_thread()
            .worker_threads(2)
            .enable_all()
            .build()
            .expect("threads");
        let cluster = Cluster::unformed(3);
        let mut members = Vec::new();
        let mut proxies = Vec::new();
        for (number, address) in (0..).zip(cluster.addrs()) {
            let proxy = Proxy::start(runtime.handle(), address, seed + number);
            let id = number + 1;
            members.push(member(id, cluster.peer_addr(id), proxy.address));
            proxies.push(proxy);
        }
        // The node answers 503 while it starts.
        let formed = wait_for("a node that has started", PATIENCE, || {
            let answer = Endpoint::new(cluster.addr(1)).init(&members);
            answer.ok().filter(|answer| answer.status != 503)
        });
        assert_eq!(formed.status, 201, "{}", formed.text());
        cluster.wait_all_ready();
        Lossy {
            cluster,
            proxies,
            _runtime: runtime,
        }
    }

    fn urls(&self) -> Vec<String> {
        let url = |proxy: &Proxy| format!("http://{}", proxy.address);
        self.proxies.iter().map(url).collect()
    }

    fn set_faulty(&self, faulty: bool) {
        for proxy in &self.proxies {
            proxy.set_faulty(faulty);
        }
    }

    fn faults(&self) -> u64 {
        self.proxies.iter().map(Proxy::faults).sum()
    }
}

/// A ledger with the accounts, and the counters at nought.
fn prepare(cluster: &Cluster) {
    let done = |method: &str, path: &str, body: &str| {
        let answer = cluster.ask(1, method, path, body).expect("an answer");
        assert_eq!(answer.status, 201, "{}", answer.text());
    };
    done(
        "POST",
        "/v1/ledgers",
        r#"{"id":"usd","asset":"USD","scale":2}"#,
    );
    for id in ["debit", "credit"] {
        done(
            "POST",
            "/v1/accounts",
            &format!(r#"{{"id":"{id}","ledger":"usd"}}"#),
        );
    }
    let limits = r#"{"debits_must_not_exceed_credits":true}"#;
    let poor = format!(r#"{{"id":"poor","ledger":"usd","limits":{limits}}}"#);
    done("POST", "/v1/accounts", &poor);
    for counter in 0..WORKERS / SHARE {
        done("PUT", &format!("/v1/kv/counter-{counter}"), "0");
    }
}

/// Kills and freezes leaders in turn, each after some more writes.
fn disturb(cluster: &mut Cluster, progress: &AtomicU64) {
    for round in 1..=ROUNDS {
        // So many writes need longer than a single event.
        wait_for("the writes to go on", PATIENCE * 4, || {
            let done = progress.load(Ordering::Relaxed);
            (done >= WRITES * round / (ROUNDS + 2)).then_some(())
        });
        let leader = cluster.wait_leader(&cluster.ids());
        let others: Vec<u64> = cluster
            .ids()
            .into_iter()
            .filter(|id| *id != leader)
            .collect();
        if round % 2 == 0 {
            cluster.pause(leader);
            cluster.wait_leader(&others);
            cluster.resume(leader);
        } else {
            cluster.kill(leader);
            cluster.wait_leader(&others);
            cluster.start(leader);
        }
        cluster.wait_all_ready();
    }
}

/// Sends transfers to a cluster without a majority. The client must report them as not applied.
fn ask_without_a_majority(lossy: &mut Lossy) {
    // The leader stays, because a follower would forward to the proxy of a dead leader.
    let alone = lossy.cluster.wait_leader(&lossy.cluster.ids());
    let others: Vec<u64> = lossy
        .cluster
        .ids()
        .into_iter()
        .filter(|id| *id != alone)
        .collect();
    for id in &others {
        lossy.cluster.kill(*id);
    }
    wait_for("the last node to know that it is alone", PATIENCE, || {
        let path = "/v1/kv/alone?timeout=1s";
        let answer = lossy.cluster.ask(alone, "PUT", path, "").ok()?;
        (answer.status == 503).then_some(())
    });
    let place = usize::try_from(alone - 1).expect("few nodes");
    let options = Options {
        timeout: Duration::from_millis(100),
        ..Options::default()
    };
    let client = Client::new(&lossy.urls()[place..=place], options).expect("an endpoint");
    let runtime = Builder::new_current_thread()
        .enable_all()
        .build()
        .expect("a runtime");
    runtime.block_on(async {
        let (began, mut refused) = (Instant::now(), 0);
        for sequence in 1.. {
            let id = format!("alone-{sequence}");
            match client.post(&new_transfer(&id, "debit", 1)).await {
                Err(Error::Unavailable(_)) => refused += 1,
                // A refusal that comes after the timeout leaves the outcome open.
                Err(late @ Error::Unknown(_)) if late.to_string().contains("in time") => {}
                other => panic!("{other:?}"),
            }
            if refused == 20 {
                break;
            }
            assert!(began.elapsed() < PATIENCE, "only {refused} of {sequence}");
        }
    });
    for id in others {
        lossy.cluster.start(id);
    }
    lossy.cluster.wait_all_ready();
}

/// Everything posted to an account, as one node has it.
fn posted(cluster: &Cluster, id: u64, account: &str) -> BTreeMap<String, u128> {
    let mut connection = Connection::open(cluster.addr(id)).expect("a connection");
    let mut found = BTreeMap::new();
    let mut cursor = String::new();
    loop {
        let path =
            format!("/v1/accounts/{account}/transfers?consistency=follower&limit=1000{cursor}");
        let answer = connection.request("GET", &path, b"").expect("an answer");
        assert_eq!(answer.status, 200, "{}", answer.text());
        let page = answer.json();
        for row in page["data"].as_array().expect("rows") {
            let text = |name: &str| row[name].as_str().expect("a text").to_owned();
            let amount = text("amount").parse().expect("digits");
            let before = found.insert(text("id"), amount);
            assert_eq!(before, None, "a transfer is listed once");
        }
        match &page["next_cursor"] {
            Value::String(next) => cursor = format!("&cursor={next}"),
            _ => return found,
        }
    }
}

/// Fails unless node `id` holds exactly the reported results, each once.
fn assert_as_told(cluster: &Cluster, id: u64, tally: &Tally) {
    let found = posted(cluster, id, "credit");
    let lost: Vec<_> = tally
        .posted
        .keys()
        .filter(|t| !found.contains_key(*t))
        .collect();
    assert!(
        lost.is_empty(),
        "node {id}: told as posted and not there: {lost:?}"
    );
    let made_up: Vec<_> = found
        .keys()
        .filter(|t| !tally.posted.contains_key(*t))
        .collect();
    assert!(
        made_up.is_empty(),
        "node {id}: there, and told as not applied: {made_up:?}"
    );
    assert_eq!(found, tally.posted);
    let sum: u128 = tally.posted.values().sum();
    let path = "/v1/accounts/credit?consistency=follower";
    let account = cluster.ask(id, "GET", path, "").expect("an answer").json();
    assert_eq!(
        account["balance"]["credits_posted"],
        sum.to_string(),
        "node {id}"
    );
    let keys = tally
        .increments
        .iter()
        .map(|(key, count)| (key, count + 1, count.to_string()));
    for (key, version, value) in keys {
        let answer = cluster.ask(id, "GET", &format!("/v1/kv/{key}?consistency=follower"), "");
        let answer = answer.expect("an answer");
        assert_eq!(
            answer.text(),
            value,
            "node {id}: {key} was not incremented as told"
        );
        assert_eq!(
            answer.header("kv-version"),
            Some(&*version.to_string()),
            "{key}"
        );
    }
}

#[test]
fn ten_thousand_writes_over_lossy_connections_have_their_effect_once_and_are_reported_truly() {
    let seed = u64::from(std::process::id());
    let begun = Instant::now();
    let mut lossy = Lossy::start(seed);
    prepare(&lossy.cluster);
    lossy.set_faulty(true);
    let progress = Arc::new(AtomicU64::new(0));
    let workers: Vec<_> = (0..WORKERS)
        .map(|number| {
            let worker = Worker::new(&lossy.urls(), number, Arc::clone(&progress));
            thread::spawn(move || worker.run())
        })
        .collect();
    disturb(&mut lossy.cluster, &progress);
    let mut tally = Tally::default();
    for worker in workers {
        tally.add(worker.join().expect("a worker was told the truth"));
    }
    lossy.set_faulty(false);
    ask_without_a_majority(&mut lossy);
    // After the last request that a proxy held back. The leader can still change after the restart of two nodes.
    let last = write_until_done(&lossy.cluster, "PUT", "/v1/kv/end", "");
    lossy
        .cluster
        .wait_applied(last.index().max(tally.last_index));
    eprintln!(
        "seed {seed}: {} calls in {:?}, {} faults; {} took more than one attempt, {} were replayed; {} rejected, \
         {} unavailable, {} unknown and resolved; {} transfers posted",
        tally.calls,
        begun.elapsed(),
        lossy.faults(),
        tally.retried,
        tally.replayed,
        tally.rejected,
        tally.unavailable,
        tally.unknown,
        tally.posted.len(),
    );
    for id in lossy.cluster.ids() {
        assert_as_told(&lossy.cluster, id, &tally);
    }
    assert!(tally.calls >= WRITES, "{}", tally.calls);
    let seen = [tally.retried, tally.replayed, tally.rejected, tally.unknown];
    assert!(
        seen.iter().all(|count| *count > 0),
        "every outcome was met: {seen:?}"
    );
}

// A TCP proxy in front of a node that loses what passes through it: requests, answers, halves of either; or keeps a request
// and hands it in long after its sender has given up.

/// The damage to one exchange.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fault {
    /// The connection ends before a byte of the request went on.
    CutBefore,
    /// It ends in the middle of the request.
    CutWithin,
    /// It ends once the request went on; nobody waits for the answer.
    CutAfter,
    /// The answer is read, and lost.
    DropAnswer,
    /// Half of the answer goes back, then a reset.
    HalfAnswer,
    /// The answer is read, and the connection stays open without a word.
    Silence,
    /// The answer comes late.
    Delay,
    /// The connection ends, and the request goes on a good while later.
    Late,
}

const FAULTS: [Fault; 8] = [
    Fault::CutBefore,
    Fault::CutWithin,
    Fault::CutAfter,
    Fault::DropAnswer,
    Fault::HalfAnswer,
    Fault::Silence,
    Fault::Delay,
    Fault::Late,
];

/// One in this many exchanges meets a fault.
const ONE_IN: u64 = 12;
/// The longest that a request or an answer is kept.
const LATE_MS_MAX: u64 = 700;

/// A proxy, for as long as the runtime that it was started on.
pub(crate) struct Proxy {
    /// Where it listens.
    pub(crate) address: SocketAddr,
    shared: Arc<Shared>,
}

struct Shared {
    node: SocketAddr,
    faulty: AtomicBool,
    seed: u64,
    /// How many random numbers were drawn. It does not matter which exchange gets which number.
    drawn: AtomicU64,
    faults: AtomicU64,
}

impl Proxy {
    /// Starts one in front of `node` on the threads of `runtime`; it loses nothing until told to.
    pub(crate) fn start(runtime: &Handle, node: SocketAddr, seed: u64) -> Proxy {
        let bound = runtime.block_on(TcpListener::bind("127.0.0.1:0"));
        let listener = bound.expect("a port");
        let address = listener.local_addr().expect("it is bound");
        let shared = Arc::new(Shared {
            node,
            faulty: AtomicBool::new(false),
            seed,
            drawn: AtomicU64::new(0),
            faults: AtomicU64::new(0),
        });
        let sharing = Arc::clone(&shared);
        runtime.spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                // However an exchange ends, both connections end with it.
                tokio::spawn(pass(stream, Arc::clone(&sharing)));
            }
        });
        Proxy { address, shared }
    }

    /// Loses things from now on, or no more.
    pub(crate) fn set_faulty(&self, faulty: bool) {
        self.shared.faulty.store(faulty, Ordering::Relaxed);
    }

    /// How many exchanges met a fault.
    pub(crate) fn faults(&self) -> u64 {
        self.shared.faults.load(Ordering::Relaxed)
    }
}

impl Shared {
    fn draw(&self) -> u64 {
        random::nth(self.seed, self.drawn.fetch_add(1, Ordering::Relaxed))
    }

    fn fault(&self) -> Option<Fault> {
        let drawn = self.draw();
        let unlucky = self.faulty.load(Ordering::Relaxed) && drawn.is_multiple_of(ONE_IN);
        unlucky.then(|| {
            self.faults.fetch_add(1, Ordering::Relaxed);
            let place = (drawn / ONE_IN) % FAULTS.len() as u64;
            FAULTS[usize::try_from(place).expect("few faults")]
        })
    }

    async fn late(&self) {
        tokio::time::sleep(Duration::from_millis(self.draw() % LATE_MS_MAX)).await;
    }
}

/// Passes exchanges on until one of the three ends it.
async fn pass(mut client: TcpStream, shared: Arc<Shared>) -> io::Result<()> {
    client.set_nodelay(true)?;
    let mut node: Option<TcpStream> = None;
    while let Some(request) = message(&mut client).await? {
        let fault = shared.fault();
        match fault {
            Some(Fault::CutBefore) => return Ok(()),
            Some(Fault::Late) => {
                drop(client);
                shared.late().await;
                exchange(&mut None, &shared, &request).await?;
                return Ok(());
            }
            _ => {}
        }
        if fault == Some(Fault::CutWithin) {
            let open = connected(&mut node, &shared).await?;
            open.write_all(&request[..request.len() / 2]).await?;
            return Ok(());
        }
        if fault == Some(Fault::CutAfter) {
            drop(client);
            exchange(&mut node, &shared, &request).await?;
            return Ok(());
        }
        let answer = exchange(&mut node, &shared, &request).await?;
        match fault {
            Some(Fault::DropAnswer) => return Ok(()),
            Some(Fault::HalfAnswer) => {
                client.write_all(&answer[..answer.len() / 2]).await?;
                return client.set_zero_linger();
            }
            Some(Fault::Silence) => {
                // Until the client has had enough.
                client.read_to_end(&mut Vec::new()).await?;
                return Ok(());
            }
            Some(Fault::Delay) => shared.late().await,
            _ => {}
        }
        client.write_all(&answer).await?;
    }
    Ok(())
}

async fn connected<'a>(
    node: &'a mut Option<TcpStream>,
    shared: &Shared,
) -> io::Result<&'a mut TcpStream> {
    if node.is_none() {
        let stream = TcpStream::connect(shared.node).await?;
        stream.set_nodelay(true)?;
        *node = Some(stream);
    }
    Ok(node.as_mut().expect("connected above"))
}

/// Hands a request to the node and waits for the answer.
async fn exchange(
    node: &mut Option<TcpStream>,
    shared: &Shared,
    request: &[u8],
) -> io::Result<Vec<u8>> {
    let open = connected(node, shared).await?;
    open.write_all(request).await?;
    let answer = message(open).await?;
    answer.ok_or_else(|| io::ErrorKind::UnexpectedEof.into())
}

/// One whole message with a length; nothing if the connection ended before its first byte.
async fn message(stream: &mut TcpStream) -> io::Result<Option<Vec<u8>>> {
    let mut bytes = Vec::new();
    loop {
        if let Some(head) = bytes.windows(4).position(|end| end == b"\r\n\r\n") {
            let head = head + 4;
            let rest = length(&bytes[..head]).saturating_sub(bytes.len() - head);
            let whole = bytes.len();
            bytes.resize(whole + rest, 0);
            stream.read_exact(&mut bytes[whole..]).await?;
            return Ok(Some(bytes));
        }
        if stream.read_buf(&mut bytes).await? == 0 {
            return match bytes.is_empty() {
                true => Ok(None),
                false => Err(io::ErrorKind::UnexpectedEof.into()),
            };
        }
    }
}

/// The length of the body that a head announces.
fn length(head: &[u8]) -> usize {
    let text = String::from_utf8_lossy(head).to_ascii_lowercase();
    let lines = text.lines().filter_map(|line| line.split_once(':'));
    let found = lines
        .into_iter()
        .find(|(name, _)| *name == "content-length");
    found
        .and_then(|(_, length)| length.trim().parse().ok())
        .unwrap_or(0)
}
