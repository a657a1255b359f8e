//! Nodes in this process, and asking them.

use std::cell::Cell;
use std::mem::ManuallyDrop;
use std::path::Path;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

use bytes::Bytes;
use http_body_util::Full;
use hyper::{HeaderMap, Request, Response};
use quorate::program::{Config, Node};
use quorate_client::{Options, Pool, SendError};
use quorate_net::tls::TlsFiles;
use quorate_net::tls::issue::Authority;
use quorate_test_support::wait::PATIENCE;
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::runtime::Builder;
use tokio::time::timeout;

use crate::described::assert_described;

thread_local! {
    /// Whether the test on this thread has left nodes running.
    static HAS_LEFT_NODES: Cell<bool> = const { Cell::new(false) };
}

/// Runs a test on a runtime of its own. The runtime stays if the test fails or leaves nodes running,
/// because a node that loses its threads takes that for a failure of its core, and aborts the process.
pub(crate) fn run(test: impl Future<Output = ()>) {
    static RUNTIMES: AtomicU32 = AtomicU32::new(0);
    let runtime = Builder::new_multi_thread()
        .worker_threads(2)
        .thread_name(format!("test-{}", RUNTIMES.fetch_add(1, Ordering::Relaxed)))
        .enable_all()
        .build();
    let runtime = ManuallyDrop::new(runtime.expect("threads"));
    runtime.block_on(test);
    if !HAS_LEFT_NODES.take() {
        ManuallyDrop::into_inner(runtime).shutdown_background();
    }
}

/// Returns the processor time that the threads of this test's runtime have used. Unlike the time on
/// a clock, it does not grow with the load of the machine.
pub(crate) async fn cpu_time() -> Duration {
    let own = tokio::spawn(async { std::fs::read("/proc/thread-self/comm").unwrap() });
    let own = own.await.unwrap();
    // Threads of other tests end meanwhile.
    let nanos = |thread: std::fs::DirEntry| {
        let name = std::fs::read(thread.path().join("comm")).ok()?;
        let times = std::fs::read_to_string(thread.path().join("schedstat")).ok()?;
        let used: u64 = times.split(' ').next()?.parse().ok()?;
        (name == own).then_some(used)
    };
    let threads = std::fs::read_dir("/proc/self/task").unwrap().flatten();
    Duration::from_nanos(threads.filter_map(nanos).sum())
}

/// Options of a client that does not give up on a slow node.
pub(crate) fn patient() -> Options {
    Options {
        timeout: PATIENCE,
        attempt: PATIENCE,
        ..Options::default()
    }
}

/// Sets timers that a test can wait for. It needs them if a lease must end, if a node must miss its
/// leader, or if a restarted node must vote.
pub(crate) fn short_timers(config: &mut Config) {
    config.raft.election_min = Duration::from_millis(1500);
    config.raft.election_max = Duration::from_secs(2);
    config.raft.quorum_loss_probe = Duration::from_secs(4);
}

/// Lets a stopping leader wait for its successor, however slow that is. It is not the default,
/// because a leader whose voters stop too would wait in vain.
pub(crate) fn patient_hand_over(config: &mut Config) {
    config.stop.hand_over = PATIENCE;
}

/// Some nodes. A test ends with [`Nodes::end`]; if it fails, they run on and their directories stay.
pub(crate) struct Nodes {
    /// By node id minus one; `None` once stopped.
    pub(crate) nodes: Vec<Option<Node>>,
    /// Their client addresses.
    pub(crate) addresses: Vec<String>,
    /// Their peer addresses.
    pub(crate) peers: Vec<String>,
    dir: Option<TempDir>,
    pool: Pool,
}

/// An answer.
#[derive(Clone, Debug)]
pub(crate) struct Answer {
    pub(crate) status: u16,
    pub(crate) headers: HeaderMap,
    pub(crate) body: Bytes,
}

