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

/// A position that a member reports to readers: a round under HotStuff, and otherwise a height. The member has not
/// helped to decide any block above this position.
pub type Mark = u64;

/// The position in `epoch` of a ledger whose latest block is `tip`: a round under HotStuff, and otherwise a height.
pub fn reached(engine: EngineKind, epoch: Epoch, tip: &Header) -> Mark {
    match engine {
        // A HotStuff header stores its round in `tag`. The genesis block and the blocks of other epochs have no round
        // in this epoch, so they count as round 0.
        EngineKind::HotStuff if tip.epoch != epoch || tip.height == 0 => 0,
        EngineKind::HotStuff => tip.tag,
        EngineKind::Pbft | EngineKind::Raft | EngineKind::Paxos | EngineKind::PrimaryBackup => tip.height,
    }
}

/// The position that a ledger must reach before a linearizable read: the `quorum`-th lowest of the positions (`marks`)
/// that members reported. Returns `None` if fewer than a quorum have answered. Higher marks are ignored, so a Byzantine
/// member's inflated mark has no effect once a quorum of others has answered.
pub fn required(marks: impl IntoIterator<Item = Mark>, quorum: usize) -> Option<Mark> {
    let mut marks: Vec<Mark> = marks.into_iter().collect();
    marks.sort_unstable();
    marks.get(quorum.checked_sub(1)?).copied()
}
