//! The validators and epochs of a network, the changes under way, and the allowed signers.

use super::{HexBytes, ReadPoint};
use crate::text;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use witan_types::genesis::GenesisValidator;
use witan_types::{
    Account, BlockId, EngineKind, Epoch, GroupId, Hash, Height, LogId, NodeId, Operators, TxId,
    ValidatorIndex,
};

/// The validators and each group's epoch: the result of `chain_getMembership`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MembershipView {
    /// The configuration version.
    pub version: u64,
    /// The protocol version that operators have chosen. Each group adopts it with its next epoch.
    pub protocol: u32,
    /// The accounts that approve changes: the operators or, if there are none, all validators by their keys.
    pub authority: Operators,
    /// The validators, including those that are joining or leaving.
    pub validators: Vec<ValidatorEntry>,
    /// The followers that a permissioned network admits.
    #[schemars(with = "Vec<NodeId>")]
    pub followers: Vec<crate::parameter::IdText<NodeId>>,
    /// Every group, starting with the root group.
    pub groups: Vec<GroupMembership>,
    /// Whether only allowed accounts may sign transactions.
    pub restricted_signers: bool,
    /// The encoded roster: the validators, engines and members that operators want.
    pub roster: HexBytes,
    /// The node that answers.
    #[serde(with = "text")]
    #[schemars(with = "NodeId")]
    pub node_id: NodeId,
    /// The public validator keys that it holds: two during a rotation. Releases before protocol version 6 omit this.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<Vec<Hash>>")]
    pub keys: Option<Vec<crate::parameter::IdText<Hash>>>,
    /// The later of its clock and the root group's block time, in Unix milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub now_ms: Option<u64>,
    /// The recoveries in its sealed chain of the root group, oldest first. Releases before protocol version 6 omit this.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub root_recoveries: Option<Vec<RootRecovery>>,
    /// Where the read stands in the root group.
    #[serde(flatten)]
    pub at: ReadPoint,
}

/// One validator.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ValidatorEntry {
    /// Its index among all validators. A replacement has the index of the validator that it replaces.
    pub place: ValidatorIndex,
    /// Its name and keys.
    pub validator: GenesisValidator,
    /// Whether its membership is changing.
    pub state: ValidatorState,
    /// The groups in whose latest epoch it is a member.
    pub groups: Vec<GroupId>,
    /// Whether it is this node or connected to it.
    pub connected: bool,
    /// Whether it votes in the root group, as far as this node sees.
    pub votes: bool,
    /// The newest protocol version that it supports, if it is connected.
    pub supported_protocol: Option<u32>,
}

/// The stage of a validator's membership.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum ValidatorState {
    /// It is a member of every group that it should be in.
    Active,
    /// Some group waits for it to catch up.
    Joining,
    /// Operators have removed or replaced it, and some group still runs with it.
    Leaving,
}

/// A recovery of the root group.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RootRecovery {
    /// The height of the last block that it kept.
    pub height: Height,
    /// The hash of its plan, which differs even between recoveries from one snapshot.
    #[serde(with = "text")]
    #[schemars(with = "Hash")]
    pub hash: Hash,
}

/// A group's latest epoch, and what operators want it to become.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct GroupMembership {
    /// The group.
    pub group: GroupId,
    /// Its latest epoch.
    pub epoch: Epoch,
    /// That epoch's engine.
    pub engine: EngineKind,
    /// That epoch's protocol version.
    pub protocol: u32,
    /// That epoch's members, in committee order.
    pub members: Vec<String>,
    /// Whether that epoch still waits for its first block.
    pub starting: bool,
    /// Whether the group has reached the roster, with no change in flight.
    pub settled: bool,
    /// The joiners that have not caught up yet. The members change once there are none.
    pub awaited: Vec<String>,
    /// That epoch's generation, or 0 if no recovery has started one.
    #[serde(default)]
    pub generation: u32,
    /// The lowest generation that a recovery of the group may start.
    #[serde(default)]
    pub min_generation: u32,
    /// The height of the block that the epoch follows, if a recovery imposed it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recovered_at: Option<Height>,
    /// The gaps that recoveries left in its epoch numbers: the epochs before (or 0) and after each, ascending.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub epoch_gaps: Vec<Vec<Epoch>>,
    /// The validators that a primary-backup shard may recruit, if operators have limited them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub spares: Option<Vec<String>>,
    /// This node's replica, if it hosts the group.
    pub hosted: Option<HostedGroup>,
}

