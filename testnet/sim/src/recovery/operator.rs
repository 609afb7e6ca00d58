//! The operators during an outage: they survey the nodes, ask the planner, enact its step and wait for the effect.

use super::disasters::Keeps;
use crate::checkers::{CheckResult, Failure, Promise, ensure};
use crate::faults::SimFault;
use crate::scenario::Epochs;
use crate::scenario::Scenario;
use crate::world::World;
use witan_ledger::Store as _;
use witan_ledger::configuration::{Certificate, SignedRecovery, Terms};
use witan_planner::{
    RecoveryPlan, Refusal, Report, Request, Step, is_sealing, is_settled, recover_all, recover_group,
    stalled_groups,
};
use witan_replica::Event;
use witan_types::{Account, Action, Change, ChangeKind, EngineKind, GroupId, NEWEST_PROTOCOL, Recovery};

/// The time from a disaster to the first survey, in microseconds. Delayed messages arrive within it.
const REACTION_US: u64 = 1_200_000;
/// The longest wait for steady reports, as in the CLI; microseconds.
const SETTLING_US: u64 = 5_000_000;
/// The wait for the survivors' last seals from the first survey, as in the CLI; microseconds.
const SEALING_US: u64 = 3_000_000;
/// The wait for an approved change to commit, in microseconds.
const APPROVAL_US: u64 = 15_000_000;
/// The percentage of recoveries that a random fault disturbs once they are approved.
const DISTURBED_PERCENT: u64 = 25;

/// The operators' state during an outage.
#[derive(Debug)]
pub(super) struct Outage {
    pub(super) request: Request,
    /// Whether all nodes hold one verified backup and nothing else, so that the planner must not refuse.
    pub(super) is_consistent: bool,
    pub(super) has_recovered: bool,
    /// The time of the next survey.
    pub(super) survey_us: u64,
    /// The end of the wait for seals.
    pub(super) sealed_us: u64,
    /// The approved recovery, until it has a sealed block.
    pub(super) approved: Option<Box<RecoveryPlan>>,
    pub(super) power_cut: Option<PowerCut>,
}

/// A shard that operators recover alone, because they expect other nodes back.
#[derive(Debug)]
pub(super) struct PowerCut {
    pub(super) group: GroupId,
    /// The nodes that are down with their data intact.
    pub(super) down: Vec<usize>,
}

fn stalled(what: String) -> Failure {
    Failure { promise: Promise::Liveness, what }
}

impl Scenario {
    fn step_alone(&self, reports: &[Report], group: GroupId, request: &Request) -> Result<Step, Refusal> {
        match recover_group(reports, group, request) {
            Err(Refusal::Unwitnessed { .. }) if self.epochs() == Some(Epochs::RecoveringUnwitnessed) => {
                recover_group(reports, group, &Request { force: true, ..request.clone() })
            }
            step => step,
        }
    }
}

impl World {
    pub(super) fn new_outage(&mut self) -> Outage {
        for record in self
            .live_groups()
            .into_iter()
            .filter_map(|it| self.identities.describe_record(&self.directory, it))
            .collect::<Vec<_>>()
        {
            self.note(record);
        }
        self.load.operators.planned = None;
        Outage {
            request: Request { upgrade: self.scenario.uses_generations(), ..Request::default() },
            is_consistent: false,
            has_recovered: false,
            survey_us: self.paced_us() + REACTION_US,
            sealed_us: self.paced_us() + REACTION_US + SEALING_US,
            approved: None,
            power_cut: None,
        }
    }

