use super::*;
use crate::engine::Instance;
use crate::equivocation::conflict;
use crate::hotstuff::Kind as Hot;
use crate::pbft::{Claim as Prepared, Claims, Kind as Pb, Point, WINDOW};
use proptest::prelude::*;
use witan_types::{
    Account, Action, BatchName, BlockId, Change, ChangeKind, Domain, EngineKind, Hash, Holders, LogId, Op,
    Outcome, Role, Transaction,
};

const CHAIN: ChainId = ChainId(Hash([9; 32]));
const KEY: PublicKey = PublicKey([7; 32]);
const FIRST: Instance = Instance { chain: CHAIN, group: GroupId(1), epoch: Epoch(1) };
const FAR: u64 = WINDOW as u64;

fn id(block: u8) -> BlockId {
    BlockId(Hash([block; 32]))
}

fn seal_in(Instance { chain, group, epoch }: Instance, height: u64, block: u8) -> Unsigned {
    let (state_root, receipts_root, outbox_root) = Default::default();
    let block_id = id(block);
    Outcome {
        chain,
        group,
        epoch,
        height,
        block_id,
        state_root,
        receipts_root,
        outbox_root,
        next_epoch: None,
    }
    .signing_bytes()
    .into()
}

fn seal(height: u64, block: u8) -> Unsigned {
    seal_in(FIRST, height, block)
}

fn proposal(round: u64, block: u8) -> Unsigned {
    Hot::Proposal.signing_bytes(&FIRST, &(round, id(block), Hash::default())).into()
}

fn vote(round: u64, block: u8, lock: u64) -> Unsigned {
    Unsigned { bytes: Hot::Vote.signing_bytes(&FIRST, &(round, id(block))), lock }
}

fn order_vote(round: u64, block: u8) -> Unsigned {
    Hot::OrderVote.signing_bytes(&FIRST, &(round, id(block))).into()
}

fn timeout(round: u64, certified: u64) -> Unsigned {
    Hot::Timeout.signing_bytes(&FIRST, &(round, certified)).into()
}

fn prepare(view: u64, height: u64, block: u8) -> Unsigned {
    Pb::Prepare.signing_bytes(&FIRST, &(view, Point { height, id: id(block) })).into()
}

fn commit(view: u64, height: u64, block: u8) -> Unsigned {
    Pb::Commit.signing_bytes(&FIRST, &(view, Point { height, id: id(block) })).into()
}

/// An unsigned PBFT view-change message. `prepared` holds the `(height, view)` of each prepared block.
fn view_change(view: u64, decided: u64, prepared: &[(u64, u64)]) -> Unsigned {
    let claim =
        |(height, view): &(u64, u64)| Prepared { block: Point { height: *height, id: id(1) }, view: *view };
    let claims = Claims {
        decided: Point { height: decided, id: id(1) },
        prepared: prepared.iter().map(claim).collect(),
    };
    Pb::ViewChange.signing_bytes(&FIRST, &(view, claims)).into()
}

fn new_view(view: u64, grounds: u8) -> Unsigned {
    Pb::NewView.signing_bytes(&FIRST, &(view, Hash([grounds; 32]))).into()
}

fn transaction(signer: PublicKey, ops: Vec<Op>) -> Unsigned {
    Transaction { chain: CHAIN, signer: Account(signer), salt: 0, expires_at_ms: 1, checks: Vec::new(), ops }
        .signing_bytes()
        .into()
}

fn approve(action: Action) -> Op {
    Op::Approve { change: Change { version: 0, kind: ChangeKind::Action(action) } }
}

fn enrol() -> Op {
    approve(Action::Enrol { group: GroupId(1), epoch: Epoch(1), log: LogId::GENESIS })
}

/// Requests each signature from a guard that restarts from its stored state before every request.
fn ask(statements: &[Unsigned], fault: Option<PlantedFault>) -> Vec<Result<(), Refusal>> {
    let mut disk = BTreeMap::new();
    let answer = |statement: &Unsigned| {
        let mut guard = fault.into_iter().fold(Guard::open(CHAIN, disk.clone()).unwrap(), Guard::with_fault);
        let answer = guard.admit(&Request { key: KEY, statement: statement.clone() });
        let changes = guard.take_changes();
        assert!(answer.is_ok() || changes.is_empty(), "a refusal changed the guard");
        disk.extend(changes);
        answer
    };
    statements.iter().map(answer).collect()
}

