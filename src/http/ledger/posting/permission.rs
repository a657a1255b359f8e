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

use super::prepared::{Prepared, command};
use super::resolved::Resolved;
use crate::access::{Caller, Scope};
use crate::app::Served;
use crate::core::{ApiError, ClientRequest, Code, Result};
use crate::idempotency::{WriteTerms, write_if};

pub(super) const LONE_PART: &str = "returning a fee or a split without its payment";

/// Writes the command that posts `postings`, if the caller may send all of them.
pub fn write_postings<'c>(
    app: &Served,
    call: &'c ClientRequest,
    terms: &WriteTerms<'_>,
    postings: &[Prepared<'_>],
) -> impl Future<Output = Result<Written>> + Send + use<'c> {
    let permission = check_permitted(&call.caller, postings.iter().map(|it| &it.resolved));
    write_if(permission, app, call, terms, command(postings))
}

/// Checks the `postings` whose amounts need the scale of their ledger. The look-up of that scale would otherwise be refused first, and
/// name a scope for reads.
pub fn check_before_scales(caller: &Caller, postings: &[Resolved<'_>]) -> Result<()> {
    let unscaled = postings.iter().filter(|posting| posting.needs_scale());
    check_permitted(caller, unscaled).map_err(|detail| ApiError::new(Code::Forbidden, detail))
}

/// Checks that `caller` may send `postings`. The text of the error names the missing scope.
fn check_permitted<'d>(
    caller: &Caller,
    postings: impl IntoIterator<Item = &'d Resolved<'d>>,
) -> Result<(), String> {
    if caller.is_unlimited() {
        return Ok(());
    }
    for posting in postings {
        let Err(missing) = caller.check_posting(posting.accounts(), posting.is_forced()) else {
            continue;
        };
        let for_refunds = caller.check_accounts(Scope::Refund, posting.accounts());
        match (posting.beyond_refunds(), for_refunds) {
            (None, for_refunds) => for_refunds?,
            (Some(what), Ok(())) if !posting.is_forced() => return Err(explain(&missing, what)),
            (Some(_), _) => return Err(missing),
        }
    }
    Ok(())
}

pub(super) fn explain(missing: &str, what: &str) -> String {
    format!("{missing}, and ledger:refund does not permit {what}")
}

impl Resolved<'_> {
    /// Describes the posting if `ledger:refund` is not enough for it. The rule lists what is permitted, so that a new kind of
    /// transfer or a new term needs `ledger:write`.
    fn beyond_refunds(&self) -> Option<&'static str> {
        let (Step::Refund { .. } | Step::Void { .. }, Some(earlier)) = (self.step, &self.earlier)
        else {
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
            Kind::Transfer | Kind::Hold | Kind::Adjust | Kind::Capture | Kind::Void => false,
        };
        if charges_payer {
            Some("taking a refund back")
        } else if !has_plain_label {
            Some("a reversal or force")
        } else if earlier.is_payout {
            Some("undoing a payout, whose money has left the books")
        } else if earlier.is_lone_part {
            Some(LONE_PART)
        } else if date_text(self.requested.metadata).is_some() {
            Some("the metadata \"date\", which moves a step to another day")
        } else {
            None
        }
    }
}
