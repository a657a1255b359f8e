//! Serves [joined requests](crate::joined). Each takes the steps that it would take alone, from its admission to its log line. They
//! all run in one task, so their commands usually share a log entry.

use axum::body::Body;
use axum::http::{HeaderMap, Method};
use futures_util::future::join_all;
use serde_json::value::RawValue;
use tokio::sync::SemaphorePermit;

use crate::core::{ClientRequest, REQUEST_ID, Response, Result, Turn};
use crate::joined::{OWN_HEADERS, combine, read, split};
use crate::service::ClientService;
use crate::service::admission::{Admitted, Payload};
use crate::service::request_log::request_id;

impl ClientService {
    /// Serves all requests in the body of `whole`. After an error, none of them has been served.
    pub(super) async fn serve_joined(&self, whole: &ClientRequest) -> Result {
        let route = whole.route.expect("its route has led here");
        self.router.check_media(whole, route)?;
        let timeout = whole.body_deadline()? - whole.received;
        // A follower forwards them together, and so spares itself and the leader most of the work.
        self.app.raft.check_may_write()?;
        let texts = split(&whole.body)?;
        let mut shared = whole.headers.clone();
        for name in OWN_HEADERS {
            shared.remove(name);
        }
        let serving = texts.into_iter().enumerate().map(|(place, text)| {
            let (mut call, read) = self.unpack(whole, shared.clone(), place, text);
            (call.timeout_default, call.timeout_max) = (timeout, timeout);
            self.serve_one(call, read)
        });
        // A large body is parsed in a turn, but each long read must wait for its own.
        let serving = Turn::withhold(join_all(serving));
        // Each keeps its place among the writes, because that limits the responses which wait here for the slowest one.
        let (responses, _places): (_, Vec<_>) = serving.await.into_iter().unzip();
        Ok(combine(responses))
    }

    /// Returns the request `text` with the sender of `whole`, and whether it could be read.
    fn unpack(
        &self,
        whole: &ClientRequest,
        mut headers: HeaderMap,
        place: usize,
        text: &RawValue,
    ) -> (Box<ClientRequest>, Result<()>) {
        let read = read(&whole.body, place, text, &mut headers);
        let (uri, body) = read
            .clone()
            .unwrap_or_else(|_| (whole.uri.clone(), Default::default()));
        let id = if headers.contains_key(REQUEST_ID) {
            request_id(&headers)
        } else {
            [&whole.request_id, ".", itoa::Buffer::new().format(place)].concat()
        };
        let call = ClientRequest {
            body,
            received: whole.received,
            remote: whole.remote,
            certificate: whole.certificate.clone(),
            route: self.router.find(&Method::POST, uri.path()),
            ..ClientRequest::new(Method::POST, uri, headers, id, &self.app.limits)
        };
        (Box::new(call), read.map(drop))
    }

    async fn serve_one(
        &self,
        mut call: Box<ClientRequest>,
        read: Result<()>,
    ) -> (Response, Option<SemaphorePermit<'_>>) {
        let (line, mut kept) = (self.line(&call), None);
        let serving = async {
            read?;
            let mut payload = Payload::<Body>::Message(call.body.len());
            let Admitted { turn, place } = self.admit(&mut call, &mut payload).await?;
            self.load.check_joined()?;
            kept = place;
            self.serve_in_budget(&call, turn, || self.route(&call))
                .await
        };
        let response = serving.await;
        let response = response.unwrap_or_else(|error| {
            self.refuse(
                &call,
                error,
                &self.app.raft.standing(),
                self.app.state.index(),
            )
        });
        let (status, place) = (response.response.status(), call.route.map(|it| it.place));
        self.app.meter.count(place, status, call.received.elapsed());
        if let Some(line) = line {
            line.end(status);
        }
        (response, kept)
    }
}
