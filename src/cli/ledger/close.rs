//! The command `quorate ledger close`.

use clap::Args;
use quorate_client::books::close_ask;
use quorate_machine::zone::Zone;
use serde_json::json;

use crate::cli::Global;
use crate::cli::arguments::checked_id;
use crate::cli::format::{optional, record_lines, tell};
use crate::cli::output::{Failure, Result, hint, warn_once};
use crate::cli::past::{ClosedDays, ZoneOption, read_close};

const NO_DIGEST: &str = "the close has no digest: the cluster version is below 8, or the leader lacks a period file, which its log names. \
    Repair that, and repeat this command before the next close";

/// Close a ledger up to a day. This cannot be undone.
#[derive(Debug, Args)]
#[command(after_help = "Example:
  quorate ledger close usd --before 2026-02-01

No money moves with an earlier date any more. The command waits until the sums of the closed days and the digest for an auditor
are stored, which can take longer than --timeout. If it is interrupted, repeat it. A ledger without a time zone needs --time-zone, and
keeps it for ever. The token needs the scope ledger:freeze.")]
pub struct Close {
    /// Id of the ledger.
    #[arg(value_parser = checked_id)]
    id: String,
    /// The first day that stays open. It must have begun.
    #[arg(long, value_name = "DATE")]
    before: String,
    #[command(flatten)]
    zone: ZoneOption,
}

impl Close {
    /// Closes the ledger, and prints its last close.
    pub async fn run(self, global: &Global) -> Result {
        let (client, zone) = (global.client()?, self.zone.time_zone.map(Zone::name));
        // A node of 0.1.7 would take UTC, and the node cannot name the option.
        if zone.is_none()
            && let Some(close) = read_close(global, &self.id).await?
            && !close.has_time_zone
        {
            return Err(Failure::usage(format!(
                "the first close of {} fixes its time zone for ever: name it, such as --time-zone Europe/Berlin or --time-zone UTC",
                self.id
            )));
        }
        global.explain(
            &client.endpoints()[0],
            &close_ask(&self.id, &self.before, zone),
        );
        hint("closing the days, and storing their sums");
        let close = match client.close_ledger(&self.id, &self.before, zone).await {
            Ok(close) => close,
            Err(error) if error.code() == Some("history_archived") => {
                // A file that is missed only after the beginning leaves closed days without their sums.
                let closed = ClosedDays::read(global, &self.id).await;
                let failure = Failure::of(error, &client);
                let has_begun =
                    closed.map_or(true, |days| days.is_some_and(|days| !days.is_complete));
                return Err(if has_begun {
                    failure.after_a_part()
                } else {
                    failure
                });
            }
            Err(error) => return Err(Failure::of(error, &client)),
        };
        let text = record_lines(&[
            ("ledger", close.ledger.clone()),
            ("closed before", optional(close.before.as_ref())),
            ("time zone", close.time_zone.clone()),
            ("digest", optional(close.digest.as_ref())),
        ]);
        tell(global.output, &text, &json!(close.value));
        if close.digest.is_none() {
            warn_once(NO_DIGEST);
        }
        Ok(())
    }
}
