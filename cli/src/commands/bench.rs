//! `witan bench`: a local network under load, and how near it comes to what the machine could do.

mod calls;
mod fallbacks;
mod flood;
mod overload;
mod protocol;
mod rate;
mod workload;

use crate::context::Context;
use crate::error::CliError;
use crate::output::Table;
use crate::profile;
use crate::support::bad_lines::with_bad_lines;
use crate::support::runtime::interrupted;
use crate::support::text::{self, plural};
use crate::support::transaction::Commit;
use rate::Rate;
use std::fmt;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;
use witan_testnet::bench::{self, AcrossPlan, BenchNode, BenchPlan, BenchReport, EngineRun, Offer, Suite};
use witan_testnet::faults::Line;
use witan_testnet::load::presign::{MAX_LOAD_KEYS, MIN_LOAD_BYTES};
use witan_testnet::local::{Network, Spec};
use witan_types::genesis::UnknownEngine;
use witan_types::{Committee, EngineKind, PublicKey};
use workload::Workload;

const EXAMPLE: &str = "\
Example:
  witan bench -n 4 --for 20s
  witan bench -e hotstuff,pbft,raft --dead 1
  witan bench -e hotstuff,pbft,raft,paxos,primary-backup --tolerate 1
  witan bench --rate 50% --dead 1
  witan bench --overload 3,10
  witan bench -n 3 -e raft --clients 256 --value-size 256
  witan bench --workload hot-keys
  witan bench --workload strict-read -n 4 -e hotstuff
  witan bench -s 1,8
  witan bench -s 1,2,4,8 --across 0,10,50,100
  witan bench -s 2 --across 100 --commit two-phase,three-phase
  witan bench -n 1 --calls
  witan bench --flood --for 60s
  witan bench -n 7 --json > bench.json

By default, the load keeps as many requests in flight as --target allows. --batch defaults to 100, to 1 with
--clients, and to less than 100 at a low --rate. A request with a single transaction waits for its commit.

--rate sends on schedule and measures latency from the scheduled time. For a percentage, peak throughput is measured
first. With --dead, the rate is also offered with those validators down from the start, and with them killed midway.

--overload measures peak throughput, and then offers each multiple of it to the same network, ignoring retry hints.
Goodput, median latency and a light client beside the load are measured after --warm-up.

--across uses one client per node unless --clients is given. With one shard, only 0% is measured.

--calls compares state_get, tx_submit and tx_submitBatch with a no-op method, over HTTP and WebSocket, in five rounds
of --for each.

--flood applies a steady load, with and without RPC traffic far above the rate limit, in three rounds within --for.

Workloads:
  new-signers   Every put has a new signer, a new key and a random value
  large-values  Puts of 1 KiB random values
  hot-keys      16 clients on 6 accounts: 70% transfers with two counters, 30% strict reads; 1 and 3 shards
  trickle       One put per second
  one-client    One client puts 256-byte values into three Raft validators
  many-clients  Like one-client, with 256 clients
  strict-read   One client reads one key strictly from three Raft validators
  wide-read     One client reads 8 keys on 3 shards strictly
  read-mostly   16 clients on 1,000 skewed keys: 95% strict reads, 5% puts; 1 and 3 shards
  rewrites      16 clients on 1 to 3 of 8 keys: 75% read and overwrite them, 25% strict reads; 1 and 3 shards
  tokens        Transfers of one token contract to 100,000 accounts";

/// How long the network may take to its first block.
const READY_WITHIN: Duration = Duration::from_secs(60);
/// How long transactions may live on a network that is loaded: they are signed beforehand, and a run has to be able to last as long as
/// other networks remember ids.
const LOAD_LIFETIME: Duration = Duration::from_secs(300);
/// The largest value that --value-size takes: what --size takes, less what is around a value.
const MAX_VALUE: i64 = 60_000;
/// The most clients: each has a connection, and a node takes no more than so many.
const MAX_CLIENTS: i64 = 1_024;

/// The groups that are loaded.
#[derive(Clone, Copy, Debug)]
struct Loaded {
    engine: EngineKind,
    /// How many.
    shards: u32,
}

impl fmt::Display for Loaded {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Loaded { engine, shards } = self;
        match shards {
            1 => f.write_str(&engine.label()),
            _ => write!(f, "{} in {shards} groups", engine.label()),
        }
    }
}

