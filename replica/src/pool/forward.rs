//! Forwarding of unbatched transactions. Any message may be lost, so the node that accepts a transaction
//! retransmits it until it is executed or expired.
//!
//! Retransmission starts slowly, in case the group is stalled. Each retransmitted transaction that is executed then allows
//! twice its size more, as in TCP's slow start, so a backlog leaves as fast as the validators take it.

use super::Offer;
use crate::context::{Context, Step};
use crate::event::{Admission, Class, Now, Recipient};
use crate::membership::Membership;
use crate::message::{Message, chunks};
use crate::retry::{QueueFront, backed_off};
use std::collections::VecDeque;
use std::time::Duration;
use witan_consensus::engine::Tick;
use witan_ledger::{Mempool, Store};
use witan_types::genesis::Parameters;
use witan_types::{IdentifiedTransaction, Lookup, NodeId, TxId, ValidatorIndex};

/// A transaction accepted here is retransmitted if it is not executed after this long, and then less often.
const RETRANSMIT_AFTER: Duration = Duration::from_secs(3);
/// The bytes retransmitted per heartbeat, that is, per second, even if none of them is executed.
const RETRANSMIT_BYTES: usize = 256 * 1024;
/// Maximum bytes retransmitted after one block.
const MAX_CREDIT: usize = 1024 * 1024;
/// A node that reaches no other member refuses new transactions once one has waited this long.
const CUT_OFF_AFTER: Duration = Duration::from_secs(5);
/// Maximum bytes forwarded at the start of an epoch. Retransmission covers the rest.
const HANDOVER_BYTES: usize = 4 * 1024 * 1024;

/// A transaction that this node is responsible for.
#[derive(Debug)]
struct Own {
    /// When it was accepted, or last seen parked.
    waiting_since: Tick,
    sent: Tick,
    retransmissions: u32,
}

#[derive(Debug, Default)]
pub(super) struct Forwarder {
    own: Lookup<TxId, Own>,
    /// Their progress, by send time.
    front: QueueFront<Tick>,
    /// Those that were overdue at the last heartbeat and are not retransmitted yet.
    due: VecDeque<TxId>,
    /// The bytes that may be retransmitted now.
    credit: usize,
    /// The longest wait at the last heartbeat.
    age: Duration,
    /// Whether the next heartbeat ends all backoffs.
    resets_backoff: bool,
    /// The last time that this node reached no other member. Cleared by the first heartbeat that finds one.
    unreachable_at: Option<Tick>,
    /// The latest term and its leader. Used only in crash-fault groups.
    leader: (u64, Option<ValidatorIndex>),
    /// A non-member's round-robin cursor over the validators.
    cursor: usize,
}

impl Forwarder {
    /// Takes responsibility for a transaction in the mempool. This includes duplicates, because the earlier
    /// sender may not deliver them to anyone else.
    pub(super) fn adopt(&mut self, now: Now, id: TxId, offer: &Offer) {
        if matches!(offer, Offer::Added | Offer::Skipped(Admission::Pending)) {
            self.own.get_or_insert_with(id, || Own {
                waiting_since: now.tick,
                sent: now.tick,
                retransmissions: 0,
            });
        }
    }

    pub(super) fn is_responsible(&self, id: &TxId) -> bool {
        self.own.contains(id)
    }

    pub(super) fn forget(&mut self, id: &TxId) {
        self.own.remove(id);
    }

    /// Forgets an executed transaction, which must still be in the mempool.
    pub(super) fn on_executed(&mut self, id: &TxId, mempool: &Mempool) {
        let Some(own) = self.own.remove(id) else { return };
        // One that was parked has left the queue.
        if own.waiting_since <= own.sent {
            self.front.on_executed(own.sent);
        }
        if own.retransmissions > 0 {
            self.credit =
                (self.credit + 2 * mempool.get(id).map_or(0, IdentifiedTransaction::size)).min(MAX_CREDIT);
        }
    }

    pub(super) fn reset_backoff(&mut self) {
        self.resets_backoff = true;
    }

    pub(super) fn backlog_age(&self) -> Duration {
        if self.own.is_empty() { Duration::ZERO } else { self.age }
    }

    pub(super) fn is_cut_off(&self, parameters: &Parameters) -> bool {
        self.unreachable_at.is_some() && self.backlog_age() >= parameters.scale(CUT_OFF_AFTER)
    }

    /// Records the term and its leader. Returns whether they changed and the leader is known.
    pub(super) fn set_leader(&mut self, leader: (u64, Option<ValidatorIndex>)) -> bool {
        std::mem::replace(&mut self.leader, leader) != leader && leader.1.is_some()
    }

    /// The recipients of forwarded transactions. In a BFT group these are all validators, since leadership
    /// rotates. In a crash-fault group the leader is stable and is the only recipient; followers get the
    /// transactions in its blocks.
    pub(super) fn recipient(&self, members: &Membership) -> Option<Recipient> {
        match self.leader.1.filter(|_| !members.is_bft()) {
            Some(leader) if members.own_index() == Some(leader) => None,
            Some(leader) => members.node(leader).map(Recipient::Node),
            None => Some(Recipient::Validators),
        }
    }

