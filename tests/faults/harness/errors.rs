//! Injects disk errors. The preloaded library `errors.c` fails, tears or delays the file operations
//! of a node. It is compiled on demand and needs no privileges.

use std::fs::{self, File};
use std::io::Write as _;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::Context as _;
use quorate_test_support::random::Random;
use rustix::process::Signal;

const SOURCE: &str = include_str!("errors.c");

/// A fault of a disk. The numbers are those of `errors.c`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Error {
    /// One sync fails, as on a system that reports lost writes only once.
    SyncOnce = 1,
    /// Every sync fails from then on.
    SyncAlways = 2,
    /// A write fails, and the ones after it do not.
    WriteOnce = 3,
    /// Every write fails from then on.
    WriteAlways = 4,
    /// A short write, which the node must continue.
    Short = 5,
    /// Half of a write reaches the file, and the node ends there.
    Torn = 6,
    /// Syncs block until the fault is healed.
    Held = 7,
    /// A read fails, and the ones after it do not.
    ReadOnce = 8,
    /// Syncs and writes to standard error block until the fault is healed.
    HeldWithOutput = 9,
    /// Each sync takes a second and a half.
    Slow = 10,
    /// The disk reports little free space.
    Low = 11,
    /// The disk reports hardly any free space.
    Full = 12,
}

/// The files that a fault affects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Place {
    /// The write-ahead log and its sync mark.
    Log = 1,
    /// The state database.
    State = 2,
    /// Snapshots, made here or being received.
    Snapshots = 3,
}

impl Error {
    /// Returns a description.
    pub(crate) fn says(self) -> &'static str {
        match self {
            Error::SyncOnce => "a sync fails",
            Error::SyncAlways => "syncs fail",
            Error::WriteOnce => "a write fails",
            Error::WriteAlways => "writes fail",
            Error::Short => "a write is short",
            Error::Torn => "a write is torn",
            Error::Held => "syncs hang",
            Error::ReadOnce => "a read fails",
            Error::HeldWithOutput => "syncs and the output hang",
            Error::Slow => "syncs are slow",
            Error::Low => "the disk is nearly full",
            Error::Full => "the disk is full",
        }
    }

    /// Returns the signal with which a node may end after this error.
    pub(crate) fn ends_with(self) -> Option<Signal> {
        match self {
            Error::Short | Error::Slow | Error::Low | Error::Full => None,
            Error::Torn => Some(Signal::KILL),
            _ => Some(Signal::ABORT),
        }
    }

    /// Returns true if the node must end at once, because the content of its disk is unknown. A
    /// node can continue without a snapshot.
    pub(crate) fn must_end(self, place: Place) -> bool {
        match self {
            Error::Torn => true,
            Error::SyncOnce | Error::SyncAlways | Error::WriteOnce | Error::WriteAlways => {
                place != Place::Snapshots
            }
            _ => false,
        }
    }
}

/// The disks of all nodes, none of which fails yet.
pub(crate) struct Errors {
    library: PathBuf,
    dir: PathBuf,
}

impl Errors {
    /// Compiles the library into `dir`.
    pub(crate) fn make(dir: &Path, nodes: &[u64]) -> anyhow::Result<Errors> {
        let library = dir.join("errors.so");
        let mut compiler = Command::new("cc")
            .args(["-shared", "-fPIC", "-O2", "-x", "c", "-", "-ldl", "-o"])
            .arg(&library)
            .stdin(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .context("no C compiler (cc)")?;
        let mut source = compiler.stdin.take().context("its input")?;
        source.write_all(SOURCE.as_bytes())?;
        drop(source);
        let done = compiler.wait_with_output()?;
        let told = String::from_utf8_lossy(&done.stderr);
        anyhow::ensure!(done.status.success(), "errors.c: {}", told.trim());
        let errors = Errors {
            library,
            dir: dir.to_owned(),
        };
        nodes.iter().try_for_each(|node| errors.add(*node))?;
        Ok(errors)
    }

    /// Adds the disk of another node.
    pub(crate) fn add(&self, node: u64) -> anyhow::Result<()> {
        Ok(fs::write(self.file(node), [0; 16])?)
    }

    fn file(&self, node: u64) -> PathBuf {
        self.dir.join(format!("n{node}.errors"))
    }

    /// Adds the library to those that `command` preloads.
    pub(crate) fn apply(&self, node: u64, data_dir: &Path, command: &mut Command) {
        let before = command.get_envs().find(|(name, _)| *name == "LD_PRELOAD");
        let mut preload = match before {
            Some((_, Some(others))) => [others, ":".as_ref()].into_iter().collect(),
            _ => std::ffi::OsString::new(),
        };
        preload.push(&self.library);
        command
            .env("LD_PRELOAD", preload)
            .env("QUORATE_ERRORS", self.file(node))
            .env("QUORATE_ERRORS_IN", data_dir);
    }

    /// Injects an error into the disk of a node after `after` further operations.
    pub(crate) fn set(
        &self,
        node: u64,
        error: Error,
        place: Place,
        after: u32,
    ) -> anyhow::Result<()> {
        let file = File::options().write(true).open(self.file(node))?;
        let words = [place as u32, after, 0];
        let bytes: Vec<u8> = words.into_iter().flat_map(u32::to_ne_bytes).collect();
        file.write_all_at(&bytes, 4)?;
        // Last, because the node looks at this part first.
        file.write_all_at(&(error as u32).to_ne_bytes(), 0)?;
        Ok(())
    }

    /// Lets the disk of a node work again.
    pub(crate) fn clear(&self, node: u64) -> anyhow::Result<()> {
        let file = File::options().write(true).open(self.file(node))?;
        file.write_all_at(&[0; 4], 0)?;
        Ok(())
    }

    /// Returns how many operations the current fault has affected.
    pub(crate) fn done(&self, node: u64) -> anyhow::Result<u32> {
        let mut done = [0; 4];
        File::open(self.file(node))?.read_exact_at(&mut done, 12)?;
        Ok(u32::from_ne_bytes(done))
    }
}

/// Returns all pairs of error and place, with more weight on the log.
pub(crate) fn all() -> Vec<(Error, Place)> {
    use Error::{Held, ReadOnce, Short, SyncAlways, SyncOnce, Torn, WriteAlways, WriteOnce};
    let errors = [
        SyncOnce,
        SyncAlways,
        WriteOnce,
        WriteAlways,
        Short,
        Torn,
        ReadOnce,
    ];
    let places = [Place::Log, Place::Log, Place::State, Place::Snapshots];
    let some = errors
        .iter()
        .flat_map(|error| places.map(|place| (*error, place)));
    // Requests wait only for syncs of the log.
    some.chain([(Held, Place::Log); 3]).collect()
}

/// Draws the number of operations before the error.
pub(crate) fn after(place: Place, random: &mut Random) -> u32 {
    let most = if place == Place::Log { 50 } else { 10 };
    u32::try_from(random.below(most)).unwrap_or(0)
}
