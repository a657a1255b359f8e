//! Requests for ledgers, accounts and transfers, with amounts in minor units and one page at a time.
//! The modules `payments` and `accounts` add decimal amounts, fees, credit limits and whole lists.

use std::borrow::Cow;
use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::Client;
use super::answer::{Created, Error, Existence, Page, Read, SearchPage, Written};
use super::request::{Ask, Key, Repeat, escaped};
use crate::api::batch::{BatchBody, BatchRow};
use crate::api::ledgers::AccountBody;
pub use crate::api::ledgers::{Account, Balance, Ledger, Limits, Sums, TrialBalance};
use crate::api::text;
pub use crate::api::transfers::{BalancesAfter, BatchFate, StatementLine, Summary};
use crate::api::transfers::{TransactionBody, TransferBody};
use quorate_machine::BATCH_LEN_MAX;
pub use quorate_machine::id::POSTINGS_MAX;

/// A ledger to be created.
#[derive(Clone, Debug, Serialize)]
pub struct NewLedger {
    /// Id of the ledger. A retry with the same id does not create a second ledger.
    pub id: String,
    /// Asset code, such as `USD`.
    pub asset: String,
    /// Number of decimal places of an amount, such as 2 if the minor unit is a cent.
    pub scale: u8,
}

impl NewLedger {
    /// Builds the request to create this ledger. Each call generates a new idempotency key. The ledger id alone is not
    /// enough for safe retries, because the cluster stores a refusal only under an idempotency key. Without a stored
    /// refusal, the client could not prove that an earlier attempt was not applied.
    pub fn ask(&self) -> Ask {
        Ask::post("/v1/ledgers", self, Repeat::ByKey(Key::make()))
    }
}

/// An account to be created.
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
    /// [`NewLedger::ask`].
    pub fn ask(&self) -> Ask {
        Ask::post("/v1/accounts", self, Repeat::ByKey(Key::make()))
    }
}

/// An account to be created with metadata.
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
    /// [`NewLedger::ask`].
    pub fn ask(&self) -> Ask {
        Ask::post("/v1/accounts", self, Repeat::ByKey(Key::make()))
    }
}

/// An account with the fields that can change.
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

/// A change of an account or a transfer. Fields that are not given stay as they are.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Change {
    /// Metadata to set. `None` removes a name with its value.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub metadata: BTreeMap<String, Option<String>>,
    /// True closes an account for new transfers, holds and refunds. False opens it again. Transfers do not have this field.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub closed: Option<bool>,
}

impl Change {
    /// Builds the request to change the object `id` in the collection `resource`, which is `accounts` or `transfers`. It has a new
    /// idempotency key, so that a retry cannot undo the change of another client.
    pub fn ask(&self, resource: &str, id: &str) -> Ask {
        Ask::patch(path(resource, id, ""), self, Repeat::ByKey(Key::make()))
    }
}

/// Selects one page of a list.
#[derive(Clone, Debug, Default)]
pub struct Range {
    /// Maximum number of rows. It can be at most 1000, and the default is 100.
    pub limit: Option<u32>,
    /// The `next_cursor` of the previous page. Absent for the first page.
    pub cursor: Option<String>,
}

impl Range {
    /// Adds the parameters of this range to the request `ask`.
    pub(super) fn of(&self, ask: Ask) -> Ask {
        let limit = self.limit.map(|limit| limit.to_string());
        ask.param("limit", limit.as_deref())
            .param("cursor", self.cursor.as_deref())
    }
}

/// A filter for accounts.
#[derive(Clone, Debug, Default)]
pub struct AccountFilter {
    /// Only accounts of this ledger.
    pub ledger: Option<String>,
    /// Only accounts whose ids begin with this text.
    pub prefix: Option<String>,
}

/// An account as it was at a past moment.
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

/// Returns the API path of the object `id` in the collection `resource`, followed by `rest`.
#[doc(hidden)]
pub fn path(resource: &str, id: &str, rest: &str) -> String {
    format!("/v1/{resource}/{}{rest}", escaped(id, ":@"))
}

