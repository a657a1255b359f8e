//! The command `quorate transfer batch`, which posts the transfers of a file in batches.

use std::collections::BTreeSet;
use std::hash::{BuildHasher as _, RandomState};

use clap::Args;
use quorate_client::api::batch::{BatchFate, BatchResults};
use quorate_client::ledgers::{Batch, NewTransfer};
use quorate_interchange::{Amount, Problem, Transfer, Unreadable, check_links, metadata_len};
use quorate_machine::{BATCH_LEN_MAX, SCALE_MAX};
use serde::{Deserialize, Serialize};

use super::cluster::find_accounts;
use super::dates::Todays;
use super::input::{SourceFile, fail_if_any, named_unit, send_nothing_if_any, unusable};
use super::meter::Meter;
use super::preview::{self, Existing};
use super::rehearsal::Rehearsal;
use super::scratch::{DiskMap, Stored, Tape, groups};
use super::send::{Results, RowResult};
use crate::cli::Global;
use crate::cli::format::decode;
use crate::cli::output::{Exit, Failure, Result};

/// Maximum size of a batch as JSON, in bytes. It is below the limit that a node has by default, which is 8 MiB.
const BATCH_BYTES_MAX: usize = 7 << 20;

/// Post the transfers in a file, in batches.
#[derive(Debug, Args)]
#[command(after_help = "Examples:
  quorate transfer batch transfers.csv --dry-run
  quorate transfer batch transfers.csv
  quorate transfer batch from-a-spreadsheet.csv --decimal
  generate | quorate transfer batch - -o jsonl >results.jsonl

A CSV file has a heading with the columns id, debit_account, credit_account and amount, and optionally code, linked, date and
metadata.NAME. Each line of a JSONL file is a transfer as the API takes it. Files from `transfer list -o csv` and `-o jsonl` can be
posted too, unless they contain transactions, holds, captures, voids, refunds, names or forced transfers. Their rows keep their dates.

An amount such as 12.50 is in the unit of the asset, and needs its point unless the scale is 0. For a file with whole numbers, name
their unit: --decimal if 12 means 12.00, and --minor-units or the column amount_minor if it means 0.12.

Nothing is sent if a row cannot be read or an account does not exist. Batches follow each other in order, and linked transfers stay
in one batch. The command stops at the first batch that fails. It is safe to run it again: transfers that were posted are found by
their ids. The exit code is 5 if any transfer was refused, and 10 if the command stopped after some batches.")]
pub struct Import {
    #[command(flatten)]
    source: SourceFile,
    /// All amounts are in the unit of the asset, also 12 and 12,50. Their decimal places are those of the ledger. PLACES is only for
    /// ledgers of scale 0 that count a smaller unit, such as cents.
    #[arg(
        long,
        value_name = "PLACES",
        num_args = 0..=1,
        require_equals = true,
        default_missing_value = "ledger",
        value_parser = scale
    )]
    decimal: Option<Scale>,
    /// All amounts are in minor units, such as cents.
    #[arg(long, conflicts_with = "decimal")]
    minor_units: bool,
    /// Show new transfers, refusals, and the sums of each account and ledger, and post nothing.
    #[arg(long)]
    dry_run: bool,
    /// Send transfers that were refused by an earlier run again, as ID.retry-1, ID.retry-2 and so on.
    #[arg(long, conflicts_with = "dry_run")]
    retry_refused: bool,
    /// Maximum number of transfers in a request.
    #[arg(
        long,
        default_value_t = BATCH_LEN_MAX as u64,
        value_parser = clap::value_parser!(u64).range(1..=BATCH_LEN_MAX as u64)
    )]
    batch: u64,
}

/// The number of decimal places of the amounts in a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Scale {
    OfLedger,
    Given(u8),
}

fn scale(text: &str) -> Result<Scale, String> {
    if text == "ledger" {
        return Ok(Scale::OfLedger);
    }
    let places = text.parse().ok().filter(|places| *places <= SCALE_MAX);
    places
        .map(Scale::Given)
        .ok_or_else(|| format!("not a number from 0 to {SCALE_MAX}"))
}

