//! Three-phase commit. Shard 1 coordinates, and each story that guards a rule also runs with the mutant that breaks it.

use crate::export::tests::cut;
use crate::fixtures::network::{Network, append, items};
use crate::fixtures::{get, put};
use crate::reads::tests::{conflicts, draft, finish, holds_except_under, shards};
use crate::reads::{Draft, Obstacle, ShardState};
use crate::records::{open_transactions, reading};
use crate::tables::verdicts::{MAX_APPEALS, MAX_UNCONFIRMED, VerdictRecord, VerdictTable};
use crate::two_phase::{Attempt, Message, PlantedFault, ThreePhaseMessage};
use crate::value::{AbortReason, FailureReason, TransactionOutcome};
use witan_types::action::THREE_PHASE_PROTOCOL;
use witan_types::{Action, Check, GroupId, Hash, Key, Op, SlotAssignment, TxId};

/// Above twice the prepare timeout.
const APPEAL_MS: u64 = 10_100;

/// A network, and one key of each shard.
fn start(mutant: Option<PlantedFault>) -> (Network, [String; 3]) {
    let mut network = Network::start();
    network.enact(Action::Upgrade { protocol: THREE_PHASE_PROTOCOL });
    network.until_settled();
    network.restart(mutant);
    network.lifetime_ms = 100_000;
    let keys = [1, 2, 3].map(|id| network.key(id, "k"));
    (network, keys)
}

fn begin_with(network: &mut Network, ops: Vec<Op>) -> TxId {
    let tx = network.checked(vec![Check::ThreePhase], ops);
    assert_eq!(network.block(1, vec![tx.clone()]).started, [tx.id()]);
    tx.id()
}

fn begin(network: &mut Network, keys: &[String]) -> TxId {
    begin_with(network, keys.iter().map(|key| append(key)).collect())
}

/// One block of each of these groups, with the envelopes that have arrived.
fn blocks(network: &mut Network, groups: &[u32]) {
    groups.iter().for_each(|id| drop(network.receive(*id)));
}

/// The blocks in which the participants vote, the coordinator precommits, they acknowledge, it commits, and they apply.
const STEPS: [u32; 8] = [2, 3, 1, 2, 3, 1, 2, 3];

fn outcome(network: &Network, id: &TxId) -> Option<TransactionOutcome> {
    network.ledger(1).find_transaction(id).map(|(_, receipt)| receipt.outcome)
}

fn locks(network: &Network, groups: &[u32]) -> usize {
    groups.iter().map(|id| network.ledger(*id).locks().count()).sum()
}

/// Whether the root group would tell a client that the transaction committed, or that it was aborted.
fn told(network: &mut Network, id: &TxId) -> Option<bool> {
    told_of(network, id, &[1, 2, 3])
}

fn told_of(network: &mut Network, id: &TxId, parties: &[u32]) -> Option<bool> {
    network.flush(0);
    reading::final_verdict(network.ledger(0).store(), id, |it| parties.contains(&it.0)).map(|it| it.commits)
}

/// Delivers everything, and returns whether the transaction is whole or absent as its receipt says, and left no record.
fn ends_atomically(network: &mut Network, keys: &[String], id: &TxId) -> bool {
    network.cut.clear();
    network.until_settled();
    (0..=3).for_each(|id| network.flush(id));
    let expected = usize::from(outcome(network, id).unwrap().reason().is_none());
    keys.iter().all(|key| items(network, key) == expected)
        && locks(network, &[1, 2, 3]) == 0
        && (0..=3).all(|id| open_transactions(network.ledger(id).store()).is_empty())
}

#[test]
fn a_healthy_network_commits_in_five_hops_without_the_root_group() {
    let (mut network, keys) = start(None);
    let (root, id) = (network.ledger(0).tip().height, begin(&mut network, &keys));
    blocks(&mut network, &STEPS[..5]);
    assert_eq!((outcome(&network, &id), locks(&network, &[1, 2, 3])), (None, 3));
    blocks(&mut network, &STEPS[5..]);
    assert_eq!(keys.each_ref().map(|key| items(&network, key)), [1; 3]);
    assert!(ends_atomically(&mut network, &keys, &id));
    assert_eq!(network.ledger(0).tip().height, root);
}

#[test]
fn a_transaction_in_one_shard_ends_in_its_own_block_and_needs_the_protocol_version() {
    let mut old = Network::start();
    let tx = old.checked(vec![Check::ThreePhase], vec![append(&old.key(1, "k"))]);
    old.block(1, vec![tx.clone()]);
    assert_eq!(outcome(&old, &tx.id()), None);
    let (mut network, [a, ..]) = start(None);
    let tx = network.checked(vec![Check::ThreePhase], vec![append(&a)]);
    let changes = network.block(1, vec![tx]).commit.changes.clone();
    assert_eq!((changes.len(), items(&network, &a)), (1, 1));
}

