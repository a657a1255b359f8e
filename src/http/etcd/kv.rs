//! Ranges, writes and transactions of etcd. Every write becomes a transaction of the state machine.

use std::time::Instant;

use bytes::Bytes;
use quorate_client::api::schema::size;
use quorate_machine::{
    Attach, Compare, Done, KeyCommand, KeyRange, KvRow, OPS_MAX, Op, Rejection, Relation,
    Selection, SortBy, SortOrder, TXN_BYTES_MAX, TXN_KEYS_MAX, Target, since,
};
use quorate_storage::state::{View, When};

use super::message::{
    INVALID, Message, answer, body, catch_up, error, execute, header, object, refusal, too_large,
};
use super::response::{Content, KvResponse, OpResponse, json_len_max};
use crate::access::{Access, Scope};
use crate::app::{Shared, blocking};
use crate::core::budget::SMALL_BYTES_MAX;
use crate::core::{ApiError, ClientRequest, Code, Purpose, Result, Share, deadline};
use crate::kv::txn::is_large;

/// Maximum size of the keys and values that a range holds in memory, in bytes.
const RANGE_BYTES_MAX: usize = 64 << 20;
/// Maximum number of keys that a range reads without a turn.
const LIGHT_KEYS_MAX: usize = 1000;
/// Size that each key in the answer to a transaction counts in addition, in bytes.
const TXN_ROW_BYTES: usize = 32;

/// What the ranges of the past in one transaction may still read together.
struct Allowance {
    keys: usize,
    bytes: usize,
    /// No range begins after this time. Each one reads the journal, even if it finds no key.
    deadline: Instant,
}

impl Allowance {
    fn new(call: &ClientRequest) -> Allowance {
        Allowance {
            keys: TXN_KEYS_MAX,
            bytes: TXN_BYTES_MAX,
            deadline: deadline(call),
        }
    }
}

/// A request for a range of keys.
#[derive(Clone, Debug)]
struct Range {
    keys: KeyRange,
    when: When,
    selection: Selection,
    has_values: bool,
}

impl Range {
    fn read(message: Message<'_>) -> Result<Range> {
        let between = |min, max| {
            let max = Some(message.number(max)?).filter(|max| *max != 0);
            Ok::<_, ApiError>(message.number(min)?..=max.unwrap_or(i64::MAX))
        };
        let limit = match (message.flag("count_only")?, message.number("limit")?) {
            (true, _) => 0,
            (false, ..=0) => u64::MAX,
            (false, limit) => limit.cast_unsigned(),
        };
        let orders = [
            SortOrder::Unspecified,
            SortOrder::Ascending,
            SortOrder::Descending,
        ];
        let properties = [
            SortBy::Key,
            SortBy::Version,
            SortBy::Created,
            SortBy::Modified,
            SortBy::Value,
        ];
        let revision = u64::try_from(message.number("revision")?).ok();
        Ok(Range {
            keys: message.keys()?,
            when: revision
                .filter(|at| *at > 0)
                .map_or(When::Now, When::Revision),
            selection: Selection {
                created: between("min_create_revision", "max_create_revision")?,
                modified: between("min_mod_revision", "max_mod_revision")?,
                order: orders[message.choice("sort_order", &["NONE", "ASCEND", "DESCEND"])?],
                by: properties[message
                    .choice("sort_target", &["KEY", "VERSION", "CREATE", "MOD", "VALUE"])?],
                limit,
            },
            has_values: !message.flag("keys_only")?,
        })
    }

    fn needs_values(&self) -> bool {
        self.selection.limit > 0 && (self.has_values || self.selection.by == SortBy::Value)
    }

    /// Returns what the answer may need of the next key, if `kept` keys before it were kept.
    fn keep(&self, kept: usize, mut row: KvRow) -> Option<KvRow> {
        if !self.selection.admits(kept, row.revisions) {
            return None;
        }
        if !self.needs_values() {
            row.value = Bytes::new();
        }
        Some(row)
    }

