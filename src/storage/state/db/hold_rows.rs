//! The rows of holds from cluster version 5 on. They lie in [`Table::History`], after the transfer
//! lists. Holds from before [`PagedHolds`] keep their auxiliary rows until they end.
//!
//! A *page* has the holds among [`PAGE_RECORDS`] neighboring records of an entry, and is named by the
//! first of these positions. Positions and numbers in keys are big-endian.
//!
//! | key | value |
//! |---|---|
//! | `0xd0`, page | for each hold its place u8 and its status u8. An open one has its accounts u32 and u32, its end u64 and its amount u128, and any other the position of the record that has ended it |
//! | `0xd1`, log time u64, page | a bit for each open hold of the page that ends at this time u32 |
//! | `0xd2`, account u64, position | open holds of the account, in the form of a transfer list. They lie after the position of the previous row, and not after this one |
//! | `0xd3` | [`HoldsStamp`] |
//!
//! The status is 0 for a whole hold, 1 captured, 2 voided, 3 expired, 4 for an open rest, and 5 for a
//! whole hold that is linked. From cluster version 6 on, a new hold has 6 instead of 0, followed by its code u32.
//! From version 8 on, an adjusted hold has 7 while it is open, and then 9, 10 or 11 instead of 1, 2 or 3, with its end u64 after the position.
//! The step that ends a hold in a page is in no transfer list of steps.
//! One atomic write changes these rows and their stamp, so they are always as of one log entry.

use quorate_machine::hold_state::{Hold, HoldStatus};
use quorate_machine::id::AccountNumber;
use quorate_machine::{Ending, Fault, Position, Record, since};
use rocksdb::Snapshot;
use serde::{Deserialize, Serialize};

use super::layout::{FIRST, join, parse_list, push_list, take};
use super::meta::{self, HoldsStamp, MetaRow};
use super::{Db, Table};

/// Number of neighboring records whose holds share a page. More would make a single capture rewrite
/// too much, and fewer would give a batch too many rows.
pub const PAGE_RECORDS: u32 = 32;

/// The keys of pages begin with this byte. It is the first key of all rows of holds.
pub const PAGES: [u8; 1] = [0xd0];
/// The keys of timers begin with this byte.
pub const TIMERS: [u8; 1] = [0xd1];
/// The keys of the lists of accounts begin with this byte.
pub const LISTS: [u8; 1] = [0xd2];
/// Key of the [`HoldsStamp`], after all other rows of holds.
pub const STAMP: [u8; 1] = [0xd3];

/// The holds that are in pages. This row is written in the same batch as the entry that it names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PagedHolds {
    /// Log index of the last entry whose holds are auxiliary rows, and whose pending sums were
    /// written with its records.
    pub after: u64,
}

impl PagedHolds {
    /// Returns whether the `record` at `at` is a step that ends a hold in a page. The page then has its position,
    /// which saves a row in a transfer list for nearly every capture.
    #[inline]
    pub fn has_step(self, record: &Record<'_>, at: Position) -> bool {
        let hold = record.hold_change(at).map(|change| change.hold);
        hold.is_some_and(|hold| hold.at.index > self.after && hold.last_step().is_some())
    }
}

impl MetaRow for PagedHolds {
    const KEY: &'static str = "holds";
}

/// Reads the stamp as of the snapshot `at`, or the present one.
pub fn stamp(db: &Db, at: Option<&Snapshot<'_>>) -> Result<HoldsStamp, Fault> {
    let row = match at {
        Some(at) => db.get_at(at, Table::History, &STAMP)?,
        None => db.get(Table::History, &STAMP)?,
    };
    let stamp = row.map_or(Ok(HoldsStamp::default()), |row| meta::decode(&row));
    db.intact(Table::History, "with the stamp of the holds", stamp.ok())
}

/// Returns the page of the record at `at`.
#[inline]
pub fn page_of(at: Position) -> Position {
    Position {
        record: at.record - at.record % PAGE_RECORDS,
        ..at
    }
}

/// Returns the bit that stands for `at` among the positions of its page.
#[inline]
pub fn bit_of(at: Position) -> u32 {
    1 << (at.record % PAGE_RECORDS)
}

/// Returns the positions in `page` whose bit is set, in order.
pub fn positions_in(page: Position, bits: u32) -> impl Iterator<Item = Position> {
    let places = (0..PAGE_RECORDS).filter(move |place| bits >> place & 1 == 1);
    places.map(move |place| Position {
        record: page.record + place,
        ..page
    })
}

