use super::*;
use Abstention::{NoEngine, NoSigner, OutdatedLog, Paused, SlowDisk, Stranded};
use Input::{Close, Join, Retire, Root, Shard};
use Withheld::{Abandoned, CatchingUp, Closed, Unconfirmed};
use witan_types::Hash;

const SHARD: GroupId = GroupId(1);
const START: Tick = Tick(Duration::ZERO);
const PEER: NodeId = NodeId(Hash([7; 32]));

#[derive(Clone, Copy, Debug)]
enum Input {
    Root(Facts),
    Shard(Facts),
    Join,
    Close,
    Retire,
}

fn well() -> Facts {
    Facts { has_engine: true, position: Position::CaughtUp, ..Facts::default() }
}

fn after(inputs: &[Input]) -> Arc<Eligibility> {
    let mut eligibility = Arc::<Eligibility>::default();
    for input in inputs {
        match *input {
            Root(facts) => eligibility.on_facts(START, GroupId::ROOT, facts),
            Shard(facts) => eligibility.on_facts(START, SHARD, facts),
            Join => eligibility.on_joining(SHARD),
            Close => eligibility.on_closed(SHARD),
            Retire => eligibility.on_retired(SHARD),
        }
    }
    eligibility
}

#[test]
fn every_verdict_follows_from_the_facts() {
    let [unknown, behind, current] = [Position::Unknown, Position::Behind, Position::CaughtUp]
        .map(|position| Shard(Facts { position, ..well() }));
    let in_minority = |position| Shard(Facts { position, is_in_minority: true, ..well() });
    let lost = Facts { is_abandoned: true, ..well() };
    let shut_out = Root(Facts { hides_shard_recoveries: true, ..well() });
    let abandoned = Some(Abstention::Abandoned);
    // The inputs, why the shard does not vote, why its latest proofs are withheld, and whether a peer counts.
    let table = [
        (vec![current], None, None, true),
        (vec![], Some(NoEngine), None, true),
        (vec![Shard(Facts { has_engine: false, ..well() })], Some(NoEngine), None, true),
        (vec![Shard(Facts { is_paused: true, ..well() })], Some(Paused), None, true),
        (vec![Shard(Facts { is_stranded: true, ..well() })], Some(Stranded), None, true),
        (vec![Shard(Facts { lacks_signer: true, ..well() })], Some(NoSigner), None, true),
        (vec![Shard(Facts { waits_for_disk: true, ..well() })], Some(SlowDisk), None, true),
        (vec![Shard(Facts { has_outdated_log: true, ..well() })], Some(OutdatedLog), None, true),
        (vec![unknown], None, Some(Unconfirmed), true),
        (vec![in_minority(Position::Level)], None, Some(Unconfirmed), true),
        (vec![in_minority(Position::CaughtUp)], None, None, true),
        (vec![behind], None, Some(CatchingUp), true),
        (vec![Join, Close, unknown], None, Some(CatchingUp), true),
        (vec![Join, behind, current], None, None, true),
        (vec![Join, Shard(Facts { position: Position::Level, ..well() })], None, None, true),
        (vec![unknown, Join], None, Some(Unconfirmed), true),
        (vec![current, Close], Some(NoEngine), Some(Closed), true),
        (vec![current, Close, unknown], None, Some(Unconfirmed), true),
        (vec![behind, Close, unknown], None, Some(CatchingUp), true),
        (vec![Join, behind, Close, Retire], Some(NoEngine), None, true),
        (vec![Shard(lost)], abandoned, Some(Abandoned), true),
        (vec![Shard(lost), Close], abandoned, Some(Abandoned), true),
        (vec![Shard(lost), Close, unknown], None, Some(CatchingUp), true),
        (vec![Root(lost), current], abandoned, Some(Abandoned), false),
        (vec![Root(lost)], abandoned, Some(Abandoned), false),
        (vec![Root(lost), current, Root(well())], None, None, true),
        (vec![shut_out, current], abandoned, Some(Abandoned), true),
        (vec![shut_out], Some(NoEngine), None, true),
    ];
    for (inputs, abstention, withheld, counts) in table {
        let it = after(&inputs);
        assert_eq!(it.may_vote(SHARD).err(), abstention, "{inputs:?}");
        assert_eq!(it.may_prove_latest(START, SHARD).err(), withheld, "{inputs:?}");
        let withheld = withheld.filter(|it| *it != Unconfirmed);
        assert_eq!(it.may_prove_latest(Tick(Duration::MAX), SHARD).err(), withheld, "{inputs:?}");
        assert_eq!(it.may_serve_latest(SHARD).err(), withheld, "{inputs:?}");
        assert_eq!(it.may_serve_history(SHARD).err(), withheld.filter(|it| *it != CatchingUp), "{inputs:?}");
        assert_eq!(it.counts(SHARD, PEER), counts, "{inputs:?}");
    }
    assert_eq!(after(&[shut_out]).may_serve_latest(GroupId::ROOT), Ok(()));
}

#[test]
fn a_peer_that_is_discounted_in_the_root_group_counts_nowhere() {
    for (group, expected) in [(SHARD, [true, false]), (GroupId::ROOT, [false, false])] {
        let it = Eligibility::from(Discounted::from_iter([(group, PEER)]));
        assert_eq!([GroupId::ROOT, SHARD].map(|group| it.counts(group, PEER)), expected);
    }
}

#[test]
fn a_replacement_shows_after_the_replica_has_reopened() {
    let open = Shard(well());
    assert_ne!(after(&[open]).closings(SHARD), after(&[open, Close, open]).closings(SHARD));
}

#[test]
fn the_wait_for_a_quorum_counts_from_each_opening() {
    let (mut it, at) = (after(&[]), |seconds| Tick(Duration::from_secs(seconds)));
    for opened in [10, 60] {
        it.on_facts(at(opened), SHARD, Facts::default());
        it.on_facts(at(opened + 3), SHARD, Facts { is_in_minority: true, ..Facts::default() });
        assert_eq!(it.may_prove_latest(at(opened + 4), SHARD), Err(Unconfirmed));
        assert_eq!(it.may_prove_latest(at(opened + 5), SHARD), Ok(()));
        it.on_closed(SHARD);
    }
}
