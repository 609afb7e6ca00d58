//! PBFT's safety predicates: what a validator may sign, and which blocks a new view must re-propose. Safety depends on
//! these rules, and on each signed message being durable before it is sent.
//!
//! Sources: Castro and Liskov, "Practical Byzantine Fault Tolerance" (OSDI 1999), sections 4.2 (prepare, commit) and
//! 4.4 (view changes). The paper agrees on each sequence number independently. Here blocks form a chain, with several
//! heights in flight. Two ordering rules make that safe: a member prepares a block only after accepting its parent in
//! the same view, and casts commit votes in chain order, parent first. The ancestors of a decided block are therefore
//! decided too, and a new view can choose its blocks height by height.

use borsh::{BorshDeserialize, BorshSerialize};
use std::collections::BTreeMap;
use witan_types::{BlockId, Height};

/// A PBFT view; the first of an epoch is 0.
pub type View = u64;

/// A block's height and id.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, BorshSerialize, BorshDeserialize)]
pub struct Point {
    /// The block's height.
    pub height: Height,
    /// The block's id.
    pub id: BlockId,
}

/// A block's height and id, with its parent's id.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Link {
    /// The block's height.
    pub height: Height,
    /// The block's id.
    pub id: BlockId,
    /// The parent's id.
    pub parent: BlockId,
}

impl Link {
    /// The block's height and id.
    pub fn point(&self) -> Point {
        Point { height: self.height, id: self.id }
    }

    /// Whether this block is a direct child of `below`.
    pub fn extends(&self, below: Point) -> bool {
        below.height.checked_add(1) == Some(self.height) && self.parent == below.id
    }
}

/// A block for which a quorum signed prepares in one view.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Prepared {
    /// The view.
    pub view: View,
    /// The block.
    pub link: Link,
}

/// The state that a member reports in a view change.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Report {
    /// The member's newest decided block.
    pub decided: Point,
    /// At most one entry per height above `decided`: the block that was prepared in the highest view.
    pub prepared: Vec<Prepared>,
}

/// Whether a member may prepare a block in `view`. The block must extend `accepted_below`, the block that the member
/// accepted at the previous height. Also, the member must not have prepared a different block at this height in this
/// view (section 4.2, "has not accepted a pre-prepare message for view v and sequence number n containing a different
/// digest"). `before` is the view and block of the member's last prepare at this height.
pub fn may_prepare(view: View, link: &Link, accepted_below: Point, before: Option<(View, BlockId)>) -> bool {
    let is_first = before.is_none_or(|(last, id)| last < view || (last == view && id == link.id));
    is_first && link.extends(accepted_below)
}

/// Whether a member may cast a commit vote for a block in `view`. The block must have been prepared in the same view,
/// and its parent must be decided or have the member's commit vote in this view. Without that order, a block could be
/// decided although a new view drops its parent.
pub fn may_commit(view: View, prepared_view: View, is_committed_below: bool) -> bool {
    prepared_view == view && is_committed_below
}

/// Whether a member may leave `view` for `next`. Afterwards it never votes in `view` again.
pub fn may_give_up(view: View, next: View) -> bool {
    next > view
}

/// Whether a member whose decided height is `decided` may prepare and commit in a view that starts from height `start`.
/// Blocks up to `start` are final and are not re-proposed, so voting at such a height could decide a second block
/// there.
pub fn may_take_part(start: Height, decided: Height) -> bool {
    decided >= start
}

/// The highest height at which a member may vote, even for re-proposed blocks (the high water mark of section 4.3). The
/// window starts at `stable`, the height of the last durable checkpoint, because a restart resumes from there.
pub fn window_end(stable: Height, window: usize) -> Height {
    stable.saturating_add(window as Height)
}

/// Whether a member's commit votes fit in one view-change message. `commits` counts its votes above the final block
/// that the message reports. No vote may be omitted: it may have helped to decide a block, and a new view that is
/// unaware of that block could replace it.
pub fn may_report(commits: usize, window: usize) -> bool {
    commits <= window
}

/// The starting block of a new view: the highest decided block in `reports`.
pub fn start(reports: &[Report]) -> Option<Point> {
    reports.iter().map(|report| report.decided).max()
}

/// Returns a new view's starting block and the blocks that the view must re-propose, in ascending order (section 4.4,
/// "min-s" and "max-s", adapted to a chain).
///
/// At each height, the candidates are the prepared blocks that extend the block chosen at the previous height. The
/// candidate from the highest view wins. The list ends at the first height without a candidate.
///
/// Using only the certificate with the highest view and height would be unsafe. A later view may have prepared only a
/// lower height again, and its certificate would then hide a decided block above that height.
pub fn choose(reports: &[Report]) -> Option<(Point, Vec<Link>)> {
    let start = start(reports)?;
    let mut by_height: BTreeMap<Height, Vec<Prepared>> = BTreeMap::new();
    for prepared in reports.iter().flat_map(|report| &report.prepared) {
        by_height.entry(prepared.link.height).or_default().push(*prepared);
    }
    let (mut below, mut chosen) = (start, Vec::new());
    while let Some(next) = below.height.checked_add(1).and_then(|height| by_height.get(&height)) {
        let extending = next.iter().filter(|prepared| prepared.link.extends(below));
        let Some(highest) = extending.max_by_key(|prepared| prepared.view) else { break };
        below = highest.link.point();
        chosen.push(highest.link);
    }
    Some((start, chosen))
}

/// Whether a member's view-change `report` hides one of its commit votes. The member voted for `committed` in `view`,
/// and sent the report for the later view `next`. An honest report either shows that the vote's height is decided, or
/// lists a block that was prepared at that height in `view` or later.
pub fn hides(report: &Report, next: View, view: View, committed: Point) -> bool {
    let reported = |prepared: &Prepared| prepared.link.height == committed.height && prepared.view >= view;
    view < next && report.decided.height < committed.height && !report.prepared.iter().any(reported)
}

#[cfg(test)]
mod tests;
