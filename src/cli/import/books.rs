//! The command `quorate books import`, which moves whole books into a cluster.
//!
//! | step | file |
//! |---|---|
//! | find the files | `folder` |
//! | ledgers and accounts, beside those of the cluster, and their stated sums | `chart`, `held` |
//! | rows to transactions, and those to requests | `transfers`, `transaction`, `request` |
//! | find the transactions that the cluster has already | `presence` |
//! | let the state machine play each one, and compare the end of the books | `play`, `plan`, `lapses` |
//! | send them, give the accounts their state, and compare again | `post` |

mod chart;
mod folder;
mod held;
mod lapses;
mod plan;
mod play;
mod post;
mod presence;
mod request;
mod transaction;
mod transfers;

use clap::Args;
use quorate_storage::clock::now_ns;
use serde_json::json;

use self::chart::Chart;
use self::folder::Folder;
pub use self::folder::{ACCOUNTS, LEDGERS, TRANSFERS};
use self::plan::{BooksPlan, Tally};
use self::post::{Sender, Sent};
pub use self::transaction::{CREDIT, DEBIT};
use self::transfers::Transfers;
use crate::cli::Global;
use crate::cli::format::{record_lines, tell};
use crate::cli::output::{Exit, Failure, Result, note, warn_once};

/// Number of plans that one command makes while the cluster changes under them.
const PLANS_MAX: usize = 3;

/// Move old books in: ledgers, accounts, and transfers with their dates, holds, fees, refunds and disputes.
#[derive(Debug, Args)]
#[command(after_help = "Examples:
  quorate books import books --dry-run
  quorate books import books --minor-units

The folder has these files, as `quorate books export` writes them or as CSV with a heading:
  ledgers    id, asset, scale; optionally time_zone and closed_before. Not needed for ledgers that exist
  accounts   id, ledger, balance, and debits_pending if it has open holds; optionally normal_side, credit_limit,
             debits_must_not_exceed_credits, closed, frozen and metadata.NAME
  transfers  id, date or created_at, debit_account, credit_account, amount; optionally kind, of, fee, fee_account, expires_at,
             change, excess, status, dispute, reversal, transaction and metadata.NAME. The oldest row comes first

Nothing is sent unless all rows can be posted and give the stated sums. A transfer that a limit would refuse is forced. At the
end, the sums in the cluster are compared. After an interruption, or with newer files, run the command again: it continues
with what the cluster lacks. Nothing else may write to these accounts meanwhile.

The token needs the scopes ledger:write, ledger:force and ledger:freeze. The exit code is 10 if only a part was done.")]
pub struct ImportBooks {
    #[command(flatten)]
    folder: Folder,
    /// Check the files against the cluster, and send nothing.
    #[arg(long)]
    dry_run: bool,
    /// Maximum number of postings in a request.
    #[arg(long, default_value_t = 2000, value_parser = clap::value_parser!(u16).range(1..=8190))]
    batch: u16,
}

impl ImportBooks {
    pub async fn run(self, global: &Global) -> Result {
        let sender = Sender::new(global, self.batch.into());
        let tally = self.import(global, &sender).await.map_err(|failure| {
            if sender.has_written.get() || failure.exit() == Exit::Unknown {
                failure.after_a_part().with_remedy(Some(
                    "the import is not complete: the same command continues it",
                ))
            } else {
                failure.with_remedy(Some("nothing was sent"))
            }
        })?;
        if tally.balances_compared < tally.accounts {
            let count = tally.accounts - tally.balances_compared;
            note(&format!(
                "warning: {count} accounts state no balance, or not their debits_pending, so a missing transfer of theirs cannot be noticed"
            ));
        }
        tell(global.output, &self.summary(&tally), &json!(tally));
        Ok(())
    }

    async fn import(&self, global: &Global, sender: &Sender<'_>) -> Result<Tally> {
        let mut cause = String::new();
        for attempt in 1..=PLANS_MAX {
            let read_ns = now_ns();
            let mut chart = Chart::read(global, &self.folder).await?;
            let mut transfers = Transfers::read(&self.folder, &mut chart)?;
            if let count @ 1.. = chart.unkept {
                warn_once(&format!(
                    "{count} values of created_at or author are not kept, because the metadata of their rows is full or has that name. The dates are kept"
                ));
            }
            // The last request of a killed import can still arrive. The sums of the accounts may or may not include it.
            let presence = presence::mark(global, &mut transfers).await?;
            if presence.newest > chart.index {
                cause = "another import is posting the same books".to_owned();
                continue;
            }
            let plan = BooksPlan::make(&mut chart, transfers, self.dry_run);
            if attempt < PLANS_MAX
                && plan
                    .as_ref()
                    .is_err_and(|failure| failure.exit() == Exit::Refused)
                && let Some(hold) = presence.unreleased(read_ns)
            {
                sender.wait_for_expiry(hold).await?;
                continue;
            }
            let plan = plan?;
            if self.dry_run {
                return Ok(plan.tally);
            }
            note(&format!(
                "the books are checked; {} transactions to post",
                plan.tally.transactions - plan.tally.exists
            ));
            match sender.send(&mut chart, &plan).await? {
                Sent::All => return Ok(plan.tally),
                Sent::Outdated(refusal) => cause = refusal,
            }
            note(&format!("{cause}; checking the books again"));
        }
        Err(Failure::new(Exit::Conflict, cause))
    }

    fn summary(&self, tally: &Tally) -> String {
        let posted = if self.dry_run { "to post" } else { "posted" };
        let forced = tally
            .first_forced
            .as_ref()
            .map(|id| format!("{}, first {id}", tally.forced));
        let (new, exists) = (tally.transactions - tally.exists, tally.exists);
        record_lines(&[
            ("accounts", tally.accounts.to_string()),
            (
                "transactions",
                format!("{new} {posted}, {exists} posted earlier"),
            ),
            ("forced past a limit", forced.unwrap_or_default()),
            (
                "balances",
                format!("{} as expected", tally.balances_compared),
            ),
        ])
    }
}
