//! Compares a transfer whose id is in use with its first record. The stub is all that counts, so the result is the same for ever.

use super::sweeps;
use crate::fault::Fault;
use crate::id::AccountNumber;
use crate::new_transfer::{AccountRef, NewTransfer};
use crate::position::Position;
use crate::record::notes::{Label, Note, Role};
use crate::record::step::Step;
use crate::reply::fields::{self, bit};
use crate::reply::{Refusal, TransferResult};
use crate::store::Store;
use crate::stub::TransferStub;

/// Refusal of a transfer whose id belongs to a chain with other transfers or other terms. The stored form of a refusal has no field for
/// these, so it names `linked`, and the server words it.
pub(super) const OTHER_CHAIN: Refusal = Refusal::ExistsWithDifferentFields {
    fields: fields::LINKED,
};

/// Returns the result of a transfer without terms whose id is already recorded, at `position`.
pub(super) fn compare<S: Store>(
    store: &mut S,
    transfer: &NewTransfer<'_>,
    position: Position,
) -> Result<TransferResult, Fault> {
    let stub = store.stub(position)?;
    if !stub.may_be(transfer.id) {
        let id = transfer.id;
        return Err(Fault::new(format!(
            "record {position}: is not transfer {id:?}"
        )));
    }
    // The accounts of a step follow from the earlier transfer.
    let follow = transfer.step.of().is_some();
    let debit = follow || is_account(store, transfer.debit, stub.accounts[0], &stub.missing[0])?;
    let credit = follow || is_account(store, transfer.credit, stub.accounts[1], &stub.missing[1])?;
    let was_sweep = stub.all && stub.step.of().is_none();
    let amount = if was_sweep {
        sweeps::maximum(store, position)?
    } else if stub.all {
        0
    } else {
        stub.amount
    };
    let fields = bit(!debit, fields::DEBIT_ACCOUNT)
        | bit(!credit, fields::CREDIT_ACCOUNT)
        | differences(transfer.step.recorded(), stub.step)
        | bit(amount != transfer.amount, fields::AMOUNT)
        | bit(was_sweep != transfer.step.is_sweep(), fields::AMOUNT)
        | bit(stub.code != transfer.code, fields::CODE)
        | bit(
            stub.metadata != TransferStub::hash(transfer.metadata),
            fields::METADATA,
        )
        | bit(stub.linked != transfer.linked, fields::LINKED);
    if fields != 0 {
        let different = Refusal::ExistsWithDifferentFields { fields };
        return Ok(TransferResult::Refused(different));
    }
    // Notes exist only from cluster version 5 on, so this changes no earlier rule.
    let label = Note::read(store, position)?.label;
    if label.needs_terms(store, stub.step)? {
        return Ok(TransferResult::Refused(OTHER_CHAIN));
    }
    Ok(match stub.refusal {
        Some(refusal) => TransferResult::Refused(refusal),
        None => TransferResult::Exists(position),
    })
}

/// Returns true if a transfer and a record refer to the same account. `given` is the reference in the transfer.
/// `number` and `id` are the references in the record, which uses `id` if the account did not exist when the record was
/// written.
///
/// A transfer and its record may refer to the same account in different ways. The account may have been created after
/// the record was written, or the leader may not have known its number when it encoded the transfer. Each id belongs to
/// exactly one number, and neither ever changes, so a comparison of numbers gives the same result as a comparison of
/// ids.
fn is_account<S: Store>(
    store: &mut S,
    given: AccountRef<'_>,
    number: AccountNumber,
    id: &str,
) -> Result<bool, Fault> {
    Ok(match given {
        AccountRef::Number(given) if number != 0 => given == number,
        AccountRef::Number(given) => store.find_account(id)? == Some(given),
        AccountRef::Id(given) if number != 0 => store.find_account(given)? == Some(number),
        AccountRef::Id(given) => given == id,
    })
}

/// Returns the fields in which two steps with the same id differ, as bits of [`fields`].
fn differences(given: Step, recorded: Step) -> u16 {
    match (given, recorded) {
        _ if given == recorded => 0,
        (Step::Hold { .. }, Step::Hold { .. }) => fields::EXPIRES_IN,
        (
            Step::Capture { of, keep, excess },
            Step::Capture {
                of: other,
                keep: kept,
                excess: exceeded,
            },
        ) => {
            bit(of != other, fields::OF)
                | bit(keep != kept, fields::KEEP)
                | bit(excess != exceeded, fields::EXCESS)
        }
        (
            Step::Adjust { of, how, lasts_ns },
            Step::Adjust {
                of: other,
                how: first,
                lasts_ns: lasted_ns,
            },
        ) => {
            bit(of != other, fields::OF)
                | bit(how != first, fields::AMOUNT)
                | bit(lasts_ns != lasted_ns, fields::EXPIRES_IN)
        }
        (Step::Void { .. }, Step::Void { .. }) | (Step::Refund { .. }, Step::Refund { .. }) => {
            fields::OF
        }
        _ => fields::KIND,
    }
}

impl Label {
    /// Returns whether a request without terms cannot stand for a posting with this label and `step`.
    ///
    /// It can if the name is inherited, because a step in a chain of transfers drops it. It can also
    /// stand for a fee, which is a plain posting up to cluster version 4.
    pub(super) fn needs_terms<S: Store>(&self, store: &mut S, step: Step) -> Result<bool, Fault> {
        if *self == Label::default() {
            return Ok(false);
        }
        let is_own = match step.of() {
            Some(earlier) => self.name != Note::read(store, earlier)?.label.name,
            None => self.role != Some(Role::Fee),
        };
        Ok(is_own || self.flags() != 0)
    }
}
