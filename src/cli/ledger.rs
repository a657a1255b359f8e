//! The commands `quorate ledger`, `quorate account`, `quorate transfer` and `quorate transaction`.

mod close;
mod close_file;
mod create;
mod erase;
mod filters;
mod layout;
mod pay;
mod payments;
mod show;
mod sum;
mod transaction;
mod transfer;

use clap::{Args, Subcommand, ValueEnum};
use quorate_client::accounts::{AccountTerms, Freeze, NormalSide, freeze_ask};
use quorate_client::api::ledgers::LedgerBody;
use quorate_client::books::{LedgerClose, time_zone_ask};
use quorate_client::ledgers::{Change, Limits, NewLedger, path};
use quorate_client::{Ask, Key, Repeat};
use quorate_machine::zone::Zone;
use serde::Serialize;

use super::Global;
use super::amount::Number;
use super::arguments::{check_once, checked_id};
use super::changes::{Pairs, pair};
use super::format::{Format, WithJson, decode, footer, print_record, record_lines};
use super::history::HistoryOptions;
use super::import::CreateAll;
use super::list::{Length, list, list_with};
use super::output::{Result, hint};
use super::past::{PastFlags, read_close, zone};
use super::statement::Statement;
use super::unit::{account_unit, ledger_unit};
use close::Close;
use close_file::CloseFile;
use create::create;
use erase::Erase;
use sum::Sum;
pub use transaction::Transaction;
pub use transfer::Transfer;

/// Create, show and close ledgers.
#[derive(Debug, Subcommand)]
pub enum Ledger {
    /// Create a ledger. Repeating the command is harmless.
    #[command(
        after_help = "Example:\n  quorate ledger create usd --asset USD --scale 2 --time-zone America/New_York"
    )]
    Create {
        /// Id of the ledger.
        #[arg(value_parser = checked_id)]
        id: String,
        /// The asset, such as USD.
        #[arg(long)]
        asset: String,
        /// Decimal places of the minor unit: 2 for amounts such as 12.50, and 0 for yen. It can never be changed.
        #[arg(long)]
        scale: u8,
        /// The time zone in which the days of the ledger begin, for ever [default: UTC, until the ledger gets one].
        #[arg(long, value_name = "NAME", value_parser = zone)]
        time_zone: Option<Zone>,
    },
    /// Give a ledger that has no time zone one. This cannot be undone.
    #[command(after_help = "Example:
  quorate ledger set usd --time-zone America/New_York

