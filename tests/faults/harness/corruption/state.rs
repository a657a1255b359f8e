//! The state: RocksDB's files and our own beside them.

use std::fs;
use std::path::{Path, PathBuf};

use quorate_machine::Fault;
use quorate_machine::{
    AccountRef, Command, Expect, KvPut, Limits, NewAccount, NewLedger, NewTransfer, Step, entry,
};
use quorate_storage::identity::{DataDir, Identity};
use quorate_storage::snapshot::{self, SnapshotManifest};
use quorate_storage::state::{State, StateOptions, Unusable};
use quorate_storage::{Kind, LogEntry, LogId};

use super::{Subject, Tree, Verdict, lay_out, tree_of};

/// Entries applied.
const ENTRIES: u64 = 90;

/// A state after a clean shutdown.
pub(crate) struct Closed {
    dir: PathBuf,
    tree: Tree,
    entries: Vec<LogEntry>,
    dump: String,
}

impl Closed {
    /// Creates a state in `dir` with two index flushes and later journal records, in several files
    /// of several tables.
    pub(crate) fn new(dir: &Path) -> anyhow::Result<Closed> {
        let dir = dir.join("state");
        let entries = entries();
        let state = State::open(&dir, options())?;
        for (number, some) in entries.chunks(15).enumerate() {
            state.apply(some)?;
            if number % 2 == 1 {
                state.flush_index()?;
            }
            state.flush()?;
        }
        let dump = state.dump()?;
        state.close()?;
        drop(state);
        let mut tree = tree_of(&dir)?;
        tree.retain(|name, _| !name.ends_with("LOCK"));
        Ok(Closed {
            dir,
            tree,
            entries,
            dump,
        })
    }

    /// Brings `state` to the last entry, and reads all of it in every way. Returns whether it is correct.
    fn read(&self, state: &State) -> Result<bool, Fault> {
        let applied = state.applied().log_id.map_or(0, |id| id.index);
        let rest = self.entries.iter().filter(|entry| entry.id.index > applied);
        let rest: Vec<LogEntry> = rest.cloned().collect();
        state.apply(&rest)?;
        let dump = state.dump()?;
        state.scrub(None, &mut |_| true)?;
        Ok(dump == self.dump)
    }

    /// The reaction of a node to a damaged state, if the log has everything.
    fn repair(&self, dir: &Path, why: &str) -> anyhow::Result<Verdict> {
        if dir.exists() {
            State::set_aside(dir, why)?;
        }
        let state = State::open(dir, options())?;
        Ok(match self.read(&state)? {
            true => Verdict::Repaired,
            false => Verdict::Silent("what was had again is something else".to_owned()),
        })
    }
}

fn options() -> StateOptions {
    StateOptions {
        index_flush_journal_bytes: 64 << 20,
        cache_bytes: 1 << 20,
        accounts_bytes: 1 << 20,
        ..StateOptions::default()
    }
}

/// Accounts, transfers and keys.
pub(crate) fn entries() -> Vec<LogEntry> {
    let mut entries = Vec::new();
    for index in 1..=ENTRIES {
        let (id, other) = (format!("a{index}"), format!("a{}", index.max(4) - 3));
        let transfers: Vec<String> = (0..8).map(|n| format!("t{index}-{n}")).collect();
        let ledger = Command::CreateLedger(NewLedger {
            id: "usd",
            asset: "USD",
            scale: 2,
        });
        let account = Command::CreateAccount(NewAccount {
            id: &id,
            ledger: "usd",
            code: 1,
            limits: Limits::default(),
            metadata: "",
        });
        let moved = transfers.iter().map(|transfer| NewTransfer {
            id: transfer,
            debit: AccountRef::Id(&id),
            credit: AccountRef::Id(&other),
            amount: u128::from(index),
            code: 1,
            linked: false,
            metadata: "",
            step: Step::Transfer,
        });
        let value = vec![u8::try_from(index % 251).expect("a byte"); 200];
        let put = Command::KvPut(KvPut {
            key: &id,
            value: &value,
            expect: Expect::Any,
        });
        let commands = [ledger, account, Command::Transfers(moved.collect()), put];
        let skipped = usize::from(index > 1);
        entries.push(LogEntry {
            id: LogId {
                term: 1,
                node: 1,
                index,
            },
            kind: Kind::Commands,
            body: entry::assemble(&commands[skipped..], index * 1_000_000).into(),
        });
    }
    entries
}

impl Subject for Closed {
    fn tree(&self) -> &Tree {
        &self.tree
    }

