//! Independent requests that share one HTTP request, and their responses.

use std::borrow::Cow;
use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use utoipa::ToSchema;

/// The path that takes joined requests.
pub const JOINED_PATH: &str = "/v1/requests";
/// The paths whose `POST` can be joined. Each such request has an id, so all of them can be repeated together.
pub const JOINABLE_PATHS: [&str; 3] = ["/v1/accounts", "/v1/transactions", "/v1/transfers"];

/// The body of a request to [`JOINED_PATH`]. `R` is a [`JoinedRequest`], or its text.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct JoinedRequests<R> {
    #[serde(default = "Vec::new")]
    pub requests: Vec<R>,
}

/// One of the requests.
#[derive(Debug, Serialize, Deserialize)]
#[serde(
    deny_unknown_fields,
    expecting = "an object with the fields path and body"
)]
pub struct JoinedRequest<'a> {
    #[serde(borrow)]
    pub path: Cow<'a, str>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub headers: BTreeMap<String, String>,
    #[serde(borrow)]
    pub body: &'a RawValue,
}

/// The responses to joined requests.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct JoinedResponses<'a> {
    /// The responses, in the order of the requests.
    #[serde(borrow)]
    pub responses: Vec<JoinedResponse<'a>>,
}

/// The response that a joined request would have got alone.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct JoinedResponse<'a> {
    /// The HTTP status.
    pub status: u16,
    /// Those of its headers that differ between requests, such as `quorate-index` and `retry-after`.
    #[serde(borrow)]
    #[schema(value_type = BTreeMap<String, String>)]
    pub headers: BTreeMap<&'a str, Cow<'a, str>>,
    /// The result, or a problem document. It is empty if the node had no memory for it.
    #[serde(borrow)]
    #[schema(value_type = Object)]
    pub body: &'a RawValue,
}
