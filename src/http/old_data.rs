//! Release 0.1.1 stored the reply to a write under its idempotency key as the client sent it, with the quotes. If a client repeats
//! such a write, it must get this reply. The write would otherwise be executed again, under the key without quotes.
//!
//! A reply is kept for a day, so no folder of `tests/formats` can prove this. `tests/api/old_data.rs` stores one.
//! The rules for old data of the ledger are in [`crate::ledger::posting::old_data`].

use std::sync::atomic::Ordering;

use quorate_machine::id::is_key;
use quorate_raft::{ReadError, ReadLevel};

use crate::app::Shared;
use crate::core::request::{IDEMPOTENCY_KEY, without_quotes};
use crate::core::{ApiError, ClientRequest, Code, Cost, Result, deadline};

/// Returns the other key under which the reply for `key` can be stored.
pub fn quoted_key(key: &str) -> String {
    format!("\"{key}\"")
}

/// Records in `call` whether a reply is stored under its key with the quotes. A key without quotes costs no read.
pub async fn find_quoted_key(app: &Shared, call: &ClientRequest) -> Result<()> {
    let sent = call
        .headers
        .get(IDEMPOTENCY_KEY)
        .and_then(|key| key.to_str().ok());
    let Some(sent) = sent.filter(|sent| without_quotes(sent) != *sent && is_key(sent.as_bytes()))
    else {
        return Ok(());
    };
    // This read ensures that this node has applied all earlier writes. Otherwise, a new leader could miss a stored answer.
    app.raft
        .read(ReadLevel::Lease, deadline(call))
        .await
        .map_err(|error| match error {
            ReadError::Timeout => ApiError::new(Code::WriteTimeout, error.to_string()),
            other => other.into(),
        })?;
    let (reader, key) = (app.state.reader(), sent.to_owned());
    let found = reader
        .read(Cost::Short, move |view| Ok(view.answer(&key)?))
        .await?;
    call.key_has_quotes
        .store(found.value.is_some(), Ordering::Relaxed);
    Ok(())
}