    /// Takes the operators' next step, and returns whether every group runs.
    pub(super) fn operate(&mut self, outage: &mut Outage) -> Result<bool, Failure> {
        // A leaving shard retires without a quorum, once the others have consumed its farewell.
        if let Some(plan) = outage.approved.take_if(|plan| self.directory.is_retired(plan.recovery.group)) {
            self.note(format!("group {} has retired", plan.recovery.group));
            self.load.operators.planned = None;
        }
        if self.load.operators.planned.as_ref().is_some_and(|change| change.version > self.changes() + 1) {
            self.await_approval(outage);
            return Ok(false);
        }
        if self.await_recovery(outage) || self.paced_us() < outage.survey_us {
            return Ok(false);
        }
        let reports = self.survey();
        let awaits_seals = self.paced_us() < outage.sealed_us && is_sealing(&reports);
        let is_steady = reports.len() == self.present().len() && is_settled(&reports) && !awaits_seals;
        let may_wait = self.paced_us() < outage.survey_us + SETTLING_US;
        if !is_steady && may_wait {
            return Ok(false);
        }
        outage.request.now_ms = self.queue.wall_ms();
        let cut = outage.power_cut.as_ref();
        let step = match cut.map(|it| self.scenario.step_alone(&reports, it.group, &outage.request)) {
            None => self.next_step(&reports, &outage.request),
            Some(step @ Ok(Step::Recover(_) | Step::Upgrade)) if !outage.has_recovered => step,
            Some(step @ Ok(Step::Wait(_))) if may_wait && !outage.has_recovered => step,
            Some(step) => {
                self.end_power_cut(outage, step.err().as_ref());
                return Ok(false);
            }
        };
        match step {
            Ok(Step::Done) => return Ok(true),
            Ok(Step::Wait(reason)) => self.note(format!("the planner waits: {reason}")),
            Ok(Step::Upgrade) => self.approve(Action::Upgrade { protocol: NEWEST_PROTOCOL }),
            Ok(Step::Recover(plan)) => self.enact(outage, plan)?,
            Err(refusal) => self.follow_advice(outage, &refusal)?,
        }
        Ok(false)
    }

    /// Brings the nodes back that were only down, once the damaged shard is recovered or cannot be without them.
    fn end_power_cut(&mut self, outage: &mut Outage, refusal: Option<&Refusal>) {
        let down = outage.power_cut.take().map(|it| it.down).unwrap_or_default();
        self.note(format!("nodes {down:?} return; the planner has refused: {refusal:?}"));
        if outage.has_recovered {
            // A later restore of the network would erase a split transaction.
            self.check_cut(&down);
        }
        let counts = &mut self.recoveries.counts;
        counts.beside_down_nodes += u64::from(outage.has_recovered && !down.is_empty());
        counts.unwitnessed += u64::from(matches!(refusal, Some(Refusal::Unwitnessed { .. })));
        self.recoveries.absent.retain(|at| !down.contains(at));
        self.apply_faults();
        outage.survey_us = self.paced_us() + REACTION_US;
        outage.sealed_us = outage.survey_us + SEALING_US;
    }

    /// Repeats the approvals. Nodes notice a silent loss only after a while, so the root group may turn out to have no
    /// quorum. The command then times out, and the operators run it again.
    fn await_approval(&mut self, outage: &mut Outage) {
        let is_overdue = self.paced_us() > outage.survey_us + APPROVAL_US;
        if is_overdue && stalled_groups(&self.survey()).contains(&GroupId::ROOT) {
            self.note("the root group does not commit the approvals".into());
            (self.load.operators.planned, outage.approved) = (None, None);
        } else {
            self.approve_planned();
        }
    }

    /// Plans as `chain recover --all` does, or sometimes for that group alone, and then possibly with another engine.
    fn next_step(&mut self, reports: &[Report], request: &Request) -> Result<Step, Refusal> {
        match recover_all(reports, request)? {
            Step::Recover(plan) if self.random.chance(40) => {
                let group = plan.recovery.group;
                let engine = self.random.pick(&EngineKind::ALL).filter(|_| self.random.chance(30));
                let engine = engine.map(|it| if group == GroupId::ROOT { it.for_root() } else { it });
                match recover_group(reports, group, &Request { engine, ..request.clone() }) {
                    Err(Refusal::Unwitnessed { .. }) => Ok(Step::Recover(plan)),
                    step => step,
                }
            }
            Step::Recover(plan) => {
                let later = Request {
                    now_ms: request.now_ms + 5_000,
                    proposed: vec![plan.action.clone()],
                    ..request.clone()
                };
                let agrees =
                    matches!(recover_all(reports, &later), Ok(Step::Recover(it)) if it.action == plan.action);
                self.record_result(ensure(Promise::Liveness, agrees, || {
                    "a second operator makes another plan".into()
                }));
                Ok(Step::Recover(plan))
            }
            step => Ok(step),
        }
    }

