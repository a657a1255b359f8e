//! Requests, answers and errors, and the rules that each endpoint declares. All endpoints use these types.

pub mod budget;
pub mod code;
pub mod error;
pub mod headers;
pub mod limits;
pub mod page;
pub mod page_room;
pub mod peers;
pub mod positions;
mod problem_document;
pub mod read_terms;
pub mod reader;
pub mod reading;
pub mod request;
pub mod response;
pub mod shown;

pub use budget::{Budget, Purpose, Share, Turn};
pub use code::{Code, Outcome};
pub use error::{
    ApiError, LISTED_MAX, Place, Problem, Problems, ValidationErrors, describe_refusal, too_many,
};
pub use headers::{
    ACKNOWLEDGED_BY, ACKS, APPLIED, CONSISTENCY_HEADER, Headers, INDEX, LENGTH_HEADER, LEVELS,
    NODE, REQUEST_ID, SERVED_BY, SERVER_TIMING, add_forward, mod_index_value,
};
pub use limits::{BodyLimit, Bound, Limits, Repeat, Rules};
pub use page::{LIMIT_DEFAULT, LIMIT_MAX, Range, list_params};
pub use page_room::{EncodedRow, PageRoom, Rows, encode_row};
pub use positions::Positions;
pub use read_terms::{
    ON_STALE, READ_PARAMS, ROUTES, ReadTerms, SESSION, session_index_of, session_token,
};
pub use reader::{Cost, ReadHandle, StateAccess, blocking};
pub use reading::{Download, EarlierState, Permitted, Scan};
pub use request::{
    BYTES, ClientRequest, Credential, DURATION_UNITS, JSON, METADATA, Matched, Params, TEXT,
    TIME_ZONE, choose_media, deadline, halfway_to, parse_duration, values,
};
pub use response::{Response, Result, created_status, location};
pub use shown::Shown;
