//! The world's view of epochs: it follows the root group's directory, feeds the epoch checker, and decides when all
//! changes have completed.

use super::World;
use crate::checkers::{CheckResult, Promise, ensure};
use crate::engines::adapter;
use crate::report::EpochCounts;
use crate::scenario::Epochs;
use std::sync::Arc;
use witan_ledger::configuration::Terms;
use witan_ledger::records::Record;
use witan_ledger::{BlockCommit, Directory, Member};
use witan_replica::Message;
use witan_replica::message::split_epoch;
use witan_types::{GroupId, Wire as _};

impl World {
    /// Returns the directory that a node knows, which may lag behind the world's.
    pub(crate) fn directory_of(&self, at: usize) -> Arc<Directory> {
        let process = self.nodes.get(at).and_then(|node| node.process.as_ref());
        Arc::clone(process.map_or(&self.directory, |process| process.host.directory()))
    }

    /// Checks a block that an honest node has executed.
    pub(crate) fn check_epoch_block(&mut self, at: usize, commit: &Arc<BlockCommit>) {
        let group = commit.outcome.group;
        let verdict = self.checks.of(group).epochs.check_block(at, &commit.outcome);
        self.record_group_result(group, verdict);
        if !self.checks.of(group).epochs.is_new(commit.outcome.height) {
            return;
        }
        if self.scenario.recovers() {
            self.extend_timeline(commit);
        } else if self.scenario.has_moves() || self.scenario.has_contracts() {
            let super::Checks { ownership, model, .. } = &mut self.checks;
            let verdict = ownership.executed(commit).and_then(|()| model.executed(commit, ownership));
            let verdict = verdict.and_then(|()| self.check_contract_block(commit));
            self.record_group_result(group, verdict);
            self.count_move_step(commit);
        }
        if self.scenario.has_three_phase() && !self.scenario.recovers() {
            let verdict = self.checks.endings.executed(commit);
            self.record_group_result(group, verdict);
        }
        let has_changed = group == GroupId::ROOT && self.learn_directory(commit);
        let directory = Arc::clone(&self.directory);
        let verdict = self.checks.of(group).epochs.executed(commit, &directory);
        self.record_group_result(group, verdict);
        if has_changed {
            self.follow_shard_recoveries(commit);
            self.adopt_directory();
        }
    }

    /// Applies a root block to the world's directory, and returns whether that changed.
    pub(crate) fn learn_directory(&mut self, commit: &BlockCommit) -> bool {
        let mut has_changed = false;
        for (key, entry) in &commit.changes {
            if let (
                Some(
                    Record::Epoch(..)
                    | Record::Group(_)
                    | Record::Roster
                    | Record::Recovery(..)
                    | Record::Move(_)
                    | Record::Shard(_)
                    | Record::Founding(_)
                    | Record::View(..),
                ),
                Some(entry),
            ) = (Record::of(key), entry)
            {
                Arc::make_mut(&mut self.directory).learn(key, entry);
                has_changed = true;
            }
        }
        has_changed
    }

    /// Passes the world's directory to the checkers and the trace.
    pub(crate) fn adopt_directory(&mut self) {
        let directory = Arc::clone(&self.directory);
        for group in self.live_groups() {
            let Some(terms) = directory.record(group).map(|record| &record.terms) else { continue };
            self.trace.set_engine(group, terms.epoch(), adapter(terms.record.engine));
            let chain = self.checks.of(group);
            chain.seals.adopt(&directory);
            // The block that adds a shard may already order its second epoch.
            directory.founding(group).into_iter().for_each(|(first, _)| chain.epochs.founded(first));
            let verdict = chain.epochs.ordered(terms).and(self.check_logs_stored(terms));
            self.record_group_result(group, verdict);
        }
    }

    /// Checks that an epoch lists only logs that their honest owners have stored.
    fn check_logs_stored(&self, terms: &Terms) -> CheckResult {
        let early = terms.seats().find_map(|(member, log)| {
            let at = self.honest_index(&member.validator.node)?;
            (!self.nodes.get(at)?.groups.get(&terms.record.group)?.disk.has_stored(log)).then_some(at)
        });
        ensure(Promise::WriteAhead, early.is_none(), || {
            format!("node {early:?} enrolled a log before it was durable")
        })
    }

    /// Checks an honest node's message, if only a voter may send it.
    pub(crate) fn check_epoch_send(&mut self, at: usize, group: GroupId, bytes: &[u8]) {
        let (epoch, bytes) = split_epoch(bytes);
        if let Ok(Message::Engine(_) | Message::Shares { .. } | Message::BatchHeld { .. }) =
            Message::decode(bytes)
        {
            let (id, durable) =
                (self.scenario.node_id(at), self.nodes.hosted(at, group).disk.durable_sealed_tip());
            let verdict = self.checks.of(group).epochs.signs((at, id), epoch, durable);
            self.record_group_result(group, verdict);
        }
    }

    /// Handles a replica's report that it lacks a protocol version. The run ends once every honest root replica has
    /// reported it.
    pub(crate) fn on_unsupported(&mut self, at: usize, group: GroupId, protocol: u32) {
        let verdict = ensure(Promise::Epochs, self.scenario.epochs() == Some(Epochs::Unsupported), || {
            format!("node {at} does not support protocol version {protocol}")
        });
        self.record_group_result(group, verdict);
        if group == GroupId::ROOT {
            self.plan.unsupported.insert(at, protocol);
            let is_everywhere = self.honest().all(|at| self.plan.unsupported.contains_key(&at));
            self.progress.finish_if(is_everywhere);
        }
    }

