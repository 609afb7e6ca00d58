//! What the node must be able to do for its users' subscriptions: say how far its chains are, and read them block by block.

use crate::error::RpcError;
use crate::server::Lineage;
use crate::view::Incarnation;
use crate::view::{
    AccountTransaction, ContractEvent, HandoffView, Position, ReadPoint, ScanItem, TxStatusView,
};
use std::collections::BTreeMap;
use tokio::sync::watch;
use witan_types::{Account, GroupId, Height, Key, TxId};

/// The newest height of each group that has one.
pub type Heights = BTreeMap<GroupId, Height>;

/// Some of what happened in one block.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NewsSlice<T> {
    /// What happened, in order.
    pub items: Vec<T>,
    /// Whether more happened in the block, after `items`.
    pub more: bool,
    /// Which block.
    pub at: ReadPoint,
}

/// The node behind the subscriptions. Reads are of what is flushed; none may make consensus wait.
///
/// A group, block or height that is not there is an error as for [`Backend`](crate::server::Backend).
pub trait Followed: Send + Sync + 'static {
    /// The newest flushed height of this group, or of each group that the node hosts.
    ///
    /// # Errors
    /// If the node does not host the group.
    fn heads(&self, group: Option<GroupId>) -> Result<Heights, RpcError>;

    /// Succeeds if the node hosts all groups of the network.
    ///
    /// # Errors
    /// [`RpcError::NotHosted`] with one that it does not host.
    fn hosts_all(&self) -> Result<(), RpcError>;

    /// The newest flushed heights, and their changes. Groups that had no block since the node started may be missing.
    fn committed(&self) -> watch::Receiver<Heights>;

    /// The newest sealed heights, and their changes. Groups that had no seal since the node started may be missing.
    fn sealed(&self) -> watch::Receiver<Heights>;

    /// How a transaction stands by what the node's own blocks say; none if they say nothing. Cheap.
    fn traced(&self, id: &TxId) -> Option<TxStatusView>;

    /// The transactions which the block at `height` decided, and which `account` signed or which transfer to it; all but the
    /// first `skip`.
    ///
    /// # Errors
    /// If the block is not there, or is older than what the node can tell this of.
    fn decided_for(
        &self,
        account: &Account,
        group: GroupId,
        height: Height,
        skip: u32,
    ) -> Result<NewsSlice<AccountTransaction>, RpcError>;

    /// The keys with this prefix that the block at `height` changed, ascending, each as the block left it; all but the first
    /// `skip`.
    ///
    /// # Errors
    /// If the block is not there, or is older than what the node can tell this of.
    fn changed(
        &self,
        prefix: &[u8],
        group: GroupId,
        height: Height,
        skip: u32,
    ) -> Result<NewsSlice<ScanItem>, RpcError>;

    /// Like [`Followed::changed`], with expiries, and with the previous values if `with_previous`.
    ///
    /// # Errors
    /// As [`Followed::changed`], or if the state before the block is pruned.
    fn changed_keys(
        &self,
        prefix: &[u8],
        from: Position,
        with_previous: bool,
    ) -> Result<NewsSlice<ChangedKey>, RpcError> {
        if with_previous {
            return Err(RpcError::Unsupported { what: "previous values".into() });
        }
        let NewsSlice { items, more, at } = self.changed(prefix, from.group, from.height, from.index)?;
        let items =
            items.into_iter().map(|item| ChangedKey { item, previous: None, has_expired: false }).collect();
        Ok(NewsSlice { items, more, at })
    }

    /// A contract's events in the transactions that one block decided, from a position in that block on.
    ///
    /// # Errors
    /// As [`Followed::decided_for`].
    fn emitted(&self, _contract: &Account, _from: Position) -> Result<NewsSlice<ContractEvent>, RpcError> {
        Err(RpcError::Unsupported { what: "contracts".into() })
    }

    /// Whether a group was added after genesis.
    fn is_added(&self, _group: GroupId) -> bool {
        false
    }

    /// The heights of other groups whose changes precede those of the block at `height`, because slots came from there.
    fn precursors(&self, _group: GroupId, _height: Height) -> Vec<(GroupId, Height)> {
        Vec::new()
    }

    /// Every shard that this node knows, hosted or not, in ascending order.
    fn shard_histories(&self) -> Vec<ShardHistory> {
        let shards =
            self.heads(None).unwrap_or_default().into_iter().filter(|(group, _)| *group != GroupId::ROOT);
        shards.map(|(group, tip)| ShardHistory::running(group, self.is_added(group), tip)).collect()
    }

    /// If a group served no slots in the block at `height`: the next block that may change a key.
    fn next_with_slots(&self, _group: GroupId, _height: Height) -> Option<Height> {
        None
    }

    /// The height up to which a group's blocks are sealed.
    fn sealed_height(&self, _group: GroupId) -> Height {
        Height::MAX
    }

    /// The generations of a group, hosted or not. `None` if it does not exist; IDs have no gaps.
    fn lineage(&self, group: GroupId) -> Option<Lineage> {
        self.heads(None).ok()?.keys().any(|hosted| *hosted >= group).then(Lineage::default)
    }

    /// The run of the local network that this node belongs to.
    fn incarnation(&self) -> Option<Incarnation> {
        None
    }

    /// Whether the node is caught up with a quorum of the root group, and so knows every recovery.
    fn is_current(&self) -> bool {
        true
    }

    /// The hosted shards whose tips are not their current state, because this node has yet to catch up.
    fn catching_up(&self) -> Vec<GroupId> {
        Vec::new()
    }

    /// Whether state sync is about to replace the group's ledger, and so to skip the blocks after its tip.
    fn will_skip_blocks(&self, _group: GroupId) -> bool {
        false
    }

    /// Whether the node is out of touch with the quorum of this shard or of the root group.
    fn is_out_of_touch(&self, _shard: GroupId) -> bool {
        false
    }

    /// The shard that owns a key now, if slots can move.
    fn owner(&self, _key: &Key) -> Option<GroupId> {
        None
    }

    /// The shard that owned a key at genesis.
    fn first_owner(&self, _key: &Key) -> GroupId {
        GroupId(1)
    }

    /// The handoffs of a hosted shard at or above a height, in any order.
    fn handoffs(&self, _group: GroupId, _from: Height) -> Vec<HandoffView> {
        Vec::new()
    }
}