#[test]
fn wherever_the_coordinator_stops_the_participants_end_and_it_agrees_later() {
    let mut endings = Vec::new();
    for done in 0..STEPS.len() {
        let (mut network, keys) = start(None);
        let id = begin(&mut network, &keys);
        blocks(&mut network, &STEPS[..done]);
        blocks(&mut network, &[2, 3]);
        network.now_ms += APPEAL_MS;
        blocks(&mut network, &[2, 3, 0, 2, 3, 0]);
        let commits = items(&network, &keys[1]) == 1;
        assert_eq!((locks(&network, &[2, 3]), items(&network, &keys[2])), (0, usize::from(commits)));
        network.flush(2);
        assert_eq!(reading::ending(network.ledger(2).store(), &id).map(|it| it.commits), Some(commits));
        endings.push((commits, told(&mut network, &id)));
        network.now_ms += 1_000_000;
        blocks(&mut network, &[2, 3]);
        network.restart(None);
        assert!(ends_atomically(&mut network, &keys, &id), "after {done} steps");
        assert_eq!(items(&network, &keys[0]), usize::from(commits));
    }
    endings.dedup();
    assert_eq!(endings, [(false, Some(false)), (true, Some(true)), (true, None)]);
}

#[test]
fn a_participant_that_has_appealed_does_not_acknowledge() {
    holds_except_under(PlantedFault::AcknowledgesAfterAppeal, |mutant| {
        let (mut network, keys) = start(mutant);
        let id = begin(&mut network, &keys);
        blocks(&mut network, &[2, 3, 1, 3]);
        network.now_ms += APPEAL_MS;
        network.block(2, vec![]);
        blocks(&mut network, &[2, 1, 0]);
        network.cut.insert((1, 2));
        blocks(&mut network, &[2]);
        let is_split =
            items(&network, &keys[0]) != items(&network, &keys[1]) && locks(&network, &[1, 2]) == 0;
        !is_split && ends_atomically(&mut network, &keys, &id)
    });
}

#[test]
fn a_coordinator_that_has_precommitted_does_not_abort_alone() {
    holds_except_under(PlantedFault::AbortsAfterPrecommit, |mutant| {
        let (mut network, keys) = start(mutant);
        let id = begin(&mut network, &keys);
        blocks(&mut network, &[2, 3, 1, 2]);
        network.cut.insert((1, 2));
        network.now_ms += APPEAL_MS;
        blocks(&mut network, &[1, 2, 0, 2]);
        ends_atomically(&mut network, &keys, &id)
    });
}

#[test]
fn only_the_first_appeal_counts() {
    holds_except_under(PlantedFault::SecondAppealWins, |mutant| {
        let (mut network, keys) = start(mutant);
        let id = begin(&mut network, &keys);
        blocks(&mut network, &[2, 3, 1, 2]);
        network.cut.insert((1, 3));
        network.now_ms += APPEAL_MS;
        blocks(&mut network, &[2, 0]);
        let first = told(&mut network, &id);
        network.block(3, vec![]);
        blocks(&mut network, &[0, 2, 3, 0]);
        (first, told(&mut network, &id)) == (Some(true), Some(true))
            && ends_atomically(&mut network, &keys, &id)
    });
}

fn attempt(id: TxId, participants: &[u32]) -> Attempt {
    let participants = participants.iter().copied().map(GroupId).collect();
    Attempt { id, number: 1, coordinator: GroupId(1), participants, has_reads: false }
}

fn appeal(id: TxId, participants: &[u32], commits: bool) -> Message {
    Message::ThreePhase(ThreePhaseMessage::Appeal { attempt: attempt(id, participants), commits })
}

#[test]
fn an_outsider_decides_nothing_whether_or_not_it_lists_itself() {
    holds_except_under(PlantedFault::OutsiderAppeals, |mutant| {
        [(&[2][..], true), (&[2, 3], true), (&[2, 3], false), (&[2, 9], false)].into_iter().all(
            |(listed, commits)| {
                let (mut network, keys) = start(mutant);
                let id = begin(&mut network, &keys[..2]);
                blocks(&mut network, &[2]);
                network.cut.insert((2, 1));
                network.forge(3, 0, &[appeal(id, listed, commits)]);
                blocks(&mut network, &[0, 2, 1]);
                let is_undecided =
                    locks(&network, &[1, 2]) == 2 && told_of(&mut network, &id, &[1, 2]).is_none();
                network.cut.clear();
                blocks(&mut network, &[1, 2, 1, 2]);
                is_undecided && keys[..2].iter().all(|key| items(&network, key) == 1)
            },
        )
    });
}

