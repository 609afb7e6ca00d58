//! Mutation tests of PBFT's safety rules. Each scenario forks the chain with its mutant and not without it, which shows
//! that the mutated rule is necessary.

use crate::common::base;
use crate::common::pbft::{Stage, block, leader};
use crate::common::stage::Letter;
use std::collections::BTreeMap;
use std::sync::Arc;
use witan_consensus::engine::Input;
use witan_consensus::fetch::Blocks;
use witan_consensus::pbft::{
    FinalCertificate, Finality, Kind, Message, NewView, PlantedFault, Point, PrePrepare, Prepare,
    PreparedCertificate, ViewChange, Vote,
};
use witan_types::codec::encode;
use witan_types::{Block, QuorumSignatures, ValidatorIndex, sha256};

/// Runs `story` with and without a mutant, and asserts that the chain forks only with the mutant.
fn forks_only_under(fault: PlantedFault, story: impl Fn(&mut Stage)) {
    let mut honest = Stage::of_four();
    story(&mut honest);
    assert!(!honest.has_forked(), "the rules hold");
    let mut faulty = Stage::of_four_with(Some(fault));
    story(&mut faulty);
    assert!(faulty.has_forked(), "the story finds the fault");
}

/// Member 3, the first leader of view 0, equivocates: it proposes a second block at height 101 to `members`.
fn propose_conflicting_block(stage: &mut Stage, members: &[usize]) -> Arc<Block> {
    let setup = stage.setup(3).clone();
    let another = block(&setup, 3, &base(), base().time_ms + 9);
    let lie = PrePrepare::sign(&setup.instance, &setup.key, 0, Arc::clone(&another));
    members.iter().for_each(|member| stage.inject(3, *member, Message::PrePrepare(lie.clone())));
    another
}

/// Forges member 3's commit vote for `block` at height 101 in view 0, and delivers it to member `to`. The block need
/// not be prepared.
fn forge_commit(stage: &mut Stage, to: usize, block: &Block) {
    let setup = stage.setup(3).clone();
    let point = Point { height: 101, id: block.id() };
    let vote = Vote::sign(&setup.instance, &setup.key, Kind::Commit, 0, point);
    stage.inject(3, to, Message::Commit(vote));
}

/// The block that `from` proposes at height 101.
fn proposed_by(stage: &Stage, from: usize) -> Arc<Block> {
    let proposed = stage.pool.iter().find_map(|letter| match &letter.message {
        Message::PrePrepare(it) if letter.from == from && it.prepare.block.height == 101 => {
            Some(Arc::clone(&it.block))
        }
        _ => None,
    });
    proposed.expect("it proposes")
}

#[test]
fn using_one_certificate_for_all_heights_forks() {
    forks_only_under(PlantedFault::OneCertificateForAll, |stage| {
        // All cast prepares and commit votes for four heights in view 0. Only member 0 receives the commit votes, and
        // decides.
        for height in 101..=104 {
            stage.deliver(|letter| letter.is_pre_prepare(0, height));
            stage.deliver(|letter| letter.is_prepare(0, height));
        }
        stage.deliver(|letter| {
            letter.is_of_view(0) && letter.to == 0 && (101..=104).any(|at| letter.is_commit(0, at))
        });
        assert_eq!(stage.decided(0).len(), 4);
        stage.lose(|_| true);
        // View 2 re-proposes all four blocks, but only the first gets a new prepared certificate.
        let others = [1, 2, 3];
        stage.change_view_to(&others, 2);
        stage.deliver(|letter| letter.is_prepare(2, 101) && letter.is_among(&others));
        stage.lose(|_| true);
        // View 3 must therefore use the certificate of view 2 at height 101, and those of view 0 above it.
        stage.change_view_to(&others, 3);
        stage.run(&others, 3, 102);
        assert_eq!(stage.decided(1).len(), 2);
    });
}

#[test]
fn committing_a_block_before_its_parent_forks() {
    forks_only_under(PlantedFault::CommitOutOfOrder, |stage| {
        // All prepare heights 101 and 102, but only the prepares for 102 are delivered.
        stage.deliver(|letter| letter.is_pre_prepare(0, 101));
        stage.deliver(|letter| letter.is_pre_prepare(0, 102));
        stage.deliver(|letter| letter.is_prepare(0, 102));
        stage.deliver(|letter| letter.is_commit(0, 102) && letter.to == 0);
        stage.lose(|_| true);
        // No member has a prepared certificate for height 101, so the next view drops both blocks.
        stage.change_view_to(&[1, 2, 3], 2);
        stage.run(&[1, 2, 3], 2, 101);
        assert!(!stage.decided(1).is_empty(), "the block of view 2 is decided");
    });
}

