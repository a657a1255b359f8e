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
