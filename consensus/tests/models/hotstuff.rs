//! Jolteon's rules with order votes: four members, one of them Byzantine.
//!
//! The adversary is stronger than in reality, so the model over-approximates the engine:
//!
//! - The Byzantine member signs every possible vote, order vote and timeout. Two honest signatures therefore make a
//!   quorum, and the Byzantine member needs no state.
//! - Every leader equivocates: in each round, honest members may receive two blocks, with any certified parents.
//! - Any member may use or ignore a certificate as soon as enough votes exist. Only its durable safety state
//!   (`Promises`) constrains a member, as after a crash.
//! - A timeout reports the lowest quorum certificate that the rules allow, and a timeout certificate uses the quorum
//!   with the lowest reports. Higher reports would only rule out more votes.

use super::polls::{Marks, Mistake, Polled};
use super::{AGREEMENT, forks, holds, is_soak, reads_stale};
use stateright::{Model, Property};
use std::fmt::{self, Debug, Formatter};
use witan_consensus::hotstuff::rules::{self, Link, Promises, TimeoutReport};
use witan_consensus::marks::Mark;
use witan_types::{BlockId, Hash};

/// Honest members.
const HONEST: usize = 3;
/// The number of honest signatures that make a quorum with the Byzantine member's.
const HONEST_QUORUM: usize = 2;
/// The maximum number of rounds in any configuration.
const MAX_ROUNDS: usize = 4;
/// The maximum number of proposals per round in any configuration.
const MAX_BLOCKS: usize = 2;

/// A mutant: the safety rule to disable.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Broken {
    OrderVoteWithoutLock,
    OrderVoteAfterTimeout,
    TimeoutMaximumIgnored,
    CommitAcrossGap,
    VoteTwice,
    TimeoutBelowLock,
    VoteWithoutLock,
    /// Disabling this rule must not fork the chain, because the rule is only defence in depth.
    VoteBelowOrderVote,
}

/// A block, as its round (from 1) and its index among that round's proposals. `None` is the base block.
type Id = Option<(usize, usize)>;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
struct Member {
    /// The member's durable safety state: `[last_voted_round, one_chain_round, highest_timeout_round]`.
    promises: [u8; 3],
    /// The blocks that the member voted for, by round. A mutant may vote for both blocks of a round.
    voted: [[bool; MAX_BLOCKS]; MAX_ROUNDS],
    ordered: [[bool; MAX_BLOCKS]; MAX_ROUNDS],
    /// For each round in which the member timed out, the round of the quorum certificate that it reported.
    gave_up: [Option<u8>; MAX_ROUNDS],
}

impl Member {
    fn promises(&self) -> Promises {
        let [last_voted_round, one_chain_round, highest_timeout_round] = self.promises.map(u64::from);
        Promises { last_voted_round, one_chain_round, highest_timeout_round }
    }

    /// The member's locked round, `one_chain_round`.
    fn lock(&self) -> u64 {
        self.promises[1].into()
    }

    fn promise(&mut self, promises: Promises) {
        let Promises { last_voted_round, one_chain_round, highest_timeout_round } = promises;
        let parts = [last_voted_round, one_chain_round, highest_timeout_round];
        self.promises = parts.map(|round| u8::try_from(round).unwrap());
    }
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
struct State {
    members: [Member; HONEST],
    /// Each block that some honest member voted for, with its parent.
    parents: [[Option<Id>; MAX_BLOCKS]; MAX_ROUNDS],
    /// Whether any step so far has decreased a member's floor: the lower bound on the rounds that the member may tell
    /// readers to wait for. See [`Polled::lowers_a_floor`].
    has_floor_fallen: bool,
}

#[derive(Clone, PartialEq, Eq)]
enum Step {
    Vote { member: usize, round: usize, block: usize, parent: Id },
    OrderVote { member: usize, round: usize, block: usize },
    TimeOut { member: usize, round: usize, high: u64 },
}

impl Debug for Step {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let name =
            |id: Id| id.map_or("base".to_owned(), |(round, block)| format!("r{round}{}", ["a", "b"][block]));
        match *self {
            Step::Vote { member, round, block, parent } => {
                write!(f, "n{member} votes {} on {}", name(Some((round, block))), name(parent))
            }
            Step::OrderVote { member, round, block } => {
                write!(f, "n{member} orders {}", name(Some((round, block))))
            }
            Step::TimeOut { member, round, high } => write!(f, "n{member} gives up r{round} high r{high}"),
        }
    }
}

struct Jolteon {
    rounds: usize,
    /// The number of different proposals that honest members may receive in a round.
    blocks: usize,
    broken: Option<Broken>,
    mistake: Option<Mistake>,
}

