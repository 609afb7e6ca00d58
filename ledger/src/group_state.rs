//! What a group keeps in state beside the keys of users, each part in a table of its own. In memory while the node runs;
//! every change is a record in state, from which it is read back.

mod boundary;

pub(crate) use boundary::is_closed;

use crate::channels::{Channels, Incoming, Outgoing, Sent};
use crate::configuration::{
    Access, ActiveConfiguration, OwnEpoch, OwnGeneration, SlotMapRecord, ValidatorRecord,
};
use crate::directory::Directory;
use crate::error::LedgerError;
use crate::execute::{Part, groups_of};
use crate::expiry::ExpiryIndex;
use crate::locks::{ClaimRecord, Holder, LockTable, Mode, modes_of};
use crate::moves::{Moves, Owners, Tenure};
use crate::records::{Record, Records};
use crate::shards::ShardList;
use crate::slots::SlotMap;
use crate::two_phase::{
    CoordinatorRecord, CoordinatorStage, CoordinatorTable, EndedRecord, Expiry, Modes, ParticipantRecord,
    ParticipantStage, ParticipantTable, Place, Planted, PlantedFault, Routes, only_reads,
};
use crate::value::{Entry, Value, Version};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use witan_types::{
    ChainId, Epoch, Genesis, GroupId, Hash, Header, Height, Key, Scheme, Transaction, TxId, Wire,
};

/// The state of one group, the keys of users left out.
///
/// Whoever changes a table puts the change into `records` too, so that what is read back from state after any block is
/// equal to what is in memory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct GroupState {
    pub(crate) chain: ChainId,
    pub(crate) me: GroupId,
    /// The owner of each slot: exact for this shard's own slots, and as last announced for the others.
    pub(crate) slots: SlotMap,
    /// The routes of the undecided attempts.
    pub(crate) routes: Routes,
    /// This shard's side of slot moves.
    pub(crate) moves: Moves,
    pub(crate) tenure: Arc<Tenure>,
    /// How users' signatures are judged.
    pub(crate) scheme: Scheme,
    /// How long after its expiry a transaction of another group is remembered, in milliseconds. It never changes, so that
    /// what is forgotten is not taken for new.
    pub(crate) remember_ms: u64,
    /// What the group goes by.
    pub(crate) configuration: ActiveConfiguration,
    /// The group's own epoch.
    pub(crate) epoch: OwnEpoch,
    /// The generation of the group's latest recovery, or 0.
    pub(crate) generation: u32,
    /// The network's membership. It changes only in the root group.
    pub(crate) directory: Arc<Directory>,
    /// For each other group, the oldest epoch whose envelopes count, if that is not the first.
    fences: BTreeMap<GroupId, Epoch>,
    pub(crate) access: Access,
    pub(crate) expiries: ExpiryIndex,
    /// What is said to other groups and heard from them.
    pub(crate) channels: Channels,
    /// The keys that undecided transactions hold, whoever coordinates them.
    pub(crate) locks: LockTable,
    /// The transactions across groups that this one decides.
    pub(crate) coordinator: CoordinatorTable,
    /// Those that other groups decide.
    pub(crate) participant: ParticipantTable,
    /// What the block that executes changes of all that.
    pub(crate) records: Records,
    pub(crate) planted: Planted,
}

impl GroupState {
    /// That of a group before its first block.
    pub(crate) fn first(genesis: &Genesis, me: GroupId, scheme: Scheme) -> GroupState {
        let prepare_timeout_ms = genesis.parameters.prepare_timeout_ms;
        let slots = SlotMap::first(genesis);
        GroupState {
            chain: genesis.chain(),
            me,
            tenure: Arc::new(Tenure::new(me, slots.slots_of(me))),
            routes: Routes::new(slots.clone()),
            slots,
            moves: Moves::default(),
            scheme,
            remember_ms: prepare_timeout_ms,
            configuration: ActiveConfiguration::first(genesis, me),
            epoch: OwnEpoch::first(genesis, me),
            generation: 0,
            directory: Arc::new(Directory::first(genesis)),
            fences: BTreeMap::new(),
            access: Access::default(),
            expiries: ExpiryIndex::default(),
            channels: Channels::default(),
            locks: LockTable::new(prepare_timeout_ms),
            coordinator: CoordinatorTable::default(),
            participant: ParticipantTable::default(),
            records: Records::default(),
            planted: Planted::default(),
        }
    }

