//! The units in which amounts are shown, and the requests that find them.

use std::collections::BTreeMap;

use quorate_client::api::transfers::TransferBody;
use quorate_client::ledgers::{Account, Ledger};
use quorate_client::{Ask, Error, Level};
use quorate_machine::decimal;

use super::Global;
use super::format::decode;
use super::output::{Failure, Result};

/// The unit of the amounts in a ledger: its asset, and the number of decimal places.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unit {
    pub scale: u8,
    pub asset: String,
}

impl Unit {
    /// Returns the unit of `ledger`.
    pub fn of_ledger(ledger: &Ledger) -> Unit {
        Unit {
            scale: ledger.scale,
            asset: ledger.asset.clone(),
        }
    }

    /// Returns the unit of `account`.
    pub fn of_account(account: &Account) -> Unit {
        Unit {
            scale: scale_of(&account.balance.display),
            asset: account.balance.asset.clone(),
        }
    }

    /// Formats an amount in minor units as a decimal number, such as `12.50`.
    pub fn number(&self, minor: u128) -> String {
        decimal::format(minor, self.scale)
    }

    /// Formats an amount in minor units as a decimal number with its asset, such as `12.50 USD`.
    pub fn text(&self, minor: u128) -> String {
        format!("{} {}", self.number(minor), self.asset)
    }
}

/// Returns the scale of a balance such as `12.50`. Accounts have no field for the
/// scale, and a token that may read them may not always read their ledger.
fn scale_of(balance: &str) -> u8 {
    u8::try_from(decimal::places(balance)).unwrap_or_default()
}

/// The units that a command has read, by ledger. A transfer does not contain its unit. An entry is
/// `None` if the read has failed, so that the command waits for it only once.
#[derive(Debug, Default)]
pub struct UnitCache(BTreeMap<String, Option<Unit>>);

impl UnitCache {
    /// Returns the unit of `account`, and keeps it for the transfers of its ledger.
    pub fn learn(&mut self, account: &Account) -> Unit {
        let unit = Unit::of_account(account);
        self.0.insert(account.ledger.clone(), Some(unit.clone()));
        unit
    }

    /// Returns the unit of `transfer`. A failed read is no error, because a transfer that was posted
    /// is a success.
    pub async fn of(&mut self, global: &Global, transfer: &TransferBody) -> Option<Unit> {
        let ledger = transfer.ledger.as_ref()?;
        if let Some(known) = self.0.get(ledger) {
            return known.clone();
        }
        let unit = transfer_unit(global, transfer).await;
        self.0.insert(ledger.clone(), unit.clone());
        unit
    }

    /// Returns the unit of `transfers`, if all are known to have the same.
    pub async fn common<'t>(
        &mut self,
        global: &Global,
        transfers: impl IntoIterator<Item = &'t TransferBody>,
    ) -> Option<Unit> {
        let mut common = None;
        for transfer in transfers {
            let unit = self.of(global, transfer).await?;
            if *common.get_or_insert_with(|| unit.clone()) != unit {
                return None;
            }
        }
        common
    }
}

/// Reads the unit of `transfer`. A token that may see a transfer may read one of its accounts.
async fn transfer_unit(global: &Global, transfer: &TransferBody) -> Option<Unit> {
    for id in [&transfer.debit_account, &transfer.credit_account] {
        if let Some(unit) = account_unit(global, id).await.ok()? {
            return Some(unit);
        }
    }
    None
}

/// Reads the unit of the ledger `id`. Returns `None` if the nodes refuse the request.
pub async fn ledger_unit(global: &Global, id: &str) -> Result<Option<Unit>> {
    let client = global.client()?;
    match global
        .try_ask(
            &client,
            &Ask::read(format!("/v1/ledgers/{id}"), Level::Leader),
        )
        .await
    {
        Ok(answer) => Ok(Some(Unit::of_ledger(&decode(&answer)?))),
        Err(Error::Rejection(_)) => Ok(None),
        Err(error) => Err(Failure::of(error, &client)),
    }
}

/// Reads the unit of the account `id`. Returns `None` if the nodes refuse the request.
pub async fn account_unit(global: &Global, id: &str) -> Result<Option<Unit>> {
    let client = global.client()?;
    // Any node can provide the unit, because it never changes. But a follower may not know a new
    // account yet.
    for level in [Level::Follower, Level::Leader] {
        let ask = Ask::read(format!("/v1/accounts/{id}"), level);
        match global.patiently(&client, client.ask(&ask)).await {
            Ok(answer) => return Ok(decode(&answer).as_ref().ok().map(Unit::of_account)),
            Err(Error::Rejection(refused)) if refused.problem.code == "forbidden" => break,
            Err(Error::Rejection(_)) => {}
            Err(error) => return Err(Failure::of(error, &client)),
        }
    }
    Ok(None)
}
