// Written by generate.py.

use quorate::*;

#[rustfmt::skip]
fn uses() {
    { use quorate::tls::{Connector, MaybeTls, NodeTls, TlsFiles, connector, files, issue, names, node}; }
    { use quorate::tls::connector::{Connector, is_plain, refusal}; }
    { use quorate::tls::files::{TlsFiles}; }
    { use quorate::tls::issue::{Authority, Issued}; }
    { use quorate::tls::names::{Expiry, Owner, RENEWAL, of_node, of_user, owner}; }
    { use quorate::tls::node::{Accepted, Certified, NodeTls, Side}; }
    { fn fields(value: &tls::Connector) { if let tls::Connector { .. } = value {  } } }
    method!([] [] tls::Connector [] [fn old_new(ca: Option<&std::path::Path>, cert: Option<&std::path::Path>) -> Result<tls::Connector, String>] { Self::new(ca, cert) });
    method!([] [] tls::Connector [] [fn old_expired(self: &Self) -> Option<tls::names::Expiry>] { Self::expired(self) });
    method!([] [] tls::Connector [] [async fn old_connect(self: &Self, stream: tokio::net::TcpStream, name: &str) -> std::io::Result<::tokio_rustls::TlsStream<tokio::net::TcpStream>>] { Self::connect(self, stream, name).await });
    { fn is() where tls::Connector: Send + Sync + Unpin + Clone + std::fmt::Debug {} }
    { fn fields(value: &tls::TlsFiles) { if let tls::TlsFiles { cert: f0, key: f1, ca: f2 } = value { let _: &std::path::PathBuf = f0; let _: &std::path::PathBuf = f1; let _: &std::path::PathBuf = f2; } } }
    { fn is() where tls::TlsFiles: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + Default + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &tls::NodeTls) { if let tls::NodeTls { .. } = value {  } } }
    method!([] [] tls::NodeTls [] [fn old_load(files: tls::TlsFiles, node_id: u64, accepts_plain: bool) -> Result<tls::NodeTls, String>] { Self::load(files, node_id, accepts_plain) });
    method!([] [] tls::NodeTls [] [fn old_accepts_plain(self: &Self) -> bool] { Self::accepts_plain(self) });
    method!([] [] tls::NodeTls [] [fn old_valid_for(self: &Self) -> std::time::Duration] { Self::valid_for(self) });
    method!([] [] tls::NodeTls [] [fn old_warning(self: &Self) -> Option<String>] { Self::warning(self) });
    method!([] [] tls::NodeTls [] [fn old_connector(self: &Self) -> &tls::Connector] { Self::connector(self) });
    method!([] [] tls::NodeTls [] [async fn old_connect(self: &Self, stream: tokio::net::TcpStream, node: u64) -> std::io::Result<::tokio_rustls::TlsStream<tokio::net::TcpStream>>] { Self::connect(self, stream, node).await });
    method!([] [] tls::NodeTls [] [async fn old_accept(self: &Self, stream: tokio::net::TcpStream, side: tls::node::Side) -> std::io::Result<tls::node::Accepted>] { Self::accept(self, stream, side).await });
    method!([] [] tls::NodeTls [] [async fn old_follow_files(self: Self)] { Self::follow_files(self).await });
    { fn is() where tls::NodeTls: Send + Sync + Unpin + Clone {} }
    { fn old_is_plain(error: &std::io::Error) -> bool { tls::connector::is_plain(error) } }
    { fn old_refusal(error: &(dyn std::error::Error + 'static)) -> Option<&'static str> { tls::connector::refusal(error) } }
    { fn fields(value: &tls::issue::Authority) { if let tls::issue::Authority { .. } = value {  } } }
    method!([] [] tls::issue::Authority [] [fn old_open(dir: &std::path::Path) -> Result<tls::issue::Authority, String>] { Self::open(dir) });
    method!([] [] tls::issue::Authority [] [fn old_issue(self: &Self, id: u64, hosts: &[String], days: u32) -> Result<tls::issue::Issued, String>] { Self::issue(self, id, hosts, days) });
    method!([] [] tls::issue::Authority [] [fn old_issue_user(self: &Self, name: &str, days: u32) -> Result<std::path::PathBuf, String>] { Self::issue_user(self, name, days) });
    { fn is() where tls::issue::Authority: Send + Sync + Unpin {} }
    { fn fields(value: &tls::issue::Issued) { if let tls::issue::Issued { cert: f0, key: f1 } = value { let _: &std::path::PathBuf = f0; let _: &std::path::PathBuf = f1; } } }
    { fn is() where tls::issue::Issued: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn old_of_node(id: u64) -> String { tls::names::of_node(id) } }
    { fn old_of_user(name: &str) -> String { tls::names::of_user(name) } }
    { fn fields(value: &tls::names::Owner) { if let tls::names::Owner::Node { 0: f0 } = value { let _: &u64 = f0; } } }
    { fn fields(value: &tls::names::Owner) { if let tls::names::Owner::User { 0: f0 } = value { let _: &String = f0; } } }
    { fn is() where tls::names::Owner: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn old_owner(certificate: &tokio_rustls::rustls::pki_types::CertificateDer<'_>) -> Option<tls::names::Owner> { tls::names::owner(certificate) } }
    let _: std::time::Duration = tls::names::RENEWAL;
    { fn fields(value: &tls::names::Expiry) { if let tls::names::Expiry { .. } = value {  } } }
    method!([] [] tls::names::Expiry [] [fn old_left(self: Self) -> std::time::Duration] { Self::left(self) });
    method!([] [] tls::names::Expiry [] [fn old_has_passed(self: Self) -> bool] { Self::has_passed(self) });
    { fn is(value: tls::names::Expiry) -> impl std::convert::From<tokio_rustls::rustls::pki_types::UnixTime> { value } }
    { fn is() where tls::names::Expiry: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + std::cmp::PartialOrd + std::cmp::Ord + std::fmt::Display {} }
    { fn fields(value: &tls::node::Side) { if let tls::node::Side::Clients {  } = value {  } } }
    { fn fields(value: &tls::node::Side) { if let tls::node::Side::Etcd {  } = value {  } } }
    { fn fields(value: &tls::node::Side) { if let tls::node::Side::Peers {  } = value {  } } }
    { fn is() where tls::node::Side: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &tls::node::Accepted) { if let tls::node::Accepted::Encrypted { 0: f0, 1: f1 } = value { let _: &Box<::tokio_rustls::TlsStream<tokio::net::TcpStream>> = f0; let _: &Option<tls::node::Certified> = f1; } } }
    { fn fields(value: &tls::node::Accepted) { if let tls::node::Accepted::Plain { 0: f0 } = value { let _: &tokio::net::TcpStream = f0; } } }
    { fn is() where tls::node::Accepted: Send + Sync + Unpin {} }
    { fn fields(value: &tls::node::Certified) { if let tls::node::Certified { owner: f0, .. } = value { let _: &tls::names::Owner = f0; } } }
    method!([] [] tls::node::Certified [] [fn old_has_ended(self: &Self) -> bool] { Self::has_ended(self) });
    { fn is() where tls::node::Certified: Send + Sync + Unpin + Clone {} }
}
