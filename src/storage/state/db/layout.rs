//! Encoding of the keys and values in the tables. All later versions of Quorate must be able to read data in this format.
//!
//! Integers in keys are big-endian, so that keys sort in numerical order. Integers in values are little-endian.

use bytes::Bytes;
use quorate_machine::position::end_of;
use quorate_machine::row_write::RowKey;
use quorate_machine::{
    Account, Balance, KvMeta, Limits, ModIndex, OldReply, Position, Revisions, StoredReply,
};

/// Number of accounts in one page of balances.
pub const PAGE_ACCOUNTS: usize = 32;

/// The smallest journal position.
pub const FIRST: Position = Position {
    index: 0,
    record: 0,
};

/// A position after those of all records.
pub const LAST: Position = Position {
    index: u64::MAX,
    record: u32::MAX,
};

/// Returns the smallest position after `at`.
pub fn next_position(at: Position) -> Position {
    match at.record.checked_add(1) {
        Some(record) => Position { record, ..at },
        None => Position {
            index: at.index.saturating_add(1),
            record: 0,
        },
    }
}

/// Returns the last position before `at`. The entry at 0 has no records, so any of its positions can stand before it.
pub fn previous_position(at: Position) -> Position {
    match at.record.checked_sub(1) {
        Some(record) => Position { record, ..at },
        None => end_of(at.index.saturating_sub(1)),
    }
}

/// Converts an offset or a count of something in memory to an index.
#[inline]
pub fn as_index(number: impl TryInto<usize>) -> usize {
    number.try_into().ok().expect("it is in memory")
}

/// Joins `parts`, which have `N` bytes in total.
#[inline]
pub fn join<const N: usize, const PARTS: usize>(parts: [&[u8]; PARTS]) -> [u8; N] {
    let (mut joined, mut end) = ([0; N], 0);
    for part in parts {
        joined[end..end + part.len()].copy_from_slice(part);
        end += part.len();
    }
    joined
}

/// Removes the first `N` bytes from `rest` and returns them. Returns `None` if `rest` is shorter.
pub fn take<'a, const N: usize>(rest: &mut &'a [u8]) -> Option<&'a [u8; N]> {
    let (taken, after) = rest.split_first_chunk()?;
    *rest = after;
    Some(taken)
}

fn take_u32(rest: &mut &[u8]) -> Option<u32> {
    take(rest).map(|bytes| u32::from_le_bytes(*bytes))
}

fn take_u64(rest: &mut &[u8]) -> Option<u64> {
    take(rest).map(|bytes| u64::from_le_bytes(*bytes))
}

fn take_u128(rest: &mut &[u8]) -> Option<u128> {
    take(rest).map(|bytes| u128::from_le_bytes(*bytes))
}

/// Returns the key of a row in the journal. The row contains chunk number `chunk` of the records of the log entry at `index`.
pub fn journal_key(index: u64, chunk: u16) -> [u8; 10] {
    join([&index.to_be_bytes(), &chunk.to_be_bytes()])
}

/// Parses a key that [`journal_key`] has encoded.
pub fn parse_journal_key(key: &[u8]) -> Option<(u64, u16)> {
    let mut rest = key;
    let index = u64::from_be_bytes(*take(&mut rest)?);
    let chunk = u16::from_be_bytes(*take(&mut rest)?);
    rest.is_empty().then_some((index, chunk))
}

/// Encodes a journal position as the value of a row.
pub fn position(at: Position) -> [u8; 12] {
    join([&at.index.to_le_bytes(), &at.record.to_le_bytes()])
}

/// Parses a value that [`position`] has encoded.
pub fn parse_position(value: &[u8]) -> Option<Position> {
    let mut rest = value;
    let at = take_position(&mut rest)?;
    rest.is_empty().then_some(at)
}

fn take_position(rest: &mut &[u8]) -> Option<Position> {
    Some(Position {
        index: take_u64(rest)?,
        record: take_u32(rest)?,
    })
}

/// Returns the key of the row that stores a reply under its idempotency key.
pub fn reply_key(key: &str) -> Vec<u8> {
    [b"k", key.as_bytes()].concat()
}

/// Encodes the value of the row at [`reply_key`]: journal position, log time (u64), and fingerprint
/// of the request.
pub fn reply_row(reply: &StoredReply) -> [u8; 52] {
    let time = reply.time_ns.to_le_bytes();
    join([&position(reply.at), &time, &reply.fingerprint])
}

