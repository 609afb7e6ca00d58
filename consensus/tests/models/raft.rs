//! Raft's rules: three members, one of which crashes once.
//!
//! The adversary is stronger than in reality, so the model over-approximates the engine:
//!
//! - Any non-leader may start an election at any time. Messages are delayed and duplicated without limit, so a vote
//!   request or any part of a leader's log may arrive at any later time.
//! - Followers append one entry at a time, since a batch is equivalent to several messages.
//! - Leaders create entries and advance their commit index at any time.
//!
//! No member is Byzantine. The term, vote and written log entries survive a crash; leadership and the commit index do
//! not. A crashed leader also loses its unwritten entries, even if followers already have them.

use super::polls::{FALLS, Marks, Mistake, Polled};
use super::{AGREEMENT, forks, holds, is_soak, reads_stale};
use stateright::{Model, Property};
use std::fmt::{self, Debug, Formatter};
use witan_consensus::marks::{self, Mark};
use witan_consensus::raft::rules::{self, Ballot, End};
use witan_types::{Height, ValidatorIndex};

const MEMBERS: usize = 3;
const QUORUM: usize = 2;
/// The maximum number of terms in any configuration.
const MAX_TERMS: usize = 4;
/// The maximum log length in any configuration.
const MAX_ENTRIES: usize = 3;

/// A mutant: the safety rule to disable.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Broken {
    CommitOlderTerm,
    VoteTwice,
    OutdatedCandidate,
    AppendWithoutMatch,
    CountUnwritten,
}

/// A log entry, identified by its term and its proposer. The term alone is not enough, because a deliberately broken
/// model may elect two leaders in one term. Term 0 means no entry.
type Entry = (u8, u8);

/// A log, padded with entries of term 0.
type Log = [Entry; MAX_ENTRIES];

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
struct Member {
    term: u8,
    vote: Option<u8>,
    log: Log,
    /// The number of log entries that are on disk.
    written: u8,
    commit: u8,
    is_candidate: bool,
    is_leader: bool,
}

/// A member's campaign in a term, and its state as leader if it won.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
struct Candidacy {
    end: (u8, u8),
    votes: [bool; MEMBERS],
    /// The candidate's log as leader, or `None` until the candidate wins. The next two fields hold the leader's match
    /// index for each member (`held`) and its commit index (`commit`).
    log: Option<Log>,
    held: [u8; MEMBERS],
    commit: u8,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
struct State {
    members: [Member; MEMBERS],
    candidacies: [[Option<Candidacy>; MEMBERS]; MAX_TERMS],
    crashed: bool,
    /// Whether any step so far has lowered a member's floor. The floor is a lower bound on the height that the member
    /// tells readers to wait for. See [`Polled::lowers_a_floor`].
    has_floor_fallen: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Step {
    Stand { member: usize },
    Vote { member: usize, term: usize, candidate: usize },
    Lead { member: usize },
    Make { leader: usize },
    Write { leader: usize },
    Take { member: usize, term: usize, leader: usize, after: usize },
    Commit { leader: usize },
    Crash { member: usize },
}

impl Debug for Step {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match *self {
            Step::Stand { member } => write!(f, "n{member} stands"),
            Step::Vote { member, term, candidate } => write!(f, "n{member} votes n{candidate} in t{term}"),
            Step::Lead { member } => write!(f, "n{member} leads"),
            Step::Make { leader } => write!(f, "n{leader} makes an entry"),
            Step::Write { leader } => write!(f, "n{leader} has written what it made"),
            Step::Take { member, term, leader, after } => {
                write!(f, "n{member} takes what n{leader} of t{term} has after {after}")
            }
            Step::Commit { leader } => write!(f, "n{leader} commits"),
            Step::Crash { member } => write!(f, "n{member} crashes"),
        }
    }
}

fn length(log: &Log) -> usize {
    log.iter().take_while(|(term, _)| *term > 0).count()
}

fn end(log: &Log) -> End {
    let length = length(log);
    let term = length.checked_sub(1).map_or(0, |last| log[last].0);
    End { term: term.into(), height: length as Height }
}

fn index(member: usize) -> ValidatorIndex {
    ValidatorIndex(u16::try_from(member).unwrap())
}

fn to_u8(number: usize) -> u8 {
    u8::try_from(number).unwrap()
}

impl Member {
    fn ballot(&self) -> Ballot {
        Ballot { term: self.term.into(), vote: self.vote.map(|vote| index(vote.into())) }
    }

