//! Sends a request repeatedly, until its outcome is certain or the timeout of the call has expired.
//!
//! Before the first attempt, [`Client::meet`] finds a responsive node. Without this search, a whole attempt could be lost on a frozen
//! node, which accepts connections but never answers. The search uses a cheap read, which may go to several nodes at once. The request
//! itself always goes to one node at a time, so a write is never in progress twice.
//!
//! A report is not given up while its node works on it, because the next attempt would begin that work again. Its silence cannot show
//! whether the node works or has failed, so a probe on another connection does.
//!
//! Random pauses separate the attempts. Their upper limit grows with each attempt.

use std::time::{Duration, Instant};

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use http_body_util::Full;
use hyper::body::Bytes;
use hyper::header::HeaderValue;
use hyper::{Method, Request, Response, StatusCode};
use serde::de::DeserializeOwned;
use tokio::sync::SemaphorePermit;
use tokio::time::{sleep, sleep_until, timeout_at};

use super::answer::{Answer, Error, OF_A_NODE, Read, Unavailable, Unknown, Written};
use super::attempt::{Attempt, Fate, RawAttempt, Step, judge};
use super::balancer::Contact;
use super::bare_digits;
use super::client::{CALLS_MAX, Client, Options};
use super::cluster::view_ask;
use super::end_mark::{END_MARK, EndMark};
use super::pool::{Content, Deadlines, Lost, SendError, silent, url};
use super::request::{Ask, Place, Repeat};
use super::token::TokenSource;

/// Minimum time for a repetition. With less time, it could only turn a certain outcome into an unknown one.
const REPETITION_MIN: Duration = Duration::from_millis(50);
/// Minimum time for an attempt. If less time is left, the client makes no further attempt.
const ATTEMPT_MIN: Duration = Duration::from_millis(5);
/// The client sends the node a timeout that is shorter than its own, by at most this duration. A node still answers
/// when its timeout expires, and the difference leaves time for this response to arrive. The response often makes the
/// outcome certain. If the client itself times out, the outcome stays unknown.
const RESERVE_MAX: Duration = Duration::from_millis(50);

impl Client {
    /// Sends the request, and repeats it until the outcome is certain or the timeout has expired.
    ///
    /// # Errors
    /// See [`Error`]. The variant of the error tells whether the change may have been applied.
    pub async fn ask(&self, ask: &Ask) -> Result<Answer, Error> {
        let (response, address, attempts) = self.call(ask, false).await?;
        self.pass_on_warnings(&response);
        Ok(Answer::new(response, &address, attempts))
    }

    pub(super) fn pass_on_warnings(&self, response: &Response<Content>) {
        let warnings = response.headers().get_all("quorate-warning").iter();
        warnings
            .filter_map(|warning| warning.to_str().ok())
            .for_each(self.warn);
    }

