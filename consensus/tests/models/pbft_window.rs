//! Models PBFT's window, which limits how far a member may vote above its stable block (the newest block in its ledger
//! whose execution result a quorum has signed). There are four members, one of them Byzantine.
//!
//! - The Byzantine member signs every prepare and commit vote, and reports any final block and any certificates that
//!   exist.
//! - A member's stable block may lag its decided block by any distance. A restart, possible at any time, resets the
//!   decided block to the stable one and keeps the votes.
//! - A view ends at any time, and the next starts from any quorum of reports.
//!
//! This model covers two heights with all three honest members active. The model in [`super::pbft`] would need too many
//! states for that. To save states, this model adds two restrictions: members change views together, and leaders do not
//! equivocate.

use super::polls::{FALLS, FLOORS, Marks, Mistake, Polled};
use super::{AGREEMENT, forks, holds, reads_stale, violates};
use stateright::{Model, Property};
use std::collections::BTreeSet;
use witan_consensus::marks::Mark;
use witan_consensus::pbft::rules::{self, Link, Point, Prepared, Report};
use witan_types::{BlockId, Hash, Height};

const HONEST: usize = 3;
/// The number of honest signatures needed for a quorum, given that the Byzantine member also signs.
const HONEST_QUORUM: usize = 2;
const HEIGHTS: usize = 2;
const WINDOW: usize = 1;
const VIEWS: u8 = 3;

/// A block's id. The initial block has id 0. The block that is proposed in view `v` with parent `b` has id
/// `4b + v + 1`.
type Id = u8;
/// A prepared certificate: its view and block.
type Certificate = (u8, Id);

fn parent(id: Id) -> Id {
    id / 4
}

fn height(id: Id) -> usize {
    if id == 0 { 0 } else { height(parent(id)) + 1 }
}

fn ancestor(id: Id, at: usize) -> Id {
    if height(id) <= at { id } else { ancestor(parent(id), at) }
}

fn point(id: Id) -> Point {
    Point { height: height(id) as Height, id: BlockId(Hash([id; 32])) }
}

fn link(id: Id) -> Link {
    Link { height: height(id) as Height, id: point(id).id, parent: point(parent(id)).id }
}

