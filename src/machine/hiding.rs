//! Keeps [personal values](crate::personal) out of the records of a command.
//!
//! The leader wraps each command that has such values in a [`PersonalCommand`]. The state machine replaces them by their hashes,
//! executes the result like any other command, and then stores the values of what was created. So no other rule ever sees a value.
//!
//! - A repetition is compared by the names of its personal pairs, but not by their values. It stores nothing.
//! - A refused transfer can never be changed, so its values are not stored.
//! - Each posting of a transaction has its own copy of the values, with the same salts.

mod old_data;
#[cfg(test)]
mod tests;

use std::borrow::Cow;

use crate::commands::personal::ask_for_wipe;
use crate::commands::{Change, Command, LogPoint, NewAccount, PersonalCommand};
use crate::fault::Fault;
use crate::id;
use crate::new_transfer::NewTransfer;
use crate::personal::{self, Seed, Values};
use crate::record::transfers::METADATA_LEN_MAX;
use crate::reply::{Existence, Refusal, Reply, TransferResult};
use crate::store::Store;

/// Returns true if `command` gives a value to a personal name, and therefore must be wrapped.
pub fn is_needed(command: &Command<'_>) -> bool {
    if let Command::Transfers(batch) = command {
        // This is the path of most transfers, and it allocates nothing.
        for transfer in batch {
            if !transfer.metadata.is_empty() && personal::has_values(transfer.metadata) {
                return true;
            }
        }
        return false;
    }
    if let Command::Postings(postings) = command {
        let mut all = postings.iter();
        return all.any(|posting| personal::has_values(posting.transfer.metadata));
    }
    if let Command::Change(Change { metadata, .. }) = command {
        return personal::has_values(metadata);
    }
    new_account(command).is_some_and(|new| personal::has_values(new.metadata))
}

fn new_account<'c, 'a>(command: &'c Command<'a>) -> Option<&'c NewAccount<'a>> {
    if let Command::CreateAccount(account) | Command::CreateAccountWithCredit { account, .. } =
        command
    {
        return Some(account);
    }
    None
}

fn transfers<'a>(command: &Command<'a>) -> Vec<NewTransfer<'a>> {
    if let Command::Transfers(batch) = command {
        batch.clone()
    } else if let Command::Postings(postings) = command {
        Vec::from_iter(postings.iter().map(|posting| posting.transfer))
    } else {
        Vec::new()
    }
}

/// Returns the place of the metadata of each object in `command`.
fn metadata_mut<'c, 'a>(command: &'c mut Command<'a>) -> Vec<&'c mut &'a str> {
    if let Command::Transfers(batch) = command {
        Vec::from_iter(batch.iter_mut().map(|transfer| &mut transfer.metadata))
    } else if let Command::Postings(postings) = command {
        Vec::from_iter(postings.iter_mut().map(|own| &mut own.transfer.metadata))
    } else if let Command::CreateAccount(NewAccount { metadata, .. })
    | Command::CreateAccountWithCredit {
        account: NewAccount { metadata, .. },
        ..
    }
    | Command::Change(Change { metadata, .. }) = command
    {
        vec![metadata]
    } else {
        Vec::new()
    }
}

/// Returns `command` with other metadata for each of its objects.
fn with_metadata<'a>(command: &Command<'a>, texts: impl Iterator<Item = &'a str>) -> Command<'a> {
    let mut command = command.clone();
    for (metadata, text) in metadata_mut(&mut command).into_iter().zip(texts) {
        *metadata = text;
    }
    command
}

/// Calls `read` with `command` as it would be with empty personal values.
pub(crate) fn without_values<T>(command: &Command<'_>, read: impl FnOnce(&Command<'_>) -> T) -> T {
    let texts: Vec<Cow<'_, str>> = metadata_mut(&mut command.clone())
        .into_iter()
        .map(|metadata| personal::without_values(metadata))
        .collect();
    read(&with_metadata(command, texts.iter().map(AsRef::as_ref)))
}

