//! Written by generate.py.

mod client;
mod config;
mod node;
mod tls;
