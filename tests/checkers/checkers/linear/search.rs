//! The search for a linearization: the algorithm of Wing and Gong, with Lowe's memoization.
//!
//! An operation may come next if it began before the earliest end of the remaining ones. The search
//! takes such an operation, and backtracks when there is none. A place consists of the operations
//! taken and the value of the register, and no place is visited twice. Operations are sorted by
//! their invokes, so the set is a prefix and at most one bit per client.
//!
//! An operation whose effect no client observed ([`May`]) is not tried at every place. It matters only directly before a cas
//! that was refused because of it. At any other place, the operation can be moved to a later one or dropped, and all answers
//! stay the same. The search therefore tries it only together with a refused cas whose expected value is in the register.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::time::Instant;

use crate::checkers::Fact;
use crate::history::{Answer, Call, Operation, Outcome};

/// The result of the search.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Found {
    /// An order that explains every answer.
    Order,
    /// No order explains the history.
    None,
    /// The deadline passed before a decision.
    OutOfTime,
}

/// The number of steps between two checks of the deadline.
const STEPS_PER_LOOK: u32 = 4096;

/// Which operations have been taken.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Taken {
    /// All before this one are taken, this one is not.
    first: u32,
    /// Bit i: operation `first + i` is taken.
    after: Bits,
    /// Bit i: unseen operation i is used up.
    may: Bits,
}

/// A set of small numbers without trailing empty words, so that equal sets are equal.
#[derive(Clone, Default, PartialEq, Eq, Hash)]
struct Bits {
    low: u64,
    high: Vec<u64>,
}

impl Bits {
    fn has(&self, bit: usize) -> bool {
        if bit < 64 {
            return self.low >> bit & 1 == 1;
        }
        self.high
            .get(bit / 64 - 1)
            .is_some_and(|word| word >> (bit % 64) & 1 == 1)
    }

    fn add(&mut self, bit: usize) {
        if bit < 64 {
            self.low |= 1 << bit;
            return;
        }
        let word = bit / 64 - 1;
        if self.high.len() <= word {
            self.high.resize(word + 1, 0);
        }
        self.high[word] |= 1 << (bit % 64);
    }

    /// Drops the lowest bits while they are set, and returns their number.
    fn drop_solid(&mut self) -> u32 {
        let mut dropped = 0;
        loop {
            let ones = self.low.trailing_ones();
            if ones == 0 {
                return dropped;
            }
            dropped += ones;
            self.shift(ones);
        }
    }

    fn shift(&mut self, by: u32) {
        let mut carry = 0;
        for word in self.high.iter_mut().rev() {
            let lost = if by == 64 { *word } else { *word << (64 - by) };
            let kept = if by == 64 { 0 } else { *word >> by };
            (*word, carry) = (kept | carry, lost);
        }
        self.low = if by == 64 { 0 } else { self.low >> by } | carry;
        while self.high.last() == Some(&0) {
            self.high.pop();
        }
    }
}

impl Taken {
    fn has(&self, at: usize) -> bool {
        at < self.first as usize || self.after.has(at - self.first as usize)
    }

    fn with(&self, at: usize) -> Taken {
        let mut taken = self.clone();
        taken.after.add(at - self.first as usize);
        taken.first += taken.after.drop_solid();
        taken
    }
}

/// A place of the search, with its untried continuations.
struct Place {
    taken: Taken,
    /// The last continuation is tried first.
    ways: Vec<Way>,
}

/// Takes an operation, and before it perhaps an unseen one.
#[derive(Clone, Copy)]
struct Way {
    at: usize,
    after: Option<usize>,
    state: Option<i64>,
}

