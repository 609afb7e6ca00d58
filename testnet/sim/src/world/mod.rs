//! The discrete-event loop and the state of a run: nodes, network, clocks and checkers.

mod contracts;
mod delivery;
mod epochs;
pub(crate) mod identities;
mod phases;
mod progress;
pub(crate) mod queue;
mod sampling;

use crate::checkers::contracts::ContractModel;
use crate::checkers::group::GroupCheckers;
use crate::checkers::model::Model;
use crate::checkers::recorder::Recorder;
use crate::checkers::{Accountability, CheckResult, Conservation, Failure, Locking, Order, WriteAhead};
use crate::checkers::{Endings, Ownership};
use crate::faults::CLOCK_ERROR_MS;
use crate::faults::active::Faults;
use crate::faults::byzantine::Attackers;
use crate::faults::crash_points::CrashPoints;
use crate::faults::epochs::EpochFaults;
use crate::faults::pruning::PruningEvent;
use crate::faults::timetable::{Course, TimetableEvent};
use crate::host::disk::Disk;
use crate::host::hardware::Machines;
use crate::host::ledger_writer::LedgerWriter;
use crate::host::node::{Hosted, Node, Nodes};
use crate::host::signer::{SignerEvent, SignerNews, Signers};
use crate::host::state_sync::SyncEvent;
use crate::random::Random;
use crate::recovery::Recoveries;
use crate::report::Violation;
use crate::report::trace::Trace;
use crate::scenario::Scenario;
use crate::scenario::delays::Delays;
use crate::scenario::plan::{Plan, StallWatch};
use crate::workload::clients::Clients;
use crate::workload::mirrors::Mirrors;
use crate::workload::moves::MoveWorkload;
use crate::workload::operators::SimOperators;
use crate::workload::overload::OverloadWatch;
use crate::workload::prediction::{LoadMeter, Prediction};
use crate::workload::reads::ReadWorkload;
use crate::workload::surge::SurgeWatch;
use identities::Identities;
use progress::Progress;
use queue::EventQueue;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use witan_consensus::engine::{Seq, Tick};
use witan_ledger::Directory;
use witan_ledger::configuration::Terms;
use witan_ledger::reads::Cut;
use witan_replica::attack::Attack;
use witan_replica::host::NoCut;
use witan_replica::host::inbound::Size;
use witan_replica::{Now, Timer, WriteSeq};
use witan_types::{Envelope, Genesis, GroupId, Height, IdentifiedTransaction, Key, NodeId, Outcome};

/// Interval of the periodic checks, in microseconds.
pub(crate) const CHECK_INTERVAL_US: u64 = 40_000;
/// Uptime of an amnesia attacker between restarts, in microseconds.
pub(crate) const AMNESIA_UPTIME_US: std::ops::RangeInclusive<u64> = 300_000..=3_000_000;

/// A message's delivery mode. Requests and responses carry the request ID.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Delivery {
    OneWay,
    Gossip,
    Request(u64),
    Response(u64),
}

/// A network message for a replica of `group`. The sender is a replica of the same group or, for an envelope, of
/// another.
#[derive(Clone, Debug)]
pub(crate) struct Packet {
    pub(crate) from: usize,
    pub(crate) group: GroupId,
    pub(crate) delivery: Delivery,
    pub(crate) bytes: Arc<[u8]>,
}

/// An event for one node.
#[derive(Clone, Debug)]
pub(crate) enum NodeEvent {
    Message(Packet),
    PeerChanged(usize),
    Disk(WriterEvent),
    Sync(SyncEvent),
    Signer(SignerNews),
    /// A verification thread has finished its turn.
    Verified(Size),
    /// An event for one of the node's groups.
    Replica(GroupId, ReplicaEvent),
}

/// A ledger writer event: a completed operation or the sync timer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum WriterEvent {
    LedgerWritten,
    LedgerSynced,
    SyncDue,
}

