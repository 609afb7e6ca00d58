//! The server accepts every legal spelling of its headers.

use crate::support::{FakeNode, Network, get, send, serve};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpStream;
use witan_rpc::RpcConfig;
use witan_rpc::server::Token;

const CALL: &str = r#"{"jsonrpc":"2.0","id":1,"method":"node_health"}"#;
const TOKEN: &str = "a-token-of-many-characters";

async fn start() -> Network {
    let (token, hosts) =
        (Some(Token::parse(TOKEN).unwrap()), vec!["node.example".into(), "dotted.example.".into()]);
    serve(FakeNode::default(), RpcConfig { token, hosts, ..RpcConfig::default() }).await
}

/// Sends a request with the usual headers, except those that `headers` names, and returns the final status.
async fn status(network: &Network, line: &str, headers: &str, body: &str) -> u16 {
    let mut request = format!("{line}\r\n");
    let usual = [
        ("Host", "localhost"),
        ("Content-Type", "application/json"),
        ("Authorization", &format!("Bearer {TOKEN}")),
    ];
    for (name, value) in usual {
        if !headers.to_lowercase().contains(&format!("{}:", name.to_lowercase())) {
            request += &format!("{name}: {value}\r\n");
        }
    }
    if !headers.contains("Transfer-Encoding") {
        request += &format!("Content-Length: {}\r\n", body.len());
    }
    raw(network, &format!("{request}{headers}\r\n\r\n{body}")).await
}

async fn raw(network: &Network, request: &str) -> u16 {
    let mut socket = TcpStream::connect(network.server.local_addr()).await.unwrap();
    socket.write_all(request.as_bytes()).await.unwrap();
    let mut lines = BufReader::new(socket).lines();
    loop {
        let line = lines.next_line().await.unwrap().unwrap();
        if line.starts_with("HTTP/") && !line.contains(" 100 ") {
            return line.split(' ').nth(1).unwrap().parse().unwrap();
        }
    }
}

#[tokio::test]
async fn calls_are_accepted_in_every_spelling() {
    let network = start().await;
    for headers in [
        "content-type:APPLICATION/JSON",
        "Content-Type: \tapplication/json ;  charset=\"UTF-8\" ",
        "Content-Type: application/json;",
        "Content-Type: application/json; profile=\"a;b,c\"; charset=us-ascii",
        "Content-Type: application/json-rpc; v=2",
        "Content-Type: application/jsonrequest",
        "Content-Encoding: identity",
        &format!("AUTHORIZATION: bEARER    {TOKEN} "),
        "Host: NODE.example.:443",
        "Host: dotted.example",
        "Host: localhost.:",
        "Host: 192.0.2.1:80\r\nOrigin: http://192.0.2.1",
        "Host: 192.0.2.1\r\nOrigin: HTTPS://192.0.2.1:443",
        "Host: [2001:DB8:0::1]\r\nOrigin: http://[2001:db8::1]",
        "Origin: https://Node.Example.",
        "Accept: text/html, */*;q=0.1\r\nAccept-Encoding: gzip, br",
        "Expect: 100-Continue",
        "Connection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\nHTTP2-Settings: AAMAAABk",
    ] {
        assert_eq!(status(&network, "POST / HTTP/1.1", headers, CALL).await, 200, "{headers}");
    }
    for line in ["POST / HTTP/1.0", "POST //?a=b HTTP/1.1", "POST http://node.example HTTP/1.1"] {
        assert_eq!(status(&network, line, "Connection: close", CALL).await, 200, "{line}");
    }
    let chunked = format!("1;a=b\r\n{{\r\n{:X}\r\n{}\r\n0\r\nTrailer: x\r\n\r\n", CALL.len() - 1, &CALL[1..]);
    assert_eq!(status(&network, "POST / HTTP/1.1", "Transfer-Encoding: Chunked", &chunked).await, 200);
    assert_eq!(raw(&network, "GET /livez HTTP/1.0\r\n\r\n").await, 200, "a load balancer's health check");
}

#[tokio::test]
async fn similar_headers_with_another_meaning_are_refused() {
    let network = start().await;
    for (headers, expected) in [
        ("Content-Type: text/plain; a=application/json", 415),
        ("Content-Type: application/json, text/plain", 415),
        ("Content-Type: application/jsonx", 415),
        ("Content-Encoding: GZIP", 415),
        (&format!("Authorization: Bearer{TOKEN}"), 401),
        (&format!("Authorization: Bearer {}", TOKEN.to_uppercase()), 401),
        ("Host: node.example.other.example", 403),
        ("Host: 192.0.2.1:8080\r\nOrigin: http://192.0.2.1", 403),
        ("Host: 192.0.2.1:80\r\nOrigin: https://192.0.2.1", 403),
    ] {
        assert_eq!(status(&network, "POST / HTTP/1.1", headers, CALL).await, expected, "{headers}");
    }
    assert_eq!(
        status(&network, "POST http://other.example/ HTTP/1.1", "Host: 127.0.0.1:80", CALL).await,
        403
    );
    assert_eq!(raw(&network, "GET /livez HTTP/1.0\r\nOrigin: https://other.example\r\n\r\n").await, 403);
    assert_eq!(raw(&network, "GET /livez HTTP/1.1\r\n\r\n").await, 403);
}

#[tokio::test]
async fn upgrades_are_accepted_in_every_spelling() {
    let network = start().await;
    for (path, headers) in [
        ("/ws", "Connection: keep-alive, UPGRADE\r\nUpgrade: WebSocket"),
        ("/ws/", "Connection: keep-alive\r\nConnection: ,upgrade\r\nUpgrade: h2c , websocket"),
        (
            "//ws",
            "connection:upgrade\r\nupgrade:websocket\r\nSec-WebSocket-Extensions: permessage-deflate; a=\"b\"",
        ),
    ] {
        let headers = format!(
            "{headers}\r\nsec-websocket-version:  13 \r\nsec-websocket-key: dGhlIHNhbXBsZSBub25jZQ=="
        );
        assert_eq!(status(&network, &format!("GET {path} HTTP/1.1"), &headers, "").await, 101, "{headers}");
    }
}

#[tokio::test]
async fn weak_and_wildcard_entity_tags_match() {
    let network = start().await;
    let address = network.server.local_addr();
    let head = get(address, "/ui/app.js").await.head;
    let tag = head.lines().find_map(|line| line.strip_prefix("etag: ")).unwrap();
    for value in [format!("W/{tag}"), "*".into(), format!("\"other\"\r\nIf-None-Match: {tag}")] {
        let reply = send(address, "GET", "/ui/app.js", &format!("If-None-Match: {value}\r\n"), b"").await;
        assert_eq!(reply.status, 304, "{value}");
    }
}
