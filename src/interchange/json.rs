//! Reads JSON Lines: one JSON object for each transfer or account, with the fields of the API.

use std::collections::HashSet;

use serde_json::value::RawValue;

use super::object::{Object, reason};
use super::problem::Problem;
use super::row::{Draft, Field, Found, Row, field, shown};
use super::text::{Piece, line_ends};

const ONE_ARRAY: &str = "the file is one JSON array. Write one object on each line, without [ ] and commas between them";

/// Adds the objects in `piece` to `rows`. Returns the beginning of one that the next piece continues, or `None` if the rest of the file cannot be read.
pub fn read_rows<'t, R: Row>(
    piece: Piece<'t>,
    found: &mut Found,
    rows: &mut Vec<R>,
) -> Option<Piece<'t>> {
    let text = piece.text;
    let mut objects = serde_json::Deserializer::from_str(text).into_iter::<Object<&RawValue>>();
    let (mut line, mut counted) = (piece.line, 0);
    loop {
        let rest = text[objects.byte_offset()..].trim_start();
        let start = text.len() - rest.len();
        line += line_ends(&text[counted..start]);
        let is_first = objects.byte_offset() == 0;
        counted = start;
        let detail = match objects.next() {
            None => return Some(piece.rest("", line)),
            Some(Ok(object)) => {
                rows.extend(read_row(line, &object, found));
                continue;
            }
            Some(Err(_)) if is_first && rest.starts_with('[') => ONE_ARRAY.to_owned(),
            Some(Err(error)) if error.is_eof() && !piece.is_last => {
                return Some(piece.rest(rest, line));
            }
            Some(Err(error)) => {
                let value = shown(rest.lines().next().unwrap_or_default());
                format!("{value} is not a JSON object: {}", reason(&error))
            }
        };
        found.wrong.add(Problem::new(line, detail));
        return None;
    }
}

fn read_row<R: Row>(line: usize, object: &Object<&RawValue>, found: &mut Found) -> Option<R> {
    let mut draft = Draft::<R>::new(line, found);
    let mut seen = HashSet::new();
    for (name, value) in &object.0 {
        let Some(field) = field::<R>(name) else {
            let name = shown(name);
            draft.refuse(format!("unknown field {name}. Valid fields: {}", R::VALID));
            continue;
        };
        if field.is_read() && !seen.insert(field.clone()) {
            draft.refuse(format!("the field {} is given twice", shown(name)));
        }
        match text_of(&field, value.get()) {
            Ok(text) => draft.set(&field, &text.unwrap_or_default()),
            Err(why) => draft.refuse(format!("{name} {why}")),
        }
    }
    draft.finish()
}

/// Converts a JSON value to the text that a CSV file would contain. Returns `None` for `null`.
fn text_of(field: &Field, raw: &str) -> Result<Option<String>, String> {
    let is_name = match field {
        Field::Named(name) => ["id", "debit_account", "credit_account", "ledger"].contains(name),
        Field::MetadataOf(_) => true,
        Field::Exported(_) => false,
    };
    if raw == "null" {
        return Ok(None);
    }
    if raw.starts_with('"') {
        return serde_json::from_str(raw)
            .map(Some)
            .map_err(|error| reason(&error));
    }
    // JavaScript writes 12.00 as 12, and rounds large numbers.
    if matches!(
        field,
        Field::Named(
            "amount" | "amount_minor" | "decimal_amount" | "credit_limit" | "credit_limit_minor"
        )
    ) {
        return Err(format!(
            "must be a string, such as \"12.50\", not {}",
            shown(raw)
        ));
    }
    if is_name {
        return Err(format!("must be a string, not {}", shown(raw)));
    }
    Ok(Some(raw.to_owned()))
}
