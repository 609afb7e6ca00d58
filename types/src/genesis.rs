//! Genesis: everything validators must agree on before the first block. Its hash is the chain's id.

pub(crate) mod json;
mod operators;
mod parameters;
mod rules;

pub use operators::{MAX_OPERATORS, Operators};
pub use parameters::Parameters;

use crate::account::Account;
use crate::action::{FAILOVER_PROTOCOL, FIRST_PROTOCOL};
use crate::block::{Header, Payload};
use crate::codec::encode;
use crate::committee::{Committee, FaultModel, MAX_VALIDATORS};
use crate::crypto::PublicKey;
use crate::hash::sha256;
use crate::ids::{BlockId, ChainId, Epoch, GroupId, NodeId, ValidatorIndex};
use borsh::{BorshDeserialize, BorshSerialize};
use json::{hex32, hex32_list, text};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::str::FromStr;

/// The maximum number of groups that genesis may list, the root group included.
pub const MAX_GROUPS: usize = 65;
/// The maximum number of groups in a network's life, including retired ones, whose IDs are never reused.
pub const MAX_GROUP_IDS: usize = 256;
/// The maximum number of followers that genesis may list.
pub const MAX_FOLLOWERS: usize = 1024;

/// The maximum size of the name of a validator, in bytes.
pub const MAX_NAME_BYTES: usize = 64;

/// A consensus engine.
#[derive(
    Clone,
    Copy,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Debug,
    BorshSerialize,
    BorshDeserialize,
    Serialize,
    Deserialize,
)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum EngineKind {
    /// Jolteon two-chain HotStuff.
    HotStuff,
    /// Practical Byzantine fault tolerance.
    Pbft,
    /// Raft, which tolerates only crash faults.
    Raft,
    /// Multi-Paxos, which tolerates only crash faults.
    Paxos,
    /// Primary-backup replication, with the root group as its view service. It tolerates only crash faults.
    #[serde(rename = "primary-backup")]
    PrimaryBackup,
}

impl EngineKind {
    /// All engines.
    pub const ALL: [EngineKind; 5] = [
        EngineKind::HotStuff,
        EngineKind::Pbft,
        EngineKind::Raft,
        EngineKind::Paxos,
        EngineKind::PrimaryBackup,
    ];

    /// The display name. It shows the fault model if the engine trusts its members, as in `raft (crash)`.
    pub fn label(self) -> String {
        match self.faults() {
            FaultModel::Byzantine => self.to_string(),
            faults => format!("{self} ({faults})"),
        }
    }

    /// The fault model.
    pub fn faults(self) -> FaultModel {
        match self {
            EngineKind::HotStuff | EngineKind::Pbft => FaultModel::Byzantine,
            EngineKind::Raft | EngineKind::Paxos => FaultModel::Crash,
            EngineKind::PrimaryBackup => FaultModel::Failover,
        }
    }

    /// The protocol version that introduced this engine.
    pub fn protocol(self) -> u32 {
        match self {
            EngineKind::HotStuff | EngineKind::Pbft | EngineKind::Raft => FIRST_PROTOCOL,
            EngineKind::Paxos | EngineKind::PrimaryBackup => FAILOVER_PROTOCOL,
        }
    }

    /// Whether this engine uses the root group as its view service. The root group cannot run such an engine itself.
    pub fn has_views(self) -> bool {
        self.faults() == FaultModel::Failover
    }

    /// The engine that the root group runs when `self` is requested for all groups. This is `self`, except that the
    /// root group cannot run primary-backup and runs Paxos instead.
    pub fn for_root(self) -> EngineKind {
        if self.has_views() { EngineKind::Paxos } else { self }
    }
}

impl fmt::Display for EngineKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            EngineKind::HotStuff => "hotstuff",
            EngineKind::Pbft => "pbft",
            EngineKind::Raft => "raft",
            EngineKind::Paxos => "paxos",
            EngineKind::PrimaryBackup => "primary-backup",
        })
    }
}

