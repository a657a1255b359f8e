//! The cluster version, for the rules that depend on it: see [`crate::entry::CLUSTER_VERSION`].
//!
//! Version 3 only added commands. Version 4 also changes the rules of existing commands, so from there
//! on the state records its version.
//!
//! | key | value |
//! |---|---|
//! | `L` | the cluster version u8 |
//! | `Y`, cluster version u8 | from version 6 on, the log index of the entry that began it, encoded with `postcard` |

use super::Reviser;
use crate::bytes::to_postcard;
use crate::{Fault, Store, entry, since};

const VERSION_KEY: &[u8] = b"L";
/// Highest cluster version that the state does not record.
const UNRECORDED: u8 = 3;

/// Returns the cluster version whose rules apply. It is 3 for version 2 as well, because the
/// commands of version 2 have the same rules at both.
pub(super) fn of<S: Store>(store: &mut S) -> Result<u8, Fault> {
    let recorded = store.row(VERSION_KEY)?.and_then(|row| row.first().copied());
    Ok(recorded.unwrap_or(UNRECORDED))
}

/// Returns the key of the row with the log index at which `version` began.
pub fn start_key(version: u8) -> [u8; 2] {
    [b'Y', version]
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
    let before = of(store)?;
    if version > before {
        for new in (since::VERSION_STARTS..=version).filter(|new| *new > before) {
            store.set_row((start_key(new).to_vec(), Some(to_postcard(&reviser.index))))?;
        }
        store.set_row((VERSION_KEY.to_vec(), Some(vec![version])))?;
        reviser.begin(store)?.track_removals();
    }
    Ok(())
}
