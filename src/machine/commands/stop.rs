//! Lets the rules of a command end with `?`, at a refusal as well as at a fault.

use crate::fault::Fault;
use crate::reply::Rejection;

/// The reason why a command has no plan.
pub(super) enum Stop {
    Refused(Rejection),
    Failed(Fault),
}

impl From<Fault> for Stop {
    fn from(fault: Fault) -> Stop {
        Stop::Failed(fault)
    }
}

impl From<Rejection> for Stop {
    fn from(rejection: Rejection) -> Stop {
        Stop::Refused(rejection)
    }
}
