//! The write-ahead rules of PBFT.

use super::{Commit, Message, Pbft, PrePrepare, Prepare, Record, View, Vote};
use crate::engine::WriteAheadRules;
use std::collections::{BTreeMap, BTreeSet};
use witan_types::{BlockId, Height};

/// All votes, view changes and new views that were ever durable on one disk.
#[derive(Debug, Default)]
pub struct Given {
    prepares: BTreeMap<(View, Height), BlockId>,
    commits: BTreeMap<(View, Height), BlockId>,
    view_changes: BTreeSet<View>,
    new_views: BTreeSet<View>,
}

impl WriteAheadRules for Pbft {
    type Durable = Given;

    fn apply(given: &mut Given, record: Record) {
        let place = |vote: &Vote| ((vote.view, vote.block.height), vote.block.id);
        match record {
            Record::Prepare(Prepare { vote, .. }) => given.prepares.extend([place(&vote)]),
            Record::Commit(Commit { vote, .. }) => given.commits.extend([place(&vote)]),
            Record::ViewChange(change) => given.view_changes.extend([change.view]),
            Record::NewView(new_view) => given.new_views.extend([new_view.view]),
            Record::Block(_) => {}
        }
    }

    fn is_durable(given: &Given, message: &Message) -> bool {
        let ensure = |given: &BTreeMap<(View, Height), BlockId>, vote: &Vote| {
            given.get(&(vote.view, vote.block.height)) == Some(&vote.block.id)
        };
        match message {
            Message::PrePrepare(PrePrepare { prepare, .. }) => ensure(&given.prepares, prepare),
            Message::Prepare(Prepare { vote, .. }) => ensure(&given.prepares, vote),
            Message::Commit(vote) => ensure(&given.commits, vote),
            Message::ViewChange(change) => given.view_changes.contains(&change.view),
            Message::NewView(new_view) => given.new_views.contains(&new_view.view),
            Message::Final(_)
            | Message::Prepared(_)
            | Message::Hello(_)
            | Message::Fetch(_)
            | Message::Blocks(_)
            | Message::Rival(_)
            | Message::Gone(_) => true,
        }
    }
}
