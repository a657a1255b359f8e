//! The commands that post one payment: `quorate transfer send`, `hold`, `adjust`, `capture`, `void`,
//! `refund`, `chargeback` and `win-dispute`. `lose-dispute` is here too, although it moves no money.

use std::time::Duration;

use clap::{ArgGroup, Args, Subcommand, ValueEnum};
use quorate_client::api::transfers::{PostedBody, TransactionBody, TransferBody};
use quorate_client::ledgers::path;
use quorate_client::request::new_key;
use quorate_client::transactions::{
    BankFee, Fee, NewPosting, Remainder, Split, TransactionTerms, lose_ask,
};
use quorate_client::{Amount, Ask, Level, Quantity};
use quorate_machine::id::transaction_of;
use quorate_machine::{decimal, id};
use serde::de::DeserializeOwned;

use super::create::explained;
use super::layout;
use super::show::{print_transaction, print_transfer};
use crate::cli::Global;
use crate::cli::amount::{Number, SignedNumber};
use crate::cli::arguments::{check_once, checked_id, checked_reference, duration};
use crate::cli::changes::pair;
use crate::cli::format::decode;
use crate::cli::output::{Failure, Result};
use crate::cli::unit::{Unit, UnitCache, account_unit};

/// The commands that post one payment.
#[derive(Debug, Subcommand)]
pub enum Pay {
    /// Post a transfer.
    #[command(after_help = "Examples:
  quorate transfer send --debit users:alice --credit shops:bob --amount 12.50 --metadata order=77
  quorate transfer send --debit users:alice --credit shops:bob --amount 12.50 --fee 2.9%+0.30 --fee-account fees
  quorate transfer send --debit users:alice --credit shops:bob --amount 19.99 --split author=50% --split courier=3.00
  quorate transfer send --debit shops:bob --credit bank --amount available --max-amount 500.00
  quorate transfer send --debit users:alice --credit loans:alice --amount owed

An amount needs its decimal point, unless the scale is 0. With the same --id, a repetition moves nothing twice.
Without --id, the command generates one and prints it.")]
    Send {
        #[command(flatten)]
        between: Between,
        #[command(flatten)]
        parts: PartOptions,
        #[command(flatten)]
        force: Force,
        #[command(flatten)]
        labels: Labels,
    },
    /// Reserve money, to capture or release it later.
    #[command(after_help = "Examples:
  quorate transfer hold --id order-77 --debit users:alice --credit shops:bob --amount 100.00 --expires-in 7d
  quorate transfer hold --debit users:alice --credit shops:bob --amount spendable --max-amount 600.00")]
    Hold {
        #[command(flatten)]
        between: Between,
        /// Time after which the hold ends by itself, such as 30m, 12h or 7d [default: never].
        #[arg(long, value_name = "DURATION", value_parser = duration)]
        expires_in: Option<Duration>,
        #[command(flatten)]
        force: Force,
        #[command(flatten)]
        labels: Labels,
    },
    /// Raise or lower a hold, or move its end. No money moves.
    #[command(after_help = "Examples:
  quorate transfer adjust order-77 --id order-77-more --change 50.00 --expires-in 7d
  quorate transfer adjust order-77 --id order-77-less --change -30.00
  quorate transfer adjust order-77 --id order-77-total --amount 42.10

A raise is refused as a new hold would be. A hold that reaches zero ends, and no hold opens again.")]
    Adjust {
        #[command(flatten)]
        adjustment: AdjustOptions,
        #[command(flatten)]
        force: Force,
        #[command(flatten)]
        labels: Labels,
    },
    /// Take money that is held. The rest is released.
    #[command(after_help = "Examples:
  quorate transfer capture order-77 --amount 60.00 --keep
  quorate transfer capture order-77 --amount 120.00 --excess
  quorate transfer capture order-77 --fee 2.9% --fee-account fees")]
    Capture {
        #[command(flatten)]
        part: Part,
        /// Keep holding the rest.
        #[arg(long)]
        keep: bool,
        /// Let the amount exceed the hold, also after its end. The rest moves by the rules of an ordinary transfer.
        #[arg(long)]
        excess: bool,
        #[command(flatten)]
        parts: PartOptions,
        #[command(flatten)]
        force: Force,
        #[command(flatten)]
        labels: Labels,
    },
    /// Release everything that is still held.
    #[command(after_help = "Example:\n  quorate transfer void order-77")]
    Void {
        /// Id of the hold, of a transaction for all of its postings, or of a posting such as cart/books.
        #[arg(value_parser = checked_reference)]
        of: String,
        #[command(flatten)]
        labels: Labels,
    },
    /// Give money back, at most as much as was paid.
    #[command(after_help = "Examples:
  quorate transfer refund order-77-paid --amount 15.00
  quorate transfer refund cart-paid/books
  quorate transfer refund order-77-paid --force --no-chargeback
  quorate transfer refund wrong-refund --reversal

A refund returns the same fraction of the fee and of each split. order-77-paid/fee and cart-paid/books.fee return only a fee.")]
    Refund {
        #[command(flatten)]
        part: Part,
        /// Leave the fee where it is.
        #[arg(long)]
        keep_fee: bool,
        /// Take back a wrong refund, so that its payment can be refunded again.
        #[arg(long)]
        reversal: bool,
        /// Let the payer of a refunded payment pay again. That payment stays refunded.
        #[arg(long, conflicts_with = "reversal")]
        no_reversal: bool,
        /// Say that a forced refund is no chargeback, or that a reversal withdraws a wrong one.
        #[arg(long)]
        no_chargeback: bool,
        #[command(flatten)]
        force: Force,
        #[command(flatten)]
        labels: Labels,
    },
    /// Let a bank take a payment back, whatever the payee has. This opens a dispute.
    #[command(mut_arg("of", |of| of.help("Id of the payment")), after_help = "Example:
  quorate transfer chargeback order-77-paid --id chargeback-77 --keep-fee --bank-fee 15.00 --bank-fee-account bank

The token needs the scope ledger:force. The dispute ends with `quorate transfer win-dispute` or `lose-dispute`.")]
    Chargeback {
        #[command(flatten)]
        part: Part,
        /// Leave the fee of the payment where it is.
        #[arg(long)]
        keep_fee: bool,
        #[command(flatten)]
        bank_fee: BankFeeOptions,
        #[command(flatten)]
        labels: Labels,
    },
    /// Take back a chargeback, so that its payment can be refunded again.
    #[command(mut_arg("of", |of| of.help("Id of the chargeback")), after_help = "Example:
  quorate transfer win-dispute chargeback-77 --id won-77

The fee of the bank stays paid. The token needs the scope ledger:force.
`quorate transaction list --dispute open` lists the chargebacks.")]
    WinDispute {
        #[command(flatten)]
        part: Part,
        #[command(flatten)]
        labels: Labels,
    },
    /// End the dispute about a chargeback as lost. No money moves.
    #[command(after_help = "Example:
  quorate transfer lose-dispute chargeback-77

The token needs the scope ledger:force. Repeating the command is harmless.")]
    LoseDispute {
        /// Id of the chargeback.
        #[arg(value_parser = checked_reference)]
        of: String,
    },
}