/// The problems of a file that each row alone does not show. Only the first kind that has any is reported.
#[derive(Default)]
struct Problems {
    across_rows: Unreadable,
    missing_accounts: Unreadable,
    other_ledgers: Unreadable,
    amounts: Unreadable,
    /// Set if the scale of an amount is found through its accounts, which must then exist even for a dry run.
    needs_scales: bool,
}

impl Import {
    /// Reads the file, sends its transfers, and prints the results.
    pub async fn run(self, global: &Global) -> Result {
        let mut accounts = Rehearsal::new()?;
        let rows = self.read(global, &mut accounts).await?;
        if self.dry_run {
            return preview::run(global, accounts, chains(rows.iter()), Existing::Among).await;
        }
        let mut sender = BatchSender {
            global,
            len_max: self.len_max(),
            results: Results::new(global.output, 0),
        };
        sender.results.batches = Some(0);
        let sent = sender.send_all(&rows, self.retry_refused).await;
        let advice = ". Some were refused earlier, and their ids stay refused: --retry-refused sends them again under new ids";
        let advice = if sent == Ok(true) { advice } else { "" };
        sender.results.end(sent.map(drop), "transfers", advice)
    }

    fn len_max(&self) -> usize {
        usize::try_from(self.batch).expect("bounded above")
    }

    /// Returns the transfers in posting order, with their amounts in minor units. Adds their accounts to `accounts`.
    async fn read(&self, global: &Global, accounts: &mut Rehearsal) -> Result<Tape<Transfer>> {
        let mut input = self
            .source
            .open(named_unit(self.decimal.is_some(), self.minor_units))?;
        let (mut rows, mut problems, mut todays) =
            (Tape::default(), Problems::default(), Todays::default());
        let (mut firsts, mut is_export, mut has_links) = (Firsts::default(), true, false);
        while let Some(mut piece) = input.next_rows::<Transfer>()? {
            for row in &piece {
                problems.across_rows.note(row.line, firsts.check(row)?);
                (is_export, has_links) =
                    (is_export && row.position.is_some(), has_links || row.linked);
            }
            // The rest of a wrong file is read only for its problems.
            if input.reader.problems().count + problems.across_rows.count > 0 {
                continue;
            }
            let read = async {
                add_accounts(global, accounts, &piece).await?;
                todays.keep_dates(global, accounts, &mut piece).await
            };
            read.await
                .map_err(|failure| failure.within("nothing was sent"))?;
            for mut row in piece {
                self.convert(&mut row, accounts, &mut problems)?;
                rows.push(row)?;
            }
        }
        let name = input.finish()?;
        if is_export {
            let position =
                |(index, seq): (u64, u32)| [&index.to_be_bytes()[..], &seq.to_be_bytes()].concat();
            let sorted = rows.sorted_by(|row| row.position.map(position).unwrap_or_default())?;
            let copies = groups(sorted.iter(), |copies, next| next.is_copy_of(&copies[0]));
            rows = Tape::of(copies.map(|copies| Ok(copies?.swap_remove(0))))?;
        }
        let mut too_long = None;
        if has_links && problems.across_rows.count == 0 {
            for chain in chains(rows.iter()) {
                let chain = chain?;
                check_links(&chain, &mut problems.across_rows);
                if !Load::of(&chain).fits(self.len_max()) {
                    too_long.get_or_insert(chain[0].id.clone());
                }
            }
        }
        self.report(&name, problems, accounts)?;
        too_long.map_or(Ok(rows), |id| {
            Err(unusable(&format!(
                "{name}: the linked transfers from {id:?} on do not fit into one batch"
            )))
        })
    }

