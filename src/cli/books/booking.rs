//! A transaction of the books, as the steps of an import pass it on.

use quorate_interchange::books::{DisputeState, Metadata};
use quorate_machine::day::Day;
use quorate_machine::id::{named_transfer, posting};
use quorate_machine::kinds::{Kind, Status};
use quorate_machine::notes::Role;
use serde::{Deserialize, Serialize};

/// A transaction, or a single transfer.
#[derive(Clone, Serialize, Deserialize)]
pub struct Booking {
    pub id: String,
    /// Its postings. There is at least one.
    pub legs: Vec<Leg>,
    /// Set if the cluster has it already.
    pub is_posted: bool,
}

impl Booking {
    /// Returns the legs in groups, each of which is one posting of a request.
    pub fn groups(&self) -> impl Iterator<Item = &[Leg]> {
        self.legs.chunk_by(|_, next| next.is_added)
    }

    /// Returns a reference to the leg at `place`.
    pub fn link(&self, place: usize) -> Link {
        Link {
            id: self.id.clone(),
            place,
            leg_count: self.legs.len(),
        }
    }
}

/// A reference to a posting of an earlier transaction.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Link {
    pub id: String,
    pub place: usize,
    pub leg_count: usize,
}

impl Link {
    /// Returns the name that stands for this posting alone, such as `o77/1`.
    pub fn numbered(&self) -> String {
        posting(&self.id, self.place + 1)
    }

    /// Returns the id of the posting, such as `o77` or `o77/2`.
    pub fn posting_id(&self) -> String {
        named_transfer(&self.numbered()).to_owned()
    }
}

/// What a refund means for a dispute.
#[derive(Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum DisputeStep {
    #[default]
    None,
    Chargeback,
    /// It reverses a chargeback that was not booked by mistake.
    Win,
    Withdrawal,
}

/// The request with which a node returns the parts of a payment as the file has them.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub struct WithParts {
    pub keeps_fee: bool,
    /// Set if each posting has the code of the one that it refunds.
    pub inherits_codes: bool,
}

/// A posting. Its amounts are in minor units.
#[derive(Clone, Serialize, Deserialize)]
pub struct Leg {
    pub line: usize,
    pub kind: Kind,
    /// The debit account and the credit account.
    pub accounts: [String; 2],
    /// The place of the ledger in the chart.
    pub ledger: usize,
    pub amount: u128,
    pub code: u32,
    pub of: Option<Link>,
    pub date: Day,
    /// It includes the date.
    pub metadata: Metadata,
    pub terms: LegTerms,
    /// The place of the payment of which this is a fee or a split, or a refund of one.
    pub part_of: Option<usize>,
    /// Set if the node adds this posting for the last one of the request: a part, or the fee of a bank.
    pub is_added: bool,
    pub stated: Stated,
    pub rest: Rest,
    pub in_cluster: InCluster,
}

impl Leg {
    pub fn moves(&self) -> bool {
        !matches!(self.kind, Kind::Hold | Kind::Void)
    }

    /// Returns true for a hold that is open at the end of the books. Its status can say so although it has lapsed since.
    pub fn is_open(&self, now_ns: u64) -> bool {
        self.kind == Kind::Hold
            && self.rest.left > 0
            && (self.stated.status == Some(Status::Held) || !self.has_lapsed(now_ns))
    }

    /// Returns true for a hold that no row ends, but that must be over at the time `now_ns`.
    pub fn has_lapsed(&self, now_ns: u64) -> bool {
        let is_due = self
            .terms
            .expires_ns
            .is_some_and(|time_ns| time_ns <= now_ns);
        self.kind == Kind::Hold
            && self.rest.left > 0
            && (is_due || self.stated.status == Some(Status::Expired))
    }
}

/// The options of a posting.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct LegTerms {
    /// The name in the cluster, and the one in the request from which the node derives it.
    pub name: Option<String>,
    pub own_name: Option<String>,
    pub role: Option<Role>,
    pub keep: bool,
    /// What a capture or a void takes off its hold.
    pub released: u128,
    pub is_forced: bool,
    pub is_reversal: bool,
    pub dispute_step: DisputeStep,
    pub with_parts: Option<WithParts>,
    pub expires_ns: Option<u64>,
}

/// What the row of a posting says about the end of the books.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Stated {
    pub status: Option<Status>,
    pub dispute: Option<DisputeState>,
    pub refunded: Option<u128>,
    pub remaining: Option<u128>,
}

/// The state of a posting after the later rows that refer to it, such as captures and refunds.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Rest {
    /// What can still be captured or refunded.
    pub left: u128,
    pub reversals: u128,
    /// The line of the last capture or void of a hold.
    pub last_step: Option<usize>,
}

/// How a posting that the cluster has already differs there.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct InCluster {
    pub has_other_metadata: bool,
    /// Set for a hold that has ended, or whose time is over.
    pub has_ended: bool,
}
