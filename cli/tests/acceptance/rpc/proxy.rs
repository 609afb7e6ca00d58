//! The command line behind real nginx, configured as in docs/reverse-proxy.md.

use crate::harness::command::{Said, finish, run, text, witan};
use crate::harness::network::{DEADLINE, Testnet, runtime};
use crate::harness::slots::Slot;
use serde::Deserialize;
use std::process::Stdio;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpSocket;
use tokio::process::{Child, Command};
use witan_testnet::local::Spec;

/// The user of the proxy's /private/, with the password `s3cret/@`.
const USER: &str = "ann:s3cret%2F%40@";
/// The node's `rpc.max_connections`, of which one client may have a quarter.
const MAX_CONNECTIONS: usize = 128;

/// The output of scripts/testing/nginx.py.
#[derive(Deserialize)]
struct Proxy {
    http: String,
    https: String,
    ipv6: String,
    ca: String,
}

impl Proxy {
    /// Starts nginx, which runs until the returned child is dropped.
    async fn start(testnet: &Testnet) -> (Proxy, Child) {
        let mut command = Command::new("python3");
        command.arg(concat!(env!("CARGO_MANIFEST_DIR"), "/../scripts/testing/nginx.py"));
        command.arg(testnet.path("nginx")).arg(&testnet.network.node("n0").unwrap().rpc);
        let mut nginx = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        (serde_json::from_str(&first_line(&mut nginx).await).unwrap(), nginx)
    }

    async fn run(&self, arguments: &[&str], url: &str) -> Said {
        run(&[arguments, &["--rpc", url, "--rpc-ca", &self.ca]].concat()).await
    }

    fn with_user(&self, user: &str, path: &str) -> String {
        self.https.replace("://", &format!("://{user}")) + path
    }
}

async fn first_line(child: &mut Child) -> String {
    let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();
    tokio::time::timeout(DEADLINE, lines.next_line()).await.unwrap().unwrap().expect("a line on stdout")
}

#[test]
fn the_command_line_reaches_a_node_behind_nginx() {
    let slot = Slot::take();
    runtime().block_on(async {
        let mut testnet =
            Testnet::make(Spec { validators: 1, port_base: slot.port_base(), ..Spec::default() });
        testnet.network.set_environment("WITAN_RPC__TRUSTED_PROXIES", "127.0.0.1");
        testnet.network.set_environment("WITAN_RPC__MAX_CONNECTIONS", &MAX_CONNECTIONS.to_string());
        testnet.network.start_all().unwrap();
        testnet.network.wait_ready(DEADLINE).await.unwrap();
        let (proxy, _nginx) = Proxy::start(&testnet).await;
        let id = testnet.put("n0", "greeting", "hello").await.tx_id.to_string();

        every_form_of_url_works(&proxy, &id).await;
        roots_come_from_the_environment(&proxy, &testnet, &id).await;
        failures_name_their_cause(&proxy, &testnet, &id).await;
        every_command_works(&proxy, &testnet).await;
        quotas_follow_the_client(&proxy).await;
        testnet.network.down().await.unwrap();
    });
}

async fn every_form_of_url_works(proxy: &Proxy, id: &str) {
    let Proxy { http, https, ipv6, .. } = proxy;
    for url in [
        format!("{https}/witan/"),
        format!("{https}/witan"),
        format!("{https}/exact"),
        format!("{https}/exact/"),
        format!("{https}/deep/prefix"),
        format!("{ipv6}/witan"),
        format!("{}/witan", https.to_uppercase()),
        format!("{}/witan", http.trim_start_matches("http://")),
        format!("{}/witan/ws", https.replace("https", "wss")),
        proxy.with_user(USER, "/private"),
    ] {
        let read = proxy.run(&["state", "get", "greeting"], &url).await;
        assert!(read.code == Some(0) && read.stdout.contains("hello"), "{url}: {read:?}");
        let watched = proxy.run(&["tx", "watch", id], &url).await;
        assert!(watched.code == Some(0) && watched.stdout.contains("committed"), "{url}: {watched:?}");
    }
    let read = proxy.run(&["state", "get", "greeting"], &format!("{https}/defaults")).await;
    assert!(read.stdout.contains("hello"), "HTTP/1.0 to the node: {read:?}");
}

async fn roots_come_from_the_environment(proxy: &Proxy, testnet: &Testnet, id: &str) {
    let folder = testnet.path("roots");
    std::fs::create_dir(&folder).unwrap();
    std::fs::copy(&proxy.ca, folder.join("ca.pem")).unwrap();
    let url = format!("{}/witan/", proxy.https);
    for (name, value) in
        [("SSL_CERT_FILE", &*proxy.ca), ("SSL_CERT_DIR", text(&folder)), ("WITAN_RPC_CA_FILE", &proxy.ca)]
    {
        let said = finish(witan(&["tx", "watch", id, "--rpc", &url]).env(name, value).spawn().unwrap()).await;
        assert_eq!(said.code, Some(0), "{name}: {said:?}");
    }
    // The server's own certificate did not sign itself, so as a root it vouches for nothing.
    let other = proxy.ca.replace("ca.pem", "cert.pem");
    for command in [["state", "get", "greeting"], ["tx", "watch", id]] {
        let mut command = witan(&command);
        command.args(["--rpc", &url]).env_remove("SSL_CERT_DIR");
        for (file, cause) in
            [(&*other, "not signed by a trusted CA"), ("missing.pem", "no root certificates")]
        {
            let said = finish(command.env("SSL_CERT_FILE", file).spawn().unwrap()).await;
            assert!(said.code == Some(1) && said.stderr.contains(cause), "{said:?}");
        }
    }
}

