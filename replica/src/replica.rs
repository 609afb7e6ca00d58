//! The replica's step function, which connects an engine to the pipeline.

mod branches;
mod certificates;
mod epochs;
mod inspection;
mod lazy;
mod open;
mod recovery;
mod remote;
mod views;

pub(crate) use open::open_member_with;
#[expect(deprecated, reason = "released paths")]
pub use open::{Open, Opened, open_group, open_group_screened, open_member};

use crate::branch::Discounted;
use crate::commit::Lazy;
use crate::context::Step;
use crate::deferred::Deferred;
use crate::eligibility::{Facts, Position};
use crate::engine::{EngineInput as Input, EngineOutputs, Running, Startup};
use crate::event::{Class, Effects, Event, Now, Source, Timer, WriteSeq};
use crate::faults::PlantedFault;
use crate::inspection::Inspection;
use crate::log_head::Standing;
use crate::message::Message;
use crate::peers::HEARTBEAT;
use crate::pipeline::Pipeline;
use crate::signing::SigningLog;
use crate::verify::{Content, MessageVerifier, VerifiedMessage};
use crate::window::{Backlog, Presence};
use std::collections::{BTreeMap, VecDeque};
use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;
use witan_consensus::engine::{Engine, EngineStatus, Outputs, Seq, Setup};
use witan_consensus::guard::Request;
use witan_ledger::configuration::{Certificate, SignedRecovery};
use witan_ledger::directory::GroupEntry;
use witan_ledger::{LedgerError, Origin, ProofWindow, Store};
use witan_types::{
    Contents, EngineKind, Epoch, GroupId, Header, Height, IdentifiedTransaction, LogId, NodeId, Outcome,
    PublicKey, TxId, ValidatorIndex, View,
};

/// A snapshot of a group's status on this node.
#[derive(Clone, Debug)]
pub struct GroupStatus {
    /// The group's ID.
    pub group: GroupId,
    /// The group's consensus engine.
    pub engine: EngineKind,
    /// The header of the latest executed block.
    pub tip: Header,
    /// The execution result of that block.
    pub outcome: Outcome,
    /// The latest sealed height.
    pub sealed: Height,
    /// The engine's status, if this node runs the engine.
    pub consensus: Option<EngineStatus>,
    /// The number of transactions in the mempool.
    pub mempool_count: usize,
    /// The total size of those transactions, in bytes.
    pub mempool_bytes: usize,
    /// The reachable voting validators, including this node if it votes.
    pub connected_validators: Vec<ValidatorIndex>,
    /// The number of members that a block needs.
    pub quorum: usize,
    /// Whether the group can produce blocks: this node reaches a quorum or, if it is not a validator, a
    /// validator reports reaching one.
    pub has_quorum: bool,
    /// Whether that quorum also appears to be on this node's chain: in the last few seconds, a block was sealed here or
    /// the quorum reported the same sealed height.
    pub is_in_touch: bool,
    /// The highest sealed height that at least one honest validator has, according to heartbeats.
    pub sealed_elsewhere: Height,
    /// Whether a fork was detected: a quorum sealed a chain that conflicts with this node's sealed chain.
    /// Members have lost their votes or are Byzantine.
    pub contradicted: bool,
    /// Whether this node has suspended consensus until its disk catches up.
    pub waits_for_disk: bool,
    /// Whether there is pending work that needs a block.
    pub has_work: bool,
    /// Time until the current view times out, if this node votes and the view timer is running.
    pub next_timeout: Option<Duration>,
    /// Each other validator's clock offset from this node, in milliseconds, according to recent heartbeats.
    pub clocks_ahead_ms: Vec<(ValidatorIndex, i64)>,
    /// The other validators whose heartbeats arrive, whether or not they vote.
    pub responsive_validators: Vec<ValidatorIndex>,
    /// The epoch that this replica runs. The validator indices above refer to its members.
    pub epoch: Arc<GroupEntry>,
    /// That epoch's protocol version.
    pub protocol: u32,
    /// This node's part in the latest epoch that it knows.
    pub standing: Standing,
    /// The log ID under which this node can vote in a new epoch, if it has a validator key.
    pub log: Option<LogId>,
    /// The latest sealed view, under primary-backup.
    pub view: Option<View>,
    /// The highest epoch that this node runs, or its signer has signed in, or holds a certificate for. It outlives a restore.
    pub highest_epoch: Epoch,
    /// The group's highest generation that this node knows of, even from a certificate alone.
    pub generation: u32,
    /// The validator keys that this node holds.
    pub keys: Vec<PublicKey>,
    /// The last block that a recovery kept, if this ledger has sealed blocks that it discarded. It is 0 for the shards of a
    /// node whose root ledger hides their recoveries. The replica then neither votes nor serves, and neither may its host.
    pub abandoned: Option<Height>,
    /// For each group, the sent messages that it has acknowledged in envelopes that wait in the inbox or the consensus log.
    pub waiting_acks: BTreeMap<GroupId, u64>,
    /// For each group, the number of messages that it has sent, according to those envelopes.
    pub waiting_messages: BTreeMap<GroupId, u64>,
    /// Whether this node has suspended consensus because its log depends on a block that another group's recovery dropped.
    pub has_outdated_log: bool,
    /// The shards that have lost blocks on which this one has acted, until operators repair their channels.
    pub broken_channels: Vec<GroupId>,
    /// The recovered shards whose channels this node cannot check, because it lacks the blocks that consumed them.
    pub unverified_channels: Vec<GroupId>,
    /// Whether the root group's members have passed a recovery that this ledger lacks.
    pub lacks_recovery: bool,
    /// The time of the first block after the root group's latest recovery, unless it is pruned.
    pub recovered_at_ms: Option<u64>,
    /// Whether this member cannot sign, because its remote signer is unreachable, lacks its key, is in a later epoch, or
    /// has refused a statement since the group's last block while another is due.
    pub lacks_signer: bool,
    /// Whether it lacks its signer for one of the last two reasons, which a later epoch ends.
    pub is_refused: bool,
    /// The longest wait of a transaction that this node must forward, sampled once a second. Parking restarts the wait.
    pub backlog_age: Duration,
}

