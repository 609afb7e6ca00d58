//! Pending transactions: admission to the mempool, forwarding to validators, and retry after a deferral.

mod contenders;
mod drain;
mod forward;
mod low_space;
mod metering;
mod parking;

pub(crate) use contenders::{Contender, Contenders, Stage};

use crate::context::{Context, Step};
use crate::event::{Admission, LowSpace, Now, Recipient, Schedule, Source, Ticket};
use crate::faults::PlantedFault;
use crate::window::Backlog;
use drain::Drain;
use forward::Forwarder;
use metering::{Allowance, Metering, meter};
use parking::UnlockedKeys;
use std::collections::BTreeSet;
use std::time::Duration;
use witan_ledger::absence::Subject;
use witan_ledger::cost::EntrySizes;
use witan_ledger::mempool::Load;
use witan_ledger::{Executed, FailureReason, Ledger, Limits, Mempool, Origin, Refusal, Stopped, Store};
use witan_types::action::ACTIONS_PROTOCOL;
use witan_types::{
    Action, Block, FIRST_PROTOCOL, Height, IdentifiedTransaction, Payload, TxId, ValidatorIndex,
};

/// The mempool and the state that maintains it.
#[derive(Debug)]
pub(crate) struct Pool {
    mempool: Mempool,
    sizes: EntrySizes,
    forwarder: Forwarder,
    unlocked: UnlockedKeys,
    metering: Metering,
    contenders: Contenders,
    /// The newest protocol version that the root group's members support.
    upgradable: u32,
    low_space: LowSpace,
    drain: Drain,
}

/// The result of offering a transaction to the mempool.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Offer {
    Added,
    /// Not added, for this reason. `Pending` means a duplicate, and `Started` includes executed transactions.
    Skipped(Admission),
}

/// The changes that an executed block made to the pool.
pub(crate) struct PoolChanges {
    /// The expired transactions that no other group can execute either.
    pub(crate) expired: Vec<TxId>,
    /// The other expired transactions.
    pub(crate) dropped: Vec<Subject>,
    /// The estimated receipt bytes of the expensive transactions that the block executed.
    pub(crate) expensive_bytes: usize,
    /// Whether parked transactions became eligible again.
    pub(crate) has_unparked: bool,
    /// The transactions accepted here whose first key has moved to another group.
    pub(crate) misrouted: Vec<IdentifiedTransaction>,
}

/// Whether a transaction must stay out of batches, because a leader cannot include a part of one.
pub(crate) fn must_go_inline<S: Store>(cx: &Context<S>, tx: &IdentifiedTransaction) -> bool {
    meter(cx, tx).is_some() && !cx.mutant.is(PlantedFault::BatchesBypassBudget)
}

impl Pool {
    pub(crate) fn new(limits: Limits) -> Pool {
        let (sizes, forwarder, unlocked, metering, contenders) = Default::default();
        Pool {
            mempool: Mempool::new(limits),
            sizes,
            forwarder,
            unlocked,
            metering,
            contenders,
            upgradable: FIRST_PROTOCOL,
            low_space: LowSpace::default(),
            drain: Drain::default(),
        }
    }

    pub(crate) fn set_low_space(&mut self, space: LowSpace) {
        self.low_space = space;
    }

    /// Whether a transaction that is new to the group is refused for lack of disk space.
    fn lacks_space<S: Store>(&self, cx: &Context<S>, origin: Origin, tx: &IdentifiedTransaction) -> bool {
        low_space::refuses(&self.low_space, cx, origin, tx) && !self.mempool.contains(&tx.id())
    }

    pub(crate) fn set_upgradable(&mut self, protocol: u32) {
        self.upgradable = protocol;
    }

    /// The reason for which the network's configuration keeps a transaction out.
    fn barrier<S: Store>(
        &self,
        cx: &Context<S>,
        latest: u64,
        origin: Origin,
        tx: &IdentifiedTransaction,
    ) -> Option<Admission> {
        let (ledger, transaction) = (&cx.ledger, &tx.transaction);
        // Older releases would ban the peer that forwards it.
        let unsupported = match transaction.action() {
            Some(Action::Upgrade { protocol }) if ACTIONS_PROTOCOL.max(*protocol) > self.upgradable => {
                Some(ACTIONS_PROTOCOL.max(*protocol))
            }
            _ => ledger.lacks_protocol(transaction),
        };
        let now_ms = latest.saturating_sub(ledger.parameters().max_tx_lifetime_ms);
        // A member that holds what the leader refused would time out waiting for a block.
        let is_from_member = || matches!(origin, Origin::Peer(node) if cx.members.contains(&node));
        let is_over_budget =
            meter(cx, tx).is_some_and(|it| !is_from_member() && self.metering.is_exhausted(cx, it, now_ms));
        match ledger.permits(transaction, now_ms, || self.mempool.count_of(&transaction.signer)) {
            Ok(()) if is_over_budget => Some(Admission::QuotaExceeded),
            Ok(()) => unsupported.map(Admission::NeedsProtocol),
            Err(FailureReason::QuotaExceeded) => Some(Admission::QuotaExceeded),
            Err(_) => Some(Admission::NotPermitted),
        }
    }

