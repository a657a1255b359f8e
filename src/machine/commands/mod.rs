//! Commands, which are client requests that change the replicated state. Each file contains one group of commands: their
//! fields with the encoding for the log, the rules that decide about them, and the records of their results with the
//! encoding for the journal. [`Command`] and [`Record`] only choose the code for the command or record at hand.
//!
//! The first byte of an encoded command is its kind. New kinds can be added, but the number of an existing kind must never
//! get another meaning.
//!
//! | command | bytes |
//! |---|---|
//! | put | 1, expectation (13), key length u16, key, value |
//! | delete | 2, expectation (13), key length u16, key |
//! | create a ledger | 3, scale u8, id length u8, asset length u8, id, asset |
//! | create an account | 4, limits u8 (1 debits, 2 credits, 8 reversed side), code u32, id length u8, ledger id length u8, id, ledger id |
//! | the same with metadata | as above, with 4 added to the limits, and the metadata at the end |
//! | transfers | 5, then a count u32, rows of 64 bytes and a heap of texts: see `commands/transfers.rs` |
//! | any of these, once | 6, key length u8, key, fingerprint (32), then the bytes of the command |
//! | change | 7, object u8 (0 account, 1 transfer, 2 account to reopen, 3 account to close, 4 all postings of a transaction), id length u8, id (with `/*` for object 4), for objects 1 and 4 the length u16 of its original metadata and this metadata, metadata |
//! | set the retention | 8, age u64, entries u64, bytes u64 |
//! | truncate | 9, last truncated log index u64 |
//! | transaction of keys, lease, compaction or raise of the revision | 10, then see `commands/txn.rs` |
//! | the same with its sender and its effort | 11, then see `commands/txn.rs` |
//! | skip revisions | 12, revision u64 |
//! | create an account with a credit limit | 13, credit limit u128, then as after kind 4 |
//! | any command with its author | 14, then see [`crate::authors`] |
//! | change of the backup policy | 15, then 1 and the id of a key u64, or 2 (full backup), or 3 (forget) |
//! | postings with terms | 16, then see `commands/postings.rs` |
//! | freeze | 17, then the [`FreezeCommand`], encoded with `postcard` |
//! | step of a close | 18, then the [`CloseCommand`], encoded with `postcard` |
//! | create a ledger with a time zone | 19, length of the zone's name u8, name, then as after kind 3 |
//! | command about disputes | 20, then the [`DisputeCommand`], encoded with `postcard` |
//! | change with a credit limit | as a change of an account, with 8 added to the object, and the credit limit u128 after the id |
//! | change with limits | as a change of an account, with 16 added to the object, and the limits u8 after the id, before a credit limit |
//!
//! A command borrows its strings: from the request body when it is encoded, and from the bytes of the log entry when it
//! is applied. The strings of a large batch of transfers are therefore never copied one by one.

#![deny(clippy::arithmetic_side_effects, clippy::float_arithmetic)]

mod accounts;
mod backups;
pub mod change_index;
mod changes;
pub mod closes;
pub mod cluster_version;
mod copies;
mod credit;
pub mod disputes;
mod freezes;
pub mod hold_state;
mod holds;
mod key_range;
mod keys;
pub mod kinds;
mod leases;
mod ledgers;
mod limits;
pub mod notes;
mod owners;
pub mod postings;
mod retention;
mod revisions;
mod selection;
mod step_plan;
mod sweeps;
pub mod timers;
mod transfers;
mod txn;
mod work;

pub use accounts::*;
pub use backups::{BackupCommand, BackupKeyId, BackupPolicy};
pub use changes::*;
pub use copies::{COPIED_LEN_MAX, COPY_BUDGET};
pub use credit::{CreditLimitRecord, original_limit_key};
pub use freezes::{Freeze, FreezeCommand};
pub use holds::*;
pub use key_range::{KeyRange, leading_text};
pub use keys::*;
pub use leases::*;
pub use ledgers::*;
pub use limits::{Limits, NormalSide};
pub use owners::*;
pub use retention::*;
pub use revisions::*;
pub use selection::*;
pub use sweeps::NO_MAXIMUM;
pub use transfers::*;
pub use txn::*;
pub use work::{Effort, TXN_WORK_MAX};