impl Answer {
    pub(crate) fn new(response: Response<Bytes>) -> Answer {
        let (head, body) = response.into_parts();
        Answer {
            status: head.status.as_u16(),
            headers: head.headers,
            body,
        }
    }

    /// The body as JSON; null if it is none.
    pub(crate) fn json(&self) -> Value {
        serde_json::from_slice(&self.body).unwrap_or_default()
    }

    /// A header's text; empty if absent.
    pub(crate) fn header(&self, name: &str) -> &str {
        self.headers
            .get(name)
            .map_or("", |value| value.to_str().expect("ASCII"))
    }

    /// Status and code of a problem, after checking that it is a whole one.
    #[track_caller]
    pub(crate) fn problem(&self) -> (u16, String) {
        let problem = self.json();
        assert_eq!(
            self.header("content-type"),
            "application/problem+json",
            "{self:?}"
        );
        assert_eq!(problem["status"], self.status);
        assert_eq!(problem["request_id"], self.header("x-request-id"));
        let code = problem["code"].as_str().expect("a code").to_owned();
        assert_eq!(problem["type"], format!("/errors/{code}"));
        for member in ["title", "detail", "instance"] {
            assert!(
                !problem[member].as_str().expect("a text").is_empty(),
                "{member}: {problem}"
            );
        }
        assert!(problem["retryable"].is_boolean());
        assert!(problem["raft"]["node"].is_u64());
        let outcome = if matches!(code.as_str(), "commit_timeout" | "internal") {
            "unknown"
        } else {
            "not_applied"
        };
        assert_eq!(problem["outcome"], outcome, "{problem}");
        (self.status, code)
    }
}

impl Nodes {
    /// Starts nodes that belong to no cluster yet.
    pub(crate) async fn start(count: u64) -> Nodes {
        Nodes::start_with(count, |_| {}).await
    }

    /// The same with other settings.
    pub(crate) async fn start_with(count: u64, change: impl Fn(&mut Config)) -> Nodes {
        let dir = tempfile::tempdir().unwrap();
        let (mut nodes, mut addresses, mut peers) = (Vec::new(), Vec::new(), Vec::new());
        for id in 1..=count {
            let node = start_node(id, dir.path(), &change).await;
            addresses.push(node.client_addr.to_string());
            peers.push(node.peer_addr.to_string());
            nodes.push(Some(node));
        }
        Nodes {
            nodes,
            addresses,
            peers,
            dir: Some(dir),
            pool: Pool::default(),
        }
    }

    /// Starts nodes and forms a cluster of them.
    pub(crate) async fn formed(count: u64) -> Nodes {
        Nodes::formed_with(count, |_| {}).await
    }

    /// The same with other settings.
    pub(crate) async fn formed_with(count: u64, change: impl Fn(&mut Config)) -> Nodes {
        let nodes = Nodes::start_with(count, change).await;
        let formed = nodes.post(1, "/v1/cluster/init", &nodes.members()).await;
        assert_eq!(formed.status, 201, "{formed:?}");
        nodes.wait_ready().await;
        nodes
    }

    /// The body that forms the cluster.
    pub(crate) fn members(&self) -> Value {
        let member = |(place, (peer, client)): (usize, (&String, &String))| json!({ "id": place + 1, "peer_addr": peer, "client_url": format!("http://{client}") });
        let members = self
            .peers
            .iter()
            .zip(&self.addresses)
            .enumerate()
            .map(member);
        json!({ "members": members.collect::<Vec<_>>() })
    }

    /// Data directory of a node.
    pub(crate) fn data_dir(&self, id: u64) -> std::path::PathBuf {
        self.dir
            .as_ref()
            .expect("not ended")
            .path()
            .join(format!("n{id}"))
    }

    /// Stops a node in good order.
    pub(crate) async fn stop(&mut self, id: u64) {
        let place = usize::try_from(id).unwrap() - 1;
        let node = self.nodes[place].take().expect("it runs");
        self.close_connections();
        node.stop().await.expect("it stops");
        self.assert_released(id);
    }

