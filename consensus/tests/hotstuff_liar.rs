//! Byzantine fuzzing of HotStuff. One of four members sends random messages that pass verification: votes for any known
//! block, timeouts with any certificate, and conflicting proposals. Messages are reordered and lost, and honest members
//! crash. The chain must never fork.

use crate::common::hotstuff::{Stage, block};
use crate::common::{Choices, base};
use proptest::prelude::*;
use std::collections::BTreeMap;
use witan_consensus::engine::{Input, Setup};
use witan_consensus::hotstuff::{
    Kind, Message, PlantedFault, Proposal, QuorumCertificate, Round, Timeout, TimeoutCertificate, Timer,
    Vote, home_of,
};
use witan_types::{BlockId, Header, ValidatorIndex};

const LIAR: usize = 3;

/// The Byzantine member, with the blocks and certificates from which it forges messages.
struct Liar {
    setup: Setup,
    headers: BTreeMap<BlockId, Header>,
    certificates: Vec<QuorumCertificate>,
    timeout_certificates: Vec<TimeoutCertificate>,
}

impl Liar {
    fn new(setup: &Setup) -> Liar {
        let id = base().id();
        Liar {
            setup: setup.clone(),
            headers: BTreeMap::from([(id, base())]),
            certificates: vec![QuorumCertificate::of_base(id)],
            timeout_certificates: Vec::new(),
        }
    }

    fn observe(&mut self, message: &Message) {
        let (qc, tc) = match message {
            Message::Proposal(proposal) => {
                self.headers.insert(proposal.block.id(), proposal.block.header.clone());
                (&proposal.justify, &proposal.tc)
            }
            Message::Timeout(timeout) => (&timeout.high_qc, &timeout.tc),
            Message::Certificates(certificates) => (&certificates.high_qc, &certificates.tc),
            _ => return,
        };
        if !self.certificates.contains(qc) {
            self.certificates.push(qc.clone());
        }
        if let Some(tc) = tc.as_ref().filter(|tc| !self.timeout_certificates.contains(tc)) {
            self.timeout_certificates.push(tc.clone());
        }
    }

    fn vote(&self, kind: Kind, choices: &mut Choices) -> Vote {
        let (id, header) = self.headers.iter().nth(choices.place(self.headers.len())).unwrap();
        Vote::sign(&self.setup.instance, &self.setup.key, kind, header.tag, *id)
    }

    /// Picks a random quorum certificate (QC) for a message in `round`. If the QC is not from `round - 1`, a valid
    /// message also needs the timeout certificate of `round - 1`. In that case, also returns that timeout certificate
    /// if this member has it.
    fn pick_certificates(
        &self,
        round: Round,
        choices: &mut Choices,
    ) -> (QuorumCertificate, Option<TimeoutCertificate>) {
        let qc = self.certificates[choices.place(self.certificates.len())].clone();
        let opens = |tc: &&TimeoutCertificate| tc.round + 1 == round && qc.round + 1 != round;
        let tc = self.timeout_certificates.iter().find(opens).cloned();
        (qc, tc)
    }

    fn lie(&self, round: Round, choices: &mut Choices) -> Option<Message> {
        let Setup { instance, key, .. } = &self.setup;
        let (qc, tc) = self.pick_certificates(round, choices);
        Some(match choices.below(4) {
            0 => Message::Vote(self.vote(Kind::Vote, choices)),
            1 => Message::OrderVote(self.vote(Kind::OrderVote, choices)),
            2 => Message::Timeout(Timeout::sign(instance, key, round, qc, tc)),
            _ => {
                let parent = self.headers.get(&qc.block)?;
                let mut lie = block(&self.setup, round, parent, parent.time_ms + 1 + choices.below(3));
                std::sync::Arc::make_mut(&mut lie).header.proposer = ValidatorIndex(3);
                Message::Proposal(Proposal::sign(instance, key, lie, qc, tc))
            }
        })
    }
}

/// Runs `events` random steps from `seed`. Returns whether the chain forked, and the most blocks that an honest member
/// has decided since its last start.
fn run(seed: u64, fault: Option<PlantedFault>, events: usize) -> (bool, usize) {
    let mut choices = Choices(seed);
    let mut stage = Stage::of_four_with(fault);
    let mut liar = Liar::new(stage.setup(LIAR));
    // The rates of timeouts, crashes and Byzantine messages vary between runs.
    let (timeout_once_in, crash_once_in, lie_once_in) =
        (4 + choices.below(60), 20 + choices.below(400), 1 + choices.below(8));
    for _ in 0..events {
        let member = choices.place(LIAR);
        if choices.once_in(lie_once_in) {
            let round = stage.round(member);
            let lie = if home_of(round, 4).at() == LIAR || choices.once_in(2) {
                liar.lie(round, &mut choices)
            } else {
                Some(Message::OrderVote(liar.vote(Kind::OrderVote, &mut choices)))
            };
            if let Some(verified) = lie.and_then(|lie| stage.verify(LIAR, member, lie).ok()) {
                stage.feed(member, Input::Message(verified));
            }
        }
        if choices.once_in(timeout_once_in) {
            stage.time_out(member);
        } else if choices.once_in(crash_once_in) {
            stage.restart(member);
        } else if choices.once_in(40) {
            stage.resend(member);
            stage.feed(member, Input::Timeout(Timer::Fetch));
        } else if !stage.pool.is_empty() {
            let at = choices.place(stage.pool.len());
            let letter = stage.pool.remove(at);
            liar.observe(&letter.message);
            if !choices.once_in(10) && letter.from != LIAR {
                stage.inject(letter.from, letter.to, letter.message);
            }
        }
    }
    let blocks = (0..LIAR).map(|member| stage.decided(member).len()).max().unwrap();
    (stage.has_forked(), blocks)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 200, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn one_byzantine_member_cannot_fork_the_chain(seed: u64) {
        let (forked, _) = run(seed, None, 600);
        prop_assert!(!forked);
    }
}

#[test]
fn random_runs_make_progress() {
    let blocks: usize = (0..20).map(|seed| run(seed, None, 600).1).sum();
    assert!(blocks > 20, "only {blocks} blocks were decided in 20 runs");
}

#[test]
fn random_runs_find_the_easily_triggered_mutants() {
    for fault in [PlantedFault::OrderVoteAfterTimeout, PlantedFault::CommitAcrossGap] {
        assert!((0..1500).any(|seed| run(seed, Some(fault), 600).0), "{fault:?} is found");
    }
}
