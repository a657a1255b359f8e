//! Gives the schemas of the OpenAPI document the forms from which generators make working clients. `tests/tidy/openapi.rs` has the
//! complete rules, with the fault that each one avoids.

use serde_json::Value;
use utoipa::Number;
use utoipa::openapi::extensions::Extensions;
use utoipa::openapi::path::{Operation, Parameter};
use utoipa::openapi::schema::{
    AdditionalProperties, ArrayItems, KnownFormat, Object, Schema, SchemaFormat, SchemaType, Type,
};
use utoipa::openapi::{Components, RefOr};

/// The part of the API that a schema describes.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Part {
    Parameter,
    Request,
    Response,
}

/// Adapts the parameters and the request body of an endpoint.
pub fn adapt_operation(operation: &mut Operation) {
    adapt_parameters(operation.parameters.iter_mut().flatten());
    let Some(RefOr::T(body)) = &mut operation.request_body else {
        return;
    };
    for content in body.content.values_mut() {
        if let RefOr::T(content) = content
            && let Some(schema) = &mut content.schema
        {
            adapt(schema, Part::Request);
        }
    }
}

/// Adapts the shared parameters and the named schemas. Only responses have named schemas.
pub fn adapt_components(components: &mut Components) {
    adapt_parameters(components.parameters.values_mut());
    for schema in components.schemas.values_mut() {
        adapt(schema, Part::Response);
    }
}

fn adapt_parameters<'a>(parameters: impl Iterator<Item = &'a mut RefOr<Parameter>>) {
    for parameter in parameters {
        if let RefOr::T(parameter) = parameter
            && let Some(schema) = &mut parameter.schema
        {
            adapt(schema, Part::Parameter);
        }
    }
}

fn adapt(schema: &mut RefOr<Schema>, part: Part) {
    match schema {
        RefOr::T(Schema::Object(object)) => adapt_object(object, part),
        RefOr::T(Schema::Array(array)) => {
            if let ArrayItems::RefOrSchema(items) = &mut array.items {
                adapt(items, part);
            }
        }
        RefOr::T(Schema::OneOf(one)) => one.items.iter_mut().for_each(|item| adapt(item, part)),
        RefOr::T(Schema::AllOf(all)) => {
            all.items.iter_mut().for_each(|item| adapt(item, part));
            // Generators ignore that the items are open. Utoipa has no field for this keyword here.
            all.extensions = Some(Extensions::from_iter([("additionalProperties", true)]));
        }
        _ => {}
    }
}

fn adapt_object(object: &mut Object, part: Part) {
    if has_type(object, &Type::Integer) {
        let is_small =
            matches!(object.maximum, Some(Number::UInt(max)) if i32::try_from(max).is_ok());
        let format = if is_small {
            KnownFormat::Int32
        } else {
            KnownFormat::Int64
        };
        object.format = Some(SchemaFormat::KnownFormat(format));
    }
    if part != Part::Parameter
        && let Some(names) = object.enum_values.take()
    {
        if part == Part::Request {
            let names: Vec<_> = names.iter().filter_map(Value::as_str).collect();
            object.pattern = Some(format!("^({})$", names.join("|")));
        }
        object.extensions = Some(Extensions::from_iter([("x-extensible-enum", names)]));
    }
    if let Some(AdditionalProperties::RefOr(values)) = object.additional_properties.as_deref_mut() {
        adapt(values, part);
    }
    if part == Part::Response && !object.properties.is_empty() {
        object.additional_properties = Some(Box::new(AdditionalProperties::FreeForm(true)));
    }
    for field in object.properties.values_mut() {
        adapt(field, part);
    }
}

fn has_type(object: &Object, wanted: &Type) -> bool {
    match &object.schema_type {
        SchemaType::Type(only) => only == wanted,
        SchemaType::Array(types) => types.contains(wanted),
        SchemaType::AnyValue => false,
    }
}
