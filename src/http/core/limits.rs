//! The rules that each route declares, and the limits on requests. The service applies them before it calls a handler.

use std::time::Duration;

use quorate_machine::{BATCH_LEN_MAX, LARGE_VALUE_LEN_MAX};

use crate::access::Need;

/// Maximum length of a body that is parsed for a sender without a token, in bytes.
pub const PUBLIC_BODY_LEN_MAX: usize = 4 << 10;

/// Limits on requests. Each field is a setting with the same name. If a request exceeds a limit, the error names the setting.
#[derive(Clone, Debug)]
pub struct Limits {
    /// Maximum length of the path and the query together, in bytes.
    pub uri_bytes_max: usize,
    /// Maximum length of a JSON body, in bytes.
    pub body_bytes_max: usize,
    /// Maximum length of a request body with a batch of transfers, in bytes.
    pub batch_body_bytes_max: usize,
    /// Maximum length of a value of the key-value store, in bytes.
    pub value_bytes_max: usize,
    /// Maximum number of transfers in a batch.
    pub batch_transfers_max: usize,
    /// Maximum total length of the keys and values in one page of a list, in bytes.
    pub page_bytes_max: usize,
    /// Memory for the requests in progress: their bodies, what they parse and read, and their unsent responses, in bytes.
    pub bodies_bytes_max: usize,
    /// Maximum number of writes in progress. A write is in progress from the time when its whole body has arrived until it is
    /// answered.
    pub writes_max: usize,
    /// Maximum scheduling delay of the threads that serve clients. Writes are refused while the delay is longer.
    pub lag_max: Duration,
    /// Maximum time for the arrival of a whole body, even if the client sends faster than the minimum rate.
    pub body_timeout: Duration,
    /// Time after the start of a body during which the minimum rate does not apply.
    pub body_grace: Duration,
    /// Minimum rate at which a client must send a body, in bytes per second.
    pub body_rate_min: u64,
    /// Timeout of a request that does not set one.
    pub timeout_default: Duration,
    /// Maximum timeout that a request can set.
    pub timeout_max: Duration,
}

impl Default for Limits {
    fn default() -> Limits {
        Limits {
            uri_bytes_max: 28 << 10,
            body_bytes_max: 1 << 20,
            batch_body_bytes_max: 8 << 20,
            value_bytes_max: LARGE_VALUE_LEN_MAX,
            batch_transfers_max: BATCH_LEN_MAX,
            page_bytes_max: 4 << 20,
            bodies_bytes_max: 256 << 20,
            writes_max: 1024,
            lag_max: Duration::from_secs(2),
            body_timeout: Duration::from_secs(30),
            body_grace: Duration::from_secs(5),
            body_rate_min: 1 << 10,
            timeout_default: Duration::from_secs(5),
            timeout_max: Duration::from_secs(60),
        }
    }
}

/// A limit in bytes, and the name of its setting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bound {
    /// Name of the setting.
    pub setting: &'static str,
    /// Maximum number of bytes.
    pub bytes: usize,
}

impl Limits {
    /// Returns the limit on the length of a body, and the setting that contains this limit.
    pub(crate) fn body(&self, limit: BodyLimit) -> Bound {
        let (setting, bytes) = match limit {
            BodyLimit::Plain => ("body_bytes_max", self.body_bytes_max),
            BodyLimit::Batch => ("batch_body_bytes_max", self.batch_body_bytes_max),
            BodyLimit::Value => ("value_bytes_max", self.value_bytes_max),
            BodyLimit::Public => ("the limit for a call without a token", PUBLIC_BODY_LEN_MAX),
        };
        Bound { setting, bytes }
    }

    /// Returns the time limit for the next piece of a body, counted from the start of the body. `have` is the number of bytes
    /// that have arrived so far.
    pub(crate) fn patience(&self, have: usize) -> Duration {
        let millis = (have as u64)
            .saturating_mul(1000)
            .checked_div(self.body_rate_min);
        // Without a minimum rate, only `body_timeout` limits the time.
        let earned = millis.map_or(self.body_timeout, Duration::from_millis);
        self.body_timeout
            .min(self.body_grace.saturating_add(earned))
    }
}

