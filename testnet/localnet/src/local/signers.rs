//! The remote signers of a local network. Each has the home `<node>-signer`, and runs until the network goes down.

use super::description::NodeEntry;
use super::error::LocalError;
use super::lifecycle::unstoppable;
use super::process::{self, Process};
use super::{Network, folder, ready};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

const KEY: &str = "keys/validator.key";
const SOCKET: &str = "data/signer.sock";
const START_TIMEOUT: Duration = Duration::from_secs(30);
const START_POLL: Duration = Duration::from_millis(10);

pub(super) fn home_beside(node_home: &Path) -> PathBuf {
    let mut path = node_home.as_os_str().to_owned();
    path.push("-signer");
    path.into()
}

impl NodeEntry {
    /// The home that holds the validator key: the node's own, or its signer's.
    pub fn key_home(&self) -> PathBuf {
        signer_home(self).unwrap_or_else(|| self.home.clone())
    }
}

fn signer_home(node: &NodeEntry) -> Option<PathBuf> {
    Some(home_beside(&node.home)).filter(|home| home.join(KEY).exists() && !node.home.join(KEY).exists())
}

/// The settings that connect a node or its twin to the node's signer. Empty if it has none.
pub(super) fn section(node: &NodeEntry) -> String {
    signer_home(node)
        .map(|_| format!("\n[signer]\naddress = \"{}\"\n", address(&node.name)))
        .unwrap_or_default()
}

fn address(name: &str) -> String {
    format!("../{name}-signer/{SOCKET}")
}

/// The process that holds the lock of a node's signer.
pub(super) fn process(node: &NodeEntry) -> Option<Process> {
    let home = home_beside(&node.home);
    let pid = super::description::read_document(&home.join("data/LOCK")).ok()?.text().parse().ok()?;
    Process::with_pid(pid).filter(|_| super::process_table::works_in(pid, &home))
}

/// Starts a node's signer unless it has none or it is running, and waits until it listens.
pub(super) fn start(
    root: &Path,
    binary: &Path,
    environment: &[(String, String)],
    node: &NodeEntry,
) -> Result<(), LocalError> {
    let Some(home) = signer_home(node).filter(|_| process(node).is_none()) else { return Ok(()) };
    let (name, socket, log) = (format!("{}-signer", node.name), home.join(SOCKET), home.join("signer.log"));
    [&socket, &log, &home.join("data/state")]
        .into_iter()
        .try_for_each(|path| folder::require_inside(root, path))?;
    folder::unlink(&socket).map_err(LocalError::file("remove", &socket))?;
    let (spawned, started) =
        (process::spawn_in(binary, environment, &["signer", "start"], &name, &log)?, Instant::now());
    while !socket.exists() {
        if !spawned.is_running() || started.elapsed() > START_TIMEOUT {
            spawned.signal(nix::sys::signal::Signal::SIGKILL);
            let why =
                ready::last_error(&log).unwrap_or_else(|| format!("it did not start; see {}", log.display()));
            return Err(LocalError::Process { node: name, why });
        }
        std::thread::sleep(START_POLL);
    }
    Ok(())
}

impl Network {
    /// Moves the validator keys of these nodes to new signers. Each such node is stopped, and uses its signer from its next
    /// start. Nodes without a key are skipped.
    ///
    /// # Errors
    /// Fails if a node is unknown or is rotating its key, or a file cannot be written.
    pub async fn move_keys_to_signers(&mut self, names: &[String]) -> Result<(), LocalError> {
        for name in names {
            let home = self.node(name)?.home.clone();
            let (key, signer) = (home.join(KEY), home_beside(&home));
            if !key.exists() {
                continue;
            }
            if home.join("keys/validator-next.key").exists() {
                return Err(LocalError::Unable(format!("{name} is rotating its key: finish that first")));
            }
            [&key, &signer].into_iter().try_for_each(|path| folder::require_inside(&self.folder, path))?;
            let (genesis, setting) = (self.genesis_path(), format!("signer.address={}", address(name)));
            process::run(
                name,
                Command::new(&self.binary)
                    .args(["signer", "init", "--home"])
                    .arg(&signer)
                    .arg("--chain")
                    .arg(genesis)
                    .arg("--key")
                    .arg(&key),
            )?;
            self.stop(name).await?;
            process::run(
                name,
                Command::new(&self.binary).args(["config", "set", &setting, "--home"]).arg(&home),
            )?;
            std::fs::remove_file(&key).map_err(LocalError::file("remove", &key))?;
        }
        Ok(())
    }

    /// Returns the process id of a node's signer, if that is running.
    pub fn signer_pid(&self, name: &str) -> Option<u32> {
        Some(process(self.node(name).ok()?)?.pid)
    }

    /// Starts a node's signer, unless it has none or it is running.
    ///
    /// # Errors
    /// Fails if the node is unknown or the signer does not start.
    pub fn start_signer(&self, name: &str) -> Result<(), LocalError> {
        let _lock = self.lock()?;
        start(&self.folder, &self.binary, &self.environment, self.node(name)?)
    }

    /// Stops a node's signer, if that is running.
    ///
    /// # Errors
    /// Fails if the node is unknown or the process does not exit.
    pub async fn stop_signer(&self, name: &str) -> Result<(), LocalError> {
        match process(self.node(name)?) {
            Some(process) if !process.stop().await => Err(unstoppable(name, process)),
            _ => Ok(()),
        }
    }

    /// Like [`Network::stop_signer`], with SIGKILL.
    ///
    /// # Errors
    /// Fails if the node is unknown or the process does not exit.
    pub async fn kill_signer(&self, name: &str) -> Result<(), LocalError> {
        match process(self.node(name)?) {
            Some(process) if !process.end().await => Err(unstoppable(name, process)),
            _ => Ok(()),
        }
    }
}
