//! Reads whole lists from the cluster, and many objects by their ids.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use quorate_client::{Ask, Client, Level, Page};
use serde::de::DeserializeOwned;

use crate::cli::Global;
use crate::cli::output::{Failure, Progress, Result};

/// Maximum number of concurrent reads.
pub const AT_ONCE: usize = 32;
/// Maximum number of accounts that are read in one request. A page of a list cannot have more rows.
pub const GROUP_LEN_MAX: usize = 1000;

/// Reads all rows of the list at `target`. Returns them with the log index of the first page. Later pages can be newer.
pub async fn list<T: DeserializeOwned>(
    global: &Global,
    client: &Client,
    target: &str,
) -> Result<(Vec<T>, u64)> {
    let mut rows = Vec::new();
    let index = each(global, client, target, |row| rows.push(row)).await?;
    Ok((rows, index))
}

/// Like [`list`], but passes each row to `visit`, so that only one page is in memory.
pub async fn each<T: DeserializeOwned>(
    global: &Global,
    client: &Client,
    target: &str,
    mut visit: impl FnMut(T),
) -> Result<u64> {
    let (mut pages, mut index) = (Pages::of(target), None);
    while let Some(page) = pages.next(global, client).await? {
        page.data.into_iter().for_each(&mut visit);
        index.get_or_insert(page.index);
    }
    Ok(index.unwrap_or_default())
}

/// The pages of a list.
pub struct Pages<'t> {
    target: &'t str,
    cursor: Option<String>,
    is_done: bool,
}

impl Pages<'_> {
    pub fn of(target: &str) -> Pages<'_> {
        Pages {
            target,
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
        let target = self.target;
        let ask = Ask::read(target, Level::Leader)
            .param("limit", Some(&GROUP_LEN_MAX.to_string()))
            .param("cursor", self.cursor.as_deref());
        let answer = global.ask_of(client, &ask).await?;
        let page: Result<Page<T>, _> = serde_json::from_slice(&answer.body);
        let page = page.map_err(|error| Failure::refused(format!("the list {target}: {error}")))?;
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
    client: &Client,
    kind: &'static str,
    ids: impl Iterator<Item = &'a str>,
) -> Result<BTreeMap<String, T>> {
    let ids: BTreeSet<&str> = ids.collect();
    let read = |id: &'a str| async move {
        let ask = Ask::read(format!("/v1/{kind}/{id}"), Level::Leader);
        global.explain(&client.endpoints()[0], &ask);
        match client.ask(&ask).await {
            Ok(answer) => {
                let value = serde_json::from_slice(&answer.body);
                let wrong = |error| Failure::refused(format!("the answer on {id}: {error}"));
                Ok(Some((id.to_owned(), value.map_err(wrong)?)))
            }
            Err(error)
                if error
                    .code()
                    .is_some_and(|code| code.ends_with("_not_found")) =>
            {
                Ok(None)
            }
            Err(error) => Err(Failure::of(error, client)),
        }
    };
    let (mut progress, mut done) = (Progress::new(kind, ids.len() as u64), 0);
    stream::iter(ids)
        .map(read)
        .buffer_unordered(AT_ONCE)
        .inspect(|_| {
            done += 1;
            progress.at(done);
        })
        .try_filter_map(|found| async move { Ok(found) })
        .try_collect()
        .await
}
