//! Actions: changes to validators, engines, permissions and slots, and recoveries. Also the protocol version numbers.

use crate::account::Account;
use crate::codec::{bounded, bounded_bytes};
use crate::committee::MAX_VALIDATORS;
use crate::crypto::PublicKey;
use crate::genesis::json::{hex_prefix, hex32, text, text_list};
use crate::genesis::{EngineKind, GenesisValidator, MAX_GROUPS, MAX_NAME_BYTES};
use crate::hash::Hash;
use crate::ids::{BlockId, Epoch, GroupId, Height, NodeId, TxId, ValidatorIndex};
use crate::transaction::MAX_KEY_BYTES;
use borsh::io::{Error, ErrorKind, Read};
use borsh::{BorshDeserialize, BorshSerialize};
use serde::{Deserialize, Serialize};

/// The protocol version at which a network starts, unless an engine in its genesis requires a later version.
pub const FIRST_PROTOCOL: u32 = 1;
/// The newest protocol version that this release implements.
pub const NEWEST_PROTOCOL: u32 = 7;
/// The protocol version that introduced the actions on validators, engines and permissions.
pub const ACTIONS_PROTOCOL: u32 = 2;
/// The protocol version that made it possible to move hash slots between shards, and to add and retire shards.
pub const MOVES_PROTOCOL: u32 = 3;
/// The protocol version that introduced the Paxos and primary-backup engines.
pub const FAILOVER_PROTOCOL: u32 = 4;
/// The protocol version that introduced expiring keys, bounded counters, and write permissions.
pub const LEASES_PROTOCOL: u32 = 5;
/// The protocol version that introduced two actions. `StartGeneration` recovers a group without reusing key versions,
/// and `SetSpares` limits which validators may replace a failed member of a primary-backup shard.
pub const GENERATIONS_PROTOCOL: u32 = 6;
/// The protocol version that introduced `SetOpenBudget`, which limits the bytes written by accounts that are not
/// allowed signers. This version also reserves capacity for expiring keys under write-protected prefixes.
pub const BUDGET_PROTOCOL: u32 = 6;
/// The protocol version that introduced contracts.
pub const CONTRACTS_PROTOCOL: u32 = 6;
/// The protocol version that introduced forced writes, which set a key regardless of its owner. Only development
/// networks accept them.
pub const FORCE_PROTOCOL: u32 = 6;
/// The protocol version that introduced three-phase commit.
pub const THREE_PHASE_PROTOCOL: u32 = 6;
/// The protocol version that introduced `RepairChannels`, which reconnects two shards after a recovery has lost
/// messages between them. From this version on, an added shard also starts at a previously unused epoch number, and the
/// deadlines for moving hash slots scale with the base timeout.
pub const REPAIRS_PROTOCOL: u32 = 7;
/// The maximum number of hash slot ranges in one action. It allows a separate range for every slot.
pub const MAX_ACTION_RANGES: usize = 4096;
/// The maximum number of accounts in one action.
pub const MAX_ACTION_ACCOUNTS: usize = 256;
/// The maximum number of prepared transactions that one `RepairChannels` action can commit.
pub const MAX_REPAIR_COMMITS: usize = 256;

/// Identifies one incarnation of a validator's consensus log in a group. An epoch lists a log ID for each member, and a
/// member votes only if its own ID matches. A node that loses its log generates a new ID, so it cannot contradict votes
/// that it has forgotten.
#[derive(Clone, Copy, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(transparent)]
pub struct LogId(
    #[serde(with = "text")]
    #[cfg_attr(feature = "schema", schemars(with = "Hash"))]
    pub Hash,
);

impl LogId {
    /// The log ID with which every genesis validator starts.
    pub const GENESIS: LogId = LogId(Hash([0; 32]));
}