    fn approve(&mut self, action: Action) {
        self.load.operators.planned =
            Some(Change { version: self.changes() + 2, kind: ChangeKind::Action(action) });
        self.approve_planned();
    }

    fn enact(&mut self, outage: &mut Outage, plan: Box<RecoveryPlan>) -> CheckResult {
        let (Recovery { group, height, .. }, generation) = (&plan.recovery, plan.generation.unwrap_or(0));
        let protocol = self.directory.roster().protocol.max(plan.action.protocol());
        let terms = self.identities.describe_terms(&Terms::of_recovery(&plan.recovery, protocol));
        self.note(format!(
            "operators recover group {group} from block {height}: {terms}, generation {generation}"
        ));
        if *group == GroupId::ROOT {
            self.follow_root_recovery(&plan.recovery, generation);
            self.submit_certificate(&plan)
                .map_err(|why| stalled(format!("the certificate is refused: {why}")))?;
            self.recoveries.counts.replacements += outage.request.replacements.len() as u64;
        } else {
            self.approve(plan.action.clone());
        }
        self.recoveries.counts.during_moves += u64::from(self.directory.active_moves().next().is_some());
        (outage.approved, outage.survey_us) = (Some(plan), self.paced_us());
        if self.random.chance(DISTURBED_PERCENT) {
            for (fault, duration_us) in SimFault::draw(&mut self.random, self.nodes.len()).1 {
                self.note(format!("{fault:?} for {} ms", duration_us / 1_000));
                self.inject(fault, duration_us);
                outage.survey_us = outage.survey_us.max(self.paced_us() + duration_us + REACTION_US);
            }
            self.apply_faults();
        }
        Ok(())
    }

    /// Signs a recovery of the root group, and gives it to all nodes, or only to the one that holds its base.
    fn submit_certificate(&mut self, plan: &RecoveryPlan) -> Result<(), String> {
        let certificate = Certificate { recovery: plan.recovery.clone(), approvals: Vec::new() };
        let mut signed = SignedRecovery { certificate, generation: plan.generation.unwrap_or(0) };
        for key in self.scenario.operator_keys().iter().take(self.genesis.operators.threshold.into()) {
            let signer = Account(key.public());
            let signature = signed.approval(self.genesis.chain(), signer).sign(key).signature;
            signed.certificate.approvals.push((signer, signature));
        }
        signed.certificate.approvals.sort_by_key(|(account, _)| *account);
        let at = self
            .identities
            .index_of(&plan.holder)
            .filter(|at| !self.faults.is_paused(*at))
            .ok_or("its holder is paused")?;
        self.nodes
            .node(at)
            .replica(GroupId::ROOT)
            .ok_or("its holder is down")?
            .check_signed_recovery(&signed)?;
        let mut nodes = if self.scenario.seed.is_multiple_of(3) { vec![at] } else { self.present() };
        nodes.retain(|at| !self.faults.is_paused(*at));
        for at in nodes {
            self.step(at, GroupId::ROOT, Event::RecoverSigned(Box::new(signed.clone())));
        }
        Ok(())
    }