/// Benchmark throughput and latency on a temporary local network.
#[derive(clap::Args, Clone, Debug)]
#[command(after_help = EXAMPLE)]
pub(crate) struct Args {
    /// Number of validators
    #[arg(short = 'n', long = "nodes", default_value_t = 4)]
    #[arg(default_value_ifs = [("workload", "one-client", "3"), ("workload", "many-clients", "3"), ("workload", "strict-read", "3")])]
    nodes: usize,
    /// Consensus engine: hotstuff, pbft, raft, paxos or primary-backup; give several to compare them
    #[arg(short = 'e', long = "engine", default_value = "hotstuff", value_name = "ENGINE")]
    #[arg(default_value_ifs = [("workload", "one-client", "raft"), ("workload", "many-clients", "raft"), ("workload", "strict-read", "raft")])]
    engines: Vec<Engines>,
    /// Give each engine the fewest validators that tolerate this many faults, instead of -n
    #[arg(long, value_name = "FAULTS", conflicts_with_all = ["nodes", "across", "calls", "flood"])]
    tolerate: Option<u8>,
    /// Repeat each run with this many validators down, and compare the results
    #[arg(long, default_value_t = 0, value_name = "COUNT")]
    dead: usize,
    /// Number of shards; give several, such as 1,8, to compare them
    #[arg(short = 's', long, value_delimiter = ',', default_values_t = [1], value_name = "COUNT", conflicts_with_all = ["calls", "flood"])]
    #[arg(default_value_ifs = [("workload", "hot-keys", "1,3"), ("workload", "wide-read", "3")])]
    #[arg(default_value_ifs = [("workload", "read-mostly", "1,3"), ("workload", "rewrites", "1,3")])]
    shards: Vec<u32>,
    /// Measure cross-shard cost, with these percentages of transactions spanning two shards
    #[arg(long, value_delimiter = ',', value_name = "PERCENT", value_parser = clap::value_parser!(u32).range(0..=100))]
    across: Vec<u32>,
    /// Commit protocols to measure with --across: two-phase, three-phase
    #[arg(
        long,
        value_delimiter = ',',
        default_value = "two-phase",
        value_name = "PROTOCOL",
        hide_possible_values = true,
        requires = "across"
    )]
    commit: Vec<Commit>,
    /// Transactions per throughput measurement of --across
    #[arg(long, default_value_t = 8_000, value_name = "COUNT")]
    transactions: usize,
    /// Sequential transactions of each kind per latency measurement of --across
    #[arg(long, default_value_t = 200, value_name = "COUNT")]
    samples: usize,
    /// Measure the cost of individual RPC calls on one node
    #[arg(long, conflicts_with = "across")]
    calls: bool,
    /// Measure the effect of an RPC flood on block intervals
    #[arg(long, conflicts_with_all = ["across", "calls"])]
    flood: bool,
    /// Internal: flood these nodes with RPC calls
    #[arg(long, hide = true, value_delimiter = ',')]
    flood_nodes: Vec<SocketAddr>,
    /// Internal: serve the no-op baseline of --calls
    #[arg(long, hide = true)]
    serve_no_op: bool,
    /// Duration of the measurement
    #[arg(long = "for", default_value = "20s", value_parser = text::duration, value_name = "TIME")]
    window: Duration,
    /// Duration of the load before the measurement starts
    #[arg(long, default_value = "5s", value_parser = text::duration, value_name = "TIME")]
    warm_up: Duration,
    /// Size of each signed transaction, in bytes
    #[arg(long, default_value_t = 256, value_parser = parse_size)]
    size: usize,
    /// Size of the value that each transaction writes, instead of --size
    #[arg(long, value_name = "BYTES", value_parser = clap::value_parser!(u32).range(0..=MAX_VALUE), conflicts_with = "size")]
    #[arg(default_value_ifs = [("workload", "large-values", "1024"), ("workload", "one-client", "256"), ("workload", "many-clients", "256")])]
    value_size: Option<u32>,
    /// Preload this many keys and overwrite them [default: 100,000 keys, not preloaded]
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u64).range(1..=MAX_LOAD_KEYS))]
    keys: Option<u64>,
    /// Open loop: transactions per second, or a percentage of peak throughput
    #[arg(long, value_name = "TX_PER_S|PERCENT", conflicts_with_all = ["across", "calls", "flood", "clients"])]
    #[arg(default_value_ifs = [("workload", "trickle", "1")])]
    rate: Option<Rate>,
    /// Measure goodput and refusals at these multiples of peak throughput, such as 3,10
    #[arg(long, value_delimiter = ',', value_name = "FACTOR", value_parser = clap::value_parser!(u8).range(1..=100))]
    #[arg(conflicts_with_all = ["across", "calls", "flood", "rate", "clients", "dead", "workload", "size", "value_size"])]
    overload: Vec<u8>,
    /// Closed loop: number of clients, each with one request in flight
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u16).range(1..=MAX_CLIENTS))]
    #[arg(default_value_ifs = [("workload", "one-client", "1"), ("workload", "many-clients", "256")])]
    #[arg(default_value_ifs = [("workload", "strict-read", "1"), ("workload", "wide-read", "1")])]
    clients: Option<u16>,
    /// Transactions per request, at most 100
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u8).range(1..=100))]
    batch: Option<u8>,
    /// Median commit latency to aim for; a higher target keeps more requests in flight
    #[arg(long, default_value = "1s", value_parser = text::duration, value_name = "TIME")]
    target: Duration,
    /// Seed for keys and load
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Keep the network's directory and logs afterwards
    #[arg(long)]
    keep: bool,
    /// Named load (see below), which sets defaults for other flags [default: compressible puts from 100 signers]
    #[arg(long, value_name = "NAME", conflicts_with_all = ["across", "calls", "flood", "size"])]
    #[arg(hide_possible_values = true)]
    workload: Option<Workload>,
    /// Degrade all links between validators, such as delay=50ms,jitter=5ms,loss=1%
    #[arg(long, value_name = "NAME=VALUE,..")]
    link: Option<Line>,
    /// Run the validators from this witan binary, to compare builds under one load generator
    #[arg(long, value_name = "FILE", value_parser = |path: &str| std::fs::canonicalize(path))]
    node_binary: Option<PathBuf>,
    /// Keep the protocol version of genesis [default: upgrade to the newest that the validators support]
    #[arg(long)]
    no_upgrade: bool,
    /// Give each validator a remote signer; the CPU and memory figures cover only the nodes
    #[arg(long)]
    signers: bool,
}

