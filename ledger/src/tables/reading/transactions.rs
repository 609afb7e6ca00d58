//! Queries on the cross-shard transactions in a flushed ledger: their stages and their locks.

use super::read;
use crate::model::messages::three_phase::Case;
use crate::model::messages::two_phase::Decision;
use crate::model::records::{COORDINATOR, PARTICIPANT, Record};
use crate::model::value::{Entry, Participant, SentDecision, Value};
use crate::store::Store;
use crate::tables::attempts::AttemptRecord;
use crate::tables::channels::{Incoming, Outgoing};
use crate::tables::coordinator::{CoordinatorRecord, CoordinatorStage};
use crate::tables::locks::{Mode, modes_of};
use crate::tables::participant::{ParticipantRecord, ParticipantStage};
use crate::tables::verdicts::VerdictRecord;
use borsh::{BorshDeserialize, BorshSerialize};
use std::fmt::Debug;
use std::ops::ControlFlow;
use witan_types::{GroupId, Height, Key, Transaction, TxId, Wire as _};

/// The newest step of a transaction in a group that takes part in it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Step {
    /// The coordinator asked, and no block here has answered.
    Asked,
    /// This block voted yes: the keys here are locked until the decision.
    Prepared(Height),
    /// This block voted no: nothing is locked here.
    Refused(Height),
    /// The transaction is applied here. The block's height is forgotten some time after its expiry.
    Applied(Option<Height>),
    /// An attempt was aborted, and nothing is locked here. The height is forgotten likewise.
    Released(Option<Height>),
    /// This block precommitted a three-phase transaction: the keys here are locked until the decision.
    Precommitted(Height),
    /// This block appealed to the root group: the keys here are locked until its verdict, or the coordinator's decision.
    Appealed(Height),
}

/// The outcome of a three-phase transaction, as a group other than its coordinator knows it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Ending {
    /// Whether it committed.
    pub commits: bool,
    /// Whether a commit has results, which only the coordinator can report.
    pub has_reads: bool,
    /// The block in which this group decided or applied it.
    pub height: Height,
}

/// The root group's verdict that ended a transaction, until all its shards have confirmed it. A faulty shard can
/// obtain a verdict for any id, so `is_party` must accept only appellants that may own one of the transaction's keys.
pub fn final_verdict(
    root: &dyn Store,
    id: &TxId,
    is_party: impl Fn(GroupId) -> bool,
) -> Option<VerdictRecord> {
    /// An honest shard appeals at most once for each attempt.
    const MAX_VERDICTS: usize = 1_024;
    let (mut found, mut left) = (None, MAX_VERDICTS);
    root.visit_reserved(&Record::Verdict(Case { id: *id, digest: [0; 16] }).key(), &mut |key, entry| {
        let (Some(Record::Verdict(case)), Value::Record(bytes)) = (Record::of(&key), entry.value) else {
            return ControlFlow::Break(());
        };
        found = VerdictRecord::decode(&bytes)
            .ok()
            .filter(|it| case.id == *id && it.is_final && is_party(it.appellant));
        left -= 1;
        if found.is_none() && case.id == *id && left > 0 {
            ControlFlow::Continue(())
        } else {
            ControlFlow::Break(())
        }
    });
    found
}

/// How a three-phase transaction ended at a participant, for as long as that remembers it in full.
pub fn ending(store: &dyn Store, id: &TxId) -> Option<Ending> {
    match read::<ParticipantRecord>(store, Record::Participant(*id))?.stage {
        ParticipantStage::Ended { commits, has_reads, height } => Some(Ending { commits, has_reads, height }),
        _ => None,
    }
}

/// The step of a three-phase attempt that holds locks here. A coordinator has none before its precommit.
pub fn three_phase_step(store: &dyn Store, id: &TxId) -> Option<Step> {
    let record: AttemptRecord = read(store, Record::Attempt(*id))?;
    Some(match (record.has_appealed, record.is_precommitted) {
        (true, _) => Step::Appealed(record.height),
        (false, true) => Step::Precommitted(record.height),
        (false, false) => Step::Prepared(record.height),
    })
}

/// A lock that is held until its transaction is decided.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StoredLock {
    /// On which key.
    pub key: Key,
    /// By which transaction.
    pub id: TxId,
    /// What others may do with the key meanwhile.
    pub mode: Mode,
    /// At the coordinator, the block of the transaction's first execution; at a participant, the one that voted.
    pub since_height: Height,
    /// The groups whose message the lock waits for: the coordinator at a participant, and the missing voters at the
    /// coordinator.
    pub awaits: Vec<GroupId>,
}

/// A cursor in the list of locks: a transaction's record and one of its keys.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LockPlace {
    /// The reserved key of the record.
    pub record: Key,
    /// The key that comes next; empty for the first.
    pub key: Key,
}

impl LockPlace {
    /// Whether the cursor is valid, which means that it names a transaction's record.
    pub fn is_of_a_transaction(&self) -> bool {
        matches!(Record::of(&self.record), Some(Record::Coordinator(_) | Record::Participant(_)))
    }
}

/// What a group remembers of a transaction that is pending there.
pub fn coordinator_record(store: &dyn Store, id: &TxId) -> Option<CoordinatorRecord> {
    read(store, Record::Coordinator(*id))
}

/// Whether a participant has applied the decision on a transaction.
pub fn has_heard(store: &dyn Store, coordinator: GroupId, participant: &Participant) -> bool {
    read::<Incoming>(store, Record::Incoming(coordinator)).is_some_and(|it| it.consumed > participant.place)
}

