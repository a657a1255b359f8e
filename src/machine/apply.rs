//! Applies a log entry to the state.

use crate::authors::{AuthorList, AuthorsRecord};
use crate::commands::Command;
use crate::commands::personal::ask_for_wipe;
use crate::commands::{LogPoint, Reviser, Touched};
use crate::fault::Fault;
use crate::new_transfer::NewTransfer;
use crate::record::Record;
use crate::record::keys::ModIndex;
use crate::reply::{Refusal, Reply};
use crate::store::Store;
use crate::{entry, expiry, hiding, idempotency, since};

/// The result of applying a log entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outcome {
    /// Log time of the entry, in nanoseconds since 1970. It is later than the log time of every earlier entry.
    pub time_ns: u64,
    /// Cluster version that the state has at least after the entry: see [`entry::CLUSTER_VERSION`].
    pub cluster_version: u8,
    /// The replies to the commands of the entry, in order.
    pub replies: Vec<Reply>,
}

/// A log entry with its commands. A store can prepare for them before it locks its state.
#[derive(Debug)]
pub struct DecodedEntry<'a> {
    index: u64,
    entry: entry::Entry<'a>,
    commands: Vec<entry::Authored<'a>>,
}

impl<'a> DecodedEntry<'a> {
    /// Decodes the entry at the log `index`.
    ///
    /// # Errors
    /// If the bytes are not a valid entry, or if the entry has a newer version.
    pub fn new(bytes: &'a [u8], index: u64) -> Result<DecodedEntry<'a>, Fault> {
        let entry = entry::Entry::parse(bytes).map_err(|what| invalid(index, &what))?;
        // A damaged entry can claim far more commands than it has.
        let mut commands = Vec::with_capacity(entry.count.min(256) as usize);
        for command in entry.authored() {
            commands.push(command.map_err(|what| invalid(index, &what))?);
        }
        Ok(DecodedEntry {
            index,
            entry,
            commands,
        })
    }

    /// Adds a `command` to an entry that goes to no log, and so needs no bytes.
    pub fn push(&mut self, command: Command<'a>) {
        self.entry.count = self.entry.count.saturating_add(1);
        self.commands.push((None, command));
    }

    /// Calls `each` with each transfer that the entry asks for.
    #[inline]
    pub fn transfers(&self, mut each: impl FnMut(&NewTransfer<'a>)) {
        for (_, command) in &self.commands {
            let command = command.unwrapped();
            if let Command::Transfers(batch) = command {
                batch.iter().for_each(&mut each);
            } else if let Command::Postings(postings) = command {
                postings.iter().for_each(|new| each(&new.transfer));
            }
        }
    }
}

fn invalid(index: u64, what: &str) -> Fault {
    Fault::new(format!("log entry {index}: {what}"))
}

/// Applies an entry of this `term` to `store`. `last_time_ns` is the log time of the previous entry. When the function returns, the
/// journal of `store` contains all changes that the entry made. The caller must write these changes to the disk.
///
/// # Errors
/// If the store failed. The state is then undefined, and the node must stop.
///
/// # Panics
/// If the debits and credits of a ledger differ after the entry. In that case, the state is wrong, and the node must
/// not serve reads from it.
pub fn apply<S: Store>(
    decoded: &DecodedEntry<'_>,
    term: u64,
    last_time_ns: u64,
    store: &mut S,
) -> Result<Outcome, Fault> {
    let DecodedEntry { index, entry, .. } = *decoded;
    let time_ns = log_time(last_time_ns, entry.stamp_ns).map_err(|what| invalid(index, &what))?;
    let mut reviser = Reviser::new(index, time_ns, entry.saves_space);
    reviser.raise_cluster_version(store, entry.cluster_version)?;
    expiry::fire_due(store, &mut reviser, term, last_time_ns, entry.count)?;
    let mut replies = Vec::with_capacity(decoded.commands.len());
    let mut touched = Touched::default();
    let mut authors = AuthorList::default();
    // The first cluster version at which the authors of this entry belong to the books.
    let mut lasting_from = None;
    let point = LogPoint { index, time_ns };
    for ((author, command), position) in decoded.commands.iter().zip(0..) {
        let at = ModIndex {
            index,
            command: position,
        };
        let first_record = store.record_count();
        let mut execute = |store: &mut S, command: &Command<'_>| {
            let Command::Personal(personal) = command else {
                return command.execute(store, at, time_ns, &mut touched, &mut reviser);
            };
            hiding::execute(store, personal, point, |store, hidden| {
                hidden.execute(store, at, time_ns, &mut touched, &mut reviser)
            })
        };
        let reply = if let Command::Keyed(keyed) = command {
            match idempotency::known(store, keyed)? {
                Some(reply) => {
                    if let Command::Personal(_) = *keyed.command {
                        ask_for_wipe(store, point)?;
                    }
                    reply
                }
                None => {
                    let reply = execute(store, &keyed.command)?;
                    // The leader proposes a deferred command again, with the same key.
                    if reply != Reply::Refused(Refusal::Deferred) {
                        idempotency::remember(store, keyed, time_ns, &reply)?;
                    }
                    reply
                }
            }
        } else {
            execute(store, command)?
        };
        if let Some(author) = author {
            authors.add(first_record..store.record_count(), author);
            if matches!(reply, Reply::Transfers(_)) {
                lasting_from = Some(since::LASTING_DETAILS);
            } else if command.is_of_ledger() {
                lasting_from.get_or_insert(since::FACTS);
            }
        }
        replies.push(reply);
    }
    if time_ns == entry.stamp_ns {
        expiry::follow_clock(store, term)?;
    }
    let authors_last = match lasting_from {
        Some(version) => reviser.cluster_version(store)? >= version,
        None => false,
    };
    reviser.end(store)?;
    if let Some(list) = authors.encode() {
        let record = if authors_last {
            Record::LedgerAuthors
        } else {
            Record::Authors
        };
        store.append(&record(AuthorsRecord(&list)))?;
    }
    touched.assert_balanced(store);
    Ok(Outcome {
        time_ns,
        cluster_version: entry.cluster_version,
        replies,
    })
}

/// Returns the log time of an entry. It is normally `stamp_ns`, the time that the leader set. If that time is not later
/// than the log time of the previous entry, the result is one nanosecond later than the previous log time. Log time
/// therefore always advances, even if the clock of a new leader is behind that of an earlier one.
#[inline]
pub fn log_time(last_time_ns: u64, stamp_ns: u64) -> Result<u64, String> {
    let earliest = last_time_ns
        .checked_add(1)
        .ok_or("log time has reached its maximum of 64 bits")?;
    Ok(stamp_ns.max(earliest))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn log_time_never_stands_still_nor_runs_backwards() {
        assert_eq!(log_time(0, 0), Ok(1));
        assert_eq!(log_time(10, 9), Ok(11));
        assert_eq!(log_time(10, 11), Ok(11));
        assert_eq!(log_time(10, 500), Ok(500));
        assert!(log_time(u64::MAX, 5).is_err());
    }
}
