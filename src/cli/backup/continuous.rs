//! Lists, verifies and restores the continuous backups in a target.

use std::path::Path;
use std::time::Duration;

use clap::Args;
use quorate_backup::{
    Catalog, Encryption, Error, LaterErasures, Location, Moment, Rebuilt, Repository, Request,
    Span, Survey, Target, check_no_successor, check_objects, last_access, rebuild,
};
use quorate_client::cluster::NewMember;
use quorate_machine::access_row::AccessRow;
use quorate_machine::bound::parse_moment;
use quorate_machine::calendar::rfc3339;
use quorate_machine::text::Text;
use quorate_raft::restored_access;
use quorate_storage::directory::keep_private;
use quorate_storage::identity::{DataDir, Restoring};
use quorate_storage::state::{State, Summary};
use quorate_storage::{nanos, now_ns};
use serde::Serialize;

use super::report::{RestoreReport, give_verdict, print_rows};
use crate::cli::Global;
use crate::cli::arguments::temporary_dir;
use crate::cli::format::{Column, optional};
use crate::cli::global::asking;
use crate::cli::output::{Failure, Progress, Result, at, note};
use crate::cli::restored_erasures::repeat_erasures;
use crate::cli::restored_tokens::TokenChoice;
use crate::config::Config;
use crate::node::finish_restore;

/// Default time for which a restore or a rehearsal waits for a target that fails.
const PATIENCE: Duration = Duration::from_secs(600);
/// Default age from which a rehearsal takes the backups for ended.
pub const AGE_MAX: Duration = Duration::from_secs(3600);
/// The clock of this machine may be this far behind those of the cluster.
const SKEW_MAX: Duration = Duration::from_secs(60);

/// Selects a state in a backup target.
#[derive(Debug, Default, PartialEq, Args)]
pub struct RestoreOptions {
    /// The state right before this time, such as 2026-03-02T14:03:00+01:00 [default: the newest].
    #[arg(long, value_name = "TIME", value_parser = time)]
    at: Option<u64>,
    /// The state after the log entry at this index.
    #[arg(long, value_name = "INDEX", conflicts_with = "at")]
    at_index: Option<u64>,
    /// The id of the cluster or its beginning, if the target has several.
    #[arg(long, value_name = "ID")]
    cluster: Option<String>,
    /// Begin with the full backup at this log index, if a later one is damaged.
    #[arg(long, value_name = "INDEX")]
    full: Option<u64>,
    /// Leave out the period files, which hold old transfers. Balances, limits and ids stay exact without them.
    #[arg(long)]
    live: bool,
    /// The room that a node on this machine needs on its disk.
    #[arg(skip)]
    spare_bytes: Option<u64>,
}

fn time(text: &str) -> Result<u64, &'static str> {
    parse_moment(text).or(Err(
        "a time needs its day and its zone, such as 2026-03-02T14:03:00Z",
    ))
}

impl From<Error> for Failure {
    fn from(error: Error) -> Failure {
        Failure::refused(error.to_string())
    }
}

/// Returns whether `source` names a target, and not a single backup.
pub fn is_target(source: &Path) -> bool {
    source.is_dir() || (!source.exists() && source.to_string_lossy().contains("://"))
}

fn open(source: &Path) -> Result<Target> {
    let location: Location = source.to_string_lossy().parse().map_err(Failure::usage)?;
    Ok(Target::open(&location)?)
}

pub fn open_patiently(global: &Global, source: &Path) -> Result<Target> {
    Ok(open(source)?.with_patience(global.options(PATIENCE).timeout, || true))
}

/// Returns a function that draws a bar for the bytes so far and their total.
fn progress_bar(label: &'static str) -> impl FnMut(u64, u64) {
    let mut bar = None;
    move |done, total| {
        bar.get_or_insert_with(|| Progress::of_bytes(label, total))
            .at(done)
    }
}

impl RestoreOptions {
    /// Fails if an option is set, because the backup `file` has only one state.
    pub fn refuse_for(&self, file: &Path) -> Result {
        if *self == RestoreOptions::default() {
            return Ok(());
        }
        Err(Failure::usage(format!(
            "--at, --at-index, --cluster, --full and --live need a backup target, but {} is not a \
             directory or a bucket",
            file.display()
        )))
    }

    /// Prepares a rehearsal beside the node with the settings `config`. After a restore, the target also has earlier clusters.
    pub fn beside(&mut self, config: &Config) {
        self.cluster = self
            .cluster
            .take()
            .or_else(|| DataDir::cluster_at(&config.data_dir));
        self.spare_bytes = Some(config.raft.space.low_bytes);
    }

