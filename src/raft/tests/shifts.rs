//! The voters of a running cluster do their heavy work in shifts.

use crate::tests::cluster::{Cluster, eventually, fast};

#[tokio::test(flavor = "multi_thread")]
async fn each_voter_gets_a_shift_and_has_to_wait_for_it() {
    let cluster = Cluster::formed_with(3, fast()).await;
    let shifts = |id: u64| &cluster.nodes[&id].handle.node.shifts;
    for id in [1, 2, 3] {
        eventually("the node waits", || !shifts(id).is_open()).await;
        eventually("one piece of work gets the shift", || {
            let first = shifts(id).try_take();
            let is_taken = first.is_some();
            assert!(!is_taken || shifts(id).try_take().is_none());
            is_taken
        })
        .await;
    }
}
