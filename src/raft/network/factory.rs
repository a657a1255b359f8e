//! The network of a node, which gives openraft its links and the rest of the node its unary calls.

use std::sync::{Arc, OnceLock};

use openraft::RaftNetworkFactory;
use quorate_storage::identity::DataDir;
use quorate_storage::pulse;

use crate::core::{Member, Options, Types, times};
use crate::health::{PeerContext, PeerHealth};
use crate::network::connect::{Connect, Lane, Tcp};
use crate::network::link::Link;
use crate::network::pool::{CallLimits, Pools};
use crate::network::unary::UnaryCall;
use crate::network::{Reach, Shared, call_limit};

/// Openraft's network, which creates a link per peer and purpose.
#[derive(Clone)]
pub struct Network<C = Tcp> {
    shared: Arc<Shared<C>>,
}

#[cfg(any(test, feature = "testing"))]
impl Network<Tcp> {
    /// Creates the network over TCP for the node with data directory `dir`.
    pub fn new(dir: Arc<DataDir>, options: &Options, health: PeerHealth) -> Network<Tcp> {
        Network::with_connect(dir, options, health, Tcp::default())
    }
}

impl<C: Connect> Network<C> {
    /// Creates a network that uses the connections that `connect` makes.
    pub fn with_connect(
        dir: Arc<DataDir>,
        options: &Options,
        health: PeerHealth,
        connect: C,
    ) -> Network<C> {
        Network {
            shared: Arc::new(Shared {
                dir,
                options: options.clone(),
                pools: Arc::new(Pools::new(connect, times::lease(options))),
                reach: Reach::new(times::sign_of_life(options)),
                health,
                context: OnceLock::new(),
            }),
        }
    }

    /// Makes the links look up members in the core of `context`. This is necessary because openraft keeps the link to a member
    /// even when the member's address changes. From now on, the connections to the other voters are kept open.
    pub fn knowing(self, context: &Arc<PeerContext>) -> Network<C> {
        let set = self.shared.context.set(Arc::downgrade(context));
        assert!(set.is_ok(), "a network has one core");
        // The task must not keep the data directory of a stopped node in use.
        let shared = Arc::downgrade(&self.shared);
        let every = times::report_every(&self.shared.options);
        tokio::spawn(async move {
            while shared.upgrade().map(|shared| shared.tend_pools()).is_some() {
                pulse(every).await;
            }
        });
        self
    }

    /// Returns a function that sends unary calls over the connections of this network.
    pub fn calls(&self) -> UnaryCall {
        // The health data keep this function, so a reference to all of `shared` would be a cycle.
        let (pools, options) = (Arc::clone(&self.shared.pools), self.shared.options.clone());
        Arc::new(move |(id, addr), call, body| {
            let pool = pools.get(id, &addr, Lane::Unary);
            let limits = CallLimits::both(pool.limit().max(call_limit(&options, call)));
            Box::pin(async move { Ok(pool.call(call, body, limits).await?.body) })
        })
    }

    pub(super) fn link(&self, target: u64, member: &Member, lane: Lane) -> Link<C> {
        Link::new(Arc::clone(&self.shared), target, member, lane)
    }
}

impl<C: Connect> RaftNetworkFactory<Types> for Network<C> {
    type Network = Link<C>;

    async fn new_client(&mut self, target: u64, member: &Member) -> Link<C> {
        self.link(target, member, Lane::Stream)
    }

    async fn new_heartbeat_client(&mut self, target: u64, member: &Member) -> Link<C> {
        self.link(target, member, Lane::Unary)
    }

    async fn new_snapshot_client(&mut self, target: u64, member: &Member) -> Link<C> {
        self.link(target, member, Lane::Snapshot)
    }
}
