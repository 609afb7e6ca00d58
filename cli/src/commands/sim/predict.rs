//! `witan sim predict`: how fast a network would be on machines that are not here.

use crate::context::Context;
use crate::error::CliError;
use crate::output::Shade;
use crate::support::text::plural;
use serde::Serialize;
use std::time::Duration;
use witan_testnet::sim::{Costs, Hardware, Offered, Prediction, Prospect, REGIONS, Scenario, run};
use witan_types::EngineKind;

const EXAMPLE: &str = "\
Example:
  witan sim predict -n 16 --regions 5
  witan sim predict -n 8 --shards 16 --members 4
  witan sim predict -n 4 --machines 1 --rate 5000 --json

Machines are assigned to regions round-robin. The default CPU costs are those of a slow virtual machine;
docs/performance.md explains how to measure your own.";

#[derive(clap::Args, Debug)]
#[command(after_help = EXAMPLE)]
pub(super) struct PredictArgs {
    /// Number of validators
    #[arg(short = 'n', long = "nodes", default_value_t = 4, value_parser = super::parse_nodes, value_name = "COUNT")]
    nodes: usize,
    /// Consensus engine: hotstuff or pbft
    #[arg(short = 'e', long, default_value = "hotstuff", value_parser = parse_engine)]
    engine: EngineKind,
    /// Number of shards, each a consensus group with its own chain
    #[arg(long, short, default_value_t = 1, value_name = "COUNT")]
    shards: u32,
    /// Validators per group, assigned round-robin [default: all]
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u16).range(1..))]
    members: Option<u16>,
    /// Number of machines that the validators share [default: one per validator]
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u16).range(1..))]
    machines: Option<u16>,
    /// CPU cores per machine
    #[arg(long, default_value_t = 2, value_name = "COUNT", value_parser = clap::value_parser!(u64).range(1..=1024))]
    cores: u64,
    /// Number of regions, in this order: Virginia, Oregon, Frankfurt, Tokyo, Sydney
    #[arg(long, default_value_t = 1, value_name = "COUNT", value_parser = clap::value_parser!(u8).range(1..=REGIONS as i64))]
    regions: u8,
    /// Closed loop: requests of 100 transactions kept in flight per group
    #[arg(long, default_value_t = 40, value_name = "COUNT", value_parser = clap::value_parser!(u16).range(1..=1_000))]
    under_way: u16,
    /// Open loop: offer this many transactions per second instead
    #[arg(long, value_name = "TX/S", conflicts_with = "under_way", value_parser = clap::value_parser!(u64).range(1..=1_000_000))]
    rate: Option<u64>,
    /// CPU time per 256-byte transaction on each node of its group
    #[arg(long, default_value_t = 95, value_name = "MICROSECONDS", value_parser = clap::value_parser!(u64).range(1..=100_000))]
    transaction_us: u64,
    /// CPU time per message between nodes, at the sender and again at the receiver
    #[arg(long, default_value_t = 330, value_name = "MICROSECONDS", value_parser = clap::value_parser!(u64).range(1..=100_000))]
    message_us: u64,
    /// Virtual time to measure, at most 60s
    #[arg(long = "for", default_value = "5s", value_parser = parse_time, value_name = "TIME")]
    time: Duration,
    /// Random seed
    #[arg(long, default_value_t = super::FIRST_SEED, value_name = "NUMBER")]
    seed: u64,
}

/// The longest that is measured: every node of the run keeps all that was committed in memory.
const LONGEST: Duration = Duration::from_mins(1);

fn parse_time(text: &str) -> Result<Duration, String> {
    let time = super::parse_time(text)?;
    if time <= LONGEST { Ok(time) } else { Err(format!("{text:?}: expected 60s at most")) }
}

/// What members who trust each other save is not in the costs.
fn parse_engine(text: &str) -> Result<EngineKind, String> {
    match text.parse() {
        Ok(engine @ (EngineKind::HotStuff | EngineKind::Pbft)) => Ok(engine),
        _ => Err(format!("{text:?}: expected hotstuff or pbft")),
    }
}

/// What is printed as JSON.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Document {
    engine: EngineKind,
    nodes: usize,
    shards: u32,
    machines: usize,
    cores: u64,
    regions: u8,
    #[serde(flatten)]
    prediction: Prediction,
}

impl PredictArgs {
    fn hardware(&self) -> Hardware {
        let machines = self.machines.map_or(self.nodes, usize::from);
        let costs = Costs { transaction: 1_000 * self.transaction_us, message: 1_000 * self.message_us };
        Hardware { machines, cores: self.cores, regions: self.regions.into(), costs }
    }

    fn scenario(&self) -> Scenario {
        let offered = self.rate.map_or(Offered::UnderWay(self.under_way.into()), Offered::Rate);
        let prospect =
            Prospect { hardware: self.hardware(), members: self.members, offered, lasts: self.time };
        Scenario::of(self.seed, self.nodes).with(self.engine).sharded(self.shards).foretold(prospect)
    }
}

/// Runs the network in virtual time, on machines whose work takes as long as it was measured to, and says how fast it was.
///
/// # Errors
/// Exit code 1 if a promise did not hold.
pub(super) fn predict(args: &PredictArgs, context: &Context) -> Result<(), CliError> {
    let report = run(&args.scenario()).map_err(|error| CliError::Usage(error.to_string()))?;
    let (Some(prediction), None) = (&report.prediction, &report.violation) else {
        context.output.result(&report, || context.output.shade(Shade::Red, report.to_string()));
        return Err(CliError::Exit(1));
    };
    let PredictArgs { engine, nodes, shards, cores, regions, .. } = *args;
    let machines = args.hardware().machines;
    let document =
        Document { engine, nodes, shards, machines, cores, regions, prediction: prediction.clone() };
    context.output.result(&document, || {
        let (engine, nodes, groups) = (engine.label(), plural(nodes, "validator"), plural(shards, "group"));
        let (machines, cores) = (plural(machines, "machine"), plural(cores, "core"));
        format!(
            "{engine}, {nodes}, {groups}, {machines} of {cores}: a prediction, not a measurement\n\
             {prediction}"
        )
    });
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::{Args as _, FromArgMatches as _};

    fn read(command: &str) -> PredictArgs {
        let words = command.split(' ').skip(2);
        let matches = PredictArgs::augment_args(clap::Command::new("predict")).get_matches_from(words);
        PredictArgs::from_arg_matches(&matches).unwrap()
    }

    #[test]
    fn no_more_is_measured_than_memory_holds() {
        assert_eq!(parse_time("1m"), Ok(LONGEST));
        assert!(parse_time("61s").unwrap_err().contains("60s at most"));
    }

    #[test]
    fn the_command_that_replays_a_prediction_is_read_as_that_one() {
        let start = "witan sim predict -n 8 --engine pbft --shards 16 --seed 9 --machines 4 --cores 3 --regions 5 \
             --transaction-us 7 --message-us 8 --members 4";
        for command in [format!("{start} --under-way 6 --for 2s"), format!("{start} --rate 900 --for 2s")] {
            assert_eq!(read(&command).scenario().to_string(), command);
        }
    }
}
