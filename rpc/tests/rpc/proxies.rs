//! Rate limits behind a trusted proxy. The tests play the proxy.

use crate::socket::Socket;
use crate::support::FakeNode;
use serde_json::{Value, json};
use std::sync::Arc;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpStream;
use witan_rpc::server::{Tokens, start_with_tokens};
use witan_rpc::{RpcConfig, RpcServer};

/// Calls in a row, of which a limit of one a second refuses some.
const CALLS: usize = 50;

async fn serve(trusted: &str, devnet: bool) -> RpcServer {
    let config = RpcConfig { devnet, calls_per_second: 1, ..RpcConfig::default() };
    let proxies = vec![trusted.parse().unwrap()];
    start_with_tokens(config, proxies, None, Tokens::default(), Arc::new(FakeNode::default())).await.unwrap()
}

fn is_limited(answer: &Value) -> bool {
    answer["error"]["data"]["reason"] == "RATE_LIMITED"
}

/// Makes [`CALLS`] calls on one connection, each with its own headers, and counts those that are refused.
async fn refused(server: &RpcServer, headers: impl Fn(usize) -> String) -> usize {
    let mut socket = BufReader::new(TcpStream::connect(server.local_addr()).await.unwrap());
    let body = json!({"jsonrpc": "2.0", "id": 1, "method": "node_version"}).to_string();
    let mut count = 0;
    for call in 0..CALLS {
        let head = "POST / HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json";
        let request = format!("{head}\r\n{}Content-Length: {}\r\n\r\n{body}", headers(call), body.len());
        socket.write_all(request.as_bytes()).await.unwrap();
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            assert_ne!(socket.read_line(&mut head).await.unwrap(), 0);
        }
        let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")).unwrap();
        let mut answer = vec![0; length.parse().unwrap()];
        socket.read_exact(&mut answer).await.unwrap();
        count += usize::from(is_limited(&serde_json::from_slice(&answer).unwrap()));
    }
    count
}

fn distinct_clients(call: usize) -> String {
    format!("X-Forwarded-For: 192.0.2.{call}\r\n")
}

#[tokio::test]
async fn each_request_on_a_connection_of_a_proxy_counts_for_its_own_client() {
    let server = serve("127.0.0.1/32", false).await;
    assert_eq!(refused(&server, distinct_clients).await, 0);
    assert_ne!(
        refused(&server, |call| format!("X-Forwarded-For: 203.0.113.{call}, 198.51.100.1\r\n")).await,
        0
    );
}

#[tokio::test]
async fn an_untrusted_peer_cannot_choose_its_address() {
    assert_ne!(refused(&serve("10.0.0.0/8", false).await, distinct_clients).await, 0);
}

#[tokio::test]
async fn a_forwarded_client_does_not_get_the_exemption_of_loopback() {
    let server = serve("127.0.0.1/32", true).await;
    assert_ne!(refused(&server, |_| "X-Forwarded-For: 127.0.0.1\r\n".into()).await, 0);
    assert_eq!(refused(&server, |_| String::new()).await, 0, "a direct call keeps it");
}

#[tokio::test]
async fn a_websocket_counts_for_the_client_that_opened_it() {
    let server = serve("127.0.0.1/32", true).await;
    let mut socket = Socket::connect_with(server.local_addr(), &distinct_clients(1)).await;
    let mut limited = false;
    for id in 0..CALLS {
        socket.send(id, "node_version", json!([])).await;
        limited |= is_limited(&socket.next().await.unwrap());
    }
    assert!(limited);
}
