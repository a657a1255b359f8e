//! A target that fails by half delays the backups, but never makes a promise false.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::ops::ControlFlow;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::sync::mpsc;
use std::time::Duration;

use quorate_storage::snapshot::FileEntry;
use quorate_test_support::random::Random;

use super::secrets::with_keys;
use super::*;
use crate::cleanup::clean_up;
use crate::full_upload::Coverage;
use crate::read_ahead::{BYTES_MAX, read_segments};
use crate::store::bucket::Bucket;
use crate::store::requests::{Attempt, Store as _, StoreError};

/// Only a test that hangs reaches this time.
const PATIENCE: Duration = Duration::from_secs(100);

/// Takes the steps of a leader for full backups. The backups of 20 entries are kept.
fn renew(node: &Node, is_due: bool) -> Result {
    let repository = node.repository();
    let mut head = repository.head()?;
    let coverage = Coverage::find(&repository, head.end.index)?;
    if is_due || !matches!(coverage, Coverage::Current { .. }) {
        clean_up(
            &repository,
            10 * node.index().saturating_sub(20),
            node.index(),
        )?;
        node.upload_full()?;
    }
    Coverage::find(&repository, head.end.index)?.record_in(&mut head);
    repository.write(HEAD, &head)
}

#[test]
fn each_time_that_the_head_calls_restorable_is_restored() {
    let mut promises = 0;
    for seed in 0..4 {
        let (mut node, mut random) = (Node::new(), Random::new(seed));
        let is_encrypted = seed % 2 == 1;
        if is_encrypted {
            node.rotate();
        }
        node = node.begun();
        renew(&node, false).unwrap();
        for round in 0..15 {
            node.write_to(node.index() + 1 + random.below(5));
            if is_encrypted && round % 5 == 4 {
                node.rotate();
            }
            // Rounds with many requests get far only if faults are rare.
            let odds = 4 << random.below(6);
            node.faults.lock().chance = Some((Random::new(100 * seed + round), odds));
            let _ = node
                .upload_log()
                .and_then(|()| renew(&node, random.below(3) == 0));
            node.faults.lock().chance = None;
            // The next leader knows nothing about damaged objects.
            node.target = target_of(node.dir.path(), &node.faults);
            if let Some(promised) = node.repository().head().unwrap().restorable {
                let rebuilt = node.rebuild(Moment::Before(promised.time_ns), None);
                assert_eq!(
                    rebuilt.map(|rebuilt| rebuilt.point),
                    Ok(promised),
                    "seed {seed}, round {round}"
                );
                promises += 1;
            }
        }
    }
    assert!(promises > 40, "only {promises} promises were tested");
}

#[test]
fn a_patient_upload_continues_at_the_failed_request() {
    let mut node = Node::new();
    let content = b"0123456".repeat(3 << 20);
    fs::write(node.dir.path().join("large"), &content).unwrap();
    let file = FileEntry {
        name: "large".to_owned(),
        size: content.len() as u64,
        hash: blake3::hash(&content).into(),
    };
    let parts = std::cell::Cell::new(0);
    let upload = |node: &Node| {
        node.faults.lock().chance = Some((Random::new(1), 2));
        parts.set(0);
        let full = Point {
            index: 1,
            time_ns: 1,
        };
        Files::new(&node.repository(), full).upload(&file, node.dir.path(), &|| {
            parts.set(parts.get() + 1);
            Ok(())
        })
    };
    node.target = node.target.with_patience(PATIENCE, || false);
    assert!(matches!(upload(&node), Err(Error::Target(_))));
    node.target = node.target.with_patience(PATIENCE, || true);
    assert_eq!(upload(&node), Ok(()));
    assert_eq!(parts.get(), 6, "each part is taken and read back once");
}

#[test]
fn an_absent_mount_is_waited_for_and_hides_no_object() {
    let mut node = Node::new().begun();
    let (mounted, away) = (node.dir.path().join("target"), node.dir.path().join("away"));
    fs::rename(&mounted, &away).unwrap();
    assert!(matches!(node.repository().head(), Err(Error::Target(_))));
    assert!(matches!(
        node.repository().list("full"),
        Err(Error::Target(_))
    ));
    node.target = node
        .target
        .with_patience(PATIENCE, move || fs::rename(&away, &mounted).is_ok());
    assert_eq!(node.restored_index(Moment::Latest), 1);
}

#[test]
fn a_list_fails_if_it_cannot_examine_a_file() {
    let node = Node::new().begun();
    symlink("loop", node.folder().join("full/loop")).unwrap();
    assert!(matches!(
        node.repository().list("full"),
        Err(Error::Target(_))
    ));
}

#[test]
fn segments_are_read_together_as_far_as_the_memory_allows() {
    let mut node = Node::new().begun();
    node.write_to(31);
    node.upload_log().unwrap();
    let names = Catalog::read(&node.repository())
        .unwrap()
        .segments
        .into_keys();
    let (asked, requests) = mpsc::channel();
    node.faults.lock().on_get = Some(Arc::new(move |_| asked.send(()).unwrap()));
    let segments = names.map(|name| (name, BYTES_MAX / 4));
    let read = read_segments(&node.repository(), segments, |name, read| {
        assert_eq!((name.after, read?.entries.len()), (1, SEGMENT_LEN));
        Ok(ControlFlow::Break(()))
    });
    assert_eq!((read, requests.try_iter().count()), (Ok(()), 4));
}

#[test]
fn only_a_shared_directory_passes_its_rights_on() {
    let mode = |path: &Path| path.metadata().unwrap().permissions().mode() & 0o777;
    let modes_below = |of_target| {
        let node = Node::new();
        let target = node.dir.path().join("target");
        fs::set_permissions(target, fs::Permissions::from_mode(of_target)).unwrap();
        let node = node.begun();
        let file = files(&node.folder().join("state")).remove(0);
        [&node.folder(), file.parent().unwrap(), &file].map(mode)
    };
    assert_eq!(modes_below(0o2775), [0o770, 0o770, 0o660]);
    assert_eq!(modes_below(0o2777), [0o777, 0o777, 0o666]);
    for unshared in [0o777, 0o2750] {
        assert_eq!(modes_below(unshared), modes_below(0o700));
    }
}

/// Lists the folders of a bucket whose endpoint responds with `document`.
fn folders_in(document: &'static str) -> Attempt<Vec<String>> {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let endpoint = format!("http://{}", listener.local_addr().unwrap());
    let server = std::thread::spawn(move || {
        let (stream, _) = listener.accept().unwrap();
        let mut head = BufReader::new(&stream).lines();
        while !head.next().unwrap().unwrap().is_empty() {}
        let len = document.len();
        let response = format!("HTTP/1.1 200 OK\r\ncontent-length: {len}\r\n\r\n{document}");
        (&stream).write_all(response.as_bytes()).unwrap();
    });
    let bucket = Bucket::new(with_keys("AWS_ENDPOINT_URL", &endpoint), "bucket", "");
    let folders = bucket.unwrap().folders("");
    server.join().unwrap();
    folders
}

#[test]
fn a_web_page_is_no_empty_bucket() {
    let empty = folders_in("<ListBucketResult><Name>bucket</Name></ListBucketResult>");
    assert!(empty.unwrap().is_empty());
    let page = folders_in("<html><body>It works</body></html>");
    assert!(
        matches!(&page, Err(StoreError::Refused(why)) if why.contains("no list of a bucket")),
        "{page:?}"
    );
}
