//! An ordered map whose copies share their entries, for histories that readers hold while blocks extend them.
//!
//! It is an AA tree (Andersson, "Balanced Search Trees Made Simple", WADS 1993) that copies only the path to a changed
//! entry. A clone takes constant time; an insertion, a lookup and a step of an iterator take logarithmic time.

use std::cmp::Ordering;
use std::fmt;
use std::ops::{Bound, RangeBounds};
use std::sync::Arc;

#[derive(Clone)]
pub(crate) struct SharedMap<K, V>(Option<Arc<Node<K, V>>>);

#[derive(Clone)]
struct Node<K, V> {
    key: K,
    value: V,
    level: u8,
    left: SharedMap<K, V>,
    right: SharedMap<K, V>,
}

/// The entries within two bounds, in ascending order.
pub(crate) struct Range<'a, K, V> {
    map: &'a SharedMap<K, V>,
    bounds: (Bound<K>, Bound<K>),
}

#[cfg(test)]
thread_local! {
    /// The number of entries that this thread's iterators have looked for.
    pub(crate) static STEPS: std::cell::Cell<u64> = const { std::cell::Cell::new(0) };
}

impl<K: Copy + Ord, V: Clone> SharedMap<K, V> {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    pub(crate) fn get(&self, key: &K) -> Option<&V> {
        let node = self.0.as_deref()?;
        match key.cmp(&node.key) {
            Ordering::Less => node.left.get(key),
            Ordering::Equal => Some(&node.value),
            Ordering::Greater => node.right.get(key),
        }
    }

    pub(crate) fn range(&self, range: impl RangeBounds<K>) -> Range<'_, K, V> {
        Range { map: self, bounds: (range.start_bound().cloned(), range.end_bound().cloned()) }
    }

    pub(crate) fn values(&self) -> impl DoubleEndedIterator<Item = &V> {
        self.range(..).map(|(_, value)| value)
    }

    /// Adds an entry, or replaces its value.
    pub(crate) fn insert(&mut self, key: K, value: V) {
        let mut top = match self.0.take() {
            None => Node { key, value, level: 1, left: SharedMap(None), right: SharedMap(None) },
            Some(shared) => {
                let mut node = Arc::unwrap_or_clone(shared);
                match key.cmp(&node.key) {
                    Ordering::Less => node.left.insert(key, value),
                    Ordering::Equal => node.value = value,
                    Ordering::Greater => node.right.insert(key, value),
                }
                node
            }
        };
        // Skew: no left child is on its parent's level.
        if let Some(mut left) = top.left.0.take_if(|it| it.level == top.level).map(Arc::unwrap_or_clone) {
            top.left = left.right;
            left.right = SharedMap(Some(Arc::new(top)));
            top = left;
        }
        // Split: no right grandchild is on that level either.
        let is_full =
            |right: &mut Arc<Node<K, V>>| right.right.0.as_ref().is_some_and(|it| it.level == top.level);
        if let Some(mut right) = top.right.0.take_if(is_full).map(Arc::unwrap_or_clone) {
            top.right = right.left;
            right.left = SharedMap(Some(Arc::new(top)));
            top = Node { level: right.level + 1, ..right };
        }
        self.0 = Some(Arc::new(top));
    }
}

impl<'a, K: Copy + Ord, V> Range<'a, K, V> {
    /// Removes the first entry, or the last, from the range.
    fn take_end(&mut self, is_last: bool) -> Option<(&'a K, &'a V)> {
        #[cfg(test)]
        STEPS.set(STEPS.get() + 1);
        let (mut tree, mut found) = (self.map, None);
        while let Some(node) = tree.0.as_deref() {
            let goes_right = if self.bounds.contains(&node.key) {
                found = Some((&node.key, &node.value));
                is_last
            } else {
                !(self.bounds.0, Bound::Unbounded).contains(&node.key)
            };
            tree = if goes_right { &node.right } else { &node.left };
        }
        let bound = if is_last { &mut self.bounds.1 } else { &mut self.bounds.0 };
        *bound = Bound::Excluded(*found?.0);
        found
    }
}

impl<'a, K: Copy + Ord, V> Iterator for Range<'a, K, V> {
    type Item = (&'a K, &'a V);

    fn next(&mut self) -> Option<Self::Item> {
        self.take_end(false)
    }
}

impl<K: Copy + Ord, V> DoubleEndedIterator for Range<'_, K, V> {
    fn next_back(&mut self) -> Option<Self::Item> {
        self.take_end(true)
    }
}

impl<K, V> Default for SharedMap<K, V> {
    fn default() -> Self {
        SharedMap(None)
    }
}

impl<K: Copy + Ord, V: Clone + PartialEq> PartialEq for SharedMap<K, V> {
    fn eq(&self, other: &Self) -> bool {
        self.range(..).eq(other.range(..))
    }
}

impl<K: Copy + Ord, V: Clone + Eq> Eq for SharedMap<K, V> {}

impl<K: Copy + Ord + fmt::Debug, V: Clone + fmt::Debug> fmt::Debug for SharedMap<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.range(..)).finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::collections::BTreeMap;

    fn depth<K, V>(map: &SharedMap<K, V>) -> u32 {
        map.0.as_ref().map_or(0, |node| 1 + depth(&node.left).max(depth(&node.right)))
    }

    #[test]
    fn keys_in_either_order_give_a_balanced_tree() {
        for sign in [1, -1] {
            let mut map = SharedMap::default();
            (1..1024).for_each(|key| map.insert(sign * key, ()));
            assert!(depth(&map) <= 20);
        }
    }

    proptest! {
        #[test]
        fn every_copy_stays_equal_to_a_btree_map(keys in prop::collection::vec(0..40_u8, 0..60), low in 0..20_u8, high in 20..40_u8) {
            let (mut map, mut model, mut copies) = (SharedMap::default(), BTreeMap::new(), Vec::new());
            for (value, key) in keys.into_iter().enumerate() {
                map.insert(key, value);
                model.insert(key, value);
                copies.push((map.clone(), model.clone()));
            }
            for (map, model) in copies {
                prop_assert!(map.values().eq(model.values()) && map.get(&low) == model.get(&low));
                let (mut range, mut expected) = (map.range(low..high), model.range(low..high));
                prop_assert_eq!(range.next(), expected.next());
                prop_assert!(range.rev().eq(expected.rev()));
            }
        }
    }
}