    /// Checks `row` against its accounts, and converts its amount to minor units.
    fn convert(&self, row: &mut Transfer, accounts: &Rehearsal, problems: &mut Problems) -> Stored {
        let mut ledgers = [None; 2];
        for (ledger, id) in ledgers.iter_mut().zip(row.accounts()) {
            *ledger = accounts
                .handles
                .get(id)?
                .map(|handle| &accounts.ledgers[handle.ledger]);
        }
        let sides = || row.accounts().into_iter().zip(ledgers);
        if let Some((id, _)) = sides().find(|(_, ledger)| ledger.is_none()) {
            problems.missing_accounts.add(Problem::new(
                row.line,
                format!("the account {id} does not exist"),
            ));
        }
        let checked = sides()
            .try_for_each(|(id, own)| own.map_or(Ok(()), |own| row.check_ledger(id, &own.id)));
        problems.other_ledgers.note(row.line, checked);
        let scale = match self.decimal {
            Some(Scale::Given(places)) => places,
            Some(Scale::OfLedger) | None => {
                problems.needs_scales |= matches!(row.amount, Amount::Major(_));
                ledgers[0].map_or(0, |ledger| ledger.unit.scale)
            }
        };
        let minor = row.amount.minor(scale).map_err(|why| {
            if row.amount.lacks_point() {
                format!("{why}. --decimal or --minor-units names the unit of the whole file")
            } else {
                why
            }
        });
        row.amount = Amount::Minor(problems.amounts.note(row.line, minor).unwrap_or_default());
        Ok(())
    }

    /// Fails with the first kind of `problems` that the file `name` has.
    fn report(&self, name: &str, problems: Problems, accounts: &Rehearsal) -> Result {
        send_nothing_if_any(name, problems.across_rows, Exit::Usage)?;
        if !self.dry_run || problems.needs_scales {
            let advice = "nothing was sent, and all ids are free. Correct the file or create the accounts, then run the command again";
            fail_if_any(name, problems.missing_accounts, Exit::NotFound)
                .map_err(|failure| failure.with_remedy(Some(advice)))?;
        }
        send_nothing_if_any(name, problems.other_ledgers, Exit::Usage)?;
        // The option would multiply or divide amounts, unless all ledgers have the scale 0 and count a smaller unit.
        if let Some(Scale::Given(places)) = self.decimal
            && accounts.ledgers.iter().any(|ledger| ledger.unit.scale > 0)
            && let Some(other) = accounts
                .ledgers
                .iter()
                .find(|ledger| ledger.unit.scale != places)
        {
            return Err(unusable(&format!(
                "--decimal={places} turns 1 into 1{} minor units, but the ledger {} has {} decimal places. --decimal alone takes those of each ledger",
                "0".repeat(places.into()),
                other.id,
                other.unit.scale
            )));
        }
        send_nothing_if_any(name, problems.amounts, Exit::Usage)
    }
}

/// The line of the first row with each id, and a hash of its values.
#[derive(Default)]
struct Firsts {
    by_id: DiskMap<(usize, u64)>,
    hasher: RandomState,
}

impl Firsts {
    /// Adds `row`, and checks it if its id has come before.
    fn check(&mut self, row: &Transfer) -> Stored<Result<(), String>> {
        let values = (
            row.accounts(),
            &row.amount,
            row.code,
            row.linked,
            &row.metadata,
        );
        let hash = self
            .hasher
            .hash_one((values, &row.ledger, row.dated, row.position));
        let Some((line, first_hash)) = self.by_id.get(&row.id)? else {
            return self.by_id.put(&*row.id, (row.line, hash)).map(Ok);
        };
        Ok(row.check_repetition(line, hash == first_hash))
    }
}

/// Adds the accounts of `rows` that the cluster has and `accounts` lacks.
async fn add_accounts(global: &Global, accounts: &mut Rehearsal, rows: &[Transfer]) -> Result {
    let mut missing = Vec::new();
    for id in BTreeSet::from_iter(rows.iter().flat_map(Transfer::accounts)) {
        if accounts.handles.get(id)?.is_none() {
            missing.push(id);
        }
    }
    for state in find_accounts(global, &missing).await?.values() {
        accounts.add_present(state)?;
    }
    Ok(())
}

/// Returns the chains of `rows`. A transfer that is not linked to another one is a chain too.
fn chains(
    rows: impl Iterator<Item = Stored<Transfer>>,
) -> impl Iterator<Item = Stored<Vec<Transfer>>> {
    groups(rows, |chain, _| chain[chain.len() - 1].linked)
}

