//! Recovers a cluster that has lost its majority for good: one remaining node continues alone, as a new cluster.
//!
//! The recovery changes the data directory of a stopped node. The new cluster has only the log entries that this node has.
//! Entries that only other nodes had are lost. Entries of this node whose outcome was still unknown count as committed in the new
//! cluster. The data can therefore contradict that of the old cluster. For this reason, the new cluster has another id, and
//! refuses nodes of the old cluster that return later.
//!
//! The recovery takes effect in a single step, the rename of the identity file. This file contains the id of the new cluster, and
//! the id of the log entry that makes this node the only member. From then on, this node and the nodes of the old cluster refuse
//! each other. The node does not start before that entry is in its log ([`finish`]). The content of the entry depends only on the
//! identity and the log, so writing it can be repeated after a crash.
//!
//! # Restore of a backup
//!
//! [`finish_restore`] makes a new cluster of one node, with all the data in a backup.
//!
//! The new cluster is separate from the one that was backed up: it has a new, unique id and a higher epoch. The nodes of the two
//! clusters refuse each other, so both clusters can run at the same time. The new cluster may reuse node ids of the old one. The
//! votes and acknowledgements that the old nodes gave under these ids do not matter, because no node that relies on them accepts
//! requests from the new cluster.
//!
//! All files are first written to a directory on which no node can start ([`Restoring`]). After the state in the backup has been
//! verified, an entry replaces its tokens if necessary, and one more makes this node the only member. The new log contains only that
//! last entry, so other nodes copy the state. The identity file is written last, and only then can the node start.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, BufReader, Read};
use std::sync::Arc;

use anyhow::{Context, bail, ensure};
use quorate_machine::access_row::{AccessRow, replacing_entry};
use quorate_machine::{ACCESS_KEY, entry, since};
use quorate_storage::backup::{BackupManifest, Summary};
use quorate_storage::identity::{DataDir, Identity, Moved, Restoring};
use quorate_storage::log::Log;
use quorate_storage::state::State;
use quorate_storage::{Applied, Kind, LogEntry, LogId, backup, log, now_ns, state};

use crate::core::{
    Member, Options, RaftMembership, RaftStoredMembership, blocking, convert, epoch,
    upto as ids_upto,
};
use crate::network::unary::CallError;
use crate::recovery::repair::{Opening, forget_what_the_state_is_past, last_membership, open_log};
use crate::store::log_store::written;
use crate::store::{StateStore, meta_of};

/// Data of a stopped node, from which a new cluster with this node as the only member can be made.
pub struct Remains {
    pub(crate) dir: Arc<DataDir>,
    log: Log,
    state: State,
    pub(crate) membership: RaftStoredMembership,
    /// Node id of this node.
    pub node: u64,
    /// Id of the cluster to which this node belongs.
    pub cluster_id: String,
    /// Id of the earlier cluster from which this cluster was recovered. `None` if this cluster was never recovered.
    pub recovered_from: Option<String>,
    /// The other members of the cluster. They do not belong to the new cluster.
    pub others: BTreeMap<u64, Member>,
    /// Last log entry that this node has. Acknowledged writes in later entries are lost.
    pub last: LogId,
    /// Index of the last log entry that this node knows to be committed. The outcome of later entries, up to `last`, is unknown:
    /// their clients may have received an error, or the other nodes may have replaced them. In the new cluster, they count as
    /// committed.
    pub committed: u64,
}

impl Remains {
    /// Opens the data of a stopped node in the same way as its start does. This removes an incomplete write at the end of the
    /// log, rebuilds a damaged state from this node's own data, and finishes an interrupted recovery.
    ///
    /// # Errors
    /// If the data cannot be opened, or the node never belonged to a cluster.
    pub async fn open(
        dir: DataDir,
        log: log::LogOptions,
        state: state::StateOptions,
    ) -> anyhow::Result<Remains> {
        let dir = Arc::new(dir);
        let opening = Opening {
            log: open_log(&dir, log).await?,
            dir: dir.clone(),
            state,
            options: Options::default(),
            call: Arc::new(|_, _, _| {
                Box::pin(async {
                    Err(CallError::Connect(
                        "a recovery does not contact peers".to_owned(),
                    ))
                })
            }),
            is_alone: true,
        };
        let state = opening.open().await?;
        Remains::of(dir, opening.log, state).await
    }

