//! Ranges, writes and transactions of etcd. Every write becomes a transaction of the state machine.

use std::cmp::Ordering;
use std::ops::RangeInclusive;

use bytes::Bytes;
use serde_json::Value;

use super::message::{
    INVALID, Message, answer, body, catch_up, error, execute, key_value, object, refusal,
};
use crate::http::access::{Access, Scope};
use crate::http::app::{Shared, blocking};
use crate::http::core::{ApiError, ClientRequest, Code, Result};
use crate::machine::{
    Attach, Compare, Done, Fault, KeyCommand, KeyRange, KvRow, OPS_MAX, Op, Rejection, Relation,
    Target,
};
use crate::raft::{View, When};

/// Maximum size of the keys and values that a range holds in memory, in bytes.
const RANGE_BYTES_MAX: usize = 64 << 20;

/// A request for a range of keys.
#[derive(Clone, Debug)]
struct Range {
    keys: KeyRange,
    when: When,
    limit: usize,
    /// Numbers of the order and of the property in the protocol.
    sort: [usize; 2],
    has_values: bool,
    has_keys: bool,
    /// The wanted revisions of the creation and of the last write.
    revisions: [RangeInclusive<i64>; 2],
}

impl Range {
    const ALL: RangeInclusive<i64> = 0..=i64::MAX;

    fn read(message: Message<'_>) -> Result<Range> {
        let between = |min, max| {
            let max = Some(message.number(max)?).filter(|max| *max != 0);
            Ok::<_, ApiError>(message.number(min)?..=max.unwrap_or(i64::MAX))
        };
        let limit = usize::try_from(message.number("limit")?).ok();
        let revision = u64::try_from(message.number("revision")?).ok();
        Ok(Range {
            keys: message.keys()?,
            when: revision
                .filter(|at| *at > 0)
                .map_or(When::Now, When::Revision),
            limit: limit.filter(|limit| *limit > 0).unwrap_or(usize::MAX),
            sort: [
                message.choice("sort_order", &["NONE", "ASCEND", "DESCEND"])?,
                message.choice("sort_target", &["KEY", "VERSION", "CREATE", "MOD", "VALUE"])?,
            ],
            has_values: !message.flag("keys_only")?,
            has_keys: !message.flag("count_only")?,
            revisions: [
                between("min_create_revision", "max_create_revision")?,
                between("min_mod_revision", "max_mod_revision")?,
            ],
        })
    }

    fn needs_values(&self) -> bool {
        self.has_keys && (self.has_values || self.sort[1] == 4)
    }

    /// Adds the next key of the range to `rows`, unless it cannot be in the answer. Returns its size there.
    fn keep(&self, rows: &mut Vec<KvRow>, mut row: KvRow) -> usize {
        let revisions = [row.revisions.created, row.revisions.modified];
        let mut pairs = self.revisions.iter().zip(revisions);
        let is_wanted = pairs.all(|(wanted, revision)| wanted.contains(&revision.cast_signed()));
        // Without an order or a filter, etcd sorts only the keys up to the first one beyond the limit.
        let is_short =
            self.sort == [1, 0] || (self.sort[0] == 0 && self.revisions == [Range::ALL; 2]);
        if !self.has_keys || !is_wanted || (is_short && rows.len() > self.limit) {
            return 0;
        }
        if !self.needs_values() {
            row.value = Bytes::new();
        }
        let size = size_of::<KvRow>() + row.key.len() + row.value.len();
        rows.push(row);
        size
    }

    /// Returns the answer with the kept `rows`. The range has `count` keys.
    fn message(&self, mut rows: Vec<KvRow>, count: usize) -> Value {
        let order = |a: &KvRow, b: &KvRow| -> Ordering {
            match self.sort[1] {
                0 => a.key.cmp(&b.key),
                1 => a.version.cmp(&b.version),
                2 => a.revisions.created.cmp(&b.revisions.created),
                3 => a.revisions.modified.cmp(&b.revisions.modified),
                _ => a.value.cmp(&b.value),
            }
        };
        rows.sort_by(|a, b| {
            if self.sort[0] == 2 {
                order(b, a)
            } else {
                order(a, b)
            }
        });
        let more = rows.len() > self.limit;
        let shown = rows.into_iter().take(self.limit).map(|mut row| {
            row.value
                .truncate(if self.has_values { usize::MAX } else { 0 });
            key_value(&row)
        });
        object([
            ("kvs", shown.collect()),
            ("more", more.into()),
            ("count", count.into()),
        ])
    }

    /// Reads the range from the state of this node. Returns the present revision and the answer.
    fn scan(&self, view: &View) -> Result<Result<(u64, Value), Rejection>, Fault> {
        let (mut rows, mut count, mut bytes) = (Vec::new(), 0, 0);
        let scanned = view.kv_scan(&self.keys, self.when, &mut |row| {
            count += 1;
            bytes += self.keep(&mut rows, row);
            bytes <= RANGE_BYTES_MAX
        })?;
        Ok(scanned.and_then(|at| match bytes <= RANGE_BYTES_MAX {
            true => Ok((at.value.unwrap_or(1), self.message(rows, count))),
            false => Err(Rejection::TxnTooLarge),
        }))
    }
}

