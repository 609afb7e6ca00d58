//! Port conflicts between a network and its copy, which has the same ports, keys and chain.

use super::description::{Description, NodeEntry, explorer, read_document, write_private};
use super::error::LocalError;
use super::process::Process;
use super::process_table::works_in;
use super::{Network, folder, generate, ports};
use std::collections::BTreeMap;
use std::path::Path;

impl Network {
    /// Moves a stopped network to new ports if another program holds any of its current ones. The
    /// new ports start at `base`, or are any free ones if `base` is 0. Returns whether the network
    /// moved.
    ///
    /// # Errors
    /// Fails if a new port is also taken, or a node's configuration cannot be rewritten.
    pub fn move_off_taken_ports(&mut self, base: u16) -> Result<bool, LocalError> {
        let mut moved = false;
        self.change(|folder, description| {
            let mut all = description.nodes.iter().chain(&description.twins);
            let runs = all.any(|node| Process::recorded(node).is_some() || runs_unrecorded(folder, node));
            moved = !runs && !description.nodes.iter().flat_map(|node| node.ports).all(ports::is_free);
            if moved {
                move_ports(folder, description, ports::assign(base, description.nodes.len())?)
            } else {
                Ok(())
            }
        })?;
        Ok(moved)
    }
}

/// Refuses to add a process while the peer port of a stopped node is in use. The holder may be a copy of this network, which
/// the new process would join.
pub(super) fn require_own_peers(folder: &Path, description: &Description) -> Result<(), LocalError> {
    for node in description.nodes.iter().filter(|node| Process::recorded(node).is_none()) {
        let [port, ..] = node.ports;
        if !ports::is_free(port) && !runs_unrecorded(folder, node) {
            return Err(LocalError::PortTaken { node: node.name.clone(), port });
        }
    }
    Ok(())
}

/// Rejects a node whose `rpc` address does not match its ports, since commands would send its
/// transactions elsewhere.
pub(super) fn require_own_rpc(node: &NodeEntry) -> Result<(), LocalError> {
    let [_, port, _] = node.ports;
    let address = ["http://", "https://"].iter().find_map(|scheme| node.rpc.strip_prefix(scheme));
    if ["127.0.0.1", "localhost"].iter().any(|host| address == Some(format!("{host}:{port}").as_str())) {
        return Ok(());
    }
    Err(LocalError::Unable(format!(
        "`rpc` and `ports` of {} in testnet.json disagree: with these ports, `rpc` must be http://127.0.0.1:{port}",
        node.name
    )))
}

/// Whether the node was started manually with `witan start`. A node writes its pid into its data
/// lock file.
pub(super) fn runs_unrecorded(folder: &Path, node: &NodeEntry) -> bool {
    let pid = read_document(&node.home.join("data/LOCK")).ok().and_then(|lock| lock.text().parse().ok());
    pid.is_some_and(|pid| works_in(pid, folder))
}

/// Gives the stopped nodes these ports.
pub(super) fn move_ports(
    root: &Path,
    description: &mut Description,
    assigned: Vec<[u16; 3]>,
) -> Result<(), LocalError> {
    let (mut new_port, mut configs) = (BTreeMap::new(), Vec::new());
    for (node, ports) in description.nodes.iter().zip(&assigned) {
        if let Some(port) = ports.iter().find(|port| !ports::is_free(**port)) {
            return Err(LocalError::PortTaken { node: node.name.clone(), port: *port });
        }
        folder::require_inside(root, &node.home)?;
        new_port.extend(node.ports.into_iter().zip(*ports));
        let path = node.home.join("config.toml");
        configs.push((read_document(&path)?, path));
    }
    for (config, path) in configs {
        write_private(&path, &with_ports(config.text(), &new_port))?;
    }
    for (node, ports) in description.nodes.iter_mut().zip(assigned) {
        let moved = generate::entry_at(node.home.clone(), node.name.clone(), node.node_id.clone(), ports);
        *node = NodeEntry { validator: node.validator, ..moved };
    }
    description.explorer = explorer(&description.nodes);
    Ok(())
}

/// Replaces the port at the end of each quoted address. Editing the text keeps the user's comments and settings.
pub(super) fn with_ports(config: &str, new_port: &BTreeMap<u16, u16>) -> String {
    let replaced = |piece: &str| {
        let (host, end) = piece.rsplit_once(':')?;
        let (port, quote) = end.split_at_checked(end.len().checked_sub(1)?)?;
        Some(format!("{host}:{}{quote}", new_port.get(&port.parse().ok()?)?))
    };
    config.split_inclusive(['"', '\'']).map(|piece| replaced(piece).unwrap_or_else(|| piece.into())).collect()
}
