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
use super::db::hold_rows::{PageTimer, bit_of, page_key, page_of, positions_in, read_page};
use super::db::{Range, Table};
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
    /// an ended hold, only the status is reliable.
    pub fn paged_hold(&self, live: &Live, at: Position) -> Result<Option<Hold>, Fault> {
        if !live.holds.is_paged(at) {
            return Ok(None);
        }
        let recent = live.holds.get(at);
        if recent.is_some() || at.index > live.holds.stored_to {
            return Ok(recent);
        }
        let page = page_of(at);
        live.stored_rows.misses.add(1);
        let row = self.db.get(Table::History, &page_key(page))?;
        let row = row.as_deref().unwrap_or_default();
        Ok(read_page(&self.db, page, row, bit_of(at))?.pop())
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
    /// `due_ns`, in order.
    pub fn ending_holds(
        &self,
        live: &Live,
        due_ns: ops::Range<u64>,
        max: usize,
    ) -> Result<BTreeSet<(u64, Position)>, Fault> {
        let mut found = BTreeSet::new();
        if live.holds.paged.is_none() || due_ns.is_empty() {
            return Ok(found);
        }
        // A timer keeps the bits of the holds that have ended since it was written.
        let still_open = |(timer, bits): (PageTimer, u32)| {
            let open = positions_in(timer.page, bits).filter(|at| live.holds.open.contains(*at));
            open.map(move |at| (timer.due_ns, at))
        };
        let range = [due_ns.start, due_ns.end].map(PageTimer::first_at);
        for holds in live.holds.generations() {
            found.extend(holds.timers(range).flat_map(still_open).take(max));
        }
        let [from, to] = range.map(PageTimer::key);
        let open_in_row = |(key, value): (&[u8], &[u8])| {
            let timer = PageTimer::read(&self.db, key, value);
            let open = timer.map(|timer| Vec::from_iter(still_open(timer)));
            (!open.as_ref().is_ok_and(Vec::is_empty)).then_some(open)
        };
        let range = Range::from(&from).to(&to);
        for open in self
            .db
            .first_rows(Table::History, range, max, open_in_row)?
        {
            found.extend(open?);
        }
        Ok(found.into_iter().take(max).collect())
    }
}
