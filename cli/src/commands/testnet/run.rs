//! `witan testnet run`: plays a scenario on real processes.

use crate::context::Context;
use crate::error::CliError;
use crate::support::nodes::Nodes;
use crate::support::runtime::interrupted;
use crate::support::{governance, scenario};
use std::path::PathBuf;
use std::time::Duration;
use witan_testnet::faults::Span;
use witan_testnet::faults::stage::StageError;
use witan_testnet::local::{Network, command};
use witan_testnet::scenario::{Note, Processes, Script, Verdict, play};
use witan_types::action::THREE_PHASE_PROTOCOL;

/// How long the first block of the slowest node may take.
const READY_TIMEOUT: Duration = Duration::from_secs(90);
/// The most characters of a scenario's name in a network's.
const MAX_NAME: usize = 40;

const EXAMPLE: &str = "\
Example:
  witan testnet run testnet/scenarios/partition-pbft.toml
  witan testnet run testnet/scenarios/twin-raft.toml --keep
  witan sim run testnet/scenarios/twin-raft.toml    Run the same scenario in the simulator

Exits 0 if the verdict is PASS, 1 if it is FAIL, 3 on a liveness violation, and 4 on a safety violation that the
fault model rules out.";

/// Run a scenario file on a temporary network and report a verdict.
#[derive(clap::Args, Debug)]
#[command(after_help = EXAMPLE)]
pub(super) struct Args {
    /// Scenario file (TOML) that describes the nodes, load, faults and expectations
    #[arg(value_name = "FILE")]
    file: PathBuf,
    /// Seed for keys and load [default: the scenario's seed]
    #[arg(long, value_name = "NUMBER")]
    seed: Option<u64>,
    /// Leave the network running afterwards, for inspection
    #[arg(long)]
    keep: bool,
}

/// Plays it.
///
/// # Errors
/// If the scenario or its network can't be; a verdict other than PASS is only an exit code.
pub(super) async fn run(args: Args, context: &Context) -> Result<(), CliError> {
    let script = scenario::open(&args.file, args.seed)?;
    let scenario = &script.scenario;
    scenario::announce(scenario, context.output);
    let name: String = format!("scenario-{}", scenario.name).chars().take(MAX_NAME).collect();
    let spec = Processes::spec(scenario, context.dir(), name.clone());
    let mut network = Network::create_anew(&spec).await?;
    let interrupted = interrupted()?;
    let played = tokio::select! {
        played = play_on(&mut network, &script, context) => played,
        () = interrupted => Err(CliError::failed("interrupted")),
    };
    network.refresh()?;
    if args.keep {
        let status = command(network.folder(), "testnet status");
        context.output.note(&format!("the network {name:?} is still running: inspect it with `{status}`"));
    } else {
        network.remove().await?;
    }
    scenario::conclude(&played?, context.output)
}

async fn play_on(network: &mut Network, script: &Script, context: &Context) -> Result<Verdict, CliError> {
    let scenario = &script.scenario;
    network.start_all()?;
    network.wait_ready(network.genesis()?.parameters.scale(READY_TIMEOUT)).await?;
    if script.uses_both_commits {
        let nodes = Nodes::of_local(network.clone(), context)?;
        Box::pin(governance::require_version(&nodes, THREE_PHASE_PROTOCOL, context)).await?;
    }
    let refuse = |error: StageError| CliError::failed(error);
    let mut processes = Processes::take(network.clone(), scenario).await.map_err(refuse)?;
    if script.uses_both_commits {
        processes.use_both_commits();
    }
    let output = context.output;
    let mut verdict = play(scenario, &mut processes, &mut |note| output.note(&note.to_string())).await;
    if let Some(locks) = processes.longest_locks().await {
        let note = Note { at: Span(scenario.lasts), text: locks.to_string() };
        output.note(&note.to_string());
        verdict.timeline.push(note);
    }
    processes.leave();
    Ok(verdict)
}
