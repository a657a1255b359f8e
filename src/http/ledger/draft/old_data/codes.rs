//! A step without a code has the code of its earlier transfer. Up to cluster version 5 it has the code 0, and so has the
//! repetition of such a step for ever.

use quorate_machine::id::is_posting;
use quorate_machine::{Step, since};
use quorate_storage::state::ReadFault;

use crate::core::{Cost, Result};
use crate::ledger::draft::{Draft, DraftCode};
use crate::ledger::facts::{Facts, History};

fn inherits(draft: &Draft<'_>) -> bool {
    matches!(draft.code, DraftCode::Inherited(_))
}

/// Takes the inherited codes from the transactions in `drafts` that are recorded without them.
pub async fn restore(facts: Facts<'_>, drafts: &mut [Draft<'_>]) -> Result<()> {
    if !drafts.iter().any(inherits) {
        return Ok(());
    }
    let transactions = drafts.chunk_by_mut(|_, next| is_posting(&next.id));
    let transactions =
        Vec::from_iter(transactions.filter(|postings| postings.iter().any(inherits)));
    let heirs = Vec::from_iter(
        transactions
            .iter()
            .filter_map(|postings| Heir::first_in(postings)),
    );
    let read = facts.read(Cost::of_objects(heirs.len()), move |history| {
        heirs.iter().map(|heir| heir.is_older(history)).collect()
    });
    let are_older: Vec<bool> = read.await?;
    for (postings, is_older) in transactions.into_iter().zip(are_older) {
        for draft in postings
            .iter_mut()
            .filter(|draft| is_older && inherits(draft))
        {
            draft.code = DraftCode::Absent;
        }
    }
    Ok(())
}

/// A posting that inherits a code.
struct Heir {
    transaction: String,
    id: String,
    step: Step,
}

impl Heir {
    fn first_in(postings: &[Draft<'_>]) -> Option<Heir> {
        let heir = postings.iter().find(|draft| inherits(draft))?;
        Some(Heir {
            transaction: postings[0].id.to_string(),
            id: heir.id.to_string(),
            step: heir.step,
        })
    }

    /// Returns whether its transaction is recorded without inherited codes.
    fn is_older(&self, history: &History<'_>) -> Result<bool, ReadFault> {
        let Some(first) = history.transfer(&self.transaction)? else {
            return Ok(false);
        };
        if history
            .start_of_version(since::INHERITED_CODES)?
            .is_none_or(|start| first.position.index < start)
        {
            return Ok(true);
        }
        // A leader may have prepared the request before the end of an upgrade, and applied it afterwards.
        let own = history.transfer(&self.id)?;
        Ok(own.is_some_and(|own| own.code == 0 && own.step == self.step))
    }
}
