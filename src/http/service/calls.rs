//! The limits and the state that all calls over HTTP/2 share.

use std::collections::HashMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use axum::http::Method;
use tokio::sync::{Semaphore, watch};

use crate::app::Shared;
use crate::core::{Budget, Limits};
use crate::listener::Phase;
use crate::routes::Routes;
use crate::streams::{Lobby, Quota};

/// Maximum number of renewals of leases that all calls have in progress. On a follower, each needs a connection to the leader.
const RENEWALS_MAX: usize = 512;
/// Interval of the checks whether this node has a leader.
const LEADER_CHECK: Duration = Duration::from_millis(250);

/// The state that all calls share.
pub struct Calls {
    pub open: Arc<Quota>,
    pub lobby: Lobby,
    /// The memory for small things that a client can make the node keep, such as unread messages. In the budget for requests, they would
    /// take the room of small writes.
    pub buffer: Arc<Budget>,
    pub renewals: Semaphore,
    /// The place of each endpoint for POST among all routes, by its path. A call is counted with the
    /// requests to the endpoint of its method.
    pub places: HashMap<&'static str, usize>,
    is_leader_lost: OnceLock<watch::Receiver<bool>>,
}

impl Calls {
    pub fn new(limits: &Limits, routes: &Routes) -> Calls {
        let routes = routes.listed().iter().enumerate();
        let posts = routes.filter(|(_, route)| route.method == Method::POST);
        Calls {
            places: posts.map(|(place, route)| (route.path, place)).collect(),
            open: Quota::new("calls", limits, None),
            lobby: Lobby::default(),
            buffer: Budget::new(limits.bodies_bytes_max / 4),
            renewals: Semaphore::new(RENEWALS_MAX),
            is_leader_lost: OnceLock::new(),
        }
    }

    /// Returns when this node has been without a leader for longer than an election takes.
    pub(super) async fn leader_lost(&self, app: &Shared) {
        let begin = || {
            let (sender, receiver) = watch::channel(false);
            tokio::spawn(follow_leader(app.clone(), sender));
            receiver
        };
        let mut is_lost = self.is_leader_lost.get_or_init(begin).clone();
        if is_lost.wait_for(|is_lost| *is_lost).await.is_err() {
            // This node stops, which says nothing about the leader.
            std::future::pending::<()>().await;
        }
    }
}

/// Keeps `is_lost` current until this node stops. One check is not enough: a node that has just started, stepped down or been suspended
/// has no recent contact, although the cluster has a leader.
async fn follow_leader(app: Shared, is_lost: watch::Sender<bool>) {
    let (mut phase, mut missing) = (app.phase.clone(), Duration::ZERO);
    loop {
        let status = app.raft.status();
        let silence = status
            .quorum_ack_age
            .or(status.leading)
            .or(status.last_contact);
        if silence.is_some_and(|silence| silence <= app.silence_max) {
            missing = Duration::ZERO;
        } else {
            missing += LEADER_CHECK;
        }
        let now = missing > app.silence_max;
        is_lost.send_if_modified(|before| std::mem::replace(before, now) != now);
        let stops = phase.wait_for(|phase| *phase > Phase::Serving);
        if tokio::time::timeout(LEADER_CHECK, stops).await.is_ok() {
            return;
        }
    }
}
