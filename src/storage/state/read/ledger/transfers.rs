//! Reads of transfers.

use std::sync::Arc;

use quorate_machine::change_index::Subject;
use quorate_machine::kinds::Kind;
use quorate_machine::store::HAS_CHANGES;
use quorate_machine::{Position, Record, Step, id, metadata_key, parse_metadata};

use super::ledgers::ledger_of;
use crate::state::archive::rows::Found;
use crate::state::db::Table;
use crate::state::db::layout::AccountFixed;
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
        self.add_mutable_fields(&mut rows)?;
        self.add_earlier_ids(&mut rows)?;
        Ok(rows)
    }

    /// Calls `each` with the transfer at each of `positions`, as its record has it.
    pub(crate) fn recorded_rows(
        &self,
        positions: &[Position],
        mut each: impl FnMut(TransferRow),
    ) -> Result<(), ReadFault> {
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
                    held: step.adjusted_amounts(),
                    left: None,
                }),
                _ => None,
            };
            // A refused transfer may name an account that does not exist.
            let fixed = |number| (number != 0).then(|| self.core.fixed(number)).transpose();
            let (debit, credit) = (fixed(record.debit)?, fixed(record.credit)?);
            let (mut ledger, mut is_changed) = (None, false);
            if let Some(debit) = &debit {
                let live = self.core.read()?;
                let own = &ledger_of(self.core, &live, debit)?.fixed;
                ledger = credit.is_some().then(|| (own.id.clone(), own.scale));
                is_changed = live.accounts.marks(record.debit) & HAS_CHANGES != 0;
            }
            let (ledger, scale) = ledger.unzip();
            let id_of = |account: Option<Arc<AccountFixed>>, given: &str| {
                account.as_ref().map_or(given, |own| &own.id).to_owned()
            };
            each(TransferRow {
                id: match &found {
                    Found::Whole(_) => record.id.to_owned(),
                    Found::Archived(past, _) => past.id.clone().unwrap_or_default(),
                },
                debit_account: id_of(debit, record.debit_id),
                credit_account: id_of(credit, record.credit_id),
                scale,
                ledger,
                amount: record.amount,
                code: record.code,
                linked: record.linked,
                metadata: record.metadata.to_owned(),
                erasable: Vec::new(),
                is_changed,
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

    /// Adds the metadata of the `rows` in which it was changed, and the remainders of holds.
    fn add_mutable_fields(&self, rows: &mut [TransferRow]) -> Result<(), ReadFault> {
        // So far, the flag only says that the debit account has some changed transfer.
        let marked = Vec::from_iter(rows.iter_mut().filter(|row| row.is_changed));
        let positions = Vec::from_iter(marked.iter().map(|row| row.position));
        let changes = self.core.rows_at(&positions, metadata_key)?;
        for (row, change) in marked.into_iter().zip(changes) {
            row.is_changed = change.is_some();
        }
        rows.iter_mut()
            .filter(|row| row.is_changed || row.is_accepted_hold())
            .try_for_each(|row| self.read_mutable_fields(row))
    }

    /// Gives each later step in `rows` the id of the transfer that it refers to.
    fn add_earlier_ids(&self, rows: &mut [TransferRow]) -> Result<(), ReadFault> {
        let steps = rows.iter_mut().filter_map(|row| row.step.as_mut());
        let mut steps = Vec::from_iter(steps.filter_map(|own| Some((own.step.of()?, own))));
        // The earlier transfers of neighbors are often in one chunk.
        steps.sort_unstable_by_key(|(of, _)| *of);
        let positions = Vec::from_iter(steps.iter().map(|(of, _)| *of));
        let mut steps = steps.into_iter();
        self.core.records(&positions, &mut |_, _, found| {
            if let (Some((_, step)), Found::Whole(earlier)) = (steps.next(), found) {
                // The id of a transaction alone stands for all of its postings.
                step.of = earlier.transfer().map(|earlier| {
                    if earlier.linked && !id::is_posting(earlier.id) {
                        id::posting(earlier.id, 1)
                    } else {
                        earlier.id.to_owned()
                    }
                });
            }
            Ok(())
        })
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
}

impl TransferRow {
    fn is_accepted_hold(&self) -> bool {
        self.refusal == 0 && self.kind() == Kind::Hold
    }
}
