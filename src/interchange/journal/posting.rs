//! A posting of a journal, the fields that it shares with its transaction, and the CSV of hledger.

use std::collections::BTreeMap;

use quorate_machine::day::Day;
use quorate_machine::{METADATA_PAIRS_MAX, METADATA_VALUE_LEN_MAX, id};
use serde::{Deserialize, Serialize};

use crate::amount::Amount;
use crate::api::metadata_json;
use crate::row::{Draft, Row, shown};

/// The beginning of the ids of all imported transactions.
pub const PREFIX: &str = "journal-";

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

/// A posting of a journal: a row of the CSV that hledger, ledger or beancount writes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Posting {
    /// The line on which the posting begins, counted from 1.
    pub line: usize,
    /// Commodity of the amount, such as `EUR` or `$`.
    pub(super) commodity: String,
    /// Size of the amount.
    pub(super) amount: Amount,
    pub(super) is_negative: bool,
    pub(super) account: String,
    /// Set for an account in round brackets, whose posting needs no counterpart.
    pub(super) is_unbalanced: bool,
    /// Set if an export has given the account the debit side.
    pub(super) has_debit_side: bool,
    /// Set if the comment of the posting gives it a date of its own.
    pub(super) has_date: bool,
    /// Number of the transaction in its file.
    pub transaction: u64,
    /// The hash that beancount gives to the transaction instead. The caller numbers these in the order of their first postings.
    pub hash: Option<String>,
    pub(super) head: Head,
}

/// What all postings of a transaction share.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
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
    pub(super) fn set_date(&mut self, text: &str) -> Result<(), String> {
        self.head.date = date(text).ok_or_else(|| {
            format!(
                "date {} has another form than 2026-01-31, or does not exist",
                shown(text)
            )
        })?;
        Ok(())
    }

    pub(super) fn set_account(&mut self, text: &str) {
        let name = real(text);
        self.is_unbalanced = name != text && text.starts_with('(');
        name.clone_into(&mut self.account);
    }

    /// Returns `amount` with the sign of this posting, in the minor units of `scale`.
    pub(super) fn signed(&self, amount: &Amount, scale: u8) -> Result<i128, String> {
        let size = i128::try_from(amount.minor(scale)?)
            .map_err(|_| format!("the amount {amount} is too large"))?;
        Ok(if self.is_negative { -size } else { size })
    }

    pub(super) fn set_amount(&mut self, text: &str) -> Result<(), String> {
        let size = text.strip_prefix(['-', '\u{2212}']);
        self.is_negative = size.is_some();
        self.amount =
            Amount::parse_exact(size.unwrap_or(text)).map_err(|why| format!("amount {why}"))?;
        Ok(())
    }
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

    fn line_mut(&mut self) -> &mut usize {
        &mut self.line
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
pub fn real(account: &str) -> &str {
    let inner = |open, close| account.strip_prefix(open)?.strip_suffix(close);
    inner('(', ')')
        .or_else(|| inner('[', ']'))
        .unwrap_or(account)
}

impl Head {
    /// Returns the id of a transaction with this head and these `changes`. The order of its postings does not matter. Imports find posted
    /// transactions by this id, so it must never change.
    pub fn id(&self, changes: &BTreeMap<&str, i128>) -> String {
        id_of(&self.fields(), changes)
    }

    /// Returns the fields and tags by their names. The comment has only the text between the tags.
    pub(super) fn fields(&self) -> BTreeMap<String, String> {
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

    /// Puts the whole comment into the `fields` if its tags would not restore it. Returns false if there is no room for that.
    pub(super) fn keep_prose(&self, fields: &mut BTreeMap<String, String>) -> bool {
        let fits =
            self.comment.len() <= METADATA_VALUE_LEN_MAX && fields.len() < METADATA_PAIRS_MAX;
        let has_prose = self.has_prose();
        if has_prose && fits {
            fields.insert(COMMENT.to_owned(), self.comment.clone());
        }
        fits || !has_prose
    }
}

/// Does the same as [`Head::id`] for the `fields` of a head.
pub fn id_of(fields: &BTreeMap<String, String>, changes: &BTreeMap<&str, i128>) -> String {
    let mut text = metadata_json(fields);
    for (account, change) in changes {
        text += &format!("\n{account} {change}");
    }
    format!("{PREFIX}{}", &blake3::hash(text.as_bytes()).to_hex()[..32])
}

/// Adds a pair to `metadata`. If its name is taken, the pair gets one such as `original-date`.
pub fn add_pair(metadata: &mut BTreeMap<String, String>, name: &str, value: String) {
    let mut name = name.to_owned();
    while metadata.contains_key(&name) {
        name.insert_str(0, "original-");
    }
    metadata.insert(name, value);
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
