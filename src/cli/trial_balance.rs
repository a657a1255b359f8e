//! The command `quorate trial-balance`.

use clap::Args;
use quorate_client::ledgers::{self, Moment, PastAccount};
use quorate_interchange::journal::short_id;
use serde::Serialize;

use super::Global;
use super::format::{Column, WithJson, cells_of, decode, footer, print_record, record_lines};
use super::ledger::{accounts, checked_id};
use super::list::{Length, list_with};
use super::output::{Failure, Result, is_lost, note};
use super::unit::Unit;

/// Show the sums over all accounts of a ledger, and whether they balance.
#[derive(Debug, Args)]
#[command(after_help = "Examples:
  quorate trial-balance usd
  quorate trial-balance usd --at 2026-02-01 -o csv >january.csv")]
pub struct TrialBalance {
    /// Id of the ledger.
    #[arg(value_parser = checked_id)]
    ledger: String,
    /// List all accounts as they were right before this time or date, and add them up. A transfer counts from its time of posting.
    #[arg(long, value_name = "TIME")]
    at: Option<Moment>,
}

impl TrialBalance {
    /// Prints the trial balance, and fails if the ledger does not balance.
    pub async fn run(self, global: &Global) -> Result {
        let ledger = &self.ledger;
        let is_balanced = match &self.at {
            Some(moment) => self.of_past(global, moment).await?,
            None => {
                let ask = global.read(&format!("/v1/ledgers/{ledger}/trial-balance"));
                let answer = global.ask(&ask).await?;
                print_record(global.output, &answer, describe);
                footer(&answer);
                decode::<ledgers::TrialBalance>(&answer)?.balanced
            }
        };
        match is_balanced {
            true => Ok(()),
            false => Err(Failure::refused(format!(
                "ledger {ledger} does not balance: run `quorate verify` on each stopped node"
            ))),
        }
    }

    /// Prints all accounts at a past moment, and adds them up. Returns whether the debits equal the credits.
    async fn of_past(&self, global: &Global, moment: &Moment) -> Result<bool> {
        let ledger = global.read(&format!("/v1/ledgers/{}", self.ledger));
        let ledger = decode(&global.ask(&ledger).await?);
        let ledger = ledger.map_err(|_| Failure::refused("the answer is not a ledger"))?;
        let unit = Unit::of_ledger(&ledger);
        let (mut count, mut debits, mut credits) = (0, 0_u128, 0_u128);
        let (mut is_final, mut is_imported) = (true, false);
        let add = async |row: WithJson<PastAccount>| {
            let ledgers::Account { id, balance, .. } = row.value.account;
            count += 1;
            is_final &= row.value.is_final;
            is_imported |= short_id(&id, &balance.asset) != id;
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
        let ask = moment.of(accounts(global, Some(&self.ledger), None));
        let cells = |row: &WithJson<PastRow>| cells_of(PAST_COLUMNS, &row.value);
        let index = list_with(global, &ask, PAST_COLUMNS, cells, Length::ALL, add).await?;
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
        if count == 0 || is_imported {
            note(
                "--at counts each transfer at the time of posting, also an imported one. For balances by the date of the payment, use `quorate account statement --by date` or `quorate journal export --to DATE`",
            );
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
