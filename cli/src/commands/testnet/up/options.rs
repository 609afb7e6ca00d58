//! The options of `witan testnet up`, and their comparison with an existing network.

use crate::commands::testnet::dev;
use crate::context::Context;
use crate::error::CliError;
use crate::support::arguments::{group_engine, group_nodes, setting};
use crate::support::text::{self, plural};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;
use witan_testnet::faults::Line;
use witan_testnet::local::{GroupEntry, Layout, Network, Spec};
use witan_types::action::FORCE_PROTOCOL;
use witan_types::{EngineKind, FIRST_PROTOCOL, GroupId, NEWEST_PROTOCOL};

const EXAMPLE: &str = "\
Example:
  witan testnet up --protocol latest   Run four validators with every feature until Ctrl-C, like `witan dev`
  witan testnet up --reset --seed 1    Start over, with the same keys every time
  witan testnet up -n 7 --name seven --port-base 0 -d
  witan testnet up -e raft --permissioned
  witan testnet up -e primary-backup --permissioned
  witan testnet up -s 4 --group-engines 2=pbft
  witan testnet up -n 8 -s 2 --group-nodes 1=n0+n1+n2+n3,2=n4+n5+n6+n7
  witan testnet up --set log.level=debug --set storage.keep_for=1d
  witan testnet up --link delay=40ms,jitter=5ms,loss=1%
  witan testnet up --name rehearsal --fork prod.snapshot --fork-genesis prod/genesis.json

Node i uses three ports (P2P, RPC, metrics), starting at --port-base + 10 * i. An existing network keeps its ports;
--port-base moves it only if they are taken, for example by the network that it was copied from.

--set writes to each config.toml, and restarts the running nodes whose file changes. `witan config explain KEY`
describes a setting. The parameters of the chain change with `witan tx approve --set` instead.

A fork has the keys, balances and contracts of its source, and as many shards unless -s is given. Its chain ID,
validators, parameters, permissions, history and versions are new. `witan tx force` changes any owner's keys and contracts.

With primary-backup, the root group runs paxos and each shard gets two validators. The others are spares.

A permissioned genesis lists the validators and a few spare followers for `witan testnet add`.

--link accepts delay, jitter, loss, duplicate, reorder and bandwidth: see `witan testnet fault link --help`.";

