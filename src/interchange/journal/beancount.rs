//! Reads the CSV of `bean-query`, of beancount 2 and 3.
//!
//! The amount must be `str(number)`, because version 2 rounds the column `number`. Tags and links get the form that they have in
//! `bean-report FILE hledger`, so that a transaction has the same id on both ways.

use std::collections::BTreeMap;

use super::posting::Posting;
use crate::row::{Draft, Row, shown};

/// Returns true if the `heading` of a file has a column that only `bean-query` writes.
pub fn is_report(heading: &str) -> bool {
    heading
        .split(',')
        .any(|name| ["currency", "narration", "position"].contains(&name.trim()))
}

/// A row of the query.
#[derive(Default)]
pub struct Selected(pub Posting);

impl Row for Selected {
    const VALID: &'static str = "id, date, description, tags, links, account, str(number) as amount, currency, entry.meta as meta";
    const FIELDS: &'static [&'static str] = &[
        "id",
        "date",
        "description",
        "tags",
        "links",
        "account",
        "amount",
        "currency",
        "meta",
    ];
    const NEEDED: &'static [&'static str] = &["id", "date", "account", "amount", "currency"];

    fn line_mut(&mut self) -> &mut usize {
        &mut self.0.line
    }

    fn set(draft: &mut Draft<'_, Selected>, name: &'static str, text: &str) {
        let posting = &mut draft.row.0;
        match name {
            "id" => posting.hash = Some(text.to_owned()),
            "date" => posting
                .set_date(text)
                .unwrap_or_else(|why| draft.refuse(why)),
            "description" => text.clone_into(&mut posting.head.description),
            "tags" => posting.head.comment += &format!("{}:\n", sorted(text).join(":, ")),
            "links" => posting.head.comment += &format!("Link: {}\n", sorted(text).join(" ")),
            "account" => text.clone_into(&mut posting.account),
            "currency" => text.clone_into(&mut posting.commodity),
            "meta" => match dictionary(text) {
                Some(pairs) => posting.head.pairs = pairs,
                None => draft.refuse(format!(
                    "meta {} is not the value of entry.meta",
                    shown(text)
                )),
            },
            _ => posting
                .set_amount(&number(text))
                .unwrap_or_else(|why| draft.refuse(why)),
        }
    }
}

fn sorted(list: &str) -> Vec<&str> {
    let mut items: Vec<&str> = list.split(',').map(str::trim).collect();
    items.sort_unstable();
    items
}

/// Converts a number of Python, such as `Decimal('1.5E-8')`, to plain digits. Other text stays as it is.
fn number(text: &str) -> String {
    let inner = text
        .strip_prefix("Decimal('")
        .and_then(|rest| rest.strip_suffix("')"));
    let text = inner.unwrap_or(text);
    without_exponent(text).unwrap_or_else(|| text.to_owned())
}

fn without_exponent(text: &str) -> Option<String> {
    let (sign, size) = text
        .strip_prefix('-')
        .map_or(("", text), |size| ("-", size));
    let (mantissa, exponent) = size.split_once('E')?;
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let exponent: i8 = exponent.parse().ok()?;
    let shift = usize::from(exponent.unsigned_abs());
    if exponent < 0 {
        let zeros = "0".repeat(shift.checked_sub(whole.len())?);
        return Some(format!("{sign}0.{zeros}{whole}{fraction}"));
    }
    let zeros = "0".repeat(shift.checked_sub(fraction.len())?);
    Some(format!("{sign}{whole}{fraction}{zeros}"))
}

/// Parses a dictionary of Python, such as `{'order': "it's", 'due': datetime.date(2026, 1, 31)}`.
fn dictionary(text: &str) -> Option<BTreeMap<String, String>> {
    let mut rest = text.strip_prefix('{')?.strip_suffix('}')?;
    let mut pairs = BTreeMap::new();
    while !rest.is_empty() {
        let (name, after) = string(rest)?;
        let after = after.strip_prefix(": ")?;
        let (value, after) = string(after).unwrap_or_else(|| other_value(after));
        // The place in the file must not become a part of the id.
        if !name.starts_with("__") && !["filename", "lineno"].contains(&name.as_str()) {
            pairs.insert(name, value);
        }
        rest = after.strip_prefix(", ").unwrap_or(after);
    }
    Some(pairs)
}

/// Parses the string of Python at the beginning of `text`. Returns it with the rest of the text.
fn string(text: &str) -> Option<(String, &str)> {
    let mut chars = text.chars();
    let quote = chars.next().filter(|c| ['\'', '"'].contains(c))?;
    let mut value = String::new();
    loop {
        let next = chars.next()?;
        if next == quote {
            return Some((value, chars.as_str()));
        }
        value.push(if next == '\\' {
            escaped(&mut chars)?
        } else {
            next
        });
    }
}

/// Parses what follows a backslash.
fn escaped(chars: &mut std::str::Chars<'_>) -> Option<char> {
    let len = match chars.next()? {
        'x' => 2,
        'u' => 4,
        'U' => 8,
        'n' => return Some('\n'),
        'r' => return Some('\r'),
        't' => return Some('\t'),
        other => return Some(other),
    };
    let digits: String = chars.take(len).collect();
    char::from_u32(u32::from_str_radix(&digits, 16).ok()?)
}

/// Returns the value at the beginning of `text` that is no string, and the rest of the text.
fn other_value(text: &str) -> (String, &str) {
    let mut depth = 0;
    let end = text.find(|c| {
        depth += i64::from("([{".contains(c)) - i64::from(")]}".contains(c));
        c == ',' && depth == 0
    });
    let (value, rest) = text.split_at(end.unwrap_or(text.len()));
    let Some(date) = value.strip_prefix("datetime.date(") else {
        return (number(value), rest);
    };
    let parts = date
        .trim_end_matches(')')
        .split(", ")
        .map(|part| format!("{part:0>2}"));
    (parts.collect::<Vec<_>>().join("-"), rest)
}
