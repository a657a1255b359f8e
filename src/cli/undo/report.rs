//! Prints the reversals as they happen, and at the end all that was not reversed.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::fs::File;
use std::io::{BufReader, Seek as _, Write as _};

use quorate_client::api::transfers::TransferBody;
use quorate_machine::kinds::Kind;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::holds::WAITING;
use super::incident::Incident;
use super::payments::MissingFile;
use super::plan::{Reason, UndoPlan, UndoneTransfer};
use super::post::Outcome;
use crate::cli::Global;
use crate::cli::format::{Column, Csv, Format, Table, optional, show};
use crate::cli::output::{Exit, Failure, Result, note, print, print_for_people};
use crate::cli::unit::{Unit, UnitCache};

/// Whether the command posts its plans.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    Show,
    Post,
}

#[derive(Clone, Copy, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Fate {
    Planned,
    Reversed,
    #[default]
    NotReversed,
}

/// A line of the output, for one transfer. That of a missing file has only a reason.
#[derive(Default, Serialize, Deserialize)]
struct Line {
    result: Fate,
    id: Option<String>,
    kind: Option<String>,
    debit_account: Option<String>,
    credit_account: Option<String>,
    /// In minor units.
    amount: Option<String>,
    display: Option<String>,
    /// The id of the transaction that has reversed the transfer.
    reversal: Option<String>,
    code: Option<String>,
    detail: Option<String>,
}

const COLUMNS: &[Column<Line>] = &[
    ("ID", |line| optional(line.id.as_ref())),
    ("KIND", |line| optional(line.kind.as_ref())),
    ("DEBIT", |line| optional(line.debit_account.as_ref())),
    ("CREDIT", |line| optional(line.credit_account.as_ref())),
    ("AMOUNT", |line| optional(line.display.as_ref())),
    ("REVERSAL", |line| optional(line.reversal.as_ref())),
];

/// The numbers of one pass over the period.
#[derive(Default)]
struct Pass {
    payments: usize,
    posted: usize,
    /// Lines for what was not reversed. The next four fields count some of them.
    left: usize,
    beyond_limits: usize,
    waiting: usize,
    overtaken: usize,
    forbidden: usize,
}

/// The output and the exit code of the command.
pub struct Report<'a> {
    global: &'a Global,
    mode: Mode,
    units: UnitCache,
    table: Table,
    csv: Csv,
    refunds: usize,
    voids: usize,
    adjustments: usize,
    /// The refunded minor units by ledger.
    sums: BTreeMap<Option<String>, (Unit, u128)>,
    pass: Pass,
    /// The lines for what this pass has not reversed. They wait, because a later pass may succeed.
    spool: File,
}

fn spool_failed(error: impl Display) -> Failure {
    Failure::refused(format!("cannot use a temporary file: {error}"))
}

