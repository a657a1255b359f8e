//! A stored transfer: its form in responses, and the clients that may see or change it.

use std::borrow::Cow;
use std::sync::Arc;

use quorate_client::api::transfers::{ArchivedIn, BalancesAfter, Difference, TransferBody};
use quorate_machine::calendar::rfc3339;
use quorate_machine::day::Day;
use quorate_machine::id::{named_transfer, posting, transaction_of};
use quorate_machine::kinds::Kind;
use quorate_machine::notes::{Intent, Note};
use quorate_machine::zone::Zone;
use quorate_machine::{Adjustment, Balance, Limits, Step, decimal, refusal};
use quorate_storage::state::{ReadFault, Reading, TransferRow, TransferScan, Visibility};

use crate::access::{Access, Caller, Scope};
use crate::core::{ApiError, ClientRequest, Code, Result};
use crate::ledger::metadata::metadata_pairs;

/// How to show transfers to one reader, with the fields that their records lack: author, date, dispute and refunds.
#[derive(Clone, Debug)]
pub struct Details {
    reader: Caller,
    /// Events leave the refunds out, because each has an event of its own.
    has_refunds: bool,
    /// Events have only the hashes of personal values, because their copies cannot be erased.
    has_values: bool,
    /// The time zone of the dates. `None` stands for that of each ledger.
    zone: Option<Zone>,
}

impl Details {
    /// All subscribers share the events, so the feed is only for those who may read all accounts.
    pub const OF_EVENTS: Details = Details {
        reader: Caller::unchecked(),
        has_refunds: false,
        has_values: false,
        zone: None,
    };

    pub fn for_reader(reader: &Caller) -> Details {
        Details {
            reader: reader.clone(),
            has_refunds: true,
            has_values: true,
            zone: None,
        }
    }

    /// Gives the dates the time zone of a list.
    pub fn of_list(&self, scan: &TransferScan) -> Details {
        Details {
            zone: scan.query().zone,
            ..self.clone()
        }
    }

    /// Returns transfers as reads show them.
    pub fn bodies(
        &self,
        reading: &Reading<'_>,
        rows: Vec<TransferRow>,
    ) -> Result<Vec<TransferBody>, ReadFault> {
        let dates = reading.dates(&rows, self.zone)?;
        self.dated_bodies(reading, rows, dates)
    }

    /// Does the same as [`Details::bodies`] for a caller that has the date of each of `rows`.
    pub fn dated_bodies(
        &self,
        reading: &Reading<'_>,
        mut rows: Vec<TransferRow>,
        dates: Vec<Option<Day>>,
    ) -> Result<Vec<TransferBody>, ReadFault> {
        if self.has_values {
            reading.fill_transfers(&mut rows)?;
        }
        let refunded = if self.has_refunds {
            reading.refunded(&rows)?
        } else {
            Vec::new()
        };
        let authors = reading.authors(&rows)?;
        let mut bodies = Vec::with_capacity(rows.len());
        for (note, row) in reading.notes(&rows)?.into_iter().zip(rows) {
            let is_forced_refund = note.label.is_forced && row.kind() == Kind::Refund;
            if !is_forced_refund {
                bodies.push(TransferBody {
                    payout: is_withheld(reading, &self.reader, &row)?,
                    ..transfer_body(row, note)
                });
                continue;
            }
            let is_chargeback = reading.is_chargeback(&row, &note)?;
            let dispute = reading.dispute(&row, &note)?;
            bodies.push(TransferBody {
                chargeback: Some(is_chargeback),
                dispute: dispute.map(|state| state.name().into()),
                ..transfer_body(row, note)
            });
        }
        for (body, refunded) in bodies.iter_mut().zip(refunded) {
            body.refundable = refunded.map(|refunded| body.amount - refunded);
            // Nothing is left of a reversal, although it has no refunds.
            body.refunded = refunded.map(|refunded| if body.reversal { 0 } else { refunded });
        }
        for (body, date) in bodies.iter_mut().zip(dates) {
            body.date = date.map(|day| day.to_string());
        }
        for (body, author) in bodies.iter_mut().zip(authors) {
            body.author = author;
        }
        // A payment of one cent would otherwise show the balance of any account.
        for body in &mut bodies {
            if let Some(BalancesAfter { debit, credit }) = &mut body.balances_after {
                debit.take_if(|_| !self.reader.reads_account(&body.debit_account));
                credit.take_if(|_| !self.reader.reads_account(&body.credit_account));
            }
        }
        Ok(bodies)
    }
}

/// Returns whether `row` is a payout that `caller` could refund or void if it were any other payment.
fn is_withheld(
    reading: &Reading<'_>,
    caller: &Caller,
    row: &TransferRow,
) -> Result<bool, ReadFault> {
    let may = |scope| {
        let accounts = [&row.debit_account, &row.credit_account];
        accounts
            .iter()
            .all(|id| caller.check_start(scope, Access::Write, id).is_ok())
    };
    let only_refunds = !caller.is_unlimited() && may(Scope::Refund) && !may(Scope::Ledger);
    Ok(only_refunds
        && !matches!(row.kind(), Kind::Refund | Kind::Adjust)
        && is_payout(reading, row)?)
}

/// Returns whether `row` pays into an account that stands for money outside the books.
pub fn is_payout(reading: &Reading<'_>, row: &TransferRow) -> Result<bool, ReadFault> {
    // The record has the sums after the payment. A hold has not changed them.
    let has_moved = row.refusal == 0 && row.step.as_ref().is_none_or(|own| own.step.moves());
    let received = if has_moved { row.amount } else { 0 };
    let before = Balance {
        credits: row.credit_after.credits.saturating_sub(received),
        ..row.credit_after
    };
    let payee = reading.account(&row.credit_account)?;
    Ok(payee.is_some_and(|payee| is_outside(payee.row.limits, before)))
}

