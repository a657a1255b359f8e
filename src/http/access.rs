//! Permissions: the scopes that a token can have, the permission that an endpoint needs, the sender of a request, and the access list,
//! which is part of the replicated state.
//!
//! The access list is stored as JSON under [`ACCESS_KEY`](quorate_machine::commands::ACCESS_KEY). It contains only hashes of the tokens.
//! A node ignores fields and scopes that it does not know, so such a scope permits nothing.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use quorate_machine::{
    AccountRef, ChangeOf, Command, KeyCommand, KeyRequest, KvDelete, KvPut, NewTransfer, Op,
    leading_text,
};
use serde::{Deserialize, Serialize};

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
    /// The endpoint is for tokens. The caller needs to be able to do everything, unless there is no token yet. The node checks this even if
    /// it requires no tokens. Otherwise, anyone could obtain a valid token from such a node.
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
    fn whole(self) -> &'static [(Scope, Access)] {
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
    /// Refunds and voids that give a payer the money back: see `ledger/draft/permission.rs`. Writes of [`Scope::Ledger`] include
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
const SCOPES: [(&str, Scope, Access); 12] = [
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
pub fn scope_name(scope: Scope, access: Access) -> &'static str {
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
    prefix: Option<String>,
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

/// The sender of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Caller {
    name: Option<Arc<str>>,
    /// Permissions of the caller. `None` permits everything.
    grants: Option<Arc<[Grant]>>,
}

impl Caller {
    /// Returns a caller without a name who may do everything, for a node that requires no tokens.
    pub fn unchecked() -> Caller {
        Caller {
            name: None,
            grants: None,
        }
    }

    /// Returns a caller without a name who may use only public endpoints.
    pub fn unknown() -> Caller {
        Caller {
            name: None,
            grants: Some([].into()),
        }
    }

    /// Returns the caller `name`, who may do everything.
    pub fn trusted(name: &str) -> Caller {
        Caller {
            name: Some(name.into()),
            grants: None,
        }
    }

    /// Returns the caller `name`, who may do what `grants` permit.
    pub fn with_grants(name: Arc<str>, grants: Arc<[Grant]>) -> Caller {
        Caller {
            name: Some(name),
            grants: Some(grants),
        }
    }

    /// Returns the name of the token or of the user, if the request has a credential.
    pub fn name(&self) -> Option<&str> {
        self.name.as_deref()
    }

    /// Returns the name of the token that gives the caller its permissions, if there is one.
    pub fn token(&self) -> Option<&str> {
        self.grants.as_ref().and(self.name())
    }

    /// Returns whether the caller needs no scope for anything.
    pub fn is_unlimited(&self) -> bool {
        self.grants.is_none()
    }

    /// Returns the name of each scope that the caller has, also as a part of another one, with each of its prefixes. The prefix
    /// of the whole scope is empty.
    pub fn permissions(&self) -> Vec<(&'static str, &str)> {
        let mut all = Vec::new();
        for (name, scope, access) in SCOPES {
            if self.check_start(scope, access, "").is_ok() {
                all.push((name, ""));
                continue;
            }
            let grants = self.grants.as_deref().unwrap_or_default().iter();
            let fitting = grants.filter(|grant| grant.allows_some(scope, access));
            let prefixes = BTreeSet::from_iter(fitting.filter_map(|grant| grant.prefix.as_deref()));
            all.extend(prefixes.into_iter().map(|prefix| (name, prefix)));
        }
        all
    }

    /// Checks that the caller may use an endpoint that needs `need`. If the endpoint checks each account or key by itself, it is
    /// enough that the caller may use some of them.
    ///
    /// # Errors
    /// If the caller may not use the endpoint. The text names the missing scope.
    pub fn check(&self, need: Need) -> Result<(), String> {
        let Some(grants) = &self.grants else {
            return Ok(());
        };
        let Some((scope, access)) = need.partial() else {
            let mut whole = need.whole().iter();
            return whole.try_for_each(|&(scope, access)| self.check_start(scope, access, ""));
        };
        let mut grants = grants.iter();
        match grants.any(|grant| grant.allows_some(scope, access)) {
            true => Ok(()),
            false => Err(self.lacks(scope, access, "")),
        }
    }

