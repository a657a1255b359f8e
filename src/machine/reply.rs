//! Replies of the state machine, one per command. Replies to commands with idempotency keys are stored in the
//! replicated state, so their format can be extended but not changed.

use serde::{Deserialize, Serialize};

use crate::day::Day;
use crate::position::Position;
use crate::record::accounts::Balance;
use crate::record::keys::{KeyRow, KvMeta, ModIndex};
use crate::record::kinds::Dispute;
use crate::record::refusal;
use crate::record::step::Ending;
use crate::record::transfers::TransferRecord;

/// The reply to one command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reply {
    /// The command was refused and changed nothing.
    Refused(Refusal),
    /// The key was written, and has this metadata now.
    KvPut(KvMeta),
    /// The key was removed.
    KvDeleted {
        /// Modification index of the key before it was removed.
        was: ModIndex,
    },
    /// The ledger exists, because this command or an earlier one created it.
    Ledger {
        /// Tells whether this command created the ledger.
        existence: Existence,
        /// Totals of the ledger after this command.
        totals: Balance,
    },
    /// The account exists, because this command or an earlier one created it.
    Account {
        /// Tells whether this command created the account.
        existence: Existence,
        /// Balance of the account after this command.
        balance: Balance,
    },
    /// The results of a batch of transfers: one per transfer, in the same order.
    Transfers(Vec<TransferResult>),
    /// The account, the transfer or the retention has the new values.
    Changed,
    /// A command for keys or leases was executed.
    Keys {
        /// The newest revision after the command.
        revision: u64,
        /// The results of the executed operations, in order.
        results: Vec<Done>,
    },
    /// The stored form of a [`Reply::Keys`] with a key that is not UTF-8. No command gets this reply: see [`crate::old_data::text_keys`].
    ByteKeys {
        /// The newest revision after the command.
        revision: u64,
        /// The results of the executed operations, in order.
        results: Vec<Done>,
    },
    /// The command was executed before with the same idempotency key, and this reply repeats the first one. Such a reply is never
    /// stored, so it is not decoded either. Otherwise, damaged data could contain any number of replies within each other.
    #[serde(skip_deserializing)]
    Replayed(Replayed),
}

/// A repeated reply. It is never stored itself, because only the first reply is stored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Replayed {
    /// Log index of the first execution.
    pub index: u64,
    /// The first reply.
    pub reply: Box<Reply>,
}

impl Reply {
    /// Returns this reply to a create command whose id is in use, unless `fields` has the bit of a field that differs.
    pub(crate) fn unless_different(self, fields: u16) -> Reply {
        match fields {
            0 => self,
            fields => Reply::Refused(Refusal::ExistsWithDifferentFields { fields }),
        }
    }

    /// Takes the results out of the reply to a command for keys or leases, and returns them after
    /// the revision. Returns `None` for any other reply.
    pub fn take_results(&mut self) -> Option<(u64, Vec<Done>)> {
        let Reply::Keys { revision, results } = self else {
            return None;
        };
        Some((*revision, std::mem::take(results)))
    }

    /// Encodes the reply for storage under an idempotency key, in a compact binary form.
    pub fn to_bytes(&self) -> Vec<u8> {
        postcard::to_allocvec(&self.stored_form()).expect("a reply is plain data")
    }

    /// Decodes a reply that [`Reply::to_bytes`] has encoded. `bytes` must contain the reply and nothing else. An `Err`
    /// describes the problem.
    pub fn from_bytes(bytes: &[u8]) -> Result<Reply, String> {
        match postcard::take_from_bytes(bytes) {
            Ok((reply, [])) => Ok(Reply::from_stored_form(reply)),
            Ok((_, rest)) => Err(format!("{} bytes after the end of a reply", rest.len())),
            Err(error) => Err(format!("is not a reply: {error}")),
        }
    }
}

/// The result of an executed operation, or of a command for a lease.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Done {
    /// Whether the conditions hold.
    If(bool),
    /// The key without its value, and the key as it was, if that was asked for.
    Put(Box<KeyRow>, Option<Box<KeyRow>>),
    /// The number of removed keys, and these keys if they were asked for.
    Deleted(u64, Vec<KeyRow>),
    /// The keys that were read.
    Got(Vec<KeyRow>),
    /// The lease.
    Lease {
        /// Its id.
        id: u64,
        /// Its time to live, in seconds.
        ttl: u64,
    },
    /// The result of [`Op::Select`](crate::Op::Select).
    Selected {
        /// Number of all keys in the range.
        count: usize,
        /// The selected keys.
        rows: Vec<KeyRow>,
        /// Set if the limit has left keys out.
        more: bool,
    },
    /// Follows the result of a revocation if later entries must remove the rest of the keys.
    KeysLeft,
}

