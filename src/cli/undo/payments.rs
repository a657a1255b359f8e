//! Reads the wrong payments, the newest first, with one page in memory.

use quorate_client::api::transfers::{TransactionBody, TransferBody};
use quorate_client::ledgers::path;
use quorate_client::{Ask, Client, Error, Level, Rows};
use quorate_machine::calendar::{parse_time, rfc3339};
use quorate_machine::id::{POSTINGS_MAX, named_transfer, posting};
use serde::Deserialize;

use super::incident::Incident;

/// A batch ends with the payment in which it reaches this number of postings.
const BATCH_POSTINGS: usize = 250;

/// How the postings of a payment belong together.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Grouping {
    /// They are a whole transaction, or a single transfer.
    Transaction,
    /// They are linked transfers of a batch.
    Chain,
    /// They are those postings of a transaction that the token may read.
    PartlyHidden,
}

/// Postings that were posted together, and so must be reversed together.
pub struct PostedTransaction {
    /// The id of the transaction, or of the first transfer of the chain.
    pub id: String,
    pub grouping: Grouping,
    /// At least one, the oldest first.
    pub postings: Vec<TransferBody>,
    /// The log index at which they were read.
    pub index: u64,
}

/// A period file with transfers of the token that the node cannot reach.
#[derive(Deserialize)]
pub struct MissingFile {
    pub file: String,
    pub from: String,
    pub to: String,
}

impl MissingFile {
    fn of(error: &Error) -> Option<MissingFile> {
        let (Error::Rejection(rejection), Some("history_archived")) = (error, error.code()) else {
            return None;
        };
        MissingFile::deserialize(&rejection.problem.extra).ok()
    }
}

/// The list of the wrong payments.
pub struct Payments<'a> {
    client: &'a Client,
    incident: &'a Incident,
    /// The node does not get this filter, because it would cut a chain that spans ledgers.
    ledger: Option<&'a str>,
    /// The end of the period that `rows` lists. It moves back at each gap.
    to_ns: u64,
    rows: Rows<TransactionBody>,
    /// The payment that has shown the end of the previous one.
    ahead: Option<PostedTransaction>,
    /// The files that were skipped so far.
    pub gaps: Vec<MissingFile>,
}

fn list(incident: &Incident, to_ns: u64) -> Ask {
    Ask::read("/v1/transactions", Level::Leader)
        .param("author", Some(&incident.author))
        .param("from", Some(&rfc3339(incident.from_ns)))
        .param("to", Some(&rfc3339(to_ns)))
        .param("sort", Some("-created_at"))
}

impl<'a> Payments<'a> {
    /// Begins the list. Fails if `ledger` does not exist.
    pub async fn open(
        client: &'a Client,
        incident: &'a Incident,
        ledger: Option<&'a str>,
    ) -> Result<Payments<'a>, Error> {
        let ask = list(incident, incident.to_ns);
        // A token with a prefix may not read the ledger itself.
        let probe = ask
            .clone()
            .param("ledger", ledger)
            .param("limit", Some("1"));
        if ledger.is_some()
            && let Err(error) = client.ask(&probe).await
            && MissingFile::of(&error).is_none()
        {
            return Err(error);
        }
        Ok(Payments {
            client,
            incident,
            ledger,
            to_ns: incident.to_ns,
            rows: client.rows(ask),
            ahead: None,
            gaps: Vec::new(),
        })
    }

    /// Returns the next older payments, or none at the end.
    pub async fn next_batch(&mut self) -> Result<Vec<PostedTransaction>, Error> {
        let (mut batch, mut count) = (Vec::new(), 0);
        while count < BATCH_POSTINGS
            && let Some(payment) = self.next_payment().await?
        {
            let mut ledgers = payment.postings.iter().map(|row| row.ledger.as_deref());
            if self.ledger.is_none() || ledgers.any(|ledger| ledger == self.ledger) {
                count += payment.postings.len();
                batch.push(payment);
            }
        }
        Ok(batch)
    }

    /// Joins the transfers of a chain, which the node lists one by one.
    async fn next_payment(&mut self) -> Result<Option<PostedTransaction>, Error> {
        while let Some(mut older) = self.next_listed().await? {
            let is_linked = |newer: &mut PostedTransaction| {
                older.grouping == Grouping::Chain
                    && newer.grouping != Grouping::PartlyHidden
                    && newer.postings[0].created_index == older.postings[0].created_index
                    && newer.postings.len() < POSTINGS_MAX
            };
            if let Some(newer) = self.ahead.take_if(is_linked) {
                older.postings.extend(newer.postings);
            }
            if let Some(complete) = self.ahead.replace(older) {
                return Ok(Some(complete));
            }
        }
        Ok(self.ahead.take())
    }

    async fn next_listed(&mut self) -> Result<Option<PostedTransaction>, Error> {
        while self.incident.from_ns < self.to_ns {
            match self.rows.next().await {
                Ok(None) => break,
                Ok(Some(listed))
                    if listed
                        .postings
                        .iter()
                        .any(|row| self.incident.contains(row)) =>
                {
                    let grouping = self.grouping_of(&listed).await?;
                    return Ok(Some(PostedTransaction {
                        id: listed.id,
                        grouping,
                        postings: listed.postings,
                        index: listed.index,
                    }));
                }
                Ok(Some(_)) => {}
                Err(error) => {
                    let gap = MissingFile::of(&error);
                    let start = gap.as_ref().and_then(|gap| parse_time(&gap.from));
                    self.to_ns = start.filter(|start| *start < self.to_ns).ok_or(error)?;
                    self.rows = self.client.rows(list(self.incident, self.to_ns));
                    self.gaps.extend(gap);
                }
            }
        }
        Ok(None)
    }

    async fn grouping_of(&self, listed: &TransactionBody) -> Result<Grouping, Error> {
        let TransactionBody { id, postings, .. } = listed;
        let last = &postings[postings.len() - 1];
        if last.id != named_transfer(&posting(id, postings.len())) {
            return Ok(Grouping::PartlyHidden);
        }
        if !last.linked {
            return Ok(Grouping::Transaction);
        }
        // The link leads to a hidden posting, or to another transfer of a batch.
        let ask = Ask::read(path("transactions", id, ""), Level::Leader);
        match self.client.ask(&ask).await {
            Err(error) if error.code() == Some("transfer_not_found") => Ok(Grouping::Chain),
            Err(error) if error.code() != Some("forbidden") => Err(error),
            _ => Ok(Grouping::PartlyHidden),
        }
    }
}
