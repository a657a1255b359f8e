//! A program outside the workspace that makes one payment with `quorate-client`.
//! `tests/install/rust-client.sh` writes its manifest, builds it and runs it.

use std::collections::BTreeMap;

use quorate_client::ledgers::NewTransfer;
use quorate_client::{Client, Options};

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let node = std::env::var("QUORATE_ENDPOINTS")?;
    let client = Client::new(&[node.as_str()], Options::default())?;
    let transfer = NewTransfer {
        id: "order-77".to_owned(),
        debit_account: "bank".to_owned(),
        credit_account: "alice".to_owned(),
        amount: 1250,
        code: 1,
        linked: false,
        metadata: BTreeMap::new(),
    };
    client.transfer(&transfer).await?;
    Ok(())
}
