//! The commands `quorate ledger`, `quorate account`, `quorate transfer` and `quorate transaction`.

mod create;
mod layout;
mod pay;
mod show;
mod sum;
mod transaction;
mod transfer;

use clap::Subcommand;
use quorate_client::accounts::AccountTerms;
use quorate_client::ledgers::{Change, Limits, NewLedger, path};
use quorate_client::{Amount, Answer, AsOf, Ask, Key, Repeat};
use serde::Serialize;

use super::Global;
use super::amount::Number;
use super::arguments::{check_once, checked_id};
use super::changes::{Pairs, pair};
use super::format::{decode, footer, print_record};
use super::import::CreateAll;
use super::list::{Length, list};
use super::output::Result;
use super::past::Past;
use super::statement::Statement;
use super::unit::Unit;
use create::create;
use sum::Sum;
pub use transaction::Transaction;
pub use transfer::Transfer;

/// Create and show ledgers.
#[derive(Debug, Subcommand)]
pub enum Ledger {
    /// Create a ledger. Repeating the command is harmless.
    #[command(after_help = "Example:\n  quorate ledger create usd --asset USD --scale 2")]
    Create {
        /// Id of the ledger.
        #[arg(value_parser = checked_id)]
        id: String,
        /// The asset, such as USD.
        #[arg(long)]
        asset: String,
        /// Decimal places of the minor unit: 2 for amounts such as 12.50.
        #[arg(long, default_value_t = 2)]
        scale: u8,
    },
    /// List ledgers by id.
    #[command(after_help = "Example:\n  quorate ledger list --all -o csv")]
    List {
        #[command(flatten)]
        amount: Length,
    },
    /// Show a ledger with its totals.
    #[command(
        visible_alias = "get",
        after_help = "Example:\n  quorate ledger show usd"
    )]
    Show {
        /// Id of the ledger.
        #[arg(value_parser = checked_id)]
        id: String,
    },
}

impl Ledger {
    /// Runs the command.
    pub async fn run(self, global: &Global) -> Result {
        match self {
            Ledger::Create { id, asset, scale } => {
                let fields = &NewLedger { id, asset, scale };
                let answer = create(global, ("ledger", &fields.id), fields, &fields.ask()).await?;
                print_record(global.output, &answer, layout::new_ledger);
            }
            Ledger::List { amount } => {
                list(global, &global.read("/v1/ledgers"), layout::LEDGERS, amount).await?;
            }
            Ledger::Show { id } => {
                let ask = global.read(&format!("/v1/ledgers/{id}"));
                let answer = global.ask(&ask).await?;
                print_record(global.output, &answer, layout::ledger);
                footer(&answer);
            }
        }
        Ok(())
    }
}

/// Create accounts and show their balances.
#[derive(Debug, Subcommand)]
pub enum Account {
    /// Create an account. Repeating the command is harmless.
    #[command(after_help = "Examples:
  quorate account create users:bob --ledger usd --credit-limit 500.00
  quorate account create users:alice --ledger usd --debits-must-not-exceed-credits --metadata customer=9")]
    Create {
        /// Id of the account.
        #[arg(value_parser = checked_id)]
        id: String,
        /// Id of the ledger of the account.
        #[arg(long, value_parser = checked_id)]
        ledger: String,
        /// A number of your choice, such as the account's number in a chart of accounts.
        #[arg(long, default_value_t = 0)]
        code: u32,
        /// Refuse transfers that overdraw the account, as for a wallet.
        #[arg(long)]
        debits_must_not_exceed_credits: bool,
        /// Refuse credits beyond the debits, as for a loan.
        #[arg(long)]
        credits_must_not_exceed_debits: bool,
        /// The amount by which the balance may go below zero, holds included.
        #[arg(long, value_name = "AMOUNT", allow_negative_numbers = true)]
        credit_limit: Option<Number>,
        /// Metadata. The option can be repeated.
        #[arg(long, value_name = "KEY=VALUE", value_parser = pair)]
        metadata: Vec<(String, String)>,
    },
    /// Change the metadata or the credit limit of an account.
    #[command(after_help = "Examples:
  quorate account set users:alice customer=9 coupon=
  quorate account set users:alice --credit-limit 500.00")]
    Set {
        /// Id of the account.
        #[arg(value_parser = checked_id)]
        id: String,
        /// Metadata to set. Without a value, as in `coupon=`, it is removed.
        #[arg(required_unless_present = "credit_limit", value_name = "KEY=VALUE", value_parser = pair)]
        pairs: Vec<(String, String)>,
        /// The amount by which the balance may go below zero, holds included.
        #[arg(long, value_name = "AMOUNT", allow_negative_numbers = true)]
        credit_limit: Option<Number>,
    },
    /// Close an account for new transfers, holds and refunds. Its open holds can still be captured or voided.
    #[command(after_help = "Example:\n  quorate account close users:alice")]
    Close {
        /// Id of the account.
        #[arg(value_parser = checked_id)]
        id: String,
    },
    /// Open a closed account again.
    #[command(after_help = "Example:\n  quorate account reopen users:alice")]
    Reopen {
        /// Id of the account.
        #[arg(value_parser = checked_id)]
        id: String,
    },
    /// Create the accounts in a file.
    Batch(CreateAll),
    Sum(Sum),
    /// List accounts and their balances by id.
    #[command(after_help = "Examples:
  quorate account list --ledger usd --prefix users: --limit 20
  quorate account list -o spreadsheet >accounts.csv")]
    List {
        /// Only accounts of this ledger.
        #[arg(long, value_parser = checked_id)]
        ledger: Option<String>,
        /// Only accounts whose ids begin with this text.
        #[arg(long)]
        prefix: Option<String>,
        /// Only accounts with this metadata. The option can be repeated.
        #[arg(long, value_name = "KEY=VALUE", value_parser = pair)]
        metadata: Vec<(String, String)>,
        #[command(flatten)]
        past: Past,
        #[command(flatten)]
        amount: Length,
    },
    /// Show an account with its balance.
    #[command(
        visible_alias = "get",
        after_help = "Examples:
  quorate account show users:alice -c follower
  quorate account show users:alice --at 2026-02-01"
    )]
    Show {
        /// Id of the account.
        #[arg(value_parser = checked_id)]
        id: String,
        /// Show the balance right before this time or date.
        #[arg(long, value_name = "TIME")]
        at: Option<String>,
    },
    /// Print the statement of an account: its balance at first, each transfer, and its balance at last.
    #[command(after_help = "Examples:
  quorate account statement users:alice --from 2026-01-01 --to 2026-02-01 -o spreadsheet >january.csv
  quorate account statement users:alice --from 2026-01-01 --to 2026-02-01 --by date")]
    Statement {
        /// Id of the account.
        #[arg(value_parser = checked_id)]
        id: String,
        #[command(flatten)]
        statement: Statement,
    },
}

