//! Backups. A backup is a single stream that contains the state as of one log entry. Hashes in the stream show whether the backup
//! is complete and undamaged.
//!
//! A backup is a tar archive of exactly these files, in this order. Owner, time and mode in the tar headers have fixed values.
//!
//! | file | content |
//! |---|---|
//! | `manifest` | the cluster, the last entry, and the hash of every file: [`BackupManifest`] |
//! | `summary.json` | counts, and the sums of every ledger: [`Summary`] |
//! | `state/*` | a checkpoint of the state with its period files, as in a snapshot |
//! | `end` | the hash of everything before it; missing if the backup was cut off |
//!
//! The manifest determines every byte that must follow it, except the contents of the files. These contents must match the hashes
//! in the manifest. A reader therefore detects every missing, added or changed file, and a name in the archive cannot refer to a
//! path outside the target directory. [`check`] verifies that the state itself is valid: it replays the journal and compares
//! the result with the stored state, the manifest and the summary. The check needs no running cluster.
//!
//! The manifest is a text ([`crate::checksummed`]) like that of a snapshot:
//!
//! ```text
//! quorate-backup 1
//! cluster 0123456789abcdef0123456789abcdef
//! epoch 1
//! last 3 1 4711
//! time 1700000000000000000
//! membership 0a0b
//! digest 00..ff
//! summary 420 00..ff
//! file 4096 00..ff 000012.sst
//! end 00..ff
//! ```
//!
//! `last` is the id of the last log entry: term, node and index. `time` is the timestamp of the last entry with commands, in
//! nanoseconds since 1970.

#[cfg(feature = "fuzzing")]
pub(crate) mod fuzzing;
#[cfg(test)]
mod tests;

pub use super::state::{LedgerSummary, Summary};

use std::fs::{self, File};
use std::io::{self, ErrorKind, Read, Write};
use std::path::{Path, PathBuf};

use super::snapshot::{FileEntry, SnapshotManifest, damaged, state_dir};
use super::state::State;
use super::{Applied, OpenError};
use crate::checksummed::{TextFormat, applied_lines, file_lines};

/// Format of the manifest. Its version is that of the whole backup, which includes the order of the files.
const TEXT: TextFormat = TextFormat::of_manifest("quorate-backup", 1);
const MANIFEST: &str = "manifest";
const SUMMARY: &str = "summary.json";
const STATE: &str = "state";
const END: &str = "end";
/// Length of the file `end` in bytes. It contains a hexadecimal hash and a newline.
const END_LEN: u64 = 65;
/// Number of blocks of zeros after the last file, as the tar format requires.
const TAIL_BLOCKS: usize = 2;
/// Maximum length in bytes of the manifest, and also of the summary. The length is limited because both files are read into
/// memory. The summary has about 150 bytes for each ledger.
const HEAD_LEN_MAX: u64 = 1 << 30;
/// Maximum number of bytes in one read.
const PIECE_LEN: usize = 256 << 10;
/// Size of a block in bytes. A header takes one block, and the content of a file is padded to whole blocks.
const BLOCK: usize = 512;
/// Smallest file size that does not fit into eleven octal digits.
const OCTAL_MAX: u64 = 1 << 33;
/// Maximum length of a file name in bytes.
const NAME_LEN_MAX: usize = 100;
/// Follows the first page header in a database of bbolt, which is what a snapshot of etcd is.
const BOLT_MAGIC: [u8; 4] = 0xED0C_DAED_u32.to_le_bytes();

/// Decoded manifest of a backup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BackupManifest {
    /// Id of the cluster that was backed up.
    pub cluster: String,
    /// Epoch of the cluster that was backed up. The epoch increases by one whenever a cluster is re-created from a backup or from
    /// a surviving node. A cluster that is restored from this backup therefore has a higher epoch.
    pub epoch: u64,
    /// Last applied entry, and the log time, the membership and the digest as of that entry. These values come from the
    /// checkpoint in the backup.
    pub applied: Applied,
    /// Size in bytes and BLAKE3 hash of the summary.
    pub summary: (u64, [u8; 32]),
    /// Files of the state, sorted by name.
    pub files: Vec<FileEntry>,
}

