//! Remembers facts about the peers: the latest process start of each node, and the log entries that each peer has acknowledged
//! while this node was the leader.
//!
//! A node whose data directory was restored from an older copy has lost votes and entries that it promised to keep. There are two
//! signs of this. First, each process start on a data directory gets a new number. If a process reports a smaller number than an
//! earlier one did, or the same number as another process, the directory was copied or restored. Second, a follower never loses
//! entries that it has acknowledged to the current leader. If it lacks such an entry, its data was lost. A response that reveals
//! such a loss must not reach the core, because the core considers the loss impossible and stops.
//!
//! The starts are stored on the disk, so this node still knows them after a restart. The acknowledgements are kept only in
//! memory. If processes run on two copies of a directory and neither copy has lost data, this node accepts the process with the
//! larger start number. If the numbers are equal, it accepts the one that contacted it first.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use quorate_machine::mutants;
use quorate_machine::mutants::Mutant;
use quorate_storage::identity::{Boot, DataDir, Starts};
use quorate_storage::{LogId, Vote, now, watch};

use crate::core::blocking;

/// Handle to the history; clones share it.
#[derive(Clone, Debug, Default)]
pub struct BootHistory(Arc<Mutex<Inner>>);

#[derive(Debug, Default)]
struct Inner {
    /// Data directory and latest process start of each node that has contacted this node.
    starts: Starts,
    /// Sends the starts to the task that stores them, whenever they change.
    keeper: Option<watch::Sender<Starts>>,
    /// Time when this node first learned of the latest start of each node.
    since: BTreeMap<u64, Instant>,
    /// Last log entry that each peer has acknowledged, and the vote under which this node was the leader at that time.
    held: BTreeMap<u64, (Vote, LogId)>,
    /// Peers that have lost acknowledged entries. For each peer, contains the process start during which the loss was noticed,
    /// and a description of the loss.
    lost: BTreeMap<u64, (Boot, String)>,
}

/// Advice to the operator of a node whose data directory was restored or copied.
const REMEDY: &str =
    "Set that directory aside and rejoin with a new node id (quorate node replace)";

impl BootHistory {
    /// Creates a history that begins with the starts stored in `dir`. New starts are stored there, too.
    pub fn kept(dir: &Arc<DataDir>) -> BootHistory {
        let starts = dir.starts_heard().unwrap_or_else(|why| {
            tracing::warn!(
                "cannot read the recorded starts of other nodes, so the record begins again: {why}"
            );
            Starts::new()
        });
        let (keeper, changes) = watch::channel(starts.clone());
        // The reference is weak, because the directory must be released once its node has ended.
        tokio::spawn(keep(Arc::downgrade(dir), changes));
        BootHistory(Arc::new(Mutex::new(Inner {
            starts,
            keeper: Some(keeper),
            ..Inner::default()
        })))
    }

    /// Records that node `node` has started a process on the data directory `uuid`. `boot` identifies this start. `Err` gives the
    /// reason if requests of this process must be refused.
    pub fn start(&self, node: u64, uuid: [u8; 16], boot: Boot) -> Result<(), String> {
        let mut inner = self.0.lock();
        inner.check(node, uuid, boot)?;
        if inner.starts.insert(node, (uuid, boot)) != Some((uuid, boot)) {
            inner.since.insert(node, now());
            if let Some(keeper) = &inner.keeper {
                keeper.send_replace(inner.starts.clone());
            }
        }
        Ok(())
    }

    /// Returns whether this node first learned of the latest start of node `node` less than `wait` ago. In that case, `node` may
    /// have started only recently.
    pub fn is_new(&self, node: u64, wait: Duration) -> bool {
        let since = self.0.lock().since.get(&node).copied();
        since.is_some_and(|since| now().saturating_duration_since(since) < wait)
    }

    /// Compares the process start `boot` of node `node` with the latest known start of that node. `Err` describes the problem.
    pub fn check(&self, node: u64, uuid: [u8; 16], boot: Boot) -> Result<(), String> {
        self.0.lock().check(node, uuid, boot)
    }

    /// Records that `peer` has acknowledged all log entries up to `last`. `vote` is the vote under which this node is the leader.
    pub fn acknowledged(&self, peer: u64, vote: Vote, last: Option<LogId>) {
        let Some(last) = last else {
            return;
        };
        let mut inner = self.0.lock();
        let held = inner.held.entry(peer).or_insert((vote, last));
        if held.0 != vote || held.1 < last {
            *held = (vote, last);
        }
    }

    /// Checks a response in which `peer` says that it lacks log entry `at`. If the peer acknowledged that entry earlier, while
    /// this node led under the same `vote`, the peer has lost data. In that case, returns the reason to reject the response, and
    /// otherwise `None`.
    pub fn lost(&self, peer: u64, vote: Vote, at: LogId) -> Option<String> {
        let mut inner = self.0.lock();
        let (under, last) = *inner.held.get(&peer)?;
        if under != vote || at.index > last.index || mutants::on(Mutant::OldIdAfterWipe) {
            return None;
        }
        let why = format!(
            "node {peer} has lost log entry {}, which it had on its disk: its data directory was restored from an older copy. \
             {REMEDY}",
            at.index
        );
        // The start of a peer is unknown until the peer has contacted this node.
        if let Some((_, boot)) = inner.starts.get(&peer).copied() {
            inner.lost.insert(peer, (boot, why.clone()));
        }
        Some(why)
    }

