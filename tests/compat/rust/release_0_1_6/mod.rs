//! Written by generate.py.

mod client;
