//! The methods of gRPC by their paths. Each reads its requests, and returns the encoded responses.

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::{FutureExt, StreamExt, TryStreamExt, stream};
use quorate_etcd::shape::Shape;
use quorate_etcd::{self as etcd, Message, RangeRequest, RangeResponse};
use tonic::Status;

use super::call::{Kind, Sender, unavailable};
use super::frames::{Frames, Reader, Received, encoded, frame, of_read, of_write};
use super::{candidate, recipes, renewals, watch};
use crate::etcd::method::{ReadMethod, WriteMethod};
use crate::etcd::range::{FoundRange, PAGE_BYTES, Pages};
use crate::service::spend::paced;

type Serving = BoxFuture<'static, Result<Frames, Status>>;
type Serve = fn(Sender, Reader) -> Serving;

pub fn find(path: &str) -> Option<(Kind, Serve)> {
    use Kind::{Public, Stream, Unary};
    Some(match path {
        etcd::KV_RANGE => (Unary, range),
        etcd::KV_RANGE_STREAM => (Unary, range_stream),
        etcd::KV_PUT => (Unary, write::<etcd::PutRequest>),
        etcd::KV_DELETE_RANGE => (Unary, write::<etcd::DeleteRangeRequest>),
        etcd::KV_TXN => (Unary, |sender, reader| {
            write::<etcd::TxnRequest>(sender, reader.of(Shape::Txn))
        }),
        etcd::KV_COMPACT => (Unary, write::<etcd::CompactionRequest>),
        etcd::WATCH_WATCH => (Stream, watches),
        etcd::LEASE_GRANT => (Unary, write::<etcd::LeaseGrantRequest>),
        etcd::LEASE_REVOKE => (Unary, write::<etcd::LeaseRevokeRequest>),
        etcd::LEASE_KEEP_ALIVE => (Stream, keep_alive),
        etcd::LEASE_TIME_TO_LIVE => (Unary, read::<etcd::LeaseTimeToLiveRequest>),
        etcd::LEASE_LEASES => (Unary, read::<etcd::LeaseLeasesRequest>),
        etcd::CLUSTER_MEMBER_LIST => (Unary, read::<etcd::MemberListRequest>),
        etcd::MAINTENANCE_STATUS => (Unary, read::<etcd::StatusRequest>),
        etcd::MAINTENANCE_ALARM => (Unary, read::<etcd::AlarmRequest>),
        etcd::MAINTENANCE_DEFRAGMENT => (Unary, read::<etcd::DefragmentRequest>),
        etcd::MAINTENANCE_HASH | etcd::MAINTENANCE_HASH_KV => (Unary, read::<etcd::HashKvRequest>),
        etcd::MAINTENANCE_MOVE_LEADER => (Unary, write::<etcd::MoveLeaderRequest>),
        etcd::AUTH_AUTHENTICATE => (Public, read::<etcd::AuthenticateRequest>),
        etcd::HEALTH_CHECK => (Public, read::<etcd::HealthCheckRequest>),
        etcd::LOCK_LOCK => (Unary, |call, reader| unary(call, reader, candidate::lock)),
        etcd::LOCK_UNLOCK => (Unary, |call, reader| unary(call, reader, recipes::unlock)),
        etcd::ELECTION_CAMPAIGN => (Unary, |call, reader| {
            unary(call, reader, candidate::campaign)
        }),
        etcd::ELECTION_PROCLAIM => (Unary, |call, reader| unary(call, reader, recipes::proclaim)),
        etcd::ELECTION_LEADER => (Unary, |call, reader| unary(call, reader, recipes::leader)),
        etcd::ELECTION_RESIGN => (Unary, |call, reader| unary(call, reader, recipes::resign)),
        etcd::ELECTION_OBSERVE => (Stream, observe),
        _ => return None,
    })
}

/// Serves a call with one request that may write.
fn unary<T, R, F>(sender: Sender, reader: Reader, serve: fn(Sender, Received<T>) -> F) -> Serving
where
    T: Message + Default + 'static,
    R: Message,
    F: Future<Output = Result<R, Status>> + Send + 'static,
{
    Box::pin(async move {
        let request = reader.only().await?;
        let response = serve(sender.clone(), request).await?;
        Ok(stream::iter([Ok(of_write(&sender, &response)?)]).boxed())
    })
}

fn write<W: WriteMethod>(sender: Sender, reader: Reader) -> Serving {
    unary(sender, reader, |sender, request: Received<W>| async move {
        let Received {
            message,
            share: _share,
        } = request;
        sender.write(&message).await
    })
}

fn read<R: ReadMethod<Response: Message>>(sender: Sender, reader: Reader) -> Serving {
    Box::pin(async move {
        let request = reader.only::<R>().await?;
        let encode = |call: &_, response| of_read(&sender, call, frame(&response, 0));
        let frame = sender.read_with(&request.message, encode).await?;
        Ok(stream::iter([Ok(frame)]).boxed())
    })
}

/// Serves a range. Messages that follow each other read as one, so the pages share one frame.
fn range(sender: Sender, reader: Reader) -> Serving {
    Box::pin(async move {
        let request = reader.only::<RangeRequest>().await?;
        let encode = |call: &_, FoundRange { message, pages }| {
            let later = pages.as_ref().map_or(0, |pages| pages.encoded_len);
            Ok((of_read(&sender, call, frame(&message, later))?, pages))
        };
        let (first, pages) = sender.read_with(&request.message, encode).await?;
        let first = stream::iter([Ok(first)]);
        let Some(pages) = pages else {
            return Ok(first.boxed());
        };
        let pages = encode_pages(&sender, pages, |page| page.encode_to_vec().into());
        Ok(first.chain(pages).boxed())
    })
}

/// Serves a range with one message for each page. The last message has the header and the count.
fn range_stream(sender: Sender, reader: Reader) -> Serving {
    fn part(response: RangeResponse) -> Bytes {
        let range_response = Some(response);
        frame(&etcd::RangeStreamResponse { range_response }, 0)
    }
    Box::pin(async move {
        let request = reader.only::<RangeRequest>().await?;
        let encode = |call: &_, FoundRange { message, pages }| {
            Ok((of_read(&sender, call, part(message))?, pages))
        };
        let (last, pages) = sender.read_with(&request.message, encode).await?;
        let last = stream::iter([Ok(last)]);
        Ok(match pages {
            Some(pages) => encode_pages(&sender, pages, part).chain(last).boxed(),
            None => last.boxed(),
        })
    })
}

/// Encodes each page as a response that has only keys, as fast as the client takes them.
fn encode_pages(sender: &Sender, pages: Box<Pages>, encode: fn(RangeResponse) -> Bytes) -> Frames {
    let pages = pages.encode(move |kvs| {
        encode(RangeResponse {
            kvs,
            ..Default::default()
        })
    });
    paced(sender.origin.service.budget().clone(), PAGE_BYTES, pages)
        .map_err(|why| unavailable(&why.to_string()))
        .boxed()
}

fn watches(sender: Sender, reader: Reader) -> Serving {
    let responses = watch::watches(sender.clone(), reader.of(Shape::Watch).all());
    async { Ok(encoded(sender, responses)) }.boxed()
}

fn keep_alive(sender: Sender, reader: Reader) -> Serving {
    let responses = renewals::renewals(sender.clone(), reader.all());
    async { Ok(encoded(sender, responses)) }.boxed()
}

fn observe(sender: Sender, reader: Reader) -> Serving {
    Box::pin(async move {
        let responses = recipes::observe(sender.clone(), &reader.only().await?.message)?;
        Ok(encoded(sender, responses))
    })
}
