//! The part of a wipe that concerns the state: its tables, the databases that snapshots have replaced, and damaged states. The journal
//! and the period files never have personal values.

use std::collections::BTreeSet;
use std::io;
use std::path::PathBuf;
use std::sync::{Arc, Weak};

use quorate_machine::Fault;
use quorate_machine::personal::{VALUE_ROWS, WipeDue};
use quorate_machine::store::parse_row;

use super::core::Core;
use super::db::layout::after_prefix;
use super::db::wipe::{Wiped, rewrite_values};
use super::db::{dirs, meta};
use super::handle::State;
use super::read::View;
use crate::directory;

/// A wipe whose tables are rewritten.
#[derive(Debug)]
pub struct StateWipe {
    /// A strong reference would keep a replaced database on the disk.
    core: Weak<Core>,
    /// The files and databases that readers may still hold.
    remains: Vec<PathBuf>,
}

impl View {
    /// Returns the newest entry that has erased a value.
    pub fn last_erasure(&self) -> Result<Option<WipeDue>, Fault> {
        let row = self.core.auxiliary_row(&*self.core.read()?, WipeDue::ROW)?;
        row.as_deref().map(parse_row).transpose()
    }

    /// Returns whether any account or transfer has a personal value.
    pub fn has_personal_values(&self) -> Result<bool, Fault> {
        let (core, end) = (
            &self.core,
            after_prefix(VALUE_ROWS).expect("the prefix is text"),
        );
        Ok(!core
            .auxiliary_rows(&*core.read()?, VALUE_ROWS, &end, 1)?
            .is_empty())
    }

    /// Returns the last complete wipe of these tables, on whichever node.
    pub fn wiped(&self) -> Result<Option<Wiped>, Fault> {
        meta::get(&self.core.db)
    }
}

impl State {
    /// Rewrites the tables without the values that were erased so far, and deletes the data of damaged states. Returns `None` if `goes_on`
    /// has ended the work. This call blocks the thread.
    ///
    /// # Errors
    /// If the disk fails. A later call can succeed.
    pub fn wipe(&self, goes_on: &dyn Fn() -> bool) -> Result<Option<StateWipe>, Fault> {
        let core = self.core();
        core.check()?;
        core.write_overlay()?;
        if !rewrite_values(&core.db, &|| goes_on() && !core.is_halted())? {
            return Ok(None);
        }
        self.empty_damaged().map_err(failed)?;
        let mut remains = directory::paths(&core.path).map_err(failed)?;
        remains.retain(|path| path.extension().is_some_and(|extension| extension == "sst"));
        remains.extend(dirs::databases(&self.root.dir).map_err(failed)?);
        remains.retain(|path| *path != core.path);
        let core = Arc::downgrade(&core);
        Ok(Some(StateWipe { core, remains }))
    }

    /// The folder and its mark stay, because the operator must still learn of the damage.
    fn empty_damaged(&self) -> io::Result<()> {
        for (_, aside) in dirs::aside(&self.root.dir)? {
            for database in dirs::databases(&aside)? {
                directory::remove(&database)?;
            }
            directory::sync(&aside)?;
        }
        Ok(())
    }
}

impl StateWipe {
    /// Returns whether a snapshot has replaced the tables meanwhile. It may have brought the values back.
    pub fn is_void(&self, state: &State) -> bool {
        !Weak::ptr_eq(&self.core, &Arc::downgrade(&state.core()))
    }

    /// Returns whether all old files have left the disk. This call blocks the thread.
    pub fn is_complete(&mut self) -> Result<bool, Fault> {
        let Some(core) = self.core.upgrade() else {
            return Ok(false);
        };
        // A file that is in use after the rewrite has no erased values.
        let live = core.db.live()?.into_iter();
        let live: BTreeSet<_> = live.map(|of| core.path.join(of.file)).collect();
        let may_exist = |path: &PathBuf| path.try_exists().unwrap_or(true);
        self.remains
            .retain(|path| !live.contains(path) && may_exist(path));
        Ok(self.remains.is_empty())
    }

    /// Records durably that the whole node is `wiped`. This call blocks the thread.
    pub fn record(&self, wiped: &Wiped) -> Result<(), Fault> {
        let Some(core) = self.core.upgrade() else {
            return Ok(());
        };
        // A power cut must not bring a deleted file back.
        for dir in [&core.path, directory::holder(&core.path)] {
            directory::sync(dir).map_err(failed)?;
        }
        let mut batch = core.db.batch();
        meta::put(&mut batch, wiped);
        core.db.write(batch)?;
        core.flush().map(drop)
    }
}

#[expect(
    clippy::needless_pass_by_value,
    reason = "callers use it with `map_err`"
)]
fn failed(error: io::Error) -> Fault {
    Fault::new(format!("cannot delete the old files of the state: {error}"))
}
