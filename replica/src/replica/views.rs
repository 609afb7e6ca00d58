//! A primary-backup replica's exchange with its view service: sealed views go to the engine, and the engine's suspicions go
//! to the root group.

use super::Replica;
use super::epochs::root_transaction;
use crate::context::Step;
use crate::engine::EngineInput;
use crate::event::{FailureReport, Now};
use std::time::Duration;
use witan_consensus::engine::{Engine, Suspicion, Tick};
use witan_ledger::Store;
use witan_types::{Action, Epoch, Height};

/// The lifetime of a report. One that waited longer for the root group may no longer be true.
const REPORT_LIFETIME_MS: u64 = 5_000;
/// A member flaps if it loses its seat within this time of asking for it.
const FLAP_WINDOW: Duration = Duration::from_secs(60);
const FIRST_BACKOFF: Duration = Duration::from_secs(1);
const MAX_BACKOFF: Duration = Duration::from_secs(600);

#[derive(Debug, Default)]
pub(super) struct Views {
    /// The root group's sealed height, as of its latest sealed view change.
    pub(super) root_sealed: Height,
    /// The epoch, view and time of the last report.
    reported: Option<(Epoch, u64, Tick)>,
    backoff: Backoff,
}

/// Delays the return of a member that flaps, because each failover stalls the shard.
#[derive(Debug, Default)]
struct Backoff {
    delay: Duration,
    until: Duration,
}

impl Backoff {
    fn on_removed(&mut self, now: Tick, enrolled: Option<Tick>) {
        let flaps = enrolled.is_some_and(|at| now.0.saturating_sub(at.0) < FLAP_WINDOW);
        self.delay = if flaps {
            self.delay.saturating_mul(2).clamp(FIRST_BACKOFF, MAX_BACKOFF)
        } else {
            Duration::ZERO
        };
        self.until = now.0.saturating_add(self.delay);
    }
}

impl<E: Engine + Send, S: Store + Send> Replica<E, S> {
    /// Whether the group would gain from this node's enrolment.
    pub(super) fn wants_seat(&self, now: Now) -> bool {
        let cx = self.pipeline.context();
        !self.pipeline.is_paused()
            && !self.pipeline.is_suspended()
            && self.views.backoff.until <= now.tick.0
            && !cx.directory.needs_stand_in(cx.members.instance().group, cx.clock_ms(now))
    }

    /// Adopts the epoch's latest view once it is sealed.
    pub(super) fn follow_view(&mut self, step: &mut Step) {
        let cx = self.pipeline.context();
        let Some(current) = cx.members.view() else { return };
        let instance = cx.members.instance();
        let sealed = cx
            .directory
            .view_record(instance.group, instance.epoch)
            .filter(|it| it.since <= self.views.root_sealed);
        let view =
            sealed.map(|record| record.view).filter(|view| view.number > current.number).unwrap_or(current);
        if view != current {
            if cx.members.own_index().is_some_and(|me| !view.members.contains(me)) {
                self.views.backoff.on_removed(step.now.tick, self.boundary.enrolled.map(|(_, at)| at));
            }
            self.pipeline.set_view(step, view);
        }
        if self.pipeline.context().members.own_index().is_none() {
            (self.engine, self.startup) = (None, None);
        }
        // An engine starts in the first view.
        if self.engine.as_ref().is_some_and(|engine| engine.get().status().view < view.number) {
            self.drive(step, [EngineInput::View(view)]);
        }
    }

    /// Asks the root group for a view without the members that the engine suspects.
    pub(super) fn report_suspects(&mut self, step: &mut Step) {
        let cx = self.pipeline.context();
        let suspicion = self.engine.as_ref().and_then(|engine| engine.get().suspicion());
        let Some((Suspicion { view, suspects, has_block }, (_, key))) = suspicion.zip(cx.members.signer())
        else {
            return;
        };
        let (group, epoch, now) = (cx.members.instance().group, cx.members.instance().epoch, step.now.tick);
        let is_recent = |(of, last, at): (Epoch, u64, Tick)| {
            (of, last) == (epoch, view) && now.0.saturating_sub(at.0) < FailureReport::AGAIN_AFTER
        };
        // A paused member must not take over, and neither must one that has stopped listening.
        if self.views.reported.is_some_and(is_recent)
            || self.pipeline.is_paused()
            || self.pipeline.is_suspended()
        {
            return;
        }
        // A root recovery may have dropped a view that committed blocks without this member.
        if !cx.directory.may_fail_over(cx.ledger.tip()) {
            return;
        }
        let nodes = suspects.iter().filter_map(|suspect| cx.members.node(*suspect)).collect();
        let action = Action::Suspect { group, epoch, view, suspects, has_block };
        // The root group would only record a failed transaction.
        if cx.directory.view(group, epoch).is_some()
            && !cx.directory.accepts_suspicion(&key.public(), &action)
        {
            return;
        }
        let transaction = root_transaction(cx, step.now, key, action, REPORT_LIFETIME_MS);
        self.remote.submit(step, key, transaction, Some(FailureReport { epoch, view, suspects: nodes }));
        self.views.reported = Some((epoch, view, now));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_backoff_doubles_while_a_member_flaps_and_ends_once_it_keeps_its_seat() {
        let mut backoff = Backoff::default();
        let mut delay_after = |seated_seconds| {
            let enrolled = backoff.until;
            let removed = enrolled + Duration::from_secs(seated_seconds);
            backoff.on_removed(Tick(removed), Some(Tick(enrolled)));
            (backoff.until - removed).as_secs()
        };
        assert_eq!([2; 12].map(&mut delay_after), [1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 600, 600]);
        assert_eq!([60, 2].map(delay_after), [0, 1]);
    }
}
