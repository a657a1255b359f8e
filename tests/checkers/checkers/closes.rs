//! Closed figures, from the answers alone. [`super::log_oracle`] checks that they are right.

use std::collections::BTreeMap;

use crate::history::{Answer, Call, Level};
use crate::market::Deal;
use crate::run::Evidence;

use super::{Checker, Fact, Limits, Verdict};

/// Closed figures never change.
pub(crate) const CHECKER: Checker = Checker {
    name: "closes",
    says: "the figures of closed days never change",
    check,
};

fn check(evidence: &Evidence, _: &Limits) -> Verdict {
    let operations = &evidence.history.operations;
    let closes = Vec::from_iter(operations.iter().filter_map(|close| match &close.call {
        Call::Deal(Deal::Close(date)) => Some((close, date)),
        _ => None,
    }));
    let (mut firsts, mut facts, mut checked) = (BTreeMap::new(), Vec::new(), 0);
    for read in operations {
        let (Call::Report(report), Some(Answer::Figures(figures))) = (&read.call, read.answer())
        else {
            continue;
        };
        let follows_close = read.level.is_some_and(Level::is_linearizable)
            && closes
                .iter()
                .any(|(close, date)| close.precedes(read) && report.is_before(date));
        if follows_close || figures.final_at.is_some() {
            checked += 1;
            let (first, sums) = *firsts.entry(report).or_insert((read, &figures.sums));
            if *sums != figures.sums {
                let what = format!(
                    "{} has changed to {:?} from {sums:?} in {}",
                    read.told(),
                    figures.sums,
                    first.told()
                );
                facts.push(Fact::new(what).about([read, first]));
            }
        }
    }
    Verdict::of(checked, facts)
}
