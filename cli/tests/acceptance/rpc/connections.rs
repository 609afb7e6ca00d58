//! A node whose connections are all held by idle clients.

use crate::harness::command::{finish, run, text, witan};
use crate::harness::http::get;
use crate::harness::network::signal;
use crate::harness::wait::{require, until};
use crate::node::signals::with_home;
use nix::sys::signal::Signal;
use std::io::Write as _;
use std::net::TcpStream;
use witan_rpc::Client;

#[test]
fn idle_connections_keep_out_neither_probes_nor_the_command_line() {
    with_home(async |testnet, home| {
        let entry = testnet.network.node("n0").unwrap();
        run(&["config", "set", "rpc.max_connections=8", "--home", text(home), "--json"]).await.json();
        let node = witan(&["start", "--home", text(home)]).spawn().unwrap();
        testnet.ready("n0").await;
        let pool: Vec<Client> = (0..8).map(|_| Client::new(&entry.rpc).unwrap()).collect();
        for client in &pool {
            until("the client is connected", async || require(client.version().await.is_ok(), ())).await;
        }

        assert_eq!(get(&entry.rpc, "/readyz").await.status, 200);
        until("the command line is served", async || {
            let said = run(&["status", "--rpc", &entry.rpc]).await;
            let names_limit = said.stderr.contains("rpc.max_connections") && !said.stderr.contains("TLS");
            assert!(said.code == Some(0) || names_limit, "{said:?}");
            require(said.code == Some(0), &said)
        })
        .await;

        let metrics = get(entry.metrics.trim_end_matches("/metrics"), "/metrics").await.body;
        assert!(metrics.as_str().unwrap().contains("action=\"closed_idle\""), "{metrics}");
        signal(node.id().unwrap(), Signal::SIGTERM);
        let log = finish(node).await.stderr;
        assert_eq!(log.matches("closed an idle connection").count(), 1, "{log}");
    });
}

#[test]
fn diagnostics_tell_a_node_at_its_limit_from_a_silent_one() {
    with_home(async |testnet, home| {
        run(&["config", "set", "rpc.max_connections=1", "--home", text(home), "--json"]).await.json();
        testnet.run(&["testnet", "start", "n0", "--json"]).await.json();
        let address = testnet.network.node("n0").unwrap().rpc.replace("http://", "");
        until("a partial request holds the only connection", async || {
            let mut held = TcpStream::connect(&address).unwrap();
            held.write_all(b"POST / HTTP/1.1\r\n").unwrap();
            let status = testnet.run(&["testnet", "status"]).await;
            assert!(status.stdout.contains("n0") && !status.stdout.contains("not responding"), "{status:?}");
            let said = testnet.run(&["explain"]).await;
            require(said.stdout.contains("n0 refused") && said.stdout.contains("rpc.max_connections"), &said)
        })
        .await;
    });
}