/// Ends a scenario in which view 0 proposed blocks A and B at height 101. Member 1 cast a commit vote for A, and member
/// 0 decided A. Under the mutant, member 2 then cast a commit vote for B. Members 1 to 3 now move to view 2, which can
/// keep only one of the blocks. The chain forks if they decide B.
fn next_view_takes_one_of_two(stage: &mut Stage) {
    stage.lose(|_| true);
    stage.change_view_to(&[1, 2, 3], 2);
    stage.deliver(Letter::is_fetch);
    stage.run(&[1, 2, 3], 2, 101);
    assert!(!stage.decided(1).is_empty(), "a block of view 2 is decided");
}

/// Members 0 and 1 cast prepares and commit votes for member 3's block. Member 3 sends its commit vote only to member
/// 0, which decides.
fn zero_decides(stage: &mut Stage) {
    let proposed = proposed_by(stage, 3);
    stage.deliver(|letter| letter.is_pre_prepare(0, 101) && letter.to < 2);
    stage.deliver(|letter| letter.is_prepare(0, 101) && letter.is_among(&[0, 1]));
    forge_commit(stage, 0, &proposed);
    stage.deliver(|letter| letter.is_commit(0, 101) && letter.is_among(&[0, 1]) && letter.to == 0);
    assert_eq!(stage.decided(0).len(), 1);
    stage.lose(|_| true);
}

#[test]
fn a_prepare_forgotten_in_a_crash_forks() {
    forks_only_under(PlantedFault::PrepareWithoutRecord, |stage| {
        zero_decides(stage);
        // Member 0 has decided block A. Member 1 crashes, and under the mutant forgets that it prepared A. Members 1
        // and 2 then prepare block B in the same view.
        stage.restart(1);
        stage.lose(|_| true);
        propose_conflicting_block(stage, &[1, 2]);
        stage.deliver(|letter| letter.is_prepare(0, 101) && letter.to == 2);
        next_view_takes_one_of_two(stage);
    });
}

#[test]
fn a_second_prepare_at_a_height_forks() {
    forks_only_under(PlantedFault::PrepareTwice, |stage| {
        zero_decides(stage);
        propose_conflicting_block(stage, &[1, 2]);
        stage.deliver(|letter| letter.is_prepare(0, 101) && letter.to == 2);
        next_view_takes_one_of_two(stage);
    });
}

#[test]
fn a_view_change_that_forgets_what_was_committed_forks() {
    forks_only_under(PlantedFault::ViewChangeForgets, |stage| {
        stage.deliver(|letter| letter.is_pre_prepare(0, 101));
        stage.deliver(|letter| letter.is_prepare(0, 101));
        stage.deliver(|letter| letter.is_commit(0, 101) && letter.to == 0);
        assert_eq!(stage.decided(0).len(), 1);
        stage.lose(|_| true);
        stage.change_view_to(&[1, 2, 3], 2);
        stage.run(&[1, 2, 3], 2, 101);
        assert!(!stage.decided(1).is_empty(), "a block of view 2 is decided");
    });
}

#[test]
fn preparing_a_block_on_an_unaccepted_parent_forks() {
    forks_only_under(PlantedFault::PrepareWithoutParent, |stage| {
        // All receive block A in view 0, but their prepares are lost, so A is abandoned.
        let abandoned = proposed_by(stage, 3);
        stage.deliver(|letter| letter.is_pre_prepare(0, 101));
        stage.lose(|_| true);
        // Member 0 leads view 1 and proposes block B, for which all cast commit votes. At the next height, member 0
        // forges a proposal that extends A instead of B.
        assert_eq!(leader(1, 101), 0);
        stage.change_view_to(&[0, 1, 2, 3], 1);
        stage.deliver(|letter| letter.is_pre_prepare(1, 101));
        stage.deliver(|letter| letter.is_prepare(1, 101));
        let setup = stage.setup(0).clone();
        let lie = block(&setup, 0, &abandoned.header, base().time_ms + 99);
        let lie = PrePrepare::sign(&setup.instance, &setup.key, 1, lie);
        (1..4).for_each(|member| stage.inject(0, member, Message::PrePrepare(lie.clone())));
        stage.deliver(|letter| letter.is_prepare(1, 102) && letter.is_among(&[1, 2, 3]));
        // Member 1 receives the commit votes for B, and member 2 only those for A's child.
        stage.deliver(|letter| letter.is_commit(1, 101) && letter.to == 1);
        stage.deliver(|letter| letter.is_commit(1, 102) && letter.to == 2);
        assert!(!stage.decided(1).is_empty());
    });
}

