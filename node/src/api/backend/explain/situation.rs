//! The facts that an explanation rests on.

use crate::health::disk::DiskFigures;
use std::time::Duration;
use witan_types::{EngineKind, GroupId, Height};

/// A group in which work has waited so long without a block, though a quorum is reached, is stuck: longer than the time-outs
/// of a few views in a row.
pub(super) const STUCK_AFTER: Duration = Duration::from_secs(30);
/// A node so far behind its peers is catching up, not just a block late.
const SYNCING_BLOCKS: u64 = 16;

/// How this node stands, as far as it knows.
#[derive(Clone, Debug, Default)]
pub(super) struct Situation {
    /// This node's name.
    pub(super) node: String,
    pub(super) live: bool,
    pub(super) stopping: bool,
    /// Whether genesis lists this node as a validator.
    pub(super) is_validator: bool,
    /// The groups it hosts.
    pub(super) groups: Vec<GroupSituation>,
    /// The groups it does not host: only who is connected is known of them.
    pub(super) elsewhere: Vec<RemoteGroup>,
    /// How many milliseconds the clocks of other validators are ahead of this node's.
    pub(super) clocks: Vec<(String, i64)>,
    /// The difference of clocks from which votes are held back; milliseconds.
    pub(super) max_drift_ms: u64,
    /// How far beyond a block's time a transaction may expire; milliseconds.
    pub(super) max_tx_lifetime_ms: u64,
    pub(super) disk: DiskFigures,
    /// Locks of transactions across groups, oldest first.
    pub(super) locks: Vec<Lock>,
    /// Validators that this node caught signing what no honest one signs, each once.
    pub(super) accused: Vec<Accused>,
    /// This node's chain, shortened.
    pub(super) chain: String,
    /// Nodes of other chains that were met lately.
    pub(super) strangers: Vec<Stranger>,
    /// Faults staged here, each in words.
    pub(super) faults: Vec<String>,
    /// The owner wants the node not to vote.
    pub(super) voting_paused: bool,
}

/// How a group stands that this node hosts.
#[derive(Clone, Debug)]
pub(super) struct GroupSituation {
    pub(super) group: GroupId,
    pub(super) engine: EngineKind,
    pub(super) members: Vec<Member>,
    /// The number of members that a block needs.
    pub(super) quorum: usize,
    /// Whether a quorum reaches each other, as a node hears that has no vote and may not reach so many itself.
    pub(super) is_told_of_quorum: bool,
    pub(super) height: Height,
    /// How far the newest block's time is ahead of this node's clock; milliseconds.
    pub(super) ahead_ms: u64,
    pub(super) sealed: Height,
    pub(super) sealed_elsewhere: Height,
    /// Sealed blocks a second lately.
    pub(super) sealed_a_second: Option<u64>,
    pub(super) view: u64,
    /// The place of who leads.
    pub(super) leader: Option<usize>,
    pub(super) timeouts: u32,
    pub(super) next_timeout_ms: Option<u64>,
    pub(super) has_work: bool,
    /// A quorum sealed another chain than this node's.
    pub(super) contradicted: bool,
    /// This node does not vote until its disk has caught up.
    pub(super) waits_for_disk: bool,
    /// For how long a quorum has had work and made no block.
    pub(super) stalled: Duration,
    /// For how long there was no block.
    pub(super) still: Duration,
    pub(super) mempool: Fill,
}

/// A member of a group.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Member {
    pub(super) name: String,
    /// Whether it can be reached and votes.
    pub(super) reached: bool,
    /// Whether a connection with it stands, whether it votes or not.
    pub(super) connected: bool,
    /// Whether it has said anything lately.
    pub(super) heard: bool,
    /// Whether it is this node.
    pub(super) is_me: bool,
}

/// What waits in a mempool, and how much may.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct Fill {
    pub(super) transactions: usize,
    pub(super) max_transactions: usize,
    pub(super) bytes: usize,
    pub(super) max_bytes: usize,
}

