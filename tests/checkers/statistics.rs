//! Numbers about a run.

use std::collections::{BTreeMap, BTreeSet};

use hdrhistogram::Histogram;
use serde::Serialize;

use crate::checkers::log_oracle::merge;
use crate::history::books::{Item, What, Write};
use crate::history::nemesis::Done;
use crate::history::{Answer, Call, Happening, History, Level, Operation};
use crate::market::{Deal, Kind, Role};
use crate::run::Evidence;

/// Everything that `run.json` says about the run apart from the verdicts.
#[derive(Clone, Debug, Serialize)]
pub struct Statistics {
    /// Seconds from the first line to the last.
    pub seconds: f64,
    /// Operations, by kind and outcome.
    pub operations: BTreeMap<String, BTreeMap<&'static str, usize>>,
    /// By kind, the time that answered operations took.
    pub latency: BTreeMap<String, Quantiles>,
    /// By class.
    pub faults: BTreeMap<String, FaultStatistics>,
    /// How often another node led than before.
    pub leader_changes: usize,
    /// Retries that the state machine recognised.
    pub retries: usize,
    /// Snapshots, according to the output of the nodes.
    pub snapshots: Snapshots,
}

/// The effect of a class of faults.
#[derive(Clone, Debug, Default, Serialize)]
pub struct FaultStatistics {
    /// How often it was installed.
    pub installed: usize,
    /// Of these, how often it hit a leader.
    pub on_leader: usize,
    /// How often it was not possible.
    pub skipped: usize,
    /// Why it was not possible.
    pub reasons: BTreeSet<String>,
}

/// The snapshots of all nodes together.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Snapshots {
    /// Made.
    pub made: usize,
    /// Installed.
    pub installed: usize,
}

impl Snapshots {
    /// Counts them in the output of the nodes.
    pub fn of(output: &BTreeMap<String, String>) -> Snapshots {
        let count = |words: &str| {
            let lines = output.values().flat_map(|text| text.lines());
            lines.filter(|line| line.contains(words)).count()
        };
        Snapshots {
            made: count("made a snapshot in"),
            installed: count("installed the snapshot"),
        }
    }
}

/// A distribution of times, in milliseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize)]
pub struct Quantiles {
    /// The number of times.
    pub count: u64,
    /// The median.
    pub p50: f64,
    /// The 99th percentile.
    pub p99: f64,
    /// The largest.
    pub max: f64,
}

impl Quantiles {
    /// The distribution of times in nanoseconds.
    pub fn of(nanos: impl IntoIterator<Item = u64>) -> Quantiles {
        let mut histogram = Histogram::<u64>::new(3).expect("three digits are allowed");
        for value in nanos {
            // The histogram grows with its values.
            histogram.record(value / 1000).expect("it grows");
        }
        let at = |quantile: f64| histogram.value_at_quantile(quantile) as f64 / 1000.0;
        Quantiles {
            count: histogram.len(),
            p50: at(0.5),
            p99: at(0.99),
            max: histogram.max() as f64 / 1000.0,
        }
    }
}

/// The kind of follower reads that demand to see what their client wrote.
pub const OWN: &str = "read/own";

/// The kind of writes in which a transfer has taken all that was available.
pub const SWEPT: &str = "swept";

/// The kind of writes in which such a transfer could also use a credit limit.
pub const SPENDABLE: &str = "spendable";

/// The kind of writes in which a capture could exceed its hold.
pub const EXCESS: &str = "capture with excess";

/// The kind of an operation: `write`, `read/lease`.
pub fn kind(operation: &Operation) -> String {
    match operation.level {
        Some(Level::Follower) if operation.min_index.is_some() => OWN.to_owned(),
        Some(level) => format!("{}/{level}", operation.call.name()),
        None => operation.call.name().to_owned(),
    }
}

/// The kind of answers in which the ledger refuses something for that reason.
pub fn refused(code: &str) -> String {
    format!("refused/{code}")
}

/// The kind of answers to a write that was answered before and is sent again.
pub fn again(write: &str) -> String {
    format!("again/{write}")
}

/// The kinds of an answered operation: its own, and those of the refusals in its answer.
pub fn kinds(operation: &Operation) -> Vec<String> {
    let mut kinds = vec![kind(operation)];
    if let Some(Answer::Fates(fates)) = operation.answer() {
        let refusals = fates.iter().filter(|fate| !fate.is_done());
        kinds.extend(refusals.map(|fate| refused(&fate.result)));
        if let Call::Book(Write {
            what: What::Transfers(items),
            ..
        }) = &operation.call
        {
            let has = |is_so: fn(&Item) -> bool| {
                let mut parts = items.iter().zip(fates);
                parts.any(|(item, fate)| is_so(item) && fate.is_done())
            };
            let met = [
                has(|item| item.sweep).then_some(SWEPT),
                has(|item| item.spendable).then_some(SPENDABLE),
                has(|item| item.excess).then_some(EXCESS),
            ];
            kinds.extend(met.into_iter().flatten().map(str::to_owned));
        }
    }
    kinds.extend(market_kinds(operation));
    kinds
}

