//! Released methods and types that others have superseded. They keep their paths, signatures and
//! results. Each names its successor, and nothing new belongs here.

#![expect(deprecated, reason = "these items use each other")]

use std::borrow::Cow;
use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::Client;
use super::answer::{Created, Error, Page, Read, SearchPage, Written};
use super::batch::{BatchResults, NewTransfer};
use super::change::Change;
use super::pages::Range;
use super::paths::path;
use super::request::{Ask, Key, Repeat};
use super::transactions::{NewPosting, TransactionState, TransactionTerms};
use crate::api::kv::Record;
use crate::api::ledgers::{Account, AccountBody, Ledger, Limits};
use crate::api::text;
use crate::api::transfers::{BalancesAfter, StatementLine, TransactionBody, TransferBody};

/// The released name of [`NewPosting`].
#[deprecated(since = "0.1.5", note = "use `transactions::NewPosting`")]
#[doc(hidden)]
pub type Movement = NewPosting;

/// The released name of [`TransactionTerms`].
#[deprecated(since = "0.1.5", note = "use `transactions::TransactionTerms`")]
#[doc(hidden)]
pub type NewPayment = TransactionTerms;

/// The released name of [`TransactionState`].
#[deprecated(since = "0.1.5", note = "use `transactions::TransactionState`")]
#[doc(hidden)]
pub type Payment = TransactionState;

/// An account to be created.
#[deprecated(since = "0.1.5", note = "use `AccountTerms`")]
#[doc(hidden)]
#[derive(Clone, Debug, Serialize)]
pub struct NewAccount {
    /// Id of the account.
    pub id: String,
    /// Id of the ledger that the account belongs to.
    pub ledger: String,
    /// The kind of the account, as a number that the caller chooses.
    pub code: u32,
    /// Balance limits of the account.
    pub limits: Limits,
}

impl NewAccount {
    /// Builds the request to create this account. It has a new idempotency key, for the same reason as in
    /// `NewLedger::ask`.
    pub fn ask(&self) -> Ask {
        Ask::post("/v1/accounts", self, Repeat::ByKey(Key::make()))
    }
}

/// An account to be created with metadata.
#[deprecated(since = "0.1.5", note = "use `AccountTerms`")]
#[doc(hidden)]
#[derive(Clone, Debug, Serialize)]
pub struct NewDescribedAccount {
    /// The fields that every account has.
    #[serde(flatten)]
    pub account: NewAccount,
    /// Metadata: names and values that the caller chooses.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub metadata: BTreeMap<String, String>,
}

impl NewDescribedAccount {
    /// Builds the request to create this account. It has a new idempotency key, for the same reason as in
    /// `NewLedger::ask`.
    pub fn ask(&self) -> Ask {
        Ask::post("/v1/accounts", self, Repeat::ByKey(Key::make()))
    }
}

/// An account with the fields that can change.
#[deprecated(since = "0.1.5", note = "use `AccountState`")]
#[doc(hidden)]
#[derive(Clone, Debug, Deserialize)]
#[serde(from = "AccountBody")]
pub struct DescribedAccount {
    /// The account, with its balance.
    pub account: Account,
    /// Metadata: names and values.
    pub metadata: BTreeMap<String, String>,
    /// Set if the account is closed.
    pub closed: bool,
}

impl From<AccountBody> for DescribedAccount {
    fn from(body: AccountBody) -> DescribedAccount {
        DescribedAccount {
            account: body.posted,
            metadata: body.metadata,
            closed: body.closed,
        }
    }
}

/// A filter for accounts.
#[deprecated(since = "0.1.5", note = "use `AccountQuery`")]
#[doc(hidden)]
#[derive(Clone, Debug, Default)]
pub struct AccountFilter {
    /// Only accounts of this ledger.
    pub ledger: Option<String>,
    /// Only accounts whose ids begin with this text.
    pub prefix: Option<String>,
}

