//! The commands `quorate ledger`, `quorate account`, `quorate transfer` and `quorate transaction`.

mod create;
mod layout;

use clap::{Args, Subcommand};
use quorate_client::api::transfers::{PostedBody, TransactionBody, TransferBody};
use quorate_client::ledgers::{
    Change, Limits, Moment, NewAccount, NewDescribedAccount, NewLedger, NewStep, NewTransfer,
    Order, StepKind, TransferFilter, path,
};
use quorate_client::request::new_key;
use quorate_client::{Answer, Ask, Level, Repeat};
use quorate_machine::{decimal, id};
use serde::Serialize;
use serde_json::value::RawValue;

use super::Global;
use super::arguments::{check_once, content};
use super::changes::{Pairs, pair};
use super::format::{
    Column, Csv, Format, WithJson, cells_of, decode, footer, print_body, print_record, tabulate,
};
use super::import::{CreateAll, Import};
use super::list::{Length, list, list_with};
use super::output::{Failure, Result, print};
use super::statement::Statement;
use super::unit::{UnitCache, account_unit, ledger_unit};
use create::create;
use layout::{Notation, ShownTransfer};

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
        /// Decimal places of the minor unit: with 2, an amount of 1250 is 12.50.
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
    #[command(after_help = "Example:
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
        /// Metadata. The option can be repeated.
        #[arg(long, value_name = "KEY=VALUE", value_parser = pair)]
        metadata: Vec<(String, String)>,
    },
    /// Set or remove metadata of an account.
    #[command(after_help = "Example:\n  quorate account set users:alice customer=9 phone=")]
    Set {
        /// Id of the account.
        #[arg(value_parser = checked_id)]
        id: String,
        #[command(flatten)]
        pairs: Pairs,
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
    /// List accounts and their balances by id.
    #[command(after_help = "Examples:
  quorate account list --ledger usd --prefix users: --limit 20
  quorate account list --all -o csv >accounts.csv")]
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
        #[command(flatten)]
        past: Past,
    },
    /// Print the statement of an account: its balance at first, each transfer, and its balance at last.
    #[command(after_help = "Examples:
  quorate account statement users:alice --from 2026-01-01 --to 2026-02-01 -o csv >january.csv
  quorate account statement users:alice --from 2026-01-01 --to 2026-02-01 --by date")]
    Statement {
        /// Id of the account.
        #[arg(value_parser = checked_id)]
        id: String,
        #[command(flatten)]
        statement: Statement,
    },
}

/// Selects past balances.
#[derive(Debug, Args)]
pub struct Past {
    /// Show the balances right before this time or date.
    #[arg(long, value_name = "TIME")]
    at: Option<Moment>,
}

impl Past {
    fn of(&self, ask: Ask) -> Ask {
        match &self.at {
            Some(moment) => moment.of(ask),
            None => ask,
        }
    }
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
                metadata,
            } => {
                check_once("metadata", metadata.iter().map(|(name, _)| name))?;
                let limits = Limits {
                    debits_must_not_exceed_credits,
                    credits_must_not_exceed_debits,
                };
                let fields = &NewDescribedAccount {
                    account: NewAccount {
                        id,
                        ledger,
                        code,
                        limits,
                    },
                    metadata: metadata.into_iter().collect(),
                };
                let id = &fields.account.id;
                let answer = create(global, ("account", id), fields, &fields.ask()).await?;
                print_record(global.output, &answer, layout::new_account);
                Ok(())
            }
            Account::Set { id, pairs } => change_account(global, &id, &pairs.into_change()?).await,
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
            Account::Show { id, past } => {
                let ask = global.read(&format!("/v1/accounts/{id}"));
                let answer = global.ask(&past.of(ask)).await?;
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
    change_account(global, id, &change).await
}

async fn change_account(global: &Global, id: &str, change: &Change) -> Result {
    let answer = global.ask(&change.ask("accounts", id)).await?;
    print_record(global.output, &answer, layout::account);
    Ok(())
}

pub fn accounts(global: &Global, ledger: Option<&str>, prefix: Option<&str>) -> Ask {
    global
        .read("/v1/accounts")
        .param("ledger", ledger)
        .param("prefix", prefix)
}

/// Returns `text` if it is a valid id.
pub fn checked_id(text: &str) -> Result<String, String> {
    match id::is_valid(text) {
        true => Ok(text.to_owned()),
        false => Err(
            "an id has 1 to 128 characters: letters, digits and :_.@- after a first letter or digit".to_owned(),
        ),
    }
}

