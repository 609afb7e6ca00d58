//! Lists that allocate fixed-size blocks.
//!
//! Pages grow and shrink constantly. With one exact allocation per list, freed memory would seldom fit another list, and
//! fragmentation would waste a fifth of a tree's memory.

use std::mem;

/// Items in a piece.
const PIECE: usize = 8;

#[derive(Clone, Debug)]
pub(super) struct Pieces<T> {
    /// The last block's items beyond the length are unused.
    pieces: Vec<Box<[T; PIECE]>>,
    len: usize,
}

impl<T> Default for Pieces<T> {
    fn default() -> Pieces<T> {
        Pieces { pieces: Vec::new(), len: 0 }
    }
}

impl<T: Copy + Default> Pieces<T> {
    pub(super) fn len(&self) -> usize {
        self.len
    }

    pub(super) fn get(&self, at: usize) -> Option<&T> {
        self.pieces.get(at / PIECE).filter(|_| at < self.len)?.get(at % PIECE)
    }

    pub(super) fn get_mut(&mut self, at: usize) -> Option<&mut T> {
        self.pieces.get_mut(at / PIECE).filter(|_| at < self.len)?.get_mut(at % PIECE)
    }

    /// Puts an item before the one at `at`, or at the end if that is there.
    pub(super) fn insert(&mut self, at: usize, item: T) {
        if self.len.is_multiple_of(PIECE) {
            self.pieces.reserve_exact(1);
            self.pieces.push(Box::new([T::default(); PIECE]));
        }
        self.len += 1;
        let (mut moved, mut from) = (item, at % PIECE);
        for piece in self.pieces.iter_mut().skip(at / PIECE) {
            if let Some(behind) = piece.get_mut(from..) {
                behind.rotate_right(1);
                behind.iter_mut().take(1).for_each(|first| mem::swap(first, &mut moved));
            }
            from = 0;
        }
    }

    /// Takes out the item at `at`, if there is one.
    pub(super) fn remove(&mut self, at: usize) -> Option<T> {
        let removed = *self.get(at)?;
        let mut moved = T::default();
        for (number, piece) in self.pieces.iter_mut().enumerate().skip(at / PIECE).rev() {
            let from = if number == at / PIECE { at % PIECE } else { 0 };
            if let Some(behind) = piece.get_mut(from..) {
                behind.rotate_left(1);
                behind.iter_mut().rev().take(1).for_each(|last| mem::swap(last, &mut moved));
            }
        }
        self.truncate(self.len - 1);
        Some(removed)
    }

    /// Keeps the first `len` items.
    pub(super) fn truncate(&mut self, len: usize) {
        self.len = self.len.min(len);
        self.pieces.truncate(self.len.div_ceil(PIECE));
    }

    /// Takes out the items from `at` on.
    pub(super) fn split_off(&mut self, at: usize) -> Pieces<T> {
        let behind = self.iter().skip(at).copied().collect();
        self.truncate(at);
        behind
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &T> {
        self.pieces.iter().flat_map(|piece| piece.iter()).take(self.len)
    }

    pub(super) fn extend<'a>(&mut self, items: impl Iterator<Item = &'a T>)
    where
        T: 'a,
    {
        items.for_each(|item| self.insert(self.len, *item));
    }
}

impl<T: Copy + Default> FromIterator<T> for Pieces<T> {
    fn from_iter<I: IntoIterator<Item = T>>(items: I) -> Pieces<T> {
        let mut items = items.into_iter().peekable();
        let mut all = Pieces { pieces: Vec::with_capacity(items.size_hint().0.div_ceil(PIECE)), len: 0 };
        while items.peek().is_some() {
            let mut piece = Box::new([T::default(); PIECE]);
            for (place, item) in piece.iter_mut().zip(&mut items) {
                *place = item;
                all.len += 1;
            }
            all.pieces.push(piece);
        }
        all
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[derive(Clone, Copy, Debug)]
    enum Step {
        Insert(usize, u16),
        Remove(usize),
        Split(usize),
        Truncate(usize),
    }

    fn steps() -> impl Strategy<Value = Vec<Step>> {
        let step = (0..10, any::<usize>(), any::<u16>()).prop_map(|(kind, at, item)| match kind {
            0..6 => Step::Insert(at, item),
            6..8 => Step::Remove(at),
            8 => Step::Split(at),
            _ => Step::Truncate(at),
        });
        proptest::collection::vec(step, 0..120)
    }

    proptest! {
        #[test]
        fn it_holds_what_a_list_in_one_piece_holds(steps in steps()) {
            let (mut pieces, mut list) = (Pieces::default(), Vec::new());
            for step in steps {
                match step {
                    Step::Insert(at, item) => {
                        let at = at % (list.len() + 1);
                        list.insert(at, item);
                        pieces.insert(at, item);
                    }
                    Step::Remove(at) => {
                        let at = at % (list.len() + 1);
                        let removed = (at < list.len()).then(|| list.remove(at));
                        prop_assert_eq!(pieces.remove(at), removed);
                    }
                    Step::Split(at) => {
                        let at = at % (list.len() + 1);
                        let (behind, expected) = (pieces.split_off(at), list.split_off(at));
                        prop_assert_eq!(behind.iter().copied().collect::<Vec<u16>>(), expected.clone());
                        pieces.extend(behind.iter());
                        list.extend(expected);
                    }
                    Step::Truncate(len) => {
                        let len = list.len().saturating_sub(len % 12);
                        list.truncate(len);
                        pieces.truncate(len);
                    }
                }
                prop_assert_eq!(pieces.len(), list.len());
                prop_assert_eq!(pieces.iter().copied().collect::<Vec<u16>>(), list.clone());
                for at in 0..list.len() + 10 {
                    prop_assert_eq!(pieces.get(at), list.get(at));
                    prop_assert_eq!(pieces.get_mut(at), list.get_mut(at));
                }
            }
        }
    }
}
