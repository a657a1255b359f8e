//! Conditions that a client sets for a read: how fresh the data must be, and which node may serve the read.
//!
//! If the client sends the session token from an earlier answer, its reads never show an older state than that answer.

use std::cell::RefCell;
use std::time::{Duration, Instant};

use axum::http::uri::PathAndQuery;
use axum::http::{HeaderMap, HeaderName, HeaderValue};
use percent_encoding::percent_decode_str;
use quorate_client::Session;
use quorate_client::answer::parsed;
use quorate_client::session::SESSION_HEADER;
use quorate_raft::{Lineage, ReadError, ReadLevel};

use crate::core::error::{ApiError, Code, Place, Problem, Problems};
use crate::core::headers::{APPLIED, INDEX, Piece, REQUESTED, STALENESS, join_pieces};
use crate::core::positions::is_present;
use crate::core::request::{ClientRequest, DURATION_UNITS, Params, parse_duration};
use crate::core::response::Result;

/// Query parameters that every read accepts.
pub const READ_PARAMS: &[&str] = &[
    "consistency",
    "max_staleness",
    "min_index",
    "on_stale",
    "route",
    "timeout",
];

/// Parameters that this node removes when it forwards a read to the leader. The leader does not need them, because its state is
/// current.
const ONLY_HERE: [&str; 5] = [
    "consistency",
    "max_staleness",
    "min_index",
    "on_stale",
    "route",
];

/// Default time that a node waits for its own data to become recent enough, before it forwards a read to the leader.
const PATIENCE: Duration = Duration::from_millis(100);

/// Time within which nearly all reads finish.
const READ_TIME: Duration = Duration::from_millis(5);

/// Valid values of the parameter `on_stale`.
pub const ON_STALE: &[&str; 4] = &["auto", "wait", "forward", "error"];

/// Valid values of the parameter `route`.
pub const ROUTES: &[&str; 2] = &["auto", "local"];

/// The reaction of a node if its own data is older than a read allows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum OnStale {
    /// Waits for at most [`PATIENCE`], and then forwards the read to the leader.
    Auto,
    /// Waits for newer data until the deadline.
    Wait,
    /// Forwards the read to the leader immediately.
    Forward,
    /// Refuses the read immediately.
    Error,
}

/// Conditions that a client sets for a read.
#[derive(Clone, Copy, Debug)]
pub struct ReadTerms {
    /// Requested consistency level.
    pub level: ReadLevel,
    /// Deadline for the response to the client.
    pub deadline: Instant,
    is_local: bool,
    age_max: Option<Duration>,
    index_min: u64,
    on_stale: OnStale,
}

impl ClientRequest {
    /// Returns the conditions of a read that has no other parameters.
    pub fn only_read_terms(&self) -> Result<ReadTerms> {
        let mut params = self.params(READ_PARAMS);
        let terms = self.read_terms(&mut params);
        params.problems.finish()?;
        Ok(terms)
    }

    /// Reads the conditions from the parameters and headers of the request.
    pub fn read_terms(&self, params: &mut Params<'_>) -> ReadTerms {
        let on_stale = params.choice(
            "on_stale",
            Code::InvalidValue,
            ON_STALE,
            [
                OnStale::Auto,
                OnStale::Wait,
                OnStale::Forward,
                OnStale::Error,
            ],
        );
        let is_local = params.choice("route", Code::InvalidValue, ROUTES, [false, true]);
        let age_max = params.get("max_staleness").and_then(|text| {
            let age = parse_duration(&text);
            if age.is_none() {
                let detail =
                    format!("{text:?} is not a duration, such as 500ms or 0ms ({DURATION_UNITS})");
                params.wrong("max_staleness", detail);
            }
            age
        });
        // If the client accepts data up to a certain age, the node that received the read uses its own data by default.
        let default = match age_max {
            Some(_) => ReadLevel::Follower,
            None => ReadLevel::Leader,
        };
        ReadTerms {
            level: self.level(params).unwrap_or(default),
            deadline: self.deadline(params),
            is_local: is_local.unwrap_or(false),
            age_max,
            index_min: params
                .index("min_index")
                .unwrap_or(0)
                .max(self.session_index),
            on_stale: on_stale.unwrap_or(OnStale::Auto),
        }
    }
}

impl ReadTerms {
    /// Adds the condition that the response comes from a state that has reached log index `index`.
    #[must_use]
    pub fn after(self, index: u64) -> ReadTerms {
        ReadTerms {
            index_min: self.index_min.max(index),
            ..self
        }
    }

    /// Adds the condition that this node answers itself. Only the leader has a lease, so such a read gets the level `leader`.
    #[must_use]
    pub fn here(self) -> ReadTerms {
        let level = match self.level {
            ReadLevel::Lease => ReadLevel::Leader,
            level => level,
        };
        ReadTerms {
            level,
            is_local: true,
            ..self
        }
    }

    /// Returns whether the read has no conditions except its consistency level and its deadline.
    pub fn has_only_level(&self) -> bool {
        !self.is_local && self.age_max.is_none() && self.index_min == 0
    }

    /// Converts the conditions to the type that the consensus layer uses.
    pub fn of_raft(&self) -> quorate_raft::ReadTerms {
        let patience = match self.on_stale {
            OnStale::Auto if !self.is_local => Instant::now() + PATIENCE,
            OnStale::Auto | OnStale::Wait => self.deadline,
            OnStale::Forward | OnStale::Error => Instant::now(),
        };
        quorate_raft::ReadTerms {
            level: self.level,
            local: self.is_local,
            // The response states the age of the data at the end of the read. The data must therefore be slightly younger when the
            // read begins.
            age_max: self.age_max.map(|max| max - READ_TIME.min(max / 10)),
            index_min: self.index_min,
            patience: patience.min(self.deadline),
            deadline: self.deadline,
        }
    }

