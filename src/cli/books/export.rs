//! The command `quorate books export`, which writes the files that `quorate books import` reads.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufWriter, Write as _};
use std::ops::Not;
use std::path::{Path, PathBuf};

use clap::Args;
use quorate_client::api::events::EventPage;
use quorate_client::api::ledgers::{AccountState, Freeze, Ledger, Limits};
use quorate_client::api::transfers::{TransactionBody, TransferBody};
use quorate_client::{Ask, Level};
use quorate_interchange::books::{DisputeState, Metadata};
use quorate_machine::calendar::parse_time;
use quorate_machine::decimal;
use quorate_machine::kinds::{Kind, Status};
use quorate_storage::directory::{self, keep_private};
use serde::Serialize;
use serde_json::json;

use crate::cli::Global;
use crate::cli::format::{decode, record_lines, tell};
use crate::cli::import::{
    ACCOUNTS, CREDIT, DEBIT, DiskMap, LEDGERS, Meter, Pages, TRANSFERS, check_whole, whole_list,
};
use crate::cli::new_file::NewFile;
use crate::cli::output::{Exit, Failure, Result, at, note};
use crate::cli::past::read_close;
use crate::cli::unit::Unit;

/// Write all ledgers, accounts and transfers into a folder, for another cluster or another database.
#[derive(Debug, Args)]
#[command(after_help = "Example:
  quorate books export books
  quorate books import books --endpoint https://other:7001

The files are ledgers.jsonl, accounts.jsonl and transfers.jsonl, with amounts in the unit of the asset. Stop all writers first:
the exit code is 10 if the books have changed during the export.")]
pub struct ExportBooks {
    /// The folder. It is created if necessary.
    folder: PathBuf,
    /// Replace the files that the folder has, after the new ones are complete.
    #[arg(long)]
    force: bool,
}

/// A file that gets its name only once it is complete.
struct Lines {
    file: NewFile,
    out: BufWriter<File>,
    count: u64,
}

impl Lines {
    fn create(folder: &Path, stem: &str, force: bool) -> Result<Lines> {
        let (file, out) = NewFile::create(&folder.join(format!("{stem}.jsonl")), force)?;
        Ok(Lines {
            file,
            out: BufWriter::new(out),
            count: 0,
        })
    }

    fn write(&mut self, row: &impl Serialize) -> Result {
        self.count += 1;
        let line = serde_json::to_string(row).expect("our own types are JSON");
        writeln!(self.out, "{line}").map_err(at(self.file.path()))
    }

    fn sync(&mut self) -> Result {
        let flushed = self.out.flush();
        let synced = flushed.and_then(|()| self.out.get_ref().sync_all());
        synced.map_err(at(self.file.path()))
    }
}

/// What the rows so far add up to, by the id of a ledger or an account.
#[derive(Default)]
struct Totals {
    account_rows: BTreeMap<String, u64>,
    transfer_rows: BTreeMap<String, u64>,
    /// The pending sums of the accounts themselves would contradict the rows as soon as a hold expires during the export.
    pending: BTreeMap<String, [u128; 2]>,
}

impl Totals {
    fn add(&mut self, posting: &TransferBody) {
        *self
            .transfer_rows
            .entry(posting.ledger.clone().unwrap_or_default())
            .or_default() += 1;
        if posting.status == Status::Held.name() {
            for (side, account) in [
                (DEBIT, &posting.debit_account),
                (CREDIT, &posting.credit_account),
            ] {
                self.pending.entry(account.clone()).or_default()[side] +=
                    posting.remaining.unwrap_or(posting.amount);
            }
        }
    }
}

/// The times at which the holds so far have expired, by their ids. A capture does not say whether it came too late for its hold.
#[derive(Default)]
struct Expiries(DiskMap<Option<u64>>);

impl Expiries {
    /// Takes the next posting, and returns what its hold reserved before it, as far as an import needs that.
    fn held_before(&mut self, posting: &TransferBody) -> Result<Option<u128>> {
        if posting.status == Status::Expired.name() {
            let end_ns = posting.expires_at.as_deref().and_then(parse_time);
            self.0.put(&*posting.id, end_ns)?;
        }
        let (true, Some(hold)) = (posting.excess, &posting.of_id) else {
            return Ok(posting.held_before);
        };
        let end_ns = self.0.get(hold)?.flatten();
        let is_late = end_ns.is_some() && end_ns <= parse_time(&posting.created_at);
        Ok(is_late.then_some(0))
    }
}

