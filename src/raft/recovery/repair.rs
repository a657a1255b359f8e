//! Opens the state when a node starts, and restores it if it is damaged or does not fit the log.
//!
//! As long as the log is intact, a lost state can be restored: all its data was committed, so a snapshot and the log entries
//! after it give the same state. A state that is damaged or does not fit the log is set aside, and a new one is made from the
//! first usable source. The first choice is the log alone, if it was never purged. The second choice is this node's newest
//! snapshot whose files all match its manifest. The last choice is a snapshot of a peer ([`Opening::fetch`]).
//!
//! The repair is safe for the following reasons. It happens before the core is built. Until then, this node answers no peer and
//! no client, as if it were down. Consensus relies only on the vote of this node and on the entries that it has acknowledged.
//! Both are in the log, and the repair keeps them. A snapshot is used only if it includes all entries that were purged from the
//! log, so no entry is missing after the snapshot. The node that made the snapshot had applied all its entries, so they are
//! committed. If the log has a different entry where the snapshot ends, that entry and all later ones can never be committed, and
//! only these are deleted. The core then finds the same data as after an ordinary crash, either during the installation of a
//! snapshot or long after the last flush. This node serves no reads until it has applied everything that was committed when it
//! first had contact with a leader. This includes all data that it has ever shown to clients.
//!
//! # Snapshots of peers
//!
//! A node that has no state to start from fetches a snapshot from a peer ([`Opening::fetch`]). Any running member can provide it, because a
//! member applies only committed entries.
//!
//! The node uses unary calls, because its consensus core does not run yet and cannot receive a snapshot transfer. It first
//! requests the manifest, and then the data that it lacks, chunk by chunk. Every file is verified against the manifest. If the
//! peer goes away, the data that has arrived is kept. The node then asks another peer, and requests from it only the files, or
//! parts of files, that are still missing.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use std::{fs, io};

use anyhow::{Context, bail, ensure};
use quorate_machine::Fault;
use quorate_storage::identity::DataDir;
use quorate_storage::log::Log;
use quorate_storage::snapshot::{Missing, SnapshotManifest, Staging};
use quorate_storage::state::{State, Unusable};
use quorate_storage::{Kind, LogEntry, LogId, directory, log, now, snapshot, state};

use crate::core::{Member, Options, RaftStoredMembership, blocking, convert};
use crate::health::disk_space::marks;
use crate::members::{Verdict, ask_about_me, refuse};
use crate::network::ask_member;
use crate::network::unary::UnaryCall;
use crate::store::StateStore;
use crate::store::log_store::written;
use crate::wire::{Call, FetchReply, FetchRequest, rare};

/// Number of bytes that are read from the log at once.
const READ_BYTES: u64 = 8 << 20;

/// Everything that is needed to open the state of a node.
pub struct Opening {
    pub dir: Arc<DataDir>,
    pub log: Log,
    pub state: state::StateOptions,
    pub options: Options,
    /// Function that sends requests to other nodes.
    pub call: UnaryCall,
    /// Set if no other node may be asked for a snapshot, because this node is the only one left.
    pub is_alone: bool,
}

/// Result of checking whether the log continues where a state ends.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Fit {
    /// The log continues from the end of the state.
    Good,
    /// The log lacks entries that follow the state, or has a different entry where the state ends. The text explains why the
    /// state cannot be used.
    Unfit(String),
    /// The log ends before the state does.
    Ahead,
}

