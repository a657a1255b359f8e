//! Converts the transactions of a journal to chains of transfers. Programs such as hledger keep journals.
//!
//! In a journal, each posting changes the balance of one account, and the postings of a transaction add up to zero. A transfer moves an
//! amount from one account to another. The postings of a transaction are therefore paired, separately for each ledger. If a transaction
//! exchanges commodities, its postings in one commodity do not add up to zero. The account [`CONVERSION`] takes the difference.

mod balance;
mod beancount;
mod ledger;
mod posting;
mod reader;
pub mod signs;

use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};

use quorate_machine::id::{self, ID_LEN_MAX};
use quorate_machine::personal;
use serde::{Deserialize, Serialize};

use self::balance::BalanceCheck;
pub use self::posting::{
    CODE, COMMENT, DATE, DESCRIPTION, Head, ID, OPENING, PREFIX, Posting, add_pair, is_day, tags,
};
pub use self::reader::{Commodity, PostingReader};
use super::amount::Amount;
use super::api::Transfer;
use super::problem::{Problem, Unreadable};
use super::row::{Draft, Found, Row as _, check_metadata, shown};

/// Name of the account that takes what does not balance in one commodity.
pub const CONVERSION: &str = "equity:conversion";

/// Metadata name for the full name of an account.
pub const NAME: &str = "name";

/// The ledger for a commodity.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unit {
    /// Id of the ledger.
    pub ledger: String,
    /// Asset of the ledger.
    pub asset: String,
    /// Number of decimal places of the ledger.
    pub scale: u8,
}

/// A transaction of a journal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Transaction {
    /// Its transfers, of which the first has the metadata. The id is a hash of the transaction, so equal transactions have the same id.
    pub chain: Vec<Transfer>,
    /// The lines of the postings that have a date of their own.
    pub dated_lines: Vec<usize>,
    /// Set if its comment does not fit into its metadata as it is.
    pub has_long_comment: bool,
}

/// The accounts of a journal.
#[derive(Clone, Debug, Default)]
pub struct JournalAccounts {
    /// The full name of each account, by its id.
    pub names: BTreeMap<String, String>,
    /// The ids of the accounts whose normal side is debit: see [`signs`].
    pub debit_sides: BTreeSet<String>,
}

/// Converts the postings of a journal to its transactions. It rounds amounts with too many decimal places, so the caller first
/// compares [`Commodity::finest`] with the scales.
pub struct Converter<'a> {
    units: &'a BTreeMap<String, Unit>,
    balance: BalanceCheck<'a>,
    accounts: JournalAccounts,
    found: Found,
    /// The number of amounts that were rounded to the scale of their ledger, and the line of the first one.
    pub rounded: Option<(usize, usize)>,
}

