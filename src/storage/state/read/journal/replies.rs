//! The stored replies to commands with idempotency keys.

use std::sync::Arc;

use quorate_machine::{Fault, Record, Reply, ReplyRecord};

use crate::state::db::Table;
use crate::state::db::layout::reply_key;
use crate::state::read::{At, ReplyRow, View};

impl View {
    /// Returns the stored reply for an idempotency key.
    pub fn answer(&self, key: &str) -> Result<At<Option<ReplyRow>>, Fault> {
        self.first_reply(&[key])
    }

    /// Returns the stored reply for the first of `keys` that has one. All keys are looked up as of the same log index.
    pub fn first_reply(&self, keys: &[&str]) -> Result<At<Option<ReplyRow>>, Fault> {
        let core = &self.core;
        let (index, in_overlay, snapshot) = {
            let live = core.read()?;
            let replies = &live.overlay.replies.by_key;
            let in_overlay = Vec::from_iter(keys.iter().map(|key| replies.get(*key).copied()));
            // While the lock is held, the tables contain nothing newer than `live.index`.
            (live.index, in_overlay, core.db.snapshot())
        };
        let in_tables = |key: &str| {
            let row = core
                .db
                .get_at(&snapshot, Table::KeyedCommand, &reply_key(key))?;
            row.map(|row| core.parse_reply(key, &row)).transpose()
        };
        let mut found = None;
        for (key, recent) in keys.iter().zip(in_overlay) {
            let stored = match recent {
                Some(stored) => stored,
                None => in_tables(key)?,
            };
            if let Some(stored) = stored {
                found = Some((key, stored));
                break;
            }
        }
        let Some((key, stored)) = found else {
            return Ok(At { index, value: None });
        };
        let (at, damaged) = (stored.at, |what: String| {
            core.db.damaged(Table::Journal, what)
        });
        let recent = core.read()?.overlay.entries.get(&at.index).map(Arc::clone);
        let record = match recent {
            Some(rows) => rows.record(at.record).map(<[u8]>::to_vec),
            None => core.reply_record(at)?,
        };
        // The key may have expired since it was looked up, and its reply may be gone.
        if record.is_none() && core.read()?.replies.row.forgotten >= Some(at) {
            return self.first_reply(keys);
        }
        let record = record.unwrap_or_default();
        let Ok(Record::ReplyStored(ReplyRecord { reply, .. })) = Record::decode(&record) else {
            return Err(damaged(format!("no answer to {key:?} at {at:?}")));
        };
        let value = Some(ReplyRow {
            index: at.index,
            time_ns: stored.time_ns,
            fingerprint: stored.fingerprint,
            reply: Reply::from_bytes(reply).map_err(damaged)?,
        });
        Ok(At { index, value })
    }
}
