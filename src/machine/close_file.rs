//! The file of a close, whose SHA-256 is the *digest* of that close. It is JSON Lines: a [`FileHead`], a [`TransferLine`] for each
//! transfer that moved money on its days, and an [`AccountLine`] for each of their accounts.
//!
//! Auditors keep these digests, so every later program must write the same bytes. No field here may be added, renamed or moved. For the
//! same reason, a line has nothing that a later step, an erasure or the loss of an earlier period file could change.

use std::collections::BTreeMap;
use std::fmt::Display;

use ring::digest::{Context, SHA256};
use serde::{Deserialize, Serialize, Serializer};

use crate::day::Day;
use crate::fault::Fault;
use crate::personal;
use crate::position::Position;
use crate::record::accounts::Balance;

/// The digest and the size of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileDigest {
    /// Its SHA-256.
    pub sha256: [u8; 32],
    /// Its size in bytes.
    pub len: u64,
}

/// Calculates the [`FileDigest`] of a file that passes in parts.
#[derive(Clone)]
pub struct FileHasher {
    context: Context,
    len: u64,
}

impl Default for FileHasher {
    fn default() -> FileHasher {
        FileHasher {
            context: Context::new(&SHA256),
            len: 0,
        }
    }
}

impl FileHasher {
    /// Adds the next `part`.
    pub fn add(&mut self, part: &[u8]) {
        self.context.update(part);
        self.len += part.len() as u64;
    }

    /// Returns the digest of the parts so far.
    pub fn digest(&self) -> FileDigest {
        let sha256 = self.context.clone().finish();
        FileDigest {
            sha256: sha256.as_ref().try_into().expect("SHA-256 has 32 bytes"),
            len: self.len,
        }
    }
}

/// The first line.
#[derive(Clone, Copy, Debug, Serialize)]
#[serde(tag = "format", rename = "quorate-close-1")]
pub struct FileHead<'a> {
    /// Id of the ledger.
    pub ledger: &'a str,
    /// Its asset.
    pub asset: &'a str,
    /// Its decimal places.
    pub scale: u8,
    /// Its time zone.
    pub time_zone: &'a str,
    /// The first day. The first close of a ledger has none.
    pub from: Option<AsText<Day>>,
    /// The day after the last one.
    pub before: AsText<Day>,
    /// The digest of the previous close in hexadecimal digits, if that has one.
    pub previous: Option<&'a str>,
}

impl FileHead<'_> {
    /// Appends the line to `out`.
    pub fn write(&self, out: &mut Vec<u8>) {
        push_json(self, out);
        out.push(b'\n');
    }
}

/// A transfer that moved money.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct TransferLine<'a> {
    /// Its id.
    pub transfer: &'a str,
    /// Its place in the log.
    pub position: AsText<Position>,
    /// Its date.
    pub date: AsText<Day>,
    /// Its log time, as RFC 3339.
    pub time: &'a str,
    /// Its author, if period files keep that.
    pub author: Option<&'a str>,
    /// The name of its kind.
    pub kind: &'a str,
    /// The position of the earlier transfer. The id is only in the period file of that transfer, which may be gone.
    pub of: Option<AsText<Position>>,
    /// Id of the debit account.
    pub debit: &'a str,
    /// Id of the credit account.
    pub credit: &'a str,
    /// Amount in minor units.
    pub amount: AsText<u128>,
    /// Its code.
    pub code: u32,
}

impl TransferLine<'_> {
    /// Appends the line to `out`. Its last field has the stored `metadata`, as it was before any erasure.
    pub fn write(&self, metadata: &str, out: &mut Vec<u8>) -> Result<(), Fault> {
        push_json(self, out);
        // This opens the object again, so that most metadata is copied without being parsed.
        out.pop();
        out.extend_from_slice(br#","metadata":"#);
        if metadata.is_empty() {
            out.extend_from_slice(b"{}");
        } else if metadata.contains('\\') {
            // The stored hash of a personal value is marked by an escape sequence, which the file does without.
            let pairs: BTreeMap<String, String> =
                serde_json::from_str(&personal::before_erasure(metadata))
                    .map_err(|error| Fault::new(format!("metadata: {error}")))?;
            push_json(&pairs, out);
        } else {
            out.extend_from_slice(metadata.as_bytes());
        }
        out.extend_from_slice(b"}\n");
        Ok(())
    }
}

