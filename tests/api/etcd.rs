//! The parts of etcd's API that the comparisons with etcd do not judge: tokens, listeners, failures, cuts and elections.

use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::client::conn::http2;
use hyper_util::rt::{TokioExecutor, TokioIo};
use quorate::program::Config;
use quorate_etcd::{Message, WatchResponse};
use quorate_test_support::wait::PATIENCE;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

use crate::nodes::{Nodes, run, short_timers};
use crate::permissions::create;
use crate::window::{set_age, wait_closed};

pub(crate) fn listen(config: &mut Config) {
    config.etcd_listen = Some("127.0.0.1:0".parse().unwrap());
    config.raft.truncation_every = Duration::from_secs(1);
}

pub(crate) fn bytes(text: &str) -> String {
    BASE64_STANDARD.encode(text)
}

/// The answer of the gateway, as a sequence of messages.
pub(crate) struct Messages(tokio::io::Lines<BufReader<TcpStream>>);

impl Messages {
    pub(crate) async fn open(address: &str, headers: &str, path: &str, body: &Value) -> Messages {
        let (mut stream, body) = (TcpStream::connect(address).await.unwrap(), body.to_string());
        let head = format!(
            "POST /v3/{path} HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n{headers}"
        );
        let request = format!("{head}content-length: {}\r\n\r\n{body}", body.len());
        stream.write_all(request.as_bytes()).await.unwrap();
        Messages(BufReader::new(stream).lines())
    }

    pub(crate) async fn next(&mut self) -> Value {
        loop {
            let line = tokio::time::timeout(PATIENCE, self.0.next_line()).await;
            let line = line.unwrap().unwrap().expect("a message");
            if line.starts_with('{') {
                return serde_json::from_str(&line).unwrap();
            }
        }
    }
}

pub(crate) async fn call(address: &str, headers: &str, path: &str, body: Value) -> Value {
    Messages::open(address, headers, path, &body)
        .await
        .next()
        .await
}

#[test]
fn a_token_of_a_client_of_etcd_has_its_scope() {
    run(async {
        let nodes = Nodes::formed_with(3, |config| {
            listen(config);
            config.require_tokens = true;
        })
        .await;
        let admin = create(&nodes, None, "admin", &["admin"]).await;
        let secret = create(&nodes, Some(&admin), "app", &["keys:read:app/"]).await;
        let [admin, app] = [&admin, &secret].map(|token| format!("authorization: {token}\r\n"));
        for at in (1..=3).map(|id| nodes.etcd_address(id)) {
            let login = |name| {
                call(
                    &at,
                    "",
                    "auth/authenticate",
                    json!({ "name": name, "password": secret }),
                )
            };
            assert_eq!(
                (&login("app").await["token"], &login("admin").await["code"]),
                (&json!(secret), &json!(3))
            );
            let all = json!({ "key": bytes("\0"), "range_end": bytes("\0") });
            call(&at, &admin, "kv/deleterange", all.clone()).await;
            assert_eq!(
                call(&at, &admin, "kv/range", all.clone()).await["count"],
                Value::Null
            );
            call(&at, &admin, "kv/put", json!({ "key": bytes("app/a") })).await;
            let own =
                json!({ "key": bytes("app/"), "range_end": bytes("app0"), "serializable": true });
            assert_eq!(call(&at, &app, "kv/range", own.clone()).await["count"], "1");
            assert_eq!(
                call(
                    &at,
                    &app,
                    "kv/txn",
                    json!({ "success": [{ "request_range": own }] })
                )
                .await["succeeded"],
                true
            );
            let wide = json!({ "key": bytes("app/"), "range_end": bytes("app1"), "revision": 1 });
            for (path, body) in [
                ("kv/range", wide.clone()),
                ("kv/txn", json!({ "compare": [all] })),
                ("kv/txn", json!({ "failure": [{ "request_range": wide }] })),
                (
                    "kv/txn",
                    json!({ "success": [{ "request_delete_range": own }] }),
                ),
                ("watch", json!({ "create_request": wide })),
                ("lease/leases", json!({})),
                ("maintenance/hash", json!({})),
                ("lease/grant", json!({})),
                ("kv/compaction", json!({})),
            ] {
                assert_eq!(call(&at, &app, path, body).await["code"], 7, "{path}");
            }
            assert_eq!(call(&at, "", "kv/range", own.clone()).await["code"], 3);
            assert_eq!(
                call(&at, "authorization: wrong\r\n", "kv/range", own).await["code"],
                16
            );
        }
        nodes.end().await;
    });
}

