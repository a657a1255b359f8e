//! Disks that fail, rot, fill up or lose their power.

use std::fs::{self, File};
use std::io::{Read as _, Seek as _, SeekFrom};
use std::os::unix::fs::MetadataExt as _;
use std::os::unix::process::ExitStatusExt as _;
use std::path::{Path, PathBuf};
use std::process::ExitStatus;
use std::sync::OnceLock;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use rustix::process::Signal;

use crate::PATIENCE;
use crate::corruption::files_below;
use crate::corruption::harm::{self, Harm, Harmed};
use crate::disks::Disks;
use crate::errors::{Error, Errors, Place};
use crate::nodes::Nodes;

/// How long a node is watched after a disk error that it may survive.
const GOES_ON: Duration = Duration::from_secs(1);
/// The poll interval.
const LOOK: Duration = Duration::from_millis(2);

/// The current fault of a disk.
#[derive(Debug)]
pub(super) struct Failing {
    error: Error,
    place: Place,
    /// The error has ended the node.
    has_ended: bool,
    /// When the harness first saw a failed operation.
    met: OnceLock<Instant>,
}

impl Failing {
    /// Returns true if the error explains this exit, which includes a failed start.
    pub(super) fn ends(&mut self, status: ExitStatus) -> bool {
        let by = self.error.ends_with().map(Signal::as_raw);
        let is_refused = self.error.ends_with().is_some() && status.code() == Some(1);
        let is_for_it = (by.is_some() && status.signal() == by) || is_refused;
        self.has_ended |= is_for_it;
        is_for_it
    }
}

impl Nodes {
    /// Prepares every node for injected disk errors. Call it before the first start.
    pub(crate) fn make_errors(&mut self) -> anyhow::Result<()> {
        self.errors = Some(Errors::make(&self.dir.join("data"), &self.ids())?);
        Ok(())
    }

    /// Returns true if disk errors can be injected.
    pub(crate) fn has_errors(&self) -> bool {
        self.errors.is_some()
    }

    /// Injects an error into the disk of a node after `after` further operations.
    pub(crate) fn fail_disk(
        &mut self,
        id: u64,
        error: Error,
        place: Place,
        after: u32,
    ) -> anyhow::Result<()> {
        anyhow::ensure!(
            !self.failing.contains_key(&id),
            "the disk of node {id} fails already"
        );
        let errors = self.errors.as_ref().context("disks that cannot fail")?;
        errors.set(id, error, place, after)?;
        let failing = Failing {
            error,
            place,
            has_ended: false,
            met: OnceLock::new(),
        };
        self.failing.insert(id, failing);
        Ok(())
    }

    /// Returns how many operations the current fault has affected.
    pub(crate) fn met(&self, id: u64) -> u32 {
        let errors = self.errors.as_ref();
        errors.map_or(0, |errors| errors.done(id).unwrap_or(0))
    }

    /// Returns true if the error has occurred, and the node has either ended or may keep running.
    pub(crate) fn is_done_with(&self, id: u64) -> bool {
        let Some(failing) = self.failing.get(&id) else {
            return true;
        };
        if self.met(id) == 0 {
            return false;
        }
        let met = failing.met.get_or_init(Instant::now);
        let has_ended = failing.has_ended || !self.is_running(id);
        let error = failing.error;
        // A disk hangs for the whole duration of the fault.
        let is_over = error == Error::Held || met.elapsed() > GOES_ON;
        let may_go_on = error.ends_with().is_none() || is_over;
        has_ended || (!error.must_end(failing.place) && may_go_on)
    }

    /// Heals the disk of a node, and restarts the node if the error has ended it. A node that had
    /// to end but still runs is killed, which counts as an unexpected exit. Returns the number of
    /// failed operations.
    pub(crate) fn mend_disk(&mut self, id: u64) -> anyhow::Result<u32> {
        let met = {
            let errors = self.errors.as_ref().context("disks that cannot fail")?;
            errors.done(id)?
        };
        let since = Instant::now();
        while met > 0 && !self.is_done_with(id) && !self.is_paused(id) {
            // A node that may survive the failure has dealt with it by this time. This node had to end, but still runs.
            if since.elapsed() > PATIENCE {
                self.end_for_going_on(id)?;
                break;
            }
            thread::sleep(LOOK);
            let dead = self.look_for_dead()?;
            anyhow::ensure!(dead.is_empty(), "nodes {dead:?} ended by themselves");
        }
        let errors = self.errors.as_ref().context("disks that cannot fail")?;
        errors.clear(id)?;
        let met = errors.done(id)?;
        self.look_for_dead()?;
        let failing = self.failing.remove(&id);
        // A node that another fault ended is started by that one.
        let has_ended = failing.is_some_and(|failing| failing.has_ended);
        if has_ended && !self.is_running(id) && !self.wiped.contains(&id) {
            self.start(id)?;
        }
        Ok(met)
    }

