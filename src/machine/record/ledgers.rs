//! A ledger, and the record of its creation.

use crate::bytes::{DecodeError, Reader};
use crate::id::{self, LedgerNumber};

/// A ledger, without its id and asset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ledger {
    /// Number of decimal places in an amount, such as 2 if the minor unit is a cent.
    pub scale: u8,
    /// Sum of the debits of all accounts in the ledger.
    pub debits: u128,
    /// Sum of the credits of all accounts in the ledger.
    pub credits: u128,
}

/// Record of a ledger that was created. Its totals are zero.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LedgerRecord<'a> {
    /// Number of the ledger: one more than the number of the previous ledger.
    pub number: LedgerNumber,
    /// Id, chosen by the client.
    pub id: &'a str,
    /// Asset code.
    pub asset: &'a str,
    /// Number of decimal places in an amount, such as 2 if the minor unit is a cent.
    pub scale: u8,
}

impl<'a> LedgerRecord<'a> {
    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&[
            self.scale,
            id::short_len(self.id),
            id::short_len(self.asset),
        ]);
        out.extend_from_slice(&self.number.to_le_bytes());
        out.extend_from_slice(self.id.as_bytes());
        out.extend_from_slice(self.asset.as_bytes());
    }

    pub(crate) fn decode(reader: &mut Reader<'a>) -> Result<LedgerRecord<'a>, DecodeError> {
        let [scale, id_len, asset_len] = *reader.array("ledger record")?;
        let record = LedgerRecord {
            number: reader.u32("ledger number")?,
            id: reader.text(id_len.into(), "ledger id")?,
            asset: reader.text(asset_len.into(), "asset")?,
            scale,
        };
        reader.end("the ledger record")?;
        Ok(record)
    }
}
