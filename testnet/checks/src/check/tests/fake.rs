//! A fake network in which one node can return falsified responses.

use crate::check::acknowledged::Acknowledged;
use crate::check::source::{Balances, Source};
use crate::check::{Options, Subject, Waits};
use crate::workload::Reach;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;
use tokio::time::sleep;
use witan_ledger::{EpochRecord, first_owner, slot_of};
use witan_rpc::{
    BlockView, Bookmark, ClientError, EpochView, ExplainedGroup, Explanation, Generation, GroupStatus,
    LockMode, LockView, NodeStatus, ReadView, Rejection, RpcError, SealView, TransactionResult,
    TransactionState, TxStatusView, ValueView, Wait,
};
use witan_types::genesis::{GenesisBalance, GenesisGroup, GenesisValidator, Parameters};
use witan_types::{
    Account, BlockId, EngineKind, Epoch, Genesis, GroupId, Hash, Header, Height, Key, NodeId, Op, Operators,
    Outcome, QuorumSignatures, Seal, SealShare, SecretKey, SignedTransaction, TxId, ValidatorIndex, Wire,
    sha256,
};

type Answer<T> = Result<T, ClientError>;

/// The defect in a node's responses.
#[derive(Clone, Copy, PartialEq, Debug, Default)]
pub(super) enum Plant {
    /// Responds correctly.
    #[default]
    None,
    /// Returns a different block of group 1 at this height.
    OtherBlock(Height),
    /// Returns the same block of group 1 at this height with a different result.
    OtherResult(Height),
    /// Returns a seal of group 1 without a quorum at this height.
    ForgedSeal(Height),
    /// Returns a valid seal of group 1 for a different height than this one.
    SealOfAnother(Height),
    /// Returns no seal of group 1 at this height.
    NoSeal(Height),
    /// Reports all transactions as unknown, and blames a recovery.
    Forgets,
    /// Has pruned every block.
    Pruned,
    /// Reports committed transactions one block too late.
    Misplaces,
    /// Reports unknown transactions as aborted.
    Aborts,
    /// Returns reads in which part of a balance is missing.
    LosesBalance,
    /// Omits the newest item of each list from reads.
    StaleReads,
    /// Reports a lock in group 2 that a committed transaction still holds.
    KeepsLock,
    /// Commits no submitted transaction.
    Stands,
    /// Rejects every transaction for this reason.
    Rejects(Rejection),
    /// Does not permit the signer, and reports that group 2 is stalled.
    RejectsAndStands,
    /// Executes every transaction without a budget for it.
    OverBudget,
    /// Does not respond.
    Silent,
}

/// The state shared by all nodes.
pub(super) struct World {
    pub(super) genesis: Genesis,
    keys: Vec<SecretKey>,
    chains: BTreeMap<GroupId, Vec<Header>>,
    pub(super) balances: BTreeMap<Vec<u8>, u128>,
    lists: BTreeMap<Vec<u8>, Vec<Vec<u8>>>,
    transactions: BTreeMap<TxId, TxStatusView>,
    /// The last block of the first generation that a recovery has kept.
    pub(super) last_kept: Height,
}

/// One node.
#[derive(Clone)]
pub(super) struct FakeNode {
    name: String,
    world: Arc<Mutex<World>>,
    plant: Plant,
}

fn secret(number: u8) -> SecretKey {
    SecretKey::from_seed([number; 32])
}

fn genesis() -> Genesis {
    let validator = |place: u8| GenesisValidator {
        name: format!("n{place}"),
        key: secret(place + 1).public(),
        node: NodeId(Hash([place + 1; 32])),
    };
    let balance =
        |number: u8| GenesisBalance { account: Account(secret(number + 100).public()), balance: 1_000 };
    let engines = [EngineKind::HotStuff, EngineKind::HotStuff, EngineKind::Pbft];
    Genesis {
        name: "fake".into(),
        time_ms: 1_000,
        devnet: true,
        permissioned: false,
        validators: (0..4).map(validator).collect(),
        followers: Vec::new(),
        operators: Operators::default(),
        groups: (0..3)
            .map(GroupId)
            .zip(engines)
            .map(|(id, engine)| GenesisGroup::of_all(id, engine))
            .collect(),
        balances: (0..3).map(balance).collect(),
        parameters: Parameters { prepare_timeout_ms: 10, read_timeout_ms: 10, ..Parameters::default() },
    }
}

