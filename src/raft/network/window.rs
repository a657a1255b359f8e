//! Tracks the frames in flight on an append stream. The writing half adds frames, and the reading half removes them.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use openraft::raft::AppendResult;
use parking_lot::Mutex;
use quorate_storage::{LogId, Vote, now};
use tokio::sync::Notify;
use tokio::time::Instant;

use crate::core::{Line, Types};
use crate::health::{Ack, PeerHealth};
use crate::network::unary::CallError;
use crate::wire::{Append, Header, PeerResponse, check_response, translate};

/// Maximum number of frames in flight. Openraft accepts the same number of requests on the receiving side before it has answered
/// the first one.
const IN_FLIGHT_MAX: usize = 64;
/// Maximum number of bytes in flight (16 MiB). A frame that is larger than this is sent only while no other frame is in flight.
const IN_FLIGHT_BYTES_MAX: usize = 16 << 20;
/// Maximum size of a frame that is [hedged](super::dead_connections). On a narrow link, the copy of a larger one would take too
/// much from the stream.
const HEDGED_BYTES_MAX: usize = 64 << 10;

/// The frames of one replication session that are in flight.
pub struct Window {
    /// Node id of the peer that receives the frames.
    peer: u64,
    health: PeerHealth,
    line: Arc<Line>,
    /// Blocking lock, held only for queue operations and never across an await.
    state: Mutex<WindowState>,
    /// Notified when a frame has been answered.
    room: Notify,
}

struct WindowState {
    /// Each small frame has its content, for a hedge.
    in_flight: VecDeque<(InFlight, Option<(Header, Append)>)>,
    bytes: usize,
    /// Time when the connection last made progress.
    moved: Instant,
    /// Time since when the response to the oldest frame is the next one to come.
    awaited: Instant,
}

/// A frame that has no response yet. This node may still be writing the frame.
#[derive(Clone, Copy)]
pub struct InFlight {
    pub seq: u64,
    pub vote: Vote,
    pub prev: Option<LogId>,
    pub last: Option<LogId>,
    pub len: usize,
    /// Time when this node began to write the frame. [`Window::enter`] sets it.
    pub sent: std::time::Instant,
}

impl Window {
    pub fn new(peer: u64, health: PeerHealth) -> Window {
        Window {
            peer,
            line: health.counters.peers.with(peer),
            health,
            state: Mutex::new(WindowState {
                in_flight: VecDeque::new(),
                bytes: 0,
                moved: Instant::now(),
                awaited: Instant::now(),
            }),
            room: Notify::new(),
        }
    }

    pub fn is_empty(&self) -> bool {
        self.state.lock().in_flight.is_empty()
    }

    pub fn moved(&self) {
        self.state.lock().moved = Instant::now();
    }

    /// Waits until there is room for `frame` in the window, and adds it to the frames in flight.
    pub async fn enter(&self, mut frame: InFlight) {
        loop {
            let room = self.room.notified();
            {
                let mut state = self.state.lock();
                let fits = state.bytes + frame.len <= IN_FLIGHT_BYTES_MAX;
                if state.in_flight.is_empty() || (fits && state.in_flight.len() < IN_FLIGHT_MAX) {
                    if state.in_flight.is_empty() {
                        state.moved = Instant::now();
                        state.awaited = state.moved;
                    }
                    frame.sent = now();
                    state.bytes += frame.len;
                    state.in_flight.push_back((frame, None));
                    self.line.sent(frame.len);
                    return;
                }
            }
            room.await;
        }
    }

    /// Keeps the `content` of the frame that has just entered, if it is small.
    pub fn keep(&self, content: (Header, Append)) {
        if let Some((frame, kept)) = self.state.lock().in_flight.back_mut()
            && frame.len <= HEDGED_BYTES_MAX
        {
            *kept = Some(content);
        }
    }

    /// Returns the content of the oldest frame, if it was kept.
    pub fn oldest(&self) -> Option<(Header, Append)> {
        self.state.lock().in_flight.front()?.1.clone()
    }