impl<'a> Report<'a> {
    pub fn new(global: &'a Global, mode: Mode) -> Result<Report<'a>> {
        Ok(Report {
            global,
            mode,
            units: UnitCache::default(),
            table: Table::default(),
            csv: Csv::default(),
            refunds: 0,
            voids: 0,
            adjustments: 0,
            sums: BTreeMap::new(),
            pass: Pass::default(),
            spool: tempfile::tempfile().map_err(spool_failed)?,
        })
    }

    /// Forgets what the last pass has not reversed.
    pub fn begin_pass(&mut self) -> Result {
        self.pass = Pass::default();
        let emptied = self.spool.set_len(0).and_then(|()| self.spool.rewind());
        emptied.map_err(spool_failed)
    }

    /// Returns whether a refusal of this pass may be out of date.
    pub fn needs_another_pass(&self) -> bool {
        let pass = &self.pass;
        pass.overtaken > 0 || (pass.beyond_limits + pass.waiting > 0 && pass.posted > 0)
    }

    /// Adds what no reversal can take back. Every plan must come here.
    pub async fn add_obstacles(&mut self, plans: &[UndoPlan]) -> Result {
        self.pass.payments += plans.len();
        for (transfer, reason) in plans.iter().flat_map(|plan| &plan.obstacles) {
            let line = self.line(transfer, transfer.amount).await;
            self.leave(line, reason.clone())?;
        }
        Ok(())
    }

    /// Adds the `outcomes` of the first `plans`.
    pub async fn add_outcomes(&mut self, plans: &[UndoPlan], outcomes: &[Outcome]) -> Result {
        let mut lines = Vec::new();
        for (plan, outcome) in plans.iter().zip(outcomes) {
            for target in &plan.targets {
                let mut line = self.line(&target.transfer, target.amount).await;
                match outcome {
                    Outcome::Refused(reason) => {
                        self.leave(line, reason.clone())?;
                        continue;
                    }
                    Outcome::DateClosed => continue,
                    Outcome::Planned => line.result = Fate::Planned,
                    Outcome::Posted => {
                        (line.result, line.reversal) = (Fate::Reversed, Some(plan.id.clone()));
                        self.pass.posted += 1;
                    }
                }
                self.count(target).await;
                lines.push(line);
            }
        }
        if self.global.output == Format::Table && !lines.is_empty() {
            print(&self.table.part(COLUMNS, &lines));
        } else {
            lines.iter().for_each(|line| self.print_for_programs(line));
        }
        Ok(())
    }

    pub fn add_gap(&mut self, MissingFile { file, from, to }: &MissingFile) -> Result {
        let detail = format!(
            "the transfers from {from} to {to} need the period file {file}: bring it back, and repeat the command"
        );
        let code = "history_archived".to_owned();
        self.leave(Line::default(), Reason { code, detail })
    }

    async fn line(&mut self, transfer: &TransferBody, amount: u128) -> Line {
        let unit = self.units.of(self.global, transfer).await;
        Line {
            id: Some(transfer.id.clone()),
            kind: Some(transfer.kind.as_deref().unwrap_or("transfer").to_owned()),
            debit_account: Some(transfer.debit_account.clone()),
            credit_account: Some(transfer.credit_account.clone()),
            amount: Some(amount.to_string()),
            display: Some(
                unit.map_or_else(|| format!("{amount} minor units"), |unit| unit.text(amount)),
            ),
            ..Line::default()
        }
    }

    async fn count(
        &mut self,
        UndoneTransfer {
            transfer, amount, ..
        }: &UndoneTransfer,
    ) {
        if transfer.kind() == Kind::Hold {
            self.voids += 1;
            return;
        }
        if transfer.kind() == Kind::Adjust {
            self.adjustments += 1;
            return;
        }
        self.refunds += 1;
        if let Some(unit) = self.units.of(self.global, transfer).await {
            let (_, sum) = self
                .sums
                .entry(transfer.ledger.clone())
                .or_insert((unit, 0));
            *sum = sum.saturating_add(*amount);
        }
    }

    fn leave(&mut self, mut line: Line, reason: Reason) -> Result {
        self.pass.left += 1;
        match reason.code.as_str() {
            "exceeds_credits" | "exceeds_debits" => self.pass.beyond_limits += 1,
            "exceeds_remaining" | "hold_ended" | "exists_with_different_fields" => {
                self.pass.overtaken += 1
            }
            WAITING => self.pass.waiting += 1,
            "forbidden" => self.pass.forbidden += 1,
            _ => {}
        }
        (line.code, line.detail) = (Some(reason.code), Some(reason.detail));
        let text = json!(line).to_string();
        self.spool.write_all(text.as_bytes()).map_err(spool_failed)
    }

    fn print_for_programs(&mut self, line: &Line) {
        match self.global.output {
            Format::Csv => print(&self.csv.rows(&[json!(line)])),
            format => show(format, &json!(line)),
        }
    }

    fn print_left(&mut self) -> Result {
        self.spool.rewind().map_err(spool_failed)?;
        let file = BufReader::new(self.spool.try_clone().map_err(spool_failed)?);
        for line in serde_json::Deserializer::from_reader(file).into_iter::<Line>() {
            let line = line.map_err(spool_failed)?;
            if self.global.output == Format::Table {
                // A table would shorten the id and the reason.
                let cells = [line.id, line.display, line.code, line.detail];
                let cells = Vec::from_iter(cells.into_iter().flatten());
                print_for_people(&format!("not reversed: {}\n", cells.join("  ")));
            } else {
                self.print_for_programs(&line);
            }
        }
        Ok(())
    }

    fn has_posted(&self) -> bool {
        self.mode == Mode::Post && self.refunds + self.voids + self.adjustments > 0
    }

    /// Returns the failure of a command that has not reached the end of its work.
    pub fn interrupted(&self, failure: Failure) -> Failure {
        if !self.has_posted() {
            return failure;
        }
        failure.after_a_part().with_remedy(Some(
            "a part is reversed: the same command continues with the rest",
        ))
    }

    /// Prints what was not reversed, and the totals.
    pub fn finish(mut self, incident: &Incident) -> Result {
        self.print_left()
            .map_err(|failure| self.interrupted(failure))?;
        let Report { refunds, voids, .. } = self;
        let Pass {
            payments,
            left,
            forbidden,
            ..
        } = self.pass;
        if payments + left == 0 {
            note(&format!(
                "found no transfer of {:?} in this period: `quorate transfer show ID` shows the author and the time of one",
                incident.author
            ));
            return Ok(());
        }
        let sums = Vec::from_iter(self.sums.values().map(|(unit, sum)| unit.text(*sum)));
        let sums = optional((!sums.is_empty()).then(|| format!(" ({})", sums.join(", "))));
        let adjustments =
            (self.adjustments > 0).then(|| format!(", adjustments: {}", self.adjustments));
        let adjustments = adjustments.unwrap_or_default();
        note(&format!(
            "wrong payments: {payments}, refunds: {refunds}{sums}, voids: {voids}{adjustments}, not reversed: {left}"
        ));
        if self.mode == Mode::Show {
            note("nothing was posted, and funds were not checked: --yes posts these reversals");
            return Ok(());
        }
        if left == 0 {
            return Ok(());
        }
        let exit = if forbidden > 0 && !self.has_posted() {
            Exit::Forbidden
        } else {
            Exit::Incomplete
        };
        let remedy = "repeat the command when the money is there, or with --force";
        Err(Failure::new(exit, "not everything is reversed")
            .with_remedy((self.pass.beyond_limits > 0).then_some(remedy)))
    }
}