    /// Takes in a record of the state that a ledger is opened with. Those that are none are passed over.
    ///
    /// # Errors
    /// If it can't be read: the disk is damaged.
    pub(crate) fn restore(&mut self, key: &Key, entry: &Entry) -> Result<(), LedgerError> {
        let (Some(record), Value::Record(bytes)) = (Record::of(key), &entry.value) else { return Ok(()) };
        self.read(record, bytes).map_err(|why| LedgerError::Record { key: key.clone(), why })
    }

    fn read(&mut self, record: Record, bytes: &[u8]) -> Result<(), String> {
        fn decode<T: Wire>(bytes: &[u8]) -> Result<T, String> {
            T::decode(bytes).map_err(|error| error.to_string())
        }
        match record {
            Record::Incoming(group) => self.channels.restore_incoming(group, decode::<Incoming>(bytes)?),
            Record::Outgoing(group) => self.channels.restore_outgoing(group, decode::<Outgoing>(bytes)?),
            Record::Sent(_, height) => self.channels.restore_sent(height, &decode::<Sent>(bytes)?),
            Record::Coordinator(id) => {
                let known: CoordinatorRecord = decode(bytes)?;
                if let CoordinatorStage::Preparing { taken_at_ms, .. } = known.stage {
                    let holder = Holder { id, attempt: known.attempt };
                    self.lock_again(holder, &known.transaction.transaction, taken_at_ms)?;
                }
                self.coordinator.restore(id, known);
            }
            Record::Participant(id) => {
                let known: ParticipantRecord = decode(bytes)?;
                if let ParticipantStage::Prepared { taken_at_ms, transaction, .. } = &known.stage {
                    let holder = Holder { id, attempt: known.attempt };
                    self.lock_again(holder, &transaction.transaction, *taken_at_ms)?;
                }
                self.participant.restore(id, known, &self.locks);
            }
            Record::Ended(height) => self.participant.ended_ids.keep(height, decode::<EndedRecord>(bytes)?),
            Record::Claim(id) => self.locks.restore_claim(id, decode::<ClaimRecord>(bytes)?),
            Record::Approval(operator) => self.configuration.restore_approval(operator, decode(bytes)?),
            Record::Configuration => self.configuration.restore_configuration(decode(bytes)?),
            Record::Parameters => self.configuration.restore_parameters(decode(bytes)?),
            Record::Epoch(..)
            | Record::Group(_)
            | Record::Roster
            | Record::Recovery(..)
            | Record::Move(_)
            | Record::Shard(_)
            | Record::Founding(_)
            | Record::View(..)
            | Record::Spares(_)
            | Record::Rebalancer => {
                Arc::make_mut(&mut self.directory)
                    .restore(record, bytes)
                    .map_err(|error| error.to_string())?;
            }
            Record::OwnEpoch => self.epoch = decode(bytes)?,
            Record::Generation => self.generation = decode::<OwnGeneration>(bytes)?.0,
            Record::Fence(group) => self.restore_fence(group, decode(bytes)?),
            Record::Shards => self.configuration.set_others(decode::<ShardList>(bytes)?.0),
            Record::Signer(account) => drop(self.access.signers.insert(account, decode(bytes)?)),
            Record::Restricted => self.access.is_restricted = true,
            Record::OpenBudget => self.access.budget = Some(decode(bytes)?),
            Record::WriteRules => self.access.write_rules = decode(bytes)?,
            Record::Expiry(_) => self.expiries.restore(&decode(bytes)?),
            Record::SlotMap => drop(decode::<SlotMapRecord>(bytes)?),
            Record::Handoff(_) => Arc::make_mut(&mut self.tenure).insert(decode(bytes)?),
            Record::Owners => self.slots = decode::<Owners>(bytes)?.into_map(),
            Record::Route(id) => self.routes.restore(id, decode(bytes)?),
            Record::Markers | Record::Transfer(_) | Record::Backlog(..) | Record::Inherited(_) => {
                self.moves.restore(record, bytes).map_err(|error| error.to_string())?;
            }
            Record::Validator(_) => drop(decode::<ValidatorRecord>(bytes)?),
        }
        Ok(())
    }

