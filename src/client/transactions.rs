//! Posts transfers, holds, adjustments, captures, voids and refunds, alone or as a transaction, and finds them.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::time::{Duration, SystemTime};

use quorate_machine::bound;
use quorate_machine::kinds::Kind;
use quorate_machine::zone::Zone;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::amount::{Amount, Quantity, SignedAmount};
use super::answer::{Created, Error, Read, Written};
use super::change::Change;
pub use super::kinds::{Dispute, TransferKind, TransferStatus};
use super::pages::Rows;
pub use super::parts::{BankFee, Fee, Remainder, Role, Split};
use super::paths::path;
use super::request::{Ask, Key, Repeat};
use super::time::{Time, duration_text, period, system_time};
use super::{Client, Level};
use crate::api::batch::BatchResults;
use crate::api::transfers::{BalancesAfter, PostedBody, TransferBody};
pub use crate::api::transfers::{Difference, SkippedPosting};

/// One posting of [`TransactionTerms`]. A node refuses an option that does not fit the kind.
#[derive(Clone, Debug, Serialize)]
#[must_use]
pub struct NewPosting {
    #[serde(skip_serializing_if = "Option::is_none")]
    kind: Option<TransferKind>,
    #[serde(flatten)]
    parties: Parties,
    #[serde(flatten)]
    quantity: Option<Quantity>,
    #[serde(flatten)]
    change: Option<SignedAmount>,
    #[serde(skip_serializing_if = "Option::is_none")]
    code: Option<u32>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    keep: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    excess: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    expires_in: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    fee: Option<Fee>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    splits: Vec<Split>,
    #[serde(skip_serializing_if = "Option::is_none")]
    name: Option<String>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    keep_fee: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    force: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    reversal: Option<bool>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    optional: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    chargeback: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    bank_fee: Option<BankFee>,
    #[serde(skip_serializing_if = "Option::is_none")]
    dispute: Option<&'static str>,
}

/// The accounts of a posting.
#[derive(Clone, Debug, Serialize)]
#[serde(untagged)]
enum Parties {
    Named {
        debit_account: String,
        credit_account: String,
    },
    OfEarlier {
        of: String,
    },
}

impl NewPosting {
    fn new(kind: Option<TransferKind>, parties: Parties) -> NewPosting {
        NewPosting {
            kind,
            parties,
            quantity: None,
            change: None,
            code: None,
            keep: false,
            excess: false,
            expires_in: None,
            fee: None,
            splits: Vec::new(),
            name: None,
            keep_fee: false,
            force: false,
            reversal: None,
            optional: false,
            chargeback: None,
            bank_fee: None,
            dispute: None,
        }
    }

    fn of_earlier(kind: TransferKind, of: &str) -> NewPosting {
        NewPosting::new(Some(kind), Parties::OfEarlier { of: of.to_owned() })
    }

    /// Moves money from the account `debit` to the account `credit`.
    pub fn transfer(debit: &str, credit: &str, quantity: impl Into<Quantity>) -> NewPosting {
        let parties = Parties::Named {
            debit_account: debit.to_owned(),
            credit_account: credit.to_owned(),
        };
        NewPosting {
            quantity: Some(quantity.into()),
            ..NewPosting::new(None, parties)
        }
    }

    /// Reserves money of the account `debit` for the account `credit`.
    pub fn hold(debit: &str, credit: &str, quantity: impl Into<Quantity>) -> NewPosting {
        NewPosting {
            kind: Some(TransferKind::Hold),
            ..NewPosting::transfer(debit, credit, quantity)
        }
    }

    /// Changes the hold `of`, and moves no money. It needs one of [`NewPosting::raise_by`], [`NewPosting::lower_by`] and
    /// [`NewPosting::amount`], or [`NewPosting::expires_in`], or both.
    pub fn adjust(of: &str) -> NewPosting {
        NewPosting::of_earlier(TransferKind::Adjust, of)
    }

    /// Lets an adjustment reserve `amount` more. It is refused as a new hold of this amount would be, and if the hold has ended.
    pub fn raise_by(mut self, amount: Amount) -> NewPosting {
        self.change = Some(SignedAmount::Plus(amount));
        self
    }

