//! The command `quorate trial-balance`.

use clap::Args;
use quorate_client::ledgers::Moment;
use quorate_interchange::journal::short_id;
use serde_json::{Value, json};

use super::Global;
use super::format::{Csv, Length, TRIAL_BALANCE, Unit, list_with};
use super::ledger::{accounts, checked_id};
use super::output::{Failure, Result, is_lost, note};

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
                global.show(&ask, TRIAL_BALANCE).await?["balanced"] == true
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
        let unit = Unit::of(&global.ask(&ledger).await?.json());
        let unit = unit.ok_or_else(|| Failure::refused("the answer is not a ledger"))?;
        let (mut count, mut sums, mut is_final) = (0, [0_u128; 2], true);
        let mut is_imported = false;
        let add = |mut row: Value| {
            if let (Some(id), Some(asset)) = (row["id"].as_str(), row["balance"]["asset"].as_str())
            {
                is_imported |= short_id(id, asset) != id;
            }
            count += 1;
            is_final &= row["final"] == true;
            for (sum, name) in sums.iter_mut().zip(["debits_posted", "credits_posted"]) {
                let amount = row["balance"][name]
                    .as_str()
                    .and_then(|text| text.parse().ok());
                // Each sum of a ledger is below 2^128. Without one of its amounts, the ledger does not balance.
                *sum = sum.saturating_add(amount.unwrap_or_default());
            }
            unit.convert(&mut row);
            Some(json!({
                "account": row["id"],
                "debits": row["balance"]["debits_posted"],
                "credits": row["balance"]["credits_posted"],
                "balance": row["balance"]["display"],
                "asset": row["balance"]["asset"],
            }))
        };
        let ask = moment.of(accounts(global, Some(&self.ledger), None));
        let columns = Csv::of(&["account", "debits", "credits", "balance", "asset"]);
        let index = list_with(global, &ask, PAST_COLUMNS, columns, Length::ALL, None, add).await?;
        let [debits, credits] = sums;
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

/// Columns of the table that `quorate trial-balance --at` prints.
const PAST_COLUMNS: &[(&str, &str)] = &[
    ("ACCOUNT", "/account"),
    ("DEBITS", "/debits"),
    ("CREDITS", "/credits"),
    ("BALANCE", "/balance"),
    ("ASSET", "/asset"),
];
