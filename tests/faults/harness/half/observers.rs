//! Threads that use the cluster as an operator and a load balancer do, and record what they see.

use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use quorate_checkers::availability::Sight;
use quorate_checkers::history::export::SETUP;
use quorate_test_support::endpoint::Endpoint;
use quorate_test_support::http::Connection;

use crate::watch::term_of_leader;
use crate::world::lock;

/// Pause between two requests of one observer.
const PAUSE: Duration = Duration::from_millis(100);
/// Time after which a client tries its next write.
const WRITE_TIMEOUT: Duration = Duration::from_secs(1);
/// Size of a value that needs several packets.
const LARGE_LEN: usize = 4000;

/// The record that all observers share.
pub(super) struct Observers {
    began: Instant,
    sights: Mutex<Vec<(Duration, Sight)>>,
    writes: AtomicU64,
    is_over: AtomicBool,
}

impl Observers {
    /// Begins the record. The fault must have begun just before.
    pub(super) fn new() -> Observers {
        Observers {
            began: Instant::now(),
            sights: Mutex::default(),
            writes: AtomicU64::new(0),
            is_over: AtomicBool::new(false),
        }
    }

    /// Returns the sights so far, and the time since the fault.
    pub(super) fn so_far(&self) -> (Vec<(Duration, Sight)>, Duration) {
        let sights = lock(&self.sights);
        (sights.clone(), self.began.elapsed())
    }

    pub(super) fn stop(&self) {
        self.is_over.store(true, Ordering::Relaxed);
    }

    /// Records what `look` sees until the observers stop.
    fn repeat(&self, pause: Duration, mut look: impl FnMut() -> Option<Sight>) {
        while !self.is_over.load(Ordering::Relaxed) {
            if let Some(sight) = look() {
                // The time is read under the lock, so that the sights are in order.
                let mut sights = lock(&self.sights);
                sights.push((self.began.elapsed(), sight));
            }
            thread::sleep(pause);
        }
    }

    /// Returns whether the node at `addr` acknowledges a value of `len` bytes. The checkers of safety read it as a number, and ignore it.
    fn put(&self, addr: SocketAddr, len: usize) -> bool {
        let number = self.writes.fetch_add(1, Ordering::Relaxed);
        let path = format!("/v1/kv/probe?timeout={}ms", WRITE_TIMEOUT.as_millis());
        let response = Connection::open(addr).and_then(|mut connection| {
            connection
                .socket()
                .set_read_timeout(Some(WRITE_TIMEOUT * 2))?;
            let key = format!("Idempotency-Key: {SETUP}probe-{number}\r\n");
            connection.send_with("PUT", &path, &key, &vec![b'0'; len])?;
            connection.receive()
        });
        response.is_ok_and(|response| (200..300).contains(&response.status))
    }

    /// Sends small writes to one node.
    pub(super) fn write(&self, node: u64, addr: SocketAddr) {
        self.repeat(PAUSE, || self.put(addr, 1).then_some(Sight::Written(node)));
    }

    /// Sends large writes to all nodes in turn. They need not succeed, because a node may lose large packets.
    pub(super) fn write_large(&self, addrs: &[SocketAddr]) {
        let mut addrs = addrs.iter().cycle();
        self.repeat(PAUSE, || {
            self.put(*addrs.next()?, LARGE_LEN);
            None
        });
    }

    /// Asks one node whether it is ready.
    pub(super) fn probe(&self, node: u64, addr: SocketAddr) {
        let endpoint = Endpoint::with_timeout(addr, WRITE_TIMEOUT * 2);
        self.repeat(PAUSE * 2, || {
            let is_ready = endpoint.is_ready();
            Some(if is_ready {
                Sight::Ready(node)
            } else {
                Sight::Unready(node)
            })
        });
    }

    /// Records each leader of a later term than `term`.
    pub(super) fn follow_leaders(&self, nodes: &[(u64, SocketAddr)], mut term: u64) {
        self.repeat(PAUSE, || {
            let leaders = nodes
                .iter()
                .filter_map(|(id, addr)| Some((term_of_leader(*addr)?, *id)));
            let (later, leader) = leaders.max().filter(|(of, _)| *of > term)?;
            term = later;
            Some(Sight::Leads(leader))
        });
    }

    /// Runs `quorate status` until its output has one of `names`.
    pub(super) fn ask_status(&self, binary: &Path, addrs: &[SocketAddr], names: &[String]) {
        let mut status = Command::new(binary);
        status.args(["status", "--timeout", "2s"]);
        status.args(addrs.iter().map(|addr| format!("--endpoint=http://{addr}")));
        let mut is_named = false;
        self.repeat(PAUSE * 3, || {
            if is_named {
                return None;
            }
            let told = status.output().ok()?.stderr;
            let told = String::from_utf8_lossy(&told);
            is_named = names.iter().any(|name| told.contains(name));
            is_named.then_some(Sight::Named)
        });
    }
}