/// An account as it was at a past moment.
#[deprecated(since = "0.1.5", note = "use `AccountState`")]
#[doc(hidden)]
#[derive(Clone, Debug, Deserialize)]
#[serde(try_from = "AccountBody")]
pub struct PastAccount {
    /// The account, with its balance at that moment.
    pub account: Account,
    /// False if a later transfer could still get a log time before the requested moment.
    pub is_final: bool,
}

impl TryFrom<AccountBody> for PastAccount {
    type Error = &'static str;

    fn try_from(body: AccountBody) -> Result<PastAccount, Self::Error> {
        Ok(PastAccount {
            account: body.posted,
            is_final: body.is_final.ok_or("missing field `final`")?,
        })
    }
}

/// A moment in the past.
#[deprecated(since = "0.1.5", note = "use `AsOf`")]
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Moment {
    /// Right before this log time, in the format of RFC 3339, or before midnight UTC of this date.
    Before(String),
    /// After the log entry at this index.
    After(u64),
}

/// The text is a time or a date, which the node checks.
impl From<&str> for Moment {
    fn from(text: &str) -> Moment {
        Moment::Before(text.to_owned())
    }
}

impl Moment {
    /// Adds the parameter for this moment to the request `ask`.
    pub fn of(&self, ask: Ask) -> Ask {
        match self {
            Moment::Before(time) => ask.param("at", Some(time)),
            Moment::After(index) => ask.param("at_index", Some(&index.to_string())),
        }
    }
}

/// A hold, or a step that refers to an earlier transfer.
#[deprecated(since = "0.1.5", note = "use `TransactionTerms`")]
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct NewStep {
    /// Id of the step, chosen by the caller. Because of this id, the request can be repeated safely.
    pub id: String,
    /// Kind of the step.
    #[serde(flatten)]
    pub kind: StepKind,
    /// A number that the caller chooses. With 0, a step has the code of the earlier transfer.
    #[serde(skip_serializing_if = "is_zero")]
    pub code: u32,
    /// Metadata: names and values that the caller chooses.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub metadata: BTreeMap<String, String>,
}

fn is_zero(code: &u32) -> bool {
    *code == 0
}

impl NewStep {
    /// Builds the request to execute this step. It needs no idempotency key, because the state remembers the id of the step.
    pub fn ask(&self) -> Ask {
        Ask::post("/v1/transfers", self, Repeat::ById)
    }
}

/// Kind of a step, with its own arguments.
#[deprecated(since = "0.1.5", note = "use `NewPosting`")]
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum StepKind {
    /// Reserves an amount. The money stays on the debit account, but cannot be spent.
    Hold {
        /// Id of the account to debit later.
        debit_account: String,
        /// Id of the account to credit later.
        credit_account: String,
        /// Amount in minor units.
        #[serde(with = "text")]
        amount: u128,
        /// Time after which the hold ends by itself, such as `168h`. Absent if it does not end by itself.
        #[serde(skip_serializing_if = "Option::is_none")]
        expires_in: Option<String>,
    },
    /// Moves held money.
    Capture {
        /// Id of the hold. A transaction stands for all of its postings, if there is no amount.
        of: String,
        /// Amount in minor units. Absent for all that is left.
        #[serde(with = "text::option", skip_serializing_if = "Option::is_none")]
        amount: Option<u128>,
        /// If set, the rest stays held. Otherwise, it is released.
        keep: bool,
    },
    /// Releases everything that is held.
    Void {
        /// Id of the hold.
        of: String,
    },
    /// Moves money back.
    Refund {
        /// Id of the transfer, capture or refund that moved the money. A transaction stands for all of its postings, if there is no
        /// amount.
        of: String,
        /// Amount in minor units. Absent for all that is left.
        #[serde(with = "text::option", skip_serializing_if = "Option::is_none")]
        amount: Option<u128>,
    },
}

