//! The faults of runs with epochs: validators that lose their disk, and envelopes forged with retired keys.

use super::SimFault;
use crate::checkers::WriteAhead;
use crate::report::EpochCounts;
use crate::report::trace::TraceEvent;
use crate::scenario::Epochs;
use crate::scenario::Scenario;
use crate::scenario::plan::Plan;
use crate::world::{Delivery, Packet, ReplicaEvent, SimEvent, World};
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;
use witan_ledger::Directory;
use witan_ledger::configuration::Member;
use witan_replica::{Message, Standing};
use witan_types::envelope::Contents;
use witan_types::{
    Action, ChangeKind, Envelope, Epoch, GroupId, Outcome, QuorumSignatures, Seal, SealShare, ValidatorIndex,
    merkle_list,
};

/// The interval between rounds of these faults, in microseconds.
const PAUSE_US: RangeInclusive<u64> = 100_000..=700_000;
/// The downtime of a node that loses its disk, in microseconds.
const DOWN_US: RangeInclusive<u64> = 10_000..=500_000;
/// The percentage of rounds in which a disk is lost, if the fault bound allows it.
const LOSS_PERCENT: u64 = 15;
/// The maximum number of lost disks in a run. The root group limits how often a validator may rejoin.
const MAX_LOSSES: u64 = 3;

/// The state of these faults.
#[derive(Debug, Default)]
pub(crate) struct EpochFaults {
    pub(crate) counts: EpochCounts,
    last_victim: Option<usize>,
    /// The epoch and view of each node's latest failure report in each group.
    pub(crate) reports: BTreeMap<(usize, GroupId), (Epoch, u64)>,
}

impl Scenario {
    fn has_fault_budget(&self, directory: &Directory) -> bool {
        match self.epochs() {
            Some(Epochs::Failover) => directory.groups().all(|(_, entry)| entry.committee.max_faulty() > 0),
            _ => self.attackers().len() < self.tolerance(),
        }
    }
}

impl World {
    /// Asks lost validators to rejoin and, until the faults end, may lose a disk or forge an envelope.
    pub(crate) fn epoch_tick(&mut self) {
        let pause = self.random.within(PAUSE_US);
        self.queue.schedule(pause, SimEvent::EpochTick);
        for at in self.honest().collect::<Vec<_>>() {
            for group in self.live_groups() {
                if self.nodes.status(at, group).is_some_and(|status| status.standing == Standing::Lost) {
                    self.check_really_lost(at, group);
                    self.schedule_replica(500, at, group, ReplicaEvent::Rejoin);
                }
            }
        }
        let is_random = matches!(*self.scenario.inner_plan(), Plan::Drawn | Plan::Pruning(_));
        if is_random && !self.progress.is_healed() && !self.progress.is_settling() {
            self.forge_retired_envelope();
            if self.random.chance(LOSS_PERCENT) && self.tolerates_loss() {
                self.draw_victim().into_iter().for_each(|at| self.lose_disk(at));
            }
        }
    }

    /// Whether every running epoch can do without one more member.
    fn tolerates_loss(&self) -> bool {
        let is_intact = |(group, chain): (&GroupId, &crate::checkers::group::GroupCheckers)| {
            let Some(record) = self.directory.record(*group).filter(|_| !self.directory.is_retired(*group))
            else {
                return true;
            };
            let before = chain.epochs.terms(Epoch(record.terms.epoch().0 - 1)).filter(|_| !record.is_open);
            before.into_iter().chain([&record.terms]).all(|terms| self.member_without_log(terms).is_none())
        };
        // A node whose ledger was wiped may depend on the victim's copy.
        let hosted = self.nodes.iter().flat_map(|node| &node.groups);
        let mut disks =
            hosted.filter(|(group, _)| !self.directory.is_retired(**group)).map(|(_, hosted)| &hosted.disk);
        self.plan.epoch_faults.counts.lost_disks < MAX_LOSSES
            && self.scenario.has_fault_budget(&self.directory)
            && disks.all(|disk| disk.durable_sealed_tip() >= disk.stable)
            && self.checks.groups.iter().all(is_intact)
            && !self.is_removing_from_a_view()
    }

    /// A removed validator leaves a primary-backup shard without a successor, so it counts as a failure there.
    fn is_removing_from_a_view(&self) -> bool {
        let planned = self.load.operators.planned.as_ref().map(|change| &change.kind);
        let is_removed = |member: &Member| {
            matches!(planned, Some(ChangeKind::Action(Action::RemoveValidator { place, .. })) if *place == member.place)
                || self.directory.roster().validators.iter().all(|it| it.place != member.place)
        };
        self.checks
            .epochs_with_views(&self.directory)
            .any(|terms| terms.record.members.iter().any(is_removed))
    }

