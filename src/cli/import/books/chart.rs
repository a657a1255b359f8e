//! The chart of accounts: the ledgers and accounts of the files, beside those that the cluster has already.

use std::collections::BTreeMap;

use quorate_client::api::ledgers::{AccountState, Ledger, Limits};
use quorate_interchange::books::{AccountRow, LedgerRow, Metadata, check_metadata};
use quorate_interchange::{Problem, Unreadable};
use quorate_machine::day::Day;
use quorate_machine::id::AccountNumber;
use quorate_machine::zone::Zone;
use quorate_machine::{Freeze, NormalSide, Store as _, decimal};
use quorate_storage::clock::now_ns;
use serde::{Deserialize, Serialize};

use super::folder::{self, ACCOUNTS, Folder, LEDGERS};
use super::held::{self, Held, PENDING};
use super::transaction::{CREDIT, DEBIT};
use crate::cli::Global;
use crate::cli::import::cluster::{find_accounts, whole_list};
use crate::cli::import::input::fail_if_any;
use crate::cli::import::rehearsal::Rehearsal;
use crate::cli::import::scratch::{DiskMap, Tape};
use crate::cli::output::{Exit, Failure, Result};
use crate::cli::past::read_close;
use crate::cli::unit::Unit;

/// A ledger that the books use.
#[derive(Default)]
pub struct ChartLedger {
    /// What it must be at the end.
    pub row: LedgerRow,
    pub exists: bool,
    /// The time zone and the first open day that it has in the cluster.
    pub present_zone: Option<Zone>,
    pub first_open: Option<Day>,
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
#[derive(Clone, Serialize, Deserialize)]
pub struct ChartAccount {
    pub line: usize,
    pub id: String,
    /// Its number in the rehearsal, and the place of its ledger.
    number: AccountNumber,
    pub ledger: usize,
    pub code: u32,
    pub limits: Limits,
    pub normal_side: NormalSide,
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
    /// The ledgers of the cluster that the books have not named so far.
    others: BTreeMap<String, Ledger>,
    pub accounts: Tape<ChartAccount>,
    /// The same ledgers at the same places, and the accounts with their sums.
    pub rehearsal: Rehearsal,
    /// The holds on the two sides of each account that are open at the end of the books.
    pub held: DiskMap<[Held; 2]>,
    /// Number of values that found no room in the metadata of their rows.
    pub unkept: u64,
    pub has_all_balances: bool,
}

impl Chart {
    pub async fn read(global: &Global, folder: &Folder) -> Result<Chart> {
        let mut file = folder.open(ACCOUNTS)?;
        let (present, index) = whole_list::<Ledger>(global, "/v1/ledgers").await?;
        let mut chart = Chart {
            name: file.name.clone(),
            index,
            ledgers: Vec::new(),
            others: present
                .into_iter()
                .map(|ledger| (ledger.id.clone(), ledger))
                .collect(),
            accounts: Tape::default(),
            rehearsal: Rehearsal::new()?,
            held: DiskMap::default(),
            unkept: 0,
            has_all_balances: true,
        };
        chart.read_ledgers(global, folder).await?;
        while let Some(rows) = file.next_rows::<AccountRow>()? {
            let present =
                find_accounts(global, &Vec::from_iter(rows.iter().map(|row| &*row.id))).await?;
            for row in rows {
                let (line, state) = (row.line, present.get(&row.id));
                let account = if chart.rehearsal.handles.get(&row.id)?.is_some() {
                    Err(format!(
                        "the account {} stands in an earlier row too",
                        row.id
                    ))
                } else if let Some(ledger) = chart.find_ledger(global, &row.ledger).await? {
                    chart.account(folder, row, ledger, state)
                } else {
                    Err(format!(
                        "the ledger {} is neither in {LEDGERS}.csv nor in the cluster",
                        row.ledger
                    ))
                };
                let Some(mut account) = file.reader.problems().note(line, account) else {
                    continue;
                };
                // An account that exists gets its new limits only after its transfers.
                account.number = match state {
                    Some(state) => chart.rehearsal.add_present(state)?,
                    None => chart.rehearsal.add_account(
                        &account.id,
                        account.ledger,
                        account.limits.into(),
                        account.credit_limit,
                    )?,
                };
                chart.accounts.push(account)?;
            }
        }
        folder::finish(file, false)?;
        if chart.accounts.len() == 0 {
            return Err(Failure::usage(format!("{} has no accounts", chart.name)));
        }
        chart.check_rows(&chart.name, "account_rows", |ledger| {
            [ledger.account_rows, ledger.row.account_rows]
        })?;
        Ok(chart)
    }

