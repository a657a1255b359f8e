//! The commands for the data directory of a stopped node: `quorate verify`, `quorate recover` and `quorate log`. The last one also
//! exports the log of a running node.

use std::fmt::Write as _;
use std::io::{self, BufWriter, ErrorKind, StdoutLock, Write as _};
use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use quorate_machine::Memory;
use quorate_machine::text::Text;
use quorate_storage::audit::AuditReport;
use quorate_storage::directory::keep_private;
use quorate_storage::export::{ExportPages, Exported, Line, Replica};
use quorate_storage::identity::{DataDir, Identity, OpenError};
use quorate_storage::log::Report;
use quorate_storage::snapshot::SnapshotReport;
use quorate_storage::state::{Scratch, State, VerifyReport};
use quorate_storage::{LogId, audit, export, log, snapshot};
use serde::Serialize;
use serde_json::json;

use super::Global;
use super::arguments::temporary_dir;
use super::audit::{OfflineChange, audited};
use super::format::{show, tell};
use super::global::asking;
use super::output::{Exit, Failure, Result, note};
use super::restored_tokens::{NewTokens, TokenChoice, TokenReport};
use crate::node::{Remains, on_signals, raise_open_files, remains};

/// Check the data directory of a stopped node: every record of its log, its state (by deriving it again from the period files and the journal), its
/// snapshots, and its audit file.
#[derive(Debug, Args)]
#[command(after_help = "Examples:
  quorate verify data/node1
  quorate verify data/node1 --history /mnt/archive/quorate --complete

Changes nothing. Ends with 0 if everything is good. Ends with 1 if something is damaged or the directory
cannot be opened, for example because a running node uses it.")]
pub struct Verify {
    /// The data directory.
    #[arg(value_name = "DIR")]
    dir: PathBuf,
    /// A folder to which period files were moved. Can be repeated.
    #[arg(long, value_name = "DIR")]
    history: Vec<PathBuf>,
    /// Fail if a period file is missing. Without this option, it is listed as not checked.
    #[arg(long)]
    complete: bool,
}

/// The result for each part of the data directory. An error means that the part cannot be opened.
struct Findings {
    identity: Identity,
    log: Result<Report, OpenError>,
    state: Result<VerifyReport, OpenError>,
    snapshots: Result<SnapshotReport, io::Error>,
    audit: Result<AuditReport, io::Error>,
}

impl Verify {
    /// Checks the directory and prints a summary.
    pub fn run(&self, global: &Global) -> Result {
        // `inspect` locks the directory, so that no node can start during the check.
        let dir =
            DataDir::inspect(&self.dir).map_err(|error| Failure::refused(error.to_string()))?;
        let findings = Findings {
            identity: dir.identity(),
            log: log::verify(&dir.log_dir()),
            state: State::verify_with(&dir.state_dir(), &self.history),
            snapshots: snapshot::verify_all(&dir.snapshots_dir()),
            audit: audit::verify(&self.dir),
        };
        let mut problems = findings.problems();
        let states = findings.state.iter().filter(|_| self.complete);
        let missing = states.flat_map(|state| &state.missing);
        problems.extend(missing.map(|file| format!("period file {file} is missing")));
        show(global.output, &json!(findings.report(&problems)));
        match problems.is_empty() {
            true => Ok(()),
            false => Err(Failure::refused(problems.join("\n  "))),
        }
    }
}

impl Findings {
    fn problems(&self) -> Vec<String> {
        let mut found = Vec::new();
        match &self.log {
            Err(error) => found.push(format!("log: {error}")),
            Ok(report) => {
                let owner = report.node_uuid.as_ref();
                if owner.is_some_and(|uuid| *uuid != self.identity.node_uuid) {
                    found.push("log: the files belong to another node".to_owned());
                }
            }
        }
        match &self.state {
            Err(error) => found.push(format!("state: {error}")),
            Ok(report) => {
                found.extend(
                    report
                        .problems
                        .iter()
                        .map(|problem| format!("state: {problem}")),
                );
            }
        }
        if let (Ok(log), Ok(state)) = (&self.log, &self.state) {
            let snapshot = self.snapshots.as_ref().ok().and_then(|found| found.last);
            found.extend(gap(log, state.applied, snapshot));
        }
        match &self.snapshots {
            Err(error) => found.push(format!("snapshots: {error}")),
            Ok(snapshots) => {
                let problems = snapshots.problems.iter();
                found.extend(problems.map(|problem| format!("snapshot: {problem}")));
            }
        }
        match &self.audit {
            Err(error) => found.push(format!("audit: {error}")),
            Ok(audit) => {
                let problems = audit.problems.iter();
                found.extend(problems.map(|problem| format!("audit: {problem}")));
            }
        }
        found
    }

