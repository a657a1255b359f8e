//! Schemas of strings and numbers that occur in many places of the API.

use quorate_machine::{ASSET_LEN_MAX, KEY_LEN_MAX};
use serde_json::Value;
use utoipa::Number;
use utoipa::openapi::schema::{
    KnownFormat, Object, ObjectBuilder, Schema, SchemaFormat, SchemaType, Type,
};
use utoipa::openapi::{Array, ArrayBuilder, RefOr};

/// Description of the amounts in responses.
const MINOR_UNITS: &str =
    "In minor units of the ledger's asset: with scale 2, `1250` stands for 12.50.";

/// Returns the schema of a string that matches the regular expression `pattern`.
pub fn pattern(pattern: &str) -> Object {
    object(Type::String).pattern(Some(pattern)).build()
}

/// Returns the schema of a string that is one of `values`.
pub fn one_of(values: &[&str]) -> Object {
    let values = values.iter().map(|value| Value::from(*value));
    object(Type::String).enum_values(Some(values)).build()
}

/// Returns the schema of an id that a client chooses, such as the id of an account.
pub fn id() -> Object {
    object(Type::String)
        .pattern(Some("^[A-Za-z0-9][A-Za-z0-9:_.@-]{0,127}$"))
        .max_length(Some(quorate_machine::id::ID_LEN_MAX))
        .build()
}

/// Returns the schema of the id of a transfer, which can be a posting of a transaction.
pub fn transfer_id() -> Object {
    pattern("^[A-Za-z0-9][A-Za-z0-9:_.@-]{0,127}(/([1-9][0-9]{0,2}|1000))?$")
}

/// Returns the schema of a prefix of an id.
pub fn id_prefix() -> Object {
    object(Type::String)
        .pattern(Some("^([A-Za-z0-9][A-Za-z0-9:_.@-]{0,127})?$"))
        .build()
}

/// Returns the schema of a key in the key-value store. The store limits the length of a key in bytes, but a schema can limit only
/// the number of characters, of which an escaped byte has four. The schema therefore accepts some keys that are too long.
pub fn key() -> Object {
    object(Type::String)
        .min_length(Some(1))
        .max_length(Some(4 * KEY_LEN_MAX))
        .build()
}

/// Returns the schema of an asset code.
pub fn asset() -> Object {
    object(Type::String)
        .pattern(Some("^[A-Za-z0-9._-]+$"))
        .min_length(Some(1))
        .max_length(Some(ASSET_LEN_MAX))
        .build()
}

/// Returns the schema of a number that is sent as a string of digits. Many JSON parsers cannot represent integers above 2^53
/// exactly.
pub fn digits() -> Object {
    object(Type::String)
        .pattern(Some("^[0-9]+$"))
        .examples(["4211"])
        .build()
}

/// Returns the schema of an amount in a response.
pub fn minor_units() -> Object {
    ObjectBuilder::from(digits())
        .description(Some(MINOR_UNITS))
        .examples(["1250"])
        .build()
}

/// Returns the schema of a value that is either a string of digits or null.
pub fn maybe_digits() -> Object {
    nullable(Type::String).pattern(Some("^[0-9]+$")).build()
}

/// Returns the schema of an amount in a request. The maximum is 2^128 - 1 minor units, but the
/// pattern can limit only the number of digits. The field also takes these `words`.
///
/// A node accepts small amounts as JSON integers too. The schema omits them, because generators need one type for each field.
pub fn amount(words: &[&str]) -> Object {
    let forms = [&["[0-9]{1,39}([.][0-9]+)?"], words].concat();
    pattern(&format!("^({})$", forms.join("|")))
}

/// Returns the schema of a difference in a request, which is an amount with an optional sign.
pub fn difference() -> Object {
    pattern("^[-+]?[0-9]{1,39}([.][0-9]+)?$")
}

/// Returns the schema of a value that is either a string or null. `about` describes the value.
pub fn maybe_text(about: &str) -> Object {
    nullable(Type::String).description(Some(about)).build()
}

/// Returns the schema of an unsigned 32-bit integer.
pub fn small() -> Object {
    integer(0, u32::MAX as usize)
}

/// Returns the schema of a balance in a response. Negative balances have a minus sign.
pub fn signed_minor_units() -> Object {
    ObjectBuilder::from(pattern("^-?[0-9]+$"))
        .description(Some(MINOR_UNITS))
        .build()
}

/// Returns the schema of an amount as a decimal number, such as `12.50`.
pub fn display() -> Object {
    ObjectBuilder::from(pattern("^-?[0-9]+([.][0-9]+)?$"))
        .description(Some("The balance as a decimal number, such as `12.50`."))
        .build()
}

/// Returns the schema of a time in a response. It has no format `date-time`, because generated C# cannot parse nanoseconds.
pub fn time() -> Object {
    object(Type::String)
        .pattern(Some(
            "^[0-9]{4}(-[0-9]{2}){2}T[0-9]{2}(:[0-9]{2}){2}([.][0-9]{1,9})?Z$",
        ))
        .examples(["2026-01-31T09:08:07.123456789Z"])
        .build()
}

