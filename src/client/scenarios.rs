//! Tests of the client with simulated nodes that follow a script. `tests/clients/rules.py` tests the rules that all
//! clients share.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;

use super::answer::OF_A_NODE;
use super::kv::Put;
use super::{Amount, Ask, Client, Error, Options, Repeat};

/// The reaction of a simulated node to a request.
#[derive(Clone)]
enum Act {
    /// Answers with this status, headers and body.
    Answer(u16, String, &'static str),
    /// Closes the connection without an answer.
    HangUp,
    /// Never answers.
    Silence,
}

fn answer(status: u16, body: &'static str) -> Act {
    Act::Answer(status, format!("{OF_A_NODE}: 1\r\n"), body)
}

fn busy() -> Act {
    answer(
        503,
        r#"{"status":503,"code":"no_leader","outcome":"not_applied","retryable":true}"#,
    )
}

fn stored() -> Act {
    answer(
        201,
        r#"{"index":"40","mod_index":"40.0","create_index":"40.0","version":"1"}"#,
    )
}

/// A simulated node.
struct Node {
    url: String,
    /// Headers of all requests, except requests for the state of the cluster.
    heard: Arc<Mutex<Vec<String>>>,
}

impl Node {
    /// Starts a node that reacts to each request with the next element of `acts`, and then repeats the last one. Each
    /// connection serves one request. The node always answers requests for the state of the cluster, unless the current
    /// element is [`Act::Silence`].
    async fn start(acts: Vec<Act>) -> Node {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let heard = Arc::new(Mutex::new(Vec::new()));
        let hears = heard.clone();
        tokio::spawn(async move {
            let (mut kept, view) = (Vec::new(), answer(200, "{}"));
            loop {
                let (mut stream, _) = listener.accept().await.unwrap();
                let mut seen = Vec::new();
                let is_whole = |seen: &[u8]| seen.windows(4).any(|end| end == b"\r\n\r\n");
                while !is_whole(&seen) && stream.read_buf(&mut seen).await.unwrap_or(0) > 0 {}
                if !is_whole(&seen) {
                    // The client chose another node in the meantime.
                    continue;
                }
                let head = String::from_utf8_lossy(&seen).to_lowercase();
                let act = {
                    let mut heard = hears.lock().unwrap();
                    let act = &acts[heard.len().min(acts.len() - 1)];
                    match (head.starts_with("get /v1/cluster "), act) {
                        (true, Act::Silence) => act,
                        (true, _) => &view,
                        (false, _) => {
                            heard.push(head);
                            act
                        }
                    }
                };
                match act {
                    Act::HangUp => {}
                    Act::Silence => kept.push(stream),
                    Act::Answer(status, headers, body) => {
                        let length = body.len();
                        let text = format!(
                            "HTTP/1.1 {status} x\r\nconnection: close\r\n{headers}content-length: {length}\r\n\r\n{body}"
                        );
                        stream.write_all(text.as_bytes()).await.unwrap();
                    }
                }
            }
        });
        Node { url, heard }
    }

    fn count(&self) -> usize {
        self.heard.lock().unwrap().len()
    }

    /// Returns the values of a header in the received requests.
    fn header(&self, name: &str) -> Vec<Option<String>> {
        let heard = self.heard.lock().unwrap();
        let find = |head: &String| {
            let mut lines = head.lines().filter_map(|line| line.split_once(": "));
            let (_, value) = lines.find(|(known, _)| *known == name)?;
            Some(value.to_owned())
        };
        heard.iter().map(find).collect()
    }
}

impl Node {
    /// Returns the timeouts that the requests contained, in milliseconds.
    fn timeouts(&self) -> Vec<u64> {
        let requested = self.header("quorate-timeout").into_iter();
        let millis = |text: Option<String>| text.unwrap().trim_end_matches("ms").parse().unwrap();
        requested.map(millis).collect()
    }
}

/// Returns a URL that no server listens on.
async fn nobody() -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    format!("http://{}", listener.local_addr().unwrap())
}

/// Returns a client whose deadlines only end a test that hangs.
fn client(endpoints: &[&str]) -> Client {
    limited(endpoints, Duration::from_secs(100), Duration::from_secs(20))
}

/// Returns a client for a call that must run into its deadline.
fn hasty(endpoints: &[&str]) -> Client {
    limited(endpoints, Duration::from_secs(2), Duration::from_secs(2))
}

/// Returns a client for a call whose attempts must run into their deadlines.
fn restless(endpoints: &[&str]) -> Client {
    limited(endpoints, Duration::from_secs(100), Duration::from_secs(1))
}

fn limited(endpoints: &[&str], timeout: Duration, attempt: Duration) -> Client {
    let options = Options {
        timeout,
        attempt,
        pause_first: Duration::from_millis(2),
        pause_max: Duration::from_millis(10),
        ..Options::default()
    };
    Client::new(endpoints, options).unwrap()
}

#[tokio::test]
async fn an_endpoint_that_refuses_connections_is_passed_over() {
    let good = Node::start(vec![stored()]).await;
    let client = client(&[&nobody().await, &good.url]);
    for _ in 0..2 {
        assert_eq!(client.put(&Put::new("a", "v")).await.unwrap().attempts, 1);
    }
    assert_eq!(good.count(), 2);
}

