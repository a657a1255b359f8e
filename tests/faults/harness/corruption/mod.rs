//! Corrupts one file of a node at a time, and then opens and reads everything as a node does.
//!
//! Three results are allowed: the data is unaffected, the node detects the corruption and restores
//! the data, or it refuses the directory with a reason. Silent corruption is a failure: wrong or
//! incomplete data that is served as valid.
//!
//! | to add | touch |
//! |---|---|
//! | files to corrupt | a file with a [`Subject`], its line in [`subjects`] |
//! | a kind of corruption | its variant of [`harm::Harm`] and its arms there |

pub(crate) mod directory;
pub(crate) mod harm;
mod log;
mod state;

use std::collections::BTreeMap;
use std::fs;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use quorate_machine::mutants;
use quorate_test_support::random::Random;
use serde_json::json;

use self::harm::Harm;

/// With at least this many flips, every byte of the small files gets one.
const LONG: usize = 20_000;

/// How many silent corruptions are reported in detail.
const TOLD_MAX: usize = 5;

/// A trial takes milliseconds.
const TRIAL_MAX: Duration = Duration::from_secs(60);

/// How much is harmed.
#[derive(clap::Args, Clone, Debug)]
pub struct Options {
    /// Single bits flipped, about; other harms come on top. From 20,000 on, every byte of witness, identity, MANIFEST, CURRENT,
    /// manifests of snapshots and a small log has one, however many that takes.
    #[arg(long, default_value_t = 40_000)]
    flips: usize,
    /// Ends at the first silent corruption.
    #[arg(long)]
    until_red: bool,
    /// Everything random is drawn from it.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Where trials are made and, if any is red, left.
    #[arg(long, value_name = "DIR", default_value = "target/faults")]
    root: PathBuf,
    /// Where `flips.json` says what was found; the trials are made there too. Made below the root if not given, and gone if nothing
    /// was silent.
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,
}

/// Files by name.
pub(crate) type Tree = BTreeMap<String, Vec<u8>>;

/// The result of a damage.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// Everything is as it was.
    Unaffected,
    /// It was found, and the lost data was restored.
    Repaired,
    /// It was found, and the directory was refused, for this reason.
    Refused(String),
    /// Wrong data was returned, or the result is unknown.
    Silent(String),
}

/// A set of files to corrupt.
pub(crate) trait Subject: Sync {
    /// Its files as they should be.
    fn tree(&self) -> &Tree;

    /// The kind of a file: a row of the table.
    fn kind(&self, file: &str) -> &'static str;

    /// Whether every byte of that file is flipped; of others a sample is.
    fn is_small(&self, file: &str) -> bool;

    /// Opens and reads the files in the empty directory `dir`, with the content of `changed`.
    /// `None` stands for a deleted file.
    fn attempt(&self, dir: &Path, changed: &[(String, Option<Vec<u8>>)])
    -> anyhow::Result<Verdict>;
}

/// The number of verdicts for each kind of file and of corruption.
#[derive(Default)]
struct Table {
    rows: BTreeMap<(&'static str, &'static str), [usize; 4]>,
    silent: Vec<String>,
    reasons: BTreeMap<String, usize>,
}

impl Table {
    fn count(&mut self, kind: &'static str, harm: &Harm, verdict: Verdict) {
        let place = match verdict {
            Verdict::Unaffected => 0,
            Verdict::Repaired => 1,
            Verdict::Refused(why) => {
                *self.reasons.entry(why).or_default() += 1;
                2
            }
            Verdict::Silent(what) => {
                self.silent.push(format!("{harm}: {what}"));
                3
            }
        };
        self.rows.entry((kind, harm.kind())).or_default()[place] += 1;
    }

    /// Whether no further trial is wanted.
    fn ends_the_run(&self, options: &Options) -> bool {
        options.until_red && !self.silent.is_empty()
    }

