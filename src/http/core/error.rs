//! Error responses. The body of each is a *problem document*: a JSON object in the format `application/problem+json` (RFC 9457).
//!
//! A handler returns an [`ApiError`]. `ClientService` converts it to a response, and adds the request id and this node's view of
//! the cluster. Clients can rely on three fields of every error: `code` is stable, `outcome` tells whether the requested change
//! may have been made, and `final` whether another copy of the request can still make it.
//! All validation errors of a request are collected in [`Problems`], so that a client sees more than the first one.

pub use crate::core::code::{Code, Outcome};

use axum::http::{HeaderName, HeaderValue, header};
use quorate_client::api::problem::InvalidPart;
use quorate_machine::calendar::rfc3339;
use quorate_machine::reply::fields;
use quorate_machine::{
    Exceeded, Fault, Permanence, Refusal, Reply, TXN_BYTES_MAX, TXN_KEYS_MAX, TXN_WORK_MAX,
    TransferResult, idempotency,
};
use quorate_raft::{Member, MemberError, ReadError, WriteError, Written};
use quorate_storage::state::{Archived, ReadFault};
use serde_json::{Map, Value, json};

use crate::core::budget::Budget;
use crate::core::headers::{INDEX, REPLAYED, SERVER_TIMING, Timing, mod_index_value};
use crate::core::shown::Shown;

/// Tells whether another copy of a refused request can still succeed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Finality {
    /// It can, for example at another node or in a later state.
    Open,
    /// The replicated state has refused the request, and stores that under its idempotency key, if it has one.
    WithKey,
    /// It cannot.
    Final,
}

impl Finality {
    /// Returns the finality that a refusal has only because it is in this reply of the state machine.
    pub fn of_reply(reply: &Reply) -> Finality {
        match reply {
            // These two are not stored under the key.
            Reply::Refused(Refusal::Deferred | Refusal::IdempotencyKeysFull) => Finality::Open,
            _ => Finality::WithKey,
        }
    }
}

/// The content of an error response.
#[derive(Clone, Debug)]
pub struct Problem {
    /// The error code.
    pub code: Code,
    /// A human-readable sentence about this particular error.
    pub detail: String,
    /// Tells whether the requested change may have been made.
    pub outcome: Outcome,
    /// Tells whether the same request can still succeed.
    pub finality: Finality,
    /// Additional JSON fields of this error, such as `fields` or `current`.
    pub extra: Map<String, Value>,
    /// Validation errors of the request, if there are any.
    pub errors: Vec<ValidationErrors>,
    /// Additional headers of this error, such as `Allow`.
    pub headers: Vec<(HeaderName, HeaderValue)>,
    /// Set for an error that only the API of etcd has. Its clients get this code and the detail.
    pub grpc_code: Option<tonic::Code>,
}

impl Problem {
    /// Creates an error response. The code determines its outcome.
    pub fn new(code: Code, detail: impl Into<String>) -> Problem {
        Problem {
            code,
            detail: detail.into(),
            outcome: code.outcome(),
            finality: Finality::Open,
            grpc_code: None,
            extra: Map::new(),
            errors: Vec::new(),
            headers: Vec::new(),
        }
    }

    /// Creates the error for a request that exceeds the limit `max`, which is the value of `setting`.
    pub fn limit(code: Code, detail: String, setting: &str, max: usize) -> Problem {
        let problem = Problem::new(code, detail);
        problem.with("limit", max).with("setting", setting)
    }

    /// Adds a field to the JSON object.
    pub fn with(mut self, name: &str, value: impl Into<Value>) -> Problem {
        self.extra.insert(name.to_owned(), value.into());
        self
    }

    /// Says whether every copy of the request gets this refusal. It replaces an earlier verdict, so call it before [`Problem::written`].
    pub fn final_if(mut self, is_final: bool) -> Problem {
        self.finality = if is_final {
            Finality::Final
        } else {
            Finality::Open
        };
        self
    }