    /// Returns an honest member of an epoch whose disk lacks the log that the epoch lists.
    pub(crate) fn member_without_log(&self, terms: &Terms) -> Option<usize> {
        terms.seats().find_map(|(member, listed)| {
            let at = self.honest_index(&member.validator.node)?;
            let disk = &self.nodes.get(at)?.groups.get(&terms.record.group)?.disk;
            (disk.log_id() != Some(listed)).then_some(at)
        })
    }

    /// Checks a node that reports a lost vote. If the latest epoch lists its log, a rejoin would cost it that vote.
    pub(crate) fn check_really_lost(&mut self, at: usize, group: GroupId) {
        let (id, log) =
            (self.scenario.node_id(at), self.nodes.status(at, group).and_then(|status| status.log));
        let is_listed = self.directory.record(group).is_some_and(|record| {
            record.terms.seats().any(|(member, listed)| member.validator.node == id && Some(listed) == log)
        });
        let verdict = ensure(Promise::Epochs, !is_listed, || {
            format!("node {at} reports a lost vote, but the latest epoch lists its log")
        });
        self.record_group_result(group, verdict);
    }

    /// Checks that every group runs as the roster says, and that all its honest members can vote.
    pub(crate) fn check_epochs_settled(&self) -> CheckResult {
        let roster = self.directory.roster();
        for record in self.live_groups().into_iter().filter_map(|group| self.directory.record(group)) {
            let (terms, group, epoch) = (&record.terms, record.terms.record.group, record.terms.epoch());
            let is_as_planned = roster.members(group).eq(&self.directory.seated(terms).record.members)
                && roster.plan(group).is_some_and(|plan| plan.engine == terms.record.engine)
                && roster.protocol == terms.protocol
                && self.directory.vacancies(group) == 0;
            ensure(Promise::Liveness, record.is_open && is_as_planned, || {
                format!("group {group} has not reached the roster after epoch {epoch}")
            })?;
            let lost = self.member_without_log(&self.directory.seated(terms));
            ensure(Promise::Liveness, lost.is_none(), || {
                format!("node {lost:?} has not regained its vote in epoch {epoch} of group {group}")
            })?;
        }
        self.check_moves_settled()
    }

    /// Describes every replica's epoch and standing, for the report of a stalled run.
    pub(crate) fn describe_epochs(&self) -> String {
        let describe = |group, at| {
            let status = self.nodes.status(at, group)?;
            let members =
                status.epoch.members.iter().filter_map(|member| self.identities.index_of(&member.node));
            Some(format!(
                "\n  group {group} on node {at}: epoch {} of {:?} under {}, {:?}, executed {}, sealed {}, view {:?}",
                status.epoch.epoch,
                members.collect::<Vec<_>>(),
                status.engine,
                status.standing,
                status.tip.height,
                status.sealed,
                status.consensus.map(|engine| engine.view),
            ))
        };
        let nodes = |group| (0..self.nodes.len()).filter_map(move |at| describe(group, at));
        let listed = |group| {
            let record = self.directory.record(group)?;
            let joiners = self.directory.roster().members(group);
            let awaited = joiners.filter(|member| self.directory.next_log(group, member).is_none());
            Some(format!(
                "\n  group {group} in the root group: epoch {}, {}, awaits the enrolment of {:?}",
                record.terms.epoch(),
                if record.is_open { "open" } else { "not open" },
                awaited.map(|member| self.identities.index_of(&member.validator.node)).collect::<Vec<_>>(),
            ))
        };
        self.live_groups().into_iter().flat_map(|group| nodes(group).chain(listed(group))).collect()
    }

    /// Counts the epoch changes of all groups.
    pub(crate) fn epoch_counts(&self) -> EpochCounts {
        let count = |differ: &dyn Fn(&Terms, &Terms) -> bool| {
            self.checks.groups.values().map(|chain| chain.epochs.count(differ)).sum()
        };
        let has_node = |terms: &Terms, member: &Member| {
            terms.seats().any(|(other, _)| other.validator.node == member.validator.node)
        };
        let gains = |one: &Terms, other: &Terms| other.seats().any(|(member, _)| !has_node(one, member));
        EpochCounts {
            changes: count(&|_, _| true),
            joins: count(&gains),
            departures: count(&|before, after| gains(after, before)),
            rotations: count(&|before, after| {
                after
                    .seats()
                    .any(|(it, _)| has_node(before, it) && before.log_of(&it.validator.key).is_none())
            }),
            engine_swaps: count(&|before, after| before.record.engine != after.record.engine),
            rejoins: count(&|before, after| {
                after.seats().any(|(it, log)| before.log_of(&it.validator.key).is_some_and(|old| old != log))
            }),
            view_changes: (self.checks.groups.keys())
                .flat_map(|group| self.directory.epochs(*group))
                .filter_map(|record| Some(self.directory.view(record.group, record.epoch)?.number - 1))
                .sum(),
            ..self.plan.epoch_faults.counts
        }
    }

    /// Whether every group has left its first epoch on every honest disk.
    pub(crate) fn has_left_first_epoch(&self) -> bool {
        let hosted = self.honest().filter_map(|at| self.nodes.get(at)).flat_map(|node| &node.groups);
        hosted.filter(|(group, _)| self.directory.group(**group).is_some()).all(|(group, it)| {
            let base = self.checks.groups.get(group).and_then(|chain| chain.epochs.end_of_first());
            base.is_some_and(|base| it.disk.durable_sealed_tip() > base)
        })
    }
}