#[test]
fn each_listener_has_its_protocol_and_a_lost_majority_is_a_passing_fault() {
    run(async {
        let mut nodes = Nodes::formed_with(3, listen).await;
        let (at, key) = (nodes.etcd_address(1), json!({ "key": bytes("a") }));
        assert_eq!(
            nodes.post(1, "/v3/kv/put", &key).await.problem().1,
            "not_found"
        );
        assert_eq!(call(&at, "", "../v1/kv-txn", json!({})).await["code"], 5);
        assert_eq!(
            call(&at, "origin: http://127.0.0.1:9\r\n", "kv/put", key.clone()).await["code"],
            3
        );
        assert_eq!(nodes.get(1, "/v1/kv/a").await.status, 404);
        let members = call(&at, "", "cluster/member/list", json!({})).await["members"].clone();
        assert_eq!(
            members[2]["clientURLs"],
            json!([format!("http://{}", nodes.etcd_address(3))])
        );
        nodes.stop(2).await;
        nodes.stop(3).await;
        let timeout = "quorate-timeout: 500ms\r\n";
        for path in ["kv/put", "kv/range", "lease/keepalive"] {
            assert_eq!(
                call(&at, timeout, path, key.clone()).await["code"],
                14,
                "{path}"
            );
        }
        assert_eq!(
            call(&at, "", "cluster/member/list", json!({})).await["members"],
            members
        );
        let current = json!({ "linearizable": true });
        assert_eq!(
            call(&at, timeout, "cluster/member/list", current).await["code"],
            14
        );
        nodes.end().await;
    });
}

#[test]
fn a_watch_can_begin_at_the_last_revision_after_it_has_left_the_journal() {
    run(async {
        let nodes = Nodes::formed_with(1, listen).await;
        nodes.put(1, "/v1/kv/a", &[], "2").await;
        let last = nodes.put(1, "/v1/kv/a", &[], "3").await;
        set_age(&nodes, "1s").await;
        wait_closed(&nodes, 1, &last).await;
        set_age(&nodes, "1h").await;
        let watch = async |start: u64| {
            let request = json!({ "create_request": { "key": bytes("a"), "start_revision": start, "prev_kv": true } });
            let mut messages = Messages::open(&nodes.etcd_address(1), "", "watch", &request).await;
            assert_eq!(messages.next().await["result"]["created"], true);
            (messages.next().await["result"].clone(), messages)
        };
        assert_eq!(watch(2).await.0["compact_revision"], "3");
        let (first, mut messages) = watch(3).await;
        assert_eq!(first["events"][0]["kv"]["value"], bytes("3"));
        nodes.put(1, "/v1/kv/a", &[], "4").await;
        let event = &messages.next().await["result"]["events"][0];
        assert_eq!(
            (&event["kv"]["mod_revision"], &event["prev_kv"]["value"]),
            (&json!("4"), &json!(bytes("3")))
        );
        nodes.end().await;
    });
}

/// Returns a field of Protocol Buffers with fewer than 128 bytes.
fn field(number: u8, bytes: &[u8]) -> Vec<u8> {
    [&[number << 3 | 2, bytes.len().try_into().unwrap()], bytes].concat()
}

/// Begins a call of gRPC with these messages, on a connection of its own.
async fn begin(address: &str, method: &str, messages: &[&[u8]]) -> http::Response<Incoming> {
    let stream = TokioIo::new(TcpStream::connect(address).await.unwrap());
    let (mut sender, connection) = http2::handshake(TokioExecutor::new(), stream)
        .await
        .unwrap();
    tokio::spawn(connection);
    let framed =
        |message: &&[u8]| [&[0, 0, 0, 0, message.len().try_into().unwrap()], *message].concat();
    let body: Vec<u8> = messages.iter().flat_map(framed).collect();
    let request = http::Request::post(format!("http://{address}/{method}"))
        .header("content-type", "application/grpc");
    let request = request.body(Full::new(bytes::Bytes::from(body))).unwrap();
    let response = tokio::time::timeout(PATIENCE, sender.send_request(request));
    response.await.unwrap().unwrap()
}

/// Returns the next message of a call as text, or its status.
async fn receive(call: &mut http::Response<Incoming>) -> Result<String, String> {
    Ok(String::from_utf8_lossy(&receive_bytes(call).await?).into_owned())
}

async fn receive_bytes(call: &mut http::Response<Incoming>) -> Result<bytes::Bytes, String> {
    let status = |headers: &http::HeaderMap| headers["grpc-status"].to_str().unwrap().to_owned();
    if call.headers().contains_key("grpc-status") {
        return Err(status(call.headers()));
    }
    let frame = tokio::time::timeout(PATIENCE, call.frame()).await;
    let data = frame.unwrap().unwrap().unwrap().into_data();
    data.map_err(|end| status(end.trailers_ref().unwrap()))
}