impl Opening {
    /// Opens the state. If it cannot be used as it is, restores it from another source.
    ///
    /// # Errors
    /// If the state cannot be opened for a temporary reason, if the log has lost entries, or if no other node can provide the
    /// state. The message says how to proceed.
    pub async fn open(&self) -> anyhow::Result<State> {
        let state = match self.try_open().await? {
            Ok(state) => match self.fit(state.applied().log_id)? {
                Fit::Good => return Ok(state),
                // An empty state holds no data, so it is not set aside.
                Fit::Unfit(_) if state.applied().log_id.is_none() => state,
                Fit::Unfit(why) => {
                    drop(state);
                    self.renew(&why).await?
                }
                // A rebuilt state would fit the shorter log, and hide that this node has lost entries which it acknowledged.
                Fit::Ahead => return self.ahead(state),
            },
            Err(Unusable::Refused(error)) => return Err(error.into()),
            Err(Unusable::Damaged(why)) => self.renew(&why).await?,
            Err(Unusable::Outvoted(why)) => {
                self.empty_snapshots().await?;
                self.renew(&why).await?
            }
        };
        self.fill(&state).await?;
        Ok(state)
    }

    /// Durably makes all snapshots of this node unusable, because the state may already have been wrong when they were made. This
    /// must happen before the state is set aside. After that, no file records that the state was wrong, so a start after a crash
    /// would trust the snapshots.
    async fn empty_snapshots(&self) -> anyhow::Result<()> {
        // Snapshots that an earlier start has emptied are emptied again, because a power cut could bring back files that it
        // deleted.
        let mut snapshots = entries(&self.dir.snapshots_dir())?;
        // An entry whose kind cannot be read now may be a snapshot.
        snapshots.retain(|path| !path.is_file());
        let emptied = blocking::io(move || {
            let mut all = snapshots.iter();
            all.try_for_each(|path| snapshot::empty(path))
        });
        emptied.await.context(
            "cannot delete the snapshots of this node, which were made from a state that differs from the majority",
        )
    }

    /// Opens the state. The inner error tells whether the state must be set aside.
    async fn try_open(&self) -> io::Result<Result<State, Unusable>> {
        let (path, settings) = (self.dir.state_dir(), self.state);
        blocking::run(move || State::open(&path, settings)).await
    }

    /// Sets the state aside because of `why`, and creates an empty one.
    async fn renew(&self, why: &str) -> anyhow::Result<State> {
        let path = self.dir.state_dir();
        let aside = State::set_aside(&path, why)
            .with_context(|| format!("{why}; the state cannot be set aside"))?;
        tracing::error!("{why}; it is kept as {}", aside.display());
        match self.try_open().await? {
            Ok(state) => Ok(state),
            Err(Unusable::Refused(error)) => Err(error.into()),
            Err(Unusable::Damaged(why) | Unusable::Outvoted(why)) => {
                bail!("{why}, although this state is new: check the disk")
            }
        }
    }

    /// Fills an empty state with the data up to the index where the log continues. Uses a snapshot of this node if one is usable,
    /// and otherwise a snapshot of a peer.
    async fn fill(&self, state: &State) -> anyhow::Result<()> {
        let Some(purged) = self.log.state().purged else {
            tracing::info!("rebuilding the state from the log, which is complete");
            return Ok(());
        };
        let Some(useless) = self.fill_from_own(state).await? else {
            return Ok(());
        };
        let members = self.members().await?;
        let (path, manifest) = self.fetch(members, purged.index).await?;
        // The order matters. `make_way` can shorten the log, and the note must name the end that a start will find. The note
        // precedes the installation, or a start after a crash would take the state for a sign of lost entries.
        let last = self.make_way(&manifest).await?;
        let (over, log_end) = (path.clone(), self.log.state().last);
        blocking::io(move || snapshot::note_log(&over, log_end)).await?;
        install(state, path.clone(), State::install)
            .await
            .with_context(|| format!("cannot install the snapshot in {}", path.display()))?;
        tracing::info!(
            index = last.index,
            "restored the state from the snapshot of a peer"
        );
        Ok(delete(&useless)?)
    }

