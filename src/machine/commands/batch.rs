//! The encoding of transfers for the log.
//!
//! A batch has the number of transfers (u32), a row of 64 bytes for each transfer, and then the strings of all transfers
//! in the same order.
//!
//! | row bytes | field |
//! |---|---|
//! | 0..16 | amount u128 |
//! | 16..24 | debit account: its number u64, or the length of its id if flag 2 is set |
//! | 24..32 | credit account: its number u64, or the length of its id if flag 4 is set |
//! | 32..36 | code u32 |
//! | 36..38 | flags u16: 1 linked, 2 debit account by id, 4 credit account by id |
//! | 38..40 | length of the transfer's id u16 |
//! | 40..42 | length of its metadata u16 |
//! | 42..64 | what the transfer does: see `record/step.rs` (0 for an ordinary transfer) |
//!
//! The strings of a transfer are stored without separators. They are its id, the id of the debit account, the id of the
//! credit account, and the metadata. The id of an account is left out if the row contains the number of the account.

use crate::bytes::{DecodeError, Reader, fixed};
use crate::id;
use crate::new_transfer::{AccountRef, BATCH_LEN_MAX, NewTransfer};
use crate::record::step::{STEP_LEN, Step};
use crate::record::transfers::METADATA_LEN_MAX;
use crate::reply::fields::bit;

/// Length of a row in the log, in bytes.
const ROW_LEN: usize = 64;
/// Offset of the step in a row.
const STEP_AT: usize = ROW_LEN - STEP_LEN;

const LINKED: u16 = 1;
const DEBIT_BY_ID: u16 = 2;
const CREDIT_BY_ID: u16 = 4;

/// Appends the encoded `batch` to `out`. Panics if the batch exceeds a limit, so the caller must check the limits
/// first.
pub(super) fn encode_batch(batch: &[NewTransfer<'_>], out: &mut Vec<u8>) {
    batch.iter().for_each(assert_ids);
    encode_with_valid_ids(batch.iter(), out);
}

/// Panics if an id in `transfer` is not valid. No node could decode such a transfer.
#[inline]
pub(super) fn assert_ids(transfer: &NewTransfer<'_>) {
    let id = transfer.id;
    assert!(id::is_transfer(id), "transfer id {id:?} is not valid");
    for account in [transfer.debit, transfer.credit] {
        if let AccountRef::Id(id) = account {
            assert!(id::is_valid(id), "id {id:?} is not valid");
        }
    }
}

/// Does the same as [`encode_batch`] for transfers that were decoded, or have passed [`assert_ids`].
pub(super) fn encode_with_valid_ids<'t>(
    batch: impl ExactSizeIterator<Item = &'t NewTransfer<'t>> + Clone,
    out: &mut Vec<u8>,
) {
    assert!(
        (1..=BATCH_LEN_MAX).contains(&batch.len()),
        "a batch is 1 to {BATCH_LEN_MAX} transfers"
    );
    out.reserve(batch.len().saturating_mul(ROW_LEN + 32));
    let count = u32::try_from(batch.len()).expect("checked above");
    out.extend_from_slice(&count.to_le_bytes());
    for transfer in batch.clone() {
        out.extend_from_slice(&encode_row(transfer));
    }
    for transfer in batch {
        out.extend_from_slice(transfer.id.as_bytes());
        for account in [transfer.debit, transfer.credit] {
            if let AccountRef::Id(id) = account {
                out.extend_from_slice(id.as_bytes());
            }
        }
        out.extend_from_slice(transfer.metadata.as_bytes());
    }
}

