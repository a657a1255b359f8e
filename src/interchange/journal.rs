//! Converts the transactions of a journal to chains of transfers. Programs such as hledger keep journals.
//!
//! In a journal, each posting changes the balance of one account, and the postings of a transaction add up to zero. A transfer moves an
//! amount from one account to another. The postings of a transaction are therefore paired, separately for each ledger. If a transaction
//! exchanges commodities, its postings in one commodity do not add up to zero. The account [`CONVERSION`] takes the difference.

pub(super) mod beancount;
pub(super) mod ledger;
pub mod signs;
pub(super) mod whole;

use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};

use quorate_machine::day::Day;
use quorate_machine::id::{self, ID_LEN_MAX};
use quorate_machine::{METADATA_PAIRS_MAX, METADATA_VALUE_LEN_MAX};

use super::amount::Amount;
use super::api::{Transfer, metadata_json};
use super::problem::{Problem, Unreadable};
use super::row::{Draft, Row, shown};

/// Name of the account that takes what does not balance in one commodity.
pub const CONVERSION: &str = "equity:conversion";

/// Metadata names for the fields of a transaction.
pub const DATE: &str = "date";
/// See [`DATE`].
pub const DESCRIPTION: &str = "description";
/// See [`DATE`].
pub const CODE: &str = "code";
/// Metadata name for a comment that has more than tags.
pub const COMMENT: &str = "comment";
/// Metadata name for the id of a transaction. An export adds it if an import could not derive the id from the content.
pub const ID: &str = "quorate-id";
/// Metadata name that marks the opening balances of an export. The value is the id of their ledger.
pub const OPENING: &str = "quorate-opening";

/// Metadata name for the full name of an account.
pub const NAME: &str = "name";

/// A posting of a journal: a row of the CSV that hledger, ledger or beancount writes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Posting {
    /// The line on which the posting begins, counted from 1.
    pub line: usize,
    /// Commodity of the amount, such as `EUR` or `$`.
    pub commodity: String,
    /// Size of the amount.
    pub amount: Amount,
    is_negative: bool,
    account: String,
    /// Set for an account in round brackets, whose posting needs no counterpart.
    is_unbalanced: bool,
    /// Set if an export has given the account the debit side.
    has_debit_side: bool,
    /// Set if the comment of the posting gives it a date of its own.
    pub has_date: bool,
    /// Number of the transaction in its file.
    transaction: u64,
    head: Head,
}

/// What all postings of a transaction share.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Head {
    /// Day of the transaction.
    pub date: String,
    /// Payee or purpose.
    pub description: String,
    /// Reference, such as the number of a check.
    pub code: String,
    /// Comment of the transaction.
    pub comment: String,
    /// Metadata that stands outside the comment, as in beancount.
    pub pairs: BTreeMap<String, String>,
}

impl Posting {
    fn set_date(&mut self, text: &str) -> Result<(), String> {
        self.head.date = date(text).ok_or_else(|| {
            format!(
                "date {} has another form than 2026-01-31, or does not exist",
                shown(text)
            )
        })?;
        Ok(())
    }

    fn set_account(&mut self, text: &str) {
        let name = real(text);
        self.is_unbalanced = name != text && text.starts_with('(');
        name.clone_into(&mut self.account);
    }

    /// Returns the signed amount in the minor units of `scale`.
    fn change(&self, scale: u8) -> Result<i128, String> {
        let size = i128::try_from(self.amount.minor(scale)?)
            .map_err(|_| format!("the amount {} is too large", self.amount))?;
        Ok(if self.is_negative { -size } else { size })
    }

    fn set_amount(&mut self, text: &str) -> Result<(), String> {
        let size = text.strip_prefix(['-', '\u{2212}']);
        self.is_negative = size.is_some();
        self.amount =
            Amount::parse_exact(size.unwrap_or(text)).map_err(|why| format!("amount {why}"))?;
        Ok(())
    }

    /// Returns true if the comment of the transaction does not fit into its metadata as it is.
    pub fn has_long_comment(&self) -> bool {
        self.head.has_prose() && !self.head.comment_fits()
    }
}

/// Groups `postings` by transaction, in the order of the journal. The number alone is not enough, because hledger begins with 1 in each file.
pub fn by_transaction(postings: &[Posting]) -> Vec<Vec<&Posting>> {
    let mut groups: HashMap<(u64, &Head), Vec<&Posting>> = HashMap::new();
    for posting in postings {
        let key = (posting.transaction, &posting.head);
        groups.entry(key).or_default().push(posting);
    }
    let mut groups: Vec<_> = groups.into_values().collect();
    groups.sort_by_key(|group| (group[0].transaction, group[0].line));
    groups
}

