//! Forwarding of unbatched transactions. Any message may be lost, so the node that accepts a transaction
//! retransmits it until it is executed or expired.

use super::Offer;
use crate::context::{Context, Step};
use crate::event::{Admission, Class, Now, Recipient};
use crate::membership::Membership;
use crate::message::{Message, chunks};
use crate::retry::backed_off;
use std::time::Duration;
use witan_consensus::engine::Tick;
use witan_ledger::Mempool;
use witan_types::{IdentifiedTransaction, Lookup, NodeId, TxId, ValidatorIndex};

/// A transaction accepted here is retransmitted if it is not executed after this long, and then less often.
const RETRANSMIT_AFTER: Duration = Duration::from_secs(3);
/// Maximum bytes retransmitted per heartbeat, that is, per second.
const RETRANSMIT_BYTES: usize = 256 * 1024;
/// Maximum bytes forwarded at the start of an epoch. Retransmission covers the rest.
const HANDOVER_BYTES: usize = 4 * 1024 * 1024;

#[derive(Debug, Default)]
pub(super) struct Forwarder {
    /// The last send time of each transaction that this node is responsible for.
    sent: Lookup<TxId, Tick>,
    /// The number of retransmissions of each of them that has had any.
    retransmissions: Lookup<TxId, u32>,
    /// The latest term and its leader. Used only in crash-fault groups.
    leader: (u64, Option<ValidatorIndex>),
    /// A non-member's round-robin cursor over the validators.
    cursor: usize,
}

impl Forwarder {
    /// Takes responsibility for a transaction in the mempool. This includes duplicates, because the earlier
    /// sender may not deliver them to anyone else.
    pub(super) fn adopt(&mut self, now: Now, id: TxId, offer: &Offer) {
        match offer {
            Offer::Added => drop(self.sent.insert(id, now.tick)),
            Offer::Skipped(Admission::Pending) => {
                self.sent.get_or_insert_with(id, || now.tick);
            }
            Offer::Skipped(_) => {}
        }
    }

    pub(super) fn is_responsible(&self, id: &TxId) -> bool {
        self.sent.contains(id)
    }

    pub(super) fn forget(&mut self, id: &TxId) {
        self.sent.remove(id);
        self.retransmissions.remove(id);
    }

    pub(super) fn reset_backoff(&mut self) {
        self.retransmissions.clear();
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
            self.sent.get_mut(&tx.id()).into_iter().for_each(|sent| *sent = step.now.tick);
        }
        self.send(cx, step, Some(to), pending);
    }

    /// Sends this node's transactions to the members of a new epoch, some of whom may be new.
    pub(super) fn on_epoch<S>(&mut self, cx: &Context<S>, step: &mut Step, mempool: &Mempool) {
        self.leader = (0, None);
        let mut bytes = 0;
        let own = mempool.since(0).map(|(_, tx)| tx).filter(|tx| self.sent.contains(&tx.id()));
        let list = own.take_while(|tx| {
            bytes += tx.size();
            bytes <= HANDOVER_BYTES
        });
        self.send(cx, step, Some(Recipient::Validators), list.cloned().collect());
    }

    /// The next reachable validator in round-robin order.
    fn next_validator<S>(&mut self, cx: &Context<S>, now: Now) -> Option<NodeId> {
        let seated =
            cx.members.iter().filter(|(index, _)| cx.members.is_seated(*index)).map(|(_, node)| node);
        // A replica that lags may list a member that the network no longer admits.
        let admitted = cx.directory.admitted();
        let is_admitted = |node: &NodeId| admitted.as_ref().is_none_or(|nodes| nodes.contains(node));
        let reachable: Vec<_> =
            seated.filter(is_admitted).filter(|node| cx.peers.is_reachable(now, node)).collect();
        self.cursor = self.cursor.wrapping_add(1);
        reachable.get(self.cursor.checked_rem(reachable.len())?).copied()
    }

    /// Rebroadcasts overdue transactions, least recently sent first, so that none starves.
    pub(super) fn retransmit<S>(&mut self, cx: &Context<S>, step: &mut Step, mempool: &Mempool) {
        let now = step.now.tick;
        let delay =
            |id: &TxId| backed_off(RETRANSMIT_AFTER, self.retransmissions.get(id).copied().unwrap_or(0));
        let own = mempool.iter().filter_map(|tx| Some((*self.sent.get(&tx.id())?, tx.id())));
        let mut due: Vec<(Tick, TxId)> =
            own.filter(|(sent, id)| now.0.saturating_sub(sent.0) >= delay(id)).collect();
        due.sort_unstable();
        let (mut list, mut bytes) = (Vec::new(), 0);
        for (_, id) in due {
            let Some(tx) = mempool.get(&id).filter(|_| !mempool.is_batched(&id)) else { continue };
            bytes += tx.size();
            if bytes > RETRANSMIT_BYTES {
                break;
            }
            self.sent.insert(id, now);
            *self.retransmissions.get_or_insert_with(id, || 0) += 1;
            list.push(tx.clone());
        }
        self.send(cx, step, Some(Recipient::Validators), list);
    }
}
