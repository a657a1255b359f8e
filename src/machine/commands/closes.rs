//! Closes of a ledger. A close fixes the set of transfers whose dates are before a day: no money
//! moves with such a date any more, and no change of metadata gives or takes such a date. From
//! [`since::CLOSE_DIGESTS`] on, such a transfer keeps all its metadata, apart from erasure. The refusal is `date_closed`. It holds for ever, so it need not be remembered.
//!
//! The days are those of the time zone of the ledger, which is fixed once: at its creation, by
//! [`CloseCommand::FixZone`], or by its first close.
//!
//! A close has four steps, because adding up a ledger would hold up the log for too long:
//! 1. [`CloseCommand::BeginWithDays`] fixes the set.
//! 2. The leader adds it up, and stores the results with [`CloseCommand::Store`]. They follow from
//!    the set alone, so any later leader can repeat or continue this step.
//! 3. [`CloseCommand::Complete`] lets reports use the results instead of the transfers.
//! 4. The leader reads the [file of the close](crate::close_file), and stores its digest with [`CloseCommand::Digest`]. This step
//!    needs period files, so it can be left out, and made up for until a later close has its digest.
//!
//! Numbers in keys are big-endian, and values are encoded with `postcard`.
//!
//! | key | value |
//! |---|---|
//! | `Z`, ledger u32 | the [`LedgerZone`], if the ledger got its time zone before its first close |
//! | `C`, ledger u32 | the [`Boundary`] of the last close |
//! | `D`, ledger u32, day of a close | the [`Close`] |
//! | `I`, ledger u32, day of a close | its [`Boundary`], if the next close has replaced that at cluster version 6 or later |
//! | `J`, ledger u32, day of a close | the beginnings of its days: see [`crate::dating`] |
//! | `U`, ledger u32, day of a close | its [`CloseDigest`] |
//! | `S`, account u64, day, code u32 | a [`DaySum`] |
//! | `B`, account u64, day of a close | the [`Opening`], if the close has added transfers of the account |
//! | `K`, account u64, day of a close, page u32 | positions: see [`Opening::pages`] |

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use serde::{Deserialize, Serialize};

use super::cluster_version;
use super::lookup::account;
use crate::bytes::to_postcard;
use crate::close_file::FileDigest;
use crate::day::{Day, DayStart};
use crate::fault::Fault;
use crate::id::{AccountNumber, LedgerNumber};
use crate::mutants::{self, Mutant};
use crate::personal;
use crate::position::Position;
use crate::record::accounts::{Account, Balance};
use crate::reply::{Refusal, Reply};
use crate::since;
use crate::store::{Store, parse_row};

/// The end of the closed days.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Boundary {
    /// The first open day.
    pub before: Day,
    /// Log index of the last entry before this day began. The leader has seen a later entry, so new
    /// transfers without a day in their metadata are open.
    pub last_entry: u64,
}

/// The time zone that a ledger got before its first close.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LedgerZone {
    /// Its name.
    pub name: String,
    /// Log index of the entry that fixed it. Earlier states have their days in UTC.
    pub index: u64,
}

/// A close of a ledger.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Close {
    /// The first open day.
    pub before: Day,
    /// Name of the time zone of the days. It is the same in all closes of a ledger.
    pub time_zone: String,
    /// Log index of the entry that began the close.
    pub index: u64,
    /// Set once the close is complete: no transfer before this position has an open date.
    pub open_from: Option<Position>,
}

/// The digest of a close.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CloseDigest {
    /// That of its file.
    pub file: FileDigest,
    /// Log index of the entry that stored it.
    pub index: u64,
}

/// The transfers of one account with one closed date and one code.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DaySum {
    /// The date.
    pub day: Day,
    /// The code of the transfers.
    pub code: u32,
    /// Their debits and credits.
    pub own: Balance,
    /// The same including all earlier days and the lower codes of this day.
    pub running: Balance,
}

