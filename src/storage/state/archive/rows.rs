//! Reads of the archived part of the journal. Two kinds of rows stay of it, in [`Table::History`]:
//!
//! - A *stub row* has an item for each record in one block of a period file: the [`TransferStub`] of a
//!   transfer, the authors of an entry, and nothing for other records. Before them is the place of
//!   the block. Stub rows stay for ever.
//! - A *kept reply* is the record of a reply to a command with an idempotency key. It stays until
//!   the key expires.
//!
//! The value of each row ends with a CRC-32C of key and value. Rows beyond the floor are left from
//! interrupted archiving, and are ignored.

use quorate_machine::mutants::{self, Mutant};
use quorate_machine::{Fault, Position, Record, Step, TransferStub};
use serde::{Deserialize, Serialize};

use super::periods::{Block, BlockAt, Item, Period, Stored};
use crate::state::core::Core;
use crate::state::db::layout::{FIRST, KEPT_REPLIES, STUB_ROWS, list_key};
use crate::state::db::{Cursor, Db, Range, Table};
use crate::state::read_fault::ReadFault;

/// An item of a stub row.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PackedStub {
    /// The record is not a transfer.
    Nothing,
    /// Accounts, amount and code of a posted transfer that has nothing else.
    Plain([u64; 2], u128, u32),
    /// Any other transfer.
    Other(Box<TransferStub>),
    /// A hold with its id, which the list of open holds needs.
    Hold(Box<TransferStub>, String),
    /// The whole record with the authors of an entry.
    Authors(Vec<u8>),
}

/// A [`PackedStub`] that is only written. It has the same encoding, and needs no memory of its own.
#[derive(Debug, Serialize)]
pub enum NewStub<'a> {
    Nothing,
    Plain([u64; 2], u128, u32),
    Other(TransferStub),
    Hold(TransferStub, &'a str),
    Authors(&'a [u8]),
}

impl<'a> NewStub<'a> {
    /// Returns what stays of `record`, whose encoding is `bytes`. A hold keeps its id if
    /// `keeps_ids` is set, which needs the cluster version
    /// [`LASTING_DETAILS`](quorate_machine::since::LASTING_DETAILS).
    #[inline]
    pub fn of(record: &Record<'a>, bytes: &'a [u8], keeps_ids: bool) -> NewStub<'a> {
        if let Record::Transfer(new) = record
            && (new.refusal, new.linked, new.metadata) == (0, false, "")
        {
            return NewStub::Plain([new.debit, new.credit], new.amount, new.code);
        }
        if let Record::LedgerAuthors(_) = record {
            return NewStub::Authors(bytes);
        }
        let Some(mut stub) = TransferStub::of_record(record) else {
            return NewStub::Nothing;
        };
        if mutants::on(Mutant::RefusalNotKept) {
            stub.refusal = None;
        }
        match record.transfer() {
            Some(hold) if keeps_ids && matches!(stub.step, Step::Hold { .. }) => {
                NewStub::Hold(stub, hold.id)
            }
            _ => NewStub::Other(stub),
        }
    }
}

impl PackedStub {
    /// Returns what stays of `record` if holds do not keep their ids.
    pub fn of(record: &Record<'_>) -> PackedStub {
        PackedStub::new(record, false)
    }

    fn new(record: &Record<'_>, keeps_ids: bool) -> PackedStub {
        match NewStub::of(record, &[], keeps_ids) {
            NewStub::Nothing => PackedStub::Nothing,
            NewStub::Plain(accounts, amount, code) => PackedStub::Plain(accounts, amount, code),
            NewStub::Other(stub) => PackedStub::Other(Box::new(stub)),
            NewStub::Hold(stub, id) => PackedStub::Hold(Box::new(stub), id.to_owned()),
            NewStub::Authors(_) => {
                let mut bytes = Vec::new();
                record.encode(&mut bytes);
                PackedStub::Authors(bytes)
            }
        }
    }

    /// Returns whether this is what stays of `record`.
    pub fn fits(&self, record: &Record<'_>) -> bool {
        *self == PackedStub::new(record, true) || *self == PackedStub::of(record)
    }

    /// Returns the transfer, if the record is one.
    pub fn unpack(&self) -> Option<TransferStub> {
        match *self {
            PackedStub::Nothing | PackedStub::Authors(_) => None,
            PackedStub::Hold(ref stub, ref id) => Some(TransferStub {
                id: Some(id.clone()),
                ..TransferStub::clone(stub)
            }),
            PackedStub::Plain(accounts, amount, code) => Some(TransferStub {
                accounts,
                amount,
                code,
                ..TransferStub::default()
            }),
            PackedStub::Other(ref stub) => Some(TransferStub::clone(stub)),
        }
    }
}