/// Returns whether an account with these `limits`, and with these sums `before` a payment, stands for money outside the books.
///
/// An asset account does. Many books give their bank neither a side nor a limit, but it shows what it is by having paid in more than
/// it has received. The present balance would not do, because a repeated request must get the same response.
fn is_outside(limits: Limits, before: Balance) -> bool {
    limits.has_debit_as_normal_side()
        || !limits.debits_must_not_exceed_credits && before.debits > before.credits
}

/// Returns a transfer without its [`Details`]. It has the sums of both accounts, which whoever may post it may read.
pub fn transfer_body(row: TransferRow, note: Note) -> TransferBody {
    let step = row.step.as_ref();
    let left = step.and_then(|step| step.left);
    let (own, held) = step.map_or((Step::Transfer, None), |step| (step.step, step.held));
    let status = row.status().name();
    let part_of = note
        .part_of
        .map(|number| named_transfer(&posting(transaction_of(&row.id), number)).to_owned());
    TransferBody {
        id: row.id,
        result: None,
        status: status.into(),
        kind: step.and_then(|step| step.step.name()).map(Cow::from),
        refunded: None,
        refundable: None,
        author: None,
        remaining: left.map(|left| left.amount),
        expires_at: step.and_then(|step| step.expires_ns()).map(rfc3339),
        keep: match own {
            Step::Capture { keep, .. } => Some(keep),
            _ => None,
        },
        excess: matches!(own, Step::Capture { excess: true, .. }),
        change: match own {
            Step::Adjust { how, .. } if how != Adjustment::To => Some(Difference {
                is_negative: how == Adjustment::Lower,
                size: row.amount,
            }),
            _ => None,
        },
        held_before: held.map(|[before, _]| before),
        held_after: held.map(|[_, after]| after),
        name: note.label.name,
        role: note.label.role.map(|role| role.name().into()),
        part_of,
        forced: note.label.is_forced,
        reversal: note.label.is_reversal,
        payout: false,
        chargeback: note.label.intent.map(|said| said == Intent::Chargeback),
        dispute: None,
        skipped: Vec::new(),
        date: None,
        of_id: step.and_then(|step| Some(named_transfer(step.of.as_deref()?).to_owned())),
        of: row.step.and_then(|step| step.of),
        refusal: refusal_name(row.refusal).map(Cow::from),
        ledger: row.ledger,
        debit_account: row.debit_account,
        credit_account: row.credit_account,
        amount: row.amount,
        decimal_amount: row.scale.map(|scale| decimal::format(row.amount, scale)),
        code: row.code,
        linked: row.linked,
        metadata: (!row.lacks_metadata).then(|| metadata_pairs(&row.metadata)),
        erasable: row.erasable,
        balances_after: row.archived.is_none().then(|| BalancesAfter {
            debit: Some(row.debit_after.into()),
            credit: Some(row.credit_after.into()),
        }),
        archived: row.archived.map(|archived| ArchivedIn {
            file: archived.file,
            hash: hex::encode(archived.hash),
        }),
        created_at: rfc3339(row.time_ns),
        created_index: row.position.index,
        seq: row.position.record,
        index: None,
    }
}

fn refusal_name(number: u16) -> Option<&'static str> {
    (number != 0).then(|| refusal::name(number).unwrap_or("unknown"))
}

/// Checks that the client may write to both accounts of an existing transfer.
pub fn check_writable(call: &ClientRequest, row: &TransferRow) -> Result<()> {
    let accounts = [&*row.debit_account, &*row.credit_account];
    check_both_accounts(call, Scope::Ledger, &row.id, accounts)
}

/// Checks that the client has writes of `scope` for both `accounts` of the transfer `id`.
pub fn check_both_accounts(
    call: &ClientRequest,
    scope: Scope,
    id: &str,
    accounts: [&str; 2],
) -> Result<()> {
    let check = |account| call.check_access(scope, Access::Write, account);
    let checked = accounts.into_iter().try_for_each(check);
    checked.map_err(|_| lacks_both_accounts(call, scope, id))
}

/// Returns the error of [`check_both_accounts`]. It must not name an account, because the transfer can be hidden.
pub fn lacks_both_accounts(call: &ClientRequest, scope: Scope, id: &str) -> ApiError {
    let place = format!("both accounts of {id}");
    let detail = call.caller.lacks_for(scope, Access::Write, Some(&place));
    ApiError::new(Code::Forbidden, detail)
}

/// Checks that the client may see the transfer in `row`.
pub fn check_seen(caller: &Caller, row: &TransferRow) -> Result<()> {
    // The error must not name an account of a hidden transfer.
    let hidden = || {
        let place = Some("either account of the transfer");
        let detail = caller.lacks_for(Scope::Ledger, Access::Read, place);
        ApiError::new(Code::Forbidden, detail)
    };
    is_seen(caller, row).then_some(()).ok_or_else(hidden)
}

/// Returns whether `caller` may see the transfer in `row`.
pub fn is_seen(caller: &Caller, row: &TransferRow) -> bool {
    caller.sees_transfer([&row.debit_account, &row.credit_account])
}

/// Returns [`is_seen`] for the lists of `caller`.
pub fn visibility(caller: &Caller) -> Visibility {
    let caller = caller.clone();
    Arc::new(move |row| is_seen(&caller, row))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_remembered_refusal_has_the_name_of_its_rejection() {
        for number in 1..=refusal::LAST {
            assert_ne!(refusal_name(number), Some("unknown"), "{number}");
        }
        assert_eq!(refusal_name(0), None);
    }
}