    /// Fails unless the accounts of the rehearsal have the balances and the pending sums that their rows state. Returns the number of
    /// rows that prove both.
    pub fn check_sums(&mut self, are_exported: bool, now_ns: u64) -> Result<u64> {
        let (mut problems, mut count) = (Unreadable::default(), 0);
        for account in self.accounts.iter() {
            let account = account?;
            let (id, scale) = (&account.id, self.ledgers[account.ledger].row.scale);
            let mut refuse = |why| problems.add(Problem::new(account.line, why));
            let (held, pending) = (
                self.held.get(id)?.unwrap_or_default(),
                self.rehearsal.pending(account.number)?,
            );
            let pending = [pending.debits, pending.credits];
            if let Some(why) = held::difference(id, account.pending, held, pending, (scale, now_ns))
            {
                refuse(why);
            }
            let Some(expected) = &account.balance else {
                continue;
            };
            // The sum of the payer shows each missing hold, so the payee needs none.
            if held[DEBIT].sum == 0 || account.pending[DEBIT].is_some() {
                count += 1;
            } else if !are_exported {
                let column = PENDING[DEBIT];
                refuse(format!(
                    "{id} has open holds, so its balance cannot show that one is missing: state their sum in {column}"
                ));
            }
            let sums = self.rehearsal.account(account.number)?.balance;
            let (more, less) = match account.normal_side {
                NormalSide::Debit => (sums.debits, sums.credits),
                NormalSide::Credit => (sums.credits, sums.debits),
            };
            let balance = signed(more < less, more.abs_diff(less), scale);
            if balance != *expected {
                let others = if account.is_new {
                    ""
                } else {
                    " together with those in the cluster"
                };
                refuse(format!(
                    "{id} should have {expected}, but its transfers{others} give {balance}"
                ));
            }
        }
        fail_if_any(&self.name, problems, Exit::Refused).map(|()| count)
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
        let Some(mut file) = folder.open_if_present(LEDGERS)? else {
            return Ok(());
        };
        while let Some(rows) = file.next_rows::<LedgerRow>()? {
            for row in rows {
                if self.rehearsal.ledger_place(&row.id).is_some() {
                    file.refuse(
                        row.line,
                        format!("the ledger {} stands in an earlier row too", row.id),
                    );
                    continue;
                }
                let place = match self.find_ledger(global, &row.id).await? {
                    Some(place) => place,
                    None => self.add_ledger(row.clone(), 0),
                };
                let ledger = &mut self.ledgers[place];
                file.reader
                    .problems()
                    .note(row.line, check_ledger(&row, ledger));
                ledger.row = row;
            }
        }
        folder::finish(file, false)
    }

    /// Returns the place of the ledger `id`, if the books or the cluster have it.
    async fn find_ledger(&mut self, global: &Global, id: &str) -> Result<Option<usize>> {
        let Some(present) = self.others.remove(id) else {
            return Ok(self.rehearsal.ledger_place(id));
        };
        let close = read_close(global, id).await?;
        let close = close.filter(|close| close.has_time_zone);
        let row = LedgerRow {
            id: present.id,
            asset: present.asset,
            scale: present.scale,
            ..LedgerRow::default()
        };
        let place = self.add_ledger(row, present.totals.debits_posted);
        let ledger = &mut self.ledgers[place];
        ledger.exists = true;
        ledger.present_zone = close
            .as_ref()
            .and_then(|close| Zone::parse(&close.time_zone));
        ledger.first_open = close.and_then(|close| Day::parse(&close.before?));
        Ok(Some(place))
    }

    /// Returns the place of a further ledger, whose debits have the sum `total`.
    fn add_ledger(&mut self, row: LedgerRow, total: u128) -> usize {
        let (scale, asset) = (row.scale, row.asset.clone());
        let place = self
            .rehearsal
            .add_ledger(&row.id, || Unit { scale, asset }, total);
        assert_eq!(
            place,
            self.ledgers.len(),
            "the rehearsal has the ledgers of the chart"
        );
        self.ledgers.push(ChartLedger {
            row,
            ..ChartLedger::default()
        });
        place
    }

    /// Checks the `row` of an account in the ledger at this place. `present` is the account with its id in the cluster.
    fn account(
        &mut self,
        folder: &Folder,
        mut row: AccountRow,
        ledger: usize,
        present: Option<&AccountState>,
    ) -> Result<ChartAccount, String> {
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
            number: 0,
            ledger,
            code: row.code,
            limits: limits.into(),
            normal_side: limits.normal_side(),
            is_new: present.is_none(),
            adds_limits: false,
            credit_limit,
            metadata: row.metadata,
            closes: row.is_closed,
            freeze: row.frozen,
            balance: balance.map(|units| signed(row.is_negative, units, scale)),
            pending,
        };
        if let Some(present) = present {
            account.leave_out_present(present, &row.ledger)?;
        }
        Ok(account)
    }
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
    fn leave_out_present(&mut self, present: &AccountState, ledger: &str) -> Result<(), String> {
        let (id, side, fixed) = (&self.id, self.normal_side, &present.account);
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
