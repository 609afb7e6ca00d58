//! The guard's mutants.

/// A rule of the guard that a test has disabled.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PlantedFault {
    /// A request is refused when it comes again.
    RefusesRepeats,
    /// Any chain's statements are signed.
    SignsOtherChain,
    /// Any transaction is signed.
    SignsAnyTransaction,
    /// An earlier epoch starts anew.
    SignsOldEpoch,
    /// No change reaches the disk.
    StoresNothing,
    /// Two results of one block are signed.
    SealsTwice,
    /// A result is signed at a height that has left the window.
    SealsBelowWindow,
    /// HotStuff: two proposals in a round.
    ProposesTwice,
    /// HotStuff: two votes in a round.
    VotesTwice,
    /// HotStuff: two order votes in a round.
    OrdersTwice,
    /// HotStuff: an order vote after a timeout.
    OrdersAfterTimeout,
    /// HotStuff: a timeout below the lock of an order vote.
    IgnoresOrderLock,
    /// HotStuff: a timeout below the lock of a vote.
    IgnoresVoteLock,
    /// PBFT: two blocks prepared or committed at a height in a view.
    VotesTwiceAtHeight,
    /// PBFT: a vote in a view that was left.
    VotesInOldView,
    /// PBFT: a vote at a height that has left the window.
    VotesBelowWindow,
    /// PBFT: a view change that hides a commit.
    HidesCommit,
    /// PBFT: a view change that hides a commit that has left the window.
    HidesDroppedCommit,
    /// PBFT: two new views for one view.
    AnnouncesTwice,
}
