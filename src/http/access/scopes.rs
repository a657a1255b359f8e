//! The scopes that a token can have, and the permission that an endpoint needs.

/// The permission that an endpoint needs. The manual has a table of all endpoints, which is generated from the routes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Need {
    /// Everyone may use the endpoint.
    Nothing,
    /// A valid token of any scope is enough.
    AnyToken,
    /// The caller needs this access to the accounts or keys in its request. The endpoint checks each of them.
    Some(Scope, Access),
    /// The endpoint posts transfers. The caller needs to be able to write to their accounts, or to refund between them. The endpoint
    /// checks each posting.
    Post,
    /// The caller needs all of this access, without a limit to certain accounts or keys.
    Whole(&'static [(Scope, Access)]),
    /// The endpoint forms the cluster. The caller needs to be able to change it, unless there is no token yet.
    Init,
    /// The endpoint is for tokens. The caller needs to be able to do everything, unless there is no token yet. The node checks this even with
    /// `insecure_no_auth`. Otherwise, anyone could obtain a valid token from such a node.
    Tokens,
}

pub const READ_LEDGER: Need = Need::Some(Scope::Ledger, Access::Read);
pub const WRITE_LEDGER: Need = Need::Some(Scope::Ledger, Access::Write);
/// Permission to force transfers of some accounts.
pub const FORCE_LEDGER: Need = Need::Some(Scope::Force, Access::Write);
pub const READ_KEYS: Need = Need::Some(Scope::Keys, Access::Read);
pub const WRITE_KEYS: Need = Need::Some(Scope::Keys, Access::Write);
pub const READ_ALL_LEDGERS: Need = Need::Whole(&[(Scope::Ledger, Access::Read)]);
pub const READ_CLUSTER: Need = Need::Whole(&[(Scope::Cluster, Access::Read)]);
pub const CHANGE_CLUSTER: Need = Need::Whole(&[(Scope::Cluster, Access::Write)]);
/// Only `admin` has this permission.
pub const ADMIN: Need = Need::Whole(&[(Scope::Admin, Access::Write)]);
pub const BACKUP: Need = Need::Whole(&[(Scope::Backup, Access::Read)]);

impl Need {
    /// Returns the access that the caller needs without a limit to certain accounts or keys.
    pub(super) fn whole(self) -> &'static [(Scope, Access)] {
        match self {
            Need::Nothing | Need::AnyToken | Need::Some(..) | Need::Post => &[],
            Need::Whole(all) => all,
            Need::Init => &[(Scope::Cluster, Access::Write)],
            Need::Tokens => &[(Scope::Admin, Access::Write)],
        }
    }

    /// Returns the access that the caller needs for at least some accounts or keys.
    pub fn partial(self) -> Option<(Scope, Access)> {
        match self {
            Need::Some(scope, access) => Some((scope, access)),
            Need::Post => Some((Scope::Refund, Access::Write)),
            Need::Nothing | Need::AnyToken | Need::Whole(_) | Need::Init | Need::Tokens => None,
        }
    }

    /// Returns the names of the scopes that a token needs for all requests to the endpoint, or `None` if it needs no token. A scope
    /// that includes the named one is enough, too.
    pub fn scopes(self) -> Option<Vec<&'static str>> {
        let named = |&(scope, access): &(Scope, Access)| scope_name(scope, access);
        match self {
            Need::Nothing => None,
            Need::Some(scope, access) => Some(vec![scope_name(scope, access)]),
            Need::Post => WRITE_LEDGER.scopes(),
            _ => Some(self.whole().iter().map(named).collect()),
        }
    }
}

/// A part of the API.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    /// Ledgers, accounts and transfers.
    Ledger,
    /// Refunds and voids that give a payer the money back: see `ledger/posting/permission.rs`. Writes of [`Scope::Ledger`] include
    /// this scope, and it includes reads of the same accounts.
    Refund,
    /// Postings that ignore limits, freezes and closed accounts. They also need writes of [`Scope::Ledger`].
    Force,
    /// Freezes of accounts, and closes of ledgers. This scope includes reads of the same accounts.
    Freeze,
    /// The key-value store.
    Keys,
    /// Status and membership of the cluster.
    Cluster,
    /// Backups and the applied log. Both contain all data, so this scope includes reads of ledgers and keys.
    Backup,
    /// Metrics of the nodes.
    Metrics,
    /// Everything, including tokens.
    Admin,
}

/// The kind of access to a [`Scope`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd)]
pub enum Access {
    /// Reads.
    Read,
    /// Reads and writes.
    Write,
}

