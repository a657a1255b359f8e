//! The command `quorate transaction`.

use clap::Subcommand;
use quorate_client::{Ask, Repeat};
use serde_json::value::RawValue;

use super::filters::Filters;
use super::payments::list_payments;
use super::show::print_transaction;
use crate::cli::Global;
use crate::cli::arguments::{checked_id, content};
use crate::cli::changes::Pairs;
use crate::cli::format::footer;
use crate::cli::list::Length;
use crate::cli::output::{Failure, Result};
use crate::cli::unit::UnitCache;

/// Post and show transactions: several postings, all or none.
#[derive(Debug, Subcommand)]
pub enum Transaction {
    /// Post a transaction. Repeating the command is harmless.
    #[command(after_help = r#"Examples:
  quorate transaction post @order-77.json
  quorate transaction post - <order-77.json

The file contains the body of the request:
  {"id": "order-77", "postings": [
    {"name": "books", "debit_account": "users:alice", "credit_account": "shop", "amount": "12.50",
     "fee": {"account": "fees", "amount": "0.30"}, "splits": [{"account": "author", "share": "50%"}]},
    {"name": "delivery", "debit_account": "users:alice", "credit_account": "courier", "amount": "3.00"}]}"#)]
    Post {
        /// `@FILE` for a file with the transaction as JSON, or `-` for standard input.
        #[arg(value_name = "@FILE|-")]
        transaction: String,
    },
    /// Set or remove metadata of all postings of a transaction.
    #[command(after_help = "Example:\n  quorate transaction set order-77 invoice=A1 coupon=")]
    Set {
        /// Id of the transaction.
        #[arg(value_parser = checked_id)]
        id: String,
        #[command(flatten)]
        pairs: Pairs,
    },
    /// List payments with their fees and splits, also holds, adjustments, voids and refusals.
    #[command(after_help = "Examples:
  quorate transaction list --status held
  quorate transaction list --dispute open --newest-first

A transaction is listed if one of its postings matches. CSV has a row for each posting.")]
    List {
        #[command(flatten)]
        filters: Box<Filters>,
        #[command(flatten)]
        length: Length,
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
        let units = &mut UnitCache::default();
        match self {
            Transaction::Post { transaction } => {
                let bytes = content(&transaction)?;
                // The text is sent unchanged, so that the node sees fields that are misspelt or given twice.
                let body: &RawValue = serde_json::from_slice(&bytes)
                    .map_err(|why| Failure::usage(format!("{transaction} is not JSON: {why}")))?;
                let ask = Ask::post("/v1/transactions", &body, Repeat::ById);
                let answer = global.ask(&ask).await?;
                print_transaction(global, units, &answer).await;
            }
            Transaction::Set { id, pairs } => {
                let ask = pairs.into_change()?.ask("transactions", &id);
                print_transaction(global, units, &global.ask(&ask).await?).await;
            }
            Transaction::List { filters, length } => {
                let ask = filters.query()?.ask_transactions(global.level());
                list_payments(global, &ask, filters.by, length).await?;
            }
            Transaction::Show { id } => {
                let answer = global
                    .ask(
                        &global
                            .read(&format!("/v1/transactions/{id}"))
                            .with_details(),
                    )
                    .await?;
                print_transaction(global, units, &answer).await;
                footer(&answer);
            }
        }
        Ok(())
    }
}
