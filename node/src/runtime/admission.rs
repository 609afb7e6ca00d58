//! The admission window as the RPC tasks and the event loop share it.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use witan_replica::Origin;
use witan_replica::window::{Place, Window};

#[derive(Clone, Debug, Default)]
pub(crate) struct SharedWindow(Arc<Mutex<Window>>);

impl SharedWindow {
    /// No [`Pass`] may be dropped while the lock is held.
    pub(crate) fn lock(&self) -> MutexGuard<'_, Window> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn pass(&self, origin: Origin, place: Place) -> Pass {
        Pass { origin, place: Some(Box::new((self.clone(), place))), is_accepted: false }
    }
}

/// A submission's sender, with its place in the window. Dropping it releases the place, however the request ends.
#[derive(Debug)]
pub(crate) struct Pass {
    pub(crate) origin: Origin,
    /// Boxed to keep every request's future small.
    place: Option<Box<(SharedWindow, Place)>>,
    is_accepted: bool,
}

impl Pass {
    /// Releases the place of a submission that its groups have answered.
    pub(super) fn finish(mut self, is_accepted: bool) {
        self.is_accepted = is_accepted;
    }
}

/// The pass of a submission that bypasses the window.
impl From<Origin> for Pass {
    fn from(origin: Origin) -> Pass {
        Pass { origin, place: None, is_accepted: false }
    }
}

impl Drop for Pass {
    fn drop(&mut self) {
        if let Some((window, place)) = self.place.take().map(|held| *held) {
            window.lock().release(place, self.is_accepted);
        }
    }
}
