//! Reads new accounts, also from the rows that a list of accounts prints.

use quorate_machine::{NormalSide, decimal, id};

use super::amount::Amount;
use super::api::{Account, NamedUnit};
use super::object::Object;
use super::problem::{Problem, Unreadable};
use super::row::{Draft, Field, Row, field, shown};
use super::stream::RowReader;

const BOOKS: &str = "`quorate books export` and `import` move whole books";

impl RowReader<'_> {
    /// Checks the heading of a file of accounts, before any row is read.
    ///
    /// # Errors
    /// If the file is a list that lacks the credit limits.
    pub fn check_account_list(&self) -> Result<(), Unreadable> {
        let heading = Vec::from_iter(self.first_line().split(','));
        // 0.1.7 prints such a list.
        if heading.contains(&"created_index") && !heading.contains(&"credit_limit") {
            let detail = "this list of accounts has no column credit_limit: print it again";
            return Err(Problem::new(1, detail).into());
        }
        Ok(())
    }

    /// Returns the warning about the values that the accounts of the file have left out.
    ///
    /// # Errors
    /// If its author expects the accounts to get their balances.
    pub fn left_out_of_accounts(&self) -> Result<Option<String>, Unreadable> {
        if self.found.dropped.has_opening_balances() {
            let detail = format!(
                "a new account has no balance: remove the column, and post transfers. {BOOKS}"
            );
            return Err(Problem::new(1, detail).into());
        }
        Ok(self.found.dropped.of_accounts())
    }
}

/// Reads the `text` in the column `credit_limit`.
fn credit_limit(draft: &mut Draft<'_, Account>, text: &str) -> Result<Amount, String> {
    if draft.row.credit_limit.is_some() {
        return Err("the row has both credit_limit and credit_limit_minor: keep one".to_owned());
    }
    // Zero is the same in both units.
    if text.contains(|c| !"0.".contains(c)) {
        draft.note_form("credit_limit", text);
    }
    // A printed row is in minor units, but somebody may have written another number into it.
    let [spendable, available] =
        ["spendable", "available"].map(|name| draft.deferred(name)?.parse::<i128>().ok());
    let printed = spendable
        .zip(available)
        .and_then(|(spendable, available)| spendable.checked_sub(available));
    let is_minor =
        draft.unit() == NamedUnit::Minor || printed.is_some_and(|limit| limit.to_string() == text);
    if decimal::split(text).is_err() || is_minor && !id::is_digits(text) {
        let wanted = if is_minor {
            "a whole number of minor units"
        } else {
            "a number such as 1000.00"
        };
        return Err(format!("credit_limit {} is not {wanted}", shown(text)));
    }
    let is_major = !is_minor && (draft.unit() == NamedUnit::Unnamed || text.contains('.'));
    let mut limit =
        Amount::parse(text, is_major).map_err(|wrong| format!("credit_limit {}", wrong.detail))?;
    if !is_minor {
        limit.take_as_major();
    }
    Ok(limit)
}

impl Row for Account {
    const VALID: &'static str = "id, ledger, code, normal_side, debits_must_not_exceed_credits, credits_must_not_exceed_debits, \
        credit_limit, credit_limit_minor, metadata.NAME";
    const FIELDS: &'static [&'static str] = &[
        "id",
        "ledger",
        "code",
        "normal_side",
        "limits",
        "credit_limit",
        "credit_limit_minor",
        "debits_must_not_exceed_credits",
        "credits_must_not_exceed_debits",
        "metadata",
        "closed",
        "frozen",
        "final",
        "available",
        "spendable",
    ];
    const NEEDED: &'static [&'static str] = &["id", "ledger"];
    const EXPORTED: &'static [&'static str] = &[
        "balance",
        "created_at",
        "created_index",
        "debits_pending",
        "credits_pending",
        "erasable",
        "index",
        "result",
    ];
    const NEEDS_LINE_END: bool = false;

    fn line_mut(&mut self) -> &mut usize {
        &mut self.line
    }

    /// Adds a metadata entry, whose limits the node checks.
    fn add_metadata(draft: &mut Draft<'_, Account>, name: &str, value: &str) {
        draft.row.metadata.insert(name.to_owned(), value.to_owned());
    }

    fn set(draft: &mut Draft<'_, Account>, name: &'static str, text: &str) {
        match name {
            "id" => draft.row.id = draft.id(name, text),
            "ledger" => draft.row.ledger = draft.id(name, text),
            "code" => draft.row.code = draft.number(name, text).unwrap_or_default(),
            "normal_side" => {
                draft.row.normal_side = draft.choice(name, text, &NormalSide::ALL, NormalSide::name)
            }
            "debits_must_not_exceed_credits" => {
                draft.row.debits_must_not_exceed_credits = draft.flag(name, text)
            }
            "credits_must_not_exceed_debits" => {
                draft.row.credits_must_not_exceed_debits = draft.flag(name, text)
            }
            "metadata" => draft.metadata(text),
            // With this state, a copy would refuse the transfers that give it its balance. Without it, money could leave.
            "closed" | "frozen" => {
                if !["false", "none"]
                    .iter()
                    .any(|word| word.eq_ignore_ascii_case(text))
                {
                    draft.refuse(format!(
                        "the account is {name}, which a new one cannot be: remove the column, and set that after its transfers. {BOOKS}"
                    ));
                }
            }
            "final" => {
                draft.refuse("a list of the past has no credit limits: list the present accounts")
            }
            "credit_limit" | "available" | "spendable" => draft.defer(name, text),
            "credit_limit_minor" if id::is_digits(text) => {
                draft.row.credit_limit = draft.number(name, text).map(Amount::Minor)
            }
            "credit_limit_minor" => {
                draft.refuse(format!("{name} {} is not a whole number", shown(text)))
            }
            // The API has both limits in a JSON object.
            _ => match Object::<bool>::parse(text) {
                Err(why) => draft.refuse(format!(
                    "limits {} is not an object of limits: {why}",
                    shown(text)
                )),
                Ok(limits) => {
                    for (name, value) in limits {
                        match field::<Account>(&name) {
                            Some(Field::Named(limit)) if limit.contains("_must_not_exceed_") => {
                                Account::set(draft, limit, &value.to_string());
                            }
                            _ => draft.refuse(format!("unknown limit {}", shown(&name))),
                        }
                    }
                }
            },
        }
    }

    fn check(draft: &mut Draft<'_, Account>) {
        if let Some(text) = draft.deferred("credit_limit") {
            let limit = credit_limit(draft, &text);
            draft.row.credit_limit = draft.accept(limit);
        }
    }
}