    /// Adds the log index of the refused command.
    pub fn at(self, index: u64) -> Problem {
        self.with("index", index.to_string())
            .header(INDEX, index.into())
    }

    /// Adds the log index of the refused command, and marks a stored reply as such.
    pub fn written(self, written: &Written) -> Problem {
        let mut problem = self.at(written.index);
        problem.finality = problem.finality.max(Finality::of_reply(&written.reply));
        match written.replayed {
            true => problem.header(REPLAYED, HeaderValue::from_static("true")),
            false => problem,
        }
    }

    /// Adds the log index of the state that was read, and the headers that every response to a read has.
    pub fn read(self, shown: &Shown) -> Problem {
        let mut timing = Timing::default();
        timing.add(&shown.stages());
        let problem = self
            .with("index", shown.index().to_string())
            .header(INDEX, shown.named_index().into())
            .header(SERVER_TIMING, timing.value());
        shown.headers().fold(problem, |problem, (name, value)| {
            problem.header(name, value)
        })
    }

    /// Adds a header.
    pub fn header(mut self, name: HeaderName, value: HeaderValue) -> Problem {
        self.headers.push((name, value));
        self
    }
}

/// The error of a request handler.
#[derive(Clone, Debug)]
pub enum ApiError {
    /// The client receives this error response.
    Problem(Box<Problem>),
    /// Only the leader can serve the request, so this node forwards it.
    NotLeader {
        /// The leader, if known.
        leader: Option<(u64, Member)>,
        /// URL where the client can read the result if the response of the leader is lost.
        check: Option<Box<str>>,
    },
}

impl ApiError {
    /// Creates an error response. The code determines its outcome.
    pub fn new(code: Code, detail: impl Into<String>) -> ApiError {
        ApiError::Problem(Box::new(Problem::new(code, detail)))
    }

    /// Creates the error for a request with a single invalid part.
    pub fn invalid(place: Place, detail: impl Into<String>) -> ApiError {
        let mut problems = Problems::default();
        problems.add(place, Code::InvalidValue, detail);
        problems.into()
    }

    /// Creates the error for a read of an object that does not exist.
    pub fn absent(code: Code, id: &str, shown: &Shown) -> ApiError {
        Problem::new(code, format!("{id:?} does not exist"))
            .read(shown)
            .into()
    }

    /// Creates the error for an object that was just created but cannot be read. This happens only if the node has a fault.
    pub fn lost(what: &str) -> ApiError {
        Fault::new(format!("a {what} that was just created cannot be read")).into()
    }

    /// Creates the error response for a command that the state machine refused. Such a refusal is the committed result of the
    /// command, and not a fault of the node.
    ///
    /// # Panics
    /// If the reply in `written` is not a refusal, or is the reply to a batch of several transfers.
    pub fn refused(written: &Written) -> ApiError {
        match written.reply {
            Reply::Refused(refusal) => rejected(refusal, written),
            // A single transfer is sent to the state machine as a batch with one element.
            Reply::Transfers(ref results) => match results[..] {
                [TransferResult::Refused(refusal)] => rejected(refusal, written),
                _ => panic!("a batch is no refusal: {results:?}"),
            },
            ref other => panic!("the machine answered another command: {other:?}"),
        }
    }

    /// Replaces the general description of the error with `detail`, which is more specific.
    pub fn explained(mut self, detail: String) -> ApiError {
        if let ApiError::Problem(problem) = &mut self {
            problem.detail = detail;
        }
        self
    }

    /// Adds a sentence to the description of the error.
    pub fn hint(mut self, sentence: &str) -> ApiError {
        if let ApiError::Problem(problem) = &mut self {
            problem.detail = format!("{}. {sentence}", problem.detail);
        }
        self
    }

    /// Returns the error for a request that only `leader` can serve.
    pub fn not_leader(leader: Option<(u64, Member)>) -> ApiError {
        let check = None;
        ApiError::NotLeader { leader, check }
    }

