//! Metadata that is older than the values in memory: see [`quorate_machine::change_index`].

use quorate_machine::change_index::{IndexedChange, Subject};
use quorate_machine::cluster_version::start_key;
use quorate_machine::store::parse_row;
use quorate_machine::{Record, since};

use crate::state::archive::rows::{Found, after};
use crate::state::db::Table;
use crate::state::db::layout::LAST;
use crate::state::read::reading::Reading;
use crate::state::read_fault::ReadFault;

/// An account or a transfer before a change.
pub struct BeforeChange {
    pub metadata: String,
    pub is_closed: bool,
}

impl Reading<'_> {
    /// Returns the log index at which a cluster version from 6 on began, if this state has it.
    pub fn start_of_version(&self, version: u8) -> Result<Option<u64>, ReadFault> {
        let row = self
            .core
            .auxiliary_row(&*self.core.read()?, &start_key(version))?;
        let start = row.as_deref().map(parse_row).transpose()?;
        Ok(start.filter(|start| *start <= self.index))
    }

    /// Gives this state up unless all later changes are in the index.
    pub(crate) fn change_index(&self) -> Result<ChangeIndex<'_>, ReadFault> {
        match self.start_of_version(since::CHANGE_INDEX)? {
            Some(_) => Ok(ChangeIndex(self)),
            None => Err(self.give_up()),
        }
    }
}

/// All changes after the log index of a reading.
pub struct ChangeIndex<'a>(&'a Reading<'a>);

impl ChangeIndex<'_> {
    /// Returns `subject` before its first change. Without one, the values that the caller has read earlier are right.
    pub fn before_first(&self, subject: Subject) -> Result<Option<BeforeChange>, ReadFault> {
        let (reading, core) = (self.0, self.0.core);
        let [from, to] = [after(reading.index), LAST].map(|at| subject.key(at));
        let Some(row) = core.auxiliary_rows(&*core.read()?, &from, &to, 1)?.pop() else {
            return Ok(None);
        };
        let change = core.db.intact(
            Table::KeyedCommand,
            "of a change",
            IndexedChange::parse(&row),
        )?;
        let mut metadata = None;
        let read = core.records(&[change.at], &mut |_, _, found| {
            if let Found::Whole(Record::Changed(record)) = found {
                metadata = Some(record.old.to_owned());
            }
            Ok(())
        });
        match read {
            // The balances of a report need no period file, so the report continues with the present metadata.
            Err(fault) if fault.lacks_file() => return Err(reading.give_up()),
            read => read?,
        }
        Ok(Some(BeforeChange {
            metadata: core.db.intact(Table::Journal, change.at, metadata)?,
            is_closed: change.was_closed,
        }))
    }
}
