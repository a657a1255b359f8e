//! For each feature, the first [cluster version](crate::entry::CLUSTER_VERSION) that has it.
//! Committed entries depend on these numbers, so they never change.

/// Keys, ledgers, accounts and transfers. An ordinary entry names this version, so it never raises that of the state.
pub const FIRST: u8 = 2;

/// Holds, captures, voids, refunds and the postings of transactions.
pub const HOLDS_AND_POSTINGS: u8 = 3;
/// Metadata of accounts, and changes of accounts and transfers.
pub const CHANGES: u8 = 3;
/// Transfers can be found by their metadata.
pub const METADATA_SEARCH: u8 = 3;
/// Retention limits and truncations.
pub const RETENTION: u8 = 3;
/// Transactions of keys, and leases.
pub const KEY_COMMANDS: u8 = 3;

/// [`Command::KeysFrom`](crate::Command::KeysFrom).
pub const KEYS_FROM: u8 = 4;
/// [`Op::Select`](crate::Op::Select).
pub const SELECT: u8 = 4;
/// [`Command::SkipRevisions`](crate::Command::SkipRevisions).
pub const SKIP_REVISIONS: u8 = 4;
/// [`KeyCommand::RaiseRevision`](crate::KeyCommand::RaiseRevision).
pub const RAISE_REVISION: u8 = 4;
/// Values of up to [`LARGE_VALUE_LEN_MAX`](crate::LARGE_VALUE_LEN_MAX) bytes.
pub const LARGE_VALUES: u8 = 4;
/// The later steps of a transfer can be found, and so can holds and voids by their metadata.
pub const STEP_LISTS: u8 = 4;
/// One change of all postings of a transaction.
pub const TRANSACTION_CHANGES: u8 = 4;
/// Credit limits of accounts.
pub const CREDIT_LIMITS: u8 = 4;
/// Transfers and holds of all that is available.
pub const SWEEPS: u8 = 4;
/// Commands and records have [authors](crate::authors).
pub const AUTHORS: u8 = 4;
/// Transactions of keys have a budget of work.
pub(crate) const WORK_BUDGET: u8 = 4;
/// The end of a lease has a budget of work, and a revocation reports whether keys are left.
pub(crate) const BOUNDED_LEASE_ENDS: u8 = 4;
/// Replaced values of any length are copied, unless their entry saves space.
pub(crate) const LARGE_COPIES: u8 = 4;
/// The time up to the first entry of a new leader is not lease time.
pub(crate) const STANDSTILL_AT_ELECTION: u8 = 4;

/// [`Command::Backups`](crate::Command::Backups).
pub const BACKUP_POLICY: u8 = 5;
/// A skip of revisions also changes the range of the version tags.
pub(crate) const TAG_RANGES: u8 = 5;
/// Names, parts and force of postings: [`Command::Postings`](crate::Command::Postings).
pub const POSTING_TERMS: u8 = 5;
/// [`Command::Freeze`](crate::Command::Freeze).
pub const FREEZES: u8 = 5;
/// [`Command::Close`](crate::Command::Close).
pub const CLOSES: u8 = 5;
/// The authors of transfers and the ids of holds outlast their period files.
pub const LASTING_DETAILS: u8 = 5;
/// Transfers can be found by their kind, their refusal, their expiry and their author.
pub const CLASS_LISTS: u8 = 5;
/// Keys of any bytes, and of up to [`KEY_LEN_MAX`](crate::KEY_LEN_MAX) of them.
pub const BYTE_KEYS: u8 = 5;
/// The storage keeps holds in pages, and writes them and the pending sums at index flushes.
pub const HOLD_PAGES: u8 = 5;

/// The state records the log index at which each cluster version began.
pub(crate) const VERSION_STARTS: u8 = 6;
/// The changes of each account and transfer can be found.
pub const CHANGE_INDEX: u8 = 6;
/// A close stores the beginnings of its days, and no stored sum is replaced.
pub const FIXED_DAYS: u8 = 6;
/// Reversals of refunds.
pub const REVERSALS: u8 = 6;
/// Postings that are skipped if nothing is available.
pub const OPTIONAL_POSTINGS: u8 = 6;
/// A step without a code has that of its earlier transfer.
pub const INHERITED_CODES: u8 = 6;
/// A fee that is rounded up does not move the splits.
pub(crate) const FEE_ROUNDED_ALONE: u8 = 6;
/// The parts of a capture pass through a closed payee.
pub(crate) const PARTS_PASS_CLOSED: u8 = 6;
/// The storage uses long transfer ids as keys without hashing them, so they keep their order.
pub const WHOLE_ID_KEYS: u8 = 6;

/// A posting sees the reversals that come before it in its transaction.
pub(crate) const POSTINGS_IN_ORDER: u8 = 7;
/// A refund moves only a kept fee without its payment, and a capture leaves out no expired ledger.
pub(crate) const GUARDED_STEPS: u8 = 7;
/// Chargebacks are stated and listed with their payments, and disputes can be lost.
pub const DISPUTES: u8 = 7;
/// A transfer can have the amount `owed`, which is the debt of its credit account.
pub const OWED_AMOUNTS: u8 = 7;
/// A ledger can have a time zone before its first close.
pub const LEDGER_ZONES: u8 = 7;
/// The authors of all ledger records outlast the journal, and the index of changes has the values that were replaced.
pub const FACTS: u8 = 7;

/// An account can have another normal side than its limits imply.
pub const NAMED_SIDES: u8 = 8;
/// An existing account can get a limit.
pub const ADDED_LIMITS: u8 = 8;
/// A refund returns the same fraction of each part as of its payment. A capture leaves out no ledger, and takes no fixed part twice.
pub const WHOLE_STEPS: u8 = 8;
/// Adjustments of holds, and captures that exceed their holds.
pub const ADJUSTMENTS: u8 = 8;
/// A hold, an adjustment or a capture that the state refuses stays refused, also after a freeze or for the size of the hold.
pub(crate) const FINAL_HOLD_REFUSALS: u8 = 8;
/// A sweep can have the amount `spendable`, which includes the credit limit.
pub const SPENDABLE_AMOUNTS: u8 = 8;
/// The values of [personal](crate::personal) metadata are kept out of the records, and can be erased.
pub const PERSONAL_VALUES: u8 = 8;
/// A close gets a digest, and fixes all metadata of its transfers.
pub const CLOSE_DIGESTS: u8 = 8;
/// The positions and cursors of a restored cluster begin with their [epoch](crate::position::Epoch). No entry depends on this.
pub const NAMED_EPOCHS: u8 = 8;