/// An event for one replica, from its own node or from a client.
#[derive(Clone, Debug)]
pub(crate) enum ReplicaEvent {
    Timer {
        timer: Timer,
        setting: u64,
    },
    LogSynced,
    Durable(Seq),
    BatchesDurable(u64),
    Written(WriteSeq),
    LedgerDurable(WriteSeq),
    RequestExpired(u64),
    /// A cross-group message from another group's replica on this node.
    Envelope(Arc<Envelope>),
    Submit(IdentifiedTransaction),
    /// The node's operator asks for its vote back.
    Rejoin,
    /// The node opens the replicas of new shards, and closes those of retired ones.
    Reshard,
    /// Checks whether a replica that was closed for a rewind has finished its writes. `was_idle` is the previous answer.
    Rewinding {
        was_idle: bool,
    },
    /// A bulk submission from a prediction or flood workload.
    Load(Vec<IdentifiedTransaction>),
    /// The `count` admitted transactions of a bulk submission are verified.
    LoadVerified {
        id: u64,
        count: u64,
    },
    /// Transactions from a node that does not host their group. They bypass the admission window.
    Forwarded(Vec<IdentifiedTransaction>),
    /// Like `Submit`, for a transaction that a node has already accepted. It bypasses the admission window.
    Rerouted(IdentifiedTransaction),
    /// The host has ended a read, at this time of its clock.
    Answer {
        id: u64,
        cut: Box<Result<Cut, NoCut>>,
        clock_ms: u64,
    },
}

/// An entry of the event queue.
#[derive(Clone, Debug)]
pub(crate) enum SimEvent {
    /// An event for a node, tagged with its incarnation so that a crash cancels it.
    Node(usize, u64, NodeEvent),
    /// A `Node` event whose modelled CPU time has elapsed.
    CpuDone(usize, u64, NodeEvent),
    ClientTick,
    ReadTick,
    MirrorTick,
    /// The transactions that followed the heal may have expired.
    Probe,
    /// A client reads these keys.
    Read(Vec<Key>),
    OperatorTick,
    EpochTick,
    /// The plan's next action is due.
    PlanStep,
    /// All faults heal, in a run without random faults.
    Heal,
    InjectFault,
    EndFault(u64),
    /// A timetable event.
    Timetable(TimetableEvent),
    /// An amnesia attacker restarts without its consensus records.
    Amnesia(usize),
    PeriodicCheck,
    Pruning(PruningEvent),
    /// An event for the signer of a machine, tagged with its incarnation.
    Signer(usize, u64, SignerEvent),
    RecoveryTick,
    /// A disaster strikes this group, or all groups.
    Disaster(GroupId),
}

impl SimEvent {
    /// Whether its delay grows with the run's pace.
    fn is_paced(&self) -> bool {
        use SimEvent::*;
        matches!(
            self,
            ClientTick
                | MirrorTick
                | OperatorTick
                | InjectFault
                | EndFault(_)
                | PeriodicCheck
                | Pruning(_)
                | RecoveryTick
        )
    }
}

/// The counts of events for the report.
#[derive(Debug, Default)]
pub(crate) struct Tally {
    pub(crate) batches: u64,
    pub(crate) messages: u64,
    /// Number of cross-group messages that reached a node before the heal.
    pub(crate) crossings: u64,
    pub(crate) crashes: u64,
    pub(crate) pruned_blocks: u64,
    pub(crate) state_syncs: u64,
    pub(crate) resumed_syncs: u64,
    pub(crate) rejected_parts: u64,
}

/// The machines and the connections between them.
#[derive(Debug)]
pub(crate) struct Network {
    pub(crate) delays: Delays,
    pub(crate) machines: Machines,
    /// The ID of each open connection, keyed by its two node indexes, lower first.
    pub(crate) links: BTreeMap<(usize, usize), u64>,
}