/// The metadata of a new object, as the state gets it.
#[derive(Clone)]
struct Hidden {
    stored: String,
    /// The auxiliary row with its values, if it has any.
    row: Option<Vec<u8>>,
}

impl Hidden {
    fn new(metadata: &str, seed: &Seed, object: &str) -> Result<Hidden, Fault> {
        if !personal::has_values(metadata) {
            return Ok(Hidden::unchanged(metadata));
        }
        let mut pairs = personal::parse(metadata)?;
        let row = Values::take_from(&mut pairs, seed, object).row();
        let stored = personal::text(&pairs);
        Ok(Hidden { stored, row })
    }

    fn unchanged(metadata: &str) -> Hidden {
        Hidden {
            stored: metadata.to_owned(),
            row: None,
        }
    }
}

/// Returns the metadata of each object that `command` creates.
fn hide<S: Store>(store: &mut S, command: &Command<'_>, seed: &Seed) -> Result<Vec<Hidden>, Fault> {
    if let Some(new) = new_account(command) {
        return Ok(vec![if old_data::repeats_account(store, new)? {
            Hidden::unchanged(new.metadata)
        } else {
            Hidden::new(new.metadata, seed, new.id)?
        }]);
    }
    let transfers = transfers(command);
    let repeats = old_data::repeated_transfers(store, &transfers)?;
    let each = transfers.iter().zip(repeats).map(|(new, is_repeated)| {
        if is_repeated {
            Ok(Hidden::unchanged(new.metadata))
        } else {
            // A change of all postings relies on their having been posted with the same text.
            Hidden::new(new.metadata, seed, id::transaction_of(new.id))
        }
    });
    each.collect()
}

/// Executes a wrapped command in `entry`. `execute` executes a command without personal values.
pub(crate) fn execute<S: Store>(
    store: &mut S,
    PersonalCommand { seed, command, .. }: &PersonalCommand<'_>,
    entry: LogPoint,
    execute: impl FnOnce(&mut S, &Command<'_>) -> Result<Reply, Fault>,
) -> Result<Reply, Fault> {
    let (reply, is_stored) = if let Command::Change(change) = &**command {
        let reply = change.execute(store, entry, Some(seed))?;
        let is_stored = reply == Reply::Changed;
        (reply, is_stored)
    } else {
        let hidden = hide(store, command, seed)?;
        let texts = hidden.iter().map(|own| own.stored.as_str());
        let reply = if texts.clone().any(|text| text.len() > METADATA_LEN_MAX) {
            Reply::Refused(Refusal::MetadataTooLarge)
        } else {
            execute(store, &with_metadata(command, texts))?
        };
        let is_stored = store_values(store, command, hidden, &reply)?;
        (reply, is_stored)
    };
    if !is_stored {
        ask_for_wipe(store, entry)?;
    }
    Ok(reply)
}

/// Stores the values of the objects that `command` has created. Returns false if it has brought others too.
fn store_values<S: Store>(
    store: &mut S,
    command: &Command<'_>,
    mut hidden: Vec<Hidden>,
    reply: &Reply,
) -> Result<bool, Fault> {
    if let Reply::Transfers(results) = reply {
        let mut is_stored = true;
        let with_values = hidden.into_iter().zip(results);
        for (own, result) in with_values.filter(|(own, _)| own.row.is_some()) {
            match result {
                TransferResult::Created(at) => {
                    store.set_row((personal::transfer_key(*at), own.row))?;
                }
                // The other postings of its transaction have the same values.
                TransferResult::Skipped => {}
                TransferResult::Exists(_) | TransferResult::Refused(_) => is_stored = false,
            }
        }
        return Ok(is_stored);
    }
    if let Reply::Account {
        existence: Existence::Created,
        ..
    } = reply
        && let Some((new, own)) = new_account(command).zip(hidden.pop())
        && let Some(number) = store.find_account(new.id)?
    {
        store.set_row((personal::account_key(number), own.row))?;
        return Ok(true);
    }
    Ok(false)
}