/// Returns `text` if it is a valid id of a transfer, which can be a posting of a transaction.
fn checked_transfer(text: &str) -> Result<String, String> {
    match id::names_transfer(text) {
        true => Ok(text.to_owned()),
        false => checked_id(text),
    }
}

/// Returns the API path of a transfer.
fn transfer_path(id: &str) -> String {
    path("transfers", id, "")
}

/// Post and show transactions: several postings, all or none.
#[derive(Debug, Subcommand)]
pub enum Transaction {
    /// Post a transaction. Repeating the command is harmless.
    #[command(after_help = r#"Examples:
  quorate transaction post @order-77.json
  quorate transaction post - <order-77.json

The file contains the body of the request, with amounts in minor units:
  {"id": "order-77", "postings": [
    {"debit_account": "users:alice", "credit_account": "shop", "amount": "1250"},
    {"debit_account": "shop", "credit_account": "fees", "amount": "30"}]}"#)]
    Post {
        /// `@FILE` for a file with the transaction as JSON, or `-` for standard input.
        #[arg(value_name = "@FILE|-")]
        transaction: String,
    },
    /// Set or remove metadata of all postings of a transaction.
    #[command(after_help = "Example:\n  quorate transaction set order-77 invoice=A1 phone=")]
    Set {
        /// Id of the transaction.
        #[arg(value_parser = checked_id)]
        id: String,
        #[command(flatten)]
        pairs: Pairs,
    },
    /// Show a transaction with its postings.
    #[command(
        visible_alias = "get",
        after_help = "Example:\n  quorate transaction show order-77"
    )]
    Show {
        /// Id of the transaction.
        #[arg(value_parser = checked_id)]
        id: String,
    },
}

impl Transaction {
    /// Runs the command.
    pub async fn run(self, global: &Global) -> Result {
        match self {
            Transaction::Post { transaction } => {
                let bytes = content(&transaction)?;
                // The text is sent unchanged, so that the node sees fields that are misspelt or given twice.
                let body: &RawValue = serde_json::from_slice(&bytes)
                    .map_err(|why| Failure::usage(format!("{transaction} is not JSON: {why}")))?;
                let ask = Ask::post("/v1/transactions", &body, Repeat::ById);
                print_transaction(global, &global.ask(&ask).await?).await;
            }
            Transaction::Set { id, pairs } => {
                let ask = pairs.into_change()?.ask("transactions", &id);
                print_transaction(global, &global.ask(&ask).await?).await;
            }
            Transaction::Show { id } => {
                let answer = global
                    .ask(&global.read(&format!("/v1/transactions/{id}")))
                    .await?;
                print_transaction(global, &answer).await;
                footer(&answer);
            }
        }
        Ok(())
    }
}

/// Prints a transaction, with its postings as a table. As CSV, each posting is a row.
async fn print_transaction(global: &Global, answer: &Answer) {
    match (global.output, decode::<TransactionBody>(answer)) {
        (Format::Table, Ok(transaction)) => {
            let lines = layout::transaction(&transaction);
            let (mut units, mut postings) = (UnitCache::default(), Vec::new());
            for body in transaction.postings {
                let unit = units.of(global, &body).await;
                let notation = unit.map_or(Notation::MinorUnits, Notation::Number);
                postings.push(ShownTransfer { body, notation });
            }
            let table = tabulate(layout::POSTINGS, &postings);
            print(&format!("{lines}\n{table}"));
        }
        (Format::Csv, Ok(transaction)) => {
            let mut csv = Csv::default();
            let line = |posting| csv.row(&cells_of(layout::POSTINGS_CSV, posting));
            print(&transaction.postings.iter().map(line).collect::<String>());
        }
        (format, _) => print_body(format, answer),
    }
}