#[test]
fn forgetting_a_views_starting_block_in_a_crash_forks() {
    forks_only_under(PlantedFault::StartForgotten, |stage| {
        // All cast commit votes for block A in view 0. Only member 0 receives those votes, and decides A.
        stage.deliver(|letter| letter.is_pre_prepare(0, 101));
        stage.deliver(|letter| letter.is_prepare(0, 101));
        stage.deliver(|letter| letter.is_commit(0, 101) && letter.to == 0);
        stage.lose(|_| true);
        // Member 0 reports its decision in the view change, so view 2 builds on A and does not re-propose A.
        stage.change_view_to(&[0, 1, 2, 3], 2);
        stage.lose(|_| true);
        // Members 1 to 3 crash before their ledgers store A. They restart in view 2, which builds on A, but no longer
        // know that A is decided.
        let others = [1, 2, 3];
        others.iter().for_each(|member| stage.restart(*member));
        stage.run(&others, 2, 101);
        assert_eq!(stage.decided(0).len(), 1);
        assert!(!stage.decided(2).is_empty(), "a block is decided at that height again");
    });
}

/// All cast prepares and commit votes for member 3's block at height 101 in view 0. Only member 1 receives the commit
/// votes, and decides.
fn one_decides(stage: &mut Stage) {
    stage.deliver(|letter| letter.is_pre_prepare(0, 101));
    stage.deliver(|letter| letter.is_prepare(0, 101));
    stage.deliver(|letter| letter.is_commit(0, 101) && letter.to == 1);
    assert_eq!(stage.decided(1).len(), 1);
    stage.lose(|_| true);
}

/// The view-change messages for view 5. Members 2 and 3 report honestly. Member 0, which leads view 5, reports the
/// certificates in `lie`.
fn reports(stage: &mut Stage, lie: Vec<PreparedCertificate>) -> BTreeMap<ValidatorIndex, ViewChange> {
    assert_eq!(leader(5, 101), 0);
    let asking = [0, 2, 3];
    for _ in 0..8 {
        let behind = asking.into_iter().filter(|member| stage.view(*member) < 5).collect::<Vec<_>>();
        behind.into_iter().for_each(|member| stage.change_view(member));
        stage.deliver(|letter| matches!(letter.message, Message::ViewChange(_)) && letter.is_among(&asking));
    }
    let setup = stage.setup(0).clone();
    let decided = FinalCertificate { header: base(), finality: Finality::Base };
    let claimed = ViewChange::sign(&setup.instance, &setup.key, 5, decided, lie);
    let mut reports = BTreeMap::from([(ValidatorIndex(0), claimed)]);
    for letter in &stage.pool {
        match &letter.message {
            Message::ViewChange(change) if change.view == 5 && letter.from != 0 => {
                reports.insert(ValidatorIndex(u16::try_from(letter.from).unwrap()), change.clone())
            }
            _ => None,
        };
    }
    stage.lose(|_| true);
    assert_eq!(reports.len(), 3);
    reports
}

