//! Serves a request within the [`Budget`] of the node: runs its heavy parts in turns, and counts its response until it has been sent.

use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::body::Body;
use bytes::Bytes;
use futures_util::stream::BoxStream;
use futures_util::{FutureExt, StreamExt, TryStreamExt, stream};
use http_body_util::BodyExt;
use hyper::body::Body as _;
use tokio::time::timeout_at;

use crate::core::budget::{LARGE_BODY_LEN_MIN, SMALL_BYTES_MAX};
use crate::core::error::no_turn;
use crate::core::{
    ApiError, Budget, ClientRequest, Code, Purpose, Repeat, Response, Result, Turn, deadline,
    halfway_to,
};
use crate::listener::Endless;
use crate::service::ClientService;

/// Memory that a large body needs until it is answered, as a multiple of its length: itself, its parsed form, and its command.
const BODY_FACTOR: usize = 3;
/// Time that a read needs before its deadline to start again. With less, it would report a lost leader instead of the lack of memory.
const RESTART_TIME: Duration = Duration::from_millis(500);

impl ClientService {
    /// Waits for a turn to parse the body of `call`, if its `len` is large.
    pub(super) async fn parse_turn(
        &self,
        call: &ClientRequest,
        len: usize,
    ) -> Result<Option<Turn>> {
        if len < LARGE_BODY_LEN_MIN {
            return Ok(None);
        }
        let budget = &self.app.budget;
        // A write that begins just before its deadline would end with an unknown outcome.
        let until = halfway_to(deadline(call));
        let turn = Box::pin(timeout_at(until.into(), budget.parse_turn())).await;
        let turn = turn.map_err(|_| no_turn())?;
        // The waiting bodies may fill the memory for requests, and only their end frees it.
        if let Some(share) = &mut call.drawn.lock().request
            && !share.cover(len * BODY_FACTOR, Purpose::Finished)
        {
            return Err(budget.exhausted().into());
        }
        Ok(Some(turn))
    }

    /// Serves `call` with `here`. A read whose response does not fit waits for memory and starts again. `parse_turn` lasts until the handler first waits.
    pub(super) async fn serve_in_budget<F: Future<Output = Result>>(
        &self,
        call: &ClientRequest,
        mut parse_turn: Option<Turn>,
        here: impl Fn() -> F,
    ) -> Result {
        loop {
            let response = {
                let body = || call.body.clone();
                let serving = pin!(self.serve(call, &here, body, Response::from));
                in_turns(call, parse_turn.take(), serving).await
            };
            let turn = call.drawn.lock().turn.take();
            let response = match response {
                Ok(response) if is_small(&response) => return Ok(response),
                Ok(response) => Box::pin(self.count(call, response, turn.as_ref())).await,
                refused => refused,
            };
            drop(turn);
            match response {
                Err(error) => Box::pin(self.wait_for_memory(call, error)).await?,
                response => return response,
            }
        }
    }

    /// If a read has failed for lack of memory, waits until it can start again. Otherwise, or if
    /// that takes too long, returns its `error`.
    pub(super) async fn wait_for_memory(
        &self,
        call: &ClientRequest,
        error: ApiError,
    ) -> Result<()> {
        let share = call.drawn.lock().answer.take();
        let wanted = match (&error, share.and_then(|share| share.wanted())) {
            (ApiError::Problem(problem), Some(wanted)) if problem.code == Code::Overloaded => {
                wanted
            }
            _ => return Err(error),
        };
        // The parsed request is gone. If the waiting reads still counted theirs, none of them might find room.
        if let Some(share) = &mut call.drawn.lock().request {
            share.shrink_to(call.body.len());
        }
        // The data can grow in the meantime.
        let reserving = self.app.budget.reserve(wanted + wanted / 32);
        let last_start = deadline(call) - RESTART_TIME;
        match timeout_at(last_start.into(), reserving).await {
            Ok(share) if Instant::now() < last_start => call.drawn.lock().answer = Some(share),
            _ => return Err(error),
        }
        Ok(())
    }

