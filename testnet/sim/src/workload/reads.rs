//! The clients that make strict reads and consistent scans, in runs with [`Plan::Reads`](crate::Plan::Reads). As on a real
//! node, a read without a cut becomes a transaction.

use super::contracts;
use crate::checkers::CheckResult;
use crate::checkers::reads::ReadChecker;
use crate::report::ReadCounts;
use crate::world::{ReplicaEvent, SimEvent, World};
use std::collections::BTreeMap;
use witan_ledger::execute::keys;
use witan_ledger::reads::Cut;
use witan_ledger::{BlockCommit, Entry, Read, Receipt, TransactionOutcome, slot_of};
use witan_replica::host::{NoCut, Subject};
use witan_types::contract::event_count_key;
use witan_types::{GroupId, Height, Key, SignedTransaction};

/// The start of the reads, in microseconds.
pub(crate) const FIRST_US: u64 = 1_200_000;
/// The time by which such a run postpones its faults, in microseconds.
pub(crate) const CALM_US: u64 = 3_000_000;
/// The longest pause between two reads, in microseconds.
const PAUSE_US: u64 = 120_000;
const SCAN_PERCENT: u64 = 6;
/// The share of the acknowledgements after which another node is asked at once for the transaction's keys.
const FOLLOW_UP_PERCENT: u64 = 12;

#[derive(Debug)]
enum Pending {
    /// With its transaction, and whether it began before any fault.
    Strict(u64, SignedTransaction, bool),
    /// With the number of changes before it.
    Scan(usize),
}

#[derive(Debug, Default)]
pub(crate) struct ReadWorkload {
    pub(crate) checker: ReadChecker,
    pub(crate) counts: ReadCounts,
    /// By node and the host's ID.
    pending: BTreeMap<(usize, u64), Pending>,
}

impl ReadWorkload {
    /// Reads a cut as the node does from its stores. Returns `None` if a TTL has ended.
    fn entries(&self, cut: &Cut, signed: &SignedTransaction) -> Option<Vec<Read>> {
        let read = |key: Key| {
            let (group, point) = cut.owner(&key)?;
            let entry = cut.read(&key, self.checker.stored(&key, group, point.height)).ok()?;
            Some(Read { key, entry })
        };
        keys(&signed.transaction).map(|key| read(key.into_owned())).collect()
    }

    /// Forgets the reads of a node that has crashed.
    pub(crate) fn cancel_reads(&mut self, at: usize) {
        for (_, pending) in self.pending.extract_if((at, 0)..=(at, u64::MAX), |_, _| true) {
            if let Pending::Strict(number, ..) = pending {
                self.checker.cancel(number);
            }
        }
    }
}

impl World {
    pub(crate) fn read_tick(&mut self) {
        if self.progress.is_healed() {
            return;
        }
        let pause = self.random.within(1..=PAUSE_US);
        self.queue.schedule(pause, SimEvent::ReadTick);
        if self.random.chance(SCAN_PERCENT) {
            self.scan();
        } else {
            let keys = if self.scenario.has_contracts() && self.random.chance(contracts::PERCENT) {
                self.load.clients.contracts.keys_to_read(&mut self.random)
            } else {
                self.load.clients.keys_to_read(&mut self.random, self.scenario.has_moves())
            };
            self.read_strictly(keys);
        }
    }

    /// Sometimes reads what a node has just acknowledged, which is when other nodes are most likely to lack it.
    pub(crate) fn follow_up(&mut self, commit: &BlockCommit) {
        for receipt in &commit.receipts {
            let Some(transaction) = self.load.reads.checker.transaction(&receipt.id) else { continue };
            // Every write of a contract changes its event count.
            let contracts = transaction.ops.iter().filter_map(|op| op.contract(&transaction.signer));
            let counts = contracts.map(|contract| event_count_key(&contract));
            let keys = keys(transaction).map(|key| key.into_owned()).chain(counts).collect();
            if !self.progress.is_healed() && self.random.chance(FOLLOW_UP_PERCENT) {
                self.queue.schedule(0, SimEvent::Read(keys));
            }
        }
    }

    /// Draws an honest node, unless it is down or paused.
    fn reader(&mut self) -> Option<usize> {
        let at = self.random.pick(&self.honest().collect::<Vec<_>>())?;
        (self.nodes.node(at).process.is_some() && !self.faults.is_paused(self.home(at))).then_some(at)
    }

    pub(crate) fn read_strictly(&mut self, keys: Vec<Key>) {
        if let Some(at) = self.reader() {
            self.read_at(at, keys);
        }
    }

