//! Reads the changes of the state in the order of the log, for clients that follow them.
//!
//! Each read returns the changes of whole entries, so its result depends only on the log index where it begins. Changes of keys exist only
//! in the journal. Changes of the ledger also come from period files.

use std::collections::hash_map::Entry;
use std::collections::{BTreeSet, HashMap};
use std::ops;

use quorate_machine::closes::{
    Boundary, CloseDigest, parse_boundary_key, parse_digest_key, parse_zone_key,
};
use quorate_machine::day::Day;
use quorate_machine::id::LedgerNumber;
use quorate_machine::notes::ByPosition;
use quorate_machine::rows::LedgerRow;
use quorate_machine::store::{FROZEN, HAS_ADDED_LIMITS, parse_mark, parse_row};
use quorate_machine::zone::Zone;
use quorate_machine::{Changed, Position, Record};

use crate::state::db::Caching;
use crate::state::memory::closes::Closes;
use crate::state::read::journal::records::PART_BYTES;
use crate::state::read::reading::Reading;
use crate::state::read::{AccountRow, At, TransferRow};
use crate::state::read_fault::ReadFault;

/// A change of the ledger. Ledgers, accounts and transfers are as they are when the change is read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StateChange {
    /// A ledger was created.
    Ledger(LedgerRow),
    /// An account was created.
    Account(AccountRow),
    /// An account was closed or opened again, or its metadata, credit limit or freeze was changed.
    AccountChanged(AccountRow),
    /// A transfer, a hold or a step was accepted.
    Transfer(TransferRow),
    /// The metadata of a transfer or the dispute about it was changed.
    TransferChanged(TransferRow),
    /// A hold has expired.
    Expired(TransferRow),
    /// A close has got its digest.
    Digest(NewDigest),
}

/// The digest that a close has got.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NewDigest {
    /// Id of the ledger.
    pub ledger: String,
    /// The first day that the close has left open.
    pub before: Day,
    /// The SHA-256 of its file.
    pub sha256: [u8; 32],
}

/// The changes of consecutive entries with the positions of their records. The log index is that of the last of these entries.
pub type StateChanges = At<Vec<(Position, StateChange)>>;

/// A close that has begun, or a time zone that an existing ledger has got. Either can change the dates of transfers.
#[derive(Debug)]
pub struct NewClose {
    /// Position of its first record.
    pub at: Position,
    /// Id of the ledger.
    pub ledger: String,
    /// The first open day, unless only the time zone is new.
    pub before: Option<Day>,
    /// The time zone of the days.
    pub zone: Zone,
    /// The days that were open until then, with their log times.
    pub days: Vec<(Day, ops::Range<u64>)>,
}