    /// Starts an epoch, in which no earlier batch carries a transaction any more.
    pub(crate) fn on_epoch<S>(&mut self, cx: &Context<S>, step: &mut Step) {
        for id in self.mempool.iter().map(IdentifiedTransaction::id).collect::<Vec<_>>() {
            self.mempool.set_batched(&id, false);
        }
        self.forwarder.on_epoch(cx, step, &self.mempool);
    }

    pub(crate) fn mempool(&self) -> &Mempool {
        &self.mempool
    }

    pub(crate) fn backlog<S: Store>(&self, cx: &Context<S>) -> Backlog {
        let mut backlog =
            Backlog::new(cx.ledger.parameters(), self.mempool.limits(), cx.members.nodes().len());
        backlog.mutant = cx.mutant;
        backlog.pending = self.mempool.loads().clone();
        self.drain.add_to(&mut backlog);
        backlog.is_cut_off = self.forwarder.is_cut_off(cx.ledger.parameters());
        backlog
    }

    pub(crate) fn backlog_age(&self) -> Duration {
        self.forwarder.backlog_age()
    }

    /// The mempool and the size cache, for selecting a block's transactions.
    pub(crate) fn for_selection(&mut self) -> (&mut Mempool, &mut EntrySizes) {
        (&mut self.mempool, &mut self.sizes)
    }

    /// What unlisted signers may use of a block at `time_ms` and its unexecuted ancestors.
    pub(crate) fn allowance<S: Store>(&self, cx: &Context<S>, time_ms: u64) -> Allowance {
        self.metering.allowance(cx, time_ms)
    }

    /// Sets whether a transaction travels in a batch, which withholds it from inline proposal.
    pub(crate) fn set_batched(&mut self, id: &TxId, is_batched: bool) {
        self.mempool.set_batched(id, is_batched);
        if !is_batched {
            self.contenders.on_unbatched(id);
        }
    }

    pub(crate) fn contenders(&self) -> &Contenders {
        &self.contenders
    }

    /// Lists the step's new transactions on hot keys.
    pub(crate) fn list_contenders<S: Store>(&mut self, cx: &Context<S>, now: Now) {
        self.contenders.list_admitted(cx, now.tick.0, &self.mempool);
    }

    pub(crate) fn on_proposed(&mut self, height: Height, payload: &Payload) {
        self.contenders.on_proposed(height, payload);
    }

    /// Returns whether the schedule has released any transaction.
    pub(crate) fn on_schedule(&mut self, schedule: Schedule) -> bool {
        self.contenders.apply(schedule, &mut self.mempool)
    }

    /// Admits a transaction that expires no later than `latest`, unless in-memory state rules it out. Reads the
    /// store only for the sizes of the values that its gets return.
    pub(crate) fn offer<S: Store>(
        &mut self,
        cx: &Context<S>,
        latest: u64,
        origin: Origin,
        tx: &IdentifiedTransaction,
    ) -> Offer {
        let (ledger, expires) = (&cx.ledger, tx.transaction.expires_at_ms);
        Offer::Skipped(if ledger.is_seen(tx) {
            Admission::Started
        } else if self.mempool.contains(&tx.id()) {
            Admission::Pending
        } else if expires <= ledger.tip().time_ms {
            Admission::Expired
        } else if expires > latest {
            Admission::ExpiryTooFar(latest)
        } else if let Some(barred) = self.barrier(cx, latest, origin, tx) {
            barred
        } else if let Some(cost) = self.sizes.estimate(ledger, tx) {
            match self.mempool.admit(tx.clone(), origin, cost) {
                Ok(()) => {
                    self.metering.on_added(cx, &mut self.mempool, tx);
                    self.contenders.on_admitted(tx);
                    return Offer::Added;
                }
                Err(Refusal::Duplicate) => Admission::Pending,
                Err(Refusal::Full) => Admission::MempoolFull,
                Err(Refusal::SignerFull) => Admission::SignerFull,
            }
        } else {
            Admission::Elsewhere
        })
    }

