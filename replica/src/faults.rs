//! Mutants of the replica's durability, acknowledgement and admission rules, which prove that the tests
//! detect such bugs.

/// A deliberate bug that only tests enable, when opening a group. A test that misses it is too weak.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PlantedFault {
    /// A member acknowledges a batch on receipt, before it is durable.
    HeldBeforeDurable,
    /// Batches are deleted once the blocks that contain them are written, without waiting for fsync.
    ForgetsAtWritten,
    /// Blocks are reported to the engine as stable once they are written, without waiting for fsync.
    StableAtWritten,
    /// The mempool ignores its limits.
    UnboundedMempool,
    /// Blocks that the old engine decides after the epoch's last block are executed.
    ExecutesPastClosingBlock,
    /// A new epoch keeps the previous epoch's committee.
    CountsRetiredKeys,
    /// A joiner starts the next epoch as soon as the root group lists it, before the previous one has ended.
    JoinerVotesEarly,
    /// A validator that lost its log asks to rejoin with the same log ID as before, so an old grant answers it.
    ReplaysRejoin,
    /// A validator without records or a marker for the current epoch takes itself for new, and votes.
    OldBackupVotes,
    /// A validator enrols a new log ID before that ID is durable.
    EnrolsBeforeDurable,
    /// A restored validator keeps the log ID of the restored epoch, and matches its records to epochs by number alone.
    KeepsOldLog,
    /// Decides a block with envelopes that a recovery of their source has dropped.
    DecidesDroppedEnvelopes,
    /// Transactions under the open budget travel in batches, which leaders include unchecked.
    BatchesBypassBudget,
    /// Leaders propose every admitted transaction, whatever the open budget holds.
    ProposalsIgnoreBudget,
    /// A member's mark is that of its executed blocks.
    MarksAreExecuted,
    /// A poll needs only f + 1 marks, or under primary-backup the one that seals.
    PollNeedsFewMarks,
    /// A leader takes its own commit height for a poll's result.
    PollTrustsLeader,
    /// A read waits for the highest mark.
    PollWaitsForHighest,
    /// A read needs a quorum of equal marks.
    PollNeedsEqualMarks,
    /// Any answer counts for the latest poll.
    PollIgnoresNonce,
    /// Marks of another epoch count.
    PollIgnoresEpoch,
    /// A poll still counts after its epoch's last block.
    PollOutlivesEpoch,
    /// A new read joins a running poll.
    ReadsJoinPolls,
    /// Shards wait for a neighbour whose block is never sealed.
    RoundsWaitForStalledShards,
    /// A round starts before the previous one's envelopes are delivered.
    RoundsIgnoreDelivery,
    /// A transaction is withheld for as long as it conflicts.
    WithholdsForEver,
    /// An add is withheld behind another add.
    WithholdsAdds,
    /// Withheld transactions count as work, and so start view timers.
    WithheldIsWork,
    /// Delayed shares leave only when there are enough of them.
    IdleTailStaysUnsealed,
    /// The share of a block with an envelope is delayed like any other.
    EnvelopesWaitForTimer,
    /// A client that waits for a seal does not end the delay of its shares.
    ClientsWaitForTimer,
    /// A lone transaction waits for the batching delay.
    LoneTransactionWaits,
    /// Every submission is forwarded in a message of its own.
    ForwardsEachSubmission,
    /// A stall counts as slow draining, so the admission window stays shut after a view change.
    StallsShutWindow,
    /// A full admission window makes no exception for light clients.
    WindowStarvesLightClients,
}

/// The enabled mutant, if any. Zero-sized outside tests and without the `planted-faults` feature.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Mutant {
    #[cfg(any(test, feature = "planted-faults"))]
    fault: Option<PlantedFault>,
}

impl Mutant {
    /// Enables `fault`.
    #[cfg(feature = "planted-faults")]
    pub(crate) fn new(fault: PlantedFault) -> Mutant {
        Mutant { fault: Some(fault) }
    }

    /// Whether `fault` is enabled.
    #[cfg(any(test, feature = "planted-faults"))]
    pub(crate) fn is(self, fault: PlantedFault) -> bool {
        self.fault == Some(fault)
    }

    /// Always false: this build has no mutants.
    #[cfg(not(any(test, feature = "planted-faults")))]
    pub(crate) fn is(self, _fault: PlantedFault) -> bool {
        false
    }
}
