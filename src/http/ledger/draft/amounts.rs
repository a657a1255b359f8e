//! Completes the amounts that depend on the state: converts decimal amounts to minor units, and
//! turns fees into postings. The log therefore contains neither, and a repeated request may use
//! another form of the same amount.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::time::Instant;

use quorate_machine::id::{POSTINGS_MAX, named_transfer, posting};
use quorate_machine::{Fault, Position, Step};
use quorate_raft::ReadLevel;
use quorate_storage::state::View;

use super::Draft;
use crate::access::{Access, Scope};
use crate::app::{Shared, blocking};
use crate::core::{ApiError, ClientRequest, Code, Place, Result};
use crate::input::amount::SentAmount;
use crate::ledger::fee::Fee;
use crate::ledger::scales;

/// The parts of a transfer that need the scale of its ledger.
#[derive(Clone, Debug)]
pub(super) struct Unresolved<'a> {
    pub(super) amount: SentAmount,
    pub(super) fee: Option<Fee<'a>>,
}

/// Completes the amounts of `drafts`, whose accounts must be known. `pointer` returns the JSON
/// pointer to the draft at a place of the list.
pub async fn resolve_amounts(
    app: &Shared,
    call: &ClientRequest,
    pointer: impl Fn(usize) -> String,
    drafts: &mut Vec<Draft<'_>>,
    deadline: Instant,
) -> Result<()> {
    if drafts.iter().any(|draft| draft.unresolved.is_some()) {
        // The box keeps the futures of plain transfers small.
        *drafts = Box::pin(resolve(
            app,
            call,
            pointer,
            std::mem::take(drafts),
            deadline,
        ))
        .await?;
    }
    Ok(())
}

/// Returns the place in the request of the posting at `place` in `chain`. A fee has the place of
/// its payment.
pub fn place_in_request(chain: &[Draft<'_>], place: usize) -> usize {
    place - chain[..=place].iter().filter(|draft| draft.is_fee).count()
}

async fn resolve<'a>(
    app: &Shared,
    call: &ClientRequest,
    pointer: impl Fn(usize) -> String,
    drafts: Vec<Draft<'a>>,
    deadline: Instant,
) -> Result<Vec<Draft<'a>>> {
    let accounts = drafts
        .iter()
        .filter(|draft| draft.unresolved.is_some())
        .map(|draft| [draft.debit.to_string(), draft.credit.to_string()])
        .collect();
    let mut scales = scales::of_transfers(app, call, accounts, deadline)
        .await?
        .into_iter();
    if drafts.iter().any(Draft::captures_all_with_fee) {
        // An outdated rest of a hold would get the id refused for good.
        app.raft.read(ReadLevel::Leader, deadline).await?;
    }
    let wrong = |pointer: String, field: &str, detail: String| {
        ApiError::invalid(Place::Pointer(format!("{pointer}/{field}")), detail)
    };
    let mut list = Expanded::default();
    let is_batch = drafts.iter().filter(|draft| !draft.linked).count() > 1;
    let mut referred = BTreeSet::new();
    for (place, mut draft) in drafts.into_iter().enumerate() {
        let is_shared = draft.step.of().is_some_and(|of| !referred.insert(of));
        let needs_rest = draft.captures_all_with_fee();
        let unresolved = draft.unresolved.take();
        let draft = list.push(draft)?;
        let Some(unresolved) = unresolved else {
            continue;
        };
        let scale = scales.next().expect("one for each unresolved draft");
        let field = if draft.step.is_sweep() {
            "max_amount"
        } else {
            "amount"
        };
        let amount = unresolved.amount.minor(scale);
        draft.amount = amount.map_err(|why| wrong(pointer(place), field, why))?;
        let Some(fee) = unresolved.fee else {
            continue;
        };
        call.check_access(Scope::Ledger, Access::Write, &fee.account)?;
        if needs_rest && is_shared {
            let why = "after another step for its hold, a capture with a fee needs an amount";
            return Err(wrong(pointer(place), field, why.to_owned()));
        }
        // If this capture is refused and the hold changes, a retry gives another command. Its
        // idempotency key would then hide the results of the other transactions.
        if needs_rest && is_batch {
            let why = "in a batch, a capture with a fee needs an amount";
            return Err(wrong(pointer(place), field, why.to_owned()));
        }
        if needs_rest {
            let (view, id, at) = (app.raft.view(), draft.id.to_string(), draft.step.of());
            let hold = draft.of.as_deref().unwrap_or_default().to_owned();
            draft.amount = blocking(move || amount_to_capture(&view, &id, &hold, at)).await?;
        }
        let amount = fee.of(draft.amount, scale);
        let amount = amount.map_err(|why| wrong(pointer(place), "fee", why))?;
        if amount > 0 {
            let posting = draft.link_fee(fee.account, amount);
            list.push(posting)?;
        }
    }
    Ok(list.drafts)
}

/// Returns the amount for the capture `id` of all that is left of `hold`, whose position is `at`.
/// The command names this amount, so the fee always fits the payment.
fn amount_to_capture(
    view: &View,
    id: &str,
    hold: &str,
    at: Option<Position>,
) -> Result<u128, Fault> {
    // The hold is read first. If it shows the effect of this capture, the next read finds the capture.
    let hold = view.transfer(named_transfer(hold))?.value;
    let hold = hold.ok_or_else(|| Fault::new("the hold of a capture is missing"))?;
    // A repeated request must give the same command as the first one.
    if let Some(first) = view.transfer(id)?.value
        && first.step.is_some_and(|step| step.step.of() == at)
    {
        return Ok(first.amount);
    }
    let left = hold.step.and_then(|step| step.left);
    // Without an open hold, the state machine refuses the capture and gives the reason.
    Ok(left
        .filter(|left| left.ended.is_none())
        .map_or(hold.amount, |left| left.amount))
}

/// Transfers with the postings of their fees.
#[derive(Default)]
struct Expanded<'a> {
    drafts: Vec<Draft<'a>>,
    /// Place of the first posting of the last chain.
    first: usize,
    /// Whether the last chain has a fee.
    has_fee: bool,
}

impl<'a> Expanded<'a> {
    /// Appends `draft`. A fee and the later postings of its transaction get new numbers.
    fn push(&mut self, mut draft: Draft<'a>) -> Result<&mut Draft<'a>> {
        let place = self.drafts.len();
        if self.drafts.last().is_none_or(|last| !last.linked) {
            (self.first, self.has_fee) = (place, false);
        }
        self.has_fee |= draft.is_fee;
        if self.has_fee {
            let (id, number) = (&self.drafts[self.first].id, place - self.first + 1);
            if number > POSTINGS_MAX {
                let detail = format!("with its fees, {id} has more than {POSTINGS_MAX} postings");
                return Err(ApiError::new(Code::InvalidValue, detail));
            }
            draft.id = posting(id, number).into();
        }
        self.drafts.push(draft);
        Ok(&mut self.drafts[place])
    }
}

impl<'a> Draft<'a> {
    fn captures_all_with_fee(&self) -> bool {
        let unresolved = self.unresolved.as_ref();
        matches!(self.step, Step::Capture { .. })
            && unresolved.is_some_and(|it| it.fee.is_some() && it.amount.is_zero())
    }

    /// Returns the posting for the fee of this payment, and links the payment to it.
    fn link_fee(&mut self, account: Cow<'a, str>, amount: u128) -> Draft<'a> {
        Draft {
            debit: self.credit.clone(),
            credit: account,
            amount,
            linked: std::mem::replace(&mut self.linked, true),
            is_fee: true,
            ..Draft::default()
        }
    }
}
