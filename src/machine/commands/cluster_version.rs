//! The cluster version, for the rules that depend on it: see [`crate::entry::CLUSTER_VERSION`].
//!
//! Version 3 only added commands. Version 4 also changes the rules of existing commands, so from there
//! on the state records its version.
//!
//! | key | value |
//! |---|---|
//! | `L` | the cluster version u8 |
//! | `Y`, cluster version u8 | from version 6 on, the log index of the entry that began it, encoded with `postcard` |

use crate::bytes::to_postcard;
use crate::fault::Fault;
use crate::since;
use crate::store::Store;

const VERSION_KEY: &[u8] = b"L";
/// Highest cluster version that the state does not record.
const UNRECORDED: u8 = 3;

/// Returns the cluster version whose rules apply. It is 3 for version 2 as well, because the
/// commands of version 2 have the same rules at both.
pub(crate) fn of<S: Store>(store: &mut S) -> Result<u8, Fault> {
    let recorded = store.row(VERSION_KEY)?.and_then(|row| row.first().copied());
    Ok(recorded.unwrap_or(UNRECORDED))
}

/// Returns the key of the row with the log index at which `version` began.
pub fn start_key(version: u8) -> [u8; 2] {
    [b'Y', version]
}

/// Records a higher cluster `version` in the entry at `index`. Returns false if the state has it already.
pub(super) fn raise<S: Store>(store: &mut S, version: u8, index: u64) -> Result<bool, Fault> {
    let before = of(store)?;
    if version <= before {
        return Ok(false);
    }
    // An upgrade can skip versions, and readers ask for the start of each.
    for new in (since::VERSION_STARTS..=version).filter(|new| *new > before) {
        store.set_row((start_key(new).to_vec(), Some(to_postcard(&index))))?;
    }
    store.set_row((VERSION_KEY.to_vec(), Some(vec![version])))?;
    Ok(true)
}