Transfers without an own date then count on their day of posting in this zone, also the earlier ones.
The token needs the scope ledger:freeze.")]
    Set {
        /// Id of the ledger.
        #[arg(value_parser = checked_id)]
        id: String,
        /// The time zone in which the days of the ledger begin.
        #[arg(long, value_name = "NAME", value_parser = zone)]
        time_zone: Zone,
    },
    /// List ledgers by id.
    #[command(after_help = "Example:\n  quorate ledger list --all -o csv")]
    List {
        #[command(flatten)]
        amount: Length,
    },
    Close(Close),
    CloseFile(CloseFile),
    /// Show a ledger with its totals and its close.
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
            Ledger::Create {
                id,
                asset,
                scale,
                time_zone,
            } => {
                let fields = &NewLedger { id, asset, scale };
                let ask = fields.ask_in(time_zone.map(Zone::name));
                let answer = create(global, ("ledger", &fields.id), fields, &ask).await?;
                print_record(global.output, &answer, layout::new_ledger);
                if decode(&answer).is_ok_and(|body: LedgerBody| body.time_zone.is_none()) {
                    hint(&format!(
                        "its days are in UTC until it has a time zone: quorate ledger set {} --time-zone NAME",
                        fields.id
                    ));
                }
            }
            Ledger::Set { id, time_zone } => {
                let answer = global.ask(&time_zone_ask(&id, time_zone.name())).await?;
                print_record(global.output, &answer, |days: &LedgerClose| {
                    record_lines(&[
                        ("ledger", days.ledger.clone()),
                        ("time zone", days.time_zone.clone()),
                    ])
                });
            }
            Ledger::List { amount } => {
                list(global, &global.read("/v1/ledgers"), layout::LEDGERS, amount).await?;
            }
            Ledger::Close(close) => close.run(global).await?,
            Ledger::CloseFile(file) => file.run(global).await?,
            Ledger::Show { id } => {
                let ask = global.read(&format!("/v1/ledgers/{id}"));
                let answer = global.ask(&ask).await?;
                let close = if global.output == Format::Table {
                    read_close(global, &id).await?
                } else {
                    None
                };
                print_record(global.output, &answer, |ledger| {
                    layout::ledger(ledger, close.as_ref())
                });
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
  quorate account create bank --ledger usd --normal-side debit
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
        /// The side on which the balance grows, for ever: debit for a bank account or an expense. The default is credit, unless the
        /// only limit is --credits-must-not-exceed-debits.
        #[arg(long, value_name = "SIDE", value_parser = normal_side)]
        normal_side: Option<NormalSide>,
        #[command(flatten)]
        limits: LimitOptions,
        /// The amount by which the balance may go below zero, holds included.
        #[arg(long, value_name = "AMOUNT", allow_negative_numbers = true)]
        credit_limit: Option<Number>,
        /// Metadata. The option can be repeated.
        #[arg(long, value_name = "KEY=VALUE", value_parser = pair)]
        metadata: Vec<(String, String)>,
    },
    /// Change the metadata or the credit limit of an account, or add a limit. No limit can be removed.
    #[command(after_help = "Examples:
  quorate account set users:alice customer=9 coupon=
  quorate account set users:alice --credit-limit 500.00
  quorate account set shop --debits-must-not-exceed-credits")]
    Set {
        /// Id of the account.
        #[arg(value_parser = checked_id)]
        id: String,
        /// Metadata to set. Without a value, as in `coupon=`, it is removed.
        #[arg(required_unless_present_any = ["credit_limit", "LimitOptions"], value_name = "KEY=VALUE", value_parser = pair)]
        pairs: Vec<(String, String)>,
        #[command(flatten)]
        limits: LimitOptions,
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
    /// Freeze an account, also for the captures of its holds. It needs the scope ledger:freeze.
    #[command(after_help = "Example:\n  quorate account freeze shop --side debits")]
    Freeze {
        /// Id of the account.
        #[arg(value_parser = checked_id)]
        id: String,
        /// The sides that are frozen from now on.
        #[arg(long, value_enum, default_value_t = Side::Both)]
        side: Side,
    },
    /// Lift the freeze of an account.
    #[command(after_help = "Example:\n  quorate account unfreeze shop")]
    Unfreeze {
        /// Id of the account.
        #[arg(value_parser = checked_id)]
        id: String,
    },
    Erase(Erase),
    /// Create the accounts in a file.
    Batch(CreateAll),
    #[command(flatten)]
    Sum(Sum),
    /// List accounts and their balances by id.
    #[command(after_help = "Examples:
  quorate account list --ledger usd --prefix users: --limit 20
  quorate account list --status negative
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
        /// Only accounts with this status, in the order of their creation.
        #[arg(long, value_parser = ["negative", "frozen", "closed"], conflicts_with = "at")]
        status: Option<String>,
        #[command(flatten)]
        past: PastFlags,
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
        #[command(flatten)]
        past: PastFlags,
    },
    /// List who changed the limits, the freeze or the metadata of an account, or closed it.
    #[command(after_help = "Example:\n  quorate account history users:alice --newest-first")]
    History {
        /// Id of the account.
        #[arg(value_parser = checked_id)]
        id: String,
        #[command(flatten)]
        options: HistoryOptions,
    },
    /// Print the statement of an account: its balance at first, each transfer, and its balance at last.
    #[command(after_help = "Examples:
  quorate account statement users:alice --from 2026-01-01 --to 2026-02-01 -o spreadsheet >january.csv
  quorate account statement users:alice --from 2026-01-31T08:00:00Z --to 2026-01-31T20:00:00Z")]
    Statement {
        /// Id of the account.
        #[arg(value_parser = checked_id)]
        id: String,
        #[command(flatten)]
        statement: Statement,
    },
}

/// The limits on the balance of an account.
#[derive(Clone, Copy, Debug, Args)]
pub struct LimitOptions {
    /// Refuse transfers that overdraw the account, as for a wallet.
    #[arg(long)]
    debits_must_not_exceed_credits: bool,
    /// Refuse credits beyond the debits, as for a loan.
    #[arg(long)]
    credits_must_not_exceed_debits: bool,
}

impl From<LimitOptions> for Limits {
    fn from(options: LimitOptions) -> Limits {
        Limits {
            debits_must_not_exceed_credits: options.debits_must_not_exceed_credits,
            credits_must_not_exceed_debits: options.credits_must_not_exceed_debits,
        }
    }
}

fn normal_side(name: &str) -> Result<NormalSide, &'static str> {
    NormalSide::parse(name).ok_or("write debit or credit")
}

/// The sides of an account.
#[derive(Clone, Copy, Debug, ValueEnum)]
pub enum Side {
    Debits,
    Credits,
    Both,
}

