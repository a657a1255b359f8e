//! Posts payments, and finds their steps.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::time::{Duration, SystemTime};

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::Client;
use super::amount::{Amount, Quantity};
use super::answer::{Created, Error, Read, Written};
use super::ledgers::{BatchResults, Order, TransferFilter, path};
use super::pages::Rows;
use super::request::{Ask, Key, Repeat};
use super::time::{Time, duration_text, system_time};
use crate::api::transfers::{PostedBody, TransferBody};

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
    /// A kind that only a newer node knows.
    #[serde(other)]
    Other,
}

/// One posting of a [`NewPayment`]. A node refuses an option that does not fit the kind.
#[derive(Clone, Debug, Serialize)]
#[must_use]
pub struct Movement {
    #[serde(skip_serializing_if = "Option::is_none")]
    kind: Option<TransferKind>,
    #[serde(flatten)]
    parties: Parties,
    #[serde(flatten)]
    quantity: Option<Quantity>,
    code: u32,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    keep: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    expires_in: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    fee: Option<Fee>,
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

impl Movement {
    fn new(kind: Option<TransferKind>, parties: Parties) -> Movement {
        Movement {
            kind,
            parties,
            quantity: None,
            code: 0,
            keep: false,
            expires_in: None,
            fee: None,
        }
    }

    fn of_earlier(kind: TransferKind, of: &str) -> Movement {
        Movement::new(Some(kind), Parties::OfEarlier { of: of.to_owned() })
    }

    /// Moves money from the account `debit` to the account `credit`.
    pub fn transfer(debit: &str, credit: &str, quantity: impl Into<Quantity>) -> Movement {
        let parties = Parties::Named {
            debit_account: debit.to_owned(),
            credit_account: credit.to_owned(),
        };
        Movement {
            quantity: Some(quantity.into()),
            ..Movement::new(None, parties)
        }
    }

    /// Reserves money of the account `debit` for the account `credit`.
    pub fn hold(debit: &str, credit: &str, quantity: impl Into<Quantity>) -> Movement {
        Movement {
            kind: Some(TransferKind::Hold),
            ..Movement::transfer(debit, credit, quantity)
        }
    }

    /// Moves all money that the hold `of` still reserves.
    pub fn capture(of: &str) -> Movement {
        Movement::of_earlier(TransferKind::Capture, of)
    }

    /// Releases the hold `of`.
    pub fn void(of: &str) -> Movement {
        Movement::of_earlier(TransferKind::Void, of)
    }

    /// Moves all that is left of the payment `of` back.
    pub fn refund(of: &str) -> Movement {
        Movement::of_earlier(TransferKind::Refund, of)
    }

    /// Captures or refunds only this amount. `of` must then name one posting, such as `o77/1`.
    pub fn amount(mut self, amount: Amount) -> Movement {
        self.quantity = Some(amount.into());
        self
    }

    /// Lets a capture keep the rest of the hold, instead of releasing it.
    pub fn keep(mut self) -> Movement {
        self.keep = true;
        self
    }

    /// Lets a hold end by itself after `time`.
    pub fn expires_in(mut self, time: Duration) -> Movement {
        self.expires_in = Some(duration_text(time));
        self
    }

    /// Lets the payee of a transfer or a capture pay `fee` in the same transaction.
    pub fn fee(mut self, fee: Fee) -> Movement {
        self.fee = Some(fee);
        self
    }

    /// Sets a number that the caller chooses.
    pub fn code(mut self, code: u32) -> Movement {
        self.code = code;
        self
    }
}

/// A fee: a fixed amount, a share of the payment, or the sum of both.
#[derive(Clone, Debug, Serialize)]
#[must_use]
pub struct Fee {
    account: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    amount: Option<Amount>,
    #[serde(skip_serializing_if = "Option::is_none")]
    share: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    remainder: Option<Remainder>,
}

/// The side that gets the minor unit which a share cannot divide.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Remainder {
    /// The fee is rounded down. This is the default.
    Payee,
    /// The fee is rounded up.
    Fee,
}

impl Fee {
    /// Creates a fee that `account` receives. It still needs an amount or a share.
    pub fn to(account: &str) -> Fee {
        Fee {
            account: account.to_owned(),
            amount: None,
            share: None,
            remainder: None,
        }
    }

    /// Sets the fixed part.
    pub fn amount(mut self, amount: Amount) -> Fee {
        self.amount = Some(amount);
        self
    }

    /// Sets the share of the payment, such as `"2.9%"`.
    pub fn share(mut self, share: &str) -> Fee {
        self.share = Some(share.to_owned());
        self
    }

