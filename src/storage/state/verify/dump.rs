//! Dump of the whole state as text, in the format of [`Memory::dump`](quorate_machine::Memory::dump). Tests compare two states by
//! comparing their dumps.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use quorate_machine::{Fault, Position};

use super::holds::each_keyed_row;
use crate::state::archive::rows::Found;
use crate::state::core::Core;
use crate::state::db::journal::Chunk;
use crate::state::db::layout::{
    KvCell, account_id_key, journal_key, parse_auxiliary_row_key, parse_journal_key, parse_position,
};
use crate::state::db::{Range, Table};
use crate::state::handle::State;
use crate::state::read_fault::ReadFault;

impl State {
    /// Returns the whole state as text. Each part is read from the same place as in normal
    /// operation: balances from memory, and keys, ids and records from the tables. Archived records
    /// are left out. Only tests may use this function, because it needs memory for the whole state.
    /// [`State::apply`] must not run at the same time.
    pub fn dump(&self) -> Result<String, Fault> {
        let core = self.core();
        core.write_overlay()?;
        let mut out = String::new();
        let mut rows = core
            .db
            .rows(Table::Journal, Range::whole(&[]).reversed(), None);
        let last = rows
            .next()?
            .and_then(|(key, _)| parse_journal_key(key))
            .map_or(0, |(index, _)| index);
        let applied = core.applied.lock().clone();
        line(
            &mut out,
            format_args!("applied {last} time {}", applied.time_ns),
        );
        dump_ledger(&core, &mut out)?;
        dump_keys(&core, &mut out)?;
        for (id, at) in transfers(&core)? {
            line(&mut out, format_args!("transfer {id} at {at}"));
        }
        dump_replies(&core, &mut out)?;
        for (key, value) in auxiliary_rows(&core)? {
            let (key, value) = (key.escape_ascii(), value.escape_ascii());
            line(&mut out, format_args!("row {key} {value}"));
        }
        dump_journal(&core, &mut out)?;
        line(
            &mut out,
            format_args!("digest {}", blake3::Hash::from_bytes(applied.digest)),
        );
        Ok(out)
    }
}

fn line(out: &mut String, text: std::fmt::Arguments<'_>) {
    writeln!(out, "{text}").expect("writing to a string does not fail");
}

fn auxiliary_rows(core: &Core) -> Result<BTreeMap<Vec<u8>, Vec<u8>>, Fault> {
    let mut rows = BTreeMap::new();
    each_keyed_row(&core.db, &*core.read()?, |key, value| {
        if let Some(key) = parse_auxiliary_row_key(key) {
            let before = rows.insert(key.to_vec(), value.to_vec());
            assert_eq!(before, None, "a row is in one place");
        }
    })?;
    Ok(rows)
}

fn dump_ledger(core: &Core, out: &mut String) -> Result<(), Fault> {
    let live = core.read()?;
    for (number, ledger) in (1..).zip(&live.ledgers) {
        assert_eq!(
            live.ledger_numbers.get(&ledger.fixed.id),
            Some(&number),
            "a ledger is found under its number"
        );
        let (fixed, ledger) = (&ledger.fixed, ledger.ledger);
        line(
            out,
            format_args!(
                "ledger {number} {} {} scale {} debits {} credits {}",
                fixed.id, fixed.asset, ledger.scale, ledger.debits, ledger.credits
            ),
        );
    }
    for number in 1..=live.account_count() {
        let account = live.accounts.get(&core.db, number)?.expect("it is counted");
        let id = core.account_fixed(number)?.id;
        let found = core.db.get(Table::AccountIds, &account_id_key(&id))?;
        assert_eq!(
            found.map(|value| core.parse_number(&value)).transpose()?,
            Some(number),
            "an account is found by id"
        );
        let balance = account.balance;
        line(
            out,
            format_args!(
                "account {number} {id} ledger {} code {} limits {} debits {} credits {}",
                account.ledger,
                account.code,
                account.limits.to_bits(),
                balance.debits,
                balance.credits
            ),
        );
    }
    Ok(())
}

