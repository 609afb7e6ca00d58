//! Startup and crash recovery of a replica from its on-disk state.

use crate::batches::Batches;
use crate::delivering::Delivery;
use crate::dissemination::Dissemination;
use crate::event::{Effects, Now, Timer};
use crate::executing::FreeKeys;
use crate::faults::Planted;
use crate::hosting::Hosted;
use crate::intake::Intake;
use crate::proposing::Proposing;
use crate::relaying::{Inbox, routes};
use crate::replica::{Group, Replica};
use crate::screening::Screening;
use crate::sealing::Sealing;
use crate::sync::{CatchUp, HEARTBEAT};
use crate::validating::Validating;
use crate::verify::{MessageVerifier, OtherGroup};
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;
use witan_consensus::engine::{Engine, Instance, Outputs, PROPOSERS_A_MEMBER, Seq, Setup};
use witan_consensus::hotstuff::HotStuff;
use witan_consensus::pbft::Pbft;
use witan_consensus::raft::Raft;
use witan_ledger::cost::EntrySizes;
use witan_ledger::mempool::Limits;
use witan_ledger::{Ledger, LedgerError, Mempool, Store};
use witan_types::{
    EngineKind, Epoch, Genesis, GroupId, Header, Height, NodeId, Scheme, SecretKey, ValidatorIndex, Wire,
};

/// This node's identity in the group.
#[derive(Clone, Debug)]
pub struct Identity {
    /// The node's network identity.
    pub node: NodeId,
    /// The node's committee index and signing key, if it votes.
    pub validator: Option<(ValidatorIndex, SecretKey)>,
}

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

