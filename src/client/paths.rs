//! The API paths of ledgers, accounts, transfers and transactions.

use super::request::escaped;

/// Returns the API path of the object `id` in the collection `resource`, followed by `rest`.
pub fn path(resource: &str, id: &str, rest: &str) -> String {
    format!("/v1/{resource}/{}{rest}", escaped(id, ":@"))
}