/// A group that is hosted elsewhere.
#[derive(Clone, Debug)]
pub(super) struct RemoteGroup {
    pub(super) group: GroupId,
    pub(super) members: Vec<Member>,
    pub(super) quorum: usize,
}

/// Keys that a transaction has locked here.
#[derive(Clone, Debug)]
pub(super) struct Lock {
    pub(super) group: GroupId,
    /// The first key, for people.
    pub(super) key: String,
    /// How many keys more.
    pub(super) more: usize,
    pub(super) transaction: String,
    pub(super) since_height: Height,
    pub(super) age: Duration,
    /// The groups without whose word it stays.
    pub(super) awaits: Vec<GroupId>,
}

/// A validator that was caught.
#[derive(Clone, Debug)]
pub(super) struct Accused {
    pub(super) name: String,
    /// The group of the newest evidence against it.
    pub(super) group: GroupId,
    /// What it signed there, such as "two votes in a round".
    pub(super) conflict: String,
    /// For how long that has been known.
    pub(super) age: Duration,
}

/// A node of another chain.
#[derive(Clone, Debug)]
pub(super) struct Stranger {
    pub(super) name: String,
    pub(super) id: String,
    pub(super) address: String,
    /// Its chain, shortened; none if it speaks another version of the protocol.
    pub(super) chain: Option<String>,
    pub(super) validator: bool,
}

/// The members that are not reached, without the one that asks.
fn missing(members: &[Member]) -> Vec<&Member> {
    members.iter().filter(|member| !member.reached && !member.is_me).collect()
}

fn reached(members: &[Member]) -> usize {
    members.iter().filter(|member| member.reached).count()
}

impl Situation {
    /// Whether this validator votes in all of its groups; none if the node is no validator.
    pub(super) fn is_voting(&self) -> Option<bool> {
        let is_up = self.live && !self.stopping && !self.groups.is_empty();
        let abstains = |group: &GroupSituation| {
            group.lacks_own_vote() || (group.contradicted && group.members.iter().any(|member| member.is_me))
        };
        self.is_validator.then(|| is_up && !self.groups.iter().any(abstains))
    }
}

impl GroupSituation {
    pub(super) fn missing(&self) -> Vec<&Member> {
        missing(&self.members)
    }

    pub(super) fn reached(&self) -> usize {
        reached(&self.members)
    }

    /// Whether this node itself reaches a quorum.
    pub(super) fn reaches_quorum(&self) -> bool {
        self.reached() >= self.quorum
    }

    pub(super) fn has_quorum(&self) -> bool {
        self.reaches_quorum() || self.is_told_of_quorum
    }

    pub(super) fn is_stuck(&self) -> bool {
        self.stalled >= STUCK_AFTER
    }

    pub(super) fn is_progressing(&self) -> bool {
        self.has_quorum() && !self.is_stuck()
    }

    /// How many blocks this node is behind, if that is more than a few.
    pub(super) fn behind(&self) -> Option<u64> {
        let behind = self.sealed_elsewhere.saturating_sub(self.sealed);
        (behind > SYNCING_BLOCKS).then_some(behind)
    }

    pub(super) fn leader_name(&self) -> Option<&str> {
        Some(&self.members.get(self.leader?)?.name)
    }

    /// Whether this node is a member that does not vote.
    pub(super) fn lacks_own_vote(&self) -> bool {
        self.members.iter().any(|member| member.is_me && !member.reached)
    }
}

impl RemoteGroup {
    pub(super) fn missing(&self) -> Vec<&Member> {
        missing(&self.members)
    }

    pub(super) fn has_quorum(&self) -> bool {
        reached(&self.members) >= self.quorum
    }
}

impl Fill {
    /// Whether only the reserve is left, or nearly so: busy clients are refused from there on.
    pub(super) fn is_full(&self) -> bool {
        let Fill { transactions, max_transactions, bytes, max_bytes } = *self;
        let open = witan_ledger::Limits { max_transactions, max_bytes, ..Default::default() }.unreserved();
        transactions >= open.max_transactions || bytes >= open.max_bytes / 20 * 19
    }
}
