//! `witan bench --workload`: named loads. Their defaults for other flags are declared on those flags.

use super::{Args, Loaded, on_a_network, spec, start};
use crate::context::Context;
use crate::error::CliError;
use witan_testnet::bench::{self, HotKeysPlan};
use witan_testnet::load::Layout;
use witan_testnet::load::presign::LOAD_KEYS;
use witan_testnet::local::{Network, Spec};
use witan_types::{Hash, SecretKey};

const HOT_ACCOUNTS: usize = 6;
const HOT_CLIENTS: usize = 16;

/// `EXAMPLE` describes the variants, because doc comments on them would switch `--help` to its long layout.
#[derive(clap::ValueEnum, Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Workload {
    NewSigners,
    LargeValues,
    HotKeys,
    Trickle,
    OneClient,
    ManyClients,
}

impl Args {
    /// The keys, values and signers of the puts.
    pub(super) fn layout(&self) -> Layout {
        let keys = self.keys.unwrap_or(LOAD_KEYS);
        match self.workload {
            Some(Workload::NewSigners) => Layout::Fresh,
            Some(Workload::LargeValues) => Layout::RandomValues(keys),
            _ => Layout::Scattered(keys),
        }
    }

    /// Refuses flags that the workload would ignore.
    pub(super) fn check_workload(&self) -> Result<(), CliError> {
        let shapes_puts =
            self.rate.is_some() || self.keys.is_some() || self.batch.is_some() || self.value_size.is_some();
        let problem = match self.workload {
            Some(Workload::HotKeys) if shapes_puts || self.dead > 0 => {
                "hot-keys takes none of --rate, --keys, --batch, --value-size and --dead"
            }
            Some(_) if self.rate.is_some() && self.clients.is_some() => {
                "a workload has either a --rate or --clients"
            }
            _ => return Ok(()),
        };
        Err(CliError::Usage(problem.into()))
    }
}

/// Measures contention with each engine and number of shards.
pub(super) async fn hot_keys(args: &Args, context: &Context) -> Result<(), CliError> {
    let mut reports = Vec::new();
    for loaded @ Loaded { engine, shards } in args.loaded() {
        let args = args.sized_for(engine);
        context.output.note(&format!("{loaded}: starting {} validators", args.nodes));
        let measured = async |network: &mut Network| {
            let nodes = start(network, args.nodes, args.link).await?;
            let seeds = network.description().accounts.iter().map(|account| account.secret.parse::<Hash>());
            let accounts = seeds.map(|seed| seed.map(|seed| SecretKey::from_seed(seed.0)));
            let plan = HotKeysPlan {
                nodes,
                accounts: accounts.collect::<Result<_, _>>().map_err(CliError::failed)?,
                clients: args.clients.map_or(HOT_CLIENTS, usize::from),
                warm_up: args.warm_up,
                window: args.window,
                seed: args.seed,
            };
            bench::run_hot_keys(&plan).await.map_err(CliError::failed)
        };
        let spec = Spec { shards, accounts: HOT_ACCOUNTS, ..spec(&args, engine, &format!("-{shards}")) };
        reports.push(on_a_network(&args, spec, context, measured).await?);
    }
    context
        .output
        .result(&reports, || reports.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n"));
    Ok(())
}
