//! PBFT's rules over a window of a chain, with view changes: four members, one of them Byzantine.
//!
//! The adversary is stronger than in reality, so the model over-approximates the engine:
//!
//! - The Byzantine member signs every possible prepare and commit vote, so two honest signatures make a quorum. In a
//!   view change it reports any decided block and any prepared certificates that exist, or none.
//! - Every leader equivocates: at each height of a view, honest members may receive either of two blocks on each
//!   parent. Each member may also enter a new view through a different quorum of reports.
//! - Members time out at any time, and certificates arrive at any time.

use super::polls::{FLOORS, Marks, Mistake, Polled};
use super::{AGREEMENT, forks, holds, is_soak, reads_stale, violates};
use stateright::{Model, Property};
use std::collections::BTreeSet;
use std::fmt::{self, Debug, Formatter};
use witan_consensus::marks::Mark;
use witan_consensus::pbft::rules::{self, Link, Point, Prepared, Report};
use witan_types::{BlockId, Hash, Height};

/// Honest members.
const HONEST: usize = 3;
/// The number of honest signatures needed for a quorum, given that the Byzantine member also signs.
const HONEST_QUORUM: usize = 2;
/// The maximum number of heights in any configuration.
const MAX_HEIGHTS: usize = 3;
/// The maximum number of views in any configuration.
const MAX_VIEWS: usize = 3;

/// A mutant: the safety rule to disable.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Broken {
    OneCertificateForAll,
    CommitOutOfOrder,
    PrepareTwice,
    ReportsForget,
    PrepareWithoutParent,
    StayInViewGivenUp,
}

/// A block: the base is 0, and block `b` has the children `2b + 1` and `2b + 2`.
type Id = u8;

/// A prepared certificate: its view and block. Block 0 means no certificate.
type Certificate = (u8, Id);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
struct Told {
    decided: Id,
    prepared: [Certificate; MAX_HEIGHTS],
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
struct Member {
    view: u8,
    /// Whether the member has entered `view`, rather than only requested it.
    entered: bool,
    /// The decided block on which the current view builds. The next field, `chosen`, holds the blocks above it that the
    /// view must re-propose.
    start: Id,
    chosen: [Id; MAX_HEIGHTS],
    decided: Id,
    prepared: [[Id; MAX_HEIGHTS]; MAX_VIEWS],
    committed: [[Id; MAX_HEIGHTS]; MAX_VIEWS],
    certificates: [Certificate; MAX_HEIGHTS],
    /// The member's view-change report for each view that it requested.
    reports: [Option<Told>; MAX_VIEWS],
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct State {
    members: [Member; HONEST],
    /// Whether any step so far has lowered a member's floor. The floor is a lower bound on the height that the member
    /// tells readers to wait for. See [`Polled::lowers_a_floor`].
    has_floor_fallen: bool,
}

#[derive(Clone, PartialEq, Eq)]
enum Step {
    Prepare { member: usize, block: Id },
    Certify { member: usize, height: usize },
    Decide { member: usize, block: Id },
    GiveUp { member: usize },
    Enter { member: usize, view: u8, start: Id, chosen: [Id; MAX_HEIGHTS] },
}

impl Debug for Step {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match *self {
            Step::Prepare { member, block } => write!(f, "n{member} prepares {}", name(block)),
            Step::Certify { member, height } => write!(f, "n{member} sees a certificate at h{height}"),
            Step::Decide { member, block } => write!(f, "n{member} decides {}", name(block)),
            Step::GiveUp { member } => write!(f, "n{member} gives its view up"),
            Step::Enter { member, view, start, chosen } => {
                let chosen: Vec<String> = chosen.into_iter().filter(|id| *id > 0).map(name).collect();
                write!(f, "n{member} enters v{view} from {} with {chosen:?}", name(start))
            }
        }
    }
}

/// A block's path from the base: `aab` is a second child of a first child of a first child.
fn name(id: Id) -> String {
    let mut letters = Vec::new();
    let mut at = id;
    while at > 0 {
        letters.push(if at % 2 == 1 { 'a' } else { 'b' });
        at = parent(at);
    }
    if letters.is_empty() { "base".to_owned() } else { letters.into_iter().rev().collect() }
}

fn parent(id: Id) -> Id {
    (id - 1) / 2
}

fn height(id: Id) -> usize {
    if id == 0 { 0 } else { height(parent(id)) + 1 }
}

fn block_id(id: Id) -> BlockId {
    BlockId(Hash([id; 32]))
}

fn id_of(point: Point) -> Id {
    point.id.0.as_bytes()[0]
}

fn point(id: Id) -> Point {
    Point { height: height(id) as Height, id: block_id(id) }
}

fn link(id: Id) -> Link {
    Link { height: height(id) as Height, id: block_id(id), parent: block_id(parent(id)) }
}

fn extends(id: Id, below: Id) -> bool {
    id == below || (id > 0 && extends(parent(id), below))
}

impl Told {
    fn report(&self) -> Report {
        let prepared = self.prepared.iter().filter(|(_, block)| *block > 0);
        let prepared = prepared.map(|(view, block)| Prepared { view: u64::from(*view), link: link(*block) });
        Report { decided: point(self.decided), prepared: prepared.collect() }
    }
}

impl Member {
    fn reported(&self) -> Told {
        let mut prepared = self.certificates;
        prepared[..height(self.decided)].fill((0, 0));
        Told { decided: self.decided, prepared }
    }

