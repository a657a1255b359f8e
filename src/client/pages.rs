//! Reads a list of any length, with one page in memory.

use std::collections::VecDeque;

use futures_util::{Stream, stream};
use serde::de::DeserializeOwned;

use super::Client;
use super::answer::{Error, Page, Read, SearchPage};
use super::request::Ask;

/// Maximum number of rows in a page of the API.
const PAGE_LEN_MAX: usize = 1000;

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
            let range = Range {
                limit: u32::try_from(self.left.min(PAGE_LEN_MAX)).ok(),
                cursor: self.cursor.clone(),
            };
            let page = self.page(&range).await?.value;
            self.unread = page.data.into();
            self.cursor = page.next_cursor;
            self.has_more = self.cursor.is_some();
        }
        self.left -= 1;
        Ok(self.unread.pop_front())
    }

    /// Reads one page of the list, with its log index and the cursor of the next page. This does
    /// not change the row that [`Rows::next`] returns.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn page(&mut self, range: &Range) -> Result<Read<Page<T>>, Error> {
        let response = self.client.ask(&range.of(self.ask.clone())).await?;
        let found: SearchPage<T> = response.decode().map_err(Error::Protocol)?;
        self.complete_from = self.complete_from.take().max(found.complete_from);
        Ok(response.read_as(found.page))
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

    /// Returns the time (RFC 3339) before which the pages so far can lack transfers, if there is one.
    pub fn complete_from(&self) -> Option<&str> {
        self.complete_from.as_deref()
    }
}
