//! Posts reversals as batches of transactions.

use std::collections::BTreeMap;

use quorate_client::api::batch::{BatchBody, BatchFate, BatchRow};
use quorate_client::{Ask, Client, Error, Repeat};
use quorate_machine::kinds::Kind;
use serde::Serialize;

use super::incident::{Incident, UNDO_AUTHOR, UNDO_OF};
use super::plan::{Plan, Reason};
use crate::cli::Global;

/// What has become of a plan.
#[derive(Clone, Debug)]
pub enum Outcome {
    /// It was not sent.
    Planned,
    Posted,
    Refused(Reason),
}

impl From<BatchRow<'_>> for Outcome {
    fn from(row: BatchRow<'_>) -> Outcome {
        match row.result {
            BatchFate::Created | BatchFate::Exists => Outcome::Posted,
            BatchFate::Refused => Outcome::Refused(Reason {
                code: row.code.unwrap_or_default().into_owned(),
                detail: row.detail.unwrap_or_default(),
            }),
        }
    }
}

#[derive(Serialize)]
struct Batch<'a> {
    transactions: Vec<Reversal<'a>>,
}

#[derive(Serialize)]
struct Reversal<'a> {
    id: &'a str,
    metadata: BTreeMap<&'static str, &'a String>,
    postings: Vec<Step>,
}

#[derive(Serialize)]
struct Step {
    kind: Kind,
    of: String,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    force: bool,
}

/// Sends plans to the cluster.
pub struct Poster<'a> {
    pub global: &'a Global,
    pub client: &'a Client,
    pub incident: &'a Incident,
    pub is_forced: bool,
}

impl Poster<'_> {
    /// Returns the outcomes of the first `plans`, at least of one. A node rejects a whole batch that
    /// is too large or has one forbidden posting, so such a batch is shortened.
    pub async fn post_some(&self, mut plans: &[Plan]) -> Result<Vec<Outcome>, Error> {
        loop {
            let reason = match self.post(plans).await {
                Ok(outcomes) => return Ok(outcomes),
                Err(error) => Reason::of(error)?,
            };
            if plans.len() == 1 {
                return Ok(vec![Outcome::Refused(reason)]);
            }
            plans = &plans[..plans.len().isqrt()];
        }
    }

    async fn post(&self, plans: &[Plan]) -> Result<Vec<Outcome>, Error> {
        let step = |(kind, of)| Step {
            kind,
            of,
            force: self.is_forced && kind == Kind::Refund,
        };
        let reversals = plans.iter().map(|plan| Reversal {
            id: &plan.id,
            metadata: [(UNDO_OF, &plan.of), (UNDO_AUTHOR, &self.incident.author)].into(),
            postings: plan.steps().into_iter().map(step).collect(),
        });
        let batch = Batch {
            transactions: reversals.collect(),
        };
        let ask = Ask::post("/v1/transactions/batch", &batch, Repeat::ById);
        let answer = self.global.try_ask(self.client, &ask).await?;
        match serde_json::from_slice::<BatchBody<BatchRow<'_>>>(&answer.body) {
            Ok(body) if body.results.len() == plans.len() => {
                Ok(body.results.into_iter().map(Outcome::from).collect())
            }
            _ => Err(Error::Protocol(
                "it lacks the results of the batch".to_owned(),
            )),
        }
    }
}
