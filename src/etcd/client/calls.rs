//! The calls for keys and leases, and their repetition on other endpoints.

use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use bytes::Bytes;
use parking_lot::Mutex;
use prost::Message;
use quorate_client::Connector;
use tokio::sync::OnceCell;
use tokio::time::{sleep, timeout};

use super::connection::{Connection, Login, receive};
use super::error::{CallError, CallErrorKind};
use crate::{
    KV_RANGE, KV_TXN, KeyValue, LEASE_GRANT, LEASE_KEEP_ALIVE, LEASE_LEASES, LEASE_REVOKE,
    LEASE_TIME_TO_LIVE, LeaseGrantRequest, LeaseGrantResponse, LeaseKeepAliveRequest,
    LeaseKeepAliveResponse, LeaseLeasesRequest, LeaseLeasesResponse, LeaseRevokeRequest,
    LeaseRevokeResponse, LeaseTimeToLiveRequest, LeaseTimeToLiveResponse, RangeRequest,
    RangeResponse, TxnRequest, TxnResponse,
};

/// Time limit of the first attempt. It doubles after each attempt that reaches it.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(5);
/// Pause before another attempt.
pub(super) const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// The way to a cluster.
pub struct EtcdOptions {
    /// At least one address, as [`quorate_client::authority`] returns it.
    pub endpoints: Vec<String>,
    /// Encrypts the connections to endpoints with `https`. It must offer HTTP/2.
    pub connector: Option<Connector>,
    /// The user.
    pub login: Login,
    /// Time after which a call is not repeated.
    pub timeout: Duration,
}

/// The endpoint in use. Concurrent calls share its connection.
#[derive(Default)]
struct Route {
    endpoint: usize,
    connection: OnceCell<Connection>,
}

/// A client of one cluster.
pub struct EtcdClient {
    options: EtcdOptions,
    route: Mutex<Arc<Route>>,
    cluster_id: OnceLock<u64>,
}

/// Returns a cheap linearizable read, for the header of its response.
fn header_request() -> RangeRequest {
    RangeRequest {
        key: Bytes::from_static(b"\0"),
        count_only: true,
        ..RangeRequest::default()
    }
}

impl EtcdClient {
    /// Connects to the first endpoint that answers. Each one gets a single attempt, so that a wrong
    /// address or certificate is reported at once.
    pub async fn connect(options: EtcdOptions) -> Result<EtcdClient, CallError> {
        let client = EtcdClient {
            options,
            route: Mutex::default(),
            cluster_id: OnceLock::new(),
        };
        client.revision().await?;
        Ok(client)
    }

    /// Returns the id of the cluster.
    pub fn cluster_id(&self) -> u64 {
        *self.cluster_id.get().expect("the client has connected")
    }

    async fn open(&self, address: &str) -> Result<Connection, CallError> {
        let connector = self.options.connector.as_ref();
        let connection = Connection::open(address, connector, &self.options.login).await?;
        let response: RangeResponse = connection.unary(KV_RANGE, header_request()).await?;
        let cluster_id = response.header.unwrap_or_default().cluster_id;
        if *self.cluster_id.get_or_init(|| cluster_id) != cluster_id {
            let why = "it belongs to another cluster than the one that answered first";
            return Err(CallError::new(CallErrorKind::Refused, why));
        }
        Ok(connection)
    }

    /// Repeats `call` until it ends without a transient error, or the time is up.
    pub(super) async fn retry<T>(
        &self,
        call: impl AsyncFn(&Connection) -> Result<T, CallError>,
    ) -> Result<T, CallError> {
        let endpoints = &self.options.endpoints;
        let (begun, mut limit) = (Instant::now(), ATTEMPT_TIMEOUT);
        loop {
            let route = self.route.lock().clone();
            let address = &endpoints[route.endpoint];
            let attempt = Box::pin(async {
                let open = || Box::pin(self.open(address));
                call(route.connection.get_or_try_init(open).await?).await
            });
            let error = match timeout(limit, attempt).await {
                Ok(Ok(response)) => return Ok(response),
                Ok(Err(error)) => error,
                Err(_) => {
                    limit *= 2;
                    CallError::transient("no response in time")
                }
            };
            let is_last = match self.cluster_id.get() {
                Some(_) => begun.elapsed() >= self.options.timeout,
                None => route.endpoint + 1 == endpoints.len(),
            };
            if is_last || error.kind != CallErrorKind::Transient {
                return Err(error.at(address));
            }
            self.leave(&route);
            sleep(RETRY_PAUSE).await;
        }
    }

