//! Applies the closes of each ledger to the dates of the transfers in a list.

use std::collections::BTreeMap;

use quorate_machine::day::Day;
use quorate_machine::zone::Zone;
use quorate_machine::{Fault, Position};

use super::View;

/// Maximum number of ledgers whose closes are read to find the beginning of a list.
const LEDGERS_MAX: usize = 100;

/// How a list reads the dates of one ledger.
#[derive(Clone, Copy, Debug)]
pub struct Calendar {
    pub zone: Zone,
    /// The transfers that moved money before this position have dates before the first day of the
    /// list. A close says nothing about holds, voids and refusals.
    pub open_from: Option<Position>,
}

/// The calendars of the ledgers that a list has met.
#[derive(Clone, Debug)]
pub struct Calendars {
    /// The time zone of the request. `None` stands for that of each ledger.
    zone: Option<Zone>,
    /// The first day of the list.
    from: Option<Day>,
    /// Log index after which no close counts.
    last: u64,
    known: BTreeMap<String, Calendar>,
}

impl Calendars {
    pub fn new(zone: Option<Zone>, from: Option<Day>, last: u64) -> Calendars {
        Calendars {
            zone,
            from,
            last,
            known: BTreeMap::new(),
        }
    }

    /// Returns the calendar of `ledger`, which a refusal can lack. It may wait for the disk.
    pub fn of(&mut self, view: &View, ledger: Option<&str>) -> Result<Calendar, Fault> {
        let ledger = ledger.unwrap_or_default();
        if let Some(known) = self.known.get(ledger) {
            return Ok(*known);
        }
        let closes = view.closes(ledger)?.map(|closes| closes.until(self.last));
        let close = closes
            .iter()
            .flat_map(|closes| closes.usable(self.zone))
            .rfind(|close| Some(close.before) <= self.from);
        let own_zone = closes.as_ref().map(|closes| closes.zone);
        let calendar = Calendar {
            zone: self.zone.or(own_zone).unwrap_or_default(),
            open_from: close.and_then(|close| close.open_from),
        };
        self.known.insert(ledger.to_owned(), calendar);
        Ok(calendar)
    }

    /// Returns the [`Calendar::open_from`] of `ledger`. Without a ledger, returns a position that holds
    /// for all of them.
    pub fn open_from(
        &mut self,
        view: &View,
        ledger: Option<&str>,
    ) -> Result<Option<Position>, Fault> {
        if ledger.is_some() {
            return Ok(self.of(view, ledger)?.open_from);
        }
        let ledgers = view.ledgers(None, LEDGERS_MAX + 1)?.value;
        if ledgers.len() > LEDGERS_MAX {
            return Ok(None);
        }
        let mut positions = Vec::new();
        for ledger in &ledgers {
            let Some(position) = self.of(view, Some(ledger.id.as_str()))?.open_from else {
                return Ok(None);
            };
            positions.push(position);
        }
        Ok(positions.into_iter().min())
    }
}
