//! A watch of all keys that outlasts its connections. Unread events wait in the server.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use prost::Message;
use tokio::time::{Instant, sleep, timeout_at};
use tonic::Streaming;

use super::calls::{EtcdClient, RETRY_PAUSE};
use super::connection::receive;
use super::error::{CallError, CallErrorKind};
use super::pages::UNBOUNDED;
use crate::event::EventType;
use crate::watch_request::RequestUnion;
use crate::{KeyValue, WATCH_WATCH, WatchCreateRequest, WatchRequest, WatchResponse};

/// Size from which a batch of changes takes no further response, in bytes.
const BATCH_BYTES: usize = 4 << 20;

/// The new states of keys. A removed key has none.
pub type Changes = BTreeMap<Bytes, Option<KeyValue>>;

/// Reports all changes after a revision.
pub struct Watcher<'a> {
    client: &'a EtcdClient,
    responses: Option<Streaming<WatchResponse>>,
    revision: i64,
}

/// Turns the response with which the server cancels a watch into an error.
fn check(response: WatchResponse) -> Result<WatchResponse, CallError> {
    if response.compact_revision > 0 {
        let why = "changes were compacted before they were read";
        return Err(CallError::new(CallErrorKind::Compacted, why));
    }
    if response.canceled {
        let why = format!("the watch was cancelled: {}", response.cancel_reason);
        return Err(CallError::transient(why));
    }
    Ok(response)
}

impl<'a> Watcher<'a> {
    /// Begins after the present revision.
    pub async fn begin(client: &'a EtcdClient) -> Result<Watcher<'a>, CallError> {
        Ok(Watcher {
            client,
            responses: None,
            revision: client.revision().await?,
        })
    }

    /// Returns the revision up to which all changes have been reported.
    pub fn revision(&self) -> i64 {
        self.revision
    }

    async fn open(&self) -> Result<Streaming<WatchResponse>, CallError> {
        let request = WatchRequest {
            request_union: Some(RequestUnion::CreateRequest(WatchCreateRequest {
                key: UNBOUNDED,
                range_end: UNBOUNDED,
                start_revision: self.revision + 1,
                fragment: true,
                ..WatchCreateRequest::default()
            })),
        };
        let opened = self.client.retry(async |connection| {
            let call = connection.streaming(WATCH_WATCH, vec![request.clone()]);
            let mut responses = call.await?;
            check(receive(&mut responses).await?)?;
            Ok(responses)
        });
        opened.await
    }

    /// Returns the changes that have arrived, and waits up to `patience` for the first one. After a
    /// lost connection, changes can be reported again. After an error, the watcher is unusable.
    pub async fn changes(&mut self, patience: Duration) -> Result<Changes, CallError> {
        let mut deadline = Instant::now() + patience;
        let (mut changes, mut bytes) = (Changes::new(), 0);
        while bytes < BATCH_BYTES {
            let Some(responses) = &mut self.responses else {
                self.responses = Some(self.open().await?);
                continue;
            };
            let Ok(received) = timeout_at(deadline, receive(responses)).await else {
                break;
            };
            match received.and_then(check) {
                Ok(response) => {
                    bytes += response.encoded_len();
                    self.add(response, &mut changes);
                }
                Err(error) if error.kind == CallErrorKind::Transient => {
                    self.responses = None;
                    sleep(RETRY_PAUSE).await;
                }
                Err(error) => return Err(error),
            }
            if !changes.is_empty() {
                deadline = deadline.min(Instant::now());
            }
        }
        Ok(changes)
    }

    fn add(&mut self, response: WatchResponse, changes: &mut Changes) {
        for event in response.events {
            let is_put = event.r#type() == EventType::Put;
            let row = event.kv.unwrap_or_default();
            // The next fragment can have more events of the same revision.
            self.revision = row.mod_revision - i64::from(response.fragment);
            changes.insert(row.key.clone(), is_put.then_some(row));
        }
    }
}
