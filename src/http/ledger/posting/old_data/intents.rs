//! Up to 0.1.7, a refund need not say what it means for a dispute. The request that says so must be a repetition of such a refund,
//! if it says what the refund has meant.

use quorate_machine::Step;
use quorate_machine::notes::{Intent, Label};
use quorate_machine::old_data::disputes::denies_dispute;
use quorate_machine::postings::Tie;
use quorate_storage::state::ReadFault;

use crate::core::{Cost, Result};
use crate::ledger::fixed_data::{FixedData, Recordings};
use crate::ledger::posting::prepared::Prepared;

/// Takes the intents from the steps in `postings` that are recorded without them.
pub async fn restore(fixed: FixedData<'_>, postings: &mut [Prepared<'_>]) -> Result<()> {
    let has_intent = |posting: &Prepared<'_>| posting.resolved.intent().is_some();
    let chains = postings.split_inclusive_mut(|posting| !posting.linked);
    let chains = Vec::from_iter(chains.filter(|chain| chain.iter().any(has_intent)));
    if chains.is_empty() {
        return Ok(());
    }
    let ids_of =
        |chain: &[Prepared<'_>]| Vec::from_iter(chain.iter().map(|posting| posting.id.to_string()));
    let ids = Vec::from_iter(chains.iter().map(|chain| ids_of(chain)));
    let cost = Cost::of_objects(ids.iter().map(Vec::len).sum()).max(Cost::Short);
    let read = fixed.read(cost, move |recordings| {
        ids.iter().map(|ids| labels(recordings, ids)).collect()
    });
    let recorded: Vec<Vec<Option<Label>>> = read.await?;
    for (chain, labels) in chains.into_iter().zip(recorded) {
        let mut start = 0;
        for group in chain.chunk_by_mut(|_, next| next.resolved.tie() != Tie::First) {
            restore_group(group, &labels[start..]);
            start += group.len();
        }
    }
    Ok(())
}

/// Returns for each requested posting the label with which it is recorded. `ids` are those that the postings get if none is skipped.
fn labels(recordings: &Recordings<'_>, ids: &[String]) -> Result<Vec<Option<Label>>, ReadFault> {
    let mut labels = vec![None; ids.len()];
    let first = recordings.transfer(&ids[0])?;
    let Some(request) = first.and_then(|first| first.note.request) else {
        return Ok(labels);
    };
    let places = (0..ids.len()).filter(|place| request.skipped.binary_search(place).is_err());
    for (place, id) in places.zip(ids) {
        labels[place] = recordings.transfer(id)?.map(|row| row.note.label);
    }
    Ok(labels)
}

/// The steps of a `group` come from one posting of the request, so one record shows what all of them have said.
fn restore_group(group: &mut [Prepared<'_>], labels: &[Option<Label>]) {
    let stating = || {
        let pairs = group.iter().zip(labels);
        pairs.filter(|(posting, _)| posting.resolved.intent().is_some())
    };
    let Some(recorded) = stating().find_map(|(_, label)| label.as_ref()) else {
        return;
    };
    if recorded.intent.is_some() || !stating().all(|(posting, _)| was_implied(posting)) {
        return;
    }
    // A win implies force, but a reversal without force has won a dispute too.
    let drops_force = group[0].resolved.intent() == Some(Intent::Win) && !recorded.is_forced;
    for terms in group
        .iter_mut()
        .filter_map(|posting| posting.resolved.terms.as_mut())
    {
        terms.label.intent = None;
        terms.label.is_forced &= !drops_force;
    }
}

/// Returns whether `posting` means the same without its intent.
fn was_implied(posting: &Prepared<'_>) -> bool {
    let (Some(terms), Some(earlier)) = (&posting.resolved.terms, &posting.resolved.earlier) else {
        return false;
    };
    let is_of_payment = terms.label.role.is_none() && !matches!(earlier.step, Step::Refund { .. });
    let implied = if denies_dispute(&posting.id, &Label::default()) {
        Intent::NoChargeback
    } else if posting.resolved.is_reversal() && earlier.is_chargeback {
        Intent::Win
    } else if !posting.resolved.is_reversal() && is_of_payment {
        Intent::Chargeback
    } else {
        Intent::NoChargeback
    };
    posting.resolved.intent() == Some(implied)
}
