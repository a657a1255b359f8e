//! Rebuilds the books from the facts of the feed, without the `data` of any event.

use std::collections::BTreeMap;

use serde_json::{Map, Value, json};

/// The fields that both an account or a transfer and its facts have.
const FIELDS: &str = "ledger code limits credit_limit closed frozen metadata kind status debit_account credit_account amount \
    remaining expires_at of keep linked name role part_of forced reversal dispute debits credits debits_pending credits_pending";

/// All ledgers, accounts and transfers, each under its kind and its id.
#[derive(Default)]
pub(super) struct Books(BTreeMap<(String, String), Map<String, Value>>);

fn text(value: &Value) -> String {
    value.as_str().unwrap().to_owned()
}

fn number(value: &Value) -> u128 {
    text(value).parse().unwrap()
}

impl Books {
    /// Applies an event. Its values `before` must be those that the earlier events have left.
    pub(super) fn apply(&mut self, event: &Value) {
        for change in event["changes"].as_array().unwrap() {
            let key = (text(&change["object"]), text(&change["id"]));
            assert_eq!(
                self.0.contains_key(&key),
                change.get("before").is_some(),
                "{event}"
            );
            let fields = self.0.entry(key).or_default();
            let origin = fields.entry("origin").or_insert(event["id"].clone());
            assert_eq!(*origin, change["origin"], "{event}");
            fields.insert("ledger".into(), change["ledger"].clone());
            for (name, value) in change["after"].as_object().unwrap() {
                let old = fields.insert(name.clone(), value.clone());
                assert_eq!(old.as_ref(), change["before"].get(name), "{name}: {event}");
            }
        }
    }

    fn objects(&self, kind: &str) -> impl Iterator<Item = (&String, &Map<String, Value>)> {
        let of_kind = self.0.iter().filter(move |((own, _), _)| own == kind);
        of_kind.map(|((_, id), fields)| (id, fields))
    }

    pub(super) fn transfers(&self) -> BTreeMap<String, Value> {
        let transfers = self.objects("transfer");
        transfers
            .map(|(id, fields)| (id.clone(), comparable(fields)))
            .collect()
    }

    /// Returns the accounts, with the sums that follow from the transfers.
    pub(super) fn accounts(&self) -> BTreeMap<String, Value> {
        let with_sums = |(id, fields): (&String, &Map<String, Value>)| {
            let mut fields = fields.clone();
            for side in ["debit", "credit"] {
                let (mut posted, mut pending) = (0, 0);
                let own = self.objects("transfer").map(|(_, transfer)| transfer);
                for transfer in own.filter(|transfer| transfer[&format!("{side}_account")] == **id)
                {
                    if transfer["status"] == "posted" {
                        posted += number(&transfer["amount"]);
                    }
                    pending += transfer.get("remaining").map_or(0, number);
                }
                fields.insert(format!("{side}s"), json!(posted.to_string()));
                fields.insert(format!("{side}s_pending"), json!(pending.to_string()));
            }
            (id.clone(), comparable(&fields))
        };
        self.objects("account").map(with_sums).collect()
    }

    pub(super) fn ledger(&self, id: &str) -> &Map<String, Value> {
        &self.0[&("ledger".to_owned(), id.to_owned())]
    }
}

/// Leaves out the values that a read shows by their absence.
fn comparable(fields: &Map<String, Value>) -> Value {
    let defaults = [
        json!(false),
        json!("none"),
        json!("transfer"),
        json!("withdrawn"),
        Value::Null,
    ];
    let mut fields = fields.clone();
    fields.retain(|name, value| {
        FIELDS.split(' ').any(|known| known == name) && !defaults.contains(value)
    });
    fields.into()
}

/// Returns the accounts or transfers of a read in the form of the rebuilt ones.
pub(super) fn as_read<'a>(rows: impl Iterator<Item = &'a Value>) -> BTreeMap<String, Value> {
    let convert = |row: &Value| {
        let mut fields = row.as_object().unwrap().clone();
        fields.insert("of".into(), row["of_id"].clone());
        for side in ["debits", "credits"] {
            fields.insert(
                side.into(),
                row["balance"][format!("{side}_posted")].clone(),
            );
        }
        (text(&row["id"]), comparable(&fields))
    };
    rows.map(convert).collect()
}
