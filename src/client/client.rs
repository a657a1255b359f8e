//! Creates a client with its options, and holds what its clones share.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use quorate_net::tls::Connector;
use quorate_net::tls::connector::CertificateFault;
use tokio::sync::Semaphore;

use super::balancer::{Balancer, Contact};
use super::joiner::Joiner;
use super::plain_token::PlainToken;
use super::pool::{Pool, authority, refuse_password};
use super::request::Level;
use super::session::{self, Session};
use super::token::TokenSource;

/// Maximum number of calls that a client has in flight.
pub(super) const CALLS_MAX: usize = 64;

/// Options of a client.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// Time limit for all attempts of a call together. A node grants a request at most its setting `timeout_max`, by
    /// default 60 s.
    pub timeout: Duration,
    /// Time limit of the first attempt. The limit doubles after each attempt that timed out. Before the first attempt,
    /// the client looks for a responsive endpoint with a cheap read, unless the next endpoint answered recently. During
    /// this search, it asks one more endpoint whenever an eighth of this limit (at most 250 ms) has passed without an
    /// answer. A report or a list of the ledger has no such limit, but is given up if its node passes no probe for this time.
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
    pub(super) pool: Arc<Pool>,
    pub(super) whom: Arc<Balancer>,
    /// Has a permit for each call in flight, and serves the waiting calls in order.
    pub(super) turns: Arc<Semaphore>,
    /// Clones share it only while they have the same token and the same times.
    pub(super) joiner: Joiner,
    pub(super) session: Arc<session::Current>,
    pub(super) options: Options,
    pub(super) escapes_keys: bool,
    pub(super) warn: fn(&str),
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
            joiner: Joiner::default(),
            session: Arc::default(),
            options,
            escapes_keys: false,
            warn: |warning| tracing::warn!(target: "quorate_client", "{warning}"),
        })
    }

    /// Returns a client like this one, which sends `token` with every request.
    ///
    /// # Errors
    /// If the token has characters that no token has, or would travel in plain text: to another machine, or from a client that is
    /// [encrypted](Client::encrypted).
    pub fn with_token(&self, token: &str) -> Result<Client, String> {
        self.sending(TokenSource::fixed(token)?)
    }

    /// Returns a client like this one, which sends the token in the file `path` with every request. It reads the file
    /// again when the file changes, and when a node refuses the token.
    ///
    /// # Errors
    /// If the file cannot be read, or contains no token. Also see [`Client::with_token`].
    pub fn with_token_file(&self, path: impl AsRef<Path>) -> io::Result<Client> {
        let token = TokenSource::from_file(path.as_ref())?;
        self.sending(token).map_err(io::Error::other)
    }

    fn sending(&self, token: TokenSource) -> Result<Client, String> {
        // The pool checks each request too, but a wrong endpoint would then show only when the others have failed.
        for address in self.endpoints() {
            self.plain_token().check(address)?;
        }
        Ok(Client {
            pool: Arc::new(self.pool.with_token(token)),
            joiner: Joiner::default(),
            ..self.clone()
        })
    }

    /// Returns a client like this one that has no token yet, and may send one to other machines without encryption. Use it only if
    /// something else protects the network, such as a VPN. An [encrypted](Client::encrypted) client never does so.
    #[must_use]
    pub fn insecure_plain_token(&self) -> Client {
        Client {
            pool: Arc::new(self.pool.trusting_the_network()),
            joiner: Joiner::default(),
            ..self.clone()
        }
    }

    /// Returns where this client sends a token without encryption.
    #[doc(hidden)]
    pub fn plain_token(&self) -> PlainToken {
        self.pool.plain_token()
    }

    /// Returns a clone of this client with other options.
    #[must_use]
    pub fn with(&self, options: Options) -> Client {
        let times = |options: Options| (options.timeout, options.attempt);
        let shared = (times(options) == times(self.options)).then(|| self.joiner.clone());
        Client {
            options,
            joiner: shared.unwrap_or_default(),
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
