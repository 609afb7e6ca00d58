//! The follower's side of replication: it appends the leader's entries in order, once the host has validated them.

use super::Raft;
use super::message::{Append, AppendResult, Appended, Message, Point};
use crate::engine::Verdict;
use std::collections::VecDeque;
use std::sync::Arc;
use witan_types::{Block, BlockId, Height, ValidatorIndex};

/// The maximum number of entries that await validation. Further entries are dropped, and the leader retransmits them.
const MAX_WAITING: usize = 256;

/// An entry that awaits validation.
#[derive(Clone, Debug)]
struct Waiting {
    id: BlockId,
    block: Arc<Block>,
    asked: bool,
    verdict: Option<Verdict>,
}

impl Waiting {
    fn point(&self) -> Point {
        Point { height: self.block.header.height, term: self.block.header.tag, id: self.id }
    }
}

/// A follower's replication state under the current leader.
#[derive(Clone, Debug, Default)]
pub(super) struct Incoming {
    /// Received entries that directly extend the log, without gaps.
    waiting: VecDeque<Waiting>,
    /// The log and the waiting entries match the leader's log up to this height.
    verified: Height,
    leader_commit: Height,
    /// Whether this follower still has to reply to the leader's append.
    answer_due: bool,
    /// The height acknowledged in reply to the leader's previous append, or `None` if no reply was sent.
    answered: Option<Height>,
}

impl Incoming {
    /// Discards the state when the leader changes or is lost.
    pub(super) fn reset(&mut self) {
        *self = Incoming::default();
    }

    pub(super) fn on_verdict(&mut self, id: BlockId, verdict: Verdict) {
        if let Some(waiting) = self.waiting.iter_mut().find(|waiting| waiting.id == id) {
            waiting.verdict = Some(verdict);
        }
    }

    /// Whether any entries await validation.
    pub(super) fn is_waiting(&self) -> bool {
        !self.waiting.is_empty()
    }

    fn at(&self, height: Height) -> Option<Point> {
        self.waiting.iter().map(Waiting::point).find(|point| point.height == height)
    }

    fn cut(&mut self, from: Height) {
        self.waiting.retain(|waiting| waiting.block.header.height < from);
    }
}

impl Raft {
    fn known(&self, height: Height) -> Option<Point> {
        self.log.at(height).or_else(|| self.incoming.at(height))
    }

    pub(super) fn on_append(&mut self, from: ValidatorIndex, append: Append) {
        if append.term < self.term() {
            let result = AppendResult::Conflict(self.log.end());
            return self.send_to(from, Message::Appended(Appended { term: self.term(), result }));
        }
        self.enter_term(append.term);
        if self.leader == Some(self.setup.me) {
            return; // Two leaders in one term are impossible without Byzantine faults.
        }
        self.become_follower(Some(from));
        self.heard = Some(self.now);
        self.failures = 0;
        let root = self.log.root();
        let Append { prev, entries, commit, .. } = append;
        // The log no longer holds the entries below `root`, but they are all committed. If `prev` is among them, check
        // only that the append does not contradict `root` itself.
        let at_root = entries.iter().find(|block| block.header.height == root.height);
        let is_known = match prev.height < root.height {
            true => at_root.is_none_or(|block| block.id() == root.id),
            false => self.known(prev.height).is_some_and(|own| own.id == prev.id),
        };
        if !self.rules.matches(is_known) {
            return self.answer_conflict(from, prev.height);
        }
        // An append that only raises the commit height needs no reply if this follower has already acknowledged `prev`.
        // That acknowledgement may have been lost, however, so the follower never skips two replies in a row.
        let is_notice = entries.is_empty() && commit > self.incoming.leader_commit;
        let is_answered = self.incoming.answered.take().is_some_and(|height| height >= prev.height);
        let last = entries.last().map_or(prev.height, |block| block.header.height);
        let has_entries = !entries.is_empty();
        for block in entries.into_iter().filter(|block| block.header.height > root.height) {
            self.receive(block);
        }
        let held = self.incoming.waiting.back().map_or(self.log.last().height, |top| top.point().height);
        self.incoming.verified = self.incoming.verified.max(last.min(held));
        self.incoming.leader_commit = self.incoming.leader_commit.max(commit);
        // Entries that await validation are acknowledged when they enter the log.
        let is_answered_later = has_entries && self.incoming.is_waiting();
        self.incoming.answer_due = !(is_answered_later || (is_notice && is_answered));
    }

    /// Rejects an append, with a hint for the leader's backtracking: the first entry of the conflicting term, or else
    /// the end of the log (section 5.3).
    fn answer_conflict(&mut self, from: ValidatorIndex, height: Height) {
        self.incoming.cut(height);
        let first = self.log.first_of_term(height).filter(|_| height > self.log.root().height);
        let hint = first.unwrap_or_else(|| self.log.end());
        let result = AppendResult::Conflict(hint);
        self.send_to(from, Message::Appended(Appended { term: self.term(), result }));
    }

    /// Queues an entry unless it is a duplicate. Deletes a conflicting entry and all that follow it (section 5.3).
    fn receive(&mut self, block: Arc<Block>) {
        let (height, id) = (block.header.height, block.id());
        match self.known(height) {
            Some(own) if own.id == id => return,
            Some(_) if self.rules.may_replace(height, self.commit) => {
                self.log.chain.cut(height);
                self.incoming.cut(height);
            }
            Some(_) => return,
            None => {}
        }
        let top = self.incoming.waiting.back().map_or(self.log.last().height, |top| top.point().height);
        if top.checked_add(1) == Some(height) && self.incoming.waiting.len() < MAX_WAITING {
            self.incoming.waiting.push_back(Waiting { id, block, asked: false, verdict: None });
        }
    }

    /// Appends waiting entries in order: committed ones at once, and others after validation. Then advances the commit
    /// height and queues the acknowledgement, which the host sends once the entries are durable.
    pub(super) fn append_waiting(&mut self) {
        for waiting in &mut self.incoming.waiting {
            let is_committed = waiting.block.header.height <= self.incoming.leader_commit;
            if !is_committed && !std::mem::replace(&mut waiting.asked, true) {
                self.out.validate.push(Arc::clone(&waiting.block));
            }
        }
        while let Some(front) = self.incoming.waiting.front() {
            let is_committed = front.block.header.height <= self.incoming.leader_commit;
            if front.verdict == Some(Verdict::Never) && !is_committed {
                self.incoming.waiting.clear();
                self.incoming.verified = self.incoming.verified.min(self.log.last().height);
            } else if is_committed || front.verdict == Some(Verdict::Valid) {
                let block = self.incoming.waiting.pop_front().map(|front| front.block);
                if let Some(block) = block {
                    self.append_entry(block);
                }
                self.incoming.answer_due = true;
            } else {
                break;
            }
        }
        let agreed = self.incoming.verified.min(self.log.last().height);
        let committed = self.rules.agreed(self.incoming.verified, self.log.last().height);
        self.commit = self.commit.max(self.rules.followed_commit(self.incoming.leader_commit, committed));
        if let Some(leader) =
            self.leader.filter(|leader| self.incoming.answer_due && *leader != self.setup.me)
        {
            let result = AppendResult::Matched(agreed);
            self.incoming.answered = Some(agreed);
            self.send_to(leader, Message::Appended(Appended { term: self.term(), result }));
        }
        self.incoming.answer_due = false;
    }
}
