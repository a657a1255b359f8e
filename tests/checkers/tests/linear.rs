//! Linearizability: scripted histories, and a comparison with an independent search.

use std::cell::Cell;
use std::time::{Duration, Instant};

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::test_runner::{Config, TestCaseError, TestRunner};
use todc_utils::linearizability::WGLChecker;
use todc_utils::linearizability::history::{Action, History as Actions};
use todc_utils::specifications::Specification;

use super::history_builder::{evidence, history};
use super::{assert_green, assert_red};
use crate::checkers::linear::{OfKey, of_key};
use crate::checkers::{Limits, Verdict, linear};
use crate::history::{Answer, Call, Event, History, Kind, Level, Operation, Outcome};
use crate::run::Evidence;

fn red(script: &str, words: &str) {
    assert_red("linear", &evidence(script, &[]), words);
}

fn green(script: &str) {
    assert_green("linear", &evidence(script, &[]));
}

#[test]
fn a_read_may_see_a_write_that_overlaps_it_or_not() {
    for seen in ["1", "2"] {
        green(&format!(
            "0 > write k 1\n0 ok\n0 > write k 2\n1 > read k leader\n1 ok ={seen}\n0 ok"
        ));
    }
    red(
        "0 > write k 1\n0 ok\n0 > write k 2\n1 > read k leader\n1 ok =-\n0 ok",
        "after write of 1 to k",
    );
}

#[test]
fn a_lost_write_is_caught() {
    let script = "0 > write k 1\n0 ok\n0 > write k 2\n0 ok @2\n1 > read k leader\n1 ok =1";
    red(
        script,
        "read of k = 1 [ok at 0.005 s, history index 4-5], after write of 2 to k [ok at 0.003 s, history index 2-3, log 2] was \
         acknowledged",
    );
    green(&script.replace("=1", "=2"));
}

#[test]
fn a_stale_read_is_caught_at_each_level_that_promises_it() {
    let script = "0 > write k 1\n0 ok\n0 > write k 2\n0 ok\n1 > read k LEVEL\n1 ok =1";
    red(&script.replace("LEVEL", "leader"), "leader read of k = 1");
    red(&script.replace("LEVEL", "lease"), "lease read of k = 1");
    green(&script.replace("LEVEL", "follower"));
}

#[test]
fn a_value_from_nowhere_is_caught_at_every_level() {
    for level in Level::ALL {
        red(
            &format!("0 > write k 1\n0 ok\n1 > read k {level}\n1 ok =3"),
            "nobody wrote",
        );
        red(
            &format!("1 > read k {level}\n1 ok =3\n0 > write k 3\n0 ok"),
            "was not asked yet",
        );
        green(&format!("1 > read k {level}\n0 > write k 3\n1 ok =3\n0 ok"));
    }
}

#[test]
fn a_write_that_failed_must_not_be_seen() {
    let script = "0 > write k 1\n1 > read k leader\n1 ok =1\n0 END";
    red(&script.replace("END", "fail"), "did not happen");
    green(&script.replace("END", "info"));
    red(
        "0 > write k 1\n0 ok\n0 > cas k 2 3\n0 ok no\n1 > read k leader\n1 ok =3",
        "did not happen",
    );
}

#[test]
fn reads_must_not_go_back_and_forth() {
    let script = "0 > write k 1\n0 ok\n1 > write k 2\n0 > read k leader\n0 ok =2\n0 > read k leader\n0 ok =SECOND\n1 ok";
    red(&script.replace("SECOND", "1"), "leader read of k = 1");
    green(&script.replace("SECOND", "2"));
}

#[test]
fn a_refused_cas_observes_too() {
    red(
        "0 > write k 1\n0 ok\n0 > cas k 1 2\n0 ok no",
        "no order explains cas of k from 1 to 2, refused",
    );
    green("0 > write k 1\n0 ok\n1 > write k 3\n0 > cas k 1 2\n0 ok no\n1 ok");
    // An unobserved write with an unknown outcome can explain one refused cas, but not two that
    // expect its predecessors.
    green("0 > write k 1\n0 ok\n1 > write k 3\n1 info\n0 > cas k 1 2\n0 ok no");
    red(
        "0 > write k 1\n0 ok\n1 > write k 3\n1 info\n0 > cas k 1 2\n0 ok no\n0 > read k leader\n0 ok =1",
        "= 1",
    );
}

#[test]
fn an_unknown_write_may_come_late_but_not_twice() {
    let script = "1 > write k 9\n1 info\n0 > write k 1\n0 ok\n0 > read k leader\n0 ok =1\n0 > read k leader\n0 ok =9";
    green(script);
    red(
        &format!("{script}\n0 > write k 2\n0 ok\n0 > read k leader\n0 ok =9"),
        "leader read of k = 9",
    );
}

