//! Local nodes that have exited because a seal contradicts their chain. The remaining nodes may all agree.

use std::fs::File;
use std::io::{Read as _, Seek as _, SeekFrom};
use std::path::Path;
use witan_testnet::check::{Evidence, Finding, Verdict};
use witan_testnet::local::Network;

/// Enough for the panic's message and its backtrace.
const TAIL_BYTES: u64 = 64 * 1024;
/// Parts of the panic messages in `replica/src/commit/sealing.rs`.
const CONFLICTS: [&str; 3] =
    ["the quorum sealed Outcome", "a member sealed Outcome", "validators signed a different result"];

/// Adds these nodes to the finding on agreement.
pub(super) fn add_to(agreement: &mut Finding, network: &Network) {
    for node in network.node_names().into_iter().filter(|node| !network.is_running(node)) {
        let log = network.log_path(&node).ok().and_then(|path| tail(&path).ok()).unwrap_or_default();
        if let Some(message) = conflict(&log) {
            agreement.verdict = Verdict::Broken;
            agreement.violations += 1;
            agreement.evidence.push(Evidence::Exit { node, message: message.into() });
        }
    }
}

fn tail(path: &Path) -> std::io::Result<String> {
    let (mut file, mut bytes) = (File::open(path)?, Vec::new());
    file.seek(SeekFrom::Start(file.metadata()?.len().saturating_sub(TAIL_BYTES)))?;
    file.take(TAIL_BYTES).read_to_end(&mut bytes)?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

/// The conflict that a log reports after the node's last start.
fn conflict(log: &str) -> Option<&str> {
    let is_start = |line: &str| line.contains(": started node=") || line.contains(r#""message":"started""#);
    let mut lines = log.lines().rev().take_while(|line| !is_start(line));
    lines.find(|line| CONFLICTS.iter().any(|part| line.contains(part)))
}
