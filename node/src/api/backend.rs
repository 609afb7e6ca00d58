//! The RPC backend.
//!
//! [`NodeBackend`] passes each request to one of its parts, which holds only its own dependencies. Each part uses only those
//! before it: [`Ledgers`], [`Tracker`], [`Submitter`], and then [`Reader`], [`StrictReader`], [`Simulator`], [`Contracts`],
//! [`Prover`] and [`Diagnosis`].
//!
//! Reads use the latest flushed state and run on the RPC threads, except expensive ones, which go through [`expensive`].
//! The event loop is queried only for state that it alone holds, and never waits for a client.

mod contracts;
mod cuts;
mod departures;
mod diagnosis;
mod errors;
mod expensive;
mod faults;
#[cfg(test)]
pub(crate) mod fixtures;
mod following;
mod ledgers;
mod proofs;
mod reader;
mod simulate;
mod strict;
mod submitter;
mod tracker;
mod views;

pub(crate) use expensive::ExpensiveReads;
pub(crate) use ledgers::{Ledgers, Stores, UnguardedStores};
pub(crate) use strict::{MAX_STRICT_READS, StrictRead, serve_strict_reads};

use crate::chaos::faults::Faults;
use crate::health::disk::DiskWatch;
use crate::ingress::client_signatures::ClientVerifier;
use crate::ingress::signatures::Signatures;
use crate::runtime::Command;
use contracts::Contracts;
use diagnosis::Diagnosis;
use jsonrpsee::core::async_trait;
use ledgers::with_retries;
use proofs::Prover;
use reader::{Reader, Scanner};
use simulate::Simulator;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::mpsc::SyncSender;
use std::time::Duration;
use strict::{Budget, Fallback, StrictReader};
use submitter::Submitter;
use tokio::sync::mpsc;
use tracker::Tracker;
use witan_ledger::Origin;
use witan_p2p::Network;
use witan_rpc::RpcError;
use witan_rpc::parameter::{At, Order, TransactionDetail, Wait};
use witan_rpc::server::{
    Backend, BlockSlice, ContractQuery, CutNext, CutSlice, EvidenceFrom, EvidenceSlice, FaultWanted,
    HistoryFrom, HistoryOwner, HistorySlice, ListFrom, LockNext, LockSlice, ScanNext, ScanRange, ScanSlice,
    TransactionSlice, Trial,
};
use witan_rpc::view::{
    AccountView, BlockView, ConfigurationView, ConsensusStatusView, EpochLinks, EpochView, EstimateView,
    Explanation, FaultView, GenesisView, Health, KeyShardView, LightBlockView, ManyValues, MembershipView,
    MempoolView, MoveList, NetInfo, NodeStatus, PeerView, QueryView, RecoveryAccepted, SealView, ShardView,
    SignerPage, SimulationView, SlotLoad, SlotView, StateValue, TxStatusView, ValidatorSetView, VersionView,
};
use witan_storage::ConsensusLog;
use witan_types::{
    Account, EngineKind, Epoch, GroupId, Height, Key, NEWEST_PROTOCOL, SecretKey, SignedTransaction,
    Transaction, TxId,
};

/// The handles from which a backend is built, besides its ledgers.
pub(crate) struct Handles {
    pub(crate) name: String,
    /// The node's network identity key.
    pub(crate) node_key: SecretKey,
    pub(crate) mempool: witan_ledger::Limits,
    pub(crate) network: Network,
    pub(crate) signatures: Arc<Signatures>,
    pub(crate) client_verifier: ClientVerifier,
    pub(crate) commands: SyncSender<Command>,
    pub(crate) strict_reads: mpsc::Sender<StrictRead>,
    pub(crate) strict_read_bytes_per_minute: u64,
    pub(crate) log: ConsensusLog,
    pub(crate) disk: Arc<DiskWatch>,
    pub(crate) faults: Arc<Faults>,
}

/// The node's implementation of [`Backend`].
#[derive(Debug)]
pub(crate) struct NodeBackend {
    pub(crate) ledgers: Arc<Ledgers>,
    pub(crate) strict_reader: StrictReader,
    pub(super) tracker: Arc<Tracker>,
    pub(super) submitter: Arc<Submitter>,
    pub(super) prover: Prover,
    pub(super) diagnosis: Diagnosis,
    reader: Reader,
    scanner: Scanner,
    simulator: Simulator,
    contracts: Contracts,
    departures: departures::DepartureCache,
    // For the admin socket, the queries of peers and the background tasks.
    pub(super) network: Network,
    pub(super) signatures: Arc<Signatures>,
    pub(super) commands: SyncSender<Command>,
    pub(super) disk: Arc<DiskWatch>,
    pub(crate) faults: Arc<Faults>,
}

