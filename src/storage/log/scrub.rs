//! Background check of the log while it is in use. The check covers all segments except the one that is being written. Damage to
//! these segments could otherwise remain unnoticed for a long time. Without the check, these segments are read only when a
//! follower needs their entries or when the node restarts.

use std::io;
use std::sync::Arc;

use super::Log;
use super::disk::File;
use super::record::{BLOCK, BLOCK_LEN, Chain, HEADER_LEN, Head, first_len, read_record};
use super::scan::segment_name;

/// Maximum number of bytes in one read.
const PIECE_LEN: usize = 1 << 20;

impl Log {
    /// Reads every segment except the one that is being written, and checks that each segment continues the previous one. After
    /// each read, `pace` receives the number of bytes read. `pace` limits the rate by waiting, and returns false to stop the
    /// check. The check needs memory for a piece of 1 MiB, or for the largest record if that is longer. This call blocks the
    /// thread.
    ///
    /// # Errors
    /// If the disk fails, or if a segment is damaged (`InvalidData`). The text says where the damage is.
    pub fn scrub(&self, pace: &mut dyn FnMut(u64) -> bool) -> io::Result<()> {
        let files: Vec<(u32, Arc<dyn File>)> = {
            let inner = self.shared().lock();
            inner
                .files
                .iter()
                .map(|(number, file)| (*number, file.clone()))
                .collect()
        };
        for pair in files.windows(2) {
            let [(number, file), (next, after)] = pair else {
                unreachable!("windows of two");
            };
            let Some((at, chain, why)) = walk(*number, &**file, pace)? else {
                return Ok(());
            };
            let mut head = vec![0; BLOCK_LEN];
            after.read(0, &mut head)?;
            let head = Head::decode(&head).map_err(|why| damaged(*next, 0, &why.to_string()))?;
            if head.chain != chain {
                return Err(damaged(*number, at, why));
            }
        }
        Ok(())
    }
}

/// Reads the records of segment `number`. Returns the offset after the last record, the chain hash after that record, and the
/// reason why no other record follows. Returns `None` if `pace` has stopped the check.
fn walk(
    number: u32,
    file: &dyn File,
    pace: &mut dyn FnMut(u64) -> bool,
) -> io::Result<Option<(u64, Chain, &'static str)>> {
    let mut window = LoadedPart {
        file,
        length: file.length()?,
        bytes: Vec::new(),
        start: 0,
    };
    if !window.hold(0, BLOCK_LEN, pace)? {
        return Ok(None);
    }
    let head = Head::decode(window.from(0)).map_err(|why| damaged(number, 0, &why.to_string()))?;
    if head.segment != number {
        return Err(damaged(number, 0, "the file contains another segment"));
    }
    let (mut at, mut chain) = (BLOCK, head.chain);
    loop {
        if !window.hold(at, HEADER_LEN, pace)? {
            return Ok(None);
        }
        let len = first_len(window.from(at));
        if !window.hold(at, len, pace)? {
            return Ok(None);
        }
        match read_record(window.from(at), 0, chain) {
            Ok((_, end, next)) => (at, chain) = (at + end as u64, next),
            Err(why) => return Ok(window.pass(pace)?.then_some((at, chain, why))),
        }
    }
}

/// The part of a file that is in memory. This is one piece of the file, or several pieces if a record is longer than a piece.
struct LoadedPart<'a> {
    file: &'a dyn File,
    /// Length of the file.
    length: u64,
    bytes: Vec<u8>,
    /// Offset of `bytes` in the file.
    start: u64,
}

impl LoadedPart<'_> {
    fn end(&self) -> u64 {
        self.start + self.bytes.len() as u64
    }

    /// Returns the bytes in memory from offset `at` of the file onward.
    fn from(&self, at: u64) -> &[u8] {
        let from = usize::try_from(at - self.start).ok();
        from.and_then(|from| self.bytes.get(from..))
            .unwrap_or_default()
    }

    /// Reads until memory contains `len` bytes from offset `at` onward, or all bytes up to the end of the file. Bytes before `at`
    /// may be removed from memory. Returns false if `pace` has stopped the check.
    fn hold(&mut self, at: u64, len: usize, pace: &mut dyn FnMut(u64) -> bool) -> io::Result<bool> {
        while self.end() < self.length.min(at + len as u64) {
            let held = self.from(at).len();
            self.bytes.drain(..self.bytes.len() - held);
            self.start = at;
            if !self.read(pace)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Reads the rest of the file, but does not keep it in memory. Returns false if `pace` has stopped the check.
    fn pass(&mut self, pace: &mut dyn FnMut(u64) -> bool) -> io::Result<bool> {
        while self.end() < self.length {
            self.start = self.end();
            self.bytes.clear();
            if !self.read(pace)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Reads the next piece of the file. Returns false if `pace` has stopped the check.
    fn read(&mut self, pace: &mut dyn FnMut(u64) -> bool) -> io::Result<bool> {
        let (from, held) = (self.end(), self.bytes.len());
        let left = usize::try_from(self.length - from).unwrap_or(usize::MAX);
        self.bytes.resize(held + left.min(PIECE_LEN), 0);
        let read = self.file.read(from, &mut self.bytes[held..])?;
        self.bytes.truncate(held + read);
        if read == 0 {
            // The file has become shorter since its length was read.
            self.length = from;
        }
        Ok(pace(read as u64))
    }
}

fn damaged(number: u32, at: u64, why: &str) -> io::Error {
    let name = segment_name(number);
    io::Error::new(
        io::ErrorKind::InvalidData,
        format!("file {name}, offset {at}: {why}"),
    )
}