impl Row for Posting {
    const VALID: &'static str = "txnidx, date, description, code, comment, account, amount, commodity, as hledger -f FILE print -x -O csv writes them";
    const FIELDS: &'static [&'static str] = &[
        "txnidx",
        "date",
        "description",
        "code",
        "comment",
        "account",
        "amount",
        "commodity",
        "posting-comment",
    ];
    const NEEDED: &'static [&'static str] = &["txnidx", "date", "account", "amount"];
    const EXPORTED: &'static [&'static str] =
        &["date2", "status", "credit", "debit", "posting-status"];

    fn new(line: usize) -> Posting {
        Posting {
            line,
            commodity: String::new(),
            amount: Amount::Minor(0),
            is_negative: false,
            account: String::new(),
            is_unbalanced: false,
            has_debit_side: false,
            has_date: false,
            transaction: 0,
            head: Default::default(),
        }
    }

    fn set(draft: &mut Draft<'_, Posting>, name: &'static str, text: &str) {
        match name {
            "txnidx" => draft.row.transaction = draft.number(name, text).unwrap_or_default(),
            "date" => draft
                .row
                .set_date(text)
                .unwrap_or_else(|why| draft.refuse(why)),
            "description" => text.clone_into(&mut draft.row.head.description),
            "code" => text.clone_into(&mut draft.row.head.code),
            "comment" => text.clone_into(&mut draft.row.head.comment),
            "account" => draft.row.set_account(text),
            "commodity" => text.clone_into(&mut draft.row.commodity),
            "posting-comment" => draft.row.has_date = names_date(text),
            _ => draft
                .row
                .set_amount(text)
                .unwrap_or_else(|why| draft.refuse(why)),
        }
    }
}

/// Returns true if the comment of a posting contains a date such as `date:2026-02-03` or `[2/3]`.
fn names_date(comment: &str) -> bool {
    let is_date = |text: &str| {
        let parts: Vec<&str> = text.split(['-', '/', '.']).collect();
        parts.len() > 1 && parts.into_iter().all(id::is_digits)
    };
    let mut brackets = comment
        .split('[')
        .skip(1)
        .filter_map(|rest| rest.split_once([']', '=']));
    tags(comment).0.contains_key(DATE) || brackets.any(|(text, _)| is_date(text))
}

/// Returns a date in the form `2026-01-31`, if the day exists. ledger and old versions of hledger write `2026/01/31`.
pub fn date(text: &str) -> Option<String> {
    let date = text.replace('/', "-");
    is_day(&date).then_some(date)
}

/// Returns true if `text` is a day in the form `2026-01-31`. Such texts have the order of their days.
pub fn is_day(text: &str) -> bool {
    Day::parse(text).is_some()
}

/// Returns the name of an account without the brackets that mark a virtual posting.
fn real(account: &str) -> &str {
    let inner = |open, close| account.strip_prefix(open)?.strip_suffix(close);
    inner('(', ')')
        .or_else(|| inner('[', ']'))
        .unwrap_or(account)
}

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

/// The transactions of a journal.
#[derive(Clone, Debug, Default)]
pub struct Journal {
    /// A chain of transfers for each transaction. The id is a hash of the transaction, so equal transactions have the same id. The first
    /// transfer has the metadata. A transaction that changes no balance is left out.
    pub transactions: Vec<Vec<Transfer>>,
    /// The full name of each account, by its id.
    pub names: BTreeMap<String, String>,
    /// The ids of the accounts whose normal side is debit: see [`signs`].
    pub debit_sides: BTreeSet<String>,
}

impl Journal {
    /// Converts `postings`, whose commodities have the ledgers `units`.
    ///
    /// # Errors
    /// If a transaction cannot be a transaction of the ledger, or has an account whose id would belong to two accounts.
    pub fn new(
        postings: &[Posting],
        units: &BTreeMap<String, Unit>,
    ) -> Result<Journal, Unreadable> {
        let (mut journal, mut wrong) = (Journal::default(), Unreadable::default());
        for postings in &by_transaction(postings) {
            match journal.transaction(postings, units, &mut wrong) {
                Ok(chain) if chain.is_empty() => {}
                Ok(chain) => journal.transactions.push(chain),
                Err(problem) => wrong.add(problem),
            }
        }
        wrong.unless(journal)
    }