    /// Counts `response` until it has been sent. Otherwise, clients that do not read their responses could exhaust the memory.
    async fn count(
        &self,
        call: &ClientRequest,
        mut response: Response,
        turn: Option<&Turn>,
    ) -> Result {
        let budget = self.app.budget.clone();
        let body = std::mem::take(response.response.body_mut());
        let body = if body.size_hint().exact().is_some() {
            Body::from(self.hold(call, in_memory(body))?)
        } else if response.response.extensions().get::<Endless>().is_some() {
            // If a piece does not fit, the stream ends, and its client resumes.
            let hold = move |(): &mut (), piece: Result<Bytes, axum::Error>| {
                let held = piece.map(|piece| budget.hold(piece, Purpose::Stream));
                std::future::ready(held.transpose())
            };
            Body::from_stream(body.into_data_stream().scan((), hold))
        } else if let Some(turn) = turn {
            // An export begins with its heading and the rows that the handler has read, which must be counted before the turn ends.
            let mut pieces = StreamExt::fuse(body.into_data_stream());
            let first = pieces.by_ref().take(2).try_collect::<Vec<Bytes>>();
            let first = turn.clone().run(first).await;
            let first = first.map_err(|error| ApiError::new(Code::Internal, error.to_string()))?;
            let first = self.hold(call, first.concat().into())?;
            let rest = paced(budget, first.len(), pieces.boxed());
            Body::from_stream(stream::iter([Ok(first)]).chain(rest))
        } else {
            // Files and the streams of other nodes pass in pieces of a fixed size.
            body
        };
        *response.response.body_mut() = body;
        Ok(response)
    }

    /// Counts `bytes`, the response to `call`, until they have been sent.
    pub(crate) fn hold(&self, call: &ClientRequest, bytes: Bytes) -> Result<Bytes> {
        let budget = &self.app.budget;
        if call.rules().repeat != Repeat::Read {
            call.drawn.lock().request = None;
            return budget.hold(bytes, Purpose::Finished).ok_or_else(|| {
                let mut lost = budget.exhausted_as(Code::CommitTimeout);
                lost.detail = format!("the answer to the write is lost: {}", lost.detail);
                lost.into()
            });
        }
        let mut share = call.answer_share(budget);
        if share.cover(bytes.len(), Purpose::Read) {
            return Ok(share.hold(bytes));
        }
        call.drawn.lock().answer = Some(share);
        Err(budget.exhausted().into())
    }

    /// Counts an error response, which can list thousands of results. If it does not fit, only its status and headers are sent.
    pub(super) fn count_error(&self, mut response: Response) -> Response {
        if !is_small(&response) {
            let bytes = in_memory(std::mem::take(response.response.body_mut()));
            let held = self.app.budget.hold(bytes, Purpose::Finished);
            *response.response.body_mut() = held.unwrap_or_default().into();
        }
        response
    }
}

fn is_small(response: &Response) -> bool {
    let len = response.response.body().size_hint().exact();
    len.is_some_and(|len| len <= SMALL_BYTES_MAX as u64)
}

fn in_memory(body: Body) -> Bytes {
    match body.collect().now_or_never() {
        Some(Ok(bytes)) => bytes.to_bytes(),
        Some(Err(_)) | None => unreachable!("an answer of known length is in memory"),
    }
}

/// Runs `serving` in the turn that `call` has taken, if any. `parse_turn` lasts until it first waits.
pub(super) fn in_turns<F: Future>(
    call: &ClientRequest,
    mut parse_turn: Option<Turn>,
    mut serving: Pin<&mut F>,
) -> impl Future<Output = F::Output> {
    poll_fn(move |context| {
        let turn = parse_turn.take().or_else(|| call.drawn.lock().turn.clone());
        match turn {
            Some(turn) => turn.enter(|| serving.as_mut().poll(context)),
            None => serving.as_mut().poll(context),
        }
    })
}

type Pieces = BoxStream<'static, Result<Bytes, axum::Error>>;

/// Returns the `pieces` of a long response. Each waits for a turn, and for as much memory as the one
/// before. The first one waits for `expected` bytes.
pub fn paced(budget: Arc<Budget>, expected: usize, pieces: Pieces) -> Pieces {
    let next = move |(mut rest, expected): (Pieces, usize)| {
        let budget = budget.clone();
        // The body is not polled while its client does not read, so a place in a queue must belong to a task.
        let reading = tokio::spawn(async move {
            let mut share = budget.share();
            if !share.cover(expected, Purpose::Read) {
                share = budget.reserve(expected).await;
            }
            let Some(piece) = budget.turn().await.run(rest.try_next()).await? else {
                return Ok(None);
            };
            let len = piece.len();
            if !share.cover(len, Purpose::Finished) {
                return Err(axum::Error::new(budget.exhausted().detail));
            }
            Ok(Some((share.hold(piece), (rest, len))))
        });
        reading.map(|read| read.unwrap_or_else(|error| Err(axum::Error::new(error))))
    };
    stream::try_unfold((pieces, expected), next).boxed()
}