    /// Adopts `term` and becomes a follower, if `term` is higher than the current term.
    fn observe_term(&mut self, term: u8) {
        if term > self.term {
            self.term = term;
            self.vote = None;
            self.is_candidate = false;
            self.is_leader = false;
        }
    }
}

struct Raft {
    terms: usize,
    entries: usize,
    /// Whether a member crashes, once.
    crashes: bool,
    broken: Option<Broken>,
    mistake: Option<Mistake>,
}

impl Raft {
    fn has(&self, broken: Broken) -> bool {
        self.broken == Some(broken)
    }

    fn may_vote(&self, state: &State, member: usize, term: usize, candidate: usize) -> bool {
        let it = &state.members[member];
        let Some(candidacy) = state.candidacies[term - 1][candidate] else { return false };
        let mut ballot = it.ballot();
        if self.has(Broken::VoteTwice) {
            ballot.vote = None;
        }
        let own = if self.has(Broken::OutdatedCandidate) { End::default() } else { end(&it.log) };
        let (last, height) = candidacy.end;
        let theirs = End { term: last.into(), height: height.into() };
        !candidacy.votes[member] && rules::may_vote(ballot, own, term as u64, index(candidate), theirs)
    }

    /// The state after `member` receives the leader's entry at height `after + 1`, or a heartbeat if the leader has no
    /// such entry.
    fn take(&self, state: &State, member: usize, term: usize, leader: usize, after: usize) -> Option<State> {
        let candidacy = state.candidacies[term - 1][leader].as_ref()?;
        let theirs = candidacy.log?;
        let it = &state.members[member];
        if member == leader || usize::from(it.term) > term || after > length(&theirs) {
            return None;
        }
        let mut next = state.clone();
        let it = &mut next.members[member];
        it.observe_term(to_u8(term));
        it.is_candidate = false;
        let matches = after == 0 || it.log[after - 1] == theirs[after - 1];
        let fits = after <= length(&it.log);
        if fits && (matches || self.has(Broken::AppendWithoutMatch)) {
            let mut held = after;
            if after < length(&theirs) {
                if it.log[after] != theirs[after] {
                    if !rules::may_replace(after as Height + 1, it.commit.into()) {
                        return Some(next);
                    }
                    it.log[after..].fill((0, 0));
                    it.log[after] = theirs[after];
                }
                held += 1;
            }
            // The follower acknowledges only once its whole log is durable.
            it.written = to_u8(length(&it.log));
            it.commit = it.commit.max(candidacy.commit.min(to_u8(held)));
            let known = &mut next.candidacies[term - 1][leader].as_mut()?.held[member];
            *known = (*known).max(to_u8(held));
        }
        Some(next)
    }

    /// The index to which `leader` may advance its commit index, if any.
    fn committable(&self, state: &State, leader: usize) -> Option<u8> {
        let it = &state.members[leader];
        let term = usize::from(it.term).checked_sub(1).filter(|_| it.is_leader)?;
        let candidacy = state.candidacies[term][leader]?;
        let mut held: Vec<Height> = candidacy.held.iter().map(|held| Height::from(*held)).collect();
        held[leader] =
            if self.has(Broken::CountUnwritten) { length(&it.log) as Height } else { it.written.into() };
        let height = rules::held_by_quorum(&held, QUORUM)?;
        let last = usize::try_from(height).unwrap().checked_sub(1)?;
        let entry_term = it.log[last].0;
        let may = self.has(Broken::CommitOlderTerm) || rules::may_commit(entry_term.into(), it.term.into());
        Some(to_u8(last + 1)).filter(|height| may && *height > it.commit && *height > candidacy.commit)
    }
}

impl State {
    /// Each leader's term and the committed prefix of its log.
    fn committed(&self) -> impl Iterator<Item = (usize, Vec<Entry>)> + '_ {
        self.leaders().map(|(term, candidacy, log)| (term, log[..usize::from(candidacy.commit)].to_vec()))
    }