/// Post and show transfers.
#[derive(Debug, Subcommand)]
pub enum Transfer {
    /// Post a transfer.
    Send(Send),
    /// Reserve money, to capture or release it later.
    Hold(Hold),
    /// Take money that is held. The rest is released.
    #[command(after_help = "Examples:
  quorate transfer capture order-77 --amount 60.00 --keep
  quorate transfer capture order-77")]
    Capture {
        #[command(flatten)]
        of: Earlier,
        #[command(flatten)]
        part: Part,
        /// Keep holding the rest.
        #[arg(long)]
        keep: bool,
    },
    /// Release everything that is still held.
    #[command(after_help = "Example:\n  quorate transfer void order-77")]
    Void {
        #[command(flatten)]
        of: Earlier,
    },
    /// Give money back, at most as much as was paid.
    #[command(after_help = "Examples:
  quorate transfer refund order-77-paid --amount 15.00
  quorate transfer refund order-77-paid")]
    Refund {
        #[command(flatten)]
        of: Earlier,
        #[command(flatten)]
        part: Part,
    },
    /// Post the transfers of a file, many in one request.
    #[command(visible_alias = "import")]
    Batch(Import),
    /// Set or remove metadata of a transfer.
    #[command(after_help = "Example:\n  quorate transfer set order-77 invoice=A1 phone=")]
    Set {
        /// Id of the transfer, or of a transaction for all of its postings.
        #[arg(value_parser = checked_transfer)]
        id: String,
        #[command(flatten)]
        pairs: Pairs,
    },
    /// List posted transfers by account, ledger or metadata.
    #[command(after_help = "Examples:
  quorate transfer list --account users:alice --newest-first --limit 10
  quorate transfer list --metadata order=77
  quorate transfer list --ledger usd --from 2026-01-31 --to 2026-02-01 --all -o csv >january-31.csv")]
    List {
        /// Only transfers of this account.
        #[arg(long, value_parser = checked_id, required_unless_present_any = ["ledger", "metadata"])]
        account: Option<String>,
        /// Only transfers of this ledger.
        #[arg(long, value_parser = checked_id)]
        ledger: Option<String>,
        /// Only transfers with this metadata. The option can be repeated.
        #[arg(long, value_name = "NAME=VALUE", value_parser = pair)]
        metadata: Vec<(String, String)>,
        /// Only transfers from this time or date on.
        #[arg(long, value_name = "TIME")]
        from: Option<String>,
        /// Only transfers before this time or date.
        #[arg(long, value_name = "TIME")]
        to: Option<String>,
        /// List the newest transfers first.
        #[arg(long)]
        newest_first: bool,
        /// List the open holds instead.
        #[arg(long, conflicts_with = "newest_first", requires = "account")]
        held: bool,
        #[command(flatten)]
        length: Length,
    },
    /// Show a transfer, posted or refused.
    #[command(
        visible_alias = "get",
        after_help = "Example:\n  quorate transfer show order-77"
    )]
    Show {
        /// Id of the transfer.
        #[arg(value_parser = checked_transfer)]
        id: String,
    },
}

/// Post a transfer.
#[derive(Debug, Args)]
#[command(after_help = "Example:
  quorate transfer send --debit users:alice --credit shops:bob --amount 12.50 --metadata order=77

An amount without a point is in minor units: 1250 is 12.50 in a ledger with scale 2. With the same --id, a repetition
moves nothing twice. Without --id, the command generates one and prints it.")]
pub struct Send {
    /// Id of the transfer [default: a random id].
    #[arg(long, value_parser = checked_id)]
    id: Option<String>,
    /// Id of the account to debit.
    #[arg(long, value_parser = checked_id)]
    debit: String,
    /// Id of the account to credit.
    #[arg(long, value_parser = checked_id)]
    credit: String,
    /// The amount: 12.50, or 1250 in minor units at scale 2.
    #[arg(long, value_parser = amount, allow_negative_numbers = true)]
    amount: Amount,
    /// A number of your choice.
    #[arg(long, default_value_t = 0)]
    code: u32,
    /// Metadata. The option can be repeated.
    #[arg(long, value_name = "KEY=VALUE", value_parser = pair)]
    metadata: Vec<(String, String)>,
}

/// Reserve money, to capture or release it later.
#[derive(Debug, Args)]
#[command(after_help = "Example:
  quorate transfer hold --id order-77 --debit users:alice --credit shops:bob --amount 100.00 --expires-in 7d")]
pub struct Hold {
    #[command(flatten)]
    send: Send,
    /// Time after which the hold ends by itself, such as 30m, 12h or 7d [default: never].
    #[arg(long, value_name = "DURATION")]
    expires_in: Option<String>,
}

/// The earlier transfer, and the fields that all steps have.
#[derive(Debug, Args)]
pub struct Earlier {
    /// Id of the earlier transfer, or of a transaction for all of its postings.
    #[arg(value_parser = checked_transfer)]
    of: String,
    /// Id of this step [default: a random id].
    #[arg(long, value_parser = checked_id)]
    id: Option<String>,
    /// A number of your choice.
    #[arg(long, default_value_t = 0)]
    code: u32,
    /// Metadata. The option can be repeated.
    #[arg(long, value_name = "KEY=VALUE", value_parser = pair)]
    metadata: Vec<(String, String)>,
}

