//! The checkers' side of a recovery: it judges the recovery, and moves them to the new branch of the chain.

use super::Phase;
use crate::checkers::group::GroupCheckers;
use crate::checkers::{CheckResult, Promise, Seals, ensure};
use crate::engines::adapter;
use crate::world::{SimEvent, World};
use std::sync::Arc;
use witan_ledger::configuration::Terms;
use witan_ledger::records::Record;
use witan_ledger::{BlockCommit, Directory, Entry, Store as _, Value, Version};
use witan_types::{GroupId, Recovery, Wire as _};

/// The longest time from a block's first execution to a disaster, in microseconds. Few nodes have its seal by then.
const STRIKES_WITHIN_US: u64 = 15_000;

impl World {
    /// The world's directory, with an imposed root epoch whose members sign before a block lists it.
    pub(crate) fn signed_directory(&self) -> Arc<Directory> {
        Arc::clone(self.recoveries.imposed_directory.as_ref().unwrap_or(&self.directory))
    }

    /// Records the first execution of a block, which may set off a disaster.
    pub(crate) fn extend_timeline(&mut self, commit: &Arc<BlockCommit>) {
        let group = commit.outcome.group;
        self.recoveries.timeline.executed(commit);
        self.recoveries.imposed_directory.take_if(|_| group == GroupId::ROOT);
        let verdict = self.recoveries.versions.executed(commit);
        self.record_group_result(
            group,
            verdict.or_else(|it| if self.scenario.uses_generations() { Err(it) } else { Ok(()) }),
        );
        self.count_move_step(commit);
        if let Phase::Due { target } = &mut self.recoveries.phase
            && target.take_if(|target| *target == group).is_some()
        {
            let after_us = self.random.below(STRIKES_WITHIN_US);
            self.queue.schedule(after_us, SimEvent::Disaster(group));
        }
    }

    /// Checks the surviving history. No recovery may be under way.
    pub(crate) fn audit_timeline(&mut self) {
        let replayed = self.recoveries.timeline.replay(&self.genesis);
        let verdict = replayed
            .map(|checkers| (self.checks.ownership, self.checks.recorder, self.checks.contracts) = checkers);
        self.record_result(verdict);
    }

    /// Follows the recoveries that the root group's newest block has imposed, and the retirements that replace one.
    pub(crate) fn follow_shard_recoveries(&mut self, commit: &BlockCommit) {
        for (key, _) in &commit.changes {
            if let Some(Record::Recovery(group, epoch)) = Record::of(key)
                && let Some(imposed) = self.directory.imposed(group, epoch).filter(|_| group != GroupId::ROOT)
            {
                self.branch(imposed.recovery(), imposed.generation);
                self.check_cut(&[]);
            } else if let Some(Record::Shard(group)) = Record::of(key)
                && self.directory.is_retired(group)
                && self.recoveries.is_recovering()
            {
                let held = self.present().into_iter().filter_map(|at| self.nodes.status(at, group));
                let held = held.map(|status| status.tip.height).max().unwrap_or(0);
                self.recoveries.timeline.retire(group, held);
            }
        }
    }

    /// Checks the cut between the groups once none has lost blocks left, since an inconsistent one may never run again.
    /// The nodes that are `down` have their data intact.
    pub(super) fn check_cut(&mut self, down: &[usize]) {
        let is_held = |group: GroupId| {
            let newest = self.checks.groups.get(&group).map(|chain| chain.agreement.newest());
            self.present()
                .into_iter()
                .any(|at| self.nodes.status(at, group).map(|it| it.tip.height) >= newest)
                || (!down.is_empty() && self.serving(group).iter().all(|at| down.contains(at)))
        };
        if self.live_groups().into_iter().all(is_held) {
            self.record_result(self.recoveries.timeline.check_causality());
        }
    }

    /// Follows a recovery of the root group, which takes the directory back to its base.
    pub(super) fn follow_root_recovery(&mut self, recovery: &Recovery, generation: u32) {
        let terms = self.branch(recovery, generation);
        self.directory = Arc::new(Directory::first(&self.genesis));
        for commit in self.recoveries.timeline.blocks_of(GroupId::ROOT).cloned().collect::<Vec<_>>() {
            self.learn_directory(&commit);
        }
        for (&group, chain) in &mut self.checks.groups {
            if self.directory.group(group).is_none() {
                *chain = GroupCheckers::new(&self.scenario, &self.genesis, group);
                self.recoveries.timeline.drop_from(group, 0);
                self.recoveries.versions.recover(group, 0);
            }
            chain.seals = Seals::new(&self.genesis, group, self.scenario.scheme);
            chain.seals.adopt(&self.directory);
        }
        let mut directory = Directory::clone(&self.directory);
        let entry = Entry { value: Value::Record(terms.record.encode()), version: Version::default() };
        directory.learn(&Record::Epoch(GroupId::ROOT, recovery.epoch).key(), &entry);
        self.recoveries.imposed_directory = Some(Arc::new(directory));
    }

    fn branch(&mut self, recovery: &Recovery, generation: u32) -> Terms {
        let Recovery { group, epoch, height, engine, .. } = *recovery;
        let verdict = self.check_recovery(recovery, generation);
        self.record_group_result(group, verdict);
        let terms = Terms::of_recovery(recovery, self.directory.roster().protocol);
        self.trace.set_engine(group, epoch, adapter(engine));
        let (state, Some(chain)) = (&mut self.recoveries, self.checks.groups.get_mut(&group)) else {
            return terms;
        };
        state.counts.dropped_blocks += chain.agreement.newest().saturating_sub(height);
        state.timeline.drop_from(group, height + 1);
        state.versions.recover(group, height);
        chain.agreement.recover(epoch, height);
        chain.durability.recover(height);
        let verdict =
            chain.epochs.recover(terms.clone(), height, state.timeline.blocks_of(group).map(Arc::as_ref));
        self.record_group_result(group, verdict);
        terms
    }

    /// Checks a recovery against what the nodes really hold and have signed.
    fn check_recovery(&mut self, recovery: &Recovery, generation: u32) -> CheckResult {
        let Recovery { group, epoch, height, block_id, .. } = *recovery;
        let base = self.checks.of(group).agreement.outcome(height).map(|outcome| outcome.block_id);
        ensure(Promise::Agreement, base == Some(block_id), || {
            format!("a recovery keeps a block {height} that is not on the chain")
        })?;
        let has_more =
            |at: &usize| self.nodes.disk(*at, group).is_some_and(|it| it.store.sealed_tip() > height);
        let holder = self.present().into_iter().find(has_more);
        ensure(Promise::Durability, holder.is_none(), || {
            format!("a recovery from block {height} drops a block that node {holder:?} has sealed")
        })?;
        let keyless =
            recovery.members.iter().find(|it| !self.holds_key(&it.validator.node, &it.validator.key));
        ensure(Promise::Epochs, keyless.is_none(), || {
            format!("a recovery seats a key that nobody holds: {keyless:?}")
        })?;
        // Signatures of two epochs with one number look like equivocation. The root group's numbers are too few to rule
        // that out once their witnesses are lost, and without generations the ledger dictates the number.
        let mut signers = self.checks.of(group).epochs.signers_since(epoch);
        signers.retain(|at| {
            generation > 0 && (group != GroupId::ROOT || !self.recoveries.unwitnessed.contains(at))
        });
        ensure(Promise::Innocence, signers.is_empty(), || {
            format!("a recovery starts epoch {epoch}, but nodes {signers:?} have signed under such a number")
        })
    }
}