/// The host's interface to a replica, independent of the engine type.
pub trait Group: Send + Debug {
    /// Processes one event and returns the effects for the host to apply.
    fn step(&mut self, now: Now, event: Event) -> Effects;
    /// Returns the current status.
    fn status(&self, now: Now) -> GroupStatus;
    /// Returns the state trees of the latest blocks, for building proofs on another thread.
    fn proofs(&self) -> ProofWindow;
    /// Whether the transaction is in the mempool, is waiting for other groups, or was executed and has not
    /// expired. A caller that finds no receipt on disk can use this to tell that one is still to come.
    fn is_pending(&self, id: &TxId) -> bool;
    /// Whether any outgoing message is waiting for its consensus records to become durable.
    fn holds_back(&self) -> bool;
    /// The node IDs of the current epoch's members, if they may differ from those of genesis.
    fn members(&self) -> Option<&[NodeId]> {
        None
    }
    /// Checks whether [`Event::Recover`] would accept a certificate.
    ///
    /// # Errors
    /// The reason, as a sentence for users.
    fn check_recovery(&self, _certificate: &Certificate) -> Result<(), String> {
        Err("this group cannot be recovered".into())
    }
    /// Checks whether [`Event::RecoverSigned`] would accept a recovery.
    ///
    /// # Errors
    /// The reason, as a sentence for users.
    fn check_signed_recovery(&self, _recovery: &SignedRecovery) -> Result<(), String> {
        Err("this group cannot be recovered".into())
    }
    /// Whether [`GroupStatus::abandoned`] is set.
    fn is_abandoned(&self) -> bool {
        false
    }
    /// For the root group: whether this node cannot learn which of its shards' blocks a recovery has discarded.
    fn hides_shard_recoveries(&self) -> bool {
        self.is_abandoned()
    }
    /// The findings from which the host decides whether this node votes in the group and serves it.
    fn facts(&self) -> Facts {
        Facts {
            is_abandoned: self.is_abandoned(),
            hides_shard_recoveries: self.hides_shard_recoveries(),
            position: Position::CaughtUp,
            has_engine: true,
            ..Facts::default()
        }
    }
    /// The peers that count toward no quorum. The root group's replica knows them for all groups, hosted or not.
    fn discounted(&self) -> Arc<Discounted> {
        Arc::default()
    }
    /// The epoch from which on this member's consensus log has lost no record, if that is known.
    fn log_unbroken_since(&self) -> Option<Epoch> {
        None
    }
    /// Whether news of a block is delayed or may be, which [`Event::Awaited`] prevents.
    fn may_delay_news(&self) -> bool {
        false
    }
    /// The state from which the host serves reads and schedules across shards, unless the ledger must not be served.
    fn inspect(&self) -> Option<Inspection<'_>> {
        None
    }
    /// The report for the host's [admission window](crate::window).
    fn backlog(&self) -> Option<Backlog> {
        None
    }
    /// The state of a submitted transaction, for the same purpose.
    fn presence(&self, _tx: &IdentifiedTransaction) -> Option<Presence> {
        None
    }
    /// The statements that wait for the remote signer, in the order in which it must get them. Each stays listed until its
    /// [`Event::Signed`], or until it is no longer needed.
    fn unsigned(&self) -> Vec<Request> {
        Vec::new()
    }
}