/// The setting that limits the length of a request body.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BodyLimit {
    /// `body_bytes_max`.
    Plain,
    /// `batch_body_bytes_max`.
    Batch,
    /// `value_bytes_max`.
    Value,
    /// [`PUBLIC_BODY_LEN_MAX`], which is fixed.
    Public,
}

/// Everything that a route declares about its requests. `ClientService` applies these rules before it calls the handler.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rules {
    /// The permission that the sender needs.
    pub need: Need,
    /// The effect of the second copy of a request, if a node receives the same request twice.
    pub repeat: Repeat,
    /// The setting that limits the length of the body.
    pub body: BodyLimit,
    /// True if an overloaded node refuses the request.
    pub is_shed: bool,
    /// Typical ratio of the length of a body to the length of its log entry. Before the node reads a large body, it uses this
    /// ratio to estimate whether the log entry will fit into the queue of writes. If there is no ratio, the node does not make
    /// this check.
    pub body_per_entry: Option<usize>,
    /// True if the audit log has a line for each request. Such requests change the cluster or its tokens, or download a backup.
    pub is_audited: bool,
}

impl Rules {
    /// Returns the rules of an endpoint that everyone may read.
    pub const fn public() -> Rules {
        Rules::read(Need::Nothing)
    }

    /// Returns the rules of an endpoint that reads data.
    pub const fn read(need: Need) -> Rules {
        Rules {
            is_shed: false,
            ..Rules::write(need, Repeat::Read)
        }
    }

    /// Returns the rules of an endpoint that writes data.
    pub const fn write(need: Need, repeat: Repeat) -> Rules {
        Rules {
            need,
            repeat,
            body: BodyLimit::Plain,
            is_shed: true,
            body_per_entry: None,
            is_audited: false,
        }
    }

    /// Returns the rules of an endpoint that changes the cluster. An overloaded node accepts these requests, because an operator may
    /// need them to end the overload.
    pub const fn change(need: Need, repeat: Repeat) -> Rules {
        Rules {
            is_shed: false,
            ..Rules::write(need, repeat).audited()
        }
    }

    /// Sets the limit on the length of a body, and the typical ratio of this length to the length of the log entry.
    pub const fn large(self, body: BodyLimit, body_per_entry: usize) -> Rules {
        Rules {
            body,
            body_per_entry: Some(body_per_entry),
            ..self
        }
    }

    /// Adds the requests to the audit log.
    pub const fn audited(self) -> Rules {
        Rules {
            is_audited: true,
            ..self
        }
    }
}

/// The effect of the second copy of a request, if a node receives the same request twice. It tells the client whether it can send a
/// request again whose outcome is unknown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Repeat {
    /// The request is a read, so neither copy changes anything.
    Read,
    /// The request contains the ids of the objects that it creates. The second copy finds the existing objects and creates
    /// nothing.
    ById,
    /// The second copy has no effect if the request has an idempotency key. Without a key, the second copy may undo a newer
    /// write.
    ByKey,
    /// The request describes the desired state, so the second copy changes nothing. The route does not support idempotency keys.
    ByState,
    /// The second copy may make a further change. The route does not support idempotency keys.
    Never,
}

impl Repeat {
    /// Returns whether the route supports idempotency keys.
    pub fn knows_keys(self) -> bool {
        matches!(self, Repeat::ById | Repeat::ByKey)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_body_earns_time_by_arriving() {
        let limits = Limits::default();
        assert_eq!(limits.patience(0), limits.body_grace);
        assert_eq!(
            limits.patience(2048),
            limits.body_grace + Duration::from_secs(2)
        );
        assert_eq!(limits.patience(usize::MAX), limits.body_timeout);
        let any = Limits {
            body_rate_min: 0,
            ..limits
        };
        assert_eq!(any.patience(0), any.body_timeout);
    }
}
