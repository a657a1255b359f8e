//! Resolves host names without depending on the name server.
//!
//! The time limit of a connection between nodes is chosen for one round trip, and a name server can
//! be much slower, or gone. The process therefore remembers the last addresses of each name. A thread
//! renews them, one look-up at a time. A caller waits briefly for that look-up, so that it gets a
//! changed address at once from a name server that works.

use std::collections::BTreeMap;
use std::io;
use std::net::{SocketAddr, ToSocketAddrs};
use std::sync::{Arc, LazyLock};
use std::thread;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

use crate::addresses::first_of;

/// Time after the start of a look-up from which callers use the last addresses.
const WAIT_MAX: Duration = Duration::from_millis(20);
/// Minimum time between the starts of two look-ups of a name that has addresses.
const PAUSE: Duration = Duration::from_millis(500);
/// Maximum number of remembered names.
const NAMES_MAX: usize = 1024;

static SYSTEM: LazyLock<Resolver> =
    LazyLock::new(|| Resolver::new(Arc::new(|addr| Ok(addr.to_socket_addrs()?.collect()))));

/// Connects to `addr`, which is `host:port`. Of several addresses, the first to accept is used.
///
/// # Errors
/// If no address of the host is known or accepts the connection.
pub async fn connect(addr: &str) -> io::Result<TcpStream> {
    match addr.parse::<SocketAddr>() {
        Ok(address) => TcpStream::connect(address).await,
        Err(_) => first_of(SYSTEM.resolve(addr).await?, TcpStream::connect).await,
    }
}

/// Looks up the host in `addr` in the background, so that its addresses are known when a connection is needed.
pub fn renew(addr: &str) {
    if addr.parse::<SocketAddr>().is_err() {
        SYSTEM.renew(addr);
    }
}

type LookUp = Arc<dyn Fn(&str) -> io::Result<Vec<SocketAddr>> + Send + Sync>;

struct Resolver {
    look_up: LookUp,
    names: Mutex<BTreeMap<String, watch::Sender<Name>>>,
}

#[derive(Default)]
struct Name {
    /// The result of the last successful look-up.
    addresses: Vec<SocketAddr>,
    /// The error of the last look-up.
    failure: Option<io::Error>,
    /// The start of the last look-up.
    began: Option<Instant>,
    is_running: bool,
}

impl Name {
    /// Records the start of a look-up, and returns true, if one is due.
    fn begin(&mut self) -> bool {
        let is_recent = self.began.is_some_and(|began| began.elapsed() < PAUSE);
        if self.is_running || (is_recent && !self.addresses.is_empty()) {
            return false;
        }
        (self.began, self.is_running) = (Some(Instant::now()), true);
        true
    }

    fn end(&mut self, result: io::Result<Vec<SocketAddr>>) {
        self.is_running = false;
        match result {
            Ok(addresses) => (self.addresses, self.failure) = (addresses, None),
            Err(error) => self.failure = Some(error),
        }
    }
}

impl Resolver {
    fn new(look_up: LookUp) -> Resolver {
        let names = Mutex::default();
        Resolver { look_up, names }
    }

    /// Starts a look-up of `addr` if one is due, and returns the receiver of its result.
    fn renew(&self, addr: &str) -> watch::Receiver<Name> {
        let mut names = self.names.lock();
        if names.len() >= NAMES_MAX && !names.contains_key(addr) {
            names.pop_first();
        }
        let name = names.entry(addr.to_owned()).or_default().clone();
        drop(names);
        if name.send_if_modified(Name::begin) {
            let (look_up, addr, result) = (self.look_up.clone(), addr.to_owned(), name.clone());
            // The end of a runtime would wait for one of its own threads.
            let thread = thread::Builder::new().name("quorate-names".to_owned());
            let spawned = thread.spawn(move || {
                let found = look_up(&addr);
                result.send_modify(|name| name.end(found));
            });
            if let Err(error) = spawned {
                name.send_modify(|name| name.end(Err(error)));
            }
        }
        name.subscribe()
    }

    async fn resolve(&self, addr: &str) -> io::Result<Vec<SocketAddr>> {
        let mut name = self.renew(addr);
        let patience = {
            let name = name.borrow();
            name.began.filter(|_| !name.addresses.is_empty())
        };
        // The result of the wait does not matter, because the value shows all that is known.
        let ended = async { name.wait_for(|name| !name.is_running).await.is_ok() };
        match patience {
            Some(began) => drop(timeout_at(began + WAIT_MAX, ended).await),
            None => drop(ended.await),
        }
        let name = name.borrow();
        match &name.failure {
            Some(error) if name.addresses.is_empty() => {
                Err(io::Error::new(error.kind(), error.to_string()))
            }
            _ => Ok(name.addresses.clone()),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};
    use std::sync::mpsc;

    use super::*;

    /// A resolver whose look-ups wait for their results from the test.
    struct Scripted {
        resolver: Resolver,
        results: mpsc::Sender<io::Result<Vec<SocketAddr>>>,
        look_ups: Arc<AtomicUsize>,
    }

    impl Scripted {
        fn new() -> Scripted {
            let (results, next) = mpsc::channel();
            let (next, look_ups) = (Mutex::new(next), Arc::new(AtomicUsize::new(0)));
            let counted = look_ups.clone();
            let resolver = Resolver::new(Arc::new(move |_| {
                counted.fetch_add(1, Ordering::SeqCst);
                next.lock().recv().map_err(io::Error::other)?
            }));
            Scripted {
                resolver,
                results,
                look_ups,
            }
        }

        /// Returns the port of the address that a caller gets after the pause between two look-ups.
        async fn port(&self) -> io::Result<u16> {
            if let Some(name) = self.resolver.names.lock().get("node:1") {
                name.send_modify(|name| name.began = name.began.map(|began| began - PAUSE));
            }
            Ok(self.resolver.resolve("node:1").await?[0].port())
        }

        /// Lets the next look-up find an address with this port, or fail.
        fn answer(&self, port: Option<u16>) {
            let found = port.map(|port| vec![SocketAddr::from(([127, 0, 0, 1], port))]);
            let result = found.ok_or_else(|| io::Error::other("no such name"));
            self.results.send(result).unwrap();
        }

        async fn settle(&self) {
            let mut name = self.resolver.names.lock()["node:1"].subscribe();
            name.wait_for(|name| !name.is_running).await.unwrap();
        }
    }

    #[tokio::test]
    async fn the_last_address_stays_in_use_while_one_look_up_hangs() {
        let names = Scripted::new();
        names.answer(Some(1));
        for _ in 0..10 {
            assert_eq!(names.port().await.unwrap(), 1);
        }
        names.answer(Some(2));
        names.settle().await;
        assert_eq!(names.look_ups.load(Ordering::SeqCst), 2);
        assert_eq!(names.port().await.unwrap(), 2);
    }

    #[tokio::test]
    async fn a_failed_look_up_is_an_error_only_without_an_earlier_address() {
        let names = Scripted::new();
        names.answer(None);
        assert_eq!(names.port().await.unwrap_err().to_string(), "no such name");
        for response in [Some(1), None] {
            names.answer(response);
            assert_eq!(names.port().await.unwrap(), 1);
            names.settle().await;
        }
        assert_eq!(names.port().await.unwrap(), 1);
    }
}
