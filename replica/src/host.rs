//! The host logic that the node and the simulator share, as pure state machines.
//!
//! [`Host`] owns a node's replicas and turns their effects into [`Action`]s. [`LedgerSync`] decides when the ledger
//! is fsynced, [`Retention`] how much of it may be pruned, and [`LogWitnesses`]
//! detects a consensus log that has lost records. [`state_sync`] fetches and serves snapshots, and [`inbound`] queues
//! peers' messages for verification. Across its shards, the host serves `reads`, and schedules `rounds` and `look_ahead`.
//! It also collects the replicas' statements for a remote signer (`signing`), and submits their `failure_reports`.
//! The node performs the actions on sockets and RocksDB, and the simulator on its models of them.

mod failure_reports;
pub mod inbound;
mod ledger_sync;
mod look_ahead;
mod polling;
mod reads;
mod rerouting;
mod retention;
mod rounds;
mod scheduling;
mod signing;
pub mod state_sync;
mod verdicts;
mod witnesses;

pub use ledger_sync::{LedgerSync, SYNC_WITHIN};
pub use reads::{MAX_RANGES, NoCut, Subject};
pub use retention::{PrunePlan, Retention, pinned_heights};
pub use witnesses::LogWitnesses;

use crate::eligibility::{Eligibility, ForShards};
use crate::event::{
    Admission, Class, Effects, Event, FailureReport, LedgerWrite, Notice, Now, Outgoing, Recipient, Relay,
    Source, Ticket, Timer, Truncation, WriteSeq,
};
use crate::log_head::{LogHead, Standing};
use crate::message::Message;
use crate::peers::COLLECTION_PROTOCOL;
use crate::replica::Group;
use crate::stretch::Stretch;
use crate::verify::{Arrival, MessageVerifier, VerifiedMessage};
use crate::window::Presence;
use failure_reports::FailureReports;
use look_ahead::LookAhead;
use reads::Reads;
use rerouting::Rerouting;
use rounds::Rounds;
use signing::Signing;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use witan_consensus::engine::{Evidence, Seq, Tick};
use witan_consensus::guard;
use witan_ledger::reads::Cut;
use witan_ledger::shards::ShardStage;
use witan_ledger::{Directory, Origin};
use witan_types::{GroupId, Height, IdentifiedTransaction, NodeId, TxId};

/// One step's changes to a group's consensus log, which are written together.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct LogWrite {
    /// Consensus records. Report [`Event::Durable`] after the fsync.
    pub records: Vec<(Seq, Vec<u8>)>,
    /// Records that may be deleted.
    pub truncate: Option<Truncation>,
    /// Batches by number. Report [`Event::BatchesDurable`] after the fsync.
    pub batches: Vec<(u64, Vec<u8>)>,
    /// The numbers of batches that may be deleted.
    pub forget_batches: Vec<u64>,
    /// Evidence of equivocation.
    pub evidence: Vec<Evidence>,
    /// See [`Effects::signed_before`].
    pub signed_before: Option<Height>,
    /// The log's new head.
    pub head: Option<Box<LogHead>>,
}