    /// Returns the reason to send no requests to `peer`, if it has lost acknowledged entries and has not restarted since.
    pub fn refuses(&self, peer: u64) -> Option<String> {
        let inner = self.0.lock();
        let (boot, why) = inner.lost.get(&peer)?;
        let is_newest = inner
            .starts
            .get(&peer)
            .is_some_and(|(_, known)| known == boot);
        is_newest.then(|| why.clone())
    }
}

/// Saves the latest known process start of each node to the disk whenever one of them changes, until this node ends.
async fn keep(dir: Weak<DataDir>, mut changes: watch::Receiver<Starts>) {
    while changes.changed().await.is_ok() {
        let starts = changes.borrow_and_update().clone();
        let Some(dir) = dir.upgrade() else {
            return;
        };
        if let Err(error) = blocking::io(move || dir.keep_starts(&starts)).await {
            tracing::warn!("cannot save the recorded starts of other nodes: {error}");
        }
    }
}

impl Inner {
    fn check(&self, node: u64, uuid: [u8; 16], boot: Boot) -> Result<(), String> {
        if let Some((known, newest)) = self.starts.get(&node)
            && *known == uuid
        {
            check_start(node, *newest, boot)?;
        }
        match self.lost.get(&node) {
            Some((lost, why)) if *lost == boot => Err(why.clone()),
            _ => Ok(()),
        }
    }
}

fn check_start(node: u64, newest: Boot, boot: Boot) -> Result<(), String> {
    if boot.number < newest.number {
        return Err(format!(
            "node {node} reports start {} of its data directory, but start {} is already known: the directory was restored \
             from an older copy, or the node runs on a copy. {REMEDY}",
            boot.number, newest.number
        ));
    }
    if boot.number == newest.number && boot.nonce != newest.nonce {
        return Err(format!(
            "two processes claim to be start {} of node {node}: its data directory was restored from an older copy, or one \
             process runs on a copy. {REMEDY}",
            boot.number
        ));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    const DIR: [u8; 16] = [7; 16];

    fn boot(number: u64, nonce: u64) -> Boot {
        Boot { number, nonce }
    }

    fn vote(term: u64) -> Vote {
        Vote {
            term,
            node: 1,
            committed: true,
        }
    }

    fn id(term: u64, index: u64) -> LogId {
        LogId {
            term,
            node: 1,
            index,
        }
    }

    #[test]
    fn the_newest_start_is_listened_to_and_neither_an_older_one_nor_its_double() {
        let heard = BootHistory::default();
        heard.start(2, DIR, boot(4, 1)).unwrap();
        heard.start(2, DIR, boot(4, 1)).unwrap();
        let double = heard.start(2, DIR, boot(4, 2)).unwrap_err();
        assert!(double.contains("two processes"), "{double}");
        heard.start(2, DIR, boot(5, 3)).unwrap();
        let older = heard.start(2, DIR, boot(4, 1)).unwrap_err();
        assert!(
            older.contains("start 4") && older.contains("start 5"),
            "{older}"
        );
        assert!(heard.check(2, DIR, boot(4, 1)).is_err());
        heard.check(2, DIR, boot(6, 1)).unwrap();
        // Starts of other nodes, and starts on other directories, are not compared. They are subject to other checks.
        heard.start(3, DIR, boot(1, 1)).unwrap();
        heard.start(2, [8; 16], boot(1, 1)).unwrap();
    }

    #[test]
    fn a_start_is_new_from_when_it_was_first_heard() {
        let (heard, long, short) = (
            BootHistory::default(),
            Duration::from_secs(60),
            Duration::ZERO,
        );
        assert!(!heard.is_new(2, long), "nothing is known of it");
        heard.start(2, DIR, boot(4, 1)).unwrap();
        assert!(heard.is_new(2, long) && !heard.is_new(2, short));
        let first = heard.0.lock().since[&2];
        heard.start(2, DIR, boot(4, 1)).unwrap();
        assert_eq!(heard.0.lock().since[&2], first);
        heard.start(2, DIR, boot(5, 1)).unwrap();
        assert!(heard.0.lock().since[&2] > first);
    }

    #[test]
    fn who_lacks_what_it_acknowledged_to_the_same_leader_has_lost_it() {
        let heard = BootHistory::default();
        assert_eq!(heard.lost(2, vote(3), id(3, 1)), None);
        heard.acknowledged(2, vote(3), Some(id(3, 9)));
        heard.acknowledged(2, vote(3), Some(id(3, 7)));
        assert!(heard.lost(2, vote(3), id(3, 9)).is_some());
        assert_eq!(heard.lost(2, vote(3), id(3, 10)), None);
        // Under another leader, the peer may have truncated these entries.
        assert_eq!(heard.lost(2, vote(5), id(3, 9)), None);
        heard.acknowledged(2, vote(5), Some(id(5, 4)));
        assert_eq!(heard.lost(2, vote(5), id(5, 5)), None);
    }

    #[test]
    fn who_lost_something_is_refused_until_it_starts_again() {
        let heard = BootHistory::default();
        heard.acknowledged(2, vote(3), Some(id(3, 9)));
        // The start of a node is unknown until the node has contacted this one.
        assert!(heard.lost(2, vote(3), id(3, 9)).is_some());
        assert_eq!(heard.refuses(2), None);
        heard.start(2, DIR, boot(4, 1)).unwrap();
        assert!(heard.lost(2, vote(3), id(3, 9)).is_some());
        assert!(
            heard
                .refuses(2)
                .is_some_and(|why| why.contains("has lost log entry 9"))
        );
        assert!(heard.start(2, DIR, boot(4, 1)).is_err());
        assert!(heard.check(2, DIR, boot(4, 1)).is_err());
        heard.start(2, DIR, boot(5, 1)).unwrap();
        assert_eq!(heard.refuses(2), None);
    }
}
