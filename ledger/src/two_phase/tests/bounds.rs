//! Bounds: what a block may say to another group, and how much may be under way.

use super::*;
use crate::execute::Stopped;
use crate::records::Record;
use crate::store::Store as _;
use crate::tables::channels::MAX_OUTBOX;
use std::collections::BTreeSet;
use witan_types::envelope::{MAX_CONTENTS_BYTES, MAX_ENVELOPE_MESSAGES};
use witan_types::transaction::MAX_VALUE_BYTES;
use witan_types::{Wire, codec::encode};

impl Network {
    /// Keys of a group, each in its own place, so that no two transactions meet.
    fn keys(&self, id: u32, count: usize) -> Vec<String> {
        (0..count).map(|number| self.key(id, &format!("k{number}-"))).collect()
    }

    /// The largest contents that were said and not heard, in bytes and messages.
    fn assert_contents_fit(&self) -> (usize, usize) {
        let all = || self.said.values().flatten().map(|envelope| &envelope.contents);
        for contents in all() {
            assert!(encode(contents).len() <= MAX_CONTENTS_BYTES);
            assert!(contents.messages.len() <= MAX_ENVELOPE_MESSAGES);
        }
        for envelope in self.said.values().flatten() {
            assert_eq!(Envelope::decode(&envelope.encode()).as_ref(), Ok(envelope));
        }
        let bytes = all().map(|contents| encode(contents).len()).max().unwrap_or(0);
        (bytes, all().map(|contents| contents.messages.len()).max().unwrap_or(0))
    }
}

#[test]
fn many_of_the_largest_transactions_go_to_a_group_over_several_blocks() {
    let mut network = Network::start();
    let value = "x".repeat(MAX_VALUE_BYTES - 1_000);
    let (ones, twos) = (network.keys(1, 12), network.keys(2, 12));
    let pairs = ones.iter().zip(&twos);
    let ops = pairs.map(|(one, two)| vec![put(one, &value), put(two, &value)]);
    let ops: Vec<_> = ops.collect();
    let mut list: Vec<_> = ops.into_iter().map(|ops| network.signed(ops)).collect();
    let all = list.clone();
    let mut blocks = 0;
    while !list.is_empty() {
        let executed = network.block(1, list.clone());
        assert!(executed.deferred.iter().all(|(_, stopped)| *stopped == Stopped::Group(group(2))));
        let started: BTreeSet<_> = executed.started.into_iter().collect();
        list.retain(|signed| !started.contains(&signed.id()));
        blocks += 1;
        assert!(blocks <= 12, "each block takes some");
    }
    let (bytes, _) = network.assert_contents_fit();
    assert!(blocks > 1 && bytes > MAX_CONTENTS_BYTES / 3);
    network.settle();
    assert!(all.iter().all(|signed| applied(&network.outcome(1, signed))));
}

#[test]
fn votes_with_the_largest_reads_go_back_over_several_attempts() {
    let mut network = Network::start();
    let value = "x".repeat(MAX_VALUE_BYTES - 1_000);
    let (ones, twos) = (network.keys(1, 6), network.keys(2, 3));
    for key in &twos {
        let write = network.signed(vec![put(key, &value)]);
        network.block(2, vec![write]);
    }
    let gets: Vec<Op> = twos.iter().map(|key| get(key)).collect();
    let mut list = vec![];
    for one in &ones {
        let ops = [get(one)].into_iter().chain(gets.clone()).collect();
        list.push(network.signed(ops));
    }
    assert_eq!(network.block(1, list.clone()).started.len(), 6);
    network.hear(2);
    let (bytes, _) = network.assert_contents_fit();
    assert!(bytes > MAX_CONTENTS_BYTES / 4);
    network.settle();
    for signed in &list {
        let TransactionOutcome::Applied { reads } = network.outcome(1, signed) else { panic!() };
        assert_eq!(reads.len(), 4);
    }
}