impl NodeBackend {
    pub(crate) fn new(ledgers: Ledgers, unguarded: UnguardedStores, handles: Handles) -> NodeBackend {
        let ledgers = Arc::new(ledgers);
        let diagnosis = Diagnosis::new(Arc::clone(&ledgers), unguarded, &handles);
        let Handles { node_key, network, signatures, commands, log, disk, faults, .. } = handles;
        let tracker = Arc::new(Tracker { ledgers: Arc::clone(&ledgers), commands: commands.clone() });
        let submitter = Arc::new(Submitter {
            ledgers: Arc::clone(&ledgers),
            tracker: Arc::clone(&tracker),
            client_verifier: handles.client_verifier,
            commands: commands.clone(),
            disk: Arc::clone(&disk),
            strict_reader: node_key.public(),
        });
        let fallback = Arc::new(Fallback {
            ledgers: Arc::clone(&ledgers),
            tracker: Arc::clone(&tracker),
            submitter: Arc::clone(&submitter),
            node_key,
            strict_reads: handles.strict_reads,
            budget: Budget::new(handles.strict_read_bytes_per_minute),
        });
        NodeBackend {
            scanner: Scanner::new(Arc::clone(&ledgers), commands.clone(), Arc::clone(&fallback)),
            strict_reader: StrictReader {
                ledgers: Arc::clone(&ledgers),
                commands: commands.clone(),
                fallback,
            },
            reader: Reader { ledgers: Arc::clone(&ledgers), log },
            prover: Prover { ledgers: Arc::clone(&ledgers), tracker: Arc::clone(&tracker) },
            simulator: Simulator {
                ledgers: Arc::clone(&ledgers),
                tracker: Arc::clone(&tracker),
                signatures: Arc::clone(&signatures),
                trials: simulate::trials(),
            },
            contracts: Contracts { ledgers: Arc::clone(&ledgers), cache: Default::default() },
            diagnosis,
            departures: departures::DepartureCache::default(),
            ledgers,
            tracker,
            submitter,
            network,
            signatures,
            commands,
            disk,
            faults,
        }
    }

    async fn read_expensive<T>(&self, read: impl Fn() -> Result<T, RpcError> + Sync) -> Result<T, RpcError> {
        with_retries(|| self.ledgers.expensive.run(&read)).await
    }
}

#[async_trait]
impl Backend for NodeBackend {
    fn health(&self) -> Health {
        self.diagnosis.read_health()
    }

    async fn status(&self) -> Result<NodeStatus, RpcError> {
        self.diagnosis.read_status()
    }

    async fn explanation(&self) -> Result<Explanation, RpcError> {
        self.ledgers.expensive.run(|| Ok(self.diagnosis.explain())).await
    }

    async fn set_fault(&self, wanted: FaultWanted) -> Result<u64, RpcError> {
        self.inject_fault(wanted)
    }

    async fn faults(&self) -> Result<Vec<FaultView>, RpcError> {
        Ok(self.list_faults())
    }

    async fn clear_faults(&self, id: Option<u64>) -> Result<Vec<u64>, RpcError> {
        self.end_faults(id)
    }

    fn version(&self) -> VersionView {
        VersionView {
            version: env!("CARGO_PKG_VERSION").into(),
            engines: EngineKind::ALL
                .into_iter()
                .filter(|it| it.protocol() == witan_types::FIRST_PROTOCOL)
                .collect(),
            all_engines: EngineKind::ALL.to_vec(),
            protocol: Some(NEWEST_PROTOCOL),
        }
    }

    fn genesis(&self) -> GenesisView {
        GenesisView::from(self.ledgers.genesis.clone())
    }

    async fn configuration(&self) -> Result<ConfigurationView, RpcError> {
        with_retries(|| async { self.reader.read_configuration() }).await
    }

    async fn block(&self, group: GroupId, at: At, txs: TransactionDetail) -> Result<BlockView, RpcError> {
        with_retries(|| async { self.reader.read_block(group, at, txs) }).await
    }

    async fn blocks(
        &self,
        group: GroupId,
        from: Option<Height>,
        order: Order,
        limit: usize,
    ) -> Result<BlockSlice, RpcError> {
        self.read_expensive(|| self.reader.read_blocks(group, from, order, limit)).await
    }

