//! Multi-Paxos over a chain of two blocks, with three acceptors.
//!
//! Leaders are separate from acceptors, and every message stays deliverable for good, which covers loss, delay and duplication.
//! Acceptors keep their state in a crash, and a crashed leader just stops, so crashes add no states.

use super::{AGREEMENT, forks, holds, is_soak};
use stateright::{Model, Property};
use witan_consensus::paxos::{Ballot, rules};
use witan_consensus::replication::rules as phase_two;
use witan_types::ValidatorIndex;

const QUORUM: usize = 2;
const MAX_BALLOTS: usize = 4;

/// The IDs of a chain's blocks, or 0. An ID is eight times its parent's, plus the ballot that made the block.
pub type Chain = [u8; 2];

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Broken {
    IgnoresReports,
    LowestBallotWins,
    IgnoresParents,
    TooFewPromises,
    AcceptsBelowPromise,
    KeepsOldBallot,
}

/// The accepted blocks, and their ballots.
type Report = (Chain, [u8; 2]);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
struct Acceptor {
    promised: u8,
    log: Report,
    /// Its promise to each ballot, until that ballot has a leader.
    promises: [Option<Report>; MAX_BALLOTS],
    /// The number of blocks that it has accepted under each ballot.
    accepted: [u8; MAX_BALLOTS],
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
struct State {
    acceptors: [Acceptor; 3],
    /// Each ballot's proposals, once it has finished phase one.
    proposed: [Option<Chain>; MAX_BALLOTS],
}

/// Ballots are indices here, and count from 1 in the state.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Step {
    Promise { acceptor: usize, ballot: usize },
    Lead { ballot: usize },
    Propose { ballot: usize },
    Accept { acceptor: usize, ballot: usize },
}

struct Paxos {
    ballots: usize,
    heights: usize,
    broken: Option<Broken>,
}

fn number(index: usize) -> u8 {
    u8::try_from(index + 1).unwrap()
}

fn ballot(number: u8) -> Ballot {
    Ballot { round: number.into(), leader: ValidatorIndex(0) }
}

/// Adds a block that the `index`th leader makes, if the chain is shorter than `heights`.
pub fn extend(chain: &mut Chain, heights: usize, index: usize) -> Option<()> {
    let height = chain[..heights].iter().position(|id| *id == 0)?;
    chain[height] = chain[0] * 8 + number(index);
    Some(())
}

/// Whether chosen prefixes are chains, and agree.
pub fn agree(chosen: &[&[u8]]) -> bool {
    let is_chain = |ids: &[u8]| ids.windows(2).all(|pair| pair[1] / 8 == pair[0]);
    chosen
        .iter()
        .all(|one| is_chain(one) && chosen.iter().all(|other| one.iter().zip(*other).all(|(a, b)| a == b)))
}

impl Paxos {
    fn has(&self, broken: Broken) -> bool {
        self.broken == Some(broken)
    }

    fn recover(&self, reports: &[Report]) -> Chain {
        let mut chain = Chain::default();
        for height in (0..2).filter(|_| !self.has(Broken::IgnoresReports)) {
            let parent = chain[0];
            let reported = reports.iter().filter(|(ids, _)| ids[height] > 0).map(|(ids, ballots)| {
                let rank =
                    if self.has(Broken::LowestBallotWins) { !ballots[height] } else { ballots[height] };
                (
                    ballot(rank),
                    if self.has(Broken::IgnoresParents) { parent } else { ids[height] / 8 },
                    ids[height],
                )
            });
            let Some(id) = rules::select(&parent, reported) else { break };
            chain[height] = id;
        }
        chain
    }

    fn accept(&self, it: &mut Acceptor, index: usize, chain: Chain) -> Option<()> {
        let height = usize::from(it.accepted[index]);
        let id = *chain.get(height).filter(|id| **id > 0)?;
        (phase_two::may_accept(it.promised, number(index)) || self.has(Broken::AcceptsBelowPromise))
            .then_some(())?;
        let (ids, ballots) = &mut it.log;
        if ids[height] != id {
            ids[height..].fill(0);
            ballots[height..].fill(0);
        }
        if ids[height] != id || !self.has(Broken::KeepsOldBallot) {
            (ids[height], ballots[height]) = (id, number(index));
        }
        phase_two::inherit_ballots(ballots);
        it.promised = it.promised.max(number(index));
        it.accepted[index] += 1;
        Some(())
    }
}

