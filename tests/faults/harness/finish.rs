//! The end of a run: everything healed, every key written and read once more at every level, the nodes stopped, and their
//! applied logs and digests taken from their directories.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use quorate_checkers::history::books::{Accounts, Look, Transfers};
use quorate_checkers::history::export;
use quorate_checkers::history::{Call, Happening, Level, Membership};
use quorate_checkers::run::{FinalState, Mark};
use quorate_test_support::endpoint::Endpoint;
use quorate_test_support::http;
use quorate_test_support::random::Random;
use quorate_test_support::wait::try_wait_for;
use serde_json::{Value, json};

use crate::PATIENCE;
use crate::api::Told;
use crate::client::Client;
use crate::collectors::{Collected, Piece, holes};
use crate::nodes::Nodes;
use crate::operator::membership;
use crate::workloads::{Planned, bank, ledger};
use crate::world::World;

/// How long a removed node may take to end: up to 27 s for its leadership, its clients and its disk (the settings `stop_*`), and to hear of it.
const GONE: Duration = Duration::from_secs(45);

/// Heals all faults and waits until the cluster is ready. Returns the time that this took.
pub(crate) fn heal(nodes: &mut Nodes) -> anyhow::Result<Duration> {
    nodes.net.heal_all()?;
    for id in nodes.ids() {
        if !nodes.is_running(id) {
            nodes.start(id)?;
        } else if nodes.is_paused(id) {
            nodes.pause(id, false)?;
        }
    }
    let start = Instant::now();
    wait_ready(nodes)?;
    Ok(start.elapsed())
}

/// Waits until every node that was removed has ended by itself, and the last ones once more after another start.
pub(crate) fn farewell(nodes: &mut Nodes) -> anyhow::Result<()> {
    nodes.wait_gone(GONE)?;
    nodes.start_removed()?;
    nodes.wait_gone(GONE)
}

/// Waits until every node is ready and one leads.
pub(crate) fn wait_ready(nodes: &Nodes) -> anyhow::Result<()> {
    let glance = Duration::from_millis(500);
    let is_ready = |id: &u64| Endpoint::with_timeout(nodes.addr(*id), glance).is_ready();
    try_wait_for("all nodes ready, and one leads", PATIENCE, || {
        let are_ready = nodes.ids().iter().all(is_ready) && nodes.leader().is_some();
        Ok(are_ready.then_some(()))
    })
}

/// Waits until every node has applied at least `index`.
pub(crate) fn wait_applied(nodes: &Nodes, index: u64) -> anyhow::Result<()> {
    let has_applied = |id: &u64| applied_by(nodes, *id).is_some_and(|applied| applied >= index);
    try_wait_for(&format!("everybody has applied {index}"), PATIENCE, || {
        Ok(nodes.ids().iter().all(has_applied).then_some(()))
    })
}

/// Lets the journal keep entries of this `age`, and at most 64 KiB of them. Returns once every node knows that.
pub(crate) fn set_retention(nodes: &Nodes, age: &str) -> anyhow::Result<()> {
    let body = json!({"age": age, "bytes": "64KiB"}).to_string();
    let set = |id: &u64| {
        let response = http::ask(
            nodes.addr(*id),
            "PUT",
            "/v1/history",
            &body,
            Duration::from_secs(2),
        );
        response.ok()?.json()["index"].as_str()?.parse().ok()
    };
    let index = try_wait_for("the window is set", PATIENCE, || {
        Ok(nodes.ids().iter().find_map(set))
    })?;
    wait_applied(nodes, index)
}

/// Ends the truncations, once every node has archived a part of its journal. Under faults, no leader may have lasted long enough to
/// propose one.
pub(crate) fn end_truncations(nodes: &Nodes) -> anyhow::Result<()> {
    let has_archived = |id: &u64| {
        let path = "/v1/history?consistency=follower";
        let response = http::ask(nodes.addr(*id), "GET", path, "", Duration::from_secs(2));
        response.is_ok_and(|response| {
            response.json()["closed_index"]
                .as_str()
                .is_some_and(|index| index != "0")
        })
    };
    try_wait_for("every node has archived entries", PATIENCE, || {
        Ok(nodes.ids().iter().all(has_archived).then_some(()))
    })?;
    set_retention(nodes, "forever")
}

