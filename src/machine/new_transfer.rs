//! A transfer as a command asks for it.

use crate::record::accounts::Balance;
use crate::record::holds::{FoundHold, StepRecord};
use crate::record::step::Step;
use crate::record::transfers::TransferRecord;
use crate::{id, since};

/// Maximum number of transfers in one command.
pub const BATCH_LEN_MAX: usize = 8190;

/// The way in which a transfer refers to an account.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AccountRef<'a> {
    /// Number of the account, which the leader has looked up by id. Numbers never change, so a node need not look up
    /// the id again when it applies the transfer.
    Number(u64),
    /// Id of the account, if the leader has not looked it up or has not found it. Each node looks it up when it applies the transfer.
    Id(&'a str),
}

/// A transfer to post.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NewTransfer<'a> {
    /// Id, chosen by the client. It is unique across all ledgers and can never be used for another transfer; see
    /// [`id::is_transfer`].
    pub id: &'a str,
    /// Account to debit.
    pub debit: AccountRef<'a>,
    /// Account to credit.
    pub credit: AccountRef<'a>,
    /// Amount in minor units of the asset. It must be more than zero. In a step that refers to an earlier transfer, zero means all
    /// that is left. In a sweep, this is the maximum. In an adjustment, it can be zero: see [`Adjustment`](crate::Adjustment).
    pub amount: u128,
    /// A number that the client chooses, such as the type of a payment.
    pub code: u32,
    /// Links this transfer to the next one of the batch. Either all transfers of a linked chain are posted, or none.
    pub linked: bool,
    /// Metadata as a canonical JSON object of at most [`METADATA_LEN_MAX`](crate::record::transfers::METADATA_LEN_MAX) bytes. The text is empty if there is no
    /// metadata.
    pub metadata: &'a str,
    /// Effect of the transfer. If it refers to an earlier transfer, the accounts must be those of the earlier transfer, swapped
    /// for a refund.
    pub step: Step,
}

impl<'a> NewTransfer<'a> {
    /// Returns the cluster version that this transfer needs.
    pub(crate) fn cluster_version(&self) -> u8 {
        if self.step == Step::Transfer && id::is_posting(self.id) {
            return since::HOLDS_AND_POSTINGS;
        }
        self.step.cluster_version()
    }

    /// Returns the record of this transfer, without its accounts.
    #[inline]
    pub(crate) fn record(&self) -> TransferRecord<'a> {
        TransferRecord {
            id: self.id,
            debit: 0,
            credit: 0,
            debit_id: "",
            credit_id: "",
            amount: self.amount,
            code: self.code,
            linked: self.linked,
            metadata: self.metadata,
            refusal: 0,
            debit_after: Balance::default(),
            credit_after: Balance::default(),
        }
    }

    /// Extends `transfer`, the record of this transfer, to the record of its step.
    pub(crate) fn step_record(
        &self,
        transfer: TransferRecord<'a>,
        (found, ends_ns): (FoundHold, u64),
        left: u128,
        pending: [Balance; 2],
    ) -> StepRecord<'a> {
        let is_sweep = self.step.is_sweep();
        StepRecord {
            transfer,
            step: self.step.recorded(),
            all: is_sweep || (self.amount == 0 && !matches!(self.step, Step::Adjust { .. })),
            found,
            ends_ns,
            left: if is_sweep { self.amount } else { left },
            pending,
        }
    }
}
