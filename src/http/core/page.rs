//! Pagination, which is the same for all lists. A request has the parameters `limit` and `cursor`. A response has the body `{data,
//! has_more, next_cursor, index}`.
//!
//! A cursor is opaque to clients. The cursor for the next page contains the position where the current page ended, and a hash of
//! the list's name and filters. If a client sends a cursor with another list or with other filters, the node detects this and
//! refuses the request. In a restored cluster, a cursor begins with the epoch, as every position does.

use axum::http::{HeaderValue, Uri, header};
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use quorate_client::api::answer::Page;
use quorate_machine::position::Epoch;
use serde::Serialize;

use crate::core::error::{Code, Place};
use crate::core::positions::Positions;
use crate::core::read_terms::READ_PARAMS;
use crate::core::request::{ClientRequest, Params};
use crate::core::response::{Response, Result};

/// Maximum number of rows in a page if the request does not set `limit`.
pub const LIMIT_DEFAULT: usize = 100;
/// Maximum value of the parameter `limit`.
pub const LIMIT_MAX: usize = 1000;

/// Returns the names of all parameters of a list: the given `filters`, and the parameters that every list has.
pub fn list_params(filters: &[&'static str]) -> Vec<&'static str> {
    [&["limit", "cursor"], READ_PARAMS, filters].concat()
}

impl Response {
    /// Creates the response to the request `call`. If there is a next page, the `Link` header contains its URL.
    pub fn page<T: Serialize>(call: &ClientRequest, page: &Page<T>) -> Response {
        Response::json(page).link_next(call, page)
    }

    /// Adds the `Link` header with the URL of the page after `page`, if there is one.
    pub fn link_next<T>(self, call: &ClientRequest, page: &Page<T>) -> Response {
        match &page.next_cursor {
            Some(cursor) => self.header(header::LINK, next_link(&call.uri, cursor)),
            None => self,
        }
    }
}

/// Characters that must be percent-encoded in a URL in the `Link` header. A header cannot contain control characters, and `<`,
/// `>` and quotes have a meaning of their own in this header.
const LINK_ESCAPED: &AsciiSet = &CONTROLS.add(b' ').add(b'<').add(b'>').add(b'"');

/// Returns the value of the `Link` header: the URL of the request with the new `cursor`. The URL is percent-encoded, because the
/// query that the client sent may contain non-ASCII characters.
fn next_link(uri: &Uri, cursor: &str) -> HeaderValue {
    let others = uri.query().unwrap_or_default().split('&');
    let mut query: Vec<String> = others
        .filter(|pair| !pair.is_empty() && pair.split('=').next() != Some("cursor"))
        .map(str::to_owned)
        .collect();
    query.push(format!("cursor={cursor}"));
    let target = format!("{}?{}", uri.path(), query.join("&"));
    let target = utf8_percent_encode(&target, LINK_ESCAPED);
    HeaderValue::from_str(&format!("<{target}>; rel=\"next\""))
        .expect("all that is not visible ASCII is encoded")
}

/// The part of a list that a client requests.
#[derive(Debug)]
pub struct Range<P = String> {
    /// Maximum number of rows in the page.
    pub limit: usize,
    /// Position where the previous page ended. `None` for the first page.
    pub after: Option<P>,
    list: u64,
    epoch: Epoch,
}

impl<P: AsRef<[u8]>> Range<P> {
    /// Creates a page of all `rows`. The next page begins after the position `next`. If `next` is `None`, this is the last page.
    pub fn page_to<T>(&self, index: u64, rows: Vec<T>, next: Option<P>) -> Page<T> {
        Page {
            data: rows,
            has_more: next.is_some(),
            next_cursor: next
                .map(|end| format!("{}{}", self.epoch, encode(self.list, end.as_ref()))),
            index,
            since: None,
        }
    }
}

impl Range<Vec<u8>> {
    /// Does the same as [`Range::read`] for a list whose positions are any bytes.
    pub fn read_bytes(
        positions: Positions,
        params: &mut Params<'_>,
        name: &str,
        filters: &[&str],
    ) -> Result<Range<Vec<u8>>> {
        let wanted = format!("a number from 1 to {LIMIT_MAX}");
        let list = fingerprint([name].iter().chain(filters).map(|text| text.as_bytes()));
        Ok(Range {
            limit: params
                .digits("limit", 1..=LIMIT_MAX, &wanted)
                .unwrap_or(LIMIT_DEFAULT),
            after: cursor(positions, params, list)?,
            list,
            epoch: positions.epoch,
        })
    }
}

impl Range {
    /// Reads the parameters `limit` and `cursor` of a request for the list `name` with the given `filters`.
    ///
    /// # Errors
    /// If the cursor is of another history. Invalid parameters are recorded in `params`.
    pub fn read(
        positions: Positions,
        params: &mut Params<'_>,
        name: &str,
        filters: &[&str],
    ) -> Result<Range> {
        let Range {
            limit,
            after,
            list,
            epoch,
        } = Range::read_bytes(positions, params, name, filters)?;
        let after = after
            .map(String::from_utf8)
            .transpose()
            .unwrap_or_else(|_| {
                Range::bad_cursor(params);
                None
            });
        Ok(Range {
            limit,
            after,
            list,
            epoch,
        })
    }

    /// Creates a page of `rows`. The caller must try to read one row more than [`Range::limit`], because this extra row shows
    /// that the list continues. `end` returns the position of a row, for the cursor.
    pub fn page<R, T>(
        &self,
        index: u64,
        mut rows: Vec<R>,
        end: impl Fn(&R) -> String,
        show: impl Fn(R) -> T,
    ) -> Page<T> {
        let has_more = rows.len() > self.limit;
        rows.truncate(self.limit);
        let next = rows.last().filter(|_| has_more).map(end);
        self.page_to(index, rows.into_iter().map(show).collect(), next)
    }

    /// Records an error for a cursor that belongs to this list but does not contain a valid position.
    pub fn bad_cursor(params: &mut Params<'_>) {
        let place = Place::parameter("cursor");
        params
            .problems
            .add(place, Code::InvalidCursor, "the cursor is damaged");
    }
}

fn cursor(positions: Positions, params: &mut Params<'_>, list: u64) -> Result<Option<Vec<u8>>> {
    let Some(text) = params.get("cursor") else {
        return Ok(None);
    };
    let (epoch, text) = Epoch::split(&text);
    match decode(list, text) {
        Ok(after) => {
            positions.check(epoch, "the cursor", "Begin again with the first page")?;
            Ok(Some(after))
        }
        Err(detail) => {
            let place = Place::parameter("cursor");
            params.problems.add(place, Code::InvalidCursor, detail);
            Ok(None)
        }
    }
}

/// Version of the binary format of cursors. A cursor consists of this version, the hash of the list, a checksum and the position.
/// The checksum covers the hash and the position.
const VERSION: u8 = 1;

fn encode(list: u64, end: &[u8]) -> String {
    let list_text = list.to_string();
    let mut bytes = vec![VERSION];
    bytes.extend_from_slice(&list.to_le_bytes());
    bytes.extend_from_slice(&fingerprint([list_text.as_bytes(), end]).to_le_bytes()[..4]);
    bytes.extend_from_slice(end);
    hex::encode(bytes)
}

fn decode(list: u64, text: &str) -> Result<Vec<u8>, &'static str> {
    const DAMAGED: &str = "the cursor is not valid";
    let bytes = hex::decode(text).map_err(|_| DAMAGED)?;
    let (head, end) = bytes.split_at_checked(13).ok_or(DAMAGED)?;
    if head[0] != VERSION {
        return Err(DAMAGED);
    }
    if head[1..9] != list.to_le_bytes() {
        return Err("this cursor belongs to another list or other filters");
    }
    if encode(list, end) != text {
        return Err(DAMAGED);
    }
    Ok(end.to_vec())
}

/// Returns the FNV-1a hash of `texts`. The hash detects accidental errors, but does not protect against forged cursors.
fn fingerprint<'a>(texts: impl IntoIterator<Item = &'a [u8]>) -> u64 {
    let step = |hash: u64, byte: u8| (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
    texts.into_iter().fold(0xcbf2_9ce4_8422_2325, |hash, text| {
        // A byte that never occurs in UTF-8 follows each text. The texts "ab","c" and "a","bc" therefore have different hashes.
        text.iter().copied().chain([0xff]).fold(hash, step)
    })
}

#[cfg(test)]
mod tests;