/// A part of the earlier amount.
#[derive(Debug, Args)]
pub struct Part {
    /// The amount: 12.50, or 1250 in minor units at scale 2 [default: all that is left].
    #[arg(long, value_parser = amount, allow_negative_numbers = true)]
    amount: Option<Amount>,
}

impl Part {
    /// Returns the amount in minor units. `of` is the earlier transfer.
    async fn minor(self, global: &Global, units: &mut UnitCache, of: &str) -> Result<Option<u128>> {
        Ok(match self.amount {
            None => None,
            Some(Amount::Minor(minor)) => Some(minor),
            Some(decimal) => {
                let earlier = Ask::read(transfer_path(of), Level::Leader);
                let earlier = global.ask(&earlier).await;
                let earlier = earlier.map_err(|why| why.within("nothing was posted"))?;
                let earlier: TransferBody = decode(&earlier)?;
                Some(decimal.minor(global, units, &earlier.debit_account).await?)
            }
        })
    }
}

impl Earlier {
    /// Executes a step that refers to this transfer.
    async fn run(
        self,
        global: &Global,
        units: &mut UnitCache,
        kind: impl FnOnce(String) -> StepKind,
    ) -> Result {
        check_once("metadata", self.metadata.iter().map(|(name, _)| name))?;
        let step = NewStep {
            id: self.id.unwrap_or_else(new_key),
            kind: kind(self.of),
            code: self.code,
            metadata: self.metadata.into_iter().collect(),
        };
        post(global, units, &step.id, &step, &step.ask()).await
    }
}

/// Sends `ask`, which posts the transfer `id` with these `fields`, and prints the response.
async fn post(
    global: &Global,
    units: &mut UnitCache,
    id: &str,
    fields: &impl Serialize,
    ask: &Ask,
) -> Result {
    let answer = create(global, ("transfer", id), fields, ask).await?;
    if let Ok(PostedBody::Transaction(_)) = decode(&answer) {
        print_transaction(global, &answer).await;
    } else {
        print_transfer(global, units, &answer, layout::new_transfer).await;
    }
    Ok(())
}

/// Prints a transfer as [`print_record`] does. Only a table needs the request for the unit.
async fn print_transfer(
    global: &Global,
    units: &mut UnitCache,
    answer: &Answer,
    text: fn(&ShownTransfer) -> String,
) {
    if global.output == Format::Table
        && let Ok(body) = decode(answer)
    {
        let unit = units.of(global, &body).await;
        let notation = unit.map_or(Notation::MinorUnits, Notation::WithAsset);
        print(&text(&ShownTransfer { body, notation }));
    } else {
        print_body(global.output, answer);
    }
}

/// Prints the transfers that `ask` requests with `filter`.
async fn list_transfers(
    global: &Global,
    ask: &Ask,
    filter: &TransferFilter,
    columns: &[Column<ShownTransfer>],
    length: Length,
) -> Result {
    let is_table = global.output == Format::Table;
    let common = match (&filter.account, &filter.ledger) {
        (Some(id), _) if is_table => account_unit(global, id).await?,
        (_, Some(id)) if is_table => ledger_unit(global, id).await?,
        _ => None,
    };
    let mut units = UnitCache::default();
    let with_unit = async |WithJson { value: body, json }| {
        let notation = if let Some(unit) = &common {
            Notation::Number(unit.clone())
        } else if is_table && let Some(unit) = units.of(global, &body).await {
            // The transfers can belong to several ledgers.
            Notation::WithAsset(unit)
        } else {
            Notation::MinorUnits
        };
        let value = ShownTransfer { body, notation };
        Some(WithJson { value, json })
    };
    list_with(global, ask, columns, WithJson::cells, length, with_unit).await?;
    Ok(())
}

/// The amount of a transfer, as the user wrote it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Amount {
    /// In minor units.
    Minor(u128),
    /// A decimal number, such as `12.50`. Its conversion needs the scale of the ledger.
    Decimal(String),
}

impl Amount {
    /// Returns the amount in minor units of the ledger of `account`.
    async fn minor(self, global: &Global, units: &mut UnitCache, account: &str) -> Result<u128> {
        let text = match self {
            Amount::Minor(minor) => return Ok(minor),
            Amount::Decimal(text) => text,
        };
        let account = Ask::read(format!("/v1/accounts/{account}"), Level::Leader);
        let account = global.ask(&account).await;
        let account = account.map_err(|why| why.within("nothing was posted"))?;
        let account =
            decode(&account).map_err(|_| Failure::refused("the answer is not an account"))?;
        units.learn(&account).minor(&text).map_err(Failure::usage)
    }
}

