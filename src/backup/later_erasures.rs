//! Finds the erasures of personal values after the moment of a restore.

use quorate_machine::entry::Entry;
use quorate_machine::erasure::{Erasure, erased_by};

use crate::later_log::follow_later_log;
use crate::objects::Point;
use crate::repository::Repository;

/// The erasures that a restored state lacks, as far as they are known.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LaterErasures {
    /// The erasures, in the order of the log.
    pub found: Vec<Erasure>,
    /// Erasures from this time on may be missing. In nanoseconds since 1970.
    pub until_ns: u64,
}

impl LaterErasures {
    /// Returns none for a state that is complete up to `time_ns`.
    pub fn unknown_after(time_ns: u64) -> LaterErasures {
        LaterErasures {
            found: Vec::new(),
            until_ns: time_ns,
        }
    }

    /// Reads the erasures after the state `restored`. A restore is better than none, so a log that cannot be read only ends the search.
    pub fn read(repository: &Repository<'_>, restored: Point) -> LaterErasures {
        let mut later = LaterErasures::unknown_after(restored.time_ns);
        let followed = follow_later_log(repository, restored.index, |_, body| {
            let entry = Entry::parse(body)?;
            for command in entry.commands() {
                later.found.extend(erased_by(&command?));
            }
            later.until_ns = later.until_ns.max(entry.stamp_ns);
            Ok(())
        });
        match followed {
            Ok(end) => later.until_ns = later.until_ns.max(end.time_ns),
            Err(error) => tracing::warn!("cannot read all later erasures: {error}"),
        }
        later
    }
}
