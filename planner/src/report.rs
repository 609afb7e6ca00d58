//! What one node knows of the membership and holds of each group. Nodes and the simulator both derive it here.

use std::collections::BTreeMap;
use witan_ledger::configuration::Roster;
use witan_ledger::directory::Validator;
use witan_ledger::snapshot::{acknowledged_count, channel_counts};
use witan_ledger::{Directory, Entry, Member, Store};
use witan_replica::GroupStatus;
use witan_types::codec::encode;
use witan_types::{
    BlockId, EngineKind, Epoch, GroupId, Hash, Height, Key, LogId, NEWEST_PROTOCOL, NodeId, PublicKey, sha256,
};

/// One node's report. Releases before protocol version 6 omit the keys, the clock and the recoveries.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Report {
    /// The node's name or URL, for messages.
    pub name: String,
    /// Its node ID.
    pub node: NodeId,
    /// The validator keys that it holds.
    pub keys: Option<Vec<PublicKey>>,
    /// Its clock, in Unix milliseconds.
    pub now_ms: Option<u64>,
    /// The base height and hash of each recovery in its sealed chain of the root group, oldest first.
    pub root_recoveries: Option<Vec<(Height, Hash)>>,
    /// The configuration version.
    pub version: u64,
    /// The validators, engines and protocol version that operators want.
    pub roster: Roster,
    /// The roster's validators, followed by the former identities that a running epoch still lists.
    pub validators: Vec<ValidatorReport>,
    /// The groups that are not retired, in ascending order.
    pub groups: Vec<GroupReport>,
}

/// A validator, as the reporting node sees it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ValidatorReport {
    /// Its name and keys.
    pub validator: Validator,
    /// The groups in whose latest epoch it has a seat.
    pub groups: Vec<GroupId>,
    /// Whether it is the reporting node or connected to it.
    pub connected: bool,
    /// Whether it votes in the root group.
    pub votes: bool,
    /// The newest protocol version that it supports, if it is connected.
    pub supported_protocol: Option<u32>,
}

/// A group's latest epoch, according to the node's copy of the root group.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct GroupReport {
    /// The group.
    pub group: GroupId,
    /// The epoch's number.
    pub epoch: Epoch,
    /// Its engine.
    pub engine: EngineKind,
    /// Its protocol version.
    pub protocol: u32,
    /// The names of its members, in committee order.
    pub members: Vec<String>,
    /// Whether it still waits for its first block.
    pub starting: bool,
    /// The joiners that have not enrolled.
    pub awaited: Vec<String>,
    /// Its generation.
    pub generation: u32,
    /// The lowest generation that a recovery of the group may start.
    pub min_generation: u32,
    /// The height of the block that it follows, if a recovery imposed it.
    pub recovered_at: Option<Height>,
    /// The node's replica, if it hosts the group.
    pub replica: Option<ReplicaReport>,
}

/// A node's replica of a group.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ReplicaReport {
    /// The epoch that it runs.
    pub epoch: Epoch,
    /// That epoch's engine.
    pub engine: EngineKind,
    /// Whether it has, or may have, sealed blocks that a recovery discarded.
    pub abandoned: bool,
    /// Whether a primary-backup shard cannot fail over, because it has no block since the root group's recovery.
    pub failover_frozen: bool,
    /// Why its remote signer does not sign, if so.
    pub signer_fault: Option<SignerFault>,
    /// The highest generation that it knows, including that of a recovery without a block.
    pub highest_generation: u32,
    /// The highest epoch that its log head or signing marker names. A restored ledger may be behind it.
    pub highest_epoch: Epoch,
    /// The node's part in the group.
    pub standing: Standing,
    /// The log ID that a new epoch must list, if it has a validator key.
    pub log: Option<LogId>,
    /// The reachable members that vote, including this node.
    pub voters: Vec<String>,
    /// Whether they make a quorum. A node without a vote repeats what members tell it.
    pub has_quorum: bool,
    /// Whether it has every block that its peers have reported as sealed.
    pub is_current: bool,
    /// The height of its latest executed block.
    pub height: Height,
    /// The height of its latest sealed block.
    pub sealed_height: Height,
    /// The ID of that block.
    pub sealed_block_id: BlockId,
    /// The epoch of that block. Releases before protocol version 6 omit it.
    pub sealed_epoch: Option<Epoch>,
    /// The number of transactions that later blocks ended.
    pub unsealed_transactions: usize,
    /// The channels that have carried messages.
    pub channels: Vec<Channel>,
}