fn round_of(id: Id) -> u64 {
    id.map_or(0, |(round, _)| round as u64)
}

fn block_id(id: Id) -> BlockId {
    let (round, block) = id.map_or((0, 0), |(round, block)| (round, block + 1));
    BlockId(Hash([u8::try_from(round * 8 + block).unwrap(); 32]))
}

impl State {
    fn count(&self, signed: impl Fn(&Member) -> bool) -> usize {
        self.members.iter().filter(|member| signed(member)).count()
    }

    fn is_certified(&self, id: Id) -> bool {
        id.is_none_or(|(round, block)| self.count(|member| member.voted[round - 1][block]) >= HONEST_QUORUM)
    }

    fn is_ordered(&self, (round, block): (usize, usize)) -> bool {
        self.count(|member| member.ordered[round - 1][block]) >= HONEST_QUORUM
    }

    fn blocks(&self) -> impl DoubleEndedIterator<Item = (usize, usize)> + '_ {
        let all = (1..=MAX_ROUNDS).flat_map(|round| (0..MAX_BLOCKS).map(move |block| (round, block)));
        all.filter(|(round, block)| self.parents[round - 1][*block].is_some())
    }

    fn certified(&self) -> impl Iterator<Item = Id> + '_ {
        std::iter::once(None).chain(self.blocks().map(Some).filter(|id| self.is_certified(*id)))
    }

    fn parent(&self, (round, block): (usize, usize)) -> Id {
        self.parents[round - 1][block].unwrap()
    }

    /// The timeout certificate for `round` with the lowest possible `high_qc_round`, if a quorum has timed out.
    fn timeout_report(&self, round: usize) -> Option<TimeoutReport> {
        let given_up = round.checked_sub(1)?;
        let mut reports: Vec<u8> =
            self.members.iter().filter_map(|member| member.gave_up[given_up]).collect();
        reports.sort_unstable();
        let highest = *reports.get(HONEST_QUORUM - 1)?;
        Some(TimeoutReport { round: round as u64, high_qc_round: highest.into() })
    }

    fn link(&self, id: (usize, usize)) -> Link {
        Link { id: block_id(Some(id)), parent: block_id(self.parent(id)), round: id.0 as u64 }
    }

    /// Whether `id` is `below` or a descendant of it.
    fn extends(&self, id: (usize, usize), below: (usize, usize)) -> bool {
        let mut at = Some(id);
        while let Some(block) = at {
            if block == below {
                return true;
            }
            at = self.parent(block);
        }
        false
    }
}

impl Jolteon {
    fn has(&self, broken: Broken) -> bool {
        self.broken == Some(broken)
    }

    fn may_vote(&self, member: &Member, round: usize, parent: Id, timeout: Option<TimeoutReport>) -> bool {
        let mut promises = member.promises();
        if self.has(Broken::VoteTwice) {
            promises.last_voted_round = 0;
        }
        let timeout = match timeout {
            Some(timeout) if self.has(Broken::TimeoutMaximumIgnored) => {
                Some(TimeoutReport { high_qc_round: 0, ..timeout })
            }
            timeout => timeout,
        };
        rules::may_vote(&promises, round as u64, round_of(parent), timeout)
    }

    /// The round of the lowest quorum certificate that `member` may report in a timeout for `round`.
    fn lowest_report(&self, state: &State, member: &Member, round: usize) -> Option<u64> {
        let mut promises = member.promises();
        if self.has(Broken::TimeoutBelowLock) {
            promises.one_chain_round = 0;
        }
        let tc_round = state.timeout_report(round - 1).map(|timeout| timeout.round);
        let mut known: Vec<u64> = state.certified().map(round_of).collect();
        known.sort_unstable();
        known.into_iter().find(|high| rules::may_time_out(&promises, round as u64, *high, tc_round))
    }

    fn is_final(&self, state: &State, id: (usize, usize)) -> bool {
        let parent = state.link(id);
        let has_final_child = |child: (usize, usize)| {
            let child_link = state.link(child);
            let across_gap = self.has(Broken::CommitAcrossGap) && child_link.parent == parent.id;
            state.is_certified(Some(child)) && (across_gap || rules::is_final(&parent, &child_link))
        };
        state.is_ordered(id) || (state.is_certified(Some(id)) && state.blocks().any(has_final_child))
    }

    fn agrees(&self, state: &State) -> bool {
        let finals: Vec<(usize, usize)> = state.blocks().filter(|id| self.is_final(state, *id)).collect();
        let on_one_chain = |one: &(usize, usize), other: &(usize, usize)| {
            state.extends(*one, *other) || state.extends(*other, *one)
        };
        finals.iter().all(|one| finals.iter().all(|other| on_one_chain(one, other)))
    }

