//! A client of the lock service. It prints its key when it holds the lock, and releases the lock at SIGTERM. It ends when it can no longer
//! be sure of its lease.

use std::convert::Infallible;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use etcd_client::{Client, LockOptions};
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::{Instant, sleep, sleep_until, timeout, timeout_at};

use crate::RETRY;

/// Time for one node to answer.
const ATTEMPT: Duration = Duration::from_secs(2);

pub async fn run(endpoints: &[&str], name: &str, ttl: Duration) -> Result<()> {
    let mut terminated = signal(SignalKind::terminate())?;
    let sent = Instant::now();
    let grant = async |client: &mut Client| {
        Ok(client
            .lease_grant(ttl.as_secs().cast_signed(), None)
            .await?
            .id())
    };
    let lease = ask(endpoints, ATTEMPT, grant).await;
    let hold = async {
        // A call that gives up leaves the queue, so this one waits however long the queue is.
        let options = LockOptions::new().with_lease(lease);
        let lock = async |client: &mut Client| Ok(client.lock(name, Some(options.clone())).await?);
        let locked = ask(endpoints, Duration::MAX, lock).await;
        println!("{}", String::from_utf8_lossy(locked.key()));
        std::future::pending::<Infallible>().await
    };
    tokio::select! {
        biased;
        Err(lost) = keep_alive(endpoints, lease, ttl, sent) => return Err(lost),
        _ = terminated.recv() => {}
        _ = hold => {}
    }
    let revoke = async |client: &mut Client| Ok(client.lease_revoke(lease).await?);
    // If no node confirms this, the lease ends by itself.
    let _ = timeout(ATTEMPT, ask(endpoints, ATTEMPT, revoke)).await;
    Ok(())
}

/// Renews a lease. Its time to live counts from `sent`, when the last confirmed request was sent.
async fn keep_alive(
    endpoints: &[&str],
    lease: i64,
    ttl: Duration,
    mut sent: Instant,
) -> Result<Infallible> {
    let renew = async |client: &mut Client| {
        let sent = Instant::now();
        let (mut keeper, mut answers) = client.lease_keep_alive(lease).await?;
        keeper.keep_alive().await?;
        Ok((sent, answers.message().await?.context("no answer")?.ttl()))
    };
    loop {
        sleep_until(sent + ttl / 3).await;
        match timeout_at(sent + ttl, ask(endpoints, ATTEMPT, &renew)).await {
            Ok((renewed, 1..)) => sent = renewed,
            _ => bail!("the lease is lost"),
        }
    }
}

/// Asks the nodes in turn until one of them answers within `patience`.
async fn ask<T>(
    endpoints: &[&str],
    patience: Duration,
    request: impl AsyncFn(&mut Client) -> Result<T>,
) -> T {
    for endpoint in endpoints.iter().cycle() {
        let attempt = async { request(&mut Client::connect([endpoint], None).await?).await };
        if let Ok(Ok(answer)) = timeout(patience, attempt).await {
            return answer;
        }
        sleep(RETRY).await;
    }
    unreachable!("a split text has at least one part")
}
