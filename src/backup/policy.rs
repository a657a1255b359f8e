//! Chooses the key of a node. The replicated policy names it, and the key file has it.
//!
//! The node reads the file for each step, so a rotation needs no restart.

use std::path::Path;

use quorate_machine::BackupKeyId;
use quorate_raft::BackupSource;

use crate::encryption::Encryption;
use crate::error::{Error, Result};
use crate::keys::Keys;

pub struct KeyChoice<'a> {
    pub source: &'a BackupSource,
    pub file: Option<&'a Path>,
}

impl KeyChoice<'_> {
    fn recorded(&self) -> Result<Option<BackupKeyId>> {
        Ok(self.source.policy()?.and_then(|policy| policy.key))
    }

    /// Returns the encryption that the policy demands. Fails if this node lacks its key.
    pub fn encryption(&self) -> Result<Encryption> {
        let key = self.recorded()?;
        self.source.update(|status| status.key = key);
        let keys = keys_in(self.file)?;
        check_has(&keys, key)?;
        Ok(Encryption::with_key(key, keys))
    }

    /// On the leader, records the backups and the newest key in the policy, unless it has them.
    pub fn record(&self) -> Result {
        let keys = keys_in(self.file)?;
        let policy = self.source.policy()?;
        let is_settled = policy.is_some_and(|policy| policy.key >= keys.newest());
        // A new leader may not have applied the last change of the policy yet.
        if is_settled || self.source.confirm_leadership().is_none() {
            return Ok(());
        }
        // The file of another cluster must not take over, because the other nodes lack its keys.
        check_has(&keys, self.recorded()?)?;
        // After a failure, the next round tries again. Until then, the old policy holds.
        let _ = self.source.record_key(keys.newest());
        Ok(())
    }

    /// Returns whether the node may upload with `encryption` what it has applied so far. A node with a
    /// key file never uploads plain text.
    pub fn permits(&self, encryption: &Encryption) -> Result<bool> {
        Ok(encryption.key == self.recorded()? && encryption.key.is_some() == self.file.is_some())
    }
}

/// Returns the encryption of a backup that a node sends to a client. `recorded` is the key in the policy. Without one, the newest key
/// in the node's `file` applies, because the policy exists only after the first upload.
///
/// # Errors
/// If the file cannot be read, or lacks the recorded key.
pub fn download_encryption(
    recorded: Option<BackupKeyId>,
    file: Option<&Path>,
) -> Result<Encryption> {
    let keys = keys_in(file)?;
    check_has(&keys, recorded)?;
    Ok(Encryption::with_key(recorded.or(keys.newest()), keys))
}

fn keys_in(file: Option<&Path>) -> Result<Keys> {
    file.map_or_else(|| Ok(Keys::default()), Keys::load)
}

fn check_has(keys: &Keys, key: Option<BackupKeyId>) -> Result {
    match key {
        Some(id) if keys.get(id).is_none() => Err(Error::Local(format!(
            "the cluster encrypts its backups with the key {id}, but this node has no backup_key_file with it"
        ))),
        _ => Ok(()),
    }
}
