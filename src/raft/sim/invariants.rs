//! Checks after every tick that the invariants of the cluster hold, whatever its clients see.
//!
//! - A committed entry stays at its index, and every node that reports it as committed has the same one (log matching).
//! - A leader has every entry that was committed by the leaders before it (leader completeness).
//! - The same entries give the same digest.
//! - While a process lives, neither its vote (a term and a node) nor its committed or applied index goes back.
//! - After a restart, a node's vote is not behind one under which the node led, because it gave that vote to itself.
//!   (Other votes that the node gave shortly before it ended may never have been seen here.)

use std::collections::BTreeMap;
use std::sync::Arc;

use openraft::ServerState;
use openraft::async_runtime::WatchReceiver;
use quorate_storage::{LogEntry, LogId};

use crate::core::{RaftLogId, RaftStoredMembership, convert};
use crate::sim::node::Running;
use crate::sim::trace::Trace;

/// Facts seen so far.
#[derive(Default)]
pub(crate) struct Invariants {
    /// Committed entry at each index, with a hash of its body.
    committed: BTreeMap<u64, (LogId, blake3::Hash)>,
    /// Digest after each index.
    digests: BTreeMap<u64, [u8; 32]>,
    nodes: BTreeMap<u64, Seen>,
    /// Newest term of each node as a leader, in any of its processes.
    led: BTreeMap<u64, u64>,
    /// Newest leader: its term, then its node.
    pub(crate) leader: Option<(u64, u64)>,
    /// The newest committed membership, and the later ones, which may still be committed.
    pub(crate) memberships: BTreeMap<Option<RaftLogId>, Arc<RaftStoredMembership>>,
}

/// Last reported status of a process.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Seen {
    term: u64,
    /// Node for which it votes in that term. A higher node may follow in the same term, a lower one may not.
    votes_for: u64,
    leads: bool,
    /// Number of entries committed.
    committed: u64,
    membership: Option<RaftLogId>,
    applied: Option<LogId>,
}

impl Invariants {
    /// Forgets the status of the last process of a node, because another one replaces it.
    pub(crate) fn restarted(&mut self, id: u64) {
        self.nodes.remove(&id);
    }

    /// Checks a node.
    ///
    /// # Errors
    /// If an invariant is violated; the error names it.
    pub(crate) fn look(&mut self, id: u64, node: &Running, trace: &Trace) -> Result<(), String> {
        self.digests_of(id, node)?;
        let (mut now, before) = (seen(node), self.nodes.get(&id).copied().unwrap_or_default());
        // A core that waits for its disk can report entries that it has not yet passed to the log. They are checked once it has.
        if now.committed > before.committed && is_ahead_of_log(node) {
            now.committed = before.committed;
        }
        if now == before {
            return Ok(());
        }
        self.nodes.insert(id, now);
        trace.note("node", &[id, now.term, u64::from(now.leads), now.committed]);
        // A process that has not read its vote yet reports that it has none.
        let led = self.led.get(&id).filter(|_| now.term > 0);
        let led = led.map(|term| (*term, id)).unwrap_or_default();
        if (now.term, now.votes_for) < (before.term, before.votes_for).max(led)
            || now.committed < before.committed
            || now.applied < before.applied
        {
            let what = match (now.term, now.votes_for) < led {
                true => format!(
                    "node {id} led in term {}, but is back in term {}, in which node {} leads",
                    led.0, now.term, now.votes_for
                ),
                false => format!("node {id} went back from {before:?} to {now:?}"),
            };
            return Err(what);
        }
        self.note_memberships(node);
        // An incoming snapshot counts as committed while it is installed. The digests show whether it was right.
        let from = before.committed.max(in_snapshot(node));
        let is_installing = node.handle.node.snapshots.transfers().receiving().is_some();
        if now.committed > from && !is_installing {
            self.commits(id, node, from, now.committed)?;
        }
        if now.leads && !(before.leads && before.term == now.term) {
            self.leads(id, node, now.term)?;
        }
        Ok(())
    }

