//! Types of tokens.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::schema;

/// A token, without its secret.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct Token {
    /// Name of the token.
    #[schema(schema_with = schema::id)]
    pub name: String,
    /// Scopes of the token, such as `ledger:read`.
    pub scopes: Vec<String>,
    /// Time of the creation, in the format of RFC 3339.
    #[schema(schema_with = schema::time)]
    pub created_at: String,
    /// Time from which the token is not valid. Absent if it never expires.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(schema_with = schema::time, required = false)]
    pub expires_at: Option<String>,
}

/// All tokens, sorted by name.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct Tokens {
    /// The tokens.
    pub tokens: Vec<Token>,
}

/// A token with its secret.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = TokenWithSecret)]
pub struct NewToken {
    #[serde(flatten)]
    /// The token.
    pub about: Token,
    /// The secret for the header `Authorization: Bearer SECRET`. The cluster stores only its hash, so no later answer contains it.
    pub secret: String,
}

/// The sender of a request.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct Identity {
    /// Name of the token or of the user, which becomes the author of its changes. Absent if the node requires no tokens.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub name: Option<String>,
    /// Time from which the token is not valid. Absent if it never expires.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(schema_with = schema::time, required = false)]
    pub expires_at: Option<String>,
    /// The scopes of the sender, and those that they include.
    pub permissions: Vec<Permission>,
}

/// A scope for the accounts or keys with one prefix.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct Permission {
    /// Name of the scope, such as `ledger:read`.
    pub scope: String,
    /// The beginning of the accounts or keys. It is empty if the scope has no limit.
    pub prefix: String,
}
