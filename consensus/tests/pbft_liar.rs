//! Byzantine fuzzing of PBFT. One of four members sends random messages that pass verification: conflicting proposals,
//! votes for any known block, view changes with omissions, and new views from any quorum of view changes. Messages are
//! reordered and lost, and honest members crash. The chain must never fork.

use crate::common::pbft::{Stage, block, leader};
use crate::common::{Choices, base};
use proptest::prelude::*;
use std::collections::BTreeMap;
use witan_consensus::engine::{Input, Setup};
use witan_consensus::pbft::{
    FinalCertificate, Finality, Kind, Message, NewView, PlantedFault, Point, PrePrepare, Prepare,
    PreparedCertificate, Timer, View, ViewChange, Vote,
};
use witan_types::{BlockId, Header, Height, QuorumSignatures, Signature, ValidatorIndex};

const LIAR: usize = 3;
const QUORUM: usize = 3;

type Signatures = BTreeMap<ValidatorIndex, Signature>;

/// The Byzantine member, with the blocks, votes and view changes from which it forges messages.
struct Liar {
    setup: Setup,
    headers: BTreeMap<BlockId, Header>,
    prepares: BTreeMap<(View, Point), Signatures>,
    commits: BTreeMap<(View, Point), Signatures>,
    view_changes: BTreeMap<View, BTreeMap<ValidatorIndex, ViewChange>>,
}

impl Liar {
    fn new(setup: &Setup) -> Liar {
        Liar {
            setup: setup.clone(),
            headers: BTreeMap::new(),
            prepares: BTreeMap::new(),
            commits: BTreeMap::new(),
            view_changes: BTreeMap::new(),
        }
    }

    fn observe(&mut self, from: usize, message: &Message) {
        let from = ValidatorIndex(u16::try_from(from).unwrap());
        let (votes, vote) = match message {
            Message::PrePrepare(proposal) => {
                self.headers.insert(proposal.block.id(), proposal.block.header.clone());
                (&mut self.prepares, &proposal.prepare)
            }
            Message::Prepare(prepare) => (&mut self.prepares, &prepare.vote),
            Message::Commit(vote) => (&mut self.commits, vote),
            Message::ViewChange(change) => {
                let of_view = self.view_changes.entry(change.view).or_default();
                of_view.insert(from, change.clone());
                return;
            }
            _ => return,
        };
        votes.entry((vote.view, vote.block)).or_default().insert(from, vote.signature);
    }

    fn vote(&self, kind: Kind, view: View, block: Point) -> Vote {
        Vote::sign(&self.setup.instance, &self.setup.key, kind, view, block)
    }

    fn any_header(&self, choices: &mut Choices) -> Option<&Header> {
        self.headers.values().nth(choices.place(self.headers.len().max(1)))
    }

    /// Adds the Byzantine member's signature to `seen`, and returns the signatures if they form a quorum.
    fn quorum(&self, kind: Kind, view: View, block: Point, seen: &Signatures) -> Option<QuorumSignatures> {
        let own = (self.setup.me, self.vote(kind, view, block).signature);
        let signatures = QuorumSignatures::collect([own].into_iter().chain(seen.clone()));
        (signatures.signatures.len() >= QUORUM).then_some(signatures)
    }

    fn any_final(&self, choices: &mut Choices) -> FinalCertificate {
        let proven = self.commits.iter().filter_map(|((view, block), seen)| {
            let header = self.headers.get(&block.id)?.clone();
            let signatures = self.quorum(Kind::Commit, *view, *block, seen)?;
            Some(FinalCertificate { header, finality: Finality::Commits(*view, signatures) })
        });
        let of_base = FinalCertificate { header: base(), finality: Finality::Base };
        let mut known: Vec<FinalCertificate> = [of_base].into_iter().chain(proven).collect();
        let last = known.len().min(choices.place(known.len()) + 1) - 1;
        known.swap_remove(last)
    }

    /// A random subset of the available prepared certificates, with at most one per height.
    fn any_prepared(&self, below: View, above: Height, choices: &mut Choices) -> Vec<PreparedCertificate> {
        let mut by_height: BTreeMap<Height, PreparedCertificate> = BTreeMap::new();
        let (omit_once_in, last) = (2 + choices.below(4), choices.once_in(2));
        for ((view, block), seen) in &self.prepares {
            let header = self.headers.get(&block.id).filter(|_| *view < below && block.height > above);
            let signatures = self.quorum(Kind::Prepare, *view, *block, seen);
            if let (Some(header), Some(signatures)) = (header, signatures)
                && !choices.once_in(omit_once_in)
                && (last || !by_height.contains_key(&block.height))
            {
                let (view, header) = (*view, header.clone());
                by_height.insert(block.height, PreparedCertificate { view, header, signatures });
            }
        }
        by_height.into_values().collect()
    }

    fn view_change(&self, view: View, choices: &mut Choices) -> ViewChange {
        let decided = self.any_final(choices);
        let prepared = self.any_prepared(view, decided.header.height, choices);
        ViewChange::sign(&self.setup.instance, &self.setup.key, view, decided, prepared)
    }

    fn new_view(&self, view: View, choices: &mut Choices) -> Option<NewView> {
        let mut of_view = self.view_changes.get(&view).cloned().unwrap_or_default();
        of_view.insert(self.setup.me, self.view_change(view, choices));
        while of_view.len() > QUORUM {
            let out = ValidatorIndex(u16::try_from(choices.place(LIAR)).unwrap());
            of_view.remove(&out);
        }
        NewView::sign(&self.setup.instance, &self.setup.key, view, &of_view)
    }

