//! The network under test: five validators in different shards, and a follower. All prune and serve TLS, and two have
//! remote signers.

use crate::{Fallible, certificates, usage};
use futures::future::join_all;
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::fs::File;
use std::io::Write as _;
use std::net::{Ipv4Addr, TcpListener};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use tokio::process::Command;
use witan_checks::slot_map;
use witan_ledger::SlotMap;
use witan_localnet::local::{DEFAULT_NAME, Network};
use witan_rpc::{Client, MembershipView, Order, ShardState, ShardView, Standing, ValidatorState};
use witan_types::{GroupId, Key};

pub(crate) const MAX_TX_LIFETIME: Duration = Duration::from_secs(10);
/// The time for anything that must happen eventually.
pub(crate) const DEADLINE: Duration = Duration::from_secs(180);
pub(crate) const POLL: Duration = Duration::from_millis(500);
/// A validator and the follower. They host every shard, as a subscription needs, and are never replaced.
pub(crate) const FULL_NODES: [&str; 2] = ["n0", "n5"];
/// The validators with a remote signer. The first is never replaced, and the second also rotates keys and loses disks.
pub(crate) const SIGNED_NODES: [&str; 2] = ["n0", "n1"];
/// The development account that has a quota, so that some submissions are rejected.
pub(crate) const THROTTLED_ACCOUNT: usize = 4;
/// The development account that deploys the tokens.
pub(crate) const ISSUER_ACCOUNT: usize = 6;
/// Blocks of ports, below those that other local networks pick. A stopped node's ports thus stay free.
const PORTS: std::ops::Range<u16> = 10_000..20_000;
const PORTS_PER_RUN: usize = 1000;

#[derive(Clone)]
pub(crate) struct Node {
    pub(crate) name: String,
    pub(crate) client: Client,
}

impl Node {
    pub(crate) fn is_full(&self) -> bool {
        FULL_NODES.contains(&self.name.as_str())
    }

    /// The block time since which this node has every block of its groups, or 0 if it has pruned none.
    pub(crate) async fn kept_since_us(&self) -> Fallible<u64> {
        let mut since_ms = 0;
        for status in self.client.status().await?.groups {
            let page = self.client.blocks(status.group, None, Order::Asc, 1, None).await?;
            let oldest = page.items.first().ok_or("the group has no block")?;
            since_ms = since_ms.max(if oldest.height > 1 { oldest.time_ms } else { 0 });
        }
        Ok(since_ms * 1000)
    }
}

/// The configuration while no change is in progress.
pub(crate) struct Layout {
    pub(crate) members: MembershipView,
    pub(crate) shards: Vec<ShardView>,
}

pub(crate) struct Cluster {
    folder: PathBuf,
    binary: PathBuf,
    /// An earlier release's binary, until the upgrade begins.
    released: RefCell<Option<PathBuf>>,
    /// The nodes that applications know, whether they are up or not.
    nodes: RefCell<Vec<Node>>,
    /// The nodes that have lost their disks since the network last settled. No other may lose its vote.
    wiped: RefCell<BTreeSet<String>>,
    /// As of the last time that the network settled.
    slots: RefCell<Option<SlotMap>>,
    _port_reservation: TcpListener,
}

impl Cluster {
    /// Creates a stopped network, with the `released` binary if there is one.
    pub(crate) async fn create(
        folder: &Path,
        binary: &Path,
        released: Option<&Path>,
        seed: u64,
        layout: &str,
    ) -> Fallible<Cluster> {
        let reserve = |port| TcpListener::bind((Ipv4Addr::LOCALHOST, port)).ok();
        let reservation = PORTS.step_by(PORTS_PER_RUN).find_map(reserve).ok_or("too many runs at once")?;
        let port = reservation.local_addr()?.port() + 10;
        let cluster = Cluster {
            folder: folder.into(),
            binary: binary.into(),
            released: released.map(Path::to_owned).into(),
            nodes: RefCell::default(),
            wiped: RefCell::default(),
            slots: RefCell::default(),
            _port_reservation: reservation,
        };
        let lifetime = MAX_TX_LIFETIME.as_secs();
        let up = format!(
            "testnet up -d --permissioned {layout} --seed {seed} --port-base {port} --max-tx-lifetime {lifetime}s"
        );
        let added = async {
            cluster.witan(&up).await?;
            cluster.witan("testnet add").await
        };
        added.await.and(cluster.witan("testnet down").await)?;
        Ok(cluster)
    }

