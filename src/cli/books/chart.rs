//! The chart of accounts: the ledgers and accounts of the files, beside those that the cluster has already.

use std::collections::BTreeMap;

use quorate_client::api::ledgers::{AccountState, Ledger, Limits};
use quorate_interchange::books::{AccountRow, LedgerRow, Metadata, check_metadata};
use quorate_machine::day::Day;
use quorate_machine::zone::Zone;
use quorate_machine::{Freeze, NormalSide, decimal};
use serde::{Deserialize, Serialize};

use super::files::{ACCOUNTS, Folder, LEDGERS, now_ns};
use super::held::{Held, PENDING};
use super::scratch::{DiskMap, Tape};
use crate::cli::Global;
use crate::cli::import::{find_accounts, whole_list};
use crate::cli::output::{Failure, Result};
use crate::cli::past::read_close;

/// The places of the two sides in each pair.
pub const DEBIT: usize = 0;
pub const CREDIT: usize = 1;

/// A ledger that the books use.
pub struct ChartLedger {
    /// What it must be at the end.
    pub row: LedgerRow,
    pub exists: bool,
    /// The time zone and the first open day that it has in the cluster.
    pub present_zone: Option<Zone>,
    pub first_open: Option<Day>,
    /// The sum of all its debits.
    pub total: u128,
    /// The numbers of its rows that were read.
    pub account_rows: u64,
    pub transfer_rows: u64,
}

impl ChartLedger {
    pub fn zone(&self) -> Option<Zone> {
        self.row.time_zone.or(self.present_zone)
    }
}

/// An account of the file, with what the cluster lacks of it.
#[derive(Serialize, Deserialize)]
pub struct ChartAccount {
    pub line: usize,
    pub id: String,
    pub ledger: usize,
    pub code: u32,
    pub limits: Limits,
    /// The normal side, unless the limits imply it.
    pub named_side: Option<NormalSide>,
    pub is_new: bool,
    /// This field and the next four have only what must be set.
    pub adds_limits: bool,
    pub credit_limit: Option<u128>,
    pub metadata: Metadata,
    pub closes: bool,
    pub freeze: Option<Freeze>,
    /// The balance that the user expects, as the API displays it.
    pub balance: Option<String>,
    /// The pending sums that the user expects.
    pub pending: [Option<u128>; 2],
}

/// All that decides whether an account accepts a posting.
#[derive(Serialize, Deserialize)]
pub struct Funds {
    pub ledger: usize,
    /// For each side, whether it must not exceed the other one.
    pub is_limited: [bool; 2],
    pub normal_side: NormalSide,
    pub credit_limit: u128,
    pub posted: [u128; 2],
    pub pending: [u128; 2],
    /// Its open holds in the files.
    pub held: [Held; 2],
    /// Its state in the cluster.
    pub is_closed: bool,
    pub is_frozen: [bool; 2],
}

impl Funds {
    /// Returns true if `side` is beyond its limit.
    pub fn exceeds(&self, side: usize) -> bool {
        let counted = self.posted[side].saturating_add(self.pending[side]);
        self.is_limited[side] && counted > self.posted[1 - side].saturating_add(self.credit_limit)
    }

    /// Returns the balance on the normal side, as the API displays it.
    pub fn balance(&self, scale: u8) -> String {
        let side = match self.normal_side {
            NormalSide::Debit => DEBIT,
            NormalSide::Credit => CREDIT,
        };
        let (more, less) = (self.posted[side], self.posted[1 - side]);
        signed(more < less, more.abs_diff(less), scale)
    }
}

fn signed(is_negative: bool, units: u128, scale: u8) -> String {
    let sign = if is_negative && units > 0 { "-" } else { "" };
    format!("{sign}{}", decimal::format(units, scale))
}

