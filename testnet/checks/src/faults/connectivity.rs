//! The connectivity graph of a network under faults.

use super::{Fault, Who};
use std::collections::BTreeSet;

/// Directed connectivity between nodes, stored as the set of cut (sender, receiver) links.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Reach {
    nodes: u16,
    cut: BTreeSet<(u16, u16)>,
}

/// Returns the node indexes among `targets`.
pub(super) fn indexes(targets: &[Who]) -> BTreeSet<u16> {
    targets.iter().filter_map(|who| who.place()).collect()
}

impl Reach {
    /// Creates a fully connected network.
    pub fn whole(nodes: u16) -> Reach {
        Reach { nodes, cut: BTreeSet::new() }
    }

    /// Cuts the links that a partition or an isolation cuts. Other faults change nothing.
    pub fn apply(&mut self, fault: &Fault) {
        match fault {
            Fault::Partition { sides, one_way } => {
                self.part(&sides.iter().map(|side| indexes(side)).collect::<Vec<_>>(), *one_way);
            }
            Fault::Isolate { nodes } => self.isolate(&indexes(nodes)),
            _ => {}
        }
    }

    /// Whether messages from `from` to `to` are dropped.
    pub fn is_cut(&self, from: u16, to: u16) -> bool {
        self.cut.contains(&(from, to))
    }

    /// Cuts the links from `from` to `to`. An empty `to` means all nodes.
    pub fn cut(&mut self, from: &BTreeSet<u16>, to: &BTreeSet<u16>) {
        let all: BTreeSet<u16> = (0..self.nodes).collect();
        for one in from {
            let others = if to.is_empty() { &all } else { to };
            self.cut.extend(others.iter().filter(|other| *other != one).map(|other| (*one, *other)));
        }
    }

    /// Cuts the links between sides. With `one_way`, cuts only the first side's outgoing links.
    pub fn part(&mut self, sides: &[BTreeSet<u16>], one_way: bool) {
        for (at, side) in sides.iter().enumerate().filter(|(at, _)| *at == 0 || !one_way) {
            for (_, other) in sides.iter().enumerate().filter(|(index, _)| *index != at) {
                self.cut(side, other);
            }
        }
    }

    /// Cuts all links to and from each of these nodes.
    pub fn isolate(&mut self, alone: &BTreeSet<u16>) {
        let all: BTreeSet<u16> = (0..self.nodes).collect();
        self.cut(alone, &all);
        self.cut(&all, alone);
    }

    /// Returns the peers that `node` cannot receive from, and the peers that it cannot send to.
    pub fn around(&self, node: u16) -> (BTreeSet<u16>, BTreeSet<u16>) {
        let blocked_in = self.cut.iter().filter(|(_, to)| *to == node).map(|(from, _)| *from).collect();
        let blocked_out = self.cut.iter().filter(|(from, _)| *from == node).map(|(_, to)| *to).collect();
        (blocked_in, blocked_out)
    }

    fn are_connected(&self, one: u16, other: u16) -> bool {
        !self.is_cut(one, other) && !self.is_cut(other, one)
    }

    /// Returns the largest fully connected subset of `nodes` that a greedy search finds.
    ///
    /// The search starts from each node's neighbours and repeatedly removes the one with the most
    /// cut links. The result is exact for partitions.
    pub fn largest_together(&self, nodes: &[u16]) -> Vec<u16> {
        let clique = |center: &u16| {
            let mut clique: Vec<u16> =
                nodes.iter().copied().filter(|node| self.are_connected(*center, *node)).collect();
            let cuts = |clique: &[u16], node: u16| {
                clique.iter().filter(|other| !self.are_connected(node, **other)).count()
            };
            while let Some(worst) = clique.iter().copied().max_by_key(|node| cuts(&clique, *node))
                && cuts(&clique, worst) > 0
            {
                clique.retain(|node| *node != worst);
            }
            clique
        };
        let mut cliques: Vec<Vec<u16>> = nodes.iter().map(clique).collect();
        cliques.sort_by_key(|clique| (std::cmp::Reverse(clique.len()), clique.clone()));
        cliques.into_iter().next().unwrap_or_default()
    }
}
