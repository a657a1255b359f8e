//! Reads of transfers.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use quorate_machine::change_index::Subject;
use quorate_machine::kinds::Kind;
use quorate_machine::store::HAS_CHANGES;
use quorate_machine::{Position, Record, Step, id, metadata_key, parse_metadata};

use super::ledgers::ledger_of;
use crate::state::archive::rows::Found;
use crate::state::db::Table;
use crate::state::read::reading::Reading;
use crate::state::read::{StepRow, TransferRow};
use crate::state::read_fault::ReadFault;

impl Reading<'_> {
    /// Returns a transfer by id, posted or refused.
    pub fn transfer(&self, id: &str) -> Result<Option<TransferRow>, ReadFault> {
        let at = self
            .core
            .transfer_position(id)?
            .filter(|at| at.index <= self.index);
        at.map(|at| self.transfer_at(at, id)).transpose()
    }

    /// Returns the transfer for each of `ids`, as far as a later step needs it: without metadata,
    /// [`StepRow::of`] and [`StepRow::left`]. Each chunk of the journal is read only once.
    pub fn earlier_transfers(&self, ids: &[&str]) -> Result<Vec<Option<TransferRow>>, ReadFault> {
        let positions = self.core.transfer_positions(ids)?.into_iter().zip(0..);
        let mut found = Vec::from_iter(positions.filter_map(|(at, place)| Some((at?, place))));
        found.retain(|(at, _)| at.index <= self.index);
        found.sort_unstable();
        let (positions, places): (Vec<_>, Vec<_>) = found.into_iter().unzip();
        let mut places = places.into_iter();
        let mut rows = vec![None; ids.len()];
        self.recorded_rows(&positions, |mut row| {
            let place = places.next().expect("each position has one row");
            // The stub of an archived transfer has no id.
            ids[place].clone_into(&mut row.id);
            (row.metadata, row.is_changed) = (String::new(), false);
            rows[place] = Some(row);
        })?;
        Ok(rows)
    }

    /// Returns the transfer `id`, which must be at the position `at`.
    pub fn transfer_at(&self, at: Position, id: &str) -> Result<TransferRow, ReadFault> {
        let mut row = self
            .transfers_at(&[at])?
            .pop()
            .expect("each position has a row");
        if row.archived.is_some() {
            id.clone_into(&mut row.id);
        }
        Ok(row)
    }

    /// Returns the transfer at each of `positions`. An archived one can have an empty id.
    pub fn transfers_at(&self, positions: &[Position]) -> Result<Vec<TransferRow>, ReadFault> {
        let mut rows = Vec::with_capacity(positions.len());
        self.recorded_rows(positions, |row| rows.push(row))?;
        for row in &mut rows {
            self.complete(row)?;
        }
        Ok(rows)
    }

    /// Calls `each` with the transfer at each of `positions`, without what [`Reading::complete`] adds.
    /// Reads every account only once.
    pub(crate) fn recorded_rows(
        &self,
        positions: &[Position],
        mut each: impl FnMut(TransferRow),
    ) -> Result<(), ReadFault> {
        let mut accounts: BTreeMap<u64, AccountOfTransfer> = BTreeMap::new();
        self.core.records(positions, &mut |at, time_ns, found| {
            let (decoded, archived, lacks_metadata) = match &found {
                Found::Whole(record) => (*record, None, false),
                Found::Archived(past, period) => {
                    let archived = Box::new(period.archived());
                    (past.as_record(), Some(archived), past.metadata.is_some())
                }
            };
            let what = format_args!("of transfer {at}");
            let record = self
                .core
                .db
                .intact(Table::Journal, what, decoded.transfer())?;
            let step = match &decoded {
                Record::Step(step) => Some(StepRow {
                    step: step.step,
                    of: None,
                    all: step.all,
                    ends_ns: step.ends_ns,
                    left: None,
                }),
                _ => None,
            };
            let mut account = |number, id: &str| {
                Ok::<_, ReadFault>(match accounts.entry(number) {
                    // A refused transfer may name an account that does not exist.
                    _ if number == 0 => AccountOfTransfer {
                        id: id.to_owned(),
                        ..AccountOfTransfer::default()
                    },
                    Entry::Occupied(known) => known.get().clone(),
                    Entry::Vacant(new) => new.insert(self.account_of_transfer(number)?).clone(),
                })
            };
            let debit = account(record.debit, record.debit_id)?;
            let credit = account(record.credit, record.credit_id)?;
            each(TransferRow {
                id: match &found {
                    Found::Whole(_) => record.id.to_owned(),
                    Found::Archived(past, _) => past.id.clone().unwrap_or_default(),
                },
                debit_account: debit.id,
                credit_account: credit.id,
                scale: debit.scale.filter(|_| credit.ledger.is_some()),
                ledger: debit.ledger.filter(|_| credit.ledger.is_some()),
                amount: record.amount,
                code: record.code,
                linked: record.linked,
                metadata: record.metadata.to_owned(),
                is_changed: debit.has_changes,
                index: 0,
                refusal: record.refusal,
                debit_after: record.debit_after,
                credit_after: record.credit_after,
                position: at,
                time_ns,
                step: step.filter(|step| step.step != Step::Transfer),
                archived,
                lacks_metadata,
            });
            Ok(())
        })
    }

    /// Adds the fields that the record of a transfer lacks. These are the metadata if it was changed, the remainder of a hold, and the
    /// id of the transfer that a step refers to.
    fn complete(&self, row: &mut TransferRow) -> Result<(), ReadFault> {
        if row.is_changed || row.is_accepted_hold() {
            self.read_mutable_fields(row)?;
        }
        let Some(step) = &mut row.step else {
            return Ok(());
        };
        if let Some(of) = step.step.of() {
            self.core.records(&[of], &mut |_, _, found| {
                let Found::Whole(earlier) = found else {
                    return Ok(());
                };
                // The id of a transaction alone stands for all of its postings.
                step.of = earlier.transfer().map(|earlier| {
                    match earlier.linked && !id::is_posting(earlier.id) {
                        true => id::posting(earlier.id, 1),
                        false => earlier.id.to_owned(),
                    }
                });
                Ok(())
            })?;
        }
        Ok(())
    }

    /// Sets the metadata of `row`, and the remainder of a hold.
    fn read_mutable_fields(&self, row: &mut TransferRow) -> Result<(), ReadFault> {
        let state = self.lock()?;
        if row.is_accepted_hold()
            && let Some(step) = &mut row.step
        {
            step.left = Some(state.left_of_hold(row.position, row.amount)?);
            row.index = self.index;
        }
        let (key, is_forgotten) = (metadata_key(row.position), state.has_forgotten_rows());
        let mut changed = parse_metadata(if is_forgotten {
            self.core.auxiliary_row(state.present(), &key)?
        } else {
            state.lasting_row(&key)?
        })?;
        drop(state);
        if is_forgotten
            && changed.is_some()
            && let Some(old) = self
                .change_index()?
                .before_first(Subject::Transfer(row.position))?
        {
            changed = Some(old.metadata);
        }
        row.is_changed = changed.is_some();
        if let Some(metadata) = changed {
            (row.metadata, row.index, row.lacks_metadata) = (metadata, self.index, false);
        }
        Ok(())
    }

    fn account_of_transfer(&self, number: u64) -> Result<AccountOfTransfer, ReadFault> {
        let fixed = self.core.fixed(number)?;
        let live = self.core.read()?;
        let ledger = ledger_of(self.core, &live, &fixed)?;
        let marks = live.accounts.marks(number);
        Ok(AccountOfTransfer {
            id: fixed.id,
            scale: Some(ledger.fixed.scale),
            ledger: Some(ledger.fixed.id),
            has_changes: marks & HAS_CHANGES != 0,
        })
    }
}

impl TransferRow {
    fn is_accepted_hold(&self) -> bool {
        self.refusal == 0 && self.kind() == Kind::Hold
    }
}

/// The fields of an account that the rows of its transfers need.
#[derive(Clone, Default)]
struct AccountOfTransfer {
    id: String,
    /// Id of its ledger. `None` if the account does not exist.
    ledger: Option<String>,
    scale: Option<u8>,
    /// Set if the metadata of a transfer that debits the account was changed.
    has_changes: bool,
}
