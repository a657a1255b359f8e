//! Classifies the result of each attempt to send a request, and combines the results of all attempts of a call. After an attempt that
//! may have been applied, the outcome stays unknown until a later response proves whether the request was applied.

use std::time::{Duration, Instant};

use hyper::{Response, StatusCode};

use super::answer::{Error, OF_A_NODE, Problem, Rejection, Unavailable, Unknown, parsed};
use super::pool::{Content, Lost, SendError, url};
use super::request::{Ask, Key, Repeat};
use crate::api::batch::{BatchResult, BatchResults};
use crate::api::problem::Outcome;

/// The error code for a server that refuses the certificate of this client.
const CERTIFICATE_REFUSED: &str = "certificate_refused";

/// An attempt that is not classified yet.
#[derive(Debug)]
pub(super) struct RawAttempt {
    pub(super) address: String,
    pub(super) begun: Instant,
    pub(super) result: Result<Response<Content>, Lost>,
}

/// The result of one attempt.
#[derive(Debug)]
pub enum Attempt {
    /// The request was executed.
    Done(Response<Content>),
    /// The request was refused and changed nothing. A retry at once would not help.
    Refused(Problem),
    /// The request changed nothing, but a retry may succeed.
    NotNow(NotNow),
    /// The request may have been applied, or may still be applied later.
    Doubtful {
        /// Human-readable description of the failure.
        why: String,
        /// The API path where the client can look up the result, if a node provided one.
        check: Option<String>,
        /// The pause that the node asks for before the next attempt.
        rest: Option<Duration>,
    },
}

/// The reason why an attempt changed nothing.
#[derive(Clone, Debug)]
pub struct NotNow {
    /// Human-readable description of the reason.
    pub why: String,
    /// The reported error, if there was a response. If a retry at the same address would get the same response, another server
    /// may still accept the request.
    pub problem: Option<Problem>,
    /// The pause that the node asks for before the next attempt.
    pub rest: Option<Duration>,
}

impl NotNow {
    /// Returns the error if a retry at the same address would get the same response.
    pub fn refusal(&self) -> Option<&Problem> {
        self.problem
            .as_ref()
            .filter(|problem| !is_transient(problem))
    }
}

/// Classifies `sent`, which is the response of the node at `address` to the request `ask`, or the reason why there is
/// no response.
pub fn judge(ask: &Ask, address: &str, sent: Result<Response<Content>, Lost>) -> Attempt {
    let response = match sent {
        Ok(response) => response,
        Err(Lost::CertificateRefused(why)) => {
            return refused(StatusCode::FORBIDDEN, CERTIFICATE_REFUSED.to_owned(), why);
        }
        Err(Lost::Other(SendError::NotSent(why))) => return not_now(why, None, None),
        Err(Lost::Other(SendError::NoAnswer(why))) => return doubtful(ask, why, None, None),
    };
    let status = response.status();
    let rest = retry_after(&response);
    if status.is_success() || status == StatusCode::NOT_MODIFIED {
        if response.headers().contains_key(OF_A_NODE) {
            return Attempt::Done(response);
        }
        return doubtful(ask, stranger(address, status), None, rest);
    }
    let Some(problem) = problem(&response) else {
        return match is_refusal(ask, status) {
            true if is_lasting(status) => {
                let code = format!("http_{}", status.as_u16());
                refused(status, code, proxy(address, status))
            }
            true => not_now(stranger(address, status), None, rest),
            // A proxy may have forwarded the request before it failed.
            false => doubtful(ask, stranger(address, status), None, rest),
        };
    };
    if !problem.is_not_applied() {
        doubtful(ask, problem.to_string(), problem.check, rest)
    } else if is_transient(&problem) {
        not_now(problem.to_string(), Some(problem), rest)
    } else {
        Attempt::Refused(problem)
    }
}

/// Returns true if `status`, with which another program than a node answered, proves that the request `ask` was not applied.
fn is_refusal(ask: &Ask, status: StatusCode) -> bool {
    match status.as_u16() {
        // A proxy also answers this when it no longer waits for a node.
        408 | 499 => false,
        // A proxy may have sent the request twice. The first copy may have been applied, and the second one refused for that
        // reason. If the request has an id or an idempotency key, the second copy gets the same response as the first one.
        404 | 409 | 410 | 412 | 422 => *ask.repeat() != Repeat::Never,
        _ => status.is_client_error(),
    }
}

