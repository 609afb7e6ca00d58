//! The leader's side of replication: follower progress, appends, heartbeats and the commit rule.

use super::message::{Append, AppendResult, Appended, Message};
use super::rules;
use super::{Raft, Role};
use crate::engine::{Draft, Setup, Tick, To, Turn};
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;
use witan_types::{Height, ValidatorIndex};

/// The limit on a leader's uncommitted blocks. The first block of a term is exempt.
pub const IN_FLIGHT: Height = 4;
/// The maximum number of unacknowledged non-empty appends per follower.
pub const MAX_APPENDS: usize = 8;

/// The leader's replication state for one follower.
#[derive(Clone, Debug)]
struct Progress {
    /// The height up to which the follower has durably replicated the log (`matchIndex`).
    matched: Height,
    /// The height of the next entry to send (`nextIndex`).
    next: Height,
    /// Whether the point where the logs match has been found, so that appends can be pipelined. False while probing.
    is_replicating: bool,
    /// The last height of each unacknowledged append, oldest first.
    unanswered: VecDeque<Height>,
    /// The commit height last sent to the follower.
    sent_commit: Height,
    /// Whether the follower needs entries that the leader has discarded. If so, probing pauses until the next
    /// heartbeat, even if a late reply arrives.
    needs_truncated: bool,
    /// The time of the follower's last reply.
    heard: Tick,
    /// The value of `matched` at the last heartbeat. `stuck_beats` counts the consecutive heartbeats at which appends
    /// were outstanding and `matched` had not advanced.
    matched_at_beat: Height,
    stuck_beats: u32,
}

/// The leader's volatile state.
#[derive(Clone, Debug)]
pub(super) struct Leading {
    followers: BTreeMap<ValidatorIndex, Progress>,
}

impl Leading {
    /// A leader at the start of its term, whose log ends at `last`.
    pub(super) fn new(setup: &Setup, last: Height, now: Tick) -> Leading {
        let others = setup.committee.validators().filter(|member| *member != setup.me);
        let progress = |member| {
            let next = last.saturating_add(1);
            let start = Progress {
                matched: 0,
                next,
                is_replicating: false,
                unanswered: VecDeque::new(),
                sent_commit: 0,
                needs_truncated: false,
                heard: now,
                matched_at_beat: 0,
                stuck_beats: 0,
            };
            (member, start)
        };
        Leading { followers: others.map(progress).collect() }
    }

    /// Whether a quorum, counting the leader, has responded within `span`.
    pub(super) fn hears_quorum(&self, setup: &Setup, now: Tick, span: Duration) -> bool {
        let recent = |progress: &&Progress| now.0.saturating_sub(progress.heard.0) < span;
        self.followers.values().filter(recent).count().saturating_add(1) >= setup.committee.quorum()
    }

    /// Whether a follower that has responded within `span` has yet to acknowledge height `last`.
    pub(super) fn has_lagging_follower(&self, last: Height, now: Tick, span: Duration) -> bool {
        let recent = |progress: &Progress| now.0.saturating_sub(progress.heard.0) < span;
        self.followers.values().any(|progress| progress.matched < last && recent(progress))
    }

    /// Treats all followers as just heard from, because they had nothing to respond to while the group was idle.
    pub(super) fn reset_contact_times(&mut self, now: Tick) {
        self.followers.values_mut().for_each(|progress| progress.heard = now);
    }

    /// The follower with the highest matched height. The most recent reply breaks ties.
    pub(super) fn most_up_to_date(&self) -> Option<ValidatorIndex> {
        let of =
            |(member, progress): (&ValidatorIndex, &Progress)| (progress.matched, progress.heard, *member);
        self.followers.iter().map(of).max().map(|(_, _, member)| member)
    }
}

impl Raft {
    pub(super) fn send_heartbeats(&mut self) {
        let Role::Leader(leading) = &self.role else { return };
        let members: Vec<ValidatorIndex> = leading.followers.keys().copied().collect();
        members.into_iter().for_each(|member| self.probe_follower(member));
    }

    /// Sends a follower a heartbeat, and resumes probing its log if that was paused. Does nothing unless leading.
    pub(super) fn probe_follower(&mut self, member: ValidatorIndex) {
        if let Role::Leader(leading) = &mut self.role
            && let Some(progress) = leading.followers.get_mut(&member)
        {
            progress.needs_truncated = false;
            self.send_heartbeat(member);
        }
    }