impl Reading<'_> {
    /// Returns the next changes after the entry at `index`, without refusals. If `only` names ledgers, it leaves out the new accounts and transfers of the others.
    /// The closes come apart from the other changes.
    pub fn changes_of_ledgers(
        &self,
        index: u64,
        only: Option<&BTreeSet<String>>,
    ) -> Result<(StateChanges, Vec<NewClose>), ReadFault> {
        let is_wanted = |ledger| {
            let Some(only) = only else { return Ok(true) };
            let live = self.core.read()?;
            Ok::<_, ReadFault>(
                live.ledger(ledger)
                    .is_none_or(|ledger| only.contains(&ledger.fixed.id)),
            )
        };
        let mut accounts = HashMap::new();
        let mut is_wanted_account = |number| {
            if only.is_none() {
                return Ok(true);
            }
            Ok::<_, ReadFault>(match accounts.entry(number) {
                Entry::Occupied(known) => *known.get(),
                Entry::Vacant(new) => *new.insert(is_wanted(self.core.fixed(number)?.ledger)?),
            })
        };
        let (mut value, mut transfers, mut closes) = (Vec::new(), Vec::new(), Vec::new());
        let mut each = |at, _, record: Record<'_>| {
            if let Record::AccountCreated(new) = &record
                && !is_wanted(new.ledger)?
            {
                return Ok(());
            }
            if let Record::LedgerRow(key, Some(boundary)) = record
                && let Some(ledger) = parse_boundary_key(key)
                && is_wanted(ledger)?
            {
                let before = parse_row::<Boundary>(boundary)?.before;
                closes.push(self.new_close(at, ledger, Some(before))?);
            }
            if let Record::LedgerRow(key, _) = record
                && let Some(ledger) = parse_zone_key(key)
                && is_wanted(ledger)?
                && !self.is_created_in(ledger, at.index)?
            {
                closes.push(self.new_close(at, ledger, None)?);
            }
            match record.transfer() {
                Some(transfer) if transfer.refusal != 0 => {}
                // Transfers are read together, because they share chunks and accounts.
                Some(transfer) => {
                    transfers.extend(is_wanted_account(transfer.debit)?.then_some(at))
                }
                None => value.extend(self.ledger_change(&record)?.map(|change| (at, change))),
            }
            Ok(())
        };
        let last = self.index.max(index);
        let entries = [index, last];
        let index = self
            .core
            .follow_ledger(entries, PART_BYTES, Caching::Fill, &mut each)?;
        for row in self.transfers_at(&transfers)? {
            if let Some(archived) = row.archived {
                return Err(ReadFault::Archived(archived));
            }
            value.push((row.position, StateChange::Transfer(row)));
        }
        value.sort_by_key(|(at, _)| *at);
        Ok((At { index, value }, closes))
    }

    fn is_created_in(&self, ledger: LedgerNumber, index: u64) -> Result<bool, ReadFault> {
        let live = self.core.read()?;
        let found = live.ledger(ledger);
        Ok(found.is_some_and(|found| found.fixed.created.index == index))
    }

    fn new_close(
        &self,
        at: Position,
        ledger: LedgerNumber,
        before: Option<Day>,
    ) -> Result<NewClose, ReadFault> {
        let Closes {
            all,
            days,
            created_ns,
            ..
        } = self.core.closes(ledger)?;
        let time_ns = self.view.time_after(at.index - 1)?.unwrap_or(created_ns);
        let was_open = all
            .iter()
            .map(|close| close.before)
            .rfind(|day| Some(*day) < before);
        let first = days
            .date(None, created_ns)
            .max(was_open.unwrap_or(Day::FIRST));
        let times = |day: Day| (day, days.start_ns(day)..days.start_ns(day.next()));
        let ledger = self
            .core
            .read()?
            .ledger(ledger)
            .map(|found| found.fixed.id.clone());
        Ok(NewClose {
            at,
            ledger: ledger.unwrap_or_default(),
            before,
            zone: days.zone(),
            days: first.through(days.date(None, time_ns)).map(times).collect(),
        })
    }

    fn new_digest(&self, key: &[u8], row: &[u8]) -> Result<Option<NewDigest>, ReadFault> {
        let (sha256, live) = (
            parse_row::<CloseDigest>(row)?.file.sha256,
            self.core.read()?,
        );
        Ok(parse_digest_key(key).and_then(|(ledger, before)| {
            Some(NewDigest {
                ledger: live.ledger(ledger)?.fixed.id.clone(),
                before,
                sha256,
            })
        }))
    }

    /// Returns the change of the ledger in a record that is not a transfer.
    fn ledger_change(&self, record: &Record<'_>) -> Result<Option<StateChange>, ReadFault> {
        let transfer = |at| self.transfers_at(&[at]).map(|mut rows| rows.pop());
        let account = |id: &str| Ok::<_, ReadFault>(self.account(id)?.map(|found| found.row));
        Ok(match *record {
            Record::LedgerCreated(new) => self.view.ledger(new.id)?.value.map(StateChange::Ledger),
            Record::AccountCreated(new) => account(new.id)?.map(StateChange::Account),
            Record::Ended(ended) => transfer(ended.hold)?.map(StateChange::Expired),
            Record::CreditLimit(limit) if !limit.is_new => {
                let id = self.core.fixed(limit.account)?.id.clone();
                account(&id)?.map(StateChange::AccountChanged)
            }
            Record::LedgerRow(key @ [kind, ..], _) if *kind == ByPosition::Disputes as u8 => {
                let chargeback = ByPosition::position(key).map(transfer).transpose()?;
                chargeback.flatten().map(StateChange::TransferChanged)
            }
            Record::LedgerRow(key, Some(row)) if parse_digest_key(key).is_some() => {
                self.new_digest(key, row)?.map(StateChange::Digest)
            }
            Record::LedgerRow(key, _) => match parse_mark(key) {
                Some((number, FROZEN | HAS_ADDED_LIMITS)) => {
                    account(&self.core.fixed(number)?.id)?.map(StateChange::AccountChanged)
                }
                _ => None,
            },
            Record::Changed(change) => match change.of {
                // The change that creates the account already shows its metadata.
                Changed::Account { is_new: true, .. } => None,
                Changed::Account { id, .. } => account(id)?.map(StateChange::AccountChanged),
                Changed::Transfer { at, .. } => transfer(at)?.map(StateChange::TransferChanged),
            },
            _ => None,
        })
    }
}