    /// Admits client transactions and reports each result. Returns the new ones, for dissemination.
    pub(crate) fn on_submit<S: Store>(
        &mut self,
        cx: &Context<S>,
        step: &mut Step,
        ticket: Ticket,
        list: Vec<(Origin, IdentifiedTransaction)>,
    ) -> Vec<IdentifiedTransaction> {
        let (mut admissions, mut added) = (Vec::with_capacity(list.len()), Vec::new());
        let latest = cx.latest_expiry(step.now);
        for (origin, tx) in list {
            if self.lacks_space(cx, origin, &tx) {
                admissions.push(Admission::LowSpace);
                continue;
            }
            let offer = self.offer(cx, latest, origin, &tx);
            self.forwarder.adopt(step.now, tx.id(), &offer);
            admissions.push(match offer {
                Offer::Added => {
                    added.push(tx);
                    Admission::Pending
                }
                // Resubmitting an executed transaction returns its height, even after it has expired.
                Offer::Skipped(other @ (Admission::Started | Admission::Expired)) => {
                    cx.ledger.find_transaction(&tx.id()).map_or(other, |(height, _)| Admission::Final(height))
                }
                Offer::Skipped(other) => other,
            });
        }
        step.effects.admissions.push((ticket, admissions));
        added
    }

    /// Admits transactions from a peer, and returns those that this node must disseminate.
    ///
    /// A request comes from a non-member and makes this validator responsible for retransmission. In a
    /// crash-fault group, new transactions from one-way messages go on to the leader, which the sender may be
    /// unable to reach. Gossip reaches the leader without help.
    pub(crate) fn on_transactions<S: Store>(
        &mut self,
        cx: &Context<S>,
        step: &mut Step,
        source: Source,
        mut list: Vec<IdentifiedTransaction>,
    ) -> Vec<IdentifiedTransaction> {
        let latest = cx.latest_expiry(step.now);
        // A member passes gossip on without admitting it.
        if matches!(source, Source::Gossip(_)) || !cx.members.contains(&source.node()) {
            list.retain(|tx| !self.lacks_space(cx, Origin::Peer(source.node()), tx));
        }
        list.retain(|tx| {
            // Members would each admit different ones. The sender also asks one of them, which passes it on.
            if matches!(source, Source::Gossip(_)) && meter(cx, tx).is_some() {
                return false;
            }
            let offer = self.offer(cx, latest, Origin::Peer(source.node()), tx);
            if matches!(source, Source::Request(..)) {
                self.forwarder.adopt(step.now, tx.id(), &offer);
            }
            offer == Offer::Added
        });
        match (source, self.forwarder.recipient(&cx.members)) {
            (Source::Request(..), _) => return list,
            (Source::Node(sender), Some(Recipient::Node(leader))) if sender != leader => {
                self.forward(cx, step, list)
            }
            (Source::Node(_) | Source::Gossip(_), _) => {}
        }
        Vec::new()
    }

    /// Forwards transactions to the possible next leaders.
    pub(crate) fn forward<S>(&mut self, cx: &Context<S>, step: &mut Step, list: Vec<IdentifiedTransaction>) {
        self.forwarder.send(cx, step, self.forwarder.recipient(&cx.members), list);
    }

    /// Forwards the mempool to the leader of a crash-fault group whenever the leader or the term changes.
    pub(crate) fn on_leader<S>(
        &mut self,
        cx: &Context<S>,
        step: &mut Step,
        leader: (u64, Option<ValidatorIndex>),
    ) {
        if self.forwarder.set_leader(leader)
            && let Some(to) = self.forwarder.recipient(&cx.members)
        {
            self.forwarder.send_all(cx, step, to, &self.mempool);
        }
    }

    /// Broadcasts the mempool of a crash-fault group, whose leader has not forwarded its own transactions.
    pub(crate) fn on_shutdown<S>(&mut self, cx: &Context<S>, step: &mut Step) {
        if !cx.members.is_bft() {
            self.forwarder.send_all(cx, step, Recipient::Validators, &self.mempool);
        }
    }

    pub(crate) fn reset_backoff(&mut self) {
        self.forwarder.reset_backoff();
    }

