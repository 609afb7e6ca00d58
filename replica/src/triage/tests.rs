use super::*;
use witan_consensus::engine::Instance;
use witan_consensus::hotstuff::{self, Kind, QuorumCertificate, Timeout, Vote};
use witan_types::{BlockId, ChainId, Epoch, FaultModel, GroupId, Hash, PublicKey, Scheme, SecretKey};

const ROUND: u64 = 100;
const CERTIFIED: BlockId = BlockId(Hash([1; 32]));
const OTHER: BlockId = BlockId(Hash([2; 32]));

/// A group in which the votes and order votes for `CERTIFIED` in `ROUND` have their certificates.
fn triage(members: usize) -> Triage {
    let committee = Committee::new(vec![PublicKey([0; 32]); members], FaultModel::Byzantine);
    let triage = Triage::new(EngineKind::HotStuff, &committee);
    let vote = |is_final| Some(Statement::Vote { is_final, view: ROUND, number: ROUND, block: CERTIFIED });
    triage.advance(0, Settled { view: ROUND + 1, number: ROUND + 1, votes: [vote(false), vote(true)] });
    triage
}

fn signed(sign: impl FnOnce(&Instance, &SecretKey) -> hotstuff::Message) -> Vec<u8> {
    let instance = Instance { chain: ChainId::default(), group: GroupId(1), epoch: Epoch(1) };
    Message::Engine(sign(&instance, &SecretKey::from_seed([1; 32]).under(Scheme::StandIn)).encode()).encode()
}

fn vote(round: u64, block: BlockId) -> Vec<u8> {
    signed(|instance, key| hotstuff::Message::Vote(Vote::sign(instance, key, Kind::Vote, round, block)))
}

fn order_vote() -> Vec<u8> {
    signed(|instance, key| {
        hotstuff::Message::OrderVote(Vote::sign(instance, key, Kind::OrderVote, ROUND, CERTIFIED))
    })
}

fn timeout(round: u64, high_round: u64) -> Vec<u8> {
    let high_qc = QuorumCertificate { round: high_round, ..QuorumCertificate::of_base(OTHER) };
    signed(|instance, key| hotstuff::Message::Timeout(Timeout::sign(instance, key, round, high_qc, None)))
}

/// The messages that get verified when one member sends these.
fn verified(triage: &Triage, sent: &[Vec<u8>]) -> Vec<Vec<u8>> {
    let sort = |bytes: &Vec<u8>| {
        let Triaged { released, is_needed } = triage.sort(ValidatorIndex(1), bytes, bytes);
        released.into_iter().chain(is_needed.then(|| bytes.clone()))
    };
    sent.iter().flat_map(sort).collect()
}

#[test]
fn only_a_large_group_skips_surplus_votes_and_stale_timeouts() {
    let surplus = [timeout(ROUND - 1, ROUND - 2), vote(ROUND, CERTIFIED), order_vote()];
    let needed = [vote(ROUND + 1, OTHER), timeout(ROUND + 1, ROUND)];
    let sent = [&surplus[..], &needed].concat();
    assert_eq!(verified(&triage(16), &sent), needed);
    assert_eq!(verified(&triage(15), &sent), sent);
}

#[test]
fn both_messages_of_a_retransmission_or_a_lie_are_verified_in_either_order() {
    for [one, other] in [
        [vote(ROUND, CERTIFIED), vote(ROUND, CERTIFIED)],
        [timeout(ROUND, ROUND - 1), timeout(ROUND, ROUND - 1)],
        [vote(ROUND, CERTIFIED), vote(ROUND, OTHER)],
        [order_vote(), timeout(ROUND, ROUND - 1)],
        [order_vote(), timeout(ROUND + 5, ROUND - 1)],
    ] {
        for sent in [[one.clone(), other.clone()], [other, one]] {
            assert_eq!(verified(&triage(16), &sent), sent);
        }
    }
}

#[test]
fn a_flood_is_bounded_and_hides_no_lie() {
    let flood: Vec<_> =
        (ROUND - 30..ROUND).flat_map(|round| (0..40).map(move |high| timeout(round, high))).collect();
    let (first, second) = (vote(ROUND, CERTIFIED), vote(ROUND, OTHER));
    for sent in [
        [vec![first.clone()], flood.clone(), vec![second.clone()]],
        [flood, vec![second.clone()], vec![first.clone()]],
    ] {
        let triage = triage(16);
        let verified = verified(&triage, &sent.concat());
        assert!(verified.contains(&first) && verified.contains(&second));
        assert_eq!(triage.lock().senders[&ValidatorIndex(1)].statements.len(), MAX_STATEMENTS);
    }
}
