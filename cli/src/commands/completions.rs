//! `witan completions`: a completion script for a shell.

use crate::context::Context;
use crate::error::CliError;

/// Print a shell completion script.
#[derive(clap::Args, Debug)]
#[command(after_help = "Example:\n  witan completions bash > /etc/bash_completion.d/witan")]
pub(crate) struct Args {
    /// Shell to generate the script for
    shell: clap_complete::Shell,
}

/// Prints the script.
///
/// # Errors
/// If stdout can't be written.
pub(crate) fn run(args: &Args, mut parser: clap::Command, context: &Context) -> Result<(), CliError> {
    let mut script = Vec::new();
    clap_complete::generate(args.shell, &mut parser, "witan", &mut script);
    context.output.text(&String::from_utf8_lossy(&script));
    Ok(())
}