/// Create or resume a network and start all its nodes.
#[derive(clap::Args, Debug)]
#[command(after_help = EXAMPLE)]
pub(in crate::commands::testnet) struct Args {
    /// Number of validators [default: 4]
    #[arg(long, short = 'n', value_name = "COUNT")]
    nodes: Option<usize>,
    /// Consensus engine: hotstuff, pbft, raft, paxos or primary-backup [default: hotstuff]
    #[arg(long, short)]
    engine: Option<EngineKind>,
    /// Number of shards, each a consensus group with its own chain [default: 1]
    #[arg(long, short, value_name = "COUNT")]
    shards: Option<u32>,
    /// Engines of individual groups, such as root=pbft,2=hotstuff
    #[arg(long, value_name = "GROUP=ENGINE,..", value_delimiter = ',', value_parser = group_engine)]
    group_engines: Vec<(GroupId, EngineKind)>,
    /// Members of individual groups, such as 1=n0+n1+n2+n3 [default: all validators, or two for primary-backup]
    #[arg(long, value_name = "GROUP=NODE+..,..", value_delimiter = ',', value_parser = group_nodes)]
    group_nodes: Vec<(GroupId, Vec<u16>)>,
    /// Admit only nodes listed in genesis; required for the engines that are not BFT
    #[arg(long)]
    permissioned: bool,
    /// Move each validator's key to a remote signer, which runs as a process of its own
    #[arg(long)]
    pub(super) signers: bool,
    /// Minimum time between blocks, such as 200ms; above 250ms the timeouts grow with it [default: 0]
    #[arg(long, value_name = "TIME", value_parser = text::duration)]
    block_time: Option<Duration>,
    /// How far in the future a transaction may expire; nodes never prune newer blocks [default: 2m]
    #[arg(long, value_name = "TIME", value_parser = text::duration)]
    max_tx_lifetime: Option<Duration>,
    /// Number of funded development accounts [default: 10]
    #[arg(long, value_name = "COUNT")]
    accounts: Option<usize>,
    /// Derive all keys from this seed: reproducible, but not secret
    #[arg(long, value_name = "NUMBER")]
    pub(super) seed: Option<u64>,
    /// First port, or 0 to pick free ports [default: 27000]
    #[arg(long, value_name = "PORT")]
    pub(super) port_base: Option<u16>,
    /// Degrade all links between nodes, such as delay=40ms,jitter=5ms,loss=1%
    #[arg(long, value_name = "NAME=VALUE,..")]
    pub(super) link: Option<Line>,
    /// Change a setting of every node, also for restarts and added nodes; repeatable
    #[arg(long, value_name = "KEY=VALUE", value_parser = setting)]
    pub(super) set: Vec<(String, String)>,
    /// Return once every node has committed a block, and leave the nodes running
    #[arg(long, short)]
    pub(super) detach: bool,
    /// First delete any existing network of this name, including its keys, data and saved states
    #[arg(long)]
    pub(super) reset: bool,
    /// Raise the protocol version: a number, or latest for every feature [default: the lowest that has the engines]
    #[arg(long, value_name = "VERSION", value_parser = protocol)]
    protocol: Option<u32>,
    /// Start with the state in this snapshot of another network; implies --protocol latest
    #[arg(long, value_name = "SNAPSHOT", requires = "fork_genesis")]
    fork: Option<PathBuf>,
    /// Genesis file of the network that --fork copies
    #[arg(long, value_name = "FILE", requires = "fork")]
    fork_genesis: Option<PathBuf>,
    /// For tests: default to one validator, free ports and --protocol latest, in a private directory that is deleted at exit.
    /// Also exits when a piped stdin closes. With --json, prints one line
    #[arg(long, conflicts_with_all = ["detach", "reset"])]
    pub(in crate::commands::testnet) temporary: bool,
    /// Whether the defaults of `witan dev` apply.
    #[arg(skip)]
    pub(in crate::commands::testnet) is_dev: bool,
}

fn protocol(text: &str) -> Result<u32, String> {
    let version = if text == "latest" { Some(NEWEST_PROTOCOL) } else { text.parse().ok() };
    let known = version.filter(|version| (FIRST_PROTOCOL..=NEWEST_PROTOCOL).contains(version));
    known.ok_or_else(|| format!("expected latest, or a version from {FIRST_PROTOCOL} to {NEWEST_PROTOCOL}"))
}

impl Args {
    /// The snapshot and the genesis file to fork.
    pub(super) fn fork(&self) -> Option<(&Path, &Path)> {
        self.fork.as_deref().zip(self.fork_genesis.as_deref())
    }

    /// The protocol version to reach, if the options ask for one.
    pub(super) fn protocol(&self) -> Result<Option<u32>, CliError> {
        let Some(wanted) = self.protocol else {
            return Ok((self.is_dev || self.temporary || self.fork.is_some()).then_some(NEWEST_PROTOCOL));
        };
        let engines = self.engine.iter().chain(self.group_engines.iter().map(|(_, engine)| engine));
        let forks = self.fork.iter().map(|_| ("--fork".to_owned(), FORCE_PROTOCOL));
        match engines
            .map(|it| (it.to_string(), it.protocol()))
            .chain(forks)
            .find(|(_, needed)| *needed > wanted)
        {
            Some((what, needed)) => {
                Err(CliError::Usage(format!("{what} needs --protocol {needed} or later")))
            }
            None => Ok(Some(wanted)),
        }
    }