/// Waits until every node has applied the same, and so all that was acknowledged: a node that is stopped before it heard that
/// the last entries are committed would leave a shorter log than the others.
pub(crate) fn converge(nodes: &Nodes) -> anyhow::Result<()> {
    let start = Instant::now();
    loop {
        let ids = nodes.ids().into_iter();
        let applied: BTreeSet<Option<u64>> = ids.map(|id| applied_by(nodes, id)).collect();
        if applied.len() == 1 && !applied.contains(&None) {
            return Ok(());
        }
        let waited = start.elapsed();
        anyhow::ensure!(
            waited < PATIENCE,
            "the nodes have applied {applied:?} after {waited:?}"
        );
        std::thread::sleep(Duration::from_millis(20));
    }
}

/// Records the membership that each node reports, as soon as it is the expected one or after a
/// timeout.
pub(crate) fn members(world: &World, nodes: &Nodes) {
    let start = Instant::now();
    let glance = Duration::from_millis(500);
    let said = |id: u64| {
        let response = http::ask(nodes.addr(id), "GET", "/v1/cluster", "", glance);
        response
            .ok()
            .and_then(|response| membership(&response.json()))
    };
    for node in nodes.ids() {
        let mut told = said(node);
        let is_so = |told: &Membership| nodes.membership().fits(told);
        while !told.as_ref().is_some_and(is_so) && start.elapsed() < PATIENCE {
            std::thread::sleep(Duration::from_millis(20));
            told = said(node);
        }
        if let Some(members) = told {
            world.say(&Happening::Members { node, members });
        }
    }
}

/// Returns the applied index of a node, if it responds.
fn applied_by(nodes: &Nodes, id: u64) -> Option<u64> {
    Endpoint::with_timeout(nodes.addr(id), Duration::from_millis(500)).applied_index()
}

/// Writes every key once more and reads it at every level.
pub(crate) fn final_phase(world: &Arc<World>, has_bank: bool, seed: u64) {
    world.say(&Happening::Phase("final".to_owned()));
    let mut random = Random::new(seed);
    let mut client = Client::new(Arc::clone(world), 1, seed, 0);
    let mut keys: Vec<Option<String>> = world.keys().into_iter().map(Some).collect();
    if has_bank {
        keys.push(None);
    }
    for key in keys {
        let call = match &key {
            None => bank::transfer(&mut random),
            Some(key) if export::is_set(key) => Call::Add(world.value()),
            Some(_) => Call::Write(world.value()),
        };
        let write = Planned::write(key.clone(), call);
        answered(world, &mut client, &mut random, &write);
        for level in Level::ALL {
            let read = Planned::read(key.clone(), level);
            answered(world, &mut client, &mut random, &read);
        }
    }
    read_ledgers(world, &mut client, &mut random);
}

/// Repeats an operation until it gets a response or the time is up. Each attempt of a write is a
/// new operation.
fn answered(
    world: &World,
    client: &mut Client,
    random: &mut Random,
    planned: &Planned,
) -> Option<Told> {
    const PHASE: &str = "in the final phase";
    // If all nodes have ended, each of a hundred operations would wait in vain. The run is red after the first one.
    if world.failures().iter().any(|what| what.starts_with(PHASE)) {
        return None;
    }
    let start = Instant::now();
    let mut planned = planned.clone();
    loop {
        if let Some(told) = client.perform(planned.clone(), None) {
            return Some(told);
        }
        if start.elapsed() > PATIENCE {
            world.fail(format!("{PHASE} {planned:?} is not answered"));
            return None;
        }
        if matches!(planned.call, Call::Book(_)) {
            planned = ledger::plain(world, random);
        }
        planned.call = match planned.call {
            Call::Write(_) => Call::Write(world.value()),
            Call::Add(_) => Call::Add(world.value()),
            other => other,
        };
        std::thread::sleep(Duration::from_millis(20));
    }
}

