//! The cluster version, for the rules that depend on it: see [`crate::entry::CLUSTER_VERSION`].
//!
//! Version 3 only added commands. Version 4 also changes the rules of older commands, so from there
//! on the state records its version.
//!
//! | key | value |
//! |---|---|
//! | `L` | the cluster version u8 |

use super::Reviser;
use crate::{Fault, Store, entry};

const VERSION_KEY: &[u8] = b"L";
/// Highest cluster version that the state does not record.
const UNRECORDED: u8 = 3;

/// Returns the cluster version whose rules apply. It is 3 for version 2 as well, because the
/// commands of version 2 have the same rules at both.
pub(super) fn of<S: Store>(store: &mut S) -> Result<u8, Fault> {
    let recorded = store.row(VERSION_KEY)?.and_then(|row| row.first().copied());
    Ok(recorded.unwrap_or(UNRECORDED))
}

/// Gives the state at least this cluster version. An entry does this before everything else.
pub(crate) fn raise<S: Store>(
    store: &mut S,
    reviser: &mut Reviser,
    version: u8,
) -> Result<(), Fault> {
    if version <= entry::RULES {
        return Ok(());
    }
    reviser.begin(store)?;
    if version > of(store)? {
        store.set_row((VERSION_KEY.to_vec(), Some(vec![version])))?;
        reviser.begin(store)?.track_removals();
    }
    Ok(())
}