#[test]
fn absent_is_a_value() {
    green("0 > read k leader\n0 ok =-\n0 > cas k - 1\n0 ok yes\n0 > read k leader\n0 ok =1");
    red(
        "0 > cas k - 1\n0 ok yes\n0 > read k leader\n0 ok =-",
        "read of k = absent",
    );
    red("0 > cas k - 1\n0 ok no", "refused");
}

/// Each of the two reads is right by itself; together they are not.
#[test]
fn levels_are_judged_alone_and_together() {
    let script = "0 > write k 1\n0 ok\n1 > write k 2\n0 > read k leader\n0 ok =2\n0 > read k lease\n0 ok =1\n1 ok";
    let history = history(script);
    let operations: Vec<&Operation> = history.operations.iter().collect();
    let of =
        |levels: &[Level]| of_key(&operations, levels, Instant::now() + Duration::from_secs(9));
    assert!(matches!(of(&[Level::Leader]), OfKey::Linear));
    assert!(matches!(of(&[Level::Lease]), OfKey::Linear));
    assert!(matches!(
        of(&[Level::Leader, Level::Lease]),
        OfKey::Broken(_)
    ));
    red(script, "lease read of k = 1");
}

/// Sixteen writes at once and a read that none of them explains: every order has to be tried.
#[test]
fn a_search_out_of_time_is_unknown_and_red() {
    let mut script: String = (0..16)
        .map(|process| format!("{process} > write k {process}\n"))
        .collect();
    script.push_str("16 > cas k 90 91\n16 ok no\n");
    script.extend((0..16).map(|process| format!("{process} ok\n")));
    script.push_str("20 > write k 90\n20 ok\n21 > read k leader\n21 ok =3\n");
    let evidence = evidence(&script, &[]);
    let verdict = (linear::CHECKER.check)(
        &evidence,
        &Limits {
            time: Duration::ZERO,
        },
    );
    assert!(
        matches!(&verdict, Verdict::Unknown { reason } if reason.contains("out of time")),
        "{verdict:?}"
    );
    assert!(!verdict.is_green());
}

/// Histories of one register from bytes: processes, operations, the time of their effect, and their answers.
fn small_history(moves: &[(u8, u8, u8, u8)]) -> History {
    let mut writer = Writer::default();
    for (who, what, when, told) in moves {
        writer.step(i64::from(who % 4), *what, *when, *told);
    }
    History::from_events("drawn", writer.events).expect("drawn histories keep the format")
}

#[derive(Default)]
struct Writer {
    events: Vec<Event>,
    state: Option<i64>,
    /// Every value asked to be written, 0 standing for absent.
    values: Vec<i64>,
    /// Each lane plays one process at a time, with at most one open operation.
    lanes: [Lane; 4],
    retired: i64,
}

#[derive(Default, Clone)]
struct Lane {
    generation: i64,
    open: Option<(Event, Option<Event>)>,
}

impl Writer {
    fn step(&mut self, lane: i64, what: u8, when: u8, told: u8) {
        let at = usize::try_from(lane).expect("below four");
        let process = lane + 4 * self.lanes[at].generation;
        match self.lanes[at].open.take() {
            None => {
                let begun = self.begin(process, what);
                // A part takes effect at once, the others when they end.
                let early = when.is_multiple_of(2).then(|| self.effect(&begun, told));
                self.push(begun.clone());
                self.lanes[at].open = Some((begun, early));
            }
            Some((begun, early)) => {
                let end = match when % 16 {
                    0..3 => {
                        self.lanes[at].generation += 1;
                        self.retired += 1;
                        Event {
                            kind: Kind::Info,
                            ..bare(&begun)
                        }
                    }
                    3 if early.is_none() => Event {
                        kind: Kind::Fail,
                        ..bare(&begun)
                    },
                    _ => early.unwrap_or_else(|| self.effect(&begun, told)),
                };
                self.push(end);
            }
        }
    }

    fn push(&mut self, mut event: Event) {
        event.index = self.events.len() as u64;
        event.time = event.index;
        self.events.push(event);
    }

    fn begin(&mut self, process: i64, what: u8) -> Event {
        let new = i64::try_from(self.values.len()).expect("few") + 1;
        let f = ["read", "write", "cas", "cas", "read"][usize::from(what % 5)];
        let mut event = Event::new(process, Kind::Invoke, f);
        event.key = Some("k".to_owned());
        match f {
            "read" => event.level = Some(Level::Leader),
            "write" => event.value = new.into(),
            _ => {
                let old = match what / 5 % 4 {
                    0 | 1 => self.state,
                    2 => self.values.last().copied(),
                    _ => self.values.first().copied(),
                };
                event.value = serde_json::json!([old, new]);
            }
        }
        if f != "read" {
            event.op = Some(format!("o{new}"));
            self.values.push(new);
        }
        event
    }

