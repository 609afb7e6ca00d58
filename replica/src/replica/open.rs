//! Startup and crash recovery of a replica from its on-disk state.

use super::{Group, Replica};
use crate::context::{Context, Step};
use crate::engine::Startup;
use crate::event::{Effects, Now};
use crate::membership::{Identity, Membership};
use crate::pipeline::Pipeline;
use crate::screening::Screening;
use crate::verify::{MessageVerifier, OtherGroup};
use witan_consensus::engine::{Engine, Outputs, Seq, Setup};
use witan_consensus::hotstuff::HotStuff;
use witan_consensus::pbft::Pbft;
use witan_consensus::raft::Raft;
use witan_ledger::{Directory, Ledger, LedgerError, Limits, Store};
use witan_types::{EngineKind, Genesis, GroupId, Height, Scheme};

/// The configuration and persisted state that a replica opens with.
#[derive(Debug)]
pub struct Open<'a, S> {
    /// The network's genesis, already validated.
    pub genesis: &'a Genesis,
    /// The group to open.
    pub group: GroupId,
    /// This node's identity.
    pub identity: Identity,
    /// The ledger store, with all earlier writes flushed.
    pub store: S,
    /// All consensus records on disk, in ascending order.
    pub records: Vec<(Seq, Vec<u8>)>,
    /// The [`Truncation::stable`] height of the last log truncation.
    ///
    /// [`Truncation::stable`]: crate::Truncation::stable
    pub stable: Height,
    /// All batches on disk, by ascending number.
    pub batches: Vec<(u64, Vec<u8>)>,
    /// The mempool's limits.
    pub mempool: Limits,
    /// Minimum batch size in bytes, normally [`crate::MIN_BATCH_BYTES`]. Smaller amounts of transactions are
    /// forwarded to mempools unbatched.
    pub min_batch_bytes: usize,
    /// The seed for the engine's jitter.
    pub seed: u64,
    /// The signature scheme: [`Scheme::Ed25519`] outside the simulator.
    pub scheme: Scheme,
}

/// An opened replica with its engine type erased, its message verifier and its initial effects.
pub type Opened = (Box<dyn Group>, MessageVerifier, Effects);

/// Opens a group with the engine that the genesis specifies. A member without consensus records votes
/// immediately, so the host must know that its key is unused. Otherwise use [`open_group_screened`].
///
/// # Errors
/// If the stored ledger is inconsistent or does not match the genesis.
pub fn open_group<S: Store + Send + 'static>(open: Open<'_, S>, now: Now) -> Result<Opened, LedgerError> {
    open_any(open, now, false)
}

/// Like [`open_group`], but a member without consensus records first catches up with a quorum. If the sealed
/// chain contains its signature, it has lost its records: it never votes, and reports this in
/// [`Effects::signed_before`].
///
/// # Errors
/// If the stored ledger is inconsistent or does not match the genesis.
pub fn open_group_screened<S: Store + Send + 'static>(
    open: Open<'_, S>,
    now: Now,
) -> Result<Opened, LedgerError> {
    open_any(open, now, true)
}

/// Dispatches on the engine kind. A new engine needs an arm here.
fn open_any<S: Store + Send + 'static>(
    open: Open<'_, S>,
    now: Now,
    screens: bool,
) -> Result<Opened, LedgerError> {
    match open.genesis.engine(open.group).ok_or(LedgerError::UnknownGroup(open.group))? {
        EngineKind::HotStuff => open_with::<HotStuff, S>(open, now, screens),
        EngineKind::Pbft => open_with::<Pbft, S>(open, now, screens),
        EngineKind::Raft => open_with::<Raft, S>(open, now, screens),
    }
}

fn open_with<E: Engine + Send + 'static, S: Store + Send + 'static>(
    open: Open<'_, S>,
    now: Now,
    screens: bool,
) -> Result<Opened, LedgerError> {
    let (replica, verifier, effects) = Replica::<E, S>::build(open, now, screens, E::open)?;
    Ok((Box::new(replica), verifier, effects))
}

