//! Writes transactions for hledger and ledger, or for beancount. Text of users must get no meaning in any of them.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use clap::Args;
use quorate_client::accounts::{AccountState, NormalSide};
use quorate_interchange::journal::{
    CODE, COMMENT, DATE, DESCRIPTION, Head, ID, OPENING, PREFIX, account_id, add_pair, short_id,
    signs, tags,
};
use quorate_machine::decimal;
use quorate_machine::personal;

use super::names::{self, Names};
use crate::cli::import::name_of;
use crate::cli::output::{Failure, Result, note};

/// Number of digits with which beancount calculates.
const BEANCOUNT_DIGITS: u32 = 28;

/// The form of a journal.
#[derive(Clone, Copy, Debug, Args)]
pub struct Form {
    /// Write a journal for beancount. Account names get its form, and one of its five roots.
    #[arg(long)]
    beancount: bool,
    /// Write debits as positive amounts, and credits as negative ones, as accountants do.
    #[arg(long)]
    debits_positive: bool,
    /// Write credits as positive amounts, also for accounts with the debit side.
    #[arg(long, conflicts_with = "debits_positive")]
    credits_positive: bool,
}

/// An account as the journal shows it.
struct Account {
    name: String,
    commodity: String,
    scale: u8,
    /// Set if an import of the journal would give the account its id again.
    keeps_id: bool,
    has_debit_balance: bool,
}

type Metadata = BTreeMap<String, String>;

/// Writes transactions in the form of one program.
pub struct Writer {
    form: Form,
    accounts: BTreeMap<String, Account>,
    /// For each account name of beancount, the one that the account has in other programs.
    originals: BTreeMap<String, String>,
    /// For each remark, the number of its transactions, and the id of the last one.
    remarks: BTreeMap<&'static str, (u64, String)>,
}

impl Writer {
    /// Creates a writer without accounts.
    pub fn new(form: Form) -> Writer {
        Writer {
            form,
            accounts: BTreeMap::new(),
            originals: BTreeMap::new(),
            remarks: BTreeMap::new(),
        }
    }

    /// Adds an account. [`Writer::name_accounts`] must follow the last one.
    pub fn add(&mut self, account: &AccountState, scale: u8) {
        let (id, balance) = (&account.id, &account.balance);
        let account = Account {
            name: name_of(account),
            commodity: balance.asset.clone(),
            scale,
            keeps_id: false,
            has_debit_balance: account.normal_side == NormalSide::Debit.name(),
        };
        self.accounts.insert(id.clone(), account);
    }

    /// Gives the accounts and commodities their final names.
    pub fn name_accounts(&mut self) {
        let special: &[&str] = if self.form.beancount {
            &[]
        } else {
            &names::SPECIAL_COMMODITIES
        };
        let (mut commodities, mut of_beancount) = (Names::without(special), Names::default());
        // An account of a journal can have several commodities. Two accounts in one commodity need different names.
        let mut of_assets: BTreeMap<String, Names> = BTreeMap::new();
        // Imported accounts come first and keep their names, because the ids of their transactions depend on them.
        let mut all: Vec<_> = self.accounts.iter_mut().collect();
        all.sort_by_key(|(id, account)| short_id(id, &account.commodity) == id.as_str());
        for (id, account) in all {
            let asset = std::mem::take(&mut account.commodity);
            let name = of_assets
                .entry(asset.clone())
                .or_default()
                .name(id, &account.name);
            if self.form.beancount {
                account.name = of_beancount.name(&name, &names::account(&name));
                account.commodity = commodities.name(&asset, &names::currency(&asset));
                self.originals.insert(account.name.clone(), name);
            } else {
                let commodity = commodities.name(&asset, &asset);
                account.keeps_id = account_id(&name, &commodity) == *id;
                (account.name, account.commodity) = (name, names::commodity(&commodity));
            }
        }
    }

    /// Returns the lines that open all accounts for beancount. `date` is that of the first transaction.
    pub fn declarations(&self, date: &str) -> String {
        let mut text = String::new();
        for (name, original) in &self.originals {
            let _ = write!(text, "\n{date} open {name}\n  name: {}\n", quoted(original));
        }
        text
    }

