//! The Rust subscriber against a scripted server, for orders of events that a real one produces only by chance.

use serde_json::{Value, json};
use soketto::handshake::{Server, server::Response};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio_util::compat::{Compat, TokioAsyncReadCompatExt as _};
use witan_rpc::subscriptions::SubscribeState;
use witan_rpc::*;
use witan_types::{GroupId, Height};

/// Notifications that the client buffers for one subscription.
const BUFFER: u64 = 1024;

struct Script {
    sender: soketto::Sender<Compat<TcpStream>>,
    receiver: soketto::Receiver<Compat<TcpStream>>,
}

impl Script {
    async fn accept(listener: &TcpListener) -> Script {
        let mut server = Server::new(listener.accept().await.unwrap().0.compat());
        let key = server.receive_request().await.unwrap().key();
        server.send_response(&Response::Accept { key, protocol: None }).await.unwrap();
        let (sender, receiver) = server.into_builder().finish();
        Script { sender, receiver }
    }

    async fn send(&mut self, message: Value) {
        self.sender.send_text(message.to_string()).await.unwrap();
        self.sender.flush().await.unwrap();
    }

    /// Accepts the next subscription under this id, and returns its first height.
    async fn subscription(&mut self, id: &str) -> Height {
        loop {
            let mut message = Vec::new();
            self.receiver.receive_data(&mut message).await.unwrap();
            let request: Value = serde_json::from_slice(&message).unwrap();
            if request["method"] == "state_subscribe" {
                self.send(json!({"jsonrpc": "2.0", "id": request["id"], "result": id})).await;
                self.tell(id, json!({"seq": 1, "type": "progress", "positions": []})).await;
                return request["params"]["from"][0]["height"].as_u64().unwrap();
            }
        }
    }

    /// Answers the next call with a `result` or an `error`, and returns its parameters.
    async fn answer(&mut self, field: &str, value: Value) -> Value {
        let mut message = Vec::new();
        self.receiver.receive_data(&mut message).await.unwrap();
        let mut request: Value = serde_json::from_slice(&message).unwrap();
        self.send(json!({"jsonrpc": "2.0", "id": request["id"], field: value})).await;
        request["params"].take()
    }

    async fn notify(&mut self, id: &str, seq: u64, height: Height) {
        let result = json!({
            "seq": seq + 1, "type": "change", "key": "0x61", "value": "0x62", "valueType": "bytes", "version": "1",
            "group": 1, "height": height, "blockId": crate::support::block_id(height).to_string(),
            "next": {"group": 1, "height": height + 1},
        });
        self.tell(id, result).await;
    }

    async fn tell(&mut self, id: &str, result: Value) {
        let params = json!({"subscription": id, "result": result});
        self.send(json!({"jsonrpc": "2.0", "method": "state_subscribe", "params": params})).await;
    }
}

async fn follow(subscriber: &Subscriber, prefix: String) -> Following<SubscribeState> {
    let (group, since) = (Some(GroupId(1)), Some(Since::Height(1)));
    subscriber.follow(SubscribeState { prefix, group, since, encoding: None }).await.unwrap()
}

async fn next_height(changes: &mut Following<SubscribeState>) -> Height {
    let StateNews::Change(change) = changes.next().await.unwrap().unwrap();
    change.at.height
}