fn position_bytes(at: Position) -> [u8; 12] {
    join([&at.index.to_be_bytes(), &at.record.to_be_bytes()])
}

fn parse_position(mut bytes: &[u8]) -> Option<Position> {
    let at = Position {
        index: u64::from_be_bytes(*take(&mut bytes)?),
        record: u32::from_be_bytes(*take(&mut bytes)?),
    };
    bytes.is_empty().then_some(at)
}

fn parse_page_name(bytes: &[u8]) -> Option<Position> {
    parse_position(bytes).filter(|page| *page == page_of(*page))
}

pub fn page_key(page: Position) -> [u8; 13] {
    join([&PAGES, &position_bytes(page)])
}

pub fn parse_page_key(key: &[u8]) -> Option<Position> {
    parse_page_name(key.strip_prefix(&PAGES)?)
}

/// Length of the part that only an open hold has in its page, in bytes.
const TERMS_LEN: usize = 32;

/// Marks the status of an ended hold that was adjusted.
const WAS_ADJUSTED: u8 = 8;

/// Appends `hold` to the row of its page. Of an ended hold, only the status stays, and the end if it was adjusted.
pub fn push_hold(hold: &Hold, cluster_version: u8, row: &mut Vec<u8>) {
    let place = u8::try_from(hold.at.record % PAGE_RECORDS).expect("a page is small");
    row.push(place);
    match hold.status {
        HoldStatus::Whole {
            is_linked: false,
            code: Some(code),
        } if cluster_version >= since::INHERITED_CODES => {
            row.push(6);
            row.extend_from_slice(&code.to_le_bytes());
        }
        HoldStatus::Whole {
            is_linked: false, ..
        } => row.push(0),
        HoldStatus::Ended {
            how, is_adjusted, ..
        } => row.push(how as u8 | if is_adjusted { WAS_ADJUSTED } else { 0 }),
        HoldStatus::Partial => row.push(4),
        HoldStatus::Adjusted => row.push(7),
        HoldStatus::Whole {
            is_linked: true, ..
        } => row.push(5),
    }
    if let HoldStatus::Ended { by, .. } = hold.status {
        row.extend_from_slice(&position_bytes(by));
        if hold.is_adjusted() {
            row.extend_from_slice(&hold.ends_ns.to_le_bytes());
        }
    } else {
        let number = |account| u32::try_from(account).expect("checked when it was created");
        let [debit, credit] = hold.accounts.map(|account| number(account).to_le_bytes());
        let (ends, amount) = (hold.ends_ns.to_le_bytes(), hold.amount.to_le_bytes());
        row.extend_from_slice(&join::<TERMS_LEN, 4>([&debit, &credit, &ends, &amount]));
    }
}

/// Removes the first hold from `rest`, the remaining bytes of `page`. An ended hold has zeros for
/// its accounts, and for its end unless it was adjusted.
#[inline]
fn take_hold(page: Position, rest: &mut &[u8]) -> Option<Hold> {
    let [place, status] = *take(rest)?;
    let record = Some(u32::from(place)).filter(|place| *place < PAGE_RECORDS)?;
    let mut ended = |how| {
        let by = parse_position(take::<12>(rest)?)?;
        let is_adjusted = status & WAS_ADJUSTED != 0;
        Some(HoldStatus::Ended {
            how,
            by,
            is_adjusted,
        })
    };
    let mut hold = Hold {
        at: Position {
            record: page.record + record,
            ..page
        },
        accounts: [0; 2],
        ends_ns: 0,
        amount: 0,
        status: match status {
            0 => HoldStatus::Whole {
                is_linked: false,
                code: None,
            },
            1 | 9 => ended(Ending::Captured)?,
            2 | 10 => ended(Ending::Voided)?,
            3 | 11 => ended(Ending::Expired)?,
            4 => HoldStatus::Partial,
            5 => HoldStatus::Whole {
                is_linked: true,
                code: None,
            },
            6 => HoldStatus::Whole {
                is_linked: false,
                code: Some(u32::from_le_bytes(*take(rest)?)),
            },
            7 => HoldStatus::Adjusted,
            _ => return None,
        },
    };
    if hold.is_open() {
        for account in &mut hold.accounts {
            *account = u32::from_le_bytes(*take(rest)?).into();
        }
        hold.ends_ns = u64::from_le_bytes(*take(rest)?);
        hold.amount = u128::from_le_bytes(*take(rest)?);
    } else if hold.is_adjusted() {
        hold.ends_ns = u64::from_le_bytes(*take(rest)?);
    }
    Some(hold)
}

