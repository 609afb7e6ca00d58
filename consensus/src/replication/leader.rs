//! The leader's replication state for each follower: accepted heights, proposals in flight and retransmission.

use super::acceptor::Acceptor;
use super::message::{Accept, Message};
use super::rules;
use std::collections::{BTreeMap, VecDeque};
use witan_types::{Height, ValidatorIndex};

/// The maximum number of unacknowledged `Accept` messages per follower.
const MAX_UNANSWERED: usize = 8;

#[derive(Clone, Debug, Default)]
struct Progress {
    /// The height up to which the follower has accepted this ballot's chain. `None` before its first reply.
    accepted: Option<Height>,
    /// The height of the last block sent to the follower.
    sent: Height,
    /// For each unanswered `Accept`, the height of its last block. The oldest message comes first.
    unanswered: VecDeque<Height>,
    /// The last chosen height sent to the follower.
    sent_chosen: Height,
    /// The height above which blocks were last retransmitted, or `None` if none were since the last heartbeat. When one
    /// `Accept` is lost, the follower answers every later `Accept` with `Missing`. Remembering the height lets the
    /// leader retransmit once, rather than once per reply.
    rewound_to: Option<Height>,
    /// Whether the follower needs blocks that the leader has discarded. Such a follower is sent no blocks until it has
    /// caught up.
    is_far_behind: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct Leader {
    followers: BTreeMap<ValidatorIndex, Progress>,
    quorum: usize,
}

impl Leader {
    /// Creates a new leader's state. It assumes that every follower already has the blocks up to height `chosen`.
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

    /// The highest height that a quorum has accepted. `own` is the height up to which the leader has durably accepted.
    pub(super) fn chosen(&self, own: Height) -> Height {
        let accepted: Vec<Height> =
            self.followers.values().filter_map(|it| it.accepted).chain([own]).collect();
        rules::chosen(&accepted, self.quorum).unwrap_or(0)
    }

    /// Records that `follower` has accepted the blocks up to `height`. Returns whether its accepted height has risen.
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

    /// Schedules retransmission above `height`. Returns false if that was already done since the last heartbeat.
    pub(super) fn rewind(&mut self, follower: ValidatorIndex, height: Height, root: Height) -> bool {
        let Some(progress) = self.followers.get_mut(&follower) else { return false };
        let is_due = progress.rewound_to.is_none_or(|earlier| earlier < height);
        if is_due {
            progress.rewound_to = Some(height);
            progress.sent = height;
            progress.is_far_behind = height < root;
            progress.unanswered.clear();
        }
        is_due
    }

    /// Builds an empty `Accept` whose parent is the last block sent to the follower.
    pub(super) fn heartbeat<B: Copy + Ord + Default>(
        &mut self,
        follower: ValidatorIndex,
        log: &Acceptor<B>,
    ) -> Option<Message<B>> {
        let progress = self.followers.get_mut(&follower)?;
        progress.rewound_to = None;
        progress.sent_chosen = log.chosen();
        let parent = log.at(progress.sent).unwrap_or(log.chosen_point());
        Some(Message::Accept(Accept {
            ballot: log.promised(),
            parent,
            blocks: Vec::new(),
            chosen: log.chosen(),
        }))
    }

    /// Builds the next messages for each follower. They carry the blocks that the follower has not been sent yet, and
    /// the chosen height if it has advanced.
    pub(super) fn next_messages<B: Copy + Ord + Default>(
        &mut self,
        log: &Acceptor<B>,
    ) -> Vec<(ValidatorIndex, Message<B>)> {
        let (ballot, chosen, mut messages) = (log.promised(), log.chosen(), Vec::new());
        for (follower, progress) in &mut self.followers {
            while progress.unanswered.len() < MAX_UNANSWERED
                && let Some(parent) = log.at(progress.sent).filter(|parent| *parent != log.last())
            {
                let blocks = log.chain().page(parent.height.saturating_add(1));
                progress.sent = parent.height + blocks.len() as Height;
                progress.sent_chosen = chosen;
                progress.unanswered.push_back(progress.sent);
                messages.push((*follower, Message::Accept(Accept { ballot, parent, blocks, chosen })));
            }
            if progress.accepted.is_some() && std::mem::replace(&mut progress.sent_chosen, chosen) < chosen {
                messages.push((*follower, Message::Chosen(ballot, chosen)));
            }
        }
        messages
    }
}
