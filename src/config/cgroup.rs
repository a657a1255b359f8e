//! Finds the memory limit of the control group of this process, with which Docker, Kubernetes and systemd limit it.
//!
//! `/proc/self/cgroup` names the group, and `/proc/self/mountinfo` says where its files are. The limit of each ancestor applies too.

use std::fs;
use std::path::{Component, Path, PathBuf};

/// Version 1 writes a number near 2^63 for a group without a limit.
const UNLIMITED_MIN: u64 = 1 << 62;

/// A memory limit, and the file that states it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct CgroupLimit {
    pub(crate) bytes: u64,
    pub(crate) file: PathBuf,
}

/// Returns the smallest memory limit of this process. A file that cannot be read counts as no limit.
pub(crate) fn memory_limit() -> Option<CgroupLimit> {
    memory_limit_below(Path::new("/"), std::process::id())
}

/// Returns that limit for the process `pid`, in a file system that begins at `root`.
fn memory_limit_below(root: &Path, pid: u32) -> Option<CgroupLimit> {
    let read = |name: &str| {
        let bytes = fs::read(root.join("proc/self").join(name)).ok()?;
        Some(String::from_utf8_lossy(&bytes).into_owned())
    };
    let (groups, mounts) = (read("cgroup")?, read("mountinfo")?);
    let mut limits = Vec::new();
    for mount in mounts.lines().filter_map(|line| Mount::parse(line, root)) {
        let Some(group) = mount.version.group_in(&groups) else {
            continue;
        };
        let Some(own) = mount.folder_of(group, pid) else {
            continue;
        };
        let folders = own.ancestors();
        for folder in folders.take_while(|folder| folder.starts_with(&mount.point)) {
            limits.extend(mount.version.limits_in(folder));
        }
    }
    limits.into_iter().min_by_key(|limit| limit.bytes)
}

#[derive(Clone, Copy)]
enum Version {
    One,
    Two,
}

impl Version {
    /// Returns the path of the group that controls memory, from the text of `/proc/self/cgroup`.
    fn group_in(self, groups: &str) -> Option<&Path> {
        groups.lines().find_map(|line| {
            let (controllers, path) = line.split_once(':')?.1.split_once(':')?;
            let is_it = match self {
                Version::One => has_memory(controllers),
                Version::Two => controllers.is_empty(),
            };
            is_it.then_some(Path::new(path))
        })
    }

    fn limits_in(self, folder: &Path) -> impl Iterator<Item = CgroupLimit> {
        // Each file with the text before its number.
        let sources = match self {
            // The second one also covers the ancestors that a container cannot see.
            Version::One => [
                ("memory.limit_in_bytes", ""),
                ("memory.stat", "hierarchical_memory_limit "),
            ],
            // Above `memory.high`, the kernel slows a process down until it hardly runs.
            Version::Two => [("memory.max", ""), ("memory.high", "")],
        };
        sources.into_iter().filter_map(move |(name, label)| {
            let file = folder.join(name);
            let text = fs::read_to_string(&file).ok()?;
            let number = text.lines().find_map(|line| line.strip_prefix(label))?;
            let bytes = number.trim().parse().ok()?;
            (bytes < UNLIMITED_MIN).then_some(CgroupLimit { bytes, file })
        })
    }
}

fn has_memory(list: &str) -> bool {
    list.split(',').any(|name| name == "memory")
}

/// A mounted tree of groups.
struct Mount {
    version: Version,
    /// The group at the top of the mount.
    top: PathBuf,
    /// The folder of that group.
    point: PathBuf,
}

impl Mount {
    /// Parses a line of `mountinfo`. Returns `None` for a mount that cannot limit memory.
    fn parse(line: &str, root: &Path) -> Option<Mount> {
        let (place, kind) = line.split_once(" - ")?;
        let version = match kind.split(' ').collect::<Vec<_>>()[..] {
            ["cgroup2", ..] => Version::Two,
            ["cgroup", _, options] if has_memory(options) => Version::One,
            _ => return None,
        };
        // The kernel escapes spaces and backslashes, and systemd has backslashes in the names of its groups.
        let unescaped = |field: &str| field.replace("\\040", " ").replace("\\134", "\\");
        let mut fields = place.split(' ').skip(3).map(unescaped);
        Some(Mount {
            version,
            top: fields.next()?.into(),
            point: root.join(fields.next()?.trim_start_matches('/')),
        })
    }

    /// Returns the folder of `group`, which contains the process `pid`, if this mount shows it.
    fn folder_of(&self, group: &Path, pid: u32) -> Option<PathBuf> {
        let levels_up = |path: &Path| {
            let parts = path.components();
            parts.filter(|part| *part == Component::ParentDir).count()
        };
        if let Ok(below) = group.strip_prefix(&self.top) {
            return (levels_up(below) == 0).then(|| self.point.join(below));
        }
        // In a cgroup namespace, a mount from outside has a top such as `/../..`, and the names on the way down are hidden.
        let hidden = levels_up(&self.top);
        if hidden == 0 {
            return None;
        }
        let mut folders = vec![self.point.clone()];
        for _ in 0..hidden {
            let entries = folders.iter().flat_map(fs::read_dir).flatten().flatten();
            let paths = entries.map(|entry| entry.path());
            folders = paths.filter(|path| path.is_dir()).collect();
        }
        let (below, pid) = (group.strip_prefix("/").ok()?, pid.to_string());
        let mut candidates = folders.iter().map(|folder| folder.join(below));
        candidates.find(|folder| {
            let members = fs::read_to_string(folder.join("cgroup.procs"));
            members.is_ok_and(|members| members.lines().any(|member| member == pid))
        })
    }
}

#[cfg(test)]
mod tests;
