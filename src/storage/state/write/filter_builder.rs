//! Builds the [filter of ids](crate::state::memory::filter) from the table, in the background.
//!
//! A missing bit would let a transfer be posted twice. The order of the steps rules that out:
//!
//! - The builder first announces the new filter in the live state, and then scans the table.
//! - An index flush first writes its ids to the table, and then adds them to each announced filter.
//!
//! An index flush that has not seen the new filter has therefore written its ids before the scan. One that has seen it keeps its
//! transfers in memory until it has added all of them.

use std::sync::Arc;
use std::thread::JoinHandle;

use parking_lot::Mutex;
use quorate_machine::Fault;
use quorate_machine::mutants::{self, Mutant};

use super::filter_file::FilterFile;
use crate::state::core::Core;
use crate::state::db::{Range, Table};
use crate::state::memory::filter::Bloom;

/// Number of rows after which the scan checks whether the database was halted.
const CHECKED_ROWS: usize = 16 << 10;

/// Builds one filter at a time.
pub struct FilterBuilder {
    pub file: Arc<FilterFile>,
    thread: Mutex<Option<JoinHandle<()>>>,
}

impl FilterBuilder {
    /// Creates a builder that stores each new filter in `file`.
    pub fn new(file: FilterFile) -> FilterBuilder {
        FilterBuilder {
            file: Arc::new(file),
            thread: Mutex::default(),
        }
    }

    /// Begins a filter unless the present one suits the table with `coming` more ids, or another one is being built.
    pub fn start_if_due(&self, core: &Arc<Core>, coming: usize) -> Result<(), Fault> {
        let mut thread = self.thread.lock();
        if thread.as_ref().is_some_and(|thread| !thread.is_finished()) {
            return Ok(());
        }
        let (ids, present) = {
            let live = core.read()?;
            (live.indexed_ids + coming as u64, live.filter.bytes())
        };
        let bytes = core.tuning.filter.bytes_for(ids);
        if present.is_some_and(|present| ids == 0 || present >= bytes) {
            return Ok(());
        }
        let (core, file) = (Arc::clone(core), Arc::clone(&self.file));
        let run = move || match build(&core, bytes).and_then(|()| file.replace(&core)) {
            // A clean shutdown does not wait for the filter.
            Err(fault) if !core.is_halted() => drop(core.fail(fault)),
            _ => {}
        };
        let spawned = std::thread::Builder::new()
            .name("filter".to_owned())
            .spawn(run);
        let failed = |error| Fault::new(format!("cannot start the filter thread: {error}"));
        *thread = Some(spawned.map_err(failed)?);
        Ok(())
    }

    /// Waits until no filter is being built.
    pub fn join(&self) {
        // The lock stays taken, so that no second thread begins meanwhile.
        let mut thread = self.thread.lock();
        // After a panic, the new filter is not in use, and the next index flush begins another one.
        let _ = thread.take().map(JoinHandle::join);
    }
}

fn build(core: &Core, bytes: usize) -> Result<(), Fault> {
    let seed = core.read()?.seed;
    let bloom = Arc::new(Bloom::new(seed, bytes));
    core.point("filter:allocated")?;
    core.write()?.filter.begin(Arc::clone(&bloom));
    core.point("filter:begun")?;
    let mut next = Some(Vec::new());
    while let Some(from) = next {
        next = add_part(core, &bloom, &from)?;
    }
    if mutants::on(Mutant::FilterBitLost) {
        let mut rows = core.db.all(Table::Ids);
        while let Some((key, _)) = rows.next()? {
            bloom.lose_bit(key);
        }
    }
    core.point("filter:built")?;
    let earlier = core.write()?.filter.finish();
    drop(earlier);
    Ok(())
}

/// Adds the keys of the table that begin at `from`. Returns the first key of the next part. One cursor for the whole scan would keep
/// all files on the disk that compactions replace meanwhile.
fn add_part(core: &Core, bloom: &Bloom, from: &[u8]) -> Result<Option<Vec<u8>>, Fault> {
    let mut rows = core.db.rows(Table::Ids, Range::whole(from), None);
    let (mut adder, mut count) = (bloom.adder(), 0usize);
    while let Some((key, _)) = rows.next()? {
        if count == core.tuning.filter_part_rows {
            return Ok(Some(key.to_vec()));
        }
        if count.is_multiple_of(CHECKED_ROWS) {
            core.point("filter:scanning")?;
        }
        adder.add(key);
        count += 1;
    }
    Ok(None)
}
