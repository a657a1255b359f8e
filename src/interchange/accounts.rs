//! Reads new accounts, also from the rows that a list of accounts prints.

use quorate_machine::{NormalSide, decimal, id};

use super::amount::Amount;
use super::api::{Account, Options};
use super::dropped::Dropped;
use super::object::Object;
use super::problem::{Problem, Remedy, Unreadable};
use super::row::{Draft, Field, Row, field, shown};
use super::text::decode;
use super::whole::rows;

const BOOKS: &str = "`quorate books export` and `import` move whole books";

/// The unit of a credit limit without a point, where its row does not prove one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WholeNumbers {
    /// No option names it, so the number is valid only at scale 0.
    Unnamed,
    /// The unit of the asset.
    Major,
    /// Minor units.
    Minor,
}

/// Reads all accounts of a file.
///
/// # Errors
/// If any part of the file is wrong or ambiguous.
pub fn read_accounts(
    bytes: &[u8],
    options: &Options<'_>,
    unit: WholeNumbers,
    dropped: &mut Dropped,
) -> Result<Vec<Account>, Unreadable> {
    let lines: Vec<AccountLine> = rows(bytes, options, dropped)?;
    if dropped.has_opening_balances() {
        let detail =
            format!("a new account has no balance: remove the column, and post transfers. {BOOKS}");
        return Err(Problem::new(1, detail).into());
    }
    let text = decode(bytes, options.encoding)?;
    let heading = Vec::from_iter(text.lines().next().unwrap_or_default().split(','));
    // 0.1.7 prints such a list.
    if heading.contains(&"created_index") && !heading.contains(&"credit_limit") {
        return Err(Problem::new(
            1,
            "this list of accounts has no column credit_limit: print it again",
        )
        .into());
    }
    let limits = lines
        .iter()
        .filter_map(|line| Some((line.account.line, line.credit_limit.as_ref()?)));
    // Some programs save minor units as 1250.0. Zero is the same in both units.
    let mut limits = limits
        .filter(|(_, text)| text.contains(|c| !"0.".contains(c)))
        .peekable();
    if let (WholeNumbers::Unnamed, Some(&(line, first))) = (unit, limits.peek())
        && limits.all(|(_, text)| text.ends_with(".0"))
    {
        let detail = format!(
            "every credit_limit ends in .0, so the unit is unclear: write \"{first}0\", or call the column credit_limit_minor"
        );
        return Err(Problem {
            remedy: Some(Remedy::MajorUnits),
            ..Problem::new(line, detail)
        }
        .into());
    }
    let (mut accounts, mut wrong) = (Vec::with_capacity(lines.len()), Unreadable::default());
    for line in lines {
        match line.credit_limit(unit) {
            Ok(credit_limit) => accounts.push(Account {
                credit_limit,
                ..line.account
            }),
            Err(why) => wrong.add(Problem::new(line.account.line, why)),
        }
    }
    wrong.unless(accounts)
}

/// An account, with the fields from which its credit limit follows.
#[derive(Default)]
struct AccountLine {
    account: Account,
    credit_limit: Option<String>,
    credit_limit_minor: Option<u128>,
    available: Option<i128>,
    spendable: Option<i128>,
}

impl AccountLine {
    fn credit_limit(&self, unit: WholeNumbers) -> Result<Option<Amount>, String> {
        let Some(text) = &self.credit_limit else {
            return Ok(self.credit_limit_minor.map(Amount::Minor));
        };
        if self.credit_limit_minor.is_some() {
            return Err(
                "the row has both credit_limit and credit_limit_minor: keep one".to_owned(),
            );
        }
        // A printed row is in minor units, but somebody may have written another number into it.
        let printed = self
            .spendable
            .zip(self.available)
            .and_then(|(spendable, available)| spendable.checked_sub(available));
        let is_minor =
            unit == WholeNumbers::Minor || printed.is_some_and(|limit| limit.to_string() == *text);
        if decimal::split(text).is_err() || is_minor && !id::is_digits(text) {
            let wanted = if is_minor {
                "a whole number of minor units"
            } else {
                "a number such as 1000.00"
            };
            return Err(format!("credit_limit {} is not {wanted}", shown(text)));
        }
        let is_major = !is_minor && (unit == WholeNumbers::Unnamed || text.contains('.'));
        let mut limit = Amount::parse(text, is_major)
            .map_err(|wrong| format!("credit_limit {}", wrong.detail))?;
        if !is_minor {
            limit.take_as_major();
        }
        Ok(Some(limit))
    }
}

impl Row for AccountLine {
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
        "index",
        "result",
    ];

    fn new(line: usize) -> AccountLine {
        AccountLine {
            account: Account {
                line,
                ..Account::default()
            },
            ..AccountLine::default()
        }
    }

    /// Adds a metadata entry, whose limits the node checks.
    fn add_metadata(draft: &mut Draft<'_, AccountLine>, name: &str, value: &str) {
        draft
            .row
            .account
            .metadata
            .insert(name.to_owned(), value.to_owned());
    }

    fn set(draft: &mut Draft<'_, AccountLine>, name: &'static str, text: &str) {
        match name {
            "id" => draft.row.account.id = draft.id(name, text),
            "ledger" => draft.row.account.ledger = draft.id(name, text),
            "code" => draft.row.account.code = draft.number(name, text).unwrap_or_default(),
            "normal_side" => {
                draft.row.account.normal_side =
                    draft.choice(name, text, &NormalSide::ALL, NormalSide::name)
            }
            "debits_must_not_exceed_credits" => {
                draft.row.account.debits_must_not_exceed_credits = draft.flag(name, text)
            }
            "credits_must_not_exceed_debits" => {
                draft.row.account.credits_must_not_exceed_debits = draft.flag(name, text)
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
            "credit_limit" => draft.row.credit_limit = Some(text.to_owned()),
            "credit_limit_minor" if id::is_digits(text) => {
                draft.row.credit_limit_minor = draft.number(name, text)
            }
            "credit_limit_minor" => {
                draft.refuse(format!("{name} {} is not a whole number", shown(text)))
            }
            "available" => draft.row.available = text.parse().ok(),
            "spendable" => draft.row.spendable = text.parse().ok(),
            // The API has both limits in a JSON object.
            _ => match Object::<bool>::parse(text) {
                Err(why) => draft.refuse(format!(
                    "limits {} is not an object of limits: {why}",
                    shown(text)
                )),
                Ok(limits) => {
                    for (name, value) in limits {
                        match field::<AccountLine>(&name) {
                            Some(Field::Named(limit)) if limit.contains("_must_not_exceed_") => {
                                AccountLine::set(draft, limit, &value.to_string());
                            }
                            _ => draft.refuse(format!("unknown limit {}", shown(&name))),
                        }
                    }
                }
            },
        }
    }
}
