//! The places under `rpc.max_connections`, and which idle connection gives up its place to a new one.

use super::at_limit::{Action, Listener};
use crate::server::limits::shares::{Full, Share, Shares};
use crate::server::limits::source::Source;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::{Duration, Instant};
use tokio_util::sync::CancellationToken;

/// After a shorter pause, the next request may well be on its way. Its sender could not tell whether it had an effect.
const MIN_IDLE: Duration = Duration::from_secs(1);

/// The connections of the RPC port.
pub(super) struct Room {
    shares: Arc<Shares>,
    places: Vec<Weak<Place>>,
}

/// One connection's claim to a place, and its activity.
#[derive(Debug)]
pub(crate) struct Place {
    source: Source,
    /// No place was free when it arrived.
    pub(super) was_full: bool,
    state: Mutex<State>,
    evicted: CancellationToken,
}

#[derive(Debug)]
struct State {
    share: Result<Share, Full>,
    /// During a TLS handshake, from a request's first byte until its response, and throughout a WebSocket.
    is_busy: bool,
    /// A response waits for its reader.
    is_blocked: bool,
    last_active: Instant,
}

impl State {
    /// When the connection was last active, if it may be evicted.
    fn idle_since(&self, now: Instant) -> Option<Instant> {
        let is_idle = self.share.is_ok() && !self.is_busy && !self.is_blocked;
        (is_idle && now.duration_since(self.last_active) >= MIN_IDLE).then_some(self.last_active)
    }
}

impl Room {
    pub(super) fn new(max_connections: usize) -> Room {
        Room { shares: Shares::new(max_connections), places: Vec::new() }
    }

    /// Looks for a free place, then for the longest idle connection. A remote source never evicts a local one.
    pub(super) fn admit(&mut self, source: Source, now: Instant) -> Arc<Place> {
        let free = self.shares.take(source, 1);
        let was_full = free.is_err();
        let share = free
            .or_else(|full| self.evict(source, full, now, |other| source.is_local() || !other.is_local()))
            .or_else(|full| self.evict(source, full, now, |other| other == source));
        let state = State { share, is_busy: true, is_blocked: false, last_active: now }.into();
        let place = Arc::new(Place { source, was_full, state, evicted: CancellationToken::new() });
        if self.places.len() == self.places.capacity() {
            self.places.retain(|place| place.strong_count() > 0);
            self.places.reserve(self.places.len());
        }
        self.places.push(Arc::downgrade(&place));
        place
    }

    /// Evicts the longest idle connection `among` some sources, but only if that makes room for `source`.
    fn evict(
        &self,
        source: Source,
        full: Full,
        now: Instant,
        among: impl Fn(Source) -> bool,
    ) -> Result<Share, Full> {
        let places = self.places.iter().filter_map(Weak::upgrade).filter(|place| among(place.source));
        let idle = places.filter_map(|place| {
            let since = place.state().idle_since(now)?;
            Some((since, place))
        });
        let (_, oldest) = idle.min_by_key(|(since, _)| *since).ok_or(full)?;
        let mut state = oldest.state();
        // A request may have arrived during the search.
        state.idle_since(now).ok_or(full)?;
        state.share = Err(full);
        let share = self.shares.take(source, 1);
        if share.is_ok() {
            oldest.evicted.cancel();
            Listener::Rpc.record(Action::ClosedIdle, oldest.source);
        } else {
            // Only `admit` takes shares, so this one is still free.
            state.share = self.shares.take(oldest.source, 1);
        }
        share
    }
}

impl Place {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The limit that leaves the connection without a place, if any. It cannot change while the connection is busy.
    pub(super) fn refusal(&self) -> Option<Full> {
        self.state().share.as_ref().err().copied()
    }

    pub(super) fn set_busy(&self) {
        self.state().is_busy = true;
    }

    pub(super) fn set_idle(&self) {
        let mut state = self.state();
        (state.is_busy, state.last_active) = (false, Instant::now());
    }

    pub(super) fn set_blocked(&self, is_blocked: bool) {
        let mut state = self.state();
        (state.is_blocked, state.last_active) = (is_blocked, Instant::now());
    }

    /// Returns once another connection has taken the place.
    pub(super) async fn evicted(&self) {
        self.evicted.cancelled().await;
    }
}

#[cfg(test)]
mod tests;