    /// If the outcome of the request is unknown, adds the field `check` with a URL where the client can read the result. The outcome of
    /// a forwarded request can become unknown later.
    pub fn check(mut self, url: impl FnOnce() -> String) -> ApiError {
        match &mut self {
            ApiError::NotLeader { check, .. } => *check = Some(url().into()),
            ApiError::Problem(problem) if problem.outcome == Outcome::Unknown => {
                problem.extra.insert("check".to_owned(), url().into());
            }
            ApiError::Problem(_) => {}
        }
        self
    }
}

impl From<Problem> for ApiError {
    fn from(problem: Problem) -> ApiError {
        ApiError::Problem(Box::new(problem))
    }
}

/// Settings that limit the queue of writes. The text of [`WriteError::Overloaded`] names the setting whose limit was reached.
const QUEUE_SETTINGS: [&str; 3] = ["queue_commands_max", "queue_bytes_max", "queue_wait_max"];

impl From<WriteError> for ApiError {
    fn from(error: WriteError) -> ApiError {
        let detail = error.to_string();
        match error {
            WriteError::NotLeader(leader) => ApiError::not_leader(leader),
            WriteError::Overloaded { limit } => {
                let problem = Problem::new(Code::Overloaded, detail);
                match QUEUE_SETTINGS.iter().find(|name| limit.contains(*name)) {
                    Some(setting) => problem.with("setting", *setting).into(),
                    // No limit was reached, but the deadline would have passed while the write was waiting in the queue.
                    None => problem.into(),
                }
            }
            WriteError::Expired => ApiError::new(Code::WriteTimeout, detail),
            WriteError::NotReady(_) => ApiError::new(Code::NotReady, detail),
            WriteError::TooLarge { len, max } => Problem::new(Code::BodyTooLarge, detail)
                .with("limit", max.to_string())
                .with("length", len.to_string())
                .into(),
            WriteError::NoRoom(_) => ApiError::new(Code::DiskFull, detail),
            WriteError::UpgradePending(_) => ApiError::new(Code::UpgradePending, detail),
            WriteError::Unknown(_) => ApiError::new(Code::CommitTimeout, detail),
        }
    }
}

impl From<ReadError> for ApiError {
    fn from(error: ReadError) -> ApiError {
        let detail = error.to_string();
        match error {
            ReadError::NotLeader(leader) => ApiError::not_leader(leader),
            ReadError::Timeout => ApiError::new(Code::ReadTimeout, detail),
            ReadError::NotReady(_) => ApiError::new(Code::NotReady, detail),
            ReadError::TooOld { staleness, .. } => {
                let staleness = staleness.map(|age| format!("{}ms", age.as_millis()));
                let problem = Problem::new(Code::StalenessExceeded, detail);
                problem.with("staleness", staleness).into()
            }
            ReadError::IndexNotReached {
                wanted, applied, ..
            } => Problem::new(Code::IndexNotReached, detail)
                .with("wanted", wanted.to_string())
                .with("applied", applied.to_string())
                .into(),
        }
    }
}

impl From<MemberError> for ApiError {
    fn from(error: MemberError) -> ApiError {
        let detail = error.to_string();
        let code = match error {
            MemberError::NotLeader(leader) => return ApiError::not_leader(leader),
            MemberError::AlreadyInitialized(_) => Code::AlreadyInitialized,
            MemberError::Invalid(_) => Code::InvalidMembers,
            MemberError::Failed(_) => Code::Internal,
            MemberError::NoSuchMember(_) => Code::MemberNotFound,
            MemberError::NoVoter(_) => Code::NotAVoter,
            MemberError::Replica(_) => Code::PermanentReplica,
            MemberError::TooOld(_) => Code::MemberTooOld,
            MemberError::Exists(_) => Code::ExistsWithDifferentFields,
            MemberError::IdUsed(_) => Code::NodeIdUsed,
            MemberError::LastVoter(_) => Code::LastVoter,
            MemberError::InProgress(_) => Code::MembershipChangeInProgress,
            MemberError::NotCaughtUp(_) => Code::LearnerNotCaughtUp,
            MemberError::QuorumLost(_) => Code::QuorumWouldBeLost,
            MemberError::PeerUnreachable(_) => Code::PeerUnreachable,
            MemberError::PeerInOtherCluster(_) => Code::PeerInOtherCluster,
            MemberError::NoHeir(_) => Code::NoHeir,
            MemberError::NotReady(_) => Code::NotReady,
            MemberError::Unknown(_) => Code::CommitTimeout,
        };
        ApiError::new(code, detail)
    }
}

