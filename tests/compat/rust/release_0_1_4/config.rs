// Written by generate.py.

use quorate::*;

#[rustfmt::skip]
fn uses() {
    { use quorate::config::{BESIDE_BYTES, Config, Layout, LogFormat, NodeConfig, Stop, Threads, join, settings, sources}; }
    method!([] [] config::NodeConfig [] [fn old_check(self: &Self) -> ::anyhow::Result<()>] { Self::check(self) });
    { fn is(value: config::NodeConfig) -> impl std::convert::From<config::Config> { value } }
    { fn is() where config::NodeConfig: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug {} }
    method!([] [] config::sources::Given [] [fn old_finish_all(self: Self) -> Result<config::NodeConfig, String>] { Self::finish_all(self) });
    method!([] [] config::sources::Given [] [fn old_check_all(self: Self) -> Result<config::NodeConfig, String>] { Self::check_all(self) });
}
