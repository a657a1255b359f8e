//! Ledgers: sets of accounts in one asset.
//!
//! If a create command is repeated with the same id and fields, it changes nothing, and the reply is that the ledger
//! exists. The only possible refusal is `exists_with_different_fields`. A command without a time zone fits a ledger with any.

use super::{Balance, Decision, closes, refuse};
use crate::bytes::{DecodeError, Reader};
use crate::id::{self, LedgerNumber};
use crate::reply::{Existence, fields};
use crate::{Fault, Record, Rejection, Reply, Store};

/// Maximum length of the asset code of a ledger, in bytes.
pub const ASSET_LEN_MAX: usize = 16;
/// Maximum number of decimal places in the amounts of a ledger.
pub const SCALE_MAX: u8 = 38;

/// A ledger to create.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NewLedger<'a> {
    /// Id, chosen by the client; see [`id::is_valid`].
    pub id: &'a str,
    /// Asset code such as `USD`: 1 to [`ASSET_LEN_MAX`] bytes of `[A-Za-z0-9._-]`.
    pub asset: &'a str,
    /// Number of decimal places in an amount (2 if the minor unit is a cent), at most [`SCALE_MAX`].
    pub scale: u8,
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

impl<'a> NewLedger<'a> {
    pub(super) fn encode(&self, out: &mut Vec<u8>) {
        let asset = self.asset;
        assert!(is_asset(asset.as_bytes()), "asset {asset:?} is not valid");
        assert!(self.scale <= SCALE_MAX, "a scale is at most {SCALE_MAX}");
        out.extend_from_slice(&[self.scale, id::encoded_len(self.id), id::short_len(asset)]);
        out.extend_from_slice(self.id.as_bytes());
        out.extend_from_slice(asset.as_bytes());
    }

    pub(super) fn decode(reader: &mut Reader<'a>) -> Result<NewLedger<'a>, DecodeError> {
        let [scale, id_len, asset_len] = *reader.array("ledger")?;
        if scale > SCALE_MAX {
            return Err(DecodeError::new(format!(
                "scale {scale} is above {SCALE_MAX}"
            )));
        }
        let id = reader.id(id_len.into(), "ledger id")?;
        let asset = reader.text(asset_len.into(), "asset")?;
        if !is_asset(asset.as_bytes()) {
            return Err(DecodeError::new("asset is not valid"));
        }
        Ok(NewLedger { id, asset, scale })
    }

    /// Creates the ledger together with its time zone, in the entry at `index`.
    pub(super) fn create_in_zone<S: Store>(
        &self,
        store: &mut S,
        time_zone: &str,
        index: u64,
    ) -> Result<Reply, Fault> {
        let (record, reply) = self.decide(store)?;
        if let Some(record @ Record::LedgerCreated(new)) = record {
            store.append(&record)?;
            closes::fix_zone(store, new.number, time_zone, index)?;
        } else if let (Reply::Ledger { .. }, Some(number)) = (&reply, store.find_ledger(self.id))
            && closes::time_zone(store, number)?.as_deref() != Some(time_zone)
        {
            return Ok(Reply::Rejected(Rejection::OtherTimeZone));
        }
        Ok(reply)
    }

    pub(super) fn decide<S: Store>(&self, store: &mut S) -> Result<Decision<'a>, Fault> {
        let &NewLedger { id, asset, scale } = self;
        if let Some(number) = store.find_ledger(id) {
            let found = store.ledger(number).zip(store.ledger_asset(number));
            let (ledger, found) = found.ok_or_else(|| {
                Fault::new(format!(
                    "ledger {id:?} has number {number}, which does not exist"
                ))
            })?;
            let different =
                bit(found != asset, fields::ASSET) | bit(ledger.scale != scale, fields::SCALE);
            let totals = Balance {
                debits: ledger.debits,
                credits: ledger.credits,
            };
            let existence = Existence::Existed;
            return Ok(unless_different(
                different,
                Reply::Ledger { existence, totals },
            ));
        }
        let number = store.ledger_count().checked_add(1);
        let number = number.ok_or_else(|| Fault::new("no ledger numbers are left"))?;
        let record = LedgerRecord {
            number,
            id,
            asset,
            scale,
        };
        let reply = Reply::Ledger {
            existence: Existence::Created,
            totals: Balance::default(),
        };
        Ok((Some(Record::LedgerCreated(record)), reply))
    }
}

/// Returns true if `asset` is 1 to [`ASSET_LEN_MAX`] bytes of `[A-Za-z0-9._-]`.
pub fn is_asset(asset: &[u8]) -> bool {
    (1..=ASSET_LEN_MAX).contains(&asset.len())
        && asset
            .iter()
            .all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'_' | b'-'))
}

/// Returns the decision about a create command whose id is in use. `different` has a bit for each field that differs from
/// the existing object. If no field differs, the reply is `existed`.
pub(super) fn unless_different<'a>(different: u16, existed: Reply) -> Decision<'a> {
    match different {
        0 => (None, existed),
        fields => refuse(Rejection::ExistsWithDifferentFields { fields }),
    }
}

/// Returns `bit` if `different` is true, and 0 otherwise.
#[inline]
pub(super) fn bit(different: bool, bit: u16) -> u16 {
    if different { bit } else { 0 }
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
