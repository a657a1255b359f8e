//! Names and values of headers.
//!
//! To insert a header into a map, its name must be hashed, and a response has about twenty headers. Answers of the same kind have the
//! same names in the same order. Each thread therefore keeps the maps of a few kinds, and copies them. For the same reason, frequent values
//! are written without the slower `format!`.

use std::cell::RefCell;
use std::time::Duration;

use axum::http::{HeaderMap, HeaderName, HeaderValue};
use bytes::Bytes;
use quorate_machine::ModIndex;

/// Header with the log index of a write, or of the state that was read.
pub const INDEX: HeaderName = HeaderName::from_static("quorate-index");

/// Header with the log index up to which the node that served the request has applied the log.
pub const APPLIED: HeaderName = HeaderName::from_static("quorate-applied-index");

/// Header with the value `true` on a response that repeats the stored answer to an earlier request with the same idempotency key.
pub const REPLAYED: HeaderName = HeaderName::from_static("idempotency-replayed");

/// Header with the value `all` if all voters had a write on disk in time, and otherwise `majority`. Only answers to requests with
/// the parameter `ack=all` have this header.
pub const ACKNOWLEDGED_BY: HeaderName = HeaderName::from_static("quorate-acknowledged-by");

/// Header with the proven maximum age of the state that was read. Its value is `unknown` if no maximum can be proven.
pub const STALENESS: HeaderName = HeaderName::from_static("quorate-staleness");

/// Header with the consistency level that the client requested for a read.
pub const REQUESTED: HeaderName = HeaderName::from_static("consistency-requested");

/// Header with the consistency level that a read reached: the requested one or a stronger one.
pub const EFFECTIVE: HeaderName = HeaderName::from_static("consistency-effective");

/// Header with the id of the node that received the request from the client.
pub const NODE: HeaderName = HeaderName::from_static("quorate-node");

/// Header with the id of the node that executed the request. If the request was forwarded, this is the leader.
pub const SERVED_BY: HeaderName = HeaderName::from_static("quorate-served-by");

/// Header with the id of the request.
pub const REQUEST_ID: HeaderName = HeaderName::from_static("x-request-id");

/// Header with the same meaning as the query parameter `timeout`. If both are given, the shorter timeout applies. When a node
/// forwards a request, it sets this header to the remaining time.
pub const TIMEOUT_HEADER: &str = "quorate-timeout";

/// Header with the same meaning as the query parameter `consistency`. If both are given, the parameter takes precedence.
pub const CONSISTENCY_HEADER: &str = "quorate-consistency";

/// Header that a node sets to `1` when it forwards a request. The receiving node never forwards such a request again.
pub const FORWARDED_HEADER: &str = "quorate-forwarded";

/// Header with the sender of a request that a node forwards, if the sender has proved its name with a certificate: `user NAME` or
/// `node ID`. Only nodes can set it.
pub const SENDER_HEADER: &str = "quorate-sender";

/// Header that demands a response with a `Content-Length`. A proxy sets it if it cannot pass on a missing last chunk, and a node when
/// it forwards a request of an HTTP/1.0 client.
pub const LENGTH_HEADER: &str = "quorate-length";

/// Valid values of the parameter `consistency`, including aliases.
pub const LEVELS: &[&str] = &[
    "leader",
    "linearizable",
    "lease",
    "follower",
    "follower-stale",
    "stale",
];

/// Valid values of the parameter `ack`.
pub const ACKS: &[&str; 2] = &["majority", "all"];

/// Number of headers for which a response reserves space. Most answers have at most this number of headers.
const COUNT: usize = 24;

/// Maximum number of maps that a thread keeps.
const KINDS_MAX: usize = 8;

thread_local! {
    /// Maps with the names of earlier answers and empty values.
    static KINDS: RefCell<Vec<HeaderMap>> = const { RefCell::new(Vec::new()) };
}

/// Headers of a response, in the order in which they were added.
#[derive(Debug)]
pub struct Headers {
    names: Vec<HeaderName>,
    values: Vec<HeaderValue>,
}

impl Headers {
    /// Creates an empty list.
    pub fn new() -> Headers {
        Headers {
            names: Vec::with_capacity(COUNT),
            values: Vec::with_capacity(COUNT),
        }
    }

    /// Sets a header. If it is set twice, the last value applies.
    pub fn set(&mut self, name: HeaderName, value: HeaderValue) {
        self.names.push(name);
        self.values.push(value);
    }

    /// Returns whether the header `name` is set.
    pub fn has(&self, name: &HeaderName) -> bool {
        self.names.contains(name)
    }