/// The simulated clients and operators.
#[derive(Debug)]
pub(crate) struct Workloads {
    pub(crate) clients: Clients,
    pub(crate) client_pause_us: u64,
    pub(crate) operators: SimOperators,
    pub(crate) moves: MoveWorkload,
    pub(crate) reads: ReadWorkload,
    pub(crate) mirrors: Mirrors,
}

/// The checkers of a run.
#[derive(Debug)]
pub(crate) struct Checks {
    /// The checkers of each group.
    pub(crate) groups: BTreeMap<GroupId, GroupCheckers>,
    pub(crate) conservation: Conservation,
    pub(crate) recorder: Recorder,
    pub(crate) model: Model,
    pub(crate) contracts: ContractModel,
    pub(crate) locking: Locking,
    pub(crate) endings: Endings,
    pub(crate) ownership: Ownership,
    pub(crate) accountability: Accountability,
}

impl Checks {
    /// Returns a group's checkers.
    pub(crate) fn of(&mut self, group: GroupId) -> &mut GroupCheckers {
        self.groups.get_mut(&group).expect("every running group has checkers")
    }

    pub(crate) fn is_dropped(&mut self, outcome: &Outcome) -> bool {
        self.of(outcome.group).epochs.is_dropped(outcome.epoch, outcome.height)
    }

    pub(crate) fn blocks(&self) -> Height {
        self.groups.values().map(|chain| chain.agreement.newest()).sum()
    }

    /// Returns the height of the shard that has made the least progress.
    pub(crate) fn lowest_height(&self, directory: &Directory) -> Height {
        // The root group is mostly idle and produces few blocks.
        let others = directory.shards().filter_map(|group| self.groups.get(&group));
        others.map(|chain| chain.agreement.newest()).min().unwrap_or(0)
    }

    /// The running and the next epochs of the primary-backup shards.
    pub(crate) fn epochs_with_views<'a>(
        &'a self,
        directory: &'a Directory,
    ) -> impl Iterator<Item = &'a Terms> {
        let live = self.groups.iter().filter(|(group, _)| !directory.is_retired(**group));
        let epochs = live.flat_map(|(group, chain)| {
            let next = directory.record(*group).map(|it| &it.terms);
            chain.epochs.terms(chain.epochs.running()).into_iter().chain(next)
        });
        epochs.filter(|terms| terms.record.engine.has_views())
    }
}

/// What the plans and mutants track during a run.
#[derive(Debug, Default)]
pub(crate) struct PlanState {
    pub(crate) epoch_faults: EpochFaults,
    /// The protocol version that each node has reported as unsupported.
    pub(crate) unsupported: BTreeMap<usize, u32>,
    pub(crate) stall: StallWatch,
    pub(crate) crash_points: CrashPoints,
    /// Envelopes already relayed, as (node, target group, source group, source height). Tracked only for the
    /// `OfferOnce` mutant.
    pub(crate) offered: BTreeSet<(usize, GroupId, GroupId, Height)>,
    /// The observations for a scenario file's verdict.
    pub(crate) course: Course,
    pub(crate) meter: LoadMeter,
    pub(crate) overload: OverloadWatch,
    pub(crate) surge: SurgeWatch,
    /// The result of a prediction run.
    pub(crate) prediction: Option<Prediction>,
    pub(crate) counts: bool,
}

/// The complete state of a run.
#[derive(Debug)]
pub(crate) struct World {
    pub(crate) scenario: Scenario,
    pub(crate) genesis: Genesis,
    /// The newest directory that an honest node has executed.
    pub(crate) directory: Arc<Directory>,
    pub(crate) random: Random,
    pub(crate) queue: EventQueue,
    pub(crate) progress: Progress,
    pub(crate) tally: Tally,
    pub(crate) nodes: Nodes,
    pub(crate) identities: Identities,
    pub(crate) signers: Signers,
    pub(crate) faults: Faults,
    pub(crate) attackers: Attackers,
    pub(crate) trace: Trace,
    pub(crate) recoveries: Recoveries,
    pub(crate) net: Network,
    pub(crate) load: Workloads,
    pub(crate) checks: Checks,
    pub(crate) plan: PlanState,
    pub(crate) violation: Option<Violation>,
}

