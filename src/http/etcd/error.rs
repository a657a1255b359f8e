//! The errors of etcd. Clients compare their codes and texts. They ask another node only after
//! `Unavailable`, so every transient fault has this code.

use axum::http::header;
use quorate_machine::Refusal;
use tonic::{Code as Grpc, Status};

use crate::core::{ApiError, BodyLimit, ClientRequest, Code, Problem, describe_refusal};

/// The text of the error for a call that Quorate does not serve.
pub const LEFT_OUT: &str = "Quorate has no such call in this protocol. It has `quorate token` for users, `quorate node` for members, \
    and `quorate backup` for snapshots";
/// Kubernetes recognizes exactly this text, and then tries again with a smaller object.
pub const TOO_LARGE: &str = "request is too large";

/// Returns the error for which a client gets exactly this `code` and `text`.
pub fn verbatim(code: Grpc, text: String) -> ApiError {
    let mut problem = Problem::new(Code::InvalidValue, text);
    problem.grpc_code = Some(code);
    problem.into()
}

/// Returns the error with this code of gRPC.
pub fn error(code: Grpc, text: &str) -> ApiError {
    verbatim(code, format!("etcdserver: {text}"))
}

pub fn invalid(text: &str) -> ApiError {
    error(Grpc::InvalidArgument, text)
}

pub fn invalid_field(name: &str) -> ApiError {
    invalid(&format!("the field {name} is not valid"))
}

/// Returns the error for a request beyond this `limit`.
pub fn too_large(limit: &str) -> ApiError {
    invalid(&format!("{TOO_LARGE}: {limit}"))
}

/// Returns the error for a refusal of the state machine.
pub fn refusal(refusal: Refusal) -> ApiError {
    match refusal {
        Refusal::Compacted => error(
            Grpc::OutOfRange,
            "mvcc: required revision has been compacted",
        ),
        Refusal::FutureRevision => error(
            Grpc::OutOfRange,
            "mvcc: required revision is a future revision",
        ),
        Refusal::LeaseNotFound => error(Grpc::NotFound, "requested lease not found"),
        Refusal::LeaseExists => error(Grpc::FailedPrecondition, "lease already exists"),
        Refusal::KeyNotFound => invalid("key not found"),
        Refusal::DuplicateKey => invalid("duplicate key given in txn request"),
        Refusal::TxnTooLarge => too_large(&describe_refusal(&refusal)),
        Refusal::TooManyLeases => error(Grpc::ResourceExhausted, &describe_refusal(&refusal)),
        other => Problem::from(other).into(),
    }
}

/// Returns whether a write that has failed with `status` may have been applied.
pub fn may_be_applied(status: &Status) -> bool {
    status
        .message()
        .starts_with("etcdserver: request timed out")
}

/// Returns the status of `call` for an error of any step of the service.
pub fn status(call: &ClientRequest, problem: &Problem) -> Status {
    if let Some(code) = problem.grpc_code {
        return Status::new(code, &problem.detail);
    }
    let has_token = call.headers.contains_key(header::AUTHORIZATION);
    let groups = [
        "/v3/auth/",
        "/v3/cluster/",
        "/v3/maintenance/",
        "/v3/lock/",
        "/v3/election/",
    ];
    let is_of_group = groups
        .iter()
        .any(|group| call.uri.path().starts_with(group));
    let known = |code, text: &str| (code, format!("etcdserver: {text}"));
    let (code, text) = match problem.code {
        Code::Unauthenticated if has_token => known(Grpc::Unauthenticated, "invalid auth token"),
        Code::Unauthenticated => known(Grpc::InvalidArgument, "user name is empty"),
        Code::Forbidden => known(Grpc::PermissionDenied, "permission denied"),
        Code::DiskFull => known(Grpc::ResourceExhausted, "mvcc: database space exceeded"),
        // Clients know the exact text only for the limits that etcd has too.
        Code::BodyTooLarge if call.rules().body == BodyLimit::Public => known(
            Grpc::InvalidArgument,
            &format!("{TOO_LARGE}: {}", problem.detail),
        ),
        Code::Overloaded => known(
            Grpc::Unavailable,
            &format!("too many requests: {}", problem.detail),
        ),
        Code::CommitTimeout if problem.extra.contains_key("limit") => known(
            Grpc::Unavailable,
            &format!("request timed out: {}", problem.detail),
        ),
        Code::BodyTooLarge => known(Grpc::InvalidArgument, TOO_LARGE),
        Code::NoLeader | Code::NotTheLeader => known(Grpc::Unavailable, "no leader"),
        Code::UpgradePending | Code::MemberTooOld => (Grpc::Unavailable, problem.detail.clone()),
        Code::NotFound if is_of_group => known(Grpc::Unimplemented, LEFT_OUT),
        Code::NotFound | Code::MethodNotAllowed => (Grpc::NotFound, "Not Found".to_owned()),
        code if code.retryable() || code.status().is_server_error() => {
            known(Grpc::Unavailable, "request timed out")
        }
        _ => (Grpc::InvalidArgument, problem.detail.clone()),
    };
    Status::new(code, text)
}
