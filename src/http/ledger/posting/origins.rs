//! A transfer that a node has printed, or a row of a file, when it is sent to be posted. Beyond the fields of a request, it can name
//! its ledger and its date. Both must hold for the new transfer.

use std::time::Instant;

use quorate_interchange::{keep_date, metadata_json};
use quorate_machine::zone::Zone;
use quorate_raft::ReadLevel;
use quorate_storage::clock;
use quorate_storage::state::{ReadFault, Reading};

use super::sent::{Action, RowOrigin, Sent};
use crate::access::{Access, Scope};
use crate::app::Shared;
use crate::core::{ClientRequest, Cost, Result};
use crate::ledger::metadata::metadata_pairs;

/// A row with an [`RowOrigin`], as the thread of a read needs it.
struct Row {
    place: usize,
    id: String,
    accounts: [String; 2],
    metadata: String,
    origin: RowOrigin,
}

/// Gives the `sent` transfers the dates of their rows. Returns the place of each one that names another ledger than its accounts have, and
/// says so. Its amount would be posted in the wrong asset.
pub async fn follow_origins(
    app: &Shared,
    call: &ClientRequest,
    sent: &mut [Sent<'_>],
    deadline: Instant,
) -> Result<Vec<(usize, String)>> {
    let mut rows = Vec::new();
    for (place, transfer) in sent.iter_mut().enumerate() {
        // The row of a step is refused when it is read, so only new transfers have an origin.
        let (Some(origin), Action::New { debit, credit, .. }) =
            (transfer.take_origin(), &transfer.action)
        else {
            continue;
        };
        let accounts = [debit.to_string(), credit.to_string()];
        for account in &accounts {
            call.check_access(Scope::Ledger, Access::Write, account)?;
        }
        rows.push(Row {
            place,
            id: transfer.id.to_string(),
            accounts,
            metadata: transfer.metadata.to_string(),
            origin,
        });
    }
    if rows.is_empty() {
        return Ok(Vec::new());
    }
    // After this read, the state contains all that was written before the request arrived.
    app.raft.read(ReadLevel::Leader, deadline).await?;
    let (reader, cost) = (app.state.reader(), Cost::of_objects(rows.len()));
    let read = reader.ledger(cost, move |reading| {
        let follow = |row: &Row| Ok((row.place, row.follow(reading)?));
        rows.iter().map(follow).collect::<Result<Vec<_>>>()
    });
    let mut strangers = Vec::new();
    for (place, followed) in read.await? {
        match followed {
            Ok(metadata) => sent[place].metadata = metadata.into(),
            Err(why) => strangers.push((place, why)),
        }
    }
    Ok(strangers)
}

impl Row {
    /// Returns the metadata to post, or the reason why the row belongs to another ledger.
    fn follow(&self, reading: &Reading<'_>) -> Result<Result<String, String>, ReadFault> {
        let mut own = None;
        for id in &self.accounts {
            // The state machine refuses a transfer whose account does not exist.
            let Some(account) = reading.account(id)? else {
                continue;
            };
            let ledger = own.insert(account.row.ledger);
            if let Some(named) = self.origin.ledger.as_ref().filter(|named| *named != ledger) {
                let why = format!("the account {id} belongs to the ledger {ledger}, not {named}");
                return Ok(Err(why));
            }
        }
        let Some(dated) = self.origin.dated else {
            return Ok(Ok(self.metadata.clone()));
        };
        let zone = match own {
            Some(ledger) => reading.time_zone(&ledger)?,
            None => None,
        };
        let zone = zone.as_deref().and_then(Zone::parse).unwrap_or_default();
        let existing = reading.transfer(&self.id)?;
        let existing = existing.map(|row| metadata_pairs(&row.metadata));
        let (mut metadata, today) = (metadata_pairs(&self.metadata), zone.day(clock::now_ns()));
        keep_date(&mut metadata, dated.day(zone), today, existing.as_ref());
        Ok(Ok(metadata_json(&metadata)))
    }
}