#[test]
fn both_protocols_have_the_same_counters_and_audit_lines() {
    run(async {
        let nodes = Nodes::formed_with(1, listen).await;
        let at = nodes.etcd_address(1);
        let audit = || std::fs::read_to_string(nodes.data_dir(1).join("audit.jsonl")).unwrap();
        let before = audit().lines().count();
        let grpc = async |method: &str, request: &[u8]| {
            receive(&mut begin(&at, &format!("etcdserverpb.{method}"), &[request]).await).await
        };
        assert_eq!(
            grpc("Maintenance/MoveLeader", &[8, 9]).await,
            Err("9".to_owned())
        );
        let refused = call(
            &at,
            "",
            "maintenance/transfer-leadership",
            json!({ "targetID": "9" }),
        )
        .await;
        assert_eq!(refused["code"], 9);
        grpc("KV/Put", &field(1, b"k")).await.unwrap();
        call(&at, "", "kv/put", json!({ "key": bytes("k") })).await;

        let audit = audit();
        let lines = Vec::from_iter(audit.lines().skip(before));
        assert_eq!(lines.len(), 2, "{lines:?}");
        for line in lines {
            let line: Value = serde_json::from_str(line).unwrap();
            let found = ["method", "target", "body", "status", "code"].map(|name| &line[name]);
            let target = "/v3/maintenance/transfer-leadership";
            assert_eq!(
                json!(found),
                json!(["POST", target, { "targetID": "9" }, 400, 9])
            );
        }
        let metrics = nodes.get(1, "/metrics").await.body;
        let metrics = String::from_utf8_lossy(&metrics);
        for (path, class) in [
            ("kv/put", "2xx"),
            ("maintenance/transfer-leadership", "4xx"),
        ] {
            let is_counter = |line: &&str| {
                line.starts_with("quorate_http_requests_total")
                    && line.contains(&format!("\"/v3/{path}\""))
                    && line.contains(class)
            };
            let counter = metrics.lines().find(is_counter);
            assert!(
                counter.is_some_and(|line| line.ends_with(" 2")),
                "{path}: {counter:?}"
            );
        }
        nodes.end().await;
    });
}

#[test]
fn a_health_probe_needs_no_token_and_fails_without_a_majority() {
    run(async {
        let mut nodes = Nodes::formed_with(3, |config| {
            listen(config);
            short_timers(config);
            config.requests.timeout_default = Duration::from_secs(5);
            config.require_tokens = true;
        })
        .await;
        create(&nodes, None, "admin", &["admin"]).await;
        let at = nodes.etcd_address(1);
        let probe = async |service: &[u8]| {
            let (method, request) = ("grpc.health.v1.Health/Check", field(1, service));
            receive(&mut begin(&at, method, &[&request]).await).await
        };
        let status = |number: char| Ok(format!("\0\0\0\0\x02\x08{number}"));
        assert_eq!(probe(b"").await, status('\x01'));
        assert_eq!(probe(b"other").await, Err("5".to_owned()));
        nodes.stop(2).await;
        nodes.stop(3).await;
        assert_eq!(probe(b"").await, status('\x02'));
        nodes.end().await;
    });
}

#[test]
fn a_connection_with_http_2_has_limits_and_ends_when_it_is_idle() {
    run(async {
        let nodes = Nodes::start_with(1, |config| {
            listen(config);
            config.clients.idle = Duration::from_secs(1);
            config.clients.head_len_max = 20_000;
        })
        .await;
        let mut stream = TcpStream::connect(nodes.etcd_address(1)).await.unwrap();
        let preface = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";
        stream.write_all(preface).await.unwrap();
        let mut frames = Vec::new();
        // After 30 s, an unanswered ping would end the connection, too.
        let read = tokio::time::timeout(Duration::from_secs(25), stream.read_to_end(&mut frames));
        read.await.expect("the node closes the connection").unwrap();
        // The first frame has the settings, each with a number and a value.
        let settings: Vec<_> = frames[9..][..frames[2].into()].chunks(6).collect();
        for (number, value) in [(3, 20_000_u32), (6, 20_000)] {
            let setting = [&[0, number][..], &value.to_be_bytes()].concat();
            assert!(settings.contains(&&setting[..]), "{settings:?}");
        }
        nodes.end().await;
    });
}

