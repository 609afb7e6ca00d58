//! Per-read checks, for anomalies that need no dependency graph.

use super::appends::Appends;
use super::order::{Order, Orders, sound};
use super::{History, Key, MicroOperation, Transaction, Value, Violation};
use std::collections::BTreeMap;

/// Checks every read of every committed transaction.
///
/// # Errors
///
/// The first read that is invalid by itself or conflicts with the longest read of its list.
pub(super) fn check(history: &History, appends: &Appends, orders: &Orders<'_>) -> Result<(), Violation> {
    let reads = Reads { history, appends };
    for (number, transaction) in history.committed() {
        reads.internal(number, transaction)?;
    }
    for (number, key, values, order) in all(history, orders) {
        reads.compatible(number, key, values, order)?;
    }
    for (key, order) in orders.iter() {
        reads.check_program_order(key, order)?;
    }
    for (number, key, values, _) in all(history, orders) {
        reads.not_intermediate(number, key, values)?;
    }
    Ok(())
}

/// Returns every read of a committed transaction, with the version order of its list.
pub(super) fn all<'a>(
    history: &'a History,
    orders: &'a Orders<'a>,
) -> impl Iterator<Item = (usize, Key, &'a [Value], &'a Order<'a>)> {
    history.committed().flat_map(move |(number, transaction)| {
        let known = move |(key, values)| orders.get(key).map(|order| (number, key, values, order));
        transaction.reads().filter_map(known)
    })
}

/// A transaction's own view of a list.
#[derive(Default)]
struct Known<'a> {
    /// Its latest read.
    read: Option<&'a [Value]>,
    /// Its appends since that read.
    appended: Vec<Value>,
}

struct Reads<'a> {
    history: &'a History,
    appends: &'a Appends,
}

impl<'a> Reads<'a> {
    /// Checks internal consistency: each read must reflect the transaction's own earlier reads and appends, as if it
    /// ran in isolation.
    fn internal(&self, number: usize, transaction: &'a Transaction) -> Result<(), Violation> {
        let mut lists: BTreeMap<Key, Known<'a>> = BTreeMap::new();
        for (operation, step) in transaction.operations.iter().enumerate() {
            match step {
                MicroOperation::Append { key, value } => lists.entry(*key).or_default().appended.push(*value),
                MicroOperation::Read { key, values } => {
                    let (key, values) = (*key, values.as_deref().unwrap_or_default());
                    let known = lists.entry(key).or_default();
                    if !self.fits(number, key, known, values) {
                        // Prefer a more specific anomaly, such as a garbage read, if the list contains one.
                        sound(self.history, self.appends, number, key, values)?;
                        let transaction = self.history.name(number);
                        return Err(Violation::InternalInconsistency { transaction, operation, key });
                    }
                    *known = Known { read: Some(values), appended: Vec::new() };
                }
            }
        }
        Ok(())
    }

    /// Whether a read matches the transaction's own view. A first read may start with any values except the
    /// transaction's own: one of those would have been read before it was appended, or out of order.
    fn fits(&self, number: usize, key: Key, known: &Known<'_>, values: &[Value]) -> bool {
        match (known.read, values.strip_suffix(known.appended.as_slice())) {
            (_, None) => false,
            (Some(former), Some(rest)) => former == rest,
            (None, Some(rest)) => {
                let own = self.appends.by(number, key);
                own.is_empty() || !rest.iter().any(|value| self.appends.made_by(number, key, *value))
            }
        }
    }

    /// Checks that a read is a prefix of the list's longest read.
    fn compatible(
        &self,
        number: usize,
        key: Key,
        values: &[Value],
        order: &Order<'_>,
    ) -> Result<(), Violation> {
        if order.read.starts_with(values) {
            return Ok(());
        }
        sound(self.history, self.appends, number, key, values)?;
        let mut pairs = order.read.iter().zip(values).enumerate();
        match pairs.find(|(_, (left, right))| left != right) {
            None => Ok(()),
            Some((place, (&first_value, &second_value))) => {
                let (first, second) = (self.history.name(order.reader), self.history.name(number));
                Err(Violation::IncompatibleOrders { key, place, first, first_value, second, second_value })
            }
        }
    }

    /// Checks that the longest read contains a prefix of each transaction's appends, in program order.
    fn check_program_order(&self, key: Key, order: &Order<'_>) -> Result<(), Violation> {
        let mut seen: BTreeMap<usize, usize> = BTreeMap::new();
        for &value in order.read {
            let Some(append) = self.appends.find(key, value) else { continue };
            let count = seen.entry(append.writer).or_default();
            match self.appends.by(append.writer, key).get(*count) {
                Some(&missing) if missing != value => {
                    let (reader, writer) =
                        (self.history.name(order.reader), self.history.name(append.writer));
                    return Err(Violation::MisorderedAppends { reader, writer, key, value, missing });
                }
                _ => *count += 1,
            }
        }
        Ok(())
    }

    /// Checks for an intermediate read (G1b): the last value by another transaction must be that transaction's final
    /// append to the list.
    fn not_intermediate(&self, number: usize, key: Key, values: &[Value]) -> Result<(), Violation> {
        let others = values.iter().rev().find(|value| !self.appends.made_by(number, key, **value));
        let Some((&value, append)) = others.and_then(|value| Some((value, self.appends.find(key, *value)?)))
        else {
            return Ok(());
        };
        match self.appends.by(append.writer, key).get(append.place + 1) {
            None => Ok(()),
            Some(&missing) => {
                let (reader, writer) = (self.history.name(number), self.history.name(append.writer));
                Err(Violation::IntermediateRead { reader, writer, key, value, missing })
            }
        }
    }
}
