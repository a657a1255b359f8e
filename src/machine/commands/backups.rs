//! What a cluster remembers about its continuous backups. The settings of one node are not enough:
//! a leader with other settings would end the backups silently, or upload plain text.
//!
//! | key | value |
//! |---|---|
//! | `b` | the [`BackupPolicy`]: id of the key u64 or 0, log index u64 |

use std::fmt;
use std::num::NonZeroU64;

use crate::bytes::{DecodeError, Reader, push};
use crate::fault::Fault;
use crate::reply::{Refusal, Reply};
use crate::store::Store;

/// The public name of a backup key, such as `2-9f3a61c0`. A newer key has a higher id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct BackupKeyId(NonZeroU64);

impl BackupKeyId {
    /// Returns the id of the key with this `number` in its file. Numbers begin at 1.
    pub fn new(number: u32, fingerprint: u32) -> Option<BackupKeyId> {
        BackupKeyId::from_bits(u64::from(number) << 32 | u64::from(fingerprint))
    }

    /// Returns the number of the key.
    pub fn number(self) -> u32 {
        (self.bits() >> 32) as u32
    }

    /// Returns the id as it is stored.
    pub fn bits(self) -> u64 {
        self.0.get()
    }

    /// The inverse of [`BackupKeyId::bits`].
    pub fn from_bits(bits: u64) -> Option<BackupKeyId> {
        NonZeroU64::new(bits).map(BackupKeyId)
    }

    /// Parses an id that is written exactly as it is displayed.
    pub fn parse(text: &str) -> Option<BackupKeyId> {
        let (number, fingerprint) = text.split_once('-')?;
        let id = BackupKeyId::new(
            number.parse().ok()?,
            u32::from_str_radix(fingerprint, 16).ok()?,
        )?;
        (id.to_string() == text).then_some(id)
    }
}

impl fmt::Display for BackupKeyId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{}-{:08x}",
            self.number(),
            self.bits() & u64::from(u32::MAX)
        )
    }
}

/// The rules for the backups of every leader. A cluster has them from its first backup on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct BackupPolicy {
    /// The key for all uploads. Without one, they are plain text.
    pub key: Option<BackupKeyId>,
    /// A full backup is due unless the newest one has this log index or a later one.
    pub full_from: u64,
}

impl BackupPolicy {
    /// Key of its auxiliary row.
    pub const ROW: &[u8] = b"b";

    /// Decodes that row.
    ///
    /// # Errors
    /// If the row is damaged.
    pub fn of(row: Option<Vec<u8>>) -> Result<Option<BackupPolicy>, Fault> {
        let decode = |row: Vec<u8>| match row.as_chunks() {
            (&[key, full_from], []) => Ok(BackupPolicy {
                key: BackupKeyId::from_bits(u64::from_le_bytes(key)),
                full_from: u64::from_le_bytes(full_from),
            }),
            _ => Err(Fault::damage("the backup policy has a wrong length")),
        };
        row.map(decode).transpose()
    }

    fn encode(self) -> Vec<u8> {
        [key_bytes(self.key), self.full_from.to_le_bytes()].concat()
    }
}

fn key_bytes(key: Option<BackupKeyId>) -> [u8; 8] {
    key.map_or(0, BackupKeyId::bits).to_le_bytes()
}

/// A change of the [`BackupPolicy`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BackupCommand {
    /// A leader makes backups with this key. A newer key in the policy stays.
    Use(Option<BackupKeyId>),
    /// Make a full backup due. Without a policy, the reply is [`Refusal::KeyNotFound`].
    RequestFull,
    /// Remove the policy.
    Forget,
}

const USE: u8 = 1;
const REQUEST_FULL: u8 = 2;
const FORGET: u8 = 3;

impl BackupCommand {
    pub(super) fn encode(self, out: &mut Vec<u8>) {
        match self {
            BackupCommand::Use(key) => push(USE, out).extend_from_slice(&key_bytes(key)),
            BackupCommand::RequestFull => out.push(REQUEST_FULL),
            BackupCommand::Forget => out.push(FORGET),
        }
    }

    pub(super) fn decode(reader: &mut Reader<'_>) -> Result<BackupCommand, DecodeError> {
        match reader.u8("change of the backup policy")? {
            USE => Ok(BackupCommand::Use(BackupKeyId::from_bits(
                reader.u64("id of the key")?,
            ))),
            REQUEST_FULL => Ok(BackupCommand::RequestFull),
            FORGET => Ok(BackupCommand::Forget),
            other => Err(DecodeError::new(format!(
                "unknown change {other} of the backup policy"
            ))),
        }
    }

    /// Executes the command in the entry at the log `index`.
    pub(super) fn execute<S: Store>(self, store: &mut S, index: u64) -> Result<Reply, Fault> {
        let before = BackupPolicy::of(store.row(BackupPolicy::ROW)?)?;
        let policy = before.unwrap_or_default();
        let after = match self {
            // Only a new full backup makes the newest moments independent of the old key.
            BackupCommand::Use(key) if key > policy.key => Some(BackupPolicy {
                key,
                full_from: index,
            }),
            BackupCommand::Use(_) => Some(policy),
            BackupCommand::RequestFull if before.is_none() => {
                return Ok(Reply::Refused(Refusal::KeyNotFound));
            }
            BackupCommand::RequestFull => Some(BackupPolicy {
                full_from: index,
                ..policy
            }),
            BackupCommand::Forget => None,
        };
        if after != before {
            store.set_row((BackupPolicy::ROW.to_vec(), after.map(BackupPolicy::encode)))?;
        }
        Ok(Reply::Changed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Command, Memory, entry};

    #[test]
    fn only_an_operator_takes_a_key_back() {
        let [old, new] = [BackupKeyId::new(1, 9), BackupKeyId::new(2, 3)];
        let steps = [
            (BackupCommand::RequestFull, None),
            (BackupCommand::Use(None), Some((None, 0))),
            (BackupCommand::Use(old), Some((old, 3))),
            (BackupCommand::Use(new), Some((new, 4))),
            (BackupCommand::Use(old), Some((new, 4))),
            (BackupCommand::Use(None), Some((new, 4))),
            (BackupCommand::RequestFull, Some((new, 7))),
            (BackupCommand::Forget, None),
        ];
        let mut memory = Memory::new();
        for ((command, wanted), index) in steps.into_iter().zip(1..) {
            memory
                .apply(index, &entry::assemble(&[Command::Backups(command)], 0))
                .unwrap();
            let policy = BackupPolicy::of(memory.row(BackupPolicy::ROW).unwrap()).unwrap();
            assert_eq!(
                policy.map(|policy| (policy.key, policy.full_from)),
                wanted,
                "{index}"
            );
        }
    }
}