/// The size of a batch, as its limits count it.
#[derive(Clone, Copy, Default)]
struct Load {
    transfers: usize,
    bytes: usize,
}

impl Load {
    fn of(rows: &[Transfer]) -> Load {
        Load::default().plus(rows)
    }

    /// Adds `rows` with the length of their JSON. Ids need no escapes.
    fn plus(mut self, rows: &[Transfer]) -> Load {
        const FIELDS: &str =
            r#"{"id":"","debit_account":"","credit_account":"","amount_minor":"","code":},"#;
        let digits = |number: u128| number.checked_ilog10().unwrap_or(0) as usize + 1;
        for row in rows {
            self.transfers += 1;
            self.bytes +=
                FIELDS.len() + row.id.len() + row.debit_account.len() + row.credit_account.len();
            self.bytes += digits(row.minor_units()) + digits(row.code.into());
            self.bytes += usize::from(row.linked) * r#","linked":true"#.len();
            if !row.metadata.is_empty() {
                self.bytes += r#","metadata":"#.len() + metadata_len(&row.metadata);
            }
        }
        self
    }

    fn fits(self, len_max: usize) -> bool {
        self.transfers <= len_max && self.bytes <= BATCH_BYTES_MAX
    }
}

/// A chain to send.
#[derive(Clone, Serialize, Deserialize)]
struct Attempt {
    rows: Vec<Transfer>,
    /// The place of its first row among all.
    place: u64,
    /// If it was sent before: for each row, its result and the number of its ids that stay refused.
    earlier: Vec<(BatchFate, u32)>,
}

impl Attempt {
    /// Returns the transfers to send. A new id is derived from the old one, so a repetition of the command finds the transfers that
    /// were posted under new ids, and posts nothing twice.
    fn transfers(&self) -> impl Iterator<Item = NewTransfer> {
        self.rows
            .iter()
            .enumerate()
            .map(|(place, row)| NewTransfer {
                id: match self.earlier.get(place) {
                    Some((_, tries @ 1..)) => format!("{}.retry-{tries}", row.id),
                    _ => row.id.clone(),
                },
                debit_account: row.debit_account.clone(),
                credit_account: row.credit_account.clone(),
                amount: row.minor_units(),
                code: row.code,
                linked: row.linked,
                metadata: row.metadata.clone(),
            })
    }
}

/// Divides `chains` into full batches, and splits none of them.
fn batches(
    chains: impl Iterator<Item = Stored<Attempt>>,
    len_max: usize,
) -> impl Iterator<Item = Stored<Vec<Attempt>>> {
    let mut load = Load::default();
    groups(chains, move |batch, next| {
        if let [first] = batch {
            load = Load::of(&first.rows);
        }
        load = load.plus(&next.rows);
        load.fits(len_max)
    })
}

struct BatchSender<'a> {
    global: &'a Global,
    len_max: usize,
    results: Results,
}

