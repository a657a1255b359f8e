use super::*;

fn whom(follow_leader: bool) -> Balancer {
    let endpoints = ["a:1", "b:1", "c:1"].map(str::to_owned).into();
    Balancer::new(endpoints, follow_leader)
}

fn next(whom: &Balancer, place: Place) -> String {
    whom.choose(place).0
}

/// Lets node 1 at `a:1` report that the leader, node 2 with this URL, has served a request.
fn forward(whom: &Balancer, leader_url: &'static str) {
    let mut headers = HeaderMap::new();
    headers.insert("quorate-node", 1.into());
    headers.insert(OF_A_NODE, 2.into());
    headers.insert("quorate-leader-url", leader_url.parse().unwrap());
    whom.seek_leader("a:1", &headers);
}

#[test]
fn a_client_that_does_not_follow_stays_at_its_endpoint() {
    let whom = whom(false);
    forward(&whom, "http://b:1");
    assert_eq!(next(&whom, Place::Leader), "a:1");
}

#[test]
fn a_leader_that_failed_is_not_believed_in_again_at_once() {
    let whom = whom(true);
    forward(&whom, "http://c:1");
    whom.failed("c:1", Some(Duration::from_secs(60)));
    assert_eq!(next(&whom, Place::Leader), "a:1");
    forward(&whom, "http://c:1");
    assert_eq!(next(&whom, Place::Leader), "b:1");
    whom.answered("c:1");
    forward(&whom, "http://c:1");
    assert_eq!(next(&whom, Place::Leader), "c:1");
}

#[test]
fn endpoints_are_asked_in_turn_and_those_at_rest_last() {
    let whom = whom(true);
    for expected in ["a:1", "b:1", "c:1"] {
        let (address, rests) = whom.choose(Place::Anywhere);
        assert_eq!((&*address, rests), (expected, None));
        let rest = if expected == "b:1" { 10 } else { 60 };
        whom.failed(&address, Some(Duration::from_secs(rest)));
    }
    let (address, rests) = whom.choose(Place::Anywhere);
    assert_eq!(address, "b:1", "its rest ends first");
    assert!(rests.is_some());
    whom.answered("c:1");
    assert_eq!(whom.choose(Place::Anywhere), ("c:1".to_owned(), None));
}