    /// Returns the answer with the kept `rows`. The range has `count` keys.
    fn message(&self, mut rows: Vec<KvRow>, count: usize) -> Content {
        let more = self.selection.finish(&mut rows);
        if !self.has_values {
            for row in &mut rows {
                row.value = Bytes::new();
            }
        }
        Content::Range {
            kvs: rows,
            more,
            count,
        }
    }

    /// Reads a range of the present. Returns the revision and the answer, or `None` if the range is so long that it needs a turn.
    fn scan_light(&self, view: &View) -> Result<Option<(u64, Content)>> {
        let (mut rows, mut count, mut bytes, mut is_light) = (Vec::new(), 0, 0, true);
        let scanned = view.kv_scan(&self.keys, When::Now, &mut |row| {
            count += 1;
            bytes += row.key.len() + row.value.len();
            is_light = count <= LIGHT_KEYS_MAX && bytes <= SMALL_BYTES_MAX;
            rows.extend(self.keep(rows.len(), row));
            is_light
        })?;
        let revision = scanned.map_err(refusal)?.value.unwrap_or(1);
        Ok(is_light.then(|| (revision, self.message(rows, count))))
    }

    /// Reads the range, and counts its rows and their JSON in `share`. Returns the present revision and the answer. If the memory runs
    /// out, the scan continues without rows, to find the size that the request must wait for.
    fn scan(&self, view: &View, share: &mut Share) -> Result<(u64, Content)> {
        let mut rows = Some(Vec::new());
        let (mut count, mut kept, mut rows_bytes, mut json_bytes) = (0, 0, 0, 0);
        let scanned = view.kv_scan(&self.keys, self.when, &mut |row| {
            count += 1;
            let Some(row) = self.keep(kept, row) else {
                return true;
            };
            kept += 1;
            rows_bytes += size_of::<KvRow>() + row.key.len() + row.value.len();
            json_bytes += json_len_max(&row);
            let needed = (rows_bytes + json_bytes).next_multiple_of(SMALL_BYTES_MAX);
            match &mut rows {
                Some(rows) if share.cover(needed, Purpose::Read) => rows.push(row),
                _ => rows = None,
            }
            rows_bytes <= RANGE_BYTES_MAX
        })?;
        let revision = scanned.map_err(refusal)?.value.unwrap_or(1);
        if rows_bytes > RANGE_BYTES_MAX {
            let max = size(RANGE_BYTES_MAX);
            return Err(too_large(&format!("a range can return {max}")));
        }
        let Some(rows) = rows else {
            share.give_up((rows_bytes + json_bytes).next_multiple_of(SMALL_BYTES_MAX));
            return Err(share.budget().exhausted().into());
        };
        Ok((revision, self.message(rows, count)))
    }

    /// Reads a range of the past for a transaction. The inner error tells that this node does not have the revision.
    fn recall(&self, view: &View, left: &mut Allowance) -> Result<Result<Content, Rejection>> {
        if Instant::now() > left.deadline {
            let detail = "the ranges of the past need more time than the timeout of the request";
            return Err(ApiError::new(Code::Overloaded, detail));
        }
        let (mut rows, mut count, mut held) = (Vec::new(), 0, 0);
        let cost = |row: &KvRow| TXN_ROW_BYTES + row.key.len() + row.value.len();
        // With a limit, only some of the rows are returned. An order can need values that are not returned.
        let held_max = if self.selection.limit == u64::MAX && self.selection.by != SortBy::Value {
            left.bytes
        } else {
            RANGE_BYTES_MAX
        };
        let scanned = view.kv_scan(&self.keys, self.when, &mut |row| {
            count += 1;
            if let Some(row) = self.keep(rows.len(), row) {
                held += cost(&row);
                rows.push(row);
            }
            count <= left.keys && held <= held_max
        })?;
        if let Err(rejection) = scanned {
            return Ok(Err(rejection));
        }
        let content = self.message(rows, count);
        let returned = content.rows().iter().map(cost).sum::<usize>();
        if count > left.keys || held > held_max || returned > left.bytes {
            let max = size(TXN_BYTES_MAX);
            return Err(too_large(&format!(
                "a transaction can concern {TXN_KEYS_MAX} keys and return {max}"
            )));
        }
        left.keys -= count;
        left.bytes -= returned;
        Ok(Ok(content))
    }
}

