//! Writes to keys, in the place of transfers.

use quorate_machine::{Command, Expect, KvPut, entry};

use super::Generator;

/// What is written: its length is what counts.
const VALUE: [u8; 100] = [7; 100];

impl Generator {
    /// An entry of `count` of them.
    pub(super) fn puts(&mut self, count: u64) -> Vec<u8> {
        let keys: Vec<String> = (0..count)
            .map(|_| format!("key/{:012}", self.next() % self.keys))
            .collect();
        self.made += count;
        let put = |key| {
            Command::KvPut(KvPut {
                key,
                value: &VALUE,
                expect: Expect::Any,
            })
        };
        let commands: Vec<Command<'_>> = keys.iter().map(|key| put(key.as_str())).collect();
        entry::assemble(&commands, 1_700_000_000_000_000_000 + self.made)
    }
}