/// Stops all nodes, and writes their applied logs, the collected pieces and any corruption that was
/// found to `dir`.
pub(crate) fn collect(
    nodes: &mut Nodes,
    dir: &Path,
    binary: &Path,
    earlier: Collected,
    has_truncations: bool,
) -> anyhow::Result<()> {
    nodes.stop_all(PATIENCE)?;
    let mut damage = different_periods(nodes)?;
    let collected = collect_sound(nodes, dir, binary, earlier, has_truncations, &mut damage);
    leave(dir, &damage)?;
    collected
}

/// Collects the logs of the stopped nodes whose directories are intact.
fn collect_sound(
    nodes: &Nodes,
    dir: &Path,
    binary: &Path,
    mut earlier: Collected,
    has_truncations: bool,
    damage: &mut Vec<String>,
) -> anyhow::Result<()> {
    let mut ends = Vec::new();
    for id in nodes.ids() {
        let verified = verify(binary, &nodes.data_dir(id));
        let verified = verified.with_context(|| format!("node {id}"));
        if let Some(end) = unless_damaged(verified, damage)? {
            ends.push((id, end));
        }
    }
    // While they stop, one may apply an entry more than another. Only entries that all have are compared.
    let Some(until) = ends.iter().map(|(_, end)| end.applied).min() else {
        anyhow::ensure!(!damage.is_empty(), "a cluster without nodes");
        return Ok(());
    };
    let mut finals = Vec::new();
    let mut last_pieces = Vec::new();
    for (id, end) in &ends {
        let exported = export(binary, &nodes.data_dir(*id), until);
        let exported = exported.with_context(|| format!("node {id}"));
        let Some((lines, digest)) = unless_damaged(exported, damage)? else {
            continue;
        };
        // An export after a truncation lacks some outcomes.
        if !has_truncations {
            last_pieces.push(Piece {
                node: *id,
                from: end.first,
                upto: until,
                lines,
            });
        }
        finals.push(FinalState {
            node: *id,
            applied: until,
            digest,
            first: end.first,
            resumed_at: earlier.resumed_at.get(id).copied().unwrap_or(0),
            seals: end.seals,
            marks: Vec::new(),
        });
    }
    let floors = || ends.iter().map(|(_, end)| end.floor);
    mark_snapshots(nodes, binary, floors().max().unwrap_or(0), &mut finals)?;
    let finals = serde_json::to_string_pretty(&finals)? + "\n";
    fs::write(dir.join("final.json"), finals)?;
    last_pieces.append(&mut earlier.pieces);
    leave_logs(dir, &last_pieces)?;
    anyhow::ensure!(
        !has_truncations || floors().all(|floor| floor > 0),
        "a node has closed nothing"
    );
    // A leader that stops adds entries without commands, after the last look at the running nodes.
    let collected = last_pieces.iter().map(|piece| piece.upto).max();
    let holes = holes(
        &last_pieces,
        collected.filter(|_| has_truncations).unwrap_or(until),
    );
    // Missing entries may be in a damaged log.
    anyhow::ensure!(
        holes.is_empty() || !damage.is_empty(),
        "every node purged log indexes {holes:?} before they were collected"
    );
    Ok(())
}

/// Verifies the directory of each stopped node. Returns the digests at the last index that all have
/// applied.
pub(crate) fn digests(nodes: &Nodes, binary: &Path) -> anyhow::Result<Vec<(u64, String)>> {
    let ids = nodes.ids();
    let verified = ids.iter().map(|id| {
        let verified = verify(binary, &nodes.data_dir(*id));
        Ok(verified.with_context(|| format!("node {id}"))?.applied)
    });
    let applied = verified.collect::<anyhow::Result<Vec<u64>>>()?;
    let until = applied
        .into_iter()
        .min()
        .context("a cluster without nodes")?;
    let at = |id: &u64| Ok((until, export(binary, &nodes.data_dir(*id), until)?.1));
    ids.iter().map(at).collect()
}