/// The arguments of `quorate transfer adjust`: the hold, and its new amount or end.
#[derive(Debug, Args)]
#[command(group(ArgGroup::new("changes").args(["change", "amount", "minor_units", "expires_in"]).required(true).multiple(true)))]
pub struct AdjustOptions {
    /// Id of the hold, or of a posting such as cart/books.
    #[arg(value_name = "HOLD", value_parser = checked_reference)]
    of: String,
    /// The difference, such as 50.00 or -30.00.
    #[arg(long, value_name = "AMOUNT", allow_negative_numbers = true, conflicts_with_all = ["amount", "minor_units"])]
    change: Option<SignedNumber>,
    /// The amount that is held from now on, such as 42.10.
    #[arg(long, allow_negative_numbers = true)]
    amount: Option<Number>,
    /// The amount that is held from now on in minor units, such as cents.
    #[arg(long, value_name = "N", conflicts_with = "amount")]
    minor_units: Option<u128>,
    /// Time from now after which the hold ends by itself, such as 30m, 12h or 7d [default: the end stays].
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    expires_in: Option<Duration>,
}

/// The fee of the bank for a chargeback.
#[derive(Debug, Args)]
pub struct BankFeeOptions {
    /// What the bank charges the payee for the chargeback.
    #[arg(long, value_name = "AMOUNT", requires = "bank_fee_account")]
    bank_fee: Option<Number>,
    /// Id of the account that gets the fee of the bank.
    #[arg(long, value_name = "ACCOUNT", value_parser = checked_id, requires = "bank_fee")]
    bank_fee_account: Option<String>,
    /// The code of its posting.
    #[arg(long, value_name = "CODE", requires = "bank_fee")]
    bank_fee_code: Option<u32>,
}

