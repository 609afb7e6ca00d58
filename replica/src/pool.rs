//! Transaction admission to the mempool and forwarding to validators.
//!
//! Any message may be lost, so the node that accepts a transaction retransmits it until it is final or
//! expired.

use crate::event::{Admission, Class, Effects, Now, Outgoing, Recipient, Source, Ticket};
use crate::message::{MAX_RELAYED, Message};
use crate::replica::Replica;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use witan_consensus::engine::{Engine, Tick};
use witan_ledger::{Origin, Refusal, Store};
use witan_types::{FaultModel, IdentifiedTransaction, NodeId, TxId, ValidatorIndex};

/// A transaction accepted here is retransmitted if it is not final after this long.
const RELAY_AGAIN: Duration = Duration::from_secs(3);
/// Maximum bytes retransmitted per heartbeat, that is, per second.
const RELAY_AGAIN_BYTES: usize = 256 * 1024;
/// Maximum bytes of transactions in one message, unless a single transaction is larger.
pub(crate) const RELAY_BYTES: usize = 128 * 1024;

/// Forwarding state of the transactions that this node is responsible for.
#[derive(Debug, Default)]
pub(crate) struct Intake {
    relayed: BTreeMap<TxId, Tick>,
    /// The latest term and its leader, to which transactions are forwarded. Used only in crash-fault groups.
    leader: (u64, Option<ValidatorIndex>),
    /// A non-member's round-robin cursor over the validators that it forwards to.
    next_validator: usize,
}

/// The result of offering a transaction to the mempool.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Taken {
    /// Added to the mempool.
    New,
    /// Already in the mempool.
    Waits,
    /// Already executed, or in progress as a cross-shard transaction.
    Executed,
    /// Expired at the latest block's timestamp. It may have been executed earlier.
    Expired,
    /// Expires beyond the deduplication window. Holds the latest allowed expiry in Unix milliseconds.
    ExpiryTooFar(u64),
    /// Touches another group's key, so no block of this group would execute it.
    Elsewhere,
    MempoolFull,
    SignerFull,
}

impl Taken {
    pub(crate) fn is_new(self) -> bool {
        self == Taken::New
    }
}

impl Intake {
    /// Stops retransmitting a transaction that is final or expired.
    pub(crate) fn forget(&mut self, id: &TxId) {
        self.relayed.remove(id);
    }
}

impl<E: Engine + Send, S: Store + Send> Replica<E, S> {
    pub(crate) fn on_submit(
        &mut self,
        now: Now,
        ticket: Ticket,
        list: Vec<(Origin, IdentifiedTransaction)>,
        effects: &mut Effects,
    ) {
        let mut admissions = Vec::with_capacity(list.len());
        let mut fresh = Vec::new();
        let latest = self.latest_expiry(now);
        for (origin, known) in list {
            let taken = self.take_in(latest, origin, &known);
            admissions.push(self.admission(&known.id(), taken));
            match taken {
                Taken::New => fresh.push(known),
                // Take over retransmission: the earlier sender may not deliver it to anyone else.
                Taken::Waits => {
                    self.intake.relayed.entry(known.id()).or_insert(now.tick);
                }
                _ => {}
            }
        }
        effects.admissions.push((ticket, admissions));
        self.relay(now, fresh, effects);
    }

    /// Handles transactions from a peer. A request comes from a non-member and makes this validator
    /// responsible for retransmission. In a crash-fault group, new transactions from one-way messages are
    /// forwarded to the leader, which the sender may be unable to reach. Gossip reaches the leader without
    /// help.
    pub(crate) fn on_transactions(
        &mut self,
        now: Now,
        source: Source,
        list: Vec<IdentifiedTransaction>,
        effects: &mut Effects,
    ) {
        let mut fresh = Vec::new();
        let latest = self.latest_expiry(now);
        let is_request = matches!(source, Source::Request(..));
        for known in list {
            match self.take_in(latest, Origin::Peer(source.node()), &known) {
                Taken::New => fresh.push(known),
                // Gossip delivered it first, but the request still makes this node responsible.
                Taken::Waits if is_request => {
                    self.intake.relayed.entry(known.id()).or_insert(now.tick);
                }
                _ => {}
            }
        }
        match (source, self.takers()) {
            (Source::Request(..), _) => self.relay(now, fresh, effects),
            (Source::Node(sender), Some(Recipient::Node(leader))) if sender != leader => {
                self.pass_on_to(Some(Recipient::Node(leader)), now, fresh, effects);
            }
            (Source::Node(_) | Source::Gossip(_), _) => {}
        }
    }

