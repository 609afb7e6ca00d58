//! A subscription's position in each group, as shards are added and retired.
//!
//! A shard is left out only on evidence that the subscriber needs none of its blocks. Anything else is an error.

use crate::error::{NotReady, RpcError};
use crate::parameter::Since;
use crate::server::backend::followed::{Departure, Heights, ShardHistory};
use crate::view::{Bookmark, Position};
use std::collections::BTreeMap;
use witan_types::{GroupId, Height};

/// A node cannot name a height in an emptied shard that it does not host. It uses height 0 and this index plus the
/// number of the shard's departures, which a host resolves to the block after them.
const VACATED: u32 = Position::FIRST_MARKER;

/// What a subscription reads, which decides the blocks that it needs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Subject {
    /// Every block.
    Blocks,
    /// The transactions that blocks decide.
    Account,
    /// The changes of keys.
    State,
}

/// A subscription's next position in each group.
#[derive(Debug)]
pub struct Cursors {
    subject: Subject,
    covers_all: bool,
    positions: BTreeMap<GroupId, Position>,
}

impl Cursors {
    /// Finds the start in each group. `heads` are the tips of the hosted groups that the subscription covers.
    ///
    /// # Errors
    /// If the node cannot deliver everything after the given positions.
    pub fn open(
        subject: Subject,
        (group, since): (Option<GroupId>, Option<Since>),
        heads: &Heights,
        shards: &[ShardHistory],
    ) -> Result<Cursors, RpcError> {
        let (covers_all, resumes) = (group.is_none(), since.is_some());
        let given: Vec<Position> = listed(group, since.as_ref())?.iter().map(Bookmark::position).collect();
        let shard =
            |id: GroupId| shards.iter().find(|it| it.group == id && group.is_none_or(|one| one == id));
        // This comes first, because a node that lags may not know all shards yet.
        for position in &given {
            // The hosts of a retired shard stop at different heights.
            let is_over = position.is_end() || shard(position.group).is_some_and(|it| it.is_retired);
            if let Some(tip) = heads.get(&position.group).filter(|_| !is_over)
                && (position.height, position.index) > (tip.saturating_add(1), 0)
            {
                return Err(RpcError::FutureHeight { height: *tip });
            }
        }
        let starts_now = |id: GroupId| !(resumes && covers_all && shard(id).is_some_and(|it| it.is_added));
        let mut positions: BTreeMap<GroupId, Position> = heads
            .iter()
            .filter(|(id, _)| starts_now(**id))
            .map(|(id, tip)| (*id, block(*id, tip.saturating_add(1))))
            .collect();
        for position in given {
            if shard(position.group).is_none() {
                require_covered(position, heads)?;
            }
            positions.insert(position.group, position);
        }
        let mut cursors = Cursors { subject, covers_all, positions };
        if cursors.needs_all() {
            for shard in shards.iter().filter(|it| it.tip.is_err() && it.had_slots() && starts_now(it.group))
            {
                cursors.positions.entry(shard.group).or_insert(vacated(shard));
            }
        }
        cursors.reconcile(shards)?;
        shards.iter().try_for_each(|shard| cursors.require_ordered(shard))?;
        Ok(cursors)
    }

    /// Refuses to start after changes at a move's target while older ones may still reach this node from its source.
    fn require_ordered(&self, shard: &ShardHistory) -> Result<(), RpcError> {
        let is_overtaken = |it: &Departure| {
            let target = self.positions.get(&it.target).zip(it.arrived_at);
            it.frozen_at.is_none()
                && target.is_some_and(|(at, arrived)| at.height > arrived.saturating_add(1))
        };
        let is_read = self.subject == Subject::State && self.is_before(shard.group, Height::MAX);
        if is_read && shard.departures.iter().any(is_overtaken) { Err(lags(shard)) } else { Ok(()) }
    }

    /// The positions that name a block to read.
    pub fn readable(&self) -> Vec<Position> {
        self.all().filter(|position| is_readable(*position)).collect()
    }

    /// The positions in all groups, markers included.
    pub fn all(&self) -> impl Iterator<Item = Position> {
        self.positions.values().copied()
    }

    pub(super) fn get(&self, group: GroupId) -> Option<Position> {
        self.positions.get(&group).copied()
    }

    /// Moves the cursor of a group.
    pub fn set(&mut self, position: Position) {
        self.positions.insert(position.group, position);
    }

    /// Whether the subscription needs every shard that has keys.
    pub(super) fn needs_all(&self) -> bool {
        self.covers_all && self.subject != Subject::Blocks
    }

    /// Whether a shard may still have events below `height`. One that is not known yet may.
    pub fn is_before(&self, group: GroupId, height: Height) -> bool {
        match self.positions.get(&group) {
            Some(position) => is_readable(*position) && position.height < height,
            None => self.covers_all,
        }
    }

    /// Starts on new shards and ends retired ones.
    ///
    /// # Errors
    /// If the subscriber may need blocks that this node lacks.
    pub fn reconcile(&mut self, shards: &[ShardHistory]) -> Result<(), RpcError> {
        let is_unlisted = |it: &&ShardHistory| self.covers_all && !self.positions.contains_key(&it.group);
        let unlisted: Vec<&ShardHistory> = shards.iter().filter(is_unlisted).collect();
        for shard in unlisted.iter().filter(|it| it.is_added && it.tip.is_ok()) {
            self.set(block(shard.group, 1));
        }
        // First, because a marker does not show whether its shard has gained slots since.
        shards.iter().try_for_each(|shard| self.resolve_if_vacated(shard))?;
        if self.needs_all() {
            // Slots tend to move to newer shards, whose positions decide for the older ones.
            unlisted.iter().rev().try_for_each(|shard| self.skip_if_bygone(shard))?;
        }
        shards.iter().try_for_each(|shard| self.end_if_read(shard))
    }