/// The state machine of one consensus group on one node. `E` runs the epochs of its kind, and the built-in engines
/// run all others.
#[derive(Debug)]
pub struct Replica<E: Engine, S: Store> {
    engine: Option<Running<E>>,
    custom: Option<open::CustomStart<E>>,
    /// The engine's recovery state, while it waits for screening or for missing blocks.
    startup: Option<Startup>,
    pipeline: Pipeline<S>,
    log: SigningLog,
    /// A copy of the host's verifier, for deferred messages.
    verifier: MessageVerifier,
    deferred: Deferred,
    boundary: epochs::Boundary,
    views: views::Views,
    certificates: certificates::Certificates,
    branches: branches::Branches,
    remote: remote::Remote,
}

impl<E: Engine + Send, S: Store + Send> Replica<E, S> {
    fn on_event(&mut self, step: &mut Step, event: Event) {
        match event {
            Event::Message(source, message) => self.on_message(step, source, message),
            Event::Submit(ticket, list) => {
                self.pipeline.on_submit(
                    step,
                    ticket,
                    list.into_iter().map(|tx| (Origin::Local, tx)).collect(),
                );
            }
            Event::SubmitFrom(ticket, list) => self.pipeline.on_submit(step, ticket, list),
            Event::Timer(timer) => self.on_timer(step, timer),
            Event::Durable(seq) => self.on_records_durable(step, seq),
            Event::BatchesDurable(number) => self.pipeline.on_batches_durable(step, number),
            Event::Written(seq) => {
                self.pipeline.on_written(step, seq);
                if self.pipeline.context().mutant.is(PlantedFault::StableAtWritten) {
                    self.on_ledger_durable(step, seq);
                }
                self.pipeline.resume(step);
            }
            Event::LedgerDurable(seq) => self.on_ledger_durable(step, seq),
            Event::PeerUp(node) => {
                self.pipeline.on_peer_up(step, node);
                self.forget_announcements(&node);
                self.announce_recovery(step, node);
            }
            Event::PeerDown(node) => {
                self.pipeline.on_peer_down(step, &node);
                self.forget_branch(&node);
                self.forget_announcements(&node);
                self.drive(step, self.pipeline.context().members.index_of(&node).map(Input::Disconnected));
            }
            Event::PeerProtocol(node, protocol) => self.on_peer_protocol(step, node, protocol),
            Event::PeerCollects(node) => self.pipeline.on_peer_collects(node),
            Event::Discount(discounted) => self.set_discounted(discounted),
            Event::WasAbandoned => self.branches.lost = self.pipeline.abandoned().or(Some(0)),
            Event::ShardWasAbandoned => self.branches.doubts_shards |= self.is_shut_out(),
            Event::RootSealed(height) => self.views.root_sealed = height,
            Event::RequestFailed(node) => self.pipeline.on_request_failed(step, &node),
            Event::Envelope(envelope) => self.pipeline.on_envelope(envelope),
            Event::Round(round) => self.pipeline.set_round(round),
            Event::Schedule(schedule) => self.pipeline.on_schedule(schedule),
            Event::Signatures(cache) => self.pipeline.set_signatures(cache),
            Event::Workers(workers) => self.pipeline.set_workers(workers),
            Event::Awaited(node) => self.pipeline.on_awaited(step, Some(node)),
            Event::SealAwaited(height) => self.pipeline.on_seal_awaited(height),
            Event::Signer(signer) => self.on_signer(signer),
            Event::Signed(answers) => self.on_signed(step, answers),
            Event::Stretch(factor) => self.pipeline.set_stretch(factor),
            Event::PauseVoting(is_paused) => self.pipeline.set_paused(is_paused),
            Event::PeerPruned(node, floor) => self.pipeline.on_peer_pruned(&node, floor),
            Event::HoldBlockSync(is_held) => self.pipeline.hold_block_sync(is_held),
            Event::Directory(directory) => self.set_directory(step, directory),
            Event::Upgradable(protocol) => self.pipeline.set_upgradable(protocol),
            Event::LowSpace(space) => self.pipeline.set_low_space(space),
            Event::Rejoin => self.on_rejoin(step),
            Event::Recover(certificate) => self.on_certificate((*certificate).into()),
            Event::RecoverSigned(recovery) => self.on_certificate(*recovery),
            Event::RootAbandoned(is_abandoned) => self.pipeline.set_root_abandoned(is_abandoned),
            Event::EpochSealed(epoch) => self.boundary.sealed_in_root = Some(epoch),
            Event::NeverSigned => self.log.confirm(),
            Event::RootLogLost => self.on_root_log_lost(),
            Event::Retired => self.pipeline.on_retired(step),
            Event::Leaving => {
                self.pipeline.on_shutdown(step);
                self.drive(step, [Input::Leaving]);
            }
        }
    }

