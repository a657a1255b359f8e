use std::convert::Infallible;
use std::path::Path;

use axum::body::Body;
use bytes::Bytes;
use http_body_util::StreamBody;
use hyper::body::Frame;
use quorate_net::tls::issue::Authority;
use quorate_net::tls::node::Side;
use quorate_net::tls::{Connector, NodeTls, TlsFiles};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::sync::oneshot;
use tokio::sync::oneshot::error::TryRecvError;
use tokio::task::JoinHandle;
use tokio::time::{Instant, interval};
use tokio_util::task::AbortOnDropHandle;

use super::*;
use crate::listener::limit::Encryption;

/// The deadline of everything that must happen by itself. It only ends a test that hangs.
const PATIENCE: Duration = Duration::from_secs(100);

const REQUEST: &[u8] = b"GET / HTTP/1.1\r\nhost: x\r\n\r\n";

fn start(limits: ConnectionLimits) -> (String, watch::Sender<Phase>, JoinHandle<()>) {
    let listener = bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let (phase, serving) = serve_in(Phase::Serving, listener, limits, None);
    (address, phase, serving)
}

/// Serves `listener`, starting in `phase`.
fn serve_in(
    phase: Phase,
    listener: TcpListener,
    limits: ConnectionLimits,
    encryption: Option<Encryption>,
) -> (watch::Sender<Phase>, JoinHandle<()>) {
    let (phase, follow) = watch::channel(phase);
    let response = |_, _| async { Response::new("answer".into()) };
    let refuse: Refuse = Arc::new(|refused| format!("refused: {refused:?}").into());
    let serving = serve(
        listener,
        response,
        limits,
        encryption,
        Some(refuse),
        follow,
        RunQueue::default(),
    );
    (phase, tokio::spawn(serving))
}

async fn read_answer(stream: &mut (impl AsyncRead + Unpin)) {
    let mut seen = Vec::new();
    while !seen.ends_with(b"answer") {
        assert_ne!(
            stream.read_buf(&mut seen).await.unwrap(),
            0,
            "closed before an answer"
        );
    }
}

#[tokio::test]
async fn a_stopping_listener_answers_new_connections_and_closes_idle_ones() {
    let (address, phase, serving) = start(ConnectionLimits::default());
    let mut idle = TcpStream::connect(&address).await.unwrap();
    idle.write_all(REQUEST).await.unwrap();
    read_answer(&mut idle).await;

    // Connected, as far as this side can tell, before the listener closes.
    let mut queued = TcpStream::connect(&address).await.unwrap();
    phase.send_replace(Phase::Closing);
    queued.write_all(REQUEST).await.unwrap();
    read_answer(&mut queued).await;
    // An idle connection may still be used.
    idle.write_all(REQUEST).await.unwrap();
    read_answer(&mut idle).await;

    phase.send_replace(Phase::Closed);
    serving.await.unwrap();
    assert_eq!(idle.read(&mut [0; 8]).await.unwrap(), 0);
    assert!(TcpStream::connect(&address).await.is_err());
}

#[tokio::test]
async fn a_request_ends_when_its_client_leaves() {
    let listener = bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let address = listener.local_addr().unwrap();
    let (_phase, follow) = watch::channel(Phase::Serving);
    let (begun, mut requests) = mpsc::channel::<oneshot::Receiver<()>>(1);
    // One path never gets a response. The response of the other one begins, but never ends.
    let response = move |_, request: Request<Incoming>| {
        let begun = begun.clone();
        async move {
            let (held, ended) = oneshot::channel::<()>();
            begun.send(ended).await.unwrap();
            if request.uri().path() == "/silent" {
                std::future::pending::<()>().await;
            }
            let body = futures_util::stream::once(async move {
                let _held = held;
                std::future::pending::<Result<Frame<Bytes>, Infallible>>().await
            });
            Response::new(Body::new(StreamBody::new(body)))
        }
    };
    let serving = serve(
        listener,
        response,
        ConnectionLimits::default(),
        None,
        None,
        follow,
        RunQueue::default(),
    );
    let _serving = AbortOnDropHandle::new(tokio::spawn(serving));
    for path in ["/silent", "/endless"] {
        let mut client = TcpStream::connect(address).await.unwrap();
        let request = format!("GET {path} HTTP/1.1\r\nhost: x\r\n\r\n");
        client.write_all(request.as_bytes()).await.unwrap();
        let mut ended = requests.recv().await.unwrap();
        if path == "/endless" {
            assert_ne!(client.read(&mut [0; 64]).await.unwrap(), 0);
        }
        assert_eq!(ended.try_recv(), Err(TryRecvError::Empty));
        drop(client);
        let ended = tokio::time::timeout(PATIENCE, ended).await;
        assert!(
            ended.is_ok_and(|dropped| dropped.is_err()),
            "{path}: the request goes on"
        );
    }
}

