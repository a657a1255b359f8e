//! Step of an index flush that writes the transfer lists to their table, as sorted rows.

use quorate_machine::{Fault, Position};

use super::ids::low;
use super::sink::Sink;
use crate::state::core::Core;
use crate::state::db::Table;
use crate::state::db::layout::{list_key, push_list};
use crate::state::memory::transfer_index::TransferIndex;

/// Writes the transfer lists of the accounts, and then those of the pairs of metadata. A transfer
/// list consists of the journal positions of its transfers. The key of a row contains the number of
/// the transfer list and the first position. The value contains the following positions.
pub fn write_transfer_lists(
    core: &Core,
    transfer_index: &TransferIndex,
    large: bool,
) -> Result<(), Fault> {
    // Each integer consists of an account number and a slot number. Sorting the integers groups the transfers by account and
    // keeps their order.
    let mut postings: Vec<u64> = transfer_index
        .posted()
        .flat_map(|(number, accounts)| {
            accounts.map(|account| u64::from(account) << 32 | u64::from(number))
        })
        .collect();
    let mut pairs: Vec<(u64, u32)> = transfer_index.pairs().collect();
    // Holds and voids are in lists although they have no postings.
    if postings.is_empty() && pairs.is_empty() {
        return Ok(());
    }
    postings.sort_unstable();
    let mut sink = Sink::new(core, Table::History, "history", large);
    let (mut row, mut positions) = (Vec::new(), Vec::new());
    let mut put = |list, positions: &[Position]| {
        row.clear();
        for two in positions.windows(2) {
            push_list(two[0], two[1], &mut row);
        }
        let key = list_key(list, positions[0]);
        sink.put(&key, &row)
    };
    let max = core.tuning.list_row_max;
    for account in postings.chunk_by(|a, b| a >> 32 == b >> 32) {
        for part in account.chunks(max) {
            let slots = part.iter().map(|posting| low((*posting).into()));
            positions.clear();
            positions.extend(slots.map(|slot| transfer_index.position(slot)));
            put(account[0] >> 32, &positions)?;
        }
    }
    pairs.sort_unstable();
    for pair in pairs.chunk_by(|a, b| a.0 == b.0) {
        for part in pair.chunks(max) {
            positions.clear();
            positions.extend(part.iter().map(|(_, slot)| transfer_index.position(*slot)));
            put(pair[0].0, &positions)?;
        }
    }
    sink.end()
}
