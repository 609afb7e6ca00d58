//! From view to view: giving one up, reporting what is known, starting the next from what a quorum reported.

use super::certificate::Kind;
use super::message::{Message, Vote};
use super::reports::{NewView, ViewChange, signing_bytes};
use super::rules::{self, Point, View};
use super::state::{Record, Recorded};
use super::{IN_FLIGHT, Pbft};
use std::collections::BTreeMap;
use witan_types::{SignerSet, ValidatorIndex};

impl Pbft {
    /// Gives the view up, and every one below `next`. What is known goes to disk before it is reported.
    pub(super) fn give_up(&mut self, next: View) {
        if !rules::may_give_up(self.promises.view, next) {
            return;
        }
        let Some((decided, prepared)) = self.report() else {
            // Catching up shortens the report. Each decision restarts the progress timer; the other one restarts here.
            self.running.new_view = None;
            return;
        };
        // A leader that made blocks until its turn ran out is slow rather than failed, and keeps its full timeout.
        if !(self.turns.is_nearly_over(&self.setup) && self.turns.has_decided()) {
            self.doubts.failed(self.leader(self.decided.height.saturating_add(1)));
        }
        self.failures = self.failures.saturating_add(1);
        self.promises.view = next;
        self.start_view();
        let asked = ViewChange::sign(&self.setup.instance, &self.setup.key, next, decided, prepared);
        let said = Message::ViewChange(asked.clone());
        let given = Box::new(asked);
        let seq = self.promise(Record::ViewChange(given.clone()), said.clone(), said);
        self.promises.view_change = Some(Recorded { seq, given });
    }

    pub(super) fn on_view_change(&mut self, from: ValidatorIndex, change: ViewChange) {
        if !self.is_grounded(&change.decided) {
            return;
        }
        self.check_view_change(from, &change);
        self.on_final(change.decided.clone());
        let decided = change.decided.header.height;
        if change.view <= self.entered_view() {
            return self.answer(from, change.view.saturating_sub(1), decided);
        }
        if decided < self.decided.height {
            self.answer(from, self.entered_view(), decided);
        }
        let known = self.view_changes.get(&from).map_or(0, |known| known.view);
        if change.view > known {
            self.view_changes.insert(from, change);
        }
        self.join();
        self.try_new_view();
    }

    /// Gives the view up with f + 1 others, at least one of whom is honest (section 4.5.2): for the highest view that so
    /// many ask for.
    ///
    /// Whoever takes part in a view counts only those who were no further behind, when they asked, than blocks are under way
    /// at once. Others may have fallen behind a view that works, and a liar who joined one of them would end it. If f + 1 ask with
    /// such ones among them, this member's own timer starts ([`Pbft::is_asked_to_leave`]), and ends the view if nothing is decided.
    ///
    /// Once the leader's turn is as good as over, one other is enough for the next view: members come to that a little apart, and where
    /// one is dead, the first to leave takes the quorum along.
    fn join(&mut self) {
        let (is_active, oldest) = (self.promises.is_active(), self.decided.height.saturating_sub(IN_FLIGHT));
        let counts = |change: &ViewChange| !is_active || change.decided.header.height >= oldest;
        let view = self.promises.view;
        let is_left = |change: &ViewChange| counts(change) && change.view > view;
        if let Some(next) = self.asked_by_others(counts) {
            self.give_up(next);
        } else if is_active
            && self.turns.is_nearly_over(&self.setup)
            && self.view_changes.values().any(is_left)
        {
            self.give_up(view.saturating_add(1));
        }
    }

    /// Whether f + 1 others want to leave the view that it takes part in.
    pub(super) fn is_asked_to_leave(&self) -> bool {
        self.asked_by_others(|_| true).is_some_and(|next| next > self.promises.view)
    }

    /// The highest view that f + 1 others ask for, of those that count.
    fn asked_by_others(&self, counts: impl Fn(&ViewChange) -> bool) -> Option<View> {
        let others = self.view_changes.iter().filter(|(from, _)| **from != self.setup.me);
        let mut views: Vec<View> =
            others.filter(|(_, change)| counts(change)).map(|(_, change)| change.view).collect();
        views.sort_unstable_by(|a, b| b.cmp(a));
        views.get(self.setup.committee.max_faulty()).copied()
    }

    /// How many ask for this view or a later one: if a quorum, the new view is due.
    pub(super) fn is_new_view_due(&self) -> bool {
        let asking = self.view_changes.values().filter(|change| change.view >= self.promises.view);
        !self.promises.is_active() && asking.count() >= self.setup.committee.quorum()
    }

    /// Makes the new view, if a quorum asks for it and it is this member's to make.
    fn try_new_view(&mut self) {
        let view = self.promises.view;
        let asking = || self.view_changes.iter().filter(|(_, change)| change.view == view);
        if self.promises.is_active() || asking().count() < self.setup.committee.quorum() {
            return;
        }
        let Some(start) = asking().map(|(_, change)| change.decided.point()).max() else { return };
        if NewView::maker(view, start, self.setup.committee.size()) == self.setup.me {
            let asking: BTreeMap<ValidatorIndex, ViewChange> =
                asking().map(|(from, change)| (*from, change.clone())).collect();
            let made = NewView::sign(&self.setup.instance, &self.setup.key, view, &asking);
            if let Some(new_view) = made {
                self.enter(new_view, true);
            }
        }
    }

    /// Follows a new view. Whoever made it, what it chooses follows from what a quorum signed.
    pub(super) fn on_new_view(&mut self, new_view: NewView) {
        if new_view.view > self.entered_view()
            && new_view.view >= self.promises.view
            && self.is_grounded(&new_view.decided)
        {
            self.on_final(new_view.decided.clone());
            self.enter(new_view, false);
        }
    }

    fn enter(&mut self, new_view: NewView, is_own: bool) {
        self.promises.view = new_view.view;
        let given = Box::new(new_view);
        let seq = self.write(Record::NewView(given.clone()));
        if is_own {
            let made = Message::NewView((*given).clone());
            self.note_blank(seq, &made);
            self.out.send.push((crate::engine::To::All, made));
        }
        self.promises.new_view = Some(Recorded { seq, given });
        let view = self.promises.view;
        self.view_changes.retain(|_, change| change.view > view);
        self.start_view();
    }

    /// Leaves behind what belonged to an earlier view, and takes up what this one must propose again.
    pub(super) fn start_view(&mut self) {
        let view = self.promises.view;
        self.accepted.clear();
        self.chosen.clear();
        self.prepared.clear();
        self.held.retain(|_, held| held.view >= view);
        self.wanted = None;
        self.forget_votes();
        let Some(entered) = self.promises.new_view.as_ref().filter(|entered| entered.given.view == view)
        else {
            return;
        };
        let Some((_, chosen)) = self.rules.choose(&entered.given.reports()) else { return };
        let holders = |point: Point| -> SignerSet {
            let of_it = entered.given.prepared.iter().filter(|proof| proof.prepared().link.point() == point);
            of_it.flat_map(|proof| proof.signatures.signers.iter()).collect()
        };
        let above = chosen.iter().filter(|link| link.height > self.decided.height);
        self.chosen = above.map(|link| (link.height, (link.id, holders(link.point())))).collect();
    }

    /// What was prepared in this view, before a restart perhaps, is accepted already.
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

    /// No honest member commits a block and then reports that it knows of none at that height.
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