/// An account with its sums before and after the days of the file.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct AccountLine<'a> {
    /// Its id.
    pub account: &'a str,
    /// The sums of all earlier days.
    #[serde(serialize_with = "sums")]
    pub opening: Balance,
    /// The same with the days of the file.
    #[serde(serialize_with = "sums")]
    pub closing: Balance,
}

impl AccountLine<'_> {
    /// Appends the line to `out`.
    pub fn write(&self, out: &mut Vec<u8>) {
        push_json(self, out);
        out.push(b'\n');
    }
}

/// A value that the file has as a string.
#[derive(Clone, Copy, Debug)]
pub struct AsText<T>(pub T);

impl<T: Display> Serialize for AsText<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(&self.0)
    }
}

fn sums<S: Serializer>(sums: &Balance, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_map([
        ("debits", AsText(sums.debits)),
        ("credits", AsText(sums.credits)),
    ])
}

fn push_json(value: &impl Serialize, out: &mut Vec<u8>) {
    serde_json::to_writer(out, value).expect("our own types are JSON");
}

#[cfg(test)]
mod tests {
    use super::*;

    /// If this test fails, the digests that auditors keep no longer fit. Repair the code, and never the test.
    #[test]
    fn the_bytes_of_a_file_never_change() {
        let day = |text| AsText(Day::parse(text).unwrap());
        let at = |index, record| AsText(Position { index, record });
        let mut file = Vec::new();
        let head = FileHead {
            ledger: "usd",
            asset: "USD",
            scale: 2,
            time_zone: "Europe/Berlin",
            from: None,
            before: day("2026-02-01"),
            previous: None,
        };
        head.write(&mut file);
        let payment = TransferLine {
            transfer: "sale/2",
            position: at(7, 0),
            date: day("2026-01-05"),
            time: &crate::calendar::rfc3339(1_767_600_000_000_000_100),
            author: None,
            kind: "transfer",
            of: None,
            debit: "bank",
            credit: "s:ann",
            amount: AsText(u128::MAX),
            code: 0,
        };
        payment.write("", &mut file).unwrap();
        let refund = TransferLine {
            author: Some("desk \"1\""),
            kind: "refund",
            of: Some(at(7, 0)),
            position: at(9, 64),
            amount: AsText(5),
            code: 3,
            ..payment
        };
        let hash = "ab".repeat(32);
        let escaped = r#""a":"\"\\/\b\t\n\f\r\u001f"#.to_owned() + "\u{7f}\u{e9}\u{2028}\"";
        for state in ["sha256", "erased"] {
            let metadata = format!(r#"{{{escaped},"personal.name":"{state}\u003a{hash}"}}"#);
            refund.write(&metadata, &mut file).unwrap();
        }
        refund.write(r#"{"a":"1","b":""}"#, &mut file).unwrap();
        let [opening, closing] = [1, 3].map(|debits| Balance { debits, credits: 2 });
        let account = AccountLine {
            account: "bank",
            opening,
            closing,
        };
        account.write(&mut file);

        let refund = r#"{"transfer":"sale/2","position":"9.64","date":"2026-01-05","time":"2026-01-05T08:00:00.000000100Z","author":"desk \"1\"","kind":"refund","of":"7.0","debit":"bank","credit":"s:ann","amount":"5","code":3,"metadata":"#;
        let personal = format!(r#"{refund}{{{escaped},"personal.name":"sha256:{hash}"}}}}"#);
        let lines = [
            r#"{"format":"quorate-close-1","ledger":"usd","asset":"USD","scale":2,"time_zone":"Europe/Berlin","from":null,"before":"2026-02-01","previous":null}"#,
            r#"{"transfer":"sale/2","position":"7.0","date":"2026-01-05","time":"2026-01-05T08:00:00.000000100Z","author":null,"kind":"transfer","of":null,"debit":"bank","credit":"s:ann","amount":"340282366920938463463374607431768211455","code":0,"metadata":{}}"#,
            &personal,
            &personal,
            &format!(r#"{refund}{{"a":"1","b":""}}}}"#),
            r#"{"account":"bank","opening":{"debits":"1","credits":"2"},"closing":{"debits":"3","credits":"2"}}"#,
        ];
        assert_eq!(String::from_utf8(file).unwrap(), lines.join("\n") + "\n");
    }
}