#[test]
fn a_participant_that_confirms_an_abort_before_its_prepare_keeps_the_coordinator_from_precommitting() {
    holds_except_under(PlantedFault::NoDecline, |mutant| {
        let (mut network, keys) = start(mutant);
        let id = begin(&mut network, &keys);
        network.cut.extend([(1, 3), (0, 1)]);
        blocks(&mut network, &[2]);
        network.now_ms += APPEAL_MS;
        blocks(&mut network, &[2, 0, 2, 3]);
        network.cut.remove(&(1, 3));
        blocks(&mut network, &[3, 1, 3]);
        network.cut = [(1, 3)].into();
        blocks(&mut network, &[1, 0]);
        network.now_ms += APPEAL_MS;
        blocks(&mut network, &[3, 0, 3]);
        ends_atomically(&mut network, &keys, &id)
    });
}

#[test]
fn a_participant_that_gets_the_verdict_before_its_prepare_is_sent_it_again() {
    let (mut network, keys) = start(None);
    let id = begin(&mut network, &keys);
    network.cut.insert((1, 3));
    blocks(&mut network, &[2]);
    network.now_ms += APPEAL_MS;
    blocks(&mut network, &[2, 0, 2, 3, 0]);
    network.cut.clear();
    blocks(&mut network, &[3]);
    assert_eq!(locks(&network, &[3]), 1);
    network.now_ms += APPEAL_MS;
    blocks(&mut network, &[3, 0, 3]);
    assert_eq!(locks(&network, &[2, 3]), 0);
    assert!(ends_atomically(&mut network, &keys, &id));
}

/// Starts a transaction whose first attempt is prepared at shard 2, and refused at shard 3. Shard 2 hears no more of it.
fn refused_once(network: &mut Network, keys: &[String; 3]) -> TxId {
    let blocker = network.key(2, "blocker");
    network.run(3, vec![put(&format!("{{{}}}", keys[2]), "x"), get(&keys[2]), put(&blocker, "x")]);
    let id = begin(network, keys);
    blocks(network, &[2, 3]);
    network.cut.insert((1, 2));
    blocks(network, &[1]);
    assert_eq!(network.ledger(1).coordinator_record(&id).unwrap().attempt, 2);
    id
}

#[test]
fn an_abort_verdict_is_no_outcome_while_a_later_attempt_can_commit() {
    let (mut network, keys) = start(None);
    let id = refused_once(&mut network, &keys);
    network.now_ms += APPEAL_MS;
    blocks(&mut network, &[2, 0]);
    assert_eq!(told(&mut network, &id), None);
    network.cut = [(0, 1), (0, 2), (0, 3)].into();
    network.until(|it| outcome(it, &id).is_some());
    assert!(ends_atomically(&mut network, &keys, &id));
    assert_eq!(items(&network, &keys[0]), 1);
}

#[test]
fn an_applied_abort_verdict_ends_later_attempts_even_after_the_slot_has_moved() {
    for target in [None, Some(3), Some(1)] {
        let (mut network, keys) = start(None);
        // The coordinator must not hear of the verdict, and the root group's channel also carries the move.
        let plan = target.map(|to| {
            let slot = crate::slot_of(&keys[1].as_str().into());
            Action::MoveSlots { ranges: vec![SlotAssignment { first: slot, last: slot, to: GroupId(to) }] }
        });
        plan.into_iter().for_each(|plan| network.enact(plan));
        blocks(&mut network, &[1, 3, 0, 2]);
        let id = refused_once(&mut network, &keys);
        network.cut.insert((0, 1));
        network.now_ms += APPEAL_MS;
        blocks(&mut network, &[2, 0, 2, 0]);
        assert_eq!(told(&mut network, &id), Some(false));
        network.cut.remove(&(1, 2));
        network.until(|it| outcome(it, &id).is_some());
        assert!(ends_atomically(&mut network, &keys, &id));
        assert_eq!(items(&network, &keys[0]), 0, "moved to {target:?}");
    }
}

