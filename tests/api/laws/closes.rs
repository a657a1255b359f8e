//! The law that a close changes no figure.

use std::time::Duration;

use quorate_test_support::wait::wait_for;
use serde_json::{Value, json};

use super::node::{ASSETS, Node, World};
use crate::market::{pay_minor_units, step};

/// Returns a day of the year of the run.
pub(super) fn day(month: usize, day: u64) -> String {
    format!("2001-{month:02}-{day:02}")
}

fn close(node: &mut Node, ledger: &str, month: usize) {
    let (path, body) = (
        format!("ledgers/{ledger}/close"),
        json!({ "before": day(month + 1, 1) }),
    );
    let is_complete = || (node.must("PUT", &path, &body)["complete"] == true).then_some(());
    wait_for("the sums of a close", Duration::from_secs(120), is_complete);
}

pub(super) fn close_all(node: &mut Node, month: usize) {
    for world in World::BOTH {
        ASSETS
            .iter()
            .for_each(|(asset, ..)| close(node, &world.id(asset), month));
    }
}

/// Removes the fields that say how current a report is. A close changes these on purpose.
fn keep_figures(report: &mut Value) {
    match report {
        Value::Array(items) => items.iter_mut().for_each(keep_figures),
        Value::Object(fields) => {
            fields.retain(|name, _| !["index", "final", "next_cursor"].contains(&name.as_str()));
            fields.values_mut().for_each(keep_figures);
        }
        _ => {}
    }
}

/// Returns each report and export of `month` with its request. The reports of the open days show whether a date has moved.
fn reports(node: &mut Node, ledger: &str, month: usize) -> Vec<(String, Value)> {
    let [from, to] = [month, month + 1].map(|month| day(month, 1));
    let mut paths = Vec::new();
    for (from, to) in [(&*from, &*to), (&to, "2200-01-01")] {
        paths.extend([
            format!("ledgers/{ledger}/turnover?depth=3&by=date&from={from}&to={to}"),
            format!("ledgers/{ledger}/sums?depth=3&by=date&at={to}"),
            format!("ledgers/{ledger}/trial-balance?by=date&at={to}"),
            format!("accounts?ledger={ledger}&by=date&at={to}"),
            format!("accounts/{ledger}:shop/statement?limit=1000&by=date&from={from}&to={to}"),
            format!("transfers?ledger={ledger}&limit=1000&by=date&from={from}&to={to}"),
        ]);
    }
    paths.push(format!("accounts/{ledger}:shop?by=date&at={to}"));
    let mut reports = Vec::new();
    for path in paths {
        let mut report = node.must("GET", &format!("{path}&timeout=60s"), &Value::Null);
        keep_figures(&mut report);
        reports.push((path, report));
    }
    for command in [
        "journal export --credits-positive",
        "transfer list --by date -o spreadsheet",
    ] {
        let line = format!("{command} --ledger {ledger} --from {from} --to {to}");
        let output = node.command(&line);
        reports.push((line, output.into()));
    }
    reports
}

/// Closes `month` in one ledger, and asserts that its reports stay the same.
pub(super) fn check(node: &mut Node, month: usize) {
    let ledger = World::Together.id(ASSETS[(month - 1) % ASSETS.len()].0);
    // An export leaves out an imported transaction together with its reversal, which can have the same date or a later one.
    for later in [0, 1] {
        let id = format!("journal-{month}-{later}");
        let sale = pay_minor_units(&format!("{ledger}:bank"), &format!("{ledger}:shop"), 10000);
        for (id, month, posting) in [
            (id.clone(), month, sale),
            (format!("{id}.reversed"), month + later, step("refund", &id)),
        ] {
            for world in World::BOTH {
                let own = |text: String| {
                    text.replace(&World::Together.id(""), &world.id(""))
                        .replace("journal-", &format!("journal-{world:?}-"))
                };
                let body = json!({ "id": id, "metadata": { "date": day(month, 15) }, "postings": [posting] });
                node.must(
                    "POST",
                    "transactions",
                    &own(body.to_string()).parse().unwrap(),
                );
            }
        }
    }
    let before = reports(node, &ledger, month);
    close(node, &ledger, month);
    for ((request, before), (_, after)) in before.into_iter().zip(reports(node, &ledger, month)) {
        assert_eq!(before, after, "before and after the close: {request}");
    }
}
