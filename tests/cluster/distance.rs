//! Nodes that are far apart, so that messages take long.

use std::io;
use std::net::SocketAddr;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::thread;
use std::time::Duration;

use quorate_test_support::cluster::{Cluster, PATIENCE, SMALL, metric, said};
use quorate_test_support::http::{Connection, request};
use quorate_test_support::wait::wait_for;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::{Handle, Runtime};
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, sleep_until};

use crate::join::node;
use crate::write_until_done;

/// Time from one node to another.
const LATENCY: Duration = Duration::from_millis(300);

/// Timeouts for nodes that are far apart.
pub(crate) const FLAGS: &[&str] = &[
    "--heartbeat",
    "1200ms",
    "--election-min",
    "3s",
    "--election-max",
    "5s",
];

/// The number and the size of the values: together several times the size of the log.
const VALUES: usize = 16;
const VALUE: usize = 900 << 10;

/// Bytes that are read at once.
const PIECE: usize = 64 << 10;

/// Times for nodes that are close to each other. They are longer than the defaults, because the machine may be busy.
const CLOSE: &[&str] = &[
    "--heartbeat",
    "100ms",
    "--election-min",
    "1s",
    "--election-max",
    "2s",
];

/// Starts a proxy to `node` and returns the address of the proxy. The proxy delays all bytes by [`LATENCY`] in each direction. When
/// `breaks` changes, the proxy closes its connections and discards the delayed bytes.
pub(crate) fn delay(runtime: &Handle, node: SocketAddr, breaks: &watch::Sender<()>) -> SocketAddr {
    delay_by(runtime, node, breaks, Arc::new(AtomicU32::new(1)))
}

/// Does the same as [`delay`], with a multiple of [`LATENCY`] that can change.
fn delay_by(
    runtime: &Handle,
    node: SocketAddr,
    breaks: &watch::Sender<()>,
    factor: Arc<AtomicU32>,
) -> SocketAddr {
    let bound = runtime.block_on(TcpListener::bind("127.0.0.1:0"));
    let listener = bound.expect("a port");
    let address = listener.local_addr().expect("it is bound");
    let breaks = breaks.clone();
    runtime.spawn(async move {
        while let Ok((near, _)) = listener.accept().await {
            tokio::spawn(pass(near, node, breaks.subscribe(), factor.clone()));
        }
    });
    address
}

async fn pass(
    near: TcpStream,
    node: SocketAddr,
    mut breaks: watch::Receiver<()>,
    factor: Arc<AtomicU32>,
) -> io::Result<()> {
    let far = TcpStream::connect(node).await?;
    near.set_nodelay(true)?;
    far.set_nodelay(true)?;
    let (near, far) = (near.into_split(), far.into_split());
    tokio::select! {
        _ = async { tokio::join!(carry(near.0, far.1, &factor), carry(far.0, near.1, &factor)) } => {}
        _ = breaks.changed() => {}
    }
    Ok(())
}

/// Carries bytes from one connection to another. Many pieces are on their way at once.
async fn carry(mut from: OwnedReadHalf, mut to: OwnedWriteHalf, factor: &AtomicU32) {
    let (send, mut sent) = mpsc::channel::<(Instant, Vec<u8>)>(1024);
    let write = async move {
        while let Some((due, piece)) = sent.recv().await {
            sleep_until(due).await;
            if to.write_all(&piece).await.is_err() {
                return;
            }
        }
    };
    let read = async move {
        let mut buffer = vec![0; PIECE];
        // The end of a connection arrives after the bytes that were sent before.
        while let Ok(length @ 1..) = from.read(&mut buffer).await {
            let latency = LATENCY * factor.load(Ordering::Relaxed);
            let piece = (Instant::now() + latency, buffer[..length].to_vec());
            if send.send(piece).await.is_err() {
                return;
            }
        }
    };
    tokio::join!(write, read);
}

