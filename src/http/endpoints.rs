//! The list of all endpoints for clients.

use crate::admin::{
    backup, backup_policy, clock, cluster, faults, identity, pages, replication, retention, tokens,
    wipes,
};
use crate::core::Limits;
use crate::kv::{keys, revision, txn};
use crate::ledger::{
    account_reads, batch, changes, close_file, closes, disputes, freezes, history, ledgers,
    statement, sums, transaction_list, transactions, transfer_list, transfers, turnover,
};
use crate::routes::Routes;
use crate::watch::events;
use crate::{console, idempotency, joined};

/// Returns all endpoints for clients. Their descriptions contain values from `limits`.
pub fn routes(limits: &Limits) -> Routes {
    ledgers::routes()
        .merge(account_reads::routes())
        .merge(sums::routes())
        .merge(transfers::routes())
        .merge(batch::routes(limits))
        .merge(transactions::routes())
        .merge(joined::routes())
        .merge(changes::routes())
        .merge(transfer_list::routes())
        .merge(transaction_list::routes())
        .merge(history::routes())
        .merge(statement::routes())
        .merge(turnover::routes())
        .merge(disputes::routes())
        .merge(freezes::routes())
        .merge(closes::routes())
        .merge(close_file::routes())
        .merge(keys::routes(limits))
        .merge(txn::routes())
        .merge(revision::routes())
        .merge(events::routes())
        .merge(idempotency::routes())
        .merge(cluster::routes())
        .merge(replication::routes())
        .merge(tokens::routes())
        .merge(identity::routes())
        .merge(backup::routes())
        .merge(backup_policy::routes())
        .merge(retention::routes())
        .merge(wipes::routes())
        .merge(pages::routes())
        .merge(console::routes())
}

/// Returns the endpoints of one node. `is_in_laboratory` is true if `quorate dev` runs the node.
pub fn of_node(limits: &Limits, is_in_laboratory: bool) -> Routes {
    let routes = routes(limits);
    match is_in_laboratory {
        true => routes.merge(faults::routes()).merge(clock::routes()),
        false => routes,
    }
}

#[cfg(test)]
mod tests;
