//! Limits the heights at which a member votes to a window above the *stable* block, its last durable checkpoint.
//!
//! A member's view-change report must contain a final block, and a prepared certificate for every later height at which
//! the member has cast a commit vote. A report has room for a limited number of certificates, so the member votes only
//! within a window of that many heights. The window starts at the stable block, because a restart resets the decided
//! height to that block.
//!
//! The log can still hold too many commit votes, if an earlier release wrote it or the ledger was restored to a lower
//! height. The member then postpones its view change until the report fits, and never truncates the report.

use super::certificate::{FinalCertificate, PreparedCertificate};
use super::faults::SafetyRules;
use super::{Pbft, Record, WINDOW, rules};
use crate::engine::{Outputs, Seq, Setup};
use crate::planted::Planted;
use witan_types::Height;

/// The number of heights above the last durable checkpoint at which this member may vote. It is also the maximum number
/// of prepared certificates in this member's view-change messages.
#[derive(Clone, Copy, Debug)]
pub(super) struct Window(usize);

impl Window {
    /// The largest window whose prepared certificates all fit in one view-change message.
    pub(super) const FULL: Window = Window(WINDOW);

    fn of(size: usize) -> Window {
        Window(size.clamp(1, WINDOW))
    }
}

impl Pbft {
    /// Like [`Engine::open`](crate::engine::Engine::open), with a window of `size` heights (at least 1, at most
    /// [`WINDOW`]). Simulations use a small window to fill it often. Members with different windows interoperate.
    pub fn open_with_window(setup: Setup, records: Vec<(Seq, Record)>, size: usize) -> (Pbft, Outputs<Pbft>) {
        Pbft::start(setup, records, SafetyRules(Planted::none()), Window::of(size))
    }

    /// Like [`Pbft::open_with_window`], with a planted fault: for mutation tests.
    #[cfg(any(test, feature = "planted-faults"))]
    pub fn open_with_window_and_fault(
        setup: Setup,
        records: Vec<(Seq, Record)>,
        size: usize,
        fault: super::PlantedFault,
    ) -> (Pbft, Outputs<Pbft>) {
        Pbft::start(setup, records, SafetyRules(Planted::one(fault)), Window::of(size))
    }

    /// The highest height of the window.
    pub(super) fn window_end(&self) -> Height {
        rules::window_end(self.tree.root().height, self.window.0)
    }

    /// Whether `height` is low enough for this member to cast a prepare or commit vote. The engine checks again at
    /// every step, so a postponed vote is cast as soon as the voting window reaches its height.
    pub(super) fn may_vote_at(&self, height: Height) -> bool {
        height <= self.window_end() || !self.rules.keeps_window()
    }

    /// Builds the contents of a view-change message: the proof that a block is final, and a prepared certificate for
    /// each greater height at which this member has cast a commit vote. Returns `None` if there are too many
    /// certificates to fit.
    pub(super) fn report(&self) -> Option<(FinalCertificate, Vec<PreparedCertificate>)> {
        // Try `last_final` first. If too many commit votes lie above it, try the block from which the last entered view
        // started. That block is final too, and its proof survives a restart.
        let start = self.promises.new_view.as_ref().map(|entered| &entered.value.decided);
        std::iter::once(&self.last_final).chain(start).find_map(|decided| {
            let mut prepared = self.committed_above(decided.header.height);
            if !self.rules.keeps_window() {
                prepared.truncate(self.window.0);
            }
            rules::may_report(prepared.len(), self.window.0).then(|| (decided.clone(), prepared))
        })
    }

    /// For each height above `decided`, the prepared certificate of this member's last commit vote.
    fn committed_above(&self, decided: Height) -> Vec<PreparedCertificate> {
        if !self.rules.reports_prepared() {
            return Vec::new();
        }
        let above = self.promises.slots.range(decided.saturating_add(1)..);
        let commits = above.filter_map(|(_, slot)| slot.commit.as_ref());
        commits.map(|commit| commit.value.certificate.clone()).collect()
    }

    /// Whether this member's pending view-change message omits one of its commit votes. That happens if an earlier
    /// release of Witan persisted the message and cut it to fit. Such a message must not be sent or counted.
    pub(super) fn is_report_truncated(&self) -> bool {
        let full = self.promises.open_view_change().filter(|request| request.prepared.len() >= self.window.0);
        let Some(last) = full.and_then(|request| request.prepared.last()) else { return false };
        let mut above = self.promises.slots.range(last.header.height.saturating_add(1)..);
        self.rules.keeps_window() && above.any(|(_, slot)| slot.commit.is_some())
    }

    /// A pending view-change message that omits one of this member's commit votes must not be sent. This replaces such
    /// a message with a complete one for the next view, but only once all the required prepared certificates fit.
    pub(super) fn replace_truncated_report(&mut self) {
        if self.is_report_truncated() && self.report().is_some() {
            self.start_view_change(self.promises.view.saturating_add(1));
        }
    }
}