/// I/O to perform for a group. `R` is the transport's handle for responding to a request.
#[derive(Debug)]
pub enum Action<R> {
    /// Queues writes to the consensus log and the ledger. At least one of them is not empty.
    Store(LogWrite, Vec<(WriteSeq, LedgerWrite)>),
    /// Sends an encoded one-way message to these nodes.
    Send(Vec<NodeId>, Class, Arc<[u8]>),
    /// Sends a request. Its ID goes to [`Host::on_response`] or [`Host::on_request_failed`].
    Request(NodeId, u64, Message),
    /// Responds to a request.
    Respond(R, Message),
    /// Delivers an envelope to another group.
    Relay(Relay),
    /// Publishes a gossip message.
    Gossip(Message),
    /// Sets a timer, replacing its earlier deadline.
    SetTimer(Timer, Duration),
    /// Notifies clients.
    Notify(Notice),
    /// Replaces the group's message verifier.
    Verify(Box<MessageVerifier>),
    /// Adopts the root group's new directory: its peers, and the groups that this node must host.
    Adopt(Arc<Directory>),
    /// See [`Effects::rewind`].
    Rewind(Height),
    /// Stops the node, which lacks this protocol version.
    Unsupported(u32),
    /// Submits transactions to the group, which is not hosted here. Their first keys have moved there.
    Forward(Vec<IdentifiedTransaction>),
    /// Logs a failure report. The host has submitted it to the root group.
    Reported(FailureReport),
    /// See [`Effects::discard`].
    Discard,
    /// Ends the read with this ID: see [`Host::read`].
    Read(u64, Result<Cut, NoCut>),
    /// Sends requests of any groups to the remote signer. The ID goes to [`Host::on_signed`].
    Sign(u64, Vec<guard::Request>),
}

/// An outstanding request.
#[derive(Debug)]
struct Request {
    group: GroupId,
    to: NodeId,
    sent: Tick,
    /// The nonce, if it is the host's poll and not a replica's request.
    poll: Option<u64>,
}

/// The replicas of one node. Each input queues actions, which the caller takes and performs in order.
#[derive(Debug)]
pub struct Host<R> {
    node: NodeId,
    directory: Arc<Directory>,
    groups: BTreeMap<GroupId, Box<dyn Group>>,
    requests: BTreeMap<u64, Request>,
    /// The connected peers that take part in vote collection and answer polls.
    upgraded: BTreeSet<NodeId>,
    reads: Reads,
    rounds: Rounds,
    look_ahead: LookAhead,
    signing: Signing,
    reports: FailureReports,
    last_id: u64,
    stretch: Stretch,
    rerouting: Rerouting,
    /// The last [`Event::RootSealed`] that all shards have received.
    announced: Height,
    eligibility: Arc<Eligibility>,
    /// A directory whose epochs are announced once the root group is sealed up to this height.
    unsealed: Option<(Height, Arc<Directory>)>,
    /// Whether a newer directory or a new replica waits for the announcement after that.
    has_new_epochs: bool,
    actions: Vec<(GroupId, Action<R>)>,
}

impl<R> Host<R> {
    /// Creates a host without groups. Request IDs and the nonces of polls start above `last_id`. A response can outlive
    /// the process that asked, so each process needs a range of its own.
    pub fn new(node: NodeId, directory: Arc<Directory>, last_id: u64) -> Host<R> {
        let (groups, requests, stretch, rerouting, actions) = Default::default();
        Host {
            node,
            directory,
            groups,
            requests,
            upgraded: BTreeSet::new(),
            reads: Reads::new(last_id),
            rounds: Rounds::default(),
            look_ahead: LookAhead::default(),
            signing: Signing::default(),
            reports: FailureReports::default(),
            last_id,
            stretch,
            rerouting,
            announced: 0,
            eligibility: Arc::default(),
            unsealed: None,
            has_new_epochs: false,
            actions,
        }
    }

    /// Adds a replica with the effects of opening it.
    pub fn add_group(&mut self, now: Now, id: GroupId, group: Box<dyn Group>, effects: Effects) {
        self.groups.insert(id, group);
        (self.announced, self.unsealed, self.has_new_epochs) = (0, None, true);
        self.queue(now, id, effects, None);
        for node in self.upgraded.clone() {
            self.step(now, id, Event::PeerCollects(node));
        }
        self.introduce_signer(now, id);
        if id != GroupId::ROOT {
            self.announce_verdicts(now, &[id], &ForShards::default());
        }
        if self.has_all_records(id) {
            self.step(now, id, Event::NeverSigned);
        } else if self.may_lack_records(now, id) {
            self.step(now, id, Event::RootLogLost);
        }
        self.announce_views(now);
        self.announce_epochs(now);
    }

