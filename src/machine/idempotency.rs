//! Idempotency keys: a command with a key is executed only once, no matter how often the client sends it.
//!
//! The first command with a key is executed like any other. Its reply is stored in the journal under the key, together
//! with the changes that the command made. A repeated command is not executed: its reply is the stored one, together
//! with the log index of the first execution. If a client sends the same command several times at once, the log puts
//! the copies in order, so there is no race. If a key is used again for a different request, that request is refused.
//! The refusal names the log index and time of the first use. Two requests are the same if their [`fingerprint`]s are
//! equal.
//!
//! # Retention
//! - A key is always kept for at least [`RETENTION_NS`] of log time.
//! - When an entry with `n` commands is applied, the oldest expired keys are removed first, but at most [`FORGET_MIN`]
//!   plus `n` of them. Expired keys are thus removed at least as fast as new keys arrive, and a single entry never has
//!   to remove all keys of a whole day. This also applies to entries without commands (*ticks*), so keys expire even in
//!   a cluster without writes.
//! - At most [`KEYS_MAX`] keys are stored. At this limit, commands with a new key are refused
//!   ([`Refusal::IdempotencyKeysFull`]) until the oldest key expires, because no key is removed early to make room.
//!   Commands without a key and commands with a stored key still work.
//!
//! These rules determine the replicated state, so they are the same on every node, and no setting changes them.

#[cfg(test)]
mod tests;

use crate::commands::KeyRequest;
use crate::commands::{Change, ChangeOf};
use crate::commands::{Command, KeyedCommand};
use crate::fault::Fault;
use crate::id::FINGERPRINT_LEN;
use crate::mutants::{self, Mutant};
use crate::record::Record;
use crate::record::replies::{ForgottenRecord, ReplyRecord};
use crate::reply::{Refusal, Replayed, Reply};
use crate::store::{OldReply, Store};
use crate::{entry, hiding, old_data};

/// Minimum lifetime of a key, in nanoseconds of log time (24 hours).
pub const RETENTION_NS: u64 = 24 * 60 * 60 * 1_000_000_000;
/// Maximum number of stored keys. This many keys of 36 bytes take about 3 GB on the disk. The limit is reached if 194
/// new keys arrive per second for a whole day.
pub const KEYS_MAX: u64 = 1 << 24;
/// Maximum number of expired keys that are removed when an entry without commands is applied.
pub const FORGET_MIN: u32 = 1024;

/// Returns the fingerprint of a request: a hash of the `route` (method and path of the API endpoint) and of the whole
/// command, including its condition. Callers must compute it before account ids are replaced by account numbers.
/// Otherwise the fingerprint would depend on the accounts that the leader knows.
pub fn fingerprint(route: &str, command: &Command<'_>) -> [u8; FINGERPRINT_LEN] {
    // A fingerprint outlasts an erasure, so it must not confirm a guess.
    if let Command::Personal(personal) = command {
        return hiding::without_values(&personal.command, |blank| fingerprint(route, blank));
    }
    let mut bytes = Vec::new();
    let len = u32::try_from(route.len()).expect("routes are short");
    bytes.extend_from_slice(&len.to_le_bytes());
    bytes.extend_from_slice(route.as_bytes());
    let mut asked = None;
    // The original metadata does not come from the client, and a repeated request finds it changed.
    if let Command::Change(Change {
        of: ChangeOf::Transfer { id, .. },
        metadata,
    }) = *command
    {
        let of = ChangeOf::Transfer { id, original: "" };
        asked = Some(Command::Change(Change { of, metadata }));
    }
    // The leader adds the sender and the effort, and a repeated request may get others.
    if let Command::Keys(command) | Command::KeysFrom(KeyRequest { command, .. }) = command {
        asked = Some(Command::Keys(old_data::fingerprints::as_hashed(command)));
    }
    entry::encode_command(asked.as_ref().unwrap_or(command), &mut bytes);
    *blake3::hash(&bytes).as_bytes()
}

/// Returns the lifetime of a key, in nanoseconds of log time.
#[inline]
fn lifetime_ns() -> u64 {
    match mutants::on(Mutant::KeysForgotten) {
        true => 1_000_000_000,
        false => RETENTION_NS,
    }
}

/// Returns the log time at which the oldest stored key expires.
pub(super) fn next_expiry<S: Store>(store: &mut S) -> Result<Option<u64>, Fault> {
    let used_ns = store.oldest_reply_ns()?;
    Ok(used_ns.map(|used_ns| used_ns.saturating_add(lifetime_ns())))
}

/// Removes expired keys at the beginning of an entry. `time_ns` is the log time of the entry, and `commands` is its
/// number of commands.
pub(super) fn forget<S: Store>(store: &mut S, time_ns: u64, commands: u32) -> Result<(), Fault> {
    // For most entries, no key has expired, and the function returns here. This check does not read from the disk, because
    // the time of the oldest key is in memory.
    if next_expiry(store)?.is_none_or(|expires_ns| expires_ns > time_ns) {
        return Ok(());
    }
    let until_ns = time_ns.saturating_sub(lifetime_ns());
    let max = FORGET_MIN.saturating_add(commands);
    for old in store.oldest_replies(until_ns, max)? {
        let OldReply { key, at, .. } = &old;
        store.append(&Record::ReplyForgotten(ForgottenRecord { key, at: *at }))?;
    }
    Ok(())
}

/// Returns the reply to `keyed` if its key was used before, or if no more keys can be stored. In both cases, the command
/// must not be executed.
pub(super) fn known<S: Store>(
    store: &mut S,
    keyed: &KeyedCommand<'_>,
) -> Result<Option<Reply>, Fault> {
    let Some(found) = store.find_reply(keyed.key)? else {
        let full = store.reply_count() >= KEYS_MAX;
        return Ok(full.then_some(Reply::Refused(Refusal::IdempotencyKeysFull)));
    };
    let was_plain = matches!(&*keyed.command, Command::Personal(own) if own.plain_fingerprint == found.fingerprint);
    if found.fingerprint != keyed.fingerprint && !was_plain {
        return Ok(Some(Reply::Refused(Refusal::IdempotencyKeyReused {
            index: found.at.index,
            time_ns: found.time_ns,
        })));
    }
    let bytes = store.record(found.at)?;
    let wrong = |what| Fault::new(format!("record {}: {what}", found.at));
    let other = || wrong(format!("is not the answer for key {:?}", keyed.key));
    let Record::ReplyStored(stored) = Record::decode(&bytes).map_err(wrong)? else {
        return Err(other());
    };
    if stored.key != keyed.key {
        return Err(other());
    }
    Ok(Some(Reply::Replayed(Replayed {
        index: found.at.index,
        reply: Box::new(Reply::from_bytes(stored.reply).map_err(wrong)?),
    })))
}

/// Journals `reply`, the reply to the command in `keyed`, together with the idempotency key. `time_ns` is the log time
/// of the entry.
pub(super) fn remember<S: Store>(
    store: &mut S,
    keyed: &KeyedCommand<'_>,
    time_ns: u64,
    reply: &Reply,
) -> Result<(), Fault> {
    store.append(&Record::ReplyStored(ReplyRecord {
        key: keyed.key,
        fingerprint: keyed.fingerprint,
        time_ns,
        reply: &reply.to_bytes(),
    }))?;
    Ok(())
}