    /// The binary for commands, and for nodes that start from now on.
    fn binary(&self) -> PathBuf {
        self.released.borrow().as_ref().unwrap_or(&self.binary).clone()
    }

    pub(crate) fn use_current_binary(&self) {
        self.released.take();
    }

    pub(crate) async fn launch(&self) -> Fallible {
        certificates::install(self).await?;
        if self.released.borrow().is_none() {
            self.network()?.move_keys_to_signers(&SIGNED_NODES.map(String::from)).await?;
        }
        for name in self.network()?.node_names() {
            self.commission(&name).await?;
            self.publish(&name)?;
        }
        self.settle().await.map(drop)
    }

    /// Raises the protocol version, and sets the limits that need it.
    pub(crate) async fn upgrade(&self) -> Fallible {
        self.witan("chain upgrade").await?;
        self.set_ample_budget().await?;
        self.witan(&format!("chain signers quota {THROTTLED_ACCOUNT} 2")).await
    }

    /// Sets a budget that meters every application and refuses none.
    pub(crate) async fn set_ample_budget(&self) -> Fallible {
        self.witan("chain signers budget 256MiB").await
    }

    /// Reads the network's files anew, because commands change them.
    pub(crate) fn network(&self) -> Fallible<Network> {
        Ok(Network::open(&self.folder, DEFAULT_NAME)?.with_binary(self.binary()))
    }

    pub(crate) fn nodes(&self) -> Vec<Node> {
        self.nodes.borrow().clone()
    }

    /// The shard that had a key when the network last settled.
    pub(crate) fn owner(&self, key: &Key) -> Option<GroupId> {
        self.slots.borrow().as_ref().map(|slots| slots.owner(key))
    }

    /// Configures a new node, and starts it.
    pub(crate) async fn commission(&self, name: &str) -> Fallible {
        let path = self.network()?.description_path();
        let mut description = self.network()?.description().clone();
        for node in &mut description.nodes {
            (node.rpc, node.ws) = (node.rpc.replace("http:", "https:"), node.ws.replace("ws:", "wss:"));
        }
        std::fs::write(path, serde_json::to_string_pretty(&description)?)?;
        let tls = certificates::SETTINGS;
        let history = if FULL_NODES.contains(&name) {
            "node.follow=all storage.keep_for=30s"
        } else {
            "storage.keep_blocks=1"
        };
        self.witan(&format!("config set --home {name} {tls} {history}")).await?;
        if name == usage::MEASURED_NODE {
            self.witan(&format!("config set --home {name} {}", usage::SETTINGS)).await?;
        }
        self.start(name).await
    }

    /// Tells the applications about a node.
    pub(crate) fn publish(&self, name: &str) -> Fallible {
        let client = Client::with_timeout(&self.network()?.node(name)?.rpc, Duration::from_secs(10))?;
        self.nodes.borrow_mut().push(Node { name: name.into(), client });
        Ok(())
    }

    pub(crate) async fn decommission(&self, name: &str) -> Fallible {
        self.nodes.borrow_mut().retain(|node| node.name != name);
        self.network()?.stop_signer(name).await?;
        self.wipe(name).await
    }

    pub(crate) async fn start(&self, name: &str) -> Fallible {
        let mut network = self.network()?;
        network.start(name)?;
        Ok(network.wait_answering(&[name.into()], DEADLINE).await?)
    }

    pub(crate) async fn stop(&self, name: &str) -> Fallible {
        self.require_running()?;
        Ok(self.network()?.stop(name).await?)
    }

    /// Stops a node and deletes its data.
    pub(crate) async fn wipe(&self, name: &str) -> Fallible {
        self.stop(name).await?;
        self.delete_data(name)
    }

    pub(crate) fn delete_data(&self, name: &str) -> Fallible {
        self.wiped.borrow_mut().insert(name.into());
        Ok(std::fs::remove_dir_all(self.path(name).join("data"))?)
    }

    /// Resolves a path as commands do. A node's name is the path of its home.
    pub(crate) fn path(&self, relative: &str) -> PathBuf {
        self.folder.join(DEFAULT_NAME).join(relative)
    }

    /// Runs a command, with its output in `operator.log`.
    pub(crate) async fn witan(&self, line: &str) -> Fallible {
        self.run(line, None).await
    }

    /// Runs a command, and parses its result.
    pub(crate) async fn witan_json<T: serde::de::DeserializeOwned>(&self, line: &str) -> Fallible<T> {
        let path = self.folder.join("result.json");
        let ended = self.run(&format!("{line} --json"), Some(File::create(&path)?)).await;
        let result = std::fs::read_to_string(path)?;
        ended.map_err(|error| format!("{error}: {result}"))?;
        Ok(serde_json::from_str(&result)?)
    }