    /// The network to create, with a warning if its parameters cannot work. `source_shards` is the number of shards of a fork's source.
    pub(super) fn spec(&self, source_shards: Option<u32>, context: &Context) -> Spec {
        let defaults = if self.temporary {
            Spec { validators: 1, port_base: 0, ..Spec::default() }
        } else {
            Spec::default()
        };
        let spec = Spec {
            dir: context.dir().to_owned(),
            name: context.name().to_owned(),
            validators: self.nodes.unwrap_or(defaults.validators),
            engine: self.engine.unwrap_or(defaults.engine),
            shards: self.shards.or(source_shards).unwrap_or(defaults.shards),
            group_engines: self.group_engines.iter().copied().collect(),
            group_nodes: self.group_nodes.iter().cloned().collect(),
            seed: self.seed.or(self.is_dev.then_some(dev::SEED)),
            port_base: self.port_base.unwrap_or(defaults.port_base),
            block_time: self.block_time.unwrap_or(defaults.block_time),
            max_tx_lifetime: self.max_tx_lifetime,
            accounts: self.accounts.unwrap_or(defaults.accounts),
            permissioned: self.permissioned,
        };
        // Invalid parameters get an error later.
        if spec.parameters().check().is_ok() {
            context.output.warn_all(&witan_planner::unworkable(&spec.parameters()));
        }
        spec.with_replica_pairs()
    }

    /// Options that only a new network can take.
    pub(super) fn for_new_networks(&self) -> Vec<&'static str> {
        let given = [
            ("-n", self.nodes.is_some()),
            ("-e", self.engine.is_some()),
            ("-s", self.shards.is_some()),
            ("--group-engines", !self.group_engines.is_empty()),
            ("--group-nodes", !self.group_nodes.is_empty()),
            ("--permissioned", self.permissioned),
            ("--block-time", self.block_time.is_some()),
            ("--max-tx-lifetime", self.max_tx_lifetime.is_some()),
            ("--accounts", self.accounts.is_some()),
            ("--seed", self.seed.is_some()),
            ("--port-base", self.port_base.is_some()),
        ];
        given.into_iter().filter(|(_, given)| *given).map(|(option, _)| option).collect()
    }

    /// Refuses options that describe the network neither as it is nor as it once was.
    pub(super) fn require_match(&self, network: &Network, name: &str) -> Result<(), CliError> {
        let fits = |it: &Layout| self.unknown_member(it).is_none() && self.contradictions(it).is_none();
        let (current, earlier) = (&network.description().layout(), &network.description().earlier_layouts);
        if at_genesis(network).iter().chain(earlier).any(fits) {
            Ok(())
        } else if let Some(unknown) = self.unknown_member(current) {
            Err(CliError::Usage(unknown))
        } else if let Some(existing) = self.contradictions(current) {
            Err(CliError::failed(format!(
                "network {name:?} already exists with {existing}: replace it with --reset, or create another with --name"
            )))
        } else {
            Ok(())
        }
    }

    /// Describes the existing network if the options contradict it.
    fn contradictions(&self, layout: &Layout) -> Option<String> {
        let validators = layout.validators;
        let wanted = |group: GroupId| {
            let named = self.group_engines.iter().rev().find(|(named, _)| *named == group);
            named
                .map(|(_, engine)| *engine)
                .or(self.engine.map(|it| if group == GroupId::ROOT { it.for_root() } else { it }))
        };
        let wrong_size = self.nodes.is_some_and(|nodes| nodes != validators);
        let other = |group: &GroupEntry| wanted(GroupId(group.id)).is_some_and(|it| it != group.engine);
        let wrong_engine = layout.groups.iter().any(other);
        let engines: BTreeSet<EngineKind> = layout.groups.iter().map(|group| group.engine).collect();
        let engines: Vec<String> = engines.into_iter().map(|engine| engine.to_string()).collect();
        let engine = engines.join(", ");
        let shards = layout.groups.len().saturating_sub(1);
        let wrong_shards = self.shards.is_some_and(|wanted| usize::try_from(wanted) != Ok(shards));
        let names = |places: &[u16]| places.iter().map(|place| format!("n{place}")).collect::<Vec<_>>();
        let wrong_members = self.group_nodes.iter().any(|(group, places)| {
            let entry = layout.groups.iter().find(|entry| entry.id == group.0);
            entry.is_none_or(|entry| entry.validators != names(places))
        });
        let groups = if shards == 1 { String::new() } else { format!(" in {shards} groups") };
        let members = if wrong_members { self.members(layout) } else { String::new() };
        (wrong_size || wrong_engine || wrong_shards || wrong_members)
            .then(|| format!("{} running {engine}{groups}{members}", plural(validators, "validator")))
    }

    /// Describes the current members of the groups that `--group-nodes` names.
    fn members(&self, layout: &Layout) -> String {
        let told = |(group, _): &(GroupId, Vec<u16>)| {
            let entry = layout.groups.iter().find(|entry| entry.id == group.0);
            let Some(entry) = entry else { return format!(", and has no group {group}") };
            format!(", and group {group} consists of {}", entry.validators.join("+"))
        };
        self.group_nodes.iter().map(told).collect()
    }

    /// The error for a member in `--group-nodes` that is not a validator.
    fn unknown_member(&self, layout: &Layout) -> Option<String> {
        let count = self.nodes.unwrap_or(layout.validators);
        let is_unknown = |place: &&u16| usize::from(**place) >= count;
        let mut unknown = self.group_nodes.iter().filter_map(|(group, places)| {
            let place = places.iter().find(is_unknown)?;
            Some(format!(
                "group {group} lists n{place}, but the validators are n0 to n{}",
                count.saturating_sub(1)
            ))
        });
        unknown.next()
    }
}