/// The engine's startup state, apart from the ledger.
#[derive(Debug)]
pub(crate) struct Promised {
    /// The records depend on the blocks up to this height.
    stable: Height,
    records: Vec<(Seq, Vec<u8>)>,
    base: Header,
    instance: Instance,
    seed: u64,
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
        let committee = genesis.committee(group).ok_or(LedgerError::UnknownGroup(group))?.under(scheme);
        let validators = nodes(genesis, group);
        let instance = Instance { chain: genesis.chain(), group, epoch: Epoch(1) };
        let others = other_groups(genesis, group, scheme);
        let verifier = MessageVerifier::new::<E>(instance, committee.clone(), &validators, others);
        let (ledger, genesis_commit) = Ledger::open(store, genesis, group)?;
        let (sealed, tip) = (ledger.store().sealed_tip(), ledger.tip().height);
        if sealed > tip {
            return Err(LedgerError::Missing { what: "block", height: sealed, tip });
        }
        let outsiders = outsiders(genesis, &validators);
        let votes = identity.validator.is_some();
        let abroad = if votes { routes::routes(genesis, group, &identity.node) } else { BTreeMap::new() };
        let is_screened = screens && votes && records.is_empty();
        let mut replica = Replica {
            group,
            committee,
            validators,
            outsiders,
            identity,
            engine: None,
            promised: None,
            screening: if is_screened { Screening::start(sealed) } else { Screening::default() },
            ledger: ledger.under(scheme),
            mempool: Mempool::new(open.mempool),
            sizes: EntrySizes::default(),
            free_keys: FreeKeys::default(),
            sealing: Sealing::new(sealed),
            proposing: Proposing::new(now),
            validating: Validating::default(),
            inbox: Inbox::default(),
            offered_again: BTreeMap::new(),
            abroad,
            stretch: 1,
            is_voting_paused: false,
            due_timer: None,
            intake: Intake::default(),
            batches: Batches::default(),
            dissemination: Dissemination::new(open.min_batch_bytes),
            delivery: Delivery::default(),
            catch_up: CatchUp::default(),
            written: 0,
            unwritten: VecDeque::new(),
            unwritten_bytes: 0,
            undurable: VecDeque::new(),
            planted: Planted::default(),
        };
        let mut effects = Effects::default();
        if let Some(commit) = genesis_commit {
            replica.write_block(commit, Vec::new(), &mut effects);
        }
        replica.restore_batches(now, batches, &mut effects);
        replica.remake_shares();
        let promised = Promised { stable, records, base: genesis.base_header(group), instance, seed };
        replica.start_or_wait(now, sealed, promised, start, &mut effects)?;
        replica.screen_stored_seals(&mut effects);
        replica.seal_ready(&mut effects);
        effects.timers.push((Timer::Heartbeat, HEARTBEAT / 10));
        replica.settle(now, &mut effects);
        Ok((replica, verifier, effects))
    }

    /// Enables a ledger mutant that the simulator must detect.
    #[cfg(feature = "planted-faults")]
    #[must_use]
    pub fn planted(self, fault: witan_ledger::two_phase::PlantedFault) -> Self {
        Replica { ledger: self.ledger.planted(fault), ..self }
    }

    /// Enables a replica mutant that the simulator must detect.
    #[cfg(feature = "planted-faults")]
    #[must_use]
    pub fn mistaken(self, fault: crate::faults::PlantedFault) -> Self {
        let mut replica = Replica { planted: Planted::one(fault), ..self };
        if fault == crate::faults::PlantedFault::UnboundedMempool {
            let most = u32::MAX as usize;
            replica.mempool =
                Mempool::new(Limits { max_transactions: most, max_bytes: most, max_per_signer: most });
        }
        replica
    }

    /// Starts the engine on a ledger sealed up to `sealed`, unless screening is in progress or the ledger
    /// ends below the height that the records depend on (for example after a damaged ledger was removed).
    /// This member's earlier votes may concern the missing blocks, so it must not vote until it has fetched
    /// them.
    fn start_or_wait(
        &mut self,
        now: Now,
        sealed: Height,
        promised: Promised,
        start: impl FnOnce(Setup, Vec<(Seq, E::Record)>) -> (E, Outputs<E>),
        effects: &mut Effects,
    ) -> Result<(), LedgerError> {
        if sealed < promised.stable || self.screening.holds_engine() {
            self.promised = Some(promised);
        } else if let Some(setup) = self.setup(&promised, sealed)? {
            self.start_engine(now, setup, &promised.records, start, effects);
        }
        Ok(())
    }

    /// Starts a waiting engine if it can, given that the ledger is sealed and durable up to `sealed`.
    pub(crate) fn start_if_complete(&mut self, now: Now, sealed: Height, effects: &mut Effects) {
        self.screening.note_stable(sealed);
        if let Some(promised) = self.promised.take() {
            let started = self.start_or_wait(now, sealed, promised, E::open, effects);
            assert!(started.is_ok(), "a sealed block that was just written is missing: {started:?}");
        }
    }

    /// Builds the engine's setup for a ledger sealed up to `sealed`. Returns `None` if this node does not
    /// vote.
    fn setup(&self, promised: &Promised, sealed: Height) -> Result<Option<Setup>, LedgerError> {
        let Some((me, key)) = self.identity.validator.clone() else { return Ok(None) };
        let tip = self.ledger.tip().height;
        let missing = LedgerError::Missing { what: "block", height: sealed, tip };
        let stable = self.ledger.block(sealed).ok_or(missing)?.header.clone();
        // The epoch's base block does not belong to the epoch.
        let blocks = (promised.base.height.saturating_add(1)..=sealed)
            .rev()
            .map_while(|height| self.ledger.block(height));
        let proposers = blocks.map(|block| block.header.proposer);
        Ok(Some(Setup {
            instance: promised.instance,
            committee: self.committee.clone(),
            me,
            key,
            base: promised.base.clone(),
            stable_seal: self.ledger.store().seal(stable.height),
            stable,
            proposers: proposers.take(self.committee.size().saturating_mul(PROPOSERS_A_MEMBER)).collect(),
            durable: tip,
            base_timeout: Duration::from_millis(self.ledger.parameters().base_timeout_ms),
            max_timeout: Duration::from_millis(self.ledger.parameters().max_timeout_ms),
            seed: promised.seed,
        }))
    }

    fn start_engine(
        &mut self,
        now: Now,
        setup: Setup,
        records: &[(Seq, Vec<u8>)],
        start: impl FnOnce(Setup, Vec<(Seq, E::Record)>) -> (E, Outputs<E>),
        effects: &mut Effects,
    ) {
        let durable = records.last().map_or(0, |(seq, _)| *seq);
        let (engine, outputs) = start(setup, decode_records::<E>(records));
        let mut hosted = Hosted::new(engine, durable, self.validators.clone());
        hosted.note_view_timer(now.tick, &outputs);
        self.engine = Some(hosted);
        let mut inputs = VecDeque::new();
        self.obey(now, outputs, &mut inputs, effects);
        self.drive(now, inputs, effects);
    }

    /// Recreates this node's shares above the last seal from the stored execution results, as after a
    /// restart.
    pub(crate) fn remake_shares(&mut self) {
        for height in self.sealing.sealed().saturating_add(1)..=self.ledger.tip().height {
            if let (Some(block), Some(outcome)) = (self.ledger.block(height), self.ledger.outcome(height)) {
                self.sealing.executed(block.header.clone(), outcome.clone());
                self.own_share(outcome);
            }
        }
    }
}

/// The members of every group except `group`, by group ID.
fn other_groups(genesis: &Genesis, group: GroupId, scheme: Scheme) -> BTreeMap<GroupId, OtherGroup> {
    let others = genesis.groups.iter().map(|other| other.id).filter(|id| *id != group);
    let of = |id| {
        Some((id, OtherGroup { committee: genesis.committee(id)?.under(scheme), nodes: nodes(genesis, id) }))
    };
    others.filter_map(of).collect()
}

/// The node IDs of a group's members, in committee order.
fn nodes(genesis: &Genesis, group: GroupId) -> Vec<NodeId> {
    genesis.members(group).into_iter().map(|member| member.node).collect()
}

/// The node IDs of the validators that are not in `members`.
fn outsiders(genesis: &Genesis, members: &[NodeId]) -> Vec<NodeId> {
    genesis.validators.iter().map(|validator| validator.node).filter(|node| !members.contains(node)).collect()
}

fn decode_records<E: Engine>(records: &[(Seq, Vec<u8>)]) -> Vec<(Seq, E::Record)> {
    let decode = |(seq, bytes): &(Seq, Vec<u8>)| match E::Record::decode(bytes) {
        Ok(record) => (*seq, record),
        Err(error) => panic!("consensus record {seq} was written by this node and can't be read: {error}"),
    };
    records.iter().map(decode).collect()
}
