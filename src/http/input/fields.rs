//! Reads the fields of a JSON object. Most methods of [`Fields`] remove one field from the object and return its value. Errors
//! are collected, so that a client gets all errors of a body at once.
//!
//! The same code also creates the schema of the object for the OpenAPI document. For this purpose, [`describe`] runs the code
//! with a [`Sheet`]. The methods then record the name and the schema of each field in the sheet.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::LazyLock;
use std::time::Duration;

use quorate_client::api::schema;
use quorate_machine::personal;
use quorate_machine::{
    METADATA_KEY_LEN_MAX, METADATA_LEN_MAX, METADATA_PAIRS_MAX, METADATA_VALUE_LEN_MAX, id,
};
use utoipa::openapi::schema::{
    AdditionalProperties, ArrayBuilder, Object, ObjectBuilder, Schema, Type,
};

use crate::core::{Code, DURATION_UNITS, Place, Problems, parse_duration};
use crate::input::value::{Pairs, Value};

/// Describes a valid id.
const AN_ID: &str = "an id: 1 to 128 letters, digits or : _ . @ -, the first a letter or digit";
/// Describes a valid id of a transfer.
const A_TRANSFER: &str =
    "the id of a transfer, such as \"o77\", or \"o77/books\" for a posting of a transaction";
/// Describes a valid name of a posting.
const A_NAME: &str = "a name: 1 to 60 letters, digits or : _ @ -, the first a letter";
/// Maximum length of such a name. A part has two, with a dot between them.
const NAME_LEN_MAX: usize = 60;
/// Maximum number of characters that an error message quotes from an invalid string.
const SHOWN_MAX: usize = 160;

/// The fields of a JSON object that have not been read yet.
pub struct Fields<'v, 'a> {
    path: ObjectPath<'v>,
    pairs: &'v mut Pairs<'a>,
    problems: &'v mut Problems,
    sheet: Option<&'v mut Sheet>,
}

/// The place of an object in the body. Only an error needs it as a JSON pointer.
#[derive(Clone, Copy)]
struct ObjectPath<'v> {
    parent: Option<&'v ObjectPath<'v>>,
    /// The field of the parent, or the whole pointer if there is no parent.
    name: &'v str,
    /// Set if `name` is an array, and the object is the element at this position.
    place: Option<usize>,
}

impl ObjectPath<'_> {
    /// Returns the JSON pointer to the field `name` of the object.
    fn pointer(&self, name: &str) -> String {
        let base = self
            .parent
            .map_or_else(|| self.name.to_owned(), |parent| parent.pointer(self.name));
        let name = name.replace('~', "~0").replace('/', "~1");
        match self.place {
            Some(place) => format!("{base}/{place}/{name}"),
            None => format!("{base}/{name}"),
        }
    }
}

/// The fields of an object: the name of each, whether it is required, and its schema.
#[derive(Default)]
struct Sheet {
    fields: Vec<(String, bool, Schema)>,
    /// Description of the next field.
    about: &'static str,
}

/// Returns the fields that `read` takes, in this order.
fn sheet<'a, T>(read: impl Fn(&mut Fields<'_, 'a>) -> T) -> Vec<(String, bool, Schema)> {
    let mut sheet = Sheet::default();
    read(&mut Fields {
        sheet: Some(&mut sheet),
        ..Fields::new("", None, &mut Pairs::new(), &mut Problems::default())
    });
    sheet.fields
}

/// Returns the schema of the objects that `read` accepts.
pub fn describe<'a, T>(read: impl Fn(&mut Fields<'_, 'a>) -> T) -> Object {
    let mut object =
        ObjectBuilder::new().additional_properties(Some(AdditionalProperties::FreeForm(false)));
    for (name, is_needed, value) in sheet(read) {
        if is_needed {
            object = object.required(&name);
        }
        object = object.property(name, value);
    }
    object.build()
}

/// Returns the maximum number of elements that `read` accepts in the array `name`.
pub fn elements_max<'a, T>(read: impl Fn(&mut Fields<'_, 'a>) -> T, name: &str) -> Option<usize> {
    match sheet(read).into_iter().find(|(known, ..)| known == name)? {
        (.., Schema::Array(array)) => array.max_items,
        _ => None,
    }
}

