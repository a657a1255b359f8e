//! The calls with which clients of etcd find and judge the nodes, and get a token.

use std::time::{Duration, Instant};

use axum::http::Request;
use futures_util::future::join_all;
use http_body_util::Full;
use quorate_client::Content;
use quorate_etcd::alarm_request::AlarmAction;
use quorate_etcd::health_check_response::ServingStatus;
use quorate_etcd::{
    AlarmMember, AlarmRequest, AlarmResponse, AlarmType, AuthenticateRequest, AuthenticateResponse,
    DefragmentRequest, DefragmentResponse, HashKvRequest, HashKvResponse, HealthCheckRequest,
    HealthCheckResponse, Member, MemberListRequest, MemberListResponse, MoveLeaderRequest,
    MoveLeaderResponse, StatusRequest, StatusResponse,
};
use quorate_machine::{ACCESS_KEY, KeyRange};
use quorate_raft::{MemberError, MemberStatus, ReadLevel};
use quorate_storage::now_ns;
use quorate_storage::state::When;
use tonic::Code;

use super::error::{error, invalid, refusal, verbatim};
use super::method::{
    Applied, CHANGE, EtcdMethod, KNOWN, PUBLIC, READ, ReadMethod, WriteMethod, catch_up, header,
    known, unsigned,
};
use crate::access::{Access, AccessList, Scope, Tokens};
use crate::app::Shared;
use crate::core::{ClientRequest, Cost, Result, deadline};

/// The version of etcd whose behaviour a node has. Clients choose their calls by it, and kubeadm refuses a lower one.
pub const VERSION: &str = "3.5.24";
/// Time for another node to name its listener.
const ASKING: Duration = Duration::from_millis(500);

/// Returns the URL of the gateway of a member. For a member that does not answer, this is the last known one.
async fn url_of(app: &Shared, member: &MemberStatus) -> Option<String> {
    let ask = async {
        let request = Request::get("/v3/url").body(Full::default()).ok()?;
        let to = app.addressee(member.id, &member.member);
        let response = app.peers.send(&to, request, Instant::now() + ASKING, false);
        match response.await.ok()?.into_body() {
            Content::Whole(bytes) => serde_json::from_slice::<Option<String>>(&bytes).ok(),
            Content::Stream(_) => None,
        }
    };
    let told = match member.id == app.raft.standing().node {
        true => Some(app.etcd_url.clone()),
        false => ask.await,
    };
    let mut known = app.etcd_urls.lock();
    known.extend(told.map(|url| (member.id, url)));
    known.get(&member.id).cloned().flatten()
}

impl ReadMethod for MemberListRequest {
    type Response = MemberListResponse;
    const METHOD: EtcdMethod = EtcdMethod::new("/v3/cluster/member/list", KNOWN);

    async fn serve(&self, app: &Shared, call: &ClientRequest) -> Result<Self::Response> {
        if self.linearizable {
            catch_up(app, call, ReadLevel::Leader).await?;
        }
        let members = app.raft.status().members;
        let scheme = if app.tls.is_some() { "https" } else { "http" };
        let urls = join_all(members.iter().map(|member| url_of(app, member))).await;
        let members = members.iter().zip(urls).map(|(member, url)| Member {
            id: member.id,
            name: format!("node-{}", member.id),
            peer_ur_ls: vec![format!("{scheme}://{}", member.member.peer_addr)],
            client_ur_ls: Vec::from_iter(url),
            is_learner: !member.voter,
        });
        Ok(MemberListResponse {
            header: header(app, 0),
            members: members.collect(),
        })
    }
}

/// Like etcd, a node knows only the empty name, which stands for the whole server.
impl ReadMethod for HealthCheckRequest {
    type Response = HealthCheckResponse;
    const METHOD: EtcdMethod = EtcdMethod::new("/v3/health", PUBLIC);

    async fn serve(&self, app: &Shared, call: &ClientRequest) -> Result<Self::Response> {
        if !self.service.is_empty() {
            return Err(verbatim(Code::NotFound, "unknown service".to_owned()));
        }
        let status = match catch_up(app, call, ReadLevel::Leader).await {
            Ok(_) if app.obstacle().is_none() => ServingStatus::Serving,
            _ => ServingStatus::NotServing,
        };
        Ok(HealthCheckResponse {
            status: status.into(),
        })
    }
}

impl ReadMethod for StatusRequest {
    type Response = StatusResponse;
    const METHOD: EtcdMethod = EtcdMethod::new("/v3/maintenance/status", KNOWN);

    async fn serve(&self, app: &Shared, call: &ClientRequest) -> Result<Self::Response> {
        let revision = catch_up(app, call, ReadLevel::Follower).await?.revision;
        let (standing, reader) = (app.raft.standing(), app.state.reader());
        let bytes = reader
            .read(Cost::Short, |view| Ok(view.disk_bytes()?.cast_signed()))
            .await?;
        let status = app.raft.status();
        let mut errors = Vec::new();
        if status.leader_missing(app.silence_max).is_some() {
            errors.push("etcdserver: no leader".to_owned());
        }
        if status.writes_refused.is_some() {
            // etcd's text also ends with a space.
            errors.push(format!("memberID:{} alarm:NOSPACE ", status.node));
        }
        Ok(StatusResponse {
            header: header(app, revision),
            version: VERSION.to_owned(),
            db_size: bytes,
            db_size_in_use: bytes,
            leader: standing.leader.map_or(0, |(id, _)| id),
            raft_index: standing.committed_index.unwrap_or(0),
            raft_term: standing.term,
            raft_applied_index: app.state.index(),
            errors,
            is_learner: status
                .members
                .iter()
                .any(|member| member.id == standing.node && !member.voter),
        })
    }
}

