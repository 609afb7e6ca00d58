//! The disasters: a group loses its quorum for good, or the whole network goes back to a backup.

use super::Phase;
use super::backups::{Backup, Ledgers};
use super::operator::{Outage, PowerCut};
use crate::checkers::WriteAhead;
use crate::world::World;
use std::sync::Arc;
use witan_ledger::{Directory, Store as _};
use witan_types::genesis::GenesisValidator;
use witan_types::{Epoch, GroupId};

/// What a node keeps when it loses its ledgers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Keeps {
    /// Its consensus logs and signing markers.
    Logs,
    /// The same, except the log of one group.
    LogsBut(GroupId),
    Markers,
    Nothing,
}

impl World {
    /// Starts a disaster, unless there is no backup yet to fall back on.
    pub(crate) fn strike(&mut self, group: GroupId) {
        let Some(mut backup) = self.draw_backup() else {
            self.recoveries.phase = Phase::Running { until_us: self.paced_us() + 1_000_000 };
            return;
        };
        self.audit_timeline();
        self.faults.end_all();
        let victims = self.draw_victims(group);
        let spares_a_validator = self.directory.nodes(GroupId::ROOT).iter().any(|node| {
            self.identities
                .index_of(node)
                .is_some_and(|at| !victims.contains(&at) && self.present().contains(&at))
        });
        let outage = if self.scenario.shape().is_some() && group != GroupId::ROOT && self.random.chance(60) {
            let backup = self.newest_backup().unwrap_or(backup);
            self.cut_power(group, &victims, &backup)
        } else if spares_a_validator && self.random.chance(60) {
            self.note(format!("group {group} loses nodes {victims:?}"));
            self.lose_machines(&victims, &backup);
            self.new_outage()
        } else {
            let is_mixed = self.random.chance(30) && self.mix(&mut backup).is_some();
            let kinds = [Keeps::Logs, Keeps::Markers, Keeps::Nothing, Keeps::Nothing];
            let keeps = self.random.pick(&kinds).unwrap_or(Keeps::Nothing);
            // Surviving logs can take one group past the backup while another stays at it.
            Outage {
                is_consistent: !is_mixed && keeps != Keeps::Logs,
                ..self.restore_network(&backup, keeps)
            }
        };
        self.recoveries.phase = Phase::Outage(Box::new(outage));
    }

    /// Draws just enough members that a group loses its quorum.
    fn draw_victims(&mut self, group: GroupId) -> Vec<usize> {
        let mut victims = self.serving(group);
        for _ in 1..self.survivors_needed(group).min(victims.len()) {
            victims.swap_remove(self.random.index(victims.len()));
        }
        victims
    }

    /// The number of members with which a group can go on.
    pub(super) fn survivors_needed(&self, group: GroupId) -> usize {
        let entry = self.directory.group(group).filter(|entry| !entry.engine.has_views());
        entry.map_or(1, |entry| entry.committee.quorum())
    }

    /// Each victim stays away during the recovery, or returns at once with a backup. One may keep its old data.
    fn lose_machines(&mut self, victims: &[usize], backup: &Backup) {
        for &at in victims {
            let is_absent = self.random.chance(70);
            if is_absent {
                self.recoveries.absent.insert(at);
            }
            if is_absent && self.may_keep_data() && self.random.chance(25) {
                self.note(format!("node {at} keeps its data"));
                self.recoveries.stale.insert(at);
                self.recoveries.unwitnessed.insert(at);
                self.recoveries.had_stale_node = true;
                continue;
            }
            // Without a marker only screening protects the first epoch, and it may miss a signature.
            let loses_markers = self.has_left_first_epoch() && self.random.chance(50);
            let ledgers = (!is_absent || self.random.chance(30)).then_some(&*backup.ledgers);
            self.restore_node(at, ledgers, if loses_markers { Keeps::Nothing } else { Keeps::Markers });
        }
        self.restart_stopped();
    }

    /// A power cut damages the ledgers of a shard's hosts, which return with a backup. Members of another shard stay down
    /// with their data intact, while the operators try to recover the first one alone.
    fn cut_power(&mut self, group: GroupId, members: &[usize], backup: &Backup) -> Outage {
        let (mut victims, is_total) = (self.nodes.hosts_of(group), self.random.chance(70));
        let outsiders = |shard: GroupId| {
            let members = self
                .directory
                .serving_nodes(shard)
                .into_iter()
                .filter_map(|it| self.identities.index_of(&it));
            Some(members.filter(|at| !victims.contains(at)).collect::<Vec<_>>()).filter(|it| !it.is_empty())
        };
        let choices: Vec<Vec<usize>> = self.directory.shards().filter_map(outsiders).collect();
        let mut down = self.random.pick(&choices).unwrap_or_default();
        // A shard's recovery needs a quorum of the root group.
        down.truncate(self.directory.nodes(GroupId::ROOT).len() - self.survivors_needed(GroupId::ROOT));
        victims.retain(|at| is_total || members.contains(at) || self.random.chance(50));
        self.note(format!(
            "a power cut damages nodes {victims:?} of group {group}, and nodes {down:?} stay down"
        ));
        self.recoveries.absent.extend(&down);
        for at in victims {
            let keeps = if self.random.chance(80) { Keeps::LogsBut(group) } else { Keeps::Logs };
            self.restore_node(at, Some(&backup.ledgers), keeps);
        }
        self.restart_stopped();
        Outage { power_cut: Some(PowerCut { group, down }), ..self.new_outage() }
    }

