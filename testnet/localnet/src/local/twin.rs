//! Twins: second processes of validators, with the same keys but their own home and ports.

use super::description::NodeEntry;
use super::error::LocalError;
use super::lifecycle::unstoppable;
use super::process::{self, Process};
use super::{Network, conflicts, generate, ports};
use std::path::Path;

impl Network {
    /// Starts a twin of a validator, with its keys but none of its data. The twin dials only
    /// `audience`. Returns the entry added to the description.
    ///
    /// # Errors
    /// Fails if the node is unknown or already has a twin, there are no free ports, or a file
    /// cannot be written.
    pub fn start_twin(&mut self, name: &str, audience: &[String]) -> Result<NodeEntry, LocalError> {
        self.refresh()?;
        conflicts::require_own_peers(&self.folder, &self.description)?;
        let first = self.node(name)?.clone();
        let twin_name = format!("{name}-twin");
        if self.description.twins.iter().any(|twin| twin.name == twin_name) {
            return Err(LocalError::Unable(format!("{name} already has a twin: heal that fault first")));
        }
        let ports = ports::assign(0, 1)?.into_iter().next().ok_or(LocalError::NoPorts { wanted: 3 })?;
        let home = self.folder.join(&twin_name);
        remove_home(&home)?;
        let mut twin = generate::entry_at(home, twin_name, first.node_id.clone(), ports);
        twin.validator = first.validator;
        let heard: Vec<NodeEntry> =
            self.description.nodes.iter().filter(|node| audience.contains(&node.name)).cloned().collect();
        generate::write_twin(&twin, &first, &heard)?;
        super::settings::apply(&self.folder, &self.binary, &twin)?;
        super::incarnation::install(&self.folder, &twin.home)?;
        // Without this marker, the twin would find its key's signatures in the chain and refuse to
        // vote.
        let flag = twin.home.join("TWIN");
        std::fs::write(&flag, "").map_err(LocalError::file("write", &flag))?;
        let process = process::spawn(&self.binary, &self.environment, &twin)?;
        (twin.pid, twin.start_time) = (Some(process.pid), Some(process.start_time));
        self.change(|_, description| {
            description.twins.push(twin.clone());
            Ok(())
        })?;
        Ok(twin)
    }

    /// Kills a twin and removes its home. Does nothing if the twin is not listed.
    ///
    /// # Errors
    /// Fails if the process does not exit or its home cannot be removed.
    pub async fn stop_twin(&mut self, twin_name: &str) -> Result<(), LocalError> {
        let Some(twin) = self.description.twins.iter().find(|twin| twin.name == twin_name).cloned() else {
            return Ok(());
        };
        if let Some(process) = Process::recorded(&twin)
            && !process.end().await
        {
            return Err(unstoppable(twin_name, process));
        }
        remove_home(&twin.home)?;
        self.change(|_, description| {
            description.twins.retain(|other| other.name != twin_name);
            Ok(())
        })
    }
}

fn remove_home(home: &Path) -> Result<(), LocalError> {
    if home.exists() {
        std::fs::remove_dir_all(home).map_err(LocalError::file("remove", home))
    } else {
        Ok(())
    }
}