    /// Applies an operation and returns its response, which is sometimes wrong.
    fn effect(&mut self, begun: &Event, told: u8) -> Event {
        let mut end = Event {
            kind: Kind::Ok,
            ..bare(begun)
        };
        let is_lie = told.is_multiple_of(12);
        match begun.f.as_str() {
            "read" => {
                let other = self
                    .values
                    .get(usize::from(told / 12) % self.values.len().max(1))
                    .copied();
                end.value = serde_json::json!(if is_lie { other } else { self.state });
            }
            "write" => self.state = begun.value.as_i64().filter(|_| !is_lie).or(self.state),
            _ => {
                let is_met = begun.value[0].as_i64() == self.state;
                if is_met {
                    self.state = begun.value[1].as_i64();
                }
                end.result = Some(is_met != is_lie);
            }
        }
        end
    }
}

fn bare(begun: &Event) -> Event {
    Event {
        value: serde_json::Value::Null,
        level: None,
        ..begun.clone()
    }
}

#[test]
fn another_search_agrees_on_small_histories() {
    let config = Config {
        cases: 6000,
        failure_persistence: None,
        ..Config::default()
    };
    let counts = Cell::new((0, 0));
    let moves = vec((any::<u8>(), any::<u8>(), any::<u8>(), any::<u8>()), 4..26);
    let result = TestRunner::new(config).run(&moves, |moves| {
        let history = small_history(&moves);
        let operations: Vec<&Operation> = history.operations.iter().collect();
        let evidence = Evidence {
            history: history.clone(),
            ..Default::default()
        };
        let ours = (linear::CHECKER.check)(&evidence, &Limits::default()).is_green();
        let theirs = is_linear_by_another(&operations);
        let (linear, broken) = counts.get();
        counts.set(if theirs {
            (linear + 1, broken)
        } else {
            (linear, broken + 1)
        });
        if ours == theirs {
            Ok(())
        } else {
            let told: Vec<String> = history.operations.iter().map(Operation::told).collect();
            Err(TestCaseError::fail(format!("we say {ours}: {told:#?}")))
        }
    });
    assert!(result.is_ok(), "{}", result.expect_err("it is not ok"));
    let (linear, broken) = counts.get();
    // On average, a sixth of the histories is not linearizable.
    assert!(
        linear > 500 && broken > 500,
        "one-sided: {linear} linear, {broken} not"
    );
}

// A linearizability search of another author, for comparison with ours.

/// Whether the operations of a register are linearizable, according to todc-utils. That search knows no operation with an unknown outcome.
/// Such an operation therefore ends after all others, where it changes no answer if it never took effect.
fn is_linear_by_another(operations: &[&Operation]) -> bool {
    let mut events: Vec<(u64, bool, usize)> = Vec::new();
    for (at, operation) in operations.iter().enumerate() {
        let is_read = operation.call == Call::Read;
        if operation.outcome == Outcome::Fail || (is_read && operation.answer().is_none()) {
            continue;
        }
        events.push((operation.invoked.index, true, at));
        events.push((operation.returned().unwrap_or(u64::MAX), false, at));
    }
    events.sort_unstable();
    // Each operation is a process of its own: the order of a client's operations is that of their times.
    let actions = events.iter().map(|&(_, is_begin, at)| {
        let step = Step::from(operations[at]);
        let action = if is_begin {
            Action::Call(step)
        } else {
            Action::Response(step)
        };
        (at, action)
    });
    events.is_empty()
        || WGLChecker::<Register>::is_linearizable(Actions::from_actions(actions.collect()))
}

/// The specification of a register for todc-utils.
struct Register;

/// An operation on it, with its answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Step {
    Read(Option<i64>),
    Write(i64),
    Cas(Option<i64>, i64, Option<bool>),
}

impl From<&Operation> for Step {
    fn from(operation: &Operation) -> Step {
        match (&operation.call, operation.answer()) {
            (Call::Read, Some(Answer::Register(value))) => Step::Read(*value),
            (Call::Write(value), _) => Step::Write(*value),
            (Call::Cas(old, new), Some(Answer::Applied(done))) => {
                Step::Cas(*old, *new, Some(*done))
            }
            (Call::Cas(old, new), _) => Step::Cas(*old, *new, None),
            other => panic!("{other:?} is not of a register"),
        }
    }
}

impl Specification for Register {
    type State = Option<i64>;
    type Operation = Step;

    fn init() -> Option<i64> {
        None
    }

    fn apply(step: &Step, state: &Option<i64>) -> (bool, Option<i64>) {
        match *step {
            Step::Read(value) => (value == *state, *state),
            Step::Write(value) => (true, Some(value)),
            Step::Cas(old, new, told) => {
                let done = old == *state;
                let after = if done { Some(new) } else { *state };
                (told.is_none_or(|told| told == done), after)
            }
        }
    }
}