/// Adds `value` to `metadata` under `name`. Returns false if the name has another value, or if there is no room.
pub fn keep_as_metadata(metadata: &mut Metadata, name: &str, value: String) -> bool {
    if let Some(own) = metadata.get(name) {
        return *own == value;
    }
    metadata.insert(name.to_owned(), value);
    let fits = check_metadata(metadata).is_ok();
    if !fits {
        metadata.remove(name);
    }
    fits
}

pub struct Chart {
    /// The name of the file of accounts.
    pub name: String,
    /// A log index from before the accounts were read.
    pub index: u64,
    pub ledgers: Vec<ChartLedger>,
    places: BTreeMap<String, usize>,
    /// The ledgers of the cluster that the books have not named so far.
    others: BTreeMap<String, Ledger>,
    pub accounts: Tape<ChartAccount>,
    pub funds: DiskMap<Funds>,
    /// Number of values that found no room in the metadata of their rows.
    pub unkept: u64,
    pub has_all_balances: bool,
}

impl Chart {
    pub async fn read(global: &Global, folder: &Folder) -> Result<Chart> {
        let mut file = folder.open::<AccountRow>(ACCOUNTS)?;
        let (present, index) =
            whole_list::<Ledger>(global, &global.client()?, "/v1/ledgers").await?;
        let mut chart = Chart {
            name: file.name.clone(),
            index,
            ledgers: Vec::new(),
            places: BTreeMap::new(),
            others: BTreeMap::from_iter(
                present
                    .into_iter()
                    .map(|ledger| (ledger.id.clone(), ledger)),
            ),
            accounts: Tape::new()?,
            funds: DiskMap::new()?,
            unkept: 0,
            has_all_balances: true,
        };
        chart.read_ledgers(global, folder).await?;
        while let Some(rows) = file.next_rows()? {
            let present =
                find_accounts(global, &Vec::from_iter(rows.iter().map(|row| &*row.id))).await?;
            for row in rows {
                let (line, body) = (row.line, present.get(&row.id));
                if chart.funds.get(&row.id)?.is_some() {
                    file.refuse(
                        line,
                        format!("the account {} stands in an earlier row too", row.id),
                    );
                    continue;
                }
                let Some(ledger) = chart.find_ledger(global, &row.ledger).await? else {
                    file.refuse(
                        line,
                        format!(
                            "the ledger {} is neither in {LEDGERS}.csv nor in the cluster",
                            row.ledger
                        ),
                    );
                    continue;
                };
                match chart.account(folder, row, ledger, body) {
                    Ok((account, funds)) => {
                        chart.accounts.push(&account)?;
                        chart.funds.insert(account.id, funds)?;
                    }
                    Err(why) => file.refuse(line, why),
                }
            }
        }
        let name = file.finish()?;
        if chart.accounts.len() == 0 {
            return Err(Failure::usage(format!("{name} has no accounts")));
        }
        chart.check_rows(&name, "account_rows", |ledger| {
            [ledger.account_rows, ledger.row.account_rows]
        })?;
        Ok(chart)
    }

    /// Fails if the file `name` has fewer rows of a ledger than its `column` states. `counts` returns these two numbers.
    pub fn check_rows(
        &self,
        name: &str,
        column: &str,
        counts: fn(&ChartLedger) -> [u64; 2],
    ) -> Result {
        for ledger in &self.ledgers {
            let [found, stated] = counts(ledger);
            if found < stated {
                return Err(Failure::usage(format!(
                    "{name} has only {found} of the {stated} rows of the ledger {}: export it again. If you have removed rows on purpose, remove {column} too",
                    ledger.row.id
                )));
            }
        }
        Ok(())
    }