impl<'v, 'a> Fields<'v, 'a> {
    /// Creates a reader for an object with the fields `pairs`. `base` is the JSON pointer to the object. If `place` is set,
    /// `base` points to an array, and the object is the element at this position.
    pub fn new(
        base: &'v str,
        place: Option<usize>,
        pairs: &'v mut Pairs<'a>,
        problems: &'v mut Problems,
    ) -> Fields<'v, 'a> {
        Fields {
            path: ObjectPath {
                parent: None,
                name: base,
                place,
            },
            pairs,
            problems,
            sheet: None,
        }
    }

    /// Makes the `base` of this object the name of a field of `parent`.
    fn within(mut self, parent: &'v ObjectPath<'v>) -> Fields<'v, 'a> {
        self.path.parent = Some(parent);
        self
    }

    /// Reads the whole object with `read`. Records an error for each field that `read` does not take, because such a field is
    /// unknown or a duplicate.
    pub fn read<T>(mut self, read: impl Fn(&mut Fields<'_, 'a>) -> T) -> T {
        let made = read(&mut self);
        if self.problems.is_full() {
            // A batch can have a million misspelt fields.
            self.problems.add_unlisted(self.pairs.len());
        } else if !self.pairs.is_empty() {
            let known: Vec<String> = sheet(read).into_iter().map(|(name, ..)| name).collect();
            for (name, _) in std::mem::take(self.pairs) {
                let (code, detail) = match known.iter().any(|known| *known == name) {
                    true => (Code::DuplicateField, format!("{name:?} is given twice")),
                    false => {
                        let known = known.join(", ");
                        let detail = format!("unknown field {name:?}; known fields: {known}");
                        (Code::UnknownField, detail)
                    }
                };
                let place = Place::Pointer(self.path.pointer(&name));
                self.problems.add(place, code, detail);
            }
        }
        made
    }

    /// Describes the field that is read next, for the OpenAPI document. Every field has a description.
    pub fn about(&mut self, text: &'static str) -> &mut Self {
        if let Some(sheet) = &mut self.sheet {
            sheet.about = text;
        }
        self
    }

    /// Returns true if the object has no further field, so that the reader can skip optional ones. [`describe`] needs to see them all.
    pub fn is_finished(&self) -> bool {
        self.pairs.is_empty() && self.sheet.is_none()
    }

    /// Returns true if the object has the field `name`, and it was not taken yet.
    pub fn has(&self, name: &str) -> bool {
        self.pairs.iter().any(|(known, _)| known == name)
    }

    /// Takes the fields with these `names`, whatever their values are.
    pub fn ignore(&mut self, names: &[&str]) {
        self.pairs.retain(|(name, _)| !names.contains(&&**name));
    }

    /// Records that the value of the field `name` is invalid.
    pub fn wrong(&mut self, name: &str, detail: impl Into<String>) {
        let place = Place::Pointer(self.path.pointer(name));
        self.problems.add(place, Code::InvalidValue, detail);
    }

