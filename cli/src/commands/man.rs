//! `witan man`: manual pages.

use crate::context::Context;
use crate::error::CliError;
use std::path::PathBuf;

/// Generate man pages.
#[derive(clap::Args, Debug)]
#[command(after_help = "Example:\n  witan man /usr/local/share/man/man1")]
pub(crate) struct Args {
    /// Output directory; each command gets a page, such as witan.1 and witan-tx.1
    folder: PathBuf,
}

/// Writes them.
///
/// # Errors
/// If the folder can't be written.
pub(crate) fn run(args: &Args, parser: clap::Command, context: &Context) -> Result<(), CliError> {
    let refuse =
        |error| CliError::failed(format!("can't write manual pages to {}: {error}", args.folder.display()));
    std::fs::create_dir_all(&args.folder).map_err(refuse)?;
    clap_mangen::generate_to(parser, &args.folder).map_err(refuse)?;
    let written = serde_json::json!({"folder": args.folder});
    context.output.result(&written, || format!("wrote manual pages to {}", args.folder.display()));
    Ok(())
}