#[test]
fn reads_that_are_too_large_together_end_the_transaction() {
    let mut network = Network::start();
    let value = "x".repeat(MAX_VALUE_BYTES - 1_000);
    let (twos, threes, one) = (network.keys(2, 3), network.keys(3, 3), network.key(1, "a"));
    for (id, key) in twos.iter().map(|key| (2, key)).chain(threes.iter().map(|key| (3, key))) {
        let write = network.signed(vec![put(key, &value)]);
        network.block(id, vec![write]);
    }
    let gets = twos.iter().chain(&threes).map(|key| get(key));
    let ops = [put(&one, "1")].into_iter().chain(gets).collect();
    let large = network.signed(ops);
    network.block(1, vec![large.clone()]);
    network.settle();
    let reason = AbortReason::Failed(FailureReason::ReadTooLarge);
    assert_eq!(network.outcome(1, &large), TransactionOutcome::Aborted { reason });
    assert_eq!((network.bytes(&one), network.locks()), (None, 0));
}

#[test]
fn a_group_that_acknowledges_nothing_stops_new_transactions_to_it_alone() {
    let mut network = Network::start();
    let adds = ["a", "b"].map(|name| (network.key(1, name), network.key(2, name), network.key(3, name)));
    let add = |key: &str| Op::Add { key: Key::from(key), delta: 1 };
    let [(one, two, three), _] = adds;
    let mut stopped = vec![];
    for _ in 0..6 {
        let list: Vec<_> = (0..500).map(|_| network.signed(vec![add(&one), add(&two)])).collect();
        let executed = network.block(1, list.clone());
        let deferred: BTreeSet<_> = executed.deferred.iter().map(|(id, _)| *id).collect();
        assert!(executed.deferred.iter().all(|(_, stopped)| *stopped == Stopped::Group(group(2))));
        stopped.extend(list.into_iter().filter(|signed| deferred.contains(&signed.id())));
    }
    assert_eq!(stopped.len(), 3_000 - usize::try_from(MAX_OUTBOX).unwrap());
    assert_eq!(network.ledger(1).room_for_prepares(group(2)), 0);
    let to_three = network.signed(vec![add(&one), add(&three)]);
    assert_eq!(network.block(1, vec![to_three.clone()]).started, [to_three.id()]);
    network.hear(2);
    network.hear(1);
    assert!(network.ledger(1).room_for_prepares(group(2)) > 0, "its votes tell what it has consumed");
    stopped.truncate(100);
    assert_eq!(network.block(1, stopped.clone()).started.len(), 100);
    network.assert_contents_fit();
    network.settle();
    assert!(stopped.iter().all(|signed| applied(&network.outcome(1, signed))));
}

#[test]
fn an_attempt_without_room_in_the_outbox_is_put_off_and_holds_up_nothing() {
    let mut network = Network::start();
    let (one, two, three) = (network.key(1, "a"), network.key(2, "a"), network.key(3, "a"));
    let (left, right) = (network.key(1, "count"), network.key(2, "count"));
    let holds = network.signed(vec![put(&two, "held"), put(&three, "held")]);
    let across = network.signed(vec![put(&one, "1"), put(&two, "2")]);
    network.block(2, vec![holds]);
    network.block(1, vec![across.clone()]);
    let asked = network.said(1, 2);
    network.block_of(2, 10, vec![], asked);
    let refusal = network.said(2, 1);
    network.block_of(1, 1, vec![], refusal);
    let add = |key: &str| Op::Add { key: Key::from(key), delta: 1 };
    while network.ledger(1).room_for_prepares(group(2)) > 0 {
        let list = (0..500).map(|_| network.signed(vec![add(&left), add(&right)])).collect();
        network.block_of(1, 1, list, vec![]);
    }
    network.block_of(1, 60, vec![], vec![]);
    let ledger = network.ledger(1);
    assert!(ledger.next_due_ms() > Some(ledger.tip().time_ms), "nothing that a block now could do");
    network.settle();
    assert!(applied(&network.outcome(1, &across)));
}

