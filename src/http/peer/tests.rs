//! Tests of the peer listener, end to end: real sockets, several nodes.

use axum::http::StatusCode;
use axum::serve::ListenerExt;
use quorate_raft::scenarios::{self, Serve};
use quorate_raft::testing::{CallError, unary_call};
use quorate_raft::{Call, Peer};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

fn serve(listener: TcpListener, peer: Peer) {
    // Nagle's algorithm would delay a small answer until the previous one is acknowledged.
    let listener = listener.tap_io(|io| io.set_nodelay(true).unwrap());
    tokio::spawn(async move { axum::serve(listener, super::router(peer)).await });
}

/// Defines a test for each named scenario between peers, with this listener.
macro_rules! hold {
    ($($claim:ident)*) => {$(
        #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
        async fn $claim() {
            scenarios::$claim(serve as Serve).await;
        }
    )*};
}

hold! {
    an_append_is_flushed
    each_confirmation_has_the_promise_of_the_follower
    answers_come_in_the_order_of_the_requests
    a_heartbeat_passes_an_append_that_is_stuck
    a_hung_stream_is_given_up_and_the_next_one_works
    a_conflict_ends_the_stream_and_the_next_starts_anew
    a_large_catch_up_is_answered_frame_by_frame
    a_request_that_is_not_for_this_node_is_refused_with_the_reason
    one_id_from_two_directories_is_refused_while_the_first_is_connected
    a_node_with_the_certificate_of_another_is_refused
    an_outdated_member_is_refused_also_on_its_open_stream
    a_newer_stream_of_a_peer_takes_over
    a_committed_removal_closes_the_stream_of_the_removed
    a_candidate_that_is_no_member_is_refused_unless_its_log_says_more
    a_pre_vote_and_a_vote_are_decided_by_the_peer
    a_node_tells_whether_it_can_lead_and_refuses_to_once_it_stops
    behind_the_vote_gate_only_appends_pass
    a_peer_that_is_away_is_unreachable_and_found_again
    a_distant_peer_is_reached_although_each_step_takes_many_heartbeats
    a_late_response_confirms_the_leader_only_as_of_its_own_heartbeat
    a_node_says_who_it_is_and_joins_a_cluster_once
    a_snapshot_that_cannot_be_of_its_sender_is_refused_with_the_reason
    a_snapshot_of_a_leader_that_was_replaced_is_answered_with_the_vote_of_now
    heartbeats_pass_a_snapshot_that_is_stuck_and_its_end_can_be_asked_for
    a_snapshot_counts_as_delivered_only_once_it_is_installed
    no_entry_is_applied_before_a_snapshot_that_waits_for_the_disk
    no_entry_is_applied_before_a_snapshot_that_waits_for_another
    a_late_vote_of_a_transfer_does_not_end_the_lease_of_a_newer_leader
}

#[tokio::test]
async fn a_call_that_the_peer_does_not_know_is_no_refusal() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let addr = listener.local_addr().unwrap().to_string();
    tokio::spawn(async move { axum::serve(listener, axum::Router::new()).await });
    let response = unary_call(&addr, Call::CanLead, "body".into()).await;
    assert_eq!(response, Err(CallError::Unsupported));
}

/// Returns the response to `head` and `body`, with its status line.
async fn exchange(addr: &str, head: &str, body: &[u8]) -> String {
    let mut io = TcpStream::connect(addr).await.unwrap();
    let head = format!(
        "{head} HTTP/1.1\r\nhost: x\r\nconnection: close\r\ncontent-length: {}\r\n\r\n",
        body.len()
    );
    io.write_all(head.as_bytes()).await.unwrap();
    // The listener may answer and close before it has read a body that is too large.
    let _ = io.write_all(body).await;
    let mut response = Vec::new();
    let _ = io.read_to_end(&mut response).await;
    String::from_utf8_lossy(&response).into_owned()
}

#[tokio::test]
async fn a_request_that_no_peer_sends_is_answered_with_a_status() {
    let addr = scenarios::serving(serve as Serve).await;
    let cases = [
        ("GET /raft/stream", 0, StatusCode::UPGRADE_REQUIRED),
        ("GET /raft/hello", 0, StatusCode::METHOD_NOT_ALLOWED),
        ("POST /v1/transfers", 0, StatusCode::NOT_FOUND),
        ("POST /raft/hello", 3, StatusCode::CONFLICT),
        (
            "POST /raft/append",
            (8 << 20) + 1,
            StatusCode::PAYLOAD_TOO_LARGE,
        ),
    ];
    for (head, len, status) in cases {
        let response = exchange(&addr, head, &vec![0xff; len]).await;
        let line = format!("HTTP/1.1 {}", status.as_u16());
        assert!(response.starts_with(&line), "{head}: {response}");
    }
}
