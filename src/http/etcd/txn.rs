//! Writes and transactions of etcd. Every write becomes a transaction of the state machine.

use quorate_etcd::compare::{CompareResult, CompareTarget};
use quorate_etcd::request_op::Request as Asked;
use quorate_etcd::response_op::Response;
use quorate_etcd::{
    CompactionRequest, CompactionResponse, DeleteRangeRequest, DeleteRangeResponse, Message,
    PutRequest, PutResponse, RangeResponse, RequestOp, ResponseHeader, ResponseOp, TxnRequest,
    TxnResponse,
};
use quorate_machine::{
    Attach, Compare, Done, KEY_LEN_MAX, KeyCommand, LARGE_VALUE_LEN_MAX, OPS_MAX, Op, Refusal,
    Relation, Target,
};
use quorate_raft::ReadLevel;
use quorate_storage::state::{View, When};
use tokio::time::timeout_at;

use super::error::{TOO_LARGE, invalid, refusal};
use super::method::{
    Applied, EtcdMethod, NO_END, TXN, WRITE, WriteMethod, catch_up, execute, header, key_range,
    key_value, known, required, unsigned,
};
use super::range::{Allowance, RangeQuery};
use crate::access::{Access, Scope};
use crate::app::Shared;
use crate::core::error::no_turn;
use crate::core::{ApiError, ClientRequest, Code, Cost, Result, deadline};
use crate::kv::txn::is_large;

/// Maximum length of an encoded write, in bytes. It has room for a transaction around the longest key and value.
const WRITE_LEN_MAX: usize = LARGE_VALUE_LEN_MAX + 4 * KEY_LEN_MAX + (4 << 10);

/// Maximum number of ranges without an end in a transaction, each of which takes a long bound. Only
/// a nested transaction can have more.
const ENDLESS_RANGES_MAX: usize = 3 * OPS_MAX;

/// A request that can be part of a transaction.
#[derive(Debug)]
enum Request {
    Range(RangeQuery),
    Change(Op),
    Txn {
        conditions: Vec<Compare>,
        success: Vec<Request>,
        failure: Vec<Request>,
    },
}

impl Request {
    fn put(put: &PutRequest) -> Result<Request> {
        let key = required(&put.key)?.to_vec();
        if put.ignore_value && !put.value.is_empty() {
            return Err(invalid("value is provided"));
        }
        if put.ignore_lease && put.lease != 0 {
            return Err(invalid("lease is provided"));
        }
        let value = (!put.ignore_value).then(|| put.value.clone());
        let lease = if put.ignore_lease {
            Attach::Keep
        } else {
            Attach::To(put.lease.cast_unsigned())
        };
        Ok(Request::Change(Op::put(key, value, lease, put.prev_kv)))
    }

    fn delete(delete: &DeleteRangeRequest) -> Result<Request> {
        Ok(Request::Change(Op::Delete {
            range: key_range(required(&delete.key)?, &delete.range_end),
            previous: delete.prev_kv,
        }))
    }

