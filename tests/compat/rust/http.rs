// Written by generate.py.

use quorate::*;

#[rustfmt::skip]
fn uses() {
    { use quorate::http::{AccessRules, App, ClientService, Limits, Starting, answer_etcd, listener, parse_duration, peer, rfc3339_now}; }
    { use quorate::http::listener::{ConnectionLimits, ConnectionPlace, Encryption, Endless, Phase, Refuse, Refused, Remote, bind, serve, serve_boxed}; }
    { use quorate::http::peer::{router}; }
    { fn fields(value: &http::AccessRules) { if let http::AccessRules { requires_tokens: f0, is_local: f1, checks_host: f2 } = value { let _: &bool = f0; let _: &bool = f1; let _: &bool = f2; } } }
    { fn is() where http::AccessRules: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &http::App) { if let http::App { raft: f0, phase: f1, silence_max: f2, limits: f3, memory_budget_bytes: f4, request_log: f5, access: f6, urls: f7, etcd_url: f8, tls: f9, joining: f10, laboratory: f11 } = value { let _: &raft::Client = f0; let _: &tokio::sync::watch::Receiver<http::listener::Phase> = f1; let _: &std::time::Duration = f2; let _: &std::sync::Arc<http::Limits> = f3; let _: &u64 = f4; let _: &bool = f5; let _: &http::AccessRules = f6; let _: &Vec<String> = f7; let _: &Option<String> = f8; let _: &Option<tls::NodeTls> = f9; let _: &tokio::sync::watch::Receiver<Option<api::cluster::Joining>> = f10; let _: &Option<laboratory::Laboratory> = f11; } } }
    method!([] [] http::App [] [fn old_phase(self: &Self) -> http::listener::Phase] { Self::phase(self) });
    { fn is() where http::App: Send + Sync + Unpin + Clone {} }
    { fn fields(value: &http::Limits) { if let http::Limits { uri_bytes_max: f0, body_bytes_max: f1, batch_body_bytes_max: f2, value_bytes_max: f3, batch_transfers_max: f4, page_bytes_max: f5, bodies_bytes_max: f6, writes_max: f7, lag_max: f8, body_timeout: f9, body_grace: f10, body_rate_min: f11, timeout_default: f12, timeout_max: f13 } = value { let _: &usize = f0; let _: &usize = f1; let _: &usize = f2; let _: &usize = f3; let _: &usize = f4; let _: &usize = f5; let _: &usize = f6; let _: &usize = f7; let _: &std::time::Duration = f8; let _: &std::time::Duration = f9; let _: &std::time::Duration = f10; let _: &u64 = f11; let _: &std::time::Duration = f12; let _: &std::time::Duration = f13; } } }
    { fn is() where http::Limits: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + Default {} }
    { fn old_parse_duration(text: &str) -> Option<std::time::Duration> { http::parse_duration(text) } }
    { fn old_rfc3339_now() -> String { http::rfc3339_now() } }
    { async fn old_answer_etcd(service: http::ClientService, request: ::http::Request<hyper::body::Incoming>, remote: http::listener::Remote) -> axum::response::Response { http::answer_etcd(service, request, remote).await } }
    { fn fields(value: &http::ClientService) { if let http::ClientService { .. } = value {  } } }
    method!([] [] http::ClientService [] [fn old_new(app: http::App) -> http::ClientService] { Self::new(app) });
    method!([] [] http::ClientService [] [async fn old_measure_lag(self: &Self) -> std::convert::Infallible] { Self::measure_lag(self).await });
    method!([] [] http::ClientService [] [fn old_answer(self: &Self, request: ::http::Request<impl hyper::body::Body<Data = ::bytes::Bytes, Error: std::fmt::Display>>, remote: Option<http::listener::Remote>) -> impl std::future::Future<Output = axum::response::Response>] { Self::answer(self, request, remote) });
    { fn is() where http::ClientService: Send + Sync + Unpin + Clone {} }
    { fn fields(value: &http::Starting) { if let http::Starting { .. } = value {  } } }
    method!([] [] http::Starting [] [fn old_new(node: u64, stage: tokio::sync::watch::Receiver<&'static str>, limits: std::sync::Arc<http::Limits>) -> http::Starting] { Self::new(node, stage, limits) });
    method!([] [] http::Starting [] [fn old_open(self: &Self, edge: http::ClientService)] { Self::open(self, edge) });
    method!([] [] http::Starting [] [async fn old_measure_lag(self: &Self) -> std::convert::Infallible] { Self::measure_lag(self).await });
    method!([] [] http::Starting [] [fn old_answer(self: &Self, request: ::http::Request<impl hyper::body::Body<Data = ::bytes::Bytes, Error: std::fmt::Display>>, remote: Option<http::listener::Remote>) -> impl std::future::Future<Output = axum::response::Response>] { Self::answer(self, request, remote) });
    method!([] [] http::Starting [] [fn old_refuse(self: &Self, refused: http::listener::Refused) -> ::bytes::Bytes] { Self::refuse(self, refused) });
    { fn is() where http::Starting: Send + Sync + Unpin {} }
    { fn fields(value: &http::listener::Encryption) { if let http::listener::Encryption { tls: f0, side: f1 } = value { let _: &tls::NodeTls = f0; let _: &tls::node::Side = f1; } } }
    { fn is() where http::listener::Encryption: Send + Sync + Unpin + Clone {} }
    { fn fields(value: &http::listener::Refused) { if let http::listener::Refused::Connections { 0: f0 } = value { let _: &usize = f0; } } }
    { fn fields(value: &http::listener::Refused) { if let http::listener::Refused::Address { 0: f0, 1: f1 } = value { let _: &std::net::IpAddr = f0; let _: &usize = f1; } } }
    { fn fields(value: &http::listener::Refused) { if let http::listener::Refused::NotEncrypted {  } = value {  } } }
    { fn fields(value: &http::listener::Refused) { if let http::listener::Refused::Head { 0: f0 } = value { let _: &::http::StatusCode = f0; } } }
    { fn is() where http::listener::Refused: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn old_bind(address: std::net::SocketAddr) -> std::io::Result<tokio::net::TcpListener> { http::listener::bind(address) } }
    { fn fields(value: &http::listener::Phase) { if let http::listener::Phase::Serving {  } = value {  } } }
    { fn fields(value: &http::listener::Phase) { if let http::listener::Phase::Draining {  } = value {  } } }
    { fn fields(value: &http::listener::Phase) { if let http::listener::Phase::Closing {  } = value {  } } }
    { fn fields(value: &http::listener::Phase) { if let http::listener::Phase::Closed {  } = value {  } } }
    { fn is() where http::listener::Phase: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + std::cmp::PartialOrd + std::cmp::Ord {} }
    { fn fields(value: &http::listener::ConnectionLimits) { if let http::listener::ConnectionLimits { connections_max: f0, per_address_max: f1, head: f2, idle: f3, headers_max: f4, head_len_max: f5, has_http2: f6 } = value { let _: &usize = f0; let _: &usize = f1; let _: &std::time::Duration = f2; let _: &std::time::Duration = f3; let _: &usize = f4; let _: &usize = f5; let _: &bool = f6; } } }
    method!([] [] http::listener::ConnectionLimits [] [fn old_peers() -> http::listener::ConnectionLimits] { Self::peers() });
    { fn is() where http::listener::ConnectionLimits: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + Default {} }
    { fn fields(value: &http::listener::ConnectionPlace) { if let http::listener::ConnectionPlace { .. } = value {  } } }
    { fn is() where http::listener::ConnectionPlace: Send + Sync + Unpin + Clone + std::fmt::Debug {} }
    { fn fields(value: &http::listener::Endless) { if let http::listener::Endless {  } = value {  } } }
    { fn is() where http::listener::Endless: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug {} }
    { fn fields(value: &http::listener::Remote) { if let http::listener::Remote { address: f0, is_encrypted: f1 } = value { let _: &std::net::SocketAddr = f0; let _: &bool = f1; } } }
    { fn is() where http::listener::Remote: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug {} }
    { async fn old_serve<A: std::future::Future<Output = axum::response::Response> + Send + 'static>(listener: tokio::net::TcpListener, answer: impl std::ops::Fn(http::listener::Remote, ::http::Request<hyper::body::Incoming>) -> A + Clone + Send + 'static, limits: http::listener::ConnectionLimits, encryption: Option<http::listener::Encryption>, refuse: Option<http::listener::Refuse>, phase: tokio::sync::watch::Receiver<http::listener::Phase>) { http::listener::serve(listener, answer, limits, encryption, refuse, phase).await } }
    { async fn old_serve_boxed(listener: tokio::net::TcpListener, answer: std::sync::Arc<dyn std::ops::Fn(http::listener::Remote, ::http::Request<hyper::body::Incoming>) -> futures_util::future::BoxFuture<'static, axum::response::Response> + Send + Sync>, __arg2: (http::listener::ConnectionLimits, Option<http::listener::Encryption>), phase: tokio::sync::watch::Receiver<http::listener::Phase>) { http::listener::serve_boxed(listener, answer, __arg2, phase).await } }
    { fn old_router(peer: raft::Peer) -> ::axum::Router { http::peer::router(peer) } }
}
