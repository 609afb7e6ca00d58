//! Linearizable reads without ordering a block: the rule by which a node learns that its ledger is up to date.
//!
//! The node polls the members for their *marks*: upper bounds on the blocks that each has helped to decide. Before any
//! honest node executes a block, a quorum of members have raised their marks to that block, and these marks never fall
//! below it again. That quorum shares an honest member with any quorum that answers the poll. So once the node's ledger
//! has reached the marks of a quorum, it contains every block that an honest node executed before the poll.
//!
//! | Engine | Mark | Quorum |
//! |---|---|---|
//! | HotStuff | the round of the lock, which both commit rules raise | a Byzantine quorum |
//! | PBFT | the highest height that is decided, or has this member's commit vote in any view | a Byzantine quorum |
//! | Raft, Paxos | the height of the last log entry | a majority |
//! | Primary-backup | the height of the last log entry | all members of any view issued by the root group |
//!
//! Marks count only within one epoch. Unlike Raft's ReadIndex (Ongaro's thesis, section 6.4), the rule needs no leader.

use witan_types::{EngineKind, Epoch, Header};

/// A member's upper bound on the blocks that it has helped to decide: a round under HotStuff, and otherwise a height.
pub type Mark = u64;

/// The highest mark of `epoch` that a ledger has reached, given its latest block `tip`.
pub fn reached(engine: EngineKind, epoch: Epoch, tip: &Header) -> Mark {
    match engine {
        // The epoch's base counts as round 0, whatever its tag.
        EngineKind::HotStuff if tip.epoch != epoch || tip.height == 0 => 0,
        EngineKind::HotStuff => tip.tag,
        EngineKind::Pbft | EngineKind::Raft | EngineKind::Paxos | EngineKind::PrimaryBackup => tip.height,
    }
}

/// The `quorum`-th lowest of these marks, or `None` if there are too few. A Byzantine member's inflated mark is thus
/// ignored as soon as enough others have answered.
pub fn required(marks: impl IntoIterator<Item = Mark>, quorum: usize) -> Option<Mark> {
    let mut marks: Vec<Mark> = marks.into_iter().collect();
    marks.sort_unstable();
    marks.get(quorum.checked_sub(1)?).copied()
}
