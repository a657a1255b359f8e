//! Opens and changes accounts, and reads their balances and sums.

use std::collections::BTreeMap;
use std::ops::Deref;

use serde::{Deserialize, Serialize};
use serde_json::json;

use super::Client;
use super::amount::{Amount, as_credit_limit};
use super::answer::{Created, Error, Read, Written};
use super::change::Change;
use super::pages::Rows;
use super::paths::path;
use super::request::{Ask, Key, Repeat};
use super::time::{AsOf, Time, period};
pub use crate::api::ledgers::{AccountState, Freeze, NormalSide};
use crate::api::ledgers::{Ledger, Limits, TrialBalance};
pub use crate::api::sums::{Group, PrefixSums};
use crate::api::transfers::StatementLine;

/// An account to be opened.
#[derive(Clone, Debug, Serialize)]
#[must_use]
pub struct AccountTerms {
    id: String,
    ledger: String,
    code: u32,
    #[serde(flatten, serialize_with = "as_credit_limit")]
    credit_limit: Option<Amount>,
    limits: Limits,
    #[serde(skip_serializing_if = "Option::is_none")]
    normal_side: Option<NormalSide>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    metadata: BTreeMap<String, String>,
}

impl AccountTerms {
    /// Describes an account without limits.
    pub fn new(id: &str, ledger: &str) -> AccountTerms {
        AccountTerms {
            id: id.to_owned(),
            ledger: ledger.to_owned(),
            code: 0,
            credit_limit: None,
            limits: Limits::default(),
            normal_side: None,
            metadata: BTreeMap::new(),
        }
    }

    /// Builds the request to open this account, with a new idempotency key.
    pub fn ask(&self) -> Ask {
        Ask::post("/v1/accounts", self, Repeat::ByKey(Key::make()))
    }

    /// Sets the balance limits.
    pub fn limits(mut self, limits: Limits) -> AccountTerms {
        self.limits = limits;
        self
    }

    /// Names the side on which the balance grows, for ever. The default is the debit side if the only limit is
    /// `credits_must_not_exceed_debits`, and otherwise the credit side.
    pub fn normal_side(mut self, side: NormalSide) -> AccountTerms {
        self.normal_side = Some(side);
        self
    }

    /// Lets the balance go below zero by at most `amount`, holds included.
    pub fn credit_limit(mut self, amount: Amount) -> AccountTerms {
        self.credit_limit = Some(amount);
        self
    }

    /// Sets a number that the caller chooses.
    pub fn code(mut self, code: u32) -> AccountTerms {
        self.code = code;
        self
    }

    /// Adds a name and a value to the metadata.
    pub fn metadata(mut self, name: &str, value: &str) -> AccountTerms {
        self.metadata.insert(name.to_owned(), value.to_owned());
        self
    }
}

/// Builds the request that freezes the account `id`, or lifts its freeze. Because of its key, a
/// repetition cannot undo a newer request.
pub fn freeze_ask(id: &str, sides: Option<Freeze>) -> Ask {
    let frozen = sides.map_or(json!("none"), |sides| json!(sides));
    Ask::put_json(
        path("accounts", id, "/freeze"),
        &json!({ "frozen": frozen }),
        Repeat::ByKey(Key::make()),
    )
}

/// A state by which accounts can be found.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum AccountStatus {
    /// The balance is below zero.
    Negative,
    /// At least one side is frozen.
    Frozen,
    /// The account is closed.
    Closed,
}

impl AccountStatus {
    fn name(self) -> &'static str {
        match self {
            AccountStatus::Negative => "negative",
            AccountStatus::Frozen => "frozen",
            AccountStatus::Closed => "closed",
        }
    }
}

/// A trial balance at a past moment. It dereferences to [`TrialBalance`].
#[derive(Clone, Debug, Deserialize)]
#[non_exhaustive]
pub struct PastTrialBalance {
    /// The sums at that moment.
    #[serde(flatten)]
    pub trial: TrialBalance,
    /// False if a later transfer could still count.
    #[serde(rename = "final", default)]
    pub is_final: bool,
}

impl Deref for PastTrialBalance {
    type Target = TrialBalance;

    fn deref(&self) -> &TrialBalance {
        &self.trial
    }
}

/// A search for accounts. The default finds all of them.
#[derive(Clone, Debug, Default)]
#[must_use]
pub struct AccountQuery {
    ledger: Option<String>,
    prefix: Option<String>,
    code: Option<u32>,
    status: Option<AccountStatus>,
    metadata: BTreeMap<String, String>,
    as_of: AsOf,
}

impl AccountQuery {
    /// Only accounts of this ledger.
    pub fn ledger(mut self, id: &str) -> AccountQuery {
        self.ledger = Some(id.to_owned());
        self
    }

    /// Only accounts whose ids begin with this text.
    pub fn prefix(mut self, prefix: &str) -> AccountQuery {
        self.prefix = Some(prefix.to_owned());
        self
    }

    /// Only accounts with this code.
    pub fn code(mut self, code: u32) -> AccountQuery {
        self.code = Some(code);
        self
    }

    /// Only accounts with this metadata. Several pairs narrow the result.
    pub fn metadata(mut self, name: &str, value: &str) -> AccountQuery {
        self.metadata.insert(name.to_owned(), value.to_owned());
        self
    }

    /// Only accounts that have this status now, in the order of their creation.
    pub fn status(mut self, status: AccountStatus) -> AccountQuery {
        self.status = Some(status);
        self
    }