#[tokio::test]
async fn a_last_attempt_with_too_little_time_does_not_hide_the_cause() {
    let node = Node::start(vec![Act::HangUp, Act::Silence]).await;
    let failed = hasty(&[&node.url]).get("a").await.unwrap_err().to_string();
    assert!(failed.contains("broke"), "{failed}");
    assert_eq!(node.count(), 2);
}

#[tokio::test]
async fn without_keys_a_write_in_doubt_is_not_sent_again() {
    let node = Node::start(vec![busy(), Act::HangUp, stored()]).await;
    let client = client(&[&node.url]);
    let keyless = client.with(Options {
        keys: false,
        ..client.options()
    });
    let told = keyless.put(&Put::new("a", "v")).await;
    assert!(matches!(told, Err(Error::Unknown(_))), "{told:?}");
    assert_eq!(node.header("idempotency-key"), [None, None]);
}

#[tokio::test]
async fn a_success_that_cannot_be_read_is_no_proof() {
    let node = Node::start(vec![answer(201, "<html>")]).await;
    let told = hasty(&[&node.url]).put(&Put::new("a", "v")).await;
    assert!(matches!(told, Err(Error::Unknown(_))), "{told:?}");
}

#[tokio::test]
async fn a_silent_endpoint_costs_no_attempt_if_another_one_answers() {
    let silent = Node::start(vec![Act::Silence]).await;
    let good = Node::start(vec![stored()]).await;
    let both = client(&[&silent.url, &good.url]);
    for _ in 0..2 {
        assert_eq!(both.put(&Put::new("a", "v")).await.unwrap().attempts, 1);
    }
    assert_eq!((silent.count(), good.count()), (0, 2));
    let told = hasty(&[&silent.url]).put(&Put::new("a", "v")).await;
    assert!(matches!(told, Err(Error::Unknown(_))), "{told:?}");
}

#[tokio::test]
async fn a_node_that_falls_silent_costs_one_attempt_and_not_the_whole_call() {
    let fading = Node::start(vec![stored(), Act::Silence]).await;
    let good = Node::start(vec![stored()]).await;
    let both = restless(&[&fading.url, &good.url]);
    both.put(&Put::new("a", "v")).await.unwrap();
    assert_eq!(both.put(&Put::new("a", "v")).await.unwrap().attempts, 2);
    assert_eq!((fading.count(), good.count()), (2, 1));
}

#[tokio::test]
async fn a_backup_waits_for_a_node_that_can_make_it() {
    let node = Node::start(vec![busy(), Act::HangUp, busy(), answer(200, "backup")]).await;
    let mut download = client(&[&nobody().await, &node.url])
        .backup()
        .await
        .unwrap();
    assert_eq!(download.next().await.unwrap().unwrap(), "backup");
    assert_eq!(node.count(), 4);
    let refused = answer(
        400,
        r#"{"status":400,"code":"unknown_parameter","outcome":"not_applied"}"#,
    );
    let node = Node::start(vec![refused]).await;
    let told = client(&[&node.url]).backup().await;
    assert!(matches!(told, Err(Error::Rejection(_))), "{told:?}");
    let told = hasty(&[&nobody().await]).backup().await;
    assert!(matches!(told, Err(Error::Unavailable(_))), "{told:?}");
}

#[tokio::test]
async fn the_deadline_is_passed_on_and_shrinks() {
    let node = Node::start(vec![Act::Silence, Act::Silence, stored()]).await;
    let client = limited(&[&node.url], Duration::from_secs(6), Duration::from_secs(1));
    client.put(&Put::new("a", "v")).await.unwrap();
    let told = node.timeouts();
    // The third attempt gets the remaining time. Each timeout sent to the node is slightly shorter than the time that
    // the client waits.
    assert!((500..1000).contains(&told[0]), "{told:?}");
    assert!((1000..2000).contains(&told[1]), "{told:?}");
    assert!(told[2] < 3000, "{told:?}");
}

#[tokio::test]
async fn an_absent_account_is_an_answer_to_a_read() {
    let absent = answer(
        404,
        r#"{"status":404,"code":"account_not_found","outcome":"not_applied","index":"7"}"#,
    );
    let node = Node::start(vec![absent, answer(200, "[]")]).await;
    let client = client(&[&node.url]);
    assert!(client.account_state("a").await.unwrap().is_none());
    let told = client.account_state("a").await;
    assert!(matches!(told, Err(Error::Protocol(_))), "{told:?}");
}

#[tokio::test]
async fn minor_units_lose_their_name_only_for_a_node_that_refuses_it() {
    let unknown = answer(
        400,
        r#"{"status":400,"code":"unknown_field","outcome":"not_applied",
            "errors":[{"code":"unknown_field","pointer":"/credit_limit_minor"}]}"#,
    );
    let unnamed = answer(
        400,
        r#"{"status":400,"code":"invalid_value","outcome":"not_applied",
            "errors":[{"detail":"5 has no decimal point. The field credit_limit_minor takes minor units"}]}"#,
    );
    // The leader has been upgraded after the first attempt.
    let node = Node::start(vec![unknown, unnamed, answer(200, "{}")]).await;
    let limit = Amount::minor_units(5).field("credit_limit");
    let ask = Ask::patch("/v1/accounts/a", &limit, Repeat::ById);
    client(&[&node.url]).ask(&ask).await.unwrap();
    let [named, bare] = [r#"{"credit_limit_minor":"5"}"#, r#"{"credit_limit":"5"}"#];
    let lengths = [named, bare, named].map(|body| Some(body.len().to_string()));
    assert_eq!(node.header("content-length"), lengths);
}