    fn add_votes(&self, state: &State, member: usize, round: usize, steps: &mut Vec<Step>) {
        let timeout = state.timeout_report(round - 1);
        let certified: Vec<Id> = state.certified().filter(|id| round_of(*id) < round as u64).collect();
        for parent in certified {
            if !self.may_vote(&state.members[member], round, parent, timeout) {
                continue;
            }
            let slots = &state.parents[round - 1];
            let new = slots.iter().position(Option::is_none);
            for (block, slot) in slots.iter().enumerate().take(self.blocks) {
                let is_there = *slot == Some(parent) && !state.members[member].voted[round - 1][block];
                if is_there || new == Some(block) {
                    steps.push(Step::Vote { member, round, block, parent });
                }
            }
        }
    }
}

impl Polled for Jolteon {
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
        let [a, b, c] = &state.members;
        let Some(mistake) = self.mistake.filter(|it| *it != Mistake::TooFewMarks) else {
            return [a.lock(), b.lock(), c.lock()];
        };
        [a, b, c].map(|it| {
            let rounds = state.blocks().filter_map(|id @ (round, block)| match mistake {
                Mistake::OrderVoteKeepsMark => it.voted[round - 1][block].then(|| round_of(state.parent(id))),
                Mistake::VoteKeepsMark => it.ordered[round - 1][block].then_some(round as u64),
                // This mutant answers readers with the round of the member's newest decided block. Assume that the
                // member has received no quorum of order votes. It has then decided only those final blocks that are
                // below its locked round.
                _ => Some(round as u64).filter(|round| *round < it.lock() && self.is_final(state, id)),
            });
            rounds.max().unwrap_or(0)
        })
    }

    /// A member answers readers with its locked round, which is durable and only rises. The current answer is therefore
    /// a lower bound on all later answers.
    fn floors(&self, state: &State) -> Marks {
        self.marks(state)
    }

    fn required(&self, _: &State, answers: Marks) -> Option<Mark> {
        self.required_with_liar(answers)
    }

    fn newest_final(&self, state: &State) -> Mark {
        round_of(state.blocks().rfind(|id| self.is_final(state, *id)))
    }
}

impl Model for Jolteon {
    type State = State;
    type Action = Step;

    fn init_states(&self) -> Vec<State> {
        vec![State::default()]
    }

    fn actions(&self, state: &State, steps: &mut Vec<Step>) {
        for (member, it) in state.members.iter().enumerate() {
            for round in 1..=self.rounds {
                self.add_votes(state, member, round, steps);
                // A timeout in the last round enables no further step, so it is not explored.
                if round < self.rounds && it.gave_up[round - 1].is_none() {
                    let high = self.lowest_report(state, it, round);
                    steps.extend(high.map(|high| Step::TimeOut { member, round, high }));
                }
            }
            for (round, block) in state.blocks().filter(|id| state.is_certified(Some(*id))) {
                let may = self.has(Broken::OrderVoteAfterTimeout)
                    || rules::may_order_vote(&it.promises(), round as u64);
                if may && !it.ordered[round - 1][block] {
                    steps.push(Step::OrderVote { member, round, block });
                }
            }
        }
    }

    fn next_state(&self, last: &State, step: Step) -> Option<State> {
        let mut state = last.clone();
        match step {
            Step::Vote { member, round, block, parent } => {
                state.parents[round - 1][block] = Some(parent);
                let it = &mut state.members[member];
                it.voted[round - 1][block] = true;
                let mut promises = rules::after_vote(it.promises(), round as u64, round_of(parent));
                if self.has(Broken::VoteWithoutLock) {
                    promises.one_chain_round = it.promises().one_chain_round;
                }
                it.promise(promises);
            }
            Step::OrderVote { member, round, block } => {
                let it = &mut state.members[member];
                it.ordered[round - 1][block] = true;
                let before = it.promises();
                let mut promises = rules::after_order_vote(before, round as u64);
                if self.has(Broken::VoteBelowOrderVote) {
                    promises.last_voted_round = before.last_voted_round;
                }
                if !self.has(Broken::OrderVoteWithoutLock) {
                    it.promise(promises);
                }
            }
            Step::TimeOut { member, round, high } => {
                let it = &mut state.members[member];
                it.gave_up[round - 1] = Some(u8::try_from(high).unwrap());
                it.promise(rules::after_timeout(it.promises(), round as u64));
            }
        }
        state.has_floor_fallen |= self.lowers_a_floor(last, &state);
        Some(state)
    }