impl BackupManifest {
    /// Returns the total size of the state files in bytes.
    pub fn bytes(&self) -> u64 {
        self.files.iter().map(|file| file.size).sum()
    }

    /// Returns the log index of the last entry that the backup includes.
    pub fn index(&self) -> u64 {
        self.applied.log_id.map_or(0, |id| id.index)
    }

    /// Encodes the manifest as text.
    pub fn encode(&self) -> String {
        let (cluster, epoch) = (&self.cluster, self.epoch);
        let (applied, files) = (applied_lines(&self.applied), file_lines(&self.files));
        let (size, hash) = (self.summary.0, hex::encode(self.summary.1));
        let lines =
            format!("cluster {cluster}\nepoch {epoch}\n{applied}summary {size} {hash}\n{files}");
        TEXT.checksummed(1, &lines)
    }

    /// Decodes a manifest that [`BackupManifest::encode`] has encoded. If `bytes` are not a valid manifest, `Err` holds the
    /// reason.
    ///
    /// # Errors
    /// If the manifest is damaged, has a newer format, or contains an invalid value.
    pub fn decode(bytes: &[u8]) -> Result<BackupManifest, String> {
        let (_, mut lines) = TEXT.open(bytes)?;
        let cluster = lines.field("cluster")?.word()?.to_owned();
        if cluster.len() != 32 || !cluster.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            return Err(format!("{cluster:?} is not a cluster id"));
        }
        let epoch = lines.field("epoch")?.number()?;
        let applied = lines.applied()?;
        let mut summary = lines.field("summary")?;
        let manifest = BackupManifest {
            cluster,
            epoch,
            applied,
            summary: (summary.number()?, summary.hash()?),
            files: lines.files()?,
        };
        manifest.check_names()?;
        Ok(manifest)
    }

    /// Fails if the name of a file is too long for the archive.
    fn check_names(&self) -> Result<(), String> {
        let too_long = |file: &&FileEntry| path_of(file).len() > NAME_LEN_MAX;
        match self.files.iter().find(too_long) {
            None => Ok(()),
            Some(file) => Err(format!(
                "it has the file name {:?}, which is too long for a backup",
                file.name
            )),
        }
    }
}

/// A backup that is ready to be written.
#[derive(Clone, Debug)]
pub struct Backup {
    /// Manifest of the backup.
    pub manifest: BackupManifest,
    /// Summary of the state.
    pub summary: Summary,
    head: [Vec<u8>; 2],
    state: PathBuf,
}

impl Backup {
    /// Prepares a backup of the snapshot in `dir`, whose manifest is `snapshot`. `cluster` is the id of the cluster, and `epoch`
    /// is its epoch (see [`BackupManifest::epoch`]). To compute the summary, this function reads the whole journal in the
    /// snapshot. The live state of the node is not used. This call blocks the thread.
    ///
    /// # Errors
    /// If the snapshot cannot be read, or if the digest computed from its journal differs from the digest stored in it.
    pub fn of(
        dir: &Path,
        snapshot: &SnapshotManifest,
        cluster: String,
        epoch: u64,
    ) -> io::Result<Backup> {
        let state = state_dir(dir);
        let summary = State::summarize(&state).map_err(|fault| damaged(fault.to_string()))?;
        let text = summary.encode();
        let manifest = BackupManifest {
            cluster,
            epoch,
            applied: snapshot.applied.clone(),
            summary: (text.len() as u64, blake3::hash(&text).into()),
            files: snapshot.files.clone(),
        };
        let head = [manifest.encode().into_bytes(), text];
        for (name, bytes) in [MANIFEST, SUMMARY].iter().zip(&head) {
            check_head(name, bytes.len() as u64)?;
        }
        manifest.check_names().map_err(damaged)?;
        Ok(Backup {
            manifest,
            summary,
            head,
            state,
        })
    }

