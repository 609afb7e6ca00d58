//! Web applications on an origin of their own: those that the node names may read its answers, and nobody else.

use crate::support::{FakeNode, Reply, devnet, send, serve};
use std::net::SocketAddr;
use witan_rpc::server::Token;
use witan_rpc::*;

const SITE: &str = "https://app.example:8443";
const CALL: &str = r#"{"jsonrpc":"2.0","id":1,"method":"node_health"}"#;

/// What a browser asks before a page calls the node.
async fn ask(address: SocketAddr, origin: &str) -> Reply {
    let headers = format!(
        "Origin: {origin}\r\nAccess-Control-Request-Method: POST\r\nAccess-Control-Request-Headers: content-type\r\n"
    );
    send(address, "OPTIONS", "/", &headers, b"").await
}

/// The page's call itself.
async fn call(address: SocketAddr, origin: &str) -> Reply {
    let headers =
        format!("Origin: {origin}\r\nContent-Type: application/json\r\nContent-Length: {}\r\n", CALL.len());
    send(address, "POST", "/", &headers, CALL.as_bytes()).await
}

/// A header of an answer.
fn header<'a>(reply: &'a Reply, name: &str) -> Option<&'a str> {
    let named = |line: &'a str| {
        let (found, value) = line.split_once(": ")?;
        found.eq_ignore_ascii_case(name).then_some(value)
    };
    reply.head.lines().find_map(named)
}

fn reader(reply: &Reply) -> Option<&str> {
    header(reply, "access-control-allow-origin")
}

#[tokio::test]
async fn pages_of_a_site_that_the_node_names_may_call_it_and_read_the_answers() {
    let config = RpcConfig { hosts: vec!["App.example".into()], ..RpcConfig::default() };
    let network = serve(FakeNode::default(), config).await;
    let address = network.server.local_addr();
    let asked = ask(address, SITE).await;
    assert_eq!((asked.status, reader(&asked)), (204, Some(SITE)));
    assert_eq!(header(&asked, "access-control-allow-methods"), Some("POST"));
    assert_eq!(
        header(&asked, "access-control-allow-headers"),
        Some("authorization, content-type, traceparent, tracestate")
    );
    let called = call(address, SITE).await;
    assert_eq!((called.status, reader(&called)), (200, Some(SITE)));
    assert_eq!(called.json()["result"]["live"], true);
    let probed = send(address, "GET", "/readyz", &format!("Origin: {SITE}\r\n"), b"").await;
    assert_eq!((probed.status, reader(&probed)), (200, Some(SITE)));
    for reply in [asked, called, probed] {
        assert_eq!(header(&reply, "vary"), Some("origin"), "a cache keeps it for no other site");
        assert_eq!(header(&reply, "access-control-allow-credentials"), None);
    }
    assert_eq!(ask(address, "https://other.example").await.status, 403);
}

#[tokio::test]
async fn no_page_of_another_origin_may_read_answers_unless_its_site_is_named() {
    let network = serve(FakeNode::default(), RpcConfig::default()).await;
    let address = network.server.local_addr();
    for origin in ["https://app.example", "http://localhost:5173", "http://app.localhost", "null"] {
        let asked = ask(address, origin).await;
        assert_eq!((asked.status, reader(&asked)), (403, None), "{origin}");
        let why = asked.json()["error"].as_str().unwrap().to_owned();
        assert!(why.contains("rpc.hosts"), "{why}");
        assert_eq!(reader(&call(address, origin).await), None, "{origin}");
    }
    let plain = send(address, "OPTIONS", "/", "", b"").await;
    assert_eq!((plain.status, reader(&plain)), (405, None), "no page asks");
}

#[tokio::test]
async fn on_a_devnet_local_pages_may_read_answers_and_no_others() {
    let network = devnet().await;
    let address = network.server.local_addr();
    for site in ["localhost:5173", "localhost", "127.0.0.1:3000", "[::1]:8080", "App.LocalHost.:1"] {
        let origin = format!("http://{site}");
        let (asked, called) = (ask(address, &origin).await, call(address, &origin).await);
        assert_eq!((asked.status, reader(&asked)), (204, Some(origin.as_str())));
        assert_eq!((called.status, reader(&called)), (200, Some(origin.as_str())));
    }
    for origin in [SITE, "http://localhost.example", "http://notlocalhost", "http://192.0.2.1", "null"] {
        for reply in [ask(address, origin).await, call(address, origin).await] {
            assert_eq!((reply.status, reader(&reply)), (403, None), "{origin}");
        }
    }
}

#[tokio::test]
async fn a_node_named_by_any_host_shows_its_answers_to_any_site_but_not_to_pages_of_none() {
    let config = RpcConfig { hosts: vec!["*".into()], ..RpcConfig::default() };
    let network = serve(FakeNode::default(), config).await;
    let address = network.server.local_addr();
    assert_eq!(reader(&ask(address, SITE).await), Some(SITE), "named, since * may be kept by a cache");
    assert_eq!(reader(&ask(address, "null").await), None);
}

#[tokio::test]
async fn a_page_is_asked_for_the_token_only_when_it_calls() {
    let token = Some(Token::parse("a-token-of-many-characters").unwrap());
    let config = RpcConfig { hosts: vec!["app.example".into()], token, ..RpcConfig::default() };
    let network = serve(FakeNode::default(), config).await;
    let address = network.server.local_addr();
    assert_eq!(ask(address, SITE).await.status, 204, "browsers ask without it");
    let called = call(address, SITE).await;
    assert_eq!((called.status, reader(&called)), (401, Some(SITE)), "and the page can read why not");
}