    /// Returns the prefixes to which the `access` of the caller to `scope` is limited. Returns `None` if it has no such limit.
    pub fn prefixes(&self, scope: Scope, access: Access) -> Option<Vec<String>> {
        let grants = self.grants.as_ref()?.iter();
        let fitting = grants.filter(|grant| grant.allows_some(scope, access));
        fitting.map(|grant| grant.prefix.clone()).collect()
    }

    /// Checks that the caller has `access` to all accounts or keys that begin with `start`.
    ///
    /// # Errors
    /// If it has not. The text names the missing scope.
    pub fn check_start(&self, scope: Scope, access: Access, start: &str) -> Result<(), String> {
        let Some(grants) = &self.grants else {
            return Ok(());
        };
        match grants
            .iter()
            .any(|grant| grant.allows(scope, access, start))
        {
            true => Ok(()),
            false => Err(self.lacks(scope, access, start)),
        }
    }

    /// Checks that the caller may execute `command`. Every write passes this check, whichever endpoint it comes from. Only
    /// `ledger/draft/permission.rs` checks postings by itself, because it knows the transfers that they refer to.
    ///
    /// # Errors
    /// If the caller may not execute it. The text names the missing scope.
    pub fn check_command(&self, command: &Command<'_>) -> Result<(), String> {
        if self.grants.is_none() {
            return Ok(());
        }
        let ledger = |start: &str| self.check_start(Scope::Ledger, Access::Write, start);
        match command {
            Command::KvPut(KvPut { key, .. }) | Command::KvDelete(KvDelete { key, .. }) => {
                self.check_start(Scope::Keys, Access::Write, key)
            }
            Command::Keys(command) | Command::KeysFrom(KeyRequest { command, .. }) => {
                self.check_keys(command)
            }
            Command::CreateLedger(_) | Command::CreateLedgerInZone { .. } => ledger(""),
            Command::CreateAccount(account) | Command::CreateAccountWithCredit { account, .. } => {
                ledger(account.id)
            }
            Command::Transfers(transfers) => transfers
                .iter()
                .try_for_each(|transfer| self.check_posting(transfer, false)),
            Command::Postings(postings) => postings.iter().try_for_each(|posting| {
                self.check_posting(&posting.transfer, posting.terms.label.is_forced)
            }),
            Command::Freeze(freeze) => {
                self.check_start(Scope::Freeze, Access::Write, &freeze.account)
            }
            Command::Close(_) => self.check_start(Scope::Freeze, Access::Write, ""),
            // The endpoint has checked the accounts of the chargebacks.
            Command::Dispute(_) => self.check(FORCE_LEDGER),
            Command::Change(change) => match change.of {
                ChangeOf::Account { id, .. } => ledger(id),
                // A token that may spend from an account must not give credit to that account, or limit it for ever.
                ChangeOf::CreditLimit { .. } | ChangeOf::Limits { .. } => ledger(""),
                // The endpoint has checked both accounts of the transfer.
                ChangeOf::Transfer { .. } => self.check(WRITE_LEDGER),
            },
            // The endpoint of the window has checked the client, and no endpoint creates the other two.
            Command::Window(_)
            | Command::Cut { .. }
            | Command::SkipRevisions { .. }
            | Command::Backups(_) => Ok(()),
            Command::Keyed(once) => self.check_command(&once.command),
        }
    }

    /// Checks that the caller may post a transfer of any kind between the accounts of `transfer`.
    pub fn check_posting(&self, transfer: &NewTransfer<'_>, is_forced: bool) -> Result<(), String> {
        if is_forced {
            self.check_accounts(Scope::Force, transfer)?;
        }
        self.check_accounts(Scope::Ledger, transfer)
    }