    fn repository<'a>(&self, target: &'a Target) -> Result<Repository<'a>> {
        Ok(Repository::choose(
            target,
            self.cluster.as_deref().unwrap_or_default(),
        )?)
    }

    fn moment(&self) -> Moment {
        let moment = self
            .at
            .map(Moment::Before)
            .or(self.at_index.map(Moment::Index));
        moment.unwrap_or(Moment::Latest)
    }

    fn rebuild(&self, repository: &Repository<'_>, root: &Path, scratch: &Path) -> Result<Rebuilt> {
        let request = Request {
            moment: self.moment(),
            full: self.full,
            has_periods: !self.live,
            spare_bytes: self.spare_bytes,
        };
        Ok(rebuild(
            repository,
            request,
            root,
            scratch,
            &mut progress_bar("restore"),
        )?)
    }

    /// Returns the last access list of the cluster whose state after the log `index` has the list `restored`.
    fn last_access(
        &self,
        repository: &Repository<'_>,
        index: u64,
        restored: &AccessRow,
    ) -> Result<AccessRow, Error> {
        check_no_successor(repository)?;
        match self.moment() {
            Moment::Latest => Ok(restored.clone()),
            Moment::Index(_) | Moment::Before(_) => last_access(repository, index, restored),
        }
    }

    /// Returns the faults of `rebuilt` that fail a rehearsal. A restore only warns of them, because its
    /// result is better than none.
    fn shortcomings(&self, rebuilt: &Rebuilt) -> Vec<String> {
        let mut found = Vec::new();
        if !self.live && !rebuilt.missing_periods.is_empty() {
            found.push(format!(
                "these period files had left the leader before a full backup: {}",
                rebuilt.missing_periods.join(", ")
            ));
        }
        if rebuilt.point.time_ns > now_ns() + nanos(SKEW_MAX) {
            found.push(format!(
                "{} is in the future, so a clock was wrong, and it is unknown up to when the state is complete",
                rfc3339(rebuilt.point.time_ns)
            ));
        }
        found
    }
}

/// The description of a restored state in the output of commands.
#[derive(Serialize)]
struct StateReport<'a> {
    cluster_id: &'a str,
    index: Text<u64>,
    complete_until: String,
    /// Null if the cluster has had no write.
    last_entry_at: Option<String>,
    digest: String,
    digest_compared_at: Text<u64>,
    full_backup: Text<u64>,
    missing_periods: &'a [String],
    summary: &'a Summary,
}

impl<'a> StateReport<'a> {
    fn new(cluster_id: &'a str, rebuilt: &'a Rebuilt) -> StateReport<'a> {
        let last_ns = rebuilt.applied.time_ns;
        StateReport {
            cluster_id,
            index: Text(rebuilt.point.index),
            complete_until: rfc3339(rebuilt.point.time_ns),
            last_entry_at: (last_ns > 0).then(|| rfc3339(last_ns)),
            digest: hex::encode(rebuilt.applied.digest),
            digest_compared_at: Text(rebuilt.proven_at),
            full_backup: Text(rebuilt.full.index),
            missing_periods: &rebuilt.missing_periods,
            summary: &rebuilt.summary,
        }
    }
}

/// The operator's choices about the revocations and erasures that a restore would undo.
#[derive(Clone, Copy)]
pub struct Undoing<'a> {
    pub tokens: &'a TokenChoice,
    pub revives_erased: bool,
}

/// Makes `dir` the data directory of `member`, with a state from the target `source`.
pub fn restore(
    global: &Global,
    source: &Path,
    options: &RestoreOptions,
    encryption: Encryption,
    undoing: Undoing<'_>,
    dir: &Path,
    member: &NewMember,
) -> Result {
    let target = open_patiently(global, source)?;
    let repository = options.repository(&target)?.with_encryption(encryption);
    keep_private(dir);
    let restoring = Restoring::begin(dir, member.id).map_err(Error::from)?;
    let rebuilt = options.rebuild(
        &repository,
        &restoring.state_dir(),
        &restoring.scratch_dir(),
    )?;
    for why in options.shortcomings(&rebuilt) {
        note(&format!("warning: {why}"));
    }
    let restored = restored_access(&restoring)?;
    let tokens = undoing.tokens.decide(&restored, || {
        let last = options.last_access(&repository, rebuilt.point.index, &restored);
        last.map_err(|why| why.to_string())
    })?;
    let (applied, erasures) = repeat_erasures(&restoring, &rebuilt.applied, member.id, || {
        if undoing.revives_erased {
            return LaterErasures::unknown_after(rebuilt.point.time_ns);
        }
        LaterErasures::read(&repository, rebuilt.point)
    })?;
    let from = &repository.cluster;
    let finishing = finish_restore(restoring, from, &applied, 0, member, tokens.list());
    let (cluster_id, epoch) = asking(async { Ok(finishing.await?) })?;
    let backup = StateReport::new(&repository.cluster, &rebuilt);
    let proof = format!(
        "complete up to {}\ntime of the last entry: {}\ndigest {}, which matches the original (compared at log index {})\n",
        backup.complete_until,
        backup.last_entry_at.as_deref().unwrap_or("none"),
        backup.digest,
        rebuilt.proven_at
    );
    let report = RestoreReport {
        node: member.id,
        cluster_id: &cluster_id,
        epoch,
        backup,
        tokens: tokens.hand_over(dir)?,
        erasures,
    };
    report.announce(
        global,
        dir,
        &repository.cluster,
        rebuilt.point.index,
        &proof,
    );
    Ok(())
}