impl ExportBooks {
    pub async fn run(self, global: &Global) -> Result {
        let client = global.client()?;
        let (all, index) = whole_list::<Ledger>(global, "/v1/ledgers").await?;
        keep_private(&self.folder);
        directory::make(&self.folder).map_err(at(&self.folder))?;
        let [ledgers, accounts, transfers] = [LEDGERS, ACCOUNTS, TRANSFERS]
            .map(|stem| Lines::create(&self.folder, stem, self.force));
        let (mut ledgers, mut accounts, mut transfers) = (ledgers?, accounts?, transfers?);
        let scales = BTreeMap::from_iter(all.iter().map(|ledger| (&*ledger.id, ledger.scale)));
        let mut totals = Totals::default();
        let refusals = write_transfers(global, &scales, index, &mut transfers, &mut totals).await?;
        let mut pages = Pages::of("/v1/accounts");
        while let Some(page) = pages.next::<AccountState>(global, &client).await? {
            for body in page.data {
                *totals.account_rows.entry(body.ledger.clone()).or_default() += 1;
                let pending = totals.pending.remove(&body.id).unwrap_or_default();
                accounts.write(&AccountLine::new(body, pending))?;
            }
        }
        for ledger in &all {
            let close = read_close(global, &ledger.id).await?;
            let close = close.filter(|close| close.has_time_zone);
            let (time_zone, closed_before) =
                close.map(|close| (close.time_zone, close.before)).unzip();
            let Ledger {
                id, asset, scale, ..
            } = ledger;
            ledgers.write(&LedgerLine {
                id,
                asset,
                scale: *scale,
                time_zone,
                closed_before: closed_before.flatten(),
                account_rows: totals.account_rows.remove(id).unwrap_or_default(),
                transfer_rows: totals.transfer_rows.remove(id).unwrap_or_default(),
            })?;
        }
        let counts = [
            (LEDGERS, ledgers.count),
            (ACCOUNTS, accounts.count),
            (TRANSFERS, transfers.count),
        ];
        let has_changed = has_changed(global, index).await?;
        // A full disk must not leave new files beside old ones.
        let mut files = [ledgers, accounts, transfers];
        files.iter_mut().try_for_each(Lines::sync)?;
        files.into_iter().try_for_each(|lines| lines.file.keep())?;
        if refusals > 0 {
            note(&format!(
                "{refusals} refused transactions are left out, so their ids are free in another cluster"
            ));
        }
        let text = record_lines(&counts.map(|(name, count)| (name, count.to_string())));
        tell(global.output, &text, &json!(BTreeMap::from(counts)));
        if has_changed {
            let why = "the books have changed during the export, so the files may contradict each other: stop all writers, and repeat it";
            return Err(Failure::new(Exit::Incomplete, why));
        }
        Ok(())
    }
}

/// Writes the transfers up to the log entry `index`, and returns the number of refused transactions among them.
async fn write_transfers(
    global: &Global,
    scales: &BTreeMap<&str, u8>,
    index: u64,
    out: &mut Lines,
    totals: &mut Totals,
) -> Result<u64> {
    let (client, mut refusals) = (global.client()?, 0);
    let mut expiries = Expiries::default();
    let (mut pages, mut meter) = (
        Pages::of("/v1/transactions?sort=created_at"),
        Meter::new("exporting", index),
    );
    while let Some(page) = pages.next::<TransactionBody>(global, &client).await? {
        for transaction in page.data {
            if transaction.created_index > index {
                return Ok(refusals);
            }
            meter.at(transaction.created_index);
            if transaction.status == Status::Refused.name() {
                refusals += 1;
                continue;
            }
            for posting in &transaction.postings {
                check_whole(posting)?;
                let scale = posting.ledger.as_deref().and_then(|id| scales.get(id));
                let scale = scale.ok_or_else(|| {
                    Failure::refused(format!(
                        "{} has no ledger that the token may read",
                        posting.id
                    ))
                })?;
                totals.add(posting);
                let id = (transaction.postings.len() > 1).then_some(&*transaction.id);
                let held_before = expiries.held_before(posting)?;
                out.write(&PostingLine::new(posting, id, held_before, *scale))?;
            }
        }
    }
    Ok(refusals)
}

/// Returns true if the books have changed after the log entry `index`. The files have the time of each expiry, so that is no change.
async fn has_changed(global: &Global, index: u64) -> Result<bool> {
    let client = global.client()?;
    let epoch = client.feed_epoch().await;
    let epoch = epoch.map_err(|error| Failure::of(error, &client))?;
    let mut since = format!("{epoch}{index}");
    loop {
        let ask = Ask::read("/v1/feed", Level::Leader)
            .header("prefer", "closes")
            .param("since", Some(&since));
        let page: EventPage = decode(&global.ask(&ask).await?)?;
        let has_changed = page
            .events
            .iter()
            .any(|event| event.event != Status::Expired.name());
        if has_changed || !page.has_more {
            return Ok(has_changed);
        }
        since = page.since;
    }
}

