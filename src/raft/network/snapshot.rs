//! Sends a snapshot to one peer over a connection of its own. The peer requests data, and this node sends it.
//!
//! At most one chunk at a time is kept in memory. Pauses between the chunks limit the rate. If the peer neither accepts a byte
//! nor sends a response for [`SnapshotOptions::stall`], the transfer is aborted. The peer keeps the data that it has received, and
//! the next attempt continues from there.
//!
//! A snapshot has only committed entries, so it stays valid under the next leader. A transfer therefore outlasts the leadership of
//! its sender: see [`outlast`].

use std::time::Duration;

use bytes::Buf;
use futures_util::StreamExt;
use quorate_storage::{Vote, now};
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt, ReadHalf, WriteHalf};
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep_until, timeout};
use tokio_util::codec::{FramedRead, LengthDelimitedCodec};

use crate::core::{SnapshotOptions, blocking};
use crate::health::Condition;
use crate::network::dead_connections::DeadConnections;
use crate::network::unary::CallError;
use crate::store::{Sending, SnapshotData};
use crate::wire::{
    CHUNK_LEN_MAX, Header, PeerResponse, Segments, SnapshotMessage, SnapshotReply, rare,
};

/// Reading half and writing half of a connection after its HTTP upgrade.
pub type Halves<Io> = (
    FramedRead<ReadHalf<Io>, LengthDelimitedCodec>,
    WriteHalf<Io>,
);

/// Connection to the receiver of the snapshot.
struct Line<Io> {
    frames: FramedRead<ReadHalf<Io>, LengthDelimitedCodec>,
    write: WriteHalf<Io>,
    /// Header of the next frame.
    header: Header,
    stall: Duration,
    dead: DeadConnections,
    /// When the connection was opened, or has last brought a response.
    heard: std::time::Instant,
}

/// CallLimits the rate of a transfer.
struct Pace {
    rate: u64,
    due: Instant,
}

/// Sends `snapshot` to the receiver that `header` names. Returns the receiver's vote once the transfer is over. If this vote is
/// not higher than the sender's, the receiver now has the snapshot or did not need it.
pub async fn send<Io: AsyncRead + AsyncWrite>(
    (frames, write): Halves<Io>,
    dead: DeadConnections,
    header: Header,
    snapshot: &SnapshotData,
    options: &SnapshotOptions,
) -> Result<Vote, CallError> {
    let sending = snapshot.transfers.send(header.to, &snapshot.manifest);
    let mut line = Line {
        frames,
        write,
        header,
        stall: options.stall,
        dead,
        heard: now(),
    };
    let mut pace = Pace {
        rate: options.rate,
        due: Instant::now(),
    };
    tokio::select! {
        biased;
        () = sending.given_up.cancelled() => {
            Err(CallError::Lost("this node cannot keep that snapshot any longer".to_owned()))
        }
        over = line.offer(snapshot, &mut pace, &sending) => over,
    }
}

/// Runs `transfer` in a task of its own, and waits for it. If the caller stops waiting, the transfer goes on, because the snapshot
/// of the next leader would begin at zero. But that is better than a snapshot from a node that has lost the leadership by a stall.
pub async fn outlast(
    transfer: impl Future<Output = Result<Vote, CallError>> + Send + 'static,
    condition: &Condition,
) -> Result<Vote, CallError> {
    let task = tokio::spawn(transfer);
    let mut awaited = Awaited { task, condition };
    let over = (&mut awaited.task).await;
    over.map_err(|error| CallError::Lost(error.to_string()))?
}

/// A transfer for which the core waits. A core that steps down drops the call without polling it again.
struct Awaited<'a> {
    task: JoinHandle<Result<Vote, CallError>>,
    condition: &'a Condition,
}

impl Drop for Awaited<'_> {
    fn drop(&mut self) {
        if self.condition.lock().causes.iter().any(|of| of.is_stall()) {
            self.task.abort();
        }
    }
}

impl<Io: AsyncRead + AsyncWrite> Line<Io> {
    /// Offers `snapshot`, and sends what the peer wants of it.
    async fn offer(
        &mut self,
        snapshot: &SnapshotData,
        pace: &mut Pace,
        sending: &Sending,
    ) -> Result<Vote, CallError> {
        let manifest = snapshot.manifest.encode();
        self.send(SnapshotMessage::Offer(manifest.into())).await?;
        loop {
            match self.hear().await? {
                SnapshotReply::Lacks(bytes) => sending.lacks(bytes),
                SnapshotReply::Busy => {}
                SnapshotReply::Want { file, offset } => {
                    self.send_file(snapshot, file, offset, pace, sending)
                        .await?;
                }
                SnapshotReply::Over(vote) => return Ok(vote),
            }
        }
    }

    async fn hear(&mut self) -> Result<SnapshotReply, CallError> {
        let next = within(
            self.stall,
            self.dead.wait_for(self.heard),
            self.frames.next(),
        )
        .await?;
        let closed = || CallError::Lost("the peer closed the connection".to_owned());
        let frame = next.ok_or_else(closed)??;
        self.heard = now();
        match PeerResponse::decode(frame.freeze())?.response {
            PeerResponse::Rare(asked) => Ok(rare::decode(&asked)?),
            PeerResponse::Refused(reason) => Err(CallError::Refused(reason)),
            other => Err(CallError::Lost(format!(
                "unexpected answer to a snapshot: {other:?}"
            ))),
        }
    }