/// The facts about a node's replica that a change of membership or a recovery needs.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct HostedGroup {
    /// The epoch that the replica runs.
    pub epoch: Epoch,
    /// This node's part in the group.
    pub standing: Standing,
    /// The ID of this node's consensus log, if it has a validator key.
    pub log: Option<LogId>,
    /// The reachable members that vote, including this node.
    pub voters: Vec<String>,
    /// Whether they make a quorum.
    pub has_quorum: bool,
    /// Whether the replica has every block that its peers have reported as sealed.
    pub is_current: bool,
    /// The height of the latest executed block.
    pub height: Height,
    /// The height of the latest sealed block.
    pub sealed_height: Height,
    /// The ID of that block.
    #[serde(with = "text")]
    #[schemars(with = "BlockId")]
    pub sealed_block_id: BlockId,
    /// The number of transactions that the blocks above it ended.
    pub unsealed_transactions: usize,
    /// The channels to and from other groups that have carried messages.
    pub channels: Vec<ChannelView>,
    /// The engine that the replica runs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub engine: Option<EngineKind>,
    /// The epoch of the latest sealed block.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sealed_epoch: Option<Epoch>,
    /// The highest epoch that this node's log or signing marker names. A restored ledger may be behind it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub highest_epoch: Option<Epoch>,
    /// The highest generation that the replica knows, including that of a recovery without a block.
    #[serde(default)]
    pub highest_generation: u32,
    /// Whether it has, or may have, sealed blocks that a recovery discarded.
    #[serde(default)]
    pub abandoned: bool,
    /// Whether a primary-backup shard cannot fail over, because it has no block since the root group's recovery.
    #[serde(default)]
    pub failover_frozen: bool,
    /// The shards that have lost blocks on which this one has acted, until operators repair their channels. Absent if
    /// there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub broken_channels: Vec<GroupId>,
    /// The recovered shards whose channels this node cannot check, because it lacks the blocks that consumed them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unverified_channels: Vec<GroupId>,
    /// Why this member's remote signer does not sign, if so.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub signer_fault: Option<SignerFault>,
}

/// Why a member gets no signatures from its remote signer.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum SignerFault {
    /// The signer is unreachable, or lacks the key.
    Unavailable,
    /// It has signed other statements in this epoch, or in a later one.
    Refusing,
}

/// A node's part in a group.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum Standing {
    /// It is not a member.
    #[default]
    Follower,
    /// It becomes a member once it has caught up.
    Joining,
    /// It is a member that votes once it has caught up.
    Starting,
    /// It votes.
    Voting,
    /// It is a member that has lost its signing records. `witan validator rejoin` gets its vote back.
    Lost,
    /// It is a member that has asked for its vote back.
    Rejoining,
}

/// The message counts between a group and another.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ChannelView {
    /// The other group.
    pub group: GroupId,
    /// The messages sent to it by sealed blocks.
    pub sent: u64,
    /// The messages consumed from it.
    pub consumed: u64,
    /// The messages consumed from it by sealed blocks.
    pub sealed_consumed: u64,
    /// The sent messages that it has acknowledged.
    pub acknowledged: u64,
    /// The further messages from it that wait for execution, while this group has a quorum.
    #[serde(default)]
    pub pending: u64,
}

/// The result of `shard_listInDoubt`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct InDoubtPage {
    /// The transactions that hold locks in this shard until the other decides them. Only the first page lists them.
    #[schemars(with = "Vec<TxId>")]
    pub prepared: Vec<crate::parameter::IdText<TxId>>,
    /// The transactions that this shard has committed or precommitted because of blocks that the other has lost. One may
    /// be listed more than once.
    #[schemars(with = "Vec<TxId>")]
    pub applied: Vec<crate::parameter::IdText<TxId>>,
    /// The `from` of the next page; null on the last page.
    pub next: Option<Height>,
    /// Whether the search ended at a block that this node has pruned, so that `applied` may be incomplete.
    pub pruned: bool,
}

/// A page of the accounts that are allowed or have a quota: the result of `chain_listSigners`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SignerPage {
    /// Whether only allowed accounts may sign transactions.
    pub restricted: bool,
    /// The bytes per shard and minute that all accounts share which are not allowed. Absent if there is no limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub open_budget: Option<u64>,
    /// The accounts, in ascending order of their keys.
    pub items: Vec<SignerView>,
    /// The cursor of the next page, if there is one.
    pub next_cursor: Option<String>,
}

/// An account's permission and quota.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SignerView {
    /// The account.
    #[serde(with = "text")]
    #[schemars(with = "Account")]
    pub account: Account,
    /// Whether it may sign while signers are restricted.
    pub allowed: bool,
    /// Its limit of transactions per shard and minute, if it has one.
    pub per_minute: Option<u32>,
}

/// Steps between consecutive epochs of the root group: the result of `chain_getEpochLinks`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct EpochLinks {
    /// At most 128 encoded steps, in order. Empty if the epoch has not ended.
    pub links: Vec<HexBytes>,
    /// The recovered epoch that follows the last step, if any. No step leads to it: a verifier needs a new checkpoint.
    pub recovered: Option<Epoch>,
    /// The encoded record of that recovery, with the operators' signatures.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recovery: Option<HexBytes>,
    /// The encoded sealed header of the last block that it kept.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recovery_base: Option<HexBytes>,
}

/// The result of `chain_recover`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RecoveryAccepted {
    /// The epoch of the root group that the node now enters.
    pub epoch: Epoch,
}