    fn on_message(&mut self, step: &mut Step, source: Source, message: VerifiedMessage) {
        // A response verified against another group's committee proves nothing here, so the request failed.
        if message.group() != self.pipeline.context().members.instance().group {
            return self.pipeline.on_request_failed(step, &source.node());
        }
        if let Source::Request(node, ticket) = source {
            let response = match &message.content {
                Content::Branch(_) => Message::Branch(self.branches.own.clone()),
                request => self.pipeline.respond(step.now, node, request),
            };
            step.effects.replies.push((ticket, response));
        }
        let is_stale = message.epoch != self.pipeline.context().members.instance().epoch;
        match message.content {
            Content::Branch(branch) => self.on_branch(step, source.node(), branch),
            Content::Early(early) => self.defer(*early),
            Content::Recovery(recovery, seal) => {
                self.on_peer_certificate(step, source.node(), *recovery, seal.as_deref())
            }
            Content::Engine(..) | Content::Batch(_) if is_stale => {}
            Content::Plain(plain)
                if is_stale && (plain.is_epoch_bound() || matches!(*plain, Message::SealedHeader(_))) => {}
            Content::Engine(..) if self.pipeline.is_suspended() => {}
            Content::Engine(message, blocks) => {
                self.pipeline.validator().set_verified(blocks);
                self.drive(step, [Input::Message(message)]);
                self.pipeline.validator().set_verified(Vec::new());
            }
            other => {
                let ahead = self.pipeline.on_message(step, source, (other, message.arrival));
                self.drive(step, ahead.map(Input::Ahead));
            }
        }
    }

    fn on_timer(&mut self, step: &mut Step, timer: Timer) {
        match timer {
            // The engine is receiving no messages, so a timeout would not mean that the view failed.
            Timer::Engine(_) if self.pipeline.is_suspended() => {
                step.effects.timers.push((timer, 2 * HEARTBEAT))
            }
            Timer::Engine(bytes) => self.drive(step, [Input::Timeout(bytes)]),
            Timer::Heartbeat => {
                self.pipeline.on_timer(step, &timer);
                self.enrol(step);
                self.compare_branches(step);
                self.offer_certificates(step);
            }
            Timer::Revalidate => {
                for block in self.pipeline.validator().take_too_early() {
                    let validated = self.pipeline.validate(step, block);
                    self.drive(step, validated.map(|(id, verdict)| Input::Validated(id, verdict)));
                }
            }
            Timer::Remind => {
                self.pipeline.remind(step, self.engine.as_ref().and_then(|it| it.get().status().leader));
            }
            Timer::Pause | Timer::Shares => self.pipeline.on_lazy_timer(&timer, self.has_undecided()),
            other => self.pipeline.on_timer(step, &other),
        }
    }