/// A change to the validators, engines or permissions. A `place` is a validator's index in the network-wide list of
/// validators. The place of a removed validator is never reused.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(tag = "type", rename_all = "camelCase", rename_all_fields = "camelCase", deny_unknown_fields)]
pub enum Action {
    /// Raises the protocol version. Each group adopts it with its next epoch.
    Upgrade {
        /// The new version.
        protocol: u32,
    },
    /// Adds a validator to the root group and to some shards.
    AddValidator {
        /// The new validator.
        #[borsh(deserialize_with = "bounded_validator")]
        validator: GenesisValidator,
        /// The shards that it joins.
        #[borsh(deserialize_with = "bounded::<MAX_GROUPS, _, _>")]
        shards: Vec<GroupId>,
    },
    /// Removes a validator from all groups.
    RemoveValidator {
        /// The validator.
        place: ValidatorIndex,
        /// The hash of the equivocation evidence that the operators cite, or zero.
        #[serde(with = "text")]
        #[cfg_attr(feature = "schema", schemars(with = "Hash"))]
        evidence: Hash,
    },
    /// Replaces a validator's name and keys, keeping its place and group memberships. Use it to rotate keys or to
    /// substitute another node.
    ReplaceValidator {
        /// The validator.
        place: ValidatorIndex,
        /// Its new name and keys.
        #[borsh(deserialize_with = "bounded_validator")]
        validator: GenesisValidator,
    },
    /// Sets the members of a shard.
    SetMembers {
        /// The shard.
        group: GroupId,
        /// The members, in ascending order.
        #[borsh(deserialize_with = "bounded::<MAX_VALIDATORS, _, _>")]
        places: Vec<ValidatorIndex>,
    },
    /// Sets the engine of a group.
    SetEngine {
        /// The group.
        group: GroupId,
        /// The new engine.
        engine: EngineKind,
    },
    /// Restarts a group that has lost its quorum for good. From protocol version 6, `startGeneration` replaces it.
    Recover {
        /// The group's new base block and members.
        recovery: Recovery,
    },
    /// Sets whether only allowed accounts may sign transactions.
    RestrictSigners {
        /// True to admit only allowed accounts.
        restricted: bool,
    },
    /// Adds accounts to the allowed signers, or removes them.
    AllowSigners {
        /// The accounts.
        #[serde(with = "text_list")]
        #[cfg_attr(feature = "schema", schemars(with = "Vec<Account>"))]
        #[borsh(deserialize_with = "bounded::<MAX_ACTION_ACCOUNTS, _, _>")]
        accounts: Vec<Account>,
        /// False to remove them.
        allowed: bool,
    },
    /// Limits the transactions of an account.
    SetQuota {
        /// The account.
        #[serde(with = "text")]
        #[cfg_attr(feature = "schema", schemars(with = "Account"))]
        account: Account,
        /// Transactions per shard and minute of block time, or 0 for no limit.
        per_minute: u32,
    },
    /// Adds a node to the followers of a permissioned network, or removes it.
    AllowFollower {
        /// The node.
        #[serde(with = "hex32")]
        #[cfg_attr(feature = "schema", schemars(with = "NodeId"))]
        node: NodeId,
        /// False to remove it.
        allowed: bool,
    },
    /// A validator's request to become a voting member in a group's next epoch, sent when it joins the group or has
    /// lost its consensus log. The request is signed with the validator key, needs no operator approval, and creates no
    /// configuration version.
    Enrol {
        /// The group.
        group: GroupId,
        /// The group's latest epoch. The request has no effect in any other epoch.
        epoch: Epoch,
        /// The log with which the validator will vote.
        log: LogId,
    },
    /// Moves slots to other shards. Each pair of source and target becomes one move.
    MoveSlots {
        /// The slots and their new owners, in ascending order without overlap.
        #[borsh(deserialize_with = "bounded::<MAX_ACTION_RANGES, _, _>")]
        ranges: Vec<SlotAssignment>,
    },
    /// Cancels a move, unless its target has already accepted the slots.
    CancelMove {
        /// The move.
        id: u32,
    },
    /// Adds a shard without slots.
    AddShard {
        /// The lowest ID that no group has ever had.
        group: GroupId,
        /// Its engine.
        engine: EngineKind,
        /// Its members, in ascending order.
        #[borsh(deserialize_with = "bounded::<MAX_VALIDATORS, _, _>")]
        places: Vec<ValidatorIndex>,
    },
    /// Moves a shard's slots to other shards, as `moveSlots` does, and retires the shard once it owns no slots. Moving
    /// slots to the shard while it is draining cancels the retirement.
    DrainShard {
        /// The shard.
        group: GroupId,
        /// The new owners of its slots.
        #[borsh(deserialize_with = "bounded::<MAX_ACTION_RANGES, _, _>")]
        ranges: Vec<SlotAssignment>,
    },
    /// Lets one account start moves without further approvals.
    SetRebalancer {
        /// The account.
        #[serde(with = "text")]
        #[cfg_attr(feature = "schema", schemars(with = "Account"))]
        account: Account,
        /// The maximum number of slots in one plan, or 0 to revoke the permission.
        max_slots: u16,
        /// The minimum block time between two plans.
        interval_seconds: u32,
    },
    /// The rebalancer's own request to move slots. It needs no operator, and creates no configuration version.
    Rebalance {
        /// The version of the slot map on which the plan is based. The request has no effect under any other version.
        map_version: u64,
        /// The slots and their new owners, in ascending order without overlap.
        #[borsh(deserialize_with = "bounded::<MAX_ACTION_RANGES, _, _>")]
        ranges: Vec<SlotAssignment>,
    },
    /// Reports failed members of a primary-backup shard, and requests a new view that excludes them. A member of the
    /// shard signs the report with its validator key. The report needs no operator approval, and creates no
    /// configuration version.
    Suspect {
        /// The shard.
        group: GroupId,
        /// The reporter's epoch.
        epoch: Epoch,
        /// The reporter's view number. The report has no effect in any other view.
        view: u64,
        /// The committee indices of the suspected members.
        #[borsh(deserialize_with = "bounded::<MAX_VALIDATORS, _, _>")]
        suspects: Vec<ValidatorIndex>,
        /// Whether the reporter's log holds a block of this epoch.
        has_block: bool,
    },
    /// Grants or revokes an account's permission to write the keys under a prefix. The first grant makes the prefix
    /// protected: from then on, writing under it requires a grant.
    AllowWriter {
        /// The prefix, in hex.
        #[serde(with = "hex_prefix")]
        #[cfg_attr(feature = "schema", schemars(with = "crate::schema::Hex"))]
        #[borsh(deserialize_with = "bounded_bytes::<MAX_KEY_BYTES, _>")]
        prefix: Vec<u8>,
        /// The account.
        #[serde(with = "text")]
        #[cfg_attr(feature = "schema", schemars(with = "Account"))]
        account: Account,
        /// False to revoke the grant.
        allowed: bool,
    },
    /// Removes the protection of a prefix, with all its grants.
    OpenPrefix {
        /// The prefix, in hex.
        #[serde(with = "hex_prefix")]
        #[cfg_attr(feature = "schema", schemars(with = "crate::schema::Hex"))]
        #[borsh(deserialize_with = "bounded_bytes::<MAX_KEY_BYTES, _>")]
        prefix: Vec<u8>,
    },
    /// Restarts a group that has lost its quorum for good, in a new generation.
    StartGeneration {
        /// The group's new base block and members.
        recovery: Recovery,
        /// The generation number: the time of the recovery, in seconds since the start of 2020 (UTC). The top 32 bits
        /// of every key version that the group assigns afterwards are at least this number, so new versions exceed any
        /// that were lost.
        generation: u32,
    },
    /// Limits the validators that a primary-backup shard may recruit in place of a failed member.
    SetSpares {
        /// The shard.
        group: GroupId,
        /// False to allow every validator, which is the default.
        limited: bool,
        /// The allowed validators, in ascending order. Empty unless `limited`.
        #[borsh(deserialize_with = "bounded::<MAX_VALIDATORS, _, _>")]
        places: Vec<ValidatorIndex>,
    },
    /// Limits the bytes that accounts other than the allowed signers may add to each shard. All such accounts share one
    /// budget.
    SetOpenBudget {
        /// Bytes per shard and minute of block time, up to 2^40, or 0 for no limit.
        bytes_per_minute: u64,
    },
    /// Reconnects two shards between which a forced recovery has lost messages, and releases their orphaned locks.
    RepairChannels {
        /// The shard with the lower number.
        group: GroupId,
        /// The other shard.
        other: GroupId,
        /// The position below which the messages from `group` to `other` are skipped.
        outgoing: u64,
        /// The position below which the messages from `other` to `group` are skipped.
        incoming: u64,
        /// The prepared transactions to commit instead of aborting. A list of the maximum length, 256, may be
        /// incomplete. In that case the action only commits the listed transactions, and another repair must reconnect
        /// the shards.
        #[serde(with = "text_list")]
        #[cfg_attr(feature = "schema", schemars(with = "Vec<TxId>"))]
        #[borsh(deserialize_with = "bounded::<MAX_REPAIR_COMMITS, _, _>")]
        commits: Vec<TxId>,
    },
}

