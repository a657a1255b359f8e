//! The holds that the steps of a request name.

use quorate_machine::Position;
use quorate_machine::hold_state::{Hold, HoldStatus};
use quorate_machine::notes::ByPosition;

use crate::state::archive::rows::Found;
use crate::state::core::Core;
use crate::state::db::Table;
use crate::state::db::hold_rows::read_holds;
use crate::state::read::View;
use crate::state::read_fault::ReadFault;
use crate::state::stubs::StubReader;

/// A hold that is no part of a chain and has no note, so that a step needs nothing but these fields.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SimpleHold {
    /// Position of its record.
    pub position: Position,
    /// Ids of the debit account and of the credit account.
    pub accounts: [String; 2],
    /// Amount that it has reserved.
    pub amount: u128,
    /// Its code.
    pub code: u32,
}

impl View {
    /// Returns for each of `ids` its hold, if that is simple and a page or the memory still has its
    /// accounts and its amount. The fields never change, so the result belongs to no log index.
    pub fn simple_holds(&self, ids: &[&str]) -> Result<Vec<Option<SimpleHold>>, ReadFault> {
        let core = &self.core;
        let positions = core.transfer_positions(ids)?;
        let (mut holds, mut stored) = (Vec::new(), Vec::new());
        {
            let live = core.read()?;
            for &at in positions.iter().flatten() {
                match live.holds.get(at) {
                    Some(hold) => holds.push(hold),
                    None if live.holds.is_paged(at) && at.index <= live.holds.stored_to => {
                        stored.push(at)
                    }
                    None => {}
                }
            }
        }
        stored.sort_unstable();
        holds.extend(read_holds(&core.db, &stored)?);
        holds.retain(|hold| {
            matches!(
                hold.status,
                HoldStatus::Whole {
                    is_linked: false,
                    ..
                }
            )
        });
        holds.sort_by_key(|hold| hold.at);
        let codes = core.codes_of(&holds)?;
        let found = Vec::from_iter(holds.iter().map(|hold| hold.at));
        let notes = core.rows_at(&found, |at| ByPosition::Notes.key(at))?;
        let simple = |at: Option<Position>| {
            let place = at.and_then(|at| found.binary_search(&at).ok());
            let Some(place) = place.filter(|place| notes[*place].is_none()) else {
                return Ok(None);
            };
            let (hold, code) = (&holds[place], codes[place]);
            let [debit, credit] = hold.accounts;
            Ok(Some(SimpleHold {
                position: hold.at,
                accounts: [
                    core.fixed(debit)?.id.clone(),
                    core.fixed(credit)?.id.clone(),
                ],
                amount: hold.amount,
                code,
            }))
        };
        positions.into_iter().map(simple).collect()
    }
}

impl Core {
    /// Returns the code of each of the sorted `holds`. The pages of cluster version 5 lack it, so the records of those holds are read.
    fn codes_of(&self, holds: &[Hold]) -> Result<Vec<u32>, ReadFault> {
        let (mut codes, mut places, floor) = (vec![0; holds.len()], Vec::new(), self.floor());
        let mut stubs = StubReader::default();
        for (place, hold) in holds.iter().enumerate() {
            match hold.status {
                HoldStatus::Whole {
                    code: Some(code), ..
                } => codes[place] = code,
                // A step must not depend on a period file.
                _ if hold.at.index <= floor => codes[place] = stubs.read(self, hold.at)?.code,
                _ => places.push(place),
            }
        }
        let positions = Vec::from_iter(places.iter().map(|place| holds[*place].at));
        let mut places = places.into_iter();
        self.records(&positions, &mut |at, _, found| {
            codes[places.next().expect("each position has one record")] = match found {
                Found::Whole(record) => self.db.intact(Table::Journal, at, record.transfer())?.code,
                Found::Archived(past, _) => past.code,
            };
            Ok(())
        })?;
        Ok(codes)
    }
}
