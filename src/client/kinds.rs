//! The kind of a transfer, its status, and the state of a dispute.

use std::fmt;

use quorate_machine::kinds::{Kind, Status};
use serde::{Deserialize, Serialize};

/// The kind of a transfer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum TransferKind {
    /// Reserves money.
    Hold,
    /// Moves held money.
    Capture,
    /// Releases held money.
    Void,
    /// Moves money back.
    Refund,
    /// Changes how much a hold reserves, or until when.
    Adjust,
    /// A kind that only a newer node knows.
    #[serde(other)]
    Other,
}

impl TransferKind {
    pub(super) fn name(self) -> &'static str {
        let mut known = Kind::ALL.into_iter();
        let known = known.find(|kind| TransferKind::of(*kind) == Some(self));
        known.map_or("other", Kind::name)
    }

    pub(super) fn from_name(name: &str) -> TransferKind {
        Kind::named(name)
            .and_then(TransferKind::of)
            .unwrap_or(TransferKind::Other)
    }

    /// Converts the kind that a node uses. An ordinary transfer has none here.
    #[doc(hidden)]
    pub fn of(kind: Kind) -> Option<TransferKind> {
        match kind {
            Kind::Transfer => None,
            Kind::Hold => Some(TransferKind::Hold),
            Kind::Capture => Some(TransferKind::Capture),
            Kind::Void => Some(TransferKind::Void),
            Kind::Refund => Some(TransferKind::Refund),
            Kind::Adjust => Some(TransferKind::Adjust),
        }
    }
}

/// The status of a transfer. It is displayed as its name in the API.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum TransferStatus {
    /// The transfer is posted. A hold has one of the statuses of its own instead.
    Posted,
    /// The transfer was refused, and its id stays refused.
    Refused,
    /// The hold is open.
    Held,
    /// A capture has ended the hold.
    Captured,
    /// A void has ended the hold, or an adjustment has lowered it to zero.
    Voided,
    /// The hold has ended by itself.
    Expired,
    /// The transfer is an accepted adjustment.
    Adjusted,
    /// A status that only a newer node knows.
    Other,
}

impl TransferStatus {
    pub(super) fn from_name(name: &str) -> TransferStatus {
        Status::named(name).map_or(TransferStatus::Other, TransferStatus::of)
    }

    /// Converts the status that a node uses.
    #[doc(hidden)]
    pub fn of(status: Status) -> TransferStatus {
        match status {
            Status::Posted => TransferStatus::Posted,
            Status::Held => TransferStatus::Held,
            Status::Captured => TransferStatus::Captured,
            Status::Voided => TransferStatus::Voided,
            Status::Expired => TransferStatus::Expired,
            Status::Refused => TransferStatus::Refused,
            Status::Adjusted => TransferStatus::Adjusted,
        }
    }
}

impl fmt::Display for TransferStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut known = Status::ALL.into_iter();
        let known = known.find(|status| TransferStatus::of(*status) == *self);
        f.pad(known.map_or("other", Status::name))
    }
}

/// The state of the dispute about a chargeback.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Dispute {
    /// Some of the money has not come back, and the dispute goes on.
    Open,
    /// Nothing is left of the chargeback.
    Won,
    /// A state that only a newer node knows.
    Other,
    /// The payer keeps what has not come back.
    Lost,
}

impl Dispute {
    pub(super) fn name(self) -> &'static str {
        match self {
            Dispute::Open => "open",
            Dispute::Won => "won",
            Dispute::Lost => "lost",
            Dispute::Other => "other",
        }
    }

    pub(super) fn from_name(name: &str) -> Dispute {
        let mut known = [Dispute::Open, Dispute::Won, Dispute::Lost].into_iter();
        known
            .find(|state| state.name() == name)
            .unwrap_or(Dispute::Other)
    }
}
