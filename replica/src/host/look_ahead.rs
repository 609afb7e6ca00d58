//! Look-ahead: leaders withhold a transaction that would meet the locks of one that goes first, in any hosted shard.
//!
//! It is a local form of Calvin's scheduling (Thomson et al., SIGMOD 2012). A conflict in two-phase commit costs several
//! blocks and a backoff, whereas a withheld transaction starts as soon as the other is decided. Locks and claims still
//! ensure safety and fairness. Only keys with a recent conflict are scheduled, so other loads pay nothing.

use crate::event::Schedule;
use crate::faults::{Mutant, PlantedFault};
use crate::pool::{Contender, Stage};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use witan_ledger::locks::Mode;
use witan_types::{GroupId, Key, TxId};

/// The maximum number of hot keys.
const MAX_HOT_KEYS: usize = 1_024;
/// A key is hot for this long after a conflict on it, real or avoided.
const HOT_FOR: Duration = Duration::from_secs(10);
/// A transaction keeps others waiting only for this long after its arrival, since it may be stuck.
const MAX_AGE: Duration = Duration::from_secs(3);

/// A shard's transactions on hot keys.
pub(super) type Listed<'a> = (GroupId, &'a TxId, &'a Contender);

#[derive(Debug, Default)]
pub(super) struct LookAhead {
    /// The time of each hot key's last conflict.
    conflicts: BTreeMap<Key, Duration>,
    /// The same keys, for the replicas.
    hot: Arc<BTreeSet<Key>>,
    /// The time at which the timer is due.
    timer: Option<Duration>,
}

/// The lock modes of the transactions that go first.
struct Taken<'a> {
    modes: BTreeMap<&'a Key, Vec<Mode>>,
    mutant: Mutant,
}

impl<'a> Taken<'a> {
    fn add(&mut self, contender: &'a Contender) {
        for (key, mode) in contender.modes.iter().filter(|_| contender.is_cross_shard) {
            let taken = self.modes.entry(key).or_default();
            // One of each kind suffices.
            if !taken.iter().any(|it| it == mode || it.is_compatible(*mode)) {
                taken.push(*mode);
            }
        }
    }

    fn conflict<'c>(&self, contender: &'c Contender) -> Option<&'c Key> {
        let excludes = |one: Mode, other: Mode| {
            !one.is_compatible(other)
                || (self.mutant.is(PlantedFault::WithholdsAdds) && one.delta().is_some())
        };
        let meets = |key: &Key, mode: Mode| {
            self.modes.get(key).is_some_and(|it| it.iter().any(|it| excludes(*it, mode)))
        };
        contender.modes.iter().find(|(key, mode)| meets(key, **mode)).map(|(key, _)| key)
    }
}

impl LookAhead {
    pub(super) fn is_idle(&self) -> bool {
        self.hot.is_empty()
    }

    pub(super) fn on_conflict(&mut self, now: Duration, key: &Key) {
        if let Some(last) = self.conflicts.get_mut(key) {
            *last = now;
        } else if self.conflicts.len() < MAX_HOT_KEYS {
            self.conflicts.insert(key.clone(), now);
            Arc::make_mut(&mut self.hot).insert(key.clone());
        }
    }

    /// Decides which transactions wait. Returns each shard's schedule, and the delay of a new timer for the next review.
    pub(super) fn review(
        &mut self,
        now: Duration,
        shards: impl Iterator<Item = GroupId>,
        mut listed: Vec<Listed<'_>>,
        mutant: Mutant,
    ) -> (BTreeMap<GroupId, Schedule>, Option<Duration>) {
        for (key, _) in self.conflicts.extract_if(.., |_, last| now.saturating_sub(*last) >= HOT_FOR) {
            Arc::make_mut(&mut self.hot).remove(&key);
        }
        // All nodes use this order. With that of arrival, two leaders could wait for each other.
        listed.sort_unstable_by_key(|(_, id, it)| (it.stage == Stage::Waiting, it.expires_at_ms, **id));
        let (mut taken, mut withheld) = (Taken { modes: BTreeMap::new(), mutant }, Vec::new());
        for (group, id, contender) in listed {
            let waited = now.saturating_sub(contender.since);
            let may_wait = contender.stage == Stage::Waiting
                && (waited < contender.max_wait || mutant.is(PlantedFault::WithholdsForEver));
            let conflict = may_wait.then(|| taken.conflict(contender)).flatten();
            if let Some(key) = conflict {
                self.on_conflict(now, key);
                withheld.push((group, *id, contender.since + contender.max_wait));
            }
            // After half of its wait it reserves its keys, or a stream of compatible transactions would starve it.
            let goes_first = conflict.is_none() || waited >= contender.max_wait / 2;
            if goes_first && (waited < MAX_AGE || mutant.is(PlantedFault::WithholdsForEver)) {
                taken.add(contender);
            }
        }
        let schedule = |shard: GroupId| Schedule {
            hot: Arc::clone(&self.hot),
            withheld: withheld.iter().filter(|(group, ..)| *group == shard).map(|(_, id, _)| *id).collect(),
        };
        let schedules = shards.map(|shard| (shard, schedule(shard))).collect();
        let next = withheld.iter().map(|(.., until)| *until).filter(|until| *until > now).min();
        let next = next.filter(|next| !self.timer.is_some_and(|at| now < at && at <= *next));
        self.timer = next.or(self.timer);
        (schedules, next.map(|next| next - now))
    }
}
