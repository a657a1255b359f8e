//! Tests of the comparison of clocks.

use proptest::collection::vec;
use proptest::prelude::*;

use crate::health::clocks::*;

const TOLERANCE: Duration = Duration::from_secs(5);

/// A clock that showed 1000 s at `start`. Its methods take times in milliseconds since then.
struct Told {
    clocks: Clocks,
    start: Instant,
    /// Time that the clock shows, in milliseconds.
    shown: Arc<AtomicU64>,
    /// How far it is ahead from the next call on.
    ahead: u64,
}

fn ns(ms: u64) -> u64 {
    ms * 1_000_000
}

impl Told {
    fn new() -> Told {
        let shown = Arc::new(AtomicU64::new(1_000_000));
        let wall = shown.clone();
        Told {
            clocks: Clocks::around(Arc::new(move || ns(wall.load(Ordering::Relaxed)))),
            start: Instant::now(),
            shown,
            ahead: 0,
        }
    }

    fn at(&self, ms: u64) -> Instant {
        self.start + Duration::from_millis(ms)
    }

    fn pass(&self, ms: u64) {
        let shown = 1_000_000 + ms + self.ahead;
        self.shown.store(shown, Ordering::Relaxed);
    }

    /// Records a response of `peer`, whose clock was `ahead` milliseconds ahead of the true time when the request was sent.
    fn hear(&self, peer: u64, sent: u64, received: u64, ahead: i64) {
        let wall = (1_000_000 + sent).checked_add_signed(ahead).unwrap();
        self.pass(received);
        let arrives = || self.at(received);
        self.clocks.hear_by(arrives, peer, self.at(sent), ns(wall));
    }

    fn now(&self, ms: u64, configs: &[&[u64]]) -> Now {
        self.pass(ms);
        let sets: Vec<BTreeSet<u64>> = configs
            .iter()
            .map(|ids| ids.iter().copied().collect())
            .collect();
        self.clocks.now_by(|| self.at(ms), 1, &sets, TOLERANCE)
    }
}

const YEAR_MS: i64 = 365 * 86_400_000;

#[test]
fn a_clock_that_a_majority_shares_is_believed_and_another_is_not() {
    let told = Told::new();
    let agreed = Now::Agreed(ns(1_000_000));
    assert_eq!(told.now(0, &[&[1]]), agreed);
    assert_eq!(told.now(0, &[&[1, 2, 3]]), Now::Unknown);
    told.hear(2, 0, 0, 0);
    assert_eq!(told.now(0, &[&[1, 2, 3]]), agreed);
    told.hear(3, 0, 0, YEAR_MS);
    assert_eq!(told.now(0, &[&[1, 2, 3]]), agreed, "two of three");
    assert_eq!(told.now(0, &[&[1, 3]]), Now::Disputed);
    assert_eq!(told.now(0, &[&[1, 2, 4, 5]]), Now::Unknown);
    // This node's clock may be the wrong one: the others agree with each other, 15 minutes behind.
    told.hear(2, 6000, 6000, -900_000);
    told.hear(3, 6000, 6000, -900_000);
    let theirs = Now::Outvoted(ns(106_000));
    assert_eq!(told.now(6000, &[&[1, 2, 3]]), theirs);
    assert_eq!(
        told.now(6000, &[&[1, 2, 3, 4]]),
        Now::Disputed,
        "two of four"
    );
}

#[test]
fn both_majorities_of_a_changing_cluster_must_agree() {
    let told = Told::new();
    for (peer, ahead) in [(2, 0), (3, 0), (4, YEAR_MS), (5, YEAR_MS)] {
        told.hear(peer, 0, 0, ahead);
    }
    let agreed = Now::Agreed(ns(1_000_000));
    assert_eq!(told.now(0, &[&[1, 2, 3]]), agreed);
    assert_eq!(told.now(0, &[&[1, 2, 3], &[1, 4, 5]]), Now::Disputed);
    // A removed leader counts only the clocks of the others.
    let year_ns = ns(u64::try_from(YEAR_MS).unwrap());
    assert_eq!(
        told.now(0, &[&[4, 5]]),
        Now::Outvoted(ns(1_000_000) + year_ns)
    );
    assert_eq!(told.now(0, &[&[2, 3]]), agreed);
}

#[test]
fn a_reading_runs_on_with_time_and_is_forgotten() {
    let told = Told::new();
    told.hear(2, 0, 0, -5000);
    assert_ne!(told.now(0, &[&[1, 2]]), Now::Disputed, "5 s behind");
    assert_ne!(told.now(29_999, &[&[1, 2]]), Now::Disputed, "still 5 s");
    assert_eq!(told.now(30_000, &[&[1, 2]]), Now::Unknown);
    told.hear(2, 30_000, 30_000, 5001);
    assert_eq!(told.now(30_000, &[&[1, 2]]), Now::Disputed, "over 5 s");
}

#[test]
fn a_leader_without_writes_still_knows_the_time() {
    let told = Told::new();
    for ms in (0..=60_000).step_by(10_000) {
        told.hear(2, ms, ms + 1, 0);
    }
    assert_eq!(told.now(60_500, &[&[1, 2]]), Now::Agreed(ns(1_060_500)));
}