    /// Fills the state from a snapshot of this node and returns `None`. If no snapshot is usable, returns the damaged ones. They
    /// must not be deleted before the state is restored, because they contain the addresses of the other members.
    async fn fill_from_own(&self, state: &State) -> anyhow::Result<Option<Vec<PathBuf>>> {
        let mut useless = Vec::new();
        for (path, manifest) in self.own_snapshots()? {
            match self.fit(manifest.applied.log_id)? {
                Fit::Good => {}
                // This node received the snapshot, but crashed before it purged the log.
                Fit::Ahead if snapshot::is_over_log(&path, self.log.state().last) => {}
                Fit::Ahead | Fit::Unfit(_) => continue,
            }
            let checking = (path.clone(), manifest.clone());
            let checked = blocking::run(move || snapshot::verify(&checking.0, &checking.1)).await?;
            let installed = match checked {
                Ok(()) => install(state, path.clone(), State::install_without_filter).await,
                Err(error) => Err(error.into()),
            };
            match installed {
                Ok(()) => {
                    let index = manifest.applied.log_id.map(|id| id.index);
                    tracing::info!(index, "restored the state from a snapshot of this node");
                    delete(&useless)?;
                    return Ok(None);
                }
                Err(why) => {
                    tracing::error!("cannot use a snapshot of this node: {why:#}");
                    useless.push(path);
                }
            }
        }
        Ok(Some(useless))
    }

    /// Returns the complete snapshots of this node, the newest first. Checks only the names and sizes of their files.
    pub fn own_snapshots(&self) -> io::Result<Vec<(PathBuf, SnapshotManifest)>> {
        let mut found = Vec::new();
        for path in entries(&self.dir.snapshots_dir())? {
            if let Ok(manifest) = snapshot::read(&path) {
                found.push((path, manifest));
            }
        }
        found.sort_by_key(|(_, manifest)| std::cmp::Reverse(manifest.applied.log_id));
        Ok(found)
    }

    /// Handles a state that is ahead of the log. After a crash between the installation of a snapshot and the purge of the log,
    /// such a state is usable. In all other cases, the log has lost its end, which is an error.
    fn ahead(&self, state: State) -> anyhow::Result<State> {
        let applied = state.applied().log_id;
        let last = self.log.state().last;
        let mut snapshots = self.own_snapshots()?.into_iter();
        if snapshots.any(|(path, manifest)| {
            manifest.applied.log_id == applied && snapshot::is_over_log(&path, last)
        }) {
            return Ok(state);
        }
        let last = last.map(|last| last.index);
        bail!(
            "the log in {} ends at index {last:?}, but the state has applied index {:?}: entries and votes that this node \
             acknowledged are lost, so the node must not rejoin with this data. Set {} aside and rejoin with a new node id \
             (quorate node replace)",
            self.dir.log_dir().display(),
            applied.map(|applied| applied.index),
            self.dir.path().display(),
        )
    }

    /// Checks whether the log continues where a state ends. `applied` is the last entry that the state has applied.
    fn fit(&self, applied: Option<LogId>) -> io::Result<Fit> {
        let held = self.log.state();
        let Some(applied) = applied else {
            return Ok(match held.purged {
                None => Fit::Good,
                Some(purged) => Fit::Unfit(format!(
                    "the state is empty, but the log begins after index {}",
                    purged.index
                )),
            });
        };
        if held.last.is_none_or(|last| last.index < applied.index) {
            return Ok(Fit::Ahead);
        }
        if held
            .purged
            .is_some_and(|purged| applied.index < purged.index)
        {
            return Ok(Fit::Unfit(format!(
                "the state ends at index {}, but the log begins at index {}",
                applied.index,
                held.purged.map_or(0, |purged| purged.index + 1)
            )));
        }
        // The index alone proves nothing, because entries of different leaders can have the same one.
        let logged = entry_id(&self.log, applied.index)?;
        Ok(match logged == Some(applied) {
            true => Fit::Good,
            false => Fit::Unfit(format!(
                "the state belongs to another log: it ends at {applied:?}, but the log of this node has {logged:?} there"
            )),
        })
    }