#[test]
fn each_rule_refuses_a_statement_that_its_mutant_signs() {
    use PlantedFault::*;
    use Refusal::*;
    let second = Instance { epoch: Epoch(2), ..FIRST };
    for (fault, statements, refusal) in [
        (SignsOtherChain, vec![seal_in(Instance { chain: ChainId::default(), ..FIRST }, 1, 1)], OtherChain),
        (
            SignsAnyTransaction,
            vec![transaction(KEY, vec![approve(Action::Upgrade { protocol: 6 })])],
            Unknown,
        ),
        (SignsOldEpoch, vec![seal(1, 1), seal_in(second, 2, 1), seal(1, 2)], OldEpoch(Epoch(2))),
        (StoresNothing, vec![seal(1, 1), seal(1, 2)], Conflict),
        (SealsTwice, vec![seal(1, 1), seal(SEAL_WINDOW, 1), seal(1, 2)], Conflict),
        (SealsBelowWindow, vec![seal(1, 1), seal(SEAL_WINDOW + 1, 1), seal(1, 2)], Outdated),
        (ProposesTwice, vec![proposal(5, 1), proposal(5, 2)], Conflict),
        (VotesTwice, vec![vote(5, 1, 4), vote(5, 2, 4)], Conflict),
        (VotesTwice, vec![vote(5, 1, 4), vote(6, 3, 5), vote(5, 2, 4)], Outdated),
        (VotesTwice, vec![timeout(5, 3), vote(5, 2, 4)], Conflict),
        (OrdersTwice, vec![order_vote(5, 1), order_vote(5, 2)], Conflict),
        (OrdersAfterTimeout, vec![timeout(5, 4), order_vote(5, 1)], Conflict),
        (IgnoresOrderLock, vec![order_vote(5, 1), timeout(6, 4)], Conflict),
        (IgnoresVoteLock, vec![vote(5, 1, 4), timeout(5, 3)], Conflict),
        (VotesTwiceAtHeight, vec![prepare(0, 1, 1), prepare(0, FAR, 1), prepare(0, 1, 2)], Conflict),
        (VotesTwiceAtHeight, vec![commit(0, 1, 1), commit(0, 1, 2)], Conflict),
        (VotesInOldView, vec![view_change(1, 0, &[]), commit(0, 1, 1)], Outdated),
        (VotesBelowWindow, vec![prepare(0, 1, 1), prepare(0, FAR + 1, 1), prepare(0, 1, 2)], Outdated),
        (HidesCommit, vec![commit(0, 1, 1), view_change(1, 0, &[])], Conflict),
        (HidesCommit, vec![commit(1, 1, 1), view_change(2, 0, &[(1, 0)])], Conflict),
        (HidesDroppedCommit, vec![commit(0, 1, 1), prepare(0, FAR + 1, 1), view_change(1, 0, &[])], Conflict),
        (AnnouncesTwice, vec![new_view(1, 1), new_view(1, 2)], Conflict),
    ] {
        let mut expected = vec![Ok(()); statements.len()];
        assert_eq!(ask(&statements, Some(fault)), expected, "{fault:?}");
        *expected.last_mut().unwrap() = Err(refusal);
        assert_eq!(ask(&statements, None), expected, "{fault:?}");
    }
}

#[test]
fn a_restarted_node_gets_its_last_statements_signed_again() {
    let hotstuff = [order_vote(4, 1), proposal(5, 2), vote(5, 2, 4), timeout(5, 4)];
    let pbft =
        [view_change(1, 0, &[]), new_view(1, 1), prepare(1, 1, 1), commit(1, 1, 1), prepare(1, FAR, 2)];
    for statements in [&hotstuff[..], &pbft, &[seal(1, 1), seal(SEAL_WINDOW, 2)]] {
        let twice = [statements, statements].concat();
        assert_eq!(ask(&twice, None), vec![Ok(()); twice.len()]);
        assert!(ask(&twice, Some(PlantedFault::RefusesRepeats)).iter().any(Result::is_err));
    }
}