/// Why a member gets no signatures from its remote signer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SignerFault {
    /// The signer is unreachable, or lacks the key.
    Unavailable,
    /// It has signed other statements in this epoch, or in a later one.
    Refusing,
}

/// A node's part in a group.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Standing {
    /// It is not a member.
    Follower,
    /// It becomes a member once it has caught up.
    Joining,
    /// It holds the listed log, but its engine has not started, or that log depends on a dropped block.
    Starting,
    /// It votes.
    Voting,
    /// It is a member without the listed log.
    Lost,
    /// It is such a member, and has asked for its vote back.
    Rejoining,
}

/// The message counts between a group and another.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Channel {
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
    pub pending: u64,
}

/// The state of a node from which its [`Report`] derives.
#[derive(Debug)]
pub struct Local<'a> {
    /// Its name.
    pub name: String,
    /// Its node ID.
    pub node: NodeId,
    /// Its clock, in Unix milliseconds.
    pub now_ms: u64,
    /// The configuration version.
    pub version: u64,
    /// Its directory.
    pub directory: &'a Directory,
    /// The status of its replica of the root group.
    pub root: &'a GroupStatus,
    /// The connected peers, each with the newest protocol version that it has announced.
    pub peers: &'a [(NodeId, Option<u32>)],
    /// Its replicas.
    pub replicas: BTreeMap<GroupId, ReplicaReport>,
}

impl Report {
    /// Derives a node's report.
    pub fn new(local: Local<'_>) -> Report {
        let Local { name, node, now_ms, version, directory, root, peers, mut replicas } = local;
        let validator = |it: &Validator| {
            let peer = peers.iter().find(|(peer, _)| *peer == it.node);
            let seats = directory.groups().filter(|(group, entry)| {
                entry.members.contains(it) && directory.serving_nodes(*group).contains(&it.node)
            });
            ValidatorReport {
                validator: it.clone(),
                groups: seats.map(|(group, _)| group).collect(),
                connected: peer.is_some() || it.node == node,
                votes: voters(root).any(|voter| voter == it),
                supported_protocol: peer
                    .and_then(|(_, protocol)| *protocol)
                    .or((it.node == node).then_some(NEWEST_PROTOCOL)),
            }
        };
        let sealed = replicas.get(&GroupId::ROOT).map_or(0, |it| it.sealed_height);
        let recoveries = directory.recoveries(GroupId::ROOT, Epoch(0)).map(|it| &it.certificate.recovery);
        let recoveries =
            recoveries.filter(|it| it.height < sealed).map(|it| (it.height, sha256(&[&encode(it)])));
        let groups = directory
            .groups()
            .filter_map(|(group, _)| GroupReport::new(directory, group, replicas.remove(&group)));
        Report {
            name,
            node,
            keys: Some(root.keys.clone()),
            now_ms: Some(now_ms.max(root.tip.time_ms)),
            root_recoveries: Some(recoveries.collect()),
            version,
            roster: directory.roster().clone(),
            validators: directory.validators().iter().map(validator).collect(),
            groups: groups.collect(),
        }
    }

    /// One group, unless it is unknown or retired.
    pub fn group(&self, group: GroupId) -> Option<&GroupReport> {
        self.groups.iter().find(|entry| entry.group == group)
    }

    /// The node's replica of a group.
    pub fn replica(&self, group: GroupId) -> Option<&ReplicaReport> {
        self.group(group)?.replica.as_ref()
    }

    /// Whether the roster lists this identity. Otherwise it is leaving.
    pub fn is_planned(&self, validator: &Validator) -> bool {
        self.roster.validators.iter().any(|member| Validator::from(member) == *validator)
    }

    /// Whether the node's release implements generations.
    pub fn supports_generations(&self) -> bool {
        self.keys.is_some()
    }

    /// Whether `names` has a name under which a node is a validator.
    pub(crate) fn is_named(&self, node: NodeId, names: &[String]) -> bool {
        self.validators.iter().any(|it| it.validator.node == node && names.contains(&it.validator.name))
    }
}

