//! `witan`: the one binary. Each command is a module of [`commands`]; this file reads the command line, runs the
//! command and turns its result into an exit code: 0 ok, 1 error, 2 usage.

mod commands;
mod context;
mod error;
mod output;

use std::ffi::OsString;
use std::process::ExitCode;

/// A node allocates for every message and every key it touches; this allocator does so cheaply, and uses large buffers
/// again instead of asking the system for fresh ones.
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

fn main() -> ExitCode {
    let words: Vec<OsString> = std::env::args_os().collect();
    let (output, result) = match commands::Cli::read(words.iter().cloned()) {
        Ok(cli) => {
            let context = context::Context::new(cli.global);
            (context.output, commands::run(cli.command, &context))
        }
        Err(error) if commands::wants_json(&words, &error) => {
            (output::Output::new(true), Err(commands::misuse(&error)))
        }
        Err(error) => error.exit(),
    };
    let code = match result {
        Ok(()) => 0,
        Err(error) => {
            output.error(&error);
            error.exit_code()
        }
    };
    match output.unwritten() {
        None => ExitCode::from(code),
        Some(why) => {
            output.note(&format!("error: not all of the result could be written to stdout: {why}"));
            ExitCode::from(code.max(1))
        }
    }
}