impl World {
    pub(crate) fn new(scenario: Scenario) -> World {
        let genesis = scenario.genesis();
        let mut random = Random::of(scenario.seed);
        let places = scenario.attackers();
        let attackers = attackers(&scenario, &places, &genesis);
        let homes: Vec<usize> = (0..scenario.all_nodes()).chain(attackers.twins().originals()).collect();
        let identities = Identities::new(&scenario, &homes);
        let public = identities.public_keys();
        let nodes = Nodes::new(homes.iter().map(|home| node(&scenario, *home, &mut random)).collect());
        let client_pause_us = client_pause_us(&scenario, &mut random);
        let chain = |group| (group, GroupCheckers::new(&scenario, &genesis, group));
        World {
            signers: Signers::new(&scenario, genesis.chain()),
            attackers,
            net: Network { delays: scenario.delays(), machines: scenario.machines(), links: BTreeMap::new() },
            load: Workloads {
                clients: Clients::new(&scenario, &genesis),
                client_pause_us,
                operators: SimOperators::new(&scenario, &genesis),
                moves: MoveWorkload::default(),
                reads: ReadWorkload::default(),
                mirrors: Mirrors::default(),
            },
            checks: Checks {
                groups: scenario.possible().map(chain).collect(),
                conservation: Conservation::new(&genesis),
                recorder: Recorder::default(),
                model: Model::default(),
                contracts: ContractModel::default(),
                locking: Locking::default(),
                endings: Endings::default(),
                ownership: Ownership::new(&genesis),
                accountability: Accountability::new(public, scenario.scheme, accusable(&scenario, &places)),
            },
            plan: PlanState::default(),
            recoveries: Recoveries::new(&scenario),
            trace: Trace::new(scenario.possible().map(|group| (group, scenario.adapter(group))).collect()),
            faults: Faults::new(scenario.all_nodes()),
            directory: Arc::new(Directory::first(&genesis)),
            queue: EventQueue::new(scenario.pace()),
            progress: Progress::default(),
            tally: Tally::default(),
            identities,
            scenario,
            genesis,
            random,
            nodes,
            violation: None,
        }
    }

    /// Runs to the end or to the first violated invariant.
    pub(crate) fn run(&mut self) {
        self.note_shape();
        self.adopt_directory();
        self.apply_faults();
        self.begin_plan();
        self.queue.schedule(1_000_000, SimEvent::PeriodicCheck);
        for at in self.attackers.amnesiacs() {
            self.queue.schedule(*AMNESIA_UPTIME_US.start(), SimEvent::Amnesia(at));
        }
        let survives = self.scenario.expects_fork();
        while !self.progress.is_done() && (survives || self.violation.is_none()) {
            let Some(event) = self.queue.advance() else { return };
            self.dispatch(event);
        }
        if self.violation.is_none() && self.plan.unsupported.is_empty() {
            self.final_checks();
        }
    }

    /// Schedules an event for a node. A crash cancels it.
    pub(crate) fn schedule_node(&mut self, us: u64, at: usize, event: NodeEvent) {
        let incarnation = self.nodes.node(at).incarnation;
        self.queue.schedule(us, SimEvent::Node(at, incarnation, event));
    }

    /// Schedules an event for one group of a node. A crash cancels it.
    pub(crate) fn schedule_replica(&mut self, us: u64, at: usize, group: GroupId, event: ReplicaEvent) {
        self.schedule_node(us, at, NodeEvent::Replica(group, event));
    }

    /// Returns the groups that a node hosts, including retired shards.
    pub(crate) fn groups_of(&self, at: usize) -> Vec<GroupId> {
        let groups = self.nodes.get(at).into_iter().flat_map(|node| node.groups.keys().copied());
        groups.filter(|group| self.directory.group(*group).is_some()).collect()
    }