/// The fields that every payment has.
#[derive(Debug, Args)]
pub struct Labels {
    /// Id of the new transfer [default: a random id].
    #[arg(long, value_parser = checked_id)]
    id: Option<String>,
    /// A number of your choice [default: that of the earlier transfer, or 0].
    #[arg(long)]
    code: Option<u32>,
    /// Metadata. The option can be repeated.
    #[arg(long, value_name = "KEY=VALUE", value_parser = pair)]
    metadata: Vec<(String, String)>,
}

/// The accounts and the amount of a transfer or a hold.
#[derive(Debug, Args)]
pub struct Between {
    /// Id of the account to debit.
    #[arg(long, value_parser = checked_id)]
    debit: String,
    /// Id of the account to credit.
    #[arg(long, value_parser = checked_id)]
    credit: String,
    /// The amount, such as 12.50, `available` for all money of the debit account that is not held, `spendable` for that plus its credit limit,
    /// or `owed` for all that the credit account owes.
    #[arg(long, value_parser = wanted, allow_negative_numbers = true, required_unless_present = "minor_units")]
    amount: Option<Wanted>,
    /// The amount in minor units, such as cents.
    #[arg(long, value_name = "N", conflicts_with = "amount")]
    minor_units: Option<u128>,
    /// The most that `--amount available`, `spendable` or `owed` takes: a number, or a word for the other account.
    #[arg(long, value_name = "AMOUNT", value_parser = wanted, allow_negative_numbers = true)]
    max_amount: Option<Wanted>,
}

#[derive(Clone, Debug)]
enum Wanted {
    Exact(Number),
    Available,
    Spendable,
    Owed,
}

fn wanted(text: &str) -> Result<Wanted, &'static str> {
    match text {
        "available" => Ok(Wanted::Available),
        "spendable" => Ok(Wanted::Spendable),
        "owed" => Ok(Wanted::Owed),
        number => number.parse().map(Wanted::Exact),
    }
}

/// An earlier transfer, or a part of it.
#[derive(Debug, Args)]
pub struct Part {
    /// Id of the earlier transfer, of a transaction for all of its postings, or of a posting such as paid/books.
    #[arg(value_parser = checked_reference)]
    of: String,
    /// The amount, such as 12.50 [default: all that is left].
    #[arg(long, allow_negative_numbers = true)]
    amount: Option<Number>,
    /// The amount in minor units, such as cents.
    #[arg(long, value_name = "N", conflicts_with = "amount")]
    minor_units: Option<u128>,
}

/// The option that forces a payment.
#[derive(Debug, Args)]
pub struct Force {
    /// Ignore limits, freezes and closed accounts. It needs the scope ledger:force.
    #[arg(long)]
    force: bool,
}

impl Force {
    fn of(&self, posting: NewPosting) -> NewPosting {
        if self.force { posting.force() } else { posting }
    }
}