use self::closes::CloseCommand;
use self::disputes::DisputeCommand;
use self::postings::Posting;
use super::bytes::{DecodeError, Reader, from_postcard, push, to_postcard};
use super::idempotency::KeyedCommand;
use super::record::Record;
use super::reply::{Rejection, Reply};
use super::store::{Fault, Store};
use super::{entry, id, since};
use crate::mutants::{self, Mutant};

/// One client command. A log entry can hold several commands, but a command is never split across entries.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Command<'a> {
    /// Create or replace the value of a key.
    KvPut(KvPut<'a>),
    /// Remove a key.
    KvDelete(KvDelete<'a>),
    /// Create a ledger: a set of accounts in one asset.
    CreateLedger(NewLedger<'a>),
    /// Create an account in a ledger.
    CreateAccount(NewAccount<'a>),
    /// Post 1 to [`BATCH_LEN_MAX`] transfers in order. Each transfer is posted or refused independently of the others,
    /// unless it is [linked](NewTransfer::linked) to them.
    Transfers(Vec<NewTransfer<'a>>),
    /// Change the metadata of an account or a transfer, close or reopen an account, or set its
    /// limits or its credit limit.
    Change(Change<'a>),
    /// Set the retention limits of the journal.
    Window(Window),
    /// Truncate the journal up to an entry. Only the leader creates this command.
    Cut {
        /// Log index of the last truncated entry.
        last: u64,
    },
    /// Execute a transaction of keys, or change a lease.
    Keys(KeyCommand),
    /// The same on behalf of a client.
    KeysFrom(KeyRequest),
    /// Let the revisions continue far above the present one, and give up the past of keys. Only a restored or recovered node creates this
    /// command.
    SkipRevisions {
        /// The lowest revision to continue with.
        to: u64,
    },
    /// Execute a command unless its idempotency key was used before. A repeated command gets the first reply again.
    Keyed(KeyedCommand<'a>),
    /// Create an account whose balance may go below zero by a stated amount.
    CreateAccountWithCredit {
        /// The account. Its limits must [allow that](Limits::allow_credit_limit).
        account: NewAccount<'a>,
        /// Credit limit in minor units of the asset.
        credit_limit: u128,
    },
    /// Change what the cluster remembers about its continuous backups.
    Backups(BackupCommand),
    /// The same as [`Command::Transfers`], with terms for each transfer.
    Postings(Vec<Posting<'a>>),
    /// Freeze an account, or lift its freeze.
    Freeze(FreezeCommand),
    /// Take a step of the close of a ledger.
    Close(CloseCommand),
    /// Create a ledger whose days are those of a time zone.
    CreateLedgerInZone {
        /// The ledger.
        ledger: NewLedger<'a>,
        /// Name of the time zone, of at most 255 bytes.
        time_zone: &'a str,
    },
    /// End disputes as lost, or list chargebacks from before their cluster version.
    Dispute(DisputeCommand),
}

const PUT: u8 = 1;
const DELETE: u8 = 2;
const LEDGER: u8 = 3;
const ACCOUNT: u8 = 4;
const TRANSFERS: u8 = 5;
const ONCE: u8 = 6;
const CHANGE: u8 = 7;
const RETENTION: u8 = 8;
const TRUNCATION: u8 = 9;
const KEYS: u8 = 10;
const KEYS_FROM: u8 = 11;
const SKIP_REVISIONS: u8 = 12;
const ACCOUNT_WITH_CREDIT: u8 = 13;
const BACKUPS: u8 = 15;
const POSTINGS: u8 = 16;
const FREEZE: u8 = 17;
const CLOSE: u8 = 18;
const LEDGER_IN_ZONE: u8 = 19;
const DISPUTE: u8 = 20;

/// The decision about a command: the record of its result, or `None` if the command changes nothing, and the reply.
type Decision<'a> = (Option<Record<'a>>, Reply);

/// Returns the decision to refuse a command.
#[inline]
fn refuse<'a>(rejection: Rejection) -> Decision<'a> {
    (None, Reply::Rejected(rejection))
}

impl<'a> Command<'a> {
    /// Appends the kind and the fields of the command to `out`. Panics if a field is not valid.
    pub(super) fn encode(&self, out: &mut Vec<u8>) {
        match self {
            Command::KvPut(put) => put.encode(push(PUT, out)),
            Command::KvDelete(delete) => delete.encode(push(DELETE, out)),
            Command::CreateLedger(new) => new.encode(push(LEDGER, out)),
            Command::CreateAccount(new) => new.encode(push(ACCOUNT, out)),
            Command::CreateAccountWithCredit {
                account,
                credit_limit,
            } => {
                push(ACCOUNT_WITH_CREDIT, out).extend_from_slice(&credit_limit.to_le_bytes());
                account.encode(out);
            }
            Command::Transfers(batch) => encode_batch(batch, push(TRANSFERS, out)),
            Command::Change(change) => change.encode(push(CHANGE, out)),
            Command::Window(retention) => retention.encode(push(RETENTION, out)),
            Command::Cut { last } => push(TRUNCATION, out).extend_from_slice(&last.to_le_bytes()),
            Command::Keys(command) => command.encode(push(KEYS, out)),
            Command::KeysFrom(request) => request.encode(push(KEYS_FROM, out)),
            Command::SkipRevisions { to } => {
                push(SKIP_REVISIONS, out).extend_from_slice(&to.to_le_bytes());
            }
            Command::Backups(command) => command.encode(push(BACKUPS, out)),
            Command::Postings(postings) => postings::encode(postings, push(POSTINGS, out)),
            Command::Freeze(command) => push(FREEZE, out).extend(to_postcard(command)),
            Command::Close(command) => push(CLOSE, out).extend(to_postcard(command)),
            Command::CreateLedgerInZone { ledger, time_zone } => {
                push(LEDGER_IN_ZONE, out).push(id::short_len(time_zone));
                out.extend_from_slice(time_zone.as_bytes());
                ledger.encode(out);
            }
            Command::Dispute(command) => push(DISPUTE, out).extend(to_postcard(command)),
            Command::Keyed(once) => once.encode(push(ONCE, out)),
        }
    }

    /// Decodes a command from all unread bytes of `reader`.
    pub(super) fn decode(reader: &mut Reader<'a>) -> Result<Command<'a>, DecodeError> {
        match reader.u8("kind")? {
            ONCE => KeyedCommand::decode(reader).map(Command::Keyed),
            kind => Command::decode_plain(kind, reader),
        }
    }

    /// Decodes the fields of a command without an idempotency key.
    pub(super) fn decode_plain(
        kind: u8,
        reader: &mut Reader<'a>,
    ) -> Result<Command<'a>, DecodeError> {
        let command = match kind {
            PUT => Command::KvPut(KvPut::decode(reader)?),
            DELETE => Command::KvDelete(KvDelete::decode(reader)?),
            LEDGER => Command::CreateLedger(NewLedger::decode(reader)?),
            ACCOUNT => Command::CreateAccount(NewAccount::decode(reader)?),
            ACCOUNT_WITH_CREDIT => Command::CreateAccountWithCredit {
                credit_limit: reader.u128("credit limit")?,
                account: NewAccount::decode(reader)?,
            },
            TRANSFERS => Command::Transfers(decode_batch(reader)?),
            CHANGE => Command::Change(Change::decode(reader)?),
            KEYS => Command::Keys(KeyCommand::decode(reader)?),
            KEYS_FROM => Command::KeysFrom(KeyRequest::decode(reader)?),
            SKIP_REVISIONS => Command::SkipRevisions {
                to: reader.u64("revision")?,
            },
            BACKUPS => Command::Backups(BackupCommand::decode(reader)?),
            POSTINGS => Command::Postings(postings::decode(reader)?),
            FREEZE => Command::Freeze(from_postcard(reader.remainder(), "freeze")?),
            CLOSE => Command::Close(from_postcard(reader.remainder(), "close")?),
            LEDGER_IN_ZONE => {
                let len = reader.u8("length of the time zone")?;
                Command::CreateLedgerInZone {
                    time_zone: reader.text(len.into(), "time zone")?,
                    ledger: NewLedger::decode(reader)?,
                }
            }
            DISPUTE => Command::Dispute(from_postcard(reader.remainder(), "dispute")?),
            RETENTION => Command::Window(Window::decode(reader)?),
            TRUNCATION => Command::Cut {
                last: reader.u64("last closed index")?,
            },
            kind => return Err(DecodeError::new(format!("unknown kind {kind}"))),
        };
        reader.end("the command")?;
        Ok(command)
    }

    /// Executes the command, which is at position `at` of the log, at log time `time_ns`, and returns the reply. If the command has an
    /// idempotency key, the caller executes the command within it.
    pub(super) fn execute<S: Store>(
        &self,
        store: &mut S,
        at: ModIndex,
        time_ns: u64,
        touched: &mut Touched,
        reviser: &mut Reviser,
    ) -> Result<Reply, Fault> {
        let (record, reply) = match self {
            Command::KvPut(put) => {
                let at = reviser.version_tag(store, at)?;
                return put.execute(store, at, reviser);
            }
            Command::KvDelete(delete) => return delete.execute(store, reviser),
            Command::Keys(command) => {
                let at = reviser.version_tag(store, at)?;
                return command.execute(store, at, reviser, None, Effort::Full);
            }
            Command::KeysFrom(KeyRequest {
                sender,
                effort,
                command,
            }) => {
                let at = reviser.version_tag(store, at)?;
                return command.execute(store, at, reviser, Some(sender), *effort);
            }
            Command::SkipRevisions { to } => {
                reviser.begin(store)?.skip_to(*to);
                if reviser.cluster_version(store)? >= since::TAG_RANGES {
                    reviser.begin(store)?.change_tag_range();
                }
                (None, Reply::Changed)
            }
            Command::Backups(command) => return command.execute(store, at.index),
            Command::CreateLedger(new) => new.decide(store)?,
            Command::CreateAccount(new) => return new.execute(store, None),
            Command::CreateAccountWithCredit {
                account,
                credit_limit,
            } => return account.execute(store, Some(*credit_limit)),
            Command::Transfers(batch) => {
                return post_batch(store, batch, (at.index, time_ns), touched)
                    .map(Reply::Transfers);
            }
            Command::Postings(postings) => {
                let version = reviser.cluster_version(store)?;
                return postings::execute(store, postings, (at.index, time_ns), version, touched)
                    .map(Reply::Transfers);
            }
            Command::Freeze(command) => return command.execute(store),
            Command::Close(command) => return command.execute(store, at.index),
            Command::CreateLedgerInZone { ledger, time_zone } => {
                return ledger.create_in_zone(store, time_zone, at.index);
            }
            Command::Dispute(command) => return command.execute(store),
            Command::Change(change) => return change.execute(store, at.index),
            Command::Window(retention) => (Some(Record::Window(*retention)), Reply::Changed),
            Command::Cut { last } => return truncate(store, reviser, *last),
            Command::Keyed(_) => {
                return Err(Fault::new(
                    "an entry cannot have an idempotency key within another one",
                ));
            }
        };
        if let Some(record) = record {
            store.append(&record)?;
        }
        Ok(reply)
    }

    /// Returns the cluster version that this command needs: see [`entry::CLUSTER_VERSION`].
    pub fn level(&self) -> u8 {
        match self {
            Command::Keyed(once) => once.command.level(),
            Command::KeysFrom(request) => request.command.level().max(since::KEYS_FROM),
            Command::SkipRevisions { .. } => since::SKIP_REVISIONS,
            Command::Backups(_) => since::BACKUP_POLICY,
            Command::Postings(postings) => postings
                .iter()
                .map(|posting| posting.terms.label.level())
                .fold(since::POSTING_TERMS, u8::max),
            Command::Freeze(_) => since::FREEZES,
            Command::Close(CloseCommand::BeginWithDays { .. }) => since::FIXED_DAYS,
            Command::Close(CloseCommand::FixZone { .. }) | Command::CreateLedgerInZone { .. } => {
                since::LEDGER_ZONES
            }
            Command::Dispute(_) => since::DISPUTES,
            Command::Close(_) => since::CLOSES,
            Command::Keys(command) => command.level(),
            Command::KvPut(KvPut { key, .. }) | Command::KvDelete(KvDelete { key, .. })
                if is_long_key(key) =>
            {
                since::BYTE_KEYS
            }
            Command::KvPut(put) if put.value.len() > VALUE_LEN_MAX => since::LARGE_VALUES,
            Command::Transfers(batch) if batch.iter().any(NewTransfer::is_step_or_posting) => {
                if batch.iter().any(|transfer| transfer.step.is_sweep()) {
                    since::SWEEPS
                } else {
                    since::HOLDS_AND_POSTINGS
                }
            }
            Command::CreateAccount(account) | Command::CreateAccountWithCredit { account, .. }
                if account.limits.is_side_reversed =>
            {
                since::NAMED_SIDES
            }
            Command::Change(Change {
                of: ChangeOf::Limits { .. },
                ..
            }) => since::ADDED_LIMITS,
            Command::CreateAccountWithCredit { .. }
            | Command::Change(Change {
                of: ChangeOf::CreditLimit { .. },
                ..
            }) => since::CREDIT_LIMITS,
            Command::CreateAccount(new) if !new.metadata.is_empty() => since::CHANGES,
            Command::Change(change) if change.transaction().is_some() => since::TRANSACTION_CHANGES,
            Command::Cut { .. } if mutants::on(Mutant::CutWithOldMember) => entry::RULES,
            Command::Change(_) => since::CHANGES,
            Command::Window(_) | Command::Cut { .. } => since::RETENTION,
            Command::KvPut(_)
            | Command::KvDelete(_)
            | Command::CreateLedger(_)
            | Command::CreateAccount(_)
            | Command::Transfers(_) => entry::RULES,
        }
    }

    /// Returns true if the command is about ledgers, accounts or transfers.
    pub(crate) fn is_of_ledger(&self) -> bool {
        match self {
            Command::CreateLedger(_)
            | Command::CreateLedgerInZone { .. }
            | Command::CreateAccount(_)
            | Command::CreateAccountWithCredit { .. }
            | Command::Transfers(_)
            | Command::Postings(_)
            | Command::Change(_)
            | Command::Freeze(_)
            | Command::Close(_)
            | Command::Dispute(_) => true,
            Command::Keyed(once) => once.command.is_of_ledger(),
            Command::KvPut(_)
            | Command::KvDelete(_)
            | Command::Keys(_)
            | Command::KeysFrom(_)
            | Command::SkipRevisions { .. }
            | Command::Window(_)
            | Command::Cut { .. }
            | Command::Backups(_) => false,
        }
    }

    /// Returns true if the command only deletes data, renews a lease or changes a policy. While a disk is nearly full, only such commands are accepted.
    pub fn only_deletes(&self) -> bool {
        match self {
            Command::KvDelete(_)
            | Command::Window(_)
            | Command::Backups(_)
            | Command::Cut { .. }
            | Command::SkipRevisions { .. } => true,
            Command::Keys(command) | Command::KeysFrom(KeyRequest { command, .. }) => {
                !command.adds()
            }
            Command::Keyed(once) => once.command.only_deletes(),
            Command::KvPut(_)
            | Command::CreateLedger(_)
            | Command::CreateAccount(_)
            | Command::CreateAccountWithCredit { .. }
            | Command::Transfers(_)
            | Command::Postings(_)
            | Command::Freeze(_)
            | Command::Close(_)
            | Command::CreateLedgerInZone { .. }
            | Command::Dispute(_)
            | Command::Change(_) => false,
        }
    }

    /// Returns a copy of the command in which transfers refer to accounts by number instead of by id, where possible.
    /// `resolve` receives the transfers of the command and returns the new ones. Returns `None` if the command has no
    /// transfers.
    ///
    /// # Errors
    /// Returns the error of `resolve`.
    pub fn resolved<E>(
        &self,
        resolve: impl FnOnce(&[NewTransfer<'a>]) -> Result<Vec<NewTransfer<'a>>, E>,
    ) -> Result<Option<Command<'a>>, E> {
        if let Command::Transfers(batch) = self {
            return Ok(Some(Command::Transfers(resolve(batch)?)));
        }
        let Command::Keyed(once) = self else {
            return Ok(None);
        };
        let command = once.command.resolved(resolve)?.map(Box::new);
        Ok(command.map(|command| Command::Keyed(KeyedCommand { command, ..*once })))
    }
}