/// Writes the values.
fn write_values(cluster: &Cluster) {
    let write = |key| {
        write_until_done(
            cluster,
            "PUT",
            &format!("/v1/kv/key-{key}"),
            &" ".repeat(VALUE),
        );
    };
    thread::scope(|scope| {
        for key in 0..VALUES {
            scope.spawn(move || write(key));
        }
    });
}

#[test]
fn a_replica_may_be_farther_away_than_the_election_timeouts_of_the_voters_allow() {
    let runtime = Runtime::new().expect("threads");
    let handle = runtime.handle().clone();
    let is_far = Arc::new(AtomicBool::new(false));
    let far = is_far.clone();
    let way = move |node| match far.load(Ordering::Relaxed) {
        true => delay(&handle, node, &watch::Sender::default()),
        false => node,
    };
    let mut cluster = Cluster::formed_by_way(3, &[CLOSE, SMALL].concat(), Box::new(way));
    write_values(&cluster);
    let leader = cluster.wait_leader(&cluster.ids());
    // The replica then needs a snapshot.
    wait_for("the leader to shorten its log", PATIENCE, || {
        metric(&cluster, leader, "quorate_raft_purged_index").filter(|purged| *purged > 1.0)
    });
    is_far.store(true, Ordering::Relaxed);
    cluster.join(4);
    let added = node(&cluster, &["add", "--replica", &cluster.member(4)]);
    assert!(added.status.success(), "{added:?}");
    wait_for("the snapshot to arrive", PATIENCE, || {
        metric(&cluster, 4, "quorate_snapshots_installed_total").filter(|count| *count >= 1.0)
    });

    write_until_done(&cluster, "PUT", "/v1/kv/last", "1");
    let read = wait_for("the replica to have the write", PATIENCE, || {
        let path = "/v1/kv/last?max_staleness=5s&route=local&on_stale=error";
        let answer = cluster.ask(4, "GET", path, "").ok()?;
        (answer.status == 200).then_some(answer)
    });
    assert_eq!(read.text(), "1");
    let replica = || {
        let seen = cluster
            .ask(leader, "GET", "/v1/cluster/replication", "")
            .ok()?
            .json();
        let members = seen["members"].as_array()?;
        members.iter().find(|member| member["id"] == 4).cloned()
    };
    // For the leader, the replica catches up until its first acknowledgement after the snapshot arrives.
    wait_for("the acknowledgement", PATIENCE, || {
        replica().filter(|seen| seen["lag_entries"] == "0")
    });
    // Without writes, the replica gets only heartbeats.
    let (acknowledged_at, quiet) = (Instant::now(), Duration::from_secs(5));
    wait_for(
        "an idle replica that the leader still reaches",
        PATIENCE,
        || {
            let replica = replica()?;
            assert_eq!(replica["state"], "replicating", "{replica}");
            (acknowledged_at.elapsed() > quiet).then_some(())
        },
    );
}

#[test]
fn a_write_waits_for_the_election_of_voters_that_are_six_heartbeats_apart() {
    let runtime = Runtime::new().expect("threads");
    let handle = runtime.handle().clone();
    let way = Box::new(move |node| delay(&handle, node, &watch::Sender::default()));
    let times = [
        "--heartbeat=100ms",
        "--election-min=3s",
        "--election-max=4s",
    ];
    let mut cluster = Cluster::formed_by_way(3, &times, way);
    let leader = cluster.wait_leader(&cluster.ids());
    cluster.kill(leader);
    // The follower has forwarded nothing, so it has no connection on which the write could be lost.
    let follower = cluster.running().into_iter().max().expect("a voter");
    // The heartbeats that are still under way would each use up an attempt of the write.
    wait_for("the last heartbeat", PATIENCE, || {
        let view = cluster.ask(follower, "GET", "/v1/cluster", "").ok()?.json();
        (view["last_contact_ms"].as_u64() > Some(1000) || view["leader"]["id"] != leader)
            .then_some(())
    });
    let answer = cluster.ask(follower, "PUT", "/v1/kv/after?timeout=50s", "2");
    let answer = answer.expect("an answer");
    assert_eq!(answer.status, 201, "{}", answer.text());
}