    pub(crate) fn on_heartbeat<S: Store>(&mut self, cx: &Context<S>, step: &mut Step) {
        self.forwarder.on_heartbeat(cx, step, &self.mempool);
    }

    pub(crate) fn on_written(&mut self, height: Height) {
        self.drain.on_written(height);
    }

    /// Removes the block's executed and expired transactions, and parks its deferred ones.
    pub(crate) fn on_executed<S: Store>(
        &mut self,
        cx: &Context<S>,
        step: &mut Step,
        executed: &Executed,
    ) -> PoolChanges {
        let commit = &executed.commit;
        self.sizes.observe(&commit.changes);
        let expensive_before = self.mempool.expensive_bytes();
        let pending_before = self.mempool.loads().clone();
        for id in commit.receipts.iter().map(|receipt| &receipt.id).chain(&executed.started) {
            self.forwarder.on_executed(id, &self.mempool);
            self.mempool.remove(id);
            self.metering.forget(id);
        }
        let all = commit.block.payload.transactions().fold(Load::default(), |sum, tx| sum + Load::of(tx));
        self.drain.on_executed(commit.outcome.height, all, &pending_before, self.mempool.loads());
        let expensive_bytes = expensive_before - self.mempool.expensive_bytes();
        self.keep_deferred(cx, &commit.block, &executed.deferred);
        let misrouted = self.take_misrouted(&cx.ledger, executed);
        let has_unparked = self.unlocked.park(&cx.ledger, &mut self.mempool, &mut self.sizes, executed);
        let time_ms = commit.block.header.time_ms;
        let expiring = self.mempool.expiring(time_ms).map(Subject::from);
        let (expired, dropped): (Vec<_>, _) = expiring.partition(|it| it.expires_everywhere(&cx.ledger));
        let expired = expired.iter().map(|it| it.id).collect();
        self.mempool.expire(time_ms).iter().for_each(|id| self.remove(id));
        self.metering.on_executed(cx, &mut self.mempool, executed);
        self.contenders.on_executed(cx, step.now.tick.0, &self.mempool, executed);
        self.forwarder.retransmit(cx, step, &self.mempool);
        PoolChanges { expired, dropped, expensive_bytes, has_unparked, misrouted }
    }

    pub(crate) fn is_responsible(&self, id: &TxId) -> bool {
        self.forwarder.is_responsible(id)
    }

    /// The transactions that this node is responsible for.
    pub(crate) fn own_transactions(&self) -> impl Iterator<Item = &IdentifiedTransaction> {
        self.mempool.iter().filter(|tx| self.forwarder.is_responsible(&tx.id()))
    }

    /// Removes the transactions whose first key another group owns, and returns those that this node is responsible for.
    fn take_misrouted<S: Store>(
        &mut self,
        ledger: &Ledger<S>,
        executed: &Executed,
    ) -> Vec<IdentifiedTransaction> {
        let deferred = executed.deferred.iter().filter(|(_, stopped)| *stopped == Stopped::Elsewhere);
        let mut misrouted: Vec<_> = deferred.filter_map(|(id, _)| self.mempool.get(id).cloned()).collect();
        if ledger.has_just_lost_slots() {
            misrouted =
                self.mempool.iter().filter(|tx| ledger.is_elsewhere(&tx.transaction)).cloned().collect();
        }
        misrouted.retain(|tx| {
            let is_own = self.forwarder.is_responsible(&tx.id());
            self.remove(&tx.id());
            is_own
        });
        misrouted
    }

    fn remove(&mut self, id: &TxId) {
        self.mempool.remove(id);
        self.metering.forget(id);
        self.forwarder.forget(id);
    }

    /// Keeps a block's deferred transactions in the mempool for inline proposal, even those that came in a
    /// batch. If the mempool is full, other members keep them and the node that accepted them retransmits.
    fn keep_deferred<S: Store>(&mut self, cx: &Context<S>, block: &Block, deferred: &[(TxId, Stopped)]) {
        let ids = deferred.iter().map(|(id, _)| *id);
        let mut missing: BTreeSet<TxId> = ids.filter(|id| !self.mempool.set_batched(id, false)).collect();
        let origin = cx.members.origin(Some(block.header.proposer));
        for tx in block.payload.transactions().filter(|tx| missing.remove(&tx.id())) {
            if let Some(cost) = self.sizes.estimate(&cx.ledger, tx) {
                self.mempool.admit(tx.clone(), origin, cost).ok();
            }
        }
    }
}
