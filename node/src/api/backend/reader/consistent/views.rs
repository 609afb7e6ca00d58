//! The corrections of the consistent scans in progress. They are too large for a cursor, which names them by a random ID.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::time::Instant;
use witan_ledger::reads::Patches;
use witan_types::{GroupId, Height};

/// A view expires this long after its last page.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);
/// The maximum number of views, and (`MAX_BYTES`) their total size. The least recently used make room.
const MAX_VIEWS: usize = 1_024;
const MAX_BYTES: usize = 64 * 1024 * 1024;

#[derive(Debug)]
struct View {
    id: u64,
    heights: Vec<(GroupId, Height)>,
    patches: Arc<Patches>,
    used: Instant,
}

/// The views, least recently used first.
#[derive(Debug, Default)]
pub(super) struct Views(Mutex<VecDeque<View>>);

impl Views {
    pub(super) fn insert(&self, now: Instant, heights: &[(GroupId, Height)], patches: &Arc<Patches>) -> u64 {
        let (id, mut views) = (rand::random(), self.0.lock().unwrap_or_else(PoisonError::into_inner));
        views.retain(|view| now < view.used + IDLE_TIMEOUT);
        views.push_back(View { id, heights: heights.to_vec(), patches: Arc::clone(patches), used: now });
        while views.len() > MAX_VIEWS || views.iter().map(|it| it.patches.bytes()).sum::<usize>() > MAX_BYTES
        {
            views.pop_front();
        }
        id
    }

    pub(super) fn get(&self, now: Instant, id: u64, heights: &[(GroupId, Height)]) -> Option<Arc<Patches>> {
        let mut views = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        views.retain(|view| now < view.used + IDLE_TIMEOUT);
        let index = views.iter().position(|view| view.id == id && view.heights == heights)?;
        let view = views.remove(index)?;
        let patches = Arc::clone(&view.patches);
        views.push_back(View { used: now, ..view });
        Some(patches)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_view_lasts_while_it_is_used_and_only_for_its_heights() {
        let (views, start, heights) = (Views::default(), Instant::now(), [(GroupId(1), 7)]);
        let [used, idle] = [(); 2].map(|()| views.insert(start, &heights, &Arc::default()));
        assert!(views.get(start, used, &[(GroupId(1), 8)]).is_none());
        assert!(views.get(start + IDLE_TIMEOUT / 2, used, &heights).is_some());
        assert!(views.get(start + IDLE_TIMEOUT, idle, &heights).is_none());
        for _ in 0..MAX_VIEWS {
            assert!(views.get(start + IDLE_TIMEOUT, used, &heights).is_some());
            views.insert(start + IDLE_TIMEOUT, &heights, &Arc::default());
        }
        assert_eq!(views.0.lock().unwrap().len(), MAX_VIEWS);
    }
}