impl Client {
    /// Creates a ledger, or finds the existing one with the same fields.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn create_ledger(&self, new: &NewLedger) -> Result<Written<Created<Ledger>>, Error> {
        self.write(&new.ask()).await
    }

    /// Reads a ledger. Returns `None` if the ledger does not exist.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn ledger(&self, id: &str) -> Result<Option<Read<Ledger>>, Error> {
        let ask = Ask::read(path("ledgers", id, ""), self.options().level);
        self.find(&ask, "ledger_not_found").await
    }

    /// Lists ledgers in the order of their ids.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn ledgers(&self, range: &Range) -> Result<Read<Page<Ledger>>, Error> {
        let ask = Ask::read("/v1/ledgers", self.options().level);
        self.read(&range.of(ask)).await
    }

    /// Reads the trial balance of a ledger. Returns `None` if the ledger does not exist.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn trial_balance(&self, ledger: &str) -> Result<Option<Read<TrialBalance>>, Error> {
        let path = path("ledgers", ledger, "/trial-balance");
        let ask = Ask::read(path, self.options().level);
        self.find(&ask, "ledger_not_found").await
    }

    /// Creates an account, or finds the existing one with the same fields.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn create_account(
        &self,
        new: &NewAccount,
    ) -> Result<Written<Created<Account>>, Error> {
        self.write(&new.ask()).await
    }

    /// Creates an account with metadata, or finds the existing one with the same fields.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn create_described_account(
        &self,
        new: &NewDescribedAccount,
    ) -> Result<Written<Created<DescribedAccount>>, Error> {
        self.write(&new.ask()).await
    }

    /// Reads an account with its balance and its metadata. Returns `None` if the account does not exist.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn described_account(
        &self,
        id: &str,
    ) -> Result<Option<Read<DescribedAccount>>, Error> {
        let ask = Ask::read(path("accounts", id, ""), self.options().level);
        self.find(&ask, "account_not_found").await
    }

    /// Lists the accounts that have all these names and values in their metadata.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn accounts_with(
        &self,
        metadata: &BTreeMap<String, String>,
        range: &Range,
    ) -> Result<Read<Page<DescribedAccount>>, Error> {
        let ask = Ask::read("/v1/accounts", self.options().level).metadata(metadata);
        self.read(&range.of(ask)).await
    }

    /// Changes the metadata of an account, closes it, or opens it again.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn change_account(
        &self,
        id: &str,
        change: &Change,
    ) -> Result<Written<DescribedAccount>, Error> {
        self.write(&change.ask("accounts", id)).await
    }

    /// Changes the metadata of a transfer. The id of a transaction stands for all of its postings, and `o77/1` only for the first one.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn change_transfer(
        &self,
        id: &str,
        change: &Change,
    ) -> Result<Written<Transfer>, Error> {
        self.write(&change.ask("transfers", id)).await
    }

    /// Reads an account with its balance. Returns `None` if the account does not exist.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn account(&self, id: &str) -> Result<Option<Read<Account>>, Error> {
        let ask = Ask::read(path("accounts", id, ""), self.options().level);
        self.find(&ask, "account_not_found").await
    }

    /// Reads an account with its balance at a past moment. Returns `None` if the account did not exist then.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn account_at(
        &self,
        id: &str,
        moment: &Moment,
    ) -> Result<Option<Read<PastAccount>>, Error> {
        let ask = Ask::read(path("accounts", id, ""), self.options().level);
        self.find(&moment.of(ask), "account_not_found").await
    }

    /// Lists accounts in the order of their ids.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn accounts(
        &self,
        filter: &AccountFilter,
        range: &Range,
    ) -> Result<Read<Page<Account>>, Error> {
        self.read(&range.of(self.list(filter))).await
    }

    /// Lists accounts with their balances at a past moment. All pages show the same log index.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn accounts_at(
        &self,
        filter: &AccountFilter,
        moment: &Moment,
        range: &Range,
    ) -> Result<Read<Page<PastAccount>>, Error> {
        self.read(&range.of(moment.of(self.list(filter)))).await
    }

    fn list(&self, filter: &AccountFilter) -> Ask {
        Ask::read("/v1/accounts", self.options().level)
            .param("ledger", filter.ledger.as_deref())
            .param("prefix", filter.prefix.as_deref())
    }

    /// Reads a page of the statement of an account, from the time `from` until right before the time `to`. Returns `None` if the
    /// account does not exist.
    ///
    /// # Errors
    /// See [`Error`].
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
}

/// A transfer to be posted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NewTransfer {
    /// Id of the transfer, chosen by the caller. Because of this id, the request can be repeated safely.
    pub id: String,
    /// Id of the account to debit.
    pub debit_account: String,
    /// Id of the account to credit.
    pub credit_account: String,
    /// Amount in minor units.
    #[serde(with = "text")]
    pub amount: u128,
    /// The kind of the transfer, as a number that the caller chooses.
    #[serde(default)]
    pub code: u32,
    /// If set, the transfer is linked to the next one of the batch: either both are posted or neither.
    #[serde(default, skip_serializing_if = "is_false")]
    pub linked: bool,
    /// Metadata: names and values that the caller chooses.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub metadata: BTreeMap<String, String>,
}

