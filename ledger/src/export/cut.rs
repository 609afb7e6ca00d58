//! One state of all shards, in which every cross-shard transaction is whole or absent and every slot occurs once.
//!
//! Groups share no height. Their states must be causally consistent: no group has heard of a block that is above its sender's.
//! A transaction can then still be committed at its coordinator and only prepared at a participant. The decision is in the
//! coordinator's outbox, and the cut applies the participant's part as that shard will. It does the same for the root group's
//! verdicts, and then for the coordinator's part too.

use crate::execute::{Overlay, PreparedPart, StateView};
use crate::model::effects::Effects;
use crate::model::messages::Message;
use crate::model::messages::three_phase::Case;
use crate::model::messages::two_phase::{Decision, Route};
use crate::model::records::Record;
use crate::model::slots::{SLOTS, slot_of};
use crate::model::transaction::keys;
use crate::model::value::{Entry, Value, Version};
use crate::snapshot::{Position, StateChunk};
use crate::tables::attempts::AttemptRecord;
use crate::tables::channels::{Incoming, Outgoing, Sent, is_closed};
use crate::tables::coordinator::CoordinatorRecord;
use crate::tables::directory::Directory;
use crate::tables::moves::{Role, Transfer};
use crate::tables::participant::{ParticipantRecord, ParticipantStage};
use crate::tables::verdicts::VerdictRecord;
use crate::tree::{SlotMarker, SlotState};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use witan_types::transaction::MAX_TTL_MS;
use witan_types::{GroupId, Key, Transaction, TxId, Wire as _};

/// The reason that the states of some groups do not form a cut.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum CutError {
    /// The state of a group is absent.
    #[error("it lacks group {0}")]
    MissingGroup(GroupId),
    /// The first group has heard of a later block of the second.
    #[error("group {0} has heard of a later block of group {1} than the one that it holds")]
    Ahead(GroupId, GroupId),
    /// Two chunks of a group's state overlap.
    #[error("it holds some keys of group {0} twice")]
    Overlap(GroupId),
    /// No shard holds a slot in full, or several do.
    #[error("slot {0} does not have exactly one owner")]
    Owner(u16),
    /// A decided transaction cannot be applied, which only a Byzantine quorum can cause.
    #[error("a committed transaction cannot be applied to key {0:?}")]
    Part(Key),
    /// A recovery in the root group's state has discarded a shard's block.
    #[error("a recovery has discarded the block of group {0} that it holds")]
    Discarded(GroupId),
}

/// A first pass over the states of all groups, which collects their markers and cross-shard records.
#[derive(Debug, Default)]
pub struct Survey {
    groups: BTreeSet<GroupId>,
    /// The start and end of each chunk's positions.
    covered: BTreeMap<(GroupId, Position), Position>,
    serving: BTreeSet<(u16, GroupId)>,
    /// The slots that a shard moves away. It holds them in full until the target serves them.
    sending: BTreeSet<(u16, GroupId)>,
    /// By sender and receiver, like `consumed`.
    outgoing: BTreeMap<(GroupId, GroupId), Outgoing>,
    consumed: BTreeMap<(GroupId, GroupId), u64>,
    /// The channels to leaving shards, whose messages were dropped unacknowledged.
    closed: BTreeSet<(GroupId, GroupId)>,
    /// The unacknowledged commits: coordinator, participant, transaction and attempt.
    commits: BTreeSet<(GroupId, GroupId, TxId, u64)>,
    /// The three-phase attempts that the root group has committed.
    verdicts: BTreeSet<Case>,
    /// Those for which each shard holds locks.
    attempts: BTreeMap<(GroupId, TxId), Case>,
    /// By participant, or by a coordinator that has precommitted: the coordinator, the attempt and the transaction.
    prepared: BTreeMap<(GroupId, TxId), (GroupId, u64, Transaction)>,
    routes: BTreeMap<(GroupId, TxId), Route>,
    effects: BTreeMap<(GroupId, TxId), Arc<Effects>>,
}

impl Survey {
    /// Notes a verified chunk of a group's state.
    ///
    /// # Errors
    /// If it overlaps an earlier chunk. Both match the seal, but their common keys would be exported twice.
    pub fn add_chunk(&mut self, group: GroupId, chunk: &StateChunk) -> Result<(), CutError> {
        let Range { start, end } = chunk.subtree.positions();
        let before = self.covered.range((group, 0)..(group, end)).next_back();
        if before.is_some_and(|(_, earlier_end)| *earlier_end > start) {
            return Err(CutError::Overlap(group));
        }
        self.covered.insert((group, start), end);
        let first = u16::try_from(chunk.subtree.slots().start).unwrap_or(SLOTS);
        self.add_markers(group, (first..SLOTS).zip(chunk.markers.iter().copied()));
        chunk.entries.iter().for_each(|(key, entry)| self.add_entry(group, key, entry));
        Ok(())
    }

