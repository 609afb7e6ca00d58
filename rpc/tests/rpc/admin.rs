//! The owner's socket.

use jsonrpsee::core::async_trait;
use serde_json::{Value, json};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::UnixStream;
use witan_rpc::server::{AdminBackend, AdminFile, start_admin};
use witan_rpc::{AdminDownload, Download, RpcError};
use witan_types::NodeId;

/// More than the buffers of a connection hold.
const FILE_BYTES: u64 = 16 * 1024 * 1024;

/// Notes down what it is asked to do.
#[derive(Default)]
struct Notes(Mutex<Vec<String>>);

impl Notes {
    fn note(&self, what: impl ToString) -> Result<(), RpcError> {
        self.0.lock().unwrap().push(what.to_string());
        Ok(())
    }
}

#[async_trait]
impl AdminBackend for Notes {
    async fn add_peer(&self, peer: &str) -> Result<NodeId, RpcError> {
        self.note(format!("add {peer}")).map(|()| NodeId::default())
    }

    async fn remove_peer(&self, node: NodeId) -> Result<(), RpcError> {
        self.note(format!("remove {node}"))
    }

    async fn set_log_filter(&self, filter: &str) -> Result<(), RpcError> {
        self.note(format!("filter {filter}"))
    }

    async fn pause_voting(&self, paused: bool) -> Result<(), RpcError> {
        self.note(format!("paused {paused}"))
    }

    async fn shut_down(&self) -> Result<(), RpcError> {
        self.note("shut down")
    }

    async fn download(&self, request: Download) -> Result<AdminFile, RpcError> {
        match request {
            Download::Snapshot { .. } => {
                Ok(AdminFile::new(json!("report"), FILE_BYTES, tokio::io::repeat(7).take(FILE_BYTES)))
            }
            _ => Err(RpcError::internal("they are pruned")),
        }
    }

    async fn debug_bundle(&self) -> Result<Value, RpcError> {
        Ok(json!({"version": 1}))
    }
}

/// A socket in a folder of its own, with who answers there.
async fn socket() -> (tempfile::TempDir, PathBuf, Arc<Notes>) {
    let folder = tempfile::tempdir().unwrap();
    let (path, notes) = (folder.path().join("admin.sock"), Arc::new(Notes::default()));
    start_admin(&path, Arc::clone(&notes) as Arc<dyn AdminBackend>).await.unwrap();
    (folder, path, notes)
}

async fn call(path: &Path, method: &str, params: Value) -> Value {
    post(path, &json!({"jsonrpc": "2.0", "id": 1, "method": method, "params": params}).to_string()).await
}

async fn post(path: &Path, body: &str) -> Value {
    let request = format!(
        "POST / HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: {}\r\nConnection: \
         close\r\n\r\n{body}",
        body.len()
    );
    let mut socket = UnixStream::connect(path).await.unwrap();
    socket.write_all(request.as_bytes()).await.unwrap();
    let mut answer = String::new();
    socket.read_to_string(&mut answer).await.unwrap();
    let (_, body) = answer.split_once("\r\n\r\n").unwrap();
    serde_json::from_str(body).unwrap()
}

