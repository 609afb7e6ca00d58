//! A power cut after which only nodes that are down know what a shard has lost.
//!
//! At a random moment, some running group has nearly always heard from the lost blocks, or the root group cannot spare
//! all nodes that have. So this disaster waits for a moment at which neither holds.

use super::backups::Backup;
use super::disasters::Keeps;
use super::operator::{Outage, PowerCut};
use crate::world::World;
use std::collections::BTreeSet;
use witan_ledger::Store;
use witan_ledger::snapshot::channel_counts;
use witan_types::GroupId;

/// The number of backups to consider. Since an older one, a shard has sent messages to too many groups.
const RECENT_BACKUPS: usize = 4;

struct Casualties {
    /// The nodes that return with the backup.
    damaged: BTreeSet<usize>,
    /// The nodes that stay down with their data intact.
    down: BTreeSet<usize>,
}

/// The numbers of messages that a ledger has sent to a group, and consumed from it.
fn counts(store: &dyn Store, other: GroupId) -> (u64, u64) {
    channel_counts(|key| store.entry(key), other)
}

impl World {
    /// Starts the disaster, if it is possible now.
    pub(super) fn strike_unseen(&mut self) -> Option<Outage> {
        let recent = self.recoveries.backups.iter().rev().take(RECENT_BACKUPS);
        let mut choices: Vec<(GroupId, Backup)> = Vec::new();
        for backup in recent {
            let shards = self.directory.shards().filter(|it| self.casualties(*it, backup).is_some());
            choices.extend(shards.map(|group| (group, backup.clone())));
        }
        let (group, backup, Casualties { damaged, down }) =
            choices.into_iter().find_map(|(group, backup)| {
                // The export lacks the blocks that were not sealed.
                let backup = self.usable(backup)?;
                let casualties = self.casualties(group, &backup)?;
                Some((group, backup, casualties))
            })?;
        self.audit_timeline();
        self.faults.end_all();
        self.note(format!(
            "a power cut damages nodes {damaged:?}, and only {down:?} know what group {group} lost"
        ));
        self.recoveries.absent.extend(&down);
        for at in damaged {
            self.restore_node(at, Some(&backup.ledgers), Keeps::LogsBut(group));
        }
        self.restart_stopped();
        let power_cut = Some(PowerCut { group, down: down.into_iter().collect() });
        Some(Outage { power_cut, ..self.new_outage() })
    }

    /// The nodes that must fail to hide what a shard has sent since a backup, if all uninvolved groups can then go on.
    fn casualties(&self, group: GroupId, backup: &Backup) -> Option<Casualties> {
        let (saved, hosts) = (backup.ledgers.get(&group)?, self.nodes.hosts_of(group));
        let current = |at: usize, of: GroupId, other: GroupId| {
            self.nodes.disk(at, of).map_or((0, 0), |disk| counts(&disk.store, other))
        };
        let others = self.live_groups().into_iter().filter(|it| *it != group);
        let (receivers, bystanders): (Vec<GroupId>, Vec<GroupId>) =
            others.partition(|it| hosts.iter().any(|at| current(*at, group, *it).0 > counts(saved, *it).0));
        let down: BTreeSet<usize> = receivers.iter().flat_map(|it| self.serving(*it)).collect();
        let copies = receivers.iter().flat_map(|it| self.nodes.hosts_of(*it)).filter(|at| !down.contains(at));
        let damaged: BTreeSet<usize> = copies.chain(hosts.iter().copied()).collect();
        let has_acted =
            |it: &GroupId| down.iter().any(|at| current(*at, *it, group).1 > counts(saved, *it).0);
        let keeps_blocks = |it: &GroupId| {
            let newest = self.checks.groups.get(it).map(|chain| chain.agreement.newest());
            backup.ledgers.get(it).map(|store| store.sealed_tip()) == newest
                || self.nodes.hosts_of(*it).iter().any(|at| !down.contains(at) && !damaged.contains(at))
        };
        let voters = self.serving(GroupId::ROOT).into_iter().filter(|at| !down.contains(at)).count();
        let is_possible = receivers.iter().any(has_acted)
            && down.is_disjoint(&damaged)
            && voters >= self.survivors_needed(GroupId::ROOT)
            && bystanders.iter().all(keeps_blocks);
        is_possible.then_some(Casualties { damaged, down })
    }
}
