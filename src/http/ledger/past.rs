//! Reads of the past. Every transfer has recorded the balances after it, so a response can show the state after any log entry.

use quorate_client::api::schema;
use quorate_machine::Fault;
use quorate_machine::day::Day;
use quorate_machine::mutants::{self, Mutant};
use quorate_machine::zone::Zone;
use quorate_raft::ReadLevel;
use quorate_storage::state::{BalanceReader, Reading, Span};

use crate::app::Shared;
use crate::core::{
    ClientRequest, Cost, EarlierState, Params, Permitted, ReadTerms, Result, TIME_ZONE,
};
use crate::ledger::dates::{self, BY, Bounds, IN_REPORT};
use crate::openapi::Operation;

/// A moment in the past, as a request names it.
#[derive(Clone, Copy, Debug)]
pub enum Moment {
    /// Before all entries with this log time or a later one, in nanoseconds since 1970.
    Before(u64),
    /// After the log entry at this index.
    After(u64),
}

/// A past state of the ledger.
#[derive(Clone, Copy, Debug)]
pub struct PastState {
    /// Log index of the last entry that the state includes.
    pub index: u64,
    /// False if a later entry could still belong to the requested moment.
    pub is_final: bool,
}

/// Describes the parameters `at` and `at_index`.
fn describe(operation: Operation) -> Operation {
    let at = format!(
        "Shows the balances right before this day or time, so `2026-02-01` includes all of January. {IN_REPORT} At a time, accounts \
         that did not exist yet are left out. The field `final` is false if a later transfer could still count."
    );
    let at_index = "Shows the balances after the log entry at this index, such as the `Quorate-Index` of an earlier answer.";
    operation
        .query("at", &at, schema::moment())
        .query("at_index", at_index, schema::digits())
        .sends(&["Quorate-Metadata-Index"])
}

/// Waits until this node can serve a read that meets `terms`, and finds the past state at `moment`, if the request names one. `page`
/// is the log index of the earlier pages of the same list, if there are any.
pub async fn permit<'c>(
    app: &Shared,
    call: &'c ClientRequest,
    terms: ReadTerms,
    moment: Option<Moment>,
    page: Option<u64>,
) -> Result<(Permitted<'c>, Option<PastState>)> {
    let index = match moment {
        Some(Moment::After(index)) => index,
        _ => page.unwrap_or(0),
    };
    let permit = app.permit(call, terms.after(index)).await?;
    let Some(moment) = moment else {
        return Ok((permit, None));
    };
    let mut past = find(app, &permit, terms, moment, page).await?;
    past.index += u64::from(mutants::on(Mutant::PastOffByOne));
    Ok((permit.of(EarlierState::Report(past.index)), Some(past)))
}

/// Returns the state at `moment`, or the state that the earlier pages show. The search uses the database of `permit`,
/// because a snapshot can replace that one at any time.
pub async fn find(
    app: &Shared,
    permit: &Permitted<'_>,
    terms: ReadTerms,
    moment: Moment,
    page: Option<u64>,
) -> Result<PastState> {
    let time_ns = match moment {
        Moment::Before(time_ns) => time_ns,
        Moment::After(index) => {
            let is_final = true;
            return Ok(PastState { index, is_final });
        }
    };
    if terms.level == ReadLevel::Leader {
        app.raft.pass(time_ns, terms.deadline).await;
    }
    let search = permit.preliminary().ledger(Cost::Long, move |reading, _| {
        let later = reading.entry_since(time_ns)?;
        let end = later
            .map(|later| reading.last_ledger_entry(later - 1))
            .transpose()?;
        let index = page.or(end).unwrap_or(reading.index());
        // An entry after the earlier pages may still have belonged to the moment.
        let is_final = end.is_some_and(|end| end <= index);
        Ok(PastState { index, is_final })
    });
    Ok(search.await?.0)
}

/// Names of the parameters of a [`Cutoff`].
pub const CUTOFF: [&str; 4] = ["at", "at_index", BY, TIME_ZONE];

/// Selects the transfers that count for the balances of many accounts.
#[derive(Clone, Copy, Debug)]
pub struct Cutoff {
    /// The state to read. `None` stands for the present one.
    pub moment: Option<Moment>,
    /// Only these transfers of that state count.
    pub span: Option<Span>,
    /// Only the transfers of the span with this code count.
    pub code: Option<u32>,
}

impl Cutoff {
    /// Describes the parameters in [`CUTOFF`].
    pub fn describe(operation: Operation) -> Operation {
        dates::describe(describe(operation))
    }

    /// Reads the parameters in [`CUTOFF`].
    pub fn read(params: &mut Params<'_>) -> Cutoff {
        let (zone, at_index) = (params.zone(), params.index("at_index"));
        if params.get("at").is_some() && at_index.is_some() {
            params.wrong("at_index", "\"at\" and \"at_index\" exclude each other");
        }
        let (moment, span) = match Bounds::of_report(params, ["at"]) {
            Bounds::Times([at]) => (at.map(Moment::Before).or(at_index.map(Moment::After)), None),
            Bounds::Days([day]) => {
                if params.get("at").is_none() {
                    params.wrong(
                        BY,
                        "by=date needs a day in \"at\", and excludes \"at_index\"",
                    );
                }
                // A transfer of any log time can have an earlier date, so only a close makes the result final.
                let span = day.map(|to| Span::Before { to, zone });
                (Some(Moment::Before(u64::MAX)), span)
            }
        };
        Cutoff {
            moment,
            span,
            code: None,
        }
    }

    /// Returns the [`closed_state`] for the span.
    pub fn closed_state(
        &self,
        reading: &Reading<'_>,
        ledger: &str,
    ) -> Result<Option<PastState>, Fault> {
        let Some(Span::Before { to, zone } | Span::Dates { to, zone, .. }) = self.span else {
            return Ok(None);
        };
        closed_state(reading, ledger, to, zone)
    }

    /// Limits `reader` to the transfers that count.
    pub fn select(&self, mut reader: BalanceReader) -> BalanceReader {
        if let Some(span) = self.span {
            reader.select(span, self.code);
        }
        reader
    }
}

/// Returns the state at the first close of `ledger` that covers the days before `to`. A report of that state never
/// changes, not even by new accounts.
pub fn closed_state(
    reading: &Reading<'_>,
    ledger: &str,
    to: Day,
    zone: Option<Zone>,
) -> Result<Option<PastState>, Fault> {
    let closes = reading.closes(ledger)?;
    let close = closes
        .iter()
        .flat_map(|closes| closes.usable(zone))
        .find(|close| to <= close.before);
    Ok(close.map(|close| PastState {
        index: close.index,
        is_final: true,
    }))
}