    /// A stopping node would wait for idle connections.
    fn close_connections(&mut self) {
        self.pool = Pool::default();
    }

    /// Checks that no task of a stopped node can still write to its directory.
    fn assert_released(&self, id: u64) {
        let lock = std::fs::File::open(self.data_dir(id).join("lock")).unwrap();
        lock.try_lock().expect("a stopped node holds no lock");
        lock.unlock().unwrap();
    }

    /// The address of the listener of a node for clients of etcd.
    pub(crate) fn etcd_address(&self, id: u64) -> String {
        let node = self.nodes[usize::try_from(id).unwrap() - 1].as_ref();
        node.unwrap().etcd_addr.unwrap().to_string()
    }

    /// Stops a node in good order, and starts it again at the same addresses.
    pub(crate) async fn restart(&mut self, id: u64) {
        self.restart_with(id, |_| {}).await;
    }

    /// The same with other settings.
    pub(crate) async fn restart_with(&mut self, id: u64, change: impl Fn(&mut Config)) {
        self.stop(id).await;
        let place = usize::try_from(id).unwrap() - 1;
        let dir = self.dir.as_ref().expect("not ended").path();
        let started = start_node(id, dir, |config| {
            config.listen = self.addresses[place].parse().unwrap();
            config.peer_listen = self.peers[place].parse().unwrap();
            change(config);
        });
        self.nodes[place] = Some(started.await);
        self.wait_ready().await;
    }

    /// Stops every node and removes what they wrote.
    pub(crate) async fn end(mut self) {
        self.close_connections();
        let running: Vec<_> = self.nodes.iter_mut().filter_map(Option::take).collect();
        let stopping = running.into_iter().map(Node::stop);
        for stopped in futures_util::future::join_all(stopping).await {
            stopped.expect("a node stops");
        }
        for id in (1..).take(self.nodes.len()) {
            self.assert_released(id);
        }
        self.dir
            .take()
            .expect("not ended")
            .close()
            .expect("directories can be removed");
    }

    /// Waits until every running node is ready.
    pub(crate) async fn wait_ready(&self) {
        for (place, node) in self.nodes.iter().enumerate() {
            if node.is_some() {
                let id = u64::try_from(place).unwrap() + 1;
                self.wait_for(|| async move { self.get(id, "/readyz").await.status == 200 })
                    .await;
            }
        }
    }

    /// Polls until `condition` holds.
    pub(crate) async fn wait_for<F: Future<Output = bool>>(
        &self,
        mut condition: impl FnMut() -> F,
    ) {
        let until = Instant::now() + PATIENCE;
        while !condition().await {
            assert!(Instant::now() < until, "waited in vain");
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }

    /// The node that leads.
    pub(crate) async fn leader(&self) -> u64 {
        let until = Instant::now() + PATIENCE;
        loop {
            for (place, node) in self.nodes.iter().enumerate() {
                let id = u64::try_from(place).unwrap() + 1;
                if node.is_some() && self.get(id, "/v1/cluster").await.json()["role"] == "leader" {
                    return id;
                }
            }
            assert!(Instant::now() < until, "no leader");
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }

    /// Asks a node; whatever cannot be asked fails the test, and so does an answer that the OpenAPI document lacks.
    #[track_caller]
    pub(crate) fn ask<'a>(
        &'a self,
        id: u64,
        method: &'a str,
        target: &'a str,
        headers: &'a [(&'a str, &'a str)],
        body: impl Into<Bytes>,
    ) -> impl Future<Output = Answer> + 'a {
        let body = body.into();
        async move {
            let sent = self.try_ask(id, method, target, headers, body).await;
            let answer = sent.unwrap_or_else(|error| panic!("{method} {target}: {error}"));
            assert_described(method, target, answer.status, &answer.headers);
            answer
        }
    }