    /// Returns whether the approved recovery still lacks a sealed block. Operators never approve a second one instead.
    fn await_recovery(&mut self, outage: &mut Outage) -> bool {
        let Some(plan) = outage.approved.take() else { return false };
        let Recovery { group, epoch, height, .. } = plan.recovery;
        let first = |at| self.nodes.disk(at, group)?.store.seal(height + 1);
        if self.present().into_iter().filter_map(first).any(|seal| seal.outcome.epoch == epoch) {
            let counts = &mut self.recoveries.counts;
            *(if group == GroupId::ROOT { &mut counts.of_root } else { &mut counts.of_shards }) += 1;
            (outage.has_recovered, outage.survey_us) = (true, outage.survey_us.max(self.paced_us()));
        } else if group == GroupId::ROOT {
            // A crash may have lost the certificate.
            if let Err(why) = self.submit_certificate(&plan) {
                self.note(format!("the certificate is refused: {why}"));
            }
            outage.approved = Some(plan);
        } else if self.directory.imposed(group, epoch).is_some() {
            if self.paced_us() > outage.survey_us {
                self.record_result(self.check_resumption(&plan.recovery, &outage.request));
            }
            outage.approved = Some(plan);
        } else {
            self.note("another change took the recovery's version".into());
        }
        outage.approved.is_some()
    }

    /// Checks that an operator who starts over does not replace a recovery that is under way.
    fn check_resumption(&self, under_way: &Recovery, request: &Request) -> CheckResult {
        let reports = self.survey();
        let is_known = reports.len() == self.present().len()
            && reports
                .iter()
                .all(|it| it.group(under_way.group).is_some_and(|it| it.epoch == under_way.epoch));
        match recover_all(&reports, &Request { now_ms: self.queue.wall_ms(), ..request.clone() }) {
            Ok(Step::Recover(plan))
                if is_known && is_settled(&reports) && plan.recovery.group == under_way.group =>
            {
                Err(stalled(format!("the planner would recover group {} again", under_way.group)))
            }
            _ => Ok(()),
        }
    }

    /// Does what a refusal advises. The last resort is to restore the whole network.
    fn follow_advice(&mut self, outage: &mut Outage, refusal: &Refusal) -> CheckResult {
        self.note(format!("the planner refuses: {refusal:?}"));
        match *refusal {
            Refusal::NeedsUpgrade { .. } if !outage.request.upgrade => outage.request.upgrade = true,
            // Surviving logs have revived the root group, so no recovery seats the replacement.
            Refusal::Invalid(ref why)
                if why.starts_with("every group has a quorum") && !outage.is_consistent =>
            {
                outage.request.replacements.clear();
            }
            Refusal::NoMembers(group) if group != GroupId::ROOT => {
                let validators = self.directory.roster().validators.iter();
                let is_present =
                    |node| self.identities.index_of(node).is_some_and(|at| self.present().contains(&at));
                let places: Vec<_> =
                    validators.filter(|it| is_present(&it.validator.node)).map(|it| it.place).collect();
                if self.directory.roster().members(group).map(|it| it.place).eq(places.iter().copied()) {
                    self.install_keys();
                    outage.survey_us = self.paced_us() + REACTION_US;
                } else {
                    self.approve(Action::SetMembers { group, places });
                }
            }
            Refusal::InconsistentCut { .. }
            | Refusal::DroppedInput { .. }
            | Refusal::Incomplete(_)
            | Refusal::NoMembers(_)
                if !outage.is_consistent =>
            {
                self.recoveries.counts.refused_cuts +=
                    u64::from(matches!(refusal, Refusal::InconsistentCut { .. }));
                let backup = self.draw_backup().ok_or_else(|| stalled("no backup is left".into()))?;
                *outage = self.restore_network(&backup, Keeps::Markers);
            }
            // As docs/recovery.md says, if a restored shard has no member left.
            Refusal::Incomplete(ref gap)
                if gap.contains("node.follow")
                    && self.present().iter().any(|at| !self.recoveries.full_hosts.contains(at)) =>
            {
                for at in self.present() {
                    if self.recoveries.full_hosts.insert(at) && self.nodes.node(at).process.is_some() {
                        self.crash(at);
                    }
                }
                self.restart_stopped();
                outage.survey_us = self.paced_us() + REACTION_US;
            }
            _ => return Err(stalled(format!("the planner finds no way out: {refusal}"))),
        }
        Ok(())
    }
}
