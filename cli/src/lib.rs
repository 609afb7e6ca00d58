//! The code of the `witan` binary. This library has no API for other programs.
//!
//! Each command is a module of `commands`. This file parses the command line, runs the command and turns its result into
//! an exit code: 0 for success, 1 for an error, 2 for wrong usage.

mod command_line;
mod commands;
mod context;
mod error;
mod files;
mod output;
mod owner;
mod profile;
#[cfg(test)]
mod released_surface;
mod support;

use error::CliError;
use output::Output;
use std::ffi::OsString;
use std::process::ExitCode;
use std::time::Duration;

/// How long a failed node waits for its error to be written.
const NODE_ERROR_TIMEOUT: Duration = Duration::from_secs(2);

/// Runs the process's command line.
#[doc(hidden)]
pub fn main() -> ExitCode {
    support::runtime::keep_exit_statuses();
    let words: Vec<OsString> = std::env::args_os().collect();
    if words.get(1).is_some_and(|word| word == commands::lock::watchdog::FLAG) {
        return ExitCode::from(report(Output::new(false), commands::lock::watchdog::run()));
    }
    let code = match command_line::Cli::read(words.iter().cloned()) {
        Ok(cli) => {
            let is_node = matches!(cli.command, command_line::Command::Start(_));
            let mut context = context::Context::new(cli.global);
            if is_node {
                context.output = context.output.of_node();
            }
            context.output.warn_all(&cli.warnings);
            let result = command_line::run(cli.command, cli.home.as_deref(), &context);
            if is_node {
                exit_node(context.output, result);
            }
            report(context.output, result)
        }
        Err(error) if command_line::wants_json(&words, &error) => {
            report(Output::new(true), Err(command_line::misuse(&error)))
        }
        Err(error) => error.exit(),
    };
    ExitCode::from(code)
}

/// Prints what went wrong, if anything, and returns the exit code.
fn report(output: Output, result: Result<(), CliError>) -> u8 {
    let code = match result {
        Ok(()) => 0,
        Err(error) => {
            output.error(&error);
            error.exit_code()
        }
    };
    match output.unwritten() {
        None => code,
        Some(why) => {
            output.note(&format!("error: can't write the whole result to stdout: {why}"));
            code.max(1)
        }
    }
}

/// Ends a node's process. Exit handlers are skipped: RocksDB's waits for its background threads, which may be stuck on the disk.
fn exit_node(output: Output, result: Result<(), CliError>) -> ! {
    let code = result.map_or_else(|error| report_without_blocking(output, error), |()| 0);
    signal_hook::low_level::exit(code.into())
}

/// A failed node must exit even if nobody reads its output, so that its supervisor can restart it. Other commands wait for
/// their reader, which may be a pager.
fn report_without_blocking(output: Output, error: CliError) -> u8 {
    let code = error.exit_code();
    output::without_blocking(NODE_ERROR_TIMEOUT, move || output.error(&error));
    code
}