    /// Sends transactions to `to`. A non-member gossips them and sends them to one validator instead.
    pub(super) fn send<S>(
        &mut self,
        cx: &Context<S>,
        step: &mut Step,
        to: Option<Recipient>,
        list: Vec<IdentifiedTransaction>,
    ) {
        for message in chunks(list).into_iter().map(Message::Transactions) {
            if cx.members.own_index().is_none() {
                step.effects.gossip.push(message.clone());
                step.effects.requests.extend(self.next_validator(cx, step.now).map(|node| (node, message)));
            } else if let Some(to) = to {
                step.send(to, Class::Transactions, &message);
            }
        }
    }

    /// Sends the whole mempool regardless of origin, because the original sender may be down.
    pub(super) fn send_all<S>(&mut self, cx: &Context<S>, step: &mut Step, to: Recipient, mempool: &Mempool) {
        let pending: Vec<IdentifiedTransaction> = mempool.since(0).map(|(_, tx)| tx.clone()).collect();
        for tx in &pending {
            self.own.get_mut(&tx.id()).into_iter().for_each(|own| own.sent = step.now.tick);
        }
        self.due.clear();
        self.send(cx, step, Some(to), pending);
    }

    /// Sends this node's transactions to the members of a new epoch, some of whom may be new.
    pub(super) fn on_epoch<S>(&mut self, cx: &Context<S>, step: &mut Step, mempool: &Mempool) {
        self.leader = (0, None);
        let mut bytes = 0;
        let own = mempool.since(0).map(|(_, tx)| tx).filter(|tx| self.own.contains(&tx.id()));
        let list = own.take_while(|tx| {
            bytes += tx.size();
            bytes <= HANDOVER_BYTES
        });
        self.send(cx, step, Some(Recipient::Validators), list.cloned().collect());
    }

    /// The next reachable validator in round-robin order.
    fn next_validator<S>(&mut self, cx: &Context<S>, now: Now) -> Option<NodeId> {
        let reachable = reachable_members(cx, now);
        if reachable.is_empty() {
            self.unreachable_at = Some(now.tick);
        }
        self.cursor = self.cursor.wrapping_add(1);
        reachable.get(self.cursor.checked_rem(reachable.len())?).copied()
    }

    /// Lists the overdue transactions, least recently sent first so that none starves, and rebroadcasts the first ones.
    pub(super) fn on_heartbeat<S: Store>(&mut self, cx: &Context<S>, step: &mut Step, mempool: &Mempool) {
        let (now, resets_backoff) = (step.now.tick, std::mem::take(&mut self.resets_backoff));
        let needs_others = cx.members.own_index().is_none() || cx.members.deciding_quorum() > 1;
        let is_alone = needs_others && reachable_members(cx, step.now).is_empty();
        // Transactions that were sent while no member was reachable are due as soon as one is.
        let lost_until =
            std::mem::replace(&mut self.unreachable_at, is_alone.then_some(now)).filter(|_| !is_alone);
        let (mut due, mut oldest) = (Vec::new(), now);
        for id in mempool.iter().map(IdentifiedTransaction::id) {
            let Some(own) = self.own.get_mut(&id) else { continue };
            let is_parked = mempool.obstacle(&id).is_some();
            if is_parked {
                own.waiting_since = now;
            }
            if resets_backoff {
                own.retransmissions = 0;
            }
            oldest = oldest.min(own.waiting_since);
            let overdue = now.0.checked_sub(own.sent.0 + backed_off(RETRANSMIT_AFTER, own.retransmissions));
            if Some(own.sent) <= lost_until || overdue.is_some_and(|it| !self.front.postpones(own.sent, it)) {
                // The members probably hold a parked one already.
                due.push(((is_parked, own.sent), id));
            }
        }
        due.sort_by_key(|(order, _)| *order);
        self.due = due.into_iter().map(|(_, id)| id).collect();
        (self.age, self.credit) = (now.0 - oldest.0, RETRANSMIT_BYTES);
        self.front.on_heartbeat(cx.ledger.parameters());
        self.retransmit(cx, step, mempool);
    }

    /// Rebroadcasts as many overdue transactions as the credit allows.
    pub(super) fn retransmit<S>(&mut self, cx: &Context<S>, step: &mut Step, mempool: &Mempool) {
        let mut list = Vec::new();
        while let Some(id) = self.due.front() {
            let unbatched = mempool.get(id).filter(|_| !mempool.is_batched(id));
            if let Some((tx, own)) = unbatched.zip(self.own.get_mut(id)) {
                let Some(credit) = self.credit.checked_sub(tx.size()) else { break };
                (self.credit, own.sent) = (credit, step.now.tick);
                own.retransmissions += 1;
                list.push(tx.clone());
            }
            self.due.pop_front();
        }
        self.send(cx, step, Some(Recipient::Validators), list);
    }
}

fn reachable_members<S>(cx: &Context<S>, now: Now) -> Vec<NodeId> {
    let seated = cx.members.iter().filter(|(index, _)| cx.members.is_seated(*index)).map(|(_, node)| node);
    // A replica that lags may list a member that the network no longer admits.
    let admitted = cx.directory.admitted();
    let is_admitted = |node: &NodeId| admitted.as_ref().is_none_or(|nodes| nodes.contains(node));
    seated.filter(is_admitted).filter(|node| cx.peers.is_reachable(now, node)).collect()
}