impl World {
    fn new() -> World {
        let genesis = genesis();
        let of = |entry: &GenesisBalance| (Key::balance_of(&entry.account).0, entry.balance);
        let mut world = World {
            keys: (0..4).map(|place| secret(place + 1)).collect(),
            chains: BTreeMap::new(),
            balances: genesis.balances.iter().map(of).collect(),
            lists: BTreeMap::new(),
            transactions: BTreeMap::new(),
            last_kept: Height::MAX,
            genesis,
        };
        for group in (0..3).map(GroupId) {
            (0..10).for_each(|_| world.extend(group));
        }
        world
    }

    fn extend(&mut self, group: GroupId) {
        let chain = self.genesis.chain();
        let headers = self.chains.entry(group).or_default();
        let height = headers.len() as u64 + 1;
        headers.push(Header {
            chain,
            group,
            epoch: Epoch(1),
            height,
            tag: height,
            parent: headers.last().map_or_else(BlockId::default, Header::id),
            proposer: ValidatorIndex(u16::try_from(height % 4).unwrap()),
            time_ms: 1_000 + height,
            payload_root: sha256(&[&height.to_le_bytes()]),
        });
    }

    fn height(&self, group: GroupId) -> Height {
        self.chains[&group].len() as u64
    }

    fn header(&self, group: GroupId, height: Height) -> Option<Header> {
        self.chains[&group].get(usize::try_from(height).unwrap().checked_sub(1)?).cloned()
    }

    fn seal(&self, group: GroupId, height: Height, signers: u16) -> Option<Seal> {
        let header = self.header(group, height)?;
        let root = state_root(&header);
        let outcome = Outcome {
            chain: header.chain,
            group,
            epoch: Epoch(1),
            height,
            block_id: header.id(),
            state_root: root,
            receipts_root: root,
            outbox_root: root,
            next_epoch: None,
        };
        let share = |place: u16| {
            SealShare::sign(outcome.clone(), ValidatorIndex(place), &self.keys[usize::from(place)])
        };
        let shares = (0..signers).map(share).map(|share| (share.validator, share.signature));
        Some(Seal { outcome: outcome.clone(), signatures: QuorumSignatures::collect(shares) })
    }

    /// Executes a transaction immediately, in a block of the group that owns its first key.
    fn submit(&mut self, signed: &SignedTransaction, stale: bool) -> TxStatusView {
        let id = signed.id();
        if let Some(status) = self.transactions.get(&id) {
            return status.clone();
        }
        let (mut reads, mut groups) = (Vec::new(), Vec::new());
        for op in &signed.transaction.ops {
            let key = match op {
                Op::Put { key, .. } => key.clone(),
                Op::Append { key, item } => {
                    self.lists.entry(key.0.clone()).or_default().push(item.clone());
                    key.clone()
                }
                Op::Get { key } => {
                    let value = self.read(&key.0, stale);
                    reads.push(ReadView {
                        key: key.0.clone().into(),
                        value,
                        version: 0,
                        encoding: None,
                        expires_at_ms: None,
                        provisional: None,
                    });
                    key.clone()
                }
                other => panic!("no check does this: {other:?}"),
            };
            groups.push(first_owner(&self.genesis, slot_of(&key)));
        }
        let group = groups[0];
        self.extend(group);
        let mut status = TxStatusView::outside_blocks(id, TransactionState::Committed);
        status.result = Some(TransactionResult { reason: None, reads, ..TransactionResult::default() });
        (status.group, status.height, status.applied) = (Some(group), Some(self.height(group)), true);
        self.transactions.insert(id, status.clone());
        status
    }

    fn read(&self, key: &[u8], stale: bool) -> Option<ValueView> {
        if let Some(balance) = self.balances.get(key) {
            return Some(ValueView::Balance(*balance));
        }
        let mut items = self.lists.get(key)?.clone();
        if stale {
            items.pop();
        }
        Some(ValueView::List(items.into_iter().map(Into::into).collect()))
    }

    /// Creates an account and funds it from the first one.
    pub(super) fn transfer(&mut self, amount: u128) {
        let from = self.balances.keys().next().unwrap().clone();
        *self.balances.get_mut(&from).unwrap() -= amount;
        let account = Account(secret(200).public());
        *self.balances.entry(Key::balance_of(&account).0).or_default() += amount;
    }
}

fn state_root(header: &Header) -> Hash {
    sha256(&[b"state", &header.id().0.0])
}

/// Returns four nodes, the second with this defect, and the inputs for checking them.
pub(super) fn network(plant: Plant) -> (Subject<FakeNode>, Options, Arc<Mutex<World>>) {
    let world = Arc::new(Mutex::new(World::new()));
    let node = |place: usize| FakeNode {
        name: format!("n{place}"),
        world: Arc::clone(&world),
        plant: if place == 1 { plant } else { Plant::None },
    };
    let genesis = world.lock().unwrap().genesis.clone();
    let subject = Subject { genesis, nodes: (0..4).map(node).collect(), absent: Vec::new() };
    let soon = Duration::from_millis(50);
    let waits = Waits { commit: soon, lock: soon, decision: soon, look: Duration::from_millis(5) };
    let options = Options { window: Duration::from_millis(200), waits, ..Options::default() };
    (subject, options, world)
}

