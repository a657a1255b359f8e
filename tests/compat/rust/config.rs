// Written by generate.py.

use quorate::*;

#[rustfmt::skip]
fn uses() {
    { use quorate::config::{BESIDE_BYTES, Config, Layout, LogFormat, Stop, Threads, join, settings, sources}; }
    { use quorate::config::join::{HostList, ListedHost}; }
    { use quorate::config::settings::{ENV_PREFIX, Kind, Place, SETTINGS, Setting, Spelling, check_visible, example, find, spelling}; }
    { use quorate::config::sources::{FILE_ENV, Given, Origin}; }
    { fn fields(value: &config::Config) { if let config::Config { node_id: f0, join: f1, data_dir: f2, listen: f3, peer_listen: f4, etcd_listen: f5, advertise_client_url: f6, advertise_peer: f7, tls: f8, tls_accept_plain: f9, insecure_no_auth: f10, require_tokens: f11, log_format: f12, raft: f13, log: f14, state: f15, clients: f16, peers: f17, requests: f18, request_log: f19, threads: f20, stop: f21 } = value { let _: &u64 = f0; let _: &Option<String> = f1; let _: &std::path::PathBuf = f2; let _: &std::net::SocketAddr = f3; let _: &std::net::SocketAddr = f4; let _: &Option<std::net::SocketAddr> = f5; let _: &Option<String> = f6; let _: &Option<String> = f7; let _: &tls::TlsFiles = f8; let _: &bool = f9; let _: &bool = f10; let _: &bool = f11; let _: &config::LogFormat = f12; let _: &raft::Options = f13; let _: &storage::log::LogOptions = f14; let _: &storage::state::StateOptions = f15; let _: &http::listener::ConnectionLimits = f16; let _: &http::listener::ConnectionLimits = f17; let _: &http::Limits = f18; let _: &bool = f19; let _: &config::Threads = f20; let _: &config::Stop = f21; } } }
    method!([] [] config::Config [] [fn old_host_list(self: &Self) -> ::anyhow::Result<Option<config::join::HostList>>] { Self::host_list(self) });
    method!([] [] config::Config [] [fn old_complete(self: Self, known_id: Option<u64>) -> ::anyhow::Result<config::Config>] { Self::complete(self, known_id) });
    method!([] [] config::Config [] [fn old_new(node_id: u64, data_dir: std::path::PathBuf, listen: std::net::SocketAddr, peer_listen: std::net::SocketAddr) -> config::Config] { Self::new(node_id, data_dir, listen, peer_listen) });
    method!([] [] config::Config [] [fn old_check(self: &Self) -> ::anyhow::Result<()>] { Self::check(self) });
    method!([] [] config::Config [] [fn old_check_addresses(self: &Self) -> ::anyhow::Result<()>] { Self::check_addresses(self) });
    method!([] [] config::Config [] [fn old_access_rules(self: &Self) -> http::AccessRules] { Self::access_rules(self) });
    method!([] [] config::Config [] [fn old_load_tls(self: &Self) -> ::anyhow::Result<Option<tls::NodeTls>>] { Self::load_tls(self) });
    method!([] [] config::Config [] [fn old_member(self: &Self, client: std::net::SocketAddr, peer: std::net::SocketAddr) -> ::anyhow::Result<raft::Member>] { Self::member(self, client, peer) });
    method!([] [] config::Config [] [fn old_memory_budget_bytes(self: &Self) -> u64] { Self::memory_budget_bytes(self) });
    { fn is() where config::Config: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug {} }
    { fn fields(value: &config::LogFormat) { if let config::LogFormat::Text {  } = value {  } } }
    { fn fields(value: &config::LogFormat) { if let config::LogFormat::Json {  } = value {  } } }
    let _: &'static [&'static str] = <config::LogFormat>::NAMES;
    { fn is() where config::LogFormat: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &config::Threads) { if let config::Threads { layout: f0, workers: f1, client_workers: f2 } = value { let _: &config::Layout = f0; let _: &usize = f1; let _: &usize = f2; } } }
    { fn is() where config::Threads: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &config::Layout) { if let config::Layout::Shared {  } = value {  } } }
    { fn fields(value: &config::Layout) { if let config::Layout::Separate {  } = value {  } } }
    let _: &'static [&'static str] = <config::Layout>::NAMES;
    { fn is() where config::Layout: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &config::Stop) { if let config::Stop { hand_over: f0, polite: f1, drain: f2, shutdown: f3 } = value { let _: &std::time::Duration = f0; let _: &std::time::Duration = f1; let _: &std::time::Duration = f2; let _: &std::time::Duration = f3; } } }
    { fn is() where config::Stop: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug {} }
    let _: u64 = config::BESIDE_BYTES;
    { fn fields(value: &config::join::ListedHost) { if let config::join::ListedHost { id: f0, host: f1, port: f2 } = value { let _: &u64 = f0; let _: &String = f1; let _: &u16 = f2; } } }
    { fn is() where config::join::ListedHost: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + std::fmt::Display {} }
    { fn fields(value: &config::join::HostList) { if let config::join::HostList { .. } = value {  } } }
    method!([] [] config::join::HostList [] [fn old_parse(text: &str, port: u16) -> Result<config::join::HostList, String>] { Self::parse(text, port) });
    method!([] [] config::join::HostList [] [fn old_hosts(self: &Self) -> &[config::join::ListedHost]] { Self::hosts(self) });
    method!([] [] config::join::HostList [] [fn old_get(self: &Self, id: u64) -> Option<&config::join::ListedHost>] { Self::get(self, id) });
    method!([] [] config::join::HostList [] [fn old_find_own(self: &Self, listen: std::net::SocketAddr) -> Result<&config::join::ListedHost, String>] { Self::find_own(self, listen) });
    { fn is() where config::join::HostList: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &config::settings::Setting) { if let config::settings::Setting { group: f0, name: f1, kind: f2, doc: f3, unset: f4, .. } = value { let _: &&'static str = f0; let _: &&'static str = f1; let _: &config::settings::Kind = f2; let _: &&'static str = f3; let _: &Option<&'static str> = f4; } } }
    method!([] [] config::settings::Setting [] [fn old_get(self: &Self, config: &config::Config) -> Option<String>] { Self::get(self, config) });
    method!([] [] config::settings::Setting [] [fn old_set(self: &Self, config: &mut config::Config, text: &str) -> Result<(), String>] { Self::set(self, config, text) });
    method!([] [] config::settings::Setting [] [fn old_default(self: &Self) -> Option<String>] { Self::default(self) });
    method!([] [] config::settings::Setting [] [fn old_is_required(self: &Self) -> bool] { Self::is_required(self) });
    method!([] [] config::settings::Setting [] [fn old_terms(self: &Self) -> String] { Self::terms(self) });
    { fn is() where config::settings::Setting: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::fmt::Debug {} }
    { fn fields(value: &config::settings::Spelling) { if let config::settings::Spelling { flag: f0, env: f1 } = value { let _: &String = f0; let _: &String = f1; } } }
    { fn is() where config::settings::Spelling: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::fmt::Debug {} }
    { fn old_spelling(place: config::settings::Place) -> &'static config::settings::Spelling { config::settings::spelling(place) } }
    let _: &str = config::settings::ENV_PREFIX;
    { fn old_find(name: &str) -> Option<config::settings::Place> { config::settings::find(name) } }
    { fn old_example() -> String { config::settings::example() } }
    { fn fields(value: &config::settings::Kind) { if let config::settings::Kind::Time { 0: f0, 1: f1 } = value { let _: &u64 = f0; let _: &u64 = f1; } } }
    { fn fields(value: &config::settings::Kind) { if let config::settings::Kind::Bytes { 0: f0, 1: f1 } = value { let _: &u64 = f0; let _: &u64 = f1; } } }
    { fn fields(value: &config::settings::Kind) { if let config::settings::Kind::Count { 0: f0, 1: f1, 2: f2 } = value { let _: &&'static str = f0; let _: &u64 = f1; let _: &u64 = f2; } } }
    { fn fields(value: &config::settings::Kind) { if let config::settings::Kind::Switch {  } = value {  } } }
    { fn fields(value: &config::settings::Kind) { if let config::settings::Kind::Choice { 0: f0 } = value { let _: &&'static [&'static str] = f0; } } }
    { fn fields(value: &config::settings::Kind) { if let config::settings::Kind::Address {  } = value {  } } }
    { fn fields(value: &config::settings::Kind) { if let config::settings::Kind::Text { 0: f0 } = value { let _: &&'static str = f0; } } }
    { fn fields(value: &config::settings::Kind) { if let config::settings::Kind::List { 0: f0 } = value { let _: &&'static str = f0; } } }
    method!([] [] config::settings::Kind [] [fn old_bounds(self: &Self) -> Option<String>] { Self::bounds(self) });
    method!([] [] config::settings::Kind [] [fn old_placeholder(self: &Self) -> &'static str] { Self::placeholder(self) });
    method!([] [] config::settings::Kind [] [fn old_unit(self: &Self) -> &'static str] { Self::unit(self) });
    { fn is() where config::settings::Kind: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn old_check_visible(text: &str) -> Result<(), String> { config::settings::check_visible(text) } }
    { fn fields(value: &config::sources::Origin) { if let config::sources::Origin::Default {  } = value {  } } }
    { fn fields(value: &config::sources::Origin) { if let config::sources::Origin::File { 0: f0, 1: f1 } = value { let _: &String = f0; let _: &usize = f1; } } }
    { fn fields(value: &config::sources::Origin) { if let config::sources::Origin::Env { 0: f0 } = value { let _: &&'static str = f0; } } }
    { fn fields(value: &config::sources::Origin) { if let config::sources::Origin::Flag { 0: f0 } = value { let _: &&'static str = f0; } } }
    { fn is() where config::sources::Origin: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + std::fmt::Display {} }
    let _: &str = config::sources::FILE_ENV;
    { fn fields(value: &config::sources::Given) { if let config::sources::Given { .. } = value {  } } }
    method!([] [] config::sources::Given [] [fn old_file(self: &mut Self, path: &std::path::Path)] { Self::file(self, path) });
    method!([] [] config::sources::Given [] [fn old_text(self: &mut Self, path: &str, text: &str)] { Self::text(self, path, text) });
    method!([] [] config::sources::Given [] [fn old_env(self: &mut Self, vars: impl std::iter::Iterator<Item = (String, String)>, others: &[String])] { Self::env(self, vars, others) });
    method!([] [] config::sources::Given [] [fn old_flag(self: &mut Self, place: config::settings::Place, text: &str)] { Self::flag(self, place, text) });
    method!([] [] config::sources::Given [] [fn old_log_format(self: &Self) -> config::LogFormat] { Self::log_format(self) });
    method!([] [] config::sources::Given [] [fn old_problems(self: &Self) -> &[String]] { Self::problems(self) });
    method!([] [] config::sources::Given [] [fn old_missing(self: &Self) -> Vec<config::settings::Place>] { Self::missing(self) });
    method!([] [] config::sources::Given [] [fn old_rows(self: &Self) -> Vec<(config::settings::Place, Option<String>, &config::sources::Origin)>] { Self::rows(self) });
    method!([] [] config::sources::Given [] [fn old_memory_budget_bytes(self: &Self) -> u64] { Self::memory_budget_bytes(self) });
    method!([] [] config::sources::Given [] [fn old_finish(self: Self) -> Result<config::Config, String>] { Self::finish(self) });
    method!([] [] config::sources::Given [] [fn old_check(self: Self) -> Result<config::Config, String>] { Self::check(self) });
    { fn is() where config::sources::Given: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::fmt::Debug + Default {} }
}
