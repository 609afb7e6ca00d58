//! PBFT's message verification: a message that does not prove its claims is rejected before it can affect any state.

use crate::common::pbft::{Stage, block, leader};
use crate::common::stage::Letter;
use crate::common::{base, instance, key};
use proptest::prelude::*;
use std::collections::BTreeMap;
use std::sync::Arc;
use witan_consensus::engine::{Input, Rejected, Verdict};
use witan_consensus::fetch::Blocks;
use witan_consensus::pbft::{
    FinalCertificate, Finality, Hello, Kind, Message, NewView, Point, PrePrepare, PreparedCertificate, View,
    ViewChange,
};
use witan_types::codec::encode;
use witan_types::{Block, Header, QuorumSignatures, Scheme, Signature, ValidatorIndex, Wire, sha256};

const ALL: [usize; 4] = [0, 1, 2, 3];

fn index(member: usize) -> ValidatorIndex {
    ValidatorIndex(u16::try_from(member).unwrap())
}

/// Signatures of the first `count` members.
fn signed(count: usize, kind: Kind, view: View, header: &Header) -> QuorumSignatures {
    let point = Point { height: header.height, id: header.id() };
    let bytes = kind.signing_bytes(&instance(), &(view, point));
    QuorumSignatures::collect(
        (0..count).map(|member| (index(member), key(member, Scheme::StandIn).sign_bytes(&bytes))),
    )
}

fn prepared(view: View, block: &Block) -> PreparedCertificate {
    let header = block.header.clone();
    PreparedCertificate { view, signatures: signed(3, Kind::Prepare, view, &header), header }
}

fn decided(view: View, block: &Block) -> FinalCertificate {
    let header = block.header.clone();
    let finality = Finality::Commits(view, signed(3, Kind::Commit, view, &header));
    FinalCertificate { header, finality }
}

fn of_base() -> FinalCertificate {
    FinalCertificate { header: base(), finality: Finality::Base }
}

/// Three blocks in a chain above the base.
fn chain(stage: &Stage) -> [Arc<Block>; 3] {
    let setup = stage.setup(3);
    let first = block(setup, 3, &base(), 9_000);
    let second = block(setup, 3, &first.header, 9_001);
    let third = block(setup, 3, &second.header, 9_002);
    [first, second, third]
}

fn change(
    member: usize,
    view: View,
    decided: FinalCertificate,
    prepared: Vec<PreparedCertificate>,
) -> ViewChange {
    ViewChange::sign(&instance(), &key(member, Scheme::StandIn), view, decided, prepared)
}

fn refusal(stage: &Stage, from: usize, message: Message) -> Option<Rejected> {
    stage.verify(from, 0, message).err()
}

#[test]
fn a_view_change_whose_claims_contradict_each_other_is_refused() {
    let stage = Stage::of_four();
    let [first, second, third] = chain(&stage);
    let rejection = |change: ViewChange| refusal(&stage, 2, Message::ViewChange(change));
    let (one, two) = (prepared(0, &first), prepared(0, &second));
    assert_eq!(rejection(change(2, 1, of_base(), vec![one.clone(), two.clone()])), None);
    let do_not_ascend = Some(Rejected::Inconsistent("claims that are not in ascending order"));
    assert_eq!(rejection(change(2, 1, of_base(), vec![two.clone(), one.clone()])), do_not_ascend);
    assert_eq!(
        rejection(change(2, 1, of_base(), vec![one.clone(), one.clone()])),
        do_not_ascend,
        "two of one height"
    );
    assert_eq!(
        rejection(change(2, 1, decided(0, &third), vec![two])),
        do_not_ascend,
        "below what is decided"
    );
    let later = Some(Rejected::Inconsistent("a prepared block of a later view"));
    assert_eq!(rejection(change(2, 1, of_base(), vec![prepared(1, &first)])), later);
    let none = Some(Rejected::Inconsistent("a view change to view 0"));
    assert_eq!(rejection(change(2, 0, of_base(), Vec::new())), none);
}

