//! What happens at `rpc.max_connections`.

use crate::socket::Socket;
use crate::support::{FakeNode, get, post, serve};
use serde_json::json;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use witan_rpc::encoding::write_hex;
use witan_rpc::server::{TlsIdentity, Tokens, start_with_tokens};
use witan_rpc::{Client, ClientOptions, RpcConfig, RpcError, TrustRoots, ValueView};

const DEADLINE: Duration = Duration::from_secs(60);
const PROBE: &str = "GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n";
const LAST_PROBE: &str = "GET /livez HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n";

fn limit(max_connections: u32) -> RpcConfig {
    RpcConfig { max_connections, ..RpcConfig::default() }
}

async fn open(address: SocketAddr, sent: &str) -> TcpStream {
    let mut socket = TcpStream::connect(address).await.unwrap();
    socket.write_all(sent.as_bytes()).await.unwrap();
    socket
}

/// Sends `rest`, and counts the successful responses until the server closes the connection.
async fn finish(mut socket: TcpStream, rest: &str) -> usize {
    socket.write_all(rest.as_bytes()).await.unwrap();
    let mut responses = String::new();
    socket.read_to_string(&mut responses).await.unwrap();
    responses.matches("HTTP/1.1 200").count()
}

/// Calls until the client is served. Only clean refusals may come first.
async fn get_in(client: &Client) {
    let retries = async {
        while let Err(error) = client.version().await {
            assert!(matches!(error.rpc(), Some(RpcError::RateLimited { .. })), "{error}");
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    tokio::time::timeout(DEADLINE, retries).await.unwrap();
}

#[tokio::test]
async fn an_idle_connection_makes_room_while_older_active_ones_go_on() {
    let mut node = FakeNode::default();
    node.state.insert(b"large".to_vec(), ValueView::Bytes(vec![7; 1_000_000].into()));
    let network = serve(node, limit(5)).await;
    let address = network.server.local_addr();
    let call = json!({"jsonrpc": "2.0", "id": 1, "method": "state_get", "params": [write_hex(b"large")]})
        .to_string();
    let start = "POST / HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json";
    let head = format!("{start}\r\nContent-Length: {}\r\n\r\n", call.len());

    let mut websocket = Socket::connect(address).await;
    let in_head = open(address, &LAST_PROBE[..5]).await;
    let in_body = open(address, &head).await;
    let unread = open(address, &(head + &call)).await;
    unread.peek(&mut [0]).await.unwrap();
    let idle = open(address, PROBE).await;
    get_in(&network.client).await;

    assert_eq!(finish(idle, "").await, 1);
    assert_eq!(finish(in_head, &LAST_PROBE[5..]).await, 1);
    assert_eq!(finish(in_body, &(call + LAST_PROBE)).await, 2);
    assert_eq!(finish(unread, LAST_PROBE).await, 2);
    websocket.send(1, "node_version", json!([])).await;
    websocket.result(1).await;
}

#[tokio::test]
async fn without_an_idle_connection_probes_pass_and_calls_are_told_the_limit() {
    let network = serve(FakeNode::default(), limit(1)).await;
    let address = network.server.local_addr();
    let _websocket = Socket::connect(address).await;
    let _silent = futures::future::join_all((0..40).map(|_| open(address, ""))).await;
    for path in ["/livez", "/readyz"] {
        assert_eq!(get(address, path).await.status, 200);
    }
    assert_eq!(
        finish(open(address, &PROBE.repeat(2)).await, "").await,
        1,
        "one response for each connection"
    );
    for reply in [post(address, vec![b' '; 500_000]).await, get(address, "/ui").await] {
        let error = &reply.json()["error"];
        assert_eq!(
            (reply.status, &error["code"], &error["data"]["retryable"]),
            (429, &json!(-32040), &json!(true))
        );
        assert!(error["message"].as_str().unwrap().contains("rpc.max_connections"), "{error}");
    }
    let error = network.client.version().await.unwrap_err();
    assert!(
        error.rpc().unwrap().rules_out_commit() && error.hint().contains("rpc.max_connections"),
        "{error}"
    );
}

#[tokio::test]
async fn tls_clients_survive_the_eviction_of_their_pooled_connections() {
    const PEM: &str = include_str!("../certificates/first.pem");
    let (tls, node) = (TlsIdentity::from_pem(PEM, PEM).unwrap(), Arc::new(FakeNode::default()));
    let server = start_with_tokens(limit(1), Vec::new(), Some(tls), Tokens::default(), node).await.unwrap();
    let options = ClientOptions::default().roots(Some(TrustRoots::from_pem(PEM).unwrap()));
    let connect = || Client::with_options(&format!("https://{}", server.local_addr()), &options).unwrap();
    let (first, second) = (connect(), connect());
    for client in [&first, &second, &first] {
        get_in(client).await;
    }
}
