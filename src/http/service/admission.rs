//! Decides whether a request reaches its handler or its method. Requests of all protocols pass
//! [`ClientService::admit`], so a new check belongs there.

use std::fmt::Display;

use bytes::Bytes;
use hyper::body::Body as HttpBody;
use tokio::sync::SemaphorePermit;

use crate::core::peers::check_addressee;
use crate::core::{ApiError, ClientRequest, Repeat, Result, Turn, session_index_of};
use crate::input::read_body;
use crate::service::ClientService;

/// The content of a request.
pub enum Payload<B> {
    /// A body that is still on its way. It is absent once the node has begun to read it.
    Body(Option<B>),
    /// Content with this number of bytes that has arrived within something else: a message of gRPC, or the body of a joined request.
    Message(usize),
}

impl<B: HttpBody> Payload<B> {
    /// Returns the number of bytes that the content has at least.
    fn announced(&self) -> u64 {
        match self {
            Payload::Body(body) => body.as_ref().map_or(0, |body| body.size_hint().lower()),
            Payload::Message(len) => *len as u64,
        }
    }
}

/// The resources of an admitted request while it is served.
pub struct Admitted<'a> {
    /// The turn in which a large request is parsed.
    pub turn: Option<Turn>,
    /// Its place among the writes in progress.
    pub place: Option<SemaphorePermit<'a>>,
}

/// The reason why a request is not admitted.
pub enum NotAdmitted {
    /// The request is refused. The audit log can record this.
    Refused(ApiError),
    /// The body has not arrived, or the node has no room for the write. The audit log has no line.
    Dropped(ApiError),
}

impl From<NotAdmitted> for ApiError {
    fn from(why: NotAdmitted) -> ApiError {
        match why {
            NotAdmitted::Refused(error) | NotAdmitted::Dropped(error) => error,
        }
    }
}

impl ClientService {
    /// Applies the rules of `call`: checks its addressee, its size, the load of the node, its session and its
    /// sender. Only then does it read a body into `call`, and wait for room to serve it.
    pub(super) async fn admit(
        &self,
        call: &mut ClientRequest,
        payload: &mut Payload<impl HttpBody<Data = Bytes, Error: Display>>,
    ) -> Result<Admitted<'_>, NotAdmitted> {
        use NotAdmitted::{Dropped, Refused};
        check_addressee(&call.headers, || self.app.raft.standing().node).map_err(Refused)?;
        let limits = &self.app.limits;
        let bound = limits.body(call.rules().body);
        self.load
            .by_head(call, bound, payload.announced())
            .map_err(Refused)?;
        // The session token of other requests is not checked, because an error about the unknown
        // path or method is more useful to the client.
        if call.route.is_some() {
            let lineage = || self.app.raft.standing().history;
            call.session_index = session_index_of(call, lineage).map_err(Refused)?;
        }
        self.gate.admit(call).await.map_err(Refused)?;
        let len = match payload {
            Payload::Body(body) => {
                if let Some(body) = body.take().filter(|body| !body.is_end_stream()) {
                    let share = call.drawn.get_mut().request.insert(self.share());
                    call.body = read_body(body, bound, limits, share)
                        .await
                        .map_err(Dropped)?;
                }
                call.body.len()
            }
            Payload::Message(len) => {
                // The message is already counted, but a write also needs memory for its command.
                if call.rules().repeat != Repeat::Read {
                    call.drawn.get_mut().request = Some(self.share());
                }
                *len
            }
        };
        // The turn comes first, so that a write joins the queue of writes as soon as it has found
        // room there. The limits of that queue also apply to the wait for the turn, or overload would
        // only grow this wait instead of being refused.
        let waiting = self.load.count_waiting(call, len).map_err(Dropped)?;
        let turn = self.parse_turn(call, len).await.map_err(Refused)?;
        drop(waiting);
        let place = self.load.place(call, len).await.map_err(Dropped)?;
        Ok(Admitted { turn, place })
    }
}
