//! Leads from the first stage to the second: looks up the transfers that the steps of a request refer to.

use std::collections::{BTreeSet, HashMap};

use quorate_machine::BATCH_LEN_MAX;
use quorate_machine::id::split_name;
use quorate_machine::notes::Source;
use quorate_storage::state::SimpleHold;

use super::intent;
use super::resolved::{Requested, Resolved};
use super::selection::Selector;
use super::sent::{Action, Sent};
use crate::core::{ApiError, ClientRequest, Result, too_many};
use crate::ledger::fixed_data::{FixedData, Recorded};

/// The meaning of linked transfers in a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Chains {
    /// They are the postings of a transaction, so the node can add some.
    Transactions,
    /// They have ids and results of their own.
    OfTransfers,
}

/// Returns each of the `sent` transfers with its place and its metadata.
pub fn requested<'s>(
    sent: &'s [Sent<'s>],
    chains: Chains,
) -> impl ExactSizeIterator<Item = Requested<'s>> {
    let (mut metadata, mut continues) = ("", false);
    sent.iter().enumerate().map(move |(place, sent)| {
        if !continues {
            metadata = &sent.metadata;
        }
        continues = sent.linked && chains == Chains::Transactions;
        Requested {
            sent,
            place,
            metadata,
        }
    })
}

/// Returns the posting for a transfer or a hold, or else the step whose earlier transfer must be found.
#[inline]
pub fn resolve_alone(requested: Requested<'_>) -> Result<Resolved<'_>, Selector<'_>> {
    match &requested.sent.action {
        Action::New {
            debit,
            credit,
            step,
        } => Ok(requested.between([(&**debit).into(), (&**credit).into()], *step)),
        Action::Later { of, step } => Err(Selector {
            requested,
            of,
            step: *step,
        }),
    }
}

/// Returns the postings that `sent` stands for, without new fees and splits. `wrong` creates the error for a field of the transfer at
/// a place.
pub async fn resolve<'s>(
    fixed: FixedData<'_>,
    call: &ClientRequest,
    (sent, chains): (&'s [Sent<'s>], Chains),
    wrong: &impl Fn(usize, &str, String) -> ApiError,
) -> Result<Vec<Resolved<'s>>> {
    let steps = requested(sent, chains).filter(|it| matches!(it.sent.action, Action::Later { .. }));
    let steps = Vec::from_iter(steps.filter_map(|requested| resolve_alone(requested).err()));
    let (findings, transactions) = look_up(fixed, call, &steps).await?;
    let mut findings = findings.into_iter();
    let (mut all, mut parts) = (Vec::with_capacity(sent.len()), 0);
    for requested in requested(sent, chains) {
        let (start, place) = (all.len(), requested.place);
        let wrong = |field: &str, detail: String| wrong(place, field, detail);
        match resolve_alone(requested) {
            Ok(posting) => all.push(posting),
            Err(step) => match findings.next().expect("each step was looked up") {
                Finding::Hold(hold) => all.push(step.step_for_hold(call, hold)?),
                Finding::Transaction(which) => {
                    step.select(call, &transactions[which], wrong, &mut all)?;
                    intent::check(fixed, &all[start..], &wrong).await?;
                }
            },
        }
        if chains == Chains::OfTransfers {
            let is_chained = sent[place].linked || (place > 0 && sent[place - 1].linked);
            keep_single(&mut all[start..], is_chained, wrong)?;
        }
        // A short request can stand for millions of postings, so the limit is checked while they are made.
        parts += all[start..]
            .iter()
            .map(|posting| posting.parts.len())
            .sum::<usize>();
        if all.len() + parts > BATCH_LEN_MAX {
            let max = fixed.limits().batch_transfers_max;
            return Err(too_many(
                "or more postings, fees and splits",
                all.len() + parts,
                max,
                "batch_transfers_max",
            ));
        }
    }
    if steps.len() > 1 {
        mark_shared(&mut all);
    }
    Ok(all)
}

/// The transfer that a step refers to.
enum Finding {
    Hold(SimpleHold),
    /// The place of its postings among those of all transactions that were read.
    Transaction(usize),
}

/// Returns a finding for each of the `steps`, and the transactions that these name. All steps share two reads.
async fn look_up(
    fixed: FixedData<'_>,
    call: &ClientRequest,
    steps: &[Selector<'_>],
) -> Result<(Vec<Finding>, Vec<Vec<Recorded>>)> {
    let of_holds = steps.iter().filter(|step| step.may_name_simple_hold());
    let ids = Vec::from_iter(of_holds.map(|step| step.of.to_owned()));
    let mut holds = fixed.simple_holds(ids).await?.into_iter();
    // Many steps can name postings of one transaction, which is read only once.
    let (mut ids, mut known, mut findings) = (Vec::new(), HashMap::new(), Vec::new());
    for step in steps {
        let hold = step.may_name_simple_hold().then(|| holds.next().flatten());
        findings.push(match hold.flatten() {
            Some(hold) => Finding::Hold(hold),
            None => {
                let (id, _) = split_name(step.of);
                Finding::Transaction(*known.entry(id).or_insert_with(|| {
                    ids.push(id.to_owned());
                    ids.len() - 1
                }))
            }
        });
    }
    Ok((findings, fixed.transactions(call, ids).await?))
}

/// Checks that the `group` for one row of a batch of transfers is a single transfer, because that row has one id and one result.
fn keep_single(
    group: &mut [Resolved<'_>],
    is_chained: bool,
    wrong: impl Fn(&str, String) -> ApiError,
) -> Result<()> {
    if let (Action::Later { of, .. }, count @ 2..) = (&group[0].requested.sent.action, group.len())
    {
        let detail = format!(
            "{of} stands for {count} postings: name one of them, or use a batch of transactions"
        );
        return Err(wrong("of", detail));
    }
    // The state machine would take a chain with terms for a transaction. An inherited name can be dropped, but these cannot.
    let Some(terms) = group[0].terms.take_if(|_| is_chained) else {
        return Ok(());
    };
    let (field, what) = match terms.label {
        label if label.is_forced => ("force", "be forced"),
        label if label.is_reversal => ("reversal", "be a reversal"),
        label if label.source.uses_credit() => ("amount", "take what is spendable"),
        label if label.source != Source::Available => ("amount", "take what is owed"),
        _ => return Ok(()),
    };
    Err(wrong(
        field,
        format!("a linked transfer cannot {what}: use a transaction"),
    ))
}

/// Marks each step that follows another step for the same transfer in its chain, so that a refusal can mention this.
fn mark_shared(postings: &mut [Resolved<'_>]) {
    let chains =
        postings.chunk_by_mut(|one, next| one.requested.sent.linked || next.is_added_to(one));
    for chain in chains.filter(|chain| chain.len() > 1) {
        let mut seen = BTreeSet::new();
        for posting in chain {
            if let Some(earlier) = &mut posting.earlier {
                earlier.is_shared = !seen.insert(posting.step.of());
            }
        }
    }
}