/// How many messages of a group were consumed, by the entry under [`Record::Incoming`] of it; none if it is no such entry.
pub fn consumed(cursor: &Entry) -> Option<u64> {
    let Value::Record(bytes) = &cursor.value else { return None };
    Incoming::decode(bytes).ok().map(|incoming| incoming.consumed)
}

/// The number of messages sent to a group, from the entry under its [`Record::Outgoing`].
pub(crate) fn sent(cursor: &Entry) -> Option<u64> {
    outgoing(cursor).map(|outgoing| outgoing.next)
}

pub(crate) fn outgoing(cursor: &Entry) -> Option<Outgoing> {
    let Value::Record(bytes) = &cursor.value else { return None };
    Outgoing::decode(bytes).ok()
}

/// A transaction's latest step at a participant. Once the participant has forgotten it, the coordinator's decision supplies
/// it.
pub fn step(store: &dyn Store, coordinator: GroupId, id: &TxId, decision: Option<SentDecision>) -> Step {
    let known: Option<ParticipantRecord> = read(store, Record::Participant(*id));
    match known.map(|known| (known.stage, known.voted_at)) {
        Some((ParticipantStage::Prepared { .. }, voted_at)) => {
            three_phase_step(store, id).unwrap_or(Step::Prepared(voted_at))
        }
        Some((ParticipantStage::Refused, voted_at)) => Step::Refused(voted_at),
        Some((
            ParticipantStage::Decided { decision: Decision::Commit, height }
            | ParticipantStage::Ended { commits: true, height, .. },
            _,
        )) => Step::Applied(Some(height)),
        Some((ParticipantStage::Decided { height, .. } | ParticipantStage::Ended { height, .. }, _)) => {
            Step::Released(Some(height))
        }
        None => match decision.filter(|decision| has_heard(store, coordinator, &decision.to)) {
            Some(SentDecision { commits: true, .. }) => Step::Applied(None),
            Some(SentDecision { commits: false, .. }) => Step::Released(None),
            None => Step::Asked,
        },
    }
}

/// At most `limit` locks on the keys that the group owns, by transaction, and the next cursor. It reads at most
/// `most_records` records, because any number of ended transactions may lie between two locks, so a page can be short or
/// empty.
pub fn locks(
    store: &dyn Store,
    owns: &dyn Fn(&Key) -> bool,
    from: Option<&LockPlace>,
    limit: usize,
    most_records: usize,
) -> (Vec<StoredLock>, Option<LockPlace>) {
    let first = Key(vec![0, COORDINATOR]);
    let (mut found, mut next, mut left) = (Vec::new(), None, most_records);
    store.visit_reserved(from.map_or(&first, |from| &from.record), &mut |record, entry| {
        if record.0.get(1).is_none_or(|kind| *kind > PARTICIPANT) {
            return ControlFlow::Break(());
        }
        if left == 0 {
            next = Some(LockPlace { record, key: Key(Vec::new()) });
            return ControlFlow::Break(());
        }
        left -= 1;
        let Value::Record(bytes) = entry.value else { return ControlFlow::Continue(()) };
        let start = from.filter(|from| from.record == record).map(|from| &from.key);
        for lock in locks_of(&record, &bytes).into_iter().filter(|lock| owns(&lock.key)) {
            if start.is_some_and(|start| lock.key < *start) {
                continue;
            }
            if found.len() == limit {
                next = Some(LockPlace { record, key: lock.key });
                return ControlFlow::Break(());
            }
            found.push(lock);
        }
        ControlFlow::Continue(())
    });
    (found, next)
}

/// The locks of one record's transaction in all groups, ascending by key; none unless it holds them now.
fn locks_of(record: &Key, bytes: &[u8]) -> Vec<StoredLock> {
    match Record::of(record) {
        Some(Record::Coordinator(id)) => match CoordinatorRecord::decode(bytes) {
            Ok(CoordinatorRecord {
                stage: CoordinatorStage::Preparing { votes, .. },
                transaction,
                since_height,
                participants,
                ..
            }) => {
                let voted = |group: &GroupId| votes.iter().any(|vote| vote.group == *group);
                let awaits = participants.into_iter().filter(|group| !voted(group)).collect();
                locks_on(id, &transaction.transaction, since_height, awaits)
            }
            Ok(CoordinatorRecord {
                stage: CoordinatorStage::Precommitted { awaited, .. },
                transaction,
                since_height,
                ..
            }) => locks_on(id, &transaction.transaction, since_height, awaited),
            _ => Vec::new(),
        },
        Some(Record::Participant(id)) => match ParticipantRecord::decode(bytes) {
            Ok(ParticipantRecord {
                stage: ParticipantStage::Prepared { transaction, .. },
                voted_at,
                coordinator,
                ..
            }) => locks_on(id, &transaction.transaction, voted_at, vec![coordinator]),
            _ => Vec::new(),
        },
        _ => Vec::new(),
    }
}

fn locks_on(
    id: TxId,
    transaction: &Transaction,
    since_height: Height,
    awaits: Vec<GroupId>,
) -> Vec<StoredLock> {
    let modes = modes_of(transaction).unwrap_or_default();
    let lock = |(key, mode)| StoredLock { key, id, mode, since_height, awaits: awaits.clone() };
    modes.into_iter().map(lock).collect()
}

/// The number of a group's messages that `other` has acknowledged, and that the group has therefore deleted.
pub fn acknowledged(store: &dyn Store, other: GroupId) -> u64 {
    read(store, Record::Outgoing(other)).map_or(0, |outgoing: Outgoing| outgoing.acknowledged)
}

#[cfg(test)]
mod tests;
