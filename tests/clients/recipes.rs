//! The Rust recipes of `docs/clients.md` as one program. `tests/clients/client-check.sh` compares it with that page, and runs it.

#![expect(clippy::print_stdout, reason = "the recipes show their results")]

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_client::kv::{Condition, Put};
use quorate_client::ledgers::*;
use quorate_client::{Client, Error, Options};

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let endpoints = std::env::var("QUORATE_ENDPOINTS")?;
    let nodes: Vec<&str> = endpoints.split(',').collect();
    let q = Client::new(&nodes, Options::default())?;
    let usd = NewLedger {
        id: "usd".into(),
        asset: "USD".into(),
        scale: 2,
    };
    q.create_ledger(&usd).await?;
    for id in ["bank", "shop", "fees", "alice"] {
        let limits = Limits {
            debits_must_not_exceed_credits: id == "alice",
            ..Limits::default()
        };
        let account = NewAccount {
            id: id.into(),
            ledger: "usd".into(),
            code: 0,
            limits,
        };
        println!("{}", q.create_account(&account).await?.value.row.id);
    }

    let transfer = |id: &str, debit: &str, credit: &str, amount: u128| NewTransfer {
        id: id.into(),
        debit_account: debit.into(),
        credit_account: credit.into(),
        amount,
        code: 0,
        linked: false,
        metadata: BTreeMap::new(),
    };
    let deposit = transfer("deposit-1", "bank", "alice", 10000);
    for _ in 0..2 {
        let is_new = q.transfer(&deposit).await?.is_new();
        println!("{}", if is_new { "created" } else { "exists" });
    }

    match q
        .transfer(&transfer("order-1", "alice", "shop", 25000))
        .await
    {
        Ok(_) => println!("paid"),
        Err(Error::Rejection(refusal)) => println!("{}", refusal.problem.code),
        Err(Error::Unknown(_)) => println!("send the same transfer again"),
        Err(error) => println!("not paid: {error}"),
    }

    let step = |id: &str, kind: StepKind| NewStep {
        id: id.into(),
        kind,
        code: 0,
        metadata: BTreeMap::new(),
    };
    let hold = StepKind::Hold {
        debit_account: "alice".into(),
        credit_account: "shop".into(),
        amount: 6000,
        expires_in: Some("3600s".into()),
    };
    q.step(&step("order-2", hold)).await?;
    let capture = StepKind::Capture {
        of: "order-2".into(),
        amount: Some(4750),
        keep: false,
    };
    q.step(&step("order-2-paid", capture)).await?;
    let held = q.transfer_by_id("order-2").await?.ok_or("no hold")?;
    println!("{}", held.value.status);

    let posting = |debit: &str, credit: &str, amount: u128| Posting::Transfer {
        debit_account: debit.into(),
        credit_account: credit.into(),
        amount,
        code: 0,
    };
    let postings = vec![posting("alice", "shop", 2000), posting("shop", "fees", 60)];
    let order = NewTransaction {
        id: "order-3".into(),
        metadata: BTreeMap::new(),
        postings,
    };
    for posted in q.transaction(&order).await?.value.row.postings {
        println!("{}", posted.id);
    }

    let refund = StepKind::Refund {
        of: "order-2-paid".into(),
        amount: Some(500),
    };
    q.step(&step("return-2", refund)).await?;
    let alice = q.account("alice").await?.ok_or("no account")?;
    println!("{}", alice.value.balance.display);

    let mut range = Range::default();
    loop {
        let page = q.statement("alice", Some("2020-01-01"), None, &range);
        let page = page.await?.ok_or("no account")?.value;
        for line in page.data {
            println!("{} {}", line.kind, line.balance);
        }
        range.cursor = page.next_cursor;
        if range.cursor.is_none() {
            break;
        }
    }

    let mut feed = q.feed(Some("usd"), Some("0"));
    loop {
        let event = feed.next().await?;
        if event.name == "refund" {
            println!("{}", event.data["id"].as_str().ok_or("no id")?);
            break;
        }
    }

    let first = Put::new("config/mode", "slow").only_if(Condition::Absent);
    let tag = q.put(&first).await?.value.tag;
    let index = q.keys("config/", &Range::default()).await?.index;
    let second = Put::new("config/mode", "fast").only_if(Condition::At(tag));
    q.put(&second).await?;
    let mut watch = q.watch("config/", Some(&index.to_string()));
    loop {
        let event = watch.next().await?;
        if event.name == "put" {
            println!("{}", event.data["value"].as_str().ok_or("no value")?);
            break;
        }
    }

    let lock = q.lock("nightly", Duration::from_secs(10)).await?;
    q.put(&Put::new("report", lock.revision().to_string()))
        .await?;
    lock.release().await?;
    println!("done");
    Ok(())
}
