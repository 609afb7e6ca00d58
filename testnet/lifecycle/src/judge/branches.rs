//! A rollback splits a history into branches, each of which is judged against its own final state.
//!
//! An answer between a snapshot and the rollback to it must be true of the branch that was lost. In later branches it
//! claims nothing, except that leases still count: their tokens must rise across all branches.

use crate::history::Event;
use crate::protocol::{Failure, Reply, Request};
use std::ops::RangeInclusive;

pub(super) fn all(events: &[Event]) -> impl Iterator<Item = Vec<Event>> {
    let rollbacks = events.iter().enumerate().filter(|(_, event)| matches!(event, Event::Rollback { .. }));
    rollbacks.filter_map(|(end, _)| events.get(..end)).chain([events]).map(last)
}

/// The branch in which a history ends. Its events keep their line numbers.
pub(super) fn last(events: &[Event]) -> Vec<Event> {
    let (lost, mut branch) = (lost_times(events), events.to_vec());
    for event in &mut branch {
        if let Event::Call(call) = event
            && lost.iter().any(|time| time.contains(&call.ended_us))
            && !matches!(call.request, Request::Lock { .. } | Request::Hold { .. } | Request::Release)
        {
            call.reply = Reply::Error(Failure { reason: None, message: "rolled back".into() });
        }
    }
    branch
}

pub(super) fn lost_times(events: &[Event]) -> Vec<RangeInclusive<u64>> {
    let lost = |event: &Event| match event {
        Event::Rollback { kept_us, at_us } => Some(*kept_us..=*at_us),
        _ => None,
    };
    events.iter().filter_map(lost).collect()
}
