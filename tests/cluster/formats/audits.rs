//! The personal values and the digests of closes that cluster version 8 has added, and the effects that they must keep.

use quorate_test_support::cluster::{Cluster, PATIENCE};
use quorate_test_support::wait::wait_for;
use serde_json::{Value, json};

use super::marketplace::Age;
use super::responses::{check_repeated, post, response, write};

/// Creates the ledger, and the account that gets all dues.
pub(super) fn open(cluster: &Cluster) {
    let ledger =
        json!({ "id": "sek", "asset": "SEK", "scale": 2, "time_zone": "Europe/Stockholm" });
    write(cluster, "POST ledgers", &ledger);
    write(
        cluster,
        "POST accounts",
        &json!({ "id": "club", "ledger": "sek" }),
    );
}

/// The first day that the close of this age leaves open.
fn first_open_day(age: Age) -> &'static str {
    match age {
        Age::Archived => "2026-01-16",
        Age::Flushed => "2026-02-01",
        Age::Recent => "2026-02-02",
    }
}

fn file_of_close(before: &str) -> String {
    format!("/v1/ledgers/sek/closes/{before}")
}

fn member(age: Age) -> Value {
    let metadata = json!({ "personal.kept": "\u{c5}sa", "personal.erased": "555", "personal.replaced": "old" });
    json!({ "id": age.id("member"), "ledger": "sek", "metadata": metadata })
}

fn dues(age: Age) -> Value {
    // The file of a close escapes some of these characters, and not others.
    let metadata = json!({ "date": age.date(), "note": "\"\u{e5}\"\t\\", "personal.kept": "SE35", "personal.erased": "SE45" });
    json!({ "id": age.id("dues"), "debit_account": age.id("member"), "credit_account": "club", "amount": "250.00", "metadata": metadata })
}

fn change(cluster: &Cluster, path: &str, metadata: &Value) {
    write(
        cluster,
        &format!("PATCH {path}"),
        &json!({ "metadata": metadata }),
    );
}

/// Closes the days of a ledger, and returns the digest.
pub(super) fn close(cluster: &Cluster, ledger: &str, before: &str) -> String {
    let request = format!("PUT ledgers/{ledger}/close");
    wait_for("the digest of a close", PATIENCE, || {
        let close = write(cluster, &request, &json!({ "before": before }));
        close.json()["digest"].as_str().map(String::from)
    })
}

/// Adds a member with a payment, closes its day, and then erases and replaces some of their values.
pub(super) fn add_member(cluster: &Cluster, age: Age) {
    write(cluster, "POST accounts", &member(age));
    write(cluster, "POST transfers", &dues(age));
    close(cluster, "sek", first_open_day(age));
    let account = format!("accounts/{}", age.id("member"));
    change(
        cluster,
        &account,
        &json!({ "personal.erased": null, "personal.replaced": "new" }),
    );
    let transfer = format!("transfers/{}", age.id("dues"));
    change(cluster, &transfer, &json!({ "personal.erased": null }));
}

/// Waits until the node has wiped all erasures so far. Its wipes must be frequent.
pub(super) fn wait_wiped(cluster: &Cluster) {
    wait_for("a wipe", PATIENCE, || {
        (response(cluster, "/v1/wipes")["body"]["nodes"][0]["clean"] == true).then_some(())
    });
}

/// The requests whose responses are kept.
pub(super) fn questions() -> Vec<String> {
    let of_member = |age: Age| {
        [
            format!("/v1/accounts/{}", age.id("member")),
            format!("/v1/accounts/{}/history", age.id("member")),
            format!("/v1/transfers/{}", age.id("dues")),
            format!("/v1/transfers/{}/history", age.id("dues")),
            file_of_close(first_open_day(age)),
        ]
    };
    let lists = ["/v1/ledgers/sek/close", "/v1/feed?since=0&ledger=sek"];
    let of_members = Age::ALL.into_iter().flat_map(of_member);
    of_members.chain(lists.map(String::from)).collect()
}

/// A repetition brings no value back, the others can still be erased, and the closes of the release keep their files and their chain.
pub(super) fn check_effects(cluster: &Cluster) {
    for age in Age::ALL {
        check_repeated(cluster, "accounts", &member(age));
        check_repeated(cluster, "transfers", &dues(age));
        let path = format!("transfers/{}", age.id("dues"));
        let erasable = || response(cluster, &format!("/v1/{path}"))["body"]["erasable"].take();
        assert_eq!(erasable(), json!(["personal.kept"]));

        let file = || response(cluster, &file_of_close(first_open_day(age)));
        let released = file();
        change(cluster, &path, &json!({ "personal.kept": null }));
        assert_eq!(erasable(), Value::Null);
        assert_eq!(file(), released);

        let edit = json!({ "metadata": { "note": "other" } }).to_string();
        let refused = cluster.ask(1, "PATCH", &format!("/v1/{path}"), &edit);
        assert_eq!(refused.expect("a response").field("code"), "date_closed");
    }
    let mut late = dues(Age::Recent);
    late["id"] = json!("late-dues");
    assert_eq!(
        post(cluster, "transfers", &late).field("code"),
        "date_closed"
    );

    let released = close(cluster, "sek", first_open_day(Age::Recent));
    close(cluster, "sek", "2026-03-01");
    let next = response(cluster, &file_of_close("2026-03-01"));
    let lines = next["body"].as_str().expect("a file");
    assert!(
        lines.contains(&format!(r#""previous":"{released}""#)),
        "{lines}"
    );
}