#[inline]
fn encode_row(transfer: &NewTransfer<'_>) -> [u8; ROW_LEN] {
    let metadata_len = transfer.metadata.len();
    assert!(
        metadata_len <= METADATA_LEN_MAX,
        "metadata is at most {METADATA_LEN_MAX} bytes"
    );
    let metadata_len = u16::try_from(metadata_len).expect("checked above");
    let (debit, debit_by_id) = encode_account(transfer.debit);
    let (credit, credit_by_id) = encode_account(transfer.credit);
    let flags = bit(transfer.linked, LINKED)
        | bit(debit_by_id, DEBIT_BY_ID)
        | bit(credit_by_id, CREDIT_BY_ID);

    let mut row = [0; ROW_LEN];
    row[0..16].copy_from_slice(&transfer.amount.to_le_bytes());
    row[16..24].copy_from_slice(&debit.to_le_bytes());
    row[24..32].copy_from_slice(&credit.to_le_bytes());
    row[32..36].copy_from_slice(&transfer.code.to_le_bytes());
    row[36..38].copy_from_slice(&flags.to_le_bytes());
    row[38] = id::short_len(transfer.id);
    row[40..42].copy_from_slice(&metadata_len.to_le_bytes());
    if transfer.step != Step::Transfer {
        row[STEP_AT..].copy_from_slice(&transfer.step.encode());
    }
    row
}

fn encode_account(account: AccountRef<'_>) -> (u64, bool) {
    match account {
        AccountRef::Number(number) => {
            assert!(number != 0, "account numbers start at 1");
            (number, false)
        }
        AccountRef::Id(id) => (id::short_len(id).into(), true),
    }
}

/// Decodes a batch from all unread bytes of `reader`.
pub(super) fn decode_batch<'a>(
    reader: &mut Reader<'a>,
) -> Result<Vec<NewTransfer<'a>>, DecodeError> {
    let count = reader.u32("transfer count")? as usize;
    if !(1..=BATCH_LEN_MAX).contains(&count) {
        return Err(DecodeError::new(format!(
            "a batch of {count} transfers is not allowed"
        )));
    }
    // Memory is allocated only after the input has proved long enough for `count` rows. The allocation is therefore
    // never more than twice the size of the input.
    let rows = reader.take(count.saturating_mul(ROW_LEN), "transfer rows")?;
    let (rows, _) = rows.as_chunks::<ROW_LEN>();
    let mut heap = Reader::new(reader.remainder());
    let mut batch = Vec::with_capacity(count);
    for (position, row) in rows.iter().enumerate() {
        batch.push(decode_row(row, &mut heap).map_err(|error| error.within("transfer", position))?);
    }
    heap.end("the batch's texts")?;
    Ok(batch)
}

#[inline]
fn decode_row<'a>(
    row: &[u8; ROW_LEN],
    heap: &mut Reader<'a>,
) -> Result<NewTransfer<'a>, DecodeError> {
    let flags = u16::from_le_bytes(fixed(row, 36));
    if flags & !(LINKED | DEBIT_BY_ID | CREDIT_BY_ID) != 0 {
        return Err(DecodeError::new(format!("unknown flags {flags:#x}")));
    }
    let step = if row[STEP_AT..] == [0; STEP_LEN] {
        Step::Transfer
    } else {
        Step::decode(&fixed(row, STEP_AT))?
    };
    let id_len = usize::from(u16::from_le_bytes(fixed(row, 38)));
    let metadata_len = usize::from(u16::from_le_bytes(fixed(row, 40)));
    if metadata_len > METADATA_LEN_MAX {
        return Err(DecodeError::new(format!(
            "metadata has {metadata_len} bytes, more than {METADATA_LEN_MAX}"
        )));
    }
    Ok(NewTransfer {
        id: heap.transfer_id(id_len)?,
        debit: decode_account(fixed(row, 16), flags & DEBIT_BY_ID != 0, heap)?,
        credit: decode_account(fixed(row, 24), flags & CREDIT_BY_ID != 0, heap)?,
        amount: u128::from_le_bytes(fixed(row, 0)),
        code: u32::from_le_bytes(fixed(row, 32)),
        linked: flags & LINKED != 0,
        metadata: heap.text(metadata_len, "metadata")?,
        step,
    })
}

#[inline]
fn decode_account<'a>(
    field: [u8; 8],
    by_id: bool,
    heap: &mut Reader<'a>,
) -> Result<AccountRef<'a>, DecodeError> {
    let field = u64::from_le_bytes(field);
    if by_id {
        let len =
            usize::try_from(field).map_err(|_| DecodeError::new("account id is out of range"))?;
        Ok(AccountRef::Id(heap.id(len, "account id")?))
    } else if field == 0 {
        Err(DecodeError::new("account number 0 is not valid"))
    } else {
        Ok(AccountRef::Number(field))
    }
}