    /// Checks that the caller has `scope` for both accounts of a transfer.
    pub fn check_accounts(&self, scope: Scope, transfer: &NewTransfer<'_>) -> Result<(), String> {
        [transfer.debit, transfer.credit]
            .iter()
            .try_for_each(|account| match account {
                AccountRef::Id(id) => self.check_start(scope, Access::Write, id),
                AccountRef::Number(_) => self.check_start(scope, Access::Write, ""),
            })
    }

    /// Checks the keys that `command` names. The endpoint checks its leases.
    fn check_keys(&self, command: &KeyCommand) -> Result<(), String> {
        let keys = |access, start: &str| self.check_start(Scope::Keys, access, start);
        if let KeyCommand::Compact(_) = command {
            return keys(Access::Write, "");
        }
        command.ops().iter().try_for_each(|op| match op {
            Op::If(all, _) => all
                .iter()
                .try_for_each(|one| keys(Access::Read, one.range.start())),
            Op::Skip(_) | Op::Recall(_) => Ok(()),
            Op::Put { key, .. } => keys(Access::Write, key),
            Op::PutBytes { key, .. } => keys(Access::Write, leading_text(key)),
            Op::Delete { range, .. } => keys(Access::Write, range.start()),
            Op::Get { range, .. } | Op::Select { range, .. } => keys(Access::Read, range.start()),
        })
    }

    fn lacks(&self, scope: Scope, access: Access, start: &str) -> String {
        if !start.is_empty() {
            return self.lacks_for(scope, access, Some(&format!("{start:?}")));
        }
        let detail = self.lacks_for(scope, access, None);
        // The holder of `ledger:read:shop:` would otherwise believe that the token has `ledger:read`.
        match self.prefixes(scope, access).as_deref() {
            Some([_, ..]) => format!("{detail}. The request needs it without a prefix"),
            _ => detail,
        }
    }

    /// Says that the caller has no `access` to `scope`. `place` describes the accounts or keys in question.
    pub fn lacks_for(&self, scope: Scope, access: Access, place: Option<&str>) -> String {
        let name = self.name().unwrap_or_default();
        let place = place.map_or_else(String::new, |place| format!(" for {place}"));
        // Either scope would do for a refund, and the node may not have read the request yet.
        if scope == Scope::Refund {
            return format!(
                "{name:?} does not have the scope ledger:write{place}, nor ledger:refund, which is enough for refunds and voids"
            );
        }
        let scope = scope_name(scope, access);
        format!("{name:?} does not have the scope {scope}{place}")
    }
}

/// Settings that decide which requests need a token.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AccessRules {
    /// Set if requests need a token or a certificate.
    pub requires_tokens: bool,
    /// Set if only this machine reaches the node.
    pub is_local: bool,
    /// Set if a request without a token or a certificate is served only if its `Host` header names the node.
    pub checks_host: bool,
}

/// First characters of every token. They make a token recognizable, for example to programs that search for published secrets.
const PREFIX: &str = "quorate_";
/// Number of random bytes in a token.
const SECRET_LEN: usize = 32;

/// Hash of a token.
type Hash = [u8; 32];

/// The tokens of the cluster, by name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccessList {
    /// The tokens.
    pub tokens: BTreeMap<String, AccessToken>,
}

impl AccessList {
    /// Reads the list from the bytes in the state. Returns `None` if they are not a list. No token is then valid, and the user
    /// `admin` can begin a new list.
    pub fn read(bytes: &[u8]) -> Option<AccessList> {
        let read = serde_json::from_slice(bytes);
        read.inspect_err(|error| tracing::error!(%error, "the access list cannot be read"))
            .ok()
    }
}

/// A token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccessToken {
    /// The scopes, in the format of [`Grant::parse`].
    pub scopes: Vec<String>,
    /// Time of the creation, in nanoseconds since 1970.
    pub created_ns: u64,
    /// Time from which the token is no longer valid, in nanoseconds since 1970.
    pub expires_ns: Option<u64>,
    /// The current secret, and earlier ones that are still valid.
    pub secrets: Vec<Secret>,
}

