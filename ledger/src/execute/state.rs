//! The owner of a group's tables. Anyone may read them, but only a protocol can change one, and only if this file lends it.

mod persistence;

use super::epochs::Boundary;
use super::expiry::Sweeper;
use super::governance::{Governance, Policy};
use super::group::Group;
use super::moves::{Mover, abandon_unfrozen};
use super::pending::{Execution, PendingBlock};
use super::runner::Runner;
use super::shards::Shard;
use super::two_phase::TwoPhase;
use super::view::LedgerView;
use super::witness::{Witness, has_news};
use crate::model::faults::{Planted, PlantedFault};
use crate::model::rules::Rule;
use crate::model::slots::SlotMap;
use crate::tables::access::Access;
use crate::tables::attempts::AttemptTable;
use crate::tables::channels::Channels;
use crate::tables::configuration::ActiveConfiguration;
use crate::tables::coordinator::CoordinatorTable;
use crate::tables::directory::Directory;
use crate::tables::directory::registry::Registry;
use crate::tables::effects::EffectsTable;
use crate::tables::epochs::Epochs;
use crate::tables::expiry::ExpiryIndex;
use crate::tables::locks::LockTable;
use crate::tables::moves::Moves;
use crate::tables::moves::sender::Timeouts;
use crate::tables::ownership::Ownership;
use crate::tables::participant::ParticipantTable;
use crate::tables::repairs::Repairs;
use crate::tables::routes::Routes;
use crate::tables::verdicts::VerdictTable;
use std::fmt::Debug;
use std::sync::Arc;
use witan_types::genesis::Parameters;
use witan_types::{Envelope, Genesis, GroupId, Height, Scheme, TxId};

/// The state of one group without users' keys.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct GroupState {
    group: Group,
    ownership: Ownership,
    routes: Routes,
    moves: Moves,
    configuration: ActiveConfiguration,
    epochs: Epochs,
    registry: Registry,
    access: Access,
    expiries: ExpiryIndex,
    channels: Channels,
    repairs: Repairs,
    locks: LockTable,
    coordinator: CoordinatorTable,
    participant: ParticipantTable,
    attempts: AttemptTable,
    verdicts: VerdictTable,
    effects: EffectsTable,
}

impl GroupState {
    /// The state before a group's first block.
    pub(crate) fn first(genesis: &Genesis, id: GroupId, scheme: Scheme) -> GroupState {
        let Parameters { prepare_timeout_ms, max_tx_lifetime_ms, .. } = genesis.parameters;
        let (chain, slots, planted) = (genesis.chain(), SlotMap::first(genesis), Planted::default());
        GroupState {
            group: Group {
                chain,
                id,
                scheme,
                remember_ms: prepare_timeout_ms,
                max_tx_lifetime_ms,
                forcing_account: genesis.forcing_account(),
                planted,
            },
            ownership: Ownership::new(id, slots.clone()),
            routes: Routes::new(slots),
            moves: Moves::default(),
            configuration: ActiveConfiguration::first(genesis, id),
            epochs: Epochs::first(genesis, id),
            registry: Registry::first(genesis),
            access: Access::default(),
            expiries: ExpiryIndex::default(),
            channels: Channels::default(),
            repairs: Repairs::default(),
            locks: LockTable::new(prepare_timeout_ms),
            coordinator: CoordinatorTable::default(),
            participant: ParticipantTable::default(),
            attempts: AttemptTable::default(),
            verdicts: VerdictTable::default(),
            effects: EffectsTable::default(),
        }
    }

    /// Takes the first terms and fences of a shard that was added after genesis.
    pub(crate) fn found(&mut self, directory: &Directory) {
        let Some((terms, fences)) = directory.founding(self.group.id) else { return };
        self.epochs.found(terms);
        fences.iter().for_each(|(group, epoch)| self.channels.default_fence(*group, *epoch));
    }

    pub(crate) fn set_scheme(&mut self, scheme: Scheme) {
        self.group.scheme = scheme;
    }

    #[cfg(any(test, feature = "planted-faults"))]
    pub(crate) fn plant(&mut self, fault: PlantedFault) {
        self.group.planted = Planted::one(fault);
        match fault {
            PlantedFault::RestartRefillsBudget => self.access.refill_budget(),
            PlantedFault::RestartLosesEffects => self.effects.lose_writes(),
            _ => {}
        }
    }