    async fn read_ledgers(&mut self, global: &Global, folder: &Folder) -> Result {
        let Some(mut file) = folder.open_if_present::<LedgerRow>(LEDGERS)? else {
            return Ok(());
        };
        while let Some(rows) = file.next_rows()? {
            for row in rows {
                if self.places.contains_key(&row.id) {
                    file.refuse(
                        row.line,
                        format!("the ledger {} stands in an earlier row too", row.id),
                    );
                    continue;
                }
                let place = match self.find_ledger(global, &row.id).await? {
                    Some(place) => place,
                    None => self.add_ledger(ChartLedger {
                        row: row.clone(),
                        exists: false,
                        present_zone: None,
                        first_open: None,
                        total: 0,
                        account_rows: 0,
                        transfer_rows: 0,
                    }),
                };
                let ledger = &mut self.ledgers[place];
                if let Err(why) = check_ledger(&row, ledger) {
                    file.refuse(row.line, why);
                }
                ledger.row = row;
            }
        }
        file.finish().map(drop)
    }

    /// Returns the place of the ledger `id`, if the books or the cluster have it.
    async fn find_ledger(&mut self, global: &Global, id: &str) -> Result<Option<usize>> {
        let Some(present) = self.others.remove(id) else {
            return Ok(self.places.get(id).copied());
        };
        let close = read_close(global, id).await?;
        let close = close.filter(|close| close.has_time_zone);
        Ok(Some(
            self.add_ledger(ChartLedger {
                row: LedgerRow {
                    id: present.id,
                    asset: present.asset,
                    scale: present.scale,
                    ..LedgerRow::default()
                },
                exists: true,
                present_zone: close
                    .as_ref()
                    .and_then(|close| Zone::parse(&close.time_zone)),
                first_open: close.and_then(|close| Day::parse(&close.before?)),
                total: present.totals.debits_posted,
                account_rows: 0,
                transfer_rows: 0,
            }),
        ))
    }

    fn add_ledger(&mut self, ledger: ChartLedger) -> usize {
        self.places
            .insert(ledger.row.id.clone(), self.ledgers.len());
        self.ledgers.push(ledger);
        self.ledgers.len() - 1
    }

    /// Checks the `row` of an account in the ledger at this place. `present` is the account with its id in the cluster.
    fn account(
        &mut self,
        folder: &Folder,
        mut row: AccountRow,
        ledger: usize,
        present: Option<&AccountState>,
    ) -> Result<(ChartAccount, Funds), String> {
        let scale = self.ledgers[ledger].row.scale;
        let credit_limit = folder.minor("credit_limit", row.credit_limit.as_ref(), scale)?;
        let balance = folder.minor("balance", row.balance.as_ref(), scale)?;
        let pending = [
            folder.minor(PENDING[DEBIT], row.debits_pending.as_ref(), scale)?,
            folder.minor(PENDING[CREDIT], row.credits_pending.as_ref(), scale)?,
        ];
        self.has_all_balances &= balance.is_some();
        self.ledgers[ledger].account_rows += 1;
        let limits = quorate_machine::Limits::from(Limits {
            debits_must_not_exceed_credits: row.debits_must_not_exceed_credits,
            credits_must_not_exceed_debits: row.credits_must_not_exceed_debits,
        });
        let limits = limits.of_new_account(row.normal_side, credit_limit.is_some()).ok_or(
            "a credit_limit needs an account whose only limit keeps its balance from going below zero",
        )?;
        if let Some(time) = row.created_at {
            self.unkept += u64::from(!keep_as_metadata(&mut row.metadata, "created_at", time));
        }
        let mut account = ChartAccount {
            line: row.line,
            id: row.id,
            ledger,
            code: row.code,
            limits: limits.into(),
            named_side: limits.is_side_reversed.then(|| limits.normal_side()),
            is_new: present.is_none(),
            adds_limits: false,
            credit_limit,
            metadata: row.metadata,
            closes: row.is_closed,
            freeze: row.frozen,
            balance: balance.map(|units| signed(row.is_negative, units, scale)),
            pending,
        };
        let mut funds = Funds {
            ledger,
            is_limited: limited_sides(account.limits),
            normal_side: limits.normal_side(),
            credit_limit: credit_limit.unwrap_or(0),
            posted: [0; 2],
            pending: [0; 2],
            held: Default::default(),
            is_closed: false,
            is_frozen: [false; 2],
        };
        if let Some(present) = present {
            account.leave_out_present(present, &row.ledger, funds.normal_side)?;
            funds.is_limited = limited_sides(present.limits);
            let sums = present.account.balance.sums;
            funds.credit_limit = present.credit_limit.unwrap_or(0);
            funds.posted = [sums.debits_posted, sums.credits_posted];
            funds.pending =
                [present.debits_pending, present.credits_pending].map(Option::unwrap_or_default);
            funds.is_closed = present.closed;
            // A freeze that only a newer node knows counts for both sides.
            let is_frozen_unless =
                |other: Freeze| present.frozen.is_some_and(|sides| sides != other.into());
            funds.is_frozen = [Freeze::Credits, Freeze::Debits].map(is_frozen_unless);
        }
        Ok((account, funds))
    }
}