    fn kind(&self, file: &str) -> &'static str {
        let name = file.rsplit('/').next().unwrap_or(file);
        match name {
            "CURRENT" if name == file => "state: CURRENT",
            "CURRENT" => "RocksDB: CURRENT",
            _ if name.starts_with("MANIFEST") => "RocksDB: MANIFEST",
            _ if name.ends_with(".sst") => "RocksDB: table",
            _ => "RocksDB: other file",
        }
    }

    fn is_small(&self, file: &str) -> bool {
        file.contains("CURRENT") || file.contains("MANIFEST")
    }

    fn attempt(
        &self,
        dir: &Path,
        changed: &[(String, Option<Vec<u8>>)],
    ) -> anyhow::Result<Verdict> {
        let dir = dir.join("state");
        fs::create_dir_all(&dir)?;
        lay_out(&dir, &self.dir, &self.tree, changed)?;
        let state = match State::open(&dir, options()) {
            Ok(state) => state,
            Err(Unusable::Damaged(why) | Unusable::Outvoted(why)) => {
                return self.repair(&dir, &why);
            }
            Err(Unusable::Refused(error)) => return Ok(Verdict::Refused(error.0)),
        };
        let read = self.read(&state);
        drop(state);
        match read {
            Ok(true) => Ok(Verdict::Unaffected),
            Ok(false) => Ok(Verdict::Silent("other rows are read".to_owned())),
            Err(Fault::Corrupt(what)) => {
                let again = State::open(&dir, options());
                if !matches!(again, Err(Unusable::Damaged(_))) {
                    return Ok(Verdict::Silent("found, and opened again".to_owned()));
                }
                self.repair(&dir, &what)
            }
            Err(fault) => Ok(Verdict::Refused(fault.to_string())),
        }
    }
}

// A snapshot, as it waits to be sent or to take the place of a lost state.

/// A complete snapshot.
pub(crate) struct Made {
    dir: PathBuf,
    tree: Tree,
    manifest: SnapshotManifest,
}

impl Made {
    /// Makes one in `dir`.
    pub(crate) fn new(dir: &Path) -> anyhow::Result<Made> {
        let state = State::open(&dir.join("sender"), StateOptions::default())?;
        state.apply(&entries())?;
        state.flush_index()?;
        let dir = dir.join("snapshot");
        let manifest = snapshot::make(|at| state.checkpoint(at), &dir, None, None)?;
        Ok(Made {
            tree: tree_of(&dir)?,
            dir,
            manifest,
        })
    }
}

impl Subject for Made {
    fn tree(&self) -> &Tree {
        &self.tree
    }

    fn kind(&self, file: &str) -> &'static str {
        match file {
            "manifest" => "snapshot: manifest",
            _ => "snapshot: file",
        }
    }

    fn is_small(&self, file: &str) -> bool {
        file == "manifest"
    }

    fn attempt(
        &self,
        dir: &Path,
        changed: &[(String, Option<Vec<u8>>)],
    ) -> anyhow::Result<Verdict> {
        let dir = dir.join("snapshot");
        lay_out(&dir, &self.dir, &self.tree, changed)?;
        let verified = snapshot::read(&dir)
            .and_then(|manifest| snapshot::verify(&dir, &manifest).map(|()| manifest));
        Ok(match verified {
            // The node neither uses nor sends this snapshot. It creates or requests another one.
            Err(_) => Verdict::Repaired,
            Ok(manifest) if manifest == self.manifest => {
                Verdict::Silent("it was found to be whole".to_owned())
            }
            Ok(_) => Verdict::Silent("it was found to be another".to_owned()),
        })
    }
}

// The identity of a data directory.

/// A directory that belongs to a cluster.
pub(crate) struct Owner {
    dir: PathBuf,
    tree: Tree,
    identity: Identity,
}

impl Owner {
    /// Makes one in `dir`.
    pub(crate) fn new(dir: &Path) -> anyhow::Result<Owner> {
        let dir = dir.join("identity");
        let made = DataDir::open(&dir, 1)?;
        made.set_cluster_id("0123456789abcdef0123456789abcdef", false)?;
        let identity = made.identity();
        drop(made);
        let mut tree = tree_of(&dir)?;
        tree.retain(|name, _| !name.starts_with("log/"));
        Ok(Owner {
            dir,
            tree,
            identity,
        })
    }
}

impl Subject for Owner {
    fn tree(&self) -> &Tree {
        &self.tree
    }

    fn kind(&self, file: &str) -> &'static str {
        match file {
            "identity" => "identity",
            _ => "lock",
        }
    }

    fn is_small(&self, _: &str) -> bool {
        true
    }

    fn attempt(
        &self,
        dir: &Path,
        changed: &[(String, Option<Vec<u8>>)],
    ) -> anyhow::Result<Verdict> {
        lay_out(dir, &self.dir, &self.tree, changed)?;
        // There was a log: without one a directory is new, and may be given a new identity.
        fs::create_dir(dir.join("log"))?;
        fs::write(dir.join("log/witness"), b"")?;
        // A lock is not shared with the original.
        let _ = fs::remove_file(dir.join("lock"));
        Ok(match DataDir::open(dir, 1) {
            Err(_) => Verdict::Refused("identity: with what to do".to_owned()),
            Ok(opened) if opened.identity() == self.identity => Verdict::Unaffected,
            Ok(opened) => Verdict::Silent(format!("it is {:?}", opened.identity())),
        })
    }
}