    pub(crate) async fn of(dir: Arc<DataDir>, log: Log, state: State) -> anyhow::Result<Remains> {
        let identity = dir.identity();
        let Some(cluster_id) = identity.cluster_id.clone() else {
            bail!("node {} does not belong to a cluster", identity.node_id);
        };
        forget_what_the_state_is_past(&log, &state).await?;
        finish(&identity, &log, &state).await?;
        let membership = membership(&log, &state).await?;
        let (held, applied) = (log.state(), state.applied().log_id);
        let Some(last) = held.last.max(applied) else {
            bail!("node {} has no data", identity.node_id);
        };
        let others = membership.nodes();
        let others = others.filter(|(id, _)| **id != identity.node_id);
        Ok(Remains {
            node: identity.node_id,
            cluster_id,
            recovered_from: identity.recovered.map(|recovered| recovered.from),
            others: others.map(|(id, member)| (*id, member.clone())).collect(),
            last,
            committed: held.committed.max(applied).map_or(0, |id| id.index),
            dir,
            log,
            state,
            membership,
        })
    }

    /// Returns whether this node is the only voter. Such a node can continue without the others, and needs no recovery.
    pub fn is_alone(&self) -> bool {
        self.membership.voter_ids().eq([self.node])
    }

    /// Makes a new cluster with this node as the only member, and returns the id of the new cluster.
    ///
    /// # Errors
    /// If the node was removed from its cluster, or if the disk fails. After a disk failure, another attempt or the next start of
    /// the node finishes the recovery.
    pub async fn force_new_cluster(&self) -> anyhow::Result<String> {
        if self.membership.get_node(&self.node).is_none() {
            bail!("node {} was removed from its cluster", self.node);
        }
        let voted = self.log.state().vote.map_or(0, |vote| vote.term);
        let at = LogId {
            term: voted.max(self.last.term) + 1,
            node: self.node,
            index: self.last.index + 1,
        };
        // The identity changes before the log does. With the new entry but the old cluster id, this node would lead alone after
        // a crash, and the old members would accept entries from it that no majority has agreed to.
        let cluster_id = self.dir.recover(at)?;
        finish(&self.dir.identity(), &self.log, &self.state).await?;
        Ok(cluster_id)
    }

    /// Returns the access list that the state will have after the last log entry.
    ///
    /// # Errors
    /// If the state or the log cannot be read.
    pub async fn access(&self) -> anyhow::Result<AccessRow> {
        let (mut row, log) = (access_of(&self.state)?, self.log.clone());
        let after = |id: Option<LogId>| id.map_or(0, |id| id.index + 1);
        let (mut next, end) = (after(self.state.applied().log_id), after(log.state().last));
        let follow = move || -> anyhow::Result<AccessRow> {
            while next < end {
                let entries = log.read(next..end, READ_LEN as u64)?;
                next = entries.last().context("the log lacks entries")?.id.index + 1;
                for entry in entries.iter().filter(|entry| entry.kind == Kind::Commands) {
                    row.follow(entry.id.index, &entry.body)
                        .map_err(anyhow::Error::msg)?;
                }
            }
            Ok(row)
        };
        blocking::run(follow).await?
    }

    /// Replaces the access list of the recovered cluster by `list`.
    ///
    /// # Errors
    /// If the cluster has other members, or the disk fails.
    pub async fn replace_access_list(&self, list: &[u8]) -> anyhow::Result<()> {
        // Only a node that is alone may write an entry without asking the others.
        let members = membership(&self.log, &self.state).await?;
        ensure!(
            members.nodes().all(|(id, _)| *id == self.node),
            "the new cluster has further members already: start it, and use `quorate token revoke`"
        );
        // The first start skips revisions only if no entry follows the recovery.
        skip_revisions(&self.dir.identity(), &self.log, entry::CLUSTER_VERSION).await?;
        let last = self.log.state().last.context("the log is empty")?;
        let id = LogId {
            index: last.index + 1,
            ..last
        };
        let entries = vec![replacing_access(id, list)];
        Ok(written(|done| self.log.append(entries, done)).await?)
    }

    /// Closes the state and the log cleanly.
    ///
    /// # Errors
    /// If the disk fails. The node can also start from data that was not closed cleanly.
    pub async fn close(self) -> anyhow::Result<()> {
        let closed = blocking::run(move || {
            let closed = self.state.close();
            self.log.close();
            closed
        });
        closed.await?.map(drop).map_err(anyhow::Error::from)
    }
}

