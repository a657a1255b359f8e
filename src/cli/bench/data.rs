//! Creates the data that a benchmark needs before its measurement.

use quorate_client::Error;
use tokio::task::JoinSet;

use super::requests::{Maker, Shape, Workload};
use super::wire::{Endpoint, attempt, persist};
use crate::cli::output::{Failure, Result};

/// Number of concurrent clients that create the keys before the measurement. Their values can be large.
const KEY_CLIENTS: u16 = 32;
/// The same for accounts, of which there can be many millions.
const ACCOUNT_CLIENTS: u16 = 256;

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
                match are_keys {
                    true => maker.put(number, &mut request),
                    false => maker.account(number, &mut request),
                }
                persist(&mut wire, &endpoints, &request).await?;
            }
            Ok::<_, Error>(())
        });
    }
    while let Some(filled) = running.join_next().await {
        let filled = filled.expect("a client does not panic");
        filled.map_err(|error| {
            Failure::from(error).within("creating the data for the measurement failed")
        })?;
    }
    Ok(())
}

/// Places the holds that `ops` requests of this `shape` capture.
pub async fn place_holds(endpoints: &[Endpoint], shape: &Shape, ops: u64) -> Result {
    /// Minimum size of a batch, so that the holds for single captures are placed quickly.
    const BATCH_MIN: u64 = 100;
    let holds = Shape {
        workload: Workload::TransferBatch,
        batch: shape.items().max(BATCH_MIN),
        hold: true,
        capture: false,
        ..shape.clone()
    };
    let mut maker = Maker::new(&holds, &endpoints[0].headers, 0);
    let (mut wire, mut request) = (None, Vec::new());
    for number in 0..ops.saturating_mul(shape.items()).div_ceil(holds.batch) {
        maker.seek(number);
        maker.next(&mut request);
        let placed = persist(&mut wire, endpoints, &request).await;
        placed.map_err(|error| Failure::from(error).within("placing the holds failed"))?;
    }
    Ok(())
}
