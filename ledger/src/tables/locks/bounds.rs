//! Escrow for bounded adds (O'Neil 1986): an add shares a key only if every holder's bounds hold in every order of commits
//! and aborts.
//!
//! Values are measured from `i128::MIN`, like [`Room::below`], so that they combine with unsigned deltas.

use super::mode::{Delta, Mode};
use super::request::Holder;
use super::reservation::{Fit, Reservations, Room};
use std::collections::BTreeSet;

/// What the bounded adds on one key require of the lowest and the highest value that all its held adds can produce.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct HeldBounds {
    floors: BTreeSet<(u128, Holder)>,
    ceilings: BTreeSet<(u128, Holder)>,
}

fn offset(value: i128) -> u128 {
    value.abs_diff(i128::MIN)
}

/// The floor and the ceiling of a bounded add. The lowest value omits its increase and the highest its decrease, but its
/// own result includes them.
fn limits(mode: Mode) -> Option<(u128, u128)> {
    let Mode::BoundedAdd { delta, min, max } = mode else { return None };
    Some(match delta {
        Delta::Up(amount) => (offset(min).saturating_sub(amount), offset(max)),
        Delta::Down(amount) => (offset(min), offset(max).saturating_add(amount.get())),
    })
}

impl HeldBounds {
    pub(super) fn insert(&mut self, holder: Holder, mode: Mode) {
        if let Some((floor, ceiling)) = limits(mode) {
            self.floors.insert((floor, holder));
            self.ceilings.insert((ceiling, holder));
        }
    }

    pub(super) fn remove(&mut self, holder: Holder, mode: Mode) {
        if let Some((floor, ceiling)) = limits(mode) {
            self.floors.remove(&(floor, holder));
            self.ceilings.remove(&(ceiling, holder));
        }
    }

    /// Whether one more add keeps its own bounds and those of the holders. Only its own make it fail for certain.
    pub(super) fn fit(&self, reserved: Reservations, room: Room, mode: Mode) -> Fit {
        let delta = mode.delta().unwrap_or(Delta::ZERO);
        if let Mode::BoundedAdd { min, max, .. } = mode {
            let [lowest, highest] = reserved.extremes(room).map(|before| match delta {
                Delta::Up(amount) => before.saturating_add(amount),
                Delta::Down(amount) => before.saturating_sub(amount.get()),
            });
            if highest < offset(min) || lowest > offset(max) {
                return Fit::Never;
            }
        }
        let [lowest, highest] = reserved.ahead_of(delta).extremes(room);
        let held = self.floors.last().zip(self.ceilings.first()).map(|(floor, ceiling)| (floor.0, ceiling.0));
        let holds = |(floor, ceiling): (u128, u128)| floor <= lowest && highest <= ceiling;
        if held.into_iter().chain(limits(mode)).all(holds) { Fit::Always } else { Fit::Sometimes }
    }
}
