//! Ledgers as reads return them. The storage creates these types, and the types of the API convert
//! from them, so they lie below both.

use crate::position::Position;
use crate::record::accounts::Balance;

/// A ledger with its totals.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LedgerRow {
    /// Id, chosen by the client.
    pub id: String,
    /// Asset code.
    pub asset: String,
    /// Number of decimal places of an amount, such as 2 if the minor unit is a cent.
    pub scale: u8,
    /// Journal position of the record that created the ledger.
    pub created: Position,
    /// Log time when the ledger was created, in nanoseconds since 1970.
    pub created_ns: u64,
    /// Total debits and total credits of all accounts in the ledger.
    pub totals: Balance,
}

/// Trial balance of a ledger. Total debits and total credits must be equal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TrialBalance {
    /// The ledger, with the totals that are updated at each transfer.
    pub ledger: LedgerRow,
    /// Total debits and total credits, computed by adding up the balances of all accounts in the ledger.
    pub summed: Balance,
    /// Number of accounts that were added up.
    pub accounts: u64,
}
