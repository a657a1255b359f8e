//! A stored transfer: its form in responses, and the clients that may see or change it.

use std::borrow::Cow;

use quorate_client::api::schema;
use quorate_client::api::transfers::{ArchivedIn, BalancesAfter, TransferBody};
use quorate_machine::calendar::rfc3339;
use quorate_machine::{Ending, Fault, refusal};
use quorate_storage::state::{TransferRow, View};

use crate::access::{Access, Caller, Scope};
use crate::app::blocking;
use crate::core::{ApiError, ClientRequest, Code, Result};
use crate::ledger::metadata::metadata_pairs;
use crate::openapi::Operation;

/// Whether a read shows the refunds of transfers. A client must ask for them, because released
/// programs refuse a list with unknown fields when they post it again.
#[derive(Clone, Copy, Debug)]
pub enum Refunds {
    Omitted,
    Shown,
}

impl Refunds {
    /// Reads the header `Prefer`. Older nodes ignore it, whereas they would refuse a parameter.
    pub fn preferred_by(call: &ClientRequest) -> Refunds {
        if call.prefers("refunds") {
            Refunds::Shown
        } else {
            Refunds::Omitted
        }
    }

    /// Adds the header to the description of a read.
    pub fn describe(operation: Operation) -> Operation {
        let about = "With `refunds`, each transfer that moved money has `refunded` and `refundable`. With \
             `authors`, the read of a single transfer or transaction has `author`.";
        operation.reads_header("Prefer", about, schema::text())
    }

    /// Reads the amounts for [`show_refunds`]. It may wait for the disk.
    pub fn read(
        self,
        view: &View,
        rows: &[TransferRow],
        index: u64,
    ) -> Result<Vec<Option<u128>>, Fault> {
        match self {
            Refunds::Omitted => Ok(Vec::new()),
            Refunds::Shown => view.refunded(rows, index),
        }
    }
}

/// Returns transfers as reads show them at the log index `index`. It may wait for the disk.
pub fn read_bodies(
    view: &View,
    rows: Vec<TransferRow>,
    index: u64,
    refunds: Refunds,
) -> Result<Vec<TransferBody>, Fault> {
    let refunded = refunds.read(view, &rows, index)?;
    let mut bodies: Vec<_> = rows.into_iter().map(transfer_body).collect();
    show_refunds(&mut bodies, &refunded);
    Ok(bodies)
}

/// Adds the result of [`Refunds::read`] to the `bodies` of the same transfers.
pub fn show_refunds(bodies: &mut [TransferBody], refunded: &[Option<u128>]) {
    for (body, refunded) in bodies.iter_mut().zip(refunded) {
        if let Some(refunded) = *refunded {
            body.refunded = Some(refunded);
            body.refundable = Some(body.amount - refunded);
        }
    }
}

/// Returns the author of the transfer `row`, if the client asks for it as it does for [`Refunds`].
pub async fn author(view: View, call: &ClientRequest, row: &TransferRow) -> Result<Option<String>> {
    if !call.prefers("authors") {
        return Ok(None);
    }
    let at = row.position;
    let found = blocking(move || view.provenance(at)).await?;
    Ok(found.and_then(|found| found.author))
}

/// Returns a transfer without its refunds, as events and the answers to writes show it.
pub fn transfer_body(row: TransferRow) -> TransferBody {
    let step = row.step.as_ref();
    let left = step.and_then(|step| step.left);
    let expires = step.filter(|step| left.is_some() && step.ends_ns != 0);
    let status = match (row.refusal, left, step) {
        (1.., ..) => "refused",
        (_, Some(left), _) => left.ended.map_or("held", Ending::name),
        (_, _, Some(step)) if !step.step.moves() => Ending::Voided.name(),
        _ => "posted",
    };
    TransferBody {
        id: row.id,
        result: None,
        status: status.into(),
        kind: step.and_then(|step| step.step.name()).map(Cow::from),
        refunded: None,
        refundable: None,
        author: None,
        remaining: left.map(|left| left.amount),
        expires_at: expires.map(|step| rfc3339(step.ends_ns)),
        of: row.step.and_then(|step| step.of),
        refusal: refusal_name(row.refusal).map(Cow::from),
        ledger: row.ledger,
        debit_account: row.debit_account,
        credit_account: row.credit_account,
        amount: row.amount,
        code: row.code,
        linked: row.linked,
        metadata: (!row.lacks_metadata).then(|| metadata_pairs(&row.metadata)),
        balances_after: row.archived.is_none().then(|| BalancesAfter {
            debit: row.debit_after.into(),
            credit: row.credit_after.into(),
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
    let check = |account: &str| call.check_access(Scope::Ledger, Access::Write, account);
    let checked = check(&row.debit_account).and_then(|()| check(&row.credit_account));
    // The error must not name an account of a hidden transfer.
    checked.map_err(|_| {
        let id = &row.id;
        let detail = format!("the token does not permit writes to both accounts of {id}");
        ApiError::new(Code::Forbidden, detail)
    })
}

/// Checks that the client may see the transfer in `row`. Access to one of its accounts is enough.
pub fn check_seen(call: &ClientRequest, row: &TransferRow) -> Result<()> {
    // The error must not name an account of a hidden transfer.
    let hidden = || ApiError::new(Code::Forbidden, "the token permits neither account");
    is_seen(&call.caller, row).then_some(()).ok_or_else(hidden)
}

/// Returns whether `caller` may see the transfer in `row`.
pub fn is_seen(caller: &Caller, row: &TransferRow) -> bool {
    let mut accounts = [&row.debit_account, &row.credit_account].into_iter();
    accounts.any(|account| {
        caller
            .check_start(Scope::Ledger, Access::Read, account)
            .is_ok()
    })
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
