use super::*;
use axum::body::Body;
use futures_util::FutureExt;
use http_body_util::BodyExt;
use serde_json::Value;
use tokio::time::timeout;

async fn ask(front: &Starting, method: Method, path: &str) -> (u16, String) {
    let request = Request::builder().method(method).uri(path);
    let response = front
        .answer(request.body(Body::empty()).unwrap(), None)
        .await;
    assert_eq!(response.headers()[NODE], "7");
    assert!(response.headers().contains_key(REQUEST_ID));
    let status = response.status().as_u16();
    let body = response.into_body().collect().await.unwrap().to_bytes();
    (status, String::from_utf8(body.to_vec()).unwrap())
}

#[tokio::test]
async fn a_node_that_starts_lives_and_says_what_it_waits_for() {
    let (stage, follow) = watch::channel("it waits for a disk");
    let mut front = Starting::new(7, follow, Arc::default());
    assert_eq!(
        ask(&front, Method::GET, "/livez").await,
        (200, "[+]core ok\n".to_owned())
    );
    let lines = "[+]core ok\n[-]started it waits for a disk\n".to_owned();
    assert_eq!(ask(&front, Method::GET, "/readyz").await, (503, lines));
    let asked = ask(&front, Method::POST, "/v1/transfers").now_or_never();
    assert!(asked.is_none(), "it may have started in a moment");
    stage.send_replace("it waits for a peer");
    front.since -= PATIENCE * 2;
    let asked = timeout(PATIENCE / 2, ask(&front, Method::POST, "/v1/transfers"));
    let (status, text) = asked.await.expect("nobody waits any more");
    assert_eq!(status, 503, "{text}");
    let problem: Value = serde_json::from_str(&text).unwrap();
    assert_eq!(problem["code"], "not_ready");
    assert_eq!(problem["outcome"], "not_applied");
    assert_eq!(problem["retryable"], true);
    assert_eq!(
        problem["detail"],
        "this node is starting: it waits for a peer"
    );
}
