//! What a network looks like to its user.

use crate::output::{Output, Shade, Table};
use crate::support::text::plural;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::path::Path;
use witan_rpc::GroupStatus;
use witan_testnet::local::{AccountEntry, BALANCE, Description, Network, NodeEntry, NodeReport, command};
use witan_types::{EngineKind, NEWEST_PROTOCOL};

/// The nodes' addresses.
pub(super) fn nodes<'a>(nodes: impl IntoIterator<Item = &'a NodeEntry>) -> Table {
    let mut table = Table::new(["NODE", "RPC", "WEBSOCKET", "P2P", "METRICS", "PID"]);
    for node in nodes {
        let pid = node.pid.map_or_else(|| "-".into(), |pid| pid.to_string());
        let [name, rpc, ws, p2p, metrics] =
            [&node.name, &node.rpc, &node.ws, &node.p2p, &node.metrics].map(String::clone);
        table.row([name, rpc, ws, p2p, metrics, pid]);
    }
    table
}

/// The development accounts, by the number that `--from` takes.
pub(super) fn accounts(accounts: &[AccountEntry]) -> Table {
    let mut table = Table::new(["#", "ACCOUNT", "SECRET (32-byte ed25519 seed)"]);
    for (place, account) in accounts.iter().enumerate() {
        table.row([place.to_string(), account.address.clone(), account.secret.clone()]);
    }
    table
}

/// All there is to know when a network is up.
pub(super) fn banner(network: &Network, protocol: Option<u32>, output: Output) -> String {
    let description = network.description();
    let heading = |text: String| output.shade(Shade::Bold, text);
    let mut text = format!("{}\n\n", heading(format!("Network {} is up.", description.name)));
    write!(text, "{}\n{}\n", heading("Nodes".into()), nodes(&description.nodes)).ok();
    let mut signers = Table::new(["NODE", "HOME", "PID"]);
    let signed = || description.nodes.iter().filter(|node| node.key_home() != node.home);
    for node in signed() {
        let pid = network.signer_pid(&node.name).map_or_else(|| "-".into(), |pid| pid.to_string());
        signers.row([node.name.clone(), node.key_home().display().to_string(), pid]);
    }
    if signed().next().is_some() {
        write!(text, "{}\n{signers}\n", heading("Signers".into())).ok();
    }
    let funded = format!("Development accounts, each with a balance of {BALANCE} at genesis");
    write!(text, "{}\n{}\n", heading(funded), accounts(&description.accounts)).ok();
    let mut groups = Table::new(["GROUP", "ENGINE", "VALIDATORS"]);
    for group in &description.groups {
        let id = if group.id == 0 { "0 (root)".into() } else { group.id.to_string() };
        groups.row([id, group.engine.label(), group.validators.join(" ")]);
    }
    write!(text, "{}\n{groups}\n", heading("Groups".into())).ok();
    if let Some(protocol) = protocol {
        write!(text, "{} version {protocol}", heading("Protocol:".into())).ok();
        if protocol < NEWEST_PROTOCOL {
            let upgrade = command(network.folder(), "testnet up --protocol latest");
            write!(text, ". For all features, such as locks, TTLs and contracts, use `{upgrade}`.").ok();
        }
        text.push('\n');
    }
    writeln!(text, "{} {}", heading("Explorer:".into()), description.explorer).ok();
    let programs = format!("Machine-readable description: {}", shown(&network.description_path()));
    text + &output.shade(Shade::Dim, programs)
}

/// What every node does, in each group.
pub(super) fn status(reports: &[NodeReport], description: &Description, output: Output) -> String {
    let mut table = Table::new([
        "NODE", "PID", "GROUP", "HEIGHT", "SEALED", "VIEW", "LEADER", "PEERS", "MEMPOOL", "STATE",
    ]);
    reports.iter().flat_map(|report| status_rows(report, description)).for_each(|row| table.row(row));
    let ready =
        reports.iter().filter(|report| report.status.as_ref().is_some_and(|status| status.ready)).count();
    let shade = if ready == reports.len() { Shade::Green } else { Shade::Red };
    let engines = engines(reports);
    let under = if engines.is_empty() { String::new() } else { format!(", running {engines}") };
    format!(
        "{table}\n{}",
        output.shade(shade, format!("{ready} of {} ready{under}", plural(reports.len(), "node")))
    )
}