    /// The latest expiry that a block proposed now could include. It uses the validators' median clock
    /// instead of the local one, since a transaction that they reject would only sit in the mempool.
    pub(crate) fn latest_expiry(&self, now: Now) -> u64 {
        let time_ms = self.ledger.tip().time_ms.max(self.catch_up.median_clock(now, &self.validators));
        time_ms.saturating_add(self.ledger.parameters().max_tx_lifetime_ms)
    }

    /// Admits a transaction to the mempool unless in-memory state rules it out. Reads the store only for the
    /// sizes of the values that its gets return.
    pub(crate) fn take_in(&mut self, latest: u64, origin: Origin, known: &IdentifiedTransaction) -> Taken {
        let time = self.ledger.tip().time_ms;
        let expires = known.transaction.expires_at_ms;
        if self.ledger.is_seen(known) {
            return Taken::Executed;
        }
        if self.mempool.contains(&known.id()) {
            return Taken::Waits;
        }
        if expires <= time {
            return Taken::Expired;
        }
        if expires > latest {
            return Taken::ExpiryTooFar(latest);
        }
        let Some(cost) = self.sizes.estimate(&self.ledger, known) else { return Taken::Elsewhere };
        match self.mempool.admit(known.clone(), origin, cost) {
            Ok(()) => Taken::New,
            Err(Refusal::Duplicate) => Taken::Waits,
            Err(Refusal::Full) => Taken::MempoolFull,
            Err(Refusal::SignerFull) => Taken::SignerFull,
        }
    }

    /// Maps an admission result to the client's response. Resubmitting an executed transaction returns its
    /// height, even after it has expired.
    fn admission(&self, id: &TxId, taken: Taken) -> Admission {
        let executed = || self.ledger.find_transaction(id).map(|(height, _)| Admission::Final(height));
        match taken {
            Taken::New | Taken::Waits => Admission::Pending,
            Taken::Executed => executed().unwrap_or(Admission::Started),
            Taken::Expired => executed().unwrap_or(Admission::Expired),
            Taken::ExpiryTooFar(latest) => Admission::ExpiryTooFar(latest),
            Taken::Elsewhere => Admission::Elsewhere,
            Taken::MempoolFull => Admission::MempoolFull,
            Taken::SignerFull => Admission::SignerFull,
        }
    }

    /// Disseminates transactions and tracks them for retransmission.
    fn relay(&mut self, now: Now, list: Vec<IdentifiedTransaction>, effects: &mut Effects) {
        self.intake.relayed.extend(list.iter().map(|known| (known.id(), now.tick)));
        self.disseminate(now, list, effects);
    }

    /// Forwards transactions to the possible next leaders. A non-member forwards them to one validator.
    pub(crate) fn pass_on(&mut self, now: Now, list: Vec<IdentifiedTransaction>, effects: &mut Effects) {
        let to = self.takers();
        self.pass_on_to(to, now, list, effects);
    }

    /// The recipients of forwarded transactions. In a BFT group these are all validators, since leadership
    /// rotates. In a crash-fault group the leader is stable and is the only recipient; followers get the
    /// transactions in its blocks.
    fn takers(&self) -> Option<Recipient> {
        if self.committee.faults() == FaultModel::Byzantine {
            return Some(Recipient::Validators);
        }
        match self.intake.leader.1 {
            Some(leader) if self.place() == Some(leader) => None,
            Some(leader) => self.validators.get(leader.at()).copied().map(Recipient::Node),
            None => Some(Recipient::Validators),
        }
    }