/// Returns true if the same program would answer a retry with the same `status`. Status 404 does not count, because the program
/// may be a proxy that does not know its nodes yet.
fn is_lasting(status: StatusCode) -> bool {
    !matches!(status.as_u16(), 404 | 421 | 425 | 429)
}

fn proxy(address: &str, status: StatusCode) -> String {
    let url = url(address);
    format!("{url} refuses the request with HTTP {status}, and is not a node of Quorate")
}

fn stranger(address: &str, status: StatusCode) -> String {
    let url = url(address);
    format!("{url} is not a client port of Quorate: it answers HTTP {status}")
}

/// Returns true if the same request may succeed later. A node that is not the leader answers
/// 421, but so does a node that does not know the host name in the URL.
fn is_transient(problem: &Problem) -> bool {
    let is_misdirected = problem.status == 421 && problem.code != "wrong_host";
    problem.retryable || is_misdirected || problem.status >= 500
}

fn problem(response: &Response<Content>) -> Option<Problem> {
    let mut problem: Problem = serde_json::from_slice(&response.body().whole()).ok()?;
    problem.status = response.status().as_u16();
    Some(problem)
}

fn retry_after(response: &Response<Content>) -> Option<Duration> {
    let seconds: u32 = parsed(response.headers(), "retry-after")?;
    Some(Duration::from_secs(seconds.into()))
}

/// Builds the result for a refusal that does not come from a node. Another address may lead to a node that accepts the request.
fn refused(status: StatusCode, code: String, why: String) -> Attempt {
    let problem = Problem {
        status: status.as_u16(),
        code,
        detail: why.clone(),
        outcome: Outcome::NotApplied.name().to_owned(),
        ..Problem::default()
    };
    not_now(why, Some(problem), None)
}

fn not_now(why: String, problem: Option<Problem>, rest: Option<Duration>) -> Attempt {
    Attempt::NotNow(NotNow { why, problem, rest })
}

/// Classifies an attempt without a clear response. A write may have been applied. A read changes nothing, so it can be
/// repeated.
fn doubtful(ask: &Ask, why: String, check: Option<String>, rest: Option<Duration>) -> Attempt {
    match ask.repeat() {
        Repeat::Read => not_now(why, None, rest),
        Repeat::ById | Repeat::ByKey(_) | Repeat::Never => Attempt::Doubtful { why, check, rest },
    }
}

/// The outcome of a call so far.
#[derive(Clone, Debug, Default)]
pub struct Fate {
    attempts: u32,
    /// The first attempt that may have been applied, if there was one. The outcome of the call then stays unknown until
    /// a later response proves whether the request was applied.
    doubt: Option<Doubt>,
    /// The last response, or the last failure if there was no response.
    last: Option<NotNow>,
    /// Number of endpoints of the client.
    endpoints: usize,
    /// Number of lasting refusals since a node last asked for a retry.
    refusals: usize,
}

#[derive(Clone, Debug)]
struct Doubt {
    why: String,
    check: Option<String>,
}

/// The next step of a call after an attempt.
#[derive(Debug)]
pub enum Step {
    /// The outcome is certain, or the request must not be repeated.
    Over(Result<Response<Content>, Error>),
    /// Send the request again.
    Again,
    /// Send the request again without an idempotency key, because the cluster cannot hold more keys.
    WithoutKey,
}

impl Fate {
    /// Begins a call of a client with this number of endpoints.
    pub fn new(endpoints: usize) -> Fate {
        Fate {
            endpoints,
            ..Fate::default()
        }
    }

    /// Returns the number of attempts so far.
    pub fn attempts(&self) -> u32 {
        self.attempts
    }

