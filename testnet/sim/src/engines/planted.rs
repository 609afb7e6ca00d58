//! Mutants for testing the checkers: replicas with a deliberate bug in the engine's rules, in two-phase commit or in
//! the replica itself. For tests only.

use crate::host::disk::SharedStore;
use witan_consensus::engine::Engine;
use witan_consensus::hotstuff::{self, HotStuff};
use witan_consensus::pbft::{self, Pbft};
use witan_consensus::raft::{self, Raft};
use witan_ledger::LedgerError;
use witan_ledger::two_phase::PlantedFault;
use witan_replica::{Credentials, Effects, MessageVerifier, Now, Open, Opened, Replica};
use witan_types::EngineKind;

/// A replica of any type runs every engine.
type AnyReplica = Replica<HotStuff, SharedStore>;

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
}

/// Opens a replica with a mutated engine.
pub(crate) fn open_with_fault(
    open: Open<'_, SharedStore>,
    now: Now,
    fault: RuleFault,
) -> Result<Opened, LedgerError> {
    match fault {
        RuleFault::HotStuff(fault) => {
            Replica::open_from(open, now, |setup, records| HotStuff::open_with_fault(setup, records, fault))
                .map(boxed)
        }
        RuleFault::Pbft(fault) => {
            Replica::open_from(open, now, |setup, records| Pbft::open_with_fault(setup, records, fault))
                .map(boxed)
        }
        RuleFault::Raft(fault) => {
            Replica::open_from(open, now, |setup, records| Raft::open_with_fault(setup, records, fault))
                .map(boxed)
        }
    }
}

/// Opens a replica with a mutated two-phase commit.
pub(crate) fn open_with_ledger_fault(
    open: Open<'_, SharedStore>,
    now: Now,
    fault: PlantedFault,
) -> Result<Opened, LedgerError> {
    open_planted(open, now, Mutant::OfLedger(fault))
}

/// Opens a replica with a mutation in the replica's own logic.
pub(crate) fn open_with_replica_fault(
    open: Open<'_, SharedStore>,
    now: Now,
    fault: witan_replica::PlantedFault,
) -> Result<Opened, LedgerError> {
    open_planted(open, now, Mutant::OfReplica(fault))
}

/// A mutant of the replica and one of the ledger.
type Faults = (Option<witan_replica::PlantedFault>, Option<PlantedFault>);

/// Opens a replica that takes part in every epoch, with these mutants.
pub(crate) fn open_member_with_faults(
    open: Open<'_, SharedStore>,
    credentials: Credentials,
    now: Now,
    (of_replica, of_ledger): Faults,
) -> Result<Opened, LedgerError> {
    let (replica, verifier, effects) = AnyReplica::open_mutant(open, credentials, now, of_replica)?;
    Ok(boxed((of_ledger.into_iter().fold(replica, Replica::planted), verifier, effects)))
}

/// An engine-independent mutant.
enum Mutant {
    OfLedger(PlantedFault),
    OfReplica(witan_replica::PlantedFault),
}

fn open_planted(open: Open<'_, SharedStore>, now: Now, mistake: Mutant) -> Result<Opened, LedgerError> {
    let (replica, verifier, effects) = AnyReplica::open(open, now)?;
    let replica = match mistake {
        Mutant::OfLedger(fault) => replica.planted(fault),
        Mutant::OfReplica(fault) => replica.mistaken(fault),
    };
    Ok(boxed((replica, verifier, effects)))
}

fn boxed<E: Engine + Send + 'static>(
    (replica, verifier, effects): (Replica<E, SharedStore>, MessageVerifier, Effects),
) -> Opened {
    (Box::new(replica), verifier, effects)
}
