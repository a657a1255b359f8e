//! Tokens on nodes that learn of changes late.

use std::time::Instant;

use quorate_client::request::Repeat;
use quorate_client::{Ask, Client, Options};
use quorate_test_support::cluster::{Cluster, PATIENCE};
use quorate_test_support::wait::wait_for;
use serde_json::{Value, json};
use tokio::runtime::Runtime;
use tokio::sync::watch;

use crate::distance::{FLAGS, delay};

/// Rounds in which a node may apply the revocation before it leads. This is possible only on a busy machine.
const ROUNDS: usize = 5;

/// A cluster whose nodes are far apart and require tokens.
struct Distant {
    cluster: Cluster,
    runtime: Runtime,
    /// Breaks all connections between the nodes.
    breaks: watch::Sender<()>,
    /// A token that permits everything.
    admin: String,
}

impl Distant {
    fn form() -> Distant {
        let runtime = Runtime::new().expect("threads");
        let breaks = watch::Sender::default();
        let (handle, broken) = (runtime.handle().clone(), breaks.clone());
        let way = Box::new(move |node| delay(&handle, node, &broken));
        let flags = [FLAGS, &["--require-tokens"]].concat();
        let mut distant = Distant {
            cluster: Cluster::formed_by_way(3, &flags, way),
            runtime,
            breaks,
            admin: String::new(),
        };
        distant.admin = distant.create("admin", "admin");
        distant
    }

    /// Sends a request to one node. Returns the status and the JSON of the answer.
    fn ask(&self, node: u64, token: &str, ask: &Ask) -> (u16, Value) {
        let options = Options {
            timeout: PATIENCE,
            attempt: PATIENCE,
            ..Options::default()
        };
        let url = format!("http://{}", self.cluster.addr(node));
        let mut client = Client::new(&[url], options).expect("a client");
        if !token.is_empty() {
            client = client.with_token(token).expect("a token");
        }
        let sent = client.ask_one(&client.endpoints()[0], ask);
        let answer = self.runtime.block_on(sent).expect("an answer");
        (answer.status.as_u16(), answer.json())
    }

    /// Creates a token. Returns its secret.
    fn create(&self, name: &str, scope: &str) -> String {
        let body = json!({ "name": name, "scopes": [scope] });
        let via = self.cluster.running()[0];
        let created = self.ask(
            via,
            &self.admin,
            &Ask::post("/v1/tokens", &body, Repeat::Never),
        );
        assert_eq!(created.0, 201, "{}", created.1);
        created.1["secret"].as_str().expect("a secret").to_owned()
    }

    /// Revokes a token at the leader.
    fn revoke(&self, leader: u64, name: &str) {
        let revoke = Ask::delete(format!("/v1/tokens/{name}"), Repeat::Never);
        assert_eq!(self.ask(leader, &self.admin, &revoke).0, 200);
    }

    /// Reads a missing key. Returns the status.
    fn read(&self, node: u64, token: &str, terms: &str) -> u16 {
        self.ask(node, token, &Ask::get(format!("/v1/kv/a?{terms}")))
            .0
    }
}

#[test]
fn a_distant_node_knows_new_and_revoked_tokens() {
    let distant = Distant::form();
    let leader = distant.cluster.wait_leader(&distant.cluster.ids());
    let follower = 1 + leader % 3;

    // A slow test asks only when the follower has caught up. Such a round does not count.
    let (mut rounds, mut rounds_behind) = (0, 0);
    wait_for(
        "three rounds with a follower that is behind",
        PATIENCE,
        || {
            rounds += 1;
            let name = format!("token-{rounds}");
            let token = distant.create(&name, "keys:read");
            let read = |terms| distant.read(follower, &token, terms);
            let newer = "the follower has not applied the creation";
            assert_eq!(read("consistency=follower"), 404, "{newer}");
            distant.revoke(leader, &name);
            // The follower still shows the state before the revocation, but no newer one.
            match read("consistency=follower") {
                404 => rounds_behind += 1,
                status => assert_eq!(status, 401),
            }
            assert_eq!(read("route=local"), 401);
            (rounds_behind == 3).then_some(())
        },
    );
}

#[test]
fn a_new_leader_knows_revoked_tokens_before_it_accepts_writes() {
    let mut distant = Distant::form();
    for round in 0..ROUNDS {
        let name = format!("token-{round}");
        let token = distant.create(&name, "admin");
        let old = distant.cluster.wait_leader(&distant.cluster.ids());
        distant.revoke(old, &name);
        // The other nodes have the revocation on disk, but do not learn that it is committed.
        distant.cluster.kill(old);
        distant.breaks.send_replace(());

        let new = distant.cluster.wait_leader(&distant.cluster.running());
        let is_behind = distant.read(new, &token, "consistency=follower&route=local") == 404;
        let write = Ask::put("/v1/kv/a", b"1".to_vec().into(), Repeat::Never);
        // A leader refuses writes until a majority has answered it. It could accept one in the moment after that, so there is no pause.
        let asked_at = Instant::now();
        let (status, answer) = loop {
            let (status, answer) = distant.ask(new, &token, &write);
            if status != 503 || asked_at.elapsed() > PATIENCE {
                break (status, answer);
            }
        };
        assert_eq!(status, 401, "{answer}");
        if is_behind {
            return;
        }
        distant.cluster.start(old);
        distant.cluster.wait_all_ready();
    }
    panic!("each new leader had applied the revocation before it was asked");
}

#[test]
fn a_leader_that_was_suspended_knows_revoked_tokens_before_it_refuses_a_change() {
    let mut distant = Distant::form();
    let token = distant.create("mover", "cluster:write");
    let old = distant.cluster.wait_leader(&distant.cluster.ids());
    distant.cluster.pause(old);
    let others: Vec<u64> = distant
        .cluster
        .ids()
        .into_iter()
        .filter(|id| *id != old)
        .collect();
    let new = distant.cluster.wait_leader(&others);
    distant.revoke(new, "mover");
    distant.cluster.resume(old);

    let ask = Ask::post("/v1/cluster/leader/transfer", &json!({}), Repeat::Never);
    // The node answers 503 while it knows no leader.
    let asked_at = Instant::now();
    let (status, answer) = loop {
        let (status, answer) = distant.ask(old, &token, &ask);
        if status != 503 || asked_at.elapsed() > PATIENCE {
            break (status, answer);
        }
    };
    assert_eq!(status, 401, "{answer}");
}
