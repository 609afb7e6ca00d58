//! Subscriptions that read chains: blocks, the transactions of an account, changes of state.

use super::cursors::{Cursors, Subject, block};
use super::pages::{Page, Reading};
use super::{End, Job, Open, Outlet};
use crate::encoding::Encoding;
use crate::error::RpcError;
use crate::parameter::{At, Since, TransactionDetail};
use crate::server::followed::{Heights, ShardHistory};
use crate::server::handlers::{Service, read_prefix};
use crate::subscriptions::progress::Progress;
use crate::subscriptions::{SubscribeBlocks, SubscribeChanges};
use crate::view::{Position, ReadPoint};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until};
use witan_types::{GroupId, Height};

/// How often a subscription reports its progress and rereads the shards.
const REVIEW_INTERVAL: Duration = Duration::from_millis(500);
/// Progress keeps positions at one node's tips, so the next node gets this long to reach them.
const CATCH_UP_TIME: Duration = Duration::from_secs(1);
const CATCH_UP_POLL: Duration = Duration::from_millis(50);

/// A subscription that reads some chains from a position in each.
pub(super) struct Chains {
    service: Arc<Service>,
    reading: Reading,
    encoding: Option<Encoding>,
    reports_progress: bool,
    cursors: Cursors,
    /// The positions that the subscriber holds once it has read all notifications.
    delivered: BTreeMap<GroupId, Position>,
    /// The latest block that each cursor has reached, which a recovery may discard.
    reached: BTreeMap<GroupId, ReadPoint>,
    heads: Heights,
    shards: Vec<ShardHistory>,
    committed: watch::Receiver<Heights>,
}

impl Open for SubscribeBlocks {
    async fn open(self, service: &Arc<Service>, progress: bool) -> Result<Job, RpcError> {
        let reading = Reading::Blocks(self.txs.unwrap_or_default());
        Chains::open(service, reading, (self.group, self.since), self.encoding, progress).await
    }
}

impl Open for SubscribeChanges {
    async fn open(self, service: &Arc<Service>, progress: bool) -> Result<Job, RpcError> {
        let prefix = read_prefix("prefix", &self.prefix, self.encoding.unwrap_or_default())?;
        let reading = Reading::State { prefix, with_previous: self.previous == Some(true) };
        Chains::open(service, reading, (self.group, self.since), self.encoding, progress).await
    }
}

impl Chains {
    /// Finds its position in each chain, and whether the first blocks can be read there.
    pub(super) async fn open(
        service: &Arc<Service>,
        reading: Reading,
        (group, since): (Option<GroupId>, Option<Since>),
        encoding: Option<Encoding>,
        reports_progress: bool,
    ) -> Result<Job, RpcError> {
        let (backend, subject) = (&service.backend, reading.subject());
        // Subscribed before looking, so that no block comes unseen in between.
        let committed = backend.committed();
        let lists_end = matches!(&since, Some(Since::Positions(all)) if all.iter().any(Position::is_end));
        let deadline = Instant::now() + CATCH_UP_TIME;
        let (cursors, heads, shards) = loop {
            let heads = match backend.heads(group) {
                Err(RpcError::NotHosted { .. }) if lists_end => Heights::new(),
                heads => heads?,
            };
            let shards = backend.shard_histories();
            if group.is_none() && subject != Subject::Blocks {
                backend.hosts_all()?;
            }
            match Cursors::open(subject, (group, since.clone()), &heads, &shards) {
                Err(error) if reports_progress && error.retryable() && Instant::now() < deadline => {}
                cursors => break (cursors?, heads, shards),
            }
            sleep(CATCH_UP_POLL).await;
        };
        if reports_progress {
            cursors.require_no_unseen_recovery(&shards)?;
        }
        let mut chains = Chains {
            service: Arc::clone(service),
            reading,
            encoding,
            reports_progress,
            delivered: cursors.all().map(|position| (position.group, position)).collect(),
            cursors,
            reached: BTreeMap::new(),
            heads,
            shards,
            committed,
        };
        for position in chains.cursors.readable() {
            let Position { group, height, index } = position;
            if height <= chains.tip(group) {
                chains.read(position).await?;
            }
            let height = height.saturating_sub(Height::from(index == 0));
            if height > backend.sealed_height(group)
                && let Ok(last) = backend.block(group, At::Height(height), TransactionDetail::None).await
            {
                chains.reached.insert(group, ReadPoint { group, height, block_id: last.block_id });
            }
        }
        Ok(Job::Chains(Box::new(chains)))
    }

    /// The value of `from` that resumes after the notifications sent so far.
    pub(super) fn positions(&self) -> Vec<Position> {
        let resumable = |cursor: Position| match (cursor.is_end(), self.reports_progress) {
            (true, true) => Some(cursor),
            // A released client may take its positions to a released node, which knows no ends.
            (true, false) => (cursor.height > 0).then_some(block(cursor.group, cursor.height)),
            (false, _) => {
                // A recovery may replace an unsealed block with one that has events.
                let unsealed = self.service.backend.sealed_height(cursor.group).saturating_add(1);
                let safe = std::cmp::min_by_key(cursor, block(cursor.group, unsealed), order);
                self.delivered.get(&cursor.group).copied().into_iter().chain([safe]).max_by_key(order)
            }
        };
        self.cursors.all().filter_map(resumable).collect()
    }

    /// The newest height known of a group.
    fn tip(&self, group: GroupId) -> Height {
        let newest = |heights: &Heights| heights.get(&group).copied().unwrap_or(0);
        newest(&self.heads).max(newest(&self.committed.borrow()))
    }