#[tokio::test]
async fn an_endless_answer_outlasts_the_idle_limit_but_not_the_listener() {
    let listener = bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let address = listener.local_addr().unwrap();
    let (phase, follow) = watch::channel(Phase::Serving);
    let answer = |_, _| async {
        let pieces = futures_util::stream::unfold(interval(TICK / 4), |mut pace| async {
            pace.tick().await;
            Some((Ok::<_, Infallible>("answer"), pace))
        });
        let mut response = Response::new(Body::from_stream(pieces));
        response.extensions_mut().insert(Endless);
        response
    };
    let limits = ConnectionLimits {
        idle: TICK * 2,
        head: Duration::ZERO,
        ..ConnectionLimits::default()
    };
    let serving = tokio::spawn(serve(
        listener,
        answer,
        limits,
        None,
        None,
        follow,
        RunQueue::default(),
    ));
    let mut client = TcpStream::connect(address).await.unwrap();
    client.write_all(REQUEST).await.unwrap();
    let mut seen = Vec::new();
    while seen.windows(6).filter(|text| text == b"answer").count() < 18 {
        assert_ne!(client.read_buf(&mut seen).await.unwrap(), 0);
    }
    phase.send_replace(Phase::Closed);
    let ended = tokio::time::timeout(PATIENCE, serving).await;
    ended.expect("the listener ends").unwrap();
}

/// Returns the encryption for clients of a node whose certificates are in `dir`.
fn encryption(dir: &Path) -> Encryption {
    let issued = Authority::open(dir).unwrap().issue(1, &[], 9).unwrap();
    let files = TlsFiles {
        cert: issued.cert,
        key: issued.key,
        ca: dir.join("ca.pem"),
    };
    Encryption {
        tls: NodeTls::load(files, None, 1, false).unwrap(),
        side: Side::Clients,
    }
}

#[tokio::test]
async fn an_open_connection_ends_when_its_certificate_is_no_longer_accepted() {
    let (dir, elsewhere) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let encryption = encryption(dir.path());
    let _following = AbortOnDropHandle::new(tokio::spawn(encryption.tls.clone().follow_files()));
    let ca = dir.path().join("ca.pem");
    let admin = Authority::open(dir.path()).unwrap().issue_user("admin", 9);
    let admin = Connector::new(Some(&ca), Some(&admin.unwrap())).unwrap();
    let listener = bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let address = listener.local_addr().unwrap();
    let limits = ConnectionLimits {
        idle: PATIENCE * 2,
        ..ConnectionLimits::default()
    };
    let (_phase, _serving) = serve_in(Phase::Serving, listener, limits, Some(encryption));
    let stream = TcpStream::connect(address).await.unwrap();
    let stream = admin.connect(stream, "node-1.quorate.internal").await;
    let mut stream = stream.unwrap();
    stream.write_all(REQUEST).await.unwrap();
    read_answer(&mut stream).await;

    Authority::open(elsewhere.path()).unwrap();
    std::fs::copy(elsewhere.path().join("ca.pem"), ca).unwrap();
    let mut rest = [0; 8];
    let ended = tokio::time::timeout(PATIENCE, stream.read(&mut rest));
    assert_eq!(ended.await.expect("it ends").unwrap(), 0);
}

#[tokio::test]
async fn stopping_does_not_wait_for_the_encryption_of_a_silent_connection() {
    let dir = tempfile::tempdir().unwrap();
    let encryption = encryption(dir.path());
    let listener = bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let address = listener.local_addr().unwrap();
    let _silent = TcpStream::connect(address).await.unwrap();
    let limits = ConnectionLimits {
        head: Duration::from_secs(600),
        ..ConnectionLimits::default()
    };
    let (_phase, serving) = serve_in(Phase::Closed, listener, limits, Some(encryption));
    let stopped = tokio::time::timeout(PATIENCE, serving).await;
    assert!(stopped.is_ok(), "the listener still waits");
}

