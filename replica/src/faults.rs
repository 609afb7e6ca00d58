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
