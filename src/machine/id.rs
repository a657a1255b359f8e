//! Identifiers of ledgers, accounts and transfers: the ids that clients choose, and the numbers that the state machine
//! assigns to ledgers and accounts.

use std::fmt::Write as _;

/// Maximum length of an id that a client chooses, in bytes.
pub const ID_LEN_MAX: usize = 128;

/// Number of a ledger. Ledgers are numbered from 1 in the order of their creation. A number never changes and is never
/// reused.
pub type LedgerNumber = u32;

/// Number of an account. Accounts are numbered from 1 in the order of their creation. A number never changes and is
/// never reused. 0 means that there is no account.
pub type AccountNumber = u64;

/// For each byte value, true if an id may contain this byte after its first byte. A table is faster than comparisons.
/// This matters because a large batch of transfers contains a quarter of a megabyte of ids.
const IN_ID: [bool; 256] = {
    let mut table = [false; 256];
    let mut byte = 0u8;
    while byte < 128 {
        table[byte as usize] =
            byte.is_ascii_alphanumeric() || matches!(byte, b':' | b'_' | b'.' | b'@' | b'-');
        byte += 1;
    }
    table
};

/// Returns true if `id` is a valid id for a ledger, an account or a transfer: `[A-Za-z0-9][A-Za-z0-9:_.@-]{0,127}`.
#[inline]
pub fn is_valid(id: &str) -> bool {
    has_form(id.as_bytes())
}

#[inline]
fn has_form(bytes: &[u8]) -> bool {
    bytes.len() <= ID_LEN_MAX
        && bytes.first().is_some_and(u8::is_ascii_alphanumeric)
        && bytes
            .iter()
            .fold(true, |valid, &byte| valid & IN_ID[usize::from(byte)])
}

/// Returns `bytes` as text if they are a valid id: see [`is_valid`].
#[inline]
pub fn parse(bytes: &[u8]) -> Option<&str> {
    match has_form(bytes) {
        true => std::str::from_utf8(bytes).ok(),
        false => None,
    }
}

/// Maximum number of postings of a transaction.
pub const POSTINGS_MAX: usize = 1000;

/// Returns the id of the posting `number` of the transaction `id`. The first posting has the id of the transaction, so `number` is at
/// least 2.
pub fn posting(id: &str, number: usize) -> String {
    let mut posting = String::with_capacity(id.len() + "/1000".len());
    posting.push_str(id);
    let _ = write!(posting, "/{number}");
    posting
}

/// Returns the id of the transaction in the id of a transfer, or in a reference such as `paid/books`.
pub fn transaction_of(reference: &str) -> &str {
    reference.split_once('/').map_or(reference, |(id, _)| id)
}

/// Returns true if the transfer id `id` was made by [`posting`]. Clients cannot choose such an id.
#[inline]
pub fn is_posting(id: &str) -> bool {
    // The number has at most 4 digits, so long ids need not be searched.
    id.bytes().rev().take(5).any(|byte| byte == b'/')
}

/// Returns true if `id` is a valid id for a transfer in the log: one that a client chose, or one that [`posting`] made.
#[inline]
pub fn is_transfer(id: &str) -> bool {
    is_valid(id) || parse_posting(id.as_bytes()).is_some()
}

/// Returns true if a request can name a transfer with `name`: with its id, or with `o77/1` for the first posting of a transaction.
pub fn names_transfer(name: &str) -> bool {
    is_transfer(name) || is_valid(named_transfer(name))
}

/// Returns the id of the transfer that `name` stands for: see [`names_transfer`].
pub fn named_transfer(name: &str) -> &str {
    name.strip_suffix("/1").unwrap_or(name)
}

/// Splits a reference such as `o77/books` or `o77/1.all` into the transaction and the rest. Others stay whole, also one with only the
/// number of a posting.
pub fn split_name(reference: &str) -> (&str, Option<&str>) {
    match reference.split_once('/') {
        Some((id, name)) if is_valid(name) && !names_transfer(reference) => (id, Some(name)),
        _ => (reference, None),
    }
}

/// Returns `bytes` as text if they are a valid id for a transfer in the log: see [`is_transfer`].
#[inline]
pub fn parse_transfer(bytes: &[u8]) -> Option<&str> {
    parse(bytes).or_else(|| parse_posting(bytes))
}

