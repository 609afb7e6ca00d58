//! Creates, protects and describes key files.

use crate::context::Context;
use crate::error::CliError;
use crate::output::Table;
use serde::Serialize;
use std::path::{Path, PathBuf};
use witan_node::NodeError;
use witan_node::home::Home;
use witan_node::keys::{self, Access, Password, PasswordSource};
use witan_node::signer::{self, SignerHome};
use witan_types::{Account, Hash, PublicKey, SecretKey};

/// How new keys are protected.
#[derive(clap::Args, Debug)]
pub(crate) struct Protection {
    /// Store keys unencrypted; for development networks only
    #[arg(long)]
    plain: bool,
    /// Read the password from the first line of this file instead of prompting
    #[arg(
        long,
        value_name = "FILE",
        conflicts_with = "plain",
        env = "WITAN_KEY_PASSWORD_FILE",
        hide_env_values = true
    )]
    password_file: Option<PathBuf>,
}

impl Protection {
    /// The source of an existing key's password.
    pub(crate) fn source(&self) -> PasswordSource {
        PasswordSource::choose(self.password_file.as_deref())
    }

    /// The password for new keys; none if they are to stand in plain, as by default on a devnet.
    ///
    /// # Errors
    /// If there is no usable one.
    pub(crate) fn password(&self, devnet: bool) -> Result<Option<Password>, CliError> {
        if self.plain || (devnet && self.password_file.is_none()) {
            return Ok(None);
        }
        let asked = PasswordSource::choose(self.password_file.as_deref()).ask_new();
        Ok(Some(asked.map_err(|error| match error {
            // There may be one that will not do.
            NodeError::Password(why) => CliError::failed(format!("no usable password: {why}")),
            error => error.into(),
        })?))
    }
}

/// One key, as shown to its owner.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct KeyReport {
    /// The key's purpose.
    role: String,
    /// The public key, `0x` hex.
    public: String,
    /// The account it signs transactions for.
    account: String,
    /// Whether the file needs a password.
    pub(crate) encrypted: bool,
    /// Whether a remote signer has the secret, and the file only the public key.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) remote: bool,
    /// Where it is.
    file: PathBuf,
    #[serde(skip)]
    pub(crate) key: PublicKey,
}

impl KeyReport {
    /// Makes a key file.
    ///
    /// # Errors
    /// If it exists or can't be written.
    pub(crate) fn make(role: &str, path: &Path, password: Option<&Password>) -> Result<KeyReport, CliError> {
        KeyReport::store(role, path, &keys::generate(), password)
    }

    pub(crate) fn print(&self, context: &Context) {
        let text =
            || format!("{}\n  account  {}", KeyReport::table(std::slice::from_ref(self)), self.account);
        context.output.result(self, text);
    }

    /// Writes a key file.
    ///
    /// # Errors
    /// If it exists or can't be written.
    pub(crate) fn store(
        role: &str,
        path: &Path,
        secret: &SecretKey,
        password: Option<&Password>,
    ) -> Result<KeyReport, CliError> {
        match password {
            Some(password) => keys::write_encrypted(path, secret, password)?,
            None => keys::write_plain(path, secret)?,
        }
        Ok(KeyReport::new(role, secret.public(), password.is_some(), path))
    }

    /// Reads the public part of a key file.
    ///
    /// # Errors
    /// If the file is unusable.
    pub(crate) fn read(role: &str, path: &Path, access: Access) -> Result<KeyReport, CliError> {
        let (public, encrypted) = keys::inspect(path, access)?;
        Ok(KeyReport::new(role, public, encrypted, path))
    }

    /// Reads the public keys of a node's home or a signer's.
    ///
    /// # Errors
    /// If a file is unusable.
    pub(crate) fn of_home(home: &Home, access: Access) -> Result<Vec<KeyReport>, CliError> {
        let own = match SignerHome::new(home.root()).identity_path() {
            path if path.exists() => KeyReport::read("signer", &path, access)?,
            _ => KeyReport::read("node", &home.node_key_path(), access)?,
        };
        let (mut reports, roles) = (vec![own], ["validator", "validator-next"]);
        let paths = [home.validator_key_path(), home.next_validator_key_path()];
        for (role, path) in roles.iter().zip(&paths).filter(|(_, path)| path.exists()) {
            reports.push(KeyReport::read(role, path, access)?);
        }
        if !home.validator_key_path().exists() {
            let keys = signer::recorded_keys(home)?.unwrap_or_default();
            reports.extend(roles.into_iter().zip(keys).map(|(role, key)| KeyReport::remote(role, key, home)));
        }
        Ok(reports)
    }

    /// Describes a key that the signer of this node holds.
    pub(crate) fn remote(role: &str, key: PublicKey, home: &Home) -> KeyReport {
        KeyReport { remote: true, ..KeyReport::new(role, key, false, &home.signer_keys_path()) }
    }

    pub(crate) fn new(role: &str, public: PublicKey, encrypted: bool, path: &Path) -> KeyReport {
        KeyReport {
            role: role.into(),
            public: Hash(public.0).to_string(),
            account: Account(public).to_string(),
            encrypted,
            remote: false,
            file: path.to_owned(),
            key: public,
        }
    }

    /// The keys under aligned headings.
    pub(crate) fn table(reports: &[KeyReport]) -> Table {
        let mut table = Table::new(["KEY", "PUBLIC", "STORED", "FILE"]);
        for key in reports {
            let stored = match (key.remote, key.encrypted) {
                (true, _) => "signer",
                (_, true) => "encrypted",
                _ => "plain",
            };
            table.row([key.role.clone(), key.public.clone(), stored.into(), key.file.display().to_string()]);
        }
        table
    }
}
