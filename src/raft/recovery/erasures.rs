//! Repeats erasures in a restored state before its node starts, so that the new cluster never shows these values.

use std::iter::once;

use anyhow::Context;
use quorate_machine::erasure::{Erasure, ErasureOf};
use quorate_machine::{ALL_POSTINGS, Change, ChangeOf, Command, entry, id};
use quorate_storage::identity::Restoring;
use quorate_storage::state::{ReadFault, State, StateOptions, TransferRow};
use quorate_storage::{Applied, Kind, LogEntry, LogId};

/// A restored state that has personal values. All methods block the thread.
pub struct RestoredValues {
    state: State,
    /// The id of the last entry, in the term in which `node` writes alone.
    last: LogId,
    /// The number of accounts and transfers that have lost values.
    pub erased: u64,
    /// The transfers that keep their values, because a change needs their period file.
    pub unreached: Vec<String>,
}

impl RestoredValues {
    /// Opens the state in `restoring` for the new `node`. Returns `None` if it has no personal values.
    ///
    /// # Errors
    /// If the state cannot be read.
    pub fn open(restoring: &Restoring, node: u64) -> anyhow::Result<Option<RestoredValues>> {
        let state = State::open(&restoring.state_dir(), StateOptions::default())?;
        if !state.view().has_personal_values()? {
            state.close()?;
            return Ok(None);
        }
        let last = state.applied().log_id.context("the backup is empty")?;
        Ok(Some(RestoredValues {
            state,
            last: LogId {
                term: last.term + 1,
                node,
                ..last
            },
            erased: 0,
            unreached: Vec::new(),
        }))
    }

    /// Repeats `erasure`. Its object may not exist yet.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn repeat(&mut self, erasure: &Erasure) -> anyhow::Result<()> {
        let (id, metadata) = (&erasure.id[..], &erasure.metadata()[..]);
        if erasure.of == ErasureOf::Account {
            let of = ChangeOf::Account { id, closed: None };
            return self.apply(Change { of, metadata });
        }
        for row in self.transfers(id)? {
            if row.lacks_metadata {
                self.unreached.push(row.id);
                continue;
            }
            // The original in the later command may be missing, because the metadata had been changed by then.
            let (id, original) = (&row.id[..], &row.metadata[..]);
            let of = ChangeOf::Transfer { id, original };
            self.apply(Change { of, metadata })?;
        }
        Ok(())
    }

    /// Returns the transfer with this `name`, or all postings that it stands for.
    fn transfers(&self, name: &str) -> anyhow::Result<Vec<TransferRow>> {
        let found = self.state.view().read(None, |reading| {
            let Some(first) = name.strip_suffix(ALL_POSTINGS) else {
                return Ok(Vec::from_iter(reading.transfer(name)?));
            };
            let later = (2..=id::POSTINGS_MAX).map(|number| id::posting(first, number));
            let ids = once(first.to_owned()).chain(later);
            ids.map_while(|id| reading.transfer(&id).transpose())
                .collect()
        });
        Ok(found.map_err(ReadFault::into_fault)?.value)
    }

    fn apply(&mut self, change: Change<'_>) -> anyhow::Result<()> {
        self.last.index += 1;
        self.state.apply(&[LogEntry {
            id: self.last,
            kind: Kind::Commands,
            body: entry::assemble(&[Command::Change(change)], 0).into(),
        }])?;
        let erasure = self.state.view().last_erasure()?;
        self.erased += u64::from(erasure.is_some_and(|last| last.index == self.last.index));
        Ok(())
    }

    /// Closes the state, and returns its last entry.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn close(self) -> anyhow::Result<Applied> {
        self.state.close()?;
        Ok(self.state.applied())
    }
}