    /// Returns the value of the header `name`.
    pub fn get(&self, name: &HeaderName) -> Option<&HeaderValue> {
        let place = self.names.iter().rposition(|own| own == name)?;
        Some(&self.values[place])
    }

    /// Adds the headers to `map`.
    pub fn add_to(self, map: &mut HeaderMap) {
        if !map.is_empty() {
            return self.insert_into(map);
        }
        KINDS.with_borrow_mut(|kinds| {
            let is_same = |kind: &HeaderMap| kind.keys().eq(&self.names);
            if let Some(kind) = kinds.iter().find(|kind| is_same(kind)) {
                *map = kind.clone();
                for (place, value) in map.values_mut().zip(self.values) {
                    *place = value;
                }
                return;
            }
            self.insert_into(map);
            if kinds.len() == KINDS_MAX {
                kinds.remove(0);
            }
            let mut kind = map.clone();
            let values = kind.values_mut();
            values.for_each(|value| *value = HeaderValue::from_static(""));
            kinds.push(kind);
        });
    }

    fn insert_into(self, map: &mut HeaderMap) {
        for (name, value) in self.names.into_iter().zip(self.values) {
            map.insert(name, value);
        }
    }
}

/// Maximum length of a value, in bytes.
const LEN_MAX: usize = 64;

/// A part of a value.
#[derive(Clone, Copy, Debug)]
pub enum Piece<'a> {
    /// Visible ASCII characters.
    Text(&'a str),
    /// A number in decimal digits.
    Number(u64),
}

/// Returns the value that consists of `pieces`.
///
/// # Panics
/// If the value has more than [`LEN_MAX`] bytes.
pub fn join_pieces(pieces: &[Piece<'_>]) -> HeaderValue {
    let mut value = [0; LEN_MAX];
    let mut len = 0;
    for piece in pieces {
        let mut digits = itoa::Buffer::new();
        let text = match *piece {
            Piece::Text(text) => text,
            Piece::Number(number) => digits.format(number),
        };
        value[len..len + text.len()].copy_from_slice(text.as_bytes());
        len += text.len();
    }
    HeaderValue::from_bytes(&value[..len]).expect("the pieces are visible ASCII")
}

/// Returns the modification index `at` between the texts `before` and `after`.
pub fn mod_index_value(before: &str, at: ModIndex, after: &str) -> HeaderValue {
    join_pieces(&[
        Piece::Text(before),
        Piece::Number(at.index),
        Piece::Text("."),
        Piece::Number(at.command.into()),
        Piece::Text(after),
    ])
}

/// Header with the duration of each stage of a request, in milliseconds (W3C Server Timing).
pub const SERVER_TIMING: HeaderName = HeaderName::from_static("server-timing");

/// The text of the header, while stages are still being added.
#[derive(Clone, Debug, Default)]
pub struct Timing(Vec<u8>);

impl Timing {
    /// Takes the header out of `headers`.
    pub fn take(headers: &mut HeaderMap) -> Timing {
        let text = headers.remove(SERVER_TIMING);
        Timing(text.map_or_else(Vec::new, |text| text.as_bytes().to_vec()))
    }

    /// Adds `stages`.
    pub fn add(&mut self, stages: &[(&str, Duration)]) {
        // Every response has this header, so it is written without the slower `format!`.
        let Timing(text) = self;
        text.reserve(32 * stages.len());
        for (name, time) in stages {
            if !text.is_empty() {
                text.extend_from_slice(b", ");
            }
            text.extend_from_slice(name.as_bytes());
            text.extend_from_slice(b";dur=");
            let micros = u64::try_from(time.as_micros()).unwrap_or(u64::MAX);
            let mut digits = itoa::Buffer::new();
            text.extend_from_slice(digits.format(micros / 1000).as_bytes());
            // Adding 1000 and then removing the first digit keeps the leading zeros of the fraction.
            let fraction = digits.format(1000 + micros % 1000).as_bytes();
            text.push(b'.');
            text.extend_from_slice(&fraction[1..]);
        }
    }

    /// Returns the value of the header.
    pub fn value(self) -> HeaderValue {
        HeaderValue::from_maybe_shared(Bytes::from(self.0)).expect("names and numbers are ASCII")
    }
}

/// Adds the stage `forward` to the header of a response from the leader. The leader's `total` becomes `leader`, because this node
/// adds its own `total` later.
pub fn add_forward(headers: &mut HeaderMap, time: Duration) {
    let Timing(text) = Timing::take(headers);
    let renamed = String::from_utf8_lossy(&text).replace("total;", "leader;");
    let mut timing = Timing(renamed.into_bytes());
    timing.add(&[("forward", time)]);
    headers.insert(SERVER_TIMING, timing.value());
}

#[cfg(test)]
mod tests;
