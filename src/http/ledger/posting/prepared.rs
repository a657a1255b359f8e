//! The third stage: the postings of the command, with their ids and with amounts in minor units. The log therefore contains no decimals,
//! and a repeated request may use another form of the same amount.

use std::borrow::Cow;

use quorate_machine::id::{self, POSTINGS_MAX};
use quorate_machine::notes::{Label, Role};
use quorate_machine::postings::{Posting, PostingTerms, Tie, divide};
use quorate_machine::{Adjustment, Command, NewTransfer, Step, decimal};

use super::parts::{Part, field_of};
use super::resolved::Resolved;
use super::selection::too_many_postings;
use super::sent::Action;
use crate::access::{Access, Scope};
use crate::core::{ApiError, ClientRequest, Result};
use crate::input::amount::SentAmount;
use crate::ledger::fixed_data::FixedData;

/// A posting of a command. It keeps the second stage, from which the response explains its result.
#[derive(Clone, Debug)]
pub struct Prepared<'s> {
    /// The id that it gets if the state machine skips no posting.
    pub id: Cow<'s, str>,
    pub linked: bool,
    /// The meaning is that of [`NewTransfer::amount`].
    pub amount: u128,
    pub resolved: Resolved<'s>,
}

impl<'s> Prepared<'s> {
    /// Returns the posting with this `amount`, and with the id and the link that were sent.
    #[inline]
    pub(super) fn new(resolved: Resolved<'s>, amount: u128) -> Prepared<'s> {
        let sent = resolved.requested.sent;
        Prepared {
            id: Cow::from(&*sent.id),
            linked: sent.linked,
            amount,
            resolved,
        }
    }

    fn transfer(&self) -> NewTransfer<'_> {
        let [debit, credit] = self.resolved.accounts();
        NewTransfer {
            id: &self.id,
            debit,
            credit,
            amount: self.amount,
            code: self.resolved.code,
            linked: self.linked,
            metadata: self.resolved.requested.metadata,
            step: self.resolved.step,
        }
    }
}

/// Returns the command for `postings`.
pub fn command<'p>(postings: &'p [Prepared<'_>]) -> Command<'p> {
    if postings.iter().all(|it| it.resolved.terms.is_none()) {
        return Command::Transfers(postings.iter().map(Prepared::transfer).collect());
    }
    let postings = postings.iter().map(|posting| Posting {
        transfer: posting.transfer(),
        terms: posting
            .resolved
            .terms
            .as_deref()
            .cloned()
            .unwrap_or_default(),
    });
    Command::Postings(postings.collect())
}

/// Converts the amounts of `all` postings to minor units, and adds their fees and splits. `wrong` creates the error for a field of the
/// transfer at a place of the request.
pub(super) async fn complete<'s>(
    fixed: FixedData<'_>,
    call: &ClientRequest,
    all: Vec<Resolved<'s>>,
    wrong: &impl Fn(usize, &str, String) -> ApiError,
) -> Result<Vec<Prepared<'s>>> {
    let unscaled = all.iter().filter(|posting| posting.needs_scale());
    let accounts = Vec::from_iter(unscaled.map(|posting| [&*posting.debit, &*posting.credit]));
    let mut scales = fixed.scales(call, accounts).await?.into_iter();
    let mut postings = Vec::with_capacity(all.len());
    for resolved in all {
        if let (SentAmount::Minor(amount), []) = (resolved.amount, resolved.parts) {
            postings.push(Prepared::new(resolved, *amount));
            continue;
        }
        let (scale, place) = (
            scales.next().expect("each has a scale"),
            resolved.requested.place,
        );
        let wrong = |field: &str, detail: String| wrong(place, field, detail);
        let field = match (&resolved.requested.sent.action, &resolved.earlier) {
            _ if resolved.step.is_sweep() => "max_amount",
            (Action::Later { .. }, None) => "bank_fee",
            _ if matches!(resolved.step, Step::Adjust { how, .. } if how != Adjustment::To) => {
                "change"
            }
            _ => "amount",
        };
        let amount = resolved.amount.minor(field, scale);
        let payment = Prepared::new(resolved, amount.map_err(|why| wrong(field, why))?);
        let parts = parts_of(&payment, call, (scale, fixed.cluster_version()), wrong)?;
        postings.push(payment);
        postings.extend(parts);
    }
    link_added(&mut postings)?;
    Ok(postings)
}