    fn leaders(&self) -> impl Iterator<Item = (usize, &Candidacy, Log)> + '_ {
        let terms = self.candidacies.iter().enumerate();
        let all =
            terms.flat_map(|(term, candidacies)| candidacies.iter().flatten().map(move |it| (term + 1, it)));
        all.filter_map(|(term, candidacy)| candidacy.log.map(|log| (term, candidacy, log)))
    }

    /// No two different entries are committed at a height.
    fn agrees(&self) -> bool {
        let committed: Vec<Vec<Entry>> = self.committed().map(|(_, log)| log).collect();
        let same = |one: &[Entry], other: &[Entry]| one.iter().zip(other).all(|(one, other)| one == other);
        committed.iter().all(|one| committed.iter().all(|other| same(one, other)))
    }

    /// Leader completeness: a leader holds every entry committed in an earlier term (Raft paper, section 5.4.3).
    fn is_complete(&self) -> bool {
        self.committed().all(|(term, log)| {
            self.leaders().all(|(later, _, theirs)| later <= term || theirs.starts_with(&log))
        })
    }
}

impl Polled for Raft {
    fn is_polled(&self) -> bool {
        self.broken.is_none()
    }

    fn mistake(&self) -> Option<Mistake> {
        self.mistake
    }

    fn has_floor_fallen(state: &State) -> bool {
        state.has_floor_fallen
    }

    /// The height that each member tells readers to wait for, which is the member's last log index. As in the engine,
    /// entries that are not yet on disk count too.
    fn marks(&self, state: &State) -> Marks {
        state.members.each_ref().map(|it| match self.mistake {
            Some(Mistake::DecidedMarks) => it.commit.into(),
            _ => end(&it.log).height,
        })
    }

    /// Counts the entries that each member can never lose: they are on its disk, and were committed in the member's
    /// current term or earlier. Entries committed in a later term do not count. The member has not seen that term, so
    /// it would still let an older leader overwrite them.
    fn floors(&self, state: &State) -> Marks {
        let mut floors = [0; MEMBERS];
        for (term, candidacy, log) in state.leaders().filter(|(_, it, _)| it.commit > 0) {
            for (it, floor) in state.members.iter().zip(&mut floors) {
                let most = if usize::from(it.term) < term { 0 } else { it.written.min(candidacy.commit) };
                let shared = (0..usize::from(most)).take_while(|at| it.log[*at] == log[*at]);
                *floor = (shared.count() as Mark).max(*floor);
            }
        }
        floors
    }

    fn required(&self, state: &State, answers: Marks) -> Option<Mark> {
        let trusts_deposed = match self.mistake {
            Some(Mistake::TrustsDeposedLeader) => true,
            Some(Mistake::TrustsNewLeader) => false,
            _ => return marks::required(answers, self.marks_needed(QUORUM)),
        };
        let is_deposed = |it: &Member| state.leaders().any(|(term, _, _)| term > usize::from(it.term));
        let trusted = state.members.iter().filter(|it| it.is_leader && is_deposed(it) == trusts_deposed);
        marks::required(trusted.map(|it| it.commit.into()), 1)
    }

    fn newest_final(&self, state: &State) -> Mark {
        state.leaders().map(|(_, it, _)| it.commit.into()).max().unwrap_or(0)
    }
}

impl Model for Raft {
    type State = State;
    type Action = Step;

    fn init_states(&self) -> Vec<State> {
        vec![State::default()]
    }