/// Describes each period file whose bytes differ between two stopped nodes.
pub(crate) fn different_periods(nodes: &Nodes) -> anyhow::Result<Vec<String>> {
    let (mut known, mut different) = (BTreeMap::new(), Vec::new());
    for id in nodes.ids() {
        let months = fs::read_dir(nodes.data_dir(id).join("periods"));
        for month in months.into_iter().flatten() {
            for file in fs::read_dir(month?.path())? {
                let file = file?;
                let (name, hash) = (file.file_name(), blake3::hash(&fs::read(file.path())?));
                let (other, wanted) = *known.entry(name.clone()).or_insert((id, hash));
                if hash != wanted {
                    let name = name.display();
                    different.push(format!(
                        "period file {name} differs on nodes {other} and {id}"
                    ));
                }
            }
        }
    }
    Ok(different)
}

/// The log of each node in a file of its own, and each further piece of it in one more.
fn leave_logs(dir: &Path, pieces: &[Piece]) -> anyhow::Result<()> {
    let lines = pieces.iter().map(|piece| export::parse(&piece.lines));
    let mut lines: Vec<Vec<export::Line>> = lines.collect::<Result<_, _>>()?;
    export::find_first(lines.iter_mut().flatten());
    let tags = export::tags(lines.iter().flatten())?;
    let mut written: BTreeMap<u64, u64> = BTreeMap::new();
    for (piece, lines) in pieces.iter().zip(&lines) {
        let log = export::translate_piece(lines, &tags);
        let log = log.with_context(|| format!("node {}", piece.node))?;
        let number = written.entry(piece.node).or_default();
        let name = match *number {
            0 => format!("n{}.applied.jsonl", piece.node),
            more => format!("n{}-{more}.applied.jsonl", piece.node),
        };
        *number += 1;
        fs::write(dir.join("logs").join(name), log)?;
    }
    Ok(())
}

/// Records the digest of the newest snapshot of each node, and the digest of another node's journal
/// at the same index. No journal is archived beyond `floor`.
fn mark_snapshots(
    nodes: &Nodes,
    binary: &Path,
    floor: u64,
    finals: &mut [FinalState],
) -> anyhow::Result<()> {
    for at in 0..finals.len() {
        let (id, until) = (finals[at].node, finals[at].applied);
        let Some((index, digest)) = newest_snapshot(&nodes.data_dir(id).join("snapshots"))? else {
            continue;
        };
        if !(floor..=until).contains(&index) {
            continue;
        }
        let mark = |by: &str, digest: String| Mark {
            index,
            digest,
            by: by.to_owned(),
        };
        finals[at].marks.push(mark("snapshot", digest));
        let other = (at + 1) % finals.len();
        let (_, digest) = export(binary, &nodes.data_dir(finals[other].node), index)?;
        finals[other].marks.push(mark("journal", digest));
    }
    Ok(())
}

/// Index and digest of the newest complete snapshot in a directory of them.
fn newest_snapshot(dir: &Path) -> anyhow::Result<Option<(u64, String)>> {
    let mut newest = None;
    for entry in fs::read_dir(dir)? {
        // An unfinished snapshot does not count.
        let Ok(manifest) = quorate_storage::snapshot::read(&entry?.path()) else {
            continue;
        };
        let index = manifest.applied.log_id.map_or(0, |id| id.index);
        newest = newest.max(Some((index, hex::encode(manifest.applied.digest))));
    }
    Ok(newest)
}

// The books in the final phase: one more transfer, every ledger read whole at every level, and the whole history of
// accounts that clients know, the oldest among them.

/// Accounts of a page.
const PAGE: usize = 50;
/// The page size and the number of pages, which together cover all transfers of an account.
const TRANSFERS: (usize, usize) = (1000, 10);