impl Action {
    /// Builds the action for a recovery: `Recover` if `generation` is 0, and otherwise `StartGeneration`. Protocol
    /// versions 2 to 5 support only `Recover`.
    pub fn recover(recovery: Recovery, generation: u32) -> Action {
        match generation {
            0 => Action::Recover { recovery },
            _ => Action::StartGeneration { recovery, generation },
        }
    }

    /// This action's recovery, if any, and its generation, which is 0 for `Recover`.
    pub fn recovery(&self) -> Option<(&Recovery, u32)> {
        match self {
            Action::Recover { recovery } => Some((recovery, 0)),
            Action::StartGeneration { recovery, generation } => Some((recovery, *generation)),
            _ => None,
        }
    }

    /// The oldest protocol version that permits this action.
    pub fn protocol(&self) -> u32 {
        match self {
            Action::Upgrade { .. } => FIRST_PROTOCOL,
            Action::MoveSlots { .. }
            | Action::CancelMove { .. }
            | Action::DrainShard { .. }
            | Action::SetRebalancer { .. }
            | Action::Rebalance { .. } => MOVES_PROTOCOL,
            Action::AddShard { engine, .. } => engine.protocol().max(MOVES_PROTOCOL),
            Action::SetEngine { engine, .. } | Action::Recover { recovery: Recovery { engine, .. } } => {
                engine.protocol().max(ACTIONS_PROTOCOL)
            }
            Action::Suspect { .. } => FAILOVER_PROTOCOL,
            Action::AllowWriter { .. } | Action::OpenPrefix { .. } => LEASES_PROTOCOL,
            Action::StartGeneration { .. } | Action::SetSpares { .. } => GENERATIONS_PROTOCOL,
            Action::SetOpenBudget { .. } => BUDGET_PROTOCOL,
            Action::RepairChannels { .. } => REPAIRS_PROTOCOL,
            _ => ACTIONS_PROTOCOL,
        }
    }
}