/// Looks for an order of `problem`.
pub(crate) fn search(problem: &Problem, deadline: Instant) -> Found {
    let taken = Taken {
        first: 0,
        after: Bits::default(),
        may: Bits::default(),
    };
    let mut visited: HashSet<(Taken, Option<i64>)> = HashSet::new();
    let mut path = vec![place(problem, taken, None)];
    let mut steps = 0u32;
    while let Some(place_now) = path.last_mut() {
        if place_now.taken.first as usize == problem.must.len() {
            return Found::Order;
        }
        steps = steps.wrapping_add(1);
        if steps.is_multiple_of(STEPS_PER_LOOK) && Instant::now() > deadline {
            return Found::OutOfTime;
        }
        let Some(way) = place_now.ways.pop() else {
            path.pop();
            continue;
        };
        let mut taken = place_now.taken.with(way.at);
        if let Some(unseen) = way.after {
            taken.may.add(unseen);
        }
        if visited.insert((taken.clone(), way.state)) {
            let next = place(problem, taken, way.state);
            path.push(next);
        }
    }
    Found::None
}

fn place(problem: &Problem, taken: Taken, state: Option<i64>) -> Place {
    let mut ways = Vec::new();
    let end = earliest_end(&problem.must, &taken);
    for (at, operation) in problem.must.iter().enumerate().skip(taken.first as usize) {
        if operation.call > end {
            break;
        }
        if taken.has(at) {
            continue;
        }
        match operation.step.apply(state) {
            Some(state) => ways.push((
                operation.end,
                Way {
                    at,
                    after: None,
                    state,
                },
            )),
            None => {
                let unseen = made_possible(problem, &taken, state, at, end);
                ways.extend(unseen.into_iter().map(|way| (operation.end, way)));
            }
        }
    }
    // The last is tried first, because operations that end first have probably happened first.
    ways.sort_by_key(|(end, _)| std::cmp::Reverse(*end));
    let ways = ways.into_iter().map(|(_, way)| way).collect();
    Place { taken, ways }
}

/// The first end among operations that are not taken. Ends after the first few are looked at only while the operation
/// began before the best end known: a later one cannot end earlier.
fn earliest_end(must: &[Must], taken: &Taken) -> u64 {
    let mut earliest = u64::MAX;
    for (at, operation) in must.iter().enumerate().skip(taken.first as usize) {
        if operation.call > earliest {
            break;
        }
        if !taken.has(at) {
            earliest = earliest.min(operation.end);
        }
    }
    earliest
}

/// Ways to take the refused cas `at`, which expects what the register holds, by an unseen write right before it.
///
/// Writes whose value no refused cas expects are interchangeable, so only the first one is tried.
/// The same holds for a cas from this state, which is preferred because it fits nowhere else.
fn made_possible(
    problem: &Problem,
    taken: &Taken,
    state: Option<i64>,
    at: usize,
    end: u64,
) -> Vec<Way> {
    if !matches!(problem.must[at].step, Step::Refused(_)) {
        return Vec::new();
    }
    let expected = |value: i64| {
        let expects = |operation: &Must| operation.step == Step::Refused(Some(value));
        problem.must.iter().any(expects)
    };
    let mut ways = Vec::new();
    let (mut plain_set, mut plain_swap) = (None, None);
    for (unseen, operation) in problem.may.iter().enumerate() {
        if operation.call > end || taken.may.has(unseen) {
            continue;
        }
        let Some(after) = operation.step.apply(state) else {
            continue;
        };
        let way = Way {
            at,
            after: Some(unseen),
            state: after,
        };
        let special =
            operation.step.leaves().is_some_and(expected) || unlocks(problem, operation.step);
        match operation.step {
            _ if special => ways.push(way),
            Step::Swapped(..) => plain_swap = plain_swap.or(Some(way)),
            Step::Set(_) | Step::Saw(_) | Step::Refused(_) => plain_set = plain_set.or(Some(way)),
        }
    }
    ways.extend(plain_swap.or(plain_set));
    ways
}

/// Whether another unseen cas starts from the value that this step leaves.
fn unlocks(problem: &Problem, step: Step) -> bool {
    let starts = |other: Step| matches!(other, Step::Swapped(old, _) if old == step.leaves());
    problem.may.iter().any(|other| starts(other.step))
}

// From the history of one register to the problem that the search solves.