#[test]
fn the_progress_of_a_watch_is_neither_before_its_events_nor_before_its_start() {
    run(async {
        let nodes = Nodes::formed_with(1, listen).await;
        // The watches get the ids 0 to 2. The last one starts at revision 100, and asks for regular notices.
        let future = [&field(1, b"c")[..], &[3 << 3, 100, 4 << 3, 1]].concat();
        let [a, b, c] = [field(1, b"a"), field(1, b"b"), future].map(|watch| field(1, &watch));
        let (at, progress) = (nodes.etcd_address(1), field(3, b""));
        let mut call = begin(&at, "etcdserverpb.Watch/Watch", &[&a, &b, &c, &progress]).await;
        for _ in 0..3 {
            receive(&mut call).await.unwrap();
        }
        nodes.put(1, "/v1/kv/a", &[], "event").await;
        let mut answers = Vec::new();
        for _ in 0..3 {
            let frame = receive_bytes(&mut call).await.unwrap();
            answers.push(WatchResponse::decode(&frame[5..]).unwrap());
        }
        let place = |(id, events)| {
            answers
                .iter()
                .position(|answer| (answer.watch_id, answer.events.len()) == (id, events))
        };
        let [event, of_a, of_b] = [(0, 1), (0, 0), (1, 0)].map(place);
        assert!(event.is_some() && of_b.is_some(), "{answers:?}");
        let notice = &answers[of_a.expect("a notice for the first watch")];
        assert_eq!(
            notice.header.unwrap().revision,
            if event < of_a { 2 } else { 1 }
        );
        nodes.end().await;
    });
}

#[test]
fn the_hash_of_a_revision_is_the_same_on_all_nodes() {
    run(async {
        let nodes = Nodes::formed_with(3, listen).await;
        let hash = async |id, revision: u64| {
            let (at, asked) = (nodes.etcd_address(id), json!({ "revision": revision }));
            call(&at, "", "maintenance/hash", asked).await
        };
        let mut hashes = Vec::new();
        for id in 1..=3 {
            call(
                &nodes.etcd_address(id),
                "",
                "kv/put",
                json!({ "key": bytes("a") }),
            )
            .await;
            hashes.push(hash(id, 0).await["hash"].clone());
            for (revision, earlier) in (2..).zip(&hashes) {
                assert_eq!(hash(id, revision).await["hash"], *earlier);
            }
        }
        assert!(hashes[0] != hashes[1] && hashes[1] != hashes[2]);
        assert_eq!(hash(3, 5).await["code"], 11);
        nodes.end().await;
    });
}

#[test]
fn the_election_service_elects_one_candidate_at_a_time() {
    run(async {
        let nodes = Nodes::formed_with(3, |config| {
            listen(config);
            // A candidate leaves in the background. At the end, the leader would wait for that write without a majority.
            config.stop.shutdown = Duration::ZERO;
        })
        .await;
        let at = nodes.etcd_address(2);
        let election = async |method: &str, message: &[u8]| {
            begin(&at, &format!("v3electionpb.Election/{method}"), &[message]).await
        };
        let queued = async |count: usize| {
            let has = || async {
                nodes.get(1, "/v1/kv?prefix=e/").await.json()["data"]
                    .as_array()
                    .unwrap()
                    .len()
                    == count
            };
            nodes.wait_for(has).await;
        };
        let name = field(1, b"e");
        assert_eq!(
            receive(&mut election("Leader", &name).await).await,
            Err("2".to_owned())
        );
        let (mut observer, mut calls) = (election("Observe", &name).await, Vec::new());
        for (lease, value) in [(1, "first"), (2, "leaves"), (3, "ended"), (4, "last")] {
            call(&at, "", "lease/grant", json!({ "ID": lease, "TTL": 600 })).await;
            let message = [&name[..], &[2 << 3, lease], &field(3, value.as_bytes())].concat();
            let at = at.clone();
            calls.push(tokio::spawn(async move {
                receive(&mut begin(&at, "v3electionpb.Election/Campaign", &[&message]).await).await
            }));
            queued(lease.into()).await;
        }
        assert!((&mut calls[0]).await.unwrap().unwrap().contains("e/1"));
        assert!(receive(&mut observer).await.unwrap().contains("first"));
        calls.remove(1).abort();
        queued(3).await;
        call(&at, "", "lease/revoke", json!({ "ID": 3 })).await;
        // The key of the first candidate has revision 2.
        let leader = |revision| {
            field(
                1,
                &[&field(2, b"e/1")[..], &[3 << 3, revision, 4 << 3, 1]].concat(),
            )
        };
        let proclaim = async |revision| {
            receive(
                &mut election("Proclaim", &[leader(revision), field(2, b"news")].concat()).await,
            )
            .await
        };
        assert_eq!(
            (proclaim(3).await, proclaim(2).await.is_ok()),
            (Err("2".to_owned()), true)
        );
        assert!(receive(&mut observer).await.unwrap().contains("news"));
        assert!(!calls[2].is_finished());
        receive(&mut election("Resign", &leader(2)).await)
            .await
            .unwrap();
        assert_eq!((&mut calls[1]).await.unwrap(), Err("2".to_owned()));
        assert!((&mut calls[2]).await.unwrap().unwrap().contains("e/4"));
        assert!(receive(&mut observer).await.unwrap().contains("last"));
        nodes.end().await;
        assert_eq!(receive(&mut observer).await, Err("14".to_owned()));
    });
}