impl GroupReport {
    fn new(directory: &Directory, group: GroupId, replica: Option<ReplicaReport>) -> Option<GroupReport> {
        let record = directory.record(group)?;
        let latest = &directory.seated(&record.terms).record;
        Some(GroupReport {
            group,
            epoch: latest.epoch,
            engine: latest.engine,
            protocol: record.terms.protocol,
            members: latest.members.iter().map(|member| Validator::from(member).name).collect(),
            starting: !record.is_open,
            awaited: awaited(directory, group),
            generation: directory.generation(group),
            min_generation: directory.min_generation(group),
            recovered_at: directory.imposed(group, latest.epoch).map(|imposed| imposed.recovery().height),
            replica,
        })
    }
}

/// Reads a reserved entry as of some block.
type Records<'a> = &'a dyn Fn(&Key) -> Option<Entry>;

impl ReplicaReport {
    /// Derives a replica's report, or `None` if its store is empty. The last argument is the store's sealed height, with the
    /// reserved entries as of that block.
    pub fn new(
        status: &GroupStatus,
        directory: &Directory,
        store: &dyn Store,
        (sealed_height, sealed_records): (Height, Records<'_>),
    ) -> Option<ReplicaReport> {
        let (height, sealed) = (store.tip()?, store.outcome(sealed_height)?);
        let channel = |(group, _)| {
            let (sent, sealed_consumed) = channel_counts(sealed_records, group);
            let consumed = channel_counts(|key| store.entry(key), group).1;
            // A running group consumes these with its next block, which may be the one that approves the recovery.
            let waiting = |counts: &BTreeMap<GroupId, u64>| {
                counts.get(&group).copied().filter(|_| status.has_quorum).unwrap_or(0)
            };
            let pending = waiting(&status.waiting_messages).saturating_sub(consumed);
            let acknowledged =
                acknowledged_count(|key| store.entry(key), group).max(waiting(&status.waiting_acks));
            (sent > 0 || consumed > 0 || pending > 0).then_some(Channel {
                group,
                sent,
                consumed,
                sealed_consumed,
                acknowledged,
                pending,
            })
        };
        let unsealed = sealed_height.saturating_add(1)..=height;
        Some(ReplicaReport {
            epoch: status.epoch.epoch,
            engine: status.engine,
            abandoned: status.abandoned.is_some(),
            failover_frozen: status.engine.has_views() && !directory.may_fail_over(&status.tip),
            signer_fault: status.lacks_signer.then_some(if status.is_refused {
                SignerFault::Refusing
            } else {
                SignerFault::Unavailable
            }),
            highest_generation: status.generation,
            highest_epoch: status.highest_epoch.max(status.epoch.epoch),
            standing: Standing::of(status),
            log: status.log,
            voters: voters(status).map(|voter| voter.name.clone()).collect(),
            has_quorum: status.has_quorum,
            is_current: status.sealed >= status.sealed_elsewhere,
            height,
            sealed_height,
            sealed_block_id: sealed.block_id,
            sealed_epoch: Some(sealed.epoch),
            unsealed_transactions: unsealed.map(|it| store.expiries(it).len()).sum(),
            channels: directory.groups().filter_map(channel).collect(),
        })
    }
}

impl Standing {
    /// The standing of a replica.
    pub fn of(status: &GroupStatus) -> Standing {
        match status.standing {
            witan_replica::Standing::Follower => Standing::Follower,
            witan_replica::Standing::Joining => Standing::Joining,
            witan_replica::Standing::Voter if status.consensus.is_some() && !status.has_outdated_log => {
                Standing::Voting
            }
            witan_replica::Standing::Voter => Standing::Starting,
            witan_replica::Standing::Lost => Standing::Lost,
            witan_replica::Standing::Rejoining => Standing::Rejoining,
        }
    }

    /// Whether the node is a member with an unbroken log.
    pub(crate) fn has_log(self) -> bool {
        matches!(self, Standing::Starting | Standing::Voting)
    }
}

/// The names of a group's joiners that have not enrolled.
fn awaited(directory: &Directory, group: GroupId) -> Vec<String> {
    let is_awaited = |member: &&Member| directory.next_log(group, member).is_none();
    directory.roster().members(group).filter(is_awaited).map(|member| Validator::from(member).name).collect()
}

fn voters(status: &GroupStatus) -> impl Iterator<Item = &Validator> {
    status.connected_validators.iter().filter_map(|index| status.epoch.members.get(index.at()))
}