    fn note_memberships(&mut self, node: &Running) {
        let metrics = node.handle.node.raft.metrics();
        let metrics = metrics.borrow_watched();
        let (last, committed) = (
            &metrics.membership_config,
            &metrics.committed_membership_config,
        );
        let oldest = self.memberships.keys().next().copied().flatten();
        for membership in [last, committed] {
            self.memberships
                .insert(*membership.log_id(), membership.clone());
        }
        self.memberships = self.memberships.split_off(&oldest.max(*committed.log_id()));
    }

    fn digests_of(&mut self, id: u64, node: &Running) -> Result<(), String> {
        for (index, digest) in node.state.take_digests() {
            if *self.digests.entry(index).or_insert(digest) != digest {
                return Err(format!(
                    "node {id} has another digest after log entry {index} than a node before"
                ));
            }
        }
        Ok(())
    }

    fn commits(&mut self, id: u64, node: &Running, from: u64, to: u64) -> Result<(), String> {
        let entries = read(id, node, from, to)?;
        for (index, entry) in (from..).zip(entries) {
            let told = (entry.id, blake3::hash(&entry.body));
            match self.committed.get(&index) {
                Some(before) if *before != told => {
                    return Err(format!(
                        "node {id} has committed log entry {index} of term {}, where entry {index} of term {} was committed before",
                        entry.id.term, before.0.term
                    ));
                }
                Some(_) => {}
                None => drop(self.committed.insert(index, told)),
            }
        }
        Ok(())
    }

    fn leads(&mut self, id: u64, node: &Running, term: u64) -> Result<(), String> {
        self.leader = self.leader.max(Some((term, id)));
        self.led.insert(id, term);
        let older = |(entry, _): &&(LogId, blake3::Hash)| (entry.term, entry.node) <= (term, id);
        let Some((last, _)) = self.committed.values().rev().find(older) else {
            return Ok(());
        };
        if last.index < in_snapshot(node) {
            return Ok(());
        }
        let held = read(id, node, last.index, last.index + 1);
        match held.as_deref() {
            Ok([entry]) if entry.id == *last => Ok(()),
            _ => Err(format!(
                "node {id} leads in term {term}, but lacks log entry {}, which was committed in term {}",
                last.index, last.term
            )),
        }
    }
}

fn seen(node: &Running) -> Seen {
    let metrics = node.handle.node.raft.metrics();
    let metrics = metrics.borrow_watched();
    let committed = metrics.local_committed.as_ref();
    let vote = convert::vote(&metrics.vote);
    Seen {
        term: vote.term,
        votes_for: vote.node,
        leads: metrics.state == ServerState::Leader,
        committed: committed.map_or(0, |id| id.index + 1),
        membership: *metrics.membership_config.log_id(),
        applied: metrics.last_applied.map(convert::log_id),
    }
}

fn is_ahead_of_log(node: &Running) -> bool {
    let metrics = node.handle.node.raft.metrics();
    let committed = metrics.borrow_watched().local_committed;
    committed.map(convert::log_id) > node.handle.node.log.state().last
}

/// Returns the number of entries in the snapshot of a node. Its log need not have them.
fn in_snapshot(node: &Running) -> u64 {
    let last = node.handle.node.snapshots.last();
    last.map_or(0, |last| last.index + 1)
}

/// Returns the entries from index `from` to before `to`.
fn read(id: u64, node: &Running, from: u64, to: u64) -> Result<Vec<LogEntry>, String> {
    let entries = node.handle.node.log.read(from..to, u64::MAX);
    let entries = entries.map_err(|error| format!("node {id} cannot read its log: {error}"))?;
    if entries.len() as u64 != to - from {
        return Err(format!(
            "node {id} has only {} of the entries {from} to {to}, which are committed",
            entries.len()
        ));
    }
    Ok(entries)
}
