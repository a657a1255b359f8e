//! Truncations of the journal.
//!
//! After a truncation, each node archives the earlier records at its own pace. No command may
//! therefore depend on whether a record is archived: of an earlier transfer, commands read only
//! its stub, [`TransferStub`](crate::stub::TransferStub).
//!
//! Truncations and retention limits change only auxiliary rows. A node finds its work by reading them, so a restart or
//! a snapshot needs no special case.

use super::revisions::Reviser;
use crate::fault::Fault;
use crate::record::Record;
use crate::record::retention::{RETENTION_KEY, Retention, truncation_key, truncations_after};
use crate::reply::Reply;
use crate::store::Store;

/// Executes a truncation after the entry at `last`. All nodes must archive the same periods, so a
/// truncation has no effect unless it goes beyond every earlier one. A former leader may have
/// proposed it long ago.
pub(super) fn truncate<S: Store>(
    store: &mut S,
    reviser: &mut Reviser,
    last: u64,
) -> Result<Reply, Fault> {
    let is_forever =
        Retention::of(store.row(RETENTION_KEY)?.as_deref())?.age_ns == Retention::FOREVER;
    let is_next = (1..reviser.index).contains(&last)
        && !is_forever
        && store
            .rows(&truncation_key(last), &truncations_after(last)[1], 1)?
            .is_empty();
    if is_next {
        store.append(&Record::Truncation { last })?;
        reviser.truncate(store, last)?;
    }
    Ok(Reply::Changed)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Command, Memory, entry, parse_truncation_key};

    #[test]
    fn a_truncation_counts_only_between_the_last_one_and_its_own_entry() {
        let forever = Command::Retention(Retention {
            age_ns: Retention::FOREVER,
            ..Retention::default()
        });
        let mut commands = [0, 10, 5, 5, 4, 7]
            .map(|last| Command::Truncation { last })
            .to_vec();
        commands.extend([forever, Command::Truncation { last: 9 }]);
        let mut memory = Memory::new();
        memory.apply(10, &entry::assemble(&commands, 0)).unwrap();
        let [from, to] = truncations_after(0);
        let rows = memory.rows(&from, &to, 10).unwrap();
        let truncations: Vec<_> = rows
            .iter()
            .map(|(key, _)| parse_truncation_key(key))
            .collect();
        assert_eq!(truncations, [Some(5), Some(7)]);
    }
}
