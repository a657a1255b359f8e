//! More work than the cluster can carry: requests beyond the limit are refused at once and for certain, everything else goes on.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::{self, ScopedJoinHandle};
use std::time::{Duration, Instant};

use quorate_test_support::cluster::{Cluster, PATIENCE};
use quorate_test_support::http::{Connection, Response, request};
use quorate_test_support::wait::wait_for;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpSocket, TcpStream};
use tokio::runtime::Builder;
use tokio::task::JoinSet;

use crate::Ending;

/// Clients that write without a pause, far more than the queue takes.
const WRITERS: usize = 150;
/// Bytes of a value: large enough for a write to be refused before its body is read.
const VALUE: usize = 20 << 10;
/// What overload may cost a node, in bytes, on a machine whose disk or processors are behind: four memory tables each of 64 MiB
/// for the journal and of 32 MiB for keys, the caches below and the bodies of all writers, and as much again that the
/// allocator keeps for reuse.
const MEMORY_MAX: u64 = (2 * (4 * (64 + 32) + 32 + 16 + 16)) << 20;

/// Writes of the load. A node that kept their bodies would exceed [`MEMORY_MAX`].
const WRITES: u64 = MEMORY_MAX / VALUE as u64;

/// A queue that is soon full, and a lease that overload alone could break: not the disk of a machine
/// that runs many tests.
const FLAGS: &[&str] = &[
    "--heartbeat=500ms",
    "--election-min=6s",
    "--election-max=12s",
    "--timeout-default=60s",
    "--queue-commands-max=32",
    "--queue-bytes-max=1MiB",
];

/// Each test here takes all processors. Without optimization, two at once would overload the machine instead of the node.
static ONE_SIEGE: parking_lot::Mutex<()> = parking_lot::Mutex::new(());

#[derive(Default)]
struct Count {
    done: AtomicU64,
    refused: AtomicU64,
}

fn check_refusal(answer: &Response) {
    assert_eq!(answer.status, 429, "{}", answer.text());
    assert_eq!(answer.field("code"), "overloaded", "{}", answer.text());
    assert_eq!(answer.field("outcome"), "not_applied");
    let after = answer.header("retry-after").expect("when to try again");
    assert!(after.parse::<u32>().is_ok_and(|seconds| seconds > 0));
}

fn write_on(addr: SocketAddr, writer: usize, stop: &AtomicBool, count: &Count) {
    let mut connection = Connection::open(addr).expect("a connection");
    let value = vec![b'a'; VALUE];
    let path = format!("/v1/kv/writer{writer}");
    while !stop.load(Ordering::Relaxed) {
        let answer = connection.request("PUT", &path, &value).expect("an answer");
        match answer.status {
            200 | 201 => count.done.fetch_add(1, Ordering::Relaxed),
            _ => {
                check_refusal(&answer);
                count.refused.fetch_add(1, Ordering::Relaxed)
            }
        };
    }
}

fn term(cluster: &Cluster, id: u64) -> String {
    let answer = cluster.ask(id, "GET", "/livez", "").expect("an answer");
    answer.header("quorate-term").expect("a term").to_owned()
}

#[test]
fn too_much_is_refused_at_once_and_nothing_else_suffers() {
    let _alone = ONE_SIEGE.lock();
    let mut cluster = Cluster::formed_with(3, FLAGS);
    let leader = cluster.wait_leader(&[1, 2, 3]);
    let term_before = term(&cluster, leader);
    let memory_before: Vec<u64> = [1, 2, 3].map(|id| cluster.memory(id)).into();
    let (stop, count) = (AtomicBool::new(false), Count::default());
    let mut probes = 0;
    thread::scope(|scope| {
        let (addrs, began, mut writers) = (cluster.addrs(), Instant::now(), Vec::new());
        for writer in 0..WRITERS {
            // Most ask the leader, some a node that passes the request on.
            let addr = match writer % 10 {
                0 => addrs[writer / 10 % 3],
                _ => cluster.addr(leader),
            };
            let (stop, count) = (&stop, &count);
            writers.push(scope.spawn(move || write_on(addr, writer, stop, count)));
        }
        let _ending = Ending(&stop);
        loop {
            for id in [1, 2, 3] {
                for (path, fine) in [
                    ("/livez", &[200][..]),
                    ("/readyz", &[200]),
                    ("/v1/kv/writer0?consistency=follower", &[200, 404]),
                    ("/v1/kv/writer0?consistency=leader", &[200, 404]),
                ] {
                    let answer = cluster.ask(id, "GET", path, "").expect("an answer");
                    let status = answer.status;
                    assert!(fine.contains(&status), "{path} of {id}: {}", answer.text());
                    probes += 1;
                }
            }
            let [done, refused] =
                [&count.done, &count.refused].map(|count| count.load(Ordering::Relaxed));
            let has_failed = writers.iter().any(ScopedJoinHandle::is_finished);
            if has_failed || (done + refused >= WRITES && done > 100 && probes > 20) {
                break;
            }
            // So many writes need longer than a single event.
            assert!(
                began.elapsed() < PATIENCE * 4,
                "{done} done, {refused} refused"
            );
        }
    });
    let refused = count.refused.into_inner();
    assert!(refused > 100, "{refused} writes were refused");
    assert_eq!(term(&cluster, leader), term_before, "there was an election");
    for (id, before) in [1, 2, 3].into_iter().zip(memory_before) {
        let grown = cluster.memory(id).saturating_sub(before);
        assert!(grown < MEMORY_MAX, "node {id} grew by {grown} bytes");
    }
    let after = cluster.ask(leader, "PUT", "/v1/kv/after", "1");
    assert_eq!(after.expect("an answer").status, 201);
}

