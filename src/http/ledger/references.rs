//! Looks up the transfers that captures, voids, refunds and changes refer to. A request can name a transfer, a transaction, or a posting
//! of a transaction.

use std::sync::Arc;
use std::time::Instant;

use quorate_machine::id::{POSTINGS_MAX, named_transfer, posting};
use quorate_machine::notes::Note;
use quorate_machine::refusal;
use quorate_raft::ReadLevel;
use quorate_storage::state::{ReadFault, Reading, SimpleHold, TransferRow, View};
use tokio::time::timeout_at;

use crate::app::Shared;
use crate::core::error::no_turn;
use crate::core::{ClientRequest, Cost, Result, halfway_to};

/// Maximum number of postings of one name that are read without a turn.
const LIGHT_MAX: usize = 32;
/// Maximum number of postings in all transactions that one request refers to.
pub const READ_MAX: usize = 20_000;
/// Memory that a write needs for each of these postings beside its metadata, in bytes: its row, and the step that is made from it.
const POSTING_BYTES: usize = 2 << 10;

/// How much of each transfer a caller needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RowDetail {
    Whole,
    /// See [`Reading::earlier_transfers`].
    ForStep,
}

/// A transfer that a request can refer to.
pub struct Referable {
    pub row: TransferRow,
    pub note: Note,
    pub is_chargeback: bool,
}

/// Returns for each of `ids` its hold, if that is a [`SimpleHold`]. Most are, and reading them costs a fraction
/// of [`read_named`].
pub async fn read_simple_holds(app: &Shared, ids: Vec<String>) -> Result<Vec<Option<SimpleHold>>> {
    let count = ids.len();
    if count == 0 {
        return Ok(Vec::new());
    }
    let read =
        move |view: &View| Ok(view.simple_holds(&Vec::from_iter(ids.iter().map(String::as_str)))?);
    app.state.reader().read(Cost::of_objects(count), read).await
}

/// Reads the transfers that a write refers to by `names`. The result has an element for each name, which is empty if the transfer does not
/// exist. If the name is that of a transaction, the element contains all postings. The result ends beyond [`READ_MAX`] postings.
///
/// A short body can name thousands of postings, so they count for the memory of `call`.
pub async fn read_named(
    app: &Shared,
    call: &ClientRequest,
    names: Vec<String>,
    deadline: Instant,
    detail: RowDetail,
) -> Result<Vec<Vec<Referable>>> {
    if names.is_empty() {
        return Ok(Vec::new());
    }
    let names: Arc<[String]> = names.into();
    let found = look_up(app, call, names.clone(), deadline, detail).await?;
    if !found.iter().any(Vec::is_empty) {
        return Ok(found);
    }
    // This node may not have applied the latest writes yet.
    app.raft.read(ReadLevel::Leader, deadline).await?;
    look_up(app, call, names, deadline, detail).await
}

/// Calls [`rows_of`]. The cost also depends on the size of the transactions, so a cheap attempt can have to give up.
async fn look_up(
    app: &Shared,
    call: &ClientRequest,
    names: Arc<[String]>,
    deadline: Instant,
    detail: RowDetail,
) -> Result<Vec<Vec<Referable>>> {
    let (reader, cost) = (app.state.reader(), Cost::of_objects(names.len()));
    // Each name can stand for a transaction.
    let cost = if names.len() > 1 {
        cost.max(Cost::Short)
    } else {
        cost
    };
    if cost < Cost::Long {
        let names = names.clone();
        let unless_long = move |reading: &Reading<'_>| {
            for name in names.iter() {
                if reading.transfer(&posting(name, LIGHT_MAX + 1))?.is_some() {
                    return Ok(None);
                }
            }
            Ok(Some(rows_of(reading, &names, detail)?))
        };
        if let Some(found) = reader.ledger(cost, unless_long).await? {
            return counted(call, found);
        }
    }
    let read = move |reading: &Reading<'_>| Ok(rows_of(reading, &names, detail)?);
    let long = async { counted(call, reader.ledger(Cost::Long, read).await?) };
    // After a longer wait, the write would miss its deadline, and the read would only have delayed others.
    let turn = timeout_at(halfway_to(deadline).into(), app.budget.turn());
    let turn = Box::pin(turn).await.map_err(|_| no_turn())?;
    // The turn lasts until the rows are counted, or they could pile up in a task that is busy with joined requests.
    Box::pin(turn.run(long)).await
}

fn counted(call: &ClientRequest, found: Vec<Vec<Referable>>) -> Result<Vec<Vec<Referable>>> {
    let postings = found.iter().flatten();
    call.draw(
        postings
            .map(|it| POSTING_BYTES + it.row.metadata.len())
            .sum(),
    )?;
    Ok(found)
}

/// Returns the result of [`read_named`] as far as this node has applied the log.
fn rows_of(
    reading: &Reading<'_>,
    names: &[String],
    detail: RowDetail,
) -> Result<Vec<Vec<Referable>>, ReadFault> {
    let ids: Vec<&str> = names.iter().map(|name| named_transfer(name)).collect();
    let firsts = match detail {
        RowDetail::Whole => ids.iter().map(|id| reading.transfer(id)).collect(),
        RowDetail::ForStep => reading.earlier_transfers(&ids),
    }?;
    let (mut all, mut counts) = (Vec::with_capacity(names.len()), Vec::new());
    for (name, first) in names.iter().zip(firsts) {
        let is_transaction = first
            .as_ref()
            .is_some_and(|row| row.linked && row.refusal == 0)
            && !name.contains('/')
            && reading.transfer(&posting(name, 2))?.is_some();
        let mut rows = if is_transaction {
            postings(reading, name)?
        } else {
            Vec::from_iter(first)
        };
        if detail == RowDetail::ForStep {
            rows.iter_mut().for_each(|row| row.metadata = String::new());
        }
        counts.push(rows.len());
        all.append(&mut rows);
        if all.len() > READ_MAX {
            break;
        }
    }
    let mut all = referable(reading, all)?.into_iter();
    Ok(counts
        .into_iter()
        .map(|count| all.by_ref().take(count).collect())
        .collect())
}

/// Adds to `rows` what their records lack.
pub fn referable(
    reading: &Reading<'_>,
    rows: Vec<TransferRow>,
) -> Result<Vec<Referable>, ReadFault> {
    let complete = |(note, row)| {
        Ok(Referable {
            is_chargeback: reading.is_chargeback(&row, &note)?,
            row,
            note,
        })
    };
    reading
        .notes(&rows)?
        .into_iter()
        .zip(rows)
        .map(complete)
        .collect()
}

/// Returns the postings of the transaction `id`. A transfer is a transaction with one posting. The result is empty if there is neither.
pub fn postings(reading: &Reading<'_>, id: &str) -> Result<Vec<TransferRow>, ReadFault> {
    let Some(first) = reading.transfer(id)? else {
        return Ok(Vec::new());
    };
    // Of a refused transaction, the state contains only the first posting and the one that caused the refusal.
    let is_partial = first.refusal == refusal::CHAIN_FAILED;
    let mut is_last = !first.linked || (first.refusal != 0 && !is_partial);
    let mut rows = vec![first];
    for number in 2..=POSTINGS_MAX {
        if is_last {
            break;
        }
        match reading.transfer(&posting(id, number))? {
            Some(row) => {
                is_last = !row.linked || row.refusal != 0;
                rows.push(row);
            }
            None => is_last = !is_partial,
        }
    }
    Ok(rows)
}