/// The state of an account at the beginning of the first open day.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Opening {
    /// The first open day.
    pub before: Day,
    /// The sums of all closed transfers.
    pub balance: Balance,
    /// Position of the last closed transfer.
    pub last: Position,
    /// Number of rows that list the open transfers before `last`.
    pub pages: u32,
}

/// A result of adding up an account.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ClosedRow {
    /// The sums of a day.
    Sum(DaySum),
    /// Open transfers that were posted before a closed one.
    Carried {
        /// The first open day.
        before: Day,
        /// Number of the row, from 0.
        page: u32,
        /// Their positions, in order.
        positions: Vec<Position>,
    },
    /// It comes last, and so shows that the account is done.
    Opening(Opening),
}

/// A step of a close.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CloseCommand {
    /// Closes days, unless they are closed. Another time zone than before is refused with `wrong_kind`.
    Begin {
        /// Number of the ledger.
        ledger: LedgerNumber,
        /// The end of these days.
        boundary: Boundary,
        /// Name of their time zone.
        time_zone: String,
    },
    /// Stores results for accounts, unless they are stored already or their close is complete.
    Store(Vec<(AccountNumber, ClosedRow)>),
    /// Records that all results are stored.
    Complete {
        /// Number of the ledger.
        ledger: LedgerNumber,
        /// The day of the close.
        before: Day,
        /// See [`Close::open_from`].
        open_from: Position,
    },
    /// The same as [`CloseCommand::Begin`], whose days always follow [fixed rules](crate::old_data::zones).
    BeginWithDays {
        /// Number of the ledger.
        ledger: LedgerNumber,
        /// The end of the closed days.
        boundary: Boundary,
        /// Name of their time zone.
        time_zone: String,
        /// The beginnings of these days, and of the first open one.
        days: Vec<DayStart>,
    },
    /// Gives a ledger its time zone, unless it has this one. Another one is refused with [`Refusal::OtherTimeZone`].
    FixZone {
        /// Number of the ledger.
        ledger: LedgerNumber,
        /// Name of the time zone.
        time_zone: String,
    },
    /// Stores the digest of a close, unless this close or a later one has a digest. It is refused with `wrong_kind` if the close
    /// is not complete, or if `previous` is out of date.
    Digest {
        /// Number of the ledger.
        ledger: LedgerNumber,
        /// The day of the close.
        before: Day,
        /// The day of the previous close.
        from: Option<Day>,
        /// The digest of that close, as the file has it.
        previous: Option<[u8; 32]>,
        /// The digest of the file.
        file: FileDigest,
    },
}

/// Returns the key of a [`LedgerZone`].
pub fn zone_key(ledger: LedgerNumber) -> Vec<u8> {
    [b"Z", &ledger.to_be_bytes()[..]].concat()
}

/// Returns the ledger if `key` is that of a [`LedgerZone`].
pub fn parse_zone_key(key: &[u8]) -> Option<LedgerNumber> {
    Some(LedgerNumber::from_be_bytes(
        key.strip_prefix(b"Z")?.try_into().ok()?,
    ))
}

/// Returns the key of the beginnings of the days of a close.
pub fn days_key(ledger: LedgerNumber, before: Day) -> Vec<u8> {
    [b"J", &ledger.to_be_bytes()[..], &before.key()].concat()
}

/// Returns the key of a [`Boundary`] that is no longer the last one.
pub fn replaced_boundary_key(ledger: LedgerNumber, before: Day) -> Vec<u8> {
    [b"I", &ledger.to_be_bytes()[..], &before.key()].concat()
}

/// Returns the ledger if `key` is that of a [`Boundary`], which each close sets once.
pub fn parse_boundary_key(key: &[u8]) -> Option<LedgerNumber> {
    Some(LedgerNumber::from_be_bytes(
        key.strip_prefix(b"C")?.try_into().ok()?,
    ))
}

