//! The version order of each list, inferred from its longest read.

use super::appends::Appends;
use super::{History, Key, Outcome, Value, Violation};
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

/// The version order of one list.
#[derive(Default)]
pub(super) struct Order<'a> {
    /// The observed prefix: the longest read by a committed transaction, oldest first. Empty if there is no read.
    pub(super) read: &'a [Value],
    /// The first transaction that made that read.
    pub(super) reader: usize,
    /// Transactions that took effect and have unobserved appends, each with its first such value. These appends follow
    /// the observed prefix in an unknown order.
    pub(super) unread: Vec<(usize, Value)>,
}

/// The version orders of all lists.
pub(super) struct Orders<'a> {
    by_key: BTreeMap<Key, Order<'a>>,
    /// Transactions with unknown outcome that are inferred to have committed.
    inferred: BTreeSet<usize>,
}

impl<'a> Orders<'a> {
    /// Finds and validates the longest read of each list.
    ///
    /// # Errors
    ///
    /// If a longest read contains a garbage, aborted or duplicate value.
    pub(super) fn of(history: &'a History, appends: &Appends) -> Result<Self, Violation> {
        let mut orders = Orders { by_key: BTreeMap::new(), inferred: BTreeSet::new() };
        orders.take_longest(history, appends);
        for (key, order) in &orders.by_key {
            sound(history, appends, order.reader, *key, order.read)?;
            let writers = order.read.iter().filter_map(|value| appends.find(*key, *value));
            let unknown = writers.map(|append| append.writer).filter(|writer| is_unknown(history, *writer));
            orders.inferred.extend(unknown);
        }
        orders.find_unread(history, appends);
        Ok(orders)
    }

    fn take_longest(&mut self, history: &'a History, appends: &Appends) {
        for key in appends.keys() {
            self.by_key.entry(key).or_default();
        }
        for (reader, transaction) in history.committed() {
            for (key, values) in transaction.reads() {
                let order = self.by_key.entry(key).or_default();
                if order.read.len() < values.len() {
                    (order.read, order.reader) = (values, reader);
                }
            }
        }
    }

    fn find_unread(&mut self, history: &History, appends: &Appends) {
        let Orders { by_key, inferred } = self;
        for (key, order) in by_key {
            let mut seen: HashMap<usize, usize> = HashMap::new();
            for append in order.read.iter().filter_map(|value| appends.find(*key, *value)) {
                *seen.entry(append.writer).or_default() += 1;
            }
            for (writer, values) in
                appends.to(*key).filter(|(writer, _)| effective(history, inferred, *writer))
            {
                let first_unread = values.get(seen.get(&writer).copied().unwrap_or(0));
                order.unread.extend(first_unread.map(|value| (writer, *value)));
            }
        }
    }

    /// Whether a transaction took effect: it committed, or its outcome is unknown and one of its appends was read.
    pub(super) fn takes_effect(&self, history: &History, number: usize) -> bool {
        effective(history, &self.inferred, number)
    }

    pub(super) fn get(&self, key: Key) -> Option<&Order<'a>> {
        self.by_key.get(&key)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (Key, &Order<'a>)> {
        self.by_key.iter().map(|(key, order)| (*key, order))
    }

    /// Returns the number of lists.
    pub(super) fn keys(&self) -> usize {
        self.by_key.len()
    }
}

fn is_unknown(history: &History, number: usize) -> bool {
    history.transactions.get(number).is_some_and(|one| one.outcome == Outcome::Unknown)
}

fn effective(history: &History, inferred: &BTreeSet<usize>, number: usize) -> bool {
    let committed = history.transactions.get(number).is_some_and(|one| one.outcome == Outcome::Committed);
    committed || inferred.contains(&number)
}

/// Checks that every value in a read was appended by a transaction that did not abort, and appears only once.
///
/// # Errors
///
/// A garbage read, aborted read or duplicate append, for the first offending value.
pub(super) fn sound(
    history: &History,
    appends: &Appends,
    reader: usize,
    key: Key,
    values: &[Value],
) -> Result<(), Violation> {
    let mut seen = HashSet::with_capacity(values.len());
    let reader = history.name(reader);
    for &value in values {
        let Some(append) = appends.find(key, value) else {
            return Err(Violation::GarbageRead { reader, key, value });
        };
        let writer = history.transactions.get(append.writer);
        if writer.is_some_and(|writer| writer.outcome == Outcome::Aborted) {
            let writer = history.name(append.writer);
            return Err(Violation::AbortedRead { reader, writer, key, value });
        }
        if !seen.insert(value) {
            return Err(Violation::DuplicateAppend { reader, key, value });
        }
    }
    Ok(())
}