    fn report<'a>(&'a self, problems: &'a [String]) -> DirectoryReport<'a> {
        let log = self.log.as_ref().ok().map(|log| LogSection {
            entries: Text(log.entries),
            first: Text(log.first),
            segments: log.segments,
            bytes: Text(log.segment_bytes),
            clean: log.is_clean,
            torn_bytes: Text(log.torn_bytes),
        });
        let state = self.state.as_ref().ok().map(|state| StateSection {
            applied_index: state.applied.map(|at| Text(at.index)),
            digest: hex::encode(state.digest),
            entries: Text(state.entries),
            records: Text(state.records),
            transfers: Text(state.transfers),
            accounts: Text(state.accounts),
            ledgers: Text(state.ledgers),
            keys: Text(state.keys),
            seals: Text(state.index_flushes),
            periods: Text(state.periods),
            problem_count: Text(state.problem_count),
            closed_index: Text(state.floor),
            not_checked: &state.missing,
        });
        let snapshots = self.snapshots.as_ref().ok().map(|found| SnapshotSection {
            count: found.count,
            bytes: Text(found.bytes),
            last_index: found.last.map(|at| Text(at.index)),
        });
        let audit = self.audit.as_ref().ok().map(|audit| AuditSection {
            lines: Text(audit.lines),
        });
        let recovered = self.identity.recovered.as_ref();
        DirectoryReport {
            ok: problems.is_empty(),
            node: self.identity.node_id,
            cluster_id: self.identity.cluster_id.as_deref(),
            log,
            state,
            snapshots,
            audit,
            problems,
            recovered_from: recovered.map(|recovered| recovered.from.as_str()),
            recovered_at: recovered.map(|recovered| Text(recovered.at.index)),
        }
    }
}

/// The output of `quorate verify`. A part that cannot be opened has no section.
#[derive(Serialize)]
struct DirectoryReport<'a> {
    ok: bool,
    node: u64,
    cluster_id: Option<&'a str>,
    log: Option<LogSection>,
    state: Option<StateSection<'a>>,
    snapshots: Option<SnapshotSection>,
    audit: Option<AuditSection>,
    problems: &'a [String],
    #[serde(skip_serializing_if = "Option::is_none")]
    recovered_from: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    recovered_at: Option<Text<u64>>,
}

#[derive(Serialize)]
struct LogSection {
    entries: Text<u64>,
    first: Text<u64>,
    segments: u64,
    bytes: Text<u64>,
    clean: bool,
    torn_bytes: Text<u64>,
}

#[derive(Serialize)]
struct StateSection<'a> {
    applied_index: Option<Text<u64>>,
    digest: String,
    entries: Text<u64>,
    records: Text<u64>,
    transfers: Text<u64>,
    accounts: Text<u64>,
    ledgers: Text<u64>,
    keys: Text<u64>,
    seals: Text<u64>,
    periods: Text<u64>,
    problem_count: Text<u64>,
    closed_index: Text<u64>,
    not_checked: &'a [String],
}

#[derive(Serialize)]
struct SnapshotSection {
    count: u64,
    bytes: Text<u64>,
    last_index: Option<Text<u64>>,
}

#[derive(Serialize)]
struct AuditSection {
    lines: Text<u64>,
}

/// Describes the log entries that are missing between the state and the log, if there are any. If the state came from a
/// snapshot, the last index in the log may be lower than the last applied index. This is not an error, because the node purges such a
/// log when it starts the next time.
fn gap(log: &Report, applied: Option<LogId>, snapshot: Option<LogId>) -> Option<String> {
    let is_snapshot = applied.is_some() && applied == snapshot;
    let applied = applied.map(|at| at.index);
    let durable = log.state.last.map(|last| last.index);
    if applied > durable && !is_snapshot {
        let end = durable.map_or("it is empty".to_owned(), |end| format!("it ends at {end}"));
        return Some(format!(
            "the log has lost entries: the state has applied index {}, but {end}",
            applied.unwrap_or(0)
        ));
    }
    let next = applied.map_or(0, |index| index + 1);
    (log.entries > 0 && log.first > next).then(|| {
        format!(
            "the log has lost entries: the state needs index {next} next, but it begins at {}",
            log.first
        )
    })
}

