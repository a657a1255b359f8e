//! Finds the debits or the credits of an account.
//!
//! The list of an account has both. But each transfer has recorded the totals of its accounts, and totals only grow. A binary
//! search over them therefore finds the next transfer on one side, however many on the other side come first.

use quorate_machine::id::AccountNumber;
use quorate_machine::position::end_of;
use quorate_machine::{Balance, Position};

use super::part::Stretch;
use crate::state::db::layout::next_position;
use crate::state::read::Order;
use crate::state::read::journal::times::partition_point;
use crate::state::read::reading::Reading;
use crate::state::read_fault::ReadFault;

/// The side of an account in a transfer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Side {
    /// The transfer debits the account.
    Debit,
    /// The transfer credits the account.
    Credit,
    /// The transfer debits or credits the account.
    #[default]
    Any,
}

impl Reading<'_> {
    /// Returns the next transfers of `account` that moved money. At least one is on the `side`, unless there is no more.
    pub(crate) fn on_side(
        &self,
        account: AccountNumber,
        side: Side,
        stretch: &Stretch<'_>,
    ) -> Result<Vec<Position>, ReadFault> {
        let next = self
            .core
            .positions_of(account, stretch.order, stretch.after, stretch.limit)?;
        match self.skip_other_side(account, side, stretch, &next) {
            // The search has met a missing file, which the list may not need.
            Err(fault) if fault.lacks_file() => Ok(next),
            later => Ok(later?.unwrap_or(next)),
        }
    }

    /// Returns later candidates if all of `next` are on the other side.
    fn skip_other_side(
        &self,
        account: AccountNumber,
        side: Side,
        stretch: &Stretch<'_>,
        next: &[Position],
    ) -> Result<Option<Vec<Position>>, ReadFault> {
        let Stretch { order, limit, .. } = *stretch;
        let total: fn(Balance) -> u128 = match side {
            Side::Debit => |balance| balance.debits,
            Side::Credit => |balance| balance.credits,
            Side::Any => return Ok(None),
        };
        let (Some(&first), Some(&last)) = (next.first(), next.get(limit - 1)) else {
            return Ok(None);
        };
        let ends = self
            .core
            .effects(account, &[first.min(last), first.max(last)])?;
        let reached = total(ends[1].after);
        if total(ends[0].before) != reached {
            return Ok(None);
        }
        // Forwards, the next transfer on the side raises the total. Backwards, it has led to this total.
        let found = match order {
            Order::Ascending => self.first_transfer(account, |after| total(after) > reached)?,
            Order::Descending if reached == 0 => None,
            Order::Descending => self.first_transfer(account, |after| total(after) >= reached)?,
        };
        let Some(found) = found else {
            return Ok(Some(Vec::new()));
        };
        let rest = self
            .core
            .positions_of(account, order, Some(found), limit - 1)?;
        Ok(Some([vec![found], rest].concat()))
    }

    /// Returns the first transfer after which the balance of `account` is `reached`. All later balances must be as well.
    pub(crate) fn first_transfer(
        &self,
        account: AccountNumber,
        reached: impl Fn(Balance) -> bool,
    ) -> Result<Option<Position>, ReadFault> {
        let is_short = |end| {
            Ok::<_, ReadFault>(
                !self
                    .core
                    .balance_before(account, end)?
                    .is_some_and(&reached),
            )
        };
        let index = partition_point(self.index, |index| is_short(end_of(index)))?;
        if index > self.index {
            return Ok(None);
        }
        // A batch can have thousands of transfers, so the search continues within the entry.
        let last = self
            .core
            .positions_of(account, Order::Descending, Some(end_of(index)), 1)?;
        let at = |record| Position {
            index,
            record: u32::try_from(record).expect("it is at most the number of a record"),
        };
        let records = last.first().map_or(0, |last| last.record.into());
        let record = partition_point(records, |record| is_short(next_position(at(record))))?;
        Ok(Some(at(record)))
    }
}
