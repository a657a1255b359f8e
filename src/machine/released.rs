//! The released form of a record, and the released functions that take or return it. The state machine does not use this form.

use crate::authors::AuthorsRecord;
use crate::commands::{
    AccountRecord, ChangeRecord, CreditLimitRecord, EndedRecord, KeyRecord, KvPutRecord,
    LedgerRecord, ModIndex, Past, StepRecord, TransferRecord, Window,
};
use crate::effects::{RowChange, Side};
use crate::position::Position;
use crate::record::Record;
use crate::reply_records::{ForgottenRecord, ReplyRecord};

/// Defines the released enum and its conversions. The arguments are the variants that both forms share.
macro_rules! released_record {
    ($($variant:ident $(($($item:ident: $item_type:ty),*))? $({ $field:ident: $field_type:ty })?,)*) => {
        /// One row of the journal. Keys were text in the first releases, so their records have four variants here.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        #[allow(missing_docs, reason = "the other form describes the variants")]
        pub enum ReleasedRecord<'a> {
            KvPut(KvPutRecord<'a>),
            KvDeleted { key: &'a str, revision: u64, was: ModIndex },
            KvWas(KvPutRecord<'a>),
            /// The same as the first three variants, for a key that is not UTF-8.
            ByteKey(KeyRecord<'a>),
            $($variant $(($($item_type),*))? $({ $field: $field_type })?,)*
        }

        impl<'a> From<Record<'a>> for ReleasedRecord<'a> {
            fn from(record: Record<'a>) -> ReleasedRecord<'a> {
                match record {
                    Record::Key(change) => of_key(change),
                    $(Record::$variant $(($($item),*))? $({ $field })? => ReleasedRecord::$variant $(($($item),*))? $({ $field })?,)*
                }
            }
        }

        impl<'a> From<ReleasedRecord<'a>> for Record<'a> {
            fn from(record: ReleasedRecord<'a>) -> Record<'a> {
                match record {
                    ReleasedRecord::KvPut(put) => Record::Key(KeyRecord::Put(put.with_key(put.key.as_bytes()))),
                    ReleasedRecord::KvDeleted { key, revision, was } => {
                        Record::Key(KeyRecord::Deleted { key: key.as_bytes(), revision, was })
                    }
                    ReleasedRecord::KvWas(old) => Record::Key(KeyRecord::Was(old.with_key(old.key.as_bytes()))),
                    ReleasedRecord::ByteKey(change) => Record::Key(change),
                    $(ReleasedRecord::$variant $(($($item),*))? $({ $field })? => Record::$variant $(($($item),*))? $({ $field })?,)*
                }
            }
        }
    };
}

released_record! {
    Row(key: &'a [u8], value: Option<&'a [u8]>),
    LedgerCreated(new: LedgerRecord<'a>),
    AccountCreated(new: AccountRecord<'a>),
    Transfer(transfer: TransferRecord<'a>),
    Step(step: StepRecord<'a>),
    Ended(ended: EndedRecord),
    Changed(change: ChangeRecord<'a>),
    Answered(reply: ReplyRecord<'a>),
    AnswerForgotten(reply: ForgottenRecord<'a>),
    StoodStill { total_ns: u64 },
    Window(window: Window),
    Cut { last: u64 },
    CreditLimit(limit: CreditLimitRecord),
    Authors(authors: AuthorsRecord<'a>),
    LedgerAuthors(authors: AuthorsRecord<'a>),
    LedgerRow(key: &'a [u8], value: Option<&'a [u8]>),
}

fn of_key(change: KeyRecord<'_>) -> ReleasedRecord<'_> {
    let Ok(key) = str::from_utf8(change.key()) else {
        return ReleasedRecord::ByteKey(change);
    };
    match change {
        KeyRecord::Put(put) => ReleasedRecord::KvPut(put.with_key(key)),
        KeyRecord::Deleted { revision, was, .. } => {
            ReleasedRecord::KvDeleted { key, revision, was }
        }
        KeyRecord::Was(old) => ReleasedRecord::KvWas(old.with_key(key)),
    }
}

impl<'a> ReleasedRecord<'a> {
    /// Appends the encoded record to `out`.
    pub fn encode(&self, out: &mut Vec<u8>) {
        Record::from(*self).encode(out);
    }

    /// Decodes a record that [`ReleasedRecord::encode`] has encoded. An `Err` describes the problem.
    pub fn decode(bytes: &'a [u8]) -> Result<ReleasedRecord<'a>, String> {
        Record::decode(bytes).map(ReleasedRecord::from)
    }

    /// Returns the transfer in the record of a transfer or a step.
    pub fn transfer(&self) -> Option<&TransferRecord<'a>> {
        if let ReleasedRecord::Transfer(transfer)
        | ReleasedRecord::Step(StepRecord { transfer, .. }) = self
        {
            return Some(transfer);
        }
        None
    }

    /// Returns true if the record belongs to the books.
    pub fn is_of_ledger(&self) -> bool {
        Record::from(*self).is_of_ledger()
    }

    /// Returns the effects of the record on the balances of two accounts.
    pub fn sides(&self) -> Option<[Side; 2]> {
        Record::from(*self).sides()
    }

    /// Returns the auxiliary rows that the record at `at` sets or removes.
    pub fn rows(&self, at: Position) -> Vec<RowChange> {
        Record::from(*self).rows(at)
    }
}

impl Past {
    /// Returns what stays of `record`, if it is that of a transfer.
    pub fn of(record: &ReleasedRecord<'_>) -> Option<Past> {
        Past::of_record(&(*record).into())
    }

    /// Returns the record as far as it is known. It has no id, no metadata and no balances.
    pub fn record(&self) -> ReleasedRecord<'_> {
        self.as_record().into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_has_its_released_variant_if_it_is_text() {
        for (bytes, is_text) in [(&b"\x02key"[..], true), (b"\x02\xff", false)] {
            let record = ReleasedRecord::decode(bytes).unwrap();
            assert_eq!(
                matches!(record, ReleasedRecord::KvDeleted { key: "key", .. }),
                is_text
            );
            assert_eq!(matches!(record, ReleasedRecord::ByteKey(_)), !is_text);
            let mut encoded = Vec::new();
            record.encode(&mut encoded);
            assert_eq!(encoded, bytes);
        }
    }
}
