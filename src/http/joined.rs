//! The format of `POST /v1/requests`, which carries independent requests. The service gives each of them to its own endpoint.

use std::borrow::Cow;

use axum::http::{HeaderMap, HeaderName, HeaderValue, Uri, header};
use bytes::Bytes;
use futures_util::FutureExt;
use http_body_util::BodyExt;
use quorate_client::answer::parsed;
use quorate_client::api::joined::{
    JOINABLE_PATHS, JoinedRequest, JoinedRequests, JoinedResponse, JoinedResponses,
};
use quorate_client::api::schema;
use serde_json::json;
use serde_json::value::RawValue;
use utoipa::openapi::schema::{AdditionalProperties, Object, ObjectBuilder, Type};

use crate::access::Need;
use crate::core::headers::{APPLIED, REPLAYED, TIMEOUT_HEADER};
use crate::core::request::IDEMPOTENCY_KEY;
use crate::core::{
    ApiError, BodyLimit, Code, INDEX, Place, Problem, REQUEST_ID, Repeat, Response, Result, Rules,
};
use crate::input::json::read_typed;
use crate::ledger::refusals::REFUSED_EARLIER;
use crate::ledger::transfers::example;
use crate::openapi::Operation;
use crate::routes::Routes;

/// Maximum number of requests in one.
const REQUESTS_MAX: usize = 256;
/// The headers that a joined request can have. It shares all others, so it cannot name another sender.
pub const OWN_HEADERS: [HeaderName; 3] = [
    IDEMPOTENCY_KEY,
    HeaderName::from_static(TIMEOUT_HEADER),
    REQUEST_ID,
];
/// The headers of a response that tell of its own request.
static TOLD_HEADERS: [HeaderName; 6] = [
    INDEX,
    REPLAYED,
    REFUSED_EARLIER,
    header::LOCATION,
    header::RETRY_AFTER,
    HeaderName::from_static("quorate-warning"),
];

pub fn routes() -> Routes {
    let body = json!({ "requests": [{ "path": "/v1/transfers", "body": example("t2") }] });
    Routes::default().served_by_service(
        "POST /v1/requests",
        Rules::write(Need::AnyToken, Repeat::ByState).large(BodyLimit::Plain, 3),
        Operation::new(
            "joinRequests",
            "transfers",
            "Send independent requests together",
            "Each request is validated, authorized and answered as if it had come alone, and none makes another one fail. They have \
             no order. Each has an id, so all can be repeated together. The clients join concurrent calls in this way.",
        )
        .waits()
        .takes(body_schema(), body)
        .answers::<JoinedResponses<'_>>(200, "The responses, whether they are successes or errors."),
    )
}

fn body_schema() -> Object {
    let closed = |object: ObjectBuilder| {
        let object = object.additional_properties(Some(AdditionalProperties::FreeForm(false)));
        object.build()
    };
    let described = |object: Object, about| schema::described(object.into(), about);
    let headers = OWN_HEADERS.iter().fold(ObjectBuilder::new(), |all, name| {
        let about = "The header of this name.";
        all.property(name.as_str(), described(schema::text(), about))
    });
    let request = ObjectBuilder::new()
        .property(
            "path",
            described(schema::one_of(&JOINABLE_PATHS), "The path of a `POST`."),
        )
        .property(
            "headers",
            described(closed(headers), "The headers that it does not share."),
        )
        .property(
            "body",
            described(
                schema::object(Type::Object)
                    .additional_properties(Some(AdditionalProperties::FreeForm(true)))
                    .build(),
                "The body that this path takes.",
            ),
        )
        .required("path")
        .required("body");
    let requests = schema::list(closed(request), 1, REQUESTS_MAX);
    let requests = schema::described(requests.into(), "The requests.");
    closed(
        ObjectBuilder::new()
            .property("requests", requests)
            .required("requests"),
    )
}