    fn actions(&self, state: &State, steps: &mut Vec<Step>) {
        for (member, it) in state.members.iter().enumerate() {
            if usize::from(it.term) < self.terms && !it.is_leader {
                steps.push(Step::Stand { member });
            }
            if self.crashes && !state.crashed {
                steps.push(Step::Crash { member });
            }
            for term in 1..=self.terms {
                for other in 0..MEMBERS {
                    if self.may_vote(state, member, term, other) {
                        steps.push(Step::Vote { member, term, candidate: other });
                    }
                    for after in 0..=self.entries {
                        let next = self.take(state, member, term, other, after);
                        if next.is_some_and(|next| next != *state) {
                            steps.push(Step::Take { member, term, leader: other, after });
                        }
                    }
                }
            }
            let term = usize::from(it.term).checked_sub(1);
            let candidacy = term.and_then(|term| state.candidacies[term][member]);
            let votes = candidacy.map_or(0, |candidacy| candidacy.votes.iter().filter(|vote| **vote).count());
            if it.is_candidate && votes >= QUORUM {
                steps.push(Step::Lead { member });
            }
            if it.is_leader && length(&it.log) < self.entries {
                steps.push(Step::Make { leader: member });
            }
            if usize::from(it.written) < length(&it.log) {
                steps.push(Step::Write { leader: member });
            }
            if self.committable(state, member).is_some() {
                steps.push(Step::Commit { leader: member });
            }
        }
    }

    fn next_state(&self, last: &State, step: Step) -> Option<State> {
        let mut state = last.clone();
        match step {
            Step::Stand { member } => {
                let it = &mut state.members[member];
                it.observe_term(it.term + 1);
                it.written = to_u8(length(&it.log));
                it.vote = Some(to_u8(member));
                it.is_candidate = true;
                let End { term, height } = end(&it.log);
                let end = (u8::try_from(term).unwrap(), u8::try_from(height).unwrap());
                let mut candidacy = Candidacy { end, ..Candidacy::default() };
                candidacy.votes[member] = true;
                state.candidacies[usize::from(it.term) - 1][member] = Some(candidacy);
            }
            Step::Vote { member, term, candidate } => {
                let it = &mut state.members[member];
                it.observe_term(to_u8(term));
                it.written = to_u8(length(&it.log));
                it.vote = Some(to_u8(candidate));
                state.candidacies[term - 1][candidate].as_mut()?.votes[member] = true;
            }
            Step::Lead { member } => {
                let it = &mut state.members[member];
                it.is_candidate = false;
                it.is_leader = true;
                state.candidacies[usize::from(it.term) - 1][member].as_mut()?.log = Some(it.log);
            }
            Step::Make { leader } => {
                let it = &mut state.members[leader];
                it.log[length(&it.log)] = (it.term, to_u8(leader));
                state.candidacies[usize::from(it.term) - 1][leader].as_mut()?.log = Some(it.log);
            }
            Step::Write { leader } => {
                let it = &mut state.members[leader];
                it.written = to_u8(length(&it.log));
            }
            Step::Take { member, term, leader, after } => {
                state = self.take(last, member, term, leader, after)?;
            }
            Step::Commit { leader } => {
                let height = self.committable(last, leader)?;
                let it = &mut state.members[leader];
                it.commit = height;
                state.candidacies[usize::from(it.term) - 1][leader].as_mut()?.commit = height;
            }
            Step::Crash { member } => {
                let it = &mut state.members[member];
                it.log[usize::from(it.written)..].fill((0, 0));
                it.commit = 0;
                it.is_candidate = false;
                it.is_leader = false;
                state.crashed = true;
            }
        }
        state.has_floor_fallen |= self.lowers_a_floor(last, &state);
        Some(state)
    }

    fn properties(&self) -> Vec<Property<Raft>> {
        self.with_polls(vec![
            Property::always(AGREEMENT, |_: &Raft, state: &State| state.agrees()),
            Property::always("later leaders hold what is committed", |_: &Raft, state: &State| {
                state.is_complete()
            }),
            Property::sometimes("the last entry is committed", |model: &Raft, state: &State| {
                state.committed().any(|(_, log)| log.len() == model.entries)
            }),
            Property::sometimes("an entry of an earlier term is committed", |_: &Raft, state: &State| {
                state.committed().any(|(term, log)| log.iter().any(|entry| usize::from(entry.0) < term))
            }),
            Property::sometimes(FALLS, |model: &Raft, state: &State| {
                let is_cut = |held: &[u8; MEMBERS]| {
                    state.members.iter().zip(held).any(|(it, held)| length(&it.log) < usize::from(*held))
                };
                state.leaders().any(|(_, it, _)| is_cut(&it.held)) && model.newest_final(state) > 0
            }),
        ])
    }
}

