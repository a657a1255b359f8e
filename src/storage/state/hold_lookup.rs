//! Look-ups of holds and pending sums that both the state machine and readers need. Changes in memory
//! take precedence over the tables. The caller holds the lock of the live state, so the frozen changes
//! stay in memory even if an index flush writes them meanwhile.

use std::collections::BTreeSet;
use std::ops;

use quorate_machine::hold_state::{Hold, pending_row};
use quorate_machine::id::AccountNumber;
use quorate_machine::store::HELD;
use quorate_machine::{Balance, Fault, Left, Position, left_key, parse_pending};

use super::core::Core;
use super::db::hold_rows::{PAGE_RECORDS, PageTimer, bit_of, read_holds};
use super::db::{Range, Table};
use super::memory::holds::Holds;
use super::memory::live::Live;

impl Core {
    /// Returns the pending sums of an existing account.
    pub fn pending(&self, live: &Live, account: AccountNumber) -> Result<Balance, Fault> {
        if live.accounts.marks(account) & HELD == 0 {
            return Ok(Balance::default());
        }
        if let Some(sums) = live.holds.pending.get(account) {
            return Ok(sums);
        }
        let key = pending_row(account, Balance::default()).key;
        Ok(parse_pending(self.auxiliary_row(live, &key)?.as_deref()))
    }

    /// Returns the hold at `at`, or `None` if the record there is no hold that belongs in a page. Of
    /// an ended hold, only the status and [`Hold::left`] are reliable.
    pub fn paged_hold(&self, live: &Live, at: Position) -> Result<Option<Hold>, Fault> {
        if !live.holds.is_paged(at) {
            return Ok(None);
        }
        let recent = live.holds.get(at);
        if recent.is_some() || at.index > live.holds.stored_to {
            return Ok(recent);
        }
        live.stored_rows.misses.add(1);
        Ok(read_holds(&self.db, &[at])?.pop())
    }

    /// Returns the remainder of the accepted hold at `at`, which has reserved `amount`.
    pub fn left_of_hold(&self, live: &Live, at: Position, amount: u128) -> Result<Left, Fault> {
        if !live.holds.is_paged(at) {
            let row = self.auxiliary_row(live, &left_key(at))?;
            return Ok(Left::of(row.as_deref(), amount));
        }
        let left = self.paged_hold(live, at)?.map(|hold| hold.left());
        self.db
            .intact(Table::History, format_args!("of the hold {at}"), left)
    }

    /// Returns the ends and the positions of the first `max` open holds in pages that end within
    /// `due_ns`, in order. No open hold may end before this range, and no change of a hold may be
    /// undone after this call.
    pub fn ending_holds(
        &self,
        holds: &mut Holds,
        due_ns: ops::Range<u64>,
        max: usize,
    ) -> Result<Vec<(u64, Position)>, Fault> {
        if holds.paged.is_none() || max == 0 {
            return Ok(Vec::new());
        }
        let older_ns = due_ns.start.max(holds.older_due_ns)..due_ns.end;
        let mut found = self.ending_older_holds(holds, older_ns, max)?;
        if holds.older_due_ns < due_ns.end {
            holds.older_due_ns = found.first().map_or(due_ns.end, |(first_ns, _)| *first_ns);
        }
        let recent = holds.recent.timers(timer_range(&due_ns));
        found.extend(recent.flat_map(|timer| still_open(holds, timer)).take(max));
        Ok(found.into_iter().take(max).collect())
    }

    /// Returns at least the first `max` of the frozen and the stored holds that end within `due_ns`.
    fn ending_older_holds(
        &self,
        holds: &Holds,
        due_ns: ops::Range<u64>,
        max: usize,
    ) -> Result<BTreeSet<(u64, Position)>, Fault> {
        let (mut found, range) = (BTreeSet::new(), timer_range(&due_ns));
        if due_ns.is_empty() {
            return Ok(found);
        }
        let frozen = holds.frozen.iter().flat_map(|frozen| frozen.timers(range));
        found.extend(frozen.flat_map(|timer| still_open(holds, timer)).take(max));
        let open_in_row = |(key, value): (&[u8], &[u8])| {
            let timer = PageTimer::read(&self.db, key, value);
            let open = timer.map(|timer| Vec::from_iter(still_open(holds, timer)));
            (!open.as_ref().is_ok_and(Vec::is_empty)).then_some(open)
        };
        let [from, to] = range.map(PageTimer::key);
        let range = Range::from(&from).to(&to);
        for open in self
            .db
            .first_rows(Table::History, range, max, open_in_row)?
        {
            found.extend(open?);
        }
        Ok(found)
    }
}

fn timer_range(due_ns: &ops::Range<u64>) -> [PageTimer; 2] {
    [due_ns.start, due_ns.end].map(PageTimer::first_at)
}

/// Returns the end and the position of each hold of a timer that has neither ended nor got another end since it was set.
fn still_open(
    holds: &Holds,
    (timer, bits): (PageTimer, u32),
) -> impl Iterator<Item = (u64, Position)> {
    let end = Position {
        record: timer.page.record.saturating_add(PAGE_RECORDS),
        ..timer.page
    };
    let open = holds.open.range(timer.page, end);
    open.filter(move |at| bits & bit_of(*at) != 0)
        // A hold that is not in memory is as its page has it, and the stored timers fit the pages.
        .filter(move |at| {
            holds
                .get(*at)
                .is_none_or(|hold| hold.ends_ns == timer.due_ns)
        })
        .map(move |at| (timer.due_ns, at))
}