    /// Sends a request as [`Client::ask`] does. Returns the response, the address of the node that sent it, and the number of attempts.
    /// If `streams` is set, a success is returned as soon as it begins, and each attempt gets all the remaining time.
    pub(super) async fn call(
        &self,
        ask: &Ask,
        streams: bool,
    ) -> Result<(Response<Content>, String, u32), Error> {
        let deadline = Instant::now() + self.options.timeout;
        let _turn = self.take_turn(ask, deadline).await?;
        let mut fate = Fate::new(self.endpoints().len());
        let mut share = self.options.attempt;
        let needs_key = matches!(ask.repeat(), Repeat::ByKey(_));
        let mut keyless = (needs_key && !self.options.keys).then(|| ask.without_key());
        self.meet(ask.place(), deadline).await;
        let (mut joined, _flight) = self.join(keyless.as_ref().unwrap_or(ask), deadline).await;
        let mut earliest = Instant::now();
        let mut bare = None;
        loop {
            let asked = bare.as_ref().or(keyless.as_ref()).unwrap_or(ask);
            let RawAttempt {
                address,
                begun,
                result: sent,
            } = match joined.take() {
                Some(first) => first,
                None => match self.next(asked, &fate, earliest, deadline).await {
                    Some(to) => self.attempt(to, asked, streams, share, deadline).await?,
                    None => return Err(fate.end(asked)),
                },
            };
            match &sent {
                Ok(response) if contact(response) == Contact::Node => {
                    self.whom.seek_leader(&address, response.headers());
                }
                _ => self.whom.avoid(&address, begun.elapsed()),
            }
            if let Err(Lost::Other(SendError::NoAnswer(_))) = sent {
                // Whatever has killed this connection has probably killed the idle ones too, and each would cost another attempt.
                self.pool.forget(&address);
            }
            let mut attempt = judge(asked, &address, sent);
            let is_mixed = bare.is_some() && bare_digits::excuse_refusal(&mut attempt);
            if let Some(other) = bare_digits::instead(asked, &attempt) {
                bare = Some(other);
                continue;
            }
            if Instant::now() >= deadline && deadline < begun + share {
                fate.keep_cause(&mut attempt);
            }
            // The node gives up a little earlier than the client.
            if begun.elapsed() >= share - share / 10 {
                share = share.saturating_mul(2);
            }
            earliest = Instant::now() + self.note(&address, &attempt);
            match fate.add(asked, attempt) {
                Step::Over(over) => {
                    return over.map(|response| (response, address, fate.attempts()));
                }
                Step::Again if is_mixed => bare = None,
                Step::Again => {}
                Step::WithoutKey => (keyless, bare) = (Some(ask.without_key()), None),
            }
        }
    }

    /// Makes one attempt of a call that ends at `deadline`. It usually has the time `share`.
    async fn attempt(
        &self,
        address: String,
        ask: &Ask,
        streams: bool,
        share: Duration,
        deadline: Instant,
    ) -> Result<RawAttempt, Error> {
        let (begun, is_report) = (Instant::now(), ask.is_report());
        let until = match ask.repeat() {
            // The request cannot be repeated after a timeout, so this attempt gets all the remaining time.
            Repeat::Never => deadline,
            _ if streams || is_report => deadline,
            Repeat::Read | Repeat::ById | Repeat::ByKey(_) => deadline.min(begun + share),
        };
        // Only another node is a reason to give up a response that is still arriving.
        let is_alone = self.endpoints().len() == 1;
        let deadlines = Deadlines {
            response: until,
            arriving_body: if is_alone { deadline } else { until },
        };
        let result = if is_report && !is_alone {
            Box::pin(self.send_while_ready(&address, ask, deadlines, streams, share)).await?
        } else {
            self.send(&address, ask, deadlines, streams).await?
        };
        Ok(RawAttempt {
            address,
            begun,
            result,
        })
    }

    /// Sends the request once to the node at `address` (`host:port`), even if that node failed before.
    ///
    /// # Errors
    /// If no response arrives in time. Every response counts as a success, whatever its HTTP status is.
    pub async fn ask_one(&self, address: &str, ask: &Ask) -> Result<Answer, SendError> {
        let until = Instant::now() + self.options.timeout.min(self.options.attempt);
        let request = ask
            .request(until - Instant::now())
            .map_err(|error| SendError::NotSent(error.to_string()))?;
        let response = self.deliver(address, request, until.into(), false).await?;
        self.session.saw_response(&response);
        self.whom.met(contact(&response));
        Ok(Answer::new(response, address, 1))
    }

    /// Sends the request once to the node at `address` (`host:port`), even if that node failed before. Unlike
    /// [`Client::ask_one`], it returns the same errors as [`Client::ask`].
    pub async fn ask_once(&self, address: &str, ask: &Ask) -> Result<Answer, Error> {
        let until = Instant::now() + self.options.timeout.min(self.options.attempt);
        let sent = self.send(address, ask, until.into(), false).await?;
        let attempt = judge(ask, address, sent);
        let mut fate = Fate::new(1);
        match fate.add(ask, attempt) {
            Step::Over(over) => over.map(|response| Answer::new(response, address, 1)),
            Step::Again | Step::WithoutKey => Err(fate.end(ask)),
        }
    }