    /// Saves a vote for the leader that wrote the committed entry `last`, unless the saved vote is at least as new. From then on,
    /// this node refuses all earlier leaders. The core does the same when it receives a snapshot from that leader or a later one.
    async fn promise_no_less(&self, last: LogId) -> anyhow::Result<()> {
        // In openraft, two leaders can have the same term. The leader with the larger node id has then replaced the other one.
        let vote = last.vote();
        if self.log.state().vote >= Some(vote) {
            return Ok(());
        }
        Ok(written(|done| self.log.save_vote(vote, done)).await?)
    }

    /// Durably deletes the log entries that contradict the snapshot that `manifest` describes. Also replaces a vote that is older
    /// than the snapshot. Returns the last entry in the snapshot.
    pub async fn make_way(&self, manifest: &SnapshotManifest) -> anyhow::Result<LogId> {
        let last = manifest.applied.log_id.context("the snapshot is empty")?;
        self.promise_no_less(last).await?;
        let logged = entry_id(&self.log, last.index)?;
        if logged.is_none_or(|logged| logged == last) {
            return Ok(last);
        }
        if self
            .log
            .state()
            .purged
            .is_some_and(|purged| last.index <= purged.index)
        {
            bail!(
                "a snapshot ends at {last:?}, which contradicts the purged part of this node's log: {logged:?}"
            );
        }
        let before = last.index.checked_sub(1);
        let before = before
            .map(|before| entry_id(&self.log, before))
            .transpose()?;
        tracing::info!(
            "deleting the log entries from index {} on, which were never committed",
            last.index
        );
        self.log.truncate_after(before.flatten());
        // A truncation has no callback, so an empty append waits for it. A crash must not bring the entries back once the state
        // contradicts them.
        written(|done| self.log.append(Vec::new(), done)).await?;
        Ok(last)
    }

    /// Returns the newest membership in the log. If the log contains none, returns the newest one in the manifests of this node's
    /// snapshots, including incomplete snapshots.
    async fn members(&self) -> anyhow::Result<RaftStoredMembership> {
        let log = self.log.clone();
        let logged = blocking::run(move || last_membership(&log)).await??;
        let mut newest: Option<(Option<LogId>, bytes::Bytes)> = None;
        for path in entries(&self.dir.snapshots_dir())? {
            if let Ok(manifest) = snapshot::manifest(&path)
                && let Some(membership) = manifest.applied.membership
                && newest
                    .as_ref()
                    .is_none_or(|(known, _)| *known < manifest.applied.log_id)
            {
                newest = Some((manifest.applied.log_id, membership));
            }
        }
        let found = logged
            .map(|entry| entry.body)
            .or(newest.map(|(_, body)| body));
        let found = found.with_context(|| {
            format!(
                "the state and all snapshots are lost, so the other nodes of the cluster are unknown. Set {} aside and rejoin \
                 with a new node id (quorate node replace)",
                self.dir.path().display()
            )
        })?;
        convert::decode_membership(&found).map_err(anyhow::Error::msg)
    }
}

/// Returns the id of the log entry at `index`, if the log contains this entry or was purged exactly up to it.
fn entry_id(log: &Log, index: u64) -> io::Result<Option<LogId>> {
    let purged = log.state().purged;
    if purged.is_some_and(|purged| purged.index == index) {
        return Ok(purged);
    }
    let entry = log.read(index..index + 1, 1)?.pop();
    Ok(entry
        .filter(|entry| entry.id.index == index)
        .map(|entry| entry.id))
}

/// Returns the last log entry that contains a membership.
pub fn last_membership(log: &Log) -> io::Result<Option<LogEntry>> {
    let held = log.state();
    let mut next = held.purged.map_or(0, |purged| purged.index + 1);
    let end = held.last.map_or(0, |last| last.index + 1);
    let mut found = None;
    while next < end {
        let read = log.read(next..end, READ_BYTES)?;
        let Some(last) = read.last() else { break };
        next = last.id.index + 1;
        let memberships = read
            .into_iter()
            .filter(|entry| entry.kind == Kind::Membership);
        found = memberships.last().or(found);
    }
    Ok(found)
}

