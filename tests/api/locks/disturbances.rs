//! The locks and watches of the Rust client behind endpoints that hang, are slow, or rewrite streams.

use std::time::Duration;

use quorate_client::kv::Put;
use quorate_client::{Client, Error, Options};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::{PATIENCE, formed};
use crate::nodes::{patient, run};

/// Returns the URL of an endpoint that calls `serve` with each connection and its number.
async fn endpoint<F: Future<Output = ()> + Send + 'static>(
    serve: impl Fn(TcpStream, u32) -> F + Send + 'static,
) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(async move {
        for number in 0.. {
            let (connection, _) = listener.accept().await.unwrap();
            tokio::spawn(serve(connection, number));
        }
    });
    url
}

/// Answers a request as a node of a foreign cluster, and sends the body in pieces of `size` bytes.
async fn trickle(mut connection: TcpStream, body: impl AsRef<[u8]>, size: usize) {
    let mut request = Vec::new();
    while !request.ends_with(b"\r\n\r\n") {
        let Ok(byte) = connection.read_u8().await else {
            return;
        };
        request.push(byte);
    }
    let head = "HTTP/1.1 200 OK\r\nquorate-served-by: 1\r\nquorate-session: v1.0000000a.1.1\r\nconnection: close\r\n\r\n";
    for piece in [head.as_bytes()]
        .into_iter()
        .chain(body.as_ref().chunks(size))
    {
        if connection.write_all(piece).await.is_err() {
            return;
        }
        sleep(Duration::from_millis(1)).await;
    }
}

async fn forward(connection: &mut TcpStream, address: &str) {
    if let Ok(mut node) = TcpStream::connect(address).await {
        let _ = copy_bidirectional(connection, &mut node).await;
    }
}

#[test]
fn a_watch_reads_every_form_of_server_sent_events() {
    run(async {
        let stream = "\u{feff}id: 1.0\nevent: delete\n: ping\ndata: {\"key\":\"a: \u{e9}\"}\n\n: ping\n\n\nretry: 5\n\ndata: ping\n\n\
            event:delete\r\nid:2.0\r\ndata:{\"key\":\r\ndata\r\ndata: \"b\"}\r\n\r\nid: 3.0\revent: delete\rdata: {\"key\":\"c\"}\r\r";
        for size in [1, stream.len()] {
            let url = endpoint(move |connection, _| trickle(connection, stream, size)).await;
            let mut events = Client::new(&[url], patient()).unwrap().watch("", None);
            for (id, key) in [("1.0", "a: \u{e9}"), ("2.0", "b"), ("3.0", "c")] {
                let event = timeout(PATIENCE, events.next()).await.unwrap().unwrap();
                assert_eq!((&*event.id, event.data["key"].as_str()), (id, Some(key)));
            }
        }
    });
}

#[test]
fn the_timeout_ends_an_answer_that_arrives_slowly() {
    run(async {
        let url = endpoint(|connection, _| trickle(connection, "x".repeat(1_000_000), 1)).await;
        let options = Options {
            timeout: Duration::from_millis(400),
            ..Options::default()
        };
        let client = Client::new(&[url], options).unwrap();
        let read = timeout(PATIENCE, client.get("k")).await;
        assert!(matches!(read, Ok(Err(Error::Unavailable(_)))), "{read:?}");
    });
}

#[test]
fn a_watch_does_not_resume_in_another_history() {
    run(async {
        let (nodes, _) = formed(1).await;
        let address = nodes.addresses[0].clone();
        let url = endpoint(move |mut connection, number| {
            let address = address.clone();
            async move {
                if number == 0 {
                    trickle(connection, "id: 1.0\nevent: delete\ndata: {}\n\n", 100).await;
                } else {
                    forward(&mut connection, &address).await;
                }
            }
        });
        let client = Client::new(&[url.await], patient()).unwrap();
        let mut events = client.watch("", None);
        events.next().await.unwrap();
        assert_eq!(
            client.get("k").await.unwrap_err().code(),
            Some("history_changed")
        );
        client.put(&Put::new("k", "v")).await.unwrap();
        assert_eq!(
            events.next().await.unwrap_err().code(),
            Some("history_changed")
        );
        nodes.end().await;
    });
}

#[test]
fn a_candidate_further_back_notices_that_its_key_was_deleted() {
    run(async {
        let (nodes, url) = formed(1).await;
        nodes.put(1, "/v1/kv/job/a?ttl=600s", &[], "").await;
        nodes.put(1, "/v1/kv/job/b?ttl=600s", &[], "").await;
        let client = Client::new(&[url], patient()).unwrap();
        let mut lock = client
            .campaign("job", "".into(), Duration::from_secs(3))
            .await
            .unwrap();
        let key = format!("/v1/kv/{}", lock.key());
        let mut waiting = Box::pin(lock.acquire());
        assert!(
            timeout(Duration::from_millis(500), &mut waiting)
                .await
                .is_err()
        );
        nodes.ask(1, "DELETE", &key, &[], "").await;
        let ended = timeout(PATIENCE, waiting).await;
        assert!(matches!(ended, Ok(Err(Error::Invalid(_)))), "{ended:?}");
        nodes.end().await;
    });
}

#[test]
fn a_short_lock_is_kept_when_its_endpoint_begins_to_hang() {
    run(async {
        let (nodes, direct) = formed(1).await;
        let hangs = CancellationToken::new();
        let shared = (nodes.addresses[0].clone(), hangs.clone());
        let url = endpoint(move |mut connection, _| {
            let (address, hangs) = shared.clone();
            async move {
                hangs
                    .run_until_cancelled(forward(&mut connection, &address))
                    .await;
                std::future::pending::<()>().await;
            }
        });
        let options = Options {
            follow_leader: false,
            ..Options::default()
        };
        let client = Client::new(&[url.await, direct], options).unwrap();
        let ttl = Duration::from_secs(4);
        let lock = client.lock("job", ttl).await.unwrap();
        hangs.cancel();
        assert!(
            timeout(ttl + ttl / 4, lock.lost(Duration::ZERO))
                .await
                .is_err()
        );
        lock.release().await.unwrap();
        nodes.end().await;
    });
}