    /// Shows past balances.
    pub fn as_of(mut self, as_of: AsOf) -> AccountQuery {
        self.as_of = as_of;
        self
    }
}

impl Client {
    /// Opens an account, or finds the existing one with the same fields.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn open_account(
        &self,
        terms: &AccountTerms,
    ) -> Result<Written<Created<AccountState>>, Error> {
        self.write(&terms.ask()).await
    }

    /// Changes the metadata of an account, closes it, or opens it again.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn update_account(
        &self,
        id: &str,
        change: &Change,
    ) -> Result<Written<AccountState>, Error> {
        self.write(&change.ask("accounts", id)).await
    }

    /// Gives an account these `limits`, which must include its present ones. Its normal side stays. If it is beyond a new limit, it
    /// cannot go further.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn set_limits(
        &self,
        id: &str,
        limits: Limits,
    ) -> Result<Written<AccountState>, Error> {
        let (body, repeat) = (json!({ "limits": limits }), Repeat::ByKey(Key::make()));
        self.write(&Ask::patch(path("accounts", id, ""), &body, repeat))
            .await
    }

    /// Changes the credit limit of an account that has exactly one of the two balance limits.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn set_credit_limit(
        &self,
        id: &str,
        limit: &Amount,
    ) -> Result<Written<AccountState>, Error> {
        let (body, repeat) = (limit.field("credit_limit"), Repeat::ByKey(Key::make()));
        self.write(&Ask::patch(path("accounts", id, ""), &body, repeat))
            .await
    }

    /// Freezes exactly these `sides` of an account. The token needs the scope `ledger:freeze`.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn freeze_account(
        &self,
        id: &str,
        sides: Freeze,
    ) -> Result<Written<AccountState>, Error> {
        self.write(&freeze_ask(id, Some(sides))).await
    }

    /// Lifts the freeze of an account. The token needs the scope `ledger:freeze`.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn unfreeze_account(&self, id: &str) -> Result<Written<AccountState>, Error> {
        self.write(&freeze_ask(id, None)).await
    }

    /// Reads an account with all its fields. Returns `None` if the account does not exist.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn account_state(&self, id: &str) -> Result<Option<Read<AccountState>>, Error> {
        self.account_state_at(id, &AsOf::Now).await
    }

    /// Reads an account with its balance at a past moment. Returns `None` if it did not exist then.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn account_state_at(
        &self,
        id: &str,
        as_of: &AsOf,
    ) -> Result<Option<Read<AccountState>>, Error> {
        let ask = Ask::read(path("accounts", id, ""), self.options().level);
        self.find(&as_of.of(ask), "account_not_found").await
    }

    /// Lists the accounts that match `query`.
    pub fn find_accounts(&self, query: &AccountQuery) -> Rows<AccountState> {
        let ask = Ask::read("/v1/accounts", self.options().level)
            .param("ledger", query.ledger.as_deref())
            .param("prefix", query.prefix.as_deref())
            .param("code", query.code.map(|code| code.to_string()).as_deref())
            .param("status", query.status.map(AccountStatus::name))
            .metadata(&query.metadata);
        self.rows(query.as_of.of(ask))
    }

    /// Lists all ledgers in the order of their ids.
    pub fn all_ledgers(&self) -> Rows<Ledger> {
        self.rows(Ask::read("/v1/ledgers", self.options().level))
    }

    /// Lists the statement of an account, from the time `from` until right before the time `to`. Between
    /// days, it is sorted by date.
    #[expect(
        clippy::needless_pass_by_value,
        reason = "the other methods take a time by value too"
    )]
    pub fn statement_lines(
        &self,
        account: &str,
        from: Option<Time>,
        to: Option<Time>,
    ) -> Rows<StatementLine> {
        let path = path("accounts", account, "/statement");
        let ask = Ask::read(path, self.options().level)
            .bounds(&period(from.as_ref(), to.as_ref()), false);
        self.rows(ask)
    }

    /// Lists the statement of an account by the dates of its transfers, from the day `from` until right
    /// before the day `to`. The default `time_zone` is that of the ledger.
    pub fn statement_by_date(
        &self,
        account: &str,
        from: &str,
        to: &str,
        time_zone: Option<&str>,
    ) -> Rows<StatementLine> {
        let path = path("accounts", account, "/statement");
        let ask = Ask::read(path, self.options().level)
            .bounds(&[("from", Some(from)), ("to", Some(to))], true)
            .param("time_zone", time_zone);
        self.rows(ask)
    }

    /// Adds up the accounts whose ids begin with `prefix`, with `depth` levels of groups. Returns
    /// `None` if the ledger does not exist.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn sums(
        &self,
        ledger: &str,
        prefix: &str,
        depth: u8,
        as_of: &AsOf,
    ) -> Result<Option<Read<PrefixSums>>, Error> {
        let ask = Ask::read(path("ledgers", ledger, "/sums"), self.options().level)
            .param("prefix", (!prefix.is_empty()).then_some(prefix))
            .param("depth", Some(&depth.to_string()));
        self.find(&as_of.of(ask), "ledger_not_found").await
    }

    /// Reads the trial balance at a past moment. Returns `None` if the ledger does not exist.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn trial_balance_at(
        &self,
        ledger: &str,
        as_of: &AsOf,
    ) -> Result<Option<Read<PastTrialBalance>>, Error> {
        let path = path("ledgers", ledger, "/trial-balance");
        let ask = Ask::read(path, self.options().level);
        self.find(&as_of.of(ask), "ledger_not_found").await
    }
}
