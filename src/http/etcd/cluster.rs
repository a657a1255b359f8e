//! The calls with which clients of etcd find and judge the nodes, and get a token.

use std::time::{Duration, Instant};

use axum::http::{Request, StatusCode};
use futures_util::future::join_all;
use http_body_util::Full;
use quorate_client::{Content, authority};
use quorate_machine::{ACCESS_KEY, KeyRange};
use quorate_raft::{MemberError, MemberStatus};
use quorate_storage::now_ns;
use quorate_storage::state::When;
use serde_json::{Value, json};

use super::message::{
    INVALID, Message, PRECONDITION, UNIMPLEMENTED, answer, body, catch_up, error, object, refusal,
};
use crate::access::{Access, AccessList, Scope, Tokens};
use crate::app::{Shared, blocking};
use crate::core::headers::FORWARDED_HEADER;
use crate::core::{ClientRequest, Response, Result, deadline};

/// The version of etcd whose behaviour the gateway has. Clients choose their calls by it.
const VERSION: &str = "3.5.21";
/// Time for another node to name its listener.
const ASKING: Duration = Duration::from_millis(500);

pub async fn version(_: &Shared, _: &ClientRequest) -> Result {
    Ok(Response::json(
        &json!({ "etcdserver": VERSION, "etcdcluster": "3.5.0" }),
    ))
}

pub async fn health(app: &Shared, call: &ClientRequest) -> Result {
    Ok(match catch_up(app, call, false).await {
        Ok(_) => Response::json(&json!({ "health": "true", "reason": "" })),
        Err(_) => Response::json(&json!({ "health": "false", "reason": "RAFT NO LEADER" }))
            .status(StatusCode::SERVICE_UNAVAILABLE),
    })
}

/// Tells another node the URL of the gateway of this one. It is null if there is none.
pub async fn url(app: &Shared, _: &ClientRequest) -> Result {
    Ok(Response::json(&app.etcd_url))
}

/// Returns the URL of the gateway of a member. For a member that does not answer, this is the last known one.
async fn url_of(app: &Shared, member: &MemberStatus) -> Option<String> {
    let ask = async {
        let request = Request::get("/v3/url").header(FORWARDED_HEADER, "1");
        let address = authority(&member.member.client_url).ok()?;
        let request = request.body(Full::default()).ok()?;
        let response = app
            .peers
            .begin(&address, request, Instant::now() + ASKING, false);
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

pub async fn members(app: &Shared, _: &ClientRequest) -> Result {
    let members = app.raft.status().members;
    let scheme = if app.tls.is_some() { "https" } else { "http" };
    let urls = join_all(members.iter().map(|member| url_of(app, member))).await;
    let members = members.iter().zip(urls).map(|(member, url)| {
        object([
            ("ID", member.id.into()),
            ("name", format!("node-{}", member.id).into()),
            (
                "peerURLs",
                json!([format!("{scheme}://{}", member.member.peer_addr)]),
            ),
            ("clientURLs", Value::from_iter(url)),
            ("isLearner", (!member.voter).into()),
        ])
    });
    Ok(answer(app, 0, object([("members", members.collect())])))
}

pub async fn status(app: &Shared, call: &ClientRequest) -> Result {
    let revision = catch_up(app, call, true).await?.revision;
    let (standing, view) = (app.raft.standing(), app.raft.view());
    let bytes = blocking(move || view.disk_bytes()).await?;
    let message = object([
        ("version", VERSION.into()),
        ("dbSize", bytes.into()),
        ("dbSizeInUse", bytes.into()),
        ("leader", standing.leader.map(|(id, _)| id).into()),
        ("raftIndex", standing.committed_index.into()),
        ("raftTerm", standing.term.into()),
        ("raftAppliedIndex", app.raft.view().index().into()),
    ]);
    Ok(answer(app, revision, message))
}

/// Does nothing, because a node returns space by itself.
pub async fn defragment(_: &Shared, _: &ClientRequest) -> Result {
    Ok(Response::json(&object([])))
}

/// Returns a checksum of all keys at a revision, with which clients compare the nodes.
pub async fn hash(app: &Shared, call: &ClientRequest) -> Result {
    call.check_access(Scope::Keys, Access::Read, "")?;
    let asked = u64::try_from(Message(&body(call)?).number("revision")?).unwrap_or(0);
    let counter = catch_up(app, call, true).await?;
    app.take_turn(call).await?;
    let (view, at) = (
        app.raft.view(),
        if asked == 0 { counter.revision } else { asked },
    );
    let hash = blocking(move || {
        // With 0, the answer for a store without keys would lack the field.
        let mut hash = 1;
        let scanned = view.kv_scan(&KeyRange::prefix(""), When::Revision(at), &mut |row| {
            let bytes = postcard::to_allocvec(&row).expect("a key is plain data");
            hash = crc32c::crc32c_append(hash, &bytes);
            true
        })?;
        Ok(scanned.map(|_| hash))
    });
    let compacted = Some(counter.compacted).filter(|compacted| *compacted > 0);
    let message = object([
        ("hash", hash.await?.map_err(refusal)?.into()),
        (
            "compact_revision",
            compacted.map_or((-1).into(), Value::from),
        ),
    ]);
    Ok(answer(app, counter.revision, message))
}

pub async fn move_leader(app: &Shared, call: &ClientRequest) -> Result {
    let to = Message(&body(call)?).number("targetID")?.cast_unsigned();
    match app.raft.transfer(Some(to), deadline(call)).await {
        Err(MemberError::NoSuchMember(_) | MemberError::NoVoter(_)) => {
            Err(error(PRECONDITION, "bad leader transferee"))
        }
        moved => Ok(moved.map(|_| Response::json(&object([])))?),
    }
}

pub async fn alarms(app: &Shared, call: &ClientRequest) -> Result {
    let action = Message(&body(call)?).choice("action", &["GET", "ACTIVATE", "DEACTIVATE"])?;
    let revision = catch_up(app, call, true).await?.revision;
    let status = app.raft.status();
    if action == 1 || (action == 2 && status.writes_refused.is_some()) {
        return Err(error(
            UNIMPLEMENTED,
            "alarms of Quorate begin and end by themselves",
        ));
    }
    let full = object([
        ("memberID", status.node.into()),
        ("alarm", "NOSPACE".into()),
    ]);
    let alarms = Value::from_iter(status.writes_refused.map(|_| full));
    Ok(answer(app, revision, object([("alarms", alarms)])))
}

/// Checks the name and the secret of a token. The client then sends this secret with each request.
pub async fn authenticate(app: &Shared, call: &ClientRequest) -> Result {
    let body = body(call)?;
    let (name, secret) = (
        Message(&body).text("name")?,
        Message(&body).text("password")?,
    );
    if !app.access.requires_tokens {
        return Err(error(PRECONDITION, "authentication is not enabled"));
    }
    let revision = catch_up(app, call, false).await?.revision;
    let row = app.raft.view().kv(ACCESS_KEY)?.value;
    let list = row
        .and_then(|row| AccessList::read(&row.value))
        .unwrap_or_default();
    match Tokens::new(&list).by_secret(secret, now_ns()) {
        Some(caller) if caller.name() == Some(name) => {
            Ok(answer(app, revision, object([("token", secret.into())])))
        }
        _ => Err(error(
            INVALID,
            "authentication failed, invalid user ID or password",
        )),
    }
}