/// An unrecognized engine name.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("unknown engine {0:?}: expected hotstuff, pbft, raft, paxos or primary-backup")]
pub struct UnknownEngine(pub String);

impl FromStr for EngineKind {
    type Err = UnknownEngine;

    fn from_str(name: &str) -> Result<EngineKind, UnknownEngine> {
        let found = EngineKind::ALL.into_iter().find(|engine| engine.to_string() == name);
        found.ok_or_else(|| UnknownEngine(name.to_owned()))
    }
}

/// A validator. Every committee orders its members by their positions in the network's list of validators.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct GenesisValidator {
    /// A display name.
    pub name: String,
    /// Its key for signing votes and seals.
    #[serde(with = "hex32")]
    #[cfg_attr(feature = "schema", schemars(with = "PublicKey"))]
    pub key: PublicKey,
    /// Its network identity.
    #[serde(with = "hex32")]
    #[cfg_attr(feature = "schema", schemars(with = "NodeId"))]
    pub node: NodeId,
}

/// A group at genesis.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct GenesisGroup {
    /// The group.
    pub id: GroupId,
    /// Its engine.
    pub engine: EngineKind,
    /// The members, as ascending indexes into the list of validators. If omitted, all validators are members, as they
    /// always are in the root group.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub members: Option<Vec<u16>>,
}

impl GenesisGroup {
    /// A group of all validators.
    pub fn of_all(id: GroupId, engine: EngineKind) -> GenesisGroup {
        GenesisGroup { id, engine, members: None }
    }
}

/// An initial balance. Genesis is the only source of funds.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct GenesisBalance {
    /// The account.
    #[serde(with = "text")]
    #[cfg_attr(feature = "schema", schemars(with = "Account"))]
    pub account: Account,
    /// The amount, as a decimal string.
    #[serde(with = "text")]
    #[cfg_attr(feature = "schema", schemars(with = "crate::schema::Decimal"))]
    pub balance: u128,
}

/// The initial configuration of a network.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Genesis {
    /// A display name. Like every other field, it affects the chain id.
    pub name: String,
    /// The time of each group's block 0, in Unix milliseconds.
    pub time_ms: u64,
    /// Whether fault injection and development accounts are allowed.
    #[serde(default)]
    pub devnet: bool,
    /// Whether only listed nodes may connect: validators and followers. Crash-fault engines require it.
    #[serde(default)]
    pub permissioned: bool,
    /// All validators.
    pub validators: Vec<GenesisValidator>,
    /// The non-voting nodes that may connect to a permissioned network.
    #[serde(default, with = "hex32_list", skip_serializing_if = "Vec::is_empty")]
    #[cfg_attr(feature = "schema", schemars(with = "Vec<NodeId>"))]
    pub followers: Vec<NodeId>,
    /// The accounts that may change the configuration, and their approval threshold. Without operators, the
    /// configuration is immutable.
    #[serde(default, skip_serializing_if = "Operators::is_empty")]
    pub operators: Operators,
    /// All groups; group 0 is the root.
    pub groups: Vec<GenesisGroup>,
    /// All balances.
    pub balances: Vec<GenesisBalance>,
    /// The consensus parameters.
    #[serde(default)]
    pub parameters: Parameters,
}