/// Member 0 builds the `NewView` of view 5 from the view-change messages in `reports`, and tampers with it through
/// `change`. Member 0 then proposes the block `another`, or a new block if that is `None`. If members 2 and 3 accept
/// the `NewView`, they decide the proposed block.
fn forge_new_view(
    stage: &mut Stage,
    reports: &BTreeMap<ValidatorIndex, ViewChange>,
    change: impl Fn(&mut NewView),
    another: Option<Arc<Block>>,
) {
    let setup = stage.setup(0).clone();
    let mut new_view = NewView::sign(&setup.instance, &setup.key, 5, reports).unwrap();
    change(&mut new_view);
    let NewView { view, signatories, decided, prepared, .. } = &new_view;
    let grounds = sha256(&[b"witan pbft grounds", &encode(signatories), &encode(decided), &encode(prepared)]);
    let bytes = Kind::NewView.signing_bytes(&setup.instance, &(*view, grounds));
    new_view.signature = setup.key.sign_bytes(&bytes);
    let message = Message::NewView(new_view);
    let results = [2, 3].map(|member| stage.verify(0, member, message.clone()));
    for (member, verified) in [2, 3].into_iter().zip(results) {
        verified.into_iter().for_each(|verified| stage.feed(member, Input::Message(verified)));
    }
    let block = another.unwrap_or_else(|| block(&setup, 0, &base(), base().time_ms + 9));
    let point = Point { height: 101, id: block.id() };
    for member in [2, 3] {
        let proposal = PrePrepare::sign(&setup.instance, &setup.key, 5, Arc::clone(&block));
        let is_own = block.header.proposer == ValidatorIndex(0);
        let prepare = Vote::sign(&setup.instance, &setup.key, Kind::Prepare, 5, point);
        let blocks = Message::Blocks(Blocks(vec![Arc::clone(&block)]));
        stage.inject(0, member, blocks);
        stage.inject(
            0,
            member,
            if is_own { Message::PrePrepare(proposal) } else { reproposal_prepare(prepare) },
        );
    }
    stage.run(&[2, 3], 5, 101);
    let commit = Vote::sign(&setup.instance, &setup.key, Kind::Commit, 5, point);
    [2, 3].iter().for_each(|member| stage.inject(0, *member, Message::Commit(commit.clone())));
}

/// A prepare for a re-proposed block. Such a prepare carries no leader's signature.
fn reproposal_prepare(vote: Vote) -> Message {
    Message::Prepare(Prepare { vote, leader: None })
}

#[test]
fn a_new_view_that_omits_reported_certificates_forks() {
    forks_only_under(PlantedFault::ClaimsUnproven, |stage| {
        one_decides(stage);
        let reports = reports(stage, Vec::new());
        forge_new_view(stage, &reports, |new_view| new_view.prepared.clear(), None);
    });
}

#[test]
fn a_new_view_that_counts_one_member_three_times_forks() {
    forks_only_under(PlantedFault::SignatoryRepeated, |stage| {
        one_decides(stage);
        let reports = reports(stage, Vec::new());
        let thrice = |new_view: &mut NewView| {
            new_view.signatories = vec![new_view.signatories[0].clone(); 3];
            new_view.prepared.clear();
        };
        forge_new_view(stage, &reports, thrice, None);
    });
}

#[test]
fn a_new_view_with_an_unsigned_certificate_forks() {
    forks_only_under(PlantedFault::ProofsUnchecked, |stage| {
        one_decides(stage);
        let another = block(stage.setup(0), 0, &base(), base().time_ms + 9);
        let header = another.header.clone();
        let forged = PreparedCertificate { view: 4, header, signatures: QuorumSignatures::default() };
        let reports = reports(stage, vec![forged]);
        forge_new_view(stage, &reports, |_| (), Some(another));
    });
}

#[test]
fn a_certificate_that_claims_a_later_view_forks() {
    forks_only_under(PlantedFault::ViewUnbound, |stage| {
        // Block A is proposed in view 0. Only the Byzantine member 0 collects the prepares, so no other member has a
        // prepared certificate for A.
        let first = proposed_by(stage, 3);
        stage.deliver(|letter| letter.is_pre_prepare(0, 101));
        let prepares = stage.pool.iter().filter_map(|letter| match &letter.message {
            Message::Prepare(it) if it.vote.block.id == first.id() => {
                Some((ValidatorIndex(u16::try_from(letter.from).unwrap()), it.vote.signature))
            }
            _ => None,
        });
        let signatures = QuorumSignatures::collect(prepares.collect::<BTreeMap<_, _>>());
        stage.lose(|_| true);
        // View 2 proposes block B. Members 1 to 3 cast commit votes, and member 1 decides B. Member 0 then claims that
        // A's certificate is from view 4, so that it outranks B's.
        stage.change_view_to(&[1, 2, 3], 2);
        stage.deliver(|letter| letter.is_pre_prepare(2, 101) && letter.is_among(&[1, 2, 3]));
        stage.deliver(|letter| letter.is_prepare(2, 101) && letter.is_among(&[1, 2, 3]));
        stage.deliver(|letter| letter.is_commit(2, 101) && letter.to == 1 && letter.from != 0);
        assert_eq!(stage.decided(1).len(), 1);
        stage.lose(|_| true);
        let inflated = PreparedCertificate { view: 4, header: first.header.clone(), signatures };
        let reports = reports(stage, vec![inflated]);
        forge_new_view(stage, &reports, |_| (), Some(first));
    });
}