/// The engines of the groups, if a node answers.
fn engines(reports: &[NodeReport]) -> String {
    let groups = reports.iter().filter_map(|report| report.status.as_ref()).flat_map(|status| &status.groups);
    let engines: BTreeSet<EngineKind> = groups.map(|group| group.engine).collect();
    let labels: Vec<String> = engines.into_iter().map(EngineKind::label).collect();
    labels.join(", ")
}

/// The state of a node that reports no status.
pub(super) fn without_status(report: &NodeReport) -> &'static str {
    match report.pid {
        None => "stopped",
        Some(_) if report.needs_token => "needs --rpc-token",
        Some(_) => "not responding",
    }
}

fn status_rows(report: &NodeReport, description: &Description) -> Vec<[String; 10]> {
    let dash = || "-".to_owned();
    let pid = report.pid.map_or_else(dash, |pid| pid.to_string());
    let Some(status) = report.status.as_ref().filter(|status| !status.groups.is_empty()) else {
        let state = without_status(report);
        let [height, sealed, view, leader, peers, mempool, group] = std::array::from_fn(|_| dash());
        let state = state.to_owned();
        return vec![[report.name.clone(), pid, group, height, sealed, view, leader, peers, mempool, state]];
    };
    let state = if status.ready { "ready".into() } else { status.reasons.join(" ") };
    let leader = |group: &GroupStatus| description.leader(group).map(str::to_owned);
    let row = |group: &GroupStatus| {
        [
            report.name.clone(),
            pid.clone(),
            group.group.to_string(),
            group.height.to_string(),
            group.sealed_height.to_string(),
            group.view.to_string(),
            leader(group).unwrap_or_else(dash),
            status.peers.to_string(),
            group.mempool.to_string(),
            match group.state_sync.filter(|progress| progress.total_keys > 0) {
                Some(progress) => {
                    format!("{state} (snapshot: {} of {} keys)", progress.keys, progress.total_keys)
                }
                None => state.clone(),
            },
        ]
    };
    status.groups.iter().map(row).collect()
}

/// Variables with which other programs, this one included, find the network.
pub(super) fn variables(network: &Network, dir: &Path, name: &str) -> BTreeMap<String, String> {
    let description = network.description();
    let mut variables = BTreeMap::new();
    let mut set = |name: &str, value: String| variables.insert(name.to_owned(), value);
    set("WITAN_NAME", name.to_owned());
    set("WITAN_DIR", shown(&std::path::absolute(dir).unwrap_or_else(|_| dir.to_owned())));
    set("WITAN_CHAIN", description.chain.clone());
    set("WITAN_GENESIS", shown(&network.genesis_path()));
    // Where none runs, its addresses may be another network's by now. Empty ones also replace what the shell had before.
    let running = description.nodes.iter().filter(|node| network.is_running(&node.name));
    let running = running.min_by_key(|node| !node.validator);
    set("WITAN_RPC", running.map(|node| node.rpc.clone()).unwrap_or_default());
    set("WITAN_WS", running.map(|node| node.ws.clone()).unwrap_or_default());
    if let Some(account) = description.accounts.first() {
        set("WITAN_ACCOUNT", account.address.clone());
        set("WITAN_SECRET", account.secret.clone());
    }
    variables
}

fn shown(path: &Path) -> String {
    path.display().to_string()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::context::tests::network;
    use witan_testnet::local::Spec;

    #[test]
    fn a_network_that_is_up_says_where_its_explorer_is() {
        let folder = tempfile::tempdir().unwrap();
        let network = network(folder.path(), Spec::default(), &[]);
        let address = format!("{}/ui", network.description().nodes[0].rpc);
        assert!(banner(&network, None, Output::new(false)).contains(&format!("\nExplorer: {address}\n")));
        let printed = serde_json::to_value(network.description()).unwrap();
        assert_eq!(printed["explorer"], address);
    }
}