#[test]
fn reads_that_are_too_large_together_abort_before_the_precommit() {
    let (mut network, _) = start(None);
    let keys =
        [1, 1, 1, 2, 2].iter().zip(0..).map(|(id, number)| (*id, network.key(*id, &format!("k{number}-"))));
    let keys: Vec<(u32, String)> = keys.collect();
    keys.iter().for_each(|(id, key)| drop(network.run(*id, vec![put(key, &"v".repeat(60_000))])));
    let id = begin_with(&mut network, keys.iter().map(|(_, key)| get(key)).collect());
    blocks(&mut network, &[2, 1]);
    let reason = AbortReason::Failed(FailureReason::ReadTooLarge);
    assert_eq!(outcome(&network, &id), Some(TransactionOutcome::Aborted { reason }));
}

#[test]
fn appeals_are_bounded_and_a_postponed_one_is_repeated() {
    let (mut network, keys) = start(None);
    network.checks_restarts = false;
    let id = begin(&mut network, &keys[..2]);
    blocks(&mut network, &[2]);
    network.now_ms += APPEAL_MS;
    blocks(&mut network, &[2]);
    let real = network.take_messages(2, 0);
    let flood = (0..MAX_APPEALS)
        .map(|number| appeal(TxId(witan_types::sha256(&[&number.to_le_bytes()])), &[2], true));
    network.forge(2, 0, &flood.chain(real).collect::<Vec<_>>());
    blocks(&mut network, &[0]);
    network.flush(0);
    assert_eq!(open_transactions(network.ledger(0).store()).len(), MAX_APPEALS);
    let unacknowledged =
        network.ledger(0).state().channels().sent(GroupId(1)) - network.ledger(0).acknowledged(GroupId(1));
    assert!((MAX_UNCONFIRMED..MAX_UNCONFIRMED + 8).contains(&usize::try_from(unacknowledged).unwrap()));
    assert_eq!(network.ledger(2).next_due_ms(), None);
    blocks(&mut network, &[2]);
    assert!(
        network.ledger(2).is_locked(&keys[1].as_str().into()) && network.ledger(2).next_due_ms().is_some()
    );
    assert_eq!(told(&mut network, &id), None);
}

#[test]
fn a_shard_that_confirms_nothing_leaves_room_for_appeals_that_do_not_concern_it() {
    let mut verdicts = VerdictTable::default();
    for number in 0..MAX_APPEALS {
        let attempt = attempt(TxId(witan_types::sha256(&[&number.to_le_bytes()])), &[2]);
        let (appellant, unsent, unconfirmed) = (GroupId(1), vec![GroupId(2)], Vec::new());
        let record = VerdictRecord {
            attempt,
            appellant,
            commits: true,
            is_final: true,
            height: 1,
            unsent,
            unconfirmed,
        };
        verdicts.put(record.attempt.case(), record);
    }
    let has_room = |verdicts: &VerdictTable| {
        [(1, 1), (1, 2), (1, 3), (3, 2)]
            .map(|(appellant, shard)| verdicts.has_room(GroupId(appellant), GroupId(shard)))
    };
    assert_eq!(has_room(&verdicts), [true, false, true, true]);
    verdicts.excuse(GroupId(2));
    assert_eq!((has_room(&verdicts), verdicts.shards().count()), ([true; 4], 0));
}

#[test]
fn a_coordinator_does_not_precommit_with_a_shard_for_which_its_appeal_is_postponed() {
    let (mut network, _) = start(None);
    let vote = |network: &mut Network, name: &str, participant: u32| {
        let keys = [1, participant].map(|id| network.key(id, name));
        let id = begin(network, &keys);
        blocks(network, &[participant, 1]);
        id
    };
    let postponed = vote(&mut network, "postponed", 2);
    network.now_ms += APPEAL_MS;
    // Shard 2 appeals before it sees the precommit, and so never acknowledges it.
    network.block(2, vec![]);
    network.block(1, vec![]);
    let message = ThreePhaseMessage::Postponed { case: attempt(postponed, &[2]).case(), behind: GroupId(2) };
    network.forge(0, 1, &[Message::ThreePhase(message)]);
    blocks(&mut network, &[1]);
    let [elsewhere, refused] =
        [3, 2].map(|participant| vote(&mut network, &format!("with{participant}"), participant));
    assert!(network.ledger(1).coordinator_record(&elsewhere).unwrap().is_precommitted());
    assert_eq!(
        outcome(&network, &refused),
        Some(TransactionOutcome::Aborted { reason: AbortReason::Deadline })
    );
}

