//! View changes: leaving a view, reporting prepared blocks, and starting the next view from a quorum of reports.

use super::certificate::Kind;
use super::message::{Message, Vote};
use super::reports::{NewView, ViewChange, signing_bytes};
use super::rules::{self, Point, View};
use super::state::{Record, Recorded};
use super::{IN_FLIGHT, Pbft};
use std::collections::BTreeMap;
use witan_types::{SignerSet, ValidatorIndex};

impl Pbft {
    /// Leaves all views below `next` and broadcasts a view change, which is persisted first.
    pub(super) fn start_view_change(&mut self, next: View) {
        if !rules::may_give_up(self.promises.view, next) {
            return;
        }
        let Some((decided, prepared)) = self.report() else {
            // This member has cast commit votes for more undecided blocks than a view change can report, so it must
            // catch up first. Restart the new-view timer to retry later. The progress timer needs no restart here,
            // because each decision restarts it.
            self.running.new_view = None;
            return;
        };
        // Record the leader as failed, so that this member times out sooner when that validator leads again. A leader
        // that produced blocks and merely reached its turn's time limit has not failed.
        if !(self.turns.is_nearly_over(&self.setup) && self.turns.has_decided()) {
            self.doubts.failed(self.leader(self.decided.height.saturating_add(1)));
        }
        self.failures = self.failures.saturating_add(1);
        self.promises.view = next;
        self.start_view();
        let request = ViewChange::sign(&self.setup.instance, &self.setup.key, next, decided, prepared);
        let message = Message::ViewChange(request.clone());
        let value = Box::new(request);
        let seq = self.persist_and_send(Record::ViewChange(value.clone()), message.clone(), message);
        self.promises.view_change = Some(Recorded { seq, value });
    }

    pub(super) fn on_view_change(&mut self, from: ValidatorIndex, change: ViewChange) {
        if !self.matches_base(&change.decided) {
            return;
        }
        self.check_view_change(from, &change);
        self.on_final(change.decided.clone());
        let decided = change.decided.header.height;
        if change.view <= self.entered_view() {
            return self.send_catch_up(from, change.view.saturating_sub(1), decided);
        }
        if decided < self.decided.height {
            self.send_catch_up(from, self.entered_view(), decided);
        }
        let known = self.view_changes.get(&from).map_or(0, |known| known.view);
        if change.view > known {
            self.view_changes.insert(from, change);
        }
        self.join_view_change();
        self.try_new_view();
    }

    /// Joins a view change that f + 1 others request, since at least one of them is honest (section 4.5.2). The target
    /// is the highest view v such that f + 1 others request v or higher.
    ///
    /// While active in a view, this member ignores requests whose decided height is more than [`IN_FLIGHT`] below its
    /// own. Their senders may merely be lagging, and Byzantine members could add enough requests to reach f + 1 and end
    /// a working view. If f + 1 is reached only by counting lagging senders, this member just starts its progress timer
    /// ([`Pbft::is_asked_to_leave`]), and leaves the view unless a block is decided in time.
    ///
    /// When the leader's turn is nearly over, a single request is enough to move to the next view. Members reach the
    /// time limit at slightly different moments, and if a member is down, the first to leave may break the quorum.
    fn join_view_change(&mut self) {
        let (is_active, oldest) = (self.promises.is_active(), self.decided.height.saturating_sub(IN_FLIGHT));
        let counts = |change: &ViewChange| !is_active || change.decided.header.height >= oldest;
        let view = self.promises.view;
        let has_left = |change: &ViewChange| counts(change) && change.view > view;
        if let Some(next) = self.asked_by_others(counts) {
            self.start_view_change(next);
        } else if is_active
            && self.turns.is_nearly_over(&self.setup)
            && self.view_changes.values().any(has_left)
        {
            self.start_view_change(view.saturating_add(1));
        }
    }

    /// Whether f + 1 other members request a view above the current view.
    pub(super) fn is_asked_to_leave(&self) -> bool {
        self.asked_by_others(|_| true).is_some_and(|next| next > self.promises.view)
    }

    /// The highest view v such that f + 1 others request v or higher, among the requests that `counts` accepts.
    fn asked_by_others(&self, counts: impl Fn(&ViewChange) -> bool) -> Option<View> {
        let others = self.view_changes.iter().filter(|(from, _)| **from != self.setup.me);
        let mut views: Vec<View> =
            others.filter(|(_, change)| counts(change)).map(|(_, change)| change.view).collect();
        views.sort_unstable_by(|a, b| b.cmp(a));
        views.get(self.setup.committee.max_faulty()).copied()
    }

    /// Whether this member awaits a new view, and a quorum has requested that view or a later one.
    pub(super) fn is_new_view_due(&self) -> bool {
        let asking = self.view_changes.values().filter(|change| change.view >= self.promises.view);
        !self.promises.is_active() && asking.count() >= self.setup.committee.quorum()
    }

