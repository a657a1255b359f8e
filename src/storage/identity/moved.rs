//! New addresses of cluster members, for a cluster that cannot record them itself. Only a leader can record an address. No leader
//! can be elected while the members try to reach each other at their old addresses.
//!
//! The operator adds the new addresses while the node is stopped, and the node uses them only to connect to the members. The
//! node's vote, its log and the membership stay unchanged, so a leader still needs the same majority as before. A new address is
//! used only as long as the cluster still records the address that it replaces. Once the cluster has recorded another address for
//! the member, the node uses that address.

use std::io;
use std::path::Path;

use parking_lot::Mutex;

use crate::OpenError;
use crate::checksummed::{self, TextFormat, Words, exact};
use crate::log::disk::{Disk, RealDisk};

const MOVED: &str = "moved";
const TEXT: TextFormat = TextFormat::of_record("quorate members moved", 1);

/// A member whose address differs from the address that the cluster has recorded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Moved {
    /// Node id of the member.
    pub id: u64,
    /// Address of the member's peer listener that the cluster has recorded.
    pub from: String,
    /// New address of the member's peer listener.
    pub peer_addr: String,
    /// New URL of the member's client listener.
    pub client_url: String,
}

/// In-memory copy of the file that lists the members with changed addresses.
#[derive(Debug, Default)]
pub struct Members(pub(super) Mutex<Vec<Moved>>);

impl Members {
    /// Reads the file that lists the members with changed addresses, in the data directory at `path`.
    pub fn load(path: &Path) -> Result<Members, OpenError> {
        let moved = read(&RealDisk::new(path)).map_err(|why| {
            OpenError(format!(
                "the file {MOVED} in data directory {} cannot be used: {why}. Delete it, and repeat `quorate node move --data-dir` if the \
                 members have new addresses",
                path.display()
            ))
        })?;
        Ok(Members(Mutex::new(moved)))
    }
}

pub fn read<D: Disk>(disk: &D) -> Result<Vec<Moved>, String> {
    let bytes = checksummed::read(disk, MOVED).map_err(|error| error.to_string())?;
    let Some(bytes) = bytes else {
        return Ok(Vec::new());
    };
    let (_, lines) = TEXT.open(&bytes)?;
    exact(lines.all("node", decode)?, &bytes, |moved| encode(moved))
}

pub(super) fn write<D: Disk>(disk: &D, moved: &[Moved]) -> io::Result<()> {
    if !moved.is_empty() {
        return checksummed::replace(disk, MOVED, encode(moved).as_bytes());
    }
    disk.remove(MOVED)?;
    disk.sync_dir()
}

fn encode(moved: &[Moved]) -> String {
    let line = |member: &Moved| {
        let Moved {
            id,
            from,
            peer_addr,
            client_url,
        } = member;
        format!("node {id} {from} {peer_addr} {client_url}\n")
    };
    TEXT.checksummed(1, &moved.iter().map(line).collect::<String>())
}

fn decode(mut words: Words<'_>) -> Result<Moved, String> {
    Ok(Moved {
        id: words.number()?,
        from: words.word()?.to_owned(),
        peer_addr: words.word()?.to_owned(),
        client_url: words.word()?.to_owned(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::identity::DataDir;
    use crate::log::model::ModelDisk;

    fn moved(id: u64) -> Moved {
        Moved {
            id,
            from: format!("old{id}:1"),
            peer_addr: format!("new{id}:1"),
            client_url: format!("http://new{id}:2"),
        }
    }

    #[test]
    fn moved_members_are_read_back_and_no_byte_changes_unnoticed() {
        let disk = ModelDisk::new();
        assert_eq!(read(&disk), Ok(Vec::new()));
        for members in [vec![moved(2)], vec![moved(1), moved(3)]] {
            write(&disk, &members).unwrap();
            assert_eq!(read(&disk), Ok(members));
        }
        let whole = disk.content(MOVED);
        for at in 0..whole.len() {
            let mut harmed = whole.clone();
            harmed[at] ^= 1;
            disk.replace(MOVED, Some(harmed));
            assert!(read(&disk).is_err(), "byte {at}");
        }
        for _ in 0..2 {
            write(&disk, &[]).unwrap();
            assert_eq!(read(&disk), Ok(Vec::new()));
        }
    }

    #[test]
    fn a_new_address_stands_only_for_the_recorded_one_that_it_replaces() {
        let temp = tempfile::tempdir().unwrap();
        let path = temp.path().join("data");
        let dir = DataDir::open(&path, 1).unwrap();
        dir.set_moved(vec![moved(2)]).unwrap();
        drop(dir);
        let dir = DataDir::open(&path, 1).unwrap();
        assert_eq!(dir.peer_addr(2, "old2:1"), "new2:1");
        assert_eq!(dir.peer_addr(2, "newer:1"), "newer:1");
        assert_eq!(dir.peer_addr(3, "old2:1"), "old2:1");
        drop(dir);
        std::fs::write(path.join(MOVED), "node 2").unwrap();
        let refused = DataDir::open(&path, 1).unwrap_err().to_string();
        assert!(refused.contains("the file moved"), "{refused}");
    }
}
