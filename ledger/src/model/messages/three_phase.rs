//! The messages that three-phase commit adds to those of two-phase commit.

use crate::model::transaction::has_reads;
use borsh::{BorshDeserialize, BorshSerialize};
use witan_types::codec::bounded;
use witan_types::genesis::MAX_GROUPS;
use witan_types::{GroupId, Transaction, TxId, Wire, sha256};

/// One attempt of a transaction, as each of its shards describes it.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Attempt {
    /// The transaction.
    pub id: TxId,
    /// The attempt's number, from 1.
    pub number: u64,
    /// The coordinator.
    pub coordinator: GroupId,
    /// The other shards, ascending.
    #[borsh(deserialize_with = "bounded::<MAX_GROUPS, _, _>")]
    pub participants: Vec<GroupId>,
    /// Whether a commit has results, which only the coordinator can report.
    pub has_reads: bool,
}

impl Wire for Attempt {
    const MAX_BYTES: usize = 49 + 4 * MAX_GROUPS;
}

impl Attempt {
    pub(crate) fn of(
        (id, transaction): (TxId, &Transaction),
        number: u64,
        coordinator: GroupId,
        participants: Vec<GroupId>,
    ) -> Attempt {
        Attempt { id, number, coordinator, participants, has_reads: has_reads(transaction) }
    }

    /// The coordinator, and then the participants.
    pub fn shards(&self) -> impl Iterator<Item = GroupId> {
        std::iter::once(self.coordinator).chain(self.participants.iter().copied())
    }

    /// The name under which the root group decides it.
    pub fn case(&self) -> Case {
        let hash = sha256(&[b"witan attempt", &self.encode()]);
        Case { id: self.id, digest: hash.0.first_chunk().copied().unwrap_or_default() }
    }
}

/// Names an [`Attempt`] in so few bytes that a reply always fits its channel.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, BorshSerialize, BorshDeserialize)]
pub struct Case {
    /// The transaction.
    pub id: TxId,
    /// The start of the attempt's hash.
    pub digest: [u8; 16],
}

/// A step of three-phase commit.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub enum ThreePhaseMessage {
    /// From the coordinator: all have voted yes, and it no longer aborts alone.
    Precommit(Case),
    /// From a participant: it has precommitted, and will not appeal for an abort.
    Acknowledge(Case),
    /// From a shard that has timed out, to the root group.
    Appeal {
        /// The attempt that it holds locks for.
        attempt: Attempt,
        /// Whether it has precommitted.
        commits: bool,
    },
    /// From the root group: it has no room for the appeal, which the shard must repeat.
    Postponed {
        /// The attempt.
        case: Case,
        /// The shard that has too many of the appellant's verdicts to confirm.
        behind: GroupId,
    },
    /// From the root group: the attempt's first appeal.
    Verdict {
        /// The attempt.
        attempt: Attempt,
        /// Whether it commits.
        commits: bool,
    },
    /// From a participant that holds no locks for an aborted attempt, to the coordinator. It precedes any later yes vote.
    Decline(Case),
    /// To the root group: the shard no longer needs the verdict.
    Confirm {
        /// The attempt.
        case: Case,
        /// Whether the verdict ended the transaction there, so that no later attempt can commit.
        has_ended: bool,
    },
}