#[test]
fn a_response_that_took_long_says_less_and_replaces_no_better_one() {
    let told = Told::new();
    // The clock is 4 to 6 s ahead: the response was given when the request arrived, or up to two seconds later.
    told.hear(2, 0, 2000, 6000);
    assert_eq!(told.now(2000, &[&[1, 2]]), Now::Agreed(ns(1_002_000)));
    told.hear(2, 2000, 2000, 6000);
    assert_eq!(told.now(2000, &[&[1, 2]]), Now::Disputed, "6 s ahead");
    told.hear(2, 2000, 4000, 6000);
    assert_eq!(told.now(4000, &[&[1, 2]]), Now::Disputed, "known better");
    told.hear(2, 6000, 8000, 6000);
    assert_eq!(told.now(8000, &[&[1, 2]]), Now::Disputed, "still known");
}

#[test]
fn clocks_that_are_wrong_in_turn_never_agree() {
    let year = u64::try_from(YEAR_MS).unwrap();
    let mut told = Told::new();
    for ms in [0, 100, 200] {
        told.hear(2, ms, ms, YEAR_MS);
        told.hear(3, ms, ms, 0);
    }
    assert_eq!(told.now(200, &[&[1, 2, 3]]), Now::Agreed(ns(1_000_200)));
    // Node 2 stops, and this node's clock becomes wrong by the same amount.
    told.ahead = year;
    told.hear(3, 300, 300, 0);
    assert_eq!(told.now(300, &[&[1, 2, 3]]), Now::Disputed);
    // Node 2 returns with a correct clock. The second reading shows that it agrees with node 3.
    told.hear(2, 400, 401, 0);
    told.hear(3, 400, 402, 0);
    assert_eq!(told.now(402, &[&[1, 2, 3]]), Now::Disputed);
    told.hear(2, 500, 501, 0);
    told.hear(3, 500, 502, 0);
    assert_eq!(told.now(502, &[&[1, 2, 3]]), Now::Outvoted(ns(1_000_501)));
    // The clock of node 2 is wrong when it answers, and this node's clock when the response arrives.
    told.ahead = 0;
    assert_eq!(told.now(599, &[&[1]]), Now::Agreed(ns(1_000_599)));
    told.ahead = year;
    told.hear(2, 600, 700, YEAR_MS);
    assert_eq!(told.now(700, &[&[1, 2]]), Now::Disputed);
}

#[test]
fn a_new_leader_of_five_needs_second_responses() {
    let told = Told::new();
    told.hear(2, 0, 10, 0);
    told.hear(3, 0, 10, 0);
    assert_eq!(told.now(10, &[&[1, 2, 3]]), Now::Agreed(ns(1_000_010)));
    assert_eq!(told.now(10, &[&[1, 2, 3, 4, 5]]), Now::Disputed);
    told.hear(2, 10, 20, 0);
    told.hear(3, 10, 20, 0);
    let agreed = Now::Agreed(ns(1_000_020));
    assert_eq!(told.now(20, &[&[1, 2, 3, 4, 5]]), agreed);
}

/// A reading of a clock: the node, when it was asked, how long the response took, and in which thousandth of that time the clock
/// was read.
type Asked = (u64, u64, u64, u64);

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2000))]

    /// Each clock is wrong once, all by the same amount. At every moment, as many are wrong as the majority can bear.
    #[test]
    fn a_changing_minority_of_wrong_clocks_never_moves_log_time(
        half in 1..=2_usize,
        turns in Just([1, 2, 3, 4, 5]).prop_shuffle(),
        mut changes in vec(0..40_000_u64, 8),
        mut asked in vec((2..=5_u64, 0..40_000_u64, prop_oneof![0..50_u64, 0..40_000_u64], 0..=1000_u64), 0..60),
    ) {
        let voters: Vec<u64> = (1..=2 * half as u64 + 1).collect();
        let turns: Vec<u64> = turns.into_iter().filter(|id| voters.contains(id)).collect();
        changes.sort_unstable();
        let ahead = |id: u64, ms: u64| {
            let turn = turns.iter().position(|turn| *turn == id).unwrap();
            let is_wrong = changes[turn] <= ms && ms < changes[turn + half];
            if is_wrong { u64::try_from(YEAR_MS).unwrap() } else { 0 }
        };
        asked.retain(|(id, ..)| voters.contains(id));
        asked.sort_by_key(|(_, sent, took, _): &Asked| sent + took);
        let mut told = Told::new();
        for (id, sent, took, part) in asked {
            let (read, received) = (sent + took * part / 1000, sent + took);
            told.ahead = ahead(1, received);
            let shown = read - sent + ahead(id, read);
            told.hear(id, sent, received, i64::try_from(shown).unwrap());
            if let Now::Agreed(time) | Now::Outvoted(time) = told.now(received, &[&voters]) {
                prop_assert!(time <= ns(1_000_000 + received + 10_000), "{time} at {received}");
            }
        }
    }
}

#[test]
fn a_clock_is_wrong_beside_a_majority_or_else_beside_that_of_the_leader() {
    let wrong = |aheads: [i64; 2]| {
        let told = Told::new();
        for sent in [0, 100, 200] {
            told.hear(2, sent, sent, aheads[0]);
            told.hear(3, sent, sent, aheads[1]);
        }
        let voters = [BTreeSet::from([1, 2, 3])];
        let wrong = told.clocks.wrong_by(|| told.at(200), 1, &voters, TOLERANCE);
        let facts = |clock: &WrongClock| (clock.node, clock.ahead_ms, clock.is_outvoted);
        wrong.iter().map(facts).collect::<Vec<_>>()
    };
    assert_eq!(wrong([5000, -5000]), []);
    assert_eq!(wrong([0, -60_000]), [(3, -60_000, true)]);
    assert_eq!(wrong([60_000, 60_000]), [(1, -60_000, true)]);
    assert_eq!(
        wrong([60_000, -9000]),
        [(2, 60_000, false), (3, -9000, false)]
    );
}