    fn pass_on_to(
        &mut self,
        to: Option<Recipient>,
        now: Now,
        list: Vec<IdentifiedTransaction>,
        effects: &mut Effects,
    ) {
        for part in parts(list) {
            let message = Message::Transactions(part);
            if self.identity.validator.is_none() {
                effects.gossip.push(message.clone());
                effects.requests.extend(self.next_validator(now).map(|node| (node, message)));
            } else if let Some(to) = to {
                effects.send.push(Outgoing { to, class: Class::Transactions, bytes: message.bytes() });
            }
        }
    }

    /// In a crash-fault group, forwards the mempool to the leader whenever the leader or the term changes.
    pub(crate) fn look_for_leader(&mut self, now: Now, effects: &mut Effects) {
        if self.committee.faults() == FaultModel::Byzantine {
            return;
        }
        let Some(engine) = &self.engine else { return };
        let status = engine.engine().status();
        let leader = (status.view, status.leader);
        if std::mem::replace(&mut self.intake.leader, leader) != leader
            && leader.1.is_some()
            && let Some(to) = self.takers()
        {
            self.pass_all_on(to, now, effects);
        }
    }

    /// Forwards the whole mempool regardless of origin, because the original sender may be down.
    fn pass_all_on(&mut self, to: Recipient, now: Now, effects: &mut Effects) {
        let waiting: Vec<IdentifiedTransaction> =
            self.mempool.since(0).map(|(_, known)| known.clone()).collect();
        for known in &waiting {
            self.intake.relayed.entry(known.id()).and_modify(|sent| *sent = now.tick);
        }
        self.pass_on_to(Some(to), now, waiting, effects);
    }

    /// The next reachable validator in round-robin order.
    fn next_validator(&mut self, now: Now) -> Option<NodeId> {
        let reachable: Vec<_> =
            self.validators.iter().filter(|node| self.catch_up.is_reached(now, node)).copied().collect();
        self.intake.next_validator = self.intake.next_validator.wrapping_add(1);
        let place = self.intake.next_validator.checked_rem(reachable.len())?;
        reachable.get(place).copied()
    }

    /// Broadcasts the mempool at shutdown in a crash-fault group, where a leader has not forwarded its
    /// transactions.
    pub(crate) fn hand_on(&mut self, now: Now, effects: &mut Effects) {
        if self.committee.faults() == FaultModel::Crash {
            self.pass_all_on(Recipient::Validators, now, effects);
        }
    }

    /// Rebroadcasts overdue transactions that this node is responsible for, up to `RELAY_AGAIN_BYTES`.
    pub(crate) fn relay_again(&mut self, now: Now, effects: &mut Effects) {
        let is_due = |sent: &Tick| now.tick.0.saturating_sub(sent.0) >= RELAY_AGAIN;
        // Least recently sent first, so that repeated retransmissions starve no transaction.
        let due = self.intake.relayed.iter().filter(|(_, sent)| is_due(sent));
        let due: BTreeSet<(Tick, TxId)> = due.map(|(id, sent)| (*sent, *id)).collect();
        let mut bytes = 0;
        let mut again = Vec::new();
        for (_, id) in due {
            let Some(known) = self.mempool.get(&id).filter(|_| !self.mempool.is_batched(&id)) else {
                continue;
            };
            bytes += known.size();
            if bytes > RELAY_AGAIN_BYTES {
                break;
            }
            self.intake.relayed.insert(id, now.tick);
            again.push(known.clone());
        }
        self.pass_on_to(Some(Recipient::Validators), now, again, effects);
    }
}

/// Splits transactions into chunks that each fit in a message.
pub(crate) fn parts(list: Vec<IdentifiedTransaction>) -> Vec<Vec<IdentifiedTransaction>> {
    let (mut parts, mut part, mut bytes) = (Vec::new(), Vec::new(), 0);
    for known in list {
        let size = known.size();
        if !part.is_empty() && (bytes + size > RELAY_BYTES || part.len() == MAX_RELAYED) {
            parts.push(std::mem::take(&mut part));
            bytes = 0;
        }
        bytes += size;
        part.push(known);
    }
    if !part.is_empty() {
        parts.push(part);
    }
    parts
}
