//! A program outside the workspace that makes one payment with `quorate-client`.
//! `tests/install/rust-client.sh` writes its manifest, builds it and runs it.

use quorate_client::transactions::{NewPosting, TransactionTerms};
use quorate_client::{Amount, Client, Options};

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let node = std::env::var("QUORATE_ENDPOINTS")?;
    let client = Client::new(&[node.as_str()], Options::default())?;
    let transfer = NewPosting::transfer("bank", "alice", "12.50".parse::<Amount>()?);
    client.post(&TransactionTerms::new("order-77", transfer)).await?;
    Ok(())
}