    fn on_records_durable(&mut self, step: &mut Step, seq: Seq) {
        if self.log.on_durable(seq) {
            self.enrol(step);
        }
        // A record of an earlier epoch says nothing about this one.
        if seq > self.log.head().start {
            self.pipeline.on_records_durable(step);
            self.drive(step, [Input::Durable(seq)]);
        }
    }

    fn on_ledger_durable(&mut self, step: &mut Step, seq: WriteSeq) {
        let stable = self.pipeline.on_ledger_durable(step, seq);
        if let Some(height) = stable.last().map(|sealed| sealed.header.height) {
            self.boundary.stable = height;
            self.drive(step, stable.into_iter().map(Input::Stable));
            self.start_waiting_engine(step, height);
        }
    }

    /// Runs after every event: informs the engine of pending work, proposes if a block is due, and releases
    /// messages whose records are durable.
    fn finish_step(&mut self, step: &mut Step) {
        if step.effects.signed_before.is_some() {
            self.log.lose();
        }
        self.cross_boundary(step);
        self.log.reserve(self.pipeline.sealed(), &self.pipeline.context().directory);
        if let Some(stable) = self.pipeline.pass_screening() {
            self.log.confirm();
            self.start_waiting_engine(step, stable);
        }
        self.follow_view(step);
        self.replay_deferred(step);
        self.run_engine(step);
        self.flush_lazy(step);
        // The engine may have decided a block meanwhile.
        step.effects.needs_schedule |= self.pipeline.needs_schedule(step.now);
        self.pipeline.await_seal(step);
        self.pipeline.review_refusal(step.now);
        let settled = self.engine.as_ref().map(|engine| engine.get().settled()).unwrap_or_default();
        self.pipeline.context().members.triage().advance(self.pipeline.sealed(), settled);
        self.report_suspects(step);
        self.publish_directory(step);
        self.update_branch(step);
        if self.branches.doubts_shards {
            // A recovery that takes this node back goes on to its shards before the next heartbeat.
            self.judge_shards();
        }
        self.store_head(step);
        self.pipeline.update_position(step.now);
        if self.pipeline.abandoned().is_some() {
            let Effects { send, relays, gossip, enrolment, report, .. } = &mut step.effects;
            (*send, *relays, *gossip, *enrolment, *report) = Default::default();
        }
        step.tag(self.pipeline.context().members.instance().epoch);
    }

    fn run_engine(&mut self, step: &mut Step) {
        step.effects.needs_schedule = self.pipeline.needs_schedule(step.now);
        let Some(engine) = self.engine.as_mut().map(Running::get_mut) else {
            return self.pipeline.set_due_timer(step);
        };
        if !self.pipeline.context().members.is_bft() {
            let status = engine.status();
            self.pipeline.on_leader(step, status.view, status.leader);
        }
        if step.effects.needs_schedule {
            // The host answers at once, and that step goes on.
            return step.effects.send.extend(engine.released());
        }
        let pending = self.pipeline.is_block_overdue(step);
        let collectors = self.pipeline.context().members.collectors();
        let changes = [
            engine.collectors_changed(collectors).then_some(Input::Collectors(collectors)),
            engine.pending_changed(pending).then_some(Input::Pending(pending)),
        ];
        self.drive(step, changes.into_iter().flatten());
        let proposal = self.pipeline.propose(step);
        self.drive(step, proposal.map(|(turn, draft)| Input::Payload(turn, draft)));
        self.pipeline.set_due_timer(step);
        self.pipeline.set_reminder(step);
        step.effects.send.extend(self.engine.iter_mut().flat_map(|engine| engine.get_mut().released()));
    }

