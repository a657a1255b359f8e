//! A pool whose peer accepts connections and answers calls only when the test says so.

use std::io;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream};
use tokio::sync::mpsc;

use super::*;
use crate::tests::cluster::PATIENCE;

/// An attempt to connect, which ends with what the test sends.
type Attempt = oneshot::Sender<io::Result<DuplexStream>>;

#[derive(Clone)]
struct Scripted(mpsc::UnboundedSender<Attempt>);

impl Connect for Scripted {
    type Io = DuplexStream;

    async fn connect(&self, _addr: &str, _lane: Lane) -> io::Result<DuplexStream> {
        let (attempt, ended) = oneshot::channel();
        self.0.send(attempt).unwrap();
        ended.await.map_err(io::Error::other)?
    }
}

struct Peer(mpsc::UnboundedReceiver<Attempt>);

impl Peer {
    async fn attempt(&mut self) -> Attempt {
        timeout(PATIENCE, self.0.recv()).await.unwrap().unwrap()
    }

    async fn accept(&mut self) -> DuplexStream {
        let (near, far) = tokio::io::duplex(4096);
        self.attempt().await.send(Ok(near)).unwrap();
        far
    }
}

fn pool_with(lease: Duration) -> (Arc<Pool<Scripted>>, Peer) {
    let (sender, attempts) = mpsc::unbounded_channel();
    let pool = Pool::new(
        Scripted(sender),
        "peer:1",
        Lane::Unary,
        lease,
        DeadConnections::default(),
    );
    (pool, Peer(attempts))
}

/// Returns a pool that begins no second attempt because of the time.
fn pool() -> (Arc<Pool<Scripted>>, Peer) {
    pool_with(PATIENCE * 10)
}

async fn call(pool: &Arc<Pool<Scripted>>) -> Result<Bytes, CallError> {
    let response = pool.call(
        Call::ClusterVersion,
        Bytes::new(),
        CallLimits::both(PATIENCE),
    );
    Ok(response.await?.body)
}

async fn read_request(connection: &mut DuplexStream) {
    let mut head = Vec::new();
    while !head.ends_with(b"\r\n\r\n") {
        let byte = timeout(PATIENCE, connection.read_u8()).await;
        head.push(byte.unwrap().unwrap());
    }
}

async fn respond(connection: &mut DuplexStream, body: &str) {
    let response = format!("HTTP/1.1 200 OK\r\ncontent-length: 1\r\n\r\n{body}");
    connection.write_all(response.as_bytes()).await.unwrap();
}

async fn answer(connection: &mut DuplexStream, body: &str) {
    read_request(connection).await;
    respond(connection, body).await;
}

async fn wait_for_idle(pool: &Pool<Scripted>, count: usize) {
    let waiting = async {
        while pool.state.lock().idle.len() != count {
            tokio::task::yield_now().await;
        }
    };
    timeout(PATIENCE, waiting).await.unwrap();
}

#[tokio::test]
async fn a_connection_that_is_made_after_its_caller_has_left_serves_the_next_one() {
    let (pool, mut peer) = pool();
    assert!(call(&pool).now_or_never().is_none());
    let mut connection = peer.accept().await;
    wait_for_idle(&pool, 1).await;
    let (response, ()) = tokio::join!(call(&pool), answer(&mut connection, "a"));
    assert_eq!(response.unwrap(), "a");
    assert!(peer.0.is_empty());
}

#[tokio::test]
async fn a_response_after_its_caller_has_left_frees_the_connection_and_reaches_no_other_call() {
    let (pool, mut peer) = pool();
    let receiving = async {
        let mut connection = peer.accept().await;
        read_request(&mut connection).await;
        connection
    };
    let mut connection = tokio::select! {
        connection = receiving => connection,
        early = call(&pool) => panic!("{early:?}"),
    };
    let answering = async {
        respond(&mut connection, "a").await;
        answer(&mut connection, "b").await;
    };
    let (response, ()) = tokio::join!(call(&pool), answering);
    assert_eq!(response.unwrap(), "b");
}

#[tokio::test]
async fn an_attempt_that_hangs_does_not_hinder_a_new_one() {
    let (pool, mut peer) = pool_with(Duration::from_millis(20));
    let answering = async {
        let _hanging = peer.attempt().await;
        let mut connection = peer.accept().await;
        answer(&mut connection, "a").await;
        connection
    };
    let (response, _open) = tokio::join!(call(&pool), answering);
    assert_eq!(response.unwrap(), "a");
}

#[tokio::test]
async fn a_call_is_repeated_after_the_end_of_an_old_connection_but_not_of_a_new_one() {
    let (pool, mut peer) = pool();
    pool.keep_spares(1, (Call::ClusterVersion, &Bytes::new()));
    let old = peer.accept().await;
    wait_for_idle(&pool, 1).await;
    let closing = async {
        read_request(&mut { old }).await;
        read_request(&mut peer.accept().await).await;
    };
    let (response, ()) = tokio::join!(call(&pool), closing);
    assert!(matches!(response, Err(CallError::Lost(_))), "{response:?}");
    assert!(peer.0.is_empty());
}

