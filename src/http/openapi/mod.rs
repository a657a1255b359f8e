//! Descriptions of the endpoints. `GET /openapi.json` returns these descriptions.

pub mod forms;
mod problem;
pub mod shared;

use std::collections::BTreeMap;

use quorate_client::api::schema;
use serde_json::Value;
use utoipa::ToSchema;
use utoipa::openapi::path::{OperationBuilder, ParameterBuilder, ParameterIn};
use utoipa::openapi::request_body::RequestBodyBuilder;
use utoipa::openapi::schema::{Object, Schema};
use utoipa::openapi::{
    ContentBuilder, Ref, RefOr, Required, Response, ResponseBuilder, Responses, path,
};

use crate::core::JSON;
use crate::openapi::shared::{describe_fields, header, parameter};

/// The description of one endpoint: its parameters, bodies and successful answers.
pub struct Operation {
    head: path::Operation,
    made: &'static [&'static str],
    answers: BTreeMap<u16, Response>,
    headers: Vec<&'static str>,
    schemas: Vec<(String, RefOr<Schema>)>,
}

impl Operation {
    /// Describes an endpoint that answers with JSON. `id` is the name of the endpoint in generated clients, and `tag` is its
    /// group.
    pub fn new(
        id: &'static str,
        tag: &'static str,
        summary: &'static str,
        description: impl Into<String>,
    ) -> Operation {
        Operation {
            head: OperationBuilder::new()
                .operation_id(Some(id))
                .tag(tag)
                .summary(Some(summary))
                .description(Some(description))
                .parameter_ref(parameter("RequestId"))
                .build(),
            made: &[JSON],
            answers: BTreeMap::new(),
            headers: Vec::new(),
            schemas: Vec::new(),
        }
    }

    /// Adds the parameters and headers that all reads of the replicated state have.
    pub fn reads(mut self) -> Operation {
        self.shares(&[
            "Consistency",
            "ConsistencyHeader",
            "MaxStaleness",
            "MinIndex",
            "OnStale",
            "Route",
            "Session",
        ]);
        self.headers.extend(shared::READ_HEADERS);
        self.waits()
    }

    /// Adds the parameters and headers that all writes to the replicated state have.
    pub fn writes(mut self) -> Operation {
        self.shares(&["IdempotencyKey", "Ack"]);
        self.headers.extend([
            "Quorate-Index",
            "Idempotency-Replayed",
            "Quorate-Acknowledged-By",
        ]);
        self.waits()
    }

    /// Adds the parameters that set the timeout of a request.
    pub fn waits(mut self) -> Operation {
        self.shares(&["Timeout", "TimeoutHeader"]);
        self
    }

    /// Adds the parameters and headers that all lists with pages have.
    pub fn pages(mut self) -> Operation {
        self.shares(&["Limit", "Cursor"]);
        self.headers.push("Link");
        self
    }

    fn shares(&mut self, parameters: &[&str]) {
        for name in parameters {
            self.change(|head| head.parameter_ref(parameter(name)));
        }
    }

    fn change(&mut self, change: impl FnOnce(OperationBuilder) -> OperationBuilder) {
        self.head = change(std::mem::take(&mut self.head).into()).build();
    }

    /// Adds a path parameter.
    pub fn path(self, name: &str, about: &str, schema: Object) -> Operation {
        self.parameter(ParameterIn::Path, name, about, schema)
    }

    /// Adds an optional query parameter.
    pub fn query(self, name: &str, about: &str, schema: Object) -> Operation {
        self.parameter(ParameterIn::Query, name, about, schema)
    }

    /// Adds an optional request header.
    pub fn reads_header(self, name: &str, about: &str, schema: Object) -> Operation {
        self.parameter(ParameterIn::Header, name, about, schema)
    }

    fn parameter(
        mut self,
        place: ParameterIn,
        name: &str,
        about: &str,
        schema: Object,
    ) -> Operation {
        let required = match place {
            ParameterIn::Path => Required::True,
            _ => Required::False,
        };
        let parameter = ParameterBuilder::new()
            .name(name)
            .parameter_in(place)
            .required(required)
            .description(Some(about))
            .schema(Some(schema));
        self.change(|head| head.parameter(parameter));
        self
    }

