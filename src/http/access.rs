//! Permissions: scopes, the sender of a request, the tokens of the cluster, and which requests need one.

mod caller;
mod list;
mod rules;
mod scopes;

pub use caller::Caller;
pub use list::{AccessList, AccessToken, Tokens, is_token, new_secret};
pub use rules::{AccessRules, TokenRule};
pub use scopes::{
    ADMIN, Access, BACKUP, CHANGE_CLUSTER, FORCE_LEDGER, Grant, Need, READ_ALL_LEDGERS,
    READ_CLUSTER, READ_KEYS, READ_LEDGER, Scope, WRITE_KEYS, WRITE_LEDGER, scope_names,
};

#[cfg(test)]
mod tests;
