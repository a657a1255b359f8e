//! Sessions: reads that never show an older state than the client has seen.
//!
//! Every response contains a token with the newest log index that the client has seen. A node that receives this token
//! serves reads only from a state that has reached this index. The client therefore sees its own writes and never goes
//! back in time, whichever node it asks.

use std::fmt;
use std::str::FromStr;

use hyper::header::{HeaderMap, HeaderValue};
use hyper::{Response, StatusCode};
use parking_lot::Mutex;

use super::answer::parsed;

/// Name of the header that contains the session token, in requests and responses.
pub const SESSION_HEADER: &str = "quorate-session";

/// The content of a session token. Other programs should treat the text of a token as opaque.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Session {
    /// First four bytes of the cluster id.
    pub cluster: u32,
    /// Epoch of the cluster. It grows when the cluster is restored or recovered.
    pub epoch: u64,
    /// The newest log index that the client has seen.
    pub index: u64,
}

impl fmt::Display for Session {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Session {
            cluster,
            epoch,
            index,
        } = self;
        write!(f, "v1.{cluster:08x}.{epoch}.{index}")
    }
}

impl FromStr for Session {
    type Err = String;

    fn from_str(text: &str) -> Result<Session, String> {
        let parse = || {
            let mut parts = text.strip_prefix("v1.")?.split('.');
            let cluster = u32::from_str_radix(parts.next()?, 16).ok()?;
            let (epoch, index) = (parts.next()?.parse().ok()?, parts.next()?.parse().ok()?);
            let session = Session {
                cluster,
                epoch,
                index,
            };
            // Only the exact text that a node writes is valid, so two different strings never mean the same session.
            (session.to_string() == text).then_some(session)
        };
        parse().ok_or_else(|| format!("{text:?} is not a session token of a Quorate node"))
    }
}

impl Session {
    /// Returns true if this session names an earlier state of the same cluster than `other`.
    fn precedes(self, other: Session) -> bool {
        self.cluster == other.cluster && (self.epoch, self.index) < (other.epoch, other.index)
    }
}

/// The session of a client. Requests that run at the same time share it.
#[derive(Debug, Default)]
pub(super) struct Current(Mutex<Option<Session>>);

impl Current {
    pub(super) fn get(&self) -> Option<Session> {
        *self.0.lock()
    }

    /// Continues the session `token`, unless this one has already seen more of the same cluster.
    pub(super) fn saw(&self, token: Session) {
        self.replace_unless(token, |known| token.precedes(known));
    }

    fn replace_unless(&self, token: Session, is_stale: impl FnOnce(Session) -> bool) {
        let mut current = self.0.lock();
        if !current.is_some_and(is_stale) {
            *current = Some(token);
        }
    }

    /// Adds the token to a request, unless the request has its own.
    pub(super) fn add_to(&self, headers: &mut HeaderMap) {
        if let Some(session) = self.get() {
            let token = HeaderValue::from_str(&session.to_string()).expect("a token is ASCII");
            headers.entry(SESSION_HEADER).or_insert(token);
        }
    }

    /// Records the token of a response. Responses can arrive in any order, and from a node that is behind, so a token of an
    /// earlier state or of a lower epoch is ignored. If the node refuses the session because the cluster has a new lineage, a new
    /// session begins.
    pub(super) fn saw_response<B>(&self, response: &Response<B>) {
        let token: Option<Session> = parsed(response.headers(), SESSION_HEADER);
        match (token, response.status()) {
            (Some(token), StatusCode::GONE) => self.saw(token),
            (None, StatusCode::GONE) => *self.0.lock() = None,
            (Some(token), _) => {
                self.replace_unless(token, |known| {
                    token.precedes(known) || token.epoch < known.epoch
                });
            }
            (None, _) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_text_that_nodes_send_is_a_token() {
        let session = Session {
            cluster: 0x4f2a_9c1e,
            epoch: 1,
            index: 4211,
        };
        assert_eq!(session.to_string(), "v1.4f2a9c1e.1.4211");
        assert_eq!("v1.4f2a9c1e.1.4211".parse(), Ok(session));
        for wrong in [
            "",
            "v1",
            "v1.",
            "v2.4f2a9c1e.1.4211",
            "v1.4f2a9c1e.1",
            "v1.4f2a9c1e.1.4211.5",
            "v1.4F2A9C1E.1.4211",
            "v1.4f2a9c1e.+1.4211",
            "v1.4f2a9c1e.01.4211",
            "v1.4f2a9c1e.1.-1",
            "v1.4f2a9c1e.1.18446744073709551616",
            "v1.9c1e.1.4211",
            " v1.4f2a9c1e.1.4211",
        ] {
            assert!(wrong.parse::<Session>().is_err(), "{wrong}");
        }
    }

    #[test]
    fn a_session_only_moves_forward_until_the_lineage_changes() {
        let current = Current::default();
        let token = |epoch, index| Session {
            cluster: 7,
            epoch,
            index,
        };
        for (seen, expected) in [
            ((1, 5), (1, 5)),
            ((1, 9), (1, 9)),
            ((1, 7), (1, 9)),
            ((2, 3), (2, 3)),
        ] {
            current.saw(token(seen.0, seen.1));
            assert_eq!(current.get(), Some(token(expected.0, expected.1)));
        }
        let refused = Response::builder()
            .status(StatusCode::GONE)
            .body(())
            .unwrap();
        current.saw_response(&refused);
        assert_eq!(current.get(), None);
    }

    #[test]
    fn only_a_refusal_by_another_cluster_leads_to_a_lower_epoch() {
        let (good, behind, other) = ("v1.0000000b.2.30", "v1.0000000b.1.40", "v1.0000000a.1.40");
        for (status, token, kept) in [
            (503, behind, good),
            (410, behind, good),
            (200, other, good),
            (410, other, other),
        ] {
            let current = Current::default();
            current.saw(good.parse().unwrap());
            let response = Response::builder().status(status);
            current.saw_response(&response.header(SESSION_HEADER, token).body(()).unwrap());
            assert_eq!(current.get().unwrap().to_string(), kept, "{status} {token}");
        }
    }
}
