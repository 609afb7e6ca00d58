//! Primary-backup with three members and a chain of two blocks.
//!
//! Any member may suspect any other at any time, and learns views in any order. Every proposal stays deliverable
//! forever. A primary sends blocks before it writes them, and loses the unwritten blocks when it restarts.

use super::paxos::{Chain, agree, extend, last_height};
use super::polls::{FALLS, Marks, Mistake, Polled};
use super::{AGREEMENT, forks, holds, is_soak, reads_stale};
use stateright::{Model, Property};
use witan_consensus::marks::{self, Mark};
use witan_consensus::primary_backup::{Ballot, rules};
use witan_consensus::replication::rules as replication;
use witan_types::{Height, ValidatorIndex, View};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Broken {
    SmallQuorum,
    NoFence,
    RemovedMemberReturns,
    ReusesAttempt,
    CountsUnwritten,
}

/// A primary's proposals under one ballot. A restart begins a new run.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
struct Run {
    /// The view's index in `State::views`, and the primary's attempt number, which rises with each restart.
    ballot: (usize, u64),
    chain: Chain,
    /// For each member, how many of the blocks proposed under this ballot the member has written.
    accepted: [u8; 3],
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct State {
    /// The primary and the members of each view.
    views: Vec<(u16, [bool; 3])>,
    /// Each member's promised ballot and durable blocks.
    members: [((u64, u64), Chain); 3],
    runs: Vec<Run>,
    /// Whether any step so far lowered a bound on a member's answers to readers. See [`Polled::lowers_a_floor`].
    has_floor_fallen: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Step {
    Suspect {
        reporter: u16,
        suspect: u16,
    },
    /// The primary of `view` starts a new ballot, either on learning of the view or after a restart.
    Lead {
        view: usize,
    },
    Propose {
        run: usize,
    },
    /// `member` stores the run's next block: a backup accepts it, or the primary writes its own copy.
    Accept {
        member: usize,
        run: usize,
    },
}

struct PrimaryBackup {
    runs: usize,
    broken: Option<Broken>,
    mistake: Option<Mistake>,
}

fn ballot((view, attempt): (u64, u64)) -> Ballot {
    Ballot { view, attempt }
}

impl State {
    /// Counts the decided blocks of `run`. A block is decided once every member of the view has written it.
    fn written_by_all(&self, run: &Run) -> Mark {
        let members = self.views[run.ballot.0].1;
        (0..3).filter(|it| members[*it]).map(|it| run.accepted[it]).fold(u8::MAX, u8::min).into()
    }

    fn view(&self, index: usize) -> View {
        let (primary, members) = self.views[index];
        let members = (0..3).filter(|it| members[usize::from(*it)]).map(ValidatorIndex).collect();
        View { number: index as u64 + 1, primary: ValidatorIndex(primary), members }
    }
}

impl PrimaryBackup {
    fn has(&self, broken: Broken) -> bool {
        self.broken == Some(broken)
    }

    fn decided<'a>(&self, state: &'a State) -> Vec<&'a [u8]> {
        let prefix = |run: &'a Run| {
            let view = state.view(run.ballot.0);
            let proposed = run.chain.iter().filter(|id| **id > 0).count() as Height;
            let written = |it: ValidatorIndex| match it == view.primary && self.has(Broken::CountsUnwritten) {
                true => proposed,
                false => run.accepted[it.at()].into(),
            };
            let quorum = (rules::quorum(&view) - usize::from(self.has(Broken::SmallQuorum))).max(1);
            let members = (0..3).map(ValidatorIndex).filter(|it| view.members.contains(*it));
            let height = replication::chosen(&members.map(written).collect::<Vec<_>>(), quorum).unwrap();
            &run.chain[..usize::try_from(height).unwrap()]
        };
        state.runs.iter().map(prefix).collect()
    }
}

impl Polled for PrimaryBackup {
    fn is_polled(&self) -> bool {
        self.broken.is_none()
    }

