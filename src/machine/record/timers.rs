//! The auxiliary rows of timers. `expiry.rs` fires them, and explains their two clocks.
//!
//! A [`Timer`] has no value. Its key is `a`, the clock u8, the due time u64 (big-endian), the kind u8 and the object.

use crate::mutants::{self, Mutant};
use crate::row_write::{RowChange, RowKey};

/// First byte of the key of a timer.
pub(crate) const TIMER: u8 = b'a';
/// The beginning of the keys of all timers on lease time.
pub(crate) const LEASE_TIMERS: [u8; 2] = [TIMER, Clock::Lease as u8];
/// Key of the auxiliary row with the total time in which the cluster stood still.
pub const STANDSTILL: &[u8] = b"c";
/// Kind of the timers at which holds end.
pub(crate) const HOLD: u8 = 1;
/// Kind of the timers of leases.
pub(crate) const LEASE: u8 = 10;

/// The clock that decides when a timer is due.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Clock {
    /// Log time.
    Log = 0,
    /// Log time without the time in which the cluster stood still.
    Lease = 1,
}

/// The time at which a hold or a lease expires.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timer<'a> {
    /// Clock of the due time.
    pub clock: Clock,
    /// Time at which the timer is due, in nanoseconds since 1970.
    pub due_ns: u64,
    /// Kind of the object.
    pub kind: u8,
    /// Key of the object.
    pub object: &'a [u8],
}

impl<'a> Timer<'a> {
    /// Returns the auxiliary row that sets the timer.
    pub fn file(&self) -> RowChange {
        (self.key().to_vec(), Some(Vec::new()))
    }

    /// Returns the auxiliary row that removes the timer.
    pub fn remove(&self) -> RowChange {
        (self.key().to_vec(), None)
    }

    #[inline]
    pub(crate) fn key(&self) -> RowKey {
        RowKey::concat([
            &timers_key(self.clock, self.due_ns),
            &[self.kind],
            self.object,
        ])
    }

    /// Decodes the key of an auxiliary row. Returns `None` for a row that is not a timer.
    #[inline]
    pub(crate) fn parse(key: &'a [u8]) -> Option<Timer<'a>> {
        let (&[TIMER, clock], rest) = key.split_first_chunk()? else {
            return None;
        };
        let (due_ns, rest) = rest.split_first_chunk()?;
        let (&kind, object) = rest.split_first()?;
        Some(Timer {
            clock: [Clock::Log, Clock::Lease]
                .into_iter()
                .find(|known| *known as u8 == clock)?,
            due_ns: u64::from_be_bytes(*due_ns),
            kind,
            object,
        })
    }
}

/// Returns the beginning of the keys of all timers that are due at `due_ns`.
#[inline]
pub(crate) fn timers_key(clock: Clock, due_ns: u64) -> RowKey {
    RowKey::concat([&[TIMER, clock as u8], &due_ns.to_be_bytes()])
}

/// For each clock, a time before which no timer is due. A store keeps these times in memory, so
/// that most entries need not read the timers. They are zero after a start.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Upcoming(pub(crate) [u64; 2]);

impl Upcoming {
    /// Returns the times after a start, when the timers were not read yet.
    pub fn unread() -> Upcoming {
        match mutants::on(Mutant::ItemLostAtRestart) {
            true => Upcoming([u64::MAX; 2]),
            false => Upcoming::default(),
        }
    }

    /// Takes into account that the auxiliary row `key` was set.
    #[inline]
    pub fn note(&mut self, key: &[u8]) {
        if let Some(timer) = Timer::parse(key) {
            self.note_due(timer.clock, timer.due_ns);
        }
    }

    /// Takes a new timer into account.
    #[inline]
    pub fn note_due(&mut self, clock: Clock, due_ns: u64) {
        let earliest = &mut self.0[clock as usize];
        *earliest = due_ns.min(*earliest);
    }
}

/// Decodes the auxiliary row [`STANDSTILL`].
pub fn parse_standstill(row: Option<Vec<u8>>) -> u64 {
    let total = row.and_then(|row| row.first_chunk().copied());
    total.map_or(0, u64::from_le_bytes)
}

/// Returns the auxiliary row for this total time in which the cluster stood still.
pub(crate) fn standstill_row(total_ns: u64) -> RowChange {
    (STANDSTILL.to_vec(), Some(total_ns.to_le_bytes().to_vec()))
}
