//! Writes the whole state as text. Equal states give equal texts, so a test can compare two stores and show the
//! difference.

use std::fmt::Write as _;

use super::Memory;
use crate::store::Store;

impl Memory {
    /// Returns the complete state as text with one line per item. The items are ledgers with their
    /// totals, accounts with their balances, keys with their values, transfer ids and idempotency
    /// keys with their positions, auxiliary rows, all records, and the digest.
    pub fn dump(&self) -> String {
        let mut out = String::new();
        self.write(&mut out)
            .expect("writing to a string does not fail");
        out
    }

    fn write(&self, out: &mut String) -> std::fmt::Result {
        writeln!(out, "applied {} time {}", self.applied, self.time_ns)?;
        for (row, number) in self.ledgers.iter().zip(1..) {
            let (ledger, indexed) = (row.ledger, self.find_ledger(&row.id));
            assert_eq!(
                indexed,
                Some(number),
                "ledger {:?} is found under its number",
                row.id
            );
            writeln!(
                out,
                "ledger {number} {} {} scale {} debits {} credits {}",
                row.id, row.asset, ledger.scale, ledger.debits, ledger.credits
            )?;
        }
        for (row, number) in self.accounts.iter().zip(1..) {
            let account = row.account;
            assert_eq!(
                self.account_numbers.get(&row.id),
                Some(&number),
                "account {:?} is found",
                row.id
            );
            writeln!(
                out,
                "account {number} {} ledger {} code {} limits {} debits {} credits {}",
                row.id,
                account.ledger,
                account.code,
                account.limits.to_bits(),
                account.balance.debits,
                account.balance.credits
            )?;
        }
        for (key, (meta, value)) in &self.kv {
            let key = crate::escaped::escape_key(key);
            writeln!(
                out,
                "key {key:?} created {} modified {} version {} value {}",
                meta.created,
                meta.modified,
                meta.version,
                value.escape_ascii()
            )?;
            if meta.revisions.modified > 1 {
                writeln!(out, "key {key:?} {:?}", meta.revisions)?;
            }
        }
        for (id, at) in &self.transfers {
            writeln!(out, "transfer {id} at {at}")?;
        }
        for (at, key) in &self.reply_order {
            let stored = self.replies[key];
            assert_eq!(stored.at, *at, "an answer stands where its order says");
            writeln!(
                out,
                "answer {key:?} at {at} time {} to {}",
                stored.time_ns,
                blake3::Hash::from_bytes(stored.fingerprint)
            )?;
        }
        for (key, value) in &self.rows {
            let (key, value) = (key.escape_ascii(), value.escape_ascii());
            writeln!(out, "row {key} {value}")?;
        }
        for (at, bytes) in self.journal() {
            writeln!(out, "record {at} {}", bytes.escape_ascii())?;
        }
        writeln!(out, "digest {}", blake3::Hash::from_bytes(self.digest))
    }
}