/// One or more engines of one `-e`.
#[derive(Clone, PartialEq, Eq, Debug)]
struct Engines(Vec<EngineKind>);

impl FromStr for Engines {
    type Err = UnknownEngine;

    fn from_str(text: &str) -> Result<Engines, UnknownEngine> {
        text.split([',', '|']).map(|name| name.trim().parse()).collect::<Result<_, _>>().map(Engines)
    }
}

impl Args {
    fn engines(&self) -> Vec<EngineKind> {
        self.engines.iter().flat_map(|engines| engines.0.iter().copied()).collect()
    }

    /// Each engine with each number of shards.
    fn loaded(&self) -> Vec<Loaded> {
        let of_engine = |engine| self.shards.iter().map(move |shards| Loaded { engine, shards: *shards });
        self.engines().into_iter().flat_map(of_engine).collect()
    }

    /// These arguments with the number of validators for an engine.
    fn sized_for(&self, engine: EngineKind) -> Args {
        let nodes = self.tolerate.map_or(self.nodes, |faults| engine.faults().members_for(faults.into()));
        Args { nodes, ..self.clone() }
    }

    fn tx_bytes(&self) -> usize {
        let value = self.value_size.and_then(|bytes| usize::try_from(bytes).ok());
        value.map_or(self.size, |bytes| bytes.saturating_add(MIN_LOAD_BYTES))
    }

    fn plan(&self, nodes: Vec<BenchNode>, offer: Offer) -> BenchPlan {
        BenchPlan {
            nodes,
            warm_up: self.warm_up,
            window: self.window,
            offer,
            batch: self.batch.map(usize::from),
            tx_bytes: self.tx_bytes(),
            keys: self.keys,
            seed: self.seed,
        }
    }

    /// A closed loop: what goes out when without --rate.
    fn closed(&self) -> Offer {
        self.clients.map_or(Offer::Target(self.target), |clients| Offer::Clients(clients.into()))
    }
}

fn parse_size(text: &str) -> Result<usize, String> {
    const LARGEST: usize = 60 * 1024;
    let size: usize = text.parse().map_err(|error| format!("{text:?}: {error}"))?;
    let range = MIN_LOAD_BYTES..=LARGEST;
    if range.contains(&size) {
        Ok(size)
    } else {
        Err(format!("{size}: expected {MIN_LOAD_BYTES} to {LARGEST} bytes"))
    }
}

