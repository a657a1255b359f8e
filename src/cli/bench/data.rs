//! Creates the data that a benchmark needs before its measurement.

use quorate_client::api::kv::Record;
use quorate_client::api::ledgers::Ledger;
use quorate_client::{Client, Error};
use quorate_machine::id::is_digits;
use tokio::task::JoinSet;

use super::requests::{KEY_PREFIX, LEDGER, Maker, Shape, Workload};
use super::wire::{Endpoint, attempt, persist};
use crate::cli::Global;
use crate::cli::import::Pages;
use crate::cli::output::{Exit, Failure, Result};

/// Number of concurrent clients that create the keys before the measurement. Their values can be large.
const KEY_CLIENTS: u16 = 32;
/// The same for accounts, of which there can be many millions.
const ACCOUNT_CLIENTS: u16 = 256;
/// The same for batches of holds. More clients would only fill the queue of writes.
const HOLD_CLIENTS: u16 = 4;

/// Fails unless all ledgers and keys of the cluster are those of benchmarks.
pub async fn check_no_other_data(global: &Global, client: &Client) -> Result {
    let remedy = Some(
        "use a test cluster, or add --force to leave the data of the benchmark in this one for ever",
    );
    let other = other_data(global, client).await.map_err(|failure| {
        let remedy = remedy.filter(|_| failure.exit() == Exit::Forbidden);
        failure.within("looking for other data").with_remedy(remedy)
    })?;
    match other {
        Some(what) => {
            let why = format!("the cluster has other data, such as {what}, so nothing was written");
            Err(Failure::new(Exit::Conflict, why).with_remedy(remedy))
        }
        None => Ok(()),
    }
}

/// Names the first ledger or key that no benchmark has created.
async fn other_data(global: &Global, client: &Client) -> Result<Option<String>> {
    let mut ledgers = Pages::of("/v1/ledgers");
    while let Some(page) = ledgers.next::<Ledger>(global, client).await? {
        if let Some(ledger) = page.data.iter().find(|ledger| ledger.id != LEDGER) {
            return Ok(Some(format!("the ledger {}", ledger.id)));
        }
    }
    let is_own = |row: &Record| row.key.strip_prefix(KEY_PREFIX).is_some_and(is_digits);
    // Without the parameter, keys that are not UTF-8 would be left out.
    let mut keys = Pages::of("/v1/kv?escaped=true");
    while let Some(page) = keys.next::<Record>(global, client).await? {
        if let Some(row) = page.data.iter().find(|row| !is_own(row)) {
            return Ok(Some(format!("the key {}", row.key)));
        }
    }
    Ok(None)
}

/// Creates `count` accounts or keys with concurrent requests. Existing accounts are left unchanged.
pub async fn fill(endpoints: &[Endpoint], shape: &Shape, count: u64) -> Result {
    let mut running = JoinSet::new();
    let are_keys = matches!(shape.workload, Workload::KvGet | Workload::KvPut);
    let clients = if are_keys {
        KEY_CLIENTS
    } else {
        ACCOUNT_CLIENTS
    };
    for client in 0..u64::from(clients).min(count) {
        let (shape, endpoints) = (shape.clone(), endpoints.to_vec());
        running.spawn(async move {
            let mut maker = Maker::new(&shape, &endpoints[0].headers, client);
            let (mut wire, mut request) = (None, Vec::new());
            // A client creates its accounts in order. If its last one exists, an earlier run has created them all.
            if !are_keys {
                let last = count - 1 - (count - 1 - client) % u64::from(clients);
                maker.get_account(last, &mut request);
                if attempt(&mut wire, &endpoints[0], &request).await.is_ok() {
                    return Ok(());
                }
            }
            for number in (client..count).step_by(clients.into()) {
                request.clear();
                if are_keys {
                    maker.put(number, &mut request);
                } else {
                    maker.account(number, &mut request);
                }
                persist(&mut wire, &endpoints, &request).await?;
            }
            Ok::<_, Error>(())
        });
    }
    join(running, "creating the data for the measurement failed").await
}

/// Creates the account for the fees of payments, unless it exists.
pub async fn create_fee_account(endpoints: &[Endpoint], shape: &Shape) -> Result {
    let mut request = Vec::new();
    Maker::new(shape, &endpoints[0].headers, 0).fee_account(&mut request);
    let created = persist(&mut None, endpoints, &request).await;
    created.map_err(|error| Failure::from(error).within("creating the account for fees failed"))
}

/// Places the holds that the requests of this `shape` capture.
pub async fn place_holds(endpoints: &[Endpoint], shape: &Shape) -> Result {
    /// Minimum size of a batch, so that the holds for single captures are placed quickly.
    const BATCH_MIN: u64 = 100;
    let (count, batch) = (shape.captures, shape.items().max(BATCH_MIN));
    let holds = Shape {
        hold: true,
        capture: false,
        ..shape.clone()
    };
    let mut running = JoinSet::new();
    for client in 0..u64::from(HOLD_CLIENTS) {
        let mut maker = Maker::new(&holds, &endpoints[0].headers, client);
        maker.seek(0);
        let endpoints = endpoints.to_vec();
        running.spawn(async move {
            let (mut wire, mut request) = (None, Vec::new());
            for number in (client..count.div_ceil(batch)).step_by(HOLD_CLIENTS.into()) {
                let first = number * batch;
                request.clear();
                maker.batch(first..count.min(first + batch), &mut request);
                persist(&mut wire, &endpoints, &request).await?;
            }
            Ok::<_, Error>(())
        });
    }
    join(running, "placing the holds failed").await
}

/// Waits for all clients. If one fails, the message of the failure begins with `what`.
async fn join(mut running: JoinSet<Result<(), Error>>, what: &str) -> Result {
    while let Some(ended) = running.join_next().await {
        let ended = ended.expect("a client does not panic");
        ended.map_err(|error| Failure::from(error).within(what))?;
    }
    Ok(())
}
