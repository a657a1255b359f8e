//! Tests of append streams, frame by frame.

use std::time::Duration;

use bytes::{Bytes, BytesMut};
use futures_util::{SinkExt, StreamExt};
use quorate_storage::testing::{blank, log_id};
use quorate_storage::{Kind, Vote};
use tokio::io::DuplexStream;
use tokio_util::codec::{Framed, LengthDelimitedCodec};

use crate::core::DiskLevel;
use crate::health::Gate;
use crate::network::testing::{CLUSTER, Node, Stranger, options};
use crate::peer::{Peer, PeerError};
use crate::wire;
use crate::wire::{Append, Call, Header, PeerResponse, STREAM_PROTOCOL, Segments, id_bytes};

const SOON: Duration = Duration::from_secs(30);

/// Append stream that node 2 serves and the test feeds by hand.
struct ByHand {
    frames: Framed<DuplexStream, LengthDelimitedCodec>,
    served: tokio::task::JoinHandle<Result<(), PeerError>>,
    header: Header,
}

impl ByHand {
    fn open(peer: &Peer, sender: &Stranger, buffer: usize) -> ByHand {
        let (near, far) = tokio::io::duplex(buffer);
        let peer = peer.clone();
        let me = sender.dir.identity();
        ByHand {
            frames: Framed::new(near, wire::codec()),
            served: tokio::spawn(async move { peer.serve(STREAM_PROTOCOL, Box::new(far)).await }),
            header: Header {
                call: Call::Append,
                cluster: id_bytes(CLUSTER).unwrap(),
                from: me.node_id,
                from_uuid: id_bytes(&me.node_uuid).unwrap(),
                boot: sender.dir.boot(),
                to_uuid: [0; 16],
                to: 2,
                vote: Vote {
                    term: 1,
                    node: me.node_id,
                    committed: true,
                },
                seq: 0,
            },
        }
    }

    /// Sends an append of one client entry at `index`, under the next sequence number.
    async fn send(&mut self, index: u64) {
        self.send_of(Kind::Commands, index).await;
    }

    async fn send_of(&mut self, kind: Kind, index: u64) {
        self.try_send(kind, index).await.unwrap();
    }

    async fn try_send(&mut self, kind: Kind, index: u64) -> std::io::Result<()> {
        let mut entry = blank(1, index);
        if kind == Kind::Commands {
            (entry.kind, entry.body) = (kind, Bytes::from_static(b"entry"));
        }
        let append = Append {
            prev: index.checked_sub(1).map(|index| log_id(1, index)),
            commit: None,
            entries: vec![entry],
        };
        let mut frame = Segments::default();
        append.encode(&self.header, &mut frame);
        self.frames.send(frame.into_bytes()).await?;
        self.header.seq += 1;
        Ok(())
    }

    async fn response(&mut self) -> Option<(u64, PeerResponse)> {
        let frame = tokio::time::timeout(SOON, self.frames.next())
            .await
            .unwrap()?;
        let received = PeerResponse::decode(BytesMut::freeze(frame.unwrap())).unwrap();
        Some((received.seq, received.response))
    }

    /// Returns the reason of the refusal that ends the stream.
    async fn refused(mut self) -> String {
        let Some((_, PeerResponse::Refused(reason))) = self.response().await else {
            panic!("not refused");
        };
        self.closed().await.unwrap_err();
        reason
    }

    /// Waits until the other side closes the stream. Returns the result of serving it.
    async fn closed(mut self) -> Result<(), PeerError> {
        assert_eq!(self.response().await, None);
        tokio::time::timeout(SOON, self.served)
            .await
            .unwrap()
            .unwrap()
    }
}

async fn node() -> (std::sync::Arc<Node>, Peer) {
    let node = Node::start(2, Gate::open(), |_, _| {}).await;
    node.raft.runtime_config().elect(false);
    let peer = Peer::new(node.context.clone());
    (node, peer)
}

#[tokio::test]
async fn after_a_conflict_the_connection_is_closed_though_the_peer_holds_it_open() {
    let (node, peer) = node().await;
    let mut stream = ByHand::open(&peer, &Stranger::new(1, CLUSTER), 1 << 20);
    // An append that is under way behind the conflict has no effect.
    stream.send(5).await;
    stream.send(0).await;
    let conflict = stream.response().await;
    assert!(matches!(conflict, Some((0, PeerResponse::Conflict(Some(id)))) if id.index == 4));
    stream.closed().await.unwrap();
    let _ = node;
}

