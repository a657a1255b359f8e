//! Downloads of the whole data: backups of this node's state, and the log entries that it has applied, for `quorate log export`.
//!
//! A backup contains the state of the node that received the request, so the request is never forwarded. At read level
//! `leader`, a node that is not the leader first asks the leader for its latest log index. The node then waits until it has
//! applied this index itself. The node creates and sends a backup while it continues to serve requests.

use std::io;
use std::io::Write;

use axum::body::Body;
use bytes::{Bytes, BytesMut};
use futures_util::stream;
use quorate_backup::{Encryption, download_encryption};
use quorate_client::api::schema;
use quorate_raft::{Backup, BackupError, ReadLevel};
use quorate_storage::state::{At, PeriodFiles, View};
use tokio::sync::mpsc;

use crate::access::BACKUP;
use crate::app::Shared;
use crate::core::{
    ApiError, BYTES, ClientRequest, Code, Cost, Permitted, Problem, READ_PARAMS, Response, Result,
    Rules,
};
use crate::openapi::Operation;
use crate::routes::Routes;

const TAR: &str = "application/x-tar";
/// Valid values of the parameter `periods`.
const PERIODS: &[&str; 2] = &["all", "none"];
/// Length of one piece of the body, in bytes.
const PIECE_LEN: usize = 256 << 10;
/// Maximum number of pieces that are ready but not yet sent. A few ready pieces ensure that a fast client does not have to wait.
/// The maximum prevents a slow client from filling the memory of the node.
const PIECES_MAX: usize = 4;

pub fn routes() -> Routes {
    let about = |id, summary, description| Operation::new(id, "node", summary, description).reads();
    Routes::default()
        .route(
            "GET /v1/log/applied",
            Rules::read(BACKUP),
            applied_log,
            about(
                "getAppliedLog",
                "Get a part of the applied log",
                "Returns a few megabytes of log and journal, starting at `from`, as the node stores them. `quorate log export` \
                 converts them to lines and checks these against the digest that the node stored. At level `follower`, a node also \
                 answers without a leader. The encoding depends on the version of the node and can change.",
            )
            .query("from", "The first log index. The default is 0.", schema::digits())
            .query(
                "to",
                "The last log index. The default and the maximum are the last applied one.",
                schema::digits(),
            )
            .makes(&[BYTES])
            .answers_in(
                200,
                "A part of the applied log.",
                &[(BYTES, schema::bytes())],
            ),
        )
        .route(
            "GET /v1/backup",
            Rules::read(BACKUP).audited(),
            send,
            about(
                "getBackup",
                "Download a backup of this node's state",
                "Returns a tar archive of the state at one log index, `Quorate-Index`. The archive has a manifest with the hash of \
                 every file, a summary with counts and the sums of every ledger, the files of the state, and at the end a hash of \
                 everything before it, which reveals an incomplete archive. `quorate backup save` downloads it, `quorate backup \
                 verify` derives the state again and compares it, and `quorate restore` creates a new cluster from it. The backup \
                 always comes from the node that receives the request, whatever its role. A node makes one backup at a time. The \
                 deadline applies only until the log index is reached. Creating and sending the archive can take longer, as long as \
                 the client keeps reading. If the cluster encrypts its backups, or the node has a `backup_key_file`, the archive is \
                 encrypted with that key.",
            )
            .query(
                "periods",
                "`all`, the default, includes every period file that the node can reach. `none` leaves them out.",
                schema::one_of(PERIODS),
            )
            .makes(&[TAR, BYTES])
            .answers_in(200, "The backup. An encrypted one is no tar archive.", &[(TAR, schema::bytes()), (BYTES, schema::bytes())]),
        )
}

async fn send(app: &Shared, call: &ClientRequest) -> Result {
    call.refuse_range()?;
    let mut params = call.params(&[&["periods"], READ_PARAMS].concat());
    let terms = call.read_terms(&mut params);
    let choices = [PeriodFiles::Reachable, PeriodFiles::None];
    let files = params.choice("periods", Code::InvalidValue, PERIODS, choices);
    params.problems.finish()?;
    let permit = match app.permit(call, terms).await {
        // Without a leader, the request waits for an election like any other.
        Err(ApiError::NotLeader {
            leader: Some(_), ..
        }) => app.permit(call, terms.here()).await?,
        permit => permit?,
    };
    let encryption = encryption(app).await?;
    let backup = app
        .raft
        .backup(files.unwrap_or(PeriodFiles::Reachable))
        .await?;
    let (index, len) = (backup.index(), encryption.saved_size(backup.size()));
    tracing::info!(index, bytes = len, "sending a backup");
    let media_type = if encryption.encrypts() { BYTES } else { TAR };
    let response = Response::stream(media_type, body(backup, encryption)).of_length(len);
    Ok(response.read(&permit.up_to(index)))
}

