//! Encoding of a log entry: a header, followed by the commands of any number of clients. The leader encodes an entry
//! once. The same bytes are then written to the log, sent to the other nodes and applied.
//!
//! The header has little-endian numbers: format version u8, version of the rules u8, flags u16, number of
//! commands u32, time set by the leader u64 (nanoseconds since 1970). After the header, each command has its length u32
//! and its bytes: see [`super::commands`].
//!
//! An entry without commands is called a *tick*. It advances log time and removes expired idempotency keys.
//!
//! Each command has exactly one encoding. Any bytes can be decoded safely: the result is either the commands or an
//! error that describes the problem, and the allocated memory is at most a small multiple of the input.

#[cfg(test)]
mod tests;

use crate::bytes::{DecodeError, Reader};
use crate::commands::Command;
use crate::commands::revision_of_time;
use crate::{authors, since};

/// Version of the layout of an entry.
pub const FORMAT: u8 = 1;
/// Highest cluster version to which this program raises a cluster. It is one number for the rules,
/// the records, the replies and the format of the state. Each command states the version that it
/// needs ([`Command::cluster_version`], [`crate::since`]). New commands add one to this
/// number. An entry that names a higher version than the state has raises the version of the state
/// ([`switch`]). A node that does not know this version must be upgraded to apply the entry.
pub const CLUSTER_VERSION: u8 = 8;
/// Lowest cluster version at which this release accepts writes. It is the highest one of the previous release, beside whose
/// nodes this one must work. A leader raises a lower version at once.
pub const CLUSTER_VERSION_MIN: u8 = 7;
/// Maximum size of an entry in bytes (4 MiB). The leader checks this limit before it proposes an entry. Decoding does
/// not check it, because a committed entry must be applied even if it is larger.
pub const ENTRY_LEN_MAX: usize = 4 << 20;
/// Length of the header, which precedes the first command, in bytes.
pub const HEADER_LEN: usize = 16;
/// The only flag of the header: see [`save_space`]. The other bits are reserved.
const SAVES_SPACE: u16 = 1;

/// Appends one command to `out` in the form that log entries contain: its length, and then its bytes.
///
/// # Panics
/// If an id, a length or a count in the command is not valid. The caller must check these values first.
#[inline]
pub fn encode_command(command: &Command<'_>, out: &mut Vec<u8>) {
    encode_authored(None, command, out);
}

/// Does the same as [`encode_command`]. An `author` needs the cluster version [`since::AUTHORS`].
#[inline]
pub fn encode_authored(author: Option<&str>, command: &Command<'_>, out: &mut Vec<u8>) {
    let start = out.len();
    out.extend_from_slice(&[0; 4]);
    if let Some(author) = author {
        authors::encode(author, out);
    }
    command.encode(out);
    let len = u32::try_from(out.len() - start - 4).expect("the largest command is far below 4 GiB");
    out[start..start + 4].copy_from_slice(&len.to_le_bytes());
}

/// Writes the header of an entry with `count` commands into the first [`HEADER_LEN`] bytes of `entry`. `stamp_ns` is
/// the time set by the leader.
#[inline]
pub fn write_header(entry: &mut [u8], count: u32, stamp_ns: u64) {
    entry[0] = FORMAT;
    entry[1] = since::FIRST;
    entry[2..4].fill(0);
    entry[4..8].copy_from_slice(&count.to_le_bytes());
    entry[8..16].copy_from_slice(&stamp_ns.to_le_bytes());
}

/// Marks a complete `entry` as proposed while the disk of the leader is nearly full. It then copies
/// no large values, so that deleting them frees space. `cluster_version` is that of the state.
pub fn save_space(entry: &mut [u8], cluster_version: u8) {
    // The flag would raise a lower cluster version.
    if cluster_version >= since::LARGE_COPIES {
        entry[1] = entry[1].max(since::LARGE_COPIES);
        entry[2..4].copy_from_slice(&SAVES_SPACE.to_le_bytes());
    }
}

/// Builds the entry that raises the cluster version. It has no commands. Only the leader proposes
/// it, once every member knows the new cluster version.
pub fn switch(version: u8) -> Vec<u8> {
    let mut entry = assemble(&[], 0);
    entry[1] = version;
    entry
}

/// Builds the first entry of a cluster that continues a backup or a single remaining node. It lets
/// the revisions continue above those of the old cluster, and raises the cluster version to
/// `version`. `now_ns` is the time in nanoseconds since 1970.
pub fn new_epoch(now_ns: u64, version: u8) -> Vec<u8> {
    // The same backup can be restored twice, so a fixed step would repeat revisions.
    let command = Command::SkipRevisions {
        to: revision_of_time(now_ns),
    };
    let mut entry = assemble(&[command], 0);
    entry[1] = version;
    entry
}