impl Done {
    /// Returns the rows of the result.
    pub fn rows(&self) -> impl Iterator<Item = &KeyRow> {
        let (rows, previous) = match self {
            Done::Put(row, previous) => (std::slice::from_ref(&**row), previous.as_deref()),
            Done::Deleted(_, rows) | Done::Got(rows) | Done::Selected { rows, .. } => {
                (&rows[..], None)
            }
            Done::If(_) | Done::Lease { .. } | Done::KeysLeft => (&[][..], None),
        };
        rows.iter().chain(previous)
    }
}

/// Tells whether a create command created a new object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Existence {
    /// This command created the object.
    Created,
    /// The object existed already, with the same fields. Nothing changed.
    Existed,
}

/// The outcome of one transfer of a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TransferResult {
    /// This command posted the transfer. Its record is at this position.
    Created(Position),
    /// The transfer was posted before, with the same fields, and is not posted again. Its record is at this position.
    Exists(Position),
    /// This command did not post the transfer. The field contains the reason.
    Refused(Refusal),
    /// The posting had nothing to move. Only [`Command::Postings`](crate::Command::Postings) has this result.
    Skipped,
}

impl TransferResult {
    /// Returns the position of the transfer's record, if the transfer is posted.
    #[inline]
    pub fn position(&self) -> Option<Position> {
        match *self {
            TransferResult::Created(at) | TransferResult::Exists(at) => Some(at),
            TransferResult::Refused(_) | TransferResult::Skipped => None,
        }
    }
}

