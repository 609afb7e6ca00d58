//! Cycle search: finds a short cycle of the most basic dependency kind.

use super::components::{Marks, components};
use super::graph::Graph;
use super::{Cycle, Dependency, History, Kind, Step, Violation};
use std::collections::VecDeque;

/// Maximum number of start transactions tried in a component. More starts would rarely find a shorter cycle.
const MAX_STARTS: usize = 64;

/// Distance of a node that the search has not reached.
const UNREACHED: usize = usize::MAX;

/// Checks that the graph is acyclic.
///
/// # Errors
///
/// A cycle of the most basic kind present.
pub(super) fn none_in(history: &History, graph: &Graph) -> Result<(), Violation> {
    if components(graph, Kind::RealTime).is_empty() {
        return Ok(());
    }
    for kind in [Kind::WriteWrite, Kind::WriteRead, Kind::ReadWrite, Kind::RealTime] {
        // The smallest component is likely to contain a short cycle.
        let smallest = components(graph, kind).into_iter().min_by_key(Vec::len);
        if let Some(path) = smallest.and_then(|component| shortest(graph, kind, &component)) {
            return Err(violation(kind, to_cycle(history, graph, &path)));
        }
    }
    Ok(())
}

fn violation(kind: Kind, cycle: Cycle) -> Violation {
    match kind {
        Kind::WriteWrite => Violation::WriteCycle(cycle),
        Kind::WriteRead => Violation::InformationCycle(cycle),
        Kind::ReadWrite => Violation::AntiDependencyCycle(cycle),
        Kind::RealTime => Violation::RealTimeCycle(cycle),
    }
}

/// A cycle as a list of nodes, each with its incoming dependency. The last node is the start.
type Path = Vec<(usize, Dependency)>;

/// Returns the shortest cycle through any of the component's first `MAX_STARTS` transactions.
fn shortest(graph: &Graph, up_to: Kind, component: &[usize]) -> Option<Path> {
    let mut inside = Marks::new(graph.len(), 0);
    component.iter().for_each(|node| inside.set(*node, 1));
    let starts = component.iter().copied().filter(|node| graph.is_transaction(*node)).take(MAX_STARTS);
    let paths = starts.filter_map(|start| Search::of(graph, up_to, &inside, start).path());
    paths.min_by_key(|path| path.iter().filter(|(node, _)| graph.is_transaction(*node)).count())
}

/// A 0-1 breadth-first search for the shortest cycle through `start`. Helper nodes have zero weight.
struct Search<'a> {
    graph: &'a Graph,
    up_to: Kind,
    inside: &'a Marks,
    start: usize,
    distance: Marks,
    /// The predecessor of each node, with the dependency that leads from it.
    reached: Vec<Option<(usize, Dependency)>>,
    queue: VecDeque<(usize, usize)>,
}

impl<'a> Search<'a> {
    fn of(graph: &'a Graph, up_to: Kind, inside: &'a Marks, start: usize) -> Self {
        let mut distance = Marks::new(graph.len(), UNREACHED);
        distance.set(start, 0);
        let reached = vec![None; graph.len()];
        Search { graph, up_to, inside, start, distance, reached, queue: VecDeque::from([(start, 0)]) }
    }

    fn path(mut self) -> Option<Path> {
        while let Some((node, distance)) = self.queue.pop_front() {
            // Stale entry: a shorter path to this node was found after it was queued.
            if distance > self.distance.get(node) {
                continue;
            }
            for edge in self.graph.leaving(node) {
                if edge.dependency.kind() > self.up_to || self.inside.get(edge.to) == 0 {
                    continue;
                }
                if edge.to == self.start {
                    return Some(self.back(node, edge.dependency));
                }
                self.reach(node, distance, edge.to, edge.dependency);
            }
        }
        None
    }

    fn reach(&mut self, from: usize, distance: usize, to: usize, dependency: Dependency) {
        let is_transaction = self.graph.is_transaction(to);
        let distance = distance + usize::from(is_transaction);
        if distance >= self.distance.get(to) {
            return;
        }
        self.distance.set(to, distance);
        if let Some(reached) = self.reached.get_mut(to) {
            *reached = Some((from, dependency));
        }
        if is_transaction {
            self.queue.push_back((to, distance));
        } else {
            self.queue.push_front((to, distance));
        }
    }

    /// Reconstructs the path to `last` and closes it with the edge back to the start.
    fn back(&self, last: usize, dependency: Dependency) -> Path {
        let mut path = vec![(self.start, dependency)];
        let mut node = last;
        while let Some((from, dependency)) = self.reached.get(node).copied().flatten() {
            path.push((node, dependency));
            node = from;
        }
        path.reverse();
        path
    }
}

/// Converts a cycle of nodes into steps between transactions, dropping helper nodes.
fn to_cycle(history: &History, graph: &Graph, path: &Path) -> Cycle {
    let transactions = path.iter().filter(|(node, _)| graph.is_transaction(*node));
    let mut from = path.last().map_or(0, |(start, _)| *start);
    let mut steps = Vec::new();
    for &(to, dependency) in transactions {
        let dependency = with_times(history, from, dependency);
        steps.push(Step { from: history.name(from), to: history.name(to), dependency });
        from = to;
    }
    Cycle { steps }
}

/// Puts the earlier transaction's completion time into a real-time dependency. The edge itself only carries the time of
/// the last helper node on the path.
fn with_times(history: &History, from: usize, dependency: Dependency) -> Dependency {
    let completed = history.transactions.get(from).and_then(|one| one.completed_us);
    match (dependency, completed) {
        (Dependency::RealTime { invoked_us, .. }, Some(completed_us)) => {
            Dependency::RealTime { completed_us, invoked_us }
        }
        _ => dependency,
    }
}