    /// Returns the simulated groups that exist and are not retired.
    pub(crate) fn live_groups(&self) -> Vec<GroupId> {
        self.directory
            .groups()
            .map(|(group, _)| group)
            .filter(|group| self.checks.groups.contains_key(group))
            .collect()
    }

    /// Returns a node's index if it follows the protocol. Checkers ignore all other nodes.
    pub(crate) fn honest_index(&self, id: &NodeId) -> Option<usize> {
        self.identities.index_of(id).filter(|at| self.attackers.is_honest(*at))
    }

    /// Returns the indexes of the honest nodes.
    pub(crate) fn honest(&self) -> impl Iterator<Item = usize> {
        (0..self.nodes.len()).filter(|at| self.attackers.is_honest(*at))
    }

    /// Returns the machine that a node runs on. Faults target machines, so they hit both twins.
    pub(crate) fn home(&self, at: usize) -> usize {
        self.attackers.twins().home(at)
    }

    /// Records the first violation, ignoring the invariants that the scenario leaves unchecked.
    pub(crate) fn record_result(&mut self, verdict: CheckResult) {
        let Err(Failure { promise, mut what }) = verdict else { return };
        if self.violation.is_none() && !self.scenario.unchecked.contains(&promise) {
            if self.scenario.recovers() {
                what += &self.describe_recoveries();
            }
            let (at_ms, events) = (self.queue.now_us() / 1_000, self.trace.newest());
            self.violation = Some(Violation { promise, what, at_ms, events });
        }
    }

    /// Like `record_result`, but names the group in the description if the run has several.
    pub(crate) fn record_group_result(&mut self, group: GroupId, verdict: CheckResult) {
        let several = self.scenario.shards > 1 || self.scenario.root;
        let named = |Failure { promise, what }| Failure { promise, what: format!("group {group}: {what}") };
        self.record_result(if several { verdict.map_err(named) } else { verdict });
    }

    fn dispatch(&mut self, event: SimEvent) {
        match event {
            SimEvent::Node(at, incarnation, event) => {
                match self.net.machines.charge(self.queue.now_us(), self.home(at), &event) {
                    0 => self.dispatch(SimEvent::CpuDone(at, incarnation, event)),
                    us => self.queue.schedule(us, SimEvent::CpuDone(at, incarnation, event)),
                }
            }
            SimEvent::CpuDone(at, incarnation, event) => {
                if self.nodes.node(at).incarnation == incarnation {
                    self.deliver(at, event);
                }
            }
            SimEvent::ClientTick => self.client_tick(),
            SimEvent::ReadTick => self.read_tick(),
            SimEvent::MirrorTick => self.mirror_tick(),
            SimEvent::Probe => self.renew_probes(),
            SimEvent::Read(keys) => self.read_strictly(keys),
            SimEvent::OperatorTick => self.operator_tick(),
            SimEvent::EpochTick => self.epoch_tick(),
            SimEvent::PlanStep => self.plan_step(),
            SimEvent::Heal => {
                self.plan.counts = true;
                self.plan.prediction = self.finish_prediction();
                // A chain that forked as expected cannot recover, so skip the liveness check.
                self.progress.finish_if(self.violation.is_some());
                if !self.progress.is_done() {
                    self.heal();
                }
            }
            SimEvent::InjectFault => self.inject_random_fault(),
            SimEvent::EndFault(number) => {
                self.faults.end(number);
                self.apply_faults();
            }
            SimEvent::Timetable(moment) => self.timetable_event(moment),
            SimEvent::Amnesia(at) => self.forget(at),
            SimEvent::PeriodicCheck => self.periodic_check(),
            SimEvent::Pruning(event) => self.pruning_event(event),
            SimEvent::Signer(home, incarnation, event) => self.signer_event(home, incarnation, event),
            SimEvent::RecoveryTick => self.recovery_tick(),
            SimEvent::Disaster(group) => self.strike(group),
        }
    }

