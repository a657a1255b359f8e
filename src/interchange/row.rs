//! Converts the values of a CSV row or a JSON object into the fields of a row.

use std::collections::BTreeMap;

use quorate_machine::{
    METADATA_KEY_LEN_MAX, METADATA_LEN_MAX, METADATA_PAIRS_MAX, METADATA_VALUE_LEN_MAX, id,
    personal,
};

use super::amount::Amount;
use super::api::{NamedUnit, metadata_len};
use super::dropped::Dropped;
use super::object::Object;
use super::problem::{Problem, Remedy, Unreadable};

/// Maximum length of a wrong value in an error message, in characters. A longer value is shortened.
const SHOWN_MAX: usize = 80;

/// The content of a CSV column or a JSON member.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Field {
    /// The field of a new object with this name in the API.
    Named(&'static str),
    /// The value of the metadata entry with this name.
    MetadataOf(String),
    /// A field with this name that API responses contain but new objects do not, such as a time, a balance or a result. Its value is
    /// ignored.
    Exported(&'static str),
}

impl Field {
    /// Returns true unless the value of the field is ignored.
    pub fn is_read(&self) -> bool {
        !matches!(self, Field::Exported(_))
    }
}

/// The findings of a reader in a file so far, beside its rows.
#[derive(Default)]
pub struct Found {
    pub wrong: Unreadable,
    pub dropped: Dropped,
    unit: NamedUnit,
    /// The problem of the file, as long as each of its amounts looks like a whole float.
    pub unclear_unit: Option<Problem>,
    is_unit_clear: bool,
}

impl Found {
    pub fn new(unit: NamedUnit) -> Found {
        Found {
            unit,
            is_unit_clear: unit != NamedUnit::Unnamed,
            ..Found::default()
        }
    }
}

/// A kind of object that a file can contain.
pub trait Row: Default {
    /// The names of all fields of a new object, for error messages.
    const VALID: &'static str;
    /// The names of all fields that are read.
    const FIELDS: &'static [&'static str];
    /// The names of the required fields.
    const NEEDED: &'static [&'static str];
    /// The names of fields that only exports contain. They can be objects.
    const EXPORTED: &'static [&'static str] = &[];
    /// Set if programs write such a CSV file, so that a last row without its line end shows a cut.
    const NEEDS_LINE_END: bool = true;

    /// Returns the required field whose place the field `name` can take.
    fn stands_for(name: &'static str) -> &'static str {
        name
    }

    /// Returns the place for the line on which the object begins.
    fn line_mut(&mut self) -> &mut usize;

    /// Parses `text` and sets the field `name` of `draft` to the result. `text` is not empty.
    fn set(draft: &mut Draft<'_, Self>, name: &'static str, text: &str);

    /// Returns false if this object can do without the required field `name`.
    fn needs(&self, _name: &str) -> bool {
        true
    }

    /// Adds a metadata entry, if the object can have metadata.
    fn add_metadata(_draft: &mut Draft<'_, Self>, _name: &str, _value: &str) {}

    /// Checks the rules that involve several fields.
    fn check(_draft: &mut Draft<'_, Self>) {}
}

/// Returns the field of `R` that is called `name`. Ignores spaces, hyphens, underscores and letter case, except in the name of a
/// metadata entry.
pub fn field<R: Row>(name: &str) -> Option<Field> {
    // JSON Lines repeat their names in each row, and nearly all are exact.
    if let Some(known) = R::FIELDS.iter().find(|known| **known == name) {
        return Some(Field::Named(known));
    }
    let mut name = name.trim();
    if let Some((group, rest)) = name.split_once('.') {
        let is_group = |known| R::FIELDS.contains(&known) && is_same(group, known);
        if is_group("metadata") && !rest.is_empty() {
            return Some(Field::MetadataOf(rest.to_owned()));
        }
        // These exported fields are objects, and each of their members has a column.
        let is_object = |known: &&&str| ["balance", "balances_after"].contains(*known);
        let mut objects = R::EXPORTED.iter().filter(is_object);
        if let Some(known) = objects.find(|known| is_same(group, known)) {
            return Some(Field::Exported(known));
        }
        if is_group("limits") {
            name = rest;
        }
    }
    let is_called = |known: &&&'static str| is_same(name, known);
    match R::FIELDS.iter().find(is_called) {
        Some(known) => Some(Field::Named(known)),
        None => R::EXPORTED
            .iter()
            .find(is_called)
            .map(|known| Field::Exported(known)),
    }
}

/// Returns true if the names differ only in their form, such as `Debit Account`, `debitAccount` and `DEBIT_ACCOUNT`.
fn is_same(name: &str, other: &str) -> bool {
    letters(name).eq(letters(other))
}

fn letters(name: &str) -> impl Iterator<Item = char> {
    let letters = name
        .chars()
        .filter(|c| !matches!(c, ' ' | '_' | '-' | '\u{a0}'));
    letters.flat_map(char::to_lowercase)
}

/// An object whose fields are still being read.
pub struct Draft<'a, R> {
    pub(super) row: R,
    /// The values that only [`Row::check`] can read, because they depend on other fields.
    deferred: Vec<(&'static str, String)>,
    line: usize,
    /// The fields that have a value.
    given: Vec<&'static str>,
    is_good: bool,
    pub(super) found: &'a mut Found,
}

impl<'a, R: Row> Draft<'a, R> {
    /// Starts an object that begins on line `line`. Its problems are added to `found`.
    pub fn new(line: usize, found: &'a mut Found) -> Draft<'a, R> {
        let mut row = R::default();
        *row.line_mut() = line;
        Draft {
            row,
            deferred: Vec::new(),
            line,
            given: Vec::with_capacity(R::FIELDS.len()),
            is_good: true,
            found,
        }
    }

    /// Returns the unit that the user has named for the file.
    pub(super) fn unit(&self) -> NamedUnit {
        self.found.unit
    }

    /// Notes the `text` of an amount in the column `name` that only its form gives a unit. Some programs save minor units as
    /// `1250.0`, so a file needs one amount of another form.
    pub(super) fn note_form(&mut self, name: &str, text: &str) {
        let found = &mut *self.found;
        if found.is_unit_clear || !text.ends_with(".0") {
            (found.is_unit_clear, found.unclear_unit) = (true, None);
        } else if found.unclear_unit.is_none() {
            let detail = format!(
                "every {name} ends in .0, so the unit is unclear: write \"{text}0\", or call the column {name}_minor"
            );
            found.unclear_unit = Some(Problem::new(self.line, detail).or_else(Remedy::MajorUnits));
        }
    }

    /// Adds a problem with this object. [`Draft::finish`] then returns `None`.
    pub fn refuse(&mut self, detail: impl Into<String>) {
        self.refuse_with(detail, None);
    }

    /// Keeps the value of the field `name` for [`Draft::deferred`].
    pub(super) fn defer(&mut self, name: &'static str, text: &str) {
        self.deferred.push((name, text.to_owned()));
    }

    /// Takes the value that [`Draft::defer`] has kept.
    pub(super) fn deferred(&mut self, name: &str) -> Option<String> {
        let place = self.deferred.iter().position(|(known, _)| *known == name)?;
        Some(self.deferred.swap_remove(place).1)
    }

    /// Takes the kept value whose field comes first in [`Row::FIELDS`].
    pub(super) fn first_deferred(&mut self) -> Option<(&'static str, String)> {
        let place = |name| R::FIELDS.iter().position(|known| *known == name);
        self.deferred.drain(..).min_by_key(|(name, _)| place(*name))
    }

    fn refuse_with(&mut self, detail: impl Into<String>, remedy: Option<Remedy>) {
        self.is_good = false;
        let problem = Problem::new(self.line, detail).or_else(remedy);
        self.found.wrong.add(problem);
    }

    /// Returns the value in `result`, or adds its problem.
    pub(super) fn accept<T>(&mut self, result: Result<T, String>) -> Option<T> {
        result.map_err(|why| self.refuse(why)).ok()
    }

    /// Parses `value` and sets the field to the result. An empty string counts as no value.
    pub fn set(&mut self, field: &Field, value: &str) {
        match field {
            Field::Named(name) => {
                let text = value.trim();
                if !text.is_empty() {
                    self.given.push(R::stands_for(name));
                    R::set(self, name, text);
                }
            }
            Field::Exported(name) => self.found.dropped.add(name, value),
            Field::MetadataOf(name) if !value.is_empty() => R::add_metadata(self, name, value),
            Field::MetadataOf(_) => {}
        }
    }

    /// Returns the object. Returns `None` if a value is wrong or missing.
    pub fn finish(mut self) -> Option<R> {
        let mut missing = R::NEEDED.to_vec();
        missing.retain(|name| !self.given.contains(name) && self.row.needs(name));
        if self.is_good && !missing.is_empty() {
            self.refuse(format!("no {}", missing.join(", no ")));
        }
        R::check(&mut self);
        self.is_good.then_some(self.row)
    }

    /// Parses an id. Adds a problem if it is not valid.
    pub(super) fn id(&mut self, name: &str, text: &str) -> String {
        if name == "id" && id::is_posting(text) && id::is_transfer(text) {
            self.refuse(format!(
                "{} is a posting of a transaction, which a file of transfers cannot contain: send the whole transaction with `quorate transaction post`",
                shown(text)
            ));
        } else if !id::is_valid(text) {
            self.refuse(format!(
                "{name} {} is not an id: 1 to 128 letters, digits or : _ . @ -, the first a letter or digit",
                shown(text)
            ));
        }
        text.to_owned()
    }

    /// Parses a whole number. Adds a problem and returns `None` if it is not valid.
    pub(super) fn number<T: std::str::FromStr>(&mut self, name: &str, text: &str) -> Option<T> {
        // Some programs store whole numbers as decimal numbers, and write 1.0 for 1.
        let whole = text
            .split_once('.')
            .filter(|(_, zeros)| zeros.bytes().all(|b| b == b'0'));
        let number = whole.map_or(text, |(whole, _)| whole).parse().ok();
        if number.is_none() {
            self.refuse(format!(
                "{name} {} is not a whole number in its range",
                shown(text)
            ));
        }
        number
    }

    /// Parses an amount. Adds a problem and returns `None` if it is not valid.
    pub(super) fn amount(&mut self, name: &str, text: &str) -> Option<Amount> {
        self.amount_in(name, text, self.unit() != NamedUnit::Minor)
    }

    /// Does the same for a field whose name says whether it is in `major_units`.
    pub(super) fn amount_in(
        &mut self,
        name: &str,
        text: &str,
        major_units: bool,
    ) -> Option<Amount> {
        let amount = Amount::parse(text, major_units);
        amount
            .map_err(|wrong| self.refuse_with(format!("{name} {}", wrong.detail), wrong.remedy))
            .ok()
    }

    /// Parses all metadata as a JSON object whose values are strings, as exported files contain it.
    pub(super) fn metadata(&mut self, text: &str) {
        match Object::<String>::parse(text) {
            Ok(pairs) => pairs
                .iter()
                .for_each(|(name, value)| R::add_metadata(self, name, value)),
            Err(why) => self.refuse(format!(
                "metadata {} is not a JSON object of strings: {why}",
                shown(text)
            )),
        }
    }

    /// Adds an entry to the `metadata` of the object. Adds a problem if a node would refuse the entry.
    pub(super) fn add_pair(
        &mut self,
        metadata: fn(&mut R) -> &mut BTreeMap<String, String>,
        name: &str,
        value: &str,
    ) {
        let (key, max) = (name.len(), METADATA_KEY_LEN_MAX);
        if key == 0 || key > max {
            let name = shown(name);
            self.refuse(format!(
                "metadata name {name} has {key} bytes instead of 1 to {max}"
            ));
        }
        let (have, max) = (value.len(), METADATA_VALUE_LEN_MAX);
        if have > max {
            self.refuse(format!(
                "metadata.{name} has {have} bytes, at most {max} are allowed"
            ));
        }
        let before = metadata(&mut self.row).insert(name.to_owned(), value.to_owned());
        if before.is_some() {
            self.refuse(format!("metadata.{name} has two values"));
        }
    }

    /// Returns the one of `choices` that is called `text`.
    pub(super) fn choice<T: Copy>(
        &mut self,
        name: &str,
        text: &str,
        choices: &[T],
        name_of: fn(T) -> &'static str,
    ) -> Option<T> {
        let mut all = choices.iter().copied();
        let found = all.find(|choice| name_of(*choice).eq_ignore_ascii_case(text));
        if found.is_none() {
            let names = Vec::from_iter(choices.iter().copied().map(name_of)).join(", ");
            self.refuse(format!("{name} {} is none of {names}", shown(text)));
        }
        found
    }

    /// Parses `true` or `false`. Adds a problem if the text is neither.
    pub(super) fn flag(&mut self, name: &str, text: &str) -> bool {
        let is_true = text.eq_ignore_ascii_case("true");
        if !is_true && !text.eq_ignore_ascii_case("false") {
            self.refuse(format!("{name} {} is neither true nor false", shown(text)));
        }
        is_true
    }
}

/// Returns a value in quotes for a message, shortened if it is long.
pub fn shown(text: &str) -> String {
    match text.char_indices().nth(SHOWN_MAX) {
        None => format!("{text:?}"),
        Some((end, _)) => format!("{:?}...", &text[..end]),
    }
}

/// Checks that a transfer or an account can have all of this `metadata`.
///
/// # Errors
/// If it has too many entries or bytes.
pub fn check_metadata(metadata: &BTreeMap<String, String>) -> Result<(), String> {
    let growth = metadata
        .iter()
        .map(|(name, value)| personal::growth(name, value));
    for (have, max, what) in [
        (metadata.len(), METADATA_PAIRS_MAX, "metadata entries"),
        (
            metadata_len(metadata) + growth.sum::<usize>(),
            METADATA_LEN_MAX,
            "bytes of metadata",
        ),
    ] {
        if have > max {
            return Err(format!("{have} {what}, at most {max} are allowed"));
        }
    }
    Ok(())
}
