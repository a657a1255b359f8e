//! Ranges of keys.
//!
//! A message of gRPC begins with its length, so a node must know a response before it sends it. It
//! keeps a short one in memory. It only measures a long one, and then reads the same state again in
//! [`Pages`], as fast as the client takes them.

use std::time::Instant;

use bytes::Bytes;
use futures_util::stream::{self, BoxStream};
use futures_util::{StreamExt, TryStreamExt};
use quorate_client::api::schema::size;
use quorate_etcd::range_request::{self, SortTarget};
use quorate_etcd::{KeyValue, RangeRequest, RangeResponse};
use quorate_machine::{
    KeyRange, KeyRow, Refusal, Selection, SortBy, SortOrder, TXN_BYTES_MAX, TXN_KEYS_MAX,
};
use quorate_raft::ReadLevel;
use quorate_storage::state::{View, When};

use super::error::{refusal, too_large};
use super::method::{
    EtcdMethod, READ, ReadMethod, header, key_range, key_value, known, permit, required, unsigned,
};
use crate::access::{Access, Scope};
use crate::app::Shared;
use crate::core::budget::SMALL_BYTES_MAX;
use crate::core::{
    ApiError, ClientRequest, Code, Cost, Purpose, ReadHandle, Result, Share, deadline,
};

/// Maximum size of the rows of a range that is not read in pages, in bytes.
const SHORT_BYTES_MAX: usize = 8 << 20;
/// The same for a range that must be sorted, and is therefore always in memory.
const SORTED_BYTES_MAX: usize = 64 << 20;
/// Maximum size of the rows of any range. Its message is shorter, and gRPC takes none of this length.
const RANGE_BYTES_MAX: usize = 2 << 30;
/// Size of the rows at which a page ends, in bytes.
pub const PAGE_BYTES: usize = 512 << 10;
/// Maximum number of keys that a range reads without a turn.
const LIGHT_KEYS_MAX: u64 = 1000;
/// Size that each key in the response to a transaction counts in addition, in bytes.
const TXN_ROW_BYTES: usize = 32;

/// The remaining budget for all ranges of the past in one transaction.
pub struct Allowance {
    keys: usize,
    bytes: usize,
    /// No range begins after this time. Each one reads the journal, even if it finds no key.
    deadline: Instant,
}

impl Allowance {
    pub fn new(call: &ClientRequest) -> Allowance {
        Allowance {
            keys: TXN_KEYS_MAX,
            bytes: TXN_BYTES_MAX,
            deadline: deadline(call),
        }
    }
}

/// A valid request for a range of keys.
#[derive(Clone, Debug)]
pub struct RangeQuery {
    pub keys: KeyRange,
    pub when: When,
    pub selection: Selection,
    pub has_values: bool,
}

/// The response to a range.
pub struct FoundRange {
    pub message: RangeResponse,
    /// The keys, if they are too many for the message.
    pub pages: Option<Box<Pages>>,
}

impl ReadMethod for RangeRequest {
    type Response = FoundRange;
    const METHOD: EtcdMethod = EtcdMethod::new("/v3/kv/range", READ);

    async fn serve(&self, app: &Shared, call: &ClientRequest) -> Result<FoundRange> {
        let range = RangeQuery::new(self)?;
        call.check_access(Scope::Keys, Access::Read, range.keys.start())?;
        let level = if self.serializable {
            ReadLevel::Follower
        } else {
            ReadLevel::Leader
        };
        let permit = permit(app, call, level).await?;
        let reader = permit.reader();
        // A short range, such as the queue of a lock, must not wait behind long ones.
        if let Some(message) = range.read_light(app, reader).await? {
            return Ok(FoundRange {
                message,
                pages: None,
            });
        }
        let (app, later) = (app.clone(), reader.detached());
        let scan = move |view: &View, share: &mut Share| range.scan(&app, view, share, later);
        Box::pin(reader.collect(scan)).await
    }
}

fn row_bytes(row: &KeyRow) -> usize {
    size_of::<KeyRow>() + row.key.len() + row.value.len()
}

/// Returns the memory for rows of this size together with their encoding, which JSON makes longer.
fn with_encoding(rows_bytes: usize) -> usize {
    (rows_bytes * 5 / 2).next_multiple_of(SMALL_BYTES_MAX)
}

impl RangeQuery {
    pub fn new(request: &RangeRequest) -> Result<RangeQuery> {
        let between = |min, max| min..=if max == 0 { i64::MAX } else { max };
        Ok(RangeQuery {
            keys: key_range(required(&request.key)?, &request.range_end),
            when: match unsigned(request.revision) {
                0 => When::Now,
                revision => When::Revision(revision),
            },
            selection: Selection {
                created: between(request.min_create_revision, request.max_create_revision),
                modified: between(request.min_mod_revision, request.max_mod_revision),
                order: match known(request.sort_order, "sort_order")? {
                    range_request::SortOrder::None => SortOrder::Unspecified,
                    range_request::SortOrder::Ascend => SortOrder::Ascending,
                    range_request::SortOrder::Descend => SortOrder::Descending,
                },
                by: match known(request.sort_target, "sort_target")? {
                    SortTarget::Key => SortBy::Key,
                    SortTarget::Version => SortBy::Version,
                    SortTarget::Create => SortBy::Created,
                    SortTarget::Mod => SortBy::Modified,
                    SortTarget::Value => SortBy::Value,
                },
                limit: match unsigned(request.limit) {
                    _ if request.count_only => 0,
                    0 => u64::MAX,
                    limit => limit,
                },
            },
            has_values: !request.keys_only,
        })
    }