    /// The parent that this member requires of a proposal at height `at`. The parent is either the current view's
    /// starting block or the block that the member prepared at `at - 1` in this view.
    fn accepted_below(&self, at: usize) -> Option<Id> {
        let start = height(self.start);
        if at == start + 1 {
            return Some(self.start);
        }
        let below = at.checked_sub(2).filter(|_| at > start)?;
        Some(self.prepared[usize::from(self.view)][below]).filter(|id| *id > 0)
    }

    /// The view and block of the member's latest prepare at height `at`.
    fn last_prepare(&self, at: usize) -> Option<(u64, BlockId)> {
        let views = self.prepared.iter().enumerate().rev();
        let mut prepared = views.map(|(view, heights)| (view as u64, heights[at - 1]));
        prepared.find(|(_, id)| *id > 0).map(|(view, id)| (view, block_id(id)))
    }
}

impl State {
    fn count(&self, signed: impl Fn(&Member) -> bool) -> usize {
        self.members.iter().filter(|member| signed(member)).count()
    }

    fn is_prepared(&self, view: usize, id: Id) -> bool {
        self.count(|member| member.prepared[view][height(id) - 1] == id) >= HONEST_QUORUM
    }

    fn is_final(&self, id: Id) -> bool {
        let committed =
            |view: usize| self.count(|member| member.committed[view][height(id) - 1] == id) >= HONEST_QUORUM;
        (0..MAX_VIEWS).any(committed)
    }
}

struct Pbft {
    heights: usize,
    views: u8,
    /// The number of honest members that take steps. Two suffice for a quorum with the Byzantine member.
    active: usize,
    broken: Option<Broken>,
    mistake: Option<Mistake>,
}

impl Pbft {
    fn has(&self, broken: Broken) -> bool {
        self.broken == Some(broken)
    }

    fn blocks(&self) -> impl Iterator<Item = Id> + use<> {
        let last = (1 << (self.heights + 1)) - 2;
        1..=last
    }

    fn finals(&self, state: &State) -> Vec<Id> {
        self.blocks().filter(|id| state.is_final(*id)).collect()
    }

    fn agrees(&self, state: &State) -> bool {
        let finals = self.finals(state);
        let on_one_chain = |one: Id, other: Id| extends(one, other) || extends(other, one);
        finals.iter().all(|one| finals.iter().all(|other| on_one_chain(*one, *other)))
    }

    fn takes_part(&self, member: &Member) -> bool {
        let decided = height(member.decided) as Height;
        member.entered && rules::may_take_part(height(member.start) as Height, decided)
    }

