//! Changes to the validators of a local network.

use super::description::{Description, GroupEntry, read_document, write_private};
use super::error::LocalError;
use super::{Network, folder, generate};
use std::path::Path;
use witan_rpc::MembershipView;
use witan_types::{NodeId, SecretKey};

const MAX_EARLIER_LAYOUTS: usize = 64;

impl Network {
    /// Creates a node with a validator key and returns its name. It votes once operators have added it.
    ///
    /// # Errors
    /// Fails if there are no free ports or a file cannot be written.
    pub fn add_candidate(&mut self) -> Result<String, LocalError> {
        self.add_node(true)
    }

    /// Records the current validators and each group's members and engine in `testnet.json`.
    ///
    /// # Errors
    /// Fails if the file cannot be written.
    pub fn record_members(&mut self, view: &MembershipView) -> Result<(), LocalError> {
        self.change(|_, description| {
            let entry = |group: &witan_rpc::GroupMembership| GroupEntry {
                id: group.group.0,
                engine: group.engine,
                faults: group.engine.faults(),
                validators: group.members.clone(),
            };
            let before = description.layout();
            description.groups = view.groups.iter().map(entry).collect();
            for node in &mut description.nodes {
                node.validator =
                    view.validators.iter().any(|it| it.validator.node.to_string() == node.node_id);
            }
            if before != description.layout() {
                let earlier = &mut description.earlier_layouts;
                earlier.retain(|it| *it != before);
                earlier.push(before);
                earlier.drain(..earlier.len().saturating_sub(MAX_EARLIER_LAYOUTS));
            }
            Ok(())
        })
    }

    /// Lets a node whose keys change start from an empty ledger, which lists only the keys of genesis.
    ///
    /// # Errors
    /// Fails if the node is unknown, or its configuration cannot be read or written.
    pub fn mark_newcomer(&self, name: &str) -> Result<(), LocalError> {
        let path = self.node(name)?.home.join("config.toml");
        let document = read_document(&path)?;
        if document.text().contains("newcomer") {
            return Ok(());
        }
        write_private(
            &path,
            &document.text().replacen("[node]\n", &format!("[node]\n{}", generate::NEWCOMER), 1),
        )
    }

    /// Gives a node a new node key, and updates every node's list of peers. Each takes effect at its next start.
    ///
    /// # Errors
    /// Fails if the node is unknown, or a file cannot be read or written.
    pub fn replace_node_key(&mut self, name: &str, key: &SecretKey) -> Result<(), LocalError> {
        let (old, new) = (self.node(name)?.clone(), generate::node_id(key).to_string());
        self.change(|_, description| {
            generate::write_key(&old.home.join("keys/node.key"), key)?;
            let peers: Vec<String> = description.nodes.iter().map(generate::peer_line).collect();
            for node in &mut description.nodes {
                let path = node.home.join("config.toml");
                let mut config = read_document(&path)?.text().replace(&old.node_id, &new);
                if node.name == name {
                    // Running peers still dial the old ID, so this node has to dial all of them.
                    let is_missing = |line: &&String| !line.contains(&old.node_id) && !config.contains(*line);
                    let missing: String = peers.iter().filter(is_missing).map(String::as_str).collect();
                    config = config.replacen("peers = [\n", &format!("peers = [\n{missing}"), 1);
                    node.node_id.clone_from(&new);
                }
                write_private(&path, &config)?;
            }
            Ok(())
        })
    }
}

/// Configures the homes that were rebuilt from keys alone, which would otherwise start on the default ports and without
/// peers. Their keys may be new, or newer than their ledger.
pub(super) fn configure_rebuilt_homes(
    root: &Path,
    binary: &Path,
    description: &mut Description,
) -> Result<(), LocalError> {
    let mut rebuilt = Vec::new();
    for node in &mut description.nodes {
        let key = node.home.join("keys/node.key");
        if key.exists() && node.home.join("config.toml").symlink_metadata().is_err() {
            folder::require_inside(root, &node.home)?;
            node.node_id = read_node_id(&key)?.to_string();
            rebuilt.push(node.clone());
        }
    }
    rebuilt.iter().try_for_each(|node| {
        let config = generate::config(node, &description.nodes, true) + &super::signers::section(node);
        write_private(&node.home.join("config.toml"), &config)?;
        super::settings::apply(root, binary, node)
    })
}

fn read_node_id(path: &Path) -> Result<NodeId, LocalError> {
    let invalid = |why: String| LocalError::Description { path: path.to_owned(), why };
    let file: serde_json::Value =
        read_document(path)?.json().map_err(|error| invalid(error.redacted().details()))?;
    let public = file.get("public").and_then(|key| key.as_str()?.parse().ok());
    public.map(NodeId).ok_or_else(|| invalid("it has no public key".into()))
}
