//! Reads whole lists from the cluster.

use serde::de::DeserializeOwned;

use super::GROUP_LEN_MAX;
use crate::cli::Global;
use crate::cli::output::{Failure, Result};
use crate::client::{Ask, Client, Level, Page};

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
    let (mut cursor, mut index) = (None, None);
    let limit = GROUP_LEN_MAX.to_string();
    loop {
        let ask = Ask::read(target, Level::Leader)
            .param("limit", Some(&limit))
            .param("cursor", cursor.as_deref());
        let answer = global.ask_of(client, &ask).await?;
        let page: Result<Page<T>, _> = serde_json::from_slice(&answer.body);
        let page = page.map_err(|error| Failure::refused(format!("the list {target}: {error}")))?;
        page.data.into_iter().for_each(&mut visit);
        let index = *index.get_or_insert(page.index);
        cursor = page.next_cursor;
        if cursor.is_none() {
            return Ok(index);
        }
    }
}
