//! Identifies the sender of each request and checks that it may use the endpoint.
//!
//! A credential that is sent is always checked. [`AccessRules`] decides which requests may come without one.
//!
//! A node looks up tokens in its own state. The result must not be older than the state that the request shows or changes:
//!
//! - Before a write, the node checks the token again if the access list has changed while the body arrived. A new leader first
//!   waits until it has applied all entries of earlier leaders.
//! - After a read, the node checks the token again if the access list has changed in the meantime. A read that had to wait for
//!   newer data therefore also respects a newer access list.
//! - Before a node refuses an unknown token, it waits until its state is current, because the token may be new.
//!
//! A request that is served without a credential must name this node in its `Host` header (see [`super::site`]).

use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::time::Instant;

use parking_lot::RwLock;
use quorate_machine::{ACCESS_KEY, ModIndex};
use quorate_net::tls::names::{ADMIN, Owner};
use quorate_raft::{ReadLevel, ReadTerms};
use quorate_storage::now_ns;
use quorate_storage::state::View;

use crate::access::{AccessList, AccessRules, CHANGE_CLUSTER, Caller, Need, Tokens, is_token};
use crate::app::Served;
use crate::core::{ApiError, ClientRequest, Code, Credential, Result, StateAccess, deadline};
use crate::listener::limit::{Failures, delay};
use crate::service::site::{expect_known, is_in_url};

/// Checks the senders of requests. It keeps a copy of the access list.
pub struct Gate {
    raft: quorate_raft::Consensus,
    state: Arc<StateAccess>,
    rules: AccessRules,
    /// The client URLs in the settings of the node.
    urls: Vec<String>,
    failures: Failures,
    copy: RwLock<(Option<ModIndex>, Arc<Tokens>)>,
}

impl Gate {
    /// Creates the checks for a node.
    pub fn new(app: &Served) -> Gate {
        Gate {
            raft: app.raft.clone(),
            state: app.state.clone(),
            rules: app.access,
            urls: app.urls.clone(),
            failures: Failures::default(),
            copy: RwLock::default(),
        }
    }

    /// Identifies the sender of `call`, and checks that it may use the endpoint.
    ///
    /// # Errors
    /// If the request has no valid credential, if its sender lacks a permission, or if this node cannot know whether the
    /// credential is valid.
    pub async fn admit(&self, call: &mut ClientRequest) -> Result<()> {
        if !is_checked(call) {
            return Ok(());
        }
        let mut found = self.identify(call)?;
        if found.1.is_none() && may_be_new(call) {
            Box::pin(self.catch_up(call)).await?;
            found = self.identify(call)?;
        }
        let (version, Some(caller)) = found else {
            return Err(Box::pin(self.refuse(call)).await);
        };
        // The audit log also names a sender whose request is refused.
        call.caller = caller;
        call.access_version = version;
        if call.caller.name().is_none() {
            self.check_host(call)?;
        }
        let checked = call.caller.check(call.rules().need);
        checked.map_err(|detail| self.explain(call, ApiError::new(Code::Forbidden, detail)))
    }

    /// Checks that a request without a credential names this node in its `Host` header.
    fn check_host(&self, call: &ClientRequest) -> Result<()> {
        if !self.rules.checks_host {
            return Ok(());
        }
        expect_known(&call.headers, |host| {
            let members = self.raft.status().members;
            let members = members.iter().map(|member| &member.member.client_url);
            let mut urls = self.urls.iter().chain(members);
            urls.any(|url| is_in_url(host, url))
        })
    }

    /// Adds the way out to `refusal`, if another token is none.
    fn explain(&self, call: &ClientRequest, refusal: ApiError) -> ApiError {
        let need = call.rules().need;
        match self.tokens() {
            Ok((_, tokens)) if tokens.is_empty() && self.rules.admits_anyone(need, &tokens) => {
                refusal.hint("The cluster has no tokens, so send the request without one")
            }
            Ok((_, tokens)) if need == Need::Tokens && !tokens.has_admin(now_ns()) => {
                refusal.hint(
                    "No valid token has the scope admin, so only the user admin can change tokens, over an encrypted connection \
                     with the certificate from `quorate certs --user admin`",
                )
            }
            _ => refusal,
        }
    }

    /// Checks the sender of a write again. This must happen after the body has arrived, and before the handler is called.
    ///
    /// A new leader may not know the latest access list until it has applied an entry of its own term. Neither may a leader that was
    /// suspended. It can commit nothing, but it could refuse a change of the cluster for another reason.
    ///
    /// # Errors
    /// If the sender has lost permissions, or this node cannot know it.
    pub async fn confirm_write(&self, call: &ClientRequest) -> Result<()> {
        let changes_cluster = call.rules().need == CHANGE_CLUSTER && call.caller.name().is_some();
        if is_checked(call) && (changes_cluster || self.raft.is_new_leader()) {
            // If another leader has replaced this node, the request is forwarded to that leader, which checks it.
            Box::pin(self.raft.read(ReadLevel::Leader, deadline(call))).await?;
        }
        self.confirm(call)
    }

