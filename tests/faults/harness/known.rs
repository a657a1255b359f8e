//! The ledger objects that clients have seen: the oldest and the newest of each kind. New
//! operations refer to them, so they also reach data that nodes have flushed or received in a
//! snapshot.

use quorate_checkers::history::books::{Fate, Item, NewAccount, NewLedger, STEPS, What, Write};
use quorate_checkers::history::{Answer, Call};

/// Accounts that are remembered.
const ACCOUNTS_MAX: usize = 48;
/// How many objects of each other kind are remembered.
const OTHERS_MAX: usize = 48;

/// The remembered objects.
#[derive(Clone, Debug, Default)]
pub(crate) struct Known {
    /// Ledgers that are open.
    pub(crate) ledgers: Vec<NewLedger>,
    /// Accounts that are open.
    pub(crate) accounts: Vec<NewAccount>,
    /// Transfers that were posted.
    pub(crate) posted: Vec<Item>,
    /// Transfers that were refused.
    pub(crate) refused: Vec<Item>,
    /// Holds, their steps and transactions that were done, each as it was asked for.
    pub(crate) steps: Vec<Vec<Item>>,
    /// Accounts with log indexes at which transfers moved them.
    pub(crate) moved: Vec<(String, u64)>,
    /// Accounts that were named and were not there.
    pub(crate) missing: Vec<String>,
    /// Idempotency keys with their writes.
    pub(crate) keys: Vec<String>,
    /// Idempotency keys of writes with an unknown outcome.
    pub(crate) in_doubt: Vec<String>,
}

impl Known {
    /// The answer to a write was lost.
    pub(crate) fn doubt(&mut self, call: &Call) {
        if let Call::Book(Write {
            under: Some(key), ..
        }) = call
        {
            keep(&mut self.in_doubt, key.clone(), OTHERS_MAX);
        }
    }

    /// Remembers the objects of a response.
    pub(crate) fn learn(&mut self, call: &Call, answer: &Answer) {
        let (Call::Book(write), Answer::Fates(fates)) = (call, answer) else {
            return;
        };
        match &write.what {
            What::Ledger(new) if fates[0].is_done() => {
                if self.ledgers.iter().all(|known| known.id != new.id) {
                    self.ledgers.push(new.clone());
                }
            }
            What::Account(new) if fates[0].is_done() => {
                self.missing.retain(|id| *id != new.id);
                if self.accounts.iter().all(|known| known.id != new.id) {
                    keep(&mut self.accounts, new.clone(), ACCOUNTS_MAX);
                }
            }
            What::Transfers(items) => {
                if let Some(index) = fates[0].made_at {
                    keep(&mut self.moved, (items[0].from.clone(), index), OTHERS_MAX);
                }
                let is_step = STEPS.contains(&write.name());
                if is_step && fates.iter().all(Fate::is_done) {
                    keep(&mut self.steps, items.clone(), OTHERS_MAX);
                }
                for (item, fate) in items.iter().zip(fates).filter(|_| !is_step) {
                    let missing = match fate.result.as_str() {
                        "debit_account_not_found" => Some(&item.from),
                        "credit_account_not_found" => Some(&item.to),
                        _ => None,
                    };
                    if let Some(id) = missing {
                        keep(&mut self.missing, id.clone(), OTHERS_MAX);
                    }
                    let list = match fate.is_done() {
                        true => &mut self.posted,
                        false => &mut self.refused,
                    };
                    keep(list, item.clone(), OTHERS_MAX);
                }
            }
            What::Ledger(_) | What::Account(_) | What::Credit { .. } => {}
        }
        let is_first = fates
            .iter()
            .all(|fate| fate.result != "idempotency_key_reused");
        if let Some(key) = write.under.clone().filter(|_| is_first) {
            keep(&mut self.keys, key, OTHERS_MAX);
        }
    }
}

/// Adds to a bounded list. Its older half stays, and the rest is replaced over time.
fn keep<T>(list: &mut Vec<T>, new: T, max: usize) {
    list.push(new);
    if list.len() > max {
        list.remove(max / 2);
    }
}
