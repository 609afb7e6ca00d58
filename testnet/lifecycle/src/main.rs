//! `make lifecycle`: ages one network of real processes, and checks docs/guarantees.md against what clients were told.
//!
//! The `operator` changes the `cluster` while the `nemesis` injects faults. Each `workload` sends the requests of
//! `protocol` to one `application` process per client library. All replies go into one `history`, which is the only
//! input of the `judge`. docs/lifecycle.md describes how to add a feature.

mod application;
mod bank;
mod certificates;
mod cluster;
mod history;
mod judge;
mod nemesis;
mod operator;
mod protocol;
mod released;
mod run;
mod rust_application;
mod shape;
mod tokens;
mod usage;
mod workload;

use clap::Parser;
use std::path::PathBuf;
use std::process::ExitCode;

type Fallible<T = ()> = Result<T, Box<dyn std::error::Error>>;

#[derive(Parser)]
enum Command {
    /// Run a network and judge its history; scripts/testing/lifecycle.sh prepares the folder
    Run(run::Options),
    /// Judge a kept history again
    Judge { history: PathBuf },
    /// Serve requests with the Rust client
    #[command(hide = true)]
    Application { genesis: PathBuf, secret: witan_types::Hash },
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    let result = match Command::parse() {
        Command::Run(options) => Box::pin(run::run(&options)).await,
        Command::Judge { history } => history::read(&history).and_then(|events| report(&events)),
        Command::Application { genesis, secret } => {
            tokio::task::LocalSet::new().run_until(rust_application::serve(&genesis, secret)).await
        }
    };
    if let Err(error) = result {
        eprintln!("error: {error}");
        return ExitCode::FAILURE;
    }
    ExitCode::SUCCESS
}

/// Prints the verdicts, and fails if there is a violation.
fn report(events: &[history::Event]) -> Fallible {
    const SHOWN: usize = 5;
    for (what, count) in judge::coverage::counts(events) {
        println!("{count:>8}  {what}");
    }
    for (what, [first, second, last]) in judge::growth::levels(events) {
        println!("{what} of {}: {first}, {second}, {last}", usage::MEASURED_NODE);
    }
    let verdicts = judge::verdicts(events);
    for (name, violations) in &verdicts {
        match violations.len() {
            0 => println!("✓ {name}"),
            count => println!("✗ {name}: {count}"),
        }
        violations.iter().take(SHOWN).for_each(|violation| println!("    {violation}"));
    }
    if verdicts.values().all(Vec::is_empty) { Ok(()) } else { Err("the history did not pass".into()) }
}