    /// Adds a JSON request body with an example.
    pub fn takes(self, body: Object, example: Value) -> Operation {
        let content = ContentBuilder::new()
            .schema(Some(body))
            .example(Some(example));
        self.body(JSON, content)
    }

    /// Adds media types that are also accepted for the request body. The document sorts them, and JSON must stay the first.
    pub fn takes_also(mut self, media: &[&str], schema: &Object) -> Operation {
        let Some(RefOr::T(body)) = &mut self.head.request_body else {
            panic!("the first media type of a body is described before others");
        };
        for media in media {
            let content = ContentBuilder::new().schema(Some(schema.clone()));
            body.content
                .insert((*media).to_owned(), content.build().into());
        }
        self
    }

    /// Adds a request body of up to `max` arbitrary bytes.
    pub fn takes_bytes(self, media: &str, max: usize) -> Operation {
        let about = format!("At most {}.", schema::size(max));
        let bytes = schema::described(schema::bytes().into(), &about);
        self.body(media, ContentBuilder::new().schema(Some(bytes)))
    }

    fn body(mut self, media: &str, content: ContentBuilder) -> Operation {
        let body = RequestBodyBuilder::new()
            .content(media, content)
            .required(Some(Required::True));
        self.change(|head| head.request_body(Some(body.build())));
        self
    }

    /// Sets the media types of the answers. The first one is the default.
    pub fn makes(mut self, made: &'static [&'static str]) -> Operation {
        self.made = made;
        self
    }

    /// Adds a successful answer with a JSON body.
    pub fn answers<T: ToSchema>(self, status: u16, about: &str) -> Operation {
        self.answers_also::<T>(status, about, &[])
    }

    /// Adds a successful answer with a JSON body, or with a body of another media type in `others`.
    pub fn answers_also<T: ToSchema>(
        mut self,
        status: u16,
        about: &str,
        others: &[(&str, Object)],
    ) -> Operation {
        let mut schemas = vec![(T::name().into_owned(), T::schema())];
        T::schemas(&mut schemas);
        let schemas = schemas.into_iter();
        self.schemas
            .extend(schemas.map(|(name, schema)| (name, describe_fields(schema))));
        let body = ContentBuilder::new().schema(Some(Ref::from_schema_name(T::name())));
        let answer = ResponseBuilder::new()
            .description(about)
            .content(JSON, body.build());
        self.answers
            .insert(status, with_others(answer, others).build());
        self
    }

    /// Adds a successful answer with a body of one of the media types in `bodies`. If `bodies` is empty, the answer has no body.
    pub fn answers_in(mut self, status: u16, about: &str, bodies: &[(&str, Object)]) -> Operation {
        let answer = ResponseBuilder::new().description(about);
        self.answers
            .insert(status, with_others(answer, bodies).build());
        self
    }

    /// Adds headers of successful answers to this endpoint. The headers that all answers have are included automatically. Each
    /// header must be described in the table of headers in [`shared`].
    pub fn sends(mut self, headers: &[&'static str]) -> Operation {
        self.headers.extend(headers);
        self
    }

    /// Returns the media types of the answers. The first one is the default.
    pub fn made(&self) -> &'static [&'static str] {
        self.made
    }

    /// Returns the schemas that the description refers to.
    pub fn schemas(&self) -> &[(String, RefOr<Schema>)] {
        &self.schemas
    }

    /// Creates the entry of the endpoint in the OpenAPI document. All error responses have one description, because every endpoint
    /// returns them in the same format.
    pub fn build(&self) -> path::Operation {
        let mut responses = Responses::new();
        for (status, answer) in &self.answers {
            let mut answer = ResponseBuilder::from(answer.clone());
            for name in shared::ALL_HEADERS.iter().chain(&self.headers) {
                answer = answer.header_ref(*name, header(name));
            }
            let answer = answer.build().into();
            responses.responses.insert(status.to_string(), answer);
        }
        let problem = Ref::from_response_name(problem::PROBLEM).into();
        responses.responses.insert("default".to_owned(), problem);
        let mut operation = self.head.clone();
        operation.responses = responses;
        forms::adapt_operation(&mut operation);
        operation
    }
}

fn with_others(mut answer: ResponseBuilder, others: &[(&str, Object)]) -> ResponseBuilder {
    for (media, schema) in others {
        let content = ContentBuilder::new().schema(Some(schema.clone()));
        answer = answer.content(*media, content.build());
    }
    answer
}
