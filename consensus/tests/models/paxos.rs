//! Multi-Paxos over a chain of two blocks, with three acceptors.
//!
//! Leaders are separate from acceptors, and every message stays deliverable forever, which covers loss, delay and
//! duplication. Acceptors keep their state in a crash, and a crashed leader just stops, so crashes add no states.

use super::polls::{FALLS, Marks, Mistake, Polled};
use super::{AGREEMENT, forks, holds, is_soak, reads_stale};
use stateright::{Model, Property};
use witan_consensus::marks::{self, Mark};
use witan_consensus::paxos::{Ballot, rules};
use witan_consensus::replication::rules as phase_two;
use witan_types::ValidatorIndex;

const QUORUM: usize = 2;
const MAX_BALLOTS: usize = 4;

/// A chain's block IDs by height; 0 means no block. A block's ID is `8 * parent_id + proposing_ballot`.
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
    /// The log that the acceptor reported in its promise to each ballot, kept until that ballot finishes phase one.
    promises: [Option<Report>; MAX_BALLOTS],
    /// The number of blocks accepted under each ballot.
    accepted: [u8; MAX_BALLOTS],
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
struct State {
    acceptors: [Acceptor; 3],
    /// For each ballot, the chain that its leader has proposed, or `None` until the leader finishes phase one.
    proposed: [Option<Chain>; MAX_BALLOTS],
    /// Whether any step so far lowered a member's floor: the lowest height that the member may report to a reader from
    /// then on. See [`Polled::lowers_a_floor`].
    has_floor_fallen: bool,
}

/// A transition. `ballot` is a zero-based index, whereas ballot numbers in the state start at 1.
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
    mistake: Option<Mistake>,
}

fn number(index: usize) -> u8 {
    u8::try_from(index + 1).unwrap()
}

fn ballot(number: u8) -> Ballot {
    Ballot { round: number.into(), leader: ValidatorIndex(0) }
}

/// Appends a block proposed in ballot number `index + 1`. Returns `None` if the chain already has `heights` blocks.
pub fn extend(chain: &mut Chain, heights: usize, index: usize) -> Option<()> {
    let height = chain[..heights].iter().position(|id| *id == 0)?;
    chain[height] = chain[0] * 8 + number(index);
    Some(())
}

/// The height of a chain's last block.
pub fn last_height(chain: &Chain) -> Mark {
    chain.iter().map(|id| Mark::from(*id > 0)).sum()
}

/// Whether every chosen prefix has valid parent links, and no two prefixes conflict.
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
            ids[height] = id;
            ballots[height] = number(index);
        }
        phase_two::inherit_ballots(ballots);
        it.promised = it.promised.max(number(index));
        it.accepted[index] += 1;
        Some(())
    }
}

impl State {
    /// The number of blocks that two of the three acceptors have accepted under a ballot.
    fn accepted_by_majority(&self, index: usize) -> u8 {
        let [a, b, c] = self.acceptors.each_ref().map(|it| it.accepted[index]);
        c.clamp(a.min(b), a.max(b))
    }

    fn chosen(&self) -> Vec<&[u8]> {
        let length = |index: usize| {
            phase_two::chosen(&self.acceptors.map(|it| it.accepted[index].into()), QUORUM).unwrap()
        };
        let chains =
            self.proposed.iter().enumerate().filter_map(|(index, chain)| Some((index, chain.as_ref()?)));
        chains.map(|(index, chain)| &chain[..usize::try_from(length(index)).unwrap()]).collect()
    }
}

impl Polled for Paxos {
    fn is_polled(&self) -> bool {
        self.broken.is_none()
    }

    fn mistake(&self) -> Option<Mistake> {
        self.mistake
    }

    fn has_floor_fallen(state: &State) -> bool {
        state.has_floor_fallen
    }

    fn marks(&self, state: &State) -> Marks {
        std::array::from_fn(|acceptor| match self.mistake {
            // The mutant answers with the highest height that the acceptor knows to be chosen. Assume that acceptors
            // lead ballots in rotation, and that each knows the results of only its own ballots.
            Some(Mistake::DecidedMarks) => {
                let led = (acceptor..self.ballots).step_by(3);
                led.map(|index| state.accepted_by_majority(index).into()).max().unwrap_or(0)
            }
            _ => last_height(&state.acceptors[acceptor].log.0),
        })
    }

    /// For each acceptor, the highest height at which it was part of a majority that chose a block. The acceptor never
    /// again gives a reader a lower height.
    fn floors(&self, state: &State) -> Marks {
        let chosen: [u8; MAX_BALLOTS] = std::array::from_fn(|index| state.accepted_by_majority(index));
        let floor =
            |it: &Acceptor| (0..MAX_BALLOTS).map(|at| it.accepted[at].min(chosen[at])).fold(0, u8::max);
        state.acceptors.each_ref().map(|it| floor(it).into())
    }

    fn required(&self, state: &State, answers: Marks) -> Option<Mark> {
        let mut leaders = (0..self.ballots).rev().filter(|index| state.proposed[*index].is_some());
        let trusted = match self.mistake {
            Some(Mistake::TrustsNewLeader) => leaders.next(),
            Some(Mistake::TrustsDeposedLeader) => leaders.nth(1),
            _ => return marks::required(answers, self.marks_needed(QUORUM)),
        };
        trusted.map(|index| state.accepted_by_majority(index).into())
    }

    fn newest_final(&self, state: &State) -> Mark {
        state.chosen().iter().map(|ids| ids.len() as Mark).max().unwrap_or(0)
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
        state.has_floor_fallen |= self.lowers_a_floor(last, &state);
        Some(state)
    }

    fn properties(&self) -> Vec<Property<Paxos>> {
        self.with_polls(vec![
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
            Property::sometimes(FALLS, |model: &Paxos, state: &State| {
                let is_cut = |it: &Acceptor| it.accepted.iter().any(|n| last_height(&it.log.0) < (*n).into());
                // A log of one block is never shortened, so a model with one height is exempt from this property.
                model.heights == 1 || (state.acceptors.iter().any(is_cut) && model.newest_final(state) > 0)
            }),
        ])
    }
}

fn representative(state: &State) -> State {
    let mut sorted = state.clone();
    sorted.acceptors.sort();
    sorted
}

fn setting(ballots: usize, heights: usize) -> Paxos {
    Paxos { ballots, heights, broken: None, mistake: None }
}

#[test]
fn paxos_never_forks() {
    if is_soak() {
        holds("Paxos, 4 ballots, 2 blocks", setting(4, 2), representative);
    }
    holds("Paxos, 3 ballots, 2 blocks", setting(3, 2), representative);
    holds("Paxos, 4 ballots, 1 block", setting(4, 1), representative);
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
            Paxos { broken: Some(broken), ..setting(ballots, heights) },
            representative,
        );
    }
}

#[test]
fn paxos_reads_are_stale_under_each_mistake() {
    use Mistake::{DecidedMarks, TooFewMarks, TrustsDeposedLeader, TrustsNewLeader};
    for mistake in [DecidedMarks, TooFewMarks, TrustsDeposedLeader, TrustsNewLeader] {
        let model = Paxos { mistake: Some(mistake), ..setting(2, 1) };
        reads_stale(&format!("Paxos, {mistake:?}"), model, State::clone);
    }
}
