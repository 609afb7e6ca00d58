//! Networks of real processes on this machine.
//!
//! A network is a folder `<dir>/<name>`: `testnet.json`, which says where everything is ([`Description`]),
//! `genesis.json`, and a home for each node. A node is the process `witan start --home <home>` with its log beside it.
//! It lives on when the command that started it ends, and it is told to stop only if both its process id and its start
//! time are the recorded ones, so that no stranger who got the same id is ever hit.
//!
//! A network belongs to its folder, which may be copied or moved. A home is always `<folder>/<node name>`, and a recorded
//! process counts only if it has a file open in the folder.

mod conflicts;
mod description;
mod error;
mod folder;
mod generate;
mod lifecycle;
mod ports;
mod process;
mod ready;
mod twin;

pub use description::{AccountEntry, Description, GroupEntry, NodeEntry};
pub(crate) use description::{read_json, write_json};
pub use error::LocalError;
pub(crate) use generate::parameters;
pub use generate::{BALANCE, Spec};
pub use process::STOP_TIMEOUT;
pub use ready::NodeReport;

use std::path::{Path, PathBuf};
use witan_types::Genesis;

/// The folder that holds networks, if nobody named one.
pub const DEFAULT_DIR: &str = ".witan";
/// The name of a network that nobody named.
pub const DEFAULT_NAME: &str = "local";

/// A command of `witan` about the network in this folder, for people to type: it must not hit another one.
pub fn command(folder: &Path, words: &str) -> String {
    let whole = |path: &Path| std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    let folder = whole(folder);
    let mut text = format!("witan {words}");
    if let Some(dir) = folder.parent().filter(|dir| *dir != whole(Path::new(DEFAULT_DIR))) {
        text += &format!(" --dir {}", shell_quoted(&dir.to_string_lossy()));
    }
    if let Some(name) = folder.file_name().filter(|name| *name != DEFAULT_NAME) {
        text += &format!(" --name {}", shell_quoted(&name.to_string_lossy()));
    }
    text
}

/// A value as one word of a shell.
pub fn shell_quoted(value: &str) -> String {
    let plain = |letter: char| letter.is_ascii_alphanumeric() || "/:._-".contains(letter);
    if !value.is_empty() && value.chars().all(plain) {
        return value.to_owned();
    }
    format!("'{}'", value.replace('\'', r"'\''"))
}

/// A network of local processes.
#[derive(Clone, Debug)]
pub struct Network {
    folder: PathBuf,
    binary: PathBuf,
    /// Set for every node that is started, beside this process's own.
    environment: Vec<(String, String)>,
    description: Description,
}

impl Network {
    /// Whether there is a network of this name.
    pub fn exists(dir: &Path, name: &str) -> bool {
        description::path(&dir.join(name)).exists()
    }

    /// Makes a network's files: keys, genesis, homes. Starts nothing.
    ///
    /// # Errors
    /// If the specification makes no sense, the network exists, a port is taken, or a file can't be written.
    pub fn create(spec: &Spec) -> Result<Network, LocalError> {
        generate::check(spec)?;
        if Network::exists(&spec.dir, &spec.name) {
            return Err(LocalError::Exists { folder: spec.dir.join(&spec.name) });
        }
        Network::write(spec, &generate::plan(spec, &[])?)
    }

    /// Makes a network's files in the place of the network of this name, running or not, if there is one. That one is
    /// touched only once the new one can be made: specification, genesis and ports are judged first.
    ///
    /// # Errors
    /// As [`Network::create`] and [`Network::reset`].
    pub async fn create_anew(spec: &Spec) -> Result<Network, LocalError> {
        generate::check(spec)?;
        let over = match Network::open(&spec.dir, &spec.name) {
            Ok(network) => network.held_ports(),
            Err(LocalError::Missing { .. } | LocalError::Description { .. }) => Vec::new(),
            Err(error) => return Err(error),
        };
        let plan = generate::plan(spec, &over)?;
        Network::reset(&spec.dir, &spec.name).await?;
        Network::write(spec, &plan)
    }