impl FakeNode {
    fn world(&self) -> MutexGuard<'_, World> {
        self.world.lock().unwrap()
    }

    fn answers(&self) -> Answer<()> {
        match self.plant {
            Plant::Silent => Err(ClientError::Transport { url: self.name.clone(), why: "gone".into() }),
            _ => Ok(()),
        }
    }

    fn view(&self, mut header: Header) -> BlockView {
        if self.plant == Plant::OtherBlock(header.height) && header.group == GroupId(1) {
            header.proposer = ValidatorIndex(3 - header.proposer.0);
        }
        let mut root = state_root(&header);
        if self.plant == Plant::OtherResult(header.height) && header.group == GroupId(1) {
            root = Hash([9; 32]);
        }
        BlockView {
            group: header.group,
            height: header.height,
            block_id: header.id(),
            parent: header.parent,
            tag: header.tag,
            epoch: header.epoch,
            proposer: header.proposer,
            time_ms: header.time_ms,
            payload_root: header.payload_root,
            state_root: Some(root),
            receipts_root: Some(root),
            tx_count: 0,
            batches: Vec::new(),
            envelopes_root: Hash::ZERO,
            sealed: true,
            txs: None,
        }
    }
}

impl Reach for FakeNode {
    async fn submit(&self, bytes: Vec<u8>, _: Wait, _: Duration) -> Answer<TxStatusView> {
        self.answers()?;
        // Yield so that concurrent calls interleave, as on a real network.
        sleep(Duration::from_millis(1)).await;
        let signed = SignedTransaction::decode(&bytes).unwrap();
        if self.plant == Plant::Stands {
            let status = TransactionState::Accepted;
            return Err(ClientError::Rpc(RpcError::WaitTimeout { tx_id: signed.id(), status }));
        }
        if let Plant::Rejects(reason) = self.plant {
            return Err(ClientError::Rpc(RpcError::rejected(reason, "planted")));
        }
        if self.plant == Plant::RejectsAndStands {
            return Err(ClientError::Rpc(RpcError::rejected(Rejection::NotPermitted, "planted")));
        }
        if self.plant == Plant::OverBudget {
            let reason = Some("QUOTA_EXCEEDED".into());
            let result =
                Some(TransactionResult { reason, reads: Vec::new(), ..TransactionResult::default() });
            return Ok(TxStatusView {
                result,
                ..TxStatusView::outside_blocks(signed.id(), TransactionState::Failed)
            });
        }
        Ok(self.world().submit(&signed, self.plant == Plant::StaleReads))
    }

    async fn transaction(&self, id: TxId) -> Answer<TxStatusView> {
        self.answers()?;
        let unknown = |state| Ok(TxStatusView::outside_blocks(id, state));
        let mut status = match self.world().transactions.get(&id) {
            _ if matches!(self.plant, Plant::Forgets | Plant::Pruned) => {
                return unknown(TransactionState::Unknown);
            }
            _ if self.plant == Plant::Aborts => return unknown(TransactionState::Aborted),
            None => return unknown(TransactionState::Unknown),
            Some(status) => status.clone(),
        };
        if self.plant == Plant::Misplaces {
            status.height = status.height.map(|height| height + 1);
        }
        Ok(status)
    }

    async fn strict_read(&self, keys: &[Vec<u8>]) -> Answer<Vec<Option<ValueView>>> {
        self.answers()?;
        sleep(Duration::from_millis(1)).await;
        let world = self.world();
        let mut values: Vec<_> =
            keys.iter().map(|key| world.read(key, self.plant == Plant::StaleReads)).collect();
        if self.plant == Plant::LosesBalance && matches!(values[0], Some(ValueView::Balance(_))) {
            values[0] = Some(ValueView::Balance(1));
        }
        Ok(values)
    }
}

impl Source for FakeNode {
    fn name(&self) -> &str {
        &self.name
    }