    /// Whether the root group's log has been unbroken since before a shard was added. A node's logs are lost together.
    fn has_all_records(&self, shard: GroupId) -> bool {
        let fences = self.directory.founding(shard).map(|(_, fences)| fences).unwrap_or_default();
        let since = self.group(GroupId::ROOT).and_then(|root| root.log_unbroken_since());
        since.is_some_and(|since| {
            fences.iter().any(|(group, added)| *group == GroupId::ROOT && since <= *added)
        })
    }

    /// Whether the root group's log is lost, and a shard may have served keys before that.
    fn may_lack_records(&self, now: Now, shard: GroupId) -> bool {
        let standing = || self.group(GroupId::ROOT).map(|root| root.status(now).standing);
        self.directory.stage(shard).is_some_and(|stage| *stage != ShardStage::Starting)
            && matches!(standing(), Some(Standing::Lost | Standing::Rejoining))
    }

    fn step_shards(&mut self, now: Now, event: impl Fn() -> Event) {
        for shard in self.groups.keys().copied().filter(|id| *id != GroupId::ROOT).collect::<Vec<_>>() {
            self.step(now, shard, event());
        }
    }

    /// Tells the shards once the root group's block with a new view is sealed.
    fn announce_views(&mut self, now: Now) {
        let root =
            self.groups.get(&GroupId::ROOT).filter(|_| self.directory.last_view_change() > self.announced);
        if let Some(sealed) =
            root.map(|root| root.status(now).sealed).filter(|sealed| *sealed > self.announced)
        {
            self.announced = sealed;
            self.step_shards(now, || Event::RootSealed(sealed));
        }
    }

    /// Tells the shards which of their epochs the root group has sealed.
    fn announce_epochs(&mut self, now: Now) {
        while (self.has_new_epochs || self.unsealed.is_some()) && self.directory.newest_generation() > 0 {
            let Some(root) = self.group(GroupId::ROOT).map(|root| root.status(now)) else { return };
            if self.unsealed.is_none() {
                (self.unsealed, self.has_new_epochs) =
                    (Some((root.tip.height, Arc::clone(&self.directory))), false);
            }
            let Some((_, sealed)) = self.unsealed.take_if(|(height, _)| *height <= root.sealed) else {
                return;
            };
            for (shard, entry) in sealed.groups().filter(|(id, _)| *id != GroupId::ROOT) {
                self.step(now, shard, Event::EpochSealed(entry.epoch));
            }
        }
    }

    /// The latest directory of the root group's replica.
    pub fn directory(&self) -> &Arc<Directory> {
        &self.directory
    }

    /// Drops a replica with its outstanding requests. The caller must drop its timers, and finish its disk writes and their
    /// reports before it adds the group again.
    pub fn remove_group(&mut self, id: GroupId) {
        self.groups.remove(&id);
        self.eligibility.on_closed(id);
        self.requests.retain(|_, request| request.group != id);
        self.rounds.remove(id);
        self.reports.remove(id);
        self.reads.restart();
    }

    /// The shards that are retired but still have a replica. The caller passes each to [`Host::retire`].
    pub fn retired(&self) -> Vec<GroupId> {
        self.directory.retired().filter(|id| self.groups.contains_key(id)).collect()
    }

    /// Like [`Host::remove_group`], but first hands the replica's transactions to the new owners of their keys.
    pub fn retire(&mut self, now: Now, id: GroupId) {
        self.step(now, id, Event::Retired);
        self.remove_group(id);
        self.eligibility.on_retired(id);
    }

    /// A group's replica, if it is hosted.
    pub fn group(&self, id: GroupId) -> Option<&dyn Group> {
        self.groups.get(&id).map(Box::as_ref)
    }

    /// All replicas, by ascending group.
    pub fn groups(&self) -> impl Iterator<Item = (GroupId, &dyn Group)> {
        self.groups.iter().map(|(id, group)| (*id, group.as_ref()))
    }

    /// Takes the queued actions.
    pub fn take_actions(&mut self) -> Vec<(GroupId, Action<R>)> {
        self.ask_signer();
        std::mem::take(&mut self.actions)
    }

