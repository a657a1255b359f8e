//! A transfer that a node has printed, or a row of a file, when it is sent to be posted. Beyond the fields of a request, it can name
//! its ledger and its date. Both must hold for the new transfer.

use std::time::Instant;

use quorate_client::api::schema;
use quorate_interchange::{Dated, keep_date, metadata_json};
use quorate_machine::zone::Zone;
use quorate_raft::ReadLevel;
use quorate_storage::clock;
use quorate_storage::state::{ReadFault, Reading};

use super::row_origin::RowOrigin;
use super::{Draft, DraftCode};
use crate::access::{Access, Scope};
use crate::app::Shared;
use crate::core::{ClientRequest, Cost, Result};
use crate::input::fields::Fields;
use crate::ledger::metadata::metadata_pairs;

/// The fields of a printed transfer that describe only its place in the books where it was first posted.
const OF_ITS_BOOKS: [&str; 8] = [
    "created_index",
    "seq",
    "index",
    "result",
    "author",
    "balances_after",
    "refunded",
    "refundable",
];

impl<'a> Draft<'a> {
    /// Converts a row of a file. `amount` is in minor units.
    pub fn of_row(row: quorate_interchange::Transfer, amount: u128) -> Draft<'a> {
        Draft {
            metadata: metadata_json(&row.metadata).into(),
            id: row.id.into(),
            debit: row.debit_account.into(),
            credit: row.credit_account.into(),
            amount,
            code: DraftCode::Named(row.code),
            linked: row.linked,
            origin: RowOrigin::new(row.ledger, row.dated),
            ..Draft::default()
        }
    }

    /// Reads the further fields of a printed transfer, if the object is one. Those of holds and steps stay unknown, because such a
    /// row lacks a part of its request.
    pub(super) fn read_printed(&mut self, fields: &mut Fields<'_, 'a>) {
        if !fields.has("created_index") {
            return;
        }
        fields.ignore(&OF_ITS_BOOKS);
        fields.choice("status", &["posted"], |status| {
            (status == "posted").then_some(())
        });
        let mut text = |name| {
            let any = |text: &str| Some(text.to_owned());
            fields.parsed(name, schema::text, "a string", any)
        };
        let [ledger, date, created_at] = ["ledger", "date", "created_at"].map(&mut text);
        let metadata = metadata_pairs(&self.metadata);
        match Dated::read(date.as_deref(), created_at.as_deref(), &metadata) {
            Ok(dated) => self.origin = RowOrigin::new(ledger, dated),
            Err(why) => fields.wrong("date", why),
        }
    }
}

/// A row with an [`RowOrigin`], as the thread of a read needs it.
struct Row {
    place: usize,
    id: String,
    accounts: [String; 2],
    metadata: String,
    origin: RowOrigin,
}

/// Gives `drafts` the dates of their rows. Returns the place of each draft that names another ledger than its accounts have, and
/// says so. Its amount would be posted in the wrong asset.
pub async fn follow_origins(
    app: &Shared,
    call: &ClientRequest,
    drafts: &mut [Draft<'_>],
    deadline: Instant,
) -> Result<Vec<(usize, String)>> {
    let mut rows = Vec::new();
    for (place, draft) in drafts.iter_mut().enumerate() {
        let Some(origin) = draft.origin.take() else {
            continue;
        };
        let accounts = [draft.debit.to_string(), draft.credit.to_string()];
        for account in &accounts {
            call.check_access(Scope::Ledger, Access::Write, account)?;
        }
        rows.push(Row {
            place,
            id: draft.id.to_string(),
            accounts,
            metadata: draft.metadata.to_string(),
            origin: *origin,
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
            Ok(metadata) => drafts[place].metadata = metadata.into(),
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
