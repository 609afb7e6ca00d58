//! The lifecycle of nodes: start, stop, pause, add and remove.

use super::description::{self, Description, NodeEntry};
use super::error::LocalError;
use super::process::{self, Process};
use super::{
    Network, command, conflicts, folder, generate, members, ports, process_table, settings, signers,
};
use futures::future::join_all;
use nix::sys::signal::Signal;
use std::path::Path;

impl Network {
    /// Whether the node's process is running. Returns false for an unknown node.
    pub fn is_running(&self, name: &str) -> bool {
        self.pid(name).is_some()
    }

    /// Returns the node's process id, if it is running.
    pub fn pid(&self, name: &str) -> Option<u32> {
        Some(Process::running(self.node(name).ok()?)?.pid)
    }

    /// Returns the ports of all running nodes and twins.
    pub(super) fn held_ports(&self) -> Vec<u16> {
        let nodes = self.description.nodes.iter().chain(&self.description.twins);
        let running = nodes.filter(|node| Process::running(node).is_some());
        running.flat_map(|node| node.ports).collect()
    }

    /// Starts a node with its existing keys and data, unless it is already running. Does not wait;
    /// see [`Network::wait_answering`] and [`Network::wait_ready`]. Homes that have keys but no
    /// configuration get a new one first. A remote signer is started too.
    ///
    /// # Errors
    /// Fails if the node is unknown, one of its ports or a stopped node's peer port is taken, its
    /// home escapes the network's folder, or its process cannot be spawned.
    pub fn start(&mut self, name: &str) -> Result<(), LocalError> {
        let (binary, environment) = (self.binary.clone(), self.environment.clone());
        self.change(|root, description| {
            members::configure_rebuilt_homes(root, &binary, description)?;
            let own_peers = conflicts::require_own_peers(root, description);
            let node = find(description, name)?;
            signers::start(root, &binary, &environment, node)?;
            if Process::running(node).is_some() {
                return Ok(());
            }
            if let Some(port) = node.ports.into_iter().find(|port| !ports::is_free(*port)) {
                return Err(LocalError::PortTaken { node: node.name.clone(), port });
            }
            own_peers?;
            conflicts::require_own_rpc(node)?;
            folder::require_home_inside(root, node)?;
            if node.home.is_dir() {
                super::incarnation::install(root, &node.home)?;
            }
            let process = process::spawn(&binary, &environment, node)?;
            record(node, Some(process));
            Ok(())
        })
    }

    /// Starts all nodes.
    ///
    /// # Errors
    /// As [`Network::start`]. Nodes started before the failure keep running.
    pub fn start_all(&mut self) -> Result<(), LocalError> {
        self.node_names().iter().try_for_each(|name| self.start(name))
    }

    /// Stops a node with SIGTERM, followed by SIGKILL after 10 s. Does nothing if it is not
    /// running.
    ///
    /// # Errors
    /// Fails if the node is unknown or its process does not exit.
    pub async fn stop(&mut self, name: &str) -> Result<(), LocalError> {
        if let Some(process) = Process::recorded(self.node(name)?)
            && !process.stop().await
        {
            return Err(unstoppable(name, process));
        }
        self.forget(&[name.to_owned()])
    }

    /// Kills a node with SIGKILL, which allows no cleanup.
    ///
    /// # Errors
    /// Fails if the node is unknown or its process does not exit.
    pub async fn kill(&mut self, name: &str) -> Result<(), LocalError> {
        if let Some(process) = Process::recorded(self.node(name)?)
            && !process.end().await
        {
            return Err(unstoppable(name, process));
        }
        self.forget(&[name.to_owned()])
    }

    /// Suspends a node with SIGSTOP. Does nothing if it is not running.
    ///
    /// # Errors
    /// Fails if the node is unknown.
    pub fn pause(&self, name: &str) -> Result<(), LocalError> {
        self.signal(name, Signal::SIGSTOP)
    }