#[tokio::test]
async fn a_node_whose_disk_is_full_takes_no_writes_and_says_so_until_it_has_room() {
    let (node, peer) = node().await;
    let stranger = Stranger::new(1, CLUSTER);
    node.context.health.space.pretend(DiskLevel::Full);
    let mut stream = ByHand::open(&peer, &stranger, 1 << 20);
    // The first entry of a leader's term is accepted: without it, no client could read.
    stream.send_of(Kind::Blank, 0).await;
    let begun = stream.response().await;
    assert!(matches!(begun, Some((0, PeerResponse::Matched(Some(_))))));
    stream.send(1).await;
    let reason = stream.refused().await;
    assert!(reason.contains("the disk is full"), "{reason}");
    assert_eq!(node.last_index(), Some(0));
    node.context.health.space.pretend(DiskLevel::Low);
    let mut stream = ByHand::open(&peer, &stranger, 1 << 20);
    stream.send(1).await;
    let taken = stream.response().await;
    assert!(matches!(taken, Some((0, PeerResponse::Matched(Some(_))))));
}

#[tokio::test]
async fn a_frame_that_does_not_continue_its_stream_ends_it() {
    let (node, peer) = node().await;
    let stranger = Stranger::new(1, CLUSTER);
    type Change = fn(&mut Header);
    let cases: [(Change, &str); 4] = [
        (|next| next.seq += 1, "received frame 2 instead of frame 1"),
        (|next| next.seq -= 1, "received frame 0 instead of frame 1"),
        (
            |next| next.from_uuid = [1; 16],
            "the sender of a stream changed",
        ),
        (|next| next.cluster = [1; 16], "another cluster"),
    ];
    for (change, expected) in cases {
        let mut stream = ByHand::open(&peer, &stranger, 1 << 20);
        stream.send(0).await;
        assert!(stream.response().await.is_some());
        change(&mut stream.header);
        stream.send(1).await;
        let reason = stream.refused().await;
        assert!(reason.contains(expected), "{reason}");
    }
    assert_eq!(node.last_index(), Some(0));
}

#[tokio::test]
async fn a_message_for_another_call_is_refused() {
    let (_node, peer) = node().await;
    let stream = ByHand::open(&peer, &Stranger::new(1, CLUSTER), 1 << 20);
    let mut heartbeat = Segments::default();
    Append::default().encode(&stream.header, &mut heartbeat);
    let heartbeat = heartbeat.into_bytes();
    assert!(peer.call(Call::Append, heartbeat.clone()).await.is_ok());
    let refused = peer.call(Call::Vote, heartbeat).await.unwrap_err();
    assert!(refused.0.contains("the path is for Vote"), "{refused}");
}

#[tokio::test]
async fn bytes_that_are_no_frame_end_the_stream() {
    let (_node, peer) = node().await;
    let stranger = Stranger::new(1, CLUSTER);
    for (bytes, expected) in [
        (&b"nonsense"[..], "protocol version"),
        (b"\x04\0\0\0\x01", "a message ends before its last field"),
    ] {
        let mut stream = ByHand::open(&peer, &stranger, 1 << 20);
        stream.send(0).await;
        assert!(stream.response().await.is_some());
        stream.frames.send(Bytes::from_static(bytes)).await.unwrap();
        let reason = stream.refused().await;
        assert!(reason.contains(expected), "{reason}");
    }

    let mut stream = ByHand::open(&peer, &stranger, 1 << 20);
    stream.send(1).await;
    assert!(stream.response().await.is_some());
    // No frame may have this length.
    let io = stream.frames.get_mut();
    tokio::io::AsyncWriteExt::write_all(io, &[0xff; 8])
        .await
        .unwrap();
    assert!(stream.refused().await.contains("cannot read a frame"));
}

#[tokio::test]
async fn a_peer_that_reads_no_responses_is_given_up() {
    let (_node, peer) = node().await;
    // The buffer has room for one frame, but not for its response and another frame.
    let mut stream = ByHand::open(&peer, &Stranger::new(1, CLUSTER), 64);
    for index in 0..8 {
        // On a busy machine, the node gives up before the last frame is sent.
        if stream.try_send(Kind::Commands, index).await.is_err() {
            break;
        }
    }
    let ended = tokio::time::timeout(SOON + options().heartbeat, stream.served).await;
    let error = ended.unwrap().unwrap().unwrap_err();
    assert_eq!(error.0, "the peer does not read the answers");
}

#[tokio::test]
async fn a_peer_that_opens_a_stream_and_sends_nothing_is_given_up() {
    let (_node, peer) = node().await;
    let stream = ByHand::open(&peer, &Stranger::new(1, CLUSTER), 1 << 20);
    let ended = stream.closed().await.unwrap_err();
    assert_eq!(ended.0, "no frame arrived in time");
}