/// A corrupt group fills one envelope with votes that each want an answer; nothing of the group's own may come on top.
#[test]
fn a_block_that_answers_as_many_messages_as_fit_says_no_more_to_that_group() {
    let mut network = Network::start();
    let (own, due) = (network.key(1, "own"), network.key(1, "due"));
    let there = network.key(2, "a");
    let overdue = network.signed(vec![put(&due, "1"), put(&there, "1")]);
    network.block(1, vec![overdue.clone()]);
    network.said.clear();
    let vote = |number: usize| {
        let id = witan_types::TxId(witan_types::sha256(&[&number.to_le_bytes()]));
        Message::Vote { id, attempt: 1, answer: Answer::Yes { reads: vec![] } }.encode()
    };
    let flood = network.forged(2, 1, (0..MAX_ENVELOPE_MESSAGES).map(vote).collect());
    let mine = network.signed(vec![put(&own, "1"), put(&there, "1")]);
    let executed = network.block_of(1, 6_000, vec![mine.clone()], vec![flood]);
    assert_eq!(executed.deferred, [(mine.id(), Stopped::Group(group(2)))]);
    assert_eq!(network.receipt(1, &overdue), None, "its end is told in the next block");
    assert_eq!(network.assert_contents_fit().1, MAX_ENVELOPE_MESSAGES);
    let store = network.ledger(1).store().clone();
    let (again, _) = Ledger::open(store, &network.genesis, group(1)).unwrap();
    assert_eq!(again.under(Scheme::StandIn).state(), network.ledger(1).state());
    network.block(1, vec![]);
    assert!(network.receipt(1, &overdue).is_some());
}

#[test]
fn a_coordinator_that_never_decides_leaves_locks_to_the_others() {
    let mut network = Network::start();
    let (most, keys_each) = (crate::tables::participant::MAX_LOCKS_OF_ONE, 120);
    let (first, other) = (network.key(1, "c"), network.key(3, "c"));
    for number in 0..=most / keys_each {
        let mut ops = vec![get(&first)];
        let slots = SlotMap::first(&network.genesis);
        let names = (0_u32..).map(|place| format!("{number}/{place}"));
        let here = names.filter(|name| slots.owner(&Key::from(name.as_str())) == group(2));
        ops.extend(here.take(keys_each).map(|name| get(&name)));
        let across = network.signed(ops);
        network.block(1, vec![across]);
        network.hear(2);
    }
    let held = network.ledger(2).locks().count();
    assert!(held <= most && held > most - keys_each, "{held} of {most}");
    let two = network.key(2, "free");
    let good = network.signed(vec![put(&other, "1"), put(&two, "1")]);
    network.block(3, vec![good.clone()]);
    network.hear(2);
    network.hear(3);
    assert!(applied(&network.outcome(3, &good)));
}

/// What only wants a key that somebody holds for long is tried until it expires. However many do, others find room beside them.
#[test]
fn those_that_meet_a_held_key_again_and_again_leave_room_at_their_coordinator() {
    let mut network = Network::start();
    let (held, free) = (network.key(2, "held"), network.key(2, "free"));
    let (here, beside) = (network.key(1, "a"), network.key(3, "a"));
    let holder = network.signed(vec![put(&beside, "1"), put(&held, "1")]);
    network.block(3, vec![holder]);
    let prepare = network.said(3, 2);
    network.block_of(2, 10, vec![], prepare);
    let mut refused = 0;
    for _ in 0..6 {
        let list: Vec<_> = (0..500).map(|_| network.signed(vec![get(&here), put(&held, "2")])).collect();
        assert_eq!(network.block_of(1, 1, list, vec![]).started.len(), 500);
        let prepares = network.said(1, 2);
        network.block_of(2, 1, vec![], prepares);
        let votes = network.said(2, 1);
        refused += network.block_of(1, 1, vec![], votes).commit.receipts.len();
    }
    assert_eq!(refused, 3_000 - 2_048, "half of the room is theirs");
    let good = network.signed(vec![get(&here), put(&free, "1")]);
    assert_eq!(network.block_of(1, 1, vec![good.clone()], vec![]).started, [good.id()]);
    network.hear(2);
    network.hear(1);
    assert!(applied(&network.outcome(1, &good)));
}

