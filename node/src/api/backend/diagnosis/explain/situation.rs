//! The input facts of a diagnosis.

use crate::health::backlog::QueueAges;
use crate::health::disk::DiskFigures;
use crate::health::signer::SignerState;
use crate::health::space::Space;
use std::collections::BTreeMap;
use std::time::Duration;
use witan_replica::host::state_sync::SyncProgress;
use witan_types::genesis::Parameters;
use witan_types::{EngineKind, Epoch, GroupId, Height, PublicKey};

/// The time without a block, despite pending work and a quorum, after which a group is stuck. It exceeds several
/// consecutive view timeouts.
pub(super) const STUCK_AFTER: Duration = Duration::from_secs(30);
/// The lag in blocks beyond which a node counts as catching up.
const SYNCING_BLOCKS: u64 = 16;

/// A snapshot of this node's state and its view of the network.
#[derive(Clone, Debug, Default)]
pub(super) struct Situation {
    /// The parameters of genesis, which scale the waits.
    pub(super) parameters: Parameters,
    /// This node's name.
    pub(super) node: String,
    pub(super) node_id: String,
    /// Whether a permissioned network has removed this node's key.
    pub(super) is_removed: bool,
    pub(super) missing_key: Option<MissingKey>,
    /// The connected peers that a permissioned network's ledger does not list.
    pub(super) sources: Vec<String>,
    /// The hosted groups whose ledger holds sealed blocks that a recovery dropped.
    pub(super) abandoned: Vec<GroupId>,
    /// The hosted shards whose latest state this node does not serve yet.
    pub(super) catching_up: Vec<GroupId>,
    pub(super) live: bool,
    pub(super) stopping: bool,
    /// Whether this node is a validator.
    pub(super) is_validator: bool,
    /// This node's part in each hosted group.
    pub(super) standings: BTreeMap<GroupId, witan_replica::Standing>,
    /// Whether the network's protocol version lets validators rejoin.
    pub(super) has_actions: bool,
    /// The groups whose change of members waits for these joiners.
    pub(super) changes: Vec<(GroupId, Vec<(String, Joining)>)>,
    /// The primary-backup shards that have fewer members than they should, with the validators that may fill the seats.
    pub(super) vacancies: BTreeMap<GroupId, Vec<String>>,
    /// The moves and shards that do not advance: the shard, what is stuck, and the cause with its remedy.
    pub(super) stuck_moves: Vec<(GroupId, String, String)>,
    pub(super) age: super::findings::Age,
    /// The hosted groups.
    pub(super) groups: Vec<GroupSituation>,
    /// The remote groups, of which only member connectivity is known.
    pub(super) elsewhere: Vec<RemoteGroup>,
    /// The clock offsets of other validators in milliseconds; positive means ahead of this node.
    pub(super) clocks: Vec<(String, i64)>,
    /// The clock drift beyond which votes are delayed.
    pub(super) max_drift_ms: u64,
    /// The maximum distance from block time to a transaction's expiry.
    pub(super) max_tx_lifetime_ms: u64,
    pub(super) disk: DiskFigures,
    pub(super) queues: QueueAges,
    /// The longest wait of a transaction that this node has accepted, for hosted and remote groups.
    pub(super) backlog_ages: BTreeMap<GroupId, Duration>,
    pub(super) space: Space,
    /// The locks of cross-shard transactions, oldest first.
    pub(super) locks: Vec<Lock>,
    /// The validators with equivocation evidence on this node, each listed once.
    pub(super) accused: Vec<Accused>,
    /// The abbreviated chain id.
    pub(super) chain: String,
    /// Recently seen nodes of other chains.
    pub(super) strangers: Vec<Stranger>,
    /// Descriptions of the active injected faults.
    pub(super) faults: Vec<String>,
    /// Whether the operator has paused voting.
    pub(super) voting_paused: bool,
    /// The remote signer, unless the key is local.
    pub(super) signer: Option<SignerState>,
    /// The groups in which it cannot sign, each with the running epoch and this member's key.
    pub(super) unsigned: Vec<(GroupId, Epoch, PublicKey)>,
    /// The groups that need or fetch a snapshot.
    pub(super) state_sync: BTreeMap<GroupId, SyncProgress>,
    /// The link state of the other validators, and of other peers whose handshake fails, by name.
    pub(super) links: BTreeMap<String, Link>,
}

/// The state of the link to a validator. One that is dialed in vain and shows no sign of life has none.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Link {
    /// Connected, with the failure detector's phi.
    Connected(u32),
    /// Running, but dials of this address fail.
    Unreachable(String),
    /// This node has no address to dial.
    NoAddress,
    /// Like `NoAddress`, right after a rotation of its node key.
    NewNodeKey,
    /// Running on a permissioned network, but it closes this node's connections.
    Refuses,
    /// Another node answers at its address. This is that node's entry for `p2p.peers`.
    OtherNode(String),
}

/// The public key that a running epoch lists for this validator, but that it does not hold.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum MissingKey {
    Validator(String),
    Node(String),
}

/// The change that makes a validator a joiner.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Joining {
    /// It was added.
    Network,
    /// Its validator key was rotated, or it replaces another validator.
    WithNewKey,
    /// It already has its seat in the root group.
    Shard,
}

