//! The released paths below `quorate::interchange`.

pub use quorate_interchange::{
    Account, Amount, Format, Options, Problem, Remedy, Transfer, Unreadable, decode, metadata_json,
    read, read_accounts, read_postings, record,
};

pub mod journal {
    pub use quorate_interchange::journal::{
        CODE, COMMENT, CONVERSION, DATE, DESCRIPTION, ID, Journal, NAME, PREFIX, Posting, Unit,
        changes, date, field, full_name, is_conversion, name, short_id,
    };
}