    /// Sends an empty append with the commit height. Normally its `prev` is the last entry that the follower has
    /// acknowledged, so the follower accepts the heartbeat even if it overtakes entries in flight. While the leader is
    /// still searching for the point where the logs match, `prev` is the entry before `next`.
    pub(super) fn send_heartbeat(&mut self, member: ValidatorIndex) {
        let term = self.term();
        let Role::Leader(leading) = &mut self.role else { return };
        let Some(progress) = leading.followers.get_mut(&member) else { return };
        let below = match progress.is_replicating {
            true => Some(progress.matched.max(self.log.root().height)),
            false => progress.next.checked_sub(1),
        };
        let Some(prev) = below.and_then(|below| self.log.at(below)) else {
            // The leader has discarded the `prev` entry, so the follower must catch up from its peers' ledgers. The
            // leader cannot know how far the follower will get, so later probes start again from the end of the log.
            progress.is_replicating = false;
            progress.needs_truncated = true;
            progress.next = self.log.last().height.saturating_add(1);
            return self.send_gone(member);
        };
        progress.sent_commit = self.commit;
        let append = Append { term, prev, entries: Vec::new(), commit: self.commit };
        self.send_append(member, append);
    }

    /// Tells a follower to catch up from its peers' ledgers, because this log no longer has the entries that it needs.
    fn send_gone(&mut self, member: ValidatorIndex) {
        if self.gone_limit.is_due(member, self.now, self.setup.base_timeout / 2) {
            self.send_to(member, Message::Gone(self.log.root().height));
        }
    }

    /// Sends each follower its missing entries, within the [`MAX_APPENDS`] window, and any new commit height.
    pub(super) fn replicate(&mut self) {
        let Role::Leader(leading) = &self.role else { return };
        let members: Vec<ValidatorIndex> = leading.followers.keys().copied().collect();
        for member in members {
            while self.send_entries(member) {}
            let Role::Leader(leading) = &self.role else { return };
            let lags = leading
                .followers
                .get(&member)
                .is_some_and(|it| it.is_replicating && it.sent_commit < self.commit);
            if lags {
                self.send_heartbeat(member);
            }
        }
    }

    /// Sends a follower the next batch of entries if its window allows, and returns whether a batch was sent.
    fn send_entries(&mut self, member: ValidatorIndex) -> bool {
        let (term, commit) = (self.term(), self.commit);
        let Role::Leader(leading) = &mut self.role else { return false };
        let Some(progress) = leading.followers.get_mut(&member) else { return false };
        if !progress.is_replicating || progress.unanswered.len() >= MAX_APPENDS {
            return false;
        }
        let Some(prev) = progress.next.checked_sub(1).and_then(|below| self.log.at(below)) else {
            progress.is_replicating = false;
            return false;
        };
        let entries = self.log.chain.page(progress.next);
        let Some(last) = entries.last().map(|block| block.header.height) else { return false };
        progress.next = last.saturating_add(1);
        progress.unanswered.push_back(last);
        progress.sent_commit = commit;
        self.send_append(member, Append { term, prev, entries, commit });
        true
    }

    /// Sends an append in parallel with the leader's own disk write (thesis, section 10.2.1). This is safe because the
    /// leader's vote is durable, and its own copy of an entry counts towards a quorum only once durable. When
    /// [`IN_FLIGHT`] entries are unsynced, appends wait for the fsync, so a leader with a stalled disk falls silent and
    /// is replaced.
    fn send_append(&mut self, member: ValidatorIndex, append: Append) {
        let written = self.log.chain.durable_up_to(self.durable);
        let disk_keeps_up = self.log.last().height.saturating_sub(written) < IN_FLIGHT;
        let out = if disk_keeps_up { &mut self.out.at_once } else { &mut self.out.send };
        out.push((To::One(member), Message::Append(append)));
    }