    async fn status(&self) -> Answer<NodeStatus> {
        self.answers()?;
        let world = self.world();
        let group = |group: GroupId| {
            let height = world.height(group);
            let header = world.header(group, height).unwrap();
            let engine = world.genesis.engine(group).unwrap();
            GroupStatus {
                group,
                engine,
                faults: engine.faults(),
                height,
                block_id: header.id(),
                state_root: state_root(&header),
                sealed_height: height,
                sealed_state_root: state_root(&header),
                view: 1,
                leader: None,
                validators: 4,
                connected_validators: 4,
                mempool: 0,
                syncing: false,
                oldest_height: 0,
                leader_name: None,
                state_sync: None,
                epoch: None,
                standing: None,
            }
        };
        Ok(NodeStatus {
            version: "0".into(),
            name: Some(self.name.clone()),
            node_id: NodeId(Hash([1; 32])),
            validator: None,
            chain: world.genesis.chain(),
            incarnation: None,
            devnet: true,
            ready: true,
            reasons: Vec::new(),
            groups: (0..3).map(GroupId).map(group).collect(),
            peers: 3,
        })
    }

    async fn explain(&self) -> Answer<Explanation> {
        self.answers()?;
        let root = ExplainedGroup {
            group: GroupId::ROOT,
            engine: EngineKind::HotStuff,
            height: 1,
            sealed_height: 1,
            leader: None,
            view: 1,
            next_timeout_ms: None,
            missing: Vec::new(),
            reached: 4,
            quorum: 3,
            progressing: true,
        };
        let progressing = self.plant != Plant::RejectsAndStands;
        let groups = vec![root.clone(), ExplainedGroup { group: GroupId(2), progressing, ..root }];
        let summary = format!("{} waits for n3.", self.name);
        Ok(Explanation { summary, progressing, ready: true, findings: Vec::new(), groups })
    }

    async fn blocks(&self, group: GroupId, from: Height, limit: u32) -> Answer<Vec<BlockView>> {
        self.answers()?;
        let world = self.world();
        if self.plant == Plant::Pruned {
            return Err(ClientError::Rpc(RpcError::Pruned { oldest_height: world.height(group) + 1 }));
        }
        let heights = (from..).take(limit as usize);
        Ok(heights.map_while(|height| world.header(group, height)).map(|header| self.view(header)).collect())
    }

    async fn seal(&self, group: GroupId, height: Height) -> Answer<SealView> {
        self.answers()?;
        let planted = group == GroupId(1);
        let world = self.world();
        let seal = match self.plant {
            Plant::ForgedSeal(at) if planted && at == height => world.seal(group, height, 2),
            Plant::SealOfAnother(at) if planted && at == height => world.seal(group, height - 1, 3),
            Plant::NoSeal(at) if planted && at == height => None,
            _ => world.seal(group, height, 3),
        };
        let seal = seal.ok_or_else(|| ClientError::Rpc(RpcError::not_found("seal")))?;
        Ok(SealView::from(&seal))
    }

    async fn epoch(&self, group: GroupId, _: Epoch) -> Answer<EpochView> {
        let known = EpochRecord::first(&self.world().genesis, group).is_some();
        Err(ClientError::Rpc(RpcError::not_found(if known { "a later epoch" } else { "group" })))
    }

    async fn check_positions(&self, positions: Vec<Bookmark>) -> Answer<Vec<Bookmark>> {
        let last_kept = if self.plant == Plant::Forgets { 0 } else { self.world().last_kept };
        let is_lost =
            |it: &&Bookmark| it.generation == Some(Generation::default()) && it.height - 1 > last_kept;
        match positions.iter().find(is_lost) {
            Some(lost) => Err(ClientError::Rpc(RpcError::Abandoned { group: lost.group })),
            None => Ok(positions),
        }
    }

    async fn locks(&self, group: GroupId) -> Answer<Vec<LockView>> {
        self.answers()?;
        if self.plant != Plant::KeepsLock || group != GroupId(2) {
            return Ok(Vec::new());
        }
        let mut world = self.world();
        // Let time advance.
        world.extend(group);
        let id = world.transactions.keys().next().copied().unwrap_or_default();
        let (key, mode) = (b"locked".to_vec().into(), LockMode::Write);
        Ok(vec![LockView { key, tx_id: id, mode, delta: None, since_height: 3, encoding: None, phase: None }])
    }

    async fn balances(&self) -> Answer<Balances> {
        self.answers()?;
        let mut items: Vec<_> = self.world().balances.clone().into_iter().collect();
        if self.plant == Plant::LosesBalance {
            items[0].1 = 1;
        }
        Ok(Balances { items, complete: true })
    }
}

/// A transaction that the network has committed.
pub(super) fn some_transaction(subject: &Subject<FakeNode>) -> Acknowledged {
    let world = subject.nodes[0].world();
    let (id, status) = world.transactions.iter().next().expect("the checks have written");
    Acknowledged { id: *id, group: status.group.unwrap(), height: status.height.unwrap() }
}