    /// Steps one replica. An event for a group that is not hosted is dropped.
    pub fn step(&mut self, now: Now, id: GroupId, mut event: Event) {
        if let Event::Message(source, message) = &event {
            self.reports.on_message(now.tick, source.node(), message, &self.directory);
        }
        if let Event::Message(Source::Node(from), message) = &event
            && message.plain().is_some_and(|plain| self.on_poll_message(now, (*from, id), plain))
        {
            return;
        }
        match &mut event {
            Event::Timer(Timer::Reads) => return self.advance_reads(now),
            Event::Timer(Timer::LookAhead) => return self.review_contenders(now),
            Event::Envelope(envelope) => self.rounds.on_delivered(envelope.source(), id),
            Event::Message(_, message) if message.arrival == Arrival::Fresh => {
                message.arrival = Arrival::Unrequested
            }
            Event::PeerProtocol(node, Some(COLLECTION_PROTOCOL..)) if self.upgraded.insert(*node) => {
                self.step_all(now, || Event::PeerCollects(*node));
            }
            Event::PeerDown(node) if self.upgraded.remove(node) => {
                self.reads.on_peer_down(*node);
                self.advance_reads(now);
            }
            _ => {}
        }
        if let Some(effects) = self.groups.get_mut(&id).map(|group| group.step(now, event)) {
            self.queue(now, id, effects, None);
        }
    }

    /// Steps every replica with the same event.
    pub fn step_all(&mut self, now: Now, event: impl Fn() -> Event) {
        for id in self.groups.keys().copied().collect::<Vec<_>>() {
            self.step(now, id, event());
        }
    }

    /// Submits verified transactions and returns one admission for each, or none if the group is not hosted. Those that a
    /// slot move has sent to the wrong group are kept for the right one.
    pub fn submit(
        &mut self,
        now: Now,
        id: GroupId,
        list: Vec<(Origin, IdentifiedTransaction)>,
    ) -> Vec<Admission> {
        let copy = if self.directory.has_moves() { list.clone() } else { Vec::new() };
        // The shard may have retired since the transactions were routed.
        let is_gone = self.directory.is_retired(id) && !self.groups.contains_key(&id);
        let mut admissions =
            if is_gone { vec![Admission::Elsewhere; list.len()] } else { self.offer(now, id, list) };
        let misrouted =
            admissions.iter_mut().zip(copy).filter(|(admission, _)| **admission == Admission::Elsewhere);
        let mut has_kept = false;
        for (admission, (_, tx)) in misrouted {
            *admission = if self.rerouting.keep(tx) { Admission::Pending } else { Admission::MempoolFull };
            has_kept = true;
        }
        if has_kept {
            self.reroute(now, |group| group != id);
        }
        admissions
    }

    /// Whether a transaction waits in a replica or for a slot move.
    pub fn is_pending(&self, id: &TxId) -> bool {
        self.rerouting.contains(id) || self.groups().any(|(_, group)| group.is_pending(id))
    }

    /// The state of a transaction that a client submits to group `id`, for the [admission window](crate::window).
    pub fn presence(&self, now: Now, id: GroupId, tx: &IdentifiedTransaction) -> Presence {
        match self.group(id).and_then(|group| group.presence(tx)) {
            _ if self.rerouting.contains(&tx.id()) => Presence::Known,
            Some(presence) => presence,
            None if tx.transaction.expires_at_ms < now.wall_ms => Presence::Known,
            None => Presence::New { pending_of_signer: 0 },
        }
    }

