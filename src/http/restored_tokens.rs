//! The access list with which a restored or recovered cluster begins, so that no revoked token works again.
//!
//! The functions take lists as the state stores them. A cluster that never had a token has none.

use quorate_storage::now_ns;

use crate::access::{AccessList, AccessToken, Tokens, new_secret};

/// The name and the scope of the token that replaces the last one with this scope.
const ADMIN: &str = "admin";

/// An access list that replaces the restored one.
pub struct Replacement {
    /// The list, as the state stores it.
    pub list: Vec<u8>,
    /// The names of the restored tokens that are gone.
    pub revoked: Vec<String>,
    /// The secret of the new token `admin`, if the list needed one.
    pub admin_secret: Option<String>,
}

/// Returns whether a cluster with this `list` has tokens. A list that cannot be read protects it too.
pub fn has_tokens(list: Option<&[u8]>) -> bool {
    list.is_some_and(|list| AccessList::read(list).is_none_or(|list| !list.tokens.is_empty()))
}

/// Revokes all `restored` tokens. A new one keeps the cluster closed to others, and open to its operator.
pub fn revoke_all(restored: Option<&[u8]>) -> Option<Replacement> {
    has_tokens(restored).then(|| replace(&read(restored), AccessList::default(), true))
}

/// Repeats the revocations and rotations that have led from the `restored` list to the `last` one. Returns `None` if there were none.
///
/// Later tokens stay lost, because the writer whose work the restore discards may have created them.
pub fn repeat_changes(restored: Option<&[u8]>, last: Option<&[u8]>) -> Option<Replacement> {
    let (restored, mut kept) = (read(restored), read(last));
    let has_admin = |list: &AccessList| Tokens::new(list).has_admin(now_ns());
    let had_admin = has_admin(&kept);
    // A name can be used again after a revocation.
    kept.tokens.retain(|name, token| {
        let earlier = restored.tokens.get(name);
        earlier.is_some_and(|earlier| earlier.created_ns == token.created_ns)
    });
    let would_open = has_tokens(last) && kept.tokens.is_empty();
    let needs_admin = would_open || (had_admin && !has_admin(&kept));
    (needs_admin || kept != restored).then(|| replace(&restored, kept, needs_admin))
}

fn read(list: Option<&[u8]>) -> AccessList {
    list.and_then(AccessList::read).unwrap_or_default()
}

fn replace(restored: &AccessList, mut kept: AccessList, needs_admin: bool) -> Replacement {
    let names = restored.tokens.keys().cloned();
    let revoked = Vec::from_iter(names.filter(|name| !kept.tokens.contains_key(name)));
    let admin_secret = needs_admin.then(|| {
        let (secret, stored) = new_secret();
        let token = AccessToken {
            scopes: vec![ADMIN.to_owned()],
            created_ns: now_ns(),
            expires_ns: None,
            secrets: vec![stored],
        };
        kept.tokens.insert(ADMIN.to_owned(), token);
        secret
    });
    Replacement {
        list: serde_json::to_vec(&kept).expect("the list is JSON"),
        revoked,
        admin_secret,
    }
}
