//! The Rust client of Quorate, a replicated ledger and key-value store. It runs on Tokio and uses
//! only the HTTP API, so it contains neither the server nor its storage.
//!
//! ```no_run
//! use quorate_client::ledgers::NewLedger;
//! use quorate_client::{Client, Options};
//!
//! # async fn example() -> Result<(), Box<dyn std::error::Error>> {
//! let client = Client::new(&["http://127.0.0.1:7001"], Options::default())?;
//! let usd = NewLedger {
//!     id: "usd".to_owned(),
//!     asset: "USD".to_owned(),
//!     scale: 2,
//! };
//! client.create_ledger(&usd).await?;
//! # Ok(())
//! # }
//! ```
//!
//! [`Client`] has the methods. Their arguments and results are in these modules:
//!
//! | module | content |
//! |---|---|
//! | [`transactions`] | transfers, holds, captures, refunds, fees and splits, and the search for them |
//! | [`accounts`] | accounts, credit limits, freezes, statements and sums |
//! | [`books`] | the turnover of a period, and the close of a ledger |
//! | [`ledgers`] | ledgers, changes of metadata, and batches with chains |
//! | [`kv`], [`txn`], [`leases`], [`lock`] | keys; their transactions; leases; locks |
//! | [`events`] | watches of keys, and the feed of the ledger |
//! | [`history`] | who has changed what in an account or a payment |
//! | [`cluster`], [`save`] | members and leadership; backups |
//!
//! A result dereferences to its object, so `client.open_account(&terms).await?.id` is the id of the
//! account. Its field `value` takes the object out.
//!
//! [`Client::ask`] sends any other request of the API, and [`Client::rows`] reads any list.
//!
//! Endpoints with `https` need [`Client::encrypted`] and a [`Connector`]. The types of other crates
//! that occur in signatures are re-exported here.
//!
//! # Guarantees
//! - **No write is executed twice.** The client repeats reads, single transfers (the state remembers their ids), and
//!   writes with an idempotency key, which is the same for all attempts. Any other write is repeated only if no byte of
//!   it was sent.
//! - **An unclear outcome stays unknown until there is proof.** Once an attempt may have been applied, a later refusal
//!   by a busy node proves nothing. Only a response from the replicated state is proof. `Ok` means that the request was
//!   applied once. [`Error::Rejection`] and [`Error::Unavailable`] mean that it was not applied, and [`Error::Unknown`]
//!   means that it may have been. To learn the outcome, the caller sends the same request again, with the same id or
//!   key.
//! - **No read goes back in time**, at any level and whichever node answers. Nodes of the first release do not know
//!   sessions, so the client compares the log index in their responses itself. Each read includes the client's own writes. If
//!   the cluster was restored, the next call fails with the code `history_changed`, and a new [`session`] begins.
//! - **One timeout** covers all attempts of a call. Each request tells the node how much time is left.
//! - **A burst waits in order.** A client and its clones have at most 64 calls in flight, besides watches and renewals of leases.
//!   A call that does not get its turn in time is [`Error::Unavailable`].
//!
//! The client stores nothing on disk. Only a [`lock`] sends requests in the
//! background. A program that must know the outcome after its own crash stores the id or the key
//! before it sends the request.
//!
//! # The path of a call
//! Each method for a resource ([`ledgers`], [`transactions`], [`kv`], [`cluster`]) builds an [`Ask`] and
//! decodes the [`Answer`]. In between, `call` makes the attempts. In each attempt, `balancer` chooses the node, [`Pool`] sends the
//! request, and `attempt` classifies the result. It also combines the results of all attempts.
//!
//! The client shares with the server the types in [`api`], the limits and parsers of
//! `quorate-machine`, and the connections of `quorate-net`. Nodes use [`Pool`] to forward requests
//! to the leader. Items that are hidden from this documentation serve the node and the command
//! line, and can change with each version. Deprecated items are hidden too, but stay as they are.

pub mod accounts;
mod amount;
pub mod answer;
pub mod api;
mod attempt;
mod balancer;
mod batch;
pub mod books;
mod call;
mod change;
pub mod cluster;
#[doc(hidden)]
pub mod end_mark;
pub mod events;
pub mod history;
mod kinds;
pub mod kv;
pub mod leases;
pub mod ledgers;
pub mod lock;
mod pages;
mod parts;
mod paths;
#[doc(hidden)]
pub mod payments;
mod pool;
mod released;
pub mod request;
pub mod save;
pub mod session;
mod time;
mod token;
pub mod transactions;
pub mod txn;

