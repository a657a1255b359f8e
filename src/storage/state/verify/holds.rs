//! The auxiliary rows as the state machine sees them. In the tables, the holds of cluster version 5
//! are pages instead, and both the holds and the pending sums lack the recent changes.

use std::collections::BTreeMap;

use quorate_machine::hold_state::{Hold, pending_row};
use quorate_machine::row_write::RowWrite;
use quorate_machine::store::{HELD, parse_mark};
use quorate_machine::{Fault, Position};

use crate::state::db::hold_rows::{
    self, HoldList, PageTimer, parse_page_key, positions_in, read_page,
};
use crate::state::db::layout::{auxiliary_row_key, parse_auxiliary_row_key, position};
use crate::state::db::table_checksum::{Seed, TableChecksum};
use crate::state::db::{Db, Range, Table};
use crate::state::memory::live::Live;

/// Calls `each` with the rows that [`Table::KeyedCommand`] would have if every hold and all pending
/// sums were auxiliary rows, in any order. The overlay of `live` must be empty.
pub fn each_keyed_row(
    db: &Db,
    live: &Live,
    mut each: impl FnMut(&[u8], &[u8]),
) -> Result<(), Fault> {
    let pinned = BTreeMap::from_iter(live.holds.pending.pinned());
    let mut rows = db.all(Table::KeyedCommand);
    while let Some((key, value)) = rows.next()? {
        let mark = parse_auxiliary_row_key(key).and_then(parse_mark);
        if !matches!(mark, Some((account, HELD)) if pinned.contains_key(&account)) {
            each(key, value);
        }
    }
    let mut set = |write: RowWrite| {
        if let Some(value) = write.value {
            each(&auxiliary_row_key(&write.key), &value);
        }
    };
    for (account, sums) in pinned {
        set(pending_row(account, sums));
    }
    each_hold(db, live, |hold| {
        hold.row_writes(hold.ends_ns).into_iter().for_each(&mut set)
    })
}

/// Calls `each` with the present state of every hold that belongs in a page.
pub fn each_hold(db: &Db, live: &Live, mut each: impl FnMut(&Hold)) -> Result<(), Fault> {
    let mut each_present = |hold: &Hold| each(&live.holds.get(hold.at).unwrap_or(*hold));
    let stored_to = live.holds.stored_to;
    // A running index flush may have added the frozen holds.
    each_stored_hold(db, |hold| {
        if hold.at.index <= stored_to {
            each_present(hold);
        }
    })?;
    for holds in live.holds.generations() {
        holds.placed().iter().for_each(&mut each_present);
    }
    Ok(())
}

fn each_stored_hold(db: &Db, mut each: impl FnMut(&Hold)) -> Result<(), Fault> {
    let range = Range::whole(&hold_rows::PAGES).to(&hold_rows::TIMERS);
    let mut rows = db.rows(Table::History, range, None);
    while let Some((key, value)) = rows.next()? {
        let page = db.intact(Table::History, key.escape_ascii(), parse_page_key(key))?;
        let holds = read_page(db, page, value, u32::MAX)?;
        holds.iter().for_each(&mut each);
    }
    Ok(())
}

/// Checksums of the open holds by their ends, and by their accounts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct OpenHolds {
    timers: TableChecksum,
    lists: TableChecksum,
}

fn hash(seed: Seed, number: u64, at: Position) -> u64 {
    seed.row(&number.to_le_bytes(), &position(at))
}

/// Checksum of the steps that have ended holds in pages.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LastSteps(TableChecksum);

impl LastSteps {
    pub fn add(&mut self, hold: &Hold, seed: Seed) {
        if let Some(step) = hold.last_step() {
            self.0.add(seed.row(&position(hold.at), &position(step)));
        }
    }
}

impl OpenHolds {
    /// Returns the checksums that follow from the stored pages.
    pub fn of_pages(db: &Db, seed: Seed) -> Result<OpenHolds, Fault> {
        let mut open = OpenHolds::default();
        each_stored_hold(db, |hold| {
            if hold.is_open() {
                for account in hold.accounts {
                    open.lists.add(hash(seed, account, hold.at));
                }
                if hold.ends_ns != 0 {
                    open.timers.add(hash(seed, hold.ends_ns, hold.at));
                }
            }
        })?;
        Ok(open)
    }

    /// Returns the checksums of the stored timers and lists.
    pub fn stored(db: &Db, seed: Seed) -> Result<OpenHolds, Fault> {
        let mut open = OpenHolds::default();
        let range = Range::whole(&hold_rows::TIMERS).to(&hold_rows::STAMP);
        let mut rows = db.rows(Table::History, range, None);
        while let Some((key, value)) = rows.next()? {
            if key.starts_with(&hold_rows::TIMERS) {
                let (timer, bits) = PageTimer::read(db, key, value)?;
                for at in positions_in(timer.page, bits) {
                    open.timers.add(hash(seed, timer.due_ns, at));
                }
            } else {
                let list = HoldList::read(db, key, value)?;
                for at in list.holds {
                    open.lists.add(hash(seed, list.account, at));
                }
            }
        }
        Ok(open)
    }
}
