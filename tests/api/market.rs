//! A marketplace on one node with tokens, for the tests of payments, lists and closes.

use std::time::Duration;

use quorate::program::Config;
use quorate_machine::entry::CLUSTER_VERSION;
use quorate_test_support::cents;
use serde_json::{Value, json};

use crate::nodes::{Answer, Nodes};
use crate::permissions::{ask, create};

pub(crate) struct Market {
    pub(crate) nodes: Nodes,
    /// The token of the next requests.
    pub(crate) token: String,
    admin: String,
}

pub(crate) fn pay(debit: &str, credit: &str, amount: &str) -> Value {
    json!({ "debit_account": debit, "credit_account": credit, "amount": cents(amount) })
}

/// Returns a posting for a ledger of any scale.
pub(crate) fn pay_minor_units(debit: &str, credit: &str, units: u64) -> Value {
    json!({ "debit_account": debit, "credit_account": credit, "amount_minor": units.to_string() })
}

pub(crate) fn step(kind: &str, of: &str) -> Value {
    json!({ "kind": kind, "of": of })
}

/// Returns `object` with the fields of `more`.
pub(crate) fn with(mut object: Value, mut more: Value) -> Value {
    object
        .as_object_mut()
        .unwrap()
        .append(more.as_object_mut().unwrap());
    object
}

fn configure(config: &mut Config, cluster_version: u8) {
    config.raft.cluster_version = cluster_version;
    config.require_tokens = true;
    config.raft.truncation_every = Duration::from_secs(1);
}

impl Market {
    /// Only the sellers `s:books` and `s:bikes` have a limit.
    pub(crate) async fn open() -> Market {
        Market::open_at(CLUSTER_VERSION).await
    }

    /// Opens the market on a node that knows only this cluster version, until [`Market::restart`].
    pub(crate) async fn open_at(cluster_version: u8) -> Market {
        let nodes = Nodes::formed_with(1, |config| configure(config, cluster_version)).await;
        let admin = create(&nodes, None, "admin", &["admin"]).await;
        let market = Market {
            nodes,
            token: admin.clone(),
            admin,
        };
        market.must("POST", "cluster/upgrade", json!({})).await;
        market
            .must(
                "POST",
                "ledgers",
                json!({ "id": "usd", "asset": "USD", "scale": 2 }),
            )
            .await;
        for id in ["ann", "bob", "fees", "s:books", "s:bikes"] {
            let limits = json!({ "debits_must_not_exceed_credits": id.starts_with("s:") });
            market
                .must(
                    "POST",
                    "accounts",
                    json!({ "id": id, "ledger": "usd", "limits": limits }),
                )
                .await;
        }
        market
    }

    /// Restarts the node, which then knows the newest cluster version.
    pub(crate) async fn restart(&mut self) {
        self.nodes
            .restart_with(1, |config| configure(config, CLUSTER_VERSION))
            .await;
    }

    /// Continues with a new token.
    pub(crate) async fn act_as(&mut self, name: &str, scopes: &[&str]) {
        self.token = create(&self.nodes, Some(&self.admin), name, scopes).await;
    }

    pub(crate) async fn ask(&self, method: &str, path: &str, body: Value) -> Answer {
        ask(
            &self.nodes,
            1,
            Some(&self.token),
            method,
            &format!("/v1/{path}"),
            body,
        )
        .await
    }

    pub(crate) async fn ask_with(
        &self,
        header: (&str, &str),
        method: &str,
        path: &str,
        body: &str,
    ) -> Answer {
        let bearer = format!("Bearer {}", self.token);
        let headers = [
            header,
            ("authorization", &bearer),
            ("content-type", "application/json"),
        ];
        self.nodes
            .ask(1, method, &format!("/v1/{path}"), &headers, body.to_owned())
            .await
    }

    pub(crate) async fn must(&self, method: &str, path: &str, body: Value) -> Value {
        let answer = self.ask(method, path, body).await;
        assert!(answer.status < 207, "{path}: {answer:?}");
        answer.json()
    }

    pub(crate) async fn get(&self, path: &str) -> Value {
        self.must("GET", path, Value::Null).await
    }

    /// Sends a transaction, and returns its result or the code of its refusal.
    pub(crate) async fn send(&self, id: &str, postings: &[Value]) -> String {
        let body = self
            .ask(
                "POST",
                "transactions",
                json!({ "id": id, "postings": postings }),
            )
            .await
            .json();
        body["code"]
            .as_str()
            .or(body["result"].as_str())
            .unwrap()
            .to_owned()
    }

    /// Returns the description of the error for a transaction with one invalid `posting`.
    pub(crate) async fn complaint(&self, id: &str, posting: Value) -> String {
        let body = json!({ "id": id, "postings": [posting] });
        let problem = self.ask("POST", "transactions", body).await.json();
        assert_eq!(problem["code"], "invalid_value", "{problem}");
        problem["detail"].as_str().unwrap().to_owned()
    }

    /// Posts a transaction, and describes its postings.
    pub(crate) async fn post(&self, id: &str, postings: &[Value]) -> Vec<String> {
        let body = self
            .must(
                "POST",
                "transactions",
                json!({ "id": id, "postings": postings }),
            )
            .await;
        let line = |posting: &Value| {
            let fields = ["id", "amount", "name", "role", "part_of"].into_iter();
            Vec::from_iter(fields.filter_map(|name| posting[name].as_str())).join(" ")
        };
        body["postings"]
            .as_array()
            .unwrap()
            .iter()
            .map(line)
            .collect()
    }

    pub(crate) async fn balance(&self, id: &str) -> Value {
        self.get(&format!("accounts/{id}")).await["balance"]["display"].take()
    }

    /// Returns the ids on all pages of a list.
    pub(crate) async fn ids(&self, path: &str) -> Vec<String> {
        let (mut ids, mut page) = (Vec::new(), self.get(path).await);
        loop {
            let rows = page["data"].as_array().unwrap().iter();
            ids.extend(rows.map(|row| row["id"].as_str().unwrap().to_owned()));
            let Some(cursor) = page["next_cursor"].as_str() else {
                return ids;
            };
            page = self.get(&format!("{path}&cursor={cursor}")).await;
        }
    }

    /// Moves all records so far to period files, and restarts the node.
    pub(crate) async fn archive(&mut self) {
        self.token = self.admin.clone();
        let number = |text: &Value| text.as_str().map(|text| text.parse::<u64>().unwrap());
        let last = number(&self.get("accounts/ann").await["index"]);
        self.must("PUT", "history", json!({ "age": "1s" })).await;
        self.nodes
            .wait_for(|| async { number(&self.get("history").await["closed_index"]) >= last })
            .await;
        self.must("PUT", "history", json!({ "age": "forever" }))
            .await;
        self.restart().await;
    }

    pub(crate) async fn delete_period_files(&self) {
        for period in self.get("periods").await["periods"].as_array().unwrap() {
            std::fs::remove_file(period["path"].as_str().unwrap()).unwrap();
        }
    }
}
