//! A height's three phases: pre-prepare, prepare, commit.

use super::certificate::{Kind, PreparedCertificate, link, point};
use super::message::{Message, PrePrepare, Prepare, Vote, WINDOW};
use super::rules::{Link, Point};
use super::state::{Commit, Record, Recorded};
use super::tally::{Counted, VIEW_WINDOW};
use super::{BufferedProposal, FinalCertificate, Finality, Pbft, Target};
use crate::engine::{Draft, To, Turn, Verdict};
use crate::tree::Kept;
use std::sync::Arc;
use witan_types::{Block, Height, Signature, ValidatorIndex};

/// Maximum number of heights that a leader proposes above the newest decided block. A deeper pipeline would not be
/// faster, because all heights share the same network links and CPUs.
pub const IN_FLIGHT: Height = 4;
/// Votes are kept for this many decided heights, so that retransmissions can be recognized. A member that retransmits a
/// vote for a decided height is lagging.
const KEPT_HEIGHTS: Height = 8;

impl Pbft {
    /// The highest block accepted in this view. If there is none, returns the newest decided block.
    fn top(&self) -> Point {
        let accepted = self.accepted.last_key_value().map(|(height, id)| Point { height: *height, id: *id });
        accepted.unwrap_or(Point { height: self.decided.height, id: self.decided.id })
    }

    /// Requests a payload from the host for the next height that this member leads, up to [`IN_FLIGHT`] heights ahead.
    pub(super) fn want_payload(&mut self) {
        let turn = self.turn();
        if turn.is_some() && turn != self.wanted {
            self.out.want.clone_from(&turn);
        }
        self.wanted = turn;
    }

    fn turn(&self) -> Option<Turn> {
        let top = self.top();
        let height = top.height.checked_add(1)?;
        let in_window = height <= self.decided.height.saturating_add(IN_FLIGHT).min(self.window_end());
        let may_lead = self.takes_part() && self.leader(height) == self.setup.me;
        let before = self.promises.slots.get(&height).and_then(|slot| slot.prepared());
        let has_proposed = before.is_some_and(|(last, _)| last == self.promises.view);
        if !may_lead
            || has_proposed
            || !in_window
            || self.target.is_some()
            || self.chosen.contains_key(&height)
        {
            return None;
        }
        let parent = self.tree.place(top.id)?;
        let ancestors = self.tree.path_down(parent.id, self.decided.height);
        let blocks = ancestors.iter().filter_map(|place| self.tree.get(place.id));
        Some(Turn {
            height,
            tag: 0,
            parent: parent.id,
            parent_time_ms: parent.time_ms,
            ancestors: blocks.map(|kept| Arc::clone(&kept.block)).collect(),
            at_once: false, // No block needs a descendant to become final.
        })
    }

    /// Proposes a block. The proposal is durable before it is sent.
    pub(super) fn propose(&mut self, turn: &Turn, draft: Draft) {
        if self.wanted.take_if(|wanted| wanted.is_place_of(turn)).is_none() {
            return;
        }
        let block = turn.block(&self.setup.instance, self.setup.me, draft);
        let view = self.promises.view;
        let proposal = PrePrepare::sign(&self.setup.instance, &self.setup.key, view, Arc::clone(&block));
        let leader = Some(proposal.prepare.signature);
        self.accept(&link(&block.header), block, leader, Some(proposal));
    }

    pub(super) fn on_pre_prepare(&mut self, from: ValidatorIndex, proposal: PrePrepare) {
        let PrePrepare { block, prepare } = proposal;
        let Vote { view, block: Point { height, id }, signature } = prepare.clone();
        self.on_vote(Kind::Prepare, from, &prepare);
        self.fetching.offer(id, &block);
        if height <= self.decided.height || height > self.window_end() || view < self.promises.view {
            return;
        }
        let slot = self.promises.slots.get(&height);
        let own = slot.and_then(|slot| slot.prepare.as_ref()).map(|prepare| &prepare.value);
        if let Some(own) = own.filter(|own| own.vote.view == view && own.vote.block.id == id) {
            let again = Message::Prepare(own.clone());
            self.out.send.push((To::One(from), again));
            return;
        }
        if !self.rules.first_proposal_counts() {
            self.held.remove(&height);
            self.accepted.remove(&height);
        }
        // Keep the proposal with the lowest view. Otherwise any member could displace the current proposal by proposing
        // in a future view that it leads.
        if self.held.get(&height).is_none_or(|held| view < held.view) {
            self.adopt_buffered_blocks();
            self.held.insert(
                height,
                BufferedProposal { view, id, block, signature, validation_requested: false, verdict: None },
            );
        }
    }

