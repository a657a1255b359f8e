//! The holds that the steps of a request name.

use quorate_machine::hold_state::{Hold, HoldStatus};
use quorate_machine::notes::ByPosition;
use quorate_machine::{Position, Record, TransferRecord};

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

/// The fields of a hold that its page can lack.
#[derive(Clone, Copy, Default)]
struct Placed {
    amount: u128,
    code: u32,
    is_linked: bool,
}

impl Placed {
    fn of(hold: &TransferRecord<'_>) -> Placed {
        Placed {
            amount: hold.amount,
            code: hold.code,
            is_linked: hold.linked,
        }
    }
}

impl View {
    /// Returns for each of `ids` its hold, if that is simple and a page or the memory still has its
    /// accounts. The fields never change, so the result belongs to no log index.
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
                } | HoldStatus::Adjusted
            )
        });
        holds.sort_by_key(|hold| hold.at);
        let placed = core.as_placed(&holds)?;
        let found = Vec::from_iter(holds.iter().map(|hold| hold.at));
        let notes = core.rows_at(&found, |at| ByPosition::Notes.key(at))?;
        let simple = |at: Option<Position>| {
            let place = at.and_then(|at| found.binary_search(&at).ok());
            let Some(place) =
                place.filter(|place| notes[*place].is_none() && !placed[*place].is_linked)
            else {
                return Ok(None);
            };
            let (hold, Placed { amount, code, .. }) = (&holds[place], placed[place]);
            let [debit, credit] = hold.accounts;
            Ok(Some(SimpleHold {
                position: hold.at,
                accounts: [
                    core.fixed(debit)?.id.clone(),
                    core.fixed(credit)?.id.clone(),
                ],
                amount,
                code,
            }))
        };
        positions.into_iter().map(simple).collect()
    }
}

impl Core {
    /// Returns each of the sorted `holds` as it was placed. An adjusted hold, or one in a page of cluster version 5, needs its record.
    fn as_placed(&self, holds: &[Hold]) -> Result<Vec<Placed>, ReadFault> {
        let (mut placed, mut places, floor) = (
            vec![Placed::default(); holds.len()],
            Vec::new(),
            self.floor(),
        );
        let mut stubs = StubReader::default();
        let of_record = |at: Position, record: Record<'_>| {
            self.db
                .intact(Table::Journal, at, record.transfer().map(Placed::of))
        };
        for (place, hold) in holds.iter().enumerate() {
            match hold.status {
                HoldStatus::Whole {
                    code: Some(code),
                    is_linked,
                } => {
                    placed[place] = Placed {
                        amount: hold.amount,
                        code,
                        is_linked,
                    }
                }
                // A step must not depend on a period file.
                _ if hold.at.index <= floor => {
                    placed[place] = of_record(hold.at, stubs.read(self, hold.at)?.as_record())?
                }
                _ => places.push(place),
            }
        }
        let positions = Vec::from_iter(places.iter().map(|place| holds[*place].at));
        let mut places = places.into_iter();
        self.records(&positions, &mut |at, _, found| {
            placed[places.next().expect("each position has one record")] =
                of_record(at, found.record())?;
            Ok(())
        })?;
        Ok(placed)
    }
}
