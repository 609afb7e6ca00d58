//! The host's work across shards after each step of a replica: reads, look-ahead and rounds.

use super::polling::inspect;
use super::{Action, Host};
use crate::event::{Effects, Event, LedgerWrite, Notice, Now, Relay, Timer};
use witan_types::GroupId;

/// The consequences of a step that are due once its own actions are queued.
#[derive(Clone, Copy)]
pub(super) struct News {
    concerns_reads: bool,
    needs_schedule: bool,
}

impl<R> Host<R> {
    /// Records a step's blocks and envelopes. It precedes any further step, so each shard's blocks are seen in order.
    pub(super) fn observe(&mut self, now: Now, id: GroupId, effects: &Effects) -> News {
        let blocks = effects.writes.iter().filter_map(|(_, write)| match write {
            LedgerWrite::Block(commit) => Some(commit),
            LedgerWrite::Seal(_) => None,
        });
        let mut needs_schedule = effects.needs_schedule;
        for (commit, footprint) in blocks.zip(&effects.footprints) {
            self.reads.on_block(commit, footprint);
            footprint.contended().iter().for_each(|key| self.look_ahead.on_conflict(now.tick.0, key));
            needs_schedule |= !self.look_ahead.is_idle();
        }
        for relay in effects.relays.iter().filter(|relay| self.groups.contains_key(&relay.to)) {
            self.rounds.on_relay(now.tick.0, id, relay);
            self.cache_seal(id, relay);
        }
        if let Some(replica) =
            self.groups.get(&id).filter(|_| !self.rounds.is_empty()).and_then(|it| it.inspect())
        {
            self.rounds.observe(now.tick.0, id, &replica);
        }
        let is_flushed = effects.notices.iter().any(|it| matches!(it, Notice::Committed(_)));
        // The heartbeat stands in for the host's own timers, which are dropped when the root group's replica is reopened.
        let has_beaten = effects.timers.iter().any(|(timer, _)| *timer == Timer::Heartbeat);
        needs_schedule |= has_beaten && !self.look_ahead.is_idle();
        let has_changed = !effects.footprints.is_empty() || effects.verifier.is_some();
        News { concerns_reads: is_flushed || has_beaten || has_changed, needs_schedule }
    }

    /// Spares the destination the verification of a seal that the source's replica has verified.
    fn cache_seal(&self, source: GroupId, Relay { to, envelope, .. }: &Relay) -> Option<()> {
        let members = |id: GroupId| Some(self.group(id)?.inspect()?.members);
        let source = members(source).filter(|it| it.instance().epoch == envelope.seal.outcome.epoch)?;
        envelope.seal.cache_as_verified(&members(*to)?.committee().believed_like_this(source.committee()));
        Some(())
    }

    pub(super) fn react(&mut self, now: Now, news: News) {
        if news.concerns_reads {
            self.advance_reads(now);
        }
        if news.needs_schedule {
            self.review_contenders(now);
        }
        while let Some((shard, round)) = self.rounds.next_change(now.tick.0) {
            self.step(now, shard, Event::Round(round));
        }
    }

    /// Tells the shards which transactions to withhold.
    pub(super) fn review_contenders(&mut self, now: Now) {
        let replicas = inspect(&self.groups);
        let listed =
            replicas.iter().flat_map(|(group, it)| it.contenders.iter().map(|(id, it)| (*group, id, it)));
        let mutant = replicas.values().next().map(|it| it.mutant).unwrap_or_default();
        let (mut schedules, timer) =
            self.look_ahead.review(now.tick.0, replicas.keys().copied(), listed.collect(), mutant);
        schedules
            .retain(|shard, schedule| replicas.get(shard).is_some_and(|it| it.contenders.awaits(schedule)));
        self.actions.extend(timer.map(|after| (GroupId::ROOT, Action::SetTimer(Timer::LookAhead, after))));
        for (shard, schedule) in schedules {
            self.step(now, shard, Event::Schedule(schedule));
        }
    }
}