    /// Reads a transaction whose lists can have `max` items. The transactions within it can have as many as its longest list leaves.
    fn txn(txn: &TxnRequest, max: usize) -> Result<Request> {
        let longest = txn
            .compare
            .len()
            .max(txn.success.len())
            .max(txn.failure.len());
        let left = max.checked_sub(longest).ok_or_else(too_many)?;
        let conditions = txn.compare.iter().map(compare).collect::<Result<_>>()?;
        let branch = |list: &[RequestOp]| {
            let branch = list.iter().map(|op| Request::of(op, left));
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
                    return Err(refusal(Refusal::DuplicateKey));
                }
                earlier.extend(changes);
            }
            Ok(branch)
        };
        Ok(Request::Txn {
            conditions,
            success: branch(&txn.success)?,
            failure: branch(&txn.failure)?,
        })
    }

    /// Returns the changes in all branches.
    fn changes(&self) -> Vec<&Op> {
        match self {
            Request::Range(_) => Vec::new(),
            Request::Change(op) => vec![op],
            Request::Txn {
                success, failure, ..
            } => success
                .iter()
                .chain(failure)
                .flat_map(Request::changes)
                .collect(),
        }
    }

    /// Reads an operation of a transaction.
    fn of(op: &RequestOp, max: usize) -> Result<Request> {
        match &op.request {
            Some(Asked::RequestRange(range)) => RangeQuery::new(range).map(Request::Range),
            Some(Asked::RequestPut(put)) => Request::put(put),
            Some(Asked::RequestDeleteRange(delete)) => Request::delete(delete),
            Some(Asked::RequestTxn(txn)) => Request::txn(txn, max),
            None => Err(refusal(Refusal::KeyNotFound)),
        }
    }

    /// Returns the operations for the state machine. It does not know the past, so such ranges are also added to `past`.
    fn ops<'a>(&'a self, past: &mut Vec<&'a RangeQuery>) -> Vec<Op> {
        match self {
            Request::Range(
                range @ RangeQuery {
                    when: When::Revision(revision),
                    ..
                },
            ) => {
                past.push(range);
                vec![Op::Recall(*revision)]
            }
            Request::Range(range) => vec![Op::Select {
                range: range.keys.clone(),
                selection: range.selection.clone(),
                values: range.has_values,
            }],
            Request::Change(op) => vec![op.clone()],
            Request::Txn {
                conditions,
                success,
                failure,
            } => {
                let mut ops = |branch: &'a [Request]| {
                    branch
                        .iter()
                        .flat_map(|request| request.ops(past))
                        .collect()
                };
                Op::branch(conditions.clone(), ops(success), ops(failure))
            }
        }
    }

    /// Returns the response to this request, whose result is the next one in `results`.
    fn response(&self, view: &View, results: &mut Results) -> Result<Response> {
        if let Request::Range(range) = self
            && matches!(range.when, When::Revision(_))
        {
            let recalled = range.recall(view, &mut results.left)?;
            return Ok(Response::ResponseRange(RangeResponse {
                header: results.header(),
                ..recalled.map_err(refusal)?
            }));
        }
        Ok(match (self, results.next()) {
            (_, Some(Done::Selected { count, rows, more })) => {
                Response::ResponseRange(RangeResponse {
                    header: results.header(),
                    kvs: rows.into_iter().map(key_value).collect(),
                    more,
                    count: (count as u64).cast_signed(),
                })
            }
            (_, Some(Done::Put(_, previous))) => Response::ResponsePut(PutResponse {
                header: results.header(),
                prev_kv: previous.map(|row| key_value(*row)),
            }),
            (_, Some(Done::Deleted(deleted, previous))) => {
                Response::ResponseDeleteRange(DeleteRangeResponse {
                    header: results.header(),
                    deleted: deleted.cast_signed(),
                    prev_kvs: previous.into_iter().map(key_value).collect(),
                })
            }
            (
                Request::Txn {
                    success, failure, ..
                },
                Some(Done::If(succeeded)),
            ) => {
                let branch = if succeeded { success } else { failure };
                let responses = branch.iter().map(|request| {
                    let response = Some(request.response(view, results)?);
                    Ok(ResponseOp { response })
                });
                Response::ResponseTxn(TxnResponse {
                    // As in etcd, a transaction within another has an empty header.
                    header: Some(ResponseHeader::default()),
                    succeeded,
                    responses: responses.collect::<Result<_>>()?,
                })
            }
            _ => return Err(ApiError::lost("key")),
        })
    }

    /// Executes this request, whose message has `len` bytes. `finish` gives the response its own type
    /// and the complete header.
    async fn execute<T>(
        self,
        app: &Shared,
        call: &ClientRequest,
        len: usize,
        finish: fn(Response, Option<ResponseHeader>) -> Option<T>,
    ) -> Result<Applied<T>> {
        let mut past = Vec::new();
        let ops = self.ops(&mut past);
        let is_too_long = |op: &Op| matches!(op.written(), Some((_, Some(value), _)) if value.len() > LARGE_VALUE_LEN_MAX);
        if len > WRITE_LEN_MAX || ops.iter().any(is_too_long) {
            return Err(invalid(TOO_LARGE));
        }
        for range in &past {
            call.check_access(Scope::Keys, Access::Read, range.keys.start())?;
        }
        if !past.is_empty() && !self.changes().is_empty() {
            Box::pin(check_past(app, call, &past)).await?;
        }
        let (index, done) = execute(app, call, KeyCommand::Txn(ops)).await?;
        let (revision, results) = done.map_err(refusal)?;
        let has_changed = results.iter().any(is_change);
        let is_heavy = !past.is_empty() || is_large(&results);
        let mut results = Results {
            rest: results.into_iter(),
            revision: revision - u64::from(has_changed),
            last_revision: revision,
            left: Allowance::new(call),
        };
        let response = if is_heavy {
            let (reader, read) = (app.state.reader(), move |view: &View| {
                self.response(view, &mut results)
            });
            Box::pin(reader.read(Cost::Long, read)).await
        } else {
            app.state.point(|view| self.response(view, &mut results))
        };
        let answer = response.and_then(|response| {
            let response = finish(response, header(app, revision));
            Ok(Applied::at(
                index,
                response.ok_or_else(|| ApiError::lost("key"))?,
            ))
        });
        match answer {
            // A refusal would tell the client that nothing has changed.
            Err(_) if has_changed => Err(ApiError::new(
                Code::CommitTimeout,
                "a range of the past cannot be read",
            )),
            answer => answer,
        }
    }
}