/// Parses a value that [`reply_row`] has encoded.
pub fn parse_reply(row: &[u8]) -> Option<StoredReply> {
    let mut rest = row;
    let reply = StoredReply {
        at: take_position(&mut rest)?,
        time_ns: take_u64(&mut rest)?,
        fingerprint: *take(&mut rest)?,
    };
    rest.is_empty().then_some(reply)
}

/// Returns the key of the row that stores a reply under its journal position. These rows are sorted
/// from the oldest reply to the newest. In the table, they come after all rows with an
/// [`reply_key`].
pub fn reply_order_key(at: Position) -> [u8; 13] {
    join([b"o", &at.index.to_be_bytes(), &at.record.to_be_bytes()])
}

/// Encodes the value of the row at [`reply_order_key`]: log time (u64) and idempotency key.
pub fn old_reply_row(reply: &OldReply) -> Vec<u8> {
    [&reply.time_ns.to_le_bytes(), reply.key.as_bytes()].concat()
}

/// Parses a key that [`reply_order_key`] has encoded, and a value that [`old_reply_row`] has
/// encoded.
pub fn parse_old_reply(key: &[u8], row: &[u8]) -> Option<OldReply> {
    let mut at = key.strip_prefix(b"o")?;
    let mut rest = row;
    let reply = OldReply {
        at: Position {
            index: u64::from_be_bytes(*take(&mut at)?),
            record: u32::from_be_bytes(*take(&mut at)?),
        },
        time_ns: take_u64(&mut rest)?,
        key: std::str::from_utf8(rest).ok()?.to_owned(),
    };
    at.is_empty().then_some(reply)
}

/// First key after all rows of replies. Auxiliary rows come later in the same table.
pub const REPLIES_END: &[u8] = b"p";
/// First byte of the key of an auxiliary row in the table of idempotency keys.
const AUXILIARY_ROW: u8 = b's';

/// Returns the key under which the table of idempotency keys stores the auxiliary row `key`.
pub fn auxiliary_row_key(key: &[u8]) -> RowKey {
    RowKey::concat([&[AUXILIARY_ROW], key])
}

/// Returns the key of the auxiliary row that is stored under `key` in the table of idempotency
/// keys. Returns `None` for the row of a reply.
pub fn parse_auxiliary_row_key(key: &[u8]) -> Option<&[u8]> {
    key.strip_prefix(&[AUXILIARY_ROW])
}

/// Returns the key of the row that stores the number of the account `id`.
pub fn account_id_key(id: &str) -> Vec<u8> {
    [b"i", id.as_bytes()].concat()
}

/// Returns the key of a second row that stores the number of the account `id`. The key begins with the account's ledger, so that
/// the accounts of one ledger can be listed.
pub fn ledger_account_key(ledger: u32, id: &str) -> Vec<u8> {
    [b"l", &ledger.to_be_bytes()[..], id.as_bytes()].concat()
}

/// Returns the smallest key that is greater than all keys with this prefix, or `None` if no key is greater.
pub fn after_prefix(prefix: &[u8]) -> Option<Vec<u8>> {
    let kept = prefix.iter().rposition(|&byte| byte != 0xff)?;
    let mut key = prefix[..=kept].to_vec();
    key[kept] += 1;
    Some(key)
}

/// Immutable fields of an account.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AccountFixed {
    pub created: Position,
    pub created_ns: u64,
    pub ledger: u32,
    pub code: u32,
    pub limits: Limits,
    pub id: String,
}

impl AccountFixed {
    pub fn encode(&self) -> Vec<u8> {
        [
            &position(self.created)[..],
            &self.created_ns.to_le_bytes(),
            &self.ledger.to_le_bytes(),
            &self.code.to_le_bytes(),
            &[self.limits.to_bits()],
            self.id.as_bytes(),
        ]
        .concat()
    }

    pub fn decode(value: &[u8]) -> Option<AccountFixed> {
        let mut rest = value;
        Some(AccountFixed {
            created: take_position(&mut rest)?,
            created_ns: take_u64(&mut rest)?,
            ledger: take_u32(&mut rest)?,
            code: take_u32(&mut rest)?,
            limits: Limits::from_bits(take::<1>(&mut rest)?[0]).ok()?,
            id: std::str::from_utf8(rest).ok()?.to_owned(),
        })
    }
}

