//! Leadership transfers while nodes restart and stop.

use crate::core::{MemberError, Options};
use crate::tests::cluster::{Cluster, patient, soon};

/// With these options, each leader was chosen by the one before it.
fn without_elections() -> Options {
    Options {
        cluster_version: Options::default().cluster_version,
        ..patient()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_stops_without_delay_when_its_followers_are_stopping_too() {
    let cluster = Cluster::formed_with(3, without_elections()).await;
    // A target that lacks entries does not stand for election.
    cluster.converge().await;
    for id in [2, 3] {
        cluster.handle(id).hand_over(soon()).await.unwrap();
    }
    let refused = cluster.handle(1).hand_over(soon()).await.unwrap_err();
    assert!(
        matches!(&refused, MemberError::NoHeir(why) if why == "node 2 is stopping, node 3 is stopping"),
        "{refused}"
    );
    // Nothing was triggered: this node leads on until its core stops.
    cluster.put(1, "still", "leading").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_target_that_begins_to_stop_after_its_answer_is_replaced_by_another() {
    let cluster = Cluster::formed_with(3, without_elections()).await;
    // A target that lacks entries does not stand for election.
    cluster.converge().await;
    cluster.net.stop_once_asked(3);
    let transferred = cluster.handle(1).transfer(None, soon()).await.unwrap();
    assert_eq!(transferred.leader, 2);
    assert_eq!(cluster.leader().await, 2);
    cluster.put(2, "after", "transfer").await;
}