    /// Returns the size of the whole backup in bytes.
    pub fn size(&self) -> u64 {
        let head = self.head.iter().map(|bytes| entry_len(bytes.len() as u64));
        let files = self.manifest.files.iter().map(|file| entry_len(file.size));
        let tail = entry_len(END_LEN) + (TAIL_BLOCKS * BLOCK) as u64;
        head.chain(files).sum::<u64>() + tail
    }

    /// Writes the whole backup to `out`. Checks every file against the manifest while reading it. This call blocks the thread.
    ///
    /// # Errors
    /// If a file cannot be read or has changed, or if `out` fails. The data written so far is then useless, because readers
    /// refuse an incomplete backup.
    pub fn write(&self, out: impl Write) -> io::Result<()> {
        let mut out = Hashing {
            out,
            hasher: blake3::Hasher::new(),
        };
        for (name, bytes) in [MANIFEST, SUMMARY].iter().zip(&self.head) {
            out.entry(name, bytes)?;
        }
        for file in &self.manifest.files {
            out.put(&header(&path_of(file), file.size))?;
            out.copy(&self.state.join(&file.name), file)?;
            out.pad(file.size)?;
        }
        let end = end_text(&out.hasher.finalize());
        out.entry(END, end.as_bytes())?;
        out.put(&[0; TAIL_BLOCKS * BLOCK])?;
        out.out.flush()
    }
}

/// Writer that computes a hash of all bytes that it has written.
struct Hashing<W> {
    out: W,
    hasher: blake3::Hasher,
}

impl<W: Write> Hashing<W> {
    fn put(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.hasher.update(bytes);
        self.out.write_all(bytes)
    }

    fn pad(&mut self, size: u64) -> io::Result<()> {
        self.put(&[0; BLOCK][..padding(size)])
    }

    /// Writes the file `name`, whose content is `bytes`.
    fn entry(&mut self, name: &str, bytes: &[u8]) -> io::Result<()> {
        let size = bytes.len() as u64;
        self.put(&header(name, size))?;
        self.put(bytes)?;
        self.pad(size)
    }

    /// Writes the content of the file at `path`. Fails if the file does not match `entry`.
    fn copy(&mut self, path: &Path, entry: &FileEntry) -> io::Result<()> {
        let mut file = File::open(path)?.take(entry.size);
        let mut hasher = blake3::Hasher::new();
        let mut buffer = vec![0; PIECE_LEN];
        loop {
            let read = file.read(&mut buffer)?;
            if read == 0 {
                break;
            }
            hasher.update(&buffer[..read]);
            self.put(&buffer[..read])?;
        }
        match hasher.finalize() == entry.hash {
            true => Ok(()),
            false => Err(damaged(format!("file {} has changed", path.display()))),
        }
    }
}

