//! Reads a store in pages of a bounded size.
//!
//! A range can limit only the number of its keys, so each limit follows from the previous page.

use bytes::Bytes;

use super::calls::EtcdClient;
use super::error::{CallError, CallErrorKind};
use crate::{KeyValue, RangeRequest};

/// As the start of a range, the first possible key. As its end, no end.
pub const UNBOUNDED: Bytes = Bytes::from_static(b"\0");
/// Intended size of a page, in bytes.
const PAGE_BYTES: usize = 8 << 20;
/// Limit of the first page, which is small enough for any values.
const LIMIT_FIRST: usize = 16;
/// etcd counts all later keys for each page, so small pages are slow. But it also builds the whole
/// response if large values follow small ones.
const LIMIT_MAX: usize = 2048;

/// Consecutive keys at one revision.
#[derive(Debug)]
pub struct KeyPage {
    /// The keys, in ascending order.
    pub rows: Vec<KeyValue>,
    /// The start of the next page, if the range has more keys.
    pub next: Option<Bytes>,
    /// The number of keys in the range, including those after this page.
    pub count: u64,
    /// The revision of the store.
    pub revision: i64,
}

/// Reads pages. Each one shows the present, so no compaction can interrupt a long series.
pub struct Pager<'a> {
    client: &'a EtcdClient,
    limit: usize,
}

impl<'a> Pager<'a> {
    /// Begins with a small page.
    pub fn new(client: &'a EtcdClient) -> Pager<'a> {
        let limit = LIMIT_FIRST;
        Pager { client, limit }
    }

    /// Reads the first keys from `start` on that are before `end`.
    pub async fn read(&mut self, start: Bytes, end: Bytes) -> Result<KeyPage, CallError> {
        let response = loop {
            let request = RangeRequest {
                key: start.clone(),
                range_end: end.clone(),
                limit: self.limit as i64,
                ..RangeRequest::default()
            };
            match self.client.range(request).await {
                Err(error) if error.kind == CallErrorKind::MessageTooLarge && self.limit > 1 => {
                    self.limit = (self.limit / 2).min(LIMIT_FIRST);
                }
                response => break response?,
            }
        };
        let rows = response.kvs;
        let bytes = rows.iter().map(|row| row.key.len() + row.value.len()).sum();
        if let Some(fitting) = (rows.len() * PAGE_BYTES).checked_div(bytes) {
            self.limit = fitting.clamp(1, LIMIT_MAX.min(self.limit * 2));
        }
        let next = match rows.last() {
            Some(last) if response.more => Some([&last.key[..], b"\0"].concat().into()),
            _ => None,
        };
        Ok(KeyPage {
            rows,
            next,
            count: response.count.unsigned_abs(),
            revision: response.header.unwrap_or_default().revision,
        })
    }
}