/// Reads all ledgers, if the run has any.
pub(super) fn read_ledgers(world: &World, client: &mut Client, random: &mut Random) {
    let known = world.known();
    if !known.accounts.is_empty() {
        let post = ledger::plain(world, random);
        answered(world, client, random, &post);
    }
    for account in &known.accounts {
        let history = Planned::look(history(&account.id), Level::Follower);
        answered(world, client, random, &history);
    }
    for opened in &known.ledgers {
        for level in Level::ALL {
            let trial = Look::Trial(opened.id.clone());
            let list = Look::ListAccounts(Accounts {
                ledger: opened.id.clone(),
                after: None,
                code: None,
                limit: PAGE,
            });
            for look in [trial, list] {
                let mut planned = Planned::look(look, level);
                while let Some(told) = answered(world, client, random, &planned) {
                    match planned.next_page(&told) {
                        Some(next) => planned = next,
                        None => break,
                    }
                }
            }
        }
    }
}

/// Every transfer that moved an account.
fn history(account: &str) -> Look {
    let (limit, pages) = TRANSFERS;
    Look::ListTransfers(Transfers {
        account: account.to_owned(),
        side: "any".to_owned(),
        code: None,
        newest_first: false,
        limit,
        pages,
    })
}

// Reads the directories of stopped nodes with the commands of the program. An error is evidence
// against that node and not a failure of the harness, so the other nodes are still read.

/// The result of a check.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct Damage(String);

/// The result of a command on a node's directory. Damage is noted.
pub(super) fn unless_damaged<T>(
    asked: anyhow::Result<T>,
    damage: &mut Vec<String>,
) -> anyhow::Result<Option<T>> {
    match asked {
        Ok(told) => Ok(Some(told)),
        Err(error) if error.is::<Damage>() => {
            // One line each, as the file has them.
            damage.push(format!("{error:#}").replace('\n', ";"));
            Ok(None)
        }
        Err(error) => Err(error),
    }
}

/// Writes the findings, if any, to the directory of the run.
pub(super) fn leave(dir: &Path, damage: &[String]) -> anyhow::Result<()> {
    if !damage.is_empty() {
        fs::write(dir.join("damage.txt"), damage.join("\n") + "\n")?;
    }
    Ok(())
}

/// The facts about a directory: the applied index, the first index in its log, the last archived
/// index, and the number of index flushes.
pub(super) struct Verified {
    pub(super) applied: u64,
    pub(super) first: u64,
    pub(super) floor: u64,
    pub(super) seals: u64,
}

/// Verifies a directory with the program.
pub(super) fn verify(binary: &Path, data: &Path) -> anyhow::Result<Verified> {
    let output = Command::new(binary)
        .args(["verify", "-o", "json"])
        .arg(data)
        .output()?;
    let told = String::from_utf8_lossy(&output.stderr).into_owned();
    if !output.status.success() {
        let what = format!("verify: {}", told.trim());
        // It prints its findings, if it got that far.
        anyhow::ensure!(output.stdout.is_empty(), Damage(what));
        anyhow::bail!(what);
    }
    let found: Value = serde_json::from_slice(&output.stdout).context("verify")?;
    let number = |value: &Value, what: &'static str| -> anyhow::Result<u64> {
        Ok(value.as_str().context(what)?.parse()?)
    };
    Ok(Verified {
        applied: number(&found["state"]["applied_index"], "nothing is applied")?,
        first: number(&found["log"]["first"], "no log")?,
        floor: number(&found["state"]["closed_index"], "no closed index")?,
        seals: number(&found["state"]["seals"], "no count of seals")?,
    })
}

/// The applied log up to `until`, and the digest there.
pub(super) fn export(binary: &Path, data: &Path, until: u64) -> anyhow::Result<(String, String)> {
    let output = Command::new(binary)
        // Without a temporary directory, the export uses the store in memory, which shares no mistake with the store of the nodes.
        .env("TMPDIR", "/dev/null")
        .args(["log", "export", "--until", &until.to_string(), "--data-dir"])
        .arg(data)
        .output()?;
    let told = String::from_utf8(output.stderr)?;
    if !output.status.success() {
        let what = format!("log export: {}", told.trim());
        // A directory that verifies but cannot be read is damaged.
        anyhow::ensure!(output.status.code() != Some(1), Damage(what));
        anyhow::bail!(what);
    }
    let digest = told.trim().rsplit_once("digest ").context("no digest")?.1;
    Ok((String::from_utf8(output.stdout)?, digest.to_owned()))
}