impl BatchSender<'_> {
    /// Sends all `rows`. Returns true if some stay refused because an earlier run has used up their ids.
    async fn send_all(&mut self, rows: &Tape<Transfer>, retries: bool) -> Result<bool> {
        let (mut meter, mut again, mut count) = (
            Meter::new("posting", rows.len()).without_log(),
            Tape::default(),
            0,
        );
        let chains = chains(rows.iter()).map(|rows| {
            let (rows, place) = (rows?, count);
            count += rows.len() as u64;
            let earlier = Vec::new();
            Ok(Attempt {
                rows,
                place,
                earlier,
            })
        });
        for batch in batches(chains, self.len_max) {
            let (batch, done) = (batch?, self.results.count());
            let end = done
                + batch
                    .iter()
                    .map(|chain| chain.rows.len() as u64)
                    .sum::<u64>();
            let which = format!(
                "transfers {} to {end}, after {done} that are done",
                done + 1
            );
            self.send(batch, &mut again)
                .await
                .map_err(|failure| failure.within(&which))?;
            meter.at(end);
        }
        while retries && again.len() > 0 {
            for batch in batches(std::mem::take(&mut again).iter(), self.len_max) {
                let sent = self.send(batch?, &mut again).await;
                sent.map_err(|failure| failure.within("sending refused transfers again"))?;
            }
        }
        Ok(again.len() > 0)
    }

    /// Sends one batch. Adds its chains with an id that was refused before to `again`.
    async fn send(&mut self, batch: Vec<Attempt>, again: &mut Tape<Attempt>) -> Result {
        let request = Batch::new(batch.iter().flat_map(Attempt::transfers).collect());
        let answer = self.global.ask(&request.ask()?).await?;
        let results = decode::<BatchResults<RowResult>>(&answer).map(|body| body.results);
        let mut results = results
            .map_err(|_| Failure::new(Exit::Unknown, "the answer to a batch has no results"))?
            .into_iter();
        self.results.batches = self.results.batches.map(|count| count + 1);
        for mut chain in batch {
            let (earlier, mut is_used_up) = (std::mem::take(&mut chain.earlier), false);
            for (offset, row) in (0..chain.rows.len()).zip(&mut results) {
                let (place, fate) = (chain.place + offset as u64, row.value.result);
                let mut tries = u32::from(row.value.refused_at.is_some());
                is_used_up |= tries > 0;
                if let Some(&(earlier_fate, earlier_tries)) = earlier.get(offset) {
                    self.results.withdraw(place, earlier_fate);
                    tries += earlier_tries;
                }
                chain.earlier.push((fate, tries));
                self.results.add(place, fate, || row);
            }
            if is_used_up {
                again.push(chain)?;
            }
        }
        self.results.print_lines();
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the number of transfers in each batch.
    fn lengths(rows: impl Iterator<Item = Transfer>, len_max: usize) -> Vec<usize> {
        let chains = chains(rows.map(Ok)).map(|rows| Ok(attempt(rows?)));
        let length =
            |batch: Stored<Vec<Attempt>>| batch.unwrap().iter().map(|chain| chain.rows.len()).sum();
        batches(chains, len_max).map(length).collect()
    }

    fn attempt(rows: Vec<Transfer>) -> Attempt {
        Attempt {
            rows,
            place: 0,
            earlier: Vec::new(),
        }
    }

    fn row(linked: bool, note: &str) -> Transfer {
        Transfer {
            id: "t1".to_owned(),
            amount: Amount::Minor(note.len() as u128),
            linked,
            metadata: [("k".to_owned(), note.to_owned())]
                .into_iter()
                .filter(|_| !note.is_empty())
                .collect(),
            ..Transfer::default()
        }
    }

    #[test]
    fn batches_are_full_but_no_chain_is_split() {
        let of = |linked: &[bool], max| lengths(linked.iter().map(|linked| row(*linked, "")), max);
        assert_eq!(of(&[], 2), [0; 0]);
        assert_eq!(of(&[false; 5], 2), [2, 2, 1]);
        assert_eq!(of(&[false, true, false, false], 2), [1, 2, 1]);
        assert_eq!(of(&[true, false, true, false], 2), [2, 2]);
        assert_eq!(of(&[false, true, true, false, false], 3), [1, 3, 1]);
    }

    #[test]
    fn a_batch_is_bounded_by_the_exact_length_of_its_json() {
        let rows = vec![row(true, "a \"b\" \u{e9} and more"), row(false, "")];
        let json = serde_json::to_vec(&Vec::from_iter(attempt(rows.clone()).transfers())).unwrap();
        assert_eq!(Load::of(&rows).bytes, json.len() - "[".len());
        let heavy = row(false, &"x".repeat(BATCH_BYTES_MAX / 2 - 1000));
        assert_eq!(lengths(std::iter::repeat_n(heavy, 5), 100), [2, 2, 1]);
    }

    #[test]
    fn decimal_places_are_those_of_the_ledger_or_a_number() {
        assert_eq!(scale("ledger"), Ok(Scale::OfLedger));
        assert_eq!(scale("2"), Ok(Scale::Given(2)));
        assert!(scale("39").is_err() && scale("x").is_err());
    }
}
