//! The admission window, which decides before signatures are verified whether a node takes a client's transactions.
//!
//! In each shard, a node holds as much of its clients' work as it has lately drained in about 1.5 s. An idle node also
//! takes one large burst. Decision 102 gives the reasons.
//!
//! The host reports each shard's [`Backlog`], passes each client request through [`Window::try_admit`] or
//! [`Window::admit`] once, and releases the [`Place`] when the shards have answered. Retries inside the node and
//! transactions from peers bypass the window, because a client may already have been told that they are accepted.

mod backlog;
mod shard;

pub use backlog::Backlog;

use shard::ShardWindow;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;
use witan_consensus::engine::Tick;
use witan_ledger::mempool::Load;
use witan_types::{GroupId, IdentifiedTransaction};

/// A light client has at most this many transactions in a request, and fewer pending.
const FEW: usize = 8;

/// A transaction with its coordinator.
type Routed = (GroupId, IdentifiedTransaction);

/// The state of a submitted transaction on this node.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Presence {
    /// It is pending, executed or expired, so it adds no work.
    Known,
    /// It is new.
    New {
        /// The number of its signer's verified transactions that are pending.
        pending_of_signer: usize,
    },
}

/// The part of the window that a request holds until its shards have answered.
#[derive(Debug)]
#[must_use = "a place that is never released narrows the window for good"]
pub struct Place {
    client: IpAddr,
    loads: BTreeMap<GroupId, Load>,
    /// The shards in which the load came out of the reserve for light signers.
    from_reserve: BTreeSet<GroupId>,
}

/// The admission state of one node. The root group, and so governance, is exempt.
#[derive(Debug, Default)]
pub struct Window {
    shards: BTreeMap<GroupId, ShardWindow>,
}

fn loads_of<'a>(list: impl IntoIterator<Item = &'a Routed>) -> BTreeMap<GroupId, Load> {
    let mut loads: BTreeMap<GroupId, Load> = BTreeMap::new();
    for (group, tx) in list {
        let load = loads.entry(*group).or_default();
        *load = *load + Load::of(tx);
    }
    loads
}

impl Window {
    /// Records a shard's current backlog. A shard without any report admits everything.
    pub fn observe(&mut self, now: Tick, group: GroupId, backlog: Backlog) {
        if let Some(shard) = self.shards.get_mut(&group) {
            shard.observe(now, backlog);
        } else if group != GroupId::ROOT {
            self.shards.insert(group, ShardWindow::new(now, backlog));
        }
    }

    /// The load that this node's clients may have pending in a shard.
    pub fn limit(&self, group: GroupId) -> Option<Load> {
        self.shards.get(&group).map(ShardWindow::limit)
    }

    /// Admits a whole request if all its shards have room. Otherwise it has no effect, and [`Window::admit`] decides.
    pub fn try_admit(&mut self, now: Tick, client: IpAddr, list: &[Routed]) -> Option<Place> {
        let loads = loads_of(list);
        let is_open = loads.keys().filter_map(|group| self.shards.get(group)).all(ShardWindow::is_open);
        is_open.then(|| self.occupy(now, Place { client, loads, from_reserve: BTreeSet::new() }))
    }

    /// Decides on each transaction of a request, given its presence. A request's new transactions for one shard are
    /// admitted or refused together, which preserves their order.
    pub fn admit(
        &mut self,
        now: Tick,
        client: IpAddr,
        list: &[Routed],
        presences: &[Presence],
    ) -> (Place, Vec<bool>) {
        let new = || {
            list.iter().zip(presences).filter_map(|(routed, presence)| match presence {
                Presence::Known => None,
                Presence::New { pending_of_signer } => Some((routed, *pending_of_signer)),
            })
        };
        let (mut loads, mut from_reserve) = (loads_of(new().map(|it| it.0)), BTreeSet::new());
        let is_small = list.len() <= FEW;
        loads.retain(|group, load| {
            let Some(shard) = self.shards.get_mut(group).filter(|shard| !shard.is_open()) else {
                return true;
            };
            shard.on_congested(now);
            if shard.fits_share(client, *load, is_small) {
                return true;
            }
            let pending = new().filter(|(routed, _)| routed.0 == *group).map(|it| it.1).max().unwrap_or(0);
            if is_small && pending < FEW && shard.take_reserve(now, *load, pending) {
                from_reserve.insert(*group);
                return true;
            }
            false
        });
        let is_admitted = |((group, _), presence): (&Routed, &Presence)| {
            *presence == Presence::Known || loads.contains_key(group)
        };
        let verdicts = list.iter().zip(presences).map(is_admitted).collect();
        (self.occupy(now, Place { client, loads, from_reserve }), verdicts)
    }

    fn occupy(&mut self, now: Tick, mut place: Place) -> Place {
        let client = place.client;
        place.loads.retain(|group, load| {
            self.shards.get_mut(group).map(|shard| shard.occupy(now, client, *load)).is_some()
        });
        place
    }

    /// Returns a request's place. Unless a shard has `accepted` a part of it, the request has used none of the reserve,
    /// so forged transactions cannot exhaust it.
    pub fn release(&mut self, place: Place, accepted: bool) {
        for (group, load) in place.loads {
            if let Some(shard) = self.shards.get_mut(&group) {
                shard.release(place.client, load, !accepted && place.from_reserve.contains(&group));
            }
        }
    }

    /// Whether a client is above its share in every one of these shards, so that a large batch need not be decoded.
    pub fn is_over_share(&self, client: IpAddr, mut shards: impl Iterator<Item = GroupId>) -> bool {
        let is_shut =
            |shard: &ShardWindow| !shard.is_open() && !shard.fits_share(client, Load::default(), false);
        shards.all(|group| self.shards.get(&group).is_some_and(is_shut))
    }

    /// Records that the window or the mempool has refused this load, and returns the delay to suggest. It grows with
    /// the recent refusals. `random` spreads it over its upper half, so that clients do not return together.
    pub fn on_refused(&mut self, now: Tick, group: GroupId, load: Load, random: u16) -> Duration {
        let delay = self.shards.get_mut(&group).map_or(shard::MIN_DELAY, |shard| shard.on_refused(now, load));
        delay - delay / 2 / u32::from(u16::MAX) * u32::from(random)
    }
}

#[cfg(test)]
mod tests;
