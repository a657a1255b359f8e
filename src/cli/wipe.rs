//! The command `quorate wipe status`.

use std::time::{Duration, Instant};

use clap::Subcommand;
use quorate_client::api::wipes::WipesBody;
use quorate_client::request::Ask;

use super::Global;
use super::format::{Column, decode, optional, print_record, tabulate};
use super::output::{Exit, Failure, Result};

/// Default time for which `--wait` waits. Backups need days.
const PATIENCE: Duration = Duration::from_hours(30 * 24);
const POLL: Duration = Duration::from_secs(1);

/// A member, or the backup target.
struct Place {
    name: String,
    is_clean: bool,
    clean_index: Option<u64>,
}

const COLUMNS: &[Column<Place>] = &[
    ("PLACE", |place| place.name.clone()),
    ("STATE", |place| place.state().to_owned()),
    ("CLEAN UP TO INDEX", |place| optional(place.clean_index)),
];

impl Place {
    fn state(&self) -> &'static str {
        match (self.is_clean, self.clean_index) {
            (true, _) => "clean",
            (false, Some(_)) => "pending",
            (false, None) => "unknown",
        }
    }
}

fn text(wipes: &WipesBody) -> String {
    if wipes.erased_index == 0 {
        return "no value was ever erased\n".to_owned();
    }
    let nodes = wipes.nodes.iter().map(|node| Place {
        name: format!("node {}", node.id),
        is_clean: node.clean,
        clean_index: node.clean_index,
    });
    let backups = wipes.backups.iter().map(|backups| Place {
        name: "backups".to_owned(),
        is_clean: backups.clean,
        clean_index: backups.clean_index,
    });
    let table = tabulate(COLUMNS, &Vec::from_iter(nodes.chain(backups)));
    format!(
        "the last erasure has log index {}\n{table}",
        wipes.erased_index
    )
}

/// Show whether erased personal values have left the disks.
#[derive(Debug, Subcommand)]
pub enum Wipe {
    /// Show which nodes and backups no longer have any erased value in their files.
    #[command(after_help = "Examples:
  quorate wipe status
  quorate wipe status --wait

Ends with 0 if all values that were erased before the command have left, and otherwise with 10. By
default, that takes up to a day on the nodes (wipe_every), and ten days in a backup target.")]
    Status {
        /// Wait until they have left, but at most for --timeout [default: 30d].
        #[arg(long)]
        wait: bool,
    },
}

impl Wipe {
    /// Runs the command.
    pub async fn run(self, global: &Global) -> Result {
        let Wipe::Status { wait } = self;
        let (began, client, ask) = (Instant::now(), global.client()?, Ask::get("/v1/wipes"));
        let mut answer = global.ask_of(&client, &ask).await?;
        let mut wipes: WipesBody = decode(&answer)?;
        // With the later erasures, the wait might never end.
        let wanted = wipes.erased_index;
        while wait
            && wipes.clean_index < wanted
            && began.elapsed() < global.options(PATIENCE).timeout
        {
            tokio::time::sleep(POLL).await;
            // A wait of days outlasts elections and restarts.
            if let Ok(later) = global.try_ask(&client, &ask).await {
                (wipes, answer) = (decode(&later)?, later);
            }
        }
        print_record(global.output, &answer, text);
        if wipes.clean_index < wanted {
            return Err(Failure::new(
                Exit::Incomplete,
                "erased values may still be in files",
            ));
        }
        Ok(())
    }
}
