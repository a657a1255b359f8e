//! The conditions of a list of transfers, and the one place that compares a transfer with them.

use quorate_machine::day::Day;
use quorate_machine::kinds::{Dispute, Kind, Status};
use quorate_machine::metadata;
use quorate_machine::zone::Zone;

use super::calendars::Calendars;
use super::inheritance::Inheritance;
use super::part::ListScope;
use super::sides::Side;
use crate::state::read::reading::Reading;
use crate::state::read::{Order, TransferRow};
use crate::state::read_fault::ReadFault;

/// The transfers that a query without a status selects.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Listed {
    /// The transfers that moved money.
    #[default]
    Transfers,
    /// Also the steps that move no money, because each leads to the steps of a payment.
    Steps,
    /// Also refusals, because each stands for its transaction.
    Transactions,
}

/// Limits for the dates of the transfers.
#[derive(Clone, Copy, Debug)]
pub struct Dates {
    /// The first day.
    pub from: Option<Day>,
    /// The day after the last one.
    pub to: Option<Day>,
}

/// The conditions of a list of transfers. By default, it has all that moved money, the oldest first.
#[derive(Clone, Debug, Default)]
pub struct TransferQuery {
    /// The selection that applies if `status` is `None`.
    pub listed: Listed,
    /// The direction of the list, which is sorted by log time.
    pub order: Order,
    /// Id of one of the two accounts.
    pub account: Option<String>,
    /// The side of that account.
    pub side: Side,
    /// Beginning of the id of one of the two accounts.
    pub prefix: Option<String>,
    /// Id of the ledger.
    pub ledger: Option<String>,
    /// Code of the transfers.
    pub code: Option<u32>,
    /// The first log time, in nanoseconds since 1970.
    pub from_ns: Option<u64>,
    /// The log time after the last one.
    pub to_ns: Option<u64>,
    /// Limits for the dates.
    pub dates: Option<Dates>,
    /// The time zone of the dates. `None` stands for that of each ledger.
    pub zone: Option<Zone>,
    /// Pairs of metadata, as a canonical JSON object.
    pub metadata: String,
    /// Set if later steps count as if they had the metadata of their earlier transfers.
    pub inherits: bool,
    /// Kind of the transfers.
    pub kind: Option<Kind>,
    /// Status of the transfers.
    pub status: Option<Status>,
    /// Name of the token that has posted them.
    pub author: Option<String>,
    /// Set if only forced transfers count.
    pub is_forced: bool,
    /// Only chargebacks in one of these states count.
    pub disputes: Option<&'static [Dispute]>,
}

impl TransferQuery {
    /// Returns whether the list can have transfers that moved no money.
    pub fn recorded(&self) -> ListScope {
        let has_only_posted = match self.status {
            Some(status) => status == Status::Posted,
            None => {
                self.listed == Listed::Transfers
                    && !self.inherits
                    && self.kind.is_none_or(Kind::moves)
            }
        };
        if has_only_posted {
            ListScope::Posted
        } else {
            ListScope::All
        }
    }

    /// Returns whether this is the list of the open holds of an account, the oldest first.
    pub fn is_of_open_holds(&self) -> bool {
        self.status == Some(Status::Held)
            && self.account.is_some()
            && self.order == Order::Ascending
    }

    /// Returns whether the list needs no index that has begun after those of accounts and of metadata.
    pub fn is_plain(&self) -> bool {
        self.listed == Listed::Transfers
            && (matches!(self.status, None | Some(Status::Posted)) || self.is_of_open_holds())
            && (self.kind.is_none() && self.prefix.is_none() && self.author.is_none())
            && !(self.inherits || self.is_forced || self.disputes.is_some())
    }

