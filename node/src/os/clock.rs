//! This node's wall clock.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::{SystemTime, UNIX_EPOCH};

/// The node's only source of wall-clock time. Clones share the same offset.
#[derive(Clone, Debug, Default)]
pub(crate) struct Clock {
    /// Injected fault: the offset from the system clock.
    offset_ms: Arc<AtomicI64>,
}

impl Clock {
    /// Returns the current Unix time in milliseconds.
    pub(crate) fn wall_ms(&self) -> u64 {
        let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let machine = u64::try_from(since.as_millis()).unwrap_or(u64::MAX);
        machine.saturating_add_signed(self.offset_ms.load(Ordering::Relaxed))
    }

    /// Sets the offset from the system clock; positive means ahead.
    pub(crate) fn set_offset_ms(&self, offset_ms: i64) {
        self.offset_ms.store(offset_ms, Ordering::Relaxed);
    }
}