/// Returns the key of the [`Boundary`] of a ledger.
pub fn boundary_key(ledger: LedgerNumber) -> Vec<u8> {
    [b"C", &ledger.to_be_bytes()[..]].concat()
}

/// Returns the key of a [`Close`].
pub fn close_key(ledger: LedgerNumber, before: Day) -> Vec<u8> {
    [b"D", &ledger.to_be_bytes()[..], &before.key()].concat()
}

/// Returns the key of a [`CloseDigest`].
pub fn digest_key(ledger: LedgerNumber, before: Day) -> Vec<u8> {
    [b"U", &ledger.to_be_bytes()[..], &before.key()].concat()
}

/// Returns the ledger and the day of the close if `key` is that of a [`CloseDigest`].
pub fn parse_digest_key(key: &[u8]) -> Option<(LedgerNumber, Day)> {
    let (ledger, day) = key.strip_prefix(b"U")?.split_first_chunk()?;
    let before = Day::from_key(day.try_into().ok()?);
    Some((LedgerNumber::from_be_bytes(*ledger), before))
}

/// Returns the key of a [`DaySum`].
pub fn sum_key(account: AccountNumber, day: Day, code: u32) -> Vec<u8> {
    [
        b"S",
        &account.to_be_bytes()[..],
        &day.key(),
        &code.to_be_bytes(),
    ]
    .concat()
}

/// Returns the key of an [`Opening`].
pub fn opening_key(account: AccountNumber, before: Day) -> Vec<u8> {
    [b"B", &account.to_be_bytes()[..], &before.key()].concat()
}

/// Returns the key of the positions in a [`ClosedRow::Carried`].
pub fn carried_key(account: AccountNumber, before: Day, page: u32) -> Vec<u8> {
    [
        b"K",
        &account.to_be_bytes()[..],
        &before.key(),
        &page.to_be_bytes(),
    ]
    .concat()
}

fn set<S: Store>(store: &mut S, key: &[u8], value: &impl Serialize) -> Result<(), Fault> {
    store.set_ledger_row(key, &to_postcard(value))
}

fn last_boundary<S: Store>(store: &mut S, ledger: LedgerNumber) -> Result<Option<Boundary>, Fault> {
    store
        .row(&boundary_key(ledger))?
        .as_deref()
        .map(parse_row)
        .transpose()
}

fn close<S: Store>(
    store: &mut S,
    ledger: LedgerNumber,
    before: Day,
) -> Result<Option<Close>, Fault> {
    store
        .row(&close_key(ledger, before))?
        .as_deref()
        .map(parse_row)
        .transpose()
}

fn digest<S: Store>(
    store: &mut S,
    ledger: LedgerNumber,
    before: Day,
) -> Result<Option<[u8; 32]>, Fault> {
    let row = store.row(&digest_key(ledger, before))?;
    let stored = row.as_deref().map(parse_row::<CloseDigest>).transpose()?;
    Ok(stored.map(|stored| stored.file.sha256))
}

/// Returns the name of the time zone of a ledger, if that is fixed.
pub(super) fn time_zone<S: Store>(
    store: &mut S,
    ledger: LedgerNumber,
) -> Result<Option<String>, Fault> {
    if let Some(row) = store.row(&zone_key(ledger))? {
        return Ok(Some(parse_row::<LedgerZone>(&row)?.name));
    }
    // Otherwise, the first close has fixed the zone, and each later one has the same.
    let Some(last) = last_boundary(store, ledger)? else {
        return Ok(None);
    };
    Ok(close(store, ledger, last.before)?.map(|last| last.time_zone))
}

/// Gives a ledger without a time zone this one, in the entry at `index`.
pub(super) fn fix_zone<S: Store>(
    store: &mut S,
    ledger: LedgerNumber,
    name: &str,
    index: u64,
) -> Result<(), Fault> {
    let name = name.to_owned();
    set(store, &zone_key(ledger), &LedgerZone { name, index })
}