#[derive(Serialize)]
struct LedgerLine<'a> {
    id: &'a str,
    asset: &'a str,
    scale: u8,
    #[serde(skip_serializing_if = "Option::is_none")]
    time_zone: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    closed_before: Option<String>,
    account_rows: u64,
    transfer_rows: u64,
}

#[derive(Serialize)]
struct AccountLine {
    id: String,
    ledger: String,
    balance: String,
    debits_pending: String,
    credits_pending: String,
    code: u32,
    normal_side: String,
    #[serde(flatten)]
    limits: Limits,
    #[serde(skip_serializing_if = "Option::is_none")]
    credit_limit: Option<String>,
    closed: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    frozen: Option<Freeze>,
    /// Absent if the metadata has the time from an earlier move.
    #[serde(skip_serializing_if = "Option::is_none")]
    created_at: Option<String>,
    metadata: Metadata,
}

impl AccountLine {
    fn new(body: AccountState, pending: [u128; 2]) -> AccountLine {
        let (unit, account) = (Unit::of_account(&body.account), body.account);
        AccountLine {
            id: account.id,
            ledger: account.ledger,
            balance: account.balance.display,
            debits_pending: unit.number(pending[DEBIT]),
            credits_pending: unit.number(pending[CREDIT]),
            code: account.code,
            normal_side: account.normal_side,
            limits: account.limits,
            credit_limit: body.credit_limit.map(|limit| unit.number(limit)),
            closed: body.closed,
            frozen: body.frozen,
            created_at: (!body.metadata.contains_key("created_at")).then_some(account.created_at),
            metadata: body.metadata,
        }
    }
}

#[derive(Serialize)]
struct PostingLine<'a> {
    id: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    transaction: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    date: Option<&'a str>,
    kind: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    of: Option<&'a str>,
    ledger: Option<&'a str>,
    debit_account: &'a str,
    credit_account: &'a str,
    amount: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    change: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    held_before: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    held_after: Option<String>,
    code: u32,
    status: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    name: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    role: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    part_of: Option<&'a str>,
    #[serde(skip_serializing_if = "Not::not")]
    keep: bool,
    #[serde(skip_serializing_if = "Not::not")]
    excess: bool,
    #[serde(skip_serializing_if = "Not::not")]
    forced: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    reversal: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    chargeback: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    dispute: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    refunded: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    remaining: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    expires_at: Option<&'a str>,
    /// This field and the next one are absent if the metadata has their values from an earlier move.
    #[serde(skip_serializing_if = "Option::is_none")]
    created_at: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    author: Option<&'a str>,
    metadata: Option<&'a Metadata>,
}

impl<'a> PostingLine<'a> {
    fn new(
        body: &'a TransferBody,
        transaction: Option<&'a str>,
        held_before: Option<u128>,
        scale: u8,
    ) -> PostingLine<'a> {
        let number = |minor| decimal::format(minor, scale);
        let lacks = |name: &str| {
            body.metadata
                .as_ref()
                .is_none_or(|pairs| !pairs.contains_key(name))
        };
        let withdrawn = (body.chargeback == Some(true)).then_some(DisputeState::Withdrawn.name());
        let (is_refund, dispute) = (
            body.kind() == Kind::Refund,
            body.dispute.as_deref().or(withdrawn),
        );
        PostingLine {
            id: &body.id,
            transaction,
            date: body.date.as_deref(),
            kind: body.kind().name(),
            of: body.of_id.as_deref().or(body.of.as_deref()),
            ledger: body.ledger.as_deref(),
            debit_account: &body.debit_account,
            credit_account: &body.credit_account,
            amount: number(body.amount),
            change: body.change.map(|change| {
                let sign = if change.is_negative { "-" } else { "" };
                format!("{sign}{}", number(change.size))
            }),
            held_before: held_before.map(number),
            held_after: body.held_after.map(number),
            code: body.code,
            status: &body.status,
            name: body.name.as_deref(),
            role: body.role.as_deref(),
            part_of: body.part_of.as_deref(),
            keep: body.keep.unwrap_or_default(),
            excess: body.excess,
            forced: body.forced,
            reversal: is_refund.then_some(body.reversal),
            chargeback: (is_refund && body.forced && !body.reversal).then_some(dispute.is_some()),
            dispute,
            refunded: body.refunded.map(number),
            remaining: body.remaining.map(number),
            expires_at: body.expires_at.as_deref(),
            created_at: (body.date.is_none() || lacks("created_at")).then_some(&*body.created_at),
            author: body.author.as_deref().filter(|_| lacks("author")),
            metadata: body.metadata.as_ref(),
        }
    }
}