impl Account {
    /// Runs the command.
    pub async fn run(self, global: &Global) -> Result {
        match self {
            Account::Create {
                id,
                ledger,
                code,
                debits_must_not_exceed_credits,
                credits_must_not_exceed_debits,
                credit_limit,
                metadata,
            } => {
                check_once("metadata", metadata.iter().map(|(name, _)| name))?;
                let limits = Limits {
                    debits_must_not_exceed_credits,
                    credits_must_not_exceed_debits,
                };
                let mut terms = AccountTerms::new(&id, &ledger).code(code).limits(limits);
                for (name, value) in &metadata {
                    terms = terms.metadata(name, value);
                }
                if let Some(limit) = &credit_limit {
                    terms = terms.credit_limit(limit.to_amount()?);
                }
                let answer = create(global, ("account", &id), &terms, &terms.ask()).await?;
                warn_of_limit(credit_limit.as_ref(), &answer);
                print_record(global.output, &answer, layout::new_account);
                Ok(())
            }
            Account::Set {
                id,
                pairs,
                credit_limit,
            } => {
                let change = Pairs { pairs }.into_change()?;
                change_account(global, &id, &change, credit_limit.as_ref()).await
            }
            Account::Sum(sum) => sum.run(global).await,
            Account::Close { id } => close(global, &id, true).await,
            Account::Reopen { id } => close(global, &id, false).await,
            Account::Batch(all) => all.run(global).await,
            Account::List {
                ledger,
                prefix,
                metadata,
                past,
                amount,
            } => {
                check_once("metadata", metadata.iter().map(|(name, _)| name))?;
                let ask = accounts(global, ledger.as_deref(), prefix.as_deref());
                let ask = ask.metadata(&metadata.into_iter().collect());
                list(global, &past.of(ask), layout::ACCOUNTS, amount).await
            }
            Account::Show { id, at } => {
                let as_of = at.map_or(AsOf::Now, |time| AsOf::Before(time.as_str().into()));
                let ask = as_of.of(global.read(&format!("/v1/accounts/{id}")));
                let answer = global.ask(&ask).await?;
                print_record(global.output, &answer, layout::account);
                footer(&answer);
                Ok(())
            }
            Account::Statement { id, statement } => statement.run(global, &id).await,
        }
    }
}

/// Closes the account `id`, or opens it again.
async fn close(global: &Global, id: &str, is_closed: bool) -> Result {
    let change = Change {
        closed: Some(is_closed),
        ..Change::default()
    };
    change_account(global, id, &change, None).await
}

async fn change_account(
    global: &Global,
    id: &str,
    change: &Change,
    credit_limit: Option<&Number>,
) -> Result {
    #[derive(Serialize)]
    struct Body<'a> {
        #[serde(flatten)]
        change: &'a Change,
        #[serde(skip_serializing_if = "Option::is_none")]
        credit_limit: Option<Amount>,
    }
    let body = Body {
        change,
        credit_limit: credit_limit.map(Number::to_amount).transpose()?,
    };
    let ask = Ask::patch(path("accounts", id, ""), &body, Repeat::ByKey(Key::make()));
    let answer = global.ask(&ask).await?;
    warn_of_limit(credit_limit, &answer);
    print_record(global.output, &answer, layout::account);
    Ok(())
}

/// Shows how a whole number was read as the credit limit of the account in `answer`.
fn warn_of_limit(limit: Option<&Number>, answer: &Answer) {
    if let (Some(limit), Ok(account)) = (limit, decode(answer)) {
        limit.warn("--credit-limit", Some(&Unit::of_account(&account)));
    }
}

pub fn accounts(global: &Global, ledger: Option<&str>, prefix: Option<&str>) -> Ask {
    global
        .read("/v1/accounts")
        .param("ledger", ledger)
        .param("prefix", prefix)
}