    fn write(spec: &Spec, plan: &generate::Plan) -> Result<Network, LocalError> {
        let folder = spec.dir.join(&spec.name);
        let description = generate::write(spec, plan, &folder)?;
        let (folder, binary) = (absolute(&folder)?, this_binary()?);
        Ok(Network { folder, binary, environment: Vec::new(), description })
    }

    /// The network of this name, as its files say.
    ///
    /// # Errors
    /// If there is none, or its files can't be read.
    pub fn open(dir: &Path, name: &str) -> Result<Network, LocalError> {
        let folder = dir.join(name);
        if !description::path(&folder).exists() {
            return Err(LocalError::Missing { name: name.to_owned(), dir: dir.to_owned() });
        }
        let folder = absolute(&folder)?;
        let description = Description::read(&folder)?;
        Ok(Network { folder, binary: this_binary()?, environment: Vec::new(), description })
    }

    /// Starts nodes from another `witan` binary than the running one.
    pub fn with_binary(mut self, binary: impl Into<PathBuf>) -> Network {
        self.binary = binary.into();
        self
    }

    /// Starts nodes from now on with this setting in their environment, such as `WITAN_RPC__MAX_BATCH`.
    pub fn set_environment(&mut self, name: &str, value: &str) {
        self.environment.push((name.to_owned(), value.to_owned()));
    }

    /// What stands where: addresses, accounts, groups. As of the last call that changed or refreshed it.
    pub fn description(&self) -> &Description {
        &self.description
    }

    /// The network's folder.
    pub fn folder(&self) -> &Path {
        &self.folder
    }

    /// The file that describes the network to programs.
    pub fn description_path(&self) -> PathBuf {
        description::path(&self.folder)
    }

    /// Returns the path of a file in the network's folder, for writing.
    ///
    /// # Errors
    /// If it is a symbolic link that leads out of the folder.
    pub fn writable_path(&self, file_name: &str) -> Result<PathBuf, LocalError> {
        let path = self.folder.join(file_name);
        folder::require_inside(&self.folder, &path).map(|()| path)
    }

    /// The genesis file.
    pub fn genesis_path(&self) -> PathBuf {
        self.folder.join("genesis.json")
    }

    /// The genesis.
    ///
    /// # Errors
    /// If its file can't be read.
    pub fn genesis(&self) -> Result<Genesis, LocalError> {
        read_json(&self.genesis_path())
    }

    /// Keeps other commands from changing what the network's folder says, until it is dropped.
    pub(crate) fn lock(&self) -> Result<impl Drop + use<>, LocalError> {
        description::lock(&self.folder)
    }

    /// A node of this name.
    ///
    /// # Errors
    /// If there is none.
    pub fn node(&self, name: &str) -> Result<&NodeEntry, LocalError> {
        self.description
            .nodes
            .iter()
            .find(|node| node.name == name)
            .ok_or_else(|| LocalError::NoNode { name: name.to_owned(), known: self.node_names().join(", ") })
    }

    /// All nodes' names, in order.
    pub fn node_names(&self) -> Vec<String> {
        self.description.nodes.iter().map(|node| node.name.clone()).collect()
    }

    /// The file that a node's output goes to.
    ///
    /// # Errors
    /// If there is no such node.
    pub fn log_path(&self, name: &str) -> Result<PathBuf, LocalError> {
        Ok(self.node(name)?.home.join("node.log"))
    }

    /// Why a node ended that does not run, as far as its log ends with an error; `None` if it was stopped or killed.
    pub fn error_of(&self, name: &str) -> Option<String> {
        let log = self.log_path(name).ok().filter(|_| !self.is_running(name))?;
        ready::last_error(&log)
    }
}

fn absolute(path: &Path) -> Result<PathBuf, LocalError> {
    std::path::absolute(path).map_err(LocalError::file("find", path))
}

fn this_binary() -> Result<PathBuf, LocalError> {
    std::env::current_exe().map_err(LocalError::file("find", Path::new("this program")))
}

#[cfg(test)]
mod folder_tests;
#[cfg(test)]
pub(crate) mod tests;
