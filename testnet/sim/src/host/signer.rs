//! The simulated remote signers: one for each machine, with the real guard, a disk, and crashes of its own.

use crate::checkers::{Promise, ensure};
use crate::faults::DOWN;
use crate::faults::crash_points::Step;
use crate::report::SignerCounts;
use crate::report::trace::TraceEvent;
use crate::scenario::Scenario;
use crate::world::queue::EventQueue;
use crate::world::{NodeEvent, SimEvent, World};
use std::collections::{BTreeMap, VecDeque};
use witan_consensus::equivocation::conflict;
use witan_consensus::guard::{Guard, Refusal, Request};
use witan_replica::SignerView;
use witan_types::{ChainId, GroupId, PublicKey, SecretKey, Signature};

/// The delay between a node and its signer, in microseconds. It is constant, because their connection keeps the order.
const LINK_US: u64 = 150;
/// The share of the random faults that come with a signer's crash.
const CRASH_PERCENT: u64 = 40;
/// The number of a Byzantine node's latest statements that each new one is compared with.
const COMPARED: usize = 32;

type Changes = Vec<((PublicKey, GroupId), Vec<u8>)>;

/// One list of a node's requests.
#[derive(Clone, Debug)]
pub(crate) struct Call {
    node: usize,
    incarnation: u64,
    id: u64,
}

/// An event for a signer.
#[derive(Clone, Debug)]
pub(crate) enum SignerEvent {
    Asked(Call, Vec<Request>),
    /// The oldest pending write is durable, so these answers may leave.
    Synced(Call, Vec<(Request, Result<(), Refusal>)>),
    Restart,
}

/// A message from a signer to its node.
#[derive(Clone, Debug)]
pub(crate) enum SignerNews {
    State(Option<SignerView>),
    Answers(u64, Vec<Option<Signature>>),
}

#[derive(Debug, Default)]
struct Signer {
    /// Absent while it is down.
    guard: Option<Guard>,
    incarnation: u64,
    disk: BTreeMap<(PublicKey, GroupId), Vec<u8>>,
    pending: VecDeque<Changes>,
    busy_until_us: u64,
    /// The last state that its nodes were told.
    view: SignerView,
    released: VecDeque<Request>,
}

/// The signers by machine; none in a run with local keys.
#[derive(Debug)]
pub(crate) struct Signers {
    all: BTreeMap<usize, Signer>,
    pub(crate) counts: SignerCounts,
}

impl Signers {
    pub(crate) fn new(scenario: &Scenario, chain: ChainId) -> Signers {
        let signer = |home| {
            let keys = scenario.validator_keys(home).iter().map(SecretKey::public).collect();
            let view = SignerView { keys, epochs: Vec::new() };
            (home, Signer { guard: Guard::open(chain, []).ok(), view, ..Signer::default() })
        };
        let homes = 0..if scenario.has_signers() { scenario.all_nodes() } else { 0 };
        Signers { all: homes.map(signer).collect(), counts: SignerCounts::default() }
    }

    /// Schedules an event for a signer. A crash cancels it.
    fn schedule_signer(&self, queue: &mut EventQueue, us: u64, home: usize, event: SignerEvent) {
        if let Some(incarnation) = self.all.get(&home).map(|signer| signer.incarnation) {
            queue.schedule(us, SimEvent::Signer(home, incarnation, event));
        }
    }
}

impl Scenario {
    /// Returns a validator key as a node holds it.
    pub(super) fn as_held(&self, key: &SecretKey) -> SecretKey {
        if self.has_signers() { SecretKey::remote(key.public()) } else { key.clone() }
    }
}

impl World {
    /// Connects a node to its signer, if that is running.
    pub(super) fn connect_signer(&mut self, at: usize) {
        let running = self.signers.all.get(&self.home(at)).filter(|signer| signer.guard.is_some());
        if let Some(view) = running.map(|signer| signer.view.clone()) {
            self.schedule_node(LINK_US, at, NodeEvent::Signer(SignerNews::State(Some(view))));
        }
    }

    fn tell_nodes(&mut self, home: usize, view: Option<&SignerView>) {
        for at in std::iter::once(home).chain(self.attackers.twins().twin_of(home)) {
            if self.nodes.node(at).process.is_some() {
                self.schedule_node(LINK_US, at, NodeEvent::Signer(SignerNews::State(view.cloned())));
            }
        }
    }

    pub(super) fn ask_signer(&mut self, at: usize, id: u64, requests: Vec<Request>) {
        if !self.crash_point(at, Step::SignToAsk) {
            let call = Call { node: at, incarnation: self.nodes.node(at).incarnation, id };
            let home = self.home(at);
            self.signers.schedule_signer(&mut self.queue, LINK_US, home, SignerEvent::Asked(call, requests));
        }
    }

    pub(crate) fn on_signer_news(&mut self, at: usize, news: SignerNews) {
        match news {
            SignerNews::State(view) => drop(self.with_host(at, |host, now| host.on_signer(now, view))),
            SignerNews::Answers(..) if self.crash_point(at, Step::SignedHeard) => {}
            SignerNews::Answers(id, answers) => {
                self.trace.number(id);
                self.with_host(at, |host, now| host.on_signed(now, id, answers));
            }
        }
    }

    pub(crate) fn draw_signer_crash(&mut self) {
        if self.scenario.has_signers() && self.random.chance(CRASH_PERCENT) {
            let home = self.random.index(self.scenario.all_nodes());
            self.crash_signer(home);
        }
    }