/// A decoded stub row.
#[derive(Debug)]
pub struct StubRow {
    /// Place of the whole records in the period file.
    pub place: BlockAt,
    pub items: Vec<Item<PackedStub>>,
}

impl StubRow {
    /// Returns the key and the value of the row with the items in `block`.
    pub fn encode(place: BlockAt, block: &Block) -> ([u8; 20], Vec<u8>) {
        let key = list_key(STUB_ROWS, block.last);
        let place = postcard::to_allocvec(&place).expect("a place is plain data");
        (key, checksummed(&key, &[&place, &block.bytes]))
    }

    /// Decodes a row. Returns `None` if it is damaged.
    pub fn decode(key: &[u8], value: &[u8]) -> Option<StubRow> {
        let (place, block) = postcard::take_from_bytes(verified(key, value)?).ok()?;
        let items = Block::read(block).filter(|items| !items.is_empty())?;
        Some(StubRow { place, items })
    }

    /// Returns the place of the record `at` in the row.
    pub fn find(&self, at: Position) -> Option<usize> {
        self.items.binary_search_by_key(&at, |item| item.0).ok()
    }

    /// Decodes `block`, which is the block of this row in the period file.
    pub fn records<'a>(&self, db: &Db, block: &'a [u8]) -> Result<Vec<Item<Stored<'a>>>, Fault> {
        let items = Block::read(block).filter(|items| items.len() == self.items.len());
        db.intact(Table::History, "of a block in a period file", items)
    }
}

/// Decodes a `block` of a period file.
pub fn stored_records<'a>(db: &Db, block: &'a [u8]) -> Result<Vec<Item<Stored<'a>>>, Fault> {
    db.intact(
        Table::History,
        "of a block in a period file",
        Block::read(block),
    )
}

/// Returns the value that consists of `parts` and the checksum.
pub fn checksummed(key: &[u8], parts: &[&[u8]]) -> Vec<u8> {
    let mut value = parts.concat();
    let checksum = crc32c::crc32c_append(crc32c::crc32c(key), &value);
    value.extend_from_slice(&checksum.to_le_bytes());
    value
}

/// Returns the result of [`checksummed`] without its checksum, or `None` if the checksum is wrong.
fn verified<'a>(key: &[u8], value: &'a [u8]) -> Option<&'a [u8]> {
    let (body, checksum) = value.split_last_chunk()?;
    let found = crc32c::crc32c_append(crc32c::crc32c(key), body);
    (found == u32::from_le_bytes(*checksum)).then_some(body)
}

/// Returns the first position after the entry at `index`.
pub fn after(index: u64) -> Position {
    Position {
        index: index.saturating_add(1),
        ..FIRST
    }
}

/// A scan of stub rows.
pub struct StubRows<'a> {
    db: &'a Db,
    rows: Cursor<'a>,
}

impl<'a> StubRows<'a> {
    /// Scans the rows whose last position is from `from` (inclusive) to `to` (exclusive). `range` is [`Range::from`] or another way to
    /// begin a range.
    pub fn new(
        db: &'a Db,
        [from, to]: [Position; 2],
        range: impl for<'k> FnOnce(&'k [u8]) -> Range<'k>,
    ) -> StubRows<'a> {
        let [from, to] = [from, to.max(from)].map(|at| list_key(STUB_ROWS, at));
        let rows = db.rows(Table::History, range(&from).to(&to), None);
        StubRows { db, rows }
    }

    pub fn next(&mut self) -> Result<Option<StubRow>, Fault> {
        let Some((key, value)) = self.rows.next()? else {
            return Ok(None);
        };
        let row = StubRow::decode(key, value);
        self.db
            .intact(Table::History, key.escape_ascii(), row)
            .map(Some)
    }

    /// Returns the places of the blocks of up to `count` further rows. A reader with the file needs no stubs, which are slow to decode.
    pub fn next_places(&mut self, count: usize) -> Result<Vec<BlockAt>, Fault> {
        let mut places = Vec::new();
        while places.len() < count
            && let Some((key, value)) = self.rows.next()?
        {
            let place = verified(key, value).and_then(|row| postcard::from_bytes(row).ok());
            places.push(self.db.intact(Table::History, key.escape_ascii(), place)?);
        }
        Ok(places)
    }
}

/// Reads the reply at `at`, which is archived. Returns `None` if it is not kept.
pub fn kept_reply(db: &Db, at: Position) -> Result<Option<Vec<u8>>, Fault> {
    let key = list_key(KEPT_REPLIES, at);
    let Some(value) = db.get(Table::History, &key)? else {
        return Ok(None);
    };
    let record = verified(&key, &value).map(<[u8]>::to_vec);
    db.intact(
        Table::History,
        format_args!("of the answer at {at}"),
        record,
    )
    .map(Some)
}

