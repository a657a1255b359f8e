//! The key-value store: put and delete, each with an optional condition.
//!
//! A modification index identifies one write. If a key is deleted and created again, it never gets an index that it had
//! before, so a comparison of indexes has no ABA problem. The version of a key is the number of writes since the key
//! was last created.
//!
//! The condition of a command is checked first. If a delete requires that the key exists, and the key does not exist,
//! the reply is [`Refusal::PreconditionFailed`]. If the delete has no condition, or requires that the key does not
//! exist, the reply is [`Refusal::KeyNotFound`].

use super::copies::Cause;
use super::revisions::Reviser;
use crate::bytes::{DecodeError, Reader};
use crate::fault::Fault;
use crate::mutants::{self, Mutant};
use crate::record::keys::{KEY_LEN_MAX, KvMeta, ModIndex, Revisions, encoded_key_len};
use crate::reply::{Refusal, Reply};
use crate::store::Store;

/// Maximum length of a key before cluster version 5, in bytes.
const SHORT_KEY_LEN_MAX: usize = 1024;
/// Maximum length of a value in the key-value store, in bytes (1 MiB), before cluster version 4.
pub const VALUE_LEN_MAX: usize = 1 << 20;
/// The same from cluster version 4 on (1.5 MiB). It is the default limit of a request to etcd.
pub const LARGE_VALUE_LEN_MAX: usize = 3 << 19;
/// The key under which the cluster keeps its access list (see `quorate_server`). Clients cannot read or write this key. For the
/// state machine, it is an ordinary key.
pub const ACCESS_KEY: &str = "\0quorate.access";

/// Returns true if `key` is too long for the cluster versions before 5.
#[inline]
pub(super) fn is_long_key(key: &str) -> bool {
    key.len() > SHORT_KEY_LEN_MAX
}

/// Creates or replaces the value of a key. A key that is not UTF-8 needs a [transaction](super::Op::put).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KvPut<'a> {
    /// The key: UTF-8 text of 1 to [`KEY_LEN_MAX`] bytes.
    pub key: &'a str,
    /// The new value: any bytes, at most [`LARGE_VALUE_LEN_MAX`].
    pub value: &'a [u8],
    /// Condition on the current state of the key.
    pub expect: Expect,
}

/// Removes a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KvDelete<'a> {
    /// The key: UTF-8 text of 1 to [`KEY_LEN_MAX`] bytes.
    pub key: &'a str,
    /// Condition on the current state of the key.
    pub expect: Expect,
}

/// The condition that must hold for a key-value write to be executed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Expect {
    /// No condition.
    Any,
    /// The key must not exist (`If-None-Match: *`).
    Absent,
    /// The key must exist, whatever its version (`If-Match: *`).
    Present,
    /// The key must exist and have this modification index (`If-Match: "40.0"`).
    At(ModIndex),
}

impl<'a> KvPut<'a> {
    pub(super) fn encode(&self, out: &mut Vec<u8>) {
        assert!(
            self.value.len() <= LARGE_VALUE_LEN_MAX,
            "a value is at most {LARGE_VALUE_LEN_MAX} bytes"
        );
        encode_key(self.key, self.expect, out);
        out.extend_from_slice(self.value);
    }

    pub(super) fn decode(reader: &mut Reader<'a>) -> Result<KvPut<'a>, DecodeError> {
        let (key, expect) = decode_key(reader)?;
        let value = reader.remainder();
        if value.len() > LARGE_VALUE_LEN_MAX {
            let len = value.len();
            return Err(DecodeError::new(format!(
                "value has {len} bytes, more than {LARGE_VALUE_LEN_MAX}"
            )));
        }
        Ok(KvPut { key, value, expect })
    }

    /// Executes the write, whose modification index is `at`.
    pub(super) fn execute<S: Store>(
        &self,
        store: &mut S,
        at: ModIndex,
        reviser: &mut Reviser,
    ) -> Result<Reply, Fault> {
        let old = store.kv(self.key)?;
        if let Err(refusal) = check(self.expect, old) {
            return Ok(Reply::Refused(refusal));
        }
        if is_deferred(reviser, self.key, old) {
            return Ok(Reply::Refused(Refusal::Deferred));
        }
        let revision = revise(store, reviser, self.key)?;
        let meta = KvMeta::after(old, at, revision);
        reviser.change(
            store,
            Cause::Plain,
            revision,
            self.key.as_bytes(),
            old,
            Some((meta, self.value)),
        )?;
        // A repeated command gets the stored reply, which must be equal.
        let revisions = Revisions::default();
        Ok(Reply::KvPut(KvMeta { revisions, ..meta }))
    }
}

impl<'a> KvDelete<'a> {
    pub(super) fn encode(&self, out: &mut Vec<u8>) {
        encode_key(self.key, self.expect, out);
    }

