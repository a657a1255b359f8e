//! Up to 0.1.7, a refund need not say what it means for a dispute. The request that says so must be a repetition of such a refund,
//! if it says what the refund has meant.

use quorate_machine::Step;
use quorate_machine::notes::{Label, Statement};
use quorate_machine::old_data::disputes::denies_dispute;
use quorate_machine::postings::Tie;
use quorate_storage::state::ReadFault;

use crate::core::{Cost, Result};
use crate::ledger::draft::Draft;
use crate::ledger::facts::{Facts, History};

/// Returns whether the transaction of the posting `id` is recorded.
pub async fn is_recorded(facts: Facts<'_>, id: &str) -> Result<bool> {
    let transaction = id.split('/').next().unwrap_or(id).to_owned();
    let read = move |history: &History<'_>| Ok(history.transfer(&transaction)?.is_some());
    facts.read(Cost::Short, read).await
}

/// Takes the statements from the steps in `drafts` that are recorded without them.
pub async fn restore(facts: Facts<'_>, drafts: &mut [Draft<'_>]) -> Result<()> {
    let has_statement = |draft: &Draft<'_>| draft.statement().is_some();
    let chains = drafts.split_inclusive_mut(|draft| !draft.linked);
    let chains = Vec::from_iter(chains.filter(|chain| chain.iter().any(has_statement)));
    if chains.is_empty() {
        return Ok(());
    }
    let ids_of =
        |chain: &[Draft<'_>]| Vec::from_iter(chain.iter().map(|draft| draft.id.to_string()));
    let ids = Vec::from_iter(chains.iter().map(|chain| ids_of(chain)));
    let cost = Cost::of_objects(ids.iter().map(Vec::len).sum()).max(Cost::Short);
    let read = facts.read(cost, move |history| {
        ids.iter().map(|ids| labels(history, ids)).collect()
    });
    let recorded: Vec<Vec<Option<Label>>> = read.await?;
    for (chain, labels) in chains.into_iter().zip(recorded) {
        let mut start = 0;
        for group in chain.chunk_by_mut(|_, next| next.tie() != Tie::First) {
            restore_group(group, &labels[start..]);
            start += group.len();
        }
    }
    Ok(())
}

/// Returns for each requested posting the label with which it is recorded. `ids` are those that the postings get if none is skipped.
fn labels(history: &History<'_>, ids: &[String]) -> Result<Vec<Option<Label>>, ReadFault> {
    let mut labels = vec![None; ids.len()];
    let first = history.transfer(&ids[0])?;
    let Some(request) = first.and_then(|first| first.note.request) else {
        return Ok(labels);
    };
    let places = (0..ids.len()).filter(|place| request.skipped.binary_search(place).is_err());
    for (place, id) in places.zip(ids) {
        labels[place] = history.transfer(id)?.map(|row| row.note.label);
    }
    Ok(labels)
}

/// The steps of a `group` come from one posting of the request, so one record shows what all of them have said.
fn restore_group(group: &mut [Draft<'_>], labels: &[Option<Label>]) {
    let stating = || {
        let pairs = group.iter().zip(labels);
        pairs.filter(|(draft, _)| draft.statement().is_some())
    };
    let Some(recorded) = stating().find_map(|(_, label)| label.as_ref()) else {
        return;
    };
    if recorded.statement.is_some() || !stating().all(|(draft, _)| was_implied(draft)) {
        return;
    }
    // A win implies force, but a reversal without force has won a dispute too.
    let drops_force = group[0].statement() == Some(Statement::Win) && !recorded.is_forced;
    for terms in group.iter_mut().filter_map(|draft| draft.terms.as_mut()) {
        terms.label.statement = None;
        terms.label.is_forced &= !drops_force;
    }
}

/// Returns whether `draft` means the same without its statement.
fn was_implied(draft: &Draft<'_>) -> bool {
    let (Some(terms), Some(earlier)) = (&draft.terms, &draft.referred) else {
        return false;
    };
    let is_of_payment = terms.label.role.is_none() && !matches!(earlier.step, Step::Refund { .. });
    let implied = if denies_dispute(&draft.id, &Label::default()) {
        Statement::NoChargeback
    } else if draft.is_reversal() && earlier.is_chargeback {
        Statement::Win
    } else if !draft.is_reversal() && is_of_payment {
        Statement::Chargeback
    } else {
        Statement::NoChargeback
    };
    draft.statement() == Some(implied)
}