    /// Lets an adjustment release `amount`, or all if less is held. A hold ends when it reaches zero.
    pub fn lower_by(mut self, amount: Amount) -> NewPosting {
        self.change = Some(SignedAmount::Minus(amount));
        self
    }

    /// Moves all money that the hold `of` still reserves.
    pub fn capture(of: &str) -> NewPosting {
        NewPosting::of_earlier(TransferKind::Capture, of)
    }

    /// Releases the hold `of`.
    pub fn void(of: &str) -> NewPosting {
        NewPosting::of_earlier(TransferKind::Void, of)
    }

    /// Moves all that is left of the transfer or the transaction `of` back.
    pub fn refund(of: &str) -> NewPosting {
        NewPosting::of_earlier(TransferKind::Refund, of)
    }

    /// Lets a bank take the payment `of` back, whatever the payee has. This opens a dispute. The token needs the scope `ledger:force`.
    pub fn chargeback(of: &str) -> NewPosting {
        NewPosting {
            chargeback: Some(true),
            ..NewPosting::refund(of)
        }
    }

    /// Lets the payee of a [chargeback](NewPosting::chargeback) pay `fee` in the same transaction. A win does not return it.
    pub fn bank_fee(mut self, fee: BankFee) -> NewPosting {
        self.bank_fee = Some(fee);
        self
    }

    /// Says that a forced refund is no chargeback, or that a reversal withdraws a wrong one.
    pub fn no_chargeback(mut self) -> NewPosting {
        self.chargeback = Some(false);
        self
    }

    /// Takes the `chargeback` back, so that its payment can be refunded again. It is refused for any other refund, and once the
    /// dispute is lost.
    pub fn win_dispute(chargeback: &str) -> NewPosting {
        NewPosting {
            dispute: Some(Dispute::Won.name()),
            ..NewPosting::refund(chargeback).reversal().force()
        }
    }

    /// Lets the refund of a refund make the payment refundable again, with its fee and splits.
    pub fn reversal(mut self) -> NewPosting {
        self.reversal = Some(true);
        self
    }

    /// Lets the refund of a refund be a new payment, after which the first one stays refunded. Such a refund needs this or
    /// [`NewPosting::reversal`].
    pub fn no_reversal(mut self) -> NewPosting {
        self.reversal = Some(false);
        self
    }

    /// Lets the transaction skip this posting of available, spendable or owed money if there is none.
    pub fn optional(mut self) -> NewPosting {
        self.optional = true;
        self
    }

    /// Captures or refunds only this amount. `of` must then stand for one posting, such as
    /// `paid/books`. A refund returns the same fraction of its fee and its splits. After an adjustment,
    /// the hold reserves this amount.
    pub fn amount(mut self, amount: Amount) -> NewPosting {
        self.quantity = Some(amount.into());
        self
    }

    /// Lets a capture keep the rest of the hold, instead of releasing it.
    pub fn keep(mut self) -> NewPosting {
        self.keep = true;
        self
    }

    /// Lets a capture take more than the hold has, which is nothing once it has ended. The rest moves by the rules of an
    /// ordinary transfer. The capture needs an [amount](NewPosting::amount).
    pub fn excess(mut self) -> NewPosting {
        self.excess = true;
        self
    }

    /// Lets a hold end by itself after `time`. An adjustment replaces the end of its hold.
    pub fn expires_in(mut self, time: Duration) -> NewPosting {
        self.expires_in = Some(duration_text(time));
        self
    }

    /// Lets the payee of a transfer or a capture pay `fee` in the same transaction.
    pub fn fee(mut self, fee: Fee) -> NewPosting {
        self.fee = Some(fee);
        self
    }

    /// Lets the payee of a transfer or a capture pass a part on. Each call adds one.
    pub fn split(mut self, split: Split) -> NewPosting {
        self.splits.push(split);
        self
    }

    /// Names the posting. Its captures and refunds keep the name, so `of` can be `paid/books`.
    pub fn name(mut self, name: &str) -> NewPosting {
        self.name = Some(name.to_owned());
        self
    }

    /// Lets a refund leave the fee where it is.
    pub fn keep_fee(mut self) -> NewPosting {
        self.keep_fee = true;
        self
    }

