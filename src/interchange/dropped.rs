//! The columns of a file that matter, but that a new account cannot have. They are accepted, so that a list can be
//! posted again, but never without a warning.

use std::collections::BTreeSet;

/// The names of these columns. The others that are ignored follow from the rest of the books, or describe only the log.
const MATTERING: [&str; 4] = ["created_at", "balance", "debits_pending", "credits_pending"];

/// The columns of a file whose values were left out.
#[derive(Clone, Debug, Default)]
pub struct Dropped(BTreeSet<&'static str>);

impl Dropped {
    /// Notes that `value` in the column `name` is left out.
    pub(super) fn add(&mut self, name: &'static str, value: &str) {
        let is_nothing = |value: &str| {
            value.chars().all(|c| matches!(c, '0' | '.' | ','))
                || value.eq_ignore_ascii_case("false")
        };
        if MATTERING.contains(&name) && !is_nothing(value.trim()) {
            self.0.insert(name);
        }
    }

    /// Returns true if the file has balances, but is no list of accounts. Its author then expects the accounts to get them.
    pub(super) fn has_opening_balances(&self) -> bool {
        self.0.contains("balance") && !self.0.contains("created_at")
    }

    /// Returns the warning for a file of accounts.
    pub fn of_accounts(&self) -> Option<String> {
        let names = Vec::from_iter(self.0.iter().copied()).join(", ");
        (!names.is_empty()).then(|| {
            format!("the values of {names} are not kept, so a new account begins today, without a balance. `quorate books import` moves old books whole")
        })
    }
}
