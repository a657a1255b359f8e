//! The CSV layout for people: decimal amounts, the asset, and a column for each name of metadata.
//!
//! The header comes before the rows, and a list can be longer than the memory. The node therefore
//! reads the beginning of a list twice, first for the names. The last column has all other pairs.

use std::collections::{BTreeMap, BTreeSet};

use quorate_client::api::schema;
use quorate_client::api::transfers::{Column, TransferBody, cell};
use quorate_interchange::{CsvText, metadata_json, record};
use quorate_machine::decimal;
use quorate_storage::state::{ReadFault, Reading};

use crate::core::{ClientRequest, Code, JSON, Params, Result, choose_media};
use crate::ledger::metadata::metadata_pairs;
use crate::openapi::Operation;

pub const CSV: &str = "text/csv";
/// The `Content-Type` of a response in CSV.
pub const CSV_WITH_HEADER: &str = "text/csv; charset=utf-8; header=present";
/// The media types of an endpoint that has CSV only in this layout.
pub const JSON_OR_CSV: &[&str] = &[JSON, CSV];
/// Name of the parameter that selects this layout.
pub const LAYOUT: &str = "layout";
/// Valid values of that parameter.
const LAYOUTS: &[&str; 1] = &["spreadsheet"];
/// Number of rows at the beginning of a list whose names of metadata get columns.
pub const SURVEYED_ROWS: usize = 10_000;
/// Maximum number of names with a column.
const NAMES_MAX: usize = 64;

/// Describes the parameter [`LAYOUT`].
pub fn describe(operation: Operation) -> Operation {
    let about = "With `Accept: text/csv`, `spreadsheet` selects the whole list in the layout for \
        people: decimal amounts, the asset, and a column for each name of metadata.";
    operation.query(LAYOUT, about, schema::one_of(LAYOUTS))
}

/// Reads the parameter [`LAYOUT`] of a request whose response has the type `media`.
pub fn is_asked(params: &mut Params<'_>, media: &str) -> bool {
    let layout = params.choice(LAYOUT, Code::InvalidValue, LAYOUTS, [()]);
    if layout.is_some() && media != CSV {
        params.wrong(LAYOUT, "a spreadsheet needs the header Accept: text/csv");
    }
    layout.is_some()
}

/// Reads the parameter [`LAYOUT`] for an endpoint with [`JSON_OR_CSV`]. Without it, the client must
/// accept JSON.
pub fn replaces_json(call: &ClientRequest, params: &mut Params<'_>) -> Result<bool> {
    if params.get(LAYOUT).is_some() {
        return Ok(is_asked(params, choose_media(&call.headers, JSON_OR_CSV)?));
    }
    let json = choose_media(&call.headers, &[JSON]);
    json.map_err(|error| error.hint("CSV needs the parameter layout=spreadsheet"))?;
    Ok(false)
}

/// The columns for metadata, which follow the fixed columns of a list.
#[derive(Clone, Debug, Default)]
pub struct MetadataColumns {
    names: BTreeSet<String>,
}

impl MetadataColumns {
    /// Gives each name in `metadata` a column, as long as there is room.
    pub fn add(&mut self, metadata: &str) {
        for name in metadata_pairs(metadata).into_keys() {
            if self.names.len() < NAMES_MAX {
                self.names.insert(name);
            }
        }
    }

    /// Returns the header. Its prefix keeps a name apart from the `fixed` columns.
    pub fn header(&self, fixed: &[&str]) -> String {
        let named = self.names.iter().map(|name| format!("metadata.{name}"));
        let named: Vec<String> = named.collect();
        let named = named.iter().map(String::as_str);
        record(fixed.iter().copied().chain(named).chain(["other_metadata"]))
    }

    /// Appends a row with the `fixed` cells and the values in the metadata `pairs`.
    pub fn push(&self, text: &mut CsvText, fixed: &[String], mut pairs: BTreeMap<String, String>) {
        let named = self.names.iter().map(|name| pairs.remove(name));
        let mut cells: Vec<String> = named.map(Option::unwrap_or_default).collect();
        cells.push(metadata_json(&pairs));
        text.push(fixed.iter().chain(&cells).map(String::as_str));
    }
}