/// Returns the holds in the `row` of `page` whose bit is set in `wanted`, in order.
pub fn read_page(db: &Db, page: Position, mut row: &[u8], wanted: u32) -> Result<Vec<Hold>, Fault> {
    let mut holds = Vec::with_capacity(wanted.count_ones() as usize);
    let mut left = wanted;
    while left != 0 && !row.is_empty() {
        let Some(hold) = take_hold(page, &mut row) else {
            return Err(db.damaged(Table::History, format_args!("row of the holds at {page}")));
        };
        if left & bit_of(hold.at) != 0 {
            left &= !bit_of(hold.at);
            holds.push(hold);
        }
    }
    Ok(holds)
}

/// Returns the stored holds at the sorted `positions`, in order. Each page is read once.
pub fn read_holds(db: &Db, positions: &[Position]) -> Result<Vec<Hold>, Fault> {
    let mut holds = Vec::with_capacity(positions.len());
    // One read does not pay for the change of thread in `Db::map_sorted`.
    if let [at] = *positions {
        let row = db.get(Table::History, &page_key(page_of(at)))?;
        return read_page(
            db,
            page_of(at),
            row.as_deref().unwrap_or_default(),
            bit_of(at),
        );
    } else if positions.is_empty() {
        return Ok(holds);
    }
    let pages = Vec::from_iter(positions.chunk_by(|a, b| page_of(*a) == page_of(*b)));
    let keys = Vec::from_iter(pages.iter().map(|page| page_key(page_of(page[0]))));
    let read = |place: usize, row: Option<&[u8]>| {
        let wanted = pages[place].iter().fold(0, |bits, at| bits | bit_of(*at));
        read_page(
            db,
            page_of(pages[place][0]),
            row.unwrap_or_default(),
            wanted,
        )
    };
    let keys = keys.iter().map(|key| &key[..]);
    for found in db.map_sorted(Table::History, keys, None, read)? {
        holds.extend(found?);
    }
    Ok(holds)
}

/// The holds of a page that end at the same time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct PageTimer {
    pub due_ns: u64,
    pub page: Position,
}

impl PageTimer {
    /// Returns the timer of `hold`, or `None` if it does not end by itself.
    #[inline]
    pub fn of(hold: &Hold) -> Option<PageTimer> {
        (hold.ends_ns != 0).then(|| PageTimer {
            due_ns: hold.ends_ns,
            page: page_of(hold.at),
        })
    }

    /// Returns a timer that sorts before all others with this time.
    pub fn first_at(due_ns: u64) -> PageTimer {
        PageTimer {
            due_ns,
            page: FIRST,
        }
    }

    pub fn key(self) -> [u8; 21] {
        let due = self.due_ns.to_be_bytes();
        join([&TIMERS, &due, &position_bytes(self.page)])
    }

    /// Decodes a row. Returns the timer and the bits of its holds.
    pub fn read(db: &Db, key: &[u8], value: &[u8]) -> Result<(PageTimer, u32), Fault> {
        let parse = || {
            let mut rest = key.strip_prefix(&TIMERS)?;
            let due_ns = u64::from_be_bytes(*take(&mut rest)?);
            let page = parse_page_name(rest)?;
            let bits = u32::from_le_bytes(value.try_into().ok()?);
            Some((PageTimer { due_ns, page }, bits))
        };
        db.intact(Table::History, key.escape_ascii(), parse())
    }
}

/// A row in the list of the open holds of an account.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HoldList {
    pub account: AccountNumber,
    /// The newest hold that the row ever had. It is in the key, so a seek to a hold finds its row.
    pub last: Position,
    pub holds: Vec<Position>,
}

impl HoldList {
    pub fn key(account: AccountNumber, last: Position) -> [u8; 21] {
        join([&LISTS, &account.to_be_bytes(), &position_bytes(last)])
    }

    /// Replaces the content of `row` with the value of a row that has `holds`.
    pub fn encode(holds: &[Position], row: &mut Vec<u8>) {
        row.clear();
        let mut last = FIRST;
        for &at in holds {
            push_list(std::mem::replace(&mut last, at), at, row);
        }
    }

    pub fn read(db: &Db, key: &[u8], value: &[u8]) -> Result<HoldList, Fault> {
        let parse = || {
            let mut rest = key.strip_prefix(&LISTS)?;
            let mut holds = parse_list(FIRST, value)?;
            holds.remove(0);
            Some(HoldList {
                account: u64::from_be_bytes(*take(&mut rest)?),
                last: parse_position(rest)?,
                holds,
            })
        };
        db.intact(Table::History, key.escape_ascii(), parse())
    }
}