    /// Takes the value of a field. Records an error if a required field is missing.
    ///
    /// In an optional field, `null` counts as absent, because many programs send it instead of omitting the field.
    fn take(
        &mut self,
        name: &str,
        is_needed: bool,
        schema: impl FnOnce() -> Schema,
    ) -> Option<Value<'a>> {
        if !is_needed {
            let value = self.take_any(name, false, || schema::or_null(schema()));
            return value.filter(|value| *value != Value::Null);
        }
        let value = self.take_any(name, true, schema);
        if value.is_none() {
            self.missing(name);
        }
        value
    }

    /// Takes the value of a field, even if it is `null`. If [`describe`] runs this reader, adds the `schema` of the field to the
    /// sheet.
    pub(super) fn take_any(
        &mut self,
        name: &str,
        is_needed: bool,
        schema: impl FnOnce() -> Schema,
    ) -> Option<Value<'a>> {
        if let Some(sheet) = &mut self.sheet {
            let schema = schema::described(schema(), std::mem::take(&mut sheet.about));
            sheet.fields.push((name.to_owned(), is_needed, schema));
        }
        let at = self.pairs.iter().position(|(known, _)| known == name);
        at.map(|at| self.pairs.remove(at).1)
    }

    /// Takes the value of a field and converts it with `parse`, which returns the description of the error if the value is invalid.
    /// Returns the default value if the field is absent or invalid.
    fn convert<T: Default>(
        &mut self,
        name: &str,
        is_needed: bool,
        schema: impl FnOnce() -> Schema,
        parse: impl FnOnce(Value<'a>) -> Result<T, String>,
    ) -> T {
        match self.take(name, is_needed, schema).map(parse) {
            None => T::default(),
            Some(Ok(value)) => value,
            Some(Err(detail)) => {
                self.wrong(name, detail);
                T::default()
            }
        }
    }

    /// Records that the required field `name` is missing, unless its value is already known to be invalid.
    pub fn missing(&mut self, name: &str) {
        if self.problems.is_full() {
            self.problems.add_unlisted(1);
            return;
        }
        if !self.is_wrong(name) {
            let place = Place::Pointer(self.path.pointer(name));
            let detail = format!("{name:?} is missing");
            self.problems.add(place, Code::MissingField, detail);
        }
    }

    /// Returns whether an error about the field `name` is recorded.
    pub(super) fn is_wrong(&self, name: &str) -> bool {
        self.problems.has(&Place::Pointer(self.path.pointer(name)))
    }

    /// Takes a required string. Records an error if `good` returns false for the string. `wanted` describes the valid strings in
    /// this error, and `schema` describes them in the OpenAPI document.
    pub fn text(
        &mut self,
        name: &str,
        wanted: &str,
        schema: fn() -> Object,
        good: impl Fn(&str) -> bool,
    ) -> Cow<'a, str> {
        let text = self.text_if(name, true, wanted, schema, good);
        text.unwrap_or_default()
    }

    /// Takes a string as [`Fields::text`] does. Returns `None` if the field is absent or invalid.
    fn text_if(
        &mut self,
        name: &str,
        is_needed: bool,
        wanted: &str,
        schema: fn() -> Object,
        good: impl Fn(&str) -> bool,
    ) -> Option<Cow<'a, str>> {
        let schema = || schema().into();
        self.convert(name, is_needed, schema, |value| match value {
            Value::Text(text) if good(&text) => Ok(Some(text)),
            other => Err(unwanted_text(name, wanted, &other)),
        })
    }

    /// Takes a required id.
    pub fn id(&mut self, name: &str) -> Cow<'a, str> {
        self.text(name, AN_ID, schema::id, id::is_valid)
    }

    /// Takes an optional id.
    pub fn optional_id(&mut self, name: &str) -> Option<Cow<'a, str>> {
        self.text_if(name, false, AN_ID, schema::id, id::is_valid)
    }

    /// Takes an optional id of an existing transfer, which can be a posting of a transaction.
    pub fn optional_transfer(&mut self, name: &str) -> Option<Cow<'a, str>> {
        let schema = || {
            schema::pattern(
                "^[A-Za-z0-9][A-Za-z0-9:_.@-]{0,127}(/[A-Za-z0-9][A-Za-z0-9:_.@-]{0,127})?$",
            )
        };
        self.text_if(name, false, A_TRANSFER, schema, |text| {
            id::names_transfer(id::split_name(text).0)
        })
    }

    /// Takes an optional name for a new posting.
    pub fn posting_name(&mut self, name: &str) -> Option<String> {
        let schema = || schema::pattern("^[A-Za-z][A-Za-z0-9:_@-]{0,59}$");
        let is_good =
            |text: &str| is_name(text) && text.len() <= NAME_LEN_MAX && !text.contains('.');
        self.text_if(name, false, A_NAME, schema, is_good)
            .map(Into::into)
    }

    /// Takes a required integer from 0 to `max`.
    pub fn integer(&mut self, name: &str, max: u32) -> u32 {
        let schema = || integer_schema(max);
        self.convert(name, true, schema, |value| integer(name, max, &value))
    }

    /// Takes an optional integer from 0 to `max`. Returns 0 if the field is absent.
    pub fn optional_integer(&mut self, name: &str, max: u32) -> u32 {
        let schema = || integer_schema(max);
        self.convert(name, false, schema, |value| integer(name, max, &value))
    }

    /// Takes an optional integer from 0 to 2^32 - 1, such as a node id.
    pub fn node(&mut self, name: &str) -> Option<u64> {
        self.integer_if_given(name).map(u64::from)
    }

    /// Takes an optional integer from 0 to 2^32 - 1. Returns `None` if the field is absent.
    pub fn integer_if_given(&mut self, name: &str) -> Option<u32> {
        let schema = || integer_schema(u32::MAX);
        self.convert(name, false, schema, |value| {
            integer(name, u32::MAX, &value).map(Some)
        })
    }

    /// Takes an optional boolean. Returns false if the field is absent.
    pub fn flag(&mut self, name: &str) -> bool {
        self.optional_flag(name).unwrap_or(false)
    }

    /// Takes an optional boolean. Returns `None` if the field is absent.
    pub fn optional_flag(&mut self, name: &str) -> Option<bool> {
        let schema = || schema::flag().into();
        self.convert(name, false, schema, |value| match value {
            Value::Bool(value) => Ok(Some(value)),
            other => Err(mismatch(name, "true or false", &other)),
        })
    }

    /// Takes an optional duration above zero, such as `90s` or `7d`.
    pub fn duration(&mut self, name: &str) -> Option<Duration> {
        static WANTED: LazyLock<String> =
            LazyLock::new(|| format!("a duration above zero, such as \"7d\" ({DURATION_UNITS})"));
        let parse = |text: &str| parse_duration(text).filter(|duration| !duration.is_zero());
        self.parsed(name, schema::timeout, &WANTED, parse)
    }

    /// Takes an optional string, and converts it with `parse`. `wanted` describes a valid string in errors.
    pub fn parsed<T>(
        &mut self,
        name: &str,
        schema: fn() -> Object,
        wanted: &str,
        parse: impl Fn(&str) -> Option<T>,
    ) -> Option<T> {
        self.convert(
            name,
            false,
            || schema().into(),
            |value| {
                let parsed = match &value {
                    Value::Text(text) => parse(text),
                    _ => None,
                };
                parsed
                    .map(Some)
                    .ok_or_else(|| unwanted_text(name, wanted, &value))
            },
        )
    }

    /// Takes an optional string that must be one of `names`, and converts it with `parse`.
    pub fn choice<T>(
        &mut self,
        name: &str,
        names: &'static [&'static str],
        parse: fn(&str) -> Option<T>,
    ) -> Option<T> {
        let value = self.take(name, false, || schema::one_of(names).into())?;
        let parsed = match &value {
            Value::Text(text) => parse(text),
            _ => None,
        };
        if parsed.is_none() {
            let place = Place::Pointer(self.path.pointer(name));
            let detail = format!("{name:?} must be one of {}", names.join(", "));
            let code = Code::InvalidValue;
            self.problems.add_allowed(place, code, detail, names);
        }
        parsed
    }

    /// Takes an optional object and reads its fields with `read`. Returns the default value if the object is absent.
    pub fn object<T: Default>(&mut self, name: &str, read: impl Fn(&mut Fields<'_, 'a>) -> T) -> T {
        let schema = || describe(&read).into();
        let pairs = self.convert(name, false, schema, |value| match value {
            Value::Object(pairs) => Ok(Some(pairs)),
            other => Err(mismatch(name, "an object", &other)),
        });
        let Some(mut pairs) = pairs else {
            return T::default();
        };
        Fields::new(name, None, &mut pairs, self.problems)
            .within(&self.path)
            .read(read)
    }

    /// Takes an array, whose schema is `schema`, and converts its elements with `parse`. Records an error for each element that
    /// `parse` refuses. `wanted` describes the array in an error. `lengths` limits the number of elements. Returns
    /// `None` if the field is absent or invalid.
    pub fn list<T>(
        &mut self,
        name: &str,
        is_needed: bool,
        schema: impl FnOnce() -> ArrayBuilder,
        wanted: &str,
        lengths: Option<&RangeInclusive<usize>>,
        mut parse: impl FnMut(&mut Problems, usize, Value<'a>) -> Result<T, String>,
    ) -> Option<Vec<T>> {
        let schema = || schema().build().into();
        let items = self.convert(name, is_needed, schema, |value| match value {
            Value::List(items) => match lengths {
                // The elements are not converted if there are too many, because they would need more memory than the body.
                Some(lengths) if !lengths.contains(&items.len()) => {
                    Err(wrong_length(name, lengths, items.len()))
                }
                _ => Ok(Some(items)),
            },
            other => Err(mismatch(name, wanted, &other)),
        })?;
        let mut made = Vec::with_capacity(items.len());
        for (place, item) in items.into_iter().enumerate() {
            match parse(self.problems, place, item) {
                Ok(item) => made.push(item),
                Err(detail) => {
                    let place = Place::Pointer(format!("{}/{place}", self.path.pointer(name)));
                    self.problems.add(place, Code::InvalidValue, detail);
                }
            }
        }
        Some(made)
    }

    /// Takes a required array of strings with at least one element. Records an error for each element that `check` refuses.
    pub fn texts(&mut self, name: &str, check: impl Fn(&str) -> Result<(), String>) -> Vec<String> {
        let schema = || ArrayBuilder::new().items(schema::text()).min_items(Some(1));
        let mut is_empty = true;
        let texts = self.list(
            name,
            true,
            schema,
            "an array of strings",
            None,
            |_, _, item| {
                is_empty = false;
                match item {
                    Value::Text(text) => check(&text).map(|()| text.into_owned()),
                    other => Err(format!("must be a string, not {}", other.kind())),
                }
            },
        );
        if texts.is_some() && is_empty {
            self.wrong(name, format!("{name:?} is empty"));
        }
        texts.unwrap_or_default()
    }

    /// Takes an array of objects, and reads the fields of each object with `read`. `lengths` limits the number of elements.
    /// Returns an empty list if the array is absent.
    pub fn objects<T>(
        &mut self,
        name: &str,
        is_needed: bool,
        lengths: Option<&RangeInclusive<usize>>,
        read: impl Fn(&mut Fields<'_, 'a>) -> T,
    ) -> Vec<T> {
        let schema = || {
            let list = ArrayBuilder::new().items(describe(&read));
            list.min_items(lengths.map(|lengths| *lengths.start()))
                .max_items(lengths.map(|lengths| *lengths.end()))
        };
        let path = self.path;
        let parse = |problems: &mut Problems, place, item| match item {
            Value::Object(mut pairs) => Ok(Fields::new(name, Some(place), &mut pairs, problems)
                .within(&path)
                .read(&read)),
            other => Err(format!("must be an object, not {}", other.kind())),
        };
        let made = self.list(name, is_needed, schema, "an array", lengths, parse);
        made.unwrap_or_default()
    }

    /// Takes an array of node ids, whose schema is `schema`. Returns `None` if the field is absent or invalid.
    fn node_ids(
        &mut self,
        name: &str,
        is_needed: bool,
        schema: impl FnOnce() -> ArrayBuilder,
    ) -> Option<Vec<u64>> {
        let wanted = "an array of node ids";
        self.list(
            name,
            is_needed,
            schema,
            wanted,
            None,
            |_, _, item| match item {
                Value::Uint(id) if u32::try_from(id).is_ok() => Ok(id),
                other => Err(format!("must be a node id, not {}", other.kind())),
            },
        )
    }

    /// Takes an optional array of node ids. Returns an empty list if the array is absent.
    pub fn nodes(&mut self, name: &str) -> Vec<u64> {
        let schema = || ArrayBuilder::new().items(schema::small());
        self.node_ids(name, false, schema).unwrap_or_default()
    }

    /// Takes a required array of two node ids.
    pub fn two_nodes(&mut self, name: &str) -> [u64; 2] {
        let ids = self.node_ids(name, true, || {
            let list = ArrayBuilder::new().items(schema::small());
            list.min_items(Some(2)).max_items(Some(2))
        });
        let Some(ids) = ids else {
            return [0; 2];
        };
        ids.try_into().unwrap_or_else(|_| {
            self.wrong(name, format!("{name:?} must contain the ids of two nodes"));
            [0; 2]
        })
    }

    /// Takes optional metadata, which is an object with only strings as values. Returns the metadata as JSON with sorted keys and
    /// no spaces. Returns an empty string if the field is absent or the object is empty.
    pub fn metadata(&mut self, name: &str, check: PairCheck) -> Cow<'a, str> {
        self.metadata_with(name, false, check)
    }

    /// Takes changes of metadata as [`Fields::metadata`] does. A value can also be `null`, which stands for a pair to remove.
    pub fn metadata_changes(&mut self, name: &str, check: PairCheck) -> Cow<'a, str> {
        self.metadata_with(name, true, check)
    }

    fn metadata_with(&mut self, name: &str, can_remove: bool, check: PairCheck) -> Cow<'a, str> {
        let schema = || metadata_schema(can_remove);
        let pairs = self.convert(name, false, schema, |value| match value {
            Value::Object(pairs) => Ok(pairs),
            other => Err(mismatch(name, "an object of strings", &other)),
        });
        if pairs.is_empty() {
            return Cow::Borrowed("");
        }
        if pairs.len() > METADATA_PAIRS_MAX {
            let have = pairs.len();
            self.wrong(
                name,
                format!("{name:?} has {have} pairs, but at most {METADATA_PAIRS_MAX} are allowed"),
            );
            return Cow::Borrowed("");
        }
        let mut sorted = BTreeMap::new();
        for (key, value) in pairs {
            let (have, max) = (key.len(), METADATA_KEY_LEN_MAX);
            if have == 0 || have > max {
                let detail = format!("a key must have 1 to {max} bytes, but one has {have}");
                self.wrong(name, detail);
            }
            let text = match value {
                Value::Text(text) => Some(text),
                Value::Null if can_remove => None,
                other => {
                    let kind = other.kind();
                    let detail = format!("the value of {key:?} must be a string, not {kind}");
                    self.wrong(name, detail);
                    continue;
                }
            };
            let have = text.as_ref().map_or(0, |text| text.len());
            let max = METADATA_VALUE_LEN_MAX;
            if have > max {
                let detail =
                    format!("the value of {key:?} has {have} bytes, but at most {max} are allowed");
                self.wrong(name, detail);
            } else if let Some(Err(detail)) = text.as_ref().map(|text| check(&key, text)) {
                self.wrong(name, detail);
            }
            if sorted.insert(key.clone(), text).is_some() {
                self.wrong(name, format!("{name:?} has the key {key:?} twice"));
            }
        }
        let text = serde_json::to_string(&sorted).expect("a map of strings is JSON");
        let growth = |(key, value): (&Cow<'_, str>, &Option<Cow<'_, str>>)| {
            value.as_ref().map_or(0, |own| personal::growth(key, own))
        };
        if text.len() > METADATA_LEN_MAX {
            let detail = format!("{name:?} is longer than {METADATA_LEN_MAX} bytes as JSON");
            self.wrong(name, detail);
        } else if text.len() + METADATA_PAIRS_MAX * personal::HASH_LEN > METADATA_LEN_MAX
            && text.len() + sorted.iter().map(growth).sum::<usize>() > METADATA_LEN_MAX
        {
            let detail = format!(
                "{name:?} is longer than {METADATA_LEN_MAX} bytes as JSON, because each personal value counts as at least {} bytes",
                personal::HASH_LEN
            );
            self.wrong(name, detail);
        }
        Cow::Owned(text)
    }
}

