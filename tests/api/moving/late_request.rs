//! The last request of a killed import can arrive while the next import reads the cluster.

use std::sync::Arc;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::OnceCell;

use super::{Cluster, folder};
use crate::cli::expect;
use crate::nodes::run;

const ACCOUNTS: &str = "id,ledger,debits_must_not_exceed_credits\nbank,usd,f\nann,usd,t\n";
const BALANCES: &str =
    "id,ledger,debits_must_not_exceed_credits,balance\nbank,usd,f,-70.00\nann,usd,t,70.00\n";
const FIRST: &str = "id,date,debit_account,credit_account,amount\nin,2025-03-01,bank,ann,100.00\n";
const SECOND: &str = "out,2025-03-02,ann,bank,30.00\n";

/// Relays `client` to the node. Before the first request for the list of transactions, another import posts the first row.
async fn relay(client: TcpStream, node: String, other_import: Arc<OnceCell<()>>) {
    let (mut from_node, mut to_node) = TcpStream::connect(&node).await.unwrap().into_split();
    let (mut from_client, mut to_client) = client.into_split();
    tokio::spawn(async move { tokio::io::copy(&mut from_node, &mut to_client).await });
    let mut buffer = vec![0; 1 << 16];
    while let Ok(len @ 1..) = from_client.read(&mut buffer).await {
        if buffer[..len].starts_with(b"GET /v1/transactions") {
            let post_first_row = async || {
                let books = folder(ACCOUNTS, FIRST);
                let line = format!("books import {}", books.path().display());
                expect(&format!("http://{node}"), 0, &line).await;
            };
            other_import.get_or_init(post_first_row).await;
        }
        to_node.write_all(&buffer[..len]).await.unwrap();
    }
}

#[test]
fn a_transaction_that_arrives_after_the_balances_were_read_counts_once() {
    run(async {
        let cluster = Cluster::new().await;
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let (node, other_import) = (cluster.nodes.addresses[0].to_string(), Arc::default());
        tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                tokio::spawn(relay(client, node.clone(), Arc::clone(&other_import)));
            }
        });
        let books = folder(BALANCES, format!("{FIRST}{SECOND}"));
        let line = format!(
            "books import {} -o json --timeout 100s",
            books.path().display()
        );
        let tally = expect(&url, 0, &line).await.json();
        assert_eq!(
            [&tally["transactions"], &tally["exists"], &tally["forced"]],
            [2, 1, 0]
        );
        cluster.nodes.end().await;
    });
}
