//! The errors for transfers that the ledger has refused, in this request or in an earlier one.

use crate::ledger::posting::{Prepared, reasons};
use axum::http::{HeaderName, HeaderValue};
use quorate_machine::Refusal;
use quorate_machine::calendar::rfc3339;
use quorate_raft::Written;

use crate::app::Shared;
use crate::core::{ApiError, ClientRequest, Cost, Problem, Result};
use crate::ledger::transfer_row::check_seen;

/// Description of a refusal if the client may not see the existing transfer.
pub const TAKEN: &str = "the id belongs to another transfer";

/// Creates the error for a transfer that the ledger refused.
pub async fn refused(
    app: &Shared,
    call: &ClientRequest,
    posting: &Prepared<'_>,
    refusal: Refusal,
    written: &Written,
) -> Result<ApiError> {
    let detail = match refusal {
        Refusal::ExistsWithDifferentFields { fields } => {
            differences(app, call, posting, fields).await?
        }
        _ => reasons::describe(app, &[(posting, refusal)]).await?.pop(),
    };
    let problem = Problem::from(refusal).final_if(posting.is_refused_for_ever(&refusal));
    let error = ApiError::from(problem.written(written));
    let error = match detail {
        Some(detail) => error.explained(detail),
        None => without_fields(error),
    };
    let refused = vec![(posting.id.to_string(), refusal)];
    let first = find_first_refusals(app, refused, written.index)
        .await?
        .remove(0);
    Ok(match first {
        Some(first) => first.added_to(error),
        None => error,
    })
}

/// Describes the differences between `posting` and the existing transfer with the same id. Returns `None` if the client may not see
/// that transfer.
async fn differences(
    app: &Shared,
    call: &ClientRequest,
    posting: &Prepared<'_>,
    fields: u16,
) -> Result<Option<String>> {
    let (reader, id) = (app.state.reader(), posting.id.clone().into_owned());
    let found = reader
        .ledger(Cost::Short, move |reading| Ok(reading.transfer(&id)?))
        .await?;
    let seen = found.filter(|row| check_seen(&call.caller, row).is_ok());
    Ok(seen.map(|row| posting.differences(&row, fields)))
}

/// Removes everything about an existing transfer from the error for a request with the same id, because the client may not see the
/// transfer.
fn without_fields(error: ApiError) -> ApiError {
    match error {
        ApiError::Problem(mut problem) => {
            problem.extra.remove("fields");
            problem.detail = TAKEN.to_owned();
            ApiError::Problem(problem)
        }
        error @ ApiError::NotLeader { .. } => error,
    }
}

/// Header with the value `true` on a response that contains a refusal which an earlier request had already received.
pub const REFUSED_EARLIER: HeaderName = HeaderName::from_static("quorate-refused-earlier");

/// The first refusal of a transfer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FirstRefusal {
    /// Log time when the transfer was first refused.
    pub at: String,
    /// Log index of the first refusal.
    pub index: u64,
}

impl FirstRefusal {
    /// Describes the first refusal with its time and its `reason`, and advises the client to use a new id.
    pub fn describe(&self, reason: &str) -> String {
        format!(
            "refused earlier, on {} at log index {}, for this reason: {reason}. The id stays refused: to try again, use a new id",
            self.at, self.index
        )
    }

    /// Adds the time and the log index of the first refusal to the error response for a single transfer.
    pub fn added_to(self, error: ApiError) -> ApiError {
        let ApiError::Problem(mut problem) = error else {
            return error;
        };
        problem.detail = self.describe(&problem.detail);
        problem
            .with("refused_at", self.at)
            .with("refused_index", self.index.to_string())
            .header(REFUSED_EARLIER, HeaderValue::from_static("true"))
            .into()
    }
}

/// Returns the first refusal of each transfer in `refused`, or `None` if the transfer had not been refused before this request.
/// `refused` contains the ids of the transfers, and the reasons why they were refused at log index `index`.
pub async fn find_first_refusals(
    app: &Shared,
    refused: Vec<(String, Refusal)>,
    index: u64,
) -> Result<Vec<Option<FirstRefusal>>> {
    // The replicated state does not store refusals of these kinds, so there is no first refusal to find.
    if refused
        .iter()
        .all(|(_, refusal)| refusal.remembered_as().is_none())
    {
        return Ok(vec![None; refused.len()]);
    }
    let (reader, cost) = (app.state.reader(), Cost::of_objects(refused.len()));
    reader
        .ledger(cost, move |reading| {
            let first = |(id, refusal): &(String, Refusal)| {
                let Some(remembered) = refusal.remembered_as() else {
                    return Ok(None);
                };
                let row = reading.transfer(id)?;
                let row = row.filter(|row| row.refusal == remembered && row.position.index < index);
                Ok(row.map(|row| FirstRefusal {
                    at: rfc3339(row.time_ns),
                    index: row.position.index,
                }))
            };
            refused.iter().map(first).collect()
        })
        .await
}