impl From<ReadFault> for ApiError {
    fn from(fault: ReadFault) -> ApiError {
        match fault {
            ReadFault::Store(fault) => fault.into(),
            ReadFault::Archived(archived) => {
                let Archived {
                    file,
                    hash,
                    times_ns: [first_ns, last_ns],
                } = *archived;
                let (from, to) = (rfc3339(first_ns), rfc3339(last_ns + 1));
                let detail = format!(
                    "the transfers from {from} until before {to} are in the period file {file}, which this node cannot reach"
                );
                let problem = Problem::new(Code::HistoryArchived, detail);
                let problem = problem.with("file", file).with("hash", hex::encode(hash));
                problem.with("from", from).with("to", to).into()
            }
            ReadFault::Unavailable(ref archived, _) => {
                tracing::warn!("{fault}");
                let file = &archived.file[..];
                let detail = format!("this node cannot read the period file {file} at the moment");
                Problem::new(Code::HistoryUnavailable, detail)
                    .with("file", file)
                    .into()
            }
            // Such a read is repeated, so its error is logged only if it reaches a client. It may follow a write, whose outcome must stay open.
            ReadFault::Overtaken => ApiError::new(Code::Internal, fault.to_string()),
            ReadFault::TimedOut => {
                let detail = format!("{fault}: use a longer timeout, or ask for fewer accounts");
                ApiError::new(Code::ReadTimeout, detail)
            }
        }
    }
}

impl From<Fault> for ApiError {
    fn from(fault: Fault) -> ApiError {
        tracing::error!(%fault, "a read failed");
        // Only operators can use the cause, so it is logged and not sent to the client.
        ApiError::new(Code::Internal, "this node could not read its state")
    }
}

/// Converts the refusal of a single command to an error response. The response to a batch lists refusals as results instead.
impl From<Refusal> for Problem {
    fn from(refusal: Refusal) -> Problem {
        let problem = Problem::new(Code::of_refusal(&refusal), describe_refusal(&refusal));
        let problem = problem.final_if(refusal.permanence() == Permanence::OfRequest);
        match refusal {
            Refusal::PreconditionFailed {
                current: Some(current),
            } => {
                let etag = mod_index_value("\"", current, "\"");
                problem
                    .with("current", current.to_string())
                    .header(header::ETAG, etag)
            }
            Refusal::PreconditionFailed { current: None } => problem.with("current", Value::Null),
            Refusal::ExistsWithDifferentFields { fields: bits } => {
                problem.with("fields", fields::names(bits).collect::<Vec<_>>())
            }
            Refusal::ExceedsRemaining { remaining } | Refusal::ExceedsHold { remaining } => {
                problem.with("remaining", remaining.to_string())
            }
            Refusal::OnlyPartsLeft { .. } => problem.with("remaining", "0"),
            Refusal::DisputeEnded { how } => problem.with("ended", how.name()),
            Refusal::OtherTimeZone => problem.with("fields", vec!["time_zone"]),
            Refusal::DateClosed { before } => problem.with("closed_before", before.to_string()),
            Refusal::HoldEnded { how } | Refusal::LedgerLeftOut { how } => {
                problem.with("ended", how.name())
            }
            Refusal::IdempotencyKeyReused { index, time_ns } => problem
                .with("first_used_index", index.to_string())
                .with("first_used_at", rfc3339(time_ns)),
            _ => match refusal.exceeded() {
                Some(exceeded) => with_balance(problem, exceeded),
                None => problem,
            },
        }
    }
}