    async fn send_file(
        &mut self,
        snapshot: &SnapshotData,
        file: u32,
        mut offset: u64,
        pace: &mut Pace,
        sending: &Sending,
    ) -> Result<(), CallError> {
        let entry = snapshot.manifest.file_from(file, offset).ok_or_else(|| {
            CallError::Lost(format!(
                "the peer requested file {file} from offset {offset}, which does not exist"
            ))
        })?;
        while offset < entry.size {
            let len = (entry.size - offset).min(pace.chunk_len());
            let (source, entry, peer) = (snapshot.clone(), entry.clone(), self.header.to);
            let reading = blocking::io(move || source.read(peer, &entry, offset, len));
            let bytes = reading.await?.into();
            pace.pass(len).await;
            let chunk = SnapshotMessage::Chunk {
                file,
                offset,
                bytes,
            };
            self.send(chunk).await?;
            offset += len;
            sending.sent(len);
        }
        Ok(())
    }

    /// Sends one frame. If the peer has closed the connection, the error is the reason in the peer's last response.
    async fn send(&mut self, sent: SnapshotMessage) -> Result<(), CallError> {
        let len = sent.frame_len();
        let mut message = Segments::default();
        message.put_u32(u32::try_from(len).map_err(|_| too_large(len))?);
        sent.encode(&self.header, &mut message);
        self.header.seq += 1;
        while message.has_remaining() {
            let writing = self.write.write_buf(&mut message);
            match within(self.stall, self.dead.wait_for(self.heard), writing).await? {
                Ok(taken) if taken > 0 => {}
                written => {
                    let lost = written.map_or_else(
                        |error| error.to_string(),
                        |_| "the peer closed the connection".to_owned(),
                    );
                    return Err(self.refusal().await.unwrap_or(CallError::Lost(lost)));
                }
            }
        }
        let flushing = self.write.flush();
        Ok(within(self.stall, self.dead.wait_for(self.heard), flushing).await??)
    }

    /// Reads the remaining responses of the peer. Returns the peer's refusal, if there is one.
    async fn refusal(&mut self) -> Option<CallError> {
        loop {
            match self.hear().await {
                Ok(_) => {}
                Err(refused @ CallError::Refused(_)) => return Some(refused),
                Err(_) => return None,
            }
        }
    }
}

/// Waits for a `step` of a transfer, but not beyond the time `stall` or the `death` of its connection.
async fn within<T>(
    stall: Duration,
    death: impl Future<Output = CallError>,
    step: impl Future<Output = T>,
) -> Result<T, CallError> {
    tokio::select! {
        biased;
        done = timeout(stall, step) => done.map_err(|_| CallError::Timeout(stall)),
        dead = death => Err(dead),
    }
}

fn too_large(len: usize) -> CallError {
    CallError::Refused(format!("a manifest of {len} bytes is too large to send"))
}

impl Pace {
    /// Waits until another `len` bytes may be sent.
    async fn pass(&mut self, len: u64) {
        let now = Instant::now();
        let turn = self.turn(now, len);
        if turn > now {
            sleep_until(turn).await;
        }
    }

    /// Returns the earliest time when another `len` bytes may be sent. An idle period does not allow a higher rate afterwards.
    fn turn(&mut self, now: Instant, len: u64) -> Instant {
        let turn = self.due.max(now);
        if self.rate > 0 {
            self.due = turn + Duration::from_secs_f64(len as f64 / self.rate as f64);
        }
        turn
    }

    /// Returns the size of a chunk in bytes. At a low rate, the chunks are small, so that the receiver regularly sees progress.
    fn chunk_len(&self) -> u64 {
        match self.rate {
            0 => CHUNK_LEN_MAX as u64,
            rate => (rate / 8).clamp(1, CHUNK_LEN_MAX as u64),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rate_is_kept_without_bursts() {
        let start = Instant::now();
        let mut pace = Pace {
            rate: 1000,
            due: start,
        };
        let turns: Vec<_> = (0..3).map(|_| pace.turn(start, 100) - start).collect();
        assert_eq!(turns, [0, 100, 200].map(Duration::from_millis));
        let later = start + Duration::from_secs(60);
        assert_eq!(pace.turn(later, 100), later);
        assert_eq!(pace.turn(later, 100), later + Duration::from_millis(100));
        let mut free = Pace {
            rate: 0,
            due: start,
        };
        assert_eq!(free.turn(later, 1 << 40), later);
        assert_eq!(free.turn(later, 1), later);
    }

    #[test]
    fn chunks_are_small_where_the_rate_is_low() {
        let len = |rate| {
            let due = Instant::now();
            Pace { rate, due }.chunk_len()
        };
        assert_eq!(
            [len(0), len(1), len(8000), len(1 << 40)],
            [1 << 20, 1, 1000, 1 << 20]
        );
    }
}
