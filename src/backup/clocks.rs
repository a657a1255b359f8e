//! Finds the times at which log time cannot tell earlier writes from later ones.
//!
//! Log time never goes back. After a clock that was ahead, it has jumped, and then stands still until
//! the right time has caught up. The stamps in the entries do go back, and so reveal this.

use quorate_machine::calendar::rfc3339;
use quorate_machine::entry::Entry;
use quorate_storage::{Kind, LogEntry};

use crate::catalog::Catalog;
use crate::error::{Error, Result};
use crate::objects::Point;
use crate::repository::Repository;

/// The clocks of two leaders can differ by this much, which is the default of `clock_tolerance`.
const TOLERANCE_NS: u64 = 5_000_000_000;
/// Uploads are further apart than this, unless log time stands still.
const STILL_NS: u64 = 10_000_000;
/// Number of segments that are read at the beginning of each standstill. The first ones may have only
/// entries without a stamp, such as that of a new leader.
const STILL_READS: usize = 4;

/// An entry whose stamp is far before the log time.
struct Setback {
    index: u64,
    stamp_ns: u64,
    log_time_ns: u64,
}

/// Returns the stamp of `entry` if it has commands. The stamp is zero if the clocks disagreed.
pub fn stamp_of(entry: &LogEntry) -> Option<u64> {
    if entry.kind != Kind::Commands {
        return None;
    }
    let parsed = Entry::parse(&entry.body).ok()?;
    (parsed.count > 0).then_some(parsed.stamp_ns)
}

/// Fails if log time has jumped over `time_ns`, or stood still at that time.
pub fn check_time(repository: &Repository<'_>, catalog: &Catalog, time_ns: u64) -> Result {
    let ends = catalog.segments.keys().filter_map(|name| name.proven_end());
    let mut points: Vec<Point> = ends.chain(catalog.fulls.first().copied()).collect();
    points.sort();
    for setback in setbacks(repository, catalog, time_ns)? {
        let lead_ns = setback.log_time_ns - setback.stamp_ns;
        let jump = points.iter().zip(&points[1..]).rfind(|(from, to)| {
            from.index < setback.index && to.time_ns.saturating_sub(from.time_ns) >= lead_ns
        });
        let has_jumped =
            jump.is_some_and(|(from, to)| from.time_ns < time_ns && time_ns <= to.time_ns);
        if has_jumped || (setback.stamp_ns < time_ns && time_ns <= setback.log_time_ns) {
            return Err(Error::NotCovered(format!(
                "log time does not show which writes came before {}, because the clocks of the cluster \
                 went back from {} to {} at log index {}. Choose the moment with --at-index",
                rfc3339(time_ns),
                rfc3339(setback.log_time_ns),
                rfc3339(setback.stamp_ns),
                setback.index
            )));
        }
    }
    Ok(())
}

/// Returns the setbacks from a log time after `time_ns`. The correction of a clock can come days
/// later, so this reads only the first and the last segment, and those whose names show a standstill.
fn setbacks(repository: &Repository<'_>, catalog: &Catalog, time_ns: u64) -> Result<Vec<Setback>> {
    let ends = catalog
        .segments
        .keys()
        .filter_map(|name| Some((*name, name.time_ns?)));
    let mut later = ends.filter(|(_, end_ns)| *end_ns >= time_ns).peekable();
    let (mut found, mut previous, mut still) = (Vec::new(), None, 0);
    while let Some((name, end_ns)) = later.next() {
        let before = previous.replace(Point {
            index: name.last,
            time_ns: end_ns,
        });
        let is_still =
            before.is_some_and(|before| end_ns.saturating_sub(before.time_ns) < STILL_NS);
        still = if is_still { still + 1 } else { 0 };
        if before.is_some() && later.peek().is_some() && !(1..=STILL_READS).contains(&still) {
            continue;
        }
        let segment = match repository.segment(name) {
            Ok(segment) => segment,
            Err(error @ Error::Target(_)) => return Err(error),
            // The restore reports this segment if it needs it.
            Err(_) => continue,
        };
        let mut log_time_ns = if is_still { end_ns } else { 0 };
        // The segments of two leaders can overlap.
        let known = before.map_or(0, |before| before.index);
        let mut new = segment
            .entries
            .iter()
            .filter(|entry| entry.id.index > known);
        found.extend(new.find_map(|entry| {
            let stamp_ns = stamp_of(entry).filter(|stamp_ns| *stamp_ns > 0)?;
            log_time_ns = log_time_ns.max(stamp_ns);
            (log_time_ns - stamp_ns > TOLERANCE_NS).then_some(Setback {
                index: entry.id.index,
                stamp_ns,
                log_time_ns,
            })
        }));
    }
    Ok(found)
}