    /// Sends what there is, block by block and in each group in turn, then waits for more.
    pub(super) async fn run(&mut self, outlet: &mut Outlet) -> Result<(), End> {
        if self.reports_progress {
            self.report(self.positions(), outlet).await?;
        }
        let (mut due, mut reviewed) = (Instant::now() + REVIEW_INTERVAL, None);
        // Blocks without events send nothing, so a failed send cannot be relied on to end the loop.
        while !outlet.is_gone() {
            let running = self.committed.borrow_and_update().len();
            let topology = Some((self.tip(GroupId::ROOT), running));
            let is_due = Instant::now() >= due;
            if is_due {
                due = Instant::now() + REVIEW_INTERVAL;
            }
            if is_due || topology != reviewed {
                reviewed = topology;
                self.review().map_err(End::Failed)?;
            }
            self.cursors.reconcile(&self.shards).map_err(End::Failed)?;
            if self.reports_progress && (is_due || self.has_unreported_shards()) {
                let positions = self.positions();
                if !positions.iter().eq(self.delivered.values()) {
                    self.report(positions, outlet).await?;
                }
            }
            let mut is_idle = true;
            for position in self.cursors.readable() {
                is_idle &= !self.send_page(position, outlet).await?;
            }
            if is_idle {
                tokio::select! {
                    () = outlet.gone() => return Err(End::Gone),
                    () = sleep_until(due) => {}
                    changed = self.committed.changed() => changed.map_err(|_| End::Gone)?,
                }
            }
        }
        Err(End::Gone)
    }

    /// Rereads the shards. Fails if keys move to one that this node does not host.
    fn review(&mut self) -> Result<(), RpcError> {
        self.shards = self.service.backend.shard_histories();
        self.heads.extend(self.shards.iter().filter_map(|it| Some((it.group, *it.tip.as_ref().ok()?))));
        for position in self.cursors.readable() {
            self.rewind_if_recovered(position.group)?;
        }
        if self.cursors.needs_all() { self.service.backend.hosts_all() } else { Ok(()) }
    }

    /// Returns whether it went back to the first block that a recovery replaced. Fails if the subscriber is beyond it.
    fn rewind_if_recovered(&mut self, group: GroupId) -> Result<bool, RpcError> {
        let discarded = self.reached.get(&group).and_then(|at| self.service.backend.discarded_from(*at));
        let Some(height) = discarded else { return Ok(false) };
        let first = block(group, height);
        self.reached.remove(&group);
        self.cursors.set(first);
        if self.delivered.get(&group).is_some_and(|position| order(position) > order(&first)) {
            self.delivered.insert(group, first);
            // The Python client recognizes these words.
            return Err(RpcError::not_found(format!(
                "block {height} of group {group}, which a recovery discarded,"
            )));
        }
        Ok(true)
    }

    /// Whether a shard has started or ended since the last report. The subscriber must learn that before later events.
    fn has_unreported_shards(&self) -> bool {
        self.cursors.all().any(|it| self.delivered.get(&it.group).map(Position::is_end) != Some(it.is_end()))
    }

    async fn report(&mut self, positions: Vec<Position>, outlet: &mut Outlet) -> Result<(), End> {
        outlet.begin_turn().await?;
        self.delivered.extend(positions.iter().map(|position| (position.group, *position)));
        outlet.send(&Progress::Progress { positions }).await?;
        outlet.settle().await?;
        outlet.end_turn();
        Ok(())
    }

    /// Sends the next events of a group. Returns whether its cursor moved.
    async fn send_page(&mut self, position: Position, outlet: &mut Outlet) -> Result<bool, End> {
        let group = position.group;
        if position.height > self.tip(group)
            || self.awaits_former_owner(position)
            || self.awaits_root(position)
        {
            return Ok(false);
        }
        outlet.begin_turn().await?;
        let page = self.read(position).await.map_err(End::Failed)?;
        // After the read, since the ledger may be rewound during it.
        let is_rewound = self.rewind_if_recovered(group).map_err(End::Failed)?;
        let Some(page) = page.filter(|_| !is_rewound) else {
            outlet.end_turn();
            return Ok(is_rewound);
        };
        self.reached.extend(page.at.map(|at| (group, at)));
        for (news, next) in page.news {
            outlet.send(&news).await?;
            self.cursors.set(next);
            self.delivered.insert(group, next);
            outlet.settle().await?;
        }
        outlet.end_turn();
        self.cursors.set(page.next);
        Ok(true)
    }

    /// Whether a block's changes must wait, so that those of a moved key stay in order.
    fn awaits_former_owner(&self, Position { group, height, .. }: Position) -> bool {
        let is_unread = |(source, frozen_at): (GroupId, Height)| self.cursors.is_before(source, frozen_at);
        self.reading.subject() == Subject::State
            && self.service.backend.precursors(group, height).into_iter().any(is_unread)
    }

    /// Whether a block after a recovery must wait until the subscriber's position in the root group shows that recovery.
    fn awaits_root(&self, Position { group, height, .. }: Position) -> bool {
        let root = self.delivered.get(&GroupId::ROOT).filter(|_| self.reports_progress);
        let shard = self.shards.iter().find(|it| it.group == group);
        let next = block(group, height.saturating_add(1));
        shard.zip(root).is_some_and(|(shard, root)| shard.is_past_unseen_recovery(next, *root))
    }

    /// `None` if the group was rewound or closed since the last review. The next review decides what follows.
    async fn read(&self, position: Position) -> Result<Option<Page>, RpcError> {
        match self.reading.read(&self.service, position, self.encoding).await {
            Err(RpcError::FutureHeight { .. } | RpcError::NotHosted { .. }) => Ok(None),
            page => page.map(Some),
        }
    }
}

fn order(position: &Position) -> (Height, u32) {
    (position.height, position.index)
}
