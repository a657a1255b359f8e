//! Judges a run in which one node has failed by half, while a healthy majority exists. The cluster
//! promises that writes resume soon, that the leadership then stays, and that its probes tell the truth.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::Serialize;

/// Most changes of the leader that one fault may cause.
pub const LEADER_CHANGES_MAX: usize = 2;

/// Something that an observer has seen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sight {
    /// This node has acknowledged a write that began after the fault.
    Written(u64),
    /// This node has answered `/readyz` with 200.
    Ready(u64),
    /// This node has answered `/readyz` otherwise, or not at all.
    Unready(u64),
    /// This node leads in a later term than any seen before.
    Leads(u64),
    /// `quorate status` has named the failed node and the cause.
    Named,
}

/// The measurements of a run. All times count from the fault.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Figures {
    /// The longest time without any acknowledged write.
    pub without_writes: Duration,
    /// The longest time for which a node was ready and acknowledged no write, and that node.
    pub falsely_ready: (Duration, u64),
    /// How often another node has become the leader.
    pub leader_changes: usize,
    /// The time until the fault was named, if it was.
    pub named_after: Option<Duration>,
}

impl Figures {
    /// Measures a run of the length `end`. The `sights` are in the order of their times.
    pub fn of(first_leader: u64, sights: &[(Duration, Sight)], end: Duration) -> Figures {
        let mut figures = Figures::default();
        let (mut leader, mut written) = (first_leader, Duration::ZERO);
        let mut ready_since = BTreeMap::new();
        for &(at, sight) in sights {
            match sight {
                Sight::Written(node) => {
                    figures.without_writes = figures.without_writes.max(at - written);
                    written = at;
                    ready_since.remove(&node);
                }
                Sight::Ready(node) => {
                    let length = at - *ready_since.entry(node).or_insert(at);
                    figures.falsely_ready = figures.falsely_ready.max((length, node));
                }
                Sight::Unready(node) => drop(ready_since.remove(&node)),
                Sight::Leads(node) => {
                    figures.leader_changes += usize::from(node != leader);
                    leader = node;
                }
                Sight::Named => figures.named_after = figures.named_after.or(Some(at)),
            }
        }
        figures.without_writes = figures.without_writes.max(end.saturating_sub(written));
        figures
    }

    /// Returns the promises that are broken if nothing may take longer than `limit`, each with its name and a description.
    pub fn broken(&self, limit: Duration) -> Vec<(&'static str, String)> {
        let mut broken = Vec::new();
        let (outage, (lie, node)) = (self.without_writes, self.falsely_ready);
        if outage > limit {
            broken.push(("available", format!("no write for {outage:.1?}")));
        }
        if lie > limit {
            let what = format!("node {node} was ready for {lie:.1?} without serving a write");
            broken.push(("truthful", what));
        }
        if self.named_after.is_none() {
            let what = "`quorate status` has not named the node and the cause".to_owned();
            broken.push(("truthful", what));
        }
        broken
    }
}

#[cfg(test)]
mod tests {
    use super::Sight::{Leads, Named, Ready, Unready, Written};
    use super::*;

    fn figures(sights: &[(u64, Sight)], end: u64) -> Figures {
        let timed = sights
            .iter()
            .map(|(at, of)| (Duration::from_secs(*at), *of));
        Figures::of(1, &timed.collect::<Vec<_>>(), Duration::from_secs(end))
    }

    fn broken(sights: &[(u64, Sight)], end: u64) -> Vec<&'static str> {
        let broken = figures(sights, end).broken(Duration::from_secs(5));
        broken.into_iter().map(|(name, _)| name).collect()
    }

    #[test]
    fn an_outage_counts_at_the_beginning_in_the_middle_and_at_the_end() {
        let writes = |first, second| [(0, Named), (first, Written(2)), (second, Written(3))];
        assert!(broken(&writes(5, 10), 15).is_empty());
        assert_eq!(broken(&writes(6, 10), 15), ["available"]);
        assert_eq!(broken(&writes(4, 10), 15), ["available"]);
        assert_eq!(broken(&writes(5, 10), 16), ["available"]);
    }

    #[test]
    fn a_node_is_ready_only_while_it_serves_writes_itself() {
        let with = |between| {
            let others = [(4, Written(2)), (6, Ready(1)), (6, Named)];
            [&[(0, Ready(1)), (3, between)][..], &others].concat()
        };
        assert_eq!(broken(&with(Ready(1)), 7), ["truthful"]);
        assert!(broken(&with(Unready(1)), 7).is_empty());
        assert!(broken(&with(Written(1)), 7).is_empty());
    }

    #[test]
    fn a_fault_must_be_named_and_only_another_leader_is_a_change() {
        assert_eq!(broken(&[(1, Written(2))], 2), ["truthful"]);
        let leaders = [1, 2, 2, 1].map(|node| (1, Leads(node)));
        assert_eq!(figures(&leaders, 2).leader_changes, 2);
    }
}
