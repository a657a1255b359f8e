//! A step without a code has the code of its earlier transfer. Up to cluster version 5 it has the code 0, and so has the
//! repetition of such a step for ever.

use quorate_machine::id::is_posting;
use quorate_machine::{Step, since};
use quorate_storage::state::ReadFault;

use crate::core::{Cost, Result};
use crate::ledger::fixed_data::{FixedData, Recordings};
use crate::ledger::posting::prepared::Prepared;

fn inherits(posting: &Prepared<'_>) -> bool {
    let resolved = &posting.resolved;
    resolved.earlier.is_some() && resolved.requested.sent.code.is_none() && resolved.code != 0
}

/// Takes the inherited codes from the transactions in `postings` that are recorded without them.
pub async fn restore(fixed: FixedData<'_>, postings: &mut [Prepared<'_>]) -> Result<()> {
    if !postings.iter().any(inherits) {
        return Ok(());
    }
    let transactions = postings.chunk_by_mut(|_, next| is_posting(&next.id));
    let transactions = Vec::from_iter(transactions.filter(|chain| chain.iter().any(inherits)));
    let heirs = Vec::from_iter(
        transactions
            .iter()
            .filter_map(|chain| Heir::first_in(chain)),
    );
    let read = fixed.read(Cost::of_objects(heirs.len()), move |recordings| {
        heirs.iter().map(|heir| heir.is_older(recordings)).collect()
    });
    let are_older: Vec<bool> = read.await?;
    for (chain, is_older) in transactions.into_iter().zip(are_older) {
        for posting in chain
            .iter_mut()
            .filter(|posting| is_older && inherits(posting))
        {
            posting.resolved.code = 0;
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
    fn first_in(chain: &[Prepared<'_>]) -> Option<Heir> {
        let heir = chain.iter().find(|posting| inherits(posting))?;
        Some(Heir {
            transaction: chain[0].id.to_string(),
            id: heir.id.to_string(),
            step: heir.resolved.step,
        })
    }

    /// Returns whether its transaction is recorded without inherited codes.
    fn is_older(&self, recordings: &Recordings<'_>) -> Result<bool, ReadFault> {
        let Some(first) = recordings.transfer(&self.transaction)? else {
            return Ok(false);
        };
        if recordings
            .start_of_version(since::INHERITED_CODES)?
            .is_none_or(|start| first.position.index < start)
        {
            return Ok(true);
        }
        // A leader may have prepared the request before the end of an upgrade, and applied it afterwards.
        let own = recordings.transfer(&self.id)?;
        Ok(own.is_some_and(|own| own.code == 0 && own.step == self.step))
    }
}