    /// Leaves a node down although its disk works again: the fault that ended it also starts it.
    pub(super) fn leave_down(&mut self, id: u64) {
        if let Some(failing) = self.failing.get_mut(&id) {
            failing.has_ended = false;
        }
        if let Some(rot) = self.rotten.get_mut(&id) {
            rot.has_ended = false;
        }
    }

    fn end_for_going_on(&mut self, id: u64) -> anyhow::Result<()> {
        let Some(failing) = self.failing.get_mut(&id) else {
            return Ok(());
        };
        failing.has_ended = true;
        let (error, place) = (failing.error, failing.place);
        let Some(mut node) = self.running.remove(&id) else {
            return Ok(());
        };
        node.process.kill()?;
        self.exits.push(quorate_checkers::run::Exit {
            node: id,
            status: format!(
                "SIGKILL, since it went on for {PATIENCE:?} after this of its {place:?}: {}",
                error.says()
            ),
            expected: false,
        });
        Ok(())
    }
}

// Power cuts and full disks.

impl Nodes {
    /// Gives every node a disk of that size, whose power can be cut; before any is started.
    pub(crate) fn make_disks(&mut self, size: &str) -> anyhow::Result<()> {
        self.disks = Some(Disks::make(&self.dir.join("data"), &self.ids(), size)?);
        Ok(())
    }

    /// Whether the nodes have such disks.
    pub(crate) fn has_disks(&self) -> bool {
        self.disks.is_some()
    }

    /// Cuts the power of nodes: first their disks, then the processes of those that run.
    pub(crate) fn cut_power(&mut self, ids: &[u64]) -> anyhow::Result<()> {
        let disks = self.disks.as_ref().context("no disks")?;
        disks.cut(ids)?;
        for id in ids {
            // A node that lost its disk may have ended by itself since.
            let Some(mut node) = self.running.remove(id) else {
                continue;
            };
            let status = node.process.kill()?;
            self.note_exit(*id, status, true);
        }
        Ok(())
    }

    /// Gives a node's disk its power back.
    pub(crate) fn restore_power(&self, id: u64) -> anyhow::Result<()> {
        self.disks.as_ref().context("no disks")?.restore(id)
    }

    /// Fills the disk of a node, or removes the filling.
    pub(crate) fn set_full(&self, id: u64, full: bool) -> anyhow::Result<()> {
        let disks = self.disks.as_ref().context("no disks")?;
        match full {
            true => disks.fill(id),
            false => disks.drain(id),
        }
    }
}

// Files of a node that are damaged until they are repaired.

/// Messages of a node that gives up a damaged state, and gets it again from the log or from others.
const REPAIRED: &[&str] = &["; it is kept as ", "sets this state aside"];

/// The damage in a directory.
#[derive(Debug)]
pub(super) struct Rot {
    files: Vec<Rotten>,
    /// How much the node had printed before.
    printed: u64,
    /// The corruption has ended the node, and it was not restarted.
    pub(super) has_ended: bool,
    /// The node refused to start.
    is_refused: bool,
}

#[derive(Debug)]
struct Rotten {
    harmed: Harmed,
    /// The inode, which identifies the file after a rename. For a deleted file, the inode of its
    /// directory.
    inode: u64,
}

impl Rot {
    /// Returns true if the corruption explains this exit: the node refused to start, or aborted so
    /// that the next start repairs it.
    pub(super) fn ends(&mut self, status: ExitStatus) -> bool {
        let is_refused = status.code() == Some(1);
        let is_for_it = is_refused || status.signal() == Some(Signal::ABORT.as_raw());
        self.is_refused |= is_refused;
        self.has_ended |= is_for_it;
        is_for_it
    }