/// The effect of an operation, and the condition under which it is possible.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) enum Step {
    /// The register holds this.
    Saw(Option<i64>),
    /// It holds this from now on.
    Set(i64),
    /// It held the first and holds the second from now on.
    Swapped(Option<i64>, i64),
    /// It did not hold this.
    Refused(Option<i64>),
}

impl Step {
    /// The state after, if the step is possible in `state`.
    pub(crate) fn apply(self, state: Option<i64>) -> Option<Option<i64>> {
        match self {
            Step::Saw(value) => (state == value).then_some(state),
            Step::Set(value) => Some(Some(value)),
            Step::Swapped(old, new) => (state == old).then_some(Some(new)),
            Step::Refused(old) => (state != old).then_some(state),
        }
    }

    /// The value that it proves to have been there.
    fn observes(self) -> Option<i64> {
        match self {
            Step::Saw(value) | Step::Swapped(value, _) => value,
            Step::Set(_) | Step::Refused(_) => None,
        }
    }

    /// The value that it puts there.
    pub(crate) fn leaves(self) -> Option<i64> {
        match self {
            Step::Set(value) | Step::Swapped(_, value) => Some(value),
            Step::Saw(_) | Step::Refused(_) => None,
        }
    }
}

/// An operation that certainly took place, within an interval of lines.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Must {
    /// Its invoke.
    pub(crate) call: u64,
    /// The line before which it had happened.
    pub(crate) end: u64,
    /// The effect.
    pub(crate) step: Step,
}

/// An unobserved operation that may have taken effect at any time after its invoke.
#[derive(Clone, Copy, Debug)]
pub(crate) struct May {
    /// Its invoke.
    pub(crate) call: u64,
    /// The possible effect.
    pub(crate) step: Step,
}

/// One register's history, to be put into an order.
#[derive(Clone, Debug, Default)]
pub(crate) struct Problem {
    /// By invoke.
    pub(crate) must: Vec<Must>,
    /// By invoke; empty unless a refused cas could have been refused because of one of them.
    pub(crate) may: Vec<May>,
}

/// Makes a problem of the part of a history before line `until`. Later ends do not count.
///
/// Unknown outcomes are what makes the search explode, so they are reduced first, without trust in any node:
/// - an unknown write that an answered operation observed took place before that observer's end (values are unique per
///   key), and so did one that such a write, being a cas, observed;
/// - one that nobody observed matters only to a refused cas: it may be what the cas met. Without a refused cas on the key
///   it is left out. With one it is kept as [`May`].
pub(crate) fn prepare(operations: &[&Operation], until: u64) -> Problem {
    let mut must = Vec::new();
    let mut unknown: BTreeMap<i64, May> = BTreeMap::new();
    for operation in operations
        .iter()
        .filter(|operation| operation.invoked.index < until)
    {
        let call = operation.invoked.index;
        let is_fail = operation.outcome == Outcome::Fail
            && operation.ended.is_some_and(|end| end.index < until);
        match operation.returned().filter(|end| *end < until) {
            Some(end) => {
                let step = answered(operation).expect("only operations of registers come here");
                must.push(Must { call, end, step });
            }
            None if is_fail => {}
            None => {
                if let Some(step) = unanswered(&operation.call) {
                    let value = step.leaves().expect("only writes have unknown effects");
                    unknown.insert(value, May { call, step });
                }
            }
        }
    }
    settle(&mut must, &mut unknown);
    must.sort_by_key(|operation| operation.call);
    let refused: BTreeSet<Option<i64>> = must
        .iter()
        .filter_map(|operation| match operation.step {
            Step::Refused(old) => Some(old),
            Step::Saw(_) | Step::Set(_) | Step::Swapped(..) => None,
        })
        .collect();
    let mut may: Vec<May> = unknown
        .into_values()
        .filter(|_| !refused.is_empty())
        .collect();
    may.sort_by_key(|operation| operation.call);
    Problem { must, may }
}