/// The fee and the splits of a payment.
#[derive(Debug, Args)]
pub struct PartOptions {
    /// A fee that the payee pays in the same transaction: 0.30, 2.9% or 2.9%+0.30.
    #[arg(long, value_parser = price, requires = "fee_account")]
    fee: Option<Price>,
    /// Id of the account that gets the fee.
    #[arg(long, value_name = "ACCOUNT", value_parser = checked_id, requires = "fee")]
    fee_account: Option<String>,
    /// The side that gets the minor unit which a share cannot divide [default: payee].
    #[arg(long, value_enum, value_name = "SIDE", requires = "fee")]
    remainder: Option<Side>,
    /// The code of the fee's posting.
    #[arg(long, value_name = "CODE", requires = "fee")]
    fee_code: Option<u32>,
    /// A part that the payee passes on, such as author=50% or courier=3.00. The option can be repeated.
    #[arg(long = "split", value_name = "ACCOUNT=PART", value_parser = split)]
    splits: Vec<(String, Price)>,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Side {
    Payee,
    Fee,
}

#[derive(Clone, Debug, Default)]
struct Price {
    share: Option<String>,
    fixed: Option<Number>,
}

fn price(text: &str) -> Result<Price, &'static str> {
    let mut price = Price::default();
    for term in text.split('+').map(str::trim) {
        let percent = term.strip_suffix('%');
        if price.share.is_none() && percent.is_some_and(|number| decimal::split(number).is_ok()) {
            price.share = Some(term.to_owned());
        } else if let (None, Ok(number)) = (&price.fixed, term.parse()) {
            price.fixed = Some(number);
        } else {
            return Err("write an amount, a share or their sum: 0.30, 2.9% or 2.9%+0.30");
        }
    }
    Ok(price)
}

fn split(text: &str) -> Result<(String, Price), String> {
    let (account, part) = text
        .split_once('=')
        .ok_or("write an account and its part, such as author=50% or courier=3.00")?;
    Ok((checked_id(account)?, price(part)?))
}

impl Pay {
    /// Posts the payment, and prints it.
    pub async fn run(self, global: &Global) -> Result {
        let mut cashier = Cashier {
            global,
            units: UnitCache::default(),
        };
        let (posting, labels) = match self {
            Pay::Send {
                between,
                parts,
                force,
                labels,
            } => {
                let quantity = cashier.quantity(&between).await?;
                let transfer = NewPosting::transfer(&between.debit, &between.credit, quantity);
                (cashier.with_parts(force.of(transfer), parts).await?, labels)
            }
            Pay::Hold {
                between,
                expires_in,
                force,
                labels,
            } => {
                let quantity = cashier.quantity(&between).await?;
                let mut hold = NewPosting::hold(&between.debit, &between.credit, quantity);
                if let Some(time) = expires_in {
                    hold = hold.expires_in(time);
                }
                (force.of(hold), labels)
            }
            Pay::Adjust {
                adjustment,
                force,
                labels,
            } => (force.of(cashier.adjustment(adjustment).await?), labels),
            Pay::Capture {
                part,
                keep,
                excess,
                parts,
                force,
                labels,
            } => {
                if excess && part.amount.is_none() && part.minor_units.is_none() {
                    return Err(Failure::usage("--excess needs --amount or --minor-units"));
                }
                let mut capture = cashier.part(NewPosting::capture(&part.of), part).await?;
                if keep {
                    capture = capture.keep();
                }
                if excess {
                    capture = capture.excess();
                }
                (cashier.with_parts(force.of(capture), parts).await?, labels)
            }
            Pay::Void { of, labels } => (NewPosting::void(&of), labels),
            Pay::Refund {
                part,
                keep_fee,
                reversal,
                no_reversal,
                no_chargeback,
                force,
                labels,
            } => {
                if force.force && !reversal && !no_chargeback {
                    return Err(Failure::usage(
                        "a forced refund needs --no-chargeback. If a bank has taken the payment back, use `quorate transfer chargeback`",
                    ));
                }
                let mut refund = cashier.part(NewPosting::refund(&part.of), part).await?;
                if keep_fee {
                    refund = refund.keep_fee();
                }
                if reversal {
                    refund = refund.reversal();
                }
                if no_reversal {
                    refund = refund.no_reversal();
                }
                if no_chargeback {
                    refund = refund.no_chargeback();
                }
                (force.of(refund), labels)
            }
            Pay::Chargeback {
                part,
                keep_fee,
                bank_fee,
                labels,
            } => {
                let mut chargeback = cashier.part(NewPosting::chargeback(&part.of), part).await?;
                if keep_fee {
                    chargeback = chargeback.keep_fee();
                }
                (cashier.with_bank_fee(chargeback, bank_fee).await?, labels)
            }
            Pay::LoseDispute { of } => {
                let answer = global.ask(&lose_ask(&of)).await?;
                print_transaction(global, &mut cashier.units, &answer).await;
                return Ok(());
            }
            Pay::WinDispute { part, labels } => (
                cashier
                    .part(NewPosting::win_dispute(&part.of), part)
                    .await?,
                labels,
            ),
        };
        cashier.post(posting, labels).await
    }
}