impl Account {
    /// Runs the command.
    pub async fn run(self, global: &Global) -> Result {
        match self {
            Account::Create {
                id,
                ledger,
                code,
                normal_side,
                limits,
                credit_limit,
                metadata,
            } => {
                check_once("metadata", metadata.iter().map(|(name, _)| name))?;
                let mut terms = AccountTerms::new(&id, &ledger)
                    .code(code)
                    .limits(limits.into());
                if let Some(side) = normal_side {
                    terms = terms.normal_side(side);
                }
                for (name, value) in &metadata {
                    terms = terms.metadata(name, value);
                }
                if let Some(limit) = &credit_limit {
                    terms =
                        terms.credit_limit(limit.to_amount(ledger_unit(global, &ledger)).await?);
                }
                let answer = create(global, ("account", &id), &terms, &terms.ask()).await?;
                print_record(global.output, &answer, layout::new_account);
                Ok(())
            }
            Account::Set {
                id,
                pairs,
                limits,
                credit_limit,
            } => {
                let change = Pairs { pairs }.into_change()?;
                change_account(global, &id, &change, limits.into(), credit_limit.as_ref()).await
            }
            Account::Sum(sum) => sum.run(global).await,
            Account::Close { id } => close(global, &id, true).await,
            Account::Reopen { id } => close(global, &id, false).await,
            Account::Freeze { id, side } => freeze(global, &id, Some(side)).await,
            Account::Unfreeze { id } => freeze(global, &id, None).await,
            Account::History { id, options } => options.print(global, "accounts", &id).await,
            Account::Erase(erase) => erase.run(global).await,
            Account::Batch(all) => all.run(global).await,
            Account::List {
                ledger,
                prefix,
                metadata,
                status,
                past,
                amount,
            } => {
                check_once("metadata", metadata.iter().map(|(name, _)| name))?;
                let ask = accounts(global, ledger.as_deref(), prefix.as_deref());
                let ask = ask.metadata(&metadata.into_iter().collect());
                let ask = past.of(ask.param("status", status.as_deref()));
                let (cells, all) = (WithJson::cells, async |row| Some(row));
                list_with(
                    global,
                    &ask,
                    layout::ACCOUNTS,
                    cells,
                    &["STATUS"],
                    amount,
                    all,
                )
                .await
                .map(drop)
            }
            Account::Show { id, past } => {
                let ask = past.of(global.read(&format!("/v1/accounts/{id}")));
                let answer = global.ask(&ask).await?;
                print_record(global.output, &answer, layout::account);
                footer(&answer);
                Ok(())
            }
            Account::Statement { id, statement } => statement.run(global, &id).await,
        }
    }
}

/// Freezes the account `id`, or lifts its freeze.
async fn freeze(global: &Global, id: &str, side: Option<Side>) -> Result {
    let sides = side.map(|side| match side {
        Side::Debits => Freeze::Debits,
        Side::Credits => Freeze::Credits,
        Side::Both => Freeze::Both,
    });
    let answer = global.ask(&freeze_ask(id, sides)).await?;
    print_record(global.output, &answer, layout::account);
    Ok(())
}

/// Closes the account `id`, or opens it again.
async fn close(global: &Global, id: &str, is_closed: bool) -> Result {
    let change = Change {
        closed: Some(is_closed),
        ..Change::default()
    };
    change_account(global, id, &change, Limits::default(), None).await
}

async fn change_account(
    global: &Global,
    id: &str,
    change: &Change,
    limits: Limits,
    credit_limit: Option<&Number>,
) -> Result {
    #[derive(Serialize)]
    struct Body<'a, L> {
        #[serde(flatten)]
        change: &'a Change,
        #[serde(skip_serializing_if = "Option::is_none")]
        limits: Option<Limits>,
        #[serde(flatten)]
        credit_limit: Option<L>,
    }
    let mut body = Body {
        change,
        limits: (limits != Limits::default()).then_some(limits),
        credit_limit: None,
    };
    if let Some(limit) = credit_limit {
        let limit = limit.to_amount(account_unit(global, id)).await?;
        body.credit_limit = Some(limit.field("credit_limit"));
    }
    let ask = Ask::patch(path("accounts", id, ""), &body, Repeat::ByKey(Key::make()));
    let answer = global.ask(&ask).await?;
    print_record(global.output, &answer, layout::account);
    Ok(())
}

pub fn accounts(global: &Global, ledger: Option<&str>, prefix: Option<&str>) -> Ask {
    global
        .read("/v1/accounts")
        .param("ledger", ledger)
        .param("prefix", prefix)
}