#[test]
fn only_a_validators_statements_are_signed() {
    let name = BatchName { digest: Hash::default(), transactions: 1, bytes: 1, until_ms: 1 };
    let batch = name.signing_bytes(&Holders { chain: CHAIN, group: GroupId(1), epoch: Epoch(1) });
    let suspect =
        Action::Suspect { group: GroupId(1), epoch: Epoch(1), view: 0, suspects: vec![], has_block: true };
    let full: Vec<_> = (1..=FAR).map(|height| (height, 0)).collect();
    let known = [
        batch.into(),
        transaction(KEY, vec![enrol()]),
        transaction(KEY, vec![approve(suspect)]),
        view_change(1, 0, &full),
        seal(1, 1),
        vote(1, 1, 0),
    ];
    assert_eq!(ask(&known, None), [Ok(()); 6]);
    assert!(known.iter().all(|statement| statement.bytes.len() <= Unsigned::MAX_BYTES));

    let in_role = |role| Domain { chain: CHAIN, group: GroupId(1), epoch: Epoch(1), role };
    let engine = |engine, version, message| {
        in_role(Role::Engine { engine, version, message }).signing_bytes(&(1_u64, id(1)))
    };
    let other_epoch = seal_in(Instance { epoch: Epoch(2), ..FIRST }, 1, 1);
    let other_epoch: Outcome = claim::decode(Domain::split(&other_epoch.bytes).unwrap().1).unwrap();
    let mut unknown = vec![
        b"anything".to_vec().into(),
        transaction(KEY, vec![enrol(), enrol()]),
        transaction(PublicKey([8; 32]), vec![enrol()]),
        engine(EngineKind::Raft, 1, 1).into(),
        engine(EngineKind::HotStuff, 2, 1).into(),
        engine(EngineKind::HotStuff, 1, 4).into(),
        in_role(Role::Seal).signing_bytes(&other_epoch).into(),
        seal_in(Instance { group: GroupId(256), ..FIRST }, 1, 1),
        vote(5, 1, 5),
    ];
    unknown.extend(known.iter().map(|it| Unsigned::from([&it.bytes[..], &[0]].concat())));
    unknown.extend(known.iter().map(|it| Unsigned::from(it.bytes.split_last().unwrap().1.to_vec())));
    assert_eq!(ask(&unknown, None), vec![Err(Refusal::Unknown); unknown.len()]);
}

#[test]
fn each_key_and_group_has_its_own_signing_history() {
    let mut guard = Guard::open(CHAIN, []).unwrap();
    let (other, later) = (PublicKey([8; 32]), Instance { group: GroupId(255), epoch: Epoch(9), ..FIRST });
    for (key, statement) in [(KEY, seal_in(later, 1, 3)), (KEY, seal(1, 1)), (other, seal(1, 2))] {
        guard.admit(&Request { key, statement }).unwrap();
    }
    let epochs = [(KEY, GroupId(1), Epoch(1)), (KEY, GroupId(255), Epoch(9)), (other, GroupId(1), Epoch(1))];
    assert_eq!(guard.epochs().collect::<Vec<_>>(), epochs);
}

#[test]
fn the_state_stays_within_its_bound() {
    let statements: Vec<_> =
        (1..200).flat_map(|n| [seal(n, 1), prepare(0, n, 1), commit(0, n, 1), vote(n, 1, 0)]).collect();
    // `ask` restarts the guard before every request, and a restart cannot decode an oversized state. If all requests
    // succeed, the state has therefore stayed within its size limit.
    assert_eq!(ask(&statements, None), vec![Ok(()); statements.len()]);
}

fn any_statement() -> impl Strategy<Value = Unsigned> {
    let height = || prop_oneof![4 => 1..4_u64, 1 => FAR..FAR + 4, 1 => SEAL_WINDOW..SEAL_WINDOW + 4];
    let (round, view, block) = (1..6_u64, 0..4_u64, 1..3_u8);
    let reported = proptest::collection::vec((height(), 0..4_u64), 0..3);
    prop_oneof![
        (height(), block.clone()).prop_map(|(height, block)| seal(height, block)),
        (round.clone(), block.clone()).prop_map(|(round, block)| proposal(round, block)),
        (round.clone(), block.clone(), 0..5_u64).prop_map(|(round, block, lock)| vote(round, block, lock)),
        (round.clone(), block.clone()).prop_map(|(round, block)| order_vote(round, block)),
        (round, 0..5_u64).prop_map(|(round, certified)| timeout(round, certified)),
        (view.clone(), height(), block.clone())
            .prop_map(|(view, height, block)| prepare(view, height, block)),
        (view.clone(), height(), block).prop_map(|(view, height, block)| commit(view, height, block)),
        (view, 0..3_u64, reported)
            .prop_map(|(view, decided, reported)| view_change(view, decided, &reported)),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 2_000, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn no_two_signed_statements_are_evidence(statements in proptest::collection::vec(any_statement(), 0..40)) {
        let answers = ask(&statements, None);
        let signed: Vec<_> = statements.iter().zip(answers).filter(|(_, answer)| answer.is_ok()).collect();
        for (first, _) in &signed {
            for (second, _) in &signed {
                prop_assert_eq!(conflict(&first.bytes, &second.bytes), None);
            }
        }
    }
}
