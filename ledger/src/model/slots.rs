//! Slots: the 4,096 parts that the keys of a network fall into, each owned by one group.

mod set;

pub use set::SlotSet;

use std::collections::BTreeSet;
use std::fmt;
use std::ops::Range;
use std::sync::Arc;
use witan_types::{Genesis, GroupId, Hash, Key, sha256};

/// How many bits name a slot.
pub const SLOT_BITS: usize = 12;
/// How many slots there are.
pub const SLOTS: u16 = 1 << SLOT_BITS;

/// The slot of a key: the first 12 bits of the SHA-256 of its routing part. The routing part of a key under
/// `@<account>/` is the account's text; of any other, what the first pair of braces in it encloses, if anything, so
/// that a user can keep keys together; else the whole key.
pub fn slot_of(key: &Key) -> u16 {
    first_bits(&sha256(&[routing_part(key)]))
}

/// The slot of all keys from `start` to before `end`, if they must share one: they have a common prefix that includes their
/// routing part, or there is only one.
pub fn slot_of_range(start: &Key, end: Option<&Key>) -> Option<u16> {
    let end = end?.0.as_slice();
    let position =
        |byte: u8, from: usize| Some(from + start.0.get(from..)?.iter().position(|it| *it == byte)?);
    // Only its first slash shows whether a key that starts with `@` names an account.
    let slash = if start.0.starts_with(b"@") { position(b'/', 0) } else { Some(0) };
    let last = match start.owner() {
        Some(account) if !account.is_empty() => slash,
        _ => braced(&start.0).and_then(|_| Some(position(b'}', position(b'{', 0)?)?.max(slash?))),
    };
    // The prefix ends with `/` or `}`, so its successor differs only in that byte.
    let after_prefix = last.and_then(|last| Some([start.0.get(..last)?, &[start.0.get(last)? + 1]].concat()));
    let limit = after_prefix.unwrap_or_else(|| [start.0.as_slice(), &[0]].concat());
    (end <= limit.as_slice()).then(|| slot_of(start))
}

/// The slots that a group owns from the start: the user groups of genesis share them evenly, in order, and the root group
/// has none.
pub fn first_slots(genesis: &Genesis, group: GroupId) -> Range<u16> {
    let shards = u64::try_from(genesis.groups.len().saturating_sub(1)).unwrap_or(u64::MAX).max(1);
    let below = |shard: u64| {
        let slots = u64::from(SLOTS) * shard.min(shards) / shards;
        u16::try_from(slots).unwrap_or(SLOTS)
    };
    match u64::from(group.0).checked_sub(1) {
        Some(before) => below(before)..below(before.saturating_add(1)),
        None => 0..0,
    }
}

/// The group that owns a slot from the start.
pub fn first_owner(genesis: &Genesis, slot: u16) -> GroupId {
    let owner = genesis.groups.iter().find(|group| first_slots(genesis, group.id).contains(&slot));
    owner.map_or(GroupId(1), |group| group.id)
}

/// The owner of each slot. It is cheap to clone.
#[derive(Clone, PartialEq, Eq)]
pub struct SlotMap {
    owners: Arc<[GroupId]>,
    /// The owner of all slots, if there is one: then no key need be hashed.
    only: Option<GroupId>,
    /// The ID of each slot's latest move. Empty until a slot has moved.
    incarnations: Arc<[u32]>,
}

impl fmt::Debug for SlotMap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let owners: BTreeSet<&GroupId> = self.owners.iter().collect();
        write!(f, "slots of {owners:?}")
    }
}

impl SlotMap {
    /// The map at the start: the user groups of genesis share the slots evenly, in order.
    pub fn first(genesis: &Genesis) -> SlotMap {
        SlotMap::from_fn(|slot| first_owner(genesis, slot))
    }

