//! Checks for browsers: the host that a request names, and the site of the page that sends it.
//!
//! The `Host` header (RFC 9112, 3.2) must name exactly one host. If a request named two hosts, a proxy and this node could choose
//! different ones, and would disagree on the target of the request.
//!
//! If a request needs no credential, the header must also name this node. A web page could otherwise use a node on the machine of
//! its visitor: the owner of the page lets the host name of the page point to 127.0.0.1 (DNS rebinding), and the browser then
//! takes the node for the server of the page.
//!
//! The pages that one node serves may read the responses of the other nodes (CORS). Browsers refuse that to the pages of all other sites. A
//! page needs a token like every other client. The browser never adds one by itself, because nodes use no cookies.

use std::net::Ipv4Addr;

use axum::http::uri::Authority;
use axum::http::{HeaderMap, HeaderName, HeaderValue, Uri, Version, header};

use crate::core::{ApiError, Code, Result};

/// Refuses a request unless it has exactly one valid `Host` header. The header is optional in HTTP/1.0.
pub fn check_host(version: Version, headers: &HeaderMap) -> Result<()> {
    let mut values = headers.get_all(header::HOST).iter();
    let wrong = match (values.next(), values.next()) {
        (None, _) if version < Version::HTTP_11 => None,
        (None, _) => Some("the Host header is missing"),
        (Some(_), Some(_)) => Some("the Host header is given twice"),
        (Some(host), None) if is_host(host.as_bytes()) => None,
        (Some(_), None) => Some("the Host header is not a host with an optional port"),
    };
    match wrong {
        None => Ok(()),
        Some(detail) => Err(ApiError::new(Code::MalformedRequest, detail)),
    }
}

/// Returns whether `text` is a host, with or without a port. An empty text is also valid, because clients send an empty header if
/// the target URI has no host.
fn is_host(text: &[u8]) -> bool {
    if text.is_empty() || plain_name(text).is_some() {
        return true;
    }
    let authority = Authority::try_from(text);
    authority.is_ok_and(|host| !host.as_str().contains('@'))
}

/// Returns the host in `text` without its port. Returns `None` unless `text` is an IPv4 address or a name of letters, digits, dots
/// and hyphens. Nearly every request has such a header, and parsing an [`Authority`] takes longer.
fn plain_name(text: &[u8]) -> Option<&str> {
    let mut parts = text.splitn(2, |byte| *byte == b':');
    let (name, port) = (parts.next()?, parts.next().unwrap_or(b"0"));
    let is_of_name = |byte: &u8| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'-');
    let is_plain = !name.is_empty()
        && name.iter().all(is_of_name)
        && !port.is_empty()
        && port.iter().all(u8::is_ascii_digit);
    is_plain.then(|| std::str::from_utf8(name).ok())?
}

/// Refuses a request whose `Host` header names neither this machine nor one of the hosts in `known`.
///
/// Names without a dot are accepted, because containers, services and entries in `/etc/hosts` have such names, and public web
/// sites do not. A request without the header does not come from a browser.
pub fn expect_known(headers: &HeaderMap, known: impl FnOnce(&str) -> bool) -> Result<()> {
    let Some(text) = headers.get(header::HOST).map(HeaderValue::as_bytes) else {
        return Ok(());
    };
    let authority;
    let host = match plain_name(text) {
        Some(host) => host,
        None => match Authority::try_from(text) {
            Ok(parsed) => {
                authority = parsed;
                authority.host()
            }
            Err(_) => return Ok(()),
        },
    };
    let host = without_dot(host);
    if is_of_this_machine(host) || known(host) {
        return Ok(());
    }
    let detail = format!(
        "this node requires no token, so the Host header must name it, and {host:?} is not a name of a member: use its IP address \
         or localhost, or send a token. With insecure_no_auth, the node accepts every name"
    );
    Err(ApiError::new(Code::WrongHost, detail))
}

/// Returns whether `host` is the host in the base URL `url`.
pub fn is_in_url(host: &str, url: &str) -> bool {
    let url: Option<Uri> = url.parse().ok();
    let authority = url.as_ref().and_then(Uri::authority);
    authority.is_some_and(|own| without_dot(own.host()).eq_ignore_ascii_case(host))
}

/// Returns `host` without the dot that can end a full domain name.
fn without_dot(host: &str) -> &str {
    host.strip_suffix('.').unwrap_or(host)
}

fn is_of_this_machine(host: &str) -> bool {
    let is_address = host.starts_with('[') || host.parse::<Ipv4Addr>().is_ok();
    let domain = host.rsplit_once('.').map(|(_, domain)| domain);
    is_address || domain.is_none_or(|domain| domain.eq_ignore_ascii_case("localhost"))
}

/// Seconds for which a browser remembers the permission.
const REMEMBERED: &str = "600";

/// Adds the permission to read this response, if `origin` is the site of a member.
pub fn permit_origin(
    origin: &HeaderValue,
    raft: &quorate_raft::Consensus,
    headers: &mut HeaderMap,
) {
    // A cache must not show the response for one site to another.
    headers.append(header::VARY, HeaderValue::from_static("Origin"));
    let Some(site) = origin.to_str().ok().and_then(Site::parse) else {
        return;
    };
    let members = raft.status().members;
    let mut sites = members
        .iter()
        .filter_map(|member| Site::parse(&member.member.client_url));
    if !sites.any(|known| known == site) {
        return;
    }
    let permitted: [(HeaderName, HeaderValue); 5] = [
        (header::ACCESS_CONTROL_ALLOW_ORIGIN, origin.clone()),
        (
            header::ACCESS_CONTROL_ALLOW_METHODS,
            HeaderValue::from_static("GET, PUT, POST, PATCH, DELETE"),
        ),
        (
            header::ACCESS_CONTROL_ALLOW_HEADERS,
            HeaderValue::from_static("*, authorization"),
        ),
        (
            header::ACCESS_CONTROL_EXPOSE_HEADERS,
            HeaderValue::from_static("*"),
        ),
        (
            header::ACCESS_CONTROL_MAX_AGE,
            HeaderValue::from_static(REMEMBERED),
        ),
    ];
    // The response of another node may have these headers already. `extend` would add them a second time.
    for (name, value) in permitted {
        headers.insert(name, value);
    }
}

/// The part of a URL that browsers compare: scheme, host and port.
#[derive(Debug, PartialEq, Eq)]
struct Site {
    scheme: String,
    host: String,
    port: u16,
}

impl Site {
    fn parse(url: &str) -> Option<Site> {
        let url: Uri = url.parse().ok()?;
        let scheme = url.scheme_str()?.to_owned();
        let port = match scheme.as_str() {
            "http" => 80,
            "https" => 443,
            _ => return None,
        };
        let port = url.port_u16().unwrap_or(port);
        let host = match url.host()?.to_ascii_lowercase() {
            // Users open a local node with either name.
            host if host == "localhost" => "127.0.0.1".to_owned(),
            host => host,
        };
        Some(Site { scheme, host, port })
    }
}

#[cfg(test)]
mod tests;
