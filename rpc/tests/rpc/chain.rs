//! A chain that grows while others follow it.

use crate::support::{FakeNode, TIP, put, secret};
use std::collections::BTreeMap;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use tokio::sync::watch;
use witan_rpc::server::{Followed, Heights, Lineage, NewsSlice, ShardHistory};
use witan_rpc::*;
use witan_types::*;

/// Bytes of the values under the keys that start with "big/".
pub const BIG: usize = 60_000;
/// Keys that each block changes under "key/".
pub const KEYS: u32 = 5;
/// A key whose value is no text.
pub const RAW: &str = "raw";
/// News that are read of a block at a time, so that blocks are read in parts.
const AT_ONCE: usize = 2;

/// What followers see of the fake node.
pub struct FakeChain {
    pub committed: watch::Sender<Heights>,
    pub sealed: watch::Sender<Heights>,
    pub statuses: Mutex<BTreeMap<TxId, TxStatusView>>,
    pub view: AtomicU64,
    /// The oldest block whose changes are kept.
    pub floor: AtomicU64,
    pub lineage: Mutex<Lineage>,
    /// Whether the transactions concern every account.
    pub pays_all: AtomicBool,
    /// Whether a recovery happens while the next consistent scan waits for its cut.
    pub recovers_in_scan: AtomicBool,
    pub fetches_state: AtomicBool,
    pub catches_up: AtomicBool,
    /// The shards that the node knows but does not host.
    pub other_shards: Mutex<Vec<ShardHistory>>,
}

impl Default for FakeChain {
    fn default() -> Self {
        FakeChain {
            committed: watch::Sender::new(Heights::new()),
            sealed: watch::Sender::new(Heights::new()),
            statuses: Mutex::default(),
            view: AtomicU64::new(40),
            floor: AtomicU64::new(0),
            pays_all: AtomicBool::new(false),
            recovers_in_scan: AtomicBool::new(false),
            fetches_state: AtomicBool::new(false),
            catches_up: AtomicBool::new(false),
            lineage: Mutex::default(),
            other_shards: Mutex::default(),
        }
    }
}

impl FakeChain {
    pub fn tip(&self) -> Height {
        self.committed.borrow().get(&GroupId(1)).copied().unwrap_or(TIP)
    }

    pub fn grow_to(&self, tip: Height) {
        self.committed.send_modify(|heights| {
            heights.insert(GroupId(1), tip);
        });
    }

    /// Records a recovery that keeps the blocks up to `kept`.
    pub fn recover(&self, kept: Height) {
        let recoveries = &mut self.lineage.lock().unwrap().recoveries;
        recoveries.push((kept, format!("{}-a", recoveries.len() + 1).parse().unwrap()));
    }

    /// A block says how a transaction stands.
    pub fn tell(&self, status: TxStatusView) {
        self.statuses.lock().unwrap().insert(status.tx_id, status);
        self.grow_to(self.tip() + 1);
    }
}

/// The transactions of the tests' account that a block of the fake chain decided.
pub fn decided_at(height: Height) -> Vec<TxId> {
    (0..3).map(|salt| put("key", &height.to_be_bytes(), salt).id()).collect()
}

/// Some of a list, with whether there is more.
fn slice<T>(all: Vec<T>, skip: u32, at: ReadPoint) -> NewsSlice<T> {
    let more = all.len() > skip as usize + AT_ONCE;
    NewsSlice { items: all.into_iter().skip(skip as usize).take(AT_ONCE).collect(), more, at }
}

impl Followed for FakeNode {
    fn incarnation(&self) -> Option<witan_rpc::view::Incarnation> {
        self.incarnation
    }

    fn heads(&self, group: Option<GroupId>) -> Result<Heights, RpcError> {
        group.map_or(Ok(()), |group| self.group(group))?;
        Ok([(GroupId(1), self.chain.tip())].into())
    }

    fn shard_histories(&self) -> Vec<ShardHistory> {
        let heads =
            self.heads(None).unwrap_or_default().into_iter().filter(|(group, _)| *group != GroupId::ROOT);
        let hosted = heads.map(|(group, tip)| ShardHistory {
            group,
            is_added: false,
            is_retired: false,
            tip: Ok(tip),
            departures: Vec::new(),
        });
        hosted.chain(self.chain.other_shards.lock().unwrap().clone()).collect()
    }

    fn catching_up(&self) -> Vec<GroupId> {
        self.chain.catches_up.load(Ordering::Relaxed).then_some(GroupId(1)).into_iter().collect()
    }

    fn will_skip_blocks(&self, _group: GroupId) -> bool {
        self.chain.fetches_state.load(Ordering::Relaxed)
    }

    fn hosts_all(&self) -> Result<(), RpcError> {
        Ok(())
    }

    fn committed(&self) -> watch::Receiver<Heights> {
        self.chain.committed.subscribe()
    }

    fn sealed(&self) -> watch::Receiver<Heights> {
        self.chain.sealed.subscribe()
    }

    fn sealed_height(&self, group: GroupId) -> Height {
        self.chain.sealed.borrow().get(&group).copied().unwrap_or(self.chain.tip())
    }

    fn lineage(&self, group: GroupId) -> Option<Lineage> {
        [Lineage::default(), self.chain.lineage.lock().unwrap().clone()].into_iter().nth(group.0 as usize)
    }

    fn traced(&self, id: &TxId) -> Option<TxStatusView> {
        self.chain.statuses.lock().unwrap().get(id).cloned()
    }

    fn decided_for(
        &self,
        account: &Account,
        group: GroupId,
        height: Height,
        skip: u32,
    ) -> Result<NewsSlice<AccountTransaction>, RpcError> {
        let at = self.point(At::Height(height))?;
        let signer = Account(secret().public());
        let mine = if *account == signer || self.chain.pays_all.load(Ordering::Relaxed) {
            decided_at(height)
        } else {
            Vec::new()
        };
        let item = |tx_id| AccountTransaction {
            tx_id,
            status: TransactionState::Failed,
            reason: Some("CHECK_FAILED".into()),
            signer,
            group,
            height,
            block_id: at.block_id,
            next: Position { group, height, index: 0 },
            generation: None,
        };
        Ok(slice(mine.into_iter().map(item).collect(), skip, at))
    }

    /// Each block counts up some keys, deletes one, and writes a big one and one that is no text.
    fn changed(
        &self,
        prefix: &[u8],
        _: GroupId,
        height: Height,
        skip: u32,
    ) -> Result<NewsSlice<ScanItem>, RpcError> {
        let at = self.point(At::Height(height))?;
        let oldest_height = self.chain.floor.load(Ordering::Relaxed);
        if height < oldest_height {
            return Err(RpcError::Pruned { oldest_height });
        }
        let number = i128::from(height);
        let counters = (1..KEYS).map(|key| (format!("key/{key}"), Some(ValueView::Counter(number))));
        let bytes = |bytes: Vec<u8>| Some(ValueView::Bytes(bytes.into()));
        let all =
            [("big/".into(), bytes(vec![7; BIG])), (RAW.into(), bytes(vec![0xff])), ("key/0".into(), None)];
        let all = all.into_iter().chain(counters).filter(|(key, _)| key.as_bytes().starts_with(prefix));
        let item = |(key, value): (String, Option<ValueView>)| {
            let version = if value.is_some() { u128::from(height) } else { 0 };
            ScanItem {
                key: key.as_bytes().into(),
                value,
                version,
                encoding: None,
                expires_at_ms: None,
                provisional: false,
            }
        };
        Ok(slice(all.map(item).collect(), skip, at))
    }
}
