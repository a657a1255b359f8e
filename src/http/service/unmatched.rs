//! The responses to requests that match no endpoint.

use axum::http::{HeaderName, HeaderValue, Method, StatusCode, header};
use axum::response::IntoResponse;

use crate::console;
use crate::core::{ApiError, ClientRequest, Code, Problem, Result};

/// Answers the request `call`, which matches no endpoint. `allowed` is the value of the header `Allow`, if the path exists.
pub fn answer_unmatched(call: &ClientRequest, allowed: Option<HeaderValue>) -> Result {
    let (method, path) = (&call.method, call.uri.path());
    let is_question = method == Method::OPTIONS;
    match allowed {
        Some(allowed) if is_question => Ok((StatusCode::NO_CONTENT, [(header::ALLOW, allowed)])
            .into_response()
            .into()),
        Some(allowed) => {
            let detail = format!("the path {path} does not accept the method {method}");
            let problem = Problem::new(Code::MethodNotAllowed, detail);
            Err(problem.header(header::ALLOW, allowed).into())
        }
        // `OPTIONS *` is a request about the whole server, and not about a path.
        None if is_question && path == "*" => Ok(StatusCode::NO_CONTENT.into_response().into()),
        None => match page_without_slash(path).filter(|_| call.is_safe()) {
            Some(location) => Ok((StatusCode::PERMANENT_REDIRECT, [location])
                .into_response()
                .into()),
            None => {
                let detail = format!("the path {path} does not exist");
                Err(ApiError::new(Code::NotFound, detail))
            }
        },
    }
}

/// If `path` is that of a page for browsers with a slash at the end, returns the header that leads to the page. The target is
/// relative, so that it is also correct behind a proxy that serves the node below another path.
fn page_without_slash(path: &str) -> Option<(HeaderName, HeaderValue)> {
    let name = path.strip_prefix('/')?.strip_suffix('/')?;
    let name = console::PAGES.iter().find(|page| **page == name)?;
    let target = HeaderValue::from_str(&format!("../{name}")).ok()?;
    Some((header::LOCATION, target))
}
