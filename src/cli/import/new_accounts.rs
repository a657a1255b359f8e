//! The command `quorate account batch`.

use std::collections::BTreeMap;

use clap::Args;
use quorate_client::accounts::AccountTerms;
use quorate_client::ledgers::Limits;
use quorate_interchange::{Account, Amount};
use serde_json::value::RawValue;

use super::input::{SourceFile, message, named_unit, unusable};
use super::meter::Meter;
use super::scratch::Tape;
use super::send::{CREATED_AT_ONCE, Results, create_account};
use crate::cli::Global;
use crate::cli::amount::Number;
use crate::cli::output::{Failure, Result, note};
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
        let mut input = self
            .source
            .open(named_unit(self.decimal, self.minor_units))?;
        let (list, mut rows) = (
            input.reader.check_account_list(),
            Tape::<Account>::default(),
        );
        while let Some(piece) = input.next_rows()? {
            piece.into_iter().try_for_each(|row| rows.push(row))?;
        }
        let left_out = input.reader.left_out_of_accounts();
        let name = input.finish()?;
        let warning = left_out.and_then(|warning| list.and(Ok(warning)));
        let warning = warning.map_err(|wrong| unusable(&message(&name, wrong)))?;
        let (mut accounts, mut units) = (Tape::default(), BTreeMap::new());
        for row in rows.iter() {
            let row = row?;
            let place = |failure: Failure| {
                failure.within(&format!("nothing was sent\n{name}, line {}", row.line))
            };
            let terms = terms(global, &mut units, &row).await.map_err(place)?;
            accounts.push((
                row.id,
                serde_json::to_string(&terms).expect("our own types are JSON"),
            ))?;
        }
        if let Some(warning) = warning {
            note(&format!("warning: {name}: {warning}"));
        }
        let ask = |json| create_account(&RawValue::from_string(json).expect("it was just encoded"));
        let asks = accounts
            .iter()
            .map(|account| account.map(|(id, json)| (id, ask(json))));
        let (meter, mut results) = (
            Meter::new("creating", accounts.len()),
            Results::new(global.output, 0),
        );
        let sent = results
            .create_all(global, meter, CREATED_AT_ONCE, asks, Results::print_lines)
            .await;
        results.end(sent, "accounts", "")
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
