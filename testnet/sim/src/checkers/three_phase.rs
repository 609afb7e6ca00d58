//! The checker of three-phase commit: all that a client can be told of a transaction agrees, whether it comes from the
//! coordinator, a participant or the root group.

use super::{CheckResult, Promise, ensure};
use crate::report::ThreePhaseCounts;
use std::collections::{BTreeMap, BTreeSet};
use witan_ledger::records::Record;
use witan_ledger::two_phase::{AttemptRecord, Case, ParticipantRecord, ParticipantStage, VerdictRecord};
use witan_ledger::{BlockCommit, Value};
use witan_types::{GroupId, TxId, Wire};

#[derive(Debug, Default)]
pub(crate) struct Endings {
    /// Whether each transaction committed, and the first group to say so.
    outcomes: BTreeMap<TxId, (bool, GroupId)>,
    precommitted: BTreeSet<TxId>,
    verdicts: BTreeSet<Case>,
    pub(crate) counts: ThreePhaseCounts,
}

/// The records of one type that a block writes.
fn written<T: Wire>(
    commit: &BlockCommit,
    is_wanted: fn(&Record) -> bool,
) -> impl Iterator<Item = (Record, T)> {
    commit.changes.iter().filter_map(move |(key, entry)| {
        let record = Record::of(key).filter(is_wanted)?;
        let Value::Record(bytes) = &entry.as_ref()?.value else { return None };
        Some((record, T::decode(bytes).ok()?))
    })
}

/// The transactions whose coordinator holds a precommit that this block wrote or changed.
pub(super) fn precommits(commit: &BlockCommit) -> impl Iterator<Item = TxId> {
    let attempts = written::<AttemptRecord>(commit, |record| matches!(record, Record::Attempt(_)));
    attempts.filter(|(_, it)| it.attempt.coordinator == commit.outcome.group).map(|(_, it)| it.attempt.id)
}

fn verdicts(commit: &BlockCommit) -> impl Iterator<Item = VerdictRecord> {
    written(commit, |record| matches!(record, Record::Verdict(_))).map(|(_, verdict)| verdict)
}

/// The transactions that this block of the root group commits. Their receipts may exist already, or follow much later.
pub(super) fn commit_verdicts(commit: &BlockCommit) -> impl Iterator<Item = TxId> {
    verdicts(commit).filter(|it| it.commits && it.height == commit.outcome.height).map(|it| it.attempt.id)
}

impl Endings {
    /// Checks a group's next block.
    pub(crate) fn executed(&mut self, commit: &BlockCommit) -> CheckResult {
        let group = commit.outcome.group;
        self.precommitted.extend(precommits(commit));
        self.counts.precommits = self.precommitted.len() as u64;
        for verdict in verdicts(commit) {
            if self.verdicts.insert(verdict.attempt.case()) {
                self.counts.commit_verdicts += u64::from(verdict.commits);
                self.counts.abort_verdicts += u64::from(!verdict.commits);
            }
            if verdict.is_final {
                self.report(verdict.attempt.id, verdict.commits, group)?;
            }
        }
        for part in written::<ParticipantRecord>(commit, |record| matches!(record, Record::Participant(_))) {
            if let (Record::Participant(id), ParticipantStage::Ended { commits, .. }) = (part.0, part.1.stage)
            {
                self.report(id, commits, group)?;
            }
        }
        commit.receipts.iter().try_for_each(|it| self.report(it.id, it.outcome.reason().is_none(), group))
    }

    fn report(&mut self, id: TxId, commits: bool, group: GroupId) -> CheckResult {
        let (first, source) = *self.outcomes.entry(id).or_insert((commits, group));
        ensure(Promise::Serializability, first == commits, || {
            let (yes, no) = if first { (source, group) } else { (group, source) };
            format!("transaction {id} committed in group {yes}, and was aborted in group {no}")
        })
    }
}