/// Immutable fields of a ledger.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LedgerFixed {
    pub created: Position,
    pub created_ns: u64,
    pub scale: u8,
    pub asset: String,
    pub id: String,
}

impl LedgerFixed {
    pub fn encode(&self) -> Vec<u8> {
        let asset_len = u8::try_from(self.asset.len()).expect("an asset code is at most 16 bytes");
        [
            &position(self.created)[..],
            &self.created_ns.to_le_bytes(),
            &[self.scale, asset_len],
            self.asset.as_bytes(),
            self.id.as_bytes(),
        ]
        .concat()
    }

    pub fn decode(value: &[u8]) -> Option<LedgerFixed> {
        let mut rest = value;
        let created = take_position(&mut rest)?;
        let created_ns = take_u64(&mut rest)?;
        let [scale, asset_len] = *take(&mut rest)?;
        let (asset, id) = rest.split_at_checked(asset_len.into())?;
        let text = |bytes: &[u8]| std::str::from_utf8(bytes).ok().map(str::to_owned);
        Some(LedgerFixed {
            created,
            created_ns,
            scale,
            asset: text(asset)?,
            id: text(id)?,
        })
    }
}

/// Length of one account in a page of balances, in bytes: debits, credits, ledger, code and limits.
const PAGE_ROW: usize = 16 + 16 + 4 + 4 + 1;

/// Appends an account to a page of balances.
pub fn push_page_row(row: &Account, page: &mut Vec<u8>) {
    page.extend_from_slice(&row.balance.debits.to_le_bytes());
    page.extend_from_slice(&row.balance.credits.to_le_bytes());
    page.extend_from_slice(&row.ledger.to_le_bytes());
    page.extend_from_slice(&row.code.to_le_bytes());
    page.push(row.limits.to_bits());
}

/// Returns the key of a page of balances.
pub fn page_key(page: usize) -> [u8; 8] {
    (page as u64).to_be_bytes()
}

/// Parses the accounts in a page of balances.
pub fn parse_page(value: &[u8]) -> Option<Vec<Account>> {
    let count = value.len() / PAGE_ROW;
    if !(1..=PAGE_ACCOUNTS).contains(&count) || !value.len().is_multiple_of(PAGE_ROW) {
        return None;
    }
    // `collect` would not know the length, and would grow the vector several times.
    let mut accounts = Vec::with_capacity(count);
    for row in 0..count {
        accounts.push(parse_page_row(value, row)?);
    }
    Some(accounts)
}

/// Parses one account in a page of balances. `row` counts from 0.
#[inline]
pub fn parse_page_row(page: &[u8], row: usize) -> Option<Account> {
    let mut rest = page.get(row * PAGE_ROW..)?;
    Some(Account {
        balance: Balance {
            debits: take_u128(&mut rest)?,
            credits: take_u128(&mut rest)?,
        },
        ledger: take_u32(&mut rest)?,
        code: take_u32(&mut rest)?,
        limits: Limits::from_bits(take::<1>(&mut rest)?[0]).ok()?,
        marks: 0,
    })
}

/// Value of a key in the key-value store, with the key's metadata.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KvCell {
    pub meta: KvMeta,
    pub value: Bytes,
}

impl KvCell {
    /// Bit of the version which says that the revisions and the lease follow. Rows from before revisions began do not have them.
    const REVISED: u64 = 1 << 63;

    /// Encodes the row in the buffer `row`, which a caller can use for many rows.
    pub fn encode<'r>(&self, row: &'r mut Vec<u8>) -> &'r [u8] {
        let KvMeta {
            created,
            modified,
            version,
            revisions,
        } = self.meta;
        row.clear();
        for at in [created, modified] {
            row.extend_from_slice(&at.index.to_le_bytes());
            row.extend_from_slice(&at.command.to_le_bytes());
        }
        let numbers = match revisions.modified {
            0 | 1 => &[version][..],
            _ => &[
                version | KvCell::REVISED,
                revisions.created,
                revisions.modified,
                revisions.lease,
            ],
        };
        numbers
            .iter()
            .for_each(|number| row.extend_from_slice(&number.to_le_bytes()));
        row.extend_from_slice(&self.value);
        row
    }

    pub fn decode(row: &[u8]) -> Option<KvCell> {
        let (meta, value) = KvCell::split(row)?;
        let value = Bytes::copy_from_slice(value);
        Some(KvCell { meta, value })
    }

    /// Returns the metadata and the value in `row`, without a copy.
    pub fn split(row: &[u8]) -> Option<(KvMeta, &[u8])> {
        let mut rest = row;
        let mut at = || {
            Some(ModIndex {
                index: take_u64(&mut rest)?,
                command: take_u32(&mut rest)?,
            })
        };
        let mut meta = KvMeta {
            created: at()?,
            modified: at()?,
            version: take_u64(&mut rest)?,
            revisions: Revisions::default(),
        };
        if meta.version & KvCell::REVISED != 0 {
            meta.version &= !KvCell::REVISED;
            meta.revisions = Revisions {
                created: take_u64(&mut rest)?,
                modified: take_u64(&mut rest).filter(|modified| *modified > 1)?,
                lease: take_u64(&mut rest)?,
            };
        }
        Some((meta, rest))
    }
}