    async fn seal(&self, group: GroupId, height: Height) -> Result<SealView, RpcError> {
        with_retries(|| async { self.reader.read_seal(group, height) }).await
    }

    async fn light_block(&self, group: GroupId, at: At) -> Result<LightBlockView, RpcError> {
        self.read_expensive(|| self.prover.read_light_block(group, at)).await
    }

    async fn epoch(&self, group: GroupId, epoch: Option<Epoch>, prove: bool) -> Result<EpochView, RpcError> {
        with_retries(|| self.prover.read_epoch(group, epoch, prove)).await
    }

    async fn epoch_links(&self, from: Epoch) -> Result<EpochLinks, RpcError> {
        self.read_expensive(|| self.prover.read_epoch_links(from)).await
    }

    async fn membership(&self) -> Result<MembershipView, RpcError> {
        self.ledgers.expensive.run(|| self.diagnosis.read_membership()).await
    }

    async fn signers(&self, from: Option<Account>, limit: usize) -> Result<SignerPage, RpcError> {
        self.read_expensive(|| self.reader.read_signers(from, limit)).await
    }

    async fn recover(&self, certificate: Vec<u8>) -> Result<RecoveryAccepted, RpcError> {
        self.submitter.submit_recovery(&certificate).await
    }

    async fn submit(
        &self,
        tx: SignedTransaction,
        wait: Wait,
        timeout: Duration,
    ) -> Result<TxStatusView, RpcError> {
        self.submitter.submit_and_wait(Origin::Local, tx, wait, timeout).await
    }

    async fn submit_batch(&self, txs: Vec<SignedTransaction>) -> Vec<Result<TxStatusView, RpcError>> {
        self.submitter.submit_all(Origin::Local, txs).await
    }

    async fn submit_from(
        &self,
        client: IpAddr,
        tx: SignedTransaction,
        wait: Wait,
        timeout: Duration,
    ) -> Result<TxStatusView, RpcError> {
        self.submitter.submit_and_wait(Origin::Client(client), tx, wait, timeout).await
    }

    fn refuse_batch_from(
        &self,
        client: IpAddr,
        bytes: usize,
        count: &dyn Fn() -> Option<usize>,
    ) -> Option<RpcError> {
        self.submitter.refuse_batch(client, bytes, count)
    }

    async fn submit_batch_from(
        &self,
        client: IpAddr,
        txs: Vec<SignedTransaction>,
    ) -> Vec<Result<TxStatusView, RpcError>> {
        self.submitter.submit_all(Origin::Client(client), txs).await
    }

    async fn transaction(&self, id: TxId) -> Result<TxStatusView, RpcError> {
        with_retries(|| self.tracker.read_transaction(id)).await
    }

    async fn transactions(
        &self,
        account: Option<Account>,
        group: Option<GroupId>,
        from: Option<Vec<ListFrom>>,
        limit: usize,
    ) -> Result<TransactionSlice, RpcError> {
        self.read_expensive(|| self.reader.list_transactions(account, group, from.clone(), limit)).await
    }

    async fn simulate(&self, trial: Trial) -> Result<SimulationView, RpcError> {
        with_retries(|| self.simulator.simulate_trial(trial.clone())).await
    }

    async fn query_contract(&self, query: ContractQuery, at: At) -> Result<QueryView, RpcError> {
        self.read_expensive(|| self.contracts.query(&query, at)).await
    }

    async fn estimate_contracts(&self, transaction: Transaction) -> Result<EstimateView, RpcError> {
        self.read_expensive(|| self.contracts.estimate(&transaction)).await
    }

    async fn history(
        &self,
        key: Key,
        from: Option<HistoryFrom>,
        limit: usize,
    ) -> Result<HistorySlice, RpcError> {
        self.history_by_owner(key, from.map(|from| (from, None)), limit).await.map(|(slice, _)| slice)
    }

    async fn history_by_owner(
        &self,
        key: Key,
        from: Option<(HistoryFrom, Option<HistoryOwner>)>,
        limit: usize,
    ) -> Result<(HistorySlice, Option<HistoryOwner>), RpcError> {
        self.read_expensive(|| self.reader.read_history(&key, from, limit)).await
    }

    async fn evidence(&self, from: Option<EvidenceFrom>, limit: usize) -> Result<EvidenceSlice, RpcError> {
        self.ledgers.expensive.run(|| self.reader.read_evidence(from, limit)).await
    }

