//! Leases of etcd.

use quorate_etcd::{
    LeaseGrantRequest, LeaseGrantResponse, LeaseKeepAliveRequest, LeaseKeepAliveResponse,
    LeaseLeasesRequest, LeaseLeasesResponse, LeaseRevokeRequest, LeaseRevokeResponse, LeaseStatus,
    LeaseTimeToLiveRequest, LeaseTimeToLiveResponse,
};
use quorate_machine::{Done, KeyCommand, LEASES_MAX, TTL_MAX};
use quorate_raft::ReadLevel;
use tonic::Code;

use super::error::{error, refusal, too_large};
use super::method::{
    Applied, EtcdMethod, KEEP, READ, ReadMethod, WRITE, WriteMethod, catch_up, execute, header,
    permit, unsigned,
};
use crate::access::{Access, Scope};
use crate::app::Shared;
use crate::core::{ClientRequest, Cost, Result};
use crate::kv::leases::{Keys, find_lease};

/// Shortest time to live that etcd grants with its default settings, in seconds.
const TTL_MIN: u64 = 2;

/// Returns the id and the time to live of the lease in `results`. A lease that has ended has only
/// the id that the client has asked for.
fn granted(asked: i64, results: &[Done]) -> (i64, i64) {
    match results {
        [Done::Lease { id, ttl }] => (id.cast_signed(), ttl.cast_signed()),
        _ => (asked, 0),
    }
}

impl WriteMethod for LeaseGrantRequest {
    type Response = LeaseGrantResponse;
    const METHOD: EtcdMethod = EtcdMethod::new("/v3/lease/grant", WRITE);

    async fn serve(&self, app: &Shared, call: &ClientRequest) -> Result<Applied<Self::Response>> {
        let (id, ttl) = (self.id.cast_unsigned(), unsigned(self.ttl).max(TTL_MIN));
        if ttl > TTL_MAX {
            return Err(error(Code::OutOfRange, "too large lease TTL"));
        }
        let (index, done) = execute(app, call, KeyCommand::Grant { id, ttl }).await?;
        let (revision, results) = done.map_err(refusal)?;
        let (id, ttl) = granted(self.id, &results);
        let header = header(app, revision);
        Ok(Applied::at(index, LeaseGrantResponse { header, id, ttl }))
    }
}

impl WriteMethod for LeaseKeepAliveRequest {
    type Response = LeaseKeepAliveResponse;
    const METHOD: EtcdMethod = EtcdMethod::new("/v3/lease/keepalive", KEEP);
    const IS_STREAMED: bool = true;

    async fn serve(&self, app: &Shared, call: &ClientRequest) -> Result<Applied<Self::Response>> {
        let (index, done) = execute(app, call, KeyCommand::Renew(self.id.cast_unsigned())).await?;
        let (revision, results) = match done {
            Ok(done) => done,
            Err(_) => (
                catch_up(app, call, ReadLevel::Follower).await?.revision,
                Vec::new(),
            ),
        };
        let (id, ttl) = granted(self.id, &results);
        let header = header(app, revision);
        Ok(Applied::at(
            index,
            LeaseKeepAliveResponse { header, id, ttl },
        ))
    }
}

impl WriteMethod for LeaseRevokeRequest {
    type Response = LeaseRevokeResponse;
    const METHOD: EtcdMethod = EtcdMethod::new("/v3/lease/revoke", KEEP);

    async fn serve(&self, app: &Shared, call: &ClientRequest) -> Result<Applied<Self::Response>> {
        let (index, done) = execute(app, call, KeyCommand::Revoke(self.id.cast_unsigned())).await?;
        let header = header(app, done.map_err(refusal)?.0);
        Ok(Applied::at(index, LeaseRevokeResponse { header }))
    }
}

impl ReadMethod for LeaseTimeToLiveRequest {
    type Response = LeaseTimeToLiveResponse;
    const METHOD: EtcdMethod = EtcdMethod::new("/v3/lease/timetolive", READ);

    async fn serve(&self, app: &Shared, call: &ClientRequest) -> Result<Self::Response> {
        let permit = permit(app, call, ReadLevel::Leader).await?;
        let keys = if self.keys {
            Keys::Listed
        } else {
            Keys::Omitted
        };
        let (found, _) = find_lease(call, permit, self.id.cast_unsigned(), keys).await?;
        let ended = LeaseTimeToLiveResponse {
            header: header(app, found.revision),
            id: self.id,
            ttl: -1,
            ..Default::default()
        };
        Ok(match found.value {
            Some(lease) => LeaseTimeToLiveResponse {
                ttl: lease.left.cast_signed(),
                granted_ttl: lease.ttl.cast_signed(),
                keys: lease.keys.into_iter().map(Into::into).collect(),
                ..ended
            },
            None => ended,
        })
    }
}

impl ReadMethod for LeaseLeasesRequest {
    type Response = LeaseLeasesResponse;
    const METHOD: EtcdMethod = EtcdMethod::new("/v3/lease/leases", READ);

    async fn serve(&self, app: &Shared, call: &ClientRequest) -> Result<Self::Response> {
        call.check_access(Scope::Keys, Access::Read, "")?;
        let permit = permit(app, call, ReadLevel::Leader).await?;
        let (found, _) = permit
            .single(Cost::Long, |view| view.first_leases(LEASES_MAX + 1))
            .await?;
        let leases = Vec::from_iter(found.value.iter().map(|id| LeaseStatus {
            id: id.cast_signed(),
        }));
        if leases.len() as u64 > LEASES_MAX {
            return Err(too_large(&format!("a list can have {LEASES_MAX} leases")));
        }
        let header = header(app, found.revision);
        Ok(LeaseLeasesResponse { header, leases })
    }
}
