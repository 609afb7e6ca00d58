//! The rules that the remote signer's guard checks before it signs a PBFT message. The view must never decrease. The
//! key may vote for only one block per view and height. A view change must report every commit vote that the key has
//! signed above the decided height stated in that view change.

use super::claim::decode;
use super::{PlantedFault, Refusal, Verdict};
use crate::pbft::{Claims, Kind, Point, View, WINDOW};
use crate::planted::Planted;
use borsh::{BorshDeserialize, BorshSerialize};
use std::collections::BTreeMap;
use witan_types::{Hash, Height};

/// The number of heights for which the guard remembers votes. An engine never votes more than this many heights above a
/// block that it knows to be final. The guard therefore forgets a vote only when the vote's height is final.
const KEPT_HEIGHTS: Height = WINDOW as Height;

pub(super) enum Claim {
    Vote(Kind, View, Height),
    ViewChange(View, Claims),
    NewView(View),
}

impl Claim {
    pub(super) fn parse(message: u8, statement: &[u8]) -> Result<Claim, Refusal> {
        let kinds = [Kind::Prepare, Kind::Commit, Kind::ViewChange, Kind::NewView];
        match kinds.into_iter().find(|kind| *kind as u8 == message).ok_or(Refusal::Unknown)? {
            kind @ (Kind::Prepare | Kind::Commit) => {
                decode(statement).map(|(view, block): (View, Point)| Claim::Vote(kind, view, block.height))
            }
            Kind::ViewChange => decode(statement).map(|(view, claims)| Claim::ViewChange(view, claims)),
            Kind::NewView => decode(statement).map(|(view, _): (View, Hash)| Claim::NewView(view)),
        }
    }
}

/// The view and digest of a message that this key has signed.
type Given = (View, Hash);

#[derive(Clone, PartialEq, Eq, Debug, Default, BorshSerialize, BorshDeserialize)]
pub(super) struct Signed {
    /// The highest view in which this key has signed anything.
    view: View,
    /// The lowest height whose votes are remembered.
    floor: Height,
    /// The highest height below `floor` at which a commit vote was signed.
    dropped_commit: Height,
    prepares: BTreeMap<Height, Given>,
    commits: BTreeMap<Height, Given>,
    view_change: Option<Given>,
    new_view: Option<Given>,
}

impl Signed {
    pub(super) fn admit(&mut self, claim: Claim, digest: Hash, planted: Planted<PlantedFault>) -> Verdict {
        let (view, last) = match &claim {
            Claim::Vote(Kind::Prepare, view, height) => (*view, self.prepares.get(height).copied()),
            Claim::Vote(_, view, height) => (*view, self.commits.get(height).copied()),
            Claim::ViewChange(view, _) => (*view, self.view_change),
            Claim::NewView(view) => (*view, self.new_view),
        };
        if last == Some((view, digest)) && !planted.is(PlantedFault::RefusesRepeats) {
            return Ok(false);
        }
        if view < self.view && !(matches!(claim, Claim::Vote(..)) && planted.is(PlantedFault::VotesInOldView))
        {
            return Err(Refusal::Outdated);
        }
        let is_second = last.is_some_and(|(last, _)| last == view);
        match claim {
            Claim::Vote(_, _, height)
                if height < self.floor && !planted.is(PlantedFault::VotesBelowWindow) =>
            {
                return Err(Refusal::Outdated);
            }
            Claim::Vote(..) if is_second && !planted.is(PlantedFault::VotesTwiceAtHeight) => {
                return Err(Refusal::Conflict);
            }
            Claim::ViewChange(_, claims) if is_second || self.is_hidden_by(view, &claims, planted) => {
                return Err(Refusal::Conflict);
            }
            Claim::NewView(_) if is_second && !planted.is(PlantedFault::AnnouncesTwice) => {
                return Err(Refusal::Conflict);
            }
            Claim::Vote(kind, _, height) => self.add_vote(kind, height, (view, digest)),
            Claim::ViewChange(..) => self.view_change = Some((view, digest)),
            Claim::NewView(_) => self.new_view = Some((view, digest)),
        }
        self.view = self.view.max(view);
        Ok(true)
    }

    /// Whether a view change to `next` fails to report a commit vote that this key has signed. Only votes above the
    /// height `claims.decided` must be reported.
    ///
    /// A commit vote cast in view `next` itself always counts as unreported. A valid view change reports only earlier
    /// views, and the guard keeps one commit vote per height, so it can no longer check any earlier vote at that
    /// height.
    fn is_hidden_by(&self, next: View, claims: &Claims, planted: Planted<PlantedFault>) -> bool {
        let is_reported = |height: Height, view: View| {
            view < next && claims.prepared.iter().any(|it| it.block.height == height && it.view >= view)
        };
        let decided = claims.decided.height;
        let hides =
            |(height, (view, _)): (&Height, &Given)| decided < *height && !is_reported(*height, *view);
        (self.commits.iter().any(hides) && !planted.is(PlantedFault::HidesCommit))
            || (decided < self.dropped_commit && !planted.is(PlantedFault::HidesDroppedCommit))
    }

    fn add_vote(&mut self, kind: Kind, height: Height, given: Given) {
        let votes = if kind == Kind::Prepare { &mut self.prepares } else { &mut self.commits };
        votes.insert(height, given);
        self.floor = self.floor.max(height.saturating_sub(KEPT_HEIGHTS - 1));
        self.prepares = self.prepares.split_off(&self.floor);
        let kept = self.commits.split_off(&self.floor);
        let dropped = std::mem::replace(&mut self.commits, kept);
        self.dropped_commit = dropped.into_keys().fold(self.dropped_commit, Height::max);
    }
}
