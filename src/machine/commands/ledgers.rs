//! Ledgers: sets of accounts in one asset.
//!
//! If a create command is repeated with the same id and fields, it changes nothing, and the reply is that the ledger
//! exists. The only possible refusal is `exists_with_different_fields`. A command without a time zone fits a ledger with any.

use super::closes;
use crate::bytes::{DecodeError, Reader};
use crate::fault::Fault;
use crate::id;
use crate::record::Record;
use crate::record::accounts::Balance;
use crate::record::ledgers::LedgerRecord;
use crate::reply::fields::{self, bit};
use crate::reply::{Existence, Refusal, Reply};
use crate::store::Store;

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
        let reply = self.execute(store)?;
        if let (Reply::Ledger { existence, .. }, Some(number)) =
            (&reply, store.find_ledger(self.id))
        {
            if *existence == Existence::Created {
                closes::fix_zone(store, number, time_zone, index)?;
            } else if closes::time_zone(store, number)?.as_deref() != Some(time_zone) {
                return Ok(Reply::Refused(Refusal::OtherTimeZone));
            }
        }
        Ok(reply)
    }

    pub(super) fn execute<S: Store>(&self, store: &mut S) -> Result<Reply, Fault> {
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
            return Ok(Reply::Ledger { existence, totals }.unless_different(different));
        }
        let number = store.ledger_count().checked_add(1);
        let number = number.ok_or_else(|| Fault::new("no ledger numbers are left"))?;
        let record = LedgerRecord {
            number,
            id,
            asset,
            scale,
        };
        store.append(&Record::LedgerCreated(record))?;
        Ok(Reply::Ledger {
            existence: Existence::Created,
            totals: Balance::default(),
        })
    }
}

/// Returns true if `asset` is 1 to [`ASSET_LEN_MAX`] bytes of `[A-Za-z0-9._-]`.
pub fn is_asset(asset: &[u8]) -> bool {
    (1..=ASSET_LEN_MAX).contains(&asset.len())
        && asset
            .iter()
            .all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'_' | b'-'))
}
