//! Two-phase and three-phase commit when the coordinator becomes unreachable after both participants have voted yes.
//!
//! Each participant then runs the termination protocol with the peers it can reach (Skeen, "Nonblocking Commit
//! Protocols", SIGMOD 1981). Three-phase commit always terminates, but a partition can make the participants disagree.
//! Two-phase commit blocks instead.
//! [`witness`](super::witness) has the form of three-phase commit that Witan uses.

use stateright::{Checker, Model, Property};

const ATOMIC: &str = "no participant commits while another aborts";
const BLOCKED: &str = "a participant must wait for the coordinator";

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
enum Stage {
    Prepared,
    PreCommitted,
    Committed,
    Aborted,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct State {
    participants: [Stage; 2],
    /// The stage that the coordinator last told the participants to enter.
    order: Stage,
    has_coordinator: bool,
    is_partitioned: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Step {
    Order(Stage),
    Deliver(usize),
    LoseCoordinator,
    Partition,
    Terminate(usize),
}

struct Commit {
    has_three_phases: bool,
    partitions: bool,
}

impl Commit {
    /// The decision of a participant that has timed out, or `None` if the participant must block.
    fn termination(&self, state: &State, at: usize) -> Option<Stage> {
        let reached =
            if state.is_partitioned { &state.participants[at..=at] } else { &state.participants[..] };
        let decided = reached.iter().copied().find(|it| matches!(it, Stage::Committed | Stage::Aborted));
        let guess = if reached.contains(&Stage::PreCommitted) { Stage::Committed } else { Stage::Aborted };
        decided.or(self.has_three_phases.then_some(guess))
    }
}

impl Model for Commit {
    type State = State;
    type Action = Step;

    fn init_states(&self) -> Vec<State> {
        vec![State {
            participants: [Stage::Prepared; 2],
            order: Stage::Prepared,
            has_coordinator: true,
            is_partitioned: false,
        }]
    }

    fn actions(&self, state: &State, steps: &mut Vec<Step>) {
        steps.extend(self.partitions.then_some(Step::Partition));
        if !state.has_coordinator {
            return steps.extend([Step::Terminate(0), Step::Terminate(1)]);
        }
        steps.extend([Step::LoseCoordinator, Step::Deliver(0), Step::Deliver(1)]);
        if state.order == Stage::Prepared {
            let yes = if self.has_three_phases { Stage::PreCommitted } else { Stage::Committed };
            steps.extend([Step::Order(yes), Step::Order(Stage::Aborted)]);
        } else if state.participants == [Stage::PreCommitted; 2] {
            steps.push(Step::Order(Stage::Committed));
        }
    }

    fn next_state(&self, last: &State, step: Step) -> Option<State> {
        let mut state = last.clone();
        match step {
            Step::Order(order) => state.order = order,
            Step::Deliver(at) => state.participants[at] = last.order,
            Step::LoseCoordinator => state.has_coordinator = false,
            Step::Partition => state.is_partitioned = true,
            Step::Terminate(at) => state.participants[at] = self.termination(last, at)?,
        }
        Some(state)
    }

    fn properties(&self) -> Vec<Property<Commit>> {
        vec![
            Property::always(ATOMIC, |_: &Commit, state: &State| {
                !(state.participants.contains(&Stage::Committed)
                    && state.participants.contains(&Stage::Aborted))
            }),
            Property::sometimes(BLOCKED, |model: &Commit, state: &State| {
                !state.has_coordinator && model.termination(state, 0).is_none()
            }),
        ]
    }
}

/// Returns the shortest trace that violates atomicity, if any, and whether a participant can block.
fn check(has_three_phases: bool, partitions: bool) -> (Option<Vec<Step>>, bool) {
    let checker = Commit { has_three_phases, partitions }.checker().spawn_bfs().join();
    (checker.discovery(ATOMIC).map(|path| path.into_actions()), checker.discovery(BLOCKED).is_some())
}

#[test]
fn two_phase_commit_blocks_but_never_splits() {
    assert_eq!(check(false, true), (None, true));
}

#[test]
fn three_phase_commit_neither_blocks_nor_splits_after_a_crash() {
    assert_eq!(check(true, false), (None, false));
}

#[test]
fn three_phase_commit_splits_under_a_partition() {
    let steps = check(true, true).0.expect("a split");
    println!("{steps:?}");
    assert!(
        steps.len() == 6
            && steps.contains(&Step::Partition)
            && steps.contains(&Step::Order(Stage::PreCommitted))
    );
}
