//! Writes keys to the target, which has a marker until the copy is complete.
//!
//! Each transaction requires the last value of the marker and gives it a new one. A transaction that
//! arrives twice or late therefore changes nothing, and neither does a command that another one has
//! replaced.

use bytes::Bytes;
use quorate_client::request::new_key;
use quorate_etcd::client::{CallError, Changes, EtcdClient};
use quorate_etcd::compare::{CompareResult, CompareTarget};
use quorate_etcd::request_op::Request;
use quorate_etcd::{Compare, DeleteRangeRequest, PutRequest, RequestOp, TxnRequest};
use quorate_machine::OPS_MAX;
use serde::{Deserialize, Serialize};

use super::error::CopyError;
use crate::cli::output::{Exit, Failure, Result};

pub const MARKER_KEY: Bytes = Bytes::from_static(b"quorate.unfinished-copy");
/// Maximum size of a transaction with several keys, in bytes.
const BATCH_BYTES_MAX: usize = 512 << 10;

/// The value of [`MARKER_KEY`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Marker {
    /// The cluster id of the source.
    pub source: u64,
    /// All copied keys have revisions above this one.
    pub base_revision: i64,
    /// A random text, which is new for each transaction.
    nonce: String,
}

impl Marker {
    pub fn new(source: u64, base_revision: i64) -> Marker {
        Marker {
            source,
            base_revision,
            nonce: new_key(),
        }
    }

    fn encode(&self) -> Bytes {
        let json = serde_json::to_vec(self);
        json.expect("a marker is plain data").into()
    }

    /// Returns a transaction that executes `success` if the target has this marker.
    fn guard(&self, success: Vec<RequestOp>) -> TxnRequest {
        let condition = Compare {
            key: MARKER_KEY,
            result: CompareResult::Equal.into(),
            target: CompareTarget::Value.into(),
            value: self.encode(),
            ..Compare::default()
        };
        TxnRequest {
            compare: vec![condition],
            success,
            failure: Vec::new(),
        }
    }
}

fn put(key: Bytes, value: Bytes, lease: i64) -> RequestOp {
    let request = Some(Request::RequestPut(PutRequest {
        key,
        value,
        lease,
        ..PutRequest::default()
    }));
    RequestOp { request }
}

fn delete(key: Bytes) -> RequestOp {
    let request = Some(Request::RequestDeleteRange(DeleteRangeRequest {
        key,
        ..DeleteRangeRequest::default()
    }));
    RequestOp { request }
}

/// Asks whether `target` would accept a value of this length, which depends on its version and its
/// settings. The transaction is as long as a real one can be, but its condition never holds.
pub async fn probe(target: &EtcdClient, key: Bytes, value_len: usize) -> Result<(), CallError> {
    let marker = Marker::new(u64::MAX, i64::MAX);
    let ops = vec![
        put(key, vec![0; value_len].into(), 0),
        put(MARKER_KEY, marker.encode(), 0),
    ];
    target.txn(marker.guard(ops)).await.map(drop)
}

fn replaced() -> Failure {
    Failure::refused("another command has taken over the copy, or has changed its marker")
}

pub struct KeyWriter<'a> {
    target: &'a EtcdClient,
    marker: Marker,
}

impl<'a> KeyWriter<'a> {
    /// Writes `marker`, which ends any other command that still copies to `target`.
    pub async fn begin(target: &'a EtcdClient, marker: Marker) -> Result<KeyWriter<'a>> {
        let request = TxnRequest {
            success: vec![put(MARKER_KEY, marker.encode(), 0)],
            ..TxnRequest::default()
        };
        target.txn(request).await?;
        Ok(KeyWriter { target, marker })
    }

    /// Applies `changes`, whose leases must exist in the target.
    pub async fn write(&mut self, changes: Changes) -> Result<(), CopyError> {
        let (mut ops, mut bytes) = (Vec::new(), 0);
        for (key, row) in changes {
            let len = key.len() + row.as_ref().map_or(0, |row| row.value.len());
            // The marker needs the last operation.
            if ops.len() + 1 == OPS_MAX || bytes + len > BATCH_BYTES_MAX {
                self.commit(std::mem::take(&mut ops)).await?;
                bytes = 0;
            }
            bytes += len;
            ops.push(match row {
                Some(row) => put(key, row.value, row.lease),
                None => delete(key),
            });
        }
        self.commit(ops).await
    }

    async fn commit(&mut self, mut ops: Vec<RequestOp>) -> Result<(), CopyError> {
        if ops.is_empty() {
            return Ok(());
        }
        let next = Marker::new(self.marker.source, self.marker.base_revision);
        ops.push(put(MARKER_KEY, next.encode(), 0));
        if !self.execute(ops, Some(next.encode())).await? {
            return Err(replaced().into());
        }
        self.marker = next;
        Ok(())
    }

    /// Executes `ops`, which give the marker the value `next`. Returns whether they took effect, in
    /// the last attempt or in one whose response was lost.
    async fn execute(&self, ops: Vec<RequestOp>, next: Option<Bytes>) -> Result<bool, CallError> {
        if self.target.txn(self.marker.guard(ops)).await?.succeeded {
            return Ok(true);
        }
        Ok(self.target.get(MARKER_KEY).await?.map(|row| row.value) == next)
    }

    /// Removes the marker. Returns the revision of the target.
    pub async fn finish(self) -> Result<i64> {
        let unknown = |error| {
            let what = "both sides are equal, but the marker of the unfinished copy may be left";
            Failure::new(Exit::Unknown, format!("{what}: {error}"))
        };
        let removal = self.execute(vec![delete(MARKER_KEY)], None);
        if !removal.await.map_err(unknown)? {
            return Err(replaced());
        }
        self.target.revision().await.map_err(unknown)
    }
}
