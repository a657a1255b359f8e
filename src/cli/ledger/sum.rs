//! The commands `quorate account sum` and `quorate account turnover`.

use clap::{Args, Subcommand};
use quorate_client::Ask;
use quorate_client::accounts::{Group, PrefixSums};
use quorate_client::books::{CodeSums, Turnover};
use quorate_client::ledgers::path;
use serde::de::DeserializeOwned;

use crate::cli::Global;
use crate::cli::arguments::checked_id;
use crate::cli::format::{Format, decode, footer, print_body, table};
use crate::cli::list::print_spreadsheet;
use crate::cli::output::{Result, note, print};
use crate::cli::past::{PastFlags, ReportPeriod};
use crate::cli::unit::Unit;

/// The commands that add up accounts.
#[derive(Debug, Subcommand)]
pub enum Sum {
    /// Add up the accounts whose ids share a prefix.
    #[command(
        name = "sum",
        after_help = "Examples:
  quorate account sum usd sellers:
  quorate account sum usd --depth 2 --at 2026-02-01

The balance is debits minus credits if all its accounts have the debit side, and otherwise credits minus debits."
    )]
    Balances {
        #[command(flatten)]
        tree: Tree,
        #[command(flatten)]
        past: PastFlags,
    },
    /// Add up the debits and credits of a period, by prefix and by code.
    #[command(after_help = "Examples:
  quorate account turnover usd fees: --from 2026-01-01 --to 2026-02-01
  quorate account turnover usd sellers: --depth 1 --from 2026-01-01 -o spreadsheet

The balance is debits minus credits if all its accounts have the debit side, and otherwise credits minus debits.")]
    Turnover {
        #[command(flatten)]
        tree: Tree,
        #[command(flatten)]
        period: ReportPeriod,
        /// Only transfers with this code.
        #[arg(long)]
        code: Option<u32>,
    },
}

/// The accounts to add up, and their groups.
#[derive(Debug, Args)]
pub struct Tree {
    /// Id of the ledger.
    #[arg(value_parser = checked_id)]
    ledger: String,
    /// The beginning of the ids [default: all accounts].
    prefix: Option<String>,
    /// Levels of groups to show. A group is a longer prefix that ends with a colon.
    #[arg(long, default_value_t = 0)]
    depth: u8,
}

impl Tree {
    fn ask(&self, global: &Global, report: &str) -> Ask {
        global
            .read(&path("ledgers", &self.ledger, report))
            .param("prefix", self.prefix.as_deref())
            .param("depth", Some(&self.depth.to_string()))
    }
}

impl Sum {
    /// Prints the sums as a tree.
    pub async fn run(self, global: &Global) -> Result {
        match self {
            Sum::Balances { tree, past } => {
                let ask = past.of(tree.ask(global, "/sums"));
                report(global, &ask, |sums| print_tables(sums, &[])).await
            }
            Sum::Turnover { tree, period, code } => {
                let ask = period
                    .of(tree.ask(global, "/turnover"))?
                    .param("code", code.map(|code| code.to_string()).as_deref());
                report(global, &ask, |turnover: &Turnover| {
                    print_tables(&turnover.sums, &turnover.codes)
                })
                .await
            }
        }
    }
}

/// Prints the response to `ask`. If the format is a table, `for_people` does that.
async fn report<T: DeserializeOwned>(global: &Global, ask: &Ask, for_people: fn(&T)) -> Result {
    if matches!(global.output, Format::Csv | Format::Spreadsheet) {
        return print_spreadsheet(global, ask).await.map(drop);
    }
    let answer = global.ask(ask).await?;
    if global.output == Format::Table {
        for_people(&decode(&answer)?);
    } else {
        print_body(global.output, &answer);
    }
    footer(&answer);
    Ok(())
}

fn print_tables(sums: &PrefixSums, codes: &[CodeSums]) {
    let unit = Unit {
        scale: sums.scale,
        asset: sums.asset.clone(),
    };
    let mut rows = Vec::new();
    add_rows(&sums.total, 0, &unit, &mut rows);
    print(&table(
        &[
            "PREFIX", "ACCOUNTS", "BALANCE", "ASSET", "DEBITS", "CREDITS",
        ],
        &rows,
    ));
    if codes.iter().any(|sums| sums.code != 0) {
        let row = |sums: &CodeSums| {
            vec![
                sums.code.to_string(),
                sums.display.clone(),
                unit.asset.clone(),
                unit.number(sums.debits_posted),
                unit.number(sums.credits_posted),
            ]
        };
        let rows = Vec::from_iter(codes.iter().map(row));
        print("\n");
        print(&table(
            &["CODE", "BALANCE", "ASSET", "DEBITS", "CREDITS"],
            &rows,
        ));
    }
    if sums.is_final == Some(false) {
        note("not final: transfers before this moment can still be missing");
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
