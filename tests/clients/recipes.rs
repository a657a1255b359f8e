//! The Rust recipes of `docs/clients.md` as one program. `tests/clients/client-check.sh` compares it with that page, and runs it.

#![expect(clippy::print_stdout, reason = "the recipes show their results")]

use std::time::Duration;

use quorate_client::accounts::AccountTerms;
use quorate_client::events::EventKind;
use quorate_client::kv::{Condition, Put};
use quorate_client::ledgers::{Limits, NewLedger, Range};
use quorate_client::transactions::{Fee, NewPosting, TransactionTerms};
use quorate_client::{Amount, Client, Error, Options};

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
    q.create_ledger_in(&usd, "America/New_York").await?;
    for id in ["bank", "shop", "fees", "alice"] {
        let limits = Limits {
            debits_must_not_exceed_credits: id == "alice",
            ..Limits::default()
        };
        let terms = AccountTerms::new(id, "usd").limits(limits);
        println!("{}", q.open_account(&terms).await?.id);
    }

    let amount: Amount = "100.00".parse()?;
    let deposit = TransactionTerms::new("deposit-1", NewPosting::transfer("bank", "alice", amount));
    for _ in 0..2 {
        let is_new = q.post(&deposit).await?.is_new();
        println!("{}", if is_new { "created" } else { "exists" });
    }

    let order = NewPosting::transfer("alice", "shop", "250.00".parse::<Amount>()?);
    match q.post(&TransactionTerms::new("order-1", order)).await {
        Ok(_) => println!("paid"),
        Err(error) if error.is_unauthorized() => return Err(error.into()),
        Err(Error::Rejection(refusal)) => println!("{}", refusal.problem.code),
        Err(Error::Unknown(_)) => println!("send the same transfer again"),
        Err(error) => println!("not paid: {error}"),
    }

    let hold = NewPosting::hold("alice", "shop", "40.00".parse::<Amount>()?);
    let hold = hold.expires_in(Duration::from_secs(3600));
    q.post(&TransactionTerms::new("order-2", hold)).await?;
    let more = NewPosting::adjust("order-2").raise_by("20.00".parse()?);
    q.post(&TransactionTerms::new("order-2-more", more)).await?;
    let capture = NewPosting::capture("order-2").amount("47.50".parse()?);
    q.post(&TransactionTerms::new("order-2-paid", capture))
        .await?;
    let held = q.transfer_state("order-2").await?.ok_or("no hold")?;
    println!("{}", held.status());

    let posting = NewPosting::transfer("alice", "shop", "20.00".parse::<Amount>()?);
    let order = TransactionTerms::new("order-3", posting.fee(Fee::to("fees").share("3%")));
    for posted in &q.post(&order).await?.postings {
        println!("{}", posted.id);
    }

    let refund = NewPosting::refund("order-2-paid").amount("5.00".parse()?);
    q.post(&TransactionTerms::new("return-2", refund)).await?;
    let alice = q.account_state("alice").await?.ok_or("no account")?;
    println!("{}", alice.balance.display);

    let mut lines = q.statement_lines("alice", Some("2020-01-01".into()), None);
    while let Some(line) = lines.next().await? {
        println!("{} {}", line.kind, line.balance);
    }

    let mut feed = q.feed(Some("usd"), Some("0"));
    loop {
        if let EventKind::Refund(refund) = feed.next().await?.kind()? {
            println!("{}", refund.id);
            break;
        }
    }

    let first = Put::new("config/mode", "slow").only_if(Condition::Absent);
    let tag = q.put(&first).await?.value.tag;
    let listing = q.all_keys("config/").page(&Range::default()).await?;
    let second = Put::new("config/mode", "fast").only_if(Condition::At(tag));
    q.put(&second).await?;
    let mut watch = q.watch("config/", Some(&listing.watch_since()));
    loop {
        if let EventKind::Put(record) = watch.next().await?.kind()? {
            let value = record.bytes().ok_or("no value")?;
            println!("{}", String::from_utf8_lossy(&value));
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