    /// Returns the opening `balances` of a ledger after an empty line.
    pub fn opening(
        &mut self,
        ledger: &str,
        date: &str,
        balances: &BTreeMap<&str, i128>,
    ) -> Result<String> {
        let head = if self.form.beancount {
            format!("\n{date} * \"Opening balances\"\n  {OPENING}: \"{ledger}\"\n")
        } else {
            format!("\n{date} * Opening balances\n    ; {OPENING}: {ledger}\n")
        };
        let postings = self.postings("the opening balances", balances)?;
        Ok(head + &self.sign_tags(balances) + &postings)
    }

    /// Returns the transaction `id` after an empty line. Its `metadata` has a valid date.
    pub fn entry(
        &mut self,
        id: &str,
        metadata: &Metadata,
        changes: &BTreeMap<&str, i128>,
    ) -> Result<String> {
        let mut metadata = metadata.clone();
        // Beancount would rename such a pair, and an import could then never erase it.
        if metadata.keys().any(|name| personal::is_name(name)) {
            self.remark("have metadata named personal.*, which is left out", id);
            metadata.retain(|name, _| !personal::is_name(name));
        }
        let date = metadata.remove(DATE).unwrap_or_default();
        let mut description = line(&metadata.remove(DESCRIPTION).unwrap_or_default());
        let is_imported = id.starts_with(PREFIX);
        if !is_imported {
            if description.is_empty() {
                id.clone_into(&mut description);
            }
            if let Some(other) = metadata.insert(ID.to_owned(), id.to_owned()) {
                add_pair(&mut metadata, ID, other);
            }
        }
        let postings = self.postings(id, changes)?;
        let sign_tags = self.sign_tags(changes);
        if self.form.beancount {
            return Ok(beancount_head(&date, &description, &metadata) + &sign_tags + &postings);
        }
        let code = line(&metadata.remove(CODE).unwrap_or_default());
        if description.contains(';') || code.contains(['(', ')']) {
            self.remark("have a semicolon in the description or brackets in the code, which become a comma and hyphens", id);
        }
        let mut head = Head {
            date,
            description,
            code: code.replace(['(', ')'], "-"),
            comment: self.comment(id, metadata),
            ..Head::default()
        };
        let keeps_id = || {
            sign_tags.is_empty()
                && changes.keys().all(|id| self.accounts[*id].keeps_id)
                && id.starts_with(&head.id(changes))
        };
        if is_imported && !keeps_id() {
            let _ = writeln!(head.comment, "{ID}: {id}");
        }
        Ok(ledger_head(&head) + &sign_tags + &postings)
    }

    /// Returns the comment and the tags of the transaction `id` as lines for hledger and ledger.
    fn comment(&mut self, id: &str, mut metadata: Metadata) -> String {
        let comment = metadata.remove(COMMENT).unwrap_or_default();
        let mut text = String::new();
        for part in comment.lines().map(line) {
            // ledger does not look into the value of a tag.
            let tag = if has_meaning(&part) { "comment: " } else { "" };
            let _ = writeln!(text, "{tag}{part}");
        }
        let (written, _) = tags(&text);
        metadata.retain(|name, value| written.get(name) != Some(value));
        let mut used = Names::default();
        for (name, value) in by_priority(&metadata, names::tag) {
            let tag = used.name(name, &names::tag(name));
            if tag != *name {
                self.remark("have metadata whose name ledger would misread: the tag gets another one, such as x-uuid", id);
            }
            if value.contains(',') {
                self.remark("have a comma in their metadata, which ends a tag in hledger: it becomes a semicolon", id);
            }
            let _ = writeln!(text, "{tag}: {}", line(value).replace(',', ";"));
        }
        text
    }

    /// Returns the lines with the tags of [`signs`] for a transaction with these `changes`.
    fn sign_tags(&self, changes: &BTreeMap<&str, i128>) -> String {
        let mut tags = Vec::new();
        if self.form.debits_positive {
            tags.push((signs::POSITIVE.to_owned(), signs::DEBIT.to_owned()));
        }
        let (accounts, mut names) = (
            changes.keys().map(|id| &self.accounts[*id]),
            Names::default(),
        );
        for account in accounts.filter(|account| account.has_debit_balance) {
            let value = signs::account_in_tag(&account.name, account.commodity.trim_matches('"'));
            tags.push((names.name(&value, signs::DEBIT_SIDE), value));
        }
        let line = |(name, value): (String, String)| {
            if self.form.beancount {
                format!("  {name}: {}\n", quoted(&value))
            } else {
                format!("    ; {name}: {value}\n")
            }
        };
        tags.into_iter().map(line).collect()
    }