/// Measures each engine with each number of groups in turn, each with all validators and, if asked for, with some of them dead.
///
/// # Errors
/// If the engines can't do without that many, a network does not start, or a run has no result.
pub(crate) async fn run(args: Args, context: &Context) -> Result<(), CliError> {
    if args.serve_no_op {
        return calls::serve(context).await;
    }
    if !args.flood_nodes.is_empty() {
        return flood::be_the_flood(&args, context).await;
    }
    warn_if_unoptimized(&args, context);
    if args.flood {
        return flood::run(&args, context).await;
    }
    if args.calls {
        return calls::run(&args, context).await;
    }
    if !args.across.is_empty() {
        return across(&args, context).await;
    }
    if !args.overload.is_empty() {
        return Box::pin(overload::run(&args, context)).await;
    }
    args.check_workload()?;
    if args.workload == Some(Workload::HotKeys) {
        return workload::hot_keys(&args, context).await;
    }
    if let Some(mix) = args.mix() {
        return workload::mix(&args, mix, context).await;
    }
    args.engines().into_iter().try_for_each(|engine| check_dead(&args.sized_for(engine), engine))?;
    let mut runs = Vec::new();
    for loaded in args.loaded() {
        let args = args.sized_for(loaded.engine);
        runs.push(match args.rate {
            Some(rate) => rate::run(&args, loaded, rate, context).await?,
            None => with_and_without_dead(&args, loaded, args.closed(), context).await?,
        });
    }
    match <[EngineRun; 1]>::try_from(runs) {
        Ok([only]) => context.output.result(&only, || only.to_string()),
        Err(runs) => {
            let suite = Suite::new(runs);
            context.output.result(&suite, || side_by_side(&suite));
        }
    }
    Ok(())
}

/// The load generator runs in this binary, so its build matters even with `--node-binary`.
fn warn_if_unoptimized(args: &Args, context: &Context) {
    if !profile::is_optimized() {
        context.output.warn(format!("this binary is {}", profile::NOT_OPTIMIZED));
    }
    if let Some(binary) = args.node_binary.as_ref().filter(|binary| profile::is_unoptimized(binary)) {
        context.output.warn(format!("{} is {}", binary.display(), profile::NOT_OPTIMIZED));
    }
}