/// The state of a hosted group.
#[derive(Clone, Debug)]
pub(super) struct GroupSituation {
    /// [`STUCK_AFTER`], scaled to the parameters.
    pub(super) stuck_after: Duration,
    pub(super) group: GroupId,
    pub(super) engine: EngineKind,
    /// Without those that a view has removed.
    pub(super) members: Vec<Member>,
    pub(super) quorum: usize,
    /// Whether members report a quorum that this node, as a follower, does not reach directly.
    pub(super) quorum_reported: bool,
    /// Whether this replica misses a quorum in an ended epoch whose members have since changed.
    pub(super) is_outdated: bool,
    pub(super) height: Height,
    /// The lead of the latest block's time over this node's clock.
    pub(super) ahead_ms: u64,
    pub(super) sealed: Height,
    pub(super) sealed_elsewhere: Height,
    /// The recent rate of sealed blocks per second.
    pub(super) seal_rate: Option<u64>,
    pub(super) view: u64,
    /// The leader's index in `members`.
    pub(super) leader: Option<usize>,
    pub(super) timeouts: u32,
    pub(super) next_timeout_ms: Option<u64>,
    pub(super) has_work: bool,
    /// Whether a quorum sealed a chain that conflicts with this node's.
    pub(super) contradicted: bool,
    /// Whether voting is suspended until the disk catches up.
    pub(super) waits_for_disk: bool,
    /// Whether voting is suspended because the consensus log depends on a dropped block.
    pub(super) has_outdated_log: bool,
    /// The shards that have lost blocks on which this one has acted.
    pub(super) broken_channels: Vec<GroupId>,
    /// The recovered shards for which this node cannot tell.
    pub(super) unverified_channels: Vec<GroupId>,
    /// The time without a block despite pending work and a quorum.
    pub(super) stalled: Duration,
    /// The time since the last block.
    pub(super) still: Duration,
    pub(super) mempool: Fill,
}

/// A group member, as observed from this node.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Member {
    pub(super) name: String,
    /// Whether it is reachable and voting.
    pub(super) reached: bool,
    /// Whether it is connected, voting or not.
    pub(super) connected: bool,
    /// Whether it has sent a message recently.
    pub(super) heard: bool,
    pub(super) is_me: bool,
}

/// A mempool's usage and limits.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct Fill {
    pub(super) transactions: usize,
    pub(super) max_transactions: usize,
    pub(super) bytes: usize,
    pub(super) max_bytes: usize,
}

/// A group that this node does not host.
#[derive(Clone, Debug)]
pub(super) struct RemoteGroup {
    pub(super) group: GroupId,
    pub(super) members: Vec<Member>,
    pub(super) quorum: usize,
    pub(super) has_views: bool,
}

/// The keys that one transaction has locked in one group.
#[derive(Clone, Debug)]
pub(super) struct Lock {
    pub(super) group: GroupId,
    /// The first key, formatted for display.
    pub(super) key: String,
    /// The number of further keys.
    pub(super) more: usize,
    pub(super) transaction: String,
    pub(super) since_height: Height,
    pub(super) age: Duration,
    /// The groups whose messages are needed to release the lock.
    pub(super) awaits: Vec<GroupId>,
    /// Its phase in this group, under three-phase commit.
    pub(super) phase: Option<witan_rpc::Phase>,
}

/// A validator that equivocated.
#[derive(Clone, Debug)]
pub(super) struct Accused {
    pub(super) name: String,
    /// The group of the latest evidence.
    pub(super) group: GroupId,
    /// The kind of equivocation, such as "two votes in a round".
    pub(super) conflict: String,
    /// The time since the evidence was recorded.
    pub(super) age: Duration,
}

/// A node on another chain.
#[derive(Clone, Debug)]
pub(super) struct Stranger {
    pub(super) name: String,
    pub(super) id: String,
    pub(super) address: String,
    /// The abbreviated chain id; `None` if the node uses another protocol version.
    pub(super) chain: Option<String>,
    pub(super) validator: bool,
}

/// Returns the members that are not reached, excluding this node.
fn missing(members: &[Member]) -> Vec<&Member> {
    members.iter().filter(|member| !member.reached && !member.is_me).collect()
}

fn reached(members: &[Member]) -> usize {
    members.iter().filter(|member| member.reached).count()
}

impl Situation {
    pub(super) fn lacks_root_quorum(&self) -> bool {
        self.groups.iter().any(|root| root.group == GroupId::ROOT && !root.has_quorum())
    }

    /// Whether this validator votes in all of its groups; `None` for a follower.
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

    /// Whether this node reaches a quorum directly.
    pub(super) fn reaches_quorum(&self) -> bool {
        self.reached() >= self.quorum
    }

    pub(super) fn has_quorum(&self) -> bool {
        self.reaches_quorum() || self.quorum_reported
    }

    pub(super) fn is_stuck(&self) -> bool {
        self.stalled >= self.stuck_after
    }

    pub(super) fn is_progressing(&self) -> bool {
        self.has_quorum() && !self.is_stuck()
    }

    /// Returns the lag in sealed blocks if it exceeds [`SYNCING_BLOCKS`].
    pub(super) fn behind(&self) -> Option<u64> {
        let behind = self.sealed_elsewhere.saturating_sub(self.sealed);
        (behind > SYNCING_BLOCKS).then_some(behind)
    }

    pub(super) fn leader_name(&self) -> Option<&str> {
        Some(&self.members.get(self.leader?)?.name)
    }

    /// Whether this node is a member but is not voting.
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
    /// Whether the unreserved capacity is exhausted, or nearly so. From then on, busy clients are rejected.
    pub(super) fn is_full(&self) -> bool {
        let Fill { transactions, max_transactions, bytes, max_bytes } = *self;
        let open = witan_ledger::Limits { max_transactions, max_bytes, ..Default::default() }.unreserved();
        transactions >= open.max_transactions || bytes >= open.max_bytes / 20 * 19
    }
}
