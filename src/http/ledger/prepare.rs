//! Turns the transfers of a request into those of its command. Every endpoint that posts takes these steps. They get no
//! other knowledge of the state than its [`Facts`], except to refuse a token.

use std::collections::HashMap;
use std::time::Instant;

use quorate_machine::BATCH_LEN_MAX;
use quorate_machine::id::split_name;
use quorate_storage::state::SimpleHold;

use crate::app::Shared;
use crate::core::{ApiError, ClientRequest, Place, Result, too_many};
use crate::ledger::draft::amounts::resolve_amounts;
use crate::ledger::draft::groups::renumber;
use crate::ledger::draft::permission::check_unresolved;
use crate::ledger::draft::printed::follow_origins;
use crate::ledger::draft::{Draft, intent, mark_shared, old_data, payouts};
use crate::ledger::facts::Facts;

/// The meaning of linked transfers in a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Chains {
    /// They are the postings of a transaction, so the node can add some.
    Transactions,
    /// They have ids and results of their own.
    OfTransfers,
}

/// Completes `drafts`. `pointer` returns the JSON pointer to the draft at a place of the list.
pub async fn prepare(
    app: &Shared,
    call: &ClientRequest,
    chains: Chains,
    pointer: impl Fn(usize) -> String,
    drafts: &mut Vec<Draft<'_>>,
    deadline: Instant,
) -> Result<()> {
    if drafts.iter().all(Draft::is_plain) {
        return Ok(());
    }
    // The box keeps the futures of plain transfers small.
    Box::pin(async {
        if let Some((place, why)) = follow_origins(app, call, drafts, deadline)
            .await?
            .into_iter()
            .next()
        {
            let field = Place::Pointer(format!("{}/ledger", pointer(place)));
            return Err(ApiError::invalid(field, why));
        }
        let (facts, sent) = (Facts::new(app, deadline), std::mem::take(drafts));
        let mut all = find_earlier(facts, call, chains, &pointer, sent).await?;
        payouts::mark(app, &call.caller, &mut all).await?;
        check_unresolved(&call.caller, &all)?;
        *drafts = resolve_amounts(facts, call, &pointer, all).await?;
        renumber(drafts)?;
        mark_shared(drafts);
        old_data::adapt(app, &call.caller, drafts, deadline).await
    })
    .await
}

/// Returns for each of `drafts` the hold that it captures or voids, if that is a [`SimpleHold`].
async fn simple_holds(facts: Facts<'_>, drafts: &[Draft<'_>]) -> Result<Vec<Option<SimpleHold>>> {
    let ids = Vec::from_iter(drafts.iter().filter_map(Draft::hold_id).map(str::to_owned));
    let mut holds = facts.simple_holds(ids).await?.into_iter();
    let of_draft = |draft: &Draft<'_>| draft.hold_id().and_then(|_| holds.next().flatten());
    Ok(drafts.iter().map(of_draft).collect())
}

/// Returns the ids that the steps without one of these `holds` refer to, and for each such step the place of its id. Many steps can
/// name postings of one transaction, so each id is there once.
fn other_references(
    drafts: &[Draft<'_>],
    holds: &[Option<SimpleHold>],
) -> (Vec<String>, Vec<usize>) {
    let (mut ids, mut known, mut places) = (Vec::new(), HashMap::new(), Vec::new());
    let others = drafts.iter().zip(holds).filter(|(_, hold)| hold.is_none());
    for (id, _) in others.filter_map(|(draft, _)| draft.of.as_deref().map(split_name)) {
        places.push(*known.entry(id).or_insert_with(|| {
            ids.push(id.to_owned());
            ids.len() - 1
        }));
    }
    (ids, places)
}

/// Replaces each step in `drafts` by the steps for the postings that it refers to.
async fn find_earlier<'a>(
    facts: Facts<'_>,
    call: &ClientRequest,
    chains: Chains,
    pointer: &impl Fn(usize) -> String,
    drafts: Vec<Draft<'a>>,
) -> Result<Vec<Draft<'a>>> {
    let holds = simple_holds(facts, &drafts).await?;
    let (ids, places) = other_references(&drafts, &holds);
    let earlier = facts.transactions(ids).await?;
    let mut places = places.into_iter();
    let mut all: Vec<Draft<'a>> = Vec::with_capacity(drafts.len());
    let mut parts = 0;
    for (place, (mut draft, hold)) in drafts.into_iter().zip(holds).enumerate() {
        let wrong = |field: &str, detail: String| {
            ApiError::invalid(
                Place::Pointer(format!("{}/{field}", pointer(place))),
                detail,
            )
        };
        let (start, of) = (all.len(), draft.of.clone());
        let is_chained = draft.linked || all.last().is_some_and(|last| last.linked);
        if let Some(hold) = hold {
            draft.refer_to_hold(call, hold)?;
            all.push(draft);
        } else if of.is_some() {
            let found = places.next().map_or(&[][..], |place| &earlier[place]);
            draft.expand(call, found, || pointer(place), &mut all)?;
            intent::check(facts, &all[start..], &wrong).await?;
        } else {
            all.push(draft);
        }
        parts += all[start..].iter().map(Draft::part_count).sum::<usize>();
        if chains == Chains::OfTransfers {
            if let (Some(of), count @ 2..) = (of, all.len() - start) {
                return Err(wrong(
                    "of",
                    format!(
                        "{of} stands for {count} postings: name one of them, or use a batch of transactions"
                    ),
                ));
            }
            if is_chained && all[start].is_forced() {
                return Err(wrong(
                    "force",
                    "a linked transfer cannot be forced: use a transaction".to_owned(),
                ));
            }
            if is_chained && all[start].is_reversal() {
                return Err(wrong(
                    "reversal",
                    "a linked transfer cannot be a reversal: use a transaction".to_owned(),
                ));
            }
            if is_chained && all[start].takes_owed() {
                return Err(wrong(
                    "amount",
                    "a linked transfer cannot take what is owed: use a transaction".to_owned(),
                ));
            }
            // The state machine would take a chain with terms for a transaction.
            if is_chained {
                all[start].set_terms(Default::default());
            }
        }
        if all.len() + parts > BATCH_LEN_MAX {
            return Err(too_many(
                "or more postings, fees and splits",
                all.len() + parts,
                facts.limits().batch_transfers_max,
                "batch_transfers_max",
            ));
        }
    }
    Ok(all)
}