    async fn proved_transaction(&self, id: TxId) -> Result<TxStatusView, RpcError> {
        let status = with_retries(|| self.prover.prove_transaction(id)).await?;
        self.ledgers.if_kept(self.tracker.flag_in_proof(status))
    }

    async fn state(&self, key: Key, at: At, prove: bool) -> Result<StateValue, RpcError> {
        with_retries(|| self.reader.read_value(&key, at, prove)).await
    }

    async fn slot(&self, slot: u16, at: At, prove: bool) -> Result<SlotView, RpcError> {
        with_retries(|| self.prover.read_slot(slot, at, prove)).await
    }

    async fn states(&self, keys: Vec<Key>, at: At) -> Result<ManyValues, RpcError> {
        with_retries(|| self.reader.read_states(&keys, at)).await
    }

    async fn strict_states(&self, keys: Vec<Key>) -> Result<ManyValues, RpcError> {
        self.strict_reader.read_strictly(keys).await
    }

    async fn scan(
        &self,
        from: Option<ScanNext>,
        range: ScanRange,
        limit: usize,
        at: At,
    ) -> Result<ScanSlice, RpcError> {
        self.scan_by_map((from, None), range, limit, at).await.map(|(slice, _)| slice)
    }

    async fn scan_by_map(
        &self,
        (from, map): (Option<ScanNext>, Option<u64>),
        range: ScanRange,
        limit: usize,
        at: At,
    ) -> Result<(ScanSlice, Option<u64>), RpcError> {
        self.read_expensive(|| self.reader.read_scan((from.clone(), map), (&range, Order::Asc), limit, at))
            .await
    }

    async fn scan_back(
        &self,
        from: (Option<ScanNext>, Option<u64>),
        range: ScanRange,
        limit: usize,
        at: At,
    ) -> Result<(ScanSlice, Option<u64>), RpcError> {
        self.read_expensive(|| self.reader.read_scan(from.clone(), (&range, Order::Desc), limit, at)).await
    }

    async fn scan_consistently(
        &self,
        from: Option<CutNext>,
        range: (ScanRange, Order),
        limit: usize,
    ) -> Result<CutSlice, RpcError> {
        self.scanner.scan(from, range, limit).await
    }

    async fn write_rules(&self) -> Result<witan_rpc::WriteRuleList, RpcError> {
        self.read_expensive(|| self.reader.read_write_rules()).await
    }

    async fn moves(&self) -> Result<MoveList, RpcError> {
        self.ledgers.require_complete()?;
        self.ledgers.expensive.run(|| Ok(self.diagnosis.read_moves())).await
    }

    async fn slot_load(&self, group: GroupId) -> Result<SlotLoad, RpcError> {
        self.read_expensive(|| self.reader.read_slot_load(group)).await
    }

    fn shards(&self) -> Vec<ShardView> {
        self.ledgers.read_shards()
    }

    fn shard_of(&self, key: &Key) -> KeyShardView {
        self.ledgers.read_shard_of(key)
    }

    async fn locks(
        &self,
        group: GroupId,
        from: Option<LockNext>,
        limit: usize,
    ) -> Result<LockSlice, RpcError> {
        self.read_expensive(|| self.reader.read_locks(group, from.clone(), limit)).await
    }

    async fn in_doubt(
        &self,
        group: GroupId,
        other: GroupId,
        from: Option<Height>,
    ) -> Result<witan_rpc::InDoubtPage, RpcError> {
        self.read_expensive(|| self.reader.read_in_doubt(group, other, from)).await
    }

    async fn account(&self, account: Account, at: At) -> Result<AccountView, RpcError> {
        with_retries(|| self.reader.read_account(account, at)).await
    }

    async fn mempools(&self, group: Option<GroupId>) -> Result<Vec<MempoolView>, RpcError> {
        self.diagnosis.read_mempools(group)
    }

    async fn net_info(&self) -> Result<NetInfo, RpcError> {
        Ok(self.diagnosis.read_net_info())
    }

    async fn peers(&self) -> Result<Vec<PeerView>, RpcError> {
        Ok(self.diagnosis.read_peers())
    }

    async fn consensus(&self, group: GroupId) -> Result<ConsensusStatusView, RpcError> {
        self.diagnosis.read_consensus(group)
    }

    async fn validators(&self, group: GroupId, at: At) -> Result<ValidatorSetView, RpcError> {
        with_retries(|| async { self.diagnosis.read_validators(group, at) }).await
    }
}
