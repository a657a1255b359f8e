//! The second stage: a posting whose accounts and earlier transfer are known. Its amounts are still those of the request.

use std::borrow::Cow;

use quorate_client::api::transfers::SkippedPosting;
use quorate_machine::notes::{Intent, Label, Source};
use quorate_machine::postings::{PostingTerms, Tie};
use quorate_machine::{AccountRef, Step};

use super::parts::Part;
use super::sent::Sent;
use crate::input::amount::SentAmount;

/// A transfer or a posting within its request. All postings that it becomes share this.
#[derive(Clone, Copy, Debug)]
pub struct Requested<'s> {
    pub sent: &'s Sent<'s>,
    /// Its place among all that the request has sent.
    pub place: usize,
    /// That of its transaction. Searches and statements then show the order number and the date also for a fee.
    pub metadata: &'s str,
}

/// One posting that a request stands for.
#[derive(Clone, Debug)]
pub struct Resolved<'s> {
    pub requested: Requested<'s>,
    pub debit: Cow<'s, str>,
    pub credit: Cow<'s, str>,
    pub step: Step,
    pub code: u32,
    pub amount: &'s SentAmount,
    /// The fee and the splits that the payee passes on.
    pub parts: &'s [Part<'s>],
    /// `None` stands for the default.
    pub terms: Option<Box<PostingTerms>>,
    /// The steps with an `of` have this.
    pub earlier: Option<Box<Earlier<'s>>>,
}

/// The transfer that a later step refers to, as far as the checks and the response need it.
#[derive(Clone, Debug, Default)]
pub struct Earlier<'s> {
    /// The value of `of` that names it.
    pub reference: Cow<'s, str>,
    pub step: Step,
    pub amount: u128,
    pub is_refused: bool,
    pub is_reversal: bool,
    pub is_chargeback: bool,
    /// Set if it is a fee or a split, and the step is not taken for its payment too.
    pub is_lone_part: bool,
    /// Set if it is a payout, and the caller has only the scope for refunds: see [`payouts`](super::payouts).
    pub is_payout: bool,
    /// A reference to its first part, if the step is taken for that too.
    pub first_part: Option<String>,
    /// Set if an earlier member of the same chain refers to this transfer, too.
    pub is_shared: bool,
    /// This transfer, if `of` stands for more, so that the state machine can skip it.
    pub posting: Option<SkippedPosting>,
    /// In the first step for a transaction, its postings that cannot have this step.
    pub passed_over: Vec<SkippedPosting>,
    /// In the first step of a reversal, a reference to a refund in the transaction that it names.
    pub reversible: Option<String>,
}

impl<'s> Requested<'s> {
    /// Returns the posting with these accounts and this step, and with all else as it was sent.
    #[inline]
    pub fn between(self, [debit, credit]: [Cow<'s, str>; 2], step: Step) -> Resolved<'s> {
        let options = self.sent.options();
        let is_labelled = !self.sent.is_ordinary() && options.label != Label::default();
        Resolved {
            requested: self,
            debit,
            credit,
            step,
            code: self.sent.code.unwrap_or(0),
            amount: &self.sent.amount,
            parts: &options.parts,
            terms: if is_labelled {
                terms(options.label.clone(), Tie::First)
            } else {
                None
            },
            earlier: None,
        }
    }
}

/// Returns the value of [`Resolved::terms`] for a posting without a share.
pub fn terms(label: Label, tie: Tie) -> Option<Box<PostingTerms>> {
    let terms = PostingTerms {
        label,
        tie,
        ..PostingTerms::default()
    };
    (terms != PostingTerms::default()).then(|| Box::new(terms))
}

impl Resolved<'_> {
    pub fn accounts(&self) -> [AccountRef<'_>; 2] {
        [AccountRef::Id(&self.debit), AccountRef::Id(&self.credit)]
    }

    /// Returns true if the amounts need the scale of the ledger.
    pub fn needs_scale(&self) -> bool {
        !matches!(self.amount, SentAmount::Minor(_)) || !self.parts.is_empty()
    }

    /// Returns true if the node has added this posting for the same one of the request as `previous`.
    pub fn is_added_to(&self, previous: &Resolved<'_>) -> bool {
        self.requested.place == previous.requested.place
    }

    /// Returns the value of `of` that names the earlier transfer.
    pub fn reference(&self) -> Option<&str> {
        Some(&self.earlier.as_ref()?.reference)
    }

    pub fn label(&self) -> Option<&Label> {
        Some(&self.terms.as_ref()?.label)
    }

    pub fn is_forced(&self) -> bool {
        self.label().is_some_and(|label| label.is_forced)
    }

    pub fn is_reversal(&self) -> bool {
        self.label().is_some_and(|label| label.is_reversal)
    }

    pub fn intent(&self) -> Option<Intent> {
        self.label()?.intent
    }

    pub fn source(&self) -> Source {
        self.label().map_or(Source::default(), |label| label.source)
    }

    pub fn tie(&self) -> Tie {
        self.terms.as_ref().map_or(Tie::First, |terms| terms.tie)
    }
}
