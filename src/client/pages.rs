//! Reads a list of any length, with one page in memory.

use std::collections::VecDeque;

use futures_util::{Stream, stream};
use serde::de::DeserializeOwned;

use super::Client;
use super::answer::{Error, SearchPage};
use super::request::Ask;

/// Maximum number of rows in a page of the API.
const PAGE_LEN_MAX: usize = 1000;

/// The rows of a list. A page is requested only when its first row is needed.
#[derive(Debug)]
#[must_use = "no request is sent until a row is read"]
pub struct Rows<T> {
    client: Client,
    ask: Ask,
    unread: VecDeque<T>,
    cursor: Option<String>,
    has_more: bool,
    /// The number of rows that the caller still wants.
    left: usize,
    complete_from: Option<String>,
}

impl Client {
    /// Returns the rows of any list of the API. `ask` must have neither `limit` nor `cursor`.
    pub fn rows<T>(&self, ask: Ask) -> Rows<T> {
        Rows {
            client: self.clone(),
            ask,
            unread: VecDeque::new(),
            cursor: None,
            has_more: true,
            left: usize::MAX,
            complete_from: None,
        }
    }
}

impl<T: DeserializeOwned> Rows<T> {
    /// Ends the list after `count` more rows, and requests no more than these.
    pub fn limit(mut self, count: usize) -> Rows<T> {
        self.left = count;
        self
    }

    /// Returns the next row, or `None` after the last one.
    ///
    /// # Errors
    /// See [`Error`]. The next call requests the same page again.
    pub async fn next(&mut self) -> Result<Option<T>, Error> {
        if self.left == 0 {
            return Ok(None);
        }
        // A page can be empty although more follow.
        while self.unread.is_empty() && self.has_more {
            let limit = self.left.min(PAGE_LEN_MAX).to_string();
            let ask = self.ask.clone().param("limit", Some(&limit));
            let ask = ask.param("cursor", self.cursor.as_deref());
            let found: SearchPage<T> = self.client.read(&ask).await?.value;
            self.unread = found.page.data.into();
            self.cursor = found.page.next_cursor;
            self.has_more = self.cursor.is_some();
            self.complete_from = self.complete_from.take().max(found.complete_from);
        }
        self.left -= 1;
        Ok(self.unread.pop_front())
    }

    /// Reads all remaining rows.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn collect(mut self) -> Result<Vec<T>, Error> {
        let mut rows = Vec::new();
        while let Some(row) = self.next().await? {
            rows.push(row);
        }
        Ok(rows)
    }

    /// Converts the rows to a stream, which ends after its first error.
    pub fn into_stream(self) -> impl Stream<Item = Result<T, Error>> {
        stream::try_unfold(self, |mut rows| async move {
            Ok(rows.next().await?.map(|row| (row, rows)))
        })
    }

    /// Returns the time of an upgrade (RFC 3339), if the pages so far can lack older transfers.
    pub fn complete_from(&self) -> Option<&str> {
        self.complete_from.as_deref()
    }
}
