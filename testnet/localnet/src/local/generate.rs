//! Generation of a network's keys, genesis and node homes. The same seed produces the same chain.

use super::description::{
    AccountEntry, Description, GroupEntry, NodeEntry, explorer, read_document, read_json, to_json,
    write_private,
};
use super::error::LocalError;
use super::folder::{MAX_NAME, is_plain_name, require_inside};
use super::incarnation;
use super::ports;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::DirBuilder;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;
use witan_types::committee::MAX_VALIDATORS;
use witan_types::genesis::{
    GenesisBalance, GenesisGroup, GenesisValidator, MAX_GROUPS, Operators, Parameters,
};
use witan_types::{Account, EngineKind, Genesis, GroupId, Hash, NodeId, SecretKey, sha256};

/// The genesis balance of each development account.
pub const BALANCE: u128 = 1_000_000_000;
/// The maximum number of shards; the root group takes the remaining group id.
const MAX_SHARDS: usize = MAX_GROUPS - 1;
/// The maximum number of development accounts.
const MAX_ACCOUNTS: usize = 10_000;
/// The number of development accounts that are also operators.
const OPERATORS: usize = 3;
/// The setting of a validator that genesis does not list.
pub(super) const NEWCOMER: &str = "newcomer = true\n";
/// The number of spare node identities in a permissioned genesis, for followers added later.
const SPARES: usize = 8;
/// The genesis time of a seeded network (2026-01-01). Using the clock would change the chain id on
/// each run.
const SEEDED_TIME_MS: u64 = 1_767_225_600_000;
/// The largest allowed block time. The view timeout scales with it, and genesis caps that timeout
/// at one hour.
const MAX_BLOCK_TIME: Duration = Duration::from_mins(15);

/// The specification of a network to create.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Spec {
    /// The parent directory of network folders.
    pub dir: PathBuf,
    /// The network's name: letters, digits, `-` and `_`.
    pub name: String,
    /// The number of validators.
    pub validators: usize,
    /// The consensus engine of every group not listed in `group_engines`. With primary-backup, the root group runs Paxos.
    pub engine: EngineKind,
    /// The number of shards, which excludes the root group.
    pub shards: u32,
    /// Per-group engine overrides.
    pub group_engines: BTreeMap<GroupId, EngineKind>,
    /// Per-group members, as ascending node indices. An unlisted group includes all validators.
    pub group_nodes: BTreeMap<GroupId, Vec<u16>>,
    /// The seed from which all keys are derived, making the chain reproducible. `None` generates
    /// random keys.
    pub seed: Option<u64>,
    /// The first port. Node `i` uses ports from `port_base + 10 * i`; 0 selects free ports.
    pub port_base: u16,
    /// The minimum interval between blocks.
    pub block_time: Duration,
    /// The maximum time from block time to a transaction's expiry. `None` uses the genesis default.
    pub max_tx_lifetime: Option<Duration>,
    /// The number of development accounts.
    pub accounts: usize,
    /// Whether only nodes listed in genesis may connect: the validators and a few spares for
    /// [`super::Network::add_follower`].
    pub permissioned: bool,
}

impl Default for Spec {
    fn default() -> Spec {
        Spec {
            dir: PathBuf::from(super::DEFAULT_DIR),
            name: super::DEFAULT_NAME.into(),
            validators: 4,
            engine: EngineKind::HotStuff,
            shards: 1,
            group_engines: BTreeMap::new(),
            group_nodes: BTreeMap::new(),
            seed: None,
            port_base: 27_000,
            block_time: Duration::ZERO,
            max_tx_lifetime: None,
            accounts: 10,
            permissioned: false,
        }
    }
}

impl Spec {
    /// The consensus parameters of the network.
    pub fn parameters(&self) -> Parameters {
        let usual = parameters(self.block_time);
        let lifetime_ms = self.max_tx_lifetime.map(witan_checks::millis);
        Parameters { max_tx_lifetime_ms: lifetime_ms.unwrap_or(usual.max_tx_lifetime_ms), ..usual }
    }

    /// Gives each primary-backup shard without listed members two of the validators, which leaves the others as spares.
    #[must_use]
    pub fn with_replica_pairs(mut self) -> Spec {
        let count = u16::try_from(self.validators).unwrap_or(u16::MAX);
        let mut places = (0..count).cycle();
        for id in (1..=self.shards).take(MAX_SHARDS).map(GroupId) {
            if self.group_engines.get(&id).unwrap_or(&self.engine).has_views() && count > 2 {
                let pair: BTreeSet<u16> = places.by_ref().take(2).collect();
                self.group_nodes.entry(id).or_insert(pair.into_iter().collect());
            }
        }
        self
    }
}