    fn may_prepare(&self, state: &State, member: &Member, id: Id) -> bool {
        let at = height(id);
        // The two children of a block are interchangeable. To shrink the state space, a member may prepare the second
        // child only after some member has prepared the first.
        let is_second_child = id.is_multiple_of(2);
        let first_was_shown =
            || state.members.iter().any(|it| it.prepared.iter().any(|view| view[at - 1] == id - 1));
        // To shrink the state space, allow no prepare once any member has entered a later view. No outcome is lost: a
        // prepare never depends on events in later views, so the checker also explores a run in which it comes first.
        let is_late = state.members.iter().any(|it| it.view > member.view && it.entered);
        if is_late || !self.takes_part(member) || (is_second_child && !first_was_shown()) {
            return false;
        }
        let chosen = member.chosen[at - 1];
        let Some(mut below) = member.accepted_below(at).map(point) else { return false };
        if self.has(Broken::PrepareWithoutParent) {
            below.id = link(id).parent;
        }
        let last_prepare = member.last_prepare(at).filter(|_| !self.has(Broken::PrepareTwice));
        let is_new = member.prepared[usize::from(member.view)][at - 1] != id;
        is_new
            && (chosen == 0 || chosen == id)
            && rules::may_prepare(u64::from(member.view), &link(id), below, last_prepare)
    }

    fn may_commit(&self, member: &Member, at: usize) -> bool {
        let (view, below) = (usize::from(member.view), at - 1);
        let is_committed_below = height(member.decided) >= below
            || member.committed[view][below - 1] > 0
            || self.has(Broken::CommitOutOfOrder);
        rules::may_commit(view as u64, view as u64, is_committed_below)
    }

    /// The member's state after it stores the prepared certificate at height `at` and, if the rules allow, casts its
    /// commit vote.
    fn certify(&self, state: &State, member: usize, at: usize) -> Option<Member> {
        let it = &state.members[member];
        let view = usize::from(it.view);
        let id = it.prepared[view][at - 1];
        if id == 0 || !self.takes_part(it) || !state.is_prepared(view, id) {
            return None;
        }
        let mut after = *it;
        after.certificates[at - 1] = (it.view, id);
        if self.may_commit(it, at) {
            after.committed[view][at - 1] = id;
        }
        Some(after).filter(|after| after != it)
    }

    /// Every view-change message for `view` that the Byzantine member can build from existing certificates.
    fn lies(&self, state: &State, view: u8) -> Vec<Told> {
        let mut lies: Vec<Told> = std::iter::once(0)
            .chain(self.finals(state))
            .map(|decided| Told { decided, ..Told::default() })
            .collect();
        for at in 1..=self.heights {
            let exist = (0..view).flat_map(|view| self.blocks().map(move |id| (view, id)));
            let exist: Vec<Certificate> = exist
                .filter(|(view, id)| height(*id) == at && state.is_prepared(usize::from(*view), *id))
                .collect();
            let more: Vec<Told> = lies
                .iter()
                .filter(|reported| height(reported.decided) < at)
                .flat_map(|reported| {
                    exist.iter().map(|certificate| {
                        let mut reported = *reported;
                        reported.prepared[at - 1] = *certificate;
                        reported
                    })
                })
                .collect();
            lies.extend(more);
        }
        lies
    }

    fn choose(&self, reports: &[Report]) -> (Id, [Id; MAX_HEIGHTS]) {
        let (start, mut links) = rules::choose(reports).unwrap();
        if self.has(Broken::OneCertificateForAll) {
            let all = reports.iter().flat_map(|report| &report.prepared);
            let highest = all.max_by_key(|prepared| (prepared.view, prepared.link.height));
            links.retain(|link| highest.is_some_and(|highest| link.height <= highest.link.height));
        }
        let mut chosen = [0; MAX_HEIGHTS];
        for link in links {
            let id = id_of(link.point());
            chosen[height(id) - 1] = id;
        }
        (id_of(start), chosen)
    }