pub async fn range(app: &Shared, call: &ClientRequest) -> Result {
    let (range, accepts_stale) = {
        let body = body(call)?;
        (
            Range::read(Message(&body))?,
            Message(&body).flag("serializable")?,
        )
    };
    call.check_access(Scope::Keys, Access::Read, range.keys.start())?;
    catch_up(app, call, accepts_stale).await?;
    let (revision, content) = read_range(app, call, range).await?;
    let header = header(app, revision);
    Ok(KvResponse { header, content }.into_response())
}

/// Reads `range` from the state of this node. Returns the present revision and the answer.
async fn read_range(app: &Shared, call: &ClientRequest, range: Range) -> Result<(u64, Content)> {
    // A short range, such as the queue of a lock, must not wait behind long ones.
    if matches!(range.when, When::Now) {
        let (view, range) = (app.raft.view(), range.clone());
        if let Some(found) = blocking(move || Ok(range.scan_light(&view))).await?? {
            return Ok(found);
        }
    }
    app.take_turn(call).await?;
    let (view, mut share) = (app.raft.view(), app.answer_share(call));
    let (found, share) = blocking(move || Ok((range.scan(&view, &mut share), share))).await?;
    call.drawn.lock().answer = Some(share);
    found
}

/// A request that can be part of a transaction.
#[derive(Debug)]
enum Request {
    Range(Range),
    Change(Op),
    /// The conditions, and the branches for success and for failure.
    Txn(Vec<Compare>, [Vec<Request>; 2]),
}

impl Request {
    fn put(message: Message<'_>) -> Result<Request> {
        let key = String::from_utf8(message.keys()?.from);
        let key = key.map_err(|_| error(INVALID, "Quorate stores only keys in UTF-8"))?;
        let value = match (message.flag("ignore_value")?, message.bytes("value")?) {
            (true, value) if value.is_empty() => None,
            (true, _) => return Err(error(INVALID, "value is provided")),
            (false, value) => Some(value.into()),
        };
        let lease = match (message.flag("ignore_lease")?, message.number("lease")?) {
            (true, 0) => Attach::Keep,
            (true, _) => return Err(error(INVALID, "lease is provided")),
            (false, id) => Attach::To(id.cast_unsigned()),
        };
        let previous = message.flag("prev_kv")?;
        Ok(Request::Change(Op::Put {
            key,
            value,
            lease,
            previous,
        }))
    }

    fn delete(message: Message<'_>) -> Result<Request> {
        let (range, previous) = (message.keys()?, message.flag("prev_kv")?);
        Ok(Request::Change(Op::Delete { range, previous }))
    }