    /// Offers the kept transactions to their owners, if `may_admit` says that an earlier answer may have changed.
    fn reroute(&mut self, now: Now, may_admit: impl Fn(GroupId) -> bool) {
        if self.rerouting.is_empty() {
            return;
        }
        for (id, list) in
            self.rerouting.by_owner(&self.directory).into_iter().filter(|(id, _)| may_admit(*id))
        {
            // Removed first, because offering them can execute a block and so lead here again.
            list.iter().for_each(|tx| self.rerouting.remove(&tx.id()));
            if !self.groups.contains_key(&id) {
                self.actions.push((id, Action::Forward(list)));
                continue;
            }
            let admissions = self.offer(now, id, list.iter().map(|tx| (Origin::Local, tx.clone())).collect());
            let mut expired = Vec::new();
            for (tx, admission) in list.into_iter().zip(admissions) {
                match admission {
                    Admission::Pending | Admission::Started | Admission::Final(_) => {}
                    Admission::Expired => expired.push((&tx).into()),
                    // Its client was told that it is pending, so it stays until it expires.
                    _ => {
                        self.rerouting.keep(tx);
                    }
                }
            }
            self.actions
                .extend((!expired.is_empty()).then_some((id, Action::Notify(Notice::Dropped(expired)))));
        }
    }

    fn offer(&mut self, now: Now, id: GroupId, list: Vec<(Origin, IdentifiedTransaction)>) -> Vec<Admission> {
        let event = Event::SubmitFrom(Ticket(self.next_id()), list);
        let Some(mut effects) = self.groups.get_mut(&id).map(|group| group.step(now, event)) else {
            return Vec::new();
        };
        let admissions = effects.admissions.pop().map(|(_, admissions)| admissions);
        self.queue(now, id, effects, None);
        admissions.unwrap_or_default()
    }

    /// Handles a peer's request, and returns whether a response was queued.
    pub fn on_request(&mut self, now: Now, from: NodeId, responder: R, mut message: VerifiedMessage) -> bool {
        self.reports.on_message(now.tick, from, &message, &self.directory);
        if let Some(answer) = message.plain().and_then(|plain| self.answer_poll(now, from, plain)) {
            self.actions.push((message.group(), Action::Respond(responder, answer)));
            return true;
        }
        message.arrival = Arrival::Unrequested;
        let (id, ticket) = (message.group(), Ticket(self.next_id()));
        let event = Event::Message(Source::Request(from, ticket), message);
        let Some(mut effects) = self.groups.get_mut(&id).map(|group| group.step(now, event)) else {
            return false;
        };
        let reply = effects.replies.pop_if(|(replied, _)| *replied == ticket);
        let has_reply = reply.is_some();
        self.queue(now, id, effects, reply.map(|(_, message)| Action::Respond(responder, message)));
        has_reply
    }

    /// Handles the response to an outstanding request. Returns the peer if it responded for another group, which
    /// no correct peer does.
    pub fn on_response(&mut self, now: Now, request: u64, mut message: VerifiedMessage) -> Option<NodeId> {
        let Request { group: id, to: from, sent, poll } = self.requests.remove(&request)?;
        message.arrival = Arrival::Answer(sent);
        let is_misaddressed = message.group() != id;
        self.step(now, id, Event::Message(Source::Node(from), message));
        if poll.is_some() {
            // Even a late answer makes room for another poll.
            self.advance_reads(now);
        }
        is_misaddressed.then_some(from)
    }

    /// Handles a timeout, a transport failure or an invalid response.
    pub fn on_request_failed(&mut self, now: Now, request: u64) {
        match self.requests.remove(&request) {
            Some(Request { to, poll: Some(nonce), .. }) => {
                self.reads.on_marks(to, nonce, &[]);
                self.advance_reads(now);
            }
            Some(Request { group, to, .. }) => self.step(now, group, Event::RequestFailed(to)),
            None => {}
        }
    }

    /// The IDs and groups of the outstanding requests.
    pub fn requests(&self) -> impl Iterator<Item = (u64, GroupId)> {
        self.requests.iter().map(|(id, request)| (*id, request.group))
    }

    /// Records CPU pressure, with the time that transactions `waited` for verification.
    pub fn on_cpu_pressure(&mut self, now: Tick, waited: Duration) {
        self.stretch.saw_shortage(now, waited);
    }