    fn mistake(&self) -> Option<Mistake> {
        self.mistake
    }

    fn has_floor_fallen(state: &State) -> bool {
        state.has_floor_fallen
    }

    /// Each member answers a reader with the height of its durable log. This is the worst case for stale reads: in the
    /// real engine, the primary also counts unwritten blocks, and a member that knows of its removal does not answer.
    fn marks(&self, state: &State) -> Marks {
        std::array::from_fn(|member| match self.mistake {
            // The mutant answers with the member's decided height. Assume that a primary learns of each decision at
            // once, but has not yet told its backups.
            Some(Mistake::DecidedMarks) => {
                let led = state.runs.iter().filter(|run| usize::from(state.views[run.ballot.0].0) == member);
                led.map(|run| state.written_by_all(run)).max().unwrap_or(0)
            }
            _ => last_height(&state.members[member].1),
        })
    }

    /// For each member, the highest height decided in a view that includes the member.
    fn floors(&self, state: &State) -> Marks {
        state.runs.iter().fold([0; 3], |floors, run| {
            let (members, decided) = (state.views[run.ballot.0].1, state.written_by_all(run));
            std::array::from_fn(|it| if members[it] { floors[it].max(decided) } else { floors[it] })
        })
    }

    /// A reader may know only an outdated view, so this polls the members of each view and takes the lowest result.
    fn required(&self, state: &State, answers: Marks) -> Option<Mark> {
        let mut runs = state.runs.iter().rev();
        let trusted = match self.mistake {
            Some(Mistake::TrustsNewLeader) => runs.max_by_key(|run| run.ballot),
            Some(Mistake::TrustsDeposedLeader) => {
                runs.find(|run| state.runs.iter().any(|later| later.ballot.0 > run.ballot.0))
            }
            _ => {
                let poll = |(_, members): &(u16, [bool; 3])| {
                    let polled = (0..3).filter(|it| members[*it]);
                    marks::required(polled.clone().map(|it| answers[it]), self.marks_needed(polled.count()))
                };
                return state.views.iter().filter_map(poll).min();
            }
        };
        trusted.map(|run| state.written_by_all(run))
    }

    fn newest_final(&self, state: &State) -> Mark {
        self.decided(state).iter().map(|ids| ids.len() as Mark).max().unwrap_or(0)
    }
}

impl Model for PrimaryBackup {
    type State = State;
    type Action = Step;

    fn init_states(&self) -> Vec<State> {
        vec![State {
            views: vec![(0, [true; 3])],
            members: Default::default(),
            runs: Vec::new(),
            has_floor_fallen: false,
        }]
    }

    fn actions(&self, state: &State, steps: &mut Vec<Step>) {
        let pairs =
            (0..3).flat_map(|reporter| (0..3).map(move |suspect| Step::Suspect { reporter, suspect }));
        steps.extend(pairs.filter(|_| state.views.len() < 3));
        steps.extend(
            (0..state.views.len()).filter(|_| state.runs.len() < self.runs).map(|view| Step::Lead { view }),
        );
        for run in 0..state.runs.len() {
            steps.push(Step::Propose { run });
            steps.extend((0..3).map(|member| Step::Accept { member, run }));
        }
    }