    fn properties(&self) -> Vec<Property<Jolteon>> {
        self.with_polls(vec![
            Property::always(AGREEMENT, |model: &Jolteon, state: &State| model.agrees(state)),
            Property::sometimes("a block is final by order votes", |_: &Jolteon, state: &State| {
                state.blocks().any(|id| state.is_ordered(id))
            }),
            Property::sometimes(
                "a block is final by two certificates alone",
                |model: &Jolteon, state: &State| {
                    state.blocks().any(|id| model.is_final(state, id) && !state.is_ordered(id))
                },
            ),
            Property::sometimes("two blocks of one height are certified", |_: &Jolteon, state: &State| {
                let certified: Vec<Id> = state.certified().filter(Option::is_some).collect();
                let parents = certified.iter().flatten().map(|id| state.parent(*id));
                parents.filter(Option::is_none).count() > 1
            }),
        ])
    }
}

/// Symmetry reduction: honest members are interchangeable, as are the two blocks of a round.
fn representative(state: &State) -> State {
    let mut state = state.clone();
    for round in 1..=MAX_ROUNDS {
        let sort_key = |block: usize| {
            let voted = state.count(|member| member.voted[round - 1][block]);
            let ordered = state.count(|member| member.ordered[round - 1][block]);
            (state.parents[round - 1][block], voted, ordered)
        };
        if state.parents[round - 1][1].is_some() && sort_key(1) < sort_key(0) {
            state.swap_blocks(round);
        }
    }
    state.members.sort_unstable();
    state
}

impl State {
    fn swap_blocks(&mut self, round: usize) {
        self.parents[round - 1].swap(0, 1);
        for member in &mut self.members {
            member.voted[round - 1].swap(0, 1);
            member.ordered[round - 1].swap(0, 1);
        }
        for parent in self.parents.iter_mut().flatten().flatten().flatten() {
            if parent.0 == round {
                parent.1 = 1 - parent.1;
            }
        }
    }
}

fn setting(rounds: usize, blocks: usize, broken: Option<Broken>) -> Jolteon {
    Jolteon { rounds, blocks, broken, mistake: None }
}

/// Asserts that the mutant forks the chain within four rounds. With fewer rounds, some mutants would go undetected.
fn forks_if(broken: Broken, blocks: usize) {
    forks(&format!("HotStuff, {broken:?}"), setting(4, blocks, Some(broken)), representative);
}

/// Checks three rounds with two proposals each. With `WITAN_MODEL_SOAK` set, also checks four rounds with one proposal
/// each, to cover chains that skip rounds.
fn never_forks(name: &str, broken: Option<Broken>) {
    if is_soak() {
        holds(&format!("{name}, 4 rounds of a block"), setting(4, 1, broken), representative);
    }
    holds(&format!("{name}, 3 rounds of two blocks"), setting(3, 2, broken), representative);
}

#[test]
fn hotstuff_never_forks() {
    never_forks("HotStuff", None);
}

#[test]
fn hotstuff_forks_if_an_order_vote_forgets_its_lock() {
    forks_if(Broken::OrderVoteWithoutLock, 2);
}

#[test]
fn hotstuff_forks_if_an_order_vote_follows_a_timeout() {
    forks_if(Broken::OrderVoteAfterTimeout, 2);
}

#[test]
fn hotstuff_forks_if_a_timeout_certificates_maximum_is_ignored() {
    forks_if(Broken::TimeoutMaximumIgnored, 2);
}

#[test]
fn hotstuff_forks_if_a_gap_of_rounds_decides() {
    forks_if(Broken::CommitAcrossGap, 1);
}

#[test]
fn hotstuff_forks_if_members_vote_twice_in_a_round() {
    forks_if(Broken::VoteTwice, 2);
}

#[test]
fn hotstuff_forks_if_a_timeout_reports_less_than_the_lock() {
    forks_if(Broken::TimeoutBelowLock, 2);
}

#[test]
fn hotstuff_forks_if_a_vote_forgets_its_lock() {
    forks_if(Broken::VoteWithoutLock, 2);
}

#[test]
fn the_ban_on_voting_below_an_order_vote_is_only_defence_in_depth() {
    never_forks("HotStuff, voting below order votes", Some(Broken::VoteBelowOrderVote));
}

#[test]
fn hotstuff_reads_are_stale_under_each_mistake() {
    use Mistake::{DecidedMarks, OrderVoteKeepsMark, TooFewMarks, VoteKeepsMark};
    for mistake in [DecidedMarks, TooFewMarks, OrderVoteKeepsMark, VoteKeepsMark] {
        let model = Jolteon { mistake: Some(mistake), ..setting(2, 1, None) };
        reads_stale(&format!("HotStuff, {mistake:?}"), model, representative);
    }
}