/// Does nothing, because a node returns space by itself.
impl ReadMethod for DefragmentRequest {
    type Response = DefragmentResponse;
    const METHOD: EtcdMethod = EtcdMethod::new("/v3/maintenance/defragment", KNOWN);

    async fn serve(&self, _: &Shared, _: &ClientRequest) -> Result<Self::Response> {
        Ok(DefragmentResponse {})
    }
}

/// Returns a checksum of all keys at a revision, with which clients compare the nodes.
impl ReadMethod for HashKvRequest {
    type Response = HashKvResponse;
    const METHOD: EtcdMethod = EtcdMethod::new("/v3/maintenance/hash", READ);

    async fn serve(&self, app: &Shared, call: &ClientRequest) -> Result<Self::Response> {
        call.check_access(Scope::Keys, Access::Read, "")?;
        let counter = catch_up(app, call, ReadLevel::Follower).await?;
        let reader = app.state.reader_for(call, deadline(call));
        let at = match unsigned(self.revision) {
            0 => counter.revision,
            asked => asked,
        };
        let hash = reader.read(Cost::Long, move |view| {
            // With 0, the response for a store without keys would lack the field.
            let mut hash = 1;
            let scanned =
                view.scan_keys(&KeyRange::prefix(""), When::Revision(at), &mut |row| {
                    let bytes = postcard::to_allocvec(&row).expect("a key is plain data");
                    hash = crc32c::crc32c_append(hash, &bytes);
                    true
                })?;
            Ok(scanned.map(|_| hash))
        });
        Ok(HashKvResponse {
            hash: hash.await?.map_err(refusal)?,
            header: header(app, counter.revision),
            compact_revision: match counter.compacted {
                0 => -1,
                compacted => compacted.cast_signed(),
            },
        })
    }
}

impl WriteMethod for MoveLeaderRequest {
    type Response = MoveLeaderResponse;
    const METHOD: EtcdMethod = EtcdMethod::new("/v3/maintenance/transfer-leadership", CHANGE);

    async fn serve(&self, app: &Shared, call: &ClientRequest) -> Result<Applied<Self::Response>> {
        match app
            .raft
            .transfer(Some(self.target_id), deadline(call))
            .await
        {
            Ok(_) => Ok(Applied {
                index: None,
                response: MoveLeaderResponse {},
            }),
            Err(MemberError::NoSuchMember(_) | MemberError::NoVoter(_)) => {
                Err(error(Code::FailedPrecondition, "bad leader transferee"))
            }
            Err(other) => Err(other.into()),
        }
    }
}

impl ReadMethod for AlarmRequest {
    type Response = AlarmResponse;
    const METHOD: EtcdMethod = EtcdMethod::new("/v3/maintenance/alarm", KNOWN);

    async fn serve(&self, app: &Shared, call: &ClientRequest) -> Result<Self::Response> {
        let action = known(self.action, "action")?;
        let revision = catch_up(app, call, ReadLevel::Follower).await?.revision;
        let status = app.raft.status();
        let is_full = status.writes_refused.is_some();
        if let (AlarmAction::Activate, _) | (AlarmAction::Deactivate, true) = (action, is_full) {
            let why = "alarms of Quorate begin and end by themselves";
            return Err(error(Code::Unimplemented, why));
        }
        let alarm = AlarmMember {
            member_id: status.node,
            alarm: AlarmType::Nospace.into(),
        };
        Ok(AlarmResponse {
            header: header(app, revision),
            alarms: Vec::from_iter(is_full.then_some(alarm)),
        })
    }
}

/// Checks the name and the secret of a token. The client then sends this secret with each request.
impl ReadMethod for AuthenticateRequest {
    type Response = AuthenticateResponse;
    const METHOD: EtcdMethod = EtcdMethod::new("/v3/auth/authenticate", PUBLIC);

    async fn serve(&self, app: &Shared, call: &ClientRequest) -> Result<Self::Response> {
        let revision = catch_up(app, call, ReadLevel::Leader).await?.revision;
        let row = app
            .state
            .point(|view| view.key(ACCESS_KEY.as_bytes()))?
            .value;
        let list = row
            .and_then(|row| AccessList::read(&row.value))
            .unwrap_or_default();
        // With this error, a client goes on without its password.
        if list.tokens.is_empty() && !app.access.requires_tokens() {
            return Err(error(
                Code::FailedPrecondition,
                "authentication is not enabled",
            ));
        }
        match Tokens::new(&list).by_secret(&self.password, now_ns()) {
            Some(caller) if caller.name() == Some(&self.name) => Ok(AuthenticateResponse {
                header: header(app, revision),
                token: self.password.clone(),
            }),
            _ => Err(invalid(
                "authentication failed, invalid user ID or password",
            )),
        }
    }
}