    fn postings(&mut self, transaction: &str, changes: &BTreeMap<&str, i128>) -> Result<String> {
        let mut text = String::new();
        for (&id, &change) in changes {
            let Some(account) = self.accounts.get(id) else {
                // The list of accounts is older than the transaction.
                let why = format!("the account {id} is new: run the command again");
                return Err(Failure::refused(why));
            };
            if change.unsigned_abs() >= i128::MAX.unsigned_abs() {
                let why = format!("an amount in {transaction} is too large for a journal");
                return Err(Failure::refused(why));
            }
            let amount = decimal::format_signed(
                if self.form.debits_positive {
                    -change
                } else {
                    change
                },
                account.scale,
            );
            let _ = writeln!(text, "    {}  {amount} {}", account.name, account.commodity);
            // The postings of a transaction add up to zero, so the two sides cannot both have the signs of their balances.
            if account.has_debit_balance
                && !self.form.debits_positive
                && !self.form.credits_positive
            {
                return Err(Failure::usage(format!(
                    "the balance of {id} is debits minus credits, but a journal has one sign for all accounts: add --debits-positive, as accountants expect, or --credits-positive"
                )));
            }
            if self.form.beancount && change.unsigned_abs() >= 10u128.pow(BEANCOUNT_DIGITS) {
                self.remark(
                    "have an amount with more digits than beancount calculates with",
                    transaction,
                );
            }
        }
        Ok(text)
    }

    /// Counts the transaction `id` for a note. `what` continues the words "2 transactions".
    pub fn remark(&mut self, what: &'static str, id: &str) {
        let (count, last) = self.remarks.entry(what).or_default();
        *count += u64::from(last != id);
        id.clone_into(last);
    }

    /// Tells the user what the journal shows differently.
    pub fn explain(&self) {
        for (what, (count, id)) in &self.remarks {
            note(&format!("{count} transactions, such as {id}, {what}"));
        }
    }
}

/// Returns the comment that comes before an entry of `author`. A tag would change the content of the
/// transaction, by which an import recognizes it.
pub fn author_line(author: &str) -> String {
    format!("\n; author: {}", line(author))
}

/// Returns the pairs of `metadata`, first those that `rename` leaves alone, so that no other pair takes their names.
fn by_priority(metadata: &Metadata, rename: fn(&str) -> String) -> Vec<(&String, &String)> {
    let mut pairs: Vec<_> = metadata.iter().collect();
    pairs.sort_by_cached_key(|(name, _)| rename(name) != **name);
    pairs
}

fn beancount_head(date: &str, description: &str, metadata: &Metadata) -> String {
    let mut text = format!("\n{date} * {}\n", quoted(description));
    // Beancount uses these two names itself.
    let mut used = Names::without(&["filename", "lineno"]);
    for (name, value) in by_priority(metadata, names::key) {
        let key = used.name(name, &names::key(name));
        let _ = writeln!(text, "  {key}: {}", quoted(&line(value)));
    }
    text
}

fn ledger_head(head: &Head) -> String {
    let mut text = format!("\n{} *", head.date);
    // Without a code, text in brackets at the beginning of the description would be one.
    if !head.code.is_empty() || head.description.starts_with('(') {
        text += &format!(" ({})", head.code);
    }
    // A semicolon begins a comment.
    text += &format!(" {}", head.description.replace(';', ","));
    text.truncate(text.trim_end().len());
    text.push('\n');
    for part in head.comment.lines() {
        let _ = writeln!(text, "    ; {part}");
    }
    text
}

/// Returns true if ledger would find a date, an expression or a special tag in this line of a comment.
fn has_meaning(line: &str) -> bool {
    let mut brackets = line.split('[').skip(1);
    let is_special = |word: &str| {
        word.ends_with("::") || word.contains(':') && word.split(':').any(names::is_special_tag)
    };
    brackets.any(|rest| rest.starts_with(|c: char| c.is_ascii_digit() || c == '='))
        && !line.contains(':')
        || !line.starts_with("comment: ") && line.split(' ').any(is_special)
}

/// Returns `text` on one line.
fn line(text: &str) -> String {
    text.replace(char::is_control, " ").trim().to_owned()
}

/// Returns `text` as a string of beancount.
fn quoted(text: &str) -> String {
    format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""))
}