    fn transaction(
        &mut self,
        postings: &[&Posting],
        units: &BTreeMap<String, Unit>,
        wrong: &mut Unreadable,
    ) -> Result<Vec<Transfer>, Problem> {
        let first = postings[0];
        let mut open: BTreeMap<&str, (&Unit, Open)> = BTreeMap::new();
        let mut chain = Vec::new();
        for posting in postings {
            let refuse = |why: String| Problem::new(posting.line, why);
            let unit = &units[&posting.commodity];
            let account = self.account(&posting.account, unit).map_err(refuse)?;
            let change = posting.change(unit.scale).map_err(refuse)?;
            if posting.has_debit_side {
                self.debit_sides.insert(account.clone());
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
        let metadata = metadata(first, wrong);
        let hash = first.head.id(&changes(&chain));
        name(&mut chain, &hash);
        for transfer in &mut chain {
            transfer.line = first.line;
        }
        if let Some(transfer) = chain.first_mut() {
            transfer.metadata = metadata;
        }
        Ok(chain)
    }

    /// Returns the id of the account `name` in the ledger of `unit`. Fails if the id belongs to another name.
    fn account(&mut self, name: &str, unit: &Unit) -> Result<String, String> {
        let id = account_id(name, &unit.asset);
        match self.names.get(&id) {
            None => {
                self.names.insert(id.clone(), name.to_owned());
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
            let sides = match change > 0 {
                true => (&*other, &account),
                false => (&account, &*other),
            };
            // Opposite postings to one account cancel each other.
            if sides.0 != sides.1 {
                transfers.push(Transfer {
                    debit_account: sides.0.clone(),
                    credit_account: sides.1.clone(),
                    amount: Amount::Minor(size),
                    ledger: Some(ledger.to_owned()),
                    ..Transfer::new(0)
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

/// Returns the account id `id` without the `asset` that [`Journal::new`] adds. Other ids are returned unchanged.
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

impl Head {
    /// Returns the id of a transaction with this head and these `changes`. The order of its postings does not matter. Imports find posted
    /// transactions by this id, so it must never change.
    pub fn id(&self, changes: &BTreeMap<&str, i128>) -> String {
        let mut text = metadata_json(&self.fields());
        for (account, change) in changes {
            text += &format!("\n{account} {change}");
        }
        format!("{PREFIX}{}", &blake3::hash(text.as_bytes()).to_hex()[..32])
    }

    /// Returns the fields and tags by their names. The comment has only the text between the tags.
    fn fields(&self) -> BTreeMap<String, String> {
        let (mut pairs, text) = tags(&self.comment);
        // These names belong to the fields of the transaction, even if there is a tag with the same name.
        for (name, value) in [
            (DATE, &self.date),
            (DESCRIPTION, &self.description),
            (CODE, &self.code),
            (COMMENT, &text),
        ] {
            pairs.remove(name);
            if !value.is_empty() {
                pairs.insert(name.to_owned(), value.clone());
            }
        }
        for (name, value) in &self.pairs {
            add_pair(&mut pairs, name, value.clone());
        }
        pairs
    }

    /// Returns true if the tags alone would not restore the comment. To hledger, a URL and a time of day are tags too.
    fn has_prose(&self) -> bool {
        let (tags, text) = tags(&self.comment);
        let is_plain = |(name, value): (&String, &String)| {
            name.starts_with(char::is_alphabetic)
                && ![DATE, DESCRIPTION, CODE, COMMENT].contains(&name.as_str())
                && !value.starts_with(['/', '\\', ':'])
        };
        let parts = self
            .comment
            .split([',', '\n'])
            .filter(|part| !part.trim().is_empty());
        !text.is_empty() || parts.count() != tags.len() || !tags.iter().all(is_plain)
    }

    fn comment_fits(&self) -> bool {
        self.comment.len() <= METADATA_VALUE_LEN_MAX && self.fields().len() < METADATA_PAIRS_MAX
    }
}

/// Adds a pair to `metadata`. If its name is taken, the pair gets one such as `original-date`.
pub fn add_pair(metadata: &mut BTreeMap<String, String>, name: &str, value: String) {
    let mut name = name.to_owned();
    while metadata.contains_key(&name) {
        name.insert_str(0, "original-");
    }
    metadata.insert(name, value);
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

/// Returns the metadata of the transaction that begins with `posting`.
fn metadata(posting: &Posting, wrong: &mut Unreadable) -> BTreeMap<String, String> {
    let mut pairs = posting.head.fields();
    if posting.head.has_prose() && posting.head.comment_fits() {
        pairs.insert(COMMENT.to_owned(), posting.head.comment.clone());
    }
    rename_other_dates(&mut pairs);
    let mut draft = Draft::<Transfer>::new(posting.line, false, wrong);
    for (name, value) in &pairs {
        Transfer::add_metadata(&mut draft, name, value);
    }
    Transfer::check(&mut draft);
    pairs
}

/// Returns the tags in `comment`, such as `order:77`, and the rest of its text. A tag ends at a comma or at the end of the line. The values
/// of a repeated tag are joined.
pub fn tags(comment: &str) -> (BTreeMap<String, String>, String) {
    let (mut tags, mut texts) = (BTreeMap::<String, String>::new(), Vec::new());
    for part in comment.lines().flat_map(|line| line.split(',')) {
        let (text, tag) = match part.split_once(':') {
            Some((before, value)) => match before.rsplit_once(char::is_whitespace) {
                Some((text, name)) => (text, Some((name, value))),
                None => ("", Some((before, value))),
            },
            None => (part, None),
        };
        match tag {
            Some(("", _)) => texts.push(part.trim()),
            Some((name, value)) => {
                let joined = tags.entry(name.to_owned()).or_default();
                *joined = format!("{joined} {}", value.trim()).trim().to_owned();
                texts.push(text.trim());
            }
            None => texts.push(text.trim()),
        }
    }
    texts.retain(|text| !text.is_empty());
    (tags, texts.join(", "))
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
        let size = transfer.amount.minor(0).unwrap_or_default();
        let size = i128::try_from(size).unwrap_or(i128::MAX);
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

/// The beginning of the ids of all imported transactions.
pub const PREFIX: &str = "journal-";

#[cfg(test)]
mod tests;
