//! A short-lived cache for facts that are expensive to collect.

use std::fmt;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

/// The cache lifetime: too short for the reader of an explanation to notice.
const CACHE_TTL: Duration = Duration::from_secs(1);

/// A cached value with its collection time.
pub(super) struct Cached<T>(Mutex<Option<(Instant, T)>>);

impl<T> Default for Cached<T> {
    fn default() -> Self {
        Cached(Mutex::new(None))
    }
}

impl<T> fmt::Debug for Cached<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("cached value")
    }
}

impl<T: Clone> Cached<T> {
    /// Returns the cached value, or refreshes it while concurrent callers wait.
    pub(super) fn get(&self, now: Instant, collect: impl FnOnce() -> T) -> T {
        let mut cache = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((since, known)) = &*cache
            && now.saturating_duration_since(*since) < CACHE_TTL
        {
            return known.clone();
        }
        let collected = collect();
        *cache = Some((now, collected.clone()));
        collected
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn concurrent_callers_share_one_collection() {
        let (cache, start) = (Cached::default(), Instant::now());
        let almost = start + CACHE_TTL - Duration::from_millis(1);
        assert_eq!(cache.get(start, || 1), 1);
        assert_eq!(cache.get(almost, || 2), 1);
        assert_eq!(cache.get(start + CACHE_TTL, || 3), 3);
        assert_eq!(cache.get(almost, || 4), 3, "who asked before and came late hears the newest");
    }
}