/// Builds a complete entry from `commands`. A running node uses this function only for entries without commands,
/// because the leader encodes each client command as soon as it arrives.
pub fn assemble(commands: &[Command<'_>], stamp_ns: u64) -> Vec<u8> {
    let mut entry = vec![0; HEADER_LEN];
    for command in commands {
        encode_command(command, &mut entry);
    }
    let count = u32::try_from(commands.len()).expect("commands of one entry are counted in a u32");
    write_header(&mut entry, count, stamp_ns);
    entry
}

/// A log entry whose header is decoded and checked. The commands are decoded later, by [`Entry::commands`].
#[derive(Clone, Copy, Debug)]
pub struct Entry<'a> {
    /// Time that the leader set when it proposed the entry, in nanoseconds since 1970. It is zero if the leader did not
    /// know a time that a majority of the clocks agreed on.
    pub stamp_ns: u64,
    /// Cluster version that the state has at least after this entry.
    pub cluster_version: u8,
    /// Number of commands. [`Entry::parse`] has checked that the entry is long enough for this number.
    pub count: u32,
    /// Set by [`save_space`].
    pub(crate) saves_space: bool,
    body: &'a [u8],
}

impl<'a> Entry<'a> {
    /// Decodes the header of an entry and checks it, including the versions of the format and the rules. An `Err`
    /// describes the problem.
    pub fn parse(bytes: &'a [u8]) -> Result<Entry<'a>, String> {
        let mut reader = Reader::new(bytes);
        let format = reader.u8("format version")?;
        if format != FORMAT {
            return Err(format!(
                "entry has format {format}, but this node supports {FORMAT}"
            ));
        }
        let version = reader.u8("rules version")?;
        if !(since::FIRST..=CLUSTER_VERSION).contains(&version) {
            let remedy = match version > since::FIRST {
                true => "run a newer version of Quorate",
                false => "no release wrote such an entry",
            };
            return Err(format!(
                "entry needs rules version {version}, but this node supports version {CLUSTER_VERSION}: {remedy}"
            ));
        }
        let flags = reader.u16("reserved")?;
        let saves_space = flags == SAVES_SPACE && version >= since::LARGE_COPIES;
        if flags != 0 && !saves_space {
            return Err("reserved bytes of the entry header are not zero".to_owned());
        }
        let count = reader.u32("command count")?;
        let stamp_ns = reader.u64("stamp")?;
        let body = reader.remainder();
        // The shortest possible command takes 5 bytes: its length and its kind.
        if u64::from(count) * 5 > body.len() as u64 {
            return Err(format!(
                "entry claims {count} commands in {} bytes",
                body.len()
            ));
        }
        Ok(Entry {
            stamp_ns,
            cluster_version: version,
            count,
            saves_space,
            body,
        })
    }

    /// Decodes the commands in order. If the entry is not valid, the last item is an `Err` that describes the problem.
    #[inline]
    pub fn commands(&self) -> impl Iterator<Item = Result<Command<'a>, String>> + use<'a> {
        self.authored().map(|item| item.map(|(_, command)| command))
    }

    /// Does the same as [`Entry::commands`], and adds the authors.
    #[inline]
    pub(crate) fn authored(&self) -> impl Iterator<Item = Result<Authored<'a>, String>> + use<'a> {
        let commands = Commands {
            reader: Reader::new(self.body),
            left: self.count,
            position: 0,
            done: false,
        };
        commands.map(|command| command.map_err(String::from))
    }
}

/// A command after its author.
pub(crate) type Authored<'a> = (Option<&'a str>, Command<'a>);

/// The iterator behind [`Entry::commands`].
struct Commands<'a> {
    reader: Reader<'a>,
    left: u32,
    position: u32,
    done: bool,
}

impl<'a> Iterator for Commands<'a> {
    type Item = Result<Authored<'a>, DecodeError>;

    #[inline]
    fn next(&mut self) -> Option<Self::Item> {
        if self.done {
            return None;
        }
        if self.left == 0 {
            self.done = true;
            return self.reader.end("the last command").err().map(Err);
        }
        let item =
            next_command(&mut self.reader).map_err(|error| error.within("command", self.position));
        self.left -= 1;
        self.position += 1;
        self.done = item.is_err();
        Some(item)
    }
}

fn next_command<'a>(reader: &mut Reader<'a>) -> Result<Authored<'a>, DecodeError> {
    let len = reader.u32("length")?;
    let bytes = reader.take(
        usize::try_from(len).map_err(|_| DecodeError::new("length is out of range"))?,
        "command",
    )?;
    let (author, bytes) = authors::split(bytes)?;
    Ok((author, Command::decode(&mut Reader::new(bytes))?))
}
