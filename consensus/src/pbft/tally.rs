//! Vote tallies. Each author counts once per height and view, and conflicting votes are detected.

use super::message::Vote;
use super::rules::{Point, View};
use std::collections::BTreeMap;
use witan_types::{Height, QuorumSignatures, ValidatorIndex};

/// The number of views before and after the current view for which votes are counted. Other votes are dropped: a member
/// that lags further catches up through a retransmitted new-view message.
pub const VIEW_WINDOW: View = 8;

/// The result of adding a vote to a tally.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Counted {
    /// The author's first vote at this height in this view.
    New,
    /// A duplicate, which suggests that the author is missing a certificate.
    Duplicate,
    /// Equivocation. Holds the author's earlier vote for a different block at the same height and view.
    Conflicts(Vote),
}

/// Votes of one kind, by height, view and author.
#[derive(Clone, Debug, Default)]
pub(super) struct Votes {
    votes: BTreeMap<(Height, View), BTreeMap<ValidatorIndex, Vote>>,
}

impl Votes {
    pub(super) fn add(&mut self, from: ValidatorIndex, vote: &Vote) -> Counted {
        let authors = self.votes.entry((vote.block.height, vote.view)).or_default();
        match authors.get(&from) {
            None => {
                authors.insert(from, vote.clone());
                Counted::New
            }
            Some(earlier) if earlier.block == vote.block => Counted::Duplicate,
            Some(earlier) => Counted::Conflicts(earlier.clone()),
        }
    }

    /// An author's votes at a height, in all views.
    pub(super) fn at(&self, height: Height, author: ValidatorIndex) -> impl Iterator<Item = &Vote> {
        self.votes
            .range((height, 0)..=(height, View::MAX))
            .filter_map(move |(_, authors)| authors.get(&author))
    }

    /// The signatures for `block` in `view`, if they form a quorum.
    pub(super) fn certify(&self, view: View, block: Point, quorum: usize) -> Option<QuorumSignatures> {
        let authors = self.votes.get(&(block.height, view))?;
        let for_block = || authors.iter().filter(|(_, vote)| vote.block == block);
        (for_block().count() >= quorum)
            .then(|| QuorumSignatures::collect(for_block().map(|(from, vote)| (*from, vote.signature))))
    }

    /// All votes of one author.
    pub(super) fn of(&self, author: ValidatorIndex) -> impl Iterator<Item = &Vote> {
        self.votes.values().filter_map(move |authors| authors.get(&author))
    }

    /// Discards the votes below `height` and those from views before `view`.
    pub(super) fn keep_from(&mut self, height: Height, view: View) {
        self.votes = self.votes.split_off(&(height, 0));
        self.votes.retain(|(_, counted), _| *counted >= view);
    }
}