    /// Returns a node's monotonic and wall-clock time.
    pub(crate) fn clocks(&mut self, at: usize) -> Now {
        let skew = self.nodes.node(at).skew_ms.saturating_add(self.faults.skew(self.home(at)));
        let wall_ms = self.queue.wall_ms().saturating_add_signed(skew);
        let now_us = self.queue.now_us();
        let started = self.nodes.node(at).process.as_ref().map_or(now_us, |process| process.started_us);
        Now { tick: Tick(Duration::from_micros(now_us.saturating_sub(started))), wall_ms }
    }

    /// The time since clients and faults started, in the unit of their intervals: microseconds times the run's pace.
    pub(crate) fn paced_us(&self) -> u64 {
        (self.queue.now_us() - self.progress.began_us()) / self.scenario.pace()
    }
}

/// Draws the mean interval between client transactions, in microseconds.
fn client_pause_us(scenario: &Scenario, random: &mut Random) -> u64 {
    if scenario.has_contracts() {
        return crate::workload::contracts::PAUSE_US;
    }
    let drawn_us = [20_000, 40_000, 100_000].get(random.index(3)).copied().unwrap_or(40_000);
    // Transactions take most of a run's CPU time, which runs with epochs spend on more seeds.
    let drawn_us = if scenario.has_epochs() { 3 * drawn_us } else { drawn_us };
    scenario.client_pause_us().unwrap_or(if scenario.recovers() { drawn_us.max(150_000) } else { drawn_us })
}

/// The attackers that may be accused. A signer makes a clone or a restored backup harmless.
fn accusable(scenario: &Scenario, places: &BTreeMap<usize, Attack>) -> BTreeSet<usize> {
    let is_guarded =
        |attack: &Attack| scenario.has_signers() && matches!(attack, Attack::Twin | Attack::Forget);
    places.iter().filter(|(_, attack)| !is_guarded(attack)).map(|(at, _)| *at).collect()
}

fn attackers(scenario: &Scenario, places: &BTreeMap<usize, Attack>, genesis: &Genesis) -> Attackers {
    let of = |(place, attack): (&usize, &Attack)| (*place, scenario.rewriters(*place, *attack, genesis));
    let attackers = Attackers::new(places.iter().map(of).collect(), scenario.seed, scenario.all_nodes());
    if matches!(*scenario.inner_plan(), Plan::Timetable(_)) {
        attackers.initially_honest()
    } else {
        attackers
    }
}

/// Creates a node on machine `home`, not yet started.
fn node(scenario: &Scenario, home: usize, random: &mut Random) -> Node {
    let hosted = |group| Hosted {
        disk: Disk::new(scenario.disks.of(home), matches!(*scenario.inner_plan(), Plan::CrashInPipeline(_))),
        write_ahead: WriteAhead::new(group),
        order: Order::starts(home, None, 0),
        opened_unmarked: false,
    };
    let error_ms =
        scenario.shape().map_or(CLOCK_ERROR_MS, |it| CLOCK_ERROR_MS.min(it.parameters.max_drift_ms / 3));
    let drawn_ms = random.below(2 * error_ms).cast_signed() - error_ms.cast_signed();
    Node {
        incarnation: 0,
        // Timetables and runs that measure have no baseline clock error; only explicit faults skew their clocks.
        skew_ms: if matches!(
            *scenario.inner_plan(),
            Plan::Timetable(_) | Plan::Prospect(_) | Plan::Overload(_) | Plan::Surge(_)
        ) {
            0
        } else {
            drawn_ms
        },
        process: None,
        paused_events: Vec::new(),
        staged: Vec::new(),
        dormant: BTreeMap::new(),
        ledger_writer: LedgerWriter::default(),
        groups: scenario
            .possible()
            .filter(|group| scenario.is_hosted(*group, home))
            .map(|group| (group, hosted(group)))
            .collect(),
    }
}
