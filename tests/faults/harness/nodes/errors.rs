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

use crate::corruption::files_below;
use crate::corruption::harm::{self, Harm, Harmed};
use crate::disks::Disks;
use crate::errors::{Error, Errors, Place};
use crate::nodes::Nodes;

/// How long a node may go on whose disk failed it.
const GOES_ON: Duration = Duration::from_secs(1);
/// Between two looks.
const LOOK: Duration = Duration::from_millis(2);

/// The current fault of a disk.
#[derive(Debug)]
pub(super) struct Failing {
    error: Error,
    place: Place,
    /// The node ended for it.
    has_ended: bool,
    /// When it was first seen that the node met it.
    met: OnceLock<Instant>,
}

impl Failing {
    /// Whether the node ended for it, having ended like that. One whose disk fails while it starts does not come up.
    pub(super) fn ends(&mut self, status: ExitStatus) -> bool {
        let by = self.error.ends_with().map(Signal::as_raw);
        let is_refused = self.error.ends_with().is_some() && status.code() == Some(1);
        let is_for_it = (by.is_some() && status.signal() == by) || is_refused;
        self.has_ended |= is_for_it;
        is_for_it
    }
}

impl Nodes {
    /// Has every node reach its disk through something that can fail; before any is started.
    pub(crate) fn make_errors(&mut self) -> anyhow::Result<()> {
        self.errors = Some(Errors::make(&self.dir.join("data"), &self.ids())?);
        Ok(())
    }

    /// Whether they do.
    pub(crate) fn has_errors(&self) -> bool {
        self.errors.is_some()
    }

    /// Has the disk of a node fail, from the operation on that comes `after` so many.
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

    /// How many operations of a node its disk has failed since.
    pub(crate) fn met(&self, id: u64) -> u32 {
        let errors = self.errors.as_ref();
        errors.map_or(0, |errors| errors.done(id).unwrap_or(0))
    }

    /// Whether the disk of a node has failed it since, and the node has done what it must then, or may have done and did not.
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
        // One that hangs does so for as long as it is told to.
        let is_over = error == Error::Held || met.elapsed() > GOES_ON;
        let may_go_on = error.ends_with().is_none() || is_over;
        has_ended || (!error.must_end(failing.place) && may_go_on)
    }

    /// Lets the disk of a node work again, and starts the node if it ended for it. One that must have and goes on is ended, which
    /// counts as a node that ended for no reason. Gives how many operations failed.
    pub(crate) fn mend_disk(&mut self, id: u64) -> anyhow::Result<u32> {
        let met = {
            let errors = self.errors.as_ref().context("disks that cannot fail")?;
            errors.done(id)?
        };
        let since = Instant::now();
        while met > 0 && !self.is_done_with(id) && !self.is_paused(id) {
            // A node that may survive the failure has dealt with it by this time. This node had to end, but still runs.
            if since.elapsed() > GOES_ON + LOOK {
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
                "SIGKILL, since it went on for {GOES_ON:?} after this of its {place:?}: {}",
                error.says()
            ),
            expected: false,
        });
        Ok(())
    }
}

// Disks of the nodes' own: their power, and their room.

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
    /// The node ended for it, and was not started again.
    pub(super) has_ended: bool,
    /// It would not start with it.
    is_refused: bool,
}

#[derive(Debug)]
struct Rotten {
    harmed: Harmed,
    /// Its number, by which it is found under whatever name it has by now; of a file that is gone, that of its directory.
    inode: u64,
}

impl Rot {
    /// Whether the node ended for it, having ended like that: it would not start, or stops for the next start to repair it.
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

    /// Nodes whose directories were ever harmed.
    pub(crate) fn rotted(&self) -> &std::collections::BTreeSet<u64> {
        &self.rotted
    }

    /// Ends a node whose directory was harmed, puts right what is still as it was harmed, and starts it again, unless another fault keeps
    /// it down; what came of the harm. So whatever nobody has read is whole again, and only what the node made of the harm remains.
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
