//! Parses JSON bodies. Strings borrow from the body where possible. Each error names the invalid part of the body with a JSON
//! pointer.
//!
//! A body is parsed into a [`Value`]. [`Fields`] then reads the fields of an object one by one. [`Fields`] records an error for
//! each field that is missing, has the wrong type, or is unknown. The transfers of a batch are read one at a time into the same
//! list, so that the node does not allocate a new list for each of thousands of transfers.
//!
//! A value needs much more memory than its text, so the parser stops after [`VALUES_MAX`] values.

use std::borrow::Cow;
use std::cell::{Cell, RefCell};
use std::fmt;
use std::marker::PhantomData;

use serde::Deserialize;
use serde::de::{DeserializeSeed, Deserializer, Error as _, MapAccess, SeqAccess, Visitor};

use crate::core::{ApiError, Code, Place, Problem, Problems, Result};
use crate::input::fields::{Fields, elements_max};
use crate::input::value::{Pairs, Value};

/// Maximum number of values in a body, or in one element of a batch. Arrays and objects count as well as their contents.
pub const VALUES_MAX: usize = 20_000;
/// Maximum depth of arrays and objects within each other. `serde_json` enforces it.
const DEPTH_MAX: usize = 127;
/// Maximum length of the name of a field, in bytes. Errors quote names.
const NAME_LEN_MAX: usize = 1024;

/// Counts the values that the parser keeps.
struct Tally {
    max: usize,
    values: Cell<usize>,
    /// The outermost field in which the parser has stopped.
    field: RefCell<String>,
    /// The number of elements that the outermost array had when the parser stopped.
    elements: Cell<usize>,
}

impl Tally {
    fn new(max: usize) -> Tally {
        Tally {
            max,
            values: Cell::default(),
            field: RefCell::default(),
            elements: Cell::default(),
        }
    }

    fn is_exceeded(&self) -> bool {
        self.values.get() > self.max
    }
}

/// Parses a value. `P` handles the parts of the value.
struct Parser<'t, P>(P, &'t Tally);

/// Handles the parts of a value that is being parsed. By default, all of them are kept.
trait Parts<'a>: Sized {
    /// Returns the empty list for the fields of an object.
    fn pairs(self) -> Pairs<'a> {
        Pairs::new()
    }

    /// Reads the elements of an array.
    fn elements<A: SeqAccess<'a>>(
        self,
        mut items: A,
        tally: &Tally,
    ) -> Result<Vec<Value<'a>>, A::Error> {
        let mut list = Vec::new();
        while let Some(item) = items
            .next_element_seed(Parser((), tally))
            .inspect_err(|_| tally.elements.set(list.len()))?
        {
            list.push(item);
        }
        Ok(list)
    }
}

impl Parts<'_> for () {}

/// Uses the memory of an earlier object again.
impl<'a> Parts<'a> for Pairs<'a> {
    fn pairs(self) -> Pairs<'a> {
        self
    }
}

/// Passes each element of an array to a function, and does not keep it.
struct Each<F>(F);

impl<'a, F: FnMut(&mut Value<'a>)> Parts<'a> for Each<F> {
    fn elements<A: SeqAccess<'a>>(
        mut self,
        mut items: A,
        tally: &Tally,
    ) -> Result<Vec<Value<'a>>, A::Error> {
        let mut spare = Pairs::with_capacity(8);
        let kept = tally.values.get();
        while let Some(mut item) = items.next_element_seed(Parser(spare, tally))? {
            tally.values.set(kept);
            (self.0)(&mut item);
            spare = match item {
                Value::Object(pairs) => pairs,
                _ => Pairs::new(),
            };
            spare.clear();
        }
        Ok(Vec::new())
    }
}

impl<'de, P: Parts<'de>> DeserializeSeed<'de> for Parser<'_, P> {
    type Value = Value<'de>;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Value<'de>, D::Error> {
        let Parser(_, tally) = self;
        tally.values.set(tally.values.get() + 1);
        if tally.is_exceeded() {
            return Err(D::Error::custom("too many values"));
        }
        deserializer.deserialize_any(self)
    }
}