fn delete(snapshots: &[PathBuf]) -> io::Result<()> {
    snapshots.iter().try_for_each(fs::remove_dir_all)
}

/// Replaces `state` with the snapshot in `path`, by calling `how`.
async fn install(
    state: &State,
    path: PathBuf,
    how: fn(&State, &Path) -> Result<(), Fault>,
) -> anyhow::Result<()> {
    let state = state.clone();
    Ok(blocking::run(move || how(&state, &snapshot::state_dir(&path))).await??)
}

/// Returns the paths of everything in `dir`. A missing directory counts as empty.
fn entries(dir: &Path) -> io::Result<Vec<PathBuf>> {
    let entries = directory::found(fs::read_dir(dir))?.into_iter().flatten();
    entries.map(|entry| Ok(entry?.path())).collect()
}

/// Opens the log in `dir`.
pub async fn open_log(dir: &DataDir, options: log::LogOptions) -> anyhow::Result<Log> {
    let (path, uuid) = (dir.log_dir(), dir.identity().node_uuid);
    let open = move || Log::open(&path, &uuid, options);
    Ok(tokio::task::spawn_blocking(open).await??)
}

/// Purges the log if it ends before the state does. The log can end too early after a crash between the installation of a
/// snapshot and the purge of the log. No entry of such a log is needed, because the snapshot replaces them. When this function
/// returns, the purge is durable. The snapshot may be deleted only then, because until then it is the only proof that the state
/// may be ahead of the log.
///
/// # Errors
/// If the disk fails.
pub async fn forget_what_the_state_is_past(
    log: &Log,
    state: &impl StateStore,
) -> anyhow::Result<()> {
    let last = log.state().last;
    if let Some(applied) = state.applied().log_id
        && last.is_some_and(|last| last.index < applied.index)
    {
        log.purge(applied);
        written(|done| log.append(Vec::new(), done)).await?;
    }
    Ok(())
}

/// Name of the directory where received files are staged. The files of a snapshot that a leader sends are staged there, too.
const INCOMING: &str = "incoming";

/// Minimum time between two warnings that no peer has provided a snapshot.
const TELL_EVERY: Duration = Duration::from_secs(60);

/// A peer that is asked for a snapshot.
struct Source<'a> {
    opening: &'a Opening,
    id: u64,
    member: &'a Member,
}

impl Opening {
    /// Fetches a snapshot that ends at log index `reach` or later from any of `members`. Tries until it succeeds, however long
    /// that takes. The returned snapshot is complete and verified, and is one of this node's own snapshots from then on.
    ///
    /// # Errors
    /// If there is no other member, or this node is not allowed to ask other members. Also if a member reports that this node was
    /// removed, or that it runs on a copied data directory.
    pub async fn fetch(
        &self,
        members: RaftStoredMembership,
        reach: u64,
    ) -> anyhow::Result<(PathBuf, SnapshotManifest)> {
        let me = self.dir.identity().node_id;
        let peers: Vec<(u64, Member)> = members
            .nodes()
            .filter(|(id, _)| **id != me)
            .map(|(id, member)| (*id, member.clone()))
            .collect();
        if peers.is_empty() || self.is_alone {
            bail!(
                "the state is lost, there is no intact snapshot, and this is the only node left in its cluster. Restore a \
                 copy of {} that matches the log, or make a new cluster from a backup",
                self.dir.state_dir().display()
            );
        }
        tracing::warn!(
            "this node has no state and requests a snapshot up to log index {reach} or later from its peers"
        );
        let mut told = None;
        loop {
            for (id, member) in &peers {
                let source = Source {
                    opening: self,
                    id: *id,
                    member,
                };
                let why = match source.get(reach).await {
                    Ok(got) => return Ok(got),
                    Err(why) => why,
                };
                // A peer that knows that this node no longer belongs to the cluster will never provide a snapshot, so trying
                // again would be pointless.
                self.check_still_member(*id, member).await?;
                let is_due = told.is_none_or(|told| now().duration_since(told) > TELL_EVERY);
                if is_due {
                    tracing::warn!(
                        "cannot get a snapshot from node {id} at {}: {why:#}",
                        member.peer_addr
                    );
                    told = Some(now());
                }
            }
            tokio::time::sleep(self.options.heartbeat).await;
        }
    }