    /// Keeps the `rows` that meet the conditions other than the log time, or may do so with their missing period files.
    pub(crate) fn retain(
        &self,
        reading: &Reading<'_>,
        calendars: &mut Calendars,
        is_seen: &dyn Fn(&TransferRow) -> bool,
        mut rows: Vec<TransferRow>,
    ) -> Result<Vec<TransferRow>, ReadFault> {
        rows.retain(|row| self.has_fields(row) && self.has_status(row) && is_seen(row));
        if self.author.is_some() {
            let mut authors = reading.authors(&rows)?.into_iter();
            rows.retain(|_| authors.next().flatten() == self.author);
        }
        // A fee does not make a capture an ordinary payment.
        let skips_parts = self.listed == Listed::Transactions && self.kind == Some(Kind::Transfer);
        if self.is_forced || skips_parts {
            let mut notes = reading.notes(&rows)?.into_iter();
            rows.retain(|_| {
                let note = notes.next().unwrap_or_default();
                (note.label.is_forced || !self.is_forced)
                    && (note.part_of.is_none() || !skips_parts)
            });
        }
        if let Some(wanted) = self.disputes {
            for (note, row) in reading.notes(&rows)?.iter().zip(std::mem::take(&mut rows)) {
                if reading
                    .dispute(&row, note)?
                    .is_some_and(|own| wanted.contains(&own))
                {
                    rows.push(row);
                }
            }
        }
        if self.dates.is_none() && self.metadata.is_empty() {
            return Ok(rows);
        }
        let mut inheritance = Inheritance::new(reading, &self.metadata, is_seen);
        let mut kept = Vec::new();
        for row in rows {
            let has = |pair| metadata::pairs(&row.metadata).any(|own| own == pair);
            let has_metadata = if self.inherits {
                inheritance.matches(&row)?
            } else {
                row.lacks_metadata || metadata::pairs(&self.metadata).all(has)
            };
            if has_metadata && self.has_date(reading, calendars, &row)? {
                kept.push(row);
            }
        }
        Ok(kept)
    }

    fn has_fields(&self, row: &TransferRow) -> bool {
        let (debit, credit) = (&row.debit_account, &row.credit_account);
        let has_account = |id: &String| {
            (id == debit && self.side != Side::Credit) || (id == credit && self.side != Side::Debit)
        };
        let has_prefix = |prefix| debit.starts_with(prefix) || credit.starts_with(prefix);
        self.account.as_ref().is_none_or(has_account)
            && self.prefix.as_deref().is_none_or(has_prefix)
            && (self.ledger.is_none() || self.ledger == row.ledger)
            && self.code.is_none_or(|code| code == row.code)
            && self.kind.is_none_or(|kind| kind == row.kind())
    }

    fn has_status(&self, row: &TransferRow) -> bool {
        match (self.status, row.status()) {
            (Some(Status::Voided), _) if row.kind() != Kind::Hold => false,
            (Some(wanted), own) => wanted == own,
            (None, Status::Refused) => {
                self.listed == Listed::Transactions && self.metadata.is_empty()
            }
            (None, own) => own == Status::Posted || self.recorded() == ListScope::All,
        }
    }

    fn has_date(
        &self,
        reading: &Reading<'_>,
        calendars: &mut Calendars,
        row: &TransferRow,
    ) -> Result<bool, ReadFault> {
        let Some(Dates { from, to }) = self.dates else {
            return Ok(true);
        };
        let calendar = calendars.of(reading.view, row.ledger.as_deref())?;
        let is_closed = row.is_posted() && Some(row.position) < calendar.open_from;
        let date = calendar.date_of(row);
        let is_within = from <= Some(date) && to.is_none_or(|to| date < to);
        Ok(!is_closed && (is_within || row.lacks_metadata))
    }

    /// Returns whether the list cannot show `row` without its missing period file. An open hold still
    /// binds money, so its id is enough, unless a filter asks for its metadata.
    pub(crate) fn needs_file(&self, row: &TransferRow) -> bool {
        let is_in_doubt = row.lacks_metadata && (self.dates.is_some() || !self.metadata.is_empty());
        row.archived.is_some()
            && (self.status != Some(Status::Held) || row.id.is_empty() || is_in_doubt)
    }
}