    /// Passes the batching delay factor to every replica if it has changed.
    pub fn update_stretch(&mut self, now: Now) {
        if let Some(factor) = self.stretch.changed(now.tick) {
            self.step_all(now, || Event::Stretch(factor));
        }
    }

    fn next_id(&mut self) -> u64 {
        self.last_id = self.last_id.wrapping_add(1);
        self.last_id
    }

    /// Converts effects to actions: disk writes first, then messages, timers and notifications.
    fn queue(&mut self, now: Now, id: GroupId, mut effects: Effects, response: Option<Action<R>>) {
        let (directory, enrolment) = (effects.directory.take(), effects.enrolment.take());
        self.hold_failure_report(now, id, &mut effects);
        let is_root_write = id == GroupId::ROOT && !effects.writes.is_empty();
        let has_news = directory.is_some() || !effects.misrouted.is_empty();
        let has_executed = effects.writes.iter().any(|(_, write)| matches!(write, LedgerWrite::Block(_)));
        let news = self.observe(now, id, &effects);
        for tx in effects.misrouted.drain(..) {
            self.rerouting.keep(tx);
        }
        self.actions.extend(effects.verifier.take().map(|verifier| (id, Action::Verify(verifier))));
        self.actions.extend(directory.clone().map(|directory| (id, Action::Adopt(directory))));
        self.queue_io(now, id, effects, response);
        if let Some(directory) = directory {
            self.note_joined_shards(&directory);
            (self.directory, self.has_new_epochs) = (Arc::clone(&directory), true);
            self.step_shards(now, || Event::Directory(Arc::clone(&directory)));
        }
        self.judge(now, id);
        if is_root_write {
            self.announce_views(now);
            self.announce_epochs(now);
        }
        if let Some(request) = enrolment {
            self.submit(now, GroupId::ROOT, vec![(Origin::Local, *request)]);
        }
        self.submit_failure_reports(now);
        if has_news || has_executed {
            self.reroute(now, |group| has_news || group == id);
        }
        self.react(now, news);
    }

    fn queue_io(&mut self, now: Now, id: GroupId, effects: Effects, response: Option<Action<R>>) {
        let Effects {
            persist: records,
            truncate,
            batches,
            forget_batches,
            accuse: evidence,
            signed_before,
            head,
            ..
        } = effects;
        let log = LogWrite { records, truncate, batches, forget_batches, evidence, signed_before, head };
        if !effects.writes.is_empty() {
            self.stretch.wrote(id, now.tick);
        }
        if !effects.writes.is_empty() || log != LogWrite::default() {
            self.actions.push((id, Action::Store(log, effects.writes)));
        }
        for Outgoing { to, class, bytes } in effects.send {
            let nodes = match to {
                Recipient::Node(node) => vec![node],
                Recipient::Validators => {
                    let members = self.groups.get(&id).and_then(|group| group.members());
                    let mut nodes = members.map_or_else(|| self.directory.nodes(id), <[NodeId]>::to_vec);
                    nodes.retain(|node| *node != self.node);
                    nodes
                }
            };
            self.actions.push((id, Action::Send(nodes, class, bytes)));
        }
        for (node, message) in effects.requests {
            let request = self.next_id();
            self.requests.insert(request, Request { group: id, to: node, sent: now.tick, poll: None });
            self.actions.push((id, Action::Request(node, request, message)));
        }
        let rest = (response.into_iter())
            .chain(effects.relays.into_iter().map(Action::Relay))
            .chain(effects.gossip.into_iter().map(Action::Gossip))
            .chain(effects.timers.into_iter().map(|(timer, after)| Action::SetTimer(timer, after)))
            .chain(effects.notices.into_iter().map(Action::Notify))
            .chain(effects.rewind.map(Action::Rewind))
            .chain(effects.discard.then_some(Action::Discard))
            .chain(effects.unsupported.map(Action::Unsupported));
        self.actions.extend(rest.map(|action| (id, action)));
    }
}