/// The texts of all scopes, with their meaning.
pub(super) const SCOPES: [(&str, Scope, Access); 12] = [
    ("admin", Scope::Admin, Access::Write),
    ("ledger:write", Scope::Ledger, Access::Write),
    ("ledger:refund", Scope::Refund, Access::Write),
    ("ledger:read", Scope::Ledger, Access::Read),
    ("ledger:force", Scope::Force, Access::Write),
    ("ledger:freeze", Scope::Freeze, Access::Write),
    ("keys:write", Scope::Keys, Access::Write),
    ("keys:read", Scope::Keys, Access::Read),
    ("cluster:write", Scope::Cluster, Access::Write),
    ("cluster:read", Scope::Cluster, Access::Read),
    ("backup", Scope::Backup, Access::Read),
    ("metrics", Scope::Metrics, Access::Read),
];

/// Returns the texts of all scopes.
pub fn scope_names() -> impl Iterator<Item = &'static str> {
    SCOPES.iter().map(|(name, ..)| *name)
}

/// Returns the text of the scope that permits `access` to `scope`.
pub(super) fn scope_name(scope: Scope, access: Access) -> &'static str {
    let of_scope = |(_, of, _): &&(&str, Scope, Access)| *of == scope;
    let mut listed = SCOPES.iter().filter(of_scope);
    let found = listed.clone().find(|(_, _, has)| *has == access);
    let (name, ..) = found
        .or_else(|| listed.next())
        .expect("the table has every scope");
    name
}

/// A scope of one token. It can be limited to accounts or keys with a certain prefix.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Grant {
    scope: Scope,
    access: Access,
    pub(super) prefix: Option<String>,
}

impl Grant {
    /// Parses a scope, such as `ledger:read`, `backup` or `keys:write:config/`. The text after the second colon is the prefix.
    ///
    /// # Errors
    /// If there is no such scope, or the scope cannot have a prefix.
    pub fn parse(text: &str) -> Result<Grant, String> {
        for (name, scope, access) in SCOPES {
            let Some(rest) = text.strip_prefix(name) else {
                continue;
            };
            let prefix = match rest.strip_prefix(':') {
                None if rest.is_empty() => None,
                Some(prefix)
                    if matches!(
                        scope,
                        Scope::Ledger | Scope::Refund | Scope::Force | Scope::Freeze | Scope::Keys
                    ) =>
                {
                    // An empty prefix would permit everything, which is hardly the intention.
                    if prefix.is_empty() {
                        return Err(format!("{text:?} ends without a prefix"));
                    }
                    Some(prefix.to_owned())
                }
                Some(_) => return Err(format!("the scope {name} cannot have a prefix")),
                None => continue,
            };
            return Ok(Grant {
                scope,
                access,
                prefix,
            });
        }
        let names: Vec<_> = scope_names().collect();
        Err(format!(
            "{text:?} is not a scope; the scopes are {}",
            names.join(", ")
        ))
    }

    /// Checks a scope for a new token. Stored tokens need only pass [`Grant::parse`].
    ///
    /// # Errors
    /// If the text is no scope, or one that needs a prefix.
    pub fn check_new(text: &str) -> Result<(), String> {
        let grant = Grant::parse(text)?;
        // The ledger cannot recognize every account that stands for money outside the books.
        if grant.scope == Scope::Refund && grant.prefix.is_none() {
            return Err(format!(
                "the scope {text} needs a prefix, such as {text}:users:. Repeat it for the accounts of customers, sellers and fees, \
                 and leave out those that receive payouts"
            ));
        }
        Ok(())
    }

    /// Returns whether this scope permits `access` to `scope`, at least for some accounts or keys.
    pub fn allows_some(&self, scope: Scope, access: Access) -> bool {
        match self.scope {
            Scope::Admin => true,
            Scope::Backup if matches!(scope, Scope::Ledger | Scope::Keys) => access == Access::Read,
            Scope::Freeze | Scope::Refund if scope == Scope::Ledger => access == Access::Read,
            Scope::Ledger if scope == Scope::Refund => self.access == Access::Write,
            own => own == scope && self.access >= access,
        }
    }

    /// Returns whether this scope permits `access` to all accounts or keys that begin with `start`. An empty `start` stands for
    /// the whole of `scope`.
    pub fn allows(&self, scope: Scope, access: Access, start: &str) -> bool {
        let prefix = self.prefix.as_deref().unwrap_or_default();
        self.allows_some(scope, access) && start.starts_with(prefix)
    }
}