/// Reason why the ledger or the key-value store refused a command. A refusal is a committed result like any other, and
/// not a failure of the system. Each refusal has a stable name: see [`Refusal::code`]. Some refusals of a transfer
/// are stored in the journal: see [`Refusal::remembered_as`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Refusal {
    /// The key does not exist.
    KeyNotFound,
    /// The condition of a key-value write does not hold.
    PreconditionFailed {
        /// The key's current modification index, if the key exists.
        current: Option<ModIndex>,
    },
    /// The ledger of the new account does not exist.
    LedgerNotFound,
    /// An object with this id exists, but some of its fields differ from those in the command.
    ExistsWithDifferentFields {
        /// The fields that differ, as bits of [`fields`].
        fields: u16,
    },
    /// The amount is zero.
    AmountMustNotBeZero,
    /// The debit account and the credit account are the same.
    AccountsMustDiffer,
    /// The debit account does not exist. This refusal is stored, and every retry of the transfer gets it again.
    DebitAccountNotFound,
    /// The credit account does not exist. This refusal is stored, and every retry of the transfer gets it again.
    CreditAccountNotFound,
    /// The accounts belong to different ledgers.
    LedgerMismatch,
    /// A balance or a total of the ledger would exceed 2^128 - 1. This refusal is stored, and every retry of the
    /// transfer gets it again.
    AmountOverflow,
    /// The debits of the debit account would exceed its credits, which a limit of this account forbids. This refusal is
    /// stored, and every retry of the transfer gets it again.
    ExceedsCredits {
        /// Balance of the debit account when the transfer was refused.
        balance: Balance,
    },
    /// The credits of the credit account would exceed its debits, which a limit of this account forbids. This refusal
    /// is stored, and every retry of the transfer gets it again.
    ExceedsDebits {
        /// Balance of the credit account when the transfer was refused.
        balance: Balance,
    },
    /// The last transfer of the batch is `linked`, so its chain has no end.
    ChainOpen,
    /// Another transfer of the same chain was refused.
    ChainFailed,
    /// The idempotency key was used before, for a different request.
    IdempotencyKeyReused {
        /// Log index of the first use of the key.
        index: u64,
        /// Log time of the first use, in nanoseconds since 1970.
        time_ns: u64,
    },
    /// The state already contains the maximum number of idempotency keys. This refusal is therefore not stored under
    /// the key of the command.
    IdempotencyKeysFull,
    /// The same as [`Refusal::ExceedsCredits`], for a debit account with pending debits.
    ExceedsCreditsWithHolds {
        /// Balance of the debit account when the transfer was refused.
        balance: Balance,
        /// Pending debits of this account.
        pending: u128,
    },
    /// The same as [`Refusal::ExceedsDebits`], for a credit account with pending credits.
    ExceedsDebitsWithHolds {
        /// Balance of the credit account when the transfer was refused.
        balance: Balance,
        /// Pending credits of this account.
        pending: u128,
    },
    /// The step does not fit the earlier transfer: only a hold can be adjusted, captured or voided, and only money that moved can be
    /// refunded. A credit limit gets this refusal unless its account has exactly one limit.
    WrongKind,
    /// Less is left of the earlier transfer than the step needs.
    ExceedsRemaining {
        /// Amount that is left.
        remaining: u128,
    },
    /// The hold has ended.
    HoldEnded {
        /// The way in which it has ended.
        how: Ending,
    },
    /// One of the accounts is closed. This refusal is stored, and every retry of the transfer gets it again.
    AccountClosed {
        /// True if this is the debit account.
        is_debit: bool,
    },
    /// The account to change does not exist.
    AccountNotFound,
    /// The transfer to change does not exist.
    TransferNotFound,
    /// The metadata would exceed a limit after the change.
    MetadataTooLarge,
    /// The lease does not exist, or has ended.
    LeaseNotFound,
    /// A lease with this id exists.
    LeaseExists,
    /// The transaction writes a key that it also writes or removes elsewhere.
    DuplicateKey,
    /// The transaction concerns too many keys, or would read or return too many bytes.
    TxnTooLarge,
    /// The past of the keys is no longer known at this point.
    Compacted,
    /// The revision does not exist yet.
    FutureRevision,
    /// The client owns [`LEASES_MAX`](super::LEASES_MAX) leases.
    TooManyLeases,
    /// The transaction needs more work than its [`Effort`](super::Effort) or the rest of its entry allows,
    /// or the entry has no room to copy the value that a put or a delete replaces. The command can
    /// succeed in another entry, so this refusal is not stored under the idempotency key.
    Deferred,
    /// One of the accounts is frozen on the side that the transfer needs.
    AccountFrozen {
        /// True if this is the debit account.
        is_debit: bool,
    },
    /// The date of the transfer is closed.
    DateClosed {
        /// The first open day of the ledger.
        before: Day,
    },
    /// The fee and the splits of a payment are more than the payment.
    PartsExceedPayment,
    /// Nothing is left of a payment, and its fee or its splits must not return without it.
    OnlyPartsLeft {
        /// The reason why they must not.
        obstacle: Obstacle,
    },
    /// The dispute about the chargeback has ended.
    DisputeEnded {
        /// The way in which it has ended.
        how: Dispute,
    },
    /// The ledger exists with another time zone, or without one.
    OtherTimeZone,
    /// A capture of several holds finds no open hold in the ledger of this one, but in another.
    LedgerLeftOut {
        /// The way in which the hold has ended.
        how: Ending,
    },
    /// A capture of several holds would take the fixed amount of a fee or a split for each of them.
    FixedPartRepeated,
    /// The same as [`Refusal::ExceedsRemaining`], for a capture. It is remembered, because an adjustment can raise the hold.
    ExceedsHold {
        /// Amount that was held.
        remaining: u128,
    },
    /// The same as [`Refusal::AccountFrozen`], for a hold, an adjustment or a capture. It is remembered, because a card network
    /// sends a message again that was declined.
    FrozenForHold {
        /// True if this is the debit account.
        is_debit: bool,
    },
}

/// For how long a refusal holds, if the request is sent again without an idempotency key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Permanence {
    /// The request can succeed once the state has changed.
    Passing,
    /// The posting is never accepted. Its transaction can still succeed if the posting may be skipped.
    OfPosting,
    /// The request never succeeds.
    OfRequest,
}

/// The reason why the refund of a payment must not return only its parts. From cluster version 8 on, it is always the first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Obstacle {
    /// The payer would get nothing.
    NothingForPayer,
    /// A dispute about the payment is open.
    OpenDispute,
    /// The payer has paid again with the transfer at this position, or with a posting of the refused transaction.
    Repayment(Option<Position>),
    /// The payment has too many chargebacks and repayments to examine them.
    ManyClaims,
}

