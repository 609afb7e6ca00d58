//! Checks of running nodes during the upgrade test.

use crate::Failure;
use crate::load::Write;
use std::path::Path;
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use witan_testnet::check::{self, Node, Options, Subject, Verdict, Waits, acknowledged};
use witan_testnet::local::{Network, NodeEntry};
use witan_testnet::rpc::methods::MAX_KEYS;
use witan_testnet::rpc::{At, ValueView};

/// A ban follows only from counted misbehaviour, so zero also means that no peer was banned.
const BLAME_COUNTERS: [&str; 2] = ["witan_peer_misbehaviours_total", "witan_accusations_total"];
const ANSWER_TIMEOUT: Duration = Duration::from_secs(60);

/// The node's process runs this executable. Asks the kernel, since both binaries may report the same version.
pub(crate) fn binary(network: &Network, name: &str, expected: &Path) -> Result<(), Failure> {
    let pid = network.pid(name).ok_or_else(|| format!("{name} has exited"))?;
    let found = std::fs::read_link(format!("/proc/{pid}/exe"))?;
    if found != expected {
        return Err(format!("{name} runs {} instead of {}", found.display(), expected.display()).into());
    }
    Ok(())
}

/// No running node has penalized or accused a peer. The counters reset at a restart, so every stage reads them.
pub(crate) async fn no_blame(network: &Network) -> Result<(), Failure> {
    for node in network.description().nodes.iter().filter(|node| network.is_running(&node.name)) {
        let page = tokio::time::timeout(ANSWER_TIMEOUT, metrics(node)).await??;
        for counter in BLAME_COUNTERS {
            let value = page.lines().find_map(|line| line.strip_prefix(counter)?.strip_prefix(' '));
            if value != Some("0") {
                let value = value.unwrap_or("missing");
                return Err(format!("{counter} of {} is {value}, expected 0", node.name).into());
            }
        }
    }
    Ok(())
}

async fn metrics(node: &NodeEntry) -> Result<String, Failure> {
    let address = node.metrics.trim_start_matches("http://").trim_end_matches("/metrics");
    let (mut stream, mut page) = (TcpStream::connect(address).await?, String::new());
    let request = format!("GET /metrics HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n\r\n");
    stream.write_all(request.as_bytes()).await?;
    stream.read_to_string(&mut page).await?;
    Ok(page)
}

/// Runs the checks of `witan testnet check`. An invariant that could not be checked counts as a failure.
pub(crate) async fn promises(network: &Network, writes: &[Write]) -> Result<(), Failure> {
    let (genesis, journal) = (network.genesis()?, network.folder().join(acknowledged::FILE_NAME));
    let entries: Vec<_> = writes.iter().map(|write| write.acknowledged).collect();
    acknowledged::append(&journal, genesis.chain(), &entries)?;
    let nodes = network.description().nodes.iter().map(|node| Node::new(&node.name, &node.rpc, None));
    let subject = Subject { genesis, nodes: nodes.collect::<Result<_, _>>()?, absent: Vec::new() };
    let waits = Waits { commit: ANSWER_TIMEOUT, ..Waits::default() };
    let options = Options { acknowledged: Some(journal), waits, ..Options::default() };
    let report = check::run(&subject, &options, &mut |finding| println!("{finding}")).await?;
    if let Some(node) = report.nodes.iter().find(|node| node.not_asked.is_some()) {
        return Err(format!("{} did not answer the final check", node.name).into());
    }
    match report.findings.iter().find(|finding| finding.verdict != Verdict::Kept) {
        Some(finding) => Err(format!("the final check did not pass: {finding}").into()),
        None => Ok(()),
    }
}

/// Every node's own state holds every acknowledged value. Call it after [`promises`], whose transactions commit through
/// every node in every group, so that no node lags behind the writes.
pub(crate) async fn values(network: &Network, writes: &[Write]) -> Result<(), Failure> {
    let keys: Vec<&Vec<u8>> = writes.iter().flat_map(|write| &write.keys).collect();
    for name in network.node_names() {
        let client = network.client(&name)?;
        for chunk in keys.chunks(MAX_KEYS) {
            let mut items = client.states(chunk, At::Latest).await?.items.into_iter();
            for key in chunk {
                let value = items.next().and_then(|item| item.value);
                if !matches!(&value, Some(ValueView::Bytes(bytes)) if bytes.bytes() == key.as_slice()) {
                    let key = String::from_utf8_lossy(key);
                    return Err(
                        format!("{name} lost the acknowledged write of {key}: it holds {value:?}").into()
                    );
                }
            }
        }
    }
    Ok(())
}