    pub(crate) fn group(&self) -> &Group {
        &self.group
    }

    pub(crate) fn directory(&self) -> &Arc<Directory> {
        self.registry.directory()
    }

    pub(crate) fn ownership(&self) -> &Ownership {
        &self.ownership
    }

    #[cfg(test)]
    pub(crate) fn routes(&self) -> &Routes {
        &self.routes
    }

    pub(crate) fn moves(&self) -> &Moves {
        &self.moves
    }

    pub(crate) fn configuration(&self) -> &ActiveConfiguration {
        &self.configuration
    }

    pub(crate) fn epochs(&self) -> &Epochs {
        &self.epochs
    }

    pub(crate) fn access(&self) -> &Access {
        &self.access
    }

    pub(crate) fn expiries(&self) -> &ExpiryIndex {
        &self.expiries
    }

    pub(crate) fn channels(&self) -> &Channels {
        &self.channels
    }

    pub(crate) fn repairs(&self) -> &Repairs {
        &self.repairs
    }

    pub(crate) fn locks(&self) -> &LockTable {
        &self.locks
    }

    pub(crate) fn coordinator(&self) -> &CoordinatorTable {
        &self.coordinator
    }

    pub(crate) fn participant(&self) -> &ParticipantTable {
        &self.participant
    }

    #[cfg(test)]
    pub(crate) fn three_phase(&self) -> (&AttemptTable, &VerdictTable) {
        (&self.attempts, &self.verdicts)
    }

    pub(crate) fn effects(&self) -> &EffectsTable {
        &self.effects
    }

    /// Whether execution ignores an envelope, because a later epoch of its source has been heard.
    pub(crate) fn is_fenced(&self, envelope: &Envelope) -> bool {
        self.channels.is_fenced(envelope) && !self.group.planted.is(PlantedFault::NoEpochFence)
    }

    /// Whether execution ignores an envelope until operators repair its channel.
    pub(crate) fn awaits_repair(&self, envelope: &Envelope) -> bool {
        self.epochs.has(Rule::Repairs)
            && envelope.seal.outcome.epoch >= witan_types::generation::first_epoch(1)
            && self.repairs.shows_loss(&self.channels, envelope)
    }

    /// Whether a transaction has ended at the former owner of one of this shard's slots.
    pub(crate) fn is_inherited(&self, id: TxId, expires_at_ms: u64) -> bool {
        self.moves.has_inherited(&self.group.expiry_of(id, expires_at_ms))
            && !self.group.planted.is(PlantedFault::IdsNotMoved)
    }

    /// The block time from which a protocol needs a block; Unix milliseconds.
    pub(crate) fn next_due_ms(&self) -> Option<u64> {
        let due = [
            self.coordinator.next_due_ms(),
            self.attempts.next_due_ms(),
            has_news(&self.verdicts, self.directory()).then_some(0),
            self.moves.next_due_ms(self.move_timeouts()),
            self.repairs.unfinished().next().map(|_| 0),
            self.directory().next_invitation_ms(),
            self.sweeper().next_due_ms(),
        ];
        due.into_iter().flatten().min()
    }

