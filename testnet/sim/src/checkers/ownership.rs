//! The ownership checker: at most one shard serves a slot, a move carries all its entries, versions rise across moves,
//! and no transaction ends in two shards.
//!
//! It sees each block when the first honest node executes it. That order respects causality, because a group acts on
//! another one's block only after its seal.

use super::{CheckResult, Promise, ensure};
use std::collections::BTreeMap;
use witan_ledger::moves::Markers;
use witan_ledger::{BlockCommit, Entry, SLOTS, SlotMap, SlotMarker, SlotState, Version, slot_of};
use witan_types::{Genesis, GroupId, Key, TxId};

type Entries = BTreeMap<(u16, Key), Entry>;

#[derive(Debug)]
pub(crate) struct Ownership {
    /// The shard that serves each slot, if any does.
    servers: Vec<Option<GroupId>>,
    /// The entries as the serving shards wrote them.
    served: Entries,
    /// What each shard stores, including staged and leftover copies.
    stored: BTreeMap<GroupId, Entries>,
    ended: BTreeMap<TxId, GroupId>,
}

impl Ownership {
    pub(crate) fn new(genesis: &Genesis) -> Ownership {
        let map = SlotMap::first(genesis);
        let servers = (0..SLOTS).map(|slot| Some(map.owner_of_slot(slot))).collect();
        Ownership { servers, served: Entries::new(), stored: BTreeMap::new(), ended: BTreeMap::new() }
    }

    /// Checks a group's next block.
    pub(crate) fn executed(&mut self, commit: &BlockCommit) -> CheckResult {
        let group = commit.outcome.group;
        for receipt in &commit.receipts {
            let first = *self.ended.entry(receipt.id).or_insert(group);
            ensure(Promise::Ownership, first == group, || {
                format!("transaction {} ended again, after it ended in group {first}", receipt.id)
            })?;
        }
        // Transactions run after a shard has resumed a slot, and before it freezes or drops one.
        let markers =
            Markers::written_in(&commit.changes).map(|markers| markers.by_slot()).unwrap_or_default();
        let is_serving =
            |(_, marker): &(u16, Option<SlotMarker>)| marker.is_some_and(|it| it.state == SlotState::Serving);
        let (serving, others): (Vec<_>, Vec<_>) = (0..SLOTS).zip(markers).partition(is_serving);
        serving.into_iter().try_for_each(|(slot, marker)| self.mark(group, slot, marker))?;
        for (key, entry) in commit.changes.iter().filter(|(key, _)| !key.is_reserved()) {
            self.write(group, (slot_of(key), key.clone()), entry.as_ref())?;
        }
        others.into_iter().try_for_each(|(slot, marker)| self.mark(group, slot, marker))
    }

    /// The entries as the serving shards wrote them.
    pub(crate) fn entries(&self) -> impl Iterator<Item = (&Key, &Entry)> {
        self.served.iter().map(|((_, key), entry)| (key, entry))
    }

    pub(crate) fn serves(&self, group: GroupId, key: &Key) -> bool {
        self.servers.get(usize::from(slot_of(key))) == Some(&Some(group))
    }

    fn write(&mut self, group: GroupId, place: (u16, Key), entry: Option<&Entry>) -> CheckResult {
        let set = |entries: &mut Entries| match entry {
            Some(entry) => entries.insert(place.clone(), entry.clone()),
            None => entries.remove(&place),
        };
        set(self.stored.entry(group).or_default());
        if !self.serves(group, &place.1) {
            return Ok(());
        }
        let before = set(&mut self.served).map_or(Version::default(), |before| before.version);
        let is_renewal = |entry: &Entry| entry.version == before && entry.expires_at_ms().is_some();
        ensure(
            Promise::Ownership,
            entry.is_none_or(|entry| entry.version > before || is_renewal(entry)),
            || format!("the version of {:?} did not rise", place.1),
        )
    }

    fn mark(&mut self, group: GroupId, slot: u16, marker: Option<SlotMarker>) -> CheckResult {
        let in_slot = |entries: &Entries| -> Vec<Entry> {
            let range = (slot, Key(Vec::new()))..(slot + 1, Key(Vec::new()));
            entries.range(range).map(|(_, entry)| entry.clone()).collect()
        };
        let stored = in_slot(self.stored.entry(group).or_default());
        let Some(server) = self.servers.get_mut(usize::from(slot)) else { return Ok(()) };
        if marker.is_none_or(|marker| marker.state == SlotState::Frozen) {
            server.take_if(|server| *server == group);
            return ensure(Promise::Ownership, marker.is_some() || stored.is_empty(), || {
                format!("it still stores entries of slot {slot}")
            });
        }
        let other = server.replace(group).filter(|other| *other != group);
        ensure(Promise::Ownership, other.is_none(), || {
            format!("it serves slot {slot}, and so does {other:?}")
        })?;
        ensure(Promise::Ownership, stored == in_slot(&self.served), || {
            format!("it serves slot {slot} with other entries than its last owner had")
        })
    }

    /// Checks that every slot is served by its owner in `map`.
    pub(crate) fn at_rest(&self, map: &SlotMap) -> CheckResult {
        let wrong =
            (0..SLOTS).zip(&self.servers).find(|(slot, server)| **server != Some(map.owner_of_slot(*slot)));
        ensure(Promise::Ownership, wrong.is_none(), || {
            format!("the slot map contradicts slot and server {wrong:?}")
        })
    }
}
