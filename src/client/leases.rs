//! Leases: a time to live that several keys share.

use std::time::Duration;

use quorate_machine::units::{UnitError, parse_duration};
use serde::Deserialize;
use serde_json::json;

use super::Client;
use super::answer::{Error, Read, Written};
use super::kv::{Put, Stored};
use super::request::{Ask, Key, Repeat};
use super::time::duration_text;
use crate::api::kv::LeaseBody;

/// A lease. Its keys are removed when it ends.
#[derive(Clone, Debug, Deserialize)]
#[serde(try_from = "LeaseBody")]
#[non_exhaustive]
pub struct Lease {
    /// Id of the lease.
    pub id: u64,
    /// The time to live.
    pub ttl: Duration,
    /// The part of it that is left. Only [`Client::lease`] returns it.
    pub left: Option<Duration>,
    /// The keys. Only [`Client::lease`] returns them.
    pub keys: Option<Vec<String>>,
}

impl TryFrom<LeaseBody> for Lease {
    type Error = UnitError;

    fn try_from(body: LeaseBody) -> Result<Lease, UnitError> {
        Ok(Lease {
            id: body.id,
            ttl: parse_duration(&body.ttl)?,
            left: body.left.as_deref().map(parse_duration).transpose()?,
            keys: body.keys,
        })
    }
}

impl Client {
    /// Creates a lease. `ttl` is in whole seconds.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn create_lease(&self, ttl: Duration) -> Result<Written<Lease>, Error> {
        let body = json!({ "ttl": duration_text(ttl) });
        self.write(&Ask::post("/v1/leases", &body, Repeat::ByKey(Key::make())))
            .await
    }

    /// Writes the value of a key, which is removed when the lease ends.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn put_with_lease(&self, put: &Put, lease: u64) -> Result<Written<Stored>, Error> {
        self.write(
            &self
                .in_form(put.ask()?)
                .param("lease", Some(&lease.to_string())),
        )
        .await
    }

    /// Reads a lease with its keys. Returns `None` if the lease has ended.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn lease(&self, id: u64) -> Result<Option<Read<Lease>>, Error> {
        let ask = Ask::read(format!("/v1/leases/{id}"), self.options().level);
        self.find(&self.in_form(ask), "lease_not_found").await
    }

    /// Gives a lease its whole time to live again, counted from the beginning of this call.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn renew_lease(&self, id: u64) -> Result<Written<Lease>, Error> {
        let path = format!("/v1/leases/{id}/renew");
        self.write(&Ask::post(path, &json!({}), Repeat::ById)).await
    }

    /// Ends a lease, and removes its keys.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn revoke_lease(&self, id: u64) -> Result<Written<Lease>, Error> {
        let ask = Ask::delete(format!("/v1/leases/{id}"), Repeat::ByKey(Key::make()));
        self.write(&ask).await
    }
}
