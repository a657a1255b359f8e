//! Reads the existing accounts that a file refers to, and checks the file against them.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use quorate_client::api::ledgers::{Account, AccountState};
use quorate_client::{Ask, Client, Level, Page};
use quorate_interchange::Transfer;
use quorate_interchange::journal::DATE;
use quorate_machine::day::Day;

use super::file::File;
use super::whole::{AT_ONCE, GROUP_LEN_MAX};
use crate::cli::Global;
use crate::cli::format::decode;
use crate::cli::output::{Exit, Failure, Progress, Result};
use crate::cli::past::ClosedDays;
use crate::cli::unit::Unit;

/// Maximum length of the ids in one request. Nodes and proxies accept URLs of 8 KiB.
const GROUP_BYTES_MAX: usize = 6000;

/// The accounts that a file refers to and that exist in the cluster.
pub(super) struct Accounts(pub(super) BTreeMap<String, AccountState>);

impl Accounts {
    /// Reads the accounts of all `transfers` from the cluster.
    pub(super) async fn of(
        transfers: &[Transfer],
        global: &Global,
        client: &Client,
    ) -> Result<Accounts> {
        let sides = transfers
            .iter()
            .flat_map(|t| [&t.debit_account, &t.credit_account]);
        let ids: BTreeSet<&str> = sides.map(String::as_str).collect();
        let ids: Vec<&str> = ids.into_iter().collect();
        let (mut progress, mut done) = (Progress::new("accounts", ids.len() as u64), 0);
        let groups = stream::iter(groups(&ids)).map(|group| async move {
            let found = together(global, client, group).await;
            let found = found.map_err(|failure| failure.within("nothing was sent"))?;
            Ok::<_, Failure>((group.len(), found))
        });
        let mut groups = groups.buffer_unordered(AT_ONCE);
        let mut accounts = BTreeMap::new();
        while let Some((count, found)) = groups.try_next().await? {
            accounts.extend(found);
            done += count;
            progress.at(done as u64);
        }
        Ok(Accounts(accounts))
    }

    /// Returns the existing accounts.
    pub(super) fn all(&self) -> impl Iterator<Item = &Account> + Clone {
        self.0.values().map(|body| &body.account)
    }

    /// Reads the first open day of each closed ledger among those of the accounts.
    pub(super) async fn first_open_days(&self, global: &Global) -> Result<BTreeMap<&str, Day>> {
        let mut days = BTreeMap::new();
        for ledger in BTreeSet::from_iter(self.all().map(|account| account.ledger.as_str())) {
            days.extend(
                ClosedDays::read(global, ledger)
                    .await?
                    .map(|closed| (ledger, closed.before)),
            );
        }
        Ok(days)
    }

    /// Fails if one of the transfers in `file` has a closed date.
    pub(super) async fn check_dates(&self, file: &File<Transfer>, global: &Global) -> Result {
        let open = self.first_open_days(global).await?;
        let mut date = None;
        let checked = file.check(|transfer| {
            // Only the first posting of a transaction has the metadata.
            date = transfer
                .metadata
                .get(DATE)
                .map_or(date, |text| Day::parse(text));
            let before = transfer.ledger.as_deref().and_then(|id| open.get(id));
            match date.zip(before) {
                Some((date, before)) if date < *before => Err(format!("the date {date} is closed")),
                _ => Ok(()),
            }
        });
        checked.map_err(|why| Failure::new(Exit::Refused, format!("nothing was sent\n{why}")))
    }

    /// Returns the unit of the amounts in the account `id`, if it exists.
    pub(super) fn unit(&self, id: &str) -> Option<Unit> {
        self.0.get(id).map(|body| Unit::of_account(&body.account))
    }

