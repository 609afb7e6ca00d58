//! Subscriptions that read chains: blocks, the transactions of an account, a contract's events, changes of state.

use super::cursors::{Cursors, Subject, block, listed};
use super::pages::{Page, Reading};
use super::vacancies::complete_positions;
use super::{End, Job, Open, Outlet};
use crate::encoding::Encoding;
use crate::error::{NotReady, RpcError};
use crate::parameter::Since;
use crate::server::backend::followed::{Heights, ShardHistory};
use crate::server::handlers::{Service, read_prefix};
use crate::server::lineage::{Lineages, last_read};
use crate::subscriptions::progress::Progress;
use crate::subscriptions::{SubscribeBlocks, SubscribeChanges, SubscribeEvents};
use crate::view::{Bookmark, Position};
use std::collections::{BTreeMap, BTreeSet};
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
    /// The chains that `cursors` and `delivered` refer to.
    lineages: Lineages,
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

impl Open for SubscribeEvents {
    async fn open(self, service: &Arc<Service>, progress: bool) -> Result<Job, RpcError> {
        let reading = Reading::Events(self.contract.0);
        Chains::open(service, reading, (self.group, self.since), self.encoding, progress).await
    }
}

/// A subscription without a position starts at the tip. In a shard that is catching up, old changes would pass for new.
async fn await_current_tips(service: &Service, group: Option<GroupId>) -> Result<(), RpcError> {
    let deadline = Instant::now() + CATCH_UP_TIME;
    let lagging =
        || service.backend.catching_up().into_iter().find(|it| group.is_none_or(|group| group == *it));
    while let Some(shard) = lagging() {
        if Instant::now() >= deadline {
            let detail = format!("the node is catching up with shard {shard}");
            return Err(RpcError::NotReady { reason: NotReady::Syncing, detail });
        }
        sleep(CATCH_UP_POLL).await;
    }
    Ok(())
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
        if since.is_none() && subject != Subject::Blocks {
            await_current_tips(service, group).await?;
        }
        // Subscribed before looking, so that no block comes unseen in between.
        let committed = backend.committed();
        let given = listed(group, since.as_ref())?;
        let lists_end = given.iter().any(|it| it.position().is_end());
        let locate = || -> Result<_, RpcError> {
            let lineages = Lineages::read(backend.as_ref());
            // First, because an abandoned position may be above the tip or in a shard that no longer exists.
            lineages.check_all(&given)?;
            let heads = match backend.heads(group) {
                Err(RpcError::NotHosted { .. }) if lists_end => Heights::new(),
                heads => heads?,
            };
            let shards = backend.shard_histories();
            if group.is_none() && subject != Subject::Blocks {
                backend.hosts_all()?;
            }
            let since = match &since {
                Some(_) if group.is_none() && subject == Subject::State => {
                    Some(Since::Bookmarks(complete_positions(&given, &shards, backend.as_ref())?))
                }
                since => since.clone(),
            };
            Ok((Cursors::open(subject, (group, since), &heads, &shards)?, lineages, heads, shards))
        };
        let deadline = Instant::now() + CATCH_UP_TIME;
        let (cursors, lineages, heads, shards) = loop {
            match locate() {
                Err(error) if reports_progress && error.retryable() && Instant::now() < deadline => {}
                located => break located?,
            }
            sleep(CATCH_UP_POLL).await;
        };
        let mut chains = Chains {
            service: Arc::clone(service),
            reading,
            encoding,
            reports_progress,
            delivered: cursors.all().map(|position| (position.group, position)).collect(),
            cursors,
            lineages,
            heads,
            shards,
            committed,
        };
        chains.follow_recoveries()?;
        for position in chains.cursors.readable() {
            if position.height <= chains.tip(position.group) {
                chains.read(position).await?;
            } else if backend.will_skip_blocks(position.group) {
                // The subscriber would keep a position that fails as pruned once the snapshot is installed.
                let detail = format!("the node needs a state sync of group {}", position.group);
                return Err(RpcError::NotReady { reason: NotReady::Syncing, detail });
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

    /// Adds generations, unless the subscriber may be a released client, which cannot parse them.
    pub(super) fn bookmarks(&self, positions: &[Position]) -> Vec<Bookmark> {
        let bookmark =
            |it: &Position| if self.reports_progress { self.lineages.bookmark(*it) } else { (*it).into() };
        positions.iter().map(bookmark).collect()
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
        self.follow_recoveries()?;
        // A node that has left the chain must end its subscriptions instead of falling silent.
        if self.cursors.get(GroupId::ROOT).is_some() {
            self.service.backend.heads(Some(GroupId::ROOT))?;
        }
        if self.cursors.needs_all() { self.service.backend.hosts_all() } else { Ok(()) }
    }

    /// Adopts the latest lineages, including those of shards that get a cursor next.
    fn follow_recoveries(&mut self) -> Result<(), RpcError> {
        let shards = self.shards.iter().map(|it| it.group);
        let groups: BTreeSet<GroupId> = self.cursors.all().map(|it| it.group).chain(shards).collect();
        groups.into_iter().try_for_each(|group| self.rewind_if_recovered(group).map(drop))
    }

    /// Takes a cursor back from discarded blocks, and fails if the subscriber has passed one. Returns whether the group was
    /// recovered since the last call.
    fn rewind_if_recovered(&mut self, group: GroupId) -> Result<bool, RpcError> {
        let latest = self.service.backend.lineage(group);
        let kept = self.lineages.kept(group, latest.as_ref());
        let is_lost = |position: &Position| kept.is_none_or(|kept| last_read(*position) > kept);
        let first = block(group, kept.unwrap_or(0).saturating_add(1));
        let is_abandoned = self.delivered.get(&group).is_some_and(is_lost);
        if is_abandoned && self.reports_progress {
            // The old generation stays in `resumeFrom`, so that resuming fails too.
            return Err(RpcError::Abandoned { group });
        }
        if let Some(cursor) = self.cursors.get(group).filter(is_lost) {
            self.cursors.set(std::cmp::min_by_key(cursor, first, order));
        }
        if is_abandoned {
            // A client without generations that resumes anyway must not skip the replacements.
            self.delivered.insert(group, first);
            return Err(RpcError::Abandoned { group });
        }
        self.lineages.update(group, latest);
        Ok(kept != Some(Height::MAX))
    }

    /// Whether a shard has started or ended since the last report. The subscriber must learn that before later events.
    fn has_unreported_shards(&self) -> bool {
        self.cursors.all().any(|it| self.delivered.get(&it.group).map(Position::is_end) != Some(it.is_end()))
    }

    async fn report(&mut self, positions: Vec<Position>, outlet: &mut Outlet) -> Result<(), End> {
        outlet.begin_turn().await?;
        self.delivered.extend(positions.iter().map(|position| (position.group, *position)));
        outlet.send(&Progress::Progress { positions: self.bookmarks(&positions) }).await?;
        outlet.settle().await?;
        outlet.end_turn();
        Ok(())
    }

    /// Sends the next events of a group. Returns whether its cursor moved.
    async fn send_page(&mut self, position: Position, outlet: &mut Outlet) -> Result<bool, End> {
        let group = position.group;
        if position.height > self.tip(group) || self.awaits_former_owner(position) {
            return Ok(false);
        }
        outlet.begin_turn().await?;
        let page = self.read(position).await;
        // After the read, since the ledger may be rewound during it.
        let is_rewound = self.rewind_if_recovered(group).map_err(End::Failed)?;
        let page = if is_rewound { None } else { page.map_err(End::Failed)? };
        let Some(page) = page else {
            outlet.end_turn();
            return Ok(is_rewound);
        };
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

    /// `None` if the group was rewound or closed since the last review. The next review decides what follows.
    async fn read(&self, position: Position) -> Result<Option<Page>, RpcError> {
        let generation = self.lineages.at(position.group, position.height).filter(|_| self.reports_progress);
        match self.reading.read(&self.service, position, generation, self.encoding).await {
            Err(RpcError::FutureHeight { .. } | RpcError::NotHosted { .. }) => Ok(None),
            page => page.map(Some),
        }
    }
}

fn order(position: &Position) -> (Height, u32) {
    (position.height, position.index)
}