/// Adds the balance of the account whose limit would have been exceeded.
fn with_balance(problem: Problem, exceeded: Exceeded) -> Problem {
    let Exceeded {
        is_debit,
        balance,
        pending,
    } = exceeded;
    let problem = problem
        .with("debits_posted", balance.debits.to_string())
        .with("credits_posted", balance.credits.to_string());
    match (pending, is_debit) {
        (0, _) => problem,
        (_, true) => problem.with("debits_pending", pending.to_string()),
        (_, false) => problem.with("credits_pending", pending.to_string()),
    }
}

/// Creates the error response for `refusal`, which is the reply in `written`.
fn rejected(refusal: Refusal, written: &Written) -> ApiError {
    Problem::from(refusal).written(written).into()
}

/// Creates the error for a list with `have` items, if `setting` allows only `max` items.
pub fn too_many(what: &str, have: usize, max: usize, setting: &str) -> ApiError {
    let detail = format!("the request has {have} {what}, but {setting} is {max}");
    Problem::limit(Code::TooManyItems, detail, setting, max).into()
}

impl Budget {
    /// Returns the refusal of a request for which there is no memory.
    pub fn exhausted(&self) -> Problem {
        self.exhausted_as(Code::Overloaded)
    }

    /// Returns the error with this `code` for a lack of memory.
    pub fn exhausted_as(&self, code: Code) -> Problem {
        let max = self.bytes_max();
        let detail =
            format!("the requests in progress would exceed bodies_bytes_max, which is {max} bytes");
        Problem::limit(code, detail, "bodies_bytes_max", max)
    }
}

/// Returns the refusal of a request that has waited too long for a turn.
pub fn no_turn() -> ApiError {
    let detail =
        "all turns for large requests are taken, and the timeout of this one allows no longer wait";
    ApiError::new(Code::Overloaded, detail)
}

/// Returns the error for a read of revisions from a state that has none. They begin with the first entries of a leader.
pub fn no_revisions_yet() -> ApiError {
    let detail = "this node has not applied the log up to the first revision of the keys";
    ApiError::new(Code::NotReady, detail)
}

/// Returns a human-readable description of a refusal.
pub fn describe_refusal(refusal: &Refusal) -> String {
    match refusal {
        Refusal::PreconditionFailed { current: Some(at) } => {
            format!("the current mod_index of the key is {at}")
        }
        Refusal::DateClosed { before } => {
            format!("the ledger is closed for dates before {before}")
        }
        Refusal::DisputeEnded { how } => format!("the dispute is already {}", how.name()),
        Refusal::FixedPartRepeated => {
            "each hold would pay the fixed amount of the fee or the split".to_owned()
        }
        Refusal::PartsExceedPayment => {
            "the fee and the splits are more than the payment".to_owned()
        }
        Refusal::PreconditionFailed { current: None } => "the key does not exist".to_owned(),
        Refusal::ExistsWithDifferentFields { fields: bits } => {
            let names: Vec<_> = fields::names(*bits).collect();
            format!(
                "the id already exists with different values of {}",
                names.join(", ")
            )
        }
        Refusal::ExceedsCredits { balance } => format!(
            "the debit account has debits of {} and credits of {}: debits must not exceed credits",
            balance.debits, balance.credits
        ),
        Refusal::ExceedsDebits { balance } => format!(
            "the credit account has debits of {} and credits of {}: credits must not exceed debits",
            balance.debits, balance.credits
        ),
        Refusal::IdempotencyKeyReused { index, time_ns } => format!(
            "the idempotency key was first used for another request, at log index {index} on {}. It is kept for at least {} \
             hours",
            rfc3339(*time_ns),
            idempotency::RETENTION_NS / 3_600_000_000_000
        ),
        Refusal::IdempotencyKeysFull => format!(
            "the maximum of {} idempotency keys is in use, and none has expired. Writes without a key are still accepted",
            idempotency::KEYS_MAX
        ),
        Refusal::TxnTooLarge => format!(
            "a transaction can concern {TXN_KEYS_MAX} keys, return {} MiB, and do {} MiB of work",
            TXN_BYTES_MAX >> 20,
            TXN_WORK_MAX >> 20
        ),
        _ => Code::of_refusal(refusal).title().to_owned(),
    }
}