    /// Returns once there has been no progress for `idle_max` although frames are in flight.
    pub async fn stuck(&self, idle_max: Duration) {
        self.wait(idle_max, |state| state.moved).await;
    }

    /// Returns once a response has been awaited for `time`. A dead connection still takes bytes, so these do not count.
    pub async fn silent(&self, time: Duration) {
        self.wait(time, |state| state.awaited).await;
    }

    async fn wait(&self, time: Duration, since: fn(&WindowState) -> Instant) {
        loop {
            let deadline = {
                let state = self.state.lock();
                let from = match state.in_flight.is_empty() {
                    true => Instant::now(),
                    false => since(&state),
                };
                from + time
            };
            if deadline <= Instant::now() {
                return;
            }
            tokio::time::sleep_until(deadline).await;
        }
    }

    /// Handles `frame`, which contains the response to the oldest frame in flight. Removes the answered frame from the window.
    pub fn answered(
        &self,
        frame: Option<Result<BytesMut, std::io::Error>>,
    ) -> Result<AppendResult<Types>, CallError> {
        let lost = |what: String| CallError::Lost(what);
        let frame = frame.ok_or_else(|| lost("the peer closed the stream".to_owned()))??;
        let received = PeerResponse::decode(frame.freeze())?;
        let response = received.response;
        if let PeerResponse::Refused(reason) = response {
            return Err(CallError::Refused(reason));
        }
        let asked = {
            let mut state = self.state.lock();
            let asked = state.in_flight.pop_front().map(|(frame, _)| frame);
            state.bytes -= asked.map_or(0, |asked| asked.len);
            state.moved = Instant::now();
            state.awaited = state.moved;
            asked
        };
        self.room.notify_one();
        let asked = asked.filter(|asked| asked.seq == received.seq);
        let asked = asked.ok_or_else(|| lost(format!("unexpected answer {}", received.seq)))?;
        self.health.hear(self.peer, asked.sent, received.signs);
        check_response(&response, asked.prev, asked.last).map_err(lost)?;
        let ack = Ack {
            sent: asked.sent,
            promise: received.signs.promise,
        };
        check_held(&self.health, self.peer, asked.vote, ack, &response)?;
        translate::raft_append_result(response).map_err(lost)
    }
}

