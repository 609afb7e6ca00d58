//! HTTP routes of a node: status, media type and JSON fields of each.

use super::facts::{self, Facts};
use super::json_output::add_shape;
use crate::harness::network::DEADLINE;
use serde_json::Value;
use tokio::io::{
    AsyncBufReadExt as _, AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, BufReader,
};
use tokio::net::{TcpStream, UnixStream};
use witan_testnet::local::NodeEntry;

const CLOSE: &str = "Connection: close\r\n";
const UPGRADE: &str = "Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n\
    Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n";
const DISCOVER: &str = r#"{"jsonrpc":"2.0","id":1,"method":"rpc.discover"}"#;
/// Pages of the RPC port. One that answers 404 is not recorded, so a new route is appended here.
const PAGES: [&str; 6] = ["/livez", "/readyz", "/readyz/voting", "/openrpc.json", "/ui", "/ui/"];

pub(super) struct Response {
    status: u16,
    media_type: Option<String>,
    pub(super) body: String,
}

async fn exchange(
    stream: impl AsyncRead + AsyncWrite + Unpin,
    line: &str,
    headers: &str,
    body: &str,
) -> Response {
    let talk = async {
        let mut stream = BufReader::new(stream);
        let content = format!("Content-Type: application/json\r\nContent-Length: {}\r\n", body.len());
        let request = format!("{line} HTTP/1.1\r\nHost: localhost\r\n{headers}{content}\r\n{body}");
        stream.write_all(request.as_bytes()).await.unwrap();
        let (mut head, mut body) = (String::new(), String::new());
        while !head.ends_with("\r\n\r\n") {
            assert_ne!(stream.read_line(&mut head).await.unwrap(), 0, "{line}: no response");
        }
        let status = head.split(' ').nth(1).unwrap().parse().unwrap();
        if status != 101 {
            stream.read_to_string(&mut body).await.unwrap();
        }
        let head = head.to_lowercase();
        let media_type = head.lines().find_map(|line| line.strip_prefix("content-type: ")?.split(';').next());
        Response { status, media_type: media_type.map(str::to_owned), body }
    };
    tokio::time::timeout(DEADLINE, talk).await.expect("a response")
}

async fn connect(port: u16) -> TcpStream {
    TcpStream::connect(("127.0.0.1", port)).await.unwrap()
}

pub(super) async fn scrape(node: &NodeEntry) -> Response {
    exchange(connect(node.ports[2]).await, "GET /metrics", CLOSE, "").await
}

async fn discover_admin(node: &NodeEntry) -> Response {
    let socket = UnixStream::connect(node.home.join("data/admin.sock")).await;
    let socket = socket.expect("the released admin socket is data/admin.sock: see CONTRIBUTING.md");
    exchange(socket, "POST /", CLOSE, DISCOVER).await
}

pub(super) async fn routes(node: &NodeEntry) -> Facts {
    let rpc =
        async |line: &str, headers, body| exchange(connect(node.ports[1]).await, line, headers, body).await;
    let mut responses = vec![
        ("rpc POST /".to_owned(), rpc("POST /", CLOSE, DISCOVER).await),
        ("rpc WebSocket /".to_owned(), rpc("GET /", UPGRADE, "").await),
        ("rpc WebSocket /ws".to_owned(), rpc("GET /ws", UPGRADE, "").await),
        ("metrics GET /metrics".to_owned(), scrape(node).await),
        ("admin POST /".to_owned(), discover_admin(node).await),
    ];
    for line in PAGES.iter().flat_map(|page| [format!("GET {page}"), format!("HEAD {page}")]) {
        responses.push((format!("rpc {line}"), rpc(&line, CLOSE, "").await));
    }
    let mut facts = Facts::default();
    for (route, response) in responses.iter().filter(|(_, response)| response.status != 404) {
        // Whether a probe answers 200 or 503 depends on the moment.
        let is_probe = route.contains("/livez") || route.contains("/readyz");
        let status = if is_probe && response.status == 503 { 200 } else { response.status };
        facts.add(route, format!("status {status}"));
        response.media_type.iter().for_each(|media_type| facts.add(route, media_type));
        if let (true, Ok(body)) = (is_probe, serde_json::from_str::<Value>(&response.body)) {
            add_shape(&mut facts, route, "$", &body, &["$.reasons[]", "$.details[]", "$.warnings"]);
        }
    }
    facts
}

/// Records both OpenRPC documents. A unit test of the binary checks them.
pub(super) async fn record_openrpc(node: &NodeEntry) {
    let public = exchange(connect(node.ports[1]).await, "POST /", CLOSE, DISCOVER).await;
    for (file, response) in [("openrpc.json", public), ("openrpc-admin.json", discover_admin(node).await)] {
        let answer: Value = serde_json::from_str(&response.body).unwrap();
        facts::record(file, &format!("{:#}\n", answer["result"]));
    }
}
