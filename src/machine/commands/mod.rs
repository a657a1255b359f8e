//! Commands, which are client requests that change the replicated state. Each file has the fields of one group of commands, their
//! encoding for the log, and their rules. The records of their results lie below, in [`crate::record`]. [`Command`] only chooses the code.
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
//! | transfers | 5, then a count u32, rows of 64 bytes and a heap of texts: see `commands/batch.rs` |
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
//! | postings with terms | 16, then see `commands/postings/terms.rs` |
//! | freeze | 17, then the [`FreezeCommand`], encoded with `postcard` |
//! | step of a close | 18, then the [`CloseCommand`], encoded with `postcard` |
//! | create a ledger with a time zone | 19, length of the zone's name u8, name, then as after kind 3 |
//! | command about disputes | 20, then the [`DisputeCommand`], encoded with `postcard` |
//! | any command with personal values | 21, seed (16), fingerprint (32), then the bytes of the command |
//! | change with a credit limit | as a change of an account, with 8 added to the object, and the credit limit u128 after the id |
//! | change with limits | as a change of an account, with 16 added to the object, and the limits u8 after the id, before a credit limit |
//!
//! A command borrows its strings: from the request body when it is encoded, and from the bytes of the log entry when it
//! is applied. The strings of a large batch of transfers are therefore never copied one by one.

#![deny(clippy::arithmetic_side_effects, clippy::float_arithmetic)]

mod accounts;
mod backups;
mod batch;
mod chains;
pub mod change_index;
mod changes;
pub(crate) mod clocks;
pub mod closes;
pub mod cluster_version;
mod copies;
mod credit;
pub mod disputes;
mod freezes;
pub(crate) mod holds;
mod keys;
mod lease_rows;
pub(crate) mod leases;
mod ledgers;
mod limits;
mod lookup;
mod owners;
pub(crate) mod personal;
pub mod postings;
mod repetition;
mod retention;
mod revisions;
mod selection;
mod steps;
mod stop;
mod sweeps;
mod transfers;
mod txn;
mod work;

pub use accounts::NewAccount;
pub use backups::{BackupCommand, BackupKeyId, BackupPolicy};
pub(crate) use changes::is_original;
pub use changes::{ALL_POSTINGS, Change, ChangeOf, TRANSACTION_METADATA_MAX};
pub use clocks::GAP_MAX_NS;
pub use copies::{COPIED_LEN_MAX, COPY_BUDGET};
pub use freezes::{Freeze, FreezeCommand};
pub use keys::{ACCESS_KEY, Expect, KvDelete, KvPut, LARGE_VALUE_LEN_MAX, VALUE_LEN_MAX};
pub use lease_rows::{LEASE_ROWS, Lease, lease_key, lease_keys};
pub use leases::TTL_MAX;
pub use ledgers::{ASSET_LEN_MAX, NewLedger, SCALE_MAX, is_asset};
pub use owners::{LEASE_COUNT_ROWS, LEASES_MAX, OtherLeases, Owner, Sender};
pub(crate) use revisions::Reviser;
pub use revisions::{COUNTER_KEY, Counter, parse_revision, revision_key, revision_of_time};
pub use selection::{Selection, SortBy, SortOrder};
pub(crate) use transfers::{LogPoint, Touched};
pub use txn::{
    Attach, Compare, KeyCommand, KeyRequest, OPS_MAX, Op, Relation, TXN_BYTES_MAX, TXN_KEYS_MAX,
    Target,
};
pub use work::{Effort, TXN_WORK_MAX};

