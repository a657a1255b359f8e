//! Names of accounts, commodities and metadata in the form that the programs for journals accept.

use std::collections::{BTreeMap, BTreeSet};

use quorate_interchange::journal::{DATE, signs};

/// The names that things have in a journal. Different things have different names.
#[derive(Debug, Default)]
pub struct Names {
    of_things: BTreeMap<String, String>,
    taken: BTreeSet<String>,
}

impl Names {
    /// Creates an empty list. No thing gets one of the names `taken`.
    pub fn without(taken: &[&str]) -> Names {
        Names {
            taken: taken.iter().map(|name| (*name).to_owned()).collect(),
            ..Names::default()
        }
    }

    /// Returns the name of `thing`. At the first call, this is `wish`, with a number if another thing has this name.
    pub fn name(&mut self, thing: &str, wish: &str) -> String {
        if let Some(name) = self.of_things.get(thing) {
            return name.clone();
        }
        let numbered = (2..).map(|number| format!("{wish}-{number}"));
        let mut names = std::iter::once(wish.to_owned()).chain(numbered);
        let name = names.find(|name| !self.taken.contains(name));
        let name = name.expect("the numbers do not end");
        self.taken.insert(name.clone());
        self.of_things.insert(thing.to_owned(), name.clone());
        name
    }
}

/// Returns the name of an account in beancount. The first part becomes one of the five roots. An account without a known root belongs to
/// `Equity`.
pub fn account(name: &str) -> String {
    let (first, rest) = name.split_once(':').unwrap_or((name, name));
    let root = match first.to_lowercase().as_str() {
        "asset" | "assets" => "Assets",
        "liability" | "liabilities" | "debt" | "debts" => "Liabilities",
        "equity" => "Equity",
        "income" | "incomes" | "revenue" | "revenues" => "Income",
        "expense" | "expenses" => "Expenses",
        _ => return format!("Equity:{}", parts(name)),
    };
    format!("{root}:{}", parts(rest))
}

fn parts(name: &str) -> String {
    let parts: Vec<String> = name.split(':').map(part).collect();
    parts.join(":")
}

/// Returns a part of an account name with valid characters only. It begins with a capital letter or a digit.
fn part(text: &str) -> String {
    // Beancount accepts letters of all languages, but not their marks, which Rust counts as letters.
    let is_letter = |c: char| {
        let is_ideograph = matches!(c, '\u{3041}'..='\u{30fa}' | '\u{4e00}'..='\u{9fff}' | '\u{ac00}'..='\u{d7a3}');
        c.is_lowercase() || c.is_uppercase() || is_ideograph
    };
    let valid = text
        .chars()
        .map(|c| match c.is_ascii_digit() || is_letter(c) {
            true => c,
            false => '-',
        });
    let valid: String = valid.collect();
    let mut rest = valid.chars();
    let first: String = rest
        .next()
        .into_iter()
        .flat_map(char::to_uppercase)
        .collect();
    match first.starts_with(|c: char| c.is_ascii_digit() || c.is_uppercase()) {
        true => format!("{first}{}", rest.as_str()),
        false => format!("X{valid}"),
    }
}

/// Returns the name of an asset in beancount: 2 to 24 capital letters, digits and `._-`, the first a letter, and the last no sign.
pub fn currency(asset: &str) -> String {
    let mut name = asset.to_uppercase();
    if !name.starts_with(|c: char| c.is_ascii_uppercase()) {
        name.insert(0, 'X');
    }
    let is_keyword = ["TRUE", "FALSE", "NULL"].contains(&name.as_str());
    if name.len() < 2 || !name.ends_with(|c: char| c.is_ascii_alphanumeric()) || is_keyword {
        name.push('X');
    }
    name
}

/// Returns the name of metadata in beancount: at least two letters, digits, `-` and `_`, the first a small letter.
pub fn key(name: &str) -> String {
    let valid = name
        .chars()
        .map(|c| match c.is_ascii_alphanumeric() || c == '_' {
            true => c,
            false => '-',
        });
    let mut valid: String = valid.collect();
    if let Some(first) = valid.get_mut(..1) {
        first.make_ascii_lowercase();
    }
    if !valid.starts_with(|c: char| c.is_ascii_lowercase())
        || valid.len() < 2
        || signs::is_tag(&valid)
    {
        valid.insert_str(0, "x-");
    }
    valid
}

/// Commodities with a meaning: ledger converts hours, minutes and seconds, and hledger takes `AUTO` for a missing amount.
pub const SPECIAL_COMMODITIES: [&str; 4] = ["h", "m", "s", "AUTO"];

/// Returns a commodity for hledger and ledger, in quotes if it could be read as a part of an expression.
pub fn commodity(name: &str) -> String {
    let is_keyword = ["and", "div", "else", "false", "if", "not", "or", "true"].contains(&name);
    if is_keyword || !name.bytes().all(|byte| byte.is_ascii_alphabetic()) {
        return format!("\"{name}\"");
    }
    name.to_owned()
}

/// Returns true if ledger acts on the tag `name`. It drops a transaction whose `uuid` it knows, replaces the description with `payee`, and
/// evaluates `value`. An import acts on the tags of [`signs`].
pub fn is_special_tag(name: &str) -> bool {
    let is_same = |special: &&str| name.eq_ignore_ascii_case(special);
    ["uuid", "payee", "value"].iter().any(is_same) || signs::is_tag(name)
}

/// Returns the name of metadata as a tag of hledger and ledger.
pub fn tag(name: &str) -> String {
    let tag = name.replace(
        |c: char| c.is_whitespace() || c.is_control() || [',', ':'].contains(&c),
        "-",
    );
    // No transfer can be posted with a name such as `Date`.
    if is_special_tag(&tag) || tag.eq_ignore_ascii_case(DATE) {
        return format!("x-{tag}");
    }
    tag
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_have_the_form_of_beancount() {
        for (name, wanted) in [
            ("assets:bank:my account", "Assets:Bank:My-account"),
            ("Revenues:2026", "Income:2026"),
            ("debts:_x", "Liabilities:X-x"),
            ("equity", "Equity:Equity"),
            ("users:alice", "Equity:Users:Alice"),
            ("expenses:\u{e9}t\u{e9}", "Expenses:\u{c9}t\u{e9}"),
            ("assets:\u{94f6}\u{884c}", "Assets:X\u{94f6}\u{884c}"),
        ] {
            assert_eq!(account(name), wanted);
        }
        assert_eq!(
            ["EUR", "mBTC", "x", "1-"].map(currency),
            ["EUR", "MBTC", "XX", "X1-X"]
        );
        assert_eq!(
            ["order", "Order no.", "a", "9"].map(key),
            ["order", "order-no-", "x-a", "x-9"]
        );
    }

    #[test]
    fn different_things_have_different_names() {
        let mut names = Names::without(&["lineno"]);
        let mut name = |thing: &str, wish: &str| names.name(thing, wish);
        assert_eq!(name("a b", "A-b"), "A-b");
        assert_eq!(name("a_b", "A-b"), "A-b-2");
        assert_eq!(name("a b", "A-b"), "A-b");
        assert_eq!(name("lineno", "lineno"), "lineno-2");
    }
}
