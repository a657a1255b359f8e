//! Sends the first attempts of a [group](super::joiner) of calls in one request, and gives each call its own response.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use hyper::header::{CONTENT_LENGTH, HeaderName};
use hyper::{Response, StatusCode};
use serde_json::value::RawValue;

use super::api::joined::{JOINED_PATH, JoinedRequests, JoinedResponse, JoinedResponses};
use super::attempt::RawAttempt;
use super::client::Client;
use super::joiner::{CallGroup, CallPart, Flight, WAIT_MAX, WaitingCall};
use super::pool::{Content, Lost, SendError, url};
use super::request::{Ask, Place, Repeat};

/// The statuses of 4xx that a single request would get too. Any other one may refuse only the joined form, as a node without its path does,
/// or a proxy that does not know it.
const ALSO_ALONE: [u16; 7] = [401, 408, 410, 421, 425, 429, 499];

impl Client {
    /// Returns the first attempt of `ask` if it was joined with others. The call must keep the flight until it ends.
    pub(super) async fn join(
        &self,
        ask: &Ask,
        deadline: Instant,
    ) -> (Option<RawAttempt>, Option<Arc<Flight>>) {
        // A call that has little time left would shorten the attempt of the others.
        if !ask.can_join() || Instant::now() + self.joined_share() + WAIT_MAX > deadline {
            return (None, None);
        }
        let (answer, answered) = tokio::sync::oneshot::channel();
        let call = || WaitingCall {
            request: ask.joined(),
            deadline,
            answer,
        };
        match self.joiner.enter(call) {
            CallPart::Alone(flight) => return (None, flight.map(Arc::new)),
            CallPart::Follows => {}
            // The others must not depend on this call, which can be cancelled.
            CallPart::Opens(group) => drop(tokio::spawn(self.clone().send_group(group))),
        }
        // The sender may belong to a runtime that no longer runs.
        let until = deadline.min(Instant::now() + WAIT_MAX + self.joined_share() * 5 / 4);
        if let Ok(Ok((sent, flight))) = tokio::time::timeout_at(until.into(), answered).await {
            return (sent, Some(flight));
        }
        let why = "the runtime that sends joined calls has stopped".to_owned();
        let sent = RawAttempt {
            address: self.whom.choose(Place::Leader).0,
            begun: Instant::now(),
            result: Err(SendError::NoAnswer(why).into()),
        };
        (Some(sent), None)
    }

    /// Returns the time of a joined attempt. It leaves each call the time for one of its own.
    fn joined_share(&self) -> Duration {
        self.options.attempt.min(self.options.timeout / 2)
    }

    async fn send_group(self, group: CallGroup) {
        let (calls, flight) = group.close().await;
        let mut attempts = self.attempt_together(&calls).await.into_iter();
        flight.land();
        let flight = Arc::new(flight);
        for call in calls {
            let _ = call.answer.send((attempts.next(), flight.clone()));
        }
    }

    /// Returns the attempt of each of `calls`, or none if they must be sent alone.
    async fn attempt_together(&self, calls: &[WaitingCall]) -> Vec<RawAttempt> {
        let (begun, (address, rests)) = (Instant::now(), self.whom.choose(Place::Leader));
        let deadlines = calls.iter().map(|call| call.deadline);
        let until = deadlines.fold(begun + self.joined_share(), Instant::min);
        // Each call waits by itself for a node that has asked for a pause.
        if calls.len() < 2 || rests.is_some() || until <= begun {
            return Vec::new();
        }
        let requests: Vec<&RawValue> = calls.iter().map(|call| &*call.request).collect();
        let ask = Ask::post(JOINED_PATH, &JoinedRequests { requests }, Repeat::ById);
        let sent = self.send(&address, &ask, until.into(), false).await;
        let results = match sent.expect("the client has built a valid request") {
            Ok(whole) if refuses_joining(whole.status()) => {
                self.joiner.pause();
                return Vec::new();
            }
            Ok(whole) => split(&address, whole, calls.len()),
            Err(lost) => calls.iter().map(|_| Err(lost.clone())).collect(),
        };
        let attempt = |result| RawAttempt {
            address: address.clone(),
            begun,
            result,
        };
        results.into_iter().map(attempt).collect()
    }
}

fn refuses_joining(status: StatusCode) -> bool {
    status.is_client_error() && !ALSO_ALONE.contains(&status.as_u16())
}

/// Returns the responses of the `count` requests that `whole` answers. An error of the whole is that of each.
fn split(
    address: &str,
    whole: Response<Content>,
    count: usize,
) -> Vec<Result<Response<Content>, Lost>> {
    let (mut head, body) = whole.map(|body| body.whole()).into_parts();
    head.headers.remove(CONTENT_LENGTH);
    let with_body = |body: Bytes| Response::from_parts(head.clone(), Content::Whole(body));
    if !head.status.is_success() {
        return (0..count).map(|_| Ok(with_body(body.clone()))).collect();
    }
    let unpack = |own: &JoinedResponse<'_>| {
        let mut response = with_body(body.slice_ref(own.body.get().as_bytes()));
        *response.status_mut() = StatusCode::from_u16(own.status).ok()?;
        for (name, value) in &own.headers {
            let name: HeaderName = name.parse().ok()?;
            response.headers_mut().insert(name, value.parse().ok()?);
        }
        Some(response)
    };
    let joined = serde_json::from_slice::<JoinedResponses<'_>>(&body).ok();
    let responses = joined.map(|joined| joined.responses).unwrap_or_default();
    let unreadable = || {
        let why = format!("the answer of {} cannot be read", url(address));
        SendError::NoAnswer(why).into()
    };
    // With another number of responses, none can be told to belong to its request.
    let own = |place| responses.get(place).filter(|_| responses.len() == count);
    let result = |place| own(place).and_then(unpack).ok_or_else(unreadable);
    (0..count).map(result).collect()
}