#[tokio::test]
async fn stopping_answers_a_queue_that_is_longer_than_the_budget_of_a_task() {
    let listener = bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let address = listener.local_addr().unwrap();
    // Tokio lets a task do 128 operations at a time.
    let mut queued = Vec::new();
    for _ in 0..200 {
        queued.push(TcpStream::connect(address).await.unwrap());
    }
    let (phase, serving) = serve_in(Phase::Closing, listener, ConnectionLimits::default(), None);
    for stream in &mut queued {
        stream.write_all(REQUEST).await.unwrap();
        read_answer(stream).await;
    }
    phase.send_replace(Phase::Closed);
    serving.await.unwrap();
}

#[tokio::test]
async fn a_new_connection_has_the_whole_idle_time_for_its_first_request() {
    let limits = ConnectionLimits {
        idle: TICK,
        ..ConnectionLimits::default()
    };
    let (address, _phase, _serving) = start(limits);
    let begun = Instant::now();
    let mut silent = TcpStream::connect(&address).await.unwrap();
    assert_eq!(silent.read(&mut [0]).await.unwrap(), 0);
    assert!(begun.elapsed() >= TICK, "{:?}", begun.elapsed());
}

#[tokio::test]
async fn a_request_that_meets_the_early_end_of_its_connection_is_refused() {
    let limits = ConnectionLimits {
        connections_max: 1,
        ..ConnectionLimits::default()
    };
    let (address, _phase, _serving) = start(limits);
    let mut client = TcpStream::connect(&address).await.unwrap();
    client.write_all(REQUEST).await.unwrap();
    read_answer(&mut client).await;

    // The client sends its next request just as the listener closes the connection.
    client.peek(&mut [0]).await.unwrap();
    client.write_all(REQUEST).await.unwrap();
    let mut response = String::new();
    client.read_to_string(&mut response).await.unwrap();
    assert_eq!(response, "refused: Displaced");
}

#[tokio::test]
async fn a_dribbled_head_is_cut_off_and_an_idle_connection_is_not() {
    let head = Duration::from_secs(2);
    let limits = ConnectionLimits {
        head,
        idle: PATIENCE,
        ..ConnectionLimits::default()
    };
    let (address, _phase, _serving) = start(limits);
    let mut idle = TcpStream::connect(&address).await.unwrap();
    idle.write_all(REQUEST).await.unwrap();
    read_answer(&mut idle).await;

    let mut slow = TcpStream::connect(&address).await.unwrap();
    let begun = std::time::Instant::now();
    let mut bytes = REQUEST.iter();
    let closed = loop {
        let byte = *bytes.next().expect("cut off long before the last byte");
        if slow.write_all(&[byte]).await.is_err() {
            break begun.elapsed();
        }
        let mut buffer = [0; 8];
        let pause = tokio::time::timeout(Duration::from_millis(300), slow.read(&mut buffer));
        if let Ok(ended) = pause.await {
            assert_eq!(ended.unwrap_or(0), 0);
            break begun.elapsed();
        }
    };
    assert!(closed >= Duration::from_secs(1), "{closed:?}");
    idle.write_all(REQUEST).await.unwrap();
    read_answer(&mut idle).await;
}

#[tokio::test]
async fn dead_connections_of_a_peer_make_room_for_its_new_ones() {
    let limits = ConnectionLimits {
        per_address_max: 4,
        idle: PATIENCE * 2,
        ..ConnectionLimits::peers()
    };
    let (address, _phase, _serving) = start(limits);
    let connect = async || {
        let mut stream = TcpStream::connect(&address).await.unwrap();
        stream.write_all(REQUEST).await.unwrap();
        read_answer(&mut stream).await;
        stream
    };
    let mut dead = [
        connect().await,
        connect().await,
        connect().await,
        connect().await,
    ];
    let ends = dead.iter_mut().map(|stream| Box::pin(stream.read_u8()));
    let first = tokio::time::timeout(PATIENCE, futures_util::future::select_all(ends)).await;
    assert!(first.expect("one of them is closed").0.is_err());
}

