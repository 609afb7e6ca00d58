//! Mutants of replication, which prove that the tests detect such bugs.

/// A deliberate bug that only tests can enable. Each forks the chain.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PlantedFault {
    /// A promise is not written, so a crash revokes it.
    PromiseNotSaved,
    /// A block is acknowledged without being written.
    BlockNotSaved,
    /// A held block is accepted under a higher ballot without writing that ballot.
    BallotNotSaved,
    /// An acceptor accepts a ballot below its promise.
    AcceptsBelowPromise,
    /// An acknowledgement of another ballot counts for the current ballot.
    OldAnswerCounts,
    /// The quorum is one member too small.
    SmallQuorum,
    /// The leader counts its own copy before that is durable.
    CountsUnwritten,
}