impl<'a> Converter<'a> {
    /// Prepares for the postings that `reader` has read to the end. Their commodities have the ledgers `units`.
    pub fn new(reader: &'a PostingReader, units: &'a BTreeMap<String, Unit>) -> Converter<'a> {
        Converter {
            units,
            balance: BalanceCheck::new(reader),
            accounts: JournalAccounts::default(),
            found: Found::default(),
            rounded: None,
        }
    }

    /// Converts all `postings` with one number of a transaction. The number alone does not make a transaction, because hledger begins
    /// with 1 in each file. A transaction that changes no balance is left out.
    pub fn add(&mut self, postings: &[Posting]) -> Vec<Transaction> {
        let (mut groups, mut places) = (vec![Vec::new()], HashMap::new());
        for posting in postings {
            let place = if posting.head == postings[0].head {
                0
            } else {
                *places.entry(&posting.head).or_insert(groups.len())
            };
            groups.resize(groups.len().max(place + 1), Vec::new());
            groups[place].push(posting);
        }
        let mut transactions = Vec::new();
        for postings in &groups {
            self.balance.add(postings);
            match self.transaction(postings) {
                Ok(transaction) => transactions.push(transaction),
                Err(problem) => self.found.wrong.add(problem),
            }
        }
        transactions.retain(|transaction| !transaction.chain.is_empty());
        transactions
    }

    /// Returns the accounts of all transactions.
    ///
    /// # Errors
    /// If a transaction lacks a posting, cannot be a transaction of the ledger, or has an account whose id would belong to two accounts.
    pub fn finish(self) -> Result<JournalAccounts, Unreadable> {
        self.balance.finish()?;
        self.found.wrong.unless(self.accounts)
    }

    fn transaction(&mut self, postings: &[&Posting]) -> Result<Transaction, Problem> {
        let first = postings[0];
        let mut open: BTreeMap<&str, (&Unit, Open)> = BTreeMap::new();
        let mut chain = Vec::new();
        for posting in postings {
            let refuse = |why: String| Problem::new(posting.line, why);
            let unit = &self.units[&posting.commodity];
            let account = self.account(&posting.account, unit).map_err(refuse)?;
            let mut amount = posting.amount.clone();
            if amount.needed_places() > unit.scale {
                amount.round(unit.scale);
                let (count, line) = self.rounded.unwrap_or((0, posting.line));
                self.rounded = Some((count + 1, line.min(posting.line)));
            }
            let change = posting.signed(&amount, unit.scale).map_err(refuse)?;
            if posting.has_debit_side {
                self.accounts.debit_sides.insert(account.clone());
            }
            let (_, open) = open.entry(&unit.ledger).or_insert((unit, Open::default()));
            chain.extend(open.add(account, change, &unit.ledger));
        }
        for (unit, mut open) in open.into_values() {
            let conversion = self.account(CONVERSION, unit);
            let conversion = conversion.map_err(|why| Problem::new(first.line, why))?;
            while let Some(&(_, left)) = open.0.front() {
                chain.extend(open.add(conversion.clone(), -left, &unit.ledger));
            }
        }
        if chain.len() > id::POSTINGS_MAX {
            let (have, max) = (chain.len(), id::POSTINGS_MAX);
            let detail =
                format!("the transaction needs {have} transfers, at most {max} are allowed");
            return Err(Problem::new(first.line, detail));
        }
        let mut metadata = first.head.fields();
        // The id is a hash of the tags without a salt, and a comment can be stored whole.
        if let Some(name) = metadata.keys().find(|name| personal::is_name(name)) {
            let detail = format!(
                "the value of the tag {name} could never be erased, because the id follows from it: remove the tag, and set it \
                 after the import with `quorate transfer set`"
            );
            return Err(Problem::new(first.line, detail));
        }
        let hash = posting::id_of(&metadata, &changes(&chain));
        let has_long_comment = !first.head.keep_prose(&mut metadata);
        rename_other_dates(&mut metadata);
        // The metadata has the limits of that in a file of transfers.
        let mut draft = Draft::<Transfer>::new(first.line, &mut self.found);
        for (name, value) in &metadata {
            Transfer::add_metadata(&mut draft, name, value);
        }
        draft.accept(check_metadata(&metadata));
        name(&mut chain, &hash);
        for transfer in &mut chain {
            transfer.line = first.line;
        }
        if let Some(transfer) = chain.first_mut() {
            transfer.metadata = metadata;
        }
        let dated = postings.iter().filter(|posting| posting.has_date);
        Ok(Transaction {
            chain,
            dated_lines: dated.map(|posting| posting.line).collect(),
            has_long_comment,
        })
    }

    /// Returns the id of the account `name` in the ledger of `unit`. Fails if the id belongs to another name.
    fn account(&mut self, name: &str, unit: &Unit) -> Result<String, String> {
        let id = account_id(name, &unit.asset);
        match self.accounts.names.get(&id) {
            None => {
                self.accounts.names.insert(id.clone(), name.to_owned());
                Ok(id)
            }
            Some(known) if known == name => Ok(id),
            Some(known) => Err(format!(
                "the accounts {} and {} would both have the id {id}. Rename one of them, for example with the option --alias of hledger",
                shown(known),
                shown(name)
            )),
        }
    }
}

/// The postings of a transaction in one ledger that have no counterpart yet. They all have the same sign.
#[derive(Default)]
struct Open(VecDeque<(String, i128)>);

impl Open {
    /// Pairs a change of the balance of `account` with the open ones, the oldest first. Returns the resulting transfers. What is left
    /// becomes open.
    fn add(&mut self, account: String, mut change: i128, ledger: &str) -> Vec<Transfer> {
        let mut transfers = Vec::new();
        while let Some((other, left)) = self.0.front_mut()
            && change != 0
            && left.signum() != change.signum()
        {
            let size = left.unsigned_abs().min(change.unsigned_abs());
            let sides = if change > 0 {
                (&*other, &account)
            } else {
                (&account, &*other)
            };
            // Opposite postings to one account cancel each other.
            if sides.0 != sides.1 {
                transfers.push(Transfer {
                    debit_account: sides.0.clone(),
                    credit_account: sides.1.clone(),
                    amount: Amount::Minor(size),
                    ledger: Some(ledger.to_owned()),
                    ..Transfer::default()
                });
            }
            let size = i128::try_from(size).expect("both are sizes of i128") * change.signum();
            (*left, change) = (*left + size, change - size);
            if *left == 0 {
                self.0.pop_front();
            }
        }
        if change != 0 {
            self.0.push_back((account, change));
        }
        transfers
    }
}

