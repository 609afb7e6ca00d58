//! File permissions of secrets.

use super::refuse;
use crate::config::{Config, ConfigError, Overrides};
use crate::error::NodeError;
use std::fs::File;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use witan_input::Document;

/// The variable of the setting `node.allow_group_readable_keys`.
const VARIABLE: &str = "WITAN_NODE__ALLOW_GROUP_READABLE_KEYS";
/// The maximum size of a key or token file.
const MAX_SECRET_FILE_BYTES: u64 = 16 * 1024;
/// The permission bits of the group and of all others.
const NOT_OWNER: u32 = 0o077;
/// The group's read permission.
const GROUP_READ: u32 = 0o040;

/// The users who may have access to a key or token file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Access {
    /// Only its owner.
    #[default]
    Owner,
    /// Its group may also read it, as with mode 0440 on a secret mount.
    GroupReadable,
}

impl Access {
    /// Returns the access that a node's configuration allows.
    pub fn of(config: &Config) -> Access {
        if config.node.allow_group_readable_keys { Access::GroupReadable } else { Access::Owner }
    }

    /// Returns the access that `WITAN_NODE__ALLOW_GROUP_READABLE_KEYS` allows, for commands without a configuration file.
    ///
    /// # Errors
    /// If the variable is neither empty, `true` nor `false`.
    pub fn from_environment() -> Result<Access, ConfigError> {
        let value = std::env::var(VARIABLE).ok().filter(|value| !value.is_empty());
        let variable = value.map(|value| (VARIABLE.to_owned(), value));
        Config::load_from(None, variable, &Overrides::default()).map(|config| Access::of(&config))
    }
}

/// Reads a file with a secret, unless its mode grants more than `access`.
pub(crate) fn read_secret(path: &Path, access: Access) -> Result<Document, NodeError> {
    let file = File::open(path).map_err(NodeError::file("read", path))?;
    let metadata = file.metadata().map_err(NodeError::file("read", path))?;
    if metadata.is_dir() {
        return Err(refuse(path, "it is a folder, not a file"));
    }
    let mode = metadata.permissions().mode() & 0o777;
    let chmod = format!("run `chmod 600 {}`", path.display());
    match (mode & NOT_OWNER, access) {
        (0, _) | (GROUP_READ, Access::GroupReadable) => {
            Document::from_reader(path.display().to_string(), file, MAX_SECRET_FILE_BYTES)
                .map_err(|error| refuse(path, error.details()))
        }
        (GROUP_READ, Access::Owner) => Err(refuse(
            path,
            format!(
                "other users can read it (mode {mode:04o}): {chmod}, or allow its group to read it with \
                 {VARIABLE}=true (for a node also `allow_group_readable_keys = true` under [node] in \
                 config.toml)"
            ),
        )),
        (granted, _) => {
            let verb = if granted & 0o022 == 0 { "read" } else { "change" };
            Err(refuse(path, format!("other users can {verb} it (mode {mode:04o}): {chmod}")))
        }
    }
}
