//! Lets the rules of a command end with `?`, at a refusal as well as at a fault.

use crate::fault::Fault;
use crate::reply::Refusal;

/// The reason why a command has no plan.
pub(super) enum Stop {
    Refused(Refusal),
    Failed(Fault),
}

impl From<Fault> for Stop {
    fn from(fault: Fault) -> Stop {
        Stop::Failed(fault)
    }
}

impl From<Refusal> for Stop {
    fn from(refusal: Refusal) -> Stop {
        Stop::Refused(refusal)
    }
}
