//! A simulated disk in memory, for tests. The simulation tracks which data is synced, and which data a crash can destroy.
//!
//! Reads return the data that was written last, even if it is not synced. A power cut affects each sector of 512 bytes
//! independently, and a sector is written either completely or not at all. After the power cut, a sector that was written since
//! the last sync of its file can contain its last synced content, any content that was written to it since then, or zeros.
//! Changes of names and of file lengths can also be lost if they are not synced. [`ModelDisk::uncertain`] lists all changes that
//! might or might not survive a power cut, and [`ModelDisk::after_power_cut`] applies one outcome for each of them.
//!
//! After a failed sync, unsynced sectors can be lost although reads still return them, and later syncs of the file report
//! success. Real operating systems behave in the same way.

use std::collections::BTreeMap;
use std::io;
use std::io::IoSlice;
use std::sync::{Arc, Condvar, Mutex, MutexGuard};

use self::inode::Inode;
pub use self::inode::SECTOR;
use super::disk::{Disk, File};

mod inode;

/// A directory on the simulated disk. Clones refer to the same directory.
#[derive(Clone, Debug, Default)]
pub struct ModelDisk {
    model: Arc<Mutex<Model>>,
    /// Notified when syncs no longer hang.
    released: Arc<Condvar>,
}

/// Syncs of a [`ModelDisk`] hang while this value lives.
#[derive(Debug)]
#[must_use]
pub struct Hang(ModelDisk);

impl Drop for Hang {
    fn drop(&mut self) {
        self.0.release();
    }
}

/// An unsynced change, which might or might not survive a power cut.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Uncertain {
    what: What,
    /// Number of possible outcomes. With outcome 0, the change is lost and the last synced state remains.
    pub outcomes: usize,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum What {
    Length(usize),
    Sector(usize, usize),
    Name(usize),
}

#[derive(Clone, Debug, Default)]
struct Model {
    inodes: Vec<Inode>,
    names: BTreeMap<String, usize>,
    names_synced: BTreeMap<String, usize>,
    /// Creations, renames and removals of files since the last sync of the directory.
    changes: Vec<Change>,
    operations: u64,
    stop_at: Option<u64>,
    fail_at: Option<u64>,
    operations_after_failure: u64,
    hangs: bool,
}

#[derive(Clone, Debug)]
enum Change {
    Create(String, usize),
    Rename(String, String),
    Remove(String),
}

impl ModelDisk {
    /// Creates an empty directory.
    pub fn new() -> ModelDisk {
        ModelDisk::default()
    }

