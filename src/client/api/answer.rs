//! Types that many API responses share.

use std::borrow::Cow;
use std::ops::Deref;

use serde::{Deserialize, Serialize};
use utoipa::openapi::schema::{AllOfBuilder, Object, ObjectBuilder, Schema};
use utoipa::openapi::{Array, Ref, RefOr};
use utoipa::{PartialSchema, ToSchema};

use super::{schema, text};

/// Tells whether a request created the object, or whether the object already existed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Existence {
    /// This request created the object.
    #[serde(rename = "created")]
    Created,
    /// The object already existed with the same fields.
    #[serde(rename = "exists")]
    Existed,
}

/// The result of creating an object. It dereferences to the object.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Created<T> {
    /// Tells whether this request created the object.
    #[serde(rename = "result")]
    pub existence: Existence,
    /// The created or existing object.
    #[serde(flatten)]
    pub row: T,
}

impl<T> Deref for Created<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.row
    }
}

/// One page of a list.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Page<T> {
    /// The rows of this page.
    pub data: Vec<T>,
    /// True if the list continues after this page.
    pub has_more: bool,
    /// Cursor of the next page, or `None` on the last page. The request for the next page must have the same filters.
    pub next_cursor: Option<String>,
    /// Log index of the state that the page shows.
    #[serde(with = "text")]
    pub index: u64,
    /// Only in a list of keys: see [`Page::watch_since`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since: Option<String>,
}

impl<T> Page<T> {
    /// Returns the position from which a watch misses no change of the keys in this page.
    pub fn watch_since(&self) -> String {
        // A node of the previous release sends only the index, and takes that as a position.
        self.since.clone().unwrap_or_else(|| self.index.to_string())
    }
}

impl<T: ToSchema> PartialSchema for Page<T> {
    fn schema() -> RefOr<Schema> {
        let mut data = Array::new(Ref::from_schema_name(T::name()));
        let short = "The rows. A page can have fewer rows than requested, or none, even if more pages follow.";
        data.description = Some(short.to_owned());
        let cursor = schema::maybe_text("The `cursor` of the next page; null on the last page.");
        ObjectBuilder::new()
            .property("data", data)
            .property("has_more", schema::flag())
            .property("next_cursor", cursor)
            .property("index", schema::digits())
            .required("data")
            .required("has_more")
            .required("next_cursor")
            .required("index")
            .into()
    }
}

impl<T: ToSchema> ToSchema for Page<T> {
    fn name() -> Cow<'static, str> {
        format!("{}Page", T::name()).into()
    }

    fn schemas(schemas: &mut Vec<(String, RefOr<Schema>)>) {
        schemas.push((T::name().into_owned(), T::schema()));
        T::schemas(schemas);
    }
}

/// One page of a search.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SearchPage<T> {
    /// The page.
    #[serde(flatten)]
    pub page: Page<T>,
    /// Log time from which on the search is complete, in the format of RFC 3339. Absent if nothing is missing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub complete_from: Option<String>,
}

/// Returns the schema of a page that has optional `fields` besides its usual ones. Each has a name, a schema and a description.
fn page_schema_with<T: ToSchema>(
    fields: impl IntoIterator<Item = (&'static str, Object, &'static str)>,
) -> RefOr<Schema> {
    let mut schema = Page::<T>::schema();
    if let RefOr::T(Schema::Object(page)) = &mut schema {
        for (name, mut field, about) in fields {
            field.description = Some(about.to_owned());
            page.properties.insert(name.to_owned(), field.into());
        }
    }
    schema
}

impl<T: ToSchema> PartialSchema for SearchPage<T> {
    fn schema() -> RefOr<Schema> {
        let about = "The time from which on the list is complete: see `Quorate-Complete-From`.";
        page_schema_with::<T>([("complete_from", schema::time(), about)])
    }
}

impl<T: ToSchema> ToSchema for SearchPage<T> {
    fn name() -> Cow<'static, str> {
        Page::<T>::name()
    }

    fn schemas(schemas: &mut Vec<(String, RefOr<Schema>)>) {
        Page::<T>::schemas(schemas);
    }
}

/// One page of a list of keys.
#[derive(Clone, Debug, Serialize)]
pub struct KeyPage<T> {
    #[serde(flatten)]
    pub page: Page<T>,
    /// Number of keys that the page leaves out, because they are not UTF-8.
    #[serde(skip_serializing_if = "is_zero")]
    pub omitted: u64,
}

fn is_zero(number: &u64) -> bool {
    *number == 0
}

impl<T: ToSchema> PartialSchema for KeyPage<T> {
    fn schema() -> RefOr<Schema> {
        let since = "The position from which a watch misses no change of the keys in this page.";
        let omitted =
            "The number of keys that this page leaves out, because they need `escaped=true`.";
        page_schema_with::<T>([
            ("since", schema::text(), since),
            ("omitted", schema::small(), omitted),
        ])
    }
}

impl<T: ToSchema> ToSchema for KeyPage<T> {
    fn name() -> Cow<'static, str> {
        Page::<T>::name()
    }

    fn schemas(schemas: &mut Vec<(String, RefOr<Schema>)>) {
        Page::<T>::schemas(schemas);
    }
}

/// A JSON body with the additional field `index`: the log index of the state that the body shows.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Indexed<T> {
    /// The other fields.
    #[serde(flatten)]
    pub row: T,
    /// The log index.
    #[serde(with = "text")]
    pub index: u64,
}

impl<T: ToSchema> PartialSchema for Indexed<T> {
    fn schema() -> RefOr<Schema> {
        let index = described(
            schema::digits(),
            "The log index of the state that the answer shows.",
        );
        beside::<T>([("index", index)])
    }
}

impl<T: ToSchema> ToSchema for Indexed<T> {
    fn name() -> Cow<'static, str> {
        format!("Indexed{}", T::name()).into()
    }

    fn schemas(schemas: &mut Vec<(String, RefOr<Schema>)>) {
        schemas.push((T::name().into_owned(), T::schema()));
        T::schemas(schemas);
    }
}

/// Returns a schema with the properties of `T` and the additional properties `members`.
fn beside<T: ToSchema>(members: impl IntoIterator<Item = (&'static str, Object)>) -> RefOr<Schema> {
    let more = schema::with_fields(members);
    let all = AllOfBuilder::new()
        .item(Ref::from_schema_name(T::name()))
        .item(more);
    Schema::AllOf(all.build()).into()
}

fn described(schema: Object, about: &str) -> Object {
    ObjectBuilder::from(schema).description(Some(about)).build()
}

/// The schema contains the log index, because a node adds it to the body.
impl<T: ToSchema> PartialSchema for Created<T> {
    fn schema() -> RefOr<Schema> {
        let about = "`created` by this request, or `exists` if it was created earlier with the same fields.";
        let result = described(created_or_exists(), about);
        let index = described(schema::digits(), "The log index of this write.");
        beside::<T>([("result", result), ("index", index)])
    }
}

impl<T: ToSchema> ToSchema for Created<T> {
    fn name() -> Cow<'static, str> {
        format!("Created{}", T::name()).into()
    }

    fn schemas(schemas: &mut Vec<(String, RefOr<Schema>)>) {
        Indexed::<T>::schemas(schemas);
    }
}

/// Returns the schema of the field `result` in the response to a request that creates an object.
pub fn created_or_exists() -> Object {
    schema::one_of(&["created", "exists"])
}
