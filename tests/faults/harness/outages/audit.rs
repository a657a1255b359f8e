//! Compares the ledger at the end with the acknowledged transfers.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::thread;
use std::time::Duration;

use anyhow::Context as _;
use quorate_checkers::checkers::{self, Verdict};
use quorate_checkers::run::Evidence;
use quorate_test_support::http;
use serde_json::Value;

use super::Finding;
use super::load::Load;
use crate::nodes::Nodes;
use crate::{api, finish};

/// How long stopping may take.
const STOPPED: Duration = Duration::from_secs(60);

/// Debits and credits, by account.
type Sums = BTreeMap<String, (u128, u128)>;

/// Compares the accounts on every node with the sum of all batches, and then sends every batch once more.
pub(super) fn of_books(nodes: &Nodes, load: &Load, sent: &[u64]) -> anyhow::Result<Vec<Finding>> {
    let due = load.sums(sent);
    // First the present state, because a repeated batch would restore lost transfers.
    finish::converge(nodes)?;
    let mut findings = Vec::new();
    for id in nodes.ids() {
        let shown = shown(nodes, id).with_context(|| format!("the accounts of node {id}"))?;
        let differs = due
            .iter()
            .find(|(account, sums)| shown.get(*account) != Some(sums));
        if let Some((account, sums)) = differs {
            let has = shown.get(account);
            findings.push(Finding::new(
                "books",
                format!("node {id}: {account} has debits and credits {has:?}, all batches come to {sums:?}"),
            ));
        }
    }
    thread::scope(|scope| {
        for (client, count) in (0..).zip(sent) {
            scope.spawn(move || load.all_again(client, *count));
        }
    });
    findings.extend(load.findings());
    Ok(findings)
}

/// The accounts as a node has applied them.
pub(super) fn shown(nodes: &Nodes, id: u64) -> anyhow::Result<Sums> {
    let path = format!(
        "/v1/accounts?ledger={}&limit=100&consistency=follower",
        api::BANK
    );
    let response = http::ask(nodes.addr(id), "GET", &path, "", Duration::from_secs(10));
    let page = response.map_err(|lost| anyhow::anyhow!("{lost:?}"))?.json();
    let account = |row: &Value| {
        let sum = |name: &str| row["balance"][name].as_str()?.parse().ok();
        let sums = (sum("debits_posted")?, sum("credits_posted")?);
        Some((row["id"].as_str()?.to_owned(), sums))
    };
    let rows = page["data"].as_array().context("no list of accounts")?;
    let sums: Option<Sums> = rows.iter().map(account).collect();
    sums.context("an account without a balance")
}

/// Stops the nodes, verifies their directories, compares digests, and looks for crashes.
pub(super) fn of_nodes(nodes: &mut Nodes, binary: &Path) -> anyhow::Result<Vec<Finding>> {
    // A truncation would move the end of the log while the nodes stop one after another.
    let last_truncation = finish::set_retention(nodes, "forever");
    let stopped = nodes.stop_all(STOPPED).and(last_truncation);
    let mut evidence = Evidence {
        output: super::outputs(nodes),
        ..Evidence::default()
    };
    evidence.plan.exits = nodes.exits().to_vec();
    evidence.plan.expect.crash_lines =
        checkers::crash::expected(nodes.has_errors(), nodes.rotted());
    let mut findings = Vec::new();
    let crash = (checkers::crash::CHECKER.check)(&evidence, &checkers::Limits::default());
    if let Verdict::Violated { facts, .. } = crash {
        findings.extend(
            facts
                .into_iter()
                .map(|fact| Finding::new("crash", fact.what)),
        );
    }
    // A crashed node is the usual cause of this error, so the findings must not be lost.
    if let Err(error) = stopped {
        findings.push(Finding::new("failure", format!("{error:#}")));
        return Ok(findings);
    }
    let different = finish::different_periods(nodes)?.into_iter();
    findings.extend(different.map(|what| Finding::new("books", what)));
    match finish::digests(nodes, binary) {
        Ok(ends) if ends.iter().collect::<BTreeSet<_>>().len() > 1 => findings.push(Finding::new(
            "books",
            format!("index and digest of the nodes differ: {ends:?}"),
        )),
        Ok(_) => {}
        // Earlier findings must not be lost.
        Err(error) => {
            let is_damage = error.is::<finish::Damage>();
            let kind = if is_damage { "crash" } else { "failure" };
            findings.push(Finding::new(kind, format!("{error:#}")));
        }
    }
    Ok(findings)
}
