//! The command `quorate account sum`.

use clap::Args;
use quorate_client::accounts::{Group, PrefixSums};

use crate::cli::Global;
use crate::cli::arguments::checked_id;
use crate::cli::format::{Format, decode, footer, print_body, table};
use crate::cli::list::print_spreadsheet;
use crate::cli::output::{Result, note, print};
use crate::cli::past::Past;
use crate::cli::unit::Unit;

/// Add up the accounts whose ids share a prefix.
#[derive(Debug, Args)]
#[command(after_help = "Examples:
  quorate account sum usd sellers:
  quorate account sum usd --depth 2 --at 2026-02-01 --by date

The balance is credits minus debits.")]
pub struct Sum {
    /// Id of the ledger.
    #[arg(value_parser = checked_id)]
    ledger: String,
    /// The beginning of the ids [default: all accounts].
    prefix: Option<String>,
    /// Levels of groups to show. A group is a longer prefix that ends with a colon.
    #[arg(long, default_value_t = 0)]
    depth: u8,
    #[command(flatten)]
    past: Past,
}

impl Sum {
    /// Prints the sums as a tree.
    pub async fn run(self, global: &Global) -> Result {
        let ask = global
            .read(&format!("/v1/ledgers/{}/sums", self.ledger))
            .param("prefix", self.prefix.as_deref())
            .param("depth", Some(&self.depth.to_string()));
        let ask = self.past.of(ask);
        if matches!(global.output, Format::Csv | Format::Spreadsheet) {
            return print_spreadsheet(global, &ask).await.map(drop);
        }
        let answer = global.ask(&ask).await?;
        if global.output == Format::Table {
            let sums: PrefixSums = decode(&answer)?;
            let unit = Unit {
                scale: sums.scale,
                asset: sums.asset,
            };
            let mut rows = Vec::new();
            add_rows(&sums.total, 0, &unit, &mut rows);
            let headings = [
                "PREFIX", "ACCOUNTS", "BALANCE", "ASSET", "DEBITS", "CREDITS",
            ];
            print(&table(&headings, &rows));
            if sums.is_final == Some(false) {
                note("not final: transfers before this moment can still be missing");
            }
        } else {
            print_body(global.output, &answer);
        }
        footer(&answer);
        Ok(())
    }
}

fn add_rows(group: &Group, depth: usize, unit: &Unit, rows: &mut Vec<Vec<String>>) {
    let name = if group.prefix.is_empty() {
        "(all)"
    } else {
        &group.prefix
    };
    rows.push(vec![
        "  ".repeat(depth) + name,
        group.accounts.to_string(),
        group.display.clone(),
        unit.asset.clone(),
        unit.number(group.debits_posted),
        unit.number(group.credits_posted),
    ]);
    for inner in &group.groups {
        add_rows(inner, depth + 1, unit, rows);
    }
}
