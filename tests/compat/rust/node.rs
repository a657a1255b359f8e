// Written by generate.py.

use quorate::*;

#[rustfmt::skip]
fn uses() {
    { use quorate::node::{Node, Remains, Restored, listen_for_signals, on_signals, raise_open_files, relocate, remains, restore, serve, tune_allocator}; }
    { fn fields(value: &node::Remains) { if let node::Remains { node: f0, cluster_id: f1, recovered_from: f2, others: f3, last: f4, committed: f5, .. } = value { let _: &u64 = f0; let _: &String = f1; let _: &Option<String> = f2; let _: &std::collections::BTreeMap<u64, raft::Member> = f3; let _: &storage::LogId = f4; let _: &u64 = f5; } } }
    method!([] [] node::Remains [] [async fn old_open(dir: storage::identity::DataDir, log: storage::log::LogOptions, state: storage::state::StateOptions) -> ::anyhow::Result<node::Remains>] { Self::open(dir, log, state).await });
    method!([] [] node::Remains [] [fn old_is_alone(self: &Self) -> bool] { Self::is_alone(self) });
    method!([] [] node::Remains [] [async fn old_force_new_cluster(self: &Self) -> ::anyhow::Result<String>] { Self::force_new_cluster(self).await });
    method!([] [] node::Remains [] [async fn old_close(self: Self) -> ::anyhow::Result<()>] { Self::close(self).await });
    method!([] [] node::Remains [] [async fn old_relocate(self: &Self, members: &std::collections::BTreeMap<u64, raft::Member>) -> ::anyhow::Result<()>] { Self::relocate(self, members).await });
    { fn is() where node::Remains: Send + Sync + Unpin {} }
    { fn fields(value: &node::Restored) { if let node::Restored { cluster_id: f0, epoch: f1, node: f2, manifest: f3, summary: f4 } = value { let _: &String = f0; let _: &u64 = f1; let _: &u64 = f2; let _: &storage::backup::BackupManifest = f3; let _: &storage::backup::Summary = f4; } } }
    { fn is() where node::Restored: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug {} }
    { async fn old_relocate(path: &std::path::Path, places: &[client::cluster::NewMember]) -> ::anyhow::Result<u64> { node::relocate(path, places).await } }
    { async fn old_remains(path: &std::path::Path) -> ::anyhow::Result<node::Remains> { node::remains(path).await } }
    { async fn old_restore(input: std::fs::File, dir: &std::path::Path, me: &client::cluster::NewMember) -> ::anyhow::Result<node::Restored> { node::restore(input, dir, me).await } }
    { fn old_listen_for_signals() -> ::anyhow::Result<()> { node::listen_for_signals() } }
    { fn old_on_signals(react: impl std::ops::Fn(tokio::signal::unix::SignalKind) + Send + 'static) -> ::anyhow::Result<()> { node::on_signals(react) } }
    { fn old_tune_allocator() { node::tune_allocator() } }
    { fn old_serve(config: config::Config) -> ::anyhow::Result<()> { node::serve(config) } }
    { fn old_raise_open_files(needed: u64) -> ::anyhow::Result<()> { node::raise_open_files(needed) } }
    { fn fields(value: &node::Node) { if let node::Node { client_addr: f0, etcd_addr: f1, peer_addr: f2, .. } = value { let _: &std::net::SocketAddr = f0; let _: &Option<std::net::SocketAddr> = f1; let _: &std::net::SocketAddr = f2; } } }
    method!([] [] node::Node [] [async fn old_start(config: config::Config, clients: &tokio::runtime::Handle) -> ::anyhow::Result<node::Node>] { Self::start(config, clients).await });
    method!([] [] node::Node [] [async fn old_failed(self: &Self) -> String] { Self::failed(self).await });
    method!([] [] node::Node [] [async fn old_removed(self: &Self)] { Self::removed(self).await });
    method!([] [] node::Node [] [async fn old_refused(self: &Self) -> &str] { Self::refused(self).await });
    method!([] [] node::Node [] [async fn old_stop(self: Self) -> ::anyhow::Result<()>] { Self::stop(self).await });
    { fn is() where node::Node: Send + Sync + Unpin {} }
}
