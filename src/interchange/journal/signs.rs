//! The tags with which an export lets an import restore its debits, its credits and its normal sides.
//!
//! A journal has only signed amounts. Without these tags, a positive amount is a credit, and a new account has the credit side.

use super::posting::Posting;

/// Name of the tag that says which side is positive in a transaction. An export writes it only for [`DEBIT`].
pub const POSITIVE: &str = "quorate-positive";
/// The value of that tag.
pub const DEBIT: &str = "debit";
/// Name of the tag that names an account with the debit side. Further such tags of a transaction have a number after the name.
pub const DEBIT_SIDE: &str = "quorate-debit-side";

/// Returns whether an import reads the tag `name` as one of these.
pub fn is_tag(name: &str) -> bool {
    name == POSITIVE || name.starts_with(DEBIT_SIDE)
}

/// Returns the value of a tag [`DEBIT_SIDE`].
pub fn account_in_tag(name: &str, commodity: &str) -> String {
    format!("{name} {commodity}")
}

/// Applies these tags to `posting`, and removes them, because they are not part of its transaction.
pub(super) fn apply(posting: &mut Posting) {
    let head = &mut posting.head;
    if head.pairs.is_empty() && !head.comment.contains("quorate-") {
        return;
    }
    let mut tags = Vec::from_iter(head.pairs.extract_if(.., |name, _| is_tag(name)));
    let mut others = Vec::new();
    for line in head.comment.lines() {
        match line.trim().split_once(": ") {
            Some((name, value)) if is_tag(name) => tags.push((name.to_owned(), value.to_owned())),
            _ => others.push(line),
        }
    }
    if others.len() < head.comment.lines().count() {
        head.comment = others.join("\n");
    }
    let account = account_in_tag(&posting.account, &posting.commodity);
    for (name, value) in tags {
        if name == POSITIVE {
            posting.is_negative ^= value == DEBIT;
        } else {
            posting.has_debit_side |= value == account;
        }
    }
}