/// Clients of a flood: more than twice as many as a listener takes.
const FLOOD: usize = 9000;
/// Writes of each of them.
const FLOOD_WRITES: usize = 4;

/// Sends one write on `stream`, and returns the head of the response.
async fn put(stream: &mut TcpStream, key: &str) -> std::io::Result<String> {
    let request =
        format!("PUT /v1/kv/{key} HTTP/1.1\r\nhost: 127.0.0.1\r\ncontent-length: 1\r\n\r\nx");
    stream.write_all(request.as_bytes()).await?;
    let mut response = Vec::new();
    // Each response has a JSON object.
    while !response.trim_ascii_end().ends_with(b"}") {
        if stream.read_buf(&mut response).await? == 0 {
            return Err(std::io::ErrorKind::UnexpectedEof.into());
        }
    }
    Ok(String::from_utf8_lossy(&response).to_lowercase())
}

/// Writes without a pause, and returns the keys whose outcome is unknown, each with what came instead.
async fn flood_client(number: usize, to: SocketAddr) -> Vec<(String, String)> {
    let (mut unknown, mut open) = (Vec::new(), None);
    for write in 0..FLOOD_WRITES {
        let mut stream = match open.take() {
            Some(stream) => stream,
            None => match connect(number / 3, to).await {
                Ok(stream) => stream,
                Err(_) => continue,
            },
        };
        let key = format!("flood-{number}-{write}");
        match put(&mut stream, &key).await {
            Ok(response)
                if response.starts_with("http/1.1 201") || response.contains("not_applied") =>
            {
                open = (!response.contains("connection: close")).then_some(stream);
            }
            other => unknown.push((key, format!("{other:?}"))),
        }
    }
    unknown
}

#[test]
fn a_flood_leaves_no_lost_write_unknown_and_keeps_the_leader() {
    let _alone = ONE_SIEGE.lock();
    quorate::program::raise_open_files(12_000).expect("so many files may be open");
    // A write that misses its deadline on a slow machine is rightly unknown.
    let cluster = Cluster::formed_with(3, &["--timeout-default=1m"]);
    let leader = cluster.wait_leader(&[1, 2, 3]);
    let (term_before, addrs) = (term(&cluster, leader), cluster.addrs());
    let runtime = Builder::new_current_thread().enable_all().build().unwrap();
    let unknown = runtime.block_on(async {
        let clients = (0..FLOOD).map(|number| flood_client(number, addrs[number % 3]));
        JoinSet::from_iter(clients).join_all().await.concat()
    });
    assert_eq!(term(&cluster, leader), term_before, "there was an election");
    for (key, response) in unknown {
        let stored = cluster.ask(leader, "GET", &format!("/v1/kv/{key}"), "");
        assert_eq!(stored.expect("a response").status, 200, "{key}: {response}");
    }
    let metrics = cluster.ask(leader, "GET", "/metrics", "").unwrap().text();
    let mut refusals = metrics
        .lines()
        .filter(|line| line.starts_with("quorate_overload_rejections_total"));
    assert!(
        refusals.any(|line| !line.ends_with(" 0")),
        "the flood has met no limit"
    );
}

// A crowd of slow connections: it fills its own places and no others, and the memory it takes is bounded.

/// Slow connections, from so many addresses.
const CROWD: usize = 10_000;
const ADDRESSES: usize = 10;
/// The shortest time of a round of dribbling, and the smallest number of rounds.
const ROUND: Duration = Duration::from_millis(500);
const ROUNDS: usize = 16;
/// The memory of the crowd in bytes: 4096 connections with their buffers, and the ordinary memory of a busy node.
const CROWD_MEMORY_MAX: u64 = 300 << 20;