    fn needs_values(&self) -> bool {
        self.selection.limit > 0 && (self.has_values || self.selection.by == SortBy::Value)
    }

    /// Returns what the response may need of the next key, if `kept` keys before it were kept.
    fn keep(&self, kept: usize, mut row: KeyRow) -> Option<KeyRow> {
        if !self.selection.admits(kept, row.revisions) {
            return None;
        }
        if !self.needs_values() {
            row.value = Bytes::new();
        }
        Some(row)
    }

    /// Returns whether a later key can be kept, after `kept` keys of which `last` is the last one.
    fn wants_more(&self, kept: usize, last: &KeyRow) -> bool {
        self.selection.admits(kept, last.revisions)
    }

    /// Returns the response with the kept `rows`, without a header. The range has `count` keys.
    fn message(&self, mut rows: Vec<KeyRow>, count: u64) -> RangeResponse {
        let more = self.selection.finish(&mut rows);
        if !self.has_values {
            for row in &mut rows {
                row.value = Bytes::new();
            }
        }
        RangeResponse {
            header: None,
            kvs: rows.into_iter().map(key_value).collect(),
            more,
            count: count.cast_signed(),
        }
    }

    /// Reads the range, unless that is so much work that it needs a turn.
    async fn read_light(
        &self,
        app: &Shared,
        reader: &ReadHandle<'_>,
    ) -> Result<Option<RangeResponse>> {
        if self.when != When::Now {
            return Ok(None);
        }
        let Some(key) = self.keys.single() else {
            let (app, range) = (app.clone(), self.clone());
            return reader
                .read(Cost::Short, move |view| range.scan_light(&app, view))
                .await;
        };
        let (row, revision) = reader.point(|view| view.kv_with_revision(key))?;
        let count = u64::from(row.is_some());
        let rows = Vec::from_iter(row.and_then(|row| self.keep(0, row)));
        let is_light = rows.iter().all(|row| row.value.len() <= SMALL_BYTES_MAX);
        Ok(is_light.then(|| RangeResponse {
            header: header(app, revision),
            ..self.message(rows, count)
        }))
    }

    fn scan_light(&self, app: &Shared, view: &View) -> Result<Option<RangeResponse>> {
        let (mut rows, mut seen, mut bytes, mut is_light) = (Vec::new(), 0, 0, true);
        let each = &mut |row: KeyRow| {
            seen += 1;
            bytes += row.key.len() + row.value.len();
            is_light = seen <= LIGHT_KEYS_MAX && bytes <= SMALL_BYTES_MAX;
            rows.extend(self.keep(rows.len(), row));
            let wants_more = |last| self.wants_more(rows.len(), last);
            is_light && self.selection.limit > 0 && rows.last().is_none_or(wants_more)
        };
        let scanned = view.kv_scan_counted(&self.keys, When::Now, LIGHT_KEYS_MAX, each)?;
        let counted = scanned.map_err(refusal)?.value;
        Ok(match counted.count {
            Some(count) if is_light => Some(RangeResponse {
                header: header(app, counted.revision),
                ..self.message(rows, count)
            }),
            _ => None,
        })
    }