impl State {
    fn chosen(&self) -> Vec<&[u8]> {
        let length = |index: usize| {
            phase_two::chosen(&self.acceptors.map(|it| it.accepted[index].into()), QUORUM).unwrap()
        };
        let chains =
            self.proposed.iter().enumerate().filter_map(|(index, chain)| Some((index, chain.as_ref()?)));
        chains.map(|(index, chain)| &chain[..usize::try_from(length(index)).unwrap()]).collect()
    }
}

impl Model for Paxos {
    type State = State;
    type Action = Step;

    fn init_states(&self) -> Vec<State> {
        vec![State::default()]
    }

    fn actions(&self, _: &State, steps: &mut Vec<Step>) {
        for ballot in 0..self.ballots {
            steps.extend([Step::Lead { ballot }, Step::Propose { ballot }]);
            steps.extend((0..3).flat_map(|acceptor| {
                [Step::Promise { acceptor, ballot }, Step::Accept { acceptor, ballot }]
            }));
        }
    }

    fn next_state(&self, last: &State, step: Step) -> Option<State> {
        let mut state = last.clone();
        match step {
            Step::Promise { acceptor, ballot: index } => {
                let it = &mut state.acceptors[acceptor];
                rules::may_promise(ballot(it.promised), ballot(number(index))).then_some(())?;
                it.promised = number(index);
                it.promises[index] = Some(it.log).filter(|_| last.proposed[index].is_none());
            }
            Step::Lead { ballot } => {
                let reports: Vec<Report> =
                    state.acceptors.iter_mut().filter_map(|it| it.promises[ballot].take()).collect();
                (reports.len() + usize::from(self.has(Broken::TooFewPromises)) >= QUORUM).then_some(())?;
                state.proposed[ballot] = Some(self.recover(&reports));
            }
            Step::Propose { ballot } => extend(state.proposed[ballot].as_mut()?, self.heights, ballot)?,
            Step::Accept { acceptor, ballot } => {
                self.accept(&mut state.acceptors[acceptor], ballot, last.proposed[ballot]?)?
            }
        }
        Some(state)
    }

    fn properties(&self) -> Vec<Property<Paxos>> {
        vec![
            Property::always(AGREEMENT, |_: &Paxos, state: &State| agree(&state.chosen())),
            Property::sometimes(
                "a later ballot chooses a whole chain of the first",
                |model: &Paxos, state: &State| {
                    state
                        .chosen()
                        .iter()
                        .skip(1)
                        .any(|ids| ids.len() == model.heights && ids.iter().all(|id| id % 8 == 1))
                },
            ),
        ]
    }
}

fn representative(state: &State) -> State {
    let mut sorted = state.clone();
    sorted.acceptors.sort();
    sorted
}

#[test]
fn paxos_never_forks() {
    if is_soak() {
        holds("Paxos, 4 ballots, 2 blocks", Paxos { ballots: 4, heights: 2, broken: None }, representative);
    }
    holds("Paxos, 3 ballots, 2 blocks", Paxos { ballots: 3, heights: 2, broken: None }, representative);
    holds("Paxos, 4 ballots, 1 block", Paxos { ballots: 4, heights: 1, broken: None }, representative);
}

#[test]
fn paxos_forks_without_any_one_rule() {
    use Broken::{
        AcceptsBelowPromise, IgnoresParents, IgnoresReports, KeepsOldBallot, LowestBallotWins, TooFewPromises,
    };
    for broken in [
        IgnoresReports,
        LowestBallotWins,
        IgnoresParents,
        TooFewPromises,
        AcceptsBelowPromise,
        KeepsOldBallot,
    ] {
        let (ballots, heights) = if broken == KeepsOldBallot { (4, 1) } else { (3, 2) };
        forks(
            &format!("Paxos, {broken:?}"),
            Paxos { ballots, heights, broken: Some(broken) },
            representative,
        );
    }
}
