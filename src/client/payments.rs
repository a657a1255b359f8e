//! The released name of the module [`crate::transactions`].

#[expect(deprecated, reason = "these are the released paths")]
pub use crate::released::{Movement, NewPayment, Payment};
pub use crate::transactions::{
    Fee, Remainder, TransferKind, TransferQuery, TransferState, postings_of,
};