/// Length of a piece of a long response, in bytes. Taking one piece counts as progress of the client.
const PIECE: usize = 64 << 10;

/// Starts a listener that answers with `pieces` pieces, one every `pace`.
fn start_long(pieces: usize, pace: Duration) -> (String, watch::Sender<Phase>) {
    let listener = bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let (phase, follow) = watch::channel(Phase::Serving);
    let response = move |_, _| async move {
        let body = futures_util::stream::unfold(0, move |made| async move {
            tokio::time::sleep(pace).await; // no wait for anything: a pace
            let piece = Frame::data(Bytes::from_static(&[b'x'; PIECE]));
            (made < pieces).then_some((Ok::<_, Infallible>(piece), made + 1))
        });
        Response::new(Body::new(StreamBody::new(body)))
    };
    let limits = ConnectionLimits {
        head: Duration::from_secs(1),
        idle: Duration::from_secs(1),
        ..ConnectionLimits::default()
    };
    tokio::spawn(serve(
        listener,
        response,
        limits,
        None,
        None,
        follow,
        RunQueue::default(),
    ));
    (address, phase)
}

#[tokio::test]
async fn a_client_that_goes_on_taking_a_long_answer_gets_all_of_it() {
    let (address, _phase) = start_long(12, Duration::from_millis(500));
    let mut stream = TcpStream::connect(&address).await.unwrap();
    stream
        .write_all(b"GET / HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n")
        .await
        .unwrap();
    let mut seen = Vec::new();
    stream.read_to_end(&mut seen).await.unwrap();
    let taken = seen.iter().filter(|byte| **byte == b'x').count();
    assert!(taken >= 12 * PIECE, "cut off after {taken} bytes");
    assert!(seen.ends_with(b"0\r\n\r\n"), "it has no end");
}

#[tokio::test]
async fn a_client_that_does_not_take_a_long_answer_is_cut_off() {
    let (address, _phase) = start_long(usize::MAX, Duration::ZERO);
    let mut stream = TcpStream::connect(&address).await.unwrap();
    stream.write_all(REQUEST).await.unwrap();
    stream.readable().await.unwrap();
    // The client reads nothing until the listener has closed the connection. A write fails from then on.
    let begun = std::time::Instant::now();
    loop {
        assert!(begun.elapsed() < PATIENCE, "it goes on");
        tokio::time::sleep(Duration::from_millis(100)).await;
        if stream.write_all(b"\r\n").await.is_err() {
            break;
        }
    }
}

/// Starts a listener whose only place is taken by the returned connection.
async fn start_full(
    encryption: Option<Encryption>,
    has_http2: bool,
) -> (SocketAddr, TcpStream, watch::Sender<Phase>) {
    let listener = bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let address = listener.local_addr().unwrap();
    let limits = ConnectionLimits {
        connections_max: 1,
        head: PATIENCE * 2,
        has_http2,
        ..ConnectionLimits::default()
    };
    let (phase, follow) = watch::channel(Phase::Serving);
    let response = |_, request: Request<Incoming>| async move {
        if request.uri().path() == "/silent" {
            std::future::pending::<()>().await;
        }
        Response::new("answer".into())
    };
    let refuse: Refuse = Arc::new(|refused| format!("refused: {refused:?}").into());
    // An unfinished handshake keeps the place as well as an unanswered request.
    let begun: &[u8] = match encryption {
        Some(_) => &[0x16],
        None => b"GET /silent HTTP/1.1\r\nhost: x\r\n\r\n",
    };
    tokio::spawn(serve(
        listener,
        response,
        limits,
        encryption,
        Some(refuse),
        follow,
        RunQueue::default(),
    ));
    let mut holder = TcpStream::connect(address).await.unwrap();
    holder.write_all(begun).await.unwrap();
    (address, holder, phase)
}

const PROBE: &[u8] = b"GET /livez HTTP/1.1\r\nhost: x\r\n\r\n";
const FORWARDED: &[u8] = b"GET / HTTP/1.1\r\nhost: x\r\nquorate-forwarded: 1\r\n\r\n";

