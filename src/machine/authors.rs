//! The *author* of a command is the name of the token or of the user that has sent it.
//!
//! In a log entry, the author precedes its command: the byte 14, the length u8, and the name. In
//! the journal, the last record of an entry lists the authors of all others, so a batch pays for
//! its author once, and no position changes. Each item of this list is the number of the first
//! record u32, the number after the last one u32, the length u8, and the name.

use std::ops::Range;

use crate::bytes::{DecodeError, Reader};

/// No command has this kind.
const AUTHORED: u8 = 14;

/// Appends the bytes that precede a command of `author`.
pub(crate) fn encode(author: &str, out: &mut Vec<u8>) {
    out.push(AUTHORED);
    encode_name(author, out);
}

/// Splits the bytes of a command in an entry into its author and the rest.
#[inline]
pub(crate) fn split(bytes: &[u8]) -> Result<(Option<&str>, &[u8]), DecodeError> {
    let [AUTHORED, rest @ ..] = bytes else {
        return Ok((None, bytes));
    };
    let mut reader = Reader::new(rest);
    Ok((Some(decode_name(&mut reader)?), reader.remainder()))
}

/// Only the name in a certificate can be so long that it is cut.
fn encode_name(name: &str, out: &mut Vec<u8>) {
    let name = &name[..name.floor_char_boundary(u8::MAX.into())];
    out.push(u8::try_from(name.len()).expect("the name was cut"));
    out.extend_from_slice(name.as_bytes());
}

fn decode_name<'a>(reader: &mut Reader<'a>) -> Result<&'a str, DecodeError> {
    let len = reader.u8("author length")?;
    reader.text(len.into(), "author")
}

/// Collects the authors of the records of an entry.
#[derive(Debug, Default)]
pub(crate) struct AuthorList<'a>(Vec<(Range<u32>, &'a str)>);

impl<'a> AuthorList<'a> {
    pub(crate) fn add(&mut self, records: Range<u32>, author: &'a str) {
        match self.0.last_mut() {
            Some((last, name)) if (last.end, *name) == (records.start, author) => {
                last.end = records.end;
            }
            _ if records.is_empty() => {}
            _ => self.0.push((records, author)),
        }
    }

    /// Returns the content of an [`AuthorsRecord`], unless no record has an author.
    pub(crate) fn encode(&self) -> Option<Vec<u8>> {
        let mut out = Vec::new();
        for (records, name) in &self.0 {
            out.extend_from_slice(&records.start.to_le_bytes());
            out.extend_from_slice(&records.end.to_le_bytes());
            encode_name(name, &mut out);
        }
        (!out.is_empty()).then_some(out)
    }
}

/// The authors of the other records of an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AuthorsRecord<'a>(pub(crate) &'a [u8]);

impl<'a> AuthorsRecord<'a> {
    pub(crate) fn decode(bytes: &'a [u8]) -> Result<AuthorsRecord<'a>, DecodeError> {
        let mut reader = Reader::new(bytes);
        loop {
            next_item(&mut reader)?;
            if reader.len() == 0 {
                return Ok(AuthorsRecord(bytes));
            }
        }
    }

    /// Returns the author of the record with this `number`.
    pub fn of(self, number: u32) -> Option<&'a str> {
        self.items()
            .find_map(|(records, name)| records.contains(&number).then_some(name))
    }

    /// Returns ranges of record numbers with their authors, in order.
    pub fn items(self) -> impl Iterator<Item = (Range<u32>, &'a str)> {
        let mut reader = Reader::new(self.0);
        std::iter::from_fn(move || next_item(&mut reader).ok())
    }
}

fn next_item<'a>(reader: &mut Reader<'a>) -> Result<(Range<u32>, &'a str), DecodeError> {
    let records = reader.u32("first record")?..reader.u32("end of the records")?;
    Ok((records, decode_name(reader)?))
}

#[cfg(test)]
mod tests {
    use crate::testing::{delete, put};
    use crate::{Memory, Record, entry};

    #[test]
    fn each_record_of_an_entry_has_the_author_of_its_own_command() {
        let long = "\u{fc}".repeat(200);
        let commands = [
            (Some("shop"), put("a", b"1")),
            (Some("shop"), put("b", b"1")),
            (None, put("c", b"1")),
            (Some("idle"), delete("absent")),
            (Some("shop"), put("d", b"1")),
            (Some(&*long), put("e", b"1")),
        ];
        let mut bytes = vec![0; entry::HEADER_LEN];
        for (author, command) in &commands {
            entry::encode_authored(*author, command, &mut bytes);
        }
        entry::write_header(&mut bytes, 6, 1);
        let mut state = Memory::default();
        state.apply(1, &bytes).unwrap();
        let (last, bytes) = state.journal().last().unwrap();
        let Ok(Record::Authors(authors)) = Record::decode(bytes) else {
            panic!("the last record has no authors");
        };
        let found: Vec<_> = (0..last.record).map(|number| authors.of(number)).collect();
        let shop = Some("shop");
        assert_eq!(found, [shop, shop, None, shop, Some(&long[..254])]);
        assert!(Record::decode(&bytes[..bytes.len() - 1]).is_err());
    }
}
