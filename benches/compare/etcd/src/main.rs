//! Clients that use etcd's API through a library. They run on one thread, because they share the machine with the nodes. Figures are
//! printed as lines with a name and a value.

mod leases;
mod lock;
mod puts;
mod watches;

use std::time::Duration;

use anyhow::{Result, bail};

const USAGE: &str = "usage:
  crowds watches HOST:PORT,... SECONDS STALL_SECONDS
  crowds leases HOST:PORT,... COUNT TTL_SECONDS
  crowds lock HOST:PORT,... NAME TTL_SECONDS";

/// Pause before a failed request is sent to the next node.
const RETRY: Duration = Duration::from_millis(100);

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<()> {
    let args: Vec<String> = std::env::args().skip(1).collect();
    let [command, endpoints, first, second] = &args[..] else {
        bail!(USAGE);
    };
    let endpoints: Vec<&str> = endpoints.split(',').collect();
    let seconds = |text: &str| text.parse().map(Duration::from_secs);
    match command.as_str() {
        "watches" => watches::run(&endpoints, seconds(first)?, seconds(second)?).await,
        "leases" => leases::run(&endpoints, first.parse()?, seconds(second)?).await,
        "lock" => Box::pin(lock::run(&endpoints, first, seconds(second)?)).await,
        _ => bail!(USAGE),
    }
}
