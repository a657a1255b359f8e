//! The one rule for the postings that a token may send.
//!
//! Each posting needs `ledger:write` for both of its accounts. The exception is the scope `ledger:refund`, which is enough to give
//! a payer the money back. A command does not show whether a refund does that, so the exception is decided here, and
//! [`Caller::check_command`] refuses every posting of such a token that takes another way to the log.

use std::time::Instant;

use quorate_machine::day::date_text;
use quorate_machine::kinds::Kind;
use quorate_machine::notes::Label;
use quorate_machine::postings::Tie;
use quorate_machine::{Position, Step};
use quorate_raft::{ReadLevel, Written};
use quorate_storage::state::{ReadFault, Reading};

use super::Draft;
use super::groups::command;
use crate::access::{Caller, Scope};
use crate::app::{Served, Shared};
use crate::core::{ApiError, ClientRequest, Code, Cost, Result};
use crate::idempotency::{Terms, write_if};

const LONE_PART: &str = "returning a fee or a split without its payment";

/// Writes the command that posts `drafts`, if the caller may send all of them.
pub fn write_postings<'c>(
    app: &Served,
    call: &'c ClientRequest,
    terms: &Terms<'_>,
    drafts: &[Draft<'_>],
) -> impl Future<Output = Result<Written>> + Send + use<'c> {
    let permission = check_permitted(&call.caller, drafts);
    write_if(permission, app, call, terms, command(drafts))
}

/// Checks the `drafts` whose amounts need the scale of their ledger. The look-up of that scale would otherwise be refused first, and
/// name a scope for reads.
pub fn check_unresolved(caller: &Caller, drafts: &[Draft<'_>]) -> Result<()> {
    let unresolved = drafts.iter().filter(|draft| draft.unresolved.is_some());
    check_permitted(caller, unresolved).map_err(|detail| ApiError::new(Code::Forbidden, detail))
}

/// Checks that `caller` may send `drafts`, whose accounts must be known. The text of the error names the missing scope.
fn check_permitted<'d>(
    caller: &Caller,
    drafts: impl IntoIterator<Item = &'d Draft<'d>>,
) -> Result<(), String> {
    if caller.is_unlimited() {
        return Ok(());
    }
    for draft in drafts {
        let transfer = draft.command();
        let Err(missing) = caller.check_posting(&transfer, draft.is_forced()) else {
            continue;
        };
        let for_refunds = caller.check_accounts(Scope::Refund, &transfer);
        match (draft.beyond_refunds(), for_refunds) {
            (None, for_refunds) => for_refunds?,
            (Some(what), Ok(())) if !draft.is_forced() => return Err(explain(&missing, what)),
            (Some(_), _) => return Err(missing),
        }
    }
    Ok(())
}

fn explain(missing: &str, what: &str) -> String {
    format!("{missing}, and ledger:refund does not permit {what}")
}

/// A refund of all that is left of a payment and of its parts, by a caller who may not return a part alone.
struct WholeRefund {
    transaction: String,
    /// The payment, and then its parts.
    earlier: Vec<Position>,
    /// Names the scope that the caller lacks.
    missing: String,
}

impl WholeRefund {
    fn moves_only_parts(&self, reading: &Reading<'_>) -> Result<bool, ReadFault> {
        let rows = reading.transfers_at(&self.earlier)?;
        let refunded = reading.refunded(&rows)?;
        let mut has_rest = rows
            .iter()
            .zip(refunded)
            .map(|(row, refunded)| refunded.is_some_and(|refunded| refunded < row.amount));
        let is_only_parts = has_rest.next() == Some(false) && has_rest.any(|has_rest| has_rest);
        // A repeated request moves nothing.
        Ok(is_only_parts && reading.transfer(&self.transaction)?.is_none())
    }
}

/// Refuses `ledger:refund` a refund of a payment of which only a kept fee is left, because it would return this fee alone.
///
/// This needs the present state. If another refund comes between this read and the command, the accounts end as if this one had
/// been the first, which is permitted.
pub async fn check_kept_fees(
    app: &Shared,
    caller: &Caller,
    drafts: &[Draft<'_>],
    deadline: Instant,
) -> Result<()> {
    if caller.is_unlimited() {
        return Ok(());
    }
    let mut refunds = Vec::new();
    for chain in drafts.split_inclusive(|draft| !draft.linked) {
        let families = chain.chunk_by(|_, next| next.tie() == Tie::Part);
        let is_whole = |family: &&[Draft<'_>]| {
            matches!(
                family,
                [
                    Draft {
                        step: Step::Refund { .. },
                        amount: 0,
                        ..
                    },
                    _,
                    ..
                ]
            )
        };
        for family in families.filter(is_whole) {
            let mut parts = family[1..].iter();
            if let Some(missing) =
                parts.find_map(|part| caller.check_posting(&part.command(), false).err())
            {
                refunds.push(WholeRefund {
                    transaction: chain[0].id.to_string(),
                    earlier: family.iter().filter_map(|draft| draft.step.of()).collect(),
                    missing,
                });
            }
        }
    }
    if refunds.is_empty() {
        return Ok(());
    }
    app.raft.read(ReadLevel::Leader, deadline).await?;
    let cost = Cost::of_objects(refunds.len()).max(Cost::Short);
    let find = move |reading: &Reading<'_>| {
        for refund in &refunds {
            if refund.moves_only_parts(reading)? {
                return Ok(Some(explain(&refund.missing, LONE_PART)));
            }
        }
        Ok(None)
    };
    match app.state.reader().ledger(cost, find).await? {
        Some(detail) => Err(ApiError::new(Code::Forbidden, detail)),
        None => Ok(()),
    }
}

impl Draft<'_> {
    /// Returns the scope without which no step of this kind is permitted.
    pub(super) fn least_scope(&self) -> Scope {
        match self.step {
            Step::Refund { .. } | Step::Void { .. } => Scope::Refund,
            _ => Scope::Ledger,
        }
    }

    /// Describes the posting if `ledger:refund` is not enough for it. The rule lists what is permitted, so that a new kind of
    /// transfer or a new term needs `ledger:write`.
    fn beyond_refunds(&self) -> Option<&'static str> {
        let (Scope::Refund, Some(earlier)) = (self.least_scope(), &self.referred) else {
            return Some("other postings than refunds and voids");
        };
        let has_plain_label = self.terms.as_ref().is_none_or(|terms| {
            let plain = Label {
                name: terms.label.name.clone(),
                role: terms.label.role,
                ..Label::default()
            };
            terms.label == plain
        });
        let charges_payer = match Kind::of(&earlier.step) {
            Kind::Refund => true,
            // The state machine refuses a step that does not fit its earlier transfer.
            Kind::Transfer | Kind::Hold | Kind::Capture | Kind::Void => false,
        };
        if charges_payer {
            Some("taking a refund back")
        } else if !has_plain_label {
            Some("a reversal or force")
        } else if earlier.is_lone_part {
            Some(LONE_PART)
        } else if date_text(&self.metadata).is_some() {
            Some("the metadata \"date\", which moves a step to another day")
        } else {
            None
        }
    }
}
