//! A program that embeds a node can use the data directory as soon as the node has stopped.

use std::fs;
use std::path::{Path, PathBuf};

use quorate_raft::{STREAM_PATH, STREAM_PROTOCOL};
use quorate_test_support::wait::PATIENCE;
use serde_json::json;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::timeout;

use crate::nodes::{Nodes, run, short_timers};

/// Returns the files in `dir` that this process has open.
fn open_files(dir: &Path) -> Vec<PathBuf> {
    let dir = dir.canonicalize().unwrap();
    fs::read_dir("/proc/self/fd")
        .unwrap()
        // Other tests close their descriptors meanwhile.
        .filter_map(|entry| fs::read_link(entry.ok()?.path()).ok())
        .filter(|path| path.starts_with(&dir))
        .collect()
}

#[test]
fn a_stop_waits_for_the_last_task_that_uses_the_database() {
    run(async {
        let mut nodes = Nodes::start_with(1, short_timers).await;
        // The task that forms a cluster outlives its request while a member does not answer.
        let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let peer_addr = silent.local_addr().unwrap().to_string();
        let member = json!({ "id": 2, "peer_addr": peer_addr, "client_url": "http://127.0.0.1:1" });
        let mut members = nodes.members();
        members["members"].as_array_mut().unwrap().push(member);
        let init = nodes.post(1, "/v1/cluster/init?timeout=100ms", &members);
        assert_eq!(init.await.status, 504);
        let state = nodes.data_dir(1).join("state");
        assert!(!open_files(&state).is_empty());
        nodes.stop(1).await;
        assert_eq!(open_files(&state), Vec::<PathBuf>::new());
        nodes.end().await;
    });
}

#[test]
fn a_silent_peer_does_not_keep_the_directory_of_a_stopped_node() {
    run(async {
        // The node waits for the first frame of a peer for as long as for an election.
        let mut nodes = Nodes::start(1).await;
        let mut peer = BufReader::new(TcpStream::connect(&nodes.peers[0]).await.unwrap());
        let request = format!(
            "GET {STREAM_PATH} HTTP/1.1\r\nhost: x\r\nconnection: upgrade\r\n\
             upgrade: {STREAM_PROTOCOL}\r\n\r\n"
        );
        peer.write_all(request.as_bytes()).await.unwrap();
        let mut status = String::new();
        peer.read_line(&mut status).await.unwrap();
        assert!(status.starts_with("HTTP/1.1 101"), "{status}");
        nodes.stop(1).await;
        let rest = timeout(PATIENCE, peer.read_to_string(&mut status)).await;
        rest.expect("the node closes the connection").unwrap();
        nodes.end().await;
    });
}
