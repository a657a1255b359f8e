//! Notes: what the state knows about a posting beyond its record. They stay when a period file is
//! deleted. Positions in keys are big-endian.
//!
//! | key | value |
//! |---|---|
//! | `n`, position of a posting | its [`Note`], encoded with `postcard` |
//! | `F`, position of a posting | empty; it was forced |
//! | `E`, position of a hold | empty; it has expired at cluster version 5 or later |

use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::position::Position;
use crate::row_write::RowBefore;
use crate::since;

/// The role of a *part*: a posting with which the payee passes on some of a payment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Role {
    /// The part of a further payee.
    Split,
    /// The fee.
    Fee,
}

impl Role {
    /// Returns the name of the role, as clients see it.
    pub fn name(self) -> &'static str {
        match self {
            Role::Split => "split",
            Role::Fee => "fee",
        }
    }
}

/// What a refund says about a dispute: see `commands/disputes.rs`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Intent {
    /// It is a chargeback.
    Chargeback = 1,
    /// It is none, although it is forced. As a reversal, it withdraws a wrong chargeback.
    NoChargeback = 2,
    /// It is a reversal that must take back a chargeback whose dispute is open. This is only a
    /// condition, so notes do not keep it.
    Win = 3,
}

/// The sums from which a sweep takes its amount: see `commands/sweeps.rs`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Source {
    /// What the debit account has available.
    #[default]
    Available = 0,
    /// What the credit account owes.
    Owed = 1,
    /// The smaller of the two.
    AvailableAndOwed = 2,
    /// What the debit account has available, and its credit limit.
    Spendable = 3,
    /// The same, but at most what the credit account owes.
    SpendableAndOwed = 4,
}

impl Source {
    /// Returns true if the amount is at most what the credit account owes.
    pub fn is_bound_by_debt(self) -> bool {
        matches!(
            self,
            Source::Owed | Source::AvailableAndOwed | Source::SpendableAndOwed
        )
    }

    /// Returns true if the amount includes the credit limit of the debit account.
    pub fn uses_credit(self) -> bool {
        matches!(self, Source::Spendable | Source::SpendableAndOwed)
    }
}

/// What a posting says about itself. A step takes the name and the role of its earlier transfer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Label {
    /// The name within the transaction, chosen by the client.
    pub name: Option<String>,
    /// The role, unless the posting is a payment.
    pub role: Option<Role>,
    /// Set if the posting ignores the limits, freezes and closings of its accounts.
    pub is_forced: bool,
    /// Set if the posting is a reversal: see `commands/postings/reversals.rs`.
    pub is_reversal: bool,
    /// Set if the posting is a sweep that is skipped if it has nothing to take.
    pub is_optional: bool,
    /// What a refund says about a dispute.
    pub intent: Option<Intent>,
    /// The source of the amount of a sweep.
    pub source: Source,
}

// The flags of a label share one byte, which cluster version 5 reads as a boolean.
const FORCED: u8 = 1;
const REVERSAL: u8 = 2;
const OPTIONAL: u8 = 4;
// The two bits of the intent and the three of the source begin at these places.
const INTENT_AT: u8 = 3;
const SOURCE_AT: u8 = 5;

impl Serialize for Label {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (&self.name, self.role, self.flags()).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Label {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Label, D::Error> {
        let (name, role, flags) = <(_, _, u8)>::deserialize(deserializer)?;
        let [is_forced, is_reversal, is_optional] =
            [FORCED, REVERSAL, OPTIONAL].map(|flag| flags & flag != 0);
        let (intent, source) = ((flags >> INTENT_AT) & 0b11, flags >> SOURCE_AT);
        let label = Label {
            name,
            role,
            is_forced,
            is_reversal,
            is_optional,
            intent: [Intent::Chargeback, Intent::NoChargeback, Intent::Win]
                .into_iter()
                .find(|known| *known as u8 == intent),
            source: [
                Source::Owed,
                Source::AvailableAndOwed,
                Source::Spendable,
                Source::SpendableAndOwed,
            ]
            .into_iter()
            .find(|known| *known as u8 == source)
            .unwrap_or_default(),
        };
        if label.flags() != flags {
            return Err(D::Error::custom("unknown flags of a posting"));
        }
        Ok(label)
    }
}

impl Label {
    pub(crate) fn flags(&self) -> u8 {
        let bit = |is_set, flag| if is_set { flag } else { 0 };
        bit(self.is_forced, FORCED)
            | bit(self.is_reversal, REVERSAL)
            | bit(self.is_optional, OPTIONAL)
            | (self.intent.map_or(0, |intent| intent as u8) << INTENT_AT)
            | ((self.source as u8) << SOURCE_AT)
    }

    /// Returns the label without its condition. A win and a forced reversal have one effect, so either repeats the other.
    pub fn without_condition(&self) -> Label {
        Label {
            intent: self.intent.filter(|said| *said != Intent::Win),
            ..self.clone()
        }
    }

    /// Returns the cluster version that a posting with this label needs.
    pub(crate) fn cluster_version(&self) -> u8 {
        if self.source.uses_credit() {
            since::SPENDABLE_AMOUNTS
        } else if self.intent.is_some() {
            since::DISPUTES
        } else if self.source != Source::Available {
            since::OWED_AMOUNTS
        } else if self.is_reversal {
            since::REVERSALS
        } else if self.is_optional {
            since::OPTIONAL_POSTINGS
        } else {
            since::POSTING_TERMS
        }
    }
}

/// The note of a posting.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Note {
    /// All that the posting says about itself.
    pub label: Label,
    /// For a part, the number of its payment among the postings of the transaction, from 1.
    pub part_of: Option<usize>,
    /// Only the first posting has this.
    pub request: Option<Request>,
}

/// Returns the state of the auxiliary row `key` before the record at `at` sets it. A posting gets
/// its note once, in its own log entry.
pub(crate) fn row_before(key: &[u8], at: Position) -> RowBefore {
    let is_note = key.first() == Some(&(ByPosition::Notes as u8));
    if is_note && ByPosition::position(key).is_some_and(|posting| posting.index == at.index) {
        RowBefore::Absent
    } else {
        RowBefore::Unknown
    }
}

/// What the state remembers of the request for a transaction.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Request {
    /// The beginning of the BLAKE3 hash of all requested postings with their terms.
    pub hash: [u8; 16],
    /// The places of the requested postings that had nothing to move, in order and from 0.
    pub skipped: Vec<usize>,
}

/// A kind of auxiliary rows whose keys are positions of transfers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum ByPosition {
    /// The notes.
    Notes = b'n',
    /// The postings that were forced.
    Forced = b'F',
    /// The holds that have expired.
    Expired = b'E',
    /// The payments that reversals have restored.
    Reversals = b'V',
    /// The states of disputes.
    Disputes = b'Q',
}

impl ByPosition {
    /// Returns the key of the row for the transfer at `at`.
    pub fn key(self, at: Position) -> [u8; 13] {
        let mut key = [self as u8; 13];
        key[1..].copy_from_slice(&at.key_bytes());
        key
    }

    /// Returns the position in the result of [`ByPosition::key`].
    pub fn position(key: &[u8]) -> Option<Position> {
        Position::from_key_bytes(key.get(1..)?)
    }
}