    /// Asks node `id` whether this node, with its data directory, still belongs to the cluster.
    ///
    /// # Errors
    /// If this node no longer belongs to the cluster. The error gives the reason.
    async fn check_still_member(&self, id: u64, member: &Member) -> anyhow::Result<()> {
        let verdict = ask_about_me(&self.dir, &self.call, id, &member.peer_addr).await;
        match verdict {
            None => Ok(()),
            Some(Verdict::NoMember(why)) => bail!(why),
            Some(Verdict::Copy(why)) => {
                refuse(&self.dir, &why).await?;
                bail!(why)
            }
        }
    }
}

impl Source<'_> {
    async fn get(&self, reach: u64) -> anyhow::Result<(PathBuf, SnapshotManifest)> {
        let bytes = match self.ask(FetchRequest::SnapshotManifest { reach }).await? {
            FetchReply::SnapshotManifest(bytes) => bytes,
            _ => bail!("the node has no such snapshot yet"),
        };
        let manifest = SnapshotManifest::decode(&bytes).map_err(anyhow::Error::msg)?;
        let last = self.check(&manifest, reach)?;
        let dir = self.opening.dir.snapshots_dir();
        let own = self.opening.own_snapshots()?.into_iter().next();
        let (staged, wanted) = (dir.join(INCOMING), manifest.clone());
        let begun = blocking::run(move || {
            let own = own.as_ref().map(|(path, own)| (path.as_path(), own));
            Staging::begin(&staged, wanted, own)
        });
        let (mut staging, missing) = begun.await??;
        let total = manifest.bytes();
        self.check_room(manifest.lacks(&missing)).await?;
        tracing::info!(
            from = self.id,
            total,
            files = missing.len(),
            "fetching a snapshot"
        );
        for missing in missing {
            staging = self.file(staging, last, missing).await?;
        }
        let path = fresh_path(&dir)?;
        let to = path.clone();
        let staged = dir.join(INCOMING);
        let filter_bytes_max = self.opening.state.filter_bytes_max();
        blocking::io(move || {
            staging.assemble(&to, filter_bytes_max)?;
            Staging::clear(&staged)
        })
        .await?;
        Ok((path, manifest))
    }

    /// Checks that the snapshot of `manifest` belongs to this cluster and ends at log index `reach` or later. Returns the last
    /// entry in the snapshot.
    fn check(&self, manifest: &SnapshotManifest, reach: u64) -> anyhow::Result<LogId> {
        let mine = self.opening.dir.identity().cluster_id;
        ensure!(
            manifest.cluster == mine,
            "its snapshot belongs to another cluster"
        );
        let last = manifest.applied.log_id.context("its snapshot is empty")?;
        ensure!(
            last.index >= reach,
            "its snapshot ends too early, at log index {}",
            last.index
        );
        Ok(last)
    }

    /// Checks that another `lacks` bytes fit on the disk without making it full. Damaged states that were set aside are still on
    /// the same disk. A disk that was large enough before may therefore be too small now. Only the operator can decide to delete
    /// these states.
    async fn check_room(&self, lacks: u64) -> anyhow::Result<()> {
        let (dir, options) = (self.opening.dir.clone(), self.opening.options.space);
        let (free, aside) = blocking::run(move || {
            let root = dir.state_dir();
            let beside = root.parent().unwrap_or(Path::new("."));
            Ok::<_, io::Error>((directory::free_space(beside)?, State::aside(&root)?))
        })
        .await??;
        let reserve = marks(&options, free.size).full_bytes;
        match free.bytes >= lacks.saturating_add(reserve) {
            true => Ok(()),
            false => bail!(no_room(lacks, reserve, free.bytes, &aside)),
        }
    }

    /// Fetches and stages the missing part of a file.
    async fn file(
        &self,
        mut staging: Staging,
        last: LogId,
        missing: Missing,
    ) -> anyhow::Result<Staging> {
        let entry = staging.manifest().files[missing.file].clone();
        let (mut offset, place) = (missing.offset, missing.file);
        while offset < entry.size {
            let file = u32::try_from(place).context("too many files")?;
            let bytes = match self.ask(FetchRequest::Chunk { last, file, offset }).await? {
                FetchReply::Chunk(bytes) if !bytes.is_empty() => bytes,
                _ => bail!("the node no longer has this snapshot"),
            };
            self.keep_to_the_rate(bytes.len()).await;
            let put = move || {
                staging
                    .put(place, offset, &bytes)
                    .map(|_| (bytes.len(), staging))
            };
            let (len, back) = blocking::run(put).await??;
            (offset, staging) = (offset + len as u64, back);
        }
        Ok(staging)
    }

    /// Waits for as long as the transfer of `len` bytes takes at the maximum rate for snapshots.
    async fn keep_to_the_rate(&self, len: usize) {
        let rate = self.opening.options.snapshots.rate;
        if rate > 0 {
            tokio::time::sleep(Duration::from_secs_f64(len as f64 / rate as f64)).await;
        }
    }

    async fn ask(&self, asked: FetchRequest) -> anyhow::Result<FetchReply> {
        let (dir, call) = (&self.opening.dir, &self.opening.call);
        let body = rare::encode(&asked);
        Ok(ask_member(dir, call, Call::Fetch, self.id, self.member, &body).await?)
    }
}