    /// Resumes a paused node with SIGCONT.
    ///
    /// # Errors
    /// Fails if the node is unknown.
    pub fn resume(&self, name: &str) -> Result<(), LocalError> {
        self.signal(name, Signal::SIGCONT)
    }

    fn signal(&self, name: &str, signal: Signal) -> Result<(), LocalError> {
        if let Some(process) = Process::recorded(self.node(name)?) {
            process.signal(signal);
        }
        Ok(())
    }

    /// Kills all nodes and signers simultaneously, to simulate a total outage.
    ///
    /// # Errors
    /// Fails if a process does not exit.
    pub async fn kill_all(&mut self) -> Result<(), LocalError> {
        let nodes = || self.description.nodes.iter();
        for process in nodes().filter_map(Process::recorded).chain(nodes().filter_map(signers::process)) {
            process.signal(Signal::SIGKILL);
        }
        for name in self.node_names() {
            self.kill(&name).await?;
            self.kill_signer(&name).await?;
        }
        Ok(())
    }

    /// Stops a node and starts it again.
    ///
    /// # Errors
    /// As [`Network::stop`] and [`Network::start`].
    pub async fn restart(&mut self, name: &str) -> Result<(), LocalError> {
        self.stop(name).await?;
        self.start(name)
    }

    /// Stops all nodes concurrently and verifies that their ports were released.
    ///
    /// # Errors
    /// Fails if a process does not exit or a stopped node's port is still in use.
    pub async fn down(&mut self) -> Result<(), LocalError> {
        self.refresh()?;
        for twin in self.description.twins.clone() {
            self.stop_twin(&twin.name).await?;
        }
        let running: Vec<(String, Process, [u16; 3])> = (self.description.nodes.iter())
            .filter_map(|node| Some((node.name.clone(), Process::running(node)?, node.ports)))
            .collect();
        let ended = join_all(running.iter().map(|(_, process, _)| process.stop())).await;
        if let Some(((name, process, _), _)) = running.iter().zip(ended).find(|(_, ended)| !ended) {
            return Err(unstoppable(name, *process));
        }
        self.forget(&self.node_names())?;
        for name in self.node_names() {
            self.stop_signer(&name).await?;
        }
        for (node, _, ports) in running {
            if let Some(port) = ports.into_iter().find(|port| !ports::is_free(*port)) {
                return Err(LocalError::PortTaken { node, port });
            }
        }
        Ok(())
    }

    /// Stops every node and removes the network's folder.
    ///
    /// # Errors
    /// As [`Network::down`], or if a file can't be removed.
    pub async fn remove(mut self) -> Result<(), LocalError> {
        self.down().await?;
        std::fs::remove_dir_all(&self.folder).map_err(LocalError::file("remove", &self.folder))
    }

    /// Stops and removes the named network so that it can be recreated. Does nothing if there is no
    /// such network, even if a folder has that name.
    ///
    /// # Errors
    /// As [`Network::remove`].
    pub async fn reset(dir: &Path, name: &str) -> Result<(), LocalError> {
        match Network::open(dir, name) {
            Ok(network) => network.remove().await,
            Err(LocalError::Missing { .. }) => Ok(()),
            // An unreadable description hides the pids. Surviving processes will show up as port
            // conflicts.
            Err(LocalError::Description { .. }) => {
                let folder = dir.join(name);
                std::fs::remove_dir_all(&folder).map_err(LocalError::file("remove", &folder))
            }
            Err(error) => Err(error),
        }
    }

    /// Creates a non-voting follower and returns its name. Does not start it.
    ///
    /// # Errors
    /// Fails if there are no free ports or a file cannot be written.
    pub fn add_follower(&mut self) -> Result<String, LocalError> {
        self.add_node(false)
    }

    pub(super) fn add_node(&mut self, is_candidate: bool) -> Result<String, LocalError> {
        let (mut name, binary) = (String::new(), self.binary.clone());
        self.change(|folder, description| {
            conflicts::require_own_peers(folder, description)?;
            let node = generate::add_node(folder, description, is_candidate)?;
            name.clone_from(&node.name);
            settings::apply(folder, &binary, &node)
        })?;
        Ok(name)
    }

