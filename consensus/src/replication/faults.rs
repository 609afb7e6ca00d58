//! Mutants of replication, which prove that the tests detect such bugs.

/// A deliberate bug that only tests can enable. Each of these bugs can cause the chain to fork.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PlantedFault {
    /// A promise is not written, so a crash revokes it.
    PromiseNotSaved,
    /// A block is acknowledged without being written.
    BlockNotSaved,
    /// An acceptor accepts an already stored block again under a higher ballot, but does not write the new ballot to
    /// disk.
    BallotNotSaved,
    /// An acceptor accepts a ballot below its promise.
    AcceptsBelowPromise,
    /// The leader counts an acknowledgement from another ballot towards the current ballot's quorum.
    OldAnswerCounts,
    /// The quorum is one member too small.
    SmallQuorum,
    /// The leader counts itself towards a block's quorum before its own copy of the block is durable.
    CountsUnwritten,
}
