//! Unit tests.

use super::*;

#[test]
fn a_read_that_the_device_fails_is_damage_and_a_write_is_not() {
    // Error messages of RocksDB 11.8.1.
    let is_damage = |what: &str, cause: &str| {
        let text = format!("IO error: {what}: state-0/000012.sst: {cause}");
        blames_what_is_stored(&ErrorKind::IOError, &text)
    };
    let (broken, open) = ("Input/output error", "While open a file for random read");
    for what in [
        "While pread offset 4096 len 4101",
        "While reading file sequentially",
        open,
    ] {
        assert!(is_damage(what, broken), "{what}");
    }
    for what in [
        "While appending to file",
        "While fdatasync",
        "While fsync: a directory",
    ] {
        assert!(!is_damage(what, broken), "{what}");
    }
    assert!(!is_damage(open, "Too many open files"));
    let missing = format!("No such file or directory: {open}");
    assert!(is_damage(&missing, "No such file or directory"));
    let of_system = |errno: rustix::io::Errno| io::Error::from(errno);
    assert!(is_unreadable(&of_system(rustix::io::Errno::IO)));
    assert!(is_unreadable(&of_system(rustix::io::Errno::NOENT)));
    assert!(!is_unreadable(&of_system(rustix::io::Errno::MFILE)));
}

#[test]
fn a_file_that_cannot_be_examined_is_not_taken_for_absent() {
    let temp = tempfile::tempdir().unwrap();
    let (root, database) = (temp.path(), first(temp.path()));
    set_current(root, &database).unwrap();
    assert!(matches!(inspect(root), Err(Unusable::Damaged(_))));
    // A link to itself fails each access, with another error than "not found".
    std::os::unix::fs::symlink(&database, &database).unwrap();
    assert!(matches!(inspect(root), Err(Unusable::Refused(_))));
    assert!(marked(&database).is_err());
}
