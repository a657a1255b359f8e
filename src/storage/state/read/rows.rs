//! The results of reads.

use quorate_machine::id::FINGERPRINT_LEN;
use quorate_machine::kinds::{Kind, Status};
use quorate_machine::{Balance, Freeze, Left, Limits, Position, Reply, Step};

use crate::state::read_fault::Archived;

/// A value, and the log index of the state when the value was read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct At<T> {
    /// Log index of the last entry that was applied when the value was read, or 0 if there was none.
    pub index: u64,
    /// The value as of `index`.
    pub value: T,
}

impl<T> At<T> {
    /// Converts the value, which keeps its log index.
    pub fn map<U>(self, convert: impl FnOnce(T) -> U) -> At<U> {
        At {
            index: self.index,
            value: convert(self.value),
        }
    }
}

/// An account with its current balance.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AccountRow {
    /// Id, chosen by the client.
    pub id: String,
    /// Id of the account's ledger.
    pub ledger: String,
    /// Asset code of the account's ledger.
    pub asset: String,
    /// Number of decimal places of an amount, such as 2 if the minor unit is a cent.
    pub scale: u8,
    /// Code for the kind of account, chosen by the client.
    pub code: u32,
    /// Limits that the balance of the account must respect.
    pub limits: Limits,
    /// Total debits and total credits of the account.
    pub balance: Balance,
    /// Debits and credits of the account that open holds reserve.
    pub pending: Balance,
    /// Metadata as a canonical JSON object. Empty if there is none.
    pub metadata: String,
    /// Names of the personal values in `metadata`. Until `Reading::fill_account`, it has only their hashes, and this is empty.
    pub erasable: Vec<String>,
    /// Set if the account is closed.
    pub is_closed: bool,
    /// Journal position of the record that created the account.
    pub created: Position,
    /// Log time when the account was created, in nanoseconds since 1970.
    pub created_ns: u64,
}

/// An account with its credit limit and its freeze, as of the same log entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AccountWithCredit {
    /// The account.
    pub row: AccountRow,
    /// How far the balance may go below zero, in minor units. `None` if it was never set.
    pub credit_limit: Option<u128>,
    /// The frozen sides.
    pub freeze: Option<Freeze>,
}

impl From<AccountRow> for AccountWithCredit {
    fn from(row: AccountRow) -> AccountWithCredit {
        AccountWithCredit {
            row,
            credit_limit: None,
            freeze: None,
        }
    }
}

/// A transfer that was posted or permanently refused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransferRow {
    /// Id, chosen by the client.
    pub id: String,
    /// Id of the debit account.
    pub debit_account: String,
    /// Id of the credit account.
    pub credit_account: String,
    /// Id of the ledger of the debit account. `None` if the transfer was refused because one of its accounts did not exist.
    pub ledger: Option<String>,
    /// Scale of that ledger.
    pub scale: Option<u8>,
    /// Amount in minor units.
    pub amount: u128,
    /// Code for the kind of transfer, chosen by the client.
    pub code: u32,
    /// Set if the transfer is linked to the next transfer of its batch. Either all linked transfers are posted, or none.
    pub linked: bool,
    /// Present metadata as a canonical JSON object. Empty if there is none.
    pub metadata: String,
    /// Names of the personal values in `metadata`. Until `Reading::fill_transfers`, it has only their hashes, and this is empty.
    pub erasable: Vec<String>,
    /// Set if the metadata was changed after the transfer was posted.
    pub is_changed: bool,
    /// Log index of the state in which the fields that can change were read. It is 0 if the transfer has only its first values.
    pub index: u64,
    /// 0 if the transfer was posted. Otherwise, the reason for the refusal, as a number from `quorate_machine::refusal`.
    pub refusal: u16,
    /// Balance of the debit account right after the transfer.
    pub debit_after: Balance,
    /// Balance of the credit account right after the transfer.
    pub credit_after: Balance,
    /// Position of the transfer's record in the journal.
    pub position: Position,
    /// Log time of the transfer, in nanoseconds since 1970.
    pub time_ns: u64,
    /// Effect of the transfer. `None` for an ordinary transfer.
    pub step: Option<StepRow>,
    /// Set if the transfer is in a period file that this node cannot reach. The balances and the original metadata are then unknown.
    /// So is the id, unless the caller has asked for it.
    pub archived: Option<Box<Archived>>,
    /// Set if the transfer has metadata that is not known for this reason.
    pub lacks_metadata: bool,
}

/// A hold, or a step that refers to an earlier transfer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StepRow {
    /// Effect of the transfer.
    pub step: Step,
    /// Id of the earlier transfer. `None` if there is none, or if its period file is missing.
    pub of: Option<String>,
    /// Set if the client left the amount out, which means all that was left.
    pub all: bool,
    /// Log time at which the hold ends by itself, in nanoseconds since 1970, or 0. This is the end that the record has.
    pub ends_ns: u64,
    /// For an accepted adjustment, what its hold reserved before and after it. A missing period file takes this away.
    pub held: Option<[u128; 2]>,
    /// Remainder of a hold. `None` for other steps.
    pub left: Option<Left>,
}

impl StepRow {
    /// Returns the log time at which a hold ends by itself, or the one that an adjustment has set.
    pub fn expires_ns(&self) -> Option<u64> {
        let ends_ns = match (self.step, self.left, self.held) {
            (_, Some(left), _) => left.adjusted_end_ns.unwrap_or(self.ends_ns),
            (Step::Adjust { lasts_ns: 1.., .. }, _, Some([_, after])) if after > 0 => self.ends_ns,
            _ => 0,
        };
        (ends_ns != 0).then_some(ends_ns)
    }
}

impl TransferRow {
    /// Returns the balance of `account` right after the transfer. `account` must be one of the transfer's two accounts.
    #[inline]
    pub fn balance_of(&self, account: &str) -> &Balance {
        match self.debit_account == account {
            true => &self.debit_after,
            false => &self.credit_after,
        }
    }

    /// Returns the kind of the transfer.
    pub fn kind(&self) -> Kind {
        self.step
            .as_ref()
            .map_or(Kind::Transfer, |row| Kind::of(&row.step))
    }

    /// Returns the status of the transfer.
    pub fn status(&self) -> Status {
        match self.step.as_ref().and_then(|step| step.left) {
            _ if self.refusal != 0 => Status::Refused,
            Some(left) => left.ended.map_or(Status::Held, Status::from),
            None if self.is_posted() => Status::Posted,
            None if self.kind() == Kind::Adjust => Status::Adjusted,
            None => Status::Voided,
        }
    }

    /// Returns whether the transfer has moved money.
    pub fn is_posted(&self) -> bool {
        self.refusal == 0 && self.step.as_ref().is_none_or(|step| step.step.moves())
    }
}

/// Stored reply to a command with an idempotency key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplyRow {
    /// Log index of the entry with the command.
    pub index: u64,
    /// Log time of the entry with the command, in nanoseconds since 1970.
    pub time_ns: u64,
    /// Fingerprint of the request.
    pub fingerprint: [u8; FINGERPRINT_LEN],
    /// Reply to the command.
    pub reply: Reply,
}