    /// Ignores limits, freezes and closed accounts. The token needs the scope `ledger:force`. A forced refund must also be a
    /// [chargeback](NewPosting::chargeback) or a [reversal](NewPosting::reversal), or have [`NewPosting::no_chargeback`].
    pub fn force(mut self) -> NewPosting {
        self.force = true;
        self
    }

    /// Sets a number that the caller chooses. Without one, each posting of a capture, a void or a
    /// refund has the code of the posting that it refers to.
    pub fn code(mut self, code: u32) -> NewPosting {
        self.code = Some(code);
        self
    }
}

/// A transaction to be posted: one or more postings under one id, which are posted together or
/// not at all.
#[derive(Clone, Debug, Serialize)]
#[must_use]
pub struct TransactionTerms {
    id: String,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    metadata: BTreeMap<String, String>,
    postings: Vec<NewPosting>,
}

/// The request for a transaction that is one transfer.
#[derive(Serialize)]
struct Single<'a> {
    id: &'a str,
    #[serde(flatten)]
    posting: &'a NewPosting,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    metadata: &'a BTreeMap<String, String>,
}

impl TransactionTerms {
    /// Begins a transaction. Because of `id`, which the caller chooses, it can be repeated safely.
    pub fn new(id: &str, posting: NewPosting) -> TransactionTerms {
        TransactionTerms {
            id: id.to_owned(),
            metadata: BTreeMap::new(),
            postings: vec![posting],
        }
    }

    /// Adds a posting.
    pub fn and(mut self, posting: NewPosting) -> TransactionTerms {
        self.postings.push(posting);
        self
    }

    /// Adds a name and a value to the metadata.
    pub fn metadata(mut self, name: &str, value: &str) -> TransactionTerms {
        self.metadata.insert(name.to_owned(), value.to_owned());
        self
    }

    /// Builds the request to post this transaction.
    pub fn ask(&self) -> Ask {
        match self.single() {
            Some(single) => Ask::post("/v1/transfers", &single, Repeat::ById),
            None => Ask::post("/v1/transactions", self, Repeat::ById),
        }
    }

    /// Returns the fields of the request, or null if it posts more than one transfer.
    #[doc(hidden)]
    pub fn transfer_fields(&self) -> Value {
        json!(self.single())
    }

    /// Returns the request for the route of transfers, if the posting needs nothing that only a transaction can have.
    fn single(&self) -> Option<Single<'_>> {
        match self.postings.as_slice() {
            [posting]
                if posting.fee.is_none()
                    && posting.splits.is_empty()
                    && posting.name.is_none()
                    && posting.bank_fee.is_none()
                    && !posting.optional =>
            {
                Some(Single {
                    id: &self.id,
                    posting,
                    metadata: &self.metadata,
                })
            }
            _ => None,
        }
    }
}

/// Builds the request that ends the dispute about a chargeback as lost.
pub fn lose_ask(chargeback: &str) -> Ask {
    #[derive(Serialize)]
    struct Body {
        dispute: &'static str,
    }
    let body = Body {
        dispute: Dispute::Lost.name(),
    };
    Ask::put_json(
        path("transfers", chargeback, "/dispute"),
        &body,
        Repeat::ById,
    )
}

/// A transaction, as it is now. A single transfer is a transaction with one posting.
#[derive(Clone, Debug, Deserialize)]
#[serde(try_from = "PostedBody")]
#[non_exhaustive]
pub struct TransactionState {
    /// Id of the transaction.
    pub id: String,
    /// The postings, at least one. The first one has the id of the transaction, such as `o77`, and
    /// the next ones `o77/2`, `o77/3` and so on. A refused transaction has only its first posting
    /// and the one that caused the refusal.
    pub postings: Vec<TransferState>,
    /// In the response to a write: the postings that a step stood for, but has left out.
    pub skipped: Vec<SkippedPosting>,
}

impl TransactionState {
    /// Returns the posting with this name, such as `books` or `books.fee`.
    pub fn posting(&self, name: &str) -> Option<&TransferState> {
        self.postings
            .iter()
            .find(|posting| posting.name.as_deref() == Some(name))
    }
}

impl TryFrom<PostedBody> for TransactionState {
    type Error = String;