    /// Every way in which `view` can begin. Each quorum of view-change messages yields a starting block and the blocks
    /// to re-propose.
    fn new_views(&self, state: &State, view: u8) -> BTreeSet<(Id, [Id; MAX_HEIGHTS])> {
        let mut honest: Vec<Report> = Vec::new();
        for reported in state.members.iter().filter_map(|member| member.reports[usize::from(view)]) {
            let reported = if self.has(Broken::ReportsForget) {
                Told { prepared: Default::default(), ..reported }
            } else {
                reported
            };
            honest.push(reported.report());
        }
        let mut new_views = BTreeSet::new();
        if honest.len() > HONEST_QUORUM {
            new_views.insert(self.choose(&honest));
        }
        if honest.len() >= HONEST_QUORUM {
            let lies: Vec<Report> = self.lies(state, view).iter().map(Told::report).collect();
            for left_out in 0..honest.len() {
                let mut reports = honest.clone();
                if honest.len() > HONEST_QUORUM {
                    reports.remove(left_out);
                }
                for lie in &lies {
                    reports.push(lie.clone());
                    new_views.insert(self.choose(&reports));
                    reports.pop();
                }
            }
        }
        new_views
    }
}

impl Polled for Pbft {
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
        state.members.each_ref().map(|it| {
            let views = match self.mistake {
                Some(Mistake::DecidedMarks) => &[],
                Some(Mistake::CurrentViewOnly) => std::slice::from_ref(&it.committed[usize::from(it.view)]),
                _ => &it.committed[..],
            };
            // Block IDs grow with height, so the largest ID belongs to the highest block.
            height(views.iter().flatten().copied().fold(it.decided, Id::max)) as Mark
        })
    }

    /// A lower bound on the height that each member tells readers to wait for. Members never restart in this model, so
    /// that height never falls, and its current value serves as the bound. [`super::pbft_window`] covers restarts.
    fn floors(&self, state: &State) -> Marks {
        self.marks(state)
    }

    fn required(&self, _: &State, answers: Marks) -> Option<Mark> {
        self.required_with_liar(answers)
    }

    fn newest_final(&self, state: &State) -> Mark {
        self.blocks().filter(|id| state.is_final(*id)).max().map_or(0, height) as Mark
    }
}

impl Model for Pbft {
    type State = State;
    type Action = Step;

    fn init_states(&self) -> Vec<State> {
        vec![State {
            members: [Member { entered: true, ..Member::default() }; HONEST],
            has_floor_fallen: false,
        }]
    }

    fn actions(&self, state: &State, steps: &mut Vec<Step>) {
        // The checker takes steps from the end of `steps`. A member's view changes are pushed before its votes, so that
        // the votes are explored first.
        let new_views: Vec<_> = (0..self.views)
            .map(|view| if view == 0 { BTreeSet::new() } else { self.new_views(state, view) })
            .collect();
        let finals = self.finals(state);
        for (member, it) in state.members.iter().enumerate().take(self.active) {
            if it.view + 1 < self.views {
                steps.push(Step::GiveUp { member });
            }
            for view in it.view..self.views {
                if view > it.view || !it.entered {
                    let ways = new_views[usize::from(view)].iter();
                    steps.extend(ways.map(|(start, chosen)| Step::Enter {
                        member,
                        view,
                        start: *start,
                        chosen: *chosen,
                    }));
                }
            }
            let shown = self.blocks().filter(|block| self.may_prepare(state, it, *block));
            steps.extend(shown.map(|block| Step::Prepare { member, block }));
            let certified = (1..=self.heights).filter(|at| self.certify(state, member, *at).is_some());
            steps.extend(certified.map(|height| Step::Certify { member, height }));
            let ahead = finals.iter().filter(|id| height(**id) > height(it.decided));
            steps.extend(ahead.map(|block| Step::Decide { member, block: *block }));
        }
    }