    /// The outcome, according to the node's output since then.
    fn outcome(&self, printed: &str) -> String {
        if REPAIRED.iter().any(|said| printed.contains(said)) {
            return "repaired".to_owned();
        }
        match printed.lines().last().filter(|_| self.is_refused) {
            Some(last) => format!("refused, and put back as it was: {last}"),
            None => "unaffected".to_owned(),
        }
    }
}

impl Rotten {
    fn new(home: &Path, harmed: Harmed) -> anyhow::Result<Rotten> {
        let path = home.join(&harmed.name);
        let found = match harmed.is {
            Some(_) => fs::metadata(path)?,
            None => fs::metadata(path.parent().context("a file is in a directory")?)?,
        };
        let inode = found.ino();
        Ok(Rotten { harmed, inode })
    }

    /// Writes the former bytes back, unless the node has changed the file since.
    fn put_right(&self, home: &Path, files: &[PathBuf]) -> anyhow::Result<()> {
        let Harmed { name, was, is } = &self.harmed;
        let Some(is) = is else {
            let path = home.join(name);
            let dir = path.parent().context("a file is in a directory")?;
            let is_same_dir = fs::metadata(dir).is_ok_and(|dir| dir.ino() == self.inode);
            return match is_same_dir && !path.exists() {
                true => harm::write(&path, was),
                false => Ok(()),
            };
        };
        for path in files {
            if fs::metadata(path)?.ino() == self.inode {
                // Files with several names are repaired everywhere.
                return match fs::read(path)? == *is {
                    true => harm::write(path, was),
                    false => Ok(()),
                };
            }
        }
        Ok(())
    }
}

impl Nodes {
    /// Kills a node, damages its directory as `draw` says, and starts it again on that. Returns the damage.
    pub(crate) fn rot(
        &mut self,
        id: u64,
        draw: impl FnOnce(&Path) -> anyhow::Result<Harm>,
    ) -> anyhow::Result<Harm> {
        self.kill(id)?;
        let home = self.data_dir(id);
        let harm = draw(&home)?;
        let files = harm.strike(&home)?.into_iter();
        let files = files.map(|harmed| Rotten::new(&home, harmed));
        let rot = Rot {
            files: files.collect::<anyhow::Result<_>>()?,
            printed: fs::metadata(self.log(id))?.len(),
            has_ended: false,
            is_refused: false,
        };
        self.rotten.insert(id, rot);
        self.rotted.insert(id);
        self.start(id)?;
        Ok(harm)
    }

    /// Returns the nodes whose files were ever corrupted.
    pub(crate) fn rotted(&self) -> &std::collections::BTreeSet<u64> {
        &self.rotted
    }

    /// Kills a node, restores the corrupted files that it has not changed, and restarts it unless
    /// another fault keeps it down. Only the node's reaction to the corruption remains. Returns a
    /// description of that reaction.
    pub(crate) fn cure(&mut self, id: u64) -> anyhow::Result<String> {
        self.look_for_dead()?;
        if !self.rotten.contains_key(&id) {
            return Ok("wiped meanwhile".to_owned());
        }
        let was_up = self.is_running(id);
        if was_up {
            self.kill(id)?;
        }
        let rot = self.rotten.remove(&id).context("it was there")?;
        if self.has_disks() {
            // Another fault may have cut its power, and nothing could be written.
            self.restore_power(id)?;
        }
        let home = self.data_dir(id);
        let files = files_below(&home)?;
        let mut rotten = rot.files.iter();
        rotten.try_for_each(|file| file.put_right(&home, &files))?;
        let outcome = rot.outcome(&self.printed_since(id, rot.printed)?);
        if was_up || rot.has_ended {
            self.start(id)?;
        }
        Ok(outcome)
    }

    /// The output of a node from this byte on.
    pub(crate) fn printed_since(&self, id: u64, from: u64) -> anyhow::Result<String> {
        let mut file = File::open(self.log(id))?;
        file.seek(SeekFrom::Start(from))?;
        let mut printed = Vec::new();
        file.read_to_end(&mut printed)?;
        Ok(String::from_utf8_lossy(&printed).into_owned())
    }
}
