//! Tests of append streams and heartbeats.

use quorate_net::tls::MaybeTls;
use tokio::io::BufStream;

use crate::network::scenarios::*;

/// Makes connections that keep what is written until they are flushed, as encrypted ones may do.
#[derive(Clone)]
struct Keeping;

impl Connect for Keeping {
    type Io = BufStream<MaybeTls>;

    async fn connect(&self, addr: &str, lane: Lane) -> std::io::Result<Self::Io> {
        Ok(BufStream::new(Tcp::default().connect(addr, lane).await?))
    }
}

pub async fn an_append_is_flushed(serve: Serve) {
    let node = follower(2, serve).await;
    let mut link = node.patient_link_from(&Stranger::new(1, CLUSTER), Lane::Stream, Keeping);
    let _open = open_stream(&mut link, append(0, 1, 8)).await;
    assert_eq!(node.last_index(), Some(0));
}

pub async fn each_confirmation_has_the_promise_of_the_follower(serve: Serve) {
    let node = follower(2, serve).await;
    let promise = *node
        .context
        .health
        .promise
        .get_or_init(|| Duration::from_millis(1230));
    let leader = Stranger::new(1, CLUSTER);
    for (index, lane) in [(0, Lane::Stream), (1, Lane::Unary)] {
        let mut link = node.patient_link_from(&leader, lane, Tcp::default());
        let confirmed = link.shared.health.confirmed.clone();
        let began = std::time::Instant::now();
        let _open = open_stream(&mut link, append(index, 1, 8)).await;
        let counts = |ack: crate::health::Ack| ack.sent >= began && ack.promise == promise;
        assert!(
            confirmed.by_majority((1, 1), &[[1, 2].into()], counts),
            "{lane:?}"
        );
    }
}

pub async fn answers_come_in_the_order_of_the_requests(serve: Serve) {
    let node = follower(2, serve).await;
    let mut link = node.patient_link_from(&Stranger::new(1, CLUSTER), Lane::Stream, Tcp::default());
    let requests = (0..1000).map(|n| append(n * 10, 10, 100));
    // The requests take two sessions on one connection, as after a probe.
    let (some, rest): (Vec<_>, Vec<_>) = requests.partition(|r| r.prev_log_id.is_none());
    let mut last = None;
    for requests in [some, rest] {
        let count = requests.len();
        let input = stream::iter(requests);
        let mut responses = link.stream_append(input, ttl()).await.unwrap();
        for _ in 0..count {
            let response = timeout(SOON, responses.next()).await.unwrap().unwrap();
            let matched = response.unwrap().unwrap().unwrap().index;
            assert_eq!(matched, last.map_or(9, |last| last + 10));
            last = Some(matched);
        }
        assert!(timeout(SOON, responses.next()).await.unwrap().is_none());
    }
    assert_eq!(last, Some(9999));
}

pub async fn a_heartbeat_passes_an_append_that_is_stuck(serve: Serve) {
    let node = follower(2, serve).await;
    let faults = Faulty::default();
    faults.set(&node.addr, Lane::Stream, Fault::Throttle(64));
    let stranger = Stranger::new(1, CLUSTER);
    // The links are created as openraft creates them.
    let mut network = Network::with_connect(
        stranger.dir.clone(),
        &options(),
        PeerHealth::healthy(),
        faults,
    );
    let mut link = network.new_client(2, &member(&node.addr)).await;
    let mut beats = network.new_heartbeat_client(2, &member(&node.addr)).await;
    let large = stream::iter([append(0, 1, 4 << 20)]);
    let mut responses = link.stream_append(large, ttl()).await.unwrap();
    // The transfer is slower than any timeout, but it makes progress. The link therefore does not give it up.
    let idle = options().election_max;
    assert!(timeout(idle * 2, responses.next()).await.is_err());

    let mut beat = append(0, 0, 0);
    beat.prev_log_id = None;
    let beating = async {
        let beat = stream::iter([beat]);
        let mut responses = beats.stream_append(beat, ttl()).await.unwrap();
        assert!(matches!(responses.next().await, Some(Ok(Ok(None)))));
        assert!(responses.next().await.is_none());
    };
    tokio::select! {
        response = responses.next() => panic!("4 MiB passed at 64 KB/s: {response:?}"),
        () = beating => {}
    }
    assert_eq!(node.last_index(), None);
}