/// Makes `transfers` the linked chain of the transaction `id`.
pub fn name(transfers: &mut [Transfer], id: &str) {
    let count = transfers.len();
    for (number, transfer) in (1..).zip(transfers) {
        transfer.id = match number {
            1 => id.to_owned(),
            _ => id::posting(id, number),
        };
        transfer.linked = number < count;
    }
}

/// Returns the account id `id` without the `asset` that [`account_id`] adds. Other ids are returned unchanged.
pub fn short_id<'a>(id: &'a str, asset: &str) -> &'a str {
    let short = id.strip_suffix(asset).and_then(|id| id.strip_suffix('@'));
    short.filter(|id| !id.is_empty()).unwrap_or(id)
}

/// Returns the full name that an import gave to the account `id`. Other metadata called [`NAME`] is ignored, because two customers can have
/// the same name.
pub fn full_name<'a>(
    id: &str,
    asset: &str,
    metadata: &'a BTreeMap<String, String>,
) -> Option<&'a str> {
    let name = metadata.get(NAME).map(String::as_str);
    name.filter(|name| account_id(name, asset) == id)
}

/// Returns true for the ids of the accounts that take what does not balance.
pub fn is_conversion(id: &str) -> bool {
    id.rsplit_once('@')
        .is_some_and(|(name, _)| name == CONVERSION)
}

/// Returns the id of the account `name` for `asset`, such as `assets:bank@EUR`. Characters that no id can have become `_`. If a letter is
/// lost in this way, or the end of a long name, a hash of the name follows.
pub fn account_id(name: &str, asset: &str) -> String {
    let is_kept = |c: char| c.is_ascii_alphanumeric() || ":_.-".contains(c);
    let mut id: String = name
        .chars()
        .map(|c| if is_kept(c) { c } else { '_' })
        .collect();
    if !id.starts_with(|c: char| c.is_ascii_alphanumeric()) {
        id.insert(0, 'x');
    }
    let len_max = ID_LEN_MAX - asset.len() - 1;
    if id.len() > len_max || name.chars().any(|c| c.is_alphanumeric() && !c.is_ascii()) {
        id.truncate(len_max - 9);
        id += &format!(".{}", &blake3::hash(name.as_bytes()).to_hex()[..8]);
    }
    format!("{id}@{asset}")
}

/// Renames names such as `Date`, which a node refuses, to `original-Date`. Returns true if there was one.
pub fn rename_other_dates(metadata: &mut BTreeMap<String, String>) -> bool {
    let is_other = |name: &&String| *name != DATE && name.trim().eq_ignore_ascii_case(DATE);
    let names = Vec::from_iter(metadata.keys().filter(is_other).cloned());
    for name in &names {
        let value = metadata.remove(name).unwrap_or_default();
        add_pair(metadata, &format!("original-{name}"), value);
    }
    !names.is_empty()
}

/// Returns the metadata `name` of a transaction.
pub fn field<'a>(chain: &'a [Transfer], name: &str) -> &'a str {
    chain[0].metadata.get(name).map_or("", String::as_str)
}

/// Returns the sum by which `transfers` change the balance of each account. Their amounts are in minor units. Accounts that keep their
/// balance are left out.
pub fn changes(transfers: &[Transfer]) -> BTreeMap<&str, i128> {
    let mut changes = BTreeMap::new();
    for transfer in transfers {
        let size = i128::try_from(transfer.minor_units()).unwrap_or(i128::MAX);
        for (account, change) in [
            (&transfer.debit_account, -size),
            (&transfer.credit_account, size),
        ] {
            let sum = changes.entry(account.as_str()).or_insert(0i128);
            *sum = sum.saturating_add(change);
        }
    }
    changes.retain(|_, change| *change != 0);
    changes
}

#[cfg(test)]
mod tests;