#[test]
fn a_client_of_etcd_reads_its_write_from_a_distant_follower() {
    let (runtime, breaks) = (Runtime::new().expect("threads"), watch::Sender::default());
    let (handle, broken) = (runtime.handle().clone(), breaks.clone());
    let way = Box::new(move |node| delay(&handle, node, &broken));
    let cluster =
        Cluster::formed_by_way(3, &[FLAGS, &["--etcd-listen", "127.0.0.1:0"]].concat(), way);
    let follower = 1 + cluster.wait_leader(&cluster.ids()) % 3;
    // The follower names its port only to other nodes.
    let mut connection = Connection::open(cluster.addr(follower)).expect("a connection");
    connection
        .send_with("GET", "/v3/url", "quorate-forwarded: 1\r\n", b"")
        .expect("a request");
    let url = connection.receive().expect("an answer").json();
    let address = url
        .as_str()
        .and_then(|url| url.strip_prefix("http://")?.parse().ok());
    let ask = |path| {
        let body = br#"{"key":"YQ==","serializable":true}"#;
        request(address.expect("a URL"), "POST", path, body)
            .expect("an answer")
            .json()
    };
    // The answer of the leader takes the short way, and the news of the commit takes the long one.
    for _ in 0..3 {
        let revision = wait_for("a write", PATIENCE, || {
            ask("/v3/kv/put")["header"]["revision"]
                .as_str()
                .map(str::to_owned)
        });
        assert_eq!(ask("/v3/kv/range")["kvs"][0]["mod_revision"], revision);
    }
}

#[test]
fn the_status_names_a_round_trip_that_is_too_long_even_without_a_leader() {
    let (runtime, breaks) = (Runtime::new().expect("threads"), watch::Sender::default());
    let factor = Arc::new(AtomicU32::new(0));
    let (handle, shared, broken) = (runtime.handle().clone(), factor.clone(), breaks.clone());
    let way = Box::new(move |node| delay_by(&handle, node, &broken, shared.clone()));
    let mut cluster = Cluster::formed_by_way(3, &[], way);
    let quorate = || Command::new(env!("CARGO_BIN_EXE_quorate"));
    let url = format!("http://{}", cluster.addr(1));
    let status = || {
        let output = quorate().args(["--endpoint", &url, "status"]).output();
        said(&output.expect("it runs"))
    };
    // The round trip is then longer than the lease. After their restart, the nodes have never had a leader.
    for id in cluster.ids() {
        cluster.kill(id);
    }
    factor.store(3, Ordering::Relaxed);
    for id in cluster.ids() {
        cluster.start(id);
    }
    let warning = wait_for("the warning", PATIENCE, || {
        let named = |line: &&str| line.contains("warning: node 1 has a round trip of ");
        status().lines().find(named).map(str::to_owned)
    });
    assert!(warning.contains("allow only 750 ms"), "{warning}");
    let advised: Vec<&str> = warning.split('"').skip(1).step_by(2).collect();
    let lease = quorate_server::parse_duration(advised[2]).expect("a duration");
    assert!(lease / 2 > LATENCY * 6, "{warning}");
    let names = ["heartbeat", "election_min", "election_max"].iter();
    let lines = names
        .zip(advised)
        .map(|(name, time)| format!("{name} = \"{time}\""));
    let lines: Vec<String> = lines.collect();
    assert!(lines.iter().all(|line| warning.contains(line)), "{warning}");
    let file = cluster.data_dir(1).with_extension("toml");
    let settings = format!("node_id = 1\ndata_dir = \"unused\"\n{}", lines.join("\n"));
    std::fs::write(&file, settings).expect("a file");
    let checked = quorate().args(["config", "check"]).arg(file).output();
    let checked = checked.expect("it runs");
    assert!(checked.status.success(), "{}", said(&checked));

    factor.store(0, Ordering::Relaxed);
    wait_for("the end of the warning", PATIENCE, || {
        let shown = status();
        (shown.contains("can lose 1") && !shown.contains("round trip")).then_some(())
    });
}