#[test]
fn a_view_change_without_the_proof_of_what_it_claims_is_refused() {
    let stage = Stage::of_four();
    let [first, second, _] = chain(&stage);
    let rejection = |change: ViewChange| refusal(&stage, 2, Message::ViewChange(change));
    let few = signed(2, Kind::Prepare, 0, &first.header);
    let header = first.header.clone();
    let weak = PreparedCertificate { view: 0, header: header.clone(), signatures: few };
    let bad = Some(Rejected::BadSignature("a prepared certificate"));
    assert_eq!(rejection(change(2, 1, of_base(), vec![weak])), bad, "no quorum");
    let other = PreparedCertificate { header: second.header.clone(), ..prepared(0, &first) };
    assert_eq!(rejection(change(2, 1, of_base(), vec![other])), bad, "another block's");
    let commits = PreparedCertificate {
        view: 0,
        header: header.clone(),
        signatures: signed(3, Kind::Commit, 0, &header),
    };
    assert_eq!(rejection(change(2, 1, of_base(), vec![commits])), bad, "commits are no prepares");
    let prepares = Finality::Commits(0, signed(3, Kind::Prepare, 0, &header));
    let unproven = FinalCertificate { header, finality: prepares };
    assert_eq!(
        rejection(change(2, 1, unproven, Vec::new())),
        Some(Rejected::BadSignature("a commit certificate"))
    );
    let anothers = change(1, 1, of_base(), Vec::new());
    assert_eq!(rejection(anothers), Some(Rejected::BadSignature("the sender's signature")));
}

/// A valid `NewView` for view 1. Member 0 has decided the first block, and members 1 and 2 have prepared later blocks.
fn new_view(stage: &Stage) -> NewView {
    let [first, second, third] = chain(stage);
    let changes = BTreeMap::from([
        (index(0), change(0, 1, decided(0, &first), Vec::new())),
        (index(1), change(1, 1, of_base(), vec![prepared(0, &first), prepared(0, &second)])),
        (index(2), change(2, 1, decided(0, &first), vec![prepared(0, &second), prepared(0, &third)])),
    ]);
    let maker = leader(1, 102);
    NewView::sign(&instance(), &key(maker, Scheme::StandIn), 1, &changes).unwrap()
}

/// Re-signs a modified `NewView` with the key of `member`.
fn signed_again(new_view: NewView, member: usize) -> Message {
    let NewView { view, signatories, decided, prepared, .. } = &new_view;
    let grounds = sha256(&[b"witan pbft grounds", &encode(signatories), &encode(decided), &encode(prepared)]);
    let bytes = Kind::NewView.signing_bytes(&instance(), &(*view, grounds));
    Message::NewView(NewView { signature: key(member, Scheme::StandIn).sign_bytes(&bytes), ..new_view })
}

#[test]
fn a_new_view_with_insufficient_proof_is_refused() {
    let stage = Stage::of_four();
    let (genuine, maker) = (new_view(&stage), leader(1, 102));
    let rejection = |by: usize, changed: &dyn Fn(&mut NewView)| {
        let mut new_view = genuine.clone();
        changed(&mut new_view);
        refusal(&stage, 3, signed_again(new_view, by))
    };
    assert_eq!(rejection(maker, &|_| ()), None, "whoever passes it on");
    let no_quorum = Some(Rejected::Inconsistent("a new view without a quorum"));
    assert_eq!(rejection(maker, &|it| drop(it.signatories.pop())), no_quorum);
    let twice = |it: &mut NewView| it.signatories[1] = it.signatories[0].clone();
    assert_eq!(rejection(maker, &twice), no_quorum, "one member counts once");
    let unproven = Some(Rejected::Inconsistent("a claim without proof"));
    assert_eq!(rejection(maker, &|it| drop(it.prepared.pop())), unproven);
    let [first, ..] = chain(&stage);
    let elsewhere = Some(Rejected::Inconsistent("a new view with the wrong starting block"));
    assert_eq!(rejection(maker, &|it| it.decided = of_base()), elsewhere, "below the highest");
    let third = chain(&stage)[2].clone();
    assert_eq!(
        rejection(maker, &|it| it.decided = decided(0, &third)),
        elsewhere,
        "above what anyone claims"
    );
    let sender = Some(Rejected::BadSignature("the sender's signature"));
    let other = ALL.into_iter().find(|member| *member != maker).unwrap();
    assert_eq!(rejection(other, &|_| ()), sender, "another made it");
    let hides = |it: &mut NewView| it.signatories[2].claims.prepared.clear();
    assert_eq!(rejection(maker, &hides), sender, "a claim that its author never made");
    let view = |it: &mut NewView| it.view = 2;
    assert!(rejection(leader(2, 102), &view).is_some(), "another view");
    let weak = |it: &mut NewView| {
        it.decided.finality = Finality::Commits(0, signed(2, Kind::Commit, 0, &first.header));
    };
    assert_eq!(rejection(maker, &weak), Some(Rejected::BadSignature("a commit certificate")));
    let weak = |it: &mut NewView| {
        it.prepared[0].signatures = signed(2, Kind::Prepare, 0, &it.prepared[0].header.clone())
    };
    assert_eq!(rejection(maker, &weak), Some(Rejected::BadSignature("a prepared certificate")));
}