/// Returns the text of each request in `body`. It is parsed later, so that its errors stay its own.
pub fn split(body: &[u8]) -> Result<Vec<&RawValue>> {
    let JoinedRequests { requests } = read_typed(body)?;
    match requests.len() {
        0 => Err(ApiError::invalid(
            Place::Pointer("/requests".to_owned()),
            "\"requests\" is missing or empty",
        )),
        1..=REQUESTS_MAX => Ok(requests),
        count => {
            let detail = format!("{count} requests are joined, but at most {REQUESTS_MAX} can be");
            let problem = Problem::new(Code::TooManyItems, detail);
            Err(problem.with("limit", REQUESTS_MAX).into())
        }
    }
}

/// Returns the target and the body of the request `text`, and adds its own `headers`. It is at this `place` in the body `whole`.
pub fn read(
    whole: &Bytes,
    place: usize,
    text: &RawValue,
    headers: &mut HeaderMap,
) -> Result<(Uri, Bytes)> {
    let wrong = |field: &str, detail: String| {
        ApiError::invalid(Place::Pointer(format!("/requests/{place}{field}")), detail)
    };
    // An error can quote a string of any length.
    let request: JoinedRequest<'_> = serde_json::from_str(text.get())
        .map_err(|error| wrong("", format!("{:.300}", error.to_string())))?;
    let Some(path) = JOINABLE_PATHS.iter().find(|path| **path == request.path) else {
        let detail = format!("\"path\" must be one of {}", JOINABLE_PATHS.join(", "));
        return Err(wrong("/path", detail));
    };
    for (name, value) in request.headers {
        let mut own = OWN_HEADERS.into_iter();
        let Some(name) = own.find(|own| own.as_str().eq_ignore_ascii_case(&name)) else {
            let detail = format!("\"headers\" can have only {}", OWN_HEADERS.join(", "));
            return Err(wrong("/headers", detail));
        };
        let value = HeaderValue::try_from(value)
            .map_err(|_| wrong("/headers", format!("{name} has a control character")))?;
        headers.append(name, value);
    }
    let body = whole.slice_ref(request.body.get().as_bytes());
    Ok((Uri::from_static(path), body))
}

/// Returns the response that has all `responses`.
pub fn combine(mut responses: Vec<Response>) -> Response {
    let take_body = |own: &mut Response| {
        let body = std::mem::take(own.response.body_mut()).collect();
        let body = body.now_or_never().and_then(Result::ok);
        body.expect("the answer to a write is in memory").to_bytes()
    };
    let bodies = Vec::from_iter(responses.iter_mut().map(take_body));
    // If this node has lost the lead meanwhile, it has forwarded requests singly. The session must cover what their leader has shown.
    let applied = |own: &Response| parsed(own.response.headers(), APPLIED).max(own.index);
    let index = responses.iter().filter_map(applied).max();
    let responses = responses.iter().zip(&bodies).map(|(own, body)| {
        let told = TOLD_HEADERS.iter().filter_map(|name| {
            let value = own.headers.get(name).or(own.response.headers().get(name))?;
            Some((name.as_str(), Cow::from(value.to_str().ok()?)))
        });
        JoinedResponse {
            status: own.response.status().as_u16(),
            headers: told.collect(),
            // A node that lacks memory sends an error without its body.
            body: serde_json::from_slice(body)
                .unwrap_or_else(|_| serde_json::from_str("{}").expect("an object")),
        }
    });
    let responses = responses.collect();
    Response {
        index,
        ..Response::json(&JoinedResponses { responses })
    }
}

#[cfg(test)]
mod tests {
    use axum::response::IntoResponse;

    use super::*;

    #[test]
    fn the_whole_shows_the_newest_state_of_its_responses() {
        let own = |index| Response::json(&json!({})).index(index);
        let forwarded = own(8).header(APPLIED, 9.into()).into_response();
        assert_eq!(combine(vec![own(5), forwarded.into()]).index, Some(9));
        assert_eq!(combine(vec![own(5), own(4)]).index, Some(5));
    }
}