    fn sum(&self, of: impl Fn(&'static str) -> bool) -> [usize; 4] {
        let mut sum = [0; 4];
        for ((_, harm), row) in self.rows.iter().filter(|((_, harm), _)| of(harm)) {
            let _ = harm;
            sum.iter_mut()
                .zip(row)
                .for_each(|(sum, count)| *sum += count);
        }
        sum
    }

    fn text(&self) -> String {
        let mut text = String::from(
            "| file | harm | trials | unaffected | found, repaired | refused | silent |\n|---|---|---|---|---|---|---|\n",
        );
        for ((kind, harm), row) in &self.rows {
            let [fine, repaired, refused, silent] = row;
            let trials: usize = row.iter().sum();
            text.push_str(&format!(
                "| {kind} | {harm} | {trials} | {fine} | {repaired} | {refused} | {silent} |\n"
            ));
        }
        text
    }
}

/// Tries all corruptions. Returns true if none was silent.
pub fn play(options: &Options, say: fn(&str)) -> anyhow::Result<bool> {
    let named = std::env::var(mutants::VARIABLE).ok();
    if let Some(notice) = mutants::choose(named.as_deref()).map_err(anyhow::Error::msg)? {
        say(&notice);
    }
    let began = Instant::now();
    let name = format!("flips-{}-{}", options.seed, std::process::id());
    let dir = options.dir.clone().unwrap_or(options.root.join(name));
    fs::create_dir_all(&dir).with_context(|| dir.display().to_string())?;
    let mut random = Random::new(options.seed);
    let mut table = Table::default();
    let subjects = subjects(&dir)?;
    // A panic is a verdict of its own.
    let hook = std::panic::take_hook();
    std::panic::set_hook(Box::new(|_| {}));
    for (share, subject) in &subjects {
        let wanted = options.flips * share / 100;
        let is_long = options.flips >= LONG;
        let harms = harm::draw(&**subject, wanted, is_long, &mut random);
        try_all(&**subject, &harms, &dir, &mut table, options, say)?;
        if table.ends_the_run(options) {
            break;
        }
    }
    std::panic::set_hook(hook);
    let flips = table.sum(|harm| harm == harm::FLIP);
    let all = table.sum(|_| true);
    say(&table.text());
    for (why, count) in &table.reasons {
        say(&format!("refused {count} times: {why}"));
    }
    let told: Vec<&String> = table.silent.iter().take(TOLD_MAX).collect();
    for what in &told {
        say(&format!("SILENT {what}"));
    }
    let is_green = table.silent.is_empty();
    say(&format!(
        "{} seed {}: {} flips and {} other harms; {} silent; {:.0} s",
        if is_green { "GREEN" } else { "RED" },
        options.seed,
        flips.iter().sum::<usize>(),
        all.iter().sum::<usize>() - flips.iter().sum::<usize>(),
        all[3],
        began.elapsed().as_secs_f64(),
    ));
    if is_green {
        fs::remove_dir_all(&dir)?;
    }
    if options.dir.is_some() || !is_green {
        fs::create_dir_all(&dir)?;
        let report = json!({
            "seed": options.seed, "flips": flips.iter().sum::<usize>(), "trials": all.iter().sum::<usize>(),
            "silent": table.silent.len(), "told": told,
        });
        fs::write(
            dir.join("flips.json"),
            serde_json::to_string_pretty(&report)? + "\n",
        )?;
    }
    Ok(is_green)
}

/// The kinds of damage, each with its share of the flips in percent.
fn subjects(dir: &Path) -> anyhow::Result<Vec<(usize, Box<dyn Subject>)>> {
    Ok(vec![
        (60, Box::new(log::Killed::new()?)),
        (5, Box::new(state::Owner::new(dir)?)),
        (25, Box::new(state::Closed::new(dir)?)),
        (10, Box::new(state::Made::new(dir)?)),
    ])
}

/// Tries each corruption in its own directory, on all cores.
fn try_all(
    subject: &dyn Subject,
    harms: &[Harm],
    dir: &Path,
    table: &mut Table,
    options: &Options,
    say: fn(&str),
) -> anyhow::Result<()> {
    let next = AtomicUsize::new(0);
    let shared = Mutex::new((table, None));
    let cores = thread::available_parallelism().map_or(1, usize::from);
    thread::scope(|scope| {
        for core in 0..cores {
            let (next, shared) = (&next, &shared);
            let dir = dir.join(format!("trial-{core}"));
            let (begin, begun) = mpsc::channel();
            scope.spawn(move || watch(&begun, say));
            scope.spawn(move || {
                while let Some(harm) = harms.get(next.fetch_add(1, Ordering::Relaxed)) {
                    // The watcher lives as long as this.
                    let _ = begin.send(harm.to_string());
                    let tried = try_one(subject, harm, &dir);
                    let mut shared = shared.lock().unwrap_or_else(PoisonError::into_inner);
                    match tried {
                        Ok(verdict) => shared.0.count(subject.kind(harm.file()), harm, verdict),
                        Err(error) => {
                            shared.1 = Some(error.context(harm.to_string()));
                            next.store(harms.len(), Ordering::Relaxed);
                        }
                    }
                    if shared.0.ends_the_run(options) {
                        break;
                    }
                }
            });
        }
    });
    let (_, failed) = shared.into_inner().unwrap_or_else(PoisonError::into_inner);
    failed.map_or(Ok(()), Err)
}

/// Ends the process if a trial hangs, because a thread that is stuck in a library cannot be
/// stopped. `begun` announces each trial.
fn watch(begun: &mpsc::Receiver<String>, say: fn(&str)) {
    let Ok(mut harm) = begun.recv() else { return };
    loop {
        match begun.recv_timeout(TRIAL_MAX) {
            Ok(next) => harm = next,
            Err(mpsc::RecvTimeoutError::Disconnected) => return,
            Err(mpsc::RecvTimeoutError::Timeout) => {
                say(&format!(
                    "RED {harm}: after {TRIAL_MAX:?} it is still being opened or read"
                ));
                std::process::exit(1);
            }
        }
    }
}

fn try_one(subject: &dyn Subject, harm: &Harm, dir: &Path) -> anyhow::Result<Verdict> {
    let changed = harm.apply(subject.tree());
    if changed
        .iter()
        .all(|(name, bytes)| subject.tree().get(name) == bytes.as_ref())
    {
        return Ok(Verdict::Unaffected);
    }
    let _ = fs::remove_dir_all(dir);
    fs::create_dir_all(dir)?;
    let tried = catch_unwind(AssertUnwindSafe(|| subject.attempt(dir, &changed)));
    tried.unwrap_or_else(|panic| {
        let text = panic.downcast_ref::<String>().cloned();
        let text = text.or_else(|| panic.downcast_ref::<&str>().map(|text| (*text).to_owned()));
        Ok(Verdict::Silent(format!(
            "a panic: {}",
            text.unwrap_or_default()
        )))
    })
}

/// Creates the files of `tree` in `dir`. Unchanged files are links to those in `from`, because the product replaces files and never
/// writes into them.
fn lay_out(
    dir: &Path,
    from: &Path,
    tree: &Tree,
    changed: &[(String, Option<Vec<u8>>)],
) -> anyhow::Result<()> {
    for name in tree.keys() {
        let path = dir.join(name);
        if let Some(parent) = path.parent() {
            fs::create_dir_all(parent)?;
        }
        match changed.iter().find(|(changed, _)| changed == name) {
            Some((_, None)) => {}
            Some((_, Some(bytes))) => fs::write(&path, bytes)?,
            None => fs::hard_link(from.join(name), &path)?,
        }
    }
    Ok(())
}

/// The files below `dir`, by their paths in it.
fn tree_of(dir: &Path) -> anyhow::Result<Tree> {
    let mut tree = Tree::new();
    for path in files_below(dir)? {
        let name = path.strip_prefix(dir)?.to_str().context("a name")?;
        tree.insert(name.to_owned(), fs::read(&path)?);
    }
    Ok(tree)
}

/// Every file in `dir` and in the directories below it.
pub(crate) fn files_below(dir: &Path) -> anyhow::Result<Vec<PathBuf>> {
    let (mut files, mut dirs) = (Vec::new(), vec![dir.to_owned()]);
    while let Some(next) = dirs.pop() {
        for entry in fs::read_dir(&next)? {
            let path = entry?.path();
            match path.is_dir() {
                true => dirs.push(path),
                false => files.push(path),
            }
        }
    }
    Ok(files)
}