/// The layout with which a network was created.
fn at_genesis(network: &Network) -> Option<Layout> {
    let genesis = network.genesis().ok()?;
    let entries = genesis.groups.iter().map(|group| GroupEntry {
        id: group.id.0,
        engine: group.engine,
        faults: group.engine.faults(),
        validators: genesis.members(group.id).into_iter().map(|it| it.name.clone()).collect(),
    });
    Some(Layout { validators: genesis.validators.len(), groups: entries.collect() })
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser as _;

    #[derive(clap::Parser)]
    struct Line {
        #[command(flatten)]
        args: Args,
    }

    fn contradicts(network: &Network, line: &str) -> bool {
        Line::try_parse_from(line.split(' ')).unwrap().args.require_match(network, "test").is_err()
    }

    #[test]
    fn the_command_that_made_a_network_resumes_it_and_one_for_another_does_not() {
        let folder = tempfile::tempdir().unwrap();
        let group_engines = [(GroupId(1), EngineKind::Pbft)].into();
        let dir = folder.path().to_owned();
        let spec = Spec { dir, port_base: 0, shards: 2, group_engines, ..Spec::default() };
        let network = Network::create(&spec).unwrap();
        for same in
            ["up", "up -n 4 -s 2", "up -e hotstuff --group-engines 1=pbft", "up --group-engines 1=pbft"]
        {
            assert!(!contradicts(&network, same), "{same}");
        }
        assert!(!contradicts(&network, "up --group-nodes 1=n3+n1+n0+n2"));
        assert!(contradicts(&network, "up --group-nodes 1=n0+n1"));
        let told = |line: &str| {
            let args = Line::try_parse_from(line.split(' ')).unwrap().args;
            (
                args.contradictions(&network.description().layout()).unwrap_or_default(),
                args.unknown_member(&network.description().layout()),
            )
        };
        let (exists, unknown) = told("up --group-nodes 1=n0+n1");
        assert!(exists.ends_with("group 1 consists of n0+n1+n2+n3") && unknown.is_none(), "{exists}");
        let unknown = told("up --group-nodes 1=n0+n9").1.unwrap();
        assert!(unknown.contains("group 1 lists n9, but the validators are n0 to n3"), "{unknown}");
        for other in ["up -n 5", "up -s 3", "up -e hotstuff", "up -e pbft", "up --group-engines root=pbft"] {
            assert!(contradicts(&network, other), "{other}");
        }
    }

    #[test]
    fn the_protocol_version_must_have_what_the_other_options_need() {
        let wanted =
            |line: &str| Line::try_parse_from(line.split(' ')).ok().and_then(|it| it.args.protocol().ok());
        assert_eq!(wanted("up"), Some(None));
        assert_eq!(wanted("up --protocol 2"), Some(Some(2)));
        for newest in ["up --protocol latest", "up --temporary", "up --fork a --fork-genesis b"] {
            assert_eq!(wanted(newest), Some(Some(NEWEST_PROTOCOL)), "{newest}");
        }
        for refused in ["0", "99", "3 -e paxos", "3 --group-engines 1=paxos", "5 --fork a --fork-genesis b"] {
            assert_eq!(wanted(&format!("up --protocol {refused}")), None, "{refused}");
        }
    }
}
