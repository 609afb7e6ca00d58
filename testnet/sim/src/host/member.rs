//! Opens replicas with their keys and log heads, as the real node does.

use super::disk::SharedStore;
use crate::scenario::Scenario;
use crate::world::World;
use witan_consensus::engine::{Instance, Seq};
use witan_ledger::LedgerError;
use witan_replica::attack::open_slow_member;
use witan_replica::{Credentials, Now, Open, Opened, open_member};
use witan_types::{GroupId, sha256};

impl World {
    /// Returns a node's credentials for a group. `lost` is the result of the check for lost records.
    pub(super) fn credentials(&mut self, at: usize, group: GroupId, lost: Option<Seq>) -> Credentials {
        let (home, has_epochs) = (self.home(at), self.scenario.has_epochs());
        let keys = if self.scenario.recovers() {
            self.recoveries.keys.get(home)
        } else {
            self.identities.keys(home)
        };
        // Followers have keys only if they can become validators.
        let keys = keys.filter(|_| has_epochs || home < self.scenario.nodes);
        let keys = keys.into_iter().flatten().map(|key| self.scenario.as_held(key)).collect();
        // Without epoch changes no log ID is ever listed, so it only has to differ between processes.
        let entropy = if has_epochs {
            self.random.number()
        } else {
            ((at as u64) << 32) | self.nodes.node(at).incarnation
        };
        let credentials = Credentials {
            keys,
            head: self.nodes.hosted(at, group).disk.head.clone(),
            lost,
            screens: self.detects_lost_records(at) && (has_epochs || !self.scenario.is_altered(home, group)),
            entropy: sha256(&[&entropy.to_le_bytes()]).0,
            directory: self.directory_of(at),
        };
        let disk = &self.nodes.hosted(at, group).disk;
        let credentials = credentials.after_foundings(group, &disk.marker_foundings);
        disk.marker_epoch.into_iter().fold(credentials, Credentials::after_epoch)
    }

    /// Makes an attacker forge its messages for the epoch that its replica has reached.
    pub(super) fn retarget_attacker(&mut self, at: usize, group: GroupId) -> Option<()> {
        let (entry, id) = (self.nodes.status(at, group)?.epoch, self.identities.id(at)?);
        let key = self.identities.secret_key(entry.members.iter().find(|member| member.node == id)?)?.clone();
        let instance = Instance { chain: self.genesis.chain(), group, epoch: entry.epoch };
        let index = entry.index_of(&key.public())?;
        self.attackers.retarget(at, instance, entry.engine, (index, key))
    }
}

impl Scenario {
    /// Whether a machine's replica differs from a real node's. The seeds of such runs were chosen without screening.
    fn is_altered(&self, home: usize, group: GroupId) -> bool {
        self.has_mutant(group) || self.small_window().is_some() || self.is_slow_leader(self.node_id(home))
    }

    #[cfg(not(feature = "planted-faults"))]
    fn has_mutant(&self, _: GroupId) -> bool {
        false
    }

    pub(super) fn open_member(
        &self,
        open: Open<'_, SharedStore>,
        credentials: Credentials,
        now: Now,
    ) -> Result<Opened, LedgerError> {
        if self.is_slow_leader(open.identity.node) {
            return open_slow_member(open, credentials, now);
        }
        if let Some(size) = self.small_window() {
            return self.open_with_window(open, credentials, now, size);
        }
        #[cfg(feature = "planted-faults")]
        if self.has_mutant(open.group) {
            return self.open_mutant(open, credentials, now);
        }
        open_member(open, credentials, now)
    }
}