    fn try_from(body: PostedBody) -> Result<TransactionState, String> {
        let (id, skipped) = match &body {
            PostedBody::Transfer(transfer) => (transfer.id.clone(), transfer.skipped.clone()),
            PostedBody::Transaction(whole) => (whole.id.clone(), whole.skipped.clone()),
        };
        let postings = postings_of(body).into_iter().map(TransferState::try_from);
        Ok(TransactionState {
            id,
            postings: postings.collect::<Result<_, _>>()?,
            skipped,
        })
    }
}

/// Returns the transfers in the response to a transaction.
#[doc(hidden)]
pub fn postings_of(body: PostedBody) -> Vec<TransferBody> {
    match body {
        PostedBody::Transfer(transfer) => vec![*transfer],
        PostedBody::Transaction(transaction) => transaction.postings,
    }
}

/// A transfer of any kind, as it is now. All amounts are in minor units.
#[derive(Clone, Debug, Deserialize)]
#[serde(try_from = "TransferBody")]
#[non_exhaustive]
pub struct TransferState {
    /// Id of the transfer.
    pub id: String,
    /// Absent for an ordinary transfer.
    pub kind: Option<TransferKind>,
    /// The earlier transfer that was adjusted, captured, voided or refunded.
    pub of: Option<String>,
    /// The `id` of that transfer. For the first posting of a transaction, `of` has `/1` after it.
    pub of_id: Option<String>,
    /// The name of the posting, which its captures and refunds have too.
    pub name: Option<String>,
    /// Set for a fee or a split, and for their refunds.
    pub role: Option<Role>,
    /// For a fee or a split, the `id` of the posting that it belongs to.
    pub part_of: Option<String>,
    /// Set if the transfer was posted with [`NewPosting::force`].
    pub forced: bool,
    /// Set for a [reversal](NewPosting::reversal), whose kind is that of a refund.
    pub reversal: bool,
    /// Only a read of a chargeback has it.
    pub dispute: Option<Dispute>,
    /// The day for which the transfer counts, such as `2026-01-31`. The response to a write lacks it.
    pub date: Option<String>,
    status: TransferStatus,
    /// The code of the refusal, if the transfer was refused.
    pub refusal: Option<String>,
    /// Id of the ledger. Absent if the transfer was refused because an account did not exist.
    pub ledger: Option<String>,
    /// Id of the debited account.
    pub debit_account: String,
    /// Id of the credited account.
    pub credit_account: String,
    /// The amount. A hold keeps its first one. An adjustment has the size of its `change`, or the remainder that it has requested.
    pub minor_units: u128,
    /// The difference that an adjustment has requested, unless it has named an amount.
    pub change: Option<Difference>,
    /// The amount that the hold reserved before this adjustment. Absent if the adjustment was refused, or if its period file is missing.
    pub held_before: Option<u128>,
    /// What the hold reserved after an adjustment.
    pub held_after: Option<u128>,
    /// Set if a capture was posted with [`NewPosting::excess`].
    pub excess: bool,
    /// The sum of the refunds. Only a read of a transfer that moved money has it.
    pub refunded: Option<u128>,
    /// The amount that remains after `refunded`.
    pub refundable: Option<u128>,
    /// The amount that a hold still reserves. After a raise, it can exceed `minor_units`.
    pub remaining: Option<u128>,
    /// The number that the sender chose.
    pub code: u32,
    /// Empty if the metadata is only in a period file that the node cannot reach.
    pub metadata: BTreeMap<String, String>,
    /// Log time of the transfer.
    pub created_at: SystemTime,
    /// Index of the log entry that contains the transfer.
    pub created_index: u64,
    /// Name of the token that has posted it. The response to a write lacks it.
    pub author: Option<String>,
    /// Log time at which a hold ends by itself. An adjustment has it if it has set this time.
    pub expires_at: Option<SystemTime>,
    /// Position of the transfer among the records of its log entry.
    pub seq: u32,
    /// Set if the transfer is in a chain with the next one.
    pub linked: bool,
    /// Sums of both accounts right after the transfer.
    pub balances_after: Option<BalancesAfter>,
    /// The period file with the whole transfer, if the node cannot reach it. `balances_after` is
    /// then absent.
    pub missing_file: Option<String>,
}

impl TransferState {
    /// Returns the status. That of a hold changes when the hold ends.
    pub fn status(&self) -> TransferStatus {
        self.status
    }
}