/// A transaction to be posted: several postings, all or none.
#[deprecated(since = "0.1.5", note = "use `TransactionTerms`")]
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct NewTransaction {
    /// Id of the transaction, chosen by the caller. Because of this id, the request can be repeated safely.
    pub id: String,
    /// Metadata: names and values that the caller chooses.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub metadata: BTreeMap<String, String>,
    /// The postings in their order, at most `POSTINGS_MAX`.
    pub postings: Vec<Posting>,
}

impl NewTransaction {
    /// Builds the request to post this transaction. It needs no idempotency key, because the state remembers the id of the
    /// transaction.
    pub fn ask(&self) -> Ask {
        Ask::post("/v1/transactions", self, Repeat::ById)
    }
}

/// A posting of a transaction.
#[deprecated(since = "0.1.5", note = "use `NewPosting`")]
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum Posting {
    /// Moves an amount at once.
    Transfer {
        /// Id of the account to debit.
        debit_account: String,
        /// Id of the account to credit.
        credit_account: String,
        /// Amount in minor units.
        #[serde(with = "text")]
        amount: u128,
        /// A number that the caller chooses.
        code: u32,
    },
    /// A hold, or a step that refers to an earlier transfer.
    Step {
        /// Kind of the step.
        #[serde(flatten)]
        kind: StepKind,
        /// A number that the caller chooses. With 0, a step has the code of the earlier transfer.
        #[serde(skip_serializing_if = "is_zero")]
        code: u32,
    },
}

/// A transaction that was posted or refused.
#[deprecated(since = "0.1.5", note = "use `TransactionState`")]
#[doc(hidden)]
#[derive(Clone, Debug, Deserialize)]
#[serde(from = "TransactionBody")]
pub struct Transaction {
    /// Id of the transaction.
    pub id: String,
    /// Status of the transaction: `posted` or `refused`. It never changes.
    pub status: String,
    /// Metadata: names and values that the sender chose.
    pub metadata: BTreeMap<String, String>,
    /// The postings. The first one has the id of the transaction, such as `o77`, and the next ones `o77/2`, `o77/3` and so on. A refused
    /// transaction has only its first posting and the one that caused the refusal.
    pub postings: Vec<Transfer>,
    /// Time of the log entry that contains the transaction, in the format of RFC 3339.
    pub created_at: String,
    /// Index of the log entry that contains the transaction.
    pub created_index: u64,
}

impl From<TransactionBody> for Transaction {
    fn from(body: TransactionBody) -> Transaction {
        Transaction {
            id: body.id,
            status: body.status.into_owned(),
            metadata: body.metadata.unwrap_or_default(),
            postings: body.postings.into_iter().map(Transfer::from).collect(),
            created_at: body.created_at,
            created_index: body.created_index,
        }
    }
}

/// The result of a [`NewStep`].
#[deprecated(since = "0.1.5", note = "use `TransactionState`")]
#[doc(hidden)]
#[derive(Clone, Debug, Deserialize)]
#[serde(untagged)]
pub enum Taken {
    /// The step referred to a transaction with several postings, and was taken for each of them.
    Transaction(Transaction),
    /// A single hold, capture, void or refund.
    Transfer(Transfer),
}

/// A hold, as it is now.
#[deprecated(since = "0.1.5", note = "use `TransferState`")]
#[doc(hidden)]
#[derive(Clone, Debug, Deserialize)]
#[serde(try_from = "TransferBody")]
pub struct Hold {
    /// The fields that every transfer has. The status is `held`, `captured`, `voided` or `expired`.
    pub transfer: Transfer,
    /// Amount that is still held, in minor units.
    pub remaining: u128,
    /// Log time at which the hold ends by itself, in the format of RFC 3339.
    pub expires_at: Option<String>,
}

impl TryFrom<TransferBody> for Hold {
    type Error = &'static str;

    fn try_from(mut body: TransferBody) -> Result<Hold, Self::Error> {
        Ok(Hold {
            remaining: body.remaining.ok_or("missing field `remaining`")?,
            expires_at: body.expires_at.take(),
            transfer: body.into(),
        })
    }
}

