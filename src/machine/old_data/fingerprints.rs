//! 0.1.3 and 0.1.4 ended the range of a prefix with the byte 255, which no text has. That bound is in the fingerprints of their stored
//! replies, and all later releases have hashed it too. The digest of `tests/formats/0.1.4/hashes` depends on it.

use crate::commands::{KeyCommand, Op};
use crate::key_range::KeyRange;

/// Returns `command` in the form that is hashed for an idempotency key.
pub(crate) fn as_hashed(command: &KeyCommand) -> KeyCommand {
    let mut command = command.clone();
    if let KeyCommand::Txn(ops) = &mut command {
        for op in ops {
            if let Op::Get { range, .. } | Op::Delete { range, .. } = op
                && str::from_utf8(&range.from).is_ok()
                && *range == KeyRange::starting_with(&range.from)
            {
                range.to = [&range.from[..], &[u8::MAX]].concat();
            }
        }
    }
    command
}