    /// Feeds inputs to the engine in order and applies its outputs, which may queue further inputs.
    fn drive(&mut self, step: &mut Step, inputs: impl IntoIterator<Item = Input>) {
        let mut inputs: VecDeque<Input> = inputs.into_iter().collect();
        while let (Some(input), Some(engine)) = (inputs.pop_front(), &mut self.engine) {
            let outputs = engine.get_mut().step(step.now.tick, input);
            inputs.extend(self.apply(step, outputs));
        }
    }

    /// Applies the engine's outputs, and returns the validation results for it.
    fn apply(&mut self, step: &mut Step, outputs: EngineOutputs) -> Vec<Input> {
        let effects = &mut step.effects;
        outputs.persist.last().into_iter().for_each(|(seq, _)| self.log.on_recorded(*seq));
        effects.persist.extend(outputs.persist);
        effects.truncate = effects.truncate.max(outputs.truncate);
        effects.timers.extend(outputs.timers);
        self.pipeline.on_logged(outputs.recorded);
        let validated = outputs.validate.into_iter().filter_map(|block| self.pipeline.validate(step, block));
        let inputs = validated.map(|(id, verdict)| Input::Validated(id, verdict)).collect();
        if outputs.has_new_notices && self.pipeline.lazy().is_some() {
            Lazy::on_decided(step);
        }
        for block in outputs.decided {
            self.pipeline.on_decided(step, block);
        }
        if let Some(turn) = outputs.want {
            self.pipeline.on_turn(step.now, turn);
        }
        if let Some(height) = outputs.behind {
            self.pipeline.on_behind(step, height);
        }
        step.effects.accuse.extend(outputs.accuse);
        inputs
    }

    /// Starts the engine on a ledger that is sealed and durable up to `sealed`, unless screening is in progress
    /// or the ledger ends below the height that the records depend on (for example after a damaged ledger was
    /// removed). This member's earlier votes may concern the missing blocks, so it must first fetch them.
    fn start_engine(
        &mut self,
        step: &mut Step,
        sealed: Height,
        open: impl FnOnce(Setup, Vec<(Seq, E::Record)>) -> (E, Outputs<E>),
    ) -> Result<(), LedgerError> {
        let cx = self.pipeline.context();
        let may_start = |startup: &mut Startup| {
            sealed >= startup.records.stable
                && !self.pipeline.is_screening()
                && !Startup::is_overtaken_by_pruning(cx, sealed)
        };
        let Some(startup) = self.startup.take_if(may_start) else { return Ok(()) };
        let Some(launch) = startup.launch(cx, step.now.tick, sealed)? else { return Ok(()) };
        let open = |setup, records| match &self.custom {
            Some(custom) => custom.0(setup, records),
            None => open(setup, records),
        };
        let (engine, outputs) = Running::start(cx.members.entry().engine, launch, open);
        self.engine = Some(engine);
        self.pipeline.on_engine_started();
        let inputs = self.apply(step, outputs);
        self.drive(step, inputs);
        self.sign_leftovers(step);
        Ok(())
    }

    fn start_waiting_engine(&mut self, step: &mut Step, sealed: Height) {
        let started = self.start_engine(step, sealed, E::open);
        assert!(started.is_ok(), "a sealed block that was just written is missing: {started:?}");
    }
}

impl<E: Engine + Send, S: Store + Send> Group for Replica<E, S> {
    fn step(&mut self, now: Now, event: Event) -> Effects {
        let mut step = Step::new(now);
        self.on_event(&mut step, event);
        self.finish_step(&mut step);
        if self.pipeline.is_paused() {
            // To peers this looks like message loss, which is safe under every engine.
            step.effects.send.retain(|outgoing| outgoing.class != Class::Consensus);
        }
        step.effects
    }