use self::batch::{decode_batch, encode_batch};
use self::chains::post_batch;
use self::closes::CloseCommand;
use self::disputes::DisputeCommand;
use self::keys::is_long_key;
use self::postings::Posting;
use self::retention::truncate;
use crate::bytes::{DecodeError, Reader, from_postcard, push, to_postcard};
use crate::fault::Fault;
use crate::id::{self, FINGERPRINT_LEN};
use crate::mutants::{self, Mutant};
use crate::new_transfer::NewTransfer;
use crate::personal::Seed;
use crate::record::Record;
use crate::record::keys::ModIndex;
use crate::record::replies::key_len;
use crate::record::retention::Retention;
use crate::reply::Reply;
use crate::since;
use crate::store::Store;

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
    /// Post 1 to [`BATCH_LEN_MAX`](crate::new_transfer::BATCH_LEN_MAX) transfers in order. Each transfer is posted or refused independently of the others,
    /// unless it is [linked](NewTransfer::linked) to them.
    Transfers(Vec<NewTransfer<'a>>),
    /// Change the metadata of an account or a transfer, close or reopen an account, or set its
    /// limits or its credit limit.
    Change(Change<'a>),
    /// Set the retention limits of the journal.
    Retention(Retention),
    /// Truncate the journal up to an entry. Only the leader creates this command.
    Truncation {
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
        /// The account. Its limits must [allow that](crate::Limits::allow_credit_limit).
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
    /// Execute a command, and keep its personal values out of the records.
    Personal(PersonalCommand<'a>),
}

/// A command with personal values: see [`crate::hiding`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PersonalCommand<'a> {
    /// Random bytes, new for each request.
    pub seed: Seed,
    /// If the request has an idempotency key, the fingerprint that it would have without this wrapper, or else zeros. A reply from before
    /// [`since::PERSONAL_VALUES`] is stored with that one.
    pub plain_fingerprint: [u8; FINGERPRINT_LEN],
    /// The command. It creates or changes accounts or transfers.
    pub command: Box<Command<'a>>,
}

impl<'a> PersonalCommand<'a> {
    fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.seed);
        out.extend_from_slice(&self.plain_fingerprint);
        self.command.encode(out);
    }

    fn decode(reader: &mut Reader<'a>) -> Result<PersonalCommand<'a>, DecodeError> {
        let (seed, plain_fingerprint) = (*reader.array("seed")?, *reader.array("fingerprint")?);
        match reader.u8("kind")? {
            kind @ (ACCOUNT | ACCOUNT_WITH_CREDIT | TRANSFERS | POSTINGS | CHANGE) => {
                Ok(PersonalCommand {
                    seed,
                    plain_fingerprint,
                    command: Box::new(Command::decode_plain(kind, reader)?),
                })
            }
            kind => Err(DecodeError::new(format!("kind {kind} has no metadata"))),
        }
    }
}

/// A command with an idempotency key, which is executed at most once.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyedCommand<'a> {
    /// Idempotency key, chosen by the client; see [`crate::id::is_key`].
    pub key: &'a str,
    /// Fingerprint of the request; see [`fingerprint`](crate::idempotency::fingerprint).
    pub fingerprint: [u8; FINGERPRINT_LEN],
    /// The command to execute at most once. It is never another [`Command::Keyed`].
    pub command: Box<Command<'a>>,
}

impl<'a> KeyedCommand<'a> {
    fn encode(&self, out: &mut Vec<u8>) {
        let is_plain = !matches!(*self.command, Command::Keyed(_));
        assert!(is_plain, "a command has at most one idempotency key");
        out.push(key_len(self.key));
        out.extend_from_slice(self.key.as_bytes());
        out.extend_from_slice(&self.fingerprint);
        self.command.encode(out);
    }