    pub(crate) fn policy(&self) -> Policy<'_> {
        let GroupState { configuration, access, epochs, .. } = self;
        Policy { configuration, directory: self.directory(), access, epochs }
    }

    pub(super) fn sweeper(&self) -> Sweeper<'_> {
        let GroupState { group, expiries, ownership, moves, locks, .. } = self;
        Sweeper { group, expiries, ownership, moves, locks }
    }

    pub(super) fn runner<'a, 'v>(&'a mut self, block: &'a mut PendingBlock<'v>) -> Runner<'a, 'v> {
        let GroupState { locks, access, moves, group, epochs, ownership, expiries, .. } = self;
        Runner { block, locks, access, moves, group, epochs, ownership, expiries }
    }

    pub(super) fn two_phase<'a, 'v>(&'a mut self, block: &'a mut PendingBlock<'v>) -> TwoPhase<'a, 'v> {
        let GroupState { locks, access, moves, group, epochs, ownership, expiries, .. } = self;
        TwoPhase {
            now_ms: block.now_ms,
            runner: Runner { block, locks, access, moves, group, epochs, ownership, expiries },
            coordinator: &mut self.coordinator,
            participant: &mut self.participant,
            attempts: &mut self.attempts,
            effects: &mut self.effects,
            routes: &mut self.routes,
            channels: &mut self.channels,
            repairs: &mut self.repairs,
            group,
            parameters: self.configuration.parameters(),
        }
    }

    pub(super) fn witness(&mut self) -> Witness<'_> {
        let GroupState { verdicts, channels, registry, group, .. } = self;
        Witness { verdicts, channels, directory: registry.directory(), group }
    }

    pub(super) fn mover<'a, 'v>(
        &'a mut self,
        block: &'a mut PendingBlock<'v>,
        view: &'a dyn LedgerView,
    ) -> Mover<'a, 'v> {
        let timeouts = self.move_timeouts();
        let GroupState { moves, ownership, channels, group, epochs, locks, coordinator, participant, .. } =
            self;
        Mover {
            block,
            moves,
            ownership,
            channels,
            view,
            group,
            epochs,
            locks,
            coordinator,
            participant,
            timeouts,
        }
    }

    fn move_timeouts(&self) -> Timeouts {
        Timeouts::new(self.configuration.parameters(), self.epochs.protocol())
    }

    pub(super) fn shard(&mut self) -> Shard<'_> {
        let GroupState { configuration, access, ownership, channels, group, epochs, .. } = self;
        Shard { configuration, access, ownership, channels, group, epochs }
    }

    pub(super) fn governance(&mut self) -> Governance<'_> {
        let GroupState { configuration, registry, access, channels, epochs, .. } = self;
        Governance { configuration, registry, access, channels, epochs }
    }

    pub(super) fn boundary(&mut self) -> Boundary<'_> {
        let GroupState { epochs, registry, channels, group, configuration, access, .. } = self;
        Boundary { epochs, registry, channels, group, shards: configuration.shards(), access }
    }

    /// Starts a recovery's generation, unless the group has reached it.
    pub(super) fn start_generation(&mut self, generation: u32) {
        if self.epochs.raise_generation(generation) {
            abandon_unfrozen(&mut self.moves, &mut self.channels);
        }
    }

    /// Advances the channel of an envelope, and returns the messages that are new.
    pub(super) fn consume<'e>(&mut self, envelope: &'e Envelope) -> &'e [Vec<u8>] {
        if envelope.contents.destination != self.group.id || self.is_fenced(envelope) {
            return &[];
        }
        if self.group.planted.is(PlantedFault::GapsAreConsumed) {
            self.channels.skip_gap(envelope);
        }
        // An acknowledgement from beyond a gap would make the envelopes in the gap look like a loss.
        let leaves_gap = envelope.contents.first > self.channels.consumed(envelope.source());
        if (leaves_gap && self.epochs.has(Rule::Repairs)) || self.awaits_repair(envelope) {
            return &[];
        }
        let unseen = self.channels.receive(envelope);
        let replays = self.group.planted.is(PlantedFault::NoReplayCursor);
        let messages = if replays { envelope.contents.messages.as_slice() } else { unseen };
        if !messages.is_empty() {
            self.channels.raise_fence(envelope);
        }
        messages
    }

    /// Forgets the claims and the IDs that have expired.
    pub(super) fn begin_block(&mut self, height: Height, now_ms: u64) {
        self.locks.expire(now_ms);
        self.participant.forget(height, now_ms);
        self.moves.forget(now_ms);
    }

    /// Builds the outbox, puts a changed configuration into effect, and adds the tables' records to a block's result.
    pub(super) fn end_block(&mut self, block: PendingBlock<'_>, is_idle: bool) -> Execution {
        let (height, mut result) = (block.height, block.finish());
        let outbox_root = self.channels.end_block(height, is_idle);
        self.configuration.end_block();
        self.locks.set_prepare_timeout(self.configuration.parameters().prepare_timeout_ms);
        self.expiries.update(&result.changes);
        let mut changes = self.flush().into_changes(height);
        // Reserved keys sort before all others.
        changes.append(&mut result.changes);
        Execution { changes, outbox_root, freed: self.locks.take_freed(), ..result }
    }
}