    fn status(&self, now: Now) -> GroupStatus {
        let (pipeline, cx) = (&self.pipeline, self.pipeline.context());
        let (voters, quorum) = (pipeline.voters(now), cx.members.deciding_quorum());
        let has_quorum = (voters.len() >= quorum || pipeline.is_quorum_reported(now)) && !self.is_abandoned();
        let listed = cx.directory.generation(cx.members.instance().group);
        GroupStatus {
            group: cx.members.instance().group,
            engine: cx.members.entry().engine,
            tip: cx.ledger.tip().clone(),
            outcome: cx.ledger.tip_outcome().clone(),
            sealed: pipeline.sealed(),
            consensus: self.engine.as_ref().map(|engine| engine.get().status()),
            mempool_count: pipeline.mempool().len(),
            mempool_bytes: pipeline.mempool().bytes(),
            has_quorum,
            is_in_touch: has_quorum && pipeline.is_confirmed(now),
            connected_validators: voters,
            quorum,
            sealed_elsewhere: cx.peers.sealed_elsewhere(&cx.members),
            contradicted: pipeline.has_forked() || self.is_abandoned(),
            waits_for_disk: pipeline.is_overloaded(),
            has_work: pipeline.has_work(now),
            next_timeout: self.engine.as_ref().and_then(|engine| engine.get().next_timeout(now.tick)),
            clocks_ahead_ms: cx.peers.clock_offsets_ms(now, &cx.members),
            responsive_validators: cx.peers.responsive(now, &cx.members),
            epoch: Arc::clone(cx.members.entry()),
            protocol: cx.members.terms().protocol,
            standing: self.standing(),
            log: self.log.offered_id(cx.members.instance().epoch),
            view: cx.members.view(),
            highest_epoch: self
                .log
                .head()
                .highest_epoch()
                .max(cx.members.instance().epoch)
                .max(self.remote.epoch),
            generation: listed
                .max(cx.ledger.generation())
                .max(self.log.recovery().map_or(0, |it| it.generation)),
            keys: self.log.public_keys(),
            abandoned: pipeline.abandoned(),
            waiting_acks: pipeline.waiting(|it| it.consumed),
            waiting_messages: pipeline.waiting(Contents::next),
            has_outdated_log: pipeline.has_outdated_log(),
            broken_channels: pipeline.broken_channels(),
            unverified_channels: pipeline.unverified_channels(),
            lacks_recovery: self.members_left_at().is_some(),
            recovered_at_ms: self.branches.recovered_at_ms,
            lacks_signer: pipeline.cannot_sign(),
            is_refused: pipeline.is_refused(),
            backlog_age: pipeline.backlog_age(),
        }
    }

    fn proofs(&self) -> ProofWindow {
        self.pipeline.context().ledger.proofs()
    }

    fn is_pending(&self, id: &TxId) -> bool {
        !self.is_abandoned()
            && (self.pipeline.mempool().contains(id) || self.pipeline.context().ledger.remembers(id))
    }

    fn backlog(&self) -> Option<Backlog> {
        Some(self.pipeline.backlog())
    }

    fn presence(&self, tx: &IdentifiedTransaction) -> Option<Presence> {
        Some(self.pipeline.presence(tx))
    }

    fn holds_back(&self) -> bool {
        self.engine.as_ref().is_some_and(|engine| engine.get().holds_back())
    }

    fn members(&self) -> Option<&[NodeId]> {
        Some(self.pipeline.context().members.nodes())
    }

    fn check_recovery(&self, certificate: &Certificate) -> Result<(), String> {
        self.check_certificate(&certificate.clone().into())
    }

    fn check_signed_recovery(&self, recovery: &SignedRecovery) -> Result<(), String> {
        self.check_certificate(recovery)
    }

    fn is_abandoned(&self) -> bool {
        self.pipeline.abandoned().is_some()
    }

    fn hides_shard_recoveries(&self) -> bool {
        self.is_abandoned() || self.branches.doubts_shards
    }

    fn facts(&self) -> Facts {
        Facts { hides_shard_recoveries: self.hides_shard_recoveries(), ..self.pipeline.facts() }
    }

    fn discounted(&self) -> Arc<Discounted> {
        Arc::clone(&self.branches.discounted)
    }

    fn log_unbroken_since(&self) -> Option<Epoch> {
        self.log.unbroken_since()
    }

    fn may_delay_news(&self) -> bool {
        self.pipeline.lazy().is_some_and(|lazy| lazy.has_shares() || self.has_undecided())
    }

    fn inspect(&self) -> Option<Inspection<'_>> {
        self.inspection()
    }

    fn unsigned(&self) -> Vec<Request> {
        self.requests()
    }
}