/// Returns the schema of a time or a date in a request.
pub fn moment() -> Object {
    object(Type::String)
        .pattern(Some(
            "^(19[7-9][0-9]|2[0-4][0-9]{2}|25[0-5][0-9])-(0[1-9]|1[0-2])-(0[1-9]|[12][0-9]|3[01])\
             (T([01][0-9]|2[0-3])(:[0-5][0-9]){2}([.][0-9]{1,9})?(Z|[+-]([01][0-9]|2[0-3]):[0-5][0-9]))?$",
        ))
        .examples(["2026-01-31T09:08:07Z", "2026-01-31"])
        .build()
}

/// Returns the schema of a modification index, such as `40.0`. A modification index consists of the index of the log entry that
/// wrote a key, and the position of the command in this entry.
pub fn mod_index() -> Object {
    object(Type::String)
        .pattern(Some("^[0-9]+[.][0-9]+$"))
        .examples(["40.0"])
        .build()
}

/// Returns the schema of the timeout of a request.
pub fn timeout() -> Object {
    object(Type::String)
        .pattern(Some("^[1-9][0-9]{0,8}(ms|s|m|h|d)$"))
        .examples(["5s", "500ms"])
        .build()
}

/// Returns the schema of a duration, which can be zero.
pub fn duration() -> Object {
    object(Type::String)
        .pattern(Some("^[0-9]{1,9}(ms|s|m|h|d)$"))
        .examples(["500ms", "0ms"])
        .build()
}

/// Returns the schema of an integer from `min` to `max`.
pub fn integer(min: usize, max: usize) -> Object {
    object(Type::Integer)
        .minimum(Some(Number::UInt(min)))
        .maximum(Some(Number::UInt(max)))
        .build()
}

/// Returns the schema of arbitrary bytes.
pub fn bytes() -> Object {
    object(Type::String)
        .format(Some(SchemaFormat::KnownFormat(KnownFormat::Binary)))
        .build()
}

/// Returns the schema of any string.
pub fn text() -> Object {
    object(Type::String).build()
}

/// Returns the schema of a boolean.
pub fn flag() -> Object {
    object(Type::Boolean).build()
}

/// Returns the schema of an array.
pub fn list(items: Object, min: usize, max: usize) -> Array {
    ArrayBuilder::new()
        .items(items)
        .min_items(Some(min))
        .max_items(Some(max))
        .build()
}

/// Adds a description to the schema of a field.
pub fn described(schema: Schema, about: &str) -> Schema {
    let about = Some(about.to_owned());
    match schema {
        Schema::Object(object) => ObjectBuilder::from(object)
            .description(about)
            .build()
            .into(),
        Schema::Array(list) => ArrayBuilder::from(list).description(about).build().into(),
        other => other,
    }
}

/// Extends a schema so that it also accepts null, which stands for an absent field.
pub fn or_null(schema: Schema) -> Schema {
    match schema {
        Schema::Object(mut object) => {
            if let SchemaType::Type(kind) = object.schema_type {
                object.schema_type = SchemaType::from_iter([kind, Type::Null]);
            }
            Schema::Object(object)
        }
        other => other,
    }
}

/// Formats a number of bytes with a suitable unit, such as `4 MiB`.
pub fn size(bytes: usize) -> String {
    match bytes {
        _ if bytes.is_multiple_of(1 << 20) => format!("{} MiB", bytes >> 20),
        _ if bytes.is_multiple_of(1 << 10) => format!("{} KiB", bytes >> 10),
        _ => format!("{bytes} bytes"),
    }
}

/// Returns a builder for the schema of an object that always has these `fields`.
pub fn with_fields(fields: impl IntoIterator<Item = (&'static str, Object)>) -> ObjectBuilder {
    let fields = fields.into_iter();
    fields.fold(ObjectBuilder::new(), |object, (name, schema)| {
        object.property(name, schema).required(name)
    })
}

/// Returns the schema of an object that has the fields of either `one` or `other`. Generated clients cannot tell the two objects of a
/// `oneOf` apart. A field of both has the schema from `one`.
pub fn either(one: RefOr<Schema>, other: RefOr<Schema>) -> ObjectBuilder {
    let (RefOr::T(Schema::Object(mut both)), RefOr::T(Schema::Object(other))) = (one, other) else {
        panic!("only the schemas of structs can be merged");
    };
    both.required.retain(|name| other.required.contains(name));
    for (name, field) in other.properties {
        both.properties.entry(name).or_insert(field);
    }
    both.into()
}

/// Returns a builder for a schema of the given type.
pub fn object(kind: Type) -> ObjectBuilder {
    ObjectBuilder::new().schema_type(kind)
}

fn nullable(kind: Type) -> ObjectBuilder {
    ObjectBuilder::new().schema_type(SchemaType::from_iter([kind, Type::Null]))
}

/// Returns the schema of an idempotency key.
pub fn key_schema() -> Object {
    pattern("^[ -~]{1,255}$")
}