pub async fn range(app: &Shared, call: &ClientRequest) -> Result {
    let body = body(call)?;
    let range = Range::read(Message(&body))?;
    call.check_access(Scope::Keys, Access::Read, range.keys.start())?;
    catch_up(app, call, Message(&body).flag("serializable")?).await?;
    let view = app.raft.view();
    let (revision, message) = blocking(move || range.scan(&view))
        .await?
        .map_err(refusal)?;
    Ok(answer(app, revision, message))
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
            let mut earlier = Vec::new();
            for request in &branch {
                let changes = request.changes();
                if earlier.len() + changes.len() > 8 * OPS_MAX {
                    return Err(too_many());
                }
                if changes
                    .iter()
                    .any(|op| earlier.iter().any(|other| Op::collide(&[op, *other])))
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

    /// Returns the operations for the state machine. It does not know the past, so such ranges are also added to `past`.
    fn ops<'a>(&'a self, past: &mut Vec<&'a Range>) -> Vec<Op> {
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
            Request::Range(range) => vec![Op::Get {
                range: range.keys.clone(),
                values: range.needs_values(),
            }],
            Request::Change(op) => vec![op.clone()],
            Request::Txn(conditions, branches) => {
                let ops = |branch: &'a Vec<Request>| {
                    branch
                        .iter()
                        .flat_map(|request| request.ops(past))
                        .collect()
                };
                let [success, failure] = branches.each_ref().map(ops);
                Op::branch(conditions.clone(), success, failure)
            }
        }
    }

    /// Returns the name and the content of the response. `results` has the result of this request next. `revision` has the revisions
    /// so far and after the transaction. Returns `None` if a range of the past can no longer be read.
    fn response(
        &self,
        view: &View,
        revision: &mut [u64; 2],
        results: &mut impl Iterator<Item = Done>,
    ) -> Option<(&'static str, Value)> {
        if let Request::Range(
            range @ Range {
                when: When::Revision(_),
                ..
            },
        ) = self
        {
            return Some(("response_range", range.scan(view).ok()?.ok()?.1));
        }
        Some(match (self, results.next()?) {
            (Request::Range(range), Done::Got(all)) => {
                let (count, mut rows) = (all.len(), Vec::new());
                for row in all {
                    range.keep(&mut rows, row);
                }
                ("response_range", range.message(rows, count))
            }
            (_, Done::Put(_, previous)) => {
                revision[0] = revision[1];
                let previous = previous.as_deref().map(key_value);
                ("response_put", object([("prev_kv", previous.into())]))
            }
            (_, Done::Deleted(count, rows)) => {
                revision[0] = revision[usize::from(count > 0)];
                let previous = rows.iter().map(key_value).collect();
                (
                    "response_delete_range",
                    object([("deleted", count.into()), ("prev_kvs", previous)]),
                )
            }
            (Request::Txn(_, branches), Done::If(holds)) => {
                let responses = branches[usize::from(!holds)].iter().map(|request| {
                    let (name, mut response) = request.response(view, revision, results)?;
                    let shown = (name != "response_txn").then_some(revision[0]);
                    response["header"] = object([("revision", shown.into())]);
                    Some(object([(name, response)]))
                });
                let responses = responses.collect::<Option<_>>()?;
                (
                    "response_txn",
                    object([("succeeded", holds.into()), ("responses", responses)]),
                )
            }
            _ => return None,
        })
    }

    async fn execute(self, app: &Shared, call: &ClientRequest) -> Result {
        let mut past = Vec::new();
        let ops = self.ops(&mut past);
        for range in past {
            call.check_access(Scope::Keys, Access::Read, range.keys.start())?;
        }
        let (index, done) = execute(app, call, KeyCommand::Txn(ops)).await?;
        let (revision, results) = done.map_err(refusal)?;
        let view = app.raft.view();
        let is_change = |done: &Done| matches!(done, Done::Put(..) | Done::Deleted(1.., _));
        let before = revision - u64::from(results.iter().any(is_change));
        let response = blocking(move || {
            Ok(self.response(&view, &mut [before, revision], &mut results.into_iter()))
        });
        let lost = || ApiError::new(Code::CommitTimeout, "a range of the past is gone");
        let (_, message) = response.await?.ok_or_else(lost)?;
        Ok(answer(app, revision, message).index(index))
    }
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
#[cfg(any(test, feature = "fuzzing"))]
pub fn txn_ops(message: &Value) -> Option<Vec<Op>> {
    let request = Request::txn(Message(message), OPS_MAX).ok()?;
    Some(request.ops(&mut Vec::new()))
}

pub async fn put(app: &Shared, call: &ClientRequest) -> Result {
    Request::put(Message(&body(call)?))?
        .execute(app, call)
        .await
}

pub async fn delete(app: &Shared, call: &ClientRequest) -> Result {
    Request::delete(Message(&body(call)?))?
        .execute(app, call)
        .await
}

pub async fn txn(app: &Shared, call: &ClientRequest) -> Result {
    Request::txn(Message(&body(call)?), OPS_MAX)?
        .execute(app, call)
        .await
}

pub async fn compact(app: &Shared, call: &ClientRequest) -> Result {
    let revision = u64::try_from(Message(&body(call)?).number("revision")?).unwrap_or(0);
    let (index, done) = execute(app, call, KeyCommand::Compact(revision)).await?;
    Ok(answer(app, done.map_err(refusal)?.0, object([])).index(index))
}
