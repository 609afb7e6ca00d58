//! The settings that all nodes of a network share. They are kept in `settings.json`, for the homes that are created later.

use super::description::{NodeEntry, read_document, read_json, write_json};
use super::error::LocalError;
use super::{Network, folder, process};
use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;

pub(super) const FILE: &str = "settings.json";

type Settings = BTreeMap<String, String>;

impl Network {
    /// Changes settings of all present and future nodes, as `witan config set` does for one. A node whose configuration
    /// changes is stopped, and uses it from its next start.
    ///
    /// # Errors
    /// Fails if a setting is invalid, a file cannot be written, or a node does not stop.
    pub async fn set_on_all_nodes(&mut self, settings: &[(String, String)]) -> Result<(), LocalError> {
        if settings.is_empty() {
            return Ok(());
        }
        let (settings, binary) = (Settings::from_iter(settings.iter().cloned()), self.binary.clone());
        let mut changed = Vec::new();
        self.change(|root, description| {
            let mut all = stored(root)?;
            for node in &description.nodes {
                let path = node.home.join("config.toml");
                // A home without a configuration gets one at its start.
                let Ok(before) = read_document(&path) else { continue };
                write(root, &binary, node, &settings)?;
                if read_document(&path)?.text() != before.text() {
                    changed.push(node.name.clone());
                }
            }
            all.extend(settings);
            write_json(&root.join(FILE), &all)
        })?;
        for name in changed {
            self.stop(&name).await?;
        }
        Ok(())
    }
}

/// Gives a new home the network's settings.
pub(super) fn apply(root: &Path, binary: &Path, node: &NodeEntry) -> Result<(), LocalError> {
    write(root, binary, node, &stored(root)?)
}

fn stored(root: &Path) -> Result<Settings, LocalError> {
    let path = root.join(FILE);
    if path.exists() { read_json(&path) } else { Ok(Settings::new()) }
}

/// Only the binary knows the settings' types.
fn write(root: &Path, binary: &Path, node: &NodeEntry, settings: &Settings) -> Result<(), LocalError> {
    if settings.is_empty() {
        return Ok(());
    }
    folder::require_inside(root, &node.home.join("config.toml"))?;
    let mut command = Command::new(binary);
    command.args(["config", "set", "--home"]).arg(&node.home).arg("--");
    process::run(&node.name, command.args(settings.iter().map(|(key, value)| format!("{key}={value}"))))
}