impl<'de, P: Parts<'de>> Visitor<'de> for Parser<'_, P> {
    type Value = Value<'de>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("JSON")
    }

    fn visit_unit<E>(self) -> Result<Value<'de>, E> {
        Ok(Value::Null)
    }

    fn visit_bool<E>(self, value: bool) -> Result<Value<'de>, E> {
        Ok(Value::Bool(value))
    }

    fn visit_u64<E>(self, value: u64) -> Result<Value<'de>, E> {
        Ok(Value::Uint(value))
    }

    fn visit_i64<E>(self, _: i64) -> Result<Value<'de>, E> {
        Ok(Value::Number)
    }

    fn visit_f64<E>(self, _: f64) -> Result<Value<'de>, E> {
        Ok(Value::Number)
    }

    fn visit_borrowed_str<E>(self, value: &'de str) -> Result<Value<'de>, E> {
        Ok(Value::Text(Cow::Borrowed(value)))
    }

    fn visit_str<E>(self, value: &str) -> Result<Value<'de>, E> {
        Ok(Value::Text(Cow::Owned(value.to_owned())))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, items: A) -> Result<Value<'de>, A::Error> {
        self.0.elements(items, self.1).map(Value::List)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Value<'de>, A::Error> {
        let Parser(parts, tally) = self;
        let mut pairs = parts.pairs();
        while let Some(name) = next_name(&mut map)? {
            let value = map.next_value_seed(Parser((), tally));
            let value = value.inspect_err(|_| *tally.field.borrow_mut() = name.to_string())?;
            pairs.push((name, value));
        }
        Ok(Value::Object(pairs))
    }
}

/// The name of a field.
#[derive(Deserialize)]
struct Name<'a>(#[serde(borrow)] Cow<'a, str>);

fn next_name<'de, A: MapAccess<'de>>(map: &mut A) -> Result<Option<Cow<'de, str>>, A::Error> {
    match map.next_key()? {
        Some(Name(name)) if name.len() > NAME_LEN_MAX => {
            let wanted = format!("the name of a field with at most {NAME_LEN_MAX} bytes");
            Err(A::Error::invalid_length(name.len(), &wanted.as_str()))
        }
        name => Ok(name.map(|Name(name)| name)),
    }
}

/// Reads an object that has an array in the field `list`. Passes each element of this array to `each`, and returns the fields of the
/// object. The array in them is empty.
pub fn read_list<'a>(
    body: &'a [u8],
    list: &'static str,
    each: impl FnMut(&mut Value<'a>),
) -> Result<Pairs<'a>> {
    let tally = &Tally::new(VALUES_MAX);
    parse(body, WithList { list, each, tally }, tally)
}

struct WithList<'t, F> {
    list: &'static str,
    each: F,
    tally: &'t Tally,
}

impl<'de, F: FnMut(&mut Value<'de>)> DeserializeSeed<'de> for WithList<'_, F> {
    type Value = Pairs<'de>;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Pairs<'de>, D::Error> {
        deserializer.deserialize_map(self)
    }
}

impl<'de, F: FnMut(&mut Value<'de>)> Visitor<'de> for WithList<'_, F> {
    type Value = Pairs<'de>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "an object with the array {:?}", self.list)
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut map: A) -> Result<Pairs<'de>, A::Error> {
        let mut pairs = Pairs::new();
        while let Some(name) = next_name(&mut map)? {
            let value = match name == self.list {
                true => map.next_value_seed(Parser(Each(&mut self.each), self.tally))?,
                false => map.next_value_seed(Parser((), self.tally))?,
            };
            pairs.push((name, value));
        }
        Ok(pairs)
    }
}

