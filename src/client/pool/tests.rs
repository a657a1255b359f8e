use http_body_util::BodyExt;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use super::*;

fn request() -> Request<Full<Bytes>> {
    Request::post("/v1/x")
        .body(Full::new(Bytes::from_static(b"{}")))
        .unwrap()
}

#[tokio::test]
async fn a_pool_for_tokens_sends_nothing_without_encryption() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let pool = Pool::between_nodes(None, true, None);
    let deadline = soon();
    let sent = pool.send(&address, request(), deadline).await;
    assert!(matches!(sent, Err(SendError::NotSent(_))), "{sent:?}");
}

/// Returns a deadline that only ends a test that hangs.
fn soon() -> Instant {
    Instant::now() + Duration::from_secs(100)
}

/// Reads one request, which ends with `{}`.
async fn read_request(stream: &mut TcpStream) {
    let mut seen = Vec::new();
    while !seen.ends_with(b"{}") {
        let mut buffer = [0; 1024];
        let n = stream.read(&mut buffer).await.unwrap();
        assert_ne!(n, 0, "closed before a request");
        seen.extend_from_slice(&buffer[..n]);
    }
}

#[tokio::test]
async fn an_answer_without_a_length_is_passed_on_as_it_comes() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let (go_on, told) = tokio::sync::oneshot::channel::<()>();
    tokio::spawn(async move {
        let (mut stream, _) = listener.accept().await.unwrap();
        read_request(&mut stream).await;
        let begun = b"HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n2\r\nab\r\n";
        stream.write_all(begun).await.unwrap();
        // The answer begins in time, but the rest arrives after the deadline.
        told.await.unwrap();
        stream.write_all(b"2\r\ncd\r\n0\r\n\r\n").await.unwrap();
    });
    let pool = Pool::default();
    let deadline = soon();
    let begun = pool.begin(&address, request(), deadline, true).await;
    let Content::Stream(mut body) = begun.unwrap().into_body() else {
        panic!("it was read whole")
    };
    let first = body.frame().await.unwrap().unwrap();
    assert_eq!(first.into_data().unwrap(), "ab");
    go_on.send(()).unwrap();
    assert_eq!(body.collect().await.unwrap().to_bytes(), "cd");
    assert!(
        pool.take(&address).is_none(),
        "a connection with a stream is kept"
    );
}

#[tokio::test]
async fn a_request_that_may_have_arrived_is_told_from_one_that_was_not_sent() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let fails = async |deadline| {
        let sent = Pool::default().send(&address, request(), deadline).await;
        sent.unwrap_err()
    };
    let closing = async {
        let (mut stream, _) = listener.accept().await.unwrap();
        read_request(&mut stream).await;
    };
    let (closed, ()) = tokio::join!(fails(soon()), closing);
    // The deadline must pass after the connection is made.
    let hang = soon();
    let silent = loop {
        match fails(Instant::now() + Duration::from_millis(50)).await {
            SendError::NotSent(why) => assert!(Instant::now() < hang, "{why}"),
            failed @ SendError::NoAnswer(_) => break failed,
        }
    };
    for failed in [closed, silent] {
        assert!(matches!(failed, SendError::NoAnswer(_)), "{failed}");
    }
    drop(listener);
    let refused = fails(soon()).await;
    assert!(matches!(refused, SendError::NotSent(_)), "{refused}");
}

#[tokio::test]
async fn an_idle_connection_that_was_closed_is_replaced() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let server = tokio::spawn(async move {
        for _ in 0..2 {
            let (mut stream, _) = listener.accept().await.unwrap();
            read_request(&mut stream).await;
            let answer = b"HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nok";
            stream.write_all(answer).await.unwrap();
        }
    });
    let pool = Pool::default();
    for _ in 0..2 {
        let response = pool.send(&address, request(), soon()).await.unwrap();
        assert_eq!(response.body(), "ok");
    }
    server.await.unwrap();
}

#[test]
fn a_base_url_is_a_host_and_a_port() {
    assert_eq!(
        authority("http://127.0.0.1:7001").unwrap(),
        "127.0.0.1:7001"
    );
    assert_eq!(authority("http://a.example/").unwrap(), "a.example:80");
    assert_eq!(authority("127.0.0.1:7001").unwrap(), "127.0.0.1:7001");
    assert_eq!(
        authority("https://a.example").unwrap(),
        "https://a.example:443"
    );
    for bad in ["ftp://a:1", "http://a:1/x", "https://a:1/x", "", "http://"] {
        assert!(authority(bad).is_err(), "{bad}");
    }
}

#[test]
fn a_password_in_a_url_is_refused_and_not_shown() {
    for url in [
        "http://erika:secret@127.0.0.1:7001",
        "https://erika:secret@a.example/path",
        "ftp://erika:secret@a.example",
        "erika:secret@127.0.0.1:7001",
        "http://erika:sec ret@a.example",
    ] {
        let refused = authority(url).unwrap_err();
        assert!(refused.contains("password"), "{refused}");
        assert!(
            !refused.contains("erika") && !refused.contains("sec"),
            "{refused}"
        );
    }
}

#[tokio::test]
async fn after_a_timeout_no_connection_is_used_that_has_been_silent_for_as_long() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (address, pool) = (listener.local_addr().unwrap().to_string(), Pool::default());
    let send = |deadline| pool.send(&address, request(), deadline);
    let answer = async |count: usize| {
        let mut streams = Vec::new();
        for _ in 0..count {
            streams.push(listener.accept().await.unwrap().0);
        }
        for stream in &mut streams {
            read_request(stream).await;
            let response = b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n";
            stream.write_all(response).await.unwrap();
        }
        streams
    };
    let (first, second, _silent) = tokio::join!(send(soon()), send(soon()), answer(2));
    assert!(first.is_ok() && second.is_ok());
    let lost = send(Instant::now() + Duration::from_millis(20)).await;
    assert!(lost.is_err());
    assert!(pool.take(&address).is_none());
}

#[tokio::test]
async fn a_burst_sends_no_write_on_a_connection_that_is_not_accepted() {
    // The kernel completes the connections, but nobody accepts them.
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let pool = Pool::default().greeting_with(|| Request::new(Full::default()));
    let write = async |_| {
        let request = Request::put("/").body(Full::default()).unwrap();
        let deadline = Instant::now() + Duration::from_secs(1);
        pool.send(&address, request, deadline).await.unwrap_err()
    };
    let burst = futures_util::future::join_all((0..=IDLE_CONNECTIONS_MAX + 10).map(write)).await;
    let is_certain = |error: &&SendError| matches!(error, SendError::NotSent(_));
    assert!(burst.iter().filter(is_certain).count() >= 10, "{burst:?}");
}