fn prepared((view, id): Certificate) -> Prepared {
    Prepared { view: view.into(), link: link(id) }
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
struct Member {
    stable: usize,
    decided: Id,
    /// For each height, whether the member prepared the current view's block. Index 0 is height 1.
    prepared: [bool; HEIGHTS],
    /// The member's latest commit vote at each height above `stable`. Index 0 is height 1.
    commits: [Option<Certificate>; HEIGHTS],
}

impl Member {
    /// The highest height at which the member cast a commit vote in view `oldest` or later; 0 if there is none.
    fn committed_since(&self, oldest: u8) -> usize {
        let counts = |commit: &Option<Certificate>| commit.is_some_and(|(view, _)| view >= oldest);
        self.commits.iter().rposition(counts).map_or(0, |index| index + 1)
    }
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
struct State {
    view: u8,
    /// The height that the view starts from.
    start: usize,
    /// The highest block that the view re-proposes, or its starting block if it re-proposes none.
    chosen: Id,
    members: [Member; HONEST],
    /// The number of honest commit votes at each height in the current view. Index 0 is height 1.
    commits: [usize; HEIGHTS],
    certificates: BTreeSet<Certificate>,
    finals: BTreeSet<Id>,
    /// Whether any step so far lowered a bound on a member's answers to readers. See [`Polled::lowers_a_floor`].
    has_floor_fallen: bool,
}

impl State {
    /// The current view's block at a height.
    fn block(&self, at: usize) -> Id {
        if at <= height(self.chosen) {
            ancestor(self.chosen, at)
        } else {
            self.block(at - 1) * 4 + self.view + 1
        }
    }
}

#[derive(Clone, PartialEq, Eq, Debug)]
enum Step {
    Prepare { member: usize, at: usize },
    Commit { member: usize, at: usize },
    Decide { member: usize, block: Id },
    Stabilize { member: usize },
    Restart { member: usize },
    NextView { start: usize, chosen: Id },
}

struct Pbft {
    /// Enables a deliberate bug: members vote for re-proposed blocks even above their voting window.
    votes_beyond: bool,
    /// Enables a deliberate bug: if a member's view-change message would exceed the voting window, the member truncates
    /// the message instead of withholding it.
    truncates: bool,
    mistake: Option<Mistake>,
}

impl Pbft {
    fn may_vote(&self, state: &State, it: &Member, at: usize) -> bool {
        let in_window = at as Height <= rules::window_end(it.stable as Height, WINDOW);
        at > height(it.decided)
            && rules::may_take_part(state.start as Height, height(it.decided) as Height)
            && (in_window || (self.votes_beyond && at <= height(state.chosen)))
    }

    fn may_prepare(&self, state: &State, it: &Member, at: usize) -> bool {
        let is_next = at == height(it.decided) + 1;
        let below = point(if is_next { it.decided } else { state.block(at - 1) });
        !it.prepared[at - 1]
            && (is_next || it.prepared[at - 2])
            && rules::may_prepare(state.view.into(), &link(state.block(at)), below, None)
    }

    fn may_commit(&self, state: &State, it: &Member, at: usize) -> bool {
        let is_committed = |at: usize| it.commits[at - 1].is_some_and(|(view, _)| view == state.view);
        let is_committed_below = at == height(it.decided) + 1 || is_committed(at - 1);
        it.prepared[at - 1]
            && !is_committed(at)
            && state.certificates.contains(&(state.view, state.block(at)))
            && rules::may_commit(state.view.into(), state.view.into(), is_committed_below)
    }

    fn report(&self, it: &Member) -> Option<Report> {
        let above = it.commits[height(it.decided)..].iter().flatten();
        let mut entries: Vec<Prepared> = above.copied().map(prepared).collect();
        if self.truncates {
            entries.truncate(WINDOW);
        }
        let fits = rules::may_report(entries.len(), WINDOW);
        fits.then(|| Report { decided: point(it.decided), prepared: entries })
    }

    /// Every view-change message that the Byzantine member can build from existing certificates.
    fn byzantine_reports(state: &State) -> Vec<Report> {
        let decided = std::iter::once(&0).chain(&state.finals);
        let mut reports: Vec<Report> =
            decided.map(|id| Report { decided: point(*id), prepared: Vec::new() }).collect();
        for entry in state.certificates.iter().copied().map(prepared) {
            let has_room = |report: &&Report| {
                report.decided.height < entry.link.height
                    && report.prepared.iter().all(|other| other.link.height != entry.link.height)
            };
            let mut longer: Vec<Report> = reports.iter().filter(has_room).cloned().collect();
            longer.iter_mut().for_each(|report| report.prepared.push(entry));
            reports.extend(longer);
        }
        reports
    }

    /// Every way in which the next view can begin. Each quorum of view-change messages yields a starting height and the
    /// highest block to re-propose.
    fn next_views(&self, state: &State) -> BTreeSet<(usize, Id)> {
        let honest: Vec<Report> = state.members.iter().filter_map(|it| self.report(it)).collect();
        let mut quorums = if honest.len() > HONEST_QUORUM { vec![honest.clone()] } else { Vec::new() };
        for byzantine in Pbft::byzantine_reports(state) {
            for (first, one) in honest.iter().enumerate() {
                let with = |other: &Report| vec![one.clone(), other.clone(), byzantine.clone()];
                quorums.extend(honest[first + 1..].iter().map(with));
            }
        }
        let next = |reports: &Vec<Report>| {
            let (start, chosen) = rules::choose(reports).unwrap();
            let top = chosen.last().map_or(start, Link::point);
            (usize::try_from(start.height).unwrap(), top.id.0.as_bytes()[0])
        };
        quorums.iter().map(next).collect()
    }
}

impl Polled for Pbft {
    fn is_polled(&self) -> bool {
        !self.truncates
    }

    fn mistake(&self) -> Option<Mistake> {
        self.mistake
    }

    fn has_floor_fallen(state: &State) -> bool {
        state.has_floor_fallen
    }

    fn marks(&self, state: &State) -> Marks {
        let oldest = match self.mistake {
            Some(Mistake::DecidedMarks) => VIEWS,
            Some(Mistake::CurrentViewOnly) => state.view,
            _ => 0,
        };
        state.members.each_ref().map(|it| it.committed_since(oldest).max(height(it.decided)) as Mark)
    }

    /// The height that each member would tell a reader to wait for if the member had just restarted. A member's answer
    /// is lowest after a restart.
    fn floors(&self, state: &State) -> Marks {
        state.members.each_ref().map(|it| it.committed_since(0).max(it.stable) as Mark)
    }

    fn required(&self, _: &State, answers: Marks) -> Option<Mark> {
        self.required_with_liar(answers)
    }

    fn newest_final(&self, state: &State) -> Mark {
        state.finals.last().map_or(0, |id| height(*id)) as Mark
    }
}

impl Model for Pbft {
    type State = State;
    type Action = Step;

    fn init_states(&self) -> Vec<State> {
        vec![State::default()]
    }

    fn actions(&self, state: &State, steps: &mut Vec<Step>) {
        if state.view + 1 < VIEWS {
            let views = self.next_views(state).into_iter();
            steps.extend(views.map(|(start, chosen)| Step::NextView { start, chosen }));
        }
        for (member, it) in state.members.iter().enumerate() {
            if it.stable < height(it.decided) {
                steps.extend([Step::Restart { member }, Step::Stabilize { member }]);
            }
            let ahead = state.finals.iter().filter(|id| height(**id) > height(it.decided));
            steps.extend(ahead.map(|block| Step::Decide { member, block: *block }));
            for at in (1..=HEIGHTS).filter(|at| self.may_vote(state, it, *at)) {
                steps.extend(self.may_prepare(state, it, at).then_some(Step::Prepare { member, at }));
                steps.extend(self.may_commit(state, it, at).then_some(Step::Commit { member, at }));
            }
        }
    }

    fn next_state(&self, last: &State, step: Step) -> Option<State> {
        let mut state = last.clone();
        match step {
            Step::Prepare { member, at } => {
                state.members[member].prepared[at - 1] = true;
                if state.members.iter().filter(|it| it.prepared[at - 1]).count() >= HONEST_QUORUM {
                    state.certificates.insert((last.view, last.block(at)));
                }
            }
            Step::Commit { member, at } => {
                state.members[member].commits[at - 1] = Some((last.view, last.block(at)));
                state.commits[at - 1] = HONEST_QUORUM.min(last.commits[at - 1] + 1);
                if state.commits[at - 1] == HONEST_QUORUM {
                    state.finals.insert(last.block(at));
                }
            }
            Step::Decide { member, block } => state.members[member].decided = block,
            Step::Stabilize { member } => {
                let it = &mut state.members[member];
                it.commits[it.stable] = None;
                it.stable += 1;
            }
            Step::Restart { member } => {
                let it = &mut state.members[member];
                it.decided = ancestor(it.decided, it.stable);
            }
            Step::NextView { start, chosen } => {
                state.view = last.view + 1;
                state.start = start;
                state.chosen = chosen;
                state.commits = Default::default();
                state.members.iter_mut().for_each(|it| it.prepared = Default::default());
            }
        }
        state.has_floor_fallen |= self.lowers_a_floor(last, &state);
        Some(state)
    }

    fn properties(&self) -> Vec<Property<Pbft>> {
        self.with_polls(vec![
            Property::always(AGREEMENT, |_: &Pbft, state: &State| {
                let top = state.finals.last().copied().unwrap_or(0);
                state.finals.iter().all(|id| ancestor(top, height(*id)) == *id)
            }),
            Property::always(
                "a member that keeps to the window can report",
                |model: &Pbft, state: &State| {
                    model.votes_beyond || state.members.iter().all(|it| model.report(it).is_some())
                },
            ),
            Property::sometimes("a block is re-proposed beyond a window", |_: &Pbft, state: &State| {
                state.members.iter().any(|it| height(state.chosen) > it.stable + WINDOW)
            }),
            Property::sometimes("the last view decides the last height", |_: &Pbft, state: &State| {
                state.view + 1 == VIEWS && state.commits[HEIGHTS - 1] == HONEST_QUORUM
            }),
            Property::sometimes(FALLS, |model: &Pbft, state: &State| {
                let restarted = |member: usize| model.next_state(state, Step::Restart { member }).unwrap();
                let (marks, floors) = (model.marks(state), model.floors(state));
                (0..HONEST).any(|it| marks[it] > floors[it] && model.marks(&restarted(it))[it] < marks[it])
            }),
        ])
    }
}

/// Sorts the honest members. They are interchangeable, so the checker can merge states that differ only in the members'
/// order.
fn representative(state: &State) -> State {
    let mut state = state.clone();
    state.members.sort_unstable();
    state
}

const CORRECT: Pbft = Pbft { votes_beyond: false, truncates: false, mistake: None };

#[test]
fn pbft_with_a_small_window_never_forks() {
    holds("PBFT, window 1, 2 heights, 3 views", CORRECT, representative);
}

#[test]
fn pbft_with_votes_beyond_the_window_on_record_never_forks() {
    holds("PBFT, window 1, votes beyond it", Pbft { votes_beyond: true, ..CORRECT }, representative);
}

#[test]
fn pbft_forks_if_members_vote_beyond_what_they_report() {
    forks("PBFT, VoteBeyondWindow", Pbft { votes_beyond: true, truncates: true, ..CORRECT }, representative);
}

#[test]
fn pbft_reads_with_a_small_window_are_stale_under_each_mistake() {
    for mistake in [Mistake::DecidedMarks, Mistake::TooFewMarks, Mistake::CurrentViewOnly] {
        let model = Pbft { mistake: Some(mistake), ..CORRECT };
        reads_stale(&format!("PBFT, window 1, {mistake:?}"), model, representative);
    }
}

#[test]
fn a_mark_below_its_floor_is_noticed() {
    let model = Pbft { mistake: Some(Mistake::DecidedMarks), ..CORRECT };
    violates(FLOORS, "PBFT, window 1, DecidedMarks", model, representative);
}
