//! The leader's record of each follower: what it has accepted, and what is on its way to it.

use super::acceptor::Acceptor;
use super::message::{Accept, Message};
use super::rules;
use std::collections::{BTreeMap, VecDeque};
use witan_types::{Height, ValidatorIndex};

/// The maximum number of unanswered proposals to one follower.
const MAX_UNANSWERED: usize = 8;

#[derive(Clone, Debug, Default)]
struct Progress {
    /// The height up to which it has accepted this ballot's chain, once it has answered.
    accepted: Option<Height>,
    /// The last height sent to it.
    sent: Height,
    /// The last heights of the unanswered proposals, oldest first.
    unanswered: VecDeque<Height>,
    /// The last chosen height sent to it.
    told_chosen: Height,
    /// The height from which blocks were retransmitted since the last heartbeat. Every proposal behind a lost one reports
    /// the same gap.
    rewound_to: Option<Height>,
    /// Whether it needs blocks that this log has dropped. It gets only heartbeats until it has fetched them.
    is_far_behind: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct Leader {
    followers: BTreeMap<ValidatorIndex, Progress>,
    quorum: usize,
}

impl Leader {
    /// Starts on the assumption that followers hold the chosen blocks.
    pub(super) fn new(
        followers: impl Iterator<Item = ValidatorIndex>,
        quorum: usize,
        chosen: Height,
    ) -> Leader {
        let progress = Progress { sent: chosen, ..Progress::default() };
        Leader { followers: followers.map(|follower| (follower, progress.clone())).collect(), quorum }
    }

    pub(crate) fn followers(&self) -> impl Iterator<Item = ValidatorIndex> {
        self.followers.keys().copied()
    }

    /// The height up to which a follower has accepted, if it has answered.
    pub(crate) fn accepted(&self, follower: ValidatorIndex) -> Option<Height> {
        self.followers.get(&follower)?.accepted
    }

    /// The height that a quorum has accepted, given the leader's own.
    pub(super) fn chosen(&self, own: Height) -> Height {
        let accepted: Vec<Height> =
            self.followers.values().filter_map(|it| it.accepted).chain([own]).collect();
        rules::chosen(&accepted, self.quorum).unwrap_or(0)
    }

    /// Records an answer, and returns whether the follower has advanced.
    pub(super) fn on_accepted(&mut self, follower: ValidatorIndex, height: Height) -> bool {
        let Some(progress) = self.followers.get_mut(&follower) else { return false };
        let has_advanced = progress.accepted < Some(height);
        progress.accepted = progress.accepted.max(Some(height));
        if std::mem::take(&mut progress.is_far_behind) || progress.sent < height {
            progress.sent = height;
        }
        progress.unanswered.retain(|last| *last > height);
        has_advanced
    }

    /// Retransmits from above `height`, unless that was just done. Returns whether it was due.
    pub(super) fn rewind(&mut self, follower: ValidatorIndex, height: Height, root: Height) -> bool {
        let Some(progress) = self.followers.get_mut(&follower) else { return false };
        let is_due = progress.rewound_to.is_none_or(|earlier| earlier < height);
        if is_due {
            (progress.rewound_to, progress.sent, progress.is_far_behind) =
                (Some(height), height, height < root);
            progress.unanswered.clear();
        }
        is_due
    }

    /// An empty proposal on top of all that was sent to a follower.
    pub(super) fn heartbeat<B: Copy + Ord + Default>(
        &mut self,
        follower: ValidatorIndex,
        log: &Acceptor<B>,
    ) -> Option<Message<B>> {
        let progress = self.followers.get_mut(&follower)?;
        (progress.rewound_to, progress.told_chosen) = (None, log.chosen());
        let parent = log.at(progress.sent).unwrap_or(log.chosen_point());
        Some(Message::Accept(Accept {
            ballot: log.promised(),
            parent,
            blocks: Vec::new(),
            chosen: log.chosen(),
        }))
    }

    /// The blocks and the chosen height that each follower has not been sent.
    pub(super) fn news<B: Copy + Ord + Default>(
        &mut self,
        log: &Acceptor<B>,
    ) -> Vec<(ValidatorIndex, Message<B>)> {
        let (ballot, chosen, mut messages) = (log.promised(), log.chosen(), Vec::new());
        for (follower, progress) in &mut self.followers {
            while progress.unanswered.len() < MAX_UNANSWERED
                && let Some(parent) = log.at(progress.sent).filter(|parent| *parent != log.last())
            {
                let blocks = log.chain().page(parent.height.saturating_add(1));
                (progress.sent, progress.told_chosen) = (parent.height + blocks.len() as Height, chosen);
                progress.unanswered.push_back(progress.sent);
                messages.push((*follower, Message::Accept(Accept { ballot, parent, blocks, chosen })));
            }
            if progress.accepted.is_some() && std::mem::replace(&mut progress.told_chosen, chosen) < chosen {
                messages.push((*follower, Message::Chosen(ballot, chosen)));
            }
        }
        messages
    }
}