impl Network {
    /// 500 transactions of group 1 that take part in group 2.
    fn add_across(&mut self, pairs: &[(String, String)]) -> Vec<SignedTransaction> {
        let add = |key: &str| Op::Add { key: Key::from(key), delta: 1 };
        let ops = pairs.iter().cycle().take(500).map(|(one, two)| vec![add(one), add(two)]);
        let list: Vec<_> = ops.map(|ops| self.signed(ops)).collect();
        assert_eq!(self.block(1, list.clone()).started.len(), 500);
        [2, 1, 2].into_iter().for_each(|id| drop(self.hear(id)));
        list
    }

    /// The records of transactions that ended in group 2 and are told by id alone.
    fn records_of_ended(&self) -> usize {
        let mut count = 0;
        self.ledger(2).store().visit_entries(&mut |key, _| {
            count += usize::from(matches!(Record::of(&key), Some(Record::Ended(_))));
        });
        count
    }

    fn reopened(&self, id: u32) -> Ledger<MemoryStore> {
        let store = self.ledger(id).store().clone();
        Ledger::open(store, &self.genesis, group(id)).unwrap().0.under(Scheme::StandIn)
    }
}

/// More than are remembered in full: of those that ended and expire first only the ids are kept, until they could not be asked for
/// any more.
#[test]
fn of_very_many_transactions_of_another_group_the_ids_alone_are_remembered() {
    let mut network = Network::start();
    let pairs: Vec<_> = network.keys(1, 100).into_iter().zip(network.keys(2, 100)).collect();
    let all: Vec<_> = (0..18).flat_map(|_| network.add_across(&pairs)).collect();
    assert_eq!(network.value(&pairs[0].1), Some(Value::Counter(90)));
    let is_told = |signed: &SignedTransaction| network.ledger(2).participant_record(&signed.id()).is_some();
    let ended = all.into_iter().find(|signed| !is_told(signed)).unwrap();
    assert_eq!(network.reopened(2).state(), network.ledger(2).state());

    let prepare = Message::Prepare { attempt: 2, since_ms: 0, transaction: ended };
    network.hear_forged(1, 2, &prepare);
    let answers: usize = network.said(2, 1).iter().map(|envelope| envelope.contents.messages.len()).sum();
    assert_eq!((network.locks(), answers), (0, 0), "a second effect is not even discussed");
    assert!(network.records_of_ended() > 0);
}

/// 10,000 that are refused for a lock, many of them given up in the last block before a long silence: the next one can't forget all.
#[test]
fn ids_that_are_put_aside_when_they_have_expired_are_forgotten_alike_after_a_restart() {
    let mut network = Network::start();
    let (one, two) = (network.key(1, "a"), network.key(2, "a"));
    let ops = || vec![put(&one, "1"), put(&two, "1")];
    let holder = network.signed(ops());
    network.block(1, vec![holder]);
    network.hear(2);
    let refused: Vec<_> = (0..10_000).map(|_| network.signed(ops())).collect();
    let prepare = |transaction: &SignedTransaction| {
        Message::Prepare { attempt: 1, since_ms: 0, transaction: transaction.clone() }.encode()
    };
    let give_up = |transaction: &SignedTransaction| {
        Message::Decision { id: transaction.id(), attempt: 2, decision: Decision::GiveUp }.encode()
    };
    for some in refused.chunks(2_500) {
        let envelope = network.forged(1, 2, some.iter().map(prepare).collect());
        network.block_of(2, 1, vec![], vec![envelope]);
    }
    let ends = network.forged(1, 2, refused.iter().take(4_000).map(give_up).collect());
    network.block_of(2, 1, vec![], vec![ends]);
    network.block_of(2, 1_000_000, vec![], vec![]);
    assert!(network.records_of_ended() > 0);
    let mut again = network.reopened(2);
    let next = network.block(2, vec![]).commit;
    assert_eq!(again.execute(Arc::clone(&next.block)).commit, next);
}
