//! Probe transactions for use during faults. An idle group commits no blocks, so without them it
//! would look halted.

use crate::local::Network;
use futures::stream::{FuturesUnordered, StreamExt as _};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::task::JoinSet;
use witan_checks::{sign, unix_ms};
use witan_ledger::{SLOTS, SlotMap};
use witan_rpc::{Client, Rejection, RpcError, TransactionState, Wait};
use witan_types::{ChainId, Genesis, GroupId, Hash, Key, Op, SecretKey, SignedTransaction};

/// The timeout for a node to accept a probe.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);
/// A probe's lifetime, just long enough to detect a halted group.
const LIFETIME_MS: u64 = 30_000;
/// The maximum number of probes in flight.
const MAX_IN_FLIGHT: usize = 256;
/// The number of candidate keys tried to find one for each shard.
const MAX_TRIES: u32 = 100_000;

/// A source of probe transactions for every shard.
#[derive(Debug)]
pub struct Probe {
    signer: SecretKey,
    chain: ChainId,
    lifetime_ms: u64,
    keys: BTreeMap<GroupId, Key>,
    in_flight: JoinSet<()>,
}

/// Why a probe did not commit.
#[derive(Debug)]
pub(super) struct NoCommit {
    pub(super) why: String,
    /// Whether access rules exclude the probe, which says nothing about the network's health.
    pub(super) is_excluded: bool,
}

impl NoCommit {
    fn new(reason: Option<&str>, why: &dyn std::fmt::Display) -> NoCommit {
        let rules = [Rejection::NotPermitted, Rejection::QuotaExceeded, Rejection::ForbiddenKey];
        let mut exclusions = rules.iter().map(|it| it.name()).chain(["UNAUTHORIZED", "FORBIDDEN"]);
        NoCommit { why: why.to_string(), is_excluded: exclusions.any(|name| Some(name) == reason) }
    }
}

/// The shards according to the first running node that responds.
pub(super) async fn shards_of(network: &Network) -> Option<Vec<witan_rpc::ShardView>> {
    let running = network.description().nodes.iter().filter(|node| network.is_running(&node.name));
    let clients: Vec<Client> =
        running.filter_map(|node| network.client_at(&node.rpc, RESPONSE_TIMEOUT).ok()).collect();
    let answers: FuturesUnordered<_> = clients.iter().map(Client::shards).collect();
    answers.filter_map(|answer| std::future::ready(answer.ok())).next().await
}

/// Finds a key of each shard that has slots.
fn keys_of(map: &SlotMap) -> BTreeMap<GroupId, Key> {
    let (mut keys, shards) =
        (BTreeMap::new(), (0..SLOTS).map(|slot| map.owner_of_slot(slot)).collect::<BTreeSet<_>>());
    for key in (0..MAX_TRIES).map(|number| Key(format!("probe/{number}").into_bytes())) {
        keys.entry(map.owner(&key)).or_insert(key);
        if keys.len() == shards.len() {
            break;
        }
    }
    keys
}

impl Probe {
    /// Creates a probe that signs with the first development account. Returns `None` if there is no
    /// such account.
    pub fn of(network: &Network, genesis: &Genesis) -> Option<Probe> {
        let secret = network.description().accounts.first()?.secret.parse::<Hash>().ok()?;
        Some(Probe::signed_by(SecretKey::from_seed(secret.0), genesis))
    }

    /// A put needs no balance, so any key can sign it unless the network restricts its signers.
    pub(super) fn signed_by(signer: SecretKey, genesis: &Genesis) -> Probe {
        Probe {
            signer,
            chain: genesis.chain(),
            lifetime_ms: genesis.parameters.lifetime_ms(LIFETIME_MS),
            keys: keys_of(&SlotMap::first(genesis)),
            in_flight: JoinSet::new(),
        }
    }

    /// Like [`Probe::of`], by the slot map of the first node that responds.
    pub async fn current(network: &Network, genesis: &Genesis) -> Option<Probe> {
        Some(Probe::of(network, genesis)?.with_current_slots(network).await)
    }

    pub(super) async fn with_current_slots(self, network: &Network) -> Probe {
        match shards_of(network).await {
            Some(shards) => Probe { keys: keys_of(&witan_checks::slot_map(&shards)), ..self },
            None => self,
        }
    }

    /// Submits a new transaction for a shard through one node, and waits until it commits. A shard without slots needs none.
    pub(super) async fn commit(
        &self,
        network: &Network,
        group: GroupId,
        node: &str,
        timeout: Duration,
    ) -> Result<(), NoCommit> {
        let Some(key) = self.keys.get(&group) else { return Ok(()) };
        let node = network.node(node).map_err(|error| NoCommit::new(None, &error))?;
        let client = network.client_at(&node.rpc, timeout + RESPONSE_TIMEOUT);
        let client = client.map_err(|error| NoCommit::new(None, &error))?;
        match client.submit(&self.put(key.clone()), Wait::Committed, timeout).await {
            Ok(status) if status.status == TransactionState::Committed => Ok(()),
            Ok(status) => {
                let reason = status.result.as_ref().and_then(|result| result.reason.as_deref());
                Err(NoCommit::new(reason, &reason.unwrap_or(status.status.name())))
            }
            Err(error) => Err(NoCommit::new(error.rpc().map(RpcError::reason), &error)),
        }
    }

    /// Submits one transaction per shard to every running node, without waiting for responses.
    pub fn send(&mut self, network: &Network) {
        while self.in_flight.try_join_next().is_some() {}
        let description = network.description();
        let running = description.nodes.iter().filter(|node| network.is_running(&node.name));
        // The port of a stopped twin may belong to a copy of the network.
        let twins = description.twins.iter().filter(|twin| twin.pid.is_some());
        let urls: Vec<String> = running.chain(twins).map(|node| node.rpc.clone()).collect();
        for key in self.keys.values() {
            let signed = self.put(key.clone());
            for url in &urls {
                if self.in_flight.len() >= MAX_IN_FLIGHT {
                    return;
                }
                let (signed, client) = (signed.clone(), network.client_at(url, RESPONSE_TIMEOUT));
                self.in_flight.spawn(async move {
                    if let Ok(client) = client {
                        // Failures are expected: the node may be partitioned or down.
                        client.submit(&signed, Wait::Accepted, RESPONSE_TIMEOUT).await.ok();
                    }
                });
            }
        }
    }

    fn put(&self, key: Key) -> SignedTransaction {
        let now_ms = unix_ms();
        let ops = vec![Op::Put { key, value: now_ms.to_string().into_bytes() }];
        sign(self.chain, &self.signer, rand::random(), now_ms.saturating_add(self.lifetime_ms), ops)
    }
}
