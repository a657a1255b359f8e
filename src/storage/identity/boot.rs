//! Starts of nodes on their data directories. With them, nodes detect a node that runs on a copy of a data directory, or on an
//! outdated one.
//!
//! The file `boot` contains the number of starts of this node. It has two slots, each with a checksum, and the node writes to them
//! alternately. The file never grows, so a node can start even if the disk is full.
//!
//! The file `starts` contains the latest known start of every other node, so that a restart of this node does not lose it. A node
//! can start even if this file is missing or damaged. If it is damaged, the node logs a warning.

use std::collections::BTreeMap;
use std::io::{self, IoSlice};

use crate::checksummed::{self, TextFormat, Words, exact};
use crate::log::disk::Disk;

const BOOT: &str = "boot";
const BOOT_TEXT: TextFormat = TextFormat::of_record("quorate start", 1);
/// Length of a slot in bytes. This is one sector, which a disk writes either completely or not at all.
const SLOT: usize = 512;

const STARTS: &str = "starts";
const STARTS_TEXT: TextFormat = TextFormat::of_record("quorate starts heard", 1);

/// One start of a node on its data directory.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Boot {
    /// Number of the start, counted from 1. Zero if the directory is only inspected.
    pub number: u64,
    /// Random number that identifies this start. A start on a copy of the directory can have the same start number, but has a
    /// different nonce.
    pub nonce: u64,
}

/// For each node id, the uuid of the node's data directory and the newest start on that directory.
pub type Starts = BTreeMap<u64, ([u8; 16], Boot)>;

/// Durably adds one to the number of starts. The count of a new directory begins at 1.
///
/// # Errors
/// If the file cannot be read or written. The returned text describes the reason.
pub fn next<D: Disk>(disk: &D) -> Result<Boot, String> {
    let failed = |error: io::Error| error.to_string();
    let number = match checksummed::read(disk, BOOT).map_err(failed)? {
        None => {
            let slots = [encode_boot(0), encode_boot(1)].concat();
            checksummed::replace(disk, BOOT, &slots).map_err(failed)?;
            1
        }
        Some(bytes) => {
            let number = newest(&bytes)?.checked_add(1).ok_or_else(damaged)?;
            write_boot(disk, number).map_err(failed)?;
            number
        }
    };
    let (nonce, _) = uuid::Uuid::new_v4().as_u64_pair();
    Ok(Boot { number, nonce })
}

fn damaged() -> String {
    format!("its file {BOOT} is damaged")
}

/// Returns the number of the last start. A crash can damage only the slot that was being written. The number in the other slot is
/// then correct, because no other node knows of the start that was interrupted.
fn newest(bytes: &[u8]) -> Result<u64, String> {
    if bytes.len() != 2 * SLOT {
        return Err(damaged());
    }
    let mut newest = None;
    for slot in bytes.chunks(SLOT) {
        newest = newest.max(decode_boot(slot)?);
    }
    newest.ok_or_else(damaged)
}

fn encode_boot(number: u64) -> Vec<u8> {
    let mut slot = BOOT_TEXT
        .checksummed(1, &format!("number {number}\n"))
        .into_bytes();
    slot.resize(SLOT, b'\n');
    slot
}

/// Returns the number in a slot, or `None` if the slot is incomplete or damaged. Fails if the slot has a newer format.
fn decode_boot(slot: &[u8]) -> Result<Option<u64>, String> {
    if BOOT_TEXT.version(slot).is_some_and(|version| version > 1) {
        return Err(format!(
            "its file {BOOT} has a format that this version of Quorate does not support; run a newer version"
        ));
    }
    let text = &slot[..SLOT.min(slot.trim_ascii_end().len() + 1)];
    let opened = BOOT_TEXT.open(text).ok();
    let number = opened.and_then(|(_, mut lines)| lines.field("number").ok()?.number().ok());
    Ok(number.filter(|number| encode_boot(*number) == slot))
}

/// Writes `number` to the slot that does not contain the previous number.
fn write_boot<D: Disk>(disk: &D, number: u64) -> io::Result<()> {
    let file = disk.open_to_write(BOOT)?;
    file.write(
        number % 2 * SLOT as u64,
        &[IoSlice::new(&encode_boot(number))],
    )?;
    file.sync()
}

/// Reads the file with the latest known starts. If the file does not exist, the result is empty. If the file cannot be used,
/// `Err` holds the reason.
pub fn read_starts<D: Disk>(disk: &D) -> Result<Starts, String> {
    let bytes = checksummed::read(disk, STARTS).map_err(|error| error.to_string())?;
    let Some(bytes) = bytes else {
        return Ok(Starts::new());
    };
    let (_, lines) = STARTS_TEXT.open(&bytes)?;
    let starts = lines.all("node", decode_start)?;
    exact(starts.into_iter().collect(), &bytes, encode_starts)
}

pub fn write_starts<D: Disk>(disk: &D, starts: &Starts) -> io::Result<()> {
    checksummed::replace(disk, STARTS, encode_starts(starts).as_bytes())
}

