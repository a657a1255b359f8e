//! Applies the closes of each ledger to the dates of the transfers in a list.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_machine::dating::Dating;
use quorate_machine::day::Day;
use quorate_machine::zone::Zone;
use quorate_machine::{Fault, Position};

use crate::state::read::reading::Reading;
use crate::state::read::{TransferRow, View};

/// Maximum number of ledgers whose closes are read to find the beginning of a list.
const LEDGERS_MAX: usize = 100;

/// How a list reads the dates of one ledger.
#[derive(Clone, Debug)]
pub struct Calendar {
    pub days: Arc<Dating>,
    /// The transfers that moved money before this position have dates before the first day of the
    /// list. A close says nothing about holds, voids and refusals.
    pub open_from: Option<Position>,
}

impl Calendar {
    pub fn date_of(&self, row: &TransferRow) -> Day {
        self.days.date(Day::in_metadata(&row.metadata), row.time_ns)
    }
}

impl Reading<'_> {
    /// Returns the date of each of `rows` in `zone`, by default in that of its ledger.
    pub fn dates(
        &self,
        rows: &[TransferRow],
        zone: Option<Zone>,
    ) -> Result<Vec<Option<Day>>, Fault> {
        Calendars::new(zone, None, self.index).dates(self.view, rows)
    }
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
    pub fn of(&mut self, view: &View, ledger: Option<&str>) -> Result<&Calendar, Fault> {
        let ledger = ledger.unwrap_or_default();
        if !self.known.contains_key(ledger) {
            self.known
                .insert(ledger.to_owned(), self.read(view, ledger)?);
        }
        Ok(&self.known[ledger])
    }

    fn read(&self, view: &View, ledger: &str) -> Result<Calendar, Fault> {
        let closes = view.closes(ledger)?.map(|closes| closes.until(self.last));
        let close = closes
            .iter()
            .flat_map(|closes| closes.usable(self.zone))
            .rfind(|close| Some(close.before) <= self.from);
        Ok(Calendar {
            days: match &closes {
                Some(closes) => closes.dating(self.zone),
                None => Arc::new(Dating::new(self.zone.unwrap_or_default())),
            },
            open_from: close.and_then(|close| close.open_from),
        })
    }

    /// Returns the date of each of `rows`, unless it depends on a missing period file.
    pub fn dates(&mut self, view: &View, rows: &[TransferRow]) -> Result<Vec<Option<Day>>, Fault> {
        let date = |row: &TransferRow| {
            let date = self.of(view, row.ledger.as_deref())?.date_of(row);
            Ok((!row.lacks_metadata).then_some(date))
        };
        rows.iter().map(date).collect()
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