/// The columns of a list of transfers before those for metadata.
const TRANSFER_COLUMNS: &[Column] = &[
    ("date", |row| cell(row.date.as_ref())),
    ("id", |row| row.id.clone()),
    ("kind", |row| row.kind().name().to_owned()),
    ("status", |row| row.status.to_string()),
    ("debit_account", |row| row.debit_account.clone()),
    ("credit_account", |row| row.credit_account.clone()),
    ("amount", |row| cell(row.decimal_amount.as_ref())),
    (ASSET, |_| String::new()),
    ("of", |row| cell(row.of_id.as_ref())),
    ("ledger", |row| cell(row.ledger.as_ref())),
    ("code", |row| row.code.to_string()),
    ("created_at", |row| row.created_at.clone()),
    ("created_index", |row| row.created_index.to_string()),
    ("name", |row| cell(row.name.as_ref())),
    ("role", |row| cell(row.role.as_ref())),
    ("part_of", |row| cell(row.part_of.as_ref())),
    ("forced", |row| cell(row.forced.then_some(true))),
    ("author", |row| cell(row.author.as_ref())),
    ("refunded", |row| decimal_cell(row, row.refunded)),
    ("refundable", |row| decimal_cell(row, row.refundable)),
    ("remaining", |row| decimal_cell(row, row.remaining)),
    ("expires_at", |row| cell(row.expires_at.as_ref())),
    ("reversal", |row| cell(row.reversal.then_some(true))),
    ("chargeback", |row| cell(row.chargeback)),
    ("dispute", |row| cell(row.dispute.as_ref())),
    ("refusal", |row| cell(row.refusal.as_ref())),
    ("held_before", |row| decimal_cell(row, row.held_before)),
    ("held_after", |row| decimal_cell(row, row.held_after)),
];

/// The one column that is a field of the ledger.
const ASSET: &str = "asset";

/// Formats another amount of `row` with the decimal places of its own.
fn decimal_cell(row: &TransferBody, minor: Option<u128>) -> String {
    let places = row.decimal_amount.as_deref().map(decimal::places);
    let scale = places.and_then(|places| u8::try_from(places).ok());
    cell(
        minor
            .zip(scale)
            .map(|(minor, scale)| decimal::format(minor, scale)),
    )
}

/// The columns of a list of transfers.
#[derive(Clone, Debug, Default)]
pub struct TransferColumns {
    pub metadata: MetadataColumns,
}

impl TransferColumns {
    pub fn header(&self) -> String {
        let names = TRANSFER_COLUMNS.iter().map(|(name, _)| *name);
        self.metadata.header(&Vec::from_iter(names))
    }

    /// Appends the line for `row`.
    pub fn push(
        &self,
        text: &mut CsvText,
        reading: &Reading<'_>,
        row: TransferBody,
    ) -> Result<(), ReadFault> {
        // A transfer that was refused for an unknown account has no asset.
        let ledger = reading.ledger(row.ledger.as_deref().unwrap_or_default())?;
        let cells = TRANSFER_COLUMNS.iter().map(|(name, of)| match *name {
            ASSET => cell(ledger.as_ref().map(|ledger| &ledger.asset)),
            _ => of(&row),
        });
        let cells = Vec::from_iter(cells);
        self.metadata
            .push(text, &cells, row.metadata.unwrap_or_default());
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_beyond_the_limit_share_the_last_column() {
        let mut columns = MetadataColumns::default();
        for number in 0..100 {
            columns.add(&format!(r#"{{"n{number:02}":""}}"#));
        }
        let header = columns.header(&["id"]);
        assert!(header.starts_with("id,metadata.n00,"), "{header}");
        assert!(header.ends_with(",metadata.n63,other_metadata\r\n"));
        let (mut text, pairs) = (
            CsvText::default(),
            metadata_pairs(r#"{"n00":"=1+1","n99":"x"}"#),
        );
        columns.push(&mut text, &["t".to_owned()], pairs);
        let row = text.into_string();
        let rest = r#""{""n99"":""x""}""#;
        assert_eq!(row, format!("t,'=1+1{}{rest}\r\n", ",".repeat(NAMES_MAX)));
    }
}
