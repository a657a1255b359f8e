//! Gives the target the leases of the source.
//!
//! No watch reports leases. A copy therefore gets the id and the full time to live of its original,
//! is renewed by this command, and is revoked when the original has ended. Without the command, it
//! expires like any other lease.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use futures_util::{TryStreamExt, stream};
use quorate_etcd::client::{CallError, EtcdClient};

use super::error::{CopyError, Findings};

/// Maximum number of concurrent calls of one job.
const CALLS_MAX: usize = 64;
/// Maximum number of renewals in one call.
const RENEWALS_MAX: usize = 1000;
/// Time between two searches for leases that need a renewal.
const RENEWAL_INTERVAL: Duration = Duration::from_millis(250);

/// A lease in the target. Its times to live are in seconds, and differ only if the target has a
/// higher minimum.
#[derive(Clone, Copy, Debug)]
struct LeaseCopy {
    source_ttl: i64,
    target_ttl: i64,
    renewed: Option<Instant>,
}

pub struct LeaseMirror<'a> {
    source: &'a EtcdClient,
    target: &'a EtcdClient,
    copies: RefCell<BTreeMap<i64, LeaseCopy>>,
    /// A copy that has ended before its original, and has taken its keys with it.
    lost: Cell<Option<i64>>,
}

async fn concurrently<T>(
    items: impl IntoIterator<Item = T>,
    job: impl AsyncFn(T) -> Result<(), CallError>,
) -> Result<(), CallError> {
    let items = stream::iter(items.into_iter().map(Ok));
    let job = &job;
    items
        .try_for_each_concurrent(CALLS_MAX, async |item| job(item).await)
        .await
}

impl<'a> LeaseMirror<'a> {
    pub fn new(source: &'a EtcdClient, target: &'a EtcdClient) -> LeaseMirror<'a> {
        LeaseMirror {
            source,
            target,
            copies: RefCell::default(),
            lost: Cell::default(),
        }
    }

    pub fn count(&self) -> usize {
        self.copies.borrow().len()
    }

    pub fn has(&self, id: i64) -> bool {
        self.copies.borrow().contains_key(&id)
    }

    fn insert(&self, id: i64, source_ttl: i64, target_ttl: i64) {
        let copy = LeaseCopy {
            source_ttl,
            target_ttl,
            renewed: None,
        };
        self.copies.borrow_mut().insert(id, copy);
    }

    /// Keeps those leases of the target that the source has too, and revokes the others. A pass over
    /// all keys must follow.
    pub async fn adopt(&self) -> Result<(), CallError> {
        self.lost.set(None);
        let ids = BTreeSet::from_iter(self.target.leases().await?);
        self.copies.borrow_mut().retain(|id, _| ids.contains(id));
        concurrently(ids, async |id| {
            let target_ttl = self.target.granted_ttl(id).await?;
            match self.source.granted_ttl(id).await? {
                Some(ttl) if target_ttl == Some(ttl) => self.insert(id, ttl, ttl),
                _ => self.revoke(id).await?,
            }
            Ok(())
        })
        .await
    }

    async fn revoke(&self, id: i64) -> Result<(), CallError> {
        self.copies.borrow_mut().remove(&id);
        self.target.revoke(id).await
    }

    /// Copies those of the leases `ids` that have no copy and have not ended.
    pub async fn copy(&self, mut ids: BTreeSet<i64>) -> Result<(), CallError> {
        ids.retain(|id| *id != 0 && !self.has(*id));
        concurrently(ids, async |id| {
            if let Some(ttl) = self.source.granted_ttl(id).await? {
                self.insert(id, ttl, self.target.grant(id, ttl).await?);
            }
            Ok(())
        })
        .await
    }

    /// Returns whether a key with the lease `id` must be gone from the source, or soon will be.
    pub async fn has_ended(&self, id: i64) -> Result<bool, CallError> {
        Ok(id != 0 && self.source.granted_ttl(id).await?.is_none())
    }

    /// Copies new leases, and revokes the copies of those that have ended.
    pub async fn update(&self) -> Result<(), CopyError> {
        let listed = BTreeSet::from_iter(self.source.leases().await?);
        let mut unlisted: Vec<i64> = self.copies.borrow().keys().copied().collect();
        unlisted.retain(|id| !listed.contains(id));
        concurrently(unlisted, async |id| {
            if self.has_ended(id).await? {
                self.revoke(id).await?;
            }
            Ok(())
        })
        .await?;
        self.copy(listed).await?;
        match self.lost.get() {
            Some(id) => Err(CopyError::Stale(format!(
                "the target has lost lease {id:x}"
            ))),
            None => Ok(()),
        }
    }

    /// Renews each copy after a third of its time to live, until the target fails.
    pub async fn keep_alive(&self) -> CallError {
        loop {
            let due = self.take_due();
            let renewals = concurrently(due.chunks(RENEWALS_MAX), async |ids| {
                for id in self.target.renew(ids).await? {
                    if self.copies.borrow_mut().remove(&id).is_some() {
                        self.lost.set(Some(id));
                    }
                }
                Ok(())
            });
            if let Err(error) = renewals.await {
                return error;
            }
            tokio::time::sleep(RENEWAL_INTERVAL).await;
        }
    }

    fn take_due(&self) -> Vec<i64> {
        let (now, mut due) = (Instant::now(), Vec::new());
        for (id, copy) in self.copies.borrow_mut().iter_mut() {
            let period = Duration::from_secs(copy.target_ttl.unsigned_abs()) / 3;
            if copy.renewed.is_none_or(|renewed| now - renewed >= period) {
                copy.renewed = Some(now);
                due.push(*id);
            }
        }
        due
    }

    /// Reads the leases of both sides, and adds their differences to `findings`.
    pub async fn compare(&self, findings: &mut Findings) -> Result<(), CallError> {
        let mut ids = BTreeSet::from_iter(self.source.leases().await?);
        ids.extend(self.target.leases().await?);
        let findings = RefCell::new(findings);
        concurrently(ids, async |id| {
            let source = self.source.granted_ttl(id).await?;
            let target = self.target.granted_ttl(id).await?;
            let copy = self.copies.borrow().get(&id).copied();
            let expected = copy.map(|copy| (copy.source_ttl, copy.target_ttl));
            let difference = match (source, target) {
                (Some(_), None) => "is missing in the target",
                // If the original of a copy has just ended, the next update revokes the copy.
                (None, Some(_)) if copy.is_none() => "is only in the target",
                (Some(_), Some(_)) if source.zip(target) != expected => "has another time to live",
                _ => return Ok(()),
            };
            findings
                .borrow_mut()
                .add(format!("lease {id:x} {difference}"));
            Ok(())
        })
        .await
    }
}