    pub(crate) fn add_markers(
        &mut self,
        group: GroupId,
        markers: impl Iterator<Item = (u16, Option<SlotMarker>)>,
    ) {
        self.groups.insert(group);
        let serving = markers.filter(|(_, marker)| marker.is_some_and(|it| it.state == SlotState::Serving));
        self.serving.extend(serving.map(|(slot, _)| (slot, group)));
    }

    pub(crate) fn add_entry(&mut self, group: GroupId, key: &Key, entry: &Entry) {
        if let (Value::Record(bytes), Some(record)) = (&entry.value, Record::of(key)) {
            match record {
                Record::Fence(to) => self.closed.extend(is_closed(entry).then_some((group, to))),
                _ => self.add_record(group, record, bytes),
            }
        }
    }

    fn add_record(&mut self, group: GroupId, record: Record, bytes: &[u8]) {
        match record {
            Record::Outgoing(to) => self.outgoing.extend(Outgoing::decode(bytes).map(|it| ((group, to), it))),
            Record::Incoming(from) => {
                self.consumed.extend(Incoming::decode(bytes).map(|it| ((from, group), it.consumed)))
            }
            Record::Sent(to, _) => {
                for message in Sent::decode(bytes).iter().flat_map(|sent| &sent.contents.messages) {
                    if let Ok(Message::Decision { id, attempt, decision: Decision::Commit }) =
                        Message::decode(message)
                    {
                        self.commits.insert((group, to, id, attempt));
                    }
                }
            }
            Record::Participant(id) => {
                if let Ok(ParticipantRecord {
                    coordinator,
                    attempt,
                    stage: ParticipantStage::Prepared { transaction, .. },
                    ..
                }) = ParticipantRecord::decode(bytes)
                {
                    self.prepared.insert((group, id), (coordinator, attempt, transaction.transaction));
                }
            }
            Record::Coordinator(id) => {
                if let Some(record) =
                    CoordinatorRecord::decode(bytes).ok().filter(CoordinatorRecord::is_precommitted)
                {
                    self.prepared
                        .insert((group, id), (group, record.attempt, record.transaction.transaction));
                }
            }
            Record::Attempt(id) => {
                self.attempts.extend(AttemptRecord::decode(bytes).map(|it| ((group, id), it.attempt.case())))
            }
            Record::Verdict(case) if group == GroupId::ROOT => {
                self.verdicts.extend(VerdictRecord::decode(bytes).is_ok_and(|it| it.commits).then_some(case))
            }
            Record::Route(id) => self.routes.extend(Route::decode(bytes).map(|route| ((group, id), route))),
            Record::Effects(id) => {
                self.effects.extend(Effects::decode(bytes).map(|it| ((group, id), it.into())))
            }
            Record::Transfer(_) => {
                if let Ok(Transfer { plan, role: Role::Sending(_) }) = Transfer::decode(bytes) {
                    self.sending.extend(plan.slots.iter().map(|slot| (slot, group)));
                }
            }
            _ => {}
        }
    }

    /// The number of transactions that hold locks at a participant.
    pub(super) fn prepared_count(&self) -> usize {
        self.prepared.keys().map(|(_, id)| id).collect::<BTreeSet<_>>().len()
    }

    /// Ends the pass. `directory` is that of the root group's surveyed state.
    ///
    /// # Errors
    /// If a group is missing, or the states are not consistent.
    pub fn finish(self, directory: &Directory) -> Result<Cut, CutError> {
        if let Some(group) =
            [GroupId::ROOT].into_iter().chain(directory.shards()).find(|it| !self.groups.contains(it))
        {
            return Err(CutError::MissingGroup(group));
        }
        self.check_channels()?;
        let owners = (0..SLOTS).map(|slot| self.owner(slot)).collect::<Result<_, _>>()?;
        let mut cut = Cut { owners, parts: BTreeMap::new(), completed: BTreeSet::new() };
        for ((group, id), (coordinator, attempt, transaction)) in self.prepared {
            let has_verdict =
                self.attempts.get(&(group, id)).is_some_and(|case| self.verdicts.contains(case));
            if !has_verdict && !self.commits.contains(&(coordinator, group, id, attempt)) {
                continue;
            }
            let (route, effects) = (self.routes.get(&(group, id)), self.effects.get(&(group, id)));
            let part = Arc::new(PreparedPart { transaction, effects: effects.cloned().unwrap_or_default() });
            let owner =
                |key: &Key| route.map_or(Some(directory.first_slots().owner(key)), |it| it.owner(key));
            let own: BTreeSet<Key> = keys(&part.transaction)
                .map(|key| Key::clone(&key))
                .filter(|key| owner(key) == Some(group))
                .chain(part.effects.keys().cloned())
                .collect();
            for key in own {
                cut.parts.entry(group).or_default().entry(key).or_default().push(Arc::clone(&part));
            }
            cut.completed.insert(id);
        }
        Ok(cut)
    }