/// The hash of a secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Secret {
    /// BLAKE3 hash of the whole token, in hexadecimal digits. A token is random and long, so its hash needs no salt.
    pub hash: String,
    /// Time from which the secret is no longer valid, in nanoseconds since 1970.
    pub until_ns: Option<u64>,
}

/// Returns a new random token and its [`Secret`].
pub fn new_secret() -> (String, Secret) {
    let random = [uuid::Uuid::new_v4(), uuid::Uuid::new_v4()];
    let token = format!("{PREFIX}{}{}", random[0].simple(), random[1].simple());
    let secret = Secret {
        hash: hex::encode(hash_of(&token)),
        until_ns: None,
    };
    (token, secret)
}

/// Returns whether `text` has the form of a token.
pub fn is_token(text: &str) -> bool {
    let digits = text.strip_prefix(PREFIX);
    digits.is_some_and(|digits| {
        digits.len() == 2 * SECRET_LEN && digits.bytes().all(|byte| byte.is_ascii_hexdigit())
    })
}

fn hash_of(token: &str) -> Hash {
    *blake3::hash(token.as_bytes()).as_bytes()
}

/// The access list in a form in which tokens are found quickly.
#[derive(Debug, Default)]
pub struct Tokens {
    /// Set if the cluster has an access list that cannot be read.
    is_unreadable: bool,
    by_hash: HashMap<Hash, Held>,
    by_name: HashMap<Arc<str>, Held>,
}

#[derive(Clone, Debug)]
struct Held {
    caller: Caller,
    until_ns: u64,
}

impl Tokens {
    /// Prepares the tokens in `list`.
    pub fn new(list: &AccessList) -> Tokens {
        let mut tokens = Tokens::default();
        for (name, token) in &list.tokens {
            let name: Arc<str> = name.as_str().into();
            let scopes = token.scopes.iter();
            let grants = scopes.filter_map(|text| Grant::parse(text).ok()).collect();
            let held = Held {
                caller: Caller::with_grants(name.clone(), grants),
                until_ns: token.expires_ns.unwrap_or(u64::MAX),
            };
            for secret in &token.secrets {
                let mut hash = Hash::default();
                if hex::decode_to_slice(&secret.hash, &mut hash).is_ok() {
                    let until_ns = held.until_ns.min(secret.until_ns.unwrap_or(u64::MAX));
                    let held = Held {
                        until_ns,
                        ..held.clone()
                    };
                    tokens.by_hash.insert(hash, held);
                }
            }
            tokens.by_name.insert(name, held);
        }
        tokens
    }

    /// Returns the tokens of a list that cannot be read: none is valid.
    pub fn unreadable() -> Tokens {
        Tokens {
            is_unreadable: true,
            ..Tokens::default()
        }
    }

    /// Returns whether the cluster has no token.
    pub fn is_empty(&self) -> bool {
        self.by_name.is_empty() && !self.is_unreadable
    }

    /// Returns whether a token that is valid at `now_ns` permits changes of tokens.
    pub fn has_admin(&self, now_ns: u64) -> bool {
        let mut valid = self.by_name.values().filter(|held| now_ns < held.until_ns);
        valid.any(|held| {
            held.caller
                .check_start(Scope::Admin, Access::Write, "")
                .is_ok()
        })
    }

    /// Returns the owner of `token`, unless it is invalid or has expired at `now_ns`.
    pub fn by_secret(&self, token: &str, now_ns: u64) -> Option<Caller> {
        // The time that this lookup takes can reveal only hashes, and a hash does not reveal its token.
        valid_caller(self.by_hash.get(&hash_of(token)), now_ns)
    }

    /// Returns the owner of the token `name`, unless there is none or it has expired at `now_ns`.
    pub fn by_name(&self, name: &str, now_ns: u64) -> Option<Caller> {
        valid_caller(self.by_name.get(name), now_ns)
    }
}

fn valid_caller(held: Option<&Held>, now_ns: u64) -> Option<Caller> {
    let held = held.filter(|held| now_ns < held.until_ns)?;
    Some(held.caller.clone())
}

#[cfg(test)]
mod tests;
