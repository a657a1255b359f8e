use super::*;

const V1: &str = "cgroup cgroup rw,memory";
const V2: &str = "cgroup2 cgroup2 rw,nsdelegate";
const NO_LIMIT_V1: &str = "9223372036854771712";

/// Returns the limit of the process 7 in `groups`, if a tree of this `kind` with these `files` is mounted from `top`.
fn limit(groups: &str, top: &str, kind: &str, files: &[(&str, &str)]) -> Option<u64> {
    let root = tempfile::tempdir().unwrap();
    let write = |name: &str, text: &str| {
        let path = root.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, format!("{text}\n")).unwrap();
    };
    write("proc/self/cgroup", groups);
    let mounts = format!(
        "23 1 8:1 / / rw - ext4 /dev/sda1 rw\n\
         33 32 0:30 / /cpu rw - cgroup cgroup rw,cpu\n\
         36 32 0:33 {top} /my\\040groups rw,relatime shared:9 - {kind}"
    );
    write("proc/self/mountinfo", &mounts);
    // These files are above the mount and in the tree of another controller.
    write("memory.max", "1");
    write("cpu/memory.limit_in_bytes", "1");
    for (name, text) in files {
        write(&format!("my groups/{name}"), text);
    }
    memory_limit_below(root.path(), 7).map(|limit| limit.bytes)
}

#[test]
fn the_smallest_limit_of_the_group_and_its_ancestors_applies() {
    let mut files = vec![
        ("pods/a/node/memory.max", "max"),
        ("pods/a/memory.max", "3000"),
        ("pods/memory.max", "2000"),
        ("pods/b/memory.max", "5"),
    ];
    assert_eq!(limit("0::/pods/a/node", "/", V2, &files), Some(2000));
    files.push(("pods/a/node/memory.high", "1500"));
    assert_eq!(limit("0::/pods/a/node", "/", V2, &files), Some(1500));
    let files = [
        ("a/b/memory.limit_in_bytes", NO_LIMIT_V1),
        ("a/memory.limit_in_bytes", "2000"),
    ];
    let groups = "5:cpu:/other\n4:hugetlb,memory:/a/b\n0::/";
    assert_eq!(limit(groups, "/", V1, &files), Some(2000));
}

#[test]
fn a_container_sees_its_own_group_at_the_top() {
    assert_eq!(limit("0::/", "/", V2, &[("memory.max", "9")]), Some(9));
    let files = [
        ("memory.limit_in_bytes", "3000"),
        ("memory.stat", "rss 1\nhierarchical_memory_limit 2000"),
    ];
    let (groups, top) = ("4:memory:/docker/a\\x2db", "/docker/a\\134x2db");
    assert_eq!(limit(groups, top, V1, &files), Some(2000));
}

#[test]
fn a_namespace_with_a_mount_from_outside_finds_its_group_by_the_process() {
    let files = [
        ("a/other/cgroup.procs", "77"),
        ("a/other/memory.max", "5"),
        ("a/own/cgroup.procs", "6\n7"),
        ("a/own/memory.max", "2000"),
    ];
    assert_eq!(limit("0::/", "/../..", V2, &files), Some(2000));
}

#[test]
fn anything_else_is_no_limit() {
    for text in ["max", "", "-1", "1G", NO_LIMIT_V1] {
        assert_eq!(limit("0::/", "/", V2, &[("memory.max", text)]), None);
    }
    let files = [("memory.max", "5")];
    for (groups, top) in [("0::/b", "/a"), ("0::/../b", "/"), ("4:memory:/", "/")] {
        assert_eq!(limit(groups, top, V2, &files), None, "{groups}");
    }
    let empty = tempfile::tempdir().unwrap();
    assert_eq!(memory_limit_below(empty.path(), 7), None);
}