    /// An acknowledgement counts too: it deletes the decisions that the receiver's state still lacks.
    fn check_channels(&self) -> Result<(), CutError> {
        let pairs = self.groups.iter().flat_map(|from| self.groups.iter().map(move |to| (*from, *to)));
        for (from, to) in pairs {
            let Outgoing { next, acknowledged } = self.outgoing.get(&(from, to)).copied().unwrap_or_default();
            let consumed = self.consumed.get(&(from, to)).copied().unwrap_or(0);
            if consumed > next {
                return Err(CutError::Ahead(to, from));
            } else if acknowledged > consumed && !self.closed.contains(&(from, to)) {
                return Err(CutError::Ahead(from, to));
            }
        }
        Ok(())
    }

    fn owner(&self, slot: u16) -> Result<GroupId, CutError> {
        let holders = |set: &BTreeSet<(u16, GroupId)>| -> Vec<GroupId> {
            set.range((slot, GroupId::ROOT)..=(slot, GroupId(u32::MAX))).map(|(_, group)| *group).collect()
        };
        match (holders(&self.serving).as_slice(), holders(&self.sending).as_slice()) {
            ([owner], _) | ([], [owner]) => Ok(*owner),
            _ => Err(CutError::Owner(slot)),
        }
    }
}

/// A key of the cut.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Row {
    /// The key.
    pub key: Key,
    /// Its slot.
    pub slot: u16,
    /// Its value.
    pub value: Value,
    /// Its version, unless the cut has applied a write that the shard has yet to make.
    pub version: Option<Version>,
}

/// The time from which a TTL counts in a part that its shard has yet to apply. It is later than any block.
const UNSTARTED_MS: u64 = u64::MAX - MAX_TTL_MS;

impl Row {
    /// The lifetime that an expiring key has left at the time of its shard's block, in milliseconds; 0 if it has expired.
    pub fn ttl_ms(&self, time_ms: u64) -> Option<u64> {
        let Value::Expiring { expires_at_ms, .. } = self.value else { return None };
        Some(expires_at_ms.saturating_sub(if expires_at_ms > UNSTARTED_MS { UNSTARTED_MS } else { time_ms }))
    }
}

/// A second pass over the same states, which turns their entries into rows.
#[derive(Debug)]
pub struct Cut {
    /// The shard whose copy counts, by slot.
    owners: Vec<GroupId>,
    /// The keys not yet seen that committed transactions are still to change. Their locks make the order irrelevant.
    parts: BTreeMap<GroupId, BTreeMap<Key, Vec<Arc<PreparedPart>>>>,
    completed: BTreeSet<TxId>,
}

/// A state of one key.
struct Only(Option<Entry>);

impl StateView for Only {
    fn entry(&self, _: &Key) -> Option<Entry> {
        self.0.clone()
    }
}

impl Cut {
    /// The number of transactions that were committed but not applied in every shard.
    pub fn completed(&self) -> usize {
        self.completed.len()
    }

    /// The row of an entry. `None` for a record, a second copy of a moving slot, and a key that a committed transaction deletes.
    ///
    /// # Errors
    /// If a committed transaction fails on it.
    pub fn row(&mut self, group: GroupId, key: Key, entry: Entry) -> Result<Option<Row>, CutError> {
        if key.is_reserved() {
            return Ok(None);
        }
        let slot = slot_of(&key);
        if self.owners.get(usize::from(slot)) != Some(&group) {
            return Ok(None);
        }
        match self.parts.get_mut(&group).and_then(|parts| parts.remove(&key)) {
            Some(parts) => complete(key, Some(entry), &parts),
            None => Ok(Some(Row { key, slot, value: entry.value, version: Some(entry.version) })),
        }
    }

    /// The rows that committed transactions create in a group. Call it after the group's last entry.
    ///
    /// # Errors
    /// If such a transaction fails.
    pub fn new_rows(&mut self, group: GroupId) -> Result<Vec<Row>, CutError> {
        let parts = self.parts.remove(&group).unwrap_or_default().into_iter();
        parts.filter_map(|(key, parts)| complete(key, None, &parts).transpose()).collect()
    }
}

fn complete(key: Key, entry: Option<Entry>, parts: &[Arc<PreparedPart>]) -> Result<Option<Row>, CutError> {
    let (before, slot) = (Only(entry), slot_of(&key));
    let mut overlay = Overlay::new(&before);
    for part in parts {
        // A TTL starts in a later block, so it has not ended in this cut.
        let applied = part.apply(&mut overlay, (&key, Version::default()), UNSTARTED_MS);
        applied.map_err(|_| CutError::Part(key.clone()))?;
    }
    Ok(match overlay.into_changes().pop() {
        Some((_, after)) => after.map(|it| Row { key, slot, value: it.value, version: None }),
        None => before.0.map(|it| Row { key, slot, value: it.value, version: Some(it.version) }),
    })
}