/// Returns the encryption of a backup. The node applies it itself, so that no client can save plain text by omission.
async fn encryption(app: &Shared) -> Result<Encryption> {
    let file = app.backup_key_file.clone();
    let choose = move |view: &View| {
        let recorded = view.backup_policy()?.and_then(|policy| policy.key);
        download_encryption(recorded, file.as_deref())
            .map_err(|why| ApiError::new(Code::BackupKeyMissing, why.to_string()))
    };
    app.state.reader().read(Cost::Short, choose).await
}

/// Returns the body of the response. A separate thread produces the backup as fast as the client receives it. If an error occurs,
/// the body ends before its announced length, so that the client notices the error.
fn body(backup: Backup, encryption: Encryption) -> Body {
    let (sender, pieces) = mpsc::channel::<io::Result<Bytes>>(PIECES_MAX);
    tokio::task::spawn_blocking(move || {
        let index = backup.index();
        let mut out = Pieces {
            sender,
            piece: BytesMut::with_capacity(PIECE_LEN),
        };
        let written = encryption.save(&mut out, |out| backup.write(out));
        // The last piece is sent after the node has finished the backup. A client that has received the whole body can therefore
        // request the next backup immediately.
        let last = match written {
            Ok(()) => Ok(out.piece.freeze()),
            Err(error) => {
                tracing::warn!(index, "a backup was not sent completely: {error}");
                Err(error)
            }
        };
        // Sending fails only if the client has disconnected.
        let _ = out.sender.blocking_send(last);
    });
    let pieces = stream::unfold(pieces, |mut pieces| async move {
        Some((pieces.recv().await?, pieces))
    });
    Body::from_stream(pieces)
}

/// A writer that collects bytes into pieces and sends them. It blocks while [`PIECES_MAX`] pieces are waiting to be sent.
struct Pieces {
    sender: mpsc::Sender<io::Result<Bytes>>,
    piece: BytesMut,
}

impl Write for Pieces {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.piece.len() >= PIECE_LEN {
            let piece = std::mem::replace(&mut self.piece, BytesMut::with_capacity(PIECE_LEN));
            let sent = self.sender.blocking_send(Ok(piece.freeze()));
            sent.map_err(|_| io::Error::new(io::ErrorKind::BrokenPipe, "the client disconnected"))?;
        }
        let len = bytes.len().min(PIECE_LEN - self.piece.len());
        self.piece.extend_from_slice(&bytes[..len]);
        Ok(len)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl From<BackupError> for ApiError {
    fn from(error: BackupError) -> ApiError {
        let detail = error.to_string();
        match error {
            BackupError::Busy => Problem::new(Code::BackupInProgress, detail).into(),
            BackupError::NotReady(_) => ApiError::new(Code::NotReady, detail),
            BackupError::NoRoom(_) => ApiError::new(Code::DiskFull, detail),
            BackupError::Failed(why) => {
                tracing::error!("a backup failed: {why}");
                // Only operators can use the cause, so it is logged and not sent to the client.
                ApiError::new(Code::Internal, "this node could not read its state")
            }
        }
    }
}

async fn applied_log(app: &Shared, call: &ClientRequest) -> Result {
    call.refuse_range()?;
    let mut params = call.params(&[&["from", "to"], READ_PARAMS].concat());
    let terms = call.read_terms(&mut params);
    let (from, to) = (params.index("from").unwrap_or(0), params.index("to"));
    params.problems.finish()?;
    let permit = match terms.level {
        // Applied entries never change, so a node can export them without a leader, and even while it is recovering.
        ReadLevel::Follower => {
            let reader = app.state.reader_for(call, terms.deadline);
            Permitted::new(reader, terms.level, app.raft.permit_any(), call.received)
        }
        ReadLevel::Leader | ReadLevel::Lease => app.permit(call, terms).await?,
    };
    let At { index, value } = permit.reader().applied_page(from, to).await?;
    Ok(Response::bytes(BYTES, value.into()).read(&permit.up_to(index)))
}