impl<E: Engine + Send, S: Store + Send> Replica<E, S> {
    /// Opens the group from its on-disk state.
    ///
    /// # Errors
    /// If the stored ledger is inconsistent or does not match the genesis.
    pub fn open(open: Open<'_, S>, now: Now) -> Result<(Self, MessageVerifier, Effects), LedgerError> {
        Replica::open_from(open, now, E::open)
    }

    /// Opens the group with screening, like [`open_group_screened`].
    ///
    /// # Errors
    /// If the stored ledger is inconsistent or does not match the genesis.
    pub fn open_screened(
        open: Open<'_, S>,
        now: Now,
    ) -> Result<(Self, MessageVerifier, Effects), LedgerError> {
        Replica::build(open, now, true, E::open)
    }

    /// Opens the group with `start` in place of [`Engine::open`]. Tests use this to run an engine mutant that
    /// the simulator must detect.
    ///
    /// # Errors
    /// If the stored ledger is inconsistent or does not match the genesis.
    pub fn open_from(
        open: Open<'_, S>,
        now: Now,
        start: impl FnOnce(Setup, Vec<(Seq, E::Record)>) -> (E, Outputs<E>),
    ) -> Result<(Self, MessageVerifier, Effects), LedgerError> {
        Replica::build(open, now, false, start)
    }

    fn build(
        open: Open<'_, S>,
        now: Now,
        screens: bool,
        start: impl FnOnce(Setup, Vec<(Seq, E::Record)>) -> (E, Outputs<E>),
    ) -> Result<(Self, MessageVerifier, Effects), LedgerError> {
        let Open { genesis, group, identity, store, records, stable, batches, seed, scheme, .. } = open;
        let directory = Directory::first(genesis);
        let members =
            Membership::new(&directory, group, identity, scheme).ok_or(LedgerError::UnknownGroup(group))?;
        let verifier = verifier::<E>(&directory, &members, scheme);
        let (ledger, genesis_commit) = Ledger::open(store, genesis, group)?;
        let (sealed, tip) = (ledger.store().sealed_tip(), ledger.tip().height);
        if sealed > tip {
            return Err(LedgerError::Missing { what: "block", height: sealed, tip });
        }
        let is_screened = screens && members.own_index().is_some() && records.is_empty();
        let screening = if is_screened { Screening::start(sealed) } else { Screening::default() };
        let (peers, mutant) = Default::default();
        let cx =
            Context { members, ledger: ledger.under(scheme), peers, has_engine: false, stretch: 1, mutant };
        let pipeline = Pipeline::new(cx, now, &directory, screening, (open.mempool, open.min_batch_bytes));
        let startup = Some(Startup { stable, records, base: genesis.base_header(group), seed });
        let (mut replica, mut step) = (Replica { engine: None, startup, pipeline }, Step::new(now));
        replica.pipeline.recover(&mut step, genesis_commit, batches);
        replica.start_engine(&mut step, sealed, start)?;
        replica.pipeline.start(&mut step);
        replica.finish_step(&mut step);
        Ok((replica, verifier, step.effects))
    }

    /// Enables a ledger mutant that the simulator must detect.
    #[cfg(feature = "planted-faults")]
    #[must_use]
    pub fn planted(self, fault: witan_ledger::two_phase::PlantedFault) -> Self {
        Replica { pipeline: self.pipeline.with_ledger_mutant(fault), ..self }
    }

    /// Enables a replica mutant that the simulator must detect.
    #[cfg(feature = "planted-faults")]
    #[must_use]
    pub fn mistaken(mut self, fault: crate::faults::PlantedFault) -> Self {
        self.pipeline.enable_mutant(fault);
        self
    }
}

fn verifier<E: Engine>(directory: &Directory, members: &Membership, scheme: Scheme) -> MessageVerifier {
    let others = directory.groups().filter(|(id, _)| *id != members.instance().group).map(|(id, entry)| {
        (id, OtherGroup { committee: entry.committee.clone().under(scheme), nodes: directory.nodes(id) })
    });
    MessageVerifier::new::<E>(
        members.instance(),
        members.committee().clone(),
        members.nodes(),
        others.collect(),
    )
}
