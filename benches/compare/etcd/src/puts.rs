//! Puts at a fixed rate. A slow answer does not delay the next put, so the latencies include all waiting.

use std::time::Duration;

use anyhow::Result;
use etcd_client::{Client, ConnectOptions};
use futures_util::future::try_join_all;
use futures_util::{StreamExt, stream};
use tokio::time::{Instant, sleep_until};

/// Maximum number of puts without an answer.
const OPEN_MAX: usize = 1000;

/// An acknowledged put.
pub struct Put {
    pub due: Instant,
    pub acknowledged: Instant,
    pub revision: i64,
}

/// Returns one client for each node.
pub async fn connect(endpoints: &[&str]) -> Result<Vec<Client>> {
    let options = ConnectOptions::new().with_timeout(Duration::from_secs(10));
    let connect = |endpoint| Client::connect([endpoint], Some(options.clone()));
    Ok(try_join_all(endpoints.iter().map(connect)).await?)
}

/// Sends `rate` puts each second to the nodes in turn, for as long as `key` returns a key for the number of the put. Returns the
/// acknowledged puts, and the number of the others.
pub async fn send(
    clients: &[Client],
    rate: u32,
    key: impl Fn(u32) -> Option<String>,
) -> (Vec<Put>, usize) {
    let start = Instant::now();
    let due = stream::iter(0..).then(|number| async move {
        let due = start + Duration::from_secs(1) * number / rate;
        sleep_until(due).await;
        (number, due)
    });
    let keyed = due.scan((), |(), (number, due)| {
        std::future::ready(key(number).map(|key| (number, due, key)))
    });
    let answers = keyed.map(|(number, due, key)| async move {
        let mut client = clients[number as usize % clients.len()].kv_client();
        let answer = client.put(key, [b'x'; 256], None).await.ok()?;
        Some(Put {
            due,
            acknowledged: Instant::now(),
            revision: answer.header()?.revision(),
        })
    });
    let answers: Vec<_> = answers.buffer_unordered(OPEN_MAX).collect().await;
    let failed = answers.iter().filter(|put| put.is_none()).count();
    (answers.into_iter().flatten().collect(), failed)
}

/// Prints the median and the 99th percentile of `times`.
pub fn print_times(name: &str, times: impl Iterator<Item = Duration>) {
    let mut times: Vec<Duration> = times.collect();
    times.sort_unstable();
    for percent in [50, 99] {
        if let Some(time) = times.get(times.len() * percent / 100) {
            println!("{name}_p{percent}_ms {:.1}", time.as_secs_f64() * 1e3);
        }
    }
}
