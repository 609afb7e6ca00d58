//! Mutants of execution. The tests must catch each one.

/// A mutant, which tests enable when they open a ledger.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PlantedFault {
    /// Messages of an envelope are obeyed again when it comes again.
    NoReplayCursor,
    /// A participant aborts on its own after the prepare timeout.
    ParticipantDecidesAlone,
    /// A participant releases read locks as soon as it has voted.
    ReadLocksReleasedAtVote,
    /// A read-only transaction ignores locks.
    ReadIgnoresLocks,
    /// A vote counts whatever attempt it is about.
    OldVoteCounts,
    /// Deadlines are handled before the block's votes.
    DeadlineBeforeVotes,
    /// An add takes no lock and reserves nothing.
    AddLockIsNone,
    /// A copy of a pending transaction executes.
    PendingIsUnseen,
    /// A vote on a stale attempt is answered with a commit.
    CommitToStaleAttempt,
    /// A refused transaction claims nothing.
    NoClaims,
    /// An envelope is consumed although messages before it are missing.
    GapsAreConsumed,
    /// New parameters from the root group are consumed but not applied.
    ParametersUnheard,
    /// Envelopes of a group's earlier epochs still count after its new epoch has been heard.
    NoEpochFence,
    /// The root group starts a group's next epoch change before the previous one has completed.
    TwoChangesInFlight,
    /// A move's source freezes slots on which transactions are undecided.
    FreezeWithoutDrain,
    /// A move's target ignores the IDs of the transactions that ended at the source.
    IdsNotMoved,
    /// A participant prepares the keys that it owns, whatever the coordinator's route says.
    PrepareUnderStaleMap,
    /// A move's target serves the slots after the first chunk, without waiting for a matching digest.
    ActivationBeforeRoot,
    /// A move's source obeys a cancellation after the freeze.
    CancelAfterFreeze,
    /// A move's source marks the slots that it deletes as serving.
    OldOwnerProvesAbsence,
    /// A key expires while a prepared transaction has locked it.
    LockedKeyExpires,
    /// Versions ignore the generation of a recovery.
    GenerationIgnored,
    /// Failed transactions are not charged to the open budget.
    FreeFailures,
    /// Opening a ledger refills the open budget.
    RestartRefillsBudget,
    /// A read is valid although a block that its poll requires writes one of its keys.
    ReadsIgnoreWrites,
    /// A read is valid although such a block prepares a write to one of its keys.
    ReadsIgnorePrepares,
    /// A read does not poll the coordinators of the writes that are prepared on its keys.
    ReadsIgnoreCoordinators,
    /// A read leaves out the committed parts that a participant has yet to apply.
    ReadsCompleteNothing,
    /// A read pairs a sum of adds with the version of another sum.
    ReadsIgnoreReordering,
    /// A move's source answers reads of the slots that it has frozen.
    ReadsFrozenSlots,
    /// A read returns a key whose TTL has ended.
    ReadsIgnoreExpiry,
    /// A scan accepts blocks that are not causally consistent.
    ScansIgnoreCausality,
    /// A commit runs the contract again, at its own block's time.
    CommitRerunsContract,
    /// A transaction reads a contract's keys whatever locks its descriptor has.
    ReadsSkipDescriptor,
    /// A call uses more fuel if its contract is not in the cache.
    CacheHitsCostLess,
    /// A call withdraws its amount although the contract pays less.
    WithdrawalWithoutPay,
    /// Opening a ledger loses the writes of prepared contract ops.
    RestartLosesEffects,
    /// A read without locks ignores the writes of prepared contract ops.
    ReadsIgnoreEffects,
    /// A network that is no devnet accepts forced writes.
    ForceOutsideDevnet,
    /// A participant acknowledges a precommit after it has appealed for an abort.
    AcknowledgesAfterAppeal,
    /// A coordinator that times out after its precommit aborts alone.
    AbortsAfterPrecommit,
    /// A later appeal replaces the root group's verdict.
    SecondAppealWins,
    /// The root group hears the appeal of a shard that is not in the attempt.
    OutsiderAppeals,
    /// A participant confirms an abort verdict before it has seen the prepare, and does not tell the coordinator.
    NoDecline,
    /// A read without locks takes a precommitted transaction for undecided.
    ReadsIgnorePrecommits,
}

/// The enabled mutant, if any. Without the feature `planted-faults` it is empty, and its checks compile away.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Planted {
    #[cfg(any(test, feature = "planted-faults"))]
    fault: Option<PlantedFault>,
}

impl Planted {
    #[cfg(any(test, feature = "planted-faults"))]
    pub(crate) fn one(fault: PlantedFault) -> Planted {
        Planted { fault: Some(fault) }
    }

    #[cfg(any(test, feature = "planted-faults"))]
    pub(crate) fn is(self, fault: PlantedFault) -> bool {
        self.fault == Some(fault)
    }

    #[cfg(not(any(test, feature = "planted-faults")))]
    pub(crate) fn is(self, _fault: PlantedFault) -> bool {
        false
    }
}