impl TryFrom<TransferBody> for TransferState {
    type Error = String;

    fn try_from(body: TransferBody) -> Result<TransferState, String> {
        Ok(TransferState {
            id: body.id,
            kind: body.kind.as_deref().map(TransferKind::from_name),
            of_id: body.of_id,
            of: body.of,
            name: body.name,
            role: body.role.as_deref().map(Role::from_name),
            part_of: body.part_of,
            forced: body.forced,
            reversal: body.reversal,
            dispute: body.dispute.as_deref().map(Dispute::from_name),
            date: body.date,
            status: TransferStatus::from_name(&body.status),
            refusal: body.refusal.map(Cow::into_owned),
            ledger: body.ledger,
            debit_account: body.debit_account,
            credit_account: body.credit_account,
            minor_units: body.amount,
            change: body.change,
            held_before: body.held_before,
            held_after: body.held_after,
            excess: body.excess,
            refunded: body.refunded,
            refundable: body.refundable,
            author: body.author,
            remaining: body.remaining,
            code: body.code,
            metadata: body.metadata.unwrap_or_default(),
            created_at: system_time(&body.created_at)?,
            created_index: body.created_index,
            expires_at: body.expires_at.as_deref().map(system_time).transpose()?,
            seq: body.seq,
            linked: body.linked,
            balances_after: body.balances_after,
            missing_file: body.archived.map(|period| period.file),
        })
    }
}

/// The side of an account in a transfer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Side {
    /// The transfer debits the account.
    Debit,
    /// The transfer credits the account.
    Credit,
}

/// A search for transfers or transactions. One for transfers needs more than a period or a code.
#[derive(Clone, Debug, Default)]
#[must_use]
pub struct TransferQuery {
    account: Option<String>,
    side: Option<&'static str>,
    ledger: Option<String>,
    metadata: BTreeMap<String, String>,
    from: Option<Time>,
    to: Option<Time>,
    code: Option<u32>,
    is_newest_first: bool,
    status: Option<TransferStatus>,
    kind: Option<&'static str>,
    dispute: Option<&'static str>,
    prefix: Option<String>,
    author: Option<String>,
    time_zone: Option<String>,
    at_index: Option<u64>,
    is_forced: bool,
    inherits: bool,
    has_steps: bool,
    is_by_date: bool,
}

impl TransferQuery {
    /// Only transfers that debit or credit this account.
    pub fn account(mut self, id: &str) -> TransferQuery {
        self.account = Some(id.to_owned());
        self
    }

    /// Only transfers that have the [account](TransferQuery::account) on this side.
    pub fn side(mut self, side: Side) -> TransferQuery {
        self.side = Some(match side {
            Side::Debit => "debit",
            Side::Credit => "credit",
        });
        self
    }

    /// Only transfers of this ledger.
    pub fn ledger(mut self, id: &str) -> TransferQuery {
        self.ledger = Some(id.to_owned());
        self
    }

    /// Only transfers with this metadata. Several pairs narrow the result.
    pub fn metadata(mut self, name: &str, value: &str) -> TransferQuery {
        self.metadata.insert(name.to_owned(), value.to_owned());
        self
    }

    /// Only transfers with this code.
    pub fn code(mut self, code: u32) -> TransferQuery {
        self.code = Some(code);
        self
    }

    /// Only transfers with an account whose id begins with this text.
    pub fn prefix(mut self, prefix: &str) -> TransferQuery {
        self.prefix = (!prefix.is_empty()).then(|| prefix.to_owned());
        self
    }

    /// Only transfers of this kind.
    pub fn kind(mut self, kind: TransferKind) -> TransferQuery {
        self.kind = Some(kind.name());
        self
    }

    /// Only ordinary transfers, which have no kind.
    pub fn ordinary(mut self) -> TransferQuery {
        self.kind = Some(Kind::Transfer.name());
        self
    }

    /// Only transfers that have this status.
    pub fn status(mut self, status: TransferStatus) -> TransferQuery {
        self.status = Some(status);
        self
    }

    /// Only transfers that the token with this name has posted.
    pub fn author(mut self, name: &str) -> TransferQuery {
        self.author = Some(name.to_owned());
        self
    }

    /// Only forced transfers.
    pub fn forced(mut self) -> TransferQuery {
        self.is_forced = true;
        self
    }

