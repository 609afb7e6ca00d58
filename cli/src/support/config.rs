//! Reads and edits a home's `config.toml`.

use crate::error::CliError;
use std::io::Write as _;
use witan_input::Document;
use witan_node::NodeError;
use witan_node::config::{Config, MAX_CONFIG_BYTES, Overrides};
use witan_node::home::Home;

pub(crate) fn require_home(home: &Home) -> Result<(), CliError> {
    if home.config_path().is_symlink() || home.config_path().exists() || home.node_key_path().exists() {
        return Ok(());
    }
    let root = home.root().display();
    Err(CliError::failed(format!(
        "{root} is not a node's home: pass one with --home, or create it with `witan init`"
    )))
}

pub(crate) fn load(home: &Home) -> Result<Config, CliError> {
    require_home(home)?;
    Ok(home.config(&Overrides::default())?)
}

/// Returns a configuration with these settings, and checks it as a whole.
///
/// # Errors
/// If a setting or the result is invalid.
pub(crate) fn edited(text: &str, settings: &[(String, String)]) -> Result<String, CliError> {
    let text = Config::edit(text, settings).map_err(NodeError::from)?;
    let mut file = tempfile::NamedTempFile::new().map_err(CliError::failed)?;
    file.write_all(text.as_bytes()).map_err(CliError::failed)?;
    match Config::load_from(Some(file.path()), [], &Overrides::default()) {
        Ok(_) => Ok(text),
        Err(error) => {
            let problems = error.to_string().replace(&file.path().display().to_string(), "config.toml");
            Err(CliError::failed(format!("nothing was changed: {problems}")))
        }
    }
}

/// Changes settings in a home's configuration file.
///
/// # Errors
/// As [`edited`], or if the file cannot be read or written.
pub(crate) fn set(home: &Home, settings: &[(String, String)]) -> Result<(), CliError> {
    let path = home.config_path();
    let text = match path.exists() || path.is_symlink() {
        true => Document::read(&path, MAX_CONFIG_BYTES).map_err(CliError::failed)?.text().to_owned(),
        false => Config::default().render(),
    };
    if Config::edit(&text, &[]).is_err() {
        // The loader reports a syntax error with its position.
        load(home)?;
    }
    crate::files::replace(&path, &edited(&text, settings)?)
}
