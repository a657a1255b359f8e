//! Damage to files.

use std::fmt;
use std::fs::{self, File};
use std::path::Path;

use anyhow::Context as _;
use quorate_test_support::random::Random;

use super::{Subject, Tree};

/// The name of a flip.
pub(crate) const FLIP: &str = "a bit flipped";

/// The size of a sector in bytes.
const SECTOR: usize = 512;

/// The maximum number of truncations and zeroed sectors for one file.
const SPOTS_MAX: usize = 40;

/// A corrupted file.
#[derive(Debug)]
pub(crate) struct Harmed {
    /// Its path in the directory.
    pub(crate) name: String,
    /// The former content.
    pub(crate) was: Vec<u8>,
    /// The present content, if the file still exists.
    pub(crate) is: Option<Vec<u8>>,
}

/// One corruption.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Harm {
    /// A bit flips.
    Flip { file: String, byte: usize, bit: u8 },
    /// The file ends there.
    Truncated { file: String, len: usize },
    /// A sector is all zeros.
    Zero { file: String, sector: usize },
    /// The file is gone.
    Delete { file: String },
    /// Two files have each other's names.
    Swap { file: String, other: String },
}

impl Harm {
    /// Its name.
    pub(crate) fn kind(&self) -> &'static str {
        match self {
            Harm::Flip { .. } => FLIP,
            Harm::Truncated { .. } => "cut off",
            Harm::Zero { .. } => "a sector zeroed",
            Harm::Delete { .. } => "deleted",
            Harm::Swap { .. } => "swapped",
        }
    }

    /// Returns the corrupted file.
    pub(crate) fn file(&self) -> &str {
        match self {
            Harm::Flip { file, .. }
            | Harm::Truncated { file, .. }
            | Harm::Zero { file, .. }
            | Harm::Delete { file }
            | Harm::Swap { file, .. } => file,
        }
    }

    /// Returns all affected files.
    pub(crate) fn files(&self) -> Vec<&str> {
        match self {
            Harm::Swap { file, other } => vec![file, other],
            _ => vec![self.file()],
        }
    }

    /// Returns the files of `tree` that change, with their new content.
    pub(crate) fn apply(&self, tree: &Tree) -> Vec<(String, Option<Vec<u8>>)> {
        let mut bytes = tree[self.file()].clone();
        match self {
            Harm::Flip { byte, bit, .. } => bytes[*byte] ^= 1 << bit,
            Harm::Truncated { len, .. } => bytes.truncate(*len),
            Harm::Zero { sector, .. } => {
                let end = bytes.len().min((sector + 1) * SECTOR);
                bytes[sector * SECTOR..end].fill(0);
            }
            Harm::Delete { file } => return vec![(file.clone(), None)],
            Harm::Swap { file, other } => {
                return vec![
                    (file.clone(), Some(tree[other].clone())),
                    (other.clone(), Some(bytes)),
                ];
            }
        }
        vec![(self.file().to_owned(), Some(bytes))]
    }
}

impl Harm {
    /// Damages the files in `dir`, durably and in place. Linked files share the damage.
    pub(crate) fn strike(&self, dir: &Path) -> anyhow::Result<Vec<Harmed>> {
        let mut tree = Tree::new();
        for name in self.files() {
            tree.insert(name.to_owned(), fs::read(dir.join(name))?);
        }
        let mut harmed = Vec::new();
        for (name, is) in self.apply(&tree) {
            let path = dir.join(&name);
            match &is {
                Some(bytes) => write(&path, bytes)?,
                None => {
                    fs::remove_file(&path)?;
                    sync_parent(&path)?;
                }
            }
            let was = tree.remove(&name).context("a file that was there")?;
            harmed.push(Harmed { name, was, is });
        }
        Ok(harmed)
    }
}

/// Writes a file in place, or makes it, durably.
pub(crate) fn write(path: &Path, bytes: &[u8]) -> anyhow::Result<()> {
    fs::write(path, bytes)?;
    File::open(path)?.sync_all()?;
    sync_parent(path)
}

fn sync_parent(path: &Path) -> anyhow::Result<()> {
    let parent = path.parent().context("a file is in a directory")?;
    Ok(File::open(parent)?.sync_all()?)
}

impl fmt::Display for Harm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Harm::Flip { file, byte, bit } => write!(f, "{file}, byte {byte}, bit {bit} flipped"),
            Harm::Truncated { file, len } => write!(f, "{file} cut to {len} bytes"),
            Harm::Zero { file, sector } => write!(f, "{file}, sector {sector} zeroed"),
            Harm::Delete { file } => write!(f, "{file} deleted"),
            Harm::Swap { file, other } => write!(f, "{file} and {other} swapped"),
        }
    }
}

/// Draws corruptions for the files of `subject`. Each byte of the small files gets a bit flip, and
/// the other files fill the total up to about `flips`. Some files are truncated, some sectors are
/// zeroed, and each file is deleted and swapped once. Unless `is_long`, `flips` is a limit, which
/// may not cover every byte.
pub(crate) fn draw(
    subject: &dyn Subject,
    flips: usize,
    is_long: bool,
    random: &mut Random,
) -> Vec<Harm> {
    let tree = subject.tree();
    let mut harms = Vec::new();
    let flip = |file: &String, byte: usize, random: &mut Random| Harm::Flip {
        file: file.clone(),
        byte,
        bit: u8::try_from(random.below(8)).expect("below 8"),
    };
    let (small, large): (Vec<_>, Vec<_>) = tree
        .iter()
        .filter(|(_, bytes)| !bytes.is_empty())
        .partition(|(name, _)| subject.is_small(name));
    let whole: usize = small.iter().map(|(_, bytes)| bytes.len()).sum();
    let step = match is_long {
        true => 1,
        false => (whole / flips.max(1)).max(1),
    };
    let rounds = (flips / whole.max(1)).max(1);
    for (name, bytes) in small.iter().cycle().take(small.len() * rounds) {
        let first = below(random, step);
        let picked = (first..bytes.len()).step_by(step);
        harms.extend(picked.map(|byte| flip(name, byte, random)));
    }
    // The large files get at least a third of the flips.
    let left = flips.saturating_sub(whole).max(flips / 3);
    for _ in 0..if large.is_empty() { 0 } else { left } {
        let (name, bytes) = random.pick(&large);
        harms.push(flip(name, below(random, bytes.len()), random));
    }
    let names: Vec<&String> = tree.keys().collect();
    // About a tenth as many as flips.
    let spots = (flips / 20 / names.len().max(1)).clamp(1, SPOTS_MAX);
    for (place, (name, bytes)) in tree.iter().enumerate() {
        let file = (*name).clone();
        harms.push(Harm::Delete { file: file.clone() });
        if names.len() > 1 {
            let other = names[(place + 1) % names.len()].clone();
            let file = file.clone();
            harms.push(Harm::Swap { file, other });
        }
        for _ in 0..if bytes.is_empty() { 0 } else { spots } {
            harms.push(Harm::Truncated {
                file: file.clone(),
                len: below(random, bytes.len()),
            });
            harms.push(Harm::Zero {
                file: file.clone(),
                sector: below(random, bytes.len().div_ceil(SECTOR)),
            });
        }
    }
    harms
}

fn below(random: &mut Random, end: usize) -> usize {
    usize::try_from(random.below(end as u64)).expect("below a usize")
}