/// Rehearses a restore from the target `source` in a temporary directory below `scratch`. The newest
/// moment must not be older than `age_max`.
pub fn verify(
    global: &Global,
    source: &Path,
    options: &RestoreOptions,
    encryption: Encryption,
    scratch: &Path,
    age_max: Duration,
) -> Result {
    // The rehearsal itself can take hours.
    let oldest_ns = now_ns().saturating_sub(nanos(age_max));
    let target = open_patiently(global, source)?;
    let repository = options.repository(&target)?.with_encryption(encryption);
    let scratch = temporary_dir(scratch, ".quorate-verify-").map_err(at(scratch))?;
    if options.moment() == Moment::Latest && options.full.is_none() && !options.live {
        let catalog = Catalog::read(&repository)?;
        for gap in catalog.survey().gaps {
            note(&format!("warning: {gap}"));
        }
        let found = check_objects(&repository, &catalog, &mut progress_bar("check"))?;
        let problems: Vec<String> = found.iter().map(ToString::to_string).collect();
        if !problems.is_empty() {
            return Err(Failure::refused(problems.join("\n  ")));
        }
    }
    let root = scratch.path().join("state");
    let rebuilt = options.rebuild(&repository, &root, &scratch.path().join("checkpoint"))?;
    let mut problems = State::verify(&root).map_err(Error::from)?.problems;
    problems.extend(options.shortcomings(&rebuilt));
    if options.moment() == Moment::Latest && rebuilt.point.time_ns < oldest_ns {
        problems.push(format!(
            "the backups end at {}, more than {} s ago (--age-max): check `quorate status`",
            rfc3339(rebuilt.point.time_ns),
            age_max.as_secs()
        ));
    }
    give_verdict(
        global,
        StateReport::new(&repository.cluster, &rebuilt),
        &problems,
    )
}

/// A row of `quorate backup list`.
#[derive(Serialize)]
struct SpanRow {
    cluster_id: String,
    epoch: Option<u64>,
    from: String,
    to: String,
    from_index: Text<u64>,
    to_index: Text<u64>,
    full_backups: Vec<String>,
}

/// Times are shown whole, because a rounded one may lie outside its span.
const COLUMNS: &[Column<SpanRow>] = &[
    ("CLUSTER", |row| row.cluster_id.clone()),
    ("EPOCH", |row| optional(row.epoch)),
    ("FROM", |row| row.from.clone()),
    ("TO", |row| row.to.clone()),
    ("LOG INDEXES", |row| {
        format!("{} to {}", row.from_index.0, row.to_index.0)
    }),
    ("FULL BACKUPS", |row| row.full_backups.join(" ")),
];

const CSV_COLUMNS: &[Column<SpanRow>] = &[
    ("cluster_id", |row| row.cluster_id.clone()),
    ("epoch", |row| optional(row.epoch)),
    ("from", |row| row.from.clone()),
    ("to", |row| row.to.clone()),
    ("from_index", |row| row.from_index.0.to_string()),
    ("to_index", |row| row.to_index.0.to_string()),
    ("full_backups", |row| row.full_backups.join(" ")),
];

/// Prints the states that the target `source` can restore.
pub fn list(global: &Global, source: &Path, encryption: &Encryption) -> Result {
    let target = open(source)?;
    let (mut rows, mut warnings) = (Vec::new(), Vec::new());
    for repository in Repository::all(&target)? {
        let catalog = Catalog::read(&repository.with_encryption(encryption.clone()))?;
        rows.extend(
            catalog
                .spans()
                .into_iter()
                .map(|Span { from, to, fulls }| SpanRow {
                    cluster_id: repository.cluster.clone(),
                    epoch: catalog.epoch(),
                    from: rfc3339(from.time_ns),
                    to: rfc3339(to.time_ns),
                    from_index: Text(from.index),
                    to_index: Text(to.index),
                    full_backups: fulls.iter().map(|full| full.index.to_string()).collect(),
                }),
        );
        let Survey { gaps, missing, .. } = catalog.survey();
        for why in gaps.into_iter().chain(missing.iter().map(Error::to_string)) {
            warnings.push(format!("warning: cluster {}: {why}", repository.cluster));
        }
    }
    rows.sort_by(|one, other| one.from.cmp(&other.from));
    print_rows(global.output, &rows, COLUMNS, CSV_COLUMNS);
    warnings.iter().for_each(|warning| note(warning));
    Ok(())
}
