//! WebSocket framing and close codes (RFC 6455).

use crate::socket::{CLOSE, FINAL, PING, PONG, Socket, TEXT};
use crate::support::devnet;
use serde_json::json;

const CONTINUATION: u8 = 0;

#[tokio::test]
async fn control_frames_may_come_between_fragments() {
    let network = devnet().await;
    let mut socket = Socket::connect(network.server.local_addr()).await;
    let request = json!({"jsonrpc": "2.0", "id": 1, "method": "node_version", "note": "é"}).to_string();
    // The first fragment ends inside a character.
    let (first, rest) = request.as_bytes().split_at(request.find('é').unwrap() + 1);
    socket.frame(TEXT, first).await;
    socket.frame(FINAL | PONG, b"unsolicited").await;
    socket.frame(CONTINUATION, &rest[..1]).await;
    socket.frame(FINAL | PING, b"between").await;
    socket.frame(FINAL | CONTINUATION, &rest[1..]).await;
    assert_eq!(socket.next_frame().await, Some((PONG, b"between".to_vec())));
    assert!(socket.result(1).await["version"].is_string());
}

#[tokio::test]
async fn the_close_code_names_what_was_wrong_with_a_frame() {
    let network = devnet().await;
    let masked =
        |first: u8, payload: &[u8]| [&[first, 0x80 | payload.len() as u8, 0, 0, 0, 0], payload].concat();
    let cases = [
        ("a reserved opcode", masked(FINAL | 3, b""), 1002),
        ("a reserved bit", masked(FINAL | 0x40 | TEXT, b"1"), 1002),
        ("no mask", vec![FINAL | TEXT, 1, b'1'], 1002),
        ("a continuation of nothing", masked(FINAL | CONTINUATION, b"1"), 1002),
        ("a message within a message", [masked(TEXT, b"1"), masked(FINAL | TEXT, b"1")].concat(), 1002),
        ("a fragmented ping", masked(PING, b""), 1002),
        ("a close code that must not be sent", masked(FINAL | CLOSE, &1005_u16.to_be_bytes()), 1002),
        ("text that is not UTF-8", masked(FINAL | TEXT, b"\xff"), 1007),
        (
            "a close between fragments",
            [masked(TEXT, b"1"), masked(FINAL | CLOSE, &4000_u16.to_be_bytes())].concat(),
            4000,
        ),
    ];
    for (what, bytes, code) in cases {
        let mut socket = Socket::connect(network.server.local_addr()).await;
        socket.raw(&bytes).await;
        assert_eq!(socket.close_code().await, code, "{what}");
        assert_eq!(socket.next_frame().await, None, "{what}");
    }
}

#[tokio::test]
async fn a_message_far_above_the_limit_gets_its_error_and_close_code_1009() {
    let network = devnet().await;
    let mut whole = Socket::connect(network.server.local_addr()).await;
    whole.raw(&[&[FINAL | TEXT, 0xFF][..], &(1_u64 << 40).to_be_bytes(), &[0; 4]].concat()).await;
    assert_eq!(whole.next().await.unwrap()["error"]["data"]["reason"], "REQUEST_TOO_LARGE");
    assert_eq!(whole.close_code().await, 1009);

    let mut fragmented = Socket::connect(network.server.local_addr()).await;
    for place in 0..19 {
        fragmented.frame(if place == 0 { TEXT } else { CONTINUATION }, &vec![b' '; 60_000]).await;
    }
    assert_eq!(fragmented.next().await.unwrap()["error"]["data"]["reason"], "REQUEST_TOO_LARGE");
    assert_eq!(fragmented.close_code().await, 1009);
}

#[tokio::test]
async fn a_server_that_stops_says_going_away() {
    let network = devnet().await;
    let mut socket = Socket::connect(network.server.local_addr()).await;
    socket.send(1, "node_version", json!([])).await;
    socket.result(1).await;
    let (code, ()) = tokio::join!(async move { socket.close_code().await }, network.server.stop());
    assert_eq!(code, 1001);
}
