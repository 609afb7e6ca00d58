//! Node configuration: the settings that may differ between the nodes of a network. Anything on which validators must
//! agree belongs in genesis.
//!
//! In descending precedence, a value comes from a flag, the environment (`WITAN_RPC__LISTEN` for `rpc.listen`),
//! `config.toml`, or the default. An unknown key in any source is an error.

mod document;
mod duration;
mod environment;
mod file;
mod problems;
mod setting;
mod settings;

pub use document::SettingInfo;
pub use duration::parse_duration;
pub use environment::{is_setting_variable, similar_variable};
pub use problems::{ConfigError, Problem};
pub use setting::{
    Automatic, Follow, HostPort, HttpUrl, LogFormat, LogLevel, Optional, Setting, SignerAddress, Switch,
    SyncMode,
};
pub use settings::{Config, Log, Mempool, Metrics, Node, P2p, Rpc, Signer, Storage, Syncing, Tracing};

use std::collections::BTreeMap;
use std::path::Path;
use witan_input::Position;

/// The prefix of configuration variables. In the rest of the name, two underscores replace the dot.
pub const ENVIRONMENT_PREFIX: &str = "WITAN_";
/// The maximum size of a configuration file.
pub const MAX_CONFIG_BYTES: u64 = 1024 * 1024;

/// Command-line values by key (`rpc.listen`). They take precedence over all other sources.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Overrides {
    values: BTreeMap<String, String>,
}

impl Overrides {
    /// Sets `key` (`section.name`), replacing any earlier value. It is validated when the configuration is loaded.
    pub fn set(&mut self, key: impl Into<String>, value: impl Into<String>) {
        self.values.insert(key.into(), value.into());
    }

    /// Sets `key` if there is a value.
    pub fn set_optional(&mut self, key: &str, value: Option<impl ToString>) {
        if let Some(value) = value {
            self.set(key, value.to_string());
        }
    }
}

/// The origin of a value, for error messages.
#[derive(Debug, Clone, Copy)]
enum Source<'a> {
    File(&'a Path, Position),
    Environment,
    Flag,
}

/// The problems and value origins collected during loading.
#[derive(Default)]
struct Findings {
    problems: Vec<Problem>,
    /// The source of each key that was set, as messages show it.
    sources: BTreeMap<String, String>,
    /// Whether whole lines or sections failed to parse. Range checks would then blame the defaults that replaced them.
    is_incomplete: bool,
}

impl Config {
    /// Loads `file`, if given, then applies the process's environment and `overrides`.
    ///
    /// # Errors
    /// Returns every problem found, not only the first.
    pub fn load(file: Option<&Path>, overrides: &Overrides) -> Result<Config, ConfigError> {
        // The command line warns about the variables that are dropped here.
        let environment = std::env::vars_os()
            .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)));
        Config::load_from(file, environment, overrides)
    }

    /// Like [`Config::load`], with an explicit environment.
    ///
    /// # Errors
    /// Returns every problem found, not only the first.
    pub fn load_from(
        file: Option<&Path>,
        environment: impl IntoIterator<Item = (String, String)>,
        overrides: &Overrides,
    ) -> Result<Config, ConfigError> {
        let mut config = Config::default();
        let mut findings = Findings::default();
        if let Some(path) = file {
            file::apply(path, &mut config, &mut findings);
        }
        for (name, value) in environment {
            if let Some(key) = environment::key_of_variable(&name) {
                config.apply_text(&key, &value, &name, Source::Environment, &mut findings);
            }
        }
        for (key, value) in &overrides.values {
            config.apply_text(key, value, key, Source::Flag, &mut findings);
        }
        let Findings { mut problems, sources, is_incomplete } = findings;
        if !is_incomplete {
            problems.extend(problems::check(&config, &sources));
        }
        if problems.is_empty() { Ok(config) } else { Err(ConfigError { problems }) }
    }

    /// Checks value ranges and the constraints between settings, and returns every violation.
    pub fn check(&self) -> Vec<Problem> {
        problems::check(self, &BTreeMap::new())
    }

    /// The free space below which a node with a ledger of this size refuses writes. The default leaves room for pruning.
    pub fn refuse_below_bytes(&self, ledger_bytes: u64) -> u64 {
        let minimum = self.storage.min_free_bytes;
        let room = minimum.min(256 * 1024 * 1024) + ledger_bytes / 20;
        self.storage.refuse_below_bytes.0.unwrap_or(minimum.saturating_add(room))
    }

    /// The history that the node is to keep.
    pub(crate) fn retention(&self) -> witan_replica::host::Retention {
        witan_replica::host::Retention::new(self.storage.keep_blocks.0, self.storage.keep_for.0)
    }

    fn apply_text(
        &mut self,
        key: &str,
        text: &str,
        shown: &str,
        source: Source<'_>,
        findings: &mut Findings,
    ) {
        let (section, name) = key.split_once('.').unwrap_or((key, ""));
        match self.read_text(section, name, text) {
            None => {
                findings.problems.push(problems::unknown(key, shown, source));
            }
            Some(Err(expected)) => {
                // A variable may hold a secret by mistake, and this message goes to logs.
                let value = if matches!(source, Source::Environment) { "invalid" } else { text };
                findings.problems.push(problems::wrong(shown, value, &expected, source));
            }
            Some(Ok(())) => {
                findings.sources.insert(key.to_owned(), source.to_string());
            }
        }
    }
}

#[cfg(test)]
mod tests;