fn too_many() -> ApiError {
    invalid("too many operations in txn request")
}

/// Counts the ranges without an end in all conditions and branches.
fn endless_ranges(txn: &TxnRequest) -> usize {
    let of_op = |op: &RequestOp| match &op.request {
        Some(Asked::RequestRange(range)) => usize::from(range.range_end == NO_END),
        Some(Asked::RequestDeleteRange(delete)) => usize::from(delete.range_end == NO_END),
        Some(Asked::RequestTxn(txn)) => endless_ranges(txn),
        Some(Asked::RequestPut(_)) | None => 0,
    };
    let conditions = txn.compare.iter().filter(|one| one.range_end == NO_END);
    conditions.count()
        + txn
            .success
            .iter()
            .chain(&txn.failure)
            .map(of_op)
            .sum::<usize>()
}

fn is_change(done: &Done) -> bool {
    matches!(done, Done::Put(..) | Done::Deleted(1.., _))
}

/// The results of a transaction, while its response is made of them.
struct Results {
    rest: std::vec::IntoIter<Done>,
    /// The revision after the results that were taken.
    revision: u64,
    /// The revision after the transaction.
    last_revision: u64,
    left: Allowance,
}

impl Results {
    fn next(&mut self) -> Option<Done> {
        let done = self.rest.next()?;
        if is_change(&done) {
            self.revision = self.last_revision;
        }
        Some(done)
    }

    /// Returns the header of an operation, which has only the revision.
    fn header(&self) -> Option<ResponseHeader> {
        Some(ResponseHeader {
            revision: self.revision.cast_signed(),
            ..ResponseHeader::default()
        })
    }
}

/// Refuses a transaction whose ranges of the `past` are too large, before it changes anything. The ranges of all branches count, because
/// the branch is not known yet.
async fn check_past(app: &Shared, call: &ClientRequest, past: &[&RangeQuery]) -> Result<()> {
    catch_up(app, call, ReadLevel::Leader).await?;
    let past = Vec::from_iter(past.iter().copied().cloned());
    let (reader, mut left) = (app.state.reader(), Allowance::new(call));
    // The state machine refuses a missing revision, but only in the branch that applies.
    let read = reader.read(Cost::Long, move |view| {
        past.iter()
            .try_for_each(|range| range.recall(view, &mut left).map(drop))
    });
    // The turn must not last while the write waits for other nodes, so this reader does not belong to the request.
    timeout_at(deadline(call).into(), read)
        .await
        .map_err(|_| no_turn())?
}

