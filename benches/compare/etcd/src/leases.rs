//! Many leases with one key each end within one second, while other clients write.

use std::cell::Cell;
use std::time::Duration;

use anyhow::{Result, ensure};
use etcd_client::{Client, GetOptions, PutOptions};
use futures_util::{StreamExt, TryStreamExt, stream};
use tokio::time::{Instant, sleep, sleep_until};

use crate::puts;

const PREFIX: &str = "leased/";
/// Number of leases that are granted at a time.
const AT_ONCE: usize = 200;
/// Puts each second.
const RATE: u32 = 500;
/// Time before the end of the leases in which the usual latency is measured.
const BEFORE: Duration = Duration::from_secs(20);
/// Time after which the leases count as stuck.
const PATIENCE: Duration = Duration::from_secs(180);

/// Grants `count` leases that end after `ttl`.
pub async fn run(endpoints: &[&str], count: usize, ttl: Duration) -> Result<()> {
    let clients = puts::connect(endpoints).await?;
    let end = Instant::now() + ttl;
    let grants = stream::iter(0..count).map(|number| {
        let mut client = clients[number % clients.len()].clone();
        async move {
            let ttl = (end - Instant::now()).as_secs() + 1;
            let lease = client.lease_grant(ttl.cast_signed(), None).await?.id();
            let options = PutOptions::new().with_lease(lease);
            client.put(key(number), "x", Some(options)).await.map(drop)
        }
    });
    grants.buffer_unordered(AT_ONCE).try_collect::<()>().await?;
    ensure!(
        Instant::now() < end - BEFORE,
        "the grants need a longer time to live"
    );
    sleep_until(end - BEFORE).await;

    let is_over = Cell::new(false);
    let next = |number| (!is_over.get()).then(|| format!("busy/{}", number % 1000));
    let wait = async {
        sleep_until(end).await;
        let gone = wait_until_gone(clients[0].clone(), count, end + PATIENCE).await;
        is_over.set(true);
        gone
    };
    let ((puts, failed), gone) = tokio::join!(puts::send(&clients, RATE, next), wait);
    let mut client = clients[0].clone();
    let options = GetOptions::new().with_prefix().with_count_only();
    let keys = client.get(PREFIX, Some(options)).await?.count();
    println!(
        "left {}",
        keys as usize + client.leases().await?.leases().len()
    );
    println!("gone_s {:.1}\nfailed {failed}", (gone? - end).as_secs_f64());
    for (name, is_before) in [("before", true), ("during", false)] {
        let of_phase = puts.iter().filter(|put| (put.due < end) == is_before);
        puts::print_times(name, of_phase.map(|put| put.acknowledged - put.due));
    }
    Ok(())
}

fn key(number: usize) -> String {
    format!("{PREFIX}{number:08}")
}

/// Returns the time at which all keys are gone. A count of many keys would disturb the puts, so it waits for every hundredth key first.
async fn wait_until_gone(mut client: Client, count: usize, deadline: Instant) -> Result<Instant> {
    let samples = (0..count).step_by(100).map(|number| (key(number), None));
    let all = GetOptions::new().with_prefix().with_count_only();
    for (key, options) in samples.chain([(PREFIX.to_owned(), Some(all))]) {
        while Instant::now() < deadline
            && client.get(key.clone(), options.clone()).await?.count() > 0
        {
            sleep(Duration::from_millis(200)).await;
        }
    }
    Ok(Instant::now())
}