fn amount(text: &str) -> Result<Amount, String> {
    let parsed = if text.contains('.') {
        let is_valid = decimal::split(text).is_ok();
        is_valid.then(|| Amount::Decimal(text.to_owned()))
    } else {
        text.parse().ok().map(Amount::Minor)
    };
    parsed.ok_or_else(|| {
        "the amount must be a number such as 12.50, or a whole number of minor units, such as 1250 for 12.50 at scale 2"
            .to_owned()
    })
}

impl Transfer {
    /// Runs the command.
    pub async fn run(self, global: &Global) -> Result {
        let units = &mut UnitCache::default();
        match self {
            Transfer::Send(send) => {
                let fields = &send.into_transfer(global, units).await?;
                post(global, units, &fields.id, fields, &fields.ask()).await
            }
            Transfer::Hold(Hold { send, expires_in }) => {
                let transfer = send.into_transfer(global, units).await?;
                let step = NewStep {
                    id: transfer.id,
                    kind: StepKind::Hold {
                        debit_account: transfer.debit_account,
                        credit_account: transfer.credit_account,
                        amount: transfer.amount,
                        expires_in,
                    },
                    code: transfer.code,
                    metadata: transfer.metadata,
                };
                post(global, units, &step.id, &step, &step.ask()).await
            }
            Transfer::Capture { of, part, keep } => {
                let amount = part.minor(global, units, &of.of).await?;
                of.run(global, units, |of| StepKind::Capture { of, amount, keep })
                    .await
            }
            Transfer::Void { of } => of.run(global, units, |of| StepKind::Void { of }).await,
            Transfer::Refund { of, part } => {
                let amount = part.minor(global, units, &of.of).await?;
                of.run(global, units, |of| StepKind::Refund { of, amount })
                    .await
            }
            Transfer::Batch(import) => import.run(global).await,
            Transfer::Set { id, pairs } => {
                let ask = pairs.into_change()?.ask("transfers", &id);
                print_transfer(global, units, &global.ask(&ask).await?, layout::transfer).await;
                Ok(())
            }
            Transfer::List {
                account,
                ledger,
                metadata,
                from,
                to,
                newest_first,
                held,
                length,
            } => {
                let order = if newest_first {
                    Order::Descending
                } else {
                    Order::Ascending
                };
                check_once("metadata", metadata.iter().map(|(name, _)| name))?;
                let filter = TransferFilter {
                    account,
                    ledger,
                    metadata: metadata.into_iter().collect(),
                    from,
                    to,
                };
                let ask = filter
                    .of(global.read("/v1/transfers"))
                    .param("sort", Some(order.name()))
                    .param("status", held.then_some("held"));
                let columns = if held {
                    layout::HOLDS
                } else {
                    layout::TRANSFERS
                };
                list_transfers(global, &ask, &filter, columns, length).await
            }
            Transfer::Show { id } => {
                let ask = global.read(&transfer_path(&id));
                let answer = global.ask(&ask).await?;
                print_transfer(global, units, &answer, layout::transfer).await;
                footer(&answer);
                Ok(())
            }
        }
    }
}

impl Send {
    async fn into_transfer(self, global: &Global, units: &mut UnitCache) -> Result<NewTransfer> {
        check_once("metadata", self.metadata.iter().map(|(name, _)| name))?;
        let amount = self.amount.minor(global, units, &self.debit).await?;
        Ok(NewTransfer {
            id: self.id.unwrap_or_else(new_key),
            debit_account: self.debit,
            credit_account: self.credit,
            amount,
            code: self.code,
            linked: false,
            metadata: self.metadata.into_iter().collect(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_amount_is_a_decimal_number_or_a_whole_number_of_minor_units() {
        assert_eq!(amount("1250"), Ok(Amount::Minor(1250)));
        assert_eq!(amount("12.50"), Ok(Amount::Decimal("12.50".to_owned())));
        for bad in [
            "-5",
            "",
            "1e3",
            ".5",
            "5.",
            "1.000.000",
            "12,50",
            "340282366920938463463374607431768211456",
        ] {
            assert!(amount(bad).unwrap_err().contains("1250 for 12.50"), "{bad}");
        }
    }
}