fn dump_keys(core: &Core, out: &mut String) -> Result<(), Fault> {
    let mut rows = core.db.all(Table::Kv);
    while let Some((key, value)) = rows.next()? {
        let cell = KvCell::read(&core.db, key, value)?;
        let (key, meta) = (quorate_machine::escaped::escape_key(key), cell.meta);
        line(
            out,
            format_args!(
                "key {key:?} created {} modified {} version {} value {}",
                meta.created,
                meta.modified,
                meta.version,
                cell.value.escape_ascii()
            ),
        );
        if meta.revisions.modified > 1 {
            line(out, format_args!("key {key:?} {:?}", meta.revisions));
        }
    }
    Ok(())
}

fn dump_replies(core: &Core, out: &mut String) -> Result<(), Fault> {
    let live = core.read()?;
    let old = core.oldest_replies(&live, u64::MAX, u32::MAX)?;
    assert_eq!(
        old.len() as u64,
        live.replies.row.count,
        "answers are counted"
    );
    for old in old {
        let reply = core.find_reply(&live, &old.key)?;
        let reply = reply.ok_or_else(|| core.db.damaged(Table::KeyedCommand, &old.key))?;
        assert_eq!(
            (reply.at, reply.time_ns),
            (old.at, old.time_ns),
            "an answer stands where its order says"
        );
        line(
            out,
            format_args!(
                "answer {:?} at {}.{} time {} to {}",
                old.key,
                reply.at.index,
                reply.at.record,
                reply.time_ns,
                blake3::Hash::from_bytes(reply.fingerprint)
            ),
        );
    }
    Ok(())
}

/// Returns the id and the journal position of every transfer. Recent transfers come from memory, and older ones from
/// [`Table::Ids`]. Also checks that a normal look-up finds each of the older transfers.
fn transfers(core: &Core) -> Result<BTreeMap<String, Position>, Fault> {
    let live = core.read()?;
    let transfer_index = live
        .frozen
        .as_deref()
        .into_iter()
        .chain(std::iter::once(&live.transfer_index));
    let mut transfers: BTreeMap<String, Position> = transfer_index
        .flat_map(|transfer_index| transfer_index.ids())
        .map(|(id, at)| (String::from_utf8_lossy(id).into_owned(), at))
        .collect();
    // Reading a record takes the lock again, which would wait for an index flush that waits for
    // this reader.
    drop(live);
    let mut rows = core.db.all(Table::Ids);
    while let Some((key, value)) = rows.next()? {
        let at =
            parse_position(value).ok_or_else(|| core.db.damaged(Table::Ids, key.escape_ascii()))?;
        let mut id = None;
        core.records(&[at], &mut |_, _, found| match found {
            Found::Whole(record) => {
                id = record.transfer().map(|transfer| transfer.id.to_owned());
                Ok(())
            }
            Found::Archived(_, period) => Err(period.archived().into()),
        })
        .map_err(ReadFault::into_fault)?;
        let id = core.db.intact(Table::Ids, key.escape_ascii(), id)?;
        // If an index flush was interrupted, a transfer may be in the table and in memory. Both
        // places must then contain the same position.
        let before = transfers.insert(id.clone(), at);
        assert!(
            before.is_none_or(|before| before == at),
            "transfer {id} is at two positions"
        );
        assert_eq!(
            core.transfer_position(&id)?,
            Some(at),
            "a sealed transfer is found"
        );
    }
    Ok(transfers)
}

fn dump_journal(core: &Core, out: &mut String) -> Result<(), Fault> {
    let from = journal_key(core.floor() + 1, 0);
    let mut rows = core.db.rows(Table::Journal, Range::whole(&from), None);
    while let Some((key, value)) = rows.next()? {
        let chunk =
            Chunk::parse(key, value).map_err(|what| core.db.damaged(Table::Journal, what))?;
        for (at, bytes) in chunk.records() {
            line(out, format_args!("record {at} {}", bytes.escape_ascii()));
        }
    }
    Ok(())
}
