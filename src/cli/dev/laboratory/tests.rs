use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tokio::net::TcpListener;
use tokio::time::timeout;

use super::*;

#[tokio::test]
async fn the_laboratory_may_open_as_many_files_as_the_system_permits() {
    let limit = getrlimit(Resource::Nofile);
    let lower = Rlimit {
        current: Some(limit.maximum.unwrap_or(1 << 20) - 1),
        ..limit
    };
    setrlimit(Resource::Nofile, lower).unwrap();
    listen().await.unwrap();
    assert_eq!(getrlimit(Resource::Nofile).current, limit.maximum);
}

/// Time in which a byte would arrive if it were not held.
const MOMENT: Duration = Duration::from_millis(50);

async fn pair() -> (TcpStream, TcpStream) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let (near, far) = tokio::join!(TcpStream::connect(address), listener.accept());
    (near.unwrap(), far.unwrap().0)
}

/// Returns both ends of a connection with faults, and the switch for the faults.
async fn connection() -> (TcpStream, TcpStream, watch::Sender<LinkFault>) {
    let (near, from_near) = pair().await;
    let (to_far, far) = pair().await;
    let fault = watch::Sender::default();
    let link = fault.clone();
    tokio::spawn(async move { join(from_near, to_far, &link).await });
    (near, far, fault)
}

#[tokio::test]
async fn bytes_and_their_end_arrive_after_the_delay() {
    let (mut near, mut far, fault) = connection().await;
    fault.send_modify(|fault| fault.delay = MOMENT);
    let sent = Instant::now();
    near.write_all(b"ab").await.unwrap();
    near.shutdown().await.unwrap();
    let mut read = Vec::new();
    far.read_to_end(&mut read).await.unwrap();
    assert_eq!(read, b"ab");
    assert!(sent.elapsed() >= MOMENT);
    establish(&fault).await;
    assert!(sent.elapsed() >= 3 * MOMENT);
}

#[tokio::test]
async fn a_partition_holds_bytes_and_the_end_until_it_is_healed() {
    let (mut near, mut far, fault) = connection().await;
    fault.send_modify(|fault| fault.is_partitioned = true);
    near.write_all(b"ab").await.unwrap();
    drop(near);
    assert!(timeout(MOMENT, far.read_u8()).await.is_err());
    assert!(timeout(MOMENT, establish(&fault)).await.is_err());
    fault.send_modify(|fault| fault.is_partitioned = false);
    let mut read = Vec::new();
    far.read_to_end(&mut read).await.unwrap();
    assert_eq!(read, b"ab");
}

#[tokio::test]
async fn a_reset_breaks_both_ends() {
    let (mut near, mut far, fault) = connection().await;
    near.write_all(b"a").await.unwrap();
    assert_eq!(far.read_u8().await.unwrap(), b'a');
    fault.send_modify(|fault| fault.resets += 1);
    for end in [&mut near, &mut far] {
        let error = end.read_u8().await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::ConnectionReset);
    }
}
