//! Decides which tokens the cluster has after `quorate restore` or `quorate recover`. Both go back to a time before some revocations.

use std::fmt::Write as _;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use clap::{Args, ValueEnum};
use quorate_machine::access_row::AccessRow;
use quorate_server::restored_tokens::{Replacement, has_tokens, repeat_changes, revoke_all};
use quorate_storage::directory;
use serde::Serialize;
use tempfile::NamedTempFile;

use super::output::{Failure, Result};

/// The file in the data directory that gets the secret of a new token. The output of a restore often ends up in logs.
const SECRET_FILE: &str = "admin.token";

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Choice {
    /// The tokens work as they did then, even if they were revoked or rotated later.
    Keep,
    /// All tokens are revoked. The file admin.token in the data directory gets a new one with the scope admin.
    Revoke,
}

/// The option `--tokens`.
#[derive(Debug, Args)]
pub struct TokenChoice {
    /// Keep or revoke the restored tokens. Required if the data has tokens and cannot show which of them were revoked later.
    #[arg(long, value_enum, value_name = "CHOICE")]
    tokens: Option<Choice>,
}

impl TokenChoice {
    /// Decides about the `restored` tokens. `last` returns the last access list of the old cluster, or says why it is unknown.
    pub fn decide(
        &self,
        restored: &AccessRow,
        last: impl FnOnce() -> Result<AccessRow, String>,
    ) -> Result<NewTokens> {
        let restored = restored.list();
        let replacement = match self.tokens {
            Some(Choice::Keep) => None,
            Some(Choice::Revoke) => revoke_all(restored),
            None => match last() {
                Ok(last) => repeat_changes(restored, last.list()),
                Err(_) if !has_tokens(restored) => None,
                Err(why) => {
                    return Err(Failure::usage(format!(
                        "nothing was changed: the data has tokens, and those that were revoked or rotated later would work again, \
                         because {why}. Add --tokens revoke to replace all of them by one new token with the scope admin, or \
                         --tokens keep if none of them was revoked or rotated"
                    )));
                }
            },
        };
        Ok(NewTokens(replacement))
    }
}

/// The tokens of the new cluster, if they differ from those in its data.
pub struct NewTokens(Option<Replacement>);

impl NewTokens {
    /// Returns the access list that the new cluster must get.
    pub fn list(&self) -> Option<&[u8]> {
        self.0.as_ref().map(|new| &new.list[..])
    }

    /// Hands a new secret over to the operator, once the data directory `dir` has the list.
    pub fn hand_over(self, dir: &Path) -> Result<TokenReport> {
        let Some(new) = self.0 else {
            return Ok(TokenReport::default());
        };
        let saved = new.admin_secret.map(|secret| save_secret(dir, &secret));
        let admin_token_file = saved.transpose().map_err(|error| {
            Failure::refused(format!(
                "the new token cannot be saved in {}: {error}. Repeat the command, and give a restore an empty directory",
                dir.display()
            ))
        })?;
        Ok(TokenReport {
            revoked_tokens: new.revoked,
            admin_token_file,
        })
    }
}

fn save_secret(dir: &Path, secret: &str) -> io::Result<PathBuf> {
    // Only its owner can read a temporary file.
    let mut file = NamedTempFile::new_in(dir)?;
    writeln!(file, "{secret}")?;
    file.as_file().sync_all()?;
    let path = dir.join(SECRET_FILE);
    file.persist(&path)?;
    directory::sync(dir)?;
    Ok(path)
}

/// The tokens that a restore or a recovery has revoked, and the file with the new token of the administrator.
#[derive(Default, Serialize)]
pub struct TokenReport {
    #[serde(skip_serializing_if = "Vec::is_empty")]
    revoked_tokens: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    admin_token_file: Option<PathBuf>,
}

impl TokenReport {
    /// Returns the lines for people.
    pub fn text(&self) -> String {
        let mut text = String::new();
        if !self.revoked_tokens.is_empty() {
            let _ = writeln!(text, "revoked tokens: {}", self.revoked_tokens.join(", "));
        }
        if let Some(path) = &self.admin_token_file {
            let path = path.display();
            let _ = writeln!(
                text,
                "the new token admin is in {path}: move this file to a safe place"
            );
        }
        text
    }
}
