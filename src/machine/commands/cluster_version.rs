//! The level of the cluster, for the rules that depend on it: see [`crate::entry::CLUSTER_VERSION`].
//!
//! Level 3 only added commands. Level 4 also changes the rules of older commands, so from there on the state records its level.
//!
//! | key | value |
//! |---|---|
//! | `L` | the level u8 |

use super::Reviser;
use crate::{Fault, Store, entry};

const LEVEL_KEY: &[u8] = b"L";
/// Highest level that the state does not record.
const UNRECORDED: u8 = 3;

/// Returns the level whose rules apply. It is 3 for level 2 as well, because the commands of level 2 have the same rules at both.
pub(super) fn of<S: Store>(store: &mut S) -> Result<u8, Fault> {
    let recorded = store.row(LEVEL_KEY)?.and_then(|row| row.first().copied());
    Ok(recorded.unwrap_or(UNRECORDED))
}

/// Gives the state at least this level. An entry does this before everything else.
pub(crate) fn raise<S: Store>(
    store: &mut S,
    reviser: &mut Reviser,
    level: u8,
) -> Result<(), Fault> {
    if level <= entry::RULES {
        return Ok(());
    }
    reviser.begin(store)?;
    if level > of(store)? {
        store.set_row((LEVEL_KEY.to_vec(), Some(vec![level])))?;
        reviser.begin(store)?.track_removals();
    }
    Ok(())
}