    /// Appends TOML sections to a node's configuration file. They take effect at its next start.
    ///
    /// # Errors
    /// Fails if the node is unknown or the file cannot be written.
    pub fn configure(&self, name: &str, sections: &str) -> Result<(), LocalError> {
        let path = self.node(name)?.home.join("config.toml");
        let file = std::fs::File::options().append(true).open(&path);
        file.and_then(|mut file| std::io::Write::write_all(&mut file, format!("\n{sections}").as_bytes()))
            .map_err(LocalError::file("write", &path))
    }

    /// Stops the most recently added follower and removes its home, which frees its index.
    ///
    /// # Errors
    /// Fails if the node is unknown, is a validator or was not added last, or if a file cannot be
    /// removed.
    pub async fn remove_follower(&mut self, name: &str) -> Result<(), LocalError> {
        let node = self.node(name)?.clone();
        if node.validator {
            let stop = command(&self.folder, &format!("testnet stop {name}"));
            return Err(LocalError::Unable(format!(
                "{name} is a validator and cannot be removed; stop it with `{stop}`"
            )));
        }
        if let Some(last) = self.description.nodes.last().filter(|last| last.name != name) {
            return Err(LocalError::Unable(format!(
                "only the most recently added node can be removed, not {name}: remove {} first",
                last.name
            )));
        }
        self.stop(name).await?;
        self.stop_signer(name).await?;
        self.change(|_, description| {
            description.nodes.retain(|other| other.name != name);
            Ok(())
        })?;
        let signer = super::signers::home_beside(&node.home);
        if signer.exists() {
            std::fs::remove_dir_all(&signer).map_err(LocalError::file("remove", &signer))?;
        }
        std::fs::remove_dir_all(&node.home).map_err(LocalError::file("remove", &node.home))
    }

    /// Reloads the description, since another command may have started or stopped nodes.
    ///
    /// # Errors
    /// Fails if the description cannot be read.
    pub fn refresh(&mut self) -> Result<(), LocalError> {
        self.description = Description::read(&self.folder)?;
        Ok(())
    }

    /// Clears the recorded processes of these nodes.
    fn forget(&mut self, names: &[String]) -> Result<(), LocalError> {
        self.change(|_, description| {
            for name in names {
                let node = find(description, name)?;
                // Another command may have restarted the node.
                if Process::running(node).is_none() {
                    record(node, None);
                }
            }
            Ok(())
        })
    }

    /// Updates the description under the network's lock.
    pub(super) fn change(
        &mut self,
        change: impl FnOnce(&Path, &mut Description) -> Result<(), LocalError>,
    ) -> Result<(), LocalError> {
        process_table::require()?;
        let _lock = description::lock(&self.folder)?;
        let stored = Description::read_stored(&self.folder)?;
        folder::adopt_copied_homes(&stored, &self.folder)?;
        let mut description = folder::localize(stored.clone(), &self.folder);
        let result = change(&self.folder, &mut description);
        if description != stored {
            description.write(&self.folder)?;
        }
        self.description = description;
        result
    }
}

fn find<'a>(description: &'a mut Description, name: &str) -> Result<&'a mut NodeEntry, LocalError> {
    let known = description.nodes.iter().map(|node| node.name.as_str()).collect::<Vec<_>>().join(", ");
    let found = description.nodes.iter_mut().find(|node| node.name == name);
    found.ok_or_else(|| LocalError::NoNode { name: name.to_owned(), known })
}

fn record(node: &mut NodeEntry, process: Option<Process>) {
    node.pid = process.map(|process| process.pid);
    node.start_time = process.map(|process| process.start_time);
}

pub(super) fn unstoppable(name: &str, process: Process) -> LocalError {
    LocalError::Process {
        node: name.to_owned(),
        why: format!("process {} is still running after SIGKILL", process.pid),
    }
}
