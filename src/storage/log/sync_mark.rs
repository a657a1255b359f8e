//! The sync mark of the log. This small file records the end of the durable part of the log.
//!
//! After a power cut, the end of the log may be damaged. The log alone does not show whether this
//! is a torn tail, which was never acknowledged, or whether acknowledged records are lost. With the
//! sync mark, the node can distinguish the two cases. The sync mark is written after each sync of
//! the log and before the acknowledgement, but it is not synced immediately. If only the process
//! was killed, the sync mark is therefore up to date. The sync mark is synced a few times per
//! second, so it can be slightly out of date after a power cut. The sync mark is never ahead of the
//! log. The position in the sync mark never decreases, because the stream of records only grows:
//! even a truncation is written as a record.
//!
//! The file has two slots of 4 KiB. All writes between two syncs of the file go to the same slot. After each sync, the writes go
//! to the other slot. At least one slot is therefore intact after a power cut. For the same reason, the first write after the log
//! is opened goes to the slot that may not be durable. The content of a slot fits into its first 512 bytes, which are one sector.

use std::io;
use std::io::IoSlice;
use std::sync::Arc;

use super::disk::{Disk, File, preallocate, read_all};
use super::record::{
    BLOCK, BLOCK_LEN, BlockError, Chain, Position, Reader, checksummed_block, open_block,
    put_log_id, put_text, put_vote,
};
use super::shape::{LogState, Shape};

#[cfg(test)]
mod tests;

/// Name of the file of the sync mark.
pub const NAME: &str = "witness";

/// Maximum length of the content of a slot, including its checksum. This is one sector, which a disk writes either completely or
/// not at all.
const SECTOR_LEN: usize = 512;

const MAGIC: [u8; 8] = *b"QUORWIT\0";

/// Content of the sync mark: the state of the log when the mark was written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SyncMark {
    /// Uuid of the node that the log belongs to.
    pub uuid: String,
    /// Number of times that the sync mark has been written. This number shows which slot is newer.
    pub sequence: u64,
    /// Number of times that the log has been opened.
    pub epoch: u64,
    /// True if the log was closed cleanly, after everything was synced.
    pub clean: bool,
    /// End of the durable part of the stream of records.
    pub position: Position,
    /// Chain hash of all records before `position`.
    pub chain: Chain,
    /// State of the log at `position`, without the id of the last committed entry.
    pub state: LogState,
}

impl SyncMark {
    /// Returns whether the log matches the sync mark. `chain` and `shape` are the chain hash and
    /// the state of the log at [`SyncMark::position`].
    pub fn agrees(&self, chain: Chain, shape: &Shape) -> bool {
        let state = LogState {
            committed: None,
            ..shape.state
        };
        self.chain == chain && self.state == state
    }

    fn encode(&self) -> Vec<u8> {
        let mut out = Vec::with_capacity(SECTOR_LEN);
        out.extend_from_slice(&self.sequence.to_le_bytes());
        out.extend_from_slice(&self.epoch.to_le_bytes());
        out.push(u8::from(self.clean));
        out.extend_from_slice(&self.position.segment.to_le_bytes());
        out.extend_from_slice(&self.position.offset.to_le_bytes());
        out.extend_from_slice(&self.chain.0);
        put_vote(&mut out, self.state.vote);
        put_log_id(&mut out, self.state.last);
        put_log_id(&mut out, self.state.purged);
        put_text(&mut out, &self.uuid);
        let mut slot = checksummed_block(MAGIC, &out, SECTOR_LEN);
        slot.resize(BLOCK_LEN, 0);
        slot
    }

    fn decode(slot: &[u8]) -> Result<SyncMark, BlockError> {
        let mut reader = open_block(MAGIC, slot, SECTOR_LEN)?;
        // Both numbers grow by one when the log is opened.
        let number = |reader: &mut Reader<'_>| reader.u64().filter(|number| *number < u64::MAX);
        let mark = (|| {
            Some(SyncMark {
                sequence: number(&mut reader)?,
                epoch: number(&mut reader)?,
                clean: reader.flag()?,
                position: Position {
                    segment: reader.u32()?,
                    offset: reader.u64()?,
                },
                chain: Chain(reader.array()?),
                state: LogState {
                    vote: reader.vote()?,
                    last: reader.log_id()?,
                    purged: reader.log_id()?,
                    committed: None,
                },
                uuid: reader.text()?.to_owned(),
            })
        })();
        mark.ok_or(BlockError::Unreadable)
    }
}

/// Returns the newest intact sync mark, and the number of the slot for the next write. This is the
/// slot that may not be durable: the damaged slot if there is one, and otherwise the newer slot. If
/// no slot can be used, `Err` holds the reason.
pub fn load<D: Disk>(disk: &D) -> Result<(SyncMark, usize), String> {
    let file = disk.open(NAME).map_err(|error| error.to_string())?;
    let bytes = read_all(&*file).map_err(|error| error.to_string())?;
    let slot = |at: usize| SyncMark::decode(bytes.get(at * BLOCK_LEN..).unwrap_or_default());
    match (slot(0), slot(1)) {
        (Err(newer @ BlockError::Newer(_)), _) | (_, Err(newer @ BlockError::Newer(_))) => {
            Err(newer.to_string())
        }
        (Ok(first), Ok(second)) if second.sequence > first.sequence => Ok((second, 1)),
        (Ok(first), Ok(_)) => Ok((first, 0)),
        (Ok(first), Err(_)) => Ok((first, 1)),
        (Err(_), Ok(second)) => Ok((second, 0)),
        (Err(first), Err(second)) => Err(format!("slot 0 has {first}, slot 1 has {second}")),
    }
}

/// The file of the sync mark, open for writing.
pub struct SyncMarkFile {
    file: Arc<dyn File>,
    /// Number of the slot for the next write. The other slot is synced and holds an older sync
    /// mark.
    hot: usize,
    dirty: bool,
}

impl SyncMarkFile {
    /// Creates the file with `mark` in both slots and syncs it. The caller must sync the directory.
    pub fn create<D: Disk>(disk: &D, mark: &SyncMark) -> io::Result<()> {
        let file = disk.create(NAME)?;
        preallocate(&*file, 2 * BLOCK)?;
        let slot = mark.encode();
        file.write(0, &[IoSlice::new(&slot), IoSlice::new(&slot)])?;
        file.sync()
    }

    /// Opens the file for writing. The next write goes to slot `hot`.
    pub fn open<D: Disk>(disk: &D, hot: usize) -> io::Result<SyncMarkFile> {
        Ok(SyncMarkFile {
            file: disk.open_to_write(NAME)?,
            hot,
            dirty: false,
        })
    }

    /// Writes `mark` to the file, but does not sync the file.
    pub fn write(&mut self, mark: &SyncMark) -> io::Result<()> {
        let offset = BLOCK * u64::from(self.hot == 1);
        self.file.write(offset, &[IoSlice::new(&mark.encode())])?;
        self.dirty = true;
        Ok(())
    }

    /// Returns whether the newest sync mark is not synced yet.
    pub fn is_dirty(&self) -> bool {
        self.dirty
    }

    /// Syncs the newest sync mark and switches to the other slot.
    pub fn sync(&mut self) -> io::Result<()> {
        if self.dirty {
            self.file.sync()?;
            // The slot changes only here. If each write changed it, both slots could be unsynced, and a power cut could tear
            // both.
            self.hot = 1 - self.hot;
            self.dirty = false;
        }
        Ok(())
    }
}