    /// Reads a transaction whose lists can have `max` items. The transactions within it can have as many as its longest list leaves.
    fn txn(message: Message<'_>, max: usize) -> Result<Request> {
        let too_many = || error(INVALID, "too many operations in txn request");
        let lists = [
            message.messages("compare")?,
            message.messages("success")?,
            message.messages("failure")?,
        ];
        let longest = lists.iter().map(Vec::len).max().unwrap_or(0);
        let left = max.checked_sub(longest).ok_or_else(too_many)?;
        let [conditions, success, failure] = lists;
        let conditions = conditions.into_iter().map(compare).collect::<Result<_>>()?;
        let branch = |list: Vec<Message<'_>>| {
            let branch = list.into_iter().map(|message| Request::of(message, left));
            let branch: Vec<Request> = branch.collect::<Result<_>>()?;
            // The state machine checks only the operations that apply, but etcd checks all that could apply together.
            let mut earlier: Vec<&Op> = Vec::new();
            for request in &branch {
                let changes = request.changes();
                if earlier.len() + changes.len() > 8 * OPS_MAX {
                    return Err(too_many());
                }
                if changes
                    .iter()
                    .any(|op| earlier.iter().any(|other| op.collides_with(other)))
                {
                    return Err(refusal(Rejection::DuplicateKey));
                }
                earlier.extend(changes);
            }
            Ok(branch)
        };
        Ok(Request::Txn(
            conditions,
            [branch(success)?, branch(failure)?],
        ))
    }

    /// Returns the changes in all branches.
    fn changes(&self) -> Vec<&Op> {
        match self {
            Request::Range(_) => Vec::new(),
            Request::Change(op) => vec![op],
            Request::Txn(_, branches) => branches
                .iter()
                .flatten()
                .flat_map(Request::changes)
                .collect(),
        }
    }

    /// Reads an operation of a transaction.
    fn of(message: Message<'_>, max: usize) -> Result<Request> {
        if let Some(range) = message.message("request_range")? {
            return Range::read(range).map(Request::Range);
        }
        if let Some(put) = message.message("request_put")? {
            return Request::put(put);
        }
        if let Some(delete) = message.message("request_delete_range")? {
            return Request::delete(delete);
        }
        let txn = message.message("request_txn")?;
        Request::txn(txn.ok_or_else(|| refusal(Rejection::KeyNotFound))?, max)
    }

    /// Returns the operations for a state machine at `cluster_version`. It does not know the past, so such ranges are also added to `past`.
    fn ops<'a>(&'a self, cluster_version: u8, past: &mut Vec<&'a Range>) -> Vec<Op> {
        match self {
            Request::Range(
                range @ Range {
                    when: When::Revision(revision),
                    ..
                },
            ) => {
                past.push(range);
                vec![Op::Recall(*revision)]
            }
            Request::Range(range) if cluster_version >= since::SELECT => vec![Op::Select {
                range: range.keys.clone(),
                selection: range.selection.clone(),
                values: range.has_values,
            }],
            Request::Range(range) => vec![Op::Get {
                range: range.keys.clone(),
                values: range.needs_values(),
            }],
            Request::Change(op) => vec![op.clone()],
            Request::Txn(conditions, branches) => {
                let ops = |branch: &'a Vec<Request>| {
                    branch
                        .iter()
                        .flat_map(|request| request.ops(cluster_version, past))
                        .collect()
                };
                let [success, failure] = branches.each_ref().map(ops);
                Op::branch(conditions.clone(), success, failure)
            }
        }
    }

    /// Returns the content of the response. `results` has the result of this request next. `revision` has the revisions so far and after
    /// the transaction. With ranges of the past, this must run in a turn.
    fn response(
        &self,
        view: &View,
        left: &mut Allowance,
        revision: &mut [u64; 2],
        results: &mut impl Iterator<Item = Done>,
    ) -> Result<Content> {
        if let Request::Range(range) = self
            && matches!(range.when, When::Revision(_))
        {
            return range.recall(view, left)?.map_err(refusal);
        }
        Ok(match (self, results.next()) {
            (Request::Range(range), Some(Done::Got(all))) => {
                let (count, mut rows) = (all.len(), Vec::new());
                for row in all {
                    rows.extend(range.keep(rows.len(), row));
                }
                range.message(rows, count)
            }
            (_, Some(Done::Selected { count, rows, more })) => Content::Range {
                kvs: rows,
                more,
                count,
            },
            (_, Some(Done::Put(_, prev_kv))) => {
                revision[0] = revision[1];
                Content::Put { prev_kv }
            }
            (_, Some(Done::Deleted(deleted, prev_kvs))) => {
                revision[0] = revision[usize::from(deleted > 0)];
                Content::Delete { deleted, prev_kvs }
            }
            (Request::Txn(_, branches), Some(Done::If(succeeded))) => {
                let responses = branches[usize::from(!succeeded)].iter().map(|request| {
                    let content = request.response(view, left, revision, results)?;
                    let is_txn = matches!(content, Content::Txn { .. });
                    let header = object([("revision", (!is_txn).then_some(revision[0]).into())]);
                    Ok(OpResponse(KvResponse { header, content }))
                });
                let responses = responses.collect::<Result<_>>()?;
                Content::Txn {
                    succeeded,
                    responses,
                }
            }
            _ => return Err(ApiError::lost("key")),
        })
    }

    async fn execute(self, app: &Shared, call: &ClientRequest) -> Result {
        let mut past = Vec::new();
        let ops = self.ops(app.raft.level(), &mut past);
        for range in &past {
            call.check_access(Scope::Keys, Access::Read, range.keys.start())?;
        }
        if !past.is_empty() && !self.changes().is_empty() {
            Box::pin(check_past(app, call, &past)).await?;
        }
        let (index, done) = execute(app, call, KeyCommand::Txn(ops)).await?;
        let (revision, results) = done.map_err(refusal)?;
        let is_change = |done: &Done| matches!(done, Done::Put(..) | Done::Deleted(1.., _));
        let has_changed = results.iter().any(is_change);
        let is_heavy = !past.is_empty() || is_large(&results);
        let answer = async {
            let (view, left) = (app.raft.view(), &mut Allowance::new(call));
            let revisions = &mut [revision - u64::from(has_changed), revision];
            let content = self.response(&view, left, revisions, &mut results.into_iter())?;
            let header = header(app, revision);
            Ok(KvResponse { header, content }.into_response().index(index))
        };
        match app.budget.run_if(is_heavy, answer).await {
            // A refusal would tell the client that nothing has changed.
            Err(_) if has_changed => Err(ApiError::new(
                Code::CommitTimeout,
                "a range of the past cannot be read",
            )),
            answer => answer,
        }
    }
}

