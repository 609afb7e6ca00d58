//! `witan config check`: reports what would stop the next start.

use crate::context::Context;
use crate::error::CliError;
use crate::support::arguments::setting;
use crate::support::maintenance::HomeArg;
use serde_json::json;
use std::path::PathBuf;
use witan_node::config::Overrides;
use witan_node::keys::PasswordSource;
use witan_node::preflight;

#[derive(clap::Args, Debug)]
pub(super) struct Args {
    #[command(flatten)]
    pub(super) home: HomeArg,
    /// Check the key password in the first line of this file
    #[arg(long, value_name = "FILE")]
    password_file: Option<PathBuf>,
    /// Override a setting of config.toml, as in `witan start`; repeatable
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = setting)]
    settings: Vec<(String, String)>,
}

pub(super) fn run(args: Args, context: &Context) -> Result<(), CliError> {
    let (home, mut overrides) = (args.home.home(), Overrides::default());
    super::require_home(&home)?;
    for (key, value) in args.settings {
        overrides.set(key, value);
    }
    let password = PasswordSource::choose(args.password_file.as_deref());
    let (mut errors, mut warnings) = (Vec::new(), Vec::new());
    for finding in preflight::check(&home, &home.config(&overrides)?, &password) {
        if finding.is_error {
            errors.push(finding.message);
        } else {
            context.output.warn(&finding.message);
            warnings.push(finding.message);
        }
    }
    if !errors.is_empty() {
        return Err(CliError::failed(format!("the node would not start:\n  {}", errors.join("\n  "))));
    }
    let path = home.config_path();
    let result = json!({ "valid": true, "file": path, "warnings": warnings });
    context.output.result(&result, || format!("{} is valid.", path.display()));
    Ok(())
}
