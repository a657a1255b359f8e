//! The reads of a node on the present state, for tests that expect no fault.

use std::sync::Arc;

use quorate_machine::{Balance, KeyRange, KeyRow, Position, Refusal};

use crate::state::{
    AccountQuery, AccountRow, At, BalanceReader, Order, ReadFault, Reading, TransferQuery,
    TransferRow, View, When,
};

pub fn read<T>(view: &View, read: impl FnMut(&Reading<'_>) -> Result<T, ReadFault>) -> T {
    view.read(None, read).unwrap().value
}

pub fn transfer(view: &View, id: &str) -> Option<TransferRow> {
    read(view, |reading| reading.transfer(id))
}

pub fn account(view: &View, id: &str) -> Option<AccountRow> {
    read(view, |reading| reading.account(id)).map(|account| account.row)
}

/// Returns a page of accounts.
pub fn accounts(
    view: &View,
    query: &AccountQuery,
    after: Option<&str>,
    limit: usize,
) -> At<Vec<AccountRow>> {
    let page = view.read(None, |reading| {
        let page = reading.accounts(query, after.map(str::to_owned), limit)?;
        reading.with_sums(page.rows)
    });
    page.unwrap()
        .map(|rows| rows.into_iter().map(|account| account.row).collect())
}

/// Returns the accounts of `ledger`, or of all ledgers.
pub fn accounts_of(view: &View, ledger: Option<&str>) -> At<Vec<AccountRow>> {
    let query = AccountQuery {
        ledger: ledger.map(str::to_owned),
        ..AccountQuery::default()
    };
    accounts(view, &query, None, 1000)
}

/// Returns the query for the posted transfers of an account.
pub fn of_account(id: &str, order: Order) -> TransferQuery {
    TransferQuery {
        account: Some(id.to_owned()),
        order,
        ..TransferQuery::default()
    }
}

/// Returns all transfers of a list after the position `after`, which are read in parts of `limit`.
pub fn transfers(
    view: &View,
    query: &TransferQuery,
    after: Option<Position>,
    limit: usize,
) -> Vec<TransferRow> {
    read(view, |reading| {
        let mut scan = reading.scan(query.clone(), reading.index(), Arc::new(|_| true))?;
        scan.after = after;
        let mut rows = Vec::new();
        loop {
            let part = scan.next(reading, limit)?;
            assert!(part.rows.len() <= limit);
            rows.extend(part.rows);
            if part.more.is_none() {
                return Ok(rows);
            }
        }
    })
}

pub fn positions(rows: &[TransferRow]) -> Vec<Position> {
    rows.iter().map(|row| row.position).collect()
}

/// Returns the first `limit` keys of `range`.
pub fn keys(
    view: &View,
    range: &KeyRange,
    when: When,
    limit: usize,
) -> Result<Vec<KeyRow>, Refusal> {
    let mut rows = Vec::new();
    let scanned = view.scan_keys(range, when, &mut |row| {
        rows.push(row);
        rows.len() < limit
    });
    scanned.unwrap().map(|_| rows)
}

/// Returns the id and the sum of each account of `ledger`.
pub fn sums_of_each(
    reader: &mut BalanceReader,
    reading: &Reading<'_>,
    ledger: &str,
) -> Result<Vec<(String, Balance)>, ReadFault> {
    let mut ids = Vec::new();
    let sums = reader.add_up::<ReadFault>(reading, ledger, "", |id, _| {
        ids.push(id.to_owned());
        Ok(u32::try_from(ids.len() - 1).unwrap())
    })?;
    assert_eq!(ids.len(), sums.len());
    Ok(ids.into_iter().zip(sums).collect())
}