    pub(super) fn on_appended(&mut self, from: ValidatorIndex, appended: Appended) {
        self.enter_term(appended.term);
        if !self.rules.is_current(appended.term, self.term()) {
            return;
        }
        let now = self.now;
        let Role::Leader(leading) = &mut self.role else { return };
        let Some(progress) = leading.followers.get_mut(&from) else { return };
        progress.heard = now;
        match appended.result {
            AppendResult::Matched(height) => {
                let height = height.min(self.log.last().height);
                progress.matched = progress.matched.max(height);
                while progress.unanswered.pop_front_if(|last| *last <= height).is_some() {}
                if !progress.is_replicating {
                    progress.is_replicating = true;
                    progress.unanswered.clear();
                    progress.next = progress.matched.saturating_add(1);
                }
            }
            AppendResult::Conflict(hint) => {
                // Ignore rejections of earlier appends. The current probe asks whether the logs match at `next - 1`. If
                // the follower rejected this probe, `hint` would have either a lower height, or the same height and a
                // different term than the leader's entry. Any other `hint` answers an earlier append.
                let asked = progress.next.saturating_sub(1);
                let is_own = self.log.at(asked).is_some_and(|own| own.end() == hint);
                if hint.height > asked || is_own {
                    return;
                }
                let agreed = self.log.last_up_to(hint).saturating_add(1);
                let next =
                    agreed.min(progress.next.saturating_sub(1)).max(progress.matched.saturating_add(1));
                // Send the next probe at once only if `next` decreases. Otherwise the same probe could be sent and
                // rejected in an endless loop. `next` may stay unchanged if the reply is late, or if the follower has
                // lost entries that it acknowledged. The next heartbeat then probes again.
                let goes_down = next < progress.next && !progress.needs_truncated;
                progress.is_replicating = false;
                progress.unanswered.clear();
                if goes_down {
                    progress.next = next;
                    self.send_heartbeat(from);
                }
            }
        }
    }

    /// Commits the highest entry that is durable on a quorum, if it is from the current term (section 5.4.2). The
    /// leader's own copy also counts only once it is durable.
    pub(super) fn advance_commit(&mut self) {
        let Role::Leader(leading) = &self.role else { return };
        let own = self.log.chain.durable_up_to(self.durable);
        let matched: Vec<Height> =
            leading.followers.values().map(|progress| progress.matched).chain([own]).collect();
        let held = rules::held_by_quorum(&matched, self.setup.committee.quorum());
        let Some(point) = held.and_then(|height| self.log.at(height)) else { return };
        if point.height > self.commit && self.rules.may_commit(point.term, self.term()) {
            self.commit = point.height;
        }
    }

    /// Steps down if no quorum responds, so that a better connected member can lead (thesis, section 6.2).
    pub(super) fn check_quorum(&mut self) {
        let span = self.contact_timeout();
        let Role::Leader(leading) = &self.role else { return };
        if !leading.hears_quorum(&self.setup, self.now, span) && self.rules.checks_quorum() {
            self.become_follower(None);
        }
    }

    /// Stops pipelining to any follower that has acknowledged none of its outstanding appends for two heartbeats, and
    /// probes its log again. One append may have been lost, in which case the follower cannot use the later ones.
    pub(super) fn reset_stalled_followers(&mut self) {
        let Role::Leader(leading) = &mut self.role else { return };
        for progress in leading.followers.values_mut() {
            let is_stalled = progress.matched == progress.matched_at_beat && !progress.unanswered.is_empty();
            progress.matched_at_beat = progress.matched;
            progress.stuck_beats = if is_stalled { progress.stuck_beats.saturating_add(1) } else { 0 };
            if progress.stuck_beats >= 2 {
                progress.is_replicating = false;
                progress.stuck_beats = 0;
                progress.next = progress.matched.saturating_add(1);
                progress.unanswered.clear();
            }
        }
    }

    /// Asks the host for the next block's payload, if this member may propose and the request has changed.
    pub(super) fn want_payload(&mut self) {
        let turn = self.turn();
        if turn.is_some() && turn != self.wanted {
            self.out.want.clone_from(&turn);
        }
        self.wanted = turn;
    }

    fn turn(&self) -> Option<Turn> {
        let last = self.log.last();
        let is_leader = matches!(self.role, Role::Leader(_));
        let in_flight = last.height.saturating_sub(self.commit);
        let is_first = self.log.last_term() != self.term();
        if !is_leader || (in_flight >= IN_FLIGHT && !is_first) {
            return None;
        }
        // Entries of earlier terms commit only together with an entry of this term (section 8). The leader therefore
        // asks for the term's first block at once, even if the block will be empty.
        self.log.chain.turn(self.commit, self.term(), is_first)
    }

    /// Appends a new block with the host's payload, unless the payload request `turn` is out of date.
    pub(super) fn propose(&mut self, turn: &Turn, draft: Draft) {
        if self.wanted.take_if(|wanted| wanted.is_place_of(turn)).is_none() {
            return;
        }
        self.append_entry(turn.block(&self.setup.instance, self.setup.me, draft));
    }
}