impl CloseCommand {
    pub(super) fn execute<S: Store>(&self, store: &mut S, index: u64) -> Result<Reply, Fault> {
        match *self {
            CloseCommand::Begin {
                ledger,
                boundary,
                ref time_zone,
            }
            | CloseCommand::BeginWithDays {
                ledger,
                boundary,
                ref time_zone,
                ..
            } => {
                let days = if let CloseCommand::BeginWithDays { days, .. } = self {
                    Some(&days[..])
                } else {
                    None
                };
                return begin(store, ledger, boundary, (time_zone, days), index);
            }
            CloseCommand::FixZone {
                ledger,
                ref time_zone,
            } => {
                if store.ledger(ledger).is_none() {
                    return Ok(Reply::Refused(Refusal::LedgerNotFound));
                }
                match self::time_zone(store, ledger)? {
                    None => fix_zone(store, ledger, time_zone, index)?,
                    Some(own) if own == *time_zone => {}
                    Some(_) => return Ok(Reply::Refused(Refusal::OtherTimeZone)),
                }
            }
            CloseCommand::Store(ref rows) => store_rows(store, rows)?,
            CloseCommand::Complete {
                ledger,
                before,
                open_from,
            } => {
                if let Some(mut close) = close(store, ledger, before)? {
                    // Two leaders can both complete a close. The first result stays, because reports may have used it.
                    close.open_from.get_or_insert(open_from);
                    set(store, &close_key(ledger, before), &close)?;
                }
            }
            CloseCommand::Digest {
                ledger,
                before,
                from,
                previous,
                file,
            } => {
                // The file of a later close says whether this one has a digest, and someone may have noted either.
                let [own, end] = [before, Day::LAST].map(|day| digest_key(ledger, day));
                if !store.rows(&own, &end, 1)?.is_empty() {
                    return Ok(Reply::Changed);
                }
                let is_complete =
                    close(store, ledger, before)?.is_some_and(|close| close.open_from.is_some());
                // Another leader can have given the previous close its digest since the file was read.
                let stored = from.map(|from| digest(store, ledger, from));
                if !is_complete || stored.transpose()?.flatten() != previous {
                    return Ok(Reply::Refused(Refusal::WrongKind));
                }
                set(store, &own, &CloseDigest { file, index })?;
            }
        }
        Ok(Reply::Changed)
    }
}

/// Closes the days before `boundary` in the entry at `index`. `days` are their beginnings in the time `zone`.
fn begin<S: Store>(
    store: &mut S,
    ledger: LedgerNumber,
    boundary: Boundary,
    (zone, days): (&str, Option<&[DayStart]>),
    index: u64,
) -> Result<Reply, Fault> {
    if store.ledger(ledger).is_none() {
        return Ok(Reply::Refused(Refusal::LedgerNotFound));
    }
    // The leader has chosen the boundary by this zone. Another request may have fixed another one since.
    if time_zone(store, ledger)?.is_some_and(|own| own != zone) {
        return Ok(Reply::Refused(Refusal::WrongKind));
    }
    let before = boundary.before;
    if let Some(last) = last_boundary(store, ledger)? {
        // The boundary never moves back, so a repetition or a late command of a former leader reopens no day.
        if before <= last.before {
            return Ok(Reply::Changed);
        }
        // The next row replaces this boundary, but a close without stored days still needs it to find its end.
        if cluster_version::of(store)? >= since::FIXED_DAYS {
            set(store, &replaced_boundary_key(ledger, last.before), &last)?;
        }
    }
    let close = Close {
        before,
        time_zone: zone.to_owned(),
        index,
        open_from: None,
    };
    set(store, &boundary_key(ledger), &boundary)?;
    set(store, &close_key(ledger, before), &close)?;
    // A later release can have other rules for this zone. With the days stored, no closed transfer changes its date.
    if let Some(days) = days {
        set(store, &days_key(ledger, before), &days)?;
    }
    Ok(Reply::Changed)
}

