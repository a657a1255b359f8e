//! A bad network that lasts for a whole run. The cluster must bear it even between the voters of its healthy majority.

use quorate_test_support::random::Random;

use super::faults::{Fault, Link};

/// Half of the default lease. The manual promises that the cluster works with responses that take this long.
pub(crate) const ROUND_TRIP_MAX_MS: u64 = 350;
const PAUSE_MAX_MS: u64 = 200;

/// Draws distant links, often with jitter, among all `nodes`. A part of the round trip can be due to pauses of their processes.
pub(crate) fn draw(random: &mut Random, nodes: &[u64]) -> Vec<Fault> {
    let total_ms = random.between(80, 450).min(ROUND_TRIP_MAX_MS);
    let pause_ms = if random.percent(35) {
        random.between(20, total_ms.min(PAUSE_MAX_MS))
    } else {
        0
    };
    let longest_ms = (total_ms - pause_ms) / 2;
    let shortest_ms = longest_ms * random.pick(&[10, 50, 100]) / 100;
    let mut faults = vec![Fault::among(nodes, Link::Distant(shortest_ms, longest_ms))];
    faults.extend((pause_ms > 0).then(|| Fault::Pauses(nodes.to_vec(), pause_ms)));
    faults
}
