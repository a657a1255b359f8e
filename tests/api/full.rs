//! A node whose clients have taken all connections is not taken for a dead one.

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::cli::expect;
use crate::nodes::{Nodes, run};

const WATCH: &str =
    "GET /v1/kv-watch?prefix=a HTTP/1.1\r\nhost: x\r\naccept: text/event-stream\r\n\r\n";
const ETCD_WATCH: &str = "POST /v3/watch HTTP/1.1\r\nhost: x\r\ncontent-length: 33\r\n\r\n{\"create_request\":{\"key\":\"YQ==\"}}";
/// The node answers with 100, and waits for a body that never comes.
const UPLOAD: &str =
    "PUT /v1/kv/a HTTP/1.1\r\nhost: x\r\ncontent-length: 1\r\nexpect: 100-continue\r\n\r\n";

/// Sends `request` on a new connection, and returns it with the first bytes of the response.
async fn begin(address: &str, request: &str) -> (TcpStream, String) {
    let mut stream = TcpStream::connect(address).await.unwrap();
    stream.write_all(request.as_bytes()).await.unwrap();
    let mut seen = Vec::with_capacity(4096);
    stream.read_buf(&mut seen).await.unwrap();
    (stream, String::from_utf8(seen).unwrap())
}

/// Opens connections with `request` until one gets another status than `status`. Returns the open ones, and that response.
async fn fill(address: &str, request: &str, status: &str) -> (Vec<TcpStream>, String) {
    let mut open = Vec::new();
    loop {
        let (stream, response) = begin(address, request).await;
        if !response.starts_with(&format!("HTTP/1.1 {status}")) {
            return (open, response);
        }
        open.push(stream);
    }
}

#[test]
fn watches_leave_an_eighth_of_the_connections() {
    run(async {
        for setting in ["connections_max", "connections_per_address_max"] {
            let nodes = Nodes::formed_with(1, |config| {
                config.etcd_listen = Some("127.0.0.1:0".parse().unwrap());
                match setting {
                    "connections_max" => config.clients.connections_max = 32,
                    _ => config.clients.per_address_max = 32,
                }
            });
            let nodes = nodes.await;
            let (watches, refusal) = fill(&nodes.addresses[0], WATCH, "200").await;
            assert_eq!(watches.len(), 28, "{refusal}");
            assert!(refusal.starts_with("HTTP/1.1 429"), "{refusal}");
            assert!(refusal.contains(setting), "{refusal}");
            let (of_etcd, refusal) = fill(&nodes.etcd_address(1), ETCD_WATCH, "200").await;
            assert_eq!(of_etcd.len(), 28, "{refusal}");
            let write = "PUT /v1/kv/b HTTP/1.1\r\nhost: x\r\ncontent-length: 1\r\n\r\n1";
            let (_, written) = begin(&nodes.addresses[0], write).await;
            assert!(written.starts_with("HTTP/1.1 201"), "{written}");
            drop((watches, of_etcd));
            nodes.end().await;
        }
    });
}

#[test]
fn a_full_leader_answers_probes_and_its_followers() {
    run(async {
        let nodes = Nodes::formed_with(2, |config| {
            config.clients.connections_max = 16;
            config.requests.body_timeout = config.raft.flush_abort;
            config.requests.body_rate_min = 0;
        });
        let nodes = nodes.await;
        let leader = nodes.leader().await;
        let address = &nodes.addresses[usize::try_from(leader).unwrap() - 1];
        // The idle connections of this test end meanwhile.
        let held = std::cell::RefCell::new(Vec::new());
        let is_full = async || {
            let (uploads, refusal) = fill(address, UPLOAD, "100").await;
            assert!(refusal.contains("connections_max"), "{refusal}");
            held.borrow_mut().extend(uploads);
            held.borrow().len() == 16
        };
        nodes.wait_for(&is_full).await;

        for probe in ["/livez", "/readyz?exclude=shared", "/metrics"] {
            assert_eq!(nodes.get(leader, probe).await.status, 200, "{probe}");
        }
        assert_eq!(nodes.get(leader, "/v1/kv/b").await.status, 429);
        let forwarded = nodes.put(3 - leader, "/v1/kv/b", &[], "1").await;
        assert_eq!(forwarded.status, 201, "{forwarded:?}");
        expect(&format!("http://{address}"), 0, "status").await;
        drop(held);
        nodes.end().await;
    });
}