fn parse<'a, S: DeserializeSeed<'a>>(body: &'a [u8], seed: S, tally: &Tally) -> Result<S::Value> {
    let malformed = |detail: String| ApiError::new(Code::MalformedJson, detail);
    // Checks the whole body for valid UTF-8 once, so that the JSON parser need not check each string.
    let text = std::str::from_utf8(body)
        .map_err(|error| malformed(format!("not UTF-8 at byte {}", error.valid_up_to())))?;
    // Some programs write a byte order mark before JSON. RFC 8259 allows a parser to ignore it.
    let text = text.strip_prefix('\u{feff}').unwrap_or(text);
    let mut deserializer = serde_json::Deserializer::from_str(text);
    let value = seed.deserialize(&mut deserializer).map_err(|error| {
        if tally.is_exceeded() {
            let detail = format!(
                "the body, or one element of a batch, has more than {} JSON values",
                tally.max
            );
            Problem::new(Code::TooManyItems, detail)
                .with("limit", tally.max)
                .into()
        } else if error.is_data() {
            // The error can quote a string of any length.
            ApiError::new(
                Code::InvalidValue,
                format!("the body has an {:.300}", error.to_string()),
            )
        } else {
            malformed(too_deep(&error).unwrap_or_else(|| error.to_string()))
        }
    })?;
    deserializer
        .end()
        .map_err(|error| malformed(error.to_string()))?;
    Ok(value)
}

/// Describes `error` if its cause is the depth of the body.
pub fn too_deep(error: &serde_json::Error) -> Option<String> {
    // The library has no category for this error.
    let is_too_deep = error.to_string().starts_with("recursion limit exceeded");
    is_too_deep.then(|| format!("the body has more than {DEPTH_MAX} levels of arrays and objects"))
}

/// Parses a body with serde's own rules. `T` must need little more memory than its text.
pub fn read_typed<'a, T: Deserialize<'a>>(body: &'a [u8]) -> Result<T> {
    parse(body, PhantomData, &Tally::new(VALUES_MAX))
}

/// Checks that `body` is JSON within the limits of this parser.
pub fn check_limits(body: &[u8]) -> Result<()> {
    let tally = Tally::new(VALUES_MAX);
    parse(body, Parser((), &tally), &tally).map(drop)
}

/// Returns the error for the array in which the parser has stopped, if it had more elements than `read` accepts. That limit tells the
/// client more than the one on all values.
fn long_array<'a, T>(tally: &Tally, read: impl Fn(&mut Fields<'_, 'a>) -> T) -> Option<ApiError> {
    if !tally.is_exceeded() {
        return None;
    }
    let name = tally.field.take();
    let max = elements_max(read, &name)?;
    (tally.elements.get() > max).then(|| {
        let detail = format!("{name:?} has too many elements: at most {max} are allowed");
        ApiError::invalid(Place::Pointer(format!("/{name}")), detail)
    })
}

/// Parses a body that must be a JSON object, and reads its fields with `read`. Returns the result of `read`, unless there were
/// errors.
pub fn read_object<'a, T>(body: &'a [u8], read: impl Fn(&mut Fields<'_, 'a>) -> T) -> Result<T> {
    read_long_object(body, VALUES_MAX, read)
}

/// Does the same as [`read_object`] for a body with up to `values_max` values.
pub fn read_long_object<'a, T>(
    body: &'a [u8],
    values_max: usize,
    read: impl Fn(&mut Fields<'_, 'a>) -> T,
) -> Result<T> {
    let tally = Tally::new(values_max);
    let parsed = parse(body, Parser((), &tally), &tally);
    let mut pairs = match parsed.map_err(|error| long_array(&tally, &read).unwrap_or(error))? {
        Value::Object(pairs) => pairs,
        other => {
            let detail = format!("the body must be an object, not {}", other.kind());
            return Err(ApiError::invalid(Place::Pointer(String::new()), detail));
        }
    };
    let mut problems = Problems::default();
    let made = Fields::new("", None, &mut pairs, &mut problems).read(read);
    problems.finish()?;
    Ok(made)
}