/// Refuses a transaction whose ranges of the `past` are too large, before it changes anything. The ranges of all branches count, because
/// the branch is not known yet.
async fn check_past(app: &Shared, call: &ClientRequest, past: &[&Range]) -> Result<()> {
    catch_up(app, call, false).await?;
    let turn = app.turn(call).await?;
    let (view, mut left) = (app.raft.view(), Allowance::new(call));
    // The state machine refuses a missing revision, but only in the branch that applies.
    turn.enter(|| {
        past.iter()
            .try_for_each(|range| range.recall(&view, &mut left).map(drop))
    })
}

fn compare(message: Message<'_>) -> Result<Compare> {
    let relations = [
        Relation::Equal,
        Relation::Greater,
        Relation::Less,
        Relation::NotEqual,
    ];
    let target = match message.choice("target", &["VERSION", "CREATE", "MOD", "VALUE", "LEASE"])? {
        0 => Target::Version(message.number("version")?),
        1 => Target::Created(message.number("create_revision")?),
        2 => Target::Modified(message.number("mod_revision")?),
        3 => Target::Value(message.bytes("value")?.into()),
        _ => Target::Lease(message.number("lease")?),
    };
    Ok(Compare {
        range: message.keys()?,
        relation: relations
            [message.choice("result", &["EQUAL", "GREATER", "LESS", "NOT_EQUAL"])?],
        target,
    })
}

/// Returns the operations of the transaction in `message`, if it is valid.
#[cfg(feature = "fuzzing")]
pub fn txn_ops(message: &serde_json::Value) -> Option<Vec<Op>> {
    let request = Request::txn(Message(message), OPS_MAX).ok()?;
    Some(request.ops(quorate_machine::entry::CLUSTER_VERSION, &mut Vec::new()))
}

pub async fn put(app: &Shared, call: &ClientRequest) -> Result {
    let request = Request::put(Message(&body(call)?))?;
    request.execute(app, call).await
}

pub async fn delete(app: &Shared, call: &ClientRequest) -> Result {
    let request = Request::delete(Message(&body(call)?))?;
    request.execute(app, call).await
}

pub async fn txn(app: &Shared, call: &ClientRequest) -> Result {
    let request = Request::txn(Message(&body(call)?), OPS_MAX)?;
    request.execute(app, call).await
}

pub async fn compact(app: &Shared, call: &ClientRequest) -> Result {
    let revision = u64::try_from(Message(&body(call)?).number("revision")?).unwrap_or(0);
    let (index, done) = execute(app, call, KeyCommand::Compact(revision)).await?;
    Ok(answer(app, done.map_err(refusal)?.0, object([])).index(index))
}