#[test]
fn a_verdict_waits_for_the_upgrade_of_a_shard() {
    let mut network = Network::start();
    network.cut.insert((0, 3));
    network.enact(Action::Upgrade { protocol: THREE_PHASE_PROTOCOL });
    network.until_settled();
    network.lifetime_ms = 100_000;
    let keys = [1, 2, 3].map(|id| network.key(id, "k"));
    let id = begin(&mut network, &keys);
    blocks(&mut network, &[2, 3]);
    network.now_ms += APPEAL_MS;
    blocks(&mut network, &[2, 0, 2]);
    assert_eq!(locks(&network, &[2]), 0);
    assert!(ends_atomically(&mut network, &keys, &id));
}

#[test]
fn a_read_waits_for_the_outcome_of_a_precommit_at_either_kind_of_shard() {
    for (shard, commits) in [(1, true), (2, true), (1, false), (2, false)] {
        holds_except_under(PlantedFault::ReadsIgnorePrecommits, |mutant| {
            let (mut network, keys) = start(mutant);
            let key = &keys[shard as usize - 1];
            begin(&mut network, &keys[..2]);
            blocks(&mut network, &[2]);
            let mut early = draft(&network, key);
            let is_conflict = conflicts(&mut early, &network.receive(1));
            (1..=3).for_each(|id| network.flush(id));
            let mut late = draft(&network, key);
            let waits = !late.is_complete(&shards(&network));
            network.cut.extend([(2, 1)].into_iter().chain((!commits).then_some((1, 2))));
            blocks(&mut network, &[2]);
            network.now_ms += APPEAL_MS;
            blocks(&mut network, &[2, 0]);
            conflicts(&mut late, &network.receive(shard));
            assert_eq!(items(&network, key), usize::from(commits));
            is_conflict
                && waits
                && finish(&mut network, late).read(&key.as_str().into(), None) == Ok(network.entry(key))
        });
    }
}

#[test]
fn a_scan_waits_for_a_coordinator_whose_precommit_a_participant_knows_only_by_the_verdict() {
    let (mut network, keys) = start(None);
    let (mut behind, _) = start(None);
    for network in [&mut network, &mut behind] {
        begin(network, &keys);
        blocks(network, &[2, 3]);
    }
    network.cut.extend([(1, 2), (1, 3)]);
    blocks(&mut network, &[1]);
    network.now_ms += APPEAL_MS;
    blocks(&mut network, &[1, 0, 2]);
    assert_eq!(items(&network, &keys[1]), 1);
    let mut states = shards(&behind);
    states.insert(GroupId(2), ShardState::of(network.ledger(2)));
    for root in [&behind, &network] {
        states.insert(GroupId::ROOT, ShardState::of(root.ledger(0)));
        assert_eq!(Draft::of_range(&Key(vec![1]), None, &states).unwrap_err(), Obstacle::Lagging);
    }
}

#[test]
fn an_export_completes_a_commit_verdict_in_every_shard() {
    let (mut network, keys) = start(None);
    begin(&mut network, &keys);
    blocks(&mut network, &STEPS[..5]);
    network.cut.extend([(2, 1), (3, 1)]);
    network.now_ms += APPEAL_MS;
    let exported = [2, 0, 2, 1, 3, 0].map(|id| {
        network.receive(id);
        let states = [0, 1, 2, 3].map(|id| network.entries(id));
        cut(&states.each_ref(), network.ledger(0).directory()).unwrap().0.len()
    });
    assert_eq!(exported, [0, 3, 3, 3, 3, 3]);
}

#[test]
fn a_verdict_is_deleted_although_one_of_its_shards_has_retired() {
    let (mut network, _) = start(None);
    network.lifetime_ms = 1_000;
    let owned = network.ledger(0).directory().slots().ranges_of(GroupId(3));
    let ranges = owned.map(|(first, last)| SlotAssignment { first, last, to: GroupId(2) }).collect();
    network.enact(Action::DrainShard { group: GroupId(3), ranges });
    network.until(|it| {
        matches!(it.ledger(0).directory().stage(GroupId(3)), Some(crate::shards::ShardStage::Leaving(_)))
    });
    blocks(&mut network, &[3, 1, 2]);
    network.cut.insert((2, 0));
    network.forge(1, 0, &[appeal(TxId(Hash::ZERO), &[3], false)]);
    blocks(&mut network, &[0]);
    let awaited = |network: &mut Network| {
        network.flush(0);
        network.ledger(0).state().three_phase().1.shards().collect::<Vec<GroupId>>()
    };
    assert_eq!(awaited(&mut network), [GroupId(1), GroupId(3)]);
    network.cut.clear();
    blocks(&mut network, &[0]);
    assert!(network.ledger(0).directory().is_retired(GroupId(3)));
    assert_eq!(awaited(&mut network), [GroupId(1)]);
}