/// The money of an account that open holds reserve.
#[deprecated(since = "0.1.5", note = "use `AccountState`")]
#[doc(hidden)]
#[derive(Clone, Debug, Deserialize)]
pub struct Pending {
    /// Debits that open holds reserve, in minor units.
    #[serde(with = "text")]
    pub debits_pending: u128,
    /// Credits that open holds reserve, in minor units.
    #[serde(with = "text")]
    pub credits_pending: u128,
    /// The balance without the money that is held, in minor units.
    pub available: String,
}

/// A transfer that was posted or refused.
#[deprecated(since = "0.1.5", note = "use `TransferState`")]
#[doc(hidden)]
#[derive(Clone, Debug, Deserialize)]
#[serde(from = "TransferBody")]
pub struct Transfer {
    /// Id of the transfer.
    pub id: String,
    /// Status of the transfer: `posted` or `refused`, or for a hold `held` and then the way in which it ended.
    pub status: String,
    /// The reason for the refusal. Absent if the transfer was posted.
    pub refusal: Option<String>,
    /// Id of the ledger that both accounts belong to. Absent if the transfer was refused because an account did not exist.
    pub ledger: Option<String>,
    /// Id of the debited account.
    pub debit_account: String,
    /// Id of the credited account.
    pub credit_account: String,
    /// Amount in minor units.
    pub amount: u128,
    /// The kind of the transfer, as a number that the sender chose.
    pub code: u32,
    /// Set if the transfer was linked to the next one of its batch.
    pub linked: bool,
    /// Metadata of the transfer. Empty if it is only in a period file that the node cannot reach.
    pub metadata: BTreeMap<String, String>,
    /// Sums of both accounts right after the transfer. See [`Transfer::is_archived`].
    pub balances_after: BalancesAfter,
    /// Time of the log entry that contains the transfer, in the format of RFC 3339.
    pub created_at: String,
    /// Index of the log entry that contains the transfer.
    pub created_index: u64,
    /// Position of the transfer in its log entry.
    pub seq: u32,
}

impl From<TransferBody> for Transfer {
    fn from(body: TransferBody) -> Transfer {
        Transfer {
            id: body.id,
            status: body.status.into_owned(),
            refusal: body.refusal.map(Cow::into_owned),
            ledger: body.ledger,
            debit_account: body.debit_account,
            credit_account: body.credit_account,
            amount: body.amount,
            code: body.code,
            linked: body.linked,
            metadata: body.metadata.unwrap_or_default(),
            balances_after: body.balances_after.unwrap_or_default(),
            created_at: body.created_at,
            created_index: body.created_index,
            seq: body.seq,
        }
    }
}

impl Transfer {
    /// Returns true if the transfer was posted, but the node cannot reach its period file. All sums in `balances_after` are then zero,
    /// which they never are after a transfer that has moved money.
    pub fn is_archived(&self) -> bool {
        self.status == "posted" && self.balances_after == BalancesAfter::default()
    }
}

/// The order of a list of transfers.
#[deprecated(since = "0.1.5", note = "use `TransferQuery::newest_first`")]
#[doc(hidden)]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Order {
    /// Oldest first.
    #[default]
    Ascending,
    /// Newest first.
    Descending,
}

impl Order {
    /// Returns the name of this order in the API.
    pub fn name(self) -> &'static str {
        match self {
            Order::Ascending => "created_at",
            Order::Descending => "-created_at",
        }
    }
}

/// A filter for transfers. It needs at least an account, a ledger or metadata.
#[deprecated(since = "0.1.5", note = "use `TransferQuery`")]
#[doc(hidden)]
#[derive(Clone, Debug, Default)]
pub struct TransferFilter {
    /// Only transfers that debit or credit this account.
    pub account: Option<String>,
    /// Only transfers of this ledger.
    pub ledger: Option<String>,
    /// Only transfers whose metadata has all these names with these values, of up to 64 bytes each.
    pub metadata: BTreeMap<String, String>,
    /// Only transfers from this time or date on.
    pub from: Option<String>,
    /// Only transfers before this time or date.
    pub to: Option<String>,
}

