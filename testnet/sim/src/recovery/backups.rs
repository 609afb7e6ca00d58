//! Backups of the whole network, which pass through the production exporter, verifier and cut check.

use crate::checkers::{Failure, Promise};
use crate::scenario::Scenario;
use crate::world::World;
use std::collections::BTreeMap;
use std::sync::Arc;
use witan_ledger::export::RecoveryCheck;
use witan_ledger::snapshot::{Export, PART_BYTES, Rules, SnapshotError, SnapshotVerifier};
use witan_ledger::{Directory, MemoryStore, Store as _};
use witan_types::Genesis;
use witan_types::{GroupId, SecretKey};

pub(super) type Ledgers = BTreeMap<GroupId, MemoryStore>;

#[derive(Clone, Debug)]
pub(super) struct Backup {
    pub(super) taken_us: u64,
    pub(super) ledgers: Arc<Ledgers>,
    /// The validator keys that each node held.
    pub(super) keys: Vec<Vec<SecretKey>>,
    /// Whether `ledgers` are those that a restore gives. Most backups are never used, so they start as plain copies.
    is_exported: bool,
}

impl Scenario {
    /// Exports the sealed states, verifies them from genesis and installs them. `None` if they are not a consistent cut.
    fn export(&self, genesis: &Genesis, ledgers: &Ledgers) -> Result<Option<Ledgers>, SnapshotError> {
        let (lifetime_ms, scheme) = (genesis.parameters.max_tx_lifetime_ms, self.scheme);
        let (mut directory, mut check) = (Directory::first(genesis), RecoveryCheck::new(genesis));
        let mut restored = Ledgers::new();
        for (&group, store) in ledgers {
            let Some(rules) = Rules::new(&directory, group, lifetime_ms, scheme) else { continue };
            let height = store.sealed_tip();
            let own_rules = if group == GroupId::ROOT {
                rules.with_epochs(&Directory::read(genesis, store))
            } else if store.outcome(height).is_some_and(|it| directory.epoch(group, it.epoch).is_some()) {
                rules.clone()
            } else {
                return Ok(None);
            };
            let export: Export<Vec<u8>> =
                Export::build((store, height), &own_rules, Default::default(), PART_BYTES, &mut |_| Ok(()))?;
            let (mut verifier, mut parts) = (SnapshotVerifier::new(rules, export.head())?, Vec::new());
            for id in export.ids() {
                let part = export.part(id)?.ok_or(SnapshotError::Unexpected)?;
                verifier.accept(part.clone())?;
                check.add(group, &part).map_err(|_| SnapshotError::Unexpected)?;
                parts.push(part);
            }
            if !verifier.is_complete() {
                return Err(SnapshotError::Unexpected);
            }
            let ledger = MemoryStore::from_snapshot(parts, &verifier);
            if group == GroupId::ROOT {
                directory = Directory::read(genesis, &ledger);
            }
            restored.insert(group, ledger);
        }
        Ok(check.finish().is_ok().then_some(restored))
    }
}

impl World {
    /// Copies the ledgers of a node that has a sealed block of every group.
    pub(super) fn take_backup(&mut self) -> Option<()> {
        let groups = self.live_groups();
        let mut sources = self.present();
        sources.retain(|at| {
            groups.iter().all(|it| self.nodes.disk(*at, *it).is_some_and(|it| it.store.sealed_tip() > 0))
        });
        let at = self.random.pick(&sources)?;
        let ledgers =
            groups.iter().filter_map(|it| Some((*it, self.nodes.disk(at, *it)?.store.copy()))).collect();
        let (ledgers, keys) = (Arc::new(ledgers), self.recoveries.keys.clone());
        self.recoveries.backups.push(Backup {
            taken_us: self.queue.now_us(),
            ledgers,
            keys,
            is_exported: false,
        });
        Some(())
    }

    /// Draws a backup of the surviving chains from which the network can be recovered, often the last one restored.
    pub(super) fn draw_backup(&mut self) -> Option<Backup> {
        while !self.recoveries.backups.is_empty() {
            let backups = &mut self.recoveries.backups;
            let last = backups.iter().position(|it| Some(&it.taken_us) == self.recoveries.restored_us.last());
            // Later backups have seen more changes.
            let drawn = self.random.index(backups.len()).max(self.random.index(backups.len()));
            let index = last.filter(|_| self.random.chance(50)).unwrap_or(drawn);
            let backup = backups.remove(index);
            if let Some(backup) = self.usable(backup) {
                self.recoveries.backups.insert(index, backup.clone());
                return Some(backup);
            }
        }
        None
    }

    /// The latest backup of the surviving chains from which the network can be recovered.
    pub(super) fn newest_backup(&mut self) -> Option<Backup> {
        self.recoveries.backups.clone().into_iter().rev().find_map(|backup| self.usable(backup))
    }

    pub(super) fn usable(&mut self, backup: Backup) -> Option<Backup> {
        let has_survived = backup.ledgers.iter().all(|(group, store)| {
            let height = store.sealed_tip();
            self.checks.of(*group).agreement.outcome(height) == store.outcome(height).as_ref()
        });
        if backup.is_exported || !has_survived {
            return has_survived.then_some(backup);
        }
        match self.scenario.export(&self.genesis, &backup.ledgers) {
            Ok(ledgers) => Some(Backup { ledgers: Arc::new(ledgers?), is_exported: true, ..backup }),
            Err(error) => {
                let what =
                    format!("the backup at {} ms cannot be restored: {error}", backup.taken_us / 1_000);
                self.record_result(Err(Failure { promise: Promise::Durability, what }));
                None
            }
        }
    }
}
