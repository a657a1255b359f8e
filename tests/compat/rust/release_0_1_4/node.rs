// Written by generate.py.

use quorate::*;

#[rustfmt::skip]
fn uses() {
    { use quorate::node::{Node, Remains, Restored, listen_for_signals, on_signals, raise_open_files, relocate, remains, restore, serve, serve_with, tune_allocator}; }
    { fn old_serve_with(config: config::NodeConfig) -> ::anyhow::Result<()> { node::serve_with(config) } }
    method!([] [] node::Node [] [async fn old_start_with(config: config::NodeConfig, clients: &tokio::runtime::Handle) -> ::anyhow::Result<node::Node>] { Self::start_with(config, clients).await });
}