impl TransferFilter {
    /// Adds the parameters of this filter to the request `ask`.
    pub fn of(&self, ask: Ask) -> Ask {
        ask.param("account", self.account.as_deref())
            .param("ledger", self.ledger.as_deref())
            .param("from", self.from.as_deref())
            .param("to", self.to.as_deref())
            .metadata(&self.metadata)
    }
}

impl NewTransfer {
    /// Builds the request to post this transfer alone.
    #[deprecated(since = "0.1.5", note = "use `TransactionTerms::ask`")]
    #[doc(hidden)]
    pub fn ask(&self) -> Ask {
        Ask::post("/v1/transfers", self, Repeat::ById)
    }
}

impl Client {
    /// Lists ledgers in the order of their ids.
    #[deprecated(since = "0.1.5", note = "use `all_ledgers` and `Rows::page`")]
    #[doc(hidden)]
    pub async fn ledgers(&self, range: &Range) -> Result<Read<Page<Ledger>>, Error> {
        let ask = Ask::read("/v1/ledgers", self.options().level);
        self.read(&range.of(ask)).await
    }

    /// Creates an account, or finds the existing one with the same fields.
    #[deprecated(since = "0.1.5", note = "use `open_account`")]
    #[doc(hidden)]
    pub async fn create_account(
        &self,
        new: &NewAccount,
    ) -> Result<Written<Created<Account>>, Error> {
        self.write(&new.ask()).await
    }

    /// Creates an account with metadata, or finds the existing one with the same fields.
    #[deprecated(since = "0.1.5", note = "use `open_account`")]
    #[doc(hidden)]
    pub async fn create_described_account(
        &self,
        new: &NewDescribedAccount,
    ) -> Result<Written<Created<DescribedAccount>>, Error> {
        self.write(&new.ask()).await
    }

    /// Reads an account with its balance. Returns `None` if the account does not exist.
    #[deprecated(since = "0.1.5", note = "use `account_state`")]
    #[doc(hidden)]
    pub async fn account(&self, id: &str) -> Result<Option<Read<Account>>, Error> {
        let ask = Ask::read(path("accounts", id, ""), self.options().level);
        self.find(&ask, "account_not_found").await
    }

    /// Reads an account with its balance and its metadata. Returns `None` if the account does not exist.
    #[deprecated(since = "0.1.5", note = "use `account_state`")]
    #[doc(hidden)]
    pub async fn described_account(
        &self,
        id: &str,
    ) -> Result<Option<Read<DescribedAccount>>, Error> {
        let ask = Ask::read(path("accounts", id, ""), self.options().level);
        self.find(&ask, "account_not_found").await
    }

    /// Reads how much of an account's money is held. Returns `None` if the account does not exist.
    #[deprecated(since = "0.1.5", note = "use `account_state`")]
    #[doc(hidden)]
    pub async fn pending(&self, account: &str) -> Result<Option<Read<Pending>>, Error> {
        let ask = Ask::read(path("accounts", account, ""), self.options().level);
        self.find(&ask, "account_not_found").await
    }

    /// Reads an account with its balance at a past moment. Returns `None` if the account did not exist then.
    #[deprecated(since = "0.1.5", note = "use `account_state_at`")]
    #[doc(hidden)]
    pub async fn account_at(
        &self,
        id: &str,
        moment: &Moment,
    ) -> Result<Option<Read<PastAccount>>, Error> {
        let ask = Ask::read(path("accounts", id, ""), self.options().level);
        self.find(&moment.of(ask), "account_not_found").await
    }

    /// Lists accounts in the order of their ids.
    #[deprecated(since = "0.1.5", note = "use `find_accounts` and `Rows::page`")]
    #[doc(hidden)]
    pub async fn accounts(
        &self,
        filter: &AccountFilter,
        range: &Range,
    ) -> Result<Read<Page<Account>>, Error> {
        self.read(&range.of(self.list(filter))).await
    }

