//! Reads of holds: those that the steps of a request name, and the open ones of an account. The
//! latter come from three places, in this order: the auxiliary rows of the holds from before cluster
//! version 5, the stored lists, and the recent transfers.

use quorate_machine::hold_state::{Hold, HoldStatus};
use quorate_machine::id::AccountNumber;
use quorate_machine::notes::ByPosition;
use quorate_machine::{Fault, Position, hold_key, holds_key, parse_hold_key};

use super::transfers::recent;
use super::{Order, View};
use crate::state::archive::rows::Found;
use crate::state::core::Core;
use crate::state::db::classes::Class;
use crate::state::db::hold_rows::{HoldList, read_holds};
use crate::state::db::layout::{FIRST, LAST, next_position};
use crate::state::db::{Range, Table, wait_for_disk};
use crate::state::memory::live::Live;

/// A hold that is no part of a chain and has no note, so that a step needs nothing but these fields.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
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
    #[doc(hidden)]
    pub fn simple_holds(&self, ids: &[&str]) -> Result<Vec<Option<SimpleHold>>, Fault> {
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
        let note_key = |at| ByPosition::Notes.key(at);
        let may_have_notes = core.may_have_rows(holds.iter().map(|hold| hold.at), note_key)?;
        let simple = |at: Option<Position>| {
            let place = at.and_then(|at| holds.binary_search_by_key(&at, |hold| hold.at).ok());
            let Some((hold, code)) = place.map(|place| (&holds[place], codes[place])) else {
                return Ok(None);
            };
            if may_have_notes
                && core
                    .auxiliary_row(&*core.read()?, &note_key(hold.at))?
                    .is_some()
            {
                return Ok(None);
            }
            let [debit, credit] = hold.accounts;
            Ok(Some(SimpleHold {
                position: hold.at,
                accounts: [core.fixed(debit)?.id, core.fixed(credit)?.id],
                amount: hold.amount,
                code,
            }))
        };
        positions.into_iter().map(simple).collect()
    }
}

impl Core {
    /// Returns the code of each of the sorted `holds`. The pages of cluster version 5 lack it, so the records of those holds are read.
    fn codes_of(&self, holds: &[Hold]) -> Result<Vec<u32>, Fault> {
        let (mut codes, mut places, floor) = (vec![0; holds.len()], Vec::new(), self.floor());
        for (place, hold) in holds.iter().enumerate() {
            match hold.status {
                HoldStatus::Whole {
                    code: Some(code), ..
                } => codes[place] = code,
                // A step must not depend on a period file.
                _ if hold.at.index <= floor => codes[place] = self.past(hold.at)?.code,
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

    /// Returns up to `limit` holds of an account that are open now, the oldest first, beginning after the position `after`.
    pub(super) fn open_holds_of(
        &self,
        live: &Live,
        account: AccountNumber,
        after: Option<Position>,
        limit: usize,
    ) -> Result<Vec<Position>, Fault> {
        let from = after.map_or(FIRST, next_position);
        let mut open = self.holds_in_rows(live, account, from, limit)?;
        open.extend(self.holds_in_lists(live, account, from, limit - open.len())?);
        let (missing, listed_max) = (limit - open.len(), self.tuning.list_row_max);
        open.extend(recent_holds(live, account, after, missing, listed_max));
        Ok(open)
    }

    fn holds_in_rows(
        &self,
        live: &Live,
        account: AccountNumber,
        from: Position,
        limit: usize,
    ) -> Result<Vec<Position>, Fault> {
        let (from, to) = (hold_key(account, from), holds_key(account + 1));
        let rows = self.auxiliary_rows(live, &from, &to, limit)?;
        let holds = rows.iter().filter_map(|(key, _)| parse_hold_key(key));
        Ok(holds.collect())
    }

    fn holds_in_lists(
        &self,
        live: &Live,
        account: AccountNumber,
        from: Position,
        limit: usize,
    ) -> Result<Vec<Position>, Fault> {
        let holds = &live.holds;
        if limit == 0 || from.index > holds.stored_to {
            return Ok(Vec::new());
        }
        // A running index flush may have added later holds. They count as recent until it has ended.
        let is_wanted =
            |at: &Position| *at >= from && at.index <= holds.stored_to && holds.open.contains(*at);
        let [first, end] = [from, LAST].map(|at| HoldList::key(account, at));
        wait_for_disk(|| {
            let range = Range::from(&first).to(&end);
            let (mut rows, mut open) = (self.db.rows(Table::History, range, None), Vec::new());
            while open.len() < limit
                && let Some((key, value)) = rows.next()?
            {
                let list = HoldList::read(&self.db, key, value)?;
                open.extend(list.holds.into_iter().filter(is_wanted));
            }
            open.truncate(limit);
            Ok(open)
        })
    }
}

/// Returns the open holds of `account` that are newer than the stored lists. The transfer index has
/// them in the list of the account's holds, voids and refusals. Beyond `listed_max` of these, a scan
/// of all recent holds is faster: it takes about 10 ms for a million.
fn recent_holds(
    live: &Live,
    account: AccountNumber,
    after: Option<Position>,
    limit: usize,
    listed_max: usize,
) -> Vec<Position> {
    let holds = &live.holds;
    if limit == 0 {
        return Vec::new();
    }
    // The number of a list is a hash, so two accounts can share it.
    let is_wanted = |hold: &Hold| {
        hold.accounts.contains(&account)
            && hold.is_open()
            && hold.at.index > holds.stored_to
            && holds.open.contains(hold.at)
    };
    let list = Class::Unposted(account).list(live.seed);
    let listed = recent(live, list, Order::Ascending, after, listed_max);
    let first = listed.iter().filter_map(|at| holds.get(*at));
    let last = listed.get(listed_max - 1).copied();
    let later = holds.generations().rev().flat_map(|recent| {
        let placed = recent.placed();
        let start = last.map(|last| placed.partition_point(|hold| hold.at <= last));
        start.map_or(&[][..], |start| &placed[start..])
    });
    let open = first.chain(later.copied()).filter(is_wanted);
    open.map(|hold| hold.at).take(limit).collect()
}
