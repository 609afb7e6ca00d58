//! Records grouped into transactions. The same file always makes the same groups, so that an interrupted import finds
//! its transactions again.

use super::journal::Span;
use super::records::{Line, Record, Rejection};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use witan_types::{GroupId, Op};

/// The most keys in one transaction.
pub(crate) const MAX_GROUP_KEYS: usize = 64;
/// The most bytes of records in one transaction, unless a single record has more.
pub(crate) const MAX_GROUP_BYTES: usize = 48 * 1024;

/// Records that one transaction writes, in the order of the file; at least one. All belong to one part of the network, and
/// those of that part that stand between them in the file are among them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Group {
    pub(crate) home: GroupId,
    pub(crate) records: Vec<Record>,
}

impl Group {
    /// What names the group: where it begins and ends among the records of its part of the network.
    pub(crate) fn span(&self) -> Span {
        let id = |record: Option<&Record>| record.map_or(0, |record| record.id);
        Span { home: self.home, first: id(self.records.first()), last: id(self.records.last()) }
    }

    /// Its keys, some more than once.
    pub(crate) fn keys(&self) -> impl Iterator<Item = &Vec<u8>> {
        self.records.iter().map(|record| &record.key)
    }

    /// What the transaction does: of several records of a key only the last one would be seen.
    pub(crate) fn ops(&self) -> Vec<Op> {
        let last: BTreeMap<&Vec<u8>, u64> =
            self.records.iter().map(|record| (&record.key, record.id)).collect();
        let stays = |record: &&Record| last.get(&record.key) == Some(&record.id);
        self.records.iter().filter(stays).map(Record::op).collect()
    }

    /// Two halves, the second empty for a single record: a transaction that fails as a whole is tried again in
    /// parts, so that one bad record does not sink its neighbours.
    pub(crate) fn halves(mut self) -> (Group, Group) {
        let records = self.records.split_off(self.records.len().div_ceil(2));
        let second = Group { home: self.home, records };
        (self, second)
    }
}

/// The next step through a file.
#[derive(Debug)]
pub(crate) enum Step {
    /// A full group, or the last one of its part of the network.
    Group(Group),
    /// A record that is not loaded.
    Rejected(Rejection),
}

/// Says which part of the network holds a key: one transaction keeps to one part.
pub(crate) type Home = Box<dyn Fn(&[u8]) -> GroupId>;

/// A group that is not full yet.
#[derive(Default)]
struct Open {
    records: Vec<Record>,
    keys: BTreeSet<Vec<u8>>,
    bytes: usize,
}

/// Groups what a source of lines yields: one group is open for each part of the network.
pub(crate) struct Groups<F> {
    next_line: F,
    home: Home,
    open: BTreeMap<GroupId, Open>,
}

impl<F: FnMut() -> io::Result<Option<Line>>> Groups<F> {
    /// Groups the lines that `next_line` returns until it returns `None`.
    pub(crate) fn new(next_line: F, home: Home) -> Groups<F> {
        Groups { next_line, home, open: BTreeMap::new() }
    }

    /// The next group or rejection; `None` at the end.
    ///
    /// # Errors
    /// If the source can't be read.
    pub(crate) fn next_step(&mut self) -> io::Result<Option<Step>> {
        while let Some(line) = (self.next_line)()? {
            match line {
                Err(rejection) => return Ok(Some(Step::Rejected(rejection))),
                Ok(record) => {
                    if let Some(group) = self.push(record) {
                        return Ok(Some(Step::Group(group)));
                    }
                }
            }
        }
        let last = self.open.pop_first();
        Ok(last.map(|(home, Open { records, .. })| Step::Group(Group { home, records })))
    }

    /// Adds a record, and returns the group that it would have overfilled.
    fn push(&mut self, record: Record) -> Option<Group> {
        let home = (self.home)(&record.key);
        let open = self.open.entry(home).or_default();
        let bytes = record.op_bytes();
        let has_no_room = open.keys.len() >= MAX_GROUP_KEYS && !open.keys.contains(&record.key);
        let is_full = !open.records.is_empty() && (has_no_room || open.bytes + bytes > MAX_GROUP_BYTES);
        let full = is_full.then(|| std::mem::take(open));
        open.keys.insert(record.key.clone());
        open.records.push(record);
        open.bytes += bytes;
        full.map(|Open { records, .. }| Group { home, records })
    }
}

#[cfg(test)]
mod tests;