/// Symmetry reduction: the smallest state over all permutations of the members.
fn representative(state: &State) -> State {
    const ORDERS: [[usize; MEMBERS]; 6] = [[0, 1, 2], [0, 2, 1], [1, 0, 2], [1, 2, 0], [2, 0, 1], [2, 1, 0]];
    ORDERS.iter().map(|order| renamed(state, order)).min().unwrap()
}

/// The state with each member `m` renumbered to `order[m]`.
fn renamed(state: &State, order: &[usize; MEMBERS]) -> State {
    let rename = |member: u8| to_u8(order[usize::from(member)]);
    let log = |log: Log| log.map(|(term, by)| if term > 0 { (term, rename(by)) } else { (0, 0) });
    let State { crashed, has_floor_fallen, .. } = *state;
    let mut after = State { crashed, has_floor_fallen, ..State::default() };
    for member in 0..MEMBERS {
        let it = state.members[member];
        after.members[order[member]] = Member { vote: it.vote.map(rename), log: log(it.log), ..it };
        for term in 0..MAX_TERMS {
            let renamed = state.candidacies[term][member].map(|it| {
                let mut renamed = Candidacy { log: it.log.map(log), ..it };
                for (other, name) in order.iter().enumerate() {
                    renamed.votes[*name] = it.votes[other];
                    renamed.held[*name] = it.held[other];
                }
                renamed
            });
            after.candidacies[term][order[member]] = renamed;
        }
    }
    after
}

fn setting(terms: usize, entries: usize) -> Raft {
    Raft { terms, entries, crashes: true, broken: None, mistake: None }
}

/// Asserts that the chain can fork when the model has the bug `broken`. With three members, `CommitOlderTerm` (figure 8
/// of the Raft paper) takes four terms to cause a fork. `CountUnwritten` causes a fork only after a crash.
fn forks_if(broken: Broken) {
    let (terms, entries) = if broken == Broken::CommitOlderTerm { (4, 1) } else { (3, 2) };
    let model =
        Raft { crashes: broken == Broken::CountUnwritten, broken: Some(broken), ..setting(terms, entries) };
    forks(&format!("Raft, {broken:?}"), model, representative);
}

#[test]
fn raft_never_forks() {
    if is_soak() {
        holds("Raft, 3 terms, 2 entries", setting(3, 2), representative);
    }
    holds("Raft, 2 terms, 3 entries", setting(2, 3), representative);
}

#[test]
fn raft_forks_if_entries_of_older_terms_are_counted() {
    forks_if(Broken::CommitOlderTerm);
}

#[test]
fn raft_forks_if_members_vote_twice_in_a_term() {
    forks_if(Broken::VoteTwice);
}

#[test]
fn raft_forks_if_candidates_may_lack_entries() {
    forks_if(Broken::OutdatedCandidate);
}

#[test]
fn raft_forks_if_leaders_count_what_they_did_not_write() {
    forks_if(Broken::CountUnwritten);
}

#[test]
fn raft_forks_if_appends_skip_the_previous_entry_check() {
    forks_if(Broken::AppendWithoutMatch);
}

#[test]
fn raft_reads_are_stale_under_each_mistake() {
    use Mistake::{DecidedMarks, TooFewMarks, TrustsDeposedLeader, TrustsNewLeader};
    for mistake in [DecidedMarks, TooFewMarks, TrustsDeposedLeader, TrustsNewLeader] {
        let model = Raft { crashes: false, mistake: Some(mistake), ..setting(2, 1) };
        reads_stale(&format!("Raft, {mistake:?}"), model, representative);
    }
}
