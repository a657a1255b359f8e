//! Lets a release continue the extra log of the release before it. Only such a log has the entry that begins a cluster version, and the
//! new commands on data of the old one.

use quorate_test_support::cluster::Cluster;
use serde_json::{Value, json};

use super::audits;
use super::fixture::{Backup, CENTURY, Fixture, copy, remove_derived, start};
use super::responses::{response, write};

/// The first day that the close of the old cluster version leaves open.
const FIRST_OPEN_DAY: &str = "2025-02-01";

fn before_upgrade() -> [Value; 3] {
    let fee = json!({ "account": "fees", "share": "10%" });
    [
        json!({ "id": "old-hold", "postings": [{ "kind": "hold", "debit_account": "bank", "credit_account": "shop", "amount": "20.00", "expires_in": CENTURY }] }),
        json!({ "id": "old-sale", "postings": [{ "debit_account": "bank", "credit_account": "shop", "amount": "9.00", "fee": fee }] }),
        json!({ "id": "old-part", "postings": [{ "kind": "refund", "of": "old-sale/1", "amount": "3.00" }] }),
    ]
}

fn after_upgrade() -> [Value; 3] {
    [
        json!({ "id": "new-raise", "postings": [{ "kind": "adjust", "of": "old-hold", "change": "5.00" }] }),
        json!({ "id": "new-bill", "postings": [{ "kind": "capture", "of": "old-hold", "amount": "26.00", "excess": true }] }),
        json!({ "id": "new-rest", "postings": [{ "kind": "refund", "of": "old-sale" }] }),
    ]
}

/// Writes the extra log of `fixture`.
pub(super) fn write_extra(fixture: &Fixture) {
    // A segment of the usual size would be most of the folder.
    let mut cluster = Cluster::empty_with(&["--log-segment-bytes=16KiB"]);
    let own = cluster.data_dir(1);
    copy(&fixture.previous().extra().node(), &own);
    start(&mut cluster);
    let mut requests = Vec::new();
    let mut post = |transactions: [Value; 3]| {
        for body in transactions {
            write(&cluster, "POST transactions", &body);
            requests.push(json!({ "list": "transactions", "body": body }));
        }
    };
    post(before_upgrade());
    let close = json!({ "before": FIRST_OPEN_DAY, "time_zone": "UTC" });
    write(&cluster, "PUT ledgers/usd/close", &close);
    write(&cluster, "POST cluster/upgrade", &json!({}));
    post(after_upgrade());
    // The repeated close gets the digest that the first one could not have.
    audits::close(&cluster, "usd", FIRST_OPEN_DAY);
    let limit = json!({ "limits": { "debits_must_not_exceed_credits": true }, "metadata": { "personal.owner": "Ann" } });
    write(&cluster, "PATCH accounts/shop", &limit);

    let file = format!("/v1/ledgers/usd/closes/{FIRST_OPEN_DAY}");
    let paths = [
        "/v1/transfers/old-hold/steps",
        "/v1/transactions/new-rest",
        "/v1/accounts/shop",
        "/v1/ledgers/usd/close",
        &file,
    ];
    let answers = paths.map(|path| response(&cluster, path));
    let scratch = tempfile::tempdir().expect("a temporary directory");
    let backup = Backup {
        path: scratch.path().join("backup.tar"),
        key_file: None,
    };
    backup.save(&cluster);
    let summary = backup.verified();
    assert!(cluster.terminate(1).success());

    let extra = fixture.extra();
    copy(&own, &extra.node());
    remove_derived(&extra.node());
    extra.keep_expected(&json!({
        "answers": answers,
        "requests": requests,
        "backup": { "index": summary["index"], "digest": summary["digest"] },
    }));
}
