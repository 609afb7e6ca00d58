//! Event delivery to a node and its replicas.

use super::{How, Matter, Parcel, What, Work, World};
use crate::checkers::{Promise, holds};
use crate::faults::crash_points::Step;
use crate::report::trace::Line;
use std::sync::Arc;
use witan_replica::{Event, NoCache, Source, Ticket, Timer, VerifiedMessage};
use witan_types::{Envelope, GroupId, IdentifiedTransaction};

/// Retry delay for a submission that is rejected after the heal, in microseconds.
const SUBMIT_AGAIN: u64 = 300_000;

impl World {
    /// Dispatches an event to a node. Disk operations continue while the process is paused; all other events are
    /// queued.
    pub(crate) fn reach(&mut self, at: usize, what: What) {
        match what {
            What::Within(_, Matter::LogSynced) | What::Disk(Work::LedgerWritten | Work::LedgerSynced)
                if self.disk_ends(at) => {}
            What::Disk(work) => self.disk_worked(at, work),
            What::Within(group, Matter::LogSynced) => self.log_synced(at, group),
            what if self.faults.is_paused(self.home(at)) => self.node(at).stash.push(what),
            What::Within(group, Matter::Envelope(envelope)) => self.envelope(at, group, envelope),
            What::Message(Parcel { group, bytes, .. }) if self.passes_message(at, group, &bytes, true) => {}
            What::Message(parcel) => self.message(at, parcel),
            What::PeerChanged(peer) => self.peer_changed(at, peer),
            What::Within(group, matter) => self.reach_within(at, group, matter),
        }
    }

    fn reach_within(&mut self, at: usize, group: GroupId, matter: Matter) {
        match matter {
            // Handled in `reach`.
            Matter::LogSynced | Matter::Envelope(_) => {}
            Matter::Timer { timer, setting } => self.timer(at, group, timer, setting),
            Matter::Durable(seq) => {
                self.trace.event_in(self.now_us, at, group, Line::RecordsDurable(seq));
                self.step(at, group, Event::Durable(seq));
            }
            Matter::BatchesDurable(number) => {
                self.trace.event_in(self.now_us, at, group, Line::BatchesDurable(number));
                self.step(at, group, Event::BatchesDurable(number));
            }
            Matter::Written(seq) => {
                self.trace.event_in(self.now_us, at, group, Line::LedgerWritten(seq));
                self.step(at, group, Event::Written(seq));
                self.passes(at, Step::BlockTold);
            }
            Matter::LedgerDurable(seq) => {
                self.trace.event_in(self.now_us, at, group, Line::LedgerDurable(seq));
                self.step(at, group, Event::LedgerDurable(seq));
                self.passes(at, Step::LedgerTold);
            }
            Matter::RequestExpired(id) => {
                let replica = self.hosted(at, group).replica.as_mut();
                let asked = replica.and_then(|replica| replica.requests.remove(&id));
                if let Some(peer) = asked.and_then(|peer| self.ids.get(peer).copied()) {
                    self.trace.event_in(self.now_us, at, group, Line::RequestFailed);
                    self.step(at, group, Event::RequestFailed(peer));
                }
            }
            Matter::Load(list) => {
                let ticket = Ticket(self.number());
                self.step(at, group, Event::Submit(ticket, list));
            }
            Matter::Submit(_) if self.passes(at, Step::Asked) => {}
            Matter::Submit(transaction) => self.submit(at, group, transaction),
        }
    }

    /// Delivers an envelope from another local group, unless it triggers this node's planned crash.
    fn envelope(&mut self, at: usize, group: GroupId, envelope: Arc<Envelope>) {
        let life = self.node(at).life;
        self.crosses();
        if self.node(at).life == life {
            let line = Line::Envelope(envelope.source(), envelope.contents.first);
            self.trace.event_in(self.now_us, at, group, line);
            self.step(at, group, Event::Envelope(envelope));
        }
    }

    /// Steps one replica with an event and applies its effects.
    pub(crate) fn step(&mut self, at: usize, group: GroupId, event: Event) {
        let now = self.clocks(at);
        let Some(replica) = &mut self.hosted(at, group).replica else { return };
        let effects = replica.group.step(now, event);
        self.obey(at, group, effects);
    }

    /// Steps every replica of a node with the same event.
    pub(crate) fn step_all(&mut self, at: usize, event: impl Fn() -> Event) {
        for group in self.groups_of(at) {
            self.step(at, group, event());
        }
    }

    fn message(&mut self, at: usize, parcel: Parcel) {
        let Parcel { from, group, how, bytes } = parcel;
        let line = Line::Message { from, how, bytes: Arc::clone(&bytes) };
        self.trace.event_in(self.now_us, at, group, line);
        self.messages += 1;
        let ticket = Ticket(self.number());
        let Some(sender) = self.ids.get(from).copied().filter(|_| self.hosts(at, group)) else { return };
        let Some(replica) = &mut self.hosted(at, group).replica else { return };
        let source = match how {
            How::OneWay => Source::Node(sender),
            How::Gossip => Source::Gossip(sender),
            How::Request(id) => {
                replica.questions.insert(ticket, (from, id));
                Source::Request(sender, ticket)
            }
            How::Response(id) if replica.requests.remove(&id).is_some() => Source::Node(sender),
            How::Response(_) => return,
        };
        match replica.verifier.verify(&NoCache, sender, &bytes) {
            Ok(message) => self.hear(at, group, source, message),
            Err(why) => {
                replica.questions.remove(&ticket);
                let verdict = self.innocence.rejected(at, self.home(from), &why);
                self.note_in(group, verdict);
                // A rejected response counts as a failed request.
                if matches!(how, How::Response(_)) {
                    self.step(at, group, Event::RequestFailed(sender));
                }
            }
        }
        let replica = self.hosted(at, group).replica.as_ref();
        let unanswered = replica.is_some_and(|replica| !replica.questions.is_empty());
        self.note_in(
            group,
            holds(Promise::Order, !unanswered, || format!("node {at} leaves a request open")),
        );
    }

    /// Delivers a verified message, unless it is a cross-group envelope that triggers this node's planned crash.
    fn hear(&mut self, at: usize, group: GroupId, source: Source, message: VerifiedMessage) {
        let life = self.node(at).life;
        if message.is_envelope() {
            self.crosses();
        }
        if self.node(at).life == life {
            self.step(at, group, Event::Message(source, message));
        }
    }

    fn timer(&mut self, at: usize, group: GroupId, timer: Timer, setting: u64) {
        let Some(replica) = &mut self.hosted(at, group).replica else { return };
        if replica.timers.get(&timer) != Some(&setting) {
            return;
        }
        replica.timers.remove(&timer);
        self.trace.event_in(self.now_us, at, group, Line::Timer(timer.clone()));
        self.step(at, group, Event::Timer(timer));
    }

    fn submit(&mut self, at: usize, group: GroupId, transaction: IdentifiedTransaction) {
        let id = transaction.id();
        self.trace.event_in(self.now_us, at, group, Line::Client(id));
        let ticket = Ticket(self.number());
        self.step(at, group, Event::Submit(ticket, vec![transaction.clone()]));
        let replica = self.hosted(at, group).replica.as_ref();
        let waits = replica.is_some_and(|replica| replica.group.is_pending(&id));
        let liveness = self.chain(group).liveness.as_ref();
        // Retry if the transaction was not admitted, for example because the mempool is full.
        if !waits && liveness.is_some_and(|liveness| liveness.misses(at, &id)) {
            self.after_within(SUBMIT_AGAIN, at, group, Matter::Submit(transaction));
        }
    }
}
