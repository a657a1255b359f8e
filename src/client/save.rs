//! Downloads a backup from a node in pieces, because it may be larger than memory.

use std::time::Duration;

use bytes::Bytes;
use http_body_util::BodyExt;
use hyper::body::Incoming;
use hyper::header::CONTENT_LENGTH;
use tokio::time::timeout;

use super::Client;
use super::answer::{Error, Unavailable, parsed};
use super::end_mark::EndMark;
use super::pool::{Content, url};
use super::request::{Ask, LEVEL};

/// A backup that is being downloaded.
#[derive(Debug)]
pub struct Download {
    body: Incoming,
    end_mark: EndMark,
    patience: Duration,
    /// `host:port` of the node that sends the backup.
    pub asked: String,
    /// Log index of the last entry in the backup.
    pub index: Option<u64>,
    /// Total length in bytes, if known.
    pub len: Option<u64>,
}

impl Client {
    /// Asks the endpoints in turn for a backup of their state, and returns as soon as one of them begins to send it.
    /// The timeout of this client limits the time until the backup begins to arrive, and also the pause between two
    /// pieces. To back up a specific node, use a client whose only endpoint is that node. A cluster that encrypts its
    /// backups sends this one encrypted too.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn backup(&self) -> Result<Download, Error> {
        self.download(&backup_ask(self.options.level)).await
    }

    /// Sends a request for a backup or another file.
    pub async fn download(&self, ask: &Ask) -> Result<Download, Error> {
        let (mut response, asked, _) = self.call(ask, true).await?;
        self.pass_on_warnings(&response);
        let index = parsed(response.headers(), "quorate-index");
        let end_mark = EndMark::take(response.headers_mut());
        let len = parsed(response.headers(), CONTENT_LENGTH);
        let Content::Stream(body) = response.into_body() else {
            return Err(Error::Protocol("it is not a file".to_owned()));
        };
        Ok(Download {
            asked,
            index,
            len,
            patience: self.options.timeout,
            body,
            end_mark,
        })
    }
}

/// Builds the request for a backup. Any node can answer it with its own state, so the leader is not preferred.
pub fn backup_ask(level: super::Level) -> Ask {
    Ask::get("/v1/backup").param(LEVEL, Some(level.name()))
}

impl Download {
    /// Returns the next piece, or `None` after the last one.
    ///
    /// # Errors
    /// If the body is cut, or if no data arrives within the timeout of the client. The pieces received so far
    /// cannot be used.
    pub async fn next(&mut self) -> Result<Option<Bytes>, Error> {
        loop {
            let frame = timeout(self.patience, self.body.frame()).await;
            let frame = frame.map_err(|_| self.broken("the node sends nothing more"))?;
            let Some(frame) = frame else {
                let ended = self.end_mark.end();
                return ended
                    .map(|()| None)
                    .map_err(|cut| self.broken(&cut.to_string()));
            };
            let frame = frame.map_err(|error| self.broken(&error.to_string()))?;
            let content = self.end_mark.pass(&frame.into_data().unwrap_or_default());
            if !content.is_empty() {
                return Ok(Some(content));
            }
        }
    }

    fn broken(&self, why: &str) -> Error {
        Error::Unavailable(Box::new(Unavailable {
            why: format!(
                "the download from {} is incomplete: {why}",
                url(&self.asked)
            ),
            problem: None,
            attempts: 1,
        }))
    }
}
