//! The metadata of accounts and transfers in requests and answers.

use std::borrow::Cow;
use std::collections::BTreeMap;

use quorate_machine::day::check_date;
use quorate_machine::personal;
use quorate_machine::reply::fields::METADATA;

use crate::input::fields::Fields;

const OF_CHANGE: &str = "The pairs to set. Null removes a pair, and all others stay. The earlier value of a name that begins with `personal.` is erased.";

/// Reads the metadata of a new transfer or transaction.
pub fn read_metadata<'a>(fields: &mut Fields<'_, 'a>) -> Cow<'a, str> {
    let about = "Strings of your choice, at most 16 KiB as JSON. `date` must be a day such as `2026-01-31`, on which the transfer counts. \
                 Values whose names begin with `personal.` can be erased.";
    fields.about(about).metadata("metadata", check_date)
}

/// Reads the metadata of a new account.
pub fn read_account_metadata<'a>(fields: &mut Fields<'_, 'a>) -> Cow<'a, str> {
    fields
        .about("Strings of your choice, at most 16 KiB as JSON. Values whose names begin with `personal.` can be erased.")
        .metadata("metadata", |_, _| Ok(()))
}

/// Reads a change of the metadata of a transfer or a transaction.
pub fn read_changes<'a>(fields: &mut Fields<'_, 'a>) -> Cow<'a, str> {
    fields
        .about(OF_CHANGE)
        .metadata_changes("metadata", check_date)
}

/// Reads a change of the metadata of an account.
pub fn read_account_changes<'a>(fields: &mut Fields<'_, 'a>) -> Cow<'a, str> {
    fields
        .about(OF_CHANGE)
        .metadata_changes("metadata", |_, _| Ok(()))
}

/// Returns metadata for an error message. If there is none, returns an empty JSON object. Personal values are left empty, because
/// they are not compared, and clients log their errors.
pub fn shown(metadata: &str) -> Cow<'_, str> {
    match metadata {
        "" => "{}".into(),
        text => personal::without_values(text),
    }
}

/// Describes the metadata of an existing object whose id was `sent` again. Its `present` metadata may differ from the original one, which
/// is compared: `fields` has the result. The original one is not shown, because a pair may have been removed on purpose.
pub fn original_metadata<'a>(present: &'a str, sent: &'a str, fields: u16) -> Cow<'a, str> {
    match fields & METADATA {
        0 => shown(sent),
        _ if shown(present) == shown(sent) => "different at first".into(),
        _ => shown(present),
    }
}

/// Returns metadata as the names and values in a response. This API wrote the text, so it is an object of strings.
pub fn metadata_pairs(metadata: &str) -> BTreeMap<String, String> {
    match metadata {
        "" => BTreeMap::new(),
        text => serde_json::from_str(text).unwrap_or_default(),
    }
}
