//! The queue of what a move's source has yet to send. It is stored in pages, so that a block rewrites only its ends.

use crate::model::messages::two_phase::Expiry;
use crate::model::records::{Record, Records};
use borsh::{BorshDeserialize, BorshSerialize};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt::Debug;
use witan_types::transaction::MAX_KEY_BYTES;
use witan_types::{CodecError, Key, Wire};

const PAGE_ITEMS: usize = 1_024;

#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub(crate) enum Item {
    /// A key that changed after it was copied.
    Changed(Key),
    /// A transaction that ended.
    Ended(Expiry),
}

#[derive(Clone, PartialEq, Eq, Debug, Default, BorshSerialize, BorshDeserialize)]
struct Page(VecDeque<Item>);

impl Wire for Page {
    const MAX_BYTES: usize = 4 + PAGE_ITEMS * (5 + MAX_KEY_BYTES);
}

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Backlog {
    /// No page is empty.
    pages: BTreeMap<u64, Page>,
    len: usize,
    /// The pages that the current block has changed.
    changed: BTreeSet<u64>,
}

impl Backlog {
    pub(super) fn restore(&mut self, number: u64, bytes: &[u8]) -> Result<(), CodecError> {
        let page = Page::decode(bytes)?;
        self.len += page.0.len();
        self.pages.insert(number, page);
        Ok(())
    }

    pub(crate) fn len(&self) -> usize {
        self.len
    }

    pub(crate) fn push(&mut self, item: Item) {
        let last = self.pages.last_key_value();
        let number = last.map_or(0, |(number, page)| number + u64::from(page.0.len() >= PAGE_ITEMS));
        self.pages.entry(number).or_default().0.push_back(item);
        self.changed.insert(number);
        self.len += 1;
    }

    /// Removes items from the front for as long as `take` accepts them.
    pub(crate) fn drain_while(&mut self, mut take: impl FnMut(&Item) -> bool) {
        while let Some(mut page) = self.pages.first_entry()
            && page.get_mut().0.pop_front_if(|item| take(item)).is_some()
        {
            self.len -= 1;
            self.changed.insert(*page.key());
            if page.get().0.is_empty() {
                page.remove();
            }
        }
    }

    pub(super) fn flush(&mut self, id: u32, records: &mut Records) {
        for number in std::mem::take(&mut self.changed) {
            match self.pages.get(&number) {
                Some(page) => records.put(Record::Backlog(id, number), page),
                None => records.delete(Record::Backlog(id, number)),
            }
        }
    }

    pub(super) fn delete(self, id: u32, records: &mut Records) {
        self.pages
            .keys()
            .chain(&self.changed)
            .for_each(|number| records.delete(Record::Backlog(id, *number)));
    }
}