    /// Asks a node.
    pub(crate) async fn try_ask(
        &self,
        id: u64,
        method: &str,
        target: &str,
        headers: &[(&str, &str)],
        body: Bytes,
    ) -> Result<Answer, SendError> {
        let mut request = Request::builder().method(method).uri(target);
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        let request = request.body(Full::new(body)).expect("a request");
        let address = &self.addresses[usize::try_from(id).unwrap() - 1];
        self.pool
            .send(address, request, Instant::now() + PATIENCE)
            .await
            .map(Answer::new)
    }

    /// Sends the bytes of a request and gives those of the answer, for requests that a client library does not make. The node must
    /// close the connection after it.
    pub(crate) async fn raw(&self, id: u64, request: &str) -> String {
        let address = &self.addresses[usize::try_from(id).unwrap() - 1];
        let mut stream = TcpStream::connect(address).await.unwrap();
        stream.write_all(request.as_bytes()).await.unwrap();
        let mut answer = String::new();
        let read = stream.read_to_string(&mut answer);
        timeout(PATIENCE, read).await.expect("an answer").unwrap();
        answer
    }

    /// GET.
    pub(crate) async fn get(&self, id: u64, target: &str) -> Answer {
        self.ask(id, "GET", target, &[], "").await
    }

    /// POST of JSON.
    pub(crate) async fn post(&self, id: u64, target: &str, body: &Value) -> Answer {
        let headers = [("content-type", "application/json")];
        self.ask(id, "POST", target, &headers, body.to_string())
            .await
    }

    /// PUT of bytes.
    pub(crate) async fn put(
        &self,
        id: u64,
        target: &str,
        headers: &[(&str, &str)],
        body: &str,
    ) -> Answer {
        self.ask(id, "PUT", target, headers, body.to_owned()).await
    }
}

impl Drop for Nodes {
    fn drop(&mut self) {
        if let Some(dir) = self.dir.take() {
            #[expect(clippy::print_stdout, reason = "for whoever looks into the failure")]
            {
                println!("what the nodes wrote stays in {}", dir.keep().display());
            }
            // Dropping a node that was not stopped takes its core away, which aborts the process and hides the failure.
            std::mem::forget(std::mem::take(&mut self.nodes));
            HAS_LEFT_NODES.set(true);
        }
    }
}

/// Gives a node a certificate that is valid for `days` days, from the authority in `dir`. The node still talks to clients without
/// encryption.
pub(crate) fn certify(config: &mut Config, dir: &Path, days: u32) {
    let authority = Authority::open(dir).expect("an authority");
    let issued = authority.issue(config.node_id, &[], days);
    let issued = issued.expect("a certificate");
    config.tls = TlsFiles {
        cert: issued.cert,
        key: issued.key,
        ca: dir.join("ca.pem"),
    };
    config.tls_accept_plain = true;
    // A heartbeat that takes longer than its interval fails, and encryption is slow in this build.
    config.raft.heartbeat = Duration::from_millis(500);
}

/// Starts a node whose timers do not expire during a test, so that load causes neither an election
/// nor a refusal. The first election of a cluster does not wait for a timer.
async fn start_node(id: u64, dir: &Path, change: impl Fn(&mut Config)) -> Node {
    let any = "127.0.0.1:0".parse().unwrap();
    let mut config = Config::new(id, dir.join(format!("n{id}")), any, any);
    config.raft.heartbeat = Duration::from_millis(100);
    config.raft.election_min = Duration::from_secs(60);
    config.raft.election_max = Duration::from_secs(120);
    config.raft.quorum_loss_probe = Duration::from_secs(240);
    config.raft.flush_abort = PATIENCE;
    config.requests.lag_max = PATIENCE;
    config.requests.timeout_default = config.requests.timeout_max;
    config.log.segment_bytes = 1 << 20;
    change(&mut config);
    Box::pin(Node::start(config)).await.expect("a node starts")
}
