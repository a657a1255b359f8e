//! The access list, which is part of the replicated state.
//!
//! It is stored as JSON under [`ACCESS_KEY`](quorate_machine::commands::ACCESS_KEY), and contains only hashes of the tokens.
//! A node ignores fields and scopes that it does not know, so such a scope permits nothing.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::caller::Caller;
use super::scopes::{Access, Grant, Scope};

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