/// Derives each key from a root secret, a purpose and an index.
struct KeySource {
    root: [u8; 32],
}

impl KeySource {
    fn new(seed: Option<u64>) -> KeySource {
        let root = seed.map(|seed| sha256(&[b"witan testnet", &seed.to_le_bytes()]).0);
        KeySource { root: root.unwrap_or_else(rand::random) }
    }

    fn key(&self, purpose: &str, index: usize) -> SecretKey {
        SecretKey::from_seed(sha256(&[&self.root, purpose.as_bytes(), b" ", index.to_string().as_bytes()]).0)
    }
}

struct NodeKeys {
    node: SecretKey,
    validator: Option<SecretKey>,
}

/// A validated network, fully determined before any file is written.
pub(super) struct Plan {
    genesis: Genesis,
    nodes: Vec<NodeKeys>,
    ports: Vec<[u16; 3]>,
    accounts: Vec<SecretKey>,
    /// The spare node identities listed in genesis, with their future node indices.
    spares: Vec<(usize, SecretKey)>,
}

impl Plan {
    /// Names the source in genesis, which keeps the chain IDs apart under any seed, and funds the first account with all
    /// that the source has issued.
    pub(super) fn fork(&mut self, source: &Genesis) -> Result<(), LocalError> {
        let refuse = |why: &str| LocalError::Spec(why.into());
        let genesis = &mut self.genesis;
        genesis.name = format!("{}, a fork of {}", genesis.name, source.chain());
        let mut all = source.balances.iter().chain(&genesis.balances);
        if all.try_fold(0_u128, |sum, it| sum.checked_add(it.balance)).is_none() {
            return Err(refuse("the source's funds leave no room below 2^128 for the development accounts"));
        }
        let first =
            genesis.balances.first_mut().ok_or_else(|| refuse("a fork needs a development account"))?;
        first.balance += source.balances.iter().map(|it| it.balance).sum::<u128>();
        Ok(genesis.check()?)
    }
}

/// Plans a network from a specification that passed [`check`], without writing anything. Each port
/// must be free or listed in `over`, the ports of the network being replaced.
pub(super) fn plan(spec: &Spec, over: &[u16]) -> Result<Plan, LocalError> {
    let keys = KeySource::new(spec.seed);
    let ports = ports::assign(spec.port_base, spec.validators)?;
    for (index, ports) in ports.iter().enumerate() {
        if let Some(port) = ports.iter().find(|port| !over.contains(port) && !ports::is_free(**port)) {
            return Err(LocalError::PortTaken { node: format!("n{index}"), port: *port });
        }
    }
    let nodes: Vec<NodeKeys> = (0..spec.validators)
        .map(|index| NodeKeys {
            node: keys.key("node", index),
            validator: Some(keys.key("validator", index)),
        })
        .collect();
    let accounts: Vec<SecretKey> = (0..spec.accounts).map(|index| keys.key("account", index)).collect();
    let spares: Vec<(usize, SecretKey)> = (spec.validators..spec.validators + spares(spec))
        .map(|index| (index, keys.key("node", index)))
        .collect();
    let genesis = genesis(spec, &nodes, &spares, &accounts)?;
    Ok(Plan { genesis, nodes, ports, accounts, spares })
}

/// Writes the network's files into `folder`. The description is written last, so a partial result
/// is not mistaken for a network.
pub(super) fn write(spec: &Spec, plan: &Plan, folder: &Path) -> Result<Description, LocalError> {
    let Plan { genesis, nodes, ports, accounts, spares } = plan;
    make_folder(folder)?;
    let root = super::absolute(folder)?;
    let mut description = describe(spec, genesis, accounts);
    for (index, (keys, ports)) in nodes.iter().zip(ports).enumerate() {
        description.nodes.push(entry(&root, index, keys, *ports));
    }
    description.explorer = explorer(&description.nodes);
    let genesis_text = to_json(genesis, folder)?;
    write_private(&folder.join("genesis.json"), &genesis_text)?;
    for (node, keys) in description.nodes.iter().zip(nodes) {
        write_home(&root, node, keys, &description.nodes, &genesis_text)?;
    }
    incarnation::renew(folder, &description)?;
    if !spares.is_empty() {
        require_inside(folder, &spare_folder(folder))?;
        make_folder(&spare_folder(folder))?;
    }
    for (index, key) in spares {
        write_key(&spare_key(folder, *index), key)?;
    }
    description.write(folder)?;
    Ok(description)
}

