//! A temporary state, for tools that derive a state from a journal and then apply entries to it. Its caches are small, and its data
//! goes to the disk early, so it needs little memory even for a long journal.

use std::path::Path;
use std::sync::Arc;

use quorate_machine::{Fault, KeyRange, KeyRecord, KvMeta, Record, Reply, Store};

use super::journal_reader::Journaled;
use crate::state::db::journal::EntryRows;
use crate::state::handle::State;
use crate::state::memory::filter::Sizes;
use crate::state::options::{StateOptions, Tuning};
use crate::state::write::apply::Applier;
use crate::{Applied, LogEntry, LogId, OpenError};

/// A state that is never opened again.
pub struct Scratch(State);

impl Scratch {
    /// Creates an empty state in the empty directory `dir`. The caller removes the directory after it has dropped the state.
    pub fn create(dir: &Path) -> Result<Scratch, OpenError> {
        let options = StateOptions {
            index_flush_journal_bytes: 4 << 20,
            cache_bytes: 16 << 20,
            accounts_bytes: 16 << 20,
            ..StateOptions::default()
        };
        let tuning = Tuning {
            // An index flush that writes files also flushes the memtables.
            ingest_transfers_min: 0,
            filter: Sizes {
                bytes_min: 2 << 20,
                bytes_max: 16 << 20,
            },
            filter_file_ids_min: u64::MAX,
            ..Tuning::new(options)
        };
        Scratch::create_tuned(dir, tuning)
    }

    pub(in crate::state) fn create_tuned(dir: &Path, tuning: Tuning) -> Result<Scratch, OpenError> {
        Ok(Scratch(State::open_tuned(
            &dir.join("state"),
            tuning,
            None,
        )?))
    }

    /// Returns the log time and the digest after the last entry.
    pub(crate) fn applied(&self) -> Applied {
        self.0.applied()
    }

    /// Executes the commands of `entry`, and returns their replies.
    pub(crate) fn execute(&self, entry: &LogEntry) -> Result<Vec<Reply>, Fault> {
        let mut replies = self.0.apply(std::slice::from_ref(entry))?;
        Ok(replies.pop().unwrap_or_default())
    }

    /// Adds an entry from the records that another state has journaled for it. After an error, the state is undefined.
    pub(crate) fn add(&self, entry: &Journaled) -> Result<(), Fault> {
        let (core, index) = (self.0.core(), entry.index);
        {
            let _writer = core.writer.lock();
            let mut live = core.write()?;
            let mut store = Applier::new(&core, &mut live, EntryRows::default().restart(index));
            for record in entry.records().map_err(Fault::new)? {
                if !fits(&mut store, &record)? {
                    return Err(Fault::new(format!(
                        "the state before it contradicts {record:?}"
                    )));
                }
                store.append(&record)?;
            }
            let mut rows = store.into_rows();
            rows.time_ns = entry.time_ns;
            live.end_entry(index, entry.time_ns);
            live.overlay.bytes += size_of::<EntryRows>() + rows.bytes();
            live.overlay.entries.insert(index, Arc::new(rows));
            let mut applied = core.applied.lock();
            // The journal does not name the leader of an entry.
            applied.log_id = Some(LogId {
                term: 0,
                node: 0,
                index,
            });
            (applied.time_ns, applied.digest) = (entry.time_ns, entry.digest);
        }
        // This writes the results to the tables and starts an index flush, if these steps are due.
        self.0.apply(&[]).map(drop)
    }

    /// Lets `read` look at the state as the state machine sees it.
    pub(crate) fn read<T>(
        &self,
        read: impl FnOnce(&mut dyn Store) -> Result<T, Fault>,
    ) -> Result<T, Fault> {
        let core = self.0.core();
        let mut live = core.write()?;
        read(&mut Applier::new(&core, &mut live, EntryRows::default()))
    }
}

/// Returns whether `record` is consistent with the state before it. A store trusts the records that it gets.
fn fits(store: &mut impl Store, record: &Record<'_>) -> Result<bool, Fault> {
    if let Some(new) = record.transfer()
        && store.find_transfer(new.id)?.is_some()
    {
        return Ok(false);
    }
    let account = |number| store.load_account(number).ok().flatten();
    Ok(match record {
        Record::Transfer(new) => new.check(account).is_ok(),
        Record::Step(new) => new.check(account).is_ok(),
        Record::CreditLimit(new) => account(new.account).is_some(),
        Record::LedgerCreated(new) => {
            new.number == store.ledger_count() + 1 && store.find_ledger(new.id).is_none()
        }
        Record::AccountCreated(new) => {
            new.number == store.account_count() + 1
                && store.ledger(new.ledger).is_some()
                && store.find_account(new.id)?.is_none()
        }
        Record::ReplyStored(new) => store.find_reply(new.key)?.is_none(),
        Record::ReplyForgotten(old) => store
            .find_reply(old.key)?
            .is_some_and(|reply| reply.at == old.at),
        _ => match record.of_key() {
            Some(KeyRecord::Was(old)) => key_meta(store, old.key)? == Some(old.meta),
            Some(KeyRecord::Deleted { key, .. }) => key_meta(store, key)?.is_some(),
            Some(KeyRecord::Put(_)) | None => true,
        },
    })
}

fn key_meta(store: &mut impl Store, key: &[u8]) -> Result<Option<KvMeta>, Fault> {
    let mut found = None;
    store.scan_keys(&KeyRange::key(key), &mut |_, meta, _| {
        found = Some(meta);
        false
    })?;
    Ok(found)
}
