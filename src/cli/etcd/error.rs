//! The two ways in which a step of a copy can fail.

use quorate_etcd::client::{CallError, CallErrorKind};

use crate::cli::output::{Exit, Failure};

/// Maximum number of bytes that a message shows of a key.
const SHOWN_LEN_MAX: usize = 200;
/// Maximum number of findings that a message lists.
pub const LISTED_MAX: usize = 10;

#[derive(Debug)]
pub enum CopyError {
    /// The target has missed changes for this reason. Another pass over all keys repairs it.
    Stale(String),
    /// The command must end.
    Fatal(Failure),
}

impl From<CallError> for Failure {
    fn from(error: CallError) -> Failure {
        let exit = match error.kind {
            CallErrorKind::Transient => Exit::Unavailable,
            CallErrorKind::Forbidden => Exit::Forbidden,
            _ => Exit::Failed,
        };
        Failure::new(exit, error.message)
    }
}

impl From<CallError> for CopyError {
    fn from(error: CallError) -> CopyError {
        match error.kind {
            CallErrorKind::Compacted | CallErrorKind::LeaseNotFound => {
                CopyError::Stale(error.message)
            }
            _ => CopyError::Fatal(error.into()),
        }
    }
}

impl From<Failure> for CopyError {
    fn from(failure: Failure) -> CopyError {
        CopyError::Fatal(failure)
    }
}

/// Returns a key as messages name it.
pub fn key_name(key: &[u8]) -> String {
    let (shown, rest) = key.split_at(key.len().min(SHOWN_LEN_MAX));
    let dots = if rest.is_empty() { "" } else { "..." };
    format!("key \"{}{dots}\"", shown.escape_ascii())
}

/// The problems that a check has found. Only the first ones are kept.
#[derive(Debug, Default)]
pub struct Findings {
    listed: Vec<String>,
    others: u64,
}

impl Findings {
    pub fn add(&mut self, finding: String) {
        if self.listed.len() < LISTED_MAX {
            self.listed.push(finding);
        } else {
            self.others += 1;
        }
    }

    /// Fails with the findings below `heading`, if there are any.
    pub fn verdict(mut self, heading: &str) -> Result<(), Failure> {
        if self.listed.is_empty() {
            return Ok(());
        }
        if self.others > 0 {
            self.listed.push(format!("and {} more", self.others));
        }
        let message = format!("{heading}:\n  {}", self.listed.join("\n  "));
        Err(Failure::new(Exit::Refused, message))
    }
}