fn limited_sides(limits: Limits) -> [bool; 2] {
    [
        limits.debits_must_not_exceed_credits,
        limits.credits_must_not_exceed_debits,
    ]
}

/// Checks that `ledger` can become the ledger in `row`.
fn check_ledger(row: &LedgerRow, ledger: &ChartLedger) -> Result<(), String> {
    let LedgerRow {
        id, asset, scale, ..
    } = &ledger.row;
    if (asset, scale) != (&row.asset, &row.scale) {
        return Err(format!(
            "the cluster has the ledger {id} with the asset {asset} and the scale {scale}"
        ));
    }
    let zone = ledger.present_zone.or(row.time_zone).unwrap_or_default();
    if row.time_zone.is_some_and(|wanted| wanted != zone) {
        return Err(format!(
            "the cluster has the ledger {id} with the time zone {}",
            zone.name()
        ));
    }
    match row.closed_before {
        Some(_) if ledger.present_zone.or(row.time_zone).is_none() => Err(format!(
            "closed_before fixes the time zone of {id} for ever: name it in time_zone, such as Europe/Berlin or UTC"
        )),
        Some(day) if day > zone.day(now_ns()) => {
            Err(format!("closed_before {day} has not begun yet"))
        }
        _ => Ok(()),
    }
}

impl ChartAccount {
    /// Removes what the account in the cluster has already. Fails if it cannot become this one.
    fn leave_out_present(
        &mut self,
        present: &AccountState,
        ledger: &str,
        side: NormalSide,
    ) -> Result<(), String> {
        let (id, fixed) = (&self.id, &present.account);
        let limits = quorate_machine::Limits::from(fixed.limits).changed_to(self.limits.into());
        let fits_credit_limit = |limits: quorate_machine::Limits| {
            present.credit_limit.is_none() || limits.on_side(side).allow_credit_limit()
        };
        let differences = [
            (fixed.ledger != ledger, "in another ledger"),
            (fixed.code != self.code, "with another code"),
            (!limits.is_some_and(fits_credit_limit), "with other limits"),
            (fixed.normal_side != side.name(), "with another normal_side"),
            // Somebody has stopped its payments on purpose, and an import must not undo that.
            (
                present.closed && !self.closes,
                "closed, unlike the file: open it again first",
            ),
            (
                present.frozen.is_some() && self.freeze.is_none(),
                "frozen, unlike the file: unfreeze it first",
            ),
        ];
        if let Some((_, how)) = differences.iter().find(|(differs, _)| *differs) {
            return Err(format!("the cluster has the account {id} {how}"));
        }
        self.adds_limits = fixed.limits != self.limits;
        self.credit_limit
            .take_if(|limit| present.credit_limit == Some(*limit));
        self.metadata
            .retain(|name, value| present.metadata.get(name) != Some(value));
        self.closes &= !present.closed;
        self.freeze
            .take_if(|sides| present.frozen == Some((*sides).into()));
        Ok(())
    }
}
