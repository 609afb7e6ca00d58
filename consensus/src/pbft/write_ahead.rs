//! Specifies which records must be durable before each PBFT message is sent.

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

    fn apply(durable: &mut Given, record: Record) {
        let entry = |vote: &Vote| ((vote.view, vote.block.height), vote.block.id);
        match record {
            Record::Prepare(Prepare { vote, .. }) => durable.prepares.extend([entry(&vote)]),
            Record::Commit(Commit { vote, .. }) => durable.commits.extend([entry(&vote)]),
            Record::ViewChange(change) => durable.view_changes.extend([change.view]),
            Record::NewView(new_view) => durable.new_views.extend([new_view.view]),
            Record::Block(_) => {}
        }
    }

    fn is_durable(durable: &Given, message: &Message) -> bool {
        let contains = |durable: &BTreeMap<(View, Height), BlockId>, vote: &Vote| {
            durable.get(&(vote.view, vote.block.height)) == Some(&vote.block.id)
        };
        match message {
            Message::PrePrepare(PrePrepare { prepare, .. }) => contains(&durable.prepares, prepare),
            Message::Prepare(Prepare { vote, .. }) => contains(&durable.prepares, vote),
            Message::Commit(vote) => contains(&durable.commits, vote),
            Message::ViewChange(change) => durable.view_changes.contains(&change.view),
            Message::NewView(new_view) => durable.new_views.contains(&new_view.view),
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