/// Sends `request`, and returns all that arrives until the listener closes the connection.
async fn last_words(mut stream: impl AsyncRead + AsyncWrite + Unpin, request: &[u8]) -> String {
    stream.write_all(request).await.unwrap();
    let mut text = String::new();
    stream.read_to_string(&mut text).await.unwrap();
    text
}

#[tokio::test]
async fn a_full_listener_knows_a_node_by_its_certificate_and_answers_every_probe() {
    let dir = tempfile::tempdir().unwrap();
    let encryption = encryption(dir.path());
    let node = encryption.tls.connector().clone();
    let stranger = Connector::new(Some(&dir.path().join("ca.pem")), None).unwrap();
    let (address, _holder, _phase) = start_full(Some(encryption), false).await;
    let connect = async |connector: &Connector| {
        let stream = TcpStream::connect(address).await.unwrap();
        let encrypted = connector.connect(stream, "node-1.quorate.internal");
        encrypted.await.unwrap()
    };
    let probed = last_words(connect(&stranger).await, PROBE).await;
    assert!(
        probed.contains("connection: close") && probed.ends_with("answer"),
        "{probed}"
    );
    let refused = last_words(connect(&stranger).await, FORWARDED).await;
    assert_eq!(refused, "refused: Connections(1)");
    let mut of_node = connect(&node).await;
    for _ in 0..2 {
        of_node.write_all(FORWARDED).await.unwrap();
        read_answer(&mut of_node).await;
    }
}

#[tokio::test]
async fn neither_silent_connections_nor_those_of_nodes_keep_a_probe_out() {
    let (address, _holder, _phase) = start_full(None, false).await;
    let connect = async || TcpStream::connect(address).await.unwrap();
    let (mut nodes, mut silent) = (Vec::new(), Vec::new());
    for _ in 0..reserve::PLACES_MIN {
        let mut stream = connect().await;
        stream.write_all(FORWARDED).await.unwrap();
        read_answer(&mut stream).await;
        nodes.push(stream);
    }
    for _ in 0..reserve::PLACES_MIN {
        silent.push(connect().await);
    }
    let probed = last_words(connect().await, PROBE).await;
    assert!(probed.ends_with("answer"), "{probed}");
    let displaced = tokio::time::timeout(PATIENCE, last_words(&mut silent[0], b"")).await;
    let told = displaced.expect("the oldest one is closed");
    assert_eq!(told, "refused: Connections(1)");
}

#[tokio::test]
async fn a_full_listener_responds_to_every_request_of_a_burst() {
    for has_http2 in [false, true] {
        let (address, _holder, _phase) = start_full(None, has_http2).await;
        // These calls block the only thread, so all requests wait in the kernel before the listener sees the first one.
        let requests = [FORWARDED, PROBE, REQUEST].into_iter().cycle();
        let burst = Vec::from_iter(requests.take(3 * reserve::PLACES_MIN).map(|request| {
            let mut stream = std::net::TcpStream::connect(address).unwrap();
            io::Write::write_all(&mut stream, request).unwrap();
            stream.set_nonblocking(true).unwrap();
            (request, TcpStream::from_std(stream).unwrap())
        }));
        let mut open = Vec::new();
        for (request, mut stream) in burst {
            if request == REQUEST {
                assert_eq!(last_words(stream, b"").await, "refused: Connections(1)");
            } else {
                read_answer(&mut stream).await;
                open.push(stream);
            }
        }
    }
}

#[tokio::test]
async fn a_full_listener_answers_a_probe_in_http2_and_lets_other_calls_be_repeated() {
    let (address, _holder, _phase) = start_full(None, true).await;
    let call = async |path: &str| {
        let stream = TcpStream::connect(address).await.unwrap();
        let (mut client, connection) = h2::client::handshake(stream).await.unwrap();
        let _driving = AbortOnDropHandle::new(tokio::spawn(connection));
        let request = Request::post(format!("http://x{path}")).body(()).unwrap();
        let (response, _) = client.send_request(request, true).unwrap();
        response.await.map(|response| response.status())
    };
    assert_eq!(
        call(quorate_etcd::HEALTH_CHECK).await.unwrap(),
        StatusCode::OK
    );
    let refused = call("/etcdserverpb.KV/Put").await.unwrap_err();
    assert_eq!(refused.reason(), Some(h2::Reason::REFUSED_STREAM));
}