    /// Adds the result of one attempt to send `ask`, and returns the next step.
    pub fn add(&mut self, ask: &Ask, attempt: Attempt) -> Step {
        self.attempts += 1;
        match attempt {
            Attempt::Done(response) => Step::Over(self.done(ask, response)),
            Attempt::Refused(problem) => Step::Over(Err(self.refused(ask, problem))),
            Attempt::NotNow(why) => {
                // No earlier attempt can have been applied, so a single attempt without a key cannot execute the write
                // twice. If the caller chose the key, the key is kept, because an earlier request may have used it.
                let full = is(&why, "idempotency_keys_full") && self.doubt.is_none();
                // A repetition would begin the same work again, with no more time.
                let is_too_long = is(&why, "read_timeout") && ask.is_report();
                match (why.refusal(), &why.problem) {
                    (Some(_), _) => self.refusals += 1,
                    (None, Some(_)) => self.refusals = 0,
                    (None, None) => {}
                }
                // A response says more than a node that does not answer.
                let known = self.last.as_ref().and_then(|last| last.problem.as_ref());
                if why.problem.is_some() || known.is_none() {
                    self.last = Some(why);
                }
                let is_refused_by_all = self.refusals > 0 && self.refusals >= self.endpoints;
                if is_too_long || (is_refused_by_all && self.doubt.is_none()) {
                    return Step::Over(Err(self.end(ask)));
                }
                match full && matches!(ask.key(), Some(Key::Made(_))) {
                    true => Step::WithoutKey,
                    false => Step::Again,
                }
            }
            Attempt::Doubtful { why, check, .. } => {
                self.doubt.get_or_insert(Doubt { why, check });
                match ask.repeat() {
                    Repeat::Never => Step::Over(Err(self.end(ask))),
                    Repeat::Read | Repeat::ById | Repeat::ByKey(_) => Step::Again,
                }
            }
        }
    }

    /// Gives an attempt that the end of the call has cut short the cause of the earlier ones. It may have had only milliseconds, so its
    /// own timeout would hide a cause such as an expired certificate.
    pub fn keep_cause(&self, attempt: &mut Attempt) {
        if let (Attempt::NotNow(short), Some(earlier)) = (attempt, &self.last)
            && short.problem.is_none()
        {
            short.why.clone_from(&earlier.why);
        }
    }

    /// Returns the error to report when no time is left for another attempt.
    pub fn end(&self, ask: &Ask) -> Error {
        if let Some(doubt) = &self.doubt {
            return self.unknown(ask, doubt.why.clone(), doubt.check.clone());
        }
        let last = self.last.clone();
        if let Some(problem) = last.as_ref().and_then(NotNow::refusal) {
            return self.rejection(problem.clone());
        }
        Error::Unavailable(Box::new(Unavailable {
            why: last.as_ref().map_or(
                "the timeout is too short for a request".to_owned(),
                |last| last.why.clone(),
            ),
            problem: last.and_then(|last| last.problem),
            attempts: self.attempts,
        }))
    }

    /// The response to a batch is a success even if it has refusals, for which the rule of [`Fate::refused`] holds.
    fn done(&self, ask: &Ask, response: Response<Content>) -> Result<Response<Content>, Error> {
        let is_partial = response.status() == StatusCode::MULTI_STATUS;
        // With an idempotency key, each attempt gets the same results.
        let Some(doubt) = self
            .doubt
            .as_ref()
            .filter(|_| is_partial && ask.key().is_none())
        else {
            return Ok(response);
        };
        let is_open = |row: &BatchResult<'_>| row.code.is_some() && row.is_final != Some(true);
        let batch: Result<BatchResults, _> = serde_json::from_slice(&response.body().whole());
        match batch
            .ok()
            .and_then(|batch| batch.results.into_iter().find(is_open))
        {
            Some(BatchResult { id, detail, .. }) => {
                let why = format!("{}; then {id}: {}", doubt.why, detail.unwrap_or_default());
                Err(self.unknown(ask, why, None))
            }
            None => Ok(response),
        }
    }

    /// An earlier attempt may still be on its way, so after a doubt only the node can say that a refusal holds for that one too.
    fn refused(&self, ask: &Ask, problem: Problem) -> Error {
        match &self.doubt {
            Some(doubt) if !problem.is_final => {
                let why = format!("{}; then {problem}", doubt.why);
                self.unknown(ask, why, doubt.check.clone())
            }
            _ => self.rejection(problem),
        }
    }

    fn rejection(&self, problem: Problem) -> Error {
        Error::Rejection(Box::new(Rejection {
            problem,
            attempts: self.attempts,
        }))
    }

    fn unknown(&self, ask: &Ask, why: String, check: Option<String>) -> Error {
        let idempotency_key = ask.key().map(|key| key.text().to_owned());
        Error::Unknown(Box::new(Unknown {
            why,
            idempotency_key,
            check,
            attempts: self.attempts,
        }))
    }
}

fn is(why: &NotNow, code: &str) -> bool {
    why.problem
        .as_ref()
        .is_some_and(|problem| problem.code == code)
}

#[cfg(test)]
mod tests;
