//! The one rule for the postings that a token may send.
//!
//! Each posting needs `ledger:write` for both of its accounts. The exception is the scope `ledger:refund`, which is enough to give
//! a payer the money back. A command does not show whether a refund does that, so the exception is decided here, and
//! [`Caller::check_command`] refuses every posting of such a token that takes another way to the log.

use quorate_machine::Step;
use quorate_machine::day::date_text;
use quorate_machine::kinds::Kind;
use quorate_machine::notes::Label;
use quorate_raft::Written;

use super::Draft;
use super::groups::command;
use crate::access::{Caller, Scope};
use crate::app::Served;
use crate::core::{ApiError, ClientRequest, Code, Result};
use crate::idempotency::{Terms, write_if};

pub(super) const LONE_PART: &str = "returning a fee or a split without its payment";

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

pub(super) fn explain(missing: &str, what: &str) -> String {
    format!("{missing}, and ledger:refund does not permit {what}")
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
        } else if earlier.is_payout {
            Some("undoing a payout, whose money has left the books")
        } else if earlier.is_lone_part {
            Some(LONE_PART)
        } else if date_text(&self.metadata).is_some() {
            Some("the metadata \"date\", which moves a step to another day")
        } else {
            None
        }
    }
}