    /// Prepares the view's blocks in order of height, until one is missing or cannot be prepared yet.
    pub(super) fn accept_heights(&mut self) {
        if !self.takes_part() {
            return;
        }
        let mut below = Point { height: self.decided.height, id: self.decided.id };
        while let Some(height) = below.height.checked_add(1) {
            let accepted = self.accepted.get(&height).copied().map(|id| Point { height, id });
            let Some(next) = accepted.or_else(|| self.accept_on(below, height)) else { return };
            below = next;
        }
    }

    /// Prepares the view's block at `height`, if the block extends `below` and the safety rules allow it.
    fn accept_on(&mut self, below: Point, height: Height) -> Option<Point> {
        if !self.may_vote_at(height) {
            return None;
        }
        let (block, leader) = match self.chosen.get(&height) {
            Some((id, _)) => (Arc::clone(&self.tree.get(*id)?.block), None),
            None => self.validated_proposal(below, height)?,
        };
        let (view, link) = (self.promises.view, link(&block.header));
        let before = self.promises.slots.get(&height).and_then(|slot| slot.prepared());
        if !self.rules.may_prepare(view, &link, below, before) {
            return None;
        }
        self.accept(&link, block, leader, None);
        Some(link.point())
    }

    /// Asks the host to validate the proposal at `height`. Once the host has found the proposal valid, returns the
    /// proposed block and the leader's signature.
    fn validated_proposal(
        &mut self,
        below: Point,
        height: Height,
    ) -> Option<(Arc<Block>, Option<Signature>)> {
        let view = self.promises.view;
        let parent_time_ms = self.tree.place(below.id)?.time_ms;
        let needs_parent = self.rules.needs_parent();
        let held = self.held.get_mut(&height).filter(|held| held.view == view)?;
        let header = &held.block.header;
        if needs_parent && header.parent != below.id {
            return None; // Keep the proposal: the leader may have equivocated, and this parent may yet be decided.
        }
        if header.time_ms <= parent_time_ms {
            held.verdict = Some(Verdict::Never);
        } else if !std::mem::replace(&mut held.validation_requested, true) {
            self.out.validate.push(Arc::clone(&held.block));
        }
        (held.verdict == Some(Verdict::Valid)).then(|| (Arc::clone(&held.block), Some(held.signature)))
    }

    /// Persists a block and this member's prepare vote for it, then sends the vote. The block's leader sends its
    /// pre-prepare, `proposal`, in place of the vote.
    fn accept(
        &mut self,
        link: &Link,
        block: Arc<Block>,
        leader: Option<Signature>,
        proposal: Option<PrePrepare>,
    ) {
        let (view, height) = (self.promises.view, link.height);
        self.tree.insert(link.id, Kept { block, seq: None });
        self.persist_block(link.id);
        let vote = Vote::sign(&self.setup.instance, &self.setup.key, Kind::Prepare, view, link.point());
        let prepare = Prepare { vote, leader };
        self.accepted.insert(height, link.id);
        let counted = Message::Prepare(prepare.clone());
        let message = proposal.map_or_else(|| counted.clone(), Message::PrePrepare);
        if self.rules.prepare_is_saved() {
            let seq = self.persist_and_send(Record::Prepare(prepare.clone()), message, counted);
            self.promises.slots.entry(height).or_default().prepare = Some(Recorded { seq, value: prepare });
        } else {
            self.out.send.push((To::All, message));
            self.on_message(self.setup.me, counted);
        }
    }

    /// Casts commit votes, in height order, for the blocks that a quorum has prepared. Each prepared certificate is
    /// persisted before the vote is sent.
    pub(super) fn commit_prepared(&mut self) {
        if !self.takes_part() {
            return;
        }
        let (view, quorum) = (self.promises.view, self.setup.committee.quorum());
        let mut is_committed_below = true;
        for (height, id) in self.accepted.clone() {
            let slot = self.promises.slots.get(&height);
            if slot.and_then(|slot| slot.committed_in()) == Some(view) {
                is_committed_below = true;
                continue;
            }
            let block = Point { height, id };
            let signatures =
                self.prepares.certify(view, block, quorum).or_else(|| self.collected(view, block));
            let may_commit =
                self.rules.may_commit(view, view, is_committed_below) && self.may_vote_at(height);
            is_committed_below = false;
            if let (Some(signatures), Some(header), true) = (signatures, self.header(id), may_commit) {
                self.commit(PreparedCertificate { view, header, signatures });
                is_committed_below = true;
            }
        }
    }