/// Checks the name and the value of a pair of metadata.
pub type PairCheck = fn(&str, &str) -> Result<(), String>;

/// A name begins with a letter, so it never looks like the number of a posting.
fn is_name(text: &str) -> bool {
    id::is_valid(text) && text.starts_with(char::is_alphabetic)
}

/// Describes the array `name`, whose `count` of elements is not one of `lengths`.
pub fn wrong_length(name: &str, lengths: &RangeInclusive<usize>, count: usize) -> String {
    match (lengths.start(), lengths.end()) {
        (0, max) => format!("{name:?} has {count} elements, but at most {max} are allowed"),
        (min, max) => format!("{name:?} must have {min} to {max} elements, not {count}"),
    }
}

/// Describes an invalid `value` in the field `name`, which takes certain strings.
fn unwanted_text(name: &str, wanted: &str, value: &Value<'_>) -> String {
    let Value::Text(text) = value else {
        return mismatch(name, wanted, value);
    };
    let shown: String = text.chars().take(SHOWN_MAX).collect();
    format!("{name:?} must be {wanted}, not {shown:?}")
}

/// Describes a `value` of the wrong type in the field `name`.
fn mismatch(name: &str, wanted: &str, value: &Value<'_>) -> String {
    format!("{name:?} must be {wanted}, not {}", value.kind())
}

fn integer(name: &str, max: u32, value: &Value<'_>) -> Result<u32, String> {
    match value {
        Value::Uint(value) => {
            let value = u32::try_from(*value).ok().filter(|value| *value <= max);
            value.ok_or_else(|| format!("{name:?} is above {max}"))
        }
        other => Err(mismatch(
            name,
            &format!("an integer from 0 to {max}"),
            other,
        )),
    }
}

fn integer_schema(max: u32) -> Schema {
    schema::integer(0, max as usize).into()
}

fn metadata_schema(can_remove: bool) -> Schema {
    let text = |min, max| {
        let text = ObjectBuilder::new().schema_type(Type::String);
        text.min_length(Some(min)).max_length(Some(max)).build()
    };
    let value = Schema::from(text(0, METADATA_VALUE_LEN_MAX));
    let value = match can_remove {
        true => schema::or_null(value),
        false => value,
    };
    ObjectBuilder::new()
        .property_names(Some(text(1, METADATA_KEY_LEN_MAX)))
        .additional_properties(Some(value))
        .max_properties(Some(METADATA_PAIRS_MAX))
        .build()
        .into()
}

#[cfg(test)]
pub mod tests;
