//! Mutants for testing the checkers: replicas with a deliberate bug in the engine's rules, in two-phase commit or in
//! the replica itself. For tests only.

use crate::host::disk::SharedStore;
use crate::scenario::Scenario;
use witan_consensus::hotstuff::{self, HotStuff};
use witan_consensus::pbft::{self, Pbft};
use witan_consensus::raft::{self, Raft};
use witan_ledger::LedgerError;
use witan_replica::attack::{Custom, open_custom};
use witan_replica::{Credentials, Now, Open, Opened, Replica};
use witan_types::{EngineKind, GroupId};

/// A deliberate bug (mutant) in an engine's rules.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RuleFault {
    /// A HotStuff mutant.
    HotStuff(hotstuff::PlantedFault),
    /// A PBFT mutant.
    Pbft(pbft::PlantedFault),
    /// A Raft mutant.
    Raft(raft::PlantedFault),
}

impl RuleFault {
    /// Returns the engine that this mutant applies to.
    pub(crate) fn engine(self) -> EngineKind {
        match self {
            RuleFault::HotStuff(_) => EngineKind::HotStuff,
            RuleFault::Pbft(_) => EngineKind::Pbft,
            RuleFault::Raft(_) => EngineKind::Raft,
        }
    }

    /// Opens a replica with this mutant.
    fn open(
        self,
        open: Open<'_, SharedStore>,
        credentials: Credentials,
        now: Now,
    ) -> Result<Opened, LedgerError> {
        match self {
            RuleFault::HotStuff(fault) => {
                let start = move |setup, records| HotStuff::open_with_fault(setup, records, fault);
                open_custom(open, Custom::new(credentials, start), now)
            }
            RuleFault::Pbft(fault) => {
                let start = move |setup, records| Pbft::open_with_fault(setup, records, fault);
                open_custom(open, Custom::new(credentials, start), now)
            }
            RuleFault::Raft(fault) => {
                let start = move |setup, records| Raft::open_with_fault(setup, records, fault);
                open_custom(open, Custom::new(credentials, start), now)
            }
        }
    }
}

impl Scenario {
    /// Whether a group's replicas run a mutant.
    pub(crate) fn has_mutant(&self, group: GroupId) -> bool {
        self.rule_fault_of(group).is_some() || self.ledger_fault.is_some() || self.replica_fault.is_some()
    }

    /// Opens a replica with the run's mutants. Those of an engine's rules apply only without epoch changes.
    pub(crate) fn open_mutant(
        &self,
        open: Open<'_, SharedStore>,
        credentials: Credentials,
        now: Now,
    ) -> Result<Opened, LedgerError> {
        if let Some(fault) = self.rule_fault_of(open.group).filter(|_| !self.has_epochs()) {
            return fault.open(open, credentials, now);
        }
        // Mutants of epoch changes act while the log opens. Others may replace a part of the opened replica.
        let (early, late) =
            if self.has_epochs() { (self.replica_fault, None) } else { (None, self.replica_fault) };
        // A replica of any type runs every engine.
        let (replica, verifier, effects) =
            Replica::<HotStuff, _>::open_mutant(open, credentials, now, early)?;
        let replica = late.into_iter().fold(replica, Replica::mistaken);
        Ok((Box::new(self.ledger_fault.into_iter().fold(replica, Replica::planted)), verifier, effects))
    }
}