    fn read_at(&mut self, at: usize, keys: Vec<Key>) -> Option<()> {
        let (wall_ms, number) = (self.queue.wall_ms(), self.queue.next_id());
        let transaction = self.load.clients.read_of(&mut self.random, wall_ms, &keys)?;
        let id =
            self.with_host(at, |host, now| host.read(now, Subject::Keys(keys.iter().cloned().collect())))?;
        self.record(&transaction);
        self.load.reads.checker.begin(number, keys);
        // A node that lacks a shard always needs the transaction.
        let hosts_all = self.directory.shards().all(|shard| self.nodes.hosts(at, shard));
        let is_calm = self.queue.now_us() < CALM_US && hosts_all;
        self.load.reads.pending.insert((at, id), Pending::Strict(number, transaction, is_calm));
        Some(())
    }

    fn scan(&mut self) -> Option<()> {
        let (at, earlier) = (self.reader()?, self.load.reads.checker.changes());
        let id = self
            .with_host(at, |host, now| host.read(now, Subject::Range { start: Key(vec![1]), end: None }))?;
        self.load.reads.pending.insert((at, id), Pending::Scan(earlier));
        Some(())
    }

    /// Queues a host's answer, which may precede the return of the read's ID.
    pub(crate) fn queue_answer(&mut self, at: usize, id: u64, cut: Result<Cut, NoCut>) {
        let clock_ms = self.clocks(at).wall_ms;
        self.schedule_replica(
            0,
            at,
            GroupId::ROOT,
            ReplicaEvent::Answer { id, cut: Box::new(cut), clock_ms },
        );
    }

    pub(crate) fn on_answer(&mut self, at: usize, id: u64, cut: Result<Cut, NoCut>, clock_ms: u64) {
        let verdict = match (self.load.reads.pending.remove(&(at, id)), cut) {
            (Some(Pending::Strict(number, transaction, is_calm)), cut) => {
                let entries = cut.ok().and_then(|cut| self.load.reads.entries(&cut, &transaction));
                let counts = &mut self.load.reads.counts;
                counts.calm += u64::from(is_calm);
                counts.calm_polled += u64::from(is_calm && entries.is_some());
                match entries {
                    Some(reads) => self.check_read(number, &transaction, reads, clock_ms),
                    None => {
                        self.fall_back(number, transaction);
                        Ok(())
                    }
                }
            }
            (Some(Pending::Scan(earlier)), Ok(cut)) => self.check_scan(at, earlier, cut),
            (Some(Pending::Scan(_)), Err(_)) | (None, _) => Ok(()),
        };
        self.record_result(verdict.map_err(|mut failure| {
            failure.what = format!("node {at}: {}", failure.what);
            failure
        }));
    }

    fn fall_back(&mut self, number: u64, transaction: SignedTransaction) {
        self.load.reads.checker.cancel(number);
        self.load.reads.counts.fallbacks += 1;
        // All of them would keep the few keys locked throughout a fault.
        if !self.progress.is_healed() && self.random.chance(10) {
            self.submit_to_owner(transaction.into());
        }
    }

    fn check_read(
        &mut self,
        number: u64,
        signed: &SignedTransaction,
        reads: Vec<Read>,
        clock_ms: u64,
    ) -> CheckResult {
        self.load.reads.counts.polled += 1;
        let entries: Vec<Option<Entry>> = reads.iter().map(|read| read.entry.clone()).collect();
        self.load.reads.checker.end(number, &entries, clock_ms)?;
        // The books of contracts, the history of lists and the sum of balances are checked independently.
        self.audit_read(&reads)?;
        let (outcome, expires_at_ms) =
            (TransactionOutcome::Applied { reads }, signed.transaction.expires_at_ms);
        let receipt = Receipt { id: signed.id(), expires_at_ms, index: 0, outcome, participants: Vec::new() };
        self.checks.recorder.complete(self.queue.now_us(), self.checks.conservation.issued, &receipt)
    }

    fn check_scan(&mut self, at: usize, earlier: usize, cut: Cut) -> CheckResult {
        let heights: BTreeMap<GroupId, Height> =
            cut.points().iter().map(|(id, it)| (*id, it.height)).collect();
        let node = self.nodes.get(at);
        let tenures: Option<BTreeMap<_, _>> =
            heights.keys().map(|id| Some((*id, node?.replica(*id)?.proofs().tenure()))).collect();
        // A replica may have closed since.
        let Some(tenures) = tenures else { return Ok(()) };
        let (checker, patches, mut rows) = (&self.load.reads.checker, cut.into_patches(), BTreeMap::new());
        for key in checker.keys() {
            let holds = |(group, height): &(&GroupId, &Height)| match tenures.get(group) {
                Some(Some(tenure)) => tenure.holds(slot_of(key), **height),
                _ => self.directory.first_slots().owner(key) == **group,
            };
            let stored =
                heights.iter().find(holds).and_then(|(group, height)| checker.stored(key, *group, *height));
            let Some(entry) = patches.apply(key, stored) else { continue };
            if !patches.is_provisional(key) {
                checker.check_version(key, &entry)?;
            }
            rows.insert(key.clone(), entry);
        }
        self.load.reads.counts.scans += 1;
        checker.check_scan(&heights, earlier, &rows)?;
        self.audit(rows.iter())
    }
}