/// The limit of an account that a refused transfer would have exceeded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Exceeded {
    /// True for the limit of the debit account, and false for the limit of the credit account.
    pub is_debit: bool,
    /// Balance of this account when the transfer was refused.
    pub balance: Balance,
    /// Pending debits of the debit account, or pending credits of the credit account.
    pub pending: u128,
}

/// The bits in [`Refusal::ExistsWithDifferentFields`], one for each field, and the names of these fields.
pub mod fields {
    /// The name of each bit, beginning with the lowest bit. New names can be added only at the end.
    pub const NAMES: [&str; 15] = [
        "asset",
        "scale",
        "ledger",
        "code",
        "limits",
        "debit_account",
        "credit_account",
        "amount",
        "metadata",
        "linked",
        "kind",
        "of",
        "keep",
        "expires_in",
        "excess",
    ];
    /// A ledger's asset.
    pub const ASSET: u16 = 1 << 0;
    /// A ledger's scale.
    pub const SCALE: u16 = 1 << 1;
    /// An account's ledger.
    pub const LEDGER: u16 = 1 << 2;
    /// The code of an account or a transfer.
    pub const CODE: u16 = 1 << 3;
    /// An account's limits.
    pub const LIMITS: u16 = 1 << 4;
    /// A transfer's debit account.
    pub const DEBIT_ACCOUNT: u16 = 1 << 5;
    /// A transfer's credit account.
    pub const CREDIT_ACCOUNT: u16 = 1 << 6;
    /// A transfer's amount.
    pub const AMOUNT: u16 = 1 << 7;
    /// A transfer's metadata.
    pub const METADATA: u16 = 1 << 8;
    /// The flag that links a transfer to the next one.
    pub const LINKED: u16 = 1 << 9;
    /// The kind of a transfer: see [`crate::Step`].
    pub const KIND: u16 = 1 << 10;
    /// The earlier transfer that a step refers to.
    pub const OF: u16 = 1 << 11;
    /// The flag with which a capture keeps the rest of a hold.
    pub const KEEP: u16 = 1 << 12;
    /// The duration of a hold.
    pub const EXPIRES_IN: u16 = 1 << 13;
    /// The flag with which a capture may exceed its hold.
    pub const EXCESS: u16 = 1 << 14;

    /// Returns the bit of `field` if it differs, and otherwise 0.
    #[inline]
    pub(crate) fn bit(differs: bool, field: u16) -> u16 {
        if differs { field } else { 0 }
    }

    /// Returns the names of the bits that are set in `bits`, beginning with the lowest bit.
    pub fn names(bits: u16) -> impl Iterator<Item = &'static str> {
        NAMES
            .iter()
            .enumerate()
            .filter(move |(bit, _)| bits & (1 << bit) != 0)
            .map(|(_, name)| *name)
    }
}

impl Refusal {
    /// Returns the limit that the transfer would have exceeded, if this is the reason for the refusal.
    pub fn exceeded(&self) -> Option<Exceeded> {
        let exceeded = |is_debit, balance, pending| {
            Some(Exceeded {
                is_debit,
                balance,
                pending,
            })
        };
        if let Refusal::ExceedsCredits { balance } = *self {
            return exceeded(true, balance, 0);
        }
        if let Refusal::ExceedsCreditsWithHolds { balance, pending } = *self {
            return exceeded(true, balance, pending);
        }
        if let Refusal::ExceedsDebits { balance } = *self {
            return exceeded(false, balance, 0);
        }
        if let Refusal::ExceedsDebitsWithHolds { balance, pending } = *self {
            return exceeded(false, balance, pending);
        }
        None
    }

