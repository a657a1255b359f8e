//! The entries that 0.1.7 and earlier releases have applied are missing in the index of [own days](crate::state::db::own_days), as
//! in `tests/formats/0.1.7`. Reports then read all open transfers. Each adds about as many records to the index as it reads, so none
//! gets much slower, and the first large one completes the index.

use quorate_machine::day::Day;
use quorate_machine::{Changed, Record};

use crate::state::core::Core;
use crate::state::db::Caching;
use crate::state::read::journal::records::PART_BYTES;
use crate::state::read_fault::ReadFault;

/// Number of records that are added at once, which is at least that of the transfers between two calls.
const RECORDS_AT_ONCE: usize = if cfg!(test) { 5 } else { 4096 };

impl Core {
    /// Adds the next of these entries to the index, unless their period file is missing.
    pub(crate) fn narrow_gap_of_days(&self) -> Result<(), ReadFault> {
        let Some([mut reached, end]) = self.read()?.own_days.lock().gap else {
            return Ok(());
        };
        let (mut days, mut records) = (Vec::new(), 0);
        while reached < end && records < RECORDS_AT_ONCE {
            let read = self.follow_ledger(
                [reached, end],
                PART_BYTES,
                Caching::Bypass,
                &mut |at, _, record| {
                    records += 1;
                    let found = match record {
                        Record::Changed(change) => match change.of {
                            Changed::Transfer { at, .. } => Some((change.new, at)),
                            Changed::Account { .. } => None,
                        },
                        _ => record.transfer().map(|transfer| (transfer.metadata, at)),
                    };
                    days.extend(found.map(|(metadata, at)| (Day::in_metadata(metadata), at.index)));
                    Ok(())
                },
            );
            match read {
                Err(fault) if fault.lacks_file() => break,
                read => reached = read?,
            }
        }
        let live = self.read()?;
        let mut index = live.own_days.lock();
        for (day, at) in days {
            index.extend(day, at);
        }
        // Another report may have come further meanwhile.
        let rest = index.gap.map(|[start, _]| [start.max(reached), end]);
        index.gap = rest.filter(|[start, end]| start < end);
        Ok(())
    }
}
