//! The clock of the cluster decides which day is today, and not that of the command.

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use crate::cli::{expect, file, prepared};
use crate::nodes::run;

const NOW: &[u8] = b"\r\ndate: Sat, 01 Mar 2025 12:00:00 GMT";

/// Relays `client` to the node, whose responses then show the time [`NOW`].
async fn relay(mut client: TcpStream, node: String) {
    let mut node = TcpStream::connect(&node).await.unwrap();
    let ((mut from_node, mut to_node), (mut from_client, mut to_client)) =
        (node.split(), client.split());
    let responses = async {
        let mut buffer = vec![0; 1 << 16];
        while let Ok(len @ 1..) = from_node.read(&mut buffer).await {
            let mut places = buffer[..len].windows(NOW.len());
            if let Some(place) = places.position(|line| line.starts_with(b"\r\ndate: ")) {
                buffer[place..place + NOW.len()].copy_from_slice(NOW);
            }
            to_client.write_all(&buffer[..len]).await.unwrap();
        }
    };
    tokio::select! {
        () = responses => {}
        _ = tokio::io::copy(&mut from_client, &mut to_node) => {}
    }
}

#[test]
fn only_a_row_of_the_day_of_the_cluster_needs_no_date() {
    run(async {
        let (nodes, _) = prepared().await;
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (url, node) = (
            format!("http://{}", listener.local_addr().unwrap()),
            nodes.addresses[0].to_string(),
        );
        tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                tokio::spawn(relay(client, node.clone()));
            }
        });
        let rows = "id,date,debit_account,credit_account,amount\ntoday,2025-03-01,bank,users:alice,1.00\nother,2025-03-02,bank,users:alice,1.00\n";
        let (_dir, path) = file("t.csv", rows);
        expect(&url, 0, &format!("transfer batch {path} --timeout 100s")).await;
        for (id, date) in [("today", None), ("other", Some("2025-03-02"))] {
            let transfer = nodes.get(1, &format!("/v1/transfers/{id}")).await.json();
            assert_eq!(transfer["metadata"]["date"].as_str(), date, "{id}");
        }
        nodes.end().await;
    });
}