#[tokio::test]
async fn a_refusal_reaches_the_caller() {
    let (pool, mut peer) = pool();
    let refusal = io::ErrorKind::ConnectionRefused.into();
    let refusing = async { peer.attempt().await.send(Err(refusal)).unwrap() };
    let (response, ()) = tokio::join!(call(&pool), refusing);
    let error = response.unwrap_err().to_string();
    assert_eq!(error, "cannot connect to peer:1: connection refused");
}

#[tokio::test]
async fn a_timeout_closes_the_connection_and_doubles_the_limit() {
    let lease = Duration::from_millis(200);
    let (pool, mut peer) = pool_with(lease);
    let limits = CallLimits {
        connection: PATIENCE,
        response: pool.limit(),
    };
    let calling = pool.call(Call::ClusterVersion, Bytes::new(), limits);
    let (response, mut silent) = tokio::join!(calling, peer.accept());
    assert_eq!(response.unwrap_err(), CallError::Timeout(lease));
    assert_eq!(pool.limit(), lease * 2);
    let closed = timeout(PATIENCE, silent.read_to_end(&mut Vec::new())).await;
    assert!(closed.is_ok());
}

#[tokio::test]
async fn spares_are_opened_and_tested_and_other_idle_connections_are_closed() {
    let (pool, mut peer) = pool();
    let keep = |spares| pool.keep_spares(spares, (Call::ClusterVersion, &Bytes::new()));
    keep(2);
    keep(2);
    let mut surplus = peer.accept().await;
    wait_for_idle(&pool, 1).await;
    let mut spare = peer.accept().await;
    wait_for_idle(&pool, 2).await;
    for idle in &mut pool.state.lock().idle {
        idle.since -= CLOSED_AFTER;
    }
    keep(1);
    pool.close_unused();
    answer(&mut spare, "a").await;
    wait_for_idle(&pool, 1).await;
    let rest = timeout(PATIENCE, surplus.read_to_end(&mut Vec::new())).await;
    assert_eq!(rest.unwrap().unwrap(), 0);
    assert!(peer.0.is_empty());
}

/// Returns pools with a short lease, and the peer of all their lanes.
fn hedging_pools() -> (Pools<Scripted>, Peer) {
    let (sender, attempts) = mpsc::unbounded_channel();
    let pools = Pools::new(Scripted(sender), Duration::from_millis(50));
    (pools, Peer(attempts))
}

/// Gives `pool` a spare connection, and returns the end of the peer.
async fn spare(pool: &Arc<Pool<Scripted>>, peer: &mut Peer) -> DuplexStream {
    pool.keep_spares(1, (Call::ClusterVersion, &Bytes::new()));
    let connection = peer.accept().await;
    wait_for_idle(pool, 1).await;
    connection
}

#[tokio::test]
async fn a_new_connection_that_answers_first_closes_the_silent_ones_of_all_lanes() {
    let (pools, mut peer) = hedging_pools();
    let [calls, streams] = [Lane::Unary, Lane::Stream].map(|lane| pools.get(2, "peer:1", lane));
    let of_another_peer = pools.get(3, "peer:2", Lane::Unary);
    let dead = [
        spare(&calls, &mut peer).await,
        spare(&streams, &mut peer).await,
    ];
    let _alive = spare(&of_another_peer, &mut peer).await;
    let answering = async {
        let mut new = peer.accept().await;
        answer(&mut new, "a").await;
        new
    };
    let (response, _open) = tokio::join!(call(&calls), answering);
    assert_eq!(response.unwrap(), "a");
    pools.close_unused();
    for mut connection in dead {
        let closed = timeout(PATIENCE, connection.read_to_end(&mut Vec::new())).await;
        assert!(closed.is_ok());
    }
    let idle = [calls, streams, of_another_peer].map(|pool| pool.state.lock().idle.len());
    assert_eq!(idle, [1, 0, 1]);
}

#[tokio::test]
async fn a_slow_peer_keeps_its_connections() {
    let (pools, mut peer) = hedging_pools();
    let pool = pools.get(2, "peer:1", Lane::Unary);
    let mut slow = spare(&pool, &mut peer).await;
    let began = now();
    let answering = async {
        let mut new = peer.accept().await;
        read_request(&mut new).await;
        answer(&mut slow, "a").await;
        new
    };
    let (response, _open) = tokio::join!(call(&pool), answering);
    assert_eq!(response.unwrap(), "a");
    assert!(!pool.dead.contain(began));
    wait_for_idle(&pool, 1).await;
}