/// If `identity` records an unfinished recovery, finishes it. Writes a vote that makes this node the leader in a later term than
/// any that it knows, and a log entry that makes this node the only member.
///
/// # Errors
/// If the log has lost entries since the recovery began, or if the disk fails.
pub async fn finish(identity: &Identity, log: &Log, state: &impl StateStore) -> anyhow::Result<()> {
    let Some(at) = identity.recovered.as_ref().map(|recovered| recovered.at) else {
        return Ok(());
    };
    let last = log.state().last.max(state.applied().log_id);
    if last >= Some(at) {
        return Ok(());
    }
    if last.is_none_or(|last| last.index + 1 != at.index) {
        bail!(
            "this node became a new cluster at log entry {}, but its log ends at {:?}: log entries are lost. Restore the \
             original data directory",
            at.index,
            last.map(|last| last.index)
        );
    }
    let known = membership(log, state).await?;
    let node = identity.node_id;
    let me = known.get_node(&node).with_context(|| {
        format!(
            "node {node} is not in the membership {}",
            known.membership()
        )
    })?;
    let me = Member {
        uuid: identity.node_uuid.clone(),
        // The ids of all other members count as used.
        ids_upto: ids_upto(&known),
        epoch: epoch(&known) + 1,
        ..me.clone()
    };
    tracing::info!("making a new cluster of node {node} alone");
    Ok(lead_alone(log, alone(at, me)?).await?)
}

/// At the first start after a recovery or a restore, appends the entry that lets the revisions continue above all that the old cluster may
/// have given out. They serve as fencing tokens, so they must not go back with the data. `cluster_version` is the highest one
/// that this node may use.
///
/// # Errors
/// If the disk fails.
pub(crate) async fn skip_revisions(
    identity: &Identity,
    log: &Log,
    cluster_version: u8,
) -> io::Result<()> {
    let began = identity.recovered.as_ref().map(|recovered| recovered.at);
    // While the log ends there, this node is the only member, so no other node must know the entry. No write can come before it.
    let is_known = cluster_version >= since::SKIP_REVISIONS;
    let Some(at) = began.filter(|at| is_known && log.state().last == Some(*at)) else {
        return Ok(());
    };
    let entry = LogEntry {
        id: LogId {
            index: at.index + 1,
            ..at
        },
        kind: Kind::Commands,
        body: entry::new_epoch(now_ns(), cluster_version).into(),
    };
    written(|done| log.append(vec![entry], done)).await
}

/// Returns the last membership in the log of this node, or in its state if the log contains none.
async fn membership(log: &Log, state: &impl StateStore) -> anyhow::Result<RaftStoredMembership> {
    let reading = log.clone();
    let logged = blocking::run(move || last_membership(&reading)).await??;
    let body = logged.map(|entry| entry.body);
    let body = body.or(state.applied().membership);
    let body = body.context("this node has no stored membership")?;
    convert::decode_membership(&body).map_err(anyhow::Error::msg)
}

/// Returns the log entry `at`, which makes the node with the record `me` the only member.
fn alone(at: LogId, me: Member) -> anyhow::Result<LogEntry> {
    let me = Member {
        leaving: false,
        replica: false,
        ..me
    };
    let (voters, nodes) = (BTreeSet::from([at.node]), BTreeMap::from([(at.node, me)]));
    let membership = RaftMembership::new(vec![voters], nodes)?;
    Ok(LogEntry {
        id: at,
        kind: Kind::Membership,
        body: convert::encode_membership(Some(at), &membership),
    })
}

/// Returns the log entry `id`, which replaces the access list by `list`.
fn replacing_access(id: LogId, list: &[u8]) -> LogEntry {
    LogEntry {
        id,
        kind: Kind::Commands,
        body: replacing_entry(list).into(),
    }
}

fn access_of(state: &State) -> anyhow::Result<AccessRow> {
    Ok(AccessRow::of(
        state.view().key(ACCESS_KEY.as_bytes())?.value,
    ))
}

/// Saves a vote that makes this node the leader in the term of `entry`, and appends `entry` to the log.
async fn lead_alone(log: &Log, entry: LogEntry) -> io::Result<()> {
    // The vote comes first, because `finish` takes the entry as proof that nothing is left to do.
    written(|done| log.save_vote(entry.id.vote(), done)).await?;
    written(|done| log.append(vec![entry], done)).await
}

impl Remains {
    /// Makes this node use the new addresses in `members` from its next start on. The new addresses replace all addresses that
    /// were given earlier.
    ///
    /// # Errors
    /// If `members` contains a node that is not a member of the cluster, an address is invalid, two members have the same
    /// address, or the disk fails.
    pub async fn relocate(&self, members: &BTreeMap<u64, Member>) -> anyhow::Result<()> {
        let mut moved = Vec::new();
        let mut taken = BTreeSet::new();
        for (id, member) in members {
            let Some(known) = self.membership.get_node(id) else {
                let ids = self.membership.nodes().map(|(id, _)| id.to_string());
                let ids: Vec<String> = ids.collect();
                bail!(
                    "node {id} is not a member of cluster {}, which has nodes {}",
                    self.cluster_id,
                    ids.join(", ")
                );
            };
            ensure!(
                is_address(&member.peer_addr) && !member.client_url.contains(char::is_whitespace),
                "{member} is not HOST:PORT and a URL"
            );
            let is_new = taken.insert(&member.peer_addr) && taken.insert(&member.client_url);
            ensure!(is_new, "node {id} has the same address as another node");
            moved.push(Moved {
                id: *id,
                from: known.peer_addr.clone(),
                peer_addr: member.peer_addr.clone(),
                client_url: member.client_url.clone(),
            });
        }
        let dir = self.dir.clone();
        Ok(blocking::io(move || dir.set_moved(moved)).await?)
    }
}

