//! `witan bench --workload`: named loads. Their defaults for other flags are declared on those flags.

use super::{Args, Loaded, fallbacks, on_a_network, spec, start};
use crate::context::Context;
use crate::error::CliError;
use crate::support::text::plural;
use serde::Serialize;
use std::fmt::Display;
use witan_testnet::bench::{self, BenchNode, BenchPlan, HotKeysPlan, Mix, MixPlan};
use witan_testnet::load::Layout;
use witan_testnet::load::presign::LOAD_KEYS;
use witan_testnet::local::{Network, Spec};
use witan_types::{Hash, SecretKey};

const HOT_ACCOUNTS: usize = 6;
const CLIENTS: usize = 16;

/// `EXAMPLE` describes the variants, because doc comments on them would switch `--help` to its long layout.
#[derive(clap::ValueEnum, Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Workload {
    NewSigners,
    LargeValues,
    HotKeys,
    Trickle,
    OneClient,
    ManyClients,
    StrictRead,
    WideRead,
    ReadMostly,
    Rewrites,
    Tokens,
}

impl Args {
    /// The keys, values and signers of the load. A token is deployed first.
    pub(super) async fn layout(&self, plan: &BenchPlan) -> Result<Layout, CliError> {
        let keys = self.keys.unwrap_or(LOAD_KEYS);
        Ok(match self.workload {
            Some(Workload::Tokens) => bench::deploy_token(plan, keys).await.map_err(CliError::failed)?,
            Some(Workload::NewSigners) => Layout::Fresh,
            Some(Workload::LargeValues) => Layout::RandomValues(keys),
            _ => Layout::Scattered(keys),
        })
    }

    pub(super) fn mix(&self) -> Option<Mix> {
        match self.workload? {
            Workload::StrictRead => Some(Mix::OneKey),
            Workload::WideRead => Some(Mix::EightKeys),
            Workload::ReadMostly => Some(Mix::ReadMostly),
            Workload::Rewrites => Some(Mix::Rewrites),
            _ => None,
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
            Some(_) if self.mix().is_some() && (shapes_puts || self.dead > 0) => {
                "a workload with strict reads takes none of --rate, --keys, --batch, --value-size and --dead"
            }
            Some(Workload::Tokens) if self.keys.is_some() || self.value_size.is_some() || self.no_upgrade => {
                "tokens takes none of --keys, --value-size and --no-upgrade"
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
    let measure = async |network: &Network, nodes: Vec<BenchNode>| {
        let seeds = network.description().accounts.iter().map(|account| account.secret.parse::<Hash>());
        let accounts = seeds.map(|seed| seed.map(|seed| SecretKey::from_seed(seed.0)));
        let plan = HotKeysPlan {
            nodes,
            accounts: accounts.collect::<Result<_, _>>().map_err(CliError::failed)?,
            clients: args.clients.map_or(CLIENTS, usize::from),
            warm_up: args.warm_up,
            window: args.window,
            seed: args.seed,
        };
        bench::run_hot_keys(&plan).await.map_err(CliError::failed)
    };
    on_each_network(args, context, measure).await
}

/// Measures a mix with each engine and number of shards.
pub(super) async fn mix(args: &Args, mix: Mix, context: &Context) -> Result<(), CliError> {
    let measure = async |_: &Network, nodes: Vec<BenchNode>| {
        let clients = args.clients.map_or(CLIENTS, usize::from);
        let plan =
            MixPlan { nodes, mix, clients, warm_up: args.warm_up, window: args.window, seed: args.seed };
        bench::run_mix(&plan).await.map_err(CliError::failed)
    };
    on_each_network(args, context, measure).await
}

async fn on_each_network<R: Serialize + Display>(
    args: &Args,
    context: &Context,
    measure: impl AsyncFn(&Network, Vec<BenchNode>) -> Result<R, CliError>,
) -> Result<(), CliError> {
    let mut reports = Vec::new();
    for loaded @ Loaded { engine, shards } in args.loaded() {
        let args = args.sized_for(engine);
        context.output.note(&format!("{loaded}: starting {}", plural(args.nodes, "validator")));
        let measured = async |network: &mut Network| {
            let nodes = start(network, args.nodes, &args, context).await?;
            fallbacks::explain(measure(network, nodes).await?, network).await
        };
        let spec = Spec { shards, accounts: HOT_ACCOUNTS, ..spec(&args, engine, &format!("-{shards}")) };
        reports.push(on_a_network(&args, spec, context, measured).await?);
    }
    context
        .output
        .result(&reports, || reports.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n"));
    Ok(())
}