    /// Goes on to the next endpoint, unless a concurrent call has done so.
    fn leave(&self, failed: &Arc<Route>) {
        let mut route = self.route.lock();
        if Arc::ptr_eq(&route, failed) {
            *route = Arc::new(Route {
                endpoint: (failed.endpoint + 1) % self.options.endpoints.len(),
                connection: OnceCell::new(),
            });
        }
    }

    async fn unary<R: Message + Default + 'static>(
        &self,
        path: &'static str,
        request: impl Message + Clone + 'static,
    ) -> Result<R, CallError> {
        self.retry(async |connection| connection.unary(path, request.clone()).await)
            .await
    }

    pub(super) async fn range(&self, request: RangeRequest) -> Result<RangeResponse, CallError> {
        self.unary(KV_RANGE, request).await
    }

    /// Returns the present revision.
    pub async fn revision(&self) -> Result<i64, CallError> {
        let response = self.range(header_request()).await?;
        Ok(response.header.unwrap_or_default().revision)
    }

    /// Reads one key.
    pub async fn get(&self, key: Bytes) -> Result<Option<KeyValue>, CallError> {
        let request = RangeRequest {
            key,
            ..RangeRequest::default()
        };
        Ok(self.range(request).await?.kvs.pop())
    }

    /// Executes a transaction at least once.
    pub async fn txn(&self, request: TxnRequest) -> Result<TxnResponse, CallError> {
        self.unary(KV_TXN, request).await
    }

    /// Returns the ids of all leases.
    pub async fn leases(&self) -> Result<Vec<i64>, CallError> {
        // A member of etcd lists what it has applied. A linearizable read makes it catch up.
        self.revision().await?;
        let call = self.unary(LEASE_LEASES, LeaseLeasesRequest {});
        let response: LeaseLeasesResponse = call.await?;
        Ok(response.leases.iter().map(|lease| lease.id).collect())
    }

    /// Returns the time to live with which a lease was granted, in seconds, unless it has ended.
    pub async fn granted_ttl(&self, id: i64) -> Result<Option<i64>, CallError> {
        let request = LeaseTimeToLiveRequest { id, keys: false };
        let call = self.unary(LEASE_TIME_TO_LIVE, request);
        let response: LeaseTimeToLiveResponse = call.await?;
        Ok((response.granted_ttl > 0).then_some(response.granted_ttl))
    }

    /// Creates a lease, unless it exists. Returns its time to live, which the server may have
    /// raised to its minimum.
    pub async fn grant(&self, id: i64, ttl: i64) -> Result<i64, CallError> {
        let request = LeaseGrantRequest { id, ttl };
        match self.unary(LEASE_GRANT, request).await {
            Ok(LeaseGrantResponse { ttl, .. }) => Ok(ttl),
            Err(error) if error.kind == CallErrorKind::LeaseExists => {
                let ending = || CallError::new(CallErrorKind::LeaseNotFound, "a lease is ending");
                self.granted_ttl(id).await?.ok_or_else(ending)
            }
            Err(error) => Err(error),
        }
    }

    /// Revokes a lease, unless it has ended.
    pub async fn revoke(&self, id: i64) -> Result<(), CallError> {
        let request = LeaseRevokeRequest { id };
        match self.unary(LEASE_REVOKE, request).await {
            Ok(LeaseRevokeResponse { .. }) => Ok(()),
            Err(error) if error.kind == CallErrorKind::LeaseNotFound => Ok(()),
            Err(error) => Err(error),
        }
    }

    /// Renews leases. Returns those that have ended.
    pub async fn renew(&self, ids: &[i64]) -> Result<Vec<i64>, CallError> {
        self.retry(async |connection| {
            let requests = ids.iter().map(|&id| LeaseKeepAliveRequest { id }).collect();
            let call = connection.streaming(LEASE_KEEP_ALIVE, requests);
            let mut responses = call.await?;
            let mut ended = Vec::new();
            for _ in ids {
                let response: LeaseKeepAliveResponse = receive(&mut responses).await?;
                if response.ttl <= 0 {
                    ended.push(response.id);
                }
            }
            // A call that is dropped before its end would be reset.
            responses.trailers().await?;
            Ok(ended)
        })
        .await
    }
}
