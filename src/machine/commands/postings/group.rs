//! Decides which postings of a group are posted, with which amounts, and how far they may exceed the
//! limits of their accounts meanwhile.

use super::shares::{Refundable, divide, refunds_of_parts};
use super::terms::{Posting, Tie};
use super::unwritten::Unwritten;
use super::wholes::{self, RefusedPosting};
use super::{old_data, reversals};
use crate::commands::lookup::{account, pending_pair, resolve};
use crate::commands::steps::Waiver;
use crate::commands::{disputes, sweeps};
use crate::fault::Fault;
use crate::id::AccountNumber;
use crate::mutants::{self, Mutant};
use crate::new_transfer::{AccountRef, NewTransfer};
use crate::record::accounts::Balance;
use crate::record::step::{Ending, Step};
use crate::reply::{Obstacle, Refusal};
use crate::since;
use crate::store::Store;

/// A posting that has something to move or to release.
pub(super) struct Planned<'a> {
    /// Place in the group.
    pub place: usize,
    /// The transfer, with its amount unless it takes all that is left of its earlier one.
    pub transfer: NewTransfer<'a>,
    /// For a part, the place of its payment in the plan.
    pub payment: Option<usize>,
    pub waiver: Waiver,
    amount: u128,
}

impl<'a> Planned<'a> {
    /// Plans the first posting of a group as it was requested, without an amount that the group could count.
    fn first(transfer: NewTransfer<'a>) -> Planned<'a> {
        Planned {
            place: 0,
            transfer,
            payment: None,
            waiver: Waiver::default(),
            amount: 0,
        }
    }

    fn moved(&self) -> u128 {
        if self.transfer.step.moves() {
            self.amount
        } else {
            0
        }
    }
}

/// Returns whether `group` is an optional sweep with nothing to take. A sweep with wrong accounts is never skipped, or the
/// mistake would show only once the source has money.
pub(super) fn is_empty_source<S: Store>(
    store: &mut S,
    group: &[Posting<'_>],
) -> Result<bool, Fault> {
    let [Posting { transfer, terms }] = group else {
        return Ok(false);
    };
    if !terms.label.is_optional
        || !transfer.step.is_sweep()
        || mutants::on(Mutant::EmptySourceRefused)
    {
        return Ok(false);
    }
    let (Some(debit), Some(credit)) = (
        resolve(store, transfer.debit)?,
        resolve(store, transfer.credit)?,
    ) else {
        return Ok(false);
    };
    let accounts = [account(store, debit)?, account(store, credit)?];
    let pending = pending_pair(store, [debit, credit])?;
    Ok(debit != credit
        && accounts[0].ledger == accounts[1].ledger
        && sweeps::amount(
            store,
            terms.label.source,
            ([debit, credit], &accounts),
            pending,
        )?
        .is_err())
}

/// Returns the refusal of `group` that does not depend on its amounts.
fn refusal<S: Store>(
    store: &mut S,
    group: &[Posting<'_>],
    time_ns: u64,
    cluster_version: u8,
) -> Result<Option<RefusedPosting>, Fault> {
    for (place, Posting { transfer, terms }) in group.iter().enumerate() {
        if let Some(why) = disputes::refusal(store, transfer.step, &terms.label)? {
            return Ok(Some(RefusedPosting { place, why }));
        }
        if terms.label.is_reversal && reversals::payment_of(store, transfer.step)?.is_none() {
            let why = Refusal::WrongKind;
            return Ok(Some(RefusedPosting { place: 0, why }));
        }
    }
    // Each log must give its first results again, so the rules of the earlier cluster versions stay.
    if cluster_version >= since::WHOLE_STEPS {
        return wholes::capture_refusal(store, group, time_ns);
    }
    if cluster_version < since::GUARDED_STEPS {
        return Ok(None);
    }
    let why = Refusal::HoldEnded {
        how: Ending::Expired,
    };
    Ok(old_data::expired_ledger(store, group, time_ns)?.map(|place| RefusedPosting { place, why }))
}

/// Plans at least one posting of `group`, or returns the reason to refuse the group.
pub(super) fn plan<'a, S: Store>(
    store: &mut S,
    unwritten: &Unwritten,
    group: &[Posting<'a>],
    time_ns: u64,
    cluster_version: u8,
) -> Result<Result<Vec<Planned<'a>>, RefusedPosting>, Fault> {
    if let Some(refusal) = refusal(store, group, time_ns, cluster_version)? {
        return Ok(Err(refusal));
    }
    // An adjustment has no parts, and is never skipped. Nothing else in its group moves money that the limits could count.
    if let [Posting { transfer, terms }] = group
        && matches!(transfer.step, Step::Adjust { .. })
    {
        let waiver = if terms.label.is_forced {
            Waiver::FORCED
        } else {
            Waiver::default()
        };
        return Ok(Ok(vec![Planned {
            waiver,
            ..Planned::first(*transfer)
        }]));
    }
    let (mut plan, mut end, mut withheld) = (Vec::with_capacity(group.len()), 0usize, None);
    // A family is one payment with its fee and its splits. The amounts of the parts follow from that of the payment.
    for family in group.chunk_by(|_, next| next.terms.tie == Tie::Part) {
        let start = end;
        end = start.saturating_add(family.len());
        let (paid, of_parts) = match amounts(store, unwritten, family, time_ns, cluster_version)? {
            Amounts::Move { paid, of_parts } => (paid, of_parts),
            Amounts::PartsExceed => {
                let why = Refusal::PartsExceedPayment;
                return Ok(Err(RefusedPosting { place: 0, why }));
            }
            Amounts::OnlyParts(obstacle) => {
                withheld.get_or_insert(RefusedPosting {
                    place: start,
                    why: Refusal::OnlyPartsLeft { obstacle },
                });
                continue;
            }
        };
        let (mut payment, takes_all) = (None, family[0].transfer.amount == 0);
        let amounts = std::iter::once(paid).chain(of_parts);
        for ((posting, amount), place) in family.iter().zip(amounts).zip(start..) {
            if amount == 0 {
                continue;
            }
            let mut transfer = posting.transfer;
            // A part can keep a rest, although its payment is refunded completely.
            let is_fraction =
                posting.terms.tie == Tie::Part && cluster_version >= since::WHOLE_STEPS;
            // Any other step without an amount keeps its zero, because its record must say that the client has left the amount out.
            if !takes_all || is_fraction || transfer.step.of().is_none() {
                transfer.amount = amount;
            }
            let next = Planned {
                place,
                transfer,
                payment,
                waiver: Waiver::default(),
                amount,
            };
            if posting.terms.tie != Tie::Part {
                payment = Some(plan.len());
            }
            plan.push(next);
        }
    }
    // A payment of which only parts are left is skipped, unless no payer gets anything.
    let pays_payer = plan
        .iter()
        .any(|planned| group[planned.place].terms.tie != Tie::Part);
    if let (Some(refusal), false) = (withheld, pays_payer) {
        return Ok(Err(refusal));
    }
    if plan.is_empty() {
        // The rules of transfers refuse the first posting, and give the reason.
        plan.push(Planned::first(group[0].transfer));
    }
    assert!(
        plan.is_sorted_by_key(|planned| planned.place),
        "postings keep the order of the request, from which their ids follow"
    );
    waive(store, group, &mut plan, time_ns, cluster_version)?;
    Ok(Ok(plan))
}

/// What a payment and its parts would move.
enum Amounts {
    Move {
        paid: u128,
        of_parts: Vec<u128>,
    },
    /// The parts are more than the payment.
    PartsExceed,
    /// Nothing is left of the payment, and its parts do not return without it.
    OnlyParts(Obstacle),
}

/// Returns the amounts of the payment at the beginning of `family`, and of its parts.
fn amounts<S: Store>(
    store: &mut S,
    unwritten: &Unwritten,
    family: &[Posting<'_>],
    time_ns: u64,
    cluster_version: u8,
) -> Result<Amounts, Fault> {
    let (payment, parts) = (&family[0].transfer, &family[1..]);
    if matches!(payment.step, Step::Refund { .. }) {
        return refunded_amounts(store, unwritten, family, time_ns, cluster_version);
    }
    let paid = if payment.amount == 0 {
        left_for(store, unwritten, payment, time_ns)?
    } else {
        payment.amount
    };
    // An ended hold is skipped, and a fixed fee must not be taken without it.
    if paid == 0 {
        let of_parts = vec![0; parts.len()];
        return Ok(Amounts::Move { paid, of_parts });
    }
    let prices = parts
        .iter()
        .map(|part| (part.transfer.amount, part.terms.share));
    let Some(mut of_parts) = divide(paid, prices, cluster_version) else {
        return Ok(Amounts::PartsExceed);
    };
    if mutants::on(Mutant::SplitLosesUnit)
        && let [_, .., last] = &mut of_parts[..]
    {
        *last = last.saturating_sub(1);
    }
    Ok(Amounts::Move { paid, of_parts })
}

/// Does the same for a refund. Without an amount, it is a refund of the amount that is left.
fn refunded_amounts<S: Store>(
    store: &mut S,
    unwritten: &Unwritten,
    family: &[Posting<'_>],
    time_ns: u64,
    cluster_version: u8,
) -> Result<Amounts, Fault> {
    let earlier = family
        .iter()
        .map(|posting| earlier(store, unwritten, &posting.transfer, time_ns));
    let earlier = earlier.collect::<Result<Vec<_>, _>>()?;
    let (refund, payment, parts) = (&family[0].transfer, earlier[0], &earlier[1..]);
    let takes_all = refund.amount == 0;
    let paid = if takes_all {
        payment.left
    } else {
        refund.amount
    };
    if cluster_version >= since::WHOLE_STEPS {
        if let Some(obstacle) = wholes::obstacle_to_refund(payment, parts) {
            return Ok(Amounts::OnlyParts(obstacle));
        }
    } else if takes_all {
        let of_parts = Vec::from_iter(parts.iter().map(|part| part.left));
        if paid == 0
            && cluster_version >= since::GUARDED_STEPS
            && let Some(obstacle) =
                old_data::obstacle_to_parts(store, unwritten, family, &of_parts)?
        {
            return Ok(Amounts::OnlyParts(obstacle));
        }
        return Ok(Amounts::Move { paid, of_parts });
    }
    // Only the last refund depends on the reversals.
    let reversals = match refund.step.of() {
        Some(at) if paid == payment.left && !parts.is_empty() => unwritten.reversals(store, at)?,
        Some(_) | None => 0,
    };
    let of_parts = refunds_of_parts(paid, payment, parts, reversals);
    Ok(Amounts::Move { paid, of_parts })
}

/// Returns the amounts of the transfer that the refund `transfer` refers to.
fn earlier<S: Store>(
    store: &mut S,
    unwritten: &Unwritten,
    transfer: &NewTransfer<'_>,
    time_ns: u64,
) -> Result<Refundable, Fault> {
    let Some(at) = transfer.step.of() else {
        return Ok(Refundable::default());
    };
    Ok(Refundable {
        whole: store.stub(at)?.amount,
        left: left_for(store, unwritten, transfer, time_ns)?,
    })
}

/// Returns what is left of the transfer that the step `transfer` refers to, or 0 if there is none.
fn left_for<S: Store>(
    store: &mut S,
    unwritten: &Unwritten,
    transfer: &NewTransfer<'_>,
    time_ns: u64,
) -> Result<u128, Fault> {
    let Some(at) = transfer.step.of() else {
        return Ok(0);
    };
    let left = store.referred(at)?.left_at(time_ns);
    Ok(left.saturating_add(unwritten.restored(at)))
}

/// The sums of a group for one account.
#[derive(Clone, Copy, Default)]
struct Flow {
    /// All that the group moves.
    moved: Balance,
    /// The same without held money, which the limits have counted since its hold.
    counted: Balance,
    /// What the postings after the present one move.
    later: Balance,
}

/// Returns the number of `account`, and puts it in the place of the id, so that the posting needs no second look-up.
fn resolve_in_place<S: Store>(
    store: &mut S,
    account: &mut AccountRef<'_>,
) -> Result<Option<AccountNumber>, Fault> {
    let number = resolve(store, *account)?;
    *account = number.map_or(*account, AccountRef::Number);
    Ok(number)
}

/// Sets the waivers, so that the limits apply to the effect of the whole group.
///
/// The order within a group is the node's choice, and must refuse nothing. A seller who has received 100 and paid a fee of 3 has only
/// 97 when the refund of 100 is posted. The next posting returns the fee, so the first one may leave a debt of 3.
fn waive<S: Store>(
    store: &mut S,
    group: &[Posting<'_>],
    plan: &mut [Planned<'_>],
    time_ns: u64,
    cluster_version: u8,
) -> Result<(), Fault> {
    let add = |sum: &mut u128, amount| *sum = sum.saturating_add(amount);
    let mut accounts = Vec::with_capacity(plan.len());
    for Planned { transfer, .. } in &mut *plan {
        accounts.push([
            resolve_in_place(store, &mut transfer.debit)?,
            resolve_in_place(store, &mut transfer.credit)?,
        ]);
    }
    // Each account gets one flow. A sorted list serves as the map, because groups are small and most have three accounts.
    let mut sorted = accounts.as_flattened().to_vec();
    sorted.sort_unstable();
    sorted.dedup();
    let mut flows = vec![Flow::default(); sorted.len()];
    let flow_of = |account| sorted.partition_point(|other| *other < account);
    let accounts = Vec::from_iter(accounts.into_iter().map(|both| both.map(flow_of)));
    for (planned, &[debit, credit]) in plan.iter().zip(&accounts) {
        let (transfer, amount, moved) = (&planned.transfer, planned.amount, planned.moved());
        let counted = match transfer.step {
            Step::Capture {
                of, excess: true, ..
            } => amount.saturating_sub(store.referred(of)?.left_at(time_ns)),
            Step::Capture { .. } => 0,
            Step::Transfer
            | Step::Sweep
            | Step::Hold { .. }
            | Step::SweepHold { .. }
            | Step::Void { .. }
            | Step::Refund { .. }
            | Step::Adjust { .. } => amount,
        };
        let flow = &mut flows[debit];
        add(&mut flow.moved.debits, moved);
        add(&mut flow.counted.debits, counted);
        let flow = &mut flows[credit];
        add(&mut flow.moved.credits, moved);
        add(&mut flow.counted.credits, counted);
    }
    // From the last posting to the first, so that `later` has just the postings after the present one.
    for (planned, &[debit, credit]) in plan.iter_mut().zip(&accounts).rev() {
        let (from, to) = (&flows[debit], &flows[credit]);
        // The group as a whole does not move a covered account towards its limit. Even one that is beyond it takes part.
        let is_covered = [
            from.counted.debits <= from.moved.credits,
            to.counted.credits <= to.moved.debits,
        ];
        let payment = planned.payment.map(|place| accounts[place]);
        // A part only passes through the account that it shares with its payment.
        let passes = payment.map_or([false; 2], |[payer, payee]| {
            [
                is_covered[0] && debit == payee,
                is_covered[1] && credit == payer,
            ]
        });
        let is_forced = group[planned.place].terms.label.is_forced;
        // Any other account may be in debt meanwhile, but only by what the later postings bring back.
        let debt_max = |side: usize, returning| {
            if is_covered[side] {
                u128::MAX
            } else {
                returning
            }
        };
        // A closed payee keeps nothing of a fee or a split, so the money may pass through it.
        let parts_pass_closed_payee = cluster_version >= since::PARTS_PASS_CLOSED;
        planned.waiver = if is_forced {
            Waiver::FORCED
        } else {
            Waiver {
                debt: [
                    debt_max(0, from.later.credits),
                    debt_max(1, to.later.debits),
                ],
                freeze: passes,
                closing: passes.map(|passes| passes && parts_pass_closed_payee),
            }
        };
        if is_forced && mutants::on(Mutant::ForceLimited) {
            planned.waiver.debt = [0; 2];
        }
        add(&mut flows[debit].later.debits, planned.moved());
        add(&mut flows[credit].later.credits, planned.moved());
    }
    Ok(())
}
