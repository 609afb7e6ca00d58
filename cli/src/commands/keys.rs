//! `witan keys`: the key files of a node.

mod transfer;

use crate::context::Context;
use crate::error::CliError;
use crate::support::keys::{KeyReport, Protection};
use std::path::PathBuf;
use witan_node::NodeError;
use witan_node::config::Overrides;
use witan_node::home::Home;
use witan_node::keys::Access;

const EXAMPLE: &str = "\
Example:
  witan keys new --out operator.key --password-file secret.txt
  witan keys show operator.key
  witan keys list --home /var/lib/witan";

/// Create, show, import and export key files, and list a node's public keys.
#[derive(clap::Args, Debug)]
#[command(after_help = EXAMPLE)]
pub(crate) struct Args {
    #[command(subcommand)]
    what: What,
}

#[derive(clap::Subcommand, Debug)]
enum What {
    /// Create a key file, encrypted unless --plain is given
    #[command(after_help = "Example:\n  witan keys new --out operator.key")]
    New {
        /// Key file to create; an existing file is never overwritten
        #[arg(long)]
        out: PathBuf,
        #[command(flatten)]
        protection: Protection,
    },
    /// Create a key file from a hex seed or an OpenSSL key
    #[command(
        after_help = "Example:\n  openssl genpkey -algorithm ed25519 | witan keys import - --out operator.key"
    )]
    Import(transfer::Import),
    /// Write a key without encryption, for other tools
    #[command(after_help = "Example:\n  witan keys export operator.key --out operator.pem")]
    Export(transfer::Export),
    /// Show a key file's public key and account; needs no password
    #[command(after_help = "Example:\n  witan keys show operator.key")]
    Show {
        /// Key file, hex seed or PEM private key
        file: PathBuf,
    },
    /// List the public keys in a node's home directory
    #[command(after_help = "Example:\n  witan keys list --home /var/lib/witan")]
    List {
        /// Home directory of the node
        #[arg(long, default_value = "witan-home", env = "WITAN_HOME", hide_env_values = true)]
        home: PathBuf,
    },
}

/// Makes or lists keys.
///
/// # Errors
/// If a file exists, is missing, or can't be used.
pub(crate) fn run(args: Args, context: &Context) -> Result<(), CliError> {
    match args.what {
        What::New { out, protection } => {
            if out.exists() {
                return Err(CliError::failed(format!(
                    "{} already exists: nothing was changed; choose another file with --out, or move it away",
                    out.display()
                )));
            }
            KeyReport::make("new", &out, protection.password(false)?.as_ref())?.print(context);
        }
        What::Import(args) => transfer::import(&args, context)?,
        What::Export(args) => transfer::export(&args, context)?,
        What::Show { file } => {
            let access = Access::from_environment().map_err(NodeError::from)?;
            let report = match transfer::read_exported(&file) {
                Some(secret) => KeyReport::new("file", secret.public(), false, &file),
                None => KeyReport::read("file", &file, access)?,
            };
            report.print(context);
        }
        What::List { home } => {
            let home = Home::new(home);
            // Listing keys does not require a valid configuration.
            let configured = home.config(&Overrides::default()).map(|config| Access::of(&config));
            let access = configured.or_else(|_| Access::from_environment()).map_err(NodeError::from)?;
            let reports = KeyReport::of_home(&home, access)?;
            context.output.result(&reports, || KeyReport::table(&reports).to_string());
        }
    }
    Ok(())
}