    /// Signs and broadcasts the new-view message, if a quorum has requested the view and this member leads the view's
    /// first height.
    fn try_new_view(&mut self) {
        let view = self.promises.view;
        let asking = || self.view_changes.iter().filter(|(_, change)| change.view == view);
        if self.promises.is_active() || asking().count() < self.setup.committee.quorum() {
            return;
        }
        let Some(start) = asking().map(|(_, change)| change.decided.point()).max() else { return };
        if NewView::first_leader(view, start, self.setup.committee.size()) == self.setup.me {
            let asking: BTreeMap<ValidatorIndex, ViewChange> =
                asking().map(|(from, change)| (*from, change.clone())).collect();
            let made = NewView::sign(&self.setup.instance, &self.setup.key, view, &asking);
            if let Some(new_view) = made {
                self.enter(new_view, true);
            }
        }
    }

    /// Enters a new view. The sender need not be trusted: the re-proposed blocks follow from a quorum's signed reports.
    pub(super) fn on_new_view(&mut self, new_view: NewView) {
        if new_view.view > self.entered_view()
            && new_view.view >= self.promises.view
            && self.matches_base(&new_view.decided)
        {
            self.on_final(new_view.decided.clone());
            self.enter(new_view, false);
        }
    }

    fn enter(&mut self, new_view: NewView, is_own: bool) {
        self.promises.view = new_view.view;
        let value = Box::new(new_view);
        let seq = self.write(Record::NewView(value.clone()));
        if is_own {
            let made = Message::NewView((*value).clone());
            self.queue_for_signer(seq, &made);
            self.out.send.push((crate::engine::To::All, made));
        }
        self.promises.new_view = Some(Recorded { seq, value });
        let view = self.promises.view;
        self.view_changes.retain(|_, change| change.view > view);
        self.start_view();
    }

    /// Discards the state of earlier views, and derives the blocks that the current view must re-propose.
    pub(super) fn start_view(&mut self) {
        let view = self.promises.view;
        self.accepted.clear();
        self.chosen.clear();
        self.prepared.clear();
        self.held.retain(|_, held| held.view >= view);
        self.wanted = None;
        self.forget_votes();
        let Some(entered) = self.promises.new_view.as_ref().filter(|entered| entered.value.view == view)
        else {
            return;
        };
        let Some((_, chosen)) = self.rules.choose(&entered.value.reports()) else { return };
        let holders = |point: Point| -> SignerSet {
            let proofs = entered.value.prepared.iter().filter(|proof| proof.prepared().link.point() == point);
            proofs.flat_map(|proof| proof.signatures.signers.iter()).collect()
        };
        let above = chosen.iter().filter(|link| link.height > self.decided.height);
        self.chosen = above.map(|link| (link.height, (link.id, holders(link.point())))).collect();
    }

    /// Rebuilds `accepted` from this member's logged prepares in the current view, which may predate a restart.
    pub(super) fn restore_accepted(&mut self) {
        let view = self.promises.view;
        let mut below = Point { height: self.decided.height, id: self.decided.id };
        while let Some(height) = below.height.checked_add(1) {
            let prepared = self.promises.slots.get(&height).and_then(|slot| slot.prepared());
            let Some((_, id)) = prepared.filter(|(last, _)| *last == view) else { return };
            if !self.takes_part() || self.tree.place(id).is_none_or(|place| place.parent != below.id) {
                return;
            }
            self.accepted.insert(height, id);
            below = Point { height, id };
        }
    }

    /// Reports evidence if the author's view change omits this commit vote. No honest member signs both.
    pub(super) fn check_commit(&mut self, from: ValidatorIndex, vote: &Vote) {
        let change = self
            .view_changes
            .get(&from)
            .filter(|change| rules::hides(&change.report(), change.view, vote.view, vote.block));
        if let Some(change) = change.cloned() {
            self.accuse_hidden(from, vote, &change);
        }
    }

    fn check_view_change(&mut self, from: ValidatorIndex, change: &ViewChange) {
        let report = change.report();
        let hidden =
            self.commits.of(from).find(|vote| rules::hides(&report, change.view, vote.view, vote.block));
        if let Some(vote) = hidden.cloned() {
            self.accuse_hidden(from, &vote, change);
        }
    }

    fn accuse_hidden(&mut self, from: ValidatorIndex, vote: &Vote, change: &ViewChange) {
        let instance = self.setup.instance;
        let first = (vote.signing_bytes(&instance, Kind::Commit), vote.signature);
        let second = (signing_bytes(&instance, change.view, &change.claims()), change.signature);
        self.accuse(from, "a commit and a view change that hides it", first, second);
    }
}
