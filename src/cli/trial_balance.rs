//! The command `quorate trial-balance`.

use clap::Args;
use quorate_client::accounts::AccountState;
use quorate_client::ledgers;
use serde::Serialize;

use super::Global;
use super::arguments::checked_id;
use super::format::{
    Column, Format, WithJson, cells_of, decode, footer, print_record, record_lines,
};
use super::ledger::accounts;
use super::list::{Length, list_with, print_spreadsheet};
use super::output::{Failure, Result, is_lost, note};
use super::past::PastFlags;
use super::unit::Unit;

/// Show the sums over all accounts of a ledger, and whether they balance.
#[derive(Debug, Args)]
#[command(after_help = "Examples:
  quorate trial-balance usd
  quorate trial-balance usd --at 2026-02-01 -o spreadsheet >january.csv

With --at or -o spreadsheet, the command lists all accounts.")]
pub struct TrialBalance {
    /// Id of the ledger.
    #[arg(value_parser = checked_id)]
    ledger: String,
    #[command(flatten)]
    past: PastFlags,
}

impl TrialBalance {
    /// Prints the trial balance, and fails if the ledger does not balance.
    pub async fn run(self, global: &Global) -> Result {
        let ledger = &self.ledger;
        let totals = global.read(&format!("/v1/ledgers/{ledger}/trial-balance"));
        let is_balanced = if global.output == Format::Spreadsheet {
            let answer = global.ask(&self.past.of(totals)).await?;
            let list = accounts(global, Some(ledger), None);
            print_spreadsheet(global, &self.past.of(list)).await?;
            decode::<ledgers::TrialBalance>(&answer)?.balanced
        } else if self.past.at.is_some() {
            self.of_past(global).await?
        } else {
            let answer = global.ask(&totals).await?;
            print_record(global.output, &answer, describe);
            footer(&answer);
            decode::<ledgers::TrialBalance>(&answer)?.balanced
        };
        match is_balanced {
            true => Ok(()),
            false => Err(Failure::refused(format!(
                "ledger {ledger} does not balance: run `quorate verify` on each stopped node"
            ))),
        }
    }

    /// Prints all accounts at a past moment, and adds them up. Returns whether the debits equal the credits.
    async fn of_past(&self, global: &Global) -> Result<bool> {
        let ledger = global.read(&format!("/v1/ledgers/{}", self.ledger));
        let ledger = decode(&global.ask(&ledger).await?);
        let ledger = ledger.map_err(|_| Failure::refused("the answer is not a ledger"))?;
        let unit = Unit::of_ledger(&ledger);
        let (mut count, mut debits, mut credits) = (0, 0_u128, 0_u128);
        let mut is_final = true;
        let add = async |row: WithJson<AccountState>| {
            let ledgers::Account { id, balance, .. } = row.value.account;
            count += 1;
            is_final &= row.value.is_final == Some(true);
            // Each sum of a ledger is below 2^128.
            debits = debits.saturating_add(balance.sums.debits_posted);
            credits = credits.saturating_add(balance.sums.credits_posted);
            Some(WithJson::from(PastRow {
                account: id,
                debits: unit.number(balance.sums.debits_posted),
                credits: unit.number(balance.sums.credits_posted),
                balance: balance.display,
                asset: balance.asset,
            }))
        };
        let ask = self.past.of(accounts(global, Some(&self.ledger), None));
        let cells = |row: &WithJson<PastRow>| cells_of(PAST_COLUMNS, &row.value);
        let index = list_with(global, &ask, PAST_COLUMNS, cells, &[], Length::ALL, add).await?;
        // A reader that closes the output early, such as `head`, does not get all accounts.
        if is_lost() {
            return Ok(true);
        }
        note(&format!(
            "{count} accounts at log index {index}: debits {}, credits {}",
            unit.text(debits),
            unit.text(credits)
        ));
        if count == 0 {
            note(&format!(
                "the ledger {} did not exist at that time, or had no accounts yet",
                self.ledger
            ));
        }
        if !is_final {
            note("not final: transfers before this moment can still be missing");
        }
        Ok(debits == credits)
    }
}

fn describe(trial: &ledgers::TrialBalance) -> String {
    let unit = Unit {
        scale: trial.scale,
        asset: trial.asset.clone(),
    };
    let (totals, summed) = (trial.totals, trial.summed);
    record_lines(&[
        ("ledger", trial.ledger.clone()),
        ("balanced", trial.balanced.to_string()),
        ("accounts", trial.accounts.to_string()),
        ("debits", unit.text(totals.debits_posted)),
        ("credits", unit.text(totals.credits_posted)),
        ("debits of all accounts", unit.text(summed.debits_posted)),
        ("credits of all accounts", unit.text(summed.credits_posted)),
    ])
}

/// An account at a past moment. The amounts are decimal numbers in all formats.
#[derive(Serialize)]
struct PastRow {
    account: String,
    debits: String,
    credits: String,
    balance: String,
    asset: String,
}

/// Columns that `quorate trial-balance --at` prints.
const PAST_COLUMNS: &[Column<PastRow>] = &[
    ("ACCOUNT", |row| row.account.clone()),
    ("DEBITS", |row| row.debits.clone()),
    ("CREDITS", |row| row.credits.clone()),
    ("BALANCE", |row| row.balance.clone()),
    ("ASSET", |row| row.asset.clone()),
];