    fn commit(&mut self, certificate: PreparedCertificate) {
        let (view, block) = (certificate.view, point(&certificate.header));
        let vote = Vote::sign(&self.setup.instance, &self.setup.key, Kind::Commit, view, block);
        self.announce(view, block.height, || Message::Prepared(certificate.clone()));
        let message = Message::Commit(vote.clone());
        let commit = Commit { certificate, vote };
        let seq = self.persist_and_send(Record::Commit(commit.clone()), message.clone(), message);
        let slot = self.promises.slots.entry(block.height).or_default();
        slot.commit = Some(Recorded { seq, value: commit });
    }

    pub(super) fn on_prepare(&mut self, from: ValidatorIndex, prepare: &Prepare) {
        let leader = prepare.leader_vote(&self.setup.committee).filter(|(leader, _)| *leader != from);
        if let Some((leader, vote)) = leader {
            self.count(Kind::Prepare, leader, &vote);
            self.check_proposal(&vote);
        }
        self.on_vote(Kind::Prepare, from, &prepare.vote);
    }

    pub(super) fn on_commit(&mut self, from: ValidatorIndex, vote: &Vote) {
        if self.on_vote(Kind::Commit, from, vote) == Some(Counted::New) {
            self.check_commit(from, vote);
            let quorum = self.setup.committee.quorum();
            if let Some(signatures) = self.commits.certify(vote.view, vote.block, quorum) {
                let holders = signatures.signers;
                let finality = Finality::Commits(vote.view, signatures);
                if let Some(header) = self.header(vote.block.id).filter(|it| it.height > self.newest_final())
                {
                    let certificate = || FinalCertificate { header, finality: finality.clone() };
                    self.announce(vote.view, vote.block.height, || Message::Final(certificate()));
                }
                self.raise_target(Target { block: vote.block, holders, finality });
            }
        }
    }

    /// Counts a vote, and checks whether this member or the voter is lagging. If the voter is in a later view or far
    /// ahead, this member asks the voter for catch-up certificates. If the voter is in an older view, is far behind, or
    /// repeats a vote for a decided height, this member sends the voter such certificates.
    fn on_vote(&mut self, kind: Kind, from: ValidatorIndex, vote: &Vote) -> Option<Counted> {
        let counted = self.count(kind, from, vote);
        let (height, decided) = (vote.block.height, self.decided.height);
        let is_stale_duplicate = height <= decided && counted == Some(Counted::Duplicate);
        if vote.view > self.entered_view() || height > decided.saturating_add(WINDOW as Height) {
            self.request_catch_up(To::One(from));
        } else if is_stale_duplicate
            || height.saturating_add(KEPT_HEIGHTS) < decided
            || vote.view < self.promises.view
        {
            self.send_catch_up(from, vote.view, height.saturating_sub(1));
        }
        counted
    }

    pub(super) fn count(&mut self, kind: Kind, from: ValidatorIndex, vote: &Vote) -> Option<Counted> {
        let (view, height) = (vote.view, vote.block.height);
        let oldest = self.decided.height.saturating_sub(KEPT_HEIGHTS);
        let newest = self.window_end().saturating_add(WINDOW as Height);
        if view.abs_diff(self.promises.view) > VIEW_WINDOW || height < oldest || height > newest {
            return None;
        }
        let votes = if kind == Kind::Prepare { &mut self.prepares } else { &mut self.commits };
        let counted = votes.add(from, vote);
        match &counted {
            Counted::Conflicts(first) => self.accuse_votes(kind, from, first, vote),
            Counted::New if kind == Kind::Prepare => self.remember_proposal(from, vote),
            Counted::New | Counted::Duplicate => {}
        }
        Some(counted)
    }

    pub(super) fn accuse_votes(&mut self, kind: Kind, author: ValidatorIndex, first: &Vote, second: &Vote) {
        let conflict = match kind {
            Kind::Prepare => "two blocks prepared at a height in a view",
            _ => "two blocks committed at a height in a view",
        };
        let part = |vote: &Vote| (vote.signing_bytes(&self.setup.instance, kind), vote.signature);
        let (first, second) = (part(first), part(second));
        self.accuse(author, conflict, first, second);
    }

    /// Discards votes that are more than [`KEPT_HEIGHTS`] heights or [`VIEW_WINDOW`] views old.
    pub(super) fn forget_votes(&mut self) {
        let height = self.decided.height.saturating_sub(KEPT_HEIGHTS);
        let view = self.promises.view.saturating_sub(VIEW_WINDOW);
        self.prepares.keep_from(height, view);
        self.commits.keep_from(height, view);
        self.proposals.forget(self.decided.height, view);
    }
}