/// Why a genesis is refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum GenesisError {
    /// Too few or too many validators.
    #[error("genesis lists {0} validators; expected 1 to {MAX_VALIDATORS}")]
    ValidatorCount(usize),
    /// A validator's name is longer than [`MAX_NAME_BYTES`].
    #[error("the validator name {0:?} is longer than {MAX_NAME_BYTES} bytes")]
    Name(String),
    /// A validator has a small-order key, such as all zeros, whose signatures anyone can forge.
    #[error("validator {0} has a small-order key, whose signatures anyone can forge: generate a new key")]
    NobodysKey(String),
    /// Two validators have the same key or node id.
    #[error("validators {0} and {1} share a key or a node id")]
    SharedKey(String, String),
    /// The follower list is too long, repeats a node, includes a validator, or is given for an open network.
    #[error("followers: {0}")]
    Followers(String),
    /// The groups are not numbered 0, 1, 2, ..., include no shard, or are too many.
    #[error(
        "groups must be numbered 0 (root), 1, 2, ... in order, with at least one shard and at most \
         {MAX_GROUPS} groups"
    )]
    Groups,
    /// A member list is empty, not strictly ascending, out of range, or given for the root group.
    #[error(
        "the members of group {0} must be a non-empty, ascending list of validator indexes, counted from 0; \
         the root group must list no members, because it includes all validators"
    )]
    Members(GroupId),
    /// The operators fail [`Operators::check`], for example with a duplicate account or an unreachable threshold.
    #[error("operators: {0}")]
    Operators(String),
    /// A group runs Raft in a network that is not permissioned.
    #[error(
        "group {0} runs raft, which does not tolerate Byzantine members: set \"permissioned\": true in genesis"
    )]
    RaftNeedsPermission(GroupId),
    /// An account is listed twice, or the sum of the balances overflows `u128`.
    #[error("{0}")]
    Balances(String),
    /// A parameter is out of range.
    #[error("parameter {0}")]
    Parameter(&'static str),
    /// A group runs a crash-fault engine other than Raft in a network that is not permissioned.
    #[error(
        "group {0} runs {1}, which does not tolerate Byzantine members: set \"permissioned\": true in genesis"
    )]
    NeedsPermission(GroupId, EngineKind),
    /// The root group is given an engine that depends on the root group to assign its views.
    #[error("the root group cannot run {0}, because it is that engine's view service: use paxos")]
    RootEngine(EngineKind),
}

impl Genesis {
    /// The chain's id: the hash of this genesis.
    pub fn chain(&self) -> ChainId {
        ChainId(sha256(&[b"witan genesis", &encode(self)]))
    }

    /// The engine of a group.
    pub fn engine(&self, group: GroupId) -> Option<EngineKind> {
        self.groups.iter().find(|entry| entry.id == group).map(|entry| entry.engine)
    }

    /// The protocol version at which the network starts: the oldest that supports every engine in this genesis.
    pub fn protocol(&self) -> u32 {
        self.groups.iter().map(|group| group.engine.protocol()).fold(FIRST_PROTOCOL, u32::max)
    }

    /// The groups that store user data, which are all groups except the root group.
    pub fn user_groups(&self) -> impl Iterator<Item = GroupId> {
        self.groups.iter().map(|group| group.id).filter(|id| *id != GroupId::ROOT)
    }

    /// The members of a group in its first epoch, in the order of its committee; none if there is no such group.
    pub fn members(&self, group: GroupId) -> Vec<&GenesisValidator> {
        let Some(group) = self.groups.iter().find(|entry| entry.id == group) else { return Vec::new() };
        match &group.members {
            None => self.validators.iter().collect(),
            Some(indices) => {
                indices.iter().filter_map(|index| self.validators.get(usize::from(*index))).collect()
            }
        }
    }

    /// The committee of a group in its first epoch.
    pub fn committee(&self, group: GroupId) -> Option<Committee> {
        let keys = self.members(group).into_iter().map(|validator| validator.key).collect();
        self.engine(group).map(|engine| Committee::new(keys, engine.faults()))
    }

    /// The nodes that may connect, or `None` if the network is open to all.
    pub fn admitted(&self) -> Option<Vec<NodeId>> {
        let listed = self.validators.iter().map(|validator| validator.node);
        self.permissioned.then(|| listed.chain(self.followers.iter().copied()).collect())
    }

    /// The base block of a group: height 0, no payload.
    pub fn base_header(&self, group: GroupId) -> Header {
        Header {
            chain: self.chain(),
            group,
            epoch: Epoch(1),
            height: 0,
            tag: 0,
            parent: BlockId::default(),
            proposer: ValidatorIndex(0),
            time_ms: self.time_ms,
            payload_root: Payload::default().root(),
        }
    }
}