/// First byte of the list numbers of pairs. No account has so high a number.
const PAIR: u8 = b'm';

/// Returns the number of the transfer list with all transfers that have the same pair in their
/// metadata. `hash` is the hash of the pair. Readers compare the pairs themselves, so other pairs
/// may have the same number.
#[inline]
pub fn pair_list(hash: u64) -> u64 {
    u64::from(PAIR) << 56 | hash >> 8
}

/// Returns whether `list` is the number of the transfer list of a pair, and not that of an account.
pub fn is_pair_list(list: u64) -> bool {
    list >> 56 == u64::from(PAIR)
}

/// Returns the key of a row in the table of transfer lists. The row holds the journal positions of
/// consecutive transfers of an account, or of consecutive transfers with the same pair in their
/// metadata. `first` is the first of them. `list` is the number of the account, or that of the pair
/// ([`pair_list`]).
pub fn list_key(list: u64, first: Position) -> [u8; 20] {
    let (index, record) = (first.index.to_be_bytes(), first.record.to_be_bytes());
    join([&list.to_be_bytes(), &index, &record])
}

/// Parses a key that [`list_key`] has encoded.
pub fn parse_list_key(key: &[u8]) -> Option<(u64, Position)> {
    let mut rest = key;
    let list = u64::from_be_bytes(*take(&mut rest)?);
    let index = u64::from_be_bytes(*take(&mut rest)?);
    let record = u32::from_be_bytes(*take(&mut rest)?);
    rest.is_empty()
        .then_some((list, Position { index, record }))
}

/// Number of the list whose rows are stored replies that have left the journal. This number and the
/// next one are higher than those of all accounts and pairs, so RocksDB hardly ever merges their
/// files with others.
pub const KEPT_REPLIES: u64 = 0xe0 << 56;
/// Number of the list whose rows are the stub rows of archived transfers. The key of such a row has
/// the *last* position in the row.
pub const STUB_ROWS: u64 = 0xf0 << 56;

/// Appends the journal position `next` to a row of a transfer list. `last` is the position before
/// it. The row stores two variable-length integers: the increase of the log index, and the record
/// number. If the log index is the same, the second integer is the increase of the record number
/// instead.
#[inline]
pub fn push_list(last: Position, next: Position, row: &mut Vec<u8>) {
    assert!(last < next, "positions of a history rise");
    let rise = next.index - last.index;
    let record = match rise {
        0 => next.record - last.record,
        _ => next.record,
    };
    push_varint(rise, row);
    push_varint(record.into(), row);
}

/// Appends `number` as `postcard` encodes it. A call of that crate would cost more than the sort of
/// a transfer list.
#[inline]
fn push_varint(mut number: u64, row: &mut Vec<u8>) {
    while number >= 0x80 {
        row.push(number.to_le_bytes()[0] | 0x80);
        number >>= 7;
    }
    row.push(number.to_le_bytes()[0]);
}

/// Parses all journal positions in a row of a transfer list. `first` is the position in the key of
/// the row.
pub fn parse_list(first: Position, row: &[u8]) -> Option<Vec<Position>> {
    let (mut positions, mut last, mut rest) = (vec![first], first, row);
    while !rest.is_empty() {
        let ((rise, record), after) = postcard::take_from_bytes::<(u64, u32)>(rest).ok()?;
        rest = after;
        last = if rise == 0 {
            Position {
                index: last.index,
                record: last.record.checked_add(record)?,
            }
        } else {
            Position {
                index: last.index.checked_add(rise)?,
                record,
            }
        };
        positions.push(last);
    }
    Some(positions)
}
