//! The checks before the first write.

use std::collections::BTreeSet;

use bytes::Bytes;
use quorate_etcd::client::{CallErrorKind, EtcdClient, Pager, UNBOUNDED};
use quorate_machine::{ACCESS_KEY, KEY_LEN_MAX, LEASES_MAX};

use super::error::{Findings, LISTED_MAX, key_name};
use super::progress::PassProgress;
use super::writer::{MARKER_KEY, Marker, probe};
use crate::cli::output::{Exit, Failure, Result};

/// Requires a target without keys and leases. With `resume`, it can also have an unfinished copy of
/// `source`, whose marker is returned.
pub async fn check_target(
    source: &EtcdClient,
    target: &EtcdClient,
    resume: bool,
) -> Result<Option<Marker>> {
    let conflict = |why: &str| Err(Failure::new(Exit::Conflict, why));
    if source.cluster_id() == target.cluster_id() {
        return Err(Failure::usage(
            "--etcd and --listener name the same cluster",
        ));
    }
    let row = target.get(MARKER_KEY).await?;
    if let Some(marker) = row.and_then(|row| serde_json::from_slice::<Marker>(&row.value).ok()) {
        if marker.source != source.cluster_id() {
            return conflict("the target has an unfinished copy of another cluster");
        }
        if !resume {
            return conflict(
                "the target has an unfinished copy: --resume continues it, and discards what others have written to the target",
            );
        }
        return Ok(Some(marker));
    }
    let keys = Pager::new(target).read(UNBOUNDED, UNBOUNDED).await?.count;
    let leases = target.leases().await?.len();
    if keys > 0 || leases > 0 {
        return conflict(&format!(
            "the target is not empty (keys: {keys}, leases: {leases}), so nothing was written"
        ));
    }
    Ok(None)
}

/// Returns the reason why `key` cannot be copied. The limits are those of Quorate; etcd has none.
fn key_problem(key: &[u8]) -> Option<String> {
    if key.len() > KEY_LEN_MAX {
        Some(format!("has more than {KEY_LEN_MAX} bytes"))
    } else if key == ACCESS_KEY.as_bytes() {
        Some("is reserved".to_owned())
    } else if key == MARKER_KEY {
        Some("shows that the source is an unfinished copy itself".to_owned())
    } else {
        None
    }
}

/// Reads all of `source`, and fails if `target` would refuse a part of it.
pub async fn check_limits(source: &EtcdClient, target: &EtcdClient) -> Result {
    let (mut findings, mut progress) = (Findings::default(), PassProgress::new("checking"));
    let mut largest = BTreeSet::new();
    let (mut pager, mut next) = (Pager::new(source), Some(UNBOUNDED));
    while let Some(start) = next {
        let page = pager.read(start, UNBOUNDED).await?;
        for row in &page.rows {
            if let Some(problem) = key_problem(&row.key) {
                findings.add(format!("{} {problem}", key_name(&row.key)));
                continue;
            }
            // A shared key would keep its whole page in memory.
            let key = Bytes::copy_from_slice(&row.key);
            largest.insert((row.value.len(), key));
            if largest.len() > LISTED_MAX {
                largest.pop_first();
            }
        }
        progress.advance(page.rows.len(), page.count);
        next = page.next;
    }
    for (len, key) in largest.into_iter().rev() {
        let name = key_name(&key);
        if let Err(error) = probe(target, key, len).await {
            match error.kind {
                CallErrorKind::Transient | CallErrorKind::Forbidden => return Err(error.into()),
                _ => findings.add(format!("{name} with a value of {len} bytes: {error}")),
            }
        }
    }
    if source.leases().await?.len() as u64 > LEASES_MAX {
        findings.add(format!("there are more than {LEASES_MAX} leases"));
    }
    findings.verdict("the target cannot take all of the source, so nothing was written")
}