    /// Chooses how the share is rounded.
    pub fn remainder(mut self, side: Remainder) -> Fee {
        self.remainder = Some(side);
        self
    }
}

/// One or more postings under one id, which are posted together or not at all.
#[derive(Clone, Debug, Serialize)]
#[must_use]
pub struct NewPayment {
    id: String,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    metadata: BTreeMap<String, String>,
    postings: Vec<Movement>,
}

/// The request for a payment that needs no transaction.
#[derive(Serialize)]
struct Single<'a> {
    id: &'a str,
    #[serde(flatten)]
    movement: &'a Movement,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    metadata: &'a BTreeMap<String, String>,
}

impl NewPayment {
    /// Creates a payment. Because of `id`, which the caller chooses, it can be repeated safely.
    pub fn new(id: &str, movement: Movement) -> NewPayment {
        NewPayment {
            id: id.to_owned(),
            metadata: BTreeMap::new(),
            postings: vec![movement],
        }
    }

    /// Adds a posting.
    pub fn and(mut self, movement: Movement) -> NewPayment {
        self.postings.push(movement);
        self
    }

    /// Adds a name and a value to the metadata.
    pub fn metadata(mut self, name: &str, value: &str) -> NewPayment {
        self.metadata.insert(name.to_owned(), value.to_owned());
        self
    }

    /// Builds the request to post this payment.
    pub fn ask(&self) -> Ask {
        match self.single() {
            Some(single) => Ask::post("/v1/transfers", &single, Repeat::ById),
            None => Ask::post("/v1/transactions", self, Repeat::ById),
        }
    }

    /// Returns the fields of the request, or null if it posts a transaction.
    #[doc(hidden)]
    pub fn transfer_fields(&self) -> Value {
        json!(self.single())
    }

    /// Only a single transfer can refer to all postings of an earlier transaction.
    fn single(&self) -> Option<Single<'_>> {
        match self.postings.as_slice() {
            [movement] if movement.fee.is_none() => Some(Single {
                id: &self.id,
                movement,
                metadata: &self.metadata,
            }),
            _ => None,
        }
    }
}

/// A transfer or a transaction.
#[derive(Clone, Debug, Deserialize)]
#[serde(try_from = "PostedBody")]
#[non_exhaustive]
pub struct Payment {
    /// The postings, at least one. The first one has the id of the payment.
    pub postings: Vec<TransferState>,
}

impl TryFrom<PostedBody> for Payment {
    type Error = String;

    fn try_from(body: PostedBody) -> Result<Payment, String> {
        let postings = postings_of(body).into_iter().map(TransferState::try_from);
        Ok(Payment {
            postings: postings.collect::<Result<_, _>>()?,
        })
    }
}

/// Returns the transfers in the response to a payment.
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
    /// The earlier transfer that was captured, voided or refunded.
    pub of: Option<String>,
    /// `posted` or `refused`; for a hold `held`, `captured`, `voided` or `expired`.
    pub status: String,
    /// The code of the refusal, if the transfer was refused.
    pub refusal: Option<String>,
    /// Id of the ledger. Absent if the transfer was refused because an account did not exist.
    pub ledger: Option<String>,
    /// Id of the debited account.
    pub debit_account: String,
    /// Id of the credited account.
    pub credit_account: String,
    /// The amount.
    pub minor_units: u128,
    /// The sum of the refunds. Only a read of a transfer that moved money has it.
    pub refunded: Option<u128>,
    /// The amount that remains after `refunded`.
    pub refundable: Option<u128>,
    /// The amount that a hold still reserves.
    pub remaining: Option<u128>,
    /// The number that the sender chose.
    pub code: u32,
    /// Empty if the metadata is only in a period file that the node cannot reach.
    pub metadata: BTreeMap<String, String>,
    /// Log time of the transfer.
    pub created_at: SystemTime,
    /// Index of the log entry that contains the transfer.
    pub created_index: u64,
    /// Name of the token that has posted it. Only a read of one transfer or transaction has it.
    pub author: Option<String>,
    /// Log time at which a hold ends by itself.
    pub expires_at: Option<SystemTime>,
}

impl TryFrom<TransferBody> for TransferState {
    type Error = String;

