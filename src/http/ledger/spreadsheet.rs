//! The CSV layout for people: decimal amounts, the asset, and a column for each name of metadata.
//!
//! The header comes before the rows, and a list can be longer than the memory. The node therefore
//! reads the beginning of a list twice, first for the names. The last column has all other pairs.

use std::collections::BTreeSet;

use quorate_client::api::schema;
use quorate_client::api::transfers::TransferBody;
use quorate_interchange::record;
use quorate_machine::decimal;
use quorate_storage::state::{ReadFault, Reading, TransferRow};

use crate::core::{ClientRequest, Code, JSON, Params, Result, choose_media};
use crate::ledger::metadata::metadata_pairs;
use crate::ledger::transfer_row::Details;
use crate::openapi::Operation;

pub const CSV: &str = "text/csv";
/// The `Content-Type` of an answer in CSV.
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

/// Reads the parameter [`LAYOUT`] of a request whose answer has the type `media`.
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

    /// Returns a row with the `fixed` cells and the values in `metadata`.
    pub fn row(&self, fixed: &[String], metadata: &str) -> String {
        let mut pairs = metadata_pairs(metadata);
        let named = self.names.iter().map(|name| pairs.remove(name));
        let mut cells: Vec<String> = named.map(Option::unwrap_or_default).collect();
        cells.push(if pairs.is_empty() {
            String::new()
        } else {
            serde_json::to_string(&pairs).expect("strings are JSON")
        });
        record(fixed.iter().chain(&cells).map(String::as_str))
    }
}

/// The fixed columns of a list of transfers.
const TRANSFER_COLUMNS: [&str; 13] = [
    "date",
    "id",
    "kind",
    "status",
    "debit_account",
    "credit_account",
    "amount",
    "asset",
    "of",
    "ledger",
    "code",
    "created_at",
    "created_index",
];

/// Columns that follow [`TRANSFER_COLUMNS`] if a transfer of the list may need one.
const DETAIL_COLUMNS: [&str; 5] = ["name", "role", "part_of", "forced", "author"];

/// The optional columns of a list of transfers.
#[derive(Clone, Debug, Default)]
pub struct TransferColumns {
    pub metadata: MetadataColumns,
    pub has_details: bool,
}

impl TransferColumns {
    /// Adds the columns that `rows` need.
    pub fn with(
        mut self,
        reading: &Reading<'_>,
        rows: Vec<TransferRow>,
    ) -> Result<TransferColumns, ReadFault> {
        rows.iter().for_each(|row| self.metadata.add(&row.metadata));
        if !self.has_details {
            let bodies = Details::AUTHORS.bodies(reading, rows)?;
            self.has_details = bodies
                .iter()
                .flat_map(detail_cells)
                .any(|cell| !cell.is_empty());
        }
        Ok(self)
    }

    pub fn header(&self) -> String {
        let details = if self.has_details {
            &DETAIL_COLUMNS[..]
        } else {
            &[]
        };
        self.metadata.header(&[&TRANSFER_COLUMNS, details].concat())
    }

    /// Returns the lines for `rows`. `wanted` must include their authors and dates.
    pub fn lines(
        &self,
        reading: &Reading<'_>,
        wanted: Details,
        rows: Vec<TransferRow>,
    ) -> Result<String, ReadFault> {
        let metadata = Vec::from_iter(rows.iter().map(|row| row.metadata.clone()));
        let bodies = wanted.bodies(reading, rows)?;
        let line = |(body, metadata): (TransferBody, String)| {
            let details = self.has_details.then(|| detail_cells(&body));
            let cells = transfer_cells(reading, body)?
                .into_iter()
                .chain(details.into_iter().flatten());
            Ok(self.metadata.row(&Vec::from_iter(cells), &metadata))
        };
        bodies.into_iter().zip(metadata).map(line).collect()
    }
}

fn detail_cells(body: &TransferBody) -> [String; DETAIL_COLUMNS.len()] {
    let cells = [
        body.name.as_deref(),
        body.role.as_deref(),
        body.part_of.as_deref(),
        body.forced.then_some("true"),
        body.author.as_deref(),
    ];
    cells.map(|cell| cell.unwrap_or_default().to_owned())
}

fn transfer_cells(
    reading: &Reading<'_>,
    body: TransferBody,
) -> Result<[String; TRANSFER_COLUMNS.len()], ReadFault> {
    // A transfer that was refused for an unknown account has no asset.
    let (amount, asset) = reading
        .ledger(body.ledger.as_deref().unwrap_or_default())?
        .map(|row| (decimal::format(body.amount, row.scale), row.asset))
        .unwrap_or_default();
    Ok([
        body.date.unwrap_or_default(),
        body.id,
        body.kind.as_deref().unwrap_or("transfer").to_owned(),
        body.status.into_owned(),
        body.debit_account,
        body.credit_account,
        amount,
        asset,
        body.of_id.unwrap_or_default(),
        body.ledger.unwrap_or_default(),
        body.code.to_string(),
        body.created_at,
        body.created_index.to_string(),
    ])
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
        let row = columns.row(&["t".to_owned()], r#"{"n00":"=1+1","n99":"x"}"#);
        let rest = r#""{""n99"":""x""}""#;
        assert_eq!(row, format!("t,'=1+1{}{rest}\r\n", ",".repeat(NAMES_MAX)));
    }
}