fn spares(spec: &Spec) -> usize {
    if spec.permissioned { SPARES } else { 0 }
}

fn spare_folder(folder: &Path) -> PathBuf {
    folder.join("spare")
}

/// Returns the path of a spare node's key file.
fn spare_key(folder: &Path, index: usize) -> PathBuf {
    spare_folder(folder).join(format!("n{index}.key"))
}

/// Creates the home of a follower, or of a candidate for a validator's seat, and adds it to the description.
pub(super) fn add_node(
    folder: &Path,
    description: &mut Description,
    is_candidate: bool,
) -> Result<NodeEntry, LocalError> {
    let index = description.nodes.len();
    let first = description.nodes.iter().map(|node| node.ports).max();
    let wanted = first.and_then(|[p2p, ..]| p2p.checked_add(10)).map(|p2p| [p2p, p2p + 1, p2p + 2]);
    let ports = match wanted.filter(|ports| ports.iter().all(|port| ports::is_free(*port))) {
        Some(ports) => ports,
        None => ports::assign(0, 1)?.into_iter().next().ok_or(LocalError::NoPorts { wanted: 3 })?,
    };
    let genesis_path = folder.join("genesis.json");
    let genesis = read_document(&genesis_path)?;
    let random = || SecretKey::from_seed(rand::random());
    let node = if is_candidate { random() } else { follower_key(folder, index, &read_json(&genesis_path)?)? };
    let keys = NodeKeys { node, validator: is_candidate.then(random) };
    let node = NodeEntry { validator: false, ..entry(folder, index, &keys, ports) };
    write_home(folder, &node, &keys, &description.nodes, genesis.text())?;
    incarnation::install(folder, &node.home)?;
    description.nodes.push(node.clone());
    description.write(folder)?;
    Ok(node)
}

/// Returns a follower's node key: a random one, or in a permissioned network a spare listed in
/// genesis.
fn follower_key(folder: &Path, index: usize, genesis: &Genesis) -> Result<SecretKey, LocalError> {
    let Some(admitted) = genesis.admitted() else { return Ok(SecretKey::from_seed(rand::random())) };
    let no_spare = || LocalError::NoSpare { node: format!("n{index}"), folder: folder.to_owned() };
    let path = spare_key(folder, index);
    let file: serde_json::Value = (read_document(&path).map_err(|_| no_spare())?.json())
        .map_err(|error| LocalError::Description { path, why: error.redacted().details() })?;
    let seed = file.get("seed").and_then(|seed| seed.as_str()).and_then(|seed| seed.parse::<Hash>().ok());
    let key = seed.map(|seed| SecretKey::from_seed(seed.0));
    key.filter(|key| admitted.contains(&node_id(key))).ok_or_else(no_spare)
}

/// Validates a specification without consulting the disk or ports.
pub(super) fn check(spec: &Spec) -> Result<(), LocalError> {
    let Spec { name, validators, accounts, shards, .. } = spec;
    let (block_s, max_s) = (spec.block_time.as_secs(), MAX_BLOCK_TIME.as_secs());
    let named = spec.group_engines.keys().chain(spec.group_nodes.keys());
    let problem = if !is_plain_name(name) {
        format!("invalid network name {name:?}: use 1 to {MAX_NAME} letters, digits, - and _")
    } else if !(1..=MAX_VALIDATORS).contains(validators) {
        format!("{validators} validators is out of range: use 1 to {MAX_VALIDATORS}")
    } else if *accounts > MAX_ACCOUNTS {
        format!("{accounts} accounts is out of range: use at most {MAX_ACCOUNTS}")
    } else if spec.block_time > MAX_BLOCK_TIME {
        format!(
            "a block time of {block_s} s is too long: use at most {max_s} s (--block-time {}m)",
            max_s / 60
        )
    } else if !usize::try_from(*shards).is_ok_and(|shards| (1..=MAX_SHARDS).contains(&shards)) {
        format!("{shards} shards is out of range: use 1 to {MAX_SHARDS}")
    } else if let Some(group) = named.filter(|group| group.0 > *shards).min() {
        format!("there is no group {group}: the groups are 0 (root) to {shards}")
    } else {
        return check_groups(spec);
    };
    Err(LocalError::Spec(problem))
}

