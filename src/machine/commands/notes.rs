//! Notes: a command that only tests use. It has fields, a record, a small row and an item of the agenda, but no code in the stores.

use super::agenda::{self, Clock, Item};
use super::{KvMeta, ModIndex};
use crate::machine::bytes::Reader;
use crate::machine::id;
use crate::machine::{Fault, Record, Rejection, Reply, RowChange, Store};

/// Kind of the command in the log, of its record in the journal, and of its items in the agenda.
pub(in crate::machine) const NOTE: u8 = 255;

/// Writes or removes a note.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Note<'a> {
    /// Id of the note. Notes with an id of odd length end on lease time, and the others on log time.
    pub id: &'a str,
    /// Text of the note. An empty text removes the note.
    pub text: &'a str,
    /// Time after which the note ends by itself, in nanoseconds. If it is 0, the note does not end.
    pub lasts_ns: u64,
    /// Undo the command after its execution, as a linked chain does if it fails.
    pub fails: bool,
}

/// Record of a note that was written or removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NoteRecord<'a> {
    /// Id of the note.
    pub id: &'a str,
    /// New text of the note. It is empty if the note was removed.
    pub text: &'a str,
    /// New times of the note.
    pub times: Times,
    /// Due time of the item that the record removes from the agenda, or 0.
    pub unfiled_ns: u64,
}

/// Times of a note.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Times {
    /// Time at which the note ends, or 0.
    pub ends_ns: u64,
    /// Due time of the item in the agenda, or 0. It is not later than the end of the note.
    pub filed_ns: u64,
}

impl<'a> Note<'a> {
    pub(super) fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&[u8::from(self.fails), id::short_len(self.id)]);
        out.extend_from_slice(&self.lasts_ns.to_le_bytes());
        out.extend_from_slice(self.id.as_bytes());
        out.extend_from_slice(self.text.as_bytes());
    }

    pub(super) fn decode(reader: &mut Reader<'a>) -> Result<Note<'a>, String> {
        let [fails, id_len] = *reader.array("note")?;
        Ok(Note {
            lasts_ns: reader.u64("duration")?,
            id: reader.text(id_len.into(), "note id")?,
            text: reader.text(reader.len(), "note text")?,
            fails: fails != 0,
        })
    }

    pub(super) fn execute<S: Store>(
        &self,
        store: &mut S,
        at: ModIndex,
        time_ns: u64,
    ) -> Result<Reply, Fault> {
        let found = store.row(&key(self.id))?;
        if found.is_none() && self.text.is_empty() {
            return Ok(Reply::Rejected(Rejection::KeyNotFound));
        }
        let filed_ns = found.map_or(0, |row| Times::decode(&row).0.filed_ns);
        let now_ns = agenda::now(store, clock(self.id), time_ns)?;
        let ends_ns = match self.lasts_ns {
            0 => 0,
            lasts_ns => now_ns.saturating_add(lasts_ns),
        };
        // An item that comes up too early is filed again. Only one that would come up too late must move.
        let stays = filed_ns != 0 && !self.text.is_empty() && (ends_ns == 0 || filed_ns <= ends_ns);
        let record = NoteRecord {
            id: self.id,
            text: self.text,
            times: Times {
                ends_ns,
                filed_ns: if stays { filed_ns } else { ends_ns },
            },
            unfiled_ns: if stays { 0 } else { filed_ns },
        };
        let mark = store.mark();
        store.append(&Record::Noted(record))?;
        if self.fails {
            // The second record changes the same rows, and is undone first.
            store.append(&Record::Noted(NoteRecord { text: "", ..record }))?;
            store.undo_to(mark)?;
        }
        Ok(Reply::KvPut(KvMeta {
            created: ModIndex::default(),
            modified: at,
            version: store.rows(b"n", b"o", 5)?.len() as u64,
            revisions: Default::default(),
        }))
    }
}

/// Handles an item of the agenda that belongs to a note: ends the note, or files the item again if the note was prolonged.
pub(in crate::machine) fn end_note<S: Store>(
    store: &mut S,
    item: &Item<'_>,
    now_ns: u64,
) -> Result<(), Fault> {
    let id = std::str::from_utf8(item.object).expect("an id is text");
    let row = store.row(&key(id))?.expect("a note with an item exists");
    let (Times { ends_ns, .. }, text) = Times::decode(&row);
    let ends = (1..=now_ns).contains(&ends_ns);
    store.append(&Record::Noted(NoteRecord {
        id,
        text: if ends { "" } else { text },
        times: Times {
            ends_ns,
            filed_ns: ends_ns,
        },
        unfiled_ns: item.due_ns,
    }))?;
    Ok(())
}

impl Times {
    fn encode(self) -> [u8; 16] {
        let times = u128::from(self.ends_ns) | u128::from(self.filed_ns).rotate_left(64);
        times.to_le_bytes()
    }

    /// Decodes the row of a note: its times, and its text.
    fn decode(row: &[u8]) -> (Times, &str) {
        let mut reader = Reader::new(row);
        let mut time = || reader.u64("time").expect("a row begins with its times");
        let times = Times {
            ends_ns: time(),
            filed_ns: time(),
        };
        let text = std::str::from_utf8(reader.remainder()).expect("a note is text");
        (times, text)
    }
}

impl<'a> NoteRecord<'a> {
    pub(in crate::machine) fn encode(&self, out: &mut Vec<u8>) {
        out.push(id::short_len(self.id));
        out.extend_from_slice(&self.unfiled_ns.to_le_bytes());
        out.extend_from_slice(&self.times.encode());
        out.extend_from_slice(self.id.as_bytes());
        out.extend_from_slice(self.text.as_bytes());
    }

    pub(in crate::machine) fn decode(reader: &mut Reader<'a>) -> Result<NoteRecord<'a>, String> {
        let id_len = reader.u8("note id length")?;
        Ok(NoteRecord {
            unfiled_ns: reader.u64("old due time")?,
            times: Times {
                ends_ns: reader.u64("end")?,
                filed_ns: reader.u64("due time")?,
            },
            id: reader.text(id_len.into(), "note id")?,
            text: reader.text(reader.len(), "note text")?,
        })
    }

    pub(in crate::machine) fn rows(&self) -> Vec<RowChange> {
        let item = |due_ns| Item {
            clock: clock(self.id),
            due_ns,
            kind: NOTE,
            object: self.id.as_bytes(),
        };
        let mut rows = Vec::new();
        if self.unfiled_ns != 0 {
            rows.push(item(self.unfiled_ns).remove());
        }
        let exists = !self.text.is_empty();
        if exists && self.times.filed_ns != 0 {
            rows.push(item(self.times.filed_ns).file());
        }
        let value = [&self.times.encode(), self.text.as_bytes()].concat();
        rows.push((key(self.id), exists.then_some(value)));
        rows
    }
}

fn clock(id: &str) -> Clock {
    match id.len() % 2 {
        0 => Clock::Log,
        _ => Clock::Lease,
    }
}

fn key(id: &str) -> Vec<u8> {
    [b"n", id.as_bytes()].concat()
}