/// What a node knows of a shard, which decides whether a subscription can do without its blocks.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ShardHistory {
    /// The shard.
    pub group: GroupId,
    /// Whether it was added after genesis.
    pub is_added: bool,
    /// Whether it is retired. If it is hosted too, `tip` covers all its departures.
    pub is_retired: bool,
    /// Its newest block on this node, or why the node cannot read it.
    pub tip: Result<Height, RpcError>,
    /// The completed moves of its slots to other shards, by ascending ID.
    pub departures: Vec<Departure>,
}

impl ShardHistory {
    pub(crate) fn running(group: GroupId, is_added: bool, tip: Height) -> ShardHistory {
        ShardHistory { group, is_added, is_retired: false, tip: Ok(tip), departures: Vec::new() }
    }

    /// For a shard without slots: whether it ever had any.
    pub(crate) fn had_slots(&self) -> bool {
        !self.departures.is_empty()
    }
}

/// A completed move of slots out of a shard.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Departure {
    /// The shard that received them.
    pub target: GroupId,
    /// The target's block after which it held them, if this node has executed it.
    pub arrived_at: Option<Height>,
    /// The source's block that froze them, once this node's replica of the source has handed them off.
    pub frozen_at: Option<Height>,
}

/// A key that a block changed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ChangedKey {
    /// The key as the block left it.
    pub item: ScanItem,
    /// The key before the block, if requested.
    pub previous: Option<ScanItem>,
    /// Whether the block removed it because its TTL had ended.
    pub has_expired: bool,
}
