//! The client of several nodes, in the cases that the table in `clients/cases` does not cover.

use crate::support::{FakeNode, Network, devnet, put, serve};
use std::time::Duration;
use tokio::net::{TcpListener, TcpStream};
use witan_rpc::client::PROBE_TIMEOUT;
use witan_rpc::server::Token;
use witan_rpc::*;

const TIMEOUT: Duration = Duration::from_secs(60);

async fn refusing(refusal: RpcError) -> Network {
    serve(FakeNode { refusal: Some(refusal), ..FakeNode::default() }, RpcConfig::default()).await
}

/// A port whose connections are established and never served.
async fn frozen(scheme: &str) -> (TcpListener, Client) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let roots = TrustRoots::from_pem(include_str!("../certificates/first.pem")).unwrap();
    let url = format!("{scheme}://{}", listener.local_addr().unwrap());
    (listener, Client::with_options(&url, &ClientOptions::default().roots(Some(roots))).unwrap())
}

async fn submit(nodes: [&Client; 2]) -> Result<TxStatusView, WriteError> {
    let client = Client::with_failover(nodes.map(Client::clone)).unwrap();
    client.submit_and_wait(&put("k", b"v", 1), Wait::Accepted, TIMEOUT).await
}

#[tokio::test]
async fn a_request_behind_an_unfinished_handshake_is_not_in_doubt() {
    let other = refusing(RpcError::rejected(Rejection::NotPermitted, "")).await;
    let (_listener, in_handshake) = frozen("https").await;
    assert!(matches!(submit([&in_handshake, &other.client]).await, Err(WriteError::Refused(_))));
    let (_listener, sent) = frozen("http").await;
    assert!(matches!(submit([&sent, &other.client]).await, Err(WriteError::Unknown(..))));
}

#[tokio::test]
async fn only_an_expiry_ends_the_doubt_about_an_earlier_attempt() {
    let stopping =
        refusing(RpcError::NotReady { reason: NotReady::Syncing, detail: "stopping".into() }).await;
    let full = refusing(RpcError::rejected(Rejection::QuotaExceeded, "")).await;
    assert!(matches!(submit([&stopping.client, &full.client]).await, Err(WriteError::Unknown(..))));
    let expired = refusing(RpcError::rejected(Rejection::Expired, "")).await;
    assert!(matches!(submit([&stopping.client, &expired.client]).await, Err(WriteError::Refused(_))));
}

#[tokio::test]
async fn a_rejection_moves_on_only_if_it_may_be_one_nodes_alone() {
    for (rejection, moves_on) in [(Rejection::LowDisk, true), (Rejection::NotPermitted, false)] {
        let (first, second) = (refusing(RpcError::rejected(rejection, "")).await, devnet().await);
        assert_eq!(submit([&first.client, &second.client]).await.is_ok(), moves_on);
        assert_eq!(second.node.submitted.lock().unwrap().len(), usize::from(moves_on));
    }
}

#[tokio::test]
async fn a_single_submission_goes_to_one_node() {
    let (first, second) = (refusing(RpcError::MempoolFull { retry_after_ms: 1 }).await, devnet().await);
    let client = Client::with_failover([first.client.clone(), second.client.clone()]).unwrap();
    client.submit(&put("k", b"v", 1), Wait::Accepted, TIMEOUT).await.unwrap_err();
    assert!(second.node.submitted.lock().unwrap().is_empty());
}

#[tokio::test]
async fn links_that_are_slower_than_the_first_probe_still_work() {
    let network = devnet().await;
    let (listener, slow) = frozen("http").await;
    let node = network.server.local_addr();
    tokio::spawn(async move {
        while let Ok((mut client, _)) = listener.accept().await {
            tokio::spawn(async move {
                tokio::time::sleep(2 * PROBE_TIMEOUT).await;
                tokio::io::copy_bidirectional(&mut client, &mut TcpStream::connect(node).await?).await
            });
        }
    });
    Client::with_failover([slow.clone(), slow]).unwrap().health().await.unwrap();
}

#[tokio::test]
async fn a_nodes_token_is_found_under_any_spelling_of_its_url_and_for_no_other() {
    const TOKEN: &str = "a-token-of-many-characters";
    let config = RpcConfig { token: Some(Token::parse(TOKEN).unwrap()), ..RpcConfig::default() };
    let network = serve(FakeNode::default(), config).await;
    let address = network.server.local_addr();
    for (url, is_its_own) in [
        (format!("HTTP://{address}/"), true),
        (format!("ws://{address}/ws"), true),
        (format!("https://{address}"), false),
        (format!("http://{address}/other"), false),
    ] {
        let options = ClientOptions::default().node_token(&url, TOKEN);
        let health = Client::with_options(&address.to_string(), &options).unwrap().health().await;
        assert_eq!(health.is_ok(), is_its_own, "{url}");
    }
}