    /// Checks the sender of a request again, if the access list has changed since [`Gate::admit`].
    ///
    /// # Errors
    /// If the sender has lost permissions.
    pub fn confirm(&self, call: &ClientRequest) -> Result<()> {
        if !is_checked(call) || self.state.point(View::access)? == call.access_version {
            return Ok(());
        }
        match self.identify(call)?.1 {
            Some(caller) if caller == call.caller => Ok(()),
            Some(_) => {
                let detail = "the permissions of the sender have changed during the request";
                Err(ApiError::new(Code::NotReady, detail))
            }
            None => Err(unauthenticated(call)),
        }
    }

    /// Returns whether the sender of `call` still has the same permissions. Unlike [`Gate::confirm`], this notices that a token has expired.
    pub fn is_unchanged(&self, call: &ClientRequest) -> bool {
        let is_same = |(_, caller): (_, Option<Caller>)| caller.as_ref() == Some(&call.caller);
        !is_checked(call) || self.identify(call).is_ok_and(is_same)
    }

    /// Returns the sender of `call` according to the state of this node, and the version of the access list.
    fn identify(&self, call: &ClientRequest) -> Result<(Option<ModIndex>, Option<Caller>)> {
        let (version, tokens) = self.tokens()?;
        let now = now_ns();
        let caller = match call.credential() {
            Credential::Token(token) => tokens.by_secret(token, now),
            Credential::User(ADMIN) => Some(Caller::trusted(ADMIN)),
            Credential::User(name) => tokens.by_name(name, now),
            Credential::Node(id) => Some(Caller::trusted(&format!("node {id}"))),
            // A header that has no token can be the login of a proxy.
            Credential::Missing | Credential::Invalid => {
                let is_open = self.rules.admits_anyone(call.rules().need, &tokens);
                is_open.then(Caller::unchecked)
            }
        };
        Ok((version, caller))
    }

    /// Returns the access list and its version.
    fn tokens(&self) -> Result<(Option<ModIndex>, Arc<Tokens>)> {
        let version = self.state.point(View::access)?;
        {
            let copy = self.copy.read();
            if copy.0 == version {
                return Ok(copy.clone());
            }
        }
        let row = self
            .state
            .point(|view| view.key(ACCESS_KEY.as_bytes()))?
            .value;
        let version = row.as_ref().map(|row| row.modified);
        let tokens = match row.map(|row| AccessList::read(&row.value)) {
            None => Tokens::default(),
            Some(None) => Tokens::unreadable(),
            Some(Some(list)) => Tokens::new(&list),
        };
        let new = (version, Arc::new(tokens));
        *self.copy.write() = new.clone();
        Ok(new)
    }

    /// Waits until the state of this node includes every acknowledged write.
    async fn catch_up(&self, call: &ClientRequest) -> Result<()> {
        let deadline = deadline(call);
        let terms = ReadTerms {
            level: ReadLevel::Leader,
            local: true,
            age_max: None,
            index_min: 0,
            patience: deadline,
            deadline,
        };
        let caught_up = self.raft.read_with(&terms).await;
        // Another node may know the token, so the client must be able to try again.
        caught_up.map(drop).map_err(|error| {
            let detail = format!("this node does not know the token, and its data is old: {error}");
            ApiError::new(Code::NotReady, detail)
        })
    }

    /// Returns the error for a request without a valid credential. Repeated invalid credentials make the sender wait.
    async fn refuse(&self, call: &ClientRequest) -> ApiError {
        // The node that received the request from the client has already made the client wait.
        let is_from_node = match call.certificate {
            Some(Owner::Node(_)) => true,
            Some(Owner::User(_)) => false,
            None => call.remote.is_none() && call.is_forwarded(),
        };
        if call.credential() != Credential::Missing && !is_from_node {
            // Without encryption, only this machine sends tokens.
            let local = IpAddr::V4(Ipv4Addr::LOCALHOST);
            let address = call.remote.map_or(local, |remote| remote.ip());
            let failed = self.failures.add(address, Instant::now());
            tokio::time::sleep(delay(failed)).await;
        }
        self.explain(call, unauthenticated(call))
    }
}

/// Returns whether the endpoint of `call` needs a permission.
fn is_checked(call: &ClientRequest) -> bool {
    call.rules().need != Need::Nothing
}

/// Returns whether the credential of `call` can belong to a token that this node does not know yet.
fn may_be_new(call: &ClientRequest) -> bool {
    match call.credential() {
        // A node that waits to be formed has no leader to ask.
        _ if call.rules().need == Need::Init => false,
        Credential::Token(token) => is_token(token),
        Credential::User(_) => true,
        Credential::Missing | Credential::Invalid | Credential::Node(_) => false,
    }
}

fn unauthenticated(call: &ClientRequest) -> ApiError {
    let detail = match call.credential() {
        Credential::Missing | Credential::Node(_) => {
            "the request has no token: send the header Authorization: Bearer TOKEN"
        }
        Credential::Invalid => "the header Authorization must be: Bearer TOKEN",
        Credential::Token(_) => "the token is unknown, was revoked or has expired",
        Credential::User(_) => "there is no valid token with the name in the certificate",
    };
    ApiError::new(Code::Unauthenticated, detail)
}
