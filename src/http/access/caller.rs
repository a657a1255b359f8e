//! The sender of a request, and the checks of its scopes against accounts, keys and commands.

use std::collections::BTreeSet;
use std::sync::Arc;

use quorate_machine::{
    AccountRef, ChangeOf, Command, KeyCommand, KeyRequest, KvDelete, KvPut, NewAccount, Op,
    leading_text,
};

use super::scopes::{Access, FORCE_LEDGER, Grant, Need, SCOPES, Scope, WRITE_LEDGER, scope_name};

/// The sender of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Caller {
    name: Option<Arc<str>>,
    /// Permissions of the caller. `None` permits everything.
    grants: Option<Arc<[Grant]>>,
}

impl Caller {
    /// Returns a caller without a name who may do everything, for a request that needs no credential and has none.
    pub const fn unchecked() -> Caller {
        Caller {
            name: None,
            grants: None,
        }
    }

    /// Returns a caller without a name who may use only public endpoints.
    pub fn unknown() -> Caller {
        Caller {
            name: None,
            grants: Some([].into()),
        }
    }

    /// Returns the caller `name`, who may do everything.
    pub fn trusted(name: &str) -> Caller {
        Caller {
            name: Some(name.into()),
            grants: None,
        }
    }

    /// Returns the caller `name`, who may do what `grants` permit.
    pub fn with_grants(name: Arc<str>, grants: Arc<[Grant]>) -> Caller {
        Caller {
            name: Some(name),
            grants: Some(grants),
        }
    }

    /// Returns the name of the token or of the user, if the request has a credential.
    pub fn name(&self) -> Option<&str> {
        self.name.as_deref()
    }

    /// Returns the name of the token that gives the caller its permissions, if there is one.
    pub fn token(&self) -> Option<&str> {
        self.grants.as_ref().and(self.name())
    }

    /// Returns whether the caller needs no scope for anything.
    pub fn is_unlimited(&self) -> bool {
        self.grants.is_none()
    }

    /// Returns the name of each scope that the caller has, also as a part of another one, with each of its prefixes. The prefix
    /// of the whole scope is empty.
    pub fn permissions(&self) -> Vec<(&'static str, &str)> {
        let mut all = Vec::new();
        for (name, scope, access) in SCOPES {
            if self.check_start(scope, access, "").is_ok() {
                all.push((name, ""));
                continue;
            }
            let grants = self.grants.as_deref().unwrap_or_default().iter();
            let fitting = grants.filter(|grant| grant.allows_some(scope, access));
            let prefixes = BTreeSet::from_iter(fitting.filter_map(|grant| grant.prefix.as_deref()));
            all.extend(prefixes.into_iter().map(|prefix| (name, prefix)));
        }
        all
    }

    /// Checks that the caller may use an endpoint that needs `need`. If the endpoint checks each account or key by itself, it is
    /// enough that the caller may use some of them.
    ///
    /// # Errors
    /// If the caller may not use the endpoint. The text names the missing scope.
    pub fn check(&self, need: Need) -> Result<(), String> {
        let Some(grants) = &self.grants else {
            return Ok(());
        };
        let Some((scope, access)) = need.partial() else {
            let mut whole = need.whole().iter();
            return whole.try_for_each(|&(scope, access)| self.check_start(scope, access, ""));
        };
        let mut grants = grants.iter();
        match grants.any(|grant| grant.allows_some(scope, access)) {
            true => Ok(()),
            false => Err(self.lacks(scope, access, "")),
        }
    }

    /// Returns the prefixes to which the `access` of the caller to `scope` is limited. Returns `None` if it has no such limit.
    pub fn prefixes(&self, scope: Scope, access: Access) -> Option<Vec<String>> {
        let grants = self.grants.as_ref()?.iter();
        let fitting = grants.filter(|grant| grant.allows_some(scope, access));
        fitting.map(|grant| grant.prefix.clone()).collect()
    }

    /// Checks that the caller has `access` to all accounts or keys that begin with `start`.
    ///
    /// # Errors
    /// If it has not. The text names the missing scope.
    pub fn check_start(&self, scope: Scope, access: Access, start: &str) -> Result<(), String> {
        let Some(grants) = &self.grants else {
            return Ok(());
        };
        match grants
            .iter()
            .any(|grant| grant.allows(scope, access, start))
        {
            true => Ok(()),
            false => Err(self.lacks(scope, access, start)),
        }
    }

    /// Returns whether the caller may read the account `id`.
    pub fn reads_account(&self, id: &str) -> bool {
        let permits = |grant: &Grant| grant.allows(Scope::Ledger, Access::Read, id);
        let grants = self.grants.as_deref();
        grants.is_none_or(|grants| grants.iter().any(permits))
    }

    /// Returns whether the caller may see a transfer between these `accounts`. Access to one of them is enough.
    pub fn sees_transfer(&self, accounts: [&str; 2]) -> bool {
        accounts.into_iter().any(|id| self.reads_account(id))
    }