/// A ledger record as a reader gets it.
pub enum Found<'a> {
    /// The record is in the journal or in a period file.
    Whole(Record<'a>),
    /// The record is a transfer in the file of this period, which the node cannot reach.
    Archived(TransferStub, &'a Period),
}

impl Found<'_> {
    /// Returns the record as far as it is known.
    pub fn record(&self) -> Record<'_> {
        match self {
            Found::Whole(record) => *record,
            Found::Archived(stub, _) => stub.as_record(),
        }
    }
}

/// Function that receives ledger records, each with its position and the log time of its entry.
pub type EachRecord<'a> = dyn FnMut(Position, u64, Found<'_>) -> Result<(), ReadFault> + 'a;

impl Core {
    /// Returns the record of the reply at `at`, which is in the tables. Returns `None` if its key
    /// has expired and it is archived.
    pub fn reply_record(&self, at: Position) -> Result<Option<Vec<u8>>, Fault> {
        match self.journal_record(at)? {
            Some(record) => Ok(Some(record)),
            None => kept_reply(&self.db, at),
        }
    }

    /// Returns the first stub row that does not end before `at`.
    pub fn stub_row(&self, at: Position) -> Result<Option<StubRow>, Fault> {
        StubRows::new(&self.db, [at, after(self.floor())], |from| {
            Range::from(from)
        })
        .next()
    }

    /// Calls `each` for the first of `positions`, which is an archived record, and for the
    /// following ones in the same block. Returns the number of these calls.
    pub fn archived_records(
        &self,
        positions: &[Position],
        each: &mut EachRecord<'_>,
    ) -> Result<usize, ReadFault> {
        let first = positions[0];
        let what = format_args!("of transfer {first}");
        let period = self.catalog.period_from(first.index);
        let period = self.db.intact(Table::Meta, what, period)?;
        let range = [first, after(period.last)];
        let place = StubRows::new(&self.db, range, |from| Range::from(from)).next_places(1)?;
        let mut count = 0;
        if let Some(blocks) = self.catalog.folders.read(&period, place)? {
            let block = self.db.intact(Table::History, what, blocks.first())?;
            let records = stored_records(&self.db, block)?;
            for (at, time_ns, stored) in items_at(&records, positions) {
                let record = self.db.intact(Table::History, what, stored.record())?;
                each(*at, *time_ns, Found::Whole(record))?;
                count += 1;
            }
        } else {
            let row = self
                .db
                .intact(Table::History, what, self.stub_row(first)?)?;
            for (at, time_ns, stub) in items_at(&row.items, positions) {
                if *stub == PackedStub::Nothing {
                    return Err(period.archived().into());
                }
                let stub = self.db.intact(Table::History, what, stub.unpack())?;
                each(*at, *time_ns, Found::Archived(stub, &period))?;
                count += 1;
            }
        }
        let count = Some(count).filter(|count| *count > 0);
        Ok(self.db.intact(Table::History, what, count)?)
    }
}

/// Returns the items at the first `positions`, as long as `items` has them.
fn items_at<'a, T>(
    items: &'a [Item<T>],
    positions: &'a [Position],
) -> impl Iterator<Item = &'a Item<T>> {
    let find = |at| items.binary_search_by_key(at, |item| item.0).ok();
    positions
        .iter()
        .map_while(move |at| Some(&items[find(at)?]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_stub_has_the_bytes_of_a_stub() {
        let past = || TransferStub {
            amount: 300,
            ..TransferStub::default()
        };
        let (boxed, id) = (|| Box::new(past()), "hold");
        for (new, stub) in [
            (NewStub::Nothing, PackedStub::Nothing),
            (
                NewStub::Plain([1, 200], 70_000, 1 << 30),
                PackedStub::Plain([1, 200], 70_000, 1 << 30),
            ),
            (NewStub::Other(past()), PackedStub::Other(boxed())),
            (
                NewStub::Hold(past(), id),
                PackedStub::Hold(boxed(), id.into()),
            ),
            (
                NewStub::Authors(&[1, 200]),
                PackedStub::Authors(vec![1, 200]),
            ),
        ] {
            let mut block = Block::default();
            block.push(after(0), 5, &new);
            let wanted = postcard::to_allocvec(&(0_u32, 1_u64, 5_u64, 0_u32, &stub));
            assert_eq!(block.bytes, wanted.unwrap());
        }
    }
}