#[test]
fn a_new_view_must_prove_the_highest_claimed_view_of_each_block() {
    let stage = Stage::of_four();
    let [first, second, _] = chain(&stage);
    let both = |view: View| vec![prepared(view, &first), prepared(view, &second)];
    let changes = [0, 1, 2].map(|member| (index(member), change(member, 3, of_base(), both(member as View))));
    let maker = leader(3, 101);
    let made = NewView::sign(&instance(), &key(maker, Scheme::StandIn), 3, &BTreeMap::from(changes)).unwrap();
    assert_eq!(made.prepared, both(2));
    assert_eq!(refusal(&stage, maker, Message::NewView(made.clone())), None);
    let weaker = signed_again(NewView { prepared: both(1), ..made }, maker);
    assert_eq!(refusal(&stage, maker, weaker), Some(Rejected::Inconsistent("a claim without proof")));
}

#[test]
fn a_proposal_from_a_non_leader_or_with_a_mismatched_block_is_refused() {
    let stage = Stage::of_four();
    let [first, second, _] = chain(&stage);
    let sign = |member: usize, view: View, block: &Arc<Block>| {
        PrePrepare::sign(&instance(), &key(member, Scheme::StandIn), view, Arc::clone(block))
    };
    let rejection = |from: usize, proposal: PrePrepare| refusal(&stage, from, Message::PrePrepare(proposal));
    assert_eq!(rejection(3, sign(3, 0, &first)), None);
    let not_leader =
        Some(Rejected::Inconsistent("a block from a member that is not the leader for its height"));
    assert_eq!(rejection(1, sign(1, 0, &first)), not_leader);
    assert_eq!(rejection(3, sign(3, 1, &first)), not_leader, "not in that view");
    let other = PrePrepare { block: Arc::clone(&second), ..sign(3, 0, &first) };
    assert_eq!(rejection(3, other), Some(Rejected::Inconsistent("a leader's prepare for a different block")));
    let mut tagged = first.clone();
    Arc::make_mut(&mut tagged).header.tag = 1;
    assert_eq!(
        rejection(3, sign(3, 0, &tagged)),
        Some(Rejected::Inconsistent("a block with a non-zero tag"))
    );
    let blocks = Message::Blocks(Blocks(vec![first, second]));
    assert_eq!(
        refusal(&stage, 3, blocks),
        Some(Rejected::Inconsistent("the fetched blocks do not form a chain"))
    );
    let hello = Message::Hello(Hello { view: 0, decided: 0 });
    assert_eq!(refusal(&stage, 4, hello), Some(Rejected::NotAMember(index(4))));
}

/// Sample messages from a running group, each with its sender, covering the three phases, view changes and catch-up.
fn sample() -> (Stage, Vec<(usize, Message)>) {
    let mut stage = Stage::of_four();
    let mut sent: Vec<(usize, Message)> = Vec::new();
    let mut keep =
        |stage: &Stage| sent.extend(stage.pool.iter().map(|letter| (letter.from, letter.message.clone())));
    stage.deliver(|letter| letter.is_pre_prepare(0, 101));
    keep(&stage);
    stage.deliver(|letter| letter.is_prepare(0, 101));
    keep(&stage);
    stage.deliver(|letter| letter.is_commit(0, 101) && letter.to == 0);
    stage.deliver(|letter| letter.is_pre_prepare(0, 102));
    stage.deliver(|letter| letter.is_prepare(0, 102));
    ALL.iter().for_each(|member| stage.change_view(*member));
    keep(&stage);
    stage.deliver(|letter| letter.is_view_change(1));
    keep(&stage);
    stage.inject(3, 0, Message::Hello(Hello { view: 0, decided: 0 }));
    keep(&stage);
    sent.sort_by_key(|(from, message)| (*from, message.encode()));
    sent.dedup();
    sent.retain(|(_, message)| !matches!(message, Message::Hello(_) | Message::Fetch(_)));
    (stage, sent)
}