/// Posts one payment. The node converts its amounts.
struct Cashier<'a> {
    global: &'a Global,
    units: UnitCache,
}

impl Cashier<'_> {
    /// Converts a `number` that is in the ledger of `account`.
    async fn amount(&self, number: &Number, account: &str) -> Result<Amount> {
        number.to_amount(account_unit(self.global, account)).await
    }

    async fn quantity(&mut self, between: &Between) -> Result<Quantity> {
        let amount = match (&between.amount, &between.max_amount) {
            (Some(Wanted::Available), None) => return Ok(Quantity::Available),
            (Some(Wanted::Spendable), None) => return Ok(Quantity::Spendable),
            (Some(Wanted::Owed), None) => return Ok(Quantity::Owed),
            (Some(Wanted::Available), Some(Wanted::Owed))
            | (Some(Wanted::Owed), Some(Wanted::Available)) => {
                return Ok(Quantity::AvailableUpToOwed);
            }
            (Some(Wanted::Spendable), Some(Wanted::Owed))
            | (Some(Wanted::Owed), Some(Wanted::Spendable)) => {
                return Ok(Quantity::SpendableUpToOwed);
            }
            (
                Some(source @ (Wanted::Available | Wanted::Spendable | Wanted::Owed)),
                Some(Wanted::Exact(max)),
            ) => {
                let max = self.amount(max, &between.debit).await?;
                return Ok(match source {
                    Wanted::Owed => Quantity::OwedUpTo(max),
                    Wanted::Spendable => Quantity::SpendableUpTo(max),
                    _ => Quantity::AvailableUpTo(max),
                });
            }
            (Some(Wanted::Available | Wanted::Spendable | Wanted::Owed), Some(_)) => {
                return Err(Failure::usage(
                    "--max-amount must differ from --amount: write a number, or a word for the other account",
                ));
            }
            (_, Some(_)) => {
                return Err(Failure::usage(
                    "--max-amount needs --amount available, spendable or owed",
                ));
            }
            (Some(Wanted::Exact(number)), None) => {
                // After this read, a mistyped account ends the command before it uses up the id.
                let account = self.read("accounts", &between.debit).await?;
                let unit = account.map(|account| self.units.learn(&account));
                number.to_amount_in(unit.as_ref())?
            }
            (None, None) => {
                Amount::minor_units(between.minor_units.expect("clap requires one of the two"))
            }
        };
        Ok(amount.into())
    }

    async fn part(&mut self, whole: NewPosting, part: Part) -> Result<NewPosting> {
        let number = match (part.amount, part.minor_units) {
            (Some(number), _) => number,
            (None, Some(minor)) => return Ok(whole.amount(Amount::minor_units(minor))),
            (None, None) => return Ok(whole),
        };
        let amount = number.to_amount(self.certain_unit(&part.of)).await?;
        Ok(whole.amount(amount))
    }

    async fn adjustment(&mut self, options: AdjustOptions) -> Result<NewPosting> {
        let mut adjustment = NewPosting::adjust(&options.of);
        if let Some(time) = options.expires_in {
            adjustment = adjustment.expires_in(time);
        }
        let Some(SignedNumber { is_negative, size }) = options.change else {
            let remainder = Part {
                of: options.of,
                amount: options.amount,
                minor_units: options.minor_units,
            };
            return self.part(adjustment, remainder).await;
        };
        let size = size.to_amount(self.certain_unit(&options.of)).await;
        Ok(if is_negative {
            // The advice in the error has no sign, and would turn the lowering into a raise.
            adjustment
                .lower_by(size.map_err(|why| why.within("the number after the minus of --change"))?)
        } else {
            adjustment.raise_by(size?)
        })
    }

    async fn with_bank_fee(
        &mut self,
        chargeback: NewPosting,
        options: BankFeeOptions,
    ) -> Result<NewPosting> {
        let (Some(number), Some(account)) = (options.bank_fee, options.bank_fee_account) else {
            return Ok(chargeback);
        };
        let mut fee = BankFee::new(&account, self.amount(&number, &account).await?);
        if let Some(code) = options.bank_fee_code {
            fee = fee.code(code);
        }
        Ok(chargeback.bank_fee(fee))
    }

    async fn with_parts(
        &mut self,
        mut posting: NewPosting,
        options: PartOptions,
    ) -> Result<NewPosting> {
        for (account, price) in options.splits {
            let mut split = Split::to(&account);
            if let Some(share) = price.share {
                split = split.share(&share);
            }
            if let Some(number) = price.fixed {
                split = split.amount(self.amount(&number, &account).await?);
            }
            posting = posting.split(split);
        }
        let (Some(price), Some(account)) = (options.fee, options.fee_account) else {
            return Ok(posting);
        };
        let mut fee = Fee::to(&account);
        if let Some(share) = price.share {
            fee = fee.share(&share).remainder(match options.remainder {
                Some(Side::Fee) => Remainder::Fee,
                Some(Side::Payee) | None => Remainder::Payee,
            });
        }
        if let Some(number) = price.fixed {
            fee = fee.amount(self.amount(&number, &account).await?);
        }
        if let Some(code) = options.fee_code {
            fee = fee.code(code);
        }
        Ok(posting.fee(fee))
    }

    /// Returns the unit of `of`, unless it depends on which posting the node selects.
    async fn certain_unit(&mut self, of: &str) -> Result<Option<Unit>> {
        let is_numbered = of.contains('/') && id::names_transfer(of);
        let id = if is_numbered { of } else { transaction_of(of) };
        let Some(first) = self.read::<TransferBody>("transfers", id).await? else {
            return Ok(None);
        };
        let mut candidates = vec![first];
        if !is_numbered && candidates[0].linked {
            let client = self.global.client()?;
            let ask = Ask::read(path("transactions", id, ""), Level::Leader);
            match self.global.try_ask(&client, &ask).await {
                Ok(answer) => candidates = decode::<TransactionBody>(&answer)?.postings,
                // The link leads to another transfer of a batch.
                Err(error) if error.code() == Some("transfer_not_found") => {}
                Err(error) => return Err(Failure::of(error, &client)),
            }
        }
        Ok(self.units.common(self.global, &candidates).await)
    }

    /// Returns `None` if the token may not read the object. The node then refuses the payment too, and names the scope that it needs.
    async fn read<T: DeserializeOwned>(&self, resource: &str, id: &str) -> Result<Option<T>> {
        let client = self.global.client()?;
        let ask = Ask::read(path(resource, id, ""), Level::Leader);
        match self.global.try_ask(&client, &ask).await {
            Ok(answer) => decode(&answer).map(Some),
            Err(error) if error.code() == Some("forbidden") => Ok(None),
            Err(error) => Err(Failure::of(error, &client).within("nothing was posted")),
        }
    }

    async fn post(mut self, mut posting: NewPosting, labels: Labels) -> Result {
        check_once("metadata", labels.metadata.iter().map(|(name, _)| name))?;
        let id = labels.id.unwrap_or_else(new_key);
        if let Some(code) = labels.code {
            posting = posting.code(code);
        }
        let mut terms = TransactionTerms::new(&id, posting);
        for (name, value) in &labels.metadata {
            terms = terms.metadata(name, value);
        }
        let (global, fields) = (self.global, terms.transfer_fields());
        let sent = global.try_ask(&global.client()?, &terms.ask()).await;
        let answer = explained(global, ("transfer", &id), &fields, sent).await?;
        if let Ok(PostedBody::Transaction(_)) = decode(&answer) {
            print_transaction(self.global, &mut self.units, &answer).await;
        } else {
            print_transfer(self.global, &mut self.units, &answer, layout::new_transfer).await;
        }
        Ok(())
    }
}
