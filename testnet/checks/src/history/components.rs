//! Strongly connected components of the dependency graph.
//!
//! The algorithm is from R. Tarjan, "Depth-First Search and Linear Graph Algorithms" (SIAM Journal on Computing 1,
//! 1972). It uses an explicit stack, because recursion over a long history could overflow the thread's stack.

use super::Kind;
use super::graph::Graph;

/// Sentinel for an unvisited node; real DFS numbers are far smaller.
const UNVISITED: usize = usize::MAX;

/// Sentinel for a node that is already assigned to a component.
const CLOSED: usize = usize::MAX - 1;

/// A dense map from node to number.
pub(super) struct Marks {
    marks: Vec<usize>,
    default: usize,
}

impl Marks {
    /// Creates a map with every node set to `default`.
    pub(super) fn new(nodes: usize, default: usize) -> Self {
        Marks { marks: vec![default; nodes], default }
    }

    pub(super) fn get(&self, node: usize) -> usize {
        self.marks.get(node).copied().unwrap_or(self.default)
    }

    pub(super) fn set(&mut self, node: usize, mark: usize) {
        if let Some(place) = self.marks.get_mut(node) {
            *place = mark;
        }
    }
}

/// Returns the components with more than one node, using only edges of kind `up_to` or lower. Every cycle of such edges
/// lies within one of them.
pub(super) fn components(graph: &Graph, up_to: Kind) -> Vec<Vec<usize>> {
    let nodes = graph.len();
    let mut search = Search {
        graph,
        up_to,
        number: Marks::new(nodes, UNVISITED),
        low: Marks::new(nodes, UNVISITED),
        met: 0,
        open: Vec::new(),
        path: Vec::new(),
        found: Vec::new(),
    };
    for root in 0..nodes {
        if search.number.get(root) == UNVISITED {
            search.explore(root);
        }
    }
    search.found
}

struct Search<'a> {
    graph: &'a Graph,
    up_to: Kind,
    /// DFS preorder number of each node.
    number: Marks,
    /// Lowlink of each node: the smallest preorder number known to be reachable from it among open nodes.
    low: Marks,
    met: usize,
    /// Tarjan's stack: visited nodes that are not yet assigned to a component.
    open: Vec<usize>,
    /// The DFS path from the root, with the number of edges already followed from each node.
    path: Vec<(usize, usize)>,
    found: Vec<Vec<usize>>,
}

impl Search<'_> {
    fn explore(&mut self, root: usize) {
        self.enter(root);
        while let Some((node, followed)) = self.path.pop() {
            match self.graph.leaving(node).get(followed) {
                None => self.leave(node),
                Some(edge) => {
                    self.path.push((node, followed + 1));
                    if edge.dependency.kind() <= self.up_to {
                        self.follow(node, edge.to);
                    }
                }
            }
        }
    }

    fn enter(&mut self, node: usize) {
        self.number.set(node, self.met);
        self.low.set(node, self.met);
        self.met += 1;
        self.open.push(node);
        self.path.push((node, 0));
    }

    fn follow(&mut self, from: usize, to: usize) {
        match self.number.get(to) {
            UNVISITED => self.enter(to),
            CLOSED => {}
            number => self.lower(from, number),
        }
    }

    fn lower(&mut self, node: usize, low: usize) {
        self.low.set(node, low.min(self.low.get(node)));
    }

    /// Finishes a node whose edges have all been followed. If its lowlink equals its own number, it forms a component
    /// with the nodes above it on the stack.
    fn leave(&mut self, node: usize) {
        let low = self.low.get(node);
        if low == self.number.get(node) {
            let start = self.open.iter().rposition(|open| *open == node).unwrap_or(0);
            let component = self.open.split_off(start);
            for member in &component {
                self.number.set(*member, CLOSED);
            }
            if component.len() > 1 {
                self.found.push(component);
            }
        }
        if let Some((parent, _)) = self.path.last().copied() {
            self.lower(parent, low);
        }
    }
}