#[expect(
    clippy::trivially_copy_pass_by_ref,
    reason = "the signature is serde's"
)]
fn is_false(flag: &bool) -> bool {
    !flag
}

impl NewTransfer {
    /// Builds the request to post this transfer. It needs no idempotency key, because the state remembers the id of the
    /// transfer.
    pub fn ask(&self) -> Ask {
        Ask::post("/v1/transfers", self, Repeat::ById)
    }
}

/// A hold, or a step that refers to an earlier transfer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct NewStep {
    /// Id of the step, chosen by the caller. Because of this id, the request can be repeated safely.
    pub id: String,
    /// Kind of the step.
    #[serde(flatten)]
    pub kind: StepKind,
    /// A number that the caller chooses.
    pub code: u32,
    /// Metadata: names and values that the caller chooses.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub metadata: BTreeMap<String, String>,
}

/// Kind of a step, with its own arguments.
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

impl NewStep {
    /// Builds the request to execute this step. It needs no idempotency key, because the state remembers the id of the step.
    pub fn ask(&self) -> Ask {
        Ask::post("/v1/transfers", self, Repeat::ById)
    }
}

/// A transaction to be posted: several postings, all or none.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct NewTransaction {
    /// Id of the transaction, chosen by the caller. Because of this id, the request can be repeated safely.
    pub id: String,
    /// Metadata: names and values that the caller chooses.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub metadata: BTreeMap<String, String>,
    /// The postings in their order, at most [`POSTINGS_MAX`].
    pub postings: Vec<Posting>,
}

/// A posting of a transaction.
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
        /// A number that the caller chooses.
        code: u32,
    },
}

impl NewTransaction {
    /// Builds the request to post this transaction. It needs no idempotency key, because the state remembers the id of the
    /// transaction.
    pub fn ask(&self) -> Ask {
        Ask::post("/v1/transactions", self, Repeat::ById)
    }
}

/// A transaction that was posted or refused.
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
#[derive(Clone, Debug, Deserialize)]
#[serde(untagged)]
pub enum Taken {
    /// The step referred to a transaction with several postings, and was taken for each of them.
    Transaction(Transaction),
    /// A single hold, capture, void or refund.
    Transfer(Transfer),
}

/// A hold, as it is now.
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

/// Transfers that are posted in order, in one log entry. Each transfer succeeds or fails independently, unless it is
/// linked to another one.
#[derive(Clone, Debug)]
pub struct Batch {
    /// The transfers, at most [`BATCH_LEN_MAX`].
    pub transfers: Vec<NewTransfer>,
    /// Idempotency key of the batch. The batch is executed only once under this key, and every retry gets the same
    /// response.
    pub idempotency_key: Key,
}

#[derive(Serialize)]
struct BatchRequest<'a> {
    transfers: &'a [NewTransfer],
}

impl Batch {
    /// Creates a batch with a new idempotency key.
    pub fn new(transfers: Vec<NewTransfer>) -> Batch {
        Batch {
            transfers,
            idempotency_key: Key::make(),
        }
    }

    /// Builds the request to post this batch.
    ///
    /// # Errors
    /// If there are no transfers, or more than [`BATCH_LEN_MAX`].
    pub fn ask(&self) -> Result<Ask, Error> {
        let count = self.transfers.len();
        if !(1..=BATCH_LEN_MAX).contains(&count) {
            let why = format!("a batch has 1 to {BATCH_LEN_MAX} transfers, this one has {count}");
            return Err(Error::Invalid(why));
        }
        let body = BatchRequest {
            transfers: &self.transfers,
        };
        let repeat = Repeat::ByKey(self.idempotency_key.clone());
        Ok(Ask::post("/v1/transfers/batch", &body, repeat))
    }
}

/// The results of a batch.
#[derive(Clone, Debug, Deserialize)]
#[serde(from = "BatchBody<BatchResult>")]
pub struct BatchResults {
    /// Number of transfers with each result.
    pub summary: Summary,
    /// One result for each transfer, in the order of the batch.
    pub results: Vec<BatchResult>,
}

impl From<BatchBody<BatchResult>> for BatchResults {
    fn from(body: BatchBody<BatchResult>) -> BatchResults {
        BatchResults {
            summary: body.summary,
            results: body.results,
        }
    }
}

/// The result of one transfer of a batch.
#[derive(Clone, Debug, Deserialize)]
#[serde(from = "BatchRow<'static>")]
pub struct BatchResult {
    /// Id of the transfer.
    pub id: String,
    /// Result of the transfer.
    pub result: BatchFate,
    /// Machine-readable code of the refusal. Absent if the transfer was not refused.
    pub code: Option<String>,
    /// Human-readable reason for the refusal. Absent if the transfer was not refused.
    pub detail: Option<String>,
}