#[cold]
fn parse_posting(bytes: &[u8]) -> Option<&str> {
    let slash = bytes.iter().rposition(|byte| *byte == b'/')?;
    let text = std::str::from_utf8(bytes).ok()?;
    let (id, number) = (&text[..slash], &text[slash + 1..]);
    // Each posting has only one id, although `parse` accepts a sign and leading zeros.
    let is_good = is_valid(id)
        && !number.starts_with(['+', '0'])
        && (2..=POSTINGS_MAX).contains(&number.parse().ok()?);
    is_good.then_some(text)
}

/// Returns true if `text` consists of digits.
#[inline]
pub fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// Returns the length of an id as its encoding contains it. Panics if the id is not valid.
pub(super) fn encoded_len(id: &str) -> u8 {
    assert!(is_valid(id), "id {id:?} is not valid");
    short_len(id)
}

/// Returns the length of a transfer id as its encoding contains it. Panics if the id is not valid.
pub(super) fn encoded_transfer_len(id: &str) -> u8 {
    assert!(is_transfer(id), "transfer id {id:?} is not valid");
    short_len(id)
}

/// Returns the length of a text that has a limit below 256 bytes: an id, an asset or an idempotency key.
#[inline]
pub(super) fn short_len(text: &str) -> u8 {
    u8::try_from(text.len()).expect("ids, assets and idempotency keys are below 256 bytes")
}

/// Maximum length of an idempotency key, in bytes.
pub const KEY_LEN_MAX: usize = 255;

/// Length of the fingerprint of a request, in bytes.
pub const FINGERPRINT_LEN: usize = 32;

/// Returns true if `key` is a valid idempotency key: 1 to [`KEY_LEN_MAX`] printable ASCII bytes, spaces included.
#[inline]
pub fn is_key(key: &[u8]) -> bool {
    (1..=KEY_LEN_MAX).contains(&key.len()) && key.iter().all(|byte| (b' '..=b'~').contains(byte))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_starts_with_a_letter_or_digit_and_is_at_most_128_bytes() {
        for good in [
            "a",
            "0",
            "users:alice:wallet",
            "A.b_c@d-e",
            "x".repeat(ID_LEN_MAX).as_str(),
        ] {
            assert!(is_valid(good), "{good}");
        }
        for bad in [
            "",
            ":a",
            "-a",
            "a b",
            "a/b",
            "\u{e4}",
            "a\u{e4}",
            "a\n",
            "x".repeat(ID_LEN_MAX + 1).as_str(),
        ] {
            assert!(!is_valid(bad), "{bad}");
        }
    }

    #[test]
    fn a_posting_has_the_id_of_its_transaction_and_a_number_from_2_to_1000() {
        let longest = posting(&"x".repeat(ID_LEN_MAX), POSTINGS_MAX);
        for good in ["o77/2", "a/10", &longest] {
            assert!(is_transfer(good) && is_posting(good), "{good}");
            assert!(!is_valid(good), "{good}");
        }
        assert!(is_transfer("o77") && !is_posting("o77"));
        for bad in [
            "o77/", "o77/1", "o77/02", "o77/+2", "o77/1001", "/2", "a/2/2", "a b/2",
        ] {
            assert!(!is_transfer(bad), "{bad}");
        }
        for (name, id) in [("o77", "o77"), ("o77/1", "o77"), ("o77/2", "o77/2")] {
            assert!(names_transfer(name), "{name}");
            assert_eq!(named_transfer(name), id);
        }
        for bad in ["/1", "a/2/1", "o77/0", "a b/1"] {
            assert!(!names_transfer(bad), "{bad}");
        }
    }

    #[test]
    fn any_id_but_the_number_of_a_posting_is_split_off() {
        for name in ["books", "books.fee", "0", "02", "1001", "4000", "7f3a-11"] {
            assert_eq!(split_name(&format!("o77/{name}")), ("o77", Some(name)));
        }
        for whole in ["o77", "o77/1", "o77/2", "o77/1000", "o77/", "o77/2/a"] {
            assert_eq!(split_name(whole), (whole, None));
        }
    }
}