    fn next_state(&self, last: &State, step: Step) -> Option<State> {
        let mut state = last.clone();
        match step {
            Step::Suspect { reporter, suspect } => {
                let mut view = last.view(last.views.len() - 1);
                if self.has(Broken::RemovedMemberReturns) {
                    view.members.insert(ValidatorIndex(reporter));
                }
                let next = view.after(ValidatorIndex(reporter), &[ValidatorIndex(suspect)])?;
                state
                    .views
                    .push((next.primary.0, [0, 1, 2].map(|it| next.members.contains(ValidatorIndex(it)))));
            }
            Step::Lead { view: index } => {
                let view = last.view(index);
                let (promised, chain) = &mut state.members[view.primary.at()];
                let attempt = rules::ballot_to_lead(&view, view.primary, ballot(*promised))?.attempt;
                *promised = (view.number, if self.has(Broken::ReusesAttempt) { 1 } else { attempt });
                let mut accepted = [0; 3];
                accepted[view.primary.at()] = chain.iter().map(|id| u8::from(*id > 0)).sum();
                state.runs.push(Run { ballot: (index, promised.1), chain: *chain, accepted });
            }
            Step::Propose { run } => extend(&mut state.runs[run].chain, 2, run)?,
            Step::Accept { member, run } => {
                let Run { ballot: (view, attempt), chain, accepted } = &mut state.runs[run];
                let (proposal, (promised, log)) = ((*view as u64 + 1, *attempt), &mut state.members[member]);
                let height = usize::from(accepted[member]);
                let id = *chain.get(height).filter(|id| **id > 0 && last.views[*view].1[member])?;
                let is_fenced = !replication::may_accept(ballot(*promised), ballot(proposal))
                    && !self.has(Broken::NoFence);
                // A restart loses the primary's unwritten blocks, so the primary cannot write them afterwards.
                let is_lost = usize::from(last.views[*view].0) == member
                    && last.runs[run + 1..].iter().any(|it| it.ballot.0 == *view);
                (!is_fenced && !is_lost).then_some(())?;
                if log[height] != id {
                    log[height..].fill(0);
                    log[..=height].copy_from_slice(&chain[..=height]);
                }
                *promised = proposal.max(*promised);
                accepted[member] += 1;
            }
        }
        state.has_floor_fallen |= self.lowers_a_floor(last, &state);
        Some(state)
    }

    fn properties(&self) -> Vec<Property<PrimaryBackup>> {
        self.with_polls(vec![
            Property::always(AGREEMENT, |model: &PrimaryBackup, state: &State| agree(&model.decided(state))),
            Property::sometimes(
                "the last survivor extends the first view's block",
                |model: &PrimaryBackup, state: &State| {
                    let mut runs = state.runs.iter().zip(model.decided(state));
                    runs.any(|(run, ids)| {
                        run.ballot.0 == 2
                            && state.views[2].0 != 0
                            && ids.len() == 2
                            && ids[0] == 1
                            && state.runs[0].ballot.0 == 0
                    })
                },
            ),
            Property::sometimes(FALLS, |model: &PrimaryBackup, state: &State| {
                let marks = model.marks(state);
                let is_cut = |run: &Run| (0..3).any(|it| marks[it] < run.accepted[it].into());
                state.runs.iter().any(is_cut) && model.newest_final(state) > 0
            }),
        ])
    }
}

#[test]
fn primary_backup_never_forks() {
    let runs = if is_soak() { 4 } else { 3 };
    holds(
        &format!("primary-backup, 3 views, {runs} runs"),
        PrimaryBackup { runs, broken: None, mistake: None },
        State::clone,
    );
}

#[test]
fn primary_backup_forks_without_any_one_rule() {
    use Broken::{CountsUnwritten, NoFence, RemovedMemberReturns, ReusesAttempt, SmallQuorum};
    for broken in [SmallQuorum, NoFence, RemovedMemberReturns, ReusesAttempt, CountsUnwritten] {
        forks(
            &format!("primary-backup, {broken:?}"),
            PrimaryBackup { runs: 3, broken: Some(broken), mistake: None },
            State::clone,
        );
    }
}

#[test]
fn primary_backup_reads_are_stale_under_each_mistake() {
    use Mistake::{DecidedMarks, SealQuorum, TooFewMarks, TrustsDeposedLeader, TrustsNewLeader};
    for mistake in [DecidedMarks, SealQuorum, TooFewMarks, TrustsDeposedLeader, TrustsNewLeader] {
        let model = PrimaryBackup { runs: 2, broken: None, mistake: Some(mistake) };
        reads_stale(&format!("primary-backup, {mistake:?}"), model, State::clone);
    }
}