/// Make a new cluster from one stopped node after the majority is permanently lost.
#[derive(Debug, Args)]
#[command(after_help = "Examples:
  quorate recover data/node1 --force-new-cluster
  quorate recover data/node1 --force-new-cluster --confirm 966cd10c367f2c0442b44e141a92a711

This is the last resort. If a majority of the nodes can still be started, start it instead. The new
cluster has all data of this node. Every write that was acknowledged after the last log entry of the
node is LOST. So run the command without --confirm on each node that is left, and choose the one with
the highest last entry, by term and then by index.

Without --confirm, the command changes nothing and ends with 2. With it, the node becomes the only
member of a new cluster with a new id. Start it, and add other nodes with `quorate node add`. The new
cluster refuses the nodes of the old one, and their ids cannot be used again. An interrupted command
can be repeated. If the node has tokens, --tokens is needed too, because it may have missed a revocation.")]
pub struct Recover {
    /// The data directory of the stopped node.
    #[arg(value_name = "DIR")]
    dir: PathBuf,
    /// Required, because acknowledged writes may be lost.
    #[arg(long, required = true)]
    force_new_cluster: bool,
    /// Id of the cluster that is given up. Without it, the command only shows what would be lost.
    #[arg(long, value_name = "CLUSTER")]
    confirm: Option<String>,
    #[command(flatten)]
    tokens: TokenChoice,
}

impl Recover {
    /// Shows which data would be lost, or creates the new cluster if `--confirm` is given.
    pub async fn run(self, global: &Global) -> Result {
        keep_private(&self.dir);
        let remains = remains(&self.dir).await?;
        let told = self.decide(&remains, global).await;
        let closed = remains.close().await;
        told?;
        Ok(closed?)
    }

    async fn decide(&self, remains: &Remains, global: &Global) -> Result {
        let (old, node) = (&remains.cluster_id, remains.node);
        if self.confirm.is_some() && self.confirm == remains.recovered_from {
            let tokens = self.new_tokens(remains).await?;
            return self.finish(remains, old, tokens, global).await;
        }
        if remains.is_alone() {
            return Err(Failure::refused(format!(
                "node {node} has the only vote of cluster {old}, so it needs no recovery: start it"
            )));
        }
        match &self.confirm {
            None => {
                tell(global.output, &text(remains), &json!(preview(remains)));
                Err(Failure::new(
                    Exit::Usage,
                    format!("nothing was changed: to make the new cluster, add --confirm {old}"),
                ))
            }
            Some(confirmed) if confirmed != old => Err(Failure::usage(format!(
                "--confirm names cluster {confirmed}, but the data directory belongs to cluster {old}"
            ))),
            Some(_) => {
                let tokens = self.new_tokens(remains).await?;
                let made = remains.force_new_cluster().await?;
                let change = OfflineChange::Recover {
                    cluster: &made,
                    given_up: old,
                    last_index: Text(remains.last.index),
                };
                audited(&self.dir, node, change);
                self.finish(remains, &made, tokens, global).await?;
                note("start the node, then add others with `quorate node add`");
                Ok(())
            }
        }
    }

    async fn new_tokens(&self, remains: &Remains) -> Result<NewTokens> {
        self.tokens.decide(&remains.access().await?, || {
            Err("this node may lack the last writes of its cluster".to_owned())
        })
    }

    /// Gives the new cluster, whose id is `made`, its `tokens`, and prints the result.
    async fn finish(
        &self,
        remains: &Remains,
        made: &str,
        tokens: NewTokens,
        global: &Global,
    ) -> Result {
        if let Some(list) = tokens.list() {
            remains.replace_access_list(list).await?;
        }
        let (node, tokens) = (remains.node, tokens.hand_over(&self.dir)?);
        let text = format!(
            "node {node} is the only member of the new cluster {made}, with all of its data\n{}",
            tokens.text()
        );
        let report = RecoveryReport {
            node,
            cluster_id: made,
            tokens,
        };
        tell(global.output, &text, &json!(report));
        Ok(())
    }
}

