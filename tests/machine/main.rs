//! The deterministic core from outside: golden scripts, the order of refusals, codecs under any bytes, and a property test
//! against a model that was written without looking at the machine.

mod codec;
mod draw;
mod history;
mod known;
mod layouts;
#[path = "../checkers/market/mod.rs"]
mod market;
mod model;
mod payments;
mod property;
mod refusals;
mod reversals;
mod script;
