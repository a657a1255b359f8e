//! Finds the scales that convert decimal amounts to minor units.
//!
//! The scale of a ledger and the ledger of an account never change, so any state that contains them
//! gives the same command. Only their absence needs a read at the level `leader`.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Instant;

use quorate_raft::ReadLevel;
use quorate_storage::state::{ReadFault, Reading, View};

use crate::access::{Access, Scope};
use crate::app::Shared;
use crate::core::{ApiError, ClientRequest, Code, Cost, Result};

/// The debit account and the credit account of a transfer.
pub type AccountPair<'a> = [&'a str; 2];

/// Returns the scale of the ledger in which an account is to be created.
pub async fn of_ledger(app: &Shared, id: &str, deadline: Instant) -> Result<u8> {
    let find = || async move {
        let absent = || {
            ApiError::new(
                Code::RefusedLedgerNotFound,
                format!("Ledger {id} does not exist"),
            )
        };
        Ok(app
            .state
            .point(|view| view.ledger(id))?
            .value
            .ok_or_else(absent)?
            .scale)
    };
    confirm_failure(app, deadline, find).await
}

/// Returns the scale of the account `id`.
pub async fn of_account(app: &Shared, id: &str, deadline: Instant) -> Result<u8> {
    let find = || async move {
        let absent = || ApiError::new(Code::AccountNotFound, format!("{id:?} does not exist"));
        let read = |view: &View| view.read(None, |reading| reading.account(id));
        Ok(app.state.point(read)?.value.ok_or_else(absent)?.row.scale)
    };
    confirm_failure(app, deadline, find).await
}

/// Returns the scale for each of the `transfers`. One of its accounts is enough, because the state
/// machine refuses the transfer unless the other one is in the same ledger.
pub async fn of_transfers(
    app: &Shared,
    call: &ClientRequest,
    transfers: Vec<AccountPair<'_>>,
    deadline: Instant,
) -> Result<Vec<u8>> {
    if transfers.is_empty() {
        return Ok(Vec::new());
    }
    // An error must not reveal the scale or the existence of another client's account.
    for account in transfers.iter().flatten() {
        call.check_access(Scope::Ledger, Access::Read, account)?;
    }
    let debited = transfers.iter().map(|[debit, _]| *debit);
    if let Some(scales) = app.state.point(|view| view.scales_in_memory(debited))? {
        return Ok(scales);
    }
    let owned = transfers.iter().map(|pair| pair.map(str::to_owned));
    let transfers: &Arc<[[String; 2]]> = &owned.collect();
    let find = || async move {
        let (reader, wanted) = (app.state.reader(), transfers.clone());
        let cost = Cost::of_objects(transfers.len());
        let scales = reader
            .ledger(cost, move |reading| Ok(known_scales(reading, &wanted)?))
            .await?;
        let Some([debit, credit]) = transfers.get(scales.len()) else {
            return Ok(scales);
        };
        let detail = format!(
            "Accounts {debit} and {credit} do not exist, so the unit of the amount is unknown"
        );
        Err(ApiError::new(Code::DebitAccountNotFound, detail))
    };
    confirm_failure(app, deadline, find).await
}

/// Returns the scales of the `transfers` before the first one whose accounts are both missing.
fn known_scales(reading: &Reading<'_>, transfers: &[[String; 2]]) -> Result<Vec<u8>, ReadFault> {
    let mut known = HashMap::new();
    let mut scales = Vec::with_capacity(transfers.len());
    'transfers: for accounts in transfers {
        for id in accounts {
            let scale = match known.get(id) {
                Some(scale) => Some(*scale),
                None => reading.account(id)?.map(|account| account.row.scale),
            };
            if let Some(scale) = scale {
                known.insert(id, scale);
                scales.push(scale);
                continue 'transfers;
            }
        }
        break;
    }
    Ok(scales)
}

/// Calls `find`. If it fails, calls it again once this node has applied all acknowledged writes.
async fn confirm_failure<T, F: Future<Output = Result<T>>>(
    app: &Shared,
    deadline: Instant,
    find: impl Fn() -> F,
) -> Result<T> {
    if let Ok(found) = find().await {
        return Ok(found);
    }
    app.raft.read(ReadLevel::Leader, deadline).await?;
    find().await
}
