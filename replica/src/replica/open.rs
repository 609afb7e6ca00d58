//! Startup and crash recovery of a replica from its on-disk state.

use super::epochs::Boundary;
use super::{Group, Replica};
use crate::context::{Context, Step};
use crate::deferred::Deferred;
use crate::engine::{Startup, verify_function};
use crate::event::{Effects, Now};
use crate::faults::Mutant;
use crate::membership::{Identity, Membership};
use crate::pipeline::Pipeline;
use crate::screening::Screening;
use crate::signing::{Credentials, Records, SigningLog};
use crate::verify::MessageVerifier;
use std::fmt;
use std::panic::RefUnwindSafe;
use std::sync::Arc;
use witan_consensus::engine::{Engine, Outputs, Seq, Setup};
use witan_consensus::hotstuff::HotStuff;
use witan_ledger::configuration::Terms;
use witan_ledger::{Directory, EpochRecord, Ledger, LedgerError, Limits, Store};
use witan_types::{Epoch, Genesis, GroupId, Height, Scheme};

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
#[deprecated(note = "signs only in the first epoch: use `open_member`")]
pub fn open_group<S: Store + Send + 'static>(open: Open<'_, S>, now: Now) -> Result<Opened, LedgerError> {
    open_any(open, now, Signing::FirstEpoch { screens: false })
}

/// Like [`open_group`], but a member without consensus records first catches up with a quorum. If the sealed
/// chain contains its signature, it has lost its records: it never votes, and reports this in
/// [`Effects::signed_before`].
///
/// # Errors
/// If the stored ledger is inconsistent or does not match the genesis.
#[deprecated(note = "signs only in the first epoch: use `open_member` with `Credentials::screens`")]
pub fn open_group_screened<S: Store + Send + 'static>(
    open: Open<'_, S>,
    now: Now,
) -> Result<Opened, LedgerError> {
    open_any(open, now, Signing::FirstEpoch { screens: true })
}

/// Opens a group for a node that takes part in every epoch. The validator of [`Open::identity`] is ignored,
/// and the host stores each [`Effects::head`].
///
/// # Errors
/// If the stored ledger is inconsistent or does not match the genesis.
pub fn open_member<S: Store + Send + 'static>(
    open: Open<'_, S>,
    credentials: Credentials,
    now: Now,
) -> Result<Opened, LedgerError> {
    open_any(open, now, Signing::AllEpochs(Box::new(credentials), Mutant::default()))
}

/// Like [`open_member`], with `E` for the epochs of its kind.
pub(crate) fn open_member_with<E: Engine + Send + 'static, S: Store + Send + 'static>(
    open: Open<'_, S>,
    credentials: Credentials,
    now: Now,
    start: impl Fn(Setup, Vec<(Seq, E::Record)>) -> (E, Outputs<E>) + Send + Sync + RefUnwindSafe + 'static,
) -> Result<Opened, LedgerError> {
    let signing = Signing::AllEpochs(Box::new(credentials), Mutant::default());
    let custom = Some(CustomStart(Arc::new(start)));
    let (replica, verifier, effects) = Replica::build(open, now, signing, E::open, custom)?;
    Ok((Box::new(replica), verifier, effects))
}

/// Replaces [`Engine::open`] at every start.
pub(super) struct CustomStart<E: Engine>(pub(super) Arc<Start<E>>);

/// The bounds preserve a replica's auto traits.
type Start<E> =
    dyn Fn(Setup, Vec<(Seq, <E as Engine>::Record)>) -> (E, Outputs<E>) + Send + Sync + RefUnwindSafe;

impl<E: Engine> fmt::Debug for CustomStart<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("CustomStart")
    }
}

/// The epochs in which a replica may sign.
enum Signing {
    /// Only for the deprecated constructors, whose callers store no log head.
    FirstEpoch {
        screens: bool,
    },
    AllEpochs(Box<Credentials>, Mutant),
}

/// A replica of any type runs every engine, so one instantiation serves all groups.
fn open_any<S: Store + Send + 'static>(
    open: Open<'_, S>,
    now: Now,
    signing: Signing,
) -> Result<Opened, LedgerError> {
    let (replica, verifier, effects) = Replica::build(open, now, signing, HotStuff::open, None)?;
    Ok((Box::new(replica), verifier, effects))
}

impl<E: Engine + Send, S: Store + Send> Replica<E, S> {
    /// Opens the group from its on-disk state.
    ///
    /// # Errors
    /// If the stored ledger is inconsistent or does not match the genesis.
    #[deprecated(note = "signs only in the first epoch: use `open_member`")]
    pub fn open(open: Open<'_, S>, now: Now) -> Result<(Self, MessageVerifier, Effects), LedgerError> {
        Replica::build(open, now, Signing::FirstEpoch { screens: false }, E::open, None)
    }

    /// Opens the group with screening, like [`open_group_screened`].
    ///
    /// # Errors
    /// If the stored ledger is inconsistent or does not match the genesis.
    #[deprecated(note = "signs only in the first epoch: use `open_member` with `Credentials::screens`")]
    pub fn open_screened(
        open: Open<'_, S>,
        now: Now,
    ) -> Result<(Self, MessageVerifier, Effects), LedgerError> {
        Replica::build(open, now, Signing::FirstEpoch { screens: true }, E::open, None)
    }