    /// Reads the range, and counts its rows and their encoding in `share`. If they are too many, the
    /// scan continues without them, to find the length of the response or the memory to wait for.
    /// The reader `later` then gets them page by page.
    fn scan(
        self,
        app: &Shared,
        view: &View,
        share: &mut Share,
        later: ReadHandle<'static>,
    ) -> Result<FoundRange> {
        let Selection {
            by, order, limit, ..
        } = self.selection;
        let is_in_key_order = by == SortBy::Key && order != SortOrder::Descending;
        let (held_max, bytes_max, what) = if is_in_key_order {
            (SHORT_BYTES_MAX, RANGE_BYTES_MAX, "a range")
        } else {
            (SORTED_BYTES_MAX, SORTED_BYTES_MAX, "a sorted range")
        };
        let mut rows = Some(Vec::new());
        let (mut kept, mut bytes, mut encoded_len) = (0, 0, 0);
        let scanned = view.kv_scan_counted(&self.keys, self.when, u64::MAX, &mut |row| {
            let Some(row) = self.keep(kept, row) else {
                return limit > 0;
            };
            kept += 1;
            bytes += row_bytes(&row);
            // The key after the limit only shows that there are more.
            if kept as u64 <= limit {
                encoded_len += key_value(row.clone()).len_in_range();
            }
            let wants_more = self.wants_more(kept, &row);
            match &mut rows {
                Some(rows)
                    if bytes <= held_max && share.cover(with_encoding(bytes), Purpose::Read) =>
                {
                    rows.push(row)
                }
                _ => rows = None,
            }
            wants_more && bytes <= bytes_max
        })?;
        let counted = scanned.map_err(refusal)?;
        if bytes > bytes_max {
            return Err(too_large(&format!("{what} can return {}", size(bytes_max))));
        }
        let is_long = bytes > held_max;
        if rows.is_none() && !is_long {
            share.give_up(with_encoding(bytes));
            return Err(share.budget().exhausted().into());
        }
        let count = counted.value.count.expect("the steps have no limit");
        let message = RangeResponse {
            header: header(app, counted.value.revision),
            more: kept as u64 > limit,
            ..self.message(rows.unwrap_or_default(), count)
        };
        let when = match self.when {
            // Unlike a revision, a log index outlasts a compaction by another client.
            When::Now => When::Index(counted.index),
            past => past,
        };
        let pages = is_long.then(|| {
            Box::new(Pages {
                reader: later,
                rest: RangeQuery { when, ..self },
                encoded_len,
            })
        });
        Ok(FoundRange { message, pages })
    }

    /// Reads a range of the past for a transaction. The inner error tells that this node does not have the revision.
    pub fn recall(
        &self,
        view: &View,
        left: &mut Allowance,
    ) -> Result<Result<RangeResponse, Refusal>> {
        if Instant::now() > left.deadline {
            let detail = "the ranges of the past need more time than the timeout of the request";
            return Err(ApiError::new(Code::Overloaded, detail));
        }
        let (mut rows, mut count, mut held) = (Vec::new(), 0, 0);
        let cost = |key: &[u8], value: &[u8]| TXN_ROW_BYTES + key.len() + value.len();
        // With a limit, only some of the rows are returned. An order can need values that are not returned.
        let held_max = if self.selection.limit == u64::MAX && self.selection.by != SortBy::Value {
            left.bytes
        } else {
            SORTED_BYTES_MAX
        };
        let scanned = view.scan_keys(&self.keys, self.when, &mut |row| {
            count += 1;
            if let Some(row) = self.keep(rows.len(), row) {
                held += cost(&row.key, &row.value);
                rows.push(row);
            }
            count <= left.keys && held <= held_max
        })?;
        if let Err(refusal) = scanned {
            return Ok(Err(refusal));
        }
        let message = self.message(rows, count as u64);
        let returned = message
            .kvs
            .iter()
            .map(|row| cost(&row.key, &row.value))
            .sum::<usize>();
        if count > left.keys || held > held_max || returned > left.bytes {
            let max = size(TXN_BYTES_MAX);
            return Err(too_large(&format!(
                "a transaction can concern {TXN_KEYS_MAX} keys and return {max}"
            )));
        }
        left.keys -= count;
        left.bytes -= returned;
        Ok(Ok(message))
    }
}

/// The keys of a long range that are not sent yet.
pub struct Pages {
    reader: ReadHandle<'static>,
    rest: RangeQuery,
    /// Their length in a [`RangeResponse`].
    pub encoded_len: usize,
}

impl Pages {
    /// Returns the pages, none of which is empty. They fail if their state is compacted meanwhile.
    pub fn encode(
        self: Box<Self>,
        encode: impl FnMut(Vec<KeyValue>) -> Bytes + Send + 'static,
    ) -> BoxStream<'static, Result<Bytes, axum::Error>> {
        let pages = stream::try_unfold(self, |mut pages| async move {
            if pages.encoded_len == 0 {
                return Ok(None);
            }
            let reader = pages.reader.clone();
            match reader
                .read(Cost::Long, move |view| Ok((pages.next(view), pages)))
                .await
            {
                Ok((Some(page), pages)) => Ok(Some((page, pages))),
                _ => Err(axum::Error::new(
                    "this node no longer has the state of the range",
                )),
            }
        });
        pages.map_ok(encode).boxed()
    }

    /// Reads the next page. Returns `None` unless its keys fit the length that was announced.
    fn next(&mut self, view: &View) -> Option<Vec<KeyValue>> {
        let (mut page, mut bytes, mut len) = (Vec::new(), 0, 0);
        let scanned = view.scan_keys(&self.rest.keys, self.rest.when, &mut |row| {
            if let Some(row) = self.rest.keep(0, row) {
                bytes += row_bytes(&row);
                let row = key_value(row);
                len += row.len_in_range();
                page.push(row);
            }
            bytes < PAGE_BYTES && len < self.encoded_len
        });
        scanned.ok()?.ok()?;
        self.rest.keys.from = KeyRange::key(&page.last()?.key).to;
        self.encoded_len = self.encoded_len.checked_sub(len)?;
        Some(page)
    }
}