fn is_address(text: &str) -> bool {
    let parts = text.rsplit_once(':');
    parts.is_some_and(|(host, port)| {
        !host.is_empty() && !host.contains(char::is_whitespace) && port.parse::<u16>().is_ok()
    })
}

/// Number of bytes that are read from a backup or from the log at once.
const READ_LEN: usize = 256 << 10;

/// Unpacks the state in the backup `input` into `restoring`, and verifies it. This blocks the thread.
///
/// # Errors
/// If the backup is not valid, or the disk fails.
pub fn unpack_backup(
    input: impl Read,
    restoring: &Restoring,
) -> anyhow::Result<(BackupManifest, Summary)> {
    let unpack = || {
        let (input, root) = (
            BufReader::with_capacity(READ_LEN, input),
            restoring.state_dir(),
        );
        let (manifest, summary) = backup::unpack(input, &root)?;
        let problems = backup::check(&root, &manifest, &summary)?;
        ensure!(problems.is_empty(), "{}", problems.join("\n  "));
        anyhow::Ok((manifest, summary))
    };
    unpack().context("the backup cannot be restored")
}

/// Returns the access list of the state in `restoring`. This blocks the thread.
///
/// # Errors
/// If the state cannot be read.
pub fn restored_access(restoring: &Restoring) -> anyhow::Result<AccessRow> {
    let state = State::open(&restoring.state_dir(), state::StateOptions::default())?;
    let row = access_of(&state);
    state.close()?;
    row
}

/// Makes `restoring` the data directory of node `node`, the only member of a new cluster. The
/// directory must have the verified state `applied` of the cluster `from`. Returns the id of the new
/// cluster and its epoch, which is above those of the state and of `me`. An `access_list` replaces that of the state.
///
/// # Errors
/// If the disk fails. No restored data is left then.
pub async fn finish_restore(
    restoring: Restoring,
    from: &str,
    applied: &Applied,
    node: u64,
    me: Member,
    access_list: Option<&[u8]>,
) -> anyhow::Result<(String, u64)> {
    let last = applied.log_id.context("the backup is empty")?;
    let stored = meta_of(applied)?.last_membership;
    let epoch = epoch(&stored).max(me.epoch) + 1;
    let me = Member {
        uuid: restoring.node_uuid().to_owned(),
        ids_upto: 0,
        epoch,
        ..me
    };
    let after = |id: LogId| LogId {
        term: last.term + 1,
        node,
        index: id.index + 1,
    };
    // The state has the new list before the node starts, so a revoked token is never valid in the new cluster.
    let tokens = access_list.map(|list| replacing_access(after(last), list));
    let before = tokens.as_ref().map_or(last, |entry| entry.id);
    let at = after(before);
    let entry = alone(at, me)?;
    apply(&restoring, applied.digest, tokens, entry.clone()).await?;
    write_log(&restoring, before, entry).await?;
    Ok((restoring.finish(from, at)?, epoch))
}

/// Applies the entry with the new `tokens` to the restored state, which must have this `digest`, and then the entry that makes this node the
/// only member.
async fn apply(
    restoring: &Restoring,
    digest: [u8; 32],
    tokens: Option<LogEntry>,
    membership: LogEntry,
) -> anyhow::Result<()> {
    let root = restoring.state_dir();
    let applied = blocking::run(move || {
        let state = State::open(&root, state::StateOptions::default())?;
        let found = state.applied().digest;
        state.apply(&Vec::from_iter(tokens.into_iter().chain([membership])))?;
        state.close()?;
        ensure!(
            found == digest,
            "the restored state has another digest than the backup"
        );
        anyhow::Ok(())
    });
    applied.await?
}

/// Creates a log that begins after entry `before` and contains only `entry`. Also saves a vote that makes this node the leader in
/// the term of `entry`.
async fn write_log(restoring: &Restoring, before: LogId, entry: LogEntry) -> anyhow::Result<()> {
    let (path, uuid) = (restoring.log_dir(), restoring.node_uuid().to_owned());
    let open = move || Log::open(&path, &uuid, log::LogOptions::default());
    let log = blocking::run(open).await??;
    log.purge(before);
    lead_alone(&log, entry).await?;
    blocking::run(move || log.close()).await?;
    Ok(())
}