/// The kinds of successful operations that a run of the marketplace needs.
pub const MARKET_KINDS: [&str; 10] = [
    ADJUSTED,
    EXCESS,
    SPLIT,
    PARTS_REFUNDED,
    FORCED,
    WON,
    INHERITED,
    SKIPPED,
    REDATED,
    FINAL,
];
const ADJUSTED: &str = "adjustment";
const SPLIT: &str = "split";
const PARTS_REFUNDED: &str = "partial refund with parts";
const FORCED: &str = "forced posting";
const WON: &str = "forced reversal";
const INHERITED: &str = "inherited code of a part";
const SKIPPED: &str = "skipped empty source";
const REDATED: &str = "change of a date";
const FINAL: &str = "final report";

fn market_kinds(operation: &Operation) -> Vec<String> {
    let kinds = match (&operation.call, operation.answer()) {
        (_, Some(Answer::Receipt(Err(code)))) => return vec![refused(code)],
        (Call::Deal(Deal::Post(new)), Some(Answer::Receipt(Ok(postings)))) => {
            let is_partial = new
                .orders
                .iter()
                .any(|order| order.kind == Kind::Refund && order.amount.is_some());
            let inherits = new
                .orders
                .iter()
                .all(|order| order.kind == Kind::Refund && order.code.is_none());
            let has_sweep = new.orders.iter().any(|order| order.sweep.is_some());
            let payments = postings.iter().filter(|posting| posting.role.is_none());
            vec![
                postings
                    .iter()
                    .any(|posting| posting.reversal && posting.forced)
                    .then_some(WON),
                (inherits
                    && postings
                        .iter()
                        .skip(1)
                        .any(|part| part.role.is_some() && part.code != 0))
                .then_some(INHERITED),
                (has_sweep && payments.count() < new.orders.len()).then_some(SKIPPED),
                postings
                    .iter()
                    .any(|posting| posting.role == Some(Role::Split))
                    .then_some(SPLIT),
                postings
                    .iter()
                    .any(|posting| posting.forced)
                    .then_some(FORCED),
                (new.orders[0].kind == Kind::Adjust).then_some(ADJUSTED),
                new.orders[0].excess.then_some(EXCESS),
                (is_partial && postings.len() > 1).then_some(PARTS_REFUNDED),
            ]
        }
        (Call::Deal(Deal::Redate { .. }), Some(_)) => vec![Some(REDATED)],
        (_, Some(Answer::Figures(figures))) => {
            vec![(figures.final_at.is_some() && !figures.sums.is_empty()).then_some(FINAL)]
        }
        _ => Vec::new(),
    };
    kinds.into_iter().flatten().map(str::to_owned).collect()
}

/// The phases with their beginnings, in nanoseconds.
pub fn phases(history: &History) -> Vec<(u64, &str)> {
    let moments = history.moments.iter();
    moments
        .filter_map(|moment| match &moment.what {
            Happening::Phase(name) => Some((moment.time, name.as_str())),
            _ => None,
        })
        .collect()
}

/// The phase at a time; before the first, `start`.
pub fn phase_at<'a>(phases: &[(u64, &'a str)], time: u64) -> &'a str {
    let at = phases.partition_point(|(start, _)| *start <= time);
    at.checked_sub(1).map_or("start", |at| phases[at].1)
}

/// The leaders that were seen: time, node, term.
pub fn leaders(history: &History) -> Vec<(u64, u64, u64)> {
    let moments = history.moments.iter();
    moments
        .filter_map(|moment| match &moment.what {
            Happening::Leader { node, term } => Some((moment.time, *node, *term)),
            _ => None,
        })
        .collect()
}

/// Counts and measures.
pub fn measure(evidence: &Evidence) -> Statistics {
    let history = &evidence.history;
    let mut operations: BTreeMap<String, BTreeMap<&str, usize>> = BTreeMap::new();
    let mut times: BTreeMap<String, Vec<u64>> = BTreeMap::new();
    for operation in &history.operations {
        let kind = kind(operation);
        let outcomes = operations.entry(kind.clone()).or_default();
        *outcomes.entry(operation.outcome.name()).or_default() += 1;
        // An operation without an answer only shows how long its client waited.
        let time = operation.answer().and(operation.latency());
        times.entry(kind).or_default().extend(time);
    }
    let leaders = leaders(history);
    let (log, _) = merge(&evidence.logs);
    Statistics {
        seconds: history.end_time() as f64 / 1e9,
        operations,
        latency: (times.into_iter())
            .map(|(kind, times)| (kind, Quantiles::of(times)))
            .collect(),
        faults: faults(history),
        leader_changes: leaders
            .windows(2)
            .filter(|two| two[0].1 != two[1].1)
            .count(),
        retries: log.iter().filter(|entry| entry.dup).count(),
        snapshots: Snapshots::of(&evidence.output),
    }
}

fn faults(history: &History) -> BTreeMap<String, FaultStatistics> {
    let mut classes: BTreeMap<String, FaultStatistics> = BTreeMap::new();
    for moment in &history.moments {
        let Happening::Install(fault, step) = &moment.what else {
            continue;
        };
        let class = classes.entry(fault.clone()).or_default();
        if step.outcome == Done::Skipped {
            class.skipped += 1;
            class.reasons.extend(step.reason.clone());
        } else {
            class.installed += 1;
            class.on_leader += usize::from(step.on_leader);
        }
    }
    classes
}