/// Moves every unknown write that was observed to those that certainly took place.
fn settle(must: &mut Vec<Must>, unknown: &mut BTreeMap<i64, May>) {
    // The earliest end of an operation that observed the value.
    let mut seen: BTreeMap<i64, u64> = BTreeMap::new();
    for operation in must.iter() {
        if let Some(value) = operation.step.observes() {
            let end = seen.entry(value).or_insert(operation.end);
            *end = operation.end.min(*end);
        }
    }
    let mut queue: Vec<(i64, u64)> = seen.iter().map(|(value, end)| (*value, *end)).collect();
    let mut placed: BTreeMap<i64, usize> = BTreeMap::new();
    while let Some((value, end)) = queue.pop() {
        let at = match placed.get(&value) {
            Some(at) if must[*at].end <= end => continue,
            Some(at) => {
                must[*at].end = end;
                *at
            }
            None => {
                let Some(May { call, step }) = unknown.remove(&value) else {
                    continue;
                };
                must.push(Must { call, end, step });
                placed.insert(value, must.len() - 1);
                must.len() - 1
            }
        };
        if let Some(older) = must[at].step.observes() {
            queue.push((older, end));
        }
    }
}

fn answered(operation: &Operation) -> Option<Step> {
    match (&operation.call, operation.answer()?) {
        (Call::Read, Answer::Register(value)) => Some(Step::Saw(*value)),
        (Call::Write(value), _) => Some(Step::Set(*value)),
        (Call::Cas(old, new), Answer::Applied(true)) => Some(Step::Swapped(*old, *new)),
        (Call::Cas(old, _), Answer::Applied(false)) => Some(Step::Refused(*old)),
        _ => None,
    }
}

fn unanswered(call: &Call) -> Option<Step> {
    match call {
        Call::Write(value) => Some(Step::Set(*value)),
        Call::Cas(old, new) => Some(Step::Swapped(*old, *new)),
        _ => None,
    }
}

/// Finds a value that was read at any level but never written, or that two writes share. The
/// reduction is only sound with unique values.
pub(crate) fn invented(operations: &[&Operation]) -> Option<Fact> {
    let mut writers: BTreeMap<i64, &Operation> = BTreeMap::new();
    for operation in operations {
        let (Call::Write(value) | Call::Cas(_, value)) = operation.call else {
            continue;
        };
        if let Some(other) = writers.insert(value, operation) {
            let what = format!(
                "{} and {} use one value: no register can be checked so",
                other.told(),
                operation.told()
            );
            return Some(Fact::new(what).about([other, *operation]));
        }
    }
    let reads = operations
        .iter()
        .filter_map(|operation| match operation.answer()? {
            Answer::Register(Some(value)) => Some((*operation, *value)),
            Answer::Applied(true) => match operation.call {
                Call::Cas(Some(old), _) => Some((*operation, old)),
                _ => None,
            },
            _ => None,
        });
    for (read, value) in reads {
        let Some(writer) = writers.get(&value) else {
            let what = format!("{}, a value that nobody wrote", read.told());
            return Some(Fact::new(what).about([read]));
        };
        let refused = writer.answer() == Some(&Answer::Applied(false));
        let too_late = read
            .returned()
            .is_some_and(|end| end < writer.invoked.index);
        if refused || writer.outcome == Outcome::Fail || too_late {
            let why = if too_late {
                "was not asked yet"
            } else {
                "did not happen"
            };
            let what = format!("{}, but {} {why}", read.told(), writer.told());
            return Some(Fact::new(what).about([read, *writer]));
        }
    }
    None
}

/// Returns the line by which a write had taken effect: its end, or that of its first observer.
pub(crate) fn is_over(writer: &Operation, operations: &[&Operation]) -> Option<u64> {
    let (Call::Write(value) | Call::Cas(_, value)) = writer.call else {
        return None;
    };
    let saw = |operation: &&&Operation| answered(operation).and_then(Step::observes) == Some(value);
    let seen = operations
        .iter()
        .filter(saw)
        .filter_map(|operation| operation.returned())
        .min();
    [writer.returned(), seen].into_iter().flatten().min()
}
