//! `witan start`: runs a node until SIGTERM or Ctrl-C.

use crate::error::CliError;
use crate::output::Output;
use crate::support::arguments::setting;
use crate::support::genesis;
use std::path::{Path, PathBuf};
use witan_node::config::Overrides;
use witan_node::home::Home;
use witan_node::keys::PasswordSource;

const EXAMPLE: &str = "\
Example:
  witan start --home /var/lib/witan
  witan start --rpc-listen 127.0.0.1:9001 --set mempool.max_transactions=5000
  WITAN_RPC__LISTEN=127.0.0.1:9001 witan start

Every setting has an environment variable: rpc.listen is WITAN_RPC__LISTEN. Flags override variables, and
variables override config.toml. The node stops on SIGTERM or Ctrl-C.";

/// Run a node in the foreground.
#[derive(clap::Args, Debug)]
#[command(after_help = EXAMPLE)]
pub(crate) struct Args {
    /// Home directory of the node, created by `witan init`
    #[arg(long, default_value = "witan-home", env = "WITAN_HOME", hide_env_values = true)]
    home: PathBuf,
    /// Address or host name to listen on for other nodes
    #[arg(long, value_name = "ADDRESS:PORT")]
    p2p_listen: Option<String>,
    /// Address to listen on for RPC clients
    #[arg(long, value_name = "ADDRESS:PORT")]
    rpc_listen: Option<String>,
    /// Address to serve Prometheus metrics on, or "off"
    #[arg(long, value_name = "ADDRESS:PORT")]
    metrics_listen: Option<String>,
    /// Log level: error, warn, info, debug or trace
    #[arg(long, value_name = "LEVEL")]
    log_level: Option<String>,
    /// Read the key password from the first line of this file instead of prompting
    #[arg(long, value_name = "FILE")]
    password_file: Option<PathBuf>,
    /// Override a setting of config.toml; repeatable
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = setting)]
    settings: Vec<(String, String)>,
}

impl Args {
    fn overrides(&self) -> Overrides {
        let mut overrides = Overrides::default();
        for (key, value) in &self.settings {
            overrides.set(key.clone(), value.clone());
        }
        for (_, key, value) in self.setting_flags() {
            overrides.set_optional(key, value);
        }
        overrides
    }

    /// Returns each flag that stands for a setting, with that setting's key and the flag's value.
    fn setting_flags(&self) -> [(&'static str, &'static str, Option<&String>); 4] {
        [
            ("--p2p-listen", "p2p.listen", self.p2p_listen.as_ref()),
            ("--rpc-listen", "rpc.listen", self.rpc_listen.as_ref()),
            ("--metrics-listen", "metrics.listen", self.metrics_listen.as_ref()),
            ("--log-level", "log.level", self.log_level.as_ref()),
        ]
    }

    /// Returns a warning for each `--set` that another flag overrides.
    pub(crate) fn overridden_settings(&self) -> Vec<String> {
        let warning = |(index, (key, _)): (usize, &(String, String))| {
            let flag =
                self.setting_flags().into_iter().find(|(_, sets, value)| sets == key && value.is_some());
            let is_repeated = self.settings.iter().skip(index + 1).any(|(later, _)| later == key);
            let winner = flag.map(|(flag, ..)| flag).or(is_repeated.then_some("a later --set"))?;
            Some(format!("--set {} has no effect: {winner} overrides it", key.escape_debug()))
        };
        self.settings.iter().enumerate().filter_map(warning).collect()
    }
}

/// Refuses a home that `witan init` made before there was a genesis: it needs that file alone, and not to be made anew.
fn require_genesis(home: &Path) -> Result<(), CliError> {
    let files = Home::new(home);
    if files.node_key_path().exists() && !files.genesis_path().exists() {
        return Err(CliError::failed(format!(
            "genesis.json is missing in {}: put the chain's genesis file there, and start again",
            home.display()
        )));
    }
    Ok(())
}

/// Runs the node; returns when it has stopped.
///
/// # Errors
/// If it can't start, or can't go on.
pub(crate) fn run(args: &Args, output: Output) -> Result<(), CliError> {
    require_genesis(&args.home)?;
    // The node itself reports only the first broken rule, and no warning.
    let genesis_path = Home::new(&args.home).genesis_path();
    if genesis_path.is_file() {
        genesis::read(&genesis_path, output)?;
    }
    let password = PasswordSource::choose(args.password_file.as_deref());
    Ok(witan_node::run(&args.home, &args.overrides(), &password)?)
}