async fn failures_name_their_cause(proxy: &Proxy, testnet: &Testnet, id: &str) {
    let https = |path| proxy.with_user(USER, path);
    let node = &testnet.network.node("n0").unwrap().rpc;
    for (url, cause) in [
        (https("/witan/").replace("127.0.0.1", "localhost"), "not in the subjectAltName"),
        (proxy.ipv6.replace("https", "http"), "use https://"),
        (proxy.http.replace("http", "https"), "does not speak TLS"),
        (node.replace("http", "https"), "does not speak TLS"),
        (https("/nothing"), "HTTP 404: there is no node at this path"),
        (https("/down"), "HTTP 502: the proxy can't reach the node behind it"),
        (https("/moved/"), "HTTP 302: a redirect"),
        (proxy.with_user("ann:s3cret@", "/private/"), "user:password@"),
        (proxy.with_user("ann:s3cret/@@", "/private/"), "percent-encoding"),
    ] {
        for command in [&["state", "get", "greeting"][..], &["tx", "watch", id], &["explain"]] {
            let said = proxy.run(command, &url).await;
            assert!(said.code == Some(1) && said.stderr.contains(cause), "{url} {command:?}: {said:?}");
            assert!(!format!("{said:?}").contains("s3cret"), "{said:?}");
        }
    }
    let said = proxy.run(&["state", "get", "greeting"], &https("/page/")).await;
    assert!(said.stderr.contains("not JSON-RPC"), "{said:?}");
    let said = proxy.run(&["tx", "watch", id], &https("/defaults/")).await;
    assert!(said.stderr.contains("pass on the Upgrade"), "{said:?}");
}

async fn every_command_works(proxy: &Proxy, testnet: &Testnet) {
    let url = proxy.with_user(USER, "/witan");
    let (genesis, rows, page) =
        (testnet.network.genesis_path(), testnet.path("rows.csv"), testnet.path("load.html"));
    std::fs::write(&rows, "key,value\nimported,yes\n").unwrap();
    let folder = testnet.network.folder();
    let local =
        ["--dir", text(folder.parent().unwrap()), "--name", folder.file_name().unwrap().to_str().unwrap()];
    let both = format!("{url},{}", proxy.with_user(USER, "/down/"));
    for (command, urls) in [
        (&["tx", "put", "through", "nginx"][..], &url),
        (&["import", text(&rows)], &url),
        (&["explain", "--json"], &both),
        (
            &[
                "testnet",
                "load",
                "--tps",
                "20",
                "--for",
                "1s",
                "--clients",
                "2",
                "--genesis",
                text(&genesis),
                "--report",
                text(&page),
            ],
            &both,
        ),
        (&["testnet", "check", "--no-write", "--genesis", text(&genesis)], &both),
    ] {
        let said = proxy.run(&[command, &local].concat(), urls).await;
        assert!(said.code == Some(0) && !format!("{said:?}").contains("s3cret"), "{command:?}: {said:?}");
    }
    assert_eq!(testnet.text_at("n0", "imported").await.as_deref(), Some("yes"));
    assert!(!std::fs::read_to_string(&page).unwrap().contains("s3cret"));

    let follow =
        ["chain", "blocks", "--follow", "--group", "1", "--from", "0", "--rpc", &url, "--rpc-ca", &proxy.ca];
    assert!(first_line(&mut witan(&follow).spawn().unwrap()).await.starts_with("block 0 of group 1 "));
    // The impossible --dead stops it before it starts a network.
    let bench = proxy.run(&["bench", "--dead", "4"], &url).await;
    assert!(bench.stderr.contains("--rpc has no effect on `witan bench`"), "{bench:?}");
}

/// Opens WebSockets from two loopback addresses, each time with another address in a forged header.
async fn quotas_follow_the_client(proxy: &Proxy) {
    let address = proxy.http.trim_start_matches("http://");
    let mut open = Vec::new();
    let mut upgrade = async |from: &str| {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind(format!("{from}:0").parse().unwrap()).unwrap();
        let mut stream = socket.connect(address.parse().unwrap()).await.unwrap();
        let head = format!(
            "GET /witan/ws HTTP/1.1\r\nHost: {address}\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nX-Forwarded-For: 192.0.2.{}\r\n\
             Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n",
            open.len()
        );
        stream.write_all(head.as_bytes()).await.unwrap();
        let mut start = [0; "HTTP/1.1 101".len()];
        stream.read_exact(&mut start).await.unwrap();
        open.push(stream);
        String::from_utf8_lossy(&start).into_owned()
    };
    for _ in 0..MAX_CONNECTIONS / 4 {
        assert_eq!(upgrade("127.0.0.2").await, "HTTP/1.1 101");
    }
    assert_eq!(upgrade("127.0.0.2").await, "HTTP/1.1 429");
    assert_eq!(upgrade("127.0.0.3").await, "HTTP/1.1 101");
}