#[cfg(test)]
mod scenarios;

#[cfg(doctest)]
#[doc = include_str!("README.md")]
struct Readme;

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

pub use amount::{Amount, Quantity};
pub use answer::{Answer, Error, Page, Problem, Read, Rejection, Unavailable, Unknown, Written};
pub use pages::Rows;
#[doc(hidden)]
pub use pool::open;
pub use pool::{Content, Pool, SendError, authority, refuse_password, url};
pub use request::{Ask, Key, Repeat};
pub use session::Session;
pub use time::{AsOf, Time};

// The released names of modules.
#[doc(hidden)]
pub use {answer as error, cluster as members, ledgers as transfers, request as ask};

use balancer::Balancer;
#[doc(hidden)]
pub use balancer::Contact;
use quorate_net::tls::connector::CertificateFault;
use token::TokenSource;
use tokio::sync::Semaphore;

pub use bytes::Bytes;
pub use quorate_machine::{KvRow, ModIndex};
pub use quorate_net::tls::Connector;
pub use quorate_net::tls::names::Expiry;
pub use {http_body_util, hyper, serde_json};

/// Maximum number of calls that a client has in flight.
const CALLS_MAX: usize = 64;

/// The read level, which determines how current the data of a read must be.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Level {
    /// The read sees every write that was acknowledged before the read began. A majority confirms that the leader still
    /// leads.
    #[default]
    Leader,
    /// The same guarantee as `Leader` without a round trip to a majority, as long as the clocks of the nodes drift
    /// apart by less than 20 %.
    Lease,
    /// The node that receives the request reads its own state, which may be old.
    Follower,
}

impl Level {
    /// Returns the name of the level in the API.
    pub fn name(self) -> &'static str {
        match self {
            Level::Leader => "leader",
            Level::Lease => "lease",
            Level::Follower => "follower",
        }
    }
}

/// Options of a client.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// Time limit for all attempts of a call together. Even if this limit is longer, the client asks each node to
    /// answer within at most 60 s.
    pub timeout: Duration,
    /// Time limit of the first attempt. The limit doubles after each attempt that timed out. Before the first attempt,
    /// the client looks for a responsive endpoint with a cheap read, unless the next endpoint answered recently. During
    /// this search, it asks one more endpoint whenever an eighth of this limit (at most 250 ms) has passed without an
    /// answer.
    pub attempt: Duration,
    /// Upper limit of the random pause before the second attempt. The limit doubles for each further attempt.
    pub pause_first: Duration,
    /// Upper limit of every pause, unless a node asks for a longer one.
    pub pause_max: Duration,
    /// The read level for all reads of this client.
    pub level: Level,
    /// If true, the client looks for the leader among its endpoints. If false, it stays at one endpoint until that fails,
    /// and the node there forwards the requests to the leader. Requests never go to another URL than an endpoint.
    pub follow_leader: bool,
    /// If true, the client adds an idempotency key to each write that it could not repeat safely without one. If false,
    /// the client repeats such a write only if no byte of it was sent. If the cluster can hold no more keys, the client
    /// sends the write once without the key that it added. A write with a key of the caller is refused instead.
    pub keys: bool,
}

impl Default for Options {
    fn default() -> Options {
        Options {
            timeout: Duration::from_secs(5),
            attempt: Duration::from_secs(2),
            pause_first: Duration::from_millis(20),
            pause_max: Duration::from_secs(1),
            level: Level::Leader,
            follow_leader: true,
            keys: true,
        }
    }
}

/// A client of the nodes of one cluster. Clones share the connections and the session. They also share the address of
/// the leader and the list of failed nodes.
#[derive(Clone, Debug)]
pub struct Client {
    pool: Arc<Pool>,
    whom: Arc<Balancer>,
    /// Has a permit for each call in flight, and serves the waiting calls in order.
    turns: Arc<Semaphore>,
    session: Arc<session::Current>,
    options: Options,
    escapes_keys: bool,
    warn: fn(&str),
}

impl Client {
    /// Creates a client. `endpoints` contains the base URLs of the nodes, such as `http://127.0.0.1:7001`. The client
    /// connects at the first request.
    ///
    /// # Errors
    /// If there is no endpoint, or one is not a base URL. Endpoints with `https` need [`Client::encrypted`].
    pub fn new<S: AsRef<str>>(endpoints: &[S], options: Options) -> Result<Client, String> {
        Client::with_connector(endpoints, options, None)
    }