fn check_groups(spec: &Spec) -> Result<(), LocalError> {
    spec.group_nodes.iter().try_for_each(|(group, places)| check_members(spec, *group, places))?;
    let trusting = groups(spec).into_iter().rfind(|group| group.engine.faults().trusts_members());
    match trusting.filter(|_| !spec.permissioned) {
        Some(group) => Err(LocalError::NeedsPermission(group.engine)),
        None => Ok(()),
    }
}

fn check_members(spec: &Spec, group: GroupId, places: &[u16]) -> Result<(), LocalError> {
    if group == GroupId(0) {
        return Err(LocalError::Spec(
            "the root group's members cannot be set: it includes every validator".into(),
        ));
    }
    if let Some(index) = places.iter().find(|index| usize::from(**index) >= spec.validators) {
        let last = spec.validators.saturating_sub(1);
        return Err(LocalError::Spec(format!(
            "group {group} lists n{index}, but the validators are n0 to n{last}"
        )));
    }
    let ascending = places.iter().zip(places.iter().skip(1)).all(|(one, next)| one < next);
    if places.is_empty() || !ascending {
        return Err(LocalError::Spec(format!("group {group} needs at least one member, each listed once")));
    }
    Ok(())
}

fn genesis(
    spec: &Spec,
    nodes: &[NodeKeys],
    spares: &[(usize, SecretKey)],
    accounts: &[SecretKey],
) -> Result<Genesis, LocalError> {
    let validator = |(index, keys): (usize, &NodeKeys)| {
        let key = keys.validator.as_ref()?.public();
        Some(GenesisValidator { name: format!("n{index}"), key, node: node_id(&keys.node) })
    };
    let balance =
        |account: &SecretKey| GenesisBalance { account: Account(account.public()), balance: BALANCE };
    let genesis = Genesis {
        name: spec.name.clone(),
        time_ms: if spec.seed.is_some() { SEEDED_TIME_MS } else { witan_checks::unix_ms() },
        devnet: true,
        permissioned: spec.permissioned,
        validators: nodes.iter().enumerate().filter_map(validator).collect(),
        followers: spares.iter().map(|(_, key)| node_id(key)).collect(),
        operators: operators(accounts),
        groups: groups(spec),
        balances: accounts.iter().map(balance).collect(),
        parameters: spec.parameters(),
    };
    genesis.check()?;
    Ok(genesis)
}

/// Makes the first development accounts operators. A majority of them can change the configuration.
fn operators(accounts: &[SecretKey]) -> Operators {
    let accounts: Vec<Account> =
        accounts.iter().take(OPERATORS).map(|account| Account(account.public())).collect();
    let threshold = if accounts.is_empty() { 0 } else { accounts.len() / 2 + 1 };
    Operators { threshold: u16::try_from(threshold).unwrap_or(u16::MAX), accounts }
}

/// Returns the root group and the shards.
fn groups(spec: &Spec) -> Vec<GenesisGroup> {
    let group = |id| GenesisGroup {
        id,
        engine: spec.group_engines.get(&id).copied().unwrap_or(if id == GroupId::ROOT {
            spec.engine.for_root()
        } else {
            spec.engine
        }),
        members: spec.group_nodes.get(&id).cloned(),
    };
    (0..=spec.shards).map(GroupId).map(group).collect()
}

/// Returns the default parameters with this block time, and timeouts scaled to match.
pub(crate) fn parameters(block_time: Duration) -> Parameters {
    Parameters::for_block_time(witan_checks::millis(block_time))
}

fn describe(spec: &Spec, genesis: &Genesis, accounts: &[SecretKey]) -> Description {
    let account = |secret: &SecretKey| AccountEntry {
        address: Account(secret.public()).to_string(),
        secret: Hash(secret.seed()).to_string(),
    };
    let group = |group: &GenesisGroup| GroupEntry {
        id: group.id.0,
        engine: group.engine,
        faults: group.engine.faults(),
        validators: genesis.members(group.id).into_iter().map(|member| member.name.clone()).collect(),
    };
    Description {
        name: spec.name.clone(),
        chain: genesis.chain().to_string(),
        explorer: String::new(),
        nodes: Vec::new(),
        accounts: accounts.iter().map(account).collect(),
        groups: genesis.groups.iter().map(group).collect(),
        twins: Vec::new(),
        earlier_layouts: Vec::new(),
    }
}

fn entry(folder: &Path, index: usize, keys: &NodeKeys, ports: [u16; 3]) -> NodeEntry {
    let name = format!("n{index}");
    let identity = node_id(&keys.node).to_string();
    NodeEntry { validator: keys.validator.is_some(), ..entry_at(folder.join(&name), name, identity, ports) }
}

