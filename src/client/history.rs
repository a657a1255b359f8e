//! Who has changed what in an account or a payment.

use super::pages::Rows;
use super::paths::path;
use super::request::Ask;
use super::{Client, Level};
pub use crate::api::history::{Fact, FieldValues, ObjectChange};

/// The order of a history.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum HistoryOrder {
    /// The creation comes first.
    #[default]
    OldestFirst,
    /// The last change comes first.
    NewestFirst,
}

impl HistoryOrder {
    /// Builds the request for the history of the object `id` in the collection `resource`.
    pub fn ask(self, resource: &str, id: &str, level: Level) -> Ask {
        let sort = (self == HistoryOrder::NewestFirst).then_some("-time");
        Ask::read(path(resource, id, "/history"), level).param("sort", sort)
    }
}

impl Client {
    /// Lists the creation of an account, and each change of its credit limit, its freeze, its metadata and whether it is closed.
    pub fn account_history(&self, id: &str, order: HistoryOrder) -> Rows<Fact> {
        self.rows(order.ask("accounts", id, self.options().level))
    }

    /// Lists the steps of a payment as they were posted, the expiries of its holds, and each change of metadata or of a dispute.
    /// `id` can name any step.
    pub fn payment_history(&self, id: &str, order: HistoryOrder) -> Rows<Fact> {
        self.rows(order.ask("transfers", id, self.options().level))
    }
}
