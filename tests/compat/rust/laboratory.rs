// Written by generate.py.

use quorate::*;

#[rustfmt::skip]
fn uses() {
    { use quorate::laboratory::{DELAY_MS_MAX, Faults, Laboratory, LinkState, Message, NodeProcess, Order, Plan, Preset, PresetInfo, ProcessState, Refusal, Reply, connect}; }
    let _: u32 = laboratory::DELAY_MS_MAX;
    { fn fields(value: &laboratory::Laboratory) { if let laboratory::Laboratory { address: f0, node: f1 } = value { let _: &std::net::SocketAddr = f0; let _: &u64 = f1; } } }
    method!([] [] laboratory::Laboratory [] [async fn old_order(self: &Self, order: laboratory::Order, leader: Option<u64>) -> std::io::Result<Result<api::faults::Faults, laboratory::Refusal>>] { Self::order(self, order, leader).await });
    { fn is() where laboratory::Laboratory: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug {} }
    { fn fields(value: &laboratory::Message) { if let laboratory::Message::Connect { from: f0, to: f1 } = value { let _: &u64 = f0; let _: &String = f1; } } }
    { fn fields(value: &laboratory::Message) { if let laboratory::Message::Order { from: f0, leader: f1, order: f2 } = value { let _: &u64 = f0; let _: &Option<u64> = f1; let _: &laboratory::Order = f2; } } }
    { fn is<'de>(value: laboratory::Message) -> impl serde::Deserialize<'de> { value } }
    { fn is() where laboratory::Message: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + std::fmt::Debug + serde::Serialize {} }
    { fn fields(value: &laboratory::Reply) { if let laboratory::Reply::Connected {  } = value {  } } }
    { fn fields(value: &laboratory::Reply) { if let laboratory::Reply::Refused {  } = value {  } } }
    { fn fields(value: &laboratory::Reply) { if let laboratory::Reply::Unknown {  } = value {  } } }
    { fn is() where laboratory::Reply: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + Copy + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq {} }
    { fn fields(value: &laboratory::Order) { if let laboratory::Order::Show {  } = value {  } } }
    { fn fields(value: &laboratory::Order) { if let laboratory::Order::Replace { 0: f0 } = value { let _: &laboratory::Plan = f0; } } }
    { fn fields(value: &laboratory::Order) { if let laboratory::Order::Preset { 0: f0 } = value { let _: &api::faults::Preset = f0; } } }
    { fn fields(value: &laboratory::Order) { if let laboratory::Order::Reset { 0: f0 } = value { let _: &[u64; 2] = f0; } } }
    { fn fields(value: &laboratory::Order) { if let laboratory::Order::Kill { 0: f0 } = value { let _: &u64 = f0; } } }
    { fn is<'de>(value: laboratory::Order) -> impl serde::Deserialize<'de> { value } }
    { fn is() where laboratory::Order: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + serde::Serialize {} }
    { fn fields(value: &laboratory::Plan) { if let laboratory::Plan { links: f0, paused: f1, stopped: f2 } = value { let _: &Vec<api::faults::LinkState> = f0; let _: &Vec<u64> = f1; let _: &Vec<u64> = f2; } } }
    { fn is<'de>(value: laboratory::Plan) -> impl serde::Deserialize<'de> { value } }
    { fn is() where laboratory::Plan: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + Default + serde::Serialize {} }
    { fn fields(value: &laboratory::Refusal) { if let laboratory::Refusal::Invalid { pointer: f0, detail: f1 } = value { let _: &String = f0; let _: &String = f1; } } }
    { fn fields(value: &laboratory::Refusal) { if let laboratory::Refusal::NoLeader {  } = value {  } } }
    { fn is<'de>(value: laboratory::Refusal) -> impl serde::Deserialize<'de> { value } }
    { fn is() where laboratory::Refusal: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe + Clone + std::fmt::Debug + std::cmp::PartialEq + std::cmp::Eq + serde::Serialize {} }
    { async fn old_connect(laboratory: Option<&laboratory::Laboratory>, addr: &str) -> std::io::Result<tokio::net::TcpStream> { laboratory::connect(laboratory, addr).await } }
}
