//! Reads the files of one snapshot for peers, and remembers if one of them fails.
//!
//! A peer can only refuse a damaged file and ask again. The sender must therefore find the damage itself, or it would offer the
//! same snapshot for ever.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::OnceLock;

use parking_lot::Mutex;
use quorate_storage::snapshot::FileEntry;

#[derive(Debug, Default)]
pub struct Outflow {
    /// For each peer, the file that it has read from the beginning and without a gap.
    hashed: Mutex<BTreeMap<u64, Hashed>>,
    damage: OnceLock<(FileEntry, String)>,
}

#[derive(Debug)]
struct Hashed {
    name: String,
    hasher: blake3::Hasher,
}

impl Outflow {
    /// Returns the first file that has failed, with the reason.
    pub fn damage(&self) -> Option<&(FileEntry, String)> {
        self.damage.get()
    }

    /// Reads `len` bytes of the file `entry` at `path` for `peer`. Blocking.
    pub fn read(
        &self,
        peer: u64,
        (path, entry): (&Path, &FileEntry),
        offset: u64,
        len: u64,
    ) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; usize::try_from(len).expect("a chunk is small")];
        let read = File::open(path).and_then(|file| file.read_exact_at(&mut bytes, offset));
        if let Err(error) = read {
            let why = format!("cannot read {} on this node: {error}", path.display());
            self.damage.get_or_init(|| (entry.clone(), why.clone()));
            return Err(io::Error::new(error.kind(), why));
        }
        // The peer gets the end of a wrong file too, because only then does it delete the rest.
        let hash = self.hash(peer, entry, offset, &bytes);
        if hash.is_some_and(|hash| hash != entry.hash) {
            let why = format!("{} does not match its hash", path.display());
            self.damage.get_or_init(|| (entry.clone(), why));
        }
        Ok(bytes)
    }

    /// Returns the hash of the file if `bytes` complete it. A transfer that began in the middle has none. If such a file is
    /// wrong, the peer asks for all of it the next time.
    fn hash(&self, peer: u64, entry: &FileEntry, offset: u64, bytes: &[u8]) -> Option<[u8; 32]> {
        let earlier = self.hashed.lock().remove(&peer);
        let mut hashed = if offset == 0 {
            Hashed {
                name: entry.name.clone(),
                hasher: blake3::Hasher::new(),
            }
        } else {
            earlier.filter(|of| of.name == entry.name && of.hasher.count() == offset)?
        };
        hashed.hasher.update(bytes);
        if hashed.hasher.count() == entry.size {
            return Some(hashed.hasher.finalize().into());
        }
        self.hashed.lock().insert(peer, hashed);
        None
    }
}
