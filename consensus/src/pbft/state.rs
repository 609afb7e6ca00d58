//! PBFT's persistent state and log records.

use super::certificate::{MAX_PREPARED_BYTES, PreparedCertificate};
use super::message::{Prepare, Vote};
use super::reports::{MAX_NEW_VIEW_BYTES, MAX_VIEW_CHANGE_BYTES, NewView, ViewChange};
use super::rules::View;
use crate::engine::Seq;
use borsh::{BorshDeserialize, BorshSerialize};
use std::collections::BTreeMap;
use std::sync::Arc;
use witan_types::{Block, BlockId, Height, Wire};

/// A record of the consensus log. Each vote or view change is a single record, so a crash keeps all of it or none.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub enum Record {
    /// A block that this member prepared.
    Block(Arc<Block>),
    /// This member's prepare. Supersedes any earlier prepare at the same height.
    Prepare(Prepare),
    /// This member's commit vote with its prepared certificate. Supersedes any earlier commit vote at the same height.
    Commit(Commit),
    /// This member's request for a view change. Supersedes the previous view-change record.
    ViewChange(Box<ViewChange>),
    /// A view that this member entered. Supersedes the records of earlier view changes and new views.
    NewView(Box<NewView>),
}

impl Wire for Record {
    const MAX_BYTES: usize =
        Block::MAX_BYTES + MAX_PREPARED_BYTES + MAX_VIEW_CHANGE_BYTES + MAX_NEW_VIEW_BYTES;
}

/// A member's commit vote, with the prepared certificate that justifies it.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Commit {
    /// The quorum's prepares.
    pub certificate: PreparedCertificate,
    /// The commit vote.
    pub vote: Vote,
}

/// A value with the sequence number of its log record.
#[derive(Clone, Debug)]
pub(super) struct Recorded<T> {
    pub(super) seq: Seq,
    pub(super) value: T,
}

/// This member's votes at one height.
#[derive(Clone, Debug, Default)]
pub(super) struct Slot {
    /// This member's last prepare at this height.
    pub(super) prepare: Option<Recorded<Prepare>>,
    /// This member's last commit vote at this height. The record includes the prepared certificate that justified the
    /// vote, which is the member's highest-view certificate for the height.
    pub(super) commit: Option<Recorded<Commit>>,
}

impl Slot {
    /// The last prepare's view and block.
    pub(super) fn prepared(&self) -> Option<(View, BlockId)> {
        self.prepare.as_ref().map(|prepare| (prepare.value.vote.view, prepare.value.vote.block.id))
    }

    /// The view of the last commit vote.
    pub(super) fn committed_in(&self) -> Option<View> {
        self.commit.as_ref().map(|commit| commit.value.vote.view)
    }

    fn oldest_record(&self) -> Option<Seq> {
        let prepare = self.prepare.as_ref().map(|prepare| prepare.seq);
        let commit = self.commit.as_ref().map(|commit| commit.seq);
        prepare.into_iter().chain(commit).min()
    }
}

/// This member's persistent safety state: its view, and its votes at each height above the last checkpoint.
#[derive(Clone, Debug, Default)]
pub(super) struct Promises {
    /// The current view, or the requested view during a view change.
    pub(super) view: View,
    /// The new-view message of the last view that this member entered, if any. During a view change, the message's view
    /// is lower than the `view` field.
    pub(super) new_view: Option<Recorded<Box<NewView>>>,
    /// The last view change that this member signed.
    pub(super) view_change: Option<Recorded<Box<ViewChange>>>,
    pub(super) slots: BTreeMap<Height, Slot>,
}

impl Promises {
    /// Replays a log record. Blocks are ignored, because the caller restores them.
    pub(super) fn restore(&mut self, seq: Seq, record: Record) {
        match record {
            Record::Block(_) => {}
            Record::Prepare(value) => {
                let slot = self.slots.entry(value.vote.block.height).or_default();
                slot.prepare = Some(Recorded { seq, value });
            }
            Record::Commit(value) => {
                let slot = self.slots.entry(value.vote.block.height).or_default();
                slot.commit = Some(Recorded { seq, value });
            }
            Record::ViewChange(value) => {
                self.view = self.view.max(value.view);
                self.view_change = Some(Recorded { seq, value });
            }
            Record::NewView(value) => {
                self.view = self.view.max(value.view);
                self.new_view = Some(Recorded { seq, value });
            }
        }
    }

    /// Whether this member has entered `view`, rather than only requested it.
    pub(super) fn is_active(&self) -> bool {
        let entered = self.new_view.as_ref().map_or(0, |new_view| new_view.value.view);
        entered == self.view
    }

    /// The height of the block from which the last entered view starts, or 0 in the epoch's first view.
    pub(super) fn start(&self) -> Height {
        self.new_view.as_ref().map_or(0, |new_view| new_view.value.decided.header.height)
    }

    /// This member's view-change message, if the member has requested a view but has not entered it yet.
    pub(super) fn open_view_change(&self) -> Option<&ViewChange> {
        let request = self.view_change.as_ref().map(|request| &*request.value);
        request.filter(|request| request.view == self.view && !self.is_active())
    }

    /// Discards the votes at heights up to and including `stable`.
    pub(super) fn forget_up_to(&mut self, stable: Height) {
        self.slots = self.slots.split_off(&stable.saturating_add(1));
    }

    /// The oldest prepare or commit record that is still needed.
    pub(super) fn oldest_height_record(&self) -> Option<Seq> {
        self.slots.values().filter_map(Slot::oldest_record).min()
    }

    /// The sequence numbers of the log records that are needed to restore the view: the last new-view message, and the
    /// pending view change, if any.
    pub(super) fn view_records(&self) -> impl Iterator<Item = Seq> {
        let entered = self.new_view.as_ref().map(|entered| entered.seq);
        let request =
            self.open_view_change().and_then(|_| self.view_change.as_ref().map(|request| request.seq));
        entered.into_iter().chain(request)
    }
}
