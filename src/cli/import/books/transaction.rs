//! A transaction of the books, as the stages of an import pass it on.

use quorate_interchange::books::{DisputeState, Metadata};
use quorate_machine::day::Day;
use quorate_machine::id::{AccountNumber, named_transfer, posting};
use quorate_machine::kinds::{Kind, Status};
use quorate_machine::notes::{Intent, Label};
use quorate_machine::{Adjustment, Position};
use serde::{Deserialize, Serialize};

/// The places of the two sides in each pair.
pub const DEBIT: usize = 0;
pub const CREDIT: usize = 1;

/// A transaction, or a single transfer.
#[derive(Clone, Serialize, Deserialize)]
pub struct BookTransaction {
    pub id: String,
    /// Its number in the file, from 1. In the rehearsal, this is its log index.
    pub number: u64,
    /// There is at least one.
    pub postings: Vec<BookPosting>,
    /// The id of a hold that must have expired before this transaction is sent.
    pub waits_for: Option<String>,
}

impl BookTransaction {
    /// Returns the postings in groups, each of which is one posting of a request.
    pub fn groups(&self) -> impl Iterator<Item = &[BookPosting]> {
        self.postings.chunk_by(|_, next| next.is_added)
    }

    /// Returns the position that the posting at `place` has in the rehearsal.
    pub fn position(&self, place: usize) -> Position {
        Position {
            index: self.number,
            record: u32::try_from(place).expect("a transaction has few postings"),
        }
    }

    pub fn reference(&self, place: usize) -> PostingRef {
        PostingRef {
            transaction: self.id.clone(),
            at: self.position(place),
            posting_count: self.postings.len(),
        }
    }

    /// Returns true if the cluster has it already.
    pub fn is_posted(&self) -> bool {
        self.postings[0].in_cluster.is_some()
    }
}

/// A reference to a posting of an earlier transaction.
#[derive(Clone, Serialize, Deserialize)]
pub struct PostingRef {
    pub transaction: String,
    pub at: Position,
    /// The number of postings in that transaction.
    pub posting_count: usize,
}

impl PostingRef {
    pub fn place(&self) -> usize {
        self.at.record as usize
    }

    /// Returns the name that stands for this posting alone, such as `o77/1`.
    pub fn numbered(&self) -> String {
        posting(&self.transaction, self.place() + 1)
    }

    /// Returns the id of the posting, such as `o77` or `o77/2`.
    pub fn id(&self) -> String {
        named_transfer(&self.numbered()).to_owned()
    }
}

/// A posting. Its amounts are in minor units.
#[derive(Clone, Serialize, Deserialize)]
pub struct BookPosting {
    pub line: usize,
    pub kind: Kind,
    /// The debit account and the credit account, and their numbers in the rehearsal.
    pub accounts: [String; 2],
    pub numbers: [AccountNumber; 2],
    /// The place of the ledger in the chart.
    pub ledger: usize,
    /// Until the rehearsal, 0 stands for all that is left of the posting `of`, except in an adjustment.
    pub amount: u128,
    /// What the amount of an adjustment means.
    pub adjustment: Option<Adjustment>,
    pub code: u32,
    pub of: Option<PostingRef>,
    pub date: Day,
    /// It includes the date.
    pub metadata: Metadata,
    /// It has the name in the cluster.
    pub label: Label,
    /// The name in the request, from which the node derives that.
    pub own_name: Option<String>,
    pub keep: bool,
    pub excess: bool,
    /// The end that an adjustment sets. A hold has the last end that it gets.
    pub expires_ns: Option<u64>,
    /// Set for a hold or an adjustment whose end must leave time for further steps.
    pub awaits_steps: bool,
    /// The columns `held_before` and `held_after`. The rehearsal must find the same amounts, or the import is refused.
    pub held: [Option<u128>; 2],
    /// Set for a step that has found its hold ended, and for that hold.
    pub has_late_step: bool,
    /// Set for a hold with such a step. Only then is the cluster known to need a version with adjustments.
    pub has_adjustment_or_excess: bool,
    /// Set for a capture whose hold is open in the books, but has ended in the cluster.
    pub is_overtaken: bool,
    /// The place of the payment of which this is a fee or a split, or a refund of one.
    pub part_of: Option<usize>,
    /// Set if the node adds this posting for the last one of the request: a part, or the fee of a bank.
    pub is_added: bool,
    pub with_parts: Option<WithParts>,
    /// The last step that refers to it, and is not known to be late.
    pub last_step: Option<Position>,
    pub stated: Stated,
    pub in_cluster: Option<InCluster>,
}

/// An end that lets a hold expire as soon as it is posted.
pub const LAPSED: Option<u64> = Some(0);

impl BookPosting {
    pub fn moves(&self) -> bool {
        !matches!(self.kind, Kind::Hold | Kind::Adjust | Kind::Void)
    }

    /// Returns what the request says about a dispute. A forced refund must say something.
    pub fn intent(&self, is_forced: bool) -> Option<Intent> {
        let is_needed = is_forced && self.kind == Kind::Refund;
        self.label
            .intent
            .or(is_needed.then_some(Intent::NoChargeback))
    }

    /// Returns true for a hold that must be over at the time `now_ns`, whatever the later rows leave of it.
    pub fn is_due(&self, now_ns: u64) -> bool {
        let is_past = self.expires_ns.is_some_and(|time_ns| time_ns <= now_ns);
        self.kind == Kind::Hold && (is_past || self.stated.status == Some(Status::Expired))
    }
}

/// The request with which a node returns the parts of a payment as the file has them.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub struct WithParts {
    pub keeps_fee: bool,
    /// Set if each posting has the code of the one that it refunds.
    pub inherits_codes: bool,
}

/// The columns of a row that describe the end of the books.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Stated {
    pub status: Option<Status>,
    pub dispute: Option<DisputeState>,
    pub refunded: Option<u128>,
    pub remaining: Option<u128>,
}

/// A posting as the cluster has it already.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub struct InCluster {
    /// Only the rehearsal shows what this field and the next one must be.
    pub amount: u128,
    pub is_part: bool,
    pub has_other_metadata: bool,
    /// Set for a hold that has ended, or whose time is over.
    pub has_ended: bool,
}