    fn model(&self) -> MutexGuard<'_, Model> {
        self.model
            .lock()
            .expect("no thread panics while it holds the lock")
    }

    fn of(model: Model) -> ModelDisk {
        ModelDisk {
            model: Arc::new(Mutex::new(model)),
            released: Arc::default(),
        }
    }

    /// Makes all syncs wait until the returned value is dropped, or until [`ModelDisk::cut_power`] is called.
    pub fn hang(&self) -> Hang {
        self.model().hangs = true;
        Hang(self.clone())
    }

    fn release(&self) {
        self.model().hangs = false;
        self.released.notify_all();
    }

    /// Waits while syncs hang.
    fn model_to_sync(&self) -> MutexGuard<'_, Model> {
        let waited = self.released.wait_while(self.model(), |model| model.hangs);
        waited.expect("no thread panics while it holds the lock")
    }

    /// Cuts the power of the process that uses the directory. All of its later operations fail. Returns the directory without
    /// anything that was not synced.
    pub fn cut_power(&self) -> ModelDisk {
        let left = self.after_power_cut(&[], &[]);
        self.stop_at(0);
        self.release();
        left
    }

    /// Returns the number of operations so far. Only operations that change the disk are counted, here and in all other methods.
    pub fn operations(&self) -> u64 {
        self.model().operations
    }

    /// Simulates that the process is killed before operation number `operation`. This operation and all later ones fail and have
    /// no effect. Operations are counted from 0.
    pub fn stop_at(&self, operation: u64) {
        self.model().stop_at = Some(operation);
    }

    /// Makes operation number `operation` fail. If this operation is a write, half of its data is written. Later operations
    /// succeed. Operations are counted from 0.
    pub fn fail_at(&self, operation: u64) {
        self.model().fail_at = Some(operation);
    }

    /// Returns the number of operations since the failure that [`ModelDisk::fail_at`] has caused.
    pub fn operations_after_failure(&self) -> u64 {
        self.model().operations_after_failure
    }

    /// Returns a copy of the directory as a new process would find it after the old process was killed. The copy contains all
    /// written data. A later power cut can still destroy the data that was not synced.
    pub fn after_kill(&self) -> ModelDisk {
        let mut model = self.model().clone();
        (model.operations, model.operations_after_failure) = (0, 0);
        (model.stop_at, model.fail_at, model.hangs) = (None, None, false);
        ModelDisk::of(model)
    }

    /// Returns the changes that might or might not survive a power cut at this moment.
    pub fn uncertain(&self) -> Vec<Uncertain> {
        let model = self.model();
        let mut all: Vec<Uncertain> = (0..model.changes.len())
            .map(|change| Uncertain {
                what: What::Name(change),
                outcomes: 2,
            })
            .collect();
        let named = |inode: &usize| {
            let named =
                |names: &BTreeMap<String, usize>| names.values().any(|named| named == inode);
            named(&model.names) || named(&model.names_synced)
        };
        for inode in (0..model.inodes.len()).filter(named) {
            if model.inodes[inode].seen.len() != model.inodes[inode].synced.len() {
                let what = What::Length(inode);
                all.push(Uncertain { what, outcomes: 2 });
            }
            for sector in model.inodes[inode].loose.keys() {
                let outcomes = model.inodes[inode].outcomes(*sector).len();
                let what = What::Sector(inode, *sector);
                all.push(Uncertain { what, outcomes });
            }
        }
        all.retain(|uncertain| uncertain.outcomes > 1);
        all
    }

    /// Returns a copy of the directory as it is after a power cut in which each change `uncertain[i]` has the outcome
    /// `outcomes[i]`. Unsynced changes that are not in `uncertain` are lost.
    pub fn after_power_cut(&self, uncertain: &[Uncertain], outcomes: &[usize]) -> ModelDisk {
        let model = self.model();
        let mut names = model.names_synced.clone();
        let mut inodes: Vec<Inode> = model.inodes.iter().map(Inode::as_synced).collect();
        let mut lengths: Vec<usize> = inodes.iter().map(|inode| inode.seen.len()).collect();
        for (Uncertain { what, .. }, outcome) in uncertain.iter().zip(outcomes) {
            match what {
                What::Name(change) if *outcome == 1 => model.changes[*change].apply(&mut names),
                What::Name(_) => {}
                What::Length(inode) if *outcome == 1 => {
                    lengths[*inode] = model.inodes[*inode].seen.len()
                }
                What::Length(_) => {}
                What::Sector(inode, sector) => {
                    let content = model.inodes[*inode].outcomes(*sector).swap_remove(*outcome);
                    inodes[*inode].put(*sector, &content);
                }
            }
        }
        for (inode, length) in inodes.iter_mut().zip(lengths) {
            inode.seen.resize(length, 0);
            inode.synced = inode.seen.clone();
        }
        ModelDisk::of(Model {
            inodes,
            names_synced: names.clone(),
            names,
            ..Model::default()
        })
    }

    /// Returns the content of file `name`.
    ///
    /// # Panics
    /// If there is no such file.
    pub fn content(&self, name: &str) -> Vec<u8> {
        let model = self.model();
        model.inodes[model.names[name]].seen.clone()
    }

    /// Changes the content of the file `name`, to simulate damage. The change survives a simulated power cut, and
    /// [`ModelDisk::operations`] does not count it.
    ///
    /// # Panics
    /// If there is no such file.
    pub fn damage(&self, name: &str, change: impl FnOnce(&mut Vec<u8>)) {
        let mut model = self.model();
        let inode = model.names[name];
        let inode = &mut model.inodes[inode];
        change(&mut inode.seen);
        inode.synced.clone_from(&inode.seen);
    }

    /// Replaces the content of the file `name`, or removes the file if `content` is `None`, to simulate damage. The change
    /// survives a simulated power cut, and [`ModelDisk::operations`] does not count it.
    pub fn replace(&self, name: &str, content: Option<Vec<u8>>) {
        let mut model = self.model();
        match content {
            None => {
                model.names.remove(name);
                model.names_synced.remove(name);
            }
            Some(content) => {
                let inode = model.inodes.len();
                model.inodes.push(Inode {
                    seen: content.clone(),
                    synced: content,
                    loose: BTreeMap::new(),
                });
                model.names.insert(name.to_owned(), inode);
                model.names_synced.insert(name.to_owned(), inode);
            }
        }
    }
}

impl Model {
    /// Counts an operation. Fails if a test has requested a failure of this operation.
    fn begin(&mut self) -> io::Result<()> {
        self.alive()?;
        let number = self.operations;
        self.operations += 1;
        match self.fail_at {
            Some(at) if at == number => Err(io::Error::other("injected disk error")),
            Some(at) if at < number => {
                self.operations_after_failure += 1;
                Ok(())
            }
            _ => Ok(()),
        }
    }

    fn alive(&self) -> io::Result<()> {
        match self.stop_at {
            Some(at) if at <= self.operations => Err(io::Error::other("the process died")),
            _ => Ok(()),
        }
    }