/// Returns the postings for the fee and the splits of `payment`. They have only their fixed amounts: the state machine adds the shares.
fn parts_of<'s>(
    payment: &Prepared<'s>,
    call: &ClientRequest,
    (scale, cluster_version): (u8, u8),
    wrong: impl Fn(&str, String) -> ApiError,
) -> Result<Vec<Prepared<'s>>> {
    let Resolved { parts, earlier, .. } = &payment.resolved;
    let mut postings = Vec::with_capacity(parts.len());
    for part in *parts {
        call.check_access(Scope::Ledger, Access::Write, &part.account)?;
        let fixed = part.amount.minor("amount", scale);
        let fixed = fixed.map_err(|why| wrong(field_of(part.role), why))?;
        postings.push(Prepared::new(part_of(&payment.resolved, part), fixed));
    }
    // Only the state machine knows the amount of a capture of all that is left.
    let is_known = payment.amount > 0 || earlier.is_none();
    let prices = postings
        .iter()
        .zip(*parts)
        .map(|(posting, part)| (posting.amount, part.share));
    if let Some(last) = parts.last()
        && is_known
        && divide(payment.amount, prices, cluster_version).is_none()
    {
        let what = match last.role {
            Role::Fee => "the fee is",
            Role::Split => "the fee and the splits are",
        };
        let paid = decimal::format(payment.amount, scale);
        return Err(wrong(
            field_of(last.role),
            format!("{what} more than the payment of {paid}"),
        ));
    }
    Ok(postings)
}

/// Returns the posting with which the payee passes on a `part` of `payment`.
fn part_of<'s>(payment: &Resolved<'s>, part: &'s Part<'s>) -> Resolved<'s> {
    let of_payment = payment.label().and_then(|label| label.name.as_ref());
    let name = part.name.as_ref().map(|own| match of_payment {
        Some(payment) => format!("{payment}.{own}"),
        None => own.clone(),
    });
    let label = Label {
        name,
        role: Some(part.role),
        is_forced: payment.is_forced(),
        ..Label::default()
    };
    Resolved {
        requested: payment.requested,
        debit: payment.credit.clone(),
        credit: Cow::from(&*part.account),
        step: Step::Transfer,
        code: part.code,
        amount: &part.amount,
        parts: &[],
        terms: Some(Box::new(PostingTerms {
            label,
            tie: Tie::Part,
            share: part.share,
        })),
        earlier: None,
    }
}

/// Links the postings that the node has added, and gives new ids to their transactions.
fn link_added(postings: &mut [Prepared<'_>]) -> Result<()> {
    let chains =
        postings.chunk_by_mut(|one, next| one.linked || next.resolved.is_added_to(&one.resolved));
    for chain in chains.filter(|chain| added(chain).next().is_some()) {
        if chain.len() > POSTINGS_MAX {
            return Err(too_many_postings(&chain[0].id));
        }
        renumber(chain, chain[0].id.clone(), chain[chain.len() - 1].linked);
    }
    Ok(())
}

/// Returns those of `postings` that the node has added.
pub fn added<'p, 's>(postings: &'p [Prepared<'s>]) -> impl Iterator<Item = &'p Prepared<'s>> {
    let pairs = postings.windows(2);
    pairs.filter_map(|two| {
        two[1]
            .resolved
            .is_added_to(&two[0].resolved)
            .then_some(&two[1])
    })
}

/// Makes `chain` the postings of the transaction `id`. If it `is_open`, its last posting is linked too, and the ledger refuses it.
pub(super) fn renumber<'s>(chain: &mut [Prepared<'s>], id: Cow<'s, str>, is_open: bool) {
    let count = chain.len();
    for (number, posting) in (1..).zip(&mut *chain) {
        if number > 1 {
            posting.id = id::posting(&id, number).into();
        }
        posting.linked = number < count || is_open;
    }
    if let Some(first) = chain.first_mut() {
        first.id = id;
    }
}

#[cfg(test)]
mod tests {
    use quorate_machine::AccountRef;

    use super::*;
    use crate::input::json::read_object;
    use crate::ledger::posting::{Chains, Sent, prepare_without_state};

    #[test]
    fn a_transfer_is_read_from_its_fields() {
        let body =
            br#"{"id":"t\u0031","debit_account":"a","credit_account":"b","amount_minor":"12",
            "code":7,"linked":true,"metadata":{"k":"v"}}"#;
        let sent = [read_object(body, Sent::read_in_batch).unwrap()];
        let postings = prepare_without_state(&sent, Chains::OfTransfers).unwrap();
        let expected = NewTransfer {
            id: "t1",
            debit: AccountRef::Id("a"),
            credit: AccountRef::Id("b"),
            amount: 12,
            code: 7,
            linked: true,
            metadata: r#"{"k":"v"}"#,
            step: Step::Transfer,
        };
        assert_eq!(command(&postings), Command::Transfers(vec![expected]));
    }
}