    /// Creates a client as [`Client::new`] does. Its connections to endpoints with `https` are encrypted by `connector`, which
    /// knows the certificate authority of the cluster.
    ///
    /// # Errors
    /// If there is no endpoint, or one is not a base URL.
    pub fn encrypted<S: AsRef<str>>(
        endpoints: &[S],
        options: Options,
        connector: Connector,
    ) -> Result<Client, String> {
        Client::with_connector(endpoints, options, Some(connector))
    }

    fn with_connector<S: AsRef<str>>(
        endpoints: &[S],
        options: Options,
        connector: Option<Connector>,
    ) -> Result<Client, String> {
        let urls = endpoints.iter().map(AsRef::as_ref);
        // A password with a comma is cut into two endpoints, so no endpoint may be shown before all are checked.
        urls.clone().try_for_each(refuse_password)?;
        let addresses = urls.map(authority).collect::<Result<Vec<_>, _>>()?;
        let encrypted = addresses.iter().find(|url| url.starts_with("https://"));
        if let (Some(url), None) = (encrypted, &connector) {
            return Err(format!(
                "{url}: an encrypted connection needs a certificate authority"
            ));
        }
        if addresses.is_empty() {
            return Err(
                "there is no endpoint: name at least one, such as http://127.0.0.1:7001".to_owned(),
            );
        }
        Ok(Client {
            whom: Arc::new(Balancer::new(addresses, options.follow_leader)),
            turns: Arc::new(Semaphore::new(CALLS_MAX)),
            pool: Arc::new(Pool::new(connector)),
            session: Arc::default(),
            options,
            escapes_keys: false,
            warn: |warning| tracing::warn!("{warning}"),
        })
    }

    /// Returns a client like this one, which sends `token` with every request.
    ///
    /// # Errors
    /// If the token has characters that no token has.
    pub fn with_token(&self, token: &str) -> Result<Client, String> {
        Ok(self.sending(TokenSource::fixed(token)?))
    }

    /// Returns a client like this one, which sends the token in the file `path` with every request. It reads the file
    /// again when the file changes, and when a node refuses the token.
    ///
    /// # Errors
    /// If the file cannot be read, or contains no token.
    pub fn with_token_file(&self, path: impl AsRef<Path>) -> io::Result<Client> {
        Ok(self.sending(TokenSource::from_file(path.as_ref())?))
    }

    fn sending(&self, token: TokenSource) -> Client {
        Client {
            pool: Arc::new(self.pool.with_token(token)),
            ..self.clone()
        }
    }

    /// Returns a clone of this client with other options.
    #[must_use]
    pub fn with(&self, options: Options) -> Client {
        Client {
            options,
            ..self.clone()
        }
    }

    /// Returns a clone of this client that calls `warn` if a node answers with a warning, such
    /// as for a `date` that is no day. By default, the client logs the warning with `tracing`.
    #[must_use]
    pub fn on_warning(&self, warn: fn(&str)) -> Client {
        Client {
            warn,
            ..self.clone()
        }
    }

    /// Returns a clone of this client with another read level.
    #[must_use]
    pub fn at(&self, level: Level) -> Client {
        self.with(Options {
            level,
            ..self.options
        })
    }

    /// Returns the token of this client's session. It names the newest state that the client has seen, and no later
    /// read shows an older one. Another program can continue the session with [`Client::resume`].
    pub fn session(&self) -> Option<Session> {
        self.session.get()
    }

    /// Continues the session of another client. Later reads by this client also include everything that the other
    /// client has seen.
    pub fn resume(&self, session: Session) {
        self.session.saw(session);
    }

    /// Returns the options of this client.
    pub fn options(&self) -> Options {
        self.options
    }

    /// Returns the connector for encrypted connections, if this client has one.
    #[doc(hidden)]
    pub fn connector(&self) -> Option<&Connector> {
        self.pool.connector()
    }

    /// Returns the kind of program that has answered this client so far, if any.
    #[doc(hidden)]
    pub fn contact(&self) -> Contact {
        self.whom.contact()
    }

    /// Returns why this client has last refused the certificate of a server, if it has done so.
    #[doc(hidden)]
    pub fn certificate_fault(&self) -> Option<CertificateFault> {
        self.pool.certificate_fault()
    }

    /// Returns `host:port` of each endpoint, or `https://host:port` if its connections are encrypted.
    pub fn endpoints(&self) -> &[String] {
        self.whom.endpoints()
    }
}