    fn change(&mut self, change: Change) {
        change.apply(&mut self.names);
        self.changes.push(change);
    }

    fn find(&self, name: &str) -> io::Result<usize> {
        let found = self.names.get(name).copied();
        found.ok_or_else(|| io::Error::new(io::ErrorKind::NotFound, format!("no file {name}")))
    }
}

impl Change {
    fn apply(&self, names: &mut BTreeMap<String, usize>) {
        match self {
            Change::Create(name, inode) => {
                names.insert(name.clone(), *inode);
            }
            Change::Rename(from, to) => {
                // After a power cut, the rename may survive although the creation of the file is lost. The rename then has no
                // effect.
                if let Some(inode) = names.remove(from) {
                    names.insert(to.clone(), inode);
                }
            }
            Change::Remove(name) => {
                names.remove(name);
            }
        }
    }
}

impl Disk for ModelDisk {
    fn create(&self, name: &str) -> io::Result<Arc<dyn File>> {
        let mut model = self.model();
        model.begin()?;
        if model.names.contains_key(name) {
            return Err(io::ErrorKind::AlreadyExists.into());
        }
        let inode = model.inodes.len();
        model.inodes.push(Inode::default());
        model.change(Change::Create(name.to_owned(), inode));
        drop(model);
        Ok(self.file(inode))
    }

    fn open(&self, name: &str) -> io::Result<Arc<dyn File>> {
        self.model().alive()?;
        let inode = self.model().find(name)?;
        Ok(self.file(inode))
    }

    fn open_to_write(&self, name: &str) -> io::Result<Arc<dyn File>> {
        self.open(name)
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        let mut model = self.model();
        model.find(from)?;
        model.begin()?;
        model.change(Change::Rename(from.to_owned(), to.to_owned()));
        Ok(())
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        let mut model = self.model();
        model.alive()?;
        if model.find(name).is_ok() {
            model.begin()?;
            model.change(Change::Remove(name.to_owned()));
        }
        Ok(())
    }

    fn list(&self) -> io::Result<Vec<String>> {
        let model = self.model();
        model.alive()?;
        Ok(model.names.keys().cloned().collect())
    }

    fn sync_dir(&self) -> io::Result<()> {
        let mut model = self.model_to_sync();
        model.begin()?;
        model.names_synced = model.names.clone();
        model.changes.clear();
        Ok(())
    }
}

impl ModelDisk {
    fn file(&self, inode: usize) -> Arc<dyn File> {
        Arc::new(ModelFile {
            disk: self.clone(),
            inode,
        })
    }
}

struct ModelFile {
    disk: ModelDisk,
    inode: usize,
}

impl File for ModelFile {
    fn reserve(&self, bytes: u64) -> io::Result<()> {
        let mut model = self.disk.model();
        model.begin()?;
        let length = usize::try_from(bytes).map_err(io::Error::other)?;
        model.inodes[self.inode].seen.resize(length, 0);
        Ok(())
    }

    /// Counts the operation, but writes nothing. Reads of the reserved range already return zeros, even after a crash.
    fn zero(&self, _from: u64, _to: u64) -> io::Result<()> {
        self.disk.model().begin()
    }

    fn write(&self, offset: u64, parts: &[IoSlice<'_>]) -> io::Result<()> {
        let mut bytes = Vec::new();
        for part in parts {
            bytes.extend_from_slice(part);
        }
        let offset = usize::try_from(offset).map_err(io::Error::other)?;
        let mut model = self.disk.model();
        model.alive()?;
        let result = model.begin();
        let written = if result.is_ok() {
            bytes.len()
        } else {
            bytes.len() / 2
        };
        model.inodes[self.inode].write(offset, &bytes[..written]);
        result
    }

    fn sync(&self) -> io::Result<()> {
        let mut model = self.disk.model_to_sync();
        model.alive()?;
        let result = model.begin();
        let inode = &mut model.inodes[self.inode];
        match result {
            Ok(()) => inode.sync(),
            Err(_) => inode
                .loose
                .values_mut()
                .for_each(|loose| loose.given_up = true),
        }
        result
    }

    fn read(&self, offset: u64, buffer: &mut [u8]) -> io::Result<usize> {
        let model = self.disk.model();
        model.alive()?;
        let seen = &model.inodes[self.inode].seen;
        let start = usize::try_from(offset)
            .map_err(io::Error::other)?
            .min(seen.len());
        let length = buffer.len().min(seen.len() - start);
        buffer[..length].copy_from_slice(&seen[start..start + length]);
        Ok(length)
    }

    fn length(&self) -> io::Result<u64> {
        let model = self.disk.model();
        model.alive()?;
        Ok(model.inodes[self.inode].seen.len() as u64)
    }
}
