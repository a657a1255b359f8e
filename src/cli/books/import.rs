//! The command `quorate books import`.

use clap::Args;
use serde_json::json;

use super::bookings::Bookings;
use super::chart::Chart;
use super::files::Folder;
use super::plan::{Agenda, Tally};
use super::presence;
use super::send::{Sender, Sent};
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
             status, dispute, reversal, transaction and metadata.NAME. The oldest row comes first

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
        for _ in 0..PLANS_MAX {
            let mut chart = Chart::read(global, &self.folder).await?;
            let mut bookings = Bookings::read(&self.folder, &mut chart)?;
            warn_of_losses(&chart);
            // The last request of a killed import can still arrive. The sums of the accounts may or may not include it.
            if presence::mark(global, &mut bookings).await? > chart.index {
                cause = "another import is posting the same books".to_owned();
                continue;
            }
            let mut agenda = Agenda::plan(&mut chart, &mut bookings)?;
            drop(bookings);
            if self.dry_run {
                return Ok(agenda.tally);
            }
            note(&format!(
                "the books are checked; {} transactions to post",
                agenda.tally.transactions - agenda.tally.exists
            ));
            match sender.send(&mut chart, &mut agenda).await? {
                Sent::All => return Ok(agenda.tally),
                Sent::Outdated(refusal) => cause = refusal,
            }
            note(&format!("{cause}; checking the books again"));
        }
        Err(Failure::new(Exit::Conflict, cause))
    }

    fn summary(&self, tally: &Tally) -> String {
        let Tally {
            accounts,
            transactions,
            exists,
            forced,
            first_forced,
            balances_compared,
        } = tally;
        let posted = if self.dry_run { "to post" } else { "posted" };
        let forced = first_forced
            .as_ref()
            .map(|id| format!("{forced}, first {id}"));
        record_lines(&[
            ("accounts", accounts.to_string()),
            (
                "transactions",
                format!(
                    "{} {posted}, {exists} posted earlier",
                    transactions - exists
                ),
            ),
            ("forced past a limit", forced.unwrap_or_default()),
            ("balances", format!("{balances_compared} as expected")),
        ])
    }
}

fn warn_of_losses(chart: &Chart) {
    if chart.unkept > 0 {
        warn_once(&format!(
            "{} values of created_at or author are not kept, because the metadata of their rows is full or has that name. The dates are kept",
            chart.unkept
        ));
    }
}