    fn next_state(&self, last: &State, step: Step) -> Option<State> {
        let mut state = last.clone();
        match step {
            Step::Prepare { member, block } => {
                let it = &mut state.members[member];
                it.prepared[usize::from(it.view)][height(block) - 1] = block;
            }
            Step::Certify { member, height } => state.members[member] = self.certify(last, member, height)?,
            Step::Decide { member, block } => state.members[member].decided = block,
            Step::GiveUp { member } => {
                let it = &mut state.members[member];
                assert!(rules::may_give_up(it.view.into(), u64::from(it.view) + 1), "views ascend");
                it.reports[usize::from(it.view) + 1] = Some(it.reported());
                if !self.has(Broken::StayInViewGivenUp) {
                    it.view += 1;
                    it.entered = false;
                    it.start = 0;
                    it.chosen = Default::default();
                }
            }
            Step::Enter { member, view, start, chosen } => {
                let it = &mut state.members[member];
                it.view = view;
                it.entered = true;
                it.start = start;
                it.chosen = chosen;
            }
        }
        state.has_floor_fallen |= self.lowers_a_floor(last, &state);
        Some(state)
    }

    fn properties(&self) -> Vec<Property<Pbft>> {
        self.with_polls(vec![
            Property::always(AGREEMENT, |model: &Pbft, state: &State| model.agrees(state)),
            Property::sometimes("the last height is final", |model: &Pbft, state: &State| {
                model.finals(state).into_iter().any(|id| height(id) == model.heights)
            }),
            Property::sometimes(
                "a later view decides what an earlier one prepared",
                |_: &Pbft, state: &State| {
                    let again = |member: &Member| {
                        member.prepared[0][0] > 0 && member.committed[1][0] == member.prepared[0][0]
                    };
                    state.count(again) >= HONEST_QUORUM
                },
            ),
            Property::sometimes(
                "a later view drops what an earlier one prepared",
                |_: &Pbft, state: &State| {
                    let other = |member: &Member| {
                        member.prepared[0][0] > 0
                            && ![0, member.prepared[0][0]].contains(&member.committed[1][0])
                    };
                    state.count(other) >= HONEST_QUORUM
                },
            ),
        ])
    }
}

/// Symmetry reduction: honest members are interchangeable.
fn representative(state: &State) -> State {
    let mut state = state.clone();
    state.members.sort_unstable();
    state
}

fn setting(heights: usize, views: u8, active: usize, broken: Option<Broken>) -> Pbft {
    Pbft { heights, views, active, broken, mistake: None }
}

fn forks_if(broken: Broken) {
    forks(&format!("PBFT, {broken:?}"), setting(2, 3, 2, Some(broken)), representative);
}

/// One member stays silent: with all members active, a model of two heights has more than twenty million states.
#[test]
fn pbft_never_forks() {
    holds("PBFT, 2 heights, 3 views, one member silent", setting(2, 3, 2, None), representative);
    holds("PBFT, 3 heights, 2 views, one member silent", setting(3, 2, 2, None), representative);
    if is_soak() {
        holds("PBFT, 1 height, 3 views", setting(1, 3, 3, None), representative);
    }
}

#[test]
fn pbft_forks_if_a_new_view_takes_one_certificate_for_all() {
    forks_if(Broken::OneCertificateForAll);
}

#[test]
fn pbft_forks_if_commits_come_out_of_order() {
    forks_if(Broken::CommitOutOfOrder);
}

#[test]
fn pbft_forks_if_members_prepare_twice() {
    forks_if(Broken::PrepareTwice);
}

#[test]
fn pbft_forks_if_reports_omit_prepared_certificates() {
    forks_if(Broken::ReportsForget);
}

#[test]
fn pbft_forks_if_blocks_are_prepared_on_unaccepted_parents() {
    forks_if(Broken::PrepareWithoutParent);
}

#[test]
fn pbft_forks_if_members_vote_in_a_view_that_they_left() {
    forks_if(Broken::StayInViewGivenUp);
}

fn mistaken(mistake: Mistake) -> Pbft {
    Pbft { mistake: Some(mistake), ..setting(1, 2, 3, None) }
}

#[test]
fn pbft_reads_are_stale_under_each_mistake() {
    for mistake in [Mistake::DecidedMarks, Mistake::TooFewMarks, Mistake::CurrentViewOnly] {
        reads_stale(&format!("PBFT, {mistake:?}"), mistaken(mistake), representative);
    }
}

#[test]
fn a_floor_that_a_view_change_lowers_is_noticed() {
    violates(FLOORS, "PBFT, CurrentViewOnly", mistaken(Mistake::CurrentViewOnly), representative);
}