    /// Only chargebacks, in any state.
    pub fn chargebacks(mut self) -> TransferQuery {
        self.dispute = Some("any");
        self
    }

    /// Only chargebacks whose dispute has this state.
    pub fn dispute(mut self, state: Dispute) -> TransferQuery {
        self.dispute = Some(state.name());
        self
    }

    /// Lets a search by metadata find holds too, and the later steps of a match with their fees and
    /// splits. All other filters apply to each listed transfer.
    pub fn inherit(mut self) -> TransferQuery {
        self.inherits = true;
        self
    }

    /// Lets days begin in this time zone, such as `Pacific/Auckland`.
    pub fn time_zone(mut self, name: &str) -> TransferQuery {
        self.time_zone = Some(name.to_owned());
        self
    }

    /// Only transfers from this time on. A day needs [`TransferQuery::by_date`].
    pub fn from(mut self, time: impl Into<Time>) -> TransferQuery {
        self.from = Some(time.into());
        self
    }

    /// Only transfers before this time.
    pub fn to(mut self, time: impl Into<Time>) -> TransferQuery {
        self.to = Some(time.into());
        self
    }

    /// Compares `from` and `to`, which must be days, with the date of each transfer.
    pub fn by_date(mut self) -> TransferQuery {
        self.is_by_date = true;
        self
    }

    /// Lists the newest transfers first.
    pub fn newest_first(mut self) -> TransferQuery {
        self.is_newest_first = true;
        self
    }

    /// Shows the list after the recent log entry at `index`. With the index of a read of an account, its
    /// [open holds](TransferQuery::held) add up to its pending sums.
    pub fn at_index(mut self, index: u64) -> TransferQuery {
        self.at_index = Some(index);
        self
    }

    /// Lists the open holds instead.
    pub fn held(self) -> TransferQuery {
        self.status(TransferStatus::Held)
    }

    /// Lists all steps of each match of a search by metadata, also those that the other filters
    /// exclude. Most searches need [`TransferQuery::inherit`] instead.
    pub fn steps(mut self) -> TransferQuery {
        self.has_steps = true;
        self
    }

    /// Builds the request for the first page of this search.
    pub fn ask(&self, level: Level) -> Ask {
        self.filtered(Ask::read("/v1/transfers", level))
            .param("inherit", self.inherits.then_some("true"))
    }

    /// Does the same for the list of transactions, in which steps always inherit metadata.
    pub fn ask_transactions(&self, level: Level) -> Ask {
        self.filtered(Ask::read("/v1/transactions", level))
    }

    fn filtered(&self, ask: Ask) -> Ask {
        let order = if self.is_newest_first {
            "-created_at"
        } else {
            "created_at"
        };
        let bounds = period(self.from.as_ref(), self.to.as_ref());
        let zone = self.time_zone.as_deref().and_then(Zone::parse);
        let mut times = bounds.iter().filter_map(|(_, text)| *text);
        // A node of 0.1.7 would take a day as midnight in UTC.
        let check = if self.is_by_date {
            Ok(())
        } else {
            times.try_for_each(|text| bound::check_in_list(text, zone, "by_date()"))
        };
        ask.with_details()
            .checked(check)
            .param("account", self.account.as_deref())
            .param("side", self.side)
            .param("ledger", self.ledger.as_deref())
            .bounds(&bounds, self.is_by_date)
            .metadata(&self.metadata)
            .param("sort", Some(order))
            .param("code", self.code.map(|code| code.to_string()).as_deref())
            .param(
                "status",
                self.status.map(|status| status.to_string()).as_deref(),
            )
            .param(
                "at_index",
                self.at_index.map(|index| index.to_string()).as_deref(),
            )
            .param("kind", self.kind)
            .param("dispute", self.dispute)
            .param("prefix", self.prefix.as_deref())
            .param("author", self.author.as_deref())
            .param("forced", self.is_forced.then_some("true"))
            .param("time_zone", self.time_zone.as_deref())
            .param("steps", self.has_steps.then_some("true"))
    }
}

