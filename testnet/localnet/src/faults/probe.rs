//! Probe transactions for use during faults. An idle group commits no blocks, so without them it
//! would look halted.

use crate::local::Network;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::task::JoinSet;
use witan_checks::unix_ms;
use witan_ledger::{first_owner, slot_of};
use witan_rpc::{Client, Wait};
use witan_types::{Account, Genesis, GroupId, Hash, Key, Op, SecretKey, SignedTransaction, Transaction};

/// The timeout for a node to accept a probe.
const ANSWER_WITHIN: Duration = Duration::from_secs(1);
/// A probe's lifetime, just long enough to detect a halted group.
const LIFETIME_MS: u64 = 30_000;
/// The maximum number of probes in flight.
const MAX_UNDER_WAY: usize = 256;
/// The number of candidate keys tried to find one for each shard.
const MAX_TRIES: u32 = 100_000;

/// A source of probe transactions for every shard.
#[derive(Debug)]
pub struct Probe {
    signer: SecretKey,
    genesis: Genesis,
    keys: BTreeMap<GroupId, Key>,
    under_way: JoinSet<()>,
}

impl Probe {
    /// Creates a probe that signs with the first development account. Returns `None` if there is no
    /// such account.
    pub fn of(network: &Network, genesis: &Genesis) -> Option<Probe> {
        let secret = network.description().accounts.first()?.secret.parse::<Hash>().ok()?;
        let mut keys = BTreeMap::new();
        let groups = genesis.user_groups().count();
        for number in 0..MAX_TRIES {
            if keys.len() == groups {
                break;
            }
            let key = Key(format!("probe/{number}").into_bytes());
            keys.entry(first_owner(genesis, slot_of(&key))).or_insert(key);
        }
        Some(Probe {
            signer: SecretKey::from_seed(secret.0),
            genesis: genesis.clone(),
            keys,
            under_way: JoinSet::new(),
        })
    }

    /// Submits one transaction per shard to every running node, without waiting for responses.
    pub fn send(&mut self, network: &Network) {
        while self.under_way.try_join_next().is_some() {}
        let running: Vec<String> =
            network.node_names().into_iter().filter(|name| network.is_running(name)).collect();
        // The port of a stopped twin may belong to a copy of the network.
        let twins = network.description().twins.iter().filter(|twin| twin.pid.is_some());
        let twins = twins.map(|twin| twin.name.clone());
        let nodes: Vec<String> = running.into_iter().chain(twins).collect();
        for key in self.keys.values() {
            let signed = self.put(key.clone());
            for url in nodes
                .iter()
                .filter_map(|name| network.client(name).ok())
                .map(|client| client.url().to_owned())
            {
                if self.under_way.len() >= MAX_UNDER_WAY {
                    return;
                }
                let signed = signed.clone();
                self.under_way.spawn(async move {
                    if let Ok(client) = Client::with_timeout(&url, ANSWER_WITHIN) {
                        // Failures are expected: the node may be partitioned or down.
                        client.submit(&signed, Wait::Accepted, ANSWER_WITHIN).await.ok();
                    }
                });
            }
        }
    }

    fn put(&self, key: Key) -> SignedTransaction {
        let now_ms = unix_ms();
        let transaction = Transaction {
            chain: self.genesis.chain(),
            signer: Account(self.signer.public()),
            salt: rand::random(),
            expires_at_ms: now_ms.saturating_add(LIFETIME_MS),
            checks: Vec::new(),
            ops: vec![Op::Put { key, value: now_ms.to_string().into_bytes() }],
        };
        transaction.sign(&self.signer)
    }
}