/// Opens a connection from one of [`ADDRESSES`].
async fn connect(place: usize, to: SocketAddr) -> std::io::Result<TcpStream> {
    let socket = TcpSocket::new_v4()?;
    let from = u8::try_from(1 + place % ADDRESSES).expect("few addresses");
    socket.bind(([127, 0, 1, from], 0).into())?;
    socket.connect(to).await
}

/// A connection with a request begun: half of them a head that does not end, half a body.
async fn join(place: usize, to: SocketAddr) -> std::io::Result<TcpStream> {
    let mut stream = connect(place, to).await?;
    let begun: &[u8] = match place % 2 {
        0 => b"GET /v1/kv/x HTTP/1.1\r\nhost: x\r\nx-slow: ",
        _ => b"PUT /v1/kv/x HTTP/1.1\r\nhost: x\r\ncontent-length: 100000\r\n\r\n",
    };
    stream.write_all(begun).await?;
    Ok(stream)
}

/// Opens the connections and sends one byte per round on each. Replaces closed connections, and counts them in `cut`.
async fn besiege(to: SocketAddr, stop: &AtomicBool, cut: &AtomicU64) {
    let mut crowd: Vec<Option<TcpStream>> = Vec::new();
    crowd.resize_with(CROWD, || None);
    for _ in (0..).take_while(|round| *round < ROUNDS || !stop.load(Ordering::Relaxed)) {
        let round = Instant::now();
        for (place, member) in crowd.iter_mut().enumerate() {
            if let Some(stream) = member
                && stream.try_write(b"a").is_err()
            {
                cut.fetch_add(1, Ordering::Relaxed);
                *member = None;
            }
            if member.is_none() {
                *member = join(place, to).await.ok();
            }
        }
        tokio::time::sleep(ROUND.saturating_sub(round.elapsed())).await;
    }
}

#[test]
fn ten_thousand_slow_connections_keep_nobody_else_from_being_served() {
    let _alone = ONE_SIEGE.lock();
    quorate::program::raise_open_files(12_000).expect("so many files may be open");
    let flags = ["--head-timeout=3s", "--body-grace=3s"];
    let mut cluster = Cluster::formed_with(1, &flags);
    let addr = cluster.addr(1);
    let before = cluster.memory(1);
    let mut beside = Connection::open(addr).expect("a connection");
    let (stop, cut, came) = (AtomicBool::new(false), AtomicU64::new(0), AtomicU64::new(0));
    let (mut served, mut peak) = (0, 0);
    thread::scope(|scope| {
        let siege = scope.spawn(|| {
            let runtime = Builder::new_current_thread().enable_all().build();
            runtime
                .expect("a runtime")
                .block_on(besiege(addr, &stop, &cut));
        });
        // New clients get in, if not at once: places of slow clients are taken from them. They have their own thread, because the
        // node would close the earlier connection if it were idle during their wait.
        scope.spawn(|| {
            while !stop.load(Ordering::Relaxed) {
                if let Ok(answer) = request(addr, "GET", "/v1/kv?limit=1", b"") {
                    assert!([200, 429].contains(&answer.status), "{}", answer.text());
                    came.fetch_add(u64::from(answer.status == 200), Ordering::Relaxed);
                }
                thread::sleep(Duration::from_millis(5));
            }
        });
        let (_ending, began) = (Ending(&stop), Instant::now());
        while !siege.is_finished() {
            // Earlier clients are not disturbed: no request on this connection fails.
            let answer = beside
                .request("PUT", "/v1/kv/beside", b"1")
                .expect("an answer");
            assert!(answer.status < 300, "{}", answer.text());
            served += 1;
            peak = peak.max(cluster.memory(1));
            let [cut, came] = [&cut, &came].map(|count| count.load(Ordering::Relaxed));
            let is_enough = served > 20 && came > 5 && cut > 1000;
            assert!(
                is_enough || began.elapsed() < PATIENCE,
                "{served} requests were served beside, {came} newcomers got in, {cut} slow connections were cut off"
            );
            stop.store(is_enough, Ordering::Relaxed);
            thread::sleep(Duration::from_millis(5));
        }
    });
    let grown = peak.saturating_sub(before);
    assert!(grown < CROWD_MEMORY_MAX, "memory grew by {grown} bytes");
    // All places are free again.
    wait_for("a calm node", PATIENCE, || {
        let answer = request(addr, "GET", "/readyz", b"").ok()?;
        (answer.status == 200).then_some(())
    });
}