    fn decode(reader: &mut Reader<'a>) -> Result<KeyedCommand<'a>, DecodeError> {
        let key_len = reader.u8("idempotency key length")?;
        let key = reader.key(key_len.into())?;
        let fingerprint = *reader.array("fingerprint")?;
        let kind = reader.u8("kind")?;
        Ok(KeyedCommand {
            key,
            fingerprint,
            command: Box::new(Command::decode_plain(kind, reader)?),
        })
    }
}

const PUT: u8 = 1;
const DELETE: u8 = 2;
const LEDGER: u8 = 3;
const ACCOUNT: u8 = 4;
const TRANSFERS: u8 = 5;
const KEYED: u8 = 6;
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
const PERSONAL: u8 = 21;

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
            Command::Retention(retention) => retention.encode(push(RETENTION, out)),
            Command::Truncation { last } => {
                push(TRUNCATION, out).extend_from_slice(&last.to_le_bytes())
            }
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
            Command::Personal(personal) => personal.encode(push(PERSONAL, out)),
            Command::Keyed(keyed) => keyed.encode(push(KEYED, out)),
        }
    }

    /// Decodes a command from all unread bytes of `reader`.
    pub(super) fn decode(reader: &mut Reader<'a>) -> Result<Command<'a>, DecodeError> {
        match reader.u8("kind")? {
            KEYED => KeyedCommand::decode(reader).map(Command::Keyed),
            kind => Command::decode_plain(kind, reader),
        }
    }

    /// Decodes the fields of a command without an idempotency key.
    fn decode_plain(kind: u8, reader: &mut Reader<'a>) -> Result<Command<'a>, DecodeError> {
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
            PERSONAL => Command::Personal(PersonalCommand::decode(reader)?),
            RETENTION => Command::Retention(Retention::decode(reader)?),
            TRUNCATION => Command::Truncation {
                last: reader.u64("last closed index")?,
            },
            kind => return Err(DecodeError::new(format!("unknown kind {kind}"))),
        };
        reader.end("the command")?;
        Ok(command)
    }

    /// Executes the command, which is at position `at` of the log, at log time `time_ns`, and returns the reply. If the command has an
    /// idempotency key or personal values, the caller executes the command within it.
    pub(super) fn execute<S: Store>(
        &self,
        store: &mut S,
        at: ModIndex,
        time_ns: u64,
        touched: &mut Touched,
        reviser: &mut Reviser,
    ) -> Result<Reply, Fault> {
        let entry = LogPoint {
            index: at.index,
            time_ns,
        };
        match self {
            Command::KvPut(put) => {
                let at = reviser.version_tag(store, at)?;
                put.execute(store, at, reviser)
            }
            Command::KvDelete(delete) => delete.execute(store, reviser),
            Command::Keys(command) => {
                let at = reviser.version_tag(store, at)?;
                command.execute(store, at, reviser, None, Effort::Full)
            }
            Command::KeysFrom(KeyRequest {
                sender,
                effort,
                command,
            }) => {
                let at = reviser.version_tag(store, at)?;
                command.execute(store, at, reviser, Some(sender), *effort)
            }
            Command::SkipRevisions { to } => {
                reviser.begin(store)?.skip_to(*to);
                if reviser.cluster_version(store)? >= since::TAG_RANGES {
                    reviser.begin(store)?.change_tag_range();
                }
                Ok(Reply::Changed)
            }
            Command::Backups(command) => command.execute(store, at.index),
            Command::CreateLedger(new) => new.execute(store),
            Command::CreateAccount(new) => new.execute(store, None),
            Command::CreateAccountWithCredit {
                account,
                credit_limit,
            } => account.execute(store, Some(*credit_limit)),
            Command::Transfers(batch) => {
                post_batch(store, batch, entry, touched).map(Reply::Transfers)
            }
            Command::Postings(postings) => {
                let version = reviser.cluster_version(store)?;
                postings::execute(store, postings, entry, version, touched).map(Reply::Transfers)
            }
            Command::Freeze(command) => command.execute(store),
            Command::Close(command) => command.execute(store, at.index),
            Command::CreateLedgerInZone { ledger, time_zone } => {
                ledger.create_in_zone(store, time_zone, at.index)
            }
            Command::Dispute(command) => command.execute(store),
            Command::Change(change) => change.execute(store, entry, None),
            Command::Retention(retention) => {
                store.append(&Record::Retention(*retention))?;
                Ok(Reply::Changed)
            }
            Command::Truncation { last } => truncate(store, reviser, *last),
            Command::Keyed(_) | Command::Personal(_) => Err(Fault::new(
                "an entry cannot have a wrapped command within another one of its kind",
            )),
        }
    }

    /// Returns the command within [`Command::Keyed`] and [`Command::Personal`], or else the command itself.
    #[inline]
    pub fn unwrapped(&self) -> &Command<'a> {
        if let Command::Keyed(KeyedCommand { command, .. })
        | Command::Personal(PersonalCommand { command, .. }) = self
        {
            return command.unwrapped();
        }
        self
    }

    /// Returns the cluster version that this command needs: see [`crate::entry::CLUSTER_VERSION`].
    pub fn cluster_version(&self) -> u8 {
        match self {
            Command::Keyed(keyed) => keyed.command.cluster_version(),
            Command::Personal(personal) => {
                let inner = personal.command.cluster_version();
                inner.max(since::PERSONAL_VALUES)
            }
            Command::KeysFrom(request) => request.command.cluster_version().max(since::KEYS_FROM),
            Command::SkipRevisions { .. } => since::SKIP_REVISIONS,
            Command::Backups(_) => since::BACKUP_POLICY,
            Command::Postings(postings) => postings
                .iter()
                .flat_map(|posting| {
                    [
                        posting.terms.label.cluster_version(),
                        posting.transfer.cluster_version(),
                    ]
                })
                .fold(since::POSTING_TERMS, u8::max),
            Command::Freeze(_) => since::FREEZES,
            Command::Close(CloseCommand::BeginWithDays { .. }) => since::FIXED_DAYS,
            Command::Close(CloseCommand::FixZone { .. }) | Command::CreateLedgerInZone { .. } => {
                since::LEDGER_ZONES
            }
            Command::Dispute(_) => since::DISPUTES,
            Command::Close(CloseCommand::Digest { .. }) => since::CLOSE_DIGESTS,
            Command::Close(_) => since::CLOSES,
            Command::Keys(command) => command.cluster_version(),
            Command::KvPut(KvPut { key, .. }) | Command::KvDelete(KvDelete { key, .. })
                if is_long_key(key) =>
            {
                since::BYTE_KEYS
            }
            Command::KvPut(put) if put.value.len() > VALUE_LEN_MAX => since::LARGE_VALUES,
            Command::Transfers(batch) => batch
                .iter()
                .map(NewTransfer::cluster_version)
                .fold(since::FIRST, u8::max),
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
            Command::Truncation { .. } if mutants::on(Mutant::TruncationWithOldMember) => {
                since::FIRST
            }
            Command::Change(_) => since::CHANGES,
            Command::Retention(_) | Command::Truncation { .. } => since::RETENTION,
            Command::KvPut(_)
            | Command::KvDelete(_)
            | Command::CreateLedger(_)
            | Command::CreateAccount(_) => since::FIRST,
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
            | Command::Personal(_)
            | Command::Dispute(_) => true,
            Command::Keyed(keyed) => keyed.command.is_of_ledger(),
            Command::KvPut(_)
            | Command::KvDelete(_)
            | Command::Keys(_)
            | Command::KeysFrom(_)
            | Command::SkipRevisions { .. }
            | Command::Retention(_)
            | Command::Truncation { .. }
            | Command::Backups(_) => false,
        }
    }

    /// Returns true if the command only deletes data, renews a lease or changes a policy. While a disk is nearly full, only such commands are accepted.
    pub fn only_deletes(&self) -> bool {
        match self {
            Command::KvDelete(_)
            | Command::Retention(_)
            | Command::Backups(_)
            | Command::Truncation { .. }
            | Command::SkipRevisions { .. } => true,
            Command::Keys(command) | Command::KeysFrom(KeyRequest { command, .. }) => {
                !command.adds()
            }
            Command::Keyed(keyed) => keyed.command.only_deletes(),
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
            | Command::Personal(_)
            | Command::Change(_) => false,
        }
    }

    /// Returns a copy of a [`Command::Transfers`] whose accounts have numbers instead of ids, where possible. `number` receives the
    /// transfers and returns the new ones. Returns `None` for any other command. [`Command::Postings`] must keep its ids, because a
    /// repetition is recognized by their hash, whichever accounts its leader knows.
    ///
    /// # Errors
    /// Returns the error of `number`.
    pub fn with_account_numbers<E>(
        &self,
        number: impl FnOnce(&[NewTransfer<'a>]) -> Result<Vec<NewTransfer<'a>>, E>,
    ) -> Result<Option<Command<'a>>, E> {
        if let Command::Transfers(batch) = self {
            return Ok(Some(Command::Transfers(number(batch)?)));
        }
        if let Command::Personal(own) = self {
            let command = own.command.with_account_numbers(number)?.map(Box::new);
            let wrap = |command| Command::Personal(PersonalCommand { command, ..*own });
            return Ok(command.map(wrap));
        }
        let Command::Keyed(keyed) = self else {
            return Ok(None);
        };
        let command = keyed.command.with_account_numbers(number)?.map(Box::new);
        Ok(command.map(|command| Command::Keyed(KeyedCommand { command, ..*keyed })))
    }
}