    /// Lists accounts with their balances at a past moment. All pages show the same log index.
    #[deprecated(since = "0.1.5", note = "use `find_accounts` and `Rows::page`")]
    #[doc(hidden)]
    pub async fn accounts_at(
        &self,
        filter: &AccountFilter,
        moment: &Moment,
        range: &Range,
    ) -> Result<Read<Page<PastAccount>>, Error> {
        self.read(&range.of(moment.of(self.list(filter)))).await
    }

    /// Lists the accounts that have all these names and values in their metadata.
    #[deprecated(since = "0.1.5", note = "use `find_accounts` and `Rows::page`")]
    #[doc(hidden)]
    pub async fn accounts_with(
        &self,
        metadata: &BTreeMap<String, String>,
        range: &Range,
    ) -> Result<Read<Page<DescribedAccount>>, Error> {
        let ask = Ask::read("/v1/accounts", self.options().level).metadata(metadata);
        self.read(&range.of(ask)).await
    }

    /// Reads a page of the statement of an account, from the time `from` until right before the time `to`. Returns `None` if the
    /// account does not exist.
    #[deprecated(since = "0.1.5", note = "use `statement_lines` and `Rows::page`")]
    #[doc(hidden)]
    pub async fn statement(
        &self,
        account: &str,
        from: Option<&str>,
        to: Option<&str>,
        range: &Range,
    ) -> Result<Option<Read<Page<StatementLine>>>, Error> {
        let ask = Ask::read(
            path("accounts", account, "/statement"),
            self.options().level,
        )
        .param("from", from)
        .param("to", to);
        self.find(&range.of(ask), "account_not_found").await
    }

    /// Changes the metadata of an account, closes it, or opens it again.
    #[deprecated(since = "0.1.5", note = "use `update_account`")]
    #[doc(hidden)]
    pub async fn change_account(
        &self,
        id: &str,
        change: &Change,
    ) -> Result<Written<DescribedAccount>, Error> {
        self.write(&change.ask("accounts", id)).await
    }

    /// Changes the metadata of a transfer. The id of a transaction stands for all of its postings, and `o77/1` only for the first one.
    #[deprecated(since = "0.1.5", note = "use `update_transfer`")]
    #[doc(hidden)]
    pub async fn change_transfer(
        &self,
        id: &str,
        change: &Change,
    ) -> Result<Written<Transfer>, Error> {
        self.write(&change.ask("transfers", id)).await
    }

    /// Changes the metadata of all postings of a transaction, or of none.
    #[deprecated(since = "0.1.5", note = "use `update_transaction`")]
    #[doc(hidden)]
    pub async fn change_transaction(
        &self,
        id: &str,
        change: &Change,
    ) -> Result<Written<Transaction>, Error> {
        self.write(&change.ask("transactions", id)).await
    }

    /// Posts a transfer, or finds the existing one with the same fields.
    #[deprecated(since = "0.1.5", note = "use `post`")]
    #[doc(hidden)]
    pub async fn transfer(&self, new: &NewTransfer) -> Result<Written<Created<Transfer>>, Error> {
        self.write(&new.ask()).await
    }

    /// Holds, captures, releases or refunds money, or finds the existing step with the same fields.
    #[deprecated(since = "0.1.5", note = "use `post`")]
    #[doc(hidden)]
    pub async fn step(&self, new: &NewStep) -> Result<Written<Created<Taken>>, Error> {
        self.write(&new.ask()).await
    }

    /// Posts all postings of a transaction or none, or finds the existing transaction with the same fields.
    #[deprecated(since = "0.1.5", note = "use `post`")]
    #[doc(hidden)]
    pub async fn transaction(
        &self,
        new: &NewTransaction,
    ) -> Result<Written<Created<Transaction>>, Error> {
        self.write(&new.ask()).await
    }

