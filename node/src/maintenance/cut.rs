//! The choice of a snapshot's heights, so that no group depends on a block that the snapshot lacks.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::time::Duration;
use witan_ledger::export::{CutError, check_head};
use witan_ledger::snapshot::{STATE_WINDOW, acknowledged_count, channel_counts};
use witan_ledger::{Directory, Store as _};
use witan_storage::{LedgerSnapshot, LedgerStore};
use witan_types::{GroupId, Height};

/// The number of views tried for one whose sealed tips are consistent, and (`VIEW_INTERVAL`) the time between them.
const VIEWS: usize = 25;
const VIEW_INTERVAL: Duration = Duration::from_millis(20);
/// The age at which an omitted block makes its group stale. A cut may omit younger blocks on any busy network.
const STALE_AFTER_MS: u64 = 5_000;

pub(super) type Views<'a> = BTreeMap<GroupId, LedgerSnapshot<'a>>;
type Heights = BTreeMap<GroupId, Height>;

/// A sealed height for each group.
#[derive(Clone)]
pub(super) struct Cut {
    pub(super) heights: Heights,
    /// The directory at the root group's height, which is all that a reader of the snapshot has. The node's own may
    /// list later epochs and shards.
    pub(super) directory: Directory,
}

impl Cut {
    /// The cut at the sealed tips. `first` is the directory at genesis. `None` without a sealed state of the root group.
    pub(super) fn at_tips(views: &Views<'_>, first: &Directory) -> Option<Cut> {
        Cut::at(views, first, views.get(&GroupId::ROOT)?.sealed_tip())
    }

    /// The root group at `height`, and the sealed tips of the shards that it lists there.
    fn at(views: &Views<'_>, first: &Directory, height: Height) -> Option<Cut> {
        let mut directory = first.clone();
        let is_held = views.get(&GroupId::ROOT)?.visit_state_at(height, &mut |key, entry| {
            directory.learn(&key, &entry);
            ControlFlow::Continue(())
        });
        let shards = directory.shards().filter_map(|group| Some((group, views.get(&group)?.sealed_tip())));
        let heights = shards.chain([(GroupId::ROOT, height)]).collect();
        is_held.then_some(Cut { heights, directory })
    }

    /// The highest consistent cut at or below this one. `None` if the kept states do not reach back to it.
    pub(super) fn lowered(mut self, views: &Views<'_>, first: &Directory) -> Option<Cut> {
        while let Some(group) = ahead_of_a_sender(views, &self.heights).or_else(|| self.misfit(views)) {
            let view = views.get(&group)?;
            let oldest = view.tip()?.saturating_sub(STATE_WINDOW).max(view.floor()).max(1);
            let height = self.heights.get(&group)?.checked_sub(1).filter(|height| *height >= oldest)?;
            self.heights.insert(group, height);
            if group == GroupId::ROOT {
                let above = std::mem::replace(&mut self, Cut::at(views, first, height)?).heights;
                for (group, height) in &mut self.heights {
                    *height = above.get(group).copied().unwrap_or(*height);
                }
            }
        }
        Some(self)
    }

    /// Returns the groups from which the cut omits an old sealed block. Age is measured against the newest sealed
    /// block of any group, because an idle group's own time stands still.
    pub(super) fn stale_groups(&self, views: &Views<'_>) -> Vec<GroupId> {
        let tips = views.values().filter_map(|view| view.block_header(view.sealed_tip()));
        let newest_ms = tips.map(|header| header.time_ms).max();
        let omitted_age_ms = |group: &GroupId, height: &Height| {
            let view = views.get(group).filter(|it| it.sealed_tip() > *height)?;
            newest_ms?.checked_sub(view.block_header(height + 1)?.time_ms)
        };
        let stale = self
            .heights
            .iter()
            .filter(|(group, height)| omitted_age_ms(group, height) >= Some(STALE_AFTER_MS));
        stale.map(|(group, _)| *group).collect()
    }

    /// Returns the group to lower if a shard's block does not fit the directory.
    fn misfit(&self, views: &Views<'_>) -> Option<GroupId> {
        self.heights.iter().find_map(|(group, height)| {
            match check_head(&self.directory, &views.get(group)?.block_header(*height)?).err()? {
                CutError::Ahead(ahead, _) => Some(ahead),
                _ => Some(*group),
            }
        })
    }
}

/// Returns a view of all groups at one moment, if possible one in which the sealed tips are a consistent cut.
pub(super) fn settled_views<'a>(stores: &'a [LedgerStore], directory: &Directory) -> Views<'a> {
    let take = || {
        let first = stores.first().map(LedgerStore::snapshot);
        stores
            .iter()
            .filter_map(|store| Some((store.group(), first.as_ref()?.of(store))))
            .collect::<Views<'_>>()
    };
    for _ in 1..VIEWS {
        let views = take();
        let live = views.iter().filter(|(group, _)| !directory.is_retired(**group));
        let tips = live.map(|(group, view)| (*group, view.sealed_tip())).collect();
        if ahead_of_a_sender(&views, &tips).is_none() {
            return views;
        }
        std::thread::sleep(VIEW_INTERVAL);
    }
    take()
}

/// Returns a group that has consumed a message, or an acknowledgement, which its sender has not sent at this cut.
fn ahead_of_a_sender(views: &Views<'_>, cut: &Heights) -> Option<GroupId> {
    let mut counts = BTreeMap::new();
    for (group, height) in cut {
        let records = views.get(group)?.records_at(*height);
        let of = |other: GroupId| (channel_counts(&records, other), acknowledged_count(&records, other));
        counts.extend(cut.keys().map(|other| ((*group, *other), of(*other))));
    }
    counts.iter().find_map(|((group, other), ((_, consumed), acknowledged))| {
        let ((sent_there, consumed_there), _) = counts.get(&(*other, *group))?;
        (consumed > sent_there || acknowledged > consumed_there).then_some(*group)
    })
}
