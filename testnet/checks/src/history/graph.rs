//! The dependency graph of the transactions that took effect. Edges point from the earlier transaction to the later.

use super::appends::Appends;
use super::order::{Order, Orders};
use super::{Dependency, EdgeCounts, History, Key, Value, reads};
use std::collections::BTreeMap;

/// An outgoing edge.
pub(super) struct Edge {
    /// The target node.
    pub(super) to: usize,
    /// The dependency. On a path through a helper node, the edge that leaves the helper has the accurate details.
    pub(super) dependency: Dependency,
}

/// Adjacency lists. The first nodes are the history's transactions, by index; the rest are helper nodes, each
/// representing a completion time or the end of a list's observed prefix. A helper replaces the quadratic number of
/// edges between the transactions on its two sides. Helpers form no cycle among themselves.
pub(super) struct Graph {
    edges: Vec<Vec<Edge>>,
    transactions: usize,
    counts: EdgeCounts,
}

/// The readers of a list's whole observed prefix, for a list that also has unobserved committed appends.
#[derive(Default)]
struct End {
    /// The helper node between these readers and the writers of the unobserved appends.
    node: Option<usize>,
    /// Up to two readers that made an unobserved append themselves. They bypass the helper, which would give them a
    /// false cycle to themselves.
    appending: Vec<usize>,
}

impl Graph {
    /// Builds the graph of a history that has passed the per-read checks.
    pub(super) fn of(history: &History, appends: &Appends, orders: &Orders<'_>) -> Self {
        let transactions = history.transactions.len();
        let edges = (0..transactions).map(|_| Vec::new()).collect();
        let mut graph = Graph { edges, transactions, counts: EdgeCounts::default() };
        for (key, order) in orders.iter() {
            graph.add_writes(appends, key, order);
        }
        graph.add_reads(history, appends, orders);
        graph.add_real_time(history, orders);
        graph
    }

    /// Adds ww edges: from each observed append to the next, and from the last observed append to every unobserved one.
    fn add_writes(&mut self, appends: &Appends, key: Key, order: &Order<'_>) {
        let writer = |value: &Value| appends.find(key, *value).map(|append| append.writer);
        for (earlier, later) in order.read.iter().zip(order.read.iter().skip(1)) {
            if let (Some(from), Some(to)) = (writer(earlier), writer(later)) {
                self.add(from, to, Dependency::WriteWrite { key, earlier: *earlier, later: *later });
            }
        }
        let Some(&earlier) = order.read.last() else { return };
        let Some(from) = writer(&earlier) else { return };
        for &(to, later) in &order.unread {
            self.add(from, to, Dependency::WriteWrite { key, earlier, later });
        }
    }

    /// Adds wr edges from the last append in each read to the reader, and rw edges from the reader to the first append
    /// that it missed.
    fn add_reads(&mut self, history: &History, appends: &Appends, orders: &Orders<'_>) {
        let mut ends: BTreeMap<Key, End> = BTreeMap::new();
        for (reader, key, values, order) in reads::all(history, orders) {
            let writer = |value: Value| Some((appends.find(key, value)?.writer, value));
            if let Some((from, value)) = values.last().copied().and_then(writer) {
                self.add(from, reader, Dependency::WriteRead { key, value });
            }
            match order.read.get(values.len()) {
                Some(&next) => {
                    if let Some((to, value)) = writer(next) {
                        self.add(reader, to, Dependency::ReadWrite { key, value });
                    }
                }
                None if order.unread.is_empty() => {}
                None => self.add_end(ends.entry(key).or_default(), reader, key, order),
            }
        }
    }

    /// Adds rw edges from a reader of the whole observed prefix to every unobserved append other than its own.
    fn add_end(&mut self, end: &mut End, reader: usize, key: Key, order: &Order<'_>) {
        // `unread` is sorted by writer, because the append index yields writers in ascending order.
        let appends_too = order.unread.binary_search_by_key(&reader, |(writer, _)| *writer).is_ok();
        if !appends_too {
            let node = *end.node.get_or_insert_with(|| self.end_node(key, order));
            let value = order.unread.first().map_or(0, |(_, value)| *value);
            self.add(reader, node, Dependency::ReadWrite { key, value });
        } else if end.appending.len() < 2 && !end.appending.contains(&reader) {
            // Two such readers miss each other's append and already form a cycle, so more would add nothing.
            end.appending.push(reader);
            for &(to, value) in &order.unread {
                self.add(reader, to, Dependency::ReadWrite { key, value });
            }
        }
    }

    fn end_node(&mut self, key: Key, order: &Order<'_>) -> usize {
        let node = self.helper();
        for &(to, value) in &order.unread {
            self.add(node, to, Dependency::ReadWrite { key, value });
        }
        node
    }

    /// Adds a helper node and returns its index.
    pub(super) fn helper(&mut self) -> usize {
        self.edges.push(Vec::new());
        self.edges.len() - 1
    }

    /// Adds an edge. Self-edges are dropped, because the order within a transaction is checked separately.
    pub(super) fn add(&mut self, from: usize, to: usize, dependency: Dependency) {
        if from == to {
            return;
        }
        if let Some(leaving) = self.edges.get_mut(from) {
            leaving.push(Edge { to, dependency });
        }
        let count = match dependency {
            Dependency::WriteWrite { .. } => &mut self.counts.write_write,
            Dependency::WriteRead { .. } => &mut self.counts.write_read,
            Dependency::ReadWrite { .. } => &mut self.counts.read_write,
            Dependency::RealTime { .. } => &mut self.counts.real_time,
        };
        *count += 1;
    }

    /// Returns the number of nodes, helpers included.
    pub(super) fn len(&self) -> usize {
        self.edges.len()
    }

    /// Whether a node is a transaction rather than a helper.
    pub(super) fn is_transaction(&self, node: usize) -> bool {
        node < self.transactions
    }

    /// Returns a node's outgoing edges.
    pub(super) fn leaving(&self, node: usize) -> &[Edge] {
        self.edges.get(node).map_or(&[], Vec::as_slice)
    }

    pub(super) fn counts(&self) -> EdgeCounts {
        self.counts
    }
}