    pub(super) fn decode(reader: &mut Reader<'a>) -> Result<KvDelete<'a>, DecodeError> {
        let (key, expect) = decode_key(reader)?;
        Ok(KvDelete { key, expect })
    }

    pub(super) fn execute<S: Store>(
        &self,
        store: &mut S,
        reviser: &mut Reviser,
    ) -> Result<Reply, Fault> {
        let old = store.kv(self.key)?;
        let was = match check(self.expect, old).and(old.ok_or(Refusal::KeyNotFound)) {
            Ok(old) => old.modified,
            Err(refusal) => return Ok(Reply::Refused(refusal)),
        };
        if is_deferred(reviser, self.key, old) {
            return Ok(Reply::Refused(Refusal::Deferred));
        }
        let revision = revise(store, reviser, self.key)?;
        let key = self.key.as_bytes();
        reviser.change(store, Cause::Plain, revision, key, old, None)?;
        Ok(Reply::KvDeleted { was })
    }
}

/// Returns true if the entry has no room for a copy of the `old` value. The access list gets none.
#[inline]
fn is_deferred(reviser: &Reviser, key: &str, old: Option<KvMeta>) -> bool {
    reviser.copies.defers(Cause::Plain) && old.is_some() && key != ACCESS_KEY
}

/// Takes the revision for a change of `key`. The access list takes none, because clients would see a gap.
#[inline]
fn revise<S: Store>(store: &mut S, reviser: &mut Reviser, key: &str) -> Result<Option<u64>, Fault> {
    match key {
        ACCESS_KEY => Ok(None),
        _ => reviser.next(store),
    }
}

/// Checks the condition of a command. `current` is the metadata of the key, or `None` if the key does not exist.
#[inline]
fn check(expect: Expect, current: Option<KvMeta>) -> Result<(), Refusal> {
    let current = current.map(|meta| meta.modified);
    let holds = match expect {
        _ if mutants::on(Mutant::CasUnconditional) => true,
        Expect::Any => true,
        Expect::Absent => current.is_none(),
        Expect::Present => current.is_some(),
        Expect::At(at) => current == Some(at),
    };
    holds
        .then_some(())
        .ok_or(Refusal::PreconditionFailed { current })
}

/// Encodes a key and its condition: the kind of the condition u8 (0 any, 1 absent, 2 present, 3 at), a modification index,
/// which is 0 unless the kind is *at*, and the key with its length u16.
fn encode_key(key: &str, expect: Expect, out: &mut Vec<u8>) {
    assert!(
        (1..=KEY_LEN_MAX).contains(&key.len()),
        "a key is 1 to {KEY_LEN_MAX} bytes"
    );
    let (kind, at) = match expect {
        Expect::Any => (0, ModIndex::default()),
        Expect::Absent => (1, ModIndex::default()),
        Expect::Present => (2, ModIndex::default()),
        Expect::At(at) => (3, at),
    };
    out.push(kind);
    at.encode(out);
    out.extend_from_slice(&encoded_key_len(key.as_bytes()));
    out.extend_from_slice(key.as_bytes());
}

fn decode_key<'a>(reader: &mut Reader<'a>) -> Result<(&'a str, Expect), DecodeError> {
    let kind = reader.u8("expectation")?;
    let at = ModIndex::decode(reader)?;
    let expect = match kind {
        0 => Expect::Any,
        1 => Expect::Absent,
        2 => Expect::Present,
        3 => Expect::At(at),
        _ => return Err(DecodeError::new(format!("unknown expectation {kind}"))),
    };
    if kind != 3 && at != ModIndex::default() {
        return Err(DecodeError::new(
            "an expected index is set, but it is not compared",
        ));
    }
    let len = usize::from(reader.u16("key length")?);
    if !(1..=KEY_LEN_MAX).contains(&len) {
        return Err(DecodeError::new(format!(
            "key has {len} bytes, which is not allowed"
        )));
    }
    Ok((reader.text(len, "key")?, expect))
}