/// Stores the results of adding up accounts.
fn store_rows<S: Store>(store: &mut S, rows: &[(AccountNumber, ClosedRow)]) -> Result<(), Fault> {
    let is_guarded = cluster_version::of(store)? >= since::FIXED_DAYS;
    let mut final_days = BTreeMap::new();
    for &(account, ref row) in rows {
        let (key, value, day) = match row {
            ClosedRow::Sum(sum) => (
                sum_key(account, sum.day, sum.code),
                to_postcard(sum),
                sum.day,
            ),
            ClosedRow::Carried {
                before,
                page,
                positions,
            } => (
                carried_key(account, *before, *page),
                to_postcard(positions),
                before.previous(),
            ),
            ClosedRow::Opening(opening) => (
                opening_key(account, opening.before),
                to_postcard(opening),
                opening.before.previous(),
            ),
        };
        // A former leader can still propose what it has added up. Reports may have shown the stored sums, so no row is replaced, and a
        // complete close gets no further one.
        if is_guarded && let Some(Account { ledger, .. }) = store.load_account(account)? {
            let is_final = match final_days.entry((ledger, day)) {
                Entry::Occupied(known) => *known.get(),
                Entry::Vacant(new) => *new.insert(is_in_complete_close(store, ledger, day)?),
            };
            if is_final || store.row(&key)?.is_some() {
                continue;
            }
        }
        store.set_ledger_row(&key, &value)?;
    }
    Ok(())
}

fn is_in_complete_close<S: Store>(
    store: &mut S,
    ledger: LedgerNumber,
    day: Day,
) -> Result<bool, Fault> {
    // A day belongs to the first close whose first open day is later.
    let [from, to] = [day.next(), Day::LAST].map(|before| close_key(ledger, before));
    match store.rows(&from, &to, 1)?.first() {
        Some((_, row)) => Ok(parse_row::<Close>(row)?.open_from.is_some()),
        None => Ok(false),
    }
}

/// Returns the refusal of a new transfer with this `metadata`, if its date is closed.
pub(super) fn refusal<S: Store>(
    store: &mut S,
    ledger: LedgerNumber,
    metadata: &str,
) -> Result<Option<Refusal>, Fault> {
    // Without a date in its metadata, a transfer has the day of its entry, which is always open: see `Boundary::last_entry`.
    let Some(day) = Day::in_metadata(metadata) else {
        return Ok(None);
    };
    let closed = last_boundary(store, ledger)?
        .filter(|last| day < last.before && !mutants::on(Mutant::ClosedDatePosted));
    Ok(closed.map(|Boundary { before, .. }| Refusal::DateClosed { before }))
}

/// Returns the refusal of a change from the metadata `old` to `new`, if it gives or takes a closed
/// date, or if it would change the file of a close. The transfer is at `at`, and debits the account `debit`.
pub(super) fn refusal_of_change<S: Store>(
    store: &mut S,
    at: Position,
    debit: AccountNumber,
    old: &str,
    new: &str,
) -> Result<Option<Refusal>, Fault> {
    let [old_day, new_day] = [old, new].map(Day::in_metadata);
    let keeps_day = old_day == new_day;
    if keeps_day && cluster_version::of(store)? < since::CLOSE_DIGESTS {
        return Ok(None);
    }
    let Some(Boundary { before, last_entry }) =
        last_boundary(store, account(store, debit)?.ledger)?
    else {
        return Ok(None);
    };
    // The machine knows no rules of time zones, so the log index tells whether the day of an entry is closed.
    let is_closed = |day: Option<Day>| day.map_or(at.index <= last_entry, |day| day < before);
    let is_refused = if keeps_day {
        // A hold is in no file, and can stay open long after its day is closed.
        is_closed(old_day) && !personal::is_erasure(old, new) && store.stub(at)?.is_posted()
    } else {
        is_closed(old_day) || is_closed(new_day)
    };
    Ok(is_refused.then_some(Refusal::DateClosed { before }))
}
