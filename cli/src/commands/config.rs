//! `witan config`: checks, shows, explains and edits a node's settings.

mod check;

use crate::context::Context;
use crate::error::CliError;
use crate::output::Table;
use crate::support::arguments::setting;
use crate::support::config::{load, require_home, set};
use crate::support::maintenance::HomeArg;
use serde_json::json;
use witan_node::NodeError;
use witan_node::config::{Overrides, SettingInfo};

const EXAMPLE: &str = "\
Example:
  witan config check --home /var/lib/witan
  witan config show --changed --home /var/lib/witan
  witan config explain p2p.advertise
  witan config set p2p.advertise=v0.example:27000 --home /var/lib/witan

Values include this shell's WITAN_* variables. A node reads its settings when it starts.";

/// Check, show, explain and change a node's settings.
#[derive(clap::Args, Debug)]
#[command(after_help = EXAMPLE)]
pub(crate) struct Args {
    #[command(subcommand)]
    what: What,
}

impl Args {
    pub(crate) fn is_check(&self) -> bool {
        matches!(self.what, What::Check(_))
    }
}

#[derive(clap::Subcommand, Debug)]
enum What {
    /// Report every problem that would stop the next start
    #[command(after_help = "Example:\n  witan config check --home /var/lib/witan\n\n\
        It checks the settings, the files that they name, the keys, the ports and the data. It changes nothing,\n\
        and the node may be running. Run it with the node's user and environment.")]
    Check(check::Args),
    /// Print the settings in effect
    #[command(after_help = "Example:\n  witan config show --changed --home /var/lib/witan")]
    Show {
        /// Only those that differ from the default
        #[arg(long)]
        changed: bool,
        #[command(flatten)]
        home: HomeArg,
    },
    /// Describe one setting, with its value, default and environment variable
    #[command(after_help = "Example:\n  witan config explain p2p.advertise")]
    Explain {
        /// Key, such as rpc.listen
        key: String,
        #[command(flatten)]
        home: HomeArg,
    },
    /// Change settings in config.toml, keeping its comments
    #[command(after_help = "Example:\n  witan config set storage.keep_for=30d --home /var/lib/witan")]
    Set {
        /// Settings; separate the items of a list with commas
        #[arg(required = true, value_name = "KEY=VALUE", value_parser = setting)]
        settings: Vec<(String, String)>,
        #[command(flatten)]
        home: HomeArg,
    },
}

/// Runs a command of `witan config`.
///
/// # Errors
/// All problems of the configuration.
pub(crate) fn run(args: Args, context: &Context) -> Result<(), CliError> {
    match args.what {
        What::Check(args) => check::run(args, context)?,
        What::Show { changed, home } => {
            let mut settings = load(&home.home())?.settings();
            settings.retain(|info| !changed || info.value != info.default);
            context.output.result(&settings, || {
                settings.iter().map(|info| format!("{} = {}\n", info.key, info.value)).collect()
            });
        }
        What::Explain { key, home } => {
            let info = home.home().config(&Overrides::default())?.setting(&key).map_err(NodeError::from)?;
            context.output.result(&info, || describe(&info));
        }
        What::Set { settings, home } => {
            let home = home.home();
            require_home(&home)?;
            set(&home, &settings)?;
            let (path, keys) =
                (home.config_path(), settings.iter().map(|(key, _)| key.as_str()).collect::<Vec<_>>());
            context.output.result(&json!({ "file": path, "keys": keys }), || {
                format!(
                    "Set {} in {}. Run `witan config check`, then restart the node to apply the change.",
                    keys.join(", "),
                    path.display()
                )
            });
        }
    }
    Ok(())
}

fn describe(info: &SettingInfo) -> String {
    let mut table = Table::new(["value".to_owned(), info.value.to_string()]);
    table.row(["default".to_owned(), info.default.to_string()]);
    table.row(["variable", &info.variable]);
    format!("{}\n\n{}\n\n{table}", info.key, info.description)
}