    /// Returns for how long this refusal holds. Clients report only a permanent one as certain, so the list names what is known to be
    /// permanent.
    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "passing is the safe answer for a new refusal"
    )]
    pub fn permanence(&self) -> Permanence {
        match self {
            _ if self.remembered_as().is_some() => Permanence::OfRequest,
            // No id becomes free again, and no hold opens again.
            Refusal::ExistsWithDifferentFields { .. }
            | Refusal::ChainOpen
            | Refusal::HoldEnded { .. }
            | Refusal::LedgerLeftOut { .. } => Permanence::OfRequest,
            // Accounts keep their ledger, transfers their kind, and days their close.
            Refusal::AmountMustNotBeZero
            | Refusal::AccountsMustDiffer
            | Refusal::LedgerMismatch
            | Refusal::WrongKind
            | Refusal::DateClosed { .. } => Permanence::OfPosting,
            _ => Permanence::Passing,
        }
    }

    /// Returns the number of this refusal in the record of a transfer (see [`refusal`]), or `None` if the refusal is
    /// not stored in the journal, so that the id stays free. [`Refusal::ChainFailed`] depends on other transfers. It is stored only for the first posting of a transaction.
    pub fn remembered_as(&self) -> Option<u16> {
        match self {
            Refusal::DebitAccountNotFound => Some(refusal::DEBIT_ACCOUNT_NOT_FOUND),
            Refusal::CreditAccountNotFound => Some(refusal::CREDIT_ACCOUNT_NOT_FOUND),
            Refusal::AmountOverflow => Some(refusal::AMOUNT_OVERFLOW),
            Refusal::ExceedsCredits { .. } | Refusal::ExceedsCreditsWithHolds { .. } => {
                Some(refusal::EXCEEDS_CREDITS)
            }
            Refusal::ExceedsDebits { .. } | Refusal::ExceedsDebitsWithHolds { .. } => {
                Some(refusal::EXCEEDS_DEBITS)
            }
            Refusal::AccountClosed { is_debit: true } => Some(refusal::DEBIT_ACCOUNT_CLOSED),
            Refusal::AccountClosed { is_debit: false } => Some(refusal::CREDIT_ACCOUNT_CLOSED),
            Refusal::FrozenForHold { is_debit: true } => Some(refusal::DEBIT_ACCOUNT_FROZEN),
            Refusal::FrozenForHold { is_debit: false } => Some(refusal::CREDIT_ACCOUNT_FROZEN),
            Refusal::ExceedsHold { .. } => Some(refusal::EXCEEDS_HOLD),
            Refusal::KeyNotFound
            | Refusal::PreconditionFailed { .. }
            | Refusal::LedgerNotFound
            | Refusal::AccountNotFound
            | Refusal::TransferNotFound
            | Refusal::MetadataTooLarge
            | Refusal::AccountFrozen { .. }
            | Refusal::DateClosed { .. }
            | Refusal::PartsExceedPayment
            | Refusal::OnlyPartsLeft { .. }
            | Refusal::DisputeEnded { .. }
            | Refusal::OtherTimeZone
            | Refusal::LedgerLeftOut { .. }
            | Refusal::FixedPartRepeated
            | Refusal::LeaseNotFound
            | Refusal::LeaseExists
            | Refusal::DuplicateKey
            | Refusal::TxnTooLarge
            | Refusal::Compacted
            | Refusal::FutureRevision
            | Refusal::TooManyLeases
            | Refusal::Deferred
            | Refusal::ExistsWithDifferentFields { .. }
            | Refusal::AmountMustNotBeZero
            | Refusal::AccountsMustDiffer
            | Refusal::LedgerMismatch
            | Refusal::ChainOpen
            | Refusal::ChainFailed
            | Refusal::IdempotencyKeyReused { .. }
            | Refusal::IdempotencyKeysFull
            | Refusal::WrongKind
            | Refusal::ExceedsRemaining { .. }
            | Refusal::HoldEnded { .. } => None,
        }
    }

    /// Returns the number of this refusal in a record. Only the first posting of a refused transaction has a record for a refusal that
    /// is not remembered by itself.
    pub(crate) fn number_in_record(&self) -> u16 {
        self.remembered_as().unwrap_or(refusal::CHAIN_FAILED)
    }

    /// Returns the refusal in the record of a transfer, with the balance from the record. Returns `None` if the
    /// transfer was posted, or if the number of the refusal is unknown.
    ///
    /// If the transfer belonged to a linked chain, this is the balance after the chain was undone. The client, however,
    /// got the balance at the time of the check, which includes the earlier transfers of the chain. `pending` are the pending sums
    /// of the debit account and of the credit account at this time, and `left` is the field of a step's record.
    pub fn remembered_in(
        record: &TransferRecord<'_>,
        pending: [Balance; 2],
        left: u128,
    ) -> Option<Refusal> {
        match record.refusal {
            refusal::DEBIT_ACCOUNT_NOT_FOUND => Some(Refusal::DebitAccountNotFound),
            refusal::CREDIT_ACCOUNT_NOT_FOUND => Some(Refusal::CreditAccountNotFound),
            refusal::AMOUNT_OVERFLOW => Some(Refusal::AmountOverflow),
            refusal::EXCEEDS_CREDITS => Some(Refusal::exceeds_credits(
                record.debit_after,
                pending[0].debits,
            )),
            refusal::EXCEEDS_DEBITS => Some(Refusal::exceeds_debits(
                record.credit_after,
                pending[1].credits,
            )),
            refusal::CHAIN_FAILED => Some(Refusal::ChainFailed),
            refusal::DEBIT_ACCOUNT_CLOSED => Some(Refusal::AccountClosed { is_debit: true }),
            refusal::CREDIT_ACCOUNT_CLOSED => Some(Refusal::AccountClosed { is_debit: false }),
            refusal::DEBIT_ACCOUNT_FROZEN => Some(Refusal::FrozenForHold { is_debit: true }),
            refusal::CREDIT_ACCOUNT_FROZEN => Some(Refusal::FrozenForHold { is_debit: false }),
            refusal::EXCEEDS_HOLD => Some(Refusal::ExceedsHold { remaining: left }),
            _ => None,
        }
    }

    /// Returns the refusal for a debit account with this balance and these pending debits.
    pub(super) fn exceeds_credits(balance: Balance, pending: u128) -> Refusal {
        match pending {
            0 => Refusal::ExceedsCredits { balance },
            _ => Refusal::ExceedsCreditsWithHolds { balance, pending },
        }
    }

    /// Returns the refusal for a credit account with this balance and these pending credits.
    pub(super) fn exceeds_debits(balance: Balance, pending: u128) -> Refusal {
        match pending {
            0 => Refusal::ExceedsDebits { balance },
            _ => Refusal::ExceedsDebitsWithHolds { balance, pending },
        }
    }

    /// Returns the stable name of the refusal, as clients see it.
    pub fn code(&self) -> &'static str {
        match self {
            Refusal::KeyNotFound => "key_not_found",
            Refusal::PreconditionFailed { .. } => "precondition_failed",
            Refusal::LedgerNotFound => "ledger_not_found",
            Refusal::ExistsWithDifferentFields { .. } => "exists_with_different_fields",
            Refusal::AmountMustNotBeZero => "amount_must_not_be_zero",
            Refusal::AccountsMustDiffer => "accounts_must_differ",
            Refusal::DebitAccountNotFound => "debit_account_not_found",
            Refusal::CreditAccountNotFound => "credit_account_not_found",
            Refusal::LedgerMismatch => "ledger_mismatch",
            Refusal::AmountOverflow => "amount_overflow",
            Refusal::ExceedsCredits { .. } | Refusal::ExceedsCreditsWithHolds { .. } => {
                "exceeds_credits"
            }
            Refusal::ExceedsDebits { .. } | Refusal::ExceedsDebitsWithHolds { .. } => {
                "exceeds_debits"
            }
            Refusal::ChainOpen => "chain_open",
            Refusal::ChainFailed => "chain_failed",
            Refusal::IdempotencyKeyReused { .. } => "idempotency_key_reused",
            Refusal::IdempotencyKeysFull => "idempotency_keys_full",
            Refusal::WrongKind => "wrong_kind",
            Refusal::ExceedsRemaining { .. }
            | Refusal::ExceedsHold { .. }
            | Refusal::OnlyPartsLeft { .. } => "exceeds_remaining",
            Refusal::DisputeEnded { .. } => "dispute_ended",
            Refusal::HoldEnded { .. } | Refusal::LedgerLeftOut { .. } => "hold_ended",
            Refusal::AccountClosed { .. } => "account_closed",
            Refusal::AccountNotFound => "account_not_found",
            Refusal::TransferNotFound => "transfer_not_found",
            Refusal::MetadataTooLarge => "metadata_too_large",
            Refusal::LeaseNotFound => "lease_not_found",
            Refusal::LeaseExists | Refusal::OtherTimeZone => "exists_with_different_fields",
            Refusal::DuplicateKey => "duplicate_key",
            Refusal::TxnTooLarge => "txn_too_large",
            Refusal::Compacted => "history_compacted",
            Refusal::FutureRevision => "index_not_reached",
            Refusal::TooManyLeases => "too_many_leases",
            Refusal::Deferred => "overloaded",
            Refusal::AccountFrozen { .. } | Refusal::FrozenForHold { .. } => "account_frozen",
            Refusal::DateClosed { .. } => "date_closed",
            Refusal::PartsExceedPayment | Refusal::FixedPartRepeated => "invalid_value",
        }
    }
}