    fn resolve_if_vacated(&mut self, shard: &ShardHistory) -> Result<(), RpcError> {
        let Some(count) = self.positions.get(&shard.group).copied().and_then(departures_before) else {
            return Ok(());
        };
        let past = shard.departures.get(..count).ok_or_else(|| lags(shard))?;
        if shard.tip.is_ok() {
            // The block of a freeze changes no key, but may decide transactions.
            let decided = Height::from(self.subject == Subject::Account);
            self.set(block(
                shard.group,
                last_freeze(past).ok_or_else(|| lags(shard))?.saturating_add(decided),
            ));
        }
        Ok(())
    }

    /// Leaves out an unlisted shard if the subscriber has read beyond the arrival of all its slots elsewhere.
    fn skip_if_bygone(&mut self, shard: &ShardHistory) -> Result<(), RpcError> {
        let is_unread = |it: &&Departure| {
            self.positions.get(&it.target).is_some_and(|position| {
                is_readable(*position) && it.arrived_at.is_none_or(|height| position.height <= height)
            })
        };
        let unread = shard.departures.iter().find(is_unread);
        let is_bygone = match (&shard.tip, unread) {
            (Err(_), Some(Departure { target, arrived_at: None, .. })) => {
                return Err(syncing(format!("shard {target} lacks the slots of shard {}", shard.group)));
            }
            (Err(error), Some(_)) => return Err(error.clone()),
            (Err(_), None) => shard.had_slots(),
            // Only changes are ordered across a move. Replaying these would put old values after new ones.
            (Ok(_), unread) => unread.is_none() && shard.is_retired && self.subject == Subject::State,
        };
        if is_bygone && shard.is_retired {
            self.set(block(shard.group, 0).ended());
        } else if is_bygone {
            self.set(vacated(shard));
        }
        Ok(())
    }

    fn end_if_read(&mut self, shard: &ShardHistory) -> Result<(), RpcError> {
        let Some(position) = self.positions.get(&shard.group).copied() else { return Ok(()) };
        if position.is_end() && !shard.is_retired {
            return Err(syncing(format!("this node has not seen shard {} retire", shard.group)));
        }
        let is_read = match &shard.tip {
            _ if position.is_end() => true,
            // Such a shard has no transactions, and no node keeps its blocks.
            _ if shard.is_retired && !shard.had_slots() => true,
            // It is hosted, but cannot be read for now.
            Err(error) if error.retryable() && position.height > 1 => return Err(error.clone()),
            Err(_) if self.needs_all() && !shard.had_slots() => false,
            Err(_) if self.needs_all() && position == vacated(shard) => true,
            Err(error) => return Err(error.clone()),
            Ok(_) if !shard.is_retired => false,
            Ok(_) if self.subject == Subject::State => {
                last_freeze(&shard.departures).is_some_and(|it| position.height >= it)
            }
            Ok(tip) => position.height > *tip,
        };
        if is_read && shard.is_retired {
            self.set(position.ended());
        }
        Ok(())
    }
}

/// The position before a block.
pub(super) fn block(group: GroupId, height: Height) -> Position {
    Position { group, height, index: 0 }
}

fn vacated(shard: &ShardHistory) -> Position {
    vacated_after(shard.group, shard.departures.len())
}

/// The marker of a shard that was empty after this many departures.
pub(super) fn vacated_after(group: GroupId, departures: usize) -> Position {
    Position { group, height: 0, index: VACATED | u32::try_from(departures).unwrap_or(0) }
}

/// The inverse of [`vacated_after`].
pub(super) fn departures_before(position: Position) -> Option<usize> {
    let count = position.index.checked_sub(VACATED).filter(|_| position.height == 0 && !position.is_end())?;
    count.try_into().ok()
}

pub(super) fn is_readable(position: Position) -> bool {
    !position.is_end() && departures_before(position).is_none()
}

/// `None` until this node's replica has handed off all these slots.
pub(super) fn last_freeze(departures: &[Departure]) -> Option<Height> {
    departures.iter().try_fold(0, |last, it| it.frozen_at.map(|height| height.max(last)))
}

pub(super) fn listed(group: Option<GroupId>, since: Option<&Since>) -> Result<Vec<Bookmark>, RpcError> {
    since.map_or(Some(Vec::new()), |since| since.bookmarks(group)).ok_or_else(|| {
        RpcError::parameter("from", "an array of {group, height}, or a height together with `group`")
    })
}

fn require_covered(position: Position, heads: &Heights) -> Result<(), RpcError> {
    let expected = if !heads.contains_key(&position.group) {
        let known: Vec<String> = heads.keys().map(ToString::to_string).collect();
        format!("only groups that the subscription covers ({})", known.join(", "))
    } else if !is_readable(position) {
        "a reserved index only in a shard".to_owned()
    } else {
        return Ok(());
    };
    Err(RpcError::parameter_got("from", expected, position.group))
}

pub(super) fn lags(shard: &ShardHistory) -> RpcError {
    syncing(format!("this node has not caught up with the moves out of shard {}", shard.group))
}

pub(super) fn syncing(detail: String) -> RpcError {
    RpcError::NotReady { reason: NotReady::Syncing, detail }
}

#[cfg(test)]
mod tests;
