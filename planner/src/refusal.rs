//! The reasons for which no plan is made.

use witan_types::{Epoch, GroupId, Height};

/// Why a change or a recovery is refused. The text tells the operator what to do next.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Refusal {
    /// The action breaks a rule of the ledger, or the request names something that does not exist.
    #[error("{0}")]
    Invalid(String),
    /// Some nodes run a release without the protocol version.
    #[error(
        "protocol version {protocol} is not supported by {nodes}: install a release that supports it there \
         first"
    )]
    Unsupported {
        /// The version.
        protocol: u32,
        /// Their names.
        nodes: String,
    },
    /// A group would have too few voting members.
    #[error(
        "refused: group {group} would need {needed} voting members and have {live}; not voting: {down}. \
         Start or remove those first"
    )]
    NoQuorum {
        /// The group.
        group: GroupId,
        /// The number of voters that it needs.
        needed: usize,
        /// The number that it would have.
        live: usize,
        /// The members that would not vote.
        down: String,
    },
    /// A group needs all of its members, and one has to restart with a new node key.
    #[error(
        "refused: group {group} needs every member, and would halt until {name} restarts with its new node \
         key. Add a validator first, or pass --force"
    )]
    Pauses {
        /// The group.
        group: GroupId,
        /// The validator.
        name: String,
    },
    /// A new node key would not take effect, so its validator would lose its vote by restarting.
    #[error(
        "refused: group {group} would keep the old node key of {name} until {joiner} has caught up. Finish or \
         cancel that change first: `witan explain` says how"
    )]
    AwaitsJoiner {
        /// The group.
        group: GroupId,
        /// The validator.
        name: String,
        /// A joiner that has not enrolled.
        joiner: String,
    },
    /// A validator must give up its vote to enrol with two new keys, and the change needs that vote.
    #[error(
        "refused: group {group} would lose its quorum when {name} restarts with two new keys, and could not \
         adopt them. Rotate one key at a time, or pass --force if the new keys run on a second node"
    )]
    BothKeys {
        /// The group.
        group: GroupId,
        /// The validator.
        name: String,
    },
    /// A group would tolerate fewer faults.
    #[error(
        "refused: this lowers the fault tolerance of group {group} from {from} to {to}. Add a validator \
         first, or pass --force"
    )]
    LowersTolerance {
        /// The group.
        group: GroupId,
        /// The number of faults that it tolerates now.
        from: usize,
        /// The number afterwards.
        to: usize,
    },
    /// The reports may lack a node that has more blocks.
    #[error(
        "refused: {0}, so the recovery could drop blocks that are still needed. Name every surviving node \
         with --rpc, or pass --force"
    )]
    Incomplete(String),
    /// The group has a quorum.
    #[error(
        "refused: {node} reaches a quorum of group {group}. Use `witan validator remove` or `witan \
         validator replace`"
    )]
    HasQuorum {
        /// The group.
        group: GroupId,
        /// A node that reaches it.
        node: String,
    },
    /// A replica of a primary-backup shard could seal further blocks before the recovery takes effect.
    #[error(
        "refused: {node} is a current replica of group {group}, and takes over once the root group has a \
         quorum. To recover without it, stop it first"
    )]
    FailsOver {
        /// The group.
        group: GroupId,
        /// The replica.
        node: String,
    },
    /// A shard's recovery needs the root group to execute it.
    #[error("the root group has no quorum either")]
    RootStalled,
    /// No report covers the group.
    #[error("no responding node hosts group {0}: start one that has its ledger or a snapshot")]
    NoHost(GroupId),
    /// Two nodes hold conflicting sealed blocks.
    #[error(
        "refused: {nodes} hold different histories of group {group}. Stop the one whose data an earlier \
         recovery abandoned"
    )]
    Diverged {
        /// The group.
        group: GroupId,
        /// The two nodes.
        nodes: String,
    },
    /// Another group depends on a block that the recovery would drop.
    #[error(
        "refused: group {other} has acted on a block of group {group} above {height}, according to {node}, \
         and no responding node holds that block. Dropping it could apply half a transaction. Start a node \
         that has more of group {group}, or restore every node from one snapshot, without its data/consensus"
    )]
    InconsistentCut {
        /// The group.
        group: GroupId,
        /// Its highest sealed block.
        height: Height,
        /// The group that depends on a later one.
        other: GroupId,
        /// A node that holds the other group.
        node: String,
    },
    /// Nobody could vote in the recovered group.
    #[error(
        "no responding validator hosts group {0} and holds its key: name the members with --rpc, start them \
         with the keys that `witan validator list` shows, and name those whose keys are all new with --replace. \
         `witan chain set-members` makes validators host a shard"
    )]
    NoMembers(GroupId),
    /// A requested member could not vote in the recovered group.
    #[error(
        "{name:?} is not a responding validator that hosts group {group} and holds its key: name the \
         members with --rpc. `witan chain set-members` makes validators host a shard"
    )]
    AbsentMember {
        /// The group.
        group: GroupId,
        /// The member.
        name: String,
    },
    /// No node has the keys of this validator's replacement.
    #[error(
        "no responding node has both keys of the replacement for {0}: start it with node.newcomer = true, \
         and name it with --rpc"
    )]
    AbsentReplacement(String),
    /// The requested epoch may have been used.
    #[error("refused: group {group} has already reached epoch {highest}: pass a higher --epoch")]
    EpochUsed {
        /// The group.
        group: GroupId,
        /// The highest epoch that a node knows of.
        highest: Epoch,
    },
    /// A node reports an epoch so high that following it could exhaust the numbers.
    #[error(
        "refused: {node} reports the implausible epoch {epoch} of group {group}. Leave that node out, or \
         recover this group with --group and a higher --epoch"
    )]
    ImplausibleEpoch {
        /// The group.
        group: GroupId,
        /// The reported epoch.
        epoch: Epoch,
        /// The node.
        node: String,
    },
    /// The network's protocol version cannot express the recovery.
    #[error(
        "this recovery needs protocol version {needed}, and the network runs version {current}: pass \
         --upgrade"
    )]
    NeedsUpgrade {
        /// The version that it needs.
        needed: u32,
        /// The network's version.
        current: u32,
    },
    /// The operator's clock differs from the network's by this many seconds.
    #[error(
        "refused: this machine's clock differs from the network's by {0} s, and versions only rise if the \
         time is right. Correct the clocks, or pass --force"
    )]
    ClockSkew(u64),
    /// Another operator's plan is too old, or from the future.
    #[error(
        "refused: the certificate starts generation {generation}, but this machine's clock gives {now}. \
         Check the operators' clocks, and start a new file"
    )]
    UntimelyGeneration {
        /// The proposed generation.
        generation: u32,
        /// The generation according to the operator's clock.
        now: u32,
    },
    /// Another shard has no quorum, and its missing members may have acted on a block that the recovery would drop.
    #[error(
        "refused: group {other} has no quorum either, and its missing members ({members}) may have acted on \
         blocks of group {group} that no responding node holds. Dropping those could apply half a transaction. \
         Start the members and name them with --rpc, or if they are lost for good, recover both groups with --all"
    )]
    Unwitnessed {
        /// The group.
        group: GroupId,
        /// The other shard.
        other: GroupId,
        /// The names of its missing members.
        members: String,
    },
    /// The recovery would keep a block that may depend on one that another group has dropped.
    #[error(
        "refused: the blocks of group {group} up to {height}, which {node} holds, may have acted on blocks that a \
         recovery of group {other} dropped. Keeping them could apply half a transaction. Stop the nodes that \
         returned with them and recover without those, or restore every node from one snapshot, without its \
         data/consensus. --force keeps the blocks"
    )]
    DroppedInput {
        /// The group.
        group: GroupId,
        /// The height of its highest sealed block.
        height: Height,
        /// The group that was recovered earlier.
        other: GroupId,
        /// A node that holds the block.
        node: String,
    },
}

impl Refusal {
    pub(crate) fn diverged(group: GroupId, one: &str, other: &str) -> Refusal {
        Refusal::Diverged { group, nodes: format!("{one} and {other}") }
    }
}
