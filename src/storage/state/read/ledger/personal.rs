//! Puts [personal values](quorate_machine::personal) in place of their hashes. All other reads show metadata as it is stored.
//!
//! The values are always the present ones, whichever state is read, because no past may bring an erased value back.

use quorate_machine::personal::{self, Values};

use crate::state::read::reading::Reading;
use crate::state::read::{AccountRow, TransferRow};
use crate::state::read_fault::ReadFault;

impl Reading<'_> {
    /// Gives `rows` their personal values. A pair that has none any longer is left out.
    pub fn fill_transfers(&self, rows: &mut [TransferRow]) -> Result<(), ReadFault> {
        let has_hashes = |row: &&mut TransferRow| personal::may_have_hashes(&row.metadata);
        let rows = Vec::from_iter(rows.iter_mut().filter(has_hashes));
        if rows.is_empty() {
            return Ok(());
        }
        let positions = Vec::from_iter(rows.iter().map(|row| row.position));
        let found = self.core.rows_at(&positions, personal::transfer_key)?;
        for (row, values) in rows.into_iter().zip(found) {
            let values = Values::parse(values.as_deref())?;
            let filled = values.fill_and_list(&row.metadata, &mut row.erasable);
            row.metadata = filled.into_owned();
        }
        Ok(())
    }

    /// Does the same as [`Reading::fill_transfers`] for an account.
    pub fn fill_account(&self, row: &mut AccountRow) -> Result<(), ReadFault> {
        if personal::may_have_hashes(&row.metadata)
            && let Some(number) = self.core.account_number(&row.id)?
        {
            let key = personal::account_key(number);
            let values = self.core.auxiliary_row(&*self.core.read()?, &key)?;
            let values = Values::parse(values.as_deref())?;
            let filled = values.fill_and_list(&row.metadata, &mut row.erasable);
            row.metadata = filled.into_owned();
        }
        Ok(())
    }
}