    /// Checks that the caller may execute `command`. Every write passes this check, whichever endpoint it comes from. Only
    /// `ledger/posting/permission.rs` checks postings by itself, because it knows the transfers that they refer to.
    ///
    /// # Errors
    /// If the caller may not execute it. The text names the missing scope.
    pub fn check_command(&self, command: &Command<'_>) -> Result<(), String> {
        if self.grants.is_none() {
            return Ok(());
        }
        let ledger = |start: &str| self.check_start(Scope::Ledger, Access::Write, start);
        match command {
            Command::KvPut(KvPut { key, .. }) | Command::KvDelete(KvDelete { key, .. }) => {
                self.check_start(Scope::Keys, Access::Write, key)
            }
            Command::Keys(command) | Command::KeysFrom(KeyRequest { command, .. }) => {
                self.check_keys(command)
            }
            Command::CreateLedger(_) | Command::CreateLedgerInZone { .. } => ledger(""),
            Command::CreateAccount(account) => self.check_new_account(account, 0),
            Command::CreateAccountWithCredit {
                account,
                credit_limit,
            } => self.check_new_account(account, *credit_limit),
            Command::Transfers(transfers) => transfers.iter().try_for_each(|transfer| {
                self.check_posting([transfer.debit, transfer.credit], false)
            }),
            Command::Postings(postings) => postings.iter().try_for_each(|posting| {
                self.check_posting(
                    [posting.transfer.debit, posting.transfer.credit],
                    posting.terms.label.is_forced,
                )
            }),
            Command::Freeze(freeze) => {
                self.check_start(Scope::Freeze, Access::Write, &freeze.account)
            }
            Command::Close(_) => self.check_start(Scope::Freeze, Access::Write, ""),
            // The endpoint has checked the accounts of the chargebacks.
            Command::Dispute(_) => self.check(FORCE_LEDGER),
            Command::Change(change) => match change.of {
                ChangeOf::Account { id, .. } => ledger(id),
                // A token that may spend from an account must not give credit to that account, or limit it for ever.
                ChangeOf::CreditLimit { .. } | ChangeOf::Limits { .. } => ledger(""),
                // The endpoint has checked both accounts of the transfer.
                ChangeOf::Transfer { .. } => self.check(WRITE_LEDGER),
            },
            // The endpoint of the window has checked the client, and no endpoint creates the other two.
            Command::Retention(_)
            | Command::Truncation { .. }
            | Command::SkipRevisions { .. }
            | Command::Backups(_) => Ok(()),
            Command::Personal(personal) => self.check_command(&personal.command),
            Command::Keyed(once) => self.check_command(&once.command),
        }
    }

    /// An account that can pay more than it has received is a source of money, with which a token could fill its other accounts.
    fn check_new_account(
        &self,
        account: &NewAccount<'_>,
        credit_limit: u128,
    ) -> Result<(), String> {
        self.check_start(Scope::Ledger, Access::Write, account.id)?;
        if account.limits.debits_must_not_exceed_credits && credit_limit == 0 {
            return Ok(());
        }
        self.check_start(Scope::Ledger, Access::Write, "")
            .map_err(|missing| {
                format!(
                    "{missing}, because {} could pay more than it has received: give the account the limit \
                     debits_must_not_exceed_credits and no credit limit, or create it with another token",
                    account.id
                )
            })
    }

    /// Checks that the caller may post a transfer of any kind between these `accounts`.
    pub fn check_posting(
        &self,
        accounts: [AccountRef<'_>; 2],
        is_forced: bool,
    ) -> Result<(), String> {
        if is_forced {
            self.check_accounts(Scope::Force, accounts)?;
        }
        self.check_accounts(Scope::Ledger, accounts)
    }

    /// Checks that the caller has `scope` for both accounts of a transfer.
    pub fn check_accounts(
        &self,
        scope: Scope,
        accounts: [AccountRef<'_>; 2],
    ) -> Result<(), String> {
        accounts.iter().try_for_each(|account| match account {
            AccountRef::Id(id) => self.check_start(scope, Access::Write, id),
            AccountRef::Number(_) => self.check_start(scope, Access::Write, ""),
        })
    }

    /// Checks the keys that `command` names. The endpoint checks its leases.
    fn check_keys(&self, command: &KeyCommand) -> Result<(), String> {
        let keys = |access, start: &str| self.check_start(Scope::Keys, access, start);
        if let KeyCommand::Compact(_) = command {
            return keys(Access::Write, "");
        }
        command.ops().iter().try_for_each(|op| match op {
            Op::If(all, _) => all
                .iter()
                .try_for_each(|one| keys(Access::Read, one.range.start())),
            Op::Skip(_) | Op::Recall(_) => Ok(()),
            Op::Put { key, .. } => keys(Access::Write, key),
            Op::PutBytes { key, .. } => keys(Access::Write, leading_text(key)),
            Op::Delete { range, .. } => keys(Access::Write, range.start()),
            Op::Get { range, .. } | Op::Select { range, .. } => keys(Access::Read, range.start()),
        })
    }

    fn lacks(&self, scope: Scope, access: Access, start: &str) -> String {
        if !start.is_empty() {
            return self.lacks_for(scope, access, Some(&format!("{start:?}")));
        }
        let detail = self.lacks_for(scope, access, None);
        // The holder of `ledger:read:shop:` would otherwise believe that the token has `ledger:read`.
        match self.prefixes(scope, access).as_deref() {
            Some([_, ..]) => format!("{detail}. The request needs it without a prefix"),
            _ => detail,
        }
    }

    /// Says that the caller has no `access` to `scope`. `place` describes the accounts or keys in question.
    pub fn lacks_for(&self, scope: Scope, access: Access, place: Option<&str>) -> String {
        let name = self.name().unwrap_or_default();
        let place = place.map_or_else(String::new, |place| format!(" for {place}"));
        // Either scope would do for a refund, and the node may not have read the request yet.
        if scope == Scope::Refund {
            return format!(
                "{name:?} does not have the scope ledger:write{place}, nor ledger:refund, which is enough for refunds and voids"
            );
        }
        let scope = scope_name(scope, access);
        format!("{name:?} does not have the scope {scope}{place}")
    }
}