#[tokio::test]
async fn a_notification_that_overflows_the_buffer_is_fetched_again() {
    let socket = TcpSocket::new_v4().unwrap();
    socket.set_recv_buffer_size(64 * 1024).unwrap();
    socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let listener = socket.listen(1).unwrap();
    let url = format!("ws://{}", listener.local_addr().unwrap());
    let (subscriber, mut script) = tokio::join!(Subscriber::connect(&url), Script::accept(&listener));
    let subscriber = subscriber.unwrap();
    let (mut slow, _) = tokio::join!(follow(&subscriber, "0x".into()), script.subscription("slow"));
    let (mut fence, _) = tokio::join!(follow(&subscriber, "0x".into()), script.subscription("fence"));

    // A request larger than the sockets' buffers holds back the unsubscription that follows an overflow.
    let mut large = Box::pin(follow(&subscriber, "0".repeat(8_000_000)));
    assert!(futures::poll!(&mut large).is_pending());
    for height in 1..=BUFFER + 1 {
        script.notify("slow", height, height).await;
    }
    script.notify("fence", 1, 1).await;
    next_height(&mut fence).await;
    assert_eq!(next_height(&mut slow).await, 1);
    script.notify("slow", BUFFER + 2, BUFFER + 2).await;
    script.notify("fence", 2, 2).await;
    next_height(&mut fence).await;

    let read = async {
        for height in 2..=BUFFER + 1 {
            assert_eq!(next_height(&mut slow).await, height);
        }
    };
    tokio::join!(read, async {
        script.subscription("large").await;
        let from = script.subscription("again").await;
        script.notify("again", 1, from).await;
    });
}

#[tokio::test]
async fn a_released_node_is_asked_again_without_progress_generations_and_ends() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("ws://{}", listener.local_addr().unwrap());
    let (subscriber, mut script) = tokio::join!(Subscriber::connect(&url), Script::accept(&listener));
    let from =
        [(1, 0), (2, u32::MAX)].map(|(group, index)| Position { group: GroupId(group), height: 5, index });
    let bookmarks = from.map(|position| Bookmark::new(position, Some(Generation::default())));
    let (subscriber, since) = (subscriber.unwrap(), Some(Since::Bookmarks(bookmarks.to_vec())));
    let (blocks, asked) = tokio::join!(subscriber.blocks(Some(GroupId(1)), since), async {
        let unknown = ErrorView::from(RpcError::parameter("progress", "no such parameter"));
        assert_eq!(script.answer("error", json!(unknown)).await["progress"], true);
        let elsewhere = ErrorView::from(RpcError::NotHosted { group: GroupId(2), nodes: Vec::new() });
        script.answer("error", json!(elsewhere)).await;
        script.answer("result", json!("id")).await
    });
    assert_eq!(asked, json!({"group": 1, "from": [from[0]]}));
    assert_eq!(blocks.unwrap().bookmarks(), bookmarks);
}

#[tokio::test]
async fn a_notification_of_too_many_tokens_is_not_parsed() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("ws://{}", listener.local_addr().unwrap());
    let (subscriber, mut script) = tokio::join!(Subscriber::connect(&url), Script::accept(&listener));
    let subscriber = subscriber.unwrap();
    let (mut changes, _) = tokio::join!(follow(&subscriber, "0x".into()), script.subscription("wide"));
    script.tell("wide", json!({"seq": 2, "type": "end", "more": vec![json!({}); 20_000]})).await;
    let error = changes.next().await.unwrap_err().to_string();
    assert!(error.contains("too many values"), "{error}");
}

#[tokio::test]
async fn an_id_of_too_many_tokens_is_not_parsed_on_either_transport() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let response = json!({"jsonrpc": "2.0", "id": vec![json!({}); 20_000], "result": 0});

    let (client, body) = (Client::new(&url).unwrap(), response.to_string());
    let respond = async {
        let mut stream = listener.accept().await.unwrap().0;
        stream.read_u8().await.unwrap();
        let text = format!("HTTP/1.1 200 OK\r\nContent-Length: {}\r\n\r\n{body}", body.len());
        stream.write_all(text.as_bytes()).await.unwrap();
        stream
    };
    let over_http = tokio::join!(client.health(), respond).0.unwrap_err();

    let (subscriber, mut script) = tokio::join!(Subscriber::connect(&url), Script::accept(&listener));
    let subscriber = subscriber.unwrap();
    let (mut changes, _) = tokio::join!(follow(&subscriber, "0x".into()), script.subscription("wide"));
    script.send(response).await;
    for error in [over_http, changes.next().await.unwrap_err()] {
        assert!(
            matches!(&error, ClientError::Answer { why, .. } if why.contains("too many values")),
            "{error}"
        );
    }
}