    async fn run(&self, line: &str, stdout: Option<File>) -> Fallible {
        let mut log = File::options().create(true).append(true).open(self.folder.join("operator.log"))?;
        writeln!(log, "{} $ witan {line}", humantime::format_rfc3339_millis(std::time::SystemTime::now()))?;
        let mut command = Command::new(self.binary());
        let directory =
            Some(self.path("")).filter(|path| path.exists()).unwrap_or_else(|| self.folder.clone());
        command.args(line.split(' ')).current_dir(directory).env("WITAN_DIR", &self.folder);
        command.stdout(stdout.unwrap_or(log.try_clone()?)).stderr(log).kill_on_drop(true);
        match tokio::time::timeout(DEADLINE, command.status()).await.ok().transpose()? {
            Some(status) if status.success() => Ok(()),
            _ => Err(format!("`witan {line}` did not succeed: see operator.log").into()),
        }
    }

    /// Fails if a node has exited by itself. Call it before anything that would restart the node.
    pub(crate) fn require_running(&self) -> Fallible {
        let network = self.network()?;
        match self.nodes().iter().find(|node| !network.is_running(&node.name)) {
            Some(Node { name, .. }) => {
                Err(format!("{name} has exited: see {DEFAULT_NAME}/{name}/node.log").into())
            }
            None => Ok(()),
        }
    }

    /// Waits until every node has caught up and applied every change. A validator that has lost its disk rejoins.
    pub(crate) async fn settle(&self) -> Fallible<Layout> {
        let started = Instant::now();
        loop {
            self.require_running()?;
            match self.settled().await {
                Ok(layout) => {
                    self.wiped.borrow_mut().clear();
                    self.slots.replace(Some(slot_map(&layout.shards)));
                    return Ok(layout);
                }
                Err(why) if started.elapsed() > DEADLINE => {
                    self.witan("explain").await.ok();
                    self.witan("validator list").await.ok();
                    return Err(format!("the network does not settle: {why}").into());
                }
                Err(_) => tokio::time::sleep(POLL).await,
            }
        }
    }

    async fn settled(&self) -> Fallible<Layout> {
        let mut agreed: Option<Layout> = None;
        let nodes = self.nodes();
        // All are asked, because the others wait for one that must rejoin.
        let layouts = join_all(nodes.iter().map(|node| self.settled_on(node))).await;
        for (node, layout) in nodes.iter().zip(layouts) {
            let layout = layout.map_err(|why| format!("{}: {why}", node.name))?;
            if agreed.is_some_and(|other| other.members.version != layout.members.version) {
                return Err(format!("{} has another configuration", node.name).into());
            }
            agreed = Some(layout);
        }
        Ok(agreed.ok_or("there are no nodes")?)
    }

    async fn settled_on(&self, Node { name, client }: &Node) -> Fallible<Layout> {
        let (members, moves) = (client.membership().await?, client.moves().await?);
        if members.groups.iter().flat_map(|group| &group.hosted).any(|it| it.standing == Standing::Lost) {
            if !self.wiped.borrow().contains(name) {
                return Err("it has lost its vote, but not its disk".into());
            }
            self.witan(&format!("validator rejoin --home {name}")).await?;
        }
        for group in &members.groups {
            let standing = if group.members.contains(name) { Standing::Voting } else { Standing::Follower };
            let is_current = (group.hosted.as_ref())
                .map_or(standing == Standing::Follower, |it| it.is_current && it.standing == standing);
            // A primary-backup shard must have recruited a backup before the next disk is lost.
            if !group.settled || !is_current || group.members.len() < 2 {
                return Err(format!("group {} is not ready: {group:?}", group.group).into());
            }
        }
        if let Some(entry) =
            members.validators.iter().find(|it| it.state != ValidatorState::Active || !it.votes)
        {
            return Err(format!("{} is not an active voter", entry.validator.name).into());
        }
        if let Some(open) = moves.items.iter().find(|it| !it.stage.is_final()) {
            return Err(format!("a move is in progress: {open:?}").into());
        }
        if let Some(open) = moves.shards.iter().find(|it| it.stage != ShardState::Retired) {
            return Err(format!("a shard is changing: {open:?}").into());
        }
        Ok(Layout { members, shards: client.shards().await? })
    }
}
