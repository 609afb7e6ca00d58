//! Catching up: fetching missing blocks, sending certificates to lagging members, and retransmission.

use super::message::{Hello, Message, PrePrepare, Vote};
use super::pacemaker::Timer;
use super::rules::View;
use super::state::Slot;
use super::{Finality, Pbft};
use crate::engine::To;
use crate::fetch::{Answer, Fetch, Goal};
use crate::tree::Kept;
use std::sync::Arc;
use witan_types::{Height, ValidatorIndex};

impl Pbft {
    /// The blocks that this member needs: the newest final block, and those that the view re-proposes.
    fn goals(&self) -> Vec<Goal> {
        let target = self.target.iter().map(|target| (target.block.id, target.holders));
        let chosen = self.chosen.values().copied();
        target.chain(chosen).map(|(block, holders)| Goal { block, holders, builder: None }).collect()
    }

    /// Looks in the buffered proposals for the final or re-proposed blocks that this member lacks. A block found there
    /// need not be fetched from a peer.
    pub(super) fn adopt_buffered_blocks(&mut self) {
        for goal in self.goals() {
            while let Some(missing) = self.fetching.missing_below(&self.tree, goal.block) {
                let Some(held) = self.held.values().find(|held| held.id == missing) else { break };
                self.fetching.adopt(missing, Kept { block: Arc::clone(&held.block), seq: None });
            }
        }
    }

    /// Moves blocks that were waiting for their parents into the block tree, if the parents are now there.
    pub(super) fn attach(&mut self) {
        self.adopt_buffered_blocks();
        let behind = self.fetching.attach(&mut self.tree);
        self.out.behind = self.out.behind.max(behind);
    }

    /// Requests missing blocks that have not been requested yet.
    pub(super) fn fetch_missing(&mut self) {
        // Delay fetching a block that has just become final. Votes are small and often overtake their block, so the
        // block may still be in transit.
        let newest = self.target.as_ref().map(|target| target.block);
        let next = self.decided.height.saturating_add(1);
        let may_be_coming = |id| newest.is_some_and(|block| block.id == id && block.height <= next);
        let requests = self.fetching.ask(&self.tree, self.setup.me, &self.goals(), may_be_coming);
        self.send_fetches(requests);
        if self.fetching.is_waiting() && !self.running.fetch {
            self.running.fetch = true;
            self.out.timers.push((Timer::Fetch, self.setup.base_timeout / 4));
        }
    }

    /// Retries the request for each missing block, with the next peer that should hold it.
    pub(super) fn retry_fetches(&mut self) {
        self.running.fetch = false;
        let requests = self.fetching.ask_again(&self.tree, self.setup.me, &self.goals());
        self.send_fetches(requests);
    }

    fn send_fetches(&mut self, requests: Vec<(ValidatorIndex, Fetch)>) {
        let messages = requests.into_iter().map(|(holder, fetch)| (To::One(holder), Message::Fetch(fetch)));
        self.out.send.extend(messages);
    }

    pub(super) fn on_fetch(&mut self, from: ValidatorIndex, fetch: Fetch) {
        let limit = (self.now, self.setup.base_timeout / 16);
        let answer = self.fetching.answer(&self.tree, from, fetch, limit, 0).map(|answer| match answer {
            Answer::Blocks(blocks) => Message::Blocks(blocks),
            Answer::Gone(stable) => Message::Gone(stable),
        });
        self.out.send.extend(answer.map(|answer| (To::One(from), answer)));
    }

    /// Handles a peer's reply that it has pruned its blocks up to height `stable`. Passes this unverified height to the
    /// host, as a hint to catch up from the peers' ledgers.
    pub(super) fn on_gone(&mut self, stable: Height) {
        if self.fetching.is_waiting() && stable > self.decided.height {
            self.out.behind = self.out.behind.max(Some(stable));
        }
    }

    pub(super) fn on_hello(&mut self, from: ValidatorIndex, hello: Hello) {
        if hello.view > self.entered_view() || hello.decided > self.decided.height {
            self.request_catch_up(To::One(from));
        }
        if hello.view < self.entered_view() || hello.decided < self.decided.height {
            self.send_catch_up(from, hello.view, hello.decided);
        }
    }

    /// Sends a [`Hello`]. A peer that is ahead replies with the certificates that this member lacks. Requests to a
    /// single peer are rate-limited, but broadcasts are not.
    pub(super) fn request_catch_up(&mut self, to: To) {
        if let To::One(member) = to {
            let (now, gap) = (self.now, self.setup.base_timeout / 2);
            if member == self.setup.me || !self.hello_limit.is_due(member, now, gap) {
                return;
            }
        }
        let hello = Hello { view: self.entered_view(), decided: self.decided.height };
        self.out.send.push((to, Message::Hello(hello)));
    }

    /// Helps a lagging `member` that has reached `view` and height `decided`. Sends it the latest new-view message and
    /// the latest final certificate, each only if the member lacks it. Replies at most once per half base timeout.
    pub(super) fn send_catch_up(&mut self, member: ValidatorIndex, view: View, decided: Height) {
        let lacks_view = self.promises.new_view.as_ref().filter(|entered| entered.value.view > view);
        let lacks_final = decided < self.decided.height && self.last_final.finality != Finality::Base;
        let (now, gap) = (self.now, self.setup.base_timeout / 2);
        let lacks = lacks_view.is_some() || lacks_final;
        if member == self.setup.me || !lacks || !self.catch_up_limit.is_due(member, now, gap) {
            return;
        }
        let new_view = lacks_view.map(|entered| Message::NewView((*entered.value).clone()));
        let newest = lacks_final.then(|| Message::Final(self.last_final.clone()));
        self.out.send.extend(new_view.into_iter().chain(newest).map(|message| (To::One(member), message)));
    }

    /// Retransmits this member's pending view change or, if there is none, its votes for undecided blocks in the
    /// current view. The host holds each message back until its log record is durable.
    pub(super) fn resend(&mut self, to: To) {
        if let Some(request) = self.promises.open_view_change() {
            if !self.is_report_truncated() {
                self.out.send.push((to, Message::ViewChange(request.clone())));
            }
            return;
        }
        let above = self.promises.slots.range(self.decided.height.saturating_add(1)..);
        let again: Vec<Message> = above.flat_map(|(_, slot)| self.own_messages(slot)).collect();
        self.out.send.extend(again.into_iter().map(|message| (to, message)));
    }

    /// This member's messages for one height in the current view.
    fn own_messages(&self, slot: &Slot) -> Vec<Message> {
        let view = self.promises.view;
        let prepare = slot.prepare.as_ref().map(|prepare| &prepare.value).filter(|it| it.vote.view == view);
        let commit = slot.commit.as_ref().map(|commit| &commit.value.vote).filter(|vote| vote.view == view);
        let prepare = prepare.map(|prepare| match self.proposal(&prepare.vote, prepare.leader.is_some()) {
            Some(proposal) => Message::PrePrepare(proposal),
            None => Message::Prepare(prepare.clone()),
        });
        prepare.into_iter().chain(commit.cloned().map(Message::Commit)).collect()
    }

    /// Rebuilds the pre-prepare that carried `prepare`, if this member proposed the block.
    pub(super) fn proposal(&self, prepare: &Vote, was_proposed: bool) -> Option<PrePrepare> {
        let block = &self.tree.get(prepare.block.id)?.block;
        let is_own = was_proposed && self.leader(prepare.block.height) == self.setup.me;
        is_own.then(|| PrePrepare { block: Arc::clone(block), prepare: prepare.clone() })
    }
}