    fn lock_again(&mut self, holder: Holder, transaction: &Transaction, at_ms: u64) -> Result<(), String> {
        let modes = self.modes_in(transaction, Part::Attempt(holder.id)).ok_or("its deltas overflow")?;
        self.locks.restore(holder, &modes, at_ms).map_err(|error| error.to_string())
    }

    /// What was restored is no change.
    pub(crate) fn restored(&mut self) {
        self.records = Records::default();
        self.locks.claims_last_for(self.configuration.parameters().prepare_timeout_ms);
        self.locks.changed_claims();
        self.locks.freed();
    }

    /// Where a transaction executes.
    pub(crate) fn place(&self, transaction: &Transaction) -> Place {
        let mut owners = groups_of(transaction, |key| self.slots.owner(key));
        if owners.next() != Some(self.me) {
            return Place::Elsewhere;
        }
        let others: BTreeSet<GroupId> = owners.filter(|owner| *owner != self.me).collect();
        if others.is_empty() { Place::Here } else { Place::Across(others.into_iter().collect()) }
    }

    /// The version of a write at this position of the chain.
    pub(crate) fn version(&self, key: &Key, height: Height, index: u32) -> Version {
        let floor = if self.planted.is(PlantedFault::GenerationIgnored) { 0 } else { self.generation };
        Version::new(self.slots.incarnation(key).max(floor), height, index)
    }

    /// Whether a key is this group's.
    pub(crate) fn owns(&self, key: &Key) -> bool {
        self.slots.owner(key) == self.me
    }

    /// The keys of this group that a transaction uses, with their modes; `None` if its deltas overflow whatever the
    /// values are.
    pub(crate) fn modes_here(&self, transaction: &Transaction) -> Option<Modes> {
        self.modes_in(transaction, Part::Mine)
    }

    /// Whether a key belongs to a part.
    pub(crate) fn is_in(&self, part: Part, key: &Key) -> bool {
        match part {
            Part::Whole => true,
            Part::Mine => self.owns(key),
            Part::Attempt(id) => self.routes.owner(&id, key) == Some(self.me),
        }
    }

    /// Whether a transaction has ended at the former owner of one of this shard's slots.
    pub(crate) fn is_inherited(&self, id: TxId, expires_at_ms: u64) -> bool {
        self.moves.has_inherited(&self.expiry_of(id, expires_at_ms))
            && !self.planted.is(PlantedFault::IdsNotMoved)
    }

    /// The time until which a transaction is remembered by groups that did not coordinate it.
    pub(crate) fn expiry_of(&self, id: TxId, expires_at_ms: u64) -> Expiry {
        Expiry { keep_until_ms: expires_at_ms.saturating_add(self.remember_ms), id }
    }

    fn modes_in(&self, transaction: &Transaction, part: Part) -> Option<Modes> {
        let mut modes = modes_of(transaction).ok()?;
        let ignores = self.planted.is(PlantedFault::ReadIgnoresLocks) && only_reads(transaction);
        let is_locked = |mode: &Mode| {
            let is_none = self.planted.is(PlantedFault::AddLockIsNone) && mode.delta().is_some();
            !is_none && !ignores
        };
        modes.retain(|key, mode| self.is_in(part, key) && is_locked(mode));
        Some(modes)
    }

    /// Begins a block: forgets the claims and the transactions of other groups whose time is over.
    pub(crate) fn begin_block(&mut self, height: Height, now_ms: u64) {
        self.locks.expire(now_ms);
        self.participant.forget(height, now_ms, &mut self.records);
        self.moves.forget(now_ms, &mut self.records);
    }

    /// Ends a block, whose records are complete then: the root of its outbox.
    pub(crate) fn end_block(&mut self, header: &Header, is_idle: bool) -> Hash {
        self.dismiss_drained();
        self.start_due_epochs(header);
        let outbox_root = self.channels.close(header.height, is_idle, &mut self.records);
        for id in self.locks.changed_claims() {
            match self.locks.claim_record(&id) {
                Some(claim) => self.records.put(Record::Claim(id), &claim),
                None => self.records.delete(Record::Claim(id)),
            }
        }
        self.configuration.close();
        self.locks.claims_last_for(self.configuration.parameters().prepare_timeout_ms);
        outbox_root
    }
}