    /// Crashes a signer, which restarts by itself. The write in progress may survive.
    pub(crate) fn crash_signer(&mut self, home: usize) {
        let Some(signer) = self.signers.all.get_mut(&home).filter(|signer| signer.guard.is_some()) else {
            return;
        };
        let interrupted = std::mem::take(&mut signer.pending).pop_front().filter(|_| self.random.chance(50));
        signer.disk.extend(interrupted.into_iter().flatten());
        (signer.guard, signer.incarnation, signer.busy_until_us) = (None, signer.incarnation + 1, 0);
        self.signers.counts.crashes += 1;
        self.trace.event(self.queue.now_us(), home, TraceEvent::Fault("its signer crashes".into()));
        self.tell_nodes(home, None);
        let down_us = self.random.within(DOWN);
        self.signers.schedule_signer(&mut self.queue, down_us, home, SignerEvent::Restart);
    }

    pub(crate) fn signer_event(&mut self, home: usize, incarnation: u64, event: SignerEvent) {
        let Some(signer) = self.signers.all.get_mut(&home).filter(|it| it.incarnation == incarnation) else {
            return;
        };
        match (event, &mut signer.guard) {
            (SignerEvent::Restart, _) => {
                let guard =
                    Guard::open(self.genesis.chain(), signer.disk.clone()).expect("the stored state decodes");
                let view = SignerView::of(signer.view.keys.clone(), &guard);
                // Requests that were sent while it was down belong to a closed connection.
                (signer.guard, signer.view, signer.incarnation) =
                    (Some(guard), view.clone(), incarnation + 1);
                self.tell_nodes(home, Some(&view));
            }
            (_, None) => {}
            (SignerEvent::Asked(call, requests), Some(guard)) => {
                let verdicts = requests.iter().map(|request| guard.admit(request)).collect::<Vec<_>>();
                let changes = guard.take_changes();
                self.begin_signer_sync(
                    home,
                    changes,
                    SignerEvent::Synced(call, requests.into_iter().zip(verdicts).collect()),
                );
            }
            (SignerEvent::Synced(call, verdicts), Some(_)) => self.end_signer_sync(home, &call, verdicts),
        }
    }

    /// Even an answer without a change waits for earlier writes, because it may repeat one of them.
    fn begin_signer_sync(&mut self, home: usize, changes: Changes, then: SignerEvent) {
        let takes = if changes.is_empty() { 0 } else { self.sync_time(home) };
        let Some(signer) = self.signers.all.get_mut(&home) else { return };
        signer.pending.push_back(changes);
        signer.busy_until_us = signer.busy_until_us.max(self.queue.now_us()).saturating_add(takes);
        let after_us = signer.busy_until_us - self.queue.now_us();
        self.signers.schedule_signer(&mut self.queue, after_us, home, then);
        self.crash_point(home, Step::SignerWriting);
    }

    fn end_signer_sync(&mut self, home: usize, call: &Call, verdicts: Vec<(Request, Result<(), Refusal>)>) {
        let Some(signer) = self.signers.all.get_mut(&home) else { return };
        signer.disk.extend(signer.pending.pop_front().into_iter().flatten());
        self.crash_point(home, Step::SignerWritten);
        let Some(Signer { guard: Some(guard), view, .. }) = self.signers.all.get_mut(&home) else { return };
        let current = SignerView::of(view.keys.clone(), guard);
        let has_changed = std::mem::replace(view, current.clone()) != current;
        if self.nodes.node(call.node).incarnation == call.incarnation {
            let answers = verdicts
                .into_iter()
                .map(|(request, verdict)| self.release(call.node, request, verdict))
                .collect();
            self.schedule_node(LINK_US, call.node, NodeEvent::Signer(SignerNews::Answers(call.id, answers)));
        }
        if has_changed {
            self.tell_nodes(home, Some(&current));
        }
    }

    /// Signs an admitted request. An honest node is never refused, and no other gets two statements that conflict.
    fn release(&mut self, at: usize, request: Request, verdict: Result<(), Refusal>) -> Option<Signature> {
        let home = self.home(at);
        if let Err(refusal) = verdict {
            self.signers.counts.refused += 1;
            // A restored backup can repeat an epoch's number, and then the refusal is right.
            let may_be_refused = !self.attackers.is_honest(at) || self.scenario.recovers();
            let statement = witan_types::Domain::split(&request.statement.bytes).map(|(domain, _)| domain);
            self.record_result(ensure(Promise::Innocence, may_be_refused, || {
                format!("the signer of honest node {at} refused a statement in {statement:?}: {refusal}")
            }));
            return None;
        }
        self.signers.counts.signed += 1;
        let key = self.identities.keys(home)?.iter().find(|key| key.public() == request.key)?;
        let signature = key.sign_bytes(&request.statement.bytes);
        if !self.attackers.is_honest(at) {
            let released = &mut self.signers.all.get_mut(&home)?.released;
            let found = released.iter().filter(|earlier| earlier.key == request.key).find_map(|earlier| {
                let (first, second) = (&earlier.statement.bytes, &request.statement.bytes);
                conflict(first, second).or_else(|| conflict(second, first))
            });
            released.push_back(request);
            released.drain(..released.len().saturating_sub(COMPARED));
            self.record_result(ensure(Promise::Innocence, found.is_none(), || {
                format!("the signer of node {home} equivocated: {found:?}")
            }));
        }
        Some(signature)
    }
}