    /// Returns the error for a read that this node (`me`) cannot serve. If the client allows it and the leader is known, the
    /// error is [`ApiError::NotLeader`], so that the read is forwarded to the leader.
    pub fn refused(&self, me: u64, error: ReadError) -> ApiError {
        let forwards = !self.is_local && matches!(self.on_stale, OnStale::Auto | OnStale::Forward);
        match error {
            ReadError::TooOld {
                leader: Some(leader),
                ..
            }
            | ReadError::IndexNotReached {
                leader: Some(leader),
                ..
            } if forwards && leader.0 != me => ApiError::not_leader(Some(leader)),
            // The client has set no limit that it could relax, and the leader answers the same read with this code.
            ReadError::TooOld { .. }
                if self.level == ReadLevel::Leader && !matches!(self.on_stale, OnStale::Error) =>
            {
                let detail = "no leader confirmed the data of this node before the deadline";
                ApiError::new(Code::ReadTimeout, detail)
            }
            ReadError::NotLeader(leader) if self.is_local => {
                let problem = Problem::new(Code::NotTheLeader, "this node is not the leader");
                problem.with("leader", leader.map(|(id, _)| id)).into()
            }
            other => other.into(),
        }
    }

    /// Returns the path and query that this node sends when it forwards a read to the leader. If the parameters in [`ONLY_HERE`]
    /// occur in the query, they are removed, and `consistency` is set to the level that the leader must use.
    pub fn forwarded(&self, target: &PathAndQuery) -> String {
        let query = target.query().unwrap_or_default();
        let name = |pair: &&str| {
            let name = pair.split('=').next().unwrap_or_default();
            percent_decode_str(name).decode_utf8_lossy().into_owned()
        };
        let is_only_here = |pair: &&str| ONLY_HERE.contains(&&*name(pair));
        if self.level != ReadLevel::Follower && !query.split('&').any(|pair| is_only_here(&pair)) {
            return target.to_string();
        }
        let level = match self.level {
            ReadLevel::Lease => ReadLevel::Lease,
            ReadLevel::Leader | ReadLevel::Follower => ReadLevel::Leader,
        };
        let kept = query
            .split('&')
            .filter(|pair| !pair.is_empty() && !is_only_here(pair) && name(pair) != "consistency");
        let level = format!("consistency={}", level.name());
        let query: Vec<&str> = kept.chain([&*level]).collect();
        format!("{}?{}", target.path(), query.join("&"))
    }

    /// Checks the leader's answer to a forwarded read. Restores the header with the consistency level that the client requested,
    /// because this node may have requested another level from the leader.
    ///
    /// # Errors
    /// If even the leader has not applied the required log index.
    pub fn check_forwarded(&self, headers: &mut HeaderMap) -> Result<()> {
        if headers.contains_key(REQUESTED) {
            headers.insert(REQUESTED, HeaderValue::from_static(self.level.name()));
        }
        // A response about the past shows an earlier state than the one that it comes from.
        let is_current = headers.get(STALENESS).is_none_or(|age| age == "0ms");
        let reached = if is_current { INDEX } else { APPLIED };
        match parsed(headers, reached) {
            Some(applied) if applied < self.index_min => Err(ReadError::IndexNotReached {
                wanted: self.index_min,
                applied,
                leader: None,
            }
            .into()),
            _ => Ok(()),
        }
    }
}

/// Name of the header with the token.
pub const SESSION: HeaderName = HeaderName::from_static(SESSION_HEADER);

/// Returns the log index that the client has already seen, according to its session token. Returns zero if the request has no
/// token. `lineage` returns the lineage that this node's state belongs to. A restore or a recovery of the cluster begins a new
/// lineage.
///
/// # Errors
/// If the token is invalid, if the cluster was restored or recovered after the token was issued, if this node does not belong to
/// a cluster yet, or if this node has not reached the epoch in the token.
pub fn session_index_of(
    call: &ClientRequest,
    lineage: impl FnOnce() -> Option<Lineage>,
) -> Result<u64> {
    let mut problems = Problems::default();
    let text = call.header(SESSION_HEADER, &mut problems);
    problems.finish()?;
    let Some(text) = text else {
        return Ok(0);
    };
    let token: Session = text
        .parse()
        .map_err(|detail: String| ApiError::invalid(Place::Header("Quorate-Session"), detail))?;
    let Session { cluster, epoch, .. } = token;
    if !is_present(Lineage { cluster, epoch }, lineage(), "this session")? {
        let detail = "the cluster has another history than the one that this session has seen";
        return Err(Problem::new(Code::HistoryChanged, detail).into());
    }
    Ok(token.index)
}

/// Returns the session token of a response. `index` is the highest log index that the client has seen, including this response.
pub fn session_token(lineage: Lineage, index: u64) -> HeaderValue {
    thread_local! {
        /// The last lineage, and the tokens of this lineage without the index at their end.
        static LAST: RefCell<Option<(Lineage, String)>> = const { RefCell::new(None) };
    }
    LAST.with_borrow_mut(|last| {
        if last.as_ref().is_none_or(|(known, _)| *known != lineage) {
            let Lineage { cluster, epoch } = lineage;
            let token = Session {
                cluster,
                epoch,
                index: 0,
            };
            let mut start = token.to_string();
            start.pop();
            *last = Some((lineage, start));
        }
        let start = last.as_ref().map_or("", |(_, start)| start);
        join_pieces(&[Piece::Text(start), Piece::Number(index)])
    })
}

#[cfg(test)]
mod tests;
