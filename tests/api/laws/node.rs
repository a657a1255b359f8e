//! The node of a run, with its two worlds.

use std::process::Command;
use std::time::Duration;

use quorate_test_support::cluster::Cluster;
use quorate_test_support::http::{Connection, Response};
use quorate_test_support::process::program;
use quorate_test_support::wait::wait_for;
use serde_json::{Value, json};

/// Each asset with its scale and its time zone. At any hour, one of these zones has another day than UTC.
pub(super) const ASSETS: [(&str, u8, &str); 3] = [
    ("usd", 2, "Pacific/Kiritimati"),
    ("jpy", 0, "Pacific/Pago_Pago"),
    ("kwd", 3, "Asia/Kuwait"),
];
/// The accounts of each ledger. The courier must not be overdrawn, and the loan not overpaid.
pub(super) const ACCOUNTS: [&str; 7] = ["ann", "bob", "shop", "courier", "loan", "fees", "bank"];

#[derive(Clone, Copy, Debug)]
pub(super) enum World {
    /// It gets several steps at once.
    Together,
    /// It gets one step after the other.
    Apart,
}

impl World {
    pub(super) const BOTH: [World; 2] = [World::Together, World::Apart];

    /// Returns the id in this world for `name`, which is an asset, or an asset and an account such as `usd:ann`.
    pub(super) fn id(self, name: &str) -> String {
        format!("{self:?}:{name}")
    }
}

pub(super) struct Node {
    cluster: Cluster,
    connection: Connection,
}

pub(super) fn ask(connection: &mut Connection, method: &str, path: &str, body: &Value) -> Response {
    let body = if body.is_null() {
        String::new()
    } else {
        body.to_string()
    };
    let headers = "prefer: refunds, dates, disputes\r\n";
    connection
        .send_with(method, &format!("/v1/{path}"), headers, body.as_bytes())
        .unwrap();
    connection.receive().unwrap()
}

pub(super) fn postings_of(response: &Response) -> Vec<Value> {
    serde_json::from_value(response.json()["postings"].take()).unwrap()
}

impl Node {
    pub(super) fn start() -> Node {
        let cluster = Cluster::formed(1);
        let connection = Connection::open(cluster.addr(1)).unwrap();
        let mut node = Node {
            cluster,
            connection,
        };
        node.must("POST", "cluster/upgrade", &json!({}));
        for world in World::BOTH {
            ASSETS
                .into_iter()
                .for_each(|asset| node.create_ledger(world, asset));
        }
        node
    }

    fn create_ledger(&mut self, world: World, (asset, scale, zone): (&str, u8, &str)) {
        let id = world.id(asset);
        let ledger =
            json!({ "id": id, "asset": asset.to_uppercase(), "scale": scale, "time_zone": zone });
        self.must("POST", "ledgers", &ledger);
        for name in ACCOUNTS {
            let limits = json!({ "debits_must_not_exceed_credits": name == "courier", "credits_must_not_exceed_debits": name == "loan" });
            self.must(
                "POST",
                "accounts",
                &json!({ "id": format!("{id}:{name}"), "ledger": id, "limits": limits }),
            );
        }
    }

    pub(super) fn connect(&self) -> Connection {
        Connection::open(self.cluster.addr(1)).unwrap()
    }

    pub(super) fn ask(&mut self, method: &str, path: &str, body: &Value) -> Response {
        ask(&mut self.connection, method, path, body)
    }

    pub(super) fn must(&mut self, method: &str, path: &str, body: &Value) -> Value {
        let response = self.ask(method, path, body);
        assert!(response.status < 300, "{path}: {body}: {}", response.text());
        response.json()
    }

    /// Reads the transfer `id`, or the resource `below` it.
    pub(super) fn transfer(&mut self, id: &Value, below: &str) -> Value {
        let id = id.as_str().unwrap().replace('/', "%2F");
        self.must("GET", &format!("transfers/{id}{below}"), &Value::Null)
    }

    /// Runs the command line, and returns its standard output.
    pub(super) fn command(&mut self, line: &str) -> String {
        let output = Command::new(program())
            .args(line.split(' '))
            .args([
                "--timeout",
                "120s",
                "--endpoint",
                &format!("http://{}", self.cluster.addr(1)),
            ])
            .output()
            .unwrap();
        assert!(
            output.status.success(),
            "{line}: {}",
            String::from_utf8_lossy(&output.stderr)
        );
        // The node may have closed the idle connection meanwhile.
        self.connection = self.connect();
        String::from_utf8(output.stdout).unwrap()
    }

    /// Waits until the holds among `postings` that end by themselves have done so. Both worlds then have the same state.
    pub(super) fn wait_for_expiry<'p>(&mut self, postings: impl Iterator<Item = &'p Value>) {
        for hold in postings.filter(|posting| posting["expires_at"].is_string()) {
            let has_expired =
                || (self.transfer(&hold["id"], "")["status"] == "expired").then_some(());
            wait_for("the end of a hold", Duration::from_secs(60), has_expired);
        }
    }

    /// Returns the posted and the held sums of all accounts of `world`.
    pub(super) fn balances(&mut self, world: World) -> Vec<Value> {
        let page = self.must(
            "GET",
            &format!("accounts?prefix={}", world.id("")),
            &Value::Null,
        );
        let sums = |account: &Value| {
            json!([
                account["balance"],
                account["debits_pending"],
                account["credits_pending"]
            ])
        };
        page["data"].as_array().unwrap().iter().map(sums).collect()
    }
}