    /// A map with these owners and no record of moves, for planning and routing.
    pub fn from_fn(owner: impl Fn(u16) -> GroupId) -> SlotMap {
        SlotMap::of((0..SLOTS).map(|slot| (owner(slot), 0)))
    }

    /// The map with this owner and incarnation for each slot.
    pub(crate) fn of(slots: impl Iterator<Item = (GroupId, u32)>) -> SlotMap {
        let (owners, mut incarnations): (Vec<GroupId>, Vec<u32>) = slots.unzip();
        if incarnations.iter().all(|incarnation| *incarnation == 0) {
            incarnations.clear();
        }
        let only = owners.first().copied().filter(|first| owners.iter().all(|owner| owner == first));
        SlotMap { owners: owners.into(), only, incarnations: incarnations.into() }
    }

    /// The owner and incarnation of each slot.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (GroupId, u32)> {
        (0..SLOTS).map(|slot| (self.owner_of_slot(slot), self.incarnation_of_slot(slot)))
    }

    /// Records a move. Slots that a later move has assigned stay, so moves may be recorded in any order.
    pub(crate) fn assign(&mut self, slots: &SlotSet, owner: GroupId, incarnation: u32) {
        let assign = |(slot, old): (u16, (GroupId, u32))| {
            if slots.contains(slot) && old.1 < incarnation { (owner, incarnation) } else { old }
        };
        *self = SlotMap::of((0..SLOTS).zip(self.iter()).map(assign));
    }

    /// Whether any slot has moved since genesis.
    pub fn has_moved(&self) -> bool {
        !self.incarnations.is_empty()
    }

    /// The ID of the latest move of a key's slot, or 0 if it has never moved.
    pub fn incarnation(&self, key: &Key) -> u32 {
        if self.has_moved() { self.incarnation_of_slot(slot_of(key)) } else { 0 }
    }

    /// The ID of a slot's latest move, or 0 if it has never moved.
    pub fn incarnation_of_slot(&self, slot: u16) -> u32 {
        self.incarnations.get(usize::from(slot)).copied().unwrap_or(0)
    }

    /// The slots that a group owns.
    pub fn slots_of(&self, group: GroupId) -> SlotSet {
        (0..SLOTS).filter(|slot| self.owner_of_slot(*slot) == group).collect()
    }

    /// The group that owns the slot of a key.
    pub fn owner(&self, key: &Key) -> GroupId {
        self.only.unwrap_or_else(|| self.owner_of_slot(slot_of(key)))
    }

    /// The group that owns a slot.
    pub fn owner_of_slot(&self, slot: u16) -> GroupId {
        self.owners.get(usize::from(slot)).copied().unwrap_or(GroupId(1))
    }

    /// The first and last slot of each contiguous range that a group owns, in ascending order.
    pub fn ranges_of(&self, group: GroupId) -> impl Iterator<Item = (u16, u16)> {
        self.slots_of(group).ranges().into_iter()
    }
}

/// Like [`slot_of`], given the key's SHA-256. Most keys are their own routing part, and need no second hash.
pub(crate) fn slot_of_hashed(key: &Key, key_hash: &Hash) -> u16 {
    let part = routing_part(key);
    if part.len() == key.0.len() { first_bits(key_hash) } else { first_bits(&sha256(&[part])) }
}

fn first_bits(hash: &Hash) -> u16 {
    let [first, second, ..] = hash.0;
    u16::from_be_bytes([first, second]) >> (16 - SLOT_BITS)
}

fn routing_part(key: &Key) -> &[u8] {
    if let Some(account) = key.owner().filter(|account| !account.is_empty()) {
        return account.as_bytes();
    }
    braced(&key.0).unwrap_or(&key.0)
}