fn compare(given: &quorate_etcd::Compare) -> Result<Compare> {
    Ok(Compare {
        target: match known(given.target, "target")? {
            CompareTarget::Version => Target::Version(given.version),
            CompareTarget::Create => Target::Created(given.create_revision),
            CompareTarget::Mod => Target::Modified(given.mod_revision),
            CompareTarget::Value => Target::Value(given.value.clone()),
            CompareTarget::Lease => Target::Lease(given.lease),
        },
        range: key_range(required(&given.key)?, &given.range_end),
        relation: match known(given.result, "result")? {
            CompareResult::Equal => Relation::Equal,
            CompareResult::Greater => Relation::Greater,
            CompareResult::Less => Relation::Less,
            CompareResult::NotEqual => Relation::NotEqual,
        },
    })
}

/// Returns the operations of a transaction, if it is valid.
#[cfg(feature = "fuzzing")]
pub fn ops(txn: &TxnRequest) -> Option<Vec<Op>> {
    let request = Request::txn(txn, OPS_MAX).ok()?;
    Some(request.ops(&mut Vec::new()))
}

impl WriteMethod for PutRequest {
    type Response = PutResponse;
    const METHOD: EtcdMethod = EtcdMethod::new("/v3/kv/put", WRITE);

    async fn serve(&self, app: &Shared, call: &ClientRequest) -> Result<Applied<PutResponse>> {
        let finish = |response, header| match response {
            Response::ResponsePut(own) => Some(PutResponse { header, ..own }),
            _ => None,
        };
        let request = Request::put(self)?;
        request.execute(app, call, self.encoded_len(), finish).await
    }
}

impl WriteMethod for DeleteRangeRequest {
    type Response = DeleteRangeResponse;
    const METHOD: EtcdMethod = EtcdMethod::new("/v3/kv/deleterange", WRITE);

    async fn serve(
        &self,
        app: &Shared,
        call: &ClientRequest,
    ) -> Result<Applied<DeleteRangeResponse>> {
        let finish = |response, header| match response {
            Response::ResponseDeleteRange(own) => Some(DeleteRangeResponse { header, ..own }),
            _ => None,
        };
        let request = Request::delete(self)?;
        request.execute(app, call, self.encoded_len(), finish).await
    }
}

impl WriteMethod for TxnRequest {
    type Response = TxnResponse;
    const METHOD: EtcdMethod = EtcdMethod::new("/v3/kv/txn", TXN);

    async fn serve(&self, app: &Shared, call: &ClientRequest) -> Result<Applied<TxnResponse>> {
        let finish = |response, header| match response {
            Response::ResponseTxn(own) => Some(TxnResponse { header, ..own }),
            _ => None,
        };
        if endless_ranges(self) > ENDLESS_RANGES_MAX {
            return Err(too_many());
        }
        let request = Request::txn(self, OPS_MAX)?;
        request.execute(app, call, self.encoded_len(), finish).await
    }
}

impl WriteMethod for CompactionRequest {
    type Response = CompactionResponse;
    const METHOD: EtcdMethod = EtcdMethod::new("/v3/kv/compaction", WRITE);

    async fn serve(&self, app: &Shared, call: &ClientRequest) -> Result<Applied<Self::Response>> {
        let (index, done) =
            execute(app, call, KeyCommand::Compact(unsigned(self.revision))).await?;
        let header = header(app, done.map_err(refusal)?.0);
        Ok(Applied::at(index, CompactionResponse { header }))
    }
}