/// Maximum number of errors in one response. A batch can have thousands of errors, and the first ones are enough to find the cause.
pub const LISTED_MAX: usize = 100;

/// The part of a request that has an error.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Place {
    /// JSON pointer to the invalid value in the body (RFC 6901).
    Pointer(String),
    /// Line number in a CSV or JSON Lines body. The first line has the number 1.
    Line(usize),
    /// Name of a query or path parameter.
    Parameter(String),
    /// Name of a header.
    Header(&'static str),
}

impl Place {
    /// Returns the place of a query or path parameter.
    pub fn parameter(name: &str) -> Place {
        Place::Parameter(name.to_owned())
    }
}

/// One validation error.
#[derive(Clone, Debug)]
pub struct ValidationErrors {
    /// Part of the request that has the error.
    pub place: Place,
    /// Code of the error, for programs.
    pub code: Code,
    /// Human-readable description of the error.
    pub detail: String,
    /// Valid values, if they can be listed.
    pub allowed: &'static [&'static str],
}

impl ValidationErrors {
    /// Returns the error as an element of the JSON array `errors`.
    pub fn json(&self) -> Value {
        let mut part = InvalidPart {
            code: self.code.name(),
            detail: &self.detail,
            allowed: self.allowed.into(),
            ..InvalidPart::default()
        };
        match &self.place {
            Place::Pointer(pointer) => part.pointer = Some(pointer),
            Place::Line(line) => part.line = Some(*line),
            Place::Parameter(name) => part.parameter = Some(name),
            Place::Header(name) => part.header = Some(name),
        }
        json!(part)
    }
}

/// The validation errors of a request.
#[derive(Debug, Default)]
pub struct Problems {
    found: Vec<ValidationErrors>,
    count: usize,
}

impl Problems {
    /// Adds an error.
    pub fn add(&mut self, place: Place, code: Code, detail: impl Into<String>) {
        self.add_allowed(place, code, detail, &[]);
    }

    /// Adds an error, together with the valid values.
    pub fn add_allowed(
        &mut self,
        place: Place,
        code: Code,
        detail: impl Into<String>,
        allowed: &'static [&'static str],
    ) {
        self.count += 1;
        if !self.is_full() {
            let detail = detail.into();
            self.found.push(ValidationErrors {
                place,
                code,
                detail,
                allowed,
            });
        }
    }

    /// Returns whether the response lists no further error. Such errors are only counted.
    pub fn is_full(&self) -> bool {
        self.found.len() == LISTED_MAX
    }

    /// Counts `count` errors that the response does not list, because it is full.
    pub fn add_unlisted(&mut self, count: usize) {
        self.count += count;
    }

    /// Returns whether there is an error in this place.
    pub fn has(&self, place: &Place) -> bool {
        self.found.iter().any(|problem| problem.place == *place)
    }

    /// Returns whether there are no errors so far.
    #[cfg(test)]
    pub fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// Returns an error response that lists all recorded errors. Returns `Ok` if there are none.
    pub fn finish(self) -> Result<(), ApiError> {
        match self.count {
            0 => Ok(()),
            _ => Err(self.into()),
        }
    }
}

/// Creates the error response for a request with at least one validation error.
impl From<Problems> for ApiError {
    fn from(problems: Problems) -> ApiError {
        let first = &problems.found[0];
        let detail = match problems.count {
            1 => first.detail.clone(),
            count => format!("{} (the first of {count} problems)", first.detail),
        };
        let mut problem = Problem::new(first.code, detail);
        problem.errors = problems.found;
        problem.into()
    }
}

#[cfg(test)]
pub mod tests;