/// Creates the entry of a non-validator with the given home and ports.
pub(super) fn entry_at(home: PathBuf, name: String, node_id: String, ports: [u16; 3]) -> NodeEntry {
    let [p2p, rpc, metrics] = ports;
    NodeEntry {
        home,
        name,
        rpc: format!("http://127.0.0.1:{rpc}"),
        ws: format!("ws://127.0.0.1:{rpc}/ws"),
        p2p: format!("127.0.0.1:{p2p}"),
        metrics: format!("http://127.0.0.1:{metrics}/metrics"),
        node_id,
        validator: false,
        pid: None,
        start_time: None,
        ports,
    }
}

/// Writes a twin's home: the original's keys and genesis, with the audience as its only peers.
pub(super) fn write_twin(
    twin: &NodeEntry,
    first: &NodeEntry,
    audience: &[NodeEntry],
) -> Result<(), LocalError> {
    for folder in [twin.home.clone(), twin.home.join("keys"), twin.home.join("data")] {
        make_folder(&folder)?;
    }
    let signer = super::signers::section(first);
    let key = signer.is_empty().then_some("keys/validator.key");
    for file in ["genesis.json", "keys/node.key"].into_iter().chain(key) {
        let (from, to) = (first.home.join(file), twin.home.join(file));
        std::fs::copy(&from, &to).map_err(LocalError::file("copy", &from))?;
    }
    let is_newcomer = read_document(&first.home.join("config.toml"))?.text().contains(NEWCOMER);
    write_private(&twin.home.join("config.toml"), &(config(twin, audience, is_newcomer) + &signer))
}

/// Writes a node's home, with all other `nodes` as its peers.
fn write_home(
    root: &Path,
    node: &NodeEntry,
    keys: &NodeKeys,
    nodes: &[NodeEntry],
    genesis: &str,
) -> Result<(), LocalError> {
    for folder in [node.home.clone(), node.home.join("keys"), node.home.join("data")] {
        require_inside(root, &folder)?;
        make_folder(&folder)?;
    }
    write_private(&node.home.join("genesis.json"), genesis)?;
    // Genesis does not list a candidate, so it has to trust its peers until it has caught up.
    let is_newcomer = keys.validator.is_some() && !node.validator;
    write_private(&node.home.join("config.toml"), &config(node, nodes, is_newcomer))?;
    write_key(&node.home.join("keys/node.key"), &keys.node)?;
    match &keys.validator {
        Some(secret) => write_key(&node.home.join("keys/validator.key"), secret),
        None => Ok(()),
    }
}

/// Writes an unencrypted key file in the node's format.
pub(super) fn write_key(path: &Path, secret: &SecretKey) -> Result<(), LocalError> {
    let file = serde_json::json!({
        "scheme": "ed25519",
        "public": Hash(secret.public().0).to_string(),
        "seed": Hash(secret.seed()).to_string(),
    });
    write_private(path, &to_json(&file, path)?)
}

/// Formats a node as an item of `p2p.peers`.
pub(super) fn peer_line(peer: &NodeEntry) -> String {
    format!("    \"{}@{}\",\n", peer.node_id, peer.p2p)
}

pub(super) fn config(node: &NodeEntry, nodes: &[NodeEntry], is_newcomer: bool) -> String {
    let peers: String = nodes.iter().filter(|peer| peer.name != node.name).map(peer_line).collect();
    let newcomer = if is_newcomer { NEWCOMER } else { "" };
    let [p2p, rpc, metrics] = node.ports;
    format!(
        "# Node {name} of a local network. `witan init` writes a file with every setting explained.\n\
         [node]\nname = \"{name}\"\n{newcomer}\n\
         [p2p]\nlisten = \"127.0.0.1:{p2p}\"\npeers = [\n{peers}]\n\n\
         [rpc]\nlisten = \"127.0.0.1:{rpc}\"\n\n\
         [metrics]\nlisten = \"127.0.0.1:{metrics}\"\n\n\
         [log]\nformat = \"human\"\n",
        name = node.name,
    )
}

pub(super) fn node_id(key: &SecretKey) -> NodeId {
    NodeId(Hash(key.public().0))
}

pub(super) fn make_folder(path: &Path) -> Result<(), LocalError> {
    DirBuilder::new().recursive(true).mode(0o700).create(path).map_err(LocalError::file("create", path))
}
