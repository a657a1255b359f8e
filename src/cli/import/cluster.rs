//! Reads whole lists from the cluster, and many objects by their ids.

use std::collections::{BTreeMap, BTreeSet};

use quorate_client::api::ledgers::AccountState;
use quorate_client::{Ask, Client, Level, Page};
use serde::de::DeserializeOwned;

use super::meter::Meter;
use super::send::{AT_ONCE, concurrently};
use crate::cli::Global;
use crate::cli::format::decode;
use crate::cli::output::{Failure, Result};

/// Maximum number of accounts that are read in one request. A page of a list cannot have more rows.
pub const GROUP_LEN_MAX: usize = 1000;
/// Maximum length of the ids in one request. Nodes and proxies accept URLs of 8 KiB.
const GROUP_BYTES_MAX: usize = 6000;

/// Reads all rows of the list at `target`. Returns them with the log index of the first page. Later pages can be newer.
pub async fn whole_list<T: DeserializeOwned>(
    global: &Global,
    target: &str,
) -> Result<(Vec<T>, u64)> {
    let mut rows = Vec::new();
    let index = each(global, target, |row| rows.push(row)).await?;
    Ok((rows, index))
}

/// Like [`whole_list`], but passes each row to `visit`, so that only one page is in memory.
pub async fn each<T: DeserializeOwned>(
    global: &Global,
    target: &str,
    mut visit: impl FnMut(T),
) -> Result<u64> {
    let (client, mut pages, mut index) = (global.client()?, Pages::of(target), None);
    while let Some(page) = pages.next(global, &client).await? {
        page.data.into_iter().for_each(&mut visit);
        index.get_or_insert(page.index);
    }
    Ok(index.unwrap_or_default())
}

/// The pages of a list.
pub struct Pages {
    ask: Ask,
    cursor: Option<String>,
    is_done: bool,
}

impl Pages {
    pub fn of(target: &str) -> Pages {
        Pages::asked_by(Ask::read(target, Level::Leader))
    }

    /// `ask` has neither a limit nor a cursor.
    pub fn asked_by(ask: Ask) -> Pages {
        Pages {
            ask: ask.param("limit", Some(&GROUP_LEN_MAX.to_string())),
            cursor: None,
            is_done: false,
        }
    }

    /// Reads the next page. Returns `None` after the last one.
    pub async fn next<T: DeserializeOwned>(
        &mut self,
        global: &Global,
        client: &Client,
    ) -> Result<Option<Page<T>>> {
        if self.is_done {
            return Ok(None);
        }
        let ask = self.ask.clone().param("cursor", self.cursor.as_deref());
        let page: Page<T> = decode(&global.ask_of(client, &ask).await?)?;
        self.cursor.clone_from(&page.next_cursor);
        self.is_done = self.cursor.is_none();
        Ok(Some(page))
    }
}

/// Reads the objects with these `ids` from `/v1/KIND/`. Objects that do not exist are left out of the result.
///
/// The read level is `leader`, because another node may not know a new object yet.
pub async fn find<'a, T: DeserializeOwned>(
    global: &Global,
    kind: &'static str,
    ids: impl Iterator<Item = &'a str>,
) -> Result<BTreeMap<String, T>> {
    let (client, ids, mut found) = (global.client()?, BTreeSet::from_iter(ids), BTreeMap::new());
    let read = async |id: &'a str| {
        let ask = Ask::read(format!("/v1/{kind}/{id}"), Level::Leader);
        global.explain(&client.endpoints()[0], &ask);
        match client.ask(&ask).await {
            Ok(answer) => Ok(Some((id.to_owned(), decode(&answer)?))),
            Err(error)
                if error
                    .code()
                    .is_some_and(|code| code.ends_with("_not_found")) =>
            {
                Ok(None)
            }
            Err(error) => Err(Failure::of(error, &client)),
        }
    };
    let meter = Meter::new(kind, ids.len() as u64).without_log();
    concurrently(meter, AT_ONCE, ids.into_iter().map(Ok), read, |object| {
        found.extend(object)
    })
    .await?;
    Ok(found)
}

/// Reads the accounts with these `ids`, as far as they exist. Many of them take one request.
pub async fn find_accounts(
    global: &Global,
    mut ids: &[&str],
) -> Result<BTreeMap<String, AccountState>> {
    let mut accounts = BTreeMap::new();
    while !ids.is_empty() {
        let group;
        (group, ids) = ids.split_at(group_len(ids));
        let target = format!("/v1/accounts?ids={}&limit={GROUP_LEN_MAX}", group.join(","));
        let page: Page<AccountState> =
            decode(&global.ask(&Ask::read(target, Level::Leader)).await?)?;
        accounts.extend(
            page.data
                .into_iter()
                .map(|account| (account.id.clone(), account)),
        );
    }
    Ok(accounts)
}

/// Returns how many of the first `ids` fit into the URL of one request.
fn group_len(ids: &[&str]) -> usize {
    let mut bytes = 0;
    let fitting = ids.iter().take(GROUP_LEN_MAX).take_while(|id| {
        bytes += id.len() + 1;
        bytes <= GROUP_BYTES_MAX
    });
    fitting.count()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_ids_of_a_group_fit_into_a_page_and_into_a_url() {
        assert_eq!(group_len(&["a"; 2500]), 1000);
        assert_eq!(group_len(&[&*"a".repeat(119); 100]), 50);
    }
}