#[test]
fn the_sample_has_every_kind_of_signed_message() {
    let kinds = |message: &Message| match message {
        Message::PrePrepare(_) => 0,
        Message::Prepare(it) => 1 + usize::from(it.leader.is_none()),
        Message::Commit(_) => 3,
        Message::ViewChange(_) => 4,
        Message::NewView(_) => 5,
        Message::Final(_) => 6,
        _ => 7,
    };
    let mut found: Vec<usize> = sample().1.iter().map(|(_, message)| kinds(message)).collect();
    found.sort_unstable();
    found.dedup();
    assert_eq!(found, [0, 1, 2, 3, 4, 5, 6]);
}

proptest! {
    #[test]
    fn changing_any_byte_of_a_signed_message_invalidates_it(pick: prop::sample::Index, at: prop::sample::Index, flip in 1_u8..) {
        let (stage, sent) = sample();
        let (from, message) = pick.get(&sent);
        let mut bytes = message.encode();
        *at.get_mut(&mut bytes) ^= flip;
        if let Ok(changed) = Message::decode(&bytes) {
            prop_assert!(stage.verify(*from, 2, changed).is_err());
        }
        prop_assert!(stage.verify(*from, 2, message.clone()).is_ok());
    }

    #[test]
    fn a_signed_message_verifies_only_from_its_author(pick: prop::sample::Index, other in 0_usize..6) {
        let (stage, sent) = sample();
        let authored = |message: &Message| !matches!(message, Message::NewView(_) | Message::Final(_));
        let signed: Vec<_> = sent.into_iter().filter(|(_, message)| authored(message)).collect();
        let (from, message) = pick.get(&signed).clone();
        prop_assert_eq!(stage.verify(other, 2, message).is_ok(), other == from);
    }
}

#[test]
fn a_prepare_with_a_forged_leader_signature_is_refused() {
    let (stage, sent) = sample();
    let found = sent.into_iter().find_map(|(from, message)| match message {
        Message::Prepare(prepare) if prepare.leader.is_some() => Some((from, prepare)),
        _ => None,
    });
    let (from, mut prepare) = found.expect("somebody prepares");
    prepare.leader = Some(Signature([0; 64]));
    assert!(refusal(&stage, from, Message::Prepare(prepare)).is_some());
}

/// Leaders rotate, so a Byzantine member can always sign a valid proposal for some future view. That proposal must not
/// displace the current view's proposal at the same height, whichever arrives first.
#[test]
fn a_proposal_for_a_far_view_does_not_displace_the_current_proposal() {
    let far = (1_000..).find(|view| leader(*view, 101) == 2).unwrap();
    for comes_first in [true, false] {
        let mut stage = Stage::of_four();
        let setup = stage.setup(2).clone();
        let lie = PrePrepare::sign(&setup.instance, &setup.key, far, block(&setup, 2, &base(), 9_000));
        stage.verdict = None;
        let proposed = |letter: &Letter<Message>| letter.is_pre_prepare(0, 101);
        if comes_first {
            (0..2).for_each(|member| stage.inject(2, member, Message::PrePrepare(lie.clone())));
            stage.deliver(proposed);
        } else {
            stage.deliver(proposed);
            (0..2).for_each(|member| stage.inject(2, member, Message::PrePrepare(lie.clone())));
        }
        for member in 0..3 {
            let [asked] = *stage.asked(member) else { panic!("{member} asks its ledger about one block") };
            stage.feed(member, Input::Validated(asked, Verdict::Valid));
        }
        stage.verdict = Some(Verdict::Valid);
        stage.run(&ALL, 0, 101);
        assert!(ALL.iter().all(|member| !stage.decided(*member).is_empty()));
    }
}

#[test]
fn a_proposal_for_a_far_view_does_not_start_the_view_timer() {
    let mut stage = Stage::of_four();
    stage.lose(|_| true);
    stage.restart(0);
    stage.feed(0, Input::Pending(false));
    let setup = stage.setup(2).clone();
    let far = (1_000..).find(|view| leader(*view, 101) == 2).unwrap();
    let lie = PrePrepare::sign(&setup.instance, &setup.key, far, block(&setup, 2, &base(), 9_000));
    stage.inject(2, 0, Message::PrePrepare(lie));
    assert!(!stage.status(0).timer_running);
}