    fn proposal(&self, view: View, choices: &mut Choices) -> Option<PrePrepare> {
        let of_base = base();
        let parent = if choices.once_in(3) { &of_base } else { self.any_header(choices)? };
        let lie = block(&self.setup, LIAR, parent, parent.time_ms + 1 + choices.below(2));
        Some(PrePrepare::sign(&self.setup.instance, &self.setup.key, view, lie))
    }

    fn lie(&self, view: View, choices: &mut Choices) -> Option<Message> {
        let next = view + choices.below(2);
        Some(match choices.below(6) {
            0 => Message::ViewChange(self.view_change(view.max(1) + choices.below(2), choices)),
            1 => Message::NewView(self.new_view(next.max(1), choices)?),
            2 | 3 => Message::PrePrepare(self.proposal(view, choices)?),
            other => {
                let header = self.any_header(choices)?;
                let block = Point { height: header.height, id: header.id() };
                if other == 4 {
                    let vote = self.vote(Kind::Prepare, view, block);
                    Message::Prepare(Prepare { vote, leader: None })
                } else {
                    Message::Commit(self.vote(Kind::Commit, view, block))
                }
            }
        })
    }
}

/// The result of one random run.
#[derive(Default)]
struct Outcome {
    forked: bool,
    blocks: usize,
    views: View,
    /// Counts of forged messages that passed verification: proposals, prepares, commit votes, view changes, new views.
    lies: [usize; 5],
}

impl Outcome {
    fn count(&mut self, lie: &Message) {
        let kind = match lie {
            Message::PrePrepare(_) => 0,
            Message::Prepare(_) => 1,
            Message::Commit(_) => 2,
            Message::ViewChange(_) => 3,
            _ => 4,
        };
        self.lies[kind] += 1;
    }
}

/// Runs `events` random steps from `seed`.
fn run(seed: u64, fault: Option<PlantedFault>, events: usize) -> Outcome {
    let mut choices = Choices(seed);
    let (mut stage, mut outcome) = (Stage::of_four_with(fault), Outcome::default());
    let mut liar = Liar::new(stage.setup(LIAR));
    // The rates of timeouts, crashes, and forged, withheld and lost messages vary between runs.
    let (timeout_once_in, crash_once_in) = (10 + choices.below(90), 20 + choices.below(400));
    let (lie_once_in, honest_once_in, loss_once_in) =
        (1 + choices.below(8), 1 + choices.below(4), 5 + choices.below(40));
    for _ in 0..events {
        let member = choices.place(LIAR);
        if choices.once_in(lie_once_in) {
            let lie = liar.lie(stage.view(member), &mut choices);
            if let Some(verified) = lie.and_then(|lie| stage.verify(LIAR, member, lie).ok()) {
                outcome.count(verified.message());
                liar.observe(LIAR, verified.message());
                stage.feed(member, Input::Message(verified));
            }
        }
        if choices.once_in(timeout_once_in) {
            stage.change_view(member);
        } else if choices.once_in(crash_once_in) {
            stage.restart(member);
        } else if choices.once_in(40) {
            stage.resend(member);
            stage.feed(member, Input::Timeout(Timer::Fetch));
        } else if !stage.pool.is_empty() {
            let at = choices.place(stage.pool.len());
            let letter = stage.pool.remove(at);
            liar.observe(letter.from, &letter.message);
            if !choices.once_in(loss_once_in) && (letter.from != LIAR || choices.once_in(honest_once_in)) {
                stage.inject(letter.from, letter.to, letter.message);
            }
        }
    }
    outcome.forked = stage.has_forked();
    outcome.blocks = (0..LIAR).map(|member| stage.decided(member).len()).max().unwrap();
    outcome.views = (0..LIAR).map(|member| stage.view(member)).max().unwrap();
    outcome
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 200, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn one_byzantine_member_cannot_fork_the_chain(seed: u64) {
        prop_assert!(!run(seed, None, 1_000).forked);
    }
}

#[test]
fn random_runs_make_progress() {
    let outcomes: Vec<Outcome> = (0..40).map(|seed| run(seed, None, 1_000)).collect();
    let blocks: usize = outcomes.iter().map(|outcome| outcome.blocks).sum();
    let views: View = outcomes.iter().map(|outcome| outcome.views).sum();
    let lies = (0..5).map(|kind| outcomes.iter().map(|outcome| outcome.lies[kind]).sum::<usize>());
    let lies: Vec<usize> = lies.collect();
    assert!(blocks > 80, "only {blocks} blocks were decided in 40 runs");
    assert!(views > 80, "only {views} views were given up in 40 runs");
    assert!(lies.iter().all(|count| *count > 40), "lies of each kind are told: {lies:?}");
    assert_eq!(leader(0, base().height + 1), LIAR, "the liar leads at first");
}

#[test]
fn random_runs_find_the_easily_triggered_mutants() {
    let found = |fault, events| (0..1_500).any(|seed| run(seed, Some(fault), events).forked);
    for fault in [PlantedFault::CommitOutOfOrder, PlantedFault::PrepareTwice, PlantedFault::ViewChangeForgets]
    {
        assert!(found(fault, 1_000), "{fault:?} is found");
    }
    assert!(found(PlantedFault::StartForgotten, 2_000), "a crash of several in a new view is found");
}
