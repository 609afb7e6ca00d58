//! Deliberate bugs in the remote signer's double-sign guard, for mutation tests.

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
    /// Changes to the signing history are never written to disk.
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
    /// HotStuff: the guard forgets the lock that an order vote sets, so a later timeout can report a lower QC.
    IgnoresOrderLock,
    /// HotStuff: the guard forgets the lock that a vote sets, so a later timeout can report a lower QC.
    IgnoresVoteLock,
    /// PBFT: prepares or commit votes are signed for two different blocks with the same view and height.
    VotesTwiceAtHeight,
    /// PBFT: a vote is signed for a view that the validator has already left.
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