    /// Fails if `--decimal=PLACES` would multiply or divide amounts. Ledgers of scale 0 that count a smaller unit
    /// are what the option is for.
    pub(super) fn check_places(&self, places: u8) -> Result {
        let scale = |account: &Account| Unit::of_account(account).scale;
        let other = self.all().find(|account| scale(account) != places);
        let Some(account) = other.filter(|_| self.all().any(|account| scale(account) > 0)) else {
            return Ok(());
        };
        let why = format!(
            "--decimal={places} turns 1 into 1{} minor units, but the ledger {} has {} decimal places. --decimal alone takes those of each ledger",
            "0".repeat(places.into()),
            account.ledger,
            scale(account)
        );
        Err(Failure::usage(format!("nothing was sent\n{why}")))
    }

    /// Checks that both accounts of `transfer` exist.
    pub(super) fn check_exist(&self, transfer: &Transfer) -> Result<(), String> {
        let sides = [&transfer.debit_account, &transfer.credit_account];
        match sides.iter().find(|id| !self.0.contains_key(**id)) {
            None => Ok(()),
            Some(id) => Err(format!("the account {id} does not exist")),
        }
    }

    /// If the file names a ledger for `transfer`, checks that both accounts belong to this ledger.
    pub(super) fn check_ledger(&self, transfer: &Transfer) -> Result<(), String> {
        let Some(ledger) = &transfer.ledger else {
            return Ok(());
        };
        let sides = [&transfer.debit_account, &transfer.credit_account];
        let mut accounts = sides
            .iter()
            .filter_map(|id| Some(&self.0.get(*id)?.account));
        match accounts.find(|account| account.ledger != *ledger) {
            None => Ok(()),
            Some(Account {
                id, ledger: own, ..
            }) => Err(format!(
                "the account {id} belongs to the ledger {own}, not {ledger}"
            )),
        }
    }
}

/// Reads the accounts with these `ids`, as far as they exist.
pub async fn find_accounts(
    global: &Global,
    ids: &[&str],
) -> Result<BTreeMap<String, AccountState>> {
    let (client, mut accounts) = (global.client()?, BTreeMap::new());
    for group in groups(ids) {
        accounts.extend(together(global, &client, group).await?);
    }
    Ok(accounts)
}

/// Divides `ids` into groups that fit into the URL of one request.
fn groups<'a, 'i>(mut ids: &'a [&'i str]) -> Vec<&'a [&'i str]> {
    let mut groups = Vec::new();
    while !ids.is_empty() {
        let mut bytes = 0;
        let fitting = ids.iter().take(GROUP_LEN_MAX).take_while(|id| {
            bytes += id.len() + 1;
            bytes <= GROUP_BYTES_MAX
        });
        let (group, rest) = ids.split_at(fitting.count());
        groups.push(group);
        ids = rest;
    }
    groups
}

/// Reads the accounts with these `ids` in one request.
async fn together(
    global: &Global,
    client: &Client,
    ids: &[&str],
) -> Result<BTreeMap<String, AccountState>> {
    let target = format!("/v1/accounts?ids={}&limit={GROUP_LEN_MAX}", ids.join(","));
    let ask = Ask::read(target, Level::Leader);
    global.explain(&client.endpoints()[0], &ask);
    let answer = client.ask(&ask).await;
    let page: Page<AccountState> = decode(&answer.map_err(|error| Failure::of(error, client))?)?;
    let accounts = page.data.into_iter();
    Ok(accounts
        .map(|account| (account.id.clone(), account))
        .collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_ids_of_a_group_fit_into_a_page_and_into_a_url() {
        let short: Vec<String> = (0..2500).map(|number| format!("{number}")).collect();
        let long: Vec<String> = (0..100).map(|number| format!("{number:0128}")).collect();
        for ids in [&short, &long] {
            let ids: Vec<&str> = ids.iter().map(String::as_str).collect();
            let groups = groups(&ids);
            assert_eq!(groups.concat(), ids);
            assert_eq!(groups.len(), 3);
            for group in groups {
                let (len, bytes) = (group.len(), group.join(",").len());
                assert!(len <= 1000 && bytes <= 6000, "{len} ids, {bytes} bytes");
            }
        }
    }
}
