//! Follows the access list through log entries without applying them. A restore learns in this way what became of its tokens.

use crate::commands::Command;
use crate::commands::{ACCESS_KEY, Expect, KvPut};
use crate::entry::{self, Entry};
use crate::record::keys::KeyRow;

/// The value of [`ACCESS_KEY`] at some point of the log.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AccessRow {
    /// The log index of its last write, and the list. Absent if the cluster never had a token.
    written: Option<(u64, Vec<u8>)>,
}

impl AccessRow {
    /// Begins with the `row` of a state.
    pub fn of(row: Option<KeyRow>) -> AccessRow {
        AccessRow {
            written: row.map(|row| (row.modified.index, row.value.to_vec())),
        }
    }

    /// Returns the encoded list.
    pub fn list(&self) -> Option<&[u8]> {
        self.written.as_ref().map(|(_, list)| &list[..])
    }

    /// Takes over what the commands of the next entry, at the log `index`, write.
    ///
    /// # Errors
    /// If `body` is not a valid entry.
    pub fn follow(&mut self, index: u64, body: &[u8]) -> Result<(), String> {
        for command in Entry::parse(body)?.commands() {
            if let Command::KvPut(put) = command?
                && put.key == ACCESS_KEY
                && self.meets(put.expect)
            {
                self.written = Some((index, put.value.to_vec()));
            }
        }
        Ok(())
    }

    /// The log also has the writes that were refused, because a former leader had read an earlier list.
    fn meets(&self, expect: Expect) -> bool {
        let modified = self.written.as_ref().map(|(index, _)| *index);
        match expect {
            Expect::Any => true,
            Expect::Absent => modified.is_none(),
            Expect::Present => modified.is_some(),
            // Each write follows a read of the one before, so no entry has two that succeed.
            Expect::At(tag) => modified == Some(tag.index),
        }
    }
}

/// Builds an entry that replaces the access list by `list`. It has no time, and every cluster version knows it.
pub fn replacing_entry(list: &[u8]) -> Vec<u8> {
    entry::assemble(&[put(list, Expect::Any)], 0)
}

fn put(value: &[u8], expect: Expect) -> Command<'_> {
    Command::KvPut(KvPut {
        key: ACCESS_KEY,
        value,
        expect,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Memory, ModIndex, testing};

    #[test]
    fn it_has_what_applying_the_entries_gives() {
        let at = |index, command| Expect::At(ModIndex { index, command });
        let entries = [
            vec![testing::put("other", b"x"), put(b"first", Expect::Absent)],
            vec![put(b"too late", Expect::Absent)],
            vec![put(b"second", at(1, 1)), put(b"stale", at(1, 1))],
            vec![put(b"stale", at(1, 1)), testing::put("other", b"y")],
            vec![put(b"third", at(3, 0))],
        ];
        let (mut memory, mut row) = (Memory::new(), AccessRow::default());
        for (commands, index) in entries.iter().zip(1..) {
            let body = entry::assemble(commands, 0);
            memory.apply(index, &body).unwrap();
            row.follow(index, &body).unwrap();
            let applied = memory.value(ACCESS_KEY).map(|(_, value)| value);
            assert_eq!(row.list(), applied, "entry {index}");
        }
        assert_eq!(row.list(), Some(&b"third"[..]));
    }
}