    fn try_from(body: TransferBody) -> Result<TransferState, String> {
        Ok(TransferState {
            id: body.id,
            kind: serde_json::from_value(json!(body.kind)).map_err(|why| why.to_string())?,
            of: body.of,
            status: body.status.into_owned(),
            refusal: body.refusal.map(Cow::into_owned),
            ledger: body.ledger,
            debit_account: body.debit_account,
            credit_account: body.credit_account,
            minor_units: body.amount,
            refunded: body.refunded,
            refundable: body.refundable,
            author: body.author,
            remaining: body.remaining,
            code: body.code,
            metadata: body.metadata.unwrap_or_default(),
            created_at: system_time(&body.created_at)?,
            created_index: body.created_index,
            expires_at: body.expires_at.as_deref().map(system_time).transpose()?,
        })
    }
}

/// A search for transfers. It needs at least an account, a ledger or metadata.
#[derive(Clone, Debug, Default)]
#[must_use]
pub struct TransferQuery {
    filter: TransferFilter,
    order: Order,
    code: Option<u32>,
    is_held: bool,
    has_steps: bool,
    is_by_date: bool,
}

impl TransferQuery {
    /// Only transfers that debit or credit this account.
    pub fn account(mut self, id: &str) -> TransferQuery {
        self.filter.account = Some(id.to_owned());
        self
    }

    /// Only transfers of this ledger.
    pub fn ledger(mut self, id: &str) -> TransferQuery {
        self.filter.ledger = Some(id.to_owned());
        self
    }

    /// Only transfers with this metadata. Several pairs narrow the result.
    pub fn metadata(mut self, name: &str, value: &str) -> TransferQuery {
        self.filter
            .metadata
            .insert(name.to_owned(), value.to_owned());
        self
    }

    /// Only transfers with this code.
    pub fn code(mut self, code: u32) -> TransferQuery {
        self.code = Some(code);
        self
    }

    /// Only transfers from this time on.
    pub fn from(mut self, time: impl Into<Time>) -> TransferQuery {
        self.filter.from = Some(time.into().0);
        self
    }

    /// Only transfers before this time.
    pub fn to(mut self, time: impl Into<Time>) -> TransferQuery {
        self.filter.to = Some(time.into().0);
        self
    }

    /// Compares `from` and `to`, which must be days, with the date of each transfer.
    pub fn by_date(mut self) -> TransferQuery {
        self.is_by_date = true;
        self
    }

    /// Lists the newest transfers first.
    pub fn newest_first(mut self) -> TransferQuery {
        self.order = Order::Descending;
        self
    }

    /// Lists the open holds of the account instead.
    pub fn held(mut self) -> TransferQuery {
        self.is_held = true;
        self
    }

    /// Lets a search by metadata find holds too, and all steps of each match.
    pub fn steps(mut self) -> TransferQuery {
        self.has_steps = true;
        self
    }
}

impl Client {
    /// Posts a payment, or finds the existing one with the same fields.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn pay(&self, new: &NewPayment) -> Result<Written<Created<Payment>>, Error> {
        self.write(&new.ask()).await
    }

    /// Posts payments with up to 8,190 postings in all, in order and in one request. The refusal
    /// of a payment is a result, not an error.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn pay_all(&self, payments: &[NewPayment]) -> Result<Written<BatchResults>, Error> {
        #[derive(Serialize)]
        struct Body<'a> {
            transactions: &'a [NewPayment],
        }
        let body = Body {
            transactions: payments,
        };
        let repeat = Repeat::ByKey(Key::make());
        self.write(&Ask::post("/v1/transactions/batch", &body, repeat))
            .await
    }

    /// Reads a payment with all its postings. Returns `None` if no payment has this id.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn payment(&self, id: &str) -> Result<Option<Read<Payment>>, Error> {
        let ask = Ask::read(path("transactions", id, ""), self.options().level);
        self.find(&ask.with_details(), "transfer_not_found").await
    }

    /// Lists the hold, captures, void, refunds and fees that belong together, the oldest first.
    /// `id` can name any of them.
    pub fn steps(&self, id: &str) -> Rows<TransferState> {
        self.rows(Ask::read(
            path("transfers", id, "/steps"),
            self.options().level,
        ))
    }

    /// Lists the transfers that match `query`.
    pub fn find_transfers(&self, query: &TransferQuery) -> Rows<TransferState> {
        let ask = Ask::read("/v1/transfers", self.options().level)
            .param("sort", Some(query.order.name()))
            .param("code", query.code.map(|code| code.to_string()).as_deref())
            .param("status", query.is_held.then_some("held"))
            .param("steps", query.has_steps.then_some("true"))
            .param("by", query.is_by_date.then_some("date"));
        self.rows(query.filter.of(ask).with_details())
    }
}
