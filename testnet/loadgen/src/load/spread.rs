//! Key selection that spreads a load evenly over shards, with an exact percentage of cross-shard
//! transactions.

use std::collections::BTreeMap;
use witan_ledger::{SLOTS, SlotMap};
use witan_types::{Genesis, GroupId, Key};

/// The number of distinct keys that a load writes in each shard.
pub const KEYS_OF_GROUP: usize = 2_000;
/// The number of candidate keys, all of one length. A shard with very few slots gets fewer than [`KEYS_OF_GROUP`].
const MAX_NAMES: u64 = 1_000_000;
/// The size of each key.
pub(super) const SPREAD_KEY_BYTES: usize = 13;

/// A set of keys for each shard.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct GroupKeys {
    keys: BTreeMap<GroupId, Vec<Key>>,
}

impl GroupKeys {
    /// Finds keys for every shard of a network whose slots have not moved.
    pub fn new(genesis: &Genesis) -> GroupKeys {
        GroupKeys::of(&SlotMap::first(genesis))
    }

    /// Finds keys for every shard that owns a slot.
    pub(super) fn of(slots: &SlotMap) -> GroupKeys {
        let mut keys: BTreeMap<GroupId, Vec<Key>> =
            (0..SLOTS).map(|slot| (slots.owner_of_slot(slot), Vec::new())).collect();
        let mut missing = keys.len();
        for number in 0..MAX_NAMES {
            if missing == 0 {
                break;
            }
            let key = Key(format!("spread/{number:06}").into_bytes());
            if let Some(of_group) = keys.get_mut(&slots.owner(&key)).filter(|keys| keys.len() < KEYS_OF_GROUP)
            {
                of_group.push(key);
                missing -= usize::from(of_group.len() == KEYS_OF_GROUP);
            }
        }
        GroupKeys { keys }
    }

    /// Returns the number of shards.
    pub fn groups(&self) -> usize {
        self.keys.len()
    }

    /// Returns the indices of the shards that transaction `number` writes, when `share` percent of
    /// transactions span two. The first shard is the coordinator.
    pub fn groups_of(&self, number: u64, share: u32) -> Vec<usize> {
        // 37 is coprime to 100, so every 100 consecutive transactions have exactly the requested
        // share.
        let spans = number.wrapping_mul(37) % 100 < u64::from(share);
        let groups = (self.keys.len() as u64).max(1);
        let here = number % groups;
        let there = (here + 1 + number / groups % groups.saturating_sub(1).max(1)) % groups;
        let places = if spans && groups > 1 { vec![here, there] } else { vec![here] };
        places.into_iter().filter_map(|index| usize::try_from(index).ok()).collect()
    }

    /// Returns the key that transaction `number` writes in the shard with index `group`.
    pub fn key(&self, group: usize, number: u64) -> Option<&Key> {
        let keys = self.keys.values().nth(group)?;
        // Multiplying by an odd constant scatters consecutive numbers over the keys.
        let index = number.wrapping_mul(0x9e37_79b9).checked_rem(keys.len() as u64)?;
        keys.get(usize::try_from(index).ok()?)
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use witan_types::genesis::{GenesisGroup, Parameters};
    use witan_types::{EngineKind, Operators};

    /// Returns a genesis with `groups` shards.
    pub(crate) fn genesis(groups: u32) -> Genesis {
        Genesis {
            name: String::new(),
            time_ms: 0,
            devnet: true,
            permissioned: false,
            validators: Vec::new(),
            followers: Vec::new(),
            operators: Operators::default(),
            groups: (0..=groups).map(|id| GenesisGroup::of_all(GroupId(id), EngineKind::Pbft)).collect(),
            balances: Vec::new(),
            parameters: Parameters::default(),
        }
    }

    #[test]
    fn no_transaction_crosses_shards_if_one_owns_every_slot() {
        let keys = GroupKeys::of(&SlotMap::from_fn(|_| GroupId(3)));
        assert!((0..100).all(|number| keys.groups_of(number, 20) == [0]));
    }

    #[test]
    fn every_group_has_keys_and_each_key_has_one_group() {
        let (genesis, slots) = (genesis(5), SlotMap::first(&genesis(5)));
        let keys = GroupKeys::new(&genesis);
        assert_eq!(keys.groups(), 5);
        for (group, of_group) in &keys.keys {
            assert!(of_group.len() == KEYS_OF_GROUP && of_group.iter().all(|key| slots.owner(key) == *group));
        }
    }
}