    /// Opens the group with `start` in place of [`Engine::open`]. Tests use this to run an engine mutant that
    /// the simulator must detect.
    ///
    /// # Errors
    /// If the stored ledger is inconsistent or does not match the genesis.
    #[deprecated(note = "signs only in the first epoch: use `attack::open_custom`")]
    pub fn open_from(
        open: Open<'_, S>,
        now: Now,
        start: impl FnOnce(Setup, Vec<(Seq, E::Record)>) -> (E, Outputs<E>),
    ) -> Result<(Self, MessageVerifier, Effects), LedgerError> {
        Replica::build(open, now, Signing::FirstEpoch { screens: false }, start, None)
    }

    /// Opens the group like [`open_member`], with a mutant that the simulator must detect.
    ///
    /// # Errors
    /// If the stored ledger is inconsistent or does not match the genesis.
    #[cfg(feature = "planted-faults")]
    pub fn open_mutant(
        open: Open<'_, S>,
        credentials: Credentials,
        now: Now,
        fault: Option<crate::faults::PlantedFault>,
    ) -> Result<(Self, MessageVerifier, Effects), LedgerError> {
        Replica::build(
            open,
            now,
            Signing::AllEpochs(Box::new(credentials), fault.map(Mutant::new).unwrap_or_default()),
            E::open,
            None,
        )
    }

    fn build(
        open: Open<'_, S>,
        now: Now,
        signing: Signing,
        start: impl FnOnce(Setup, Vec<(Seq, E::Record)>) -> (E, Outputs<E>),
        custom: Option<CustomStart<E>>,
    ) -> Result<(Self, MessageVerifier, Effects), LedgerError> {
        let Open { genesis, group, mut identity, store, records, stable, batches, seed, scheme, .. } = open;
        let first = signing.first_terms(genesis, group)?;
        let (ledger, genesis_commit) = Ledger::open(store, genesis, group)?;
        let (sealed, tip) = (ledger.store().sealed_tip(), ledger.tip().height);
        if sealed > tip {
            return Err(LedgerError::Missing { what: "block", height: sealed, tip });
        }
        let keeps_head = matches!(signing, Signing::AllEpochs(..));
        let (credentials, mutant) = signing.credentials(genesis, &identity);
        let (screens, directory) = (credentials.screens, Arc::clone(&credentials.directory));
        let ledger = ledger.founded(&directory);
        let mut log =
            SigningLog::open(identity.node, credentials, Records { list: records, stable }, &first, mutant);
        let (mut step, (terms, base)) = (Step::new(now), ledger.epoch());
        let (seat, records) = log.enter(terms, base, &mut step.effects).unzip();
        identity.validator =
            if keeps_head { seat } else { identity.validator.filter(|_| terms.epoch() == Epoch(1)) };
        let startup = Startup { records: records.unwrap_or_default(), offset: log.head().start, seed };
        let is_screened = screens && identity.validator.is_some() && startup.records.list.is_empty();
        let opened_empty = is_screened && tip == 0 && log.unbroken_since().is_none();
        if !screens {
            log.confirm();
        }
        let mut members = Membership::new(terms.clone(), base.clone(), identity, scheme);
        members.set_outsiders(&directory);
        let verifier =
            MessageVerifier::of(&members, &directory, verify_function::<E>(members.entry().engine));
        let screening = if is_screened { Screening::start(sealed) } else { Screening::default() };
        let cx = Context::new(members, directory, ledger.under(scheme), mutant);
        let mut pipeline = Pipeline::new(cx, now, screening, (open.mempool, open.min_batch_bytes));
        pipeline.restore_logged(&startup.records);
        let mut replica = Replica {
            engine: None,
            custom,
            startup: Some(startup),
            pipeline,
            log,
            verifier,
            deferred: Deferred::default(),
            views: Default::default(),
            certificates: Default::default(),
            branches: Default::default(),
            remote: Default::default(),
            boundary: Boundary {
                stable: sealed,
                seed,
                screens,
                keeps_head,
                opened_empty,
                ..Boundary::default()
            },
        };
        replica.pipeline.recover(&mut step, genesis_commit, batches);
        replica.boundary.missed = replica.find_missed_recovery();
        replica.cross_boundary(&mut step);
        replica.start_engine(&mut step, sealed, start)?;
        replica.pipeline.start(&mut step);
        replica.finish_step(&mut step);
        let verifier = replica.verifier.clone();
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

impl Signing {
    /// The terms of a group's first epoch: from genesis, or from the directory for a shard that was added later.
    fn first_terms(&self, genesis: &Genesis, group: GroupId) -> Result<Terms, LedgerError> {
        let added = || match self {
            Signing::AllEpochs(credentials, _) => {
                credentials.directory.founding(group).map(|(terms, _)| terms)
            }
            Signing::FirstEpoch { .. } => None,
        };
        EpochRecord::first(genesis, group)
            .map(|record| Terms::of_genesis(genesis, record))
            .or_else(added)
            .ok_or(LedgerError::UnknownGroup(group))
    }

    fn credentials(self, genesis: &Genesis, identity: &Identity) -> (Credentials, Mutant) {
        match self {
            Signing::AllEpochs(credentials, mutant) => (*credentials, mutant),
            Signing::FirstEpoch { screens } => {
                let keys = identity.validator.iter().map(|(_, key)| key.clone()).collect();
                let directory = Arc::new(Directory::first(genesis));
                (
                    Credentials { keys, head: None, lost: None, screens, entropy: [0; 32], directory },
                    Mutant::default(),
                )
            }
        }
    }
}
