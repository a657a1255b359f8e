//! Links to peers that answer wrongly or not at all.

use futures_util::FutureExt;
use openraft::network::v2::RaftNetworkV2;
use quorate_storage::testing::log_id;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;

use super::*;
use crate::core::Options;
use crate::health::PeerHealth;
use crate::network::connect::Tcp;
use crate::network::factory::Network;
use crate::network::scenarios::append;
use crate::network::testing::Stranger;
use crate::tests::cluster::PATIENCE;

/// Answers one call after the other with `responses`, each on a connection of its own.
async fn answer_calls(listener: &TcpListener, responses: Vec<(u64, PeerResponse)>) {
    for (seq, response) in responses {
        let (mut io, _) = listener.accept().await.unwrap();
        let mut request = Vec::new();
        let whole = loop {
            io.read_buf(&mut request).await.unwrap();
            let text = String::from_utf8_lossy(&request);
            let Some((head, _)) = text.split_once("\r\n\r\n") else {
                continue;
            };
            let length = head.lines().find_map(|line| {
                let (name, value) = line.split_once(": ")?;
                name.eq_ignore_ascii_case("content-length")
                    .then(|| value.parse::<usize>().unwrap())
            });
            break head.len() + 4 + length.unwrap();
        };
        while request.len() < whole {
            io.read_buf(&mut request).await.unwrap();
        }
        let mut body = Segments::default();
        response.encode(
            ASKS_FOR_PROMISE + seq,
            crate::wire::append::ResponseMeta::default(),
            &mut body,
        );
        let head = format!(
            "HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: {}\r\n\r\n",
            body.len()
        );
        io.write_all(head.as_bytes()).await.unwrap();
        io.write_all(&body.into_bytes()).await.unwrap();
    }
}

/// Returns a link for unary calls to `listener`, and the data directory of its node.
fn link_to(listener: &TcpListener) -> (Stranger, Link<Tcp>) {
    let stranger = Stranger::new(1, &"0".repeat(32));
    let member = Member {
        peer_addr: listener.local_addr().unwrap().to_string(),
        ..Member::default()
    };
    let health = PeerHealth::healthy();
    let patient = Options {
        election_max: PATIENCE,
        ..Options::default()
    };
    let network = Network::new(stranger.dir.clone(), &patient, health);
    let link = network.link(2, &member, Lane::Unary);
    (stranger, link)
}

/// Sends a heartbeat of node 1, which leads in term 1.
async fn beat(link: &mut Link<Tcp>) -> Result<AppendResult<Types>, RpcError> {
    let within = RPCOption::new(Duration::from_secs(30));
    link.append_entries(append(0, 0, 0), within).await
}

#[tokio::test]
async fn a_response_to_another_call_or_to_more_than_was_asked_is_an_error() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (_dir, mut link) = link_to(&listener);
    let more = Some(log_id(1, 7));
    let responses = vec![
        (1, PeerResponse::Matched(None)),
        (1, PeerResponse::Matched(None)),
        (3, PeerResponse::Matched(more)),
        (4, PeerResponse::Matched(None)),
    ];
    let answering = tokio::spawn(async move { answer_calls(&listener, responses).await });
    assert!(beat(&mut link).await.is_ok());
    let earlier = format!("the answer to request {}", ASKS_FOR_PROMISE + 1);
    for says in [&earlier, "received the wrong match"] {
        match beat(&mut link).await {
            Err(RPCError::Network(error)) => {
                assert!(error.to_string().contains(says), "{error}");
            }
            other => panic!("{other:?}"),
        }
    }
    assert!(beat(&mut link).await.is_ok());
    answering.await.unwrap();
}

#[tokio::test]
async fn a_silent_leader_sends_only_to_peers_that_accepted_no_connection() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let (_dir, mut link) = link_to(&listener);
    let silence = link.shared.health.silence.clone();
    let answering = answer_calls(&listener, vec![(1, PeerResponse::Matched(None))]);
    let (answered, ()) = tokio::join!(beat(&mut link), answering);
    assert!(answered.is_ok(), "{answered:?}");
    silence.set(true);
    let refused = beat(&mut link).await;
    assert!(matches!(refused, Err(RPCError::Unreachable(_))));
    assert!(listener.accept().now_or_never().is_none());
    // The peer stops and returns while the leader is silent.
    drop(listener);
    silence.set(false);
    let refused = beat(&mut link).await.unwrap_err().to_string();
    assert!(refused.contains("cannot connect"), "{refused}");
    silence.set(true);
    let listener = TcpListener::bind(address).await.unwrap();
    let responses = vec![(3, PeerResponse::Matched(None))];
    let answering = tokio::spawn(async move { answer_calls(&listener, responses).await });
    let answered = beat(&mut link).await;
    assert!(answered.is_ok(), "{answered:?}");
    answering.await.unwrap();
}

#[test]
fn pauses_grow_to_half_a_heartbeat() {
    let stranger = Stranger::new(1, &"0".repeat(32));
    let options = Options {
        heartbeat: Duration::from_millis(200),
        ..Options::default()
    };
    let network = Network::new(stranger.dir.clone(), &options, PeerHealth::healthy());
    let link = network.link(2, &Member::default(), Lane::Stream);
    let pauses: Vec<_> = link
        .backoff()
        .unwrap()
        .take(6)
        .map(|p| p.as_millis())
        .collect();
    assert_eq!(pauses, [10, 20, 40, 80, 100, 100]);
}
