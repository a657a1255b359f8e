//! Endpoints of the ledger. The types of their responses are in [`quorate_client::api`].
//!
//! | File | Endpoints |
//! |---|---|
//! | [`ledgers`] | create, list and show ledgers; create accounts |
//! | [`account_reads`] | list and show accounts |
//! | [`sums`] | sums by prefix; the trial balance |
//! | [`transfers`] | post and show one transfer, hold, adjustment, capture, void or refund |
//! | [`transactions`] | post and show one transaction |
//! | [`batch`] | post many transfers or transactions |
//! | [`changes`] | change metadata or a credit limit; close an account |
//! | [`transfer_list`] | list and search transfers; list the steps of a payment |
//! | [`transaction_list`] | list payments with their postings |
//! | [`history`] | list who changed what in an account or a payment |
//! | [`turnover`] | the sums of a period |
//! | [`disputes`] | end a dispute as lost |
//! | [`freezes`] | freeze an account |
//! | [`closes`] | fix the time zone of a ledger; close it up to a day |
//! | [`close_file`] | the file of a close, for an auditor |
//! | [`statement`] | the statement of an account |
//!
//! | File | Shared by the endpoints |
//! |---|---|
//! | [`posting`] | turns the transfers of a request into those of its command |
//! | [`fixed_data`] | all that this may read: facts that never change |
//! | [`transfer_row`] | a stored transfer in a response, and who may see it |
//! | [`fact_body`] | what an event has changed, in a history and in the feed |
//! | [`transfer_query`], [`steps`] | select the transfers of a list |
//! | [`transfer_stream`] | sends a whole list as CSV or NDJSON |
//! | [`references`] | finds the earlier transfer that a request names |
//! | [`scales`] | finds the scale for a decimal amount |
//! | [`refusals`] | the errors for refused transfers |
//! | [`metadata`] | metadata in requests and responses |
//! | [`past`] | finds the state at a past moment |
//! | [`dates`] | the days and times that bound a report or a list |
//! | [`spreadsheet`] | the CSV layout for people |

pub mod account_reads;
pub mod batch;
pub mod changes;
pub mod close_file;
pub mod closes;
pub mod dates;
pub mod disputes;
pub mod fact_body;
pub mod fixed_data;
pub mod freezes;
pub mod history;
pub mod ledgers;
pub mod metadata;
pub mod past;
pub mod posting;
pub mod references;
pub mod refusals;
pub mod scales;
pub mod spreadsheet;
pub mod statement;
pub mod steps;
pub mod sums;
pub mod transaction_list;
pub mod transactions;
pub mod transfer_list;
pub mod transfer_query;
pub mod transfer_row;
pub mod transfer_stream;
pub mod transfers;
pub mod turnover;

use std::fmt::Display;

/// Describes which `fields` of the existing object `id` differ from the request. Each field has a name, the existing value and the
/// requested value. `kind` is the type of the object, such as `Transfer`.
pub fn describe_differences(
    kind: &str,
    id: &str,
    fields: &[(&str, &dyn Display, &dyn Display)],
) -> String {
    let differ = fields.iter().filter_map(|(name, exists, sent)| {
        let (exists, sent) = (exists.to_string(), sent.to_string());
        (exists != sent).then(|| format!("{name} is {exists}, not {sent}"))
    });
    let differ: Vec<String> = differ.collect();
    format!(
        "{kind} {id} already exists with different values: {}",
        differ.join("; ")
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_fields_that_differ_are_named_with_both_values() {
        assert_eq!(
            describe_differences(
                "Transfer",
                "p1",
                &[
                    ("amount", &2500, &5),
                    ("code", &1, &1),
                    ("linked", &false, &true),
                ]
            ),
            "Transfer p1 already exists with different values: amount is 2500, not 5; linked is false, not true"
        );
    }
}