/// Checks the response of `peer` to an append that was sent under `vote`. Fails if the peer has lost entries that it had
/// acknowledged before, because the core cannot handle such a follower. If the peer accepts this node as the leader, records
/// `ack`.
pub fn check_held(
    health: &PeerHealth,
    peer: u64,
    vote: Vote,
    ack: Ack,
    response: &PeerResponse,
) -> Result<(), CallError> {
    match response {
        PeerResponse::Matched(matched) => health.heard.acknowledged(peer, vote, *matched),
        PeerResponse::Conflict(Some(at)) => {
            if let Some(why) = health.heard.lost(peer, vote, *at) {
                return Err(CallError::Refused(why));
            }
        }
        _ => return Ok(()),
    }
    health.confirmed.note(peer, vote.term, ack);
    Ok(())
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;
    use crate::wire::Segments;

    fn window() -> Window {
        Window::new(2, PeerHealth::healthy())
    }

    fn id(index: u64) -> Option<LogId> {
        Some(LogId {
            term: 1,
            node: 1,
            index,
        })
    }

    /// Returns frame `seq`, which contains a single entry, with log index `seq`.
    fn frame(seq: u64, len: usize) -> InFlight {
        InFlight {
            seq,
            vote: Vote::default(),
            prev: seq.checked_sub(1).and_then(id),
            last: id(seq),
            len,
            sent: std::time::Instant::now(),
        }
    }

    fn response(seq: u64, response: PeerResponse) -> Option<Result<BytesMut, std::io::Error>> {
        let mut message = Segments::default();
        response.encode(
            seq,
            crate::wire::append::ResponseMeta::default(),
            &mut message,
        );
        Some(Ok(BytesMut::from(&message.into_bytes()[..])))
    }

    #[test]
    fn bytes_under_way_are_bounded_and_a_larger_frame_travels_alone() {
        let window = window();
        let enters = |seq, len| window.enter(frame(seq, len)).now_or_never().is_some();
        assert!(enters(0, IN_FLIGHT_BYTES_MAX + 1), "it is alone");
        assert!(!enters(1, 1));
        let matched = window.answered(response(0, PeerResponse::Matched(id(0))));
        assert!(matched.is_ok());
        assert!(enters(1, IN_FLIGHT_BYTES_MAX - 1));
        assert!(enters(2, 1));
        assert!(!enters(3, 1));
    }

    #[test]
    fn a_response_that_is_not_due_or_claims_too_much_is_not_believed() {
        let vote = Vote::default();
        for (given, believed) in [
            (response(5, PeerResponse::Matched(id(5))), true),
            (response(5, PeerResponse::Conflict(id(4))), true),
            (response(5, PeerResponse::HigherVote(vote)), true),
            (response(4, PeerResponse::Matched(id(5))), false),
            (response(6, PeerResponse::Matched(id(5))), false),
            (response(5, PeerResponse::Matched(id(6))), false),
            (response(5, PeerResponse::Matched(id(3))), false),
            (response(5, PeerResponse::Conflict(id(5))), false),
            (response(5, PeerResponse::Rare(bytes::Bytes::new())), false),
        ] {
            let window = window();
            window.enter(frame(5, 1)).now_or_never().unwrap();
            let text = format!("{given:?}");
            assert_eq!(window.answered(given).is_ok(), believed, "{text}");
        }
        let nothing_asked = window().answered(response(0, PeerResponse::Matched(id(0))));
        assert!(nothing_asked.is_err());
    }

    #[test]
    fn a_peer_that_lacks_what_it_acknowledged_is_not_believed() {
        let window = window();
        window.enter(frame(5, 1)).now_or_never().unwrap();
        assert!(
            window
                .answered(response(5, PeerResponse::Matched(id(5))))
                .is_ok()
        );
        window.enter(frame(6, 1)).now_or_never().unwrap();
        let gone = window.answered(response(6, PeerResponse::Conflict(id(5))));
        assert!(
            matches!(&gone, Err(CallError::Refused(why)) if why.contains("older copy")),
            "{gone:?}"
        );
    }

    #[test]
    fn a_response_confirms_the_leader_as_of_its_own_question_and_no_younger_one() {
        let window = window();
        let confirmed_since = |since: std::time::Instant| {
            let voters = [std::collections::BTreeSet::from([1, 2])];
            let confirmed = &window.health.confirmed;
            confirmed.by_majority((1, 0), &voters, |ack| ack.sent >= since)
        };
        window.enter(frame(5, 1)).now_or_never().unwrap();
        let between = now();
        // This heartbeat reports the commit index, and ends at the same entry as the frame before it.
        let younger = InFlight {
            last: id(5),
            ..frame(6, 1)
        };
        window.enter(younger).now_or_never().unwrap();
        assert!(
            window
                .answered(response(5, PeerResponse::Matched(id(5))))
                .is_ok()
        );
        assert!(!confirmed_since(between));
        assert!(
            window
                .answered(response(6, PeerResponse::Matched(id(5))))
                .is_ok()
        );
        assert!(confirmed_since(between));
    }

    #[tokio::test]
    async fn a_frame_after_a_long_pause_has_its_whole_time() {
        let (pause, idle_max) = (Duration::from_secs(40), Duration::from_secs(30));
        let window = window();
        window.state.lock().moved -= pause;
        window.enter(frame(0, 1)).await;
        assert_eq!(window.stuck(idle_max).now_or_never(), None);
        window.state.lock().moved -= pause;
        assert_eq!(window.stuck(idle_max).now_or_never(), Some(()));
    }
}