    /// Whether a primary-backup shard may depend on a node's disk alone: it is the last of its view or has asked to be, or the
    /// others may lack the block that they need to take over.
    fn is_indispensable(&self, at: usize, group: GroupId) -> bool {
        let Some((record, chain)) = self.directory.record(group).zip(self.checks.groups.get(&group)) else {
            return false;
        };
        let (epoch, running) = (record.terms.epoch(), chain.epochs.running());
        let has_views = [epoch, running].into_iter().any(|it| self.directory.view(group, it).is_some());
        let is_running = record.is_open && chain.epochs.base(epoch) < Some(chain.agreement.newest());
        let has_backup = self.directory.view(group, epoch).is_some_and(|view| {
            view.members.count() > 1
                && self.plan.epoch_faults.reports.get(&(at, group)) != Some(&(epoch, view.number))
        });
        has_views && !(is_running && has_backup)
    }

    /// Draws an honest validator, often the previous one. A joiner is spared, because an enrolment of its lost log could
    /// take effect after another loss.
    fn draw_victim(&mut self) -> Option<usize> {
        let directory = Arc::clone(&self.directory);
        let drawn = self
            .random
            .pick(&directory.nodes(GroupId::ROOT))
            .and_then(|node| self.identities.index_of(&node))?;
        let at = self.plan.epoch_faults.last_victim.filter(|_| self.random.chance(50)).unwrap_or(drawn);
        let joins = |group| {
            let mut own = directory
                .roster()
                .members(group)
                .filter(|it| Some(it.validator.node) == self.identities.id(at));
            own.any(|it| {
                directory.record(group).is_some_and(|record| record.terms.log_of(&it.validator.key).is_none())
            })
        };
        (self.attackers.is_honest(at)
            && !self.live_groups().into_iter().any(|group| joins(group) || self.is_indispensable(at, group)))
        .then_some(at)
    }

    /// Erases a node's ledgers and consensus logs. It keeps its keys, and its signing markers are current, or those of
    /// a backup, which may predate its first signature.
    fn lose_disk(&mut self, at: usize) {
        // Without a marker only screening protects the first epoch, and it may miss a signature.
        let kind = self.random.below(if self.has_left_first_epoch() { 3 } else { 2 });
        let what = if kind == 0 { "its disk is lost" } else { "it is restored from a backup of its keys" };
        self.trace.event(self.queue.now_us(), at, TraceEvent::Fault(what.into()));
        let down = self.random.within(DOWN_US);
        self.inject(SimFault::crash(at), down);
        self.apply_faults();
        self.nodes.node(at).staged.clear();
        for group in self.groups_of(at) {
            let current = self.nodes.hosted(at, group).disk.marker();
            let marker = match kind {
                0 => current,
                1 => current.map(|seq| self.random.below(seq)),
                _ => None,
            };
            let hosted = self.nodes.hosted(at, group);
            // A member may have sent messages that bind it to nothing and need no record, such as Raft's pre-votes.
            let has_recorded = current.is_some() || !hosted.disk.records().is_empty();
            hosted.disk.erase(marker);
            hosted.write_ahead = WriteAhead::new(group);
            if has_recorded {
                self.checks.of(group).epochs.loses_records(at);
            }
        }
        self.plan.epoch_faults.last_victim = Some(at);
        self.plan.epoch_faults.counts.lost_disks += 1;
    }

    /// Sends all nodes the next envelope of a channel, sealed by an epoch that the receiving group has seen replaced.
    fn forge_retired_envelope(&mut self) -> Option<()> {
        let groups = self.live_groups();
        let (source, destination) = (self.random.pick(&groups)?, self.random.pick(&groups)?);
        let channel = self.checks.of(destination).epochs.channel(source);
        let first = self.directory.first_epoch(source);
        let offset = self.random.below(channel.heard.0.saturating_sub(first.0));
        let retired = Some(Epoch(first.0 + offset)).filter(|it| *it < channel.heard)?;
        let contents =
            Contents { destination, first: channel.consumed, consumed: 0, messages: vec![vec![0xff]] };
        let envelope = self.seal_with_keys_of(source, retired, contents)?;
        // Nodes that have not seen the upgrade accept envelopes only from the source's first members.
        let from = self.identities.index_of(&self.directory.epoch(source, first)?.members.first()?.node)?;
        let bytes = Message::Envelope(Arc::new(envelope)).bytes();
        let packet = Packet { from, group: destination, delivery: Delivery::OneWay, bytes };
        (0..self.scenario.all_nodes()).for_each(|to| self.transmit(to, 0, &packet));
        self.plan.epoch_faults.counts.forged_envelopes += 1;
        Some(())
    }

    fn seal_with_keys_of(&self, group: GroupId, epoch: Epoch, contents: Contents) -> Option<Envelope> {
        let (chain, leaves) = (self.checks.groups.get(&group)?, [contents.leaf()]);
        let closing = chain.agreement.outcome(chain.epochs.base(Epoch(epoch.0 + 1))?)?;
        let outcome = Outcome { outbox_root: merkle_list::root(&leaves), ..closing.clone() };
        let members = (0..).map(ValidatorIndex).zip(&self.directory.epoch(group, epoch)?.members);
        let shares = members.filter_map(|(index, member)| {
            let key = self.identities.secret_key(member)?;
            Some((index, SealShare::sign(outcome.clone(), index, key).signature))
        });
        let signatures = QuorumSignatures::collect(shares);
        Some(Envelope {
            seal: Seal { outcome, signatures },
            contents,
            proof: merkle_list::prove(&leaves, 0)?,
        })
    }
}