    /// Whether one more node with old data cannot continue a dropped chain, which operators must rule out.
    fn may_keep_data(&self) -> bool {
        let mut epochs =
            self.live_groups().into_iter().flat_map(|it| self.directory.epochs(it).rev().take(2));
        self.recoveries.stale.is_empty()
            && !self.scenario.reshards()
            && self.scenario.uses_generations()
            && epochs.all(|it| !it.engine.has_views() && it.committee().quorum() > 1)
    }

    /// Makes an operator's mistake: takes one shard from an older backup.
    fn mix(&mut self, backup: &mut Backup) -> Option<()> {
        let older = self.draw_backup().filter(|other| other.taken_us < backup.taken_us)?;
        let (group, ledger) = older.ledgers.last_key_value()?;
        *Arc::make_mut(&mut backup.ledgers).get_mut(group)? = ledger.clone();
        self.note(format!("group {group} comes from the backup at {} ms", older.taken_us / 1_000));
        Some(())
    }

    /// Restores every node from a backup. One validator may be lost with its keys, and a spare may replace it.
    pub(super) fn restore_network(&mut self, backup: &Backup, keeps: Keeps) -> Outage {
        let heights: Vec<_> = backup.ledgers.iter().map(|(group, it)| (group.0, it.sealed_tip())).collect();
        self.note(format!(
            "the network goes back to the backup at {} ms: {heights:?}",
            backup.taken_us / 1_000
        ));
        let state = &mut self.recoveries;
        state.counts.restores += 1;
        state.counts.repeated_restores += u64::from(state.restored_us.contains(&backup.taken_us));
        state.restored_us.push(backup.taken_us);
        (state.absent, state.stale) = Default::default();
        if keeps == Keeps::Nothing && self.random.chance(40) {
            state.keys.clone_from(&backup.keys);
        }
        let mut outage = Outage { is_consistent: true, ..self.new_outage() };
        if self.random.chance(40) {
            outage.request.replacements.extend(self.lose_validator(backup));
        }
        for at in 0..self.nodes.len() {
            match self.recoveries.absent.contains(&at) {
                true => self.restore_node(at, None, Keeps::Markers),
                false => self.restore_node(at, Some(&backup.ledgers), keeps),
            }
        }
        self.restart_stopped();
        outage
    }

    /// Takes away one of a backup's validators, and returns its replacement if it gets one.
    fn lose_validator(&mut self, backup: &Backup) -> Option<GenesisValidator> {
        let directory = Directory::read(&self.genesis, backup.ledgers.get(&GroupId::ROOT)?);
        let (members, wanted) = (directory.members(GroupId::ROOT), &directory.roster().validators);
        let lost = self.random.pick(members).filter(|_| members.len() > 2)?;
        self.recoveries.absent.insert(self.identities.index_of(&lost.node)?);
        let is_replaced = wanted.iter().any(|it| it.validator.node == lost.node) && self.random.chance(70);
        let mut nodes = self.identities.ids().zip(&self.recoveries.keys);
        let (node, keys) = nodes.find(|(id, _)| directory.validators().iter().all(|it| it.node != **id))?;
        is_replaced.then_some(GenesisValidator { name: lost.name, key: keys.first()?.public(), node: *node })
    }

    /// Stops a node, and replaces or deletes its ledgers.
    pub(super) fn restore_node(&mut self, at: usize, ledgers: Option<&Ledgers>, keeps: Keeps) {
        let is_absent = self.recoveries.absent.contains(&at);
        let (disk, place) =
            (ledgers.map_or("no ledger", |_| "a backup"), if is_absent { ", absent" } else { "" });
        self.note(format!("node {at} has {disk}, keeps {keeps:?}{place}"));
        if self.nodes.node(at).process.is_some() {
            self.crash(at);
        }
        let Some(node) = self.nodes.get_mut(at) else { return };
        node.staged.clear();
        for (group, hosted) in node.groups.iter_mut().chain(&mut node.dormant) {
            let ledger = ledgers.and_then(|it| it.get(group));
            let keeps = match keeps {
                Keeps::LogsBut(damaged) if damaged == *group => Keeps::Markers,
                Keeps::LogsBut(_) => Keeps::Logs,
                keeps => keeps,
            };
            if let Some(chain) = self.checks.groups.get_mut(group).filter(|_| keeps != Keeps::Logs) {
                // A founder without a ledger looks new, so its owner must restore at least an old marker.
                let needs_marker = ledger.is_none() && chain.epochs.signers_since(Epoch(1)).contains(&at);
                let marker =
                    hosted.disk.marker().filter(|_| keeps == Keeps::Markers).or(needs_marker.then_some(0));
                chain.epochs.loses_records(at);
                if let Some(seal) =
                    ledger.filter(|_| marker.is_none()).and_then(|it| it.seal(it.sealed_tip()))
                {
                    chain.epochs.loses_marker((at, self.scenario.node_id(at)), &seal);
                }
                hosted.disk.erase(marker);
                hosted.write_ahead = WriteAhead::new(*group);
            }
            hosted.disk.restore_ledger(ledger.cloned().unwrap_or_default());
        }
        self.plan.epoch_faults.counts.lost_disks += u64::from(keeps != Keeps::Logs);
        if keeps == Keeps::Nothing || is_absent {
            self.recoveries.unwitnessed.insert(at);
        }
    }

    /// Closes the connections of the stopped nodes, and starts those that are not absent.
    pub(super) fn restart_stopped(&mut self) {
        self.update_connections();
        self.apply_faults();
    }
}
