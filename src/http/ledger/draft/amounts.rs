//! Converts decimal amounts to minor units, and turns fees and splits into postings. The log
//! therefore contains no decimals, and a repeated request may use another form of the same amount.

use quorate_machine::decimal;
use quorate_machine::notes::{Label, Role};
use quorate_machine::postings::{PostingTerms, Tie, divide};

use super::{Draft, DraftCode};
use crate::access::{Access, Scope};
use crate::core::{ApiError, ClientRequest, Place, Result};
use crate::ledger::facts::Facts;
use crate::ledger::parts::{Part, field_of};

/// Completes the amounts of `drafts`, whose accounts must be known. `pointer` returns the JSON
/// pointer to a posting by its place in the request.
pub async fn resolve_amounts<'a>(
    facts: Facts<'_>,
    call: &ClientRequest,
    pointer: &impl Fn(usize) -> String,
    drafts: Vec<Draft<'a>>,
) -> Result<Vec<Draft<'a>>> {
    let unresolved = drafts.iter().filter(|draft| draft.unresolved.is_some());
    let accounts = Vec::from_iter(unresolved.map(|draft| [&*draft.debit, &*draft.credit]));
    if accounts.is_empty() {
        return Ok(drafts);
    }
    let mut scales = facts.scales(call, accounts).await?.into_iter();
    let (mut resolved, mut requested) = (Vec::with_capacity(drafts.len()), 0);
    for mut draft in drafts {
        requested += usize::from(!draft.is_added);
        let Some(unresolved) = draft.unresolved.take() else {
            resolved.push(draft);
            continue;
        };
        let wrong = |field: &str, detail: String| {
            ApiError::invalid(
                Place::Pointer(format!("{}/{field}", pointer(requested - 1))),
                detail,
            )
        };
        let scale = scales.next().expect("one for each unresolved draft");
        let field = if draft.step.is_sweep() {
            "max_amount"
        } else if draft.is_added && draft.of.is_none() {
            "bank_fee"
        } else {
            "amount"
        };
        draft.amount = unresolved
            .amount
            .minor(field, scale)
            .map_err(|why| wrong(field, why))?;
        let mut parts = Vec::new();
        for part in &unresolved.parts {
            call.check_access(Scope::Ledger, Access::Write, &part.account)?;
            let fixed = part
                .amount
                .minor("amount", scale)
                .map_err(|why| wrong(field_of(part.role), why))?;
            parts.push(draft.part(part, fixed));
        }
        // Only the state machine knows the amount of a capture of all that is left.
        if let Some(last) = unresolved.parts.last()
            && (draft.amount > 0 || draft.of.is_none())
            && divide(
                draft.amount,
                parts
                    .iter()
                    .zip(&unresolved.parts)
                    .map(|(posting, part)| (posting.amount, part.share)),
                facts.cluster_version(),
            )
            .is_none()
        {
            let what = if last.role == Role::Fee {
                "the fee is"
            } else {
                "the fee and the splits are"
            };
            let paid = decimal::format(draft.amount, scale);
            return Err(wrong(
                field_of(last.role),
                format!("{what} more than the payment of {paid}"),
            ));
        }
        if let Some(last) = parts.last_mut() {
            last.linked = std::mem::replace(&mut draft.linked, true);
        }
        resolved.push(draft);
        resolved.append(&mut parts);
    }
    Ok(resolved)
}

impl<'a> Draft<'a> {
    /// Returns the posting with which the payee pays the `fee` for this chargeback. It is no part, so that a win does not return it.
    pub(super) fn bank_fee(&self, fee: Part<'a>) -> Draft<'a> {
        let label = Label {
            name: fee.name,
            role: Some(fee.role),
            is_forced: true,
            ..Label::default()
        };
        let mut posting = Draft {
            debit: self.debit.clone(),
            credit: fee.account,
            code: DraftCode::Named(fee.code),
            is_added: true,
            needs_terms: true,
            ..Draft::default()
        };
        posting.set_amount(fee.amount, Vec::new());
        posting.set_terms(PostingTerms {
            label,
            ..PostingTerms::default()
        });
        posting
    }

    /// Returns the posting for a part of this payment.
    fn part(&self, part: &Part<'a>, fixed: u128) -> Draft<'a> {
        let name = part.name.as_ref().map(|own| match self.name() {
            Some(payment) => format!("{payment}.{own}"),
            None => own.clone(),
        });
        let label = Label {
            name,
            role: Some(part.role),
            is_forced: self.is_forced(),
            ..Label::default()
        };
        Draft {
            debit: self.credit.clone(),
            credit: part.account.clone(),
            amount: fixed,
            code: DraftCode::Named(part.code),
            linked: true,
            is_added: true,
            terms: Some(Box::new(PostingTerms {
                label,
                tie: Tie::Part,
                share: part.share,
            })),
            ..Draft::default()
        }
    }
}
