//! Adds up the transfers of a period, and closes a ledger up to a day.

use serde::Serialize;

use super::Client;
use super::answer::{Error, Read, Unknown, Written};
use super::paths::path;
use super::request::{Ask, Repeat, escaped};
use super::save::Download;
use super::time::{Time, period};
pub use crate::api::sums::{CodeSums, LedgerClose, Turnover};

/// The transfers that a turnover adds up. The default has all of them.
#[derive(Clone, Debug, Default)]
#[must_use]
pub struct TurnoverQuery {
    prefix: Option<String>,
    depth: u8,
    from: Option<Time>,
    to: Option<Time>,
    code: Option<u32>,
    time_zone: Option<String>,
    is_by_date: bool,
}

impl TurnoverQuery {
    /// Only accounts whose ids begin with this text.
    pub fn prefix(mut self, prefix: &str) -> TurnoverQuery {
        self.prefix = (!prefix.is_empty()).then(|| prefix.to_owned());
        self
    }

    /// Adds this many levels of groups.
    pub fn depth(mut self, levels: u8) -> TurnoverQuery {
        self.depth = levels;
        self
    }

    /// Only transfers from this day or time on.
    pub fn from(mut self, time: impl Into<Time>) -> TurnoverQuery {
        self.from = Some(time.into());
        self
    }

    /// Only transfers before this day or time.
    pub fn to(mut self, time: impl Into<Time>) -> TurnoverQuery {
        self.to = Some(time.into());
        self
    }

    /// Only transfers with this code.
    pub fn code(mut self, code: u32) -> TurnoverQuery {
        self.code = Some(code);
        self
    }

    /// Lets days of posting begin in another time zone than that of the ledger.
    pub fn time_zone(mut self, name: &str) -> TurnoverQuery {
        self.time_zone = Some(name.to_owned());
        self
    }

    /// Refuses times in `from` and `to`. Days are compared with the date of each transfer anyway.
    pub fn by_date(mut self) -> TurnoverQuery {
        self.is_by_date = true;
        self
    }
}

/// Builds the request that begins or continues a close. A day that is closed changes nothing.
pub fn close_ask(ledger: &str, before: &str, time_zone: Option<&str>) -> Ask {
    #[derive(Serialize)]
    struct Body<'a> {
        before: &'a str,
        #[serde(skip_serializing_if = "Option::is_none")]
        time_zone: Option<&'a str>,
    }
    Ask::put_json(
        path("ledgers", ledger, "/close"),
        &Body { before, time_zone },
        Repeat::ById,
    )
}

/// Returns the path of the file of a close.
pub fn close_file_path(ledger: &str, before: &str) -> String {
    path(
        "ledgers",
        ledger,
        &format!("/closes/{}", escaped(before, "")),
    )
}

/// Builds the request that gives a ledger its time zone.
pub fn time_zone_ask(ledger: &str, time_zone: &str) -> Ask {
    #[derive(Serialize)]
    struct Body<'a> {
        time_zone: &'a str,
    }
    Ask::put_json(
        path("ledgers", ledger, "/time-zone"),
        &Body { time_zone },
        Repeat::ById,
    )
}

impl Client {
    /// Gives a ledger without a time zone this one, for ever. [`Client::get_close`] reads it.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn set_time_zone(
        &self,
        ledger: &str,
        time_zone: &str,
    ) -> Result<Written<LedgerClose>, Error> {
        self.write(&time_zone_ask(ledger, time_zone)).await
    }

    /// Adds up the debits and credits of a period, by groups of accounts and by code. Returns `None`
    /// if the ledger does not exist.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn turnover(
        &self,
        ledger: &str,
        query: &TurnoverQuery,
    ) -> Result<Option<Read<Turnover>>, Error> {
        let ask = Ask::read(path("ledgers", ledger, "/turnover"), self.options().level)
            .param("prefix", query.prefix.as_deref())
            .param("depth", Some(&query.depth.to_string()))
            .bounds(
                &period(query.from.as_ref(), query.to.as_ref()),
                query.is_by_date,
            )
            .param("code", query.code.map(|code| code.to_string()).as_deref())
            .param("time_zone", query.time_zone.as_deref());
        self.find(&ask, "ledger_not_found").await
    }

    /// Closes all days before the day `before` for ever, and waits until their sums and their digest are stored. A
    /// ledger without a time zone needs `time_zone`, and keeps it. The timeout applies to each repetition of
    /// the request, so the call lasts as long as the cluster answers.
    ///
    /// # Errors
    /// See [`Error`]. A rejection with the code `history_archived` names a period file that the close
    /// needs. The days may be closed all the same, without their sums. Any other failure after the days were closed is [`Error::Unknown`].
    pub async fn close_ledger(
        &self,
        ledger: &str,
        before: &str,
        time_zone: Option<&str>,
    ) -> Result<Written<LedgerClose>, Error> {
        let ask = close_ask(ledger, before, time_zone);
        let mut close: Written<LedgerClose> = self.write(&ask).await?;
        while !close.complete {
            tokio::time::sleep(self.options().pause_first).await;
            let attempts = close.attempts;
            close = self
                .write(&ask)
                .await
                .map_err(|error| unfinished(error, ledger, attempts))?;
            close.attempts += attempts;
        }
        Ok(close)
    }

    /// Reads the last close of a ledger. Returns `None` if the ledger does not exist.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn get_close(&self, ledger: &str) -> Result<Option<Read<LedgerClose>>, Error> {
        let ask = Ask::read(path("ledgers", ledger, "/close"), self.options().level);
        self.find(&ask, "ledger_not_found").await
    }

    /// Downloads the file of the close that has left the day `before` open. Its SHA-256 is the digest of that close.
    ///
    /// # Errors
    /// See [`Error`]. The code `close_not_found` means that there is no such close, or that it has no digest.
    pub async fn close_file(&self, ledger: &str, before: &str) -> Result<Download, Error> {
        let ask = Ask::read(close_file_path(ledger, before), self.options().level);
        self.download(&ask).await
    }
}

/// Converts the `error` of a repetition, which must not claim that nothing was applied.
fn unfinished(error: Error, ledger: &str, attempts: u32) -> Error {
    if error.code() == Some("history_archived") {
        return error;
    }
    Error::Unknown(Box::new(Unknown {
        why: format!("the days are closed, but their sums may not be stored: {error}"),
        idempotency_key: None,
        check: Some(path("ledgers", ledger, "/close")),
        attempts,
    }))
}