fn encode_starts(starts: &Starts) -> String {
    let line = |(node, (uuid, boot)): (&u64, &([u8; 16], Boot))| {
        let Boot { number, nonce } = boot;
        let uuid = uuid::Uuid::from_bytes(*uuid).simple();
        format!("node {node} start {number} {nonce} of {uuid}\n")
    };
    STARTS_TEXT.checksummed(1, &starts.iter().map(line).collect::<String>())
}

fn decode_start(mut words: Words<'_>) -> Result<(u64, ([u8; 16], Boot)), String> {
    let node = words.number()?;
    words.word()?;
    let boot = Boot {
        number: words.number()?,
        nonce: words.number()?,
    };
    words.word()?;
    let uuid = uuid::Uuid::try_parse(words.word()?).map_err(|error| error.to_string())?;
    Ok((node, (uuid.into_bytes(), boot)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log::model::ModelDisk;

    #[test]
    fn a_start_that_no_other_could_follow_is_damage() {
        let disk = ModelDisk::new();
        let slots = [encode_boot(u64::MAX), encode_boot(u64::MAX - 1)];
        disk.replace(BOOT, Some(slots.concat()));
        assert!(next(&disk).unwrap_err().contains("damaged"));
    }

    #[test]
    fn each_start_has_the_next_number_and_a_nonce_of_its_own() {
        let disk = ModelDisk::new();
        let starts: Vec<Boot> = (0..5).map(|_| next(&disk).unwrap()).collect();
        let numbers: Vec<u64> = starts.iter().map(|boot| boot.number).collect();
        assert_eq!(numbers, [1, 2, 3, 4, 5]);
        let copy = next(&disk.after_kill()).unwrap();
        let own = next(&disk).unwrap();
        assert_eq!(copy.number, own.number);
        assert_ne!(copy.nonce, own.nonce);
    }

    #[test]
    fn no_number_is_given_twice_over_a_power_cut_at_any_moment() {
        for starts in [0, 1, 2] {
            for step in 0.. {
                let disk = ModelDisk::new();
                let before = (0..starts).map(|_| next(&disk).unwrap().number).max();
                disk.stop_at(disk.operations() + step);
                let given = next(&disk).ok().map(|boot| boot.number);
                let uncertain = disk.uncertain();
                let total: usize = uncertain.iter().map(|one| one.outcomes).product();
                for mut pick in 0..total {
                    let outcome = |outcomes: usize| {
                        let outcome = pick % outcomes;
                        pick /= outcomes;
                        outcome
                    };
                    let outcomes = uncertain.iter().map(|one| one.outcomes).map(outcome);
                    let outcomes: Vec<usize> = outcomes.collect();
                    let found = next(&disk.after_power_cut(&uncertain, &outcomes)).unwrap();
                    assert!(Some(found.number) > given.max(before), "step {step}");
                }
                if given.is_some() {
                    break;
                }
            }
        }
    }

    #[test]
    fn a_file_that_is_damaged_or_of_a_later_version_is_refused() {
        let disk = ModelDisk::new();
        next(&disk).unwrap();
        let whole = disk.content(BOOT);
        for damaged in [
            vec![0; whole.len()],
            whole[..SLOT].to_vec(),
            Vec::new(),
            [&whole[..], b"\n"].concat(),
        ] {
            disk.replace(BOOT, Some(damaged));
            let refused = next(&disk).unwrap_err();
            assert!(refused.contains("damaged"), "{refused}");
        }
        let later = String::from_utf8(whole.clone()).unwrap();
        let later = later.replace("format 1", "format 2").into_bytes();
        disk.replace(BOOT, Some(later));
        assert!(next(&disk).unwrap_err().contains("newer version"));
        disk.replace(BOOT, Some(whole));
        assert_eq!(next(&disk).unwrap().number, 2);
    }

    fn starts(nodes: &[u64]) -> Starts {
        let start = |node: &u64| {
            let (number, nonce) = (*node * 3, u64::MAX - *node);
            (*node, ([7; 16], Boot { number, nonce }))
        };
        nodes.iter().map(start).collect()
    }

    #[test]
    fn what_was_heard_is_read_back_and_replaced_whole() {
        let disk = ModelDisk::new();
        assert_eq!(read_starts(&disk), Ok(Starts::new()));
        for known in [starts(&[2]), starts(&[1, 2, 30]), Starts::new()] {
            write_starts(&disk, &known).unwrap();
            assert_eq!(read_starts(&disk), Ok(known));
        }
    }

    #[test]
    fn no_byte_of_it_can_change_unnoticed() {
        let disk = ModelDisk::new();
        write_starts(&disk, &starts(&[1, 2])).unwrap();
        let whole = disk.content(STARTS);
        for at in 0..whole.len() {
            let mut harmed = whole.clone();
            harmed[at] ^= 1;
            disk.replace(STARTS, Some(harmed));
            assert!(read_starts(&disk).is_err(), "byte {at}");
        }
        disk.replace(STARTS, Some(whole[..whole.len() - 1].to_vec()));
        assert!(read_starts(&disk).is_err());
    }
}
