//! Reserves ports, so that no other test takes them while a node restarts.

use std::net::TcpListener;
use std::sync::atomic::{AtomicU16, Ordering};

/// Ports in a block: a guard and two for each of up to seven nodes.
pub const BLOCK: u16 = 16;
/// Lies below the ephemeral ports, or an outgoing connection could take the port of a restarting
/// node.
const FIRST: u16 = 12_000;
const LAST: u16 = 31_000;

/// A block of ports, which is reserved until this value is dropped.
pub struct Ports {
    /// Listens on the first port, which shows other test processes that the block is taken.
    _guard: TcpListener,
    first: u16,
}

impl Ports {
    /// Takes a free block.
    pub fn reserve() -> Ports {
        static NEXT: AtomicU16 = AtomicU16::new(0);
        let blocks = (LAST - FIRST) / BLOCK;
        // Test processes start at different blocks, so that they rarely meet.
        let start = u16::try_from(std::process::id() % u32::from(blocks)).expect("fewer blocks");
        for _ in 0..blocks {
            let block = (start + NEXT.fetch_add(1, Ordering::Relaxed)) % blocks;
            if let Some(ports) = Ports::take(FIRST + block * BLOCK) {
                return ports;
            }
        }
        panic!("no block of {BLOCK} free ports between {FIRST} and {LAST}");
    }

    /// Takes the block that begins at port `first`, if it is free.
    pub fn take(first: u16) -> Option<Ports> {
        let guard = TcpListener::bind(("127.0.0.1", first)).ok()?;
        let others_free =
            (first + 1..first + BLOCK).all(|port| TcpListener::bind(("127.0.0.1", port)).is_ok());
        others_free.then_some(Ports {
            _guard: guard,
            first,
        })
    }

    /// Where node `id` (from 1) serves clients.
    pub fn client(&self, id: u64) -> u16 {
        self.port(2 * id - 1)
    }

    /// Where node `id` (from 1) serves peers.
    pub fn peer(&self, id: u64) -> u16 {
        self.port(2 * id)
    }

    fn port(&self, offset: u64) -> u16 {
        let offset = u16::try_from(offset).expect("a small id");
        assert!(
            (1..BLOCK).contains(&offset),
            "too many nodes for a block of ports"
        );
        self.first + offset
    }
}
