//! `witan-testnet`.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;
use witan_rpc::{Client, ClientError, TxStatusView, ValueView, Wait};
use witan_testnet::check::{self, CheckError, CheckReport, Finding, Node, Options, Subject, Verdict};
use witan_testnet::local::{Description, LocalError, Network, NodeEntry, NodeReport, Spec};
use witan_testnet::sim::{self, CannotRun, Promise, Report, Scenario, Violation};
use witan_testnet::workload::Reach;
use witan_types::{EngineKind, Genesis, GroupId, TxId};

built!(Spec {
    dir: PathBuf, name: String, validators: usize, engine: EngineKind, shards: u32,
    group_engines: BTreeMap<GroupId, EngineKind>, group_nodes: BTreeMap<GroupId, Vec<u16>>, seed: Option<u64>,
    port_base: u16, block_time: Duration, max_tx_lifetime: Option<Duration>, accounts: usize, permissioned: bool,
});
built!(Subject<Node> { genesis: Genesis, nodes: Vec<Node>, absent: Vec<(String, String)> });
read!(Description { name: String, chain: String, nodes: Vec<NodeEntry> });
read!(NodeEntry { name: String, rpc: String, ws: String, home: PathBuf, pid: Option<u32> });
read!(Finding { promise: Promise, verdict: Verdict, covered: String });
read!(Report { seed: u64, blocks: u64, transactions: usize, violation: Option<Violation> });

signatures! {
    Network::create => fn(&Spec) -> Result<Network, LocalError>;
    Network::open => fn(&Path, &str) -> Result<Network, LocalError>;
    Network::with_binary => fn(Network, PathBuf) -> Network;
    Network::start => fn(&mut Network, &str) -> Result<(), LocalError>;
    Network::start_all => fn(&mut Network) -> Result<(), LocalError>;
    Network::add_follower => fn(&mut Network) -> Result<String, LocalError>;
    Network::client => fn(&Network, &str) -> Result<Client, LocalError>;
    Network::genesis => fn(&Network) -> Result<Genesis, LocalError>;
    Network::description => fn(&Network) -> &Description;
    Node::new => fn(&str, &str, Option<&str>) -> Result<Node, CheckError>;
    Scenario::of => fn(u64, usize) -> Scenario;
    Scenario::with => fn(Scenario, EngineKind) -> Scenario;
    Scenario::sharded => fn(Scenario, u32) -> Scenario;
    sim::run => fn(&Scenario) -> Result<Report, CannotRun>;
}

async fn lifecycle(mut network: Network) -> Result<Vec<NodeReport>, LocalError> {
    network.wait_ready(Duration::ZERO).await?;
    network.kill("n0").await?;
    network.restart("n0").await?;
    network.down().await?;
    Ok(network.status().await)
}

async fn checked(subject: &Subject<Node>) -> Result<CheckReport, CheckError> {
    check::run(subject, &Options::default(), &mut |_: &Finding| {}).await
}

struct OwnReach(Node);

impl Reach for OwnReach {
    async fn submit(
        &self,
        bytes: Vec<u8>,
        wait: Wait,
        within: Duration,
    ) -> Result<TxStatusView, ClientError> {
        self.0.submit(bytes, wait, within).await
    }
    async fn transaction(&self, id: TxId) -> Result<TxStatusView, ClientError> {
        self.0.transaction(id).await
    }
    async fn strict_read(&self, keys: &[Vec<u8>]) -> Result<Vec<Option<ValueView>>, ClientError> {
        self.0.strict_read(keys).await
    }
}