/// Returns the error text for a snapshot whose missing `lacks` bytes do not fit on the disk.
fn no_room(lacks: u64, reserve: u64, free: u64, aside: &[PathBuf]) -> String {
    let aside: Vec<String> = aside
        .iter()
        .map(|path| path.display().to_string())
        .collect();
    let advice = match aside.is_empty() {
        true => "free space on the disk".to_owned(),
        false => format!(
            "free space on the disk; the node does not need the damaged states that it set aside, so you can delete them: {}",
            aside.join(", ")
        ),
    };
    format!(
        "the snapshot needs {lacks} more bytes, {reserve} bytes must stay free, and only {free} bytes are free: {advice}"
    )
}

/// Returns a path in `dir` for a new snapshot. Its number is larger than those of all existing snapshots.
fn fresh_path(dir: &Path) -> anyhow::Result<PathBuf> {
    let number = |path: PathBuf| path.file_name()?.to_str()?.parse::<u64>().ok();
    let last = entries(dir)?.into_iter().filter_map(number).max();
    Ok(dir.join(format!("{:010}", last.map_or(0, |last| last + 1))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn where_there_is_no_room_it_is_said_what_can_be_deleted() {
        let root = tempfile::tempdir().unwrap();
        let state = root.path().join("state");
        for name in ["state", "state.damaged-2", "state.damaged-1", "snapshots"] {
            fs::create_dir(root.path().join(name)).unwrap();
        }
        let aside = State::aside(&state).unwrap();
        let both = ["state.damaged-1", "state.damaged-2"].map(|name| root.path().join(name));
        assert_eq!(aside, both);
        let why = no_room(9, 5, 7, &aside);
        assert!(why.contains("state.damaged-1, "), "{why}");
        assert!(!no_room(9, 5, 7, &[]).contains("set aside"));
    }
}