impl From<BatchRow<'_>> for BatchResult {
    fn from(body: BatchRow<'_>) -> BatchResult {
        BatchResult {
            id: body.id.into_owned(),
            result: body.result,
            code: body.code.map(Cow::into_owned),
            detail: body.detail,
        }
    }
}

/// The order of a list of transfers.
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

impl Client {
    /// Posts a transfer, or finds the existing one with the same fields.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn transfer(&self, new: &NewTransfer) -> Result<Written<Created<Transfer>>, Error> {
        self.write(&new.ask()).await
    }

    /// Holds, captures, releases or refunds money, or finds the existing step with the same fields.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn step(&self, new: &NewStep) -> Result<Written<Created<Taken>>, Error> {
        self.write(&new.ask()).await
    }

    /// Posts all postings of a transaction or none, or finds the existing transaction with the same fields.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn transaction(
        &self,
        new: &NewTransaction,
    ) -> Result<Written<Created<Transaction>>, Error> {
        self.write(&new.ask()).await
    }

    /// Changes the metadata of all postings of a transaction, or of none.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn change_transaction(
        &self,
        id: &str,
        change: &Change,
    ) -> Result<Written<Transaction>, Error> {
        self.write(&change.ask("transactions", id)).await
    }

    /// Reads a posted or refused transaction. Returns `None` if no transaction has this id.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn transaction_by_id(&self, id: &str) -> Result<Option<Read<Transaction>>, Error> {
        let ask = Ask::read(path("transactions", id, ""), self.options().level);
        self.find(&ask, "transfer_not_found").await
    }

    /// Reads how much of an account's money is held. Returns `None` if the account does not exist.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn pending(&self, account: &str) -> Result<Option<Read<Pending>>, Error> {
        let ask = Ask::read(path("accounts", account, ""), self.options().level);
        self.find(&ask, "account_not_found").await
    }

    /// Lists the open holds of an account, the oldest first. Returns `None` if the account does not exist.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn holds_of(
        &self,
        account: &str,
        range: &Range,
    ) -> Result<Option<Read<Page<Hold>>>, Error> {
        let path = path("accounts", account, "/transfers");
        let ask = Ask::read(path, self.options().level).param("status", Some("held"));
        self.find(&range.of(ask), "account_not_found").await
    }

    /// Posts a batch. The refusal of a transfer is a result, not an error.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn transfer_batch(&self, batch: &Batch) -> Result<Written<BatchResults>, Error> {
        self.write(&batch.ask()?).await
    }

    /// Reads a posted or refused transfer. Returns `None` if no transfer has this id.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn transfer_by_id(&self, id: &str) -> Result<Option<Read<Transfer>>, Error> {
        let ask = Ask::read(path("transfers", id, ""), self.options().level);
        self.find(&ask, "transfer_not_found").await
    }

    /// Finds posted transfers by account, ledger, metadata and time.
    ///
    /// # Errors
    /// See [`Error`].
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
    ///
    /// # Errors
    /// See [`Error`].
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
}

impl<T> Written<Created<T>> {
    /// Returns true if this call created the object.
    pub fn is_new(&self) -> bool {
        self.value.existence == Existence::Created
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn transfer(id: &str) -> NewTransfer {
        NewTransfer {
            id: id.to_owned(),
            debit_account: "a".to_owned(),
            credit_account: "b".to_owned(),
            amount: u128::MAX,
            code: 0,
            linked: false,
            metadata: BTreeMap::new(),
        }
    }

    #[test]
    fn an_amount_travels_as_text() {
        let text = serde_json::to_string(&transfer("t")).unwrap();
        assert!(text.contains(&format!("\"amount\":\"{}\"", u128::MAX)));
        assert!(!text.contains("linked"), "{text}");
        let back: NewTransfer = serde_json::from_str(&text).unwrap();
        assert_eq!(back, transfer("t"));
    }

    #[test]
    fn a_batch_has_its_bounds() {
        assert!(Batch::new(Vec::new()).ask().is_err());
        assert!(Batch::new(vec![transfer("t"); BATCH_LEN_MAX]).ask().is_ok());
        let more = Batch::new(vec![transfer("t"); BATCH_LEN_MAX + 1]);
        assert!(matches!(more.ask(), Err(Error::Invalid(_))));
    }

    #[test]
    fn every_batch_has_a_key_of_its_own_and_keeps_it() {
        let batch = Batch::new(vec![transfer("t")]);
        assert_eq!(batch.ask().unwrap().repeat(), batch.ask().unwrap().repeat());
        let other = Batch::new(vec![transfer("t")]);
        assert_ne!(batch.idempotency_key, other.idempotency_key);
    }
}