/// Measures each number of groups with each share of transactions across two of them.
async fn across(args: &Args, context: &Context) -> Result<(), CliError> {
    let mut reports = Vec::new();
    for engine in args.engines() {
        for (shards, commit) in
            args.shards.iter().flat_map(|shards| args.commit.iter().map(move |commit| (shards, *commit)))
        {
            let mut timed = false;
            for share in args.across.iter().filter(|share| *shards > 1 || **share == 0) {
                let samples = if timed { 0 } else { args.samples };
                timed = true;
                let spec = Spec { shards: *shards, ..spec(args, engine, &format!("-{shards}")) };
                let measured = async |network: &mut Network| {
                    let plan = AcrossPlan {
                        nodes: start(network, args.nodes, args, context).await?,
                        share: *share,
                        transactions: args.transactions,
                        clients: args.clients.map_or(args.nodes, usize::from),
                        samples,
                        seed: args.seed,
                    };
                    bench::run_across_under(&plan, commit == Commit::ThreePhase)
                        .await
                        .map_err(CliError::failed)
                };
                context.output.note(&format!(
                    "{}: {}, {share}% cross-shard",
                    engine.label(),
                    plural(shards, "shard")
                ));
                reports.push(on_a_network(args, spec, context, measured).await?);
            }
        }
    }
    context
        .output
        .result(&reports, || reports.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n"));
    Ok(())
}

/// Refuses to measure a group that can't decide.
fn check_dead(args: &Args, engine: EngineKind) -> Result<(), CliError> {
    let keys = vec![PublicKey([0; 32]); args.nodes];
    // Primary-backup needs the root group to remove the dead.
    let quorum = Committee::new(keys, engine.for_root().faults()).quorum();
    if args.dead == 0 || args.nodes.saturating_sub(args.dead) >= quorum {
        return Ok(());
    }
    Err(CliError::Usage(format!(
        "--dead {}: {} needs a quorum of {quorum} of {} validators, so at most {} may be dead",
        args.dead,
        engine.label(),
        args.nodes,
        args.nodes.saturating_sub(quorum)
    )))
}

fn side_by_side(suite: &Suite) -> String {
    let mut table = Table::new(suite.headings());
    suite.rows().into_iter().for_each(|row| table.row(row));
    table.to_string()
}

fn spec(args: &Args, engine: EngineKind, suffix: &str) -> Spec {
    Spec {
        name: format!("bench-{}-{engine}{suffix}", std::process::id()),
        validators: args.nodes,
        engine,
        seed: Some(args.seed),
        port_base: 0,
        permissioned: engine.faults().trusts_members(),
        ..Spec::default()
    }
}

/// Makes a network, has it measured, and takes it down again whatever happens.
async fn on_a_network<T>(
    args: &Args,
    spec: Spec,
    context: &Context,
    measured: impl AsyncFnOnce(&mut Network) -> Result<T, CliError>,
) -> Result<T, CliError> {
    let spec = Spec { dir: context.dir().to_owned(), ..spec };
    // The same engine may be measured twice.
    let mut network = Network::create_anew(&spec).await?;
    if let Some(binary) = &args.node_binary {
        network = network.with_binary(binary);
    }
    let interrupted = interrupted()?;
    let outcome = tokio::select! {
        outcome = measured(&mut network) => outcome,
        () = interrupted => Err(CliError::failed("interrupted")),
    };
    if args.keep {
        network.down().await?;
    } else {
        network.remove().await?;
    }
    outcome
}

/// One engine under load, with all validators and, if asked for, with some of them dead.
async fn with_and_without_dead(
    args: &Args,
    loaded: Loaded,
    offer: Offer,
    context: &Context,
) -> Result<EngineRun, CliError> {
    let all = on_its_own_network(args, loaded, (0, offer), context).await?;
    let with_dead = match args.dead {
        0 => None,
        dead => Some((dead, on_its_own_network(args, loaded, (dead, offer), context).await?)),
    };
    Ok(EngineRun::new(all, with_dead))
}

/// One engine under load, with so many of its validators never started.
async fn on_its_own_network(
    args: &Args,
    loaded: Loaded,
    (dead, offer): (usize, Offer),
    context: &Context,
) -> Result<BenchReport, CliError> {
    let suffix = if dead == 0 { String::new() } else { format!("-{dead}-dead") };
    let live = args.nodes - dead;
    context.output.note(&format!("{loaded}: starting {live} of {}", plural(args.nodes, "validator")));
    let measured = async |network: &mut Network| {
        let plan = args.plan(start(network, live, args, context).await?, offer);
        bench::run_layout(&plan, args.layout(&plan).await?, &mut |what| context.output.note(what))
            .await
            .map_err(CliError::failed)
    };
    let spec = Spec {
        shards: loaded.shards,
        max_tx_lifetime: Some(LOAD_LIFETIME),
        ..spec(args, loaded.engine, &suffix)
    };
    on_a_network(args, spec, context, measured).await
}

/// Starts the first `live` validators. The others run only until the network is set up, and only if a shard needs them for that.
async fn start(
    network: &mut Network,
    live: usize,
    args: &Args,
    context: &Context,
) -> Result<Vec<BenchNode>, CliError> {
    if args.signers {
        network.move_keys_to_signers(&network.node_names()).await?;
    }
    let names: Vec<String> = network.node_names().into_iter().take(live).collect();
    let needs_all = network.description().groups.iter().any(|group| group.engine.has_views());
    let started = if needs_all { network.node_names() } else { names.clone() };
    started.iter().try_for_each(|name| network.start(name))?;
    network.wait_committed(&started, READY_WITHIN).await?;
    let reopen = |network: &Network| {
        Network::open(network.folder().parent().unwrap_or(network.folder()), &network.description().name)
    };
    if !args.no_upgrade {
        Box::pin(protocol::upgrade(reopen(network)?, context)).await?;
    }
    for name in started.iter().skip(live) {
        network.kill(name).await?;
    }
    network.wait_committed(&names, READY_WITHIN).await?;
    if let Some(line) = args.link {
        with_bad_lines(reopen(network)?, line).await?;
    }
    let mut nodes = Vec::new();
    for name in names {
        let pid = network.pid(&name);
        let pid = pid.ok_or_else(|| CliError::failed(format!("node {name} is not running")))?;
        nodes.push(BenchNode { rpc: network.node(&name)?.rpc.clone(), name, pid });
    }
    Ok(nodes)
}

#[cfg(test)]
mod tests;
