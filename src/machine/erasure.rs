//! Finds the erasures of [personal values](crate::personal) among the commands of a log, so that a restored cluster can repeat them.

use crate::commands::{Change, ChangeOf, Command};
use crate::personal::{self, Pairs};

/// The kind of object that an [`Erasure`] is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ErasureOf {
    /// An account.
    Account,
    /// A transfer, or all postings of a transaction.
    Transfer,
}

/// The personal names of an object whose earlier values a command erases.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Erasure {
    /// The kind of the object.
    pub of: ErasureOf,
    /// Id of the object, as in [`ChangeOf`].
    pub id: String,
    /// The names, in order.
    pub names: Vec<String>,
}

impl Erasure {
    /// Returns the metadata of a change that erases the values of these names.
    pub fn metadata(&self) -> String {
        let pairs = self.names.iter().map(|name| (name.clone(), None));
        personal::text(&Pairs::from_iter(pairs))
    }
}

/// Returns what `command` erases by `null`, if the object has those pairs. A new value does not count: it may have been refused, or have
/// been the same, and a repetition would then erase a value that is still wanted.
pub fn erased_by(command: &Command<'_>) -> Option<Erasure> {
    let Command::Change(Change { of, metadata }) = command.unwrapped() else {
        return None;
    };
    let (of, id) = match *of {
        ChangeOf::Transfer { id, .. } => (ErasureOf::Transfer, id),
        ChangeOf::Account { id, .. }
        | ChangeOf::CreditLimit { id, .. }
        | ChangeOf::Limits { id, .. } => (ErasureOf::Account, id),
    };
    let mut pairs = personal::parse(metadata).ok()?;
    pairs.retain(|name, value| personal::is_name(name) && value.is_none());
    let names = Vec::from_iter(pairs.into_keys());
    let id = id.to_owned();
    (!names.is_empty()).then_some(Erasure { of, id, names })
}
