//! A *sweep* reads all transfers of some entries, in the order of the log.
//!
//! Records are stored in chunks, so a read by position pays for a whole chunk. For many accounts it costs far less to read each chunk
//! once, and to skip the transfers of others. No index tells how many these are, so a reader sweeps while that has cost less than the
//! transfer lists would, and then turns to those. All costs are in units of one swept record.

use quorate_machine::{Position, Record};

use crate::state::core::Core;
use crate::state::db::Caching;
use crate::state::read_fault::ReadFault;

/// Cost of opening a transfer list, or of reading a chunk by its position.
pub const SEEK_COST: usize = if cfg!(test) { 4 } else { 32 };
/// Cost of one part of a sweep, if its records are few and large.
pub const PART_COST: usize = if cfg!(test) { 4 } else { 1024 };
/// Cost of each entry beside its records, because it begins a chunk.
const ENTRY_COST: usize = 4;
/// Size of a part. It is small in tests, so that sweeps also end halfway.
const PART_BYTES: usize = 256 * PART_COST;

/// One part of a sweep.
pub struct Swept {
    /// Log index of its last entry.
    pub reached: u64,
    pub cost: usize,
}

impl Core {
    /// Calls `each` with the records of the next entries after the first log index and up to the second. Returns `None` if a period
    /// file is missing, also after some calls. The caller may not need it, because it can have only the transfers of others.
    pub(crate) fn sweep(
        &self,
        entries: [u64; 2],
        mut each: impl FnMut(Position, u64, &Record<'_>),
    ) -> Result<Option<Swept>, ReadFault> {
        let (mut cost, mut entry) = (0, 0);
        // A sweep needs no chunk twice, and would displace the blocks that writes need.
        let read = self.follow_ledger(
            entries,
            PART_BYTES,
            Caching::Bypass,
            &mut |at, time_ns, record| {
                cost += 1 + ENTRY_COST * usize::from(at.index != entry);
                entry = at.index;
                each(at, time_ns, &record);
                Ok(())
            },
        );
        // A write that wakes on this core would wait for the rest of the time slice. More frequent turns would starve the sweep
        // on a busy machine.
        if read.as_ref().is_ok_and(|reached| *reached < entries[1]) {
            std::thread::yield_now();
        }
        match read {
            Err(fault) if fault.lacks_file() => Ok(None),
            read => Ok(Some(Swept {
                reached: read?,
                cost: cost.max(PART_COST),
            })),
        }
    }
}
