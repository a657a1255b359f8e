//! Turns the transfers of a request into those of its command. Every endpoint that posts takes these steps.

use std::time::Instant;

use quorate_machine::BATCH_LEN_MAX;

use crate::app::Shared;
use crate::core::{ApiError, ClientRequest, Place, Result, too_many};
use crate::ledger::draft::codes::keep_older_codes;
use crate::ledger::draft::repayments::stop_lone_fees;
use crate::ledger::draft::{Draft, as_version4, mark_shared, renumber, resolve_amounts};
use crate::ledger::references::{read_earlier, read_simple_holds};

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
        let all = find_earlier(
            app,
            call,
            chains,
            &pointer,
            std::mem::take(drafts),
            deadline,
        )
        .await?;
        let mut all = resolve_amounts(app, call, &pointer, all, deadline).await?;
        stop_lone_fees(app, &mut all).await?;
        renumber(&mut all)?;
        mark_shared(&mut all);
        *drafts = as_version4(app, all, deadline).await?;
        keep_older_codes(app, drafts).await
    })
    .await
}

/// Replaces each step in `drafts` by the steps for the postings that it refers to.
async fn find_earlier<'a>(
    app: &Shared,
    call: &ClientRequest,
    chains: Chains,
    pointer: &impl Fn(usize) -> String,
    drafts: Vec<Draft<'a>>,
    deadline: Instant,
) -> Result<Vec<Draft<'a>>> {
    let holds = read_simple_holds(app, &drafts).await?;
    let others = drafts.iter().zip(&holds).filter(|(_, hold)| hold.is_none());
    let others = Vec::from_iter(others.map(|(draft, _)| draft));
    let earlier = read_earlier(app, &others, deadline).await?;
    let mut found = earlier.of_steps();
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
            draft.expand(
                call,
                found.next().unwrap_or_default(),
                || pointer(place),
                &mut all,
            )?;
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
            // The state machine would take a chain with terms for a transaction.
            if is_chained {
                all[start].set_terms(Default::default());
            }
        }
        if all.len() + parts > BATCH_LEN_MAX {
            return Err(too_many(
                "or more postings, fees and splits",
                all.len() + parts,
                app.limits.batch_transfers_max,
                "batch_transfers_max",
            ));
        }
    }
    Ok(all)
}
