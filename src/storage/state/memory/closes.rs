//! The closes of a ledger as readers use them. Each read of a date needs them, so those in use stay in memory.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_machine::closes::Close;
use quorate_machine::dating::Dating;
use quorate_machine::day::Day;
use quorate_machine::id::LedgerNumber;
use quorate_machine::zone::Zone;

/// Maximum number of ledgers in a [`ClosesCache`].
const LEDGERS_MAX: usize = 256;

/// The closes of a ledger.
#[derive(Clone, Debug)]
pub struct Closes {
    /// Number of the ledger.
    pub ledger: LedgerNumber,
    /// Log time at which it was created.
    pub created_ns: u64,
    /// Its days. They are in UTC until its time zone is fixed.
    pub days: Arc<Dating>,
    /// Log index of the entry that has fixed its time zone.
    pub zone_since: Option<u64>,
    /// The closes, the earliest first. They become complete in this order.
    pub all: Arc<[Close]>,
    /// Log index of the state that has these closes.
    pub index: u64,
}

impl Closes {
    /// Leaves out the closes after the entry at `index`, which have transfers that this state lacks, and a time zone that was fixed later.
    pub(in crate::state) fn until(mut self, index: u64) -> Closes {
        let count = self.all.partition_point(|close| close.index <= index);
        if count < self.all.len() {
            self.all = self.all[..count].into();
        }
        if self.zone_since.take_if(|since| *since > index).is_some() {
            self.days = Arc::default();
        }
        self
    }

    /// Returns the days in `zone`. Here and below, `None` stands for the time zone of the ledger.
    pub fn dating(&self, zone: Option<Zone>) -> Arc<Dating> {
        match zone {
            Some(other) if other != self.days.zone() => Arc::new(Dating::new(other)),
            _ => Arc::clone(&self.days),
        }
    }

    /// Returns the complete closes, the earliest first, if they apply to days in `zone`.
    pub fn usable(&self, zone: Option<Zone>) -> impl DoubleEndedIterator<Item = &Close> {
        let all = if zone.is_none_or(|zone| zone == self.days.zone()) {
            &self.all[..]
        } else {
            &[]
        };
        all.iter().filter(|close| close.open_from.is_some())
    }
}

/// Closes that are complete, and so never change.
#[derive(Debug, Default)]
pub struct ClosesCache(BTreeMap<(LedgerNumber, Day), Closes>);

impl ClosesCache {
    /// Returns the closes of a ledger whose first open day is `before`.
    pub fn get(&self, ledger: LedgerNumber, before: Day) -> Option<Closes> {
        self.0.get(&(ledger, before)).cloned()
    }

    pub fn offer(&mut self, closes: &Closes) {
        if let Some(last) = closes.all.last().filter(|last| last.open_from.is_some()) {
            self.0.retain(|(ledger, _), _| *ledger != closes.ledger);
            if self.0.len() == LEDGERS_MAX {
                self.0.pop_first();
            }
            self.0.insert((closes.ledger, last.before), closes.clone());
        }
    }
}