/// The output of `quorate recover` with `--confirm`.
#[derive(Serialize)]
struct RecoveryReport<'a> {
    node: u64,
    cluster_id: &'a str,
    #[serde(flatten)]
    tokens: TokenReport,
}

fn text(remains: &Remains) -> String {
    let Remains {
        node,
        cluster_id,
        others,
        last,
        committed,
        ..
    } = remains;
    let (term, index) = (last.term, last.index);
    let mut text = format!(
        "node {node} of cluster {cluster_id}: its last log entry is {index}, of term {term}\n"
    );
    for (id, member) in others {
        let _ = writeln!(text, "given up for good: node {id} ({member})");
    }
    let _ = writeln!(
        text,
        "LOST: every write that was acknowledged after entry {index}, because this node does not have it"
    );
    if *committed < index {
        let _ = writeln!(
            text,
            "kept: entries {} to {index}, although it is not known whether they were acknowledged",
            committed + 1
        );
    }
    text
}

/// The output of `quorate recover` without `--confirm`.
#[derive(Serialize)]
struct RecoveryPreview<'a> {
    node: u64,
    cluster_id: &'a str,
    last_term: Text<u64>,
    last_index: Text<u64>,
    committed_index: Text<u64>,
    left_behind: Vec<u64>,
}

fn preview(remains: &Remains) -> RecoveryPreview<'_> {
    RecoveryPreview {
        node: remains.node,
        cluster_id: &remains.cluster_id,
        last_term: Text(remains.last.term),
        last_index: Text(remains.last.index),
        committed_index: Text(remains.committed),
        left_behind: remains.others.keys().copied().collect(),
    }
}

/// Print the writes that a node has executed, from its log.
#[derive(Debug, Subcommand)]
pub enum Log {
    /// Print every applied command in order, with its result.
    #[command(after_help = "Examples:
  quorate log export >applied.jsonl
  quorate log export --endpoint http://127.0.0.1:7002 --consistency follower >applied2.jsonl
  quorate log export --data-dir data/node1 >applied1.jsonl

By default, the export shows the log of the leader; with --consistency follower, that of the node
that is asked; with --data-dir, that of a stopped node. It begins after the purged part of the log, and
ends with the last command that was applied before the export began.
Each command, and each transfer of a batch, is a line of JSON: index and term of its entry, `op`
(idempotency key or transfer id), `f` (put, delete, ledger, account, transfer), `key`, `value`,
`expect`, `result` (true: done, false: refused), `code` (reason of a refusal), and `dup` for a
repetition. Once old entries have left the journal, the export begins after them, and repetitions and some
refusals have no `result`.
To learn the results, the export builds a copy of the state below $TMPDIR (default: /tmp), and removes it
at the end. If it cannot create a directory there, it keeps the copy in memory.
Ends with 1 if the log does not lead to the state that the node stored. The output is then useless.")]
    Export {
        /// Data directory of a stopped node [default: export the log of a running node].
        #[arg(long, value_name = "DIR")]
        data_dir: Option<PathBuf>,
        /// Last log index to export. The printed digest is the digest at this index, so that nodes can be compared.
        #[arg(long, value_name = "INDEX")]
        until: Option<u64>,
    },
}

impl Log {
    /// Runs the command.
    pub fn run(self, global: &Global) -> Result {
        let Log::Export { data_dir, until } = self;
        super::output::make_output_private()?;
        let mut lines = Lines::new();
        let exported = with_replica(|replica| match &data_dir {
            Some(dir) => stopped(dir, replica, until, &mut lines),
            None => asking(running(global, replica, until, &mut lines)),
        });
        // The command also succeeds if the program that reads its output closes the pipe early.
        if lines.is_closed {
            return Ok(());
        }
        let exported = exported?;
        lines.out.flush().map_err(|error| refused(&error))?;
        note(&format!(
            "applied up to log index {}, digest {}",
            exported.index,
            hex::encode(exported.digest)
        ));
        Ok(())
    }
}

