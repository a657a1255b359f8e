//! Damage to the directory of a real node, for the fault `rot`.

use std::path::Path;

use quorate_test_support::random::Random;

use super::harm::Harm;
use super::{Subject, Tree, Verdict, harm, tree_of};

/// How many bytes after the last nonzero byte may be corrupted.
const MARGIN: usize = 512;

/// A data directory as a subject of corruption.
struct Directory {
    tree: Tree,
}

impl Subject for Directory {
    fn tree(&self) -> &Tree {
        &self.tree
    }

    fn kind(&self, file: &str) -> &'static str {
        let file = file.rsplit('/').next().unwrap_or(file);
        match file {
            "identity" => "node: identity",
            "witness" => "node: witness",
            _ if file.ends_with(".log") => "node: log",
            _ => "node: state or snapshot",
        }
    }

    fn is_small(&self, _: &str) -> bool {
        false
    }

    fn attempt(&self, _: &Path, _: &[(String, Option<Vec<u8>>)]) -> anyhow::Result<Verdict> {
        unreachable!("it is tried on a cluster")
    }
}

/// Draws the damage to a file in `home`, the directory of a node that is down. Each kind of file is as likely as the others.
pub(crate) fn draw(home: &Path, random: &mut Random) -> anyhow::Result<Harm> {
    let mut directory = Directory {
        tree: tree_of(home)?,
    };
    directory
        .tree
        .retain(|name, bytes| !bytes.is_empty() && !name.ends_with("LOCK") && name != "lock");
    let is_of: [fn(&str) -> bool; 6] = [
        |name| name == "identity",
        |name| name == "log/witness",
        |name| name.starts_with("log/") && name.ends_with(".log"),
        |name| name.starts_with("state/") && name.ends_with(".sst"),
        |name| name.starts_with("state/") && !name.ends_with(".sst"),
        |name| name.starts_with("snapshots/"),
    ];
    // Rows in memory have no files.
    let has_some = |of: &&fn(&str) -> bool| directory.tree.keys().any(|name| of(name));
    let there: Vec<_> = is_of.iter().filter(has_some).collect();
    let of = random.pick(&there);
    directory.tree.retain(|name, _| of(name));
    for bytes in directory.tree.values_mut() {
        // Corruption in the preallocated end of a log would have almost no effect.
        let written = bytes.iter().rposition(|byte| *byte != 0);
        let written = written.map_or(0, |last| last + 1);
        bytes.truncate(written + MARGIN);
    }
    let flips = directory.tree.len() * 40;
    let harms = harm::draw(&directory, flips, false, random);
    Ok(random.pick(&harms).clone())
}