/// The text between the first `{` and the next `}`, unless it is empty.
fn braced(key: &[u8]) -> Option<&[u8]> {
    let open = key.iter().position(|byte| *byte == b'{')?;
    let rest = key.get(open + 1..)?;
    let close = rest.iter().position(|byte| *byte == b'}')?;
    rest.get(..close).filter(|part| !part.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use witan_types::{Account, PublicKey};

    fn slot(text: &str) -> u16 {
        slot_of(&Key::from(text))
    }

    #[test]
    fn a_plain_key_routes_by_the_first_twelve_bits_of_its_hash() {
        // SHA-256("abc") starts with ba 78 (FIPS 180-2, appendix B.1).
        assert_eq!(slot("abc"), 0xba7);
    }

    #[test]
    fn keys_with_the_same_braces_share_a_slot() {
        assert_eq!(slot("user:{abc}:name"), slot("abc"));
        assert_eq!(slot("{abc}{def}"), slot("abc"));
        assert_eq!(slot("a{{abc}"), slot("{abc"));
    }

    #[test]
    fn empty_or_unclosed_braces_route_by_the_whole_key() {
        for key in ["a{}b", "a{b", "a}b{", "{}{abc}"] {
            let whole = first_bits(&sha256(&[key.as_bytes()]));
            assert_eq!(slot(key), whole, "{key}");
        }
    }

    #[test]
    fn all_keys_of_an_account_share_the_slot_of_its_text() {
        let account = Account(PublicKey([7; 32]));
        let expected = slot(&account.to_string());
        assert_eq!(slot_of(&Key::balance_of(&account)), expected);
        assert_eq!(slot(&format!("@{account}/notes/{{elsewhere}}")), expected);
    }

    #[test]
    fn a_key_that_names_no_account_routes_like_any_other() {
        assert_eq!(slot("@/{abc}"), slot("abc"));
        assert_eq!(slot("@{abc}"), slot("abc"));
    }

    #[test]
    fn a_group_may_own_several_ranges() {
        let map =
            SlotMap::of((0..SLOTS).map(|slot| (GroupId(if (1..4000).contains(&slot) { 2 } else { 1 }), 0)));
        let ranges = |group| map.ranges_of(GroupId(group)).collect::<Vec<_>>();
        assert_eq!([0, 1, 2].map(ranges), [vec![], vec![(0, 0), (4000, 4095)], vec![(1, 3999)]]);
    }

    #[test]
    fn a_range_has_one_slot_if_its_prefix_includes_the_routing_part() {
        let of = |start: &str, end: &str| slot_of_range(&start.into(), Some(&end.into()));
        for (start, end) in [("{abc}/", "{abc}0"), ("x{abc}", "x{abc~"), ("@abc/", "@abc0"), ("abc", "abc\0")]
        {
            assert_eq!(of(start, end), Some(slot("abc")), "{start}");
        }
        for (start, end) in
            [("{abc", "{abd"), ("{abc}", "{abd"), ("{}", "{~"), ("@{abc}", "@{abc~"), ("@/", "@0")]
        {
            assert_eq!(of(start, end), None, "{start}");
        }
        assert_eq!(slot_of_range(&"{abc}".into(), None), None);
    }

    proptest! {
        #[test]
        fn no_key_of_a_range_lies_outside_its_slot(prefix in "[@/{}a]{0,6}", ends in ["[@/{}a0~]{0,3}", "[@/{}a0~]{0,3}", "[@/{}a0~]{0,3}"]) {
            let mut keys = ends.map(|end| Key::from(format!("{prefix}{end}").as_str()));
            keys.sort();
            let [start, key, end] = &keys;
            prop_assert!(key == end || slot_of_range(start, Some(end)).is_none_or(|slot| slot == slot_of(key)));
        }

        #[test]
        fn every_key_has_a_slot_below_the_number_of_slots(bytes in prop::collection::vec(any::<u8>(), 1..64)) {
            let key = Key(bytes);
            prop_assert!(slot_of(&key) < SLOTS);
            prop_assert_eq!(slot_of(&key), slot_of_hashed(&key, &sha256(&[&key.0])));
        }
    }
}
