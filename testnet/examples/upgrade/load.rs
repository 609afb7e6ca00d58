//! Continuous load: through each node, one client for each group and one for transactions across all groups.

use crate::Failure;
use futures::future::select_all;
use std::cell::{Cell, RefCell};
use std::time::{Duration, Instant};
use tokio::time::sleep;
use witan_ledger::SlotMap;
use witan_testnet::check::acknowledged::Acknowledged;
use witan_testnet::local::Network;
use witan_testnet::rpc::{Client, TransactionState, Wait};
use witan_testnet::unix_ms;
use witan_types::action::LEASES_PROTOCOL;
use witan_types::{Account, ChainId, GroupId, Key, Op, SecretKey, Transaction};

/// Each client's shortest pause between transactions.
const PAUSE: Duration = Duration::from_millis(250);
/// The pause follows the slowest client up to this. Otherwise a quorum of optimized nodes outruns an unoptimized one.
const MAX_PAUSE: Duration = Duration::from_secs(6);
const SUBMIT_TIMEOUT: Duration = Duration::from_secs(10);
const LIFETIME_MS: u64 = 60_000;
/// Short enough for keys to expire under every mix of versions.
const TTL_MS: u64 = 1_000;
/// Commits that a stage needs of every client. Enough blocks for each member of a group to have led some.
const COMMITS_PER_CLIENT: usize = 5;

/// A committed transaction. Each of its keys is unique, and is also the value put there.
pub(crate) struct Write {
    pub(crate) acknowledged: Acknowledged,
    pub(crate) keys: Vec<Vec<u8>>,
    sent: Instant,
}

struct Writer {
    node: String,
    client: Client,
    groups: Vec<GroupId>,
    writes: RefCell<Vec<Write>>,
    /// The error of the last unacknowledged transaction.
    last_problem: RefCell<String>,
    /// The time that its last call took.
    latency: Cell<Duration>,
}

pub(crate) struct Load {
    chain: ChainId,
    protocol: u32,
    slots: SlotMap,
    writers: Vec<Writer>,
}

impl Load {
    pub(crate) fn new(network: &Network, protocol: u32) -> Result<Load, Failure> {
        let genesis = network.genesis()?;
        let mut targets: Vec<Vec<GroupId>> = genesis.user_groups().map(|group| vec![group]).collect();
        targets.push(genesis.user_groups().collect());
        let mut writers = Vec::new();
        for node in network.node_names() {
            for groups in targets.iter().cloned() {
                let (node, client) = (node.clone(), network.client(&node)?);
                let (writes, last_problem) = (RefCell::default(), RefCell::new("none".into()));
                writers.push(Writer { node, client, groups, writes, last_problem, latency: Cell::default() });
            }
        }
        Ok(Load { chain: genesis.chain(), protocol, slots: SlotMap::first(&genesis), writers })
    }

    /// Runs until it is dropped, or until a node reports something impossible.
    pub(crate) async fn run(&self) -> Failure {
        select_all(self.writers.iter().map(|writer| Box::pin(self.write(writer)))).await.0
    }

    /// Waits until every client of `nodes` has enough commits of transactions sent after `since`. Returns their number.
    pub(crate) async fn wait_for_commits(
        &self,
        nodes: &[String],
        since: Instant,
        timeout: Duration,
    ) -> Result<usize, Failure> {
        let writers = || self.writers.iter().filter(|writer| nodes.contains(&writer.node));
        let commits = |writer: &Writer| writer.writes.borrow().iter().filter(|it| it.sent >= since).count();
        while let Some(late) = writers().find(|writer| commits(writer) < COMMITS_PER_CLIENT) {
            if since.elapsed() > timeout {
                let groups: Vec<u32> = late.groups.iter().map(|group| group.0).collect();
                let (node, count, problem) = (&late.node, commits(late), late.last_problem.borrow());
                let what =
                    format!("{node} committed {count} transactions of groups {groups:?} in {timeout:?}");
                return Err(format!("{what}; last problem: {problem}").into());
            }
            sleep(PAUSE).await;
        }
        Ok(writers().map(commits).sum())
    }

    pub(crate) fn into_writes(self) -> Vec<Write> {
        self.writers.into_iter().flat_map(|writer| writer.writes.into_inner()).collect()
    }

    /// Errors, timeouts and aborts are expected while nodes restart; `wait_for_commits` fails if they persist.
    async fn write(&self, writer: &Writer) -> Failure {
        let secret = SecretKey::from_seed(rand::random());
        loop {
            let slowest = self.writers.iter().map(|it| it.latency.get()).max().unwrap_or_default();
            sleep((2 * slowest).clamp(PAUSE, MAX_PAUSE)).await;
            let keys: Vec<Vec<u8>> = writer.groups.iter().map(|group| self.new_key(*group)).collect();
            let transaction = Transaction {
                chain: self.chain,
                signer: Account(secret.public()),
                salt: 0,
                expires_at_ms: unix_ms() + LIFETIME_MS,
                checks: Vec::new(),
                ops: self.ops(&keys, &writer.groups),
            };
            let (signed, sent) = (transaction.sign(&secret), Instant::now());
            // `Applied` also needs seals, and so a quorum that agrees on the result of execution.
            let answer = writer.client.submit(&signed, Wait::Applied, SUBMIT_TIMEOUT).await;
            writer.latency.set(sent.elapsed());
            let problem = match answer {
                Ok(view) => match (view.status, view.group, view.height) {
                    (TransactionState::Committed, Some(group), Some(height)) => {
                        let acknowledged = Acknowledged { id: view.tx_id, group, height };
                        writer.writes.borrow_mut().push(Write { acknowledged, keys, sent });
                        continue;
                    }
                    (TransactionState::Aborted | TransactionState::Expired, ..) => view.status.name().into(),
                    _ => return format!("{} answered a valid put with {view:?}", writer.node).into(),
                },
                Err(error) => error.to_string(),
            };
            writer.last_problem.replace(problem);
        }
    }

    /// Puts `keys`, and adds the newer ops that the protocol version allows. The seals compare their results.
    fn ops(&self, keys: &[Vec<u8>], groups: &[GroupId]) -> Vec<Op> {
        let mut ops: Vec<Op> =
            keys.iter().map(|key| Op::Put { key: Key(key.clone()), value: key.clone() }).collect();
        if self.protocol >= LEASES_PROTOCOL {
            for group in groups {
                ops.push(Op::PutExpiring { key: Key(self.new_key(*group)), value: vec![1], ttl_ms: TTL_MS });
                ops.push(Op::AddBounded { key: Key(self.new_key(*group)), delta: 1, min: 0, max: 1 });
            }
        }
        ops
    }

    fn new_key(&self, group: GroupId) -> Vec<u8> {
        loop {
            let key = Key(format!("upgrade/{:032x}", rand::random::<u128>()).into_bytes());
            if self.slots.owner(&key) == group {
                return key.0;
            }
        }
    }
}
