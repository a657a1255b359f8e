use super::*;
use std::convert::Infallible;
use std::time::Duration;

use axum::http::Method;
use futures_util::StreamExt;
use http_body_util::{Full, StreamBody};
use hyper::body::Frame;

use crate::core::Budget;
use crate::core::request::tests::call;

const FOUR: Bound = Bound {
    setting: "four",
    bytes: 4,
};

fn pieces(pieces: &'static [&'static str]) -> impl HttpBody<Data = Bytes, Error = Infallible> {
    let frames = pieces
        .iter()
        .map(|piece| Ok(Frame::data(Bytes::from_static(piece.as_bytes()))));
    StreamBody::new(futures_util::stream::iter(frames))
}

async fn take(body: impl HttpBody<Data = Bytes, Error = Infallible>) -> Result<Bytes, Problem> {
    take_with(body, &Limits::default()).await
}

async fn take_with(
    body: impl HttpBody<Data = Bytes, Error = Infallible>,
    limits: &Limits,
) -> Result<Bytes, Problem> {
    let mut share = Budget::new(limits.bodies_bytes_max).share();
    match read_body(body, FOUR, limits, &mut share).await {
        Ok(body) => Ok(body),
        Err(ApiError::Problem(problem)) => Err(*problem),
        Err(other) => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn a_body_is_read_whole_or_refused() {
    assert_eq!(take(Full::new(Bytes::new())).await.unwrap(), "");
    assert_eq!(take(pieces(&["ab", "c"])).await.unwrap(), "abc");
    assert_eq!(take(pieces(&["ab", "c", "d"])).await.unwrap(), "abcd");
    let in_pieces = take(pieces(&["ab", "c", "de"])).await.unwrap_err();
    let announced = Full::new(Bytes::from_static(b"abcde"));
    let announced = take(announced).await.unwrap_err();
    for refused in [in_pieces, announced] {
        assert_eq!(refused.code, Code::BodyTooLarge);
        assert_eq!(refused.extra["setting"], "four");
        assert_eq!(refused.extra["limit"], 4);
    }
}

#[tokio::test]
async fn a_body_for_which_there_is_no_memory_is_refused() {
    let limits = |bodies_bytes_max| Limits {
        bodies_bytes_max,
        ..Limits::default()
    };
    assert!(take_with(pieces(&["ab", "c"]), &limits(3)).await.is_ok());
    let refused = take_with(pieces(&["ab", "c"]), &limits(2)).await;
    let refused = refused.unwrap_err();
    assert_eq!(refused.code, Code::Overloaded);
    assert_eq!(refused.extra["setting"], "bodies_bytes_max");
}

#[tokio::test]
async fn a_body_that_stops_coming_is_cut_off_in_the_name_of_what_it_broke() {
    let soon = Duration::from_millis(50);
    let late = Duration::from_secs(600);
    for (body_grace, body_timeout, setting) in
        [(soon, late, "body_rate_min"), (late, soon, "body_timeout")]
    {
        let limits = Limits {
            body_grace,
            body_timeout,
            ..Limits::default()
        };
        let begun = futures_util::stream::iter([Ok(Frame::data(Bytes::from_static(b"a")))]);
        let body = StreamBody::new(begun.chain(futures_util::stream::pending()));
        let refused = take_with(body, &limits).await.unwrap_err();
        assert_eq!(refused.code, Code::RequestTimeout);
        assert_eq!(refused.extra["setting"], setting);
    }
}

fn refusal(headers: &[(&str, &str)]) -> Option<(Code, String)> {
    let call = call(Method::PUT, "/v1/kv/a", headers, "");
    match check_content(&call.headers) {
        Ok(()) => None,
        Err(ApiError::Problem(problem)) => Some((problem.code, problem.detail)),
        Err(other) => panic!("{other:?}"),
    }
}

#[test]
fn a_body_that_is_no_whole_plain_value_is_refused() {
    for plain in ["identity", "", "Identity, identity"] {
        assert_eq!(refusal(&[("content-encoding", plain)]), None, "{plain}");
    }
    let (code, detail) = refusal(&[("content-encoding", "identity, br")]).unwrap();
    assert_eq!(code, Code::UnsupportedMediaType);
    assert!(detail.contains("\"br\""), "{detail}");
    let (code, _) = refusal(&[("content-range", "bytes 0-1/9")]).unwrap();
    assert_eq!(code, Code::InvalidValue);
}