pub async fn a_hung_stream_is_given_up_and_the_next_one_works(serve: Serve) {
    let node = follower(2, serve).await;
    let faults = Faulty::default();
    let stranger = Stranger::new(1, CLUSTER);
    let mut link = node.link_from(&stranger, Lane::Stream, faults.clone());
    let idle = options().election_max;
    for fault in [Fault::HangIn, Fault::HangOut] {
        let mut first = link
            .stream_append(stream::iter([append(0, 1, 8)]), ttl())
            .await
            .unwrap();
        assert!(matches!(first.next().await, Some(Ok(Ok(_)))), "{fault:?}");
        assert!(first.next().await.is_none());
        drop(first);
        faults.set(&node.addr, Lane::Stream, fault);
        let started = Instant::now();
        // More requests may follow, so the session does not end by itself.
        let input = stream::iter([append(0, 1, 8)]).chain(stream::pending());
        let mut responses = link.stream_append(Box::pin(input), ttl()).await.unwrap();
        let response = timeout(SOON, responses.next()).await.unwrap();
        assert!(
            matches!(response, Some(Err(RPCError::Unreachable(_)))),
            "{response:?}"
        );
        assert!(started.elapsed() >= idle);
        assert!(responses.next().await.is_none());
        drop(responses);
        faults.set(&node.addr, Lane::Stream, Fault::None);
    }
    // Each stream has one connection, and its hedge another one if it has begun before the timeout.
    assert!((2..=4).contains(&faults.connected()));
}

pub async fn a_conflict_ends_the_stream_and_the_next_starts_anew(serve: Serve) {
    let node = follower(2, serve).await;
    let faults = Faulty::default();
    let stranger = Stranger::new(1, CLUSTER);
    let mut link = node.patient_link_from(&stranger, Lane::Stream, faults.clone());
    // The follower has no entries. The append after entry 4 conflicts, and so would all appends behind it.
    let input = stream::iter((5..20).map(|n| append(n, 1, 8)));
    let mut responses = link.stream_append(input, ttl()).await.unwrap();
    let response = timeout(SOON, responses.next()).await.unwrap();
    let Some(Ok(Err(AppendError::Conflict { log_id: at, .. }))) = response else {
        panic!("{response:?}");
    };
    assert_eq!(at.index, 4);
    assert!(responses.next().await.is_none());
    drop(responses);

    let input = stream::iter((0..20).map(|n| append(n, 1, 8)));
    let responses = link.stream_append(input, ttl()).await.unwrap();
    let accepted = responses.filter(|response| std::future::ready(matches!(response, Ok(Ok(_)))));
    assert_eq!(timeout(SOON, accepted.count()).await.unwrap(), 20);
    assert_eq!(faults.connected(), 2);

    // The response names the newer leader.
    let newer = node.link_from(&Stranger::new(3, CLUSTER), Lane::Unary, Tcp::default());
    let mut newer = newer;
    let beat = AppendEntriesRequest {
        vote: leader_vote(2, 3),
        prev_log_id: None,
        entries: Vec::new(),
        leader_commit: None,
    };
    newer.append_entries(beat, ttl()).await.unwrap().unwrap();
    let mut responses = link
        .stream_append(stream::iter([append(20, 1, 8)]), ttl())
        .await
        .unwrap();
    let response = timeout(SOON, responses.next()).await.unwrap();
    assert!(
        matches!(response, Some(Ok(Err(AppendError::HigherVote(vote)))) if vote == leader_vote(2, 3)),
        "{response:?}"
    );
}

pub async fn a_large_catch_up_is_answered_frame_by_frame(serve: Serve) {
    let node = follower(2, serve).await;
    let stranger = Stranger::new(1, CLUSTER);
    // The link is patient, because a busy machine may be slow to append 30 MiB.
    let mut link = node.patient_link_from(&stranger, Lane::Stream, Tcp::default());
    let mut responses = link
        .stream_append(stream::iter([append(0, 30, 1 << 20)]), ttl())
        .await
        .unwrap();
    let mut last = None;
    while last < Some(29) {
        let response = timeout(SOON, responses.next()).await.unwrap().unwrap();
        let matched = response.unwrap().unwrap().map(|id| id.index);
        assert!(matched > last);
        last = matched;
    }
    assert!(responses.next().await.is_none());
    drop(responses);

    // A unary request carries the entries that fit, and the response names the last of them.
    let mut unary = node.link_from(&stranger, Lane::Unary, Tcp::default());
    let response = unary.append_entries(append(30, 5, 3 << 20), ttl()).await;
    let Ok(Ok(Some(matched))) = response else {
        panic!("{response:?}");
    };
    assert!(matched.index < 34);
    assert_eq!(Some(matched.index), node.last_index());
}
