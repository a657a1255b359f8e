//! The kind and the status of a transfer, with the names that clients see.

use serde::{Deserialize, Serialize};

use super::step::{Ending, Step};

/// The kind of a transfer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    /// Moves money, and refers to no earlier transfer.
    Transfer,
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
}

impl Kind {
    /// All kinds, in the order of the variants.
    pub const ALL: [Kind; 6] = [
        Kind::Transfer,
        Kind::Hold,
        Kind::Capture,
        Kind::Void,
        Kind::Refund,
        Kind::Adjust,
    ];
    /// Their names. These are hashed into stored keys, and must never change.
    pub const NAMES: &[&str; 6] = &["transfer", "hold", "capture", "void", "refund", "adjust"];

    /// Returns the kind of a transfer with this `step`.
    #[inline]
    pub fn of(step: &Step) -> Kind {
        match step {
            Step::Transfer | Step::Sweep => Kind::Transfer,
            Step::Hold { .. } | Step::SweepHold { .. } => Kind::Hold,
            Step::Capture { .. } => Kind::Capture,
            Step::Void { .. } => Kind::Void,
            Step::Refund { .. } => Kind::Refund,
            Step::Adjust { .. } => Kind::Adjust,
        }
    }

    /// Returns true if a transfer of this kind moves money.
    pub fn moves(self) -> bool {
        matches!(self, Kind::Transfer | Kind::Capture | Kind::Refund)
    }

    /// Returns the kind with this name.
    pub fn named(name: &str) -> Option<Kind> {
        Kind::ALL.into_iter().find(|kind| kind.name() == name)
    }

    /// Returns the name of the kind.
    #[inline]
    pub const fn name(self) -> &'static str {
        Kind::NAMES[self as usize]
    }
}

/// The status of a transfer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Status {
    /// It has moved money.
    Posted,
    /// It is an open hold.
    Held,
    /// It is a hold that a capture has ended.
    Captured,
    /// It is a void, or a hold that a void or an adjustment has ended.
    Voided,
    /// It is a hold that has ended by itself.
    Expired,
    /// It was refused, and its id stays refused.
    Refused,
    /// It is an adjustment.
    Adjusted,
}

impl Status {
    /// All statuses, in the order of the variants.
    pub const ALL: [Status; 7] = [
        Status::Posted,
        Status::Held,
        Status::Captured,
        Status::Voided,
        Status::Expired,
        Status::Refused,
        Status::Adjusted,
    ];
    /// Their names.
    pub const NAMES: &[&str; 7] = &[
        "posted", "held", "captured", "voided", "expired", "refused", "adjusted",
    ];

    /// Returns the status with this name.
    pub fn named(name: &str) -> Option<Status> {
        Status::ALL.into_iter().find(|status| status.name() == name)
    }

    /// Returns the name of the status.
    pub fn name(self) -> &'static str {
        Status::NAMES[self as usize]
    }
}

impl From<Ending> for Status {
    fn from(ending: Ending) -> Status {
        match ending {
            Ending::Captured => Status::Captured,
            Ending::Voided => Status::Voided,
            Ending::Expired => Status::Expired,
        }
    }
}

/// The state of a chargeback.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Dispute {
    /// The payer still has some of the money, and the dispute has not ended.
    Open,
    /// All money has come back.
    Won,
    /// The payer keeps what has not come back.
    Lost,
}

impl Dispute {
    /// Returns the name of the state.
    pub const fn name(self) -> &'static str {
        match self {
            Dispute::Open => "open",
            Dispute::Won => "won",
            Dispute::Lost => "lost",
        }
    }
}

impl Step {
    /// Returns the name of the step, as clients see it. An ordinary transfer has none.
    pub fn name(&self) -> Option<&'static str> {
        let kind = Kind::of(self);
        (kind != Kind::Transfer).then(|| kind.name())
    }
}

impl Ending {
    /// Returns the name of the ending, as clients see it.
    pub fn name(self) -> &'static str {
        Status::from(self).name()
    }
}
