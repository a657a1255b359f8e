//! A state whose sizes are all divided by one number, and the counts that a benchmark takes of it.

use std::collections::BTreeMap;
use std::path::Path;

use quorate_machine::Fault;

use super::db::Scale;
use super::memory::filter::Sizes;
use super::options::Tuning;
use super::{State, StateOptions, Unusable};

/// Opens a state that behaves like one with default settings and `divisor` times as many transfers.
///
/// # Errors
/// Those of [`State::open`].
pub fn open(dir: &Path, divisor: usize) -> Result<State, Unusable> {
    let (full, scale) = (Tuning::new(StateOptions::default()), Scale(divisor));
    let tuning = Tuning {
        index_flush_journal_bytes: full.index_flush_journal_bytes / divisor as u64,
        index_flush_recents_bytes: scale.of(full.index_flush_recents_bytes),
        ingest_transfers_min: scale.of(full.ingest_transfers_min),
        filter: Sizes {
            bytes_min: scale.of(full.filter.bytes_min),
            bytes_max: scale.of(full.filter.bytes_max),
        },
        cache_bytes: full.cache_bytes / divisor as u64,
        scale,
        ..full
    };
    State::open_tuned(dir, tuning, None)
}

/// Returns the number of applied ids that have passed the filter.
pub fn passed_ids(state: &State) -> u64 {
    state.core().counters.passed_ids.get()
}

/// Returns the size of each file of the table with this `name`.
///
/// # Errors
/// If RocksDB cannot list its files.
pub fn files(state: &State, name: &str) -> Result<BTreeMap<String, usize>, Fault> {
    let files = state.core().db.live()?.into_iter();
    let files = files.filter(|file| file.table.name() == name);
    Ok(files.map(|file| (file.file, file.bytes)).collect())
}