/// Runs `export` with an empty state in a temporary directory.
fn with_replica(export: impl FnOnce(&mut dyn Replica) -> Result<Exported>) -> Result<Exported> {
    let dir = match temporary_dir(&std::env::temp_dir(), "quorate-export-") {
        Ok(dir) => dir,
        // A container may have no directory that can be written.
        Err(error) => {
            note(&format!(
                "the export keeps a copy of the state in memory; set TMPDIR to keep it on a disk: {error}"
            ));
            return export(&mut Memory::without_old_values());
        }
    };
    let path = dir.path().to_owned();
    on_signals(move |signal| {
        // The state may create a file during the removal.
        while std::fs::remove_dir_all(&path)
            .is_err_and(|error| error.kind() == ErrorKind::DirectoryNotEmpty)
        {}
        std::process::exit(128 + signal.as_raw_value());
    })?;
    // The state keeps one file open for every few megabytes. If the limit stays low, it is still enough for most states.
    let _ = raise_open_files(0);
    let mut scratch = Scratch::create(dir.path()).map_err(|error| refused(&error))?;
    export(&mut scratch)
}

fn stopped(
    dir: &Path,
    replica: &mut dyn Replica,
    until: Option<u64>,
    lines: &mut Lines,
) -> Result<Exported> {
    // `inspect` locks the directory, so that no node can start during the export.
    let dir = DataDir::inspect(dir).map_err(|error| refused(&error))?;
    let (log, state) = (dir.log_dir(), dir.state_dir());
    export::export(&log, &state, replica, until, |line| lines.write(line))
        .map_err(|error| refused(&error))
}

async fn running(
    global: &Global,
    replica: &mut dyn Replica,
    until: Option<u64>,
    lines: &mut Lines,
) -> Result<Exported> {
    let client = global.client()?;
    let mut pages = ExportPages::new(until);
    loop {
        let (from, to) = pages.wanted();
        let (from, to) = (from.to_string(), to.map(|to| to.to_string()));
        let ask = global.read("/v1/log/applied").param("from", Some(&from));
        let page = global
            .ask_of(&client, &ask.param("to", to.as_deref()))
            .await?;
        let taken = pages.take_into(replica, &page.body, |line| lines.write(line));
        if let Some(exported) = taken.map_err(|error| refused(&error))? {
            return Ok(exported);
        }
    }
}

fn refused(error: &dyn std::fmt::Display) -> Failure {
    Failure::refused(error.to_string())
}

/// Writes the exported log to standard output, one JSON object per line.
struct Lines {
    out: BufWriter<StdoutLock<'static>>,
    /// Set if the program that reads the output closed the pipe.
    is_closed: bool,
}

impl Lines {
    fn new() -> Lines {
        Lines {
            out: BufWriter::new(io::stdout().lock()),
            is_closed: false,
        }
    }

    fn write(&mut self, line: &Line) -> io::Result<()> {
        let written = serde_json::to_writer(&mut self.out, line).map_err(io::Error::from);
        let ended = written.and_then(|()| self.out.write_all(b"\n"));
        self.is_closed = matches!(&ended, Err(error) if error.kind() == ErrorKind::BrokenPipe);
        ended
    }
}

#[cfg(test)]
mod tests {
    use quorate_storage::log::LogState;

    use super::*;

    fn log(first: u64, last: Option<u64>) -> Report {
        let id = |index| LogId {
            term: 1,
            node: 1,
            index,
        };
        Report {
            first,
            entries: last.map_or(0, |last| last + 1 - first),
            state: LogState {
                last: last.map(id),
                ..LogState::default()
            },
            ..Report::default()
        }
    }

    #[test]
    fn the_log_must_begin_where_the_state_ends() {
        let applied = |index| {
            Some(LogId {
                term: 1,
                node: 1,
                index,
            })
        };
        assert_eq!(gap(&log(0, Some(9)), None, None), None);
        assert_eq!(gap(&log(5, Some(9)), applied(4), None), None);
        assert_eq!(gap(&log(5, Some(9)), applied(9), None), None);
        assert!(gap(&log(5, Some(9)), applied(3), None).is_some());
        assert!(gap(&log(5, Some(9)), None, None).is_some());
        assert!(gap(&log(0, Some(9)), applied(10), None).is_some());
        assert!(gap(&log(0, Some(9)), applied(10), applied(9)).is_some());
        assert_eq!(gap(&log(0, Some(9)), applied(10), applied(10)), None);
    }
}
