//! The guard's mutants.

/// A rule of the guard that a test has disabled.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PlantedFault {
    /// A repeat of an already signed request is refused.
    RefusesRepeats,
    /// Any chain's statements are signed.
    SignsOtherChain,
    /// Any transaction is signed.
    SignsAnyTransaction,
    /// A statement of an earlier epoch is signed, which resets the signing history.
    SignsOldEpoch,
    /// No change reaches the disk.
    StoresNothing,
    /// Two different execution results are signed for one height.
    SealsTwice,
    /// An execution result is signed at a height too old for the guard to remember.
    SealsBelowWindow,
    /// HotStuff: two proposals in a round.
    ProposesTwice,
    /// HotStuff: two votes in a round.
    VotesTwice,
    /// HotStuff: two order votes in a round.
    OrdersTwice,
    /// HotStuff: an order vote after a timeout.
    OrdersAfterTimeout,
    /// HotStuff: a timeout that reports a QC below the lock set by an order vote.
    IgnoresOrderLock,
    /// HotStuff: a timeout that reports a QC below the lock set by a vote.
    IgnoresVoteLock,
    /// PBFT: two blocks prepared or committed at a height in a view.
    VotesTwiceAtHeight,
    /// PBFT: a vote in a view that was left.
    VotesInOldView,
    /// PBFT: a vote at a height too old for the guard to remember.
    VotesBelowWindow,
    /// PBFT: a view change that omits a commit vote.
    HidesCommit,
    /// PBFT: a view change that omits a commit vote at a height too old for the guard to remember.
    HidesDroppedCommit,
    /// PBFT: two different new-view messages for one view.
    AnnouncesTwice,
}