    /// Reads a posted or refused transfer. Returns `None` if no transfer has this id.
    #[deprecated(since = "0.1.5", note = "use `transfer_state`")]
    #[doc(hidden)]
    pub async fn transfer_by_id(&self, id: &str) -> Result<Option<Read<Transfer>>, Error> {
        let ask = Ask::read(path("transfers", id, ""), self.options().level);
        self.find(&ask, "transfer_not_found").await
    }

    /// Reads a posted or refused transaction. Returns `None` if no transaction has this id.
    #[deprecated(since = "0.1.5", note = "use `transaction_state`")]
    #[doc(hidden)]
    pub async fn transaction_by_id(&self, id: &str) -> Result<Option<Read<Transaction>>, Error> {
        let ask = Ask::read(path("transactions", id, ""), self.options().level);
        self.find(&ask, "transfer_not_found").await
    }

    /// Lists the open holds of an account, the oldest first. Returns `None` if the account does not exist.
    #[deprecated(since = "0.1.5", note = "use `find_transfers` and `Rows::page`")]
    #[doc(hidden)]
    pub async fn holds_of(
        &self,
        account: &str,
        range: &Range,
    ) -> Result<Option<Read<Page<Hold>>>, Error> {
        let path = path("accounts", account, "/transfers");
        let ask = Ask::read(path, self.options().level).param("status", Some("held"));
        self.find(&range.of(ask), "account_not_found").await
    }

    /// Finds posted transfers by account, ledger, metadata and time.
    #[deprecated(since = "0.1.5", note = "use `find_transfers` and `Rows::page`")]
    #[doc(hidden)]
    pub async fn transfers(
        &self,
        filter: &TransferFilter,
        order: Order,
        range: &Range,
    ) -> Result<Read<SearchPage<Transfer>>, Error> {
        let ask = Ask::read("/v1/transfers", self.options().level);
        let ask = filter.of(ask).param("sort", Some(order.name()));
        self.read(&range.of(ask)).await
    }

    /// Lists the posted transfers of an account. Returns `None` if the account does not exist.
    #[deprecated(since = "0.1.5", note = "use `find_transfers` and `Rows::page`")]
    #[doc(hidden)]
    pub async fn transfers_of(
        &self,
        account: &str,
        order: Order,
        range: &Range,
    ) -> Result<Option<Read<Page<Transfer>>>, Error> {
        let path = path("accounts", account, "/transfers");
        let ask = Ask::read(path, self.options().level).param("sort", Some(order.name()));
        self.find(&range.of(ask), "account_not_found").await
    }

    /// Lists keys that start with `prefix`, with their values, in byte order.
    #[deprecated(since = "0.1.5", note = "use `all_keys` and `Rows::page`")]
    #[doc(hidden)]
    pub async fn keys(&self, prefix: &str, range: &Range) -> Result<Read<Page<Record>>, Error> {
        self.read(&range.of(self.keys_ask(prefix))).await
    }

    /// Posts a transaction.
    #[deprecated(since = "0.1.5", note = "use `post`")]
    #[doc(hidden)]
    pub async fn pay(&self, new: &NewPayment) -> Result<Written<Created<Payment>>, Error> {
        self.post(new).await
    }

    /// Posts several transactions.
    #[deprecated(since = "0.1.5", note = "use `post_all`")]
    #[doc(hidden)]
    pub async fn pay_all(&self, payments: &[NewPayment]) -> Result<Written<BatchResults>, Error> {
        self.post_all(payments).await
    }

    /// Reads a transaction.
    #[deprecated(since = "0.1.5", note = "use `transaction_state`")]
    #[doc(hidden)]
    pub async fn payment(&self, id: &str) -> Result<Option<Read<Payment>>, Error> {
        self.transaction_state(id).await
    }

    fn list(&self, filter: &AccountFilter) -> Ask {
        Ask::read("/v1/accounts", self.options().level)
            .param("ledger", filter.ledger.as_deref())
            .param("prefix", filter.prefix.as_deref())
    }
}
