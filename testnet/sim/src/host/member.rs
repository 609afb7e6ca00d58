//! The host's part in runs with epochs: it opens replicas with their keys and log heads, as the real node does.

use super::disk::SharedStore;
use crate::world::World;
use witan_consensus::engine::{Instance, Seq};
use witan_ledger::LedgerError;
use witan_ledger::directory::Validator;
use witan_replica::attack::open_slow_member;
use witan_replica::{Credentials, Now, Open, Opened, open_member};
use witan_types::{GroupId, SecretKey, sha256};

impl World {
    /// Returns a node's credentials for a group. `lost` is the result of the check for lost records.
    pub(super) fn credentials(&mut self, at: usize, group: GroupId, lost: Option<Seq>) -> Credentials {
        let keys = if self.scenario.recovers() { &self.recoveries.keys } else { &self.keys };
        let credentials = Credentials {
            keys: keys.get(self.home(at)).into_iter().flatten().map(|key| self.as_held(key)).collect(),
            head: self.hosted(at, group).disk.head.clone(),
            lost,
            screens: self.detects_lost_records(at),
            entropy: sha256(&[&self.random.number().to_le_bytes()]).0,
            directory: self.directory_of(at),
        };
        let disk = &self.hosted(at, group).disk;
        let credentials = credentials.after_foundings(group, &disk.marker_foundings);
        disk.marker_epoch.into_iter().fold(credentials, Credentials::after_epoch)
    }

    /// Opens a replica that takes part in every epoch. Mutants of the engines' rules do not apply to it.
    pub(super) fn open_member(
        &self,
        open: Open<'_, SharedStore>,
        credentials: Credentials,
        now: Now,
    ) -> Result<Opened, LedgerError> {
        if self.scenario.is_slow_leader(open.identity.node) {
            return open_slow_member(open, credentials, now);
        }
        #[cfg(feature = "planted-faults")]
        if let faults @ ((Some(_), _) | (_, Some(_))) =
            (self.scenario.replica_fault, self.scenario.ledger_fault)
        {
            return crate::engines::open_member_with_faults(open, credentials, now, faults);
        }
        open_member(open, credentials, now)
    }

    pub(crate) fn secret_key(&self, member: &Validator) -> Option<&SecretKey> {
        self.keys.get(self.index_of(&member.node)?)?.iter().find(|key| key.public() == member.key)
    }

    /// Makes an attacker forge its messages for the epoch that its replica has reached.
    pub(super) fn retarget_attacker(&mut self, at: usize, group: GroupId) -> Option<()> {
        let (entry, id) = (self.status(at, group)?.epoch, self.ids.get(at)?);
        let key = self.secret_key(entry.members.iter().find(|member| member.node == *id)?)?.clone();
        let instance = Instance { chain: self.genesis.chain(), group, epoch: entry.epoch };
        let index = entry.index_of(&key.public())?;
        self.attackers.retarget(at, instance, entry.engine, (index, key))
    }
}
