//! The command `quorate account batch`.

use std::collections::BTreeMap;
use std::slice;

use clap::Args;
use quorate_client::accounts::AccountTerms;
use quorate_client::ledgers::Limits;
use quorate_interchange::{Account, Amount, WholeNumbers, read_accounts};

use super::file::SourceFile;
use super::post::{AT_ONCE, Results, create_account, lines};
use crate::cli::Global;
use crate::cli::amount::Number;
use crate::cli::output::{Failure, Result, print};
use crate::cli::unit::{Unit, ledger_unit};

/// Create the accounts in a file.
#[derive(Debug, Args)]
#[command(after_help = "Examples:
  quorate account batch accounts.csv
  quorate account list -o jsonl >accounts.jsonl

A CSV file has a heading with the columns id and ledger, and optionally code, normal_side, credit_limit or credit_limit_minor,
debits_must_not_exceed_credits and credits_must_not_exceed_debits. Each line of a JSONL file is an account as the API takes it. Files
from `account list -o csv` and `-o jsonl` give the same accounts without their balances, unless one is frozen or closed.

Nothing is sent if a row cannot be read. It is safe to run the command again: accounts that exist with the same fields stay as they
are. The exit code is 5 if any account was refused, and 10 if the command stopped after some accounts.")]
pub struct CreateAll {
    #[command(flatten)]
    source: SourceFile,
    /// Credit limits are in the unit of the asset, also whole numbers. Printed rows keep their unit.
    #[arg(long)]
    decimal: bool,
    /// All credit limits are in minor units, such as cents.
    #[arg(long, conflicts_with = "decimal")]
    minor_units: bool,
}

impl CreateAll {
    /// Reads the file, creates its accounts, and prints the results.
    pub async fn run(self, global: &Global) -> Result {
        let unit = match (self.decimal, self.minor_units) {
            (true, _) => WholeNumbers::Major,
            (_, true) => WholeNumbers::Minor,
            _ => WholeNumbers::Unnamed,
        };
        let file = self.source.read(self.decimal, |bytes, options, dropped| {
            read_accounts(bytes, options, unit, dropped)
        })?;
        let (mut accounts, mut units) = (Vec::with_capacity(file.rows.len()), BTreeMap::new());
        for row in &file.rows {
            let terms = terms(global, &mut units, row).await;
            let place = |failure: Failure| {
                failure.within(&format!(
                    "nothing was sent\n{}, line {}",
                    file.name, row.line
                ))
            };
            accounts.push((row.id.clone(), terms.map_err(place)?));
        }
        file.warn(file.dropped.of_accounts());
        let (client, mut results) = (global.client()?, Results::default());
        let asks = accounts
            .into_iter()
            .map(|(id, terms)| (id, create_account(&terms)));
        results
            .collect(&client, "creating", AT_ONCE, asks, |row, csv| {
                print(&lines(global.output, csv, slice::from_ref(row)));
            })
            .await;
        results.end(global, &client, "accounts")
    }
}

/// Returns the fields of `account`. `units` has the ledgers that were read for earlier rows.
async fn terms(
    global: &Global,
    units: &mut BTreeMap<String, Option<Unit>>,
    account: &Account,
) -> Result<AccountTerms> {
    let limits = Limits {
        debits_must_not_exceed_credits: account.debits_must_not_exceed_credits,
        credits_must_not_exceed_debits: account.credits_must_not_exceed_debits,
    };
    let mut terms = AccountTerms::new(&account.id, &account.ledger)
        .code(account.code)
        .limits(limits);
    // Each printed row has a side, but a node of 0.1.7 knows only the one that the limits imply.
    let implied = quorate_machine::Limits::from(limits).normal_side();
    if let Some(side) = account.normal_side.filter(|side| *side != implied) {
        terms = terms.normal_side(side);
    }
    for (name, value) in &account.metadata {
        terms = terms.metadata(name, value);
    }
    let limit = match &account.credit_limit {
        None => return Ok(terms),
        Some(Amount::Minor(minor)) => quorate_client::Amount::minor_units(*minor),
        Some(major) => {
            let number: Number = major.to_string().parse().map_err(Failure::usage)?;
            if !units.contains_key(&account.ledger) {
                units.insert(
                    account.ledger.clone(),
                    ledger_unit(global, &account.ledger).await?,
                );
            }
            let unit = units.get(&account.ledger).and_then(Option::as_ref);
            let remedy = Some(
                "--decimal, --minor-units or the column credit_limit_minor names the unit of whole numbers",
            );
            number
                .to_amount_in(unit)
                .map_err(|failure| failure.within("credit_limit").with_remedy(remedy))?
        }
    };
    Ok(terms.credit_limit(limit))
}