/// A range of slots and the shard that is to own it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct SlotAssignment {
    /// The first slot.
    pub first: u16,
    /// The last slot, inclusive.
    pub last: u16,
    /// The new owner.
    pub to: GroupId,
}

/// A new epoch that operators impose on a group that has lost its quorum and so cannot end its current epoch.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Recovery {
    /// The group.
    pub group: GroupId,
    /// The new epoch.
    pub epoch: Epoch,
    /// Its engine.
    pub engine: EngineKind,
    /// The height of the last block that is kept, which must be sealed.
    pub height: Height,
    /// The ID of that block.
    #[serde(with = "text")]
    #[cfg_attr(feature = "schema", schemars(with = "BlockId"))]
    pub block_id: BlockId,
    /// The new members, by ascending place.
    #[borsh(deserialize_with = "bounded::<MAX_VALIDATORS, _, _>")]
    pub members: Vec<Survivor>,
}

/// A member of a recovered group.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Survivor {
    /// Its index among all validators.
    pub place: ValidatorIndex,
    /// Its name and keys.
    #[borsh(deserialize_with = "bounded_validator")]
    pub validator: GenesisValidator,
    /// The log with which it votes.
    pub log: LogId,
}

/// An upper bound on an action's encoded size. Slot moves are the largest actions, followed by recoveries.
pub(crate) const MAX_ACTION_BYTES: usize = 64 + 8 * MAX_ACTION_RANGES;
const _: () = assert!(64 + MAX_VALIDATORS * (2 + 4 + MAX_NAME_BYTES + 3 * 32) <= MAX_ACTION_BYTES);

fn bounded_validator<R: Read>(reader: &mut R) -> Result<GenesisValidator, Error> {
    let name = String::from_utf8(bounded_bytes::<MAX_NAME_BYTES, _>(reader)?)
        .map_err(|error| Error::new(ErrorKind::InvalidData, error))?;
    let (key, node) = <(PublicKey, NodeId)>::deserialize_reader(reader)?;
    Ok(GenesisValidator { name, key, node })
}