/// A part of a backup that is being read. The caller must not rely on any part until the whole backup has been read without an
/// error.
#[derive(Debug)]
pub enum Content<'a> {
    /// The manifest and the summary of the backup.
    Head(&'a BackupManifest, &'a Summary),
    /// The start of a state file.
    File(&'a FileEntry),
    /// The next piece of the current file.
    Piece(&'a [u8]),
    /// The end of the current file. The hash of the file matches the manifest.
    Whole,
}

/// Reads a whole backup from `input`, and passes its parts to `each` in order. This call blocks the thread.
///
/// # Errors
/// If the backup is incomplete, is damaged or has a newer format (`InvalidData`), or if `input` or `each` fails.
pub fn read(
    input: impl Read,
    mut each: impl FnMut(Content<'_>) -> io::Result<()>,
) -> io::Result<(BackupManifest, Summary)> {
    let mut input = Input::new(input);
    let (manifest, summary) = input.head()?;
    each(Content::Head(&manifest, &summary))?;
    for file in &manifest.files {
        let name = path_of(file);
        input.expect(&name, file.size)?;
        each(Content::File(file))?;
        let mut hasher = blake3::Hasher::new();
        input.pieces(&name, file.size, |piece| {
            hasher.update(piece);
            each(Content::Piece(piece))
        })?;
        check_hash(&name, &file.hash, &hasher.finalize())?;
        each(Content::Whole)?;
    }
    input.end()?;
    Ok((manifest, summary))
}

/// Reads the manifest and the summary, which are at the beginning of a backup. Does not read the rest.
///
/// # Errors
/// If the beginning of the backup is incomplete, is damaged or has a newer format, or if `input` fails.
pub fn head(input: impl Read) -> io::Result<(BackupManifest, Summary)> {
    Input::new(input).head()
}

/// Reader that computes a hash of all bytes that it has read.
struct Input<R> {
    input: R,
    hasher: blake3::Hasher,
    at: u64,
}

impl<R: Read> Input<R> {
    fn new(input: R) -> Input<R> {
        Input {
            input,
            hasher: blake3::Hasher::new(),
            at: 0,
        }
    }

    fn head(&mut self) -> io::Result<(BackupManifest, Summary)> {
        let mut first = [0; BLOCK];
        self.fill(&mut first)?;
        if first[16..20] == BOLT_MAGIC {
            return Err(damaged(
                "it is a snapshot of etcd, not a backup of Quorate: restore it with `etcdutl snapshot restore`, \
                 start a temporary etcd on it, and copy that with `quorate etcd import`",
            ));
        }
        let size = size_in(&first).filter(|size| first == header(MANIFEST, *size));
        let size = size.ok_or_else(|| {
            damaged("it is not a backup, or its beginning is damaged. If it is compressed, unpack it first")
        })?;
        let bytes = self.held(MANIFEST, size)?;
        let manifest = BackupManifest::decode(&bytes).map_err(|what| wrong(MANIFEST, &what))?;
        let (size, hash) = manifest.summary;
        self.expect(SUMMARY, size)?;
        let bytes = self.held(SUMMARY, size)?;
        check_hash(SUMMARY, &hash, &blake3::hash(&bytes))?;
        let summary = Summary::decode(&bytes).map_err(|what| wrong(SUMMARY, &what))?;
        Ok((manifest, summary))
    }

    /// Reads the next header. Fails unless it is the header of a file called `name` with `size` bytes.
    fn expect(&mut self, name: &str, size: u64) -> io::Result<()> {
        let mut found = [0; BLOCK];
        self.fill(&mut found)?;
        match found == header(name, size) {
            true => Ok(()),
            false => Err(damaged(format!(
                "the data at byte {} is not the expected file {name} of {size} bytes",
                self.at - BLOCK as u64
            ))),
        }
    }

    /// Reads the content of the file `name`, which has `size` bytes, into memory.
    fn held(&mut self, name: &str, size: u64) -> io::Result<Vec<u8>> {
        check_head(name, size)?;
        // The vector grows piece by piece, so that a wrong size in a header does not cause a large allocation.
        let mut bytes = Vec::new();
        self.pieces(name, size, |piece| {
            bytes.extend_from_slice(piece);
            Ok(())
        })?;
        Ok(bytes)
    }

    /// Reads the content of the file `name`, which has `size` bytes, and passes it to `each` in pieces. Then reads the padding.
    fn pieces(
        &mut self,
        name: &str,
        size: u64,
        mut each: impl FnMut(&[u8]) -> io::Result<()>,
    ) -> io::Result<()> {
        let mut buffer = vec![0; PIECE_LEN];
        let mut left = size;
        while left > 0 {
            let len = usize::try_from(left).map_or(PIECE_LEN, |left| left.min(PIECE_LEN));
            self.fill(&mut buffer[..len])?;
            each(&buffer[..len])?;
            left -= len as u64;
        }
        let rest = &mut buffer[..padding(size)];
        self.fill(rest)?;
        match rest.iter().all(|byte| *byte == 0) {
            true => Ok(()),
            false => Err(wrong(name, "there is unexpected data after its end")),
        }
    }

    /// Verifies the hash at the end of the backup, and checks that nothing follows it.
    fn end(&mut self) -> io::Result<()> {
        let wanted = end_text(&self.hasher.finalize());
        self.expect(END, END_LEN)?;
        if self.held(END, END_LEN)? != wanted.as_bytes() {
            return Err(damaged(
                "the hash of the backup does not match the hash at its end",
            ));
        }
        let mut tail = [0; TAIL_BLOCKS * BLOCK];
        self.fill(&mut tail)?;
        let more = self.input.read(&mut [0])?;
        match more == 0 && tail.iter().all(|byte| *byte == 0) {
            true => Ok(()),
            false => Err(damaged("there is unexpected data after its end")),
        }
    }

    fn fill(&mut self, buffer: &mut [u8]) -> io::Result<()> {
        self.input
            .read_exact(buffer)
            .map_err(|error| match error.kind() {
                ErrorKind::UnexpectedEof => damaged(format!(
                    "it is incomplete: it ends after {} bytes or a little later",
                    self.at
                )),
                _ => error,
            })?;
        self.hasher.update(buffer);
        self.at += buffer.len() as u64;
        Ok(())
    }
}

fn check_hash(name: &str, wanted: &[u8; 32], found: &blake3::Hash) -> io::Result<()> {
    match found.as_bytes() == wanted {
        true => Ok(()),
        false => Err(wrong(
            name,
            &format!("its hash {found} does not match the manifest"),
        )),
    }
}

fn wrong(name: &str, what: &str) -> io::Error {
    damaged(format!("file {name} of the backup: {what}"))
}

/// Reads the whole backup from `input`, and writes its state to the directory `root`, which must be absent or empty. On return,
/// the state is durable. After an error, the files in `root` are not a valid state. This call blocks the thread.
///
/// # Errors
/// If the backup is invalid (see [`read`]), or if the disk fails.
pub fn unpack(input: impl Read, root: &Path) -> io::Result<(BackupManifest, Summary)> {
    let dir = State::first_dir(root);
    fs::create_dir_all(&dir)?;
    let mut open: Option<File> = None;
    let told = read(input, |content| {
        match content {
            Content::Head(..) => {}
            Content::File(file) => open = Some(File::create_new(dir.join(&file.name))?),
            Content::Piece(bytes) => opened(&mut open)?.write_all(bytes)?,
            Content::Whole => opened(&mut open)?.sync_all()?,
        }
        Ok(())
    })?;
    State::adopt(root)?;
    Ok(told)
}

fn opened(open: &mut Option<File>) -> io::Result<&mut File> {
    open.as_mut()
        .ok_or_else(|| damaged("the backup has data before its first file"))
}

/// Verifies the state that [`unpack`] has written to `root`: replays its journal, and compares the result with the stored state,
/// the manifest and the summary. Returns all problems that were found. Does not change any file. This call blocks the thread while it
/// reads the whole state.
///
/// # Errors
/// If the state cannot be opened.
pub fn check(
    root: &Path,
    manifest: &BackupManifest,
    summary: &Summary,
) -> Result<Vec<String>, OpenError> {
    let held = State::inspect_checkpoint(&State::first_dir(root))?;
    let report = State::verify(root)?;
    let mut problems = report.problems.clone();
    if held != manifest.applied {
        problems.push(format!(
            "the state ends at {:?}, but the manifest says {:?}",
            held.log_id, manifest.applied.log_id
        ));
    }
    if report.digest != manifest.applied.digest {
        problems.push(format!(
            "the journal gives digest {}, but the manifest says {}",
            blake3::Hash::from_bytes(report.digest),
            blake3::Hash::from_bytes(manifest.applied.digest)
        ));
    }
    let found = report.summary();
    if found != *summary {
        problems.extend(differences(&found, summary));
    }
    Ok(problems)
}

/// Describes the differences between `found`, the summary of the state, and `told`, the summary in the backup.
fn differences(found: &Summary, told: &Summary) -> Vec<String> {
    let counts = [
        ("accounts", found.accounts, told.accounts),
        ("transfers", found.transfers, told.transfers),
        ("transfers refused permanently", found.refused, told.refused),
        ("keys", found.keys, told.keys),
        (
            "idempotency keys",
            found.idempotency_keys,
            told.idempotency_keys,
        ),
    ];
    let differ = counts.iter().filter(|(_, found, told)| found != told);
    let mut problems: Vec<String> = differ
        .map(|(what, found, told)| {
            format!("the state has {found} {what}, but the summary says {told}")
        })
        .collect();
    if found.ledgers != told.ledgers {
        problems.push(format!(
            "the state has the ledgers {:?}, but the summary says {:?}",
            found.ledgers, told.ledgers
        ));
    }
    problems
}

/// Returns the name of a state file in the archive.
fn path_of(file: &FileEntry) -> String {
    format!("{STATE}/{}", file.name)
}

/// Returns the content of the file `end`. `hash` is the hash of everything in the archive before that file.
fn end_text(hash: &blake3::Hash) -> String {
    format!("{}\n", hash.to_hex())
}

/// Fails if the manifest or the summary is longer than [`HEAD_LEN_MAX`]. `name` is the name of the file, and `size` is its length
/// in bytes.
fn check_head(name: &str, size: u64) -> io::Result<()> {
    match size <= HEAD_LEN_MAX {
        true => Ok(()),
        false => Err(wrong(
            name,
            &format!("{size} bytes are too many; the maximum is {HEAD_LEN_MAX}"),
        )),
    }
}

/// Headers and padding follow the tar format (POSIX ustar). A reader compares each header with the header that this module would
/// write. There is therefore exactly one valid archive for each set of files.
///
/// Returns the number of zero bytes that follow a file of `size` bytes, so that the next header begins on a new block.
fn padding(size: u64) -> usize {
    let over = usize::try_from(size % BLOCK as u64).expect("less than a block");
    (BLOCK - over) % BLOCK
}

/// Returns the space that a file of `size` bytes takes in the archive, in bytes. This includes the header and the padding.
fn entry_len(size: u64) -> u64 {
    (BLOCK + padding(size)) as u64 + size
}

/// Returns the header of a file, with mode 644, owner 0 and time 0.
///
/// # Panics
/// If the name is longer than [`NAME_LEN_MAX`].
fn header(name: &str, size: u64) -> [u8; BLOCK] {
    let mut block = [0; BLOCK];
    let mut put = |at: usize, bytes: &[u8]| block[at..at + bytes.len()].copy_from_slice(bytes);
    assert!(name.len() <= NAME_LEN_MAX, "{name:?} is too long");
    put(0, name.as_bytes());
    put(100, b"0000644\0");
    put(108, b"0000000\0");
    put(116, b"0000000\0");
    if size < OCTAL_MAX {
        put(124, format!("{size:011o}\0").as_bytes());
    } else {
        put(124, &[0x80, 0, 0, 0]);
        put(128, &size.to_be_bytes());
    }
    put(136, b"00000000000\0");
    put(148, b"        ");
    put(156, b"0");
    put(257, b"ustar\x0000");
    let sum: u32 = block.iter().copied().map(u32::from).sum();
    block[148..156].copy_from_slice(format!("{sum:06o}\0 ").as_bytes());
    block
}

/// Returns the file size in a header, or `None` if the field is not valid.
fn size_in(header: &[u8; BLOCK]) -> Option<u64> {
    if header[124] == 0x80 {
        let bytes = header[128..136].try_into().expect("eight bytes");
        return Some(u64::from_be_bytes(bytes));
    }
    let digits = std::str::from_utf8(&header[124..135]).ok()?;
    u64::from_str_radix(digits, 8).ok()
}
