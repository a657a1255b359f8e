//! A file on the simulated disk: the content that processes see, the synced content, and the unsynced sectors.

use std::collections::BTreeMap;

/// Size of a sector in bytes. A disk writes a sector atomically.
pub const SECTOR: usize = 512;

#[derive(Clone, Debug, Default)]
pub(super) struct Inode {
    /// The content that processes see: the data that was written last, synced or not.
    pub seen: Vec<u8>,
    pub synced: Vec<u8>,
    /// Sectors that were written after the last successful sync, by sector number.
    pub loose: BTreeMap<usize, Loose>,
}

/// An unsynced sector, with all contents that it has had since its last sync. The oldest content comes first.
#[derive(Clone, Debug, Default)]
pub(super) struct Loose {
    pub versions: Vec<Vec<u8>>,
    /// True after a failed sync. The operating system then treats the sector as synced, so later syncs do not write it.
    pub given_up: bool,
}

impl Inode {
    pub(super) fn as_synced(&self) -> Inode {
        Inode {
            seen: self.synced.clone(),
            synced: Vec::new(),
            loose: BTreeMap::new(),
        }
    }

    pub(super) fn sector(bytes: &[u8], sector: usize) -> Vec<u8> {
        let start = (sector * SECTOR).min(bytes.len());
        let mut content = bytes[start..bytes.len().min(start + SECTOR)].to_vec();
        content.resize(SECTOR, 0);
        content
    }

    /// Returns the possible contents of an unsynced sector after a power cut.
    pub(super) fn outcomes(&self, sector: usize) -> Vec<Vec<u8>> {
        let mut outcomes = vec![Inode::sector(&self.synced, sector)];
        let loose = &self.loose[&sector];
        for version in [&vec![0; SECTOR]].into_iter().chain(&loose.versions) {
            if !outcomes.contains(version) {
                outcomes.push(version.clone());
            }
        }
        outcomes
    }

    pub(super) fn put(&mut self, sector: usize, content: &[u8]) {
        let start = sector * SECTOR;
        if self.seen.len() < start + SECTOR {
            self.seen.resize(start + SECTOR, 0);
        }
        self.seen[start..start + SECTOR].copy_from_slice(content);
    }

    pub(super) fn write(&mut self, offset: usize, bytes: &[u8]) {
        if bytes.is_empty() {
            return;
        }
        let end = offset + bytes.len();
        if self.seen.len() < end {
            self.seen.resize(end, 0);
        }
        self.seen[offset..end].copy_from_slice(bytes);
        for sector in offset / SECTOR..=(end - 1) / SECTOR {
            let content = Inode::sector(&self.seen, sector);
            let loose = self.loose.entry(sector).or_default();
            loose.versions.push(content);
            loose.given_up = false;
        }
    }

    pub(super) fn sync(&mut self) {
        let Inode {
            seen,
            synced,
            loose,
        } = self;
        synced.resize(seen.len(), 0);
        loose.retain(|sector, loose| {
            if loose.given_up {
                return true;
            }
            let start = sector * SECTOR;
            let end = seen.len().min(start + SECTOR);
            synced[start..end].copy_from_slice(&seen[start..end]);
            false
        });
    }
}