impl Client {
    /// Posts a transaction, or finds the existing one with the same fields.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn post(
        &self,
        terms: &TransactionTerms,
    ) -> Result<Written<Created<TransactionState>>, Error> {
        self.write(&terms.ask()).await
    }

    /// Ends the dispute about a chargeback as lost. No money moves. The token needs the scope `ledger:force`.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn lose_dispute(&self, chargeback: &str) -> Result<Written<TransactionState>, Error> {
        self.write(&lose_ask(chargeback)).await
    }

    /// Posts transactions with up to 8,190 postings in all, in order and in one request. The
    /// refusal of a transaction is a result, not an error. `skipped` of a result names the postings
    /// that a step has left out.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn post_all(
        &self,
        transactions: &[TransactionTerms],
    ) -> Result<Written<BatchResults>, Error> {
        #[derive(Serialize)]
        struct Body<'a> {
            transactions: &'a [TransactionTerms],
        }
        let (body, repeat) = (Body { transactions }, Repeat::ByKey(Key::make()));
        self.write(&Ask::batch("transactions", &body, repeat)).await
    }

    /// Reads a posted or refused transaction. Returns `None` if no transaction has this id.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn transaction_state(
        &self,
        id: &str,
    ) -> Result<Option<Read<TransactionState>>, Error> {
        let ask = Ask::read(path("transactions", id, ""), self.options().level);
        self.find(&ask.with_details(), "transfer_not_found").await
    }

    /// Reads a posted or refused transfer, which can be one posting such as `o77/2`. Returns `None`
    /// if no transfer has this id.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn transfer_state(&self, id: &str) -> Result<Option<Read<TransferState>>, Error> {
        let ask = Ask::read(path("transfers", id, ""), self.options().level);
        self.find(&ask.with_details(), "transfer_not_found").await
    }

    /// Changes the metadata of all postings of a transaction, or of none.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn update_transaction(
        &self,
        id: &str,
        change: &Change,
    ) -> Result<Written<TransactionState>, Error> {
        self.write(&change.ask("transactions", id)).await
    }

    /// Changes the metadata of a transfer. The id of a transaction stands for all of its postings,
    /// and `o77/1` only for the first one.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn update_transfer(
        &self,
        id: &str,
        change: &Change,
    ) -> Result<Written<TransferState>, Error> {
        self.write(&change.ask("transfers", id)).await
    }

    /// Lists the steps of a payment, the oldest first: the hold, adjustments, captures, void, refunds and fees
    /// that belong together. `id` can name any of them.
    pub fn steps(&self, id: &str) -> Rows<TransferState> {
        let ask = Ask::read(path("transfers", id, "/steps"), self.options().level);
        self.rows(ask.with_details())
    }

    /// Lists the transactions of which a posting matches `query`, each with all its postings. Holds,
    /// adjustments, voids and refusals are included.
    pub fn transactions(&self, query: &TransferQuery) -> Rows<TransactionState> {
        self.rows(query.ask_transactions(self.options().level))
    }

    /// Lists the transfers that match `query`.
    pub fn find_transfers(&self, query: &TransferQuery) -> Rows<TransferState> {
        self.rows(query.ask(self.options().level))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::transfers::KINDS;

    /// Reads a transfer that has only the required fields, and `kind`.
    fn read(status: &str, kind: Option<&str>) -> TransferState {
        let body = json!({
            "id": "t", "status": status, "kind": kind, "ledger": "usd", "debit_account": "a",
            "credit_account": "b", "amount": "5", "code": 0, "linked": false, "seq": 0,
            "created_at": "2026-01-31T09:08:07Z", "created_index": "7",
        });
        serde_json::from_value(body).unwrap()
    }

    #[test]
    fn each_status_and_each_kind_keeps_its_name() {
        for name in [
            "posted", "refused", "held", "captured", "voided", "expired", "adjusted",
        ] {
            assert_eq!(read(name, None).status().to_string(), name);
        }
        assert_eq!(read("posted", None).kind, None);
        for name in KINDS {
            assert_eq!(json!(read("posted", Some(name)).kind), json!(name));
        }
    }

    #[test]
    fn a_transfer_of_a_newer_node_is_read() {
        let transfer = read("disputed", Some("chargeback"));
        assert_eq!(transfer.status(), TransferStatus::Other);
        assert_eq!(transfer.kind, Some(TransferKind::Other));
        assert_eq!(transfer.minor_units, 5);
    }
}