#[tokio::test]
async fn the_owner_is_obeyed_and_nobody_else_can_open_the_socket() {
    let (_folder, path, notes) = socket().await;
    assert_eq!(std::fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
    let id = format!("0x{}", "11".repeat(32));
    let calls = [
        ("admin_addPeer", json!({"peer": "someone"})),
        ("admin_removePeer", json!([id])),
        ("admin_setLogFilter", json!({"filter": "debug"})),
        ("admin_pauseVoting", json!([])),
        ("admin_resumeVoting", json!([])),
        ("admin_shutdown", json!([])),
    ];
    for (method, params) in calls {
        assert!(call(&path, method, params).await["error"].is_null(), "{method}");
    }
    let asked = notes.0.lock().unwrap().clone();
    let removed = format!("remove {id}");
    assert_eq!(asked, ["add someone", &removed, "filter debug", "paused true", "paused false", "shut down"]);
    assert_eq!(call(&path, "admin_debugBundle", json!([])).await["result"], json!({"version": 1}));
}

#[tokio::test]
async fn what_this_release_has_not_is_said_and_what_is_wrong_is_named() {
    let (_folder, path, _) = socket().await;
    for method in ["admin_snapshot", "admin_prune"] {
        let error = call(&path, method, json!([])).await["error"].take();
        assert_eq!((&error["code"], &error["data"]["reason"]), (&json!(-32043), &json!("UNSUPPORTED")));
    }
    let error = call(&path, "admin_removePeer", json!({"nodeId": "x"})).await["error"].take();
    assert_eq!((&error["code"], &error["data"]["parameter"]), (&json!(-32602), &json!("nodeId")));
    assert_eq!(
        call(&path, "state_get", json!(["0x61"])).await["error"]["code"],
        -32601,
        "users' methods are not here"
    );
}

#[tokio::test]
async fn errors_of_the_protocol_say_reason_and_hint_as_on_the_public_port() {
    let (_folder, path, notes) = socket().await;
    let cases = [
        (r#"{"jsonrpc":"2.0","id":7,"method":"admin_nope"}"#, 7.into(), -32601, "METHOD_NOT_FOUND"),
        ("{nonsense", Value::Null, -32700, "PARSE_ERROR"),
        ("[]", Value::Null, -32600, "INVALID_REQUEST"),
        (r#"{"id":"a"}"#, "a".into(), -32600, "INVALID_REQUEST"),
        (
            r#"{"jsonrpc":"2.0","id":8,"method":"admin_prune","params":[1]}"#,
            8.into(),
            -32602,
            "BAD_PARAMETER",
        ),
    ];
    for (body, id, code, reason) in cases {
        let answer = post(&path, body).await;
        let error = &answer["error"];
        assert_eq!(
            (&answer["id"], &error["code"], &error["data"]["reason"]),
            (&id, &json!(code), &json!(reason))
        );
        assert!(error["data"]["hint"].is_string() && error["data"]["retryable"] == false, "{error}");
    }
    let call = json!({"jsonrpc": "2.0", "id": 1, "method": "admin_pauseVoting"});
    let notification = json!({"jsonrpc": "2.0", "method": "admin_resumeVoting"});
    let answers = post(&path, &json!([call, notification, 5]).to_string()).await;
    assert_eq!(
        (&answers[0]["result"]["paused"], &answers[1]["error"]["code"]),
        (&json!(true), &json!(-32600))
    );
    assert_eq!(*notes.0.lock().unwrap(), ["paused true", "paused false"]);
}

#[tokio::test]
async fn the_socket_describes_its_own_methods() {
    let (_folder, path, _) = socket().await;
    let document = call(&path, "rpc.discover", json!([])).await["result"].take();
    let names: Vec<&str> = document["methods"]
        .as_array()
        .unwrap()
        .iter()
        .map(|method| method["name"].as_str().unwrap())
        .collect();
    assert_eq!(names, witan_rpc::methods::admin::NAMES);
    assert!(names.contains(&"admin_shutdown") && !names.contains(&"state_get"), "{names:?}");
}

#[tokio::test]
async fn a_socket_that_an_ended_process_left_is_taken_over() {
    let (folder, path, _) = socket().await;
    start_admin(&path, Arc::new(Notes::default())).await.unwrap();
    assert_eq!(call(&path, "admin_pauseVoting", json!([])).await["result"], json!({"paused": true}));
    drop(folder);
}

#[tokio::test]
async fn stalled_downloads_fail_and_never_keep_a_later_one_from_completing() {
    let (_folder, path, _) = socket().await;
    let mut downloads = Vec::new();
    // More than the socket has connections.
    for _ in 0..20 {
        downloads
            .push(AdminDownload::start(&path, &Download::Snapshot { scratch: None }).await.unwrap().unwrap());
    }
    let drain = async |download: &mut AdminDownload| {
        let (mut buffer, mut total) = (vec![0; 65_536], 0);
        while let count @ 1.. = download.read(&mut buffer).await.ok()? {
            total += count as u64;
        }
        Some(total)
    };
    assert_eq!((downloads[19].report(), downloads[19].bytes()), (&json!("report"), FILE_BYTES));
    assert_eq!(drain(&mut downloads[19]).await, Some(FILE_BYTES));
    assert_eq!(drain(&mut downloads[0]).await, None);
    let blocks = Download::Blocks { group: witan_types::GroupId(1), first: 1, last: 1 };
    assert!(AdminDownload::start(&path, &blocks).await.unwrap_err().to_string().contains("they are pruned"));
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn the_socket_works_at_a_path_that_fits_no_socket_address() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("deep".repeat(50)).join("admin.sock");
    std::fs::create_dir(path.parent().unwrap()).unwrap();
    start_admin(&path, Arc::new(Notes::default())).await.unwrap();
    assert_eq!(std::fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
    let bundle = witan_rpc::call_admin(&path, "admin_debugBundle", json!({})).await;
    assert_eq!(bundle.unwrap(), json!({"version": 1}));
}

#[tokio::test]
async fn a_connection_above_the_limit_is_told_so() {
    let (_folder, path, _) = socket().await;
    let _open = futures::future::try_join_all((0..16).map(|_| UnixStream::connect(&path))).await.unwrap();
    let call = witan_rpc::call_admin(&path, "admin_debugBundle", json!({})).await.unwrap_err();
    assert_eq!(call.kind(), std::io::ErrorKind::ResourceBusy);
    let download = AdminDownload::start(&path, &Download::Snapshot { scratch: None }).await.unwrap_err();
    for error in [call, download] {
        assert!(error.to_string().contains("too many connections"), "{error}");
    }
}