    /// Waits until fewer than [`CALLS_MAX`] calls are in flight. The call keeps its turn until it drops the permit.
    async fn take_turn(
        &self,
        ask: &Ask,
        deadline: Instant,
    ) -> Result<Option<SemaphorePermit<'_>>, Error> {
        if !ask.needs_turn() {
            return Ok(None);
        }
        if let Ok(turn) = self.turns.try_acquire() {
            return Ok(Some(turn));
        }
        // A write that is sent at the last moment would end as unknown.
        let until = deadline - self.options.timeout / 10;
        match timeout_at(until.into(), self.turns.acquire()).await {
            Ok(Ok(turn)) if Instant::now() < until => Ok(Some(turn)),
            _ => Err(Error::Unavailable(Box::new(Unavailable {
                why: format!(
                    "the request was not sent, because {CALLS_MAX} earlier calls of this client were still in flight"
                ),
                problem: None,
                attempts: 0,
            }))),
        }
    }

    /// Waits until the next attempt is due, and returns the address of the node that must get the request. Returns
    /// `None` if too little time is left.
    async fn next(
        &self,
        ask: &Ask,
        fate: &Fate,
        earliest: Instant,
        deadline: Instant,
    ) -> Option<String> {
        let drawn = Instant::now() + before(&self.options, fate.attempts());
        let (_, rests) = self.whom.choose(ask.place());
        let at = rests.into_iter().chain([drawn, earliest]).max()?;
        let is_first = fate.attempts() == 0;
        if at
            + if is_first {
                ATTEMPT_MIN
            } else {
                REPETITION_MIN
            }
            > deadline
        {
            return None;
        }
        if at > Instant::now() {
            sleep_until(at.into()).await;
        }
        // Another call may have found a better node in the meantime.
        Some(self.whom.choose(ask.place()).0)
    }

    pub(super) async fn send(
        &self,
        address: &str,
        ask: &Ask,
        deadlines: Deadlines,
        streams: bool,
    ) -> Result<Result<Response<Content>, Lost>, Error> {
        let until = deadlines.response;
        loop {
            let left = until.saturating_duration_since(Instant::now());
            let left = left - RESERVE_MAX.min(left / 10);
            let mut request = ask.request(left)?;
            self.session.add_to(request.headers_mut());
            if streams {
                // Such a request has much time. If its connection had died unnoticed, the client would wait for all of it.
                self.pool.forget(address);
            }
            let token = self.pool.token().map(TokenSource::last);
            let response = match self.deliver(address, request, deadlines, streams).await {
                Ok(response) => response,
                Err(lost) => return Ok(Err(lost)),
            };
            self.whom.met(contact(&response));
            if response.status() == StatusCode::UNAUTHORIZED
                && self.pool.token().map(TokenSource::read_again) != token
                && Instant::now() < until
            {
                continue;
            }
            self.session.saw_response(&response);
            return Ok(Ok(response));
        }
    }

    /// Sends a report as [`Client::send`] does, but gives it up once the node has passed no probe for the time `share`.
    async fn send_while_ready(
        &self,
        address: &str,
        ask: &Ask,
        deadlines: Deadlines,
        streams: bool,
        share: Duration,
    ) -> Result<Result<Response<Content>, Lost>, Error> {
        let probe = Ask::get(match ask.place() {
            Place::Leader => "/readyz?exclude=shared",
            Place::Anywhere => "/readyz?exclude=leader",
        });
        let failure = async {
            loop {
                sleep(share / 2).await;
                let until = Instant::now() + share / 2;
                let request = probe.request(share / 2).expect("a request without a body");
                let sent = self.pool.send(address, request, until).await;
                // A proxy that refuses the probe says nothing against its node.
                if !sent.is_ok_and(|response| !response.status().is_server_error()) {
                    return sleep_until(until.into()).await;
                }
            }
        };
        tokio::select! {
            biased;
            sent = self.send(address, ask, deadlines, streams) => sent,
            () = failure => Ok(Err(silent(address).into())),
        }
    }

    /// Sends `request` once. The response to a read counts as lost if its body is cut. If `streams` is set, a success is
    /// returned as soon as it begins, and its reader must check the [`EndMark`].
    async fn deliver(
        &self,
        address: &str,
        mut request: Request<Full<Bytes>>,
        deadlines: Deadlines,
        streams: bool,
    ) -> Result<Response<Content>, Lost> {
        if request.method() == Method::GET {
            let headers = request.headers_mut();
            headers.insert(END_MARK, HeaderValue::from_static("1"));
        }
        let sent = self.pool.deliver(address, request, deadlines, |response| {
            streams && response.status().is_success()
        });
        let (mut head, mut body) = sent.await?.into_parts();
        if let Content::Whole(bytes) = &mut body {
            *bytes = EndMark::take(&mut head.headers)
                .strip(bytes)
                .map_err(|cut| {
                    SendError::NoAnswer(format!(
                        "the answer of {} is incomplete: {cut}",
                        url(address)
                    ))
                })?;
        }
        Ok(Response::from_parts(head, body))
    }

    /// Records the result of an attempt for the node at `address`. Returns how long this call must wait before it sends
    /// the request to any node again.
    fn note(&self, address: &str, attempt: &Attempt) -> Duration {
        let (rest, status) = match attempt {
            Attempt::Done(_) | Attempt::Refused(_) => {
                self.whom.answered(address);
                return Duration::ZERO;
            }
            Attempt::NotNow(why) => (why.rest, why.problem.as_ref().map(|p| p.status)),
            Attempt::Doubtful { rest, .. } => (*rest, None),
        };
        self.whom.failed(address, rest);
        match (status, rest) {
            // The leader is overloaded. Another node would only forward the request to it.
            (Some(429), Some(rest)) => asked_for(rest),
            _ => Duration::ZERO,
        }
    }

    /// Sends a read and decodes its response.
    pub(super) async fn read<T: DeserializeOwned>(&self, ask: &Ask) -> Result<Read<T>, Error> {
        self.ask(ask).await?.read()
    }

    /// Reads an object that may not exist. `absent` is the error code of the API for a missing object.
    pub(super) async fn find<T: DeserializeOwned>(
        &self,
        ask: &Ask,
        absent: &str,
    ) -> Result<Option<Read<T>>, Error> {
        match self.read(ask).await {
            Ok(read) => Ok(Some(read)),
            Err(Error::Rejection(rejection)) if rejection.problem.code == absent => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Sends a write and decodes its response.
    pub(super) async fn write<T: DeserializeOwned>(&self, ask: &Ask) -> Result<Written<T>, Error> {
        let answer = self.ask(ask).await?;
        match answer.decode() {
            Ok(value) => Ok(Written {
                value,
                index: answer.index().unwrap_or(0),
                replayed: answer.is_replayed(),
                attempts: answer.attempts,
            }),
            // A success with an unreadable body proves nothing, because another program may have sent it.
            Err(why) => Err(Error::Unknown(Box::new(Unknown {
                why,
                idempotency_key: ask.key().map(|key| key.text().to_owned()),
                check: None,
                attempts: answer.attempts,
            }))),
        }
    }
}

/// Returns whether a node or another program sent the response.
pub(super) fn contact<B>(response: &Response<B>) -> Contact {
    match response.headers().contains_key(OF_A_NODE) {
        true => Contact::Node,
        false => Contact::Stranger,
    }
}

/// If a node has not answered within an eighth of the time limit of an attempt, the client also asks the next node.
const SHARE: u32 = 8;
/// Maximum time for this search, even if the time limit of an attempt is longer.
const TIME_MAX: Duration = Duration::from_secs(2);

impl Client {
    /// Sends a cheap read to one endpoint after another until one of them answers. The client then avoids the silent
    /// endpoints for a while. Does nothing if there is only one endpoint, or if the next request goes to a node that
    /// answered recently.
    pub(super) async fn meet(&self, place: Place, deadline: Instant) {
        let (next, _) = self.whom.choose(place);
        if self.endpoints().len() < 2 || self.whom.is_awake(&next) {
            return;
        }
        let attempt = self.options.attempt.min(TIME_MAX);
        let until = deadline.min(Instant::now() + attempt);
        let mut asked = FuturesUnordered::new();
        let mut silent: Vec<String> = Vec::new();
        let (begun, mut endpoints) = (Instant::now(), self.whom.in_turn());
        endpoints.sort_by_key(|address| *address != next);
        for address in endpoints {
            silent.push(address.clone());
            asked.push(self.hear(address, until));
            let patience = until.min(Instant::now() + attempt / SHARE);
            tokio::select! {
                Some((address, answered)) = asked.next() => {
                    silent.retain(|other| *other != address);
                    if answered {
                        break;
                    }
                }
                () = sleep_until(patience.into()) => {}
            }
        }
        // The client waits for further responses only if no endpoint has answered yet. In that case, it waits until one
        // answers or the time for this search has expired.
        while !self
            .endpoints()
            .iter()
            .any(|address| self.whom.is_awake(address))
            && let Some((address, _)) = asked.next().await
        {
            silent.retain(|other| *other != address);
        }
        for address in silent {
            self.whom.avoid(&address, begun.elapsed());
            self.whom.failed(&address, None);
        }
    }

    /// Asks the node at `address` for its view of the cluster. Returns the address, and true if a node answered before
    /// `until`.
    async fn hear(&self, address: String, until: Instant) -> (String, bool) {
        let left = until.saturating_duration_since(Instant::now());
        let request = view_ask().request(left).expect("a request without a body");
        let sent = self.pool.send(&address, request, until).await;
        let answered = sent.is_ok_and(|response| {
            self.whom.met(contact(&response));
            self.whom.seek_leader(&address, response.headers());
            contact(&response) == Contact::Node
        });
        match answered {
            true => self.whom.answered(&address),
            false => self.whom.failed(&address, None),
        }
        (address, answered)
    }
}

/// Returns the upper limit of the pause before attempt number `attempt`. The first attempt has number 0 and no pause.
fn longest(options: &Options, attempt: u32) -> Duration {
    match attempt.checked_sub(1) {
        None => Duration::ZERO,
        Some(doublings) => options
            .pause_first
            .saturating_mul(1 << doublings.min(20))
            .min(options.pause_max),
    }
}

/// Returns a random pause between zero and the upper limit ("full jitter"). Clients that failed at the same time
/// therefore do not all retry at the same time.
pub(super) fn before(options: &Options, attempt: u32) -> Duration {
    longest(options, attempt).mul_f64(fraction())
}

/// Returns `rest`, the pause that a node asked for, extended by a random part of up to 20 %.
fn asked_for(rest: Duration) -> Duration {
    rest.mul_f64(1.0 + fraction() / 5.0)
}

/// Returns a random number from 0 to 1.
fn fraction() -> f64 {
    // All bits of the first field of a random UUID are random.
    let (random, ..) = uuid::Uuid::new_v4().as_fields();
    f64::from(random) / f64::from(u32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_double_up_to_the_longest() {
        let options = Options {
            pause_first: Duration::from_millis(20),
            pause_max: Duration::from_millis(100),
            ..Options::default()
        };
        let millis: Vec<_> = [0, 1, 2, 3, 4, u32::MAX]
            .map(|attempt| longest(&options, attempt).as_millis())
            .into();
        assert_eq!(millis, [0, 20, 40, 80, 100, 100]);
    }

    #[test]
    fn pauses_are_spread_over_their_length() {
        let options = Options::default();
        let drawn: Vec<_> = (0..200).map(|_| before(&options, 10)).collect();
        assert!(drawn.iter().all(|pause| *pause <= options.pause_max));
        assert!(drawn.iter().any(|pause| *pause < options.pause_max / 4));
        assert!(drawn.iter().any(|pause| *pause > options.pause_max * 3 / 4));
        let second = Duration::from_secs(1);
        assert!((0..200).all(|_| {
            (second..second * 6 / 5 + Duration::from_nanos(9)).contains(&asked_for(second))
        }));
    }
}
